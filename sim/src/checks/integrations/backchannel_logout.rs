//! The `visits` check: an app with a back-channel logout URI is notified of every ended session in which it was used,
//! and of every session whose user has lost access, within a deadline once it is reachable. It is never notified of an
//! open session whose user has access.
//!
//! A user who loses access also causes a token without a `sid`, even without a visit. A node never sends one for a
//! user whom it admits. A deleted app receives both kinds. Only the tokens that the app has accepted count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{Client, CutoffSubject, DenialReason, EntryKind, Profile, View};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, RunEnd};
use crate::client::Call;
use crate::observation::{Moment, Observation};
use crate::plan::StepAction;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "visits",
    statement: "An app gets a back-channel logout exactly if a session that used it ends or loses access.",
    evidence: Evidence::Mutant("logout-retry-postponed"),
    observer: Some(|_| Box::new(BackchannelLogoutCheck::default())),
    only_in: None,
};

/// If the clocks of a run span more than this, the record of a sign-in may have expired. A wrong clock shortens it.
const MIN_RETENTION_MS: u64 = 199 * 24 * 3_600_000;
/// The same for a run in which an app rejects tokens, which are retried for an hour, or is deleted.
const MIN_RETRY_MS: u64 = 30 * 60_000;

#[derive(Default)]
struct BackchannelLogoutCheck {
    /// The sessions for which a back-channel logout was sent: for each the client id of the app, and the `sid` in its
    /// ID tokens, with the nodes that sent it.
    notified: BTreeMap<(String, String), BTreeSet<usize>>,
    /// The visits whose logout token is still due, each with a description of how its session ended.
    pending: BTreeMap<(String, String), String>,
    /// The client ID and the `sub` of each token without a `sid` that an app has accepted.
    ended_subjects: BTreeSet<(String, String)>,
    /// Those that are still due, each with the user's name.
    pending_subjects: BTreeMap<(String, String), String>,
    /// The node, the client ID and the user of each denial that ended the user's access on that node.
    denials: BTreeSet<(usize, String, String)>,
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
                    || view.get::<Client>(client).is_none()
                    || !view.cutoff_names(CutoffSubject::Access { user, client }).0.is_empty()
            })
    }

    fn clocks_span_less_than(&self, limit_ms: u64) -> bool {
        self.clock_range_ms.is_some_and(|(first, last)| last - first < limit_ms)
    }

    /// Whether the node that signed the user in to the app, and so has a record of it, now denies them access, or has
    /// lost the app.
    fn requires_logout(&self, issuer: &View, user: &str, app: &str) -> bool {
        let is_recorded = issuer.entry_kinds() & EntryKind::APP_SESSIONS.bit() != 0;
        let has_ended = match issuer.get::<Client>(app) {
            Some(_) => is_denied(issuer, user, app) && self.clocks_span_less_than(MIN_RETENTION_MS),
            None => self.clocks_span_less_than(MIN_RETRY_MS),
        };
        is_recorded && has_ended && issuer.readiness.is_ready()
    }

    fn note_denials(&mut self, node: usize, before: &View, after: &View) {
        if before.cells.vector() == after.cells.vector() {
            return;
        }
        for (app, _) in before.all::<Client>("").filter(|(_, client)| client.backchannel_logout_uri.is_some()) {
            let users = after.denied_users(app).into_iter().filter(|user| before.may_use(user, app).is_ok());
            self.denials.extend(users.map(|user| (node, app.to_string(), user.to_owned())));
        }
    }

    fn note_subject_logout(&mut self, moment: Moment<'_>, app: &str, token: &str) -> Result<()> {
        let sub = claim(token, "sub").context("a logout token identifies neither a session nor a user")?;
        if let Some(view) = self.views.get(&moment.node).filter(|view| view.get::<Client>(app).is_some()) {
            let mut users = view.all::<Profile>("").map(|(name, _)| name);
            let user = users.find(|name| view.user(name).is_some_and(|user| user.sub.to_string() == sub));
            if let Some(user) = user.filter(|user| view.may_use(user, app).is_ok()) {
                bail!("{} ends all sessions of user {user} in an app that the user may use", moment.name());
            }
        }
        self.ended_subjects.insert((app.to_owned(), sub));
        Ok(())
    }

    /// Expects a token without a `sid` for each lasting denial, whether or not its user has visited the app.
    fn expect_logouts_of_denied_users(&mut self, end: &RunEnd<'_>, log: &CallLog) {
        for logged in log.calls() {
            let Call::SetDenial { client, user, denied: true } = &logged.call else { continue };
            let Some(author) = end.nodes.iter().find(|one| one.node == logged.node) else { continue };
            let is_due = self.denials.contains(&(logged.node, client.clone(), user.clone()))
                && self.requires_logout(author.latest, user, client);
            if let Some(known) = author.latest.user(user).filter(|_| is_due) {
                self.pending_subjects.insert((client.clone(), known.sub.to_string()), user.clone());
            }
        }
    }
}

impl Check for BackchannelLogoutCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::LOGOUT_TOKEN_SENT | KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Booted { view, .. } | Observation::Published { after: view, .. } = observation {
            let now_ms = view.read.wall.0;
            let (first, last) = self.clock_range_ms.unwrap_or((now_ms, now_ms));
            self.clock_range_ms = Some((first.min(now_ms), last.max(now_ms)));
            self.views.insert(moment.node, Arc::clone(view));
        }
        if let Observation::Published { before, after, .. } = observation {
            self.note_denials(moment.node, before, after);
        }
        if let Observation::LogoutTokenSent { app, token } = observation {
            let Some(sid) = claim(token, "sid") else { return self.note_subject_logout(moment, app, token) };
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
        let has_rejections = end.plan.steps().any(|step| matches!(&step.verb, StepAction::AppDown(it) if it.rejects));
        let is_retried = !has_rejections || self.clocks_span_less_than(MIN_RETRY_MS);
        if is_retried {
            self.expect_logouts_of_denied_users(end, log);
        }

        // An ID token contains a `sid` only if its app has a back-channel logout URI.
        let visited = log.grants().filter_map(|grant| {
            let sid = claim(grant.id?, "sid")?;
            Some(((grant.client.id.clone(), sid), (log.find_code(grant.code)?, claim(grant.id?, "sub")?)))
        });
        let has_healed = |node: usize| end.nodes.iter().any(|one| one.node == node);
        let has_pending = || end.nodes.iter().any(|one| !one.latest.pending_logouts().is_empty());
        for (visit, (code, sub)) in visited.collect::<BTreeMap<_, _>>() {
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

            if !is_retried {
                continue;
            }
            let issuer = self.views.get(&code.by).filter(|_| has_healed(code.by) && !user.is_empty());
            if issuer.is_some_and(|view| self.requires_logout(view, user, &visit.0)) {
                self.pending.insert(visit.clone(), format!("a session of user {user} lost access"));
                self.pending_subjects.insert((visit.0.clone(), sub), user.to_owned());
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
                if !has_rejections && !has_pending() {
                    bail!("{ended}, but no node sends a logout token to the app that used it");
                }
                self.pending.insert(visit, ended);
            }
        }
        Ok(())
    }

    fn outstanding(&self) -> Option<String> {
        if let Some((_, ended)) = self.pending.iter().find(|(visit, _)| !self.notified.contains_key(*visit)) {
            return Some(format!("{ended}, but its app has not received a logout token"));
        }
        let (_, user) = self.pending_subjects.iter().find(|(subject, _)| !self.ended_subjects.contains(*subject))?;
        Some(format!("user {user} lost access, but the app has not received a logout token for all sessions"))
    }
}

fn is_denied(view: &View, user: &str, app: &str) -> bool {
    view.may_use(user, app).is_err_and(|reason| reason != DenialReason::NoSecondFactor)
}

/// A token's claim with a string value, such as `sid`: the name of a session for the app that the token is for.
fn claim(token: &str, name: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?[name].as_str().map(str::to_owned)
}
