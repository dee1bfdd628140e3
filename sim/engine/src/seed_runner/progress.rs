//! Reports the seed runner's progress on standard error: a bar on a terminal, and otherwise a plain line every few
//! seconds.

use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use anyhow::Result;
use indicatif::{ProgressBar, ProgressStyle};

use super::json_lines::RunTotals;
use crate::report::print_note;

/// Time between two plain lines.
const PRINT_INTERVAL: Duration = Duration::from_secs(5);

/// The progress display of the seed runner.
pub struct Progress {
    bar: Option<ProgressBar>,
    budget: Option<Duration>,
    last_printed: Instant,
}

impl Progress {
    /// Creates the display for this number of seeds.
    pub fn new(seeds: u64, budget: Option<Duration>) -> Result<Progress> {
        let style = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds  {msg}")?;
        let bar = stderr().is_terminal().then(|| ProgressBar::new(seeds).with_style(style));
        Ok(Progress { bar, budget, last_printed: Instant::now() })
    }

    /// Moves the progress bar, or prints a plain line if the last one is old enough.
    pub fn update(&mut self, totals: &RunTotals) {
        if let Some(bar) = &self.bar {
            bar.set_position(totals.seeds);
            bar.set_message(self.status_text(totals));
        } else if self.last_printed.elapsed() >= PRINT_INTERVAL {
            self.last_printed = Instant::now();
            print_note(&format!("{}/{} seeds  {}", totals.seeds, totals.planned, self.status_text(totals)));
        }
    }

    /// Hides the bar while `print` writes to the terminal.
    pub fn suspend(&self, print: impl FnOnce() -> Result<()>) -> Result<()> {
        match &self.bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    /// Removes the bar.
    pub fn end(&self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
    }

    fn status_text(&self, totals: &RunTotals) -> String {
        let (wall, cpu) = (format_rate(totals.seeds, totals.wall_ms), format_rate(totals.seeds, totals.cpu_ms));
        let left = self.remaining_s(totals).map_or(String::new(), |left| format!("{left} s left  "));
        format!("{wall}/s  {cpu} per CPU-s  {left}{} failed", totals.failed)
    }

    /// The seconds that are left: by the rate so far, or until the budget is used up if that is sooner.
    fn remaining_s(&self, totals: &RunTotals) -> Option<u64> {
        let seeds = u128::from(totals.planned.saturating_sub(totals.seeds));
        let by_rate = (seeds * u128::from(totals.wall_ms)).checked_div(u128::from(totals.seeds));
        let by_budget = self.budget.map(|budget| budget.as_millis().saturating_sub(u128::from(totals.wall_ms)));
        let left_ms = by_rate.into_iter().chain(by_budget).min()?;
        Some(left_ms.div_ceil(1000) as u64)
    }
}

/// Seeds per second, with one decimal below 10.
pub(super) fn format_rate(seeds: u64, ms: u64) -> String {
    let rate = seeds as f64 * 1000.0 / ms.max(1) as f64;
    if rate < 10.0 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}
