//! The running Symbolon node: network, disk and clocks around the pure replica of `symbolon-core`. Protocol decisions
//! are made in the core.

// Only the `symbolon` command, the simulator and the tests use this crate.
#![allow(missing_docs)]

pub mod cluster;
mod compat;
pub mod config;
pub mod crypto;
pub mod date;
pub mod directory;
pub mod http;
pub mod i18n;
pub mod ldap;
pub mod mail;
pub mod net;
pub mod pki;
pub mod recipes;
pub mod runtime;
pub mod saml;
pub mod settings;
pub mod setup;
pub mod storage;
pub mod telemetry;
