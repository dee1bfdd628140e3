//! Policies on a cluster: how concurrent values and files combine, and who must enrol and how.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use serde_json::{Value, json};
use symbolon_core::admin::{EditClient, ExplainAccess, ResetFactors, SetMembership, SetPolicies};
use symbolon_core::config::{Config, Policies, TwoFactorScope};
use symbolon_core::login::*;
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{DenialReason, Enrolment};

use crate::common::cluster::Cluster;
use crate::common::requests::{link_token, login, new_user, plain};
use crate::software_key::SoftwareKey;

const PASSWORD: &str = "a long enough secret";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Two nodes, with the user eva and the empty groups staff and helpdesk.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.ask(0, new_user("eva", &[], plain(PASSWORD))).expect("a new user");
    for name in ["staff", "helpdesk"] {
        cluster.add_group(0, name);
    }
    cluster.run_ms(2_000);
    cluster
}

fn try_set_policies(cluster: &mut Cluster, index: usize, values: Value) -> Result<(), Refusal> {
    let result = cluster.ask(index, SetPolicies { values, replaces: false, author: None });
    cluster.run_ms(2_000);
    result
}

fn set_policies(cluster: &mut Cluster, index: usize, values: Value) {
    try_set_policies(cluster, index, values).expect("valid policies");
}

fn cluster_requiring_2fa(grace_days: u32) -> Cluster {
    let mut cluster = cluster();
    set_policies(&mut cluster, 0, json!({ "two_factor": "everyone", "two_factor_grace_days": grace_days }));
    cluster
}

fn log_in(cluster: &mut Cluster, index: usize) -> FirstFactorResult {
    cluster.ask(index, login("eva", PASSWORD)).expect("her password")
}

fn enrolment_proof(cluster: &mut Cluster, index: usize, link: Option<&Link>) -> EnrolmentProof {
    let FirstFactorResult::Half(Ticket(ticket)) = log_in(cluster, index) else {
        panic!("the password alone opened a session")
    };
    EnrolmentProof { ticket, link: link.map(link_token) }
}

fn enrol_app(cluster: &mut Cluster, index: usize, proof: EnrolmentProof) -> Result<EnrolmentResult, AccountFault> {
    let started = cluster.ask(index, BeginAuthenticatorEnrolment(proof.clone()))?;
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
    let factor =
        FactorToEnrol::Authenticator { hidden: started.hidden, code: totp::code(&secret, cluster.now(index).wall) };
    let enrolled = cluster.ask(index, Enrol { proof, user: "eva".into(), factor });
    cluster.run_ms(31_000);
    enrolled
}

fn enrol_passkey(cluster: &mut Cluster, index: usize, key: &mut SoftwareKey) -> EnrolmentResult {
    let proof = enrolment_proof(cluster, index, None);
    let options = cluster.ask(index, BeginPasskeyEnrolment(proof.clone())).expect("within the grace period");
    let factor = FactorToEnrol::Passkey { name: String::new(), answer: key.create(&options) };
    cluster.ask(index, Enrol { proof, user: "eva".into(), factor }).expect("a valid passkey")
}

fn enrolment(cluster: &Cluster, index: usize, later: Duration) -> Option<Enrolment> {
    cluster.nodes[index].view.enrolment("eva", cluster.now(index).wall.after(later))
}

fn enrolment_link(cluster: &mut Cluster, maker: Actor) -> Result<Link, Refusal> {
    cluster.ask(0, MakeEnrolmentLink { user: "eva".into(), maker }).map(|link| link.expect("a wrapping key"))
}

#[test]
fn invalid_values_are_refused_and_leave_the_policies_unchanged() {
    let mut cluster = cluster_requiring_2fa(7);
    let before = cluster.nodes[0].view.policies();
    let too_many: Vec<String> = (0..=Policies::MAX_GROUPS).map(|number| format!("group{number}")).collect();
    for values in [
        json!({ "two_factor": "some" }),
        json!({ "two_factors": "off" }),
        json!({ "two_factors": null }),
        json!({ "two_factor_groups": [""] }),
        json!({ "two_factor_groups": too_many }),
        json!({ "two_factor_grace_days": 366 }),
        json!({ "min_password_length": 11 }),
        json!({ "check_passwords": "yes" }),
    ] {
        assert!(matches!(try_set_policies(&mut cluster, 0, values.clone()), Err(Refusal::Invalid(_))), "{values}");
        assert_eq!(cluster.nodes[0].view.policies(), before);
    }
}

#[test]
fn concurrent_policies_combine_to_the_stricter_result_until_the_next_change() {
    let mut cluster = cluster();
    set_policies(&mut cluster, 0, json!({ "two_factor": "administrators" }));
    cluster.set_partitioned(0, 1, true);
    set_policies(
        &mut cluster,
        0,
        json!({ "two_factor": "everyone", "two_factor_groups": ["staff"], "min_password_length": 20 }),
    );
    let later = json!({ "two_factor": "off", "two_factor_groups": ["helpdesk"], "two_factor_grace_days": 1, "check_passwords": true });
    set_policies(&mut cluster, 1, later);
    cluster.heal(0, 1, 60_000);
    let expected = Policies {
        two_factor: TwoFactorScope::Everyone,
        two_factor_groups: ["helpdesk".to_owned(), "staff".to_owned()].into(),
        two_factor_grace_days: 1,
        min_password_length: 20,
    };
    assert!(cluster.nodes.iter().all(|node| node.view.policies() == expected));
    set_policies(&mut cluster, 1, json!({ "two_factor": "off" }));
    assert_eq!(cluster.nodes[0].view.policies(), Policies { two_factor: TwoFactorScope::Off, ..expected });
}

#[test]
fn file_tightens_on_its_node_and_its_grace_period_survives_a_restart() {
    let mut cluster = cluster();
    set_policies(&mut cluster, 0, json!({ "min_password_length": 20 }));
    let policies = Some(Policies { two_factor: TwoFactorScope::Everyone, ..Policies::LEAST_STRICT });
    let config = Config { policies, ..(*cluster.nodes[1].config).clone() };
    cluster.reconfigure(1, config);
    cluster.run_ms(60_000);
    let effective = cluster.nodes[1].view.policies();
    assert_eq!((effective.min_password_length, effective.two_factor_grace_days), (20, 7));
    assert!(log_in(&mut cluster, 0).signed_in().is_some() && log_in(&mut cluster, 1).signed_in().is_none());
    let before = enrolment(&cluster, 1, Duration::ZERO);
    cluster.reboot(1);
    cluster.run_ms(60_000);
    assert!(matches!(before, Some(Enrolment::OpenUntil(_))));
    assert_eq!(enrolment(&cluster, 1, Duration::ZERO), before);
}

#[test]
fn joining_a_covered_group_suspends_a_session_and_begins_the_grace_period() {
    for (values, group) in [
        (json!({ "two_factor_groups": ["staff"] }), "staff"),
        (json!({ "two_factor": "administrators" }), "helpdesk"),
    ] {
        let mut cluster = cluster();
        set_policies(&mut cluster, 0, values);
        cluster.run_ms(60_000);
        let IssuedSession { cookie, session } = log_in(&mut cluster, 0).signed_in().expect("she is not covered yet");
        cluster.ask(0, SetMembership { user: "eva".into(), group: group.into(), belongs: true }).expect("both exist");
        assert!(cluster.ask(0, OpenSession { cookie: cookie.clone() }).is_err(), "{group}");
        let started = cluster.ask(0, SetUpAuthenticator { session: session.clone() }).expect("it changes nothing");
        let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
        let code = totp::code(&secret, cluster.now(0).wall);
        let added = cluster.ask(0, ConfirmAuthenticator { session, hidden: started.hidden, code });
        assert_eq!(added, Err(AccountFault::SignInAgain));
        assert!(cluster.ask(0, ResumeEnrolment(OpenSession { cookie })).is_ok());
        assert!(matches!(enrolment(&cluster, 0, DAY * 7 - Duration::from_secs(30)), Some(Enrolment::OpenUntil(_))));
        assert_eq!(enrolment(&cluster, 0, DAY * 7), Some(Enrolment::GraceEnded));
    }
}

#[test]
fn changing_another_key_does_not_restart_the_grace_period() {
    let mut cluster = cluster_requiring_2fa(7);
    let before = enrolment(&cluster, 0, Duration::ZERO);
    set_policies(&mut cluster, 1, json!({ "check_passwords": true, "two_factor_groups": ["staff"] }));
    assert_eq!(enrolment(&cluster, 0, Duration::ZERO), before);
}

#[test]
fn enrolment_ticket_opens_only_the_enrolment_and_the_factor_cannot_be_removed() {
    let mut cluster = cluster_requiring_2fa(7);
    let proof = enrolment_proof(&mut cluster, 0, None);
    let ticket = proof.ticket.clone();
    assert!(cluster.ask(0, OpenSession { cookie: ticket.clone() }).is_err());
    assert_eq!(cluster.ask(0, ReadTicket { ticket }), Err(LoginFault::TooLate));
    let EnrolmentResult { session, codes } =
        enrol_app(&mut cluster, 1, proof.clone()).expect("any node accepts the ticket");
    assert_eq!((session.amr.join(" ").as_str(), codes.len()), ("pwd otp mfa", 8));
    assert_eq!(cluster.ask(0, ReadEnrolment(proof)), Err(LoginFault::TooLate), "the ticket is used up");
    let IssuedSession { cookie, session } = cluster.ask(1, ContinueSession { session }).expect("a wrapping key");
    assert!(cluster.ask(0, OpenSession { cookie }).is_ok());
    assert!(matches!(cluster.ask(0, DisableSecondFactor { session }), Err(AccountFault::Invalid(_))));
}

#[test]
fn last_passkey_cannot_be_removed() {
    let mut cluster = cluster_requiring_2fa(7);
    let EnrolmentResult { session, .. } = enrol_passkey(&mut cluster, 0, &mut SoftwareKey::new(7, "issuer.example"));
    let session = cluster.ask(0, ContinueSession { session }).expect("a wrapping key").session;
    let credential = cluster.nodes[0].view.passkeys("eva")[0].credential.clone();
    assert!(matches!(cluster.ask(0, RemovePasskey { session, credential }), Err(AccountFault::Invalid(_))));
}

#[test]
fn passkey_counts_as_two_factors_and_becomes_the_second_factor_under_a_policy() {
    let mut cluster = cluster();
    let (mut key, app) = (SoftwareKey::new(7, "issuer.example"), cluster.create_client(0));
    let rule = EditClient { id: app.clone(), profile: json!({ "second_factor": "required" }) };
    cluster.ask(0, rule).expect("the app exists");
    let weak = log_in(&mut cluster, 0).signed_in().expect("no policy yet");
    let options =
        cluster.ask(0, BeginPasskeyRegistration { session: weak.session.clone() }).expect("a fresh session");
    let add = AddPasskey { session: weak.session.clone(), name: String::new(), answer: key.create(&options) };
    cluster.ask(0, add).expect("a valid passkey");
    let options = cluster.ask(0, BeginPasskeyLogin { browser: "own".to_owned().into() }).expect("a challenge");
    let log_in_with_key = LogInWithPasskey { browser: "own".to_owned().into(), answer: key.get(&options) };
    let strong = cluster.ask(0, log_in_with_key).expect("a verified passkey");
    let view = cluster.nodes[0].view.clone();
    assert_eq!(weak.session.may_use(&view, &app), Err(DenialReason::NoSecondFactor));
    assert_eq!(strong.session.may_use(&view, &app), Ok(()));

    set_policies(&mut cluster, 0, json!({ "two_factor": "everyone" }));
    assert!(cluster.ask(0, OpenSession { cookie: weak.cookie }).is_err());
    assert!(cluster.ask(0, OpenSession { cookie: strong.cookie }).is_ok());
    let ticket = enrolment_proof(&mut cluster, 0, None).ticket;
    assert!(cluster.ask(0, ReadTicket { ticket }).expect("a second-factor ticket").has_passkey);
}

#[test]
fn enrolment_needs_a_link_after_the_grace_period_and_after_a_reset() {
    let mut cluster = cluster_requiring_2fa(0);
    let app = cluster.create_client(0);
    let mut used: Option<Link> = None;
    for expected in [Enrolment::GraceEnded, Enrolment::AfterReset] {
        let verdict =
            cluster.ask(0, ExplainAccess { user: "eva".into(), client: app.clone() }).expect("the app exists");
        assert_eq!((verdict.barred, verdict.enrolment), (Some(DenialReason::NoSecondFactor), Some(expected)));
        let refused = enrolment_proof(&mut cluster, 0, used.as_ref());
        assert_eq!(enrol_app(&mut cluster, 0, refused).err(), Some(AccountFault::LinkRequired));
        assert!(enrolment_link(&mut cluster, Actor::User("eva".into())).is_err(), "she is no administrator");
        let link = enrolment_link(&mut cluster, Actor::Operator).expect("she has no factor");
        assert!(cluster.ask(0, ReadLink { link: link_token(&link), session: None }).is_err(), "it sets no password");
        let permitted = enrolment_proof(&mut cluster, 0, Some(&link));
        enrol_app(&mut cluster, 0, permitted).expect("the link permits it");
        assert!(enrolment_link(&mut cluster, Actor::Operator).is_err(), "she has a factor");
        cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
        set_policies(&mut cluster, 0, json!({ "two_factor_grace_days": 7 }));
        used = Some(link);
    }
}

#[test]
fn author_of_a_policy_enrols_without_a_link_until_their_factors_are_reset() {
    let mut cluster = cluster();
    cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
    let values = json!({ "two_factor": "everyone", "two_factor_grace_days": 0 });
    cluster.ask(0, SetPolicies { values, replaces: false, author: Some("eva".into()) }).expect("valid policies");
    assert!(matches!(enrolment(&cluster, 0, Duration::ZERO), Some(Enrolment::OpenUntil(_))));
    assert_eq!(enrolment(&cluster, 0, DAY), Some(Enrolment::AfterReset));
    cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
    assert_eq!(enrolment(&cluster, 0, Duration::ZERO), Some(Enrolment::AfterReset));
}

#[test]
fn concurrent_first_enrolments_invalidate_each_other() {
    let mut cluster = cluster_requiring_2fa(7);
    cluster.set_partitioned(0, 1, true);
    let own = enrolment_proof(&mut cluster, 0, None);
    enrol_app(&mut cluster, 0, own).expect("within the grace period");
    enrol_passkey(&mut cluster, 1, &mut SoftwareKey::new(7, "issuer.example"));
    cluster.heal(0, 1, 60_000);
    for index in [0, 1] {
        assert!(!cluster.nodes[index].view.is_enrolled("eva"));
        assert_eq!(enrolment(&cluster, index, Duration::ZERO), Some(Enrolment::AfterReset));
    }
    let link = enrolment_link(&mut cluster, Actor::Operator).expect("she has no valid factor");
    let permitted = enrolment_proof(&mut cluster, 1, Some(&link));
    enrol_app(&mut cluster, 1, permitted).expect("the link permits it");
    let view = &cluster.nodes[0].view;
    assert!(view.totp_secret("eva").is_some() && view.passkeys("eva").is_empty());
}
