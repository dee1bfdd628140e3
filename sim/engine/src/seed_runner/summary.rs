//! Formats the seed runner's results as human-readable text. It contains no information beyond the JSON output.

use std::fmt::{self, Write as _};

use super::json_lines::{FailedSeed, Header, HitCounts, RunTotals, StopReason};
use super::progress::format_rate;
use super::seeds::Seeds;
use super::steps::StepTotals;
use crate::world::Build;

/// Formats the results of one machine, or the merged results of several.
pub fn format_summary(header: &Header, failed: &[FailedSeed], totals: &RunTotals) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut text, header, failed, totals);
    text
}

fn write(text: &mut String, header: &Header, failed: &[FailedSeed], totals: &RunTotals) -> fmt::Result {
    let RunTotals { planned, seeds, wall_ms, cpu_ms, counts, converged_ms, .. } = totals;
    let share = if header.shard.of == 1 { String::new() } else { format!(", shard {}", header.shard) };
    let stop_note = match totals.ended {
        StopReason::All => "",
        StopReason::Budget => "; time limit reached",
        StopReason::Failures => "; failure limit reached",
        StopReason::Interrupted => "; interrupted",
    };
    let (ranges, passed) = (Seeds::format_list(&header.seeds), seeds - totals.failed);
    let scenario = header.scenario.as_ref().map_or(String::new(), |scenario| format!(" for {}", scenario.file));
    write!(text, "{seeds} of {planned} seeds in {ranges}{share}{scenario}, {} mode: ", header.world)?;
    writeln!(text, "{passed} passed, {} failed{stop_note}", totals.failed)?;
    let (wall_s, cpu_s) = (*wall_ms as f64 / 1000.0, *cpu_ms as f64 / 1000.0);
    let (wall, cpu) = (format_rate(*seeds, *wall_ms), format_rate(*seeds, *cpu_ms));
    writeln!(text, "  {wall_s:.1} s, {wall} seeds per second; {cpu_s:.1} CPU-s, {cpu} seeds per CPU-second")?;
    let mean = |total: u64| total / (*seeds).max(1);
    let (calls, faults, delivered) = (mean(counts.calls), mean(counts.faults), mean(counts.delivered));
    write!(text, "  average per run: {calls} calls, {faults} faults, {delivered} frames delivered, ")?;
    writeln!(text, "{} events", mean(counts.events))?;
    if !totals.steps.is_empty() {
        let StepTotals { total, missing_target, missing_target_permille } = totals.steps;
        let percent = missing_target_permille as f64 / 10.0;
        writeln!(
            text,
            "  {missing_target} of {total} steps ({percent:.1}%) were skipped because of a missing target"
        )?;
    }
    let at = |share| converged_ms.quantile(share).map_or("-".into(), |ms| format!("{ms} ms"));
    let (median, p99, max) = (at(500), at(990), at(1000));
    write!(text, "  convergence after the heal: p50 {median}, p99 {p99}, max {max}, ")?;
    writeln!(text, "over {} runs", converged_ms.count())?;
    if !totals.coverage.is_empty() {
        writeln!(text, "\n  {:<36} {:>9} {:>11}", "coverage", "runs", "hits")?;
        for (situation, HitCounts { runs, times }) in &totals.coverage {
            let runs = if *runs == 0 { "never".into() } else { runs.to_string() };
            writeln!(text, "  {situation:<36} {runs:>9} {times:>11}")?;
        }
        writeln!(text)?;
    }
    if header.build != Build::default() {
        writeln!(text, "  {}", header.build)?;
    }
    write_failures(text, failed, *seeds)
}

/// Lists the failures, each with its cause and then the command that replays it.
fn write_failures(text: &mut String, failed: &[FailedSeed], seeds: u64) -> fmt::Result {
    if !failed.is_empty() {
        // A merge counts no seeds of a machine whose totals are missing, but it lists that machine's failures.
        writeln!(text, "\nFAILED: {} of {} seeds", failed.len(), seeds.max(failed.len() as u64))?;
    }
    for failed in failed {
        writeln!(text, "\nseed {}: {}", failed.seed, failed.describe())?;
        failed.simulator_bug().iter().try_for_each(|line| writeln!(text, "{line}"))?;
        writeln!(text, "{}", failed.replay)?;
    }
    Ok(())
}
