//! The invariant `storage`. Turmoil mode runs the production store on real files, interrupts it at its fault points,
//! and reports every error and every difference from its model that no injected fault explains.

use anyhow::{Result, bail};

use crate::checks::{Check, Evidence, Invariant, KindSet, OnlyIn};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "storage",
    statement: "After any operation or crash, the store returns every acknowledged write, and no part of another.",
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
