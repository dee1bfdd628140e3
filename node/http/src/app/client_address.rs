//! Decides whether a request's address identifies its client.
//!
//! A gateway that replaces source addresses, as Docker does for IPv6, gives its own address to clients from any
//! network. That address is therefore unknown to rate limits, bypass entries and the pages that show it to users.
//!
//! A proxy that the configuration does not list hides addresses too. Its clients must not lock each other out, so
//! limits on guesses also distinguish them by the hop that it reports.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use symbolon_api::readiness::Condition;
use symbolon_base::callers::client_network;
use symbolon_base::ports::AddressRole;
use symbolon_base::runtime::task;
use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::{BypassAddress, View};
use symbolon_core::time::Tick;

use super::App;
use super::component::Component;
use crate::limit::{BucketHashKey, Limiter};

/// How long the status reports an address after its latest request.
const REPORT_DURATION: Duration = Duration::from_secs(15 * 60);

const UNLISTED_PROXY: Alarm = Alarm::per_node("unlisted_proxy", || {
    Message::new(
        "unlisted_proxy",
        "an address that is not in http.proxies or http.balancers has reached a rate limit: see `symbolon status`",
        &[],
    )
});

/// The client to which a guess is charged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum GuessSource {
    /// The client's own network.
    Network(IpAddr),
    /// The network of a peer that could be an undeclared proxy, and that of the last hop that it reported.
    UnlistedPeer(IpAddr, Option<IpAddr>),
}

/// The addresses that the status reports.
#[derive(Default)]
struct ReportedAddresses {
    gateway: LatestAddress,
    /// An unlisted peer that has reached a limit.
    limited_peer: LatestAddress,
}

impl Component for ReportedAddresses {
    fn new(_: BucketHashKey) -> ReportedAddresses {
        ReportedAddresses::default()
    }
}

/// The address and time of the latest request of one kind.
#[derive(Default)]
struct LatestAddress(Mutex<Option<(IpAddr, Tick)>>);

impl LatestAddress {
    fn record(&self, address: IpAddr, now: Tick) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((address.to_canonical(), now));
    }

    fn recent(&self, now: Tick) -> Option<IpAddr> {
        let (address, at) = (*self.0.lock().unwrap_or_else(PoisonError::into_inner))?;
        (now.since(at) < REPORT_DURATION).then_some(address)
    }
}

/// The address as bypass entries match it. A proxy in a container reports its own gateway, which is an interface of
/// the machine.
pub(crate) fn bypass_address(address: IpAddr, role: AddressRole) -> BypassAddress {
    match role {
        AddressRole::Gateway | AddressRole::Interface => BypassAddress::Gateway(address),
        AddressRole::Other => BypassAddress::Client(address),
    }
}

impl App {
    /// The role of a request's address. A gateway is recorded for [`App::gateway_warning`].
    pub(crate) fn classify_address(&self, address: IpAddr) -> AddressRole {
        let role = self.settings.connector().address_role(address);
        if role == AddressRole::Gateway {
            self.component::<ReportedAddresses>().gateway.record(address, self.clock.now().tick);
        }
        role
    }

    /// A request's address, unless it is a gateway's.
    pub(crate) fn known_address(&self, address: IpAddr) -> Option<IpAddr> {
        (self.classify_address(address) != AddressRole::Gateway).then_some(address)
    }

    /// The network whose rate limits a request shares. `None` if its address is unknown, so that it shares none.
    pub(crate) fn known_network(&self, address: IpAddr) -> Option<IpAddr> {
        self.known_address(address).map(client_network)
    }

    /// The source of the current request, which comes from `address`. `None` if it is unknown, and shares no limit.
    pub(crate) fn guess_source(&self, address: IpAddr) -> Option<GuessSource> {
        let network = self.known_network(address)?;
        let Some(peer) = task::unlisted_peer() else { return Some(GuessSource::Network(network)) };

        let hop = match peer.last_hop {
            Some(hop) => Some(self.known_network(hop)?),
            None => None,
        };
        Some(GuessSource::UnlistedPeer(network, hop))
    }

    /// Takes a token from a source's bucket. Returns false if the bucket is empty.
    pub(crate) fn charge_guess(
        &self,
        limiter: &Limiter<GuessSource>,
        source: Option<GuessSource>,
        refill_ms: u64,
    ) -> bool {
        let Some(source) = source else { return true };

        let is_allowed = limiter.try_acquire(source, refill_ms, self.clock.now().tick);
        if !is_allowed {
            self.report_limited_source(source);
        }
        is_allowed
    }

    /// Raises the alarm if the source whose bucket is empty could be an undeclared proxy.
    pub(crate) fn report_limited_source(&self, source: GuessSource) {
        if let GuessSource::UnlistedPeer(network, _) = source {
            let peer = task::client_address().unwrap_or(network);
            self.component::<ReportedAddresses>().limited_peer.record(peer, self.clock.now().tick);
        }
    }

    /// Names the gateway while requests arrive from it. This is not an alarm, because it is normal for a container
    /// that is used from its host, or behind a router with hairpin NAT.
    pub(crate) fn gateway_warning(&self) -> Option<Condition> {
        let address = self.component::<ReportedAddresses>().gateway.recent(self.clock.now().tick)?;
        let detail = symbolon_core::fault::Message::new("gateway_address",
            "requests arrive from this node's gateway {address}, which hides their clients' addresses, so they have no \
             limits per address and match no bypass network: under Docker, enable IPv6 in the container's network, \
             or if the gateway is a proxy, list it in http.proxies", &[&address]
        ).text;
        Some(Condition { name: "gateway_address".into(), detail })
    }
}

/// The cause of the alarm `unlisted_proxy`, if it has one.
pub(crate) fn causes(app: &App, _: &View) -> Vec<AlarmCause> {
    let describe = |address: IpAddr| {
        UNLISTED_PROXY.cause(Message::new(
            "unlisted_proxy_limited",
            "{address} has reached a rate limit: if it is a proxy or load balancer, add it to http.proxies or \
             http.balancers; if no client uses one, set http.direct",
            &[&address],
        ))
    };
    let peer = app.component::<ReportedAddresses>().limited_peer.recent(app.clock.now().tick);
    Vec::from_iter(peer.map(describe))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_reported_until_its_requests_stop() {
        let latest = LatestAddress::default();
        let address = IpAddr::from([192, 0, 2, 1]);
        let end_ms = REPORT_DURATION.as_secs() * 1000;
        assert_eq!(latest.recent(Tick(0)), None);

        latest.record(address, Tick(0));
        assert_eq!([latest.recent(Tick(end_ms - 1)), latest.recent(Tick(end_ms))], [Some(address), None]);
    }
}
