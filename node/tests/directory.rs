//! Sign-in with passwords that are stored in an LDAP directory, tested against a real slapd.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::login::ExternalIdentity;
use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use symbolon_server::directory::Ldap;
use symbolon_server::pki::dn::Dn;

use crate::common::slapd::{self, BIND_CREDENTIALS, Slapd};
use crate::common::{self, FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, TestResponse, free_address, init_node_dir};

const USERS_LDIF: &str = "\
dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit
ou: people

dn: uid=ada,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: ada
cn: Ada Lovelace
givenName: Ada
sn: Lovelace
mail: ada@example.org
businessCategory: engines
userPassword: lovelace

dn: uid=bob,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: bob
cn: Bob of the directory
sn: Bob
mail: bob@example.org
userPassword: other bob

dn: uid=eve\\2C (x*),ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: eve, (x*)
cn: Eve
sn: Eve
userPassword: eve

dn: uid=printer,dc=example,dc=org
objectClass: account
objectClass: simpleSecurityObject
uid: printer
userPassword: printer

dn: cn=it,dc=example,dc=org
objectClass: groupOfNames
cn: it
member: uid=ada,ou=people,dc=example,dc=org
member: uid=eve\\2C (x*),ou=people,dc=example,dc=org
";

/// A node that uses this directory, with `more` appended to the directory section of its configuration.
async fn start_node(slapd: &Slapd, dir: tempfile::TempDir, more: &str) -> TestNode {
    let file = dir.path().join("node/symbolon.toml");
    let mut text = std::fs::read_to_string(&file).expect("init made it");
    let (name, password) = (BIND_CREDENTIALS.0, slapd.password_file());
    write!(
        text,
        "\n[directory]\nca = \"tls/ca.pem\"\npeople = \"dc=example,dc=org\"\nbind_dn = \"{name}\"\n\
         password_file = \"{}\"\ngroups_base = \"dc=example,dc=org\"\n\
         groups = [\"cn=it,dc=example,dc=org = admins\", \"engines = staff\"]\n\
         groups_attribute = \"businessCategory\"\nlogin = [\"uid\", \"mail\"]\n{more}",
        password.display()
    )
    .expect("memory");
    std::fs::write(&file, text).expect("our directory");
    TestNode::start_in(dir, &[("SYMBOLON_HTTP__PLAIN", "true")]).await
}

fn tls_dir(dir: &tempfile::TempDir) -> std::path::PathBuf {
    dir.path().join("node/tls")
}

/// The session that a log-in opened.
async fn login_session(world: &TestNode, user: &str, password: &str) -> Value {
    world.login(user, password).await.expect(200).json()
}

/// Submits the sign-in form.
async fn submit_sign_in(world: &TestNode, user: &str, password: &str) -> TestResponse {
    let form =
        serde_urlencoded::to_string([("request", "to=/ui/account"), ("username", user), ("password", password)])
            .expect("pairs");
    let request = Request::post("/ui/sign-in").header("content-type", FORM_CONTENT_TYPE);
    world.send(request.body(Full::from(form)).expect("a request")).await
}

#[tokio::test]
async fn users_sign_in_with_their_directory_password() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let slapd = Slapd::start(&tls_dir(&dir), "", USERS_LDIF);
    // The first server is unreachable.
    let urls = format!("urls = [\"ldaps://{}\", \"{}\"]\n", free_address(), slapd.ldaps);
    let world = start_node(&slapd, dir, &urls).await;

    let ada = login_session(&world, "ada", "lovelace").await;
    assert_eq!(
        (&ada["user"], &ada["groups"], &ada["admin"]),
        (&json!("ada"), &json!(["admins", "staff"]), &json!(true))
    );
    let user = world.json("GET", "/api/admin/users/ada", None).await.expect(200).json();
    assert_eq!((&user["name"], &user["email"]), (&json!("Ada Lovelace"), &json!("ada@example.org")));
    assert_eq!((&user["email_verified"], &user["has_password"]), (&json!(false), &json!(false)));
    // Every spelling of the name signs in the same user.
    for name in ["ada@example.org", "ADA"] {
        assert_eq!(login_session(&world, name, "lovelace").await["sub"], ada["sub"]);
    }
    submit_sign_in(&world, "ada", "lovelace").await.expect(200);
    let wrong = submit_sign_in(&world, "ada", "Lovelace").await.expect(400);
    assert!(String::from_utf8_lossy(&wrong.body).contains("Incorrect user name or password"));

    // Directory users change their password in the directory.
    let account = world.json("GET", "/ui/account", None).await.expect(200);
    assert!(String::from_utf8_lossy(&account.body).contains("managed by your organization’s directory"));

    // A disabled user is rejected with every sign-in method.
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/users/ada/disabled", None).await.expect(204);
    world.login("ada", "lovelace").await.expect_error(401, "bad_credentials");
    world.login("ada@example.org", "lovelace").await.expect_error(401, "bad_credentials");
}

#[tokio::test]
async fn page_shows_app_access_of_a_user_who_never_signed_in() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let mut slapd = Slapd::start(&tls_dir(&dir), "", USERS_LDIF);
    let urls = format!("urls = [\"{}\"]\n", slapd.ldaps);
    let world = start_node(&slapd, dir, &urls).await;
    world.login("alice", "alice123").await.expect(200);
    for (id, group) in [("wiki", "staff"), ("vault", "crew")] {
        world.json("PUT", &format!("/api/admin/groups/{group}"), Some(json!({}))).await.expect(200);
        let app = json!({ "client_id": id, "client_name": id, "for": [group],
                          "redirect_uris": ["https://app.example/back"] });
        world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    }
    let read = async |path: &str| {
        let page = world.json("GET", path, None).await.expect(200);
        String::from_utf8_lossy(&page.body).into_owned()
    };
    let people = read("/ui/people?q=ada").await;
    assert!(people.contains("No users found") && people.contains("href=\"/ui/people/ada/why\""), "{people}");
    for (path, told) in [
        ("ada/why", "ada can sign in"),
        ("ada/why?app=wiki", "ada can use wiki"),
        ("ada/why?app=vault", "The app is restricted to members of crew"),
        ("nobody/why", "No user with this name exists here or in"),
    ] {
        let page = read(&format!("/ui/people/{path}")).await;
        assert!(page.contains(told) && !page.contains("name=\"join\""), "{path}: {page}");
    }
    slapd.stop();
    let page = read("/ui/people/ada/why?app=wiki").await;
    assert!(page.contains("directory is unreachable"), "{page}");
    world.json("GET", "/api/admin/users/ada", None).await.expect(404);
}

#[tokio::test]
async fn page_reports_an_inactive_directory_account() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let mut slapd = Slapd::start(&tls_dir(&dir), "", USERS_LDIF);
    let urls = format!("urls = [\"{}\"]\n", slapd.ldaps);
    let world = start_node(&slapd, dir, &urls).await;
    submit_sign_in(&world, "ada", "lovelace").await.expect(200);
    world.login("alice", "alice123").await.expect(200);
    let read = async |path: &str| {
        let page = world.json("GET", path, None).await.expect(200);
        String::from_utf8_lossy(&page.body).into_owned()
    };
    let ada = read("/ui/people/ada").await;
    assert!(ada.contains("active</span>"), "{ada}");
    slapd.replace_entries(&USERS_LDIF.replace("ada", "ida"));
    for path in ["/ui/people/ada", "/ui/people/ada/why"] {
        let ada = read(path).await;
        assert!(ada.contains("can’t sign in") && ada.contains("is locked or has expired"), "{ada}");
    }
    let (app, _) = world.create_client("client_secret_basic").await;
    let why = world.json("GET", &format!("/api/admin/clients/{app}/access/ada"), None).await.expect(200).json();
    assert_eq!(why["reason"], "ended_in_directory", "the command says what the page says");
    slapd.stop();
    let ada = read("/ui/people/ada").await;
    assert!(ada.contains("active</span>"), "a directory that does not answer says nothing of her: {ada}");
}

#[tokio::test]
async fn crafted_names_and_passwords_do_not_bypass_authentication() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let slapd = Slapd::start(&tls_dir(&dir), "", USERS_LDIF);
    // An `ldap://` connection begins without TLS, and the test server accepts no password in the clear.
    let world = start_node(&slapd, dir, &format!("urls = [\"{}\"]\n", slapd.ldap)).await;

    // The cluster has its own bob, and the directory's bob does not get that account.
    world.login("bob", "other bob").await.expect_error(401, "bad_credentials");
    world.login("bob", "alice123").await.expect(200);
    assert_eq!(login_session(&world, "bob@example.org", "other bob").await["user"], "bob-2");
    // Empty passwords, empty names, LDAP filters and entries that are not people are all refused.
    for (name, password) in [("ada", ""), ("", "lovelace"), ("a*", "lovelace"), ("*", "lovelace")] {
        world.login(name, password).await.expect_error(401, "bad_credentials");
    }
    for name in ["ada)(uid=*", "ada)(objectClass=*))(|(uid=*", "ada\0", "printer", "uid=ada"] {
        world
            .login(name, if name == "printer" { "printer" } else { "lovelace" })
            .await
            .expect_error(401, "bad_credentials");
    }
    // Special characters in a name are taken literally, also in group lookups.
    let eve = login_session(&world, "eve, (x*)", "eve").await;
    assert_eq!((&eve["user"], &eve["admin"]), (&json!("eve, (x*)"), &json!(true)));

    // Wrong passwords are counted, however the name is written.
    let guesses = ["ada", "Ada", " aDa", "adA ", "ADa", "AdA", "aDA", "ADA"];
    for name in guesses {
        world.login(name, "guess").await.expect_error(401, "bad_credentials");
    }
    world.login("ADA", "lovelace").await.expect_error(429, "too_many_guesses");
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "a real server is waited for in real time")]
async fn unreachable_directory_is_reported_and_does_not_affect_local_users() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let mut slapd = Slapd::start(&tls_dir(&dir), "", USERS_LDIF);
    let world = start_node(&slapd, dir, &format!("urls = [\"{}\"]\ntimeout_ms = 1000\n", slapd.ldaps)).await;
    login_session(&world, "ada", "lovelace").await;

    slapd.stop();
    // More attempts than the guess limit allows, since these do not count as guesses.
    for _ in 0..12 {
        world.login("ada", "lovelace").await.expect_error(503, "directory_silent");
    }
    let told = submit_sign_in(&world, "ada", "lovelace").await.expect(503);
    assert!(String::from_utf8_lossy(&told.body).contains("directory is unavailable"), "{told:?}");
    world.login("bob", "alice123").await.expect(200);

    // Another listener at the directory's address accepts the request, and never answers.
    let address = slapd.ldaps.strip_prefix("ldaps://").expect("a URL");
    let deaf = std::net::TcpListener::bind(address).expect("it is free");
    let began = Instant::now();
    world.login("ada", "lovelace").await.expect_error(503, "directory_silent");
    assert!(began.elapsed().as_secs() < 5);
    drop(deaf);

    slapd.restart();
    login_session(&world, "ada", "lovelace").await;
}

#[test]
fn distinguished_names_are_compared_by_ldap_rules() {
    let same = [
        ("CN=IT,OU=Groups,DC=example,DC=org", "cn=it, ou=groups , dc=Example,dc=org"),
        ("cn=a  b,dc=x", "CN= A b ,DC=X"),
        ("cn=Zoë,dc=x", "cn=Zo\\C3\\AB,dc=x"),
        ("cn=a\\, b,dc=x", "cn=a\\2C b;dc=x"),
        ("cn=a+uid=b,dc=x", "uid=B+cn=A,dc=x"),
        ("2.5.4.3=a,dc=x", "commonName=a,domainComponent=x"),
        ("cn=a=b,dc=x", "cn=a\\=b,dc=x"),
    ];
    for (one, other) in same {
        assert!(Dn::parse(one).is_some() && Dn::parse(one) == Dn::parse(other), "{one} and {other}");
    }
    let others = [("cn=a,dc=x", "cn=a,dc=x,dc=y"), ("cn=a,dc=x", "uid=a,dc=x"), ("cn=ab,dc=x", "cn=a b,dc=x")];
    for (one, other) in others {
        assert!(Dn::parse(one) != Dn::parse(other), "{one} and {other}");
    }
    for wrong in ["", "engines", "cn=a,", "cn=a,b", "=a", "a b=c", "cn=a\\"] {
        assert_eq!(Dn::parse(wrong), None, "{wrong}");
    }
    let base = Dn::parse("OU=Groups,DC=x").expect("a name");
    for (name, is_within) in
        [("cn=a,ou=groups,dc=x", true), ("ou=groups,dc=x", true), ("cn=a,ou=groups2,dc=x", false), ("dc=x", false)]
    {
        assert_eq!(Dn::parse(name).expect("a name").is_within(&base), is_within, "{name}");
    }
}

/// Nested groups, one of them in a cycle, and a POSIX group.
const NESTED_GROUPS_LDIF: &str = "
dn: ou=groups,dc=example,dc=org
objectClass: organizationalUnit
ou: groups

dn: cn=Site Admins,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: Site Admins
member: cn=it,dc=example,dc=org

dn: cn=all,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: all
member: cn=site admins, ou=Groups, dc=example, dc=org
member: cn=round,ou=groups,dc=example,dc=org

dn: cn=round,ou=groups,dc=example,dc=org
objectClass: groupOfUniqueNames
cn: round
uniqueMember: cn=all,ou=groups,dc=example,dc=org

dn: cn=others,ou=groups,dc=example,dc=org
objectClass: groupOfNames
cn: others
member: uid=bob,ou=people,dc=example,dc=org

dn: cn=unix,ou=groups,dc=example,dc=org
objectClass: posixGroup
cn: unix
gidNumber: 7
memberUid: ada
";

#[tokio::test]
async fn group_subtree_keeps_its_names_and_nested_groups_are_resolved() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let slapd = Slapd::start(&tls_dir(&dir), "", &format!("{USERS_LDIF}{NESTED_GROUPS_LDIF}"));
    let file = dir.path().join("node/symbolon.toml");
    let mut text = std::fs::read_to_string(&file).expect("init made it");
    write!(
        text,
        "\n[directory]\nurls = [\"{}\"]\nca = \"tls/ca.pem\"\npeople = \"dc=example,dc=org\"\nbind_dn = \"{}\"\n\
         groups = [\"CN=all, OU=groups, DC=example, DC=org = admins\", \"OU=Groups,DC=example,DC=org\"]\n\
         groups_base = \"dc=example,dc=org\"\n",
        slapd.ldaps, BIND_CREDENTIALS.0
    )
    .expect("memory");
    std::fs::write(&file, text).expect("our directory");
    let world = TestNode::start_in(
        dir,
        &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_DIRECTORY__PASSWORD", BIND_CREDENTIALS.1)],
    )
    .await;
    let ada = login_session(&world, "ada", "lovelace").await;
    assert_eq!(ada["groups"], json!(["Site Admins", "admins", "all", "round", "unix"]));
}

/// The attributes in which various directory products store the state of an account.
const ACCOUNT_STATE_ATTRIBUTES: &str = "\
attributetype ( 1.3.6.1.4.1.32473.1.6 NAME 'accountExpires' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.7 NAME 'krbPrincipalExpiration' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.8 NAME 'krbPasswordExpiration' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.9 NAME 'nsAccountLock' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.10 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
objectclass ( 1.3.6.1.4.1.32473.2.4 NAME 'state' SUP top AUXILIARY MAY ( accountExpires $ krbPrincipalExpiration $ krbPasswordExpiration $ nsAccountLock $ userAccountControl $ shadowExpire ) )
objectclass ( 1.3.6.1.4.1.32473.2.5 NAME 'computer' SUP top AUXILIARY )
";

#[tokio::test]
async fn directory_account_state_applies_to_every_sign_in_method() {
    if !slapd::is_available() {
        return;
    }
    const ACTIVE: &str = "in";
    const NOT_FOUND: &str = "unknown";
    let cases = [
        // The entry's attribute, the outcome with the right password, and the outcome with a passkey.
        ("accountExpires: 0", ACTIVE, ACTIVE),
        ("accountExpires: 9223372036854775807", ACTIVE, ACTIVE),
        ("accountExpires: 441481536000000000", ACTIVE, ACTIVE),
        ("accountExpires: 131592384000000000", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("krbPrincipalExpiration: 29991231235959Z", ACTIVE, ACTIVE),
        ("krbPrincipalExpiration: 20200101000000Z", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("krbPrincipalExpiration: 2020010100.5+0100", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("krbPrincipalExpiration: soon", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("krbPasswordExpiration: 20200101000000Z", ExternalIdentity::MUST_CHANGE, ACTIVE),
        ("pwdReset: TRUE", ExternalIdentity::MUST_CHANGE, ACTIVE),
        ("pwdEndTime: 20200101000000Z", NOT_FOUND, NOT_FOUND),
        ("pwdStartTime: 20200101000000Z", ACTIVE, ACTIVE),
        ("pwdStartTime: 20990101000000Z", NOT_FOUND, NOT_FOUND),
        ("shadowExpire: -1", ACTIVE, ACTIVE),
        ("shadowExpire: 0", ACTIVE, ACTIVE),
        ("shadowExpire: 99999", ACTIVE, ACTIVE),
        ("shadowExpire: 1", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("shadowExpire: 18262", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("nsAccountLock: TRUE", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("userAccountControl: 514", ExternalIdentity::HAS_ENDED, NOT_FOUND),
        ("userAccountControl: 66048", ACTIVE, ACTIVE),
        ("userAccountControl: 4096", NOT_FOUND, NOT_FOUND),
        ("objectClass: computer", NOT_FOUND, NOT_FOUND),
    ];
    let dir = init_node_dir();
    let policy = "dn: cn=policy,dc=example,dc=org\nobjectClass: person\nobjectClass: pwdPolicy\ncn: policy\nsn: policy\n\
                  pwdAttribute: userPassword\npwdMustChange: TRUE\npwdLockout: TRUE\n\n";
    let people: String = cases.iter().enumerate().map(|(number, (state, ..))| format!(
        "dn: uid=p{number},dc=example,dc=org\nobjectClass: inetOrgPerson\nobjectClass: state\n{state}\nuid: p{number}\n\
         cn: P\nsn: P\nuserPassword: right\n\n"
    )).collect();
    let slapd = Slapd::start(&tls_dir(&dir), ACCOUNT_STATE_ATTRIBUTES, &format!("{policy}{people}"));
    let mut world = start_node(&slapd, dir, &format!("urls = [\"{}\"]\n", slapd.ldaps)).await;
    world.settings.directory.id = "uid".to_owned();
    let ldap = Ldap::from_settings(&world.settings.directory).expect("its files are there").expect("there is one");
    for (number, (state, by_password, by_passkey)) in cases.into_iter().enumerate() {
        let username = format!("p{number}");
        let password =
            |typed: &str| DirectoryQuery::Password { username: username.clone(), password: typed.to_owned().into() };
        let wrong = [
            (password("right"), by_password),
            (password("wrong"), NOT_FOUND),
            (DirectoryQuery::Person { subject: username.clone() }, by_passkey),
        ];
        for (inquiry, expected) in wrong {
            let said = match ldap.attest(inquiry).await.expect("nobody else asks") {
                DirectoryResponse::Person { claims, .. } => claims
                    .get(ExternalIdentity::DENIAL_CLAIM)
                    .map_or(ACTIVE.to_owned(), |why| why.as_str().expect("text").to_owned()),
                DirectoryResponse::Nobody => NOT_FOUND.to_owned(),
                DirectoryResponse::Silent => panic!("{state}"),
            };
            assert_eq!(said, expected, "{state}");
        }
    }
}

#[test]
fn bind_password_is_read_from_each_supported_source() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("ldap.password");
    let text = "[directory]\nurls = [\"ldaps://127.0.0.1:1\"]\npeople = \"dc=x\"\nbind_dn = \"cn=x\"\npassword_file = \"ldap.password\"\n";
    let settings = symbolon_server::config::parse(&dir.path().join("symbolon.toml"), text, []).expect("it is right");
    let cases = [
        ("s", 0o600, true),
        ("s\r\n", 0o400, true),
        ("\u{feff}s\n", 0o600, true),
        ("\n", 0o600, false),
        ("", 0o600, false),
        // A secret that is mounted into a container is read-only.
        ("s", 0o440, true),
        ("s", 0o444, true),
        ("s", 0o644, false),
    ];
    for (password, mode, is_good) in cases {
        std::fs::remove_file(&file).ok();
        std::fs::write(&file, password).expect("our directory");
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).expect("our file");
        let made = Ldap::from_settings(&settings.directory);
        assert_eq!(made.is_ok(), is_good, "{password:?} with mode {mode:o}");
        if let Err(problem) = made {
            assert!(problem.to_string().starts_with("directory.password_file: "), "{problem}");
        }
    }
}

/// A binary identifier, as Active Directory uses.
const GUID: &str = "\
attributetype ( 1.3.6.1.4.1.32473.1.3 NAME 'objectGUID' EQUALITY octetStringMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.40 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.4 NAME 'nsAccountLock' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.5 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
objectclass ( 1.3.6.1.4.1.32473.2.2 NAME 'guest' SUP top AUXILIARY MAY ( objectGUID $ nsAccountLock $ userAccountControl ) )
";

#[tokio::test]
async fn users_are_identified_by_their_directory_id() {
    if !slapd::is_available() {
        return;
    }
    let dir = init_node_dir();
    let people = |uid: &str, guid: &str| {
        let more = format!("objectClass: guest\nobjectGUID:: {guid}\nuid: {uid}\n");
        USERS_LDIF.replacen("uid: ada\n", &more, 1).replace("uid=ada", &format!("uid={uid}"))
    };
    let mut slapd = Slapd::start(&tls_dir(&dir), GUID, &people("ada", "/+D/"));
    let urls = format!("urls = [\"{}\"]\nfilter = \"(!(uid=bob))\"\n", slapd.ldaps);
    let mut world = start_node(&slapd, dir, &urls).await;
    for id in ["entryUUID", "objectGUID"] {
        world.settings.directory.id = id.to_owned();
        let ldap =
            Ldap::from_settings(&world.settings.directory).expect("its files are there").expect("there is one");
        let ask = |inquiry| async { ldap.attest(inquiry).await.expect("nobody else asks") };
        let (username, password) = ("ada".to_owned(), "lovelace".to_owned().into());
        let ada = ask(DirectoryQuery::Password { username, password }).await;
        let DirectoryResponse::Person { subject, .. } = &ada else { panic!("{ada:?}") };
        assert_eq!(ask(DirectoryQuery::Person { subject: subject.clone() }).await, ada);
        assert_eq!(ask(DirectoryQuery::Named { username: "ada".into() }).await, ada, "without her password");
        for nobody in ["*", "", "ff0", "00", &subject.to_uppercase()] {
            assert_eq!(
                ask(DirectoryQuery::Person { subject: nobody.to_owned() }).await,
                DirectoryResponse::Nobody,
                "{nobody}"
            );
        }
        slapd.replace_entries(&people("eva", "/+E/"));
        assert_eq!(
            ask(DirectoryQuery::Person { subject: subject.clone() }).await,
            DirectoryResponse::Nobody,
            "she left"
        );
        slapd.replace_entries(&people("ada", "/+D/"));
    }

    // A person who is locked in the directory stays out, although their entry still exists.
    let ldap = Ldap::from_settings(&world.settings.directory).expect("its files are there").expect("there is one");
    for (lock, is_in) in
        [("userAccountControl: 512", true), ("userAccountControl: 514", false), ("nsAccountLock: TRUE", false)]
    {
        slapd.replace_entries(&people("ada", "/+D/").replace("objectGUID::", &format!("{lock}\nobjectGUID::")));
        let found = ldap.attest(DirectoryQuery::Person { subject: "ffe0ff".into() }).await.expect("nobody else asks");
        assert_eq!(matches!(found, DirectoryResponse::Person { .. }), is_in, "{lock}");
    }
}

/// FreeIPA's entries about its servers, as far as nodes read them.
const TOPOLOGY: &str = "\
attributetype ( 1.3.6.1.4.1.32473.1.1 NAME 'ipaReplTopoSegmentLeftNode' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
attributetype ( 1.3.6.1.4.1.32473.1.2 NAME 'ipaReplTopoSegmentRightNode' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 SINGLE-VALUE )
objectclass ( 1.3.6.1.4.1.32473.2.1 NAME 'ipaReplTopoSegment' SUP top STRUCTURAL MUST ( cn $ ipaReplTopoSegmentLeftNode $ ipaReplTopoSegmentRightNode ) )
";

fn topology_segment_ldif(left: &str, right: &str) -> String {
    format!(
        "dn: cn={left}-to-{right},dc=example,dc=org\nobjectClass: ipaReplTopoSegment\n\
         ipaReplTopoSegmentLeftNode: {left}\nipaReplTopoSegmentRightNode: {right}\n"
    )
}

/// Starts a node that is configured to join, and returns the result.
async fn join(member: &TestNode) -> Result<(), String> {
    member.login("alice", "alice123").await.expect(200);
    let invited = member.json("POST", "/api/admin/members/invite", None).await.expect(201).json();
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let environment = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_HTTP__LISTEN", &*listen),
        ("SYMBOLON_CLUSTER__ISSUER", &*member.settings.issuer),
    ];
    let invitation = invited["invitation"].as_str().expect("a string");
    symbolon_server::cluster::join::join(&common::settings(dir.path(), &environment), invitation).await
}

/// Retries joining, because new nodes get a different answer until the member has read the directory.
async fn retry_join_until(member: &TestNode, what: &str, ends: impl Fn(&Result<(), String>) -> bool) {
    let until = async {
        while !ends(&join(member).await) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, until).await.expect(what);
}

#[tokio::test]
async fn directory_determines_which_hosts_may_join() {
    if !slapd::is_available() {
        return;
    }
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let mut slapd =
        Slapd::start(&tls_dir(&dir), TOPOLOGY, &topology_segment_ldif("ipa1.example.org", "ipa2.example.org"));
    let file = dir.path().join("node/symbolon.toml");
    let mut text = std::fs::read_to_string(&file).expect("init made it");
    write!(
        text,
        "\n[directory]\nurls = [\"{}\"]\nca = \"tls/ca.pem\"\nnodes = \"dc=example,dc=org\"\nnodes_interval_s = 1\n",
        slapd.ldaps
    )
    .expect("memory");
    std::fs::write(&file, text).expect("our directory");
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__LISTEN", &*listen)];
    let world = TestNode::start_in(dir, &environment).await;
    let says =
        |text: &'static str| move |joined: &Result<(), String>| matches!(joined, Err(why) if why.contains(text));

    retry_join_until(&world, "it names others", says("not listed in the directory or in gossip.allowed_nodes")).await;
    slapd.replace_entries(&topology_segment_ldif("127.0.0.1", "ipa2.example.org"));
    retry_join_until(&world, "it names this host", Result::is_ok).await;
    slapd.stop();
    retry_join_until(&world, "it is silent", says("the directory is unreachable")).await;

    // A node that starts now has the directory's last answer, and admits no new node.
    let dir = world.stop().await;
    let kept = std::fs::read_to_string(dir.path().join("node/identity.hosts")).expect("it is kept");
    assert_eq!(kept, "127.0.0.1\nipa2.example.org\n");
    let world = TestNode::spawn(dir, &environment, Default::default()).await;
    assert!(world.node.handle.view().config.directory_hosts.as_ref().expect("it was told").has("http://127.0.0.1:1"));
}
