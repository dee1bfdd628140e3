//! `symbolon serve`: runs the production node until a signal stops it.

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use zeroize::Zeroizing;

use super::place::{self, ServeTarget};
use super::{Failure, identity, init, print, variable};
use symbolon_server::cluster::join;
use symbolon_server::config::Settings;
use symbolon_server::http::SetupResponder;
use symbolon_server::net::listeners::Listeners;
use symbolon_server::net::server::DRAIN;
use symbolon_server::runtime::handle::Handle;
use symbolon_server::runtime::node::{Node, Reloader, cluster, knows_its_peers, production, users};
use symbolon_server::runtime::systemd::{self, Manager};
use symbolon_server::runtime::task;
use symbolon_server::setup::first_start::{self, CONFIG, NodeDirectory, PendingSetup, SetupServer};
use symbolon_server::telemetry::{self, LogLevel};

/// The variable that holds an invitation.
const INVITATION: &str = "SYMBOLON_JOIN";
/// The variable that sets http.listen.
const LISTEN: &str = "SYMBOLON_HTTP__LISTEN";
/// Blocking threads beside those for password hashes, for the file system calls of the runtime.
const SPARE_BLOCKING_THREADS: usize = 2;
/// How long an idle blocking thread lives before it exits and frees its allocator's memory.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// How often the certificate files are checked for changes.
const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(60);
/// Stack of a worker, in bytes.
const STACK_BYTES: usize = 1 << 20;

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
    let invitation = args.join.or_else(|| variable(INVITATION));
    let (config, vacant) = match place::of_server(args.config, args.dir)? {
        ServeTarget::File(config) => (config, None),
        ServeTarget::Home(dir) => {
            match first_start::look_at(&dir, environment(&dir, args.listen)?).map_err(Failure::Usage)? {
                NodeDirectory::Node => (dir.join(CONFIG), None),
                NodeDirectory::Vacant(vacant) => (dir.join(CONFIG), Some(vacant)),
            }
        }
    };
    let settings = || settings(&config).and_then(identity::unlocked);
    let Some(vacant) = vacant else {
        let settings = settings()?;
        let process = Process::begin(&settings)?;
        return process.serve(config, settings, None, args.accept_clock, invitation.as_deref());
    };
    let mut process = Process::begin(&vacant.settings)?;
    let invitation = match invitation {
        Some(invitation) => prepare_to_join(&vacant, &invitation)?.then_some(invitation),
        None => None,
    };
    let listeners = match invitation {
        Some(_) => None,
        None => match process.set_up(*vacant, &config)? {
            Some(listeners) => Some(listeners),
            None => return Ok(()),
        },
    };
    let settings = settings()?;
    process.serve(config, settings, listeners, args.accept_clock, invitation.as_deref())
}

/// The settings of the node in this process. Only the environment of this process counts.
fn settings(config: &Path) -> Result<Settings, Failure> {
    super::settings_in(config, super::environment()?)
}

/// The environment variables for a node in this directory. `listen` is added for a new node, unless a variable sets that address.
fn environment(dir: &Path, listen: Option<SocketAddr>) -> Result<Vec<(String, String)>, Failure> {
    let mut environment = super::environment()?;
    if let Some(listen) = listen.filter(|_| !dir.join(CONFIG).exists())
        && environment.iter().all(|(name, _)| name != LISTEN)
    {
        environment.push((LISTEN.to_owned(), listen.to_string()));
    }
    Ok(environment)
}

/// Makes a node as `init --join` does. Returns false for the first of all pods, if there is no member yet that it could
/// ask: that pod starts the cluster.
fn prepare_to_join(vacant: &PendingSetup, invitation: &str) -> Result<bool, Failure> {
    let unread = "--join: invalid invitation: run `symbolon node invite` on a member to create one";
    let member = join::member(invitation).ok_or_else(|| Failure::Usage(unread.to_owned()))?;
    let (cluster, issuer) = match init::terms(&member) {
        Ok(terms) => terms,
        Err(problem) if join::is_for_pods(invitation) && vacant.settings.node_name.ends_with("-0") => {
            tracing::info!(problem, "no member is reachable and this is the first pod, so it is waiting for setup");
            return Ok(false);
        }
        Err(problem) => return Err(Failure::Failed(format!("--join: {problem}"))),
    };
    vacant.join(&cluster, &issuer, invitation).map_err(Failure::Failed)?;
    Ok(true)
}

/// Process-wide resources: threads, log and signals, and the service manager with the socket that it opened.
struct Process {
    runtime: Runtime,
    log_level: LogLevel,
    /// The signals that this process handles, from the setup page on, or else from the start of the node. Until then a signal ends the process at
    /// once.
    signals: Option<Signals>,
    manager: Manager,
    socket: Option<Arc<TcpListener>>,
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
}

impl Signals {
    fn begin(runtime: &Runtime) -> Result<Signals, Failure> {
        let _inside = runtime.enter();
        let hear = |kind| {
            signal(kind).map_err(|problem| Failure::Failed(format!("cannot install signal handlers: {problem}")))
        };
        let (terminate, interrupt) = (hear(SignalKind::terminate())?, hear(SignalKind::interrupt())?);
        Ok(Signals { terminate, interrupt, hangup: hear(SignalKind::hangup())? })
    }
}

impl Process {
    fn begin(settings: &Settings) -> Result<Process, Failure> {
        let log_level = telemetry::start_logging(&settings.log_level, settings.log_json);
        settings.notices.iter().for_each(|notice| tracing::warn!("{notice}"));
        settings.plaintext_warnings().for_each(|warning| tracing::warn!("{warning}"));
        let socket = opened_socket(settings).map_err(Failure::Usage)?;
        let manager = Manager::at(variable("NOTIFY_SOCKET").as_deref())
            .map_err(|problem| Failure::Usage(format!("NOTIFY_SOCKET: {problem}")))?;
        let failed = |e: std::io::Error| Failure::Failed(format!("cannot start the async runtime: {e}"));
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .max_blocking_threads(settings.password_hashes + SPARE_BLOCKING_THREADS)
            .thread_keep_alive(KEEP_ALIVE)
            .thread_stack_size(STACK_BYTES)
            .build()
            .map_err(failed)?;
        Ok(Process { runtime, log_level, signals: None, manager, socket })
    }

    /// Serves the setup page of a new node. Returns the sockets, on which the node is served next, or `None` if the
    /// process has to end.
    fn set_up(&mut self, mut vacant: PendingSetup, config: &Path) -> Result<Option<Listeners>, Failure> {
        let Process { runtime, manager, socket, signals, .. } = self;
        let signals = signals.insert(Signals::begin(runtime)?);
        vacant.settings.socket.clone_from(socket);
        runtime.block_on(async {
            let open =
                vacant.open(SetupResponder::new, SetupResponder::for_health_checks).await.map_err(Failure::Failed)?;
            announce(&open, config.parent().unwrap_or(config))?;
            manager.waiting();
            let mut made = std::pin::pin!(open.made());
            loop {
                tokio::select! {
                    listeners = &mut made => return Ok(Some(listeners)),
                    _ = signals.terminate.recv() => return Ok(None),
                    _ = signals.interrupt.recv() => return Ok(None),
                    _ = signals.hangup.recv() => tracing::info!("SIGHUP: nothing to reload before setup"),
                }
            }
        })
    }

    fn serve(
        self,
        config: PathBuf,
        mut settings: Settings,
        listeners: Option<Listeners>,
        accept_clock: bool,
        invitation: Option<&str>,
    ) -> Result<(), Failure> {
        let Process { runtime, log_level, signals, manager, socket } = self;
        settings.socket = socket;
        // A node with a database was a member before, or began a cluster.
        let has_served = settings.database().exists();
        if !has_served {
            runtime.block_on(enter(&settings, invitation)).map_err(Failure::Failed)?;
        }
        let signals = signals.map_or_else(|| Signals::begin(&runtime), Ok)?;
        let is_invited_late = has_served && invitation.is_some_and(|invitation| !join::is_for_pods(invitation));
        let start = StartOptions { accept_clock, is_invited_late, listeners };
        let source = Source { config, log_level, manager };
        runtime.block_on(serve(source, settings, start, signals)).map_err(|e| Failure::Failed(e.to_string()))
    }
}

/// Prints the link to the setup page, and logs it too, for operators who see only the log.
fn announce(open: &SetupServer, dir: &Path) -> Result<(), Failure> {
    let (dir, link, another) = (dir.display(), &*open.link, place::command_for_link(dir));
    let elsewhere = match &open.here {
        Some(here) => format!("If that address does not point to this host yet, replace it with {here}.\n"),
        None if open.is_anywhere => {
            "To open the link on another computer, replace localhost with this host's name.\n".into()
        }
        None => String::new(),
    };
    let warning = match open.warns {
        true => {
            "Your browser will show a warning, because the certificate is signed by a private CA. Accept \
             it to continue.\n"
        }
        false => "",
    };
    tracing::info!(%dir, link, "the node is not set up yet: open the link within an hour");
    print(&Zeroizing::new(format!(
        "The node in {dir} is not set up yet. Open this link within an hour to set it up:\n\n  {link}\n\n\
         {elsewhere}{warning}To get a new link, run `{another}`.\n"
    )))
}

/// The socket of http.listen, if the service manager opened it.
fn opened_socket(settings: &Settings) -> Result<Option<Arc<TcpListener>>, String> {
    let Some(socket) = systemd::socket()? else { return Ok(None) };
    let address = socket
        .local_addr()
        .map_err(|problem| format!("cannot read the address of the service manager's socket: {problem}"))?;
    if !systemd::leads_to(settings.listen, address) {
        let listen = settings.listen;
        tracing::warn!(
            %address,
            %listen,
            "the service manager's socket does not match http.listen, which local commands use to reach the node"
        );
    }
    Ok(Some(Arc::new(socket)))
}

/// Joins before the first start, if somebody invited this node: with the invitation given to the command, or else with
/// the one that `init` saved. A node that was made to join never begins a cluster of its own.
async fn enter(settings: &Settings, given: Option<&str>) -> Result<(), String> {
    let kept = if given.is_some() { None } else { join::kept_invitation(settings)? };
    let Some(invitation) = given.or(kept.as_deref().map(String::as_str)) else { return check_belongs(settings) };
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
                 This node was created to join a cluster, and cannot start on its own. If its invitation \
                 has expired, run `symbolon node invite` on a member, and start this node once with \
                 --join INVITATION",
                settings.invitation_file().display()
            ));
        }
    }
    join::forget_invitation(settings)
}

/// Refuses a node that was made to join and has lost its invitation, for example when its files were moved: `init`
/// gives every other node a cluster key or users.
fn check_belongs(settings: &Settings) -> Result<(), String> {
    let knows_cluster = settings.peers_file().exists() || !matches!(cluster(settings), Ok(None));
    if knows_cluster || !users(settings).is_ok_and(|users| users.is_empty()) {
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
fn tell_of_late_invitation(node: &Node, settings: &Settings) {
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
    source: Source,
    settings: Settings,
    start: StartOptions,
    Signals { terminate, interrupt, hangup }: Signals,
) -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::start_at(start.listeners, &settings, production(&settings)?).await?;
    let id = node.handle.view().identity.node;
    tracing::info!(%id, name = settings.node_name, address = %node.address, tls = !settings.plain, "listening");
    if start.is_invited_late {
        tell_of_late_invitation(&node, &settings);
    }
    if start.accept_clock {
        node.handle.accept_clock().await;
        tracing::warn!("--accept-clock: accepted the system clock as correct");
    }
    let manager = source.manager.clone();
    manager.ready();
    let following = task::spawn(manager.clone().follow(node.handle.clone()));
    let farewell = Farewell { terminate, interrupt, drain: settings.drain, handle: node.handle.clone(), manager };
    let reloads = task::spawn(source.reload_at(hangup, node.reloader(settings)));
    let stop = node.stopper();
    let signals = task::spawn(async move {
        farewell.said().await;
        stop.send_replace(true);
    });
    let outcome = node.ended().await;
    for task in [signals, reloads, following] {
        task.abort();
    }
    tracing::info!("stopped");
    Ok(outcome?)
}

/// The signals that end a node, and what the node does before it stops.
struct Farewell {
    terminate: Signal,
    interrupt: Signal,
    drain: Duration,
    handle: Handle,
    manager: Manager,
}

impl Farewell {
    /// Waits for a signal. After SIGTERM the node still serves for a while, but reports that it is not ready, so that
    /// callers go elsewhere. Another signal ends this grace period.
    async fn said(mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {
                self.manager.stopping(DRAIN);
                return tracing::info!("SIGINT: stopping");
            }
            _ = self.terminate.recv() => {}
        }
        self.manager.stopping(self.drain + DRAIN);
        self.handle.leave();
        tracing::info!(drain_s = self.drain.as_secs(), "SIGTERM: stopping");
        tokio::select! {
            () = tokio::time::sleep(self.drain) => {}
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Where the settings of this process come from, and the log level, which belongs to the whole process.
struct Source {
    config: PathBuf,
    log_level: LogLevel,
    manager: Manager,
}

impl Source {
    /// Reads the configuration again at each of these signals, and certificates when their files have changed.
    async fn reload_at(self, mut hangup: Signal, mut reloader: Reloader) {
        loop {
            tokio::select! {
                signal = hangup.recv() => match signal {
                    Some(()) => self.hang_up(&mut reloader).await,
                    None => return,
                },
                renewed = reloader.renewed(CERTIFICATE_INTERVAL) => match renewed {
                    Ok(()) => tracing::info!("loaded the new TLS certificate"),
                    Err(problem) => {
                        tracing::warn!(%problem, "cannot load the new TLS certificate; keeping the previous one");
                    }
                },
            }
        }
    }

    async fn hang_up(&self, reloader: &mut Reloader) {
        self.manager.reloading();
        let outcome = self.reload(reloader).await;
        self.manager.ready();
        match outcome {
            Ok(()) => tracing::info!("SIGHUP: configuration and certificates were reloaded"),
            Err(problems) => problems
                .lines()
                .for_each(|problem| tracing::error!(%problem, "SIGHUP: reload failed; nothing was changed")),
        }
    }

    async fn reload(&self, reloader: &mut Reloader) -> Result<(), String> {
        let new = settings(&self.config).map_err(|failure| failure.message().to_owned())?;
        let kept = reloader.reload(&new).await.map_err(|e| e.to_string())?;
        self.log_level.set(&new.log_level);
        for key in kept {
            tracing::warn!(key, "SIGHUP: changing this option requires a restart; the previous value remains in use");
        }
        Ok(())
    }
}
