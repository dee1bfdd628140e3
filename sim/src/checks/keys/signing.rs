//! Checks that a signing key is published before it signs, and stays published until its last token has expired, so
//! that every token can be verified. A key may be lost with a disk, but a node that keeps its disk must not drop it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, bail};
use symbolon_core::config::{MAX_FORMER_INCARNATIONS, MAX_TOKEN_KEYS};
use symbolon_core::oauth::{PresentedToken, SignatureCache, TokenError};
use symbolon_core::state::{NodeRecord, View};

use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, KindSet, RunEnd, Samples};
use crate::observation::{DiskContinuity, Moment, Observation};
use crate::plan::Span;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "keys",
    statement: "A signing key is published before it signs, and stays published until its last token has expired.",
    evidence: Evidence::Mutant("signer-unlisted"),
    observer: Some(|_| Box::new(SigningKeyCheck::default())),
    only_in: None,
};

const HOUR_MS: u64 = 3_600_000;
/// A key is needed for this long after it could last sign. The longest token lifetime is an hour more, which allows for
/// a late commit of the key's retirement.
const RETENTION_MS: u64 = 23 * HOUR_MS;
/// Manual: "a node that loses its disk after more than six hours of isolation may leave unverifiable tokens".
const MAX_ISOLATION_MS: u64 = 6 * HOUR_MS;

#[derive(Default)]
struct SigningKeyCheck {
    /// The signing keys on each disk, according to the node records that it stores.
    known: BTreeMap<usize, BTreeSet<Arc<str>>>,
    /// The keys that signed the tokens issued so far.
    used: BTreeSet<Arc<str>>,
    /// Keys of issued tokens that were at some point on no disk of a node that heals. They cannot be recovered.
    lost: BTreeSet<Arc<str>>,
    /// For each key, the latest calendar time at which a ready node had it as its signer.
    signing_ms: BTreeMap<Arc<str>, u64>,
    /// Keys that a node has dropped after their withdrawal. Its record can reach a peer before the withdrawal does.
    withdrawn: BTreeSet<Arc<str>>,
    /// Keys that came back with a restored disk, which does not show when they last signed.
    restored: BTreeSet<Arc<str>>,
    samples: Samples,
}

impl SigningKeyCheck {
    /// Records the keys on a node's disk, and returns those that it no longer has.
    fn record_keys(&mut self, moment: Moment<'_>, view: &View) -> Vec<Arc<str>> {
        let records = view.nodes.values().chain(view.former.values());
        let current = BTreeSet::from_iter(records.flat_map(|record| &record.token_keys).map(|key| key.kid.clone()));
        let before = self.known.remove(&moment.node).unwrap_or_default();
        let dropped = Vec::from_iter(before.difference(&current).cloned());
        self.known.insert(moment.node, current);

        for kid in &dropped {
            if self.used.contains(kid) && !self.is_known(moment, kid) {
                self.lost.insert(kid.clone());
            }
            if view.key_is_withdrawn(kid) {
                self.withdrawn.insert(kid.clone());
            }
        }
        dropped
    }

    /// Checks a key that a running node has dropped. The stage in its last record does not matter, because a peer may
    /// never learn of an activation.
    fn check_dropped_key(&mut self, moment: Moment<'_>, kid: &Arc<str>, before: &View, after: &View) -> Result<()> {
        let records = before.nodes.values().chain(before.former.values());
        let record = records.filter(|record| record.token_key(kid).is_some()).max_by_key(|record| record.signed);
        let Some((record, signing_ms)) = record.zip(self.signing_ms.get(kid).copied()) else { return Ok(()) };

        let former_count = before.former.keys().filter(|(node, _)| *node == record.node).count();
        let is_full = former_count >= MAX_FORMER_INCARNATIONS
            || after.nodes.get(&record.node).is_some_and(|current| current.token_keys.len() >= MAX_TOKEN_KEYS);
        let is_judged = self.samples.judges([
            ("key withdrawn", self.withdrawn.contains(kid)),
            ("key restored", self.restored.contains(kid)),
            ("wrong clock", moment.conditions.on_any_node(|faults| faults.had_wrong_clock())),
            ("hostile member", moment.conditions.has_occurred(|faults| faults.hostile)),
            ("node isolated", record.signed.0 + MAX_ISOLATION_MS < signing_ms),
            ("record full", is_full),
        ]);

        let idle_ms = moment.conditions.calendar_ms(moment.at_ms).saturating_sub(signing_ms);
        if is_judged && idle_ms < RETENTION_MS {
            let idle = Span::from_ms(idle_ms);
            bail!("{} dropped {kid}, which could sign tokens {idle} ago", moment.name());
        }
        Ok(())
    }

    fn is_known(&self, moment: Moment<'_>, kid: &Arc<str>) -> bool {
        let stays = |node: usize| moment.plan.is_in_healed_set(node) && moment.plan.is_member(node);
        self.known.iter().any(|(node, kids)| stays(*node) && kids.contains(kid))
    }
}

/// Whether the node records of two views publish the same keys. This is a quick comparison, which may return false
/// although the keys are equal.
fn have_same_keys(one: &View, other: &View) -> bool {
    let alike = |(one, other): (&Arc<NodeRecord>, &Arc<NodeRecord>)| {
        let same_keys = || one.token_keys.iter().map(|key| &key.kid).eq(other.token_keys.iter().map(|key| &key.kid));
        Arc::ptr_eq(one, other) || (one.node == other.node && same_keys())
    };
    let same_nodes =
        || one.nodes.len() == other.nodes.len() && one.nodes.values().zip(other.nodes.values()).all(alike);
    one.former.ptr_eq(&other.former) && (one.nodes.ptr_eq(&other.nodes) || same_nodes())
}

impl Check for SigningKeyCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::ISSUED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, disk } => {
                self.record_keys(moment, view);
                if *disk == DiskContinuity::Broken {
                    let own = view.nodes.get(&view.identity.node).into_iter().flat_map(|record| &record.token_keys);
                    self.restored.extend(own.map(|key| key.kid.clone()));
                }
            }
            Observation::Published { before, after, .. } => {
                if !have_same_keys(before, after) {
                    for kid in self.record_keys(moment, after) {
                        self.check_dropped_key(moment, &kid, before, after)?;
                    }
                }
                if let Some(signer) = after.signer.as_ref().filter(|_| after.readiness.is_ready()) {
                    self.signing_ms.insert(signer.kid.clone(), moment.conditions.calendar_ms(moment.at_ms));
                }

                let unknown = after.signer.as_ref().filter(|signer| !after.token_keys.contains_key(&signer.kid));
                return unknown.map_or(Ok(()), |signer| bail!("{} signs tokens but is not published", signer.kid));
            }
            Observation::Issued(token) => {
                self.used.insert(token.kid.clone());
                if !self.is_known(moment, &token.kid) {
                    self.lost.insert(token.kid.clone());
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        if end.converged_ms.is_none() {
            return Ok(());
        }
        for token in end.tokens {
            if !self.samples.judges([("key lost", self.lost.contains(&token.kid))]) {
                continue;
            }
            let Ok(presented) = PresentedToken::read(&token.token) else { continue };
            let issuer = end.name(token.issuer);
            let lacks_key = |one: &FinalState<'_>| {
                // The keys of a removed node and of its invitees are no longer trusted. `members` and `commands` verify
                // that an operator caused each removal and withdrawal.
                let is_invitee = end.plan.is_newcomer(token.issuer) && end.conditions.has_occurred(|it| it.removed);
                let is_excluded =
                    |node| one.view.roster.is_removed(node) || (is_invitee && !one.view.roster.is_member(node));
                let record = one.view.nodes.values().find(|node| *node.name == *issuer);
                !one.view.key_is_withdrawn(&token.kid)
                    && !record.is_some_and(|node| is_excluded(node.node))
                    && matches!(
                        presented.validate(one.view, one.wall, &SignatureCache::default()),
                        Err(TokenError::UnknownKey(_))
                    )
            };
            if let Some(here) = end.find_node(lacks_key) {
                bail!("{here} does not have the signing key for token {} from {issuer}", token.name);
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
