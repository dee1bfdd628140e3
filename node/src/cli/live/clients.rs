//! Commands that register, change and delete OAuth clients.

use clap::Subcommand;
use serde_json::{Value, json};

use symbolon_api::access::AccessVerdict;
use symbolon_api::clients::{ClientResponse, ClientSecret};
use symbolon_core::admin::leftovers;
use symbolon_core::apps::is_foreign_field;
use symbolon_core::state::{AppProtocol, AppRule, Client, schema_of};

use super::connection::{RemoteNode, path_segment};
use super::fields::{self, ACCESS_FIELD, FieldSchema};
use super::protocol_apps::import_metadata;
use super::show::{self, column};
use super::{
    AppliedChange, UNCHANGED_MESSAGE, WaitArgs, apply_bodyless_change, apply_change, edit, fetch_all,
    replication_note, submit_change,
};
use crate::cli::Failure;
use crate::cli::reply::Reply;
use symbolon_recipes::connect::ACCESS_RULE_FIELDS;
use symbolon_recipes::protocols::{METADATA_FIELD, protocol_from_fields};

/// The fields that can be set for a new client beside its profile.
pub(super) const CREDENTIAL_FIELDS: [&str; 2] = ["client_id", "client_secret"];

/// `symbolon client`, which manages OAuth clients without recipes.
#[derive(Subcommand)]
pub(in crate::cli) enum ClientCommand {
    /// Register a client, and print its ID and secret. The secret is shown only once.
    Add {
        /// The client's display name.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    #[command(flatten)]
    Registered(RegisteredClientCommand),
}

/// What can be done with a client that is there.
#[derive(Subcommand)]
pub(in crate::cli) enum RegisteredClientCommand {
    /// List all apps.
    List,
    /// Show an app's registration.
    Show {
        /// The app's client ID or name.
        id: String,
    },
    /// Change an app's fields.
    Set {
        /// The app's client ID or name.
        id: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Deny a user access to an app, regardless of their groups.
    Deny {
        /// The app's client ID or name.
        id: String,
        /// The username.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Undo `deny` for a user. The app's access rule still applies.
    Allow {
        /// The app's client ID or name.
        id: String,
        /// The username.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Rotate an app's client secret, and print the new one. The old secret remains valid for one hour.
    Secret {
        /// The app's client ID or name.
        id: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Delete an app, which immediately invalidates its tokens.
    Delete {
        /// The app's client ID.
        id: String,
        #[command(flatten)]
        accounts: super::account_args::AccountArgs,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

/// Resolves the typed text to a client id. The text is an id, or a name that only one app has.
pub(super) async fn resolve_id(node: &RemoteNode, typed: &str) -> Result<String, Failure> {
    let by_id = format!("/api/admin/clients/{}", path_segment(typed));
    if node.send(&node.origin, ("GET", &by_id), None).await.map_err(Failure::Failed)?.status != 404 {
        return Ok(typed.to_owned());
    }
    let clients = fetch_all::<ClientResponse>(node, "clients").await?;
    let is_match = |name: &str| name.to_lowercase() == typed.to_lowercase();
    let named = clients.iter().filter(|(client, _)| is_match(&client.client_name));
    let ids: Vec<&str> = named.map(|(client, _)| client.client_id.as_str()).collect();
    match ids.as_slice() {
        // No client has this name, so it is sent as an id, and the node answers that there is none.
        [] => Ok(typed.to_owned()),
        [one] => Ok((*one).to_owned()),
        _ => Err(Failure::Failed(format!(
            "several apps are named {typed}: use the client ID instead ({})",
            ids.join(" or ")
        ))),
    }
}

/// The fields of a client.
pub(in crate::cli) fn known_fields() -> FieldSchema {
    let description = "A file or https URL with the metadata of a SAML service provider";
    let metadata = json!({ "properties": { METADATA_FIELD: { "type": "string", "description": description } } });
    FieldSchema::from_schema(&schema_of::<Client>(), &CREDENTIAL_FIELDS)
        .with_schema(&schema_of::<AppRule>())
        .with_schema(&metadata)
}

/// The protocol that one of these field arguments selects; `None` for OpenID Connect. Arguments that are not fields
/// are skipped, because they may be parameters of a recipe.
pub(super) fn selected_protocol(typed: &[String]) -> Option<AppProtocol> {
    let fields = known_fields();
    protocol_from_fields(&typed.chunks(1).filter_map(|one| fields.parse_new(one).ok()).flatten().collect())
}

impl ClientCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let (name, typed, wait) = match self {
            ClientCommand::Add { name, fields, wait } => (name, fields, wait),
            ClientCommand::Registered(command) => return command.run(node).await,
        };
        let fields = known_fields();
        if fields.is_field(&name) {
            return Err(Failure::Usage(format!("the client name is missing: symbolon client add NAME {name}")));
        }
        let mut profile = fields.parse_new(&typed)?;
        if profile.insert("client_name".into(), json!(name)).is_some_and(|other| other != name) {
            return Err(Failure::Usage(format!("client_name=… differs from the name {name}: omit the field")));
        }
        import_metadata(&mut profile, &Value::Null).await?;
        if profile.get("fapi2") != Some(&json!(true)) && protocol_from_fields(&profile).is_none() {
            profile.entry("id_token_claims").or_insert(json!(true));
        }
        let done = format!("registered client {name}");
        let applied =
            submit_change(node, ("POST", "/api/admin/clients"), Some(&Value::Object(profile)), &wait).await?;
        show_secret(node, &applied, &done).await?;
        applied.receipt.warning.iter().for_each(|it| eprintln!("symbolon: warning: {}", show::printable(it)));
        let client: ClientResponse = applied.reply.decode()?;
        warn_of_inherited_denials(&client);
        print_warnings(node, &client).await;
        applied.replicated
    }
}

async fn update_client(node: &RemoteNode, id: &str, typed: &[String], wait: &WaitArgs) -> Result<(), Failure> {
    let fields = known_fields().read(typed)?;
    let derive = async |stored: &Value| {
        let mut body = fields.applied_to(node, stored).await?;
        body.retain(|name, value| name != "client_id" || *value != id);
        if CREDENTIAL_FIELDS.iter().any(|name| body.contains_key(*name)) {
            let message =
                "client_id and client_secret cannot be set; to rotate the secret, run `symbolon app secret`";
            return Err(Failure::Usage(message.into()));
        }
        import_metadata(&mut body, stored).await?;
        Ok(Value::Object(body))
    };
    let path = format!("/api/admin/clients/{}", path_segment(id));
    let applied = edit::read_modify_write(node, ("PATCH", &path), fields.read_mode(), wait, derive).await?;
    print_warnings(node, &applied.report(node, &format!("updated client {id}"), UNCHANGED_MESSAGE).await?.decode()?)
        .await;
    Ok(())
}

impl RegisteredClientCommand {
    /// The app that a command changes, by the name that was typed.
    pub(super) fn target_app(&self) -> Option<&str> {
        match self {
            RegisteredClientCommand::Set { id, .. }
            | RegisteredClientCommand::Deny { id, .. }
            | RegisteredClientCommand::Allow { id, .. } => Some(id),
            RegisteredClientCommand::List
            | RegisteredClientCommand::Show { .. }
            | RegisteredClientCommand::Secret { .. }
            | RegisteredClientCommand::Delete { .. } => None,
        }
    }

    /// An app may consist of several clients, which share one access rule. If this command changes that rule, returns
    /// the command that makes the same change at the client `id`.
    pub(super) fn for_extra_client(&self, id: &str) -> Option<RegisteredClientCommand> {
        let id = id.to_owned();
        match self {
            RegisteredClientCommand::Set { fields, wait, .. } => {
                let is_rule_field = |typed: &&String| {
                    let name = typed.split('=').next().unwrap_or_default().trim_end_matches(['+', '-']);
                    ACCESS_RULE_FIELDS.contains(&&*name.to_ascii_lowercase().replace('-', "_"))
                };
                let fields: Vec<String> = fields.iter().filter(is_rule_field).cloned().collect();
                (!fields.is_empty()).then(|| RegisteredClientCommand::Set { id, fields, wait: wait.clone() })
            }
            RegisteredClientCommand::Deny { user, wait, .. } => {
                Some(RegisteredClientCommand::Deny { id, user: user.clone(), wait: wait.clone() })
            }
            RegisteredClientCommand::Allow { user, wait, .. } => {
                Some(RegisteredClientCommand::Allow { id, user: user.clone(), wait: wait.clone() })
            }
            RegisteredClientCommand::List
            | RegisteredClientCommand::Show { .. }
            | RegisteredClientCommand::Secret { .. }
            | RegisteredClientCommand::Delete { .. } => None,
        }
    }

    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let path = |id: &str| format!("/api/admin/clients/{}", path_segment(id));
        match self {
            RegisteredClientCommand::List => list_clients(node).await,
            RegisteredClientCommand::Show { id } => {
                let reply = node.call(("GET", &path(&resolve_id(node, &id).await?)), None).await?;
                let client = reply.decode()?;
                if node.json { show::json(&reply.json) } else { show::fields(&display_row((client, reply.json))) }
            }
            RegisteredClientCommand::Deny { id, user, wait } => {
                let (id, done) = (resolve_id(node, &id).await?, format!("denied {user} access to {id}"));
                let endpoint = ("PUT", &*format!("{}/denied/{}", path(&id), path_segment(&user)));
                apply_bodyless_change(
                    node,
                    endpoint,
                    &wait,
                    &done,
                    &format!("{user} is already on the deny list of {id}"),
                )
                .await
            }
            RegisteredClientCommand::Allow { id, user, wait } => {
                let id = resolve_id(node, &id).await?;
                let endpoint = ("DELETE", &*format!("{}/denied/{}", path(&id), path_segment(&user)));
                let done = format!("removed {user} from the deny list of {id}");
                apply_bodyless_change(
                    node,
                    endpoint,
                    &wait,
                    &done,
                    &format!("{user} is not on the deny list of {id}"),
                )
                .await?;
                let verdict: AccessVerdict = fetch_access_decision(node, &id, &user).await?.decode()?;
                if !verdict.may_use && !node.json {
                    show::line(&verdict.because)?;
                }
                Ok(())
            }
            RegisteredClientCommand::Set { id, fields, wait } => {
                update_client(node, &resolve_id(node, &id).await?, &fields, &wait).await
            }
            RegisteredClientCommand::Secret { id, wait } => {
                let id = resolve_id(node, &id).await?;
                let endpoint = ("POST", &*format!("{}/secret", path(&id)));
                let applied = submit_change(node, endpoint, None, &wait).await?;
                show_secret(node, &applied, "generated a new client secret").await?;
                applied.replicated
            }
            RegisteredClientCommand::Delete { id, accounts, wait } => {
                let node = &accounts.confirm_on(node);
                let note = super::provisioning::deletion_note(node, &id).await.unwrap_or_default();
                apply_change(node, ("DELETE", &path(&id)), None, &wait, &format!("deleted client {id}{note}"))
                    .await
                    .map(drop)
            }
        }
    }
}

async fn list_clients(node: &RemoteNode) -> Result<(), Failure> {
    let columns = [
        column("id", "client_id"),
        column("name", "client_name"),
        column("protocol", "protocol"),
        column("for", ACCESS_FIELD),
        column("grants", "grant_types"),
        column("scope", "scope"),
    ];
    let clients = fetch_all::<ClientResponse>(node, "clients").await?;
    match node.json {
        true => show::json(&clients.into_iter().map(|(_, json)| json).collect()),
        false => show::table(&columns, &clients.into_iter().map(display_row).collect::<Vec<_>>()),
    }
}

/// Fetches the node's decision on whether a user may access an app.
pub(super) async fn fetch_access_decision(node: &RemoteNode, id: &str, user: &str) -> Result<Reply, Failure> {
    node.call(("GET", &format!("/api/admin/clients/{}/access/{}", path_segment(id), path_segment(user))), None).await
}

/// Prints whether a user may access an app, and why.
pub(super) async fn explain_access(node: &RemoteNode, user: &str, app: &str) -> Result<(), Failure> {
    let reply = fetch_access_decision(node, &resolve_id(node, app).await?, user).await?;
    let verdict: AccessVerdict = reply.decode()?;
    match node.json {
        true => show::json(&reply.json)?,
        false => show::line(&verdict.because)?,
    }
    if verdict.may_use { Ok(()) } else { Err(Failure::NegativeResult) }
}

/// Spells out who may use a client as "all users" or "no users", since a missing list and an empty one would print
/// alike. Omits the fields of other protocols.
fn display_row((client, mut json): (ClientResponse, Value)) -> Value {
    match client.groups.map(|groups| groups.len()) {
        None => json[ACCESS_FIELD] = "all users".into(),
        Some(0) => json[ACCESS_FIELD] = "no users".into(),
        Some(_) => {}
    }
    let protocol = client.protocol.unwrap_or_else(|| AppProtocol::OpenId.name().to_owned());
    if let Some((protocol, fields)) = AppProtocol::parse(&protocol).zip(json.as_object_mut()) {
        fields.retain(|name, _| !is_foreign_field(protocol, name));
        // Entries contain commas, so a comma-separated list would hide where each ends.
        if let Some(entries) = fields.get_mut("bypass") {
            *entries = entries.to_string().into();
        }
    }
    json["protocol"] = protocol.into();
    json
}

/// Prints the ID and the secret from the response to a change. They are printed even if too few peers have the change
/// yet, since the secret cannot be retrieved again.
async fn show_secret(node: &RemoteNode, applied: &AppliedChange, done: &str) -> Result<(), Failure> {
    let ClientSecret { client_id, client_secret } = applied.reply.decode()?;
    if node.json {
        return show::json(&applied.reply.json);
    }
    show::line(&format!("{done}{}", replication_note(node, &applied.receipt).await))?;
    show::line(&format!("client_id      {client_id}"))?;
    client_secret.map_or(Ok(()), |secret| show::line(&format!("client_secret  {}", *secret)))
}

/// Warns if a client that was just registered already has denials.
pub(super) fn warn_of_inherited_denials(client: &ClientResponse) {
    if let Some(denials) = leftovers::inherited_denials(client.denied.iter().map(String::as_str)) {
        eprintln!("symbolon: warning: {}", show::printable(&denials.text));
    }
}

/// Warns about concurrent rules, and about scopes and groups that do not exist. These may be added later, or be misspelt.
pub(super) async fn print_warnings(node: &RemoteNode, client: &ClientResponse) {
    if !client.for_each_of.is_empty() {
        let lists = json!(client.for_each_of);
        eprintln!(
            "symbolon: warning: access rules were set concurrently on several nodes, so a user must \
             belong to a group from each of {lists}; set `for=GROUP` to replace them"
        );
    }
    for scope in &client.undefined_scopes {
        eprintln!(
            "symbolon: warning: scope {scope} does not exist, so it is not granted to the app; create it \
             with `symbolon scope add {scope}`"
        );
    }
    super::names::warn_of_undefined_groups(node, &client.undefined_groups).await;
}
