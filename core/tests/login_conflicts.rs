//! Conflicting changes to one account on two sides of a partition. The attacker's change is always the later one, and
//! must not win.

use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, EditUser, EndSessions, Password, ResetFactors};
use symbolon_core::login::*;
use symbolon_core::oauth::{IsKnownBrowser, RememberBrowser};
use symbolon_core::request::Actor;
use symbolon_core::request::Change;
use symbolon_core::state::{Authenticator, DenialReason, Enrolment};

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::{login, plain};
use crate::software_key::SoftwareKey;

const LEAKED: &str = "the leaked password";
const OLD_ADDRESS: &str = "lost@example.org";

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    let profile = json!({ "email": OLD_ADDRESS, "email_verified": true });
    let eva = AddUser { name: "eva".into(), profile, groups: Default::default(), password: plain(LEAKED) };
    cluster.ask(0, eva).expect("she is new");
    cluster.run_ms(2_000);
    cluster
}

/// Runs `first` and then `later` while the two nodes are partitioned, and lets them merge.
fn partitioned<T>(
    cluster: &mut Cluster,
    first: impl FnOnce(&mut Cluster),
    later: impl FnOnce(&mut Cluster) -> T,
) -> T {
    cluster.set_partitioned(0, 1, true);
    first(cluster);
    cluster.run_ms(1_000);
    let result = later(cluster);
    cluster.heal(0, 1, 20_000);
    result
}

fn edit(cluster: &mut Cluster, index: usize, profile: Value, password: Option<Password>) {
    cluster.ask(index, EditUser { name: "eva".into(), profile, password }).expect("she exists");
}

fn reset_factors(cluster: &mut Cluster) {
    cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
}

fn submit_password(cluster: &mut Cluster, index: usize, password: &str) -> Option<FirstFactorResult> {
    cluster.ask(index, login("eva", password)).ok()
}

/// Signs in with the password, and with this code if a second factor is required.
fn sign_in(cluster: &mut Cluster, index: usize, code: &str) -> Option<Session> {
    match submit_password(cluster, index, LEAKED)? {
        FirstFactorResult::In(logged_in) => Some(logged_in.session),
        FirstFactorResult::Half(Ticket(ticket)) => {
            let proof = FactorProof::Code(code.to_owned().into());
            Some(cluster.ask(index, VerifySecondFactor { ticket, proof }).ok()?.session)
        }
    }
}

/// Like [`enrol`], on the first node after a reset.
fn enrol_with_link(cluster: &mut Cluster) -> (Vec<u8>, PlainRecoveryCodes) {
    let Some(FirstFactorResult::Half(Ticket(ticket))) = submit_password(cluster, 0, LEAKED) else {
        panic!("the password alone must not sign in")
    };
    let mut proof = EnrolmentProof { ticket, link: None };
    assert_eq!(cluster.ask(0, BeginAuthenticatorEnrolment(proof.clone())).err(), Some(AccountFault::LinkRequired));

    let link = cluster.expect_ok(0, MakeEnrolmentLink { user: "eva".into(), maker: Actor::Operator });
    proof.link = link.as_ref().map(crate::common::requests::link_token);
    let started = cluster.expect_ok(0, BeginAuthenticatorEnrolment(proof.clone()));
    let secret = data_encoding::BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
    let factor =
        FactorToEnrol::Authenticator { hidden: started.hidden, code: totp::code(&secret, cluster.now(0).wall) };
    let codes = cluster.expect_ok(0, Enrol { proof, user: "eva".into(), factor }).codes;
    cluster.run_ms(31_000);
    assert!(!cluster.view(0).requires_two_factors("eva"), "she may turn it off again");
    (secret, codes)
}

/// Sets up an authenticator app, and returns its secret and the new recovery codes.
fn enrol(cluster: &mut Cluster, index: usize, code: &str) -> (Vec<u8>, PlainRecoveryCodes) {
    let session = sign_in(cluster, index, code).expect("valid credentials");
    let enrolled = cluster.add_authenticator(index, session);
    cluster.run_ms(31_000);
    enrolled
}

fn accepts_totp_secret(cluster: &mut Cluster, index: usize, secret: &[u8]) -> bool {
    let code = totp::code(secret, cluster.now(index).wall);
    sign_in(cluster, index, &code).is_some_and(|session| session.amr.len() > 1)
}

#[test]
fn neither_of_two_concurrent_passwords_works_until_a_new_one_is_set() {
    let mut cluster = cluster();
    let [safe, stolen, new] = ["set by the administrator", "set with the leaked one", "set after the merge"];
    let change = |cluster: &mut Cluster| {
        let session = sign_in(cluster, 1, "").expect("this side still has the leaked password");
        cluster.ask(1, ChangePassword { session, password: stolen.to_owned().into() }).expect("a fresh session");
    };
    partitioned(&mut cluster, |cluster| edit(cluster, 0, json!({}), plain(safe)), change);
    for index in [0, 1] {
        assert!(
            [LEAKED, safe, stolen].iter().all(|password| submit_password(&mut cluster, index, password).is_none())
        );
    }
    edit(&mut cluster, 0, json!({}), plain(new));
    cluster.run_ms(2_000);
    assert!(submit_password(&mut cluster, 1, new).is_some());
}

#[test]
fn address_that_returns_with_a_concurrent_edit_is_unverified_until_it_is_verified_again() {
    let is_verified = |cluster: &mut Cluster| {
        let by_address = cluster.nodes[0].view.find_user(OLD_ADDRESS).is_some();
        assert_eq!(cluster.ask(0, ForgotPassword { typed: "eva".into() }).is_some(), by_address);
        by_address
    };
    for (next, verifies) in [(json!({ "locale": "de" }), false), (json!({ "email_verified": true }), true)] {
        let mut cluster = cluster();
        let corrected = json!({ "email": "eva@example.org", "email_verified": true });
        let verify =
            |cluster: &mut Cluster| [false, true].map(|it| edit(cluster, 1, json!({ "email_verified": it }), None));
        partitioned(&mut cluster, |cluster| edit(cluster, 0, corrected, None), verify);
        assert_eq!(cluster.nodes[1].view.user("eva").expect("she exists").profile.email_verified, Some(false));
        assert!(!is_verified(&mut cluster));
        edit(&mut cluster, 0, next, None);
        assert_eq!(is_verified(&mut cluster), verifies);
    }
}

#[test]
fn concurrent_edits_of_other_fields_leave_the_address_verified() {
    let mut cluster = cluster();
    let nickname = |cluster: &mut Cluster| edit(cluster, 1, json!({ "nickname": "Evi" }), None);
    partitioned(&mut cluster, |cluster| edit(cluster, 0, json!({ "locale": "de" }), None), nickname);
    assert!(cluster.nodes[0].view.find_user(OLD_ADDRESS).is_some());
}

#[test]
fn reset_invalidates_factors_that_were_written_concurrently() {
    let mut cluster = cluster();
    let (_, codes) = enrol(&mut cluster, 0, "");
    let mut key = SoftwareKey::new(7, "issuer.example");
    partitioned(&mut cluster, reset_factors, |cluster| {
        enrol(cluster, 1, &codes[0]);
        let session = sign_in(cluster, 1, &codes[1]).expect("this side still has the codes");
        let answer = key
            .create(&cluster.ask(1, BeginPasskeyRegistration { session: session.clone() }).expect("a fresh session"));
        cluster.ask(1, AddPasskey { session, name: String::new(), answer }).expect("a valid answer");
    });
    for index in [0, 1] {
        let view = &cluster.nodes[index].view;
        assert!(!view.has_second_factor("eva") && view.passkeys("eva").is_empty());
        let browser = || "a browser".to_owned().into();
        let answer = key.get(&cluster.ask(index, BeginPasskeyLogin { browser: browser() }).expect("a challenge"));
        assert!(cluster.ask(index, LogInWithPasskey { browser: browser(), answer }).is_err());
    }
}

#[test]
fn factors_enrolled_after_a_reset_beat_those_that_did_not_know_of_it() {
    let mut cluster = cluster();
    let (_, old_codes) = enrol(&mut cluster, 0, "");
    let mut own = Default::default();
    let recover = |cluster: &mut Cluster| {
        reset_factors(cluster);
        own = enrol_with_link(cluster);
    };
    let (stolen, _) = partitioned(&mut cluster, recover, |cluster| enrol(cluster, 1, &old_codes[0]));
    assert!(!accepts_totp_secret(&mut cluster, 1, &stolen) && sign_in(&mut cluster, 1, &old_codes[1]).is_none());
    assert!(accepts_totp_secret(&mut cluster, 1, &own.0) && sign_in(&mut cluster, 1, &own.1[0]).is_some());
}

fn reset_and_enrol(cluster: &mut Cluster, index: usize) -> (Vec<u8>, PlainRecoveryCodes) {
    cluster.ask(index, ResetFactors { name: "eva".into() }).expect("she exists");
    enrol(cluster, index, "")
}

fn password_alone_signs_in(cluster: &mut Cluster, index: usize) -> bool {
    matches!(submit_password(cluster, index, LEAKED), Some(FirstFactorResult::In(_)))
}

#[test]
fn concurrent_resets_with_new_factors_require_an_enrolment_link_without_a_policy() {
    let mut cluster = cluster();
    let (app, mut own) = (cluster.create_client(0), Default::default());
    let other =
        partitioned(&mut cluster, |cluster| own = reset_and_enrol(cluster, 0), |cluster| reset_and_enrol(cluster, 1));
    for (index, (secret, codes)) in [own, other].into_iter().enumerate() {
        assert!(!password_alone_signs_in(&mut cluster, index));
        assert!(!accepts_totp_secret(&mut cluster, index, &secret));
        assert!(sign_in(&mut cluster, index, &codes[0]).is_none());
        let view = &cluster.nodes[index].view;
        assert_eq!(view.enrolment("eva", cluster.now(index).wall), Some(Enrolment::AfterReset));
        // LDAP binds, app passwords and tokens depend on this check.
        assert_eq!(view.may_use_after("eva", &app, false), Err(DenialReason::NoSecondFactor));
    }

    let Some(FirstFactorResult::Half(Ticket(ticket))) = submit_password(&mut cluster, 0, LEAKED) else {
        panic!("the password must lead to the enrollment")
    };
    let mut proof = EnrolmentProof { ticket, link: None };
    assert_eq!(cluster.ask(0, BeginPasskeyEnrolment(proof.clone())).err(), Some(AccountFault::LinkRequired));
    let link = cluster.ask(0, MakeEnrolmentLink { user: "eva".into(), maker: Actor::Operator });
    let link = link.expect("she has no factor").expect("a wrapping key");
    proof.link = link.address.rsplit('/').next().map(|value| value.to_owned().into());
    let options = cluster.ask(0, BeginPasskeyEnrolment(proof.clone())).expect("the link permits it");
    let answer = SoftwareKey::new(7, "issuer.example").create(&options);
    let (credential, factor) = (answer.id.clone(), FactorToEnrol::Passkey { name: String::new(), answer });
    let enrolled = cluster.ask(0, Enrol { proof, user: "eva".into(), factor }).expect("a valid passkey");

    // No policy applies, so she may remove her last factor, although the invalid authenticator apps are still stored.
    let session = sign_in(&mut cluster, 0, &enrolled.codes[0]).expect("a new recovery code");
    cluster.ask(0, RemovePasskey { session, credential }).expect("a fresh session");
    cluster.run_ms(2_000);
    assert!(password_alone_signs_in(&mut cluster, 1));
}

#[test]
fn reset_that_no_factor_follows_leaves_the_password_alone() {
    let mut cluster = cluster();
    partitioned(&mut cluster, reset_factors, |cluster| reset_and_enrol(cluster, 1));
    assert!(password_alone_signs_in(&mut cluster, 1));

    partitioned(&mut cluster, |cluster| drop(reset_and_enrol(cluster, 0)), |cluster| reset_and_enrol(cluster, 1));
    assert!(!password_alone_signs_in(&mut cluster, 0));
    reset_factors(&mut cluster);
    assert!(password_alone_signs_in(&mut cluster, 0));
}

#[test]
fn neither_of_two_concurrent_authenticator_apps_works() {
    let mut cluster = cluster();
    let (_, codes) = enrol(&mut cluster, 0, "");
    let mut own = Vec::new();
    let (stolen, _) = partitioned(
        &mut cluster,
        |cluster| own = enrol(cluster, 0, &codes[0]).0,
        |cluster| enrol(cluster, 1, &codes[1]),
    );
    assert!(!accepts_totp_secret(&mut cluster, 0, &own) && !accepts_totp_secret(&mut cluster, 0, &stolen));
    let (new, _) = enrol(&mut cluster, 0, &codes[2]);
    assert!(accepts_totp_secret(&mut cluster, 1, &new));
}

#[test]
fn stored_factor_without_known_resets_is_required_after_a_reset() {
    let mut cluster = cluster();
    reset_factors(&mut cluster);
    cluster.run_ms(5_000);
    let (secret, _) = enrol(&mut cluster, 1, "");
    let stored = cluster.nodes[1].view.get::<Authenticator>("eva").expect("an authenticator").clone();

    cluster
        .ask(1, Write(vec![Change::put("eva", &Authenticator { resets: None, ..stored }).expect("a valid value")]));
    cluster.run_ms(5_000);

    assert!(sign_in(&mut cluster, 0, "").is_none() && accepts_totp_secret(&mut cluster, 0, &secret));
}

#[test]
fn known_browser_cookie_ends_with_a_revocation_and_with_a_new_password() {
    let mut cluster = cluster();
    let remember = |cluster: &mut Cluster| {
        let cookie = cluster.ask(0, RememberBrowser { user: "eva".into() }).expect("a wrapping key");
        move |user: &str| IsKnownBrowser { cookie: cookie.clone().into(), user: user.into() }
    };
    let first = remember(&mut cluster);
    assert!(cluster.ask(1, first("eva")) && !cluster.ask(1, first("alice")));
    cluster.ask(0, EndSessions { user: "eva".into() }).expect("a valid name");
    let second = remember(&mut cluster);
    assert!(!cluster.ask(0, first("eva")) && cluster.ask(0, second("eva")));

    edit(&mut cluster, 0, json!({}), plain("a new password"));
    assert!(!cluster.ask(0, second("eva")));
}
