//! Signing keys, by command.

use clap::Subcommand;
use symbolon_api::keys::SigningKeyInfo;

use super::reach::{RemoteNode, segment};
use super::show::{self, field};
use super::{WaitArgs, change, list};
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
                let all = node.ask(("GET", "/api/admin/keys"), None).await?.items::<SigningKeyInfo>("keys")?;
                let unknown = || Failure::Failed(format!("signing key {kid:?} not found: see `symbolon key list`"));
                let (_, key) = all.iter().find(|(key, _)| key.kid == kid).ok_or_else(unknown)?;
                if node.json { show::json(key) } else { show::fields(key) }
            }
            KeyCommand::Rotate(wait) => {
                let done = "published a new signing key";
                change(node, ("POST", "/api/admin/keys/rotate"), None, &wait, done).await.map(drop)
            }
            KeyCommand::Withdraw { kid, wait } => {
                let path = format!("/api/admin/keys/{}", segment(&kid));
                change(node, ("DELETE", &path), None, &wait, "revoked the signing key").await.map(drop)
            }
        }
    }
}
