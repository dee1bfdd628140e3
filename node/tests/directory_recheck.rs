//! Rechecks of directory users against a real slapd, and connections to it without TLS.

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::login::DirectoryAccount;
use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use symbolon_server::directory::Ldap;

use crate::common::slapd::{self, Slapd};
use crate::common::wait::wait_until;
use crate::common::{TestNode, free_address, init_node_dir, path_in, symbolon};

const BASE: &str = "dc=example,dc=org";
const LOCKED: &str = "pwdAccountLockedTime: 000001010000Z\n";
/// The node binds as an ordinary entry, to which size limits and access rules apply.
const BIND_ACCOUNT_LDIF: &str = "dn: uid=node,dc=example,dc=org\nobjectClass: account\nobjectClass: simpleSecurityObject\n\
                    uid: node\nuserPassword: reader\n\n";

fn uuid(number: usize) -> String {
    format!("00000000-0000-4000-8000-{number:012}")
}

fn user_ldif(number: usize, more: &str) -> String {
    format!(
        "dn: uid=u{number},{BASE}\nobjectClass: inetOrgPerson\nuid: u{number}\ncn: U\nsn: U\nuserPassword: secret\n\
         entryUUID: {}\n{more}\n",
        uuid(number)
    )
}

fn group_ldif(name: &str, members: &[&str]) -> String {
    let members: String = members.iter().map(|member| format!("member: {member},{BASE}\n")).collect();
    format!("dn: cn={name},{BASE}\nobjectClass: groupOfNames\ncn: {name}\n{members}\n")
}

/// The bind account, these users, and the group `it` with u0 and u1.
fn entries(users: &[usize]) -> String {
    let users: String = users.iter().map(|number| user_ldif(*number, "")).collect();
    format!("{BIND_ACCOUNT_LDIF}{users}{}", group_ldif("it", &["uid=u0", "uid=u1"]))
}

/// Starts slapd and a node whose administrator is signed in. `more` continues the section `directory`.
async fn start(entries: &str, more: &str) -> (Slapd, TestNode) {
    let dir = init_node_dir();
    let slapd = Slapd::start(&dir.path().join("node/tls"), "", entries);
    let file = dir.path().join("node/symbolon.toml");
    let text = std::fs::read_to_string(&file).expect("init wrote it");
    let section = format!(
        "[directory]\nurls = [\"ldaps://{}\", \"{}\"]\nca = \"tls/ca.pem\"\npeople = \"{BASE}\"\n\
         bind_dn = \"uid=node,{BASE}\"\npassword = \"reader\"\n{more}",
        free_address(),
        slapd.ldaps
    );
    std::fs::write(&file, format!("{text}\n{section}\n")).expect("a writable file");
    let world = TestNode::start_in(dir, &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    world.login("alice", "alice123").await.expect(200);
    (slapd, world)
}

/// Signs a directory user in, and returns the session cookie.
async fn sign_in(world: &TestNode, number: usize) -> String {
    let body = json!({ "username": format!("u{number}"), "password": "secret" });
    let request = Request::post("/api/auth/login").header("content-type", "application/json");
    let answer = world.send(request.body(Full::from(body.to_string())).expect("a request")).await.expect(200);
    answer.cookie()
}

/// The groups of each session's user, or `null` if the session has ended.
async fn session_groups(world: &TestNode, cookies: &[String]) -> Value {
    let mut all = Vec::new();
    for cookie in cookies {
        let request = Request::get("/api/auth/session").header("cookie", cookie);
        all.push(world.send(request.body(Full::default()).expect("a request")).await.json()["groups"].clone());
    }
    json!(all)
}

async fn recheck(world: &TestNode, accept_missing: usize) -> Value {
    let body = json!({ "accept_missing": accept_missing });
    world.json("POST", "/api/admin/directory/recheck", Some(body)).await.expect(200).json()
}

async fn alarms(world: &TestNode) -> Vec<String> {
    let ready = world.get("/readyz").await.expect(200).json();
    let names = ready["alarms"].as_array().expect("alarms").iter().filter_map(|alarm| alarm["name"].as_str());
    names.filter(|name| name.starts_with("directory_")).map(str::to_owned).collect()
}

const GROUP_MAPPING_CONFIG: &str = "recheck_interval_s = 0\ngroups = [\"CN=IT, DC=Example, DC=org = crew\"]";

#[tokio::test]
async fn users_who_are_removed_locked_or_filtered_out_lose_access_until_they_sign_in_again() {
    if !slapd::is_available() {
        return;
    }
    let filter = "filter = \"(&(objectClass=person)(!(employeeType=former)))\"";
    let (mut slapd, world) = start(&entries(&[0, 1, 2]), &format!("{GROUP_MAPPING_CONFIG}\n{filter}")).await;
    let other = sign_in(&world, 1).await;
    for entry in [String::new(), user_ldif(0, LOCKED), user_ldif(0, "employeeType: former\n")] {
        let cookies = [sign_in(&world, 0).await, other.clone()];
        assert_eq!(session_groups(&world, &cookies).await, json!([["crew"], ["crew"]]));
        slapd.replace_entries(&(entries(&[1, 2]) + &entry));
        assert_eq!(recheck(&world, 0).await["revoked"], 1, "{entry}");
        assert_eq!(session_groups(&world, &cookies).await, json!([null, ["crew"]]), "{entry}");
        let kept = world.admin_get("users/u0").await;
        assert_eq!((&kept["groups"], &kept["disabled"]), (&json!([]), &json!(false)));
        let again = recheck(&world, 0).await;
        assert_eq!([&again["checked"], &again["revoked"], &again["updated"]], [1, 0, 0]);
        slapd.replace_entries(&entries(&[0, 1, 2]));
        assert_eq!(recheck(&world, 0).await["updated"], 1);
        assert_eq!(session_groups(&world, &cookies).await, json!([null, ["crew"]]));
    }
    assert!(alarms(&world).await.is_empty());
}

#[tokio::test]
async fn failures_and_partial_answers_sign_no_one_out() {
    if !slapd::is_available() {
        return;
    }
    let all = entries(&[0, 1, 2]);
    let (mut slapd, world) = start(&all, GROUP_MAPPING_CONFIG).await;
    let cookies = [sign_in(&world, 0).await, sign_in(&world, 1).await, sign_in(&world, 2).await];
    let unchanged = json!([["crew"], ["crew"], []]);
    let hide = |what: &str| format!("access to {what} by * none\naccess to * by * read");
    let (failed, missing) = (&["directory_recheck_failed"][..], &["directory_users_missing"][..]);
    let cases = [
        (all.replace("userPassword: reader", "userPassword: other"), String::new(), failed),
        (all.clone(), "sizelimit 1".to_owned(), &[][..]),
        (all.clone(), hide("filter=(|(uid=u0)(uid=u1))"), missing),
        (all.clone(), hide("attrs=entryUUID"), missing),
        (all.clone(), hide("attrs=member"), &["directory_memberships_missing"][..]),
        (all.clone(), String::new(), &[][..]),
    ];
    for (entries, directives, expected) in cases {
        slapd.configure(&directives);
        slapd.replace_entries(&entries);
        let result = recheck(&world, 0).await;
        assert_eq!(alarms(&world).await, expected, "{directives}: {result}");
        assert_eq!(session_groups(&world, &cookies).await, unchanged, "{directives}: {result}");
    }
    slapd.stop();
    assert!(recheck(&world, 3).await["problem"].is_string());
    assert_eq!(session_groups(&world, &cookies).await, unchanged);

    // After a real mass removal, the operator confirms the number.
    slapd.replace_entries(&entries(&[2]));
    assert_eq!(recheck(&world, 1).await["stopped"], true);
    assert_eq!(recheck(&world, 2).await["revoked"], 2);
    assert_eq!(session_groups(&world, &cookies).await, json!([null, null, []]));
    assert_eq!(recheck(&world, 0).await["missing"], 0);
    assert!(alarms(&world).await.is_empty());
}

#[tokio::test]
async fn emptying_the_only_group_requires_confirmation() {
    if !slapd::is_available() {
        return;
    }
    let (mut slapd, world) = start(&entries(&[0, 1]), GROUP_MAPPING_CONFIG).await;
    let cookies = [sign_in(&world, 0).await, sign_in(&world, 1).await];
    slapd.replace_entries(&format!(
        "{BIND_ACCOUNT_LDIF}{}{}{}",
        user_ldif(0, ""),
        user_ldif(1, ""),
        group_ldif("it", &["uid=node"])
    ));
    assert_eq!(recheck(&world, 1).await["removals_deferred"], 2);
    assert_eq!(session_groups(&world, &cookies).await, json!([["crew"], ["crew"]]));
    assert_eq!(recheck(&world, 2).await["updated"], 2);
    assert_eq!(session_groups(&world, &cookies).await, json!([[], []]));
    assert!(alarms(&world).await.is_empty());
}

#[tokio::test]
async fn periodic_recheck_updates_groups_reports_missing_ones_and_revokes_access() {
    if !slapd::is_available() {
        return;
    }
    let (mut slapd, world) = start(&entries(&[0, 1, 2]), &GROUP_MAPPING_CONFIG.replace("_s = 0", "_s = 1")).await;
    let cookies = [sign_in(&world, 0).await, sign_in(&world, 1).await, sign_in(&world, 2).await];
    let users = user_ldif(1, "") + &user_ldif(2, "");
    let steps = [
        (
            format!("{BIND_ACCOUNT_LDIF}{users}{}", group_ldif("it", &["uid=u2"])),
            json!([null, [], ["crew"]]),
            &[][..],
        ),
        (format!("{BIND_ACCOUNT_LDIF}{users}"), json!([null, [], []]), &["directory_group_missing"][..]),
    ];
    for (entries, expected, expected_alarms) in steps {
        slapd.replace_entries(&entries);
        wait_until(&format!("the groups are {expected}"), async || {
            session_groups(&world, &cookies).await == expected && alarms(&world).await == expected_alarms
        })
        .await;
    }
}

#[tokio::test]
async fn survey_finds_the_same_groups_as_a_sign_in() {
    if !slapd::is_available() {
        return;
    }
    let more = [
        group_ldif("outer", &["CN=IT", "cn=cycle"]),
        group_ldif("cycle", &["cn=outer", "UID=U2"]),
        format!("dn: cn=unix,{BASE}\nobjectClass: posixGroup\ncn: unix\ngidNumber: 7\nmemberUid: u3\n\n"),
        format!("dn: cn=unique,{BASE}\nobjectClass: groupOfUniqueNames\ncn: unique\nuniqueMember: uid=u3,{BASE}\n\n"),
    ];
    let mapping = format!("groups = [\"cn=outer,{BASE} = crew\", \"cn=typo,{BASE} = other\", \"{BASE}\"]");
    let (_slapd, world) = start(&(entries(&[0, 1, 2, 3, 4]) + &more.concat()), &mapping).await;
    let ldap = Ldap::from_settings(&world.settings.directory).expect("valid files").expect("a directory");
    let mut survey = ldap.survey().expect("LDAP supports rechecks");
    let mut counts = Vec::new();
    for subjects in Vec::from_iter((0..5).map(uuid)).chunks(3) {
        let batch = survey.look_up(subjects).await.expect("an answer");
        for subject in subjects {
            let single = ldap.attest(DirectoryQuery::Person { subject: subject.clone() }).await;
            let Some(DirectoryResponse::Person { claims, .. }) = single else { panic!("{single:?}") };
            counts.push(claims["symbolon:groups"].as_array().expect("groups").len());
            assert_eq!(batch.accounts[subject], DirectoryAccount::Active(Some(claims)));
        }
    }
    assert_eq!(counts, [3, 3, 2, 2, 0]);
    assert_eq!(survey.finish().await, Ok(vec![format!("cn=typo,{BASE}")]));
}

#[tokio::test]
async fn groups_nested_across_search_bases_are_found() {
    if !slapd::is_available() {
        return;
    }
    let units =
        ["a", "b"].map(|unit| format!("dn: ou={unit},{BASE}\nobjectClass: organizationalUnit\nou: {unit}\n\n"));
    let chain =
        [("x", "a", "uid=u0"), ("y", "b", "cn=x,ou=a"), ("z", "a", "cn=y,ou=b")].map(|(name, unit, member)| {
            format!(
                "dn: cn={name},ou={unit},{BASE}\nobjectClass: groupOfNames\ncn: {name}\nmember: {member},{BASE}\n\n"
            )
        });
    let mapping = format!("recheck_interval_s = 0\ngroups = [\"ou=a,{BASE}\", \"ou=b,{BASE}\"]");
    let (_slapd, world) = start(&(entries(&[0, 1]) + &units.concat() + &chain.concat()), &mapping).await;
    let cookies = [sign_in(&world, 0).await, sign_in(&world, 1).await];
    assert_eq!(session_groups(&world, &cookies).await, json!([["x", "y", "z"], []]));

    let ldap = Ldap::from_settings(&world.settings.directory).expect("valid files").expect("a directory");
    let mut survey = ldap.survey().expect("LDAP supports rechecks");
    let batch = survey.look_up(&[uuid(0)]).await.expect("an answer");
    let single = ldap.attest(DirectoryQuery::Person { subject: uuid(0) }).await;
    let Some(DirectoryResponse::Person { claims, .. }) = single else { panic!("{single:?}") };
    assert_eq!(batch.accounts[&uuid(0)], DirectoryAccount::Active(Some(claims)));
}

#[tokio::test]
async fn server_without_tls_requires_the_plain_option() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let mut slapd = Slapd::start(&dir.path().join("node/tls"), "", BIND_ACCOUNT_LDIF);
    slapd.remove_tls();
    slapd.replace_entries(&entries(&[0]));
    let config = path_in(dir.path(), "node/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    let as_ldaps = slapd.ldap.replace("ldap:", "ldaps:");
    for (url, is_plain) in [(&slapd.ldap, false), (&as_ldaps, false), (&slapd.ldap, true)] {
        let section = format!("[directory]\nurls = [\"{url}\"]\npeople = \"{BASE}\"\nplain = {is_plain}");
        std::fs::write(&config, format!("{text}\n{section}\n")).expect("a writable file");
        let ldap = Ldap::from_settings(&crate::common::settings(dir.path(), &[]).directory)
            .expect("valid")
            .expect("a directory");
        match ldap.survey().expect("LDAP supports rechecks").look_up(&[uuid(0)]).await {
            Ok(batch) => assert!(is_plain && batch.accounts.len() == 1, "{url}"),
            Err(problem) => assert!(!is_plain && problem.contains("directory.plain"), "{url}: {problem}"),
        }
        let checked = symbolon(&["config", "check", "--config", &config]);
        assert!(checked.status.success(), "{checked:?}");
        assert_eq!(String::from_utf8_lossy(&checked.stdout).contains("warning: directory.plain"), is_plain);
    }
}
