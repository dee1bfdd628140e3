//! Converts users and groups, with their custom claims and passkeys.
//!
//! Rows that refer to a deleted user or group are ignored, as Pocket ID ignores them.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::{BASE64, BASE64URL_NOPAD};
use serde_json::{Map, Value};
use symbolon_api::import::{ImportedGroup, ImportedPasskey, ImportedUser};

use super::ExportReader;
use super::tables::{Claim, Tables, User, is_set};
use crate::representable::{MAX_CLAIMS, check_claim, check_username_case, quote_name};

impl<'a> ExportReader<'a> {
    pub(super) fn read_groups(&mut self, tables: &'a Tables) {
        for (index, row) in tables.user_groups.iter().enumerate() {
            let location = self.location("group", &row.name);
            if self.groups.insert(&row.id, index).is_some() {
                self.add_error(&location, "another group has the same ID");
            }
            let profile = non_empty_fields([("description", row.friendly_name.as_deref())]);
            self.source.records.groups.push(ImportedGroup { location, name: row.name.clone(), profile });
        }
    }

    pub(super) fn read_users(&mut self, tables: &'a Tables) {
        for (index, row) in tables.users.iter().enumerate() {
            let location = self.location("user", &row.username);
            if self.users.insert(&row.id, index).is_some() {
                self.add_error(&location, "another user has the same ID");
            }
            if row.ldap_id.as_ref().is_some_and(|id| !id.is_empty()) {
                self.add_note(
                    &location,
                    "the user is imported as a local user, and is no longer synchronized from LDAP",
                );
            }
            if let Err(problem) = check_username_case(&row.username) {
                self.add_note(&location, problem);
            }
            self.source.records.users.push(ImportedUser {
                location,
                name: row.username.clone(),
                sub: Some(row.id.clone()),
                profile: user_profile(row),
                disabled: row.disabled.0,
                administrator: is_set(row.is_admin),
                ..Default::default()
            });
        }
        let records = &mut self.source.records;
        for row in &tables.user_groups_users {
            if let (Some(user), Some(group)) = (self.users.get(&*row.user_id), self.groups.get(&*row.user_group_id)) {
                records.users[*user].groups.insert(records.groups[*group].name.clone());
            }
        }
    }

    /// In Pocket ID, a user's claim replaces that of a group, whereas Symbolon merges lists. A group's list is
    /// therefore omitted if a member overrides it, so that the member gains no values.
    pub(super) fn read_claims(&mut self, tables: &'a Tables) {
        let mut own: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for row in &tables.custom_claims {
            let Some((id, user)) = row.user_id.as_deref().and_then(|id| self.users.get_key_value(id)) else {
                continue;
            };
            let user = &mut self.source.records.users[*user];
            match add_claim(&mut user.profile, row) {
                Ok(()) => own.entry(id).or_default().push(&row.key),
                Err(problem) => self.source.notes.push(crate::note_at(&user.location, problem)),
            }
        }
        let mut overridden = BTreeSet::new();
        for row in &tables.user_groups_users {
            overridden.extend(own.get(&*row.user_id).into_iter().flatten().map(|key| (&*row.user_group_id, *key)));
        }
        for row in &tables.custom_claims {
            let Some((id, group)) = row.user_group_id.as_deref().and_then(|id| self.groups.get_key_value(id)) else {
                continue;
            };
            let group = &mut self.source.records.groups[*group];
            let result = match claim_value(row).is_array() && overridden.contains(&(*id, &*row.key)) {
                true => Err(format!(
                    "the claim {} is not imported, because it would be merged with a member's own value: set it on the \
                     other members",
                    quote_name(&row.key)
                )),
                false => add_claim(&mut group.profile, row),
            };
            self.source.notes.extend(result.err().map(|problem| crate::note_at(&group.location, problem)));
        }
    }

    pub(super) fn read_passkeys(&mut self, tables: &Tables) {
        let recode = |text: &str| BASE64.decode(text.as_bytes()).ok().map(|bytes| BASE64URL_NOPAD.encode(&bytes));
        for row in &tables.webauthn_credentials {
            let Some(&user) = self.users.get(&*row.user_id) else { continue };
            let (Some(credential_id), Some(public_key)) = (recode(&row.credential_id), recode(&row.public_key))
            else {
                let location = self.source.records.users[user].location.clone();
                self.add_error(&location, "a passkey is not valid base64");
                continue;
            };
            self.source.records.users[user].passkeys.push(ImportedPasskey {
                name: row.name.clone().unwrap_or_default(),
                credential_id,
                public_key,
                user_handle: BASE64URL_NOPAD.encode(row.user_id.as_bytes()),
                rp_id: None,
                second_factor: false,
                synced: is_set(row.backup_eligible),
            });
        }
        if !tables.webauthn_credentials.is_empty() {
            self.add_note(self.file, "passkeys work only if the issuer URL has the host name of Pocket ID's APP_URL");
        }
    }
}

fn user_profile(row: &User) -> Map<String, Value> {
    let (first, last) = (row.first_name.as_deref(), row.last_name.as_deref());
    let full = format!("{} {}", first.unwrap_or_default(), last.unwrap_or_default());
    let name = if full.trim().is_empty() { row.display_name.as_deref() } else { Some(&*full) };
    let mut profile = non_empty_fields([
        ("name", name),
        ("given_name", first),
        ("family_name", last),
        ("email", row.email.as_deref()),
        ("locale", row.locale.as_deref()),
    ]);
    if profile.contains_key("email") {
        profile.insert("email_verified".into(), is_set(row.email_verified).into());
    }
    // Pocket ID sends this claim in addition to `name`.
    let claims = non_empty_fields([("display_name", row.display_name.as_deref())]);
    if !claims.is_empty() {
        profile.insert("claims".into(), claims.into());
    }
    profile
}

/// The fields that are not empty.
fn non_empty_fields<const N: usize>(fields: [(&str, Option<&str>); N]) -> Map<String, Value> {
    let fields = fields.into_iter().map(|(key, text)| (key, text.unwrap_or_default().trim()));
    fields.filter(|(_, text)| !text.is_empty()).map(|(key, text)| (key.into(), text.into())).collect()
}

/// Pocket ID sends a claim as JSON if its value is valid JSON, and otherwise as text.
fn claim_value(claim: &Claim) -> Value {
    serde_json::from_str(&claim.value).unwrap_or_else(|_| claim.value.as_str().into())
}

fn add_claim(profile: &mut Map<String, Value>, claim: &Claim) -> Result<(), String> {
    let value = claim_value(claim);
    check_claim(&claim.key, &value)?;
    match profile.entry("claims").or_insert(Map::new().into()).as_object_mut() {
        Some(claims) if claims.len() < MAX_CLAIMS => {
            claims.insert(claim.key.clone(), value);
            Ok(())
        }
        _ => Err(format!(
            "the claim {} is not imported, because the limit is {MAX_CLAIMS} claims",
            quote_name(&claim.key)
        )),
    }
}
