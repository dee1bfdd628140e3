//! Checks that an app has one protocol, and that its settings (its profile) contain no fields of any other.

use serde_json::{Value as Json, json};

use crate::fault::Invalid;
use crate::request::Refusal;
use crate::state::{AppField, AppProtocol, Client, ClientAuthMethod, Protocols, View};

const AUTH_METHOD_FIELD: &str = "token_endpoint_auth_method";

/// The JSON names of a protocol's profile fields, without the common ones, such as the app's name and the groups
/// that it can see.
pub fn protocol_fields(protocol: AppProtocol) -> impl Iterator<Item = &'static str> {
    AppField::all()
        .filter(move |field| matches!(field.protocols, Protocols::Only(listed) if listed.contains(&protocol)))
        .map(|field| field.name)
}

/// Whether apps of this protocol have the profile field with this JSON name.
pub fn has_field(protocol: AppProtocol, field: &str) -> bool {
    AppField::named(field).is_some_and(|field| field.protocols.contains(protocol))
}

/// Whether the field belongs only to other protocols.
pub fn is_foreign_field(protocol: AppProtocol, field: &str) -> bool {
    !has_field(protocol, field) && AppProtocol::ALL.into_iter().any(|other| has_field(other, field))
}

/// Checks the rules that all protocols share. `stored` is the stored app, and `None` for a new one.
pub(crate) fn check_profile(view: &View, client: Client, stored: Option<&Client>) -> Result<Client, Refusal> {
    let is_on = |selector: Option<bool>| selector.filter(|is_on| *is_on);
    let mut client = Client { protect: is_on(client.protect), ldap: is_on(client.ldap), ..client };
    client.keycloak_scope_roles.take_if(|roles| roles.is_empty());
    client.service_attributes.take_if(|attributes| attributes.is_empty());
    let protocol = client.protocol();
    let profile = json!(client);
    check_protocol_selection(&profile, protocol, stored.map(Client::protocol))?;
    if stored.is_none() && !protocol.has_secret() && client.auth_method == ClientAuthMethod::default() {
        client.auth_method = ClientAuthMethod::None;
    }
    check_auth_method(&client)?;
    let defaults = json!(Client::default());
    for (field, value) in profile.as_object().into_iter().flatten() {
        if field != AUTH_METHOD_FIELD && *value != defaults[field] && is_foreign_field(protocol, field) {
            return Err(foreign_field_error(field, protocol).into());
        }
    }
    view.check_mappings_of(&client, stored)?;
    Ok(client)
}

/// Checks that the profile selects at most one protocol, and the same one as before.
fn check_protocol_selection(
    profile: &Json,
    protocol: AppProtocol,
    before: Option<AppProtocol>,
) -> Result<(), Invalid> {
    let selectors = AppProtocol::ALL.into_iter().filter_map(AppProtocol::selector);
    let second = selectors.filter(|selector| !profile[selector].is_null()).nth(1);
    let changed = before.filter(|before| *before != protocol);
    if let Some(field) = changed.and_then(|before| protocol.selector().or(before.selector())) {
        return Err(Invalid::new(field, "the protocol of an app cannot be changed: add a new app instead"));
    }
    match second {
        Some(field) => Err(Invalid::new(field, "an app has only one protocol: add a separate app for each protocol")),
        None => Ok(()),
    }
}

/// Checks that the client authentication method suits the app's protocol.
pub(crate) fn check_auth_method(client: &Client) -> Result<(), Invalid> {
    use ClientAuthMethod::{None, SecretBasic, SecretPost};
    let is_suitable = match client.protocol() {
        AppProtocol::OpenId => true,
        AppProtocol::ForwardAuth | AppProtocol::Saml => client.auth_method == None,
        AppProtocol::Ldap => client.auth_method == SecretBasic,
        AppProtocol::Mcp => matches!(client.auth_method, None | SecretBasic | SecretPost),
    };
    if is_suitable { Ok(()) } else { Err(foreign_field_error(AUTH_METHOD_FIELD, client.protocol())) }
}

/// The error for a field that the protocol does not have.
pub(crate) fn foreign_field_error(field: &str, protocol: AppProtocol) -> Invalid {
    let protocol = protocol.name();
    Invalid::new(
        field.to_owned(),
        format!("this setting does not apply to apps with the protocol {protocol}: omit it"),
    )
}
