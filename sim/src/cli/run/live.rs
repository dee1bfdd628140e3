//! `symbolon-sim run --world live`: runs a plan on real processes, and prints each act as it ends. It stops every process that it
//! started, also when it is interrupted.

use std::io::Write as _;
use std::time::Instant;

use anyhow::{Result, bail};
use symbolon_engine::cli::Misasked;
use tokio::signal::unix::{SignalKind, signal};

use super::RunOptions;
use crate::cli::Ended;
use crate::numbers::milliseconds;
use crate::plan::{Plan, What};
use crate::report::{ActRecord, NodeRecord, RunReport, Screen, out};
use crate::worlds::live::cluster::{Misconfigured, PASSWORD, USER};
use crate::worlds::live::{ActOutcome, Live};

pub(super) fn run(arguments: &RunOptions, file: &str, plan: &Plan) -> Result<Ended> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    // When the run is dropped, its nodes are killed. So an interruption only has to stop waiting for the run.
    runtime.block_on(async {
        let mut ended = tokio::select! {
            biased;
            stopped = interrupted() => return stopped.and_then(|()| bail!("interrupted; the nodes were stopped")),
            ended = watch(arguments, file, plan) => match ended {
                Err(error) if error.is::<Misconfigured>() => bail!(Misasked(format!("{file}: {error}"))),
                ended => ended?,
            },
        };
        if let Some(live) = ended.live.take() {
            interrupted().await?;
            live.cluster().end().await?;
        }
        Ok(if ended.pass { Ended::Well } else { Ended::Badly })
    })
}

struct Watched {
    pass: bool,
    /// The nodes, if they are to keep running.
    live: Option<Live>,
}

async fn watch(arguments: &RunOptions, file: &str, plan: &Plan) -> Result<Watched> {
    let screen = Screen::new(arguments.json);
    let mut record = RunReport::new(file, "live", plan);
    screen.story(file, plan.nodes.len(), "live", &plan.story);
    let begin = Instant::now();
    let (mut live, started) = Live::start(plan, arguments.ports, arguments.short).await?;
    screen.line("");
    record.pass = true;
    tell(&screen, &mut record, &[started]);
    for act in &plan.acts {
        if let Some(scene) = &act.scene {
            screen.scene(scene);
        }
        tell(&screen, &mut record, &live.act(act, &screen).await);
        screen.check()?;
        if !record.pass {
            break;
        }
    }
    if record.pass {
        screen.scene("Final checks");
        tell(&screen, &mut record, &live.finish().await);
    }
    for done in &mut record.acts {
        done.is_expectation =
            plan.acts.iter().any(|act| act.line == done.line && matches!(act.what, What::Expect(_)));
    }
    if let Some(cause) = record.cause() {
        screen
            .line(&format!("\n    {cause}\n\n    The last lines of the nodes' logs:\n\n{}", live.cluster().tails()));
    }
    if record.pass {
        record.nodes = figures(&live).await;
        screen.figures(&record.nodes);
    }
    record.elapsed_ms = milliseconds(begin.elapsed());
    screen.verdict(&record);
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&record)?)?;
    }
    screen.check()?;
    if arguments.interactive {
        invite(&live, &screen);
        return Ok(Watched { pass: record.pass, live: Some(live) });
    }
    live.cluster().end().await?;
    Ok(Watched { pass: record.pass, live: None })
}

/// Prints and records the results of acts, up to the first that failed.
///
/// A step with a time of its own runs beside others, so its failure may be reported together with a later act that went well.
/// That act proves nothing any more, and a check mark after the failure would look as if the step had been mended.
fn tell(screen: &Screen, record: &mut RunReport, outcomes: &[ActOutcome]) {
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

async fn figures(live: &Live) -> Vec<NodeRecord> {
    let mut nodes = Vec::new();
    for (place, (node, traffic)) in live.cluster().nodes().iter().zip(live.traffic()).enumerate() {
        nodes.push(NodeRecord::of(&node.name, &traffic, &live.gossip(place).await));
    }
    nodes
}

/// Prints the addresses of the nodes, and commands to try on them.
fn invite(live: &Live, screen: &Screen) {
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
