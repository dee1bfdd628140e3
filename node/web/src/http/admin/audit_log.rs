//! The audit log's admin route, and the recording of events that change no state: sign-ins and rejected requests.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use serde_json::{Value, json};
use symbolon_api::audit::AuditLog;
use symbolon_core::admin::API_TOKEN_PREFIX;
use symbolon_core::fault::Message;
use symbolon_core::login::{Session, audit_client_id};
use symbolon_core::oauth::{Authorization, Authorize, AuthorizeWithReason, CheckLogoutRedirect, RejectedRedirect};
use symbolon_core::request::{Actor, Question, Receipt, Unavailable};
use symbolon_core::time::Tick;
use symbolon_core::wire::audit::{AuditEntry, truncate_text};
use symbolon_server_base::ports::{AuditSearch, SUPPRESSED_REFUSALS};
use symbolon_server_base::runtime::task;

use super::audit;
use super::routing::{Requirement, Routes};
use crate::http::App;
use crate::http::middleware::limit::{BucketHashKey, Limiter};
use crate::http::openapi::integer_in;
use crate::i18n::{Messages, message_record, recognize, record_from_message};

/// The rate limit for audit entries about rejections: the burst size, and the refill time per entry in milliseconds.
const REFUSAL_RATE: (u64, u64) = (100, 100);
/// The burst size and refill time for entries about rejected authorization requests. These are also logged, which
/// adds at most 30 MB a day.
const AUTHORIZE_REFUSAL_RATE: (u64, u64) = (50, 1000);
/// The minimum interval between warnings about a client whose ID tokens omit groups.
const GROUPS_WARNING_INTERVAL_MS: u64 = 3_600_000;
/// The maximum number of entries in one response.
pub(in crate::http) const MAX_RESPONSE_ENTRIES: usize = 1000;

/// The key in an entry's `details` for the message ID and arguments of its refusal.
pub(in crate::http) const MESSAGE_DETAIL_KEY: &str = "message";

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
pub(in crate::http) fn split_error_code(refused: &str) -> (&str, &str) {
    refused
        .split_once(": ")
        .filter(|(code, why)| OAUTH_ERROR_CODES.contains(code) && !why.is_empty())
        .unwrap_or(("", refused))
}

/// The message record of an entry's refusal, and the ID of its first clause. The record of a compound reason identifies
/// only the appended hint, and a truncated reason has no record.
pub(in crate::http) fn identify_refusal(entry: &Value) -> (Value, Option<&'static str>) {
    let (_, why) = split_error_code(entry["refused"].as_str().unwrap_or_default());
    // Older versions recorded only the text, in their own wording.
    let why = Messages::default().localize_text(why);
    let record = entry["details"].get(MESSAGE_DETAIL_KEY).cloned().or_else(|| message_record(&why));
    let first_clause = why.split_once(": ").and_then(|(clause, _)| recognize(clause)).map(|found| found.id());
    (record.unwrap_or_default(), first_clause)
}

pub(super) fn routes() -> Routes {
    let integer = || integer_in(i64::MIN, i64::MAX as u64);
    Routes::new().at("/api/admin/audit").get(audit::list, Requirement::VIEW, move |op| {
        op.summary("Returns the audit log of this node, another node or all nodes, newest entry first.")
            .query_parameters(&[
                ("before?", "Returns only entries before the one with this ID.", integer()),
                ("since?", "Returns only entries since this Unix time, in seconds.", integer()),
                ("until?", "Returns only entries before this Unix time, in seconds.", integer()),
                ("cursor?", "The position at which a page begins, from the previous page's `next` URL.", json!("")),
                ("actor?", "Returns only entries with this actor, such as `user ada`.", json!("")),
                (
                    "subject?",
                    "Returns only entries about this user, group, app or request ID, or whose subject contains this \
                     text.",
                    json!(""),
                ),
                ("user?", "Returns only entries by or about the user with this name or `sub`.", json!("")),
                ("failures?", "Set to `true` to return only rejected requests.", json!(true)),
                (
                    "limit?",
                    "Maximum number of entries. The default is 100 and the limit is 1000.",
                    integer_in(0, u64::MAX),
                ),
                ("nodes?", "A node's name or ID, or `all` for every node. Defaults to this node.", json!("")),
            ])
            .errors(&[404])
            .returns::<AuditLog>(200)
    })
}

/// Limits the audit and log lines that any caller can cause.
pub(in crate::http) struct RefusalLogLimits {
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
    pub(in crate::http) fn new(key: BucketHashKey) -> RefusalLogLimits {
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

impl App {
    /// Writes an audit entry for an action that changes no state.
    pub(in crate::http) fn audit_event(&self, actor: &Actor, action: &'static str, subject: String) {
        self.write_audit_entry(actor, AuditEntry { action: action.into(), subject, ..AuditEntry::default() });
    }

    /// Adds the actor, the client's address, the request ID and the users to a local entry, and writes it.
    fn write_audit_entry(&self, actor: &Actor, mut entry: AuditEntry) {
        (entry.actor, entry.subject) = (actor.to_string(), truncate_text(entry.subject));
        entry.address = actor.address().map(str::to_owned).or_else(|| Some(task::client_address()?.to_string()));
        entry.request_id = task::request_id().map(|id| id.as_str().to_owned());
        entry.identify_users(&self.handle.view(), actor.user());
        self.handle.write_audit_entry(&entry, self.now());
    }

    /// Writes an audit entry for a sign-in.
    pub(in crate::http) fn audit_sign_in(&self, actor: &Actor, method: &'static str, session: &Session) {
        let subject = session.user.clone();
        let session = Some(format!("{:032x}", u128::from_be_bytes(session.sid)));
        self.write_audit_entry(
            actor,
            AuditEntry { action: method.into(), subject, session, ..AuditEntry::default() },
        );
    }

    /// Warns that a user's groups did not fit into an ID token for this client, which can get them only from the
    /// userinfo endpoint.
    pub(in crate::http) fn warn_groups_omitted(&self, client: &str) {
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
    pub(in crate::http) fn audit_refusal(&self, actor: &Actor, action: &'static str, subject: String, why: &str) {
        self.audit_refusal_message(actor, action, subject, &Message::without_id(why));
    }

    /// Like [`App::audit_refusal`], and records the message's ID and arguments.
    pub(in crate::http) fn audit_refusal_message(
        &self,
        actor: &Actor,
        action: &'static str,
        subject: String,
        why: &Message,
    ) {
        if let Some(left_out) = self.refusals.answers.try_acquire(self.clock.now().tick) {
            self.write_refusal(left_out, actor, action, subject, why);
        }
    }

    fn write_refusal(&self, left_out: u64, actor: &Actor, action: &'static str, mut subject: String, why: &Message) {
        // The subject is often the request's path, in which a caller may have put a whole API token instead of its ID.
        if let Some(start) = subject.find(API_TOKEN_PREFIX) {
            subject.truncate(start + API_TOKEN_PREFIX.len());
        }
        if left_out > 0 {
            let entry = AuditEntry {
                action: SUPPRESSED_REFUSALS.into(),
                subject: format!("{left_out} more"),
                ..AuditEntry::default()
            };
            self.handle.write_audit_entry(&entry, self.now());
        }
        let text = truncate_text(why.text.clone());
        // The arguments of a truncated message could exceed the size limit of an entry.
        let carried = record_from_message(why).filter(|_| text == why.text);
        let (message, refused) = (carried.or_else(|| message_record(split_error_code(&text).1)), Some(text));
        let details = message.into_iter().map(|message| (MESSAGE_DETAIL_KEY.to_owned(), message)).collect();
        self.write_audit_entry(
            actor,
            AuditEntry { action: action.into(), subject, refused, details, ..AuditEntry::default() },
        );
    }

    /// Records in the log and the audit log that the post-logout redirect URI of this logout request was rejected, if it was.
    pub(in crate::http) async fn audit_rejected_logout_redirect(&self, address: IpAddr, query: &str) {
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
    pub(in crate::http) fn audit_rejected_request(&self, actor: &Actor, client: &str, why: String) {
        if let Some(left_out) = self.refusals.authorizations.try_acquire(self.clock.now().tick) {
            let client = audit_client_id(&self.handle.view(), client);
            tracing::warn!(client, why, left_out, "rejected a SAML request");
            self.write_refusal(left_out, actor, Authorize::NAME, client, &Message::without_id(&why));
        }
    }

    /// Handles an authorization request. A rejection is also logged, because apps rarely show users the reason.
    pub(in crate::http) async fn authorize(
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

impl App {
    /// Reads this node's audit entries, newest first.
    pub(in crate::http) async fn audit_entries(&self, query: AuditSearch) -> Result<Vec<Value>, String> {
        // Buffered entries must be written first, so that the result includes the latest events.
        self.handle.flush_audit_log().await;
        let entries = self.read_audit_log(move |storage| storage.past(&query)).await?;
        let render = |(id, at_ms, entry): (i64, i64, Vec<u8>)| {
            let mut entry = serde_json::from_slice(&entry).unwrap_or(Value::Null);
            (entry["id"], entry["at_ms"]) = (json!(id), json!(at_ms));
            entry
        };
        Ok(entries.into_iter().map(render).collect())
    }
}
