//! A crash and a pause of real nodes appear in their recordings, and in the run of the scenario made from them.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;
use symbolon_sim::history::recorded::{Incident, Recording, Window};
use symbolon_sim::history::{History, HistoryEvent};
use symbolon_sim::modes::live::{Cluster, ClusterLayout};
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{Plan, StepAction};
use tokio::time::sleep;

use crate::common;

/// How far the recorded start and length of an outage may be from the time measured by the test.
const TOLERANCE_MS: u64 = 1000;
const OUTAGE: Duration = Duration::from_millis(2500);

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Outage {
    pub node: usize,
    pub is_pause: bool,
    pub from_ms: u64,
    pub length_ms: u64,
}

/// The pauses, and the periods between a node's going down and its next start, in the order of their end.
pub fn outages(history: &History) -> Vec<Outage> {
    let (mut found, mut since) = (Vec::new(), vec![None; history.nodes.len()]);
    for entry in &history.entries {
        let Some(node) = entry.node else { continue };
        match entry.kind {
            HistoryEvent::Up { .. } | HistoryEvent::Resumed => {
                found.extend(since[node].take().map(|from_ms| Outage {
                    node,
                    is_pause: entry.kind == HistoryEvent::Resumed,
                    from_ms,
                    length_ms: entry.at_ms - from_ms,
                }))
            }
            HistoryEvent::Paused | HistoryEvent::Down => since[node] = Some(entry.at_ms),
            HistoryEvent::Noted { .. } if entry.states[node].is_none() => since[node] = Some(entry.at_ms),
            _ => {}
        }
    }
    found
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set").as_millis() as u64
}

/// Kills n3 and pauses n2. Returns the outages with Unix times.
async fn crash_and_pause(cluster: &mut Cluster) -> [Outage; 2] {
    cluster.start().await.expect("the nodes start");
    let admins = cluster.bootstrap().await.expect("the nodes join");
    common::await_converged(cluster, &admins).await;
    let [first, second, third] = cluster.nodes() else { panic!("three nodes") };
    // A crash is dated by the node's last line, which this change makes recent.
    third.api.put(&admins[2], "scopes", "payroll", &json!({})).await.expect("the scope is defined");
    sleep(Duration::from_millis(100)).await;
    third.kill().await.expect("the node runs");
    let from_ms = now_ms();
    sleep(OUTAGE).await;
    cluster.restart(2).await.expect("the node starts");
    let crash = Outage { node: 2, is_pause: false, from_ms, length_ms: now_ms() - from_ms };

    second.pause().await.expect("the node runs");
    let from_ms = now_ms();
    first.api.add_user(&admins[0], "margarethe", None, false).await.expect("the user is added");
    sleep(OUTAGE).await;
    second.resume().await.expect("the node runs");
    let pause = Outage { node: 1, is_pause: true, from_ms, length_ms: now_ms() - from_ms };
    sleep(Duration::from_millis(500)).await;
    cluster.stop_all().await.expect("the nodes stop");
    [crash, pause]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_and_a_pause_of_real_nodes_become_the_same_outages_in_a_scenario() {
    let names = ["oslo", "lima", "kyiv"].map(String::from).to_vec();
    let mut cluster = Cluster::create_files(&ClusterLayout { names: names.clone(), ..ClusterLayout::with_nodes(3) })
        .await
        .expect("files");
    let files: Vec<PathBuf> = names.iter().map(|node| cluster.dir().join(format!("{node}.record"))).collect();
    for node in &names {
        let config = cluster.dir().join(format!("{node}.toml"));
        let mut config = OpenOptions::new().append(true).open(config).expect("the file exists");
        writeln!(config, "\n[record]\nfile = \"{node}.record\"").expect("the file is writable");
    }
    let done = crash_and_pause(&mut cluster).await;

    let recordings = Recording::read_all(&files).expect("the files are recordings");
    let incident = Incident::from_recordings(&recordings);
    let history = incident.history(Window::default());
    let (recorded, since_ms) = (outages(&history), history.since_ms.expect("recordings have a wall clock"));
    for done in done {
        // An overloaded machine can add pauses, which are real too.
        let is_same = |one: &Outage| {
            (one.node, one.is_pause) == (done.node, done.is_pause)
                && (since_ms + one.from_ms).abs_diff(done.from_ms) <= TOLERANCE_MS
                && one.length_ms.abs_diff(done.length_ms) <= 2 * TOLERANCE_MS
        };
        assert!(recorded.iter().any(is_same), "{done:?} is not in {recorded:?}, which starts at {since_ms}");
    }
    let is_invented = |kind: &HistoryEvent| matches!(kind, HistoryEvent::Cut { .. } | HistoryEvent::Clock { .. });
    assert!(!history.entries.iter().any(|entry| is_invented(&entry.kind)), "{:#?}", history.entries);
    let is_named = |kind: &HistoryEvent| matches!(kind, HistoryEvent::Changed { what, .. } if what == "set scope");
    assert!(history.entries.iter().any(|entry| is_named(&entry.kind)));

    let text = incident.to_scenario(Window::default(), None).text;
    let plan = Plan::parse("incident.toml", &text).expect("the scenario is valid");
    assert!(plan.steps().any(|step| matches!(step.verb, StepAction::Kill(_)) && step.on.label() == "n3"), "{text}");
    let verdict = core_mode::run_with_history(&plan);
    assert!(verdict.failure.is_none(), "{text}");
    // Turmoil cannot run on a thread of this test's runtime.
    let copy = text.clone();
    let passes = move || turmoil_mode::run(&Plan::parse("", &copy).expect("it was parsed")).verdict.failure.is_none();
    assert!(std::thread::spawn(passes).join().expect("the run does not panic"), "{text}");
    let simulated = outages(&verdict.history.expect("the run has a history"));
    let shift_ms = simulated[0].from_ms - recorded[0].from_ms.min(simulated[0].from_ms);
    let shifted: Vec<Outage> =
        recorded.iter().map(|one| Outage { from_ms: one.from_ms + shift_ms, ..*one }).collect();
    assert_eq!(simulated[..shifted.len()], shifted, "{text}");

    let mut private = vec!["payroll".to_owned(), "margarethe".to_owned(), "alice".to_owned(), "127.0.0.1".to_owned()];
    for node in cluster.nodes() {
        let id = node.kem_info().await.expect("it was read at the start")["node_id"].as_str().expect("an ID");
        private.push(id[..8].to_owned());
    }
    private.iter().chain(&names).for_each(|name| assert!(!text.contains(name), "{name} is in {text}"));
}
