//! Settings that a new node would itself refuse are compared before it becomes a member. So a refusal leaves nothing
//! behind, and the node's credential stays valid for the next attempt.

use std::sync::Arc;

use symbolon_core::admin::{Invitation, Join, JoinByHost, PeerInfo, PinPeer, Terms, joining};
use symbolon_core::config::Config;
use symbolon_core::replica::Event;

use crate::members_common::World;

/// Settings with which a node may not join, each with the error that it gets.
fn wrong(right: &Terms) -> [(Terms, &'static str); 4] {
    let text = |text: &str| Some(text.to_owned());
    [
        (
            Terms { issuer: text("https://127.0.0.1:8491"), ..right.clone() },
            "cluster.issuer: the value is \"https://",
        ),
        (Terms { issuer: text(""), ..right.clone() }, "cluster.issuer: the value is \"https://"),
        (Terms { cluster: text("other"), ..right.clone() }, "cluster.name: the value is \""),
        (Terms { cluster: text("Test "), ..right.clone() }, "cluster.name: the value is \""),
    ]
}

fn right(world: &World) -> Terms {
    let config = &world.cluster.nodes[0].config;
    Terms { cluster: Some(config.cluster.clone()), issuer: Some(config.issuer.clone()), inviter: None }
}

/// The ways in which a node joins a cluster.
#[derive(Clone, Copy, Debug)]
enum Way {
    Invited,
    ByHost,
    Pinned,
}

fn ask(world: &mut World, way: Way, newcomer: usize, terms: Terms, invitation: &Invitation) -> Result<(), String> {
    let (node, keys) =
        (PeerInfo { terms, ..world.cluster.seed_of(newcomer) }, world.cluster.nodes[newcomer].keys.clone());
    let said = joining(&node);
    let by_newcomer = keys.signer().sign(&said);
    match way {
        Way::Invited => {
            let key = invitation.key(&world.cluster.nodes[newcomer].crypto);
            let join = Join { node, invitation: key.public(), by_invitation: key.sign(&said), by_newcomer };
            world.cluster.ask(0, join).map_err(|refusal| refusal.to_string())
        }
        Way::ByHost => {
            let principal = format!("HTTP/{}@REALM", world.cluster.nodes[newcomer].config.name);
            let join = JoinByHost { node, principal, by_newcomer };
            world.cluster.ask(0, join).map_err(|fault| fault.to_string())
        }
        Way::Pinned => world.cluster.ask(0, PinPeer(node)).map_err(|refusal| refusal.to_string()),
    }
}

#[test]
fn a_refused_node_leaves_nothing_and_the_next_one_comes_in() {
    for way in [Way::Invited, Way::ByHost, Way::Pinned] {
        let mut world = World::of(2);
        let mut config: Config = (*world.cluster.nodes[0].config).clone();
        config.gossip.kerberos_realm = "REALM".into();
        config.allowed_nodes = (1..9).map(|number| format!("n{number}")).collect();
        world.cluster.nodes[0].config = Arc::new(config.clone());
        world.cluster.handle(0, Event::Reconfigure(Arc::new(config)));
        let (invitation, right) = (world.invite(0).expect("a member invites"), right(&world));
        // A peer that an operator pins may have another issuer, as nodes of older clusters do.
        let wrong = wrong(&right)
            .into_iter()
            .filter(|(terms, _)| !matches!(way, Way::Pinned) || terms.cluster != right.cluster);
        for (terms, why) in wrong {
            let newcomer = world.stranger();
            let refused = ask(&mut world, way, newcomer, terms.clone(), &invitation).expect_err(why);
            assert!(refused.contains(why), "{way:?} {terms:?}: {refused}");
            let view = &world.cluster.nodes[0].view;
            assert!(!view.roster.is_member(world.id(newcomer)), "{way:?} {terms:?}");
            assert!(!view.pinned.contains_key(&world.id(newcomer)), "{way:?} {terms:?}");
        }
        let corrected = world.stranger();
        ask(&mut world, way, corrected, right, &invitation).expect("nothing speaks against it");
        assert!(world.cluster.nodes[0].view.roster.is_member(world.id(corrected)), "{way:?}");
    }
}

#[test]
fn only_the_node_that_invited_takes_the_newcomer_in() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(1).expect("a member invites"), world.stranger());
    world.settle();
    let terms = Terms { inviter: Some(invitation.fingerprint), ..right(&world) };
    let refused = ask(&mut world, Way::Invited, newcomer, terms, &invitation).expect_err("a balancer led elsewhere");
    assert!(refused.contains("use the address of the inviting node"), "{refused}");
    assert!(!world.cluster.nodes[0].view.roster.is_member(world.id(newcomer)));
}

#[test]
fn a_node_that_is_out_takes_nobody_in() {
    let mut world = World::of(2);
    let (invitation, newcomer) = (world.invite(0).expect("a member invites"), world.stranger());
    world.expel(1, 0);
    world.settle();
    let terms = right(&world);
    assert!(ask(&mut world, Way::Invited, newcomer, terms, &invitation).is_err());
    assert!(!world.cluster.nodes[0].view.pinned.contains_key(&world.id(newcomer)));
}
