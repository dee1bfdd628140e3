//! Determines which groups confer the administrator and help desk roles. All cluster members must agree on them.
//!
//! Each node announces the groups that it applies. Once all members announce the same ones, they ignore their own
//! options, and a joining node copies the groups. A cell is written only when a node's options differ from them, or an
//! administrator changes them.

use minicbor::{Decode, Encode};

use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::text::check_name;
use crate::state::{Collection, CollectionValue, Group, NodeRecord, RevocationMark, Sub, View};

/// The default of the option `users.admin_group`.
const DEFAULT_ADMIN_GROUP: &str = "admins";

/// The cluster's role groups. Their cell has the ID [`RoleGroups::ID`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RoleGroups {
    /// The key of the administrator group.
    #[n(0)]
    pub admin_group: String,
    /// The key of the help desk group. Empty if there is none.
    #[n(1)]
    pub helper_group: String,
    /// How often administrators have changed each of the two groups. `None` if a node has stored the announced groups,
    /// which never undoes a change.
    #[n(2)]
    pub revisions: Option<[u32; 2]>,
    /// Only in a node's announcement: whether its own option has ever named this help desk group. This distinguishes
    /// an emptied option from the default of a node that joined.
    #[cbor(skip)]
    pub is_helper_from_option: bool,
}

/// Why the role groups need an operator's attention.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleGroupConflict {
    /// Members apply different groups, or different groups were stored concurrently.
    Disagreement,
    /// This node's options name other groups than the cluster's.
    IgnoredOption,
    /// This node's option no longer names a help desk group, but the cluster still has one.
    EmptiedOption,
    /// The chosen administrator group was deleted concurrently.
    DeletedGroup,
}

impl RoleGroups {
    /// The ID of the only cell of the collection.
    pub const ID: &str = "cluster";

    pub(crate) fn group_keys(&self) -> [&str; 2] {
        [&self.admin_group, &self.helper_group]
    }
}

impl CollectionValue for RoleGroups {
    const COLLECTION: Collection = Collection(73);
    const NAME: &'static str = "role_groups";

    fn check(&self) -> Result<(), Invalid> {
        check_name("admin_group", &self.admin_group)?;
        if self.helper_group.is_empty() { Ok(()) } else { check_name("helper_group", &self.helper_group) }
    }
}

fn announced_role_keys(record: &NodeRecord) -> Option<[&str; 2]> {
    record.role_groups.as_ref().map(RoleGroups::group_keys)
}

/// Whether a node's groups count toward an agreement. Those of a new or unconfirmed node do not: it copies its peers'.
fn is_established(record: &NodeRecord) -> bool {
    record.unconfirmed.is_none() && record.role_groups.is_some()
}

impl View {
    /// The key of the group whose members are administrators.
    pub fn admin_group(&self) -> &str {
        self.role_group_keys()[0]
    }

    /// The key of the group whose members form the help desk. Empty if there is none.
    pub fn helper_group(&self) -> &str {
        self.role_group_keys()[1]
    }

    fn role_group_keys(&self) -> [&str; 2] {
        // After concurrent changes, one administrator group must remain so that the conflict can be resolved.
        let (Some(admin), Some(helper)) = (self.latest_role_keys(0).min(), self.latest_role_keys(1).next()) else {
            return self.agreed_role_keys().unwrap_or(self.configured_role_keys());
        };
        [admin, if self.latest_role_keys(1).all(|other| other == helper) { helper } else { "" }]
    }

    /// The highest revision of the administrator group (0) or the help desk group (1).
    pub(crate) fn role_revision(&self, role: usize) -> Option<u32> {
        self.stored_role_groups().filter_map(|groups| Some(groups.revisions?[role])).max()
    }

    /// The keys that are stored for a role with its highest revision.
    fn latest_role_keys(&self, role: usize) -> impl Iterator<Item = &str> {
        let revision = self.role_revision(role);
        let latest =
            self.stored_role_groups().filter(move |groups| groups.revisions.map(|all| all[role]) == revision);
        latest.map(move |groups| groups.group_keys()[role])
    }

    fn configured_role_keys(&self) -> [&str; 2] {
        [&self.config.admin_group, &self.config.helper_group]
    }

    /// The groups that all established members announce, if these include a peer.
    fn agreed_role_keys(&self) -> Option<[&str; 2]> {
        let own = self.established_own_record();
        let mut peers = self.established_peers().map(announced_role_keys);
        let keys = peers.next()??;
        // The usual case needs no further lookups, because the result is the same with or without agreement.
        let is_agreed = keys == self.configured_role_keys()
            || peers.chain(own.map(announced_role_keys)).all(|other| other == Some(keys));
        is_agreed.then_some(keys)
    }

    /// This node's record, unless the node is new or unconfirmed. The stored record of an earlier release may announce
    /// neither groups nor an issuer: the node then applied its own options, which an upgrade must not replace.
    fn established_own_record(&self) -> Option<&NodeRecord> {
        let own = self.nodes.get(&self.identity.node)?;
        let is_from_earlier_release = own.unconfirmed.is_none() && own.issuer_fingerprint.is_none();
        (is_established(own) || is_from_earlier_release).then_some(own)
    }

    fn established_peers(&self) -> impl Iterator<Item = &NodeRecord> {
        let records = self.pinned.keys().filter_map(|node| self.nodes.get(node));
        records.map(|record| &**record).filter(|record| is_established(record))
    }

    /// The values that administrators have stored, or else those of nodes. There are several after concurrent writes.
    pub(crate) fn stored_role_groups(&self) -> impl Iterator<Item = &RoleGroups> {
        let cell = self.cell(RoleGroups::COLLECTION, RoleGroups::ID);
        let all = move || cell.into_iter().flat_map(Cell::siblings).filter_map(|it| it.value.read::<RoleGroups>());
        let is_chosen = all().any(|groups| groups.revisions.is_some());
        all().filter(move |groups| groups.revisions.is_some() == is_chosen)
    }

    /// The groups for this node's record. `None` if the node is new, or its options name no valid group.
    pub(crate) fn role_groups_to_announce(&self) -> Option<RoleGroups> {
        // An invited node starts without users, and must not announce its own options before it knows the cluster's.
        let awaits_record = !self.pinned.is_empty() && !self.pinned.keys().any(|peer| self.nodes.contains_key(peer));
        let is_new = self.config.users.is_empty()
            && self.established_own_record().is_none()
            && (awaits_record || self.ids(Sub::COLLECTION, "").next().is_none());
        let [admin_group, helper_group] = self.role_group_keys().map(str::to_owned);
        let is_helper_from_option = self.has_configured_helper_group(&helper_group);
        let groups = RoleGroups { admin_group, helper_group, revisions: None, is_helper_from_option };
        (!is_new && groups.check().is_ok()).then_some(groups)
    }

    /// Whether this node's option names this help desk group, or did so before.
    fn has_configured_helper_group(&self, group: &str) -> bool {
        let own = || self.nodes.get(&self.identity.node)?.role_groups.as_ref();
        let named_it = |own: &RoleGroups| own.is_helper_from_option && own.helper_group == group;
        !group.is_empty() && (self.config.helper_group == group || own().is_some_and(named_it))
    }

    /// Whether a member of this group could act in its role.
    pub(crate) fn has_effective_member(&self, group: &str) -> bool {
        self.members_after(group, "").any(|user| self.is_active_user(user) && !self.withholds_role(user, group))
    }

    /// Whether no active administrator remains. This reads the administrator group only up to its first active member.
    pub(crate) fn lacks_administrator(&self) -> bool {
        let group = self.admin_group();
        // A cluster that is managed only from its hosts has never had an administrator group.
        let expects_one = self.get::<Group>(group).is_some()
            || self.role_revision(0).is_some()
            || !self.revocations(RevocationMark::Group(group)).0.is_empty()
            || self.get::<Group>(DEFAULT_ADMIN_GROUP).is_some_and(|former| former.protected == Some(true));
        expects_one && !self.has_effective_member(group)
    }

    /// Whether the chosen administrator group exists, but has no member who can act.
    pub fn is_chosen_admin_group_vacant(&self) -> bool {
        let group = self.admin_group();
        self.role_revision(0).is_some() && self.get::<Group>(group).is_some() && !self.has_effective_member(group)
    }

    /// The agreed groups, if this node would return to other ones should the agreement end.
    pub(crate) fn role_groups_to_store(&self) -> Option<RoleGroups> {
        let is_due =
            self.stored_role_groups().next().is_none() && self.role_group_keys() != self.configured_role_keys();
        let groups = is_due.then(|| self.role_groups_to_announce())??;
        Some(RoleGroups { is_helper_from_option: false, ..groups })
    }

    pub(crate) fn role_group_conflict(&self) -> Option<RoleGroupConflict> {
        let (keys, [admin, helper]) = (self.role_group_keys(), self.configured_role_keys());
        let is_stored = self.stored_role_groups().next().is_some();
        let is_chosen = is_stored && self.role_revision(0).is_some();
        if is_chosen && self.get::<Group>(keys[0]).is_none() {
            return Some(RoleGroupConflict::DeletedGroup);
        }
        let disagrees = match is_stored {
            true => self.stored_role_groups().any(|other| other.group_keys() != keys),
            false => self.established_peers().filter_map(announced_role_keys).any(|other| other != keys),
        };
        if disagrees {
            return Some(RoleGroupConflict::Disagreement);
        }
        if !is_chosen && helper.is_empty() && self.has_configured_helper_group(keys[1]) {
            return Some(RoleGroupConflict::EmptiedOption);
        }
        // A node that joins has the default options, which express no intent.
        let is_ignored = ![keys[0], DEFAULT_ADMIN_GROUP].contains(&admin) || ![keys[1], ""].contains(&helper);
        is_ignored.then_some(RoleGroupConflict::IgnoredOption)
    }
}
