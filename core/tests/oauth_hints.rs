//! Tests logout requests: an `id_token_hint` whose signing key was rotated, the matching of post-logout redirect
//! URIs, and `session_state`.

use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::{CreateClient, RotateSigningKey, WithdrawSigningKey};
use symbolon_core::config::MAX_SESSION_AGE;
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::oauth::{CheckLogoutRedirect, FindLogoutRedirect, LogoutOutcome, SignOut, jwks};
use symbolon_core::request::{Outcome, try_from_view};
use symbolon_core::state::{Client, KeyStage};
use symbolon_core::time::Now;

use crate::common::cluster::{Cluster, shop_client};
use crate::oauth_fixture::flow::{Flow, now_plus_s};
use crate::oauth_fixture::{SECRET, basic, claims};

const POST_LOGOUT_URI: &str = "https://app.example/bye";

fn query(parameters: &[(&str, &str)]) -> String {
    serde_urlencoded::to_string(parameters).expect("pairs")
}

#[test]
fn a_hint_outlives_its_key_on_every_node_until_the_key_is_withdrawn() {
    let mut cluster = Cluster::with_nodes(2);
    let app = Client { post_logout_redirect_uris: vec![POST_LOGOUT_URI.into()], ..shop_client() };
    let id = cluster.ask(0, CreateClient(app)).expect("a valid client").id;
    let view = cluster.nodes[0].view.clone();
    let signer = view.jws_signer(JwsAlgorithm::Es256).expect("the node signs");
    let sign = |sub| signer.build_jwt("JWT", &json!({ "iss": view.config.issuer, "aud": id, "sub": sub })).sign();
    let (hint, other) = (sign("eva"), sign("adam"));
    let signature = hint.rsplit_once('.').expect("a JWT").1;
    let forged = format!("{}.{signature}", other.rsplit_once('.').expect("a JWT").0);
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.run_ms(70_000);
    for _ in 0..26 {
        cluster.elapsed_ms += 3_600_000; // All sleep together: no clock moves against another.
        cluster.run_ms(10_000);
    }
    let accepts = |cluster: &Cluster, index: usize, hint: &str, after: Duration| {
        let (node, Now { wall, tick }) = (&cluster.nodes[index], cluster.now(index));
        let query = query(&[("id_token_hint", hint), ("post_logout_redirect_uri", POST_LOGOUT_URI)]);
        let now = Now { wall: wall.after(after), tick: tick.after(after) };
        let answer = try_from_view(&SignOut { query, cookie: None }, &node.view, now, &node.crypto);
        matches!(answer, Some(LogoutOutcome::AtOnce(_, Some(_))))
    };
    for index in 0..2 {
        let (view, now) = (&cluster.nodes[index].view, cluster.now(index).wall);
        assert!(!view.token_keys.contains_key(&signer.kid) && !jwks(view, now).to_string().contains(&*signer.kid));
        assert!(view.verify_jws("JWT", &hint, now).is_err());
        assert!(accepts(&cluster, index, &hint, Duration::ZERO));
        assert!(accepts(&cluster, index, &hint, MAX_SESSION_AGE - Duration::from_secs(26 * 3600)));
        assert!(!accepts(&cluster, index, &hint, MAX_SESSION_AGE));
        assert!(!accepts(&cluster, index, &forged, Duration::ZERO));
    }
    cluster.ask(1, WithdrawSigningKey { kid: signer.kid.to_string() }).expect("a retired key can be withdrawn");
    cluster.run_ms(5_000);
    assert!((0..2).all(|index| !accepts(&cluster, index, &hint, Duration::ZERO)));
}

#[test]
fn a_retired_key_serves_hints_at_both_endpoints_but_no_access_token() {
    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("the code is valid");
    let hint = tokens.id_token.clone().expect("an ID token");
    let kid = flow.world.view.signer.as_ref().expect("the node signs").kid.clone();
    assert!(flow.userinfo(&tokens).is_ok());
    flow.world.sign_with_new_key();
    flow.world.set_key_stage(&kid, KeyStage::Retiring(now_plus_s(10)));
    flow.world.now = now_plus_s(20);
    assert!(flow.userinfo(&tokens).is_err());
    let question = SignOut { query: query(&[("id_token_hint", &hint)]), cookie: Some(flow.cookie.clone().into()) };
    assert!(matches!(
        flow.world.decide(&question),
        Outcome::Done { answer: LogoutOutcome::AtOnce(Some(_), None), .. }
    ));
    assert_eq!(flow.redirect_params(&flow.query(&format!("&prompt=none&id_token_hint={hint}")), true)[0].0, "code");
}

#[test]
fn post_logout_uris_match_like_redirect_uris_and_rejections_name_the_uri() {
    let mut flow = Flow::new();
    let registered = [POST_LOGOUT_URI, "http://127.0.0.1/bye", "http://localhost/bye"].map(str::to_owned);
    for (offered, is_fapi, is_accepted) in [
        (POST_LOGOUT_URI, false, true),
        ("http://127.0.0.1:4711/bye", false, true),
        ("http://127.0.0.1:4711/bye", true, true),
        ("http://localhost:4711/bye", false, true),
        ("http://localhost:4711/bye", true, false),
        ("http://127.0.0.1:4711/other", false, false),
        ("http://127.0.0.1:4711@evil.example/bye", false, false),
        ("https://app.example/bye/", false, false),
        ("https://app.example/bye?more", false, false),
        ("https://app.example:8443/bye", false, false),
    ] {
        flow.world.edit_client("web", |web| {
            (web.post_logout_redirect_uris, web.fapi2) = (registered.to_vec(), is_fapi.then_some(true))
        });
        let query = query(&[("client_id", "web"), ("post_logout_redirect_uri", offered)]);
        let found = flow.world.answer(&FindLogoutRedirect { query: query.clone() }).map(|redirect| redirect.address);
        assert_eq!(found.as_deref(), is_accepted.then_some(offered), "{offered}");
        let Outcome::Done { answer, .. } = flow.world.decide(&CheckLogoutRedirect { query }) else {
            panic!("{offered}")
        };
        let recorded = answer.map(|rejected| (rejected.client, rejected.why.contains(offered)));
        assert_eq!(recorded, (!is_accepted).then(|| ("web".to_owned(), true)), "{offered}");
    }
    for (parameters, is_recorded) in
        [(vec![("post_logout_redirect_uri", POST_LOGOUT_URI)], true), (vec![("client_id", "web")], false)]
    {
        let outcome = flow.world.decide(&CheckLogoutRedirect { query: query(&parameters) });
        assert!(matches!(outcome, Outcome::Done { answer, .. } if answer.is_some() == is_recorded), "{parameters:?}");
    }
}

#[test]
fn session_state_is_the_sid_for_clients_with_back_channel_logout() {
    for logout_uri in [Some("https://app.example/out"), None] {
        let mut flow = Flow::new();
        let code = flow.code();
        flow.world.edit_client("web", |web| {
            (web.post_logout_redirect_uris, web.backchannel_logout_uri) =
                (vec![POST_LOGOUT_URI.into()], logout_uri.map(str::to_owned));
        });
        let first = flow.redeem(&code, "").expect("the code is valid");
        let refresh_token = first.refresh_token.as_deref().expect("a refresh token");
        let second = flow.refresh(&basic("web", SECRET), refresh_token, "").expect("the token is valid");
        for reply in [&first, &second] {
            let sid = claims(reply.id_token.as_deref().expect("an ID token"))["sid"].clone();
            assert!(sid.is_string());
            assert_eq!(json!(reply).get("session_state"), logout_uri.map(|_| &sid));
        }
    }
}
