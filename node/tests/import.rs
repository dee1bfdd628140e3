//! `symbolon import` and its routes: the plan, errors, interrupted and repeated imports, and the audit log.

use serde_json::{Value, json};
use symbolon_api::import::{ImportOptions, ImportReport, ImportedGroup, ImportedUser, Records};
use symbolon_core::config::MAX_IMPORT_BATCH;
use symbolon_server::http::{report_shared_emails, split_import};

use crate::common::solo::SingleNode;
use crate::common::{TestNode, WITH_RSA, path_in};

/// More users than fit into one batch.
const USER_COUNT: usize = MAX_IMPORT_BATCH + 10;

fn user(number: usize) -> ImportedUser {
    let (location, name) = (format!("row {number}"), format!("user{number}"));
    ImportedUser { location, name, groups: ["crew".to_owned()].into(), ..ImportedUser::default() }
}

fn records(users: impl Iterator<Item = ImportedUser>) -> Records {
    let groups = vec![ImportedGroup { name: "crew".into(), ..ImportedGroup::default() }];
    Records { groups, users: users.collect(), ..Records::default() }
}

fn options() -> ImportOptions {
    ImportOptions { source: "csv".into(), ..ImportOptions::default() }
}

#[test]
fn command_changes_nothing_until_the_file_is_valid_and_confirmed() {
    let solo = SingleNode::start("");
    let file = path_in(solo.dir.path(), "users.csv");
    let save = |rows: &str| std::fs::write(&file, format!("username,email,groups\n{rows}")).expect("a writable file");
    let import = |flags: &[&str]| {
        let output = solo.run(&[&["--json", "import", "csv", &file], flags].concat(), "");
        (output.status.code(), serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default())
    };
    let rows: String =
        (0..USER_COUNT).map(|number| format!("user{number},user{number}@example.org,crew\n")).collect();
    save(&format!("{rows}Alice,ada@example.org,crew\n"));
    let (code, report) = import(&["--yes"]);
    assert_eq!((code, report["errors"].as_array().map(Vec::len)), (Some(1), Some(1)), "{report}");
    assert_eq!(import(&[]).0, Some(2));
    let (code, plan) = import(&["--plan", "--map-user", "alice=ada"]);
    assert_eq!(
        (code, &plan["users"]["created"], &plan["imported"]),
        (Some(0), &json!(USER_COUNT + 1), &json!(false))
    );
    solo.run_failing(&["user", "show", "user0"]);

    let (code, report) = import(&["--yes", "--map-user", "alice=ada"]);
    assert_eq!((code, &report["imported"]), (Some(0), &json!(true)), "{report}");
    assert_eq!(solo.run_json(&["user", "show", "ada"], "")["groups"], json!(["crew"]));
    let (code, again) = import(&["--yes"]);
    assert_eq!((code, &again["users"]["already_imported"]), (Some(0), &json!(USER_COUNT + 1)), "{again}");
    assert_eq!(again["imported"], false);

    let sparse = std::fs::File::create(&file).expect("a writable file");
    sparse.set_len(symbolon_import::MAX_BYTES as u64 + 1).expect("a sparse file");
    assert!(solo.run_failing(&["import", "csv", &file, "--plan"]).contains("512 MiB"));
}

#[test]
fn import_that_could_grant_more_than_its_source_needs_confirmation() {
    let solo = SingleNode::start("");
    let cases = [
        ("csv", "ada", "username,Terminated\nada,yes\n", "ignored-columns"),
        ("csv", "tom", "username,password\ntom,X03MO1qnZdYdgyfeuILPmQ==\n", "plain-passwords"),
        ("ldif", "eva", "dn: uid=eva\nuid: eva\nshadowExpire: 90000\n", "ignored-expiry"),
    ];
    for (format, user, text, effect) in cases {
        let refused = solo.run(&["import", format, "-", "--yes"], text);
        let printed = String::from_utf8_lossy(&refused.stdout) + String::from_utf8_lossy(&refused.stderr);
        assert!(!refused.status.success() && printed.contains(&format!("--confirm {effect}")), "{printed}");
        solo.run_failing(&["user", "show", user]);

        solo.run_json(&["import", format, "-", "--yes", "--confirm", effect], text);
        solo.run_json(&["user", "show", user], "");
    }

    let disabled = "username,status\nada,disabled\n";
    assert!(!solo.run(&["import", "csv", "-", "--yes"], disabled).status.success());
    solo.run_json(&["import", "csv", "-", "--yes", "--confirm", "still-enabled"], disabled);
}

#[test]
fn update_that_replaces_a_verified_address_needs_confirmation() {
    let solo = SingleNode::start("");
    solo.run_json(&["user", "set", "bob", "email=old@example.org", "email_verified=true"], "");
    let (update, rows) = (["import", "csv", "-", "--update", "--yes"], "username,email\nbob,new@example.org\n");
    let address = || solo.run_json(&["user", "show", "bob"], "")["email"].take();

    assert!(!solo.run(&update, rows).status.success());
    assert_eq!(address(), "old@example.org");
    solo.run_json(&[&update[..], &["--confirm", "unverified-address"]].concat(), rows);
    assert_eq!(address(), "new@example.org");
}

#[test]
fn dash_reads_one_file_from_standard_input() {
    let solo = SingleNode::start("");
    assert_eq!(solo.run(&["import", "csv", "-", "-", "--yes"], "").status.code(), Some(2));
    assert!(solo.run_failing(&["import", "csv", "-", "--yes"]).contains("standard input"));

    solo.run_json(&["import", "csv", "-", "--yes"], "username,groups\nada,crew\n");
    assert_eq!(solo.run_json(&["user", "show", "ada"], "")["groups"], json!(["crew"]));
}

#[test]
fn directory_addresses_reach_saml_apps_only_if_they_are_trusted() {
    let solo = SingleNode::start("");
    let saml = ["saml_entity_id=sp", "saml_acs_urls=https://sp.example/acs", "saml_name_id=email"];
    solo.run_json(&[&["app", "add", "crm"][..], &saml].concat(), "");
    let file = path_in(solo.dir.path(), "users.ldif");
    for (user, flags, reason) in [("ada", &[][..], json!("no_name_id")), ("zoe", &["--trust-email"], Value::Null)] {
        std::fs::write(&file, format!("dn: uid={user}\nuid: {user}\nmail: {user}@example.org\n"))
            .expect("a writable file");
        let plan = solo.run_json(&[&["import", "ldif", &file, "--yes"], flags].concat(), "");
        assert_eq!(plan["notes"].to_string().contains("unverified"), flags.is_empty(), "{plan}");
        let why = solo.run(&["--json", "why", user, "crm"], "");
        let verdict: Value = serde_json::from_slice(&why.stdout).expect("JSON");
        assert_eq!((why.status.success(), &verdict["reason"]), (reason.is_null(), &reason));
    }
}

#[test]
fn second_keycloak_realm_is_refused_unless_it_is_merged() {
    let solo = SingleNode::start(WITH_RSA);
    let import = |realm: &str, flags: &[&str]| {
        let file = path_in(solo.dir.path(), "realm.json");
        let app = json!({ "clientId": format!("{realm}-app"), "redirectUris": ["https://app.example/callback"] });
        let user = json!({ "id": format!("{realm}-id"), "username": format!("{realm}-user"), "enabled": true });
        let export = json!({ "realm": realm, "enabled": true, "clients": [app], "users": [user] });
        std::fs::write(&file, export.to_string()).expect("a writable file");
        let output = solo.run(&[&["--json", "import", "keycloak", &file, "--yes"], flags].concat(), "");
        let plan: Value = serde_json::from_slice(&output.stdout).expect("a plan");
        assert_eq!(plan["imported"], output.status.success(), "{plan}");
        plan
    };
    assert_eq!(import("first", &["--no-realm-urls"])["imported"], true);
    assert_eq!(import("second", &[])["errors"][0]["location"], "realms first, second");
    assert_eq!(import("first", &[])["realm_urls"], "first");
    assert_eq!(import("second", &["--no-realm-urls"])["imported"], false);
    solo.run_failing(&["user", "show", "second-user"]);

    // The first realm's app would admit the users of the second.
    let file = path_in(solo.dir.path(), "realm.json");
    assert!(solo.run_failing(&["import", "keycloak", &file, "--yes", "--merge-realms"]).contains("first-app"));
    solo.run_json(&["app", "set", "first-app", "for=staff"], "");

    assert_eq!(import("second", &["--merge-realms", "--no-realm-urls"])["users"]["created"], 1);
    let may_use = |user: &str| solo.run(&["why", user, "second-app"], "").status.success();
    assert_eq!(["first-user", "second-user"].map(may_use), [false, true]);
    assert_eq!(import("second", &[])["realm_urls"], "second");
}

#[tokio::test]
async fn interrupted_import_completes_after_a_restart_and_every_user_is_in_the_audit_log() {
    let eva =
        ImportedUser { name: "eva".into(), password: Some("a plain password".to_owned().into()), ..user(USER_COUNT) };
    let batches = split_import(records((0..USER_COUNT).map(user).chain([eva])), &options()).expect("valid records");
    let send = async |world: &TestNode, path: &str, batch: usize| {
        world.json("POST", path, Some(json!(batches[batch]))).await
    };
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    assert_eq!(send(&world, "/api/admin/import/plan", 1).await.expect(200).json()["errors"], json!([]));
    send(&world, "/api/admin/import", 1).await.expect_error(400, "invalid");
    send(&world, "/api/admin/import", 0).await.expect(200);

    let world = TestNode::start_in(world.stop().await, &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    world.login("alice", "alice123").await.expect(200);
    for (batch, created) in [(0, 0), (1, 12), (1, 0)] {
        let report = send(&world, "/api/admin/import", batch).await.expect(200).json();
        assert_eq!((&report["users"]["created"], &report["changed"]), (&json!(created), &json!(created > 0)));
    }
    for name in ["user200", "user99"] {
        let log = world.json("GET", &format!("/api/admin/audit?subject={name}"), None).await.expect(200).json();
        assert!(
            log["lines"].as_array().is_some_and(|lines| lines.len() == 1 && lines[0]["action"] == "import"),
            "{log}"
        );
    }
    world.login("eva", "a plain password").await.expect(200);
    send(&world, "/api/admin/import/plan", 0).await.expect_error(403, "not_an_admin");
}

#[test]
fn users_who_share_an_email_address_have_one_notice_each_even_in_different_batches() {
    let with_email = |number| {
        let email = match number {
            0 => "Shared@example.org".to_owned(),
            99 => "shared@example.org".to_owned(),
            2 => "user1@example.org".to_owned(),
            _ => format!("user{number}@example.org"),
        };
        ImportedUser { profile: [("email".to_owned(), json!(email))].into_iter().collect(), ..user(number) }
    };
    let options = ImportOptions { skip_users: ["user2".to_owned()].into(), ..options() };
    let batches = split_import(records((0..=USER_COUNT).map(with_email)), &options).expect("valid records");
    let mut report = ImportReport::default();
    report_shared_emails(&batches, &mut report);
    assert!(report.notices.is_empty(), "a repeated import creates no users");
    report.users.created = USER_COUNT;
    for _ in 0..2 {
        report_shared_emails(&batches, &mut report);
        let found = Vec::from_iter(report.notices.iter().map(|notice| format!("{} {}", notice.code, notice.name)));
        assert_eq!(found, ["shared_email user0", "shared_email user99"]);
    }
}

#[test]
fn users_of_a_large_import_are_sorted_across_batches() {
    let batches = split_import(records((0..USER_COUNT).rev().map(user)), &options()).expect("valid records");
    assert!(batches.iter().flat_map(|batch| &batch.records.users).is_sorted_by_key(|user| &user.name));
}

#[test]
fn skipped_user_may_have_an_invalid_row_and_their_denials_are_reported() {
    let solo = SingleNode::start("");
    let rows = "username,status\nada,active\nbob,unknown\n";
    let report = solo.run_json(&["import", "csv", "-", "--yes", "--skip-user", "bob"], rows);
    assert_eq!([&report["users"]["created"], &report["users"]["skipped"]], [&json!(1); 2]);

    let file = path_in(solo.dir.path(), "configuration.yml");
    let configuration = "totp: {disable: true}\nwebauthn: {disable: true}\naccess_control:\n  \
        default_policy: one_factor\n  rules: [{domain: cam.example.org, policy: deny, subject: 'user:ada'}]\n";
    std::fs::write(&file, configuration).expect("a writable file");
    let users = "users:\n  ada: {displayname: Ada}\n";
    let plan = solo.run_json(&["import", "authelia", "-", &file, "--plan", "--skip-user", "ada"], users);
    assert!(plan["notes"].to_string().contains("app deny"), "{plan}");
}

#[test]
fn batches_respect_the_limits_and_duplicates_between_them_are_found() {
    let count = |users: Vec<ImportedUser>| split_import(records(users.into_iter()), &options()).map(|all| all.len());
    let plain = |number| ImportedUser { password: Some("secret".to_owned().into()), ..user(number) };
    let large = |number, bytes| ImportedUser { needs_link: Some("x".repeat(bytes)), ..user(number) };
    assert_eq!(count((0..10).map(plain).collect()), Ok(1));
    assert_eq!(count((0..11).map(plain).collect()), Ok(2));
    assert_eq!(count(vec![large(0, 600 << 10), large(1, 600 << 10)]), Ok(2));
    let duplicate = ImportedUser { name: "USER0".into(), ..user(USER_COUNT) };
    for (users, row) in
        [(vec![large(0, 1 << 20)], 0), ((0..USER_COUNT).map(user).chain([duplicate]).collect(), USER_COUNT)]
    {
        let errors = count(users).expect_err("an invalid import");
        assert!(errors.iter().map(|error| &error.location).eq([&format!("row {row}")]), "{errors:?}");
    }
}

#[test]
fn keycloak_repair_replaces_copied_claims_once() {
    let solo = SingleNode::start(WITH_RSA);
    let file = path_in(solo.dir.path(), "realm.json");
    let config = json!({ "claim.name": "team", "user.attribute": "unit", "id.token.claim": "true" });
    let mapper = json!({ "protocolMapper": "oidc-usermodel-attribute-mapper", "config": config });
    let export = json!({
        "realm": "acme", "enabled": true, "clients": [{ "clientId": "wiki", "protocolMappers": [mapper] }],
        "users": [{ "id": "1", "username": "eva", "enabled": true, "attributes": { "unit": ["a"] } }],
    });
    std::fs::write(&file, export.to_string()).expect("a writable file");
    let repair = |flag: &str| solo.run_json(&["import", "keycloak", &file, "--repair", flag], "");
    let run = |line: &str| solo.run_json(&Vec::from_iter(line.split(' ')), "");
    solo.run_failing(&["import", "keycloak", &file, "--repair", "--yes"]);
    assert_eq!(solo.run_json(&["import", "keycloak", &file, "--yes"], "")["verdicts"][0]["client_id"], "wiki");
    assert_eq!(repair("--yes")["has_changes"], false);

    // The state after an import without mappings, and a later edit of the claim.
    run("client set wiki claim_mappings=null mapped_claims_only=null id_token_claims=true access_token_claims=true");
    run("user set eva attributes=null claims.team=b");
    assert_eq!(repair("--plan")["repairs"].as_array().map(Vec::len), Some(3));
    assert_eq!(repair("--yes")["imported"], true);
    let eva = run("user show eva");
    assert_eq!((&eva["attributes"], &eva["claims"]["team"]), (&json!({ "unit": ["b"] }), &Value::Null));
    assert_eq!(run("client show wiki")["claim_mappings"]["team"]["from"], "unit");

    run("user set eva attributes=null");
    run("client set wiki claim_mappings.team=null");
    assert_eq!(repair("--yes")["has_changes"], false);
}

#[test]
fn large_group_is_listed_in_order_and_deleted_in_batches() {
    let solo = SingleNode::start("");
    let file = path_in(solo.dir.path(), "users.csv");
    let mut names = Vec::from_iter((0..510).map(|number| format!("user{number}")));
    std::fs::write(&file, format!("username,groups\n{},crew\n", names.join(",crew\n"))).expect("a writable file");
    let run = |args: &[&str]| assert!(solo.run(args, "").status.success(), "{args:?}");
    let members = || solo.run_json(&["group", "show", "crew"], "")["members"].take();
    run(&["import", "csv", &file, "--yes"]);
    run(&["group", "set", "crew", "protected=true"]);
    solo.run_failing(&["group", "delete", "crew"]);
    names.sort();
    assert_eq!(members(), json!(names));

    run(&["group", "set", "crew", "protected=false"]);
    run(&["group", "delete", "crew"]);
    for (user, action) in [("user0", "edit_group"), ("user99", "delete_group")] {
        let entries = solo.run(&["--json", "audit", "--subject", user], "").stdout;
        assert!(String::from_utf8_lossy(&entries).contains(action), "{user}");
    }
    run(&["group", "add", "crew"]);
    assert_eq!(members(), json!([]));
}

#[test]
fn apply_deletes_a_large_group_in_batches_only_with_overwrite() {
    let solo = SingleNode::start("");
    let (file, dir) = (path_in(solo.dir.path(), "users.csv"), path_in(solo.dir.path(), "configuration"));
    let names = Vec::from_iter((0..510).map(|number| format!("user{number}")));
    std::fs::write(&file, format!("username,groups\n{},crew\n", names.join(",crew\n"))).expect("a writable file");
    std::fs::create_dir(&dir).expect("a new directory");
    let run = |args: &[&str]| assert!(solo.run(args, "").status.success(), "{args:?}");
    let apply = |text: &str, flags: &[&str]| {
        std::fs::write(format!("{dir}/groups.toml"), text).expect("a writable file");
        run(&[&["apply", &dir, "--name", "main", "--yes", "--allow-mass-removal"], flags].concat());
    };
    run(&["import", "csv", &file, "--yes"]);
    apply("[groups.crew]", &["--adopt"]);
    apply("[groups.first]", &["--delete"]);
    assert_eq!(solo.run_json(&["group", "show", "crew"], "")["members"].as_array().map(Vec::len), Some(names.len()));

    apply("[groups.second]", &["--delete", "--overwrite"]);
    solo.run_failing(&["group", "show", "crew"]);
    let entries = solo.run(&["--json", "audit", "--subject", "user0"], "").stdout;
    assert!(String::from_utf8_lossy(&entries).contains("edit_group"));
}

#[test]
fn skipped_app_is_closed_if_a_wildcard_covers_its_host() {
    let solo = SingleNode::start("");
    let file = path_in(solo.dir.path(), "configuration.yml");
    let configuration = "totp: {disable: true}\nwebauthn: {disable: true}\naccess_control:\n  rules: [\
        {domain: [cam.example.org, cam.example.net], policy: deny}, {domain: '*.example.org', policy: one_factor}]\n";
    std::fs::write(&file, configuration).expect("a writable file");

    let users = "users:\n  ada: {displayname: Ada}\n";
    for (app, is_covered) in [("cam.example.org", true), ("cam.example.net", false)] {
        let plan = solo.run_json(&["import", "authelia", "-", &file, "--plan", "--skip-app", app], users);
        assert_eq!(plan.to_string().contains("host_closed"), is_covered, "{plan}");
    }
}

#[test]
fn authelia_import_stores_bypass_entries_and_scope_claims() {
    let solo = SingleNode::start("");
    let file = path_in(solo.dir.path(), "configuration.yml");
    let rule =
        json!({ "domain": "a.example.org", "policy": "bypass", "methods": "POST", "resources": r"^/hook/?(\?.*)?$" });
    let configuration = json!({
        "totp": { "disable": true },
        "webauthn": { "disable": true },
        "access_control": { "default_policy": "one_factor", "rules": [rule] },
        "identity_providers": { "oidc": {
            "scopes": { "cloud": { "claims": ["teams"] } },
            "claims_policies": { "cloud": { "custom_claims": { "teams": { "attribute": "groups" } } } },
            "clients": [{ "client_id": "cloud", "scopes": ["cloud"], "claims_policy": "cloud" }],
        } },
    });
    std::fs::write(&file, configuration.to_string()).expect("a writable file");
    let identifiers = path_in(solo.dir.path(), "identifiers.yml");
    std::fs::write(&identifiers, "identifiers: []").expect("a writable file");

    let command = ["import", "authelia", "-", &file, &identifiers, "--yes", "--skip-app", "cloud"];
    solo.run_json(&command, "users:\n  ada: {displayname: Ada}\n");
    assert_eq!(solo.run_json(&["client", "show", "a.example.org"], "")["bypass"], json!(["POST /hook,/hook/$"]));
    assert!(solo.run_json(&["scope", "show", "cloud"], "").to_string().contains("teams"));
}
