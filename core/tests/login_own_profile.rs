//! Users edit their own display name, and change their email address with a confirmation link.

use std::time::Duration;

use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, EditUser, EndSessions, SetDisabled};
use symbolon_core::login::*;
use symbolon_core::state::Profile;

use crate::common::cluster::Cluster;
use crate::common::requests::{link_token, login, plain};

const PASSWORD: &str = "a long enough password";
const NEW_EMAIL: &str = "new@example.org";

fn add_user(cluster: &mut Cluster, name: &str, profile: Value) {
    let password = plain(PASSWORD);
    cluster.ask(0, AddUser { name: name.into(), profile, groups: Default::default(), password }).expect("a new user");
}

/// Two nodes, and a fresh session of eva.
fn cluster_with_session(is_verified: bool) -> (Cluster, Session) {
    let mut cluster = Cluster::with_nodes(2);
    add_user(&mut cluster, "eva", json!({ "email": "old@example.org", "email_verified": is_verified }));
    cluster.run_ms(2_000);
    let session = cluster.sign_in(0, "eva", PASSWORD).session;
    (cluster, session)
}

fn request_email_change(cluster: &mut Cluster, session: &Session, address: &str) -> Result<String, AccountFault> {
    let request = RequestEmailChange { session: session.clone(), address: address.into() };
    cluster.ask(0, request).map(|confirmation| link_token(&confirmation.link).to_string())
}

fn confirm_email(cluster: &mut Cluster, index: usize, link: &str) -> Result<Option<String>, EmailLinkFault> {
    let confirmed = cluster.ask(index, ConfirmEmailChange { link: link.to_owned().into(), user: "eva".into() });
    confirmed.map(|link| link.replaced)
}

fn edit_profile(cluster: &mut Cluster, profile: Value) {
    cluster.ask(0, EditUser { name: "eva".into(), profile, password: None }).expect("she exists");
}

fn profile(cluster: &Cluster) -> Profile {
    cluster.nodes[0].view.user("eva").expect("she exists").profile.clone()
}

#[test]
fn link_changes_the_address_once_on_any_node_and_ends_links_to_the_old_one() {
    let (mut cluster, session) = cluster_with_session(true);
    let reset = link_token(&cluster.ask(0, ForgotPassword { typed: "eva".into() }).expect("a verified address").link);
    let link = request_email_change(&mut cluster, &session, NEW_EMAIL).expect("a fresh session");
    assert_eq!(
        cluster.ask(1, ReadEmailLink { link: link.clone().into() }).expect("a peer has it").address,
        NEW_EMAIL
    );
    assert_eq!(profile(&cluster).verified_address(), Some("old@example.org"));
    assert_eq!(confirm_email(&mut cluster, 1, &link), Ok(Some("old@example.org".into())));
    cluster.run_ms(2_000);
    assert_eq!(profile(&cluster).verified_address(), Some(NEW_EMAIL));
    assert_eq!(confirm_email(&mut cluster, 0, &link), Err(EmailLinkFault::Invalid));

    let back = request_email_change(&mut cluster, &session, "old@example.org").expect("her session continues");
    confirm_email(&mut cluster, 0, &back).expect("a valid link");
    assert!(cluster.ask(0, ReadLink { link: reset, session: None }).is_err());
}

#[test]
fn account_changes_invalidate_a_link() {
    type Event = fn(&mut Cluster, Session);
    let events: [(&str, Event); 6] = [
        ("newer request", |cluster, session| {
            drop(request_email_change(cluster, &session, NEW_EMAIL).expect("a fresh session"))
        }),
        ("cancel", |cluster, session| cluster.ask(0, CancelEmailChange { session }).expect("a session")),
        ("new password", |cluster, session| {
            let password = "another long password".to_owned().into();
            cluster.ask(0, ChangePassword { session, password }).expect("a fresh session");
        }),
        ("sign-out", |cluster, _| cluster.ask(0, EndSessions { user: "eva".into() }).expect("she exists")),
        ("disabled for a while", |cluster, _| {
            for disabled in [true, false] {
                cluster.ask(0, SetDisabled { name: "eva".into(), disabled }).expect("she exists");
            }
        }),
        ("address changed and restored", |cluster, _| {
            edit_profile(cluster, json!({ "email": "other@example.org" }));
            edit_profile(cluster, json!({ "email": "old@example.org" }));
        }),
    ];
    for (name, event) in events {
        let (mut cluster, session) = cluster_with_session(true);
        let link = request_email_change(&mut cluster, &session, NEW_EMAIL).expect("a fresh session");
        event(&mut cluster, session);
        assert_eq!(confirm_email(&mut cluster, 0, &link), Err(EmailLinkFault::Invalid), "{name}");
    }
}

#[test]
fn address_of_another_user_is_refused_only_at_confirmation() {
    let (mut cluster, session) = cluster_with_session(true);
    add_user(&mut cluster, "tom", json!({ "email": NEW_EMAIL, "email_verified": true }));
    let link = request_email_change(&mut cluster, &session, "New@example.org").expect("the request reveals nothing");
    assert_eq!(confirm_email(&mut cluster, 0, &link), Err(EmailLinkFault::Taken));
}

#[test]
fn current_address_is_verified_without_being_replaced() {
    let (mut cluster, session) = cluster_with_session(false);
    let link = request_email_change(&mut cluster, &session, "old@example.org").expect("it is unverified");
    assert_eq!(confirm_email(&mut cluster, 0, &link), Ok(None));
    assert_eq!(profile(&cluster).verified_address(), Some("old@example.org"));
    assert_eq!(confirm_email(&mut cluster, 0, &link), Err(EmailLinkFault::Invalid));
    for address in ["old@example.org", "", "a@example.org, b@example.org"] {
        assert!(
            matches!(request_email_change(&mut cluster, &session, address), Err(AccountFault::Invalid(_))),
            "{address}"
        );
    }
}

#[test]
fn older_session_changes_the_display_name_but_not_the_address() {
    let (mut cluster, session) = cluster_with_session(true);
    cluster.run_ms(301_000);
    assert_eq!(request_email_change(&mut cluster, &session, NEW_EMAIL), Err(AccountFault::SignInAgain));
    let set = |name: &str| SetDisplayName {
        session: session.clone(),
        name: name.into(),
        given_name: None,
        family_name: None,
    };
    for (typed, stored) in [("\u{200d} ", None), (" Eva \u{202e} Berg\n", Some("Eva Berg"))] {
        cluster.ask(0, set(typed)).expect("a valid session");
        assert_eq!(profile(&cluster).name.as_deref(), stored);
    }
    assert!(matches!(cluster.ask(0, set(&"x".repeat(257))), Err(AccountFault::Invalid(_))));
    for (fields, chosen) in [(json!({ "locale": "de" }), Some("Eva Berg")), (json!({ "name": "E. Berg" }), None)] {
        edit_profile(&mut cluster, fields);
        assert_eq!(profile(&cluster).chosen_name.as_deref(), chosen);
    }
}

#[test]
fn requested_address_is_not_a_login_name_and_its_link_lasts_one_day() {
    const DAY_S: u64 = 24 * 3600;
    let (mut cluster, session) = cluster_with_session(true);
    let link = request_email_change(&mut cluster, &session, NEW_EMAIL).expect("a fresh session");
    assert_eq!(cluster.ask(0, login(NEW_EMAIL, PASSWORD)).err(), Some(LoginFault::BadCredentials));

    let request = ConfirmEmailChange { link: link.into(), user: "eva".into() };
    let is_valid_after = |delay_s| cluster.predict(0, Duration::from_secs(delay_s), &request).is_ok();
    assert_eq!([DAY_S - 5, DAY_S + 5].map(is_valid_after), [true, false]);
}
