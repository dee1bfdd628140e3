//! Replicated settings: how concurrent changes combine, what a removal ends, and which changes are refused.

use serde_json::{Value, json};
use symbolon_core::admin::{RemoveSettings, SaveSettings, SetMembership};
use symbolon_core::config::{Config, MAX_LOCAL_SECTIONS, Upstream};
use symbolon_core::login::{IssuedSession, LogInFromUpstream, UpstreamFault};
use symbolon_core::request::{Change, Refusal};
use symbolon_core::state::{MAX_PROVIDERS, SectionName, SectionSettings, SettingValue, StoredSection};
use symbolon_core::testkit;

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::work_identity;

const SECRET: &str = "the provider's client secret";

fn work_section() -> SectionName {
    SectionName::Upstream("work".into())
}

fn settings(values: Value) -> SectionSettings {
    let value = |value: Value| match value {
        Value::Bool(flag) => SettingValue::Flag(flag),
        Value::String(text) => SettingValue::Text(text),
        list => SettingValue::List(serde_json::from_value(list).expect("strings")),
    };
    let Value::Object(values) = values else { panic!("an object") };
    SectionSettings { values: values.into_iter().map(|(key, it)| (key, value(it))).collect(), ..Default::default() }
}

/// A provider with these further keys.
fn provider(values: Value) -> SectionSettings {
    let mut provider =
        settings(json!({ "issuer": "https://work.example", "client_id": "symbolon", "new_users": true }));
    provider.values.extend(settings(values).values);
    provider.secrets.insert("client_secret".into(), SECRET.into());
    provider
}

/// A provider with these further keys, and no other that states who may join.
fn provider_with_rule(values: Value) -> SectionSettings {
    let mut provider = provider(json!({}));
    provider.values.remove("new_users");
    provider.values.extend(settings(values).values);
    provider
}

fn request(cluster: &Cluster, index: usize, section: SectionName, settings: SectionSettings) -> SaveSettings {
    SaveSettings::section(cluster.view(index), section, settings)
}

/// Saves the provider `work`, confirming any change of its issuer.
fn save(cluster: &mut Cluster, index: usize, settings: SectionSettings) {
    let request = SaveSettings { same_users: true, ..request(cluster, index, work_section(), settings) };
    cluster.ask(index, request).expect("the provider is saved");
    cluster.run_ms(100);
}

fn remove(cluster: &mut Cluster, index: usize, section: SectionName) {
    cluster.ask(index, RemoveSettings { section }).expect("the section exists");
    cluster.run_ms(100);
}

/// The field that a refusal names.
fn refused_field(cluster: &mut Cluster, request: SaveSettings) -> String {
    match cluster.ask(0, request) {
        Err(Refusal::Invalid(invalid)) => invalid.field.into_owned(),
        other => panic!("expected a refusal, found {other:?}"),
    }
}

/// Two nodes that have the provider `work`.
fn with_provider() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    save(&mut cluster, 0, provider(json!({})));
    cluster.run_ms(5_000);
    cluster
}

fn offered_providers(cluster: &Cluster, index: usize) -> Vec<Upstream> {
    cluster.nodes[index].view.upstreams().cloned().collect()
}

fn sign_in(cluster: &mut Cluster, index: usize, name: &str) -> Result<IssuedSession, UpstreamFault> {
    let who = work_identity(name, &json!({ "preferred_username": name }));
    cluster.ask(index, LogInFromUpstream(who)).map(|passed| passed.signed_in().expect("there is no second factor"))
}

#[test]
fn provider_works_on_every_node_and_after_a_restart_and_is_encrypted_on_disk() {
    let mut cluster = with_provider();
    cluster.reboot(1);
    cluster.run_ms(5_000);
    for index in 0..2 {
        assert_eq!(*offered_providers(&cluster, index)[0].client_secret, SECRET);
        sign_in(&mut cluster, index, "bob").expect("the provider applies");
        let has_secret = |bytes: &[u8]| bytes.windows(SECRET.len()).any(|window| window == SECRET.as_bytes());
        assert!(
            !testkit::disk_rows(&cluster.nodes[index].disk).filter_map(|row| row.value).any(|it| has_secret(&it))
        );
    }
    assert!(!format!("{:?}", cluster.nodes[0].view.settings).contains(SECRET));
}

#[test]
fn concurrently_created_values_combine_to_the_stricter_result_in_either_order() {
    let cases = [
        (json!({ "trust_email": true }), json!({ "new_users": false }), json!({ "new_users": false })),
        (json!({ "pkce": false }), json!({ "require_nonce": false }), json!({})),
        (
            json!({ "groups": ["it = admins", "all = staff"], "trust_email": true }),
            json!({ "groups": ["ops = admins", "all = staff"], "trust_email": true }),
            json!({ "groups": ["all = staff"], "trust_email": true }),
        ),
        (
            json!({ "allowed_groups": ["a", "b"] }),
            json!({ "allowed_groups": ["b", "c"] }),
            json!({ "allowed_groups": ["b"] }),
        ),
        (json!({ "allowed_groups": ["a"] }), json!({ "trust_email": true }), json!({ "allowed_groups": ["a"] })),
        (json!({ "allowed_groups": [] }), json!({ "trust_email": true }), json!({ "allowed_groups": [] })),
    ];
    for (one, other, expected) in cases {
        for (first, second) in [(&one, &other), (&other, &one)] {
            let mut cluster = Cluster::with_nodes(2);
            cluster.run_ms(5_000);
            cluster.set_partitioned(0, 1, true);
            save(&mut cluster, 0, provider(first.clone()));
            save(&mut cluster, 1, provider(second.clone()));
            cluster.heal(0, 1, 60_000);
            for node in &cluster.nodes {
                let merged = node.view.section(&work_section()).expect("it applies");
                assert_eq!((&merged.settings, merged.is_contested), (&provider(expected.clone()), true));
            }
            save(&mut cluster, 0, provider(expected.clone()));
            assert!(!cluster.nodes[0].view.section(&work_section()).expect("it applies").is_contested);
        }
    }
}

#[test]
fn provider_removes_members_after_concurrent_removals_of_all_mappings() {
    let mut cluster = with_provider();
    save(&mut cluster, 0, provider(json!({ "groups": ["it = admins", "ops = admins"] })));
    sign_in(&mut cluster, 0, "bob").unwrap();
    cluster.ask(0, SetMembership { user: "bob".into(), group: "admins".into(), belongs: true }).unwrap();
    cluster.run_ms(5_000);
    cluster.set_partitioned(0, 1, true);
    save(&mut cluster, 0, provider(json!({ "groups": ["it = admins"] })));
    save(&mut cluster, 1, provider(json!({ "groups": ["ops = admins"] })));
    cluster.heal(0, 1, 60_000);
    sign_in(&mut cluster, 0, "bob").unwrap();
    assert!(offered_providers(&cluster, 0)[0].groups.is_empty() && !cluster.nodes[0].view.is_admin("bob"));
}

/// Whether an account in the provider's group `staff` can sign in.
fn admits(cluster: &mut Cluster, name: &str) -> bool {
    let who = work_identity(name, &json!({ "preferred_username": name, "groups": ["staff"] }));
    cluster.ask(0, LogInFromUpstream(who)).is_ok()
}

#[test]
fn provider_of_any_type_must_state_who_may_join() {
    let mut cluster = with_provider();
    for protocol in ["oidc", "oauth2", "github"] {
        for section in [work_section(), SectionName::Upstream("new".into())] {
            let request = request(&cluster, 0, section, provider_with_rule(json!({ "type": protocol })));
            assert_eq!(refused_field(&mut cluster, request), "allowed_groups", "{protocol}");
        }
    }
}

#[test]
fn provider_admits_only_the_accounts_that_its_rule_names() {
    // The rule, and whether it admits a linked and an unknown account.
    for (rule, expected) in [
        (json!({ "new_users": true }), [true, true]),
        (json!({ "new_users": false }), [true, false]),
        (json!({ "allowed_groups": ["staff"] }), [true, true]),
        (json!({ "allowed_groups": ["other"] }), [false, false]),
        (json!({ "allowed_groups": [] }), [false, false]),
        (json!({ "allowed_groups": [], "new_users": true }), [false, false]),
        (json!({ "allowed_groups": [], "new_users": false }), [false, false]),
    ] {
        let mut cluster = with_provider();
        assert!(admits(&mut cluster, "linked"));

        save(&mut cluster, 0, provider_with_rule(rule.clone()));
        assert_eq!(["linked", "unknown"].map(|name| admits(&mut cluster, name)), expected, "{rule}");
    }
}

#[test]
fn provider_stored_without_a_rule_stays_open_and_editable_but_cannot_move() {
    let mut cluster = with_provider();
    let stored = StoredSection { settings: provider_with_rule(json!({})), ..StoredSection::default() };
    cluster.ask(0, Write(vec![Change::put("upstream.work", &stored).expect("a valid value")]));

    save(&mut cluster, 0, provider_with_rule(json!({ "title": "Work" })));
    assert!(admits(&mut cluster, "unknown"));

    let moved =
        request(&cluster, 0, work_section(), provider_with_rule(json!({ "issuer": "https://other.example" })));
    assert_eq!(refused_field(&mut cluster, moved), "allowed_groups");
}

#[test]
fn concurrent_edits_never_open_a_provider_that_neither_opened() {
    let closed = json!({ "allowed_groups": ["other"], "new_users": false });
    for (initial, one, other) in [
        (&closed, json!({ "new_users": false }), json!({ "allowed_groups": ["other"] })),
        (&closed, json!({ "new_users": true }), json!({ "allowed_groups": [] })),
        (
            &json!({ "allowed_groups": ["staff"] }),
            json!({ "allowed_groups": [] }),
            json!({ "allowed_groups": ["staff"], "title": "Work" }),
        ),
    ] {
        for edits in [[&one, &other], [&other, &one]] {
            let mut cluster = with_provider();
            save(&mut cluster, 0, provider_with_rule(initial.clone()));
            cluster.run_ms(5_000);

            cluster.set_partitioned(0, 1, true);
            for (node, edit) in edits.into_iter().enumerate() {
                save(&mut cluster, node, provider_with_rule(edit.clone()));
            }
            cluster.heal(0, 1, 60_000);

            assert!(!admits(&mut cluster, "unknown"), "{edits:?}");
            assert_eq!(offered_providers(&cluster, 1).len(), 1, "{edits:?}");
        }
    }
}

#[test]
fn provider_without_a_common_allowed_group_is_not_offered() {
    let mut cluster = with_provider();
    cluster.set_partitioned(0, 1, true);
    save(&mut cluster, 0, provider(json!({ "allowed_groups": ["a"] })));
    save(&mut cluster, 1, provider(json!({ "allowed_groups": ["b"] })));
    cluster.heal(0, 1, 60_000);
    assert_eq!(sign_in(&mut cluster, 0, "bob").err(), Some(UpstreamFault::Unknown));
    save(&mut cluster, 0, provider(json!({ "allowed_groups": ["b"] })));
    assert_eq!(offered_providers(&cluster, 0)[0].allowed_groups, ["b"]);
}

#[test]
fn concurrent_edits_never_combine_one_server_with_another_secret() {
    let mut cluster = with_provider();
    cluster.set_partitioned(0, 1, true);
    save(&mut cluster, 0, provider(json!({ "issuer": "https://other.example" })));
    let rotated = SectionSettings { secrets: [("client_secret".into(), "new".into())].into(), ..provider(json!({})) };
    save(&mut cluster, 1, rotated.clone());
    cluster.heal(0, 1, 60_000);
    assert_eq!(cluster.nodes[0].view.section(&work_section()).expect("it applies").settings, rotated);
}

#[test]
fn removal_beats_a_later_concurrent_edit_and_ends_sessions_on_both_sides() {
    let mut cluster = with_provider();
    let before = sign_in(&mut cluster, 0, "bob").expect("the provider applies");
    cluster.run_ms(5_000);
    // The link fails before the new user is replicated.
    let newcomer = sign_in(&mut cluster, 1, "eva").expect("the provider applies");
    cluster.set_partitioned(0, 1, true);
    assert!(cluster.nodes[0].view.user("eva").is_none());
    remove(&mut cluster, 0, work_section());
    assert!(!cluster.is_session_valid(0, &before.cookie));
    assert_eq!(sign_in(&mut cluster, 0, "bob").err(), Some(UpstreamFault::Unknown));

    save(&mut cluster, 1, provider(json!({ "title": "Work" })));
    let known = sign_in(&mut cluster, 1, "bob").expect("this node has not received the removal");
    assert!(cluster.is_session_valid(1, &newcomer.cookie));
    cluster.heal(0, 1, 60_000);
    for index in 0..2 {
        assert_eq!(offered_providers(&cluster, index), []);
        assert!([&before, &known, &newcomer].iter().all(|session| !cluster.is_session_valid(index, &session.cookie)));
    }

    save(&mut cluster, 1, provider(json!({})));
    let again = sign_in(&mut cluster, 1, "bob").expect("the provider was added again");
    cluster.run_ms(5_000);
    assert_eq!(again.session.sub, before.session.sub);
    assert!(cluster.is_session_valid(0, &again.cookie) && !cluster.is_session_valid(0, &before.cookie));
}

#[test]
fn edit_from_before_a_removal_loses_against_the_provider_that_replaced_it() {
    let mut cluster = with_provider();
    cluster.set_partitioned(0, 1, true);
    remove(&mut cluster, 0, work_section());
    save(&mut cluster, 0, provider(json!({ "issuer": "https://new.example" })));
    save(&mut cluster, 1, provider(json!({ "title": "Old" })));
    cluster.heal(0, 1, 60_000);
    assert_eq!(offered_providers(&cluster, 1)[0].issuer, "https://new.example");
}

#[test]
fn changed_issuer_requires_confirmation_and_keeps_the_accounts() {
    let mut cluster = with_provider();
    let before = sign_in(&mut cluster, 0, "bob").expect("the provider applies");
    let moved = provider(json!({ "issuer": "https://login.work.example" }));
    let unconfirmed = request(&cluster, 0, work_section(), moved.clone());
    assert_eq!(refused_field(&mut cluster, unconfirmed), SaveSettings::UNCONFIRMED);
    save(&mut cluster, 0, moved);
    let after = sign_in(&mut cluster, 0, "bob").expect("the provider applies");
    assert_eq!(after.session.sub, before.session.sub);
    remove(&mut cluster, 0, work_section());
    assert!(!cluster.is_session_valid(0, &after.cookie));
}

#[test]
fn changed_servers_or_id_attribute_of_the_directory_require_confirmation() {
    let mut cluster = with_provider();
    let stored = settings(json!({ "urls": ["ldaps://a.example"], "people": "dc=example" }));
    let first = request(&cluster, 0, SectionName::Directory, stored.clone());
    cluster.ask(0, first).expect("there are no directory users yet");
    for change in [json!({ "urls": ["ldaps://b.example"] }), json!({ "id": "uid" })] {
        let mut changed = stored.clone();
        changed.values.extend(settings(change).values);
        let unconfirmed = request(&cluster, 0, SectionName::Directory, changed);
        assert_eq!(refused_field(&mut cluster, unconfirmed), SaveSettings::UNCONFIRMED);
    }
    assert!(cluster.nodes[0].view.directory().is_some());
    remove(&mut cluster, 0, SectionName::Directory);
    assert!(cluster.nodes[0].view.directory().is_none());
}

#[test]
fn secret_is_kept_only_for_its_server_and_account() {
    let mail = json!({ "server": "smtp://a.example", "user": "me" });
    let oauth = json!({ "server": "smtp://a.example", "user": "me", "oauth_token_url": "https://a.example/token" });
    let ldap = json!({ "urls": ["ldap://a.example"], "bind_dn": "cn=me" });
    let cases: [(SectionName, &Value, &str, &[&str]); 4] = [
        (SectionName::Mail, &mail, "password", &["server", "plain", "ca", "user"]),
        (SectionName::Mail, &oauth, "oauth_refresh_token", &["server", "ca", "oauth_token_url", "oauth_client_id"]),
        (SectionName::Directory, &ldap, "password", &["urls", "plain", "ca", "bind_dn"]),
        (work_section(), &json!({}), "client_secret", &["type", "issuer", "base_url", "token_endpoint", "client_id"]),
    ];
    for (section, values, secret, binding) in cases {
        let stored = SectionSettings { secrets: [(secret.into(), SECRET.into())].into(), ..settings(values.clone()) };
        for key in binding.iter().chain(&["title"]) {
            let mut changed = settings(values.clone());
            changed.values.insert((*key).to_owned(), SettingValue::Text("other".into()));
            let outcome = changed.keep_secrets(&section, &stored, |_| true).map_err(|invalid| invalid.field);
            let expected = if *key == "title" { Ok(()) } else { Err(secret.into()) };
            assert_eq!(
                (outcome, changed.secrets.contains_key(secret)),
                (expected, *key == "title"),
                "{section}.{key}"
            );
        }
    }
}

#[test]
fn outdated_update_and_one_provider_too_many_are_refused() {
    let mut cluster = with_provider();
    let outdated = request(&cluster, 0, work_section(), provider(json!({ "title": "Work" })));
    remove(&mut cluster, 0, work_section());
    assert_eq!(refused_field(&mut cluster, outdated), SaveSettings::OUTDATED);
    for number in 0..MAX_PROVIDERS {
        let one = request(&cluster, 0, SectionName::Upstream(format!("p{number}")), provider(json!({})));
        cluster.ask(0, one).expect("it is within the limit");
    }
    let beyond = request(&cluster, 0, work_section(), provider(json!({})));
    assert_eq!(refused_field(&mut cluster, beyond), "section");
}

#[test]
fn own_provider_overrides_that_of_the_cluster_and_is_reported_if_it_differs() {
    let mut cluster = with_provider();
    for (title, differing) in [("Local", vec!["upstream.work"]), ("", vec![])] {
        let local = provider(if title.is_empty() { json!({}) } else { json!({ "title": title }) });
        let config = Config {
            upstreams: local.provider(&work_section()).into_iter().collect(),
            local_sections: [(work_section().to_string(), local.fingerprint())].into(),
            ..Config::clone(&cluster.nodes[1].config)
        };
        cluster.reconfigure(1, config);
        cluster.run_ms(5_000);
        assert_eq!(offered_providers(&cluster, 1).iter().map(|own| &*own.title).collect::<Vec<_>>(), [title]);
        assert_eq!(cluster.nodes[0].view.differing_sections().into_keys().collect::<Vec<_>>(), differing);
    }
}

#[test]
fn record_announces_a_bounded_number_of_overridden_sections() {
    let mut cluster = with_provider();
    let local_sections = (0..=MAX_LOCAL_SECTIONS).map(|number| (format!("upstream.p{number}"), 1)).collect();
    cluster.reconfigure(1, Config { local_sections, ..Config::clone(&cluster.nodes[1].config) });
    cluster.run_ms(5_000);
    let announced = cluster.nodes[0].view.nodes.values().map(|record| record.local_sections.len());
    assert_eq!(announced.max(), Some(MAX_LOCAL_SECTIONS));
}

#[test]
fn another_source_of_user_ids_requires_confirmation_once_a_provider_has_users() {
    let url = "https://other.example";
    for values in
        [json!({ "claims": ["sub = number"] }), json!({ "token_endpoint": url }), json!({ "userinfo_endpoint": url })]
    {
        let mut cluster = with_provider();
        let mut changed = provider(values);
        cluster.ask(0, request(&cluster, 0, work_section(), changed.clone())).expect("there are no users yet");
        sign_in(&mut cluster, 0, "eva").expect("a new user");
        let claims = [changed.list("claims"), &["name = login".to_owned()]].concat();
        changed.values.insert("claims".into(), SettingValue::List(claims));
        cluster.ask(0, request(&cluster, 0, work_section(), changed.clone())).expect("other claims identify no user");
        for is_removed in [false, true] {
            if is_removed {
                remove(&mut cluster, 0, work_section());
            }
            for name in [work_section(), SectionName::Upstream("copy".into())] {
                let request = request(&cluster, 0, name, provider(json!({})));
                assert_eq!(refused_field(&mut cluster, request), SaveSettings::UNCONFIRMED);
            }
        }
        cluster.ask(0, request(&cluster, 0, work_section(), changed)).expect("the provider is restored unchanged");
        save(&mut cluster, 0, provider(json!({})));
    }
}

#[test]
fn new_provider_reports_the_linked_accounts_of_its_issuer() {
    let mut cluster = with_provider();
    sign_in(&mut cluster, 0, "bob").expect("the provider applies");
    let inherited = |cluster: &Cluster, issuer: &str| {
        let save = request(cluster, 0, work_section(), provider(json!({ "issuer": issuer })));
        let message =
            symbolon_core::admin::leftovers::inherited_by_provider(&cluster.nodes[0].view, &save.updates[0]);
        message.map(|message| message.args[0].1.clone())
    };
    assert_eq!(inherited(&cluster, "https://work.example"), None, "an edit inherits nothing");
    cluster.ask(0, RemoveSettings { section: work_section() }).expect("it exists");
    assert_eq!(inherited(&cluster, "https://work.example").as_deref(), Some("bob"));
    assert_eq!(inherited(&cluster, "https://other.example"), None);
}
