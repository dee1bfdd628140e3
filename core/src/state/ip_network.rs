//! IP networks in CIDR notation, for bypass entries and trusted proxies.

use core::fmt;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// All addresses that share a prefix. An IPv4-mapped IPv6 address counts as its IPv4 address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpNetwork {
    /// The address as it was written, which may have host bits.
    base: IpAddr,
    /// The number of bits after the prefix.
    host_bits: u32,
}

impl IpNetwork {
    /// Parses an address, or a network such as `10.0.0.0/8`.
    pub fn parse(text: &str) -> Option<IpNetwork> {
        let (base, prefix) = text.split_once('/').map_or((text, None), |(base, prefix)| (base, Some(prefix)));
        let base = base.parse::<IpAddr>().ok()?.to_canonical();
        let host_bits = match prefix {
            Some(prefix) => address_bits(base).checked_sub(prefix.parse().ok()?)?,
            None => 0,
        };
        Some(IpNetwork { base, host_bits })
    }

    /// Whether the address is in this network.
    pub fn contains(self, address: IpAddr) -> bool {
        IpNetwork { base: address.to_canonical(), ..self }.truncated() == self.truncated()
    }

    /// The same network, written with its first address.
    pub(super) fn truncated(self) -> IpNetwork {
        // For `::/0` the shift is 128 bits, which overflows.
        let mask = u128::MAX.checked_shl(self.host_bits).unwrap_or(0);
        let base = match self.base {
            IpAddr::V4(base) => IpAddr::V4((u32::from(base) & mask as u32).into()),
            IpAddr::V6(base) => IpAddr::V6((u128::from(base) & mask).into()),
        };
        IpNetwork { base, ..self }
    }

    pub(super) fn overlaps_loopback(self) -> bool {
        self.base.is_loopback()
            || self.contains(Ipv4Addr::LOCALHOST.into())
            || self.contains(Ipv6Addr::LOCALHOST.into())
    }
}

impl fmt::Display for IpNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host_bits {
            0 => write!(f, "{}", self.base),
            host_bits => write!(f, "{}/{}", self.base, address_bits(self.base) - host_bits),
        }
    }
}

fn address_bits(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}
