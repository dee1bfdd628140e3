//! Tests that a name has one owner: every source of users is refused an existing user's name, or its duplicate is
//! reported until an administrator merges or separates the two.

use std::time::Duration;

use serde_json::{Value, json};
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject};
use symbolon_core::admin::import::{GroupRecord, Import, Options, Records, UserRecord};
use symbolon_core::admin::scim::{CreateScimResource, ScimInput};
use symbolon_core::admin::*;
use symbolon_core::config::{StaticUser, Upstream};
use symbolon_core::login::{LinkUpstream, LogInFromUpstream, LogInWithKerberos, UpstreamFault};
use symbolon_core::request::{Actor, Change, DirectoryResponse};
use symbolon_core::state::{
    AppDenial, CollectionValue, Namespace, ObjectKind, ScimMark, SectionName, SectionSettings, SettingValue, Sub,
    TokenRole, UserConflict, status,
};
use symbolon_core::testkit::{ADMINS, PASSWORD, USER};

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::{WithDirectoryResponse, invalid_field, login, new_user, work_identity};

const ADDRESS: &str = "e.berg@example.org";

#[derive(Clone, Copy, Debug)]
enum Source {
    Administrator,
    Invitation,
    Configuration,
    Importer,
    UsersFile,
    Scim,
    DirectoryByName,
    DirectoryByAddress,
    Kerberos,
    Provider,
}

/// Each source, and whether it gives a user whose name is taken a numbered name.
const SOURCES: [(Source, bool); 10] = [
    (Source::Administrator, false),
    (Source::Invitation, false),
    (Source::Configuration, false),
    (Source::Importer, false),
    (Source::UsersFile, false),
    (Source::Scim, false),
    (Source::DirectoryByName, false),
    (Source::DirectoryByAddress, true),
    (Source::Kerberos, true),
    (Source::Provider, true),
];

/// A node with a provider, a directory, a SCIM source, and the user eva.
fn cluster_with_eva(password: Option<Password>) -> Cluster {
    let mut cluster = cluster_without_directory(password);
    save_section(
        &mut cluster,
        SectionName::Directory,
        &[("people", "dc=example"), ("kerberos_realm", "EXAMPLE.ORG")],
    );
    cluster
}

fn save_section(cluster: &mut Cluster, section: SectionName, values: &[(&str, &str)]) {
    let values = values.iter().map(|&(key, value)| (key.to_owned(), SettingValue::Text(value.into()))).collect();
    let settings = SectionSettings { values, ..SectionSettings::default() };
    let request = SaveSettings::section(cluster.view(0), section, settings);
    cluster.expect_ok(0, request);
}

fn cluster_without_directory(password: Option<Password>) -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    let upstream =
        |name: &str| Upstream { name: name.into(), issuer: name.into(), adds_users: true, ..Upstream::default() };
    cluster.edit_configs(|config| config.upstreams = vec![upstream("work")]);
    cluster.run_ms(5_000);
    save_section(&mut cluster, SectionName::ScimSource("hr".into()), &[]);

    let profile = json!({ "email": ADDRESS, "email_verified": true });
    cluster.expect_ok(0, AddUser { profile, ..new_user("eva", &[], password) });
    cluster
}

fn file_user(name: &str, groups: &[&str]) -> StaticUser {
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    StaticUser { name: name.into(), password_hash: PASSWORD.into(), groups, protected: false }
}

fn import_of(records: Records) -> Import {
    Import { options: Options { source: "csv".into(), ..Options::default() }, records, is_partial: false }
}

/// Signs in the external account with this name, and returns its user.
fn sign_in(cluster: &mut Cluster, source: Source, name: &str) -> Option<String> {
    cluster.run_ms(1_000);
    let who = work_identity(name, &json!({ "preferred_username": name }));
    let entry = DirectoryResponse::Person { subject: name.into(), claims: who.claims.clone() };
    let result = match source {
        Source::DirectoryByName => cluster.ask(0, WithDirectoryResponse(login(name, "hers"), entry)).ok(),
        Source::DirectoryByAddress => {
            cluster.ask(0, WithDirectoryResponse(login("x@corp.example", "hers"), entry)).ok()
        }
        Source::Kerberos => {
            let authenticator = [cluster.now(0).wall.seconds().to_le_bytes()[0]; 32];
            let ticket = LogInWithKerberos { principal: format!("{name}@EXAMPLE.ORG"), authenticator };
            cluster.ask(0, WithDirectoryResponse(ticket, entry)).ok()
        }
        _ => cluster.ask(0, LogInFromUpstream(who)).ok(),
    };
    Some(result?.signed_in()?.session.user)
}

fn apply_user(cluster: &mut Cluster, name: &str) {
    let configuration = "main".to_owned();
    let run = ApplyRun {
        configuration,
        actor: Actor::Operator,
        adopt: false,
        delete: false,
        overwrite: false,
        same_users: false,
    };
    let user = || DesiredObject::new(ObjectKind::User, name, json!({}).as_object().cloned());
    let plan = cluster.read(0, |on| apply::plan(on, &run, &[user()]));
    if let Some((_, step)) = plan.ok().and_then(|plan| plan.steps.into_iter().find(|(index, _)| index.is_some())) {
        _ = cluster.ask(0, ApplySteps { run, steps: vec![(user(), step.digest)] });
    }
}

/// Lets a source try to create a user with this name, and returns whether there is a new user.
fn creates_user(cluster: &mut Cluster, source: Source, name: &str) -> bool {
    let count = |cluster: &Cluster| cluster.view(0).ids(Sub::COLLECTION, "").count();
    let before = count(cluster);
    match source {
        Source::Administrator => _ = cluster.ask(0, new_user(name, &[], None)),
        Source::Invitation => {
            let lifetime = Duration::from_secs(86_400);
            let creation = CreateInvitation {
                description: "class".into(),
                lifetime,
                max_uses: 1,
                groups: [].into(),
                creator: Actor::Operator,
            };
            let invitation = cluster.expect_ok(0, creation);
            let secret = invitation.link.rsplit('/').next().expect("a path").to_owned().into();
            let password = "violet harbor quartz 41".to_owned().into();
            let form =
                UseInvitation { secret, username: name.into(), name: String::new(), email: String::new(), password };
            _ = cluster.ask(0, form);
        }
        Source::Configuration => apply_user(cluster, name),
        Source::Importer => {
            let users = vec![UserRecord { name: name.into(), profile: json!({}), ..UserRecord::default() }];
            _ = cluster.ask(0, import_of(Records { users, ..Records::default() }));
        }
        Source::UsersFile => {
            cluster.edit_config(0, |config| config.users.push(file_user(name, &[])));
            cluster.run_ms(1_000);
        }
        Source::Scim => {
            let attributes = [("userName".to_owned(), json!(name))].into_iter().collect();
            let input = ScimInput { attributes, ..ScimInput::default() };
            _ = cluster.ask(0, CreateScimResource { source: "hr".into(), kind: Namespace::Users, input });
        }
        _ => _ = sign_in(cluster, source, name),
    }
    count(cluster) > before
}

fn reported_pairs(cluster: &Cluster) -> Vec<String> {
    cluster.view(0).duplicate_users(10).iter().map(|pair| format!("{} {}", pair.user, pair.duplicate)).collect()
}

fn merge(user: &str, duplicate: &str) -> MergeUsers {
    MergeUsers { user: user.into(), duplicate: duplicate.into() }
}

#[test]
fn every_source_is_refused_a_taken_name_or_its_duplicate_is_reported() {
    for (source, adds_suffix) in SOURCES {
        for disabled in [false, true] {
            let mut cluster = match source {
                // An invitation would query the directory, which is unreachable in these tests.
                Source::Invitation => cluster_without_directory(None),
                _ => cluster_with_eva(None),
            };
            cluster.expect_ok(0, RenameUser { user: "eva".into(), name: "berg".into() });
            cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled });
            assert!(creates_user(&mut cluster, source, "tom"), "{source:?} may use a free name");

            for name in ["Eva", "berg"] {
                assert_eq!(creates_user(&mut cluster, source, name), adds_suffix, "{source:?} with {name}");
            }
            let expected = if adds_suffix { vec!["eva berg-2", "eva eva-2"] } else { Vec::new() };
            assert_eq!(reported_pairs(&cluster), expected, "{source:?}");
            assert!(cluster.view(0).duplicate_users(1).len() <= 1);

            creates_user(&mut cluster, source, ADDRESS);
            assert_eq!(cluster.view(0).find_user(ADDRESS).as_deref(), Some("eva"), "{source:?}");
        }
    }
}

#[test]
fn existing_duplicate_keeps_signing_in_and_its_separation_is_not_inherited() {
    let mut cluster = cluster_with_eva(None);
    sign_in(&mut cluster, Source::DirectoryByAddress, "eva");
    assert_eq!(sign_in(&mut cluster, Source::DirectoryByName, "eva").as_deref(), Some("eva-2"));

    cluster.expect_ok(0, SeparateUser { user: "eva-2".into(), other: Some("eva".into()) });
    assert!(reported_pairs(&cluster).is_empty());

    cluster.expect_ok(0, DeleteUser { name: "eva".into() });
    cluster.expect_ok(0, new_user("eva", &[], None));
    assert_eq!(reported_pairs(&cluster), ["eva eva-2"]);
}

#[test]
fn shared_address_is_reported_unless_one_provider_knows_both_users() {
    let mut cluster = cluster_with_eva(None);
    for name in ["kim", "max"] {
        let claims = json!({ "preferred_username": name, "email": ADDRESS.to_uppercase() });
        cluster.expect_ok(0, LogInFromUpstream(work_identity(name, &claims)));
    }
    assert_eq!(reported_pairs(&cluster), ["eva kim", "eva max"]);
}

#[test]
fn merge_moves_the_account_and_keeps_the_restrictions_of_both_users() {
    for (source, _) in SOURCES.into_iter().filter(|(_, adds_suffix)| *adds_suffix) {
        let mut cluster = cluster_with_eva(Some(Password::Hash(PASSWORD.into())));
        let sub = cluster.view(0).user("eva").unwrap().sub;
        sign_in(&mut cluster, source, "eva");
        let client = cluster.create_client(0);
        let at = cluster.now(0).wall.after(Duration::from_secs(3_600));
        cluster
            .expect_ok(0, SetDenial { user: "eva-2".into(), client: client.clone(), denied: true, by: USER.into() });
        cluster.expect_ok(0, ScheduleOffboarding { name: "eva-2".into(), at, by: Actor::Operator });
        cluster.expect_ok(0, SetDisabled { name: "eva-2".into(), disabled: true });

        cluster.expect_ok(0, merge("eva", "eva-2"));
        assert_eq!(sign_in(&mut cluster, source, "eva"), None, "{source:?}");
        cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled: false });
        assert_eq!(sign_in(&mut cluster, source, "eva").as_deref(), Some("eva"), "{source:?}");

        let view = cluster.view(0);
        assert!(!view.is_active_user("eva-2") && view.user("eva").unwrap().sub == sub);
        assert!(view.offboarding_schedule("eva").is_some());
        assert!(view.get::<AppDenial>(&AppDenial::id(sub, &client)).is_some());
        assert_eq!(view.credential("eva").unwrap().is_in_directory(), !matches!(source, Source::Provider));
    }
}

#[test]
fn disabling_that_is_concurrent_with_two_merges_reaches_the_remaining_user() {
    let mut cluster = Cluster::with_nodes(2);
    let upstream = Upstream { name: "work".into(), issuer: "work".into(), adds_users: true, ..Upstream::default() };
    cluster.edit_configs(|config| config.upstreams = vec![upstream.clone()]);
    cluster.run_ms(5_000);
    cluster.expect_ok(0, new_user("eva", &[], None));
    cluster.expect_ok(0, new_user("evelyn", &[], None));
    sign_in(&mut cluster, Source::Provider, "eva");
    cluster.run_ms(5_000);

    cluster.set_partitioned(0, 1, true);
    cluster.expect_ok(0, merge("eva", "eva-2"));
    cluster.expect_ok(0, merge("evelyn", "eva"));
    assert_eq!(sign_in(&mut cluster, Source::Provider, "eva").as_deref(), Some("evelyn"));
    cluster.expect_ok(1, SetDisabled { name: "eva-2".into(), disabled: true });

    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!(sign_in(&mut cluster, Source::Provider, "eva"), None);
}

#[test]
fn restrictions_that_are_concurrent_with_a_merge_reach_the_user_once() {
    let mut cluster = Cluster::with_nodes(2);
    let upstream =
        |name: &str| Upstream { name: name.into(), issuer: name.into(), adds_users: true, ..Upstream::default() };
    cluster.edit_configs(|config| config.upstreams = vec![upstream("work")]);
    cluster.run_ms(5_000);
    cluster.expect_ok(0, new_user("eva", &[], None));
    sign_in(&mut cluster, Source::Provider, "eva");
    let client = cluster.create_client(0);
    let denial =
        |user: &str, denied: bool| SetDenial { user: user.into(), client: client.clone(), denied, by: USER.into() };
    let denial_id = AppDenial::id(cluster.view(0).user("eva").unwrap().sub, &client);
    cluster.run_ms(5_000);

    cluster.set_partitioned(0, 1, true);
    cluster.expect_ok(0, merge("eva", "eva-2"));
    let at = cluster.now(1).wall.after(Duration::from_secs(3_600));
    cluster.expect_ok(1, denial("eva-2", true));
    cluster.expect_ok(1, ScheduleOffboarding { name: "eva-2".into(), at, by: Actor::Operator });
    cluster.expect_ok(1, SetDisabled { name: "eva-2".into(), disabled: true });
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!(sign_in(&mut cluster, Source::Provider, "eva"), None);
    let token = cluster.api_token_actor("script", TokenRole::Admin, &[]);
    assert!(cluster.ask(0, OnBehalfOf(token, SetDisabled { name: "eva".into(), disabled: false })).is_err());

    cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled: false });
    assert!(cluster.view(0).get::<AppDenial>(&denial_id).is_some());
    cluster.expect_ok(0, denial("eva", false));
    cluster.run_ms(10_000);
    assert_eq!(sign_in(&mut cluster, Source::Provider, "eva").as_deref(), Some("eva"));
    assert!(cluster.view(0).get::<AppDenial>(&denial_id).is_none());
    assert!(cluster.view(0).offboarding_schedule("eva").is_some());
}

/// Two partitioned nodes with the users eva, kim and tom. Each has a password and a provider account of that name.
fn partitioned_cluster_with_linked_users() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    let upstream = Upstream { name: "work".into(), issuer: "work".into(), adds_users: true, ..Upstream::default() };
    cluster.edit_configs(|config| config.upstreams = vec![upstream.clone()]);
    cluster.run_ms(5_000);
    for name in ["eva", "kim", "tom"] {
        cluster.expect_ok(0, new_user(name, &[], Some(Password::Hash(PASSWORD.into()))));
        let session = cluster.sign_in(0, name, PASSWORD).session;
        cluster.expect_ok(0, LinkUpstream { who: work_identity(name, &json!({})), session });
    }

    cluster.run_ms(5_000);
    cluster.set_partitioned(0, 1, true);
    cluster
}

fn heal_partition(cluster: &mut Cluster) {
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
}

#[test]
fn opposite_merges_leave_both_users_disabled_and_intact() {
    let mut cluster = partitioned_cluster_with_linked_users();
    cluster.expect_ok(0, merge("eva", "tom"));
    cluster.expect_ok(1, merge("tom", "eva"));
    heal_partition(&mut cluster);
    for name in ["eva", "tom"] {
        assert!(cluster.view(0).credential(name).is_some());
        assert_eq!(sign_in(&mut cluster, Source::Provider, name), None);
    }

    cluster.expect_ok(0, merge("eva", "tom"));
    cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled: false });
    for name in ["eva", "tom"] {
        assert_eq!(sign_in(&mut cluster, Source::Provider, name).as_deref(), Some("eva"));
    }
}

#[test]
fn factor_deletion_or_second_merge_that_is_concurrent_with_a_merge_suspends_the_user() {
    for change in ["factor", "deletion", "merge"] {
        let mut cluster = partitioned_cluster_with_linked_users();
        cluster.expect_ok(0, merge("eva", "tom"));
        match change {
            "factor" => {
                let session = cluster.sign_in(1, "tom", PASSWORD).session;
                cluster.add_authenticator(1, session);
            }
            "deletion" => cluster.expect_ok(1, DeleteUser { name: "tom".into() }),
            _ => cluster.expect_ok(1, merge("kim", "tom")),
        }
        heal_partition(&mut cluster);
        let conflicts = Vec::from_iter(cluster.view(0).user_conflicts("eva"));
        assert_eq!(conflicts, [UserConflict::RestrictedDuplicate("tom".into())], "{change}");
        assert_eq!(cluster.view(0).is_active_user("kim"), change != "merge");

        // A later change of the duplicate must not hide the concurrent one.
        _ = cluster.ask(0, EndSessions { user: "tom".into() });
        assert!(!cluster.view(0).is_active_user("eva"), "{change}");
        cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled: false });
        cluster.run_ms(10_000);
        assert!(cluster.view(1).is_active_user("eva"), "{change}");
    }
}

#[test]
fn sequential_merges_name_reuse_and_deletion_suspend_no_user() {
    let mut cluster = partitioned_cluster_with_linked_users();
    cluster.expect_ok(0, merge("eva", "tom"));
    cluster.expect_ok(0, merge("kim", "eva"));
    cluster.expect_ok(0, DeleteUser { name: "tom".into() });
    cluster.expect_ok(0, new_user("tom", &[], Some(Password::Hash(PASSWORD.into()))));
    cluster.run_ms(1_000);
    let session = cluster.sign_in(0, "tom", PASSWORD).session;
    cluster.add_authenticator(0, session);
    heal_partition(&mut cluster);
    cluster.expect_ok(1, SetDisabled { name: "tom".into(), disabled: true });
    cluster.run_ms(5_000);
    assert_eq!(sign_in(&mut cluster, Source::Provider, "tom").as_deref(), Some("kim"));
}

/// Signs in the account `twin` on a node, under a name of its choice.
fn sign_in_as_twin(cluster: &mut Cluster, node: usize, name: &str) -> Option<String> {
    let identity = work_identity("twin", &json!({ "preferred_username": name }));
    Some(cluster.ask(node, LogInFromUpstream(identity)).ok()?.signed_in()?.session.user)
}

#[test]
fn twins_of_a_provider_account_share_a_disabling_or_deletion() {
    for (twin, is_deleted) in [("ivo.berg", false), ("ivo.berg", true), ("ivo", true)] {
        let mut cluster = partitioned_cluster_with_linked_users();
        cluster.run_ms(30_000);
        assert!(
            sign_in_as_twin(&mut cluster, 1, twin).is_some() && sign_in_as_twin(&mut cluster, 0, "ivo").is_some()
        );
        match is_deleted {
            true => cluster.expect_ok(1, DeleteUser { name: twin.into() }),
            false => cluster.expect_ok(1, SetDisabled { name: twin.into(), disabled: true }),
        }
        heal_partition(&mut cluster);
        cluster.reboot(0);
        cluster.run_ms(5_000);
        for node in 0..2 {
            assert_eq!(sign_in_as_twin(&mut cluster, node, "ivo"), None, "{twin}, {is_deleted}");
            assert!(cluster.view(node).is_suspended_user("ivo"), "{twin}, {is_deleted}");
        }

        if !is_deleted {
            cluster.expect_ok(0, merge("ivo", twin));
            assert!(!cluster.view(0).is_active_user("ivo"));
        }
        cluster.expect_ok(0, SetDisabled { name: "ivo".into(), disabled: false });
        assert_eq!(sign_in_as_twin(&mut cluster, 0, "ivo").as_deref(), Some("ivo"), "{twin}, {is_deleted}");
    }
}

#[test]
fn former_merge_is_converted_and_suspends_the_user_if_the_duplicate_was_restricted() {
    for is_restricted in [false, true] {
        let mut cluster = partitioned_cluster_with_linked_users();
        let [eva, tom] = ["eva", "tom"].map(|name| cluster.view(0).user(name).unwrap().sub);
        let marks = [format!("/merged/{tom}/gone"), format!("/merged-into/{tom}/{eva}/eva")];
        let mut changes = Vec::from(marks.map(|id| Change::put(id, &ScimMark {}).unwrap()));
        changes.extend(is_restricted.then(|| Change::deny(status::USERS, "gone")));
        cluster.ask(0, Write(changes));

        cluster.reboot(0);
        heal_partition(&mut cluster);
        assert_eq!(cluster.view(1).is_suspended_user("eva"), is_restricted);
        assert!(cluster.view(1).ids(ScimMark::COLLECTION, "").all(|id| !id.starts_with("/merged")));
    }
}

#[test]
fn merge_is_refused_if_it_would_lose_an_account_or_grant_a_role() {
    let mut cluster = cluster_with_eva(None);
    sign_in(&mut cluster, Source::DirectoryByName, "kim");
    sign_in(&mut cluster, Source::Provider, "tom");
    let token = cluster.api_token_actor("script", TokenRole::Admin, &[]);
    assert!(cluster.ask(0, OnBehalfOf(token.clone(), merge(USER, "tom"))).is_err());

    // The rename exposes tom's linked account.
    cluster.expect_ok(0, OnBehalfOf(token, RenameUser { user: "tom".into(), name: "boss".into() }));
    for (user, duplicate) in [("kim", "kim"), ("kim", "eva"), ("eva", "tom")] {
        assert_eq!(
            invalid_field(cluster.ask(0, merge(user, duplicate))).as_deref(),
            Some("duplicate"),
            "{duplicate}"
        );
    }
}

#[test]
fn merge_is_refused_while_only_the_duplicate_has_a_second_factor() {
    let mut cluster = cluster_with_eva(Some(Password::Hash(PASSWORD.into())));
    cluster.expect_ok(0, new_user("tom", &[], Some(Password::Hash(PASSWORD.into()))));
    let session = cluster.sign_in(0, "tom", PASSWORD).session;
    cluster.expect_ok(0, LinkUpstream { who: work_identity("1", &json!({})), session });
    let session = cluster.sign_in(0, "tom", PASSWORD).session;
    cluster.add_authenticator(0, session);
    assert_eq!(invalid_field(cluster.ask(0, merge("eva", "tom"))).as_deref(), Some("duplicate"));

    let session = cluster.sign_in(0, "eva", PASSWORD).session;
    cluster.add_authenticator(0, session);
    cluster.expect_ok(0, merge("eva", "tom"));
    assert!(cluster.view(0).has_second_factor("eva"));
}

#[test]
fn users_file_keeps_similar_groups_and_skips_colliding_usernames_until_corrected() {
    let mut cluster = cluster_with_eva(None);
    let entries = [("Kim", "staff"), ("kim", "staff"), ("tom", "Admins"), ("max", "Staff"), (ADDRESS, "staff")];
    cluster.edit_config(0, |config| config.users.extend(entries.map(|(name, group)| file_user(name, &[group]))));
    cluster.run_ms(1_000);

    let view = cluster.view(0);
    assert_eq!(entries.map(|(name, _)| view.user(name).is_some()), [true, false, true, true, false]);
    assert_eq!(Vec::from_iter(view.users_file_collisions().map(|(name, _)| name)), [ADDRESS]);
    assert!(view.is_member("max", "Staff") && !view.is_member("max", "staff") && !view.is_admin("tom"));
    assert!(view.similar_groups().any(|keys| keys.contains(&"Staff")));

    cluster.edit_config(0, |config| *config.users.last_mut().unwrap() = file_user("ida", &["staff"]));
    cluster.run_ms(1_000);
    assert!(cluster.view(0).is_member("ida", "staff"));
}

#[test]
fn import_refuses_a_group_that_differs_from_another_only_in_case() {
    let mut cluster = cluster_with_eva(None);
    cluster.add_group(0, "staff");
    for (names, is_accepted) in [(["Staff", "ops"], false), (["Ops", "ops"], false), (["Ops", "dev"], true)] {
        let groups = names.map(|name| GroupRecord { location: name.into(), name: name.into(), profile: json!({}) });
        let import = import_of(Records { groups: groups.into(), ..Records::default() });
        assert_eq!(cluster.ask(0, import).is_ok(), is_accepted, "{names:?}");
    }
}

#[test]
fn user_whom_allowed_groups_refuses_loses_only_the_mapped_groups() {
    let mut cluster = cluster_with_eva(Some(Password::Hash(PASSWORD.into())));
    cluster.edit_configs(|config| {
        config.upstreams[0].groups_claim = "groups".into();
        config.upstreams[0].groups = vec![("it".into(), ADMINS.into())];
        config.upstreams[0].allowed_groups = vec!["all".into()];
    });
    cluster.add_group(0, "chess");
    cluster.expect_ok(0, SetMembership { user: "eva".into(), group: "chess".into(), belongs: true });
    let session = cluster.sign_in(0, "eva", PASSWORD).session;
    let admitted = json!({ "groups": ["all", "it"] });
    cluster.expect_ok(0, LinkUpstream { who: work_identity("1", &admitted), session });

    let mut attempt = |subject: &str, claims: &Value| {
        let refusal = cluster.ask(0, LogInFromUpstream(work_identity(subject, claims))).err();
        assert!(cluster.view(0).is_member("eva", "chess"));
        (refusal, cluster.view(0).is_admin("eva"))
    };
    let refused = Some(UpstreamFault::NotAllowed);
    assert_eq!(attempt("1", &admitted), (None, true));
    assert_eq!(attempt("2", &json!({})), (refused, true), "another account was refused");
    assert_eq!(attempt("1", &json!({ "hasgroups": true })), (refused, true), "the groups are unknown");
    assert_eq!(attempt("1", &json!({ "groups": ["it"] })), (refused, false));
    assert_eq!(attempt("1", &admitted), (None, true));
}

#[test]
fn account_that_a_merge_replaced_awaits_approval() {
    let mut cluster = cluster_without_directory(None);
    let sign_in = |cluster: &mut Cluster, account: &str| {
        cluster.ask(0, LogInFromUpstream(work_identity(account, &json!({ "preferred_username": "max" })))).is_ok()
    };
    assert!(sign_in(&mut cluster, "old") && !sign_in(&mut cluster, "new"));

    cluster.expect_ok(0, merge("max", "max-2"));
    assert!(sign_in(&mut cluster, "new") && !sign_in(&mut cluster, "old"));
}
