//! The setup of apps that do not use OpenID Connect: the profile to register, and the settings to enter in the app or
//! its proxy. The CLI and the console both use it. It performs no I/O.

pub(crate) mod forward_auth;
mod ldap;
mod mcp;
pub mod request;
mod saml;
mod saml_recipes;

use serde_json::{Map, Value};
use symbolon_api::clients::AppConnection;
use symbolon_core::fault::Message;
use symbolon_core::state::{AppProtocol, Client};

pub use self::forward_auth::ForwardAuthSetup;
pub use self::forward_auth::deployment::{PROXIED_ISSUER_FACT, PROXIED_NODE_FACT, SERVER_NAME_FACT};
pub use self::forward_auth::shared::{SHARED_PROXY_FORMATS, shared_settings};
pub use self::request::{
    AppRequest, METADATA_FIELD, add_metadata, all_recipes, find_recipe, merge_metadata, normalize_address,
    protocol_from_fields, recipe_of,
};
pub use self::saml_recipes::saml_recipes;
use super::quote::Syntax;
use super::{FilledSetting, RecipeValues};

/// The setup of one protocol. Each error is a message for the administrator.
pub trait ProtocolSetup: Sync {
    /// The known apps that use this protocol. `symbolon app add NAME` selects the recipe of that name, and with it the
    /// protocol, unless an OpenID Connect recipe has the same name and no field selects the protocol.
    fn recipes(&self) -> Vec<ProtocolRecipe> {
        Vec::new()
    }

    /// The recipe of this name, if it is described by a recipe file.
    fn recipe(&self, _name: &str) -> Option<&'static super::Recipe> {
        None
    }

    /// The app's version and the date of the last test of a recipe with the real app; empty if there was none.
    fn tested_with(&self, _recipe: &str) -> &'static str {
        ""
    }

    /// Converts a service provider's metadata document into profile fields, for a new or an existing app. The CLI reads
    /// it from a file or URL, and the console from a form. Fields that were typed override the result.
    ///
    /// # Errors
    /// The document is invalid, or the protocol has no metadata.
    fn import_metadata(&self, _document: &str) -> Result<Map<String, Value>, String> {
        Err("only SAML apps have a metadata document".to_owned())
    }

    /// The profile of a new app, as the admin API accepts it. The caller adds `client_id`, `client_name` and `recipe`.
    /// The core validates the result.
    ///
    /// # Errors
    /// An address is missing or cannot be used. Addresses must never be ignored.
    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String>;

    /// Like [`ProtocolSetup::profile`]. Override it if an error belongs to a field, so that forms show it there.
    fn build_profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, Message> {
        Ok(self.profile(app)?)
    }

    /// The formats of the settings, for `--as` and the console's selector. There is at least one. The first is the
    /// default, unless the app's recipe has a format of the same name.
    fn formats(&self) -> &'static [SettingsFormat];

    /// The settings to enter in the app or its proxy, in a format from [`ProtocolSetup::formats`]. Put long or
    /// multi-line values, such as a certificate, in the `text` of a setting of their own. The console translates each
    /// `place` and field label that has an entry in the message catalog.
    ///
    /// # Errors
    /// The settings cannot be written in this format.
    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String>;

    /// What the operator must do before the settings can work. It is also one of the [`ProtocolSetup::notes`], but
    /// belongs above the settings.
    fn prerequisite(&self, _connection: &ConnectedApp<'_>) -> Option<&'static str> {
        None
    }

    /// Sentences that are shown after the settings, such as limitations and next steps. The console translates those
    /// that have an entry in the message catalog.
    fn notes(&self, _connection: &ConnectedApp<'_>, _format: &str) -> Vec<String> {
        Vec::new()
    }
}

/// A known app that uses a protocol other than OpenID Connect. Its settings are private to the protocol's module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProtocolRecipe {
    /// The name in commands, such as `sonarr`.
    pub name: &'static str,
    /// The app's display name.
    pub title: &'static str,
    /// The purpose of the app, in a few words.
    pub about: &'static str,
    /// Whether every admitted user has full control of the app, which therefore requires an access rule.
    pub grants_full_control: bool,
}

/// A format of an app's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettingsFormat {
    /// The value of `--as`, such as `haproxy`.
    pub name: &'static str,
    /// The label in the console, such as `HAProxy`.
    pub title: &'static str,
}

/// What an administrator entered for a new app.
#[derive(Debug)]
pub struct NewApp<'a> {
    /// The app's ID.
    pub id: &'a str,
    /// The name of one of the protocol's recipes.
    pub recipe: Option<&'a str>,
    /// The URLs that were typed without a field name. Each has an `http` or `https` scheme, a lower-case host and no
    /// trailing slash. A host may begin with `*.`.
    pub addresses: Vec<String>,
    /// The typed fields, including the access rule, `protect` or `ldap`, and the fields from imported metadata.
    pub fields: Map<String, Value>,
}

/// A registered app and the cluster that serves it.
pub struct ConnectedApp<'a> {
    /// The app's ID.
    pub id: &'a str,
    /// The app, as the core stored it.
    pub client: &'a Client,
    /// The name of one of the protocol's recipes.
    pub recipe: Option<&'a str>,
    /// The secret of an LDAP app or an MCP server. Once it cannot be shown again, this is
    /// [`SECRET_PLACEHOLDER`](super::values::SECRET_PLACEHOLDER). It is empty for other apps.
    pub secret: &'a str,
    /// The issuer URL, without a trailing slash.
    pub issuer: &'a str,
    /// The origin of each member, such as `https://10.0.0.1:8443`, ordered by node name.
    pub nodes: &'a [String],
    /// The CA certificate in PEM format, if the nodes' certificates come from a private CA.
    pub ca: Option<&'a str>,
    /// The values that only a node knows, from the protocol's `facts` function in `http::apps`.
    pub facts: &'a RecipeValues,
}

impl<'a> ConnectedApp<'a> {
    /// The connection of a registered app to a cluster.
    pub fn new(
        (id, client): (&'a str, &'a Client),
        cluster: &'a AppConnection,
        secret: Option<&'a str>,
    ) -> ConnectedApp<'a> {
        let AppConnection { issuer, nodes, ca, facts } = cluster;
        let (recipe, secret) = (request::recipe_of(client), secret.unwrap_or_default());
        ConnectedApp { id, client, recipe, secret, issuer, nodes, ca: ca.as_deref(), facts }
    }

    /// The format that is named like the app's recipe or ID, or else the first.
    pub fn default_format(&self, setup: &dyn ProtocolSetup) -> &'static str {
        let own = setup.formats().iter().find(|format| format.name == self.recipe.unwrap_or(self.id));
        own.or(setup.formats().first()).map_or("", |format| format.name)
    }
}

/// Checks that a protocol has the format with this name.
///
/// # Errors
/// A message that lists the available formats.
pub fn find_format(setup: &dyn ProtocolSetup, name: &str) -> Result<&'static str, String> {
    let names = || setup.formats().iter().map(|format| format.name);
    names().find(|known| known.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let known = Vec::from_iter(names()).join(", ");
        format!("the settings of this app are not available as {name}; available formats: {known}")
    })
}

/// The setup of a protocol; `None` for OpenID Connect, which has [`Recipe`](super::Recipe) files.
pub fn setup_for(protocol: AppProtocol) -> Option<&'static dyn ProtocolSetup> {
    match protocol {
        AppProtocol::OpenId => None,
        AppProtocol::ForwardAuth => Some(&ForwardAuthSetup { is_shared: false, is_behind_tunnel: false }),
        AppProtocol::Ldap => Some(&ldap::LdapSetup),
        AppProtocol::Saml => Some(&saml::SamlSetup),
        AppProtocol::Mcp => Some(&mcp::McpSetup),
    }
}

/// A file, or a part of one, to put at this path.
fn file_setting(path: impl Into<String>, syntax: Syntax, text: String) -> FilledSetting {
    FilledSetting { place: path.into(), syntax, text, fields: Vec::new() }
}
