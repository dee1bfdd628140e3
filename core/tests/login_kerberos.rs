//! Tests Kerberos tokens, Kerberos sign-ins, and the settings for Kerberos and host-based access control (HBAC).

use std::collections::BTreeMap;

use serde_json::json;
use symbolon_core::admin::{EditClient, RecheckOnBehalfOf, SaveSettings, SectionUpdate, SetDisabled, SetMembership};
use symbolon_core::config::{KERBEROS_REPLAY_TTL, MAX_KERBEROS_TOKEN_BYTES, MAX_PRINCIPAL_BYTES, Upstream};
use symbolon_core::login::*;
use symbolon_core::request::{Actor, DirectoryResponse, Refusal};
use symbolon_core::state::{SectionName, SectionSettings, SettingValue};
use symbolon_core::testkit::{self, kerberos::TokenFraming};

use crate::common::cluster::Cluster;
use crate::common::requests::WithDirectoryResponse;

const KERBEROS_SETTINGS: [(&str, &str); 2] = [("kerberos_realm", "EXAMPLE.ORG"), ("hbac_group", "web")];

fn save_directory(cluster: &mut Cluster, index: usize, values: &[(&str, &str)]) -> Result<(), String> {
    let values = [("people", "dc=example")].iter().chain(values);
    let texts = values.map(|(key, value)| ((*key).to_owned(), SettingValue::Text((*value).to_owned())));
    let subtree = ("groups".to_owned(), SettingValue::List(vec!["ou=groups,dc=example".into()]));
    let values = texts.chain([subtree]).collect();
    let (section, settings) = (SectionName::Directory, SectionSettings { values, ..SectionSettings::default() });
    let based_on = cluster.nodes[index].view.section(&section).map(|current| current.settings.clone());
    let updates = vec![SectionUpdate { section, settings, logo: None, dark_logo: None, based_on }];
    cluster.ask(index, SaveSettings { updates, same_users: true }).map_err(|refusal| match refusal {
        Refusal::Invalid(invalid) => invalid.field.into_owned(),
        other => panic!("{other:?}"),
    })
}

fn kerberos_cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(5_000);
    save_directory(&mut cluster, 0, &KERBEROS_SETTINGS).expect("all members support Kerberos");
    cluster.run_ms(5_000);
    cluster
}

fn directory_user(name: &str, groups: &[&str], own_groups: &[&str]) -> DirectoryResponse {
    let claims = json!({ "preferred_username": name, "groups": groups, ExternalIdentity::OWN_GROUPS: own_groups });
    DirectoryResponse::Person { subject: name.into(), claims: claims.as_object().expect("an object").clone() }
}

fn log_in(
    cluster: &mut Cluster,
    principal: &str,
    number: u8,
    answer: DirectoryResponse,
) -> Result<Session, KerberosFault> {
    let question = LogInWithKerberos { principal: principal.into(), authenticator: [number; 32] };
    cluster
        .ask(0, WithDirectoryResponse(question, answer))
        .map(|passed| passed.signed_in().expect("one factor").session)
}

#[test]
fn token_is_identified_by_its_authenticator_alone() {
    let hash = |token: Vec<u8>| NegotiateToken::parse(&token).expect("a well-formed token").authenticator_hash();
    let original = hash(TokenFraming::Spnego.token(b"ticket", b"first"));
    for wrapping in TokenFraming::ALL {
        assert_eq!(hash(wrapping.token(b"ticket with another service name", b"first")), original, "{wrapping:?}");
        assert_ne!(hash(wrapping.token(b"ticket", b"second")), original, "{wrapping:?}");
    }
}

#[test]
fn truncated_extended_foreign_and_oversized_tokens_are_refused() {
    let fault = |token: &[u8]| NegotiateToken::parse(token).err();
    let token = TokenFraming::Windows.token(b"ticket", b"authenticator");
    let mut other_mechanism = token.clone();
    other_mechanism[token.windows(3).position(|bytes| bytes == b"\x48\x82\xf7").expect("the first OID")] ^= 1;
    let others =
        [[&token[..], &[0]].concat(), other_mechanism, b"NTLMSSP\0".to_vec(), TokenFraming::Bare.token(b"t", b"")];
    for wrong in (0..token.len()).map(|end| token[..end].to_vec()).chain(others) {
        assert_eq!(fault(&wrong), Some(TokenFault::NotKerberos), "{wrong:?}");
    }
    let spare_bytes = MAX_KERBEROS_TOKEN_BYTES - TokenFraming::Spnego.token(b"", b"a").len();
    assert_eq!(fault(&TokenFraming::Spnego.token(&vec![0; spare_bytes], b"a")), None);
    assert_eq!(fault(&TokenFraming::Spnego.token(&vec![0; spare_bytes + 1], b"a")), Some(TokenFault::TooLarge));
}

#[test]
fn only_an_active_directory_user_of_the_realm_signs_in() {
    let (mut cluster, ada) = (kerberos_cluster(1), directory_user("ada", &[], &[]));
    let claims =
        [(ExternalIdentity::DENIAL_CLAIM.to_owned(), json!(ExternalIdentity::HAS_ENDED))].into_iter().collect();
    let long = format!("{}@EXAMPLE.ORG", "a".repeat(MAX_PRINCIPAL_BYTES - 11));
    for (principal, answer, fault) in [
        ("ada@example.org", ada.clone(), KerberosFault::OtherRealm),
        ("ada", ada.clone(), KerberosFault::OtherRealm),
        ("ada\\@OTHER.ORG@EXAMPLE.ORG", ada.clone(), KerberosFault::OtherRealm),
        ("ada\\@EXAMPLE.ORG", ada.clone(), KerberosFault::NoUser),
        (&long, ada.clone(), KerberosFault::NoUser),
        ("alice@EXAMPLE.ORG", DirectoryResponse::Nobody, KerberosFault::NoUser),
        ("ada@EXAMPLE.ORG", DirectoryResponse::Silent, KerberosFault::DirectorySilent),
        ("ada@EXAMPLE.ORG", DirectoryResponse::Person { subject: "ada".into(), claims }, KerberosFault::Ended),
    ] {
        assert_eq!(log_in(&mut cluster, principal, 0, answer).err(), Some(fault), "{principal}");
    }
    let namesake =
        log_in(&mut cluster, "alice@EXAMPLE.ORG", 1, directory_user(testkit::USER, &[], &[])).expect("a session");
    assert_eq!(namesake.user, "alice-2");
    let (view, now) = (&cluster.nodes[0].view, cluster.now(0).wall);
    assert!(!namesake.may_change(view, now) && !namesake.may_grant_privileges(view, now) && !namesake.is_mfa());
}

#[test]
fn authenticator_is_remembered_for_longer_than_it_is_valid() {
    let (mut cluster, ada) = (kerberos_cluster(1), directory_user("ada", &[], &[]));
    log_in(&mut cluster, "ada@EXAMPLE.ORG", 1, ada.clone()).expect("the first use");
    assert!(KERBEROS_REPLAY_TTL.as_secs() > 2 * 300);
    cluster.run_ms(600_000);
    assert_eq!(log_in(&mut cluster, "ada@EXAMPLE.ORG", 1, ada.clone()).err(), Some(KerberosFault::Replayed));
    log_in(&mut cluster, "ada@EXAMPLE.ORG", 2, ada).expect("another authenticator");
}

#[test]
fn directory_group_with_the_name_of_the_hbac_group_grants_nothing() {
    let mut cluster = kerberos_cluster(1);
    for (number, groups) in [(1, &[][..]), (2, &[Upstream::HBAC]), (3, &[])] {
        log_in(&mut cluster, "ada@EXAMPLE.ORG", number, directory_user("ada", groups, &["web"])).expect("a session");
        assert_eq!(cluster.nodes[0].view.is_member("ada", "web"), !groups.is_empty(), "{number}");
    }
}

#[test]
fn recheck_removes_the_hbac_group_while_it_defers_other_removals() {
    let mut cluster = kerberos_cluster(1);
    for (number, name) in [(1, "ada"), (2, "zoe")] {
        log_in(&mut cluster, "a@EXAMPLE.ORG", number, directory_user(name, &[Upstream::HBAC], &["it"]))
            .expect("a session");
    }
    let (view, mut recheck) = (cluster.nodes[0].view.clone(), Recheck::default());
    let subjects = recheck.next_batch(&view).expect("two users").into_iter();
    let accounts: BTreeMap<_, _> =
        subjects.map(|id| (id, DirectoryAccount::Active(Some(Default::default())))).collect();
    recheck.receive(&view, cluster.now(0).wall, Some(DirectoryBatch { accounts, is_directory_empty: false }));
    let plan = recheck.finish(0);
    assert_eq!((plan.removals_deferred, plan.users.len()), (2, 2));
    for user in plan.users {
        let (name, answer) = (user.name.clone(), directory_user(&user.subject, &[], &[]));
        let by = |caller: &str| {
            RecheckOnBehalfOf(
                Actor::User(caller.into()).into(),
                RecheckUser { user: user.clone(), answer: answer.clone() },
            )
        };
        assert!(cluster.ask(0, by("zoe")).is_err(), "each step requires an administrator");
        assert_eq!(cluster.ask(0, by(testkit::USER)), Ok(RecheckOutcome::Updated));
        assert_eq!(Vec::from_iter(cluster.nodes[0].view.groups_of(&name)), ["it"]);
    }
}

#[test]
fn concurrent_settings_that_disagree_turn_kerberos_off() {
    let mut cluster = kerberos_cluster(2);
    assert_eq!(save_directory(&mut cluster, 0, &[("hbac_group", testkit::ADMINS)]), Err("hbac_group".to_owned()));
    cluster.set_partitioned(0, 1, true);
    save_directory(&mut cluster, 0, &[KERBEROS_SETTINGS[1]]).expect("a change");
    cluster.run_ms(1_000);
    save_directory(&mut cluster, 1, &[KERBEROS_SETTINGS[0], KERBEROS_SETTINGS[1], ("hbac_service", "later")])
        .expect("a change");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    for node in &cluster.nodes {
        assert!(node.view.kerberos_directory().is_none());
        assert_eq!(node.view.directory().and_then(Upstream::hbac_group), Some("web"));
    }
}

#[test]
fn directory_creates_no_group_that_a_mapping_would_send_as_a_role_group() {
    let mut cluster = kerberos_cluster(1);
    let id = cluster.create_client(0);
    let by_last_segment = json!({ "source": "groups", "claim": "groups", "full_path": false });
    for (number, mapping) in [(1, by_last_segment), (2, json!(null))] {
        let profile = json!({ "claim_mappings": { "groups": mapping } });
        cluster.ask(0, EditClient { id: id.clone(), profile }).expect("a valid mapping");
        let ada = directory_user("ada", &[], &["x/admins", "x/staff"]);
        log_in(&mut cluster, "ada@EXAMPLE.ORG", number, ada).expect("a session");
        let memberships = ["x/admins", "x/staff"].map(|group| cluster.nodes[0].view.is_member("ada", group));
        assert_eq!(memberships, [mapping.is_null(), true]);
    }
}

#[test]
fn ticket_opens_a_kerberos_session_unless_the_user_is_disabled() {
    let mut cluster = kerberos_cluster(1);
    let ada = directory_user("ada", &[], &[]);
    let session = log_in(&mut cluster, "ada@EXAMPLE.ORG", 1, ada.clone()).expect("a session");
    assert_eq!(session.amr, ["wia"]);

    cluster.expect_ok(0, SetDisabled { name: "ada".into(), disabled: true });
    assert_eq!(log_in(&mut cluster, "ada@EXAMPLE.ORG", 2, ada).err(), Some(KerberosFault::Disabled));
}

#[test]
fn subtree_does_not_restore_a_removed_manual_member() {
    let mut cluster = kerberos_cluster(1);
    log_in(&mut cluster, "a@EXAMPLE.ORG", 1, directory_user("ada", &[], &["it"])).expect("a session");
    for belongs in [false, true, false] {
        cluster.expect_ok(0, SetMembership { user: "ada".into(), group: "it".into(), belongs });
    }

    log_in(&mut cluster, "a@EXAMPLE.ORG", 2, directory_user("ada", &[], &["it"])).expect("a session");
    assert!(!cluster.view(0).is_member("ada", "it"));
}

#[test]
fn member_who_is_added_again_follows_the_subtree() {
    let mut cluster = kerberos_cluster(1);
    log_in(&mut cluster, "a@EXAMPLE.ORG", 1, directory_user("ada", &[], &["it"])).expect("a session");
    for belongs in [false, true] {
        cluster.expect_ok(0, SetMembership { user: "ada".into(), group: "it".into(), belongs });
    }

    for (number, groups, is_member) in [(2, &[][..], true), (3, &["it"], true), (4, &[], false)] {
        log_in(&mut cluster, "a@EXAMPLE.ORG", number, directory_user("ada", &[], groups)).expect("a session");
        assert_eq!(cluster.view(0).is_member("ada", "it"), is_member);
    }
}

#[test]
fn removing_the_last_subtree_ends_its_memberships() {
    let mut cluster = kerberos_cluster(1);
    log_in(&mut cluster, "a@EXAMPLE.ORG", 1, directory_user("ada", &[], &["it"])).expect("a session");
    assert!(cluster.view(0).is_member("ada", "it"));

    let mut settings = cluster.view(0).section(&SectionName::Directory).unwrap().settings.clone();
    settings.values.remove("groups");
    cluster.expect_ok(0, SaveSettings::section(cluster.view(0), SectionName::Directory, settings));
    assert!(!cluster.view(0).is_member("ada", "it"));
}
