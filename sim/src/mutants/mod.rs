//! Mutants: bugs that are planted to test the checks. Each must make some check fail, at a random seed or with a plan
//! of its own. A check that no planted bug trips may check nothing. Only the checks decide what is right, not this
//! module.

/// The plan in `scenarios/` with this name.
macro_rules! plan {
    ($name:literal) => {
        &$crate::mutants::Directed {
            file: concat!("scenarios/", $name, ".toml"),
            text: include_str!(concat!("../../../scenarios/", $name, ".toml")),
        }
    };
}

mod api_tokens;
mod app_passwords;
mod catalogue;
mod configuration;
mod forward_auth;
mod grants_and_recovery;
mod imported_hashes;
mod imported_identities;
mod imports;
mod invitations;
mod kerberos;
mod keycloak;
mod ldap;
mod mcp;
mod member;
mod names;
mod policies;
mod readiness;
mod saml;
mod settings;
mod storage;
mod workload;

use std::str::FromStr;

use crate::worlds::core_mode::Planted;

pub use catalogue::CATALOGUE;
pub use member::{CatalogueEntry, Directed, Noticed};

/// The error message of builds that cannot plant bugs in the core.
pub const NOT_BUILT: &str = "this binary does not include the core's mutants; rebuild it with: \
                             cargo build --release -p symbolon-sim --features mutants";

impl Planted {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        CATALOGUE.iter().find(|member| member.planted == self).map_or("unnamed", |member| member.name)
    }
}

impl FromStr for Planted {
    type Err = String;

    fn from_str(name: &str) -> Result<Planted, String> {
        match CATALOGUE.iter().find(|member| member.name == name).map(|member| member.planted) {
            None => Err("unknown mutant; list the mutants with `symbolon-sim mutants --list`".into()),
            Some(Planted::Core(_)) if !cfg!(feature = "mutants") => Err(NOT_BUILT.into()),
            Some(planted) => Ok(planted),
        }
    }
}
