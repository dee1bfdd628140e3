//! `symbolon key`: lists, rotates and revokes signing keys.

use clap::Subcommand;
use symbolon_api::keys::SigningKeyInfo;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, field};
use super::{WaitArgs, apply_change, fetch_all, list, submit_change};
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum KeyCommand {
    /// List the signing keys of all nodes.
    List,
    /// Show a signing key.
    Show {
        /// The key ID (`kid`).
        kid: String,
    },
    /// Rotate this node's signing key.
    ///
    /// The new key is published immediately. The current key keeps signing until cached key sets have expired.
    Rotate(WaitArgs),
    /// Revoke a signing key of any node. All tokens signed with the key immediately become invalid.
    Withdraw {
        /// The key ID (`kid`).
        kid: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl KeyCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            KeyCommand::List => {
                list::<SigningKeyInfo>(node, "keys", &[field("kid"), field("stage"), field("owner")]).await
            }
            KeyCommand::Show { kid } => {
                let all = fetch_all::<SigningKeyInfo>(node, "keys").await?;
                let unknown = || Failure::Failed(format!("signing key {kid:?} not found: see `symbolon key list`"));
                let (_, key) = all.iter().find(|(key, _)| key.kid == kid).ok_or_else(unknown)?;
                if node.json { show::json(key) } else { show::fields(key) }
            }
            KeyCommand::Rotate(wait) => {
                let applied = submit_change(node, ("POST", "/api/admin/keys/rotate"), None, &wait).await?;
                let pending = "a key rotation is in progress: see `symbolon key list`";
                applied.report(node, "published a new signing key", pending).await.map(drop)
            }
            KeyCommand::Withdraw { kid, wait } => {
                let path = format!("/api/admin/keys/{}", path_segment(&kid));
                apply_change(node, ("DELETE", &path), None, &wait, "revoked the signing key").await.map(drop)
            }
        }
    }
}
