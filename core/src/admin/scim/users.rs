//! Applies a source's user resources to local users.

use serde_json::{Map, Value as Json, json};

use super::{StepResult, Transaction, forget_resource};
use crate::admin::users::{new_user_changes, patch_profile};
use crate::admin::{EditUser, RenameUser, SetDisabled};
use crate::compact::CollectTree;
use crate::request::{Change, Refusal};
use crate::state::name::is_same_name;
use crate::state::{NameClaimant, Namespace, ObjectKind, Profile, ScimFact, ScimMark, ScimRecord, Sub, View, status};

impl Transaction<'_> {
    /// Creates the local user, or takes over the one whom the same person's sign-in created. Returns the user's key.
    pub(super) fn create_user(&mut self, record: &mut ScimRecord, id: Sub) -> StepResult<String> {
        let before = self.on.state;
        let key = match before.unprovisioned_user(&self.source, record) {
            Some(key) => key.to_owned(),
            None => {
                let key = claim_username(before, &record.name(self.kind), NameClaimant::Automation)?;
                let profile = patch_profile(&Profile::default(), &self.profile_patch(&key, None, record))?;
                self.write(new_user_changes(&key, profile, id, None, self.on.now.wall)?);
                key
            }
        };
        if before.user(&key).is_some() {
            self.edit_profile(&key, None, record)?;
        }
        // A removed source may have managed the user.
        self.write(forget_resource(before, self.kind, &key));
        record.sub = self.state.get::<Sub>(&key).copied();
        let blocked = ScimFact::Blocked.id(&record.source, &record.identity(self.kind), "");
        if before.has_scim_mark(&blocked) {
            self.run(&SetDisabled { name: key.clone(), disabled: true })?;
            self.write(vec![Change::remove::<ScimMark>(&blocked)]);
        }
        Ok(key)
    }

    pub(super) fn update_user(&mut self, key: &str, old: &ScimRecord, new: &ScimRecord) -> StepResult {
        let name = new.name(self.kind);
        if !is_same_name(&old.name(self.kind), &name) {
            claim_username(&self.state, &name, NameClaimant::Rename(key))?;
            self.run(&RenameUser { user: key.to_owned(), name })?;
        }
        self.edit_profile(key, Some(old), new)
    }

    fn edit_profile(&mut self, key: &str, old: Option<&ScimRecord>, new: &ScimRecord) -> StepResult {
        self.run(&EditUser { name: key.to_owned(), profile: self.profile_patch(key, old, new), password: None })
    }

    /// The claims that the source changes. An administrator's edits of the others stay.
    fn profile_patch(&self, key: &str, old: Option<&ScimRecord>, new: &ScimRecord) -> Json {
        let previous = standard_claims(old.unwrap_or(&ScimRecord::default()));
        let changed = standard_claims(new).into_iter().zip(previous).filter(|(new, old)| new != old);
        let mut patch =
            changed.map(|((claim, value), _)| (claim.to_owned(), json!(value))).collect_tree::<Map<_, _>>();
        if let Some(email) = patch.get("email").and_then(Json::as_str) {
            let current = self.state.user(key).and_then(|user| user.profile.email.as_deref());
            if current.is_some_and(|current| is_same_name(current, email)) {
                patch.remove("email");
            } else {
                let is_trusted = self.state.scim_provider(&self.source).is_some_and(|it| it.trusts_email);
                let is_verified = is_trusted && !self.state.is_other_users_email(email, key);
                patch.insert("email_verified".to_owned(), is_verified.into());
            }
        }
        patch.into()
    }

    pub(super) fn set_active(&mut self, key: &str, record: &ScimRecord, active: bool) -> StepResult {
        self.set_status(key, active)?;
        self.set_unprovisioned_active(record, active)
    }

    /// A sign-in on a node that lacked the record may have created a second user, whose access must end as well.
    pub(super) fn set_unprovisioned_active(&mut self, record: &ScimRecord, active: bool) -> StepResult {
        match self.state.unprovisioned_user(&self.source, record).map(str::to_owned) {
            Some(user) if !self.state.is_disabled_locally(&user) => self.set_status(&user, active),
            _ => Ok(()),
        }
    }

    pub(super) fn set_status(&mut self, key: &str, active: bool) -> StepResult {
        // With peers, a repeated deactivation is written again, because one of them may just have enabled the user.
        if !active && self.state.pinned.is_empty() && self.state.is_disabled_by_scim(key) {
            return Ok(());
        }
        let mut changes = self.changes_of(&SetDisabled { name: key.to_owned(), disabled: !active })?;
        let is_status = |change: &Change| change.cell().is_some_and(|cell| cell.collection == status::USERS);
        // A denial that replaces an administrator's gets no mark, so that the source still cannot lift it.
        if !active
            && !self.state.is_disabled_locally(key)
            && let Some(position) = changes.iter().position(is_status)
        {
            changes.insert(position + 1, Change::scim_mark(ScimMark::disabling_id(key)));
        }
        self.write(changes);
        Ok(())
    }
}

/// Claims a name that no configuration lists, because its next run would give the name's groups to this user.
fn claim_username(state: &View, typed: &str, by: NameClaimant<'_>) -> Result<String, Refusal> {
    let name = state.claim_name(Namespace::Users, typed, by)?;
    let is_free = by == NameClaimant::Rename(&name) || state.ownership_ids(ObjectKind::User, &name).is_empty();
    if is_free { Ok(name) } else { Err(Refusal::Exists { what: "user", name }) }
}

/// The OpenID Connect claims that correspond to a user's attributes (RFC 7643, section 4.1).
fn standard_claims(user: &ScimRecord) -> [(&'static str, Option<String>); 9] {
    let text = |value: &Json| value.as_str().map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned);
    let single = |attribute| text(&user.attribute(attribute));
    let preferred = |attribute| {
        let values = user.attribute(attribute);
        let rank = |value: &&Json| (value["primary"].as_bool() != Some(true), value["type"] != "work");
        text(&values.as_array()?.iter().filter(|value| text(&value["value"]).is_some()).min_by_key(rank)?["value"])
    };
    let name = user.attribute("name");
    let (given, family) = (text(&name["givenName"]), text(&name["familyName"]));
    let full = [given.clone(), family.clone()].into_iter().flatten().reduce(|first, last| format!("{first} {last}"));
    [
        ("name", single("displayName").or_else(|| text(&name["formatted"])).or(full)),
        ("given_name", given),
        ("family_name", family),
        ("middle_name", text(&name["middleName"])),
        ("nickname", single("nickName")),
        ("locale", single("locale").or_else(|| single("preferredLanguage"))),
        ("zoneinfo", single("timezone")),
        ("email", preferred("emails")),
        ("phone_number", preferred("phoneNumbers")),
    ]
}
