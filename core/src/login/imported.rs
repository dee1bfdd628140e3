//! Imports a user's subject identifiers, authenticator app and passkeys from another server. The caller writes the
//! resulting changes together with the user.
//!
//! A `sub` that is a lowercase UUID becomes the user's own. Any other value is stored separately, and the user's 16
//! bytes are derived from it. Without a `sub`, they are derived from the source's name, the username and the email
//! address, so namesakes from two sources stay different users.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use data_encoding::BASE32_NOPAD;

use super::{account, passkey, webauthn};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::{Change, Context};
use crate::state::{
    Authenticator, Client, CollectionValue, FormerSubjects, MAX_PASSKEYS, Passkey, PasskeyHandle, RecoveryCodes, Sub,
    SubjectOwner, SubjectOwnership, TotpAlgorithm, TotpKey, View, parent_domains, status,
};

/// The maximum length of a passkey's name. Longer names are shortened.
const MAX_PASSKEY_NAME_BYTES: usize = 64;

/// The subject identifiers (`sub` claims) by which apps knew a user at the source server.
#[derive(Clone, Copy, Debug)]
pub struct SourceSubjects<'a> {
    /// The name of the source. Without a `sub`, users from different sources are different people.
    pub source: &'a str,
    /// The `sub` claim, if the source has one.
    pub sub: Option<&'a str>,
    /// The `sub` claim by client ID, for apps that received a different one.
    pub by_app: &'a BTreeMap<String, String>,
    /// The email address. Without a `sub`, it distinguishes two users who are imported concurrently under one name.
    pub email: Option<&'a str>,
    /// Whether the user is disabled. The changes include the user's status.
    pub is_disabled: bool,
}

/// The identity of an imported user.
#[derive(Debug)]
pub struct ImportedSubjects {
    /// The user's subject identifier. The caller stores it, as for any new user.
    pub sub: Sub,
    /// The subjects that the changes reserve. No other user of the same import may have any of them.
    pub reserved: BTreeSet<String>,
    /// The changes that reserve the subjects, and store those that differ from `sub`.
    pub changes: Vec<Change>,
}

/// An authenticator app at the source.
#[derive(Clone, Copy)]
pub struct SourceTotp<'a> {
    /// The shared secret, in base32.
    pub secret: &'a str,
    /// `SHA1`, `SHA256` or `SHA512`.
    pub algorithm: &'a str,
    /// The number of digits in a code.
    pub digits: u8,
    /// The time step, in seconds.
    pub period_s: u32,
}

/// A passkey at the source. Binary values are in base64url.
#[derive(Clone, Copy, Debug)]
pub struct SourcePasskey<'a> {
    /// The name that the user gave it.
    pub name: &'a str,
    /// The credential ID.
    pub credential_id: &'a str,
    /// The public key, as a COSE key.
    pub public_key: &'a str,
    /// The user handle that the authenticator stores; empty if it stores none, or the source does not export it.
    pub user_handle: &'a str,
    /// The relying party ID. Without one, the passkey is presumed to be for the issuer's host.
    pub rp_id: Option<&'a str>,
    /// Whether the source required it after the password.
    pub is_second_factor: bool,
    /// Whether it may be copied to the user's other devices.
    pub is_synced: bool,
}

/// The result of [`import_passkeys`].
#[derive(Debug, Default)]
pub struct ImportedPasskeys {
    /// The changes that store the usable passkeys, and turn on two-factor authentication if the source required it.
    pub changes: Vec<Change>,
    /// The IDs of the imported credentials. No other user of the same import may have any of them.
    pub credentials: BTreeSet<Vec<u8>>,
    /// The index of each passkey that is not imported, and the reason.
    pub skipped: Vec<(usize, Invalid)>,
    /// Whether the source required a passkey after the password, and none is imported. Unless the user has an
    /// authenticator app, their password must not be imported.
    pub lost_second_factor: bool,
}

/// The identity of a new user with this login name. Every node derives the same one from the same source.
///
/// # Errors
/// If a subject is malformed, or if another user has or had it.
pub fn derive_subjects(state: &View, user: &str, source: SourceSubjects<'_>) -> Result<ImportedSubjects, Invalid> {
    for subject in source.sub.into_iter().chain(source.by_app.values().map(String::as_str)) {
        FormerSubjects::check_subject(subject)?;
        check_subject_unused(state, subject)?;
    }
    let sub = source.sub.and_then(Sub::parse).filter(|sub| !sub.is_external());
    let sub = sub.unwrap_or_else(|| derive_unused_sub(state, user, source));
    let own = sub.to_string();
    let by_app = source.by_app.iter().filter(|(_, subject)| Some(subject.as_str()) != source.sub);
    let former = FormerSubjects {
        sub,
        public: source.sub.filter(|subject| *subject != own).map(str::to_owned),
        by_app: by_app.map(|(client, subject)| (client.clone(), subject.clone())).collect_tree(),
    };
    let reserved: BTreeSet<String> = former.all().map(SubjectOwner::id).chain([own]).collect_tree();
    let owner = SubjectOwner { sub, user: Some(user.to_owned()), former: None };
    let mut changes = reserved.iter().map(|id| Change::put(id.as_str(), &owner)).collect::<Result<Vec<_>, _>>()?;
    if former.all().next().is_some() {
        changes.push(Change::put(user, &former)?);
    }
    if source.is_disabled {
        changes.push(Change::deny(status::USERS, user));
    }
    Ok(ImportedSubjects { sub, reserved, changes })
}

pub(crate) fn check_subject_unused(state: &View, subject: &str) -> Result<(), Invalid> {
    let problem = match state.subject_ownership(subject) {
        Some(SubjectOwnership::User(user)) => {
            let user = state.user_name(&user);
            format!("{subject:?} already identifies the user {user}: skip this user, or remove the sub from the file")
        }
        Some(SubjectOwnership::Deleted) => {
            format!("{subject:?} identified a deleted user: skip this user, or remove the sub from the file")
        }
        // A token that an app obtains for itself has the client ID as its subject.
        None if state.get::<Client>(subject).is_some() => {
            format!("{subject:?} is the client ID of an app: skip this user, or remove the sub from the file")
        }
        None => return Ok(()),
    };
    Err(Invalid::new("sub", problem))
}

/// Derives a `sub` for the user, skipping any that a deleted user with the same name had.
fn derive_unused_sub(state: &View, user: &str, source: SourceSubjects<'_>) -> Sub {
    // Namesakes who are imported concurrently must not merge: one's password would get the other's groups and role.
    let name = source.source;
    let seed = source.sub.map_or_else(|| format!("{name}\n{}", source.email.unwrap_or_default()), str::to_owned);
    let mut generation = 0;
    loop {
        let sub = Sub::for_imported_user(&state.config.cluster, user, &seed, generation);
        if state.value(SubjectOwner::COLLECTION, &sub.to_string()).is_none() {
            return sub;
        }
        generation += 1;
    }
}

/// The changes that give a new user an authenticator app, which turns on two-factor authentication.
///
/// # Errors
/// If the secret is malformed, or a parameter is not supported.
pub fn import_authenticator(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    source: SourceTotp<'_>,
) -> Result<Vec<Change>, Invalid> {
    let algorithm = match source.algorithm.to_ascii_uppercase().as_str() {
        "SHA1" => TotpAlgorithm::Sha1,
        "SHA256" => TotpAlgorithm::Sha256,
        "SHA512" => TotpAlgorithm::Sha512,
        _ => return Err(Invalid::new("totp", "the algorithm must be SHA1, SHA256 or SHA512")),
    };
    // Some servers generate random base32 characters, so the unused bits of the last one need not be zero.
    let mut base32 = BASE32_NOPAD.specification();
    base32.check_trailing_bits = false;
    let text = zeroize::Zeroizing::new(source.secret.trim_end_matches('=').to_ascii_uppercase());
    let secret = base32.encoding().ok().and_then(|base32| base32.decode(text.as_bytes()).ok());
    let secret = secret.ok_or_else(|| Invalid::new("totp", "the secret is not valid base32"))?;
    let key = TotpKey { secret, algorithm, digits: source.digits, period_s: source.period_s };
    key.check()?;
    let native = key.native_secret();
    let (secret, resets) = (native.unwrap_or_else(|| key.digest()), Some(on.state.known_resets(user, sub)));
    let mut changes = Vec::new();
    changes.push(Change::put(user, &Authenticator { sub, secret, added: on.now.wall, resets })?);
    if native.is_none() {
        changes.push(Change::put(user, &key)?);
    }
    Ok(changes)
}

/// The changes that give a new user those of their passkeys that work with this issuer.
pub fn import_passkeys(on: &Context<'_>, user: &str, sub: Sub, sources: &[SourcePasskey<'_>]) -> ImportedPasskeys {
    let mut result = ImportedPasskeys::default();
    for (index, source) in sources.iter().enumerate() {
        if let Err(problem) = add_passkey(on, user, sub, source, &mut result) {
            result.skipped.push((index, problem));
        }
    }
    if sources.iter().any(|source| source.is_second_factor) {
        result.lost_second_factor = result.credentials.is_empty();
        // Two-factor authentication with a passkey is on while there is a list of recovery codes, even an empty one.
        let codes = RecoveryCodes { sub, hashes: Vec::new(), resets: Some(on.state.known_resets(user, sub)) };
        let is_on = !result.lost_second_factor;
        result.changes.extend(Change::put(user, &codes).ok().filter(|_| is_on));
    }
    result
}

fn add_passkey(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    source: &SourcePasskey<'_>,
    result: &mut ImportedPasskeys,
) -> Result<(), Invalid> {
    let refuse = |problem: &str| Invalid::new("passkey", problem);
    let decode = |field: &'static str, text: &str| {
        URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).map_err(|_| Invalid::new(field, "is not valid base64url"))
    };
    if result.credentials.len() >= MAX_PASSKEYS {
        return Err(refuse(&format!("a user can have at most {MAX_PASSKEYS} passkeys")));
    }
    let host = passkey::relying_party(on)
        .map_err(|_| refuse("passkeys require an issuer URL with a host name, not an IP address"))?
        .id;
    let rp_id = source.rp_id.filter(|id| !id.is_empty()).map(str::to_ascii_lowercase);
    let other = rp_id.as_deref().filter(|id| *id != host);
    // WebAuthn lets a site use its own host name or a parent domain as the relying party ID.
    if let Some(id) = other.filter(|id| !parent_domains(&host).any(|parent| parent == *id)) {
        return Err(refuse(&format!("it is registered for {id:?}, so browsers will not use it at {host}")));
    }
    let is_for_parent = other.is_some();
    let key = webauthn::parse_cose_key(&decode("public_key", source.public_key)?)
        .filter(|key| on.crypto.jws_verifier(key).is_some())
        .ok_or_else(|| refuse("its key must use ES256, EdDSA (Ed25519) or RS256 (2048 to 4096 bits)"))?;
    let credential = decode("credential_id", source.credential_id)?;
    if result.credentials.contains(&credential) || on.state.passkey(&credential).is_some() {
        return Err(refuse("it is already registered"));
    }
    let name = source.name.replace(char::is_control, " ");
    let name = Some(name.trim()).filter(|name| !name.is_empty()).unwrap_or("Passkey");
    let passkey = Passkey {
        owner: user.to_owned(),
        sub,
        credential,
        key,
        name: name[..name.floor_char_boundary(MAX_PASSKEY_NAME_BYTES)].to_owned(),
        added: on.now.wall,
        is_synced: source.is_synced,
        resets: Some(on.state.known_resets(user, sub)),
        rp_id,
        transports: None,
    };
    // The changes are collected separately, so that a passkey that fails below leaves nothing in the result.
    let mut changes = Vec::new();
    account::store_passkey(&passkey, &mut changes)?;
    let handle = decode("user_handle", source.user_handle)?;
    if is_for_parent || handle != sub.0 {
        changes.push(Change::put(PasskeyHandle::id(&passkey), &PasskeyHandle { sub, handle })?);
    }
    result.changes.extend(changes);
    result.credentials.insert(passkey.credential);
    Ok(())
}

impl std::fmt::Debug for SourceTotp<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SourceTotp")
    }
}
