//! Clients for a node's endpoints and for bare replicas, and the descriptions of their calls and results.

pub mod admin_routes;
pub mod api;
pub mod browser;
mod calls;
mod cookie_rules;
mod gateway;
pub mod http;
pub(crate) mod jobs;
mod join;
pub(crate) mod jwt;
pub(crate) mod ldap;
pub(crate) mod page;
pub(crate) mod passkey;
mod probe;
mod registration;
mod replica;
pub(crate) mod response_rules;
pub(crate) mod saml;

use symbolon_core::request::{Confirmed, Question};
use symbolon_core::testkit::confirmations;
pub(crate) use symbolon_server::cluster::join::parse_invitation as read_invitation;
pub(crate) use symbolon_server::http::route_list;
pub(crate) use symbolon_server::runtime::handle::{Handle, ReplyError};

pub use self::calls::{
    ADMINS, AdminRequest, Call, CallResult, DeviceCall, DeviceCodes, PasswordLink, PasswordLinkCall, REDIRECT_URI,
    authorization_query, client_request,
};
pub(crate) use self::calls::{extract_code, poll_form, redemption_form, refresh_form};
pub use self::gateway::Gateway;
pub(crate) use self::gateway::{ClientJob, GatewayHost, GatewayState};
pub(crate) use self::join::join_cluster;
pub use self::join::{Admission, Applicant, NodeInvitation};
pub(crate) use self::ldap::LdapConnection;
pub(crate) use self::ldap::PendingRequest;
pub(crate) use self::probe::Probe;
pub(crate) use self::replica::CallMailbox;
pub use self::replica::ReplicaClient;

/// Confirms the side effects of a request.
pub(crate) fn confirmed<Q: Question>(question: Q) -> Confirmed<Q> {
    Confirmed(confirmations(), question)
}
