//! What all routes share: routing, request parsing, errors, rate limits and CSRF protection.

pub(super) mod cors;
pub(super) mod error;
pub(super) mod limit;
pub(super) mod origin;
pub(super) mod read;
pub(super) mod reply;
pub(super) mod request_log;
pub(super) mod routing;
pub(super) mod startup_hold;
pub(super) mod well_known;
