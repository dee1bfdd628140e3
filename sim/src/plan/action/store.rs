//! Faults inside the production store: an error or a crash at one of its fault points, and damage while it is open.

use serde::{Deserialize, Serialize};
pub use symbolon_server::storage::store::{DurableStep, FaultPoint};

use super::{StepAction, TrueFlag};
use crate::plan::Span;

/// The process crashes when its store next reaches this point, even if it restarts before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashAt {
    #[serde(rename = "crash-at", with = "point_name")]
    pub point: FaultPoint,
    /// The time from the crash to the restart.
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The store gets an I/O error when it next reaches this point, even if the process restarts before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailAt {
    #[serde(rename = "fail-at", with = "point_name")]
    pub point: FaultPoint,
}

/// Damages one row of the database while the node runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DamageDatabase {
    #[serde(rename = "damage-database")]
    pub yes: TrueFlag,
}

/// A fault that waits for the store to reach its point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreFault {
    pub point: FaultPoint,
    pub effect: StoreFaultEffect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreFaultEffect {
    Error,
    Crash { lasts: Option<Span> },
}

impl StepAction {
    /// Whether this action requires the production store, which only turmoil mode can interrupt.
    pub(crate) fn needs_real_store(&self) -> bool {
        matches!(self, StepAction::CrashAt(_) | StepAction::FailAt(_) | StepAction::DamageDatabase(_))
    }
}

/// The points that a plan can name. Only the trials at the end of a run reach the later ones.
pub fn plannable_points() -> impl Iterator<Item = FaultPoint> {
    FaultPoint::all().filter(|point| point.step() <= DurableStep::SyncBackup)
}

mod point_name {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};

    use super::{FaultPoint, plannable_points};

    pub(super) fn serialize<S: Serializer>(point: &FaultPoint, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(point)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<FaultPoint, D::Error> {
        let name = String::deserialize(deserializer)?;
        plannable_points().find(|point| point.to_string() == name).ok_or_else(|| {
            let names = Vec::from_iter(plannable_points().map(|point| point.to_string()));
            D::Error::custom(format!("unknown fault point `{name}`; use one of {}", names.join(", ")))
        })
    }
}
