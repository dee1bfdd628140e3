//! LDAP binds, with their rate limit and audit entries. All binds of an app come from its one address, so failures are
//! counted by user. The buckets are separate from those of the sign-in page, and app passwords bypass them.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use symbolon_base::ldap::Authenticate;
use symbolon_base::ports::BoxFuture;
use symbolon_base::runtime::task;
use symbolon_core::apps::ldap::{Bind, BindFault, Binding, ConfirmBind, Dn, LdapResult, ResultCode, TreePosition};
use symbolon_core::login::{AppPasswordDenial, LogIn, audit_client_id, audit_user_name};
use symbolon_core::oauth::Authorize;
use symbolon_core::request::{Actor, Context, Outcome, Question, Unavailable};
use tokio::sync::Semaphore;

use crate::app::App;
use crate::limit::Limiter;
use crate::login::guesses::{GUESS_BURST, GUESS_REFILL_MS, GuessLimits};

/// Account passwords that are checked at one time. This leaves most of the hashing queue to browsers, and is less than
/// [`GUESS_BURST`], so that concurrent correct binds cannot reserve all of a user's attempts.
const CONCURRENT_CHECKS: usize = 8;
/// The longest wait for one of these places. It covers a full queue of first sign-ins with imported hashes.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(60);
/// Mail clients bind constantly, so one user's successful binds to one app are recorded no more often than this.
const AUDIT_INTERVAL_MS: u64 = 3_600_000;

const BUSY: LdapResult = ResultCode::Busy.with_message("too many requests are pending: try again later");
const RATE_LIMITED: LdapResult = ResultCode::InvalidCredentials
    .with_message("too many incorrect passwords for this user: wait a few minutes, or use an app password");

pub(super) struct BindHandler {
    app: Arc<App>,
    check_slots: Semaphore,
    /// Failed binds with an account password, by user.
    failures: Arc<Limiter<Arc<str>>>,
    /// Recorded binds, by user and app.
    audit_limiter: Limiter<(Arc<str>, String)>,
}

/// One of a user's attempts. It is returned when dropped, unless it counts as a failure.
struct BindReservation {
    failures: Arc<Limiter<Arc<str>>>,
    user: Arc<str>,
    refill_ms: u64,
    counts: AtomicBool,
}

impl Drop for BindReservation {
    fn drop(&mut self) {
        if !*self.counts.get_mut() {
            self.failures.refund(&self.user, self.refill_ms);
        }
    }
}

/// A bind, with its reservation. The response cannot show whether the password was checked: the check may outlast a
/// timeout, and a node that cannot ask its peers for a newer password is unavailable after a wrong one.
struct BindAttempt(Bind, Option<Arc<BindReservation>>);

impl Question for BindAttempt {
    type Answer = <Bind as Question>::Answer;

    const NAME: &'static str = Bind::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let outcome = self.0.decide(on);
        let was_checked = match &outcome {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => match answer {
                Ok(_) => true,
                Err(BindFault::UnknownName) => false,
                Err(fault) => fault.result() == LdapResult::INVALID_CREDENTIALS,
            },
            Outcome::Work(_) => false,
        };
        if let Some(reservation) = &self.1 {
            reservation.counts.fetch_or(was_checked || on.known.has_wrong_password(), Ordering::Relaxed);
        }
        outcome
    }
}

impl Authenticate for BindHandler {
    fn bind(self: Arc<Self>, caller: IpAddr, bind: Bind) -> BoxFuture<Result<Binding, LdapResult>> {
        Box::pin(task::with_request_context(Some(caller), None, async move {
            let actor = Actor::Anonymous(caller.to_string());
            match bind.name_to_throttle().map(|name| self.app.handle.view().resolve_login_name(name)) {
                Some(user) => self.check_account_password(&actor, bind, user).await,
                None => self.check_bind(&actor, BindAttempt(bind, None)).await,
            }
        }))
    }
}

impl BindHandler {
    pub(super) fn new(app: Arc<App>) -> BindHandler {
        let key = app.component::<Arc<GuessLimits>>().key();
        let (failures, recorded) = (Arc::new(Limiter::new(GUESS_BURST, key)), Limiter::new(1, key));
        BindHandler { app, check_slots: Semaphore::new(CONCURRENT_CHECKS), failures, audit_limiter: recorded }
    }

    /// Checks an account password. A correct one also counts if the bind fails, or the limit would reveal it.
    async fn check_account_password(&self, actor: &Actor, bind: Bind, user: Arc<str>) -> Result<Binding, LdapResult> {
        let _permit = tokio::time::timeout(QUEUE_TIMEOUT, self.check_slots.acquire()).await.map_err(|_| BUSY)?;
        let (refill_ms, now) = (GUESS_REFILL_MS * self.app.node_count(), self.app.clock.now().tick);
        // The attempt is counted in advance, so that concurrent guesses cannot exceed the limit.
        if !self.failures.try_acquire(user.clone(), refill_ms, now) {
            self.record_failure(actor, &bind.dn, RATE_LIMITED.message);
            return Err(RATE_LIMITED);
        }
        let reservation = Arc::new(BindReservation {
            failures: self.failures.clone(),
            user,
            refill_ms,
            counts: AtomicBool::new(false),
        });
        let (password, started) = (bind.password.clone(), self.app.clock.micros());
        let outcome = self.check_bind(actor, BindAttempt(bind, Some(reservation.clone()))).await;
        if outcome.is_ok() {
            reservation.counts.store(false, Ordering::Relaxed);
        } else if reservation.counts.load(Ordering::Relaxed) {
            // A correct password that is rejected must take as long as a wrong one.
            self.app.blocking_pool.delay_refusal(password, started).await;
        }
        outcome
    }

    async fn check_bind(&self, actor: &Actor, attempt: BindAttempt) -> Result<Binding, LdapResult> {
        let (app, dn) = (&self.app, attempt.0.dn.clone());
        let unavailable = |cause| if cause == Unavailable::Busy { BUSY } else { LdapResult::UNAVAILABLE };
        let outcome = match app.execute(actor.clone(), attempt, None).await.map_err(unavailable)?.0 {
            Ok(unconfirmed) => {
                app.execute(actor.clone(), ConfirmBind(unconfirmed), None).await.map_err(unavailable)?.0
            }
            Err(fault) => Err(fault),
        };
        match (&outcome, &dn) {
            (Ok(binding), _) => self.record_success(binding),
            (Err(BindFault::Denied(user, reason)), Dn::InApp(id, _)) => {
                app.audit_refusal(&Actor::User(user.to_string()), Authorize::NAME, id.clone(), reason.name());
            }
            (Err(fault), _) => {
                failure_reason(fault).into_iter().for_each(|message| self.record_failure(actor, &dn, &message))
            }
        }
        outcome.map_err(|fault| fault.result())
    }

    fn record_success(&self, binding: &Binding) {
        let (app, id) = (&self.app, binding.app());
        if let Some(user) = binding.user()
            && self.audit_limiter.try_acquire((user.clone(), id.to_owned()), AUDIT_INTERVAL_MS, app.clock.now().tick)
        {
            app.audit_event(&Actor::User(user.to_string()), ConfirmBind::NAME, id.to_owned());
        }
    }

    /// A user's failed bind is recorded as a failed sign-in, and any other as a failure of the app.
    fn record_failure(&self, actor: &Actor, dn: &Dn, problem: &str) {
        let view = self.app.handle.view();
        match dn {
            Dn::InApp(id, TreePosition::User(name)) => {
                let app = audit_client_id(&view, id);
                let message = format!("the LDAP bind for the app {app} failed: {problem}");
                self.app.audit_refusal(actor, LogIn::NAME, audit_user_name(&view, name), &message);
            }
            Dn::InApp(id, _) => self.app.audit_refusal(actor, ConfirmBind::NAME, audit_client_id(&view, id), problem),
            Dn::Root | Dn::Foreign => self.app.audit_refusal(actor, ConfirmBind::NAME, String::new(), problem),
        }
    }
}

/// The reason that the audit log gives for a failed bind; `None` if the node is at fault.
fn failure_reason(fault: &BindFault) -> Option<String> {
    let text = match fault {
        BindFault::Unavailable | BindFault::AppPassword(AppPasswordDenial::NotReady) => return None,
        BindFault::Login(fault) => return Some(fault.to_string()),
        BindFault::Denied(_, reason) | BindFault::AppPassword(AppPasswordDenial::Denied(reason)) => reason.name(),
        BindFault::UnknownName => "the bind DN is not that of an LDAP app's bind account or of one of its users",
        BindFault::EmptyPassword => "the bind password is empty",
        BindFault::WrongSecret => "the bind password is not the app's secret",
        BindFault::NeedsAppPassword => {
            "two-factor authentication applies to this user, so an app password is required"
        }
        BindFault::AppPassword(_) => "the app password is incorrect, has expired or was revoked",
    };
    Some(text.to_owned())
}
