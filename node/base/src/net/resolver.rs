//! Resolves host names on threads of their own, so that a DNS outage delays only the requests that need a name.
//!
//! The system's resolver blocks and cannot be canceled. Callers therefore share the running lookup of a name, and the
//! number of lookups is limited. Every other call asks the system again; earlier answers are used only if it fails.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, timeout_at};

/// How glibc and musl describe `EAI_AGAIN` and `EAI_FAIL`. The standard library exposes only the text.
const OUTAGE_MESSAGES: [&str; 3] = ["Temporary failure", "Try again", "Non-recoverable"];

static CONFIGURED: LazyLock<Resolver> = LazyLock::new(|| Resolver::new(ResolverLimits::default(), system_lookup));
static SELF_REGISTERED: LazyLock<Resolver> =
    LazyLock::new(|| Resolver::new(ResolverLimits::default(), system_lookup));
static UNCACHED: LazyLock<Resolver> =
    LazyLock::new(|| Resolver::new(ResolverLimits::without_fallback(), system_lookup));

/// Resolves a name from the configuration, an administrator or a peer.
///
/// # Errors
/// The errors of [`Resolver::resolve`].
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    CONFIGURED.resolve(host, port).await
}

/// Resolves a name for a diagnosis, which an earlier answer would falsify.
///
/// # Errors
/// The name does not exist, or the lookup failed.
pub async fn resolve_uncached(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    UNCACHED.resolve(host, port).await
}

/// Resolves a name that anyone can choose. Such names neither delay nor evict the others.
pub(crate) async fn resolve_self_registered(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    SELF_REGISTERED.resolve(host, port).await
}

fn system_lookup(host: &str) -> io::Result<Vec<SocketAddr>> {
    Ok((host, 0).to_socket_addrs()?.collect())
}

/// The limits of one [`Resolver`].
#[derive(Clone, Copy)]
pub struct ResolverLimits {
    /// The number of names that are looked up at once. Further names wait.
    pub lookups: usize,
    /// The number of names whose last answer is kept. A further answer replaces the oldest.
    pub answers: usize,
    /// How long a lookup may take before the last answer is used.
    pub fallback_delay: Duration,
    /// How long an answer remains usable as a fallback. RFC 8767 suggests one to three days.
    pub max_answer_age: Duration,
    /// How long an answer remains usable once the name is reported as unknown. That can be an outage too: with
    /// `hosts: files dns myhostname`, glibc returns only the last source's error. The period is short, because the
    /// addresses of a deleted name may pass to another host.
    pub unknown_name_grace: Duration,
}

impl Default for ResolverLimits {
    fn default() -> ResolverLimits {
        let (fallback_delay, max_answer_age) = (Duration::from_secs(1), Duration::from_secs(24 * 3600));
        let unknown_name_grace = Duration::from_secs(3600);
        ResolverLimits { lookups: 32, answers: 1024, fallback_delay, max_answer_age, unknown_name_grace }
    }
}

impl ResolverLimits {
    fn without_fallback() -> ResolverLimits {
        ResolverLimits { answers: 0, ..ResolverLimits::default() }
    }
}

/// Shares and limits the calls of a blocking lookup function.
pub struct Resolver {
    slots: Arc<Semaphore>,
    shared: Arc<Shared>,
}

type LookupFunction = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

struct Shared {
    limits: ResolverLimits,
    look_up: Box<LookupFunction>,
    names: Mutex<Names>,
}

#[derive(Default)]
struct Names {
    running: BTreeMap<String, Lookup>,
    answers: BTreeMap<String, Answer>,
}

type LookupResult = Result<Vec<SocketAddr>, Arc<io::Error>>;

#[derive(Clone)]
struct Lookup {
    started_at: Instant,
    result: watch::Receiver<Option<LookupResult>>,
}

struct Answer {
    received_at: Instant,
    addresses: Vec<SocketAddr>,
    /// When a later lookup first reported the name as unknown.
    unknown_since: Option<Instant>,
    /// Whether its use as a fallback was logged.
    is_reported: bool,
}

impl Resolver {
    /// Creates a resolver that calls `look_up` on a new thread for each lookup.
    pub fn new(
        limits: ResolverLimits,
        look_up: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static,
    ) -> Resolver {
        let shared = Arc::new(Shared { limits, look_up: Box::new(look_up), names: Mutex::default() });
        Resolver { slots: Arc::new(Semaphore::new(limits.lookups)), shared }
    }

    /// Returns the addresses of a name, or of an IP address without brackets. The caller sets the timeout.
    ///
    /// # Errors
    /// The lookup failed, and there is no recent answer.
    pub async fn resolve(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        // The delay counts from the start of a shared lookup, so most callers do not wait at all during an outage.
        let started_at = self.running_lookup(host).map_or_else(Instant::now, |lookup| lookup.started_at);
        let mut lookup = std::pin::pin!(self.look_up(host));
        let result = match timeout_at(started_at + self.shared.limits.fallback_delay, &mut lookup).await {
            Ok(result) => result,
            Err(_) => match self.shared.fallback(host) {
                Some(addresses) => Ok(addresses),
                None => lookup.await,
            },
        };
        let mut addresses =
            result.or_else(|error| self.shared.fallback(host).ok_or_else(|| io::Error::new(error.kind(), error)))?;
        addresses.iter_mut().for_each(|address| address.set_port(port));
        Ok(addresses)
    }

    fn running_lookup(&self, host: &str) -> Option<Lookup> {
        self.shared.names().running.get(host).cloned()
    }

    async fn look_up(&self, host: &str) -> LookupResult {
        let mut lookup = match self.running_lookup(host) {
            Some(lookup) => lookup,
            None => self.start(host, self.slots.clone().acquire_owned().await.map_err(io::Error::other)?)?,
        };
        let result = lookup.result.wait_for(Option::is_some).await.ok().and_then(|result| result.clone());
        result.unwrap_or_else(|| Err(io::Error::other("the name lookup was aborted").into()))
    }

    /// Starts a lookup, unless another caller did so while this one waited for its slot.
    fn start(&self, host: &str, slot: OwnedSemaphorePermit) -> io::Result<Lookup> {
        let mut names = self.shared.names();
        if let Some(lookup) = names.running.get(host) {
            return Ok(lookup.clone());
        }
        let (shared, name, (sender, result)) = (self.shared.clone(), host.to_owned(), watch::channel(None));
        // Unlike a blocking task of the runtime, a detached thread does not delay the exit of the process.
        std::thread::Builder::new().name("resolver".into()).spawn(move || {
            let _slot = slot;
            let result = (shared.look_up)(&name);
            shared.finish(name, &result);
            sender.send_replace(Some(result.map_err(Arc::new)));
        })?;
        let lookup = Lookup { started_at: Instant::now(), result };
        names.running.insert(host.to_owned(), lookup.clone());
        Ok(lookup)
    }
}

impl Shared {
    fn names(&self) -> MutexGuard<'_, Names> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn finish(&self, host: String, result: &io::Result<Vec<SocketAddr>>) {
        let mut names = self.names();
        let lookup = names.running.remove(&host);
        // A slow failure is most likely a timeout, whatever its message.
        let was_slow = lookup.is_some_and(|lookup| lookup.started_at.elapsed() >= self.limits.fallback_delay);

        match result {
            Ok(addresses) => {
                let answer = Answer {
                    received_at: Instant::now(),
                    addresses: addresses.clone(),
                    unknown_since: None,
                    is_reported: false,
                };
                names.answers.insert(host, answer);
            }
            Err(error) if was_slow || is_outage(error) => {}
            Err(_) => {
                if let Some(answer) = names.answers.get_mut(&host) {
                    answer.unknown_since.get_or_insert_with(Instant::now);
                }
            }
        }
        if names.answers.len() > self.limits.answers {
            let oldest = names.answers.iter().min_by_key(|(_, answer)| answer.received_at);
            if let Some(name) = oldest.map(|(name, _)| name.clone()) {
                names.answers.remove(&name);
            }
        }
    }

    /// The last answer for a name, if it is recent enough.
    fn fallback(&self, host: &str) -> Option<Vec<SocketAddr>> {
        let mut names = self.names();
        let answer = names.answers.get_mut(host)?;
        let is_deleted = answer.unknown_since.is_some_and(|since| since.elapsed() >= self.limits.unknown_name_grace);
        if is_deleted || answer.received_at.elapsed() >= self.limits.max_answer_age {
            return None;
        }
        if !std::mem::replace(&mut answer.is_reported, true) {
            tracing::warn!(
                host,
                "the name lookup failed or is slow, so the last known addresses are used: check DNS"
            );
        }
        Some(answer.addresses.clone())
    }
}

/// Whether the lookup got no answer, as opposed to the answer that the name has no address.
fn is_outage(error: &io::Error) -> bool {
    let message = error.to_string();
    error.raw_os_error().is_some() || OUTAGE_MESSAGES.iter().any(|known| message.contains(known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn resolver_without_fallback_fails_during_an_outage() {
        for (limits, resolves) in [(ResolverLimits::default(), true), (ResolverLimits::without_fallback(), false)] {
            let is_down = std::sync::atomic::AtomicBool::new(false);
            let resolver =
                Resolver::new(limits, move |_| match is_down.swap(true, std::sync::atomic::Ordering::SeqCst) {
                    true => Err(io::Error::other(OUTAGE_MESSAGES[0])),
                    false => Ok(vec![SocketAddr::from(([192, 0, 2, 1], 0))]),
                });
            assert!(resolver.resolve("id", 0).await.is_ok());
            assert_eq!(resolver.resolve("id", 0).await.is_ok(), resolves);
        }
    }
}
