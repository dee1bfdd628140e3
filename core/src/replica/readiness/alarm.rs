//! The alarms that a replica raises. The server adds others, which depend on its own tasks and files.

/// A problem that needs an operator's attention at once, even if the node keeps serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaAlarm {
    /// A database write makes no progress.
    StoreStalled,
    /// Another process uses this node's identity, so this one has stopped.
    Cloned,
    /// Another process signs with a copy of this node's identity.
    Impersonated,
    /// Two members joined with the same invitation.
    InvitationUsedTwice,
    /// This node rejects a running node that a former member invited.
    InviteeRejected,
    /// The database was lost, damaged or restored.
    Unconfirmed,
    /// This node was off for longer than `gossip.max_absence_s`.
    LongAbsence,
    /// This node and its peers disagree about the time, and neither has a majority.
    ClockDisagreement,
    /// A peer became unreachable before it sent the changes that it had announced.
    ChangesMissing,
    /// A link to a peer works in one direction only.
    OneWayLink,
    /// The administrator or help desk group is in conflict, or was deleted.
    RoleGroups,
    /// No active administrator remains.
    NoAdministrator,
    /// The nodes have different issuer URLs.
    IssuerMismatch,
    /// A peer has another wire version.
    VersionMismatch,
}

impl ReplicaAlarm {
    /// The alarms that a replica evaluates, in the order in which it reports them.
    pub const ALL: &[ReplicaAlarm] = &[
        ReplicaAlarm::StoreStalled,
        ReplicaAlarm::Cloned,
        ReplicaAlarm::Impersonated,
        ReplicaAlarm::InvitationUsedTwice,
        ReplicaAlarm::InviteeRejected,
        ReplicaAlarm::Unconfirmed,
        ReplicaAlarm::LongAbsence,
        ReplicaAlarm::ClockDisagreement,
        ReplicaAlarm::ChangesMissing,
        ReplicaAlarm::OneWayLink,
        ReplicaAlarm::RoleGroups,
        ReplicaAlarm::NoAdministrator,
        ReplicaAlarm::IssuerMismatch,
        ReplicaAlarm::VersionMismatch,
    ];

    /// The stable name in `/readyz`, metrics and notifications.
    pub const fn code(self) -> &'static str {
        match self {
            ReplicaAlarm::StoreStalled => "store_stalled",
            ReplicaAlarm::Cloned => "cloned",
            ReplicaAlarm::Impersonated => "impersonated",
            ReplicaAlarm::InvitationUsedTwice => "invitation_used_twice",
            ReplicaAlarm::InviteeRejected => "invitee_rejected",
            ReplicaAlarm::Unconfirmed => "unconfirmed",
            ReplicaAlarm::LongAbsence => "long_absence",
            ReplicaAlarm::ClockDisagreement => "clock_disagreement",
            ReplicaAlarm::ChangesMissing => "changes_missing",
            ReplicaAlarm::OneWayLink => "one_way_link",
            ReplicaAlarm::RoleGroups => "role_groups",
            ReplicaAlarm::NoAdministrator => "no_administrator",
            ReplicaAlarm::IssuerMismatch => "issuer_mismatch",
            ReplicaAlarm::VersionMismatch => "version_mismatch",
        }
    }
}
