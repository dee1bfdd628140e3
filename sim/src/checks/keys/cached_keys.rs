//! Simulates an app that refreshes the JWKS only every 24 hours, even if a token has an unknown key, and checks that
//! it can verify every token.
//!
//! The app always has the least favorable schedule: it refreshed just before a key appeared. Its operator clears the
//! cache only for each node's first key, as the manual requires after a join.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Result, ensure};
use symbolon_core::oauth::jwks;
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet, Samples};
use crate::observation::{Moment, Observation};
use crate::plan::{Plan, Span, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "cached-keys",
    statement: "An app that refreshes its keys only every 24 hours verifies all tokens across scheduled rotations.",
    evidence: Evidence::Calibration,
    observer: Some(|plan| Box::new(CachingAppCheck::new(plan))),
    only_in: None,
};

const REFRESH_INTERVAL_MS: u64 = 24 * 3_600_000;

#[derive(Default)]
pub(crate) struct CachingAppCheck {
    is_disabled: bool,
    /// True once a step has begun after which a node may replace a key ahead of its schedule.
    may_replace_early: bool,
    first_keys: BTreeMap<usize, Arc<str>>,
    publications: BTreeMap<String, Publication>,
    samples: Samples,
}

#[derive(Default)]
struct Publication {
    /// The nodes whose JWKS has contained the key.
    nodes: BTreeSet<usize>,
    /// The app's last refresh that lacked the key.
    missed_at: Wall,
}

impl CachingAppCheck {
    /// The manual promises the lead time only for keys that are replaced at intervals of days.
    fn new(plan: &Plan) -> CachingAppCheck {
        let is_disabled = plan.tokens.key_lifetime.is_some_and(|span| span.ms() < 3 * REFRESH_INTERVAL_MS);
        CachingAppCheck { is_disabled, ..CachingAppCheck::default() }
    }

    fn record_jwks(&mut self, node: usize, view: &View, wall: Wall) {
        let document = jwks(view, wall);
        for kid in document["keys"].as_array().into_iter().flatten().filter_map(|key| key["kid"].as_str()) {
            let publication = self.publications.entry(kid.to_owned()).or_default();

            // If the key's owner has peers, the app fetches from the first one that receives the key.
            if publication.nodes.insert(node) && publication.nodes.len() <= 2 {
                publication.missed_at = wall;
            }
        }
    }
}

/// Whether this step replaces keys, changes their lifetime, or makes a clock misjudge their age.
fn may_replace_keys(action: &StepAction) -> bool {
    use StepAction::{BootClock, FreezeClock, Perform, Reconfigure, RotateKey, RunSequence, StepClock, WithdrawKey};

    action.loses_data()
        || action.is_hostile()
        || matches!(action, RotateKey(_) | WithdrawKey(_) | Reconfigure(_) | Perform(_) | RunSequence(_))
        || matches!(action, StepClock(_) | FreezeClock(_) | BootClock(_))
}

impl Check for CachingAppCheck {
    fn observed_kinds(&self) -> KindSet {
        if self.is_disabled { KindSet::NONE } else { KindSet::PUBLISHED | KindSet::ISSUED | KindSet::STEP_BEGAN }
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::StepBegan(action) => self.may_replace_early |= may_replace_keys(action),
            Observation::Published { before, after, wall } => {
                if let Some(signer) = &after.signer {
                    self.first_keys.entry(moment.node).or_insert_with(|| signer.kid.clone());
                }
                if !self.may_replace_early && !before.nodes.ptr_eq(&after.nodes) {
                    self.record_jwks(moment.node, after, *wall);
                }
            }
            Observation::Issued(token) if self.first_keys.get(&token.issuer) != Some(&token.kid) => {
                if !self.samples.judges([("key replaced early", self.may_replace_early)]) {
                    return Ok(());
                }

                let now_ms = moment.conditions.calendar_ms(moment.at_ms);
                let age_ms = self.publications.get(&*token.kid).map_or(0, |it| now_ms.saturating_sub(it.missed_at.0));
                ensure!(
                    age_ms >= REFRESH_INTERVAL_MS,
                    "an app that refreshed its keys {} ago cannot verify token {}: it lacks {}",
                    Span::from_ms(age_ms),
                    token.name,
                    token.kid
                );
            }
            _ => {}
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
