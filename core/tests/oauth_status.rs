//! Tests introspection, revocation, the JWK Set and the discovery metadata.

use std::sync::Arc;

use serde_json::json;
use symbolon_core::config::Config;
use symbolon_core::crdt::ExpiringMap;
use symbolon_core::keys::signing::OwnKey;
use symbolon_core::oauth::{Introspection, SignatureCache, TokenError, discovery, jwks, jwks_max_age, verify};
use symbolon_core::state::{
    Client, ClientAuthMethod, DataKey, EntryId, EntryValue, KeyStage, RevocationMark, status,
};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::now_plus_s;
use crate::oauth_fixture::*;

fn inactive_response() -> serde_json::Value {
    json!({"active": false})
}

/// The answer that `app` gets when it revokes this token.
fn revoke(world: &World, token: &str) -> Verdict<Option<(EntryId, Wall)>> {
    world.revoke(Some(&basic("app", SECRET)), &format!("token={token}"))
}

#[test]
fn an_active_token_is_described() {
    let world = World::new();
    let token = world.issue_token("scope=read").access_token;
    let claims = claims(&token);
    let expected = json!({
        "active": true, "scope": "read", "client_id": "app", "token_type": "Bearer", "sub": "app", "aud": ISSUER,
        "iss": ISSUER, "exp": claims["exp"], "iat": claims["iat"], "jti": claims["jti"],
    });
    assert_eq!(world.introspect_json(&token), expected);
    assert_eq!(world.introspect_json(&format!("{token}&token_type_hint=refresh_token")), expected);
}

#[test]
fn only_a_confidential_client_may_introspect() {
    let world = World::new();
    let token = world.issue_token("").access_token;
    let attempts = [(None, "client_id=spa&"), (None, ""), (Some(basic("app", "wrong")), "")];
    for (authorization, parameters) in attempts {
        let verdict = world.introspect(authorization.as_deref(), &format!("{parameters}token={token}"));
        let (Verdict::Refused(error) | Verdict::Missing(DataKey::Client(_), Err(error))) = verdict else {
            panic!("{verdict:?}")
        };
        assert_eq!((error.error, error.status, error.challenge), ("invalid_client", 401, true));
    }
    let Verdict::Refused(error) = world.introspect(Some(&basic("app", SECRET)), "token=") else { panic!("no token") };
    assert_eq!((error.error, error.status), ("invalid_request", 400));
    let unknown = world.introspect(Some(&basic("who", SECRET)), &format!("token={token}"));
    assert!(matches!(unknown, Verdict::Missing(DataKey::Client(_), Err(_))));
}

#[test]
fn a_token_is_inactive_at_its_expiry_and_stays_so_below_the_purge_mark() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    world.now = Wall(now_plus_s(600).0 - 1);
    assert_eq!(world.introspect_json(&token)["active"], true);
    world.now = now_plus_s(600);
    assert_eq!(world.introspect_json(&token), inactive_response());

    world.now = NOW;
    world.view.entries.purge(now_plus_s(600));
    assert_eq!(world.introspect_json(&token), inactive_response(), "a clock that went back revives nothing");
    assert_eq!(verify(&world.view, &token, NOW, &SignatureCache::default()), Err(TokenError::Expired));
}

#[test]
fn future_dated_token_is_not_yet_valid() {
    let mut world = World::new();
    world.now = now_plus_s(11);
    let token = world.issue_token("").access_token;
    assert_eq!(verify(&world.view, &token, NOW, &SignatureCache::default()), Err(TokenError::NotYetValid));
    assert!(
        verify(&world.view, &token, now_plus_s(1), &SignatureCache::default()).is_ok(),
        "within the drift budget"
    );
}

#[test]
fn a_revoked_token_is_inactive() {
    let mut world = World::new();
    let (token, other) = (world.issue_token("").access_token, world.issue_token("").access_token);
    let Verdict::Done(Some((id, expires))) = revoke(&world, &token) else { panic!("not revoked") };
    assert_eq!(expires, now_plus_s(600));
    world.view.entries.insert(expires, id, EntryValue::default());
    assert_eq!(world.introspect_json(&token), inactive_response());
    assert_eq!(world.introspect_json(&other)["active"], true);
    assert_eq!(revoke(&world, &token), Verdict::Done(None), "twice is once");
}

#[test]
fn only_the_client_of_a_token_revokes_it() {
    let world = World::new();
    let token = world.issue_token("").access_token;
    let stranger = world.revoke(None, &format!("client_id=post&client_secret={SECRET}&token={token}"));
    let Verdict::Refused(error) = stranger else { panic!("{stranger:?}") };
    assert_eq!((error.error, error.status), ("invalid_grant", 400));
    let public = world.revoke(None, &format!("client_id=spa&token={token}"));
    assert!(matches!(public, Verdict::Refused(error) if error.error == "invalid_grant"));
    let Verdict::Refused(error) = world.revoke(None, &format!("token={token}")) else { panic!("revoked for nobody") };
    assert_eq!((error.error, error.status), ("invalid_client", 401));
}

#[test]
fn revoking_an_invalid_token_succeeds() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    assert_eq!(revoke(&world, "garbage"), Verdict::Done(None));
    assert_eq!(revoke(&world, "garbage&token_type_hint=unheard_of"), Verdict::Done(None));
    let hinted = revoke(&world, &format!("{token}&token_type_hint=refresh_token"));
    assert!(matches!(hinted, Verdict::Done(Some(_))), "a wrong hint changes nothing");
    world.now = now_plus_s(600);
    assert!(matches!(revoke(&world, &token), Verdict::Done(Some(_))), "this clock may be fast");
    world.view.entries.purge(world.now);
    assert_eq!(revoke(&world, &token), Verdict::Done(None));
    let Verdict::Refused(error) = revoke(&world, "") else { panic!("no token") };
    assert_eq!(error.error, "invalid_request");
}

#[test]
fn tokens_end_with_their_client() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    world.delete_client("app");
    assert_eq!(world.introspect_json(&token), inactive_response());
}

#[test]
fn only_client_and_audience_may_introspect_a_token() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    let response = |world: &World, client: &str| {
        let Verdict::Done(answer) = world.introspect(Some(&basic(client, SECRET)), &format!("token={token}")) else {
            panic!("no answer")
        };
        matches!(answer, Introspection::Active(_))
    };
    let stranger = client(ClientAuthMethod::SecretBasic, &[]);
    world.register("api", stranger.clone());
    assert!(response(&world, "app") && !response(&world, "api"));
    world.register("api", Client { audience: vec![ISSUER.into()], ..stranger.clone() });
    assert!(response(&world, "api"), "it is meant for whoever stands for the issuer");
    world.register("api", Client { introspects_all: true, ..stranger });
    assert!(response(&world, "api"));
}

#[test]
fn stale_node_reports_unavailable_instead_of_inactive() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    world.view.is_caught_up = false;
    let Verdict::Refused(error) = world.introspect(Some(&basic("app", SECRET)), &format!("token={token}")) else {
        panic!("it may have been revoked meanwhile")
    };
    assert_eq!((error.status, error.retry_after_s), (503, Some(2)));
}

#[test]
fn client_mark_revokes_existing_tokens_but_not_later_ones() {
    let mut world = World::new();
    let before = world.issue_token("").access_token;
    world.write_mark(RevocationMark::App("post"));
    assert!(verify(&world.view, &before, NOW, &SignatureCache::default()).is_ok(), "another client's");
    world.write_mark(RevocationMark::App("app"));
    assert_eq!(verify(&world.view, &before, NOW, &SignatureCache::default()), Err(TokenError::Revoked));
    let after = world.issue_token("").access_token;
    assert!(verify(&world.view, &after, NOW, &SignatureCache::default()).is_ok());
    world.write_mark(RevocationMark::Cluster);
    assert_eq!(verify(&world.view, &after, NOW, &SignatureCache::default()), Err(TokenError::Revoked));
    assert!(verify(&world.view, &world.issue_token("").access_token, NOW, &SignatureCache::default()).is_ok());
}

#[test]
fn unknown_key_is_looked_up_only_for_otherwise_valid_tokens() {
    let (mut world, mut elsewhere) = (World::new(), World::with_crypto(soft_crypto(2)));
    let token = elsewhere.issue_token("").access_token;
    let body = |token: &str| format!("client_id=post&client_secret={SECRET}&token={token}");
    let kid = elsewhere.keys[0].published.kid.to_string();
    let lookup = DataKey::TokenKey(kid);
    let missing = Verdict::Missing(lookup.clone(), Ok(Introspection::Inactive));
    assert_eq!(world.introspect(None, &body(&token)), missing);
    assert_eq!(revoke(&world, &token), Verdict::Missing(lookup, Ok(None)));

    elsewhere.view.config = Arc::new(Config { issuer: "https://other.example".into(), ..config() });
    assert_eq!(world.introspect_json(&elsewhere.issue_token("").access_token), inactive_response());
    world.now = now_plus_s(600);
    assert_eq!(world.introspect_json(&token), inactive_response());

    world.now = NOW;
    let key = elsewhere.keys[0].clone();
    world.publish_key(&key, KeyStage::Upcoming);
    assert_eq!(
        world.introspect_json(&token)["active"],
        true,
        "its owner has activated it, and the news is on its way"
    );
}

#[test]
fn withdrawn_key_is_rejected_without_peer_lookup() {
    let mut world = World::new();
    let (token, kid) = (world.issue_token("").access_token, world.keys[0].published.kid.clone());
    world.put_value(status::KEYS, &kid, status::denied_value());
    assert_eq!(verify(&world.view, &token, NOW, &SignatureCache::default()), Err(TokenError::WithdrawnKey));
    assert_eq!(jwks(&world.view, NOW), json!({"keys": []}));
    world.view.token_keys.remove(&kid);
    assert_eq!(world.introspect_json(&token), inactive_response());
}

#[test]
fn retiring_key_verifies_only_until_its_expiry() {
    let mut world = World::new();
    let (token, kid) = (world.issue_token("").access_token, world.keys[0].published.kid.clone());
    world.set_key_stage(&kid, KeyStage::Retiring(now_plus_s(60)));
    assert!(verify(&world.view, &token, Wall(now_plus_s(60).0 - 1), &SignatureCache::default()).is_ok());
    assert_eq!(verify(&world.view, &token, now_plus_s(60), &SignatureCache::default()), Err(TokenError::RetiredKey));
    assert_eq!(jwks(&world.view, now_plus_s(60)), json!({"keys": []}));
    world.view.entries.purge(now_plus_s(60));
    assert_eq!(
        verify(&world.view, &token, NOW, &SignatureCache::default()),
        Err(TokenError::RetiredKey),
        "also when the clock goes back"
    );
}

#[test]
fn the_key_set_is_the_sorted_union_of_what_may_sign() {
    let mut world = World::new();
    for stage in [KeyStage::Upcoming, KeyStage::Retiring(now_plus_s(60))] {
        let key = OwnKey::mint(&world.crypto, NOW);
        world.publish_key(&key, stage);
    }
    let set = jwks(&world.view, NOW);
    let keys = set["keys"].as_array().expect("an array");
    assert_eq!(keys.len(), 3);
    let kids = keys.iter().map(|key| key["kid"].as_str().expect("a kid")).collect::<Vec<_>>();
    assert!(kids.is_sorted());
    for key in keys {
        assert_eq!((&key["kty"], &key["crv"]), (&"EC".into(), &"P-256".into()));
        assert_eq!((&key["use"], &key["alg"]), (&"sig".into(), &"ES256".into()));
        assert!(key.get("d").is_none());
        assert_eq!(key.as_object().expect("an object").len(), 7);
    }
    assert_eq!(jwks_max_age(&world.view), config().tokens.jwks_max_age);
}

/// The checks of the conformance test OIDCCDiscoveryEndpointVerification, for the endpoints that exist.
#[test]
fn metadata_lists_the_supported_endpoints() {
    let document = discovery(&config());
    assert_eq!(document["issuer"], ISSUER);
    for endpoint in [
        "token_endpoint",
        "introspection_endpoint",
        "revocation_endpoint",
        "jwks_uri",
        "authorization_endpoint",
        "userinfo_endpoint",
    ] {
        assert!(document[endpoint].as_str().expect("a URL").starts_with("https://id.example/"));
    }
    let grants = document["grant_types_supported"].as_array().expect("a list");
    assert!(
        ["authorization_code", "client_credentials", "refresh_token"]
            .iter()
            .all(|name| grants.contains(&json!(name)))
    );
    assert_eq!(document["response_types_supported"], json!(["code"]));
    let slashed = discovery(&Config { issuer: "https://id.example/t/".into(), ..config() });
    assert_eq!(
        (&slashed["issuer"], &slashed["jwks_uri"]),
        (&"https://id.example/t/".into(), &"https://id.example/t/jwks".into())
    );
}

#[test]
fn an_empty_view_finds_nothing() {
    let mut world = World::new();
    let token = world.issue_token("").access_token;
    world.view.entries = ExpiringMap::new(Wall(u64::MAX));
    assert_eq!(world.introspect_json(&token), inactive_response());
}
