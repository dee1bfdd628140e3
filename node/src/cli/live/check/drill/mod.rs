//! `symbolon check failover`: measures the gap at the issuer URL while each machine is unplugged in turn.
//!
//! A machine cannot observe its own outage, so a drill on a member tests only the other machines. The cluster stores
//! one result per member, and the results of several drills add up.

mod floating;
mod gaps;
mod machines;
mod outage;
mod traffic;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use symbolon_api::failover::{DrillResult, FailoverReport, PATH};
use symbolon_server::net::issuer_probe::IssuerProbe;

use self::machines::Machine;
use self::outage::Verdict;
use self::traffic::{Endpoint, Traffic};
use super::CheckRun;
use super::test_objects::InterruptSignals;
use crate::cli::Failure;
use crate::cli::live::connection::GlobalArgs;
use crate::cli::live::{show, time_args};

pub(super) const EXIT_CODES: &str = "Exit codes: 0 verified, 1 failed, 2 usage or configuration error, 4 the tested \
                                     machines passed, but the test is incomplete.";
const REMEDY: &str = "With a floating address, check that keepalived runs on every machine. Otherwise, set one up, \
                      or a load balancer on another machine: see \
                      `symbolon failover settings --help` and docs/operate/issuer-url.md";
const MEMBER_SCOPE: &str = "This covers only requests from the machines that ran the drills. To test your clients' \
                            route and the firewalls on it, run the drill on a client's machine with --url.";
const NO_TAKEOVER: &str = "Failover is not verified, because no drill has seen a takeover. If `ip -brief address` \
                           lists the floating address on several machines, allow VRRP (IP protocol 112) through \
                           their firewalls. Then repeat the drill on a machine that does not have the address.";
/// How often a result is sent. A load balancer needs a few seconds to notice that a node is back.
const RECORD_ATTEMPTS: usize = 5;

#[derive(clap::Args)]
pub(in crate::cli) struct DrillArgs {
    /// A shell command that cuts a machine's power or network, instead of asking you to. It gets the member's name in
    /// $NODE_NAME, its URL in $NODE_ADDRESS, and that URL's host in $NODE_HOST.
    #[arg(long, value_name = "COMMAND", requires = "reconnect_command")]
    unplug_command: Option<String>,
    /// A shell command that undoes --unplug-command. It also runs after a failure or Ctrl-C.
    #[arg(long, value_name = "COMMAND", requires = "unplug_command")]
    reconnect_command: Option<String>,
    /// The minimum time for which each machine stays down.
    #[arg(long = "for", value_name = "TIME", default_value = "20s", value_parser = time_args::parse)]
    lasts: Duration,
    /// The longest acceptable time without reliable responses.
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = time_args::parse)]
    longest_gap: Duration,
    /// How long to wait for a machine to go down, or for all nodes to be ready and in sync.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = time_args::parse)]
    timeout: Duration,
    /// The CA certificate for the issuer URL, if it is neither publicly trusted nor the cluster's.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Do not unplug the machine of the node with this name or ID. Can be repeated.
    #[arg(long, value_name = "NODE")]
    skip: Vec<String>,
}

struct Drill<'a> {
    args: &'a DrillArgs,
    check: &'a CheckRun,
    issuer: String,
    machines: Vec<Machine>,
    endpoints: Vec<Arc<Endpoint>>,
}

impl DrillArgs {
    pub(super) async fn run(&self, check: &CheckRun, globals: &GlobalArgs) -> Result<(), Failure> {
        globals.url()?;
        let cluster: FailoverReport = check.node.call(("GET", PATH), None).await?.decode()?;
        let local_node = check.node.local_identity().map(|(id, _)| id.to_string());
        let machines = Machine::find_all(&cluster.nodes, local_node.as_deref()).await.map_err(Failure::Failed)?;

        let mut drill = Drill { args: self, check, issuer: cluster.issuer, machines, endpoints: Vec::new() };
        drill.resolve_issuer(&globals.issuer_probe()?.trusting(self.ca_file.clone())).await?;
        let selected = drill.select_machines()?;
        drill.check_issuer_addresses().await?;
        drill.check_floating_address().await?;

        let is_repeated = selected.iter().flat_map(|machine| &machine.nodes).any(|node| node.gap_ms.is_some());
        let still_active = drill.test_machines(selected).await?;
        // Unplugging only standby machines cannot confirm that an earlier verdict is still true.
        let to_repeat = if is_repeated { still_active } else { BTreeSet::new() };
        drill.summarize(&to_repeat).await
    }
}

impl Drill<'_> {
    /// Prints progress and instructions, which the operator also needs with `--json`.
    fn announce(&self, text: &str) {
        if self.check.node.json { eprintln!("{text}") } else { self.check.report.print_line(text) }
    }

    async fn resolve_issuer(&mut self, probe: &IssuerProbe) -> Result<(), Failure> {
        let members = Vec::from_iter(self.machines.iter().flat_map(|it| &it.nodes).map(|it| it.node_id.clone()));
        for target in BTreeSet::from_iter(machines::resolve(&self.issuer).await.map_err(Failure::Failed)?) {
            let address = target.ip();
            // For example, an IPv6 address in a container with only IPv4.
            if machines::source_address(target).is_err() {
                self.announce(&format!("note: this machine has no route to {address}, so it is not tested"));
                continue;
            }

            let client = probe.client(&self.issuer, address).map_err(Failure::Usage)?;
            self.endpoints.push(Arc::new(Endpoint {
                address,
                port: target.port(),
                client,
                members: members.clone(),
            }));
        }

        if self.endpoints.is_empty() {
            return Err(Failure::Failed(format!(
                "this machine cannot reach {}: run the drill elsewhere",
                self.issuer
            )));
        }
        Ok(())
    }

    fn select_machines(&self) -> Result<Vec<&Machine>, Failure> {
        let mut selected = Vec::from_iter(self.machines.iter().filter(|machine| !machine.is_own));
        for name in &self.args.skip {
            let is_named = |it: &Machine| it.has_node(name) || it.nodes.iter().any(|node| node.name == *name);
            if !self.machines.iter().any(is_named) {
                return Err(Failure::Usage(format!("--skip {name}: no such node; `symbolon status` lists them")));
            }
            selected.retain(|machine| !is_named(machine));
        }

        if self.machines.len() < 2 {
            let problem = "the cluster runs on one machine, so it cannot survive a power loss: add a node on another \
                           machine. To test a stopped node, use `symbolon check loop --expect-failover`";
            return Err(Failure::Failed(problem.into()));
        }
        if selected.is_empty() {
            return Err(Failure::Usage("--skip excludes every machine that can be tested from this one".into()));
        }
        Ok(selected)
    }

    /// Fails for an address that cannot outlive its machine. That spares users a certain outage, and members that each
    /// resolve the issuer's name to themselves would otherwise pass.
    async fn check_issuer_addresses(&self) -> Result<(), Failure> {
        for address in self.endpoints.iter().map(|endpoint| endpoint.address) {
            if address.is_loopback() {
                return Err(Failure::Failed(format!(
                    "{} resolves to {address} here: run the drill on a machine that resolves it as your users do",
                    self.issuer
                )));
            }

            if let Some(machine) = self.machines.iter().find(|machine| machine.has_address(address)) {
                let verdict = Verdict::Failed(format!("it resolves to {address}, that machine's own address"));
                let recorded = self.record(machine, &verdict).await;
                return combine([self.require_pass(machine, &verdict), recorded]);
            }
        }
        Ok(())
    }

    /// If only standby machines were unplugged, returns the IDs of the nodes that served the issuer URL.
    async fn test_machines(&self, mut remaining: Vec<&Machine>) -> Result<BTreeSet<String>, Failure> {
        let mut signals = InterruptSignals::listen()
            .map_err(|problem| Failure::Failed(format!("cannot install signal handlers: {problem}")))?;
        self.announce(&format!("Testing {}. If failover does not work, users will notice an outage.", self.issuer));

        let mut results = Vec::new();
        let mut still_active = BTreeSet::new();
        while !remaining.is_empty() {
            interruptible(&mut signals, self.await_cluster()).await?;
            let started_at = tokio::time::Instant::now();
            let traffic = interruptible(&mut signals, self.start_traffic()).await?;

            // Unplugging the active machine first makes a floating address move in every step.
            let active = remaining.iter().position(|machine| traffic.has_reached(machine));
            let machine = remaining.remove(active.unwrap_or(0));
            if active.is_some() {
                still_active.clear();
            } else {
                self.announce(&format!("note: {} is on standby, so this step tests no takeover", machine.name()));
                if results.is_empty() {
                    still_active = traffic.responders(started_at);
                }
            }

            let outcome = self.test_machine(machine, traffic, &mut signals, &mut results).await;
            self.check.report.set_field("machines", json!(results));
            outcome?;
        }

        // Behind a load balancer, the summary may come from a node that has yet to receive the last result.
        interruptible(&mut signals, self.await_cluster()).await?;
        Ok(still_active)
    }

    async fn test_machine(
        &self,
        machine: &Machine,
        traffic: Traffic,
        signals: &mut InterruptSignals,
        results: &mut Vec<Value>,
    ) -> Result<(), Failure> {
        let verdict = match interruptible(signals, self.unplug(machine, traffic)).await {
            Ok(verdict) => verdict,
            Err(failure) => return combine([Err(failure), interruptible(signals, self.reconnect(machine)).await]),
        };

        let gap_ms = self.result(machine, &verdict).gap_ms;
        let names = Vec::from_iter(machine.nodes.iter().map(|node| &node.name));
        results.push(json!({ "nodes": names, "passed": gap_ms.is_some(), "gap_ms": gap_ms }));
        self.announce(&match &verdict {
            Verdict::Passed { gap, .. } => {
                format!("ok      without {}, the longest gap was {:.1} s", machine.name(), gap.as_secs_f64())
            }
            Verdict::Failed(problem) => format!("FAILED  without {}, {problem}", machine.name()),
        });

        // The node that records the result may be the one that is down.
        let recovery = async {
            self.reconnect(machine).await?;
            self.await_cluster().await
        };
        let recovered = interruptible(signals, recovery).await;
        if recovered.is_ok() && gap_ms.is_some() {
            // The address may have moved here, and the returning machine may have taken it too.
            self.check_floating_address().await?;
        }

        let recorded = self.record(machine, &verdict).await;
        combine([self.require_pass(machine, &verdict), recovered, recorded])
    }

    fn require_pass(&self, machine: &Machine, verdict: &Verdict) -> Result<(), Failure> {
        let Verdict::Failed(problem) = verdict else { return Ok(()) };
        Err(Failure::Failed(format!("{} depends on {}: {problem}. {REMEDY}", self.issuer, machine.name())))
    }

    fn result(&self, machine: &Machine, verdict: &Verdict) -> DrillResult {
        let (gap_ms, survivors) = match verdict {
            Verdict::Passed { gap, survivors, .. } => (u32::try_from(gap.as_millis()).ok(), survivors.clone()),
            Verdict::Failed(_) => (None, Vec::new()),
        };
        let nodes = machine.nodes.iter().map(|node| node.node_id.clone()).collect();
        let was_standby = matches!(verdict, Verdict::Passed { was_standby: true, .. });
        DrillResult { issuer: self.issuer.clone(), nodes, survivors, gap_ms, was_standby }
    }

    async fn record(&self, machine: &Machine, verdict: &Verdict) -> Result<(), Failure> {
        let body = json!(self.result(machine, verdict));
        let mut attempts = 1;
        while let Err(failure) = self.check.node.call(("POST", PATH), Some(&body)).await {
            if attempts == RECORD_ATTEMPTS || matches!(failure, Failure::Rejected(_)) {
                return Err(Failure::Failed(format!("the result was not recorded: {}", failure.message())));
            }
            attempts += 1;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    }

    /// Reports whether this drill and earlier ones cover every machine. The nodes in `to_repeat` count as untested.
    async fn summarize(&self, to_repeat: &BTreeSet<String>) -> Result<(), Failure> {
        let mut cluster: FailoverReport = self.check.node.get(PATH).await?;
        for node in cluster.nodes.iter_mut().filter(|node| to_repeat.contains(&node.node_id)) {
            node.gap_ms = None;
        }

        let untested = cluster.nodes.iter().filter(|node| node.gap_ms.is_none());
        let remaining = Vec::from_iter(untested.map(|node| show::printable(&node.name)));
        self.check.report.set_field("remaining", json!(remaining));

        if cluster.verified && remaining.is_empty() {
            self.announce("Failover is verified: every machine has passed, in this drill or an earlier one.");
            if self.machines.iter().any(|machine| machine.is_own) {
                self.announce(MEMBER_SCOPE);
            }
            return Ok(());
        }

        if remaining.is_empty() {
            self.announce(NO_TAKEOVER);
            return Err(Failure::NegativeResult);
        }

        self.announce(&format!("Failover is not verified yet. Still to test: {}.", remaining.join(", ")));
        let passed = Vec::from_iter(cluster.nodes.iter().filter(|node| node.gap_ms.is_some()));
        if let Some((next, others)) = passed.split_first() {
            let skips = String::from_iter(others.iter().map(|node| format!(" --skip {}", node.node_id)));
            let next = show::printable(&next.name);
            self.announce(&format!("A machine cannot test itself. On {next}, run: symbolon check failover{skips}"));
        }
        Err(Failure::NegativeResult)
    }
}

async fn interruptible<T>(
    signals: &mut InterruptSignals,
    work: impl Future<Output = Result<T, String>>,
) -> Result<T, Failure> {
    tokio::select! {
        outcome = work => outcome.map_err(Failure::Failed),
        () = signals.next() => Err(Failure::Failed("the drill was interrupted".into())),
    }
}

/// Reports every failure, so that a machine that stays down is not hidden by an earlier problem.
fn combine<const N: usize>(outcomes: [Result<(), Failure>; N]) -> Result<(), Failure> {
    let problems = Vec::from_iter(outcomes.iter().filter_map(|it| it.as_ref().err()).map(Failure::message));
    if problems.is_empty() { Ok(()) } else { Err(Failure::Failed(problems.join("\n"))) }
}
