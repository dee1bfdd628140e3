//! The Symbolon node: network, disk and clocks around the pure replica of `symbolon-core`. It contains no rules of
//! the protocol.

// Only the testbed and the tests use this crate as a library.
#![allow(missing_docs)]

pub mod authority;
pub mod backup;
pub mod blocking_pool;
pub mod branding;
pub mod callers;
pub mod certificate;
mod claim;
pub mod cli;
pub mod client;
pub mod clock;
pub mod cluster_file;
pub mod config;
mod connection_limits;
pub mod crypto;
pub mod dial;
pub mod directory;
pub mod dn;
pub mod driver;
pub mod fetch;
pub mod first_start;
pub mod handle;
pub mod http;
pub mod identity;
pub mod join;
pub mod jws;
pub mod kubernetes;
pub mod link;
pub mod listeners;
pub mod mail;
pub mod mail_message;
pub mod members;
pub mod net;
pub mod new_node;
pub mod node;
pub mod own_command;
pub mod password;
mod pem;
pub mod ports;
pub mod recipes;
pub mod recording;
pub mod secret_text;
pub mod server;
mod shutdown;
pub mod store;
pub mod systemd;
mod task;
pub mod telemetry;
pub mod texts;
pub mod tls;
mod verified;
mod web_origin;
pub mod write_timeout;
