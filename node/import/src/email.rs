//! Handles imported email addresses whose verification status is not stated in the source file.

use symbolon_api::import::{ImportedUser, Note};

use crate::{ParsedExport, note_at};

const LOCATION: &str = "email";

fn lacks_verification_status(user: &ImportedUser) -> bool {
    user.profile.contains_key("email") && !user.profile.contains_key("email_verified")
}

impl ParsedExport {
    /// A warning, if addresses stay unverified only because the files have no status for them.
    pub fn email_warning(&self) -> Option<Note> {
        let count = self.records.users.iter().filter(|user| lacks_verification_status(user)).count();
        let message = format!(
            "unverified email addresses: {count}. LDAP, SAML and forward auth apps do not receive them, and they do \
             not work for sign-in or password resets. If users could not choose them freely, import with \
             --trust-email, or add the column email_verified to a CSV file"
        );
        (count > 0).then(|| note_at(LOCATION, message))
    }

    /// Marks the addresses without a status as verified if they are trusted, and otherwise warns about them.
    #[must_use]
    pub fn with_email_trust(mut self, is_trusted: bool) -> ParsedExport {
        if is_trusted {
            for user in self.records.users.iter_mut().filter(|user| lacks_verification_status(user)) {
                user.profile.insert("email_verified".to_owned(), true.into());
            }
            let message = "--trust-email applies to the users that this import creates; for an existing user, run \
                           `symbolon user set NAME email_verified=true`";
            self.notes.push(note_at(LOCATION, message));
        }
        self.notes.extend(self.email_warning());
        self
    }
}
