//! `symbolon webhook`: adds webhooks, and shows and repeats their deliveries.

use std::collections::BTreeMap;

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::settings::SettingsTestBody;
use symbolon_api::webhooks::{WebhookDeliveries, WebhookDelivery, WebhookList, WebhookSecret};
use symbolon_core::state::{WEBHOOK_EVENTS, Webhook};
use symbolon_core::time::Wall;
use symbolon_server::crypto::provider;
use symbolon_server::date::date_time;

use super::cluster_settings::{SectionChanges, section_path, test_section};
use super::connection::{RemoteNode, path_segment};
use super::show::{self, field};
use super::{AppliedChange, WaitArgs, apply_change, submit_change};
use crate::cli::Failure;

const PATH: &str = "/api/admin/webhooks";

#[derive(Subcommand)]
pub(in crate::cli) enum WebhookCommand {
    /// Add a webhook, and print its signing secret. The secret is shown only once.
    #[command(after_help = format!("Keys: url, send, format, events, headers, ca, plain, paused, secret\n\nEvents: {}", WEBHOOK_EVENTS.join(", ")))]
    Add {
        #[command(flatten)]
        webhook: WebhookArgs,
        #[command(flatten)]
        keys: SectionChanges,
    },
    /// List the webhooks with their status.
    List,
    /// Send a test message from every node.
    Test {
        /// The webhook's name.
        name: String,
    },
    /// Show a webhook's latest deliveries.
    Deliveries {
        /// The webhook's name.
        name: String,
    },
    /// Send a message again. Exits with code 1 unless the receiver accepts it.
    Redeliver {
        /// The webhook's name.
        name: String,
        /// The message's ID, from the delivery log or the audit log.
        id: String,
    },
    /// Generate and print a new signing secret. The previous one also signs for 24 hours.
    RotateSecret(WebhookArgs),
    /// Stop sending messages until the webhook is resumed.
    Pause(WebhookArgs),
    /// Resume a paused or disabled webhook, and send the messages that it missed.
    Resume(WebhookArgs),
    /// Delete a webhook with its undelivered messages.
    Delete(WebhookArgs),
}

#[derive(clap::Args)]
pub(in crate::cli) struct WebhookArgs {
    /// The webhook's name.
    name: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl WebhookCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            WebhookCommand::Add { webhook, keys } => add(node, &webhook, &keys).await,
            WebhookCommand::List => {
                let reply = node.call(("GET", PATH), None).await?;
                let rows = Vec::from_iter(reply.decode::<WebhookList>()?.webhooks.iter().map(|it| json!(it)));
                let columns = ["name", "state", "pending", "failing", "url", "events", "problem"].map(field);
                if node.json { show::json(&rows.into()) } else { show::table(&columns, &rows) }
            }
            WebhookCommand::Test { name } => {
                node.call(("GET", &section_path(&section(&name))), None).await?;
                test_section(node, &section(&name), &SettingsTestBody::default()).await
            }
            WebhookCommand::Deliveries { name } => list_deliveries(node, &name).await,
            WebhookCommand::Redeliver { name, id } => redeliver(node, &name, &id).await,
            WebhookCommand::RotateSecret(WebhookArgs { name, wait }) => {
                let path = format!("{PATH}/{}/secret", path_segment(&name));
                let applied = submit_change(node, ("POST", &path), None, &wait).await?;
                print_secret(node, applied, "the previous secret also signs for 24 hours")
            }
            WebhookCommand::Pause(webhook) => set_paused(node, &webhook, true).await,
            WebhookCommand::Resume(webhook) => set_paused(node, &webhook, false).await,
            WebhookCommand::Delete(WebhookArgs { name, wait }) => {
                let path = section_path(&section(&name));
                apply_change(node, ("DELETE", &path), None, &wait, "deleted the webhook").await.map(drop)
            }
        }
    }
}

fn section(name: &str) -> String {
    format!("webhook.{name}")
}

/// The state of a webhook, if it exists.
async fn fetch_state(node: &RemoteNode, name: &str) -> Result<Option<String>, Failure> {
    Ok(node.get::<WebhookList>(PATH).await?.webhooks.into_iter().find(|it| it.name == name).map(|it| it.state))
}

async fn add(
    node: &RemoteNode,
    WebhookArgs { name, wait }: &WebhookArgs,
    keys: &SectionChanges,
) -> Result<(), Failure> {
    if fetch_state(node, name).await?.is_some() {
        let why = format!("webhook {name:?} already exists: change it with `symbolon settings set webhook.{name}`");
        return Err(Failure::Failed(why));
    }
    let mut values = keys.resolve_values(&section(name), &Value::Null, &mut BTreeMap::new())?;
    // The settings API never returns a secret, so one that is to be printed is generated here.
    let generated = (!values.contains_key(Webhook::SECRET_KEY))
        .then(|| json!(*Webhook::generate_secret(&provider::production())));
    values.extend(generated.clone().map(|secret| (Webhook::SECRET_KEY.to_owned(), secret)));
    let (path, body) = (section_path(&section(name)), json!({ "values": values }));
    let Some(secret) = generated else {
        return apply_change(node, ("PUT", &path), Some(&body), wait, "added the webhook").await.map(drop);
    };
    let mut applied = submit_change(node, ("PUT", &path), Some(&body), wait).await?;
    applied.reply.json["secret"] = secret;
    print_secret(node, applied, "added the webhook")
}

fn print_secret(node: &RemoteNode, applied: AppliedChange, note: &str) -> Result<(), Failure> {
    if node.json {
        show::json(&applied.reply.json)?;
    } else {
        // Standard output has only the secret, so that a script can capture it.
        eprintln!("symbolon: {note}. The new signing secret is shown only once.");
        show::line(&show::printable(&applied.reply.decode::<WebhookSecret>()?.secret))?;
    }
    applied.replicated
}

async fn set_paused(
    node: &RemoteNode,
    WebhookArgs { name, wait }: &WebhookArgs,
    paused: bool,
) -> Result<(), Failure> {
    let unknown = || Failure::Failed(format!("webhook {name:?} not found: see `symbolon webhook list`"));
    let (path, body) = (section_path(&section(name)), |paused: bool| json!({ "values": { "paused": paused } }));
    if fetch_state(node, name).await?.ok_or_else(unknown)? == "disabled" && !paused {
        // An edit enables the webhook again, but saving the same values is not one.
        node.call(("PATCH", &path), Some(&body(true))).await?;
    }
    let done = if paused { "paused the webhook" } else { "resumed the webhook" };
    apply_change(node, ("PATCH", &path), Some(&body(paused)), wait, done).await.map(drop)
}

async fn list_deliveries(node: &RemoteNode, name: &str) -> Result<(), Failure> {
    let WebhookDeliveries { deliveries } = node.get(&format!("{PATH}/{}/deliveries", path_segment(name))).await?;
    if node.json {
        return show::json(&json!(deliveries));
    }
    let rows = Vec::from_iter(deliveries.iter().map(|it| {
        let (time, result) = (date_time(Wall(it.at_ms)), it.problem.as_deref().unwrap_or("delivered"));
        json!({ "time": time, "id": it.id, "event": it.event, "node": it.node, "result": result })
    }));
    show::table(&["time", "id", "event", "node", "result"].map(field), &rows)
}

async fn redeliver(node: &RemoteNode, name: &str, id: &str) -> Result<(), Failure> {
    let path = format!("{PATH}/{}/deliveries/{}/redeliver", path_segment(name), path_segment(id));
    let reply = node.call(("POST", &path), None).await?;
    if node.json {
        show::json(&reply.json)?;
    }
    match reply.decode::<WebhookDelivery>()?.problem {
        Some(problem) => Err(Failure::Failed(format!("the delivery failed: {}", show::printable(&problem)))),
        None if node.json => Ok(()),
        None => show::line("delivered the message"),
    }
}
