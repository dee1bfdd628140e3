//! Tests that a user who joins a role group automatically does not gain the role while they have a credential that a
//! less privileged caller, such as the help desk, could have chosen.

use serde_json::json;
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject};
use symbolon_core::admin::*;
use symbolon_core::config::{Policies, TwoFactorScope, Upstream};
use symbolon_core::login::*;
use symbolon_core::request::{Actor, UserDenial};
use symbolon_core::state::{Exposure, ObjectKind, SectionName, SettingValue, TokenGrant, TokenRole};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::Cluster;
use crate::common::requests::{link_token, work_identity};
use crate::login_app_passwords;

const PASSWORD: &str = "quiet maple harbor lantern";

/// Two nodes with the help desk member hal and a provider's user eva. The provider maps `it` to the administrators.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    let provider = Upstream {
        name: "work".into(),
        issuer: "https://work.example".into(),
        adds_users: true,
        groups_claim: "groups".into(),
        groups: vec![("it".into(), ADMINS.into())],
        ..Upstream::default()
    };
    cluster.edit_configs(|config| config.upstreams = vec![provider.clone()]);
    cluster.run_ms(5_000);
    cluster.add_group(0, "helpdesk");
    let groups = ["helpdesk".into()].into();
    cluster.ask(0, AddUser { name: "hal".into(), profile: json!({}), groups, password: None }).expect("a new user");
    sign_in_upstream(&mut cluster, 0, "eva", "staff");
    cluster.run_ms(2_000);
    cluster
}

fn account(name: &str, group: &str) -> ExternalIdentity {
    work_identity(name, &json!({ "preferred_username": name, "groups": [group] }))
}

fn sign_in_upstream(cluster: &mut Cluster, index: usize, name: &str, group: &str) -> IssuedSession {
    cluster.ask(index, LogInFromUpstream(account(name, group))).expect("a sign-in").signed_in().expect("one factor")
}

fn hal() -> Actor {
    Actor::User("hal".into())
}

fn token(cluster: &mut Cluster, grants: &[TokenGrant]) -> Actor {
    cluster.api_token_actor(&format!("ci{}", grants.len()), TokenRole::Admin, grants)
}

/// Sets eva's password with a link, which is shown to its creator unless it is mailed.
fn reset_password(cluster: &mut Cluster, maker: Actor, mailed_to: Option<&str>) -> IssuedSession {
    let like = MakeLink { user: "eva".into(), purpose: LinkPurpose::Reset, maker };
    let link = match mailed_to {
        Some(address) => cluster.ask(0, MakeMailedLink { like, address: address.into() }),
        None => cluster.ask(0, like),
    };
    use_link(cluster, 0, &link.expect("permitted").expect("a link"))
}

fn use_link(cluster: &mut Cluster, index: usize, link: &Link) -> IssuedSession {
    let form = SetPasswordByLink {
        link: link_token(link),
        user: "eva".into(),
        session: None,
        password: PASSWORD.to_owned().into(),
    };
    let session = cluster.ask(index, form).expect("a valid link");
    cluster.ask(index, ContinueSession { session }).expect("a session")
}

fn promote_by_apply(cluster: &mut Cluster) {
    let (configuration, actor) = ("main".into(), Actor::Operator);
    let run = ApplyRun { configuration, actor, adopt: true, delete: false, overwrite: false, same_users: false };
    let object = DesiredObject::new(ObjectKind::User, "eva", json!({ "groups": [ADMINS] }).as_object().cloned());
    let plan = cluster.read(0, |on| apply::plan(on, &run, std::slice::from_ref(&object))).expect("a plan");
    let steps = vec![(object, plan.steps[0].1.digest.clone())];
    cluster.ask(0, ApplySteps { run, steps }).expect("it is applied");
    assert!(cluster.nodes[0].view.is_member("eva", ADMINS));
}

fn manual_membership(group: &str) -> SetMembership {
    SetMembership { user: "eva".into(), group: group.into(), belongs: true }
}

fn is_admin(cluster: &Cluster) -> bool {
    cluster.nodes[0].view.is_admin("eva")
}

#[test]
fn rename_by_a_restricted_token_withholds_a_later_role() {
    for grants in [&[][..], &[TokenGrant::Administrators]] {
        let mut cluster = cluster();
        let token = token(&mut cluster, grants);
        cluster.ask(0, OnBehalfOf(token, RenameUser { user: "eva".into(), name: "boss".into() })).unwrap();
        promote_by_apply(&mut cluster);
        assert_eq!(is_admin(&cluster), !grants.is_empty());
        let (.., status) = cluster.nodes[0].view.roles_of("eva")[0];
        assert_eq!(status.name(), if grants.is_empty() { "withheld" } else { "active" });
        reset_password(&mut cluster, Actor::Operator, None);
        assert!(is_admin(&cluster));
    }
}

#[test]
fn mapping_removes_a_help_desk_password_and_its_sessions_even_after_a_partition() {
    for is_partitioned in [false, true] {
        let mut cluster = cluster();
        cluster.set_partitioned(0, 1, is_partitioned);
        let taken = reset_password(&mut cluster, hal(), None);
        if is_partitioned {
            sign_in_upstream(&mut cluster, 1, "eva", "it");
            cluster.heal(0, 1, 60_000);
            assert!(cluster.nodes.iter().all(|node| !node.view.is_admin("eva")));
            let policies = Policies { two_factor: TwoFactorScope::Administrators, ..Policies::default() };
            assert!(policies.applies_to_user(&cluster.nodes[0].view, "eva"), "apps still receive the group");
        }
        let own = sign_in_upstream(&mut cluster, 0, "eva", "it");
        assert!(is_admin(&cluster) && cluster.nodes[0].view.credential("eva").is_none());
        assert!(cluster.ask(0, OpenSession { cookie: own.cookie }).is_ok());
        assert!(cluster.ask(0, OpenSession { cookie: taken.cookie }).is_err());
    }
}

#[test]
fn mapping_revokes_app_passwords_only_together_with_an_exposed_password() {
    for (maker, is_exposed) in [(hal(), true), (Actor::Operator, false)] {
        let mut cluster = cluster();
        login_app_passwords::add_ldap_app(&mut cluster, "mail");
        let session = reset_password(&mut cluster, maker, None).session;
        let created = cluster.ask(0, login_app_passwords::request(&session, "phone")).expect("a valid request");
        let is_accepted = |cluster: &Cluster| {
            cluster.nodes[0].view.check_app_password("mail", "eva", &created.password, cluster.now(0).wall).is_ok()
        };
        assert!(is_accepted(&cluster));
        sign_in_upstream(&mut cluster, 0, "eva", "it");
        assert!(is_admin(&cluster));
        assert_eq!(is_accepted(&cluster), !is_exposed);
    }
}

#[test]
fn credentials_added_with_an_exposed_password_withhold_the_role_until_a_link_from_the_host() {
    let mut cluster = cluster();
    let session = reset_password(&mut cluster, hal(), None).session;
    cluster.ask(0, LinkUpstream { session: session.clone(), who: account("hal", "") }).expect("it is linked");
    cluster.ask(0, ChangePassword { session, password: format!("{PASSWORD}s").into() }).expect("it is changed");
    sign_in_upstream(&mut cluster, 0, "eva", "it");
    assert!(!is_admin(&cluster));
    reset_password(&mut cluster, Actor::User(USER.into()), None);
    assert!(!is_admin(&cluster));
    reset_password(&mut cluster, Actor::Operator, None);
    assert!(is_admin(&cluster) && cluster.nodes[0].view.upstream_identities("eva").len() == 1);
}

#[test]
fn account_linked_concurrently_with_a_reset_withholds_the_role() {
    let mut cluster = cluster();
    let session = reset_password(&mut cluster, hal(), None).session;
    promote_by_apply(&mut cluster);
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    cluster.run_ms(120_000);
    cluster.ask(1, LinkUpstream { session, who: account("hal", "") }).expect("it is linked");
    reset_password(&mut cluster, Actor::Operator, None);
    cluster.heal(0, 1, 60_000);
    assert!(!is_admin(&cluster));
}

#[test]
fn password_link_or_address_from_a_token_carries_an_applied_role_only_with_the_grant() {
    for grants in [&[][..], &[TokenGrant::Administrators]] {
        for way in ["password", "link", "address"] {
            let mut cluster = cluster();
            let (token, address) = (token(&mut cluster, grants), "eva@example.org");
            let password = (way == "password").then(|| Password::Hash("hash".into()));
            let edit = EditUser { name: "eva".into(), profile: json!({ "email": address }), password };
            cluster.ask(0, OnBehalfOf(token.clone(), edit)).expect("eva has no role");
            match way {
                "link" => drop(reset_password(&mut cluster, token, None)),
                "address" => drop(reset_password(&mut cluster, hal(), Some(address))),
                _ => {}
            }
            promote_by_apply(&mut cluster);
            assert_eq!(is_admin(&cluster), !grants.is_empty(), "{way}");
            reset_password(&mut cluster, Actor::User(USER.into()), None);
            assert!(is_admin(&cluster), "{way}");
        }
    }
}

#[test]
fn promotion_by_hand_accepts_the_credentials_for_that_role_and_requires_the_grant() {
    let mut cluster = cluster();
    reset_password(&mut cluster, hal(), None);
    cluster.ask(0, manual_membership("helpdesk")).expect("she exists");
    assert!(cluster.nodes[0].view.is_helper("eva"));
    promote_by_apply(&mut cluster);
    assert!(!is_admin(&cluster));
    let token = token(&mut cluster, &[]);
    assert!(cluster.ask(0, OnBehalfOf(token, manual_membership(ADMINS))).is_err());
    cluster.ask(0, manual_membership(ADMINS)).expect("she exists");
    assert!(is_admin(&cluster));
}

const ADDRESS: &str = "eva@example.org";

fn set_address() -> EditUser {
    EditUser { name: "eva".into(), profile: json!({ "email": ADDRESS, "email_verified": true }), password: None }
}

#[test]
fn mailed_links_do_not_work_for_an_administrator_whose_role_is_withheld() {
    let mut cluster = cluster();
    cluster.ask(0, set_address()).expect("she exists");
    reset_password(&mut cluster, hal(), None);
    let forgot = || ForgotPasswordForApp { typed: "eva".into(), app: None };
    let Some(ForgotPasswordMail::ResetLink(mailed)) = cluster.ask(0, forgot()) else { panic!("she has no role") };
    promote_by_apply(&mut cluster);
    assert!(cluster.ask(0, forgot()).is_none());
    let link = mailed.link.address.rsplit('/').next().expect("a value").to_owned();
    let form = SetPasswordByLink {
        link: link.into(),
        user: "eva".into(),
        session: None,
        password: PASSWORD.to_owned().into(),
    };
    assert!(cluster.ask(0, form).is_err() && !is_admin(&cluster));
}

#[test]
fn account_with_a_withheld_role_is_protected_but_cannot_act() {
    let mut cluster = cluster();
    reset_password(&mut cluster, hal(), None);
    promote_by_apply(&mut cluster);
    let token = token(&mut cluster, &[]);
    let edit = EditUser { name: "eva".into(), profile: json!({}), password: Some(Password::Hash("hash".into())) };
    assert!(cluster.ask(0, OnBehalfOf(token.clone(), edit)).is_err());
    assert!(cluster.ask(0, OnBehalfOf(token, set_address())).is_err());
    let own = cluster.ask(0, OnBehalfOf(Actor::User("eva".into()), manual_membership(ADMINS)));
    assert_eq!(own, Err(UserDenial::RoleWithheld.into()));
    let view = &cluster.nodes[0].view;
    assert!(!view.may_let_in("hal", "eva") && !view.may_let_in("eva", "hal"));
}

#[test]
fn promotion_by_hand_does_not_accept_an_exposed_address() {
    let mut cluster = cluster();
    let token = token(&mut cluster, &[]);
    cluster.ask(0, OnBehalfOf(token, set_address())).expect("she has no role");
    cluster.ask(0, manual_membership("helpdesk")).expect("she exists");
    assert!(cluster.nodes[0].view.is_helper("eva"));
    reset_password(&mut cluster, Actor::User(USER.into()), Some(ADDRESS));
    assert!(!cluster.nodes[0].view.is_helper("eva"));
}

#[test]
fn acceptance_ends_with_the_membership() {
    for by_mapping in [false, true] {
        let mut cluster = cluster();
        reset_password(&mut cluster, hal(), None);
        cluster.ask(0, manual_membership(ADMINS)).expect("she exists");
        assert!(is_admin(&cluster));
        cluster.ask(0, SetMembership { belongs: false, ..manual_membership(ADMINS) }).expect("she exists");
        cluster.run_ms(2_000);
        if by_mapping {
            sign_in_upstream(&mut cluster, 0, "eva", "it");
            assert!(cluster.nodes[0].view.credential("eva").is_none());
        } else {
            promote_by_apply(&mut cluster);
            assert!(!is_admin(&cluster));
        }
    }
}

fn set_mail(cluster: &mut Cluster, index: usize, actor: Actor, key: &str, value: &str) {
    let based_on = cluster.nodes[index].view.section(&SectionName::Mail).map(|section| section.settings.clone());
    let mut settings = based_on.clone().unwrap_or_default();
    settings.values.insert(key.into(), SettingValue::Text(value.into()));
    let updates = vec![SectionUpdate { section: SectionName::Mail, settings, logo: None, dark_logo: None, based_on }];
    cluster.ask(index, OnBehalfOf(actor, SaveSettings { updates, same_users: false })).expect("it is permitted");
}

/// A cluster without a help desk in which eva can request links, and a token with these grants.
fn cluster_with_mail(grants: &[TokenGrant]) -> (Cluster, Actor) {
    let mut cluster = cluster();
    cluster.ask(0, DeleteUser { name: "hal".into() }).expect("he exists");
    cluster.ask(0, set_address()).expect("she exists");
    reset_password(&mut cluster, Actor::Operator, None);
    set_mail(&mut cluster, 0, Actor::Operator, "server", "smtp.example.org");
    let token = token(&mut cluster, grants);
    cluster.run_ms(2_000);
    (cluster, token)
}

fn request_link(cluster: &mut Cluster) -> Link {
    cluster.ask(0, ForgotPassword { typed: "eva".into() }).expect("she has an address").link
}

#[test]
fn link_sent_with_a_tokens_mail_settings_carries_a_role_only_with_the_grant_even_across_a_partition() {
    for grants in [&[TokenGrant::Settings][..], &TokenGrant::ALL] {
        let ((mut cluster, token), is_trusted) = (cluster_with_mail(grants), grants.len() > 1);
        cluster.set_partitioned(0, 1, true);
        set_mail(&mut cluster, 0, token, "server", "smtp.other.example");
        set_mail(&mut cluster, 1, Actor::Operator, "from", "id@example.org");
        let link = request_link(&mut cluster);
        assert_eq!(link.needs_trusted_mail, is_trusted);
        use_link(&mut cluster, 1, &link);
        cluster.heal(0, 1, 60_000);
        promote_by_apply(&mut cluster);
        assert_eq!(
            (is_admin(&cluster), cluster.nodes[1].view.lesser_role_may_read_mail()),
            (is_trusted, !is_trusted)
        );
        reset_password(&mut cluster, Actor::Operator, None);
        assert!(is_admin(&cluster));
    }
}

#[test]
fn only_new_links_are_trusted_after_the_mail_settings_are_entered_again() {
    let (mut cluster, token) = cluster_with_mail(&[TokenGrant::Settings]);
    set_mail(&mut cluster, 0, token, "from", "bounces@other.example");
    set_mail(&mut cluster, 0, Actor::Operator, "server", "relay.example.org");
    let kept = request_link(&mut cluster);
    cluster
        .ask(0, OnBehalfOf(Actor::Operator, RemoveSettings { section: SectionName::Mail }))
        .expect("it is removed");
    set_mail(&mut cluster, 0, Actor::Operator, "server", "smtp.example.org");
    use_link(&mut cluster, 0, &kept);
    assert!(cluster.nodes[0].view.withholds_role("eva", ADMINS));
    reset_password(&mut cluster, Actor::Operator, Some(ADDRESS));
    promote_by_apply(&mut cluster);
    assert!(is_admin(&cluster));
}

#[test]
fn exposed_mail_survives_a_tokens_removal_and_sends_no_links_to_the_help_desk() {
    let (mut cluster, token) = cluster_with_mail(&[TokenGrant::Settings]);
    set_mail(&mut cluster, 0, token.clone(), "server", "smtp.other.example");
    cluster.ask(0, OnBehalfOf(token, RemoveSettings { section: SectionName::Mail })).expect("it is removed");
    set_mail(&mut cluster, 0, Actor::Operator, "server", "smtp.other.example");
    assert!(!request_link(&mut cluster).needs_trusted_mail);
    cluster.ask(0, manual_membership("helpdesk")).expect("she exists");
    assert!(cluster.ask(0, ForgotPassword { typed: "eva".into() }).is_none());
}

#[test]
fn unlinked_account_withholds_the_role_until_a_trusted_reset_ends_its_session() {
    let mut cluster = cluster();
    let session = reset_password(&mut cluster, hal(), None).session;
    cluster.ask(0, LinkUpstream { session, who: account("hal", "") }).expect("it is linked");
    reset_password(&mut cluster, Actor::Operator, None);
    let session = sign_in_upstream(&mut cluster, 0, "hal", "").session;
    promote_by_apply(&mut cluster);
    let account = cluster.nodes[0].view.exposure("eva").unwrap().accounts.pop_first().unwrap();
    cluster.ask(0, UnlinkUpstream { session: session.clone(), account }).expect("she has a password");
    let taken = cluster.ask(0, ContinueSession { session }).expect("a session");
    assert!(!is_admin(&cluster));
    let own = reset_password(&mut cluster, Actor::User(USER.into()), None);
    assert!(is_admin(&cluster) && cluster.ask(0, OpenSession { cookie: own.cookie }).is_ok());
    assert!(cluster.ask(0, OpenSession { cookie: taken.cookie }).is_err());
}

#[test]
fn exposed_session_gains_nothing_on_a_node_without_the_record() {
    for is_partitioned in [false, true] {
        let mut cluster = cluster();
        cluster.set_partitioned(0, 1, is_partitioned);
        cluster.run_ms(120_000);
        let (mut taken, index) = (reset_password(&mut cluster, hal(), None), usize::from(is_partitioned));
        if !is_partitioned {
            // The reset falls between a change and the continuation of its session.
            reset_password(&mut cluster, Actor::Operator, None);
            taken = cluster.ask(0, ContinueSession { session: taken.session }).expect("a session");
        }
        let session = taken.session;
        assert!(cluster.ask(index, LinkUpstream { session: session.clone(), who: account("hal", "") }).is_err());
        assert!(cluster.ask(index, ChangePassword { session, password: format!("{PASSWORD}s").into() }).is_err());
        sign_in_upstream(&mut cluster, index, "eva", "it");
        assert!(cluster.nodes[index].view.is_admin("eva"));
        assert!(!matches!(cluster.try_ask(index, OpenSession { cookie: taken.cookie }), Ok(Ok(_))));
    }
}

#[test]
fn former_addresses_stay_exposed_even_beyond_the_limit() {
    for count in [1, Exposure::MAX_LISTED] {
        let mut cluster = cluster();
        let token = token(&mut cluster, &[]);
        cluster.ask(0, OnBehalfOf(token.clone(), set_address())).expect("she has no role");
        for number in 0..count {
            let edit = EditUser { profile: json!({ "email": format!("{number}@example.org") }), ..set_address() };
            cluster.ask(0, OnBehalfOf(token.clone(), edit)).expect("she has no role");
        }
        assert_eq!(cluster.nodes[0].view.exposure("eva").unwrap().has_address("other@example.org"), count > 1);
        cluster.ask(0, set_address()).expect("she exists");
        reset_password(&mut cluster, Actor::Operator, Some(ADDRESS));
        promote_by_apply(&mut cluster);
        assert!(!is_admin(&cluster));
    }
}

#[test]
fn record_survives_deletion_and_does_not_apply_to_the_next_user_of_the_name() {
    let mut cluster = cluster();
    let (sub, token) = (reset_password(&mut cluster, hal(), None).session.sub, token(&mut cluster, &[]));
    cluster.ask(0, OnBehalfOf(token.clone(), DeleteUser { name: "eva".into() })).expect("she has no role");
    let again = AddUser { name: "eva".into(), profile: set_address().profile, groups: [].into(), password: None };
    cluster.ask(0, OnBehalfOf(token, again)).expect("the name is free");
    let view = &cluster.nodes[0].view;
    assert!(view.get::<Exposure>(&Exposure::id("eva", sub)).unwrap().password);
    assert!(!view.exposure("eva").unwrap().password);
}

#[test]
fn apps_do_not_receive_a_group_while_its_role_is_withheld() {
    let mut cluster = cluster();
    reset_password(&mut cluster, hal(), None);
    promote_by_apply(&mut cluster);
    let groups = |cluster: &Cluster| Vec::from_iter(cluster.view(0).effective_groups("eva").map(str::to_owned));
    assert!(groups(&cluster).is_empty() && !cluster.view(0).is_effective_member("eva", ADMINS));

    reset_password(&mut cluster, Actor::Operator, None);
    assert_eq!(groups(&cluster), [ADMINS]);
}
