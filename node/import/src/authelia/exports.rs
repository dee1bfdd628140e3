//! Adds the subjects and second factors from the exports of Authelia's database to the users.

use std::collections::BTreeSet;

use data_encoding::{BASE64, BASE64URL_NOPAD};
use symbolon_api::import::{ImportedPasskey, ImportedTotp, Note};
use zeroize::Zeroizing;

use super::Reader;
use super::field::Field;
use super::files::{Document, FileKind};
use crate::MAX_USERS;

/// The maximum number of subjects that are specific to one user and one app.
const MAX_APP_SUBJECTS: usize = 16 * MAX_USERS;

impl Reader {
    pub(super) fn read_exports(&mut self, documents: &[Document<'_>]) -> Result<(), Note> {
        let mut app_subjects = 0;
        // The lowercase names of users with a second factor that is not imported. MySQL ignores the case of names.
        let mut lost = BTreeSet::new();
        for document in
            documents.iter().filter(|document| !matches!(document.kind, FileKind::Users | FileKind::Configuration))
        {
            self.read_each(document.root().get(document.kind.key())?.items(), |reader, row| {
                let name = row.get("username")?.required_text()?;
                let Some(user) = reader.find_or_add_user(name, &row.location_of(name)) else {
                    lost.extend((document.kind != FileKind::Identifiers).then(|| name.to_lowercase()));
                    reader.add_note(
                        row.location_of(name),
                        "the entry is ignored, because the users file has no such user",
                    );
                    return Ok(());
                };
                match document.kind {
                    FileKind::Identifiers => reader.read_identifier(row, user, &mut app_subjects),
                    FileKind::Totp => reader.read_totp(row, user),
                    _ if row.get("clone_warning")?.as_bool()? => {
                        lost.insert(name.to_lowercase());
                        let problem = "a WebAuthn credential is not imported, because Authelia marked it as cloned";
                        reader.add_note(row.location_of(name), problem);
                        Ok(())
                    }
                    _ => reader.read_passkey(row, user),
                }
            });
        }
        for user in &mut self.source.records.users {
            if user.totp.is_none() && user.passkeys.is_empty() && lost.contains(&user.name.to_lowercase()) {
                user.needs_link = Some(
                    "the only second factor is marked as cloned, or is stored under another spelling of the name"
                        .into(),
                );
            }
        }
        Ok(())
    }

    fn read_identifier(&mut self, row: Field<'_>, user: usize, app_subjects: &mut usize) -> Result<(), Note> {
        if row.get("service")?.required_text()? != "openid" {
            let location = row.location_of(&self.source.records.users[user].name);
            self.add_note(location, "the identifier is ignored, because its service is not openid");
            return Ok(());
        }
        let (field, sector) = (row.get("identifier")?, row.get("sector_id")?.text()?);
        let (identifier, user) = (field.required_text()?, &mut self.source.records.users[user]);
        let check_unique = |earlier: Option<String>| match earlier.is_some_and(|earlier| earlier != identifier) {
            true => Err(field.error("differs from an earlier one for this user and sector: use only one export")),
            false => Ok(()),
        };
        if sector.is_empty() {
            return check_unique(user.sub.replace(identifier.into()));
        }
        let Some(clients) = self.sectors.get(sector) else {
            let location = row.location_of(&user.name);
            self.add_note(
                location,
                "the identifier is ignored, because no client in the configuration has its sector",
            );
            return Ok(());
        };
        *app_subjects += clients.len();
        if *app_subjects > MAX_APP_SUBJECTS {
            return Err(field.error(&format!("exceeds the limit of {MAX_APP_SUBJECTS} pairwise subjects")));
        }
        clients
            .iter()
            .try_for_each(|client| check_unique(user.app_subjects.insert(client.clone(), identifier.into())))
    }

    fn read_totp(&mut self, row: Field<'_>, user: usize) -> Result<(), Note> {
        let (secret, digits, period) = (row.get("secret")?, row.get("digits")?, row.get("period")?);
        // The export encodes the base32 text once more, in base64.
        let text = Zeroizing::new(decode_base64(secret)?);
        let text = str::from_utf8(&text).map(|text| text.trim_end_matches('=')).ok();
        let is_base32 =
            |text: &&str| text.bytes().all(|byte| byte.is_ascii_alphabetic() || (b'2'..=b'7').contains(&byte));
        let text =
            text.filter(is_base32).ok_or_else(|| secret.error("is not a TOTP secret: export the file again"))?;
        let totp = ImportedTotp {
            secret: text.to_ascii_uppercase().into(),
            algorithm: row.get("algorithm")?.required_text()?.to_ascii_uppercase(),
            digits: digits.text()?.parse().map_err(|_| digits.error("must be a number such as 6"))?,
            period: period.text()?.parse().map_err(|_| period.error("must be a number such as 30"))?,
        };
        let stored = &mut self.source.records.users[user].totp;
        if stored.as_ref().is_some_and(|earlier| *earlier != totp) {
            return Err(secret.error("differs from an earlier one for this user: use only one export"));
        }
        *stored = Some(totp);
        Ok(())
    }

    fn read_passkey(&mut self, row: Field<'_>, user: usize) -> Result<(), Note> {
        let passkey = ImportedPasskey {
            name: row.get("description")?.text()?.into(),
            credential_id: BASE64URL_NOPAD.encode(&decode_base64(row.get("kid")?)?),
            public_key: BASE64URL_NOPAD.encode(&decode_base64(row.get("public_key")?)?),
            // The export does not contain the user handle.
            user_handle: String::new(),
            rp_id: Some(row.get("rpid")?.text()?.to_owned()).filter(|id| !id.is_empty()),
            second_factor: true,
            synced: row.get("backup_eligible")?.as_bool()?,
        };
        self.source.records.users[user].passkeys.push(passkey);
        Ok(())
    }
}

fn decode_base64(field: Field<'_>) -> Result<Vec<u8>, Note> {
    BASE64
        .decode(field.required_text()?.as_bytes())
        .map_err(|_| field.error("is not valid base64: export the file again"))
}
