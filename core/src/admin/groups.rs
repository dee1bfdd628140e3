//! Creates, edits and deletes groups and group memberships.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::access::remove_from_rules;
use super::apply_patch;
use crate::compact::CollectTree;
use crate::fault::Message;
use crate::login::exposure;
use crate::login::group_grants::{add_member, may_regain_after_merge, remove_member};
use crate::request::{
    AuditDetails, Change, Context, Decision, DecisionResult, Refusal, Revocation, SideEffect, SubjectParts,
};
use crate::state::{
    CollectionValue, Group, Membership, MembershipOrigin, NameClaimant, Namespace, RevocationMark, ScimMark, View,
    WriteKind,
};

/// The most memberships that one step of a group's deletion removes. All other writes wait for the step.
const DELETION_BATCH: usize = 500;

/// Creates a group, or changes the named fields of one.
#[derive(Debug)]
pub struct EditGroup {
    /// The group name.
    pub name: String,
    /// The fields that change; `null` removes a field.
    pub fields: Json,
}

/// Like [`EditGroup`], but refuses a new name that differs from another group's only in case.
#[derive(Debug)]
pub struct AddGroup(pub EditGroup);

/// Deletes a group with all its memberships, and removes it from access rules, so that a later group of the same name
/// begins without members and without access.
#[derive(Debug)]
pub struct DeleteGroup {
    /// The group name.
    pub name: String,
}

/// Removes one batch of members from a large group, so that [`DeleteGroup`] is a short write. It is refused if that
/// request would be.
///
/// The group is deleted last because memberships that outlived it would grant access again if a concurrent edit
/// restored the group.
#[derive(Clone, Debug)]
pub struct PrepareGroupDeletion {
    name: String,
    /// The stamp for the name's mark when the deletion began. Each deletion writes the mark, so this identifies the group.
    stamp: Vec<u8>,
}

/// Like [`DeleteGroup`], but only for the group whose deletion was prepared, not for a later one with its name.
#[derive(Debug)]
pub struct FinishGroupDeletion(pub PrepareGroupDeletion);

/// Adds a user to a group, or removes them from it.
#[derive(Debug)]
pub struct SetMembership {
    /// The login name.
    pub user: String,
    /// The group.
    pub group: String,
    /// Whether the user belongs to the group from now on.
    pub belongs: bool,
}

impl Decision for EditGroup {
    type Value = Group;
    type Fault = Refusal;

    const NAME: &'static str = "edit_group";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Group> {
        self.save(on, NameClaimant::Automation)
    }
}

impl Decision for AddGroup {
    type Value = Group;
    type Fault = Refusal;

    const NAME: &'static str = EditGroup::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Group> {
        self.0.save(on, NameClaimant::Administrator)
    }
}

impl EditGroup {
    fn save(&self, on: &Context<'_>, by: NameClaimant<'_>) -> DecisionResult<Group> {
        let existing = on.state.get::<Group>(&self.name);
        let group = apply_patch("group", existing.unwrap_or(&Group::default()), &self.fields)?;
        if existing.is_some() {
            let change = Change::edit(on.state, &self.name, &group)?;
            return Ok((group, change.into_iter().collect()));
        }
        on.claim_name(Namespace::Groups, &self.name, by).map_err(Refusal::from)?;
        let mut changes = vec![Change::put(self.name.as_str(), &group)?];
        changes.extend(Change::clear_previous_groups(on.state, &[&self.name]));
        changes.extend(super::scim::forget_resource(on.state, Namespace::Groups, &self.name));
        Ok((group, changes))
    }
}

impl Decision for DeleteGroup {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "delete_group";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        check_deletable(on.state, &self.name)?;
        let mut changes = vec![Change::remove::<Group>(&self.name)];
        changes.extend(on.state.alias_cells(Namespace::Groups, &self.name).into_iter().map(Change::Remove));
        changes.extend(on.state.memberships_in(&[&self.name]).map(Change::remove::<Membership>));
        changes.extend(super::scim::forget_resource(on.state, Namespace::Groups, &self.name));
        changes.extend(Change::revoke(Revocation::Group(&self.name), on.state));
        changes.extend(remove_from_rules(on.state, &self.name));
        changes.push(Change::scim_mark(ScimMark::deleted_group_id(&self.name)));
        Ok(((), changes))
    }
}

fn check_deletable(state: &View, name: &str) -> Result<(), Refusal> {
    match state.get::<Group>(name) {
        None => Err(Refusal::not_found("group", name)),
        Some(group) if group.protected == Some(true) => {
            Err(Refusal::Protected { what: "group", name: name.to_owned() })
        }
        Some(_) if name == state.admin_group() && state.role_revision(0).is_some() => Err(Refusal::invalid(
            "group",
            "the administrator group cannot be deleted: first choose another one with `symbolon group roles`",
        )),
        Some(_) => Ok(()),
    }
}

impl PrepareGroupDeletion {
    /// The request for the group that has this name in this state.
    pub fn new(state: &View, name: &str) -> PrepareGroupDeletion {
        PrepareGroupDeletion { name: name.to_owned(), stamp: state.encoded_stamp(RevocationMark::Group(name)).into() }
    }

    /// Refuses a step if another request has deleted the group meanwhile, because the name may be in use again.
    fn check_same_group(&self, state: &View) -> Result<(), Refusal> {
        let is_same = !state.was_group_deleted_since(&self.name, &self.stamp);
        if is_same { Ok(()) } else { Err(Refusal::not_found("group", self.name.as_str())) }
    }

    /// How many of these requests should precede the deletion of a group.
    pub fn count_batches(state: &View, name: &str) -> usize {
        // The caller could lose their role halfway through the deletion of the administrator group.
        if name == state.admin_group() || check_deletable(state, name).is_err() {
            return 0;
        }
        state.membership_count(name).saturating_sub(1) / DELETION_BATCH
    }
}

impl Decision for PrepareGroupDeletion {
    type Value = ();
    type Fault = Refusal;

    // The audit log must not report a deletion that a crash may still prevent.
    const NAME: &'static str = EditGroup::NAME;

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        [("deleting".to_owned(), true.into())].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        check_deletable(on.state, &self.name)?;
        self.check_same_group(on.state)?;
        // Removing a user with a role can require a grant. Such users go first, so that a caller without the grant is
        // refused before anything has changed.
        let mut users = BTreeSet::new();
        for user in on.state.role_holders_in(&self.name).chain(on.state.possible_members(&self.name, "")) {
            if users.insert(user) && users.len() == DELETION_BATCH {
                break;
            }
        }
        Ok((
            (),
            users.into_iter().map(|user| Change::remove::<Membership>(&Membership::id(user, &self.name))).collect(),
        ))
    }
}

impl Decision for FinishGroupDeletion {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = DeleteGroup::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        self.0.check_same_group(on.state)?;
        DeleteGroup { name: self.0.name.clone() }.evaluate(on)
    }
}

impl Decision for SetMembership {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_membership";

    fn write_kind(&self) -> WriteKind {
        if self.belongs { WriteKind::Ordinary } else { WriteKind::Restriction }
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Membership { user: self.user.clone(), group: self.group.clone(), is_added: self.belongs })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let user = on.state.user(&self.user).ok_or_else(|| Refusal::not_found("user", self.user.as_str()))?;
        on.state.get::<Group>(&self.group).ok_or_else(|| Refusal::not_found("group", self.group.as_str()))?;
        let id = Membership::id(&self.user, &self.group);
        // Accepting exposed credentials writes the membership again, so that it requires the same permission.
        let is_withheld = on.state.confers_role(&self.group) && on.state.withholds_role(&self.user, &self.group);
        let mut changes = match (on.state.is_member(&self.user, &self.group), self.belongs) {
            (true, true) if is_withheld || on.state.needs_review(&self.user, &self.group) => {
                let value = match on.state.membership_origin(&self.user, user.sub, &self.group) {
                    MembershipOrigin::Manual => Membership::manual(user.sub),
                    MembershipOrigin::Granted(all) => {
                        Membership::granted(user.sub, all.into_iter().cloned().collect())
                    }
                };
                vec![Change::put(id, &on.state.continued_membership(&self.user, &self.group, value))?]
            }
            (true, true) => Vec::new(),
            (false, false) if may_regain_after_merge(on.state, &self.user, user.sub, &self.group) => {
                remove_member(on.state, &self.user, user.sub, &self.group)
            }
            // This wins against an addition that the node has not received. It overrides no group mapping, because
            // that would block the future grants of a user who may never have been a member.
            (false, false) if on.state.records_absent_removal(Membership::COLLECTION) => {
                return Ok(((), vec![Change::remove::<Membership>(&id)]));
            }
            (false, false) => Vec::new(),
            (false, true) => add_member(on.state, &self.user, user.sub, &self.group)?,
            (true, false) => remove_member(on.state, &self.user, user.sub, &self.group),
        };
        if self.belongs && !changes.is_empty() {
            if is_withheld {
                let consequence = Message::new(
                    "promotion_accepts_exposed",
                    "the help desk or a restricted API token could have chosen the credentials of {name:?}, and \
                     would gain this role. To replace them first, run `symbolon user reset` on a node's host",
                    &[&on.state.user_name(&self.user)],
                );
                on.require_confirmation(SideEffect::ExposedCredentials, consequence)?;
            }
            exposure::record_accepted_group(on.state, &self.user, &self.group, &mut changes);
        }
        Ok(((), changes))
    }
}
