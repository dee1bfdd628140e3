//! The rate limit on wrong passwords and second-factor codes. An attempt reserves its tokens before it is checked, and
//! keeps them only if it turns out to be a wrong guess.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use symbolon_core::login::LoginFault;
use symbolon_core::request::{AuditDetails, Context, Outcome, Question};
use symbolon_core::state::{CutoffSubject, KnownCutoffs, View};
use symbolon_core::time::Wall;
use symbolon_server_base::callers::client_network;

use crate::http::App;
use crate::http::middleware::limit::{LimitKey, Limiter};

/// Wrong passwords and codes for one account in one burst.
pub(in crate::http) const GUESS_BURST: u64 = 10;
/// The time until one more guess is allowed. It is multiplied by the number of nodes, since each counts separately.
pub(in crate::http) const GUESS_REFILL_MS: u64 = 5 * 60 * 1000;
/// Wrong guesses in one burst from one network address for all accounts, if the addresses of callers are known.
const GUESSES_FROM_ADDRESS: u64 = 50;
const GUESS_FROM_ADDRESS_REFILL_MS: u64 = 10_000;

/// Counts wrong passwords and codes.
pub(in crate::http) struct GuessLimits {
    /// By login name, for all browsers in which the user never signed in. Unknown names are counted in the same way, so
    /// that the limit does not reveal which users exist.
    by_name: Limiter<String>,
    /// By network address, for the same browsers.
    by_address: Limiter<IpAddr>,
    /// By cookie, for browsers in which the user signed in before. Guesses from elsewhere never reach this table.
    by_browser: Limiter<String>,
    /// How long one of a user's known browsers has to wait, by [`known_browsers_key`]. It is only shown to administrators.
    browser_waits: Limiter<(String, String)>,
    key: LimitKey,
}

impl GuessLimits {
    pub(in crate::http) fn new(key: LimitKey) -> GuessLimits {
        GuessLimits {
            by_name: Limiter::new(GUESS_BURST, key),
            by_address: Limiter::new(GUESSES_FROM_ADDRESS, key),
            by_browser: Limiter::new(GUESS_BURST, key),
            browser_waits: Limiter::new(1, key),
            key,
        }
    }

    /// The key of the limiters, for protocols that count their failures separately.
    pub(in crate::http) fn key(&self) -> LimitKey {
        self.key
    }
}

/// Selects the token buckets that an attempt is charged to.
enum AttemptSource {
    KnownBrowser { cookie: String, all: (String, String) },
    Unknown { name: String, network: Option<IpAddr> },
}

/// Identifies the set of a user's known browsers. A cutoff invalidates their cookies, and so starts a new set.
fn known_browsers_key(view: &View, user: &str) -> (String, String) {
    (user.to_owned(), KnownCutoffs(vec![view.cutoff_names(CutoffSubject::User(user))]).to_text())
}

/// The tokens of one attempt. Dropping the reservation returns them, unless the attempt was a wrong guess.
pub(in crate::http) struct Reservation {
    guesses: Arc<GuessLimits>,
    guesser: AttemptSource,
    nodes: u64,
    is_wrong: AtomicBool,
}

impl App {
    /// Reserves the tokens for one attempt to sign in as `user`. `None` if too many guesses were wrong. `browser` is
    /// the verified cookie of a browser that the user signed in with before.
    pub(in crate::http) fn reserve_guess(
        &self,
        user: &str,
        browser: Option<String>,
        address: IpAddr,
    ) -> Option<Reservation> {
        let (guesses, nodes, now) = (self.guesses.clone(), self.node_count(), self.clock.now().tick);
        let refill_ms = GUESS_REFILL_MS * nodes;
        let guesser = if let Some(cookie) = browser {
            guesses.by_browser.try_acquire(cookie.clone(), refill_ms, now).then_some(())?;
            AttemptSource::KnownBrowser { cookie, all: known_browsers_key(&self.handle.view(), user) }
        } else {
            // A directory ignores the case of names, so all spellings count as one.
            let (name, network) =
                (user.to_lowercase(), self.callers.sees_real_addresses().then(|| client_network(address)));
            guesses.by_name.try_acquire(name.clone(), refill_ms, now).then_some(())?;
            let address_refill_ms = GUESS_FROM_ADDRESS_REFILL_MS * nodes;
            if network.is_some_and(|network| !guesses.by_address.try_acquire(network, address_refill_ms, now)) {
                guesses.by_name.refund(&name, refill_ms);
                return None;
            }
            AttemptSource::Unknown { name, network }
        };
        Some(Reservation { guesses, guesser, nodes, is_wrong: AtomicBool::new(false) })
    }

    /// When every browser may guess again for this user at this node, if too many guesses were wrong.
    pub(in crate::http) fn next_guess_at(&self, user: &str) -> Option<Wall> {
        let (now, refill_ms) = (self.clock.now(), GUESS_REFILL_MS * self.node_count());
        let unknown = self.guesses.by_name.next_token(&user.to_lowercase(), refill_ms, now.tick);
        let known = self.guesses.browser_waits.next_token(
            &known_browsers_key(&self.handle.view(), user),
            refill_ms,
            now.tick,
        );
        Some(Wall(now.wall.0 + (unknown.max(known)?.0 - now.tick.0)))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if *self.is_wrong.get_mut() {
            return;
        }
        let refill_ms = GUESS_REFILL_MS * self.nodes;
        match &self.guesser {
            AttemptSource::KnownBrowser { cookie, .. } => self.guesses.by_browser.refund(cookie, refill_ms),
            AttemptSource::Unknown { name, network } => {
                self.guesses.by_name.refund(name, refill_ms);
                if let Some(network) = network {
                    self.guesses.by_address.refund(network, GUESS_FROM_ADDRESS_REFILL_MS * self.nodes);
                }
            }
        }
    }
}

/// A request that checks a password or a code, with the rate limit tokens that are reserved for it.
///
/// The response cannot show whether the check took place: a node also returns 503 after a wrong password if it cannot
/// query its peers for a newer one. So the reservation stays with the request, and observes each of its outcomes.
pub(in crate::http) struct LimitedAttempt<Q>(pub(in crate::http) Q, pub(in crate::http) Reservation);

impl<T: Send + 'static, Q: Question<Answer = Result<T, LoginFault>>> Question for LimitedAttempt<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.0.details(before)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let LimitedAttempt(question, Reservation { guesses, guesser, nodes, is_wrong }) = self;
        let outcome = question.decide(on);
        let counts = match &outcome {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => {
                answer.as_ref().is_err_and(|fault| is_wrong_guess(*fault) || on.known.has_wrong_password())
            }
            Outcome::Work(_) => on.known.has_wrong_password(),
        };
        is_wrong.store(counts, Ordering::Relaxed);
        if let AttemptSource::KnownBrowser { cookie, all } = guesser
            && counts
            && let Some(next) = guesses.by_browser.next_token(cookie, GUESS_REFILL_MS * nodes, on.now.tick)
        {
            guesses.browser_waits.drain_until(all, next, on.now.tick);
        }
        outcome
    }
}

fn is_wrong_guess(fault: LoginFault) -> bool {
    match fault {
        LoginFault::NotReady | LoginFault::TooLate | LoginFault::DirectorySilent => false,
        LoginFault::MustChange | LoginFault::Ended => false,
        LoginFault::BadCredentials | LoginFault::WrongCode | LoginFault::Passkey(_) => true,
    }
}
