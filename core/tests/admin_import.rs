//! Tests imports of users and apps: which records are rejected, which access stays denied, and what a repeated import
//! leaves unchanged.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use symbolon_core::admin::import::*;
use symbolon_core::admin::{
    AuthenticateApiToken, CreateApiToken, DeleteClient, DeleteGroup, DeleteUser, OnBehalfOf, SetDenial,
};
use symbolon_core::config::{MAX_IMPORT_BATCH, MAX_IMPORT_SHARED_EMAIL};
use symbolon_core::login::ForgotPassword;
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{Client, DenialReason, Scope, SiteOrigin, TokenRole};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::Cluster;
use crate::common::requests::login;
use crate::saml;
use crate::software_key::cose;

const SUB: &str = "0b5c1f0e-3a52-4c1e-9d47-6f2a8e7b9c10";
const HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$c3ltYm9sb24tbm9ib2R5$2a6nN3BqAv0JM6xWc1o3n0kkRkVqkfR9rgvPTu4JtCQ";

fn names<T: FromIterator<String>>(names: &[&str]) -> T {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// A user with a verified address and a hash.
fn user(name: &str, groups: &[&str]) -> UserRecord {
    UserRecord {
        location: format!("row of {name}"),
        name: name.into(),
        profile: json!({ "email": format!("{}@example.org", name.trim()), "email_verified": true }),
        groups: names(groups),
        password_hash: Some(HASH.to_owned().into()),
        ..UserRecord::default()
    }
}

fn app(id: &str, groups: Option<&[&str]>) -> AppRecord {
    AppRecord {
        location: format!("row of {id}"),
        client_id: id.into(),
        profile: json!({ "client_name": id, "redirect_uris": ["https://app.example/back"] }),
        secret: Some("a-secret-of-at-least-20-bytes".to_owned().into()),
        groups: groups.map(names),
        ..AppRecord::default()
    }
}

fn totp(algorithm: &str) -> Option<TotpRecord> {
    let secret = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ".to_owned().into();
    Some(TotpRecord { secret, algorithm: algorithm.into(), digits: 6, period_s: 30 })
}

fn passkey(id: u8, rp_id: &str, second_factor: bool) -> Vec<PasskeyRecord> {
    let key = p256::ecdsa::SigningKey::from_slice(&[7; 32]).expect("a scalar");
    let point = key.verifying_key().to_sec1_point(false);
    let key = cose(2, -7, Some(1), &[(-2, &point.as_bytes()[1..33]), (-3, &point.as_bytes()[33..])]);
    let (credential_id, public_key) = (URL_SAFE_NO_PAD.encode([id; 16]), URL_SAFE_NO_PAD.encode(key));
    vec![PasskeyRecord { credential_id, public_key, rp_id: Some(rp_id.into()), second_factor, ..Default::default() }]
}

fn import(groups: &[&str], users: Vec<UserRecord>, apps: Vec<AppRecord>) -> Import {
    let group =
        |name: &&str| GroupRecord { location: format!("row of {name}"), name: (*name).into(), profile: json!({}) };
    let records = Records { groups: groups.iter().map(group).collect(), users, apps, ..Records::default() };
    Import { options: Options { source: "csv".into(), ..Options::default() }, records, is_partial: false }
}

fn with_options(mut import: Import, change: impl FnOnce(&mut Options)) -> Import {
    change(&mut import.options);
    import
}

fn name_mapping(old: &str, new: &str) -> Selection {
    Selection { map: [(old.into(), new.into())].into(), ..Selection::default() }
}

fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(2_000);
    cluster
}

fn plan(cluster: &Cluster, import: &Import) -> Report {
    cluster.read(0, |on| import.plan(on)).expect("a valid batch")
}

fn notice_codes(report: &Report, name: &str) -> Vec<&'static str> {
    report.notices.iter().filter(|notice| notice.name == name).map(|notice| notice.consequence.code()).collect()
}

#[test]
fn any_error_is_located_in_the_plan_and_prevents_the_whole_write() {
    let mut cluster = cluster(1);
    let with_sub = |name: &str, sub: &str| UserRecord { sub: Some(sub.into()), ..user(name, &[]) };
    let with_passkey =
        |name: &str, id| UserRecord { passkeys: passkey(id, "issuer.example", false), ..user(name, &[]) };
    let earlier = import(&["crew"], vec![with_sub("old", SUB), with_passkey("keyed", 1)], vec![app("wiki", None)]);
    cluster.ask(0, with_options(earlier, |options| options.source = "ldif".into())).expect("valid records");
    let users = |users| import(&[], users, Vec::new());
    let cases = [
        ("row of eva", users(vec![UserRecord { profile: json!({ "email": "none" }), ..user("eva", &[]) }])),
        ("row of eva", users(vec![UserRecord { profile: json!({ "colour": "red" }), ..user("eva", &[]) }])),
        ("row of EVA ", users(vec![user("eva", &[]), user("EVA ", &[])])),
        (
            "row of eva",
            with_options(users(vec![user("ben", &[]), user("eva", &[])]), |o| o.users = name_mapping("eva", "Ben")),
        ),
        ("row of eva", users(vec![with_sub("ben", "7"), with_sub("eva", "7")])),
        ("row of eva", users(vec![with_sub("eva", &SUB.to_uppercase())])),
        ("row of eva", users(vec![with_passkey("ben", 2), with_passkey("eva", 2)])),
        ("row of eva", users(vec![with_passkey("eva", 1)])),
        ("row of eva", users(vec![user("eva", &["unlisted"])])),
        ("row of Alice", users(vec![user("Alice", &[])])),
        ("row of old", users(vec![user("old", &[])])),
        (
            "row of eva",
            with_options(users(vec![user("eva", &[])]), |options| options.users = name_mapping("eva", USER)),
        ),
        ("--map-user", with_options(users(Vec::new()), |options| options.users = name_mapping("absent", "other"))),
        ("row of crew", import(&["crew"], Vec::new(), Vec::new())),
        (
            "row of b",
            with_options(import(&["a", "b"], Vec::new(), Vec::new()), |options| {
                options.groups = name_mapping("b", "a")
            }),
        ),
        ("row of wiki", import(&[], Vec::new(), vec![app("wiki", None)])),
        ("row of shop", import(&[], vec![with_sub("eva", "shop")], vec![app("shop", None)])),
    ];
    let before = cluster.view(0).cells.root();
    for (number, (location, mut import)) in cases.into_iter().enumerate() {
        import.records.users.insert(0, user("valid", &[]));
        let errors = plan(&cluster, &import).errors;
        assert!(!errors.is_empty() && errors.iter().all(|error| error.location == location), "{number}: {errors:?}");
        assert!(cluster.ask(0, import).is_err() && cluster.view(0).cells.root() == before, "{number}");
    }
}

#[test]
fn mapped_group_is_joined_and_skipped_group_closes_its_app() {
    let mut cluster = cluster(1);
    cluster.add_group(0, "staff");
    let apps = || vec![app("wiki", Some(&["staff"])), app("shop", Some(&["sales"]))];
    let records = || import(&["staff", "sales"], vec![user("eva", &["staff", "sales"]), user(USER, &[])], apps());
    assert_eq!(plan(&cluster, &records()).joinable_groups, ["staff"]);
    let options = |options: &mut Options| {
        options.groups = Selection { skip: names(&["sales"]), ..name_mapping("staff", "staff") };
        options.users.skip = names(&[USER]);
    };
    let report = cluster.ask(0, with_options(records(), options)).expect("no conflicts remain");
    assert_eq!((report.groups.existing, report.groups.skipped, report.users.skipped), (1, 1, 1));
    assert_eq!(notice_codes(&report, "shop"), ["app_admits_nobody"]);
    assert_eq!(cluster.view(0).may_use("eva", "wiki"), Ok(()));
    assert_eq!(cluster.view(0).may_use("eva", "shop"), Err(DenialReason::InNoGroup([].into())));

    cluster.ask(0, DeleteGroup { name: "staff".into() }).expect("it exists");
    let namesake = with_options(import(&["staff"], Vec::new(), Vec::new()), |options| options.source = "ldif".into());
    assert_eq!(notice_codes(&plan(&cluster, &namesake), "staff"), [""; 0]);
}

#[test]
fn roles_require_the_option_in_every_import() {
    let mut cluster = cluster(1);
    let records = |group: &str, name: &str| {
        import(&[group], vec![user(name, &[group])], vec![app(&format!("{name}-app"), Some(&[group]))])
    };
    let allowed = |options: &mut Options| options.administrators = true;
    for refused in [
        records(ADMINS, "eva"),
        records("Admins", "eva"),
        with_options(records(ADMINS, "eva"), allowed),
        with_options(records(ADMINS, "eva"), |options| options.groups = name_mapping(ADMINS, ADMINS)),
        with_options(records("ops", "eva"), |options| options.groups = name_mapping("ops", ADMINS)),
    ] {
        assert!(plan(&cluster, &refused).joinable_groups.is_empty() && cluster.ask(0, refused).is_err());
    }
    cluster
        .ask(0, with_options(records(ADMINS, "eva"), |options| options.groups = name_mapping(ADMINS, "theirs")))
        .expect("renamed");
    assert!(!cluster.view(0).is_admin("eva") && cluster.view(0).may_use(USER, "eva-app").is_err());

    let mapped = with_options(with_options(records("ops", "ben"), allowed), |options| {
        options.groups = name_mapping("ops", ADMINS)
    });
    assert_eq!(notice_codes(&cluster.ask(0, mapped).expect("allowed"), "ben"), ["administrator"]);
    let later = cluster.ask(0, records("ops", "kim")).expect("the mapping is remembered");
    assert_eq!(notice_codes(&later, "kim"), ["role_withheld"]);
    assert!(cluster.view(0).may_use(USER, "kim-app").is_err());

    let flagged = |name: &str| import(&[], vec![UserRecord { administrator: true, ..user(name, &[]) }], Vec::new());
    cluster.ask(0, flagged("lea")).expect("a new user");
    cluster.ask(0, with_options(flagged("max"), allowed)).expect("a new user");
    assert_eq!(["ben", "kim", "lea", "max"].map(|name| cluster.view(0).is_admin(name)), [true, false, false, true]);

    let (lifetime, owner) = (std::time::Duration::from_secs(3600), Some(USER.into()));
    let (name, role, creator) = ("ci".into(), TokenRole::Admin, Actor::Operator);
    let token = cluster.ask(0, CreateApiToken { name, role, grants: [].into(), lifetime, owner, creator });
    let access = cluster.ask(0, AuthenticateApiToken { token: token.expect("a token").token });
    let actor = Actor::ApiToken(access.expect("it is active").into());
    let escalation = cluster.ask(0, OnBehalfOf(actor.clone(), with_options(flagged("zoe"), allowed)));
    assert!(matches!(escalation, Err(Refusal::Forbidden(_))));
    cluster.ask(0, OnBehalfOf(actor, flagged("zoe"))).expect("an ordinary user");
}

#[test]
fn user_who_loses_a_factor_has_no_password_and_no_reset_link() {
    let mut cluster = cluster(1);
    let (here, elsewhere, base) = ("issuer.example", "other.example", |name: &str| user(name, &[]));
    let blocked = UserRecord { needs_link: Some("temporary".into()), passkeys: passkey(1, here, false), ..base("a") };
    // Each user, their last notice, and whether they have a password, a second factor and a reset link.
    let cases = [
        (blocked, Some("needs_link"), [false, false, false]),
        (UserRecord { totp: totp("MD5"), ..base("b") }, Some("needs_link"), [false, false, false]),
        (
            UserRecord { passkeys: passkey(2, elsewhere, true), ..base("c") },
            Some("needs_link"),
            [false, false, false],
        ),
        (
            UserRecord { passkeys: passkey(3, elsewhere, false), password_hash: None, ..base("d") },
            Some("needs_link"),
            [false, false, false],
        ),
        (
            UserRecord { totp: totp("MD5"), passkeys: passkey(4, here, false), ..base("e") },
            Some("password_lost"),
            [false, false, false],
        ),
        (
            UserRecord { passkeys: passkey(5, elsewhere, false), ..base("f") },
            Some("passkey_lost"),
            [true, false, true],
        ),
        (UserRecord { passkeys: passkey(6, here, true), ..base("g") }, None, [true, true, true]),
        (UserRecord { totp: totp("SHA256"), ..base("h") }, None, [true, true, true]),
        (
            UserRecord { password_hash: Some("$unknown$".to_owned().into()), totp: totp("SHA1"), ..base("i") },
            Some("password_lost"),
            [false, true, true],
        ),
        (UserRecord { disabled: true, ..base("j") }, Some("disabled"), [true, false, false]),
        (UserRecord { password_hash: Some("{CRYPT}!".to_owned().into()), ..base("k") }, Some("disabled"), [false; 3]),
    ];
    for (record, notice, expected) in cases {
        let name = record.name.clone();
        let report = cluster.ask(0, import(&[], vec![record], Vec::new())).expect("a valid record");
        let has_link = cluster.ask(0, ForgotPassword { typed: name.clone() }).is_some();
        let found = [cluster.view(0).credential(&name).is_some(), cluster.view(0).has_second_factor(&name), has_link];
        assert_eq!((notice_codes(&report, &name).pop(), found), (notice, expected), "{name}");
    }
    assert!(cluster.view(0).passkeys("a").is_empty());
}

#[test]
fn plain_password_is_written_only_as_a_hash() {
    let mut cluster = cluster(1);
    let records = |own_hash: Option<&str>| {
        let (password, own_hash) = (Some("quiet maple harbor".to_owned().into()), own_hash.map(str::to_owned));
        import(&[], vec![UserRecord { password, own_hash, password_hash: None, ..user("eva", &[]) }], Vec::new())
    };
    assert_eq!(plan(&cluster, &records(None)).unhashed, [0]);
    assert!(cluster.ask(0, records(None)).is_err());
    // The test kit uses a password as its own hash.
    cluster.ask(0, records(Some("quiet maple harbor"))).expect("a valid record");
    assert!(cluster.ask(0, login("eva", "quiet maple harbor")).is_ok());
    assert!(plan(&cluster, &records(None)).unhashed.is_empty());
}

#[test]
fn repeated_import_on_another_node_restores_nothing_and_adds_new_records() {
    let mut cluster = cluster(2);
    let records = || {
        let eva = UserRecord { sub: Some(SUB.into()), ..user("eva", &["crew"]) };
        let ben = UserRecord { denied_apps: names(&["wiki"]), ..user("ben", &["crew"]) };
        import(&["crew"], vec![eva, ben], vec![app("wiki", None), app("shop", None)])
    };
    cluster.ask(0, records()).expect("valid records");
    assert_eq!(cluster.view(0).user("eva").map(|eva| eva.sub.to_string()).as_deref(), Some(SUB));
    assert!(matches!(cluster.view(0).may_use("ben", "wiki"), Err(DenialReason::Denied { .. })));
    cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she exists");
    cluster.ask(0, DeleteGroup { name: "crew".into() }).expect("it exists");
    cluster.ask(0, DeleteClient { id: "shop".into() }).expect("it exists");
    let lifted = SetDenial { user: "ben".into(), client: "wiki".into(), denied: false, by: String::new() };
    cluster.ask(0, lifted).expect("both exist");
    cluster.run_ms(5_000);
    let before = cluster.nodes[1].view.cells.root();
    let report = cluster.ask(1, records()).expect("valid records");
    assert!(!report.has_changes && cluster.nodes[1].view.cells.root() == before);
    assert_eq!([report.users, report.groups, report.apps].map(|counts| counts.already_imported), [2, 1, 2]);

    let mut later = records();
    later.records.users.push(user("kim", &["crew"]));
    let report = cluster.ask(0, later).expect("valid records");
    assert_eq!((report.users.created, notice_codes(&report, "kim")), (1, vec!["group_deleted"]));
    let namesake = UserRecord { profile: json!({ "email": "other@example.org" }), ..user("kim", &[]) };
    assert!(cluster.ask(0, import(&[], vec![namesake], Vec::new())).is_err());
}

#[test]
fn later_export_names_users_who_are_disabled_only_in_the_source() {
    let mut cluster = cluster(1);
    let export = |disabled: [bool; 3]| {
        let users = ["eva", "ben", "kim"].into_iter().zip(disabled);
        import(&[], users.map(|(name, disabled)| UserRecord { disabled, ..user(name, &[]) }).collect(), Vec::new())
    };
    cluster.ask(0, export([false, true, false])).expect("valid records");
    let report = plan(&cluster, &export([true, true, false]));
    assert_eq!(
        (notice_codes(&report, "eva"), report.notices.len(), report.has_changes),
        (vec!["still_enabled"], 1, false)
    );
}

#[test]
fn plan_suggests_a_link_only_for_an_enabled_user_without_a_password() {
    let bare = |name: &str, disabled| UserRecord {
        name: name.to_owned(),
        profile: json!({}),
        disabled,
        ..UserRecord::default()
    };
    let report = plan(&cluster(1), &import(&[], vec![bare("eva", false), bare("ben", true)], Vec::new()));
    assert_eq!((notice_codes(&report, "eva"), notice_codes(&report, "ben")), (vec!["no_password"], vec!["disabled"]));
}

#[test]
fn verified_address_that_is_shared_within_a_batch_has_a_notice() {
    let twin =
        UserRecord { profile: json!({ "email": "EVA@example.org", "email_verified": true }), ..user("ben", &[]) };
    let report = plan(&cluster(1), &import(&[], vec![user("eva", &[]), twin, user("kim", &[])], Vec::new()));
    assert_eq!((notice_codes(&report, "ben"), report.notices.len()), (vec!["shared_email"], 1));
}

#[test]
fn shared_claim_has_a_notice_only_while_it_is_a_name_id() {
    let with_id = |name: &str, id: &str| UserRecord { profile: json!({ "claims": { "id": id } }), ..user(name, &[]) };
    let mut cluster = saml::cluster(1);
    saml::add_saml_app(&mut cluster, 0, "crm");
    cluster.ask(0, import(&[], vec![with_id("eva", "e1")], Vec::new())).expect("a valid import");
    let users = vec![with_id("eva", "e1"), with_id("ben", "E1"), with_id("kim", "e2"), with_id("max", "e2")];
    let later = import(&[], users, Vec::new());
    for (source, expected) in [("claim:id", vec!["ben", "max"]), ("username", Vec::new())] {
        cluster.ask(0, saml::set_name_id(source)).expect("a valid edit");
        let report = plan(&cluster, &later);
        let shared = report.notices.iter().filter(|it| it.consequence.code() == "shared_name_id");
        assert_eq!(Vec::from_iter(shared.map(|it| it.name.as_str())), expected);
    }
}

#[test]
fn denial_is_written_before_its_app_also_for_a_user_of_an_earlier_import() {
    let mut cluster = cluster(1);
    cluster.ask(0, import(&[], vec![user("eva", &[])], Vec::new())).expect("a valid record");
    let denied = |name: &str| UserRecord {
        denied_apps: names(&["wiki"]),
        app_subjects: [("wiki".into(), format!("former-{name}"))].into(),
        ..user(name, &[])
    };
    let batch = |users, apps| Import {
        is_partial: true,
        ..with_options(import(&[], users, apps), |o| o.apps = name_mapping("wiki", "w"))
    };
    cluster.ask(0, batch(vec![denied("eva"), denied("ben"), user("kim", &[])], Vec::new())).expect("valid records");
    cluster.ask(0, batch(Vec::new(), vec![app("wiki", None)])).expect("a valid record");
    let view = cluster.view(0);
    assert_eq!(["eva", "ben", "kim"].map(|name| view.may_use(name, "w").is_ok()), [false, false, true]);
    let former = view.user("eva").and_then(|eva| view.former_subjects("eva", eva.sub)).expect("she has one");
    assert_eq!(former.by_app["w"], "former-eva");
}

#[test]
fn concurrent_imports_of_one_source_create_the_same_user() {
    let mut cluster = cluster(2);
    cluster.set_partitioned(0, 1, true);
    for place in [0, 1] {
        let eva = UserRecord { totp: totp("SHA1"), denied_apps: names(&["wiki"]), ..user("eva", &["crew"]) };
        cluster.ask(place, import(&["crew"], vec![eva], vec![app("wiki", None)])).expect("valid records");
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(20_000);
    let view = cluster.view(0);
    assert!(view.is_member("eva", "crew") && view.totp_secret("eva").is_some() && view.passwords("eva").len() == 1);
    assert!(matches!(view.may_use("eva", "wiki"), Err(DenialReason::Denied { .. })));
}

#[test]
fn app_without_a_usable_secret_is_imported_with_a_notice() {
    let mut cluster = cluster(1);
    let text = |text: &str| Some(text.to_owned().into());
    let apps = vec![
        app("plain", None),
        AppRecord { secret: None, secret_hash: text(HASH), ..app("hashed", None) },
        AppRecord { secret: None, secret_hash: text(&format!("{{SHA256}}{}=", "A".repeat(43))), ..app("sha", None) },
        AppRecord { secret: text("short"), ..app("short", None) },
        AppRecord { secret: None, secret_hash: text("$unknown$"), ..app("unknown", None) },
        AppRecord { secret: None, ..app("missing", None) },
    ];
    let report = cluster.ask(0, import(&[], Vec::new(), apps)).expect("valid records");
    assert!(report.notices.iter().map(|notice| &notice.name).eq(["short", "unknown", "missing"]));
    assert_eq!(cluster.view(0).client_secret("sha").map(|secret| secret.current), Some([0; 32]));
    assert!(
        cluster.view(0).imported_secret("hashed").is_some() && cluster.view(0).get::<Client>("missing").is_some()
    );
}

#[test]
fn batches_and_shared_addresses_have_limits() {
    let shared =
        |number| UserRecord { profile: json!({ "email": "all@example.org" }), ..user(&format!("u{number}"), &[]) };
    let users = |count: usize| import(&[], (0..count).map(shared).collect(), Vec::new());
    let mut cluster = cluster(1);
    assert!(cluster.ask(0, users(MAX_IMPORT_BATCH + 1)).is_err());
    assert_eq!(plan(&cluster, &users(MAX_IMPORT_BATCH)).users.created, MAX_IMPORT_BATCH);
    for (count, errors) in [(MAX_IMPORT_SHARED_EMAIL, 0), (MAX_IMPORT_SHARED_EMAIL + 1, 1)] {
        let Import { options, records, .. } = users(count);
        let mut consistency = ConsistencyChecker::new(&options);
        consistency.add(&records);
        assert_eq!(consistency.finish(true).len(), errors);
    }
}

#[test]
fn recreated_app_and_group_belong_only_to_the_source_that_created_them_again() {
    let mut cluster = cluster(2);
    let from = |source: &str, users| {
        with_options(import(&["crew"], users, vec![app("wiki", None)]), |o| o.source = source.into())
    };
    cluster.ask(0, from("first", Vec::new())).expect("valid records");
    cluster.ask(0, DeleteClient { id: "wiki".into() }).expect("it exists");
    cluster.ask(0, DeleteGroup { name: "crew".into() }).expect("it exists");
    cluster.ask(0, from("second", Vec::new())).expect("valid records");
    for (name, is_owner) in [("first", false), ("second", true)] {
        let subject = format!("former-{name}");
        let record = UserRecord { app_subjects: [("wiki".into(), subject.clone())].into(), ..user(name, &["crew"]) };
        cluster.ask(0, from(name, vec![record])).expect("valid records");
        assert_eq!(
            [cluster.view(0).is_member(name, "crew"), cluster.view(0).subject_ownership(&subject).is_some()],
            [is_owner; 2]
        );
    }
}

#[test]
fn new_wildcard_does_not_cover_the_host_of_a_skipped_or_deleted_app() {
    let site = |id: &str, host: &str| AppRecord {
        client_id: id.into(),
        profile: json!({ "client_name": id, "protect": true, "origins": [format!("https://{host}")] }),
        wildcard_app: (id != "all").then(|| "all".into()),
        ..AppRecord::default()
    };
    let skipping = |skipped: &[&str]| {
        let mut apps = Vec::from(["kept", "deleted", "skipped"].map(|id| site(id, &format!("{id}.lab.example"))));
        apps.extend([site("issuer", "issuer.example"), site("all", "*.lab.example")]);
        with_options(import(&[], Vec::new(), apps), |options| options.apps.skip = names(skipped))
    };
    let mut cluster = cluster(1);
    let report = cluster.ask(0, skipping(&["issuer", "skipped", "all"])).expect("valid records");
    assert_eq!(report.apps.created, 2);
    cluster.ask(0, DeleteClient { id: "deleted".into() }).expect("it exists");

    let report = cluster.ask(0, skipping(&["issuer", "skipped"])).expect("valid records");
    assert_eq!(notice_codes(&report, "closed.skipped"), ["host_closed"]);
    let view = cluster.view(0);
    for (host, is_open) in [("kept", true), ("other", true), ("deleted", false), ("skipped", false)] {
        let origin = SiteOrigin::new("https", &format!("{host}.lab.example")).expect("an origin");
        assert_eq!(view.may_use(USER, view.app_at_site(&origin).expect("an app")).is_ok(), is_open, "{host}");
    }

    // The skipped app can still be imported, once its substitute is deleted.
    assert_eq!(plan(&cluster, &skipping(&["issuer"])).errors.len(), 1);
    cluster.ask(0, DeleteClient { id: "closed.skipped".into() }).expect("it exists");
    assert!(!plan(&cluster, &skipping(&["issuer", "skipped"])).has_changes);
    assert_eq!(cluster.ask(0, skipping(&["issuer"])).expect("valid records").apps.created, 1);

    // An app cannot take a host from a wildcard that its files do not contain.
    for (host, errors) in [
        ("new.lab.example", 1),
        ("new.lab.example:8443", 1),
        ("new.lab.example/", 1),
        ("new.LAB.example", 1),
        ("*.lab.example:8443", 1),
        ("*.new.lab.example", 0),
        ("new.example", 0),
    ] {
        let app = AppRecord { wildcard_app: None, ..site("new", host) };
        assert_eq!(plan(&cluster, &import(&[], Vec::new(), vec![app])).errors.len(), errors, "{host}");
    }
}

#[test]
fn plan_warns_of_a_host_that_an_existing_app_has_on_another_port() {
    let site = |id: &str, host: &str| {
        let profile = json!({ "client_name": id, "protect": true, "origins": [format!("https://{host}")] });
        import(&[], Vec::new(), vec![AppRecord { client_id: id.into(), profile, ..AppRecord::default() }])
    };
    let mut cluster = cluster(1);
    cluster.ask(0, site("old", "nas.example:8443")).expect("valid records");
    for host in ["nas.example", "NAS.example/"] {
        assert_eq!(notice_codes(&plan(&cluster, &site("new", host)), "new"), ["host_shared"], "{host}");
    }
    assert!(notice_codes(&plan(&cluster, &site("new", "cam.example")), "new").is_empty());

    cluster.ask(0, DeleteClient { id: "old".into() }).expect("it exists");
    assert!(notice_codes(&plan(&cluster, &site("new", "nas.example")), "new").is_empty());
}

#[test]
fn scope_is_imported_with_its_claims_unless_it_exists() {
    let scope = |name: &str, claim: &str| {
        let mut import = import(&[], Vec::new(), Vec::new());
        import.records.scopes.push((name.into(), String::new()));
        import.records.scope_claims.insert(name.into(), json!({ claim: { "source": "groups", "claim": claim } }));
        import
    };
    let mut cluster = cluster(1);
    assert!(cluster.ask(0, scope("cloud", "email")).is_err());

    cluster.ask(0, scope("cloud", "teams")).expect("a valid scope");
    assert!(plan(&cluster, &scope("cloud", "teams")).notices.is_empty());
    let report = cluster.ask(0, scope("cloud", "roles")).expect("a valid scope");
    assert_eq!(notice_codes(&report, "cloud"), ["scope_claims_ignored"]);
    assert!(cluster.view(0).get::<Scope>("cloud").expect("a scope").claim_mappings.keys().eq(["teams"]));
}

#[test]
fn user_who_is_mapped_to_the_name_of_a_deleted_user_gets_a_new_sub() {
    let mut cluster = cluster(1);
    let mut former_subs = Vec::new();
    for listed in ["first", "second", "third"] {
        let records = import(&[], vec![user(listed, &[])], Vec::new());
        cluster.expect_ok(0, with_options(records, |options| options.users = name_mapping(listed, "eva")));
        let sub = cluster.view(0).user("eva").expect("she was imported").sub;
        assert!(!former_subs.contains(&sub), "{listed}");

        former_subs.push(sub);
        cluster.expect_ok(0, DeleteUser { name: "eva".into() });
    }
}
