//! The LDAP server: accepts connections, secures them with TLS, and passes their requests to the core, which makes all
//! decisions about entries and binds.

mod connection;
pub mod request;
mod response;
mod search;
mod tag;

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use symbolon_core::apps::ldap::{Bind, Binding, LdapIndex, LdapResult, check_available};
use symbolon_core::state::View;
use tokio::sync::{Mutex, Semaphore, watch};

use self::connection::Connection;
use crate::callers::TrustedProxies;
use crate::config::{LdapSettings, Settings};
use crate::net::connection_limits::ConnectionLimits;
use crate::net::server::{ACCEPT_RETRY_DELAY, DRAIN_TIMEOUT, Listen, ListenError, listen};
use crate::pki::tls::{self, ServerTls};
use crate::ports::{BlockingPool, BoxFuture, Clock, Workload};
use crate::runtime::handle::Handle;
use crate::runtime::shutdown::{StopGuard, wait_for_stop};
use crate::runtime::task;
use crate::telemetry::Metrics;

/// One in this many connections is never used to wait for a password hash, so that app passwords and searches work
/// during a flood of failed binds.
const RESERVED_CONNECTION_DIVISOR: usize = 4;
/// Those requests are quick, so they never need more reserved connections than this.
const MAX_RESERVED: usize = 32;

/// Decides binds, with the node's rate limits and audit log.
pub trait Authenticate: Send + Sync {
    /// Checks a bind from this address.
    fn bind(self: Arc<Self>, caller: IpAddr, bind: Bind) -> BoxFuture<Result<Binding, LdapResult>>;
}

/// The parts of the node that the LDAP server uses.
pub struct Backend {
    pub handle: Handle,
    pub clock: Arc<dyn Clock>,
    pub meters: Arc<Metrics>,
    pub blocking_pool: Arc<dyn BlockingPool>,
    pub callers: Arc<TrustedProxies>,
    /// The TLS configuration of `http.listen`, whose certificates this server presents.
    pub tls: Option<Arc<ArcSwap<ServerTls>>>,
    pub authenticator: Arc<dyn Authenticate>,
}

/// When the connections of a port begin to use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsMode {
    /// At once (LDAPS).
    Implicit,
    /// After a StartTLS request.
    StartTls,
}

type ListenerTask = Box<dyn FnOnce(Arc<LdapService>, watch::Receiver<bool>) -> BoxFuture<()> + Send + Sync>;

/// An LDAP server whose sockets are open. By default it has none.
#[derive(Default)]
pub struct LdapServer {
    settings: LdapSettings,
    ports: Vec<ListenerTask>,
}

impl LdapServer {
    /// A server without ports.
    pub fn new(settings: LdapSettings) -> LdapServer {
        LdapServer { settings, ports: Vec::new() }
    }

    /// Opens the configured ports.
    ///
    /// # Errors
    /// An address is in use, or does not belong to this machine.
    pub async fn open(settings: &Settings) -> Result<LdapServer, ListenError> {
        let mut server = LdapServer::new(settings.ldap.clone());
        if let Some(address) = settings.ldap.listen {
            server = server.with_port(listen("ldap.listen", address).await?, TlsMode::Implicit);
        }
        if let Some(address) = settings.ldap.starttls_listen {
            server = server.with_port(listen("ldap.starttls_listen", address).await?, TlsMode::StartTls);
        }
        Ok(server)
    }

    /// Adds a port.
    #[must_use]
    pub fn with_port(mut self, listener: impl Listen, mode: TlsMode) -> LdapServer {
        self.ports.push(Box::new(move |service, stop| Box::pin(accept_connections(listener, mode, service, stop))));
        self
    }

    /// Serves until `stop` becomes true, then gives operations in progress up to [`DRAIN_TIMEOUT`] to finish.
    pub fn run(self, backend: Backend, stop: watch::Receiver<bool>) -> BoxFuture<()> {
        let LdapServer { settings, ports } = self;
        let tls = backend.tls.clone().filter(|_| !ports.is_empty());
        let tls = tls.map(|node| tls::ldap_server_config(node, settings.allow_tls12));
        let reserved = (settings.connections / RESERVED_CONNECTION_DIVISOR).min(MAX_RESERVED);
        let password_binds = Semaphore::new(settings.connections - reserved);
        let service = Arc::new(LdapService {
            backend,
            settings,
            tls,
            password_binds,
            index: Arc::default(),
            index_update_lock: Mutex::new(()),
        });
        ports.into_iter().fold(Box::pin(std::future::ready(())), |others, port| {
            let port = port(service.clone(), stop.clone());
            Box::pin(async move {
                tokio::join!(others, port);
            })
        })
    }
}

/// What all connections share.
struct LdapService {
    backend: Backend,
    settings: LdapSettings,
    /// `None` if the node has no certificate.
    tls: Option<Arc<ServerConfig>>,
    /// A permit for each pending bind with an account password.
    password_binds: Semaphore,
    index: Arc<ArcSwap<LdapIndex>>,
    /// Held while the index is updated.
    index_update_lock: Mutex<()>,
}

impl LdapService {
    fn view(&self) -> Arc<View> {
        self.backend.handle.view().clone()
    }

    /// Checks that this node may answer now.
    fn check_available(&self) -> Result<(), LdapResult> {
        check_available(&self.view(), self.backend.clock.now())
    }

    /// The current view and its index. Anonymous connections read no users, so they never cause an update.
    async fn snapshot(&self, binding: Option<&Binding>) -> Result<(Arc<View>, Arc<LdapIndex>), LdapResult> {
        let (view, index) = (self.view(), self.index.load_full());
        if binding.is_none() || index.is_current(&view) {
            return Ok((view, index));
        }
        let _indexing = self.index_update_lock.lock().await;
        // The state may have changed while this task waited for the lock.
        let (view, shared) = (self.view(), self.index.clone());
        let update = move || {
            let index = Arc::new(shared.load().updated(&view));
            shared.store(index.clone());
            (view, index)
        };
        self.backend.blocking_pool.compute_as(Workload::LdapIndex, update).await.ok_or(LdapResult::UNAVAILABLE)
    }
}

async fn accept_connections(
    listener: impl Listen,
    mode: TlsMode,
    service: Arc<LdapService>,
    mut stop: watch::Receiver<bool>,
) {
    let (limits, connections) = (ConnectionLimits::new(service.settings.connections), StopGuard::new());
    let accepting = async {
        loop {
            let (stream, peer) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(problem) => {
                    tracing::warn!(%problem, "cannot accept an LDAP connection");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                }
            };
            match limits.acquire(peer.ip()).await {
                Some(slot) => {
                    let (service, stop) = (service.clone(), connections.signal());
                    task::spawn(Connection::serve(service, (Box::new(stream), peer), mode, slot, stop));
                }
                None => tracing::debug!(%peer, "LDAP connection rejected: ldap.connections is reached"),
            }
        }
    };
    tokio::select! {
        biased;
        () = wait_for_stop(&mut stop) => {}
        () = accepting => {}
    }
    drop((listener, connections));
    if tokio::time::timeout(DRAIN_TIMEOUT, limits.wait_until_empty()).await.is_err() {
        tracing::warn!("some LDAP operations did not finish before the shutdown timeout and were aborted");
    }
}
