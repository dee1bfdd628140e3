//! Mutants: deliberate bugs that test the checks. Each must make some check fail, either with a random seed or with a
//! dedicated scenario. A check that no mutant triggers may be ineffective. This module only lists the mutants; the
//! checks define correct behavior.
//!
//! A recorded seed caught its mutant when the entry was written. It is not necessarily the lowest that does, and it
//! is not run if the mutant has a saved plan. A few mutants are not listed here; tests in `core/tests/` catch them.

/// The plan in `scenarios/` with this name.
macro_rules! plan {
    ($name:literal) => {
        &$crate::mutants::DirectedScenario {
            file: concat!("scenarios/", $name, ".toml"),
            text: include_str!(concat!("../../../scenarios/", $name, ".toml")),
        }
    };
}

mod api_tokens;
mod app_passwords;
mod catalogue;
mod configuration;
mod entry;
mod forward_auth;
mod grants_and_recovery;
mod imported_hashes;
mod imported_identities;
mod imports;
mod integrations;
mod invitations;
mod kerberos;
mod keycloak;
mod ldap;
mod mcp;
mod names;
mod policies;
mod readiness;
mod saml;
mod settings;
mod storage;
mod workload;

use std::str::FromStr;

use crate::active_mutant::ActiveMutant;

pub use catalogue::CATALOGUE;
pub use entry::{CatalogueEntry, DetectionMethod, DirectedScenario};

/// The error message of builds that do not include the core's mutants.
pub const MUTANTS_NOT_BUILT: &str = "this binary does not include the core's mutants; rebuild it with: \
                             cargo build --release -p symbolon-sim --features mutants";

impl ActiveMutant {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        CATALOGUE.iter().find(|entry| entry.planted == self).map_or("unnamed", |entry| entry.name)
    }
}

impl FromStr for ActiveMutant {
    type Err = String;

    fn from_str(name: &str) -> Result<ActiveMutant, String> {
        match CATALOGUE.iter().find(|entry| entry.name == name).map(|entry| entry.planted) {
            None => Err("unknown mutant; list the mutants with `symbolon-sim mutants --list`".into()),
            Some(ActiveMutant::Core(_)) if !cfg!(feature = "mutants") => Err(MUTANTS_NOT_BUILT.into()),
            Some(mutant) => Ok(mutant),
        }
    }
}

// Released names.
#[doc(hidden)]
pub use self::{DetectionMethod as Noticed, DirectedScenario as Directed, MUTANTS_NOT_BUILT as NOT_BUILT};
