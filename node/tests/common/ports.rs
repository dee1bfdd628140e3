//! Loopback addresses for nodes that a test starts later.
//!
//! The kernel assigns a released ephemeral port again, so two tests could configure the same one and each would talk to
//! the other's node. These ports are above the ephemeral range, and each is returned once.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

const PORTS: Range<u16> = 61_000..65_500;
const PORTS_PER_BLOCK: u16 = 20;

/// The blocks of ports that this process has reserved.
struct ReservedPorts {
    /// A UDP socket on the first port of each block keeps other test processes from taking the block.
    locks: Vec<UdpSocket>,
    unused: Range<u16>,
}

static RESERVED: Mutex<ReservedPorts> = Mutex::new(ReservedPorts { locks: Vec::new(), unused: 0..0 });

/// An address that nobody listens on, and that no other test uses.
pub fn free_address() -> SocketAddr {
    let mut reserved = RESERVED.lock().expect("no test ran out of ports");
    loop {
        let mut addresses = reserved.unused.by_ref().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        if let Some(address) = addresses.find(|address| TcpListener::bind(address).is_ok()) {
            return address;
        }
        let lock = |first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?));
        let (first, socket) = PORTS.step_by(PORTS_PER_BLOCK.into()).find_map(lock).expect("a free block of ports");
        reserved.locks.push(socket);
        // A server that also listens on UDP, such as a KDC, cannot use the port of the lock.
        reserved.unused = first + 1..first + PORTS_PER_BLOCK;
    }
}
