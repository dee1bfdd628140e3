//! Browsers in which somebody has signed in before. Wrong passwords from them are counted apart, so an attacker who guesses passwords elsewhere does
//! not lock the owner out.

use zeroize::Zeroizing;

use super::sealed::{self, SealedKind};
use crate::ask::{Context, Outcome, Question};

/// Makes the cookie by which a browser is recognised later.
pub struct RememberBrowser {
    /// The login name of the person who signed in.
    pub user: String,
}

/// Asks whether this cookie proves that the user signed in with this browser before.
pub struct IsKnownBrowser {
    /// The cookie.
    pub cookie: Zeroizing<String>,
    /// The login name of the person who wants to sign in.
    pub user: String,
}

impl Question for RememberBrowser {
    /// The cookie; `None` while there is no wrapping key.
    type Answer = Option<String>;

    const NAME: &'static str = "remember_browser";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        Outcome::answer(sealed::hide(on, SealedKind::Browser, self.user.as_bytes()))
    }
}

impl Question for IsKnownBrowser {
    type Answer = bool;

    const NAME: &'static str = "is_known_browser";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let shown = sealed::show(on, SealedKind::Browser, &self.cookie);
        Outcome::answer(shown.is_ok_and(|user| *user == self.user.as_bytes()))
    }
}
