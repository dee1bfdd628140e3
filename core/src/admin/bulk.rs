//! Plans and validates the part of a bulk edit that affects one user. It writes nothing, and returns the individual
//! requests to make.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::users::patch_profile;
use super::{EditUser, SetDisabled, SetMembership, must_rewrite_denial};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::request::Refusal;
use crate::state::name::normalize_name;
use crate::state::{CollectionValue, Group, NameClaimant, Namespace, OffboardingRecord, Profile, User, View, status};

/// Differences to apply to a user. Groups have their original names.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BulkEdit {
    /// The profile fields to set.
    pub profile: Map<String, Value>,
    /// The values of those fields that the administrator saw.
    pub before: Map<String, Value>,
    /// The groups to join.
    pub add_groups: BTreeSet<String>,
    /// The groups to leave.
    pub remove_groups: BTreeSet<String>,
    /// The new status.
    pub disabled: Option<bool>,
}

/// One of the requests that apply a [`BulkEdit`].
#[derive(Debug)]
pub enum BulkStep {
    /// Disables or enables the user.
    Status(SetDisabled),
    /// Changes a membership.
    Membership(SetMembership),
    /// Changes the profile.
    Profile(EditUser),
}

/// The user whom the administrator selected.
///
/// # Errors
/// If the user was deleted, even if another one has the name now.
pub fn selected_user<'a>(view: &'a View, name: &str, sub: &str) -> Result<User<'a>, Refusal> {
    let user = view.user(name).ok_or_else(|| Refusal::not_found("user", name))?;
    match sub.eq_ignore_ascii_case(&user.sub.to_string()) || sub == view.public_subject(name, user.sub) {
        true => Ok(user),
        false => Err(Refusal::invalid("sub", "this name belongs to a different user now: check which user you mean")),
    }
}

fn full_name(profile: &Profile) -> Option<String> {
    [&profile.given_name, &profile.family_name]
        .into_iter()
        .flatten()
        .cloned()
        .reduce(|given, family| given + " " + &family)
}

impl BulkEdit {
    /// The differences between a user and their row in a file. Groups that do not exist yet must be created first.
    ///
    /// # Errors
    /// If a value is invalid, or a change needs individual review.
    pub fn plan(
        view: &View,
        name: &str,
        mut profile: Map<String, Value>,
        groups: Option<&BTreeSet<String>>,
        disabled: bool,
    ) -> Result<BulkEdit, Refusal> {
        let user = view.user(name).ok_or_else(|| Refusal::not_found("user", name))?;
        // In an edited export, the flag describes the former address.
        profile.remove("email_verified");
        // Another spelling of the same address would lose its verification.
        if let (Some(Value::String(new)), Some(old)) = (profile.get("email"), &user.profile.email)
            && normalize_name(new) == normalize_name(old)
        {
            profile.remove("email");
        }
        let mut new = patch_profile(user.profile, &json!(profile))?;
        // A display name that only repeats the given and the family name follows them.
        if user.profile.name.is_none() && new.name == full_name(&new) {
            profile.remove("name");
        } else if !profile.contains_key("name") && new.name.is_some() && new.name == full_name(user.profile) {
            new.name = full_name(&new);
            profile.insert("name".to_owned(), json!(new.name));
        }
        let (old, new) = (json!(user.profile), json!(new));
        profile.retain(|field, _| old[field] != new[field]);
        if let Some(Value::Object(claims)) = profile.get_mut("claims") {
            claims.retain(|claim, _| old["claims"][claim] != new["claims"][claim]);
        }
        if user.profile.verified_address().is_some() && profile.get("email").is_some_and(Value::is_string) {
            profile.insert("email_verified".to_owned(), Value::Null);
        }
        let before = profile.keys().map(|field| (field.clone(), old[field].clone())).collect_tree();
        let is_settled = view.is_denied(status::USERS, name) && !must_rewrite_denial(view, status::USERS, name);
        let disabled = (disabled && !is_settled).then_some(true);
        let mut edit = BulkEdit { profile, before, disabled, ..BulkEdit::default() };
        if let Some(groups) = groups {
            let wanted: BTreeSet<String> = groups.iter().map(|group| view.group_key(group).to_owned()).collect_tree();
            let current: BTreeSet<String> = view.groups_of(name).map(str::to_owned).collect_tree();
            (edit.add_groups, edit.remove_groups) = (&wanted - &current, &current - &wanted);
            // Roles cannot be changed in bulk, so a row that omits a role group keeps the membership.
            edit.remove_groups.retain(|group| !view.leads_to_role(group));
        }
        for group in edit.add_groups.iter().filter(|group| view.get::<Group>(group).is_none()) {
            view.claim_name(Namespace::Groups, group, NameClaimant::Administrator)?;
        }
        edit.check_user(view, name, user)?;
        Ok(edit)
    }

    /// Checks the whole edit. Each step must be committed on the condition that the user and the role groups are as in
    /// a view that has passed this check.
    ///
    /// # Errors
    /// If the edit is invalid or outdated, or needs individual review.
    pub fn check(&self, view: &View, name: &str, sub: &str) -> Result<(), Refusal> {
        self.check_user(view, name, selected_user(view, name, sub)?)?;
        let missing = self.add_groups.union(&self.remove_groups).find(|group| view.get::<Group>(group).is_none());
        missing.map_or(Ok(()), |group| Err(Refusal::not_found("group", group.as_str())))
    }

    fn check_user(&self, view: &View, name: &str, user: User<'_>) -> Result<(), Refusal> {
        let new = patch_profile(user.profile, &json!(self.profile))?;
        new.check()?;
        if self.add_groups.union(&self.remove_groups).any(|group| view.leads_to_role(group)) {
            return Err(Refusal::invalid("user", "roles cannot be changed in bulk: change this user individually"));
        }
        // This protects the caller and the last administrator, also against a concurrent action on another node.
        let removes_administrator = self.disabled == Some(true) && !user.is_disabled && view.is_in_admin_group(name);
        let opens_account = self.disabled == Some(false) && user.is_disabled
            || (&new.email, new.email_verified) != (&user.profile.email, user.profile.email_verified);
        if removes_administrator || opens_account && view.has_role(name) {
            return Err(Refusal::invalid(
                "user",
                "this user has an administrative role: make this change individually",
            ));
        }
        if self.disabled == Some(false) && user.is_disabled && view.of_user::<OffboardingRecord>(name, name).is_some()
        {
            let problem =
                Message::new("bulk_enables_offboarded", "this user was offboarded: enable them individually", &[]);
            return Err(Invalid::with_message("user", problem).into());
        }
        if let Some(conflict) = view.user_conflicts(name).first().filter(|_| self.disabled == Some(false)) {
            return Err(Invalid::with_message("user", conflict.describe(view, name)).into());
        }
        if self.disabled == Some(false) && view.is_unapproved(name) {
            let problem = Message::new(
                "bulk_approves_user",
                "this user awaits approval: enable or merge them individually",
                &[],
            );
            return Err(Invalid::with_message("user", problem).into());
        }
        let (current, new) = (json!(user.profile), json!(new));
        // A field that already has the new value is not a conflict, so an edit can be retried.
        match self.before.iter().find(|(field, seen)| current[*field] != **seen && current[*field] != new[*field]) {
            Some((field, _)) => Err(Refusal::invalid(
                "user",
                format!("the field {field} has changed since the preview: preview the file again"),
            )),
            None => Ok(()),
        }
    }

    /// The requests to make. Restrictions come first, so that an interruption leaves no extra access.
    pub fn steps(&self, name: &str) -> Vec<BulkStep> {
        let status = |disabled| {
            let step = BulkStep::Status(SetDisabled { name: name.to_owned(), disabled });
            (self.disabled == Some(disabled)).then_some(step)
        };
        let membership = |group: &String, belongs| {
            BulkStep::Membership(SetMembership { user: name.to_owned(), group: group.clone(), belongs })
        };
        let profile = EditUser { name: name.to_owned(), profile: json!(self.profile), password: None };
        let mut steps = Vec::from_iter(status(true));
        steps.extend(self.remove_groups.iter().map(|group| membership(group, false)));
        steps.extend((!self.profile.is_empty()).then_some(BulkStep::Profile(profile)));
        steps.extend(self.add_groups.iter().map(|group| membership(group, true)));
        steps.extend(status(false));
        steps
    }
}
