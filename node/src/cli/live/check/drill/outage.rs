//! One step of the drill: takes a machine down, measures the gap, and waits until the cluster has recovered.

use std::process::Stdio;
use std::time::Duration;

use serde::de::DeserializeOwned;
use symbolon_api::failover::DrilledNode;
use symbolon_api::readiness::Readiness;
use symbolon_api::statistics::Statistics;
use symbolon_core::uri;
use symbolon_server::net::client::Client;
use symbolon_server::net::urls::without_brackets;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use super::Drill;
use super::machines::{Machine, Presence};
use super::traffic::Traffic;
use crate::cli::live::show;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a member may take to report its state.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);
/// How often the drill prints what it is waiting for.
const REMINDER_INTERVAL: Duration = Duration::from_secs(15);

/// What the outage of a machine showed. An outage that shows nothing is an error instead, and is not recorded.
pub(super) enum Verdict {
    Passed { gap: Duration, survivors: Vec<String>, was_standby: bool },
    Failed(String),
}

impl Drill<'_> {
    /// Waits until every member is ready and in sync. Unplugging a machine before then could cause a real outage.
    pub(super) async fn await_cluster(&self) -> Result<(), String> {
        let started_at = Instant::now();
        let mut reminder_at = started_at + MEMBER_TIMEOUT;
        while let Err(problem) = self.check_members().await {
            if started_at.elapsed() >= self.args.timeout {
                return Err(format!("the drill requires every node to be ready and in sync, but {problem}"));
            }
            if Instant::now() >= reminder_at {
                self.announce(&format!("Waiting: {problem}."));
                reminder_at = Instant::now() + REMINDER_INTERVAL;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn check_members(&self) -> Result<(), String> {
        let mut first: Option<Statistics> = None;
        for node in self.machines.iter().flat_map(|machine| &machine.nodes) {
            let name = show::printable(&node.name);
            let unreachable = |problem| format!("{name} is unreachable ({problem})");

            let readiness: Readiness = self.fetch(node, "/readyz").await.map_err(unreachable)?;
            if let Some(reason) = readiness.reasons.first() {
                return Err(format!("{name} is not ready ({})", show::printable(&reason.detail)));
            }

            let statistics: Statistics = self.fetch(node, "/api/gossip/stats").await.map_err(unreachable)?;
            if statistics.node_id != node.node_id {
                return Err(format!("another node answers at the address of {name}"));
            }
            if first.get_or_insert_with(|| statistics.clone()).state_digest != statistics.state_digest {
                return Err(format!("{name} is not in sync"));
            }
        }
        Ok(())
    }

    /// Fetches a public resource from a member, without credentials.
    async fn fetch<T: DeserializeOwned>(&self, node: &DrilledNode, path: &str) -> Result<T, String> {
        let entry = &self.check.node;
        let is_local = entry.local_identity().is_some_and(|(id, _)| id.to_string() == node.node_id);
        let origin = if is_local { &entry.origin } else { node.address.trim_end_matches('/') };
        let get = async |client: Client| {
            let response = client.send_request(origin, ("GET", path), None, None).await?;
            serde_json::from_value(response.body).map_err(|_| format!("{path} returned status {}", response.status))
        };

        let request = async {
            match get(Client::insecure()?).await {
                // From a load balancer's machine, nodes expect a PROXY header.
                Err(problem) => get(Client::insecure()?.with_proxy_header()).await.map_err(|_| problem),
                response => response,
            }
        };
        timeout(MEMBER_TIMEOUT, request).await.map_err(|_| "no response".to_owned())?
    }

    /// Starts the clients, and waits until the issuer URL serves all of them.
    pub(super) async fn start_traffic(&self) -> Result<Traffic, String> {
        let started_at = Instant::now();
        let mut traffic = Traffic::start(&self.endpoints);
        while !traffic.has_recovered(started_at) {
            sleep(POLL_INTERVAL).await;
            traffic.longest_gap(self.args.longest_gap).map_err(|problem| {
                format!(
                    "{} does not work although every node is ready: {problem}. Check the routing, and pass \
                     --ca-file if the certificate is from a private CA",
                    self.issuer
                )
            })?;
        }
        Ok(traffic)
    }

    /// Has the machine unplugged, and measures the effect.
    pub(super) async fn unplug(&self, machine: &Machine, mut traffic: Traffic) -> Result<Verdict, String> {
        let name = machine.name();
        self.announce(&match self.args.unplug_command {
            Some(_) => format!("Unplugging {name}."),
            None => format!("Unplug {name} now: pull its network cable or its power cord."),
        });

        // The command is not canceled if the observation fails, so that it cannot take effect after the reconnection.
        let command = self.run_command(self.args.unplug_command.as_deref(), machine);
        let observation = async { Ok(self.observe(machine, &mut traffic).await) };
        tokio::try_join!(command, observation)?.1
    }

    pub(super) async fn reconnect(&self, machine: &Machine) -> Result<(), String> {
        let name = machine.name();
        self.announce(&match self.args.reconnect_command {
            Some(_) => format!("Reconnecting {name}."),
            None => format!("Reconnect {name} now."),
        });
        self.run_command(self.args.reconnect_command.as_deref(), machine).await
    }

    async fn observe(&self, machine: &Machine, traffic: &mut Traffic) -> Result<Verdict, String> {
        let name = machine.name();
        let was_standby = !traffic.has_reached(machine);
        let silence = timeout(self.args.timeout, await_silence(machine, traffic)).await;
        silence.map_err(|_| format!("{name} did not go down within {:?} (--timeout)", self.args.timeout))??;

        let down_at = Instant::now();
        self.announce(&format!("{name} is down. Leave it unplugged: measuring for {:?}.", self.args.lasts));
        loop {
            let gap = traffic.longest_gap(self.args.longest_gap);
            let is_complete = traffic.has_recovered(down_at) && down_at.elapsed() >= self.args.lasts;
            let survivors = traffic.responders(down_at);

            // A result counts only if the machine is still down after it was measured.
            if is_up(machine).await? || survivors.iter().any(|id| machine.has_node(id)) {
                return Err(format!(
                    "{name} responded during the measurement: repeat the drill, and leave it unplugged"
                ));
            }

            match gap {
                Ok(gap) if is_complete => {
                    return Ok(Verdict::Passed { gap, survivors: Vec::from_iter(survivors), was_standby });
                }
                Ok(_) => sleep(POLL_INTERVAL).await,
                Err(problem) if self.reaches_any_machine().await => return Ok(Verdict::Failed(problem)),
                Err(_) => return Err(lost_network(machine)),
            }
        }
    }

    async fn reaches_any_machine(&self) -> bool {
        for machine in &self.machines {
            if machine.is_own || machine.presence().await >= Presence::Refusing {
                return true;
            }
        }
        false
    }

    async fn run_command(&self, script: Option<&str>, machine: &Machine) -> Result<(), String> {
        let Some(script) = script else { return Ok(()) };
        let node = &machine.nodes[0];

        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]).env("NODE_NAME", &node.name).env("NODE_ADDRESS", &node.address);
        command.env("NODE_HOST", without_brackets(uri::host(&node.address)));
        // Standard output is reserved for the report.
        command.stdin(Stdio::null()).stdout(std::io::stderr()).kill_on_drop(true);

        let problem = match timeout(self.args.timeout, command.status()).await {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(Ok(status)) => status.to_string(),
            Ok(Err(problem)) => format!("cannot start /bin/sh: {problem}"),
            Err(_) => format!("still running after {:?}", self.args.timeout),
        };
        Err(format!("the command `{script}` failed for {} ({problem})", machine.name()))
    }
}

/// Waits until the machine is down. The measurement starts at its last sign of life.
async fn await_silence(machine: &Machine, traffic: &mut Traffic) -> Result<(), String> {
    loop {
        let probed_at = Instant::now();
        if !is_up(machine).await? {
            return Ok(());
        }
        traffic.measure_from(probed_at);
        sleep(POLL_INTERVAL).await;
    }
}

/// Fails if the machine is neither serving nor silent.
async fn is_up(machine: &Machine) -> Result<bool, String> {
    match machine.presence().await {
        Presence::Accepting => Ok(true),
        Presence::Silent => Ok(false),
        Presence::Refusing => Err(format!(
            "{} refuses connections, so its machine is still running. Clients notice that at once, unlike a power \
             loss: start the node, repeat the drill, and pull the network cable or the power cord",
            machine.name()
        )),
        Presence::Unknown => Err(lost_network(machine)),
    }
}

fn lost_network(machine: &Machine) -> String {
    format!("this machine lost its connection to the cluster: run the drill where only {} is cut off", machine.name())
}
