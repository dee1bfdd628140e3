//! Checks that every token has a unique ID, is never accepted after it has expired, and gets the same validation
//! result on all converged nodes.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use symbolon_core::oauth::{PresentedToken, SignatureCache};
use symbolon_core::state::{EntryId, View, status};

use super::verdicts;
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "tokens",
    statement: "A token has a unique ID, is rejected after it expires, and is equally valid on all converged nodes.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(TokenValidityCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct TokenValidityCheck {
    ids: BTreeSet<EntryId>,
}

impl Check for TokenValidityCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::ISSUED | KindSet::INTROSPECTED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Issued(token) if !self.ids.insert(token.id) => {
                bail!("token {} has the same ID (jti) as an earlier token", token.name)
            }
            Observation::Introspected { token, active: true, wall, .. } if *wall >= token.expires => {
                bail!(
                    "token {} is accepted {} ms after it expired",
                    token.name,
                    wall.distance(token.expires).as_millis()
                )
            }
            Observation::Introspected { token, active: true, view, .. }
                if view.is_denied(status::CLIENTS, &token.client) =>
            {
                bail!("token {} is accepted, although its client was deleted on {}", token.name, moment.name())
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        let Some(first) = end.nodes.first().filter(|_| end.converged_ms.is_some()) else { return Ok(()) };
        for token in end.tokens {
            let presented = PresentedToken::read(&token.token).ok();
            let cache = SignatureCache::default();
            // All nodes are evaluated with the same clock reading, so that only their states can cause a difference.
            let is_valid = |view: &View| {
                presented.as_ref().is_some_and(|presented| presented.validate(view, first.wall, &cache).is_ok())
            };
            let expected = is_valid(first.view);
            let other = end.nodes.iter().find(|other| is_valid(other.view) != expected);
            if let Some(other) = other {
                let (accepting, rejecting) = if expected { (first, other) } else { (other, first) };
                let (name, issuer) = (&token.name, end.name(token.issuer));
                let (accepting_name, rejecting_name) = (end.name(accepting.node), end.name(rejecting.node));
                let reason = verdicts::rejection_reason(rejecting.view, token, first.wall)
                    .unwrap_or("there is no reason to reject it");
                bail!(
                    "token {name} from {issuer} is accepted on {accepting_name} but rejected on {rejecting_name}, where {reason}"
                );
            }
        }
        Ok(())
    }
}
