//! Reset links that users request themselves, on the page "Forgot your password?".

use super::{Link, LinkCreator, LinkPayload, LinkPurpose};
use crate::request::{Context, Outcome, Question};
use crate::state::{Activity, Client, View};

/// Creates a self-service reset link. The user needs a verified email address, and either a local password or no
/// sign-in method yet. Administrators need the help of another administrator, and users of a directory or another
/// provider have no local password.
///
/// The server's response must not reveal whether a link was created.
pub struct ForgotPassword {
    /// The login name or e-mail address, as it was typed.
    pub typed: String,
}

/// A password reset link that a user requested.
pub struct RequestedResetLink {
    /// The login name.
    pub user: String,
    /// The user's e-mail address, as it is stored.
    pub email: String,
    /// The link.
    pub link: Link,
}

/// Like [`ForgotPassword`], for a user who was signing in to an app. The link records the app, so that any browser can
/// offer the way back to it.
pub struct ForgotPasswordForApp {
    /// The login name or email address, as it was typed.
    pub typed: String,
    /// The app's client ID. It is ignored if no such app exists.
    pub app: Option<String>,
}

/// The email that answers a [`ForgotPasswordForApp`].
pub enum ForgotPasswordMail {
    /// The user may choose a new password.
    ResetLink(RequestedResetLink),
    /// The user signs in only with passkeys. A link would let their mailbox replace both factors, so the email only
    /// explains how to sign in.
    PasskeyReminder {
        /// The login name.
        user: String,
        /// The user's verified email address.
        email: String,
    },
}

pub(super) fn allows_self_reset(view: &View, user: &str) -> bool {
    let has_password = view.credential(user).is_some_and(|credential| !credential.is_in_directory());
    view.may_email_links(user) && (has_password || !view.has_sign_in_method(user))
}

/// No peer is asked: the delay would reveal whether a user exists.
fn create_reset_link(on: &Context<'_>, login: &str, app: Option<&str>) -> Option<RequestedResetLink> {
    let view = on.state;
    // Stale data may contain an address that is no longer the user's.
    if !view.may(Activity::Issue(on.now)) {
        return None;
    }
    let name = view.find_user(login)?;
    let user = view.user(&name).filter(|user| !user.is_disabled && allows_self_reset(view, &name))?;
    let email = user.profile.verified_address()?.to_owned();
    let app = app.filter(|id| view.get::<Client>(id).is_some()).map(str::to_owned);
    let payload = LinkPayload::new(on, &name, user.sub, LinkPurpose::Reset, LinkCreator::SelfService, Some(&email));
    let link = LinkPayload { app, ..payload }.encrypt(on)?;
    Some(RequestedResetLink { user: name.to_string(), email, link })
}

fn create_passkey_reminder(on: &Context<'_>, login: &str) -> Option<ForgotPasswordMail> {
    let view = on.state;
    let name =
        view.find_user(login).filter(|name| view.may(Activity::Issue(on.now)) && view.is_passkey_only(name))?;
    let email = view.user(&name).filter(|user| !user.is_disabled)?.profile.verified_address()?.to_owned();
    Some(ForgotPasswordMail::PasskeyReminder { user: name.to_string(), email })
}

impl Question for ForgotPassword {
    type Answer = Option<RequestedResetLink>;

    const NAME: &'static str = "forgot_password";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        Outcome::answer(create_reset_link(on, &self.typed, None))
    }
}

impl Question for ForgotPasswordForApp {
    type Answer = Option<ForgotPasswordMail>;

    const NAME: &'static str = ForgotPassword::NAME;

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let link = create_reset_link(on, &self.typed, self.app.as_deref()).map(ForgotPasswordMail::ResetLink);
        Outcome::answer(link.or_else(|| create_passkey_reminder(on, &self.typed)))
    }
}
