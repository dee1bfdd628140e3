//! Divides the process's limit on open files among the node's ports. A node without a free file descriptor could
//! neither connect to its peers nor reopen its database.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::acme::HTTP01_CONNECTIONS;
use crate::cluster::link::MAX_HANDSHAKES;
use crate::config::Settings;
use crate::net::listeners::MAX_HEALTH_CONNECTIONS;

/// File descriptors that client connections cannot use. The database, connections to peers and the runtime need them.
const RESERVED_DESCRIPTORS: usize = 64;
/// With fewer connections on the main port, which peers and commands share, a node cannot work.
const MIN_HTTP_CONNECTIONS: usize = 32;

/// The maximum number of connections to each port of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionBudget {
    pub http: usize,
    pub ldap: usize,
}

impl ConnectionBudget {
    /// Raises the soft limit on open files to the hard one, and reduces all ports in proportion if that is too low.
    ///
    /// # Errors
    /// If too few connections would remain.
    pub fn reserve(settings: &Settings) -> Result<ConnectionBudget, String> {
        let maximum = getrlimit(Resource::Nofile).maximum;
        // Some systems refuse their own hard limit. The soft one then applies.
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap_or_default();
        let limit = getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok());
        ConnectionBudget::within(settings, limit.unwrap_or(usize::MAX))
    }

    fn within(settings: &Settings, open_files: usize) -> Result<ConnectionBudget, String> {
        let fixed = RESERVED_DESCRIPTORS
            + settings.link.listen.map_or(0, |_| MAX_HANDSHAKES)
            + settings.health_listen.map_or(0, |_| MAX_HEALTH_CONNECTIONS)
            + settings.acme.http_listen.map_or(0, |_| HTTP01_CONNECTIONS);
        let http_ports = 1 + usize::from(settings.mtls_listen.is_some());
        let wanted = http_ports * settings.connections + settings.ldap.port_count() * settings.ldap.connections;

        let room = open_files.saturating_sub(fixed).min(wanted);
        let share = |connections: usize| connections * room / wanted;
        let budget =
            ConnectionBudget { http: share(settings.connections), ldap: share(settings.ldap.connections).max(1) };
        if budget.http < MIN_HTTP_CONNECTIONS.min(settings.connections) {
            return Err(format!(
                "the limit of {open_files} open files leaves too few connections: raise the hard limit (ulimit -Hn) to {}",
                fixed + wanted
            ));
        }
        Ok(budget)
    }

    /// Describes the reduction, if the settings ask for more.
    pub fn shortage(self, settings: &Settings) -> Option<String> {
        (self.http < settings.connections).then(|| {
            format!(
                "the hard limit on open files (ulimit -Hn) reduces limits.connections from {} to {}, and \
                 ldap.connections in proportion",
                settings.connections, self.http
            )
        })
    }
}
