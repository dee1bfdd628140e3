//! Codes of authenticator apps: time-based one-time passwords (RFC 6238) of six digits, a new one every 30 seconds.
//! Imported apps may have other parameters.

use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha512};

use crate::state::{TotpAlgorithm, TotpKey};
use crate::time::Wall;
use crate::uri;

/// An authenticator app displays a new code after this many seconds.
pub const TIME_STEP_S: u64 = 30;
/// Codes from this many steps before and after the current one are accepted, to allow for the device's clock drift.
const LEEWAY_STEPS: u64 = 1;

/// The number whose last digits are the code of a step (RFC 4226, section 5.3).
pub fn hotp_value(secret: &[u8], step: u64) -> u32 {
    truncated_hmac::<Hmac<Sha1>>(secret, step)
}

fn truncated_hmac<M: Mac + KeyInit>(secret: &[u8], step: u64) -> u32 {
    let mut mac = <M as KeyInit>::new_from_slice(secret).expect("HMAC takes keys of any length");
    mac.update(&step.to_be_bytes());
    let tag = mac.finalize().into_bytes();
    let offset = usize::from(tag[tag.len() - 1] & 15);
    u32::from_be_bytes(std::array::from_fn(|index| tag[offset + index])) & 0x7fff_ffff
}

/// The code that an app shows at this time.
pub fn code(secret: &[u8], now: Wall) -> String {
    code_for(&TotpKey::native(secret), now)
}

/// The code that an app with this key shows at this time.
pub fn code_for(key: &TotpKey, now: Wall) -> String {
    code_at_step(key, now.seconds() / u64::from(key.period_s))
}

/// The `otpauth` URI from which authenticator apps read an account (the "Key Uri Format" that all of them share).
/// `site` names this server in the app, and `secret` is in base32.
pub fn key_uri(site: &str, user: &str, secret: &str) -> String {
    let (site, user) = (encode_label_part(site), encode_label_part(user));
    format!("otpauth://totp/{site}:{user}?secret={secret}&issuer={site}")
}

/// Encodes one half of the label. Apps split the decoded label at colons, so each colon becomes a space.
fn encode_label_part(name: &str) -> String {
    let words: Vec<&str> = name.split(':').map(str::trim).filter(|word| !word.is_empty()).collect();
    // Authenticator apps do not read a plus sign as a space, so form encoding would be wrong.
    if words.is_empty() { "_".to_owned() } else { uri::encode(&words.join(" ")) }
}

/// The time step of a code, if the code is accepted now.
pub(super) fn matching_time_step(key: &TotpKey, code: &str, now: Wall) -> Option<u64> {
    let step = now.seconds() / u64::from(key.period_s);
    (step.saturating_sub(LEEWAY_STEPS)..=step + LEEWAY_STEPS).find(|step| code_at_step(key, *step) == code)
}

/// The time after which no node accepts a step's code, if clocks differ by at most `drift`.
pub(super) fn step_expiry(key: &TotpKey, step: u64, drift: std::time::Duration) -> Wall {
    Wall::from_seconds((step + 1 + LEEWAY_STEPS) * u64::from(key.period_s)).after(drift * 2)
}

fn code_at_step(key: &TotpKey, step: u64) -> String {
    let number = match key.algorithm {
        TotpAlgorithm::Sha1 => hotp_value(&key.secret, step),
        TotpAlgorithm::Sha256 => truncated_hmac::<Hmac<Sha256>>(&key.secret, step),
        TotpAlgorithm::Sha512 => truncated_hmac::<Hmac<Sha512>>(&key.secret, step),
    };
    format!("{:0width$}", number % 10_u32.pow(key.digits.into()), width = usize::from(key.digits))
}
