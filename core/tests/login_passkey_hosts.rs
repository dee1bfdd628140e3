//! Passkeys as the only sign-in method or second factor, before and after the issuer's host name changes.

use serde_json::json;
use symbolon_core::admin::{AccessExplanation, AddUser, EditClient, ExplainAccess, Password, ResetFactors};
use symbolon_core::config::Config;
use symbolon_core::login::*;
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{DenialReason, Passkey, PasskeyLockout};
use zeroize::Zeroizing;

use crate::common::cluster::{Cluster, config};
use crate::software_key::SoftwareKey;

const HOST: &str = "issuer.example";
const PASSWORD: &str = "a long enough password";

fn secret(text: &str) -> Zeroizing<String> {
    text.to_owned().into()
}

/// One node with the user eva, and an app that requires two factors.
struct Fixture {
    cluster: Cluster,
    app: String,
}

impl Fixture {
    fn new(password: Option<&str>) -> Fixture {
        let mut cluster = Cluster::with_nodes(1);
        let profile = json!({ "email": "eva@example.org", "email_verified": true });
        let password = password.map(|password| Password::Plain(secret(password)));
        cluster.ask(0, AddUser { name: "eva".into(), profile, groups: Default::default(), password }).expect("new");
        let app = cluster.create_client(0);
        let rule = EditClient { id: app.clone(), profile: json!({ "second_factor": "required" }) };
        cluster.ask(0, rule).expect("a valid rule");
        cluster.run_ms(5_000);
        Fixture { cluster, app }
    }

    /// Eva has a password, and a passkey as her second factor. Also returns her recovery codes.
    fn with_second_factor() -> (Fixture, PlainRecoveryCodes) {
        let mut world = Fixture::new(Some(PASSWORD));
        let session = world.log_in().signed_in().expect("she has no second factor yet").session;
        world.add_passkey(&session, &mut SoftwareKey::new(7, HOST));
        let codes = world.cluster.ask(0, NewRecoveryCodes { session }).expect("she has a passkey");
        (world, codes)
    }

    fn change_issuer(&mut self, issuer: &str) {
        self.cluster.reconfigure(0, Config { issuer: issuer.into(), ..config("unused") });
        self.cluster.run_ms(1_000);
    }

    fn link(&mut self, purpose: LinkPurpose) -> Result<Zeroizing<String>, Refusal> {
        let link = self.cluster.ask(0, MakeLink { user: "eva".into(), purpose, maker: Actor::Operator })?;
        Ok(secret(link.expect("a wrapping key").address.rsplit('/').next().expect("a value")))
    }

    fn accept_invitation(&mut self, key: &mut SoftwareKey) -> Result<Session, LinkFault> {
        let (link, user) = (self.link(LinkPurpose::Invitation).expect("she cannot sign in"), "eva".to_owned());
        let options =
            self.cluster.ask(0, NewPasskeyByLink { link: link.clone(), user: user.clone(), session: None })?;
        assert_eq!(options["authenticatorSelection"]["userVerification"], "required");
        let answer = key.create(&options);
        self.cluster.ask(0, AddPasskeyByLink { link, user, session: None, name: String::new(), answer })
    }

    fn add_passkey(&mut self, session: &Session, key: &mut SoftwareKey) {
        let answer = key.create(
            &self.cluster.ask(0, BeginPasskeyRegistration { session: session.clone() }).expect("a fresh session"),
        );
        self.cluster
            .ask(0, AddPasskey { session: session.clone(), name: String::new(), answer })
            .expect("a valid answer");
    }

    fn log_in(&mut self) -> FirstFactorResult {
        self.cluster.ask(0, LogIn { username: "eva".into(), password: secret(PASSWORD) }).expect("her password")
    }

    fn ticket(&mut self) -> Zeroizing<String> {
        let FirstFactorResult::Half(ticket) = self.log_in() else { panic!("the password alone signed her in") };
        ticket.0
    }

    fn explain_access(&mut self) -> AccessExplanation {
        self.cluster.ask(0, ExplainAccess { user: "eva".into(), client: self.app.clone() }).expect("the app exists")
    }

    fn gets_reset_mail(&mut self) -> bool {
        self.cluster.ask(0, ForgotPassword { typed: "eva".into() }).is_some()
    }
}

#[test]
fn passkey_only_user_meets_a_two_factor_rule_until_they_have_a_password() {
    let mut world = Fixture::new(None);
    assert_eq!(world.explain_access().barred, Some(DenialReason::NoSecondFactor));
    let session = world.accept_invitation(&mut SoftwareKey::new(7, HOST)).expect("a verified passkey");
    assert_eq!(session.amr, ["hwk", "mfa"]);
    assert_eq!(world.explain_access().barred, None);
    let session = world.cluster.ask(0, ContinueSession { session }).expect("it seals").session;
    world.cluster.ask(0, ChangePassword { session, password: secret(PASSWORD) }).expect("a fresh session");
    assert_eq!(world.explain_access().barred, Some(DenialReason::NoSecondFactor));
}

#[test]
fn invitation_rejects_a_passkey_without_user_verification() {
    let (mut world, mut key) = (Fixture::new(None), SoftwareKey::new(7, HOST));
    key.verifies = false;
    let refused = world.accept_invitation(&mut key);
    assert!(matches!(refused, Err(LinkFault::Account(AccountFault::Login(LoginFault::Passkey(_))))), "{refused:?}");
    assert!(world.cluster.nodes[0].view.passkeys("eva").is_empty());
}

#[test]
fn adding_a_passkey_ends_no_session_and_removing_it_does() {
    let (mut world, mut key) = (Fixture::new(Some(PASSWORD)), SoftwareKey::new(7, HOST));
    let [own, other] = [(); 2].map(|()| world.log_in().signed_in().expect("no second factor"));
    world.add_passkey(&own.session, &mut key);
    assert!(world.cluster.ask(0, OpenSession { cookie: other.cookie.clone() }).is_ok());
    world
        .cluster
        .ask(0, RemovePasskey { session: own.session, credential: key.credential })
        .expect("a fresh session");
    assert!(world.cluster.ask(0, OpenSession { cookie: other.cookie }).is_err());
}

#[test]
fn passkey_counts_as_a_sign_in_method_only_on_its_own_host() {
    let mut world = Fixture::new(None);
    world.accept_invitation(&mut SoftwareKey::new(7, HOST)).expect("a verified passkey");
    for (issuer, is_usable) in [
        ("https://issuer.example:8443/auth", true),
        ("https://new.example", false),
        ("https://id.issuer.example", false),
        ("https://192.0.2.1", false),
        ("https://issuer.example", true),
    ] {
        world.change_issuer(issuer);
        assert_eq!(world.gets_reset_mail(), !is_usable, "{issuer}");
        assert_eq!(world.link(LinkPurpose::Invitation).is_ok(), !is_usable, "{issuer}");
        let verdict = world.explain_access();
        assert_eq!(verdict.barred.is_none(), is_usable, "{issuer}");
        assert_eq!(verdict.lockout, (!is_usable).then_some(PasskeyLockout::SignInMethod), "{issuer}");
        assert_eq!(verdict.sentence().contains("symbolon user invite eva"), !is_usable, "{issuer}");
    }
}

#[test]
fn unusable_passkey_does_not_allow_removing_the_only_usable_one() {
    let mut world = Fixture::new(None);
    let (mut old, mut new) = (SoftwareKey::new(7, HOST), SoftwareKey::new(8, "new.example"));
    world.accept_invitation(&mut old).expect("a verified passkey");
    world.change_issuer("https://new.example");
    let session = world.accept_invitation(&mut new).expect("a verified passkey");
    let session = world.cluster.ask(0, ContinueSession { session }).expect("it seals").session;
    let remove = |key: SoftwareKey| RemovePasskey { session: session.clone(), credential: key.credential };
    assert!(matches!(world.cluster.ask(0, remove(new)), Err(AccountFault::Invalid(_))));
    assert_eq!(world.cluster.ask(0, remove(old)), Ok(()));
}

#[test]
fn passkey_without_a_recorded_host_is_presumed_usable() {
    let mut world = Fixture::new(None);
    world.accept_invitation(&mut SoftwareKey::new(7, HOST)).expect("a verified passkey");
    let older = Passkey { rp_id: None, ..world.cluster.nodes[0].view.passkeys("eva")[0].clone() };
    for (issuer, is_usable) in [("https://new.example", true), ("https://192.0.2.1", false)] {
        world.change_issuer(issuer);
        assert_eq!(world.cluster.nodes[0].view.is_usable_passkey(&older), is_usable, "{issuer}");
    }
}

#[test]
fn unusable_second_factor_requires_a_recovery_code_even_after_its_removal() {
    let (mut world, codes) = Fixture::with_second_factor();
    world.change_issuer("https://new.example");
    assert_eq!(world.explain_access().lockout, Some(PasskeyLockout::SecondFactor));
    assert!(world.explain_access().sentence().contains("symbolon user reset-factors eva"));
    let ticket = world.ticket();
    let awaited = world.cluster.ask(0, ReadTicket { ticket: ticket.clone() }).expect("a valid ticket");
    assert!(!awaited.has_passkey && !awaited.has_app);
    let link = world.link(LinkPurpose::Reset).expect("she exists");
    let by_link = SetPasswordByLink { link, user: "eva".into(), session: None, password: secret(PASSWORD) };
    assert_eq!(world.cluster.ask(0, by_link), Err(LinkFault::SecondFactorFirst));

    let proof = FactorProof::Code(codes[0].clone());
    let session = world.cluster.ask(0, VerifySecondFactor { ticket, proof }).expect("her code").session;
    let removal = RemovePasskey { session: session.clone(), credential: SoftwareKey::new(7, HOST).credential };
    world.cluster.ask(0, removal).expect("a full sign-in");
    let session = world.cluster.ask(0, ContinueSession { session }).expect("it seals").session;
    world.ticket();
    world.add_passkey(&session, &mut SoftwareKey::new(8, "new.example"));
    assert_eq!(world.explain_access().lockout, None);
}

#[test]
fn user_needs_a_link_after_an_unusable_second_factor_is_reset() {
    let (mut world, _) = Fixture::with_second_factor();
    world.change_issuer("https://new.example");
    world.cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
    let (view, now) = (world.cluster.view(0), world.cluster.now(0).wall);
    assert_eq!(view.enrolment("eva", now), Some(symbolon_core::state::Enrolment::AfterReset));
    assert_eq!(world.explain_access().barred, Some(DenialReason::NoSecondFactor));
}

#[test]
fn why_answers_no_while_the_only_passkey_is_unusable() {
    let mut world = Fixture::new(None);
    world.accept_invitation(&mut SoftwareKey::new(7, HOST)).expect("a verified passkey");
    let edit = EditClient { id: world.app.clone(), profile: json!({ "second_factor": null }) };
    world.cluster.ask(0, edit).expect("the app exists");
    for (issuer, reason) in [("https://new.example", Some("unusable_passkeys")), ("https://issuer.example", None)] {
        world.change_issuer(issuer);
        let verdict = world.explain_access();
        assert_eq!((verdict.reason(), verdict.sentence().starts_with("no:")), (reason, reason.is_some()));
    }
}
