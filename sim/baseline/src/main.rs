//! The `symbolon-baseline` command, which `symbolon-sim bench` starts.

use std::path::PathBuf;

use anyhow::Result;
use clap::Parser;

/// The node's allocator, so that the comparison measures only the handlers.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Serves the minimal HTTP handlers with which `symbolon-sim bench` compares a node.
#[derive(Parser)]
struct Options {
    /// The port on 127.0.0.1.
    #[arg(long)]
    port: u16,
    /// Serves authorization code flows instead, over TLS with the certificate in this directory. Also creates a
    /// database there.
    #[arg(long)]
    flows: Option<PathBuf>,
}

/// `TOKIO_WORKER_THREADS` sets the number of threads, as for the node.
#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    match &options.flows {
        Some(dir) => symbolon_baseline::serve_flows(options.port, dir).await,
        None => symbolon_baseline::serve_plain(options.port).await,
    }
}
