//! `symbolon app add` and `symbolon app settings` for forward auth, LDAP, SAML and MCP servers.

use std::io::Read;
use std::path::Path;

use serde_json::{Map, Value, json};
use symbolon_api::clients::{AppConnection, ClientSecret};
use symbolon_core::apps::saml::{attribute_warnings, derived_attributes};
use symbolon_core::state::text::is_loopback_or_private_scheme;
use symbolon_core::state::{AppProtocol, Client};
use symbolon_recipes::RecipeValues;
use symbolon_recipes::connect::slugify;
use symbolon_recipes::protocols::{
    self, AppRequest, ConnectedApp, ForwardAuthSetup, METADATA_FIELD, NewApp, ProtocolSetup,
};
use symbolon_server::config::{self, ProxySettings};
use symbolon_server::net::fetch::Fetcher;
use symbolon_server::saml::REQUESTED_FIELDS;

use super::apps::{AddAppArgs, NO_RECIPE, access_note, register_client};
use super::connection::{GlobalArgs, RemoteNode, path_segment};
use super::fields::ACCESS_FIELD;
use super::proxy_files::write_own_files;
use super::recipes::private_ca;
use super::settings::{as_json, print_rendered_settings};
use super::show;
use crate::cli::Failure;

/// The maximum size of a metadata file or download.
const MAX_METADATA_BYTES: usize = 1 << 20;

/// The arguments of `app add`, split by kind.
pub(super) struct AddArguments {
    /// The value of `recipe=`.
    pub(super) recipe: Option<String>,
    pub(super) addresses: Vec<String>,
    pub(super) fields: Map<String, Value>,
}

/// Registers an app, and prints its settings.
pub(super) async fn register_app(
    (node, reach): (&RemoteNode, &GlobalArgs),
    command: &AddAppArgs,
    protocol: AppProtocol,
    arguments: AddArguments,
) -> Result<(), Failure> {
    let AddArguments { recipe: named, addresses, mut fields } = arguments;
    let name = slugify(&command.name);
    let recipe = protocols::find_recipe(Some(protocol), named.as_deref().unwrap_or(&name)).map(|(_, recipe)| recipe);
    if let Some(named) = named.filter(|named| recipe.is_none() && named != NO_RECIPE) {
        let protocol = protocol.name();
        return Err(Failure::Usage(format!("no {protocol} recipe is named {named:?}: see `symbolon recipe list`")));
    }
    if let Some(format) = &command.way {
        protocols::find_format(protocol_setup(protocol)?, format).map_err(Failure::Usage)?;
    }
    // Other URLs may contain commas, but an origin cannot.
    let is_separator = |char: char| char == ',' && protocol == AppProtocol::ForwardAuth;
    let addresses = addresses.iter().flat_map(|list| list.split(is_separator)).filter(|one| !one.is_empty());
    let addresses = addresses.map(protocols::normalize_address).collect::<Result<_, _>>();
    let addresses = addresses.map_err(Failure::Usage)?;
    import_metadata(&mut fields, &Value::Null).await?;
    let id = fields.remove("client_id").and_then(|id| id.as_str().map(str::to_owned));
    let title = recipe.as_ref().filter(|recipe| recipe.name == name).map_or(&*command.name, |recipe| recipe.title);
    let (id, names_rule) = (command.client_id(id)?, fields.contains_key(ACCESS_FIELD));
    // Only the formats for one app use `upstream_url`, and scripts read their files from the JSON output.
    let is_shared = command.way.is_none() && !node.json && !fields.contains_key("upstream_url");
    let proxy = ForwardAuthSetup { is_shared, is_behind_tunnel: false };
    let app = NewApp { id: &id, recipe: recipe.map(|recipe| recipe.name), addresses, fields };
    let profile = AppRequest { protocol, title, app }.profile().map_err(Failure::Usage)?;
    let (_, applied) = register_client(node, &id, profile, &command.wait).await?;
    let ClientSecret { client_secret, .. } = applied.reply.decode()?;
    let secret = client_secret.as_deref().map(String::as_str);
    let app = RegisteredApp { id: &id, protocol, response: &applied.reply.json, secret, proxy, output_dir: None };
    let mut notes = match app.print(node, reach, command.way.as_deref()).await {
        Ok(notes) => notes,
        Err(failure) => {
            // The secret cannot be shown again.
            match (node.json, secret) {
                (true, _) => show::json(&applied.reply.json)?,
                (false, Some(secret)) => show::line(&format!("client_secret  {secret}"))?,
                (false, None) => {}
            }
            return Err(failure);
        }
    };
    if !node.json {
        notes.push(match protocol {
            AppProtocol::ForwardAuth => {
                format!("To print a configuration for only this app: symbolon app settings {id}")
            }
            _ => format!("To show these settings again: symbolon app settings {id}"),
        });
        let notes = notes.iter().map(|note| format!("* {note}"));
        let notes: Vec<String> = notes.chain((!names_rule).then(|| access_note(&id, None))).collect();
        show::line(&format!("\n{}", notes.join("\n")))?;
    }
    applied.replicated
}

/// An app as a node returned it.
pub(super) struct RegisteredApp<'a> {
    pub(super) id: &'a str,
    pub(super) protocol: AppProtocol,
    pub(super) response: &'a Value,
    /// The app's secret, or a placeholder for it.
    pub(super) secret: Option<&'a str>,
    /// The preferred layout of a forward auth app's proxy.
    pub(super) proxy: ForwardAuthSetup,
    /// Where to write a forward auth app's own files, instead of printing them.
    pub(super) output_dir: Option<&'a Path>,
}

impl RegisteredApp<'_> {
    /// Prints the app's settings. Returns the notes that go with them, unless they were part of JSON output.
    pub(super) async fn print(
        &self,
        node: &RemoteNode,
        reach: &GlobalArgs,
        format: Option<&str>,
    ) -> Result<Vec<String>, Failure> {
        let client = self.client()?;
        let path = format!("/api/admin/clients/{}/connection", path_segment(self.id));
        let mut cluster: AppConnection = node.get(&path).await?;
        cluster.ca = cluster.ca.or_else(|| private_ca(reach).map(|(_, pem)| pem));
        let connection = ConnectedApp::new((self.id, &client), &cluster, self.secret);

        let is_proxied = self.protocol == AppProtocol::ForwardAuth;
        if is_proxied && self.proxy.is_shared {
            return self.print_shared_steps(node, &connection);
        }

        let own_proxy = ForwardAuthSetup { is_shared: false, ..self.proxy };
        let setup: &dyn ProtocolSetup = if is_proxied { &own_proxy } else { protocol_setup(self.protocol)? };
        let format = match format {
            Some(name) => protocols::find_format(setup, name).map_err(Failure::Usage)?,
            None => connection.default_format(setup),
        };
        let settings = setup.settings(&connection, format).map_err(Failure::Failed)?;
        let unwritten = self.output_dir.map(|dir| write_own_files(dir, settings.clone())).transpose()?;
        let mut notes = setup.notes(&connection, format);
        let formats: Vec<&str> = setup.formats().iter().map(|format| format.name).collect();
        let mut values = RecipeValues::from([("id".to_owned(), self.id.to_owned())]);
        values.extend(self.secret.map(|secret| ("secret".to_owned(), secret.to_owned())));
        if node.json {
            let mut output = as_json(&values, client.launch_url(self.id, connection.issuer).as_deref(), &settings);
            output["address"] = json!(client.protocol_urls().next());
            output["protocol"] = json!(self.protocol.name());
            output["format"] = json!(format);
            output["formats"] = json!(formats);
            output["notes"] = json!(notes);
            return show::json(&output).map(|()| Vec::new());
        }
        print_rendered_settings(node, &values, None, &unwritten.unwrap_or(settings))?;
        if formats.len() > 1 {
            notes.push(format!(
                "These settings are in the format {format}. Use --as to choose: {}",
                formats.join(", ")
            ));
        }
        if is_proxied {
            notes.push(
                "To configure the proxy once for all apps instead: symbolon proxy settings --as PROXY".to_owned(),
            );
        }
        Ok(notes)
    }

    /// Prints how to protect the app with the configuration for all apps, which is usually installed already.
    fn print_shared_steps(&self, node: &RemoteNode, connection: &ConnectedApp<'_>) -> Result<Vec<String>, Failure> {
        let formats = Vec::from_iter(self.proxy.formats().iter().map(|format| format.name)).join("|");
        show::line(&format!(
            "\nThe app is not protected until your reverse proxy checks its requests:\n\
             1. Once for all apps, install the output of: symbolon proxy settings --as {formats}\n\
             2. Add the check to the route for {}, as the comments in that output describe.",
            connection.client.origins.join(", ")
        ))?;

        let settings = ForwardAuthSetup::recipe_settings(connection).map_err(Failure::Failed)?;
        print_rendered_settings(node, &RecipeValues::new(), None, &settings)?;
        Ok(self.proxy.app_notes(connection))
    }

    /// The app's profile, without the fields that only a newer version knows.
    fn client(&self) -> Result<Client, Failure> {
        let mut profile = self.response.as_object().cloned().unwrap_or_default();
        let schema = symbolon_core::state::schema_of::<Client>();
        profile.retain(|name, _| schema["properties"].get(name).is_some());
        serde_json::from_value(profile.into())
            .map_err(|error| Failure::Failed(format!("cannot read the registration of {}: {error}", self.id)))
    }
}

fn protocol_setup(protocol: AppProtocol) -> Result<&'static dyn ProtocolSetup, Failure> {
    protocols::setup_for(protocol).ok_or_else(|| Failure::Failed("this app uses OpenID Connect".to_owned()))
}

/// Replaces the field `saml_metadata`, a file or URL, with the fields that the document describes. `stored` is the
/// app's profile, or `null` for a new app.
pub(super) async fn import_metadata(fields: &mut Map<String, Value>, stored: &Value) -> Result<(), Failure> {
    let Some(source) = fields.remove(METADATA_FIELD) else { return Ok(()) };
    let source = source.as_str().unwrap_or_default();
    let scheme = source.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
    let document = match scheme.as_deref() {
        _ if source.is_empty() => Err("specify a file or an https URL".to_owned()),
        Some("https") => download(source).await,
        Some("http") if is_loopback_or_private_scheme(source) => download(source).await,
        // The document decides where assertions are sent, so it must not be open to tampering.
        Some(_) => Err("the URL must use https; otherwise, download the file and pass its path".to_owned()),
        None => read(source.as_ref()),
    };
    let imported = document.and_then(|document| protocols::merge_metadata(fields, &document, stored));
    imported.map_err(|problem| Failure::Usage(format!("{METADATA_FIELD}={source}: {problem}")))
}

/// Replaces the key `saml_metadata` of an app in a configuration file, and returns warnings. The key is a path relative
/// to that file. URLs are refused, so that a plan depends only on the files.
pub(super) fn import_metadata_file(fields: &mut Map<String, Value>, file: &Path) -> Result<Vec<String>, String> {
    let Some(source) = fields.remove(METADATA_FIELD) else { return Ok(Vec::new()) };
    let path = source.as_str().map(|path| file.parent().unwrap_or(file).join(path)).filter(|path| path.is_file());
    let path = path.ok_or("file not found: save the metadata, and give its path relative to this file")?;
    protocols::add_metadata(fields, &read(&path)?)?;
    let list = |name: &str| serde_json::from_value::<Vec<String>>(fields.get(name)?.clone()).ok();
    let [saml_required_attributes, saml_optional_attributes] =
        REQUESTED_FIELDS.map(|it| list(it).unwrap_or_default());
    let mut app = Client { saml_required_attributes, saml_optional_attributes, ..Client::default() };
    // Unlike the node, which keeps an existing mapping, the files follow each change to the metadata.
    app.saml_attributes = list("saml_attributes").or_else(|| derived_attributes(&app));
    if let Some(attributes) = &app.saml_attributes {
        fields.entry("saml_attributes").or_insert(json!(attributes));
    }
    Ok(attribute_warnings(&app))
}

async fn download(url: &str) -> Result<String, String> {
    let fetcher = Fetcher::new(None, true).map_err(|error| error.to_string())?;
    let variables =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let bytes =
        fetcher.with_proxies(&ProxySettings::from_variables(variables)).download(url, MAX_METADATA_BYTES).await?;
    config::decode_text(&bytes)
}

fn read(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_METADATA_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| error.to_string())?;
    if bytes.len() > MAX_METADATA_BYTES {
        return Err(format!("the file is larger than {} KiB", MAX_METADATA_BYTES >> 10));
    }
    config::decode_text(&bytes)
}
