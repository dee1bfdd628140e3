//! Checks the revocation of grants. An app can no longer refresh the tokens from a code once all nodes have learned
//! that the code was redeemed twice, that the user signed out (unless the app has `offline_access`), or that the user
//! revoked consent.
//!
//! No node redeems a code twice. In strict mode, where a quorum must record each redemption, no code is ever redeemed twice. A second redemption
//! revokes the grant even if it is rejected.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use crate::checks::log::LoggedGrant;
use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::{Call, CallResult};
use crate::observation::Moment;
use crate::plan::CodePolicy;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "codes",
    statement: "Reusing a code, signing out or revoking consent ends the grant; in strict mode, no code works twice.",
    evidence: Evidence::Mutant("spent-code-not-revoked"),
    observer: Some(|_| Box::new(RedemptionCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct RedemptionCheck {
    /// For each code, the nodes that rejected it as already used, and when.
    reuses: BTreeMap<String, Vec<(usize, u64)>>,
}

impl Check for RedemptionCheck {
    fn rejected(&mut self, moment: Moment<'_>, call: &Call, reason: &str) -> Result<()> {
        // Only the description distinguishes a reused code from an expired or unknown one, which revokes nothing.
        if let Call::Redeem { code, .. } = call
            && reason.contains("invalid_grant")
            && reason.contains("already")
        {
            self.reuses.entry(code.clone()).or_default().push((moment.node, moment.at_ms));
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let (Call::Redeem { code, .. }, CallResult::Tokens { .. }) = (&last.call, &last.heard) else { return Ok(()) };
        let is_same = |logged: &&LoggedCall| logged.grant().is_some_and(|grant| grant.code == code);
        let is_strict = moment.plan.tokens.codes == CodePolicy::Strict;

        // A node that lost its disk may have been one of those that recorded the earlier redemption.
        let forbids_another = |earlier: &&LoggedCall| {
            let began_ms = earlier.asked_ms.min(last.asked_ms);
            earlier.node == moment.node && !log.has_lost_disk_since(moment.node, began_ms)
                || is_strict && !log.is_any_disk_lost_since(began_ms)
        };
        let Some(earlier) = log.calls().rev().skip(1).filter(is_same).find(forbids_another) else { return Ok(()) };

        let mode = if is_strict { "in strict mode, " } else { "" };
        let first = &moment.plan.nodes[earlier.node];
        bail!("{mode}{} was redeemed on {first} and again on {}", describe_code(log, code), moment.name())
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let mut redeemed: BTreeMap<&str, Vec<LoggedGrant<'_>>> = BTreeMap::new();
        log.grants().for_each(|grant| redeemed.entry(grant.code).or_default().push(grant));
        for (code, grants) in &redeemed {
            let mut reuses = self.reuses.get(*code).into_iter().flatten();
            let is_reused = grants.len() > 1 && grants.iter().all(|grant| log.is_replicated(end, grant.by))
                || reuses.any(|(node, at_ms)| *at_ms < end.stood_ms && log.is_replicated(end, *node));
            let reason =
                if is_reused { Some("the code was presented twice") } else { revocation_reason(end, log, code) };
            for (grant, one) in grants.iter().flat_map(|grant| end.nodes.iter().map(move |one| (grant, one))) {
                let (issuer, node_name) = (end.name(grant.by), end.name(one.node));
                if is_reused && grant.userinfo_succeeds(one) {
                    bail!(
                        "{} was presented twice, but {node_name} still accepts its access token from {issuer}",
                        describe_code(log, code)
                    );
                }
                if let Some(reason) = reason.filter(|_| grant.refresh_succeeds(one)) {
                    let code = describe_code(log, code);
                    bail!(
                        "{reason}, but {node_name} still accepts the refresh token that {issuer} issued for {code}"
                    );
                }
            }
        }
        Ok(())
    }
}

/// The reason why the tokens of a code may no longer be refreshed, if every node has learned of that reason.
fn revocation_reason(end: &RunEnd<'_>, log: &CallLog, code: &str) -> Option<&'static str> {
    let code = log.find_code(code)?;
    if !code.how.offline && log.find_logout(code.session).is_some_and(|logout| log.is_replicated(end, logout.node)) {
        return Some("the user signed out");
    }
    let user = log.session_user(code.session)?;
    let revokes_consent = |logged: &LoggedCall| match &logged.call {
        Call::TakeBack { client, session } => *client == code.client.id && log.session_user(session) == Some(user),
        _ => false,
    };
    let is_revoked = |logged: &LoggedCall| {
        revokes_consent(logged) && code.at_ms < logged.asked_ms && log.is_replicated(end, logged.node)
    };
    log.calls().any(is_revoked).then_some("the user revoked consent")
}

/// Identifies a code by its user and its time of issue.
fn describe_code(log: &CallLog, code: &str) -> String {
    let known = log.find_code(code).and_then(|code| Some((log.session_user(code.session)?, code.at_ms)));
    known.map_or("a code".to_owned(), |(user, at_ms)| format!("the code that user {user} obtained at {at_ms} ms"))
}
