//! The endpoints that other nodes call.

pub mod gossip;
pub mod join;
pub mod kerberos;
pub mod pod;
pub mod query;
pub mod secret;
pub mod tls_version;
pub(crate) mod uploads;
