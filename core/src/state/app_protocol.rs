//! The protocols by which apps sign users in. Every app is a [`Client`], so all protocols share access rules, denials,
//! logos and the audit log. An app of another protocol has no OAuth grant types, so an older build issues it nothing.

use super::{Capability, Client, View};

/// How an app signs users in. It is fixed when the app is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AppProtocol {
    /// OAuth 2.0 or OpenID Connect.
    OpenId,
    /// A reverse proxy asks a node about each request.
    ForwardAuth,
    /// The app binds and searches over LDAP.
    Ldap,
    /// The app is a SAML 2.0 service provider.
    Saml,
    /// The app is an MCP server, for which other clients request tokens.
    Mcp,
}

impl AppProtocol {
    /// The stable name in API responses and audit entries.
    pub fn name(self) -> &'static str {
        match self {
            AppProtocol::OpenId => "openid",
            AppProtocol::ForwardAuth => "forward_auth",
            AppProtocol::Ldap => "ldap",
            AppProtocol::Saml => "saml",
            AppProtocol::Mcp => "mcp",
        }
    }

    /// Whether apps of this protocol can have a client secret. An LDAP app binds with it, and an MCP server uses it to
    /// introspect tokens.
    pub fn has_secret(self) -> bool {
        matches!(self, AppProtocol::OpenId | AppProtocol::Ldap | AppProtocol::Mcp)
    }

    /// The capability that every member needs before an app of this protocol is created.
    pub fn capability(self) -> Option<Capability> {
        match self {
            AppProtocol::OpenId => None,
            AppProtocol::ForwardAuth => Some(Capability::FORWARD_AUTH),
            AppProtocol::Ldap => Some(Capability::LDAP),
            AppProtocol::Saml => Some(Capability::SAML),
            AppProtocol::Mcp => Some(Capability::MCP),
        }
    }
}

impl Client {
    /// The app's protocol.
    pub fn protocol(&self) -> AppProtocol {
        let selected = [
            (self.protect == Some(true), AppProtocol::ForwardAuth),
            (self.ldap == Some(true), AppProtocol::Ldap),
            (self.saml_entity_id.is_some(), AppProtocol::Saml),
            (self.mcp_resource.is_some(), AppProtocol::Mcp),
        ];
        selected
            .into_iter()
            .find(|(is_selected, _)| *is_selected)
            .map_or(AppProtocol::OpenId, |(_, protocol)| protocol)
    }
}

impl View {
    /// The app with this ID, if it uses the protocol and this node's build implements it.
    pub fn app_using(&self, protocol: AppProtocol, id: &str) -> Option<&Client> {
        let is_implemented = protocol.capability().is_none_or(|capability| self.supports(capability));
        self.get::<Client>(id).filter(|client| is_implemented && client.protocol() == protocol)
    }
}
