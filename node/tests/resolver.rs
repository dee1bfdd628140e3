//! Shared name lookups and their fallback, with a lookup function that the test controls. No name server is contacted.

use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use symbolon_server::net::resolver::{Resolver, ResolverLimits};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

use crate::common::TEST_TIMEOUT;

const OUTAGE: &str = "failed to lookup address information: Temporary failure in name resolution";
const NO_SUCH_NAME: &str = "failed to lookup address information: Name or service not known";

type Responder = mpsc::Sender<Result<&'static str, &'static str>>;

/// Each lookup blocks until the test responds to it.
struct Fixture {
    resolver: Resolver,
    lookups: Mutex<UnboundedReceiver<(String, Responder)>>,
}

impl Fixture {
    fn new(limits: ResolverLimits) -> Fixture {
        let (sender, lookups) = unbounded_channel();
        let resolver = Resolver::new(limits, move |host| {
            let (responder, response): (Responder, _) = mpsc::channel();
            sender.send((host.to_owned(), responder)).ok();
            let address = response.recv().unwrap_or(Err(OUTAGE)).map_err(io::Error::other)?;
            Ok(vec![SocketAddr::new(address.parse().expect("an address"), 0)])
        });
        Fixture { resolver, lookups: Mutex::new(lookups) }
    }

    async fn resolve(&self, host: &str) -> Option<String> {
        let result = timeout(TEST_TIMEOUT, self.resolver.resolve(host, 443)).await.expect("no timeout");
        result.ok().map(|addresses| addresses[0].to_string())
    }

    async fn next_lookup(&self, expected: &str) -> Responder {
        let next = std::future::poll_fn(|context| self.lookups.lock().expect("no panic").poll_recv(context));
        let (host, responder) = timeout(TEST_TIMEOUT, next).await.expect("no timeout").expect("a lookup");
        assert_eq!(host, expected);
        responder
    }

    async fn resolve_as(&self, host: &str, response: Result<&'static str, &'static str>) -> Option<String> {
        let respond = async { self.next_lookup(host).await.send(response).expect("the lookup waits") };
        tokio::join!(self.resolve(host), respond).0
    }

    /// Starts to resolve a name, and gives up.
    async fn abandon(&self, host: &str) {
        timeout(Duration::ZERO, self.resolver.resolve(host, 443)).await.expect_err("the lookup hangs");
    }
}

/// Limits under which only a failure causes a fallback, however slow the machine is.
fn patient() -> ResolverLimits {
    ResolverLimits { fallback_delay: TEST_TIMEOUT * 2, ..ResolverLimits::default() }
}

#[tokio::test]
async fn abandoned_lookups_of_one_name_occupy_one_slot() {
    let dns = Fixture::new(ResolverLimits { lookups: 2, ..patient() });
    for _ in 0..5 {
        dns.abandon("a.test").await;
    }
    let first = dns.next_lookup("a.test").await;
    dns.abandon("b.test").await;
    let _second = dns.next_lookup("b.test").await;

    // Both slots are taken, which does not affect IP addresses.
    dns.abandon("c.test").await;
    assert_eq!(dns.resolve("::1").await.as_deref(), Some("[::1]:443"));
    let respond = async { first.send(Ok("192.0.2.1")).expect("the lookup waits") };
    let (one, other, ()) = tokio::join!(biased; dns.resolve("a.test"), dns.resolve("a.test"), respond);
    assert_eq!([one.as_deref(), other.as_deref()], [Some("192.0.2.1:443"); 2]);
    // The next lookup is for this name, so the one that found no slot never started.
    assert!(dns.resolve_as("d.test", Ok("192.0.2.4")).await.is_some());
}

#[tokio::test]
async fn last_answer_covers_an_outage_that_is_reported_as_an_unknown_name() {
    let dns = Fixture::new(patient());
    for response in [Ok("192.0.2.1"), Err(NO_SUCH_NAME), Err(NO_SUCH_NAME)] {
        assert_eq!(dns.resolve_as("a.test", response).await.as_deref(), Some("192.0.2.1:443"));
    }
}

#[tokio::test]
async fn last_answer_covers_an_outage_but_not_a_deleted_name() {
    let dns = Fixture::new(ResolverLimits { unknown_name_grace: Duration::ZERO, ..patient() });
    for (response, expected) in [
        (Err(OUTAGE), None),
        (Ok("192.0.2.1"), Some("192.0.2.1:443")),
        (Err(OUTAGE), Some("192.0.2.1:443")),
        (Ok("192.0.2.2"), Some("192.0.2.2:443")),
        (Err(OUTAGE), Some("192.0.2.2:443")),
        (Err(NO_SUCH_NAME), None),
        (Err(OUTAGE), None),
        (Ok("192.0.2.3"), Some("192.0.2.3:443")),
        (Err(OUTAGE), Some("192.0.2.3:443")),
    ] {
        assert_eq!(dns.resolve_as("a.test", response).await.as_deref(), expected, "{response:?}");
    }
}

#[tokio::test]
async fn last_answer_covers_a_hanging_lookup_and_a_lack_of_slots() {
    let dns = Fixture::new(ResolverLimits { lookups: 1, fallback_delay: Duration::ZERO, ..patient() });
    for host in ["a.test", "b.test"] {
        dns.resolve_as(host, Ok("192.0.2.1")).await.expect("an answer");
    }
    let (_, _hanging) = tokio::join!(dns.resolve("new.test"), async {
        let hanging = dns.next_lookup("new.test").await;
        assert_eq!(dns.resolve("b.test").await.as_deref(), Some("192.0.2.1:443"));
        hanging.send(Err(OUTAGE))
    });
    // The slot may be released a moment after the result is delivered.
    let _hanging = loop {
        assert_eq!(dns.resolve("a.test").await.as_deref(), Some("192.0.2.1:443"));
        if let Ok(lookup) = dns.lookups.lock().expect("no panic").try_recv() {
            break lookup;
        }
    };
    assert_eq!(dns.resolve("a.test").await.as_deref(), Some("192.0.2.1:443"));
}

#[tokio::test]
async fn expired_and_evicted_answers_are_not_used() {
    let dns = Fixture::new(ResolverLimits { max_answer_age: Duration::ZERO, ..patient() });
    dns.resolve_as("a.test", Ok("192.0.2.1")).await.expect("an answer");
    assert_eq!(dns.resolve_as("a.test", Err(OUTAGE)).await, None);

    let dns = Fixture::new(ResolverLimits { answers: 1, ..patient() });
    for host in ["a.test", "b.test"] {
        dns.resolve_as(host, Ok("192.0.2.1")).await.expect("an answer");
    }
    assert_eq!(dns.resolve_as("a.test", Err(OUTAGE)).await, None);
    assert!(dns.resolve_as("b.test", Err(OUTAGE)).await.is_some());
}
