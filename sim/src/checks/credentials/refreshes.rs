//! Checks refresh token rotation: each refresh token works once, so an app and a thief with a copy of its token
//! cannot both keep refreshing. An app whose tokens were not copied keeps its access, even if a response is lost and
//! it presents the same token to another node. Withdrawing a signing key invalidates the refresh tokens that it
//! signed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::disruptions::keeps_access;
use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, RunEnd};
use crate::client::api::Client;
use crate::client::{Call, CallResult, refresh_form};
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "refreshes",
    statement: "Each refresh token works once, and an app whose tokens were not copied keeps its access.",
    evidence: Evidence::Mutant("refresh-never-spent"),
    observer: Some(|_| Box::new(RefreshRotationCheck)),
    only_in: None,
};

struct RefreshRotationCheck;

/// The refresh tokens of one holder: the app itself, or a thief with a copy.
#[derive(Default)]
struct RefreshChain<'a> {
    last: Option<(&'a Client, &'a str)>,
    /// Refresh tokens that were exchanged for new ones. One may be presented twice, if the first answer is late.
    exchanged: BTreeSet<&'a str>,
    issuers: BTreeSet<usize>,
}

impl Check for RefreshRotationCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        if end.converged_ms.is_none() {
            return Ok(());
        }
        for (code, [own, copy]) in &token_families(log) {
            let is_replicated = own.issuers.iter().chain(&copy.issuers).all(|issuer| log.is_replicated(end, *issuer));
            let is_stolen = is_replicated && own.exchanged.len() >= 2 && copy.exchanged.len() >= 2;
            let must_work = copy.exchanged.is_empty() && !own.exchanged.is_empty() && stays_valid(end, code, own);
            for state in end.nodes {
                let node_name = end.name(state.node);
                if is_stolen && own.is_accepted(state) && copy.is_accepted(state) {
                    bail!("{node_name} accepts both the app's and the attacker's refresh token from code {code}");
                }
                if must_work && !own.is_accepted(state) {
                    bail!("{node_name} rejects the app's valid refresh token from code {code}");
                }
            }
        }
        check_withdrawn_keys(end, log)
    }
}

fn check_withdrawn_keys(end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
    for logged in log.calls() {
        let CallResult::Tokens { access, refresh: Some(refresh), .. } = &logged.heard else { continue };
        let client = match &logged.call {
            Call::Redeem { client, .. } => client,
            Call::Refresh { client, token, .. } if token != refresh => client,
            _ => continue,
        };
        // A refresh token is opaque, but the access token of the same response names the node's signing key.
        let Some(kid) = key_id(access) else { continue };
        if let Some(node_name) = end.find_node(|state| {
            state.view.key_is_withdrawn(&kid) && state.issues_tokens(client, refresh_form(refresh))
        }) {
            bail!("{kid} was withdrawn, but {node_name} still accepts a refresh token that it signed");
        }
    }
    Ok(())
}

fn key_id(jwt: &str) -> Option<String> {
    let header = URL_SAFE_NO_PAD.decode(jwt.split('.').next()?).ok()?;
    Some(serde_json::from_slice::<serde_json::Value>(&header).ok()?["kid"].as_str()?.to_owned())
}

/// The refresh tokens that came from each code of a public client: those of the app, and those of a thief.
fn token_families(log: &CallLog) -> BTreeMap<&str, [RefreshChain<'_>; 2]> {
    let mut families: BTreeMap<&str, [RefreshChain<'_>; 2]> = BTreeMap::new();
    for logged in log.calls() {
        let Call::Refresh { client, how, token } = &logged.call else { continue };
        let CallResult::Tokens { refresh: Some(refresh), .. } = &logged.heard else { continue };
        if refresh == token {
            continue;
        }
        let chain = &mut families.entry(&how.code).or_default()[usize::from(how.stolen)];
        chain.issuers.insert(logged.node);
        // A late answer is ignored if another node has exchanged the same token meanwhile.
        if !how.lost && chain.last.is_none_or(|(_, last)| last == token) {
            chain.last = Some((client, refresh));
            chain.exchanged.insert(token);
        }
    }
    families
}

/// Whether no step of the plan ends the access that the app got for this code, as a second redemption would. Revoking
/// a signing key also invalidates the refresh tokens that it signed.
fn stays_valid(end: &RunEnd<'_>, code: &str, own: &RefreshChain<'_>) -> bool {
    let plan: &Plan = end.plan;
    let signed = |node: &String| own.issuers.iter().any(|issuer| end.name(*issuer) == node);
    let is_revoked =
        plan.steps().any(|step| matches!(&step.verb, StepAction::WithdrawKey(withdraw) if signed(&withdraw.of)));
    let redemptions =
        plan.steps().filter(|step| matches!(&step.verb, StepAction::Redeem(redeem) if redeem.code == code));
    !is_revoked && redemptions.count() == 1 && keeps_access(plan, code)
}

impl RefreshChain<'_> {
    /// Whether this node would exchange the latest token for a new one.
    fn is_accepted(&self, state: &FinalState<'_>) -> bool {
        self.last.is_some_and(|(client, token)| state.issues_tokens(client, refresh_form(token)))
    }
}
