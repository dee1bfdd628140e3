//! Alarms and their causes. A cause has a stable key, so that it is notified once, however its description changes.

use super::webhook::escape_values;
use crate::fault::Message;

/// The placeholders whose values change while a cause lasts. All others identify it.
const VOLATILE_ARGUMENTS: &[&str] = &["age", "cause", "count", "error", "problem", "since"];
/// The placeholders whose values come from administrators or their servers. Users may have chosen all others.
const TRUSTED_ARGUMENTS: &[&str] = &["error", "recipient", "section", "source"];
/// The prefixes of the cluster-wide alarms that have no [`Alarm`] constant.
const SHARED_ALARMS: &[&str] = &[
    "certificate_ca_",
    "changes_missing",
    "delivery_",
    "directory_",
    "edit_conflict",
    "invitation_used_twice",
    "issuer_mismatch",
    "name_conflict",
    "no_administrator",
    "removal_",
    "role_groups",
    "saml_",
    "scim_",
];

/// A condition that needs an administrator. It is raised while it has a cause.
#[derive(Clone, Copy, Debug)]
pub struct Alarm {
    /// The stable name in `/readyz`, metrics and notifications.
    pub name: &'static str,
    /// Returns the public description, which names no user, app or server.
    pub summary: fn() -> Message,
    is_cluster_wide: bool,
}

impl Alarm {
    /// An alarm whose causes are notified by only one of the members that have them.
    pub const fn cluster_wide(name: &'static str, summary: fn() -> Message) -> Alarm {
        Alarm { name, summary, is_cluster_wide: true }
    }

    /// An alarm that each affected node notifies.
    pub const fn per_node(name: &'static str, summary: fn() -> Message) -> Alarm {
        Alarm { name, summary, is_cluster_wide: false }
    }

    /// One cause of this alarm. The message's ID and the arguments that name objects form its key.
    pub fn cause(self, message: Message) -> AlarmCause {
        AlarmCause { alarm: self, message }
    }
}

/// One object's reason for an alarm.
#[derive(Clone, Debug)]
pub struct AlarmCause {
    /// The alarm that it raises.
    pub alarm: Alarm,
    /// Names the object, so it is only for administrators.
    pub message: Message,
}

/// A cause of an alarm or of an unready state, prepared for notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedCause {
    /// The name of the alarm or the unready reason.
    pub name: String,
    /// Identifies the cause over time, and on every member.
    pub key: u64,
    pub(super) is_cluster_wide: bool,
    pub(super) text: String,
    /// The text for email and chat, in which no user-supplied value can become a link.
    pub(super) escaped_text: String,
}

impl ObservedCause {
    /// The cause that a message describes. All of an alarm's messages without an ID are the same cause.
    pub fn new(name: &str, message: &Message) -> ObservedCause {
        let objects = message.args.iter().filter(|(placeholder, _)| !VOLATILE_ARGUMENTS.contains(placeholder));
        let mut hasher = blake3::Hasher::new();
        for part in [name, message.id.unwrap_or_default()].into_iter().chain(objects.map(|(_, it)| it.as_str())) {
            // This separator does not occur in UTF-8.
            hasher.update(part.as_bytes()).update(&[0xff]);
        }
        let mut key = [0; 8];
        hasher.finalize_xof().fill(&mut key);

        let untrusted = message.args.iter().filter(|(placeholder, _)| !TRUSTED_ARGUMENTS.contains(placeholder));
        let untrusted = Vec::from_iter(untrusted.map(|(_, value)| value.as_str()));
        ObservedCause {
            name: name.to_owned(),
            key: u64::from_be_bytes(key),
            is_cluster_wide: SHARED_ALARMS.iter().any(|prefix| name.starts_with(prefix)),
            text: message.text.clone(),
            escaped_text: escape_values(&message.text, &untrusted),
        }
    }

    /// A cause whose description has no structure, so that all of it is escaped.
    pub(super) fn from_text(name: &str, object: String, text: &str) -> ObservedCause {
        let args = vec![("object", object), ("problem", text.to_owned())];
        ObservedCause::new(name, &Message { args, ..Message::without_id(text) })
    }
}

impl From<AlarmCause> for ObservedCause {
    fn from(AlarmCause { alarm, message }: AlarmCause) -> ObservedCause {
        ObservedCause { is_cluster_wide: alarm.is_cluster_wide, ..ObservedCause::new(alarm.name, &message) }
    }
}
