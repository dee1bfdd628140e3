//! The inputs and outcomes of request handlers, and the slow work that they delegate to the node.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value};
use zeroize::Zeroizing;

use super::{ArbiterReply, ArbiterRequest, Change, Confirmations, Submission};
use crate::crypto::Crypto;
use crate::state::{Client, JwsSigner, MissingData, View};
use crate::time::{Now, Wall};

/// Everything that a decision depends on.
pub struct Context<'a> {
    /// The published view, or the replica's newest state.
    pub state: &'a View,
    /// The results of slow work and peer lookups for this request so far.
    pub known: &'a WorkResults,
    /// The current wall-clock and monotonic times.
    pub now: Now,
    /// Cryptography, randomness included.
    pub crypto: &'a Crypto,
    /// The side effects that the caller has confirmed.
    pub confirmed: Confirmations,
    /// The form that causes the request, if any.
    pub submission: Option<&'a Submission>,
}

impl<'a> Context<'a> {
    /// The context of a request whose caller has confirmed no side effects.
    pub fn new(state: &'a View, known: &'a WorkResults, now: Now, crypto: &'a Crypto) -> Context<'a> {
        Context { state, known, now, crypto, confirmed: Confirmations::NONE, submission: None }
    }
}

/// The results of the slow work and peer lookups performed for one request.
#[derive(Debug, Default)]
pub struct WorkResults {
    results: Vec<WorkResult>,
    not_found: Vec<MissingData>,
    /// When the request arrived, if it could not be decided immediately.
    waits_since: Option<Wall>,
    was_hashing_refused: bool,
}

/// The result of one attempt to decide a request.
#[derive(Debug)]
#[must_use]
pub enum Outcome<A> {
    /// The request is decided. The response is sent once the changes are durable.
    Done {
        /// The answer.
        answer: A,
        /// The changes on which the answer depends.
        changes: Vec<Change>,
    },
    /// A peer may have data that this node lacks, so the request is decided again after peers have been queried. The
    /// enclosed response is used if no peer has the data.
    Missing(MissingData, A),
    /// Slow work must be done first; the request is decided again with its result.
    Work(Work),
}

/// Slow work, done outside the replica.
pub enum Work {
    /// Compare a password with an Argon2id hash in PHC string form, or with an imported hash.
    VerifyPassword {
        /// The password as it was typed.
        password: Zeroizing<String>,
        /// The hash.
        hash: String,
    },
    /// Hash a new password.
    HashPassword {
        /// The password as it was typed.
        password: Zeroizing<String>,
    },
    /// Generate an RSA private key.
    GenerateRsaKey,
    /// Fetch a third party's document, such as a client's JWK Set.
    Fetch {
        /// The URL.
        address: String,
        /// A cached copy of the document may be used up to this age.
        max_age: Duration,
        /// Who supplied the URL.
        source: UrlSource,
    },
    /// Send a request to an upstream OpenID provider.
    Call(UpstreamRequest),
    /// Query the LDAP directory for a user.
    QueryDirectory(DirectoryQuery),
    /// Commit these changes, and wait until they have replicated to a quorum. The replica does this itself.
    Settle(Vec<Change>),
    /// Choose or consult the arbiter of an authorization code. The replica does this itself.
    Arbitrate(ArbiterRequest),
    /// Sign a logout token, and send it to an app.
    SendLogoutToken {
        /// The app's id.
        app: String,
        /// Its back-channel logout URL.
        address: String,
        /// The token without its signature.
        text: String,
        /// The key that signs it.
        signer: JwsSigner,
        /// Who supplied the URL.
        source: UrlSource,
    },
}

/// Who supplied the URL of an outgoing request, which decides whether the request may reach a private network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UrlSource {
    /// An administrator or the operator.
    Administrator,
    /// A client that registered itself. It can replace its URLs at any time, even those that an administrator edited.
    SelfRegistered,
}

impl UrlSource {
    /// The source of the URLs in a client's metadata.
    pub fn for_client(client: &Client) -> UrlSource {
        if client.is_self_registered == Some(true) { UrlSource::SelfRegistered } else { UrlSource::Administrator }
    }
}

/// An HTTP request from this server, as a client, to an upstream OpenID provider.
#[derive(Clone)]
pub struct UpstreamRequest {
    /// The URL.
    pub address: String,
    /// The `Authorization` header, if the call has one.
    pub authorization: Option<Zeroizing<String>>,
    /// The form to post. Without a form, the call fetches a document.
    pub form: Option<Zeroizing<String>>,
    /// Whether to fetch the document even if a cached copy is still valid.
    pub anew: bool,
    /// Whether an expired copy of the document may be used after a transient error.
    pub accepts_stale: bool,
}

/// A directory query for one user.
#[derive(Clone)]
pub enum DirectoryQuery {
    /// Verify a username and password.
    Password {
        /// The login name as it was typed.
        username: String,
        /// The password as it was typed; never empty.
        password: Zeroizing<String>,
    },
    /// Look up a user by login name, without checking a password.
    Named {
        /// The name as it was typed.
        username: String,
    },
    /// Check that a known user still exists.
    Person {
        /// The user's permanent identifier in the directory.
        subject: String,
    },
    /// Look up the user with this Kerberos principal.
    Principal {
        /// The principal, with a realm that has been checked.
        principal: String,
    },
}

/// The result of a directory query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryResponse {
    /// The user exists, and the password is correct if one was given.
    Person {
        /// The user's permanent identifier in the directory.
        subject: String,
        /// The user's attributes, mapped to standard claim names.
        claims: Map<String, Value>,
    },
    /// No user matches, or the password is wrong.
    Nobody,
    /// The directory is unavailable.
    Silent,
}

/// The result of slow work.
#[derive(Clone, PartialEq, Eq)]
pub enum WorkResult {
    /// The result of [`Work::VerifyPassword`].
    Verified {
        /// The hash.
        hash: String,
        /// Whether the password matches the hash.
        matches: bool,
    },
    /// The hash of a new password.
    Hashed(String),
    /// A new RSA private key in PKCS #8 format.
    RsaKey(Zeroizing<Vec<u8>>),
    /// The result of [`Work::Fetch`].
    Fetched {
        /// The URL.
        address: String,
        /// The content of the document, if it could be fetched.
        text: Option<Arc<str>>,
        /// Whether the document was fetched just now, or too recently to be fetched again.
        is_fresh: bool,
    },
    /// The result of a request to an upstream provider.
    Called {
        /// The URL.
        address: String,
        /// The provider's response, if the call succeeded.
        text: Option<Arc<str>>,
        /// Whether the provider answered just now. Otherwise this is a cached answer.
        is_new: bool,
    },
    /// A request to an upstream provider failed for a known reason, and no cached response replaces it.
    CallFailed(Box<FailedCall>),
    /// The directory's response.
    DirectoryResponse(DirectoryResponse),
    /// Whether the changes have replicated to a quorum.
    Settled(bool),
    /// The result of [`Work::Arbitrate`].
    Arbitrated(ArbiterReply),
    /// A logout token was sent to an app.
    LogoutTokenSent {
        /// The app's id.
        app: String,
        /// The status of the app's response; `None` if there was none.
        status: Option<u16>,
    },
}

/// What an app's response to a logout token means (OpenID Connect Back-Channel Logout, section 2.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogoutOutcome {
    /// The app has ended the session, or had none.
    Confirmed,
    /// The app considers the token invalid, or could not end the session.
    Rejected,
    /// There was no response, or one that may come from another server, such as a proxy.
    Unknown,
}

impl LogoutOutcome {
    fn from_status(status: Option<u16>) -> LogoutOutcome {
        match status {
            Some(200..=299) => LogoutOutcome::Confirmed,
            Some(400) => LogoutOutcome::Rejected,
            _ => LogoutOutcome::Unknown,
        }
    }
}

/// A failed request to an upstream provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCall {
    /// The URL.
    pub address: String,
    /// Whether it is the token endpoint, which authenticates this server.
    pub is_token_request: bool,
    /// The HTTP status, if the provider responded.
    pub status: Option<u16>,
    /// The OAuth error code, which can be empty.
    pub error: String,
    /// A description for administrators. It does not quote the body, which could repeat a secret.
    pub problem: String,
}

/// The reason why a request could not be decided. A retry, or another node, may succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// Too many requests are pending.
    #[error("too many requests are pending: try again later")]
    Busy,
    /// This node accepts no changes now.
    #[error("unavailable: {0}")]
    Down(Arc<str>),
    /// This node's data may be stale, and a peer lookup did not complete.
    #[error("unavailable: this node's data may be stale, and a peer did not respond in time")]
    Unheard,
}

impl UpstreamRequest {
    /// Creates a GET request that may be served from the cache.
    pub fn read(address: impl Into<String>) -> UpstreamRequest {
        UpstreamRequest { address: address.into(), authorization: None, form: None, anew: false, accepts_stale: true }
    }
}

/// For callers without a replica, such as tests.
impl From<Vec<WorkResult>> for WorkResults {
    fn from(result: Vec<WorkResult>) -> WorkResults {
        WorkResults { results: result, ..WorkResults::default() }
    }
}

impl WorkResults {
    /// The results of a request for which no work has been done.
    pub fn none() -> &'static WorkResults {
        static NONE: WorkResults =
            WorkResults { results: Vec::new(), not_found: Vec::new(), waits_since: None, was_hashing_refused: false };
        &NONE
    }

    /// Records the result of slow work.
    pub fn record_result(&mut self, result: WorkResult) {
        self.results.push(result);
    }

    /// Records that no peer has the wanted item.
    pub fn record_not_found(&mut self, wanted: MissingData) {
        self.not_found.push(wanted);
    }

    /// Whether peers were asked for the wanted item, and none of them has it.
    pub fn is_not_found(&self, wanted: &MissingData) -> bool {
        let is_same = |known: &MissingData| (&known.thing, known.seen) == (&wanted.thing, wanted.seen);
        self.not_found.iter().any(|known| is_same(known) && known.of_all == wanted.of_all)
    }

    /// Records the arrival time of a request that has to wait. Later calls have no effect.
    pub(crate) fn record_arrival_time(&mut self, requested_at: Wall) {
        self.waits_since.get_or_insert(requested_at);
    }

    /// When the request arrived, if it had to wait.
    pub(crate) fn arrival_time(&self) -> Option<Wall> {
        self.waits_since
    }

    /// Whether a password matches this hash, if that was checked already.
    pub(crate) fn password_matches(&self, hash: &str) -> Option<bool> {
        self.results.iter().find_map(|result| match result {
            WorkResult::Verified { hash: known, matches } if known == hash => Some(*matches),
            _ => None,
        })
    }

    /// Whether a password was found to be wrong, by comparing it with a hash or by the directory.
    pub fn has_wrong_password(&self) -> bool {
        let is_wrong = |result: &WorkResult| {
            matches!(
                result,
                WorkResult::Verified { matches: false, .. }
                    | WorkResult::DirectoryResponse(DirectoryResponse::Nobody)
            )
        };
        self.results.iter().any(is_wrong)
    }

    /// The directory's first response, if it was queried.
    pub fn directory_response(&self) -> Option<&DirectoryResponse> {
        self.directory_responses().next()
    }

    /// All answers of the directory, in the order of the queries.
    pub(crate) fn directory_responses(&self) -> impl Iterator<Item = &DirectoryResponse> {
        self.results.iter().filter_map(|result| match result {
            WorkResult::DirectoryResponse(response) => Some(response),
            _ => None,
        })
    }

    /// The hash of the new password, if it has been computed.
    pub(crate) fn new_password_hash(&self) -> Option<&str> {
        self.results.iter().find_map(|result| match result {
            WorkResult::Hashed(hash) => Some(hash.as_str()),
            _ => None,
        })
    }

    /// Records that the node was too busy for [`Work::HashPassword`].
    pub(crate) fn record_hashing_refusal(&mut self) {
        self.was_hashing_refused = true;
    }

    /// Whether the node was too busy for [`Work::HashPassword`]. Asking for it again fails the request.
    pub(crate) fn was_hashing_refused(&self) -> bool {
        self.was_hashing_refused
    }

    /// The result of [`Work::GenerateRsaKey`]; `None` if it was not requested yet.
    pub(crate) fn rsa_key(&self) -> Option<&[u8]> {
        self.results.iter().find_map(|result| match result {
            WorkResult::RsaKey(key) => Some(key.as_slice()),
            _ => None,
        })
    }

    /// Whether the changes of [`Work::Settle`] have replicated to a quorum; `None` if it was not requested yet.
    pub(crate) fn reached_quorum(&self) -> Option<bool> {
        self.results.iter().find_map(|result| match result {
            WorkResult::Settled(has_quorum) => Some(*has_quorum),
            _ => None,
        })
    }

    /// The result of [`Work::Arbitrate`]; `None` if it was not requested yet.
    pub(crate) fn arbiter_reply(&self) -> Option<ArbiterReply> {
        self.results.iter().find_map(|result| match result {
            WorkResult::Arbitrated(reply) => Some(*reply),
            _ => None,
        })
    }

    /// The document at a URL, and whether it is fresh; `None` if it was not fetched yet.
    pub(crate) fn fetched_document(&self, wanted: &str) -> Option<(Option<&str>, bool)> {
        // A document can be fetched again to replace a cached copy, so the latest result is used.
        self.results.iter().rev().find_map(|result| match result {
            WorkResult::Fetched { address, text, is_fresh } if address == wanted => {
                Some((text.as_deref(), *is_fresh))
            }
            _ => None,
        })
    }

    /// The response of an OpenID provider at an address, and whether it is new rather than cached; `None` if the
    /// provider was not called yet.
    pub fn provider_response(&self, wanted: &str) -> Option<(Option<&str>, bool)> {
        self.results.iter().rev().find_map(|result| match result {
            WorkResult::Called { address, text, is_new } if address == wanted => Some((text.as_deref(), *is_new)),
            WorkResult::CallFailed(call) if call.address == wanted => Some((None, true)),
            _ => None,
        })
    }

    /// The latest result, if it is that of a failed request to an upstream provider.
    pub(crate) fn failed_call(&self) -> Option<&FailedCall> {
        match self.results.last()? {
            WorkResult::CallFailed(call) => Some(call),
            _ => None,
        }
    }

    /// The outcome of an app's logout token; `None` if none was sent yet.
    pub(crate) fn logout_outcome(&self, wanted: &str) -> Option<LogoutOutcome> {
        self.results.iter().find_map(|result| match result {
            WorkResult::LogoutTokenSent { app, status } if app == wanted => Some(LogoutOutcome::from_status(*status)),
            _ => None,
        })
    }
}

impl<A> Outcome<A> {
    /// An answer that changes nothing.
    pub fn answer(answer: A) -> Outcome<A> {
        Outcome::Done { answer, changes: Vec::new() }
    }

    /// Converts the answer in this outcome, and leaves the rest unchanged.
    pub fn map<B>(self, convert: impl FnOnce(A) -> B) -> Outcome<B> {
        match self {
            Outcome::Done { answer, changes } => Outcome::Done { answer: convert(answer), changes },
            Outcome::Missing(wanted, answer) => Outcome::Missing(wanted, convert(answer)),
            Outcome::Work(work) => Outcome::Work(work),
        }
    }
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Work::VerifyPassword { .. } => "VerifyPassword",
            Work::HashPassword { .. } => "HashPassword",
            Work::GenerateRsaKey => "GenerateRsaKey",
            Work::Fetch { .. } => "Fetch",
            Work::Call(_) => "Call",
            Work::QueryDirectory(_) => "QueryDirectory",
            Work::Settle(_) => "Settle",
            Work::Arbitrate(_) => "Arbitrate",
            Work::SendLogoutToken { .. } => "SendLogoutToken",
        })
    }
}

impl std::fmt::Debug for WorkResult {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            WorkResult::Verified { .. } => "Verified",
            WorkResult::Hashed(_) => "Hashed",
            WorkResult::RsaKey(_) => "RsaKey",
            WorkResult::Fetched { .. } => "Fetched",
            WorkResult::Called { .. } => "Called",
            WorkResult::CallFailed(_) => "CallFailed",
            WorkResult::DirectoryResponse(_) => "DirectoryResponse",
            WorkResult::Settled(_) => "Settled",
            WorkResult::Arbitrated(_) => "Arbitrated",
            WorkResult::LogoutTokenSent { .. } => "LogoutTokenSent",
        })
    }
}
