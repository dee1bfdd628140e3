//! The protocols by which apps sign users in. Every app is a [`Client`], so all protocols share access rules, denials,
//! logos and the audit log. An app of another protocol has no OAuth grant types.

use crate::state::{Client, View};
use crate::uri;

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
    /// All protocols.
    pub const ALL: [AppProtocol; 5] =
        [AppProtocol::OpenId, AppProtocol::ForwardAuth, AppProtocol::Ldap, AppProtocol::Saml, AppProtocol::Mcp];

    /// The protocol with this [name](AppProtocol::name).
    pub fn parse(name: &str) -> Option<AppProtocol> {
        AppProtocol::ALL.into_iter().find(|protocol| protocol.name() == name)
    }

    /// The profile field that selects the protocol. An app without any of them uses OpenID Connect.
    pub fn selector(self) -> Option<&'static str> {
        match self {
            AppProtocol::OpenId => None,
            AppProtocol::ForwardAuth => Some("protect"),
            AppProtocol::Ldap => Some("ldap"),
            AppProtocol::Saml => Some("saml_entity_id"),
            AppProtocol::Mcp => Some("mcp_resource"),
        }
    }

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

    /// The URLs that the fields of a forward auth, SAML or MCP app contain.
    pub fn protocol_urls(&self) -> impl Iterator<Item = &String> {
        self.origins.iter().chain(&self.saml_acs_urls).chain(&self.mcp_resource)
    }

    /// The URL at which a user opens a forward auth or SAML app. `None` for other protocols, and for an app that has
    /// only wildcard origins and no `client_uri`.
    pub fn launch_url(&self, id: &str, issuer: &str) -> Option<String> {
        match self.protocol() {
            AppProtocol::ForwardAuth => self.client_uri.clone().or_else(|| {
                self.origins.iter().find(|origin| !origin.contains('*')).map(|origin| format!("{origin}/"))
            }),
            AppProtocol::Saml => self
                .client_uri
                .clone()
                .or_else(|| Some(format!("{}/saml/{}/login", issuer.trim_end_matches('/'), uri::encode(id)))),
            AppProtocol::OpenId | AppProtocol::Ldap | AppProtocol::Mcp => None,
        }
    }
}

impl View {
    /// The app with this ID, if it uses the protocol.
    pub fn app_using(&self, protocol: AppProtocol, id: &str) -> Option<&Client> {
        self.get::<Client>(id).filter(|client| client.protocol() == protocol)
    }
}
