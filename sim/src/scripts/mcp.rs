//! The operation in which MCP clients get tokens for MCP servers, and lose them in each documented way.

use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, EditClient, Register, SetDenial, new_client,
};
use symbolon_core::oauth::{Authorization, GrantConsent, Introspect, RevokeConsent};

use super::authorization::{authorization_params, response_param};
use super::keys::unverified_claims;
use super::request::Request;
use super::sessions::BrowserSession;
use super::*;

const DOCUMENT_URL: &str = "https://agent.example/client.json";
/// A copy of the document at another URL.
const DOCUMENT_COPY_URL: &str = "https://copy.example/client.json";
const REDIRECT_URI: &str = "https://agent.example/back";
const IDLE_S: u64 = 15 * DAY_S;

/// The response of the web servers that publish client ID metadata documents.
pub(crate) fn client_document(url: &str) -> Option<Arc<str>> {
    let document = json!({ "client_id": DOCUMENT_URL, "client_name": "Agent", "redirect_uris": [REDIRECT_URI] });
    [DOCUMENT_URL, DOCUMENT_COPY_URL].contains(&url).then(|| document.to_string().into())
}

#[derive(Clone, Copy)]
enum RevocationCause {
    Denial,
    Rule,
    Block,
    Consent,
    Deletion,
    /// The tokens stay in the ledger, where later operations end them.
    Later,
}

/// An MCP server. Each has its own app, so that no later operation changes its rule.
#[derive(Clone)]
struct Server {
    id: String,
    url: String,
    secret: String,
}

impl ScriptRunner {
    pub(crate) async fn use_mcp(&mut self) -> Result<()> {
        let Some(browser) = self.signed_in_browser().await? else { return self.blocked() };
        if self.ledger.unmet_reason(Precondition::MeetsPolicy(self.who, browser.factors)).is_some() {
            return self.skip("PERSON lacks the second factor that a policy requires");
        }
        let endings = [
            RevocationCause::Denial,
            RevocationCause::Rule,
            RevocationCause::Block,
            RevocationCause::Consent,
            RevocationCause::Deletion,
            RevocationCause::Later,
        ];
        for (place, ending) in endings.into_iter().enumerate() {
            let server = self.add_mcp_server(place).await?;
            let client = match ending {
                // Revoking consent ends a client's access to all servers, so this client is used for nothing else.
                RevocationCause::Consent => self.register_mcp_client("Revoked").await?,
                RevocationCause::Deletion | RevocationCause::Later if self.once_in(2) => {
                    self.register_mcp_client("Editor").await?
                }
                _ => DOCUMENT_URL.to_owned(),
            };
            let tracked = self.connect_mcp(&browser, &server, &client).await?;
            if let Some(why) = self.revoke_mcp_access(ending, &server, &client).await? {
                tracked
                    .into_iter()
                    .for_each(|number| self.ledger.revoke_dependents(Dependency::Credential(number), why));
                self.ledger.present_just_revoked(&self.probe())?;
            }
        }
        Ok(())
    }

    async fn add_mcp_server(&self, place: usize) -> Result<Server> {
        let id = format!("mcp{}-{place}", self.ledger.script_count);
        let url = format!("https://{id}.example/mcp");
        let client = new_client(&json!({ "client_name": id, "mcp_resource": url, "scope": "ask act" }))?;
        let created = self
            .request(CreateClientWithOptions(
                client,
                ClientOptions { id: Some(id.clone()), ..ClientOptions::default() },
            ))
            .await?;
        Ok(Server { id, url, secret: created.secret.context("an MCP server has no secret")?.to_string() })
    }

    async fn register_mcp_client(&self, name: &str) -> Result<String> {
        let metadata =
            json!({ "client_name": name, "redirect_uris": [REDIRECT_URI], "grant_types": ["client_credentials"] });
        let answer = match self.replica.http() {
            Some(node) => node.register_without_token(&metadata).await?,
            None => self.request(Register::new(metadata, None)).await?,
        };
        let id = answer["client_id"].as_str().context("the registration has no client ID")?;
        let own = Request::default().with("client_id", id).with("grant_type", "client_credentials");
        ensure!(!self.probe().issues_tokens(&own), "an MCP client received service tokens");
        Ok(id.to_owned())
    }

    /// Gets and refreshes tokens. Returns the ledger's numbers of the latest access token and refresh token.
    async fn connect_mcp(&mut self, browser: &BrowserSession, server: &Server, client: &str) -> Result<[usize; 2]> {
        let is_offline = self.once_in(2);
        let scope = if is_offline { "ask offline_access" } else { "ask" };
        let request = authorization_params(client, REDIRECT_URI, &format!("openid {scope}"))
            .with("resource", format!("{}/", server.url));
        for (flaw, request) in [
            ("for an unregistered resource", request.with("resource", ISSUER)),
            ("without PKCE", request.without("code_challenge").without("code_challenge_method")),
            ("with an unlisted redirect URI", request.with("redirect_uri", "https://evil.example/back")),
            ("with another client's document", request.with("client_id", DOCUMENT_COPY_URL)),
        ] {
            let answer = self.probe().visit_authorize(&request.query(), browser);
            ensure!(matches!(answer, Authorization::Broken { .. }), "an MCP request {flaw} is accepted");
        }
        let Authorization::Consent(page) = self.open_authorization(&request.query(), Some(browser)).await? else {
            bail!("the user is not asked for consent to a new MCP server");
        };
        let next =
            self.replica.request(GrantConsent { request: page.request, cookie: browser.cookie.clone() }).await?;
        let answer = self.open_authorization(&next.context("valid consent is rejected")?, Some(browser)).await?;
        let code = response_param(&answer, "code").context("an MCP client did not receive a code")?;

        let by_client = Request::default().with("client_id", client).with("resource", &server.url);
        let redemption =
            by_client.with("grant_type", "authorization_code").with("code", code).with("redirect_uri", REDIRECT_URI);
        let first = self.request_tokens(&redemption.with("code_verifier", codes::VERIFIER)).await?.refresh_token;
        let refreshing = by_client.with("grant_type", "refresh_token");
        let first = first.context("an MCP client did not receive a refresh token")?;
        let reply = self.request_tokens(&refreshing.with("refresh_token", &first)).await?;
        let second = reply.refresh_token.filter(|second| *second != first);
        let refreshing = refreshing.with("refresh_token", second.context("an MCP refresh token was not rotated")?);
        let claims = unverified_claims(&reply.access_token);
        let is_exact = claims["aud"] == server.url && claims["scope"] == scope && reply.id_token.is_none();
        ensure!(is_exact, "an MCP client received more than its server's audience and scopes");
        self.probe()
            .expect_rejected("an MCP server", [("with another resource", refreshing.with("resource", ISSUER))])?;

        let who = self.who;
        let introspection = Request::default().with("client_id", &server.id).with("client_secret", &server.secret);
        let introspection = introspection.with("token", reply.access_token);
        let access = Credential::new(format!("{who}'s access token for {}", server.id), move |probe, _| {
            Ok(probe
                .evaluate(Introspect::new(introspection.to_core(probe)))
                .is_ok_and(|found| json!(found)["active"] == true))
        });
        let refresh = Credential::new(format!("{who}'s refresh token for {}", server.id), move |probe, _| {
            Ok(probe.issues_tokens(&refreshing))
        });
        let refresh = match is_offline {
            true => refresh.expires_at(self.now_s() + IDLE_S),
            false => {
                let expires_s = browser.expires_s().min(self.now_s() + IDLE_S);
                refresh.revoked_with([Dependency::Credential(browser.number)]).expires_at(expires_s)
            }
        };
        let bind = |one: Credential| {
            one.for_user(who)
                .requires(Precondition::Enabled(who))
                .requires(Precondition::MeetsPolicy(who, browser.factors))
        };
        let access = bind(access.expires_at(self.now_s() + reply.expires_in));
        Ok([self.track(access)?, self.track(bind(refresh))?])
    }

    /// Ends the client's access to the server, and returns the reason.
    async fn revoke_mcp_access(
        &self,
        ending: RevocationCause,
        server: &Server,
        client: &str,
    ) -> Result<Option<&'static str>> {
        let edit = |profile| EditClient { id: server.id.clone(), profile };
        Ok(Some(match ending {
            RevocationCause::Denial => {
                for denied in [true, false] {
                    let (user, client) = (self.name(), server.id.clone());
                    self.request(SetDenial { user, client, denied, by: "operator".into() }).await?;
                }
                "the user has since been denied access to the MCP server"
            }
            RevocationCause::Rule => {
                self.request(edit(json!({ "for": [] }))).await?;
                "the MCP server's access rule admits no user"
            }
            RevocationCause::Block => {
                self.request(edit(json!({ "mcp_blocked_clients": ["agent.example"] }))).await?;
                "the MCP client is blocked"
            }
            RevocationCause::Consent => {
                let request =
                    RevokeConsent { user: self.name(), client: symbolon_core::state::mcp_client_key(client) };
                match self.replica.http() {
                    Some(node) => node.revoke_mcp_client(&request).await?,
                    None => self.replica.request(request).await?,
                }
                "the user's consent for the MCP client was revoked"
            }
            RevocationCause::Deletion => {
                self.request(DeleteClient { id: server.id.clone() }).await?;
                "the MCP server was deleted"
            }
            RevocationCause::Later => return Ok(None),
        }))
    }
}
