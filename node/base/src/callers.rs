//! Determines the client's address behind load balancers and proxies. A TCP load balancer starts each connection with
//! a PROXY header (version 1 or 2), and an HTTP proxy adds `X-Forwarded-For` to each request. Only configured
//! balancers and proxies are trusted.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use hyper::header::{HeaderMap, HeaderName};
use symbolon_core::state::IpNetwork;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::formats::headers::split_header;

/// The first bytes of a version 2 PROXY header.
const SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// The PROXY header of a connection that a load balancer opens for itself.
pub(crate) const PROXY_UNKNOWN_HEADER: &[u8] = b"PROXY UNKNOWN\r\n";
/// The maximum length of a version 1 PROXY header in bytes, including the line ending.
const MAX_LINE_BYTES: usize = 107;
/// The maximum number of bytes after the fixed part of a version 2 PROXY header: addresses and extensions.
const MAX_V2_PAYLOAD_BYTES: usize = 4096;

/// The load balancers and proxies in front of this node, as the configuration names them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrustedProxies {
    /// The load balancers whose PROXY headers are trusted.
    pub balancers: Vec<Network>,
    /// Proxies that name the caller of each request in `X-Forwarded-For`.
    pub proxies: Vec<Network>,
    /// Whether callers connect without a proxy, so that the address of a connection is that of the caller.
    pub are_direct: bool,
}

/// An IP network: all addresses that share a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNetwork);

/// A peer that may be a proxy or load balancer, although the configuration does not list it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnlistedPeer {
    /// The last hop in the request's `X-Forwarded-For`. A client can forge it, so it only separates rate limits.
    pub last_hop: Option<IpAddr>,
}

impl TrustedProxies {
    /// Whether the addresses that this node sees are those of real clients, and not of an unconfigured proxy.
    pub fn sees_real_addresses(&self) -> bool {
        self.are_direct || !self.balancers.is_empty() || !self.proxies.is_empty()
    }

    pub fn is_balancer(&self, address: IpAddr) -> bool {
        self.balancers.iter().any(|balancer| balancer.contains(address))
    }

    /// Whether this is the address of a proxy that names callers in each request.
    pub fn is_proxy(&self, address: IpAddr) -> bool {
        self.proxies.iter().any(|proxy| proxy.contains(address))
    }

    /// Whether this is the address of a load balancer or proxy, which keeps connections open for later requests of any caller.
    pub(crate) fn is_balancer_or_proxy(&self, address: IpAddr) -> bool {
        self.is_balancer(address) || self.is_proxy(address)
    }

    /// The caller who sent a request. Each proxy appends the address from which it got the request to `X-Forwarded-For`, and callers can write
    /// anything before that. So the caller is the last address there that is not a proxy of the configuration.
    pub fn client_address(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        let mut caller = peer;
        let mut hops = forwarded_hops(headers);
        while self.is_proxy(caller.ip())
            && let Some(next) = hops.next()
        {
            caller = next;
        }
        caller
    }

    /// Describes the other end of a request's connection if it could be an undeclared proxy: its address is private and
    /// not listed, and the configuration does not rule out proxies.
    pub(crate) fn unlisted_peer(&self, peer: IpAddr, headers: &HeaderMap) -> Option<UnlistedPeer> {
        let may_be_proxy = !self.are_direct && is_private_address(peer) && !self.is_balancer_or_proxy(peer);
        may_be_proxy.then(|| UnlistedPeer { last_hop: forwarded_hops(headers).next().map(|hop| hop.ip()) })
    }

    /// The caller behind a new connection. For a connection that a load balancer opened for itself, such as a health check, it is the balancer.
    ///
    /// # Errors
    /// The balancer did not send a valid PROXY header.
    pub(crate) async fn read_client_address(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
        peer: SocketAddr,
    ) -> Result<SocketAddr, &'static str> {
        match self.is_balancer(peer.ip()) {
            true => Ok(parse_proxy_header(&read_proxy_header(stream).await?)?.unwrap_or(peer)),
            false => Ok(peer),
        }
    }
}

impl Network {
    /// Reads an address, or a network such as `10.0.0.0/8`.
    pub fn parse(text: &str) -> Option<Network> {
        IpNetwork::parse(text).map(Network)
    }

    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(address)
    }
}

/// The hops in `X-Forwarded-For`, the nearest first. They end at a malformed one, because earlier ones may be forged.
pub fn forwarded_hops(headers: &HeaderMap) -> impl Iterator<Item = SocketAddr> {
    let hops = split_header(headers, HeaderName::from_static("x-forwarded-for"), b',').rev();
    hops.map_while(parse_forwarded_address).fuse()
}

/// Reads an address as proxies write it, some of them with a port.
fn parse_forwarded_address(text: &str) -> Option<SocketAddr> {
    let text = text.trim().trim_matches('"');
    let without_port =
        text.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 0));
    without_port.or_else(|_| text.parse()).ok()
}

/// Reads the PROXY header from a stream, and no byte after it.
async fn read_proxy_header(stream: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>, &'static str> {
    const TRUNCATED: &str = "the connection closed before the PROXY header was complete";
    let mut header = vec![0; SIGNATURE.len()];
    stream.read_exact(&mut header).await.map_err(|_| TRUNCATED)?;
    if header == SIGNATURE {
        header.resize(16, 0);
        stream.read_exact(&mut header[12..]).await.map_err(|_| TRUNCATED)?;
        let rest = usize::from(u16::from_be_bytes([header[14], header[15]]));
        if rest > MAX_V2_PAYLOAD_BYTES {
            return Err("the PROXY header is too long");
        }
        header.resize(16 + rest, 0);
        stream.read_exact(&mut header[16..]).await.map_err(|_| TRUNCATED)?;
        return Ok(header);
    }
    while header.starts_with(b"PROXY ") && !header.ends_with(b"\r\n") {
        if header.len() == MAX_LINE_BYTES {
            return Err("the PROXY header is too long");
        }
        // A version 1 header has no length field. Reading single bytes leaves the data after it in the stream.
        header.push(stream.read_u8().await.map_err(|_| TRUNCATED)?);
    }
    Ok(header)
}

/// Parses a PROXY header. `None`: the load balancer opened the connection for itself.
///
/// # Errors
/// The bytes are not a valid PROXY header.
pub fn parse_proxy_header(header: &[u8]) -> Result<Option<SocketAddr>, &'static str> {
    match header.strip_prefix(SIGNATURE) {
        Some(binary) => parse_v2(binary).ok_or("the PROXY version 2 header is malformed"),
        None => parse_v1(header).ok_or("the PROXY header is missing or malformed"),
    }
}

/// Parses a version 1 header, such as `PROXY TCP4 192.0.2.1 198.51.100.1 56324 443`.
fn parse_v1(line: &[u8]) -> Option<Option<SocketAddr>> {
    let line = std::str::from_utf8(line).ok()?.strip_prefix("PROXY ")?.strip_suffix("\r\n")?;
    let fields: Vec<&str> = line.split(' ').collect();
    match fields[..] {
        ["UNKNOWN", ..] => Some(None),
        ["TCP4", from, _, port, _] => Some(Some((from.parse::<Ipv4Addr>().ok()?, port.parse().ok()?).into())),
        ["TCP6", from, _, port, _] => Some(Some((from.parse::<Ipv6Addr>().ok()?, port.parse().ok()?).into())),
        _ => None,
    }
}

/// Parses a header of version 2 after its signature: version and command, family, length, both addresses, both ports, and extensions, which are
/// ignored.
fn parse_v2(header: &[u8]) -> Option<Option<SocketAddr>> {
    const LOCAL: u8 = 0x20;
    const PROXIED: u8 = 0x21;
    const TCP4: u8 = 0x11;
    const TCP6: u8 = 0x21;
    let (&[command, family, high, low], rest) = header.split_first_chunk::<4>()?;
    if rest.len() != usize::from(u16::from_be_bytes([high, low])) {
        return None;
    }
    let port = |at: usize| Some(u16::from_be_bytes([*rest.get(at)?, *rest.get(at + 1)?]));
    match (command, family) {
        (LOCAL, _) => Some(None),
        (PROXIED, TCP4) => Some(Some((*rest.first_chunk::<4>()?, port(8)?).into())),
        (PROXIED, TCP6) => Some(Some((*rest.first_chunk::<16>()?, port(32)?).into())),
        // Other address families, such as Unix sockets, carry no IP address.
        (PROXIED, _) => Some(None),
        _ => None,
    }
}

/// Whether an address is a loopback, link-local or private one. That includes the shared range of RFC 6598, which
/// overlay networks use.
pub fn is_private_address(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            let is_shared = matches!(address.octets(), [100, 64..=127, _, _]);
            address.is_loopback() || address.is_link_local() || address.is_private() || is_shared
        }
        IpAddr::V6(address) => address.is_loopback() || address.is_unicast_link_local() || address.is_unique_local(),
    }
}

/// The network that belongs to one caller: an IPv4 address, or the first 64 bits of an IPv6 address.
pub fn client_network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => IpAddr::V6((u128::from(address) >> 64 << 64).into()),
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    #[test]
    fn only_an_unlisted_private_peer_may_be_a_proxy() {
        let networks = |text| vec![Network::parse(text).unwrap()];
        let trusted =
            TrustedProxies { proxies: networks("10.0.0.1"), balancers: networks("10.0.0.2"), are_direct: false };
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", HeaderValue::from_static("192.0.2.1, 192.0.2.2"));
        let unlisted = UnlistedPeer { last_hop: Some([192, 0, 2, 2].into()) };

        for peer in ["127.0.0.1", "::1", "10.0.0.3", "::ffff:172.16.0.1", "100.64.0.1", "fd00::1", "fe80::1"] {
            assert_eq!(trusted.unlisted_peer(peer.parse().unwrap(), &headers), Some(unlisted), "{peer}");
        }
        for peer in ["10.0.0.1", "10.0.0.2", "203.0.113.9", "100.128.0.1", "2001:db8::1"] {
            assert_eq!(trusted.unlisted_peer(peer.parse().unwrap(), &headers), None, "{peer}");
        }
    }

    #[test]
    fn non_ascii_hop_hides_only_the_hops_before_it() {
        let trusted = TrustedProxies { proxies: vec![Network::parse("10.0.0.0/8").unwrap()], ..Default::default() };
        for (line, expected) in
            [(&b"\xff, 192.0.2.1, 10.0.0.2"[..], "192.0.2.1"), (&b"192.0.2.1, \xff, 10.0.0.2"[..], "10.0.0.2")]
        {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", HeaderValue::from_bytes(line).unwrap());
            assert_eq!(trusted.client_address("10.0.0.1:1".parse().unwrap(), &headers).ip().to_string(), expected);
        }
    }
}
