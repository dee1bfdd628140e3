//! The commands that create, list, revoke and transfer API tokens.

use std::time::Duration;

use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::api_tokens::{ApiTokenInfo, CreatedApiToken, NewApiToken, NewOwner};
use symbolon_core::admin::{API_TOKEN_PREFIX, api_token_id};
use symbolon_core::state::{TokenGrant, TokenRole, TokenStatus};
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, field};
use super::{WaitArgs, apply_bodyless_change, apply_change, fetch_all, submit_change, time_args};
use crate::cli::Failure;

const PATH: &str = "/api/admin/tokens";

#[derive(Subcommand)]
pub(in crate::cli) enum TokenCommand {
    /// Create an API token. It is shown only once.
    Create(CreateTokenArgs),
    /// List API tokens with their owner, role, expiry and status.
    List,
    /// Revoke an API token permanently.
    Revoke {
        /// The token's name or ID.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Transfer an API token to another owner. The token itself does not change.
    Transfer {
        /// The token's name or ID.
        name: String,
        /// The new owner's username.
        owner: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

#[derive(clap::Args)]
pub(in crate::cli) struct CreateTokenArgs {
    /// The name that identifies the token in lists and in the audit log.
    name: String,
    /// The token's role.
    #[arg(long, value_parser = TokenRole::ALL.map(TokenRole::name))]
    role: String,
    /// A privilege beyond the admin role. Can be repeated.
    #[arg(long, value_delimiter = ',', value_parser = TokenGrant::ALL.map(TokenGrant::name))]
    grant: Vec<String>,
    /// The token's lifetime, such as 12h or 30d, from 1m to 366d. Defaults to 90d.
    #[arg(long, value_name = "DURATION", value_parser = time_args::parse_lifetime)]
    expires_in: Option<Duration>,
    /// The user who owns the token. Required on a node's host; with --url, defaults to the signed-in user.
    #[arg(long, value_name = "USER")]
    owner: Option<String>,
    #[command(flatten)]
    wait: WaitArgs,
}

impl TokenCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            TokenCommand::Create(creation) => creation.run(node).await,
            TokenCommand::List => list(node).await,
            TokenCommand::Revoke { name, wait } => {
                let path = resolve_token_path(node, &name).await?;
                apply_bodyless_change(
                    node,
                    ("DELETE", &path),
                    &wait,
                    "revoked the API token",
                    "it is already revoked",
                )
                .await
            }
            TokenCommand::Transfer { name, owner, wait } => {
                let (path, body) =
                    (format!("{}/owner", resolve_token_path(node, &name).await?), json!(NewOwner { owner }));
                apply_change(node, ("PUT", &path), Some(&body), &wait, "transferred the API token").await.map(drop)
            }
        }
    }
}

impl CreateTokenArgs {
    async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let CreateTokenArgs { name, role, grant, expires_in, owner, wait } = self;
        let expires_in = expires_in.map(|lifetime| lifetime.as_secs());
        let body = json!(NewApiToken { name, role, grants: grant, expires_in, owner });
        create(node, PATH, &body, &wait).await
    }
}

/// Creates a token, and prints it.
pub(super) async fn create(node: &RemoteNode, path: &str, body: &Value, wait: &WaitArgs) -> Result<(), Failure> {
    if body["owner"].is_null() && node.local_identity().is_some() {
        let why = "--owner is required on a node's host: name the user who is responsible for the token";
        return Err(Failure::Usage(why.into()));
    }
    let applied = submit_change(node, ("POST", path), Some(body), wait).await?;
    if node.json {
        show::json(&applied.reply.json)?;
    } else {
        let CreatedApiToken { token, info } = applied.reply.decode()?;
        // Standard output has only the token, so that a script can capture it.
        eprintln!(
            "symbolon: created API token {} ({}), which expires on {}. It is shown only once.",
            show::printable(&info.name),
            show::printable(&info.id),
            format_expiry(&info)
        );
        show::line(&show::printable(&token))?;
    }
    applied.replicated
}

fn format_expiry(token: &ApiTokenInfo) -> String {
    date_time(Wall::from_seconds(token.expires))
}

async fn list(node: &RemoteNode) -> Result<(), Failure> {
    let mut tokens = fetch_all::<ApiTokenInfo>(node, "tokens").await?;
    tokens.sort_by(|(one, _), (other, _)| (&one.name, one.created).cmp(&(&other.name, other.created)));
    if node.json {
        return show::json(&tokens.into_iter().map(|(_, json)| json).collect());
    }
    let rows = tokens.into_iter().map(|(token, mut row)| {
        row["expires"] = format_expiry(&token).into();
        row
    });
    show::table(
        &["name", "id", "owner", "role", "status", "expires", "grants", "creator"].map(field),
        &rows.collect::<Vec<_>>(),
    )
}

/// The path of the token with this ID or name. A name refers to the active token that has it, or else to the newest.
async fn resolve_token_path(node: &RemoteNode, name: &str) -> Result<String, Failure> {
    let name = match api_token_id(name) {
        Some(id) => id,
        None if name.starts_with(API_TOKEN_PREFIX) => "",
        None => name,
    };
    let tokens = fetch_all::<ApiTokenInfo>(node, "tokens").await?;
    let named = || tokens.iter().map(|(token, _)| token).filter(|token| token.id == name || token.name == name);
    let active: Vec<&ApiTokenInfo> = named().filter(|token| token.status == TokenStatus::Active.name()).collect();
    if active.len() > 1 {
        let why = format!("several active API tokens are named {name:?}: use an ID from `symbolon token list`");
        return Err(Failure::Failed(why));
    }
    let token = active.first().copied().or_else(|| named().max_by_key(|token| token.created));
    let unknown = || Failure::Failed(format!("API token {name:?} not found: see `symbolon token list`"));
    Ok(format!("{PATH}/{}", path_segment(&token.ok_or_else(unknown)?.id)))
}
