//! Rules of revocation that need more than one event, or concern one endpoint.

use serde_json::{Value, json};
use symbolon_core::admin::*;
use symbolon_core::apps::forward_auth::{SignOutAtSite, SiteSignOut};
use symbolon_core::config::{Config, Registration, Upstream};
use symbolon_core::login::{AppPasswordDenial, CreateAppPassword, ExternalIdentity, LogInFromUpstream, Session};
use symbolon_core::oauth::{LogOutByRefreshToken, Revoke, RevokeConsent, verify};
use symbolon_core::request::{Actor, Change};
use symbolon_core::state::{ApiToken, Client, Consent};
use symbolon_core::testkit::USER;

use super::credentials::Response::*;
use super::credentials::*;
use super::events::{Event, add_authenticator};
use super::fixture::*;
use crate::common::cluster::Write;
use crate::oauth_fixture::flow::client_request;
use crate::oauth_fixture::{SECRET, basic, claims};

impl Fixture {
    fn put<T: symbolon_core::state::CollectionValue>(&mut self, id: &str, value: &T) {
        self.ask(Write(vec![Change::put(id, value).expect("a valid value")]));
    }

    fn configure(&mut self, index: usize, change: impl FnOnce(&mut Config)) {
        self.restart(|cluster| change(std::sync::Arc::make_mut(&mut cluster.nodes[index].config)));
        self.cluster().run_ms(10_000);
    }
}

#[test]
fn late_consent_stays_revoked_after_app_passwords_are_revoked() {
    for is_from_older_build in [false, true] {
        let f = &mut Fixture::new(1);
        let (given, id) = ([consent(f)], Consent::id("eva", "web"));
        let mut record = f.probe(0).view.get::<Consent>(&id).expect("it is stored").clone();
        record.marks.take_if(|_| is_from_older_build);
        f.put(&id, &record);
        f.world.settle();
        Event::RevokePasswords.apply(f);
        assert_eq!(f.responses(&given), [Accepted]);
        Event::SignOutEverywhere.apply(f);
        Event::RevokePasswords.apply(f);
        f.advance_days(35);
        f.put(&id, &record);
        assert_eq!(f.responses(&given), [Rejected]);
    }
}

#[test]
fn first_factor_revives_no_link_and_its_replacement_ends_links() {
    let f = &mut Fixture::new(1);
    let earlier = [link(f, "jan", eva()), user_invitation(f, eva())];
    Event::SignOutEverywhere.apply(f);
    let later = [link(f, "jan", eva()), user_invitation(f, eva())];
    add_authenticator(f);
    assert_eq!((f.responses(&earlier), f.responses(&later)), ([Rejected; 2], [Accepted; 2]));
    f.cluster().run_ms(60_000);
    add_authenticator(f);
    assert_eq!(f.responses(&later), [Rejected; 2]);
}

#[test]
fn only_a_transfer_by_another_administrator_releases_a_token_from_its_creator() {
    let other = || Actor::User(USER.into());
    for (by, owner, survives) in
        [(eva(), "ben", false), (other(), "ben", true), (other(), USER, true), (Actor::Operator, USER, true)]
    {
        let mut fixture = Fixture::new(1);
        fixture.add_user("ben", &[symbolon_core::testkit::ADMINS]);
        let CreatedApiToken { id, token } = fixture.api_token(USER, 1);
        fixture.expect_ok(TransferApiToken { id, owner: owner.into(), by });
        Event::Delete.apply(&mut fixture);
        assert_eq!(fixture.ask(AuthenticateApiToken { token }).is_ok(), survives);
    }
}

#[test]
fn links_of_an_expired_token_survive_a_full_list() {
    let f = &mut Fixture::new(1);
    let script = f.api_token_actor();
    f.restart(|cluster| cluster.elapsed_ms += DAY_MS - 60_000);
    f.world.settle();
    let links = [link(f, "jan", script.clone()), user_invitation(f, script)];
    f.cluster().run_ms(60_000);
    for _ in 0..MAX_INACTIVE_TOKENS + 2 {
        let id = f.api_token("eva", 1).id;
        f.expect_ok(RevokeApiToken { id });
    }
    assert_eq!(f.responses(&links), [Accepted; 2]);
}

#[test]
fn expired_tokens_are_limited_in_number_and_age() {
    let mut fixture = Fixture::new(1);
    let (id, limit) = (fixture.api_token("eva", 1).id, MAX_INACTIVE_TOKENS + MAX_RECENTLY_EXPIRED_TOKENS);
    let token = fixture.probe(0).view.merged_token(&id).expect("it is stored");
    let copy = |number| Change::put(format!("{number:016x}"), &token).expect("a valid token");
    fixture.ask(Write((0..limit).map(copy).collect()));
    for (days, kept) in [(2, limit), (30, MAX_INACTIVE_TOKENS)] {
        fixture.advance_days(days);
        fixture.api_token("eva", 1);
        assert_eq!(fixture.probe(0).view.all::<ApiToken>("").count(), kept + 1);
    }
}

#[test]
fn deleted_user_registers_no_app() {
    let mut fixture = Fixture::new(1);
    fixture.configure(0, |config| config.registration = Registration::Token);
    let token = fixture.tokens("web", "register_clients").access_token;
    let register = || Register::new(json!({ "redirect_uris": ["https://new.example/back"] }), Some(token.clone()));
    fixture.expect_ok(register());
    Event::Delete.apply(&mut fixture);
    assert_eq!(fixture.ask(register()).map_err(|error| error.error), Err("invalid_token"));
}

#[test]
fn revoked_refresh_token_ends_no_session() {
    let mut fixture = Fixture::new(1);
    let form = format!("refresh_token={}", fixture.tokens("web", "openid").refresh_token.expect("a token").as_str());
    let web = fixture.probe(0).view.get::<Client>("web").expect("it exists").clone();
    fixture.put("web", &Client { keycloak_realm: Some("acme".into()), ..web });
    let log_out = |node: ViewProbe| node.ask(LogOutByRefreshToken(client_request(&basic("web", SECRET), &form)));
    log_out(fixture.probe(0)).expect("a valid token");
    Event::Deny.apply(&mut fixture);
    assert_eq!(log_out(fixture.probe(0)).map_err(|error| error.error), Err("invalid_grant"));
    Event::SignOut.apply(&mut fixture);
    log_out(fixture.probe(0)).expect("the session has already ended");
}

#[test]
fn revoked_site_cookie_ends_no_session() {
    let mut fixture = Fixture::new(1);
    let cookie = fixture.site_cookie();
    let sign_out = || SignOutAtSite { headers: site_headers(Some(&cookie)) };
    assert!(matches!(fixture.expect_ok(sign_out()), SiteSignOut::End(..)));
    Event::Deny.apply(&mut fixture);
    assert!(matches!(fixture.expect_ok(sign_out()), SiteSignOut::Confirm));
}

#[test]
fn fixed_mcp_client_loses_the_scopes_that_its_server_loses() {
    let mut fixture = Fixture::new(1);
    let tokens = fixture.tokens("agent", "read+write");
    for scope in [json!("read write"), json!("read"), Value::Null] {
        fixture.expect_ok(EditClient { id: "tools".into(), profile: json!({ "scope": scope }) });
        assert_eq!(claims(&fixture.expect_ok(refresh("agent", &tokens)).sign().access_token)["scope"], scope);
    }
}

#[test]
fn fixed_mcp_client_keeps_its_other_audiences_and_can_connect_again() {
    let f = &mut Fixture::new(1);
    // A grant records the first 16 servers, and compares timestamps for the last one.
    let mut audience: Vec<String> = (0..17).map(|number| format!("{MCP_SERVER_URL}{number}")).collect();
    for (number, url) in audience.iter().enumerate() {
        let server = new_client(&json!({ "client_name": "server", "mcp_resource": url })).expect("a valid profile");
        f.expect_ok(CreateClientWithOptions(
            server,
            ClientOptions { id: Some(format!("server{number}")), ..ClientOptions::default() },
        ));
    }
    f.expect_ok(EditClient { id: "agent".into(), profile: json!({ "audience": audience }) });
    let tokens = f.tokens("agent", "read");
    for number in [16, 0] {
        f.world.settle();
        f.ask(RevokeConsent { user: "eva".into(), client: format!("server{number}") });
        audience.remove(number);
        assert_eq!(claims(&f.expect_ok(refresh("agent", &tokens)).sign().access_token)["aud"], json!(audience));
    }
    let again = [access_token(f, "agent", "read"), refresh_token(f, "agent", "read")];
    assert_eq!(f.responses(&again), [Accepted; 2]);
}

#[test]
fn grant_from_before_its_mcp_server_is_valid_until_revoked_and_then_stays_revoked() {
    let f = &mut Fixture::new(1);
    f.expect_ok(DeleteClient { id: "tools".into() });
    for url in [MCP_SERVER_URL, "https://later.example/mcp"] {
        f.expect_ok(EditClient { id: "agent".into(), profile: json!({ "audience": [url] }) });
        let tokens = [access_token(f, "agent", "read"), refresh_token(f, "agent", "read")];
        f.world.settle();
        let server = new_client(&json!({ "client_name": "server", "mcp_resource": url })).expect("a valid profile");
        let id = f.expect_ok(CreateClient(server)).id;
        assert_eq!(f.responses(&tokens), [Accepted; 2]);
        f.ask(RevokeConsent { user: "eva".into(), client: id.clone() });
        assert_eq!(f.responses(&tokens), [Rejected; 2]);
        f.expect_ok(DeleteClient { id });
        assert_eq!(f.responses(&tokens), [Rejected; 2]);
    }
}

#[test]
fn grant_from_a_fast_clock_before_its_mcp_server_is_revoked_at_the_server() {
    let url = "https://later.example/mcp";
    for is_deleted in [false, true] {
        let f = &mut Fixture::new(1);
        f.expect_ok(EditClient { id: "agent".into(), profile: json!({ "audience": [url] }) });
        f.restart(|cluster| cluster.nodes[0].skew_ms = 7_200_000);
        f.world.settle();
        let tokens = [refresh_token(f, "agent", "read")];
        f.cluster().nodes[0].skew_ms = 0;
        f.cluster().run_ms(70_000);
        let server = new_client(&json!({ "client_name": "server", "mcp_resource": url })).expect("a valid profile");
        let id = f.expect_ok(CreateClient(server)).id;
        assert_eq!(f.responses(&tokens), [Accepted]);
        if is_deleted {
            f.expect_ok(DeleteClient { id });
        } else {
            f.ask(RevokeConsent { user: "eva".into(), client: id });
        }
        assert_eq!(f.responses(&tokens), [Rejected]);
    }
}

#[test]
fn token_from_a_fast_clock_can_be_revoked_before_it_is_valid() {
    let f = &mut Fixture::new(1);
    f.restart(|cluster| cluster.nodes[0].skew_ms = 7_200_000);
    f.world.settle();
    let (token, issued) = (f.tokens("web", "openid").access_token, f.probe(0).now.wall);
    f.cluster().nodes[0].skew_ms = 0;
    f.cluster().run_ms(70_000);
    let is_valid_later = |f: &Fixture| verify(&f.probe(0).view, &token, issued, &Default::default()).is_ok();
    assert!(is_valid_later(f));
    f.expect_ok(Revoke::new(client_request(&basic("web", SECRET), &format!("token={}", token.as_str()))));
    assert!(!is_valid_later(f));
}

#[test]
fn creator_cannot_release_her_own_token_by_transferring_it() {
    let f = &mut Fixture::new(1);
    let token = [api_token(f, "eva")];
    let id = f.probe(0).view.all::<ApiToken>("").next().expect("one token").0.to_string();
    f.expect_ok(TransferApiToken { id, owner: USER.into(), by: eva() });
    assert_eq!(f.responses(&token), [Accepted]);
    Event::Disable.apply(f);
    assert_eq!(f.responses(&token), [Rejected]);
}

fn sign_in_at_provider(fixture: &mut Fixture) -> Session {
    let claims = [("preferred_username".to_owned(), json!("bob"))].into_iter().collect();
    let bob = ExternalIdentity { upstream: "work".into(), subject: "1".into(), claims, authenticated: None };
    fixture.expect_ok(LogInFromUpstream(bob)).signed_in().expect("no second factor").session
}

#[test]
fn app_password_is_suspended_after_30_days_without_a_provider_sign_in() {
    let f = &mut Fixture::new(1);
    let work = Upstream { name: "work".into(), issuer: "https://work.example".into(), ..Upstream::default() };
    f.configure(0, |config| config.upstreams = vec![Upstream { adds_users: true, ..work }]);
    let session = sign_in_at_provider(f);
    let created =
        f.expect_ok(CreateAppPassword { session, client: "mail".into(), name: "phone".into(), lifetime: None });
    let denial =
        |node: ViewProbe| node.view.check_app_password("mail", "bob", &created.password, node.now.wall).err();
    for _ in 0..2 {
        sign_in_at_provider(f);
        f.advance_days(29);
        assert_eq!(denial(f.probe(0)), None);
        f.advance_days(1);
        assert_eq!(denial(f.probe(0)), Some(AppPasswordDenial::ProviderSignInRequired));
    }
}
