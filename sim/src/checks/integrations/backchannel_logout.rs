//! The `visits` check: an app with a back-channel logout URI is notified of every ended session in which it was used,
//! and of every session whose user has lost access, within a deadline once it is reachable. It is never notified of an
//! open session whose user has access.
//!
//! A user who loses access also causes a token without a `sid`, even without a visit. A node never sends one for a
//! user whom it admits. A deleted app receives both kinds. Only the tokens that the app has accepted count,
//! and a new sign-in to the app requires new ones. They are due even if the node that recorded the sign-in or its end
//! is gone, provided that a remaining node has received both.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{Client, DenialReason, Profile, RevocationMark, View};

use crate::checks::log::LoggedCode;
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

/// What a logout token ends: the sessions in an app that have one `sid`, or all those of one `sub`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Session { app: String, sid: String },
    Subject { app: String, sub: String },
}

/// A token that an app has accepted.
struct Delivery {
    at_ms: u64,
    sender: usize,
    sender_view: Option<Arc<View>>,
}

/// A token that an app has to accept.
struct Obligation {
    target: Target,
    /// An earlier token does not count, because the user signed in to the app again at this time.
    since_ms: u64,
    /// Describes the absence of the token.
    problem: String,
}

/// The latest sign-in of one session to one app.
struct Visit<'a> {
    app: &'a str,
    sid: String,
    sub: String,
    user: &'a str,
    code: LoggedCode<'a>,
}

#[derive(Default)]
struct BackchannelLogoutCheck {
    deliveries: BTreeMap<Target, Vec<Delivery>>,
    obligations: Vec<Obligation>,
    /// The node, the client ID and the user of each denial that ended the user's access on that node.
    denials: BTreeSet<(usize, String, String)>,
    /// The latest view of each node.
    views: BTreeMap<usize, Arc<View>>,
    /// The earliest and the latest reading of any clock.
    clock_range_ms: Option<(u64, u64)>,
}

impl BackchannelLogoutCheck {
    fn record_delivery(&mut self, moment: Moment<'_>, target: Target) {
        let sender_view = self.views.get(&moment.node).cloned();
        let delivery = Delivery { at_ms: moment.at_ms, sender: moment.node, sender_view };
        self.deliveries.entry(target).or_default().push(delivery);
    }

    /// A token for a session that all nodes accept is wrong, unless its sender denied the user the app, or had revoked
    /// the app's access.
    fn check_open_session(&self, end: &RunEnd<'_>, log: &CallLog, visit: &Visit<'_>) -> Result<()> {
        let Visit { app: client, user, .. } = *visit;
        let Some(deliveries) = self.deliveries.get(&visit.session()) else { return Ok(()) };

        // A token that the app rejected is sent again even if the app has been enabled since.
        let was_disabled = log.calls().any(|logged| {
            matches!(&logged.call, Call::Restrict { client: id, groups: Some(to) } if id == client && to.is_empty())
        });
        let was_access_lost = deliveries.iter().flat_map(|it| &it.sender_view).any(|view| {
            matches!(view.may_use(user, client), Err(DenialReason::Denied { .. } | DenialReason::InNoGroup(_)))
                || view.get::<Client>(client).is_none()
                || !view.revocations(RevocationMark::Access { user, client }).0.is_empty()
        });

        // The end of the session may have been lost with a node or its disk, although the app was notified.
        let has_healed = |node: usize| end.nodes.iter().any(|one| one.node == node);
        let is_end_known = deliveries.iter().any(|it| has_healed(it.sender))
            && log.find_logout(visit.code.session).is_none_or(|logout| has_healed(logout.node))
            && log.no_disk_lost();

        let must_have_ended = is_end_known && !was_disabled && !was_access_lost;
        if let Some(node_name) = end.find_node(|one| must_have_ended && one.accepts_session(visit.code.session)) {
            bail!("an app received a logout token for a session of user {user}, but {node_name} still accepts it");
        }
        Ok(())
    }

    /// The record of a sign-in can arrive before the change that gave the user access. A sender that has only changes
    /// which the sign-in's node had too cannot know of a later loss of access, so it must wait.
    fn check_stale_senders(&self, end: &RunEnd<'_>, log: &CallLog, visit: &Visit<'_>) -> Result<()> {
        let Visit { app, user, .. } = *visit;
        let cookie = &visit.code.session.cookie;
        let first = log.codes().find(|code| code.client.id == app && code.session.cookie == *cookie);
        let Some(LoggedCall { before: Some(issuer), asked_ms, .. }) = first.map(|code| code.logged) else {
            return Ok(());
        };

        let is_stale = |view: &View| {
            let vector = view.cells.vector();
            // The issuer may have forgotten a removal that the sender lacks.
            issuer.cells.vector().covers(vector)
                && vector.covers(issuer.cells.floor())
                && issuer.may_use(user, app).is_ok()
                && is_denied(view, user, app)
        };
        let is_early = |it: &&Delivery| it.at_ms >= *asked_ms && it.sender_view.as_deref().is_some_and(is_stale);
        let Some(early) = self.deliveries.get(&visit.session()).into_iter().flatten().find(is_early) else {
            return Ok(());
        };

        let is_open = log.find_logout(visit.code.session).is_none()
            && log.no_disk_lost()
            && self.clocks_span_less_than(MIN_RETRY_MS)
            && end.nodes.iter().any(|one| one.node == early.sender && one.accepts_session(visit.code.session));
        if is_open {
            let sender = end.name(early.sender);
            bail!("{sender} ends a session of user {user} in an app, because it has not received their access yet");
        }
        Ok(())
    }

    /// Expects the tokens for a visit that the cluster has recorded. `view` is the state on which the nodes agree.
    fn expect_logouts(&mut self, end: &RunEnd<'_>, log: &CallLog, view: &View, visit: &Visit<'_>) {
        let Visit { app, user, .. } = *visit;
        let signed_in_ms = visit.code.logged.asked_ms;

        if let Some(ending) = find_ending(end, log, visit).filter(|_| view.get::<Client>(app).is_some()) {
            // A node that has not received a sign-out still issues codes, and the app is not notified again.
            let since_ms = if ending.asked_ms > visit.code.at_ms { signed_in_ms } else { 0 };
            let problem = format!(
                "{} ended a session of user {user} at {} ms, but its app has not received a logout token",
                end.name(ending.node),
                ending.asked_ms
            );
            self.obligations.push(Obligation { target: visit.session(), since_ms, problem });
        }

        if self.requires_logout(view, user, app) {
            let problem =
                format!("a session of user {user} lost access, but its app has not received a logout token");
            self.obligations.push(Obligation { target: visit.session(), since_ms: signed_in_ms, problem });

            // Of two concurrent sign-ins, the record keeps the time of one, so only a sign-in that follows a restored
            // access is certain to require another token for all sessions.
            let is_return = log.calls().any(|it| it.at_ms <= signed_in_ms && restores_access(&it.call, user, app));
            self.expect_subject_logout(app, visit.sub.clone(), user, if is_return { signed_in_ms } else { 0 });
        }
    }

    fn expect_subject_logout(&mut self, app: &str, sub: String, user: &str, since_ms: u64) {
        let problem =
            format!("user {user} lost access, but the app has not received a logout token for all sessions");
        self.obligations.push(Obligation { target: Target::Subject { app: app.to_owned(), sub }, since_ms, problem });
    }

    fn clocks_span_less_than(&self, limit_ms: u64) -> bool {
        self.clock_range_ms.is_some_and(|(first, last)| last - first < limit_ms)
    }

    /// Whether a node that has the record of a sign-in now denies the user access, or has lost the app.
    fn requires_logout(&self, view: &View, user: &str, app: &str) -> bool {
        match view.get::<Client>(app) {
            Some(_) => is_denied(view, user, app) && self.clocks_span_less_than(MIN_RETENTION_MS),
            None => self.clocks_span_less_than(MIN_RETRY_MS),
        }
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
        self.record_delivery(moment, Target::Subject { app: app.to_owned(), sub });
        Ok(())
    }

    /// Expects a token without a `sid` for each lasting denial, whether or not its user has visited the app.
    fn expect_logouts_of_denied_users(&mut self, end: &RunEnd<'_>, log: &CallLog) {
        for logged in log.calls() {
            let Call::SetDenial { client, user, denied: true } = &logged.call else { continue };
            let Some(author) = end.nodes.iter().find(|one| one.node == logged.node) else { continue };
            let is_due = self.denials.contains(&(logged.node, client.clone(), user.clone()))
                && !log.has_lost_disk_since(logged.node, logged.asked_ms)
                && self.requires_logout(author.latest, user, client);
            if let Some(known) = author.latest.user(user).filter(|_| is_due) {
                self.expect_subject_logout(client, known.sub.to_string(), user, 0);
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
            self.record_delivery(moment, Target::Session { app: (*app).to_owned(), sid });
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let Some(agreed) = end.nodes.first().filter(|_| end.converged_ms.is_some()) else { return Ok(()) };
        let visits = latest_visits(log);
        visits.iter().try_for_each(|visit| self.check_open_session(end, log, visit))?;
        visits.iter().try_for_each(|visit| self.check_stale_senders(end, log, visit))?;

        let has_rejections = end.plan.steps().any(|step| matches!(&step.verb, StepAction::AppDown(it) if it.rejects));
        if has_rejections && !self.clocks_span_less_than(MIN_RETRY_MS) {
            return Ok(());
        }
        self.expect_logouts_of_denied_users(end, log);
        for visit in visits.iter().filter(|visit| log.has_survived(end, visit.code.logged)) {
            self.expect_logouts(end, log, agreed.latest, visit);
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.obligations.len() as u64
    }

    fn outstanding(&self) -> Option<String> {
        let is_met = |obligation: &&Obligation| {
            self.deliveries.get(&obligation.target).into_iter().flatten().any(|it| it.at_ms >= obligation.since_ms)
        };
        self.obligations.iter().find(|obligation| !is_met(obligation)).map(|obligation| obligation.problem.clone())
    }
}

impl Visit<'_> {
    fn session(&self) -> Target {
        Target::Session { app: self.app.to_owned(), sid: self.sid.clone() }
    }
}

fn latest_visits(log: &CallLog) -> Vec<Visit<'_>> {
    let visits = log.grants().filter_map(|grant| {
        // An ID token contains a `sid` only if its app has a back-channel logout URI.
        let sid = claim(grant.id?, "sid")?;
        let code = log.find_code(grant.code)?;
        let user = log.session_user(code.session)?;
        Some(Visit { app: &grant.client.id, sid, sub: claim(grant.id?, "sub")?, user, code })
    });
    BTreeMap::from_iter(visits.map(|visit| (visit.session(), visit))).into_values().collect()
}

/// A call that ended a visit permanently, and whose effects the nodes have.
fn find_ending<'a>(end: &RunEnd<'_>, log: &'a CallLog, visit: &Visit<'_>) -> Option<&'a LoggedCall> {
    let Visit { app, user, .. } = *visit;
    // A node confirms the sign-out of a session that it considers invalid, and stores nothing.
    let is_session_ended = || end.find_node(|one| one.accepts_session(visit.code.session)).is_none();

    let ends_visit = |logged: &&LoggedCall| {
        let is_later = logged.asked_ms > visit.code.at_ms;
        match &logged.call {
            Call::Logout(_) => logged.is_logout_of(visit.code.session) && is_session_ended(),
            Call::EndSessions(name) => name == user && is_later,
            Call::SetDenial { client, user: name, denied: true } => {
                let had_access = logged.before.as_ref().is_some_and(|view| view.may_use(user, app).is_ok());
                client == app && name == user && is_later && had_access
            }
            _ => logged.blocked_user() == Some(user) && is_later && is_session_ended(),
        }
    };
    log.calls().filter(ends_visit).find(|logged| log.has_survived(end, logged))
}

fn restores_access(call: &Call, user: &str, app: &str) -> bool {
    match call {
        Call::SetDisabled { user: name, disabled: false } => name == user,
        Call::SetDenial { client, user: name, denied: false } => client == app && name == user,
        Call::Restrict { client, groups: None } => client == app,
        _ => false,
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
