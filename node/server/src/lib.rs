//! The running Symbolon node: assembles the replica of `symbolon-core`, the store and the HTTP router. It is also the
//! facade of the crates below it for the command, the simulator and the tests.

// Only the `symbolon` command, the simulator and the tests use this crate.
#![allow(missing_docs)]

pub mod blocking_pool;
pub mod driver;
mod failure_delay;
pub mod http;
pub mod join;
pub mod node;
pub mod storage;
pub mod systemd;

pub use symbolon_base::{config, crypto, directory, file_limit, formats::date, ldap, saml, telemetry};
pub use symbolon_http::{i18n, settings, setup};
pub use symbolon_recipes as recipes;

pub mod cluster {
    pub use symbolon_base::{cluster::*, config::cluster_file};

    pub use crate::join;
}

pub mod mail {
    pub use symbolon_base::{formats::mail_message as message, mail::*};
}

pub mod net {
    pub use symbolon_base::{callers, formats::urls, net::*};
}

pub mod pki {
    pub use symbolon_base::{acme, certificate, formats::dn, pki::*};
}

pub mod runtime {
    pub use symbolon_base::{ports, runtime::*};

    pub use crate::{blocking_pool, driver, node, systemd};
}
