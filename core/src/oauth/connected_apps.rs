//! Maintains a user's list of connected apps. Every app that receives a refresh token is listed, whether or not it
//! required consent.

use super::claims::OFFLINE_ACCESS;
use super::grants::SignIn;
use crate::request::{Change, Context};
use crate::state::{KnownCutoffs, RefreshTokenListing, list_entry_id, listed_until};

/// Returns the change that lists an app which receives a refresh token from this sign-in.
pub(super) fn list_app(on: &Context<'_>, client: &str, sign_in: &SignIn, is_device: bool) -> Change {
    let stays_connected = sign_in.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
    let line = RefreshTokenListing { client, sid: sign_in.sid, is_device, stays_connected };
    let known = KnownCutoffs::parse(&sign_in.known).unwrap_or_default();
    let value = line.write(on.now.wall, sign_in.expires, &known);
    Change::Enter { entry: list_entry_id(sign_in.sub), value, expiry: listed_until(sign_in.expires), owner: None }
}
