//! Code shared by apps that do not use OpenID Connect: forward auth, LDAP, SAML and MCP servers. Each protocol's
//! requests are in its own submodule.

pub mod forward_auth;
mod identity;
pub mod ldap;
pub mod mcp;
mod profile;
pub mod saml;

pub use identity::AppIdentity;
pub(crate) use identity::subject_for_app;
pub(crate) use profile::{check_auth_method, check_profile, foreign_field_error};
pub use profile::{has_field, is_foreign_field, protocol_fields};

use crate::request::{Change, Context, Refusal};
use crate::state::{AppProtocol, Client};

/// Normalizes and validates the protocol's fields of a new or edited app. `known` is the stored app, and `None` for a
/// new one. Returns the app to store, and further changes for the same transaction.
///
/// The caller has checked that the app has one protocol, that it is the protocol of `known`, that no field of another
/// protocol is set, and that every member implements it. The caller also creates the secret, if the protocol has one.
pub(crate) fn prepare_app(
    on: &Context<'_>,
    id: &str,
    client: Client,
    known: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    match client.protocol() {
        AppProtocol::OpenId => Ok((client, Vec::new())),
        AppProtocol::ForwardAuth => forward_auth::prepare_app(on, id, client, known),
        AppProtocol::Ldap => ldap::prepare_app(on, id, client, known),
        AppProtocol::Saml => saml::prepare_app(on, id, client, known),
        AppProtocol::Mcp => mcp::prepare_app(on, id, client, known),
    }
}

/// The further changes when an app is deleted.
pub(crate) fn deletion_changes(on: &Context<'_>, id: &str, client: &Client) -> Vec<Change> {
    match client.protocol() {
        AppProtocol::OpenId => Vec::new(),
        AppProtocol::ForwardAuth => forward_auth::deletion_changes(on, id, client),
        AppProtocol::Ldap => ldap::deletion_changes(on, id, client),
        AppProtocol::Saml => saml::deletion_changes(on, id, client),
        AppProtocol::Mcp => mcp::deletion_changes(on, id, client),
    }
}
