//! `symbolon user app-passwords`, which lists and revokes a user's app passwords.

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::app_passwords::{AppPasswordInfo, AppPasswordList};
use symbolon_core::login::is_app_password;
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, field};
use super::{WaitArgs, apply_change};
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum AppPasswordCommand {
    /// List a user's app passwords with their app, status and expiry.
    List {
        /// The username.
        user: String,
    },
    /// Revoke one or all of a user's app passwords permanently.
    Revoke {
        /// The username.
        user: String,
        /// The password's ID, as shown by `symbolon user app-passwords list`.
        #[arg(required_unless_present = "all")]
        id: Option<String>,
        /// Revoke all of the user's app passwords.
        #[arg(long, conflicts_with = "id")]
        all: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl AppPasswordCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let path = |user: &str| format!("/api/admin/users/{}/app-passwords", path_segment(user));
        match self {
            AppPasswordCommand::List { user } => {
                let reply = node.call(("GET", &path(&user)), None).await?;
                let AppPasswordList { app_passwords } = reply.decode()?;
                if node.json {
                    return show::json(&reply.json["app_passwords"]);
                }
                let rows: Vec<Value> = app_passwords.iter().map(table_row).collect();
                show::table(&["id", "name", "app", "status", "created", "expires"].map(field), &rows)
            }
            // A URL may be logged, so it must not contain a password.
            AppPasswordCommand::Revoke { id: Some(id), .. } if id.is_empty() || is_app_password(&id) => {
                Err(Failure::Usage("expected an ID from `symbolon user app-passwords list`".into()))
            }
            AppPasswordCommand::Revoke { user, id, wait, .. } => {
                let (path, done) = match id {
                    Some(id) => {
                        (format!("{}/{}", path(&user), path_segment(&id)), "revoked the app password".to_owned())
                    }
                    None => (path(&user), format!("revoked all app passwords of {user}")),
                };
                apply_change(node, ("DELETE", &path), None, &wait, &done).await.map(drop)
            }
        }
    }
}

fn table_row(password: &AppPasswordInfo) -> Value {
    let date = |seconds| date_time(Wall::from_seconds(seconds));
    json!({
        "id": password.id,
        "name": password.name,
        "app": password.client_id,
        "status": password.status,
        "created": date(password.created),
        "expires": password.expires.map_or_else(|| "never".to_owned(), date),
    })
}
