//! The client through which workload operations reach production nodes on a simulated network.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use anyhow::{Context, Result};
use symbolon_core::login::operator;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_server::runtime::handle::Handle;
use tokio::sync::oneshot;

use super::api::Api;
use super::http::{HttpRequest, Reply, TIMEOUT};
use super::ldap::LdapConnection;
use crate::environment::ExternalServices;

pub(crate) type ClientJob = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An operation's access to the simulated nodes.
#[derive(Clone)]
pub struct Gateway(pub(crate) Rc<GatewayState>);

/// The simulated host of one node.
pub(crate) trait GatewayHost {
    /// The handle to the node's replica, while the node runs.
    fn handle(&self) -> Option<Handle>;
    fn now(&self, at_ms: u64) -> Now;
    fn keys(&self) -> IdentityKeys;
    fn services(&self) -> &ExternalServices;
    /// Adds these bytes to the trace of the run.
    fn trace(&self, at_ms: u64, bytes: &[u8]);
    /// A connection, and the job that owns its socket.
    fn connect_ldap(&self) -> (LdapConnection, ClientJob);
}

/// The state shared between an operation and the simulation loop.
pub(crate) struct GatewayState {
    pub hosts: Vec<Arc<dyn GatewayHost>>,
    pub apis: Vec<Api>,
    pub at_ms: Cell<u64>,
    pub jobs: RefCell<Vec<ClientJob>>,
    /// Whether the operation wants all links of its node to be cut.
    pub wants_isolation: Cell<bool>,
    pub awaits_agreement: Cell<bool>,
}

impl Gateway {
    pub(crate) fn node_count(&self) -> usize {
        self.0.hosts.len()
    }

    /// The handle to the node's driver, while it runs.
    pub(crate) fn handle(&self, node: usize) -> Option<Handle> {
        self.0.hosts[node].handle()
    }

    /// The view from which the node answers callers, while it runs.
    pub fn view(&self, node: usize) -> Option<Arc<View>> {
        self.0.hosts[node].handle().map(|handle| Arc::clone(&handle.view()))
    }

    /// The time by the node's clock.
    pub fn now(&self, node: usize) -> Now {
        self.0.hosts[node].now(self.0.at_ms.get())
    }

    /// The mail and the logout tokens that the node has sent.
    pub(crate) fn external_services(&self, node: usize) -> &ExternalServices {
        self.0.hosts[node].services()
    }

    pub(crate) fn is_isolated(&self) -> bool {
        self.0.wants_isolation.get()
    }

    /// Cuts or restores all links of the operation's node.
    pub(crate) fn set_isolated(&self, is_isolated: bool) {
        self.0.wants_isolation.set(is_isolated);
    }

    pub(crate) fn running_nodes(&self) -> Vec<usize> {
        Vec::from_iter((0..self.0.hosts.len()).filter(|node| self.0.hosts[*node].handle().is_some()))
    }

    /// Sends one HTTP request, and adds its outcome to the trace of the run.
    pub async fn send(&self, node: usize, request: HttpRequest) -> Result<Reply> {
        self.send_within(node, request, TIMEOUT).await
    }

    pub(crate) async fn send_within(
        &self,
        node: usize,
        mut request: HttpRequest,
        timeout: Duration,
    ) -> Result<Reply> {
        // One host sends the requests of all simulated users. It reports other addresses for them, as a proxy would, so
        // that they do not share the limits on guesses.
        if request.headers.iter().all(|(name, _)| *name != "x-forwarded-for") {
            let [.., high, low] = self.0.at_ms.get().to_be_bytes();
            request.headers.push(("x-forwarded-for", Ipv4Addr::new(198, 18, high, low).to_string()));
        }

        let (api, line) = (self.0.apis[node].clone(), format!("{} {}", request.method, request.path));
        let reply = self.on_client_host(async move { api.http().send_within(&request, timeout).await }).await??;
        // The metrics include the memory use of the real process.
        let bytes = if line == "GET /metrics" { 0 } else { reply.body.len() };
        let outcome = format!("{line}: {}, {bytes} bytes", reply.status);
        self.0.hosts[node].trace(self.0.at_ms.get(), outcome.as_bytes());
        Ok(reply)
    }

    /// Opens a connection to the node's LDAP port.
    pub(crate) fn connect_ldap(&self, node: usize) -> LdapConnection {
        let (connection, job) = self.0.hosts[node].connect_ldap();
        self.0.jobs.borrow_mut().push(job);
        connection
    }

    /// Asks the node's driver directly, for requests that need TLS or another server's HTTP interface.
    pub(crate) async fn call_driver<Q: Question>(&self, node: usize, question: Q) -> Result<Q::Answer> {
        let handle = self.0.hosts[node].handle().context("the node is down")?;
        let question = super::confirmed(question);
        Ok(self.on_client_host(async move { handle.request(Actor::Operator, question, None).await }).await??.0)
    }

    /// The `Authorization` header of a request from a command on the node's machine.
    pub(crate) fn sign_with_nonce(&self, node: usize, request: &HttpRequest, age_ms: u64, nonce: u64) -> String {
        let (keys, mut wall) = (self.0.hosts[node].keys(), self.now(node).wall);
        wall.0 -= age_ms;
        let (method, target) = (request.method.as_str(), request.path.as_str());
        let body = request.body.as_ref().map_or(&[][..], |(_, body)| body);
        let signed = operator::Request { node: keys.node().0, method, target, body };
        let nonce = nonce.to_le_bytes();
        operator::sign(&signed, keys.signer(), wall, std::array::from_fn(|at| nonce[at % nonce.len()]))
    }

    pub async fn sleep(&self, span_ms: u64) {
        let end_ms = self.0.at_ms.get() + span_ms;
        poll_fn(|_| if self.0.at_ms.get() < end_ms { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    /// Waits until all nodes have the same state and are ready.
    pub(crate) async fn await_agreement(&self) {
        self.0.awaits_agreement.set(true);
        poll_fn(|_| if self.0.awaits_agreement.get() { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    async fn on_client_host<T: Send + 'static>(&self, job: impl Future<Output = T> + Send + 'static) -> Result<T> {
        let (sender, receiver) = oneshot::channel();
        self.0.jobs.borrow_mut().push(Box::pin(async move { drop(sender.send(job.await)) }));
        Ok(receiver.await?)
    }
}
