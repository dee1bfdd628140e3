//! `symbolon-sim recording`: reports what happened on real nodes, from the files that they recorded.

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use symbolon_engine::cli::Misasked;
use symbolon_engine::report::html::{self, Page};
use symbolon_engine::report::overview::overview;
use symbolon_engine::report::timeline::{Detail, timeline};

use super::Ended;
use crate::history::recorded::{self, Recording as File};
use crate::plan::Span;
use crate::report::{out, remark};

/// The recordings, and how to tell them.
#[derive(Args)]
pub struct RecordingOptions {
    /// The recording of each node (its `record.file` option). All times use the first node's clock, so list a node
    /// with a correct clock first.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Shows only the last part of the recording, such as 30m or 2h.
    #[arg(long, value_name = "TIME", value_parser = span, default_value = "400d", hide_default_value = true)]
    last: Span,
    /// Also prints routine events.
    #[arg(long)]
    all: bool,
    /// Also writes an interactive HTML report to this file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

fn span(text: &str) -> Result<Span, String> {
    Span::parse(text).ok_or_else(|| "expected a number followed by s, m, h or d, such as 30m".into())
}

pub(super) fn recording(arguments: &RecordingOptions) -> Result<Ended> {
    let recordings: Result<Vec<File>, String> = arguments.files.iter().map(|path| File::read(path)).collect();
    let recordings = recordings.map_err(Misasked)?;
    recordings.iter().flat_map(|one| &one.unread).for_each(|line| remark(line));
    let history = recorded::history(&recordings, arguments.last.ms());
    let (clocks, told) = (recorded::clocks(&recordings), overview(&history));
    let title = format!("Recording of {}", history.nodes.join(", "));
    if let Some(file) = &arguments.html {
        let page = Page { title: &title, about: "", replay: "", weather: &clocks, history: &history, story: &told };
        std::fs::write(file, html::page(&page)).with_context(|| file.display().to_string())?;
    }
    let mut out = out();
    writeln!(out, "{title}")?;
    clocks.iter().try_for_each(|line| writeln!(out, "{line}"))?;
    let detail = if arguments.all { Detail::All } else { Detail::Usual };
    write!(out, "\n{}\nSummary\n", timeline(&history, detail))?;
    told.iter().try_for_each(|sentence| writeln!(out, "  {}", sentence.text))?;
    Ok(Ended::Well)
}
