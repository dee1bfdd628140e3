//! The foundation of a running node: configuration, ports, the handle to the replica, TLS and networking.

// Only the other crates of the server use this crate.
#![allow(missing_docs)]

pub mod acme;
pub mod backup;
pub mod callers;
pub mod certificate;
pub mod cluster;
pub mod config;
pub mod crypto;
pub mod directory;
pub mod file_limit;
pub mod files;
pub mod formats;
pub mod ldap;
pub mod mail;
pub mod net;
pub mod permissions;
pub mod pki;
pub mod ports;
pub mod privileges;
pub mod runtime;
pub mod saml;
pub mod telemetry;
