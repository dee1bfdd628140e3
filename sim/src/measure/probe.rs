//! Measures the time from the answer to a caller until the last node has the change. The probe watches the run like a
//! check, and changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use symbolon_core::replica::CallId;
use symbolon_core::state::{EntryId, Scope, View};

use crate::checks::{Check, Moment, Observation};
use crate::plan::{Verb, What};

/// The times of all measured changes and revocations.
#[derive(Default)]
pub(super) struct SpreadProbe {
    /// The index of the first act of the plan that no call has been matched with.
    next: usize,
    calls: BTreeMap<CallId, usize>,
    watched: Vec<WatchedChange>,
    tokens: BTreeMap<String, EntryId>,
}

struct WatchedChange {
    subject: Probed,
    told_ms: Option<u64>,
    /// The nodes that do not have the change yet.
    missing: BTreeSet<usize>,
    everywhere_ms: Option<u64>,
}

enum Probed {
    Scope(String),
    Token(EntryId),
}

impl Probed {
    fn is_shown(&self, view: &View) -> bool {
        match self {
            Probed::Scope(name) => view.get::<Scope>(name).is_some(),
            Probed::Token(id) => view.entries.contains(id),
        }
    }
}

impl SpreadProbe {
    /// The times from the answer until all nodes had the change. A time is 0 if the answer came last.
    fn samples(&self, wanted: impl Fn(&Probed) -> bool) -> Vec<u64> {
        let wanted = self.watched.iter().filter(|watched| wanted(&watched.subject));
        wanted.filter_map(|watched| Some(watched.everywhere_ms?.saturating_sub(watched.told_ms?))).collect()
    }

    pub(super) fn changes_ms(&self) -> Vec<u64> {
        self.samples(|subject| matches!(subject, Probed::Scope(_)))
    }

    pub(super) fn revocations_ms(&self) -> Vec<u64> {
        self.samples(|subject| matches!(subject, Probed::Token(_)))
    }

    /// The scope or token that the step beginning now on this node changes. `None` if the step is not measured.
    fn subject(&mut self, moment: Moment<'_>) -> Option<Probed> {
        while let Some(act) = moment.plan.acts.get(self.next) {
            let What::Step(step) = &act.what else { return None };
            let at_ms = step.at.map_or(0, |at| at.ms());
            if at_ms > moment.at_ms {
                return None;
            }
            self.next += 1;
            if at_ms == moment.at_ms && step.on.names(moment.name()) {
                return match &step.verb {
                    Verb::DefineScope(define) => Some(Probed::Scope(define.scope.clone())),
                    Verb::Revoke(revoke) => self.tokens.get(&revoke.token).copied().map(Probed::Token),
                    _ => None,
                };
            }
        }
        None
    }
}

impl Check for SpreadProbe {
    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Issued(minted) => {
                self.tokens.insert(minted.name.clone(), minted.id);
            }
            Observation::Asked(call) => {
                if let Some(subject) = self.subject(moment) {
                    self.calls.insert(*call, self.watched.len());
                    let missing = (0..moment.plan.nodes.len()).collect();
                    self.watched.push(WatchedChange { subject, told_ms: None, missing, everywhere_ms: None });
                }
            }
            Observation::Answered { call, .. } => {
                if let Some(watched) = self.calls.remove(call) {
                    self.watched[watched].told_ms = Some(moment.at_ms);
                }
            }
            Observation::Published { after, .. } => {
                let open = self.watched.iter_mut().filter(|one| one.missing.contains(&moment.node));
                for one in open.filter(|one| one.subject.is_shown(after)) {
                    one.missing.remove(&moment.node);
                    one.everywhere_ms = one.missing.is_empty().then_some(moment.at_ms);
                }
            }
            _ => {}
        }
        Ok(())
    }
}
