//! Runs scripted operations in turmoil mode. They are polled between time steps, and reach the nodes through a
//! [`Gateway`], whose requests the client host sends.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use anyhow::{Context as _, Result};
use symbolon_core::login::operator;
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_engine::faults::isolate;
use tokio::sync::oneshot;

use super::client_host;
use super::event_loop::TurmoilWorld;
use super::external::ExternalServices;
use super::host_state::HostState;
use super::ldap::LdapConnection;
use crate::modes::client::api::Api;
use crate::modes::client::http::{HttpRequest, Reply, TIMEOUT};
use crate::modes::runner::{phases, responses};
use crate::modes::{CallResult, Nodes, SimulatedCluster};
use crate::plan::StepAction;
use crate::scripts::{self, Browsers};
use crate::workload::Connection;

/// A script's access to the simulated nodes.
#[derive(Clone)]
pub struct Gateway(Rc<GatewayState>);

/// The state of the links between a script's node and its peers.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum PeerLinks {
    #[default]
    Open,
    /// Messages are delayed until the links open again, so changes on both sides are concurrent.
    Delayed,
    Cut,
}

/// The state shared between a script and the simulation loop.
struct GatewayState {
    places: Vec<Arc<HostState>>,
    apis: Vec<Api>,
    at_ms: Cell<u64>,
    jobs: RefCell<Vec<Pin<Box<dyn Future<Output = ()> + Send>>>>,
    links: Cell<PeerLinks>,
    awaits_agreement: Cell<bool>,
}

/// The running scripts, and the browsers that outlive them.
#[derive(Default)]
pub(super) struct ScriptTasks {
    browsers: Rc<RefCell<Browsers>>,
    running: Vec<RunningScript>,
    /// When the gossip rounds that were lost in a script's partition will have been retried.
    recovered_ms: u64,
}

struct RunningScript {
    node: usize,
    incarnation: u64,
    number: u64,
    gateway: Gateway,
    /// The link state that the world has applied, and the number of the cut if the links are cut.
    applied: (PeerLinks, u64),
    call: Pin<Box<dyn Future<Output = Result<CallResult>>>>,
}

impl Gateway {
    pub fn nodes(&self) -> usize {
        self.0.places.len()
    }

    /// The view from which the node answers callers, while it runs.
    pub fn view(&self, node: usize) -> Option<Arc<View>> {
        self.0.places[node].incarnation().handle.as_ref().map(|handle| Arc::clone(&handle.view()))
    }

    /// The time by the node's clock.
    pub fn now(&self, node: usize) -> Now {
        self.0.places[node].clock().now(self.0.at_ms.get())
    }

    /// The mail and the logout tokens that the node has sent.
    pub fn outside(&self, node: usize) -> &ExternalServices {
        &self.0.places[node].outside
    }

    pub fn links(&self) -> PeerLinks {
        self.0.links.get()
    }

    pub fn set_links(&self, links: PeerLinks) {
        self.0.links.set(links);
    }

    /// Sends one HTTP request, and adds its outcome to the trace of the run.
    pub async fn send(&self, node: usize, request: HttpRequest) -> Result<Reply> {
        self.send_within(node, request, TIMEOUT).await
    }

    pub(crate) async fn send_within(&self, node: usize, request: HttpRequest, timeout: Duration) -> Result<Reply> {
        let (api, line) = (self.0.apis[node].clone(), format!("{} {}", request.method, request.path));
        let reply = self.on_client_host(async move { api.http().send_within(&request, timeout).await }).await??;
        // The metrics include the memory use of the real process.
        let bytes = if line == "GET /metrics" { 0 } else { reply.body.len() };
        let outcome = format!("{line}: {}, {bytes} bytes", reply.status);
        self.0.places[node].record.hash_bytes(self.0.at_ms.get(), node, outcome.as_bytes());
        Ok(reply)
    }

    /// Opens a connection to the node's LDAP port.
    pub fn connect_ldap(&self, node: usize) -> LdapConnection {
        let (connection, job) = LdapConnection::new(self.0.places[node].name().into());
        self.0.jobs.borrow_mut().push(Box::pin(job));
        connection
    }

    /// Asks the node's driver directly, for requests that need TLS or another server's HTTP interface.
    pub async fn ask_driver<Q: Question>(&self, node: usize, question: Q) -> Result<Q::Answer> {
        let handle = self.0.places[node].incarnation().handle.clone().context("the node is down")?;
        Ok(self.on_client_host(async move { handle.ask(Actor::Operator, question, None).await }).await??.0)
    }

    /// The `Authorization` header of a request from a command on the node's machine.
    pub fn sign_as_operator(&self, node: usize, request: &HttpRequest, age_ms: u64) -> String {
        self.sign_with_nonce(node, request, age_ms, self.0.at_ms.get())
    }

    pub(crate) fn sign_with_nonce(&self, node: usize, request: &HttpRequest, age_ms: u64, nonce: u64) -> String {
        let (keys, mut wall) = (self.0.places[node].keys(), self.now(node).wall);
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
    pub async fn await_agreement(&self) {
        self.0.awaits_agreement.set(true);
        poll_fn(|_| if self.0.awaits_agreement.get() { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    async fn on_client_host<T: Send + 'static>(&self, job: impl Future<Output = T> + Send + 'static) -> Result<T> {
        let (sender, receiver) = oneshot::channel();
        self.0.jobs.borrow_mut().push(Box::pin(async move { drop(sender.send(job.await)) }));
        Ok(receiver.await?)
    }
}

impl TurmoilWorld {
    /// Begins a call if it is a script or an operation of the workload. Returns false for other calls.
    pub(super) fn begin_operation(&mut self, node: usize, number: u64) -> bool {
        let Some(verb @ (StepAction::Errand(_) | StepAction::Perform(_))) =
            self.run.open.get(&number).map(|open| &open.verb)
        else {
            return false;
        };
        let gateway = Gateway(Rc::new(GatewayState {
            places: self.hosts.clone(),
            apis: self.hosts.iter().map(|place| client_host::api(place.name())).collect(),
            at_ms: Cell::new(self.at_ms),
            jobs: RefCell::default(),
            links: Cell::default(),
            awaits_agreement: Cell::new(false),
        }));
        let call: Pin<Box<dyn Future<Output = Result<CallResult>>>> = match verb.clone() {
            StepAction::Perform(step) => {
                Box::pin(self.run.names.workload.clone().perform(Connection::Http(gateway.clone()), node, step))
            }
            StepAction::Errand(errand) => {
                let transport =
                    scripts::Transport::over_http(gateway.clone(), node, self.scripts.browsers.clone(), &errand);
                let script = Box::pin(scripts::run(transport, errand, self.run.names.ledger.clone()));
                // Scripts expect lookups and quorums to succeed.
                let (gateway, delay_ms) = (gateway.clone(), self.scripts.recovered_ms.saturating_sub(self.at_ms));
                Box::pin(async move {
                    gateway.sleep(delay_ms).await;
                    script.await
                })
            }
            _ => return false,
        };
        let (incarnation, applied) = (self.incarnation(node), Default::default());
        self.scripts.running.push(RunningScript { node, incarnation, number, gateway, applied, call });
        true
    }

    /// Polls the running scripts until they wait for a node again.
    pub(super) fn poll_scripts(&mut self) {
        for mut script in std::mem::take(&mut self.scripts.running) {
            match self.poll_script(&mut script) {
                Poll::Pending => self.scripts.running.push(script),
                Poll::Ready(heard) => {
                    script.gateway.set_links(PeerLinks::Open);
                    self.apply_links(&mut script);
                    if heard.as_ref().is_err_and(super::responses::is_transport_error) {
                        self.with_recorder(|recorder| recorder.operation_abandoned(script.number));
                    }
                    responses::handle_result(self, script.number, heard.map_err(|error| format!("{error:#}")));
                }
            }
        }
    }

    fn poll_script(&mut self, script: &mut RunningScript) -> Poll<Result<CallResult>> {
        if !self.runs(script.node) || self.incarnation(script.node) != script.incarnation {
            return Poll::Ready(Err(anyhow::anyhow!("the node stopped during the operation")));
        }
        let shared = script.gateway.0.clone();
        shared.at_ms.set(self.at_ms);
        if shared.awaits_agreement.get() {
            let mut views = (0..self.hosts.len()).filter_map(|node| self.view(node));
            if !(phases::has_converged(self) && views.all(|view| view.is_caught_up)) {
                return Poll::Pending;
            }
            shared.awaits_agreement.set(false);
        }
        let heard = script.call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        self.apply_links(script);
        shared.jobs.take().into_iter().for_each(|job| self.client_host.spawn(job));
        heard
    }

    fn apply_links(&mut self, script: &mut RunningScript) {
        let ((applied, mut cut), wanted) = (script.applied, script.gateway.links());
        if applied == wanted {
            return;
        }
        let links = isolate(script.node, self.hosts.len());
        match applied {
            PeerLinks::Open => {}
            PeerLinks::Delayed => self.unclog(&links),
            PeerLinks::Cut => {
                let gossip = self.run.plan.gossip.config();
                self.scripts.recovered_ms = self.at_ms + (gossip.round_timeout + gossip.interval).as_millis() as u64;
                self.mend(&links, cut);
            }
        }
        match wanted {
            PeerLinks::Open => {}
            PeerLinks::Delayed => self.clog(&links),
            PeerLinks::Cut => cut = self.sever(&links),
        }
        script.applied = (wanted, cut);
    }
}
