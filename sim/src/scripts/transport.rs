//! Delivers a script's requests: directly to a replica in core mode, and over HTTP in turmoil mode.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use symbolon_core::admin::Register;
use symbolon_core::oauth::{Authorization, Authorize, AuthorizeDevice, IssueToken, Revoke, TokenReply};
use symbolon_core::request::Question;
use symbolon_core::state::View;
use symbolon_core::time::Now;

use super::http::{Browsers, HttpNode};
use super::request::Request;
use super::sessions::BrowserSession;
use super::*;
use crate::client::{Gateway, PeerLinks, ReplicaClient};

/// A script's connection to its node.
#[derive(Clone)]
pub enum Transport {
    Core(ReplicaClient),
    Http(HttpNode),
}

impl Transport {
    pub fn over_http(gateway: Gateway, node: usize, browsers: Rc<RefCell<Browsers>>, script: &Errand) -> Transport {
        Transport::Http(HttpNode::new(gateway, node, browsers, script.variant))
    }

    pub(super) fn http(&self) -> Option<&HttpNode> {
        match self {
            Transport::Core(_) => None,
            Transport::Http(node) => Some(node),
        }
    }

    /// Sends a core request over this transport, and waits for the response.
    pub(super) async fn request<Q: Question>(&self, request: Q) -> Result<Q::Answer> {
        match self {
            Transport::Core(client) => client.request(request).await,
            Transport::Http(node) => node.request(request).await,
        }
    }

    /// Sends a request together with the next one, and ignores its answer.
    pub(super) fn spawn_request(&self, request: impl Question) {
        match self {
            Transport::Core(client) => client.spawn_request(request),
            Transport::Http(node) => node.spawn_request(request),
        }
    }

    /// Sends a request to another node, concurrently with the next request to this node, and ignores its answer.
    pub(super) fn spawn_at_peer(&self, request: impl Question) {
        match self {
            Transport::Core(client) => client.spawn_at_peer(request),
            Transport::Http(node) => node.spawn_at_peer(request),
        }
    }

    pub(super) fn has_peer(&self) -> bool {
        match self {
            Transport::Core(client) => client.has_peer(),
            Transport::Http(node) => node.gateway.node_count() > 1,
        }
    }

    /// Cuts all links of this node.
    pub(super) fn isolate(&self) {
        match self {
            Transport::Core(client) => client.isolate(),
            Transport::Http(node) => node.gateway.set_links(PeerLinks::Cut),
        }
    }

    /// Restores the links of this node, and waits until all nodes agree.
    pub(super) async fn rejoin(&self) {
        match self {
            Transport::Core(client) => client.rejoin().await,
            Transport::Http(node) => node.rejoin().await,
        }
    }

    /// Waits until all nodes have the same state and are ready.
    pub(super) async fn await_agreement(&self) {
        match self {
            Transport::Core(client) => client.await_agreement().await,
            Transport::Http(node) => node.await_agreement().await,
        }
    }

    pub(super) fn view(&self) -> Option<Arc<View>> {
        match self {
            Transport::Core(client) => client.view(),
            Transport::Http(node) => node.gateway.view(node.index),
        }
    }

    pub(super) fn now(&self) -> Now {
        match self {
            Transport::Core(client) => client.now(),
            Transport::Http(node) => node.gateway.now(node.index),
        }
    }
}

/// Core requests with private contents, from which no HTTP request can be derived.
impl ScriptRunner {
    /// The HTTP interface for an app's request. Turmoil mode has no TLS, so a request with a client certificate goes
    /// to the node's driver instead.
    fn http_for(&self, request: &Request) -> Option<&HttpNode> {
        self.replica.http().filter(|_| request.certificate.is_none())
    }

    pub async fn request_tokens(&self, request: &Request) -> Result<TokenReply> {
        match self.http_for(request) {
            Some(node) => node.request_tokens(request).await,
            None => Ok(self.request(IssueToken(request.to_core(&self.probe()))).await?.sign()),
        }
    }

    /// Sends a token request that may be refused, and returns the status of the response.
    pub(crate) async fn token_status(&self, request: &Request) -> Result<u16> {
        if let Some(node) = self.http_for(request) {
            return Ok(node.post_as_app("/token", request).await?.status);
        }
        let answer = self.replica.request(IssueToken(request.to_core(&self.probe()))).await?;
        Ok(answer.map_or_else(|refusal| refusal.status, |_| 200))
    }

    /// Sends a revocation request, twice at once if `is_doubled`. Returns whether the node accepts it.
    pub(crate) async fn send_revocation(&self, request: &Request, is_doubled: bool) -> Result<bool> {
        if let Some(node) = self.http_for(request) {
            return node.revoke(request, is_doubled).await;
        }
        let probe = self.probe();
        if is_doubled {
            self.replica.spawn_request(Revoke::new(request.to_core(&probe)));
        }
        Ok(self.replica.request(Revoke::new(request.to_core(&probe))).await?.is_ok())
    }

    /// Starts a device authorization, and returns the device code and the user code.
    pub(crate) async fn begin_device(&self, request: &Request) -> Result<(String, String)> {
        if let Some(node) = self.http_for(request) {
            let begun = node.post_as_app("/device_authorization", request).await?.json()?;
            return Ok((http::string_field(&begun, "device_code")?, http::string_field(&begun, "user_code")?));
        }
        let presentation = request.to_core(&self.probe());
        let begun = self.request(AuthorizeDevice { presentation, address: devices::DEVICE_ADDRESS.into() }).await?;
        Ok((begun.device_code, begun.user_code))
    }

    /// Opens the authorization endpoint in a browser with this session, or without any.
    pub(crate) async fn open_authorization(
        &self,
        query: &str,
        browser: Option<&BrowserSession>,
    ) -> Result<Authorization> {
        let cookie = browser.map(|browser| browser.cookie.clone());
        match self.replica.http() {
            Some(node) => node.authorize(query, cookie).await,
            None => self.replica.request(Authorize::new(query, cookie)).await,
        }
    }

    /// Registers an app with an initial access token, and returns its metadata.
    pub async fn register_app(&self, document: &Value, permit: String) -> Result<Value> {
        match self.replica.http() {
            Some(node) => node.register(document, &permit).await,
            None => self.request(Register::new(document.clone(), Some(permit))).await,
        }
    }
}
