//! The invariants of what nodes send to apps: logout tokens, SCIM requests and webhooks.

pub(crate) mod backchannel_logout;
