//! Tests the memberships that group mappings grant: their origin, and the authorization of changes that cause them.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use symbolon_core::admin::apply::{self, ApplyRun, DesiredObject, Plan};
use symbolon_core::admin::scim::{CreateScimResource, DeleteScimResource, MemberEdit, ScimInput};
use symbolon_core::admin::*;
use symbolon_core::login::{LinkUpstream, LogInFromUpstream, Session, UnlinkUpstream, session};
use symbolon_core::replica::Fact;
use symbolon_core::request::{Actor, Change, Context, Refusal, UserDenial};
use symbolon_core::state::{
    CollectionValue, Membership, Namespace, ObjectKind, ScimMark, SectionName, SectionSettings, SettingValue,
    TokenDenial, TokenGrant, TokenRole, UpstreamIdentity,
};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::{new_user, work_identity};

const NEEDS_GRANT: Result<(), Refusal> = Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators)));

fn provider() -> SectionName {
    SectionName::Upstream("work".into())
}

fn source() -> SectionName {
    SectionName::ScimSource("hr".into())
}

fn membership(group: &str, belongs: bool) -> SetMembership {
    SetMembership { user: "eva".into(), group: group.into(), belongs }
}

/// A cluster in which the provider `work` and the source `hr` both know eva, who is in the source's group IT.
fn cluster_with_eva(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(5_000);
    save_mappings(&mut cluster, provider(), &[]);
    save_mappings(&mut cluster, source(), &[]);
    let eva = provision(&mut cluster, Namespace::Users, &json!({ "userName": "eva", "externalId": "e1" }), &[]);
    provision(&mut cluster, Namespace::Groups, &json!({ "displayName": "IT" }), &[eva]);
    cluster.run_ms(2_000);
    cluster
}

fn provision(cluster: &mut Cluster, kind: Namespace, fields: &Value, members: &[String]) -> String {
    let members = MemberEdit { add: members.iter().cloned().collect(), ..MemberEdit::default() };
    let input = ScimInput { attributes: fields.as_object().expect("an object").clone(), active: None, members };
    cluster.expect_ok(0, CreateScimResource { source: "hr".into(), kind, input }).id
}

fn mapping_request(cluster: &Cluster, section: SectionName, mappings: &[&str]) -> SaveSettings {
    let texts: &[(&str, &str)] = match section == provider() {
        true => &[("issuer", "https://work.example"), ("client_id", "symbolon")],
        false => &[("provider", "work")],
    };
    let groups = ("groups".to_owned(), SettingValue::List(mappings.iter().map(|it| (*it).to_owned()).collect()));
    let texts = texts.iter().map(|(key, text)| ((*key).to_owned(), SettingValue::Text((*text).to_owned())));
    let rule = (section == provider()).then(|| ("new_users".to_owned(), SettingValue::Flag(true)));
    let settings =
        SectionSettings { values: texts.chain([groups]).chain(rule).collect(), ..SectionSettings::default() };
    SaveSettings::section(cluster.view(0), section, settings)
}

fn save_mappings(cluster: &mut Cluster, section: SectionName, mappings: &[&str]) {
    cluster.expect_ok(0, mapping_request(cluster, section, mappings));
}

/// Signs eva in at the provider, and returns whether she is then an administrator.
fn sign_in(cluster: &mut Cluster, node: usize, groups: &[&str]) -> bool {
    let who = work_identity("e1", &json!({ "sub": "e1", "groups": groups }));
    cluster.ask(node, LogInFromUpstream(who)).expect("the provider knows her");
    cluster.nodes[node].view.is_admin("eva")
}

fn plan_mappings(cluster: &Cluster, section: SectionName, mappings: &[&str]) -> Plan {
    let (configuration, actor) = ("main".to_owned(), Actor::Operator);
    let run = ApplyRun { configuration, actor, adopt: true, delete: false, overwrite: false, same_users: false };
    let object = DesiredObject::new(ObjectKind::Settings, &section.to_string(), Some(Default::default()));
    let object = DesiredObject { checked: Ok(mapping_request(cluster, section, mappings).updates.pop()), ..object };
    cluster.read(0, |on| apply::plan(on, &run, &[object])).expect("a plan")
}

#[test]
fn removing_a_providers_mapping_withdraws_only_what_it_granted() {
    let cluster = &mut cluster_with_eva(1);
    save_mappings(cluster, provider(), &["it = admins", "ops = admins"]);
    assert!(sign_in(cluster, 0, &["it"]));
    save_mappings(cluster, provider(), &["it = admins"]);
    assert!(cluster.view(0).is_admin("eva"));
    save_mappings(cluster, provider(), &["ops = admins"]);
    assert!(!cluster.view(0).is_admin("eva") && cluster.view(0).is_admin(USER));

    assert!(sign_in(cluster, 0, &["ops"]));
    cluster.expect_ok(0, RemoveSettings { section: provider() });
    assert!(!cluster.view(0).is_admin("eva"));

    save_mappings(cluster, provider(), &["it = admins"]);
    cluster.expect_ok(0, membership(ADMINS, true));
    assert!(sign_in(cluster, 0, &["it"]));
    save_mappings(cluster, provider(), &[]);
    assert!(cluster.view(0).is_admin("eva"), "an administrator added her");
}

#[test]
fn membership_with_two_grantors_ends_with_the_last_mapping() {
    for order in [[provider(), source()], [source(), provider()]] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, provider(), &["IT = admins"]);
        assert!(sign_in(cluster, 0, &["IT"]));
        save_mappings(cluster, source(), &["IT = admins"]);
        for (section, remains) in order.into_iter().zip([true, false]) {
            save_mappings(cluster, section, &[]);
            assert_eq!(cluster.view(0).is_admin("eva"), remains);
        }
    }
}

#[test]
fn sign_in_without_the_providers_group_keeps_only_what_the_source_grants() {
    let cluster = &mut cluster_with_eva(1);
    save_mappings(cluster, provider(), &["ops = admins", "ops = staff"]);
    save_mappings(cluster, source(), &["IT = admins"]);
    assert!(sign_in(cluster, 0, &["ops"]) && cluster.view(0).is_member("eva", "staff"));
    assert!(sign_in(cluster, 0, &[]), "the source still grants the role");
    assert!(!cluster.view(0).is_member("eva", "staff"));
}

#[test]
fn removal_by_hand_lasts_until_an_administrator_adds_the_user_again() {
    for section in [provider(), source()] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, section.clone(), &["IT = admins"]);
        assert!(sign_in(cluster, 0, &["IT"]));
        cluster.expect_ok(0, membership(ADMINS, false));
        assert!(cluster.view(0).overridden_mapped_groups("eva").contains(ADMINS));
        save_mappings(cluster, section.clone(), &["IT = admins", "Sales = staff"]);
        assert!(!sign_in(cluster, 0, &["IT"]));

        let list = |cluster: &mut Cluster, is_listed: bool| {
            cluster.expect_ok(0, membership("IT", is_listed));
            sign_in(cluster, 0, if is_listed { &["IT"] } else { &[] })
        };
        assert!(!list(cluster, false) && !list(cluster, true));
        cluster.expect_ok(0, membership(ADMINS, true));
        assert!(cluster.view(0).overridden_mapped_groups("eva").is_empty());
        assert!(list(cluster, true));
        assert!(!list(cluster, false), "the grantor decides again");
    }
}

#[test]
fn sign_in_concurrent_with_the_mappings_removal_leaves_no_role() {
    let cluster = &mut cluster_with_eva(2);
    save_mappings(cluster, provider(), &["it = admins"]);
    assert!(!sign_in(cluster, 0, &[]));
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    save_mappings(cluster, provider(), &[]);
    assert!(sign_in(cluster, 1, &["it"]));
    cluster.heal(0, 1, 30_000);
    assert!(!cluster.view(0).is_admin("eva"));
}

#[test]
fn mappings_removed_on_two_nodes_leave_no_membership() {
    let cluster = &mut cluster_with_eva(2);
    [provider(), source()].into_iter().for_each(|section| save_mappings(cluster, section, &["IT = admins"]));
    assert!(sign_in(cluster, 0, &["IT"]));
    cluster.run_ms(2_000);

    cluster.set_partitioned(0, 1, true);
    for (node, section) in [provider(), source()].into_iter().enumerate() {
        let save = mapping_request(cluster, section, &[]);
        cluster.expect_ok(node, save);
        assert!(cluster.view(node).is_admin("eva"));
    }
    cluster.heal(0, 1, 30_000);
    assert!(!cluster.view(0).is_admin("eva"));
}

#[test]
fn unbacked_grant_does_not_return_with_its_mapping() {
    let cluster = &mut cluster_with_eva(2);
    save_mappings(cluster, provider(), &["it = admins"]);
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    save_mappings(cluster, provider(), &[]);
    assert!(sign_in(cluster, 1, &["it"]));
    cluster.heal(0, 1, 30_000);

    save_mappings(cluster, provider(), &["it = admins"]);
    assert!(!cluster.view(0).is_admin("eva"), "she may have left the provider's group since");
    assert!(sign_in(cluster, 0, &["it"]));
}

/// Creates a reusable invitation as eva, and returns a check that it is still valid.
fn invitation_by_eva(cluster: &mut Cluster) -> impl Fn(&mut Cluster) -> bool + use<> {
    let (lifetime, creator) = (Duration::from_secs(3_600), Actor::User("eva".into()));
    let create = CreateInvitation { description: String::new(), lifetime, max_uses: 1, groups: [].into(), creator };
    let secret = cluster.expect_ok(0, create).link.rsplit('/').next().expect("a path").to_owned();
    move |cluster| cluster.ask(0, ReadInvitation { secret: secret.clone().into() }).is_ok()
}

#[test]
fn second_grant_continues_the_membership_but_rejoining_does_not() {
    let cluster = &mut cluster_with_eva(1);
    save_mappings(cluster, provider(), &["it = admins"]);
    assert!(sign_in(cluster, 0, &["it"]));
    let is_valid = invitation_by_eva(cluster);

    save_mappings(cluster, source(), &["IT = admins"]);
    save_mappings(cluster, source(), &[]);
    assert!(is_valid(cluster));
    assert!(!sign_in(cluster, 0, &[]) && sign_in(cluster, 0, &["it"]));
    assert!(!is_valid(cluster));
}

/// Writes a membership of eva as store version 2 did, with these origin marks of the provider.
fn write_former_membership(cluster: &mut Cluster, group: &str, tags: &[&str]) {
    let sub = cluster.view(0).user("eva").expect("she exists").sub;
    let user = &blake3::hash(format!("eva\u{1f}{sub}").as_bytes()).to_hex()[..24];
    let mark = |tag| Change::put(format!("/origin/{user}upstream.work\u{1f}{tag}\u{1f}{group}"), &ScimMark {});
    let mut changes = Vec::from_iter(tags.iter().map(|tag| mark(tag).expect("a valid mark")));

    let mut membership = Membership::default();
    membership.sub = Some(sub);
    changes.extend(Change::put(Membership::id("eva", group), &membership).ok().filter(|_| tags != ["removed"]));
    cluster.ask(0, Write(changes));
}

#[test]
fn former_origins_become_grants_and_keep_the_members_invitations() {
    let cluster = &mut cluster_with_eva(1);
    ["staff", "gone", "blocked"].into_iter().for_each(|group| cluster.add_group(0, group));
    save_mappings(cluster, provider(), &["it = admins", "it = blocked"]);
    assert!(!sign_in(cluster, 0, &[]));

    let tag = &blake3::hash(b"it").to_hex()[..16];
    write_former_membership(cluster, ADMINS, &[]);
    assert_eq!(Vec::from_iter(cluster.view(0).unreviewed_memberships()), [("eva", ADMINS)]);
    let is_valid = invitation_by_eva(cluster);
    let user =
        &blake3::hash(format!("eva\u{1f}{}", cluster.view(0).user("eva").unwrap().sub).as_bytes()).to_hex()[..24];
    let origin = format!("/origin/{user}upstream.work\u{1f}{tag}\u{1f}{ADMINS}");
    cluster.ask(0, Write(vec![Change::put(origin, &ScimMark {}).unwrap()]));
    for (group, tags) in [("staff", &[][..]), ("gone", &[tag]), ("blocked", &["removed"])] {
        write_former_membership(cluster, group, tags);
    }

    cluster.reboot(0);
    cluster.run_ms(5_000);
    let reports = cluster.nodes[0].facts.iter().filter(|fact| matches!(fact, Fact::Converted { .. }));
    assert_eq!(reports.count(), 1);
    let view = cluster.view(0);
    assert_eq!(Vec::from_iter(view.groups_of("eva")), ["IT", ADMINS, "staff"]);
    assert!(view.ids(ScimMark::COLLECTION, "").all(|id| !id.starts_with("/origin/")));
    assert_eq!(view.unreviewed_memberships().count(), 0);
    assert!(is_valid(cluster));

    assert!(sign_in(cluster, 0, &["it"]) && !cluster.view(0).is_member("eva", "blocked"));
    save_mappings(cluster, provider(), &[]);
    assert_eq!(Vec::from_iter(cluster.view(0).groups_of("eva")), ["IT", "staff"]);
}

#[test]
fn role_of_unknown_origin_is_listed_until_an_administrator_adds_it_again() {
    let cluster = &mut cluster_with_eva(1);
    write_former_membership(cluster, ADMINS, &[]);
    assert_eq!(cluster.view(0).unreviewed_memberships().count(), 1);

    cluster.expect_ok(0, membership(ADMINS, true));
    assert!(cluster.view(0).is_admin("eva") && cluster.view(0).unreviewed_memberships().count() == 0);
}

fn session_of_eva(cluster: &Cluster) -> Session {
    cluster.read(0, |on| session::issue_session(on, "eva", on.state.user("eva")?.sub, &["pwd"])).expect("a user").1
}

/// Gives eva a password, and unlinks the account with which she signs in at the provider.
fn unlink(cluster: &mut Cluster) {
    cluster.expect_ok(
        0,
        EditUser { name: "eva".into(), profile: json!({}), password: Some(Password::Hash("a".into())) },
    );
    let account = UpstreamIdentity::id("https://work.example", "e1");
    cluster.expect_ok(0, UnlinkUpstream { session: session_of_eva(cluster), account });
}

#[test]
fn unlinking_an_account_withdraws_only_what_its_provider_granted() {
    for (other_basis, remains) in [("none", false), ("second account", false), ("manual", true), ("source", true)] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, provider(), &["IT = admins"]);
        if other_basis == "manual" {
            cluster.expect_ok(0, membership(ADMINS, true));
        }
        assert!(sign_in(cluster, 0, &["IT"]));
        if other_basis == "source" {
            save_mappings(cluster, source(), &["IT = admins"]);
        }
        if other_basis == "second account" {
            let who = work_identity("e2", &json!({}));
            cluster.expect_ok(0, LinkUpstream { who, session: session_of_eva(cluster) });
        }

        unlink(cluster);
        assert_eq!(cluster.view(0).is_admin("eva"), remains, "{other_basis}");
        cluster.run_ms(10_000);
        assert_eq!(cluster.view(0).is_admin("eva"), remains, "{other_basis}");
    }
}

#[test]
fn unlinked_account_awaits_approval_and_carries_no_role_to_another_user() {
    for is_removed in [false, true] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, provider(), &["IT = admins"]);
        cluster.expect_ok(0, RemoveSettings { section: source() });
        let who = || work_identity("e1", &json!({ "preferred_username": "other", "groups": ["IT"] }));
        cluster.expect_ok(0, LinkUpstream { who: who(), session: session_of_eva(cluster) });
        assert!(sign_in(cluster, 0, &["IT"]));
        if is_removed {
            cluster.expect_ok(0, membership(ADMINS, false));
        }

        unlink(cluster);
        if is_removed {
            let open = |on: &Context<'_>| session::issue_session(on, USER, on.state.user(USER)?.sub, &["pwd"]);
            let session = cluster.read(0, open).expect("a user").1;
            assert!(cluster.ask(0, LinkUpstream { who: who(), session }).is_err());
        }
        assert!(cluster.ask(0, LogInFromUpstream(who())).is_err());
        assert!(cluster.view(0).user("other").is_some_and(|user| user.is_disabled));
    }
}

#[test]
fn sign_in_concurrent_with_unlinking_leaves_no_role() {
    let cluster = &mut cluster_with_eva(2);
    save_mappings(cluster, provider(), &["it = admins"]);
    assert!(!sign_in(cluster, 0, &[]));
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    unlink(cluster);
    assert!(sign_in(cluster, 1, &["it"]));
    cluster.heal(0, 1, 30_000);
    assert!(!cluster.view(0).is_admin("eva"));
}

#[test]
fn mapped_membership_is_protected_like_a_direct_one() {
    let cluster = &mut cluster_with_eva(1);
    let eva = cluster.view(0).scim_record(Namespace::Users, "eva").unwrap().id.clone();
    provision(cluster, Namespace::Groups, &json!({ "displayName": "Staff" }), &[eva]);
    save_mappings(cluster, source(), &["IT = admins", "Staff = mfa"]);
    let row = BulkEdit::plan(
        cluster.view(0),
        "eva",
        Default::default(),
        Some(&["Staff".into(), "mfa".into()].into()),
        false,
    );
    assert_eq!(row, Ok(BulkEdit::default()), "a row that omits IT keeps the role");
    let sub = cluster.view(0).user("eva").unwrap().sub.to_string();
    let leave = BulkEdit { remove_groups: ["IT".into()].into(), ..BulkEdit::default() };
    assert!(leave.check(cluster.view(0), "eva", &sub).is_err());

    let (_, new) =
        cluster.read(0, |on| session::issue_session(on, USER, on.state.user(USER)?.sub, &["pwd"])).unwrap();
    let authenticated = new.authenticated.before(Duration::from_secs(1800));
    let stale = Principal::Session(Arc::new(Session { authenticated, in_browser: true, ..new }));
    assert_eq!(cluster.ask(0, OnBehalfOf(stale.clone(), membership("IT", false))), Ok(()));
    assert_eq!(cluster.ask(0, OnBehalfOf(stale, membership("IT", true))), Err(UserDenial::NotRecentForRole.into()));

    cluster
        .expect_ok(0, SetPolicies { values: json!({ "two_factor_groups": ["mfa"] }), replaces: false, author: None });
    let token = cluster.api_token_actor("plain", TokenRole::Admin, &[]);
    assert_eq!(cluster.ask(0, OnBehalfOf(token.clone(), membership("Staff", false))), Ok(()), "she has no role");
    cluster.expect_ok(0, membership("Staff", true));
    cluster.expect_ok(0, membership("IT", true));
    assert_eq!(cluster.ask(0, OnBehalfOf(token, membership("Staff", false))), NEEDS_GRANT);
}

#[test]
fn plan_shows_demotions_and_refuses_the_last_one() {
    for section in [provider(), source()] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, section.clone(), &["IT = admins"]);
        assert!(sign_in(cluster, 0, &["IT"]));
        let plan = plan_mappings(cluster, section.clone(), &["I T = admins"]);
        assert_eq!(plan.steps[0].1.notes, [("role_withdrawn", "eva".to_owned())]);
        cluster.expect_ok(0, SetMembership { user: USER.into(), group: ADMINS.into(), belongs: false });
        assert_eq!(plan_mappings(cluster, section.clone(), &["I T = admins"]).problems.len(), 1);
        let edit = mapping_request(cluster, section.clone(), &["I T = admins"]);
        assert!(matches!(cluster.ask(0, edit), Err(Refusal::Invalid(invalid)) if invalid.field == "groups"));
        assert!(cluster.view(0).is_admin("eva"));
        assert!(plan_mappings(cluster, section, &["IT = admins", "Sales = staff"]).problems.is_empty());
    }
}

#[test]
fn copying_an_administrators_address_needs_the_grant() {
    let cluster = &mut cluster_with_eva(1);
    let edit = |name: &str, profile| EditUser { name: name.into(), profile, password: None };
    cluster.expect_ok(0, edit(USER, json!({ "email": "boss@example.org" })));
    let token = cluster.api_token_actor("plain", TokenRole::Admin, &[]);
    for (profile, expected) in
        [(json!({ "email": "Boss@example.org" }), NEEDS_GRANT), (json!({ "email": "eva@example.org" }), Ok(()))]
    {
        assert_eq!(cluster.ask(0, OnBehalfOf(token.clone(), edit("eva", profile))).map(drop), expected);
    }
    cluster.expect_ok(0, edit("eva", json!({ "email": "boss@example.org" })));
    for (profile, expected) in [(json!({ "name": "Eva" }), Ok(())), (json!({ "email_verified": true }), NEEDS_GRANT)]
    {
        assert_eq!(cluster.ask(0, OnBehalfOf(token.clone(), edit("eva", profile))).map(drop), expected);
    }
}

#[test]
fn removal_by_hand_outlasts_the_mapping() {
    for section in [provider(), source()] {
        let cluster = &mut cluster_with_eva(1);
        save_mappings(cluster, section.clone(), &["IT = admins"]);
        assert!(sign_in(cluster, 0, &["IT"]));
        cluster.expect_ok(0, membership(ADMINS, false));

        for mappings in [&[][..], &["IT = admins"], &["ITT = admins"], &["IT = admins"]] {
            save_mappings(cluster, section.clone(), mappings);
            assert!(!sign_in(cluster, 0, &["IT"]));
        }
    }
}

#[test]
fn section_that_grants_the_only_administrator_cannot_be_removed() {
    let cluster = &mut cluster_with_eva(1);
    save_mappings(cluster, source(), &["IT = admins"]);
    cluster.expect_ok(0, SetMembership { user: USER.into(), group: ADMINS.into(), belongs: false });
    assert!(cluster.ask(0, RemoveSettings { section: source() }).is_err());
}

/// Signs eva in at the provider, and returns whether ada, into whom she was merged, is then an administrator.
fn sign_in_as_ada(cluster: &mut Cluster, groups: &[&str]) -> bool {
    sign_in(cluster, 0, groups);
    cluster.view(0).is_admin("ada")
}

fn cluster_with_ada(section: SectionName) -> Cluster {
    let mut cluster = cluster_with_eva(2);
    save_mappings(&mut cluster, section, &["IT = admins"]);
    assert!(sign_in(&mut cluster, 0, &["IT"]));
    cluster.expect_ok(0, new_user("ada", &[], None));
    cluster.run_ms(2_000);
    cluster
}

fn merge_into_ada(cluster: &mut Cluster) {
    cluster.expect_ok(0, MergeUsers { user: "ada".into(), duplicate: "eva".into() });
}

#[test]
fn merge_keeps_an_administrators_removal_from_a_mapped_group() {
    for section in [provider(), source()] {
        let cluster = &mut cluster_with_ada(section);
        cluster.expect_ok(0, membership(ADMINS, false));
        merge_into_ada(cluster);
        assert!(!cluster.view(0).is_admin("ada") && !sign_in_as_ada(cluster, &["IT"]));
    }
}

#[test]
fn withdrawal_that_is_concurrent_with_a_merge_suspends_the_user_and_outlasts_enabling() {
    for (section, is_manual) in [(provider(), true), (source(), true), (provider(), false)] {
        let cluster = &mut cluster_with_ada(section);
        cluster.set_partitioned(0, 1, true);
        merge_into_ada(cluster);
        assert!(sign_in_as_ada(cluster, &["IT"]));
        match is_manual {
            true => cluster.expect_ok(1, membership(ADMINS, false)),
            false => assert!(!sign_in(cluster, 1, &[])),
        }
        cluster.heal(0, 1, 30_000);
        assert!(cluster.view(0).is_suspended_user("ada"));

        cluster.expect_ok(0, SetDisabled { name: "ada".into(), disabled: false });
        assert!(cluster.view(0).is_active_user("ada") && !cluster.view(0).is_admin("ada"));
        assert_eq!(sign_in_as_ada(cluster, &["IT"]), !is_manual);
    }
}

#[test]
fn duplicate_that_is_enabled_again_has_left_its_source_groups() {
    let cluster = &mut cluster_with_ada(source());
    merge_into_ada(cluster);
    assert!(cluster.ask(0, MergeUsers { user: "eva".into(), duplicate: "ada".into() }).is_err());

    cluster.expect_ok(0, SetDisabled { name: "eva".into(), disabled: false });
    let view = cluster.view(0);
    assert!(view.groups_of("eva").next().is_none() && view.is_admin("ada") && view.is_active_user("ada"));
}

/// Separated nodes create the administrators e1 and e2 for one account. `meanwhile` runs before they meet.
fn cluster_with_twins(meanwhile: impl Fn(&mut Cluster)) -> Cluster {
    let mut cluster = cluster_with_eva(2);
    cluster.expect_ok(0, RemoveSettings { section: source() });
    save_mappings(&mut cluster, provider(), &["IT = admins"]);
    cluster.run_ms(2_000);

    cluster.set_partitioned(0, 1, true);
    cluster.run_ms(30_000);
    for (node, name) in ["e1", "e2"].into_iter().enumerate() {
        let who = work_identity("twin", &json!({ "preferred_username": name, "groups": ["IT"] }));
        cluster.expect_ok(node, LogInFromUpstream(who));
        assert!(cluster.view(node).is_admin(name));
    }
    meanwhile(&mut cluster);
    cluster.heal(0, 1, 30_000);
    assert!(cluster.view(0).is_suspended_user("e1"));
    cluster
}

fn sign_in_as_twin(cluster: &mut Cluster) -> bool {
    cluster.expect_ok(0, LogInFromUpstream(work_identity("twin", &json!({ "groups": ["IT"] }))));
    cluster.view(0).is_admin("e1")
}

#[test]
fn merge_of_twins_revives_no_session_or_granted_role() {
    let earlier = std::cell::OnceCell::new();
    let cluster = &mut cluster_with_twins(|cluster| {
        let open = |on: &Context<'_>| session::issue_session(on, "e1", on.state.user("e1")?.sub, &["pwd"]);
        earlier.get_or_init(|| cluster.read(0, open).expect("a user").1);
    });
    assert!(cluster.view(0).suspension("e1").is_some_and(|message| message.text.contains("e2")));

    cluster.expect_ok(0, MergeUsers { user: "e1".into(), duplicate: "e2".into() });
    assert!(cluster.view(0).is_active_user("e1") && !cluster.view(0).is_admin("e1"));
    let session = earlier.into_inner().expect("a session");
    assert!(cluster.ask(0, LinkUpstream { who: work_identity("second", &json!({})), session }).is_err());
    assert!(sign_in_as_twin(cluster));
}

#[test]
fn removal_between_a_merge_and_the_next_sign_in_lasts() {
    let cluster = &mut cluster_with_ada(provider());
    merge_into_ada(cluster);
    cluster.expect_ok(0, SetMembership { user: "ada".into(), group: ADMINS.into(), belongs: false });
    assert!(!sign_in_as_ada(cluster, &["IT"]));
}

#[test]
fn user_who_links_an_account_while_it_creates_another_is_a_twin() {
    let cluster = &mut cluster_with_eva(2);
    cluster.expect_ok(0, RemoveSettings { section: source() });
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    cluster.run_ms(30_000);
    let who = || work_identity("twin", &json!({ "preferred_username": "e2" }));
    cluster.expect_ok(0, LinkUpstream { who: who(), session: session_of_eva(cluster) });
    cluster.expect_ok(1, LogInFromUpstream(who()));
    cluster.expect_ok(1, SetDisabled { name: "e2".into(), disabled: true });
    cluster.heal(0, 1, 30_000);
    assert!(cluster.view(0).is_suspended_user("eva"));

    cluster.expect_ok(0, MergeUsers { user: "eva".into(), duplicate: "e2".into() });
    assert!(cluster.view(0).user_conflicts("eva").is_empty() && !cluster.view(0).is_active_user("eva"));
}

#[test]
fn source_does_not_end_a_removal_by_creating_the_user_again() {
    let cluster = &mut cluster_with_eva(1);
    save_mappings(cluster, source(), &["IT = admins"]);
    cluster.expect_ok(0, membership(ADMINS, false));

    let id = cluster.view(0).scim_record(Namespace::Users, "eva").expect("a record").id.clone();
    cluster.expect_ok(0, DeleteScimResource { source: "hr".into(), kind: Namespace::Users, id });
    provision(cluster, Namespace::Users, &json!({ "userName": "eva", "externalId": "e1" }), &[]);
    assert!(cluster.view(0).is_active_user("eva"));
    assert_eq!(Vec::from_iter(cluster.view(0).overridden_mapped_groups("eva")), [ADMINS]);
}

#[test]
fn removal_overrides_a_mapping_into_the_sources_own_group() {
    let cluster = &mut cluster_with_eva(1);
    provision(cluster, Namespace::Groups, &json!({ "displayName": "Eng" }), &[]);
    save_mappings(cluster, source(), &["IT = Eng"]);
    assert!(cluster.view(0).is_member("eva", "Eng"));
    cluster.expect_ok(0, membership("Eng", false));
    assert!(!cluster.view(0).is_member("eva", "Eng"));
}

#[test]
fn removal_of_a_twin_outlasts_its_deletion() {
    let cluster = &mut cluster_with_twins(|cluster| {
        cluster.expect_ok(1, SetMembership { user: "e2".into(), group: ADMINS.into(), belongs: false });
    });
    cluster.expect_ok(0, DeleteUser { name: "e2".into() });
    cluster.expect_ok(0, SetDisabled { name: "e1".into(), disabled: false });
    assert!(!cluster.view(0).is_admin("e1") && !sign_in_as_twin(cluster));
}
