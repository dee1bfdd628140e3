//! Measures replication latency in a healthy cluster in core mode: how long until every node has a change, and how
//! long until every node rejects a revoked token. All times are simulated. The results are printed as a table and
//! optionally a chart, and are not compared with any goal.

mod chart;
mod plan;
mod probe;

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use serde::Serialize;

use crate::modes::core_mode;
use crate::numbers::quantile;
use crate::report::{out, print_note};
use symbolon_engine::cli::CommandStatus;

/// The options of the measurement.
#[derive(Args)]
pub struct MeasureOptions {
    /// Cluster sizes to measure.
    #[arg(long, value_delimiter = ',', default_value = "3,5,25,100", value_parser = clap::value_parser!(u64).range(2..=100))]
    nodes: Vec<u64>,
    /// The number of changes and revocations in each run.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=1000))]
    changes: u64,
    /// The number of runs for each cluster size, each with its own seed.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1000))]
    runs: u64,
    /// Writes an SVG chart to this file.
    #[arg(long)]
    svg: Option<PathBuf>,
    /// Prints the results as JSON instead of a table.
    #[arg(long)]
    json: bool,
}

/// All samples of one cluster size at one rate of loss, sorted.
#[derive(Debug, Serialize)]
struct LatencyRow {
    what: &'static str,
    nodes: u64,
    loss_percent: u64,
    #[serde(skip)]
    samples_ms: Vec<u64>,
    samples: usize,
    p50_ms: u64,
    p99_ms: u64,
    max_ms: u64,
}

impl LatencyRow {
    fn new(what: &'static str, nodes: u64, loss_percent: u64, mut samples_ms: Vec<u64>) -> LatencyRow {
        samples_ms.sort_unstable();
        let at = |share| quantile(&samples_ms, share).unwrap_or_default();
        let (p50_ms, p99_ms, max_ms) = (at(0.5), at(0.99), at(1.0));
        LatencyRow { what, nodes, loss_percent, samples: samples_ms.len(), p50_ms, p99_ms, max_ms, samples_ms }
    }
}

/// Measures, and prints the table. If a check fails, the measurement stops and the command fails.
///
/// # Errors
/// If the picture cannot be written.
pub fn measure(arguments: &MeasureOptions) -> Result<CommandStatus> {
    let mut rows = Vec::new();
    for &nodes in &arguments.nodes {
        for loss_percent in [0, 1] {
            print_note(&format!("{nodes} nodes, {loss_percent} % loss …"));
            let (mut changes_ms, mut revocations_ms) = (Vec::new(), Vec::new());
            for run in 0..arguments.runs {
                let plan = plan::plan(nodes as usize, loss_percent, arguments.changes, run);
                let mut probe = probe::ReplicationProbe::default();
                if let Some(failure) = core_mode::run_with_observer(&plan, &mut probe).failure {
                    let message = format!("{}: {}", failure.check, failure.what);
                    writeln!(out(), "{nodes} nodes, {loss_percent} % loss, run {run}: {message}")?;
                    return Ok(CommandStatus::Badly);
                }
                changes_ms.extend(probe.changes_ms());
                revocations_ms.extend(probe.revocations_ms());
            }
            rows.push(LatencyRow::new("change", nodes, loss_percent, changes_ms));
            rows.push(LatencyRow::new("revocation", nodes, loss_percent, revocations_ms));
        }
    }
    rows.sort_by_key(|row| (row.what, row.nodes, row.loss_percent));
    if let Some(file) = &arguments.svg {
        std::fs::write(file, chart::draw(&rows)).with_context(|| file.display().to_string())?;
    }
    if arguments.json {
        writeln!(out(), "{}", serde_json::to_string_pretty(&rows)?)?;
    } else {
        print_table(&rows)?;
    }
    Ok(CommandStatus::Well)
}

fn print_table(rows: &[LatencyRow]) -> std::io::Result<()> {
    for (what, title) in [
        ("change", "Change propagation: time from the response until the change is visible on every node"),
        ("revocation", "Revocation propagation: time from the response until every node rejects the token"),
    ] {
        writeln!(
            out(),
            "\n{title}\n\n| nodes | loss | samples | p50 ms | p99 ms | max ms |\n|---|---|---|---|---|---|"
        )?;
        for row in rows.iter().filter(|row| row.what == what) {
            let LatencyRow { nodes, loss_percent, samples, p50_ms, p99_ms, max_ms, .. } = row;
            writeln!(out(), "| {nodes} | {loss_percent} % | {samples} | {p50_ms} | {p99_ms} | {max_ms} |")?;
        }
    }
    Ok(())
}
