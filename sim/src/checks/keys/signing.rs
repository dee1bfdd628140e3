//! Checks that a signing key is published before it signs, and stays published until its last token has expired, so
//! that every token can be verified. The only exception is a key that every disk has lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, bail};
use symbolon_core::oauth::{PresentedToken, SignatureCache, TokenError};
use symbolon_core::state::{NodeRecord, View};

use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, KindSet, RunEnd, Samples};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "keys",
    statement: "A signing key is published before it signs, and stays published until its last token has expired.",
    evidence: Evidence::Mutant("signer-unlisted"),
    observer: Some(|_| Box::new(SigningKeyCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct SigningKeyCheck {
    /// The signing keys on each disk, according to the node records that it stores.
    known: BTreeMap<usize, BTreeSet<Arc<str>>>,
    /// The keys that signed the tokens issued so far.
    used: BTreeSet<Arc<str>>,
    /// Keys of issued tokens that were at some point on no disk of a node that heals. They cannot be recovered.
    lost: BTreeSet<Arc<str>>,
    samples: Samples,
}

impl SigningKeyCheck {
    fn record_keys(&mut self, moment: Moment<'_>, view: &View) {
        let records = view.nodes.values().chain(view.former.values());
        let current = records.flat_map(|record| record.token_keys.iter().map(|key| key.kid.clone())).collect();
        let before = self.known.insert(moment.node, current).unwrap_or_default();
        let is_lost = |kid: &Arc<str>| self.used.contains(kid) && !self.is_known(moment, kid);
        let lost: Vec<_> = before.into_iter().filter(is_lost).collect();
        self.lost.extend(lost);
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
            Observation::Booted { view, .. } => self.record_keys(moment, view),
            Observation::Published { before, after, .. } => {
                if !have_same_keys(before, after) {
                    self.record_keys(moment, after);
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
