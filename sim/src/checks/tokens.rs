//! Every token has an id of its own, is never accepted after it has expired, and is judged alike by nodes that agree.

use std::collections::BTreeSet;

use symbolon_core::oauth::{Presented, Proof};
use symbolon_core::state::{EntryId, View, status};

use super::{Check, End, Kinds, Log, Moment, Observation, Result, bail, verdicts};

#[derive(Default)]
pub(super) struct TokenValidity {
    ids: BTreeSet<EntryId>,
}

impl Check for TokenValidity {
    fn watches(&self) -> Kinds {
        Kinds::ISSUED | Kinds::JUDGED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Issued(token) if !self.ids.insert(token.id) => bail!("a jti was issued twice"),
            Observation::Judged { token, active: true, wall, .. } if *wall >= token.expires => {
                bail!("token {} is accepted at {wall}, but expired at {}", token.name, token.expires)
            }
            Observation::Judged { token, active: true, view, .. }
                if view.is_denied(status::CLIENTS, &token.client) =>
            {
                bail!("token {} is accepted, although its client was deleted on {}", token.name, moment.name())
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        let Some(first) = end.nodes.first().filter(|_| end.converged_ms.is_some()) else { return Ok(()) };
        for token in end.tokens {
            let read = Presented::read(&token.token).ok();
            let proof = Proof::default();
            let good = |view: &View| read.as_ref().is_some_and(|read| read.judge(view, first.wall, &proof).is_ok());
            let expected = good(first.view);
            let other = end.nodes.iter().find(|other| good(other.view) != expected);
            if let Some(other) = other {
                let (well, ill) = if expected { (first, other) } else { (other, first) };
                let (name, issuer) = (&token.name, end.name(token.issuer));
                let (there, here) = (end.name(well.node), end.name(ill.node));
                let why = verdicts::flaw(ill.view, token, first.wall).unwrap_or("there is no reason to reject it");
                bail!("token {name} from {issuer} is accepted on {there} but rejected on {here}, where {why}");
            }
        }
        Ok(())
    }
}
