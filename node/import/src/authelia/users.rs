//! Converts the users file, and the extra attributes that claims policies send to apps.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use symbolon_api::import::{ImportedUser, Note};
use symbolon_core::login::foreign_hash;
use zeroize::Zeroizing;

use super::clients::oidc_option_path;
use super::field::Field;
use super::{Config, Reader};
use crate::MAX_USERS;
use crate::representable::{MAX_CLAIMS, check_claim, check_username_case, quote_name};

/// The keys that are also fields of a profile.
#[rustfmt::skip]
const PROFILE_KEYS: [&str; 13] = [
    "birthdate", "email", "family_name", "gender", "given_name", "locale", "middle_name", "nickname", "phone_number",
    "picture", "profile", "website", "zoneinfo",
];
const OTHER_KEYS: [&str; 7] =
    ["address", "disabled", "displayname", "extra", "groups", "password", "phone_extension"];
const ADDRESS_KEYS: [&str; 5] = ["country", "locality", "postal_code", "region", "street_address"];

/// The type of each extra attribute from which a custom claim gets its value.
pub type Claims<'a> = BTreeMap<&'a str, &'a str>;

/// A password or client secret.
#[derive(Default)]
pub struct Secret {
    pub plain: Option<Zeroizing<String>>,
    pub hash: Option<Zeroizing<String>>,
}

impl Secret {
    /// Reads one of Authelia's digests, two of which are not hashes.
    pub(crate) fn from_digest(field: Field<'_>) -> Result<Secret, Note> {
        let digest = field.text()?.trim_end_matches(['\r', '\n']);
        let plain = if let Some(encoded) = digest.strip_prefix("$base64$") {
            let bytes = data_encoding::BASE64_NOPAD.decode(encoded.replace('.', "+").as_bytes()).ok();
            Some(
                bytes
                    .and_then(|bytes| String::from_utf8(bytes).ok())
                    .ok_or_else(|| field.error("is not valid base64"))?,
            )
        } else {
            digest.strip_prefix("$plaintext$").map(str::to_owned)
        };
        let hash = (plain.is_none() && !digest.is_empty()).then(|| digest.to_owned().into());
        Ok(Secret { plain: plain.filter(|plain| !plain.is_empty()).map(Zeroizing::new), hash })
    }
}

impl Reader {
    /// The extra attributes that claims policies use. Only the apps and scopes that map one receive it.
    pub(super) fn custom_claims<'a>(&mut self, config: &Config<'a>) -> Result<Claims<'a>, Note> {
        let attributes = config.get(&["authentication_backend", "file", "extra_attributes"])?;
        let mut claims = Claims::new();
        for policy in config.get(&oidc_option_path("claims_policies"))?.entries()? {
            for claim in policy.get("custom_claims")?.entries()? {
                let attribute =
                    Some(claim.get("attribute")?.text()?).filter(|it| !it.is_empty()).unwrap_or(claim.key());
                let definition = attributes.get(attribute)?;
                if !definition.is_set() {
                    // Its scope or its apps convert it, or have a note.
                    continue;
                }
                if claims.len() == MAX_CLAIMS && !claims.contains_key(attribute) {
                    let name = quote_name(attribute);
                    self.add_note(
                        claim.location(),
                        format!("the attribute {name} is not imported: there are too many"),
                    );
                    continue;
                }
                claims.insert(attribute, definition.get("value_type")?.text()?);
            }
        }
        Ok(claims)
    }

    pub(super) fn read_users(&mut self, users: Field<'_>, claims: &Claims<'_>) -> Result<(), Note> {
        let entries = users.entries()?;
        if self.users.len() + entries.len() > MAX_USERS {
            return Err(users.error(&format!("has more than {MAX_USERS} entries, which is the limit of one import")));
        }
        self.read_each(entries, |reader, entry| reader.read_user(entry, claims));
        Ok(())
    }

    fn read_user(&mut self, entry: Field<'_>, claims: &Claims<'_>) -> Result<(), Note> {
        let (name, location) = (entry.key(), entry.location_of(entry.key()));
        if !entry.is_set() {
            return Err(entry.error("has no fields: check the indentation"));
        }
        if self.users.contains_key(name) {
            return Err(entry.error("is also in another users file: remove one"));
        }
        let Secret { plain, mut hash } = Secret::from_digest(entry.get("password")?)?;
        let is_locked = hash.take_if(|hash| foreign_hash::is_locked(hash)).is_some();
        let mut profile = read_profile(entry)?;
        let custom = self.extra_claims(entry.get("extra")?, claims, &location)?;
        if !custom.is_empty() {
            profile.insert("attributes".into(), custom.into());
        }
        // A key without a value may be the rest of an unquoted hash that contains commas.
        for key in entry.entries()?.into_iter().filter(|field| field.is_set()).map(Field::key) {
            if !PROFILE_KEYS.contains(&key) && !OTHER_KEYS.contains(&key) {
                self.add_note(&location, format!("the unknown key {} is ignored", quote_name(key)));
            }
        }
        if let Err(problem) = check_username_case(name) {
            self.add_note(&location, problem);
        }
        let groups = entry.get("groups")?.text_list()?;
        groups.iter().for_each(|group| self.add_group(group, &location));
        let user = ImportedUser {
            name: name.into(),
            groups: groups.into_iter().map(str::to_owned).collect(),
            disabled: entry.get("disabled")?.as_bool()? || is_locked,
            password: plain,
            password_hash: hash,
            location,
            profile,
            ..Default::default()
        };
        self.users.insert(name.into(), self.source.records.users.len());
        self.source.records.users.push(user);
        Ok(())
    }

    fn extra_claims(&mut self, extra: Field<'_>, claims: &Claims<'_>, at: &str) -> Result<Map<String, Value>, Note> {
        let mut values = Map::new();
        for field in extra.entries()?.into_iter().filter(|field| field.is_set()) {
            let Some(&value_type) = claims.get(field.key()) else {
                let key = quote_name(field.key());
                self.add_note(
                    at,
                    format!("the extra attribute {key} is not imported, because no claims policy uses it"),
                );
                continue;
            };
            let value = match value_type {
                _ if field.is_list() => Value::from(field.text_list()?),
                "boolean" => vec![field.as_bool()?.to_string()].into(),
                "integer" => {
                    let number: i64 = field.text()?.parse().map_err(|_| field.error("must be a number"))?;
                    vec![number.to_string()].into()
                }
                _ => vec![field.text()?].into(),
            };
            match check_claim(field.key(), &value) {
                Ok(()) => drop(values.insert(field.key().into(), value)),
                Err(problem) => self.add_note(at, problem),
            }
        }
        Ok(values)
    }
}

fn read_profile(entry: Field<'_>) -> Result<Map<String, Value>, Note> {
    let mut profile = nonempty_values(entry, &PROFILE_KEYS)?;
    let name = entry.get("displayname")?.text()?.trim();
    if !name.is_empty() {
        profile.insert("name".into(), name.into());
    }
    // Authelia reports every address as verified, and sends password reset links to it.
    if profile.contains_key("email") {
        profile.insert("email_verified".into(), true.into());
    }
    let extension = entry.get("phone_extension")?.text()?;
    if let Some(Value::String(number)) = profile.get_mut("phone_number").filter(|_| !extension.is_empty()) {
        number.extend([";ext=", extension]);
    }
    let address = nonempty_values(entry.get("address")?, &ADDRESS_KEYS)?;
    if !address.is_empty() {
        profile.insert("address".into(), address.into());
    }
    Ok(profile)
}

/// The nonempty values of these keys.
fn nonempty_values(mapping: Field<'_>, keys: &[&'static str]) -> Result<Map<String, Value>, Note> {
    let mut texts = Map::new();
    for key in keys {
        let text = mapping.get(key)?.text()?.trim();
        if !text.is_empty() {
            texts.insert((*key).into(), text.into());
        }
    }
    Ok(texts)
}
