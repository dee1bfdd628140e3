//! Tests the data of the HTML debugger with a world that has one node, one disk write and one crash: the search for a
//! passing branch, its bound, and the escaping of recorded text. `node/e2e/debugger` tests the page in a browser.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};
use symbolon_engine::cluster::Schedule;
use symbolon_engine::history::{HistoryEvent, HistoryWriter, RunDetails, WriteOutcome};
use symbolon_engine::shrink::ShrinkLimits;
use symbolon_engine::{Bug, Failure, Inspection, Plan, Reseed, RunMode, Verdict, World, debugger};

const CRASH_MS: u64 = 700;
const HOSTILE_HTML: &str = "</script><!--<script>{{data}}{{script}}{{style}}";
const PLAN: &str = r#"
nodes = ["n1"]
until = "2s"

[[step]]
at = "100ms"
on = "n1"
do = { call = 1 }

[[step]]
at = "700ms"
on = "n1"
do = { crash = "10ms" }

[[step]]
at = "800ms"
on = "n1"
do = { call = 2 }
"#;

/// The conditions under which a run passes.
#[derive(Clone, Copy, PartialEq)]
enum PassCondition {
    /// Without the crash, or if the crash draws salt 2.
    WithLuck,
    WithoutTheCrash,
    Never,
    Always,
}

#[derive(Clone)]
struct OneWriteWorld {
    passes: PassCondition,
    records_reseeded_runs: bool,
    shrink_limits: ShrinkLimits,
    runs: Arc<AtomicUsize>,
}

impl OneWriteWorld {
    fn new(passes: PassCondition) -> OneWriteWorld {
        OneWriteWorld {
            passes,
            records_reseeded_runs: true,
            shrink_limits: ShrinkLimits::QUICK,
            runs: Arc::default(),
        }
    }

    fn run_plan(&self, plan: &Schedule<u64>, reseed: Option<Reseed>) -> Inspection {
        let crashes = plan.steps.iter().any(|step| step.at.ms() == CRASH_MS);
        let passes = match self.passes {
            PassCondition::WithLuck => !crashes || reseed.is_some_and(|one| one.at_ms <= CRASH_MS && one.salt == 2),
            PassCondition::WithoutTheCrash => !crashes,
            other => other == PassCondition::Always,
        };
        let (mut scribe, mut details) = (HistoryWriter::new(plan.nodes.clone()), RunDetails::default());
        details.set_state(0, scribe.moment(), vec![(HOSTILE_HTML.into(), HOSTILE_HTML.into())]);
        scribe.record(Some(0), HistoryEvent::Up { kept: true }, Vec::new());
        let write = details.begin_write(0, scribe.moment(), "vote".into());
        scribe.now_ms = CRASH_MS;
        details.end_write(write, scribe.moment(), if passes { WriteOutcome::Durable } else { WriteOutcome::Lost });
        // The history has no entry for the failure, like one that has reached its size limit.
        let failure =
            (!passes).then(|| Failure { check: "vote", at_ms: 1000, node: Some(0), what: HOSTILE_HTML.into() });
        let history = (reseed.is_none() || self.records_reseeded_runs).then(|| Box::new(scribe.history));
        Inspection::new(Verdict { failure, history, ..Verdict::default() }, details)
    }

    fn page(&self) -> String {
        let plan = self.draw(0);
        debugger::render_page(self, &plan, &self.inspect(&plan, None), HOSTILE_HTML)
    }
}

impl World for OneWriteWorld {
    type Plan = Schedule<u64>;

    fn program(&self) -> &str {
        "one-write"
    }

    fn name(&self) -> &str {
        "one-write"
    }

    fn bugs(&self) -> Vec<Bug> {
        Vec::new()
    }

    fn bug(&self) -> Option<&str> {
        None
    }

    fn with_bug(&self, _: Option<&str>) -> Option<OneWriteWorld> {
        None
    }

    fn bound(&self) -> ShrinkLimits {
        self.shrink_limits
    }

    fn draw(&self, _: u64) -> Schedule<u64> {
        Schedule::read("plan.toml", &format!("story = {HOSTILE_HTML:?}{PLAN}")).expect("the plan is valid")
    }

    fn run(&self, plan: &Schedule<u64>, mode: RunMode) -> Verdict {
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.run_plan(plan, if let RunMode::Reseeded(reseed) = mode { Some(reseed) } else { None }).verdict
    }

    fn inspect(&self, plan: &Schedule<u64>, reseed: Option<Reseed>) -> Inspection {
        self.run_plan(plan, reseed)
    }
}

fn data(page: &str) -> Value {
    let (_, rest) = page.split_once(r#"type="application/json">"#).expect("the page has data");
    serde_json::from_str(rest.split_once("</script>").expect("the element ends").0).expect("the data is JSON")
}

/// The outcome of the write in each run of the page.
fn outcomes(data: &Value) -> Value {
    data["runs"].as_array().expect("a list").iter().map(|run| run["writes"][0][2].clone()).collect()
}

#[test]
fn the_branch_starts_at_the_last_moment_from_which_a_draw_passes() {
    let data = data(&OneWriteWorld::new(PassCondition::WithLuck).page());
    assert_eq!(outcomes(&data), json!(["lost", "durable"]));
    assert!(data["comparison"]["summary"].as_str().is_some_and(|text| text.contains("0.700 s")), "{data}");
    assert_eq!(data["comparison"]["deleted"], "");
}

#[test]
fn a_step_is_deleted_if_no_reseeded_run_passes_or_can_be_recorded() {
    let unrecorded = OneWriteWorld { records_reseeded_runs: false, ..OneWriteWorld::new(PassCondition::WithLuck) };
    for world in [OneWriteWorld::new(PassCondition::WithoutTheCrash), unrecorded] {
        let data = data(&world.page());
        assert_eq!(outcomes(&data), json!(["lost", "durable"]));
        let deleted = data["comparison"]["deleted"].as_str().expect("text");
        assert!(deleted.contains("700ms") && deleted.contains("crash") && !deleted.contains("call"), "{deleted}");
    }
}

#[test]
fn the_search_respects_its_bound_and_reports_that_there_is_no_branch() {
    let few_runs = ShrinkLimits { runs: 20, ..ShrinkLimits::QUICK };
    let no_events = ShrinkLimits { events: 0, ..ShrinkLimits::QUICK };
    for (bound, runs) in [(ShrinkLimits::QUICK, 8 + 3), (few_runs, 5), (no_events, 0)] {
        let world = OneWriteWorld { shrink_limits: bound, ..OneWriteWorld::new(PassCondition::Never) };
        let data = data(&world.page());
        assert_eq!((outcomes(&data), world.runs.load(Ordering::Relaxed)), (json!(["lost"]), runs));
        assert!(data["comparison"].is_object() && data["failure"]["check"] == "vote", "{data}");
    }
}

#[test]
fn a_passing_run_is_not_compared() {
    let world = OneWriteWorld::new(PassCondition::Always);
    let data = data(&world.page());
    assert_eq!((&data["comparison"], &data["failure"]), (&Value::Null, &Value::Null));
    assert_eq!(world.runs.load(Ordering::Relaxed), 0);
}

#[test]
fn recorded_text_cannot_change_the_markup() {
    let page = OneWriteWorld::new(PassCondition::WithLuck).page();
    assert_eq!(["<script", "</script", "<!--"].map(|markup| page.matches(markup).count()), [2, 2, 0]);
    assert!(page.contains("<title>&lt;/script&gt;&lt;!--&lt;script&gt;{{data}}{{script}}{{style}}</title>"));
    let data = data(&page);
    for text in [&data["title"], &data["replay"], &data["failure"]["what"], &data["texts"][0]] {
        assert_eq!(text, HOSTILE_HTML);
    }
}

#[test]
fn the_data_is_ascii_and_preserves_other_characters() {
    let (world, text) = (OneWriteWorld::new(PassCondition::Always), "é → \\𝄞");
    let plan = world.draw(0);
    let page = debugger::render_page(&world, &plan, &world.inspect(&plan, None), text);
    assert!(page.contains(r"\u00e9 \u2192 \\\ud834\udd1e"));
    assert_eq!(data(&page)["replay"], text);
}

#[test]
fn a_branch_omits_only_the_rows_that_it_shares_with_the_failing_run() {
    let data = data(&OneWriteWorld::new(PassCondition::WithLuck).page());
    let (failing, branch) = (&data["runs"][0], &data["runs"][1]);
    let events = failing["events"].as_array().expect("a list").len();
    assert_eq!(branch["shared"], json!({ "events": events, "messages": 0, "writes": 0, "changes": 1 }));
    assert_eq!((&branch["events"], &branch["changes"]), (&json!([]), &json!([])));
}
