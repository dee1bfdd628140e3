//! Tests tokens from trusted external issuers: the JWT bearer grant, and introspection.

use serde_json::{Value as Json, json};
use symbolon_core::state::{Client, ClientAuthMethod, TrustedIssuer};

use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const EXTERNAL_ISSUER: &str = "https://builds.example";
const GRANT: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";

fn world(key: &ForeignSigner) -> World {
    let mut world = World::new();
    let grants = [GRANT.to_owned()].into();
    world.register("deploy", Client { grants, ..client(ClientAuthMethod::None, &["read"]) });
    let subjects = [("repo:shop:*".to_owned(), "deploy".to_owned())].into();
    let issuer = TrustedIssuer {
        issuer: EXTERNAL_ISSUER.into(),
        jwks: Some(key.jwks()),
        subjects,
        ..TrustedIssuer::default()
    };
    world.put("builds", &issuer);
    world
}

fn token(world: &World, key: &ForeignSigner, other: Json) -> String {
    let now = world.now.seconds();
    let mut claims =
        json!({ "iss": EXTERNAL_ISSUER, "sub": "repo:shop:main", "aud": ISSUER, "iat": now, "exp": now + 300 });
    claims.as_object_mut().expect("an object").extend(other.as_object().expect("an object").clone());
    key.sign(&json!({ "alg": "ES256" }), &claims)
}

fn redeem_assertion(world: &World, assertion: &str) -> Result<Json, &'static str> {
    match world.token(None, &format!("client_id=deploy&grant_type={GRANT}&assertion={assertion}")) {
        Verdict::Done(reply) => Ok(claims(&reply.access_token)),
        Verdict::Refused(error) | Verdict::Missing(_, Err(error)) => Err(error.error),
        other => panic!("{other:?}"),
    }
}

#[test]
fn assertion_from_trusted_issuer_yields_a_token() {
    let (key, thief) = (ForeignSigner::new(50), ForeignSigner::new(51));
    let world = world(&key);
    let claims = redeem_assertion(&world, &token(&world, &key, json!({}))).expect("it is vouched for");
    assert_eq!((&claims["sub"], &claims["scope"]), (&json!("deploy"), &json!("read")));
    let now = world.now.seconds();
    for wrong in [
        json!({ "sub": "repo:other:main" }),
        json!({ "iss": "https://other.example" }),
        json!({ "aud": "https://other.example" }),
        json!({ "aud": ["https://other.example"] }),
        json!({ "aud": format!("{ISSUER}.evil.example") }),
        json!({ "aud": null }),
        json!({ "sub": "" }),
        json!({ "exp": now }),
        json!({ "exp": null }),
        json!({ "nbf": now + 60 }),
    ] {
        assert_eq!(redeem_assertion(&world, &token(&world, &key, wrong.clone())), Err("invalid_grant"), "{wrong}");
    }
    assert_eq!(redeem_assertion(&world, &token(&world, &thief, json!({}))), Err("invalid_grant"));
    assert_eq!(redeem_assertion(&world, "x"), Err("invalid_grant"));
    assert_eq!(redeem_assertion(&world, ""), Err("invalid_request"));
}

#[test]
fn unavailable_keys_are_named_as_the_cause() {
    let key = ForeignSigner::new(50);
    let mut world = world(&key);
    let issuer = world.view.get::<TrustedIssuer>("builds").expect("the issuer").clone();
    world.put("builds", &TrustedIssuer { jwks: None, jwks_uri: Some(EXTERNAL_ISSUER.into()), ..issuer });
    let form = format!("client_id=deploy&grant_type={GRANT}&assertion={}", token(&world, &key, json!({})));
    for (keys, is_outage) in [(None, true), (Some("<html>"), true), (Some(r#"{"keys":[]}"#), false)] {
        let error = world.refusal_with_keys(&form, EXTERNAL_ISSUER, keys);
        assert_eq!((error.error, error.description.contains("jwks_uri")), ("invalid_grant", is_outage), "{keys:?}");
    }
}

#[test]
fn rule_matching_every_subject_is_rejected() {
    let subjects = [("*".to_owned(), "deploy".to_owned())].into();
    let issuer = TrustedIssuer {
        issuer: EXTERNAL_ISSUER.into(),
        jwks_uri: Some(EXTERNAL_ISSUER.into()),
        subjects,
        ..TrustedIssuer::default()
    };
    assert!(symbolon_core::state::Value::of(&issuer).is_err());
}

#[test]
fn tokens_of_another_cluster_can_be_introspected() {
    let key = ForeignSigner::new(50);
    let mut world = world(&key);
    let external = token(&world, &key, json!({ "scope": "read" }));
    assert_eq!(world.introspect_json(&external), json!({ "active": false }), "nobody turned it on");
    let issuer = world.view.get::<TrustedIssuer>("builds").expect("it is there").clone();
    world.put("builds", &TrustedIssuer { introspected: true, ..issuer });
    let info = world.introspect_json(&external);
    assert_eq!(
        (&info["active"], &info["iss"], &info["scope"]),
        (&json!(true), &json!(EXTERNAL_ISSUER), &json!("read"))
    );
    let stranger = world.introspect(Some(&basic("app", SECRET)), &format!("token={external}"));
    assert!(
        matches!(stranger, Verdict::Done(answer) if serde_json::to_value(&answer).expect("JSON")["active"] == false)
    );
    world.now.0 += 301_000;
    assert_eq!(world.introspect_json(&external), json!({ "active": false }));
}

#[test]
fn assertion_is_rejected_with_alg_none_and_for_another_client() {
    let key = ForeignSigner::new(50);
    let mut world = world(&key);
    let valid = token(&world, &key, json!({}));
    let unsigned = key.sign(&json!({ "alg": "none" }), &claims(&valid));
    assert_eq!(redeem_assertion(&world, &unsigned), Err("invalid_grant"));

    let deploy = world.view.get::<Client>("deploy").expect("it is registered").clone();
    world.register("other", deploy);
    let verdict = world.token(None, &format!("client_id=other&grant_type={GRANT}&assertion={valid}"));
    let (Verdict::Refused(error) | Verdict::Missing(_, Err(error))) = verdict else { panic!("{verdict:?}") };
    assert_eq!(error.error, "invalid_grant");

    assert!(redeem_assertion(&world, &valid).is_ok());
}
