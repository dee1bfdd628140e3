//! A small authorization server for the OAuth tests and benchmarks: a view with clients, scopes, signing keys and a
//! wrapping key. It has no replica and no peers, so tests write their changes into the view.
#![allow(dead_code, reason = "each test uses a part of it")]

mod decisions;
pub mod flow;
pub mod foreign;
pub mod ldap;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use imbl::OrdMap;
use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use symbolon_core::config::Config;
use symbolon_core::crdt::{DottedStore, ExpiringMap, Hlc, Incarnation, NodeId, ReplicaId};
use symbolon_core::crypto::{Crypto, soft};
use symbolon_core::keys::signing::OwnKey;
use symbolon_core::login::{Session, session};
use symbolon_core::oauth::*;
use symbolon_core::request::{Change, Outcome, Question, WorkResults};
use symbolon_core::state::{
    CellId, Client, ClientAuthMethod, ClientSecret, Collection, CollectionValue, DataKey, EntryId, Identity,
    KeyStage, PublishedKey, Readiness, Scope, Sub, TokenKey, Value, View, WrappingKey, WrappingKeyId, WrappingKeys,
    status,
};
use symbolon_core::time::{Now, Tick, Wall};
use zeroize::Zeroizing;

pub const ISSUER: &str = "https://id.example";
pub const NOW: Wall = Wall(1_800_000_000_000);
pub const SECRET: &str = "s3cret-s3cret-s3cret-s3cret-s3cret-s3cret-1";

/// The result of a request.
#[derive(Debug, PartialEq)]
pub enum Verdict<T> {
    Done(T),
    Refused(OAuthError),
    /// The data to look up at peers, and the response if none has it.
    Missing(DataKey, Result<T, OAuthError>),
}

impl<T> Verdict<T> {
    fn from_outcome(outcome: Outcome<Result<T, OAuthError>>) -> (Verdict<T>, Vec<Change>) {
        match outcome {
            Outcome::Done { answer: Ok(answer), changes } => (Verdict::Done(answer), changes),
            Outcome::Done { answer: Err(error), changes } => (Verdict::Refused(error), changes),
            Outcome::Missing(wanted, answer) => (Verdict::Missing(wanted.thing, answer), Vec::new()),
            Outcome::Work(work) => panic!("{work:?}"),
        }
    }
}

pub struct World {
    pub view: View,
    pub crypto: Crypto,
    pub now: Wall,
    pub keys: Vec<OwnKey>,
    writes: u64,
}

pub fn config() -> Config {
    let (address, issuer) = ("https://a.example".into(), ISSUER.into());
    let node = symbolon_core::testkit::config("test", "a", "https");
    Config { address, issuer, users: Vec::new(), helper_group: "helpdesk".into(), ..node }
}

pub fn soft_crypto(seed: u8) -> Crypto {
    soft::crypto(Arc::new(soft::SeededRandom::new([seed; 32])))
}

pub fn client(method: ClientAuthMethod, scopes: &[&str]) -> Client {
    Client {
        name: "An application".into(),
        auth_method: method,
        grants: ["client_credentials".to_owned()].into(),
        scopes: scopes.iter().map(|scope| (*scope).to_owned()).collect(),
        created: NOW,
        ..Client::default()
    }
}

pub fn wrapping_key(fill: u8) -> WrappingKey {
    let secret = |byte| Zeroizing::new([byte; 32]);
    WrappingKey::new(WrappingKeyId([fill; 16]), NOW, secret(fill))
}

pub fn basic(id: &str, secret: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")))
}

/// The claims of a token, unverified.
pub fn claims(token: &str) -> Json {
    jwt_part(token, 1)
}

pub fn jwt_part(token: &str, index: usize) -> Json {
    let part = token.split('.').nth(index).expect("three parts");
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).expect("base64url")).expect("JSON")
}

impl World {
    /// A ready node with an active key, the scopes `read` and `write`, and the clients `app` (basic), `post` (post) and
    /// `spa` (public), each with both scopes.
    pub fn new() -> World {
        World::with_crypto(soft_crypto(1))
    }

    pub fn with_crypto(crypto: Crypto) -> World {
        let identity = Identity { node: NodeId([1; 16]), name: "a".into(), incarnation: Incarnation(1) };
        let view = View {
            recent_audit: Default::default(),
            replay_cache: Default::default(),
            read: clock_at(0),
            booted: Wall(0),
            config: Arc::new(config()),
            identity,
            cells: DottedStore::new(),
            aliases: Default::default(),
            settings: Default::default(),
            merges: Default::default(),
            nodes: OrdMap::new(),
            former: OrdMap::new(),
            pinned: OrdMap::new(),
            roster: Default::default(),
            entries: ExpiringMap::new(Wall(0)),
            token_keys: OrdMap::new(),
            signer: None,
            further_signers: [].into(),
            wrapping: WrappingKeys { keys: vec![wrapping_key(1)].into(), sealing: Some(0) },
            readiness: Readiness::default(),
            is_caught_up: true,
        };
        let mut world = World { view, crypto, now: NOW, keys: Vec::new(), writes: 0 };
        for scope in ["read", "write"] {
            world.put(scope, &Scope::default());
        }
        world.register("app", client(ClientAuthMethod::SecretBasic, &["read", "write"]));
        let auditor = Client { introspects_all: true, ..client(ClientAuthMethod::SecretPost, &["read", "write"]) };
        world.register("post", auditor);
        world.register("spa", client(ClientAuthMethod::None, &["read", "write"]));
        world.sign_with_new_key();
        world
    }

    fn replica_id(&self) -> ReplicaId {
        ReplicaId { node: self.view.identity.node, incarnation: self.view.identity.incarnation }
    }

    pub fn put<T: CollectionValue>(&mut self, id: &str, value: &T) {
        self.put_value(T::COLLECTION, id, Value::of(value).expect("within its bounds"));
    }

    pub fn put_value(&mut self, collection: Collection, id: &str, value: Value) {
        self.writes += 1;
        let hlc = Hlc::at(Wall(NOW.0 + self.writes));
        let cell = CellId::new(collection, id);
        self.view.cells.write(self.replica_id(), cell.clone(), value, hlc);
        self.view.update_user_name_index(&cell);
        self.view.update_settings_index(&cell);
        self.view.update_host_index(&cell);
    }

    /// Writes a revocation mark.
    pub fn write_mark(&mut self, mark: symbolon_core::state::RevocationMark<'_>) {
        let cell = mark.cell();
        self.put_value(cell.collection, &cell.id, symbolon_core::state::RevocationMark::value());
    }

    pub fn remove<T: CollectionValue>(&mut self, id: &str) {
        self.writes += 1;
        let hlc = Hlc::at(Wall(NOW.0 + self.writes));
        self.view.cells.remove(self.replica_id(), &CellId::of::<T>(id), hlc).expect("it was there");
    }

    /// A client whose secret is [`SECRET`].
    pub fn register(&mut self, id: &str, client: Client) {
        if client.auth_method != ClientAuthMethod::None {
            let current = Sha256::digest(SECRET).into();
            self.put(id, &ClientSecret { current, former: None, registration: None, creation: None, replaced: None });
        }
        self.put(id, &client);
    }

    /// Changes a registered client.
    pub fn edit_client(&mut self, id: &str, edit: impl FnOnce(&mut Client)) {
        let mut client = self.view.get::<Client>(id).expect("the client is registered").clone();
        edit(&mut client);
        self.register(id, client);
    }

    /// The cookie and the session of a user who authenticated in these ways.
    pub fn issue_session(&self, user: &str, sub: Sub, amr: &[&str]) -> (String, Session) {
        let issued = session::issue_session(&self.context(&WorkResults::default()), user, sub, amr);
        let (cookie, session) = issued.expect("there is a wrapping key");
        (cookie.to_string(), session)
    }

    pub fn delete_client(&mut self, id: &str) {
        self.put_value(status::CLIENTS, id, status::denied_value());
    }

    /// Publishes a fresh key and signs with it.
    pub fn sign_with_new_key(&mut self) -> Arc<str> {
        let key = OwnKey::mint(&self.crypto, self.now);
        let signer = key.signer().expect("an ES256 key");
        let kid = signer.kid.clone();
        self.publish_key(&key, KeyStage::Active);
        self.view.signer = Some(signer);
        self.keys.push(key);
        kid
    }

    pub fn publish_key(&mut self, key: &OwnKey, stage: KeyStage) {
        let published = PublishedKey { stage, ..key.published.clone() };
        let verifier = self.crypto.jws_verifier(&published.public).expect("a public key");
        let (kid, owner) = (published.kid.clone(), self.view.identity.node);
        self.view.token_keys.insert(kid, Arc::new(TokenKey { published, owner, verifier }));
    }

    pub fn set_key_stage(&mut self, kid: &str, stage: KeyStage) {
        let key = self.keys.iter().find(|key| *key.published.kid == *kid).expect("a key of ours").clone();
        self.publish_key(&key, stage);
    }

    /// The error for a token request after the key set at `url` was fetched with this result.
    pub fn refusal_with_keys(&self, form: &str, url: &str, keys: Option<&str>) -> symbolon_core::oauth::OAuthError {
        let fetched = symbolon_core::request::WorkResult::Fetched {
            address: url.into(),
            text: keys.map(Arc::from),
            is_fresh: true,
        };
        let known = WorkResults::from(vec![fetched]);
        match IssueToken(flow::client_request("", form)).decide(&self.context(&known)) {
            Outcome::Missing(_, Err(error)) => error,
            _ => panic!("the request must be refused after a lookup"),
        }
    }

    pub fn token(&self, authorization: Option<&str>, body: &str) -> Verdict<TokenReply> {
        self.send_request(authorization, body, IssueToken, GrantedTokens::sign).0
    }

    /// Reads both clocks, which have advanced equally since the view was published.
    pub fn clock_reading(&self) -> Now {
        Now { tick: Tick(self.now.0 - NOW.0), wall: self.now }
    }

    pub fn introspect(&self, authorization: Option<&str>, body: &str) -> Verdict<Introspection> {
        self.send_request(authorization, body, Introspect::new, |answer| answer).0
    }

    /// Sends a revocation request, and returns the revoked entry with its expiry.
    pub fn revoke(&self, authorization: Option<&str>, body: &str) -> Verdict<Option<(EntryId, Wall)>> {
        let (verdict, changes) = self.send_request(authorization, body, Revoke::new, |()| None);
        match (verdict, &changes[..]) {
            (Verdict::Done(_), [Change::Invalidate { entry, expiry, .. }]) => Verdict::Done(Some((*entry, *expiry))),
            (verdict, []) => verdict,
            (_, changes) => panic!("{changes:?}"),
        }
    }

    /// A token for `app` with these further parameters, which must succeed.
    pub fn issue_token(&self, parameters: &str) -> TokenReply {
        let body = format!("grant_type=client_credentials&{parameters}");
        match self.token(Some(&basic("app", SECRET)), &body) {
            Verdict::Done(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// Introspects a token of `app` as the client `post`, which may audit it, and returns the JSON.
    pub fn introspect_json(&self, token: &str) -> Json {
        let body = format!("client_id=post&client_secret={SECRET}&token={token}");
        let answer = match self.introspect(None, &body) {
            Verdict::Done(answer) | Verdict::Missing(_, Ok(answer)) => answer,
            Verdict::Refused(_) | Verdict::Missing(_, Err(_)) => panic!("no answer"),
        };
        serde_json::to_value(answer).expect("JSON")
    }

    fn send_request<Q: Question<Answer = Result<A, OAuthError>>, A, T>(
        &self,
        authorization: Option<&str>,
        body: &str,
        question: impl FnOnce(ClientRequest) -> Q,
        form: impl Fn(A) -> T,
    ) -> (Verdict<T>, Vec<Change>) {
        let parsed = match Form::parse(body.as_bytes()) {
            Ok(parsed) => parsed,
            Err(error) => return (Verdict::Refused(error), Vec::new()),
        };
        let question = question(ClientRequest::new(authorization, parsed));
        Verdict::from_outcome(self.decide(&question).map(|answer| answer.map(form)))
    }
}

pub fn clock_at(tick_s: u64) -> Now {
    Now { tick: Tick(tick_s * 1000), wall: Wall(NOW.0 + tick_s * 1000) }
}
