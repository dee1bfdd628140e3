//! `symbolon settings`: shows, tests and changes the settings that all nodes share.

mod output;
mod values;

use std::collections::BTreeMap;
use std::io::{IsTerminal, stdin};

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::error::ErrorBody;
use symbolon_api::settings::{
    AdoptBody, PendingDeletion, SettingsBody, SettingsList, SettingsTestBody, SettingsTestResult,
};
use symbolon_core::state::GeneralSettingKey;

pub(super) use self::output::print_presets;
pub(super) use self::values::SectionChanges;
use self::values::SectionKeys;
use super::connection::{RemoteNode, path_segment};
use super::edit::{self, ReadMode};
use super::{UNCHANGED_MESSAGE, WaitArgs, apply_bodyless_change, show, submit_change};
use crate::cli::{Failure, confirm};

const PATH: &str = "/api/admin/settings";
const SECTION_HELP: &str = "The section: mail, directory, pages, policies, accounts, lifetimes, backups, audit, keycloak, \
                            notifications, provisioning.APP, webhook.NAME, scim.NAME, or upstream.NAME for a provider";

#[derive(Subcommand)]
pub(in crate::cli) enum SettingsCommand {
    /// List the sections of the settings, and where their values come from.
    List,
    /// Show the values of a section. Secrets are never shown.
    Show {
        #[arg(help = SECTION_HELP)]
        section: String,
    },
    /// Change keys of a section, or add a provider.
    #[command(after_long_help = values::keys_help())]
    Set {
        #[arg(help = SECTION_HELP)]
        section: String,
        #[command(flatten)]
        changes: SectionChanges,
        #[command(flatten)]
        options: SaveArgs,
        #[command(flatten)]
        confirmation: ConfirmationArgs,
    },
    /// Restore the defaults of keys in a section.
    Unset {
        #[arg(help = SECTION_HELP)]
        section: String,
        /// The keys to reset.
        #[arg(required = true)]
        keys: Vec<String>,
        #[command(flatten)]
        options: SaveArgs,
        #[command(flatten)]
        confirmation: ConfirmationArgs,
    },
    /// Remove a section. Removing a provider or the directory signs out its users.
    Remove {
        #[arg(help = SECTION_HELP)]
        section: String,
        #[command(flatten)]
        wait: WaitArgs,
        #[command(flatten)]
        confirmation: ConfirmationArgs,
    },
    /// Test a section on every node, with or without changes. Nothing is saved.
    ///
    /// Exits with code 1 unless the test passes on every node.
    #[command(after_long_help = values::keys_help())]
    Test {
        #[arg(help = SECTION_HELP)]
        section: String,
        #[command(flatten)]
        changes: SectionChanges,
        /// For mail: send a test email to this address.
        #[arg(long, value_name = "ADDRESS")]
        to: Option<String>,
        /// For the directory: look up this username, and show the user's mapped groups.
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
    },
    /// Copy sections from the node's configuration file into the cluster settings.
    Adopt {
        /// The sections to copy. Defaults to all that the file or the environment sets.
        sections: Vec<String>,
        #[command(flatten)]
        options: SaveArgs,
    },
    /// List the presets for providers and directories, with their setup steps.
    Presets,
}

#[derive(clap::Args)]
pub(in crate::cli) struct SaveArgs {
    /// Confirm that changed directory servers, a changed ID attribute or a changed issuer still refer to the same
    /// users.
    #[arg(long)]
    same_users: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

#[derive(clap::Args)]
pub(in crate::cli) struct ConfirmationArgs {
    /// Do not ask for confirmation. The command asks only if standard input is a terminal.
    #[arg(long, short)]
    yes: bool,
}

impl ConfirmationArgs {
    /// Asks before values are saved that delete backups or audit entries.
    async fn confirm_deletion(
        &self,
        node: &RemoteNode,
        section: &str,
        values: &BTreeMap<String, Value>,
    ) -> Result<(), Failure> {
        if self.yes || !stdin().is_terminal() || !["backups", "audit"].contains(&section) {
            return Ok(());
        }
        let (path, body) = (format!("{}/test", section_path(section)), json!({ "values": values }));
        let result: SettingsTestResult = node.call(("POST", &path), Some(&body)).await?.decode()?;
        let Some(deletion) = result.deletion.filter(PendingDeletion::needs_confirmation) else { return Ok(()) };
        match confirm::prompt_yes_no(&format!("Warning: {}. Continue?", show::printable(&deletion.message)))? {
            true => Ok(()),
            false => Err(Failure::Failed("canceled; nothing was changed".into())),
        }
    }
}

impl SettingsCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            SettingsCommand::List => output::print_sections(node, &node.call(("GET", PATH), None).await?),
            SettingsCommand::Show { section } => {
                output::print_section(node, &node.call(("GET", &section_path(&section)), None).await?).await
            }
            SettingsCommand::Set { section, changes, options, confirmation } => {
                if changes.is_empty() {
                    return Err(Failure::Usage(
                        "nothing to set: give KEY=VALUE or --preset; --help lists the keys".into(),
                    ));
                }
                let mut inputs = BTreeMap::new();
                let values = |stored: &Value| {
                    changes.check_not_suspended(stored)?;
                    changes.resolve_values(&section, &stored["values"], &mut inputs)
                };
                save(node, &section, changes.read_mode(), values, &options, &confirmation).await?;
                output::print_next_steps(node, &section, changes.find_preset()?).await
            }
            SettingsCommand::Unset { section, keys, options, confirmation } => {
                let values = SectionKeys::for_section(&section)?.default_values(&keys)?;
                save(node, &section, ReadMode::Nothing, |_| Ok(values.clone()), &options, &confirmation).await
            }
            SettingsCommand::Remove { section, wait, confirmation } => {
                let keys = GeneralSettingKey::ALL.iter().filter(|key| key.section.name() == section);
                let defaults = keys.map(|key| (key.name.to_owned(), Value::Null)).collect();
                confirmation.confirm_deletion(node, &section, &defaults).await?;
                let (mut done, unchanged) =
                    (format!("removed {section}"), format!("the cluster does not set {section}"));
                if section.starts_with("provisioning.") {
                    done.push_str("; its accounts stay active until you deactivate them in the app");
                }
                apply_bodyless_change(node, ("DELETE", &section_path(&section)), &wait, &done, &unchanged).await
            }
            SettingsCommand::Test { section, changes, to, user } => {
                let stored = if changes.read_mode() == ReadMode::Nothing {
                    Value::Null
                } else {
                    stored_values(node, &section).await?
                };
                let values = changes.resolve_values(&section, &stored, &mut BTreeMap::new())?;
                test_section(node, &section, &SettingsTestBody { values, to, user }).await
            }
            SettingsCommand::Adopt { sections, options } => adopt_sections(node, sections, &options).await,
            SettingsCommand::Presets => print_presets(node.json),
        }
    }
}

pub(super) fn section_path(section: &str) -> String {
    format!("{PATH}/{}", path_segment(section))
}

/// The values of a section on this node; null for a provider that does not exist yet.
async fn stored_values(node: &RemoteNode, section: &str) -> Result<Value, Failure> {
    let answer = node.raw_response(("GET", &section_path(section)), None).await?;
    if answer.status == 404 {
        return Ok(Value::Null);
    }
    if let Ok(ErrorBody { message, .. }) = serde_json::from_value(answer.body.clone()) {
        return Err(Failure::Failed(message));
    }
    Ok(answer.require_success(&node.origin).map_err(Failure::Failed)?.body["values"].take())
}

async fn save(
    node: &RemoteNode,
    section: &str,
    reads: ReadMode,
    mut values: impl FnMut(&Value) -> Result<BTreeMap<String, Value>, Failure>,
    options: &SaveArgs,
    confirmation: &ConfirmationArgs,
) -> Result<(), Failure> {
    let derive = async |stored: &Value| {
        let values = values(stored)?;
        confirmation.confirm_deletion(node, section, &values).await?;
        Ok(json!(SettingsBody { values, same_users: options.same_users }))
    };
    let applied =
        edit::read_modify_write(node, ("PATCH", &section_path(section)), reads, &options.wait, derive).await;
    let reply =
        applied.map_err(with_same_users_hint)?.report(node, &format!("saved {section}"), UNCHANGED_MESSAGE).await?;
    output::print_warnings(&reply.decode()?);
    Ok(())
}

/// Adds the flag to an error that asks for the API's field `same_users`.
fn with_same_users_hint(failure: Failure) -> Failure {
    match failure {
        Failure::Rejected(error) if error.error == "same_users_required" => {
            Failure::Failed(format!("{}\nto confirm, repeat the command with --same-users", error.message))
        }
        other => other,
    }
}

pub(super) async fn test_section(node: &RemoteNode, section: &str, body: &SettingsTestBody) -> Result<(), Failure> {
    let reply = node.call(("POST", &format!("{}/test", section_path(section))), Some(&json!(body))).await?;
    let result: SettingsTestResult = reply.decode()?;
    if node.json { show::json(&reply.json) } else { output::print_test_result(&result) }?;
    let (failed, all) = (result.nodes.iter().filter(|node| node.status != "passed").count(), result.nodes.len());
    match result.ok {
        true => Ok(()),
        false => Err(Failure::Failed(format!("the test did not pass on {failed} of {all} nodes"))),
    }
}

async fn adopt_sections(node: &RemoteNode, sections: Vec<String>, options: &SaveArgs) -> Result<(), Failure> {
    let body = json!(AdoptBody { sections, same_users: options.same_users });
    let applied = submit_change(node, ("POST", &format!("{PATH}/adopt")), Some(&body), &options.wait).await;
    let applied = applied.map_err(with_same_users_hint)?;
    let SettingsList { sections, .. } = applied.reply.decode()?;
    let names = sections.iter().map(|section| show::printable(&section.section)).collect::<Vec<_>>().join(", ");
    applied
        .report(node, &format!("adopted {names}"), "nothing changed: the cluster already has these values")
        .await?;
    match node.json || names.is_empty() {
        true => Ok(()),
        false => show::line(&format!(
            "Files and environment variables still override the cluster settings. Remove {names} from the \
             configuration of each node, and restart the node."
        )),
    }
}
