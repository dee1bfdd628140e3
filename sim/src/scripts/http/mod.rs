//! Runs scripts over HTTP in turmoil mode. Each request becomes what a user, app or administrator would send: a form
//! submission, an OAuth request or an admin API call. If there are several ways, one is chosen at random. The
//! cookies, headers and redirects of every response are checked.
//!
//! This module also contains the HTTP-only scripts, such as trying every route in one role.

mod account;
mod admin;
mod api_tokens;
mod app_passwords;
mod browser;
mod configuration;
mod console;
mod dispatch;
mod enrolment;
mod flows;
mod forward_auth;
mod guessing;
pub(crate) mod imported_hashes;
mod imported_identities;
mod imported_secrets;
mod imports;
mod invitations;
mod kerberos;
mod keycloak;
pub(crate) mod ldap;
mod mail;
mod names;
mod oauth;
pub(crate) mod page;
pub(crate) mod responses;
mod roles;
mod routes;
pub(crate) mod saml;
mod settings;
pub(crate) mod sign_in;
mod tabs;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use hyper::Method;
use symbolon_core::crypto::Crypto;
use symbolon_core::request::{Question, downcast_answer};

use self::browser::Browser;
use self::page::Page;
pub use self::routes::check_route_table;
use super::*;
use crate::client::http::HttpRequest;
use crate::client::{Gateway, PeerLinks};
use crate::environment::crypto::{SeededRandom, fake_crypto};
use crate::plan::KeyedRng;

/// The pause before a request is repeated after a 503, and the most repetitions. A node returns 503 for names that it
/// does not know until it has reached its peers again.
const RETRY_MS: u64 = 200;
const RETRIES: usize = 25;
/// Markup that scripts put into names and parameters. It must never reach a page unescaped.
const XSS_PAYLOAD: &str = "\"><evil>";

/// The browsers of a run, which keep their cookies between scripts.
#[derive(Default)]
pub struct Browsers {
    /// The browser of each session, by session ID.
    signed_in: BTreeMap<[u8; 16], Browser>,
    /// The browsers that are between two factors, by ticket.
    half_way: BTreeMap<String, Browser>,
    /// The browser of the latest sign-in or account change.
    latest: Browser,
    /// The administrator's sessions for the console and for the admin API.
    console: Browser,
    script: Browser,
    /// Browsers of an administrator and a help desk member that stay signed in, and so become stale.
    long_lived: [Browser; 2],
    /// The roles in which every route was requested.
    tried_roles: Vec<roles::Role>,
    /// The number of scripts so far.
    script_count: u64,
}

type QueuedRequest = Pin<Box<dyn Future<Output = ()>>>;

/// The HTTP interface of one node, for the duration of one script.
#[derive(Clone)]
pub struct HttpNode {
    pub(super) gateway: Gateway,
    pub(super) index: usize,
    browsers: Rc<RefCell<Browsers>>,
    script_state: Rc<ScriptState>,
}

struct ScriptState {
    rng: Cell<KeyedRng>,
    crypto: Crypto,
    /// Requests to a peer, which are sent before the next request to this node.
    at_peer: RefCell<Vec<QueuedRequest>>,
    /// Requests that are sent at the same time as the next one.
    concurrent_requests: RefCell<Vec<QueuedRequest>>,
    /// The first response that violated a rule. It fails the script even if a refusal was expected.
    violation: RefCell<Option<String>>,
}

impl HttpNode {
    pub(super) fn new(gateway: Gateway, index: usize, browsers: Rc<RefCell<Browsers>>, variant: u64) -> HttpNode {
        browsers.borrow_mut().script_count += 1;
        // The script's own probes count their seeds up from 1, and unique values must differ from theirs.
        let seed = u64::MAX - browsers.borrow().script_count;
        let script = ScriptState {
            rng: Cell::new(KeyedRng::new(variant, 1)),
            crypto: fake_crypto(Arc::new(SeededRandom::new(seed))),
            at_peer: RefCell::default(),
            concurrent_requests: RefCell::default(),
            violation: RefCell::default(),
        };
        HttpNode { gateway, index, browsers, script_state: Rc::new(script) }
    }

    /// Sends the HTTP requests that correspond to a core request. One without an HTTP form goes to the node's driver.
    pub(super) async fn request<Q: Question>(&self, request: Q) -> Result<Q::Answer> {
        match self.send_as_http(&request).await? {
            Some(answer) => Ok(downcast_answer::<Q>(answer)),
            None => self.gateway.call_driver(self.index, request).await,
        }
    }

    pub(super) fn spawn_request(&self, request: impl Question) {
        let node = self.clone();
        self.script_state
            .concurrent_requests
            .borrow_mut()
            .push(Box::pin(async move { drop(node.request(request).await) }));
    }

    pub(super) fn spawn_at_peer(&self, request: impl Question) {
        if self.gateway.links() == PeerLinks::Open {
            self.gateway.set_links(PeerLinks::Delayed);
        }
        let peer = HttpNode { index: (self.index + 1) % self.gateway.node_count(), ..self.clone() };
        self.script_state.at_peer.borrow_mut().push(Box::pin(async move { drop(peer.request(request).await) }));
    }

    async fn send_to_peer(&self) {
        for request in self.script_state.at_peer.take() {
            request.await;
        }
    }

    pub(super) async fn await_agreement(&self) {
        self.send_to_peer().await;
        if self.gateway.links() == PeerLinks::Delayed {
            self.gateway.set_links(PeerLinks::Open);
        }
        self.gateway.await_agreement().await;
    }

    pub(super) async fn rejoin(&self) {
        self.send_to_peer().await;
        self.gateway.set_links(PeerLinks::Open);
        self.gateway.await_agreement().await;
    }

    /// Returns the first rule violation by a response as an error, if there was one.
    pub(super) fn check_violations(&self) -> Result<()> {
        self.script_state.at_peer.take();
        self.script_state.concurrent_requests.take();
        self.script_state.violation.take().map_or(Ok(()), |violation| bail!(violation))
    }

    /// Records a failure, so that the script cannot mistake it for an expected refusal.
    fn record_failure<T>(&self, outcome: Result<T>) -> Result<T> {
        if let Err(error) = &outcome
            && !error.is::<Unavailable>()
        {
            self.script_state.violation.borrow_mut().get_or_insert_with(|| format!("{error:#}"));
        }
        outcome
    }

    /// Sends a request without adding cookies, and checks the response.
    async fn send(&self, request: HttpRequest) -> Result<Page> {
        self.send_with(|| request.clone()).await
    }

    /// Builds the request again for each attempt, because client assertions and DPoP proofs are single-use.
    async fn send_with(&self, request: impl Fn() -> HttpRequest) -> Result<Page> {
        self.send_to_peer().await;
        let retries = if self.gateway.links() == PeerLinks::Cut { 0 } else { RETRIES };
        for _ in 0..=retries {
            let page = self.record_failure(self.exchange(&request()).await)?;
            if page.status != 503 {
                return Ok(page);
            }
            self.gateway.sleep(RETRY_MS).await;
        }
        let HttpRequest { method, path, .. } = request();
        Err(Unavailable(format!("{method} {path}")).into())
    }

    async fn exchange(&self, request: &HttpRequest) -> Result<Page> {
        let page = Page::new(request, self.gateway.send(self.index, request.clone()).await?);
        responses::check_response(request, &page, Some(&self.probe())).with_context(|| page.summary())?;
        Ok(page)
    }

    fn probe(&self) -> Probe {
        let view = self.gateway.view(self.index).expect("an errand continues only while its nodes run");
        Probe::new(view, self.gateway.now(self.index), self.script_state.crypto.clone())
    }

    fn now_s(&self) -> u64 {
        self.gateway.now(self.index).wall.seconds()
    }

    /// Returns a name that no other script in the run uses.
    fn unique_name(&self, prefix: &str) -> String {
        format!("{prefix}{}", self.browsers.borrow().script_count)
    }

    fn random_below(&self, end: usize) -> usize {
        self.script_state.rng.set(self.script_state.rng.get().at(1));
        self.script_state.rng.get().below(end as u64) as usize
    }

    fn one_in(&self, times: usize) -> bool {
        self.random_below(times) == 0
    }

    fn choose<T: Copy>(&self, all: &[T]) -> T {
        all[self.random_below(all.len())]
    }
}

/// The error for a request that the node keeps answering with 503.
#[derive(Debug, thiserror::Error)]
#[error("{0} returns 503")]
struct Unavailable(String);

impl ScriptRunner {
    /// The HTTP interface, for scripts that run only in turmoil mode.
    fn http(&self) -> Result<&HttpNode> {
        self.replica.http().context("this operation requires HTTP: run the plan with `--world turmoil`")
    }
}

pub(crate) fn get(path: &str) -> HttpRequest {
    HttpRequest { path: path.into(), ..HttpRequest::default() }
}

pub(crate) fn post_form(path: &str, fields: &[(&str, &str)]) -> HttpRequest {
    post_encoded(path, serde_urlencoded::to_string(fields).expect("pairs of strings make a form"))
}

pub(crate) fn post_encoded(path: &str, form: String) -> HttpRequest {
    let body = Some(("application/x-www-form-urlencoded", form.into_bytes()));
    HttpRequest { method: Method::POST, body, ..get(path) }
}

/// A request with a JSON body, or without a body if it is null.
pub(crate) fn with_json(method: Method, path: &str, body: &Value) -> HttpRequest {
    let body = (!body.is_null()).then(|| ("application/json", body.to_string().into_bytes()));
    HttpRequest { method, body, ..get(path) }
}

pub(crate) fn string_field(object: &Value, field: &str) -> Result<String> {
    Ok(object[field].as_str().with_context(|| format!("the response has no {field}"))?.to_owned())
}

/// A session ID as it appears in URLs and forms.
fn session_id_hex(sid: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(sid))
}
