//! Alarms about renamed users and groups. Alarms are public, so they name no user or group.

use std::sync::{Mutex, PoisonError};

use symbolon_core::crdt::VersionVector;
use symbolon_core::state::View;

use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// Remembers whether a state has conflicting names, because the check reads every alias.
#[derive(Default)]
pub(crate) struct NameAlarms(Mutex<Option<(VersionVector, bool)>>);

impl Component for NameAlarms {
    fn new(_: BucketHashKey) -> NameAlarms {
        NameAlarms::default()
    }
}

impl NameAlarms {
    pub(super) fn current_alarms(&self, view: &View) -> Vec<(&'static str, String)> {
        if !view.has_aliases() || !self.has_conflicts(view) {
            return Vec::new();
        }
        let detail = "a name was given to two users or two groups concurrently: list them with `symbolon status`, \
                      and rename one";
        vec![("name_conflict", detail.to_owned())]
    }

    fn has_conflicts(&self, view: &View) -> bool {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let vector = view.cells.vector();
        match &*cached {
            Some((checked, result)) if checked == vector => *result,
            _ => cached.insert((vector.clone(), view.name_conflicts().next().is_some())).1,
        }
    }
}
