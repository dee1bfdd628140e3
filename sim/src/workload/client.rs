//! The client through which a workload operation sends requests to its node, makes random choices, and selects
//! credentials.

use std::cell::Cell;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use hyper::Method;
use symbolon_core::admin::{ApiTokenFault, InvitationFault};
use symbolon_core::apps::forward_auth::CheckResult;
use symbolon_core::apps::ldap::{BindFault, LdapResult};
use symbolon_core::login::*;
use symbolon_core::oauth::{BearerError, DeviceFault, OAuthError};
use symbolon_core::request::{Question, Refusal};
use symbolon_core::state::View;
use symbolon_core::testkit::ISSUER;
use symbolon_core::time::Now;

use super::credential::{Condition, Credential, CredentialType};
use super::model::{RejectionCause, Verdict};
use super::title::variant_in_words;
use super::{APPS, CALLERS, Connection, PROFILED_APPS, USERS, Workload};
use crate::client::Gateway;
use crate::client::Probe;
use crate::client::http::HttpRequest;
use crate::client::page::Page;
use crate::client::response_rules;
use crate::environment::crypto::{SeededRandom, fake_crypto};
use crate::plan::KeyedRng;
use crate::plan::action::Perform;
use crate::workload::shared_title::SharedTitle;

/// Some pages wait 10 seconds for a peer.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) type Outcome<T = ()> = Result<T, OperationError>;
pub(crate) type OperationFuture<'a> = Pin<Box<dyn Future<Output = Outcome> + 'a>>;

/// The reason why a request or an operation did not succeed.
#[derive(Clone, Debug)]
pub(crate) enum OperationError {
    Refused(String),
    /// 503, or its equivalent.
    Unavailable(String),
    Unanswered,
    /// The response decides nothing, for example because of a rate limit.
    Inconclusive(String),
    /// The operation lacks something that it needs.
    Skipped(String),
    /// The response is wrong in any state of the cluster. This fails the run.
    Malformed(String),
}

pub(crate) struct Client {
    pub workload: Workload,
    pub node: usize,
    pub title: SharedTitle,
    pub user: &'static str,
    pub app: &'static str,
    /// The sender of administrative requests.
    pub caller: &'static str,
    /// False if the step has no `variant`.
    pub is_varied: bool,
    /// The latest request of this operation.
    pub event: Cell<usize>,
    pub connection: Connection,
    rng: Cell<KeyedRng>,
}

/// An error of the core, which the node would turn into a refusal or a 503.
pub(crate) trait ToOperationError {
    fn to_operation_error(&self) -> OperationError;
}

macro_rules! faults {
    ($describe:expr, $($fault:ty: $unavailable:pat $(if $guard:expr)?,)*) => {$(
        impl ToOperationError for $fault {
            fn to_operation_error(&self) -> OperationError {
                let text = $describe(self);
                if matches!(self, $unavailable $(if $guard)?) { OperationError::Unavailable(text) } else { OperationError::Refused(text) }
            }
        }
    )*};
}

faults! { ToString::to_string,
    Refusal: Self::Unavailable,
    LoginFault: Self::NotReady,
    SessionFault: Self::NotYet,
    AccountFault: Self::Login(LoginFault::NotReady),
    LinkFault: Self::NotReady | Self::Account(AccountFault::Login(LoginFault::NotReady)),
    EmailLinkFault: Self::NotReady,
    InvitationFault: Self::NotReady,
    ApiTokenFault: Self::NotReady,
    UpstreamFault: Self::NotReady,
    KerberosFault: Self::NotReady,
    OAuthError: Self { status: 503, .. },
    BearerError: Self::NotYet,
    DeviceFault: _ if false,
}

faults! { variant_in_words, CheckResult: Self::Unavailable, }
faults! { describe_ldap_result, LdapResult: result if *result == LdapResult::UNAVAILABLE, }
faults! { describe_bind_fault, BindFault: fault if fault.result() == LdapResult::UNAVAILABLE, }

fn describe_ldap_result(result: &LdapResult) -> String {
    if result.message.is_empty() { variant_in_words(result.code) } else { result.message.to_owned() }
}

/// The cause of a failed bind, which the LDAP result hides from the client.
fn describe_bind_fault(fault: &BindFault) -> String {
    match fault {
        BindFault::Unavailable => "the node may be stale".to_owned(),
        BindFault::UnknownName => "the DN names no user of an LDAP app".to_owned(),
        BindFault::EmptyPassword => "the password is empty".to_owned(),
        BindFault::WrongSecret => "the password is not the app's secret".to_owned(),
        BindFault::Login(fault) => fault.to_string(),
        BindFault::NeedsAppPassword => "a user with two-factor authentication needs an app password".to_owned(),
        BindFault::AppPassword(denial) => {
            format!("the app password is not accepted ({})", denial.name().replace('_', " "))
        }
        BindFault::Denied(..) => "the user may not use the app".to_owned(),
    }
}

impl OperationError {
    pub fn label(&self) -> &'static str {
        match self {
            OperationError::Refused(_) | OperationError::Inconclusive(_) | OperationError::Malformed(_) => "refused",
            OperationError::Unavailable(_) => "unavailable",
            OperationError::Unanswered => "unanswered",
            OperationError::Skipped(_) => "skipped",
        }
    }
}

impl fmt::Display for OperationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperationError::Refused(why) | OperationError::Inconclusive(why) | OperationError::Malformed(why) => {
                f.write_str(why)
            }
            OperationError::Unavailable(why) => write!(f, "unavailable: {why}"),
            OperationError::Unanswered => f.write_str("no response"),
            OperationError::Skipped(why) => write!(f, "{}{why}", symbolon_engine::report::skipped::PREFIX),
        }
    }
}

impl<E: Into<anyhow::Error>> From<E> for OperationError {
    fn from(error: E) -> OperationError {
        OperationError::Malformed(format!("{:#}", error.into()))
    }
}

impl Client {
    pub fn new(workload: Workload, connection: Connection, node: usize, step: &Perform) -> Client {
        let find = |all: &[&'static str], name: &str| all.iter().copied().find(|it| *it == name).unwrap_or_default();
        let (user, app, caller) =
            (find(USERS, &step.user), find(&[APPS, PROFILED_APPS].concat(), &step.app), find(CALLERS, &step.by));
        let (title, rng) = (
            workload.claim_title(node, step.clone().into(), step.title()),
            Cell::new(KeyedRng::new(step.variant, 0)),
        );
        Client {
            workload,
            node,
            title,
            user,
            app,
            caller,
            is_varied: step.variant != 0,
            event: Cell::new(0),
            connection,
            rng,
        }
    }

    /// A client whose requests are decided on this view, and change nothing.
    pub(crate) fn for_probe(workload: Workload, node: usize, view: Arc<View>, now: Now) -> Client {
        let connection =
            Connection::Probe(Probe::new(view, now, fake_crypto(Arc::new(SeededRandom::new(now.tick.0)))));
        let (title, rng) = (SharedTitle::default(), Cell::new(KeyedRng::new(now.tick.0, 0)));
        Client {
            workload,
            node,
            title,
            user: "",
            app: "",
            caller: "",
            is_varied: false,
            event: Cell::new(0),
            connection,
            rng,
        }
    }

    /// The same client on another running node, or on its own if there is none. Requires turmoil mode.
    pub(crate) fn at_peer(&self) -> Client {
        Client {
            workload: self.workload.clone(),
            node: self.connection.peer_of(self.node),
            title: self.title.clone(),
            event: self.event.clone(),
            connection: self.connection.clone(),
            rng: self.rng.clone(),
            ..*self
        }
    }

    /// Completes the request of a probe.
    pub(crate) fn complete_probe(mut request: OperationFuture<'_>) -> Outcome {
        match request.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(outcome) => outcome,
            Poll::Pending => unreachable!("a probe waits for nothing"),
        }
    }

    pub(crate) fn is_http(&self) -> bool {
        matches!(self.connection, Connection::Http(_))
    }

    pub(crate) fn gateway(&self) -> &Gateway {
        let Connection::Http(gateway) = &self.connection else { unreachable!("only turmoil mode has HTTP") };
        gateway
    }

    pub fn now(&self) -> Now {
        match &self.connection {
            Connection::Core(asker) => asker.now(),
            Connection::Http(gateway) => gateway.now(self.node),
            Connection::Probe(probe) => probe.now,
        }
    }

    /// The node's present state, for reads that the core offers as plain functions.
    pub fn snapshot(&self) -> Probe {
        if let Connection::Probe(probe) = &self.connection {
            return probe.clone();
        }
        let source = Arc::new(SeededRandom::new(self.next_serial()));
        Probe::new(self.workload.model().view(self.node), self.now(), fake_crypto(source))
    }

    /// Sends a request to the core; in turmoil mode, through the node's driver.
    pub async fn execute<Q: Question>(&self, request: Q) -> Outcome<Q::Answer> {
        let answer = match &self.connection {
            Connection::Core(asker) => asker.request(request).await,
            Connection::Http(gateway) => gateway.call_driver(self.node, request).await,
            Connection::Probe(probe) => Ok(probe.evaluate(request)),
        };
        answer.map_err(|error| OperationError::Unavailable(error.to_string()))
    }

    /// Like [`Client::execute`], for a request that can be refused.
    pub(crate) async fn try_execute<T, E: ToOperationError>(
        &self,
        request: impl Question<Answer = Result<T, E>>,
    ) -> Outcome<T> {
        self.execute(request).await?.map_err(|fault| fault.to_operation_error())
    }

    /// Sends an HTTP request, and checks the headers of the response. A status of 400 or above is an error.
    pub async fn send(&self, mut request: HttpRequest) -> Outcome<Page> {
        if request.path.starts_with("/ui/") && request.method != Method::GET {
            request.headers.push(("origin", ISSUER.to_owned()));
        }
        let reply = self
            .gateway()
            .send_within(self.node, request.clone(), TIMEOUT)
            .await
            .map_err(|_| OperationError::Unanswered)?;
        let page = Page::new(&request, reply);
        // The rules for the issuer's cookies do not apply to those of a protected site.
        if request.headers.iter().all(|(name, _)| *name != "x-forwarded-host") && page.status != 502 {
            response_rules::check_response(&request, &page).map_err(|error| error.context(page.summary()))?;
        }
        if let Some(explanation) = page.explanation() {
            self.title.set_explanation(page.redacted_summary(), explanation);
        }
        match page.status {
            ..400 => Ok(page),
            // The sign-in pages show a lockout as an error in their form.
            400 if page.text.contains("Too many") => Err(OperationError::Inconclusive("too many attempts".into())),
            429 | 502 => Err(OperationError::Inconclusive(page.redacted_summary())),
            503 => Err(OperationError::Unavailable(page.redacted_summary())),
            _ => Err(OperationError::Refused(page.redacted_summary())),
        }
    }

    pub fn random_below(&self, end: usize) -> usize {
        self.rng.set(self.rng.get().at(1));
        self.rng.get().below(end as u64) as usize
    }

    pub fn one_in(&self, times: usize) -> bool {
        self.random_below(times) == 0
    }

    pub fn choose<T: Clone>(&self, all: &[T]) -> T {
        all[self.random_below(all.len())].clone()
    }

    /// A number that is unique within the run.
    pub(crate) fn next_serial(&self) -> u64 {
        let mut model = self.workload.model();
        model.serial += 1;
        model.serial
    }

    /// What the model expects of a condition on this node now.
    pub(crate) fn expected_value(&self, condition: Condition) -> Option<bool> {
        let model = self.workload.model();
        model.evaluate(&condition, &model.knowledge_at(self.node, self.now()))
    }

    /// Any matching credential: a valid one, one from the latest revocation, or an arbitrary one. The choice is stable
    /// when shrinking removes other candidates.
    pub(crate) fn pick_credential(&self, matches: impl Fn(&Credential) -> bool) -> Outcome<Arc<Credential>> {
        let (rng, model) = (KeyedRng::new(self.random_below(1 << 30) as u64, 0), self.workload.model());
        let at = model.knowledge_at(self.node, self.now());
        let priority = |credential: &Credential| match (rng.below(5), model.expected_verdict(credential, &at)) {
            (0 | 1, Verdict::MustAccept) => 1,
            (2 | 3, Verdict::MustReject(RejectionCause::RevokedBy(event))) => 1 + event,
            _ => 0,
        };
        let rank = |it: &&Arc<Credential>| (priority(it), rng.at(it.rank).to_u64());
        let found = model.credentials.iter().filter(|credential| matches(credential)).max_by_key(rank);
        found.cloned().ok_or_else(|| OperationError::Skipped("no such credential".to_owned()))
    }

    pub(crate) fn pick_of_type(&self, of: &CredentialType) -> Outcome<Arc<Credential>> {
        self.pick_credential(|credential| credential.of.name == of.name)
    }

    /// A user's latest unspent credential of one type that this node may accept.
    pub(crate) fn latest_usable(&self, of: &CredentialType, user: &str) -> Outcome<Arc<Credential>> {
        let model = self.workload.model();
        let at = model.knowledge_at(self.node, self.now());
        let mut own = model.credentials.iter().filter(|it| it.of.name == of.name && it.user == user);
        let found = own.rfind(|it| {
            !model.spent.contains(&it.number) && !matches!(model.expected_verdict(it, &at), Verdict::MustReject(_))
        });
        found.cloned().ok_or_else(|| OperationError::Skipped(format!("{user} has no valid {}", of.name)))
    }

    /// The latest matching credential of one type, even if it is no longer valid.
    pub(crate) fn latest_issued(
        &self,
        of: &CredentialType,
        matches: impl Fn(&Credential) -> bool,
    ) -> Outcome<Arc<Credential>> {
        let model = self.workload.model();
        let found = model.credentials.iter().rfind(|it| it.of.name == of.name && matches(it));
        found.cloned().ok_or_else(|| OperationError::Skipped(format!("no {} was issued", of.name)))
    }

    /// Keeps [`Client::latest_usable`] from returning a credential again.
    pub(crate) fn mark_spent(&self, credential: &Credential) {
        self.workload.model().spent.insert(credential.number);
    }
}
