//! The fields of an audit entry that searches use, and the rules by which an entry matches a search.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use symbolon_core::wire::audit::FieldChange;
use symbolon_core::wire::audit_subject::{StoredSubject, SubjectParts, split_user_record};
use symbolon_core::wire::audit_users::subject_user;

use super::{AUTHENTICATING_ACTIONS, AuditSearch, OriginFilter, SUPPRESSED_REFUSALS};

/// The actions that record a gap in a node's log, or its handover.
const LOG_MARKER_ACTIONS: [&str; 5] =
    ["evict_audit_entries", "restore_backup", "lose_database", "detect_rollback", "hand_over_audit_log"];

/// The actions in [`AUTHENTICATING_ACTIONS`] whose subject is a client.
const CLIENT_ACTIONS: [&str; 4] = ["token", "push_request", "introspect", "revoke"];

/// The administrative actions whose entries may list no changed record.
const ACTIONS_WITHOUT_RECORDS: &str = "end_everything end_session end_sessions found_cluster invite_node join_by_host \
    join_cluster leave_cluster make_link pin_peer present_membership replace_cluster_key revoke_node_invitation rotate_signing_key \
    take_back_access tell_roster copy_ca_key";

/// An audit entry, borrowed from its JSON.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct SearchableEntry<'a> {
    #[serde(borrow)]
    pub actor: Cow<'a, str>,
    #[serde(borrow)]
    action: Cow<'a, str>,
    #[serde(borrow)]
    subject: Cow<'a, str>,
    #[serde(deserialize_with = "SubjectParts::deserialize_known")]
    subject_parts: Option<SubjectParts>,
    /// The node that wrote the change, if it came from a peer.
    pub node: Option<String>,
    pub written_ms: Option<i64>,
    pub entry_id: Option<String>,
    pub origin: Option<String>,
    #[serde(borrow)]
    request_id: Option<BorrowedStr<'a>>,
    session: Option<IgnoredAny>,
    refused: Option<IgnoredAny>,
    #[serde(borrow)]
    entries: Vec<BorrowedStr<'a>>,
    #[serde(borrow)]
    users: Vec<BorrowedStr<'a>>,
    #[serde(borrow)]
    subs: Vec<BorrowedStr<'a>>,
    changes: Vec<FieldChange>,
    details: Value,
}

/// Serde borrows a string only as a field.
#[derive(Deserialize)]
struct BorrowedStr<'a>(#[serde(borrow)] Cow<'a, str>);

impl AsRef<str> for BorrowedStr<'_> {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

/// Determines how long an entry is kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AuditEntryKind {
    /// A sign-in, a token request or a rejected request.
    Routine,
    /// A change on this node whose entry is not replicated.
    Change,
    /// The receipt of a peer's change.
    Receipt,
    Replicated,
}

impl SearchableEntry<'_> {
    /// Parses an entry. A damaged one has no fields, so only an unfiltered search finds it.
    pub fn parse(json: &[u8]) -> SearchableEntry<'_> {
        serde_json::from_slice::<SearchableEntry<'_>>(json).unwrap_or_default().with_subject_parts()
    }

    pub fn from_json(entry: &Value) -> SearchableEntry<'_> {
        SearchableEntry::deserialize(entry).unwrap_or_default().with_subject_parts()
    }

    fn with_subject_parts(mut self) -> Self {
        let stored = StoredSubject {
            parts: self.subject_parts.take(),
            action: &self.action,
            text: &self.subject,
            opened_session: self.session.is_some(),
            changes: &self.changes,
            records: &self.entries,
        };
        self.subject_parts = stored.read();
        self
    }

    /// Divides the ID of a changed record into the user with whom it begins, and the rest.
    fn split_user_record<'b>(&self, id: &'b str) -> (&'b str, &'b str) {
        // A receipt lists no users, but has the parts of its record's ID.
        let received = self.subject_parts.as_ref().and_then(SubjectParts::record).map_or(&[][..], |(_, id)| id);
        split_user_record(id, |name| {
            self.users.iter().any(|user| user.0 == name) || received.iter().any(|part| part == name)
        })
    }

    pub fn kind(&self) -> AuditEntryKind {
        let is_change = || {
            !self.entries.is_empty()
                || self.actor == "operator"
                || self.is_marker()
                || ACTIONS_WITHOUT_RECORDS.split(' ').any(|action| self.action == action)
        };
        match (&self.entry_id, &self.node) {
            (Some(_), _) => AuditEntryKind::Replicated,
            (None, Some(_)) => AuditEntryKind::Receipt,
            (None, None) if !self.is_failure() && is_change() => AuditEntryKind::Change,
            (None, None) => AuditEntryKind::Routine,
        }
    }

    /// Whether the entry is a rejected request, or counts rejected requests that were not recorded.
    pub fn is_failure(&self) -> bool {
        self.refused.is_some() || self.action == SUPPRESSED_REFUSALS
    }

    pub fn is_marker(&self) -> bool {
        LOG_MARKER_ACTIONS.contains(&&*self.action) && self.refused.is_none()
    }

    /// The texts that are searched for substrings: the subject, a new user's groups, and imported records.
    pub fn searchable_texts(&self) -> impl Iterator<Item = &str> {
        let entries = self.entries.iter().filter(|_| matches!(&*self.action, "add_user" | "use_invitation"));
        let groups = entries.filter_map(|BorrowedStr(entry)| entry.strip_prefix("memberships/"));
        let lists = self.details.as_object().filter(|_| self.action == "import").into_iter().flat_map(Map::values);
        [&*self.subject].into_iter().chain(groups).chain(lists.flat_map(string_values))
    }

    /// The names of the objects that a change involves. They must match exactly.
    pub fn object_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.changed_objects().flat_map(|(_, id)| id.split(" in ")).collect();
        let values = self.changes.iter().flat_map(|change| [&change.old, &change.new]);
        let details = ["app", "for", "groups", "groups_added", "groups_removed"].map(|key| &self.details[key]);
        names.extend(values.chain(details).flat_map(string_values));
        names
    }

    /// The names and subject identifiers of the users whom the entry is by or about. Entries from older builds lack
    /// `users` and `subs`, so the other fields count too.
    pub fn users(&self) -> Vec<&str> {
        let mut users: Vec<&str> = self.users.iter().chain(&self.subs).map(|BorrowedStr(user)| &**user).collect();
        users.extend(self.acting_user());
        users.extend(subject_user(&self.action, &self.subject, self.subject_parts.as_ref()));
        users.extend(string_values(&self.details["user"]).chain(string_values(&self.details["users"])));
        let owned = self.changed_objects().filter(|(collection, _)| belongs_to_user(collection));
        users.extend(owned.map(|(_, id)| self.split_user_record(id).0));
        users.extend(self.renames().map(|(key, _)| key));
        users
    }

    /// The user who acted, signed in, or for whom an app received a token.
    pub fn acting_user(&self) -> Option<&str> {
        self.actor.strip_prefix("user ").or_else(|| match CLIENT_ACTIONS.contains(&&*self.action) {
            true => self.details["user"].as_str().filter(|_| self.action == "token" && self.refused.is_none()),
            false => self.proven_caller(),
        })
    }

    /// The name as which an anonymous caller authenticated in this very action, such as a sign-in.
    pub fn proven_caller(&self) -> Option<&str> {
        let authenticates = self.session.is_some() || AUTHENTICATING_ACTIONS.contains(&&*self.action);
        (authenticates && self.actor.starts_with("anonymous ") && self.refused.is_none()).then_some(&*self.subject)
    }

    /// The original name and the alias of each user whose alias the entry adds or removes.
    pub fn renames(&self) -> impl Iterator<Item = (&str, &str)> {
        let ids = self.entries.iter().filter_map(|BorrowedStr(entry)| entry.strip_prefix("aliases/user in "));
        ids.map(|id| self.split_user_record(id)).filter(|(_, alias)| !alias.is_empty())
    }

    /// The collection and ID of each changed record, and the kind and name of each object of `apply`.
    fn changed_objects(&self) -> impl Iterator<Item = (&str, &str)> {
        let entries = self.entries.iter().map(|BorrowedStr(entry)| &**entry);
        let records = entries.chain(self.changes.iter().map(|change| change.object.as_str()));
        let steps = string_values(&self.details["steps"]).filter_map(|step| step.split_once(' ')?.1.split_once(' '));
        records.filter_map(|record| record.split_once('/')).chain(steps)
    }

    /// The time by which a search orders this entry, which was stored at `at_ms`.
    pub fn time_ms(&self, at_ms: i64, query: &AuditSearch) -> i64 {
        self.written_ms.filter(|_| matches!(query.authors, OriginFilter::Others(_))).unwrap_or(at_ms)
    }

    /// Whether this entry, which was stored at `at_ms`, matches a search. The caller checks [`AuditSearch::before`].
    pub fn matches(&self, at_ms: i64, query: &AuditSearch) -> bool {
        let author = self.node.as_ref().filter(|_| !(query.replicated && self.entry_id.is_some()));
        let has_author = match &query.authors {
            OriginFilter::All => true,
            OriginFilter::This => author.is_none(),
            OriginFilter::Others(known) => author.is_some_and(|node| !known.contains(node)),
        };
        let time_ms = self.time_ms(at_ms, query);
        has_author
            && (if query.by_time { time_ms } else { at_ms }) >= query.since_ms
            && query.until_ms.is_none_or(|until| time_ms <= until)
            && (!query.failures || self.is_failure())
            && (!query.markers || self.is_marker())
            && query.alias.as_deref().is_none_or(|wanted| self.renames().any(|(_, alias)| alias == wanted))
            && (query.actor.is_none() || self.has_actor(query))
            && (query.subject.is_none() || self.has_subject(query))
            && (query.users.is_empty() || self.involves(&query.users, &query.accounts))
    }

    fn has_actor(&self, query: &AuditSearch) -> bool {
        query.actor.as_deref() == Some(&*self.actor)
            || self.proven_caller().is_some_and(|name| query.proven.as_deref() == Some(name))
            || self.acting_user().is_some_and(|user| {
                query.actor_users.iter().any(|wanted| wanted == user) && self.matches_account(user, &query.accounts)
            })
    }

    fn has_subject(&self, query: &AuditSearch) -> bool {
        let is_about = |text: &str| {
            self.searchable_texts().any(|topic| topic.contains(text)) || self.object_names().contains(&text)
        };
        query.subject.iter().chain(&query.also).any(|text| is_about(text))
            || self.request_id.as_ref().is_some_and(|BorrowedStr(id)| query.subject.as_deref() == Some(&**id))
            || query.acting.as_deref() == Some(&*self.actor)
            || self.involves(&query.subject_users, &query.accounts)
    }

    /// Whether the entry is by or about one of these users.
    pub(crate) fn involves(&self, wanted: &[String], accounts: &[(String, String)]) -> bool {
        let users = self.users();
        wanted.iter().any(|user| users.contains(&user.as_str()) && self.matches_account(user, accounts))
    }

    /// Returns false if the entry's user with this name is none of the [wanted accounts](AuditSearch::accounts).
    fn matches_account(&self, user: &str, accounts: &[(String, String)]) -> bool {
        let mut wanted = accounts.iter().filter(|(name, _)| name == user).peekable();
        wanted.peek().is_none()
            || self.subs_of(user).is_empty()
            || wanted.any(|(_, sub)| self.subs.iter().any(|BorrowedStr(own)| own == sub))
    }

    /// The subject identifiers that may be this user's. Empty if the entry does not record it.
    pub fn subs_of(&self, user: &str) -> Vec<&str> {
        let Some(position) = self.users.iter().position(|BorrowedStr(name)| name == user) else { return Vec::new() };
        // The actor comes first in both lists.
        let has_other_actor = position > 0 && (self.actor.starts_with("user ") || self.actor.starts_with("token "));
        self.subs.iter().skip(has_other_actor.into()).map(|BorrowedStr(sub)| &**sub).collect()
    }

    /// The original name and subject identifier of each deleted user who had this verified address or full name.
    pub fn deleted_users(&self, typed: &str) -> Vec<(&str, &str)> {
        let deletions = self.changes.iter().filter(|change| change.field == "sub" && change.new.is_null());
        let users = deletions.filter_map(|deletion| {
            let fields = || self.changes.iter().filter(|change| change.object == deletion.object);
            let old = |name: &str| fields().find(|change| change.field == name).map(|change| &change.old);
            let is_verified = old("email_verified").is_some_and(|verified| verified == true);
            let text = if typed.contains('@') { old("email").filter(|_| is_verified) } else { old("name") };
            let user = (deletion.object.strip_prefix("users/")?, deletion.old.as_str()?);
            text?.as_str()?.eq_ignore_ascii_case(typed).then_some(user)
        });
        users.collect()
    }
}

/// The value if it is a string, or the strings in it if it is an array.
fn string_values(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(Value::as_str)
}

/// Whether the IDs in a collection begin with a user's name.
#[rustfmt::skip]
fn belongs_to_user(collection: &str) -> bool {
    matches!(
        collection,
        "user" | "users" | "user_subjects" | "user_credentials" | "user_origins" | "user_statuses" | "memberships"
            | "authenticators" | "passkeys" | "recovery_codes" | "factor_resets" | "app_passwords" | "consents"
            | "email_changes" | "imported_passwords" | "upstream_identities"
    )
}
