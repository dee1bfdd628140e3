//! Generates several days of scheduled key rotation, with restarts, partitions and sometimes a join. Every node issues
//! tokens throughout, which the app of the `cached-keys` invariant must be able to verify.

use super::generate::{one_of, partition_groups, step};
use super::mixed::with_steps;
use crate::plan::action::{Auth, CreateClient, InviteNode, Join, Kill, Partition, SkipTime, Token, TrueFlag};
use crate::plan::names::default_node_name;
use crate::plan::{InitialMembership, KeyedRng, Plan, Span, Step};

const RNG_KEY: u64 = 124;
const CLIENT: &str = "shop";
const HOUR_MS: u64 = 3_600_000;
const KEY_LIFETIME_HOURS: u64 = 72;

/// Each round skips some hours, and then runs the nodes for `ROUND_MS`.
const ROUNDS: u64 = 8;
const ROUND_MS: u64 = 8_000;

pub(crate) fn generate_key_rotation(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let founders = rng.at(0).between(1, 3);
    let has_join = founders > 1 && rng.at(1).permille(500);
    let nodes = founders + u64::from(has_join);

    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        until: Span::from_ms((ROUNDS + 1) * ROUND_MS),
        ..Plan::with_nodes(nodes as usize)
    };
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    plan.gossip.round_timeout = Some(Span::from_ms(1_000));
    plan.tokens.jwks_max_age = Some(Span::from_ms(1_000));
    plan.tokens.key_lifetime = Some(Span::from_ms(KEY_LIFETIME_HOURS * HOUR_MS));

    let create = CreateClient { client: CLIENT.into(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
    let mut steps = vec![step(1_000, 0, create.into())];
    for round in 1..=ROUNDS {
        steps.extend(round_steps(rng.at(2).at(round), round, founders, nodes));
    }

    if has_join {
        let node = default_node_name(founders);
        plan.newcomers = vec![node.clone()];

        let at_ms = rng.at(3).between(1, 3) * ROUND_MS + ROUND_MS / 2;
        steps.push(step(at_ms, 0, InviteNode { invitation: "i0".into() }.into()));
        steps.push(step(at_ms + 400, 0, Join { node, invitation: "i0".into() }.into()));
    }
    with_steps(plan, steps)
}

fn round_steps(rng: KeyedRng, round: u64, founders: u64, nodes: u64) -> Vec<Step> {
    let start_ms = round * ROUND_MS;
    let hours = if round == 1 { KEY_LIFETIME_HOURS } else { one_of(rng.at(0), &[1, 6, 13, 23, 26]) };
    let skip = SkipTime { span: Span::from_ms(hours * HOUR_MS), running: false };
    let mut steps = vec![step(start_ms, 0, skip.into())];

    // A fault can begin before the skip and outlast the round, so that a node misses a key for hours.
    let fault_ms = start_ms - 500 + one_of(rng.at(1), &[0, rng.at(2).below(ROUND_MS / 2)]);
    let lasts = Some(Span::from_ms(rng.at(3).below(2 * ROUND_MS)));
    match rng.at(4).below(4) {
        0 => steps.push(step(fault_ms, rng.at(5).below(founders), Kill { yes: TrueFlag, lasts }.into())),
        1 if nodes > 1 => {
            steps.push(step(fault_ms, 0, Partition { groups: partition_groups(rng.at(5), nodes), lasts }.into()));
        }
        _ => {}
    }

    for node in 0..nodes {
        let issue = Token { token: format!("t{}", round * nodes + node), client: CLIENT.into(), scope: None };
        steps.push(step(start_ms + ROUND_MS - 1_000, node, issue.into()));
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::keys::cached_keys::{CachingAppCheck, INVARIANT};
    use crate::modes::core_mode::run_with_check;

    fn failed_check(plan: &Plan) -> Option<&'static str> {
        let verdict = run_with_check(plan, None, &INVARIANT, Box::new(CachingAppCheck::default()));
        verdict.failure.map(|failure| failure.check)
    }

    #[test]
    fn caching_app_rejects_tokens_only_if_the_lead_time_is_too_short() {
        let plans = [28, 128, 228].map(generate_key_rotation);
        assert_eq!(plans.iter().find_map(failed_check), None);

        let hasty = plans.map(|mut plan| {
            plan.tokens.key_lifetime = Some(Span::from_ms(24 * HOUR_MS));
            plan
        });
        assert_eq!(hasty.iter().find_map(failed_check), Some("cached-keys"));
    }
}
