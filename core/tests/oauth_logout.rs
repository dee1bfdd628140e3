//! Logout: immediate for an app of this session, after a confirmation for any other caller. Every app is notified.

use symbolon_core::oauth::{Authorize, FindLogoutRedirect, LogoutOutcome, SendLogoutTokens, SignOut, TokenReply};
use symbolon_core::request::{Change, Outcome, Work};
use symbolon_core::state::{AppRule, Client, EntryId, EntryKind, RevocationMark, status};

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, Flow, VERIFIER, now_plus_s};
use crate::oauth_fixture::*;

const POST_LOGOUT_URI: &str = "https://app.example/bye";

fn with_logout_redirect() -> Flow {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| {
        web.post_logout_redirect_uris = vec![POST_LOGOUT_URI.into()];
        web.backchannel_logout_uri = Some("https://app.example/heard".to_owned());
    });
    flow
}

fn sign_out(flow: &Flow, parameters: &[(&str, &str)], is_signed_in: bool) -> LogoutOutcome {
    let query = serde_urlencoded::to_string(parameters).expect("pairs");
    let cookie = is_signed_in.then(|| flow.cookie.clone().into());
    flow.world.answer(&SignOut { query, cookie })
}

/// Gets tokens for a code, and also records the app as a client of the session.
fn tokens(flow: &mut Flow) -> TokenReply {
    let question = Authorize::new(&flow.query(""), Some(flow.cookie.clone().into()));
    let Outcome::Done { changes, .. } = flow.world.decide(&question) else { panic!("it is decided") };
    flow.apply(changes);
    let code = flow.code();
    flow.redeem(&code, "").expect("the code is good")
}

#[test]
fn app_can_sign_out_only_the_session_of_its_token() {
    let mut flow = with_logout_redirect();
    let token = tokens(&mut flow).id_token.expect("an ID token");
    let hint = ("id_token_hint", token.as_str());
    let LogoutOutcome::AtOnce(Some(session), Some(redirect)) =
        sign_out(&flow, &[hint, ("post_logout_redirect_uri", POST_LOGOUT_URI), ("state", "a b")], true)
    else {
        panic!("it is the app of this session")
    };
    assert_eq!((session.user.as_str(), redirect.address), ("eva", format!("{POST_LOGOUT_URI}?state=a+b")));
    assert!(matches!(sign_out(&flow, &[hint], true), LogoutOutcome::AtOnce(Some(_), None)));
    flow.world.now = now_plus_s(3600);
    assert!(
        matches!(sign_out(&flow, &[hint], true), LogoutOutcome::AtOnce(Some(_), None)),
        "also when it has expired"
    );

    let forged = format!("{}x", &token[..token.len() - 1]);
    for asked in [
        vec![],
        vec![("client_id", "web"), ("post_logout_redirect_uri", POST_LOGOUT_URI)],
        vec![("id_token_hint", forged.as_str()), ("post_logout_redirect_uri", POST_LOGOUT_URI)],
        vec![hint, ("client_id", "phone")],
        vec![hint, ("post_logout_redirect_uri", "https://evil.example/")],
    ] {
        assert!(matches!(sign_out(&flow, &asked, true), LogoutOutcome::Ask(_)), "{asked:?}");
        assert_eq!(
            sign_out(&flow, &asked, false),
            LogoutOutcome::AtOnce(None, None),
            "and it leads nowhere: {asked:?}"
        );
    }
    // An old token does not end a later session.
    flow.cookie = Flow::sign_in(&flow.world);
    assert!(matches!(
        sign_out(&flow, &[hint, ("post_logout_redirect_uri", POST_LOGOUT_URI)], true),
        LogoutOutcome::Ask(_)
    ));
}

#[test]
fn every_app_of_a_session_is_notified_of_logout() {
    let mut flow = with_logout_redirect();
    let id = claims(tokens(&mut flow).id_token.as_deref().expect("an ID token"));
    let sid = flow.session().sid;
    assert_eq!(flow.world.view.pending_logouts(), [[0; 16]; 0], "the session goes on");
    assert!(
        matches!(flow.world.decide(&SendLogoutTokens { sid }), Outcome::Done { answer: true, changes } if changes.is_empty())
    );
    let before = flow.world.view.clone();
    flow.world.view.entries.insert(now_plus_s(99_999), EntryId::session(sid), Default::default());
    assert_eq!(flow.world.view.pending_logouts(), [sid]);
    let Outcome::Work(Work::SendLogoutToken { app, address, text, signer, source }) =
        flow.world.decide(&SendLogoutTokens { sid })
    else {
        panic!("the app is told")
    };
    assert_eq!((app.as_str(), address.as_str()), ("web", "https://app.example/heard"));
    assert_eq!(source, symbolon_core::request::UrlSource::Administrator);
    let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    flow.world.put("web", &Client { is_self_registered: Some(true), ..web.clone() });
    assert!(
        matches!(flow.world.decide(&SendLogoutTokens { sid }), Outcome::Work(Work::SendLogoutToken { source: of, .. }) if of != source)
    );
    flow.world.put("web", &web);
    let token = signer.sign(text);
    let payload = claims(&token);
    assert_eq!((&payload["sub"], &payload["sid"], &payload["aud"]), (&id["sub"], &id["sid"], &id["aud"]));
    assert!(
        payload["events"]["http://schemas.openid.net/event/backchannel-logout"].is_object()
            && payload["nonce"].is_null()
    );
    assert_eq!(jwt_part(&token, 0)["typ"], "logout+jwt");

    // A node that has not received the app yet leaves the logout to others. A deleted app is not notified.
    flow.world.remove::<Client>("web");
    assert!(
        matches!(flow.world.decide(&SendLogoutTokens { sid }), Outcome::Done { answer: false, changes } if changes.is_empty())
    );
    flow.world.put_value(status::CLIENTS, "web", status::denied_value());
    assert!(
        matches!(flow.world.decide(&SendLogoutTokens { sid }), Outcome::Done { answer: true, changes } if changes.len() == 1)
    );

    // Signing out everywhere also signs the person out of all apps.
    flow.world.view = before;
    flow.world.write_mark(RevocationMark::User("eva"));
    assert_eq!(flow.world.view.pending_logouts(), [sid]);
}

#[test]
fn session_records_each_client_once() {
    let mut flow = with_logout_redirect();
    let visit = |flow: &Flow| {
        let question = Authorize::new(&flow.query(""), Some(flow.cookie.clone().into()));
        let Outcome::Done { changes, .. } = flow.world.decide(&question) else { panic!("it is decided") };
        changes
    };
    let changes = visit(&flow);
    assert!(matches!(&changes[..], [Change::InsertEntry { .. }, Change::InsertEntry { .. }]));
    flow.apply(changes);
    assert!(
        matches!(&visit(&flow)[..], [Change::InsertEntry { entry, .. }] if entry.kind == EntryKind::APP_SESSIONS)
    );
}

#[test]
fn logout_without_matching_hint_can_return_to_the_app() {
    let mut flow = with_logout_redirect();
    let earlier = tokens(&mut flow).id_token.expect("an ID token");
    flow.cookie = Flow::sign_in(&flow.world);
    let back = |flow: &Flow, parameters: &[(&str, &str)]| {
        let query = serde_urlencoded::to_string(parameters).expect("pairs");
        flow.world.answer(&FindLogoutRedirect { query }).map(|redirect| redirect.address)
    };
    let (to, evil) =
        (("post_logout_redirect_uri", POST_LOGOUT_URI), ("post_logout_redirect_uri", "https://evil.example/"));
    for (parameters, expected) in [
        (vec![("client_id", "web"), to], Some(POST_LOGOUT_URI.to_owned())),
        (vec![("id_token_hint", earlier.as_str()), to], Some(POST_LOGOUT_URI.to_owned())),
        (vec![("client_id", "web"), to, ("state", "a b")], Some(format!("{POST_LOGOUT_URI}?state=a+b"))),
        (vec![("client_id", "web"), evil], None),
        (vec![("id_token_hint", earlier.as_str()), evil], None),
        (vec![("client_id", "phone"), to], None),
        (vec![("client_id", "nobody"), to], None),
        (vec![("client_id", "web")], None),
        (vec![to], Some(POST_LOGOUT_URI.to_owned())),
        (vec![("id_token_hint", "invalid"), to], None),
    ] {
        assert_eq!(back(&flow, &parameters), expected, "{parameters:?}");
    }
}

#[test]
fn logout_that_names_no_app_links_to_the_only_app_with_the_uri() {
    let mut flow = with_logout_redirect();
    let link = |flow: &Flow, uri: &str| {
        let parameters = [("post_logout_redirect_uri", uri), ("state", "s")];
        assert_eq!(sign_out(flow, &parameters, false), LogoutOutcome::AtOnce(None, None), "never a redirect");
        let query = serde_urlencoded::to_string(parameters).expect("pairs");
        let Outcome::Done { answer, .. } = flow.world.decide(&FindLogoutRedirect { query }) else {
            panic!("an anonymous request must not start a lookup")
        };
        answer.inspect(|link| assert_eq!(link.address, format!("{uri}?state=s"))).map(|link| link.app)
    };
    let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    let other = Client { name: "Other".into(), ..web.clone() };
    assert_eq!(link(&flow, "https://app.example/unknown"), None);
    assert_eq!(link(&flow, POST_LOGOUT_URI), Some(web.name.clone()));

    flow.world.register("dynamic", Client { is_self_registered: Some(true), ..other.clone() });
    assert_eq!(link(&flow, POST_LOGOUT_URI), Some(web.name.clone()), "a self-registered app hides no link");
    flow.world.register("other", other.clone());
    assert_eq!(link(&flow, POST_LOGOUT_URI), None, "two apps");
    flow.world.put("web", &AppRule { groups: Some(Default::default()), ..AppRule::default() });
    assert_eq!(link(&flow, POST_LOGOUT_URI).as_deref(), Some("Other"), "an app that admits no users is ignored");
    flow.world.delete_client("other");
    assert_eq!(link(&flow, POST_LOGOUT_URI), None, "only closed, deleted and self-registered apps remain");

    let wildcard = Client { post_logout_redirect_uris: vec!["https://app.example/*".into()], ..other.clone() };
    flow.world.register("wildcard", wildcard.clone());
    assert_eq!(link(&flow, POST_LOGOUT_URI), None, "only apps from Keycloak have wildcards");
    flow.world.register("wildcard", Client { keycloak_realm: Some("main".into()), ..wildcard });
    assert_eq!(link(&flow, POST_LOGOUT_URI).as_deref(), Some("Other"));
    assert_eq!(link(&flow, "https://app.example.evil.example/bye"), None);
    flow.world.register("exact", other);
    assert_eq!(link(&flow, POST_LOGOUT_URI), None, "a wildcard counts like an exact match");
}

#[test]
fn two_apps_receive_different_sids_for_one_session() {
    let mut flow = with_logout_redirect();
    let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    flow.world.register("other", web);

    let [first, second] = ["web", "other"].map(|app| {
        let query = flow.query("").replace("client_id=web", &format!("client_id={app}"));
        let (_, changes) =
            flow.world.run(&Authorize::new(&query, Some(flow.cookie.clone().into())), |work| panic!("{work:?}"));
        flow.apply(changes);

        let code = flow.redirect_params(&query, true).swap_remove(0).1;
        let form = format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}");
        let tokens = flow.redeem_as(&basic(app, SECRET), &code, &form).expect("the code is valid");
        claims(&tokens.id_token.expect("an ID token"))["sid"].as_str().expect("a sid").to_owned()
    });
    assert_ne!(first, second);
}

#[test]
fn sign_out_under_a_fast_clock_ends_the_session_that_seems_expired() {
    let mut flow = with_logout_redirect();
    flow.world.now = now_plus_s(400 * 24 * 3600);
    assert!(matches!(sign_out(&flow, &[], true), LogoutOutcome::AtOnce(Some(_), None)));
}
