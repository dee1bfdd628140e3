//! Kerberos sign-in and HBAC rules against a real slapd. A test acceptor replaces the GSSAPI library.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::admin::SetPolicies;
use symbolon_core::config::{MAX_HBAC_RULES, MAX_KERBEROS_TOKEN_BYTES};
use symbolon_core::request::Actor;
use symbolon_core::testkit::kerberos::TokenFraming;
use symbolon_server::runtime::ports::{AcceptError, Acceptor, BoxFuture, Ports, VerifiedTicket};

use crate::common::browser::{Browser, html};
use crate::common::slapd::{self, BIND_CREDENTIALS, Slapd};
use crate::common::{TestNode, TestResponse, init_node_dir, path_in, symbolon};

const BASE: &str = "dc=example,dc=org";
const PAGE: &str = "/ui/sign-in";
const KERBEROS_PATH: &str = "/ui/sign-in/kerberos";
const ALLOW_ALL: &str = "userCategory: all\nhostCategory: all\nserviceCategory: all";

/// Accepts a ticket that has its principal in angle brackets.
struct TestAcceptor;

impl Acceptor for TestAcceptor {
    fn has_keys(&self) -> bool {
        true
    }

    fn verify(&self, token: Vec<u8>) -> BoxFuture<Result<VerifiedTicket, AcceptError>> {
        let text = String::from_utf8_lossy(&token);
        let principal = text.split_once("<<<").and_then(|(_, rest)| Some(rest.split_once(">>>")?.0.to_owned()));
        let verified = principal.map(|principal| VerifiedTicket { principal, output: b"mutual".to_vec() });
        Box::pin(std::future::ready(verified.ok_or(AcceptError::Rejected("forged".to_owned()))))
    }
}

/// An entry whose DN, and any DN among its attributes, ends with `,@`.
fn entry(name: &str, class: &str, more: &str) -> String {
    let rdn = name.split(',').next().expect("an RDN").replace('=', ": ");
    format!("dn: {name}\nobjectClass: {class}\n{rdn}\n{more}\n\n").replace(",@", &format!(",{BASE}"))
}

fn rule(name: &str, selectors: &str) -> String {
    entry(
        &format!("cn={name},cn=hbac,@"),
        "ipaHBACRule",
        &format!("accessRuleType: allow\nipaEnabledFlag: TRUE\n{selectors}"),
    )
}

/// A FreeIPA domain in which ada, the issuer's host and the service are each in a group `inner` within a group `outer`.
fn domain_ldif() -> String {
    let accounts = ["users", "groups", "computers", "hostgroups"].map(|name| format!("{name},cn=accounts"));
    let hbac = ["hbacservices", "hbacservicegroups"].map(|name| format!("{name},cn=hbac"));
    let containers = ["accounts".to_owned(), "hbac".to_owned()].into_iter().chain(accounts).chain(hbac);
    let mut text: String = containers.map(|name| entry(&format!("cn={name},@"), "nsContainer", "")).collect();
    for (name, principal, more) in [
        ("ada", "ada", "krbPrincipalName: lovelace@EXAMPLE.ORG"),
        ("zoe", "zoe", ""),
        ("dan", "dan", "nsAccountLock: TRUE"),
        ("eva", "eva", "krbPrincipalExpiration: 20200101000000Z"),
        ("twin1", "twin", ""),
        ("twin2", "twin", ""),
    ] {
        let more = format!(
            "cn: U\nsn: U\nuserPassword: secret\n\
             krbPrincipalName: {principal}@EXAMPLE.ORG\n{more}"
        );
        text += &entry(
            &format!("uid={name},cn=users,cn=accounts,@"),
            "inetOrgPerson\nobjectClass: krbPrincipalAux",
            &more,
        );
    }
    let (host, service) = ("fqdn=id.example,cn=computers,cn=accounts,@", "cn=symbolon,cn=hbacservices,cn=hbac,@");
    text += &(entry(host, "ipaHost", "") + &entry(service, "ipaHBACService", ""));
    for (member, groups) in [
        ("uid=ada,cn=users,cn=accounts,@", "cn=groups,cn=accounts,@"),
        (host, "cn=hostgroups,cn=accounts,@"),
        (service, "cn=hbacservicegroups,cn=hbac,@"),
    ] {
        // The two groups contain each other.
        let (inner, outer) = (format!("cn=inner,{groups}"), format!("cn=outer,{groups}"));
        text += &entry(&inner, "nestedGroup", &format!("member: {member}\nmember: {outer}"));
        text += &entry(&outer, "nestedGroup", &format!("member: {inner}"));
    }
    text
}

/// Starts slapd and a node whose administrator is signed in. The directory is set in the cluster's settings.
async fn start() -> (Slapd, TestNode) {
    let dir = init_node_dir();
    let schema = include_str!("common/freeipa.schema");
    let slapd = Slapd::start(&dir.path().join("node/tls"), schema, &(domain_ldif() + &rule("all", ALLOW_ALL)));
    let ca = std::fs::read_to_string(dir.path().join("node/tls/ca.pem")).expect("init wrote it");
    let with_acceptor = |ports: &mut Ports| ports.acceptor = Some(Arc::new(TestAcceptor));
    let world = TestNode::start_with_ports(dir, &[], with_acceptor).await;
    world.login("alice", "alice123").await.expect(200);
    let values = json!({
        "urls": [slapd.ldaps], "ca": ca, "bind_dn": BIND_CREDENTIALS.0, "password": BIND_CREDENTIALS.1, "recheck_interval_s": 0,
        "people": format!("cn=users,cn=accounts,{BASE}"), "kerberos_realm": "EXAMPLE.ORG", "hbac_group": "web",
        // Replacing slapd's entries changes their UUIDs.
        "id": "uid",
    });
    configure(&world, values).await;
    (slapd, world)
}

async fn configure(world: &TestNode, values: Value) {
    world.json("PATCH", "/api/admin/settings/directory", Some(json!({ "values": values }))).await.expect(200);
}

fn token(principal: &str, authenticator: &str) -> Vec<u8> {
    TokenFraming::Windows.token(format!("<<<{principal}>>>").as_bytes(), authenticator.as_bytes())
}

async fn send_negotiate(browser: &mut Browser<'_>, path: &str, token: &[u8]) -> TestResponse {
    let request = Request::get(path).header("authorization", format!("Negotiate {}", STANDARD.encode(token)));
    browser.send(request, String::new()).await
}

/// The status of the sign-in page, and whether it has the Kerberos button.
async fn kerberos_offer(browser: &mut Browser<'_>, path: &str) -> (u16, bool) {
    let page = browser.get(path).await;
    assert!(html(&page).contains("name=\"password\""), "{path} has no form");
    assert_eq!(page.header("www-authenticate") == "Negotiate", page.status == 401, "{path}");
    (page.status, html(&page).contains("id=\"kerberos\""))
}

async fn session(browser: &mut Browser<'_>) -> Value {
    browser.get("/api/auth/session").await.json()
}

#[tokio::test]
async fn ticket_signs_in_only_its_own_active_directory_user_and_others_get_the_form() {
    if !slapd::is_available() {
        return;
    }
    let (mut slapd, world) = start().await;
    let large =
        |bytes: usize| TokenFraming::Spnego.token(&[&b"<<<zoe@EXAMPLE.ORG>>>"[..], &vec![0; bytes]].concat(), b"z");
    let cases = [
        (token("ada@EXAMPLE.ORG", "1"), 200, Some("ada")),
        (token("lovelace@EXAMPLE.ORG", "2"), 200, Some("ada")),
        (large(MAX_KERBEROS_TOKEN_BYTES - 200), 200, Some("zoe")),
        (large(MAX_KERBEROS_TOKEN_BYTES), 400, None),
        (TokenFraming::Bare.token(b"<<<ada@EXAMPLE.ORG>>>", b"1"), 400, None),
        (TokenFraming::Bare.token(b"forged", b"3"), 400, None),
        (b"NTLMSSP\0\x01\0\0\0".to_vec(), 200, None),
    ];
    let refused = ["Ada", "ada/admin", "a*", "alice", "dan", "eva", "twin"].map(|name| format!("{name}@EXAMPLE.ORG"));
    let refused = refused.into_iter().chain(["ada@OTHER.ORG".into()]).map(|name| (token(&name, &name), 400, None));
    for (index, (token, status, user)) in cases.into_iter().chain(refused).enumerate() {
        let mut browser = Browser::new(&world);
        let page = send_negotiate(&mut browser, PAGE, &token).await;
        assert_eq!((page.status, session(&mut browser).await["user"].as_str()), (status, user), "case {index}");
        assert_eq!(html(&page).contains("name=\"password\""), user.is_none(), "case {index}");
        assert_eq!(page.headers.contains_key("www-authenticate"), user.is_some(), "case {index}");
    }
    let log = world.admin_get("audit").await;
    let lines = log["lines"].as_array().expect("lines").iter();
    let lines: Vec<&Value> = lines.filter(|line| line["action"] == "login_kerberos").collect();
    assert_eq!(lines.iter().filter(|line| line["session"].is_string()).count(), 3);
    assert_eq!(lines.iter().filter(|line| line["refused"].is_string()).count(), 11);

    // Each use of a valid ticket costs the principal one of 50 attempts.
    let mut statuses = Vec::new();
    for number in 0..55 {
        let token = token("zoe@EXAMPLE.ORG", &format!("burst {number}"));
        statuses.push(send_negotiate(&mut Browser::new(&world), KERBEROS_PATH, &token).await.status);
    }
    assert!(statuses[..49].iter().all(|status| *status == 200) && statuses.contains(&400), "{statuses:?}");

    slapd.stop();
    let page = send_negotiate(&mut Browser::new(&world), PAGE, &token("ada@EXAMPLE.ORG", "4")).await.expect(400);
    assert!(html(&page).contains("name=\"password\""), "local users need the form during an outage");
}

#[tokio::test]
async fn ticket_is_requested_only_where_it_is_enough_and_the_user_has_not_signed_out() {
    if !slapd::is_available() {
        return;
    }
    let (_slapd, world) = start().await;
    let app = json!({
        "client_id": "notes", "client_name": "Notes", "redirect_uris": ["https://notes.example/back"],
        "scope": "openid", "pkce_optional": true,
    });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    let request = "client_id=notes&response_type=code&scope=openid&redirect_uri=https://notes.example/back";
    let mut browser = Browser::new(&world);
    for (more, expected) in [("", (401, true)), ("&prompt=login", (200, false)), ("&max_age=9999", (200, false))] {
        assert_eq!(kerberos_offer(&mut browser, &format!("{PAGE}?{request}{more}")).await, expected, "{more}");
    }
    send_negotiate(&mut browser, PAGE, &token("ada@EXAMPLE.ORG", "1")).await.expect(200);
    for (more, next) in [("", "https://notes.example/back?code="), ("&prompt=login", PAGE), ("&max_age=9999", PAGE)] {
        let answer = browser.get(&format!("/authorize?{request}{more}")).await.expect(303);
        assert!(answer.header("location").starts_with(next), "{more}: {}", answer.header("location"));
    }
    assert_eq!(kerberos_offer(&mut browser, PAGE).await, (200, false), "a signed-in user is asked to confirm");

    browser.post("/ui/sign-out", &[]).await.expect(200);
    assert_eq!(kerberos_offer(&mut browser, PAGE).await, (200, true));
    assert_eq!(kerberos_offer(&mut browser, KERBEROS_PATH).await, (401, true));
    send_negotiate(&mut browser, KERBEROS_PATH, &token("ada@EXAMPLE.ORG", "2")).await.expect(200);
    assert!(!browser.cookies.contains_key("symbolon_signed_out"));
    world.json("DELETE", "/api/admin/users/ada/sessions", None).await.expect(204);
    assert_eq!(
        kerberos_offer(&mut browser, PAGE).await,
        (200, true),
        "a revoked session is not replaced automatically"
    );

    configure(&world, json!({ "kerberos_manual": true })).await;
    assert_eq!(kerberos_offer(&mut Browser::new(&world), PAGE).await, (200, true));

    let values = json!({ "two_factor_groups": ["web"] });
    let policy = SetPolicies { values, replaces: true, author: None };
    world
        .node
        .handle
        .request(Actor::Operator, policy, None)
        .await
        .expect("a running node")
        .0
        .expect("a valid policy");
    // ada is in the group already, and zoe joins it at this sign-in. Neither may enroll with a ticket.
    for name in ["ada", "zoe"] {
        let mut browser = Browser::new(&world);
        send_negotiate(&mut browser, KERBEROS_PATH, &token(&format!("{name}@EXAMPLE.ORG"), name)).await.expect(400);
        assert!(browser.cookies.is_empty(), "{name}: {:?}", browser.cookies.keys());
    }

    configure(&world, json!({ "kerberos_realm": null })).await;
    assert_eq!(kerberos_offer(&mut Browser::new(&world), PAGE).await, (200, false));
}

#[tokio::test]
async fn hbac_group_follows_the_rules_at_password_sign_ins_and_rechecks() {
    if !slapd::is_available() {
        return;
    }
    let (mut slapd, world) = start().await;
    let nested = "memberUser: cn=outer,cn=groups,cn=accounts,@\nmemberHost: cn=outer,cn=hostgroups,cn=accounts,@\n\
                  memberService: cn=outer,cn=hbacservicegroups,cn=hbac,@";
    let direct = "memberUser: UID=Zoe,cn=users,cn=accounts,@\nmemberHost: fqdn=id.example,cn=computers,cn=accounts,@\n\
                  memberService: cn=symbolon,cn=hbacservices,cn=hbac,@";
    let all = rule("all", ALLOW_ALL);
    let inapplicable = [
        rule("off", ALLOW_ALL).replace("TRUE", "FALSE"),
        rule("deny", ALLOW_ALL).replace(": allow", ": deny"),
        rule("host", &direct.replace("id.example", "other.example")),
        rule("service", &direct.replace("symbolon", "sshd")),
        rule("empty", "hostCategory: all\nserviceCategory: all"),
    ];
    let too_many: String = (0..=MAX_HBAC_RULES).map(|number| rule(&format!("r{number}"), ALLOW_ALL)).collect();
    let cases = [
        (all.clone(), [true, true]),
        (String::new(), [false, false]),
        (rule("nested", nested), [true, false]),
        (rule("direct", direct), [false, true]),
        (too_many, [false, false]),
        (all, [true, true]),
        (inapplicable.concat(), [false, false]),
    ];
    let mut browsers = [Browser::new(&world), Browser::new(&world)];
    for (index, (rules, expected)) in cases.into_iter().enumerate() {
        slapd.replace_entries(&(domain_ldif() + &rules));
        if index % 2 == 1 {
            world.json("POST", "/api/admin/directory/recheck", Some(json!({}))).await.expect(200);
        }
        for ((name, browser), is_allowed) in ["ada", "zoe"].into_iter().zip(&mut browsers).zip(expected) {
            if index % 2 == 0 {
                browser.json("/api/auth/login", json!({ "username": name, "password": "secret" })).await.expect(200);
            }
            let groups = if is_allowed { json!(["web"]) } else { json!([]) };
            assert_eq!(session(browser).await["groups"], groups, "case {index}: {name}");
        }
    }
    let alarms = world.get("/readyz").await.json()["alarms"].to_string();
    assert!(!alarms.contains("kerberos_keytab"), "{alarms}");
}

#[test]
fn config_check_reports_a_wrong_keytab_and_a_build_without_kerberos() {
    let dir = init_node_dir();
    let (config, keytab) = (path_in(dir.path(), "node/symbolon.toml"), dir.path().join("node/http.keytab"));
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    std::fs::write(&config, text + "\n[kerberos]\nkeytab = \"http.keytab\"\n").expect("a writable file");
    let with_key = |host: &[u8; 9]| {
        let entry = [b"\0\x02\0\x01R\0\x04HTTP\0\x09", &host[..], b"\0\0\0\x01\0\0\0\0\x03\0\x12\0\x01k"].concat();
        [&b"\x05\x02"[..], &(entry.len() as u32).to_be_bytes(), &entry[..]].concat()
    };
    for (contents, is_right) in
        [(b"text".to_vec(), false), (with_key(b"127.0.0.2"), false), (with_key(b"127.0.0.1"), true)]
    {
        std::fs::write(&keytab, contents).expect("a writable file");
        let output = symbolon(&["config", "check", "--config", &config]);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(errors.contains("http.keytab"), !is_right, "{errors}");
        // The tests of the workspace may be built with or without the feature.
        assert_eq!(errors.contains("FEATURES=kerberos"), cfg!(not(feature = "kerberos")), "{errors}");
        assert_eq!(output.status.success(), is_right && cfg!(feature = "kerberos"), "{errors}");
    }
}
