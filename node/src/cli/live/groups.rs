//! Commands that manage groups and their members.

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::groups::{GroupResponse, RoleGroupNames};
use symbolon_api::users::UserResponse;
use symbolon_core::state::{Group, schema_of};

use super::connection::{RemoteNode, path_segment};
use super::fields::FieldSchema;
use super::show::{self, column, field};
use super::{WaitArgs, apply_change, edit, fetch_all, fetch_all_at, fields, names, submit_change};
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum GroupCommand {
    /// List all groups.
    List,
    /// Show a group and its members.
    Show {
        /// The group name.
        name: String,
    },
    /// List the members of a group.
    Members {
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
    /// Change the name under which a group is shown.
    ///
    /// Memberships and access rules continue to apply. Apps keep receiving the original name, unless they have
    /// current_names=true.
    Rename {
        /// The group name.
        name: String,
        /// The new group name.
        new_name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Add users to a group.
    #[command(name = "add-member")]
    Join {
        #[command(flatten)]
        members: MemberArgs,
    },
    /// Remove users from a group.
    #[command(name = "remove-member")]
    Leave(MemberArgs),
    /// Show or change the groups that confer roles on all nodes.
    Roles {
        /// The group whose members are administrators.
        #[arg(long, value_name = "GROUP")]
        admin_group: Option<String>,
        /// The group whose members form the help desk. An empty name disables the role.
        #[arg(long, value_name = "GROUP")]
        helper_group: Option<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Delete a group, and remove it from all access rules.
    Delete {
        /// The group name.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

#[derive(clap::Args)]
pub(in crate::cli) struct MemberArgs {
    /// The group name.
    group: String,
    /// The usernames.
    #[arg(required = true, value_name = "USER")]
    users: Vec<String>,
    #[command(flatten)]
    wait: WaitArgs,
}

/// The fields of a group.
pub(in crate::cli) fn known_fields() -> FieldSchema {
    FieldSchema::from_schema(&schema_of::<Group>(), &[])
}

impl GroupCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            GroupCommand::List => {
                let groups = fetch_all::<GroupResponse>(node, "groups").await?;
                names::show_list(node, groups, &[field("name"), field("description")])
            }
            GroupCommand::Show { name } => {
                let mut group = node.call(("GET", &group_path(&name)), None).await?;
                group.decode::<GroupResponse>()?;
                let name_of =
                    |user: UserResponse| user.current_username.filter(|_| !node.json).unwrap_or(user.username);
                group.json["members"] =
                    fetch_members(node, &name).await?.into_iter().map(|(user, _)| name_of(user)).collect();
                if node.json { show::json(&group.json) } else { show::fields(&group.json) }
            }
            GroupCommand::Members { name } => {
                let columns = [column("user", "username"), field("name"), field("email"), field("disabled")];
                names::show_list(node, fetch_members(node, &name).await?, &columns)
            }
            GroupCommand::Add { name, fields, wait } => {
                let body = || known_fields().parse_new(&fields).map(Into::into);
                edit::create_object(node, &group_path(&name), body, &wait, &format!("group {name}")).await
            }
            GroupCommand::Set { name, fields, wait } => {
                edit::update_object(
                    node,
                    &group_path(&name),
                    &known_fields().read(&fields)?,
                    &wait,
                    &format!("group {name}"),
                )
                .await
            }
            GroupCommand::Rename { name, new_name, wait } => {
                names::rename(node, &group_path(&name), &format!("group {name}"), new_name, &wait).await
            }
            GroupCommand::Join { members } => members.run(node, true).await,
            GroupCommand::Leave(args) => args.run(node, false).await,
            GroupCommand::Roles { admin_group, helper_group, wait } => {
                let path = "/api/admin/role-groups";
                let current = node.call(("GET", path), None).await?;
                if admin_group.is_none() && helper_group.is_none() {
                    return if node.json { show::json(&current.json) } else { show::fields(&current.json) };
                }
                let body = json!(RoleGroupNames { admin_group, helper_group });
                apply_change(node, ("PUT", path), Some(&body), &wait, "saved the role groups").await.map(drop)
            }
            GroupCommand::Delete { name, wait } => {
                let done = format!("deleted group {name}");
                apply_change(node, ("DELETE", &group_path(&name)), None, &wait, &done).await.map(drop)
            }
        }
    }
}

fn group_path(name: &str) -> String {
    format!("/api/admin/groups/{}", path_segment(name))
}

/// Fetches all members of a group.
async fn fetch_members(node: &RemoteNode, group: &str) -> Result<Vec<(UserResponse, Value)>, Failure> {
    fetch_all_at(node, &format!("{}/members", group_path(group)), "members").await
}

impl MemberArgs {
    /// Adds or removes each user. A failure for one user does not keep the others from being changed.
    async fn run(&self, node: &RemoteNode, belongs: bool) -> Result<(), Failure> {
        let MemberArgs { group, users, wait } = self;
        let (mut receipts, mut errors, mut replicated) = (Vec::new(), Vec::new(), Ok(()));
        for user in users {
            let (method, done, unchanged) = match belongs {
                true => ("PUT", "is now", "is already"),
                false => ("DELETE", "is no longer", "is not"),
            };
            let path = format!("/api/admin/users/{}/groups/{}", path_segment(user), path_segment(group));
            let mut applied = match submit_change(node, (method, &path), None, wait).await {
                Err(failure @ (Failure::Rejected(_) | Failure::Failed(_))) => {
                    errors.push(failure.message().to_owned());
                    continue;
                }
                applied => applied?,
            };
            if !node.json {
                let unchanged = format!("nothing changed: {user} {unchanged} a member of {group}");
                applied.summarize(node, &format!("{user} {done} a member of {group}"), &unchanged).await?;
            }
            if users.len() > 1 {
                applied.reply.json["username"] = json!(user);
            }
            receipts.push(applied.reply.json);
            replicated = replicated.and(applied.replicated);
        }
        if node.json && users.len() > 1 {
            show::json(&receipts.into())?;
        } else if node.json {
            receipts.first().map_or(Ok(()), show::json)?;
        }
        errors.dedup();
        if errors.is_empty() { replicated } else { Err(Failure::Failed(errors.join("\n"))) }
    }
}
