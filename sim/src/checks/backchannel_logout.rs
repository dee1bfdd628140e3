//! The `visits` check: an app with a back-channel logout URI is notified of every ended session in which it was used,
//! and of every session whose user has lost access, within a deadline once it is reachable. It is never notified of an
//! open session whose user has access.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{Client, CutoffSubject, DenialReason, EntryKind, View};

use super::{CallLog, Check, Context, KindSet, LoggedCall, Moment, Observation, Result, RunEnd, bail};
use crate::client::Call;

/// If the clocks of a run span more than this, the record of a sign-in may have expired. A wrong clock shortens it.
const MIN_RETENTION_MS: u64 = 199 * 24 * 3_600_000;

#[derive(Default)]
pub(super) struct BackchannelLogoutCheck {
    /// The sessions for which a back-channel logout was sent: for each the client id of the app, and the `sid` in its
    /// ID tokens, with the nodes that sent it.
    notified: BTreeMap<(String, String), BTreeSet<usize>>,
    /// The visits whose logout token is still due, each with a description of how its session ended.
    pending: BTreeMap<(String, String), String>,
    /// The latest view of each node.
    views: BTreeMap<usize, Arc<View>>,
    /// For each notified visit, the views of the nodes when they sent a token.
    sender_views: BTreeMap<(String, String), Vec<Arc<View>>>,
    /// The earliest and the latest reading of any clock.
    clock_range_ms: Option<(u64, u64)>,
}

impl BackchannelLogoutCheck {
    /// Whether a node that sent this visit's token denied its user the app, or had revoked the app's access.
    fn was_access_lost(&self, visit: &(String, String), user: &str, log: &CallLog) -> bool {
        let client = visit.0.as_str();
        // A token that the app rejected is sent again even if the app has been enabled since.
        let was_disabled = log.calls().any(|logged| {
            matches!(&logged.call, Call::Restrict { client: id, groups: Some(to) } if id == client && to.is_empty())
        });
        was_disabled
            || self.sender_views.get(visit).into_iter().flatten().any(|view| {
                matches!(view.may_use(user, client), Err(DenialReason::Denied { .. } | DenialReason::InNoGroup(_)))
                    || !view.cutoff_names(CutoffSubject::Access { user, client }).0.is_empty()
            })
    }

    /// Whether the node that signed the user in to the app, and so has a record of it, now denies them access.
    fn requires_logout(&self, issuer: &View, user: &str, app: &str) -> bool {
        let is_recorded = issuer.entry_kinds() & EntryKind::APP_SESSIONS.bit() != 0
            && self.clock_range_ms.is_some_and(|(first, last)| last - first < MIN_RETENTION_MS);
        let is_denied = issuer.may_use(user, app).is_err_and(|reason| reason != DenialReason::NoSecondFactor);
        is_recorded && is_denied && issuer.readiness.is_ready() && issuer.get::<Client>(app).is_some()
    }
}

impl Check for BackchannelLogoutCheck {
    fn watches(&self) -> KindSet {
        KindSet::TOLD | KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Booted { view, .. } | Observation::Published { after: view, .. } = observation {
            let now_ms = view.read.wall.0;
            let (first, last) = self.clock_range_ms.unwrap_or((now_ms, now_ms));
            self.clock_range_ms = Some((first.min(now_ms), last.max(now_ms)));
            self.views.insert(moment.node, Arc::clone(view));
        }
        if let Observation::Told { app, token } = observation {
            let sid = sid_claim(token).context("a logout token does not identify its session")?;
            let visit = ((*app).to_owned(), sid);
            self.sender_views.entry(visit.clone()).or_default().extend(self.views.get(&moment.node).cloned());
            self.notified.entry(visit).or_default().insert(moment.node);
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        // Without convergence, or after a lost disk, the record of a session's apps or of its end may be missing.
        if end.converged_ms.is_none() || !log.no_disk_lost() {
            return Ok(());
        }
        // An ID token contains a `sid` only if its app has a back-channel logout URI.
        let visited = log.grants().filter_map(|grant| {
            let sid = sid_claim(grant.id?)?;
            Some(((grant.client.id.clone(), sid), log.find_code(grant.code)?))
        });
        let has_healed = |node: usize| end.nodes.iter().any(|one| one.node == node);
        let has_pending = || end.nodes.iter().any(|one| !one.latest.pending_logouts().is_empty());
        for (visit, code) in visited.collect::<BTreeMap<_, _>>() {
            let (is_notified, ended) = (self.notified.contains_key(&visit), log.find_logout(code.session));
            // A session that was ended on a node which did not heal may still be open on all others, though the app was
            // notified.
            let is_sender_here = self.notified.get(&visit).into_iter().flatten().any(|sender| has_healed(*sender));
            let user = log.session_user(code.session).unwrap_or_default();
            let all_know = is_sender_here && ended.is_none_or(|logout| has_healed(logout.node));
            let must_have_ended = is_notified && all_know && !self.was_access_lost(&visit, user, log);
            if let Some(node_name) = end.find_node(|one| must_have_ended && one.accepts_session(code.session)) {
                bail!(
                    "an app received a logout token for a session of user {user}, but {node_name} still accepts it"
                );
            }

            let issuer = self.views.get(&code.by).filter(|_| has_healed(code.by) && !user.is_empty());
            if !is_notified && issuer.is_some_and(|view| self.requires_logout(view, user, &visit.0)) {
                self.pending.insert(visit.clone(), format!("a session of user {user} lost access"));
            }

            let ends_all = |logged: &&LoggedCall| {
                let is_of_user =
                    matches!(&logged.call, Call::EndSessions(user) if log.session_user(code.session) == Some(user));
                is_of_user && logged.asked_ms > code.at_ms
            };
            let ended = ended.or_else(|| log.calls().find(ends_all));
            let Some(logout) = ended.filter(|logout| has_healed(logout.node) && has_healed(code.by)) else {
                continue;
            };
            let is_known = || end.nodes.iter().any(|one| one.latest.get::<Client>(&visit.0).is_some());
            if !is_notified && is_known() {
                let ended =
                    format!("{} ended a session of user {user} at {} ms", end.name(logout.node), logout.asked_ms);
                if !has_pending() {
                    bail!("{ended}, but no node sends a logout token to the app that used it");
                }
                self.pending.insert(visit, ended);
            }
        }
        Ok(())
    }

    fn outstanding(&self) -> Option<String> {
        let (_, ended) = self.pending.iter().find(|(visit, _)| !self.notified.contains_key(*visit))?;
        Some(format!("{ended}, but its app has not received a logout token"))
    }
}

/// The `sid` in a token: the name of a session for the app that the token is for.
fn sid_claim(token: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["sid"].as_str().map(str::to_owned)
}
