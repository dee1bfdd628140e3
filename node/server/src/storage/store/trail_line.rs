//! The fields of a stored audit line by which searches go, and whether a line is one that a search wants.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::runtime::ports::{Authors, BY_SUBJECT, Past, SUPPRESSED_REFUSALS};

/// A line of the audit trail, borrowed from its JSON.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct SearchedLine<'a> {
    #[serde(borrow)]
    pub(super) actor: Cow<'a, str>,
    #[serde(borrow)]
    action: Cow<'a, str>,
    #[serde(borrow)]
    subject: Cow<'a, str>,
    /// The node that wrote the change, if it came from a peer.
    pub(super) node: Option<String>,
    written_ms: Option<i64>,
    session: Option<IgnoredAny>,
    refused: Option<IgnoredAny>,
    #[serde(borrow)]
    entries: Vec<Entry<'a>>,
    details: Value,
}

/// The name of a changed entry. Serde borrows a text only as a field.
#[derive(Deserialize)]
struct Entry<'a>(#[serde(borrow)] Cow<'a, str>);

impl SearchedLine<'_> {
    /// Reads a line. One that is damaged has no fields, so only a search for everything finds it.
    pub(super) fn parse(json: &[u8]) -> SearchedLine<'_> {
        serde_json::from_slice(json).unwrap_or_default()
    }

    /// The names that the line is about: its subject, the groups with which a new user begins, and imported records.
    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        let entries = self.entries.iter().filter(|_| matches!(&*self.action, "add_user" | "use_invitation"));
        let groups = entries.filter_map(|Entry(entry)| entry.strip_prefix("memberships/"));
        let lists = self.details.as_object().filter(|_| self.action == "import").into_iter().flat_map(Map::values);
        let imported = lists.filter_map(Value::as_array).flatten().filter_map(Value::as_str);
        [&*self.subject].into_iter().chain(groups).chain(imported)
    }

    /// Whether the line is a rejected request, or counts rejected requests that were not recorded.
    pub(super) fn is_failure(&self) -> bool {
        self.refused.is_some() || self.action == SUPPRESSED_REFUSALS
    }

    /// Whether a search wants this line, which was stored at `at_ms`. Numbers of lines are left to the caller.
    pub(super) fn matches(&self, at_ms: i64, past: &Past) -> bool {
        let Past { before: _, since_ms, until_ms, actor, subject, also, acting, proven, failures, authors, limit: _ } =
            past;
        let (is_of_authors, made_ms) = match authors {
            Authors::All => (true, at_ms),
            Authors::This => (self.node.is_none(), at_ms),
            Authors::Others(known) => {
                (self.node.as_ref().is_some_and(|node| !known.contains(node)), self.written_ms.unwrap_or(at_ms))
            }
        };
        let is_about = |text: &String| self.topics().any(|topic| topic.contains(text));
        is_of_authors
            && (!failures || self.is_failure())
            && at_ms >= *since_ms
            && until_ms.is_none_or(|until| made_ms <= until)
            && actor.as_ref().is_none_or(|actor| {
                self.actor == *actor || self.proven_caller().is_some_and(|name| proven.as_deref() == Some(name))
            })
            && (subject.is_none()
                || subject.iter().chain(also).any(is_about)
                || acting.as_deref() == Some(&self.actor))
    }

    /// The name as which an anonymous caller authenticated in this very action, such as a sign-in.
    fn proven_caller(&self) -> Option<&str> {
        let authenticates = self.session.is_some() || BY_SUBJECT.contains(&&*self.action);
        (authenticates && self.actor.starts_with("anonymous ") && self.refused.is_none()).then_some(&*self.subject)
    }
}
