//! The `symbolon-sim` command.

use std::process::ExitCode;

/// Simulated nodes allocate and free many small objects, so the speed of the allocator matters.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    symbolon_sim::simulation::set_commit(symbolon_commit::commit!());
    symbolon_sim::cli::main()
}
