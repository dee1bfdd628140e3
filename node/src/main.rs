//! The `symbolon` command.

use std::process::ExitCode;

/// A request allocates many small objects, and the replica frees on one thread what others allocated. The C library's
/// allocator took a thirteenth of the processor for that.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    symbolon_node::cli::run()
}
