//! Access rules on several nodes: of two concurrent changes, the stricter one wins.

use serde_json::{Value as Json, json};
use symbolon_core::admin::{
    AccessExplanation, DeleteGroup, DeleteUser, EditClient, ExplainAccess, SetDenial, SetMembership,
};
use symbolon_core::oauth::{
    Authorization, Authorize, ClientRequest, Form, GrantedTokens, IssueToken, TokenReply, pkce_challenge,
};
use symbolon_core::request::{Change, Refusal};
use symbolon_core::state::{AppRule, CellId, DenialReason, Value};

use crate::common::cluster::{Cluster, Write};
use crate::common::requests::{login, new_user, plain};
use crate::oauth_fixture::flow::VERIFIER;

/// Two nodes with an app, the groups `staff` and `family`, and eva, who is in `staff`.
struct Fixture {
    cluster: Cluster,
    app: String,
}

impl Fixture {
    fn new() -> Fixture {
        let mut cluster = Cluster::with_nodes(2);
        let app = cluster.create_client(0);
        let mut world = Fixture { cluster, app };
        world.cluster.add_group(0, "staff");
        world.cluster.add_group(0, "family");
        world.add_eva(&["staff"]);
        world
    }

    fn add_eva(&mut self, groups: &[&str]) {
        self.cluster.expect_ok(0, new_user("eva", groups, None));
        self.cluster.run_ms(1_000);
    }

    fn edit_app(&mut self, index: usize, fields: Json) -> Result<(), Refusal> {
        let question = EditClient { id: self.app.clone(), profile: fields };
        self.cluster.ask(index, question).map(drop)
    }

    fn deny(&mut self, index: usize, denied: bool) -> Result<(), Refusal> {
        let by = "user ada".to_owned();
        self.cluster.ask(index, SetDenial { user: "eva".into(), client: self.app.clone(), denied, by })
    }

    /// Lets both nodes act while they are partitioned.
    fn partitioned(&mut self, act: impl FnOnce(&mut Fixture)) {
        self.cluster.set_partitioned(0, 1, true);
        act(self);
        self.cluster.run_ms(1_000);
        self.cluster.heal(0, 1, 60_000);
    }

    /// The reason why eva may not use the app. Both nodes must agree on it.
    #[track_caller]
    fn denial(&mut self) -> Option<DenialReason> {
        self.cluster.run_ms(1_000);
        let mut ask = |index| {
            let question = ExplainAccess { user: "eva".into(), client: self.app.clone() };
            let AccessExplanation { barred, .. } = self.cluster.ask(index, question).expect("there is such an app");
            barred
        };
        let (one, other) = (ask(0), ask(1));
        assert_eq!(one, other);
        one
    }
}

fn in_no_group(groups: &[&str]) -> Option<DenialReason> {
    Some(DenialReason::InNoGroup(groups.iter().map(|group| (*group).to_owned()).collect()))
}

#[test]
fn missing_rule_allows_all_users_and_empty_list_denies_all() {
    let mut world = Fixture::new();
    assert_eq!(world.denial(), None);
    world.edit_app(0, json!({ "for": ["family"] })).expect("all nodes obey");
    assert_eq!(world.denial(), in_no_group(&["family"]));
    world.edit_app(1, json!({ "for": ["family", "staff"] })).expect("all nodes obey");
    assert_eq!(world.denial(), None);
    world.edit_app(1, json!({ "for": [] })).expect("all nodes obey");
    assert_eq!(world.denial(), in_no_group(&[]));
    world.edit_app(0, json!({ "client_name": "Renamed" })).expect("it is another field");
    assert_eq!(world.denial(), in_no_group(&[]));
    world.edit_app(0, json!({ "for": null })).expect("anybody can be let in");
    assert_eq!(world.denial(), None);
}

#[test]
fn disabled_app_remembers_its_former_groups() {
    let mut world = Fixture::new();
    let mut former = |fields| {
        world.edit_app(0, fields).expect("all nodes obey");
        world.cluster.run_ms(1_000);
        let rules = world.cluster.nodes[1].view.app_rules(&world.app);
        rules.first().and_then(|rule| rule.expect("this build wrote it").former_groups.clone())
    };
    let staff = Some(["staff".to_owned()].into());
    assert_eq!(former(json!({ "for": ["staff"] })), None);
    assert_eq!(former(json!({ "for": [] })), staff);
    assert_eq!(former(json!({ "second_factor": "required" })), staff);
    assert_eq!(former(json!({ "for": [] })), staff);
    assert_eq!(former(json!({ "for": null })), None);
    assert_eq!(former(json!({ "for": [] })), None, "it was for everybody");
}

#[test]
fn user_must_satisfy_both_concurrent_rules() {
    let mut world = Fixture::new();
    world.partitioned(|world| {
        world.edit_app(0, json!({ "for": ["staff"] })).expect("all nodes obey");
        world.edit_app(1, json!({ "for": ["family"] })).expect("all nodes obey");
    });
    assert_eq!(world.denial(), in_no_group(&["family"]));
    let refused = world.edit_app(0, json!({ "second_factor": "required" })).expect_err("for whom is it?").to_string();
    assert!(refused.contains("conflicting access rules"), "{refused}");
    let join = SetMembership { user: "eva".into(), group: "family".into(), belongs: true };
    world.cluster.ask(1, join).expect("both are there");
    assert_eq!(world.denial(), None, "she is in one group of each list");
    world.edit_app(0, json!({ "for": ["staff"], "second_factor": "required" })).expect("it says for whom");
    assert_eq!(world.denial(), Some(DenialReason::NoSecondFactor));
}

#[test]
fn removing_a_rule_keeps_a_concurrent_rule() {
    let mut world = Fixture::new();
    world.edit_app(0, json!({ "for": ["staff"] })).expect("all nodes obey");
    world.cluster.run_ms(1_000);
    world.partitioned(|world| {
        world.edit_app(0, json!({ "for": null })).expect("anybody can be let in");
        world.edit_app(1, json!({ "for": ["family"] })).expect("all nodes obey");
    });
    assert_eq!(world.denial(), in_no_group(&["family"]));
}

#[test]
fn deleted_group_grants_no_access_and_is_empty_when_recreated() {
    let mut world = Fixture::new();
    world.edit_app(0, json!({ "for": ["staff"] })).expect("all nodes obey");
    world.cluster.ask(0, DeleteGroup { name: "staff".into() }).expect("it is there");
    assert_eq!(world.denial(), in_no_group(&[]));
    world.cluster.add_group(0, "staff");
    world.edit_app(0, json!({ "for": ["staff"] })).expect("a valid rule");
    assert_eq!(world.denial(), in_no_group(&["staff"]), "those of last year stay out");
}

#[test]
fn member_added_during_concurrent_deletion_is_not_in_recreated_group() {
    let mut world = Fixture::new();
    world.edit_app(0, json!({ "for": ["family"] })).expect("all nodes obey");
    world.partitioned(|world| {
        world.cluster.ask(0, DeleteGroup { name: "family".into() }).expect("it is there");
        let join = SetMembership { user: "eva".into(), group: "family".into(), belongs: true };
        world.cluster.ask(1, join).expect("both are there");
    });
    world.cluster.add_group(0, "family");
    world.edit_app(0, json!({ "for": ["family"] })).expect("a valid rule");
    assert_eq!(world.denial(), in_no_group(&["family"]));
    assert!(world.cluster.nodes[0].view.is_member("eva", "staff"), "her other group stays");
}

#[test]
fn denial_wins_over_its_concurrent_removal() {
    let mut world = Fixture::new();
    world.deny(0, true).expect("all nodes obey");
    assert!(matches!(world.denial(), Some(DenialReason::Denied { by, .. }) if by == "user ada"));
    world.partitioned(|world| {
        world.deny(0, false).expect("she is there");
        world.deny(1, true).expect("all nodes obey");
    });
    assert!(matches!(world.denial(), Some(DenialReason::Denied { .. })));
    world.deny(0, false).expect("she is there");
    assert_eq!(world.denial(), None);
}

#[test]
fn denial_does_not_apply_to_later_user_with_same_name() {
    let mut world = Fixture::new();
    world.deny(0, true).expect("all nodes obey");
    world.cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she is there");
    world.cluster.run_ms(1_000);
    assert_eq!(world.denial(), Some(DenialReason::Unknown));
    world.add_eva(&[]);
    assert_eq!(world.denial(), None);
}

#[test]
fn unreadable_rule_denies_all_users() {
    let staff = [0x81, 0x65, b's', b't', b'a', b'f', b'f'];
    let another_field = [&[0xa2, 0x00][..], &staff, &[0x18, 99, 0x01]].concat();
    let another_factor = [&[0xa2, 0x00][..], &staff, &[0x01, 0x07]].concat();
    for newer in [another_field, another_factor, vec![0xa0], vec![0xff]] {
        let mut world = Fixture::new();
        let put = Change::Put(CellId::of::<AppRule>(world.app.as_str()), Value::from_bytes(&newer));
        world.cluster.ask(0, Write(vec![put]));
        assert_eq!(world.denial(), Some(DenialReason::Unreadable), "{newer:02x?}");
        world.edit_app(0, json!({ "second_factor": null })).expect_err("nobody knows what that would open");
        world.edit_app(0, json!({ "for": ["staff"] })).expect("it says for whom");
        assert_eq!(world.denial(), None);
    }
}

impl Fixture {
    /// The outcome of the app's authorization request at this node.
    fn authorize(&mut self, index: usize, cookie: &str) -> Authorization {
        let query = format!(
            "client_id={}&response_type=code&scope=openid&code_challenge={}&code_challenge_method=S256",
            self.app,
            pkce_challenge(VERIFIER)
        );
        self.cluster.ask(index, Authorize::new(&query, Some(cookie.to_owned().into())))
    }

    fn token(&mut self, index: usize, form: &str) -> Result<TokenReply, &'static str> {
        let form = Form::parse(format!("client_id={}&{form}", self.app).as_bytes()).expect("a form");
        let answer = self.cluster.ask(index, IssueToken(ClientRequest::new(None, form)));
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }
}

#[test]
fn node_missing_a_membership_queries_peers_before_denying_access() {
    let mut world = Fixture::new();
    let fields = json!({
        "token_endpoint_auth_method": "none", "redirect_uris": ["https://app.example/back"],
        "grant_types": ["authorization_code", "refresh_token"], "for": ["staff"],
    });
    world.edit_app(0, fields).expect("all nodes obey");
    let ben = new_user("ben", &["staff"], plain("a good secret"));
    world.cluster.ask(0, ben).expect("he is new");
    world.cluster.run_ms(5_000);
    let passed = world.cluster.ask(1, login("ben", "a good secret")).expect("he is who he is");
    let cookie = passed.signed_in().expect("he has no second factor").cookie.to_string();
    let Authorization::Back(back) = world.authorize(1, &cookie) else { panic!("he is one of the staff") };
    let code = back.split_once("code=").expect("a code").1.split('&').next().expect("its value");
    let form = format!("grant_type=authorization_code&code={code}&code_verifier={VERIFIER}");
    let mut refresh = world.token(1, &form).expect("tokens").refresh_token.expect("it may refresh");

    for (index, joined) in [(1, "family"), (0, "staff")] {
        world.edit_app(0, json!({ "for": [joined] })).expect("all nodes obey");
        let set = |group: &str, belongs| SetMembership { user: "ben".into(), group: group.into(), belongs };
        for group in ["family", "staff"] {
            world.cluster.ask(0, set(group, false)).expect("both are there");
        }
        world.cluster.run_ms(5_000);
        assert!(matches!(world.authorize(index, &cookie), Authorization::Barred(_)), "he is in neither");
        world.cluster.run_ms(5_000);
        world.cluster.set_partitioned(0, 1, true);
        world.cluster.ask(1 - index, set(joined, true)).expect("both are there");
        world.cluster.set_partitioned(0, 1, false);
        let form = format!("grant_type=refresh_token&refresh_token={refresh}");
        refresh = world.token(index, &form).expect("he joined").refresh_token.expect("another one");
        assert!(matches!(world.authorize(index, &cookie), Authorization::Back(_)));
    }
}
