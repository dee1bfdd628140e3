//! Creates, edits and deletes groups and group memberships.

use serde_json::Value as Json;

use super::apply_patch;
use crate::login::exposure;
use crate::mutants::mutate;
use crate::request::{Change, Context, Decision, DecisionResult, Refusal, Revocation};
use crate::state::{Group, Membership, NameClaimant, Namespace, WriteKind};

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

/// Deletes a group with all its memberships, so that a later group of the same name begins without members.
#[derive(Debug)]
pub struct DeleteGroup {
    /// The group name.
    pub name: String,
}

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

    fn judge(&self, on: &Context<'_>) -> DecisionResult<Group> {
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

    fn judge(&self, on: &Context<'_>) -> DecisionResult<Group> {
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
        on.state.claim_name(Namespace::Groups, &self.name, by).map_err(Refusal::from)?;
        let mut changes = vec![Change::put(self.name.as_str(), &group)?];
        changes.extend(Change::clear_previous_groups(on.state, &[&self.name]));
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

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        let refusal = match on.state.get::<Group>(&self.name) {
            None => Refusal::not_found("group", self.name.as_str()),
            Some(group) if group.protected == Some(true) => {
                Refusal::Protected { what: "group", name: self.name.clone() }
            }
            Some(_) if self.name == on.state.admin_group() && on.state.role_revision(0).is_some() => {
                Refusal::invalid(
                    "group",
                    "the administrator group cannot be deleted: first choose another one with `symbolon group roles`",
                )
            }
            Some(_) => {
                let mut changes = vec![Change::remove::<Group>(&self.name)];
                changes.extend(on.state.alias_cells(Namespace::Groups, &self.name).into_iter().map(Change::Remove));
                changes.extend(on.state.memberships_in(&[&self.name]).map(Change::remove::<Membership>));
                changes.extend(Change::revoke(Revocation::Group(&self.name), on.state));
                return Ok(((), changes));
            }
        };
        Err(refusal.into())
    }
}

impl Decision for SetMembership {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_membership";

    fn write_kind(&self) -> WriteKind {
        if self.belongs { WriteKind::Ordinary } else { WriteKind::Restriction }
    }

    fn subject(&self) -> String {
        format!("{} {} {}", self.user, if self.belongs { "into" } else { "out of" }, self.group)
    }

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        let user = on.state.user(&self.user).ok_or_else(|| Refusal::not_found("user", self.user.as_str()))?;
        on.state.get::<Group>(&self.group).ok_or_else(|| Refusal::not_found("group", self.group.as_str()))?;
        let id = Membership::id(&self.user, &self.group);
        // Accepting exposed credentials writes the membership again, so that it requires the same permission.
        let is_withheld = on.state.confers_role(&self.group) && on.state.withholds_role(&self.user, &self.group);
        let mut changes = match (on.state.of_user::<Membership>(&self.user, &id).is_some(), self.belongs) {
            (true, true) if !is_withheld => Vec::new(),
            (false, false) => Vec::new(),
            (_, true) => {
                vec![Change::put(id, &Membership { sub: mutate!(GroupsInherited, Some(user.sub), { None }) })?]
            }
            (true, false) => vec![Change::remove::<Membership>(&id)],
        };
        if self.belongs && !changes.is_empty() {
            exposure::record_acceptance(on.state, &self.user, &self.group, &mut changes);
        }
        Ok(((), changes))
    }
}
