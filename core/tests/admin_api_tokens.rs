//! Tests API tokens: which events revoke them, what they may change, and how concurrent changes to them merge.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::config::MAX_CREDENTIAL_TTL;
use symbolon_core::crdt::ExpiringMap;
use symbolon_core::login::{LinkPurpose, MakeLink, ReadLink};
use symbolon_core::replica::{Row, Table};
use symbolon_core::request::{Actor, Question, Refusal, try_from_view};
use symbolon_core::state::{ApiToken, Permission, TokenAccess, TokenDenial, TokenGrant, TokenRole, View};
use symbolon_core::testkit::{self, ADMINS, USER};
use symbolon_core::time::Now;

use crate::common::cluster::Cluster;
use crate::common::requests::user_with_hash;

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// A cluster with the administrators ada and ben, and the user eva.
fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    for user in [user_with_hash("ada", &[ADMINS]), user_with_hash("ben", &[ADMINS]), user_with_hash("eva", &[])] {
        cluster.ask(0, user).expect("a new user");
    }
    cluster.run_ms(2_000);
    cluster
}

fn creation_request(name: &str) -> CreateApiToken {
    let (owner, creator) = (Some("ada".into()), Actor::Operator);
    CreateApiToken { name: name.into(), role: TokenRole::Admin, grants: [].into(), lifetime: YEAR, owner, creator }
}

fn create_token(cluster: &mut Cluster, index: usize) -> CreatedApiToken {
    cluster.ask(index, creation_request("deploy")).expect("a valid request")
}

fn auth_request(token: &CreatedApiToken) -> AuthenticateApiToken {
    AuthenticateApiToken { token: token.token.clone() }
}

fn access(cluster: &mut Cluster, index: usize, token: &CreatedApiToken) -> Result<TokenAccess, ApiTokenFault> {
    cluster.ask(index, auth_request(token))
}

/// The answer of a view at a later time, when all expiring entries are gone.
fn access_after(cluster: &Cluster, token: &CreatedApiToken, after: Duration) -> Result<TokenAccess, ApiTokenFault> {
    let (node, now) = (&cluster.nodes[0], cluster.now(0));
    let view = View { entries: ExpiringMap::new(now.wall.after(MAX_CREDENTIAL_TTL)), ..View::clone(&node.view) };
    try_from_view(&auth_request(token), &view, Now { wall: now.wall.after(after), ..now }, &node.crypto)
        .expect("a known token")
}

fn disable_and_enable(cluster: &mut Cluster, index: usize, name: &str) {
    for disabled in [true, false] {
        cluster.ask(index, SetDisabled { name: name.into(), disabled }).expect("the user exists");
    }
}

fn transfer(token: &CreatedApiToken, owner: &str) -> TransferApiToken {
    TransferApiToken { id: token.id.clone(), owner: owner.into(), by: Actor::Operator }
}

type RevokingEvent = fn(&mut Cluster, &str);

/// The events on the first node that end ada's token with the given ID.
const REVOKING_EVENTS: [(&str, RevokingEvent); 4] = [
    ("revocation", |cluster, id| cluster.ask(0, RevokeApiToken { id: id.into() }).expect("it exists")),
    ("disabling", |cluster, _| disable_and_enable(cluster, 0, "ada")),
    ("deletion", |cluster, _| {
        cluster.ask(0, DeleteUser { name: "ada".into() }).expect("she exists");
        cluster.ask(0, user_with_hash("ada", &[ADMINS])).expect("the name is free");
    }),
    ("revoking everything", |cluster, _| drop(cluster.ask(0, RevokeEverything).expect("it cannot fail"))),
];

#[test]
fn token_works_on_any_node_until_it_expires_and_only_its_hash_is_stored() {
    let mut cluster = cluster(2);
    let token = create_token(&mut cluster, 0);
    assert_eq!(access(&mut cluster, 1, &token).expect("the peer looks it up").owner, "ada");
    let (prefix, secret) = token.token.split_at(token.token.len() - 43);
    assert_eq!(prefix, format!("{API_TOKEN_PREFIX}{}_", token.id));
    assert!(cluster.nodes[0].disk.values().all(|row| !row.windows(43).any(|part| part == secret.as_bytes())));
    for wrong in
        [format!("{prefix}{}", "A".repeat(43)), prefix.to_owned(), format!("{}A", *token.token), String::new()]
    {
        assert_eq!(cluster.ask(0, AuthenticateApiToken { token: wrong.into() }), Err(ApiTokenFault::Unknown));
    }
    cluster.ask(0, EndSessions { user: "ada".into() }).expect("she exists");
    assert!(access(&mut cluster, 0, &token).is_ok(), "a token from a host has no creator");
    assert!(access_after(&cluster, &token, YEAR - Duration::from_secs(60)).is_ok());
    assert_eq!(access_after(&cluster, &token, YEAR), Err(ApiTokenFault::Expired));
}

#[test]
fn ended_token_stays_ended_after_a_later_concurrent_transfer() {
    for (event, end) in REVOKING_EVENTS {
        let mut cluster = cluster(2);
        let token = create_token(&mut cluster, 0);
        cluster.run_ms(2_000);
        cluster.set_partitioned(0, 1, true);
        end(&mut cluster, &token.id);
        assert!(cluster.ask(0, transfer(&token, "ben")).is_err(), "{event}");
        cluster.run_ms(1_000);
        cluster.ask(1, transfer(&token, "ben")).expect("this side has not received the change");
        cluster.heal(0, 1, 20_000);
        for index in [0, 1] {
            assert_eq!(access(&mut cluster, index, &token), Err(ApiTokenFault::Revoked), "{event}");
        }
        assert_eq!(access_after(&cluster, &token, 2 * MAX_CREDENTIAL_TTL), Err(ApiTokenFault::Revoked), "{event}");
        let successor = create_token(&mut cluster, 0);
        assert!(access(&mut cluster, 0, &successor).is_ok(), "{event}");
    }
}

#[test]
fn token_that_is_created_and_transferred_across_a_partition_ends_too() {
    for (event, end) in &REVOKING_EVENTS[1..] {
        let mut cluster = cluster(2);
        cluster.set_partitioned(0, 1, true);
        end(&mut cluster, "");
        let token = create_token(&mut cluster, 1);
        cluster.ask(1, transfer(&token, "ben")).expect("it is active on this side");
        cluster.heal(0, 1, 20_000);
        assert_eq!(access_after(&cluster, &token, 2 * MAX_CREDENTIAL_TTL), Err(ApiTokenFault::Revoked), "{event}");
    }
}

fn create_as_ada(cluster: &mut Cluster, index: usize, name: &str) -> CreatedApiToken {
    cluster.expect_ok(index, CreateApiToken { creator: Actor::User("ada".into()), ..creation_request(name) })
}

#[test]
fn each_recovery_revokes_only_the_tokens_created_before_it() {
    let mut cluster = cluster(1);
    for round in 0..3 {
        let token = create_as_ada(&mut cluster, 0, "deploy");
        cluster.expect_ok(0, EndSessions { user: "ben".into() });
        assert!(access(&mut cluster, 0, &token).is_ok(), "round {round}");
        cluster.expect_ok(0, EndSessions { user: "ada".into() });
        assert_eq!(access(&mut cluster, 0, &token), Err(ApiTokenFault::Revoked), "round {round}");
    }
}

#[test]
fn repeated_recovery_revokes_a_token_that_the_node_has_not_received() {
    let mut cluster = cluster(2);
    cluster.expect_ok(0, EndSessions { user: "ada".into() });
    cluster.run_ms(2_000);

    cluster.set_partitioned(0, 1, true);
    cluster.expect_ok(0, EndSessions { user: "ada".into() });
    let concurrent = create_as_ada(&mut cluster, 1, "concurrent");
    let later = create_as_ada(&mut cluster, 0, "later");
    cluster.heal(0, 1, 20_000);

    for index in 0..2 {
        assert_eq!(access(&mut cluster, index, &concurrent), Err(ApiTokenFault::Revoked));
        assert!(access(&mut cluster, index, &later).is_ok());
    }
}

#[test]
fn token_survives_its_creators_recovery_only_if_another_administrator_transferred_it() {
    for (by, survives) in [("ada", false), ("ben", true)] {
        let mut cluster = cluster(1);
        let token = create_as_ada(&mut cluster, 0, "deploy");
        cluster.expect_ok(0, TransferApiToken { by: Actor::User(by.into()), ..transfer(&token, "ben") });
        cluster.expect_ok(0, ResetFactors { name: "ada".into() });
        assert_eq!(access(&mut cluster, 0, &token).is_ok(), survives, "transferred by {by}");
    }
}

#[test]
fn transferred_token_survives_its_former_owner_but_not_its_new_one() {
    for (event, end) in &REVOKING_EVENTS[1..3] {
        let mut cluster = cluster(1);
        let token = create_token(&mut cluster, 0);
        assert!(cluster.ask(0, transfer(&token, "eva")).is_err(), "she has no role");
        cluster.ask(0, transfer(&token, "ben")).expect("he is an administrator");
        end(&mut cluster, "");
        assert_eq!(access(&mut cluster, 0, &token).map(|access| access.owner), Ok("ben".into()), "{event}");
        disable_and_enable(&mut cluster, 0, "ben");
        assert_eq!(access(&mut cluster, 0, &token), Err(ApiTokenFault::Revoked));
    }
}

#[test]
fn both_owners_of_concurrent_transfers_limit_the_token_until_another_transfer() {
    let mut cluster = cluster(2);
    let token = create_token(&mut cluster, 0);
    cluster.run_ms(2_000);
    cluster.set_partitioned(0, 1, true);
    cluster.ask(0, transfer(&token, "ben")).expect("an administrator");
    cluster.run_ms(1_000);
    cluster.ask(1, transfer(&token, USER)).expect("an administrator");
    cluster.heal(0, 1, 20_000);
    cluster.ask(0, SetMembership { user: "ben".into(), group: ADMINS.into(), belongs: false }).expect("a member");
    let view = |cluster: &mut Cluster| access(cluster, 0, &token).expect("it is active").check(Permission::View);
    assert_eq!(view(&mut cluster), Err(TokenDenial::OwnerRole));
    cluster.ask(0, transfer(&token, USER)).expect("an administrator");
    assert_eq!(view(&mut cluster), Ok(()));
}

#[test]
fn accepting_a_backup_ends_its_tokens() {
    let mut cluster = cluster(2);
    let token = create_token(&mut cluster, 0);
    cluster.run_ms(2_000);
    (0..2).for_each(|index| cluster.kill(index));
    let meta: Row =
        testkit::disk_rows(&cluster.nodes[0].disk).find(|row| row.table == Table::Meta).expect("it has booted");
    let restored = meta.mark_restored(cluster.now(0).wall).expect("a meta row");
    testkit::write(&mut cluster.nodes[0].disk, vec![restored]);
    cluster.boot(0).expect("an intact disk");
    cluster.run_ms(40_000);
    assert_eq!(access(&mut cluster, 0, &token), Err(ApiTokenFault::NotReady));
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    cluster.run_ms(40_000);
    assert_eq!(access_after(&cluster, &token, 2 * MAX_CREDENTIAL_TTL), Err(ApiTokenFault::Revoked));
}

#[test]
fn invalid_requests_name_their_field() {
    let mut cluster = cluster(1);
    let invalid = [
        ("name", creation_request("")),
        ("name", creation_request(&"x".repeat(65))),
        ("expires_in", CreateApiToken { lifetime: Duration::from_secs(59), ..creation_request("a") }),
        ("expires_in", CreateApiToken { lifetime: Duration::MAX, ..creation_request("a") }),
        ("owner", CreateApiToken { owner: None, ..creation_request("a") }),
        ("owner", CreateApiToken { owner: Some("eva".into()), role: TokenRole::HelpDesk, ..creation_request("a") }),
        (
            "grants",
            CreateApiToken { role: TokenRole::ReadOnly, grants: [TokenGrant::Nodes].into(), ..creation_request("a") },
        ),
    ];
    for (field, request) in invalid {
        let refusal = cluster.ask(0, request).expect_err(field);
        assert!(matches!(&refusal, Refusal::Invalid(invalid) if invalid.field == field), "{refusal}");
    }
    let token = create_token(&mut cluster, 0);
    assert!(matches!(cluster.ask(0, creation_request("deploy")), Err(Refusal::Exists { .. })));
    let actor = Actor::ApiToken(Arc::new(access(&mut cluster, 0, &token).expect("it is active")));
    let never = Some(Refusal::Forbidden(TokenDenial::Never));
    assert_eq!(cluster.ask(0, CreateApiToken { creator: actor.clone(), ..creation_request("b") }).err(), never);
    assert_eq!(cluster.ask(0, TransferApiToken { by: actor, ..transfer(&token, "ben") }).err(), never);
}

#[test]
fn numbers_of_active_and_of_listed_tokens_are_limited() {
    let mut cluster = cluster(1);
    for number in 0..MAX_ACTIVE_TOKENS {
        cluster.ask(0, creation_request(&number.to_string())).expect("there is room");
    }
    assert!(
        matches!(cluster.ask(0, creation_request("a")), Err(Refusal::Invalid(invalid)) if invalid.field == "tokens")
    );
    disable_and_enable(&mut cluster, 0, "ada");
    create_token(&mut cluster, 0);
    assert_eq!(cluster.nodes[0].view.all::<ApiToken>("").count(), MAX_INACTIVE_TOKENS + 1);
}

/// Whether a token lacks the grant for a request. Any other refusal fails the test.
fn lacks_grant<T: Send + 'static>(
    cluster: &mut Cluster,
    actor: &Actor,
    question: impl Question<Answer = Result<T, Refusal>>,
) -> bool {
    match cluster.ask(0, OnBehalfOf(actor.clone(), question)) {
        Ok(_) => false,
        Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators))) => true,
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn changes_to_roles_and_their_credentials_need_the_grant() {
    for grants in [vec![], vec![TokenGrant::Administrators]] {
        let (cluster, is_refused) = (&mut cluster(1), grants.is_empty());
        let token = cluster.ask(0, CreateApiToken { grants: grants.into_iter().collect(), ..creation_request("a") });
        let actor = &Actor::ApiToken(Arc::new(access(cluster, 0, &token.expect("valid")).expect("it is active")));
        for (name, is_refused) in [("eva", false), ("ben", is_refused)] {
            let edit = |profile, password| EditUser { name: name.into(), profile, password };
            let plain = |password: &str| Some(Password::Plain(password.to_owned().into()));
            assert!(!lacks_grant(cluster, actor, edit(json!({ "nickname": "x" }), None)));
            assert!(!lacks_grant(cluster, actor, SetDisabled { name: name.into(), disabled: true }));
            let outcomes = [
                lacks_grant(cluster, actor, SetDisabled { name: name.into(), disabled: false }),
                lacks_grant(cluster, actor, edit(json!({ "email": format!("{name}@example.org") }), None)),
                // This is the current password, so the request would change nothing.
                lacks_grant(cluster, actor, edit(json!({}), plain("hash"))),
                lacks_grant(cluster, actor, edit(json!({}), Some(Password::Hash("other".into())))),
                lacks_grant(cluster, actor, ResetFactors { name: name.into() }),
                lacks_grant(cluster, actor, DeleteUser { name: name.into() }),
            ];
            assert_eq!(outcomes, [is_refused; 6], "{name}");
        }
        assert!(!lacks_grant(cluster, actor, user_with_hash("new", &[])));
        let outcomes = [
            lacks_grant(cluster, actor, user_with_hash("root", &[ADMINS])),
            lacks_grant(cluster, actor, SetMembership { user: "new".into(), group: ADMINS.into(), belongs: true }),
            lacks_grant(cluster, actor, SetMembership { user: USER.into(), group: ADMINS.into(), belongs: false }),
            lacks_grant(cluster, actor, EditGroup { name: ADMINS.into(), fields: json!({ "description": "x" }) }),
            lacks_grant(cluster, actor, SetWrappingKey { key: [7; 32].into() }),
        ];
        assert_eq!(outcomes, [is_refused; 5]);
    }
}

#[test]
fn link_of_a_token_without_the_grant_never_opens_an_administrator_account() {
    let mut cluster = cluster(1);
    let token = create_token(&mut cluster, 0);
    let maker = Actor::ApiToken(Arc::new(access(&mut cluster, 0, &token).expect("it is active")));
    let make = |user: &str| MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: maker.clone() };
    assert!(matches!(cluster.ask(0, make("ben")), Err(Refusal::Forbidden(_))));
    let link = cluster.ask(0, make("eva")).expect("she has no role").expect("a wrapping key");
    let read =
        || ReadLink { link: link.address.rsplit('/').next().unwrap_or_default().to_owned().into(), session: None };
    assert!(cluster.ask(0, read()).is_ok());
    cluster.ask(0, SetMembership { user: "eva".into(), group: ADMINS.into(), belongs: true }).expect("both exist");
    assert!(cluster.ask(0, read()).is_err());
}
