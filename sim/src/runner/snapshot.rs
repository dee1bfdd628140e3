//! Checks an expectation against a node's published view, identically in all simulated modes. The product's own
//! functions validate tokens and sessions. It has no side effects.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::crypto::Crypto;
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, Introspect, Introspection, SignatureCache};
use symbolon_core::request::{Context, Outcome, Question, WorkResults, try_from_view};
use symbolon_core::state::{Activity, Client, CollectionInfo, Profile, Scope, View};
use symbolon_core::time::{Now, Wall};

use super::RunState;
use crate::client::api::{self, Session};
use crate::client::client_request;
use crate::client::jwt::unverified_claims;
use crate::model::{LogicalClient, LogicalState};
use crate::observation::MintedToken;
use crate::plan::action::StepAction;
use crate::plan::expect::{Mismatch, check_readiness};
use crate::plan::{Expect, TokenExpectation, UserStatus};

/// A node's published view and its clocks at one moment: enough to decide which tokens and sessions it accepts.
pub(crate) struct ViewSnapshot<'a> {
    pub view: &'a View,
    pub crypto: &'a Crypto,
    pub now: Now,
}

impl ViewSnapshot<'_> {
    /// Replaces the wall clock reading, to find out whether the same view would accept a token at another time.
    pub(crate) fn with_wall_time(self, wall: Wall) -> Self {
        ViewSnapshot { now: Now { wall, ..self.now }, ..self }
    }

    pub(super) fn check(&self, expect: &Expect, run: &RunState) -> Result<(), Mismatch> {
        let readiness = &self.view.readiness;
        if let Some(expected) = expect.ready {
            let reasons = Vec::from_iter(readiness.reasons.iter().map(|(name, text)| format!("{text} ({name})")));
            check_readiness(expected, (!readiness.is_ready()).then(|| reasons.join("; ")))?;
        }
        if let Some(expected) = &expect.client {
            let client = run.names.client(&expected.id).and_then(|client| self.view.get::<Client>(&client.id));
            expected.check(client.map(|client| client.name.clone()).as_deref())?;
        }
        if let Some(expected) = &expect.scope {
            expected.check(self.view.get::<Scope>(&expected.id).is_some())?;
        }
        if let Some(expected) = &expect.token {
            expected.check(self.is_token_active(expected, run).map_err(|why| expect.unchecked(why))?)?;
            expected
                .check_claims(&run.token(&expected.id).map(|it| unverified_claims(&it.token)).unwrap_or_default())?;
        }
        if let Some(expected) = &expect.session {
            let session = run.names.sessions.get(&expected.id);
            let session = session.ok_or_else(|| expect.unchecked("the session was never started"))?;
            expected.check(self.accepts_session(session))?;
        }
        if let Some(expected) = expect.alarm.as_ref().filter(|alarm| alarm.is_in_view()) {
            let raised = Vec::from_iter(readiness.alarms.iter().map(|(name, _)| *name));
            expected.check(&raised, &Vec::from_iter(readiness.reasons.iter().map(|(name, _)| *name)))?;
        }
        if let Some(expected) = &expect.status {
            expected.check(|field| run.read_status(field, self.view, self.now))?;
        }
        if let Some(expected) = &expect.user {
            // These are the lookups of the admin API, which live mode uses.
            let name = self.view.resolve_login_name(&expected.id);
            let status = UserStatus::of(self.view.user(&name).map(|user| user.is_disabled));
            let mut expected = expected.clone();
            let keys =
                |groups: BTreeSet<String>| groups.iter().map(|it| self.view.group_key(it).to_owned()).collect();
            expected.groups = expected.groups.map(keys);
            expected.check(status, &self.view.groups_of(&name).map(str::to_owned).collect())?;
        }
        Ok(())
    }

    /// Whether introspection reports the token of an expectation as active.
    fn is_token_active(&self, expected: &TokenExpectation, run: &RunState) -> Result<bool, String> {
        let token = run.token(&expected.id).ok_or("the token was never issued")?;
        let caller = run.introspecting_client(expected).ok_or("the client was never created")?;

        // A deleted client cannot authenticate, so its token is validated directly.
        if expected.by.is_none() && self.view.get::<Client>(&caller.id).is_none() {
            return Ok(self.accepts_token(token));
        }
        // A rejected token counts as inactive, even on a node that is too stale to introspect it.
        if !self.view.may(Activity::Validate) && !self.accepts_token(token) {
            return Ok(false);
        }
        self.introspect(caller, token).map_err(|why| format!("the request failed: {why}"))
    }

    /// The response of the introspection endpoint. Missing data is not fetched from peers, which would change the run.
    pub(super) fn introspect(&self, caller: &api::Client, token: &MintedToken) -> Result<bool, String> {
        let request = Introspect::new(client_request(caller, vec![("token", &token.token)]));
        let context = Context::new(self.view, WorkResults::none(), self.now, self.crypto);

        match request.decide(&context) {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => {
                answer.map(|response| response != Introspection::Inactive).map_err(|error| error.to_string())
            }
            Outcome::Work(_) => Err("authenticating the client requires slow work; use an `introspect` step".into()),
        }
    }

    /// Whether the node accepts a token.
    pub(crate) fn accepts_token(&self, token: &MintedToken) -> bool {
        oauth::verify(self.view, &token.token, self.now.wall, &SignatureCache::default()).is_ok()
    }

    /// Whether the node accepts the cookie of a session.
    pub(crate) fn accepts_session(&self, session: &Session) -> bool {
        let question = OpenSession { cookie: session.secret() };
        try_from_view(&question, self.view, self.now, self.crypto).is_some_and(|session| session.is_ok())
    }
}

impl RunState {
    /// The client in the expectation's `by`, which defaults to that of the token.
    pub(super) fn introspecting_client(&self, expected: &TokenExpectation) -> Option<&api::Client> {
        match &expected.by {
            Some(name) => self.names.client(name),
            None => self.names.token_client(&expected.id),
        }
    }
}

fn describe_users(view: &View) -> BTreeMap<String, String> {
    let is = |name: &str| {
        let user = view.user(name)?;
        let status = if user.is_disabled { "disabled" } else { "enabled" };
        let groups: Vec<&str> = view.groups_of(name).collect();
        Some((name.to_owned(), format!("{status} {}", groups.join(","))))
    };
    view.all::<Profile>("").filter_map(|(name, _)| is(name)).collect()
}

fn crud_values(view: &View) -> BTreeMap<String, String> {
    let mut members = BTreeMap::new();
    for (kind, plain) in CollectionInfo::crud_collections() {
        for id in view.ids(kind.collection, "") {
            let fields = view.value(kind.collection, id).map(plain.render);
            members.insert(format!("{}/{id}", kind.name), fields.unwrap_or_default().to_string());
        }
    }
    members
}

impl LogicalState {
    /// Describes the state of a node: all users and plain collections, and those clients, tokens and sessions that the
    /// plan names.
    pub(crate) fn from_snapshot(snapshot: &ViewSnapshot<'_>, run: &RunState) -> LogicalState {
        let mut state = LogicalState::default();
        for step in run.plan.steps() {
            match &step.verb {
                StepAction::CreateClient(create) => {
                    let client =
                        run.names.client(&create.client).and_then(|client| snapshot.view.get::<Client>(&client.id));
                    let client = client.map(|client| LogicalClient {
                        name: client.name.clone(),
                        auth: client.auth_method,
                        scopes: client.scopes.iter().map(ToString::to_string).collect(),
                    });
                    state.clients.insert(create.client.clone(), client);
                }
                StepAction::Token(token) => {
                    let valid = run.token(&token.token).map(|token| snapshot.accepts_token(token));
                    state.tokens.insert(token.token.clone(), valid);
                }
                StepAction::Login(login) => {
                    if let Some(name) = &login.name {
                        let alive = run.names.sessions.get(name).map(|session| snapshot.accepts_session(session));
                        state.sessions.insert(name.clone(), alive);
                    }
                }
                _ => {}
            }
        }
        state.users = describe_users(snapshot.view);
        state.plain = crud_values(snapshot.view);
        state
    }
}
