//! Tests of `World::inspect` in core and turmoil modes: it changes nothing in a run, it records node states, disk
//! writes and client operations, and the explanation of a failure names the writes that were lost.

use std::collections::BTreeMap;

use serde_json::json;
use symbolon_engine::history::{RunDetails, WriteOutcome};
use symbolon_engine::{Inspection, Reseed, RunMode, World as _};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::history::MAX_TEXT_CHARS;
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

const MODES: [SimulationMode; 2] = [SimulationMode::Core, SimulationMode::Turmoil];

/// Two clients are created at the same time, a token is revoked, and a user is added and disabled.
const REQUESTS: &str = r#"
[[step]]
at = "1s"
on = "n1"
do = { create-client = "blog" }
[[step]]
on = "n1"
do = { create-client = "shop", auth = "client_secret_post" }
[[step]]
on = "n1"
do = { token = "t1", client = "shop" }
[[step]]
on = "n1"
do = { revoke = "t1" }
[[step]]
on = "n1"
do = { introspect = "t1" }
[[step]]
on = "n1"
do = { add-user = "eva", password = "first password" }
[[step]]
on = "n1"
do = { disable-user = "eva" }
[[step]]
on = "n1"
refused = true
do = { delete-user = "bob" }
[[expect]]
within = "2s"
on = "all"
converged = true
"#;

/// A plan of two nodes that ends with an expectation that cannot be met, which keeps the run short.
fn plan(steps: &str) -> Plan {
    let text = format!(
        r#"
story = "A test."
nodes = 2
[gossip]
interval = "200ms"
heartbeat = "1s"
[faults]
latency = {{ min = "1ms", max = "5ms" }}
commit = {{ min = "40ms", max = "60ms" }}
{steps}
[[expect]]
on = "n1"
client = {{ id = "shop", is = "gone" }}
"#
    );
    Plan::parse("test.toml", &text).expect("the plan is valid")
}

/// A plan in which `fault` hits n1 around the time at which it deletes a client.
fn deletion_plan(fault_at: &str, fault: &str) -> Plan {
    let create = "[[step]]\nat = \"1s\"\non = \"n1\"\ndo = { create-client = \"shop\" }";
    let delete = "[[step]]\nat = \"1500ms\"\non = \"n1\"\ndo = { delete-client = \"shop\" }";
    let fault = format!("[[step]]\nat = \"{fault_at}\"\non = \"n1\"\ndo = {fault}");
    plan(&format!("{create}\n{delete}\n{fault}\n[[step]]\ndo = {{ wait = \"400ms\" }}"))
}

fn final_state(details: &RunDetails, node: usize) -> BTreeMap<&str, &str> {
    let mut fields = BTreeMap::new();
    for (name, value) in details.states.iter().filter(|state| state.node == node).flat_map(|state| &state.changed) {
        match value {
            Some(value) => fields.insert(name.as_str(), value.as_str()),
            None => fields.remove(name.as_str()),
        };
    }
    fields
}

fn write_outcomes(inspection: &Inspection, content: &str) -> Vec<WriteOutcome> {
    let writes = inspection.details.writes.iter().filter(|write| write.node == 0 && write.what.contains(content));
    writes.filter_map(|write| Some(write.ended?.1)).collect()
}

/// The index of the first sentence of the failure's explanation that contains all these texts.
fn sentence_index(inspection: &Inspection, texts: &[&str]) -> usize {
    let sentences: Vec<&str> = inspection.story.iter().map(|sentence| sentence.text.as_str()).collect();
    let found = sentences.iter().position(|sentence| texts.iter().all(|text| sentence.contains(text)));
    found.unwrap_or_else(|| panic!("no sentence contains {texts:?}: {sentences:#?}"))
}

#[test]
fn states_writes_and_operations_use_the_names_of_the_plan() {
    for mode in MODES {
        let inspection = mode.with_mutant(None).inspect(&plan(REQUESTS), None);
        let details = &inspection.details;
        for (node, peer) in [(0, "n2"), (1, "n1")] {
            let state = final_state(details, node);
            assert_eq!((state["readiness"], state["incarnation"]), ("ready", "1"), "{mode:?}");
            let expected = [
                ("peers", peer),
                ("signing keys", "active"),
                ("version vector", "n1:"),
                ("users", "eva: disabled"),
                ("clients", "shop: present"),
                ("clients", "blog: present"),
                ("revocations", "token t1"),
            ];
            for (field, part) in expected {
                assert!(state[field].contains(part), "{mode:?}: {field} lacks {part}: {state:#?}");
            }
            assert!(!format!("{state:?}").contains("first password"));
        }
        assert_eq!(write_outcomes(&inspection, "revoke token t1"), [WriteOutcome::Durable], "{mode:?}");

        let operations = &details.operations;
        let output = |index: usize| &operations[index].returned.as_ref().expect("the node responds").1;
        assert_eq!(operations.len(), 8, "{mode:?}");
        assert_eq!(operations[2].input, json!({ "verb": "token", "arguments": { "token": "t1", "client": "shop" } }));
        assert_eq!(*output(2), json!({ "ok": true, "result": { "issued": ["access_token"] } }));
        assert_eq!(*output(4), json!({ "ok": true, "result": { "active": false } }));
        assert_eq!(output(7)["ok"], false);
    }
}

#[test]
fn inspection_changes_neither_the_run_nor_its_history() {
    let plan = deletion_plan("1520ms", r#"{ kill = true, for = "100ms" }"#);
    for mode in MODES {
        let world = mode.with_mutant(None);
        let (recorded, inspected) = (world.run(&plan, RunMode::WithHistory), world.inspect(&plan, None).verdict);
        assert_eq!((recorded.trace, recorded.counts), (inspected.trace, inspected.counts), "{mode:?}");
        assert_eq!(format!("{:?}", recorded.history), format!("{:?}", inspected.history), "{mode:?}");

        let reseed = Reseed { at_ms: 500, salt: 7 };
        let branch = world.inspect(&plan, Some(reseed));
        assert_eq!(branch.verdict.trace, world.run(&plan, RunMode::Reseeded(reseed)).trace, "{mode:?}");
        assert_ne!(branch.verdict.trace, recorded.trace, "{mode:?}");
        assert!(branch.verdict.history.is_some() && !branch.details.states.is_empty(), "{mode:?}");
    }
}

#[test]
fn crash_that_loses_a_write_is_explained_and_leaves_the_request_open() {
    for mode in MODES {
        let mut plan = deletion_plan("1530ms", r#"{ kill = true, for = "100ms" }"#);
        // The seed decides whether the pending write survives the crash.
        let lost = (0..12).find_map(|seed| {
            plan.seed = seed;
            let inspection = mode.with_mutant(None).inspect(&plan, None);
            (write_outcomes(&inspection, "delete client shop") == [WriteOutcome::Lost]).then_some(inspection)
        });
        let lost = lost.expect("some seed loses the write");
        assert!(sentence_index(&lost, &["n1: down"]) < sentence_index(&lost, &["crash loses", "delete client shop"]));
        assert!(sentence_index(&lost, &["crash loses"]) < sentence_index(&lost, &["n1: up"]));
        assert!(lost.details.operations[1].returned.is_none(), "{mode:?}: {:?}", lost.details.operations[1]);
        assert_eq!(final_state(&lost.details, 0)["incarnation"], "2");
    }
}

#[test]
fn failed_write_appears_in_the_explanation() {
    for mode in MODES {
        let inspection = mode.with_mutant(None).inspect(&deletion_plan("1501ms", "{ fail-disk = true }"), None);
        assert_eq!(
            write_outcomes(&inspection, "delete client shop").first(),
            Some(&WriteOutcome::Failed),
            "{mode:?}"
        );
        sentence_index(&inspection, &["disk rejects", "delete client shop"]);
    }
}

#[test]
fn torn_write_is_explained_only_on_an_affected_node() {
    for (mode, node) in [(SimulationMode::Core, "n1"), (SimulationMode::Turmoil, "n1"), (SimulationMode::Core, "n2")]
    {
        let tear = format!("[[step]]\nat = \"900ms\"\non = \"{node}\"\ndo = {{ tear-disk = true, for = \"10ms\" }}");
        let create = "[[step]]\nat = \"2s\"\non = \"n1\"\ndo = { create-client = \"shop\" }";
        let wait = "[[step]]\ndo = { wait = \"400ms\" }";
        let inspection = mode.with_mutant(None).inspect(&plan(&format!("{tear}\n{create}\n{wait}")), None);
        let outcomes = inspection.details.writes.iter().filter_map(|write| write.ended);
        assert_eq!(outcomes.filter(|(_, outcome)| *outcome == WriteOutcome::Torn).count(), 1, "{mode:?}");
        assert!(inspection.verdict.failure.is_some(), "{mode:?}");
        let is_mentioned = inspection.story.iter().any(|sentence| sentence.text.contains("crash tears"));
        assert_eq!(is_mentioned, node == "n1", "{mode:?}: {:#?}", inspection.story);
    }
}

#[test]
fn explanation_of_the_lose_writes_mutant_names_the_lost_write() {
    let world = SimulationMode::Core.with_mutant(Some(ActiveMutant::LoseWrites));
    let mut runs = (0..20).map(|seed| world.inspect(&world.draw(seed), None));
    let failed = runs.find(|inspection| inspection.verdict.failure.is_some()).expect("the mutant is caught");
    sentence_index(&failed, &["silently loses"]);
}

#[test]
fn long_lists_are_bounded_and_begin_with_the_latest_change() {
    let many = "[[step]]\nat = \"1s\"\non = \"n1\"\ndo = { create-clients = \"app\", count = 30 }";
    let shop = "[[step]]\nat = \"2s\"\non = \"n1\"\ndo = { create-client = \"shop\" }";
    let wait = "[[step]]\ndo = { wait = \"200ms\" }";
    let details =
        SimulationMode::Core.with_mutant(None).inspect(&plan(&format!("{many}\n{shop}\n{wait}")), None).details;
    let clients = final_state(&details, 0)["clients"];
    assert!(clients.starts_with("shop:") && clients.ends_with(" more"), "{clients}");
    let values = details.states.iter().flat_map(|state| &state.changed).filter_map(|(_, value)| value.as_ref());
    let mut texts = values.chain(details.writes.iter().map(|write| &write.what));
    assert!(texts.all(|text| (1..=MAX_TEXT_CHARS).contains(&text.chars().count())));
}
