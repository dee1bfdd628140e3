//! Concurrent edits merge by field. The properties cover every field in the schema of every editable object.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, DeleteGroup, EditClient, EditGroup, ResolveConflict, SetMembership};
use symbolon_core::ask::{Change, Context, Outcome, Question};
use symbolon_core::config::{Config, Policies};
use symbolon_core::state::*;

use crate::common::cluster::Cluster;

struct Write(Vec<Change>);

impl Question for Write {
    type Answer = ();
    const NAME: &'static str = "write";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        Outcome::Done { answer: (), changes: self.0.clone() }
    }
}

fn isolate(cluster: &mut Cluster, is_apart: bool) {
    cluster.run_ms(2_000);
    [(0, 1), (0, 2), (1, 2)].into_iter().for_each(|(one, other)| cluster.split(one, other, is_apart));
    if !is_apart {
        cluster.run_ms(40_000);
        cluster.assert_converged();
    }
}

fn view(cluster: &Cluster, node: usize) -> &View {
    &cluster.nodes[node].view
}

fn with(object: &Value, field: &str, value: &Value) -> Value {
    let mut object = object.clone();
    object[field] = value.clone();
    object
}

fn list(field: &str, names: &str) -> Value {
    let slash = if field == "public_paths" { "/" } else { "" };
    let source = if field == "saml_attributes" { "=email" } else { "" };
    let names = Vec::from_iter(names.chars().map(|name| format!("{slash}{name}{source}")));
    match field {
        "scope" => json!(names.join(" ")),
        "subjects" => names.into_iter().map(|name| (name, "wiki")).collect(),
        "claims" => names.into_iter().map(|name| (name, json!(["1"]))).collect(),
        _ => json!(names),
    }
}

/// A valid value that differs from the initial one, and whether the field is a list.
fn sample(field: &str, schema: &Value) -> (Value, bool) {
    let is = |kind: &str| schema["type"].to_string().contains(kind);
    let value = match field {
        "token_endpoint_auth_method" => json!("client_secret_post"),
        "two_factor" => json!("administrators"),
        "tls_client_auth_san_ip" => json!("10.0.0.1"),
        "email" => json!("new@example.org"),
        "keycloak_realm" => json!("other"),
        "saml_acs_indexes" => json!(["5", "7"]),
        "claim_types" => json!({ "a": "number" }),
        "contacts" | "default_acr_values" => json!(["a"]),
        "address" | "recipe" | "jwks" => json!({ "country": "DE" }),
        _ if is("array") || ["scope", "subjects", "claims"].contains(&field) => return (list(field, "bc"), true),
        _ if is("boolean") => json!(true),
        _ if is("integer") => json!(20),
        _ => json!("https://new.example"),
    };
    (value, false)
}

struct Case {
    initial: Value,
    /// Each write with its node.
    writes: Vec<(usize, Value)>,
    expected: Value,
}

/// Each field is edited concurrently with `other`, in both orders. Each list also gets additions and removals on three
/// nodes, in a seeded order.
fn cases(schema: &Value, base: &Value, other: &str) -> Vec<Case> {
    let (mut cases, mut initial, fields) =
        (Vec::new(), base.clone(), schema["properties"].as_object().expect("a struct"));
    for (field, _) in fields.iter().filter(|(field, schema)| sample(field, schema).1) {
        initial[field] = list(field, "ab");
    }
    let second = sample(other, &fields[other]).0;
    for (field, schema) in fields {
        let (value, is_list) = sample(field, schema);
        let initial = match field.as_str() {
            // These select the protocol, which no edit changes.
            "protect" | "ldap" => continue,
            "saml_entity_id" | "mcp_resource" => with(&initial, field, &json!("https://old.example")),
            "fapi2" => with(&initial, "token_endpoint_auth_method", &json!("private_key_jwt")),
            "jwks" => with(&with(&initial, "jwks_uri", &Value::Null), field, &json!({})),
            _ => initial.clone(),
        };
        let edits = [with(&initial, field, &value), with(&initial, other, &second)];
        for first in [0, 1] {
            let writes = vec![(0, edits[first].clone()), (1, edits[1 - first].clone())];
            cases.push(Case { initial: initial.clone(), writes, expected: with(&edits[0], other, &second) });
        }
        for seed in (0..6).filter(|_| is_list) {
            let node = |role: usize| (seed + role * (1 + seed / 3)) % 3;
            let writes = [(0, "bd"), (1, "abc"), (2, "abd"), (2, "ab")]
                .map(|(role, names)| (node(role), with(&initial, field, &list(field, names))));
            let is_restriction = ["mcp_blocked_clients", "two_factor_groups"].contains(&field.as_str());
            let expected = with(&initial, field, &list(field, if is_restriction { "bcd" } else { "bc" }));
            cases.push(Case { initial: initial.clone(), writes: writes.into(), expected });
        }
    }
    cases
}

fn check<T: Member>(cases: &[Case], parse: fn(&Value) -> T, show: fn(&T) -> Value) {
    let mut cluster = Cluster::of(3);
    let put = |id: usize, value: &Value| Change::put(id.to_string(), &parse(value)).expect("a valid value");
    let create = |(id, case): (usize, &Case)| {
        [put(id, &case.initial), Change::put(id.to_string(), &Sub([1; 16])).expect("a valid value")]
    };
    cluster.ask(0, Write(cases.iter().enumerate().flat_map(create).collect()));
    isolate(&mut cluster, true);
    for node in 0..3 {
        let writes = cases.iter().enumerate().flat_map(|(id, case)| case.writes.iter().map(move |write| (id, write)));
        cluster.ask(
            node,
            Write(writes.filter(|(_, write)| write.0 == node).map(|(id, write)| put(id, &write.1)).collect()),
        );
        cluster.run_ms(100);
    }
    isolate(&mut cluster, false);
    cluster.reboot(2);
    for (id, case) in cases.iter().enumerate() {
        let [mut merged, second, rebooted] =
            [0, 1, 2].map(|node| show(view(&cluster, node).get::<T>(&id.to_string()).expect("it exists")));
        assert_eq!([&merged, &merged], [&second, &rebooted]);
        merged
            .as_object_mut()
            .expect("an object")
            .values_mut()
            .filter_map(Value::as_array_mut)
            .for_each(|it| it.sort_by_key(Value::to_string));
        assert_eq!(merged, show(&parse(&case.expected)));
        let has_conflict = view(&cluster, 0).conflicts().any(|it| *it.cell.id == id.to_string());
        assert_eq!(has_conflict, case.writes.len() > 2, "{merged}");
    }
}

fn parse<T: DeserializeOwned>(value: &Value) -> T {
    serde_json::from_value(value.clone()).expect("a valid sample")
}

fn check_object<T: Member + Serialize + DeserializeOwned + schemars::JsonSchema>(base: &Value, other: &str) {
    check::<T>(&cases(&schema_of::<T>(), base, other), parse, |value| json!(value));
}

#[test]
fn every_field_of_an_object_survives_and_no_removed_grant_returns() {
    check_object::<Client>(&json!({ "client_name": "Wiki", "keycloak_realm": "acme" }), "client_name");
    check_object::<Profile>(&json!({}), "nickname");
    check_object::<Group>(&json!({}), "description");
    check_object::<Scope>(&json!({}), "description");
    check_object::<ExchangeRule>(&json!({}), "scopes");
    check_object::<TrustedIssuer>(&json!({ "issuer": "ci", "jwks_uri": "https://ci.example" }), "introspected");
}

#[test]
fn every_kind_of_setting_survives_and_no_removed_grant_returns() {
    let policies = |value: &Value| ClusterPolicies { policies: parse(value), since: [].into(), author: None };
    check(&cases(&schema_of::<Policies>(), &json!({}), "check_passwords"), policies, |it| json!(it.policies));
    let keys = [
        ("array", "groups allowed_groups realms"),
        ("boolean", "trust_email new_users pkce require_nonce"),
        ("string", "title issuer filter kerberos_realm hbac_group unknown"),
    ];
    let properties =
        keys.iter().flat_map(|(kind, keys)| keys.split(' ').map(move |key| (key, json!({ "type": kind }))));
    let section = |value: &Value| {
        let typed = |value: &Value| match value {
            Value::Bool(flag) => SettingValue::Flag(*flag),
            Value::Array(_) => SettingValue::List(parse(value)),
            _ => SettingValue::Text(parse(value)),
        };
        let values = value.as_object().unwrap().iter().map(|(key, value)| (key.clone(), typed(value))).collect();
        StoredSection { settings: SectionSettings { values, secrets: [].into() }, ..Default::default() }
    };
    let schema = json!({ "properties": Value::from_iter(properties) });
    check(&cases(&schema, &json!({}), "title"), section, |it| json!({ "values": format!("{:?}", it.settings) }));
}

fn edit(cluster: &mut Cluster, node: usize, id: &str, profile: Value) {
    cluster.run_ms(10);
    cluster.ask(node, EditClient { id: id.into(), profile }).expect("a valid edit");
}

#[test]
fn rival_keys_suspend_an_app_until_a_version_is_chosen() {
    let mut cluster = Cluster::of(3);
    let id = cluster.create_client(0);
    edit(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    isolate(&mut cluster, true);
    edit(&mut cluster, 0, &id, json!({ "jwks_uri": "https://one.example" }));
    edit(&mut cluster, 1, &id, json!({ "jwks_uri": "https://two.example", "audience": ["b"] }));
    isolate(&mut cluster, false);
    assert!(view(&cluster, 2).get::<Client>(&id).unwrap().grants.is_empty());
    assert!(cluster.ask(2, EditClient { id: id.clone(), profile: json!({ "client_name": "New" }) }).is_err());
    let conflict = view(&cluster, 2).conflicts().find(|it| it.is_suspended).unwrap().id();
    let resolve = |version| ResolveConflict { object: format!("clients/{id}"), id: conflict.clone(), version };
    assert!(cluster.ask(2, resolve(None)).is_err());
    cluster.ask(2, resolve(Some(0))).unwrap();
    assert!(cluster.ask(2, resolve(Some(1))).is_err());
    cluster.run_ms(2_000);
    let app = view(&cluster, 1).get::<Client>(&id).unwrap();
    assert_eq!(
        json!([app.jwks_uri, app.audience, app.grants.is_empty()]),
        json!(["https://one.example", ["b"], false])
    );
    assert_eq!(view(&cluster, 1).conflicts().count(), 0);
}

#[test]
fn resolving_an_unsafe_merge_keeps_the_other_restrictions() {
    let mut cluster = Cluster::of(3);
    let id = cluster.create_client(0);
    edit(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    isolate(&mut cluster, true);
    edit(&mut cluster, 0, &id, json!({ "audience": ["a"], "consent_required": true }));
    edit(&mut cluster, 1, &id, json!({ "audience": ["b"], "access_token_ttl_s": 60 }));
    isolate(&mut cluster, false);
    let versions = view(&cluster, 2).conflicts().find(|it| it.is_suspended).unwrap().versions();
    let results = versions
        .iter()
        .map(|it| json!(["audience", "consent_required", "access_token_ttl_s"].map(|key| &it.result[key])));
    assert_eq!(Value::from_iter(results), json!([[["a"], true, 60], [["b"], true, 60]]));
}

#[test]
fn correction_of_a_conflict_survives_an_edit_of_another_field() {
    let mut cluster = Cluster::of(3);
    let id = cluster.create_client(0);
    for (name, other) in
        [("One", json!({ "client_name": "Two" })), ("Corrected", json!({ "consent_required": true }))]
    {
        isolate(&mut cluster, true);
        edit(&mut cluster, 0, &id, json!({ "client_name": name }));
        edit(&mut cluster, 1, &id, other);
        isolate(&mut cluster, false);
    }
    assert_eq!(view(&cluster, 2).get::<Client>(&id).unwrap().name, "Corrected");
}

#[test]
fn removal_survives_a_full_history_and_an_object_from_an_older_build() {
    let mut cluster = Cluster::of(3);
    let current = Config::clone(&view(&cluster, 0).config);
    let mut older = current.clone();
    older.without.capabilities.insert(Capability::FIELD_MERGE.0);
    cluster.reconfigure(0, older);
    let id = cluster.create_client(0);
    edit(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    cluster.reconfigure(0, current);
    cluster.reboot(0);
    isolate(&mut cluster, true);
    for number in 0..80 {
        edit(&mut cluster, 0, &id, json!({ "audience": ["b", number.to_string()] }));
    }
    edit(&mut cluster, 1, &id, json!({ "client_name": "New" }));
    isolate(&mut cluster, false);
    let app = view(&cluster, 2).get::<Client>(&id).unwrap();
    assert_eq!(json!([app.name, app.audience]), json!(["New", ["b", "79"]]));
}

#[test]
fn edit_of_an_object_that_two_nodes_imported_survives() {
    let mut cluster = Cluster::of(3);
    isolate(&mut cluster, true);
    let claims = json!({ "claims": { "quota": ["5"] } });
    for (node, fields) in [(0, json!({})), (0, claims.clone()), (1, json!({}))] {
        cluster.run_ms(10);
        cluster.ask(node, EditGroup { name: "staff".into(), fields }).unwrap();
    }
    isolate(&mut cluster, false);
    assert_eq!(json!(view(&cluster, 2).get::<Group>("staff")), claims);
}

#[test]
fn deletion_beats_concurrent_writes_and_its_marker_is_purged() {
    let mut cluster = Cluster::of(3);
    let group = |name: &str, text: &str| EditGroup { name: name.into(), fields: json!({ "description": text }) };
    let member = |belongs| SetMembership { user: "eva".into(), group: "staff".into(), belongs };
    cluster.ask(0, AddUser { name: "eva".into(), profile: json!({}), groups: [].into(), password: None }).unwrap();
    ["staff", "old"].into_iter().for_each(|name| drop(cluster.ask(0, group(name, "")).unwrap()));
    isolate(&mut cluster, true);
    cluster.ask(0, DeleteGroup { name: "old".into() }).unwrap();
    cluster.ask(1, group("old", "Edited")).unwrap();
    [(0, true), (0, false), (1, true)]
        .into_iter()
        .for_each(|(node, belongs)| cluster.ask(node, member(belongs)).unwrap());
    cluster.run_ms(3_700_000);
    isolate(&mut cluster, false);
    cluster.run_ms(100_000);
    for view in [0, 1, 2].map(|node| view(&cluster, node)) {
        assert!(!view.is_member("eva", "staff") && view.get::<Group>("old").is_none());
        assert!(view.cells.get(&CellId::of::<Group>("old")).is_none_or(|cell| !cell.is_live()));
    }
    for belongs in [true, false, true] {
        cluster.ask(1, member(belongs)).unwrap();
        assert_eq!(view(&cluster, 1).groups_of("eva").count(), usize::from(belongs));
    }
}
