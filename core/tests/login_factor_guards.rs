//! Tests the limits of second factors and passkeys: when each proof expires, whom it signs in, and which sessions may
//! change factors.

use std::time::Duration;

use sha2::{Digest, Sha256};
use symbolon_core::admin::EndSessions;
use symbolon_core::login::webauthn::PublicKeyCredential;
use symbolon_core::login::*;
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user, plain};
use crate::software_key::SoftwareKey;

const SITE: &str = "issuer.example";
const PASSWORD: &str = "quiet maple harbor";
const MINUTE: Duration = Duration::from_secs(60);
/// The distance from an expiry at which tests present a credential.
const MARGIN: Duration = Duration::from_secs(5);

/// One node with the user eva, who has a passkey and an authenticator app.
struct Fixture {
    cluster: Cluster,
    key: SoftwareKey,
    totp_secret: Vec<u8>,
    recovery_codes: PlainRecoveryCodes,
}

impl Fixture {
    fn new() -> Fixture {
        let mut cluster = Cluster::with_nodes(1);
        cluster.expect_ok(0, new_user("eva", &[], plain(PASSWORD)));
        let session = cluster.sign_in(0, "eva", PASSWORD).session;

        let mut key = SoftwareKey::new(7, SITE);
        let answer = key.create(&cluster.expect_ok(0, BeginPasskeyRegistration { session: session.clone() }));
        cluster.expect_ok(0, AddPasskey { session: session.clone(), name: String::new(), answer });

        // The setup uses up a TOTP code, so tests begin after its time step.
        let (totp_secret, recovery_codes) = cluster.add_authenticator(0, session);
        cluster.run_ms(150_000);
        Fixture { cluster, key, totp_secret, recovery_codes }
    }

    fn ticket(&mut self) -> Zeroizing<String> {
        match self.cluster.expect_ok(0, login("eva", PASSWORD)) {
            FirstFactorResult::Half(Ticket(ticket)) => ticket,
            FirstFactorResult::In(_) => panic!("the password alone opens a session"),
        }
    }

    fn code_request(&mut self, code: &str) -> VerifySecondFactor {
        VerifySecondFactor { ticket: self.ticket(), proof: FactorProof::Code(code.to_owned().into()) }
    }

    fn sign_in_with_all_factors(&mut self) -> Session {
        let code = self.recovery_codes.pop().expect("an unused code");
        let request = self.code_request(&code);
        self.cluster.expect_ok(0, request).session
    }

    /// A valid passkey assertion after `edit`, with a signature that covers the edit.
    fn assertion(&mut self, edit: impl FnOnce(&mut PublicKeyCredential)) -> LogInWithPasskey {
        let browser = Zeroizing::new("a browser".to_owned());
        let mut answer = self.key.get(&self.cluster.expect_ok(0, BeginPasskeyLogin { browser: browser.clone() }));
        edit(&mut answer);

        let response = &mut answer.response;
        let signed = [&response.authenticator_data[..], &Sha256::digest(&response.client_data)].concat();
        response.signature = self.key.sign(&signed);
        LogInWithPasskey { browser, answer }
    }
}

#[test]
fn assertion_requires_the_sign_in_ceremony_and_user_presence() {
    const FLAGS_OFFSET: usize = 32;
    const USER_PRESENT: u8 = 0x01;
    let mut fixture = Fixture::new();

    let for_registration = fixture.assertion(|answer| {
        let client_data = String::from_utf8_lossy(&answer.response.client_data);
        answer.response.client_data = client_data.replace("webauthn.get", "webauthn.create").into_bytes();
    });
    let unattended = fixture.assertion(|answer| answer.response.authenticator_data[FLAGS_OFFSET] &= !USER_PRESENT);
    for (request, reason) in [(for_registration, "different WebAuthn operation"), (unattended, "user presence")] {
        let fault = fixture.cluster.ask(0, request).expect_err(reason);
        assert!(fault.to_string().contains(reason), "{fault}");
    }

    let valid = fixture.assertion(|_| ());
    fixture.cluster.expect_ok(0, valid);
}

#[test]
fn ticket_and_passkey_challenge_last_five_minutes() {
    let mut fixture = Fixture::new();
    let ticket = ReadTicket { ticket: fixture.ticket() };
    let assertion = fixture.assertion(|_| ());

    for (delay, is_valid) in [(5 * MINUTE - MARGIN, true), (5 * MINUTE + MARGIN, false)] {
        assert_eq!(fixture.cluster.predict(0, delay, &ticket).is_ok(), is_valid, "the ticket after {delay:?}");
        assert_eq!(fixture.cluster.predict(0, delay, &assertion).is_ok(), is_valid, "the challenge after {delay:?}");
    }
}

#[test]
fn browser_is_trusted_for_30_days() {
    let mut fixture = Fixture::new();
    let cookie = fixture.cluster.ask(0, TrustBrowser { user: "eva".into() }).expect("a wrapping key");
    let lifetime = 30 * 24 * 60 * MINUTE;

    // The cookie is presented with a new ticket, which a session that outlasts the cookie provides.
    let mut session = fixture.sign_in_with_all_factors();
    session.expires = session.expires.after(lifetime);

    for (delay, fault) in [(lifetime - MARGIN, None), (lifetime + MARGIN, Some(LoginFault::WrongCode))] {
        let demand = DemandSecondFactor { session: session.clone(), is_permitted: false };
        let Ticket(ticket) = fixture.cluster.predict(0, delay, &demand).expect("a ticket");
        let request = VerifySecondFactor { ticket, proof: FactorProof::TrustedBrowser(cookie.clone()) };
        assert_eq!(fixture.cluster.predict(0, delay, &request).err(), fault, "after {delay:?}");
    }
}

#[test]
fn ticket_is_not_a_session_cookie() {
    let mut fixture = Fixture::new();
    let cookie = fixture.ticket();
    assert!(matches!(fixture.cluster.ask(0, OpenSession { cookie }), Err(SessionFault::Void(_))));
}

#[test]
fn totp_code_is_valid_within_one_time_step_and_only_once() {
    let mut fixture = Fixture::new();
    let now_s = fixture.cluster.now(0).wall.seconds();
    let secret = fixture.totp_secret.clone();
    let code = |steps: i64| totp::code(&secret, Wall::from_seconds(now_s.strict_add_signed(steps * 30)));

    for steps in -3_i64..=3 {
        let request = fixture.code_request(&code(steps));
        let is_accepted = fixture.cluster.predict(0, Duration::ZERO, &request).is_ok();
        assert_eq!(is_accepted, steps.abs() <= 1, "{steps} steps from now");
    }

    // The next time step would still accept the code, so its use must be remembered until then.
    let first_use = fixture.code_request(&code(0));
    fixture.cluster.expect_ok(0, first_use);
    fixture.cluster.run_ms(30_000);
    let replay = fixture.code_request(&code(0));
    assert_eq!(fixture.cluster.ask(0, replay).err(), Some(LoginFault::WrongCode));
}

#[test]
fn recovery_code_of_another_user_is_rejected() {
    let mut fixture = Fixture::new();
    fixture.cluster.expect_ok(0, new_user("adam", &[], plain(PASSWORD)));
    let session = fixture.cluster.sign_in(0, "adam", PASSWORD).session;
    let (_, codes) = fixture.cluster.add_authenticator(0, session);

    let request = fixture.code_request(&codes[0]);
    assert_eq!(fixture.cluster.ask(0, request).err(), Some(LoginFault::WrongCode));
}

#[test]
fn passkey_registration_is_accepted_once() {
    let mut fixture = Fixture::new();
    let session = fixture.sign_in_with_all_factors();
    let options = fixture.cluster.expect_ok(0, BeginPasskeyRegistration { session: session.clone() });
    let answer = SoftwareKey::new(8, SITE).create(&options);
    let request = || AddPasskey { session: session.clone(), name: String::new(), answer: answer.clone() };

    fixture.cluster.expect_ok(0, request());
    assert!(matches!(fixture.cluster.ask(0, request()), Err(AccountFault::Login(LoginFault::Passkey(_)))));
}

#[test]
fn every_factor_change_requires_a_recent_sign_in_that_has_not_ended() {
    let mut fixture = Fixture::new();
    let session = fixture.sign_in_with_all_factors();
    let Fixture { mut cluster, key, .. } = fixture;

    // This challenge outlasts the five minutes of the sign-in.
    cluster.run_ms(4 * 60_000);
    let options = cluster.expect_ok(0, BeginPasskeyRegistration { session: session.clone() });
    let answer = SoftwareKey::new(8, SITE).create(&options);
    let add_passkey = AddPasskey { session: session.clone(), name: String::new(), answer };
    let remove_passkey = RemovePasskey { session: session.clone(), credential: key.credential };
    let faults = |cluster: &Cluster, delay| {
        [
            cluster.predict(0, delay, &add_passkey).err(),
            cluster.predict(0, delay, &remove_passkey).err(),
            cluster.predict(0, delay, &NewRecoveryCodes { session: session.clone() }).err(),
            cluster.predict(0, delay, &DisableSecondFactor { session: session.clone() }).err(),
        ]
    };
    let rejected = [const { Some(AccountFault::SignInAgain) }; 4];

    assert_eq!(faults(&cluster, MINUTE - MARGIN), [None, None, None, None]);
    assert_eq!(faults(&cluster, MINUTE + MARGIN), rejected);

    cluster.expect_ok(0, EndSessions { user: "eva".into() });
    assert_eq!(faults(&cluster, Duration::ZERO), rejected);
    let change = ChangePassword { session, password: "another long password".to_owned().into() };
    assert_eq!(cluster.ask(0, change), Err(AccountFault::SignInAgain));
}
