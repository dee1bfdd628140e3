//! Concurrent edits merge by field. The properties cover every field in the schema of every editable object.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use symbolon_core::admin::{DeleteGroup, EditClient, EditGroup, ResolveConflict, SetMembership};
use symbolon_core::config::Policies;
use symbolon_core::crdt::{Dot, VersionVector};
use symbolon_core::request::Change;
use symbolon_core::state::*;

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::new_user;
use crate::common::sample::sample_or_full;

fn isolate(cluster: &mut Cluster, is_apart: bool) {
    cluster.run_ms(2_000);
    [(0, 1), (0, 2), (1, 2)].into_iter().for_each(|(one, other)| cluster.set_partitioned(one, other, is_apart));
    if !is_apart {
        cluster.run_ms(40_000);
        cluster.assert_converged();
    }
}

fn with_field(object: &Value, field: &str, value: &Value) -> Value {
    let mut object = object.clone();
    object[field] = value.clone();
    object
}

fn sample_list(field: &str, names: &str) -> Value {
    let slash = if field == "public_paths" { "/" } else { "" };
    let source = if field == "saml_attributes" { "=email" } else { "" };
    let names = Vec::from_iter(names.chars().map(|name| format!("{slash}{name}{source}")));
    match field {
        "scope" => json!(names.join(" ")),
        "subjects" => names.into_iter().map(|name| (name, "wiki")).collect(),
        "claim_mappings" => names.into_iter().map(|name| (name, json!({ "source": "role_audience" }))).collect(),
        "claims" | "attributes" | "service_attributes" => {
            names.into_iter().map(|name| (name, json!(["1"]))).collect()
        }
        _ => json!(names),
    }
}

/// A valid value that differs from the initial one, and whether the field is a list.
fn sample_value(field: &str, schema: &Value) -> (Value, bool) {
    let is = |kind: &str| schema["type"].to_string().contains(kind);
    let value = match field {
        "token_endpoint_auth_method" => json!("client_secret_post"),
        "two_factor" => json!("administrators"),
        "tls_client_auth_san_ip" => json!("10.0.0.1"),
        "email" => json!("new@example.org"),
        "keycloak_realm" => json!("other"),
        "saml_acs_indexes" => json!(["5", "7"]),
        "keycloak_scope_roles" => json!({ "reports": ["a"] }),
        "claim_mappings" | "attributes" | "service_attributes" => return (sample_list(field, "bc"), true),
        "claim_types" => json!({ "a": "number" }),
        "contacts" | "default_acr_values" => json!(["a"]),
        _ if is("indivisible") => json!(["a"]),
        "address" | "recipe" | "jwks" => json!({ "country": "DE" }),
        _ if is("array") || ["scope", "subjects", "claims"].contains(&field) => {
            return (sample_list(field, "bc"), true);
        }
        _ if is("boolean") => json!(true),
        _ if is("integer") => json!(20),
        _ => json!("https://new.example"),
    };
    (value, false)
}

fn is_restriction(field: &str) -> bool {
    ["mcp_blocked_clients", "keycloak_unlisted_scopes", "two_factor_groups"].contains(&field)
}

struct MergeCase {
    /// The field under test, and the one that is edited concurrently.
    fields: [String; 2],
    initial: Value,
    /// The object with the samples of both fields.
    edited: Value,
    /// Each write with its node.
    writes: Vec<(usize, Value)>,
    expected: Value,
}

/// Each field is edited concurrently with `other`, in both orders. Each list also gets additions and removals on three
/// nodes, in a seeded order.
fn cases(schema: &Value, base: &Value, other: &str) -> Vec<MergeCase> {
    let (mut cases, mut initial, fields) =
        (Vec::new(), base.clone(), schema["properties"].as_object().expect("a struct"));
    for (field, _) in fields.iter().filter(|(field, schema)| sample_value(field, schema).1) {
        initial[field] = sample_list(field, "ab");
    }
    let second = sample_value(other, &fields[other]).0;
    for (field, schema) in fields {
        let (value, is_list) = sample_value(field, schema);
        let initial = match field.as_str() {
            // These select the protocol, which no edit changes.
            "protect" | "ldap" => continue,
            "saml_entity_id" | "mcp_resource" => with_field(&initial, field, &json!("https://old.example")),
            "fapi2" => with_field(&initial, "token_endpoint_auth_method", &json!("private_key_jwt")),
            "jwks" => with_field(&with_field(&initial, "jwks_uri", &Value::Null), field, &json!({})),
            _ => initial.clone(),
        };
        let edits = [with_field(&initial, field, &value), with_field(&initial, other, &second)];
        let edited = with_field(&edits[0], other, &second);
        let case = |writes, expected| MergeCase {
            fields: [field.clone(), other.into()],
            initial: initial.clone(),
            edited: edited.clone(),
            writes,
            expected,
        };
        for first in [0, 1] {
            let writes = vec![(0, edits[first].clone()), (1, edits[1 - first].clone())];
            cases.push(case(writes, edited.clone()));
        }
        for seed in (0..6).filter(|_| is_list) {
            let node = |role: usize| (seed + role * (1 + seed / 3)) % 3;
            let writes = [(0, "bd"), (1, "abc"), (2, "abd"), (2, "ab")]
                .map(|(role, names)| (node(role), with_field(&initial, field, &sample_list(field, names))));
            let expected =
                with_field(&initial, field, &sample_list(field, if is_restriction(field) { "bcd" } else { "bc" }));
            cases.push(case(writes.into(), expected));
        }
    }
    cases
}

fn put<T: CollectionValue>(id: usize, value: &T) -> Change {
    Change::put(id.to_string(), value).expect("a valid value")
}

/// A cluster with one object for each case.
fn cluster_with_objects<T: CollectionValue>(cases: &[MergeCase], parse: fn(&Value) -> T) -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    let create = |(id, case): (usize, &MergeCase)| [put(id, &parse(&case.initial)), put(id, &Sub([1; 16]))];
    cluster.ask(0, Write(cases.iter().enumerate().flat_map(create).collect()));
    cluster.run_ms(2_000);
    cluster
}

/// What a random edit switches on or off: a field's sample value, or an element of a list.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ToggleTarget<'a> {
    Field(&'a str),
    Element(&'a str, char),
}

impl MergeCase {
    fn toggle_targets(&self) -> Vec<ToggleTarget<'_>> {
        // The element `b` stays, because some lists must not be empty.
        let switches = |field| match self.initial[field] == sample_list(field, "ab") {
            true => vec![ToggleTarget::Element(field, 'a'), ToggleTarget::Element(field, 'c')],
            false => vec![ToggleTarget::Field(field)],
        };
        self.fields.iter().map(String::as_str).flat_map(switches).collect()
    }

    fn is_on(&self, object: &Value, switch: ToggleTarget<'_>) -> bool {
        match switch {
            ToggleTarget::Field(field) => object[field] == self.edited[field],
            ToggleTarget::Element(field, name) => {
                object[field].to_string().split(|c: char| !c.is_alphabetic()).any(|word| word == name.to_string())
            }
        }
    }

    fn toggle(&self, object: &Value, switch: ToggleTarget<'_>) -> Value {
        let mut edited = match switch {
            ToggleTarget::Field(field) if self.is_on(object, switch) => {
                with_field(object, field, &self.initial[field])
            }
            ToggleTarget::Field(field) => with_field(object, field, &self.edited[field]),
            ToggleTarget::Element(field, name) => {
                let is_kept = |it: &char| self.is_on(object, ToggleTarget::Element(field, *it)) != (*it == name);
                with_field(object, field, &sample_list(field, &String::from_iter("abc".chars().filter(is_kept))))
            }
        };
        edited.as_object_mut().expect("an object").retain(|_, value| !value.is_null());
        edited
    }
}

#[derive(Debug)]
struct RecordedToggle<'a> {
    switch: ToggleTarget<'a>,
    is_on: bool,
    dot: Dot,
    seen: VersionVector,
}

/// Random nodes edit what they currently read, while random links fail and recover.
fn check_random_history<T: CollectionValue>(
    seed: u64,
    cases: &[MergeCase],
    parse: fn(&Value) -> T,
    show: fn(&T) -> Value,
) {
    let (mut cluster, mut random) = (cluster_with_objects(cases, parse), ChaCha8Rng::seed_from_u64(seed));
    let mut draw = |count: usize| random.next_u32() as usize % count;
    let mut histories = Vec::from_iter(cases.iter().map(|_| Vec::new()));
    let read = |view: &View, id: usize| {
        let is_suspended = view.conflicts().any(|it| it.is_suspended && *it.cell.id == id.to_string());
        view.get::<T>(&id.to_string()).filter(|_| !is_suspended).map(show)
    };
    for _ in 0..10 {
        [(0, 1), (0, 2), (1, 2)]
            .into_iter()
            .for_each(|(one, other)| cluster.set_partitioned(one, other, draw(4) > 0));
        for (id, case) in cases.iter().enumerate() {
            let (node, switches) = (draw(3), case.toggle_targets());
            let Some(object) = read(cluster.view(node), id) else { continue };
            let (switch, cell) = (switches[draw(switches.len())], CellId::of::<T>(id.to_string()));
            let (own, seen) = (cluster.view(node).identity.node, cluster.view(node).cells.vector().clone());
            cluster.ask(node, Write(vec![put(id, &parse(&case.toggle(&object, switch)))]));
            let dot =
                cluster.view(node).cells.get(&cell).and_then(|it| it.context().find(|it| it.replica.node == own));
            histories[id].push(RecordedToggle {
                switch,
                is_on: !case.is_on(&object, switch),
                dot: dot.expect("a write"),
                seen,
            });
        }
        cluster.run_ms(40_000);
    }
    isolate(&mut cluster, false);
    for (id, case) in cases.iter().enumerate() {
        let [merged, second, third] = [0, 1, 2].map(|node| read(cluster.view(node), id));
        assert_eq!([&merged, &merged], [&second, &third]);
        let Some(merged) = merged else {
            let keys = ["token_endpoint_auth", "jwks", "tls_client_auth", "issuer", "audience", "service_subject"];
            assert!(keys.iter().any(|key| case.fields[0].starts_with(key)), "suspended: {:?}", histories[id]);
            continue;
        };
        for switch in case.toggle_targets() {
            let all = Vec::from_iter(histories[id].iter().filter(|it| it.switch == switch));
            let last = Vec::from_iter(all.iter().filter(|it| !all.iter().any(|later| later.seen.knows(it.dot))));
            let expected = match (&last[..], switch) {
                ([], _) => case.is_on(&show(&parse(&case.initial)), switch),
                ([only], _) => only.is_on,
                (_, ToggleTarget::Element(field, _)) if last.iter().any(|it| it.is_on == is_restriction(field)) => {
                    is_restriction(field)
                }
                _ => continue,
            };
            assert_eq!(case.is_on(&merged, switch), expected, "seed {seed}, {switch:?}: {:?}", histories[id]);
        }
    }
}

fn check_merges<T: CollectionValue>(cases: &[MergeCase], parse: fn(&Value) -> T, show: fn(&T) -> Value) {
    check_random_history(1, &cases[..cases.len().min(sample_or_full(12, usize::MAX))], parse, show);
    let mut cluster = cluster_with_objects(cases, parse);
    isolate(&mut cluster, true);
    for node in 0..3 {
        let writes = cases.iter().enumerate().flat_map(|(id, case)| case.writes.iter().map(move |write| (id, write)));
        cluster.ask(
            node,
            Write(writes.filter(|(_, write)| write.0 == node).map(|(id, write)| put(id, &parse(&write.1))).collect()),
        );
        cluster.run_ms(100);
    }
    isolate(&mut cluster, false);
    cluster.reboot(2);
    for (id, case) in cases.iter().enumerate() {
        let [mut merged, second, rebooted] =
            [0, 1, 2].map(|node| show(cluster.view(node).get::<T>(&id.to_string()).expect("it exists")));
        assert_eq!([&merged, &merged], [&second, &rebooted]);
        merged
            .as_object_mut()
            .expect("an object")
            .values_mut()
            .filter_map(Value::as_array_mut)
            .for_each(|it| it.sort_by_key(Value::to_string));
        assert_eq!(merged, show(&parse(&case.expected)));
        let has_conflict = cluster.view(0).conflicts().any(|it| *it.cell.id == id.to_string());
        assert_eq!(has_conflict, case.writes.len() > 2, "{merged}");
    }
}

fn parse<T: DeserializeOwned>(value: &Value) -> T {
    serde_json::from_value(value.clone()).expect("a valid sample")
}

/// The sample mapping adds an audience, so a scope stores one that adds a claim in its place.
fn parse_scope(value: &Value) -> Scope {
    with_each_mapping(parse(value), &json!({ "source": "groups", "claim": "teams" }))
}

fn show_scope(scope: &Scope) -> Value {
    json!(with_each_mapping(scope.clone(), &json!({ "source": "role_audience" })))
}

fn with_each_mapping(mut scope: Scope, mapping: &Value) -> Scope {
    scope.claim_mappings.values_mut().for_each(|it| *it = parse(mapping));
    scope
}

fn check_object<T: CollectionValue + Serialize + DeserializeOwned + schemars::JsonSchema>(base: &Value, other: &str) {
    check_merges::<T>(&cases(&schema_of::<T>(), base, other), parse, |value| json!(value));
}

#[test]
fn every_field_of_an_object_survives_and_no_removed_grant_returns() {
    check_object::<Client>(&json!({ "client_name": "Wiki", "keycloak_realm": "acme" }), "client_name");
    check_object::<Profile>(&json!({}), "nickname");
    check_object::<Group>(&json!({}), "description");
    check_merges(&cases(&schema_of::<Scope>(), &json!({}), "description"), parse_scope, show_scope);
    check_object::<ExchangeRule>(&json!({}), "scopes");
    check_object::<TrustedIssuer>(&json!({ "issuer": "ci", "jwks_uri": "https://ci.example" }), "introspected");
}

#[test]
fn every_setting_survives_and_no_removed_grant_returns() {
    let policies = |value: &Value| ClusterPolicies { policies: parse(value), since: [].into(), author: None };
    check_merges(&cases(&schema_of::<Policies>(), &json!({}), "min_password_length"), policies, |it| {
        json!(it.policies)
    });
    // The reference is generated from the node's table of options, which ends with the sections of the settings.
    let reference = include_str!("../../docs/reference/configuration.md").split_once("## [pages]").unwrap().1;
    let rows = reference.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let properties = rows.chain([("realms", "array")]).map(|(key, rest)| {
        let kind = match rest.split(' ').next().unwrap() {
            "array" if !["groups", "allowed_groups", "realms"].contains(&key) => "indivisible",
            "true" => "boolean",
            kind => kind,
        };
        (key, json!({ "type": kind }))
    });
    let section = |value: &Value| {
        let typed = |value: &Value| match value {
            Value::Bool(flag) => SettingValue::Flag(*flag),
            Value::Number(_) => SettingValue::Number(parse(value)),
            Value::Array(_) => SettingValue::List(parse(value)),
            _ => SettingValue::Text(parse(value)),
        };
        let values = value.as_object().unwrap().iter().map(|(key, value)| (key.clone(), typed(value))).collect();
        StoredSection { settings: SectionSettings { values, secrets: [].into() }, ..Default::default() }
    };
    let schema = json!({ "properties": Value::from_iter(properties) });
    check_merges(&cases(&schema, &json!({}), "title"), section, |it| {
        let plain = |value: &SettingValue| match value {
            SettingValue::Flag(flag) => json!(flag),
            SettingValue::Number(number) => json!(number),
            SettingValue::List(items) => json!(items),
            SettingValue::Text(text) => json!(text),
        };
        it.settings.values.iter().map(|(key, value)| (key.clone(), plain(value))).collect()
    });
}

#[test]
fn first_edits_of_different_policies_do_not_conflict() {
    let mut cluster = Cluster::with_nodes(3);
    isolate(&mut cluster, true);
    for (node, policies) in
        [json!({ "two_factor_grace_days": 90 }), json!({ "min_password_length": 20 })].iter().enumerate()
    {
        let policies = ClusterPolicies { policies: parse(policies), since: [].into(), author: None };
        cluster.ask(node, Write(vec![put(0, &policies)]));
    }
    isolate(&mut cluster, false);
    let merged = &cluster.view(2).get::<ClusterPolicies>("0").unwrap().policies;
    assert_eq!(json!([merged.two_factor_grace_days, merged.min_password_length]), json!([90, 20]));
    assert_eq!(cluster.view(2).conflicts().count(), 0);
}

fn edit_client(cluster: &mut Cluster, node: usize, id: &str, profile: Value) {
    cluster.run_ms(10);
    cluster.ask(node, EditClient { id: id.into(), profile }).expect("a valid edit");
}

#[test]
fn rival_keys_suspend_an_app_until_a_version_is_chosen() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    edit_client(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    isolate(&mut cluster, true);
    edit_client(&mut cluster, 0, &id, json!({ "jwks_uri": "https://one.example" }));
    edit_client(&mut cluster, 1, &id, json!({ "jwks_uri": "https://two.example", "audience": ["b"] }));
    isolate(&mut cluster, false);
    assert!(cluster.view(2).get::<Client>(&id).unwrap().grants.is_empty());
    assert!(cluster.ask(2, EditClient { id: id.clone(), profile: json!({ "client_name": "New" }) }).is_err());
    let conflict = cluster.view(2).conflicts().find(|it| it.is_suspended).unwrap().id();
    let resolve = |version| ResolveConflict { object: format!("clients/{id}"), id: conflict.clone(), version };
    assert!(cluster.ask(2, resolve(None)).is_err());
    cluster.ask(2, resolve(Some(0))).unwrap();
    assert!(cluster.ask(2, resolve(Some(1))).is_err());
    cluster.run_ms(2_000);
    let app = cluster.view(1).get::<Client>(&id).unwrap();
    assert_eq!(
        json!([app.jwks_uri, app.audience, app.grants.is_empty()]),
        json!(["https://one.example", ["b"], false])
    );
    assert_eq!(cluster.view(1).conflicts().count(), 0);
}

#[test]
fn conflicting_claim_mappings_send_only_what_both_sides_send() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    let mapping = json!({ "source": "realm_roles", "claim": "groups" });
    let all = Value::from_iter(["narrowed", "rival", "contested", "removed"].map(|name| (name, mapping.clone())));
    edit_client(&mut cluster, 0, &id, json!({ "claim_mappings": all }));
    isolate(&mut cluster, true);
    let one = json!({ "narrowed": { "scope": "a" }, "rival": { "prefix": "a" }, "contested": null, "removed": null });
    let other =
        json!({ "narrowed": { "targets": ["userinfo"] }, "rival": { "prefix": "b" }, "contested": { "scope": "b" } });
    edit_client(&mut cluster, 0, &id, json!({ "claim_mappings": one }));
    edit_client(&mut cluster, 1, &id, json!({ "claim_mappings": other }));
    isolate(&mut cluster, false);
    let omitted = json!({ "source": "omit", "claim": "groups" });
    let narrowed = with_field(&with_field(&mapping, "scope", &json!("a")), "targets", &json!(["userinfo"]));
    let merged = json!(cluster.view(2).get::<Client>(&id).unwrap().claim_mappings);
    assert_eq!(merged, json!({ "narrowed": narrowed, "rival": omitted, "contested": omitted }));
    assert_eq!(cluster.view(2).conflicts().filter(|it| !it.is_suspended).count(), 1);
}

#[test]
fn merge_never_lifts_the_scope_limit_of_an_mcp_server() {
    let mut cluster = Cluster::with_nodes(3);
    let servers = |scopes: [&str; 4]| {
        let server = |scope| json!({ "client_name": "Tools", "mcp_resource": "https://mcp.example", "scope": scope });
        Write([0, 1, 2, 3].map(|id| put(id, &parse::<Client>(&server(scopes[id])))).into())
    };
    cluster.ask(0, servers(["r w"; 4]));
    isolate(&mut cluster, true);
    cluster.ask(0, servers(["r"; 4]));
    cluster.ask(1, servers(["w", "", "w", "w"]));
    cluster.run_ms(100);
    cluster.ask(2, servers(["r w", "r w", "", "r w x"]));
    isolate(&mut cluster, false);
    let suspended = cluster.view(2).conflicts().filter(|it| it.is_suspended).map(|it| it.cell.id.to_string());
    assert_eq!(Vec::from_iter(suspended), ["0", "2", "3"]);
    assert_eq!(json!(cluster.view(2).get::<Client>("1").unwrap().scopes), json!(["r"]));
}

#[test]
fn app_whose_merge_is_invalid_stays_readable_as_its_latest_version_without_grants() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    // Each node adds one entry, so only the union exceeds the limit of 128.
    let audience =
        |added: &[usize]| Vec::from_iter((100..227).chain(added.iter().copied()).map(|it| format!("api{it}")));
    edit_client(&mut cluster, 0, &id, json!({ "audience": audience(&[]) }));
    isolate(&mut cluster, true);
    (0..2).for_each(|node| edit_client(&mut cluster, node, &id, json!({ "audience": audience(&[300 + node]) })));
    assert!(!cluster.view(1).get::<Client>(&id).unwrap().grants.is_empty());
    isolate(&mut cluster, false);
    assert!(cluster.view(2).conflicts().any(|it| it.is_suspended));
    let app = cluster.view(2).get::<Client>(&id).unwrap();
    assert_eq!(json!([app.audience, app.grants]), json!([audience(&[301]), []]));
}

#[test]
fn resolving_an_unsafe_merge_keeps_the_other_restrictions() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    edit_client(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    isolate(&mut cluster, true);
    edit_client(&mut cluster, 0, &id, json!({ "audience": ["a"], "consent_required": true }));
    edit_client(&mut cluster, 1, &id, json!({ "audience": ["b"], "access_token_ttl_s": 60 }));
    isolate(&mut cluster, false);
    let versions = cluster.view(2).conflicts().find(|it| it.is_suspended).unwrap().versions();
    let results = versions
        .iter()
        .map(|it| json!(["audience", "consent_required", "access_token_ttl_s"].map(|key| &it.result[key])));
    assert_eq!(Value::from_iter(results), json!([[["a"], true, 60], [["b"], true, 60]]));
}

#[test]
fn correction_of_a_conflict_survives_an_edit_of_another_field() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    for (name, other) in
        [("One", json!({ "client_name": "Two" })), ("Corrected", json!({ "consent_required": true }))]
    {
        isolate(&mut cluster, true);
        edit_client(&mut cluster, 0, &id, json!({ "client_name": name }));
        edit_client(&mut cluster, 1, &id, other);
        isolate(&mut cluster, false);
    }
    assert_eq!(cluster.view(2).get::<Client>(&id).unwrap().name, "Corrected");
}

#[test]
fn removal_survives_a_full_history() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    edit_client(&mut cluster, 0, &id, json!({ "audience": ["a", "b"] }));
    isolate(&mut cluster, true);
    for number in 0..80 {
        edit_client(&mut cluster, 0, &id, json!({ "audience": ["b", number.to_string()] }));
    }
    // Only the evicted entry shows that the first node also changed `a`.
    edit_client(&mut cluster, 1, &id, json!({ "audience": ["b"] }));
    edit_client(&mut cluster, 1, &id, json!({ "client_name": "New", "audience": ["a", "b"] }));
    isolate(&mut cluster, false);
    let app = cluster.view(2).get::<Client>(&id).unwrap();
    assert_eq!(json!([app.name, app.audience]), json!(["New", ["b", "79"]]));
}

#[test]
fn edit_of_an_object_that_two_nodes_imported_survives() {
    let mut cluster = Cluster::with_nodes(3);
    isolate(&mut cluster, true);
    let claims = json!({ "claims": { "quota": ["5"] } });
    for (node, fields) in [(0, json!({})), (0, claims.clone()), (1, json!({}))] {
        cluster.run_ms(10);
        cluster.ask(node, EditGroup { name: "staff".into(), fields }).unwrap();
    }
    isolate(&mut cluster, false);
    assert_eq!(json!(cluster.view(2).get::<Group>("staff")), claims);
}

#[test]
fn deletion_beats_concurrent_writes_and_its_marker_is_purged() {
    let mut cluster = Cluster::with_nodes(3);
    let group = |name: &str, text: &str| EditGroup { name: name.into(), fields: json!({ "description": text }) };
    let member = |belongs| SetMembership { user: "eva".into(), group: "staff".into(), belongs };
    cluster.ask(0, new_user("eva", &[], None)).unwrap();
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
    for view in [0, 1, 2].map(|node| cluster.view(node)) {
        assert!(!view.is_member("eva", "staff") && view.get::<Group>("old").is_none());
        assert!(view.cells.get(&CellId::of::<Group>("old")).is_none_or(|cell| !cell.is_live()));
    }
    for belongs in [true, false, true] {
        cluster.ask(1, member(belongs)).unwrap();
        assert_eq!(cluster.view(1).groups_of("eva").count(), usize::from(belongs));
    }
}
