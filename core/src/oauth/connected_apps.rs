//! Maintains a user's list of connected apps. Every app that receives a refresh token is listed, whether or not it
//! required consent.

use super::claims::OFFLINE_ACCESS;
use super::grants::SignIn;
use crate::request::{Change, Context};
use crate::state::{KnownCutoffs, RefreshTokenListing, list_entry_expiry, list_entry_id};

/// Returns the change that lists an app which receives a refresh token from this sign-in.
pub(super) fn record_connected_app(on: &Context<'_>, client: &str, sign_in: &SignIn, is_device: bool) -> Change {
    let stays_connected = sign_in.scope.split(' ').any(|name| name == OFFLINE_ACCESS);
    let listing = RefreshTokenListing { client, sid: sign_in.sid, is_device, stays_connected };
    let known = KnownCutoffs::parse(&sign_in.encoded_cutoffs).unwrap_or_default();
    let value = listing.write(on.now.wall, sign_in.expires, &known);
    Change::Enter {
        entry: list_entry_id(sign_in.sub),
        value,
        expiry: list_entry_expiry(sign_in.expires),
        owner: None,
    }
}
