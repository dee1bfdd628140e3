//! Reusable invitations, and the revocation of node invitations.

use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::config::{
    Config, MAX_CREDENTIAL_TTL, MAX_INVITATION_GROUPS, MAX_INVITATION_USES, MAX_OPEN_USER_INVITATIONS,
    MAX_USER_INVITATION_TTL, USER_INVITATION_RETENTION, Upstream,
};
use symbolon_core::request::{
    Actor, Change, Context, Decision, DecisionResult, DirectoryResponse, EarlyExit, Refusal, WorkResult, WorkResults,
};
use symbolon_core::state::InvitationStatus::{self, *};
use symbolon_core::state::{EntryId, EntryKind, Membership, Statement, UserInvitation};
use symbolon_core::testkit::{ADMINS, USER};

use crate::common::cluster::{Cluster, Write, config};
use crate::common::requests::login;
use crate::members_common::World;

const PASSWORD: &str = "violet harbor quartz 41";
const DAY: Duration = Duration::from_secs(24 * 3600);

fn creation_request(max_uses: u32, groups: &[&str]) -> CreateInvitation {
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    CreateInvitation { description: "class".into(), lifetime: DAY, max_uses, groups, creator: Actor::Operator }
}

fn secret(invitation: &NewInvitation) -> &str {
    invitation.link.rsplit('/').next().expect("a path")
}

fn form(invitation: &NewInvitation, username: &str) -> UseInvitation {
    let (secret, password) = (secret(invitation).to_owned().into(), PASSWORD.to_owned().into());
    UseInvitation { secret, username: username.into(), name: String::new(), email: String::new(), password }
}

fn add_user(cluster: &mut Cluster, name: &str, email: &str, groups: &[&str]) {
    let (profile, groups) = (json!({ "email": email }), groups.iter().map(|group| (*group).to_owned()).collect());
    cluster.ask(0, AddUser { name: name.into(), profile, groups, password: None }).expect("a new user");
}

fn status(cluster: &Cluster, index: usize, id: &str) -> InvitationStatus {
    let view = &cluster.nodes[index].view;
    view.invitation_status(id, view.get::<UserInvitation>(id).expect("it is listed"), cluster.now(index).wall)
}

/// Decides a request on the first node's state at a later time, without applying its changes.
fn decide<D: Decision>(
    cluster: &Cluster,
    after: Duration,
    known: Vec<WorkResult>,
    request: &D,
) -> DecisionResult<D::Value, D::Fault> {
    let (node, mut now) = (&cluster.nodes[0], cluster.now(0));
    now.wall = now.wall.after(after);
    request.evaluate(&Context::new(&node.view, &WorkResults::from(known), now, &node.crypto))
}

#[test]
fn invalid_forms_use_nothing_and_valid_ones_create_users_up_to_the_limit() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.add_group(0, "staff");
    ["tom", "tim"].into_iter().for_each(|name| add_user(&mut cluster, name, "shared@example.org", &[]));
    let invitation = cluster.ask(0, creation_request(2, &["staff"])).expect("a valid invitation");
    let eva = || form(&invitation, "Eva");
    let flawed = [
        ("user", form(&invitation, "")),
        ("user", form(&invitation, " ALICE")),
        ("user", form(&invitation, "eva＠example.org")),
        ("name", UseInvitation { name: "x".repeat(300), ..eva() }),
        ("email", UseInvitation { email: "eva".into(), ..eva() }),
        ("email", UseInvitation { email: "Shared@example.org".into(), ..eva() }),
        ("password", UseInvitation { password: "short".to_owned().into(), ..eva() }),
    ];
    for (field, question) in flawed {
        let fault = cluster.ask(0, question).expect_err(field);
        assert!(matches!(&fault, InvitationFault::Invalid(invalid) if invalid.field == field), "{field}: {fault}");
    }
    let wrong = UseInvitation { secret: invitation.id.clone().into(), ..eva() };
    assert_eq!(cluster.ask(0, wrong), Err(InvitationFault::Unknown));
    assert_eq!(cluster.ask(0, UseInvitation { email: "eva@example.org".into(), ..eva() }), Ok("eva".into()));
    cluster.run_ms(2_000);
    assert!(cluster.ask(1, login("eva", PASSWORD)).is_ok());
    let view = cluster.nodes[1].view.clone();
    assert_eq!(view.groups_of("eva").collect::<Vec<_>>(), ["staff"]);
    assert_eq!(view.user("eva").expect("she joined").profile.email_verified, Some(false));
    cluster.ask(1, DeleteUser { name: "eva".into() }).expect("she exists");
    assert!(cluster.ask(1, form(&invitation, "ivo")).is_ok());
    assert_eq!(cluster.ask(1, form(&invitation, "mia")), Err(InvitationFault::Closed(UsedUp)));
    let secret = secret(&invitation).as_bytes();
    assert!(cluster.nodes[0].disk.values().all(|row| !row.windows(secret.len()).any(|part| part == secret)));
}

#[test]
fn visitor_cannot_choose_a_former_reserved_or_misleading_name() {
    let mut cluster = Cluster::with_nodes(2);
    ["boss", "gmay"].into_iter().for_each(|name| add_user(&mut cluster, name, "shared@example.org", &[]));
    let profile = json!({ "name": "Gina May-Berg" });
    cluster.ask(0, EditUser { name: "gmay".into(), profile, password: None }).expect("a valid name");
    cluster.ask(0, RenameUser { user: "boss".into(), name: "chief".into() }).expect("a free name");
    cluster.ask(0, DeleteUser { name: "boss".into() }).expect("the user exists");
    let invitation = cluster.ask(0, creation_request(9, &[])).expect("a valid invitation");
    cluster.run_ms(2_000);
    for name in ["Boss", "chief", "root", "*", "../etc", "-rf", "a b", "gina.may_berg", "gm\u{430}y", "\u{1d5c0}may"]
    {
        let fault = cluster.ask(1, form(&invitation, name)).expect_err(name);
        assert!(matches!(&fault, InvitationFault::Invalid(invalid) if invalid.field == "user"), "{name}: {fault}");
    }
    for name in ["gina", "o'brien", "jörg.m-2", "иван", "लक्ष्मी"] {
        cluster.ask(1, UseInvitation { name: "a\u{202e}b".into(), ..form(&invitation, name) }).expect(name);
        let profile = cluster.nodes[1].view.user(name).expect("the visitor joined").profile;
        assert_eq!([profile.name.as_deref(), profile.chosen_name.as_deref()], [Some("ab"); 2]);
    }
    ["boss", "chief", "root"].into_iter().for_each(|name| add_user(&mut cluster, name, "new@example.org", &[]));
}

#[test]
fn creation_is_refused_beyond_each_limit_and_for_roles() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.reconfigure(0, Config { helper_group: "desk".into(), ..config("n1") });
    let groups: Vec<String> = (0..=MAX_INVITATION_GROUPS).map(|number| format!("g{number}")).collect();
    groups.iter().map(String::as_str).chain(["desk"]).for_each(|group| cluster.add_group(0, group));
    add_user(&mut cluster, "hal", "hal@example.org", &["desk"]);
    let longest =
        || CreateInvitation { lifetime: MAX_USER_INVITATION_TTL, ..creation_request(MAX_INVITATION_USES, &[]) };
    for (field, question) in [
        ("max_uses", creation_request(0, &[])),
        ("max_uses", creation_request(MAX_INVITATION_USES + 1, &[])),
        ("groups", creation_request(1, &[ADMINS])),
        ("groups", creation_request(1, &["desk"])),
        ("groups", CreateInvitation { groups: groups.into_iter().collect(), ..longest() }),
        ("expires_in_s", CreateInvitation { lifetime: Duration::ZERO, ..longest() }),
        (
            "expires_in_s",
            CreateInvitation { lifetime: MAX_USER_INVITATION_TTL + Duration::from_secs(1), ..longest() },
        ),
        ("invitation", CreateInvitation { creator: Actor::User("hal".into()), ..longest() }),
    ] {
        let refusal = cluster.ask(0, question).expect_err(field);
        assert!(matches!(&refusal, Refusal::Invalid(invalid) if invalid.field == field), "{field}: {refusal}");
    }
    assert_eq!(cluster.ask(0, creation_request(1, &["absent"])).err(), Some(Refusal::not_found("group", "absent")));
    let ids: Vec<_> = (0..MAX_OPEN_USER_INVITATIONS).map(|_| cluster.ask(0, longest()).expect("room").id).collect();
    assert!(cluster.ask(0, longest()).is_err());
    cluster.ask(0, RevokeInvitation { id: ids[0].clone() }).expect("it exists");
    assert!(cluster.ask(0, longest()).is_ok() && MAX_USER_INVITATION_TTL < MAX_CREDENTIAL_TTL);
}

#[test]
fn new_user_gets_no_role_no_recreated_group_and_no_leftover_membership() {
    let mut cluster = Cluster::with_nodes(1);
    let groups = ["desk", "edited", "owners", "recreated"];
    groups.into_iter().for_each(|group| cluster.add_group(0, group));
    let invitation = cluster.ask(0, creation_request(1, &groups)).expect("none grants a role yet");
    cluster.ask(0, EditGroup { name: "edited".into(), fields: json!({ "description": "new" }) }).expect("valid");
    cluster.ask(0, DeleteGroup { name: "recreated".into() }).expect("it exists");
    cluster.add_group(0, "recreated");
    let later = cluster.ask(0, creation_request(1, &["recreated"])).expect("it exists again");
    let leftover = Change::put(Membership::id("eva", ADMINS), &Membership::default()).expect("valid");
    cluster.ask(0, Write(vec![leftover]));
    cluster.reconfigure(0, Config { admin_group: "owners".into(), helper_group: "desk".into(), ..config("n1") });
    cluster.run_ms(100);
    for (invitation, user, group) in [(invitation, "eva", "edited"), (later, "ivo", "recreated")] {
        cluster.ask(0, form(&invitation, user)).expect("it is open");
        assert_eq!(cluster.nodes[0].view.groups_of(user).collect::<Vec<_>>(), [group]);
    }
}

#[test]
fn invitation_ends_permanently_with_its_creators_role() {
    let role = |belongs| SetMembership { user: "ben".into(), group: ADMINS.into(), belongs };
    let status_of = |disabled| SetDisabled { name: "ben".into(), disabled };
    for cause in ["demoted", "disabled", "deleted"] {
        let mut cluster = Cluster::with_nodes(1);
        add_user(&mut cluster, "ben", "ben@example.org", &[ADMINS]);
        let by = |user: &str| CreateInvitation { creator: Actor::User(user.into()), ..creation_request(1, &[]) };
        let [own, other] = ["ben", USER].map(|user| cluster.ask(0, by(user)).expect("an administrator").id);
        for is_undone in [false, true] {
            match (cause, is_undone) {
                ("demoted", _) => cluster.ask(0, role(is_undone)).expect("he exists"),
                ("disabled", _) => cluster.ask(0, status_of(!is_undone)).expect("he exists"),
                (_, false) => cluster.ask(0, DeleteUser { name: "ben".into() }).expect("he exists"),
                (_, true) => add_user(&mut cluster, "ben", "ben@example.org", &[ADMINS]),
            }
            assert_eq!([status(&cluster, 0, &own), status(&cluster, 0, &other)], [Invalidated, Open], "{cause}");
        }
        let new = cluster.ask(0, by("ben")).expect("he is an administrator again");
        assert_eq!(status(&cluster, 0, &new.id), Open, "{cause}");
    }
}

#[test]
fn accepting_a_database_ends_the_invitations_that_only_a_peer_has() {
    let mut cluster = Cluster::with_nodes(2);
    let invitation = cluster.ask(1, creation_request(1, &[])).expect("a valid invitation");
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    cluster.lose_disk(0);
    cluster.reboot(0);
    cluster.run_ms(60_000);
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!([0, 1].map(|index| status(&cluster, index, &invitation.id)), [Invalidated; 2]);
}

#[test]
fn expired_invitation_is_refused_and_removed_after_the_retention_period() {
    let mut cluster = Cluster::with_nodes(1);
    let invitation = cluster.ask(0, creation_request(2, &[])).expect("a valid invitation");
    cluster.ask(0, form(&invitation, "eva")).expect("it is open");
    let read = ReadInvitation { secret: secret(&invitation).to_owned().into() };
    assert!(decide(&cluster, DAY - Duration::from_secs(2), Vec::new(), &read).is_ok());
    assert!(matches!(
        decide(&cluster, DAY, Vec::new(), &read),
        Err(EarlyExit::Refused(InvitationFault::Closed(Expired)))
    ));
    for (after, removed) in [(USER_INVITATION_RETENTION, 0), (USER_INVITATION_RETENTION + DAY, 3)] {
        let (_, changes) =
            decide(&cluster, after, Vec::new(), &creation_request(1, &[])).expect("a valid invitation");
        assert_eq!(changes.iter().filter(|change| matches!(change, Change::Remove(_))).count(), removed);
    }
}

#[test]
fn username_is_accepted_only_if_the_directory_confirms_that_it_is_unused() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.reconfigure(0, Config { directory: Some(Upstream::default()), ..config("n1") });
    let invitation = cluster.ask(0, creation_request(1, &[])).expect("a valid invitation");
    let person = DirectoryResponse::Person { subject: "7".into(), claims: Default::default() };
    for (answer, is_accepted) in
        [(DirectoryResponse::Nobody, true), (person, false), (DirectoryResponse::Silent, false)]
    {
        let known = vec![WorkResult::DirectoryResponse(answer.clone()), WorkResult::Hashed(PASSWORD.into())];
        assert_eq!(
            decide(&cluster, Duration::ZERO, known, &form(&invitation, "eva")).is_ok(),
            is_accepted,
            "{answer:?}"
        );
    }
}

#[test]
fn partitioned_sides_each_admit_the_remaining_uses_and_a_revocation_wins() {
    let mut cluster = Cluster::with_nodes(2);
    let [shared, revoked] =
        [2, 5].map(|uses| cluster.ask(0, creation_request(uses, &[])).expect("a valid invitation"));
    cluster.ask(0, form(&shared, "early")).expect("it is open");
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    for index in 0..2 {
        assert!(cluster.ask(index, form(&shared, &format!("first{index}"))).is_ok());
        assert_eq!(cluster.ask(index, form(&shared, "second")), Err(InvitationFault::Closed(UsedUp)));
    }
    cluster.ask(0, RevokeInvitation { id: revoked.id.clone() }).expect("it exists");
    cluster.run_ms(1_000);
    cluster.ask(1, form(&revoked, "racer")).expect("this side lacks the revocation");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(20_000);
    for index in 0..2 {
        assert_eq!([status(&cluster, index, &shared.id), status(&cluster, index, &revoked.id)], [UsedUp, Revoked]);
        let view = &cluster.nodes[index].view;
        let uses = view.invitation_uses(&shared.id).len();
        assert_eq!((uses, view.get::<UserInvitation>(&shared.id).expect("it is listed").excess_uses(uses)), (3, 1));
    }
}

fn list_node_invitations(world: &World, index: usize) -> Vec<ListedInvitation> {
    let node = &world.cluster.nodes[index];
    node_invitations(&node.view, world.cluster.now(index).wall, &node.crypto)
}

#[test]
fn revoked_node_invitation_is_refused_on_every_member_and_is_not_a_statement() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    let id = invitation.id(&world.cluster.nodes[0].crypto);
    world.settle();
    assert_eq!(
        list_node_invitations(&world, 1).iter().map(|one| (&one.id, one.status)).collect::<Vec<_>>(),
        [(&id, Open)]
    );
    for unknown in ["x".to_owned(), "0".repeat(32)] {
        assert!(matches!(world.cluster.ask(1, RevokeNodeInvitation { id: unknown }), Err(Refusal::NotFound { .. })));
    }
    (0..2).for_each(|_| world.cluster.ask(1, RevokeNodeInvitation { id: id.clone() }).expect("it is unused"));
    world.settle();
    let entry = EntryId::new(EntryKind::INVITATION, u128::from_str_radix(&id, 16).expect("hex").to_be_bytes());
    for index in 0..2 {
        assert!(world.request_join(index, newcomer, &invitation).is_err());
        assert_eq!(
            (list_node_invitations(&world, index)[0].status, list_node_invitations(&world, index)[0].inviter),
            (Revoked, world.id(0))
        );
        let value = world.cluster.nodes[index].view.entries.get(&entry).expect("it is kept");
        assert_eq!(Statement::from_bytes(value.bytes()), None);
    }
    let used = world.invite(0).expect("a member invites");
    world.request_join(0, newcomer, &used).expect("it is open");
    let id = used.id(&world.cluster.nodes[0].crypto);
    assert!(matches!(world.cluster.ask(0, RevokeNodeInvitation { id }), Err(Refusal::Invalid(_))));
}

#[test]
fn node_invitation_of_an_unreachable_inviter_is_not_reported_as_unknown() {
    let mut world = World::of(2);
    world.cluster.set_partitioned(0, 1, true);
    let id = world.invite(0).expect("a member invites").id(&world.cluster.nodes[0].crypto);
    world.cluster.run_ms(120_000);
    assert!(world.cluster.try_ask(1, RevokeNodeInvitation { id: id.clone() }).is_err());
    world.cluster.set_partitioned(0, 1, false);
    world.cluster.run_ms(120_000);
    assert!(matches!(world.cluster.try_ask(1, RevokeNodeInvitation { id }), Ok(Ok(()))));
}

#[test]
fn node_that_joins_concurrently_with_a_revocation_stays_a_member_and_is_listed() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    world.settle();
    world.cluster.set_partitioned(0, 1, true);
    let id = invitation.id(&world.cluster.nodes[0].crypto);
    world.cluster.ask(1, RevokeNodeInvitation { id }).expect("it is unused here");
    world.request_join(0, newcomer, &invitation).expect("the inviter lacks the revocation");
    world.cluster.set_partitioned(0, 1, false);
    world.cluster.run_ms(20_000);
    for index in 0..2 {
        let ListedInvitation { status, joined, .. } = list_node_invitations(&world, index).remove(0);
        assert_eq!((status, joined), (Revoked, vec![world.id(newcomer)]));
        assert!(world.members(index).contains(&world.id(newcomer)));
    }
}
