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
    KnownWrites, Requirements, Revocable, RevocationMark, RevocationStamp, StatusMark, Validity, View,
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
    /// The result of [`account_digest`].
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    account_hash: [u8; 32],
    /// The stamp for [`RevocationMark::of_user`], as text.
    #[n(1)]
    stamp: String,
    /// In a cookie of store version 2, the known writes of the status cells for the same subjects.
    #[n(2)]
    statuses: Option<Vec<KnownWrites>>,
}

/// A cookie with the key of the user who presents it.
impl Revocable for (&str, &KnownBrowser) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (user, KnownBrowser { stamp, statuses, .. }) = *self;
        if let Some(known) = statuses {
            require.unchanged_statuses(&[StatusMark::Cluster, StatusMark::User(user)], known)?;
        }
        require.unrevoked(&RevocationMark::of_user(user), &RevocationStamp::from_text(stamp))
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
        let stamp = on.state.stamp(&RevocationMark::of_user(&self.user)).to_text();
        let browser = account_digest(on.state, &self.user).map(|account| KnownBrowser {
            account_hash: account,
            stamp,
            statuses: None,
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
