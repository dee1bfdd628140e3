//! Finds the members' machines, and detects whether they are down.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use symbolon_api::failover::DrilledNode;
use symbolon_server::net::dial::Target;
use symbolon_server::net::tcp;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cli::live::failover::interfaces::find_route;
use crate::cli::live::show;

/// A machine is silent if it ignores a connection attempt for this long, which allows for one retransmission.
const SILENCE: Duration = Duration::from_secs(2);

/// How a machine reacts to connections, from the weakest sign of life to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presence {
    /// The attempt failed on the drill's own machine, for example for lack of a route.
    Unknown,
    Silent,
    /// The machine is running, but its node is not.
    Refusing,
    Accepting,
}

/// The members that share an IP address, and therefore go down together.
pub(super) struct Machine {
    /// At least one.
    pub(super) nodes: Vec<DrilledNode>,
    addresses: Vec<SocketAddr>,
    /// Whether the drill runs on this machine.
    pub(super) is_own: bool,
}

impl Machine {
    /// `local_node` is the ID of the node whose files the command uses. In a container, no address reveals it.
    pub(super) async fn find_all(nodes: &[DrilledNode], local_node: Option<&str>) -> Result<Vec<Machine>, String> {
        let mut machines: Vec<Machine> = Vec::new();
        for node in nodes {
            let addresses = resolve(&node.address).await?;
            let is_own = local_node == Some(&*node.node_id) || addresses.iter().any(|it| is_own_address(*it));
            let is_same = |other: &&mut Machine| {
                is_own && other.is_own || addresses.iter().any(|address| other.has_address(address.ip()))
            };

            match machines.iter_mut().find(is_same) {
                Some(machine) => {
                    machine.nodes.push(node.clone());
                    machine.addresses.extend(addresses);
                    machine.is_own |= is_own;
                }
                None => machines.push(Machine { nodes: vec![node.clone()], addresses, is_own }),
            }
        }
        Ok(machines)
    }

    pub(super) fn name(&self) -> String {
        Vec::from_iter(self.nodes.iter().map(|node| show::printable(&node.name))).join(" and ")
    }

    pub(super) fn has_address(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|own| own.ip() == address)
    }

    pub(super) fn has_node(&self, id: &str) -> bool {
        self.nodes.iter().any(|node| node.node_id == id)
    }

    /// The strongest sign of life at any of the machine's addresses.
    pub(super) async fn presence(&self) -> Presence {
        let mut attempts = JoinSet::from_iter(self.addresses.iter().copied().map(presence_at));
        let mut strongest = Presence::Unknown;
        while strongest != Presence::Accepting {
            let Some(Ok(presence)) = attempts.join_next().await else { break };
            strongest = strongest.max(presence);
        }
        strongest
    }

    /// Whether the machine is up, but silent on the port of `floating` for connections from that address.
    pub(super) async fn ignores(&self, floating: SocketAddr) -> bool {
        let mut strongest = Presence::Unknown;
        for address in self.addresses.iter().filter(|address| shares_interface(**address, floating)) {
            let target = SocketAddr::new(address.ip(), floating.port());
            strongest = strongest.max(classify(connect_from(floating.ip(), target)).await);
        }
        strongest == Presence::Silent && self.presence().await == Presence::Accepting
    }
}

/// Whether `peer` is on the floating address's link. A member at another site only replicates.
fn shares_interface(peer: SocketAddr, floating: SocketAddr) -> bool {
    let Some(route) = find_route(floating.ip(), None) else { return false };
    peer.is_ipv4() == floating.is_ipv4() && find_route(peer.ip(), Some(&route.interface)).is_some()
}

async fn connect_from(source: IpAddr, target: SocketAddr) -> io::Result<TcpStream> {
    let socket = if source.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(SocketAddr::new(source, 0))?;
    socket.connect(target).await
}

async fn presence_at(address: SocketAddr) -> Presence {
    classify(tcp::connect(address)).await
}

async fn classify(connection: impl Future<Output = io::Result<TcpStream>>) -> Presence {
    let Ok(attempt) = timeout(SILENCE, connection).await else { return Presence::Silent };
    match attempt.map_err(|error| error.kind()) {
        Ok(_) => Presence::Accepting,
        Err(ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset) => Presence::Refusing,
        // Address resolution (ARP) got no response.
        Err(ErrorKind::HostUnreachable) => Presence::Silent,
        Err(_) => Presence::Unknown,
    }
}

pub(super) async fn resolve(url: &str) -> Result<Vec<SocketAddr>, String> {
    Target::parse(url)?.resolve().await.map_err(|problem| {
        format!(
            "cannot resolve the host of {url} ({problem}): create its DNS record, or check this machine's resolver"
        )
    })
}

/// The address from which this machine would reach `target`. No packet is sent.
pub(super) fn source_address(target: SocketAddr) -> io::Result<IpAddr> {
    let any = if target.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(target)?;
    Ok(socket.local_addr()?.ip())
}

/// Binding to the address would prove nothing, because machines with keepalived often set `ip_nonlocal_bind`.
fn is_own_address(address: SocketAddr) -> bool {
    address.ip().is_loopback() || source_address(address).is_ok_and(|source| source == address.ip())
}

/// Whether this machine has the address, possibly as a secondary one.
pub(super) fn is_assigned(address: SocketAddr) -> bool {
    if address.is_ipv6() {
        return is_own_address(address);
    }

    // Linux never selects a secondary IPv4 address as the source. It routes from a bound address only if that is local,
    // even with `ip_nonlocal_bind`.
    UdpSocket::bind((address.ip(), 0)).and_then(|socket| socket.connect(address)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stopped_process_is_not_a_silent_machine() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let machine = Machine { nodes: Vec::new(), addresses: vec![socket.local_addr().unwrap()], is_own: false };
        assert_eq!(machine.presence().await, Presence::Refusing);

        let _listener = socket.listen(1).unwrap();
        assert_eq!(machine.presence().await, Presence::Accepting);
    }
}
