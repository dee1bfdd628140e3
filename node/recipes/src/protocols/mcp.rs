//! Builds the client profile of a Model Context Protocol (MCP) app, and the settings to enter in that app.

use serde_json::{Map, Value, json};
use symbolon_core::uri;

use super::{ConnectedApp, NewApp, ProtocolSetup, SettingsFormat};
use crate::FilledSetting;
use crate::quote::Syntax;

/// The fact that lists the other apps with the same URL, which concurrent changes can create.
const DUPLICATES_KEY: &str = "mcp_duplicates";

pub(super) struct McpSetup;

impl ProtocolSetup for McpSetup {
    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        let mut profile = app.fields;
        let has_field =
            profile.get("mcp_resource").is_some_and(|url| url.as_str().is_some_and(|url| !url.is_empty()));
        match (app.addresses.as_slice(), has_field) {
            ([], true) => {}
            ([address], false) => drop(profile.insert("mcp_resource".into(), address.as_str().into())),
            _ => return Err("an MCP server has exactly one URL, such as https://tools.example.org/mcp".to_owned()),
        }
        Ok(profile)
    }

    fn formats(&self) -> &'static [SettingsFormat] {
        &[
            SettingsFormat { name: "generic", title: "Generic" },
            SettingsFormat { name: "env", title: "Environment variables" },
        ]
    }

    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let ConnectedApp { id, client, secret, issuer, .. } = *connection;
        let resource = client.mcp_resource.as_deref().unwrap_or_default();
        let scopes = Vec::from_iter(client.scopes.iter().map(String::as_str));
        // Clients compare the issuer character by character, including a trailing slash.
        let exact_issuer = connection.facts.get("mcp_issuer").map_or(issuer, String::as_str);
        let values = [
            ("Issuer", "MCP_ISSUER", exact_issuer.to_owned()),
            ("JWKS URL", "MCP_JWKS_URL", format!("{issuer}/jwks")),
            ("Audience", "MCP_RESOURCE", resource.to_owned()),
            ("Scopes", "MCP_SCOPES", scopes.join(" ")),
            ("Introspection URL", "MCP_INTROSPECTION_URL", format!("{issuer}/introspect")),
            ("Client ID", "MCP_CLIENT_ID", id.to_owned()),
            ("Client secret", "MCP_CLIENT_SECRET", secret.to_owned()),
        ];
        let setting = |location: &str, syntax, text| FilledSetting {
            place: location.to_owned(),
            syntax,
            text,
            fields: Vec::new(),
        };
        let server = if format == "env" {
            let lines = values.map(|(_, name, value)| format!("{name}='{}'\n", value.replace('\'', r"'\''")));
            setting(".env", Syntax::Sh, lines.concat())
        } else {
            let fields = values.map(|(label, _, value)| (label.to_owned(), value)).into();
            FilledSetting {
                fields,
                ..setting("The MCP server's authorization settings", Syntax::Text, String::new())
            }
        };
        let mut metadata = json!({
            "resource": resource,
            "resource_name": client.name,
            "authorization_servers": [exact_issuer],
            "bearer_methods_supported": ["header"],
        });
        if !scopes.is_empty() {
            metadata["scopes_supported"] = json!(scopes);
        }
        Ok(vec![server, setting(&metadata_url(resource), Syntax::Json, format!("{metadata:#}\n"))])
    }

    fn notes(&self, connection: &ConnectedApp<'_>, _format: &str) -> Vec<String> {
        let duplicates = connection.facts.get(DUPLICATES_KEY).map(|apps| {
            format!("These apps have the same URL, and users must pass the access rules of all of them: {apps}. Delete the extra apps.")
        });
        let usual = [
            "The MCP server must publish the JSON document at the URL shown. Most MCP libraries generate it from the settings.",
            "The client ID and secret are only for token introspection by the MCP server. Do not enter them in an MCP client.",
        ];
        duplicates.into_iter().chain(usual.map(str::to_owned)).collect()
    }
}

/// The URL of a server's protected resource metadata (RFC 9728, section 3.1).
fn metadata_url(resource: &str) -> String {
    let path = &uri::without_scheme(resource)[uri::authority(resource).len()..];
    format!("{}/.well-known/oauth-protected-resource{path}", &resource[..resource.len() - path.len()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_well_known_name_is_inserted_before_the_path() {
        for (resource, expected) in [
            ("https://a.example", "https://a.example/.well-known/oauth-protected-resource"),
            ("http://localhost:81/v1/mcp", "http://localhost:81/.well-known/oauth-protected-resource/v1/mcp"),
        ] {
            assert_eq!(metadata_url(resource), expected);
        }
    }
}
