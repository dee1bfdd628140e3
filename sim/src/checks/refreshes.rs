//! With refresh token rotation, each refresh token works once. An app and a thief with a copy of its token cannot both
//! keep refreshing. An app whose tokens nobody copied keeps its access, even if an answer gets lost and it presents the
//! same token to another node. Withdrawing a signing key invalidates the refresh tokens that it signed.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::peace::keeps_access;
use super::{Check, End, FinalState, Log, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::client::api::Client;
use crate::worlds::{Call, Heard, refreshing};

pub(super) struct Refreshes;

/// The refresh tokens of one holder: the app itself, or a thief with a copy.
#[derive(Default)]
struct RefreshChain<'a> {
    last: Option<(&'a Client, &'a str)>,
    /// Refresh tokens that were exchanged for new ones. One may be presented twice, if the first answer is late.
    shown: BTreeSet<&'a str>,
    by: BTreeSet<usize>,
}

impl Check for Refreshes {
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        if end.converged_ms.is_none() {
            return Ok(());
        }
        for (code, [own, copy]) in &families(log) {
            let is_known = own.by.iter().chain(&copy.by).all(|by| log.is_known(end, *by));
            let is_stolen = is_known && own.shown.len() >= 2 && copy.shown.len() >= 2;
            let goes_on = copy.shown.is_empty() && !own.shown.is_empty() && goes_on(end, code, own);
            for one in end.nodes {
                let here = end.name(one.node);
                if is_stolen && own.is_good(one) && copy.is_good(one) {
                    bail!("{here} accepts both the app's and the attacker's refresh token from code {code}");
                }
                if goes_on && !own.is_good(one) {
                    bail!("{here} rejects the app's valid refresh token from code {code}");
                }
            }
        }
        check_withdrawn_keys(end, log)
    }
}

fn check_withdrawn_keys(end: &End<'_>, log: &Log) -> Result<()> {
    for logged in log.calls() {
        let Heard::Tokens { access, refresh: Some(refresh), .. } = &logged.heard else { continue };
        let client = match &logged.call {
            Call::Redeem { client, .. } => client,
            Call::Refresh { client, token, .. } if token != refresh => client,
            _ => continue,
        };
        // A refresh token is opaque, but the access token of the same response names the node's signing key.
        let Some(kid) = key_id(access) else { continue };
        if let Some(here) =
            end.find(|one| one.view.key_is_withdrawn(&kid) && one.gives_tokens(client, refreshing(refresh)))
        {
            bail!("{kid} was withdrawn, but {here} still accepts a refresh token that it signed");
        }
    }
    Ok(())
}

fn key_id(jwt: &str) -> Option<String> {
    let header = URL_SAFE_NO_PAD.decode(jwt.split('.').next()?).ok()?;
    Some(serde_json::from_slice::<serde_json::Value>(&header).ok()?["kid"].as_str()?.to_owned())
}

/// The refresh tokens that came from each code of a public client: those of the app, and those of a thief.
fn families(log: &Log) -> BTreeMap<&str, [RefreshChain<'_>; 2]> {
    let mut families: BTreeMap<&str, [RefreshChain<'_>; 2]> = BTreeMap::new();
    for logged in log.calls() {
        let Call::Refresh { client, how, token } = &logged.call else { continue };
        let Heard::Tokens { refresh: Some(refresh), .. } = &logged.heard else { continue };
        if refresh == token {
            continue;
        }
        let line = &mut families.entry(&how.code).or_default()[usize::from(how.stolen)];
        line.by.insert(logged.node);
        // A late answer is ignored if another node has exchanged the same token meanwhile.
        if !how.lost && line.last.is_none_or(|(_, last)| last == token) {
            line.last = Some((client, refresh));
            line.shown.insert(token);
        }
    }
    families
}

/// Whether no step of the plan ends the access that the app got for this code, as a second redemption would. Refresh
/// tokens that were signed with a withdrawn key are void, too.
fn goes_on(end: &End<'_>, code: &str, own: &RefreshChain<'_>) -> bool {
    let plan: &Plan = end.plan;
    let signed = |node: &String| own.by.iter().any(|by| end.name(*by) == node);
    let is_void = plan.steps().any(|step| matches!(&step.verb, Verb::WithdrawKey(withdraw) if signed(&withdraw.of)));
    let redemptions = plan.steps().filter(|step| matches!(&step.verb, Verb::Redeem(redeem) if redeem.code == code));
    !is_void && redemptions.count() == 1 && keeps_access(plan, code)
}

impl RefreshChain<'_> {
    /// Whether this node would exchange the latest token for a new one.
    fn is_good(&self, on: &FinalState<'_>) -> bool {
        self.last.is_some_and(|(client, token)| on.gives_tokens(client, refreshing(token)))
    }
}
