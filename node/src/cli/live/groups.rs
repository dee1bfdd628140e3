//! Commands that manage groups and their members.

use clap::Subcommand;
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
    /// Show one group.
    Show {
        /// Its name.
        name: String,
    },
    /// Add a group.
    Add {
        /// Its name.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Change fields of a group, or add it.
    Set {
        /// Its name.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Take a user into a group.
    Join {
        /// The group.
        name: String,
        /// The login name.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Take a user out of a group.
    Leave {
        /// The group.
        name: String,
        /// The login name.
        user: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Delete a group.
    Delete {
        /// Its name.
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
            GroupCommand::List => {
                list(node, "/api/admin/groups", "groups", &[field("name"), field("description")]).await
            }
            GroupCommand::Show { name } => one(node, &path(&name)).await,
            GroupCommand::Add { name, fields, wait } => {
                check_free(node, &path(&name), &format!("group {name}")).await?;
                let body = known_fields().new_one(&fields)?.into();
                let done = format!("added group {name}");
                change(node, ("PUT", &path(&name)), Some(&body), &wait, &done).await.map(drop)
            }
            GroupCommand::Set { name, fields, wait } => {
                let body = known_fields().change(node, &path(&name), &fields).await?;
                let done = format!("set group {name}");
                change(node, ("PUT", &path(&name)), Some(&body), &wait, &done).await.map(drop)
            }
            GroupCommand::Join { name, user, wait } => {
                let done = format!("{user} belongs to {name}");
                change(node, ("PUT", &member(&name, &user)), None, &wait, &done).await.map(drop)
            }
            GroupCommand::Leave { name, user, wait } => {
                let done = format!("{user} does not belong to {name}");
                change(node, ("DELETE", &member(&name, &user)), None, &wait, &done).await.map(drop)
            }
            GroupCommand::Delete { name, wait } => {
                let done = format!("deleted group {name}");
                change(node, ("DELETE", &path(&name)), None, &wait, &done).await.map(drop)
            }
        }
    }
}
