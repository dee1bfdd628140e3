//! The `symbolon` command line. The running node is in `symbolon-server`, whose modules are re-exported here under their
//! released paths.

// Only the binary and the tests use this crate as a library.
#![allow(missing_docs)]

pub mod cli;

#[doc(hidden)]
pub use symbolon_server::cluster::{cluster_file, join, kubernetes, link, members, peer_http as net};
#[doc(hidden)]
pub use symbolon_server::crypto::{identity, jws, password, provider as crypto, secret_text};
#[doc(hidden)]
pub use symbolon_server::mail::message as mail_message;
#[doc(hidden)]
pub use symbolon_server::net::{callers, client, dial, fetch, listeners, server, write_timeout};
#[doc(hidden)]
pub use symbolon_server::pki::{authority, certificate, dn, tls};
#[doc(hidden)]
pub use symbolon_server::runtime::{blocking_pool, clock, driver, handle, node, ports, systemd};
#[doc(hidden)]
pub use symbolon_server::setup::{branding, deployment, first_start, new_node};
#[doc(hidden)]
pub use symbolon_server::storage::{backup, recording, store};
#[doc(hidden)]
pub use symbolon_server::{config, directory, http, i18n as texts, mail, recipes, telemetry};

// Released names.
#[doc(hidden)]
pub use self::deployment as own_command;
