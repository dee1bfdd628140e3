//! The invariant `storage`. Turmoil mode applies each operation both to the production SQLite store and to a simulated
//! disk, and reports every error and difference that no injected damage explains.

use anyhow::{Result, bail};

use crate::checks::{Check, Evidence, Invariant, KindSet, OnlyIn};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "storage",
    statement: "The SQLite store carries out every operation, and returns what the node committed to it.",
    evidence: Evidence::Mutant("sqlite-keeps-first-entry"),
    observer: Some(|_| Box::new(StoreCheck)),
    only_in: Some(OnlyIn::Turmoil("only whole nodes run SQLite")),
};

struct StoreCheck;

impl Check for StoreCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::STORE_MISMATCH
    }

    fn observe(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::StoreMismatch(difference) => bail!("{difference}"),
            _ => Ok(()),
        }
    }
}
