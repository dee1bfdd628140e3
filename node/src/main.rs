//! The `symbolon` command.

use std::process::ExitCode;

/// A request allocates many small objects, and the replica frees on one thread what others allocated. The C library's
/// allocator took a thirteenth of the processor for that.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Where the kernel uses huge pages by default, they would multiply a node's memory. A failure costs only memory.
    #[cfg(target_os = "linux")]
    rustix::thread::disable_transparent_huge_pages(true).ok();
    symbolon_node::cli::set_commit(symbolon_commit::commit!());
    symbolon_node::cli::run()
}
