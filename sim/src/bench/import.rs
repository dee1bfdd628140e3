//! Measures how the time and memory of `symbolon import` grow with the number of users.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::population::prepare_import;
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::report::print_note;

/// The time that the larger import may take.
const GOAL_S: f64 = 60.0;
/// How much more the larger import may cost than linear growth predicts.
const TOLERANCE: f64 = 1.5;
/// The pause between two readings of the command's peak memory, which is gone when it exits.
const SAMPLE_EVERY: Duration = Duration::from_millis(10);
const FIGURES: [(&str, &str); 3] = [("time", "s"), ("node_peak", "MiB"), ("command_peak", "MiB")];

/// Measures both imports, and compares the larger with the smaller.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let [few, many] = config.imports;
    let (small, large) = (measure_import(few).await?, measure_import(many).await?);
    let mut figures = Vec::new();
    for ((name, unit), (small, large)) in FIGURES.into_iter().zip(small.into_iter().zip(large)) {
        let of_many = Figure::new(format!("import.{many}.{name}"), large, unit);
        let growth = Figure::new(format!("import.growth.{name}"), large / small, "×");
        figures.extend([
            Figure::new(format!("import.{few}.{name}"), small, unit),
            if name == "time" { of_many.with_goal(Goal::AtMost(GOAL_S)) } else { of_many },
            growth.with_goal(Goal::AtMost(TOLERANCE * many as f64 / few as f64)),
        ]);
    }
    Ok(figures)
}

/// Imports users into a new node, and returns the values of [`FIGURES`].
async fn measure_import(users: u64) -> Result<[f64; 3]> {
    print_note(&format!("importing {users} users …"));
    let mut cluster = Cluster::create_files(&ClusterLayout { tls: false, ..ClusterLayout::with_nodes(1) }).await?;
    cluster.start().await?;
    let mut command = prepare_import(&cluster, 0..users)?;
    let (node, begin) = (&cluster.nodes()[0], Instant::now());
    let mut command = command.spawn()?;
    let mut command_peak = 0;
    let status = loop {
        command_peak = command.id().and_then(proc::peak_resident_bytes).unwrap_or(command_peak);
        if let Ok(status) = tokio::time::timeout(SAMPLE_EVERY, command.wait()).await {
            break status?;
        }
    };
    let time_s = begin.elapsed().as_secs_f64();
    ensure!(status.success(), "symbolon import failed with {status}");
    let node_peak = proc::peak_resident_bytes(node.pid().await?).context("cannot read the node's memory usage")?;
    cluster.stop_all().await?;
    let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    Ok([time_s, mib(node_peak), mib(command_peak)])
}
