//! Adds, edits, disables and deletes users, and imports each entry of the users file once.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use zeroize::Zeroizing;

use super::detachment::detach_from_directory;
use super::merged_users::resolve_conflicts;
use super::{SetMembership, apply_patch, must_rewrite_denial};
use crate::compact::CollectTree;
use crate::config::StaticUser;
use crate::fault::{Invalid, Message};
use crate::login::{exposure, foreign_hash};
use crate::request::{
    AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation, SideEffect,
    SubjectParts, Work,
};
use crate::state::text::check_name;
use crate::state::{
    AppPassword, CollectionValue, Credential, EmailChange, Enrolments, FactorResets, FormerSubjects, Group,
    ImportedPassword, Membership, NameClaimError, NameClaimant, Namespace, OffboardingRecord, OffboardingSchedule,
    Profile, ScimMark, SentInvitation, Sub, UpstreamIdentity, UsersFileMarker, View, WriteKind, name, status,
};
use crate::time::Wall;

/// A new password.
pub enum Password {
    /// The password as it was typed, which this node still has to hash.
    Plain(Zeroizing<String>),
    /// Argon2id in PHC string form.
    Hash(String),
}

/// Adds a user. An existing user with that name is not modified.
#[derive(Debug)]
pub struct AddUser {
    /// The login name as it was typed. Its [form](name::form) is the user's permanent key.
    pub name: String,
    /// The fields of the profile.
    pub profile: Json,
    /// The groups that the user belongs to; each must exist.
    pub groups: BTreeSet<String>,
    /// The user's password; without one they cannot sign in yet.
    pub password: Option<Password>,
}

/// Changes the named fields of a profile, or the password. A new password revokes the user's sessions, and the API
/// tokens and node invitations that they created; the current one changes nothing.
#[derive(Debug)]
pub struct EditUser {
    /// The login name.
    pub name: String,
    /// The fields that change; `null` removes a field.
    pub profile: Json,
    /// The new password.
    pub password: Option<Password>,
}

/// Edits a user and replaces their group memberships in one write.
#[derive(Debug)]
pub struct UpdateUser {
    /// The user, and the changes to their profile and password.
    pub edit: EditUser,
    /// All groups of the user from now on; each must exist. `None` keeps the memberships.
    pub groups: Option<BTreeSet<String>>,
}

/// Disables a user and ends all their sessions, or enables the user. Enabling does not restore sessions.
#[derive(Debug)]
pub struct SetDisabled {
    /// The login name.
    pub name: String,
    /// Whether the user is disabled from now on.
    pub disabled: bool,
}

/// Deletes a user. A later account with the same login name is a different user.
#[derive(Debug)]
pub struct DeleteUser {
    /// The login name.
    pub name: String,
}

impl Decision for AddUser {
    type Value = Sub;
    type Fault = Refusal;

    const NAME: &'static str = "add_user";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Sub> {
        self.add_user(on, NameClaimant::Administrator)
    }
}

impl AddUser {
    /// Adds the user, whose names were chosen by this claimant.
    pub(super) fn add_user(&self, on: &Context<'_>, claimant: NameClaimant<'_>) -> DecisionResult<Sub> {
        let login_name = on.claim_name(Namespace::Users, &self.name, claimant).map_err(Refusal::from)?;
        let mut profile = patch_profile(&Profile::default(), &self.profile)?;
        let hash = hash_password(self.password.as_ref(), &login_name, &profile, on)?;
        let display = name::display_form(&self.name);
        profile.name = profile.name.or_else(|| Some(display).filter(|display| *display != login_name));
        profile.chosen_name = profile.name.clone().filter(|_| claimant == NameClaimant::Visitor);
        profile.has_chosen_username = (claimant == NameClaimant::Visitor).then_some(true);
        let sub = Sub::random(*on.idempotent_bytes("subject", &login_name));
        let mut changes = new_user_changes(&login_name, profile, sub, hash, on.now.wall)?;
        for group in &self.groups {
            on.state.get::<Group>(group).ok_or_else(|| Refusal::not_found("group", group.as_str()))?;
            changes.push(Change::put(Membership::id(&login_name, group), &Membership::manual(sub))?);
        }
        Ok((sub, changes))
    }
}

impl Decision for EditUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "edit_user";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let user = on.state.user(&self.name).ok_or_else(|| not_found(&self.name))?;
        let mut profile = patch_profile(user.profile, &self.profile)?;
        if user.profile.verified_address().is_some_and(|old| profile.email.as_deref().is_some_and(|new| new != old))
            && self.profile.get("email_verified").is_none()
        {
            let consequence = Message::new(
                "new_address_unverified",
                "the new address of {name:?} would be unverified, so many apps and password resets would have none \
                 until the user verifies it. If you know that it is theirs, also set email_verified",
                &[&on.state.user_name(&self.name)],
            );
            on.require_confirmation(SideEffect::UnverifiedAddress, consequence)?;
        }
        if profile != *user.profile {
            profile.sub = Some(user.sub);
        }
        let mut changes: Vec<Change> = Change::edit_profile(on.state, &self.name, &profile)?.into_iter().collect();
        if invalidates_email(user.profile, &profile) {
            // Links that were sent to the previous address must stop working.
            changes.extend(Change::revoke(Revocation::Mailbox(&self.name), on.state));
        }
        if self.password.is_some() {
            changes.extend(detach_from_directory(on, &self.name, user.sub)?);
        }
        if let Some(password) =
            hash_password(password_if_changed(self.password.as_ref(), &self.name, on)?, &self.name, &profile, on)?
        {
            let credential = Credential::replacement(password, on.now.wall, user.sub);
            changes.push(Change::put(self.name.as_str(), &credential)?);
            changes.extend(Change::remove_if_present::<ImportedPassword>(on.state, &self.name));
            changes.extend(Change::revoke(Revocation::User(&self.name), on.state));
            changes.extend(Change::revoke(Revocation::Recovery(&self.name, on.now.wall), on.state));
        }
        Ok(((), changes))
    }
}

impl UpdateUser {
    /// The groups that the user joins, and those that the user leaves.
    fn membership_diff<'a>(&'a self, state: &'a View) -> [Vec<&'a str>; 2] {
        let Some(groups) = &self.groups else { return Default::default() };
        let current: BTreeSet<&str> = state.groups_of(&self.edit.name).collect_tree();
        let wanted: BTreeSet<&str> = groups.iter().map(String::as_str).collect_tree();
        [wanted.difference(&current).copied().collect(), current.difference(&wanted).copied().collect()]
    }
}

impl Decision for UpdateUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = EditUser::NAME;

    fn subject(&self) -> String {
        self.edit.subject()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let lists = ["groups_added", "groups_removed"].into_iter().zip(self.membership_diff(before));
        lists
            .filter(|(_, groups)| !groups.is_empty())
            .map(|(key, groups)| (key.to_owned(), json!(groups)))
            .collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let ((), mut changes) = self.edit.evaluate(on)?;
        for (groups, belongs) in self.membership_diff(on.state).into_iter().zip([true, false]) {
            for group in groups {
                let membership = SetMembership { user: self.edit.name.clone(), group: group.to_owned(), belongs };
                changes.extend(membership.evaluate(on)?.1);
            }
        }
        // Each membership was decided on the same record, so the last one would replace the others' acceptance.
        let [joined, _] = self.membership_diff(on.state);
        joined
            .into_iter()
            .for_each(|group| exposure::record_accepted_group(on.state, &self.edit.name, group, &mut changes));
        Ok(((), changes))
    }
}

impl Decision for SetDisabled {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_disabled";

    fn write_kind(&self) -> WriteKind {
        if self.disabled { WriteKind::Restriction } else { WriteKind::Ordinary }
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::UserStatus { user: self.name.clone(), is_disabled: self.disabled })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let mut changes = self.status_changes(on)?;
        if let Some(&sub) = on.state.get::<Sub>(&self.name).filter(|_| !self.disabled) {
            changes.extend(resolve_conflicts(on.state, &self.name, sub)?);
        }
        Ok(((), changes))
    }
}

impl SetDisabled {
    /// The changes of the status alone. They resolve no conflict, which only an administrator may do.
    pub(super) fn status_changes(&self, on: &Context<'_>) -> Result<Vec<Change>, Refusal> {
        let user = on.state.user(&self.name).ok_or_else(|| not_found(&self.name))?;
        if let Some(subject) = on.state.contested_subject(&self.name, user.sub).filter(|_| !self.disabled) {
            let problem =
                format!("{subject:?} was also imported for another user: delete the user who must not have it");
            return Err(Invalid::new("sub", problem).into());
        }
        let is_disabled = user.is_disabled && on.state.is_denied(status::USERS, &self.name);
        let mut changes = match (is_disabled, self.disabled) {
            (false, false) => Vec::new(),
            (true, true) if !must_rewrite_denial(on.state, status::USERS, &self.name) => Vec::new(),
            // The denial is written even if the user is disabled here already: another node may have enabled them a moment ago.
            (_, true) => {
                let mut changes = Change::revoke(Revocation::User(&self.name), on.state);
                changes.push(Change::deny(status::USERS, &self.name));
                changes.extend(Change::revoke(Revocation::Delegations(&self.name, on.now.wall), on.state));
                changes
            }
            (true, false) => vec![Change::reinstate(status::USERS, &self.name)],
        };
        if !self.disabled {
            changes.extend(remove_approval_marks(on.state, &self.name, user.sub));
        } else if on.state.is_awaiting_approval(&self.name) {
            changes.push(Change::scim_mark(ScimMark::refused_approval_id(user.sub)));
        }
        // An earlier release left the record behind when it enabled a user.
        if is_disabled != self.disabled {
            changes.extend(Change::remove_if_present::<OffboardingRecord>(on.state, &self.name));
        }
        Ok(changes)
    }
}

fn remove_approval_marks(state: &View, user: &str, sub: Sub) -> impl Iterator<Item = Change> {
    let marks = [ScimMark::awaiting_approval_id(user, sub), ScimMark::refused_approval_id(sub)];
    marks.into_iter().filter_map(|mark| Change::remove_if_present::<ScimMark>(state, &mark))
}

impl Decision for DeleteUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "delete_user";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let Some(user) = on.state.user(&self.name) else {
            return Err(not_found(&self.name).into());
        };
        if user.profile.protected == Some(true) {
            return Err(Refusal::Protected { what: "user", name: self.name.clone() }.into());
        }
        let prefix = Membership::id_prefix(&self.name);
        let memberships = on.state.ids(Membership::COLLECTION, &prefix).take_while(|id| id.starts_with(&prefix));
        let mut changes: Vec<Change> = memberships.map(|id| Change::remove::<Membership>(id)).collect();
        changes.extend(on.state.factor_cells(&self.name).into_iter().map(Change::Remove));
        let passwords = on.state.stored_app_passwords(&self.name).map(|(id, _)| AppPassword::cell_id(&self.name, id));
        changes.extend(passwords.map(|id| Change::remove::<AppPassword>(&id)));
        changes.extend(on.state.alias_cells(Namespace::Users, &self.name).into_iter().map(Change::Remove));
        changes.extend(Change::revoke(Revocation::UserNames(&self.name), on.state));
        changes.extend(Change::remove_if_present::<SentInvitation>(on.state, &self.name));
        let pending = on.state.value(EmailChange::COLLECTION, &self.name);
        changes.extend(pending.map(|_| Change::remove::<EmailChange>(&self.name)));
        let accounts = on.state.listed_accounts(&self.name).into_iter();
        changes
            .extend(accounts.map(|account| Change::Remove(UpstreamIdentity::listing_cell_id(&self.name, &account))));
        changes.extend([
            Change::remove::<Profile>(&self.name),
            Change::remove::<Sub>(&self.name),
            Change::remove::<Credential>(&self.name),
            Change::remove::<FactorResets>(&self.name),
            Change::remove::<Enrolments>(&self.name),
        ]);
        changes.extend(Change::remove_if_present::<ImportedPassword>(on.state, &self.name));
        changes.extend(Change::revoke(Revocation::User(&self.name), on.state));
        changes.extend(Change::revoke(Revocation::Delegations(&self.name, on.now.wall), on.state));
        changes.extend(Change::remove_if_present::<OffboardingSchedule>(on.state, &self.name));
        changes.extend(Change::remove_if_present::<OffboardingRecord>(on.state, &self.name));
        changes.extend(remove_approval_marks(on.state, &self.name, user.sub));
        changes.extend(super::scim::forget_resource(on.state, Namespace::Users, &self.name));
        let has_former_subjects = on.state.value(FormerSubjects::COLLECTION, &self.name).is_some();
        if has_former_subjects {
            changes.push(Change::remove::<FormerSubjects>(&self.name));
        }
        if user.is_disabled || has_former_subjects {
            // The status is stored under the login name, so a later user with this name would inherit it.
            changes.push(Change::reinstate(status::USERS, &self.name));
        }
        for (subject, owner) in on.state.owners_after_deletion(&self.name) {
            changes.push(Change::put(subject, &owner)?);
        }
        Ok(((), changes))
    }
}

/// Returns the changes that add the configured users that this cluster has never imported. Later edits and deletions
/// are preserved. Every node derives the same subject identifier for such a user.
pub fn import_users_file(state: &View, now: Wall) -> Vec<Change> {
    import_users(state, state.config.users.iter(), now)
}

/// Like [`import_users_file`], for a selection of the users file.
pub(crate) fn import_users<'a>(state: &View, users: impl Iterator<Item = &'a StaticUser>, now: Wall) -> Vec<Change> {
    let mut changes = Vec::new();
    // Each entry's names are also checked against those of the entries before it.
    let mut after = state.clone();

    for user in users.filter(|user| state.get::<UsersFileMarker>(&user.name).is_none()) {
        // An entry that collides, or exceeds the state's size limits, gets no marker, so it can be corrected.
        let own = import_user(&after, user, now).unwrap_or_default();
        let names = [Profile::COLLECTION, Sub::COLLECTION, Group::COLLECTION];
        for change in own.iter().filter(|change| change.cell().is_some_and(|cell| names.contains(&cell.collection))) {
            change.preview(&mut after);
        }
        changes.extend(own);
    }
    changes
}

/// The changes that import one entry of the users file, with all of its groups.
fn import_user(state: &View, user: &StaticUser, now: Wall) -> Result<Vec<Change>, Refusal> {
    check_name("user", &user.name)?;
    let mut changes = vec![Change::put(user.name.as_str(), &UsersFileMarker {})?];
    match state.claim_name(Namespace::Users, &user.name, NameClaimant::UsersFile) {
        Ok(_) => {}
        Err(NameClaimError::Collision(collision)) => return Err(Refusal::Collision(collision)),
        // The marker is still written, so that this entry is not imported later when the name becomes free.
        Err(_) => return Ok(changes),
    }

    let profile = Profile { protected: user.protected.then_some(true), ..Profile::default() };
    let sub = Sub::for_file_user(&state.config.cluster, &user.name);
    changes.extend(new_user_changes(&user.name, profile, sub, Some(user.password_hash.clone()), now)?);

    for group in &user.groups {
        check_name("group", group)?;
        let group = state.group_key(group);
        if state.get::<Group>(group).is_none() {
            if state.claim_name(Namespace::Groups, group, NameClaimant::UsersFile).is_err() {
                continue;
            }
            let protected = (group == state.admin_group()).then_some(true);
            changes.push(Change::put(group, &Group { protected, ..Group::default() })?);
            changes.extend(Change::clear_previous_groups(state, &[group]));
        }
        changes.push(Change::put(Membership::id(&user.name, group), &Membership::manual(sub))?);
    }
    Ok(changes)
}

/// Applies a patch to a profile. An email address is validated only when it changes, so stored addresses remain
/// acceptable. A new address or phone number is unverified unless `fields` sets the flag.
pub(super) fn patch_profile(previous: &Profile, fields: &Json) -> Result<Profile, Invalid> {
    let mut profile = Profile { sub: previous.sub, ..apply_patch("user", previous, fields)? };
    profile.chosen_name = previous.chosen_name.clone().filter(|_| profile.name == previous.name);
    profile.has_chosen_username = previous.has_chosen_username;
    if profile.email != previous.email {
        profile.email = profile.email.as_deref().map(name::email_address).transpose()?;
    }
    let inherits = |flag: &str| fields.get(flag).is_none();
    if profile.email != previous.email && inherits("email_verified") {
        profile.email_verified = None;
    }
    if profile.phone_number != previous.phone_number && inherits("phone_number_verified") {
        profile.phone_number_verified = None;
    }
    Ok(profile)
}

/// Whether an edit replaces the email address, removes it or withdraws its verification.
fn invalidates_email(previous: &Profile, profile: &Profile) -> bool {
    let is_demoted = profile.email_verified != previous.email_verified && profile.email_verified != Some(true);
    previous.email.is_some() && (profile.email != previous.email || is_demoted)
}

pub(super) fn new_user_changes(
    name: &str,
    profile: Profile,
    sub: Sub,
    hash: Option<String>,
    now: Wall,
) -> Result<Vec<Change>, Refusal> {
    let profile = Profile { sub: Some(sub), ..profile };
    let mut changes = vec![Change::put(name, &profile)?, Change::put(name, &sub)?];
    if let Some(password) = hash {
        changes.push(Change::put(name, &Credential::new(password, now, sub))?);
    }
    Ok(changes)
}

/// The password, unless the user already has it. While concurrent passwords conflict, every password counts as new,
/// because only a write resolves the conflict.
fn password_if_changed<'a>(
    password: Option<&'a Password>,
    user: &str,
    on: &Context<'_>,
) -> Result<Option<&'a Password>, EarlyExit<Refusal>> {
    let current = match on.state.passwords(user)[..] {
        [current] if !current.is_in_directory() => on.state.password_hash(user, current),
        _ => None,
    };
    // If the hash covers only a prefix of the password, a match does not prove that the password is the same.
    let is_truncated =
        |hash: &str, password: &str| foreign_hash::parse(hash).is_ok_and(|hash| hash.truncates_password(password));
    let is_current = match (password, current) {
        (Some(Password::Hash(hash)), Some(current)) => hash == current,
        (Some(Password::Plain(password)), Some(current)) if !is_truncated(current, password) => {
            let verify = || Work::VerifyPassword { password: password.clone(), hash: current.to_owned() };
            on.known.password_matches(current).ok_or_else(|| EarlyExit::Work(verify()))?
        }
        _ => false,
    };
    Ok(password.filter(|_| !is_current))
}

/// Checks a new password against the policies and returns its hash, or requests the work that computes it.
fn hash_password(
    password: Option<&Password>,
    user: &str,
    profile: &Profile,
    on: &Context<'_>,
) -> Result<Option<String>, EarlyExit<Refusal>> {
    if let Some(Password::Plain(password)) = password {
        on.state.check_new_password(user, profile, password).map_err(Invalid::from)?;
    }
    match password {
        None => Ok(None),
        Some(Password::Hash(hash)) => Ok(Some(hash.clone())),
        Some(Password::Plain(password)) => match on.known.new_password_hash() {
            Some(hash) => Ok(Some(hash.to_owned())),
            None => Err(EarlyExit::Work(Work::HashPassword { password: password.clone() })),
        },
    }
}

fn not_found(name: &str) -> Refusal {
    Refusal::not_found("user", name)
}

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Password")
    }
}
