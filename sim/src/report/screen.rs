//! Terminal output of `symbolon-sim run`: the plan's description, a line per step, a progress bar during traffic,
//! statistics and the verdict.

use std::io::{self, Write as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use console::{Term, style};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use symbolon_engine::report::describe;

use super::{EntryRecord, NodeRecord, RunReport, out, print_note};
use crate::modes::live::Progress;
use crate::numbers::format_thousands;
use crate::plan::Plan;
use crate::runner::FaultConvergence;
use crate::runner::actions::no_effect_warning;

/// The interval between progress lines when standard output is not a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Prints readable text to standard output, or nothing if the output is JSON.
pub(crate) struct TerminalReport {
    silent: bool,
    /// The error from writing to standard output, once a write has failed.
    write_error: Mutex<Option<io::Error>>,
    bar: ProgressBar,
    last_progress: Mutex<Duration>,
}

impl TerminalReport {
    /// A screen that prints nothing if `silent`.
    pub(crate) fn new(silent: bool) -> TerminalReport {
        let terminal = Term::stdout().is_term() && !silent;
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
        if terminal {
            bar.set_draw_target(ProgressDrawTarget::stdout());
        }
        let bar_style =
            ProgressStyle::with_template("      {bar:30.green/dim} {msg}").expect("the template is well formed");
        bar.set_style(bar_style.progress_chars("━━─"));
        TerminalReport { silent, write_error: Mutex::new(None), bar, last_progress: Mutex::new(Duration::ZERO) }
    }

    /// Prints what is run, and the plan's description.
    pub(crate) fn print_header(&self, plan: &str, nodes: usize, mode: &str, description: &str) {
        self.print_line(&format!(
            "\n  {}",
            style(format!("{plan} · {nodes} node{} · {mode}", if nodes == 1 { "" } else { "s" })).bold()
        ));
        self.print_line("");
        for line in description.lines() {
            self.print_line(&format!("  {}", style(line).italic()));
        }
    }

    /// Prints the timers that the plan overrides, because they change every time that the run reports.
    pub(crate) fn print_timers(&self, plan: &Plan) {
        if let Some(overrides) = plan.describe_timer_overrides() {
            self.print_line(&format!("\n  {overrides}"));
        }
    }

    pub(crate) fn print_heading(&self, scene: &str) {
        self.print_line(&format!("\n  {}", style(scene).cyan().bold()));
    }

    /// Prints one step or expectation, and its result.
    pub(crate) fn print_step(&self, act: &EntryRecord) {
        self.bar.finish_and_clear();
        let mark = match act.pass {
            true if act.skip_reason().is_some() => style("-").dim(),
            true => style("✓").green(),
            false => style("✗").red().bold(),
        };
        let Some(at_ms) = act.at_ms else {
            let ms = style(format!("{:>8} ms", format_ms(act.elapsed_ms))).dim();
            // A result with several parts, as that of traffic with failover, is too wide for one line.
            let mut parts = act.saw.splitn(if act.pass { usize::MAX } else { 1 }, "; ");
            let first = style(parts.next().unwrap_or_default()).dim();
            self.print_line(format!("  {mark} {ms}  {:<6} {:<38} {first}", act.on, act.title).trim_end());
            parts.for_each(|part| self.print_line(&format!("{:26}{}", "", style(part).bold())));
            return;
        };
        let at = style(format!("{:>4}.{:03} s", at_ms / 1000, at_ms % 1000)).dim();
        let after = match act.elapsed_ms {
            0.0 => String::new(),
            ms => format!("after {ms} ms"),
        };
        let saw = [after, act.saw.clone()].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ");
        self.print_line(format!("  {mark} {at}  {:<11} {:<44} {}", act.on, act.title, style(saw).dim()).trim_end());
    }

    /// Prints each node's gossip counters and, if the plan has traffic, its results.
    pub(crate) fn print_statistics(&self, nodes: &[NodeRecord]) {
        if nodes.iter().any(|node| node.attempts > 0) {
            self.print_heading("Traffic statistics");
            self.print_row("", &["attempts", "success", "retries", "p50", "p99", "max"]);
            for node in nodes {
                self.print_row(&node.name, &traffic_cells(node));
            }
            let note = "    Latency includes retries, and counts for the node that a client tried first.";
            self.print_line(&style(note).dim().to_string());
        }

        self.print_heading("Gossip sent since each node last started");
        self.print_row("", &["pushes", "bytes", "per frame", "skips", "skipped"]);
        for node in nodes {
            self.print_row(&node.name, &gossip_cells(node));
        }
    }

    fn print_row(&self, name: &str, cells: &[impl std::fmt::Display]) {
        let cells: Vec<String> = cells.iter().map(|cell| format!("{cell:>11}")).collect();
        self.print_line(&format!("    {name:<6}{}", cells.concat()));
    }

    /// Prints the kind of failure and its cause.
    pub(crate) fn print_failure(&self, record: &RunReport) {
        self.print_line(&format!("\n  {} {}", style("FAILED:").red().bold(), record.failure_summary()));
        record.cause().iter().for_each(|cause| self.print_line(&format!("        {cause}")));
    }

    fn print_convergence(&self, record: &RunReport) {
        let Some(simulated) = record.simulated.as_ref().filter(|run| !run.convergence.is_empty()) else { return };
        self.print_line("");
        for fault in &simulated.convergence {
            let ended = describe::seconds(fault.ended_ms);
            self.print_line(&format!("    at {ended}, {}", fault.describe(describe::seconds)));
        }
    }

    pub(crate) fn print_result(&self, record: &RunReport) {
        self.print_convergence(record);

        let mut effective = 0;
        for act in &record.acts {
            match no_effect_warning(&act.title, &act.saw) {
                Some(warning) => print_note(&format!("warning: {}:{}: {warning}", record.plan, act.line)),
                None => effective += 1,
            }
        }

        let (pass, seconds, all) = (style("PASS").green().bold(), record.elapsed_ms / 1000.0, effective);
        match &record.simulated {
            _ if !record.pass => self.print_failure(record),
            None => self.print_line(&format!("\n  {pass}  {all} of {all} steps passed in {seconds:.1} s")),
            Some(simulated) => {
                let disturbed = FaultConvergence::disturbed(&simulated.convergence);
                let converged =
                    simulated.converged_ms.map(|ms| format!("; {}", describe::longest_convergence(ms, disturbed)));
                let converged = converged.unwrap_or_default();
                self.print_line(&format!(
                    "\n  {pass}  {all} of {all} steps and all invariants passed in {seconds:.2} s{converged}"
                ));
            }
        }
        if let Some(simulated) = &record.simulated {
            self.print_line(
                &style(format!("        seed {}, trace {}", simulated.seed, simulated.trace)).dim().to_string(),
            );
        }
        self.print_line("");
    }

    /// Prints a line. A write error is stored until [`TerminalReport::check_output`] returns it.
    pub(crate) fn print_line(&self, line: &str) {
        let mut write_error = self.write_error.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.silent && write_error.is_none() {
            *write_error = writeln!(out(), "{line}").err();
        }
    }

    /// Whether everything could be printed so far. A run checks this between two acts, and ends if nobody reads any
    /// more.
    ///
    /// # Errors
    /// Standard output could not be written, or its reader is gone.
    pub(crate) fn check_output(&self) -> io::Result<()> {
        self.write_error.lock().unwrap_or_else(PoisonError::into_inner).take().map_or(Ok(()), Err)
    }
}

impl Progress for TerminalReport {
    fn tell(&self, elapsed: Duration, total: Duration, requests: u64, failures: u64) {
        let per_s = requests as f64 / elapsed.as_secs_f64().max(0.1);
        let (now, end) = (elapsed.as_secs(), total.as_secs());
        let message =
            format!("{now} of {end} s   {} requests   {per_s:.0}/s   {failures} failed", format_thousands(requests));
        let mut last_progress = self.last_progress.lock().expect("nobody panics while holding it");
        // Printing a step finishes the bar, and a finished bar is not drawn.
        if self.bar.is_finished() {
            self.bar.reset();
            *last_progress = Duration::ZERO;
        }
        self.bar.set_length(u64::try_from(total.as_millis()).unwrap_or(u64::MAX));
        self.bar.set_position(u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX));
        if self.bar.is_hidden() && elapsed >= *last_progress + PROGRESS_INTERVAL {
            *last_progress = elapsed;
            self.print_line(&format!("              …  {message}"));
        }
        self.bar.set_message(message);
    }
}

fn traffic_cells(node: &NodeRecord) -> [String; 6] {
    let latency = |ms: Option<f64>| ms.map_or("-".into(), |ms| format!("{} ms", format_ms(ms)));
    // Rounding down ensures that a node with a failed attempt never shows 100 %.
    let permille = (1000 * node.successes).checked_div(node.attempts);
    [
        format_thousands(node.attempts),
        permille.map_or("-".into(), |permille| format!("{}.{} %", permille / 10, permille % 10)),
        format_thousands(node.retries),
        latency(node.end_to_end_p50_ms),
        latency(node.end_to_end_p99_ms),
        latency(node.end_to_end_max_ms),
    ]
}

fn gossip_cells(node: &NodeRecord) -> [String; 5] {
    [
        format_thousands(node.pushes),
        format_thousands(node.bytes_out),
        format!("{} B", format_thousands(node.bytes_per_frame)),
        format_thousands(node.skips),
        format!("{:.0} %", 100.0 * node.skip_rate),
    ]
}

/// Formats milliseconds with one decimal below 100, and with none from 100 on.
fn format_ms(ms: f64) -> String {
    if ms < 100.0 { format!("{ms:.1}") } else { format_thousands(ms.round() as u64) }
}
