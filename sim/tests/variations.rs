//! Tests lowered thresholds, the pairs of cleanups and operations, and that seeds draw each variation.

use symbolon_engine::World as _;
use symbolon_sim::coverage::Situation;
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::{LinkSetting, Plan};
use symbolon_sim::runner::Verdict;
use symbolon_sim::simulation::SimulationMode;

/// The situations that a small plan reaches only with a lower threshold.
pub const THRESHOLD_SITUATIONS: [(Situation, &str); 4] = [
    (Situation::LargeDelta, "large-delta-cells = 2"),
    (Situation::EntryBacklog, "entry-bytes = 1"),
    (Situation::IncarnationsClosed, "incarnations = 2"),
    (Situation::BusyRefused, "peer-requests = 1"),
];

const SETTINGS: &str = r#"story = "A test."
nodes = 2
start = "converged"
gossip.interval = "500ms"
gossip.heartbeat = "1s"
gossip.round-timeout = "1s""#;

/// n1 writes in three incarnations during a partition. Later, a request of n1 times out while n2's disk stalls.
const SMALL_PLAN: &str = r#"step = [
  { do = { partition = [["n1"], ["n2"]] } },
  { on = "n1", do = { create-client = "shop", auth = "client_secret_post" } },
  { on = "n1", do = { kill = true } },
  { on = "n1", do = { restart = true } },
  { on = "n1", do = { define-scope = "a" } },
  { on = "n1", do = { kill = true } },
  { on = "n1", do = { restart = true } },
  { on = "n1", do = { create-clients = "app", count = 4 } },
  { on = "n1", do = { token = "t", client = "shop" } },
  { on = "n1", do = { revoke = "t" } },
  { on = "n1", do = { token = "u", client = "shop" } },
  { on = "n1", do = { revoke = "u" } },
  { do = { heal = true } },
  { do = { wait = "3s" } },
  { on = "n2", do = { stall-disk = true, for = "1900ms" } },
  { on = "n1", do = { define-scope = "b" } },
  { do = { wait = "3s" } },
]"#;

fn run(thresholds: &str, steps: &str) -> Verdict {
    let text = format!("{SETTINGS}\ngossip.thresholds = {{ {thresholds} }}\n{steps}");
    let verdict = core_mode::run(&Plan::parse("test.toml", &text).expect("the plan is valid"));
    assert_eq!(verdict.failure, None, "{text}");
    verdict
}

#[test]
fn small_plan_reaches_each_situation_only_with_its_lower_threshold() {
    let with_defaults = run("", SMALL_PLAN).coverage;
    for (situation, threshold) in THRESHOLD_SITUATIONS {
        assert_eq!(with_defaults.hit_count(situation), 0, "{situation:?}");
        assert!(run(threshold, SMALL_PLAN).coverage.hit_count(situation) > 0, "{situation:?}");
    }
}

#[test]
fn threshold_outside_its_range_is_rejected() {
    let parse = |threshold: &str| Plan::parse("test.toml", &format!("{SETTINGS}\ngossip.thresholds.{threshold}"));
    assert!(parse("incarnations = 2").is_ok());
    for threshold in ["incarnations = 1", "large-delta-cells = 257", "entry-bytes = 0"] {
        assert!(parse(threshold).is_err(), "{threshold}");
    }
}

#[test]
fn cleanup_pairs_only_with_an_operation_that_its_node_lacks() {
    let pairs = |action: &str| {
        let steps = format!(
            r#"step = [
              {{ on = "n1", do = {{ define-scope = "a" }} }},
              {{ on = "n1", do = {{ remove-scope = "a" }} }},
              {{ do = {{ wait = "2s" }} }},
              {{ do = {{ {action} }} }},
              {{ on = "n1", do = {{ create-client = "shop" }} }},
              {{ on = "n2", do = {{ create-client = "wiki" }} }},
              {{ do = {{ wait = "8s" }} }},
            ]"#
        );
        run(r#"deletion-marker-ttl = "5s""#, &steps).tally.group("purge-deletion-markers")
    };

    assert_eq!(pairs(r#"partition = [["n1"], ["n2"]]"#), [("create_client".to_owned(), 1)].into());
    assert!(pairs(r#"wait = "1ms""#).is_empty());
}

#[test]
fn fixed_seeds_draw_configuration_changes_and_dead_links() {
    let has_action = |plan: &Plan, key: &str| plan.steps().any(|step| step.verb.key() == key);

    let core = Vec::from_iter((0..200).map(|seed| SimulationMode::Core.with_mutant(None).draw(seed)));
    assert!(core.iter().any(|plan| has_action(plan, "change-address")));
    assert!(core.iter().any(|plan| has_action(plan, "share-address")));
    assert!(core.iter().any(|plan| has_action(plan, "reconfigure")));
    assert!(core.iter().any(|plan| plan.gossip.thresholds.incarnations.is_some()));
    assert!(core.iter().all(|plan| plan.link == LinkSetting::None));

    let mut with_sockets = (0..17).map(|seed| SimulationMode::Turmoil.with_mutant(None).draw(seed));
    assert!(with_sockets.any(|plan| has_action(&plan, "blackhole-links")));
}
