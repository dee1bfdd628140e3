//! Claims about the user in access tokens and introspection responses (`access_token_claims`).

use serde_json::{Value as Json, json};
use symbolon_core::oauth::{MAX_TOKEN_BYTES, TokenReply};
use symbolon_core::state::{Client, Group, Membership, Profile};

use crate::oauth_fixture::flow::{EVA, Flow};
use crate::oauth_fixture::*;

/// Eva in the groups `staff` and `mq-admins`, and the client `web` with `access_token_claims`.
fn flow() -> Flow {
    let mut flow = Flow::new();
    for group in ["staff", "mq-admins"] {
        join_group(&mut flow, group);
    }
    flow.world.edit_client("web", |web| web.access_token_claims = Some(true));
    flow
}

fn join_group(flow: &mut Flow, group: &str) {
    flow.world.put(group, &Group::default());
    flow.world.put(&Membership::id("eva", group), &Membership::default());
}

fn tokens(flow: &mut Flow, scope: &str) -> TokenReply {
    let code = flow.redirect_params(&flow.query("").replace("openid+email+read", scope), true)[0].1.clone();
    flow.redeem(&code, "").expect("the code is valid")
}

fn introspect(flow: &Flow, caller: &str, tokens: &TokenReply) -> Json {
    match flow.world.introspect(Some(&basic(caller, SECRET)), &format!("token={}", tokens.access_token)) {
        Verdict::Done(response) => json!(response),
        other => panic!("{other:?}"),
    }
}

fn identity_claims(claims: &Json) -> Json {
    json!([claims["preferred_username"], claims["email"], claims["groups"]])
}

#[test]
fn tokens_and_introspection_have_only_the_claims_of_granted_scopes() {
    let mut flow = flow();
    for (scope, expected) in [
        ("openid+read", json!([null, null, null])),
        ("openid&claims=%7B%22userinfo%22%3A%7B%22email%22%3Anull%7D%7D", json!([null, null, null])),
        ("email", json!([null, "eva@example.org", null])),
        ("openid+profile+groups", json!(["eva", null, ["mq-admins", "staff"]])),
    ] {
        let tokens = tokens(&mut flow, scope);
        assert_eq!(identity_claims(&claims(&tokens.access_token)), expected, "{scope}");
        assert_eq!(identity_claims(&introspect(&flow, "web", &tokens)), expected, "{scope}");
    }
    flow.world.edit_client("web", |web| web.token_groups = Some(vec!["mq-*".into()]));
    let refresh = tokens(&mut flow, "email+groups").refresh_token.expect("the client may refresh");
    let narrowed = flow.refresh(&basic("web", SECRET), &refresh, "&scope=groups").expect("she is signed in");
    assert_eq!(identity_claims(&claims(&narrowed.access_token)), json!([null, null, ["mq-admins"]]));
}

#[test]
fn introspection_returns_current_values_until_the_setting_is_removed() {
    let mut flow = flow();
    let before = tokens(&mut flow, "email+groups");
    flow.world.put("eva", &Profile { email: Some("new@example.org".into()), ..Profile::default() });
    flow.world.remove::<Group>("mq-admins");
    assert_eq!(identity_claims(&introspect(&flow, "web", &before)), json!([null, "new@example.org", ["staff"]]));
    flow.world.edit_client("web", |web| web.access_token_claims = None);
    let after = tokens(&mut flow, "email+groups");
    for claims in [introspect(&flow, "web", &before), claims(&after.access_token)] {
        assert_eq!(identity_claims(&claims), json!([null, null, null]));
    }
}

#[test]
fn another_clients_token_is_inactive_for_a_client_without_an_audience() {
    let mut flow = flow();
    let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    flow.world.register("mail", web);
    let tokens = tokens(&mut flow, "openid+email");
    assert_eq!(introspect(&flow, "mail", &tokens), json!({ "active": false }));
    assert_eq!(introspect(&flow, "web", &tokens)["active"], true);
}

#[test]
fn pairwise_clients_learn_no_identifier_that_was_not_granted() {
    let mut flow = flow();
    let salt = symbolon_core::state::SubjectSalt { salt: [3; 32] };
    flow.world.put(symbolon_core::state::SubjectSalt::ID, &salt);
    flow.world.edit_client("web", |web| web.subject_type = Some("pairwise".into()));
    for (scope, username) in [("openid", Json::Null), ("openid+profile", json!("eva"))] {
        let tokens = tokens(&mut flow, scope);
        let (token, response) = (claims(&tokens.access_token), introspect(&flow, "web", &tokens));
        assert_ne!(token["sub"], EVA.to_string());
        assert_eq!((&response["sub"], &response["username"]), (&token["sub"], &username), "{scope}");
        assert_eq!(token["preferred_username"], username);
        assert_eq!(flow.world.introspect_json(&tokens.access_token)["username"], "eva");
    }
}

#[test]
fn custom_claims_never_replace_the_fields_of_a_token() {
    let mut flow = flow();
    let reserved = ["cut", "origin", "authorization_details", "grant", "person", "active", "username", "aud"];
    let own = reserved.iter().chain(&["team"]).map(|name| ((*name).to_owned(), vec!["forged".to_owned()]));
    flow.world.put("eva", &Profile { claims: Some(own.collect()), ..Profile::default() });
    let tokens = tokens(&mut flow, "openid+profile");
    for claims in [claims(&tokens.access_token), introspect(&flow, "web", &tokens)] {
        assert_eq!(claims["team"], json!(["forged"]));
        assert_eq!(claims.to_string().matches("forged").count(), 1, "{claims}");
    }
}

#[test]
fn groups_that_do_not_fit_are_left_to_introspection() {
    for (groups, audiences, fits) in [(80, 0, true), (150, 0, false), (80, 3, false)] {
        let mut flow = flow();
        (0..groups).for_each(|number| join_group(&mut flow, &format!("a-group-with-a-name-of-some-length-{number}")));
        flow.world
            .edit_client("web", |web| web.audience = (0..audiences).map(|at| format!("{at}").repeat(1000)).collect());
        let tokens = tokens(&mut flow, "profile+email+groups");
        assert!(tokens.access_token.len() < MAX_TOKEN_BYTES);
        let token = claims(&tokens.access_token);
        assert_eq!(token["groups"].as_array().map(Vec::len), fits.then_some(groups + 2), "{groups}, {audiences}");
        assert_eq!(token["preferred_username"], "eva");
        assert_eq!(introspect(&flow, "web", &tokens)["groups"].as_array().map(Vec::len), Some(groups + 2));
    }
}
