//! MCP servers as resources, and their clients: dynamically registered ones, and those with a metadata document.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, DeleteClient, EditClient, Register, new_client};
use symbolon_core::config::*;
use symbolon_core::oauth::*;
use symbolon_core::request::{Change, Outcome, Question, Refusal, UrlSource, Work, WorkResult, WorkResults};
use symbolon_core::state::{AppRule, Client, ClientAuthMethod, McpServerMark, mcp_client_key};

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, Flow, VERIFIER, client_request};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::{ISSUER, SECRET, basic, claims};

const SERVER_URL: &str = "https://tools.example/mcp";
const METADATA_URL: &str = "https://agent.example/client.json";
const REDIRECT_URI: &str = "https://agent.example/back";

/// A node, and a web server that publishes `document` at every URL.
struct McpFixture {
    flow: Flow,
    document: Json,
    fetches: usize,
}

impl McpFixture {
    fn without_server() -> McpFixture {
        let document = json!({ "client_id": METADATA_URL, "client_name": "Agent", "redirect_uris": [REDIRECT_URI, "http://localhost/cb"] });
        McpFixture { flow: Flow::new(), document, fetches: 0 }
    }

    fn new() -> McpFixture {
        let mut mcp = McpFixture::without_server();
        mcp.add_server("tools", json!({ "mcp_resource": "HTTPS://Tools.example:443/mcp/", "scope": "ask act" }))
            .expect("valid");
        mcp
    }

    /// Decides a question and applies its changes.
    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        let (world, mut known) = (&mut self.flow.world, WorkResults::default());
        let (answer, changes) = loop {
            let on = world.context(&known);
            match question.decide(&on) {
                Outcome::Done { answer, changes } => break (answer, changes),
                Outcome::Missing(_, answer) => return answer,
                Outcome::Work(Work::Fetch { address, source, .. }) => {
                    assert_eq!(source, UrlSource::SelfRegistered);
                    self.fetches += 1;
                    known.record_result(WorkResult::Fetched {
                        address,
                        text: Some(self.document.to_string().into()),
                        is_fresh: true,
                    });
                }
                Outcome::Work(work) => panic!("{work:?}"),
            }
        };
        for change in changes {
            match change {
                Change::Put(cell, value) => world.put_value(cell.collection, &cell.id, value),
                // A value of another type reads as absent.
                Change::Remove(cell) => {
                    world.put_value(cell.collection, &cell.id, symbolon_core::state::status::denied_value())
                }
                Change::InsertEntry { entry, value, expiry, .. } => {
                    _ = world.view.entries.insert(expiry, entry, value)
                }
                _ => {}
            }
        }
        answer
    }

    /// Adds a server. The error is the refused field.
    fn add_server(&mut self, id: &str, mut profile: Json) -> Result<(), String> {
        profile["client_name"] = id.into();
        let given =
            ClientOptions { id: Some(id.into()), secret: Some(SECRET.to_owned().into()), ..ClientOptions::default() };
        match self.ask(CreateClientWithOptions(new_client(&profile).expect("a profile"), given)) {
            Ok(_) => Ok(()),
            Err(Refusal::Invalid(invalid)) => Err(invalid.field.to_string()),
            Err(other) => panic!("{other:?}"),
        }
    }

    fn edit_server(&mut self, profile: Json) {
        self.ask(EditClient { id: "tools".into(), profile }).expect("a valid edit");
    }

    fn register(&mut self, metadata: Json) -> Result<String, &'static str> {
        let record = self.ask(Register::new(metadata, None)).map_err(|error| error.error)?;
        Ok(record["client_id"].as_str().expect("an ID").to_owned())
    }

    fn authorize(&mut self, query: &str) -> Authorization {
        self.ask(Authorize::new(query, Some(self.flow.cookie.clone().into())))
    }

    /// The code after consent, or else the error of the response or the page.
    fn code(&mut self, query: &str) -> Result<String, String> {
        match self.authorize(query) {
            Authorization::Consent(page) => {
                let next = self.ask(GrantConsent { request: page.request, cookie: self.flow.cookie.clone().into() });
                self.code(&next.expect("consent is accepted"))
            }
            Authorization::Back(address) => {
                let query = address.split_once('?').expect("a query").1;
                let mut pairs: BTreeMap<String, String> = serde_urlencoded::from_str(query).expect("pairs");
                pairs.remove("code").ok_or_else(|| pairs["error"].clone())
            }
            Authorization::Broken { received, .. } => Err(received.split(':').next().unwrap_or_default().to_owned()),
            Authorization::Barred(page) => Err(format!("barred from {}", page.app.id)),
            other => panic!("{other:?}"),
        }
    }

    fn token(&mut self, client: &str, form: &str) -> Result<TokenReply, &'static str> {
        let answer = self.ask(IssueToken(client_request("", &format!("client_id={client}&{form}"))));
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    fn redeem(&mut self, client: &str, back: &str, code: &str) -> Result<TokenReply, &'static str> {
        self.token(
            client,
            &format!("grant_type=authorization_code&code={code}&redirect_uri={back}&code_verifier={VERIFIER}"),
        )
    }

    fn connect(&mut self, client: &str, back: &str, more: &str) -> TokenReply {
        let code = self.code(&query(client, back, more)).expect("a code");
        self.redeem(client, back, &code).expect("tokens")
    }

    fn refresh(&mut self, client: &str, tokens: &TokenReply, more: &str) -> Result<TokenReply, &'static str> {
        let token = tokens.refresh_token.as_deref().expect("a refresh token");
        self.token(client, &format!("grant_type=refresh_token&refresh_token={token}{more}"))
    }

    fn is_active(&mut self, server: &str, tokens: &TokenReply) -> bool {
        let request = client_request(&basic(server, SECRET), &format!("token={}", tokens.access_token));
        matches!(self.ask(Introspect::new(request)), Ok(Introspection::Active(_)))
    }
}

fn query(client: &str, back: &str, more: &str) -> String {
    let challenge = pkce_challenge(VERIFIER);
    format!(
        "client_id={client}&redirect_uri={back}&response_type=code&code_challenge={challenge}&code_challenge_method=S256{more}"
    )
}

#[test]
fn everything_is_off_until_a_server_exists() {
    let mut mcp = McpFixture::without_server();
    for is_on in [false, true] {
        let metadata = current_discovery(&mcp.flow.world.view);
        assert_eq!(metadata["registration_endpoint"].is_string(), is_on);
        assert_eq!(metadata["client_id_metadata_document_supported"] == true, is_on);
        assert_eq!(mcp.register(json!({ "redirect_uris": [REDIRECT_URI] })).is_ok(), is_on);
        assert_eq!((mcp.code(&query(METADATA_URL, REDIRECT_URI, "")).is_ok(), mcp.fetches > 0), (is_on, is_on));
        if !is_on {
            mcp.add_server("tools", json!({ "mcp_resource": SERVER_URL })).expect("a new server");
        }
    }
}

#[test]
fn invalid_servers_are_refused() {
    let mut mcp = McpFixture::new();
    let long = format!("https://b.example/{}", "a".repeat(MAX_MCP_RESOURCE_BYTES));
    for url in [
        "https://TOOLS.example/mcp/",
        "http://b.example",
        "https://b.example/?a",
        "https://b.example#a",
        ISSUER,
        &long,
    ] {
        assert_eq!(mcp.add_server("b", json!({ "mcp_resource": url })), Err("mcp_resource".into()), "{url}");
    }
    let many: Vec<String> = (0..MAX_MCP_SCOPE_BYTES / 4).map(|number| format!("s{number:03}")).collect();
    for (field, value) in [
        ("scope", json!("openid")),
        ("scope", json!("register_clients")),
        ("scope", json!(many.join(" "))),
        ("mcp_clients", json!(["*"])),
        ("mcp_clients", json!(["a.example/path"])),
        ("mcp_blocked_clients", json!(many[..=MAX_MCP_CLIENT_ENTRIES])),
    ] {
        assert_eq!(
            mcp.add_server("b", json!({ "mcp_resource": "https://b.example", field: value })),
            Err(field.into())
        );
    }
    for number in 1..MAX_MCP_SERVERS {
        let server =
            Client { name: "s".into(), mcp_resource: Some(format!("https://{number}.example")), ..Client::default() };
        mcp.flow.world.put(&number.to_string(), &server);
        mcp.flow.world.put(&number.to_string(), &McpServerMark {});
    }
    assert_eq!(mcp.add_server("b", json!({ "mcp_resource": "https://b.example" })), Err("mcp_resource".into()));
}

#[test]
fn registration_stores_nothing_and_accepts_what_real_clients_send() {
    let mut mcp = McpFixture::new();
    for (registered, used) in [
        (REDIRECT_URI, REDIRECT_URI),
        ("http://127.0.0.1:33418/", "http://127.0.0.1:50000/"),
        ("http://localhost/callback", "http://localhost:50000/callback"),
        ("cursor://anysphere.cursor-retrieval/oauth/callback", "cursor://anysphere.cursor-retrieval/oauth/callback"),
    ] {
        let cells = mcp.flow.world.view.cells.len();
        let id = mcp.register(json!({
            "redirect_uris": [registered], "grant_types": ["authorization_code", "urn:example:new"], "scope": "claudeai",
            "token_endpoint_auth_method": "client_secret_post", "application_type": "web", "logo_uri": null, "new": {},
        }));
        let id = id.expect("registered");
        assert_eq!(mcp.flow.world.view.cells.len(), cells);
        let tokens = mcp.connect(&id, used, "&resource=https://TOOLS.example:443/mcp/&prompt=consent");
        assert_eq!(
            (&claims(&tokens.access_token)["aud"], mcp.is_active("tools", &tokens)),
            (&json!(SERVER_URL), true)
        );
        assert_eq!(mcp.token(&id, "grant_type=client_credentials").err(), Some("unauthorized_client"));
    }
    for uris in [
        json!([]),
        json!(["http://agent.example/back"]),
        json!(["javascript:alert(1)"]),
        json!(vec!["a.b:/"; MAX_MCP_REDIRECT_URIS + 1]),
        json!([format!("{REDIRECT_URI}{}", "a".repeat(MAX_MCP_CLIENT_ID_BYTES * 3 / 4))]),
    ] {
        assert_eq!(mcp.register(json!({ "redirect_uris": uris })), Err("invalid_redirect_uri"), "{uris}");
    }
}

#[test]
fn a_client_name_loses_its_invisible_characters() {
    for hidden in ['\n', '\u{61c}', '\u{200f}', '\u{202e}', '\u{2066}', '\u{feff}'] {
        let record =
            McpClient::register(&json!({ "client_name": format!("A{hidden}b"), "redirect_uris": [REDIRECT_URI] }));
        assert_eq!(record.expect("registered")["client_name"], "Ab", "{hidden:?}");
    }
}

#[test]
fn tokens_have_only_the_scopes_of_the_server() {
    let mut mcp = McpFixture::new();
    for (more, scope) in [
        ("", "act ask"),
        ("&scope=openid+email+offline_access", "act ask offline_access"),
        ("&scope=ask+read+groups", "ask"),
    ] {
        let tokens = mcp.connect(METADATA_URL, REDIRECT_URI, more);
        assert_eq!((tokens.scope.as_deref(), &tokens.id_token), (Some(scope), &None), "{more}");
        assert!(mcp.flow.userinfo(&tokens).is_err());
    }
    let tokens = mcp.connect(METADATA_URL, REDIRECT_URI, "&scope=ask");
    assert_eq!(mcp.refresh(METADATA_URL, &tokens, "&scope=act").err(), Some("invalid_scope"));
    assert_eq!(mcp.refresh(METADATA_URL, &tokens, &format!("&resource={ISSUER}")).err(), Some("invalid_target"));
    assert_eq!(mcp.refresh("https://other.example/c", &tokens, "").err(), Some("invalid_grant"));
    mcp.add_server("files", json!({ "mcp_resource": "https://files.example", "scope": "ask" })).expect("valid");
    assert!(!mcp.is_active("files", &tokens));
    for (more, error) in [
        (String::new(), "invalid_target"),
        (format!("&resource={ISSUER}"), "invalid_target"),
        (format!("&resource={SERVER_URL}&resource=https://files.example"), "invalid_target"),
        (format!("&resource={SERVER_URL}&scope=read"), "invalid_scope"),
    ] {
        assert_eq!(mcp.code(&query(METADATA_URL, REDIRECT_URI, &more)), Err(error.into()), "{more}");
    }
}

#[test]
fn the_query_of_a_requested_resource_is_ignored() {
    let mut mcp = McpFixture::new();
    for suffix in ["%3Fmode%3Da", "/%3F"] {
        let resource = format!("&resource={SERVER_URL}{suffix}");
        let tokens = mcp.connect(METADATA_URL, REDIRECT_URI, &resource);
        let tokens = mcp.refresh(METADATA_URL, &tokens, &resource).expect("refreshed");
        assert_eq!(claims(&tokens.access_token)["aud"], SERVER_URL);
    }
    for resource in
        [format!("{SERVER_URL}%3Fa%23b"), format!("{SERVER_URL}/b%3Fa"), "https://tools.example/%3F/mcp".into()]
    {
        let request = query(METADATA_URL, REDIRECT_URI, &format!("&resource={resource}"));
        assert_eq!(mcp.code(&request), Err("invalid_target".into()), "{resource}");
    }
}

#[test]
fn a_document_is_validated_and_fetched_only_for_a_signed_in_user() {
    let mut mcp = McpFixture::new();
    assert!(matches!(
        mcp.ask(Authorize::new(&query(METADATA_URL, REDIRECT_URI, ""), None)),
        Authorization::SignIn { .. }
    ));
    for url in ["https://agent.example/", "https://u@agent.example/c", "https://agent.example/a/../c"] {
        assert!(mcp.code(&query(url, REDIRECT_URI, "")).is_err(), "{url}");
    }
    assert_eq!(mcp.fetches, 0);
    let (code, fetches) = (mcp.code(&query(METADATA_URL, REDIRECT_URI, "")).expect("a code"), mcp.fetches);
    let tokens = mcp.redeem(METADATA_URL, REDIRECT_URI, &code).expect("tokens");
    assert_ne!(mcp.refresh(METADATA_URL, &tokens, "").expect("refreshed").refresh_token, tokens.refresh_token);
    assert_eq!(mcp.fetches, fetches);
    let valid = mcp.document.clone();
    for (field, value) in [
        ("client_id", json!("https://agent.example/other.json")),
        ("redirect_uris", json!(["https://agent.example/other"])),
        ("client_secret", json!("secret")),
        ("token_endpoint_auth_method", json!("client_secret_basic")),
        ("token_endpoint_auth_method", json!("private_key_jwt")),
        ("padding", json!("a".repeat(MAX_MCP_DOCUMENT_BYTES))),
    ] {
        mcp.document = valid.clone();
        mcp.document[field] = value;
        assert!(
            matches!(mcp.authorize(&query(METADATA_URL, REDIRECT_URI, "")), Authorization::Broken { .. }),
            "{field}"
        );
    }
}

#[test]
fn a_document_with_keys_requires_a_client_assertion() {
    let (mut mcp, key) = (McpFixture::new(), ForeignSigner::new(40));
    mcp.document["token_endpoint_auth_method"] = "private_key_jwt".into();
    mcp.document["jwks_uri"] = "https://agent.example/keys".into();
    let code = mcp.code(&query(METADATA_URL, REDIRECT_URI, "")).expect("a code");
    assert_eq!(mcp.redeem(METADATA_URL, REDIRECT_URI, &code).err(), Some("invalid_client"));
    mcp.document = serde_json::from_str(&key.jwks()).expect("JSON");
    let assertion = key.assertion(&mcp.flow.world, METADATA_URL, json!({}));
    let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
    let code = format!("{code}&client_assertion_type={kind}&client_assertion={assertion}");
    assert!(mcp.redeem(METADATA_URL, REDIRECT_URI, &code).is_ok());
}

#[test]
fn only_the_user_can_send_the_browser_to_an_unverified_site() {
    let mut mcp = McpFixture::new();
    let request = query(METADATA_URL, REDIRECT_URI, "");
    for query in [format!("{request}&prompt=none"), format!("{request}&max_age=x"), Authorize::denial_query(&request)]
    {
        assert!(matches!(mcp.authorize(&query), Authorization::Broken { .. }), "{query}");
    }
    let Authorization::Consent(page) = mcp.authorize(&request) else { panic!("no consent page") };
    let shown = page.mcp.as_ref().expect("an MCP request");
    assert_eq!(
        (&*page.place, &*shown.resource, shown.publisher.as_deref()),
        ("agent.example", SERVER_URL, Some("agent.example"))
    );
    assert!(matches!(mcp.authorize(&Authorize::denial_query(&page.request)), Authorization::Back(_)));
    mcp.edit_server(json!({ "for": [] }));
    let Authorization::Barred(page) = mcp.authorize(&request) else { panic!("not barred") };
    assert!(matches!(mcp.authorize(&page.back), Authorization::Back(_)));
    assert_eq!((&*page.app.id, page.app.returns_to.as_deref()), ("tools", Some("agent.example")));
}

#[test]
fn the_sign_in_page_offers_a_way_back_only_where_it_works() {
    let (mut mcp, local) = (McpFixture::new(), "http://localhost/cb");
    let id = mcp.register(json!({ "redirect_uris": [REDIRECT_URI, local] })).expect("registered");
    for (client, back) in [
        (METADATA_URL, REDIRECT_URI),
        (METADATA_URL, local),
        (&id, REDIRECT_URI),
        (&id, local),
        ("web", APP_REDIRECT_URI),
    ] {
        let request = query(client, back, "");
        let Authorization::SignIn { app, .. } = mcp.ask(Authorize::new(&request, None)) else { panic!("{request}") };
        let refusal = mcp.ask(Authorize::new(&Authorize::denial_query(&request), None));
        assert_eq!(matches!(refusal, Authorization::Back(_)), !app.is_unverified, "{request}");
    }
}

#[test]
fn consent_covers_one_server_and_never_a_local_redirect() {
    let mut mcp = McpFixture::new();
    mcp.add_server("files", json!({ "mcp_resource": "https://files.example", "scope": "ask act" })).expect("valid");
    let request = |back, resource, scope| query(METADATA_URL, back, &format!("&resource={resource}&scope={scope}"));
    let local = request("http://localhost:5/cb", SERVER_URL, "act");
    for query in [
        &request(REDIRECT_URI, SERVER_URL, "ask"),
        &request(REDIRECT_URI, "https://files.example", "act"),
        &local,
        &local,
    ] {
        assert!(matches!(mcp.authorize(query), Authorization::Consent(_)), "{query}");
        mcp.code(query).expect("a code");
    }
    assert!(matches!(mcp.authorize(&request(REDIRECT_URI, SERVER_URL, "ask")), Authorization::Back(_)));
    assert!(matches!(mcp.authorize(&request(REDIRECT_URI, SERVER_URL, "act")), Authorization::Consent(_)));
}

#[test]
fn connected_clients_are_listed_up_to_a_limit() {
    let mut mcp = McpFixture::new();
    let listed = |mcp: &McpFixture| mcp.flow.world.view.apps_of("eva", mcp.flow.world.now);
    mcp.connect(METADATA_URL, "http://localhost:5/cb", "&scope=offline_access");
    let app = listed(&mcp).remove(0);
    assert_eq!(
        (app.client, &*app.name, app.stays_connected),
        (mcp_client_key(METADATA_URL), "Agent (agent.example)", true)
    );
    mcp.flow.world.now.0 += 2000;
    for number in 0..MAX_MCP_CLIENTS_PER_USER {
        let id = mcp
            .register(json!({ "client_name": number.to_string(), "redirect_uris": [REDIRECT_URI] }))
            .expect("registered");
        mcp.code(&query(&id, REDIRECT_URI, "")).expect("a code");
    }
    assert_eq!(listed(&mcp).len(), MAX_MCP_CLIENTS_PER_USER);
    assert!(listed(&mcp).iter().all(|app| app.client != mcp_client_key(METADATA_URL)));
}

#[test]
fn refresh_tokens_are_reusable_only_while_the_server_allows_it() {
    let mut mcp = McpFixture::new();
    let shared = mcp.connect(METADATA_URL, REDIRECT_URI, "");
    mcp.edit_server(json!({ "mcp_reuse_refresh_tokens": true }));
    for _ in 0..3 {
        assert_eq!(mcp.refresh(METADATA_URL, &shared, "").expect("tokens").refresh_token, shared.refresh_token);
        mcp.flow.world.now.0 += 301_000;
    }
    mcp.edit_server(json!({ "mcp_reuse_refresh_tokens": null }));
    let rotated = mcp.refresh(METADATA_URL, &shared, "").expect("tokens");
    assert_ne!(rotated.refresh_token, shared.refresh_token);
    // Allowing reuse again does not revive the spent token.
    mcp.flow.world.now.0 += 301_000;
    mcp.edit_server(json!({ "mcp_reuse_refresh_tokens": true }));
    assert!(mcp.refresh(METADATA_URL, &rotated, "").is_ok());
    assert_eq!(mcp.refresh(METADATA_URL, &shared, "").err(), Some("invalid_grant"));
}

#[test]
fn each_restriction_applies_at_every_step() {
    type RestrictionFn = fn(&mut McpFixture);
    let restrictions: [(&str, RestrictionFn); 6] = [
        ("rule", |mcp| mcp.edit_server(json!({ "for": [] }))),
        ("blocked host", |mcp| mcp.edit_server(json!({ "mcp_blocked_clients": ["*.Example"] }))),
        ("allowed clients", |mcp| mcp.edit_server(json!({ "mcp_clients": ["dynamic", REDIRECT_URI] }))),
        ("new URL", |mcp| mcp.edit_server(json!({ "mcp_resource": "https://moved.example" }))),
        ("deletion", |mcp| mcp.ask(DeleteClient { id: "tools".into() }).expect("deleted")),
        ("concurrent duplicate", |mcp| {
            let copy = mcp.flow.world.view.get::<Client>("tools").expect("the server").clone();
            mcp.flow.world.put("twin", &copy);
            mcp.flow.world.put("twin", &McpServerMark {});
            mcp.flow.world.put("twin", &AppRule { groups: Some([].into()), ..AppRule::default() });
        }),
    ];
    for ((name, restrict), reuses) in restrictions.into_iter().flat_map(|one| [(one, false), (one, true)]) {
        let (mut mcp, request) =
            (McpFixture::new(), query(METADATA_URL, REDIRECT_URI, &format!("&resource={SERVER_URL}")));
        mcp.add_server("files", json!({ "mcp_resource": "https://files.example" })).expect("valid");
        let tokens = mcp.connect(METADATA_URL, REDIRECT_URI, &format!("&resource={SERVER_URL}"));
        let code = mcp.code(&request).expect("a code");
        mcp.edit_server(json!({ "mcp_reuse_refresh_tokens": reuses }));
        assert!(mcp.is_active("tools", &tokens), "{name}");
        restrict(&mut mcp);
        assert!(mcp.code(&request).is_err() && mcp.redeem(METADATA_URL, REDIRECT_URI, &code).is_err(), "{name}");
        assert!(mcp.refresh(METADATA_URL, &tokens, "").is_err() && !mcp.is_active("tools", &tokens), "{name}");
    }
}

#[test]
fn an_allowed_host_admits_no_private_use_scheme_that_imitates_it() {
    let mut mcp = McpFixture::new();
    mcp.edit_server(json!({ "mcp_clients": ["agent.example"] }));
    assert!(mcp.code(&query(METADATA_URL, REDIRECT_URI, "")).is_ok());
    for (back, is_allowed) in
        [(REDIRECT_URI, true), ("evil://agent.example/back", false), ("https://notagent.example/", false)]
    {
        let id = mcp.register(json!({ "redirect_uris": [back] })).expect("registered");
        assert_eq!(mcp.code(&query(&id, back, "")).is_ok(), is_allowed, "{back}");
    }
}

#[test]
fn a_node_that_lacks_an_app_does_not_treat_it_as_a_public_mcp_client() {
    let mut mcp = McpFixture::new();
    let lagging = mcp.flow.world.view.clone();
    let app = mcp.flow.world.view.get::<Client>("web").expect("an app").clone();
    mcp.flow.world.register(METADATA_URL, app);
    let code = mcp.code(&query(METADATA_URL, APP_REDIRECT_URI, "")).expect("a code");
    mcp.flow.world.view = lagging;
    assert_eq!(mcp.redeem(METADATA_URL, APP_REDIRECT_URI, &code).err(), Some("invalid_grant"));
}

#[test]
fn stored_clients_pass_the_rule_of_the_server() {
    let mut mcp = McpFixture::new();
    Arc::make_mut(&mut mcp.flow.world.view.config).registration = Registration::Open;
    let id = mcp.register(json!({ "redirect_uris": [REDIRECT_URI] })).expect("registered");
    let without_pkce = format!("client_id={id}&response_type=code&resource={SERVER_URL}");
    assert_eq!(mcp.code(&without_pkce), Err("invalid_request".into()));
    let own = Client {
        auth_method: ClientAuthMethod::None,
        ..mcp.flow.world.view.get::<Client>(&id).expect("stored").clone()
    };
    mcp.flow.world.put(&id, &own);
    let configured = Client {
        audience: vec![SERVER_URL.into()],
        redirect_uris: vec![APP_REDIRECT_URI.into()],
        is_self_registered: None,
        ..own
    };
    mcp.flow.world.put("configured", &configured);
    let clients = [(id.as_str(), REDIRECT_URI), ("configured", APP_REDIRECT_URI)];
    let resource = format!("&resource={SERVER_URL}");
    let tokens = clients.map(|(client, back)| mcp.connect(client, back, &resource));
    assert!(tokens.iter().all(|tokens| mcp.is_active("tools", tokens)));
    mcp.edit_server(json!({ "for": [] }));
    for ((client, back), tokens) in clients.into_iter().zip(&tokens) {
        assert_eq!(mcp.code(&query(client, back, &resource)), Err("barred from tools".into()));
        assert!(mcp.refresh(client, tokens, &resource).is_err() && !mcp.is_active("tools", tokens), "{client}");
    }
}

#[test]
fn deleting_an_app_whose_id_is_a_url_revokes_only_earlier_grants_for_that_audience() {
    let mut mcp = McpFixture::without_server();
    let profile = json!({ "client_name": "Shop", "redirect_uris": [REDIRECT_URI] });
    mcp.add_server(SERVER_URL, profile.clone()).expect("valid");
    let shop = Client {
        auth_method: ClientAuthMethod::None,
        audience: vec![SERVER_URL.into()],
        ..new_client(&profile).expect("a profile")
    };
    mcp.flow.world.put("shop", &shop);
    let resource = format!("&resource={SERVER_URL}");
    let earlier = mcp.code(&query("shop", REDIRECT_URI, &resource)).expect("a code");

    mcp.ask(DeleteClient { id: SERVER_URL.into() }).expect("the app exists");
    assert_eq!(mcp.redeem("shop", REDIRECT_URI, &earlier).err(), Some("invalid_grant"));
    let tokens = mcp.connect("shop", REDIRECT_URI, &resource);
    assert_eq!(claims(&tokens.access_token)["aud"], SERVER_URL);
}
