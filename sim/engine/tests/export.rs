//! Tests the export of client histories: the order of operations, both formats, and the command `history`.

mod output;

use std::fs;
use std::path::Path;

use clap::Parser;
use serde_json::{Value, json};
use symbolon_engine::cli::{CommandStatus, ExportHistory, UsageError};
use symbolon_engine::cluster::Schedule;
use symbolon_engine::history::{Format, HistoryPosition, ReturnBeforeCall, RunDetails, export};
use symbolon_engine::{Bug, Failure, Inspection, KeyedRng, Plan as _, Reseed, RunMode, Verdict, World};

fn position(at_ms: u64, entries: usize, messages: usize) -> HistoryPosition {
    HistoryPosition { at_ms, entries, messages }
}

fn record(
    details: &mut RunDetails,
    input: Value,
    called: HistoryPosition,
    returned: Option<(HistoryPosition, Value)>,
) {
    let operation = details.begin_operation(0, called, input);
    returned.into_iter().for_each(|(at, output)| details.end_operation(operation, at, output));
}

fn exported(details: &RunDetails, format: Format) -> String {
    export(&details.operations, &["n1".into()], format).expect("the operations are valid")
}

/// An operation as a checker sees it.
#[derive(Debug)]
struct Interval {
    client: u64,
    call: u64,
    end: u64,
}

/// Reads a history in which each operation's argument is its index.
fn intervals(details: &RunDetails, format: Format) -> Vec<Interval> {
    let text = exported(details, format);
    let mut intervals: Vec<_> = details.operations.iter().map(|_| Interval { client: 0, call: 0, end: 0 }).collect();
    if format == Format::Porcupine {
        for operation in serde_json::from_str::<Vec<Value>>(&text).expect("the history is JSON") {
            let field = |path| operation.pointer(path).and_then(Value::as_u64).expect("the field is a number");
            intervals[field("/input/write") as usize] =
                Interval { client: field("/clientId"), call: field("/call"), end: field("/return") };
        }
        return intervals;
    }
    for line in text.lines() {
        let field = |key| -> u64 {
            let mut fields = line.trim_start_matches('{').split(", ");
            fields.find_map(|field| field.strip_prefix(key)?.parse().ok()).expect("the field is a number")
        };
        let interval = &mut intervals[field(":value ") as usize];
        if line.contains(":invoke") {
            (interval.client, interval.call) = (field(":process "), field(":index "));
        } else {
            assert_eq!(interval.client, field(":process "), "{text}");
            interval.end = field(":index ");
        }
    }
    intervals
}

#[test]
fn both_formats_keep_exactly_the_real_time_order_and_no_client_has_two_open_operations() {
    // There are few distinct moments, so many are equal or share a millisecond.
    let moment =
        |rng: KeyedRng| position(rng.at(0).below(3), rng.at(1).below(2) as usize, rng.at(2).below(2) as usize);
    for seed in 0..50 {
        let mut details = RunDetails::default();
        for index in 0..12 {
            let rng = KeyedRng::new(seed, index);
            let (one, other) = (moment(rng.at(0)), moment(rng.at(1)));
            let returned = (rng.at(2).below(4) > 0).then_some((one.max(other), Value::Null));
            record(&mut details, json!({ "write": index }), one.min(other), returned);
        }
        for format in [Format::Porcupine, Format::Jepsen] {
            let all: Vec<_> = details.operations.iter().zip(intervals(&details, format)).collect();
            for (index, (operation, first)) in all.iter().enumerate() {
                assert!(first.call <= first.end, "seed {seed}, {format:?}: {first:?}");
                for (other, second) in all.iter().take(index).chain(all.iter().skip(index + 1)) {
                    let precedes = operation.returned.as_ref().is_some_and(|(at, _)| *at < other.called);
                    assert_eq!(
                        first.end < second.call,
                        precedes,
                        "seed {seed}, {format:?}: {operation:?}, {other:?}"
                    );
                    let overlaps = first.call <= second.end && second.call <= first.end;
                    assert!(!overlaps || first.client != second.client, "seed {seed}, {format:?}: {first:?}");
                }
            }
        }
    }
}

#[test]
fn a_missing_response_differs_from_null_and_its_client_is_not_reused() {
    let mut details = RunDetails::default();
    record(&mut details, json!({ "write": u64::MAX }), position(1, 0, 0), None);
    record(&mut details, json!("read"), position(2, 1, 0), Some((position(5, 1, 2), Value::Null)));
    record(&mut details, json!("read"), position(5, 2, 2), Some((position(5, 3, 2), json!(u64::MAX))));
    let porcupine = r#"[
{"clientId":0,"call":0,"return":5,"input":{"write":18446744073709551615},"output":null,"metadata":{"node":"n1","callMs":1,"returnMs":null}},
{"clientId":1,"call":1,"return":2,"input":"read","output":{"ok":null},"metadata":{"node":"n1","callMs":2,"returnMs":5}},
{"clientId":1,"call":3,"return":4,"input":"read","output":{"ok":18446744073709551615},"metadata":{"node":"n1","callMs":5,"returnMs":5}}
]
"#;
    assert_eq!(exported(&details, Format::Porcupine), porcupine);
    let jepsen = r#"{:index 0, :time 1000000, :type :invoke, :process 0, :f :write, :value 18446744073709551615N, :node "n1"}
{:index 1, :time 2000000, :type :invoke, :process 1, :f :read, :value nil, :node "n1"}
{:index 2, :time 5000000, :type :ok, :process 1, :f :read, :value nil, :node "n1"}
{:index 3, :time 5000000, :type :invoke, :process 1, :f :read, :value nil, :node "n1"}
{:index 4, :time 5000000, :type :ok, :process 1, :f :read, :value 18446744073709551615N, :node "n1"}
{:index 5, :time 5000000, :type :info, :process 0, :f :write, :value 18446744073709551615N, :node "n1"}
"#;
    assert_eq!(exported(&details, Format::Jepsen), jepsen);
}

#[test]
fn jepsen_completions_have_the_function_and_value_that_models_expect() {
    let cases = [
        (json!({ "cas": [1, 2] }), json!(null), ":cas, :value [1 2]"),
        (json!({ "append": 7 }), json!([3, 7]), ":append, :value [7 [3 7]]"),
        (json!({ "txn": [["r", "x", null]] }), json!([["r", "x", ["a"]]]), r#":txn, :value [[:r "x" ["a"]]]"#),
        (json!({ "a": 1, "b": true }), json!(null), ":call, :value {:a 1, :b true}"),
        (json!(5), json!(false), ":call, :value [5 false]"),
        (json!("sign in"), json!({ "": 0, "1": 1, "a/b": 2 }), r#""sign in", :value {"" 0, "1" 1, "a/b" 2}"#),
        (json!("read"), json!([i64::MIN, i64::MAX]), ":read, :value [-9223372036854775808 9223372036854775807]"),
        (json!("read"), json!([1_u64 << 63, 1.0, -2.5e-9]), ":read, :value [9223372036854775808N 1.0 -2.5e-9]"),
        (json!("read"), json!("\"\\\n\r\t\u{8}/é😀"), r#":read, :value "\"\\\n\r\t\u0008/\u00e9\ud83d\ude00""#),
    ];
    for (input, output, expected) in cases {
        let mut details = RunDetails::default();
        record(&mut details, input, position(0, 0, 0), Some((position(0, 0, 0), output)));
        let text = exported(&details, Format::Jepsen);
        assert!(text.ends_with(&format!(":type :ok, :process 0, :f {expected}, :node \"n1\"}}\n")), "{text}");
    }
}

#[test]
fn a_response_before_its_request_is_an_error() {
    let mut details = RunDetails::default();
    record(&mut details, json!("read"), position(1, 0, 0), None);
    record(&mut details, json!("read"), position(1, 1, 0), Some((position(1, 0, 0), Value::Null)));
    assert_eq!(export(&details.operations, &[], Format::Porcupine), Err(ReturnBeforeCall(1)));
}

/// Records one operation, which writes the seed. Seed 2 fails, seed 4 panics, and seeds from 100 have no operations.
#[derive(Clone)]
struct Recorder;

impl World for Recorder {
    type Plan = Schedule<u8>;

    fn program(&self) -> &str {
        "recorder"
    }

    fn name(&self) -> &str {
        "recorder"
    }

    fn bugs(&self) -> Vec<Bug> {
        Vec::new()
    }

    fn bug(&self) -> Option<&str> {
        None
    }

    fn with_bug(&self, _: Option<&str>) -> Option<Recorder> {
        Some(Recorder)
    }

    fn draw(&self, seed: u64) -> Schedule<u8> {
        Schedule::read("", &format!("seed = {seed}\nnodes = [\"n1\"]\nuntil = \"1s\"")).expect("the plan is valid")
    }

    fn run(&self, plan: &Schedule<u8>, _: RunMode) -> Verdict {
        assert_ne!(plan.seed, 4);
        let failure = [2, 99_999].contains(&plan.seed).then(|| Failure {
            check: "check",
            at_ms: 1,
            node: None,
            what: String::new(),
        });
        Verdict { failure, ..Verdict::default() }
    }

    fn inspect(&self, plan: &Schedule<u8>, _: Option<Reseed>) -> Inspection {
        let mut details = RunDetails::default();
        if plan.seed < 100 {
            record(&mut details, json!({ "write": plan.seed }), position(0, 0, 0), None);
        }
        Inspection::new(self.run(plan, RunMode::WithHistory), details)
    }
}

#[derive(Parser)]
struct Command {
    #[command(flatten)]
    history: ExportHistory,
}

/// Runs the command with `--out`, and returns its exit code.
fn history(arguments: &str, out: &Path) -> u8 {
    let out = ["--out", out.to_str().expect("the path is UTF-8")];
    let Ok(command) = Command::try_parse_from(["history"].into_iter().chain(arguments.split_whitespace()).chain(out))
    else {
        return 2;
    };
    match command.history.run(&Recorder) {
        Ok(CommandStatus::Well) => 0,
        Err(error) if error.is::<UsageError>() => 2,
        _ => 1,
    }
}

#[test]
fn a_run_without_operations_reports_its_failure() {
    for (seed, has_failed) in [("100", false), ("99999", true)] {
        let error = Command::parse_from(["history", seed]).history.run(&Recorder).err().expect("there is no history");
        assert_eq!(error.to_string().contains("FAIL check"), has_failed, "{error}");
    }
}

#[test]
fn the_command_exports_passed_and_failed_runs_and_rejects_runs_without_operations() {
    output::capture(|| {
        let cases: [(&str, &str, u8, &[(&str, &str)]); 14] = [
            ("1", "h", 0, &[("h", r#"{"write":1}"#)]),
            ("2", "h", 1, &[("h", r#"{"write":2}"#)]),
            ("2 --seed 3", "h.edn", 0, &[("h.edn", ":value 3")]),
            ("1 --format porcupine", "h.edn", 0, &[("h.edn", r#"{"write":1}"#)]),
            ("--seeds 2..4", ".", 1, &[("2.json", r#"{"write":2}"#), ("3.json", r#"{"write":3}"#)]),
            ("2 --seeds 0..2 --format jepsen", ".", 0, &[("0.edn", ":value 0"), ("1.edn", ":value 1")]),
            ("--seeds 4..6", ".", 1, &[("5.json", r#"{"write":5}"#)]),
            ("--seeds 99..101", ".", 0, &[("99.json", r#"{"write":99}"#), ("100.json", "[\n]")]),
            ("4", "h", 1, &[]),
            ("1", "missing/h", 1, &[]),
            ("100", "h", 2, &[]),
            ("--seeds 100..1000000000", "new", 2, &[]),
            ("--seeds 0..1 --seed 1", ".", 2, &[]),
            ("", "h", 2, &[]),
        ];
        for (arguments, out, code, files) in cases {
            let directory = tempfile::tempdir().unwrap();
            assert_eq!(history(arguments, &directory.path().join(out)), code, "{arguments}");
            assert_eq!(fs::read_dir(&directory).unwrap().count(), files.len(), "{arguments}");
            for (file, part) in files {
                let text = fs::read_to_string(directory.path().join(file)).unwrap();
                assert!(text.contains(part), "{arguments}: {text}");
            }
        }
    });
}
