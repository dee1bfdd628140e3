//! Checks that a signing key only advances through its life cycle: published, active, retired, removed. It signs only
//! after caches had time to fetch it, stays until its last token has expired, and never signs after retirement, even
//! if its node's disk was restored from an older copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use symbolon_core::state::{KeyStage, PublishedKey, View};
use symbolon_core::time::Wall;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::history::names;
use crate::observation::{DiskContinuity, Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "stages",
    statement: "A signing key is published, activated, retired and removed in that order, and never too early.",
    evidence: Evidence::Mutant("key-forgotten-early"),
    observer: Some(|_| Box::new(KeyLifecycleCheck::default())),
    only_in: None,
};

type Kid = Arc<str>;

#[derive(Default)]
struct KeyLifecycleCheck {
    /// For each node, the history of its own signing keys.
    own: BTreeMap<usize, BTreeMap<Kid, KeyHistory>>,
    /// For each node, the keys of others that it has seen retired.
    retired: BTreeMap<usize, BTreeSet<Kid>>,
    lost_disks: BTreeSet<usize>,
    /// Keys that came back with a restored disk. A peer may report at any time that such a key is already retired. Its
    /// successor then has to sign before caches had time to fetch it.
    restored: BTreeSet<Kid>,
}

#[derive(Clone, Copy)]
struct KeyHistory {
    /// The furthest stage that the key has reached.
    stage: KeyPhase,
    /// The true time at which the key was published.
    since_ms: u64,
    /// The time until which the key is needed. `None` until it is retired.
    until: Option<Wall>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum KeyPhase {
    Upcoming,
    Active,
    Retired,
}

fn key_phase(key: &PublishedKey) -> KeyPhase {
    match key.stage {
        KeyStage::Upcoming => KeyPhase::Upcoming,
        KeyStage::Active => KeyPhase::Active,
        KeyStage::Retiring(_) => KeyPhase::Retired,
    }
}

impl KeyLifecycleCheck {
    fn check_own_keys(&mut self, moment: Moment<'_>, view: &View, wall: Wall) -> Result<()> {
        let Some(own) = view.nodes.get(&view.identity.node) else { return Ok(()) };
        let known = self.own.entry(moment.node).or_default();
        let signed = |kid: &Kid| {
            let was_active = known.get(kid).is_some_and(|history| history.stage == KeyPhase::Active);
            was_active && !self.restored.contains(kid)
        };
        let takes_over = own.token_keys.iter().any(|key| key_phase(key) == KeyPhase::Retired && signed(&key.kid));
        let tokens = moment.plan.tokens.config();
        for key in &own.token_keys {
            let new = KeyHistory { stage: KeyPhase::Upcoming, since_ms: moment.at_ms, until: None };
            let before = known.get(&key.kid).copied().unwrap_or(new);
            let (phase, published_for_ms) = (key_phase(key), moment.at_ms - before.since_ms);
            ensure!(
                phase >= before.stage,
                "{} returned to an earlier stage: {}",
                key.kid,
                names::stage_name(key.stage)
            );
            let is_activated = before.stage == KeyPhase::Upcoming && phase == KeyPhase::Active;
            if is_activated && takes_over && published_for_ms < tokens.jwks_max_age.as_millis() as u64 {
                bail!("{} signs tokens, but was published only {published_for_ms} ms ago", key.kid);
            }
            let until = match key.stage {
                KeyStage::Retiring(until) => Some(until),
                KeyStage::Upcoming | KeyStage::Active => None,
            };
            let last_token_expiry = wall.after(tokens.access_ttl);
            if before.stage == KeyPhase::Active
                && let Some(early) = until.filter(|until| *until < last_token_expiry)
            {
                let early_ms = last_token_expiry.distance(early).as_millis();
                bail!("{} is scheduled for removal {early_ms} ms before its last token expires", key.kid);
            }
            known.insert(key.kid.clone(), KeyHistory { stage: phase, until, ..before });
        }
        let names = |kid: &Kid| own.token_keys.iter().any(|key| key.kid == *kid);
        for (kid, history) in known.iter_mut().filter(|(kid, _)| !names(kid)) {
            let needed = history.stage == KeyPhase::Active || history.until.is_some_and(|until| until > wall);
            if needed && !view.key_is_withdrawn(kid) && !self.lost_disks.contains(&moment.node) {
                bail!("{} was removed before its last token expired", kid);
            }
            (history.stage, history.until) = (KeyPhase::Retired, None);
        }
        Ok(())
    }

    fn record_retired_keys(&mut self, moment: Moment<'_>, view: &View) {
        let seen = self.retired.entry(moment.node).or_default();
        for record in view.nodes.values().filter(|record| record.node != view.identity.node) {
            let retired = record.token_keys.iter().filter(|key| key_phase(key) == KeyPhase::Retired);
            seen.extend(retired.map(|key| key.kid.clone()));
        }
    }
}

impl Check for KeyLifecycleCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, disk: DiskContinuity::Broken } => {
                let own = view.nodes.get(&view.identity.node).into_iter().flat_map(|record| &record.token_keys);
                self.restored.extend(own.map(|key| key.kid.clone()));
                self.lost_disks.insert(moment.node);
                self.own.remove(&moment.node);
                self.retired.remove(&moment.node);
            }
            Observation::Published { before, after, wall } => {
                if before.nodes.ptr_eq(&after.nodes) {
                    return Ok(());
                }
                self.record_retired_keys(moment, after);
                return self.check_own_keys(moment, after, *wall);
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        for state in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            let Some(signer) = state.latest.signer.as_ref().map(|signer| &signer.kid) else { continue };
            let saw_retired = |other: usize| self.retired.get(&other).is_some_and(|retired| retired.contains(signer));
            if let Some(other) =
                end.find_node(|other| !self.lost_disks.contains(&other.node) && saw_retired(other.node))
            {
                bail!("{} signs with {signer}, which {other} knows to be retired", end.name(state.node));
            }
        }
        Ok(())
    }
}
