//! The stored form of users. A user's profile, subject identifier, credential, status and memberships are replicated
//! as separate values, so that a concurrent profile edit never re-enables the user or undoes a password change. All
//! are keyed by the original login name, which a rename does not change.

use std::fmt;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::fault::Invalid;
use crate::hex;
use crate::state::claims::{self, ClaimTypes, Claims};
use crate::state::text::{MAX_URI_BYTES, check_text};
use crate::state::{Collection, CollectionValue, ConflictRule, attributes};
use crate::time::Wall;

/// A user's profile: the standard claims of OpenID Connect Core, section 5.1, and custom claims. `sub` and
/// `preferred_username` are derived from the account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
#[allow(missing_docs, reason = "each field is the claim of its name")]
pub struct Profile {
    #[n(0)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub given_name: Option<String>,
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub family_name: Option<String>,
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub middle_name: Option<String>,
    #[n(4)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nickname: Option<String>,
    #[n(5)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    #[n(6)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<String>,
    #[n(7)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub website: Option<String>,
    #[n(8)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[n(9)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email_verified: Option<bool>,
    #[n(10)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gender: Option<String>,
    #[n(11)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub birthdate: Option<String>,
    #[n(12)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zoneinfo: Option<String>,
    #[n(13)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locale: Option<String>,
    #[n(14)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phone_number: Option<String>,
    #[n(15)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phone_number_verified: Option<bool>,
    #[n(16)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Address>,
    /// Custom claims. The claims of the user's groups are added to these.
    #[n(17)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claims: Option<Claims>,
    /// Whether the user is protected from deletion.
    #[n(18)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protected: Option<bool>,
    /// The JSON type of each claim that has a single value: `text`, `number` or `boolean`.
    #[n(19)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim_types: Option<ClaimTypes>,
    /// Values that an app receives only through its claim mappings.
    #[n(140)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<Claims>,
    /// The subject that the profile belongs to. If two users are created concurrently with the same username, one keeps
    /// it and inherits nothing from the other. Profiles written by older versions have no subject and apply to the
    /// current owner of the username.
    #[n(20)]
    #[serde(skip)]
    pub sub: Option<Sub>,
    /// The display name that the user last chose for themselves. While it equals `name`, no administrator has checked it.
    #[n(69)]
    #[serde(skip)]
    pub chosen_name: Option<String>,
    /// Set if the user chose their username when they accepted an invitation.
    #[n(70)]
    #[serde(skip)]
    pub has_chosen_username: Option<bool>,
}

/// A postal address (OpenID Connect Core, section 5.1.1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
#[allow(missing_docs, reason = "each field is the member of its name")]
pub struct Address {
    #[n(0)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub formatted: Option<String>,
    #[n(1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub street_address: Option<String>,
    #[n(2)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locality: Option<String>,
    #[n(3)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    #[n(4)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub postal_code: Option<String>,
    #[n(5)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub country: Option<String>,
}

/// A user's subject identifier, a UUID. The earliest concurrent value wins, so a login name that was created twice
/// yields one user. An identifier that an administrator created wins over a concurrent one for an upstream account,
/// because the name's groups and passwords were meant for the former. A deleted and reassigned login name gets a new
/// identifier.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(transparent)]
pub struct Sub(
    /// The UUID.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub [u8; 16],
);

/// A user's password credential.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Credential {
    /// The Argon2id hash in PHC string form, or [`Credential::DIRECTORY_PREFIX`] followed by the user's identifier in the
    /// directory, or a reference to an [`ImportedPassword`](crate::state::ImportedPassword).
    #[n(0)]
    pub password: String,
    /// When it was set.
    #[n(1)]
    #[cbor(default)]
    pub changed: Wall,
    /// The owner's subject identifier.
    #[n(2)]
    pub sub: Option<Sub>,
    /// Whether the password was set for an existing user, by a link or in any other way. If another password was set concurrently, neither
    /// of them is enough to sign in. Earlier releases set the flag only for links.
    #[n(3)]
    pub by_link: Option<bool>,
}

impl Credential {
    /// Replaces the hash for users whose password is in the directory. No password matches it, so a node without a
    /// directory rejects their sign-ins.
    const DIRECTORY_PREFIX: &str = "directory ";

    /// The credential of a user whose password is in the directory. `subject` is their permanent identifier there.
    pub fn in_directory(subject: &str, sub: Sub, since: Wall) -> Credential {
        Credential::new(format!("{}{subject}", Credential::DIRECTORY_PREFIX), since, sub)
    }

    /// A new password for an existing user, by its hash.
    pub fn replacement(password: String, changed: Wall, sub: Sub) -> Credential {
        Credential { by_link: Some(true), ..Credential::new(password, changed, sub) }
    }

    /// The password of a new user, by its hash.
    pub fn new(password: String, changed: Wall, sub: Sub) -> Credential {
        Credential { password, changed, sub: Some(sub), by_link: None }
    }

    /// Whether the password is stored in the directory rather than here.
    pub fn is_in_directory(&self) -> bool {
        self.directory_subject().is_some()
    }

    /// The user's identifier in the directory, if their password is stored there.
    pub(crate) fn directory_subject(&self) -> Option<&str> {
        self.password.strip_prefix(Credential::DIRECTORY_PREFIX)
    }
}

/// Remembers that a user of the users file was added to the cluster. So a deleted user is not added again, even if the file still names
/// them.
// Earlier releases stored a field 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct UsersFileMarker {}

impl CollectionValue for Profile {
    const COLLECTION: Collection = Collection(8);
    const NAME: &'static str = "users";

    fn check(&self) -> Result<(), Invalid> {
        let Profile {
            name, given_name, family_name, middle_name, nickname, gender, birthdate, zoneinfo, locale, ..
        } = self;
        let short = [
            ("name", name),
            ("given_name", given_name),
            ("family_name", family_name),
            ("middle_name", middle_name),
            ("nickname", nickname),
            ("gender", gender),
            ("birthdate", birthdate),
            ("zoneinfo", zoneinfo),
            ("locale", locale),
            ("email", &self.email),
            ("phone_number", &self.phone_number),
        ];
        let long = [("profile", &self.profile), ("picture", &self.picture), ("website", &self.website)];
        let short = short.into_iter().map(|(field, text)| (field, text, 256));
        for (field, text, max) in short.chain(long.into_iter().map(|(field, text)| (field, text, MAX_URI_BYTES))) {
            check_text(field, text.as_deref().unwrap_or_default(), max)?;
        }
        if self.email.as_deref().is_some_and(|email| !email.contains('@')) {
            return Err(Invalid::new("email", "must be an email address such as ada@example.org"));
        }
        self.address.as_ref().map_or(Ok(()), Address::check)?;
        attributes::validate_attributes("attributes", self.attributes.as_ref())?;
        claims::validate_claims(self.claims.as_ref(), self.claim_types.as_ref())
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

impl Address {
    fn check(&self) -> Result<(), Invalid> {
        let Address { formatted, street_address, locality, region, postal_code, country } = self;
        // Unlike other claims, a postal address may contain line breaks.
        let lines = |text: &Option<String>| text.as_deref().unwrap_or_default().replace(['\r', '\n'], " ");
        [formatted, street_address, locality, region, postal_code, country]
            .into_iter()
            .try_for_each(|text| check_text("address", &lines(text), 512))
    }
}

impl CollectionValue for Sub {
    const COLLECTION: Collection = Collection(9);
    const NAME: &'static str = "user_subjects";
    const CHOICE: ConflictRule = ConflictRule::Earliest;

    fn yields(&self) -> bool {
        self.is_external()
    }

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl CollectionValue for Credential {
    const COLLECTION: Collection = Collection(10);
    const NAME: &'static str = "user_credentials";

    fn check(&self) -> Result<(), Invalid> {
        check_text("password_hash", &self.password, 512)
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

impl CollectionValue for UsersFileMarker {
    const COLLECTION: Collection = Collection(14);
    const NAME: &'static str = "user_origins";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl Sub {
    /// A fresh identifier: a version 4 UUID (RFC 9562, section 5.4) of these random bytes.
    pub fn random(mut bytes: [u8; 16]) -> Sub {
        bytes[6] = (bytes[6] & 0x0f) | 0x40;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        Sub(bytes)
    }

    /// The identifier of a user from the users file. Every node derives the same one from the names: a version 8 UUID (RFC 9562, section
    /// 5.8).
    pub fn for_file_user(cluster: &str, user: &str) -> Sub {
        let mut sub = Sub::derive_uuid("symbolon 2026 subject of a user of the users file", &[cluster, user]);
        sub.0[7] &= !Sub::EXTERNAL_BIT;
        sub
    }

    /// Derives the identifier of a user from an upstream provider. It is deterministic, because the first sign-in may
    /// happen on several nodes at once. `before` is the account's last owner and its number of ownership changes, so
    /// a deleted user who returns gets a new identifier.
    pub(crate) fn for_upstream_user(cluster: &str, identity: &str, before: Option<(Sub, u32)>) -> Sub {
        let before = before.map_or_else(String::new, |(sub, changes)| format!("{sub} {changes}"));
        let context = "symbolon 2026 subject of somebody from another provider";
        let mut sub = Sub::derive_uuid(context, &[cluster, identity, &before]);
        sub.0[7] |= Sub::EXTERNAL_BIT;
        sub
    }

    /// The identifier of an imported user whose `sub` is missing or is not a usable UUID. Every node derives the same one.
    pub(crate) fn for_imported_user(cluster: &str, user: &str, seed: &str, generation: u32) -> Sub {
        let parts = [cluster, user, seed, &generation.to_string()];
        let mut sub = Sub::derive_uuid("symbolon 2026 subject of an imported user", &parts);
        sub.0[7] &= !Sub::EXTERNAL_BIT;
        sub
    }

    /// Parses a UUID with hyphens, in upper or lower case.
    pub fn parse(text: &str) -> Option<Sub> {
        if !text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) {
            return None;
        }
        hex::decode(text.replace('-', "")).map(Sub)
    }

    /// A bit of the eighth byte. It distinguishes identifiers for external accounts from those for the users file.
    const EXTERNAL_BIT: u8 = 0x80;

    pub(crate) fn is_external(self) -> bool {
        // In a random (version 4) UUID, the bit has no meaning.
        self.0[6] >> 4 == 8 && self.0[7] & Sub::EXTERNAL_BIT != 0
    }

    pub(crate) fn derive_uuid(context: &str, parts: &[&str]) -> Sub {
        let text = parts.join("\n");
        let hash = blake3::derive_key(context, text.as_bytes());
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&hash[..16]);
        bytes[6] = (bytes[6] & 0x0f) | 0x80;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        Sub(bytes)
    }
}

impl fmt::Display for Sub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (digits, mut text) = (hex::encode_id(&self.0), [b'-'; 36]);
        for (hyphens, part) in [0..8, 8..12, 12..16, 16..20, 20..32].into_iter().enumerate() {
            text[part.start + hyphens..part.end + hyphens].copy_from_slice(&digits[part]);
        }
        f.write_str(std::str::from_utf8(&text).expect("hex digits are text"))
    }
}

impl fmt::Debug for Sub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential")
    }
}
