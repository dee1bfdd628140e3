//! Mutants: deliberate bugs that test the checks. Each must make some check fail, either with a random seed or with a
//! dedicated scenario. A check that no mutant triggers may be ineffective. This module only lists the mutants; the
//! checks define correct behavior.
//!
//! A recorded seed caught its mutant when the entry was written. It is not necessarily the lowest that does, and it
//! is not run if the mutant has a saved plan. The product's mutants are declared in `core/src/mutants/table.rs`.

/// The plan in `scenarios/` with this name.
macro_rules! plan {
    ($name:literal) => {
        &$crate::mutants::DirectedScenario {
            file: concat!("scenarios/", $name, ".toml"),
            text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/", $name, ".toml")),
        }
    };
}

/// A [`DetectionMethod`], as the table writes it.
macro_rules! detection {
    (ByPlan($name:literal)) => {
        DetectionMethod::ByPlan(plan!($name))
    };
    (InTurmoil($name:literal)) => {
        DetectionMethod::InTurmoil(plan!($name))
    };
    ($method:ident($seed:literal)) => {
        DetectionMethod::$method($seed)
    };
}

/// Expands the core's table to catalog entries.
macro_rules! mutant_table {
    (
        rules { $($constant:ident = $text:literal;)* }
        $($(#[doc = $effect:literal])+ $variant:ident $name:literal $method:ident $run:tt, $rule:expr;)*
    ) => {
        use super::{ActiveMutant, CatalogueEntry, DetectionMethod};

        $(const $constant: &str = $text;)*

        pub(super) const MUTANTS: &[CatalogueEntry] = &[$(CatalogueEntry {
            name: $name,
            planted: ActiveMutant::Core(symbolon_core::mutants::Mutant::$variant),
            does: concat!($($effect),+).trim_ascii_start(),
            source: $rule,
            shown: detection!($method $run),
        }),*];
    };
}

mod entry;
#[path = "../../../core/src/mutants/table.rs"]
mod product;

use std::str::FromStr;

use crate::active_mutant::ActiveMutant;

pub use entry::{CatalogueEntry, DetectionMethod, DirectedScenario};

/// The mutants of the simulated disks, hosts and transports.
const ENVIRONMENT_MUTANTS: &[CatalogueEntry] = &[
    CatalogueEntry {
        name: "send-before-durable",
        planted: ActiveMutant::SendBeforeDurable,
        does: "A write counts as durable before it is on the disk.",
        source: "design: durability",
        shown: DetectionMethod::BySeeds(0),
    },
    CatalogueEntry {
        name: "lose-writes",
        planted: ActiveMutant::LoseWrites,
        does: "The disk acknowledges some writes and loses them.",
        source: "design: the store",
        shown: DetectionMethod::BySeeds(0),
    },
    CatalogueEntry {
        name: "rewind-entropy",
        planted: ActiveMutant::RewindEntropy,
        does: "A node whose disk was replaced generates the same random numbers again.",
        source: "design: randomness",
        shown: DetectionMethod::BySeeds(156),
    },
    CatalogueEntry {
        name: "pin-strangers",
        planted: ActiveMutant::PinStrangers,
        does: "Members pin a node that was never invited.",
        source: "guarantee: messages from unknown nodes have no effect",
        shown: DetectionMethod::BySeeds(0),
    },
    CatalogueEntry {
        name: "panic-in-task",
        planted: ActiveMutant::PanicInTask,
        does: "A node's detached task panics, and the runtime hides the panic.",
        source: "guarantee: a node never panics",
        shown: DetectionMethod::ByTurmoilSeeds(0),
    },
    CatalogueEntry {
        name: "give-up-on-peers",
        planted: ActiveMutant::GiveUpOnPeers,
        does: "A node stops contacting a peer that has not responded for a minute.",
        source: "guarantee: nodes converge after a partition",
        shown: DetectionMethod::BySeeds(18),
    },
];

/// All mutants.
pub const CATALOGUE: &[CatalogueEntry] = &{
    let mut all = [product::MUTANTS[0]; product::MUTANTS.len() + ENVIRONMENT_MUTANTS.len()];
    let (first, second) = all.split_at_mut(product::MUTANTS.len());
    first.copy_from_slice(product::MUTANTS);
    second.copy_from_slice(ENVIRONMENT_MUTANTS);
    all
};

/// The error message of builds that do not include the core's mutants.
pub(crate) const MUTANTS_NOT_BUILT: &str = "this binary does not include the core's mutants; rebuild it with: \
                             cargo build --profile sim -p symbolon-sim --features mutants";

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
