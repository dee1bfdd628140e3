//! Tests imports of users who stay in the connected directory. The tests supply the directory's responses.

use serde_json::{Value, json};
use symbolon_core::admin::import::*;
use symbolon_core::admin::{DeleteUser, SetDisabled};
use symbolon_core::config::Upstream;
use symbolon_core::login::ExternalIdentity;
use symbolon_core::request::{Change, DirectoryResponse};
use symbolon_core::state::{Group, Membership};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::{Cluster, Write};

fn cluster() -> Cluster {
    let mappings = [("cn=it,dc=x", ADMINS), ("cn=Crew,dc=x", "crew"), ("cn=all,dc=x", "board")];
    let directory = Upstream {
        name: "directory".into(),
        issuer: "directory".into(),
        adds_users: true,
        trusts_email: true,
        groups_claim: "groups".into(),
        groups: mappings.map(|(source, target)| (source.to_owned(), target.to_owned())).into(),
        ..Upstream::default()
    };
    let mut cluster = Cluster::with_nodes(1);
    cluster.edit_config(0, |config| config.directory = Some(directory));
    cluster.reboot(0);
    cluster.run_ms(2_000);
    cluster
}

fn user_with(name: &str, claims: &Value) -> UserRecord {
    let claims = claims.as_object().expect("an object").clone();
    let account = DirectoryResponse::Person { subject: format!("id of {name}"), claims };
    UserRecord { name: name.into(), directory_account: Some(account), ..UserRecord::default() }
}

fn user(name: &str) -> UserRecord {
    user_with(name, &json!({ "preferred_username": name, (ExternalIdentity::OWN_GROUPS): ["staff"] }))
}

fn totp(algorithm: &str, letter: &str) -> Option<TotpRecord> {
    Some(TotpRecord { secret: letter.repeat(32).into(), algorithm: algorithm.into(), digits: 6, period_s: 30 })
}

fn import(source: &str, users: Vec<UserRecord>) -> Import {
    let options = Options { source: source.into(), directory: true, ..Options::default() };
    Import { options, records: Records { users, ..Records::default() }, is_partial: false }
}

/// Writes an import, and returns the codes of its notices.
fn write(cluster: &mut Cluster, source: &str, users: Vec<UserRecord>) -> Vec<&'static str> {
    let report = cluster.ask(0, import(source, users)).expect("valid records");
    report.notices.iter().map(|notice| notice.consequence.code()).collect()
}

fn error_ids(cluster: &Cluster, import: &Import) -> Vec<&'static str> {
    let report = cluster.read(0, |on| import.plan(on)).expect("a valid batch");
    report.errors.into_iter().map(|error| error.reason.and_then(|it| it.id).unwrap_or_default()).collect()
}

#[test]
fn unusable_records_are_errors() {
    let mut cluster = cluster();
    let with_sub = |name, sub: &str| UserRecord { sub: Some(sub.into()), ..user(name) };
    write(&mut cluster, "first", vec![with_sub("kim", "old")]);

    for (users, expected) in [
        (vec![user(USER)], "import_local_namesake"),
        (vec![UserRecord { directory_account: None, ..user("eva") }], "import_not_looked_up"),
        (vec![UserRecord { administrator: true, ..user("eva") }], "import_directory_fields"),
        (vec![user("eva"), UserRecord { name: "e@example.org".into(), ..user("eva") }], "import_same_directory_user"),
        (vec![with_sub("kim", "new")], "import_same_directory_user"),
    ] {
        assert_eq!(error_ids(&cluster, &import("second", users)), [expected]);
    }
    assert!(cluster.ask(0, import("second", vec![with_sub("eva", "old")])).is_err(), "the sub is another user's");
    assert!(Cluster::with_nodes(1).ask(0, import("first", Vec::new())).is_err(), "no directory is connected");
}

#[test]
fn locked_account_gets_its_factor_and_a_lost_factor_disables_the_user() {
    let mut cluster = cluster();
    let locked = user_with("eva", &json!({ (ExternalIdentity::DENIAL_CLAIM): ExternalIdentity::HAS_ENDED }));
    let users = vec![
        UserRecord { totp: totp("SHA1", "B"), ..locked },
        UserRecord { totp: totp("MD5", "B"), sub: Some("old".into()), ..user("kim") },
    ];

    assert_eq!(write(&mut cluster, "first", users), ["authenticator_lost", "factor_lost"]);
    let view = cluster.view(0);
    assert!(view.has_second_factor("eva") && !view.user("eva").unwrap().is_disabled);
    assert!(view.user("kim").unwrap().is_disabled);
}

#[test]
fn existing_user_keeps_their_factor_and_stays_disabled_or_deleted() {
    let mut cluster = cluster();
    write(&mut cluster, "first", vec![UserRecord { totp: totp("SHA1", "B"), ..user("eva") }]);
    cluster.ask(0, SetDisabled { name: "eva".into(), disabled: true }).unwrap();
    let secret = *cluster.view(0).totp_secret("eva").unwrap();

    let users = || vec![UserRecord { totp: totp("SHA1", "C"), sub: Some("old".into()), ..user("eva") }];
    assert_eq!(write(&mut cluster, "second", users()), ["already_signed_in", "factors_kept"]);
    let view = cluster.view(0);
    let eva = view.user("eva").unwrap();
    assert!(eva.is_disabled && view.totp_secret("eva") == Some(&secret));
    assert_eq!(view.public_subject("eva", eva.sub), "old");

    cluster.ask(0, DeleteUser { name: "eva".into() }).unwrap();
    assert!(import("second", users()).directory_lookups(cluster.view(0)).is_empty());
    assert!(!cluster.ask(0, import("second", users())).unwrap().has_changes);
}

#[test]
fn plan_names_mapped_roles_and_a_shared_address_is_verified_once() {
    let mut cluster = cluster();
    let claims = json!({ "email": "it@example.org", "email_verified": true, "groups": ["cn=it,dc=x"] });
    let names = ["eva", "kim"];

    assert_eq!(write(&mut cluster, "first", names.map(|it| user_with(it, &claims)).into()), ["administrator"; 2]);
    let is_verified = |name| cluster.view(0).user(name).unwrap().profile.email_verified;
    assert_eq!(names.map(is_verified), [Some(true), Some(false)]);
}

#[test]
fn group_needs_a_mapping_unless_all_its_members_come_from_its_directory_namesake() {
    let mut cluster = cluster();
    write(&mut cluster, "first", vec![user("eva"), user_with("kim", &json!({ "groups": ["cn=Crew,dc=x"] }))]);
    for (group, member) in [("local", USER), ("manual", "eva")] {
        let membership = cluster.view(0).user(member).map(|user| Membership::manual(user.sub)).unwrap_or_default();
        let changes =
            [Change::put(group, &Group::default()), Change::put(Membership::id(member, group), &membership)];
        cluster.ask(0, Write(changes.map(Result::unwrap).into()));
    }

    let errors = |name: &str| {
        let mut import = import("second", Vec::new());
        import.records.groups.push(GroupRecord { name: name.into(), profile: json!({}), ..GroupRecord::default() });
        error_ids(&cluster, &import)
    };
    for name in ["staff", "crew", "new"] {
        assert!(errors(name).is_empty(), "{name}");
    }
    for name in ["local", "manual", "board"] {
        assert_eq!(errors(name), ["import_group_exists"], "{name}");
    }
    assert_eq!(errors(ADMINS), ["import_role_name_reserved"]);
}
