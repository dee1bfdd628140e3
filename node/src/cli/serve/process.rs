//! The resources of the server process, and the phases before the node runs: setup, and waiting to join.

use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use zeroize::Zeroizing;

use super::pod;
use crate::cli::{Failure, env_var, locate, print};
use symbolon_server::cluster::new_pod::{HealthServer, MemberPod, PodService};
use symbolon_server::config::Settings;
use symbolon_server::http::SetupResponder;
use symbolon_server::net::listeners::Listeners;
use symbolon_server::runtime::systemd::{self, ServiceManager};
use symbolon_server::setup::first_start::{PendingSetup, SetupServer};
use symbolon_server::telemetry::{self, LogLevel};

/// How long a stopped node waits for blocking jobs, such as a backup. One on a hung disk would never end.
pub(super) const BLOCKING_JOBS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an idle blocking thread lives before it exits and frees its allocator's memory.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// Stack of a worker, in bytes.
const STACK_BYTES: usize = 1 << 20;

/// Process-wide resources: threads, log and signals, and the service manager with the socket that it opened.
pub(super) struct Process {
    pub(super) runtime: Runtime,
    pub(super) log_level: LogLevel,
    /// The signals that this process handles, once it waits for setup or for a cluster, or else from the start of the
    /// node. Until then a signal ends the process at once.
    pub(super) signals: Option<Signals>,
    pub(super) manager: ServiceManager,
    pub(super) socket: Option<Arc<TcpListener>>,
}

pub(super) struct Signals {
    pub(super) terminate: Signal,
    pub(super) interrupt: Signal,
    pub(super) hangup: Signal,
}

/// Why the setup page is no longer served.
pub(super) enum SetupEnd {
    /// The form created the node, which is served next on these sockets.
    Completed(Listeners),
    /// A cluster already exists.
    MemberFound(MemberPod),
}

impl Signals {
    pub(super) fn install(runtime: &Runtime) -> Result<Signals, Failure> {
        let _inside = runtime.enter();
        let listen_for = |kind| {
            signal(kind).map_err(|problem| Failure::Failed(format!("cannot install signal handlers: {problem}")))
        };
        let (terminate, interrupt) = (listen_for(SignalKind::terminate())?, listen_for(SignalKind::interrupt())?);
        Ok(Signals { terminate, interrupt, hangup: listen_for(SignalKind::hangup())? })
    }

    /// Runs `work`; `None` if a signal stops the process first.
    async fn unless_stopped<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = std::pin::pin!(work);
        loop {
            tokio::select! {
                biased;
                _ = self.terminate.recv() => return None,
                _ = self.interrupt.recv() => return None,
                _ = self.hangup.recv() => tracing::info!("SIGHUP: nothing to reload before setup"),
                outcome = &mut work => return Some(outcome),
            }
        }
    }
}

impl Process {
    pub(super) fn initialize(settings: &Settings) -> Result<Process, Failure> {
        let log_level = telemetry::start_logging(&settings.log_level, settings.log_json);
        settings.notices.iter().for_each(|notice| tracing::warn!("{notice}"));
        settings.plaintext_warnings().for_each(|warning| tracing::warn!("{warning}"));
        let socket = activated_socket(settings).map_err(Failure::Usage)?;
        let manager = ServiceManager::from_address(env_var("NOTIFY_SOCKET").as_deref())
            .map_err(|problem| Failure::Usage(format!("NOTIFY_SOCKET: {problem}")))?;
        Ok(Process { runtime: new_runtime()?, log_level, signals: None, manager, socket })
    }

    /// Serves the setup page of a new node; `None` if the process has to end. With a `service`, the page closes as soon
    /// as a member responds there, because completing the setup would then create a second cluster.
    pub(super) fn run_setup(
        &mut self,
        mut vacant: PendingSetup,
        config: &Path,
        service: Option<&PodService>,
    ) -> Result<Option<SetupEnd>, Failure> {
        let mut signals = self.take_signals()?;
        vacant.settings.socket.clone_from(&self.socket);
        let end = self.runtime.block_on(async {
            let open =
                vacant.open(SetupResponder::new, SetupResponder::for_health_checks).await.map_err(Failure::Failed)?;
            print_setup_link(&open, config.parent().unwrap_or(config))?;
            self.manager.notify_awaiting_setup();
            let member = async {
                match service {
                    Some(service) => pod::wait_for_member(service).await,
                    None => std::future::pending().await,
                }
            };
            let end = async {
                tokio::select! {
                    biased;
                    listeners = open.wait_for_setup() => SetupEnd::Completed(listeners),
                    member = member => SetupEnd::MemberFound(member),
                }
            };
            Ok::<_, Failure>(signals.unless_stopped(end).await)
        })?;
        if let Some(SetupEnd::MemberFound(_)) = end {
            // Dropping the runtime closes the page's sockets, waits for a form that is being processed, and unlocks the
            // directory.
            let runtime = new_runtime()?;
            signals = Signals::install(&runtime)?;
            self.runtime = runtime;
        }
        self.signals = Some(signals);
        Ok(end)
    }

    /// Runs `work` while health checks report that the node is waiting to join; `None` if the process has to end.
    pub(super) fn run_while_joining<T>(
        &mut self,
        settings: &Settings,
        work: impl Future<Output = T>,
    ) -> Result<Option<T>, Failure> {
        let mut signals = self.take_signals()?;
        let outcome = self.runtime.block_on(async {
            let health = HealthServer::start(settings).await.map_err(|e| Failure::Failed(e.to_string()))?;
            let outcome = signals.unless_stopped(work).await;
            if let Some(health) = health {
                health.stop().await;
            }
            Ok(outcome)
        });
        self.signals = Some(signals);
        outcome
    }

    /// The signal handlers, which are installed on first use.
    pub(super) fn take_signals(&mut self) -> Result<Signals, Failure> {
        self.signals.take().map_or_else(|| Signals::install(&self.runtime), Ok)
    }
}

/// Each user of blocking threads limits its own jobs. The runtime's default limit far exceeds their sum, so a job never
/// waits for one of another kind.
fn new_runtime() -> Result<Runtime, Failure> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_keep_alive(KEEP_ALIVE)
        .thread_stack_size(STACK_BYTES)
        .build()
        .map_err(|e| Failure::Failed(format!("cannot start the async runtime: {e}")))
}

/// Prints the link to the setup page, and logs it too, for operators who see only the log.
fn print_setup_link(open: &SetupServer, dir: &Path) -> Result<(), Failure> {
    let (dir, link, another) = (dir.display(), &*open.link, locate::setup_link_command(dir));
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
fn activated_socket(settings: &Settings) -> Result<Option<Arc<TcpListener>>, String> {
    let Some(socket) = systemd::take_activated_socket()? else { return Ok(None) };
    let address = socket
        .local_addr()
        .map_err(|problem| format!("cannot read the address of the service manager's socket: {problem}"))?;
    if !systemd::reaches_socket(settings.listen, address) {
        let listen = settings.listen;
        tracing::warn!(
            %address,
            %listen,
            "the service manager's socket does not match http.listen, which local commands use to reach the node"
        );
    }
    Ok(Some(Arc::new(socket)))
}
