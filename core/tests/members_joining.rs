//! Tests that a node with incompatible settings is rejected before it becomes a member. The rejection changes no
//! state, so the node's credential stays valid for the next attempt.

use std::sync::Arc;

use symbolon_core::admin::{Invitation, Join, JoinByHost, PeerInfo, PinPeer, SharedClusterSettings, join_message};
use symbolon_core::config::Config;
use symbolon_core::replica::Event;

use crate::members_common::World;

/// Settings with which a node may not join, each with the error that it gets.
fn invalid_settings(right: &SharedClusterSettings) -> [(SharedClusterSettings, &'static str); 4] {
    let text = |text: &str| Some(text.to_owned());
    [
        (
            SharedClusterSettings { issuer: text("https://127.0.0.1:8491"), ..right.clone() },
            "cluster.issuer: the value is \"https://",
        ),
        (SharedClusterSettings { issuer: text(""), ..right.clone() }, "cluster.issuer: the value is \"https://"),
        (SharedClusterSettings { cluster: text("other"), ..right.clone() }, "cluster.name: the value is \""),
        (SharedClusterSettings { cluster: text("Test "), ..right.clone() }, "cluster.name: the value is \""),
    ]
}

fn valid_settings(world: &World) -> SharedClusterSettings {
    let config = &world.cluster.nodes[0].config;
    SharedClusterSettings {
        cluster: Some(config.cluster.clone()),
        issuer: Some(config.issuer.clone()),
        inviter: None,
    }
}

/// The ways in which a node joins a cluster.
#[derive(Clone, Copy, Debug)]
enum JoinMethod {
    Invited,
    ByHost,
    Pinned,
}

fn try_join(
    world: &mut World,
    method: JoinMethod,
    newcomer: usize,
    terms: SharedClusterSettings,
    invitation: &Invitation,
) -> Result<(), String> {
    let (node, keys) =
        (PeerInfo { terms, ..world.cluster.peer_info(newcomer) }, world.cluster.nodes[newcomer].keys.clone());
    let message = join_message(&node);
    let by_newcomer = keys.signer().sign(&message);
    match method {
        JoinMethod::Invited => {
            let key = invitation.key(&world.cluster.nodes[newcomer].crypto);
            let join = Join { node, invitation: key.public(), by_invitation: key.sign(&message), by_newcomer };
            world.cluster.ask(0, join).map_err(|refusal| refusal.to_string())
        }
        JoinMethod::ByHost => {
            let principal = format!("HTTP/{}@REALM", world.cluster.nodes[newcomer].config.name);
            let join = JoinByHost { node, principal, by_newcomer };
            world.cluster.ask(0, join).map_err(|fault| fault.to_string())
        }
        JoinMethod::Pinned => world.cluster.ask(0, PinPeer(node)).map_err(|refusal| refusal.to_string()),
    }
}

#[test]
fn rejected_join_leaves_no_state_and_can_be_retried() {
    for method in [JoinMethod::Invited, JoinMethod::ByHost, JoinMethod::Pinned] {
        let mut world = World::of(2);
        let mut config: Config = (*world.cluster.nodes[0].config).clone();
        config.gossip.kerberos_realm = "REALM".into();
        config.allowed_nodes = (1..9).map(|number| format!("n{number}")).collect();
        world.cluster.nodes[0].config = Arc::new(config.clone());
        world.cluster.handle(0, Event::Reconfigure(Arc::new(config)));
        let (invitation, right) = (world.invite(0).expect("a member invites"), valid_settings(&world));
        // A peer that an operator pins may have another issuer, as nodes of older clusters do.
        let wrong = invalid_settings(&right)
            .into_iter()
            .filter(|(terms, _)| !matches!(method, JoinMethod::Pinned) || terms.cluster != right.cluster);
        for (terms, why) in wrong {
            let newcomer = world.add_unjoined();
            let refused = try_join(&mut world, method, newcomer, terms.clone(), &invitation).expect_err(why);
            assert!(refused.contains(why), "{method:?} {terms:?}: {refused}");
            let view = &world.cluster.nodes[0].view;
            assert!(!view.roster.is_member(world.id(newcomer)), "{method:?} {terms:?}");
            assert!(!view.pinned.contains_key(&world.id(newcomer)), "{method:?} {terms:?}");
        }
        let corrected = world.add_unjoined();
        try_join(&mut world, method, corrected, right, &invitation).expect("nothing speaks against it");
        assert!(world.cluster.nodes[0].view.roster.is_member(world.id(corrected)), "{method:?}");
    }
}

#[test]
fn only_the_inviting_node_admits_the_new_node() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(1).expect("a member invites"), world.add_unjoined());
    world.settle();
    let terms = SharedClusterSettings { inviter: Some(invitation.fingerprint), ..valid_settings(&world) };
    let refused = try_join(&mut world, JoinMethod::Invited, newcomer, terms, &invitation)
        .expect_err("a balancer led elsewhere");
    assert!(refused.contains("use the address of the inviting node"), "{refused}");
    assert!(!world.cluster.nodes[0].view.roster.is_member(world.id(newcomer)));
}

#[test]
fn removed_node_admits_no_node() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.add_unjoined());
    world.expel(1, 0);
    world.settle();
    let terms = valid_settings(&world);
    assert!(try_join(&mut world, JoinMethod::Invited, newcomer, terms, &invitation).is_err());
    assert!(!world.cluster.nodes[0].view.pinned.contains_key(&world.id(newcomer)));
}
