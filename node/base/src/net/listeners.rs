//! Keeps listening sockets open while one server replaces another, as when a new node switches from its setup page to
//! normal operation.

use std::sync::Arc;

use tokio::net::TcpListener;

use crate::config::Settings;
use crate::net::server::{ListenError, listen};

/// The maximum number of concurrent connections to the health check port (`health.listen`).
pub const MAX_HEALTH_CONNECTIONS: usize = 32;

/// Listening sockets that the next server can take over.
#[derive(Clone)]
pub struct Listeners {
    /// The socket of `http.listen`.
    pub callers: Arc<TcpListener>,
    /// The socket of health.listen, for health checks and monitoring.
    pub health: Option<Arc<TcpListener>>,
}

impl Listeners {
    /// Opens the sockets. If the service manager opened one, it is used instead of that of http.listen.
    ///
    /// # Errors
    /// An address is in use, or does not belong to this machine.
    pub async fn open(settings: &Settings) -> Result<Listeners, ListenError> {
        let callers = match &settings.socket {
            Some(socket) => adopt_socket(socket).map_err(|source| {
                let address = settings.listen;
                ListenError::Other { key: "http.listen", address, source }
            })?,
            None => listen("http.listen", settings.listen).await?,
        };
        let health = match settings.health_listen {
            Some(address) => Some(Arc::new(listen("health.listen", address).await?)),
            None => None,
        };
        Ok(Listeners { callers: Arc::new(callers), health })
    }
}

/// Listens on a copy of the socket. The socket itself stays open when the listener is closed, so that callers wait for the next process.
fn adopt_socket(socket: &std::net::TcpListener) -> std::io::Result<TcpListener> {
    let own = socket.try_clone()?;
    // Tokio requires a non-blocking socket, and the service manager may pass a blocking one.
    own.set_nonblocking(true)?;
    TcpListener::from_std(own)
}
