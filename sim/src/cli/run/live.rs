//! `symbolon-sim run --world live`: runs a plan on real processes, and prints each act as it ends. It stops every process that it
//! started, also when it is interrupted.

use std::io::Write as _;
use std::time::Instant;

use anyhow::{Result, bail};
use symbolon_engine::cli::UsageError;
use tokio::signal::unix::{SignalKind, signal};

use super::RunOptions;
use crate::cli::CommandStatus;
use crate::modes::live::cluster::{NodeConfigError, PASSWORD, USER};
use crate::modes::live::{ActOutcome, LiveRun};
use crate::numbers::milliseconds;
use crate::plan::{Plan, PlanItem};
use crate::report::{ActRecord, NodeRecord, RunReport, Screen, out};

pub(super) fn run(arguments: &RunOptions, file: &str, plan: &Plan) -> Result<CommandStatus> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    // When the run is dropped, its nodes are killed. So an interruption only has to stop waiting for the run.
    runtime.block_on(async {
        let mut ended = tokio::select! {
            biased;
            stopped = interrupted() => return stopped.and_then(|()| bail!("interrupted; the nodes were stopped")),
            ended = run_plan(arguments, file, plan) => match ended {
                Err(error) if error.is::<NodeConfigError>() => bail!(UsageError(format!("{file}: {error}"))),
                ended => ended?,
            },
        };
        if let Some(live) = ended.live.take() {
            interrupted().await?;
            live.cluster().end().await?;
        }
        Ok(if ended.pass { CommandStatus::Well } else { CommandStatus::Badly })
    })
}

struct LiveOutcome {
    pass: bool,
    /// The nodes, if they are to keep running.
    live: Option<LiveRun>,
}

async fn run_plan(arguments: &RunOptions, file: &str, plan: &Plan) -> Result<LiveOutcome> {
    let screen = Screen::new(arguments.json);
    let mut record = RunReport::new(file, "live", plan);
    screen.story(file, plan.nodes.len(), "live", &plan.story);
    let begin = Instant::now();
    let (mut live, started) = LiveRun::start(plan, arguments.ports, arguments.short).await?;
    screen.line("");
    record.pass = true;
    report_steps(&screen, &mut record, &[started]);
    for act in &plan.acts {
        if let Some(scene) = &act.scene {
            screen.scene(scene);
        }
        report_steps(&screen, &mut record, &live.act(act, &screen).await);
        screen.check()?;
        if !record.pass {
            break;
        }
    }
    if record.pass {
        screen.scene("Final checks");
        report_steps(&screen, &mut record, &live.finish().await);
    }
    for done in &mut record.acts {
        done.is_expectation =
            plan.acts.iter().any(|act| act.line == done.line && matches!(act.what, PlanItem::Expect(_)));
    }
    if let Some(cause) = record.cause() {
        screen
            .line(&format!("\n    {cause}\n\n    The last lines of the nodes' logs:\n\n{}", live.cluster().tails()));
    }
    if record.pass {
        record.nodes = node_stats(&live).await;
        screen.figures(&record.nodes);
    }
    record.elapsed_ms = milliseconds(begin.elapsed());
    screen.verdict(&record);
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check()?;
    if arguments.interactive {
        print_instructions(&live, &screen);
        return Ok(LiveOutcome { pass: record.pass, live: Some(live) });
    }
    live.cluster().end().await?;
    Ok(LiveOutcome { pass: record.pass, live: None })
}

/// Prints and records the results of steps, up to the first failure.
///
/// A step with its own start time runs concurrently with others, so its failure may be reported together with a later
/// successful step. That success is omitted, because a check mark after the failure would suggest that the run had
/// recovered.
fn report_steps(screen: &Screen, record: &mut RunReport, outcomes: &[ActOutcome]) {
    for outcome in outcomes {
        let act = ActRecord::of(outcome);
        screen.act(&act);
        record.pass &= act.pass;
        record.acts.push(act);
        if !record.pass {
            return;
        }
    }
}

async fn node_stats(live: &LiveRun) -> Vec<NodeRecord> {
    let mut nodes = Vec::new();
    for (index, (node, traffic)) in live.cluster().nodes().iter().zip(live.traffic()).enumerate() {
        nodes.push(NodeRecord::of(&node.name, &traffic, &live.gossip(index).await));
    }
    nodes
}

/// Prints the addresses of the nodes, and commands to try on them.
fn print_instructions(live: &LiveRun, screen: &Screen) {
    let Some(ca) = live.cluster().ca_file() else { return };
    let ca = ca.display();
    let jar = live.cluster().dir().join("cookies").display().to_string();
    screen.scene("The nodes keep running until you press Ctrl-C");
    for node in live.cluster().nodes() {
        screen.line(&format!("    {:<6} https://127.0.0.1:{}", node.name, node.port));
    }
    let Some(first) = live.cluster().nodes().first() else { return };
    let origin = format!("https://127.0.0.1:{}", first.port);
    let login = format!("{{\"username\":\"{USER}\",\"password\":\"{PASSWORD}\"}}");
    screen.line(&format!("\n    sign in as the administrator {USER} with the password {PASSWORD}:"));
    screen.line(&format!(
        "    curl --cacert {ca} -c {jar} -H 'content-type: application/json' -d '{login}' {origin}/api/auth/login"
    ));
    screen.line(&format!("    curl --cacert {ca} -b {jar} {origin}/api/admin/clients"));
    if let Some(client) = live.any_client() {
        let secret = client.secret.as_deref().unwrap_or_default();
        let form = format!("grant_type=client_credentials&client_id={}&client_secret={secret}", client.id);
        screen.line("\n    get a token:");
        screen.line(&format!("    curl --cacert {ca} -d '{form}' {origin}/token"));
    }
    screen.line(&format!("\n    configuration, data and logs: {}\n", live.cluster().dir().display()));
}

/// Waits for Ctrl-C, or for the signal to terminate.
async fn interrupted() -> Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    tokio::select! {
        biased;
        pressed = tokio::signal::ctrl_c() => Ok(pressed?),
        _ = terminated.recv() => Ok(()),
    }
}
