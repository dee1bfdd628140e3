//! Tests that a fixed set of plans reaches every rare situation. A check that watches for trouble in a situation that
//! is never reached checks nothing.

use std::collections::BTreeMap;
use std::path::Path;

use symbolon_sim::coverage::{Coverage, Situation};
use symbolon_sim::plan::{Plan, draw};
use symbolon_sim::worlds::quick;

/// Seeds to run: few, but enough for the situations that random plans often reach.
const SEEDS: u64 = 60;

/// Situations that so few seeds may miss, each with a plan that reaches it: a scenario, or a plan of this file.
const DIRECTED: &[(Situation, &str)] = &[
    (Situation::Alarm, "two-tongues"),
    (Situation::Renewed, "cloned-node"),
    (Situation::FormerIncarnationRefused, "cloned-node"),
    (Situation::DeltaPutOff, "hostile-member"),
    (Situation::ClockOutvoted, "clock-an-hour-fast"),
    (Situation::JoinedLate, "late-joiner"),
    (Situation::LinkUsedApart, "invited-on-both-sides"),
    (Situation::NeverBack, "member-gone"),
    (Situation::PurgedAhead, "purged-ahead"),
    (Situation::BehindPurgeMark, "behind-the-mark"),
];

/// A clock that is ahead, but within the allowed drift, moves the purge mark of its node before the other nodes move
/// theirs.
const PURGED_AHEAD: &str = r#"
story = "A clock is two seconds ahead while an epoch ends."
nodes = 3
until = "8s"
[gossip]
max-clock-drift = "10s"
[[step]]
at = "2s"
on = "n1"
do = { step-clock = "+2s", for = "4s" }
"#;

/// A clock steps back behind the purge mark that its node has moved.
const BEHIND_THE_MARK: &str = r#"
story = "A clock steps an hour back once an epoch has ended."
nodes = 3
until = "10s"
[gossip]
max-clock-drift = "10s"
[[step]]
at = "7s"
on = "n1"
do = { step-clock = "-1h", for = "1s" }
"#;

fn plan(name: &str) -> Plan {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(format!("{name}.toml"));
    let text = match name {
        "purged-ahead" => PURGED_AHEAD.to_owned(),
        "behind-the-mark" => BEHIND_THE_MARK.to_owned(),
        _ => std::fs::read_to_string(&file).expect("the scenario can be read"),
    };
    Plan::parse(name, &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs a plan, which must hold, and returns its coverage.
fn coverage(name: &str, plan: &Plan) -> Coverage {
    let verdict = quick::run(plan);
    assert_eq!(verdict.failure, None, "{name}");
    verdict.coverage
}

#[test]
fn random_seeds_reach_all_situations_without_a_plan_of_their_own() {
    let all: Vec<Coverage> = (0..SEEDS).map(|seed| coverage(&format!("seed {seed}"), &draw(seed))).collect();
    let hits = |mark: Situation| all.iter().filter(|coverage| coverage.times(mark) > 0).count();
    let is_directed = |mark: &Situation| DIRECTED.iter().any(|(other, _)| other == mark);
    let never = Situation::ALL.iter().filter(|mark| hits(**mark) == 0 && !is_directed(mark));
    let never: Vec<_> = never.map(|mark| mark.name()).collect();
    assert!(never.is_empty(), "no seed below {SEEDS} reaches these situations any more: {never:?}");
}

#[test]
fn plans_reach_the_situations_that_seeds_rarely_reach() {
    let runs: BTreeMap<&str, Coverage> =
        DIRECTED.iter().map(|(_, name)| (*name, coverage(name, &plan(name)))).collect();
    let missed = DIRECTED.iter().filter(|(mark, name)| runs[name].times(*mark) == 0);
    let missed: Vec<_> = missed.map(|(mark, name)| format!("{name} does not reach {}", mark.name())).collect();
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}
