//! Authorization codes: who gets one, who may redeem it, and what happens when one is used twice.

use serde_json::Value as Json;
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{
    Authorization, BearerError, ClientRequest, ConfirmSignIn, Form, Revoke, discovery, pkce_challenge,
};
use symbolon_core::request::{Change, Outcome};
use symbolon_core::state::{Client, EntryId, EntryValue, Profile, RevocationMark, Sub, status};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, EVA, Flow, VERIFIER, now_plus_s};
use crate::oauth_fixture::*;

#[test]
fn confidential_client_refreshes_while_user_is_signed_in() {
    let mut flow = Flow::new();
    let web = basic("web", SECRET);
    let code = flow.code();
    let first = flow.redeem(&code, "").expect("the code is good");
    let refresh = first.refresh_token.clone().expect("the app has a secret");
    let fresh = flow.refresh(&web, &refresh, "").expect("she is signed in");
    assert_eq!(
        (&fresh.scope, &fresh.refresh_token),
        (&first.scope, &first.refresh_token),
        "the one that it has stays good"
    );
    let [before, after] = [&first, &fresh].map(|reply| claims(reply.id_token.as_deref().expect("openid")));
    assert_eq!(
        (&after["sub"], &after["auth_time"], &after["nonce"]),
        (&before["sub"], &before["auth_time"], &Json::Null)
    );
    assert_eq!(flow.refresh(&web, &refresh, "&scope=read").expect("less is fine").scope.as_deref(), Some("read"));
    assert_eq!(flow.refresh(&web, &refresh, "&scope=read+phone").map(|_| ()), Err("invalid_scope"));
    assert_eq!(flow.refresh(&web, &code, "").map(|_| ()), Err("invalid_grant"), "a code is no refresh token");

    let other = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    flow.world.register("other", other);
    let thief = basic("other", SECRET);
    assert_eq!(flow.refresh(&thief, &refresh, "").map(|_| ()), Err("invalid_grant"));
    assert_eq!(flow.revoke(&thief, &refresh), Err("invalid_grant"));
    assert!(flow.userinfo(&fresh).is_ok());
    assert_eq!(flow.revoke(&web, &refresh), Ok(()));
    assert_eq!(flow.refresh(&web, &refresh, "").map(|_| ()), Err("invalid_grant"));
    assert_eq!([flow.userinfo(&first), flow.userinfo(&fresh)], [const { Err(BearerError::InvalidToken) }; 2]);
}

#[test]
fn a_refresh_token_ends_with_the_session_and_with_a_stolen_code() {
    let web = basic("web", SECRET);
    let ends = |change: &dyn Fn(&mut Flow, &str)| {
        let mut flow = Flow::new();
        let code = flow.code();
        let refresh = flow.redeem(&code, "").expect("the code is good").refresh_token.expect("it comes with one");
        flow.refresh(&web, &refresh, "").expect("she is signed in");
        change(&mut flow, &code);
        assert_eq!(flow.refresh(&web, &refresh, "").map(|_| ()), Err("invalid_grant"));
    };
    ends(&|flow, code| assert!(flow.redeem(code, "").is_err()));
    ends(&|flow, _| flow.world.put_value(status::USERS, "eva", status::denied_value()));
    ends(&|flow, _| flow.world.now = now_plus_s(8 * 3600));
    ends(&|flow, _| {
        let Outcome::Done { answer, .. } = flow.world.decide(&OpenSession { cookie: flow.cookie.clone().into() })
        else {
            panic!("it opens")
        };
        let entry = EntryId::session(answer.expect("she is signed in").sid);
        flow.world.view.entries.insert(now_plus_s(8 * 3600), entry, EntryValue::default());
    });
}

#[test]
fn exceeding_revocation_quota_affects_only_that_user() {
    let mut flow = Flow::new();
    let code = flow.code();
    let token = flow.redeem(&code, "").expect("the code is good").access_token;
    let form = Form::parse(format!("token={token}").as_bytes()).expect("a form");
    let question = Revoke::new(ClientRequest::new(Some(&basic("web", SECRET)), form));
    let Outcome::Done { answer: Ok(()), changes } = flow.world.decide(&question) else { panic!("it is its own") };
    // The replica counts revocations by owner, and beyond the quota it revokes all of the owner's tokens.
    let eva = RevocationMark::Access { user: "eva", client: "web" }.cell();
    assert!(matches!(&changes[..], [Change::Invalidate { owner: Some(owner), .. }] if *owner == eva), "{changes:?}");
}

#[test]
fn an_app_learns_who_signed_in() {
    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("the code is the app's");
    let id = claims(tokens.id_token.as_deref().expect("openid was asked for"));
    assert_eq!((&id["aud"], &id["nonce"], &id["sub"]), (&"web".into(), &"n1".into(), &EVA.to_string().into()));
    assert_eq!(id["iss"], ISSUER);
    assert_eq!(id["auth_time"], NOW.seconds());
    assert_eq!(tokens.scope.as_deref(), Some("email openid read"));
    let info = flow.userinfo(&tokens).expect("the token is good");
    assert_eq!(info, serde_json::json!({ "sub": EVA.to_string(), "email": "eva@example.org" }));
    let introspected = flow.world.introspect_json(&tokens.access_token);
    assert_eq!((&introspected["username"], &introspected["active"]), (&"eva".into(), &true.into()));
    assert!(!jwt_part(&tokens.access_token, 1).to_string().contains("eva"), "apps do not see the login name");

    let client = flow.world.issue_token("scope=read");
    assert_eq!(flow.userinfo(&client), Err(BearerError::InsufficientScope), "there is no person behind it");
}

#[test]
fn app_receives_the_authentication_methods() {
    for (amr, acr) in [(&["pwd"][..], "1"), (&["pwd", "otp", "mfa"], "2"), (&["hwk", "mfa"], "2"), (&["hwk"], "1")] {
        let mut flow = Flow::new();
        flow.cookie = Flow::sign_in_by(&flow.world, amr);
        // No value of `acr_values` leads to a refusal.
        let code = flow.redirect_params(&flow.query("&acr_values=9+gold"), true).swap_remove(0).1;
        let first = flow.redeem(&code, "").expect("the code is the app's");
        let refresh = first.refresh_token.clone().expect("the app has a secret");
        let fresh = flow.refresh(&basic("web", SECRET), &refresh, "").expect("she is signed in");
        for tokens in [first, fresh] {
            let id = claims(tokens.id_token.as_deref().expect("openid was asked for"));
            assert_eq!((&id["acr"], &id["amr"]), (&acr.into(), &serde_json::json!(amr)));
        }
    }
    assert_eq!(discovery(&config())["acr_values_supported"], serde_json::json!(["1", "2"]));
}

#[test]
fn a_code_that_is_used_twice_ends_its_tokens() {
    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("once");
    assert_eq!(flow.redeem(&code, "").expect_err("twice"), "invalid_grant");
    assert_eq!(flow.userinfo(&tokens), Err(BearerError::InvalidToken));
    assert_eq!(flow.world.introspect_json(&tokens.access_token)["active"], false);

    // Each side of a partition redeems the code once. After healing, the tokens of both are revoked.
    let (code, mut other) = (flow.code(), Flow::new());
    other.cookie = flow.cookie.clone();
    let here = flow.redeem(&code, "").expect("once here");
    let there = other.redeem(&code, "").expect("once there");
    for (expiry, entry, value) in other.world.view.entries.iter() {
        flow.world.view.entries.insert(expiry, *entry, value.clone());
    }
    assert_eq!([flow.userinfo(&here), flow.userinfo(&there)], [const { Err(BearerError::InvalidToken) }; 2]);
}

#[test]
fn redemption_without_proof_neither_uses_nor_revokes_the_code() {
    let mut flow = Flow::new();
    let code = flow.code();
    let web = basic("web", SECRET);
    let right = format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}");
    for (who, form) in [
        (web.as_str(), format!("redirect_uri={APP_REDIRECT_URI}")),
        (&web, format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}2")),
        (&web, format!("redirect_uri={APP_REDIRECT_URI}2&code_verifier={VERIFIER}")),
        (&web, format!("code_verifier={VERIFIER}")),
        (&web, format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={}", pkce_challenge(VERIFIER))),
        ("", format!("client_id=phone&{right}")),
    ] {
        assert_eq!(flow.redeem_as(who, &code, &form).expect_err("not proven"), "invalid_grant", "{form}");
    }
    for bit in [0, 5, 17, 30, 60, code.len() * 3 / 4 - 1] {
        let mut altered = code.clone().into_bytes();
        altered[bit] = if altered[bit] == b'A' { b'B' } else { b'A' };
        let altered = String::from_utf8(altered).expect("ASCII");
        assert!(flow.redeem(&altered, "").is_err(), "character {bit}");
    }
    flow.redeem(&code, "").expect("it is as good as before");
}

#[test]
fn a_code_ends_with_its_time_and_with_the_session() {
    let code = Flow::new().code();
    let later = |change: &dyn Fn(&mut World)| {
        let mut flow = Flow::new();
        change(&mut flow.world);
        flow.redeem(&code, "").map(|_| ())
    };
    assert_eq!(later(&|world| world.now = Wall(NOW.0 + 49_999)), Ok(()));
    assert_eq!(later(&|world| world.now = Wall(NOW.0 + 50_000)), Err("invalid_grant"));
    let (mut flow, code) = (Flow::new(), code.clone());
    let tokens = flow.redeem(&code, "").expect("in time");
    flow.world.now = Wall(NOW.0 + 50_000);
    assert_eq!(flow.redeem(&code, "").map(|_| ()), Err("invalid_grant"));
    assert_eq!(flow.userinfo(&tokens), Err(BearerError::InvalidToken), "also a late one ends what a thief got");
    assert_eq!(later(&|world| world.put_value(status::USERS, "eva", status::denied_value())), Err("invalid_grant"));
    assert_eq!(later(&|world| world.put("eva", &Sub([8; 16]))), Err("invalid_grant"), "another person");
    assert_eq!(later(&|world| world.remove::<Profile>("eva")), Err("missing"), "peers are asked about her");

    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("she is signed in");
    flow.world.put_value(status::USERS, "eva", status::denied_value());
    assert_eq!(flow.userinfo(&tokens), Err(BearerError::InvalidToken), "who is disabled is out");
}

#[test]
fn only_registered_redirect_uris_are_accepted() {
    let flow = Flow::new();
    let with = |from: &str, to: &str| flow.query("").replace(from, to);
    for (query, problem) in [
        (with("client_id=web", "client_id=nobody"), "client_id does not match a registered client"),
        (with("client_id=web&", ""), "client_id is missing"),
        (with("%2Fback", "%2Fback2"), "the redirect URI is not registered for this client"),
        (
            with("https%3A%2F%2Fapp.example", "https%3A%2F%2Fevil.example"),
            "the redirect URI is not registered for this client",
        ),
        (format!("{}&client_id=web", flow.query("")), "client_id must not be sent more than once"),
        ("%".to_owned(), "the authorization request URL is malformed"),
    ] {
        let Authorization::Broken { problem: found, .. } = flow.authorize(&query, true) else { panic!("{query}") };
        assert_eq!(found, problem);
    }
    for (query, error) in [
        (with("response_type=code", "response_type=token"), "unsupported_response_type"),
        (with("&code_challenge_method=S256", ""), "invalid_request"),
        (with("S256", "plain"), "invalid_request"),
        (flow.query("&request=x"), "invalid_request_object"),
        (flow.query("&request_uri=https://app.example/r"), "request_uri_not_supported"),
        (flow.query("&response_mode=fragment"), "invalid_request"),
        (flow.query("&prompt=none+login"), "invalid_request"),
        (flow.query("&max_age=x"), "invalid_request"),
    ] {
        assert_eq!(flow.redirect_params(&query, true)[0], ("error".to_owned(), error.to_owned()), "{query}");
    }
    // RFC 8252, section 7.3: a native app listens on any free loopback port.
    let phone = |address: &str| {
        let address = serde_urlencoded::to_string([("redirect_uri", address)]).expect("a pair");
        let query = flow.query("").replace("client_id=web", "client_id=phone");
        let start = query.find("redirect_uri=").expect("it is there");
        let end = start + query[start..].find('&').expect("it is not the last");
        matches!(
            flow.authorize(&format!("{}{address}{}", &query[..start], &query[end..]), true),
            Authorization::Consent(_)
        )
    };
    assert!(phone("http://127.0.0.1:51004/back") && phone("http://127.0.0.1/back"));
    assert!(!phone("http://127.0.0.1.evil.example/back") && !phone("http://127.0.0.1:1@evil.example/back"));
}

#[test]
fn sign_in_after_a_revocation_is_valid_on_a_node_that_lacks_it() {
    let (mut behind, mut ahead) = (Flow::new(), Flow::new());
    ahead.world.write_mark(RevocationMark::User("eva"));
    let former = behind.code();
    behind.cookie = Flow::sign_in(&ahead.world);
    let code = behind.code();
    let tokens = behind.redeem(&code, "").expect("she is signed in");
    assert!(ahead.userinfo(&tokens).is_ok(), "she signed in after the revocation");
    let tokens = behind.redeem(&former, "").expect("the node has not heard of it");
    assert_eq!(ahead.userinfo(&tokens), Err(BearerError::InvalidToken), "she signed in before it");
}

#[test]
fn request_for_a_different_user_gets_no_code() {
    let flow = Flow::new();
    let hint = |sub: Sub| {
        use base64::Engine;
        let claims = format!(r#"{{"sub":"{sub}"}}"#);
        format!("&id_token_hint=x.{}.x", base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims))
    };
    let silent = |more: &str| flow.redirect_params(&flow.query(&format!("&prompt=none{more}")), true)[0].clone();
    assert_eq!(silent(&hint(EVA)).0, "code");
    assert_eq!(silent(&hint(Sub([8; 16]))).1, "login_required");
    assert_eq!(silent("&id_token_hint=x").1, "login_required");
    let other = flow.query(&hint(Sub([8; 16])));
    assert!(matches!(flow.authorize(&other, true), Authorization::SignIn { .. }), "the other one may sign in");
}

#[test]
fn app_can_require_reauthentication() {
    let mut flow = Flow::new();
    let asks = |flow: &Flow, query: &str, is_signed_in| {
        matches!(flow.authorize(query, is_signed_in), Authorization::SignIn { .. })
    };
    assert!(asks(&flow, &flow.query(""), false) && !asks(&flow, &flow.query(""), true));
    assert_eq!(flow.redirect_params(&flow.query("&prompt=none"), false)[0].1, "login_required");
    flow.world.now = now_plus_s(100);
    let (aged, again) = (flow.query("&max_age=99"), flow.query("&prompt=login"));
    assert!(asks(&flow, &aged, true) && !asks(&flow, &flow.query("&max_age=100"), true) && asks(&flow, &again, true));

    // The proof of a sign-in holds for this request and this session alone.
    let session = flow.world.issue_session("eva", EVA, &["pwd"]);
    let confirm = ConfirmSignIn { query: again.clone(), session: session.1 };
    let Outcome::Done { answer: Some(proven), .. } = flow.world.decide(&confirm) else { panic!("it can sign") };
    assert!(asks(&flow, &proven, true), "the session from before is not that of the proof");
    flow.cookie = session.0.to_string();
    assert!(!asks(&flow, &proven, true));
    let proof = proven.strip_prefix(&again).expect("the proof stands last");
    assert!(asks(&flow, &format!("{}{proof}", flow.query("&prompt=login&max_age=5")), true));
}

#[test]
fn code_for_one_resource_cannot_be_redeemed_for_another_of_the_client() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.audience = vec!["https://a.example".into(), "https://b.example".into()]);
    let code = flow.redirect_params(&flow.query("&resource=https://a.example"), true).swap_remove(0).1;

    assert_eq!(flow.redeem(&code, "&resource=https://b.example").err(), Some("invalid_target"));
    let tokens = flow.redeem(&code, "").expect("the code is unused");
    assert_eq!(claims(&tokens.access_token)["aud"], "https://a.example");
}

#[test]
fn id_token_has_the_time_of_the_sign_in_and_the_lifetime_of_the_access_token() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.access_token_ttl_s = Some(120));
    flow.world.now = now_plus_s(1000);

    let id = claims(&flow.tokens().id_token.expect("an ID token"));
    assert_eq!(id["auth_time"], NOW.seconds());
    assert_eq!(id["exp"], now_plus_s(1120).seconds());
}

#[test]
fn post_logout_uri_is_not_a_redirect_uri() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.post_logout_redirect_uris = vec!["https://app.example/bye".into()]);

    let query = flow.query("").replace("%2Fback", "%2Fbye");
    assert!(matches!(flow.authorize(&query, true), Authorization::Broken { .. }));
}

#[test]
fn userinfo_returns_the_name_only_with_the_profile_scope() {
    let mut flow = Flow::new();
    flow.world.put("eva", &Profile { name: Some("Eva King".into()), ..Profile::default() });

    for (scope, expected) in [("profile", Some("Eva King")), ("email", None)] {
        let code = flow.redirect_params(&flow.query("").replace("email", scope), true).swap_remove(0).1;
        let tokens = flow.redeem(&code, "").expect("the code is valid");
        assert_eq!(flow.userinfo(&tokens).expect("the token is valid")["name"].as_str(), expected);
    }
}
