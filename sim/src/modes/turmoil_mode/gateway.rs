//! Runs workload operations in turmoil mode. They are polled between time steps, and reach the nodes through a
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
use crate::client::{CallResult, ClientJob, Gateway, GatewayHost, GatewayState, LdapConnection};
use crate::environment::ExternalServices;
use crate::plan::StepAction;
use crate::runner::{Nodes, SimulatedCluster, phases, responses};
use crate::workload::Connection;

#[derive(Default)]
pub(super) struct RunningOperations {
    running: Vec<RunningOperation>,
    /// When the gossip rounds that were lost in an operation's partition will have been retried.
    recovered_ms: u64,
}

struct RunningOperation {
    node: usize,
    incarnation: u64,
    number: u64,
    gateway: Gateway,
    /// The number of the cut by which the operation isolates its node.
    cut: Option<u64>,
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
    /// Begins a call if it is an operation or a sequence of the workload. Returns false for other calls.
    pub(super) fn begin_operation(&mut self, node: usize, number: u64) -> bool {
        let Some(verb @ (StepAction::RunSequence(_) | StepAction::Perform(_))) =
            self.run.open.get(&number).map(|open| &open.verb)
        else {
            return false;
        };
        let gateway = Gateway(Rc::new(GatewayState {
            hosts: self.hosts.iter().map(|host| host.clone() as _).collect(),
            apis: self.hosts.iter().map(|place| client_host::node_api(place.name())).collect(),
            at_ms: Cell::new(self.at_ms),
            jobs: RefCell::default(),
            wants_isolation: Cell::new(false),
            awaits_agreement: Cell::new(false),
        }));
        let workload = self.run.names.workload.clone();
        let connection = Connection::Http(gateway.clone());
        let call: Pin<Box<dyn Future<Output = Result<CallResult>>>> = match verb.clone() {
            StepAction::Perform(step) => Box::pin(workload.run_operation(connection, node, step)),
            StepAction::RunSequence(step) => Box::pin(workload.run_sequence(connection, node, step)),
            _ => return false,
        };
        let incarnation = self.incarnation(node);
        self.operations.running.push(RunningOperation { node, incarnation, number, gateway, cut: None, call });
        true
    }

    /// Polls the running operations until they wait for a node again.
    pub(super) fn poll_operations(&mut self) {
        for mut operation in std::mem::take(&mut self.operations.running) {
            match self.poll_operation(&mut operation) {
                Poll::Pending => self.operations.running.push(operation),
                Poll::Ready(poll_result) => {
                    operation.gateway.set_isolated(false);
                    self.apply_links(&mut operation);
                    if poll_result.as_ref().is_err_and(super::responses::is_transport_error) {
                        self.with_recorder(|recorder| recorder.operation_abandoned(operation.number));
                    }
                    responses::handle_result(
                        self,
                        operation.number,
                        poll_result.map_err(|error| format!("{error:#}")),
                    );
                }
            }
        }
    }

    fn poll_operation(&mut self, operation: &mut RunningOperation) -> Poll<Result<CallResult>> {
        if !self.runs(operation.node) || self.incarnation(operation.node) != operation.incarnation {
            return Poll::Ready(Err(anyhow::anyhow!("the node stopped during the operation")));
        }
        let shared = operation.gateway.0.clone();
        shared.at_ms.set(self.at_ms);
        if shared.awaits_agreement.get() {
            let mut views = (0..self.hosts.len()).filter_map(|node| self.view(node));
            // Lookups and quorums can fail until the lost rounds have been retried.
            let has_recovered = self.at_ms >= self.operations.recovered_ms;
            if !(has_recovered && phases::has_converged(self) && views.all(|view| view.is_caught_up)) {
                return Poll::Pending;
            }
            shared.awaits_agreement.set(false);
        }
        let poll_result = operation.call.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        self.apply_links(operation);
        shared.jobs.take().into_iter().for_each(|job| self.client_host.spawn(job));
        poll_result
    }

    /// Cuts or restores the links of the operation's node, as the operation requests.
    fn apply_links(&mut self, operation: &mut RunningOperation) {
        if operation.gateway.is_isolated() == operation.cut.is_some() {
            return;
        }

        let links = isolate(operation.node, self.hosts.len());
        match operation.cut.take() {
            Some(cut) => {
                let gossip = self.run.plan.gossip.config();
                self.operations.recovered_ms =
                    self.at_ms + (gossip.round_timeout + gossip.interval).as_millis() as u64;
                self.heal(&links, cut);
            }
            None => operation.cut = Some(self.sever(&links)),
        }
    }
}
