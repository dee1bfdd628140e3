//! The script for a node that is partitioned from its peers. The node may report that it is unavailable, but must not
//! reject a client that only its peers know. An unknown user is rejected like a wrong password.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, new_client};
use symbolon_core::login::LogIn;
use symbolon_core::oauth::Authorization;

use super::accounts::new_user;
use super::authorization::authorization_params;
use super::request::Request;
use super::*;

const SECRET: &str = "a-secret-that-an-administrator-gave";

impl ScriptRunner {
    /// Isolates this node, adds a user and a client at a peer, and sends a request for one of them to this node. After
    /// the node has rejoined, it must accept both.
    pub(crate) async fn query_isolated_node(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        self.replica.await_agreement().await;
        self.replica.isolate();
        let name = format!("late{}", self.ledger.script_count);
        let given = ClientOptions {
            id: Some(name.clone()),
            secret: Some(SECRET.to_owned().into()),
            ..ClientOptions::default()
        };
        self.replica.spawn_at_peer(CreateClientWithOptions(new_client(&App::Wiki.profile())?, given));
        self.replica.spawn_at_peer(new_user(&name, SECRET, json!({})));
        let token = Request::default().with("grant_type", "client_credentials");
        let token = token.with("client_id", &name).with("client_secret", SECRET);
        let log_in = || LogIn { username: name.clone(), password: SECRET.to_owned().into() };
        let visit = authorization_params(&name, &App::Wiki.url("back"), "openid").query();
        let kind = self.random_below(3);
        let request = ["a sign-in", "an authorization request", "a token request"][kind as usize];
        self.retitle(
            Task::CutOff,
            format!("{name}, created on a peer, sends {request} to this node during and after a partition"),
        );
        let is_rejected = match kind {
            0 => {
                let is_refused = matches!(self.replica.request(log_in()).await, Ok(Err(_)));
                ensure!(is_refused, "an isolated node does not refuse the sign-in of an unknown user");
                false
            }
            1 => matches!(self.open_authorization(&visit, None).await, Ok(Authorization::Broken { .. })),
            _ => matches!(self.token_status(&token).await, Ok(status) if status != 200 && status != 503),
        };
        ensure!(!is_rejected, "an isolated node rejects {name}, which exists on a peer, instead of returning 503");
        self.replica.rejoin().await;
        self.request(log_in()).await?;
        self.request_tokens(&token).await.map(drop)
    }
}
