//! Checks that a signing key only advances through its life cycle: published, active, retired, removed. It signs only
//! after caches had time to fetch it, stays until its last token has expired, and never signs after retirement, even
//! if its node's disk was restored from an older copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use symbolon_core::state::{KeyStage, NodeRecord, PublishedKey, View};
use symbolon_core::time::Wall;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd, Samples};
use crate::environment::conditions::TOLERANCE_MS;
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
    /// The true time at which each key was first published, and at which a peer of its node first had it.
    published_ms: BTreeMap<Kid, u64>,
    distributed_ms: BTreeMap<Kid, u64>,
    /// Keys that came back with a restored disk. A peer may report at any time that such a key is already retired. Its
    /// successor then has to sign before caches had time to fetch it.
    restored: BTreeSet<Kid>,
    samples: Samples,
}

#[derive(Clone, Copy)]
struct KeyHistory {
    /// The furthest stage that the key has reached.
    stage: KeyPhase,
    /// Whether the key comes from a lost disk. Its node publishes it only as far as the record has room.
    is_adopted: bool,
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
    /// The events after which a peer can report at any time that this key was retired or removed long ago.
    fn exemptions_of(&self, moment: Moment<'_>, kid: &Kid) -> [(&'static str, bool); 3] {
        let faults = moment.conditions.periods(moment.node);
        [
            ("key restored", self.restored.contains(kid)),
            ("node cloned", moment.conditions.attacks.is_cloned(moment.node)),
            // The record of a lost incarnation can be dated so far ahead that it appears to have dropped newer keys.
            ("disk lost, wrong clock", faults.data_loss.has_occurred() && faults.had_wrong_clock()),
        ]
    }

    fn check_own_keys(&mut self, moment: Moment<'_>, view: &View, wall: Wall) -> Result<()> {
        let Some(own) = view.nodes.get(&view.identity.node) else { return Ok(()) };
        let mut known = self.own.remove(&moment.node).unwrap_or_default();

        let is_replaced = |key: &PublishedKey| {
            let was_active = known.get(&key.kid).is_some_and(|history| history.stage == KeyPhase::Active);
            was_active && key_phase(key) == KeyPhase::Retired && !self.restored.contains(&key.kid)
        };
        let replaced = Vec::from_iter(own.token_keys.iter().filter(|key| is_replaced(key)));
        for key in &replaced {
            self.check_successor(moment, own, key)?;
        }

        for key in &own.token_keys {
            let phase = key_phase(key);
            let new = KeyHistory { stage: KeyPhase::Upcoming, is_adopted: phase == KeyPhase::Retired, until: None };
            let before = known.get(&key.kid).copied().unwrap_or(new);
            ensure!(
                phase >= before.stage,
                "{} returned to an earlier stage: {}",
                key.kid,
                names::stage_name(key.stage)
            );

            let until = match key.stage {
                KeyStage::Retiring(until) => Some(until),
                KeyStage::Upcoming | KeyStage::Active => None,
            };
            let last_token_expiry = wall.after(moment.plan.tokens.config().access_ttl);
            if before.stage == KeyPhase::Active
                && let Some(early) = until.filter(|until| *until < last_token_expiry)
            {
                let early_ms = last_token_expiry.distance(early).as_millis();
                bail!("{} is scheduled for removal {early_ms} ms before its last token expires", key.kid);
            }
            known.insert(key.kid.clone(), KeyHistory { stage: phase, until, ..before });
        }

        for (kid, history) in known.iter_mut().filter(|(kid, _)| own.token_key(kid).is_none()) {
            let is_needed = history.stage != KeyPhase::Retired || history.until.is_some_and(|until| until > wall);
            if is_needed && !history.is_adopted && !view.key_is_withdrawn(kid) {
                let events = self.exemptions_of(moment, kid);
                ensure!(!self.samples.judges(events), "{kid} was removed before its last token expired");
            }
            history.stage = KeyPhase::Retired;
            history.until = None;
        }

        self.own.insert(moment.node, known);
        Ok(())
    }

    /// A key that stops signing has a successor, which apps have had time to fetch from another node.
    fn check_successor(&mut self, moment: Moment<'_>, own: &NodeRecord, replaced: &PublishedKey) -> Result<()> {
        let events = self.exemptions_of(moment, &replaced.kid);
        if !self.samples.judges(events) {
            return Ok(());
        }

        let is_successor =
            |key: &&PublishedKey| key.stage == KeyStage::Active && key.algorithm() == replaced.algorithm();
        let Some(PublishedKey { kid, .. }) = own.token_keys.iter().find(is_successor) else {
            bail!("{} was retired without a successor", replaced.kid)
        };

        // A hostile member can acknowledge a key that it does not have.
        let is_forged = moment.conditions.has_occurred(|faults| faults.hostile);
        let published_ms = self.distributed_ms.get(kid).map_or(0, |since_ms| moment.at_ms.saturating_sub(*since_ms));
        ensure!(
            is_forged || published_ms + TOLERANCE_MS >= moment.plan.tokens.config().jwks_max_age.as_millis() as u64,
            "{kid} signs tokens, but apps have been able to fetch it for only {published_ms} ms"
        );
        Ok(())
    }

    /// Records the keys that this view makes available to apps: those of peers, and those of a node without peers.
    fn record_distributed_keys(&mut self, moment: Moment<'_>, view: &View) {
        for record in view.nodes.values() {
            let is_own = record.node == view.identity.node;
            for key in record.token_keys.iter().filter(|key| key.stage == KeyStage::Upcoming) {
                let published_ms = *self.published_ms.entry(key.kid.clone()).or_insert(moment.at_ms);
                if !is_own {
                    self.distributed_ms.entry(key.kid.clone()).or_insert(moment.at_ms);
                } else if view.pinned.is_empty() {
                    self.distributed_ms.insert(key.kid.clone(), published_ms);
                }
            }
        }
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
                self.own.remove(&moment.node);
                self.retired.remove(&moment.node);
            }
            Observation::Published { before, after, wall } => {
                if before.nodes.ptr_eq(&after.nodes) && before.pinned.ptr_eq(&after.pinned) {
                    return Ok(());
                }
                self.record_distributed_keys(moment, after);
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
            let has_kept_disk = |other: usize| !end.conditions.periods(other).data_loss.has_occurred();
            if let Some(other) = end.find_node(|other| has_kept_disk(other.node) && saw_retired(other.node)) {
                bail!("{} signs with {signer}, which {other} knows to be retired", end.name(state.node));
            }
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
