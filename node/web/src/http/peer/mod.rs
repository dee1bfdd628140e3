//! The endpoints that other nodes call.

pub(super) mod audit_repair;
pub(super) mod gossip;
pub(super) mod join;
pub(super) mod kerberos;
pub(super) mod pod;
pub(super) mod query;
pub(super) mod secret;
pub(super) mod uploads;
