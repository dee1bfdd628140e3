//! Tests the reports of a simulated run: the timeline shows convergence, the explanation names the cause of a
//! failure, the HTML page is self-contained, and `explain` finds the time at which a failure became inevitable.

use symbolon_engine::explain::{ExplainBudget, explain};
use symbolon_engine::history::{DeliveryOutcome, Entry, History, HistoryEvent, LossReason};
use symbolon_engine::report::causes::Tracer;
use symbolon_engine::report::describe;
use symbolon_engine::report::html::{Page, render_page};
use symbolon_engine::report::story::explain_failure;
use symbolon_engine::report::timeline::{DetailLevel, timeline};
use symbolon_sim::generators::generate;
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

use crate::common::sample::sample_or_full;

/// One node is cut off when a client is deleted. The expectation fails, because the cut lasts longer than the node has
/// time to learn of the deletion.
const PARTITION_PLAN: &str = r#"
story = "A client is deleted while one node is cut off, and expected to be gone there before the cut ends."
nodes = 4
[gossip]
interval = "200ms"
heartbeat = "1s"
[faults]
latency = { min = "1ms", max = "20ms" }
commit = { min = "2ms", max = "4ms" }
[[step]]
at = "1s"
on = "n1"
do = { create-client = "shop", auth = "client_secret_post" }
[[step]]
at = "1600ms"
do = { partition = [["n1", "n2", "n3"], ["n4"]], for = "8s" }
[[step]]
at = "2s"
on = "n3"
do = { kill = true, for = "300ms" }
[[step]]
at = "2500ms"
on = "n1"
do = { delete-client = "shop" }
[[expect]]
within = "2s"
on = "all"
client = { id = "shop", is = "gone" }
"#;

/// Half of all requests are lost, so it depends on chance whether the change arrives in time.
const LOSSY_PLAN: &str = r#"
story = "A client is expected soon, and half of what is sent gets lost."
nodes = 2
[gossip]
interval = "200ms"
heartbeat = "1s"
[faults]
latency = { min = "1ms", max = "20ms" }
lost-requests = 500
[[step]]
at = "1s"
on = "n1"
do = { create-client = "shop" }
[[expect]]
within = "150ms"
on = "n2"
client = { id = "shop", is = "visible" }
"#;

fn history_of(text: &str) -> History {
    let plan = Plan::parse("split.toml", text).expect("the plan is sound");
    *core_mode::run_with_history(&plan).history.expect("the history was asked for")
}

#[test]
fn recording_changes_nothing() {
    for seed in 0..sample_or_full(2, 6) {
        let plan = generate(seed);
        let (silent, position_of) = (core_mode::run(&plan), core_mode::run_with_history(&plan));
        assert_eq!(silent.trace, position_of.trace, "seed {seed}");
        assert!(silent.history.is_none());
    }
}

#[test]
fn timeline_shows_convergence() {
    let text = timeline(&history_of(PARTITION_PLAN), DetailLevel::Usual);
    let lines: Vec<&str> = text.lines().collect();
    let heads: Vec<&str> = lines[0].split_whitespace().collect();
    assert_eq!(heads, ["time", "node", "event", "n1", "n2", "n3", "n4"]);
    let states = |line: &str| line.split_whitespace().rev().take(4).map(str::to_owned).collect::<Vec<_>>();
    let all_equal = |line: &str| states(line).windows(2).all(|pair| pair[0] == pair[1]);
    let split = lines.iter().position(|line| line.contains("partition n1 n2 n3 | n4")).expect("the split is told");
    assert!(all_equal(lines[split]), "{text}");
    let deleted = lines.iter().find(|line| line.contains("delete client shop")).expect("the step is told");
    assert!(!all_equal(deleted), "{text}");
    assert!(states(lines[lines.len() - 1])[0] != states(lines[lines.len() - 1])[1], "n4 stays behind: {text}");
    assert!(lines.iter().any(|line| line.contains("n3    kill") && states(line)[1] == "·"), "{text}");
    assert_eq!(text, timeline(&history_of(PARTITION_PLAN), DetailLevel::Usual));
}

/// Node records and wrapping keys are part of the state, although no step of a plan names them.
#[test]
fn state_letters_are_equal_exactly_when_the_nodes_have_converged() {
    for step in ["rotate-key = true", "set-wrapping-key = \"k\"", "define-scope = \"read\""] {
        let converged = "[[expect]]\nwithin = \"20s\"\nconverged = true\n";
        let plan = format!(
            "story = \"s\"\nnodes = 2\n[[step]]\nat = \"2s\"\ndo = {{ partition = [[\"n1\"], [\"n2\"]], for = \"1s\" }}\n\
             [[step]]\non = \"n1\"\ndo = {{ {step} }}\n{converged}"
        );
        let history = history_of(&plan);
        let met = history.entries.iter().position(|entry| matches!(entry.kind, HistoryEvent::Expected { .. }));
        let (before, after) = history.entries.split_at(met.expect("the nodes converge"));
        let is_equal = |entry: &Entry| entry.states[0] == entry.states[1];
        assert!(is_equal(&after[0]), "{step}");
        // The expectation is checked every 5 ms.
        let last_unmet = before.iter().rfind(|entry| entry.at_ms + 5 < after[0].at_ms).expect("it takes time");
        assert!(!is_equal(last_unmet), "{step}: {}", timeline(&history, DetailLevel::All));
    }
}

#[test]
fn the_timeline_contains_no_random_ids() {
    for seed in 0..sample_or_full(2, 8) {
        let history = core_mode::run_with_history(&generate(seed)).history.expect("the history was asked for");
        let text = timeline(&history, DetailLevel::All);
        let random =
            |word: &&str| word.len() >= 16 && word.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        let word = text.split(|c: char| c.is_whitespace() || ":\"/()[]".contains(c)).find(random);
        assert_eq!(word, None, "seed {seed}");
    }
}

#[test]
fn failure_explanation_names_the_cause() {
    let sentences = explain_failure(&history_of(PARTITION_PLAN));
    let text: Vec<&str> = sentences.iter().map(|sentence| sentence.text.as_str()).collect();
    let position_of = |words: &str| text.iter().position(|line| line.contains(words));
    let split = position_of("partition n1 n2 n3 | n4").unwrap_or_else(|| panic!("{text:#?}"));
    let deleted = position_of("n1: delete client shop").unwrap_or_else(|| panic!("{text:#?}"));
    let never = position_of("n4 never receives “delete client shop” from n1").unwrap_or_else(|| panic!("{text:#?}"));
    assert!(split < deleted && deleted < never, "{text:#?}");
    assert!(text[never].contains("dropped by a partition"), "{text:#?}");
    assert!(text.last().is_some_and(|line| line.contains("FAILS expectation")), "{text:#?}");
    assert!(text.len() <= 20);
}

const RESTARTS_PLAN: &str = r#"
story = "During a partition, n1 restarts so often that its version vector no longer lists its first incarnations."
nodes = 2
start = "converged"
gossip = { interval = "200ms", heartbeat = "1s", thresholds.incarnations = 2 }
[[step]]
at = "1s"
do = { partition = [["n1"], ["n2"]], for = "60s" }
"#;

#[test]
fn changes_of_closed_incarnations_are_recorded_when_they_replicate() {
    let mut plan = RESTARTS_PLAN.to_owned();
    for second in 10..30 {
        plan += &format!("[[step]]\nat = '{second}s'\non = 'n1'\ndo = {{ kill = true, for = '100ms' }}\n");
        plan += &format!("[[step]]\nat = '{second}500ms'\non = 'n1'\ndo = {{ create-client = 'shop{second}' }}\n");
    }
    let history = history_of(&plan);

    for second in 10..30 {
        let change = history.items.iter().find(|item| item.what.contains(&format!("shop{second}"))).unwrap();
        let receipt = change.spread.iter().find(|event| event.node == 1 && event.held);
        assert!(receipt.is_some_and(|event| event.at_ms > 29_500), "{}: {:?}", change.what, change.spread);
    }
}

/// The causes of the entry that has these words at this node, as text.
fn causes_of(history: &History, node: usize, words: &str) -> Vec<String> {
    let is_it = |entry: &Entry| entry.node == Some(node) && describe::entry(history, entry).starts_with(words);
    let index = history.entries.iter().rposition(is_it).unwrap_or_else(|| panic!("{words:?} never happened"));
    let causes = Tracer::new(history).causes(index).entries;
    let position_of = causes.iter().map(|cause| &history.entries[*cause]);
    position_of
        .map(|entry| format!("{} {}", history.node(entry.node.unwrap_or(node)), describe::entry(history, entry)))
        .collect()
}

#[test]
fn causes_lead_back_to_the_steps_of_the_plan_and_no_further() {
    let history = history_of(PARTITION_PLAN);
    // The step, and the change that was made durable with it, have the same words.
    let deletions = causes_of(&history, 1, "merge 4 changes from n1: client shop");
    let is_deletion = |cause: &String| cause.starts_with("n1 delete client shop");
    assert!(deletions.len() == 2 && deletions.iter().all(is_deletion), "{deletions:?}");
    assert_eq!(causes_of(&history, 2, "up"), ["n3 kill for 300ms", "n3 down"]);
    let index =
        history.entries.iter().rposition(|entry| matches!(entry.kind, HistoryEvent::RoundFailed { with: 3, .. }));
    let causes = Tracer::new(&history).causes(index.expect("n4 did not answer"));
    let is_cut = |cause: &usize| matches!(history.entries[*cause].kind, HistoryEvent::Cut { .. });
    assert!(causes.entries.iter().any(is_cut) && causes.messages.len() == 1, "{causes:?}");
}

#[test]
fn an_entry_has_few_causes_and_all_are_earlier() {
    for seed in 0..sample_or_full(2, 8) {
        let history = core_mode::run_with_history(&generate(seed)).history.expect("it was asked for");
        let tracer = Tracer::new(&history);
        let counts = (0..history.entries.len()).map(|index| {
            let causes = tracer.causes(index);
            assert!(causes.entries.iter().all(|cause| *cause < index), "seed {seed}, entry {index}: {causes:?}");
            causes.entries.len()
        });
        let counts: Vec<usize> = counts.collect();
        let (most, all) = (counts.iter().max().expect("something happened"), counts.iter().sum::<usize>());
        assert!(*most <= 60 && all <= 5 * counts.len(), "seed {seed}: {most} at most, {all} of {}", counts.len());
    }
}

#[test]
fn messages_are_recorded_with_their_outcome() {
    let history = history_of(PARTITION_PLAN);
    let cut = history.messages.iter().filter(|message| message.fate == DeliveryOutcome::Lost(LossReason::Cut));
    assert!(cut.clone().count() > 0);
    assert!(cut.clone().all(|message| message.from == 3 || message.to == 3), "only n4 is cut off");
    for message in &history.messages {
        if let Some(at_ms) = message.fate.arrived_ms() {
            assert!(at_ms >= message.sent_ms);
        }
    }
    assert!(history.entries.windows(2).all(|pair| pair[0].at_ms <= pair[1].at_ms));
    assert!(history.entries.iter().any(|entry| matches!(entry.kind, HistoryEvent::Merged { .. })));
}

#[test]
fn the_page_needs_no_other_files() {
    let history = history_of(PARTITION_PLAN);
    let position_of = explain_failure(&history);
    let faults = ["calm </script>".to_owned()];
    let (title, about, replay) = ("A <split>", "More of it.", "replay");
    let text = render_page(&Page { title, about, replay, weather: &faults, history: &history, story: &position_of });
    for outside in ["src=", "href=", "url(", "import ", "fetch("] {
        assert!(!text.contains(outside), "{outside}");
    }
    assert_eq!(text.matches("</script>").count(), 2, "nothing in the data ends the script");
    assert!(text.contains("A &lt;split&gt;"));
}

#[test]
fn explain_finds_when_a_failure_became_certain() {
    let plan = Plan::parse("split.toml", PARTITION_PLAN).expect("the plan is sound");
    let explained = explain(&SimulationMode::Core.with_mutant(None), &plan, ExplainBudget { points: 4, salts: 2 })
        .expect("the plan fails");
    assert_eq!(explained.open_ms, None, "the plan alone brings it about");
    assert_eq!(explained.points.len(), 2, "the points between two equal results are skipped");
    let lucky = |seed: u64| {
        let plan = Plan { seed, ..Plan::parse("luck.toml", LOSSY_PLAN).expect("the plan is sound") };
        explain(&SimulationMode::Core.with_mutant(None), &plan, ExplainBudget { points: 4, salts: 6 })
    };
    let explained = (0..40).find_map(lucky).expect("some seed has bad luck");
    let open_ms = explained.open_ms.expect("other draws help at the beginning");
    let certain_ms = explained.certain_ms.unwrap_or(explained.failure.at_ms);
    assert!(open_ms < certain_ms && certain_ms <= explained.failure.at_ms, "{explained:?}");
}

/// Two nodes with names that do not match their positions, as in a plan from which other nodes were removed.
const RENAMED_NODES_PLAN: &str = r#"
story = "Clients come and go at two nodes, and tokens are revoked."
nodes = ["n3", "n7"]
[[step]]
at = "1s"
on = "n7"
do = { create-client = "shop", auth = "client_secret_post" }
[[step]]
at = "1500ms"
on = "n3"
do = { token = "t1", client = "shop" }
[[step]]
at = "2s"
on = "n7"
do = { edit-client = "shop", name = "Shop 2" }
[[step]]
at = "2500ms"
on = "n3"
do = { revoke = "t1" }
[[step]]
at = "3s"
on = "n7"
do = { delete-client = "shop" }
"#;

#[test]
fn a_failure_uses_the_names_of_the_plan() {
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("renamed.toml");
    std::fs::write(&file, RENAMED_NODES_PLAN).expect("the disk has room");
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.arg("replay").arg(&file).args(["--bug", "send-before-durable"]).output();
    let position_of = String::from_utf8(output.expect("the command runs").stdout).expect("the output is text");
    let failure = position_of.lines().last().expect("the output has lines");
    let (when, what) = failure.split_once(" s on ").expect("the check fails at a node");
    assert!(when.starts_with("FAIL "), "{failure}");
    assert!(what.starts_with("n3: ") || what.starts_with("n7: "), "{failure}");
    assert!(what.contains(" from n3") || what.contains(" from n7"), "{failure}");
    assert!(!what.contains("([") && what.split([' ', ':', ',', '.']).all(|word| word.len() < 20), "{failure}");
}

/// The sentences that report the failure of a plan.
fn failure_report(plan: &str) -> String {
    let history = history_of(&format!("story = 'The last expectation is false.'\nnodes = 2\n{plan}"));
    let failure = describe::entry(&history, history.failure().expect("the plan fails"));
    explain_failure(&history).iter().fold(failure, |text, sentence| format!("{text}\n{}", sentence.text))
}

#[test]
fn a_superseded_revocation_counts_as_received() {
    let report = failure_report(
        r#"step = [
            { at = "3s", on = "n1", do = { login = "alice", password = "alice123", as = "of user alice" } },
            { at = "4s", do = { partition = [["n1"], ["n2"]], for = "1s" } },
            { on = "n1", do = { end-sessions = "alice" } },
            { on = "n1", do = { end-sessions = "alice" } },
            { do = { wait = "10s" } },
        ]
        expect = [{ converged = true }, { on = "n2", session = { id = "of user alice", is = "alive" } }]"#,
    );
    assert!(report.contains("n1 replicates") && !report.contains("never receive"), "{report}");
}

#[test]
fn a_change_is_attributed_to_the_peer_whose_message_was_merged() {
    let mut attributed = 0;
    for seed in 0..sample_or_full(2, 6) {
        let history = core_mode::run_with_history(&generate(seed)).history.expect("the history was requested");
        for holding in history.items.iter().filter(|item| !item.is_record).flat_map(|item| &item.spread) {
            let Some(sender) = holding.message.map(|message| history.messages[message].from) else { continue };
            let entries = history.entries[holding.after..].iter().take_while(|entry| entry.at_ms == holding.at_ms);
            let mut own = entries.filter(|entry| entry.node == Some(holding.node));
            let is_merged =
                own.any(|entry| matches!(entry.kind, HistoryEvent::Merged { from, .. } if from == sender));
            assert!(is_merged, "seed {seed}: {holding:?}");
            attributed += 1;
        }
    }
    assert!(attributed > 100, "{attributed}");
}

#[test]
fn a_cell_id_is_not_replaced_in_ordinary_words() {
    for name in ["gallery", "all"] {
        let report = failure_report(&format!(
            r#"step = [
                {{ at = "3s", on = "n1", do = {{ end-everything = true }} }},
                {{ on = "n1", do = {{ create-client = "{name}" }} }},
            ]
            expect = [{{ on = "n1", client = {{ id = "{name}", is = "gone" }} }}]"#
        ));
        assert!(report.contains(&format!("client {name} to be gone")), "{report}");
    }
}

#[test]
fn a_divergence_names_the_differing_objects() {
    let report = failure_report(
        r#"step = [
            { at = "3s", do = { partition = [["n1"], ["n2"]] } },
            { on = "n1", do = { create-client = "shop" } },
            { on = "n1", do = { end-sessions = "alice" } },
        ]
        expect = [{ converged = true }]"#,
    );
    assert!(
        report.contains("differ in the profile of client shop, the expiring entry for a revocation notice"),
        "{report}"
    );
}

#[test]
fn the_timeline_explains_time_skips_bridges_and_excluded_nodes() {
    let history = history_of(
        r#"story = "s"
        nodes = 3
        heals = ["n1", "n2"]
        step = [
            { at = "3s", do = { skip-time = "18d", running = true } },
            { at = "130s", do = { partition = [["n1", "n2"], ["n2", "n3"]], for = "1s" } },
            { do = { wait = "2s" } },
        ]"#,
    );
    let text = timeline(&history, DetailLevel::Usual);
    for expected in ["simulated as 3 restarts", "n2 reaches both", "n3    excluded", "converged (excluding n3)"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    assert_eq!(
        ["time skip", "  down", "  up", "n3    ready"].map(|row| text.matches(row).count()),
        [1, 0, 0, 1],
        "{text}"
    );
    assert_eq!(timeline(&history, DetailLevel::All).matches("  down").count(), 9);
}

#[test]
fn only_the_full_timeline_shows_routine_key_exchange() {
    let history = history_of(include_str!("../../scenarios/split-and-heal.toml"));
    assert!(!timeline(&history, DetailLevel::Usual).contains("is fetched"));
    assert!(timeline(&history, DetailLevel::All).contains("is fetched"));
}
