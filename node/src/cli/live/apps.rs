//! `symbolon app`: registers apps from recipes, and prints the settings to enter in each app.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde_json::{Map, Value, json};
use symbolon_api::clients::{ClientResponse, ClientSecret};
use symbolon_core::state::AppProtocol;

use super::app_roles::{self, ConvertRolesArgs};
use super::connection::{GlobalArgs, RemoteNode, path_segment};
use super::fields::ACCESS_FIELD;
use super::protocol_apps::{self, AddArguments, RegisteredApp};
use super::recipes::load_recipe;
use super::settings::{common_values, print_notes, print_rendered_settings, print_settings, use_realm_urls};
use super::{AppliedChange, WaitArgs, apply_change, clients, replication_note, show, submit_change};
use crate::cli::Failure;
use symbolon_recipes::connect::{self, ConnectRequest, derive_client_id, id_and_prefix, slugify};
use symbolon_recipes::protocols::{self, ForwardAuthSetup};
use symbolon_recipes::values::{self, RANDOM_KEY_PLACEHOLDER, SECRET_PLACEHOLDER, generic_settings, random_key};
use symbolon_recipes::{AddressCount, Recipe, RecipeValues, RenderContext, suggest_name};
use symbolon_server::net::dial::Target;

/// `recipe=none` connects an app without a recipe, even if a recipe of that name exists.
pub(super) const NO_RECIPE: &str = "none";

const PROTOCOL_EXAMPLES: &str = "\
Examples:
  OpenID Connect  symbolon app add grafana https://grafana.example.org
  Forward auth    symbolon app add wiki https://wiki.example.org protect=true
  LDAP            symbolon app add mail ldap=true
  SAML            symbolon app add crm saml_metadata=https://crm.example.org/saml/metadata
  MCP server      symbolon app add tools mcp_resource=https://tools.example.org/mcp scope=tools";

#[derive(Subcommand)]
pub(in crate::cli) enum AppCommand {
    /// Register an app, and print the settings to enter in it.
    ///
    /// `symbolon recipe list` shows the apps that have a recipe. For any other OpenID Connect app, pass its
    /// redirect URI. To use another protocol, pass the field that selects it.
    #[command(after_help = PROTOCOL_EXAMPLES)]
    Add(AddAppArgs),
    /// Print the settings to enter in an app, without its client secret.
    Settings {
        /// The app's client ID or name.
        name: String,
        /// The output format, such as env, compose or nginx. The formats depend on the app's recipe and protocol.
        #[arg(long = "as", value_name = "FORM")]
        way: Option<String>,
        /// For forward auth: a tunnel or load balancer terminates TLS, and connects to the proxy over plain HTTP.
        #[arg(long)]
        behind_tunnel: bool,
        /// For forward auth: write the app's own files to this directory, and print only the rest.
        #[arg(long, value_name = "DIR")]
        output_dir: Option<PathBuf>,
    },
    /// Upload or remove an app's logo.
    Logo(super::logo::LogoArgs),
    /// Convert the roles that recipes stored as group claims, so that each applies only to its own app.
    ///
    /// Every app receives a group's claims. This command replaces them with attributes that only one app maps. The
    /// settings in the apps do not change. If the command is interrupted, run it again.
    ConvertRoles(ConvertRolesArgs),
    /// List the forward auth hosts that have lost their app.
    ///
    /// The shared proxy configuration refuses such a host, even below a wildcard, until you release it.
    RetiredHosts,
    /// Release a retired host, so that a wildcard can cover it.
    ReleaseHost {
        /// The host name, such as nas.home.example.
        host: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    #[command(flatten)]
    Registered(clients::RegisteredClientCommand),
}

/// A new app.
#[derive(clap::Args)]
pub(in crate::cli) struct AddAppArgs {
    /// The app's name, from which its client ID is derived. The recipe with the same name is used, unless you pass
    /// recipe=NAME.
    pub(super) name: String,
    /// The app's URL, such as `https://grafana.example.org`, followed by fields as name=value.
    ///
    /// For example, admin=it gives members of the group `it` the recipe's admin role.
    #[arg(value_name = "ADDRESS|FIELD")]
    more: Vec<String>,
    /// The output format, such as env, compose or nginx. The formats depend on the app's recipe and protocol.
    #[arg(long = "as", value_name = "FORM")]
    pub(super) way: Option<String>,
    #[command(flatten)]
    pub(super) wait: WaitArgs,
}

impl AppCommand {
    pub(super) async fn run(self, node: &RemoteNode, globals: &GlobalArgs) -> Result<(), Failure> {
        match self {
            AppCommand::Add(add) => add.run(node, globals).await,
            AppCommand::Logo(logo) => logo.run(node).await,
            AppCommand::ConvertRoles(convert) => convert.run(node).await,
            AppCommand::RetiredHosts => super::site_hosts::list_retired(node).await,
            AppCommand::ReleaseHost { host, wait } => super::site_hosts::release(node, &host, &wait).await,
            AppCommand::Settings { name, way, behind_tunnel, output_dir } => {
                print_app_settings(node, globals, &name, way, behind_tunnel, output_dir.as_deref()).await
            }
            AppCommand::Registered(clients::RegisteredClientCommand::Delete { id, accounts, wait }) => {
                delete(&accounts.confirm_on(node), &id, &wait).await
            }
            AppCommand::Registered(command) => {
                if let Some(typed) = command.target_app() {
                    let id = clients::resolve_id(node, typed).await?;
                    for same in extra_clients(node, &id).await?.iter().filter_map(|id| command.for_extra_client(id)) {
                        same.run(node).await?;
                    }
                }
                command.run(node).await
            }
        }
    }
}

impl AddAppArgs {
    async fn run(self, node: &RemoteNode, globals: &GlobalArgs) -> Result<(), Failure> {
        super::fields::check_bypass_quoting(&self.more)?;
        let (fields, addresses): (Vec<String>, Vec<String>) =
            self.more.iter().cloned().partition(|one| is_assignment(one));
        let (named, rest): (Vec<String>, Vec<String>) =
            fields.into_iter().partition(|one| one.starts_with("recipe="));
        let named = named.last().map(|field| field["recipe=".len()..].to_owned());
        let name = named.clone().unwrap_or_else(|| slugify(&self.name));
        let recipe = load_recipe(&name)?;
        // An OpenID Connect recipe has precedence over another protocol's recipe of the same name.
        let by_recipe = || {
            // The URL that a SAML recipe asks for can have a path, like a redirect URI.
            let asks_url = protocols::saml_recipes().get(&*name).is_some_and(|it| it.ask.contains_key("client_uri"));
            let addresses = if asks_url { &[] } else { &addresses[..] };
            protocols::find_recipe(None, &name)
                .filter(|_| recipe.is_none() && !describes_oauth_client(&rest, addresses, named.is_some()))
        };
        if let Some(protocol) =
            clients::selected_protocol(&rest).or_else(|| by_recipe().map(|(protocol, _)| protocol))
        {
            let arguments =
                AddArguments { recipe: named, addresses, fields: clients::known_fields().parse_new(&rest)? };
            return protocol_apps::register_app((node, globals), &self, protocol, arguments).await;
        }
        if recipe.is_none() && named.is_some() && name != NO_RECIPE {
            return Err(Failure::Usage(format!("recipe {name:?} not found: see `symbolon recipe list`")));
        }
        let addresses =
            addresses.iter().map(|address| connect::normalize_origin(address)).collect::<Result<Vec<String>, _>>();
        let addresses = addresses.map_err(Failure::Usage)?;
        let (mut chosen, rest) = match &recipe {
            Some(recipe) => split_recipe_options(recipe, RecipeValues::new(), rest)?,
            None => (RecipeValues::new(), rest),
        };
        let mut typed = clients::known_fields().parse_new(&rest)?;
        let id = typed.remove("client_id").and_then(|id| id.as_str().map(str::to_owned));
        let id = self.client_id(id)?;
        let Some(recipe) = &recipe else {
            return self.add_without_recipe(node, globals, id, typed, addresses).await;
        };
        check_addresses(recipe, &self.name, &addresses)?;
        recipe.check_method(self.way.as_deref()).map_err(Failure::Usage)?;
        app_roles::choose_groups(node, recipe, &id, &self.more, &mut chosen).await?;
        let title = if slugify(&self.name) == name { &recipe.title } else { &self.name };
        self.add_from_recipe(node, globals, ConnectRequest { recipe, name, id, title, addresses, chosen, typed })
            .await
    }

    async fn add_from_recipe(
        &self,
        node: &RemoteNode,
        globals: &GlobalArgs,
        mut request: ConnectRequest<'_>,
    ) -> Result<(), Failure> {
        let names_rule = request.typed.contains_key(ACCESS_FIELD);
        let admitted = request.recipe.admitted_groups(&request.chosen);
        if let Some(groups) = admitted.as_ref().filter(|_| !names_rule) {
            request.typed.insert(ACCESS_FIELD.to_owned(), json!(groups));
        }

        let mut values = common_values(node, globals, &request.addresses).await?;
        values.extend(request.chosen.clone());
        warn_of_loopback(&values);
        let mut outcome = Ok(());
        let roles = request.role_mappings();
        for (suffix, profile) in request.profiles(&values).map_err(Failure::Usage)? {
            let (id, prefix) = id_and_prefix(&request.id, &suffix);
            let (_, applied) = register_client(node, &id, roles.add_to(profile), &self.wait).await?;
            let ClientSecret { client_secret, .. } = applied.reply.decode()?;
            outcome = outcome.and(applied.replicated);
            values.insert(format!("{prefix}id"), id);
            values.extend(client_secret.map(|secret| (format!("{prefix}secret"), secret.to_string())));
        }
        for group in request.role_groups() {
            let body = roles.group_patch(group);
            let path = format!("/api/admin/groups/{}", path_segment(group));
            let saved = submit_change(node, ("PUT", &path), Some(&body), &self.wait).await;
            let Ok(AppliedChange { receipt, replicated, .. }) = saved else {
                outcome = outcome.and(saved.map(drop));
                continue;
            };
            outcome = outcome.and(replicated);
            if receipt.changed && !node.json {
                show::line(&format!("saved group {group}{}", replication_note(node, &receipt).await))?;
            }
        }
        let context = RenderContext { values, way: self.way.clone(), draw: Some(random_key), has_private_ca: false };
        print_settings(node, globals, request.recipe, context).await?;
        if !node.json {
            print_notes(node, globals, request.recipe, &request.id, &request.chosen).await?;
            if !names_rule {
                show::line(&access_note(&request.id, admitted.as_ref()))?;
            }
        }
        outcome
    }

    /// Connects an app without a recipe, with the settings that most apps need.
    async fn add_without_recipe(
        &self,
        node: &RemoteNode,
        globals: &GlobalArgs,
        id: String,
        mut profile: Map<String, Value>,
        addresses: Vec<String>,
    ) -> Result<(), Failure> {
        let redirect_uris: Vec<&String> = addresses.iter().filter(|address| has_path(address)).collect();
        let grants = profile.get("grant_types").and_then(Value::as_array);
        let uses_codes = grants.is_none_or(|grants| grants.contains(&json!("authorization_code")));
        if !profile.contains_key("redirect_uris") && uses_codes {
            if !redirect_uris.is_empty() {
                profile.insert("redirect_uris".into(), json!(redirect_uris));
            } else if !profile.contains_key("grant_types") {
                return Err(self.no_recipe_error());
            }
        }
        reject_format_flag(&id, self.way.as_deref())?;
        let mut values = common_values(node, globals, &addresses).await?;
        warn_of_loopback(&values);
        profile.entry("client_name").or_insert_with(|| json!(self.name));
        connect::with_defaults(&mut profile, &values);
        let (_, applied) = register_client(node, &id, profile, &self.wait).await?;
        let ClientSecret { client_secret, .. } = applied.reply.decode()?;
        values.insert("id".into(), id.clone());
        values.extend(client_secret.map(|secret| ("secret".to_owned(), secret.to_string())));
        print_rendered_settings(node, &values, None, &[generic_settings(&values, &applied.reply.json)])?;
        applied.replicated
    }

    /// The ID that an argument gives, or else one that derives from the app's name.
    pub(super) fn client_id(&self, given: Option<String>) -> Result<String, Failure> {
        given.or_else(|| derive_client_id(&self.name)).ok_or_else(|| {
            let name = &self.name;
            Failure::Usage(format!("the name {name:?} has no letters or digits: choose another, or add client_id=ID"))
        })
    }

    fn no_recipe_error(&self) -> Failure {
        let name = &self.name;
        let hint = suggest_name(&slugify(name)).map(|known| format!(" (did you mean {known}?)")).unwrap_or_default();
        Failure::Usage(format!(
            "no recipe found for {name}{hint}: pass the redirect URI from the app's documentation, as \
             in `symbolon app add {name} https://app.example/callback`, or \
             grant_types=client_credentials for a service without users; for an app without OpenID Connect, see \
             `symbolon app add --help`"
        ))
    }
}

fn has_path(address: &str) -> bool {
    address.splitn(4, '/').nth(3).is_some_and(|path| !path.is_empty())
}

/// Whether the arguments describe an OAuth client, although the app is named like a recipe of another protocol.
fn describes_oauth_client(fields: &[String], addresses: &[String], names_recipe: bool) -> bool {
    let has_grants = |field: &String| {
        let typed = clients::known_fields().parse_new(std::slice::from_ref(field)).unwrap_or_default();
        typed.contains_key("redirect_uris") || typed.contains_key("grant_types")
    };
    let is_redirect_uri =
        |address: &String| connect::normalize_origin(address).is_ok_and(|address| has_path(&address));
    !names_recipe && (fields.iter().any(has_grants) || addresses.iter().any(is_redirect_uri))
}

/// Refuses `--as` for an app without a recipe, whose own names for its settings are unknown.
fn reject_format_flag(id: &str, way: Option<&str>) -> Result<(), Failure> {
    let Some(way) = way else { return Ok(()) };
    Err(Failure::Usage(format!(
        "--as {way} requires a recipe, and {id} has none: omit --as to print the generic settings, or use --json"
    )))
}

/// Registers a client under an id.
pub(super) async fn register_client(
    node: &RemoteNode,
    id: &str,
    mut profile: Map<String, Value>,
    wait: &WaitArgs,
) -> Result<(ClientResponse, AppliedChange), Failure> {
    profile.insert("client_id".into(), json!(id));
    let recipe = if profile.contains_key("recipe") { format!(" recipe={id}") } else { String::new() };
    let endpoint = ("POST", "/api/admin/clients");
    let registered = submit_change(node, endpoint, Some(&Value::Object(profile)), wait).await;
    let applied = registered.map_err(|failure| match failure {
        Failure::Rejected(error) if error.error == "exists" => Failure::Failed(format!(
            "{}; choose a different name, for example: symbolon app add {id}-2 …{recipe}",
            error.message
        )),
        other => other,
    })?;
    if !node.json {
        show::line(&format!("registered {id}{}", replication_note(node, &applied.receipt).await))?;
    }
    let mut client: ClientResponse = applied.reply.decode()?;
    // The groups of a recipe's roles are created next.
    client.undefined_groups.retain(|group| !client.recipe.iter().flatten().any(|(_, chosen)| chosen == group));
    // The printed notes cannot report a shared host name, because only the node knows the other apps.
    if client.protocol.as_deref() == Some(AppProtocol::ForwardAuth.name())
        && let Some(warning) = &applied.receipt.warning
    {
        eprintln!("symbolon: warning: {}", show::printable(warning));
    }
    clients::warn_of_inherited_denials(&client);
    clients::print_warnings(node, &client).await;
    Ok((client, applied))
}

/// The IDs of the additional clients that an app's recipe registered.
pub(super) async fn extra_clients(node: &RemoteNode, id: &str) -> Result<Vec<String>, Failure> {
    let path = |id: &str| format!("/api/admin/clients/{}", path_segment(id));
    let client: ClientResponse = node.get(&path(id)).await?;
    let recipe = client
        .recipe
        .as_ref()
        .and_then(|chosen| chosen.get("recipe"))
        .and_then(|name| load_recipe(name).ok().flatten());
    let suffixes = recipe.iter().flat_map(|recipe| &recipe.client).map(|client| client.suffix.as_str());
    let mut existing = Vec::new();
    for id in suffixes.filter(|suffix| !suffix.is_empty()).map(|suffix| format!("{id}-{suffix}")) {
        if node.call(("GET", &path(&id)), None).await.is_ok() {
            existing.push(id);
        }
    }
    Ok(existing)
}

/// Deletes an app, with the further clients that its recipe registered.
async fn delete(node: &RemoteNode, id: &str, wait: &WaitArgs) -> Result<(), Failure> {
    let path = |id: &str| format!("/api/admin/clients/{}", path_segment(id));
    let note = super::provisioning::deletion_note(node, id).await;

    // The main client is deleted last, so that an interrupted deletion can be repeated. A provisioned one comes first,
    // because its deletion may be refused.
    let mut ids = extra_clients(node, id).await?;
    ids.insert(if note.is_some() { 0 } else { ids.len() }, id.to_owned());
    for client in ids {
        let done = format!("deleted {client}{}", note.filter(|_| client == id).unwrap_or_default());
        apply_change(node, ("DELETE", &path(&client)), None, wait, &done).await?;
    }
    Ok(())
}

async fn print_app_settings(
    node: &RemoteNode,
    globals: &GlobalArgs,
    name: &str,
    way: Option<String>,
    is_behind_tunnel: bool,
    output_dir: Option<&Path>,
) -> Result<(), Failure> {
    let name = &*clients::resolve_id(node, name).await?;
    let reply = node.call(("GET", &format!("/api/admin/clients/{}", path_segment(name))), None).await?;
    let client: ClientResponse = reply.decode()?;
    let mut chosen: RecipeValues = client.recipe.unwrap_or_default();
    let has_secret = client.token_endpoint_auth_method.starts_with("client_secret");
    if has_secret {
        eprintln!(
            "symbolon: the client secret cannot be shown again, so {SECRET_PLACEHOLDER} appears in its place; to \
             generate a new one, run `symbolon app secret {name}`"
        );
    }
    let protocol = client.protocol.as_deref().map_or(Some(AppProtocol::OpenId), AppProtocol::parse);
    let unknown = || Failure::Failed(format!("this version of Symbolon does not support the protocol of {name}"));
    let protocol = protocol.ok_or_else(unknown)?;
    let proxy_flag = is_behind_tunnel.then_some("--behind-tunnel").or(output_dir.map(|_| "--output-dir"));
    if let Some(flag) = proxy_flag.filter(|_| protocol != AppProtocol::ForwardAuth) {
        return Err(Failure::Usage(format!("{name} does not use forward auth: remove {flag}")));
    }
    if protocol != AppProtocol::OpenId {
        let app = RegisteredApp {
            id: name,
            protocol,
            response: &reply.json,
            secret: has_secret.then_some(SECRET_PLACEHOLDER),
            proxy: ForwardAuthSetup { is_shared: false, is_behind_tunnel },
            output_dir,
        };
        // Notes go to standard error, so that the output can be redirected to a configuration file.
        app.print(node, globals, way.as_deref()).await?.iter().for_each(|note| eprintln!("* {note}"));
        return Ok(());
    }
    let addresses = chosen.remove("address").unwrap_or_default();
    let addresses: Vec<String> = addresses.split_whitespace().map(str::to_owned).collect();
    let mut values = common_values(node, globals, &addresses).await?;
    use_realm_urls(node, &reply.json, &mut values).await?;
    let Some(recipe) = chosen.remove("recipe") else {
        reject_format_flag(name, way.as_deref())?;
        values.insert("id".into(), name.to_owned());
        values.extend(has_secret.then(|| ("secret".to_owned(), SECRET_PLACEHOLDER.to_owned())));
        return print_rendered_settings(node, &values, None, &[generic_settings(&values, &reply.json)]);
    };
    let recipe = load_recipe(&recipe)?
        .ok_or_else(|| Failure::Failed(format!("this version of Symbolon has no recipe {recipe}")))?;
    let (chosen, _) = split_recipe_options(&recipe, chosen, Vec::new())?;
    values.extend(chosen);
    values.extend(values::redacted_values(&recipe, name));
    if recipe.setting.iter().any(|setting| setting.text.contains("<<random>>")) {
        eprintln!(
            "symbolon: {RANDOM_KEY_PLACEHOLDER} is a placeholder; keep the random key that the app already uses"
        );
    }
    print_settings(node, globals, &recipe, RenderContext { values, way, ..RenderContext::default() }).await
}

/// Splits the arguments into the values of a recipe's roles and parameters, and the remaining fields.
fn split_recipe_options(
    recipe: &Recipe,
    mut chosen: RecipeValues,
    fields: Vec<String>,
) -> Result<(RecipeValues, Vec<String>), Failure> {
    let is_known = |name: &str| recipe.ask.contains_key(name) || recipe.role.iter().any(|role| role.name == name);
    let mut rest = Vec::new();
    for field in fields {
        match field.split_once('=').filter(|(name, value)| is_known(name) && !value.is_empty()) {
            Some((name, value)) => drop(chosen.insert(name.to_owned(), value.to_owned())),
            None => rest.push(field),
        }
    }
    for role in &recipe.role {
        chosen.entry(role.name.clone()).or_insert_with(|| role.group.clone());
    }
    for (name, ask) in &recipe.ask {
        if !chosen.contains_key(name) {
            let missing = || Failure::Usage(format!("the field {name}=… is required: {}", ask.about));
            chosen.insert(name.clone(), ask.default.clone().ok_or_else(missing)?);
        }
    }
    Ok((chosen, rest))
}

fn check_addresses(recipe: &Recipe, name: &str, addresses: &[String]) -> Result<(), Failure> {
    if recipe.addresses.allows_count(addresses.len()) {
        return Ok(());
    }
    let more = recipe.required();
    let message = match recipe.addresses {
        AddressCount::None => format!("{} does not accept a URL: symbolon app add {name}{more}", recipe.title),
        AddressCount::One => {
            format!(
                "{0} requires exactly one URL: symbolon app add {name} https://{name}.example.org{more}",
                recipe.title
            )
        }
        AddressCount::Several => format!(
            "{0} requires the URL of each instance: symbolon app add {name} https://{name}-1.example.org \
             https://{name}-2.example.org{more}",
            recipe.title
        ),
    };
    Err(Failure::Usage(message))
}

/// Warns about an issuer at `localhost` for an app on another machine. The app's server requests tokens from the issuer, and `localhost` would lead
/// it to itself.
fn warn_of_loopback(values: &RecipeValues) {
    let is_loopback = |address: &String| Target::parse(address).is_ok_and(|target| target.is_loopback());
    if let (Some(issuer), Some(address)) = (values.get("issuer"), values.get("address"))
        && is_loopback(issuer)
        && !is_loopback(address)
    {
        eprintln!(
            "symbolon: warning: the app at {address} cannot reach the issuer URL {issuer}, which is a \
             loopback address: set cluster.issuer to a URL that other hosts can reach"
        );
    }
}

/// Whether an argument has the form name=value. A URL may also contain `=`, but only after a colon or slash.
fn is_assignment(typed: &str) -> bool {
    typed.split_once('=').is_some_and(|(name, _)| !name.contains(['/', ':']))
}

/// Describes who may use a new app for which no groups were specified. `admitted` is its recipe's default rule.
pub(super) fn access_note(id: &str, admitted: Option<&BTreeSet<String>>) -> String {
    let who = match admitted {
        None => "All users can access this app".to_owned(),
        Some(groups) => {
            format!("Access is limited to users with a role: {}", Vec::from_iter(groups.clone()).join(", "))
        }
    };
    format!("* {who}. To change that: symbolon app set {id} for=GROUP")
}
