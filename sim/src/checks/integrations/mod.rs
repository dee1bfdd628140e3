//! The invariants of what nodes send to apps: logout tokens, SCIM requests and webhooks.

pub(crate) mod activation;
pub(crate) mod backchannel_logout;
pub(crate) mod deliveries;
pub(crate) mod deprovisioning;
pub(crate) mod identity;
pub(crate) mod logout_deadline;
pub(crate) mod provisioning;
pub(crate) mod webhooks;
