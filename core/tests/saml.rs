//! SAML apps in the core: their profiles, and their certificates under concurrent changes and restores.

use serde_json::{Value, json};
use symbolon_core::admin::{AcceptDatabase, AddUser, DeleteClient, EditClient, EditUser};
use symbolon_core::apps::saml::CertificateStep::{Activate, Publish, Unpublish};
use symbolon_core::apps::saml::*;
use symbolon_core::config::{
    MAX_SAML_ACS_URLS, MAX_SAML_ATTRIBUTES, MAX_SAML_CERTIFICATES, MAX_SAML_REQUESTED_ATTRIBUTES,
};
use symbolon_core::replica::Table;
use symbolon_core::request::Refusal;
use symbolon_core::state::{SAML_EXPIRY_WARNING, SamlCertificate};
use symbolon_core::testkit;

use crate::common::cluster::Cluster;
use crate::common::requests::invalid_field;

pub(crate) fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.restart_with_toy_jws();
    cluster.run_ms(10_000);
    cluster
}

pub(crate) fn add_saml_app(cluster: &mut Cluster, index: usize, id: &str) {
    let profile = json!({ "saml_entity_id": "urn:sp", "saml_acs_urls": ["https://sp.example/a"] });
    cluster.add_app(index, id, profile).expect("a new app");
}

fn step(step: CertificateStep, certificate: &str) -> SetAppCertificate {
    SetAppCertificate { app: "crm".into(), certificate: certificate.into(), step }
}

/// The certificates of an app. Each of them must be stored.
fn certificate_ids(cluster: &Cluster, index: usize, app: &str) -> Vec<String> {
    let view = &cluster.nodes[index].view;
    let ids: Vec<String> = view.app_certificates(app).expect("a SAML app").ids().map(Into::into).collect();
    assert!(ids.iter().all(|id| view.get::<SamlCertificate>(id).is_some()), "{ids:?}");
    ids
}

#[test]
fn invalid_profiles_name_their_field() {
    let mut cluster = cluster(1);
    add_saml_app(&mut cluster, 0, "crm");
    let many = |count: usize, before: &str, after: &str| {
        json!(Vec::from_iter((0..count).map(|n| format!("{before}{n}{after}"))))
    };
    let urls = |count| many(count, "https://sp.example/", "");
    let cases: [(&str, Value, bool); 18] = [
        ("saml_entity_id", json!(" urn:sp"), false),
        ("saml_entity_id", json!("urn:\u{ffff}"), false),
        ("saml_acs_urls", json!([]), false),
        ("saml_acs_urls", json!(["javascript:alert(1)"]), false),
        ("saml_acs_urls", urls(MAX_SAML_ACS_URLS + 1), false),
        ("saml_acs_indexes", json!(["1", "2"]), false),
        ("saml_acs_indexes", json!(["65536"]), false),
        ("saml_acs_urls", urls(MAX_SAML_ACS_URLS), true),
        ("saml_name_id", json!("name"), false),
        ("saml_name_id", json!("claim:"), false),
        ("saml_name_id", json!("claim:sub"), false),
        ("saml_required_attributes", many(MAX_SAML_REQUESTED_ATTRIBUTES + 1, "a", ""), false),
        ("saml_required_attributes", many(MAX_SAML_REQUESTED_ATTRIBUTES, "a", ""), true),
        ("saml_attributes", json!(["mail=address"]), false),
        ("saml_attributes", json!(["email", "email=sub"]), false),
        ("saml_attributes", many(MAX_SAML_ATTRIBUTES + 1, "a", "=sub"), false),
        ("saml_attributes", many(MAX_SAML_ATTRIBUTES, "a", "=sub"), true),
        ("saml_attributes", json!(["https://example.org/?a=b=claim:role", "claim:team"]), true),
    ];
    for (name, value, is_valid) in cases {
        let answer = cluster.ask(0, EditClient { id: "crm".into(), profile: json!({ name: value }) });
        assert_eq!(
            (answer.is_ok(), invalid_field(answer)),
            (is_valid, (!is_valid).then(|| name.to_owned())),
            "{value}"
        );
    }
}

#[test]
fn urls_keep_their_indexes_when_others_are_added_or_removed() {
    let mut cluster = cluster(1);
    add_saml_app(&mut cluster, 0, "crm");
    let mut edit = |paths: &[&str], indexes: Option<[&str; 2]>| {
        let urls: Vec<String> = paths.iter().map(|path| format!("https://sp.example/{path}")).collect();
        let mut profile = json!({ "saml_acs_urls": urls });
        indexes.into_iter().for_each(|indexes| profile["saml_acs_indexes"] = json!(indexes));
        cluster.ask(0, EditClient { id: "crm".into(), profile }).expect("a valid edit").saml_acs_indexes
    };
    assert_eq!(edit(&["a", "b"], Some(["5", "0"])), ["5", "0"]);
    assert_eq!(edit(&["b", "a"], None), ["0", "5"]);
    assert_eq!(edit(&["c", "b", "a"], None), ["1", "0", "5"]);
    assert_eq!(edit(&["a"], None), ["5"]);
}

#[test]
fn rollover_never_deletes_or_unpublishes_a_certificate_in_use() {
    let mut cluster = cluster(1);
    add_saml_app(&mut cluster, 0, "crm");
    let old = certificate_ids(&cluster, 0, "crm").remove(0);
    let new = cluster.ask(0, CreateSamlCertificate).expect("there is room");
    for (next, id, expected) in [(Publish, &new, [&*old, &*new]), (Activate, &new, [&*new, &*old])] {
        cluster.ask(0, step(next, id)).expect("a valid step");
        assert_eq!(certificate_ids(&cluster, 0, "crm"), expected);
        assert!(cluster.ask(0, step(Unpublish, expected[0])).is_err());
        assert!(expected.iter().all(|id| cluster.ask(0, DeleteSamlCertificate { id: (*id).into() }).is_err()));
    }
    cluster.ask(0, step(Unpublish, &old)).expect("it no longer signs");
    cluster.ask(0, DeleteSamlCertificate { id: old.clone() }).expect("it is unused");
    assert!(matches!(cluster.ask(0, step(Activate, &old)), Err(Refusal::NotFound { .. })));
    let certificate = cluster.nodes[0].view.get::<SamlCertificate>(&new).expect("it is stored");
    assert!(!certificate.expires_soon(cluster.now(0).wall));
    assert!(certificate.expires_soon(certificate.expires.before(SAML_EXPIRY_WARNING)));
    for _ in 1..MAX_SAML_CERTIFICATES {
        cluster.ask(0, CreateSamlCertificate).expect("there is room");
    }
    assert_eq!(invalid_field(cluster.ask(0, CreateSamlCertificate)).as_deref(), Some("certificate"));
}

#[test]
fn compromised_certificate_is_given_to_no_further_app() {
    let mut cluster = cluster(1);
    add_saml_app(&mut cluster, 0, "crm");
    let stolen = certificate_ids(&cluster, 0, "crm").remove(0);
    cluster.ask(0, MarkCertificateCompromised { id: stolen.clone() }).expect("it exists");
    add_saml_app(&mut cluster, 0, "wiki");
    let new = certificate_ids(&cluster, 0, "wiki").remove(0);
    assert_ne!(new, stolen);
    cluster.ask(0, step(Activate, &new)).expect("a valid step");
    assert_eq!(certificate_ids(&cluster, 0, "crm"), [&*new]);
    assert!([Publish, Activate].into_iter().all(|next| cluster.ask(0, step(next, &stolen)).is_err()));
    cluster.ask(0, DeleteClient { id: "crm".into() }).expect("it exists");
    add_saml_app(&mut cluster, 0, "crm");
    assert_eq!(certificate_ids(&cluster, 0, "crm"), [new]);
}

#[test]
fn concurrent_changes_leave_each_app_with_its_certificate() {
    let mut cluster = cluster(2);
    cluster.set_partitioned(0, 1, true);
    add_saml_app(&mut cluster, 0, "crm");
    add_saml_app(&mut cluster, 1, "wiki");
    let new = cluster.ask(0, CreateSamlCertificate).expect("there is room");
    let before = [certificate_ids(&cluster, 0, "crm"), certificate_ids(&cluster, 1, "wiki")];
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(40_000);
    assert_eq!([certificate_ids(&cluster, 1, "crm"), certificate_ids(&cluster, 0, "wiki")], before);

    cluster.set_partitioned(0, 1, true);
    cluster.ask(0, step(Activate, &new)).expect("a valid step");
    cluster.run_ms(100);
    cluster.ask(1, DeleteSamlCertificate { id: new.clone() }).expect("it is unused on this side");
    cluster.ask(1, EditClient { id: "crm".into(), profile: json!({ "client_name": "CRM" }) }).expect("a valid edit");
    cluster.heal(0, 1, 40_000);
    assert_eq!(certificate_ids(&cluster, 1, "crm")[0], new);
}

#[test]
fn key_is_encrypted_on_disk_and_survives_accepting_a_backup() {
    let mut cluster = cluster(2);
    add_saml_app(&mut cluster, 0, "crm");
    let before = certificate_ids(&cluster, 0, "crm");
    cluster.run_ms(40_000);
    let key = cluster.nodes[0].view.get::<SamlCertificate>(&before[0]).expect("it is stored").private_key.clone();
    let mut values = cluster.nodes.iter().flat_map(|node| testkit::disk_rows(&node.disk)).filter_map(|row| row.value);
    assert!(!values.any(|value| value.windows(key.len()).any(|bytes| bytes == key)));
    drop(values);

    (0..2).for_each(|index| cluster.kill(index));
    let meta =
        testkit::disk_rows(&cluster.nodes[0].disk).find(|row| row.table == Table::Meta).expect("it has booted");
    let restored = meta.mark_restored(cluster.now(0).wall).expect("a meta row");
    testkit::write(&mut cluster.nodes[0].disk, vec![restored]);
    cluster.boot(0).expect("an intact disk");
    cluster.run_ms(40_000);
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    assert_eq!(certificate_ids(&cluster, 0, "crm"), before);
}

pub(crate) fn set_name_id(source: &str) -> EditClient {
    EditClient { id: "crm".into(), profile: json!({ "saml_name_id": source }) }
}

#[test]
fn claim_is_a_name_id_only_if_it_is_single_and_unique() {
    use NameIdFault::*;
    let mut cluster = cluster(2);
    add_saml_app(&mut cluster, 0, "crm");
    cluster.ask(0, set_name_id("claim:id")).expect("a valid edit");
    for (index, name) in ["eva", "max"].into_iter().enumerate() {
        let profile = json!({ "name": name, "claims": { "a": "e3", "id": "e1", "z": "e3" } });
        let user = AddUser { name: name.into(), profile, groups: Default::default(), password: None };
        cluster.ask(index, user).expect("a new user");
    }
    cluster.run_ms(10_000);
    assert_eq!(name_id(&cluster.nodes[1].view, "crm", "max"), Err(SharedValue("id".into())));
    for (value, expected) in [
        (json!("E1"), Err(SharedValue("id".into()))),
        (json!(["e2", "e3"]), Err(SeveralValues("id".into()))),
        (json!("e2 "), Err(Unusable)),
        (json!(null), Err(MissingClaim("id".into()))),
        (json!("e3"), Ok("e3".to_owned())),
    ] {
        let edit = EditUser { name: "eva".into(), profile: json!({ "claims": { "id": value } }), password: None };
        cluster.ask(0, edit).expect("a valid edit");
        assert_eq!(name_id(&cluster.nodes[0].view, "crm", "eva"), expected);
    }
}
