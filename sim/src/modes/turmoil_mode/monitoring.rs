//! Connects turmoil mode to the checks of HTTP responses: collects the callers' requests, polls `/readyz`, and reports
//! the faults that begin or end with an event of a node.

use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;

use super::clock::true_ms;
use super::disk::TurmoilDisk;
use super::event_loop::TurmoilWorld;
use super::host_state::HostState;
use super::network_faults::NetworkFaults;
use crate::checks::availability::http::{HttpExchange, HttpScene, NodeTimeline, ServerHosts};
use crate::client::api::Api;
use crate::client::http::{HttpRequest, Reply, TimeoutError};
use crate::environment::conditions::FaultPeriods;
use crate::observation::{DiskContinuity, Observation};
use crate::plan::{Plan, PlanItem};
use crate::runner::Nodes;

/// A node is polled this long after its expected readiness changed, so that short states cost no request each.
const SETTLE_MS: u64 = 100;

pub(super) struct HttpMonitor {
    pub timelines: Vec<NodeTimeline>,
    nodes: Vec<MonitoredNode>,
    /// The requests that have ended and have not been checked yet.
    completed_exchanges: Arc<Mutex<Vec<HttpExchange>>>,
}

#[derive(Default)]
struct MonitoredNode {
    /// The conditions that `/readyz` should have reported at the latest sample.
    expected_readiness: Vec<&'static str>,
    next_poll_ms: u64,
    /// The number of failed writes that have been recorded.
    failed_writes: u64,
    /// Whether the process has ended, and no replica has booted since.
    has_ended: bool,
}

impl HttpMonitor {
    pub(super) fn new(plan: &Plan) -> HttpMonitor {
        HttpMonitor {
            timelines: plan.nodes.iter().map(|_| NodeTimeline::default()).collect(),
            nodes: plan.nodes.iter().map(|_| MonitoredNode::default()).collect(),
            completed_exchanges: Arc::default(),
        }
    }

    /// Makes every request of this client to `node` subject to the checks.
    pub(super) fn monitor_client(&self, node: usize, api: Api) -> Api {
        let ended = self.completed_exchanges.clone();
        api.with_observer(Arc::new(move |request: &HttpRequest, outcome: &Result<Reply>, took: Duration| {
            let answered_ms = true_ms();
            ended.lock().unwrap_or_else(PoisonError::into_inner).push(HttpExchange {
                node,
                asked_ms: answered_ms.saturating_sub(took.as_millis() as u64),
                answered_ms,
                request: request.clone(),
                reply: outcome.as_ref().ok().cloned(),
                timed_out: outcome.as_ref().is_err_and(|error| error.is::<TimeoutError>()),
            });
        }))
    }

    pub(super) fn has_completed_exchanges(&self) -> bool {
        !self.completed_exchanges.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// Records an event of a node, first among its faults and then in its timeline.
    pub(super) fn observe(
        &mut self,
        at_ms: u64,
        node: usize,
        observation: &Observation<'_>,
        faults: &mut FaultPeriods,
    ) {
        match observation {
            Observation::Booted { disk, .. } => {
                self.nodes[node].has_ended = false;
                if *disk == DiskContinuity::Broken {
                    faults.data_loss.record_instant(at_ms);
                }
            }
            Observation::Ended => {
                self.nodes[node].has_ended = true;
                faults.down.set_active(true, at_ms);
                faults.disk_failed.set_active(false, at_ms);
            }
            Observation::Durable(_) => faults.disk_failed.set_active(false, at_ms),
            _ => {}
        }
        self.timelines[node].observe(at_ms, observation, faults);
    }
}

impl TurmoilWorld {
    /// Records what the network did to messages in the latest step of time.
    pub(super) fn record_message_faults(&mut self) {
        let mut network = self.network.state();
        for message in network.sampler.take_faulty_messages() {
            self.run.record_faulty_message(message);
        }
        for link in std::mem::take(&mut network.blocked_requests) {
            let delivers_replies = !network.cut.has_fault(link) && !network.clogged.has_fault(link);
            self.run.serving.one_way_links.record_blocked_request(link, delivers_replies, self.at_ms);
        }
    }

    /// Records the writes that failed in the latest step of time.
    pub(super) fn record_failed_writes(&mut self) {
        for (node, host) in self.hosts.iter().enumerate() {
            let monitored = &mut self.monitor.nodes[node];
            let failures = host.disk().failures;
            if std::mem::replace(&mut monitored.failed_writes, failures) == failures {
                continue;
            }

            // A process that was stopping may have ended in the same step, and the next does not inherit the failure.
            let faults = self.run.conditions.periods_mut(node);
            if monitored.has_ended {
                faults.disk_failed.record_instant(self.at_ms);
            } else {
                faults.disk_failed.set_active(true, self.at_ms);
            }
            self.monitor.timelines[node].record_failed_write(self.at_ms, host.incarnation().number, faults);
        }
    }

    /// Passes the step of time that has just ended to the checks.
    pub(super) fn check_http(&mut self) {
        let exchanges =
            std::mem::take(&mut *self.monitor.completed_exchanges.lock().unwrap_or_else(PoisonError::into_inner));
        let run = &mut self.run;
        let next_step = match run.plan.acts.get(run.script.next).map(|entry| &entry.what) {
            Some(PlanItem::Step(step)) => Some(&step.verb),
            Some(PlanItem::Expect(_)) | None => None,
        };

        let mut scene = HttpScene {
            at_ms: self.at_ms,
            plan: &run.plan,
            next_step,
            is_healed: run.healed,
            conditions: &run.conditions,
            serving: &run.serving,
            tally: &run.tally,
            hosts: &Hosts { hosts: &self.hosts, network: &self.network },
            timelines: &mut self.monitor.timelines,
        };
        if let Err(violation) = scene.check(&exchanges) {
            run.checks.record_violation(self.at_ms, violation);
        }
    }

    /// Polls the nodes that are due: at the plan's interval, and soon after their expected readiness has changed.
    pub(super) fn poll_readiness(&mut self) {
        let Some(interval) = self.run.plan.callers.poll_readiness else { return };
        for node in 0..self.hosts.len() {
            if !self.answers(node) || !self.is_active(node) {
                continue;
            }

            let expected =
                self.monitor.timelines[node].expected_readiness(self.run.conditions.periods(node), self.at_ms);
            let monitored = &mut self.monitor.nodes[node];
            if expected != monitored.expected_readiness {
                monitored.expected_readiness = expected;
                monitored.next_poll_ms = monitored.next_poll_ms.min(self.at_ms + SETTLE_MS);
            }
            if self.at_ms < monitored.next_poll_ms {
                continue;
            }

            monitored.next_poll_ms = self.at_ms + interval.ms();
            let api = self.callers[node].api.clone();
            self.client_host.spawn(async move {
                // The monitor of the client passes the outcomes to the checks.
                let get = |path: &str| HttpRequest { path: path.into(), ..HttpRequest::default() };
                if api.http().send(&get("/readyz")).await.is_ok_and(|reply| !reply.status.is_success()) {
                    api.http().send(&get("/livez")).await.ok();
                }
            });
        }
    }
}

struct Hosts<'a> {
    hosts: &'a [Arc<HostState>],
    network: &'a NetworkFaults,
}

/// The rows of a disk, which stays locked while they are read.
struct LockedRows<'a>(MutexGuard<'a, TurmoilDisk>);

impl Deref for LockedRows<'_> {
    type Target = Disk;

    fn deref(&self) -> &Disk {
        &self.0.stored.rows
    }
}

impl ServerHosts for Hosts<'_> {
    fn id(&self, node: usize) -> NodeId {
        self.hosts[node].keys().node()
    }

    fn crypto(&self, node: usize) -> &Crypto {
        &self.hosts[node].crypto
    }

    fn now(&self, node: usize, at_ms: u64) -> Now {
        self.hosts[node].clock().now(at_ms)
    }

    fn view(&self, node: usize) -> Option<Arc<View>> {
        self.hosts[node].view()
    }

    fn process(&self, node: usize) -> u64 {
        self.hosts[node].incarnation().number
    }

    fn has_exited(&self, node: usize) -> bool {
        self.hosts[node].incarnation().exit_error.is_some()
    }

    fn is_refused(&self, node: usize) -> bool {
        self.network.state().refusing.iter().any(|(from, _)| *from == node)
    }

    fn rows(&self, node: usize) -> Box<dyn Deref<Target = Disk> + '_> {
        Box::new(LockedRows(self.hosts[node].disk()))
    }

    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>> {
        self.hosts[node].disk().audit_keys(since_ms)
    }

    fn is_disk_idle(&self, node: usize) -> bool {
        self.hosts[node].disk().is_idle()
    }
}
