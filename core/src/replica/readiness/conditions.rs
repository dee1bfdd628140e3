//! Determines why this node is not ready, and which alarms it raises. [`View::may`](crate::state::View::may) decides
//! what the node still does for each reason.

use super::alarm::ReplicaAlarm;
use super::one_way_links;
use super::parts::ClockDoubts;
use crate::crdt::NodeId;
use crate::crypto::JwsAlgorithm;
use crate::fault::Message;
use crate::replica::keys::parts::SigningState;
use crate::replica::replication::parts::Stall;
use crate::replica::{Fact, Replica};
use crate::state::{Readiness, RejectedInvitee, RoleGroupConflict, View};

/// The description of the `unconfirmed` reason and alarm, with the remedy.
const UNCONFIRMED_MESSAGE: &str = "this node's database was lost, damaged or restored and may lack revocations: start a peer with an intact database, \
                           restore a backup with `symbolon restore`, or accept the current data with `symbolon node accept-database`";

const LONG_ABSENCE_MESSAGE: &str = "this node was off for longer than gossip.max_absence_s and may lack revocations: start another \
                            member, or serve the current data with `symbolon node resume`";
const CLOCK_FAR_BEHIND_MESSAGE: &str = "the system clock is more than a day behind this node's last write: correct the clock \
                                or, if it is right, restart with `symbolon serve --accept-clock`";
const REVOCATIONS_DELETED_MESSAGE: &str = "this node has deleted revocations that have not expired by the system clock: \
                                   correct the clock or, if it is right, restart with `symbolon serve \
                                   --accept-clock`, which revokes all sessions, grants, consents, links, API tokens \
                                   and app passwords";
const KEY_PENDING_MESSAGE: &str =
    "one of this node's signing keys is not active yet: it is being generated or replicated to peers";
const KEY_UNCONFIRMED_MESSAGE: &str = "this node waits up to two heartbeats for a peer to confirm that its signing keys were \
                             not withdrawn while it was off";
const IMPERSONATED_ALARM: &str = "another process is signing with a copy of this node's identity: expel this node with \
    `symbolon node expel --compromised`";
const REUSED_INVITATION_ALARM: &str =
    "two members joined with the same invitation: if you recognize only one of them, expel the other";
const CLOCK_TIE_ALARM: &str = "this node and its peers disagree about the time, so changes do not replicate between \
    them: correct the wrong clock";
const ROLE_CONFLICT_ALARM: &str = "the nodes disagree about the administrator or help desk group: set both with \
    `symbolon group roles` on a node's host";
const EMPTY_ROLE_OPTION_ALARM: &str = "this node's users.helper_group is now empty, but the cluster keeps its help \
    desk group: disable or confirm it with `symbolon group roles --helper-group`";
const DELETED_ROLE_GROUP_ALARM: &str = "the administrator group was deleted, so no user is an administrator: choose \
    another one with `symbolon group roles --admin-group` on a node's host";
const IGNORED_ROLE_OPTION_ALARM: &str = "this node's users.admin_group or users.helper_group differs from the cluster's \
    role groups and is ignored: remove the option, or change the groups with \
    `symbolon group roles`";

/// The description of a reason or an alarm, if it has a catalog ID by which it can be translated.
pub fn condition_message(name: &str) -> Option<Message> {
    match name {
        "cloned" => Some(cloned_message()),
        "store_stalled" => Some(store_stalled_message()),
        "store_behind" => Some(store_behind_message()),
        "no_administrator" => Some(no_administrator_message()),
        "invitee_rejected" => Some(invitee_rejected_message()),
        "issuer_mismatch" => Some(issuer_mismatch_message()),
        "version_mismatch" => Some(version_mismatch_message()),
        one_way_links::ALARM => Some(one_way_links::message()),
        _ => None,
    }
}

fn store_stalled_message() -> Message {
    Message::new(
        "readiness_store_stalled",
        "a database write has made no progress for limits.commit_timeout_s: check this node's disk. The node recovers \
         when the write completes",
        &[],
    )
}

fn store_behind_message() -> Message {
    Message::new(
        "readiness_store_behind",
        "this node may lack revocations and cannot store them, so it validates no credentials",
        &[],
    )
}

fn cloned_message() -> Message {
    Message::new(
        "readiness_cloned",
        "another process uses this node's identity, so this one has stopped serving and replicating. It may be the \
         original. Permanently stop one of the two and, if you keep this one, run `symbolon node clear-clone` on its \
         host",
        &[],
    )
}

fn no_administrator_message() -> Message {
    Message::new(
        "alarm_no_administrator",
        "no active administrator remains: on a node's host, run `symbolon user add NAME --group GROUP`, where GROUP \
         is the administrator group that `symbolon group roles` shows. If it was deleted, first run \
         `symbolon group add GROUP`",
        &[],
    )
}

fn invitee_rejected_message() -> Message {
    Message::new(
        "alarm_invitee_rejected",
        "this node rejects a running node that a former member invited, and may lack its changes, including \
         revocations: find it with `symbolon node list` on this node. If its ID belongs to one of your machines, run \
         `symbolon node expel INVITER --keep ID`; otherwise, expel it",
        &[],
    )
}

fn issuer_mismatch_message() -> Message {
    Message::new(
        "alarm_issuer_mismatch",
        "the nodes have different issuer URLs, so they reject each other's tokens: set the same cluster.issuer on \
         every node, and restart the nodes that you changed",
        &[],
    )
}

fn version_mismatch_message() -> Message {
    Message::new(
        "alarm_version_mismatch",
        "these nodes run another version of Symbolon, so no change or revocation replicates between them and this \
         node: install the same release on every node",
        &[],
    )
}

/// All possible obstacles to serving. Each field is true if that obstacle exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::replica) struct HealthFlags {
    store_failed: bool,
    stall: Option<Stall>,
    starting: bool,
    clock: ClockDoubts,
    /// The entries that a fast clock purged are not durably restored yet.
    purged_early: bool,
    clock_vote_tied: bool,
    no_signing_key: bool,
    keys_unconfirmed: bool,
    no_wrapping_key: bool,
    behind_peers: bool,
    unconfirmed: bool,
    offline_too_long: bool,
    not_a_member: bool,
    rejected_by_peers: bool,
    secret_mismatch: bool,
    never_synced: bool,
    impersonated: bool,
    cloned: bool,
    invitation_reused: bool,
    rejected_invitees: Vec<RejectedInvitee>,
    role_groups: Option<RoleGroupConflict>,
    no_administrator: bool,
    issuer_mismatch: bool,
    /// The names of the peers whose membership statements a restored node waits for.
    awaited_peers: String,
    /// The names of the peers that became unreachable before they sent the changes that they had announced.
    peers_with_lost_changes: String,
    /// The names of the peers that have another wire version.
    peers_with_other_version: String,
    /// The description of the links that work in one direction only.
    one_way_links: Option<String>,
}

/// The flags that depend only on the durable view. Readiness is updated far more often than that changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::replica) struct DataFlags {
    role_groups: Option<RoleGroupConflict>,
    lacks_administrator: bool,
    issuer_mismatch: bool,
}

impl DataFlags {
    fn of(view: &View) -> DataFlags {
        DataFlags {
            role_groups: view.role_group_conflict(),
            lacks_administrator: view.is_caught_up && view.lacks_administrator(),
            issuer_mismatch: view.has_peer_with_other_issuer(),
        }
    }
}

impl HealthFlags {
    /// The name and a description of each existing obstacle. `failure` is the reason why the store failed.
    fn not_ready_reasons(&self, failure: &str) -> Vec<(&'static str, String)> {
        let beyond = |problem: &str| format!("{problem}, by more than max_clock_drift");
        let behind = match self.clock {
            ClockDoubts { deleted_early: true, .. } => REVOCATIONS_DELETED_MESSAGE.into(),
            ClockDoubts { far_behind: true, .. } => CLOCK_FAR_BEHIND_MESSAGE.into(),
            _ => beyond("the system clock is behind the timestamps of this node's own changes"),
        };
        // A jump already explains why the clock is behind, unless the operator may have to act.
        let is_behind = ((self.clock.behind || self.purged_early) && !self.clock.jumped)
            || self.clock.far_behind
            || self.clock.deleted_early;
        let all = [
            (self.store_failed, "store", format!("the database no longer accepts writes: {failure}")),
            (self.stall.is_some(), "store_stalled", store_stalled_message().text),
            (self.stall == Some(Stall::Behind), "store_behind", store_behind_message().text),
            (self.cloned, "cloned", cloned_message().text),
            (self.starting, "starting", "this node is starting, and its first database write is in progress".into()),
            (self.unconfirmed, "unconfirmed", self.describe_unconfirmed()),
            (self.offline_too_long, "long_absence", LONG_ABSENCE_MESSAGE.into()),
            (self.clock.jumped, "clock_jumped", beyond("the system clock jumped relative to the monotonic clock")),
            (
                self.clock.outvoted,
                "clock_outvoted",
                beyond("this node's clock differs from the clocks of a majority of its peers"),
            ),
            (is_behind, "clock_behind", behind),
            (
                self.no_signing_key,
                "no_signing_key",
                if self.keys_unconfirmed { KEY_UNCONFIRMED_MESSAGE } else { KEY_PENDING_MESSAGE }.into(),
            ),
            (self.no_wrapping_key, "no_wrapping_key", "this node has no wrapping key yet".into()),
            (
                self.behind_peers,
                "catching_up",
                "this node has not yet received the changes made while it was offline".into(),
            ),
            (
                self.not_a_member,
                "not_a_member",
                "this node has left its cluster or was expelled: create a new node with `symbolon init`".into(),
            ),
        ];
        // An isolated clone cannot overcome any other obstacle, so their remedies would mislead.
        let is_relevant = |name: &str| !self.cloned || ["store", "store_stalled", "cloned"].contains(&name);
        let reasons = all.into_iter().filter(|(applies, name, _)| *applies && is_relevant(name));
        reasons.map(|(_, name, text)| (name, text)).collect()
    }

    fn describe_unconfirmed(&self) -> String {
        let nodes = &self.awaited_peers;
        match nodes.is_empty() {
            true => UNCONFIRMED_MESSAGE.into(),
            false => format!(
                "this node's list of members comes from a backup, and these peers have not confirmed it: {nodes}. \
                 Start them, name a current member with `symbolon node resume --from NODE` or, if none is left, run \
                 `symbolon node accept-database`"
            ),
        }
    }

    /// The code and description of each raised alarm.
    fn alarms(&self) -> Vec<(&'static str, String)> {
        ReplicaAlarm::ALL.iter().filter_map(|alarm| Some((alarm.code(), self.describe_alarm(*alarm)?))).collect()
    }

    /// The description of an alarm; `None` unless it is raised.
    fn describe_alarm(&self, alarm: ReplicaAlarm) -> Option<String> {
        match alarm {
            ReplicaAlarm::StoreStalled => self.stall.is_some().then(|| store_stalled_message().text),
            ReplicaAlarm::Cloned => self.cloned.then(|| cloned_message().text),
            ReplicaAlarm::Impersonated => self.impersonated.then(|| IMPERSONATED_ALARM.into()),
            ReplicaAlarm::InvitationUsedTwice => self.invitation_reused.then(|| REUSED_INVITATION_ALARM.into()),
            ReplicaAlarm::InviteeRejected => {
                (!self.rejected_invitees.is_empty()).then(|| invitee_rejected_message().text)
            }
            ReplicaAlarm::Unconfirmed => self.unconfirmed.then(|| self.describe_unconfirmed()),
            ReplicaAlarm::LongAbsence => self.offline_too_long.then(|| LONG_ABSENCE_MESSAGE.into()),
            ReplicaAlarm::ClockDisagreement => self.clock_vote_tied.then(|| CLOCK_TIE_ALARM.into()),
            ReplicaAlarm::ChangesMissing => {
                let nodes = &self.peers_with_lost_changes;
                (!nodes.is_empty()).then(|| {
                    format!(
                        "these nodes became unreachable before they sent their latest changes: {nodes}. Start them, \
                         or repeat the changes"
                    )
                })
            }
            ReplicaAlarm::OneWayLink => self.one_way_links.clone(),
            ReplicaAlarm::RoleGroups => self.role_groups.as_ref().map(|conflict| match conflict {
                RoleGroupConflict::Disagreement => ROLE_CONFLICT_ALARM.into(),
                RoleGroupConflict::IgnoredOption => IGNORED_ROLE_OPTION_ALARM.into(),
                RoleGroupConflict::EmptiedOption => EMPTY_ROLE_OPTION_ALARM.into(),
                RoleGroupConflict::DeletedGroup => DELETED_ROLE_GROUP_ALARM.into(),
            }),
            ReplicaAlarm::NoAdministrator => self.no_administrator.then(|| no_administrator_message().text),
            ReplicaAlarm::IssuerMismatch => self.issuer_mismatch.then(|| issuer_mismatch_message().text),
            ReplicaAlarm::VersionMismatch => {
                let nodes = &self.peers_with_other_version;
                (!nodes.is_empty()).then(|| format!("({nodes}) {}", version_mismatch_message().text))
            }
        }
    }

    /// The reason why this node does not take part in its cluster.
    fn isolation_reason(&self) -> Option<(&'static str, String)> {
        let refused =
            "every reachable peer rejects this node: pin it on those peers and add it to their gossip.allowed_nodes";
        let unjoined = "peers are reachable, but this node has not synchronized with any of them";
        let secret = "this node's link secret does not match that of any reachable peer (mac_mismatch), or one side \
             has no secret: link.secret_file must have the same contents on all nodes";
        match (self.rejected_by_peers, self.never_synced) {
            (true, _) if self.secret_mismatch => Some(("link_secret", secret.into())),
            (true, _) => Some(("not_admitted", refused.into())),
            (false, true) => Some(("not_joined", unjoined.into())),
            (false, false) => None,
        }
    }
}

impl Replica {
    /// Decides whether this node may serve. The result is published at once, because it is not part of the stored
    /// state.
    pub(in crate::replica) fn update_readiness(&mut self) {
        self.update_clock_trust();
        self.prune_rejected_invitees();
        self.check_downtime();
        let data = self.upkeep.data_flags(self.journal.durable(), DataFlags::of);
        let flags = self.health_flags(data);
        if !self.upkeep.update_health_flags(&flags) {
            return; // The obstacles to serving are unchanged, and so are their descriptions.
        }
        if !flags.peers_with_lost_changes.is_empty() && flags.stall.is_none() {
            self.journal.mark_meta_dirty();
        }
        let reasons = flags.not_ready_reasons(self.journal.failure().map_or("", |reason| &**reason));
        let readiness = Readiness {
            reasons,
            apart: flags.isolation_reason(),
            alarms: flags.alarms(),
            rejected_invitees: flags.rejected_invitees.clone(),
            peers_with_other_version: self.peers_with_other_version().collect(),
        };
        let Some(former) = self.journal.set_readiness(&readiness, self.clock.now()) else { return };
        self.log_one_way_links(&former, flags.one_way_links);
        if former.reasons != readiness.reasons {
            let names = readiness.reasons.iter().map(|(name, _)| *name).collect();
            self.note(Fact::Readiness { reasons: names });
        }
        if former.apart != readiness.apart {
            self.note(Fact::Isolated { reason: readiness.apart.map(|(name, _)| name) });
        }
    }

    fn health_flags(&self, data: DataFlags) -> HealthFlags {
        let view = self.journal.durable();
        HealthFlags {
            store_failed: self.journal.has_failed(),
            stall: self.journal.stall(),
            starting: self.journal.view_number() == 0,
            clock: self.clock.doubts(),
            purged_early: self.is_purge_mark_in_future(view.entries.purge_mark()),
            clock_vote_tied: self.clock.is_vote_tied(),
            keys_unconfirmed: !self.signing.may_sign(),
            offline_too_long: self.is_stale_after_downtime() && !self.is_recovering(),
            no_signing_key: self.lacks_signing_key(),
            no_wrapping_key: self.journal.durable().wrapping.sealing().is_none(),
            behind_peers: !self.journal.head().is_caught_up && !self.is_recovering(),
            unconfirmed: self.is_recovering(),
            not_a_member: self.journal.head().is_former_member(),
            rejected_by_peers: self.is_rejected_by_peers(),
            secret_mismatch: self.has_secret_mismatch(),
            // Clocks and a restore have their own reasons and alarms.
            never_synced: self.has_never_synced()
                && !self.clock.is_doubtful()
                && !self.recovery.is_verifying_members(),
            cloned: self.recovery.is_cloned(),
            impersonated: self.gossip.stats.impersonations > 0,
            invitation_reused: self.journal.head().roster.duplicate_invitees().is_some(),
            rejected_invitees: self.presentations.rejected.list(),
            role_groups: data.role_groups,
            // A node that is missing changes may have the group without its members.
            no_administrator: data.lacks_administrator && !self.is_recovering(),
            issuer_mismatch: data.issuer_mismatch,
            awaited_peers: self.peer_names(self.peers_pending_verification()),
            peers_with_lost_changes: self.peer_names(self.peers_with_lost_changes()),
            peers_with_other_version: self.peer_names(self.peers_with_other_version()),
            one_way_links: self.describe_one_way_links(),
        }
    }

    fn peer_names(&self, nodes: impl Iterator<Item = NodeId>) -> String {
        nodes.map(|node| self.peer_name(node)).collect::<Vec<_>>().join(", ")
    }

    /// Returns true if the node must not start to serve, because an algorithm lacks an active key. Clients cache the key set, so it must be
    /// complete when they first read it. When the node serves already, a new algorithm or app does not stop it.
    fn lacks_signing_key(&self) -> bool {
        let view = self.journal.durable();
        // A new node has caught up before the apps that it received are durable.
        let lacks = |algorithm: &JwsAlgorithm| {
            view.jws_signer(*algorithm).is_none()
                && SigningState::is_required_to_serve(self.journal.head(), *algorithm)
        };
        view.signer.is_none() || (!self.signing.has_signed() && JwsAlgorithm::OPTIONAL.iter().any(lacks))
    }
}
