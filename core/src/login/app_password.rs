//! App passwords: their format, and the check that LDAP binds and forward-auth requests use.
//!
//! A password is `symb` and 20 random lowercase letters (90 bits), shown in groups of four. It is too long to guess, so
//! one SHA-256 hash protects it, and a check is cheap enough for every request.

mod manage;

use std::sync::Arc;

use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

pub use self::manage::{CreateAppPassword, CreatedAppPassword, MAX_APP_PASSWORD_LIFETIME, RevokeAppPasswords};
use super::directory::check_cached_directory_status;
use crate::state::{Activity, AppPassword, AppProtocol, Client, CredentialRejection, DenialReason, Sub, View};
use crate::time::Wall;

const PREFIX: &[u8] = b"symb";
/// The letters without i, l and o, which are easily misread.
const ALPHABET: &[u8] = b"abcdefghjkmnpqrstuvwxyz";
const LETTER_COUNT: usize = PREFIX.len() + 20;
const GROUP_LETTERS: usize = 4;
/// Longer input is refused without being read.
const MAX_INPUT_BYTES: usize = 64;

/// The reason why an app password was rejected. Only [`AppPasswordDenial::Wrong`] may be a guess. The other reasons
/// are for the audit log: a caller gets the protocol's usual response to a wrong password or a denied user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AppPasswordDenial {
    /// This node may lack revocations. Respond with 503, or `unavailable` in LDAP.
    NotReady,
    /// The user has no such password for this app, or the user or the app does not exist.
    Wrong,
    /// The password has expired.
    Expired,
    /// The password was revoked together with others. One that was revoked individually is [`Self::Wrong`].
    Revoked,
    /// The password is valid, but its user may not use the app now.
    Denied(DenialReason),
    /// The password is suspended until its user signs in through their upstream provider again.
    ProviderSignInRequired,
}

impl AppPasswordDenial {
    /// The stable name in audit entries and metrics.
    pub fn name(&self) -> &'static str {
        match self {
            AppPasswordDenial::NotReady => "not_ready",
            AppPasswordDenial::Wrong => "wrong_app_password",
            AppPasswordDenial::Expired => "app_password_expired",
            AppPasswordDenial::Revoked => "app_password_revoked",
            AppPasswordDenial::Denied(reason) => reason.name(),
            AppPasswordDenial::ProviderSignInRequired => "provider_sign_in_required",
        }
    }
}

/// Whether an unrevoked app password is currently accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppPasswordStatus {
    /// The password is accepted.
    Active,
    /// The user does not have access to the app or must sign in through their provider again, or the password lacks a
    /// required second factor.
    Suspended,
    /// The password has reached its expiry time.
    Expired,
}

impl AppPasswordStatus {
    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            AppPasswordStatus::Active => "active",
            AppPasswordStatus::Suspended => "suspended",
            AppPasswordStatus::Expired => "expired",
        }
    }
}

/// The letters of a well-formed app password.
struct ParsedPassword(Zeroizing<[u8; LETTER_COUNT]>);

impl ParsedPassword {
    /// Case, dashes and whitespace are ignored, because keyboards, editors and password files change and add them.
    fn parse(input: &str) -> Option<ParsedPassword> {
        if input.len() > MAX_INPUT_BYTES {
            return None;
        }
        let is_separator = |input: char| input.is_whitespace() || matches!(input, '-' | '\u{2010}'..='\u{2015}');
        let mut bytes = input.split(is_separator).flat_map(str::bytes);
        let mut letters = Zeroizing::new([0; LETTER_COUNT]);
        for letter in letters.iter_mut() {
            *letter = bytes.next().map(|byte| byte.to_ascii_lowercase()).filter(|byte| ALPHABET.contains(byte))?;
        }
        (bytes.next().is_none() && letters.starts_with(PREFIX)).then_some(ParsedPassword(letters))
    }

    /// 128 random bits exceed the 90 that are used by so much that the remainders have no measurable bias.
    fn generate(random: &[u8; 16]) -> ParsedPassword {
        let (mut number, base) = (u128::from_be_bytes(*random), ALPHABET.len() as u128);
        let mut letters = Zeroizing::new([0; LETTER_COUNT]);
        letters[..PREFIX.len()].copy_from_slice(PREFIX);
        for letter in &mut letters[PREFIX.len()..] {
            *letter = ALPHABET[(number % base) as usize];
            number /= base;
        }
        ParsedPassword(letters)
    }

    fn hash(&self, sub: Sub) -> [u8; 32] {
        Sha256::new().chain_update(sub.0).chain_update(&self.0[..]).finalize().into()
    }

    fn format_in_groups(&self) -> Zeroizing<String> {
        let mut text = Zeroizing::new(String::with_capacity(2 * LETTER_COUNT));
        for group in self.0.chunks(GROUP_LETTERS) {
            if !text.is_empty() {
                text.push('-');
            }
            text.extend(group.iter().copied().map(char::from));
        }
        text
    }
}

/// Whether a typed password has the format of an app password. This needs no lookup.
pub fn is_app_password(input: &str) -> bool {
    ParsedPassword::parse(input).is_some()
}

impl View {
    /// Checks an app password, and the app's access rule and the policies for its user. `typed_user` is a login name or
    /// a verified email address, as on the sign-in page. Returns the user's key. Nothing is written.
    ///
    /// # Errors
    /// Why the password does not open the app.
    pub fn check_app_password(
        &self,
        client_id: &str,
        typed_user: &str,
        password: &str,
        now: Wall,
    ) -> Result<Arc<str>, AppPasswordDenial> {
        // A node that may lack revocations could accept a revoked password.
        if !self.may(Activity::Validate) {
            return Err(AppPasswordDenial::NotReady);
        }
        let letters = ParsedPassword::parse(password).ok_or(AppPasswordDenial::Wrong)?;
        // An unknown user gets the same error as a wrong password, so that the response does not reveal which users
        // exist.
        let user = self.find_user(typed_user).ok_or(AppPasswordDenial::Wrong)?;
        let hash = letters.hash(*self.get::<Sub>(&user).ok_or(AppPasswordDenial::Wrong)?);
        let mut stored = self.stored_app_passwords(&user).map(|(_, record)| record);
        let record = stored
            .find(|record| record.hash[..].ct_eq(&hash[..]).into())
            .filter(|record| record.client == client_id)
            .filter(|_| self.app_for_passwords(client_id).is_some())
            .ok_or(AppPasswordDenial::Wrong)?;
        self.check(&(&*user, record), now).map_err(|rejection| match rejection {
            CredentialRejection::Unavailable => AppPasswordDenial::NotReady,
            CredentialRejection::Expired => AppPasswordDenial::Expired,
            _ => AppPasswordDenial::Revoked,
        })?;
        self.check_app_password_access(&user, record).map_err(AppPasswordDenial::Denied)?;
        if self.needs_provider_sign_in(&user, record, now) {
            return Err(AppPasswordDenial::ProviderSignInRequired);
        }
        Ok(user)
    }

    /// The status of a password that [`View::app_passwords`] lists.
    pub fn app_password_status(&self, user: &str, password: &AppPassword, now: Wall) -> AppPasswordStatus {
        if self.has_app_password_expired(password, now) {
            return AppPasswordStatus::Expired;
        }
        if self.needs_provider_sign_in(user, password, now) {
            return AppPasswordStatus::Suspended;
        }
        self.check_app_password_access(user, password)
            .map_or(AppPasswordStatus::Suspended, |()| AppPasswordStatus::Active)
    }

    /// Checks that the owner of a password may use its app now, with the factors that its creation had.
    fn check_app_password_access(&self, user: &str, password: &AppPassword) -> Result<(), DenialReason> {
        check_cached_directory_status(self, user)?;
        self.may_use_after(user, &password.client, password.is_mfa)?;
        // The rules assume that a user who cannot sign in with one factor has presented two. An older password has not.
        let lacks_factor = !password.is_mfa && self.counts_as_two_factors(user, false);
        if lacks_factor { Err(DenialReason::NoSecondFactor) } else { Ok(()) }
    }

    /// Whether this is an LDAP app to which the user cannot bind with an account password, because they have or need a
    /// second factor, or sign in without a password.
    pub fn needs_app_password(&self, user: &str, client: &str) -> bool {
        self.app_using(AppProtocol::Ldap, client).is_some()
            && (self.asks_second_factor(user)
                || self.credential(user).is_none() && self.has_sign_in_method(user)
                || self.may_use_after(user, client, false) == Err(DenialReason::NoSecondFactor))
    }

    /// The app with this ID, if it accepts app passwords.
    pub(crate) fn app_for_passwords(&self, id: &str) -> Option<&Client> {
        self.get::<Client>(id).filter(|client| client.accepts_app_passwords())
    }
}
