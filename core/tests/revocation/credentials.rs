//! Issues each kind of credential, and returns a function that presents it as its protocol does.

use std::time::Duration;

use symbolon_core::admin::*;
use symbolon_core::apps::forward_auth::{CheckResult, ForwardAuthCheck};
use symbolon_core::apps::ldap::{Bind, ConfirmBind, Dn, LdapResult};
use symbolon_core::login::*;
use symbolon_core::oauth::*;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{Activity, TokenRole};
use symbolon_core::testkit;
use zeroize::Zeroizing;

use super::fixture::*;
use crate::common::cluster::config;
use crate::oauth_fixture::flow::{APP_REDIRECT_URI, client_request};
use crate::oauth_fixture::{SECRET, basic};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    Accepted,
    Rejected,
    Unavailable,
}

pub type CredentialPresenter = Box<dyn Fn(&ViewProbe) -> Response>;

fn response<T, E: PartialEq>(result: Result<T, E>, unavailable: E) -> Response {
    match result {
        Ok(_) => Response::Accepted,
        Err(fault) if fault == unavailable => Response::Unavailable,
        Err(_) => Response::Rejected,
    }
}

fn oauth_response<T>(result: Result<T, OAuthError>) -> Response {
    response(result.map_err(|error| error.error), "temporarily_unavailable")
}

pub fn secret_of(url: &str) -> Zeroizing<String> {
    url.rsplit('/').next().expect("a path").to_owned().into()
}

pub fn session(fixture: &mut Fixture) -> CredentialPresenter {
    let cookie = fixture.sign_in().cookie;
    Box::new(move |node| response(node.ask(OpenSession { cookie: cookie.clone() }), SessionFault::NotYet))
}

pub fn ticket(fixture: &mut Fixture) -> CredentialPresenter {
    let session = fixture.sign_in().session;
    let Ticket(ticket) = fixture.expect_ok(DemandSecondFactor { session, is_permitted: false });
    Box::new(move |node| response(node.ask(ReadTicket { ticket: ticket.clone() }), LoginFault::NotReady))
}

pub fn trusted_browser(fixture: &mut Fixture) -> CredentialPresenter {
    let cookie = fixture.ask(TrustBrowser { user: "eva".into() }).expect("a cookie");
    Box::new(move |node| {
        let ticket = node.ask(DemandSecondFactor { session: node.session().session, is_permitted: false });
        let proof = FactorProof::TrustedBrowser(cookie.clone());
        response(
            ticket.and_then(|Ticket(ticket)| node.ask(VerifySecondFactor { ticket, proof })),
            LoginFault::NotReady,
        )
    })
}

/// This cookie only selects a rate limit, so it has no response of its own for an unavailable node.
pub fn known_browser(fixture: &mut Fixture) -> CredentialPresenter {
    let cookie = fixture.ask(RememberBrowser { user: "eva".into() }).expect("a cookie");
    Box::new(move |node| match node.ask(IsKnownBrowser { cookie: cookie.clone().into(), user: "eva".into() }) {
        true => Response::Accepted,
        false if node.view.may(Activity::Validate) => Response::Rejected,
        false => Response::Unavailable,
    })
}

pub fn site_cookie(fixture: &mut Fixture) -> CredentialPresenter {
    let cookie = fixture.site_cookie();
    Box::new(move |node| {
        match node.ask(ForwardAuthCheck { app: "wiki".into(), headers: site_headers(Some(&cookie)) }).result() {
            CheckResult::Session => Response::Accepted,
            CheckResult::Unavailable => Response::Unavailable,
            _ => Response::Rejected,
        }
    })
}

pub fn refresh_token(fixture: &mut Fixture, app: &'static str, scope: &str) -> CredentialPresenter {
    let tokens = fixture.tokens(app, scope);
    Box::new(move |node| oauth_response(node.ask(refresh(app, &tokens))))
}

pub fn access_token(fixture: &mut Fixture, app: &str, scope: &str) -> CredentialPresenter {
    let form = format!("token={}", fixture.tokens(app, scope).access_token);
    Box::new(move |node| match node.ask(Introspect::new(client_request(&basic("auditor", SECRET), &form))) {
        Ok(Introspection::Inactive) => Response::Rejected,
        result => oauth_response(result),
    })
}

pub fn consent(fixture: &mut Fixture) -> CredentialPresenter {
    consent_to(fixture, authorization_query("web", "openid"))
}

/// The consent for a self-registered client to use the MCP server.
pub fn mcp_consent(fixture: &mut Fixture) -> CredentialPresenter {
    let document = serde_json::json!({ "client_name": "Agent", "redirect_uris": [APP_REDIRECT_URI], "token_endpoint_auth_method": "none" });
    let client = fixture.expect_ok(Register::new(document, None));
    consent_to(fixture, authorization_query(client["client_id"].as_str().expect("an ID"), "read"))
}

fn consent_to(fixture: &mut Fixture, query: String) -> CredentialPresenter {
    fixture.authorize(&query);
    Box::new(move |node| match node.ask(Authorize::new(&query, Some(node.session().cookie))) {
        Authorization::Back(url) if url.contains("?code=") => Response::Accepted,
        Authorization::NotNow(_) => Response::Unavailable,
        _ => Response::Rejected,
    })
}

pub fn app_password(fixture: &mut Fixture) -> CredentialPresenter {
    let session = fixture.sign_in().session;
    let name = format!("phone {}", fixture.sessions.len());
    let password =
        fixture.expect_ok(CreateAppPassword { session, client: "mail".into(), name, lifetime: None }).password;
    Box::new(move |node| {
        response(node.view.check_app_password("mail", "eva", &password, node.now.wall), AppPasswordDenial::NotReady)
    })
}

pub fn ldap_binding(fixture: &mut Fixture) -> CredentialPresenter {
    let dn = Dn::parse("uid=eva,ou=people,dc=mail,dc=symbolon").expect("a valid DN");
    let unconfirmed = fixture.expect_ok(Bind { dn, password: PASSWORD.to_owned().into() });
    let binding = fixture.expect_ok(ConfirmBind(unconfirmed));
    Box::new(move |node| response(binding.recheck(&node.view, node.now.wall), LdapResult::UNAVAILABLE))
}

pub fn api_token(fixture: &mut Fixture, owner: &str) -> CredentialPresenter {
    present_api_token(fixture.api_token(owner, 366).token)
}

/// A token that eva owns, but whose secret her account never received.
pub fn api_token_from_host(fixture: &mut Fixture) -> CredentialPresenter {
    let request = CreateApiToken {
        name: "host".into(),
        role: TokenRole::Admin,
        grants: [].into(),
        lifetime: Duration::from_millis(366 * DAY_MS),
        owner: Some("eva".into()),
        creator: Actor::Operator,
    };
    present_api_token(fixture.expect_ok(request).token)
}

fn present_api_token(token: Zeroizing<String>) -> CredentialPresenter {
    Box::new(move |node| response(node.ask(AuthenticateApiToken { token: token.clone() }), ApiTokenFault::NotReady))
}

pub fn link(fixture: &mut Fixture, user: &str, maker: Actor) -> CredentialPresenter {
    let link = fixture.expect_ok(MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker });
    let link = secret_of(&link.expect("a wrapping key").address);
    Box::new(move |node| response(node.ask(ReadLink { link: link.clone(), session: None }), LinkFault::NotReady))
}

pub fn email_link(fixture: &mut Fixture) -> CredentialPresenter {
    let session = fixture.sign_in().session;
    let link =
        secret_of(&fixture.expect_ok(RequestEmailChange { session, address: "new@example.org".into() }).link.address);
    Box::new(move |node| response(node.ask(ReadEmailLink { link: link.clone() }), EmailLinkFault::NotReady))
}

pub fn user_invitation(fixture: &mut Fixture, creator: Actor) -> CredentialPresenter {
    let lifetime = Duration::from_millis(28 * DAY_MS);
    let request = CreateInvitation { description: String::new(), lifetime, max_uses: 1, groups: [].into(), creator };
    let secret = secret_of(&fixture.expect_ok(request).link);
    Box::new(move |node| response(node.ask(ReadInvitation { secret: secret.clone() }), InvitationFault::NotReady))
}

pub fn node_invitation(fixture: &mut Fixture, creator: Actor) -> CredentialPresenter {
    let crypto = fixture.probe(0).crypto;
    let (key, newcomer) =
        (fixture.expect_ok(OnBehalfOf(creator, Invite)).key(&crypto), IdentityKeys::generate(&crypto));
    let node = testkit::peer_info(&newcomer, &config("newcomer"));
    let (by_invitation, by_newcomer) = (key.sign(&join_message(&node)), newcomer.signer().sign(&join_message(&node)));
    let join = Join { node, invitation: key.public(), by_invitation, by_newcomer };
    Box::new(move |node| response(node.ask(join.clone()), Refusal::Unavailable))
}

/// Issues a credential with an API token that eva created for another owner.
pub fn via_foreign_api_token(
    fixture: &mut Fixture,
    issue: fn(&mut Fixture, Actor) -> CredentialPresenter,
) -> CredentialPresenter {
    let token = fixture.api_token(testkit::USER, 1).token;
    let script = Actor::ApiToken(fixture.expect_ok(AuthenticateApiToken { token }).into());
    issue(fixture, script)
}

/// Issues a credential with an API token of eva's.
pub fn via_api_token(
    fixture: &mut Fixture,
    issue: fn(&mut Fixture, Actor) -> CredentialPresenter,
) -> CredentialPresenter {
    let script = fixture.api_token_actor();
    issue(fixture, script)
}
