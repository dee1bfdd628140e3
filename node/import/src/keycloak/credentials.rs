//! Converts passwords, OTP devices and WebAuthn credentials.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use data_encoding::BASE32_NOPAD;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use symbolon_api::import::{ImportedPasskey, ImportedTotp, ImportedUser};
use zeroize::Zeroizing;

use super::Diagnostics;
use super::model::{Config, Credential, Realm, User, is_placeholder, non_empty};

#[derive(Default, Deserialize)]
#[serde(default)]
struct SecretData {
    value: Option<Zeroizing<String>>,
    salt: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct CredentialData {
    algorithm: Option<String>,
    hash_iterations: Option<i64>,
    additional_parameters: Config,
    sub_type: Option<String>,
    digits: Option<u8>,
    period: Option<u32>,
    secret_encoding: Option<String>,
    credential_id: Option<String>,
    credential_public_key: Option<String>,
}

/// Adds the user's credentials to the record, and requires a link if that would weaken the account.
pub fn convert(realm: &Realm, user: &User, record: &mut ImportedUser, report: &mut Diagnostics) {
    let mut lost_factor = None;
    for credential in user.credentials.iter() {
        let problem = match credential.kind.as_deref().unwrap_or("password") {
            "password" if record.password.is_none() && record.password_hash.is_none() => {
                add_password(credential, record);
                continue;
            }
            "password" | "password-history" => continue,
            "otp" | "totp" | "hotp" => match convert_totp(realm, credential) {
                Ok(_) if record.totp.is_some() => "only the first authenticator app is imported",
                Ok(totp) => {
                    record.totp = Some(totp);
                    continue;
                }
                Err(problem) => problem,
            },
            kind @ ("webauthn" | "webauthn-passwordless") => {
                match convert_passkey(realm, user, credential, kind == "webauthn") {
                    Some(passkey) => {
                        record.passkeys.push(passkey);
                        continue;
                    }
                    None => "a passkey is incomplete in the export, and is not imported",
                }
            }
            "recovery-authn-codes" => "recovery codes are not imported",
            _ => "a credential of a Keycloak extension is not imported",
        };
        report.add_note(&record.location, problem);
        lost_factor = Some(problem);
    }
    if let Some(problem) = lost_factor.filter(|_| !has_second_factor(record)) {
        require_reset_link(record, problem);
    }
}

pub fn has_second_factor(record: &ImportedUser) -> bool {
    record.totp.is_some() || record.passkeys.iter().any(|passkey| passkey.second_factor)
}

/// Keeps the first reason.
pub(crate) fn require_reset_link(record: &mut ImportedUser, reason: &str) {
    record.needs_link.get_or_insert_with(|| reason.to_owned());
}

/// The credential's secret and parameters, in the current format or the one from before Keycloak 8.
fn parse_credential(credential: &Credential) -> Option<(SecretData, CredentialData)> {
    fn parse_embedded_json<T: DeserializeOwned + Default>(json: Option<&str>) -> Option<T> {
        json.map_or_else(|| Some(T::default()), |json| serde_json::from_str(json).ok())
    }
    if credential.secret_data.is_some() || credential.credential_data.is_some() {
        let secret = parse_embedded_json(credential.secret_data.as_ref().map(|json| json.as_str()))?;
        return Some((secret, parse_embedded_json(credential.credential_data.as_deref())?));
    }
    let value = credential.hashed_salted_value.as_ref().or(credential.value.as_ref()).cloned();
    let data = CredentialData {
        algorithm: credential.algorithm.clone(),
        hash_iterations: credential.hash_iterations,
        sub_type: credential.kind.clone().filter(|kind| kind == "hotp"),
        digits: credential.digits,
        period: credential.period,
        ..CredentialData::default()
    };
    Some((SecretData { value, salt: credential.salt.clone() }, data))
}

fn add_password(credential: &Credential, record: &mut ImportedUser) {
    if credential.temporary == Some(true) {
        return require_reset_link(record, "the password is temporary");
    }
    match &credential.value {
        Some(password) if !is_placeholder(password) => record.password = Some(password.clone()),
        Some(_) => require_reset_link(record, "the export has a placeholder instead of the password"),
        None => match parse_credential(credential).and_then(|(secret, data)| password_hash(secret, &data)) {
            Some(hash) => record.password_hash = Some(hash),
            None => require_reset_link(record, "the password hash is incomplete, or its algorithm is not supported"),
        },
    }
}

fn password_hash(secret: SecretData, data: &CredentialData) -> Option<Zeroizing<String>> {
    let value = secret.value?;
    let scheme = match data.algorithm.as_deref().unwrap_or("pbkdf2") {
        // The bcrypt extension stores a complete hash.
        "bcrypt" => return Some(value),
        // Keycloak 1 has the name of the HMAC here.
        "HmacSHA1" => "pbkdf2",
        scheme => scheme,
    };
    let (hash, salt, iterations) = (decode_base64(&value)?, decode_base64(&secret.salt?)?, data.hash_iterations?);
    let parameters = match scheme {
        "pbkdf2" | "pbkdf2-sha256" | "pbkdf2-sha512" => format!("{scheme}$i={iterations},l={}", hash.len()),
        "argon2" => {
            let more = &data.additional_parameters;
            let version = if more.get("version") == Some("1.0") { 16 } else { 19 };
            let (memory, lanes) = (more.number("memory")?, more.number("parallelism")?);
            format!("argon2{}$v={version}$m={memory},t={iterations},p={lanes}", more.get("type")?)
        }
        _ => return None,
    };
    let (salt, hash) = (STANDARD_NO_PAD.encode(&salt), Zeroizing::new(STANDARD_NO_PAD.encode(&hash)));
    Some(Zeroizing::new(format!("${parameters}${salt}${}", *hash)))
}

fn convert_totp(realm: &Realm, credential: &Credential) -> Result<ImportedTotp, &'static str> {
    const INCOMPLETE: &str = "an authenticator app is incomplete in the export, and is not imported";
    let (secret, data) = parse_credential(credential).ok_or(INCOMPLETE)?;
    if data.sub_type.as_deref().is_some_and(|kind| kind != "totp") {
        return Err("counter-based one-time passwords (HOTP) are not supported");
    }
    let value = secret.value.filter(|value| !is_placeholder(value)).ok_or(INCOMPLETE)?;
    let key = Zeroizing::new(match data.secret_encoding.as_deref() {
        None => value.as_bytes().to_vec(),
        Some("BASE32") => {
            let text = Zeroizing::new(value.trim_end_matches('=').to_ascii_uppercase());
            BASE32_NOPAD.decode(text.as_bytes()).map_err(|_| INCOMPLETE)?
        }
        Some(_) => return Err(INCOMPLETE),
    });
    let algorithm = data.algorithm.as_deref().or(realm.otp_policy_algorithm.as_deref()).unwrap_or("HmacSHA1");
    Ok(ImportedTotp {
        secret: Zeroizing::new(BASE32_NOPAD.encode(&key)),
        algorithm: algorithm.trim_start_matches("Hmac").to_owned(),
        digits: data.digits.filter(|digits| *digits > 0).or(realm.otp_policy_digits).unwrap_or(6),
        period: data.period.filter(|period| *period > 0).or(realm.otp_policy_period).unwrap_or(30),
    })
}

fn convert_passkey(
    realm: &Realm,
    user: &User,
    credential: &Credential,
    second_factor: bool,
) -> Option<ImportedPasskey> {
    let (_, data) = parse_credential(credential)?;
    let rp_id =
        if second_factor { &realm.web_authn_policy_rp_id } else { &realm.web_authn_policy_passwordless_rp_id };
    Some(ImportedPasskey {
        name: non_empty(credential.user_label.as_ref()).unwrap_or("Passkey").to_owned(),
        credential_id: URL_SAFE_NO_PAD.encode(decode_base64(&data.credential_id?)?),
        public_key: URL_SAFE_NO_PAD.encode(decode_base64(&data.credential_public_key?)?),
        user_handle: URL_SAFE_NO_PAD.encode(non_empty(user.id.as_ref())?),
        rp_id: non_empty(rp_id.as_ref()).map(str::to_owned),
        second_factor,
        synced: false,
    })
}

/// Decodes base64 that is not empty. Keycloak uses both alphabets, with and without padding.
fn decode_base64(text: &str) -> Option<Zeroizing<Vec<u8>>> {
    let text = text.trim_end_matches('=');
    let bytes = STANDARD_NO_PAD.decode(text).or_else(|_| URL_SAFE_NO_PAD.decode(text)).ok()?;
    Some(Zeroizing::new(bytes)).filter(|bytes| !bytes.is_empty())
}
