//! Access rules on several nodes: of two concurrent changes, the stricter one wins.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{
    AddUser, DeleteGroup, DeleteUser, EditClient, EditGroup, Password, SetDenial, SetMembership, Verdict, Why,
};
use symbolon_core::ask::{Change, Context, Outcome, Question, Refusal};
use symbolon_core::config::{Config, Without};
use symbolon_core::login::LogIn;
use symbolon_core::oauth::{Authorization, Authorize, Form, IssueToken, Issued, Presentation, TokenReply, challenge};
use symbolon_core::state::{AppRule, CellId, DenialReason, RESTRICTIONS, Value};

use crate::common::cluster::Cluster;

/// Two nodes with an app, the groups `staff` and `family`, and eva, who is in `staff`.
struct World {
    cluster: Cluster,
    app: String,
}

impl World {
    fn new() -> World {
        let mut cluster = Cluster::of(2);
        let app = cluster.create_client(0);
        let mut world = World { cluster, app };
        world.add_group("staff");
        world.add_group("family");
        world.add_eva(&["staff"]);
        world
    }

    fn add_group(&mut self, name: &str) {
        self.cluster.ask(0, EditGroup { name: name.into(), fields: json!({}) }).expect("it is new");
    }

    fn add_eva(&mut self, groups: &[&str]) {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        let eva = AddUser { name: "eva".into(), profile: json!({}), groups, password: None };
        self.cluster.ask(0, eva).expect("she is new");
        self.cluster.run_ms(1_000);
    }

    fn set(&mut self, place: usize, fields: Json) -> Result<(), Refusal> {
        let question = EditClient { id: self.app.clone(), profile: fields };
        self.cluster.ask(place, question).map(drop)
    }

    fn deny(&mut self, place: usize, denied: bool) -> Result<(), Refusal> {
        let by = "user ada".to_owned();
        self.cluster.ask(place, SetDenial { user: "eva".into(), client: self.app.clone(), denied, by })
    }

    /// Lets both nodes act while they are partitioned.
    fn apart(&mut self, act: impl FnOnce(&mut World)) {
        self.cluster.split(0, 1, true);
        act(self);
        self.cluster.run_ms(1_000);
        self.cluster.split(0, 1, false);
        self.cluster.run_ms(60_000);
        self.cluster.assert_converged();
    }

    /// The reason why eva may not use the app. Both nodes must agree on it.
    #[track_caller]
    fn barred(&mut self) -> Option<DenialReason> {
        self.cluster.run_ms(1_000);
        let mut ask = |place| {
            let question = Why { user: "eva".into(), client: self.app.clone() };
            let Verdict { barred, .. } = self.cluster.ask(place, question).expect("there is such an app");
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
fn an_app_without_a_rule_is_for_everybody_and_an_empty_list_for_nobody() {
    let mut world = World::new();
    assert_eq!(world.barred(), None);
    world.set(0, json!({ "for": ["family"] })).expect("all nodes obey");
    assert_eq!(world.barred(), in_no_group(&["family"]));
    world.set(1, json!({ "for": ["family", "staff"] })).expect("all nodes obey");
    assert_eq!(world.barred(), None);
    world.set(1, json!({ "for": [] })).expect("all nodes obey");
    assert_eq!(world.barred(), in_no_group(&[]));
    world.set(0, json!({ "client_name": "Renamed" })).expect("it is another field");
    assert_eq!(world.barred(), in_no_group(&[]));
    world.set(0, json!({ "for": null })).expect("anybody can be let in");
    assert_eq!(world.barred(), None);
}

#[test]
fn an_app_that_nobody_may_use_knows_for_whom_it_was() {
    let mut world = World::new();
    let mut former = |fields| {
        world.set(0, fields).expect("all nodes obey");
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
fn each_of_two_rules_that_were_set_apart_has_to_let_people_in() {
    let mut world = World::new();
    world.apart(|world| {
        world.set(0, json!({ "for": ["staff"] })).expect("all nodes obey");
        world.set(1, json!({ "for": ["family"] })).expect("all nodes obey");
    });
    assert_eq!(world.barred(), in_no_group(&["family"]));
    let refused = world.set(0, json!({ "second_factor": "required" })).expect_err("for whom is it?").to_string();
    assert!(refused.contains("conflicting access rules"), "{refused}");
    let join = SetMembership { user: "eva".into(), group: "family".into(), belongs: true };
    world.cluster.ask(1, join).expect("both are there");
    assert_eq!(world.barred(), None, "she is in one group of each list");
    world.set(0, json!({ "for": ["staff"], "second_factor": "required" })).expect("it says for whom");
    assert_eq!(world.barred(), Some(DenialReason::NoSecondFactor));
}

#[test]
fn whoever_removes_a_rule_removes_none_that_they_did_not_see() {
    let mut world = World::new();
    world.set(0, json!({ "for": ["staff"] })).expect("all nodes obey");
    world.cluster.run_ms(1_000);
    world.apart(|world| {
        world.set(0, json!({ "for": null })).expect("anybody can be let in");
        world.set(1, json!({ "for": ["family"] })).expect("all nodes obey");
    });
    assert_eq!(world.barred(), in_no_group(&["family"]));
}

#[test]
fn a_group_that_is_deleted_opens_nothing_and_nobody_is_in_the_next_one() {
    let mut world = World::new();
    world.set(0, json!({ "for": ["staff"] })).expect("all nodes obey");
    world.cluster.ask(0, DeleteGroup { name: "staff".into() }).expect("it is there");
    assert_eq!(world.barred(), in_no_group(&["staff"]));
    world.add_group("staff");
    assert_eq!(world.barred(), in_no_group(&["staff"]), "those of last year stay out");
}

#[test]
fn whoever_joined_a_group_while_it_was_deleted_elsewhere_is_not_in_the_next_one() {
    let mut world = World::new();
    world.set(0, json!({ "for": ["family"] })).expect("all nodes obey");
    world.apart(|world| {
        world.cluster.ask(0, DeleteGroup { name: "family".into() }).expect("it is there");
        let join = SetMembership { user: "eva".into(), group: "family".into(), belongs: true };
        world.cluster.ask(1, join).expect("both are there");
    });
    world.add_group("family");
    assert_eq!(world.barred(), in_no_group(&["family"]));
    assert!(world.cluster.nodes[0].view.is_member("eva", "staff"), "her other group stays");
}

#[cfg(feature = "mutants")]
#[test]
fn a_mutant_that_gives_a_new_group_the_members_of_a_former_one_is_caught() {
    crate::common::noticed::notices(
        symbolon_core::mutants::Mutant::FormerMembersReturn,
        whoever_joined_a_group_while_it_was_deleted_elsewhere_is_not_in_the_next_one,
    );
}

#[test]
fn a_denial_wins_over_a_pardon_of_the_other_side() {
    let mut world = World::new();
    world.deny(0, true).expect("all nodes obey");
    assert!(matches!(world.barred(), Some(DenialReason::Denied { by, .. }) if by == "user ada"));
    world.apart(|world| {
        world.deny(0, false).expect("she is there");
        world.deny(1, true).expect("all nodes obey");
    });
    assert!(matches!(world.barred(), Some(DenialReason::Denied { .. })));
    world.deny(0, false).expect("she is there");
    assert_eq!(world.barred(), None);
}

#[test]
fn a_denial_means_the_person_and_not_the_next_one_of_that_name() {
    let mut world = World::new();
    world.deny(0, true).expect("all nodes obey");
    world.cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she is there");
    world.cluster.run_ms(1_000);
    assert_eq!(world.barred(), Some(DenialReason::Unknown));
    world.add_eva(&[]);
    assert_eq!(world.barred(), None);
}

#[test]
fn nobody_is_shut_out_while_a_member_would_let_them_in() {
    let mut world = World::new();
    let becomes = |cluster: &mut Cluster, without: Without| {
        cluster.kill(1);
        let config = (*cluster.nodes[1].config).clone();
        cluster.nodes[1].config = Arc::new(Config { without, ..config });
        cluster.boot(1).expect("the disk of another version is sound");
        cluster.run_ms(5_000);
    };
    let collections = RESTRICTIONS.map(|collection| collection.0).into();
    becomes(&mut world.cluster, Without { collections, ..Without::default() });
    let name = world.cluster.nodes[1].config.name.clone();
    for refused in [world.set(0, json!({ "for": ["staff"] })), world.deny(0, true)] {
        let refused = refused.expect_err("one member is older").to_string();
        assert!(refused.contains(&format!("this access rule: {name}. Upgrade them")), "{refused}");
    }
    world.set(0, json!({ "for": null, "client_name": "Renamed" })).expect("this keeps out nobody");
    becomes(&mut world.cluster, Without::default());
    world.set(0, json!({ "for": ["family"] })).expect("all nodes obey by now");
    assert_eq!(world.barred(), in_no_group(&["family"]));
}

/// Puts a rule as a newer build might have written it.
struct PutNewer(String, Value);

impl Question for PutNewer {
    type Answer = ();

    const NAME: &'static str = "put_newer";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let put = Change::Put(CellId::of::<AppRule>(self.0.as_str()), self.1.clone());
        Outcome::Done { answer: (), changes: vec![put] }
    }
}

#[test]
fn a_rule_that_only_a_newer_build_can_read_lets_nobody_in() {
    let staff = [0x81, 0x65, b's', b't', b'a', b'f', b'f'];
    let another_field = [&[0xa2, 0x00][..], &staff, &[0x18, 99, 0x01]].concat();
    let another_factor = [&[0xa2, 0x00][..], &staff, &[0x01, 0x07]].concat();
    for newer in [another_field, another_factor, vec![0xa0], vec![0xff]] {
        let mut world = World::new();
        world.cluster.ask(0, PutNewer(world.app.clone(), Value::from_bytes(&newer)));
        assert_eq!(world.barred(), Some(DenialReason::Unreadable), "{newer:02x?}");
        world.set(0, json!({ "second_factor": null })).expect_err("nobody knows what that would open");
        world.set(0, json!({ "for": ["staff"] })).expect("it says for whom");
        assert_eq!(world.barred(), None);
    }
}

const VERIFIER: &str = "a-verifier-of-forty-three-characters-or-more-1";

impl World {
    /// The outcome of the app's authorization request at this node.
    fn visit(&mut self, place: usize, cookie: &str) -> Authorization {
        let query = format!(
            "client_id={}&response_type=code&scope=openid&code_challenge={}&code_challenge_method=S256",
            self.app,
            challenge(VERIFIER)
        );
        self.cluster.ask(place, Authorize::new(&query, Some(cookie.to_owned().into())))
    }

    fn token(&mut self, place: usize, form: &str) -> Result<TokenReply, &'static str> {
        let form = Form::parse(format!("client_id={}&{form}", self.app).as_bytes()).expect("a form");
        let answer = self.cluster.ask(place, IssueToken(Presentation::new(None, form)));
        answer.map(Issued::sign).map_err(|error| error.error)
    }
}

#[test]
fn a_node_that_has_not_heard_who_joined_a_group_asks_before_it_says_no() {
    let mut world = World::new();
    let fields = json!({
        "token_endpoint_auth_method": "none", "redirect_uris": ["https://app.example/back"],
        "grant_types": ["authorization_code", "refresh_token"], "for": ["staff"],
    });
    world.set(0, fields).expect("all nodes obey");
    let password = Some(Password::Plain("a good secret".to_owned().into()));
    let ben = AddUser { name: "ben".into(), profile: json!({}), groups: ["staff".to_owned()].into(), password };
    world.cluster.ask(0, ben).expect("he is new");
    world.cluster.run_ms(5_000);
    let log_in = LogIn { username: "ben".into(), password: "a good secret".to_owned().into() };
    let passed = world.cluster.ask(1, log_in).expect("he is who he is");
    let cookie = passed.signed_in().expect("he has no second factor").cookie.to_string();
    let Authorization::Back(back) = world.visit(1, &cookie) else { panic!("he is one of the staff") };
    let code = back.split_once("code=").expect("a code").1.split('&').next().expect("its value");
    let form = format!("grant_type=authorization_code&code={code}&code_verifier={VERIFIER}");
    let mut refresh = world.token(1, &form).expect("tokens").refresh_token.expect("it may refresh");

    for (place, joined) in [(1, "family"), (0, "staff")] {
        world.set(0, json!({ "for": [joined] })).expect("all nodes obey");
        let set = |group: &str, belongs| SetMembership { user: "ben".into(), group: group.into(), belongs };
        for group in ["family", "staff"] {
            world.cluster.ask(0, set(group, false)).expect("both are there");
        }
        world.cluster.run_ms(5_000);
        assert!(matches!(world.visit(place, &cookie), Authorization::Barred(_)), "he is in neither");
        world.cluster.run_ms(5_000);
        world.cluster.split(0, 1, true);
        world.cluster.ask(1 - place, set(joined, true)).expect("both are there");
        world.cluster.split(0, 1, false);
        let form = format!("grant_type=refresh_token&refresh_token={refresh}");
        refresh = world.token(place, &form).expect("he joined").refresh_token.expect("another one");
        assert!(matches!(world.visit(place, &cookie), Authorization::Back(_)));
    }
}
