//! Claim mappings: their values, their effect on default claims and audiences, and their limits.

use serde_json::{Value as Json, json};
use symbolon_core::admin::scim::{CreateScimResource, ScimEdit, ScimInput, ScimResource, UpdateScimResource};
use symbolon_core::admin::{
    CreateApiToken, CreateScimToken, DEFAULT_TOKEN_LIFETIME, DeleteClient, EditClient, EditGroup, EditUser,
    OnBehalfOf, SaveSettings,
};
use symbolon_core::oauth::{LogoutOutcome, MAX_MAPPED_TOKEN_BYTES, SignOut};
use symbolon_core::request::{Actor, Change, Outcome, Refusal};
use symbolon_core::state::{
    AppRule, Client, CollectionInfo, CollectionValue, ExchangeRule, Group, MAX_ATTRIBUTES, MAX_CLAIM_MAPPINGS,
    McpServerMark, Membership, Namespace, ObjectKind, Ownership, Permission, Profile, SectionName, Sub, TokenGrant,
    TokenRole, Value,
};
use symbolon_core::testkit::USER;

use crate::common::cluster::{Cluster, Write};
use crate::oauth_fixture::flow::{EVA, Flow};
use crate::oauth_fixture::*;

fn parse<T: serde::de::DeserializeOwned>(value: Json) -> T {
    serde_json::from_value(value).expect("a valid object")
}

/// Edits the app `web`. The error is the refused field.
fn edit_client(flow: &mut Flow, profile: Json) -> Result<(), String> {
    match flow.world.decide(&EditClient { id: "web".into(), profile }) {
        Outcome::Done { answer: Ok(app), .. } => flow.world.put("web", &app),
        Outcome::Done { answer: Err(Refusal::Invalid(invalid)), .. } => return Err(invalid.field.into_owned()),
        other => panic!("{other:?}"),
    }
    Ok(())
}

fn flow(app: Json) -> Flow {
    let mut flow = Flow::new();
    let attributes = json!({
        "unit": ["7", "x"], "alias": ["boss@example.org"], "inherited_groups": ["/sales"],
        "realm_roles": ["admin", "viewer"], "client_roles": ["a.b:read", "sub:x", "groups:admins"],
    });
    flow.world.put("eva", &parse::<Profile>(json!({ "email": "eva@example.org", "attributes": attributes })));
    for (group, floor) in [("/sales", "1"), ("/sales/europe", "2")] {
        flow.world.put(group, &parse::<Group>(json!({ "attributes": { "unit": ["8"], "floor": [floor] } })));
        flow.world.put(&Membership::id("eva", group), &Membership::default());
    }
    edit_client(&mut flow, app).expect("a valid app");
    flow
}

fn userinfo(flow: &mut Flow) -> Json {
    let tokens = flow.tokens();
    let mut claims = flow.userinfo(&tokens).expect("the token is valid");
    claims.as_object_mut().expect("an object").remove("sub");
    claims
}

#[test]
fn each_source_gives_its_documented_value() {
    for (mut mapping, expected) in [
        (json!({ "source": "attribute", "from": "unit", "type": "number" }), json!(7)),
        (json!({ "source": "attribute", "from": "unit", "type": "number", "multivalued": true }), Json::Null),
        (
            json!({ "source": "attribute", "from": "unit", "aggregate": true, "multivalued": true }),
            json!(["7", "x", "8"]),
        ),
        (json!({ "source": "attribute", "from": "floor" }), json!("2")),
        (json!({ "source": "property", "from": "username", "prefix": "u:" }), json!("u:eva")),
        (json!({ "source": "property", "from": "email" }), Json::Null),
        (json!({ "source": "property", "from": "email", "unverified": true }), json!("eva@example.org")),
        (json!({ "source": "constant", "value": "[1]", "type": "json", "scope": "read" }), json!([1])),
        (json!({ "source": "constant", "value": "a", "scope": "phone" }), Json::Null),
        (json!({ "source": "groups", "full_path": true }), json!(["/sales/europe"])),
        (json!({ "source": "groups", "full_path": false }), json!(["europe"])),
        (json!({ "source": "client_roles", "from": "a.b" }), json!(["read"])),
        (json!({ "source": "client_id" }), json!("web")),
        (json!({ "source": "client_id", "targets": ["id_token"] }), Json::Null),
    ] {
        mapping["claim"] = json!("example\\.org.it");
        let found = userinfo(&mut flow(json!({ "claim_mappings": { "a": mapping }, "mapped_claims_only": true })));
        let expected = if expected.is_null() { json!({}) } else { json!({ "example.org": { "it": expected } }) };
        assert_eq!(found, expected, "{mapping}");
    }
}

#[test]
fn mapped_roles_are_filtered_and_a_client_id_cannot_name_a_protected_claim() {
    let mappings = json!({
        "a": { "source": "realm_roles", "claim": "roles" },
        "b": { "source": "client_roles", "claim": "${client_id}" },
    });
    let mut flow = flow(json!({ "keycloak_realm": "acme", "claim_mappings": mappings, "mapped_claims_only": true }));
    assert_eq!(userinfo(&mut flow), json!({ "roles": ["admin", "viewer"], "a.b": ["read"] }));
    let by_scope = json!({ "phone": ["admin"], "read": ["a.b:*"], "email": ["absent"] });
    edit_client(&mut flow, json!({ "keycloak_roles": ["viewer"], "keycloak_scope_roles": by_scope })).unwrap();
    assert_eq!(userinfo(&mut flow), json!({ "roles": ["viewer"], "a.b": ["read"] }));
    assert_eq!(flow.tokens().scope.as_deref(), Some("openid profile read"));
    edit_client(&mut flow, json!({ "keycloak_unlisted_scopes": ["read"] })).unwrap();
    let access = claims(&flow.tokens().access_token);
    assert_eq!(json!([access["scope"], access["a.b"]]), json!(["openid profile", ["read"]]));
    assert_eq!(userinfo(&mut flow), json!({ "roles": ["viewer"] }));
}

#[test]
fn mapped_address_is_unverified_and_hides_the_default_until_it_is_removed() {
    let mut flow = flow(json!({}));
    let profile = Profile { email_verified: Some(true), ..flow.world.view.user("eva").unwrap().profile.clone() };
    flow.world.put("eva", &profile);
    for (mapping, expected) in [
        (json!({ "source": "attribute", "claim": "email", "from": "alias" }), json!(["boss@example.org", false])),
        (json!({ "from": "floor" }), json!([null, false])),
        (json!({ "source": "omit", "from": null }), json!([null, true])),
        (Json::Null, json!(["eva@example.org", true])),
    ] {
        edit_client(&mut flow, json!({ "claim_mappings": { "a": mapping } })).unwrap();
        let found = userinfo(&mut flow);
        assert_eq!(json!([found["email"], found["email_verified"]]), expected, "{mapping}");
    }
}

#[test]
fn mapped_audience_excludes_mcp_servers_and_apps_that_the_user_may_not_use() {
    let audience = |value| json!({ "source": "audience", "value": value, "targets": ["id_token", "access_token"] });
    let url = "https://mcp.example";
    let mut flow =
        flow(json!({ "claim_mappings": { "a": audience("api"), "b": audience("phone"), "c": audience(url) } }));
    flow.world.put("phone", &AppRule { groups: Some([].into()), ..AppRule::default() });
    flow.world.put("tools", &parse::<Client>(json!({ "client_name": "Tools", "mcp_resource": url })));
    flow.world.put("tools", &McpServerMark {});
    let tokens = flow.tokens();
    let hint = tokens.id_token.unwrap();
    assert_eq!(claims(&tokens.access_token)["aud"], "api");
    assert_eq!(json!([claims(&hint)["aud"], claims(&hint)["azp"]]), json!([["web", "api"], "web"]));
    let sign_out = SignOut { query: format!("id_token_hint={hint}"), cookie: Some(flow.cookie.clone().into()) };
    assert!(matches!(flow.world.decide(&sign_out), Outcome::Done { answer: LogoutOutcome::AtOnce(..), .. }));
    for value in [url, "tools", ISSUER] {
        let refused = edit_client(&mut flow, json!({ "claim_mappings": { "d": audience(value) } }));
        assert_eq!(refused.unwrap_err(), "claim_mappings.d.value");
    }
}

#[test]
fn issuer_does_not_replace_a_withheld_audience_in_keycloaks_format() {
    let mut flow = flow(json!({ "keycloak_realm": "acme", "mapped_claims_only": true, "audience": ["phone"] }));
    flow.world.put("phone", &AppRule { groups: Some([].into()), ..AppRule::default() });
    assert_eq!(claims(&flow.tokens().access_token).get("aud"), None);
}

#[test]
fn exchanged_token_has_neither_the_mapped_audience_nor_the_service_attributes() {
    let grant = "urn:ietf:params:oauth:grant-type:token-exchange";
    let mut flow = flow(json!({
        "grant_types": ["authorization_code", "client_credentials", grant],
        "service_attributes": { "unit": ["9"] },
        "claim_mappings": {
            "a": { "source": "attribute", "from": "unit", "claim": "unit" },
            "b": { "source": "audience", "value": "api" },
        },
    }));
    flow.world.put("web", &parse::<ExchangeRule>(json!({ "audience": ["next"] })));
    let own = flow.request_token(&basic("web", SECRET), "grant_type=client_credentials", None).unwrap();
    assert_eq!(claims(&own.access_token)["unit"], "9");
    for (token, unit) in [(flow.tokens().access_token, json!("7")), (own.access_token, Json::Null)] {
        let kind = "urn:ietf:params:oauth:token-type:access_token";
        let form = format!("grant_type={grant}&subject_token={token}&subject_token_type={kind}");
        let found = claims(&flow.request_token(&basic("web", SECRET), &form, None).unwrap().access_token);
        assert_eq!(json!([found["aud"], found["unit"]]), json!(["next", unit]));
    }
}

#[test]
fn service_subject_is_never_that_of_a_user() {
    let subject = Sub([9; 16]);
    let mut flow = flow(json!({ "grant_types": ["client_credentials"], "service_subject": subject.to_string() }));
    let sub = |flow: &mut Flow| {
        let reply = flow.request_token(&basic("web", SECRET), "grant_type=client_credentials", None).unwrap();
        claims(&reply.access_token)["sub"].clone()
    };
    assert_eq!(sub(&mut flow), subject.to_string());
    assert_eq!(edit_client(&mut flow, json!({ "service_subject": EVA.to_string() })).unwrap_err(), "service_subject");
    flow.world.put("ben", &subject);
    assert_eq!(sub(&mut flow), "web");
}

#[test]
fn token_has_hundreds_of_roles_or_omits_the_whole_claim() {
    let mapping = json!({ "source": "realm_roles", "claim": "roles" });
    let mut flow =
        flow(json!({ "keycloak_realm": "acme", "mapped_claims_only": true, "claim_mappings": { "a": mapping } }));
    for (count, fits) in [(400, true), (1024, false)] {
        let roles = Json::from_iter((0..count).map(|number| format!("view-report-{number:04}")));
        flow.world.put("eva", &parse::<Profile>(json!({ "attributes": { "realm_roles": roles } })));
        let tokens = flow.tokens();
        for token in [&tokens.access_token, tokens.id_token.as_ref().unwrap()] {
            assert!(token.len() < MAX_MAPPED_TOKEN_BYTES);
            assert_eq!(claims(token).get("roles"), fits.then_some(&roles));
        }
        assert_eq!(flow.userinfo(&tokens).unwrap()["roles"], roles);
    }
}

#[test]
fn invalid_mappings_are_refused_with_their_field() {
    let mut flow = flow(json!({}));
    let names = ["iss", "cnf.jkt", "person", "symbolon_iss", "active", "a.", "${client_id}", "a.a.a.a.a.a.a.a.a"];
    let by_name = names.map(|claim| (json!({ "source": "client_id", "claim": claim }), "claim"));
    for (mapping, field) in by_name.into_iter().chain([
        (json!({ "source": "groups" }), "claim"),
        (json!({ "source": "groups", "claim": "a", "value": "a" }), "value"),
        (json!({ "source": "constant", "claim": "a", "value": "yes", "type": "boolean" }), "value"),
        (json!({ "source": "attribute", "claim": "a", "from": "realm_roles" }), "from"),
        (json!({ "source": "property", "claim": "a", "from": "attributes" }), "from"),
        (json!({ "source": "property", "claim": "email", "from": "name" }), "from"),
        (json!({ "source": "role_audience", "targets": ["userinfo"] }), "targets"),
        (json!({ "source": "role_audience", "targets": [] }), "targets"),
    ]) {
        let refused = edit_client(&mut flow, json!({ "claim_mappings": { "a": mapping } }));
        assert_eq!(refused, Err(format!("claim_mappings.a.{field}")), "{mapping}");
    }
    let many =
        Json::from_iter((0..=MAX_CLAIM_MAPPINGS).map(|it| (it.to_string(), json!({ "source": "role_audience" }))));
    assert_eq!(edit_client(&mut flow, json!({ "claim_mappings": many })).unwrap_err(), "claim_mappings");
    let roles = json!({ "keycloak_realm": "acme", "keycloak_roles": vec!["a"; 129] });
    assert_eq!(edit_client(&mut flow, roles).unwrap_err(), "keycloak_roles");
}

/// Two nodes, and the ID of an app that identifies users by the attribute `login`.
fn cluster_with_identity_mapping() -> (Cluster, String) {
    let mut cluster = Cluster::with_nodes(2);
    let id = cluster.create_client(0);
    let mapping = json!({ "source": "attribute", "from": "login", "claim": "preferred_username" });
    let profile = json!({ "claim_mappings": { "login": mapping } });
    cluster.ask(0, EditClient { id: id.clone(), profile }).expect("a valid mapping");
    cluster.run_ms(2_000);
    (cluster, id)
}

fn needs_grant<T: CollectionValue>(cluster: &Cluster, id: &str, value: Option<&T>) -> bool {
    let value = value.map(|value| Value::of(value).expect("a valid object"));
    let guard = CollectionInfo::lookup(T::COLLECTION).expect("a known collection").guard;
    let needed = guard.permissions(&cluster.nodes[0].view, id, value.as_ref());
    needed.contains(&Permission::Granted(TokenGrant::Administrators))
}

#[test]
fn ownership_record_of_an_identity_attribute_needs_the_grant() {
    let (cluster, _) = cluster_with_identity_mapping();
    for name in ["login", "unit"] {
        let fields = json!({ "attributes": { name: ["boss"] } });
        let (user, group) = (Value::of(&parse::<Profile>(fields.clone())), Value::of(&parse::<Group>(fields)));
        for (kind, applied) in [(ObjectKind::User, user), (ObjectKind::Group, group)] {
            let record = Ownership { applied: Some(applied.unwrap().raw().to_vec()), ..Ownership::default() };
            assert_eq!(needs_grant(&cluster, &Ownership::id(kind, "sales", "main"), Some(&record)), name == "login");
        }
    }
}

#[test]
fn overriding_an_identity_mapping_with_the_usual_source_needs_the_grant() {
    let (cluster, id) = cluster_with_identity_mapping();
    for (from, claim, expected) in [("username", "preferred_username", true), ("email", "email", false)] {
        let mut app = cluster.nodes[0].view.get::<Client>(&id).unwrap().clone();
        app.claim_mappings
            .insert("usual".into(), parse(json!({ "source": "property", "from": from, "claim": claim })));
        assert_eq!(needs_grant(&cluster, &id, Some(&app)), expected);
    }
}

#[test]
fn renaming_an_identity_mapping_needs_the_grant() {
    let (cluster, id) = cluster_with_identity_mapping();
    let mut app = cluster.nodes[0].view.get::<Client>(&id).unwrap().clone();
    assert!(!needs_grant(&cluster, &id, Some(&app)));
    let mapping = app.claim_mappings.remove("login").unwrap();
    app.claim_mappings.insert("renamed".into(), mapping);
    assert!(needs_grant(&cluster, &id, Some(&app)));
}

#[test]
fn custom_claim_hidden_by_an_identity_attribute_needs_the_grant() {
    let (mut cluster, _) = cluster_with_identity_mapping();
    let fields = json!({ "attributes": { "login": ["own"], "unit": ["7"] } });
    let mut group = cluster.ask(0, EditGroup { name: "sales".into(), fields }).unwrap();
    cluster.run_ms(2_000);
    for name in ["login", "unit"] {
        group.claims = Some(parse(json!({ name: ["boss"] })));
        assert_eq!(needs_grant(&cluster, "sales", Some(&group)), name == "login");
    }
}

#[test]
fn suspended_app_and_its_identity_attributes_stay_guarded() {
    let (mut cluster, id) = cluster_with_identity_mapping();
    cluster.set_partitioned(0, 1, true);
    for (node, claim) in [(0, "one"), (1, "two")] {
        let profile = json!({ "claim_mappings": { "a": { "source": "client_id", "claim": claim } } });
        cluster.ask(node, EditClient { id: id.clone(), profile }).unwrap();
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);
    assert!(cluster.nodes[0].view.is_suspended(Client::COLLECTION, &id));
    let profile = parse::<Profile>(json!({ "attributes": { "login": ["boss"] } }));
    assert!(needs_grant(&cluster, "eva", Some(&profile)));
    assert!(needs_grant::<Client>(&cluster, &id, None));
    cluster.ask(0, DeleteClient { id }).unwrap();
    assert!(!needs_grant(&cluster, "eva", Some(&profile)));
}

#[test]
fn unintended_mappings_get_a_warning_until_they_are_explicit() {
    let cases = [
        (json!({ "claim": "https://shop.example/teams" }), Some("mapping_splits_url")),
        (json!({ "claim": r"https://id\.shop.example/teams" }), Some("mapping_splits_url")),
        (json!({ "claim": r"https://shop\.example/teams" }), None),
        (json!({ "claim": "shop.teams" }), None),
        (json!({ "claim": "teams", "aggregate": true }), Some("mapping_sends_one_value")),
        (json!({ "claim": "teams", "aggregate": true, "multivalued": true }), None),
        (json!({ "claim": "teams", "aggregate": true, "multivalued": false }), None),
    ];
    for (mut mapping, expected) in cases {
        (mapping["source"], mapping["from"]) = (json!("attribute"), json!("team"));
        let app = Client { claim_mappings: parse(json!({ "teams": mapping })), ..Client::default() };
        assert_eq!(app.mapping_warnings().first().and_then(|warning| warning.id), expected, "{mapping}");
    }
}

/// One node with an app, and with a SCIM source that provisions eva.
struct Source {
    cluster: Cluster,
    token: Actor,
    app: String,
}

impl Source {
    fn new() -> Source {
        let mut cluster = Cluster::with_nodes(1);
        cluster.run_ms(5_000);
        let section = SectionName::ScimSource("hr".into());
        cluster.ask(0, SaveSettings::section(&cluster.nodes[0].view, section, Default::default())).expect("valid");
        let (name, grants, owner) = ("hr".into(), [].into(), Some(USER.into()));
        let (role, lifetime, creator) = (TokenRole::Scim, DEFAULT_TOKEN_LIFETIME, Actor::Operator);
        let token = CreateApiToken { name, role, grants, lifetime, owner, creator };
        let id = cluster.ask(0, CreateScimToken { source: "hr".into(), token }).expect("valid").id;
        let token = Actor::ApiToken(cluster.nodes[0].view.token_access(&id).expect("it exists").into());
        cluster.run_ms(2_000);
        Source { app: cluster.create_client(0), cluster, token }
    }

    fn input(title: &str, active: bool) -> ScimInput {
        let attributes = parse(json!({ "userName": "eva", "title": title, "userType": "Employee" }));
        ScimInput { attributes, active: Some(active), ..ScimInput::default() }
    }

    fn create(&mut self, title: &str) -> String {
        let input = Source::input(title, true);
        let creation = CreateScimResource { source: "hr".into(), kind: Namespace::Users, input };
        self.cluster.ask(0, OnBehalfOf(self.token.clone(), creation)).expect("a new user").id
    }

    fn replace(&mut self, id: &str, title: &'static str, active: bool) -> ScimResource {
        let edit: ScimEdit = Box::new(move |_, _| Ok(Source::input(title, active)));
        let update = UpdateScimResource { source: "hr".into(), kind: Namespace::Users, id: id.into(), edit };
        self.cluster.ask(0, OnBehalfOf(self.token.clone(), update)).expect("a valid update")
    }

    fn attributes(&self) -> Json {
        json!(self.cluster.nodes[0].view.user("eva").expect("she exists").profile.attributes)
    }
}

fn title_mappings(claim: &str) -> Json {
    json!({ "title": { "source": "attribute", "from": "scim_title", "claim": claim } })
}

#[test]
fn identical_scim_update_fills_in_missing_attributes_and_keeps_edited_ones() {
    let mut source = Source::new();
    let id = source.create("Engineer");
    let edit =
        |attributes| EditUser { name: "eva".into(), profile: json!({ "attributes": attributes }), password: None };
    // A build that did not copy attributes leaves the same state as this removal.
    source.cluster.ask(0, edit(json!({ "scim_title": null, "scim_user_type": ["Contractor"] }))).unwrap();
    source.replace(&id, "Engineer", true);
    assert_eq!(source.attributes(), json!({ "scim_title": ["Engineer"], "scim_user_type": ["Contractor"] }));

    let full = Json::from_iter((0..MAX_ATTRIBUTES).map(|it| (format!("a{it}"), json!(["x"]))));
    source.cluster.ask(0, edit(Json::Null)).unwrap();
    source.cluster.ask(0, edit(full.clone())).unwrap();
    assert!(!source.replace(&id, "Engineer", false).active, "a full profile does not block a deactivation");
    assert_eq!(source.attributes(), full);
}

#[test]
fn identity_claim_from_a_scim_attribute_is_refused_when_saved() {
    let mut source = Source::new();
    let id = source.app.clone();
    let map = |claim| EditClient { id: id.clone(), profile: json!({ "claim_mappings": title_mappings(claim) }) };
    source.cluster.ask(0, map("job_title")).unwrap();
    for claim in ["preferred_username", "email", "groups"] {
        let Err(Refusal::Invalid(invalid)) = source.cluster.ask(0, map(claim)) else { panic!("{claim} is mapped") };
        assert_eq!(invalid.field, "claim_mappings");
        assert!(invalid.problem.contains("scim_title"), "{invalid}");
    }
    source.create("Engineer");
    assert_eq!(source.attributes()["scim_title"], json!(["Engineer"]));
}

#[test]
fn stored_identity_mapping_neither_blocks_a_scim_source_nor_receives_its_values() {
    let mut source = Source::new();
    let mut app = source.cluster.nodes[0].view.get::<Client>(&source.app).unwrap().clone();
    app.claim_mappings = parse(title_mappings("preferred_username"));
    // Bypass the checks of this build.
    source.cluster.ask(0, Write(vec![Change::put(source.app.as_str(), &app).unwrap()]));
    let rename = EditClient { id: source.app.clone(), profile: json!({ "client_name": "Renamed" }) };
    source.cluster.ask(0, rename).unwrap();

    let id = source.create("Engineer");
    assert_eq!(source.replace(&id, USER, true).attributes["title"], USER);
    assert_eq!(source.attributes(), json!({ "scim_user_type": ["Employee"] }));
}

#[test]
fn a_stored_mapping_with_an_unknown_type_or_target_is_rejected() {
    let decodes = |bytes: &[u8]| minicbor::decode::<symbolon_core::state::ClaimMapping>(bytes).is_ok();

    // Another item follows each variant, because the derived decoder would skip it and succeed.
    for (variant, is_known) in [(1, true), (23, false)] {
        assert_eq!(decodes(&[0xa2, 0, 0, 9, variant, 0]), is_known, "type {variant}");
        assert_eq!(decodes(&[0xa2, 0, 0, 11, 0x82, variant, 0]), is_known, "target {variant}");
    }
}
