//! Signing keys, by command.

use clap::Subcommand;

use super::reach::{RemoteNode, segment};
use super::show::{self, field};
use super::{WaitArgs, change, list};
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum KeyCommand {
    /// List the signing keys of all nodes.
    List,
    /// Show one signing key.
    Show {
        /// Its kid.
        kid: String,
    },
    /// Let the asked node take another signing key. The current one goes on until caches know the new one.
    Rotate(WaitArgs),
    /// Withdraw a signing key of any node at once: all its tokens are void.
    Withdraw {
        /// Its kid.
        kid: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl KeyCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            KeyCommand::List => {
                list(node, "/api/admin/keys", "keys", &[field("kid"), field("stage"), field("owner")]).await
            }
            KeyCommand::Show { kid } => {
                let all = node.ask(("GET", "/api/admin/keys"), None).await?;
                let all = all["keys"].as_array().cloned().unwrap_or_default();
                let unknown = || Failure::Failed(format!("there is no key {kid:?}"));
                let key = all.iter().find(|key| key["kid"] == *kid).ok_or_else(unknown)?;
                if node.json { show::json(key) } else { show::fields(key) }
            }
            KeyCommand::Rotate(wait) => {
                let done = "another signing key is published";
                change(node, ("POST", "/api/admin/keys/rotate"), None, &wait, done).await.map(drop)
            }
            KeyCommand::Withdraw { kid, wait } => {
                let path = format!("/api/admin/keys/{}", segment(&kid));
                change(node, ("DELETE", &path), None, &wait, "withdrew the key").await.map(drop)
            }
        }
    }
}
