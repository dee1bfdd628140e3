//! Defines the permissions that are required to change the items of each collection. Every collection declares one
//! [`Guard`].

use crate::crdt::Cell;
use crate::mutants::mutate;
use crate::state::attributes::Attributes;
use crate::state::settings::general::AUDIT_RETENTION;
use crate::state::users::external_users::AWAITING_APPROVAL_PREFIX;
use crate::state::{
    ApiToken, AppPassword, Client, CollectionValue, Exposure, GeneralSection, Group, Membership, Namespace,
    ObjectKind, OffboardingSchedule, Ownership, Passkey, Permission, Profile, RevocationMark, StoredSection,
    TokenGrant, UpstreamIdentity, Value, View, status,
};

const NEEDS_CHANGE: &[Permission] = &[Permission::Change];
const NEEDS_ADMIN_GRANT: &[Permission] = &[Permission::Granted(TokenGrant::Administrators)];
/// Deleting audit entries or backups can hide who became an administrator, so it requires the same grant.
const NEEDS_SETTINGS_AND_ADMIN: &[Permission] =
    &[Permission::Granted(TokenGrant::Settings), Permission::Granted(TokenGrant::Administrators)];
const DENIED_TO_API_TOKENS: &[Permission] = &[Permission::Never];

/// The permissions that an administrative request needs to change a member of a collection. Administrators and the
/// operator have all permissions.
#[derive(Clone, Copy, Debug)]
pub enum Guard {
    /// No grant.
    Ordinary,
    /// The `administrators` grant if the ID is the login name of a user with a role.
    Account,
    /// The `settings` grant.
    Settings,
    /// The `administrators` grant.
    Administrators,
    /// No API token may make the change.
    NoToken,
    /// The result of a function with the arguments of [`Guard::permissions`].
    By(fn(&View, &str, Option<&Value>) -> &'static [Permission]),
}

impl Guard {
    /// The permissions for writing `value` under this ID, or for removing the member if `value` is `None`.
    pub fn permissions(self, before: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
        match self {
            Guard::Ordinary => NEEDS_CHANGE,
            Guard::Account => require_admin_grant_if(before.has_role(id)),
            Guard::Settings => &[Permission::Granted(TokenGrant::Settings)],
            Guard::Administrators => NEEDS_ADMIN_GRANT,
            Guard::NoToken => DENIED_TO_API_TOKENS,
            Guard::By(rule) => rule(before, id, value),
        }
    }
}

fn require_admin_grant_if(affects_role: bool) -> &'static [Permission] {
    if affects_role { NEEDS_ADMIN_GRANT } else { NEEDS_CHANGE }
}

/// All concurrent values of a cell, and the one that replaces them.
fn old_and_new_values<'a, T: CollectionValue>(
    state: &'a View,
    id: &str,
    value: Option<&'a Value>,
) -> impl Iterator<Item = &'a T> {
    let stored = state.cell(T::COLLECTION, id).into_iter().flat_map(Cell::siblings).map(|sibling| sibling.value);
    stored.chain(value).filter_map(Value::read::<T>)
}

impl View {
    /// Whether a membership confers a role, or requires two-factor authentication of a user with a role.
    pub(crate) fn affects_role_directly(&self, user: &str, group: &str) -> bool {
        let is_in_policy = || self.policies().two_factor_groups.iter().any(|listed| self.group_key(listed) == group);
        self.confers_role(group) || self.has_role(user) && is_in_policy()
    }

    /// Whether a group confers a role, itself or through a source's mapping. The mapping also counts for a member whom
    /// it does not affect yet, because the source may link that user later.
    pub(crate) fn leads_to_role(&self, group: &str) -> bool {
        self.confers_role(group) || self.is_mapped_to_role(group)
    }
}

fn affects_role(state: &View, user: &str, group: &str) -> bool {
    state.affects_role_directly(user, group) || state.is_mapped_to_role(group)
}

pub(super) fn guard_membership(state: &View, id: &str, _: Option<&Value>) -> &'static [Permission] {
    // An ID that cannot be parsed requires the stricter permission.
    require_admin_grant_if(Membership::parse(id).is_none_or(|(user, group)| affects_role(state, user, group)))
}

pub(super) fn guard_group(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    let (before, after) = (state.get::<Group>(id), value.and_then(Value::read::<Group>));
    let [old, new] = [before, after].map(|group| group.map(Attributes::for_group).unwrap_or_default());
    let is_lookalike = before.is_none() && state.maps_to_role_group(id);
    require_admin_grant_if(
        state.confers_role(id) || after.is_some() && (is_lookalike || state.changes_mapped_identity(old, new)),
    )
}

/// Deleting an app counts as a change, because a new app with the same ID would be trusted in its place.
pub(super) fn guard_client(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    let (stored, after) = (state.app_versions(id), value.and_then(Value::read::<Client>));
    let is_remapped = stored.iter().any(|before| changes_identity_mapping(state, Some(*before), after));
    require_admin_grant_if(is_remapped || stored.is_empty() && changes_identity_mapping(state, None, after))
}

fn changes_identity_mapping(state: &View, before: Option<&Client>, after: Option<&Client>) -> bool {
    let [old, new] = [before, after].map(|app| app.map(|app| state.mapped_identity(app)).unwrap_or_default());
    old != new || before.and_then(Client::name_id_claim) != after.and_then(Client::name_id_claim)
}

/// Locking out a compromised account needs no grant.
pub(super) fn guard_user_status(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    require_admin_grant_if(state.has_role(id) && value != Some(&status::denied_value()))
}

/// A user who awaits approval has no role yet, but may get one from a mapping at their next sign-in.
pub(super) fn guard_mark(_: &View, id: &str, _: Option<&Value>) -> &'static [Permission] {
    require_admin_grant_if(id.starts_with(AWAITING_APPROVAL_PREFIX))
}

/// Scheduling needs the same permissions as disabling. Postponing and canceling need the same as enabling.
pub(super) fn guard_offboarding(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    let new = value.and_then(Value::read::<OffboardingSchedule>);
    let extends_access = state.offboarding_schedule(id).is_some_and(|old| new.is_none_or(|new| new.at > old.at));
    require_admin_grant_if(extends_access && state.has_role(id))
}

/// The names of the fields that [`guard_profile`] guards.
const GUARDED_FIELDS: [&str; 3] = ["email", "email_verified", "protected"];

pub(super) fn guard_profile(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    // Any user could be given the NameID of an administrator's account at the app.
    if value.and_then(Value::read::<Profile>).is_some_and(|after| state.changes_name_id(id, after)) {
        return NEEDS_ADMIN_GRANT;
    }
    let guarded = |profile: &Profile| (profile.email.clone(), profile.email_verified, profile.protected);
    let (before, after) = (state.user(id).map(|user| user.profile), value.and_then(Value::read::<Profile>));
    let old = before.map(Attributes::of_user).unwrap_or_default();
    // Attributes are not unique, so any user could be given an administrator's value.
    let is_remapped = after.is_some_and(|after| state.changes_mapped_identity(old, Attributes::of_user(after)));
    require_admin_grant_if(is_remapped || state.has_role(id) && before.map(guarded) != after.map(guarded))
}

pub(super) fn guard_exposure(state: &View, id: &str, _: Option<&Value>) -> &'static [Permission] {
    require_admin_grant_if(state.has_role(Exposure::user_from_id(id)))
}

/// A caller who may create a user's link may record it.
pub(super) fn guard_sent_invitation(state: &View, id: &str, _: Option<&Value>) -> &'static [Permission] {
    if state.has_role(id) { NEEDS_ADMIN_GRANT } else { &[Permission::CreateLinks] }
}

pub(super) fn guard_passkey(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    require_admin_grant_if(
        old_and_new_values::<Passkey>(state, id, value).any(|passkey| state.has_role(&passkey.owner)),
    )
}

pub(super) fn guard_upstream_identity(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    require_admin_grant_if(
        old_and_new_values::<UpstreamIdentity>(state, id, value).any(|account| state.has_role(&account.user)),
    )
}

pub(super) fn guard_alias(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    // A configuration may still list a deleted user's name with a role, which the name's next owner would receive.
    let is_listed_with_role = |name| {
        let records = state.ownership_ids(ObjectKind::User, name);
        value.is_some() && records.into_iter().any(|id| guard_ownership(state, id, None) != NEEDS_CHANGE)
    };
    let is_of_role = |(group, name)| state.confers_role(group) || value.is_some() && state.maps_to_role_group(name);
    let of_user =
        Namespace::Users.split_id(id).is_some_and(|(user, name)| state.has_role(user) || is_listed_with_role(name));
    require_admin_grant_if(of_user || Namespace::Groups.split_id(id).is_some_and(is_of_role))
}

/// A token cannot create or transfer a token. Disabling a former owner edits one.
pub(super) fn guard_api_token(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    let keeps_owner = |new: &ApiToken| state.token_versions(id).any(|old| old.owner.user == new.owner.user);
    if value.and_then(Value::read).is_some_and(keeps_owner) { NEEDS_CHANGE } else { DENIED_TO_API_TOKENS }
}

pub(super) fn guard_app_password(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    if value.is_some() {
        DENIED_TO_API_TOKENS
    } else {
        permissions_to_revoke_app_passwords(state, AppPassword::user_of(id))
    }
}

pub(super) fn guard_revocation_mark(state: &View, id: &str, _: Option<&Value>) -> &'static [Permission] {
    match RevocationMark::from_id(id) {
        Some(RevocationMark::AppPasswords(user)) => permissions_to_revoke_app_passwords(state, user),
        _ => NEEDS_CHANGE,
    }
}

fn permissions_to_revoke_app_passwords(state: &View, user: &str) -> &'static [Permission] {
    if state.has_role(user) { NEEDS_CHANGE } else { &[Permission::RevokeAppPasswords] }
}

pub(super) fn guard_section(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    let settings = value.and_then(Value::read::<StoredSection>).map(|it| &it.settings);
    let days = AUDIT_RETENTION.effective_value(settings);
    let is_shortened = id == AUDIT_RETENTION.section.name() && days < state.setting_value(&AUDIT_RETENTION);
    let loses_backups = id == GeneralSection::Backups.name() && state.shortens_backup_history(settings);
    if is_shortened || loses_backups { NEEDS_SETTINGS_AND_ADMIN } else { state.section_permissions(id) }
}

/// A record decides what a later, possibly more privileged, `apply` grants, restores or removes. It therefore needs the
/// permissions of those changes.
pub(super) fn guard_ownership(state: &View, id: &str, value: Option<&Value>) -> &'static [Permission] {
    mutate!(OwnershipUnguarded, { return NEEDS_CHANGE });
    match Ownership::parse(id) {
        Some((ObjectKind::App, app, _)) if state.get(app).and_then(Client::name_id_claim).is_some() => {
            NEEDS_ADMIN_GRANT
        }
        Some((kind, ..)) if changes_recorded_identity(state, kind, id, value) => NEEDS_ADMIN_GRANT,
        Some((ObjectKind::Scope | ObjectKind::App, ..)) => NEEDS_CHANGE,
        Some((ObjectKind::Settings, section, _))
            if section == AUDIT_RETENTION.section.name() || section == GeneralSection::Backups.name() =>
        {
            NEEDS_SETTINGS_AND_ADMIN
        }
        Some((ObjectKind::Settings, section, _)) => state.section_permissions(section),
        Some((ObjectKind::Group, group, _)) => {
            let mut members = state.role_holders_in(group);
            require_admin_grant_if(state.confers_role(group) || members.any(|user| affects_role(state, user, group)))
        }
        Some((ObjectKind::User, user, _)) => {
            let guarded = |record| privileged_ownership_fields(state, user, record);
            let (mut before, after) =
                (old_and_new_values(state, id, None).map(guarded), value.and_then(Value::read).and_then(guarded));
            require_admin_grant_if(before.next().flatten() != after || before.any(|concurrent| concurrent != after))
        }
        None => DENIED_TO_API_TOKENS,
    }
}

/// Whether a write to an ownership record changes the last applied mappings or values that identify users at an app.
fn changes_recorded_identity(state: &View, kind: ObjectKind, id: &str, value: Option<&Value>) -> bool {
    let absent = Ownership::default();
    let after = value.and_then(Value::read::<Ownership>).unwrap_or(&absent);
    let mut stored = Vec::from_iter(old_and_new_values::<Ownership>(state, id, None));
    if stored.is_empty() {
        stored.push(&absent);
    }
    stored.into_iter().any(|before| match kind {
        ObjectKind::App => {
            let [old, new] = [before, after].map(Ownership::last_applied::<Client>);
            changes_identity_mapping(state, old.as_ref(), new.as_ref())
        }
        ObjectKind::User => {
            let [old, new] = [before, after].map(|it| it.last_applied::<Profile>().unwrap_or_default());
            state.name_id_claims().any(|claim| old.claim_values(claim) != new.claim_values(claim))
                || state.changes_mapped_identity(Attributes::of_user(&old), Attributes::of_user(&new))
        }
        ObjectKind::Group => {
            let [old, new] = [before, after].map(|it| it.last_applied::<Group>().unwrap_or_default());
            state.changes_mapped_identity(Attributes::for_group(&old), Attributes::for_group(&new))
        }
        ObjectKind::Scope | ObjectKind::Settings => false,
    })
}

/// A user's ownership record without the parts that need no grant. `None` if no part needs one.
fn privileged_ownership_fields(state: &View, user: &str, record: &Ownership) -> Option<Ownership> {
    let mut part = Ownership { listed_as: None, ..record.clone() };
    part.applied.get_or_insert_default();
    if let Some(Profile { email, email_verified, protected, .. }) = record.last_applied() {
        part.set_applied(&Profile { email, email_verified, protected, ..Profile::default() });
    }
    part.fields.retain(|field| GUARDED_FIELDS.contains(&field.as_str()));
    part.granted.retain(|group| affects_role(state, user, group));
    part.withdrawn.retain(|group| affects_role(state, user, group));
    (state.has_role(user) || !part.granted.is_empty() || !part.withdrawn.is_empty()).then_some(part)
}
