//! `symbolon-sim recording`: reports what happened on real nodes, from the files that they recorded, or converts it
//! into a scenario.

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::Args;
use symbolon_engine::cli::UsageError;
use symbolon_engine::report::describe;
use symbolon_engine::report::html::{self, Page};
use symbolon_engine::report::overview::overview;
use symbolon_engine::report::timeline::{DetailLevel, timeline};
use symbolon_engine::seed_runner::replay_file;
use time::format_description::well_known::Iso8601;
use time::{OffsetDateTime, PrimitiveDateTime};

use super::CommandStatus;
use crate::history::recorded::{Incident, Recording, Window};
use crate::plan::{Plan, Span};
use crate::report::{out, print_note};
use crate::simulation::SimulationMode;

/// The recordings, and how to report them.
#[derive(Args)]
pub(crate) struct RecordingOptions {
    /// The recording of each node (its `record.file` option). All times use the first node's clock, so list a node
    /// with a correct clock first.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Selects a period of this length, such as 30m or 2h, that ends with the recordings or at `--to`.
    #[arg(long, value_name = "TIME", value_parser = parse_span, default_value = "400d", hide_default_value = true)]
    last: Span,
    /// The start of the period, such as "2026-03-01 16:40". Times without an offset are UTC.
    #[arg(long, value_name = "DATETIME", value_parser = parse_instant)]
    from: Option<i64>,
    /// The end of the period.
    #[arg(long, value_name = "DATETIME", value_parser = parse_instant)]
    to: Option<i64>,
    /// Writes a scenario with the same faults and kinds of change to this file, instead of printing the timeline. All
    /// names in it are placeholders.
    #[arg(long, value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// The longest idle period in the scenario; longer ones are shortened. The default is 2m, or less if the
    /// scenario would last more than an hour.
    #[arg(long, value_name = "TIME", value_parser = parse_span, requires = "scenario")]
    max_idle: Option<Span>,
    /// Also prints routine events.
    #[arg(long)]
    all: bool,
    /// Also writes an interactive HTML report to this file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

fn parse_span(text: &str) -> Result<Span, String> {
    Span::parse(text).ok_or_else(|| "expected a number followed by s, m, h or d, such as 30m".into())
}

/// Parses an ISO 8601 date and time into Unix milliseconds.
fn parse_instant(text: &str) -> Result<i64, String> {
    let text = text.trim().replacen(' ', "T", 1);
    let parsed = OffsetDateTime::parse(&text, &Iso8601::DEFAULT)
        .or_else(|_| PrimitiveDateTime::parse(&text, &Iso8601::DEFAULT).map(PrimitiveDateTime::assume_utc));
    let time = parsed.map_err(|_| "expected a date and a time, such as \"2026-03-01 16:40\"".to_owned())?;
    Ok(time.unix_timestamp() * 1000 + i64::from(time.millisecond()))
}

pub(super) fn recording(arguments: &RecordingOptions) -> Result<CommandStatus> {
    // `--html *.record` would otherwise destroy the first recording.
    for (option, file) in [("--html", &arguments.html), ("--scenario", &arguments.scenario)] {
        if let Some(file) = file.as_ref().filter(|file| file.is_file() && Recording::read(file).is_ok()) {
            let name = file.display();
            return Err(
                UsageError(format!("{option} would overwrite the recording {name}; choose another file")).into()
            );
        }
    }
    let recordings = Recording::read_all(&arguments.files).map_err(UsageError)?;
    recordings.iter().flat_map(|one| &one.unread).for_each(|line| print_note(line));
    let window = Window { from_ms: arguments.from, to_ms: arguments.to, last_ms: Some(arguments.last.ms()) };
    let incident = Incident::from_recordings(&recordings);
    incident.check_window(window).map_err(UsageError)?;
    let history = incident.history(window);
    let (clocks, summary) = (incident.describe_clock_offsets(), overview(&history));
    let title = format!("Recording of {}", history.nodes.join(", "));
    if let Some(file) = &arguments.html {
        let page =
            Page { title: &title, about: "", replay: "", weather: &clocks, history: &history, story: &summary };
        std::fs::write(file, html::render_page(&page)).with_context(|| file.display().to_string())?;
    }
    if let Some(file) = &arguments.scenario {
        return write_scenario(&incident, window, arguments.max_idle, file);
    }
    let mut out = out();
    writeln!(out, "{title}")?;
    clocks.iter().try_for_each(|line| writeln!(out, "{line}"))?;
    let detail = if arguments.all { DetailLevel::All } else { DetailLevel::Usual };
    write!(out, "\n{}\nSummary\n", timeline(&history, detail))?;
    summary.iter().try_for_each(|sentence| writeln!(out, "  {}", sentence.text))?;
    Ok(CommandStatus::Well)
}

/// Writes the scenario, and prints the commands that run it.
fn write_scenario(
    incident: &Incident<'_>,
    window: Window,
    max_idle: Option<Span>,
    file: &Path,
) -> Result<CommandStatus> {
    let name = file.display().to_string();
    let scenario = incident.to_scenario(window, max_idle.map(Span::ms));
    let plan = Plan::parse(&name, &scenario.text).map_err(|error| UsageError(error.to_string()))?;
    std::fs::write(file, &scenario.text).with_context(|| name.clone())?;
    scenario.notes.iter().for_each(|note| print_note(note));
    let names: Vec<String> = scenario.names.iter().map(|(name, real)| format!("{name} is {real}")).collect();
    let replay = replay_file(&SimulationMode::Core.with_mutant(None), file, None);
    let command = |action: &str| replay.replacen(" replay ", &format!(" {action} "), 1);
    let (mut out, steps) = (out(), plan.acts.len());
    writeln!(
        out,
        "Wrote {name}: {steps} {}, {}",
        if steps == 1 { "step" } else { "steps" },
        describe::span(plan.until.ms())
    )?;
    if scenario.names.iter().any(|(name, real)| name != real) {
        writeln!(out, "In the scenario, {}.", names.join(", "))?;
    }
    writeln!(out, "\nShow its timeline:\n  {}", command("timeline"))?;
    writeln!(out, "Run it with other seeds:\n  {}", command("fuzz"))?;
    writeln!(out, "Search for failures in variations of its steps:\n  {}", command("search"))?;
    Ok(CommandStatus::Well)
}
