//! Tests the tokens that the password login issues: their claims, their refresh, and the reuse of a refresh token.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::login::Session;
use symbolon_core::oauth::{
    BearerError, ClaimRequest, ClientRequest, Form, GrantedTokens, IssueForLogin, OAuthError, RenewLogin, Revoke,
    TokenReply, UserInfo, UserInfoReply, pkeys,
};
use symbolon_core::request::Outcome;
use symbolon_core::state::{ClientAuthMethod, Profile, Sub, status};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::EVA;
use crate::oauth_fixture::*;

/// A node where eva gets tokens of the client `direct`.
struct Fixture {
    world: World,
    session: Session,
}

fn custom_claims(pairs: &[(&str, &[&str])]) -> Option<BTreeMap<String, Vec<String>>> {
    let claim = |(name, values): &(&str, &[&str])| {
        ((*name).to_owned(), values.iter().map(|value| (*value).to_owned()).collect())
    };
    Some(pairs.iter().map(claim).collect())
}

fn claim_request(required: &[&[(&str, &str)]], filter: &[&str]) -> ClaimRequest {
    let all = |all: &&[(&str, &str)]| all.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    ClaimRequest {
        required: required.iter().map(all).collect(),
        filter: filter.iter().map(|name| (*name).into()).collect(),
    }
}

impl Fixture {
    fn new() -> Fixture {
        let mut world = World::new();
        world.register("direct", client(ClientAuthMethod::None, &["read", "openid"]));
        Arc::make_mut(&mut world.view.config).tokens.password_login = "direct".into();
        let claims = custom_claims(&[("role", &["reader", "writer"]), ("ship", &["acc"]), ("sub", &["root"])]);
        world.put("eva", &Profile { claims, ..Profile::default() });
        world.put("eva", &EVA);
        let (_, session) = world.issue_session("eva", EVA, &["pwd"]);
        Fixture { world, session }
    }

    fn log_in(&mut self, requested: ClaimRequest) -> Result<TokenReply, &'static str> {
        let outcome = self.world.decide(&IssueForLogin { session: self.session.clone(), wish: requested });
        self.apply_outcome(outcome)
    }

    fn renew(&mut self, tokens: &TokenReply) -> Result<TokenReply, &'static str> {
        let renewal = tokens.refresh_token.clone().expect("each comes with a renewal");
        let outcome = self.world.decide(&RenewLogin { renewal });
        self.apply_outcome(outcome)
    }

    /// Applies the changes that come with an answer.
    fn apply_outcome(
        &mut self,
        outcome: Outcome<Result<GrantedTokens, OAuthError>>,
    ) -> Result<TokenReply, &'static str> {
        let Outcome::Done { answer, changes } = outcome else { return Err("missing") };
        self.world.apply_entries(changes);
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    fn is_valid(&self, tokens: &TokenReply) -> bool {
        match self.world.decide(&UserInfo::new(tokens.access_token.clone())) {
            Outcome::Done { answer: Ok(UserInfoReply::Plain(payload)), .. } => payload["sub"] == EVA.to_string(),
            Outcome::Done { answer: Err(BearerError::InvalidToken), .. } => false,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn token_contains_the_users_requested_claims() {
    let mut direct = Fixture::new();
    let all = direct.log_in(ClaimRequest::default()).expect("she may");
    let payload = claims(&all.access_token);
    assert_eq!((&payload["role"], &payload["ship"]), (&"reader,writer".into(), &"acc".into()));
    assert_eq!(
        (&payload["sub"], &payload["client_id"]),
        (&EVA.to_string().into(), &"direct".into()),
        "no claim is forged"
    );
    assert!(direct.is_valid(&all) && all.id_token.is_none());

    let some = direct.log_in(claim_request(&[], &["ship"])).expect("she may");
    assert!(claims(&some.access_token)["role"].is_null() && claims(&some.access_token)["ship"] == "acc");
    let next = direct.renew(&some).expect("it is good");
    assert!(claims(&next.access_token)["role"].is_null(), "the next token is like the first");

    for (required, may) in [
        (claim_request(&[&[("role", "writer")]], &[]), true),
        (claim_request(&[&[("role", "")]], &[]), true),
        (claim_request(&[&[("role", "writer"), ("ship", "none")]], &[]), false),
        (claim_request(&[&[("role", "owner")], &[("ship", "acc")]], &[]), true),
        (claim_request(&[&[("rank", "")]], &[]), false),
    ] {
        assert_eq!(direct.log_in(required.clone()).is_ok(), may, "{required:?}");
    }
    let writer = direct.log_in(claim_request(&[&[("role", "writer")]], &[])).expect("she may");
    direct.world.put("eva", &Profile { claims: custom_claims(&[("role", &["reader"])]), ..Profile::default() });
    assert_eq!(direct.renew(&writer), Err("invalid_grant"), "she may not any more");

    let [x, y, z] = ["x", "y", "z"].map(|letter| letter.repeat(1000));
    direct.world.put("eva", &Profile { claims: custom_claims(&[("long", &[&x, &y, &z])]), ..Profile::default() });
    assert_eq!(direct.log_in(ClaimRequest::default()), Err("invalid_request"));
    assert!(direct.log_in(claim_request(&[], &["role"])).is_ok());
    assert_eq!(direct.log_in(claim_request(&[], &[&"x".repeat(9000)])), Err("invalid_request"));
}

#[test]
fn refresh_token_reuse_is_detected() {
    let mut direct = Fixture::new();
    let first = direct.log_in(ClaimRequest::default()).expect("she may");
    let lost = direct.renew(&first).expect("it is good");
    let second = direct.renew(&first).expect("the answer was lost");
    let third = direct.renew(&second).expect("it is good");
    assert!(direct.is_valid(&first) && direct.is_valid(&third));
    assert_eq!(direct.renew(&lost), Err("invalid_grant"), "two used different successors");
    assert!(!direct.is_valid(&first) && !direct.is_valid(&third), "the log-in is over for both");
    assert_eq!(direct.renew(&third), Err("invalid_grant"));

    let first = direct.log_in(ClaimRequest::default()).expect("she may log in again");
    let second = direct.renew(&first).expect("it is good");
    direct.renew(&second).expect("it is good");
    assert_eq!(direct.renew(&first), Err("invalid_grant"), "its successor was used, so its answer was not lost");
    assert!(!direct.is_valid(&second));
}

#[test]
fn refresh_token_reuse_across_a_partition_is_detected_on_merge() {
    let mut here = Fixture::new();
    let first = here.log_in(ClaimRequest::default()).expect("she may");
    let mut there = Fixture { world: World::with_crypto(soft_crypto(9)), session: here.session.clone() };
    there.world.view = here.world.view.clone();
    let mut mine = here.renew(&first).expect("it is good");
    let mut thiefs = there.renew(&first).expect("it is good there too");
    for _ in 0..3 {
        (mine, thiefs) = (here.renew(&mine).expect("nobody knows"), there.renew(&thiefs).expect("nobody knows"));
    }
    for (expiry, entry, value) in there.world.view.entries.iter() {
        here.world.view.entries.insert(expiry, *entry, value.clone());
    }
    assert!(here.is_valid(&mine));
    assert_eq!(here.renew(&mine), Err("invalid_grant"));
    assert!(!here.is_valid(&mine) && !here.is_valid(&thiefs));
}

#[test]
fn what_ends_a_session_ends_the_tokens() {
    let refused = |change: &dyn Fn(&mut World)| {
        let mut direct = Fixture::new();
        let tokens = direct.log_in(ClaimRequest::default()).expect("she may");
        change(&mut direct.world);
        direct.renew(&tokens).expect_err("it is over")
    };
    let config = |id: &'static str| {
        move |world: &mut World| Arc::make_mut(&mut world.view.config).tokens.password_login = id.into()
    };
    assert_eq!(refused(&|world| world.put_value(status::USERS, "eva", status::denied_value())), "invalid_grant");
    assert_eq!(refused(&|world| world.put("eva", &Sub([8; 16]))), "invalid_grant", "another person");
    assert_eq!(refused(&|world| world.now = Wall(NOW.0 + 600_000)), "invalid_grant", "it ends with its token");
    assert_eq!(refused(&|world| world.delete_client("direct")), "missing", "peers are asked about the client");
    assert_eq!(refused(&config("")), "unauthorized_client");
    assert_eq!(refused(&config("spa")), "invalid_grant", "it belongs to another client");

    let mut direct = Fixture::new();
    let tokens = direct.log_in(ClaimRequest::default()).expect("she may");
    let form = |client: &str| format!("client_id={client}&token={}", tokens.refresh_token.as_deref().expect("one"));
    let revoke =
        |client: &str| Revoke::new(ClientRequest::new(None, Form::parse(form(client).as_bytes()).expect("a form")));
    let Outcome::Done { answer: Err(_), changes } = direct.world.decide(&revoke("spa")) else {
        panic!("not its own")
    };
    assert!(changes.is_empty());
    let Outcome::Done { answer: Ok(()), changes } = direct.world.decide(&revoke("direct")) else { panic!("its own") };
    direct.world.apply_entries(changes);
    assert!(!direct.is_valid(&tokens) && direct.renew(&tokens).is_err());
    for garbage in ["", "x", &tokens.access_token] {
        let Outcome::Done { answer, .. } = direct.world.decide(&RenewLogin { renewal: garbage.to_owned() }) else {
            panic!("nobody has to be asked")
        };
        assert_eq!(answer.map(drop).expect_err("it is none").error, "invalid_grant");
    }
}

#[test]
fn key_set_has_an_expiry_and_can_list_only_own_keys() {
    let mut world = World::new();
    let set = pkeys(&world.view, world.now, true);
    assert_eq!((set["exp"].as_str(), set["keys"].as_array().map(Vec::len)), (Some("2027-01-15T08:01:00Z"), Some(1)));
    world.view.identity.node = symbolon_core::crdt::NodeId([2; 16]);
    let count = |only_own| pkeys(&world.view, world.now, only_own)["keys"].as_array().map(Vec::len);
    assert_eq!((count(true), count(false)), (Some(0), Some(1)), "the key is another node's");
}

#[test]
fn app_of_another_protocol_gets_no_tokens_for_a_password() {
    let mut direct = Fixture::new();
    let ldap = symbolon_core::state::Client { ldap: Some(true), ..client(ClientAuthMethod::SecretBasic, &[]) };
    direct.world.register("direct", ldap);
    assert_eq!(direct.log_in(ClaimRequest::default()).err(), Some("unauthorized_client"));
}
