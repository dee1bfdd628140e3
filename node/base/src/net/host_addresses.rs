//! Reads this machine's gateways and interface addresses from Linux's tables. Simulations never use it.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::time::Instant;

use crate::ports::AddressRole;

/// The tables are read again after this time, because container networks and leases change while a node runs.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The gateways and interface addresses at one time.
#[derive(Debug, Default)]
pub struct HostAddresses {
    gateways: BTreeSet<IpAddr>,
    interfaces: BTreeSet<IpAddr>,
}

impl HostAddresses {
    /// Reads the tables of this process's network namespace.
    ///
    /// # Errors
    /// A table exists, but cannot be read.
    pub fn read() -> io::Result<HostAddresses> {
        let routes = read_table("route")? + &read_table("ipv6_route")?;
        Ok(HostAddresses::parse(&routes, &read_table("fib_trie")?, &read_table("if_inet6")?))
    }

    fn parse(routes: &str, ipv4_trie: &str, ipv6_interfaces: &str) -> HostAddresses {
        let ipv6 = ipv6_interfaces.lines().filter_map(|line| parse_ipv6(line.split_whitespace().next()?));
        HostAddresses {
            gateways: routes.lines().filter_map(parse_gateway).collect(),
            interfaces: local_ipv4_addresses(ipv4_trie).into_iter().chain(ipv6).collect(),
        }
    }

    pub fn role(&self, address: IpAddr) -> AddressRole {
        let address = address.to_canonical();
        if self.gateways.contains(&address) {
            AddressRole::Gateway
        } else if self.interfaces.contains(&address) {
            AddressRole::Interface
        } else {
            AddressRole::Other
        }
    }
}

/// Keeps [`HostAddresses`] current, without reading the tables for each request.
pub struct HostAddressCache {
    addresses: ArcSwap<HostAddresses>,
    read_at: Mutex<Instant>,
}

impl HostAddressCache {
    /// Reads the tables for the first time.
    pub fn load() -> HostAddressCache {
        let addresses = HostAddresses::read()
            .inspect_err(|problem| tracing::warn!(%problem, "cannot read this machine's routes and addresses"))
            .unwrap_or_default();
        HostAddressCache { addresses: ArcSwap::from_pointee(addresses), read_at: Mutex::new(Instant::now()) }
    }

    pub fn role(&self, address: IpAddr) -> AddressRole {
        // While one request reads the tables, the others use the previous result.
        if let Ok(mut read_at) = self.read_at.try_lock()
            && read_at.elapsed() >= REFRESH_INTERVAL
        {
            // A failure, such as a lack of file descriptors, must not turn a gateway into a client.
            if let Ok(addresses) = HostAddresses::read() {
                self.addresses.store(Arc::new(addresses));
            }
            *read_at = Instant::now();
        }
        self.addresses.load().role(address)
    }
}

/// A missing table is empty, as on a machine without IPv6. Unlike `/proc/net`, this path exists with `ProcSubset=pid`.
fn read_table(name: &str) -> io::Result<String> {
    match std::fs::read(format!("/proc/self/net/{name}")) {
        // An interface's name can contain any bytes.
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err(error),
    }
}

/// The next hop in a line of `route` or `ipv6_route`, if the route has one.
fn parse_gateway(line: &str) -> Option<IpAddr> {
    let fields = Vec::from_iter(line.split_whitespace());
    let gateway = match fields.len() {
        11 => IpAddr::from(u32::from_str_radix(fields[2], 16).ok()?.to_ne_bytes()),
        10 => parse_ipv6(fields[4])?,
        _ => return None,
    };
    (!gateway.is_unspecified()).then_some(gateway)
}

fn parse_ipv6(hex: &str) -> Option<IpAddr> {
    Some(IpAddr::from(u128::from_str_radix(hex, 16).ok()?.to_be_bytes()))
}

/// In `fib_trie`, a line with an address is followed by one line for each of its routes.
fn local_ipv4_addresses(trie: &str) -> Vec<IpAddr> {
    let mut addresses = Vec::new();
    let mut current: Option<IpAddr> = None;
    for line in trie.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            current = address.parse().ok();
        } else if line == "/32 host LOCAL" {
            addresses.extend(current);
        }
    }
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_hops_and_interface_addresses_have_a_role_and_their_neighbors_have_none() {
        let routes = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
            eth0 00000000 010200C0 0003 0 0 0 00000000 0 0 0
            eth0 000200C0 00000000 0001 0 0 100 00FFFFFF 0 0 0
            00000000000000000000000000000000 00 0 00 fd000000000000000000000000000001 00000400 1 0 3 eth1";
        let trie = "Main:
            +-- 192.0.2.0/24 2 0 2
               |-- 192.0.2.0
                  /24 link UNICAST
               |-- 192.0.2.9
                  /32 link UNICAST
                  /32 host LOCAL
               |-- 192.0.2.255
                  /32 link BROADCAST";
        let addresses = HostAddresses::parse(routes, trie, "fd000000000000000000000000000009 02 40 00 80 eth1");

        for (role, examples) in [
            (AddressRole::Gateway, &["192.0.2.1", "::ffff:192.0.2.1", "fd00::1"][..]),
            (AddressRole::Interface, &["192.0.2.9", "fd00::9"]),
            (AddressRole::Other, &["192.0.2.0", "192.0.2.2", "192.0.2.255", "fd00::2", "0.0.0.0"]),
        ] {
            for address in examples {
                assert_eq!(addresses.role(address.parse().unwrap()), role, "{address}");
            }
        }
    }
}
