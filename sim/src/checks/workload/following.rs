//! Passes observations to the workload's model, which needs them to predict responses. This check never fails.

use anyhow::Result;

use crate::checks::{Check, KindSet};
use crate::observation::{Moment, Observation};
use crate::workload::Workload;

impl Check for Workload {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::RECOVERY | KindSet::NOTED | KindSet::DURABLE
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        Workload::observe(self, moment, observation);
        Ok(())
    }
}
