//! The form fields of forward auth, LDAP, SAML and MCP apps, for adding and for editing them.

use askama::Template;
use axum::body::Bytes;
use serde_json::{Map, Value, json};
use symbolon_base::config::decode_text;
use symbolon_base::saml::REQUESTED_FIELDS;
use symbolon_core::apps::saml::attribute_warnings;
use symbolon_core::apps::{has_field, protocol_fields};
use symbolon_core::state::{AppProtocol, Client, schema_of};
use symbolon_http::edit_form::{EMPTY_LIST, FieldKind, Snapshot};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::FormFields;
use symbolon_recipes::Recipe;
use symbolon_recipes::protocols::request::{self, METADATA_FIELD};

use super::access::split_group_names;
use super::new::FieldErrors;

/// The fields that select a protocol, that the core keeps in step with another field, or that metadata provides.
const HIDDEN_FIELDS: [&str; 5] = ["protect", "ldap", "saml_acs_indexes", REQUESTED_FIELDS[0], REQUESTED_FIELDS[1]];
/// The fields that a form shows first. The others follow in the order of their declaration.
const LEADING_FIELDS: [&str; 5] =
    ["mcp_resource", "scope", "access_token_ttl_s", "mcp_clients", "mcp_blocked_clients"];

/// The kind of control that edits a profile field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FormControl {
    Text,
    Number,
    /// A list with one item per line.
    Lines,
    Checkbox,
    /// An object, as JSON.
    Json,
}

/// A form field, which has the name of its profile field.
struct ProfileInput {
    name: &'static str,
    label: SafeHtml<'static>,
    help: SafeHtml<'static>,
    control: FormControl,
    /// The field's text. For a checkbox, it is empty unless the box is checked.
    value: String,
    /// Whether the app's page shows the field among the advanced settings.
    is_advanced: bool,
}

/// The fields of one protocol.
#[derive(Template)]
#[template(path = "console/app-protocol-fields.html")]
struct InputsFragment<'a> {
    text: &'a Texts,
    inputs: Vec<&'a ProfileInput>,
    metadata: Option<&'a str>,
    warnings: &'a [String],
    problems: &'a FieldErrors,
}

/// A form with some of the fields of an app.
pub(super) struct ProtocolForm {
    inputs: Vec<ProfileInput>,
    /// The pasted metadata of a SAML app; `None` for other protocols.
    metadata: Option<String>,
    /// The app's profile; `null` for a new app.
    stored: Value,
    warnings: Vec<String>,
}

impl ProtocolForm {
    /// The fields that a new app needs.
    pub(super) fn for_new(text: &Texts, protocol: AppProtocol) -> ProtocolForm {
        ProtocolForm::with_fields(text, protocol, essential_fields(protocol), &Value::Null)
    }

    /// The parameters of a SAML recipe.
    pub(super) fn for_recipe(text: &Texts, recipe: &'static Recipe) -> ProtocolForm {
        let fields = Vec::from_iter(recipe.ask.keys().map(String::as_str));
        let mut form = ProtocolForm::with_fields(text, AppProtocol::Saml, &fields, &Value::Null);
        for (input, parameter) in form.inputs.iter_mut().zip(recipe.ask.values()) {
            let example = parameter.example.as_deref().unwrap_or_default();
            input.help = SafeHtml::with_code(&format!("`{example}` ({})", text.localize_text(&parameter.about)));
        }
        ProtocolForm { metadata: None, ..form }
    }

    /// The fields of a registered app, with their current values.
    pub(super) fn for_edit(text: &Texts, client: &Client) -> ProtocolForm {
        let protocol = client.protocol();
        let mut own = Vec::from_iter(protocol_fields(protocol).filter(|field| !HIDDEN_FIELDS.contains(field)));
        own.sort_by_key(|field| LEADING_FIELDS.iter().position(|leading| leading == field).unwrap_or(usize::MAX));

        let home = matches!(protocol, AppProtocol::ForwardAuth | AppProtocol::Saml).then_some("client_uri");
        let identity = ["token_groups", "current_names"].into_iter().filter(|field| has_field(protocol, field));
        let warnings =
            attribute_warnings(client).iter().map(|warning| text.localize_text(warning).into_owned()).collect();
        ProtocolForm {
            warnings,
            ..ProtocolForm::with_fields(
                text,
                protocol,
                &Vec::from_iter(own.into_iter().chain(home).chain(identity)),
                &json!(client),
            )
        }
    }

    fn with_fields(text: &Texts, protocol: AppProtocol, fields: &[&'static str], profile: &Value) -> ProtocolForm {
        let schema = schema_of::<Client>();
        let input = |name: &&'static str| {
            let property = &schema["properties"][name];
            let (label, help) = label_and_help(text, protocol, name, property);
            let (label, help) = (label.into_owned(), help.into_owned());
            ProfileInput {
                name,
                label,
                help,
                control: FormControl::from_schema(property),
                value: display_value(&profile[name]),
                is_advanced: !profile.is_null()
                    && *name != "client_uri"
                    && !essential_fields(protocol).contains(name),
            }
        };
        let metadata = (protocol == AppProtocol::Saml).then(String::new);
        ProtocolForm {
            inputs: fields.iter().filter(|field| has_field(protocol, field)).map(input).collect(),
            metadata,
            stored: profile.clone(),
            warnings: Vec::new(),
        }
    }

    /// Takes the submitted values. Returns the profile fields that differ from the former ones, with `null` for those
    /// that were cleared. Metadata, uploaded or pasted, provides the fields that were not changed by hand.
    pub(super) fn apply_submission(
        &mut self,
        form: &FormFields,
        file: Option<&Bytes>,
    ) -> Result<Map<String, Value>, FieldErrors> {
        let (mut changed, mut problem) = (Map::new(), None);
        for input in &mut self.inputs {
            let typed = input.control.normalized(form.get(input.name).unwrap_or_default());
            if typed != input.value {
                input.value = typed;
                match input.parse_value() {
                    Ok(value) => drop(changed.insert(input.name.to_owned(), value)),
                    Err(message) => problem = Some(FieldErrors::single(input.name, message)),
                }
            }
        }
        if let Some(pasted) = &mut self.metadata {
            form.get(METADATA_FIELD).unwrap_or_default().trim().clone_into(pasted);
            let document = file.map_or_else(|| Ok(pasted.clone()), |file| decode_text(file));
            let imported = document.and_then(|document| match document.is_empty() {
                true => Ok(()),
                false => request::merge_metadata(&mut changed, &document, &self.stored),
            });
            problem = imported.err().map(|message| FieldErrors::single(METADATA_FIELD, message)).or(problem);
        }
        problem.map_or(Ok(changed), Err)
    }

    pub(super) fn snapshot(&self, client: &Client) -> Snapshot {
        let app =
            Snapshot::for_app(client).with_filter_lists(["token_groups", "mcp_clients", "saml_attributes", "scope"]);
        self.inputs.iter().fold(app, |all, input| {
            let kind = match input.control {
                FormControl::Lines => FieldKind::Lines,
                FormControl::Checkbox => FieldKind::Checkbox,
                FormControl::Text if input.name == "scope" => FieldKind::Words,
                FormControl::Text | FormControl::Number | FormControl::Json => FieldKind::Text,
            };
            all.field(input.name, kind, &input.value).with_label(input.label.clone())
        })
    }

    /// The names of the fields, except for the metadata.
    pub(super) fn field_names(&self) -> impl Iterator<Item = &'static str> {
        self.inputs.iter().map(|input| input.name)
    }

    /// Assigns an error to its field.
    pub(super) fn field_errors(&self, error: &ApiError) -> FieldErrors {
        let own = self.field_names().map(|name| (name, name));
        let common = [("client_name", "name"), ("client_id", "name")];
        FieldErrors::from_error(error, &Vec::from_iter(own.chain(common)))
    }

    /// Whether one of the common fields has an error.
    pub(super) fn has_common_error(&self, problems: &FieldErrors) -> bool {
        self.inputs.iter().any(|input| !input.is_advanced && !problems.for_field(input.name).is_empty())
    }

    /// The common or the advanced fields as HTML. A new app has only common ones.
    pub(super) fn render_inputs<'a>(
        &'a self,
        text: &'a Texts,
        problems: &'a FieldErrors,
        is_advanced: bool,
    ) -> impl std::fmt::Display + 'a {
        InputsFragment {
            text,
            inputs: self.inputs.iter().filter(|input| input.is_advanced == is_advanced).collect(),
            // Metadata is the usual way to add an app, but is rarely imported again.
            metadata: self.metadata.as_deref().filter(|_| is_advanced != self.stored.is_null()),
            warnings: if is_advanced { &[] } else { &self.warnings },
            problems,
        }
    }
}

impl FormControl {
    fn from_schema(property: &Value) -> FormControl {
        let kind = property["type"].as_array().and_then(|kinds| kinds.iter().find(|kind| **kind != "null"));
        match kind.unwrap_or(&property["type"]).as_str() {
            Some("array") => FormControl::Lines,
            Some("boolean") => FormControl::Checkbox,
            Some("integer") => FormControl::Number,
            Some("object") => FormControl::Json,
            _ => FormControl::Text,
        }
    }

    /// Submitted text in the form that [`display_value`] produces.
    fn normalized(self, typed: &str) -> String {
        match self {
            FormControl::Lines => split_group_names(typed).join("\n"),
            FormControl::Checkbox => display_value(&json!(!typed.is_empty())),
            FormControl::Text | FormControl::Number | FormControl::Json => typed.trim().to_owned(),
        }
    }
}

impl ProfileInput {
    fn parse_value(&self) -> Result<Value, String> {
        let text = self.value.as_str();
        match self.control {
            _ if text.is_empty() => Ok(Value::Null),
            FormControl::Checkbox => Ok(json!(true)),
            FormControl::Lines if text == EMPTY_LIST => Ok(json!([])),
            FormControl::Lines if self.name == "origins" => {
                text.split_whitespace().map(request::normalize_address).collect()
            }
            FormControl::Lines => Ok(json!(split_group_names(text))),
            FormControl::Text => Ok(json!(text)),
            // The core rejects any other text, and names the expected type.
            FormControl::Number | FormControl::Json => Ok(serde_json::from_str(text).unwrap_or_else(|_| json!(text))),
        }
    }
}

/// The fields that a new app needs.
fn essential_fields(protocol: AppProtocol) -> &'static [&'static str] {
    match protocol {
        AppProtocol::OpenId | AppProtocol::Ldap => &[],
        AppProtocol::ForwardAuth => &["origins", "upstream_url"],
        AppProtocol::Saml => &["saml_entity_id", "saml_acs_urls"],
        AppProtocol::Mcp => &["mcp_resource", "scope"],
    }
}

/// A profile value as the text of its control.
fn display_value(value: &Value) -> String {
    match value {
        Value::Null | Value::Bool(false) => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) if items.is_empty() => EMPTY_LIST.to_owned(),
        Value::Array(items) => Vec::from_iter(items.iter().map(display_value)).join("\n"),
        other => other.to_string(),
    }
}

/// The label and the help text of a field. A field without its own texts gets the API's name and description.
fn label_and_help<'a>(
    texts: &'a Texts,
    protocol: AppProtocol,
    field: &str,
    property: &Value,
) -> (SafeHtml<'a>, SafeHtml<'a>) {
    if protocol == AppProtocol::Saml && field == "client_uri" {
        return (texts.app_fields.home(), texts.app_fields.saml_home_help());
    }
    let description = property["description"].as_str().unwrap_or_default();
    field_texts(texts, field).unwrap_or_else(|| (SafeHtml::escape(field), SafeHtml::with_code(description)))
}

/// The label and the help text of a field, if it has its own.
pub(crate) fn field_texts<'a>(texts: &'a Texts, field: &str) -> Option<(SafeHtml<'a>, SafeHtml<'a>)> {
    let text = &texts.app_fields;
    Some(match field {
        "origins" => (text.origins(), text.origins_help()),
        "client_uri" => (text.home(), text.home_help()),
        "saml_entity_id" => (text.entity_id(), text.entity_id_help()),
        "saml_acs_urls" => (text.acs_urls(), text.acs_urls_help()),
        "mcp_resource" => (text.resource(), text.resource_help()),
        "scope" => (text.scopes(), text.scopes_help()),
        "token_groups" => (text.groups(), text.groups_help()),
        "current_names" => (texts.rename.current_names(), texts.rename.current_names_help()),
        "access_token_ttl_s" => (texts.one_app.life(), text.lifetime_help()),
        "upstream_url" => (text.upstream(), text.upstream_help()),
        "public_paths" => (text.public_paths(), text.public_paths_help()),
        "bypass" => (text.bypass(), text.bypass_help()),
        "trust_own_origins" => (text.own_origins(), text.own_origins_help()),
        "saml_name_id" => (text.name_id(), text.name_id_help()),
        "saml_attributes" => (text.attributes(), text.attributes_help()),
        "mcp_clients" => (text.clients(), text.clients_help()),
        "mcp_reuse_refresh_tokens" => (text.reuse(), text.reuse_help()),
        "mcp_blocked_clients" => (text.blocked(), text.blocked_help()),
        _ => return None,
    })
}
