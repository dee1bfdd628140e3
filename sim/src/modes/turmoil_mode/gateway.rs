//! Runs scripted operations in turmoil mode. They are polled between time steps, and reach the nodes through a
//! [`Gateway`], whose requests the client host sends.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use anyhow::Result;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::time::Now;
use symbolon_engine::faults::isolate;
use symbolon_server::runtime::handle::Handle;

use super::client_host;
use super::event_loop::TurmoilWorld;
use super::host_state::HostState;
use crate::client::{CallResult, ClientJob, Gateway, GatewayHost, GatewayState, LdapConnection, PeerLinks};
use crate::environment::ExternalServices;
use crate::plan::StepAction;
use crate::runner::{Nodes, SimulatedCluster, phases, responses};
use crate::scripts::{self, Browsers};
use crate::workload::Connection;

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

impl GatewayHost for HostState {
    fn handle(&self) -> Option<Handle> {
        self.incarnation().handle.clone()
    }

    fn now(&self, at_ms: u64) -> Now {
        self.clock().now(at_ms)
    }

    fn keys(&self) -> IdentityKeys {
        HostState::keys(self)
    }

    fn services(&self) -> &ExternalServices {
        &self.outside
    }

    fn trace(&self, at_ms: u64, bytes: &[u8]) {
        self.record.hash_bytes(at_ms, self.index, bytes);
    }

    fn connect_ldap(&self) -> (LdapConnection, ClientJob) {
        let (connection, job) = LdapConnection::new(self.name().into());
        (connection, Box::pin(job))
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
            hosts: self.hosts.iter().map(|host| host.clone() as _).collect(),
            apis: self.hosts.iter().map(|place| client_host::node_api(place.name())).collect(),
            at_ms: Cell::new(self.at_ms),
            jobs: RefCell::default(),
            links: Cell::default(),
            awaits_agreement: Cell::new(false),
        }));
        let call: Pin<Box<dyn Future<Output = Result<CallResult>>>> = match verb.clone() {
            StepAction::Perform(step) => {
                Box::pin(self.run.names.workload.clone().run_operation(Connection::Http(gateway.clone()), node, step))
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
                Poll::Ready(poll_result) => {
                    script.gateway.set_links(PeerLinks::Open);
                    self.apply_links(&mut script);
                    if poll_result.as_ref().is_err_and(super::responses::is_transport_error) {
                        self.with_recorder(|recorder| recorder.operation_abandoned(script.number));
                    }
                    responses::handle_result(self, script.number, poll_result.map_err(|error| format!("{error:#}")));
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
        let poll_result = script.call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        self.apply_links(script);
        shared.jobs.take().into_iter().for_each(|job| self.client_host.spawn(job));
        poll_result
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
