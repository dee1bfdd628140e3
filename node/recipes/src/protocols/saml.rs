//! Builds the client profile of a SAML app, and the identity provider settings to enter in that app.

use serde_json::{Map, Value, json};
use symbolon_base::saml::parse_metadata;
use symbolon_core::apps::saml::{Endpoints, NameIdSource, attribute_mapping, attribute_warnings};
use symbolon_core::fault::Message;
use symbolon_core::uri;

use super::saml_recipes::{self, APP_URL_PARAMETER};
use super::{ConnectedApp, NewApp, ProtocolRecipe, ProtocolSetup, SettingsFormat, file_setting};
use crate::quote::Syntax;
use crate::{FilledSetting, Recipe, RenderContext};

const MELLON_TEMPLATE: &str = include_str!("../../data/saml/mellon.conf");
const MELLON_KEY: &str = include_str!("../../data/saml/mellon-key.txt");
const PYSAML2_TEMPLATE: &str = include_str!("../../data/saml/pysaml2.txt");
/// The end of the assertion consumer service URL of `mod_auth_mellon`.
const MELLON_ACS_SUFFIX: &str = "/postResponse";

pub(super) struct SamlSetup;

/// Everything that the settings contain.
struct SamlParameters<'a> {
    connection: &'a ConnectedApp<'a>,
    endpoints: Endpoints,
    entity_id: &'a str,
    acs_url: &'a str,
    name_id_format: &'static str,
    certificate: &'a str,
}

impl ProtocolSetup for SamlSetup {
    fn recipe(&self, name: &str) -> Option<&'static crate::Recipe> {
        super::saml_recipes().get(name)
    }

    fn recipes(&self) -> Vec<ProtocolRecipe> {
        let all = super::saml_recipes().iter();
        all.map(|(name, recipe)| ProtocolRecipe {
            name,
            title: &recipe.title,
            about: &recipe.about,
            grants_full_control: false,
        })
        .collect()
    }

    fn tested_with(&self, name: &str) -> &'static str {
        super::saml_recipes().get(name).map_or("", |recipe| &recipe.tried)
    }

    fn import_metadata(&self, document: &str) -> Result<Map<String, Value>, String> {
        parse_metadata(document).map_err(|error| error.message().to_owned())
    }

    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        self.build_profile(app).map_err(|message| message.text)
    }

    fn build_profile(
        &self,
        NewApp { addresses, mut fields, recipe, .. }: NewApp<'_>,
    ) -> Result<Map<String, Value>, Message> {
        let recipe = saml_recipes::find(recipe);
        let asks_home = recipe.is_some_and(|recipe| recipe.ask.contains_key(APP_URL_PARAMETER));
        match (addresses.as_slice(), asks_home || fields.contains_key("saml_acs_urls")) {
            ([], _) => {}
            (_, false) => drop(fields.insert("saml_acs_urls".into(), json!(addresses))),
            ([home], true) if !fields.contains_key("client_uri") => {
                drop(fields.insert("client_uri".into(), json!(home)))
            }
            (_, true) => {
                return Err(Message::without_id("list all assertion consumer service URLs in saml_acs_urls"));
            }
        }
        recipe.map_or(Ok(()), |recipe| saml_recipes::add_defaults(recipe, &mut fields))?;
        Ok(fields)
    }

    fn formats(&self) -> &'static [SettingsFormat] {
        &[
            SettingsFormat { name: "generic", title: "Generic" },
            SettingsFormat { name: "metadata", title: "XML" },
            SettingsFormat { name: "mellon", title: "mod_auth_mellon" },
            SettingsFormat { name: "pysaml2", title: "pysaml2" },
            SettingsFormat { name: "python3-saml", title: "python3-saml" },
        ]
    }

    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let (client, missing) = (connection.client, "the app's SAML certificate is missing: activate another one");
        let parties = SamlParameters {
            connection,
            endpoints: Endpoints::new(connection.issuer, connection.id),
            entity_id: client.saml_entity_id.as_deref().unwrap_or_default(),
            acs_url: client.saml_acs_urls.first().map_or("", String::as_str),
            name_id_format: NameIdSource::for_client(client).map_or("", NameIdSource::format),
            certificate: connection.facts.get("certificate").ok_or(missing)?,
        };
        match format {
            "metadata" => Ok(vec![parties.metadata_file("idp-metadata.xml")]),
            "mellon" => parties.mellon_settings(),
            "pysaml2" => Ok(parties.pysaml2_settings()),
            "python3-saml" => Ok(parties.python3_saml_settings()),
            _ => saml_recipes::find(connection.recipe)
                .map_or_else(|| Ok(parties.generic_settings()), |it| parties.recipe_settings(it)),
        }
    }

    fn notes(&self, connection: &ConnectedApp<'_>, _format: &str) -> Vec<String> {
        let mut notes = attribute_warnings(connection.client);
        notes.push(
            "Turn off single logout and assertion encryption in the app. Signed requests are optional.".to_owned(),
        );
        notes.extend(saml_recipes::find(connection.recipe).into_iter().flat_map(saml_recipes::recipe_notes));
        notes
    }
}

/// Replaces each `<<name>>` with its value as a quoted string, which both Python and Apache read.
fn fill_template(template: &str, values: &[(&str, &str)]) -> String {
    let mut parts = template.split("<<");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (name, rest) = part.split_once(">>").unwrap_or_default();
        let value = values.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value);
        format!("{text}{}{rest}", json!(value))
    })
}

impl SamlParameters<'_> {
    fn connection_value(&self, name: &str) -> Option<&str> {
        self.connection.facts.get(name).map(String::as_str)
    }

    fn metadata_file(&self, location: &str) -> FilledSetting {
        file_setting(location, Syntax::Text, format!("{}\n", self.connection_value("metadata").unwrap_or_default()))
    }

    fn recipe_settings(&self, recipe: &Recipe) -> Result<Vec<FilledSetting>, String> {
        let base64: String = self.certificate.lines().filter(|line| !line.starts_with('-')).collect();
        let values = [
            ("issuer", self.connection.issuer),
            ("entity_id", &self.endpoints.entity_id),
            ("sso", &self.endpoints.sso),
            ("metadata", self.connection_value("metadata").unwrap_or_default()),
            ("certificate", self.certificate),
            ("certificate.base64", &base64),
        ];
        let values = values.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        recipe.settings(&RenderContext { values, ..RenderContext::default() })
    }

    fn generic_settings(&self) -> Vec<FilledSetting> {
        let Endpoints { entity_id, sso, login, .. } = &self.endpoints;
        let attributes: Vec<&str> = attribute_mapping(self.connection.client).iter().map(|(name, _)| *name).collect();
        let fields = [
            ("IdP metadata URL", entity_id.as_str()),
            ("IdP entity ID", entity_id),
            ("Single sign-on URL", sso),
            ("IdP-initiated sign-in URL", login),
            ("NameID format", self.name_id_format),
            ("SAML attributes", &attributes.join(", ")),
            ("Certificate fingerprint (SHA-256)", self.connection_value("fingerprint").unwrap_or_default()),
        ];
        let fields = fields.map(|(label, value)| (label.to_owned(), value.to_owned())).into();
        let mut settings = vec![
            FilledSetting { fields, ..file_setting("The app's SAML settings", Syntax::Text, String::new()) },
            file_setting("Signing certificate", Syntax::Text, self.certificate.to_owned()),
        ];
        let second = self.connection_value("published_certificate");
        settings.extend(second.map(|pem| file_setting("Second certificate", Syntax::Text, pem.to_owned())));
        settings
    }

    fn python3_saml_settings(&self) -> Vec<FilledSetting> {
        let certificates: Vec<&str> =
            [self.certificate].into_iter().chain(self.connection_value("published_certificate")).collect();
        let settings = json!({
            "strict": true,
            "sp": {
                "entityId": self.entity_id,
                "assertionConsumerService": { "url": self.acs_url },
                "NameIDFormat": self.name_id_format,
            },
            "idp": {
                "entityId": self.endpoints.entity_id,
                "singleSignOnService": { "url": self.endpoints.sso },
                "x509certMulti": { "signing": certificates },
            },
            "security": { "wantMessagesSigned": true, "wantAssertionsSigned": true, "wantAttributeStatement": false },
        });
        vec![file_setting("settings.json", Syntax::Json, format!("{settings:#}\n"))]
    }

    fn pysaml2_settings(&self) -> Vec<FilledSetting> {
        let values = [("entity_id", self.entity_id), ("acs_url", self.acs_url), ("format", self.name_id_format)];
        vec![
            file_setting("sp_config.py", Syntax::Python, fill_template(PYSAML2_TEMPLATE, &values)),
            self.metadata_file("idp-metadata.xml"),
        ]
    }

    fn mellon_settings(&self) -> Result<Vec<FilledSetting>, String> {
        let address = uri::without_scheme(self.acs_url);
        let path = address.find('/').and_then(|start| address[start..].strip_suffix(MELLON_ACS_SUFFIX));
        let path = path.filter(|path| !path.is_empty());
        let path =
            path.ok_or("mod_auth_mellon requires a URL such as https://app.example.org/mellon/postResponse")?;
        // The module always requests a transient NameID, so an attribute identifies the user.
        let mapping = attribute_mapping(self.connection.client);
        let name_of = |wanted| mapping.iter().find(|(_, source)| *source == wanted).map(|(name, _)| *name);
        let user = ["username", "sub", "email"].into_iter().find_map(name_of);
        let user = user.ok_or("mod_auth_mellon requires username, sub or email in saml_attributes")?;
        let values = [("entity_id", self.entity_id), ("path", path), ("user", user)];
        Ok(vec![
            file_setting("Shell", Syntax::Sh, MELLON_KEY.to_owned()),
            self.metadata_file("/etc/apache2/mellon/idp-metadata.xml"),
            file_setting(
                "/etc/apache2/conf-enabled/mellon.conf",
                Syntax::Text,
                fill_template(MELLON_TEMPLATE, &values),
            ),
        ])
    }
}
