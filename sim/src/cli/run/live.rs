//! `symbolon-sim run --world live`: runs a plan on real processes, and prints each action when it completes. It stops
//! every process that it started, even when interrupted.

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
use crate::report::{EntryRecord, NodeRecord, RunReport, TerminalReport, out};

pub(super) fn run(arguments: &RunOptions, file: &str, plan: &Plan) -> Result<CommandStatus> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    // When the run is dropped, its nodes are killed. So an interruption only has to stop waiting for the run.
    runtime.block_on(async {
        let mut ended = tokio::select! {
            biased;
            stopped = wait_for_interrupt() => return stopped.and_then(|()| bail!("interrupted; the nodes were stopped")),
            ended = run_plan(arguments, file, plan) => match ended {
                Err(error) if error.is::<NodeConfigError>() => bail!(UsageError(format!("{file}: {error}"))),
                ended => ended?,
            },
        };
        if let Some(live) = ended.live.take() {
            wait_for_interrupt().await?;
            live.cluster().stop_all().await?;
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
    let screen = TerminalReport::new(arguments.json);
    let mut record = RunReport::new(file, "live", plan);
    screen.print_header(file, plan.nodes.len(), "live", &plan.story);
    screen.print_timers(plan);
    let begin = Instant::now();
    let (mut live, started) = LiveRun::start(plan, arguments.ports, arguments.short).await?;
    screen.print_line("");
    record.pass = true;
    report_steps(&screen, &mut record, &[started]);
    for act in &plan.acts {
        if let Some(scene) = &act.scene {
            screen.print_heading(scene);
        }
        report_steps(&screen, &mut record, &live.run_act(act, &screen).await);
        screen.check_output()?;
        if !record.pass {
            break;
        }
    }
    if record.pass {
        screen.print_heading("Final checks");
        report_steps(&screen, &mut record, &live.finish().await);
    }
    for done in &mut record.acts {
        done.is_expectation =
            plan.acts.iter().any(|act| act.line == done.line && matches!(act.what, PlanItem::Expect(_)));
    }
    if let Some(cause) = record.cause() {
        screen.print_line(&format!(
            "\n    {cause}\n\n    The last lines of the nodes' logs:\n\n{}",
            live.cluster().log_tails()
        ));
    }
    if record.pass {
        record.nodes = node_stats(&live).await;
        screen.print_statistics(&record.nodes);
    }
    record.elapsed_ms = milliseconds(begin.elapsed());
    screen.print_result(&record);
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check_output()?;
    if arguments.interactive {
        print_instructions(&live, &screen);
        return Ok(LiveOutcome { pass: record.pass, live: Some(live) });
    }
    live.cluster().stop_all().await?;
    Ok(LiveOutcome { pass: record.pass, live: None })
}

/// Prints and records the results of steps, up to the first failure.
///
/// A step with its own start time runs concurrently with others, so its failure may be reported together with a later
/// successful step. That success is omitted, because a check mark after the failure would suggest that the run had
/// recovered.
fn report_steps(screen: &TerminalReport, record: &mut RunReport, outcomes: &[ActOutcome]) {
    for outcome in outcomes {
        let act = EntryRecord::from_live(outcome);
        screen.print_step(&act);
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
        nodes.push(NodeRecord::from_stats(&node.name, &traffic, &live.gossip_stats(index).await));
    }
    nodes
}

/// Prints the addresses of the nodes, and commands to try on them.
fn print_instructions(live: &LiveRun, screen: &TerminalReport) {
    let Some(ca) = live.cluster().ca_file() else { return };
    let ca = ca.display();
    let jar = live.cluster().dir().join("cookies").display().to_string();
    screen.print_heading("The nodes keep running until you press Ctrl-C");
    for node in live.cluster().nodes() {
        screen.print_line(&format!("    {:<6} https://127.0.0.1:{}", node.name, node.port));
    }
    let Some(first) = live.cluster().nodes().first() else { return };
    let origin = format!("https://127.0.0.1:{}", first.port);
    let login = format!("{{\"username\":\"{USER}\",\"password\":\"{PASSWORD}\"}}");
    screen.print_line(&format!("\n    sign in as the administrator {USER} with the password {PASSWORD}:"));
    screen.print_line(&format!(
        "    curl --cacert {ca} -c {jar} -H 'content-type: application/json' -d '{login}' {origin}/api/auth/login"
    ));
    screen.print_line(&format!("    curl --cacert {ca} -b {jar} {origin}/api/admin/clients"));
    if let Some(client) = live.any_client() {
        let secret = client.secret.as_deref().unwrap_or_default();
        let form = format!("grant_type=client_credentials&client_id={}&client_secret={secret}", client.id);
        screen.print_line("\n    get a token:");
        screen.print_line(&format!("    curl --cacert {ca} -d '{form}' {origin}/token"));
    }
    screen.print_line(&format!("\n    configuration, data and logs: {}\n", live.cluster().dir().display()));
}

/// Waits for Ctrl-C, or for the signal to terminate.
async fn wait_for_interrupt() -> Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    tokio::select! {
        biased;
        pressed = tokio::signal::ctrl_c() => Ok(pressed?),
        _ = terminated.recv() => Ok(()),
    }
}
