//! Explains on a page why a new password was refused.

use symbolon_base::crypto::password::MAX_PASSWORD_BYTES;
use symbolon_core::login::PasswordWeakness;
use symbolon_core::state::Profile;

use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::pages::PageContext;

/// The reason why `user` cannot choose `password`. Unless it is too easy to guess, the text states the length limits.
pub(crate) fn rejection_message<'a>(app: &'a PageContext, user: &str, password: &str) -> SafeHtml<'a> {
    let (view, empty) = (app.handle.view(), Profile::default());
    let profile = view.user(user).map_or(&empty, |user| user.profile);
    let weakness = view.check_new_password(user, profile, password).err();
    let limits = || app.text.password.refused(view.min_password_chars(), MAX_PASSWORD_BYTES);
    weakness.and_then(|weakness| weakness_message(&app.text, weakness)).unwrap_or_else(limits)
}

/// The text for a password that is long enough, but easy to guess.
pub fn weakness_message(text: &Texts, weakness: PasswordWeakness) -> Option<SafeHtml<'_>> {
    match weakness {
        PasswordWeakness::Short(_) => None,
        PasswordWeakness::Personal => Some(text.password.personal()),
        PasswordWeakness::Common => Some(text.password.common()),
        PasswordWeakness::Repetitive => Some(text.password.repetitive()),
    }
}
