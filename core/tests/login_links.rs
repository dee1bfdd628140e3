//! Invitation and reset links: made on one node, opened on another, and invalid after use.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, DeleteUser, EditUser, EndSessions, Password, SetDisabled, SetMembership};
use symbolon_core::login::*;
use symbolon_core::request::{Actor, Context, Outcome, Question, Refusal, Unavailable, WorkResults};
use symbolon_core::time::{Now, Wall};
use zeroize::Zeroizing;

use crate::common::cluster::Cluster;
use crate::common::requests::login;
use crate::software_key::SoftwareKey;

const VALID_PASSWORD: &str = "a long new password";
const DAY_MS: u64 = 24 * 3600 * 1000;

fn add_user(cluster: &mut Cluster, name: &str, password: Option<&str>, profile: Value, groups: &[&str]) {
    let password = password.map(|password| Password::Hash(password.to_owned()));
    let groups = groups.iter().map(|&group| group.to_owned()).collect();
    cluster.ask(0, AddUser { name: name.into(), profile, groups, password }).expect("they are new");
}

/// Two nodes, with eva, who has no password yet, and ben, who administers as alice does.
fn two_nodes() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    add_user(&mut cluster, "eva", None, json!({}), &[]);
    add_user(&mut cluster, "ben", Some("ben's"), json!({}), &["admins"]);
    cluster.run_ms(2_000);
    cluster
}

/// The secret token at the end of a link's URL.
fn link_token(link: &Link) -> Zeroizing<String> {
    let value = link.address.strip_prefix("https://issuer.example/ui/link/").expect("the issuer's address");
    value.to_owned().into()
}

fn make_link(
    cluster: &mut Cluster,
    index: usize,
    purpose: LinkPurpose,
    by: &str,
) -> Result<Zeroizing<String>, Refusal> {
    let maker = if by.is_empty() { Actor::Operator } else { Actor::User(by.into()) };
    let link = cluster.ask(index, MakeLink { user: "eva".into(), purpose, maker })?;
    Ok(link_token(&link.expect("there is a wrapping key")))
}

fn read_link(cluster: &mut Cluster, index: usize, link: &str) -> Result<LinkInfo, LinkFault> {
    cluster.ask(index, ReadLink { link: link.to_owned().into(), session: None })
}

fn set_password(cluster: &mut Cluster, index: usize, link: &str, password: &str) -> Result<Session, LinkFault> {
    set_password_in_session(cluster, index, link, password, None)
}

fn set_password_in_session(
    cluster: &mut Cluster,
    index: usize,
    link: &str,
    password: &str,
    session: Option<&Session>,
) -> Result<Session, LinkFault> {
    let (link, password) = (link.to_owned().into(), password.to_owned().into());
    cluster.ask(index, SetPasswordByLink { link, user: "eva".into(), session: session.cloned(), password })
}

fn log_in(cluster: &mut Cluster, index: usize, password: &str) -> Result<FirstFactorResult, LoginFault> {
    cluster.ask(index, login("eva", password))
}

#[test]
fn invitation_works_once_on_any_node() {
    let mut cluster = two_nodes();
    let (link, other) = (
        make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password"),
        make_link(&mut cluster, 0, LinkPurpose::Invitation, "ben").expect("he administers"),
    );
    assert!(link.len() < 200, "{} characters", link.len());
    assert!(link.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "it survives e-mail");
    for index in [0, 1, 1] {
        let opened = read_link(&mut cluster, index, &link).expect("reading uses nothing up");
        assert_eq!(
            (opened.user.as_str(), opened.purpose, opened.ticket.is_none()),
            ("eva", LinkPurpose::Invitation, true)
        );
    }
    assert!(matches!(
        set_password(&mut cluster, 1, &link, "short"),
        Err(LinkFault::Account(AccountFault::Invalid(_)))
    ));
    let session = set_password(&mut cluster, 1, &link, VALID_PASSWORD).expect("twelve characters and more");
    let goes_on = cluster.ask(1, ContinueSession { session }).expect("it seals").cookie;
    for index in [1, 0] {
        for link in [&link, &other] {
            assert_eq!(read_link(&mut cluster, index, link).err(), Some(LinkFault::Void), "on node {index}");
            assert_eq!(set_password(&mut cluster, index, link, "somebody else's password"), Err(LinkFault::Void));
        }
        assert!(cluster.is_session_valid(index, &goes_on));
        assert!(log_in(&mut cluster, index, VALID_PASSWORD).is_ok_and(|passed| passed.signed_in().is_some()));
        cluster.run_ms(1_000);
    }
    let refused =
        make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect_err("she has a password").to_string();
    assert!(refused.contains("symbolon user reset eva"), "{refused}");

    // A new password ends the sessions that were opened with the old one.
    let reset = make_link(&mut cluster, 1, LinkPurpose::Reset, "").expect("she is there");
    let passkey = NewPasskeyByLink { link: reset.clone(), user: "eva".into(), session: None };
    assert_eq!(cluster.ask(0, passkey), Err(LinkFault::Void), "a passkey would outlast the next password");
    set_password(&mut cluster, 0, &reset, "another long password").expect("a good link");
    cluster.run_ms(1_000);
    assert!(!cluster.is_session_valid(1, &goes_on));
    assert!(log_in(&mut cluster, 1, VALID_PASSWORD).is_err());
}

#[test]
fn link_requires_existing_second_factor_before_any_change() {
    let mut cluster = two_nodes();
    let link = make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password");
    let session = set_password(&mut cluster, 0, &link, VALID_PASSWORD).expect("a good link");
    let session = cluster.ask(0, ContinueSession { session }).expect("it seals").session;
    let started = cluster.ask(0, SetUpAuthenticator { session: session.clone() }).expect("a fresh session");
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32");
    let code = |cluster: &Cluster| totp::code(&secret, cluster.now(0).wall);
    let app = ConfirmAuthenticator { session, hidden: started.hidden.clone(), code: code(&cluster) };
    cluster.ask(0, app).expect("the right code");
    cluster.run_ms(40_000);

    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "").expect("she is there");
    assert_eq!(set_password(&mut cluster, 1, &link, "a thief's password"), Err(LinkFault::SecondFactorFirst));
    // Neither the password nor another user's session counts as a second factor.
    let ticket = read_link(&mut cluster, 1, &link).expect("a good link").ticket.expect("she has an app");
    let proof = FactorProof::Code(code(&cluster).into());
    let IssuedSession { session: shown, cookie } =
        cluster.ask(1, VerifySecondFactor { ticket: ticket.0, proof }).expect("the right code");
    assert!(!cluster.is_session_valid(1, &cookie), "the link signs her in without being used up");
    assert_eq!(cluster.ask(1, OpenLinkSession(OpenSession { cookie })), Ok(shown.clone()));
    assert_eq!(cluster.ask(1, DisableSecondFactor { session: shown.clone() }), Err(AccountFault::SignInAgain));
    let bens = Session { user: "ben".into(), ..shown.clone() };
    let weak = Session { amr: vec!["pwd".into()], ..shown.clone() };
    for other in [bens, weak] {
        let refused = set_password_in_session(&mut cluster, 1, &link, "a thief's password", Some(&other));
        assert_eq!(refused, Err(LinkFault::SecondFactorFirst));
    }
    let opened = cluster.ask(1, ReadLink { link: link.clone(), session: Some(shown.clone()) }).expect("still good");
    assert!(opened.ticket.is_none(), "nothing more has to be shown");
    cluster.run_ms(5 * 60_000);
    let late = set_password_in_session(&mut cluster, 1, &link, VALID_PASSWORD, Some(&shown));
    assert_eq!(late, Err(LinkFault::SecondFactorFirst), "that was long ago");

    let ticket = read_link(&mut cluster, 0, &link).expect("a good link").ticket.expect("she has an app");
    let proof = FactorProof::Code(code(&cluster).into());
    let shown = cluster.ask(0, VerifySecondFactor { ticket: ticket.0, proof }).expect("the right code").session;
    let session = set_password_in_session(&mut cluster, 0, &link, "a third long password", Some(&shown))
        .expect("she showed everything");
    let complete = cluster.ask(0, ContinueSession { session }).expect("it seals");
    assert!(cluster.is_session_valid(0, &complete.cookie));
    assert_eq!(complete.session.amr, ["pwd", "otp", "mfa"]);
    assert_eq!(read_link(&mut cluster, 0, &link).err(), Some(LinkFault::Void));
    assert!(matches!(log_in(&mut cluster, 0, "a third long password"), Ok(FirstFactorResult::Half(_))));
}

#[test]
fn link_is_invalid_after_creator_loses_role_or_user_is_replaced() {
    let mut cluster = two_nodes();
    let disable = |name: &str, disabled| SetDisabled { name: name.into(), disabled };
    let bens = make_link(&mut cluster, 0, LinkPurpose::Reset, "ben").expect("he administers");
    cluster.ask(0, disable("ben", true)).expect("he is there");
    cluster.run_ms(60_000);
    for index in [0, 1] {
        assert_eq!(read_link(&mut cluster, index, &bens).err(), Some(LinkFault::Void), "its maker is disabled");
    }
    cluster.ask(0, disable("ben", false)).expect("he is there");
    assert_eq!(
        read_link(&mut cluster, 0, &bens).err(),
        Some(LinkFault::Void),
        "enabling its creator revives nothing"
    );
    let bens = make_link(&mut cluster, 0, LinkPurpose::Reset, "ben").expect("he administers");
    cluster.run_ms(60_000);
    assert!(read_link(&mut cluster, 0, &bens).is_ok());
    let leaves = SetMembership { user: "ben".into(), group: "admins".into(), belongs: false };
    cluster.ask(0, leaves).expect("he is there");
    assert_eq!(
        set_password(&mut cluster, 0, &bens, VALID_PASSWORD),
        Err(LinkFault::Void),
        "he is no administrator any more"
    );
    assert!(make_link(&mut cluster, 0, LinkPurpose::Reset, "ben").is_err());
    cluster.ask(0, SetMembership { user: "ben".into(), group: "admins".into(), belongs: true }).expect("he exists");
    assert_eq!(read_link(&mut cluster, 0, &bens).err(), Some(LinkFault::Void), "restoring his role revives nothing");

    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "alice").expect("she administers");
    cluster.ask(0, disable("eva", true)).expect("she is there");
    assert!(
        make_link(&mut cluster, 0, LinkPurpose::Reset, "").is_err_and(|why| why.to_string().contains("disabled"))
    );
    cluster.ask(0, disable("eva", false)).expect("she is there");
    assert_eq!(read_link(&mut cluster, 0, &link).err(), Some(LinkFault::Void), "enabling her again revives nothing");

    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "").expect("she is there");
    cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she is there");
    add_user(&mut cluster, "eva", None, json!({}), &[]);
    assert_eq!(set_password(&mut cluster, 0, &link, VALID_PASSWORD), Err(LinkFault::Void), "another eva");
}

/// A node answers for itself, without asking others.
fn decide_locally<Q: Question>(cluster: &Cluster, index: usize, question: &Q, later_ms: u64) -> Outcome<Q::Answer> {
    let (node, now) = (&cluster.nodes[index], cluster.now(index));
    let now = Now { wall: Wall(now.wall.0 + later_ms), tick: symbolon_core::time::Tick(now.tick.0 + later_ms) };
    question.decide(&Context::new(&node.view, WorkResults::none(), now, &node.crypto))
}

#[test]
fn expired_and_malformed_links_are_rejected() {
    let mut cluster = two_nodes();
    for (purpose, days) in [(LinkPurpose::Invitation, 7), (LinkPurpose::Reset, 1)] {
        let link = make_link(&mut cluster, 0, purpose, "").expect("she has no password");
        for (later_ms, fault) in [(days * DAY_MS - 1000, None), (days * DAY_MS, Some(LinkFault::Ended))] {
            let question = ReadLink { link: link.clone(), session: None };
            let Outcome::Done { answer, changes } = decide_locally(&cluster, 1, &question, later_ms) else {
                panic!("nothing is missing");
            };
            assert_eq!((answer.err(), changes.len()), (fault, 0), "{purpose:?} after {later_ms} ms");
        }
        let broken = ["", "eva", &link[1..], &link[..link.len() - 1], &format!("{}A", *link), "%00", "ä"];
        for broken in broken {
            assert_eq!(read_link(&mut cluster, 0, broken).err(), Some(LinkFault::Damaged), "{broken}");
        }
    }
}

#[test]
fn stale_node_does_not_report_a_link_as_invalid() {
    let mut cluster = two_nodes();
    cluster.set_partitioned(0, 1, true);
    add_user(&mut cluster, "tom", None, json!({}), &[]);
    let maker = Actor::Operator;
    let invite = MakeLink { user: "tom".into(), purpose: LinkPurpose::Invitation, maker };
    let link = link_token(&cluster.ask(0, invite).expect("he is new").expect("there is a wrapping key"));
    let call = cluster.begin_request(1, ReadLink { link: link.clone(), session: None }, None);
    cluster.run_ms(10_000);
    let (answer, _) = cluster.answers.remove(&call).expect("it answers");
    assert_eq!(answer.err(), Some(Unavailable::Unheard));
    cluster.set_partitioned(0, 1, false);
    assert_eq!(read_link(&mut cluster, 1, &link).expect("he is known now").user, "tom");

    // A user became an administrator on the other side of a partition.
    cluster.set_partitioned(0, 1, true);
    let joins = SetMembership { user: "tom".into(), group: "admins".into(), belongs: true };
    cluster.ask(0, joins).expect("he is there");
    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "tom").expect("he administers");
    assert_eq!(read_link(&mut cluster, 1, &link).err(), Some(LinkFault::NotReady));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(5_000);
    assert!(read_link(&mut cluster, 1, &link).is_ok());
}

#[test]
fn passkey_from_an_invitation_is_invalid_if_the_invitation_was_also_used_elsewhere() {
    let add_passkey = |cluster: &mut Cluster, index: usize, link: &Zeroizing<String>| {
        let options =
            cluster.expect_ok(index, NewPasskeyByLink { link: link.clone(), user: "eva".into(), session: None });
        let answer = SoftwareKey::new(index as u8 + 1, "issuer.example").create(&options);
        let (link, user) = (link.clone(), "eva".into());
        cluster.expect_ok(index, AddPasskeyByLink { link, user, session: None, name: String::new(), answer });
    };

    for (other_use, valid) in [("none", 1), ("password", 0), ("passkey", 0)] {
        let mut cluster = two_nodes();
        let link = make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password");
        cluster.run_ms(1_000);
        cluster.set_partitioned(0, 1, true);
        add_passkey(&mut cluster, 1, &link);
        match other_use {
            "password" => drop(set_password(&mut cluster, 0, &link, VALID_PASSWORD).expect("it is unused here")),
            "passkey" => add_passkey(&mut cluster, 0, &link),
            _ => {}
        }

        cluster.heal(0, 1, 10_000);
        assert_eq!([0, 1].map(|index| cluster.view(index).passkeys("eva").len()), [valid; 2], "{other_use}");
    }
}

#[test]
fn link_used_on_both_sides_of_a_partition_grants_no_access() {
    let mut cluster = two_nodes();
    let link = make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password");
    cluster.run_ms(1_000);
    cluster.set_partitioned(0, 1, true);
    let [eva, thief] = [(0, VALID_PASSWORD), (1, "the thief's password")].map(|(index, password)| {
        let session = set_password(&mut cluster, index, &link, password).expect("neither knows of the other");
        cluster.ask(index, ContinueSession { session }).expect("it seals").cookie
    });
    assert!(cluster.is_session_valid(0, &eva) && cluster.is_session_valid(1, &thief));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(10_000);
    for index in [0, 1] {
        for password in [VALID_PASSWORD, "the thief's password"] {
            let refused = log_in(&mut cluster, index, password).err();
            assert_eq!(refused, Some(LoginFault::BadCredentials), "{password} on node {index}");
        }
        assert!(!cluster.is_session_valid(index, &eva) && !cluster.is_session_valid(index, &thief));
        assert_eq!(read_link(&mut cluster, index, &link).err(), Some(LinkFault::Void));
    }
    let link = make_link(&mut cluster, 1, LinkPurpose::Reset, "").expect("she is there");
    set_password(&mut cluster, 1, &link, "her own again").expect("a good link");
    cluster.run_ms(1_000);
    assert!(log_in(&mut cluster, 0, "her own again").is_ok());
    cluster.assert_converged();

    // One form that was sent twice, to two nodes.
    let link = make_link(&mut cluster, 1, LinkPurpose::Reset, "").expect("she is there");
    cluster.set_partitioned(0, 1, true);
    for index in [0, 1] {
        set_password(&mut cluster, index, &link, VALID_PASSWORD).expect("a good link");
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(10_000);
    assert!(log_in(&mut cluster, 0, VALID_PASSWORD).is_ok(), "whoever knows both passwords gets in");
}

/// Makes a link for a user, which goes to them by mail or is handed over, and uses it.
fn use_link(cluster: &mut Cluster, user: &str, mailed_to: Option<&str>) {
    let like = MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
    let link = match mailed_to {
        Some(address) => cluster.ask(0, MakeMailedLink { like, address: address.into() }),
        None => cluster.ask(0, like),
    };
    let link = link_token(&link.expect("they are there").expect("there is a wrapping key"));
    assert_eq!(read_link(cluster, 1, &link).expect("a good link").user, user);
    let question =
        SetPasswordByLink { link, user: user.into(), session: None, password: VALID_PASSWORD.to_owned().into() };
    cluster.ask(1, question).expect("a good link");
    cluster.run_ms(1_000);
}

#[test]
fn using_a_mailed_link_verifies_the_address() {
    let mut cluster = two_nodes();
    for user in ["ida", "max"] {
        add_user(&mut cluster, user, None, json!({ "email": format!("{user}@example.org") }), &[]);
    }
    add_user(&mut cluster, "twin", None, json!({ "email": "ida@example.org" }), &[]);
    cluster.run_ms(1_000);
    let opens =
        |cluster: &Cluster, address: &str| cluster.nodes[0].view.find_user(address).map(|user| user.to_string());
    let like = MakeLink { user: "ida".into(), purpose: LinkPurpose::Invitation, maker: Actor::Operator };
    let mailed = cluster.ask(0, MakeMailedLink { like, address: "ida@example.org".into() });
    read_link(&mut cluster, 1, &link_token(&mailed.expect("she is there").expect("a key"))).expect("a good link");
    assert_eq!(opens(&cluster, "ida@example.org"), None, "programs that scan mails open links, too");

    use_link(&mut cluster, "ida", Some("ida@example.org"));
    assert_eq!(opens(&cluster, "ida@example.org").as_deref(), Some("ida"));
    use_link(&mut cluster, "max", None);
    assert_eq!(opens(&cluster, "max@example.org"), None, "a link that was handed over proves nothing");
    use_link(&mut cluster, "twin", Some("ida@example.org"));
    assert_eq!(opens(&cluster, "ida@example.org").as_deref(), Some("ida"), "she goes on to sign in with it");
}

#[test]
fn self_service_reset_requires_local_password_or_no_credential() {
    let mut cluster = two_nodes();
    let address =
        |name: &str, verified: bool| json!({ "email": format!("{name}@Example.org"), "email_verified": verified });
    add_user(&mut cluster, "ida", Some("ida's"), address("ida", true), &[]);
    add_user(&mut cluster, "new", None, address("new", true), &[]);
    add_user(&mut cluster, "max", Some("max's"), address("max", false), &[]);
    add_user(&mut cluster, "boss", Some("boss's"), address("boss", true), &["admins"]);
    add_user(&mut cluster, "gone", Some("gone's"), address("gone", true), &[]);
    cluster.ask(0, SetDisabled { name: "gone".into(), disabled: true }).expect("they are there");
    cluster.run_ms(1_000);
    let ask = |cluster: &mut Cluster, typed: &str| cluster.ask(1, ForgotPassword { typed: typed.into() });
    for (typed, user) in [("ida", "ida"), ("IDA@example.ORG", "ida"), (" Ida ", "ida"), ("new", "new")] {
        let RequestedResetLink { user: found, email, .. } = ask(&mut cluster, typed).expect("they may");
        assert_eq!((found.as_str(), email), (user, format!("{user}@Example.org")), "{typed}");
    }
    for typed in ["max", "max@example.org", "boss", "boss@example.org", "gone", "eva", "ben", "nobody", "", "@"] {
        assert!(ask(&mut cluster, typed).is_none(), "{typed}");
    }

    // The link becomes invalid once its owner is an administrator.
    let link = link_token(&ask(&mut cluster, "ida").expect("she may").link);
    assert_eq!(read_link(&mut cluster, 0, &link).expect("a good link").user, "ida");
    let joins = SetMembership { user: "ida".into(), group: "admins".into(), belongs: true };
    cluster.ask(0, joins).expect("she is there");
    assert_eq!(read_link(&mut cluster, 0, &link).err(), Some(LinkFault::Void));
}

#[test]
fn help_desk_links_work_only_for_users_without_a_role() {
    let mut cluster = two_nodes();
    cluster.add_group(0, "helpdesk");
    add_user(&mut cluster, "hal", Some("hal's"), json!({}), &["helpdesk"]);
    add_user(&mut cluster, "ida", Some("ida's"), json!({}), &["helpdesk"]);
    cluster.run_ms(2_000);
    let link = make_link(&mut cluster, 0, LinkPurpose::Invitation, "hal").expect("eva has no power");
    assert_eq!(read_link(&mut cluster, 1, &link).expect("it is good").user, "eva");
    for powerful in ["ben", "ida", "hal"] {
        let maker = Actor::User("hal".into());
        let refused = cluster.ask(0, MakeLink { user: powerful.into(), purpose: LinkPurpose::Reset, maker });
        assert!(refused.is_err(), "hal made a link for {powerful}");
    }
    // Between the making of a link and its use, eva became an administrator: then the link would make hal one.
    let join = SetMembership { user: "eva".into(), group: "admins".into(), belongs: true };
    cluster.ask(0, join).expect("both exist");
    cluster.run_ms(120_000);
    assert!(read_link(&mut cluster, 1, &link).is_err(), "the link of a helper opens an administrator's account");
}

fn edit_eva(cluster: &mut Cluster, index: usize, profile: Value) {
    cluster.ask(index, EditUser { name: "eva".into(), profile, password: None }).expect("she exists");
}

fn mail_to_eva(cluster: &mut Cluster, address: &str) -> Zeroizing<String> {
    let like = MakeLink { user: "eva".into(), purpose: LinkPurpose::Invitation, maker: Actor::Operator };
    link_token(&cluster.ask(0, MakeMailedLink { like, address: address.into() }).expect("she exists").expect("a key"))
}

#[test]
fn mailed_link_is_invalid_once_the_address_has_changed() {
    let mut cluster = two_nodes();
    edit_eva(&mut cluster, 0, json!({ "email": "typo@example.org", "email_verified": true }));
    let forgotten = cluster.ask(0, ForgotPassword { typed: "eva".into() }).expect("her address is verified");
    let mailed = [mail_to_eva(&mut cluster, "typo@example.org"), link_token(&forgotten.link)];
    let handed_over = make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password");
    edit_eva(&mut cluster, 0, json!({ "nickname": "Evi" }));
    assert!(mailed.iter().all(|link| read_link(&mut cluster, 1, link).is_ok()));

    for address in ["eva@example.org", "typo@example.org"] {
        edit_eva(&mut cluster, 0, json!({ "email": address, "email_verified": true }));
        cluster.run_ms(1_000);
        for link in &mailed {
            assert_eq!(
                set_password(&mut cluster, 1, link, VALID_PASSWORD),
                Err(LinkFault::Void),
                "after a change to {address}"
            );
        }
    }
    assert!(read_link(&mut cluster, 1, &handed_over).is_ok());
    let [current, other] = ["typo@example.org", "other@example.org"].map(|to| mail_to_eva(&mut cluster, to));
    assert!(read_link(&mut cluster, 1, &current).is_ok());
    assert_eq!(read_link(&mut cluster, 1, &other).err(), Some(LinkFault::Void));
}

#[test]
fn mailed_link_does_not_open_an_administrators_account() {
    let mut cluster = two_nodes();
    edit_eva(&mut cluster, 0, json!({ "email": "eva@example.org" }));
    let mailed = mail_to_eva(&mut cluster, "eva@example.org");
    let handed_over = make_link(&mut cluster, 0, LinkPurpose::Invitation, "").expect("she has no password");
    cluster.ask(0, SetMembership { user: "eva".into(), group: "admins".into(), belongs: true }).expect("she exists");
    assert_eq!(set_password(&mut cluster, 0, &mailed, VALID_PASSWORD), Err(LinkFault::Void));
    assert!(set_password(&mut cluster, 0, &handed_over, VALID_PASSWORD).is_ok());
}

#[test]
fn link_is_invalid_if_its_creator_was_signed_out_on_the_other_side_of_a_partition() {
    let mut cluster = two_nodes();
    cluster.set_partitioned(0, 1, true);
    cluster.ask(1, EndSessions { user: "ben".into() }).expect("a valid name");
    cluster.run_ms(1_000);
    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "ben").expect("this node has not learned of it");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(10_000);
    for index in [0, 1] {
        assert_eq!(read_link(&mut cluster, index, &link).err(), Some(LinkFault::Void));
    }
}

#[test]
fn new_address_or_phone_number_is_unverified_unless_the_request_verifies_it() {
    let mut cluster = two_nodes();
    let mut flags = |profile| {
        edit_eva(&mut cluster, 0, profile);
        let profile = cluster.nodes[0].view.user("eva").expect("she exists").profile;
        (profile.email_verified, profile.phone_number_verified)
    };
    let verified = json!({ "email": "eva@example.org", "email_verified": true, "phone_number": "1", "phone_number_verified": true });
    assert_eq!(flags(verified), (Some(true), Some(true)));
    assert_eq!(flags(json!({ "email": " eva@example.org", "nickname": "Evi" })), (Some(true), Some(true)));
    assert_eq!(flags(json!({ "email": "new@example.org", "email_verified": true })), (Some(true), Some(true)));
    assert_eq!(flags(json!({ "email": "typo@example.org" })), (None, Some(true)));
    assert_eq!(flags(json!({ "phone_number": "2" })), (None, None));
}

#[test]
fn mailed_reset_links_last_one_day() {
    let mut cluster = two_nodes();
    edit_eva(&mut cluster, 0, json!({ "email": "eva@example.org", "email_verified": true }));
    let like = MakeLink { user: "eva".into(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
    let sent = cluster.expect_ok(0, MakeMailedLink { like, address: "eva@example.org".into() }).expect("a key");
    let requested = cluster.ask(0, ForgotPassword { typed: "eva".into() }).expect("a verified address").link;

    for link in [sent, requested] {
        let request = ReadLink { link: link_token(&link), session: None };
        let fault_after = |delay_ms| cluster.predict(0, Duration::from_millis(delay_ms), &request).err();
        assert_eq!([DAY_MS - 5_000, DAY_MS].map(fault_after), [None, Some(LinkFault::Ended)]);
    }
}

#[test]
fn link_is_rejected_in_a_request_for_another_user() {
    let mut cluster = two_nodes();
    let link = make_link(&mut cluster, 0, LinkPurpose::Reset, "").expect("she exists");

    let password = VALID_PASSWORD.to_owned().into();
    let for_ben = SetPasswordByLink { link: link.clone(), user: "ben".into(), session: None, password };
    assert!(cluster.ask(0, for_ben).is_err());
    set_password(&mut cluster, 0, &link, VALID_PASSWORD).expect("the link is unused");
}

#[test]
fn invited_user_cannot_sign_in_with_an_empty_password() {
    assert_eq!(log_in(&mut two_nodes(), 0, "").err(), Some(LoginFault::BadCredentials));
}
