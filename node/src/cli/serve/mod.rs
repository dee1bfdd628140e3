//! `symbolon serve`: runs the production node until a signal stops it.

mod file_modes;
mod pod;
mod process;
mod time_sources;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::signal::unix::Signal;

use self::process::{Process, SetupEnd, Signals};
use super::locate::{self, ServeTarget};
use super::{Failure, env_var, identity, init};
use symbolon_server::cluster::join;
use symbolon_server::config::Settings;
use symbolon_server::net::listeners::Listeners;
use symbolon_server::net::server::DRAIN_TIMEOUT;
use symbolon_server::runtime::handle::Handle;
use symbolon_server::runtime::node::{
    Node, Reloader, knows_its_peers, load_cluster_file, load_users, production_ports,
};
use symbolon_server::runtime::systemd::ServiceManager;
use symbolon_server::runtime::task;
use symbolon_server::setup::first_start::{self, CONFIG_FILE, NodeDirectory, PendingSetup};
use symbolon_server::telemetry::LogLevel;

/// The variable that holds an invitation.
const JOIN_VARIABLE: &str = "SYMBOLON_JOIN";
/// The variable that sets http.listen.
const LISTEN_VARIABLE: &str = "SYMBOLON_HTTP__LISTEN";
/// How often the certificate files are checked for changes.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(60);

#[derive(clap::Args)]
pub(super) struct ServeArgs {
    /// The configuration file of an existing node.
    #[arg(long, short)]
    config: Option<PathBuf>,
    /// The directory of an existing node, or the directory in which to set up a new one. Defaults to $SYMBOLON_DIR.
    #[arg(long, conflicts_with = "config")]
    dir: Option<PathBuf>,
    /// The listen address of a new node, such as 0.0.0.0:443. An existing node uses http.listen from its
    /// configuration.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "config")]
    listen: Option<SocketAddr>,
    /// Accept the system clock as correct, even though it is behind timestamps that the node has already written.
    ///
    /// If the clock was more than a day fast and the node has deleted revocations, this revokes all sessions, grants,
    /// consents, links, API tokens and app passwords in the cluster.
    #[arg(long)]
    accept_clock: bool,
    /// Join a cluster, using an invitation from `symbolon node invite`. Defaults to $SYMBOLON_JOIN.
    ///
    /// A node that has run before ignores the invitation. A node created with `symbolon init --join` does not require
    /// this option.
    #[arg(long, value_name = "INVITATION")]
    join: Option<String>,
}

pub(super) fn run(args: ServeArgs) -> Result<(), Failure> {
    let invitation = args.join.or_else(|| env_var(JOIN_VARIABLE));
    let (config, setup) = match locate::serve_target(args.config, args.dir)? {
        ServeTarget::File(config) => (config, None),
        ServeTarget::Directory(dir) => (dir.join(CONFIG_FILE), pending_setup(&dir, args.listen)?),
    };
    let Some(setup) = setup else {
        let settings = load_settings(&config)?;
        let process = Process::initialize(&settings)?;
        file_modes::tighten_permissions(&config, &settings);
        return process.serve(
            config,
            identity::with_identity_key(settings)?,
            None,
            args.accept_clock,
            invitation.as_deref(),
        );
    };
    let mut process = Process::initialize(&setup.settings)?;
    file_modes::tighten_permissions(&config, &setup.settings);
    let created = match invitation.as_deref() {
        Some(invitation) if join::is_for_pods(invitation) => {
            create_pod_node(&mut process, setup, &config, args.listen, invitation)?
        }
        Some(invitation) => Some(prepare_to_join(&setup, invitation).map(|()| NewNode::Invited)?),
        None => match process.run_setup(setup, &config, None)? {
            Some(SetupEnd::Completed(listeners)) => Some(NewNode::SetUp(listeners)),
            Some(SetupEnd::MemberFound(_)) | None => None,
        },
    };
    let (listeners, invitation) = match created {
        Some(NewNode::SetUp(listeners)) => (Some(listeners), None),
        Some(NewNode::Invited) => (None, invitation),
        None => return Ok(()),
    };
    let settings = identity::with_identity_key(load_settings(&config)?)?;
    process.serve(config, settings, listeners, args.accept_clock, invitation.as_deref())
}

/// How the files of a new node were created.
enum NewNode {
    /// By the setup page, which was served on these sockets. The node starts a cluster.
    SetUp(Listeners),
    /// For joining an existing cluster.
    Invited,
}

/// The setup that this directory is waiting for; `None` if it contains a node.
fn pending_setup(dir: &Path, listen: Option<SocketAddr>) -> Result<Option<PendingSetup>, Failure> {
    Ok(match first_start::inspect_dir(dir, environment(dir, listen)?).map_err(Failure::Usage)? {
        NodeDirectory::Node => None,
        NodeDirectory::Vacant(setup) => Some(*setup),
    })
}

/// The settings of the node in this process. Only the environment of this process counts.
fn load_settings(config: &Path) -> Result<Settings, Failure> {
    super::settings_with_env(config, super::environment()?)
}

/// The environment variables for a node in this directory. `listen` is added for a new node, unless a variable sets that address.
fn environment(dir: &Path, listen: Option<SocketAddr>) -> Result<Vec<(String, String)>, Failure> {
    let mut environment = super::environment()?;
    if let Some(listen) = listen.filter(|_| !dir.join(CONFIG_FILE).exists())
        && environment.iter().all(|(name, value)| name != LISTEN_VARIABLE || value.is_empty())
    {
        environment.push((LISTEN_VARIABLE.to_owned(), listen.to_string()));
    }
    Ok(environment)
}

/// Creates the files of a joining node, as `init --join` does.
fn prepare_to_join(setup: &PendingSetup, invitation: &str) -> Result<(), Failure> {
    let invalid = "--join: invalid invitation: run `symbolon node invite` on a member to create one";
    let member = join::inviter_origin(invitation).ok_or_else(|| Failure::Usage(invalid.to_owned()))?;
    let (cluster, issuer) =
        init::fetch_cluster_info(&member).map_err(|problem| Failure::Failed(format!("--join: {problem}")))?;
    setup.create_joining_node(&cluster, &issuer, invitation).map_err(Failure::Failed)
}

/// Creates the node of a pod with an empty volume; `None` if the process has to end. Until a member responds, the first
/// pod serves the setup page, and all others wait.
fn create_pod_node(
    process: &mut Process,
    setup: PendingSetup,
    config: &Path,
    listen: Option<SocketAddr>,
    join_string: &str,
) -> Result<Option<NewNode>, Failure> {
    let service = pod::parse_service(join_string)?;
    let end = if !pod::is_first_pod(&setup.settings) {
        process.run_while_joining(&setup.settings, pod::wait_for_member(&service))?.map(SetupEnd::MemberFound)
    } else {
        match process.runtime.block_on(service.find_member(0)) {
            Ok(member) => Some(SetupEnd::MemberFound(member)),
            Err(problem) => {
                tracing::info!(
                    problem,
                    "no member is reachable and this is the first pod, so it is waiting for setup"
                );
                process.run_setup(setup, config, Some(&service))?
            }
        }
    };
    let member = match end {
        Some(SetupEnd::MemberFound(member)) => member,
        Some(SetupEnd::Completed(listeners)) => return Ok(Some(NewNode::SetUp(listeners))),
        None => return Ok(None),
    };
    tracing::info!(member = member.origin, "found an existing cluster; joining it");
    // A restore or the setup form may have created a node during the wait.
    if let Some(setup) = pending_setup(config.parent().unwrap_or(config), listen)? {
        setup.create_joining_node(&member.cluster, &member.issuer, join_string).map_err(Failure::Failed)?;
    }
    Ok(Some(NewNode::Invited))
}

impl Process {
    fn serve(
        mut self,
        config: PathBuf,
        mut settings: Settings,
        listeners: Option<Listeners>,
        accept_clock: bool,
        invitation: Option<&str>,
    ) -> Result<(), Failure> {
        settings.socket = self.socket.take();
        // A node with a database was a member before, or began a cluster.
        let has_served = settings.database_file().exists();
        match invitation {
            _ if has_served => {}
            Some(join_string) if join::is_for_pods(join_string) && !knows_its_peers(&settings) => {
                let service = pod::parse_service(join_string)?;
                if self.run_while_joining(&settings, pod::join_cluster(&settings, &service))?.is_none() {
                    return Ok(());
                }
                join::remove_invitation(&settings).map_err(Failure::Failed)?;
            }
            _ => self.runtime.block_on(join_if_invited(&settings, invitation)).map_err(Failure::Failed)?,
        }
        if !has_served && knows_its_peers(&settings) {
            // Joining may have added the cluster's ACME options to the file.
            let Settings { identity_key, socket, .. } = settings;
            settings = self::load_settings(&config)?;
            (settings.identity_key, settings.socket) = (identity_key, socket);
        }
        let signals = self.take_signals()?;
        let Process { runtime, log_level, manager, .. } = self;
        let is_invited_late = has_served && invitation.is_some_and(|invitation| !join::is_for_pods(invitation));
        let start = StartOptions { accept_clock, is_invited_late, listeners };
        let source = ConfigSource { config, log_level, manager };
        let outcome = runtime.block_on(serve(source, settings, start, signals));
        runtime.shutdown_timeout(process::BLOCKING_JOBS_TIMEOUT);
        outcome.map_err(|e| Failure::Failed(e.to_string()))
    }
}

/// Joins the cluster before the first start, using the invitation passed to the command or else the one that `init`
/// saved. A node that was created to join never starts a cluster of its own.
async fn join_if_invited(settings: &Settings, given: Option<&str>) -> Result<(), String> {
    let kept = if given.is_some() { None } else { join::stored_invitation(settings)? };
    let Some(invitation) = given.or(kept.as_deref().map(String::as_str)) else {
        return require_cluster_or_users(settings);
    };
    match join::join(settings, invitation).await {
        Ok(()) => tracing::info!("joined the cluster"),
        // The node joined long ago and has lost its database, and its service unit still names the invitation.
        Err(problem) if knows_its_peers(settings) => {
            tracing::warn!(
                %problem,
                "--join failed, but the node is already a member and will recover its data from its peers"
            );
        }
        Err(problem) if given.is_some() => return Err(format!("--join: {problem}")),
        Err(problem) => {
            return Err(format!(
                "{}: {problem}\n\
                 This node was created to join a cluster, and must run the same release as its members. If its invitation \
                 has expired, run `symbolon node invite` on a member, and start this node once with \
                 --join INVITATION",
                settings.invitation_file().display()
            ));
        }
    }
    join::remove_invitation(settings)
}

/// Refuses a node that was made to join and has lost its invitation, for example when its files were moved: `init`
/// gives every other node a cluster key or users.
fn require_cluster_or_users(settings: &Settings) -> Result<(), String> {
    let knows_cluster = settings.peers_file().exists() || !matches!(load_cluster_file(settings), Ok(None));
    if knows_cluster || !load_users(settings).is_ok_and(|users| users.is_empty()) {
        return Ok(());
    }
    Err(format!(
        "This node has no cluster and no users, so it was probably created to join a cluster. Move its \
         invitation to {}, next to its identity file, or run `symbolon node invite` on a member and \
         start this node once with --join INVITATION",
        settings.invitation_file().display()
    ))
}

/// Warns that an invitation came too late if the node already forms its own cluster. Such a node looks like a member of
/// the inviting cluster, but is not one.
fn warn_of_late_invitation(node: &Node, settings: &Settings) {
    let view = node.handle.view();
    if view.pinned.is_empty() && view.roster.invitation_of(view.identity.node).is_none() {
        tracing::warn!(
            data_dir = %settings.data_dir.display(),
            "--join is ignored, because this node has already run as its own cluster. To join another \
             cluster, stop the node, delete its data directory (all its data is lost), and start it with \
             a new invitation"
        );
    }
}

/// The options with which the `serve` command starts the node.
struct StartOptions {
    accept_clock: bool,
    /// There is an invitation, and the node has served before.
    is_invited_late: bool,
    /// The sockets of the setup page, if there was one.
    listeners: Option<Listeners>,
}

async fn serve(
    source: ConfigSource,
    settings: Settings,
    start: StartOptions,
    Signals { terminate, interrupt, hangup }: Signals,
) -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::start_with_sockets(start.listeners, &settings, production_ports(&settings)?).await?;
    let id = node.handle.view().identity.node;
    let url = node.handle.view().config.issuer.clone();
    tracing::info!(%id, name = settings.node_name, address = %node.address, tls = !settings.plain, %url, "listening");
    if start.is_invited_late {
        warn_of_late_invitation(&node, &settings);
    }
    if start.accept_clock {
        node.handle.accept_clock().await;
        tracing::warn!("--accept-clock: accepted the system clock as correct");
    }
    let manager = source.manager.clone();
    manager.notify_ready();
    let following = task::spawn(manager.clone().report_status_changes(node.handle.clone()));
    let clock_checks = task::spawn(time_sources::verify_clock_periodically(node.handle.clone()));
    let shutdown =
        ShutdownSignals { terminate, interrupt, drain_period: settings.drain, handle: node.handle.clone(), manager };
    let reloads = task::spawn(source.reload_loop(hangup, node.reloader(settings)));
    let stop = node.stop_sender();
    let signals = task::spawn(async move {
        shutdown.wait().await;
        stop.send_replace(true);
    });
    let outcome = node.wait_until_stopped().await;
    for task in [signals, reloads, following, clock_checks] {
        task.abort();
    }
    tracing::info!("stopped");
    Ok(outcome?)
}

/// The signals that end a node, and what the node does before it stops.
struct ShutdownSignals {
    terminate: Signal,
    interrupt: Signal,
    drain_period: Duration,
    handle: Handle,
    manager: ServiceManager,
}

impl ShutdownSignals {
    /// Waits for a signal. After SIGTERM the node still serves for a while, but reports that it is not ready, so that
    /// callers go elsewhere. Another signal ends this grace period.
    async fn wait(mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {
                self.manager.notify_stopping(DRAIN_TIMEOUT);
                return tracing::info!("SIGINT: stopping");
            }
            _ = self.terminate.recv() => {}
        }
        self.manager.notify_stopping(self.drain_period + DRAIN_TIMEOUT);
        self.handle.begin_drain();
        tracing::info!(drain_s = self.drain_period.as_secs(), "SIGTERM: stopping");
        tokio::select! {
            () = tokio::time::sleep(self.drain_period) => {}
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Where the settings of this process come from, and the log level, which belongs to the whole process.
struct ConfigSource {
    config: PathBuf,
    log_level: LogLevel,
    manager: ServiceManager,
}

impl ConfigSource {
    /// Reads the configuration again at each of these signals, and certificates when their files have changed.
    async fn reload_loop(self, mut hangup: Signal, mut reloader: Reloader) {
        loop {
            tokio::select! {
                signal = hangup.recv() => match signal {
                    Some(()) => self.handle_sighup(&mut reloader).await,
                    None => return,
                },
                renewed = reloader.reload_on_renewal(CERTIFICATE_CHECK_INTERVAL) => match renewed {
                    Ok(()) => tracing::info!("loaded the new TLS certificate"),
                    Err(problem) => {
                        tracing::warn!(%problem, "cannot load the new TLS certificate; keeping the previous one");
                    }
                },
            }
        }
    }

    async fn handle_sighup(&self, reloader: &mut Reloader) {
        self.manager.notify_reloading();
        let outcome = self.reload(reloader).await;
        reloader.record_outcome(outcome.is_err());
        self.manager.notify_ready();
        match outcome {
            Ok(()) => tracing::info!("SIGHUP: configuration and certificates were reloaded"),
            Err(problems) => problems
                .lines()
                .for_each(|problem| tracing::error!(%problem, "SIGHUP: reload failed; nothing was changed")),
        }
    }

    async fn reload(&self, reloader: &mut Reloader) -> Result<(), String> {
        let new = load_settings(&self.config).map_err(|failure| failure.message().to_owned())?;
        file_modes::tighten_permissions(&self.config, &new);
        let kept = reloader.reload(&new).await.map_err(|e| e.to_string())?;
        self.log_level.set(&new.log_level);
        for key in kept {
            tracing::warn!(key, "SIGHUP: changing this option requires a restart; the previous value remains in use");
        }
        Ok(())
    }
}
