//! Sockets: listeners, the HTTP server loop, connection limits and outgoing requests.

pub mod client;
pub(crate) mod connection_limits;
pub mod dial;
pub mod fetch;
pub mod host_addresses;
pub mod issuer_probe;
pub mod listeners;
pub mod resolver;
pub mod server;
pub mod tcp;
pub mod write_timeout;
