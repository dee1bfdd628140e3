//! Recognizes browsers in which a user has signed in before. Their failed attempts are counted separately, so that
//! password guessing elsewhere does not lock the user out. Each cookie grants its own allowance of guesses, so it
//! becomes invalid when the user's sessions are revoked or their credentials change.

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::sealed::{self, PayloadKind};
use crate::codec;
use crate::request::{Context, Outcome, Question};
use crate::state::{
    CredentialKind, CutoffSubject, KnownCutoffs, KnownWrites, Requirements, Revocable, RevocationMark, Validity, View,
};

/// Makes the cookie by which a browser is recognised later.
pub struct RememberBrowser {
    /// The login name of the user who signed in.
    pub user: String,
}

/// Asks whether this cookie proves that the user signed in with this browser before.
pub struct IsKnownBrowser {
    /// The cookie.
    pub cookie: Zeroizing<String>,
    /// The login name of the user who is signing in.
    pub user: String,
}

/// The content of the cookie.
#[derive(Encode, Decode)]
struct KnownBrowser {
    /// The result of [`account_digest`]. The cookie outlives cutoffs, so they alone would not keep it invalid.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    account_hash: [u8; 32],
    /// The cluster-wide cutoffs and the user's cutoffs that were known when the cookie was issued.
    #[n(1)]
    cutoffs: String,
    /// The known marks of the same subjects. Older builds omit them.
    #[n(2)]
    revocation_marks: Option<Vec<KnownWrites>>,
}

/// A cookie with the key of the user who presents it.
impl Revocable for (&str, &KnownBrowser) {
    const KIND: CredentialKind = CredentialKind::KnownBrowser;

    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity {
        let (user, KnownBrowser { cutoffs, revocation_marks: marks, .. }) = *self;
        require.unchanged_marks(&RevocationMark::for_user(user), marks.as_deref().unwrap_or_default())?;
        require.no_new_cutoffs(&CutoffSubject::of_user(user), &KnownCutoffs::from_text(cutoffs))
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
        let cutoffs = on.state.cutoffs(&CutoffSubject::of_user(&self.user)).to_text();
        let marks = Some(on.state.snapshot_marks(&RevocationMark::for_user(&self.user)));
        let browser = account_digest(on.state, &self.user).map(|account| KnownBrowser {
            account_hash: account,
            cutoffs,
            revocation_marks: marks,
        });
        Outcome::answer(
            browser.and_then(|browser| sealed::encrypt(on, PayloadKind::KnownBrowser, &codec::to_cbor(&browser))),
        )
    }
}

impl Question for IsKnownBrowser {
    type Answer = bool;

    const NAME: &'static str = "is_known_browser";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let plaintext = sealed::decrypt(on, PayloadKind::KnownBrowser, &self.cookie).ok();
        let browser = plaintext.and_then(|bytes| codec::from_cbor::<KnownBrowser>(&bytes).ok());
        Outcome::answer(browser.is_some_and(|browser| {
            account_digest(on.state, &self.user) == Some(browser.account_hash)
                && on.state.check(&(&*self.user, &browser), on.now.wall).is_ok()
        }))
    }
}
