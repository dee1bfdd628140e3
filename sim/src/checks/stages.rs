//! A signing key only moves forward: published, active, retired, gone. It signs only after caches had time to fetch it,
//! stays until its last token has expired, and never signs again, not even after the disk of its node was restored from
//! an older copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use symbolon_core::state::{KeyStage, PublishedKey, View};
use symbolon_core::time::Wall;

use super::{Check, Continuity, End, Kinds, Log, Moment, Observation, Result, bail, ensure};
use crate::history::names;

type Kid = Arc<str>;

#[derive(Default)]
pub(super) struct Stages {
    /// For each node, the history of its own signing keys.
    own: BTreeMap<usize, BTreeMap<Kid, KeyHistory>>,
    /// For each node, the keys of others that it has seen retired.
    retired: BTreeMap<usize, BTreeSet<Kid>>,
    broken: BTreeSet<usize>,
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
    Over,
}

fn stage(key: &PublishedKey) -> KeyPhase {
    match key.stage {
        KeyStage::Upcoming => KeyPhase::Upcoming,
        KeyStage::Active => KeyPhase::Active,
        KeyStage::Retiring(_) => KeyPhase::Over,
    }
}

impl Stages {
    fn own_record(&mut self, moment: Moment<'_>, view: &View, wall: Wall) -> Result<()> {
        let Some(own) = view.nodes.get(&view.identity.node) else { return Ok(()) };
        let known = self.own.entry(moment.node).or_default();
        let signed = |kid: &Kid| {
            let was_active = known.get(kid).is_some_and(|incarnation| incarnation.stage == KeyPhase::Active);
            was_active && !self.restored.contains(kid)
        };
        let takes_over = own.token_keys.iter().any(|key| stage(key) == KeyPhase::Over && signed(&key.kid));
        let tokens = moment.plan.tokens.config();
        for key in &own.token_keys {
            let new = KeyHistory { stage: KeyPhase::Upcoming, since_ms: moment.at_ms, until: None };
            let before = known.get(&key.kid).copied().unwrap_or(new);
            let (now, known_ms) = (stage(key), moment.at_ms - before.since_ms);
            ensure!(now >= before.stage, "{} returned to an earlier stage: {}", key.kid, names::stage(key.stage));
            let begins = before.stage == KeyPhase::Upcoming && now == KeyPhase::Active;
            if begins && takes_over && known_ms < tokens.jwks_max_age.as_millis() as u64 {
                bail!("key {} signs tokens, but was published only {known_ms} ms ago", key.kid);
            }
            let until = match key.stage {
                KeyStage::Retiring(until) => Some(until),
                KeyStage::Upcoming | KeyStage::Active => None,
            };
            let last = wall.after(tokens.access_ttl);
            if before.stage == KeyPhase::Active
                && let Some(early) = until.filter(|until| *until < last)
            {
                let early_ms = last.distance(early).as_millis();
                bail!("key {} is scheduled for removal {early_ms} ms before its last token expires", key.kid);
            }
            known.insert(key.kid.clone(), KeyHistory { stage: now, until, ..before });
        }
        let names = |kid: &Kid| own.token_keys.iter().any(|key| key.kid == *kid);
        for (kid, incarnation) in known.iter_mut().filter(|(kid, _)| !names(kid)) {
            let needed = incarnation.stage == KeyPhase::Active || incarnation.until.is_some_and(|until| until > wall);
            if needed && !view.key_is_withdrawn(kid) && !self.broken.contains(&moment.node) {
                bail!("key {} was removed before its last token expired", kid);
            }
            (incarnation.stage, incarnation.until) = (KeyPhase::Over, None);
        }
        Ok(())
    }

    fn others(&mut self, moment: Moment<'_>, view: &View) {
        let seen = self.retired.entry(moment.node).or_default();
        for record in view.nodes.values().filter(|record| record.node != view.identity.node) {
            let over = record.token_keys.iter().filter(|key| stage(key) == KeyPhase::Over);
            seen.extend(over.map(|key| key.kid.clone()));
        }
    }
}

impl Check for Stages {
    fn watches(&self) -> Kinds {
        Kinds::BOOTED | Kinds::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, disk: Continuity::Broken } => {
                let own = view.nodes.get(&view.identity.node).into_iter().flat_map(|record| &record.token_keys);
                self.restored.extend(own.map(|key| key.kid.clone()));
                self.broken.insert(moment.node);
                self.own.remove(&moment.node);
                self.retired.remove(&moment.node);
            }
            Observation::Published { before, after, wall } => {
                if before.nodes.ptr_eq(&after.nodes) {
                    return Ok(());
                }
                self.others(moment, after);
                return self.own_record(moment, after, *wall);
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        for one in end.nodes.iter().filter(|_| end.converged_ms.is_some()) {
            let Some(signer) = one.latest.signer.as_ref().map(|signer| &signer.kid) else { continue };
            let saw_retired = |other: usize| self.retired.get(&other).is_some_and(|retired| retired.contains(signer));
            if let Some(other) = end.find(|other| !self.broken.contains(&other.node) && saw_retired(other.node)) {
                bail!("{} signs with key {signer}, which {other} knows to be retired", end.name(one.node));
            }
        }
        Ok(())
    }
}
