//! Decides how an imported user can sign in. A user never ends up with fewer factors than the source required.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::{Consequence, ImportPass, PasskeyRecord, RecordProblem, TotpRecord, UserRecord};
use crate::fault::{Invalid, Message};
use crate::login::foreign_hash;
use crate::login::imported::{self, ImportedPasskeys, SourcePasskey, SourceTotp};
use crate::request::Change;
use crate::state::{Credential, FactorResets, Profile, Sub};

/// The longest plain password, in bytes, which is the most that a node hashes.
const MAX_PASSWORD_BYTES: usize = 1024;

/// A new user's password and factors.
pub(super) struct Credentials {
    pub changes: Vec<Change>,
    /// Whether only a link from an administrator may give the user a password.
    pub needs_link: bool,
}

fn source_totp(totp: &TotpRecord) -> SourceTotp<'_> {
    SourceTotp { secret: &totp.secret, algorithm: &totp.algorithm, digits: totp.digits, period_s: totp.period_s }
}

fn source_passkey(passkey: &PasskeyRecord) -> SourcePasskey<'_> {
    SourcePasskey {
        name: &passkey.name,
        credential_id: &passkey.credential_id,
        public_key: &passkey.public_key,
        user_handle: &passkey.user_handle,
        rp_id: passkey.rp_id.as_deref(),
        is_second_factor: passkey.second_factor,
        is_synced: passkey.synced,
    }
}

impl ImportPass<'_> {
    pub(super) fn import_credentials(
        &mut self,
        position: usize,
        user: &UserRecord,
        name: &str,
        (sub, profile): (Sub, &Profile),
        consequences: &mut Vec<Consequence>,
    ) -> Result<Credentials, RecordProblem> {
        if user.password.is_some() && user.password_hash.is_some() {
            return Err(Invalid::new("password", "set either password or password_hash, not both").into());
        }
        let mut changes = Vec::new();
        let mut has_authenticator = false;
        match user.totp.as_ref().map(|totp| imported::import_authenticator(self.on, name, sub, source_totp(totp))) {
            Some(Ok(authenticator)) => (changes, has_authenticator) = (authenticator, true),
            Some(Err(why)) => consequences.push(Consequence::AuthenticatorLost(why.problem)),
            None => {}
        }
        let passkeys = self.import_passkeys(user, name, sub)?;
        consequences.extend(passkeys.skipped.into_iter().map(|(_, why)| Consequence::PasskeyLost(why.problem)));
        consequences.dedup();
        changes.extend(passkeys.changes);

        let (has_passkey, has_password) =
            (!passkeys.credentials.is_empty(), user.password.is_some() || user.password_hash.is_some());
        let required_passkey = user.passkeys.iter().any(|passkey| passkey.second_factor);
        let keeps_second_factor = has_authenticator || (required_passkey && has_passkey);
        let reason = match &user.needs_link {
            Some(reason) => Some(reason.as_str()),
            None if (user.totp.is_some() || required_passkey) && !keeps_second_factor => {
                // With the password alone, the user could sign in with fewer factors than the source required.
                Some("the second factor cannot be imported")
            }
            None if !has_password && !has_passkey && !user.passkeys.is_empty() => {
                Some("none of the passkeys can be imported")
            }
            None => None,
        };
        if let Some(reason) = reason {
            // A passkey that is imported signs its user in by itself, with two factors.
            consequences.push(match has_passkey {
                true => Consequence::PasswordLost(reason.to_owned()),
                false => Consequence::NeedsLink(reason.to_owned()),
            });
            // Enrolment then needs an administrator's link. The record counts no reset, so the same import on another
            // node invalidates no factor.
            changes.push(Change::put(
                name,
                &FactorResets {
                    sub,
                    resets: self.on.state.known_resets(name, sub),
                    requires_enrolment: None,
                    is_password_only: None,
                },
            )?);
            return Ok(Credentials { changes, needs_link: true });
        }
        match self.import_password(position, user, name, (sub, profile))? {
            Ok(password) => changes.extend(password),
            // The notice would advise sending a link to a locked-out user.
            Err(_) if user.has_locked_hash() => {}
            Err(why) => consequences.push(Consequence::PasswordLost(why.problem)),
        }
        // A disabled user cannot receive a link.
        consequences.extend((!has_password && !has_passkey && !user.disabled).then_some(Consequence::NoPassword));
        Ok(Credentials { changes, needs_link: false })
    }

    fn import_passkeys(&self, user: &UserRecord, name: &str, sub: Sub) -> Result<ImportedPasskeys, RecordProblem> {
        // A passkey would sign the user in without the link.
        if user.needs_link.is_some() {
            return Ok(ImportedPasskeys::default());
        }
        let decode =
            |passkey: &PasskeyRecord| URL_SAFE_NO_PAD.decode(passkey.credential_id.trim_end_matches('=')).ok();
        if let Some(known) = user.passkeys.iter().filter_map(decode).find_map(|id| self.on.state.passkey(&id)) {
            let owner = self.on.state.user_name(&known.owner);
            return Err(RecordProblem(Message::new(
                "import_passkey_taken",
                "a passkey already belongs to the user {name:?}: skip this record",
                &[&owner],
            )));
        }
        Ok(imported::import_passkeys(
            self.on,
            name,
            sub,
            &user.passkeys.iter().map(source_passkey).collect::<Vec<_>>(),
        ))
    }

    /// The changes that store the user's password, or the reason why it is left out.
    fn import_password(
        &mut self,
        position: usize,
        user: &UserRecord,
        name: &str,
        (sub, profile): (Sub, &Profile),
    ) -> Result<Result<Vec<Change>, Invalid>, RecordProblem> {
        if let Some(hash) = &user.password_hash {
            let hash = match foreign_hash::parse(hash) {
                Ok(hash) => hash,
                Err(why) => return Ok(Err(why)),
            };
            return Ok(Ok(foreign_hash::password_changes(self.on, name, sub, &hash)?));
        }
        let Some(password) = &user.password else { return Ok(Ok(Vec::new())) };
        if !(1..=MAX_PASSWORD_BYTES).contains(&password.len()) {
            return Err(Invalid::new("password", format!("must be 1 to {MAX_PASSWORD_BYTES} bytes long")).into());
        }
        if let Err(weakness) = self.on.state.check_new_password(name, profile, password) {
            return Ok(Err(weakness.into()));
        }
        let Some(hash) = &user.own_hash else {
            // Hashing is too slow for a decision, so the report lists the passwords that the caller must hash first.
            self.report.unhashed.push(position);
            return Ok(Ok(Vec::new()));
        };
        Ok(Ok(vec![Change::put(name, &Credential::new(hash.clone(), self.on.now.wall, sub))?]))
    }
}
