//! Formats the seed runner's results as human-readable text. It contains no information beyond the JSON output.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

use super::json_lines::{FailedSeed, Header, HitCounts, RunTotals, StopReason};
use super::progress::format_rate;
use super::seeds::Seeds;
use super::steps::StepTotals;
use crate::report::describe::span;
use crate::world::{Build, FAULTS_PREFIX};

/// With fewer runs, the 99th percentile would depend on fewer than ten of them.
const MIN_RUNS_FOR_P99: u64 = 1000;

/// Formats the results of one machine, or the merged results of several.
pub fn format_summary(header: &Header, failed: &[FailedSeed], totals: &RunTotals, with_counters: bool) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut text, header, failed, totals, with_counters);
    text
}

fn write(
    text: &mut String,
    header: &Header,
    failed: &[FailedSeed],
    totals: &RunTotals,
    with_counters: bool,
) -> fmt::Result {
    let RunTotals { planned, seeds, .. } = totals;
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
    let plans = if header.scenario.is_some() { "variation" } else { "generated plan" };
    let checks = failed.iter().map(|failed| failed.check.as_str()).collect();
    text.push_str(&describe_runs(totals, plans, &checks, with_counters));
    if header.build != Build::default() {
        writeln!(text, "  {}", header.build)?;
    }
    totals.invariants.write_table(text, *seeds)?;
    write_failures(text, failed, *seeds)
}

/// Describes in indented sentences what was run, the faults and the result. `plans` is the noun for one run's plan,
/// and `checks` are the names of the checks that failed.
pub fn describe_runs(totals: &RunTotals, plans: &str, checks: &BTreeSet<&str>, with_counters: bool) -> String {
    let RunTotals { seeds, wall_ms, counts, .. } = totals;
    let (plans, requests) = (count(*seeds, plans), count(counts.calls, "client request"));
    let mut lines = vec![format!("Ran {plans} with {requests} in {}.", span(*wall_ms))];
    lines.push(match counts.faults {
        0 => "No step injected a fault.".into(),
        faults => {
            let mean = faults as f64 / (*seeds).max(1) as f64;
            format!("Injected {}, {mean:.1} per run on average.", count(faults, "fault"))
        }
    });
    lines.extend(describe_fault_kinds(totals));
    lines.extend(describe_convergence(totals));
    let coverage = situations(totals);
    if !coverage.is_empty() && !with_counters {
        let reached = coverage.iter().filter(|(_, hits)| hits.runs > 0).count();
        lines.push(format!("Reached {reached} of {} rare situations; --counters lists them.", coverage.len()));
    }
    if !checks.is_empty() {
        lines.push(format!("Failed checks: {}.", checks.iter().copied().collect::<Vec<_>>().join(", ")));
    } else if *seeds > 0 && totals.failed == 0 {
        lines.push("No check failed.".into());
    }
    let mut text: String = lines.iter().map(|line| format!("  {line}\n")).collect();
    if with_counters {
        // Writing to a string cannot fail.
        let _ = write_counters(&mut text, totals);
    }
    text
}

/// Summarizes the longest convergence time of each run. Runs in which nothing differed do not lower the median.
fn describe_convergence(totals: &RunTotals) -> Vec<String> {
    let converged = totals.converged_ms.count();
    if converged == 0 {
        return Vec::new();
    }

    let mut lines = vec![format!("The nodes converged in {}.", count(converged, "run"))];
    let kinds = [
        ("Longest convergence time per run", totals.converged_ms.without_zeros()),
        ("Longest during another fault", totals.overlapped_ms.clone()),
    ];
    for (kind, times) in kinds {
        if let Some((median_ms, max_ms)) = times.quantile(500).zip(times.quantile(1000)) {
            let runs = count(times.count(), "run");
            lines.push(format!("{kind}: median {}, maximum {}, from {runs}.", span(median_ms), span(max_ms)));
        }
    }
    lines
}

/// The counters of rare situations, without those of faults.
fn situations(totals: &RunTotals) -> Vec<(&String, &HitCounts)> {
    totals.coverage.iter().filter(|(name, _)| !name.starts_with(FAULTS_PREFIX)).collect()
}

/// Lists the kinds of injected faults, the most frequent first. `None` if the world reported none.
fn describe_fault_kinds(totals: &RunTotals) -> Option<String> {
    let kinds =
        totals.coverage.iter().filter_map(|(name, hits)| Some((name.strip_prefix(FAULTS_PREFIX)?, hits.times)));
    let mut kinds: Vec<(&str, u64)> = kinds.collect();
    kinds.sort_by_key(|(_, times)| Reverse(*times));
    let kinds: Vec<String> = kinds.iter().map(|(kind, times)| format!("{kind} ×{times}")).collect();
    (!kinds.is_empty()).then(|| format!("Kinds of fault: {}.", kinds.join(", ")))
}

/// A number with its noun, as in `1 run` or `2 runs`.
pub fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Writes the rates, the averages and the table of coverage counters.
fn write_counters(text: &mut String, totals: &RunTotals) -> fmt::Result {
    let RunTotals { seeds, wall_ms, cpu_ms, counts, .. } = totals;
    let (wall_s, cpu_s) = (*wall_ms as f64 / 1000.0, *cpu_ms as f64 / 1000.0);
    let (wall, cpu) = (format_rate(*seeds, *wall_ms), format_rate(*seeds, *cpu_ms));
    writeln!(text, "\n  {wall_s:.1} s, {wall} runs per second; {cpu_s:.1} CPU-s, {cpu} runs per CPU-second")?;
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
    let differed = totals.converged_ms.without_zeros();
    if let Some(p99_ms) = differed.quantile(990).filter(|_| differed.count() >= MIN_RUNS_FOR_P99) {
        writeln!(text, "  longest convergence time per run: p99 {p99_ms} ms")?;
    }
    let coverage = situations(totals);
    if !coverage.is_empty() {
        writeln!(text, "\n  {:<36} {:>9} {:>11}", "coverage", "runs", "hits")?;
        for (situation, HitCounts { runs, times }) in coverage {
            let runs = if *runs == 0 { "never".into() } else { runs.to_string() };
            writeln!(text, "  {situation:<36} {runs:>9} {times:>11}")?;
        }
        writeln!(text)?;
    }
    Ok(())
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
