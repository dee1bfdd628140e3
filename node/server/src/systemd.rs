//! Integrates the node with systemd through socket activation and `sd_notify` status messages. Without a service
//! manager, nothing is sent.

use std::io;
use std::net::{SocketAddr, TcpListener};
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as UnixAddr, UnixDatagram};
use std::sync::Arc;
use std::time::Duration;

use listenfd::ListenFd;
use rustix::time::{ClockId, clock_gettime};
use symbolon_base::runtime::handle::Handle;

/// The state of the node is checked for changes this often.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// The last writes, and the end of the process, may take this long.
const STOP_TIMEOUT_MARGIN: Duration = Duration::from_secs(20);

/// The socket for notifying the service manager, if there is one.
#[derive(Clone)]
pub struct ServiceManager(Option<Arc<(UnixDatagram, UnixAddr)>>);

impl ServiceManager {
    /// The service manager that listens at this address: a path, or a name behind `@` in the abstract namespace. Without an address, nothing is
    /// sent.
    ///
    /// # Errors
    /// The address is invalid, or no socket can be opened.
    pub fn from_address(address: Option<&str>) -> io::Result<ServiceManager> {
        let Some(address) = address else { return Ok(ServiceManager(None)) };
        let to = match address.strip_prefix('@') {
            #[cfg(target_os = "linux")]
            Some(name) => UnixAddr::from_abstract_name(name)?,
            #[cfg(not(target_os = "linux"))]
            Some(_) => return Err(io::Error::new(io::ErrorKind::Unsupported, "abstract sockets require Linux")),
            None => UnixAddr::from_pathname(address)?,
        };
        let socket = UnixDatagram::unbound()?;
        // If the manager does not read, messages are dropped, so that the node never waits for it.
        socket.set_nonblocking(true)?;
        Ok(ServiceManager(Some(Arc::new((socket, to)))))
    }

    /// Notifies systemd that the process is serving the setup page of a new node.
    pub fn notify_awaiting_setup(&self) {
        self.notify("READY=1\nSTATUS=not set up yet: open the link that `symbolon setup` prints");
    }

    /// Notifies systemd that the node is serving requests.
    pub fn notify_ready(&self) {
        self.notify("READY=1");
    }

    /// Notifies systemd that the node is reloading its configuration, until [`ServiceManager::notify_ready`] is called.
    pub fn notify_reloading(&self) {
        let now = clock_gettime(ClockId::Monotonic);
        self.notify(&format!("RELOADING=1\nMONOTONIC_USEC={}", now.tv_sec * 1_000_000 + now.tv_nsec / 1000));
    }

    /// Notifies systemd that the node will stop within about this time.
    pub fn notify_stopping(&self, within: Duration) {
        self.notify(&format!("STOPPING=1\nEXTEND_TIMEOUT_USEC={}", (within + STOP_TIMEOUT_MARGIN).as_micros()));
    }

    /// Sends systemd a one-line status of the node whenever the status changes. `systemctl status` shows the line.
    pub async fn report_status_changes(self, handle: Handle) {
        let mut last_sent = String::new();
        while self.0.is_some() {
            let line = status_line(&handle);
            if line != last_sent {
                self.notify(&format!("STATUS={line}"));
                last_sent = line;
            }
            tokio::time::sleep(STATUS_INTERVAL).await;
        }
    }

    fn notify(&self, message: &str) {
        let Some(target) = &self.0 else { return };
        if let Err(problem) = target.0.send_to_addr(message.as_bytes(), &target.1) {
            tracing::debug!(%problem, "cannot notify the service manager");
        }
    }
}

/// The state of the node in one line, for `systemctl status`.
fn status_line(handle: &Handle) -> String {
    let view = handle.view();
    let list = |found: &[(&'static str, String)]| {
        let items = found.iter().map(|(name, detail)| format!("{name} ({detail})"));
        // In the notification protocol, a newline would start another variable.
        items.collect::<Vec<_>>().join("; ").replace('\n', " ")
    };
    let mut line = match handle.not_ready_reasons() {
        reasons if reasons.is_empty() => "ready".to_owned(),
        reasons => format!("not ready: {}", list(&reasons)),
    };
    if !view.readiness.alarms.is_empty() {
        line += &format!("; ALARM: {}", list(&view.readiness.alarms));
    }
    line
}

/// Takes the socket that the service manager opened for this process, if any. This function is called once, before
/// there are threads, since it unsets the environment variables that name the socket.
///
/// # Errors
/// A message: there are several sockets, or the socket is not a TCP socket.
pub fn take_activated_socket() -> Result<Option<TcpListener>, String> {
    let mut inherited = ListenFd::from_env();
    if inherited.len() > 1 {
        return Err(format!(
            "the socket unit opens {} sockets, but a node accepts only one, for http.listen: keep a single \
             ListenStream",
            inherited.len()
        ));
    }
    inherited
        .take_tcp_listener(0)
        .map_err(|problem| format!("cannot use the socket passed by the service manager: {problem}"))
}

/// Whether callers who connect to the address `listen` reach this socket.
pub fn reaches_socket(listen: SocketAddr, socket: SocketAddr) -> bool {
    let ip_matches = socket.ip().is_unspecified() || socket.ip().to_canonical() == listen.ip().to_canonical();
    listen.port() == socket.port() && (ip_matches || listen.ip().is_unspecified())
}
