//! `symbolon key`: lists, rotates and revokes signing keys.

use clap::Subcommand;
use symbolon_api::clients::ClientResponse;
use symbolon_api::keys::SigningKeyInfo;
use symbolon_recipes::key_cache::{self, CachingApp};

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
        #[arg(allow_hyphen_values = true)]
        kid: String,
    },
    /// Rotate this node's signing key.
    ///
    /// Publishes a new key, or expedites a scheduled one. It signs once it has been published for
    /// `tokens.jwks_max_age_s`. The command names the apps that are known to cache keys for longer.
    Rotate(WaitArgs),
    /// Revoke a signing key of any node. All tokens signed with the key immediately become invalid.
    Withdraw {
        /// The key ID (`kid`).
        #[arg(allow_hyphen_values = true)]
        kid: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl KeyCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            KeyCommand::List => {
                list::<SigningKeyInfo>(node, "keys", &[field("kid"), field("stage"), field("owner"), field("alg")])
                    .await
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
                warn_of_key_caches(node, "a manual rotation does not wait for all apps").await;
                applied.report(node, "started a key rotation", pending).await.map(drop)
            }
            KeyCommand::Withdraw { kid, wait } => {
                let path = format!("/api/admin/keys/{}", path_segment(&kid));
                let successor = find_successor(node, &kid).await;
                apply_change(node, ("DELETE", &path), None, &wait, "revoked the signing key").await?;

                if let Some(successor) = successor {
                    eprintln!(
                        "symbolon: warning: an existing key of the same node takes over. If it may have leaked too, \
                         run `symbolon key withdraw {}`.",
                        show::printable(&successor)
                    );
                }
                warn_of_key_caches(node, "a revoked key that was active is replaced at once").await;
                Ok(())
            }
        }
    }
}

/// The ID of the upcoming key that would replace this active key. A failed request must not prevent a revocation, so
/// it yields `None`.
async fn find_successor(node: &RemoteNode, kid: &str) -> Option<String> {
    let keys = fetch_all::<SigningKeyInfo>(node, "keys").await.ok()?;
    let (active, _) = keys.iter().find(|(key, _)| key.kid == kid && key.stage == "active")?;
    let (successor, _) =
        keys.iter().find(|(key, _)| key.stage == "upcoming" && key.owner == active.owner && key.alg == active.alg)?;
    Some(successor.kid.clone())
}

/// Names the apps that may reject new signing keys, on standard error. A failed request yields no warning, so that it
/// fails no command.
pub(super) async fn warn_of_key_caches(node: &RemoteNode, cause: &str) {
    let clients = fetch_all::<ClientResponse>(node, "clients").await.unwrap_or_default();
    let apps =
        clients.iter().filter_map(|(client, _)| CachingApp::from_client(&client.client_id, client.recipe.as_ref()?));

    let lines = key_cache::warnings(&Vec::from_iter(apps));
    if !lines.is_empty() {
        eprintln!("symbolon: warning: {cause}. See docs/operate/keys.md.");
    }
    for line in lines {
        eprintln!("  {}", show::printable(&line));
    }
}
