//! Records events that change no state in the audit log: sign-ins and rejected requests.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use symbolon_base::ports::SUPPRESSED_REFUSALS;
use symbolon_base::runtime::task;
use symbolon_core::admin::API_TOKEN_PREFIX;
use symbolon_core::fault::Message;
use symbolon_core::login::{Session, audit_client_id};
use symbolon_core::oauth::{Authorization, Authorize, AuthorizeWithReason, CheckLogoutRedirect, RejectedRedirect};
use symbolon_core::request::{Actor, Question, Receipt, SubjectParts, Unavailable};
use symbolon_core::time::Tick;
use symbolon_core::wire::audit::{AuditEntry, truncate_text};

use crate::app::App;
use crate::i18n::catalog::{message_record, record_from_message};
use crate::limit::{BucketHashKey, Limiter};

/// The rate limit for audit entries about rejections: the burst size, and the refill time per entry in milliseconds.
const REFUSAL_RATE: (u64, u64) = (100, 100);

/// The burst size and refill time for entries about rejected authorization requests. These are also logged, which
/// adds at most 30 MB a day.
const AUTHORIZE_REFUSAL_RATE: (u64, u64) = (50, 1000);

/// The minimum interval between warnings about a client whose ID tokens omit groups.
const GROUPS_WARNING_INTERVAL_MS: u64 = 3_600_000;

/// The key in an entry's `details` for the message ID and arguments of its refusal.
pub const MESSAGE_DETAIL_KEY: &str = "message";

/// The error codes of OAuth and its extensions. In the audit log, a code precedes its description.
const OAUTH_ERROR_CODES: [&str; 21] = [
    "access_denied",
    "expired_token",
    "invalid_authorization_details",
    "invalid_client",
    "invalid_client_metadata",
    "invalid_dpop_proof",
    "invalid_grant",
    "invalid_redirect_uri",
    "invalid_request",
    "invalid_request_object",
    "invalid_scope",
    "invalid_session",
    "invalid_target",
    "invalid_token",
    "request_uri_not_supported",
    "slow_down",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_grant_type",
    "unsupported_response_type",
    "use_dpop_nonce",
];

/// Splits the reason for a refusal into its OAuth error code, which may be empty, and its description.
pub fn split_error_code(refused: &str) -> (&str, &str) {
    refused
        .split_once(": ")
        .filter(|(code, why)| OAUTH_ERROR_CODES.contains(code) && !why.is_empty())
        .unwrap_or(("", refused))
}

/// Limits the audit and log lines that any caller can cause.
pub(crate) struct RefusalLogLimits {
    answers: EntryLimiter,
    authorizations: EntryLimiter,
    /// Clients whose ID tokens lack groups.
    lack_groups: Limiter<String>,
}

/// A token bucket that limits one kind of entry.
#[derive(Default)]
struct EntryLimiter {
    /// The burst size, and the refill time per entry in milliseconds.
    rate: (u64, u64),
    /// When the bucket will be full again, and how many entries were suppressed since the last one was written.
    state: Mutex<(u64, u64)>,
}

impl RefusalLogLimits {
    pub(crate) fn new(key: BucketHashKey) -> RefusalLogLimits {
        let [answers, requests] =
            [REFUSAL_RATE, AUTHORIZE_REFUSAL_RATE].map(|size| EntryLimiter { rate: size, ..EntryLimiter::default() });
        RefusalLogLimits { answers, authorizations: requests, lack_groups: Limiter::new(1, key) }
    }
}

impl EntryLimiter {
    /// Admits an entry if the limit allows, and returns how many entries were suppressed since the last one.
    fn try_acquire(&self, now: Tick) -> Option<u64> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let (burst, refill_ms) = self.rate;
        let next = state.0.max(now.0) + refill_ms;
        if next > now.0 + burst * refill_ms {
            state.1 += 1;
            return None;
        }
        state.0 = next;
        Some(std::mem::take(&mut state.1))
    }
}

/// The subject of a rejected request. A single name converts into it.
#[derive(Clone)]
pub struct AuditSubject {
    text: String,
    parts: Option<SubjectParts>,
}

impl AuditSubject {
    pub(crate) fn of(request: &impl Question) -> AuditSubject {
        AuditSubject { text: request.subject(), parts: request.subject_parts() }
    }
}

impl From<String> for AuditSubject {
    fn from(text: String) -> AuditSubject {
        AuditSubject { text, parts: None }
    }
}

/// A subject is often the request's path, in which a caller may have put a whole API token instead of its ID.
fn without_api_token(mut text: String) -> String {
    if let Some(start) = text.find(API_TOKEN_PREFIX) {
        text.truncate(start + API_TOKEN_PREFIX.len());
    }
    text
}

impl App {
    /// Writes an audit entry for an action that changes no state.
    pub(crate) fn audit_event(&self, actor: &Actor, action: &'static str, subject: String) {
        self.write_audit_entry(actor, AuditEntry { action: action.into(), subject, ..AuditEntry::default() });
    }

    /// Adds the actor, the client's address, the request ID and the users to a local entry, and writes it.
    fn write_audit_entry(&self, actor: &Actor, mut entry: AuditEntry) {
        entry.actor = actor.to_string();
        entry.map_subject(truncate_text);
        entry.address = actor.address().map(str::to_owned).or_else(|| Some(task::client_address()?.to_string()));
        entry.request_id = task::request_id().map(|id| id.as_str().to_owned());
        entry.identify_users(&self.handle.view(), actor.user());
        self.handle.write_audit_entry(&entry, self.now());
    }

    /// Writes an audit entry for a sign-in.
    pub(crate) fn audit_sign_in(&self, actor: &Actor, method: &'static str, session: &Session) {
        let subject = session.user.clone();
        let session = Some(format!("{:032x}", u128::from_be_bytes(session.sid)));
        self.write_audit_entry(
            actor,
            AuditEntry { action: method.into(), subject, session, ..AuditEntry::default() },
        );
    }

    /// Warns that a user's groups did not fit into an ID token for this client, which can get them only from the
    /// userinfo endpoint.
    pub(crate) fn warn_groups_omitted(&self, client: &str) {
        if self.refusals.lack_groups.try_acquire(client.to_owned(), GROUPS_WARNING_INTERVAL_MS, self.clock.now().tick)
        {
            let advice = "list the groups that the app needs in its token_groups setting";
            tracing::warn!(
                client,
                advice,
                "the user has too many groups for a token; they are available from the userinfo endpoint"
            );
        }
    }

    /// Writes an audit entry for a rejected request, subject to the rate limit.
    pub fn audit_refusal(&self, actor: &Actor, action: &'static str, subject: impl Into<AuditSubject>, why: &str) {
        self.audit_refusal_message(actor, action, subject, &Message::without_id(why));
    }

    /// Like [`App::audit_refusal`], and records the message's ID and arguments.
    pub(crate) fn audit_refusal_message(
        &self,
        actor: &Actor,
        action: &'static str,
        subject: impl Into<AuditSubject>,
        why: &Message,
    ) {
        if let Some(left_out) = self.refusals.answers.try_acquire(self.clock.now().tick) {
            self.write_refusal(left_out, actor, action, subject, why);
        }
    }

    fn write_refusal(
        &self,
        left_out: u64,
        actor: &Actor,
        action: &'static str,
        subject: impl Into<AuditSubject>,
        why: &Message,
    ) {
        if left_out > 0 {
            let parts = SubjectParts::Omitted { count: left_out };
            let entry = AuditEntry {
                action: SUPPRESSED_REFUSALS.into(),
                subject: parts.to_string(),
                subject_parts: Some(parts),
                ..AuditEntry::default()
            };
            self.handle.write_audit_entry(&entry, self.now());
        }
        let text = truncate_text(why.text.clone());
        // The arguments of a truncated message could exceed the size limit of an entry.
        let carried = record_from_message(why).filter(|_| text == why.text);
        let (message, refused) = (carried.or_else(|| message_record(split_error_code(&text).1)), Some(text));
        let details = message.into_iter().map(|message| (MESSAGE_DETAIL_KEY.to_owned(), message)).collect();

        let AuditSubject { text: subject, parts: subject_parts } = subject.into();
        let mut entry =
            AuditEntry { action: action.into(), subject, subject_parts, refused, details, ..AuditEntry::default() };
        entry.map_subject(without_api_token);
        self.write_audit_entry(actor, entry);
    }

    /// Records in the log and the audit log that the post-logout redirect URI of this logout request was rejected, if it was.
    pub(crate) async fn audit_rejected_logout_redirect(&self, address: IpAddr, query: &str) {
        let (actor, request) =
            (Actor::Anonymous(address.to_string()), CheckLogoutRedirect { query: query.to_owned() });
        if let Ok((Some(RejectedRedirect { client, why }), _)) = self.execute(actor.clone(), request, None).await
            && let Some(left_out) = self.refusals.authorizations.try_acquire(self.clock.now().tick)
        {
            let client = audit_client_id(&self.handle.view(), &client);
            tracing::warn!(client, why, left_out, "rejected a post-logout redirect URI");
            self.write_refusal(left_out, &actor, CheckLogoutRedirect::NAME, client, &Message::without_id(&why));
        }
    }

    /// Logs and audits a SAML request that was rejected through the app's fault.
    pub(crate) fn audit_rejected_request(&self, actor: &Actor, client: &str, why: String) {
        if let Some(left_out) = self.refusals.authorizations.try_acquire(self.clock.now().tick) {
            let client = audit_client_id(&self.handle.view(), client);
            tracing::warn!(client, why, left_out, "rejected a SAML request");
            self.write_refusal(left_out, actor, Authorize::NAME, client, &Message::without_id(&why));
        }
    }

    /// Handles an authorization request. A rejection is also logged, because apps rarely show users the reason.
    pub(crate) async fn authorize(
        &self,
        address: IpAddr,
        request: Authorize,
    ) -> Result<(Authorization, Receipt), Unavailable> {
        let (actor, client) = (Actor::Anonymous(address.to_string()), request.subject());
        let ((answer, reason), receipt) = self.execute(actor.clone(), AuthorizeWithReason(request), None).await?;
        if let Authorization::Barred(denial) = &answer {
            let user = Actor::User(denial.user.clone());
            self.audit_refusal(&user, Authorize::NAME, denial.app.id.clone(), denial.why.name());
        }
        if let Some(why) = reason
            && let Some(left_out) = self.refusals.authorizations.try_acquire(self.clock.now().tick)
        {
            let (sent, client) = (&client, audit_client_id(&self.handle.view(), &client));
            // An unknown ID may be a secret in the wrong field, so the message must not repeat what was redacted.
            let repeats_id = why.id == Some("client_id_not_registered") && client != *sent;
            let why = if repeats_id { Authorization::describe_unknown_client(&client) } else { why };
            tracing::warn!(client, why = why.text, left_out, "rejected an authorization request");
            self.write_refusal(left_out, &actor, Authorize::NAME, client, &why);
        }
        Ok((answer, receipt))
    }
}
