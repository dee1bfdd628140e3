//! Sockets: listeners, the HTTP server loop, connection limits and outgoing requests.

pub mod callers;
pub mod client;
pub(crate) mod connection_limits;
pub mod dial;
pub mod fetch;
pub mod listeners;
pub mod server;
pub mod tcp;
pub mod urls;
pub mod write_timeout;
