//! The rate limit on wrong passwords and second-factor codes. An attempt reserves its tokens before it is checked, and
//! keeps them only if it turns out to be a wrong guess. If unfinished attempts have reserved the last tokens, it waits
//! for their results.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_core::login::LoginFault;
use symbolon_core::request::{AuditDetails, Context, Outcome, Question, SubjectParts, Unavailable};
use symbolon_core::state::{RevocationMark, RevocationStamp, View};
use symbolon_core::time::{Tick, Wall};
use tokio::sync::Notify;

use crate::app::App;
use crate::app::client_address::GuessSource;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};

/// Wrong passwords and codes for one account in one burst.
pub(crate) const GUESS_BURST: u64 = 10;
/// The time until one more guess is allowed. It is multiplied by the number of nodes, since each counts separately.
pub(crate) const GUESS_REFILL_MS: u64 = 5 * 60 * 1000;
/// Wrong guesses in one burst from one network address for all accounts.
const ADDRESS_GUESS_BURST: u64 = 50;
const ADDRESS_GUESS_REFILL_MS: u64 = 10_000;
/// The most attempts that wait for reserved tokens, and their longest wait.
const MAX_WAITING: usize = 512;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Once the waiting list is half full, a user gets only this many places, so that the rest remains for other users.
const MAX_WAITING_PER_USER: usize = 4;
/// Concurrent checks for all known browsers of one user, who could otherwise collect enough cookies to fill the hashing
/// queue. It exceeds one browser's allowance, so that a stolen cookie cannot block the other browsers.
const MAX_KNOWN_BROWSER_CHECKS: usize = 2 * GUESS_BURST as usize;

/// Counts wrong passwords and codes.
pub(crate) struct GuessLimits {
    /// By login name, for all browsers in which the user never signed in. Unknown names are counted in the same way, so
    /// that the limit does not reveal which users exist.
    by_name: Limiter<String>,
    /// By network address, for the same browsers.
    by_address: Limiter<GuessSource>,
    /// By cookie, for browsers in which the user signed in before. Guesses from elsewhere never reach this table.
    by_browser: Limiter<String>,
    /// How long one of a user's known browsers has to wait, by [`known_browsers_key`]. It is only shown to administrators.
    browser_waits: Limiter<(String, String)>,
    /// The number of tokens that unfinished attempts have reserved from each bucket. Tokens are taken and returned under
    /// this lock, so that a bucket never appears exhausted by wrong guesses while a token is being returned.
    reserved: Mutex<BTreeMap<BucketId, usize>>,
    attempt_finished: Notify,
    /// The number of waiting attempts, by [`AttemptSource::user_bucket`].
    waiting: Mutex<BTreeMap<BucketId, usize>>,
    key: BucketHashKey,
}

impl Component for Arc<GuessLimits> {
    fn new(key: BucketHashKey) -> Arc<GuessLimits> {
        Arc::new(GuessLimits::new(key))
    }
}

impl GuessLimits {
    pub(crate) fn new(key: BucketHashKey) -> GuessLimits {
        GuessLimits {
            by_name: Limiter::new(GUESS_BURST, key),
            by_address: Limiter::new(ADDRESS_GUESS_BURST, key),
            by_browser: Limiter::new(GUESS_BURST, key),
            browser_waits: Limiter::new(1, key),
            reserved: Mutex::default(),
            attempt_finished: Notify::new(),
            waiting: Mutex::default(),
            key,
        }
    }

    /// The key of the limiters, for protocols that count their failures separately.
    pub(crate) fn key(&self) -> BucketHashKey {
        self.key
    }

    fn lock_reserved(&self) -> MutexGuard<'_, BTreeMap<BucketId, usize>> {
        self.reserved.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a place in the waiting list, unless the list or the user's share of it is full.
    fn join_waiting_list(&self, source: &AttemptSource) -> Option<WaitingPlace<'_>> {
        let user = source.user_bucket();
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let has_used_share = waiting.get(&user).is_some_and(|count| *count >= MAX_WAITING_PER_USER);
        let limit = if has_used_share { MAX_WAITING / 2 } else { MAX_WAITING };
        if waiting.values().sum::<usize>() >= limit {
            return None;
        }
        *waiting.entry(user.clone()).or_default() += 1;
        Some(WaitingPlace { limits: self, user })
    }

    /// Takes a token from each of the source's buckets, or from none.
    fn try_reserve(&self, source: &AttemptSource, nodes: u64, now: Tick) -> ReserveOutcome {
        let (mut reserved, buckets) = (self.lock_reserved(), source.buckets());
        for (index, bucket) in buckets.iter().enumerate() {
            if !self.take_token(bucket, reserved.get(bucket).copied().unwrap_or(0), nodes, now) {
                buckets[..index].iter().for_each(|bucket| self.return_token(bucket, nodes));
                return if reserved.contains_key(bucket) {
                    ReserveOutcome::MustWait
                } else {
                    ReserveOutcome::RateLimited(bucket.clone())
                };
            }
        }
        buckets.into_iter().for_each(|bucket| *reserved.entry(bucket).or_default() += 1);
        ReserveOutcome::Reserved
    }

    fn take_token(&self, bucket: &BucketId, reserved: usize, nodes: u64, now: Tick) -> bool {
        match bucket {
            BucketId::KnownBrowsers(_) => reserved < MAX_KNOWN_BROWSER_CHECKS,
            BucketId::Browser(cookie) => self.by_browser.try_acquire(cookie.clone(), GUESS_REFILL_MS * nodes, now),
            BucketId::Name(name) => self.by_name.try_acquire(name.clone(), GUESS_REFILL_MS * nodes, now),
            BucketId::Network(network) => self.by_address.try_acquire(*network, ADDRESS_GUESS_REFILL_MS * nodes, now),
        }
    }

    fn return_token(&self, bucket: &BucketId, nodes: u64) {
        match bucket {
            BucketId::KnownBrowsers(_) => {}
            BucketId::Browser(cookie) => self.by_browser.refund(cookie, GUESS_REFILL_MS * nodes),
            BucketId::Name(name) => self.by_name.refund(name, GUESS_REFILL_MS * nodes),
            BucketId::Network(network) => self.by_address.refund(network, ADDRESS_GUESS_REFILL_MS * nodes),
        }
    }
}

/// An attempt's place in the waiting list, which is freed when dropped.
struct WaitingPlace<'a> {
    limits: &'a GuessLimits,
    user: BucketId,
}

impl Drop for WaitingPlace<'_> {
    fn drop(&mut self) {
        decrement_count(&mut self.limits.waiting.lock().unwrap_or_else(PoisonError::into_inner), &self.user);
    }
}

/// Subtracts one from a bucket's count, and removes the entry at zero.
fn decrement_count(counts: &mut BTreeMap<BucketId, usize>, bucket: &BucketId) {
    if let Some((bucket, count @ 2..)) = counts.remove_entry(bucket) {
        counts.insert(bucket, count - 1);
    }
}

enum ReserveOutcome {
    Reserved,
    /// A bucket is empty, but unfinished attempts may still return tokens to it.
    MustWait,
    /// Wrong guesses have emptied this bucket.
    RateLimited(BucketId),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum BucketId {
    /// All known browsers of this user. It limits only concurrent checks: a wrong guess keeps no token.
    KnownBrowsers(String),
    Browser(String),
    Name(String),
    Network(GuessSource),
}

/// Selects the token buckets that an attempt is charged to.
enum AttemptSource {
    KnownBrowser { cookie: String, all: (String, String) },
    Unknown { name: String, network: Option<GuessSource> },
}

impl AttemptSource {
    /// The bucket that identifies the user. Known browsers have their own, which guesses from elsewhere cannot use up.
    fn user_bucket(&self) -> BucketId {
        match self {
            AttemptSource::KnownBrowser { all: (user, _), .. } => BucketId::KnownBrowsers(user.clone()),
            AttemptSource::Unknown { name, .. } => BucketId::Name(name.clone()),
        }
    }

    fn buckets(&self) -> Vec<BucketId> {
        match self {
            AttemptSource::KnownBrowser { cookie, .. } => vec![BucketId::Browser(cookie.clone()), self.user_bucket()],
            AttemptSource::Unknown { name, network } => {
                [BucketId::Name(name.clone())].into_iter().chain(network.map(BucketId::Network)).collect()
            }
        }
    }
}

/// Identifies the set of a user's known browsers. A revocation invalidates their cookies, and so starts a new set.
fn known_browsers_key(view: &View, user: &str) -> (String, String) {
    (user.to_owned(), RevocationStamp(vec![view.revocations(RevocationMark::User(user))]).to_text())
}

/// The tokens of one attempt. Dropping the reservation returns them, unless the attempt was a wrong guess.
pub(crate) struct GuessReservation {
    limits: Arc<GuessLimits>,
    source: AttemptSource,
    nodes: u64,
    is_wrong: AtomicBool,
}

impl App {
    /// Reserves the tokens for one attempt to sign in as `user`. `None` if too many guesses were wrong. `browser` is
    /// the verified cookie of a browser that the user signed in with before.
    pub(crate) async fn reserve_guess(
        &self,
        user: &str,
        browser: Option<String>,
        address: IpAddr,
    ) -> Result<Option<GuessReservation>, Unavailable> {
        let source = match browser {
            Some(cookie) => {
                AttemptSource::KnownBrowser { cookie, all: known_browsers_key(&self.handle.view(), user) }
            }
            None => AttemptSource::Unknown {
                // A directory ignores the case of names, so all spellings count as one.
                name: user.to_lowercase(),
                network: self.guess_source(address),
            },
        };
        let (guesses, nodes) = (self.component::<Arc<GuessLimits>>(), self.node_count());
        let deadline = tokio::time::Instant::now() + WAIT_TIMEOUT;
        // The place is kept between retries, so that later arrivals cannot displace this attempt.
        let mut place = None;
        loop {
            // Subscribe first, so that an attempt that finishes during the check is not missed.
            let attempt_finished = guesses.attempt_finished.notified();
            match guesses.try_reserve(&source, nodes, self.clock.now().tick) {
                ReserveOutcome::Reserved => break,
                ReserveOutcome::RateLimited(bucket) => {
                    if let BucketId::Network(network) = bucket {
                        self.report_limited_source(network);
                    }
                    return Ok(None);
                }
                ReserveOutcome::MustWait => {
                    if place.is_none() {
                        place = Some(guesses.join_waiting_list(&source).ok_or(Unavailable::Busy)?);
                    }
                    tokio::time::timeout_at(deadline, attempt_finished).await.map_err(|_| Unavailable::Busy)?;
                }
            }
        }
        Ok(Some(GuessReservation { limits: guesses.clone(), source, nodes, is_wrong: AtomicBool::new(false) }))
    }

    /// When every browser may guess again for this user at this node, if too many guesses were wrong.
    pub fn next_guess_at(&self, user: &str) -> Option<Wall> {
        let (now, refill_ms) = (self.clock.now(), GUESS_REFILL_MS * self.node_count());
        let unknown =
            self.component::<Arc<GuessLimits>>().by_name.next_token_at(&user.to_lowercase(), refill_ms, now.tick);
        let known = self.component::<Arc<GuessLimits>>().browser_waits.next_token_at(
            &known_browsers_key(&self.handle.view(), user),
            refill_ms,
            now.tick,
        );
        Some(Wall(now.wall.0 + (unknown.max(known)?.0 - now.tick.0)))
    }
}

impl Drop for GuessReservation {
    fn drop(&mut self) {
        let mut reserved = self.limits.lock_reserved();
        for bucket in self.source.buckets() {
            if !*self.is_wrong.get_mut() {
                self.limits.return_token(&bucket, self.nodes);
            }
            decrement_count(&mut reserved, &bucket);
        }
        drop(reserved);
        self.limits.attempt_finished.notify_waiters();
    }
}

/// A request that checks a password or a code, with the rate limit tokens that are reserved for it.
///
/// The response cannot show whether the check took place: a node also returns 503 after a wrong password if it cannot
/// query its peers for a newer one. So the reservation stays with the request, and observes each of its outcomes.
pub(crate) struct LimitedAttempt<Q>(pub(crate) Q, pub(crate) GuessReservation);

impl<T: Send + 'static, Q: Question<Answer = Result<T, LoginFault>>> Question for LimitedAttempt<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.0.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.0.details(before)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let LimitedAttempt(question, GuessReservation { limits: guesses, source, nodes, is_wrong }) = self;
        let outcome = question.decide(on);
        let counts = match &outcome {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => {
                answer.as_ref().is_err_and(|fault| is_wrong_guess(*fault) || on.known.has_wrong_password())
            }
            Outcome::Work(_) => on.known.has_wrong_password(),
        };
        // The request may be decided again with newer data from peers. Only the last outcome counts.
        is_wrong.store(counts, Ordering::Relaxed);
        if let AttemptSource::KnownBrowser { cookie, all: browsers_key } = source
            && counts
            && let Some(next) = guesses.by_browser.next_token_at(cookie, GUESS_REFILL_MS * nodes, on.now.tick)
        {
            guesses.browser_waits.drain_until(browsers_key, next, on.now.tick);
        }
        outcome
    }
}

fn is_wrong_guess(fault: LoginFault) -> bool {
    match fault {
        LoginFault::NotReady | LoginFault::TooLate | LoginFault::DirectorySilent => false,
        LoginFault::MustChange | LoginFault::Ended | LoginFault::ProviderSignInRequired => false,
        LoginFault::BadCredentials | LoginFault::WrongCode | LoginFault::Passkey(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unknown_browser(user: &str) -> AttemptSource {
        AttemptSource::Unknown { name: user.into(), network: None }
    }

    fn known_browser(user: &str, number: usize) -> AttemptSource {
        AttemptSource::KnownBrowser { cookie: format!("{user}-{number}"), all: (user.into(), String::new()) }
    }

    #[test]
    fn one_user_cannot_fill_the_waiting_list() {
        let limits = GuessLimits::new(BucketHashKey([7; 16]));
        let take_places = |source: fn(usize) -> AttemptSource| -> Vec<_> {
            (0..MAX_WAITING).filter_map(|n| limits.join_waiting_list(&source(n))).collect()
        };
        let flood = take_places(|_| unknown_browser("eva"));
        let known = take_places(|n| known_browser("eva", n));
        let others = take_places(|n| unknown_browser(&format!("user-{n}")));
        assert_eq!((flood.len(), known.len()), (MAX_WAITING / 2, MAX_WAITING_PER_USER));
        assert_eq!(flood.len() + known.len() + others.len(), MAX_WAITING);
        drop((flood, known, others));
        assert!(limits.waiting.lock().expect("the lock is not poisoned").is_empty());
    }

    #[test]
    fn known_browsers_of_one_user_share_a_limit_on_concurrent_checks() {
        let limits = Arc::new(GuessLimits::new(BucketHashKey([7; 16])));
        let reserve = |user, number| limits.try_reserve(&known_browser(user, number), 1, Tick(0));
        assert!((0..MAX_KNOWN_BROWSER_CHECKS).all(|n| matches!(reserve("eva", n), ReserveOutcome::Reserved)));
        // Waiting must not use up the browser's own allowance.
        assert!((0..=GUESS_BURST).all(|_| matches!(reserve("eva", 99), ReserveOutcome::MustWait)));
        assert!(matches!(reserve("bob", 0), ReserveOutcome::Reserved));
        let source = known_browser("eva", 0);
        drop(GuessReservation { limits: limits.clone(), source, nodes: 1, is_wrong: AtomicBool::new(true) });
        assert!(matches!(reserve("eva", 99), ReserveOutcome::Reserved));
    }
}
