//! Imported hashes: which are accepted, and how their upgrade interacts with other changes. In these tests, a password
//! is its own hash.

use serde_json::json;
use symbolon_core::admin::{DeleteClient, DeleteUser, EditUser, Password, RotateSecret};
use symbolon_core::login::OpenSession;
use symbolon_core::login::foreign_hash::{self, SlowestHashes, parse};
use symbolon_core::oauth::{ClientRequest, Form, IssueToken, UpgradeSecret};
use symbolon_core::request::{Context, Decision, DecisionResult, Refusal};
use symbolon_core::state::{Client, CollectionValue, ImportedPassword, ImportedSecret};

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user, plain};

/// Base64 for 16 and for 32 bytes.
const SALT: &str = "c2FsdHNhbHRzYWx0c2FsdA";
const OUTPUT: &str = "b3V0cHV0b3V0cHV0b3V0cHV0b3V0cHV0b3V0cHV0b3U";
const IMPORTED_HASH: &str = "$pbkdf2-sha256$10$c2FsdA$b3V0cHV0b3V0cHV0b3V0cHV0";
const NEW_PASSWORD: &str = "a new and long password";

fn phc(prefix: &str) -> String {
    format!("{prefix}${SALT}${OUTPUT}")
}

fn bcrypt(cost: &str) -> String {
    format!("$2b${cost}${}", "u".repeat(53))
}

fn sha512_crypt(rounds: u32) -> String {
    format!("$6$rounds={rounds}$salt${}", ".".repeat(86))
}

/// Adds a user with an imported hash.
struct ImportUser(&'static str, String);

impl Decision for ImportUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "import_user";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (sub, mut changes) = new_user(self.0, &[], None).evaluate(on)?;
        changes.extend(foreign_hash::password_changes(on, self.0, sub, &parse(&self.1)?)?);
        Ok(((), changes))
    }
}

/// Replaces a client's secret with the imported hash [`IMPORTED_HASH`].
struct ImportSecret(String);

impl Decision for ImportSecret {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "import_secret";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let client = on.state.get::<Client>(&self.0).expect("the client exists");
        Ok(((), foreign_hash::secret_changes(on, &self.0, client, &parse(IMPORTED_HASH)?)?))
    }
}

fn set_password(cluster: &mut Cluster, name: &str, password: Option<Password>) {
    cluster.ask(0, EditUser { name: name.into(), profile: json!({}), password }).expect("the user exists");
}

#[test]
fn hashes_are_accepted_up_to_the_cost_limits() {
    let cases = [
        ("$argon2id$v=19$m=7168,t=5,p=1", true),
        ("$argon2id$v=19$m=65536,t=3,p=4", true),
        ("$argon2id$v=19$m=131072,t=8,p=16", true),
        ("$argon2id$v=19$m=131073,t=1,p=1", false),
        ("$argon2id$v=19$m=131072,t=9,p=1", false),
        ("$argon2id$v=19$m=1024,t=1,p=17", false),
        ("$argon2id$v=19$m=4294967295,t=4294967295,p=1", false),
        ("$pbkdf2$i=1300000,l=32", true),
        ("$pbkdf2-sha512$3000000", true),
        ("$pbkdf2-sha512$3000001", false),
        ("$scrypt$ln=16,r=8,p=1", true),
        ("$scrypt$ln=17,r=8,p=2", true),
        ("$scrypt$ln=17,r=8,p=3", false),
        ("$scrypt$ln=18,r=8,p=1", false),
        ("$scrypt$ln=255,r=4294967295,p=1", false),
        ("$scrypt$ln=1,r=33,p=1", false),
        ("$scrypt$ln=1,r=1,p=17", false),
    ];
    let others = [
        (bcrypt("14"), true),
        (bcrypt("15"), false),
        (sha512_crypt(1_000_000), true),
        (sha512_crypt(1_000_001), false),
    ];
    for (text, is_accepted) in cases.into_iter().map(|(prefix, is_accepted)| (phc(prefix), is_accepted)).chain(others)
    {
        assert_eq!(parse(&text).is_ok(), is_accepted, "{text}");
    }
}

#[test]
fn refusal_names_the_scheme_and_no_part_of_the_hash() {
    let cases = [
        (format!("{{SHA}}{OUTPUT}"), "{SHA}"),
        (phc("$apr1"), "$apr1$"),
        (phc("{CRYPT}$1"), "$1$"),
        (phc("$y$j9T"), "yescrypt"),
        ("{CRYPT}c2FsdHNhbHRzY".into(), "DES"),
        (format!("!{}", bcrypt("10")), "locked"),
        ("{CRYPT}*".into(), "locked"),
        (format!("{{SSHA256}}{OUTPUT}"), "SSHA"),
        (phc("$pbkdf2-sha256$0"), "PBKDF2"),
        (phc("$pbkdf2-sha256$i=1,l=64"), "PBKDF2"),
        (format!("$pbkdf2$10${SALT}$"), "PBKDF2"),
        (format!("$pbkdf2$10${}${OUTPUT}", SALT.repeat(30)), "PBKDF2"),
        (phc("$argon2id$v=19$m=64,t=1,p=1,keyid=AA"), "Argon2"),
        (bcrypt("03"), "bcrypt"),
        (format!("$2b$10${}", "é".repeat(27)), "bcrypt"),
        (sha512_crypt(999), "SHA-crypt"),
        (format!("{{{SALT}}}"), ""),
        (format!("${SALT}$"), ""),
        (String::new(), ""),
    ];
    for (text, named) in cases {
        let problem = parse(&text).expect_err(&text).problem;
        assert!(problem.contains(named), "{text}: {problem}");
        assert!(!problem.contains(&SALT[..6]) && !problem.contains(&OUTPUT[..6]), "{problem}");
    }
}

#[test]
fn upgrade_ends_no_session_and_loses_to_concurrent_changes() {
    let mut cluster = Cluster::with_nodes(2);
    for name in ["kept", "changed", "replaced"] {
        cluster.ask(0, ImportUser(name, IMPORTED_HASH.into())).expect("a new user");
    }
    let credential = cluster.nodes[0].view.credential("kept").expect("a password").clone();
    assert!(parse(&credential.password).is_err(), "the credential contains only a reference");
    assert!(cluster.ask(0, login("kept", &credential.password)).is_err());
    set_password(&mut cluster, "kept", plain(IMPORTED_HASH));
    set_password(&mut cluster, "kept", Some(Password::Hash(IMPORTED_HASH.into())));
    cluster.run_ms(2_000);
    assert_eq!(cluster.nodes[1].view.foreign_passwords().count(), 3);

    cluster.set_partitioned(0, 1, true);
    set_password(&mut cluster, "changed", plain(NEW_PASSWORD));
    cluster.ask(0, DeleteUser { name: "replaced".into() }).expect("the user exists");
    cluster.ask(0, new_user("replaced", &[], plain(NEW_PASSWORD))).expect("the name is free");
    assert_eq!(cluster.nodes[0].view.ids(ImportedPassword::COLLECTION, "").count(), 1, "replaced hashes are removed");
    let session =
        cluster.ask(0, login("kept", IMPORTED_HASH)).expect("the password").signed_in().expect("one factor");
    cluster.run_ms(1_000);
    for name in ["kept", "changed", "replaced"] {
        cluster.ask(1, login(name, IMPORTED_HASH)).expect("this side has the imported password");
    }
    assert_eq!(cluster.nodes[1].view.foreign_passwords().count(), 0);
    cluster.heal(0, 1, 20_000);

    for place in [0, 1] {
        for (name, valid, invalid) in [
            ("kept", IMPORTED_HASH, NEW_PASSWORD),
            ("changed", NEW_PASSWORD, IMPORTED_HASH),
            ("replaced", NEW_PASSWORD, IMPORTED_HASH),
        ] {
            assert!(cluster.ask(place, login(name, valid)).is_ok(), "{name}");
            assert!(cluster.ask(place, login(name, invalid)).is_err(), "{name}");
        }
        assert!(cluster.ask(place, OpenSession { cookie: session.cookie.clone() }).is_ok());
        assert_eq!(cluster.nodes[place].view.credential("kept"), Some(&credential));
    }
}

#[test]
fn slowest_hashes_follow_imports_and_upgrades() {
    let mut cluster = Cluster::with_nodes(1);
    let mut slowest = SlowestHashes::from_view(&cluster.nodes[0].view);
    let costs = |slowest: &SlowestHashes| -> Vec<(&str, u64)> {
        slowest.hashes().map(|hash| (hash.scheme().name(), hash.scheme().relative_cost())).collect()
    };
    assert!(costs(&slowest).is_empty());
    let users = [("ada", bcrypt("10")), ("bob", bcrypt("12")), ("eva", bcrypt("11"))];
    for (name, hash) in users.clone() {
        cluster.ask(0, ImportUser(name, hash)).expect("a new user");
        slowest.update(&cluster.nodes[0].view);
    }
    assert_eq!(costs(&slowest), [("Argon2", 2 * 19_456), ("bcrypt", 4096)]);
    assert_eq!(costs(&slowest), costs(&SlowestHashes::from_view(&cluster.nodes[0].view)));
    for (name, hash) in users {
        cluster.ask(0, login(name, &hash)).expect("the password");
    }
    assert!(costs(&SlowestHashes::from_view(&cluster.nodes[0].view)).is_empty());
}

/// Sends a token request as a node does. Returns the number of upgrades, and whether the client authenticated.
fn authenticate(cluster: &mut Cluster, id: &str, secret: &str) -> (usize, bool) {
    let form = [("grant_type", "client_credentials"), ("client_id", id), ("client_secret", secret)];
    let form = Form::parse(serde_urlencoded::to_string(form).expect("pairs").as_bytes()).expect("a form");
    let request = ClientRequest::new(None, form);
    let checks = UpgradeSecret::needed_for(&request, &cluster.nodes[0].view, cluster.now(0).wall);
    let count = checks.into_iter().map(|check| cluster.ask(0, check)).filter(|is_upgraded| *is_upgraded).count();
    (count, cluster.ask(0, IssueToken(request)).is_ok())
}

#[test]
fn imported_secret_is_upgraded_once_and_revoked_like_any_other() {
    let mut cluster = Cluster::with_nodes(1);
    let [rotated, deleted] = [(); 2].map(|()| {
        let id = cluster.create_client(0);
        cluster.ask(0, ImportSecret(id.clone())).expect("the client has a secret");
        id
    });
    let rotate = |cluster: &mut Cluster| {
        cluster.ask(0, RotateSecret { id: rotated.clone() }).expect("the client exists").secret.expect("a secret")
    };
    let new = rotate(&mut cluster);
    assert_eq!(authenticate(&mut cluster, &rotated, &new), (0, true));
    for id in [&rotated, &deleted] {
        assert_eq!(authenticate(&mut cluster, id, "wrong"), (0, false));
        assert_eq!(authenticate(&mut cluster, id, IMPORTED_HASH), (1, true));
        assert_eq!(authenticate(&mut cluster, id, IMPORTED_HASH), (0, true));
        assert_eq!(authenticate(&mut cluster, id, "wrong"), (0, false));
    }
    rotate(&mut cluster);
    cluster.ask(0, DeleteClient { id: deleted.clone() }).expect("the client exists");
    for id in [&rotated, &deleted] {
        assert_eq!(authenticate(&mut cluster, id, IMPORTED_HASH), (0, false));
    }
    assert_eq!(cluster.nodes[0].view.ids(ImportedSecret::COLLECTION, "").count(), 0);
}
