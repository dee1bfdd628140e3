//! Selects loopback ports for live nodes: free ones, or those that the user specified. If a port is in use, the error
//! names the process that owns it; that process is not stopped.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Result, bail};

use super::proc;

/// The ports on which nodes listen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortSelection {
    /// Free ports that the system uses for no outgoing connection, so that a node which was down finds its port still
    /// free.
    Auto,
    /// Consecutive ports, one for each node, beginning with this one.
    From(u16),
}

impl std::str::FromStr for PortSelection {
    type Err = String;

    fn from_str(text: &str) -> Result<PortSelection, String> {
        match text {
            "auto" => Ok(PortSelection::Auto),
            number => match number.parse() {
                Ok(port @ 1024..=u16::MAX) => Ok(PortSelection::From(port)),
                Ok(_) | Err(_) => Err("expected `auto` or the first node's port (1024 or higher)".into()),
            },
        }
    }
}

impl PortSelection {
    /// Finds one free port on loopback.
    ///
    /// # Errors
    /// No port is free below the range for outgoing connections.
    pub(crate) fn find_free_port() -> Result<u16> {
        Ok(PortSelection::Auto.find_free_ports(1)?[0])
    }

    /// Finds `count` ports that are free now. They are not reserved, so another process may still take one.
    pub(super) fn find_free_ports(self, count: usize) -> Result<Vec<u16>> {
        match self {
            PortSelection::Auto => {
                let listeners: Vec<_> = candidate_ports().filter_map(try_bind).take(count).collect();
                if listeners.len() < count {
                    bail!(
                        "{count} ports are required, but only {} are free below the ephemeral port range",
                        listeners.len()
                    );
                }
                listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
            }
            PortSelection::From(first) => {
                let ports: Vec<u16> = (0..count).map_while(|n| first.checked_add(u16::try_from(n).ok()?)).collect();
                if ports.len() < count {
                    bail!(
                        "{count} ports starting at {first} exceed the port range; choose a lower port with --ports"
                    );
                }
                let busy: Vec<String> = ports.iter().filter_map(|port| describe_conflict(*port)).collect();
                if !busy.is_empty() {
                    bail!(
                        "{}\nstop the process that uses the port, or select free ports with --ports auto",
                        busy.join("\n")
                    );
                }
                Ok(ports)
            }
        }
    }
}

/// The lowest port that is tried.
const MIN_PORT: u32 = 10_240;
/// How far apart two processes with successive ids begin to search for free ports.
const PORT_STRIDE: u32 = 67;
/// The first port of outgoing connections, if the system does not report its range.
const DEFAULT_EPHEMERAL_START: u32 = 32_768;

/// The ports to try, in an order that depends on the id of this process.
fn candidate_ports() -> impl Iterator<Item = u16> {
    static PORTS_TRIED: AtomicU32 = AtomicU32::new(0);
    let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok();
    let first =
        range.and_then(|range| range.split_whitespace().next()?.parse().ok()).unwrap_or(DEFAULT_EPHEMERAL_START);
    let count = first.saturating_sub(MIN_PORT).min(u32::from(u16::MAX) - MIN_PORT);
    let begin = std::process::id().wrapping_mul(PORT_STRIDE);
    (0..count).map_while(move |_| {
        let offset = begin.wrapping_add(PORTS_TRIED.fetch_add(1, Ordering::Relaxed)) % count;
        u16::try_from(MIN_PORT + offset).ok()
    })
}

fn try_bind(port: u16) -> Option<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()
}

/// Describes which process has the port, if it is in use.
fn describe_conflict(port: u16) -> Option<String> {
    let error = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).err()?;
    Some(match proc::port_owner(port) {
        Some(owner) => format!("port {port} is in use by process {} ({})", owner.pid, owner.command),
        None => format!(
            "cannot bind port {port}: {error}; the process that uses it belongs to another user or is exiting"
        ),
    })
}
