//! Apps in a person's list of active sessions and apps: each app that gets a refresh token is listed, whether it needed
//! a consent or not.

use super::claims::OFFLINE_ACCESS;
use super::grants::SignIn;
use crate::ask::{Change, Context};
use crate::state::{AppLine, KnownCutoffs, list_of, listed_until};

/// Lists an app that gets a refresh token by this sign-in.
pub(super) fn listed(on: &Context<'_>, client: &str, sign_in: &SignIn, is_device: bool) -> Change {
    let stays_connected = sign_in.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
    let line = AppLine { client, sid: sign_in.sid, is_device, stays_connected };
    let known = KnownCutoffs::parse(&sign_in.known).unwrap_or_default();
    let value = line.write(on.now.wall, sign_in.ends, &known);
    Change::Enter { entry: list_of(sign_in.sub), value, expiry: listed_until(sign_in.ends), owner: None }
}
