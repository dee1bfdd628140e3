//! Checks token validation against a simple reference implementation: a node accepts a token if and only if the
//! reference finds no reason in the node's view and clock to reject it. A node never accepts a forged token.

use anyhow::{Result, bail};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{KeyStage, RevocationMark, RevocationStamp, View, status};
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{MintedToken, Moment, Observation, is_missing_changes};
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "verdicts",
    statement: "A node accepts a token if and only if its state and clock give no reason to reject it.",
    evidence: Evidence::Mutant("alg-none-accepted"),
    observer: Some(|_| Box::new(TokenVerdictCheck)),
    only_in: None,
};

struct TokenVerdictCheck;

impl Check for TokenVerdictCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::INTROSPECTED | KindSet::INTROSPECTED_UNAUTHORIZED | KindSet::FORGED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Introspected { token, view, .. } if is_missing_changes(view) => {
                bail!("token {} was validated by a node that knows that it is missing changes", token.name)
            }
            // The reference knows nothing about users, sessions and grants, on which such a token also depends.
            Observation::Introspected { token, .. } if is_for_user(moment.plan, token) => Ok(()),
            Observation::Introspected { token, .. } if has_summarized_stamp(token) => Ok(()),
            Observation::Introspected { token, active, view, wall } => {
                match (rejection_reason(view, token, *wall), *active) {
                    (None, true) | (Some(_), false) => Ok(()),
                    (None, false) => bail!("token {} is rejected, although it is valid", token.name),
                    (Some(reason), true) => bail!("token {} is accepted, although {reason}", token.name),
                }
            }
            Observation::IntrospectedUnauthorized { token, active: true } => {
                bail!("introspection reports token {} as active to a client that may not inspect it", token.name)
            }
            Observation::Forged { what, accepted: true } => bail!("the node accepts a token that {what}"),
            _ => Ok(()),
        }
    }
}

/// Whether the token comes from a `redeem` or `refresh` step, and not from client credentials.
fn is_for_user(plan: &Plan, token: &MintedToken) -> bool {
    plan.steps().any(|step| match &step.verb {
        StepAction::Redeem(redeem) => redeem.token.as_ref() == Some(&token.name),
        StepAction::Refresh(refresh) => refresh.token.as_ref() == Some(&token.name),
        _ => false,
    })
}

/// The reason why a node must reject a token that a member issued, or `None` if the token is valid.
pub(super) fn rejection_reason(view: &View, token: &MintedToken, wall: Wall) -> Option<&'static str> {
    let has_passed = |instant: Wall| instant <= wall || instant <= view.entries.purge_mark();
    let latest_issue_time = wall.after(view.config.gossip.max_clock_drift);
    let claims = unverified_claims(&token.token);
    let key = view.token_keys.get(&token.kid);
    let retired =
        key.is_some_and(|key| matches!(key.published.stage, KeyStage::Retiring(until) if has_passed(until)));
    let reasons = [
        (has_passed(token.expires), "it has expired"),
        (
            claims.as_ref().and_then(issued_at).is_none_or(|issued| issued > latest_issue_time),
            "its issue time is in the future",
        ),
        (view.key_is_withdrawn(&token.kid), "its signing key was revoked"),
        (key.is_none(), "its signing key is unknown"),
        (retired, "its signing key has expired"),
        (view.entries.contains(&token.id), "it was revoked"),
        (
            claims.is_none_or(|claims| is_revoked_by_mark(view, &claims, &token.client)),
            "all tokens of its client were revoked",
        ),
        (view.is_denied(status::CLIENTS, &token.client), "its client was deleted"),
    ];
    reasons.into_iter().find(|(applies, _)| *applies).map(|(_, reason)| reason)
}

/// Whether the issuer had so many concurrent revocations that the `cut` claim has only their hash, in place of a node's ID.
fn has_summarized_stamp(token: &MintedToken) -> bool {
    let known = unverified_claims(&token.token)
        .and_then(|claims| RevocationStamp::parse(claims["cut"].as_str()?))
        .unwrap_or_default();
    known.0.iter().flat_map(|names| names.0.iter()).any(|(author, _)| author.incarnation.0 == 0)
}

fn unverified_claims(token: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
}

fn issued_at(claims: &Value) -> Option<Wall> {
    claims.get("iat")?.as_u64().map(Wall::from_seconds)
}

/// Whether all tokens of this client, or of the cluster, were revoked after this token was issued. A mark then has a live
/// write that the token's `cut` claim does not list.
fn is_revoked_by_mark(view: &View, claims: &Value, client: &str) -> bool {
    let known = claims["cut"].as_str().and_then(RevocationStamp::parse).unwrap_or_default();
    [RevocationMark::Cluster, RevocationMark::App(client)].into_iter().enumerate().any(|(index, mark)| {
        let mut writes = view.cells.get(&mark.cell()).into_iter().flat_map(|cell| cell.siblings());
        writes.any(|write| known.0.get(index).is_none_or(|names| names.0.get(write.dot.replica) < write.hlc.0))
    })
}
