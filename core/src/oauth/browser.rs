//! Browsers in which somebody has signed in before. Wrong passwords from them are counted apart, so an attacker who guesses passwords elsewhere does
//! not lock the owner out. Each cookie is worth a set of guesses, so it is invalid once the user's sessions were revoked or their
//! credentials have changed.

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::sealed::{self, SealedKind};
use crate::ask::{Context, Outcome, Question};
use crate::codec;
use crate::state::{CredentialKind, KnownWrites, Mark, Requirements, Revocable, Subject, Validity, View};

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

/// The content of the cookie.
#[derive(Encode, Decode)]
struct KnownBrowser {
    /// The result of [`account_digest`]. The cookie outlives cutoffs, so they alone would not keep it invalid.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    account: [u8; 32],
    /// The cutoffs that were known: of everybody, and of the user.
    #[n(1)]
    known: String,
    /// The known marks of the same subjects. Older builds omit them.
    #[n(2)]
    marks: Option<Vec<KnownWrites>>,
}

/// A cookie with the key of the user who presents it.
impl Revocable for (&str, &KnownBrowser) {
    const KIND: CredentialKind = CredentialKind::KnownBrowser;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (user, KnownBrowser { known, marks, .. }) = *self;
        require.marks(&Mark::of_user(user), marks.as_deref().unwrap_or_default())?;
        require.cutoffs_in(&Subject::of_user(user), known)
    }
}

/// A hash of a user's `sub`, passwords and authenticator app. `None` if there is no such user.
fn account_digest(view: &View, user: &str) -> Option<[u8; 32]> {
    let mut hash = Sha256::new_with_prefix(view.user(user)?.sub.0);
    hash.update(view.authenticator(user).map(|app| app.secret).unwrap_or_default());
    for credential in view.passwords(user) {
        hash.update(&credential.password);
    }
    Some(hash.finalize().into())
}

impl Question for RememberBrowser {
    /// The cookie; `None` while there is no wrapping key.
    type Answer = Option<String>;

    const NAME: &'static str = "remember_browser";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let known = on.state.cutoffs(&Subject::of_user(&self.user)).to_text();
        let marks = Some(on.state.known_marks(&Mark::of_user(&self.user)));
        let browser = account_digest(on.state, &self.user).map(|account| KnownBrowser { account, known, marks });
        Outcome::answer(
            browser.and_then(|browser| sealed::encrypt(on, SealedKind::Browser, &codec::bytes_of(&browser))),
        )
    }
}

impl Question for IsKnownBrowser {
    type Answer = bool;

    const NAME: &'static str = "is_known_browser";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let shown = sealed::decrypt(on, SealedKind::Browser, &self.cookie).ok();
        let browser = shown.and_then(|bytes| codec::value_of::<KnownBrowser>(&bytes).ok());
        Outcome::answer(browser.is_some_and(|browser| {
            account_digest(on.state, &self.user) == Some(browser.account)
                && on.state.check(&(&*self.user, &browser), on.now.wall).is_ok()
        }))
    }
}
