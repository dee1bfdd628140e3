//! Generates a long partition of an otherwise idle cluster with default timers. One or two revocations are all that
//! must cross it, and no later request prompts the nodes to contact each other.

use super::default_timers::apply_settings;
use super::generate::{one_of, step};
use super::mixed::with_steps;
use crate::plan::action::{Auth, CreateClient, DeleteClient, Introspect, Partition, Revoke, Token};
use crate::plan::names::default_node_name;
use crate::plan::{InitialMembership, KeyedRng, Plan, Span};

const RNG_KEY: u64 = 78;
const CLIENTS: [&str; 3] = ["shop", "wiki", "chat"];
const PARTITION_LENGTH_MS: u64 = 120_000;

pub(crate) fn generate_idle_partition(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let nodes = rng.at(0).between(2, 3);

    // The partition can begin at any phase of the heartbeat.
    let start_ms = rng.at(1).between(5_000, 35_000);
    let end_ms = start_ms + PARTITION_LENGTH_MS;
    let groups = vec![vec![default_node_name(0)], (1..nodes).map(default_node_name).collect()];
    let mut steps = vec![step(start_ms, 0, Partition { groups, lasts: None }.into())];

    let revoked_count = one_of(rng.at(2), &[1, 1, 2]);
    for (number, name) in (0..).zip(CLIENTS) {
        let rng = rng.at(3).at(number);
        let client = name.to_owned();
        let token = format!("t{number}");

        let create = CreateClient { client: client.clone(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
        steps.push(step(1_000, rng.at(0).below(nodes), create.into()));
        let issue = Token { token: token.clone(), client: client.clone(), scope: None };
        steps.push(step(3_000, rng.at(1).below(nodes), issue.into()));
        let introspect = Introspect { token: token.clone(), by: None };
        steps.push(step(rng.at(2).between(start_ms, end_ms), rng.at(3).below(nodes), introspect.into()));

        if number < revoked_count {
            let action =
                if rng.at(4).permille(500) { Revoke { token }.into() } else { DeleteClient { client }.into() };
            steps.push(step(rng.at(5).between(start_ms, end_ms), rng.at(6).below(nodes), action));
        }
    }

    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        until: Span::from_ms(end_ms),
        ..Plan::with_nodes(nodes as usize)
    };
    apply_settings(&mut plan);
    with_steps(plan, steps)
}
