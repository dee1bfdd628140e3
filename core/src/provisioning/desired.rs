//! Computes what an app should have, and how the ledger differs from that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::digest;
use super::open_removals::removal_id;
use crate::apps::subject_for_app;
use crate::compact::CollectTree;
use crate::delivery::Freshness;
use crate::mutants::mutate;
use crate::state::provisioning::{Presence, ledger_id};
use crate::state::{
    AccountDisposal, AppRule, Client, CollectionValue, Group, Namespace, ProvisionedGroup, ProvisionedGroups,
    ProvisionedUser, ProvisioningTarget, Sub, UserNameSource, View, status,
};

/// The number of users that a scan examines before it yields.
pub(super) const SCAN_STEP: usize = 128;

/// A kind of difference between the desired state and the ledger, in order of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PendingAction {
    /// Deactivate an account.
    Deactivate,
    /// Remove an account from a group.
    RemoveMember,
    /// Create or adopt a group.
    CreateGroup,
    /// Rename a group.
    RenameGroup,
    /// Update an account's attributes.
    Update,
    /// Activate an account.
    Activate,
    /// Create or adopt an account.
    Create,
    /// Add an account to a group.
    AddMember,
}

impl PendingAction {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            PendingAction::Deactivate => "deactivate",
            PendingAction::RemoveMember => "remove_member",
            PendingAction::CreateGroup => "create_group",
            PendingAction::RenameGroup => "rename_group",
            PendingAction::Update => "update",
            PendingAction::Activate => "activate",
            PendingAction::Create => "create",
            PendingAction::AddMember => "add_member",
        }
    }

    /// Whether the item is a group rather than a user.
    pub fn is_for_group(self) -> bool {
        matches!(self, PendingAction::CreateGroup | PendingAction::RenameGroup)
    }
}

/// A queue of differences that may be sent under the same conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Removals of offboarded users, and those that the deletion of an app has requested.
    Offboard,
    /// Removals of other disabled or deleted users.
    Disable,
    /// Removals of enabled users from the app or from a group.
    Unassign,
    /// Changes of attributes.
    Update,
    /// New and renamed groups.
    Groups,
    /// Creations, activations and new memberships.
    Add,
    /// Like `Add`, for what the app has lost.
    Restore,
}

impl Lane {
    /// In order of priority.
    pub(super) const ALL: [Lane; 7] =
        [Lane::Offboard, Lane::Disable, Lane::Unassign, Lane::Update, Lane::Groups, Lane::Add, Lane::Restore];

    /// The members whose changes the sender must have.
    pub fn required_freshness(self) -> Freshness {
        match self {
            Lane::Offboard | Lane::Disable | Lane::Unassign | Lane::Update => Freshness::Alone,
            Lane::Groups | Lane::Add => mutate!(MinorityActivatesAccounts, Freshness::Majority, { Freshness::Alone }),
            Lane::Restore => Freshness::All,
        }
    }

    fn for_adding(presence: Presence) -> Option<Lane> {
        match presence {
            Presence::Present => None,
            Presence::Absent | Presence::InDoubt => Some(Lane::Add),
            Presence::Lost => Some(Lane::Restore),
        }
    }
}

/// The inputs that affect all users of a target. When they change, every user is examined again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TargetScope {
    pub target: ProvisioningTarget,
    /// The groups to send, by key.
    pub groups: BTreeMap<String, SentGroup>,
    pub has_current_names: bool,
    pub rules: Vec<Option<AppRule>>,
    /// The groups of the rules that exist.
    pub admitted_groups: Vec<String>,
    /// The remote IDs of groups that were deleted in the app. Their members must not count as a large removal.
    lost_groups: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SentGroup {
    pub name: String,
    pub record: ProvisionedGroup,
}

impl SentGroup {
    pub(crate) fn pending_action(&self) -> Option<PendingAction> {
        match self.record.remote_id {
            None => Some(PendingAction::CreateGroup),
            Some(_) => (self.record.name.as_ref() != Some(&self.name)).then_some(PendingAction::RenameGroup),
        }
    }
}

/// The account that an admitted user should have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DesiredAccount {
    pub external_id: String,
    /// `None` if accounts are named by email address, and the user has no usable one.
    pub user_name: Option<String>,
    pub display_name: String,
    pub given_name: String,
    pub family_name: String,
    pub email: Option<String>,
    /// The remote IDs of the user's groups.
    pub groups: BTreeSet<String>,
    /// The number of the user's groups that have no remote ID yet.
    pub uncreated_groups: usize,
    /// Whether the address is withheld because another user has verified it too.
    pub shares_email: bool,
}

impl DesiredAccount {
    /// The single-valued attributes, by SCIM path.
    pub fn attributes(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.user_name.as_deref().map(|name| ("userName", name)).into_iter().chain([
            ("externalId", self.external_id.as_str()),
            ("displayName", self.display_name.as_str()),
            ("name.givenName", self.given_name.as_str()),
            ("name.familyName", self.family_name.as_str()),
        ])
    }

    pub fn digest(&self) -> u64 {
        let values = self.attributes().map(|(_, value)| value);
        digest(&Vec::from_iter(values.chain([self.email.as_deref().unwrap_or_default()])))
    }
}

impl TargetScope {
    pub fn read(view: &View, target: ProvisioningTarget) -> TargetScope {
        let client = view.get::<Client>(&target.app);
        let rules = Vec::from_iter(access_rules(view, &target).into_iter().map(|rule| rule.cloned()));
        let exists = |key: &String| view.get::<Group>(key).is_some();
        let named = rules.iter().flatten().flat_map(|rule| rule.groups.iter().flatten());
        let admitted_groups = Vec::from_iter(named.filter(|key| exists(key)).cloned());
        let keys = match &target.groups {
            ProvisionedGroups::AccessRule => admitted_groups.clone(),
            ProvisionedGroups::Listed(names) => {
                names.iter().map(|name| view.group_key(name).to_owned()).filter(exists).collect()
            }
        };
        let mut groups = keys
            .into_iter()
            .map(|key| {
                let name = view.name_for_app(client, Namespace::Groups, &key).to_owned();
                let record = view.provisioned_group(&ledger_id(target.generation, &key));
                (key, SentGroup { name, record })
            })
            .collect_tree::<BTreeMap<_, _>>();
        if target.deletion.is_some() {
            // A deleted app's groups are neither created nor renamed.
            groups.retain(|_, group| group.record.remote_id.is_some());
            groups.values_mut().for_each(|group| group.record.name = Some(group.name.clone()));
        }
        let has_current_names = client.is_some_and(|client| client.current_names == Some(true));
        let mut lost_groups =
            groups.values().filter_map(|group| group.record.lost_id.clone()).collect_tree::<BTreeSet<_>>();
        // An app can assign an ID again.
        lost_groups.retain(|id| groups.values().all(|group| group.record.remote_id.as_ref() != Some(id)));
        TargetScope { target, groups, has_current_names, rules, admitted_groups, lost_groups }
    }

    /// The desired account for a ledger ID. `None` if the user should have no active one.
    pub(crate) fn desired(&self, view: &View, id: &str) -> Option<DesiredAccount> {
        let (app, (user, sub)) = (self.target.app.as_str(), ProvisionedUser::parse_id(id)?);
        if self.target.deletion == Some(AccountDisposal::Deactivate)
            || !view.is_assigned(user, sub, app, &access_rules(view, &self.target))
        {
            return None;
        }
        let (_, profile) = view.peek_enabled_user(user).filter(|(current, _)| *current == sub)?;
        // The name and the address are those that the app receives at sign-in, by which it finds the account.
        let name = view.name_for_app(view.get(app), Namespace::Users, user);
        let shares_email = profile.verified_address().is_some_and(|own| view.is_other_users_email(own, user));
        let email = profile.verified_address().filter(|_| !shares_email).map(str::to_owned);
        let text_or = |text: &Option<String>, default: &str| {
            text.as_deref().map(str::trim).filter(|text| !text.is_empty()).unwrap_or(default).to_owned()
        };
        let display_name = text_or(&profile.name, name);
        // AWS Identity Center requires both parts of the name.
        let (given, family) = display_name.rsplit_once(' ').unwrap_or((&display_name, &display_name));
        let groups = Vec::from_iter(view.effective_groups(user).filter_map(|key| self.groups.get(key)));
        Some(DesiredAccount {
            external_id: subject_for_app(view, app, user, sub),
            user_name: match self.target.user_name {
                UserNameSource::Username => Some(name.to_owned()),
                UserNameSource::Email => email.clone(),
            },
            given_name: text_or(&profile.given_name, given),
            family_name: text_or(&profile.family_name, family),
            display_name,
            email,
            groups: groups.iter().filter_map(|group| group.record.remote_id.clone()).collect_tree(),
            uncreated_groups: groups.iter().filter(|group| group.record.remote_id.is_none()).count(),
            shares_email,
        })
    }

    /// Whether a user's removal from a deleted app was open at the deletion.
    fn has_open_removal(&self, view: &View, id: &str) -> bool {
        if view.open_removal(&removal_id(&self.target.app, id)).is_some_and(|removal| removal.since.is_some()) {
            return true;
        }

        // The deleting node may have lacked the user's account or status, and so have stored no removal.
        let user =
            ProvisionedUser::parse_id(id).map(|(user, _)| user).filter(|user| view.is_denied(status::USERS, user));
        let disabled_at = user.and_then(|user| view.written(status::USERS, user));
        disabled_at.zip(view.deleted_provisioned_app(&self.target.app)).is_some_and(|(at, app)| at <= app.at)
    }

    pub fn account(&self, view: &View, id: &str) -> Account {
        let (desired, mut record) = (self.desired(view, id), view.provisioned_user(id).unwrap_or_default());
        record.groups.retain(|group, _| !self.lost_groups.contains(group));
        let exists = |(user, sub): &(&str, Sub)| view.get::<Sub>(user) == Some(sub);
        let has_removals = record.active != Presence::Absent || !record.groups.is_empty();
        let removal_lane = match ProvisionedUser::parse_id(id).filter(exists) {
            _ if desired.is_some() || !has_removals => Lane::Unassign,
            _ if self.target.deletion == Some(AccountDisposal::Deactivate) => Lane::Offboard,
            Some((user, _)) if view.peek_enabled_user(user).is_some() => Lane::Unassign,
            Some((user, _)) if view.offboarding_record(user).is_some() => Lane::Offboard,
            _ => Lane::Disable,
        };
        let management = match self.target.deletion {
            None => Management::Full,
            Some(AccountDisposal::Keep) if !self.has_open_removal(view, id) => Management::Ended,
            Some(_) => Management::RemovalsOnly,
        };
        Account { desired, record, removal_lane, management }
    }
}

/// The access rules of a target's app, or those that it had at its deletion.
fn access_rules<'a>(view: &'a View, target: &ProvisioningTarget) -> Vec<Option<&'a AppRule>> {
    match target.deletion.and_then(|_| view.deleted_provisioned_app(&target.app)?.provisioning.as_ref()) {
        Some(provisioning) => provisioning.rules.iter().map(Some).collect(),
        None => view.app_rules(&target.app),
    }
}

/// Which of an account's differences are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Management {
    /// All of them.
    Full,
    /// The app was deleted, and only loses access.
    RemovalsOnly,
    /// The app was deleted, and keeps this account as it is.
    Ended,
}

/// One user's desired and recorded account.
#[derive(Clone, Debug)]
pub(super) struct Account {
    pub desired: Option<DesiredAccount>,
    pub record: ProvisionedUser,
    removal_lane: Lane,
    pub management: Management,
}

/// One thing to send for an account.
#[derive(Clone, Debug)]
pub(super) struct Difference {
    pub lane: Lane,
    pub action: PendingAction,
    /// The group's remote ID, for a membership.
    pub group: String,
}

impl Account {
    /// Whether the account cannot be created, because it would have no `userName`.
    pub(crate) fn lacks_name(&self) -> bool {
        self.record.remote_id.is_none() && self.desired.as_ref().is_some_and(|desired| desired.user_name.is_none())
    }

    /// The differences, in the order in which they are sent.
    pub fn differences(&self) -> Vec<Difference> {
        let (record, mut all) = (&self.record, Vec::new());
        mutate!(RejectedAccountAbandoned, {
            if record.problem.is_some() {
                return Vec::new();
            }
        });
        if self.management == Management::Ended {
            return all;
        }
        let mut add = |lane, action, group: &str| all.push(Difference { lane, action, group: group.to_owned() });
        if self.desired.is_none() && record.active != Presence::Absent {
            add(self.removal_lane, PendingAction::Deactivate, "");
        }
        for group in record.groups.keys() {
            if self.desired.as_ref().is_none_or(|desired| !desired.groups.contains(group)) {
                add(self.removal_lane, PendingAction::RemoveMember, group);
            }
        }
        let Some(desired) = self.desired.as_ref().filter(|_| self.management == Management::Full) else { return all };
        if record.remote_id.is_some() && record.digest != Some(desired.digest()) {
            add(Lane::Update, PendingAction::Update, "");
        }
        let activation = Lane::for_adding(record.active);
        if let Some(lane) = activation {
            add(lane, if record.remote_id.is_some() { PendingAction::Activate } else { PendingAction::Create }, "");
        }
        for group in &desired.groups {
            if let Some(lane) = Lane::for_adding(record.membership(group)) {
                // A membership is never sent before its account.
                add(lane.max(activation.unwrap_or(lane)), PendingAction::AddMember, group);
            }
        }
        all
    }
}

/// The IDs of the user records with this prefix that sort after `after`.
pub(super) fn record_ids<'a>(
    view: &'a View,
    prefix: String,
    after: &str,
) -> impl Iterator<Item = Arc<str>> + use<'a> {
    let ids = view.ids(ProvisionedUser::COLLECTION, after.max(prefix.as_str()));
    ids.take_while(move |id| id.starts_with(&prefix)).cloned()
}

/// A position in a scan of all records of a target, followed by all users who have none.
#[derive(Clone, Debug, Default)]
pub(super) struct AccountScan {
    last_record: Arc<str>,
    last_user: Arc<str>,
}

impl AccountScan {
    /// The next ledger IDs. `None` at the end.
    pub(crate) fn next_ids(&mut self, view: &View, generation: u64) -> Option<Vec<Arc<str>>> {
        let records = Vec::from_iter(record_ids(view, ledger_id(generation, ""), &self.last_record).take(SCAN_STEP));
        if let Some(last) = records.last() {
            self.last_record = last.clone();
            return Some(records);
        }
        let users = Vec::from_iter(view.ids(Sub::COLLECTION, &self.last_user).take(SCAN_STEP).cloned());
        self.last_user = users.last()?.clone();
        let ids =
            users.iter().filter_map(|user| Some(ProvisionedUser::id(generation, user, *view.get::<Sub>(user)?)));
        Some(ids.filter(|id| view.value(ProvisionedUser::COLLECTION, id).is_none()).map(Arc::from).collect())
    }
}
