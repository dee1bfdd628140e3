//! Commands that manage reusable invitation links, and the invitations of nodes.

use std::time::Duration;

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::invitations::{CreatedInvitation, InvitationBody, InvitationResponse};
use symbolon_api::members::ListedNodeInvitation;
use symbolon_core::admin::INVITATION_PATH;
use symbolon_core::state::UserInvitation;
use symbolon_core::time::Wall;
use symbolon_server::cluster::join;
use symbolon_server::crypto::provider;
use symbolon_server::date::date_time;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, column, field};
use super::{WaitArgs, apply_bodyless_change, fetch_all, replication_note, show_list, submit_change, time_args};
use crate::cli::Failure;

const USER_INVITATIONS: &str = "/api/admin/invitations";
const NODE_INVITATIONS: &str = "/api/admin/members/invitations";

#[derive(Subcommand)]
pub(in crate::cli) enum InvitationCommand {
    /// Create a link with which visitors create their own accounts. The link is shown only once.
    Create {
        /// A note that only administrators see.
        #[arg(default_value = "", hide_default_value = true)]
        description: String,
        /// The number of accounts that the link may create, at most 1000.
        #[arg(long, default_value_t = 1, value_name = "COUNT")]
        uses: u32,
        /// The time until the link expires, such as 12h or 2w, at most 28d.
        #[arg(long, default_value = "7d", value_name = "DURATION", value_parser = time_args::parse_lifetime)]
        expires: Duration,
        /// Add new users to this group. Can be repeated. The administrator and help desk groups are not allowed.
        #[arg(long = "group", value_name = "GROUP")]
        groups: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// List invitation links, with their status and the users who joined.
    List,
    /// Revoke an invitation link. Users who have already joined keep their accounts.
    Revoke {
        /// The invitation's ID, or the link itself.
        invitation: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl InvitationCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            InvitationCommand::Create { description, uses, expires, groups, wait } => {
                let (expires_in_s, groups) = (Some(expires.as_secs()), groups.into_iter().collect());
                let body = json!(InvitationBody { description, expires_in_s, max_uses: Some(uses), groups });
                let applied = submit_change(node, ("POST", USER_INVITATIONS), Some(&body), &wait).await?;
                let CreatedInvitation { id, link, expires } = applied.reply.decode()?;
                if node.json {
                    show::json(&applied.reply.json)?;
                } else {
                    let (id, holders) = (show::printable(&id), replication_note(node, &applied.receipt).await);
                    eprintln!("created invitation {id}{holders}");
                    eprintln!("The link is shown only once. Uses: {uses}. Expires: {}.", format_time(expires));
                    show::line(&show::printable(&link))?;
                }
                applied.replicated
            }
            InvitationCommand::List => list(node).await,
            InvitationCommand::Revoke { invitation, wait } => {
                let secret = invitation.trim().rsplit_once(INVITATION_PATH).map(|(_, secret)| secret);
                revoke(
                    node,
                    USER_INVITATIONS,
                    secret.map(UserInvitation::id_from_secret).as_ref().unwrap_or(&invitation),
                    &wait,
                )
                .await
            }
        }
    }
}

fn format_time(seconds: u64) -> String {
    date_time(Wall(seconds.saturating_mul(1000)))
}

async fn list(node: &RemoteNode) -> Result<(), Failure> {
    let mut invitations = fetch_all::<InvitationResponse>(node, "invitations").await?;
    invitations.sort_by_key(|(invitation, _)| invitation.created);
    for (InvitationResponse { id, excess_uses, .. }, _) in invitations.iter().filter(|(one, _)| one.excess_uses > 0) {
        eprintln!(
            "symbolon: warning: invitation {} exceeded its limit by {excess_uses}, because it was used on several \
             nodes concurrently: review the users who joined",
            show::printable(id)
        );
    }
    if !node.json {
        for (invitation, row) in &mut invitations {
            row["uses"] = format!("{}/{}", invitation.uses, invitation.max_uses).into();
            row["expires"] = format_time(invitation.expires).into();
            row["users"] = invitation.users.iter().map(|user| Value::from(&*user.username)).collect();
        }
    }
    let columns = ["id", "description", "status", "uses", "expires", "groups", "users"].map(field);
    show_list(node, invitations, &columns)
}

async fn revoke(node: &RemoteNode, collection: &str, id: &str, wait: &WaitArgs) -> Result<(), Failure> {
    let (path, done) = (format!("{collection}/{}", path_segment(id)), format!("revoked invitation {id}"));
    apply_bodyless_change(node, ("DELETE", &path), wait, &done, &format!("invitation {id} is already revoked")).await
}

/// `symbolon node invitations`.
pub(super) async fn list_node_invitations(node: &RemoteNode) -> Result<(), Failure> {
    let mut invitations =
        node.call(("GET", NODE_INVITATIONS), None).await?.decode_items::<ListedNodeInvitation>("invitations")?;
    if !node.json {
        invitations.iter_mut().for_each(|(invitation, row)| row["expires"] = format_time(invitation.expires).into());
    }
    let columns =
        [field("id"), column("created on", "created_on"), field("status"), field("expires"), field("joined")];
    show_list(node, invitations, &columns)
}

/// `symbolon node revoke-invitation`, with an ID or with the invitation itself, which is not sent to the node.
pub(super) async fn revoke_node_invitation(
    node: &RemoteNode,
    invitation: &str,
    wait: &WaitArgs,
) -> Result<(), Failure> {
    let id = join::parse_invitation(invitation).map(|(_, invitation)| invitation.id(&provider::production()));
    revoke(node, NODE_INVITATIONS, id.as_deref().unwrap_or(invitation), wait).await
}
