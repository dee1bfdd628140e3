//! Tests of generated workloads: steps find their targets, and plans with resolved patterns reproduce their runs.

use symbolon_engine::shrink::{ShrinkLimits, shrink};
use symbolon_engine::{Failure, Plan as _, RunMode, World as _};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::coverage::Situation;
use symbolon_sim::generators::{generate, generate_with_load};
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{Plan, StepAction};
use symbolon_sim::runner::Verdict;
use symbolon_sim::simulation::SimulationMode;

use crate::common::sample::sample_or_full;

fn parse(text: &str) -> Plan {
    Plan::parse("plan.toml", text).unwrap_or_else(|error| panic!("{error}"))
}

fn percent_without_target(verdicts: impl Iterator<Item = Verdict>) -> u32 {
    let counts: Vec<_> = verdicts.map(|verdict| verdict.steps).collect();
    let missing: u32 = counts.iter().map(|steps| steps.missing_target).sum();
    (100 * missing).div_ceil(counts.iter().map(|steps| steps.total).sum())
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn at_most_15_percent_of_generated_steps_lack_a_target() {
    let core = percent_without_target((0..20).map(|seed| core_mode::run(&generate(seed))));
    let on_nodes = percent_without_target((0..2).map(|seed| turmoil_mode::run(&generate_with_load(seed)).verdict));
    assert!((1..=15).contains(&core) && on_nodes <= 15, "core mode: {core}%, turmoil mode: {on_nodes}%");
}

#[test]
fn resolved_plan_has_no_patterns_and_the_same_trace() {
    for (world, seed) in [
        (SimulationMode::Core, 0),
        (SimulationMode::Core, 3),
        (SimulationMode::Core, 8),
        (SimulationMode::Turmoil, 3),
    ]
    .into_iter()
    .take(sample_or_full(2, 4))
    {
        let simulation = world.with_mutant(None);
        let generated = simulation.draw(seed);
        let mut resolved = generated.clone();
        resolved.resolve_patterns();
        let text = resolved.to_toml();
        assert!(generated.to_toml().contains('*') && !text.contains(['*', '|']), "{text}");
        let trace = |plan: &Plan| simulation.run(plan, RunMode::Plain).trace;
        assert_eq!(trace(&parse(&text)), trace(&generated), "{world:?}, seed {seed}");
    }
}

#[test]
fn shrunk_plan_has_concrete_names() {
    let simulation = SimulationMode::Core.with_mutant(Some(ActiveMutant::LoseWrites));
    let bound = ShrinkLimits { runs: 2, ..ShrinkLimits::QUICK };
    let shrunk = (0..20).find_map(|seed| shrink(&simulation, &simulation.draw(seed), bound));
    let text = shrunk.expect("a seed detects lost writes").plan.to_toml();
    assert!(text.contains("introspect") && !text.contains(['*', '|']) && !text.contains("patterns"), "{text}");
}

#[test]
fn shrinking_never_leaves_nodes_running_through_a_long_wait() {
    let outage =
        |span| format!("[[step]]\ndo = {{ kill = true, for = '{span}' }}\n[[step]]\ndo = {{ wait = '{span}' }}\n");
    let steps = outage("400s") + &outage("10d");
    let plan = parse(&format!("story = \"s\"\nnodes = 2\nlenient = true\n{steps}"));
    let failure = Failure { check: "credentials", at_ms: 0, node: None, what: String::new() };
    let is_tried_without = |acts| {
        let mut smaller = plan.clone();
        smaller.delete(acts);
        smaller.keeps_dependencies(&plan, &failure)
    };
    assert_eq!([0..1, 1..2, 0..2, 2..3, 3..4, 2..4].map(is_tried_without), [false, false, true, false, true, true]);
    // The earlier, shorter kill would restart the nodes during the later wait.
    assert!(!is_tried_without(1..3));
}

/// Creates three clients, deletes `c1`, and then requests 100 tokens for `c*`.
fn token_requests(head: &str) -> Plan {
    let step = |action: &str| format!("[[step]]\ndo = {{ {action} }}\n");
    let create = |name| step(&format!("create-client = \"{name}\", auth = \"client_secret_post\""));
    let setup = ["c0", "c1", "other"].map(create).concat() + &step("delete-client = \"c1\"");
    let requests = step("token = \"t\", client = \"c*\"").repeat(100);
    parse(&format!("story = \"s\"\nnodes = 1\nlenient = true\n{head}\n{}{setup}{requests}", step("wait = \"1s\"")))
}

#[test]
fn pattern_chooses_mostly_existing_and_sometimes_deleted_matches() {
    let verdict = core_mode::run(&token_requests("patterns = true"));
    let chosen = |name: &str| {
        verdict
            .plan
            .steps()
            .filter(|step| matches!(&step.verb, StepAction::Token(token) if token.client == name))
            .count()
    };
    assert_eq!((chosen("c0") + chosen("c1"), verdict.steps.missing_target), (100, 0));
    assert!((1..=25).contains(&chosen("c1")), "{} requests of the deleted client", chosen("c1"));
}

#[test]
fn names_are_literal_unless_the_plan_enables_patterns() {
    assert_eq!(core_mode::run(&token_requests("")).steps.missing_target, 100);
    assert!(Plan::parse("plan.toml", "story = \"s\"\nnodes = 1\npatterns = true").is_err());
}

/// Runs a plan in both modes, requires it to pass, and returns how often each run reached the situation.
fn situation_counts(plan: &Plan, situation: Situation) -> [u32; 2] {
    [core_mode::run(plan), turmoil_mode::run(plan).verdict].map(|verdict| {
        assert_eq!(verdict.failure, None);
        verdict.coverage.hit_count(situation)
    })
}

#[test]
fn invited_node_joins_and_loses_membership_with_its_inviter() {
    let plan = parse(
        r#"
        story = "n3 joins with an invitation from n2, which is then expelled."
        nodes = 3
        newcomers = ["n3"]
        heals = ["n1"]
        [[expect]]
        within = "10s"
        on = ["n1", "n2"]
        ready = true
        converged = true
        [[step]]
        on = "n2"
        do = { invite-node = "first" }
        [[step]]
        on = "n1"
        refused = true
        do = { join = "n3", invitation = "first" }
        [[step]]
        on = "n2"
        do = { join = "n3", invitation = "first" }
        [[expect]]
        within = "20s"
        ready = true
        converged = true
        [[step]]
        on = "n1"
        do = { expel = "n2" }
        [[expect]]
        within = "20s"
        on = "n2"
        ready = false
        "#,
    );
    assert_eq!(situation_counts(&plan, Situation::JoinedByInvitation), [1, 1]);
}

#[test]
fn app_that_was_down_receives_its_logout_token_on_retry() {
    let plan = parse(
        r#"
        story = "The app is down during the sign-out and the first retry."
        nodes = 1
        [[expect]]
        within = "10s"
        ready = true
        [[step]]
        do = { create-client = "portal", auth = "client_secret_basic", app = true, hears = true }
        [[step]]
        do = { login = "alice", password = "alice123", as = "browser" }
        [[step]]
        do = { authorize = "code", client = "portal", session = "browser" }
        [[step]]
        do = { redeem = "code" }
        [[step]]
        do = { app-down = "portal", for = "12s" }
        [[step]]
        do = { logout = "browser" }
        [gossip]
        heartbeat = "2s"
        "#,
    );
    assert_eq!(situation_counts(&plan, Situation::LogoutRetried), [1, 1]);
}
