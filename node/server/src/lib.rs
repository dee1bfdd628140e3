//! The running Symbolon node: assembles the replica of `symbolon-core`, the store, `symbolon-server-base` and
//! `symbolon-server-web`. It is also the facade of those two crates, and exports their modules under the released paths.

// Only the `symbolon` command, the simulator and the tests use this crate.
#![allow(missing_docs)]

pub mod blocking_pool;
#[rustfmt::skip]
mod compat;
pub mod driver;
mod failure_delay;
pub mod join;
pub mod node;
pub mod storage;
pub mod systemd;

#[doc(hidden)]
pub use symbolon_server_base::{config, crypto, directory, formats::date, ldap, telemetry};
#[doc(hidden)]
pub use symbolon_server_web::{http, i18n, recipes, saml, settings, setup};

#[doc(hidden)]
pub mod cluster {
    pub use symbolon_server_base::{cluster::*, config::cluster_file};

    pub use crate::join;
}

#[doc(hidden)]
pub mod mail {
    pub use symbolon_server_base::{formats::mail_message as message, mail::*};
}

#[doc(hidden)]
pub mod net {
    pub use symbolon_server_base::{callers, formats::urls, net::*};
}

#[doc(hidden)]
pub mod pki {
    pub use symbolon_server_base::{acme, certificate, formats::dn, pki::*};
}

#[doc(hidden)]
pub mod runtime {
    pub use symbolon_server_base::{ports, runtime::*};

    pub use crate::{blocking_pool, driver, node, systemd};
}
