//! Tests second factors and passkeys on a cluster, where each step may reach a different node.

use data_encoding::BASE32_NOPAD;
use serde_json::Value;
use symbolon_core::admin::{AddUser, DeleteUser, EndSessions, Password, ResetFactors};
use symbolon_core::crypto::{JwsAlgorithm, JwsKeys};
use symbolon_core::login::webauthn::RelyingParty;
use symbolon_core::login::*;
use symbolon_core::replica::Table;
use symbolon_core::request::{Context, Decision};
use zeroize::Zeroizing;

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user, plain};
use crate::common::toy_jws::ToyJws;
use crate::software_key::{SoftwareKey, cose};

const SITE: &str = "issuer.example";

fn secret_text(text: &str) -> Zeroizing<String> {
    text.to_owned().into()
}

/// A cluster of two, with eva and adam.
fn two_nodes() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    for name in ["eva", "adam"] {
        cluster.expect_ok(0, new_user(name, &[], plain("quiet maple harbor")));
    }
    cluster.run_ms(5_000);
    cluster
}

fn submit_password(cluster: &mut Cluster, index: usize, user: &str) -> FirstFactorResult {
    cluster.expect_ok(index, login(user, "quiet maple harbor"))
}

fn pending_ticket(cluster: &mut Cluster, index: usize, user: &str) -> Zeroizing<String> {
    match submit_password(cluster, index, user) {
        FirstFactorResult::Half(ticket) => ticket.0,
        FirstFactorResult::In(_) => panic!("the password alone is enough"),
    }
}

fn submit_code(cluster: &mut Cluster, index: usize, ticket: &str, code: &str) -> Result<IssuedSession, LoginFault> {
    cluster
        .ask(index, VerifySecondFactor { ticket: secret_text(ticket), proof: FactorProof::Code(secret_text(code)) })
}

/// A phone with an authenticator app.
struct TotpApp(Vec<u8>);

impl TotpApp {
    fn code(&self, cluster: &Cluster, index: usize) -> String {
        totp::code(&self.0, cluster.now(index).wall)
    }
}

/// The user sets an app up, and gets recovery codes.
fn set_up_totp(cluster: &mut Cluster, index: usize, session: &Session) -> (TotpApp, PlainRecoveryCodes) {
    let started = cluster.ask(index, SetUpAuthenticator { session: session.clone() }).expect("a fresh session");
    let app = TotpApp(BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32"));
    assert!(started.address.contains(&format!("secret={}&issuer={SITE}", *started.secret)));
    let confirm =
        |code: String| ConfirmAuthenticator { session: session.clone(), hidden: started.hidden.clone(), code };
    assert_eq!(cluster.ask(index, confirm("000000".into())), Err(LoginFault::WrongCode.into()));
    let codes = cluster.ask(index, confirm(app.code(cluster, index))).expect("the app shows the right code");
    cluster.run_ms(40_000);
    (app, codes)
}

#[test]
fn codes_are_those_of_rfc_6238() {
    let secret = b"12345678901234567890";
    for (unix_s, expected) in [
        (59, 94_287_082),
        (1_111_111_109, 7_081_804),
        (1_111_111_111, 14_050_471),
        (1_234_567_890, 89_005_924),
        (2_000_000_000, 69_279_037),
        (20_000_000_000, 65_353_130),
    ] {
        assert_eq!(totp::hotp_value(secret, unix_s / totp::TIME_STEP_S) % 100_000_000, expected, "at {unix_s}");
    }
    assert_eq!(totp::code(secret, symbolon_core::time::Wall(1_111_111_109_000)), "081804");
}

#[test]
fn any_node_accepts_second_factor_after_password() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let (app, codes) = set_up_totp(&mut cluster, 0, &session);
    assert_eq!(codes.len(), 8);

    let ticket = pending_ticket(&mut cluster, 0, "eva");
    let awaited = cluster.ask(1, ReadTicket { ticket: ticket.clone() }).expect("a ticket");
    assert_eq!(awaited, SecondFactorOptions { user: "eva".into(), has_app: true, has_passkey: false });
    let code = app.code(&cluster, 1);
    let wrong = format!("{:06}", (code.parse::<u32>().expect("digits") + 1) % 1_000_000);
    assert_eq!(submit_code(&mut cluster, 1, &ticket, &wrong).err(), Some(LoginFault::WrongCode));
    let opened = submit_code(&mut cluster, 1, &ticket, &code).expect("the code is right");
    assert_eq!(opened.session.amr, ["pwd", "otp", "mfa"]);
    cluster.run_ms(100);
    assert!(cluster.is_session_valid(0, &opened.cookie));

    // A code works only once, even across nodes. Another user's code never works.
    for index in [1, 0] {
        assert_eq!(
            submit_code(&mut cluster, index, &ticket, &code).err(),
            Some(LoginFault::WrongCode),
            "on node {index}"
        );
    }
    let adam = cluster.sign_in(0, "adam", "quiet maple harbor").session;
    let (adams, _) = set_up_totp(&mut cluster, 0, &adam);
    let (evas, code) = (pending_ticket(&mut cluster, 0, "eva"), adams.code(&cluster, 0));
    assert_eq!(submit_code(&mut cluster, 0, &evas, &code).err(), Some(LoginFault::WrongCode));

    // Tickets expire, and nothing else counts as one: neither a session nor a ticket of another cluster.
    cluster.run_ms(5 * 60_000);
    let code = app.code(&cluster, 0);
    assert_eq!(submit_code(&mut cluster, 0, &evas, &code).err(), Some(LoginFault::TooLate));
    assert_eq!(submit_code(&mut cluster, 0, &opened.cookie, &code).err(), Some(LoginFault::TooLate));
    assert_eq!(submit_code(&mut cluster, 0, "", &code).err(), Some(LoginFault::TooLate));
}

#[test]
fn recovery_codes_stay_used_after_a_partition() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let (_, codes) = set_up_totp(&mut cluster, 0, &session);
    let ticket = pending_ticket(&mut cluster, 0, "eva");
    assert!(submit_code(&mut cluster, 0, &ticket, &codes[0].to_uppercase()).is_ok(), "however it is typed");
    cluster.run_ms(1_000);
    assert_eq!(submit_code(&mut cluster, 1, &ticket, &codes[0]).err(), Some(LoginFault::WrongCode));

    // Each side of a partition uses a different code. After healing, both codes are used up on both sides.
    cluster.set_partitioned(0, 1, true);
    assert!(submit_code(&mut cluster, 0, &ticket, &codes[1]).is_ok());
    assert!(submit_code(&mut cluster, 1, &ticket, &codes[2]).is_ok());
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(40_000);
    for index in [0, 1] {
        assert_eq!(cluster.nodes[index].view.recovery_codes("eva").expect("some are left").len(), 5);
        for used in &codes[1..3] {
            assert_eq!(submit_code(&mut cluster, index, &ticket, used).err(), Some(LoginFault::WrongCode));
        }
    }
    assert!(submit_code(&mut cluster, 1, &ticket, &codes[3]).is_ok());
}

#[test]
fn factor_change_revokes_all_but_the_current_session() {
    let mut cluster = two_nodes();
    let elsewhere = submit_password(&mut cluster, 1, "eva").signed_in().expect("no second factor").cookie;
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    set_up_totp(&mut cluster, 0, &session);
    assert!(!cluster.is_session_valid(1, &elsewhere));
    let goes_on = cluster.ask(0, ContinueSession { session: session.clone() }).expect("she made the change");
    assert!(cluster.is_session_valid(0, &goes_on.cookie) && cluster.is_session_valid(1, &goes_on.cookie));
    assert_eq!(goes_on.session.authenticated, session.authenticated, "it is no new sign-in");

    // A further change is rejected with the former session, one without the second factor, or an old one.
    let change = |session: &Session| DisableSecondFactor { session: session.clone() };
    assert_eq!(cluster.ask(0, change(&session)), Err(AccountFault::SignInAgain));
    assert_eq!(cluster.ask(0, change(&goes_on.session)), Err(AccountFault::SignInAgain), "it was made by a password");
    cluster.ask(1, EndSessions { user: "eva".into() }).expect("a user");
    cluster.run_ms(100);
    let later = cluster.ask(0, ContinueSession { session }).expect("it seals");
    assert!(!cluster.is_session_valid(0, &later.cookie), "nobody goes on whom another node ended");
}

#[test]
fn revocation_between_a_change_and_its_response_ends_the_continued_session() {
    for is_revoked in [false, true] {
        let mut cluster = two_nodes();
        let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
        let started = cluster.ask(0, SetUpAuthenticator { session: session.clone() }).unwrap();
        let code = TotpApp(BASE32_NOPAD.decode(started.secret.as_bytes()).unwrap()).code(&cluster, 0);
        let call = cluster.begin_request(
            0,
            ConfirmAuthenticator { session: session.clone(), hidden: started.hidden, code },
            None,
        );
        cluster.run_ms(1_000);
        let (_, receipt) = cluster.answers.remove(&call).unwrap();
        if is_revoked {
            cluster.ask(0, EndSessions { user: "eva".into() }).unwrap();
        }
        let cookie = cluster.ask(0, ReissueSession { session, receipt }).unwrap().cookie;
        cluster.run_ms(1_000);
        assert_eq!([0, 1].map(|node| cluster.is_session_valid(node, &cookie)), [!is_revoked; 2]);
    }
}

#[test]
fn factor_changes_require_a_recent_full_sign_in() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let new = |password: &str, session: &Session| ChangePassword {
        session: session.clone(),
        password: secret_text(password),
    };
    let short = cluster.ask(0, new("too short", &session)).expect_err("nine characters");
    assert!(short.to_string().contains("at least 12 characters"), "{short}");
    cluster.run_ms(5 * 60_000);
    assert_eq!(cluster.ask(0, new("a much longer one", &session)), Err(AccountFault::SignInAgain));
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    cluster.ask(0, new("a much longer one", &session)).expect("a fresh session");
    cluster.run_ms(100);
    let former = cluster.ask(1, LogIn { username: "eva".into(), password: secret_text("quiet maple harbor") });
    assert_eq!(former.err(), Some(LoginFault::BadCredentials));
    let password = secret_text("a much longer one");
    assert!(cluster.ask(1, LogIn { username: "eva".into(), password }).is_ok());
}

#[test]
fn a_trusted_browser_is_trusted_for_one_user_until_something_changes() {
    let mut cluster = two_nodes();
    for name in ["eva", "adam"] {
        let session = cluster.sign_in(0, name, "quiet maple harbor").session;
        set_up_totp(&mut cluster, 0, &session);
    }
    let cookie = cluster.ask(0, TrustBrowser { user: "eva".into() }).expect("there is a wrapping key");
    let shown = |cluster: &mut Cluster, index, user| {
        let ticket = pending_ticket(cluster, index, user);
        cluster.ask(index, VerifySecondFactor { ticket, proof: FactorProof::TrustedBrowser(cookie.clone()) })
    };
    assert_eq!(shown(&mut cluster, 1, "eva").expect("trusted").session.amr, ["pwd"]);
    assert_eq!(shown(&mut cluster, 1, "adam").err(), Some(LoginFault::WrongCode));
    cluster.ask(0, EndSessions { user: "eva".into() }).expect("a user");
    cluster.run_ms(100);
    assert_eq!(shown(&mut cluster, 1, "eva").err(), Some(LoginFault::WrongCode));
}

/// Eva adds a passkey.
fn add_passkey(
    cluster: &mut Cluster,
    index: usize,
    session: &Session,
    key: &mut SoftwareKey,
) -> Result<(), AccountFault> {
    let options = cluster.ask(index, BeginPasskeyRegistration { session: session.clone() })?;
    let answer = key.create(&options);
    cluster.ask(index, AddPasskey { session: session.clone(), name: "Laptop".into(), answer })
}

fn begin_passkey_login(cluster: &mut Cluster, index: usize, browser: &str) -> Value {
    cluster.ask(index, BeginPasskeyLogin { browser: secret_text(browser) }).expect("the issuer has a name")
}

fn passkey_login(
    cluster: &mut Cluster,
    index: usize,
    browser: &str,
    key: &SoftwareKey,
) -> Result<IssuedSession, LoginFault> {
    let options = begin_passkey_login(cluster, index, browser);
    cluster.ask(1 - index, LogInWithPasskey { browser: secret_text(browser), answer: key.get(&options) })
}

#[test]
fn a_passkey_signs_its_owner_in() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let mut key = SoftwareKey::new(7, SITE);
    add_passkey(&mut cluster, 0, &session, &mut key).expect("a fresh session");
    cluster.run_ms(100);
    let opened = passkey_login(&mut cluster, 0, "a browser", &key).expect("her passkey");
    assert_eq!((opened.session.user.as_str(), opened.session.amr.join(" ")), ("eva", "hwk mfa".into()));
    assert!(
        submit_password(&mut cluster, 0, "eva").signed_in().is_some(),
        "a passkey alone changes nothing about the password"
    );

    // A passkey's answer is valid once, for the browser that got the challenge, within five minutes.
    let options = begin_passkey_login(&mut cluster, 0, "a browser");
    let refused = |cluster: &mut Cluster, index, browser: &str, key: &SoftwareKey, options: &Value, why: &str| {
        let answered =
            cluster.ask(index, LogInWithPasskey { browser: secret_text(browser), answer: key.get(options) });
        let fault = answered.expect_err(why).to_string();
        assert!(fault.contains(why), "{fault}");
    };
    refused(&mut cluster, 0, "another", &key, &options, "another browser");
    assert!(
        cluster.ask(0, LogInWithPasskey { browser: secret_text("a browser"), answer: key.get(&options) }).is_ok()
    );
    cluster.run_ms(100);
    refused(&mut cluster, 1, "a browser", &key, &options, "already been used");
    let options = begin_passkey_login(&mut cluster, 0, "a browser");
    let registration =
        cluster.ask(0, BeginPasskeyRegistration { session: opened.session.clone() }).expect("a full sign-in");
    refused(&mut cluster, 0, "a browser", &key, &registration, "challenge is invalid");

    // Every wrong value from the authenticator or the browser is detected.
    let broken = |spoil: fn(&mut SoftwareKey)| {
        let mut other = SoftwareKey::new(7, SITE);
        spoil(&mut other);
        other
    };
    refused(
        &mut cluster,
        0,
        "a browser",
        &broken(|key| key.origin = "https://evil.example".into()),
        &options,
        "origin does not match",
    );
    let foreign = broken(|key| key.site = "evil.example".into());
    refused(&mut cluster, 0, "a browser", &foreign, &options, "different site");
    refused(&mut cluster, 0, "a browser", &broken(|key| key.verifies = false), &options, "verify your identity");
    refused(
        &mut cluster,
        0,
        "a browser",
        &broken(|key| key.handle = Some("AAAA".into())),
        &options,
        "not registered",
    );
    refused(&mut cluster, 0, "a browser", &broken(|key| key.flags = BACKED_UP), &options, "malformed");
    let mut forged = SoftwareKey::new(8, SITE);
    forged.credential = key.credential.clone();
    refused(&mut cluster, 0, "a browser", &forged, &options, "signature is invalid");
    refused(&mut cluster, 0, "a browser", &SoftwareKey::new(9, SITE), &options, "not registered");
    cluster.run_ms(5 * 60_000);
    refused(&mut cluster, 0, "a browser", &key, &options, "challenge has expired");
}

const BACKUP_ELIGIBLE: u8 = 0x08;
const BACKED_UP: u8 = 0x10;

#[test]
fn registration_checks_backup_flags_and_stores_valid_transports() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let mut register = |fill, flags, transports: &[&str]| {
        let begin = || BeginPasskeyRegistration { session: session.clone() };
        let mut key = SoftwareKey::new(fill, SITE);
        key.flags = flags;
        let mut answer = key.create(&cluster.ask(0, begin()).expect("a fresh session"));
        answer.response.transports = Some(transports.iter().map(|&name| name.to_owned()).collect());
        let id = key.get_json(&Value::Null)["id"].take();
        cluster.ask(0, AddPasskey { session: session.clone(), name: String::new(), answer }).ok()?;
        let options = cluster.ask(0, begin()).expect("a fresh session");
        Some(options["excludeCredentials"].as_array()?.iter().find(|it| it["id"] == id)?.get("transports").cloned())
    };
    assert_eq!(register(1, BACKED_UP, &[]), None);
    let names = ["hybrid", "future"];
    assert_eq!(register(2, BACKUP_ELIGIBLE | BACKED_UP, &names), Some(Some(names.as_slice().into())));
    assert_eq!(register(3, BACKUP_ELIGIBLE, &[]), Some(None));
    assert_eq!(register(4, 0, &["usb"; 9]), Some(None));
    assert_eq!(register(5, 0, &["usb", &"x".repeat(33)]), Some(None));
}

/// Two nodes that support other algorithms beside ES256.
fn two_nodes_with_fake_jws() -> Cluster {
    let mut cluster = two_nodes();
    cluster.restart_with_toy_jws();
    cluster.run_ms(5_000);
    cluster
}

#[test]
fn a_passkey_may_have_a_key_for_ed25519_or_rsa() {
    let mut cluster = two_nodes_with_fake_jws();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let options = cluster.ask(0, BeginPasskeyRegistration { session }).expect("a fresh session");
    let offered = options["pubKeyCredParams"].as_array().expect("a list").iter().map(|one| one["alg"].as_i64());
    assert_eq!(offered.collect::<Vec<_>>(), [Some(-7), Some(-8), Some(-257)]);
    for (fill, algorithm) in [(1, JwsAlgorithm::EdDsa), (2, JwsAlgorithm::Rs256)] {
        let toy = |seed| ToyJws::default().signing_key(algorithm, &[seed; 40]).expect("toys are easily made");
        let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
        let mut key = SoftwareKey::with_key(fill, SITE, toy(fill));
        add_passkey(&mut cluster, 0, &session, &mut key).expect("a key that is known here");
        cluster.run_ms(100);
        let opened = passkey_login(&mut cluster, 0, "a browser", &key).expect("her passkey");
        assert_eq!(opened.session.user, "eva", "{algorithm:?}");
        let mut forged = SoftwareKey::with_key(fill, SITE, toy(9));
        let fault = |answer: Result<IssuedSession, LoginFault>| answer.expect_err("it is another key").to_string();
        assert!(fault(passkey_login(&mut cluster, 0, "a browser", &forged)).contains("signature is invalid"));
        // A key verifies nothing but its own algorithm.
        forged = SoftwareKey::new(fill, SITE);
        assert!(fault(passkey_login(&mut cluster, 0, "a browser", &forged)).contains("signature is invalid"));
    }
}

#[test]
fn passkey_with_mismatched_algorithm_is_rejected() {
    let mut cluster = two_nodes_with_fake_jws();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let (x, odd, e) = (&[7; 32][..], &[7; 31][..], &[1, 0, 1][..]);
    let rsa = |bytes: usize, exponent: &[u8]| cose(3, -257, None, &[(-1, &vec![0xc1; bytes]), (-2, exponent)]);
    let leading_zero = [&[0][..], &[0xc1; 256]].concat();
    for (what, spoilt) in [
        ("RSA of 1024 bits", rsa(128, e)),
        ("RSA of 2040 bits", rsa(255, e)),
        ("RSA of 4104 bits", rsa(513, e)),
        ("RSA with a small exponent", rsa(256, &[3])),
        ("RSA without an exponent", cose(3, -257, None, &[(-1, &[0xc1; 256])])),
        ("RSA with a zero in front", cose(3, -257, None, &[(-1, &leading_zero), (-2, e)])),
        ("RSA for ES256", cose(3, -7, None, &[(-1, &[0xc1; 256]), (-2, e)])),
        ("RSA for an algorithm with SHA-1", cose(3, -32767, None, &[(-1, &[0xc1; 256]), (-2, e)])),
        ("Ed25519 for RS256", cose(1, -257, Some(6), &[(-2, x)])),
        ("Ed25519 that is short", cose(1, -8, Some(6), &[(-2, odd)])),
        ("X25519 for EdDSA", cose(1, -8, Some(4), &[(-2, x)])),
        ("P-256 for EdDSA", cose(2, -8, Some(1), &[(-2, x), (-3, x)])),
        ("P-256 without y", cose(2, -7, Some(1), &[(-2, x)])),
        ("P-256 with a short y", cose(2, -7, Some(1), &[(-2, &[7; 33]), (-3, odd)])),
        ("P-384 for ES256", cose(2, -7, Some(2), &[(-2, x), (-3, x)])),
        ("half a key", rsa(256, e)[..200].to_vec()),
        ("nothing", Vec::new()),
    ] {
        let mut key = SoftwareKey::with_cose_key(7, SITE, spoilt);
        let fault = add_passkey(&mut cluster, 0, &session, &mut key).expect_err(what).to_string();
        assert!(fault.contains("its key must use ES256"), "{what}: {fault}");
    }
    let nowhere = cose(2, -7, Some(1), &[(-2, x), (-3, x)]);
    let mut key = SoftwareKey::with_cose_key(7, SITE, nowhere);
    let fault = add_passkey(&mut cluster, 0, &session, &mut key).expect_err("no point of the curve").to_string();
    assert!(fault.contains("public key is invalid"), "{fault}");
    for (fill, bytes) in [(1, 256), (2, 512)] {
        let mut key = SoftwareKey::with_cose_key(fill, SITE, rsa(bytes, e));
        let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
        add_passkey(&mut cluster, 0, &session, &mut key).expect("2048 and 4096 bits are right");
    }
}

#[test]
fn a_passkey_can_be_the_second_factor() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let codes = cluster.ask(0, NewRecoveryCodes { session: session.clone() });
    assert!(codes.expect_err("there is nothing to recover").to_string().contains("require a second factor"));
    let mut key = SoftwareKey::new(7, SITE);
    key.verifies = false;
    add_passkey(&mut cluster, 0, &session, &mut key).expect("a fresh session");
    let session = cluster.ask(0, ContinueSession { session }).expect("it seals").session;
    assert_eq!(cluster.ask(0, NewRecoveryCodes { session }).expect("a fresh session").len(), 8);
    cluster.run_ms(100);

    let ticket = pending_ticket(&mut cluster, 0, "eva");
    let options = begin_passkey_login(&mut cluster, 1, &ticket);
    assert_eq!(options["allowCredentials"].as_array().map(Vec::len), Some(1));
    assert_eq!(options["allowCredentials"][0]["transports"][0], "internal");
    let opened = passkey_login(&mut cluster, 0, &ticket, &key).expect("her passkey");
    assert_eq!(opened.session.amr, ["pwd", "hwk", "mfa"]);

    // Another user's passkey is not accepted.
    let adam = cluster.sign_in(0, "adam", "quiet maple harbor").session;
    let mut adams = SoftwareKey::new(8, SITE);
    add_passkey(&mut cluster, 0, &adam, &mut adams).expect("a fresh session");
    cluster.run_ms(100);
    let fault = passkey_login(&mut cluster, 0, &ticket, &adams).expect_err("she has another");
    assert!(fault.to_string().contains("another user"), "{fault}");
    // Nor can adam take over eva's passkey.
    let adam = cluster.sign_in(0, "adam", "quiet maple harbor").session;
    assert!(add_passkey(&mut cluster, 0, &adam, &mut SoftwareKey::new(7, SITE)).is_err());

    // Removing the last passkey turns the second factor off.
    let credential = key.credential.clone();
    cluster.ask(0, RemovePasskey { session: opened.session, credential }).expect("a full sign-in");
    cluster.run_ms(100);
    assert!(passkey_login(&mut cluster, 0, "a browser", &key).is_err());
    assert!(submit_password(&mut cluster, 1, "eva").signed_in().is_some());
}

#[test]
fn factors_are_removed_by_user_deletion_or_administrator_reset() {
    for end in ["reset", "delete"] {
        let (mut cluster, mut key) = (two_nodes(), SoftwareKey::new(7, SITE));
        let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
        add_passkey(&mut cluster, 0, &session, &mut key).expect("a fresh session");
        let session = cluster.ask(0, ContinueSession { session }).expect("it seals").session;
        set_up_totp(&mut cluster, 0, &session);
        pending_ticket(&mut cluster, 1, "eva");
        match end {
            "reset" => cluster.ask(1, ResetFactors { name: "eva".into() }).expect("a user"),
            _ => {
                cluster.ask(1, DeleteUser { name: "eva".into() }).expect("a user");
                let password = Some(Password::Plain(secret_text("quiet maple harbor")));
                let profile = Value::Object(Default::default());
                let eva = AddUser { name: "eva".into(), profile, groups: Default::default(), password };
                cluster.ask(1, eva).map(drop).expect("the name is free");
            }
        }
        cluster.run_ms(1_000);
        assert!(cluster.nodes[0].view.factor_cells("eva").is_empty(), "after {end}");
        assert!(passkey_login(&mut cluster, 0, "a browser", &key).is_err(), "after {end}");
        assert_eq!(cluster.view(0).must_enrol("eva"), end == "reset");
    }
}

#[test]
fn totp_secret_is_stored_encrypted_and_survives_restart() {
    let mut cluster = two_nodes();
    cluster.frames.clear();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let (app, _) = set_up_totp(&mut cluster, 0, &session);
    let shows = |bytes: &[u8]| bytes.windows(app.0.len()).any(|part| part == app.0);
    assert!(!cluster.frames.is_empty() && !cluster.frames.iter().any(|(_, _, frame)| shows(frame)));
    for node in &cluster.nodes {
        assert!(node.view.authenticator("eva").is_some_and(|known| known.secret[..] == app.0));
        assert!(node.disk.keys().any(|(table, key)| *table == Table::Cells && key.starts_with(&[15])));
        assert!(!node.disk.values().any(|row| shows(row)));
    }
    cluster.reboot(1);
    cluster.run_ms(5_000);
    let (ticket, code) = (pending_ticket(&mut cluster, 1, "eva"), app.code(&cluster, 1));
    assert!(submit_code(&mut cluster, 1, &ticket, &code).is_ok());
}

#[test]
fn passkeys_belong_to_the_issuer_whatever_its_address_looks_like() {
    let party = |issuer| RelyingParty::for_issuer(issuer).map(|party| (party.id, party.origin));
    let site = |id: &str, origin: &str| Some((id.to_owned(), origin.to_owned()));
    assert_eq!(party("https://id.example/auth"), site("id.example", "https://id.example"));
    assert_eq!(party("https://ID.example:443"), site("id.example", "https://id.example"));
    assert_eq!(party("http://localhost:8080"), site("localhost", "http://localhost:8080"));
    for address in ["https://10.0.0.1:8443", "https://[::1]:8443", "id.example"] {
        assert_eq!(party(address), None, "{address}");
    }
}

#[test]
fn authenticator_setup_lasts_15_minutes_in_the_session_that_began_it() {
    let mut cluster = two_nodes();
    let session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let other_session = cluster.sign_in(0, "eva", "quiet maple harbor").session;
    let started = cluster.expect_ok(0, SetUpAuthenticator { session: session.clone() });
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");

    let is_accepted = |cluster: &Cluster, session: &Session, minutes: u64| {
        cluster.read(0, |on| {
            let mut now = on.now;
            now.wall = now.wall.after(std::time::Duration::from_secs(minutes * 60));
            let code = totp::code(&secret, now.wall);
            let request = ConfirmAuthenticator { session: session.clone(), hidden: started.hidden.clone(), code };
            request.evaluate(&Context { now, ..*on }).is_ok()
        })
    };
    assert!(is_accepted(&cluster, &session, 14));
    assert!(!is_accepted(&cluster, &session, 16));
    assert!(is_accepted(&cluster, &other_session, 4));
    assert!(!is_accepted(&cluster, &other_session, 6));

    cluster.expect_ok(0, EndSessions { user: "eva".into() });
    assert!(!is_accepted(&cluster, &session, 14));
}
