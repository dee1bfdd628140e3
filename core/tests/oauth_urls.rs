//! Tests the URL comparisons against one table of spellings. Equivalent URLs match only where the standards allow it.
//! Elsewhere, the error describes how two similar URLs differ.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::admin::Register;
use symbolon_core::config::Registration;
use symbolon_core::oauth::{Authorization, DpopProof, IssueToken, TokenReply};
use symbolon_core::request::{Outcome, Question, Work, WorkResult, WorkResults};
use symbolon_core::state::{Client, ClientAuthMethod, TrustedIssuer};
use symbolon_core::uri::{are_equivalent, encode};

use crate::oauth_fixture::flow::{Flow, VERIFIER, client_request};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const JWT_BEARER: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";

/// The expected URL, the received one, whether they are equivalent, and the word that names their difference.
const URL_CASES: &[(&str, &str, bool, Option<&str>)] = &[
    ("https://a.example/x", "HTTPS://A.Example/x", true, Some("letter case")),
    ("https://a.example/x", "https://a.example:443/x", true, Some("default port")),
    ("http://a.example:80/x", "http://a.example/x", true, Some("default port")),
    ("https://a.example", "https://a.example/", true, Some("trailing slash")),
    ("https://a.example/~x", "https://a.example/%7Ex", true, Some("percent-encoding")),
    ("https://a.example/%c3%a9", "https://a.example/%C3%A9", true, Some("percent-encoding")),
    ("https://a.example/x", "https://a.example/y/../x", true, Some("equivalent")),
    ("https://a.example/", "https://A.example:443", true, Some("equivalent")),
    ("https://[2001:db8::1]/x", "https://[2001:db8:0::1]/x", true, Some("equivalent")),
    ("https://a.example/x", "https://a.example/x/", false, Some("trailing slash")),
    ("https://a.example/x", "https://a.example/X", false, Some("letter case")),
    ("https://a.example/x/y", "https://a.example/x%2Fy", false, Some("percent-encoding")),
    ("https://a.example/x", "https%3A%2F%2Fa.example%2Fx", false, Some("percent-encoding")),
    ("https://a.example/x", "http://a.example/x", false, Some("scheme")),
    ("https://a.example/x", "https://a.example:80/x", false, Some("in the port")),
    ("https://a.example/x", "https://a.example/x?y", false, Some("query")),
    ("https://a.example/x", "https://a.example/x#y", false, Some("fragment")),
    ("https://a.example/x", "https://a.example/x\u{200b}", false, Some("invisible")),
    ("https://xn--bcher-kva.example/x", "https://bücher.example/x", false, Some("Punycode")),
    ("https://localhost/x", "https://127.0.0.1/x", false, Some("loopback")),
    ("app://host/x", "APP://HOST/x", false, Some("letter case")),
    ("https://a.example/x", "https://a.example./x", false, None),
    ("https://a.example/x", "https://a.example//x", false, None),
    ("https://a.example/x", "https://a.example\\x", false, None),
    ("https://a.example/x", "https://user@a.example/x", false, None),
    ("https://a.example/x", "https://a.example@evil.example/x", false, None),
    ("https://a.example/x", "https://a.example.evil.example/x", false, None),
    ("https://a.example/x", "https://a.example/x%", false, None),
    ("https://127.0.0.1/x", "https://127.1/x", false, None),
];

#[track_caller]
fn assert_names_difference(message: &str, difference: Option<&str>, received: &str) {
    let named = message.split_once(": it ").map(|(_, named)| named);
    assert_eq!(named.is_some(), difference.is_some(), "{received}: {message}");
    assert!(named.zip(difference).is_none_or(|(named, word)| named.contains(word)), "{received}: {message}");
}

/// The response of the token endpoint, or the error's code and description.
fn token(world: &World, question: &IssueToken) -> Result<TokenReply, (&'static str, String)> {
    let (Outcome::Done { answer, .. } | Outcome::Missing(_, answer)) = world.decide(question) else {
        panic!("no work is needed")
    };
    answer.map(|issued| issued.sign()).map_err(|error| (error.error, error.description))
}

fn query(flow: &Flow, redirect_uri: &str) -> String {
    flow.query("").replace("https%3A%2F%2Fapp.example%2Fback", &encode(redirect_uri))
}

#[test]
fn equivalence_is_symmetric() {
    for (one, other, expected, _) in URL_CASES {
        assert_eq!([are_equivalent(one, other), are_equivalent(other, one)], [*expected; 2], "{other}");
    }
}

#[test]
fn redirect_uris_must_be_identical() {
    let loopback = [
        ("http://127.0.0.1/x", "http://127.0.0.1:5000/x/", false, Some("trailing slash")),
        ("http://127.0.0.1/", "http://127.0.0.1:5000", true, Some("trailing slash")),
        ("http://localhost/x", "http://127.0.0.1:5000/x", false, Some("loopback")),
    ];
    let mut flow = Flow::new();
    for (registered, received, _, difference) in URL_CASES.iter().chain(&loopback) {
        flow.world.edit_client("web", |web| web.redirect_uris = vec![(*registered).into()]);
        let refused = flow.authorize(&query(&flow, received), true);
        let Authorization::Broken { problem, .. } = &refused else { panic!("{received} is accepted") };
        assert_names_difference(problem, *difference, received);
        assert!(refused.describe_refusal().is_some_and(|line| line.contains(difference.unwrap_or("redirect_uris"))));

        let Authorization::Back(back) = flow.authorize(&query(&flow, registered), true) else {
            panic!("{registered} is refused")
        };
        let code = back.split_once("code=").and_then(|(_, rest)| rest.split('&').next()).expect("a code");
        let form = format!(
            "grant_type=authorization_code&code={code}&code_verifier={VERIFIER}&redirect_uri={}",
            encode(received)
        );
        let question = IssueToken(client_request(&basic("web", SECRET), &form));
        let (error, description) = token(&flow.world, &question).expect_err(received);
        assert_eq!(error, "invalid_grant");
        // At the token endpoint, the port of a loopback address must match too.
        assert_names_difference(&description, difference.filter(|_| !received.contains(":5000")), received);
    }
}

#[test]
fn equivalent_resources_get_the_registered_audience() {
    let mut flow = Flow::new();
    for (registered, received, is_equivalent, difference) in URL_CASES {
        for id in ["app", "web"] {
            flow.world.edit_client(id, |client| client.audience = vec!["other".into(), (*registered).into()]);
        }
        for parameter in ["resource", "audience"] {
            let form = format!("grant_type=client_credentials&{parameter}={}", encode(received));
            let reply = token(&flow.world, &IssueToken(client_request(&basic("app", SECRET), &form)));
            assert_eq!(reply.is_ok(), *is_equivalent, "{received}");
            match reply {
                Ok(reply) => assert_eq!(claims(&reply.access_token)["aud"], *registered),
                Err((_, description)) => assert_names_difference(&description, *difference, received),
            }
        }
        let resource = format!("&resource={}", encode(received));
        let (name, value) = flow.redirect_params(&flow.query(&resource), true).swap_remove(0);
        if *is_equivalent {
            let reply = flow.redeem(&value, &resource).expect(received);
            assert_eq!(claims(&reply.access_token)["aud"], *registered);
        } else {
            assert_eq!((name.as_str(), value.as_str()), ("error", "invalid_target"), "{received}");
        }
    }
    let both = ["https://a.example", "https://a.example/"];
    flow.world.edit_client("app", |app| app.audience = both.map(str::to_owned).to_vec());
    for resource in both {
        assert_eq!(claims(&flow.world.issue_token(&format!("resource={resource}")).access_token)["aud"], resource);
    }
}

#[test]
fn client_assertion_audiences_must_be_identical() {
    let (mut world, key, thief) = (World::new(), ForeignSigner::new(40), ForeignSigner::new(41));
    world.register("signer", Client { jwks: Some(key.jwks()), ..client(ClientAuthMethod::PrivateKeyJwt, &["read"]) });
    for (issuer, received, _, difference) in URL_CASES {
        Arc::make_mut(&mut world.view.config).issuer = (*issuer).into();
        let present_by = |key: &ForeignSigner, audience: Json| {
            let assertion = key.assertion(&world, "signer", json!({ "aud": audience }));
            let kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
            let form =
                format!("grant_type=client_credentials&client_assertion_type={kind}&client_assertion={assertion}");
            token(&world, &IssueToken(client_request("", &form)))
        };
        assert!(present_by(&key, json!(issuer)).is_ok(), "{issuer}");
        for (key, audience, difference) in [
            (&key, json!(received), *difference),
            (&key, json!([received]), *difference),
            (&thief, json!(received), None),
        ] {
            let (error, description) = present_by(key, audience).expect_err(received);
            assert_eq!(error, "invalid_client");
            assert_names_difference(&description, difference, received);
        }
    }
}

#[test]
fn claims_of_trusted_issuers_must_be_identical() {
    let (mut world, key) = (World::new(), ForeignSigner::new(50));
    world
        .register("deploy", Client { grants: [JWT_BEARER.to_owned()].into(), ..client(ClientAuthMethod::None, &[]) });
    for (expected, received, _, difference) in URL_CASES {
        let (subjects, audience) = ([("main".to_owned(), "deploy".to_owned())].into(), Some((*expected).into()));
        let issuer = (*expected).into();
        world.put(
            "builds",
            &TrustedIssuer { issuer, audience, subjects, jwks: Some(key.jwks()), ..Default::default() },
        );
        let present_with = |iss: &str, aud: &str| {
            let claims = json!({ "iss": iss, "aud": aud, "sub": "main", "exp": world.now.seconds() + 60 });
            let assertion = key.sign(&json!({ "alg": "ES256" }), &claims);
            let form = format!("client_id=deploy&grant_type={JWT_BEARER}&assertion={assertion}");
            token(&world, &IssueToken(client_request("", &form)))
        };
        assert!(present_with(expected, expected).is_ok(), "{expected}");
        for refused in [present_with(received, expected), present_with(expected, received)] {
            let (error, description) = refused.expect_err(received);
            assert_eq!(error, "invalid_grant");
            assert_names_difference(&description, *difference, received);
        }
    }
}

#[test]
fn dpop_targets_are_normalized() {
    let (world, key) = (World::new(), ForeignSigner::new(40));
    for (htu, is_accepted, difference) in [
        ("HTTPS://ID.example:443/token?a#b", true, None),
        ("https://id.example/%74oken", true, None),
        ("https://id.example/a/../token", true, None),
        ("https://id.example/token/", false, Some("trailing slash")),
        ("https://id.example/Token", false, Some("letter case")),
        ("http://id.example/token", false, Some("scheme")),
        ("https://id.example:8443/token", false, Some("in the port")),
        ("https://user@id.example/token", false, None),
        ("https://id.example/a%2F../token", false, None),
    ] {
        let proof = DpopProof::new(key.dpop_proof(&world, ("POST", "/token"), None, json!({ "htu": htu })));
        let request = client_request(&basic("app", SECRET), "grant_type=client_credentials").with_proof(Some(proof));
        let reply = token(&world, &IssueToken(request));
        assert_eq!(reply.is_ok(), is_accepted, "{htu}");
        assert_names_difference(&reply.err().unwrap_or_default().1, difference, htu);
    }
}

#[test]
fn assertion_audience_is_compared_with_endpoints_only_without_fapi2() {
    let (mut world, key) = (World::new(), ForeignSigner::new(40));
    for (fapi2, audience, difference) in [
        (None, "https://id.example/token/", Some("trailing slash")),
        (None, "https://id.example/other/", None),
        (Some(true), "https://id.example/token/", None),
        (Some(true), "https://id.example/", Some("trailing slash")),
    ] {
        let bank = Client { jwks: Some(key.jwks()), fapi2, ..client(ClientAuthMethod::PrivateKeyJwt, &["read"]) };
        world.register("bank", bank);
        let form = format!(
            "grant_type=client_credentials&client_assertion={}\
             &client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
            key.assertion(&world, "bank", json!({ "aud": audience }))
        );
        let (code, description) = token(&world, &IssueToken(client_request("", &form))).err().unwrap_or_default();
        assert_eq!(code, "invalid_client", "{audience}");
        assert_names_difference(&description, difference, audience);
    }
}

#[test]
fn sector_lists_must_contain_identical_redirect_uris() {
    let mut world = World::new();
    Arc::make_mut(&mut world.view.config).registration = Registration::Open;
    for (uri, listed, _, difference) in URL_CASES {
        let document = json!({ "redirect_uris": [uri], "sector_identifier_uri": "https://a.example/sector" });
        let question = Register::new(document, None);
        let register = |listed: &str| {
            let Outcome::Work(Work::Fetch { address, .. }) = world.decide(&question) else { panic!("{uri}") };
            let text = Some(json!([listed]).to_string().into());
            let known = WorkResults::from(vec![WorkResult::Fetched { address, text, is_fresh: true }]);
            let on = world.context(&known);
            let Outcome::Done { answer, .. } = question.decide(&on) else { panic!("the list was fetched") };
            answer
        };
        assert!(register(uri).is_ok(), "{uri}");
        assert_names_difference(&register(listed).expect_err(listed).description, *difference, listed);
    }
}
