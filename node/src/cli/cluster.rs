//! `symbolon node bootstrap`: joins running nodes into one cluster. It only calls their HTTP API, as an administrator could
//! with curl.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_api::auth::Credentials;
use symbolon_api::nodes::Peer;
use symbolon_api::statistics::{MemberAddress, Statistics};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::ask_password::prompt_for_password;
use super::reply::Reply;
use super::{Failure, live, print};
use symbolon_server::crypto::provider as crypto;
use symbolon_server::net::client::{Client, NodeResponse};
use symbolon_server::net::dial::Target;

/// The interval for polling whether a node has started, or whether all nodes have converged.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to wait for a newly started node to report its identity.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(clap::Subcommand)]
pub(super) enum ClusterCommand {
    /// Form a cluster from running nodes, and wait until they have converged.
    ///
    /// Each node pins the public keys of all the others, including existing members that you do not list. It is
    /// safe to run the command again, with the same or additional nodes.
    Bootstrap(BootstrapArgs),
    /// Generate a secret for the replica link.
    ///
    /// Save it on each node in a file with mode 0600, and set link.secret_file to that file.
    Secret,
    #[command(flatten)]
    Members(live::members::NodeCommand),
}

/// The nodes to make one.
#[derive(clap::Args)]
pub(super) struct BootstrapArgs {
    /// The origins of the nodes, such as `https://10.0.0.1:8443`.
    #[arg(required = true, num_args = 2.., value_name = "ORIGIN")]
    nodes: Vec<String>,
    /// The CA certificate used to verify the nodes' certificates. Required for remote nodes.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The username of an administrator who exists on all of the nodes. The password is read from standard input.
    #[arg(long, default_value = "admin")]
    user: String,
    /// How long to wait for the nodes to converge, in seconds.
    #[arg(long, default_value_t = 30)]
    timeout_s: u64,
}

/// A node to be joined to the cluster, with the details that it reported about itself.
struct BootstrapNode {
    id: String,
    origin: String,
    cookie: Zeroizing<String>,
    peer_info: Peer,
    name: String,
}

pub(super) fn run(command: ClusterCommand, globals: &live::GlobalArgs) -> Result<(), Failure> {
    let bootstrap = match command {
        ClusterCommand::Bootstrap(bootstrap) => bootstrap,
        ClusterCommand::Secret => return print(&format!("{}\n", *generate_secret())),
        ClusterCommand::Members(command) => return live::run_members(command, globals),
    };
    let client = Client::new(bootstrap.ca.as_deref()).map_err(Failure::Usage)?;
    let password = prompt_for_password("Password")?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|e| Failure::Failed(e.to_string()))?;
    runtime.block_on(bootstrap.run(&client, &password)).map_err(Failure::Failed)
}

/// 32 random bytes as text.
fn generate_secret() -> Zeroizing<String> {
    Zeroizing::new(URL_SAFE_NO_PAD.encode(crypto::production().bytes::<32>().as_slice()))
}

/// The field of a `/api/gossip/kem-info` response that is not part of [`Peer`].
#[derive(Deserialize)]
struct NodeName {
    name: String,
}

impl BootstrapArgs {
    async fn run(&self, client: &Client, password: &str) -> Result<(), String> {
        let mut members = Vec::new();
        for origin in &self.nodes {
            members.push(self.connect(client, origin, password, None).await?);
        }
        let mut problems = self.discover_members(client, password, &mut members).await?;
        let seeds = Vec::from_iter(members.iter().map(|member| (member.id.clone(), json!(member.peer_info))));
        for member in &mut members {
            let (own, endpoint) = (member.id.clone(), ("POST", "/api/admin/nodes/seed"));
            for (_, seed) in seeds.iter().filter(|(id, _)| *id != own) {
                let mut response =
                    send_when_ready(client, &member.origin, endpoint, Some(&member.cookie), Some(seed)).await?;
                // After its first pin, a new node receives the cluster's users and policies, which can end the session.
                if response.status == 401 || response.status == 403 {
                    *member = self.connect(client, &member.origin, password, Some(&own)).await?;
                    response =
                        send_when_ready(client, &member.origin, endpoint, Some(&member.cookie), Some(seed)).await?;
                }
                response.require_success(&member.origin)?;
            }
            print_progress(&format!("{}  {}  pinned {} peers\n", member.name, member.origin, seeds.len() - 1));
        }
        match self.await_convergence(client, &members).await {
            Ok(waited) => {
                print_progress(&format!("all {} nodes converged after {} ms\n", members.len(), waited.as_millis()))
            }
            Err(problem) => problems.push(problem),
        }
        if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
    }

    /// Adds the members that were not named, but are known to the nodes contacted so far. Returns a problem for each of
    /// them that could not be reached.
    async fn discover_members(
        &self,
        client: &Client,
        password: &str,
        members: &mut Vec<BootstrapNode>,
    ) -> Result<Vec<String>, String> {
        let (mut problems, mut tried) = (Vec::new(), BTreeSet::new());
        let mut next = 0;
        while let Some(member) = members.get(next) {
            next += 1;
            let stats = member.fetch_statistics(client).await?;
            for MemberAddress { node_id: id, name, address } in stats.members.into_iter().flatten() {
                if members.iter().any(|member| member.id == id) || !tried.insert(id.clone()) {
                    continue;
                }
                match self.connect_discovered(client, &address, password, &id).await {
                    Ok(found) => members.push(found),
                    Err(problem) => problems.push(format!(
                        "{name} ({address}) is also a member, but is unreachable: {problem}. Start it \
                         and run this command again. If it is permanently gone, exclude it with \
                         gossip.allowed_nodes"
                    )),
                }
            }
        }
        Ok(problems)
    }

    /// Logs in at a member whose address another member gave. The password never goes over the network without TLS.
    async fn connect_discovered(
        &self,
        client: &Client,
        address: &str,
        password: &str,
        id: &str,
    ) -> Result<BootstrapNode, String> {
        if !address.starts_with("https://") && !Target::parse(address)?.is_loopback() {
            return Err("its address uses plain HTTP, which would expose the password; to connect anyway, list the \
             node on the command line"
                .to_owned());
        }
        self.connect(client, address, password, Some(id)).await
    }

    /// Fetches a node's identity and signs in. If `id` is given, the password is sent only if the node reports that
    /// ID.
    async fn connect(
        &self,
        client: &Client,
        origin: &str,
        password: &str,
        id: Option<&str>,
    ) -> Result<BootstrapNode, String> {
        let origin = origin.trim_end_matches('/').to_owned();
        let endpoint = ("GET", "/api/gossip/kem-info");
        let info = Reply::new(
            &origin,
            endpoint,
            send_when_ready(client, &origin, endpoint, None, None).await?.require_success(&origin)?.body,
        );
        // The seed includes the cluster name and issuer, so that other nodes can reject an incompatible peer.
        let (seed, NodeName { name }): (Peer, _) = (info.decode()?, info.decode()?);
        let found = seed.node_id.clone();
        if id.is_some_and(|id| id != found) {
            return Err(format!("a different node responds at that address: {name} ({found})"));
        }
        let mut credentials =
            Credentials { username: self.user.clone(), password: password.to_owned().into(), code: None };
        let endpoint = ("POST", "/api/auth/login");
        let mut response = send_when_ready(client, &origin, endpoint, None, Some(&json!(credentials))).await?;
        if response.body["error"] == "second_factor_required" {
            let code = prompt_for_password(&format!("Unused authenticator app code or recovery code for {origin}"));
            credentials.code = Some(code.map_err(|failure| failure.message().to_owned())?);
            response = send_when_ready(client, &origin, endpoint, None, Some(&json!(credentials))).await?;
        }
        let session = response.require_success(&origin)?;
        let cookie =
            session.cookie.ok_or_else(|| format!("{origin}: the sign-in response contains no session cookie"))?;
        Ok(BootstrapNode { id: found, origin, cookie, peer_info: seed, name })
    }

    async fn await_convergence(&self, client: &Client, members: &[BootstrapNode]) -> Result<Duration, String> {
        let started = Instant::now();
        loop {
            let mut statistics = Vec::new();
            for member in members {
                statistics.push(member.fetch_statistics(client).await?);
            }

            let unconfirmed = statistics.iter().filter(|stats| stats.unconfirmed == Some(true)).count();
            let are_equal = statistics.windows(2).all(|pair| pair[0].state_digest == pair[1].state_digest);
            if are_equal && unconfirmed == 0 {
                return Ok(started.elapsed());
            }
            if are_equal && unconfirmed == members.len() {
                return Err("all of these nodes were created with `init --like`, so none has imported its users: repeat this \
                            command with the original node included, or start a new cluster by running `symbolon node \
                            accept-database` on one of them"
                    .to_owned());
            }
            if started.elapsed() > Duration::from_secs(self.timeout_s) {
                return Err(format!(
                    "the nodes have not converged after {} s: check their /readyz endpoints and logs",
                    self.timeout_s
                ));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl BootstrapNode {
    /// Fetches the statistics that the node reports to administrators.
    async fn fetch_statistics(&self, client: &Client) -> Result<Statistics, String> {
        let endpoint = ("GET", "/api/gossip/stats");
        let stats = client
            .send_request(&self.origin, endpoint, Some(&self.cookie), None)
            .await?
            .require_success(&self.origin)?;
        Ok(Reply::new(&self.origin, endpoint, stats.body).decode()?)
    }
}

/// Sends a request, and retries while the node is starting, or catching up with a member that it has just met.
async fn send_when_ready(
    client: &Client,
    origin: &str,
    endpoint: (&str, &str),
    cookie: Option<&str>,
    body: Option<&Value>,
) -> Result<NodeResponse, String> {
    let started = Instant::now();
    loop {
        let response = client.send_request(origin, endpoint, cookie, body).await?;
        let is_starting = response.status == 503 || response.body["registered"] == false;
        if !is_starting || started.elapsed() > STARTUP_TIMEOUT {
            return Ok(response);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Prints progress, and ignores errors such as a closed pipe.
fn print_progress(line: &str) {
    print(line).ok();
}
