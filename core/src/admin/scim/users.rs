//! Applies a source's user resources to local users.

use serde_json::{Map, Value as Json, json};

use super::{StepResult, Transaction, forget_resource, name_stem, orphan_mark};
use crate::admin::users::{new_user_changes, patch_profile};
use crate::admin::{EditUser, RenameUser, SetDisabled};
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::request::{Change, Context, Refusal};
use crate::state::name::{is_same_name, normalize_name};
use crate::state::text::{MAX_NAME_BYTES, MAX_URI_BYTES};
use crate::state::{
    CellId, Client, NameClaimError, NameClaimant, Namespace, ObjectKind, Profile, ScimFact, ScimLookup, ScimMark,
    ScimRecord, Sub, View, status,
};

const ENTERPRISE_SCHEMA: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
/// The most bytes of a standard claim in a profile.
const MAX_CLAIM_BYTES: usize = 256;

impl Transaction<'_> {
    /// Creates the local user, or takes over the same person's existing one. Returns the user's key.
    pub(super) fn create_user(&mut self, record: &mut ScimRecord, id: Sub) -> StepResult<String> {
        let before = self.on.state;
        let key = match self.link_existing_user(record)? {
            Some(key) => key.to_owned(),
            None => {
                let mut name = record.name(self.kind);
                let form = normalize_name(&name);
                let is_unavailable = match self.is_approved_as_separate(record) {
                    // The other person may have this very name.
                    true => claim_username(before, &name, NameClaimant::Automation).is_err(),
                    false => before.is_former_name(&form) && !before.has_scim_mark(&super::name_mark(record, &form)),
                };
                if is_unavailable || self.needs_other_name(&name, "") {
                    // Every node derives the same ID, and so the same name.
                    name = format!("{}-{:.8}", name_stem(&normalize_name(&name)), record.id);
                }
                let key = claim_username(before, &name, NameClaimant::Automation)?;
                let profile = patch_profile(&Profile::default(), &self.profile_patch(&key, None, record))?;
                self.write(new_user_changes(&key, profile, id, None, self.on.now.wall)?);
                self.separate_from_matches(record, id);
                key
            }
        };
        if before.user(&key).is_some() {
            self.edit_profile(&key, None, record)?;
        }
        // A removed source may have managed the user.
        self.write(forget_resource(before, self.kind, &key));
        record.sub = self.state.get::<Sub>(&key).copied();
        self.succeed_predecessors(&key, record)?;
        Ok(key)
    }

    pub(super) fn update_user(&mut self, key: &str, old: &ScimRecord, new: &ScimRecord) -> StepResult {
        if old.external_id() != new.external_id() {
            // The former ID may be the only connection to a second user of the same person.
            self.write(Vec::from_iter(orphan_mark(&self.state, old).map(Change::scim_mark)));
        }

        let name = new.name(self.kind);
        let is_reused = matches!(
            self.state.claim_name(self.kind, &name, NameClaimant::Rename(key)),
            Err(NameClaimError::Reused(..))
        );
        if !is_same_name(&old.name(self.kind), &name) && !is_reused && !self.needs_other_name(&name, key) {
            claim_username(&self.state, &name, NameClaimant::Rename(key))?;
            self.try_run(&RenameUser { user: key.to_owned(), name })?;
        }
        if old != new {
            return self.edit_profile(key, Some(old), new);
        }
        // Earlier builds stored the record without copying its attributes. A deactivation also takes this path, so a
        // profile that has no room for them must not fail the request.
        let attributes = self.attribute_patch(key, old, new);
        if attributes.is_empty() {
            return Ok(());
        }
        self.try_run(&EditUser { name: key.to_owned(), profile: json!({ "attributes": attributes }), password: None })
    }

    /// Whether a `userName` that is unique at the source cannot be the username of the user `key`, for a reason that
    /// the source can neither see nor change.
    fn needs_other_name(&self, name: &str, key: &str) -> bool {
        let (state, source) = (&self.state, &self.source.name);
        let mut with_address = state.scim_matches(source, self.kind, ScimLookup::Email, name).into_iter();
        normalize_name(name).len() > MAX_NAME_BYTES
            || state.find_by_username(name).is_some_and(|user| *user != *key && self.is_former_name_of(&user, name))
            || state.is_other_users_email(name, key) && with_address.any(|(user, _)| user != key)
    }

    /// Whether a user who has reserved this name now has another one, locally or at this source.
    fn is_former_name_of(&self, user: &str, name: &str) -> bool {
        self.owns(Namespace::Users, user) || !is_same_name(self.state.user_name(user), name)
    }

    fn edit_profile(&mut self, key: &str, old: Option<&ScimRecord>, new: &ScimRecord) -> StepResult {
        self.run(&EditUser { name: key.to_owned(), profile: self.profile_patch(key, old, new), password: None })
    }

    /// The claims that the source changes. An administrator's edits of the others stay.
    fn profile_patch(&self, key: &str, old: Option<&ScimRecord>, new: &ScimRecord) -> Json {
        let absent = ScimRecord::default();
        let old = old.unwrap_or(&absent);
        let previous = standard_claims(old);
        let changed = standard_claims(new).into_iter().zip(previous).filter(|(new, old)| new != old);
        let mut patch =
            changed.map(|((claim, value), _)| (claim.to_owned(), json!(value))).collect_tree::<Map<_, _>>();
        if let Some(email) = patch.get("email").and_then(Json::as_str) {
            let current = self.state.user(key).and_then(|user| user.profile.email.as_deref());
            if current.is_some_and(|current| is_same_name(current, email)) {
                patch.remove("email");
            } else if self.state.is_other_users_email(email, key) {
                patch.insert("email_verified".to_owned(), false.into());
            } else if !self.source.provider.is_empty() {
                let is_trusted = self.state.scim_provider(&self.source).is_some_and(|it| it.trusts_email);
                patch.insert("email_verified".to_owned(), is_trusted.into());
            } else {
                // Without a provider, the flag is unset, so that the address can receive the user's invitation.
                patch.insert("email_verified".to_owned(), Json::Null);
            }
        }
        let attributes = self.attribute_patch(key, old, new);
        patch.extend((!attributes.is_empty()).then(|| ("attributes".to_owned(), attributes.into())));
        patch.into()
    }

    /// The mappable attributes that the source changes, and those that the profile still lacks.
    fn attribute_patch(&self, key: &str, old: &ScimRecord, new: &ScimRecord) -> Map<String, Json> {
        let stored = self.state.user(key).and_then(|user| user.profile.attributes.as_ref());
        let mut patch = Map::new();
        for ((name, value), (_, previous)) in mappable_attributes(new).into_iter().zip(mappable_attributes(old)) {
            let current = stored.and_then(|all| all.get(name)).map_or(&[][..], Vec::as_slice);
            let is_due = current != value.as_slice() && (value != previous || current.is_empty());
            // An app that an earlier build saved may identify users by the attribute, which the source must not control.
            if is_due && !self.state.is_identity_attribute(name) {
                patch.insert(name.to_owned(), json!(value.map(|value| [value])));
            }
        }
        patch
    }

    pub(super) fn set_active(&mut self, key: &str, record: &ScimRecord, active: bool) -> StepResult {
        self.set_status(key, active)?;
        self.set_unprovisioned_active(record, active)
    }

    /// A sign-in on a node that lacked the record may have created a second user, whose access must end as well.
    pub(super) fn set_unprovisioned_active(&mut self, record: &ScimRecord, active: bool) -> StepResult {
        self.report_possible_leavers(record, active);

        let Some(user) = self.state.linked_user(&self.source, record).map(str::to_owned) else { return Ok(()) };
        let is_adoptable = self.state.is_adoptable_by_id(&self.source, &user);
        // The source cannot disable a local user with a role, and will not repeat its request, so the alarm must last.
        let mark = self.state.local_user_mark(ScimFact::Leaver, &self.source.name, &user);
        let change = match active || is_adoptable {
            true => mark.and_then(|mark| Change::remove_if_present::<ScimMark>(&self.state, &mark)),
            false => mark.map(Change::scim_mark),
        };
        let orphan = self.state.local_user_mark(ScimFact::Orphan, &self.source.name, &user);
        let orphan = orphan.and_then(|mark| Change::remove_if_present::<ScimMark>(&self.state, &mark));
        self.write(change.into_iter().chain(orphan).collect());
        if is_adoptable && !self.state.is_disabled_locally(&user) { self.set_status(&user, active) } else { Ok(()) }
    }

    fn set_status(&mut self, key: &str, active: bool) -> StepResult {
        let on = Context { state: &self.state, ..*self.on };
        let changes = match active {
            true => SetDisabled { name: key.to_owned(), disabled: false }.status_changes(&on)?,
            false => deactivate(&on, key)?,
        };
        self.write(changes);
        Ok(())
    }
}

/// The changes that disable a user in a way that their source may undo.
pub(in crate::admin) fn deactivate(on: &Context<'_>, key: &str) -> Result<Vec<Change>, Refusal> {
    // With peers, a repeated deactivation is written again, because one of them may just have enabled the user.
    if on.state.pinned.is_empty() && on.state.is_disabled_by_scim(key) {
        return Ok(Vec::new());
    }
    let mut changes = SetDisabled { name: key.to_owned(), disabled: true }.status_changes(on)?;
    // Only an administrator refuses a user who awaits approval.
    let refusal = on.state.get::<Sub>(key).map(|sub| CellId::of::<ScimMark>(ScimMark::refused_approval_id(*sub)));
    changes.retain(|change| refusal.as_ref().is_none_or(|refusal| change.cell() != Some(refusal)));

    let is_status = |change: &Change| change.cell().is_some_and(|cell| cell.collection == status::USERS);
    // A denial that replaces an administrator's gets no mark, so that the source still cannot lift it.
    if !on.state.is_disabled_locally(key)
        && let Some(position) = changes.iter().position(is_status)
    {
        changes.insert(position + 1, Change::scim_mark(ScimMark::disabling_id(key)));
    }
    Ok(changes)
}

/// Refuses to make an app identify users by an attribute that sources set, because a source could then give any user
/// an administrator's value. This does not depend on whether a source exists yet. What `stored` already uses may stay.
pub(in crate::admin) fn check_identity_sources(app: &Client, stored: &Client) -> Result<(), Invalid> {
    let field_using = |app: &Client, name: &str| match app.name_id_claim() == Some(name) {
        true => Some("saml_name_id"),
        false => app.identity_attributes().any(|it| it == name).then_some("claim_mappings"),
    };
    for (name, _) in mappable_attributes(&ScimRecord::default()) {
        if let (Some(field), None) = (field_using(app, name), field_using(stored, name)) {
            let message = Message::new(
                "scim_identity_attribute",
                "SCIM sources set the attribute {name}, so it cannot identify users or their groups: use another \
                 attribute",
                &[&name],
            );
            return Err(Invalid::with_message(field, message));
        }
    }
    Ok(())
}

/// Claims a name that no configuration lists, because its next run would give the name's groups to this user.
fn claim_username(state: &View, typed: &str, by: NameClaimant<'_>) -> Result<String, Refusal> {
    let name = match state.claim_name(Namespace::Users, typed, by) {
        // The caller has checked that the deleted user was the same person.
        Err(NameClaimError::Reused(name, _)) if by == NameClaimant::Automation => name,
        claimed => claimed?,
    };
    let is_free = by == NameClaimant::Rename(&name) || state.ownership_ids(ObjectKind::User, &name).is_empty();
    if is_free { Ok(name) } else { Err(Refusal::Exists { what: "user", name }) }
}

/// A text as one line of at most `max_bytes`. The record keeps the original.
fn fitted_text(value: &Json, max_bytes: usize) -> Option<String> {
    let line = value.as_str()?.trim().replace(char::is_control, " ");
    Some(line[..line.floor_char_boundary(max_bytes)].trim().to_owned()).filter(|line| !line.is_empty())
}

/// The attributes that an app's claim mappings can read. The prefix keeps them apart from an administrator's own.
fn mappable_attributes(user: &ScimRecord) -> [(&'static str, Option<String>); 8] {
    let enterprise = user.attribute(ENTERPRISE_SCHEMA);
    [
        ("scim_title", &user.attribute("title")),
        ("scim_user_type", &user.attribute("userType")),
        ("scim_employee_number", &enterprise["employeeNumber"]),
        ("scim_cost_center", &enterprise["costCenter"]),
        ("scim_organization", &enterprise["organization"]),
        ("scim_division", &enterprise["division"]),
        ("scim_department", &enterprise["department"]),
        ("scim_manager", &enterprise["manager"]["value"]),
    ]
    .map(|(name, value)| (name, fitted_text(value, MAX_URI_BYTES)))
}

/// The OpenID Connect claims that correspond to a user's attributes (RFC 7643, section 4.1).
fn standard_claims(user: &ScimRecord) -> [(&'static str, Option<String>); 9] {
    let text = |value: &Json| fitted_text(value, MAX_CLAIM_BYTES);
    let single = |attribute| text(&user.attribute(attribute));
    let preferred = |attribute| {
        let values = user.attribute(attribute);
        let rank = |value: &&Json| (value["primary"].as_bool() != Some(true), value["type"] != "work");
        Some(
            values.as_array()?.iter().filter(|value| text(&value["value"]).is_some()).min_by_key(rank)?["value"]
                .clone(),
        )
    };
    let name = user.attribute("name");
    let (given, family) = (text(&name["givenName"]), text(&name["familyName"]));
    let full = [given.clone(), family.clone()].into_iter().flatten().reduce(|first, last| format!("{first} {last}"));
    [
        ("name", single("displayName").or_else(|| text(&name["formatted"])).or_else(|| text(&json!(full)))),
        ("given_name", given),
        ("family_name", family),
        ("middle_name", text(&name["middleName"])),
        ("nickname", single("nickName")),
        ("locale", single("locale").or_else(|| single("preferredLanguage"))),
        ("zoneinfo", single("timezone")),
        // A shortened address could be another person's.
        ("email", preferred("emails").and_then(|address| fitted_text(&address, usize::MAX))),
        ("phone_number", preferred("phoneNumbers").and_then(|number| text(&number))),
    ]
}
