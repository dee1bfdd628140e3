//! Encrypts a form that was refused until its user signs in again, so that any node can offer it afterward.
//!
//! The result is bound to the user and to a secret in the browser. Otherwise an attacker could prepare a form, and send
//! an administrator a link that submits it with one click.

use std::time::Duration;

use minicbor::{Decode, Encode};

use super::{Session, encrypted, session};
use crate::request::Context;
use crate::state::Sub;
use crate::time::Wall;

/// A submitted form that has not been processed.
#[derive(Debug, Encode, Decode)]
pub struct InterruptedForm {
    /// The path and query to which the form was submitted.
    #[n(0)]
    pub action: String,
    /// The names and values of its fields.
    #[n(1)]
    pub fields: Vec<(String, String)>,
}

impl InterruptedForm {
    /// How long the user has to sign in.
    pub const LIFETIME: Duration = Duration::from_secs(3600);

    /// Encrypts the form for the user of a session cookie, whose session may have ended. `None` if the cookie is not
    /// genuine, or the form is too large.
    pub fn encrypt(&self, on: &Context<'_>, session_cookie: &str, browser_secret: &str) -> Option<String> {
        let label = encryption_label(session::cookie_owner(on, session_cookie)?, browser_secret);
        let expires = on.now.wall.after(InterruptedForm::LIFETIME);
        encrypted::encrypt_value(on, &label, &(expires, self)).map(|text| text.as_str().to_owned())
    }

    /// Decrypts the result of [`InterruptedForm::encrypt`]. `None` if it has expired, or belongs to another user or
    /// browser.
    pub fn decrypt(on: &Context<'_>, session: &Session, browser_secret: &str, text: &str) -> Option<InterruptedForm> {
        let label = encryption_label(session.sub, browser_secret);
        let (expires, form): (Wall, InterruptedForm) = encrypted::decrypt_value(on, &label, text).ok()?;
        (!on.state.has_expired(expires, on.now.wall)).then_some(form)
    }
}

fn encryption_label(owner: Sub, browser_secret: &str) -> Vec<u8> {
    [&b"symbolon/interrupted-form/v1"[..], &owner.0[..], browser_secret.as_bytes()].concat()
}
