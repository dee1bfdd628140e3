//! Commands that manage groups and their members.

use clap::Subcommand;
use symbolon_api::groups::GroupResponse;
use symbolon_core::state::{Group, schema_of};

use super::fields::Fields;
use super::reach::{RemoteNode, segment};
use super::show::field;
use super::{WaitArgs, change, check_free, fields, list, one};
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum GroupCommand {
    /// List all groups.
    List,
    /// Show a group.
    Show {
        /// The group name.
        name: String,
    },
    /// Add a group.
    Add {
        /// The group name.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Change a group's fields, creating the group if it does not exist.
    Set {
        /// The group name.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Add a user to a group.
    #[command(name = "add-member", alias = "join")]
    Join {
        /// The group name.
        #[arg(value_name = "GROUP")]
        name: String,
        /// The username.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Remove a user from a group.
    #[command(name = "remove-member", alias = "leave")]
    Leave {
        /// The group name.
        #[arg(value_name = "GROUP")]
        name: String,
        /// The username.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Delete a group.
    Delete {
        /// The group name.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

/// The fields of a group.
pub(in crate::cli) fn known_fields() -> Fields {
    Fields::in_schema(&schema_of::<Group>(), &[])
}

impl GroupCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let path = |name: &str| format!("/api/admin/groups/{}", segment(name));
        let member = |name: &str, user: &str| format!("/api/admin/users/{}/groups/{}", segment(user), segment(name));
        match self {
            GroupCommand::List => list::<GroupResponse>(node, "groups", &[field("name"), field("description")]).await,
            GroupCommand::Show { name } => one::<GroupResponse>(node, &path(&name)).await,
            GroupCommand::Add { name, fields, wait } => {
                check_free(node, &path(&name), &format!("group {name}")).await?;
                let body = known_fields().new_one(&fields)?.into();
                let done = format!("added group {name}");
                change(node, ("PUT", &path(&name)), Some(&body), &wait, &done).await.map(drop)
            }
            GroupCommand::Set { name, fields, wait } => {
                let body = known_fields().change(node, &path(&name), &fields).await?.into();
                let done = format!("saved group {name}");
                change(node, ("PUT", &path(&name)), Some(&body), &wait, &done).await.map(drop)
            }
            GroupCommand::Join { name, user, wait } => {
                let done = format!("{user} is now a member of {name}");
                change(node, ("PUT", &member(&name, &user)), None, &wait, &done).await.map(drop)
            }
            GroupCommand::Leave { name, user, wait } => {
                let done = format!("{user} is no longer a member of {name}");
                change(node, ("DELETE", &member(&name, &user)), None, &wait, &done).await.map(drop)
            }
            GroupCommand::Delete { name, wait } => {
                let done = format!("deleted group {name}");
                change(node, ("DELETE", &path(&name)), None, &wait, &done).await.map(drop)
            }
        }
    }
}
