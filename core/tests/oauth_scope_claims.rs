//! The claim mappings of scopes: which apps receive their claims, what they cannot set, and `apply`.

use serde_json::{Value as Json, json};
use symbolon_core::admin::{DeleteClient, EditClient, EditGroup, EditUser, PutItem};
use symbolon_core::oauth::TokenReply;
use symbolon_core::request::{Outcome, Refusal};
use symbolon_core::state::{ExchangeRule, Group, Scope};

use crate::apply::{apply, apply_request, export};
use crate::common::cluster::{Cluster, scope};
use crate::oauth_fixture::flow::Flow;
use crate::oauth_fixture::{SECRET, World, basic, claims};

fn set_mappings(name: &str, mappings: Json) -> PutItem {
    PutItem { fields: json!({ "claim_mappings": mappings }), ..scope(name) }
}

fn constant(claim: &str, value: &str) -> Json {
    json!({ "source": "constant", "claim": claim, "value": value })
}

fn edit_app(flow: &mut Flow, profile: Json) {
    apply_request(&mut flow.world, &EditClient { id: "web".into(), profile });
}

fn edit_eva(flow: &mut Flow, profile: Json) {
    apply_request(&mut flow.world, &EditUser { name: "eva".into(), profile, password: None });
}

/// The app `web` requests the scope `read`, which maps eva's attribute to the claim `unit`.
fn start() -> Flow {
    let mut flow = Flow::new();
    edit_eva(&mut flow, json!({ "attributes": { "desk": ["7"] } }));
    flow.world.edit_client("post", |app| app.introspects_all = true);

    let mapping = json!({ "source": "attribute", "from": "desk", "claim": "unit" });
    apply_request(&mut flow.world, &set_mappings("read", json!({ "unit": mapping })));
    flow
}

/// The claim `unit` in the ID token, the access token, UserInfo and introspection.
fn units(flow: &Flow, tokens: &TokenReply) -> Json {
    let targets = [
        claims(tokens.id_token.as_deref().expect("an ID token")),
        claims(&tokens.access_token),
        flow.userinfo(tokens).expect("a valid token"),
        flow.world.introspect_json(&tokens.access_token),
    ];
    targets.iter().map(|claims| claims["unit"].clone()).collect()
}

fn new_units(flow: &mut Flow) -> Json {
    let tokens = flow.tokens();
    units(flow, &tokens)
}

fn everywhere(value: impl Into<Json>) -> Json {
    vec![value.into(); 4].into()
}

#[test]
fn claim_follows_the_grant_and_the_definition_of_its_scope() {
    let flow = &mut start();
    let tokens = flow.tokens();
    assert_eq!(units(flow, &tokens), everywhere("7"));
    assert_eq!(flow.userinfo(&tokens).unwrap()["email"], "eva@example.org");

    let narrower = flow.refresh(&basic("web", SECRET), tokens.refresh_token.as_deref().unwrap(), "&scope=openid");
    assert_eq!(units(flow, &narrower.unwrap()), everywhere(Json::Null));

    apply_request(&mut flow.world, &scope("read"));
    assert_eq!(new_units(flow), everywhere("7"), "a new description keeps the mappings");

    apply_request(&mut flow.world, &set_mappings("read", json!({ "unit": { "targets": ["userinfo"] } })));
    assert_eq!(new_units(flow), json!([null, null, "7", null]));

    flow.world.remove::<Scope>("read");
    assert_eq!(units(flow, &tokens), json!(["7", "7", null, null]), "only issued tokens keep the claim");
    apply_request(&mut flow.world, &scope("read"));
    assert_eq!(new_units(flow), everywhere(Json::Null));
}

#[test]
fn app_settings_replace_or_withhold_the_claim() {
    let own = json!({ "source": "constant", "claim": "unit", "value": "own", "targets": ["userinfo"] });
    let omit = json!({ "source": "omit", "claim": "unit", "targets": ["access_token"] });
    let keycloak = |field: &str, value: Json| json!({ "keycloak_realm": "acme", "keycloak_default_scopes": ["read"], field: value });

    for (profile, expected) in [
        (json!({ "claim_mappings": { "a": own } }), json!([null, null, "own", null])),
        (json!({ "claim_mappings": { "a": omit } }), json!(["7", null, "7", "7"])),
        (json!({ "claim_mappings": { "unit": constant("other", "x") } }), everywhere("7")),
        (json!({ "mapped_claims_only": true }), everywhere(Json::Null)),
        (json!({ "scope": "write" }), everywhere(Json::Null)),
        (keycloak("scope", json!("write")), everywhere(Json::Null)),
        (keycloak("keycloak_scope_roles", json!({ "read": ["absent"] })), everywhere(Json::Null)),
        (keycloak("keycloak_unlisted_scopes", json!(["read"])), everywhere("7")),
    ] {
        let flow = &mut start();
        edit_app(flow, profile.clone());
        assert_eq!(new_units(flow), expected, "{profile}");
    }
}

#[test]
fn self_registered_app_receives_no_claim() {
    let flow = &mut start();
    flow.world.edit_client("web", |app| app.is_self_registered = Some(true));

    let code = flow.consented_code(&flow.query(""));
    let tokens = flow.redeem(&code, "").unwrap();
    assert_eq!(tokens.scope.as_deref(), Some("email openid read"));
    assert_eq!(units(flow, &tokens), everywhere(Json::Null));
}

#[test]
fn default_claim_is_replaced_only_where_the_scope_has_a_value() {
    let flow = &mut start();
    edit_app(flow, json!({ "keycloak_realm": "acme" }));
    edit_eva(flow, json!({ "claims": { "unit": ["default"] } }));

    let patch = json!({ "unit": { "multivalued": true, "targets": ["userinfo"] } });
    apply_request(&mut flow.world, &set_mappings("read", patch));
    assert_eq!(new_units(flow), json!([["default"], ["default"], ["7"], ["default"]]));
}

#[test]
fn scopes_apply_in_name_order_whatever_the_order_of_the_request() {
    let flow = &mut start();
    edit_app(
        flow,
        json!({ "scope": "read write", "grant_types": ["client_credentials"], "service_attributes": { "desk": ["9"] } }),
    );
    apply_request(&mut flow.world, &set_mappings("write", json!({ "a": constant("unit", "last") })));

    for (scope, expected) in [("read", "9"), ("read+write", "last"), ("write+read", "last")] {
        let form = format!("grant_type=client_credentials&scope={scope}");
        let tokens = flow.request_token(&basic("web", SECRET), &form, None).unwrap();
        assert_eq!(claims(&tokens.access_token)["unit"], expected, "{scope}");
    }
}

#[test]
fn exchanged_token_has_the_claim_only_if_its_rule_allows_the_scope() {
    let grant = "urn:ietf:params:oauth:grant-type:token-exchange";
    let kind = "urn:ietf:params:oauth:token-type:access_token";
    let flow = &mut start();
    edit_app(flow, json!({ "grant_types": ["authorization_code", grant] }));
    let form = format!("grant_type={grant}&subject_token={}&subject_token_type={kind}", flow.tokens().access_token);

    for (scope, expected) in [("read", json!("7")), ("write", Json::Null)] {
        let rule: ExchangeRule = serde_json::from_value(json!({ "audience": ["next"], "scopes": [scope] })).unwrap();
        flow.world.put("web", &rule);
        let tokens = flow.request_token(&basic("web", SECRET), &form, None).unwrap();
        assert_eq!(claims(&tokens.access_token)["unit"], expected);
    }
}

#[test]
fn identity_claims_audiences_omissions_and_standard_scopes_are_refused() {
    let world = World::new();
    let refused_field = |name: &str, mappings: Json| match world.decide(&set_mappings(name, mappings)) {
        Outcome::Done { answer: Err(Refusal::Invalid(invalid)), .. } => invalid.field.into_owned(),
        other => panic!("{other:?}"),
    };

    for claim in ["email", "email_verified", "preferred_username", "groups", "groups.nested", "sub", "aud"] {
        assert_eq!(refused_field("read", json!({ "a": constant(claim, "x") })), "claim_mappings.a.claim");
    }
    for (mapping, field) in [
        (json!({ "source": "omit", "claim": "name" }), "source"),
        (json!({ "source": "audience", "value": "api" }), "source"),
        (json!({ "source": "role_audience" }), "source"),
        (json!({ "source": "groups", "claim": "teams", "scope": "write" }), "scope"),
    ] {
        assert_eq!(refused_field("read", json!({ "a": mapping })), format!("claim_mappings.a.{field}"));
    }

    assert_eq!(refused_field("profile", json!({ "a": constant("a", "x") })), "claim_mappings");
    let too_many = (0..=Scope::MAX_MAPPINGS).map(|name| (name.to_string(), constant("a", "x")));
    assert_eq!(refused_field("read", too_many.collect()), "claim_mappings");
}

#[test]
fn client_id_placeholder_cannot_name_an_identity_claim() {
    let flow = &mut start();
    edit_eva(flow, json!({ "attributes": { "client_roles": ["groups:admins", "api:read"] } }));
    let mapping = json!({ "source": "client_roles", "claim": "${client_id}" });
    apply_request(&mut flow.world, &set_mappings("read", json!({ "a": mapping })));

    let found = claims(&flow.tokens().access_token);
    assert_eq!(json!([found["api"], found["groups"]]), json!([["read"], null]));
}

#[test]
fn deleting_an_app_keeps_the_role_attributes_that_a_scope_maps() {
    let mut cluster = Cluster::with_nodes(1);
    let id = cluster.create_client(0);
    let role = |from: &str| json!({ "source": "attribute", "from": from, "claim": "role" });
    let fields = json!({ "attributes": { "app_role-a": ["x"], "app_role-b": ["y"] } });
    let profile = json!({ "claim_mappings": { "a": role("app_role-a"), "b": role("app_role-b") } });
    cluster.ask(0, EditGroup { name: "staff".into(), fields }).unwrap();
    cluster.ask(0, EditClient { id: id.clone(), profile }).unwrap();
    cluster.ask(0, set_mappings("read", json!({ "a": role("app_role-a") }))).unwrap();

    cluster.ask(0, DeleteClient { id }).unwrap();
    assert_eq!(json!(cluster.view(0).get::<Group>("staff").unwrap().attributes), json!({ "app_role-a": ["x"] }));
}

#[test]
fn apply_manages_mappings_once_the_files_list_them_and_keeps_manual_restrictions() {
    let world = &mut World::new();
    let mappings = |world: &World| export(world)["scope/hr"]["claim_mappings"].clone();
    let described = json!({ "scope/hr": { "description": "Personnel data" } });
    let manual = json!({ "manual": constant("m", "x") });

    apply(world, &json!({ "scope/hr": {} }), "");
    apply_request(world, &set_mappings("hr", manual.clone()));
    apply(world, &described, "");
    assert_eq!(mappings(world), manual);

    let listed = json!({ "a": constant("a", "x"), "b": constant("b", "x") });
    let mut files = json!({ "scope/hr": { "claim_mappings": listed } });
    assert!(apply(world, &files, "").is_empty());
    assert_eq!(mappings(world), listed);

    apply_request(world, &set_mappings("hr", json!({ "a": null, "b": { "targets": ["userinfo"] } })));
    files["scope/hr"]["claim_mappings"]["b"]["value"] = json!("y");
    assert_eq!(apply(world, &files, ""), ["field_changed"]);
    let narrowed = json!({ "source": "constant", "claim": "b", "value": "y", "targets": ["userinfo"] });
    assert_eq!(mappings(world), json!({ "b": narrowed }));

    apply(world, &files, "overwrite");
    assert_eq!(export(world)["scope/hr"], files["scope/hr"]);
    apply(world, &described, "");
    assert_eq!(mappings(world), Json::Null);
}
