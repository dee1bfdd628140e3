//! Records sign-outs. Each record is kept until every cookie of its session has expired.
//!
//! Signing in again keeps the session ID, possibly on a node that has not received the sign-out yet. The fixed limit
//! `MAX_SESSION_AGE` lets the record outlive every such cookie, however long a partition lasts.

use crate::config::MAX_SESSION_AGE;
use crate::request::{Change, Context};
use crate::state::EntryId;
use crate::time::Wall;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// The change that ends a session; `None` if it has ended already. `known_expiry` is the expiry of one of its cookies.
pub(crate) fn sign_out(on: &Context<'_>, sid: [u8; 16], known_expiry: Option<Wall>) -> Option<Change> {
    let (entry, expiry) = (EntryId::session(sid), sign_out_expiry(on, known_expiry));
    (!on.state.entries.contains(&entry)).then_some(Change::Invalidate { entry, expiry, owner: None })
}

/// When a sign-out may be forgotten: after every cookie of the session has expired, including those that a node has yet
/// to issue because the sign-out has not reached it. `known_expiry` is the expiry of one cookie.
pub(crate) fn sign_out_expiry(on: &Context<'_>, known_expiry: Option<Wall>) -> Wall {
    let (config, now) = (&on.state.config, on.now.wall);
    // The session may have begun just now, on a node whose clock is ahead.
    let latest =
        now.after(config.gossip.max_clock_drift * 2).after(MAX_SESSION_AGE).max(known_expiry.unwrap_or_default());
    // Peers compare one digest for each epoch of expiries. Whole days keep the number of epochs small.
    Wall(latest.0.div_ceil(DAY_MS).saturating_mul(DAY_MS))
}
