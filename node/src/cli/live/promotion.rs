//! Warns before a user with exposed credentials is added to a role group, which accepts those credentials.

use std::io::{IsTerminal, stdin};

use super::connection::RemoteNode;
use super::{names, show};
use crate::cli::{Failure, confirm};

#[derive(clap::Args)]
pub(in crate::cli) struct PromotionArgs {
    /// Do not ask before giving a role to a user with exposed credentials. The command asks only if standard input is
    /// a terminal.
    #[arg(long, short)]
    yes: bool,
}

impl PromotionArgs {
    /// Fails if one of the groups would give a role to exposed credentials, and the operator declines. `path` is the
    /// user's route.
    pub(super) async fn confirm(&self, node: &RemoteNode, path: &str, groups: &[String]) -> Result<(), Failure> {
        // The change itself reports an unknown user.
        let user = node.raw_response(("GET", path), None).await?.body;
        if user["exposed_credentials"] != true {
            return Ok(());
        }
        let roles = node.call(("GET", "/api/admin/role-groups"), None).await?.json;
        let roles = ["admin_group", "helper_group"].map(|role| roles[role].as_str().filter(|it| !it.is_empty()));
        let roles = Vec::from_iter(roles.into_iter().flatten().map(str::to_owned));
        let roles = names::group_keys(node, &roles, &[]).await?;
        if !names::group_keys(node, groups, &roles).await?.iter().any(|group| roles.contains(group)) {
            return Ok(());
        }
        let name = user["current_username"].as_str().or(user["username"].as_str()).unwrap_or_default();
        eprintln!(
            "symbolon: warning: the help desk or a restricted API token could have chosen the credentials of {}, and \
             this gives them a role. To replace them first, run `symbolon user reset` on a node's host",
            show::printable(name)
        );
        match self.yes || !stdin().is_terminal() || confirm::prompt_yes_no("Accept these credentials?")? {
            true => Ok(()),
            false => Err(Failure::Failed("canceled; nothing was changed".into())),
        }
    }
}
