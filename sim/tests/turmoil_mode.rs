//! Tests the mode in which complete nodes run on the simulated network of the `turmoil` crate. The same plan must
//! give the same run in any process.

use std::process::Command;
use std::sync::Arc;

use symbolon_core::crypto::soft;
use symbolon_engine::{Reseed, RunMode};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::generators::{generate, generate_race_free, generate_with_load, generate_with_load_for};
use symbolon_sim::modes::core_mode;
use symbolon_sim::modes::turmoil_mode::{self, Outcome, run, run_in_mode, run_with_mutant};
use symbolon_sim::plan::{LinkSetting, Plan, PlanItem, StepAction};

use crate::common::sample::sample_or_full;

/// A plan in which one side of a partition registers a client, and the other side revokes a token after the partition.
const PARTITION_PLAN: &str = r#"
story = "A client is registered during a split; after it all sides know it, its token, and its end."
nodes = 3

[gossip]
interval = "200ms"
heartbeat = "1s"
round-timeout = "1s"

[faults]
latency = { min = "1ms", max = "20ms" }
commit = { min = "1ms", max = "5ms" }

[[expect]]
within = "10s"
ready = true
converged = true

[[step]]
do = { partition = [["n1", "n2"], ["n3"]] }

[[step]]
on = "n1"
do = { create-client = "shop", auth = "client_secret_post", name = "Shop" }

[[step]]
on = "n2"
do = { token = "t", client = "shop" }

[[expect]]
on = "n3"
client = { id = "shop", is = "gone" }

[[step]]
do = { heal = true }

[[expect]]
within = "10s"
converged = true
client = { id = "shop", is = "visible", name = "Shop" }
token = { id = "t", is = "active" }

[[step]]
do = { introspect = "t" }

[[step]]
on = "n3"
do = { revoke = "t" }

[[expect]]
within = "10s"
converged = true
token = { id = "t", is = "inactive" }

[[step]]
on = "n1"
do = { introspect = "t" }
"#;

fn run_partition_plan(seed: u64) -> Outcome {
    run_with_link(seed, LinkSetting::None)
}

fn run_with_link(seed: u64, link: LinkSetting) -> Outcome {
    let plan = Plan::parse("conversation", PARTITION_PLAN).unwrap_or_else(|error| panic!("{error}"));
    run(&Plan { seed, link, ..plan })
}

fn trace_hex(outcome: &Outcome) -> String {
    data_encoding::HEXLOWER.encode(&outcome.verdict.trace[..])
}

#[test]
fn three_nodes_converge() {
    let Outcome { verdict, sense, .. } = run_partition_plan(1);
    assert_eq!(verdict.failure, None);
    assert!(verdict.converged_ms.is_some());
    assert!(verdict.counts.delivered > 20, "{:?}", verdict.counts);
    let results: Vec<_> = sense.judgements.iter().map(|judgement| judgement.active).collect();
    assert_eq!(results, [Some(true), Some(true), Some(true), Some(false)]);
}

#[test]
fn members_use_replica_links_when_the_plan_enables_them() {
    for link in [LinkSetting::Off, LinkSetting::Permissive, LinkSetting::Required] {
        let Outcome { verdict, linked, .. } = run_with_link(1, link);
        assert_eq!(verdict.failure, None, "{link:?}");
        // An exchange is two frames. The first exchanges go over HTTP, before the links are open.
        assert!(6 * linked > verdict.counts.delivered, "{link:?}: {linked} of {:?}", verdict.counts);
    }
    assert_eq!(run_partition_plan(1).linked, 0);
}

#[test]
fn some_generated_plans_enable_replica_links() {
    let plans: Vec<Plan> = (0..200).map(generate_with_load).filter(|plan| plan.link != LinkSetting::None).collect();
    assert!((30..80).contains(&plans.len()), "{}", plans.len());
    let befalls = |key: &str| plans.iter().any(|plan| plan.steps().any(|step| step.verb.key() == key));
    assert!(["roll-secret", "lose-secret", "relay", "intrude"].into_iter().all(befalls));
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    assert_eq!(trace_hex(&run_partition_plan(2)), trace_hex(&run_partition_plan(2)));
    assert_ne!(trace_hex(&run_partition_plan(2)), trace_hex(&run_partition_plan(3)));
}

/// Prints traces, for the test below.
#[test]
fn print_traces() {
    let mut outcomes = vec![run_partition_plan(4), run_with_link(4, LinkSetting::Required)];
    outcomes.extend((1..sample_or_full(1, 2)).map(|seed| run(&generate_with_load(seed))));
    println!("traces {}", outcomes.iter().map(trace_hex).collect::<Vec<_>>().join(" "));
}

#[test]
fn another_process_gives_the_same_traces() {
    let tell = || {
        let mut command = Command::new(std::env::current_exe().expect("this is a program"));
        let output =
            command.args(["--exact", "turmoil_mode::print_traces", "--nocapture"]).output().expect("it runs");
        let output = String::from_utf8(output.stdout).expect("it prints text");
        let line = output.lines().find(|line| line.starts_with("traces ")).expect("it prints the traces");
        line.to_owned()
    };
    assert_eq!(tell(), tell());
}

const CRASH_PLAN: &str = r#"
story = "Nodes with many open connections crash and shut down."
nodes = 3
faults = { latency = { min = "1ms", max = "30ms" } }
step = [
    { at = "1s", on = "n1", do = { create-client = "a" } },
    { at = "1s", on = "n1", do = { create-client = "b" } },
    { at = "1s", on = "n2", do = { create-client = "c" } },
    { at = "1s", on = "n2", do = { create-client = "d" } },
    { at = "2s", on = "n1", do = { kill = true, for = "100ms" } },
    { at = "2500ms", on = "n2", do = { stop = true, for = "100ms" } },
]
"#;

#[test]
fn crashes_and_shutdowns_give_one_trace_whatever_ran_before() {
    let plan = Plan::parse("crashes", CRASH_PLAN).unwrap_or_else(|error| panic!("{error}"));
    let traces = (0..4).map(|tasks| {
        // Tokio numbers tasks from one counter for the whole process.
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        (0..tasks).for_each(|_| drop(runtime.spawn(async {})));
        let outcome = run(&plan);
        assert_eq!(outcome.verdict.failure, None);
        trace_hex(&outcome)
    });
    assert_eq!(traces.collect::<std::collections::BTreeSet<_>>().len(), 1);
}

#[test]
fn generated_plans_pass() {
    for seed in 0..sample_or_full(1, 3) {
        let verdict = run(&generate_with_load(seed)).verdict;
        assert_eq!(verdict.failure, None, "symbolon-sim replay {seed} --world turmoil");
        assert!(verdict.converged_ms.is_some(), "seed {seed}");
    }
}

#[test]
fn reseeding_takes_effect_at_the_given_time() {
    let plan = Plan::parse("conversation", PARTITION_PLAN).unwrap_or_else(|error| panic!("{error}"));
    let reseeded =
        |at_ms: u64, salt: u64| trace_hex(&run_in_mode(&plan, None, RunMode::Reseeded(Reseed { at_ms, salt })));
    assert_eq!(reseeded(u64::MAX, 1), trace_hex(&run(&plan)));
    assert_ne!(reseeded(0, 1), trace_hex(&run(&plan)));
    assert_ne!(reseeded(0, 1), reseeded(0, 2));
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn generated_plans_have_client_load() {
    let answered: Vec<u64> = (1..3).map(|seed| run(&generate_with_load_for(seed, 3)).answered).collect();
    assert!(answered.iter().sum::<u64>() >= 2 * 200, "{answered:?}");
}

#[test]
fn client_load_is_added_to_the_base_plan_of_the_seed() {
    for seed in 0..50 {
        let (plain, mut busy) = (generate(seed), generate_with_load(seed));
        let is_callers = |act: &symbolon_sim::plan::PlanEntry| !plain.acts.contains(act);
        assert!(busy.acts.iter().filter(|act| is_callers(act)).count() >= 200, "seed {seed}");
        busy.acts.retain(|act| !is_callers(act));
        (busy.link, busy.callers, busy.real_cryptography) = (plain.link, plain.callers, false);
        assert_eq!(busy, plain);
    }
}

#[test]
fn plan_with_client_load_round_trips() {
    let plan = generate_with_load(5);
    let read = Plan::parse("busy", &plan.to_toml()).unwrap_or_else(|error| panic!("{error}"));
    let steps = |plan: &Plan| plan.steps().cloned().collect::<Vec<_>>();
    assert_eq!(steps(&read), steps(&plan));
}

#[test]
fn signatures_match_rust_crypto() {
    let random = Arc::new(soft::SeededRandom::new([7; 32]));
    let (ours, theirs) = (turmoil_mode::seeded_crypto(random.clone()).ecdsa, soft::crypto(random).ecdsa);
    for at in 0..=255 {
        let scalar = *blake3::hash(&[at]).as_bytes();
        let (ours, theirs) = (ours.signing_key(&scalar), theirs.signing_key(&scalar));
        let (ours, theirs) = ours.zip(theirs).expect("a hash is a scalar");
        let message = vec![at; at.into()];
        assert_eq!(ours.sign(&message), theirs.sign(&message), "key {at}");
        assert_eq!(ours.public(), theirs.public());
    }
    for invalid in [[0; 32], [0xff; 32]] {
        assert!(ours.signing_key(&invalid).is_none());
    }
}

#[test]
fn mutants_are_detected_in_turmoil_mode() {
    for planted in [ActiveMutant::SendBeforeDurable, ActiveMutant::LoseWrites] {
        let found = (0..40).find_map(|seed| run_with_mutant(&generate(seed), Some(planted)).verdict.failure);
        let found = found.unwrap_or_else(|| panic!("nothing found {planted:?}"));
        assert_ne!(found.check, "world", "{planted:?}: {}", found.what);
    }
}

#[test]
fn core_and_turmoil_modes_reach_the_same_state() {
    let mut judged = 0;
    for seed in 0..4 {
        let plan = generate_race_free(seed);
        let (verdict, core) = core_mode::run_with_outcome(&plan);
        assert_eq!(verdict.failure, None, "seed {seed} in core mode");
        let report = run(&plan);
        assert_eq!(report.verdict.failure, None, "seed {seed} in turmoil mode");
        assert_eq!(core.difference(&report.sense), None, "symbolon-sim compare --seeds {seed}..{}", seed + 1);
        judged += core.judgements.len();
    }
    assert!(judged > 20, "{judged} tokens were judged");
}

#[test]
fn differing_outcomes_are_reported() {
    let mut seeds =
        (0..20).map(|seed| (generate_race_free(seed), core_mode::run_with_outcome(&generate_race_free(seed)).1));
    let (mut plan, sense) =
        seeds.find(|(_, sense)| !sense.meaning.plain.is_empty()).expect("somebody defines a scope");
    plan.acts.retain(|act| !matches!(&act.what, PlanItem::Step(step) if matches!(step.verb, StepAction::DefineScope(_) | StepAction::RemoveScope(_))));
    let difference = sense.difference(&core_mode::run_with_outcome(&plan).1);
    assert!(difference.is_some_and(|difference| difference.starts_with("member ")));
}
