//! Models credentials for the simulated workload, as the manual describes them: what revokes each one, what suspends
//! it, and when it expires.

use std::any::Any;
use std::ops::{BitAnd, BitOr, Not, Range};
use std::sync::Arc;

use symbolon_core::state::CredentialKind;

use super::client::{Client, OperationFuture};

/// The lifetime of a credential that does not expire.
pub(super) const UNLIMITED_S: u64 = u32::MAX as u64;

/// A named set of credentials that one event revokes together, such as the sessions of a user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RevocationScope(pub String);

/// A statement about the replicated state. On a given node it is true, false or unknown.
#[derive(Clone)]
pub(crate) enum Condition {
    Constant(Option<bool>),
    /// A sentence, such as "jan is disabled". It is false until a request sets it.
    Fact(String),
    /// The fact was last set at most this many seconds ago. Within the range, either answer is right.
    Recent(String, Range<u64>),
    /// At least two requests have set the fact.
    Repeated(String),
    /// The node accepts this credential.
    Valid(Arc<Credential>),
    /// True if the node has the effects of this event, and unknown otherwise.
    Received(usize),
    /// Concurrent resets have invalidated every second factor that this user set up after them.
    FactorConflict(String),
    Not(Box<Condition>),
    And(Box<[Condition; 2]>),
}

pub(super) const UNKNOWN: Condition = Condition::Constant(None);

/// A type of credential, and how its owner presents it.
pub(crate) struct CredentialType {
    pub name: &'static str,
    /// `None` for passwords and factors.
    pub kind: Option<CredentialKind>,
    /// Whether only probes may call `present`, because it consumes the credential or has no HTTP form.
    pub is_probe_only: bool,
    /// Whether `present` also relies on a new ticket, challenge or session.
    pub needs_ticket: bool,
    pub present: PresentFn,
}

type PresentFn = for<'a> fn(&'a Client, &'a Credential) -> OperationFuture<'a>;

#[derive(Clone)]
pub(crate) struct Credential {
    pub of: &'static CredentialType,
    pub user: &'static str,
    /// Empty unless the credential is for one app.
    pub app: &'static str,
    pub secret: String,
    pub scopes: Vec<RevocationScope>,
    pub condition: Condition,
    /// Whether it is a token without grants, or such a token or the help desk has seen or chosen it.
    pub is_limited: bool,
    /// It is valid for at least the start of this range, and at most its end.
    pub lifetime_s: Range<u64>,
    /// A second lifetime, which begins with an earlier event, such as the sign-in of its session.
    pub deadline: Option<(usize, Range<u64>)>,
    /// The indices in the model of this credential, and of the request that issued it.
    pub number: usize,
    pub event: usize,
    /// The number of an earlier credential that ends together with this one, such as a session's first cookie.
    pub continues: Option<usize>,
    /// A random number from the operation that issued it, for choices among credentials.
    pub rank: u64,
    pub details: Arc<dyn Any + Send + Sync>,
}

impl CredentialType {
    pub const fn new(name: &'static str, kind: CredentialKind, present: PresentFn) -> CredentialType {
        CredentialType { kind: Some(kind), ..CredentialType::secret(name, present) }
    }

    pub const fn secret(name: &'static str, present: PresentFn) -> CredentialType {
        CredentialType { name, kind: None, is_probe_only: false, needs_ticket: false, present }
    }

    pub(crate) const fn probe_only(self) -> CredentialType {
        CredentialType { is_probe_only: true, ..self }
    }

    pub(crate) const fn probed_with_ticket(self) -> CredentialType {
        CredentialType { needs_ticket: true, ..self.probe_only() }
    }

    pub(crate) fn issued_to(&'static self, user: &'static str, secret: impl AsRef<str>) -> Credential {
        Credential {
            of: self,
            user,
            app: "",
            secret: secret.as_ref().to_owned(),
            scopes: Vec::new(),
            condition: true.into(),
            is_limited: false,
            lifetime_s: UNLIMITED_S..UNLIMITED_S,
            deadline: None,
            number: 0,
            event: 0,
            continues: None,
            rank: 0,
            details: Arc::new(()),
        }
    }
}

impl Credential {
    pub(crate) fn revoked_with(mut self, scopes: impl IntoIterator<Item = RevocationScope>) -> Credential {
        self.scopes.extend(scopes);
        self
    }

    /// Suspends the credential while the condition is false.
    pub(crate) fn requires(self, condition: Condition) -> Credential {
        Credential { condition: self.condition & condition, ..self }
    }

    pub(crate) fn with_lifetime(self, lifetime_s: u64) -> Credential {
        self.with_lifetime_range(lifetime_s..lifetime_s)
    }

    pub(crate) fn with_lifetime_range(self, lifetime_s: Range<u64>) -> Credential {
        Credential { lifetime_s, ..self }
    }

    /// Attaches anything else that its owner keeps, such as its ID.
    pub(crate) fn with_details(self, details: impl Any + Send + Sync) -> Credential {
        Credential { details: Arc::new(details), ..self }
    }

    pub fn details<T: Any>(&self) -> &T {
        self.details.downcast_ref().expect("all credentials of one type have the same type of details")
    }

    /// Whether nodes check it against a replicated record, so that it depends on no signing or wrapping key.
    pub fn is_stored(&self) -> bool {
        match self.of.kind {
            Some(kind) => {
                matches!(kind, CredentialKind::ApiToken | CredentialKind::AppPassword | CredentialKind::Consent)
            }
            // Passwords and factors do not expire, unlike the permissions of a session.
            None => self.lifetime_s.start == UNLIMITED_S,
        }
    }

    /// The scope of this credential, and of those that end with it.
    pub fn scope(&self) -> RevocationScope {
        RevocationScope(format!("credential {}", self.continues.unwrap_or(self.number)))
    }

    pub fn title(&self) -> String {
        let owner = if self.user.is_empty() { "the".to_owned() } else { format!("{}'s", self.user) };
        let app = if self.app.is_empty() { String::new() } else { format!(" for {}", self.app) };
        format!("{owner} {}{app}", self.of.name)
    }
}

impl Condition {
    /// The sentence of a fact.
    pub fn name(&self) -> &str {
        let (Condition::Fact(fact) | Condition::Recent(fact, _)) = self else {
            unreachable!("only facts have names")
        };
        fact
    }

    /// The condition that this one has the given value.
    pub(crate) fn equals(self, value: bool) -> Condition {
        if value { self } else { !self }
    }
}

impl From<bool> for Condition {
    fn from(value: bool) -> Condition {
        Condition::Constant(Some(value))
    }
}

impl Not for Condition {
    type Output = Condition;

    fn not(self) -> Condition {
        match self {
            Condition::Not(inner) => *inner,
            other => Condition::Not(Box::new(other)),
        }
    }
}

impl BitAnd for Condition {
    type Output = Condition;

    fn bitand(self, other: Condition) -> Condition {
        Condition::And(Box::new([self, other]))
    }
}

impl BitOr for Condition {
    type Output = Condition;

    fn bitor(self, other: Condition) -> Condition {
        !(!self & !other)
    }
}
