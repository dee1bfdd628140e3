//! Sign-ins at a mock of GitHub and of a plain OAuth 2.0 provider, and the configuration of providers.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex};

use axum::extract::{Query, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use hyper::{HeaderMap, Request, StatusCode, Uri};
use serde_json::{Value, json};
use symbolon_core::config::{UpstreamAuthMethod, UpstreamProtocol};
use symbolon_server::config::{self, ConfigProblem, Settings};
use symbolon_server::runtime::node;
use symbolon_server::storage::backup::node_files;

use crate::common::browser::Browser;
use crate::common::{FORM_CONTENT_TYPE, TestNode, TestResponse, init_node_dir};

type FormParams = BTreeMap<String, String>;
/// The mock's only account: its `user`, and the lists `emails`, `orgs` and `teams`.
type Account = Arc<Mutex<Value>>;

/// Like GitHub, this reports errors with status 200, and responds with a form unless JSON is requested.
async fn token_endpoint(headers: HeaderMap, form: String) -> String {
    let form: FormParams = serde_urlencoded::from_str(&form).expect("a form");
    let has = |name: &str, value: &str| form.get(name).is_some_and(|given| given == value);
    let is_valid = has("client_id", "us") && has("client_secret", "from a file") && has("code", "valid");
    let response =
        if is_valid { json!({ "access_token": "token" }) } else { json!({ "error": "bad_verification_code" }) };
    match headers.get("accept").is_some_and(|accepted| accepted == "application/json") {
        true => response.to_string(),
        false => serde_urlencoded::to_string(response).expect("pairs"),
    }
}

async fn api(
    State(account): State<Account>,
    Query(query): Query<BTreeMap<String, usize>>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Json<Value>, StatusCode> {
    if !headers.contains_key("user-agent") || headers.get("authorization").is_none_or(|given| given != "Bearer token")
    {
        return Err(StatusCode::FORBIDDEN);
    }
    let resource = account.lock().expect("no panic")[uri.path().rsplit('/').next().expect("a segment")].clone();
    let Value::Array(items) = resource else { return Ok(Json(resource)) };
    let (size, page) = (query.get("per_page").map_or(30, |size| *size.min(&100)), query.get("page").unwrap_or(&1));
    Ok(Json(items.into_iter().skip((page - 1) * size).take(size).collect()))
}

/// Starts the mock, and a node with these fields for its provider `mock`. `URL` stands for the mock's origin.
async fn start(fields: &str, account: &Account) -> (TestNode, String) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    let router = Router::new()
        .route("/login/oauth/access_token", post(token_endpoint))
        .route("/api/v3/user", get(api))
        .route("/api/v3/user/{list}", get(api))
        .with_state(account.clone());
    tokio::spawn(async move { axum::serve(listener, router).await });

    let dir = init_node_dir();
    write_secret(&dir.path().join("node/mock.secret"), "from a file\n", 0o600);
    let file = dir.path().join("node/symbolon.toml");
    let text = std::fs::read_to_string(&file).expect("init made it");
    let table = "[[upstream]]\nname = \"mock\"\nclient_id = \"us\"\nclient_secret_file = \"mock.secret\"";
    std::fs::write(&file, format!("{text}\n{table}\n{}", fields.replace("URL", &url))).expect("our directory");
    let world = TestNode::start_with_admin_in(dir, &[]).await;
    (world, url)
}

fn write_secret(path: &Path, text: &str, mode: u32) {
    std::fs::write(path, text).expect("our directory");
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).expect("our file");
}

/// Starts a sign-in, and returns the parameters of the authorization request.
async fn start_sign_in(browser: &mut Browser<'_>) -> FormParams {
    let left = browser.get("/ui/upstream/mock?to=/ui/account").await.expect(303);
    serde_urlencoded::from_str(left.header("location").split_once('?').expect("a query").1).expect("pairs")
}

async fn signed_in_user(browser: &mut Browser<'_>) -> Option<String> {
    let session = browser.get("/api/auth/session").await;
    (session.status == 200).then(|| session.json()["user"].as_str().expect("a name").to_owned())
}

/// Signs in with a new browser, and returns the name of the user, if any.
async fn sign_in(world: &TestNode, code: &str, issuer: &str) -> Option<String> {
    let mut browser = Browser::new(world);
    let state = start_sign_in(&mut browser).await.remove("state").expect("a state");
    let query = serde_urlencoded::to_string([("code", code), ("state", &state), ("iss", issuer)]).expect("pairs");
    browser.get(&format!("/ui/upstream/mock/back?{query}")).await;
    signed_in_user(&mut browser).await
}

#[tokio::test]
async fn github_admits_members_and_maps_teams_from_all_pages() {
    let organization = |login: &str| json!({ "login": login, "description": "x".repeat(1500) });
    let team = |login: &str, slug: &str| json!({ "slug": slug, "organization": organization(login) });
    let mut orgs: Vec<Value> = (0..450).map(|number| organization(&format!("org-{number}"))).collect();
    orgs.push(organization("Acme"));
    let mut teams = vec![team("other", "ops"); 250];
    teams.push(team("Acme", "developers"));
    let email = |email: &str| json!([{ "email": email, "primary": true, "verified": true }]);
    let account = Arc::new(Mutex::new(json!({
        "user": { "id": 7, "login": "Octo", "name": "Octo Cat" }, "emails": email("octo@example.org"),
        "orgs": orgs, "teams": teams,
    })));
    let fields = "type = \"github\"\nbase_url = \"URL/\"\ntrust_email = true\nallowed_groups = [\"acme\"]\n\
                  groups = [\"acme/developers = staff\", \"acme/ops = admins\"]\n";
    let (world, url) = start(fields, &account).await;
    let issuer = format!("{url}/login/oauth");
    let shown = async || {
        let user = world.admin_get("users/octo").await;
        json!([user["email"], user["email_verified"], user["groups"]])
    };
    let change = |name: &str, value: Value| account.lock().expect("no panic")[name] = value;

    assert_eq!(sign_in(&world, "expired", &issuer).await, None);
    assert_eq!(sign_in(&world, "valid", &issuer).await.as_deref(), Some("octo"));
    assert_eq!(shown().await, json!(["octo@example.org", true, ["staff"]]));

    change("user", json!({ "id": 7, "login": "renamed" }));
    change("emails", email("new@example.org"));
    change("teams", json!([]));
    change("orgs", json!([organization("acme")]));
    assert_eq!(sign_in(&world, "valid", &issuer).await.as_deref(), Some("octo"));
    assert_eq!(shown().await, json!(["new@example.org", true, []]));

    change("user", json!({ "id": 8, "login": "Octo" }));
    assert_eq!(sign_in(&world, "valid", &issuer).await, None, "this may be the first user with a new account");
    world.admin_ok("DELETE", "users/octo-2/disabled", Value::Null).await;
    assert_eq!(sign_in(&world, "valid", &issuer).await.as_deref(), Some("octo-2"), "a login name can be reassigned");
    change("orgs", json!([organization("acme-fans")]));
    assert_eq!(sign_in(&world, "valid", &issuer).await, None);
}

/// Posts a form as the provider's page does: from another site, and so without `Lax` cookies.
async fn post_from_provider(world: &TestNode, provider: &str, form: String) -> TestResponse {
    let request = Request::post(format!("/ui/upstream/{provider}/back")).header("content-type", FORM_CONTENT_TYPE);
    let request = request.header("origin", "https://provider.example").header("sec-fetch-site", "cross-site");
    Browser::new(world).send(request, form).await
}

#[tokio::test]
async fn posted_response_signs_in_only_the_browser_that_started() {
    let account = Arc::new(Mutex::new(json!({ "user": { "id": 7, "login": "octo" } })));
    let fields = "type = \"oauth2\"\nissuer = \"URL\"\nauthorization_endpoint = \"URL/authorize\"\n\
                  token_endpoint = \"URL/login/oauth/access_token\"\nuserinfo_endpoint = \"URL/api/v3/user\"\n\
                  token_endpoint_auth_method = \"client_secret_post\"\nresponse_mode = \"form_post\"\n\
                  claims = [\"sub = id\", \"preferred_username = login\"]\nnew_users = true\n";
    let (world, _) = start(fields, &account).await;
    let (mut browser, mut other) = (Browser::new(&world), Browser::new(&world));
    let request = start_sign_in(&mut browser).await;
    start_sign_in(&mut other).await;
    assert_eq!(request["response_mode"], "form_post");

    let form = format!("code=valid&state={}&id_token=unused", request["state"]);
    let posted = post_from_provider(&world, "mock", form.clone()).await.expect(303);
    let next = posted.header("location");
    assert!(next.starts_with("/ui/upstream/mock/back?") && !next.contains("id_token"), "{next}");
    assert!(!posted.headers.contains_key("set-cookie"));
    other.get(next).await.expect(400);
    browser.get(next).await;
    assert_eq!(
        (signed_in_user(&mut browser).await.as_deref(), signed_in_user(&mut other).await),
        (Some("octo"), None)
    );

    post_from_provider(&world, "unknown", form).await.expect(400);
    post_from_provider(&world, "mock", "code=1&code=2".into()).await.expect(400);
    post_from_provider(&world, "mock", "x".repeat(17_000)).await.expect(413);
}

fn parse(dir: &Path, fields: &str, variables: &[(&str, &str)]) -> Result<Settings, Vec<ConfigProblem>> {
    let variables =
        variables.iter().map(|(field, value)| (format!("SYMBOLON_UPSTREAM__{field}"), (*value).to_owned()));
    let text = format!("[[upstream]]\nname = \"work\"\nclient_id = \"us\"\n{}\n", fields.replace("; ", "\n"));
    config::parse(&dir.join("symbolon.toml"), &text, variables)
}

#[test]
fn fields_that_cannot_work_together_are_refused() {
    let (oidc, github) = ("issuer = 'https://a.example'", "type = 'github'; new_users = false");
    let oauth2 = "type = 'oauth2'; issuer = 'https://a.example'; authorization_endpoint = 'https://a.example/a'; \
                  userinfo_endpoint = 'https://a.example/u'";
    // The fields, and the key that the only problem names.
    let cases = [
        (oidc, "claims = ['preferred_username = upn']; userinfo = false", None),
        (oidc, "claims = ['sub = oid']", Some("claims")),
        (oidc, "claims = ['groups = roles']", Some("claims")),
        (oidc, "scopes = ['é']", Some("scopes")),
        (oidc, "allowed_groups = [' ']", Some("allowed_groups")),
        (oidc, "token_endpoint = 'https://a.example/t'", Some("token_endpoint")),
        (oauth2, "token_endpoint = 'https://a.example/t'; claims = ['sub = id']", None),
        (oauth2, "", Some("token_endpoint")),
        (oauth2, "token_endpoint = 'http://a.example/t'", Some("token_endpoint")),
        (github, "", None),
        (github, "issuer = 'https://github.com'", Some("issuer")),
        (github, "base_url = 'https://github.example/api/v3'", Some("base_url")),
        ("type = 'github'", "", None),
        ("type = 'github'", "new_users = true", None),
    ];
    for (base, more, key) in cases {
        let problems =
            parse(Path::new(""), &format!("client_secret = 's'; {base}; {more}"), &[]).err().unwrap_or_default();
        assert_eq!(problems.len(), usize::from(key.is_some()), "{more}: {problems:?}");
        assert!(problems.iter().zip(key).all(|(problem, key)| problem.to_string().contains(key)), "{problems:?}");
    }
}

#[test]
fn variables_define_and_override_providers() {
    let variables = [
        ("GIT_HUB__ALLOWED_GROUPS", "acme"),
        ("GIT_HUB__CLIENT_ID", "us"),
        ("GIT_HUB__CLIENT_SECRET", "s"),
        ("GIT_HUB__TYPE", "github"),
        ("WORK__SCOPES", "name email,groups"),
        ("WORK__REQUIRE_NONCE", "false"),
        ("WORK__TOKEN_ENDPOINT_AUTH_METHOD", "client_secret_post"),
    ];
    let settings =
        parse(Path::new(""), "issuer = 'https://a.example'; client_secret = 's'; pkce = false", &variables);
    let [work, github] = &settings.expect("valid settings").upstreams[..] else { panic!("two providers") };
    assert_eq!(work.scopes, ["name", "email", "groups"]);
    assert_eq!(work.auth_method, Some(UpstreamAuthMethod::SecretPost));
    assert!(work.allows_missing_nonce && work.skips_pkce && !work.skips_userinfo && !github.skips_pkce);
    assert_eq!((&*github.name, github.protocol), ("git-hub", UpstreamProtocol::GitHub));
    assert_eq!(github.issuer, "https://github.com/login/oauth");
}

#[test]
fn secret_file_must_be_private_and_is_backed_up() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, variable) = (dir.path().join("secret"), [("WORK__CLIENT_SECRET_FILE", "secret")]);
    let settings = parse(dir.path(), "issuer = 'https://a.example'", &variable).expect("parsing reads no file");
    let secret =
        |settings: &Settings| node::load_upstreams(settings).ok().map(|all| all[0].client_secret.to_string());
    assert_eq!(secret(&settings), None);
    for (text, mode, expected) in [("s1\r\n", 0o600, Some("s1")), ("s2", 0o644, None), (" \n", 0o600, None)] {
        write_secret(&path, text, mode);
        assert_eq!(secret(&settings).as_deref(), expected, "{text:?}");
    }
    assert!(node_files(&settings.file, &settings).iter().any(|part| part.path == path && part.is_private));
    let both = parse(dir.path(), "issuer = 'https://a.example'; client_secret = 's3'", &variable);
    assert_eq!(secret(&both.expect("valid settings")).as_deref(), Some("s3"));
}
