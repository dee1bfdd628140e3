//! The commands that list SCIM sources, create their tokens and link their users.

use std::time::Duration;

use clap::Subcommand;
use serde_json::json;
use symbolon_api::scim::{NewScimToken, ScimLink, ScimSourceInfo};

use super::connection::{RemoteNode, path_segment};
use super::show::{self, field};
use super::{WaitArgs, api_tokens, apply_change, fetch_all_at, time_args};
use crate::cli::Failure;

const PATH: &str = "/api/admin/scim-sources";

#[derive(Subcommand)]
pub(in crate::cli) enum ScimCommand {
    /// List the sources with their URL and their numbers of users, groups and active tokens.
    List,
    /// Create a source's token. It is shown only once; `symbolon token` lists, revokes and transfers it.
    Token {
        /// The source's name.
        source: String,
        /// The name that identifies the token in lists and in the audit log. Defaults to scim-SOURCE.
        #[arg(long)]
        name: Option<String>,
        /// The token's lifetime, such as 12h or 30d, from 1m to 366d. Defaults to 366d.
        #[arg(long, value_name = "DURATION", value_parser = time_args::parse_lifetime)]
        expires_in: Option<Duration>,
        /// The administrator who owns the token. Required on a node's host; with --url, defaults to the signed-in user.
        #[arg(long, value_name = "USER")]
        owner: Option<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Let a source take over an existing user. This applies when the source next tries to create that user.
    Link {
        /// The source's name.
        source: String,
        /// The userName that the source sends.
        user_name: String,
        /// The existing user, whom the source can then rename, disable and delete.
        #[arg(required_unless_present = "separate")]
        user: Option<String>,
        /// Let the source create a separate user instead.
        #[arg(long, conflicts_with = "user")]
        separate: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl ScimCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            ScimCommand::List => {
                let sources = fetch_all_at::<ScimSourceInfo>(node, PATH, "sources").await?;
                let rows = Vec::from_iter(sources.into_iter().map(|(_, row)| row));
                if node.json {
                    return show::json(&rows.into());
                }
                show::table(
                    &["name", "provider", "users", "groups", "tokens", "needs_token", "paused", "url"].map(field),
                    &rows,
                )
            }
            ScimCommand::Token { source, name, expires_in, owner, wait } => {
                let body = json!(NewScimToken { name, expires_in: expires_in.map(|it| it.as_secs()), owner });
                api_tokens::create(node, &format!("{PATH}/{}/tokens", path_segment(&source)), &body, &wait).await
            }
            ScimCommand::Link { source, user_name, user, wait, .. } => {
                let (path, body) =
                    (format!("{PATH}/{}/links", path_segment(&source)), json!(ScimLink { user_name, user }));
                let done = "recorded the decision, which applies when the source repeats its request";
                apply_change(node, ("POST", &path), Some(&body), &wait, done).await.map(drop)
            }
        }
    }
}
