//! The steps that many tests perform on a [`Cluster`]: operating nodes, admin requests and sign-ins.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use serde_json::{Value, json};
use symbolon_core::admin::{
    ClientOptions, CreateApiToken, CreateClientWithOptions, DEFAULT_TOKEN_LIFETIME, EditGroup, PinPeer, new_client,
};
use symbolon_core::config::Config;
use symbolon_core::login::{
    ConfirmAuthenticator, IssuedSession, OpenSession, PlainRecoveryCodes, Session, SetUpAuthenticator, totp,
};
use symbolon_core::request::{Actor, Context, Outcome, Question, Refusal, WorkResults, try_from_view};
use symbolon_core::state::{TokenGrant, TokenRole, View};
use symbolon_core::testkit::USER;
use symbolon_core::time::Now;

use super::cluster::Cluster;
use super::requests::login;
use super::toy_jws::ToyJws;

/// Operating nodes and the network.
impl Cluster {
    /// Changes the configuration of all running nodes.
    pub fn edit_configs(&mut self, edit: impl Fn(&mut Config)) {
        (0..self.nodes.len()).for_each(|index| self.edit_config(index, &edit));
    }

    /// Restarts a node with a changed configuration.
    pub fn restart_with(&mut self, index: usize, edit: impl FnOnce(&mut Config)) {
        self.kill(index);
        edit(Arc::make_mut(&mut self.nodes[index].config));
        self.boot(index).expect("the disk is intact");
    }

    /// Restarts all nodes with fake implementations of the optional JWS algorithms.
    pub fn restart_with_toy_jws(&mut self) {
        for index in 0..self.nodes.len() {
            self.nodes[index].crypto.jws = Arc::new(ToyJws::default());
            self.reboot(index);
        }
    }

    /// Pins `peer` at the node `index`, in that direction only.
    pub fn pin(&mut self, index: usize, peer: usize) {
        self.expect_ok(index, PinPeer(self.peer_info(peer)));
    }

    /// Silently drops all frames to and from a node.
    pub fn drop_traffic(&mut self, index: usize) {
        let others = (0..self.nodes.len()).filter(|other| *other != index);
        self.silent.extend(others.flat_map(|other| [(index, other), (other, index)]));
    }

    /// Restores the link between two nodes, and asserts that the cluster has converged after `span_ms`.
    pub fn heal(&mut self, one: usize, other: usize, span_ms: u64) {
        self.set_partitioned(one, other, false);
        self.run_ms(span_ms);
        self.assert_converged();
    }
}

/// Reading a node's published state.
impl Cluster {
    pub fn view(&self, index: usize) -> &View {
        &self.nodes[index].view
    }

    /// Calls `read` with the context in which the node would decide a request now.
    pub fn read<T>(&self, index: usize, read: impl FnOnce(&Context<'_>) -> T) -> T {
        let (state, crypto) = (self.view(index), &self.nodes[index].crypto);
        read(&Context {
            confirmed: self.confirmed,
            ..Context::new(state, WorkResults::none(), self.now(index), crypto)
        })
    }

    /// The answer that a node would give after `delay` if its state stayed the same. No change is applied.
    pub fn predict<Q: Question>(&self, index: usize, delay: Duration, question: &Q) -> Q::Answer {
        self.read(index, |on| {
            let now = Now { wall: on.now.wall.after(delay), tick: on.now.tick.after(delay) };
            match question.decide(&Context { now, ..*on }) {
                Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => answer,
                Outcome::Work(work) => panic!("{} requires {work:?}", Q::NAME),
            }
        })
    }

    /// Whether a node accepts a session cookie without asking its peers.
    pub fn is_session_valid(&self, index: usize, cookie: &str) -> bool {
        let question = OpenSession { cookie: cookie.to_owned().into() };
        try_from_view(&question, self.view(index), self.now(index), &self.nodes[index].crypto)
            .is_some_and(|session| session.is_ok())
    }

    /// The ID of the ES256 key that a ready node signs with.
    pub fn signing_kid(&self, index: usize) -> Arc<str> {
        self.view(index).signer.as_ref().expect("the node is ready").kid.clone()
    }
}

/// Requests of the operator and of users.
impl Cluster {
    /// Sends a request that must succeed.
    #[track_caller]
    pub fn expect_ok<T, E: Debug, Q: Question<Answer = Result<T, E>>>(&mut self, index: usize, question: Q) -> T {
        self.ask(index, question).expect(Q::NAME)
    }

    #[track_caller]
    pub fn add_group(&mut self, index: usize, name: &str) {
        self.expect_ok(index, EditGroup { name: name.into(), fields: json!({}) });
    }

    /// Creates an app that has `id` as both its ID and its name.
    pub fn add_app(&mut self, index: usize, id: &str, mut profile: Value) -> Result<(), Refusal> {
        profile["client_name"] = id.into();
        let options = ClientOptions { id: Some(id.into()), ..ClientOptions::default() };
        self.ask(index, CreateClientWithOptions(new_client(&profile)?, options)).map(drop)
    }

    /// Creates an API token for the initial administrator on the first node, and returns its bearer.
    pub fn api_token_actor(&mut self, name: &str, role: TokenRole, grants: &[TokenGrant]) -> Actor {
        let (name, grants, owner) = (name.into(), grants.iter().copied().collect(), Some(USER.into()));
        let (lifetime, creator) = (DEFAULT_TOKEN_LIFETIME, Actor::Operator);
        let id = self.expect_ok(0, CreateApiToken { name, role, grants, lifetime, owner, creator }).id;
        Actor::ApiToken(self.view(0).token_access(&id).expect("the token exists").into())
    }

    /// Signs in a user who has no second factor.
    #[track_caller]
    pub fn sign_in(&mut self, index: usize, username: &str, password: &str) -> IssuedSession {
        self.expect_ok(index, login(username, password)).signed_in().expect("no second factor is required")
    }

    /// Sets up TOTP for the session's user, and returns the secret and the recovery codes.
    pub fn add_authenticator(&mut self, index: usize, session: Session) -> (Vec<u8>, PlainRecoveryCodes) {
        let started = self.expect_ok(index, SetUpAuthenticator { session: session.clone() });
        let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
        let code = totp::code(&secret, self.now(index).wall);
        (secret, self.expect_ok(index, ConfirmAuthenticator { session, hidden: started.hidden, code }))
    }
}
