//! Applies groups and users from a declarative configuration, including each user's profile, memberships and status.

use serde_json::{Value as Json, json};

use super::draft::{Draft, DraftResult, NameSet, diff_as_patch, read_name_set, without_fields};
use super::objects::{group_fields, object_identity, profile_fields};
use super::{DENIED_APPS_FIELD, DesiredObject, FieldChange, Fields, apps};
use crate::admin::{AddUser, EditGroup, EditUser, Password, SetDisabled, SetMembership, apply_json_patch};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::Change;
use crate::state::{AppDenial, AppliedMark, CellId, CollectionValue, Group, Namespace, ObjectKind, Profile, status};

/// Whether creating the object requires the node to hash a password.
pub(super) fn has_password(object: &DesiredObject) -> bool {
    object.kind == ObjectKind::User && object.secrets.contains_key("password")
}

pub(super) fn apply_user(draft: &mut Draft<'_>, fields: &Fields, before: Option<&Fields>) -> DraftResult {
    let profile = without_fields(fields, &["groups", "disabled"]);
    let disabled = fields.get("disabled").map_or(Some(false), Json::as_bool);
    let disabled = disabled.ok_or_else(|| Invalid::new("disabled", "must be true or false"))?;
    let (declared, current) = (apply_json_patch("user", json!({}), &json!(profile))?, draft.on.state.user(draft.key));
    let listed = &draft.record.fields | &profile.keys().cloned().collect_tree();
    let managed_fields = |it: &Profile| {
        let mut fields = profile_fields(it);
        fields.retain(|field, _| listed.contains(field));
        fields
    };
    let result = managed_fields(&draft.reconcile(&declared, current.map(|user| user.profile), managed_fields)?);
    let wanted = if result == managed_fields(&declared) { &profile } else { &result };
    match before {
        None => create_user(draft, &profile)?,
        // Users edit their own profiles, so a field is removed only if the files have set it.
        Some(before) => {
            if let Some(profile) = diff_as_patch(wanted, before, |field| draft.record.fields.contains(field)) {
                draft.decide(&EditUser { name: draft.key.to_owned(), profile, password: None })?;
            }
        }
    }
    draft.record.fields = profile.keys().cloned().collect_tree();
    set_groups(draft, &read_name_set(fields, "groups")?)?;
    set_disabled(draft, disabled)
}

pub(super) fn apply_group(draft: &mut Draft<'_>, fields: &Fields, before: Option<&Fields>) -> DraftResult {
    let declared: Group = apply_json_patch("group", json!({}), &json!(fields))?;
    let result = draft.reconcile(&declared, draft.on.state.get(draft.key), group_fields)?;
    let wanted = if result == declared { fields.clone() } else { group_fields(&result) };
    let fields = before.map_or(Some(json!(wanted)), |before| diff_as_patch(&wanted, before, |_| true));
    fields.map_or(Ok(()), |fields| draft.decide(&EditGroup { name: draft.key.to_owned(), fields }))
}

fn create_user(draft: &mut Draft<'_>, profile: &Fields) -> DraftResult {
    let plain = draft.required_secret("password")?.map(|password| zeroize::Zeroizing::new(password.to_owned()));
    let hash = draft.required_secret("password_hash")?.map(|hash| Password::Hash(hash.to_owned()));
    // A plan checks the password without hashing it.
    let password = plain.clone().filter(|_| !draft.is_plan).map(Password::Plain).or(hash);
    draft.decide(&AddUser {
        name: draft.object.name.clone(),
        profile: json!(profile),
        groups: NameSet::new(),
        password,
    })?;
    if let Some((password, user)) = plain.zip(draft.state.user(draft.key)) {
        draft.state.check_new_password(draft.key, user.profile, &password).map_err(Invalid::from)?;
    }
    Ok(())
}

fn set_groups(draft: &mut Draft<'_>, listed: &NameSet) -> DraftResult {
    let keys = listed.iter().map(|group| draft.state.group_key(group).to_owned());
    let (wanted, missing): (NameSet, NameSet) = keys.partition(|group| draft.state.get::<Group>(group).is_some());
    let current: NameSet = draft.state.groups_of(draft.key).map(str::to_owned).collect_tree();
    let (withdrawn, added) = draft.merge_access(&wanted, &current);
    missing.union(&withdrawn).for_each(|group| draft.add_note("membership_removed", group));
    added.iter().for_each(|group| draft.add_note("membership_added", group));
    let result = &(&wanted - &withdrawn) | &added;
    // Removals go first, because one can also end a mapped membership that the files list.
    for group in current.difference(&result).chain(&result) {
        let (user, belongs) = (draft.key.to_owned(), result.contains(group));
        if !belongs || !draft.state.is_member(&user, group) {
            draft.decide(&SetMembership { user, group: group.clone(), belongs })?;
        }
    }
    for group in wanted.difference(&withdrawn) {
        if draft.state.confers_role(group) && draft.state.withholds_role(draft.key, group) {
            draft.add_note("role_withheld", group);
        }
    }
    Ok(())
}

/// Writes the user's missing denials at the existing apps that the run may change. A new app gets them when it is
/// created.
pub(super) fn write_app_denials_early(draft: &mut Draft<'_>) -> DraftResult<Option<FieldChange>> {
    let (object, run, user) = (draft.object, draft.run, draft.key);
    let (Some(fields), Some(sub)) = (&object.fields, draft.state.user(user).map(|user| user.sub)) else {
        return Ok(None);
    };
    let mut missing = read_name_set(fields, DENIED_APPS_FIELD)?;
    missing.retain(|app| {
        let owners = object_identity(&draft.state, ObjectKind::App, app)
            .map(|it| draft.state.owners(ObjectKind::App, app, &it));
        owners.is_some_and(|owners| owners.contains_key(&run.configuration) || run.adopts_object(&owners))
            && draft.state.value(AppDenial::COLLECTION, &AppDenial::id(sub, app)).is_none()
    });
    missing.iter().try_for_each(|app| apps::set_denial(draft, user, app, true))?;
    Ok((!missing.is_empty()).then(|| FieldChange {
        field: DENIED_APPS_FIELD.to_owned(),
        from: Json::Null,
        to: json!(missing),
    }))
}

/// Whether an administrator has disabled the user, removed them from a group that the files list, or denied them an app.
pub(super) fn is_restricted_by_administrator(draft: &Draft<'_>) -> bool {
    let (state, key) = (&draft.state, draft.key);
    let Some(user) = state.user(key) else { return false };
    let is_manual = |app: &str| !draft.may_lift_restriction(AppDenial::COLLECTION, &AppDenial::id(user.sub, app));
    (state.is_denied(status::USERS, key) && !draft.may_lift_restriction(status::USERS, key))
        || !draft.record.granted.is_subset(&state.groups_of(key).map(str::to_owned).collect_tree())
        || state.denied_clients(user.sub).any(is_manual)
        || state.offboarding_schedule(key).is_some()
}

pub(super) fn set_disabled(draft: &mut Draft<'_>, disabled: bool) -> DraftResult {
    let (state, key) = (&draft.state, draft.key);
    if disabled && state.is_disabled_by_scim(key) && state.scim_source_of(Namespace::Users, key).is_some() {
        draft.decide(&SetDisabled { name: key.to_owned(), disabled })?;
        // The source and the files have both disabled the user, so neither may enable them.
        return draft.write(Change::remove::<AppliedMark>(&AppliedMark::id(&CellId::new(status::USERS, key))));
    }
    if draft.state.is_denied(status::USERS, draft.key) == disabled {
        return Ok(());
    }
    let has_conflict = !draft.state.user_conflicts(draft.key).is_empty();
    if !disabled && (has_conflict || !draft.may_lift_restriction(status::USERS, draft.key)) {
        draft.add_note("disabled", "");
        return Ok(());
    }
    draft.decide(&SetDisabled { name: draft.key.to_owned(), disabled })
}
