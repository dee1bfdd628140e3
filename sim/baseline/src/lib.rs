//! Minimal HTTP handlers that serve as the baseline for benchmarks. They use the same web framework and cryptography
//! as a node, but enforce no policy.
//!
//! They have their own binary, so that they can be built with the node's profile while the simulator is not.

mod flow;
pub mod forward_auth;
mod tokens;

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Result;
use axum::serve::ListenerExt;
use tokio::net::TcpListener;

use self::tokens::BaselineKeys;

/// Serves token, introspection and forward auth requests over plain HTTP on a loopback port, until the process ends.
///
/// # Errors
/// The port is in use, or a key cannot be created.
pub async fn serve_plain(port: u16) -> Result<()> {
    let router = tokens::routes(BaselineKeys::generate()?).merge(forward_auth::routes()?);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;

    // Setting `TCP_NODELAY` fails only for a connection that is closed already.
    let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
    Ok(axum::serve(listener, router).await?)
}

/// Serves authorization code flows over TLS on a loopback port, until the process ends. It uses the node certificate in
/// `dir`, and creates a database there.
///
/// # Errors
/// The port is in use, the certificate cannot be read, or a key or the database cannot be created.
pub async fn serve_flows(port: u16, dir: &Path) -> Result<()> {
    let keys = BaselineKeys::generate()?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    flow::serve(keys, listener, dir).await
}
