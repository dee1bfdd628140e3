//! Tests the claims that apps receive about users: groups, ID token claims and custom claims.

use serde_json::{Value as Json, json};
use symbolon_core::admin::{EditGroup, EditUser};
use symbolon_core::oauth::{Authorization, TokenReply, discovery};
use symbolon_core::request::{Outcome, Question, Refusal};
use symbolon_core::state::{Claims, Group, Membership, Profile};

use crate::oauth_fixture::flow::{EVA, Flow};
use crate::oauth_fixture::*;

/// Eva in the groups `staff`, `wiki-editors` and `wiki-readers`. The second group has the custom `groups` claim
/// `editors`, and eva has `boss`.
fn flow_with_groups() -> Flow {
    let mut flow = Flow::new();
    let own = |name: &str| -> Option<Claims> { Some([("groups".to_owned(), vec![name.to_owned()])].into()) };
    for (name, claims) in [("staff", None), ("wiki-editors", own("editors")), ("wiki-readers", None)] {
        flow.world.put(name, &Group { claims, ..Group::default() });
        flow.world.put(&Membership::id("eva", name), &Membership::default());
    }
    flow.world.put("strangers", &Group::default());
    let profile = Profile { email: Some("eva@example.org".into()), claims: own("boss"), ..Profile::default() };
    flow.world.put("eva", &profile);
    flow
}

/// The tokens of `web` for these scopes and additional parameters.
fn tokens(flow: &mut Flow, scope: &str, more: &str) -> TokenReply {
    let query = flow.query(more).replace("openid+email+read", scope);
    let code = match flow.authorize(&query, true) {
        Authorization::Consent(_) => flow.consented_code(&query),
        _ => flow.redirect_params(&query, true)[0].1.clone(),
    };
    flow.redeem(&code, "").expect("the code is good")
}

/// The value of a claim at userinfo and in the ID token.
fn claim_values(flow: &mut Flow, scope: &str, more: &str, name: &str) -> [Json; 2] {
    let tokens = tokens(flow, scope, more);
    let userinfo = flow.userinfo(&tokens).expect("the token is good");
    [userinfo, claims(tokens.id_token.as_deref().expect("openid was asked for"))].map(|payload| payload[name].clone())
}

#[test]
fn groups_scope_returns_group_names() {
    let mut flow = flow_with_groups();
    let all = json!(["editors", "staff", "wiki-editors", "wiki-readers"]);
    let named =
        "&claims=%7B%22userinfo%22%3A%7B%22groups%22%3Anull%7D%2C%22id_token%22%3A%7B%22groups%22%3Anull%7D%7D";
    // Eva's custom `groups` claim is not a membership, but apps that do not ask for groups still receive it.
    for (scope, more, expected) in [
        ("openid+groups", "", [&all, &Json::Null]),
        ("openid+profile+groups", "", [&all, &Json::Null]),
        ("openid", named, [&all, &all]),
        ("openid+profile", "", [&json!(["boss", "editors"]), &Json::Null]),
        ("openid", "", [&Json::Null, &Json::Null]),
    ] {
        assert_eq!(claim_values(&mut flow, scope, more, "groups").each_ref(), expected, "{scope}{more}");
    }
    flow.world.remove::<Group>("staff");
    assert_eq!(
        claim_values(&mut flow, "openid+groups", "", "groups")[0],
        json!(["editors", "wiki-editors", "wiki-readers"])
    );
    let metadata = discovery(&config());
    for list in ["scopes_supported", "claims_supported"] {
        assert!(metadata[list].as_array().expect("a list").contains(&json!("groups")), "{list}");
    }
}

#[test]
fn token_groups_limits_the_visible_groups() {
    let mut flow = flow_with_groups();
    for (heard, expected) in [
        (&["staff"][..], json!(["staff"])),
        (&["wiki-*"], json!(["editors", "wiki-editors", "wiki-readers"])),
        (&["wiki-readers", "strangers"], json!(["wiki-readers"])),
        (&["wiki"], json!([])),
        (&["*"], json!(["editors", "staff", "wiki-editors", "wiki-readers"])),
        (&[], json!([])),
    ] {
        flow.world
            .edit_client("web", |web| web.token_groups = Some(heard.iter().map(|name| (*name).to_owned()).collect()));
        assert_eq!(claim_values(&mut flow, "openid+groups", "", "groups")[0], expected, "{heard:?}");
    }
    assert_eq!(
        claim_values(&mut flow, "openid+profile", "", "groups")[0],
        Json::Null,
        "nor by what groups call themselves"
    );
}

#[test]
fn self_registered_app_receives_no_groups() {
    let mut flow = flow_with_groups();
    flow.world.edit_client("web", |web| web.is_self_registered = Some(true));
    let tokens = tokens(&mut flow, "openid+groups", "&claims=%7B%22userinfo%22%3A%7B%22groups%22%3Anull%7D%7D");
    assert_eq!(tokens.scope.as_deref(), Some("openid"));
    let payload = flow.userinfo(&tokens).expect("the token is good");
    assert_eq!(payload, json!({ "sub": EVA.to_string(), "groups": ["boss", "editors"] }), "as before");
}

#[test]
fn id_token_includes_userinfo_claims_if_configured() {
    let email = |flow: &mut Flow, scope: &str| claim_values(flow, scope, "", "email").map(|email| email.is_string());
    let mut flow = flow_with_groups();
    assert_eq!(email(&mut flow, "openid+email"), [true, false], "existing clients stay as they are");
    flow.world.edit_client("web", |web| web.id_token_claims = Some(true));
    assert_eq!(email(&mut flow, "openid+email"), [true, true]);
    assert_eq!(email(&mut flow, "openid"), [false, false], "nobody granted that");
    let [userinfo, id_token] = claim_values(&mut flow, "openid+profile+email+groups", "", "groups");
    assert_eq!(userinfo, id_token);
    let first = tokens(&mut flow, "openid+email+read", "");
    let refresh = first.refresh_token.expect("the app may have one");
    let less = flow.refresh(&basic("web", SECRET), &refresh, "&scope=openid").expect("she is signed in");
    assert_eq!(claims(&less.id_token.expect("openid"))["email"], Json::Null, "it asked for less");

    flow.world.edit_client("web", |web| web.is_self_registered = Some(true));
    assert_eq!(email(&mut flow, "openid+email"), [true, false], "nobody vouches for it");
}

#[test]
fn groups_that_are_too_long_for_an_id_token_are_left_to_userinfo() {
    let mut flow = flow_with_groups();
    flow.world.edit_client("web", |web| web.id_token_claims = Some(true));
    for number in 0..150 {
        let name = format!("a-group-with-a-name-of-some-length-{number}");
        flow.world.put(name.as_str(), &Group::default());
        flow.world.put(&Membership::id("eva", &name), &Membership::default());
    }
    let [userinfo, id_token] = claim_values(&mut flow, "openid+groups", "", "groups");
    assert_eq!((userinfo.as_array().map(Vec::len), id_token), (Some(154), Json::Null));
    assert!(claim_values(&mut flow, "openid+email+groups", "", "email")[1].is_string(), "all else stays");
    let named = "&claims=%7B%22id_token%22%3A%7B%22groups%22%3Anull%7D%7D";
    assert!(claim_values(&mut flow, "openid", named, "groups")[1].is_array(), "it asked for them there");
}

/// Applies these edits to a user and a group in order, and returns the claim `x` that an app receives.
fn custom_claim(of_user: &[Json], of_group: &[Json]) -> Json {
    let mut flow = Flow::new();
    flow.world.put("staff", &Group::default());
    flow.world.put(&Membership::id("eva", "staff"), &Membership::default());
    for fields in of_user {
        let edit = EditUser { name: "eva".into(), profile: fields.clone(), password: None };
        apply(&mut flow, &edit).expect("they are good");
    }
    for fields in of_group {
        apply(&mut flow, &EditGroup { name: "staff".into(), fields: fields.clone() }).expect("they are good");
    }
    claim_values(&mut flow, "openid+profile", "", "x")[0].clone()
}

fn apply<T, Q: Question<Answer = Result<T, Refusal>>>(flow: &mut Flow, question: &Q) -> Result<(), Refusal> {
    let Outcome::Done { answer, changes } = flow.world.decide(question) else { panic!("nothing is missing") };
    flow.world.apply_puts(changes);
    answer.map(drop)
}

#[test]
fn custom_claim_keeps_its_type_and_value() {
    let x = |value: Json| json!({ "claims": { "x": value } });
    for value in
        [json!("admin"), json!(5), json!(-1.5), json!(true), json!("5"), json!("true"), json!(["a", "b"]), json!([])]
    {
        assert_eq!(custom_claim(&[x(value.clone())], &[]), value, "of a user");
        assert_eq!(custom_claim(&[], &[x(value.clone())]), value, "of a group");
    }
    // A later value brings its own type, and `claim_types` is respected.
    assert_eq!(custom_claim(&[x(json!(5)), x(json!(["5"]))], &[]), json!(["5"]));
    assert_eq!(custom_claim(&[x(json!(5)), json!({ "claims": null }), x(json!(["5"]))], &[]), json!(["5"]));
    assert_eq!(custom_claim(&[x(json!(["5"])), json!({ "claim_types": { "x": "number" } })], &[]), json!(5));
    assert_eq!(custom_claim(&[json!({ "claims": { "x": ["5"] }, "claim_types": { "x": "number" } })], &[]), json!(5));
    assert_eq!(custom_claim(&[x(json!(["five"])), json!({ "claim_types": { "x": "number" } })], &[]), json!("five"));
    // Lists are merged. For single values, the user's claim overrides the group's.
    assert_eq!(custom_claim(&[x(json!(["a"]))], &[x(json!(["a", "b"]))]), json!(["a", "b"]));
    assert_eq!(custom_claim(&[x(json!(5))], &[x(json!(7))]), json!(5));
    assert_eq!(custom_claim(&[x(json!(["a"]))], &[x(json!("b"))]), json!(["a", "b"]));
}

#[test]
fn reserved_names_are_rejected_as_custom_claims() {
    let mut flow = Flow::new();
    let edit = |fields: Json| EditUser { name: "eva".into(), profile: fields, password: None };
    for name in ["aud", "exp", "acr", "nonce", "sid", "sub", "iss"] {
        let refused = apply(&mut flow, &edit(json!({ "claims": { name: ["2"] } }))).expect_err("tokens have it");
        assert_eq!(
            refused.to_string(),
            format!("claims.{name}: this claim name is reserved: choose a different name")
        );
    }
    for (wrong, field) in [
        (json!({ "claims": { "x": { "y": 1 } } }), "claims.x"),
        (json!({ "claims": { "x": [1] } }), "claims.x"),
        (json!({ "claim_types": { "x": "date" } }), "claim_types.x"),
    ] {
        let refused = apply(&mut flow, &edit(wrong)).expect_err("no text").to_string();
        assert!(refused.starts_with(field), "{refused}");
    }
    // A reserved claim that was stored earlier does not block other changes, and is sent to no app.
    let claims = Some([("acr".to_owned(), vec!["2".to_owned()])].into());
    flow.world.put("eva", &Profile { claims, ..Profile::default() });
    apply(&mut flow, &edit(json!({ "name": "Eva", "claims": { "acr": ["2"] } }))).expect("only the name changes");
    flow.world.edit_client("web", |web| web.id_token_claims = Some(true));
    assert_eq!(claim_values(&mut flow, "openid+profile", "", "acr"), [Json::Null, json!("1")]);
}
