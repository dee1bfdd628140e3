//! Merges the results of several machines, as if one machine had run all seeds. Incompatible results are rejected,
//! and missing shards are reported.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::json_lines::{FORMAT_VERSION, FailedSeed, Header, OutputLine, RunTotals};
use super::seeds::{Seeds, Shard};

/// The maximum number of missing shards that are listed for a seed range. The rest are only counted.
const MAX_LISTED_SHARDS: usize = 20;

/// The output of one machine.
pub struct ShardOutput {
    /// The file that this machine's output was read from.
    file: String,
    header: Header,
    failed: Vec<FailedSeed>,
    /// The totals. `None` if the output ends before them.
    totals: Option<RunTotals>,
}

/// The merged results of all machines, with the failures in the order of their seeds.
pub struct MergedResults {
    pub head: Header,
    pub failed: Vec<FailedSeed>,
    pub sum: RunTotals,
}

/// Reads a file with the output of one machine, or of several in a row. An error names the first line that is invalid
/// or stands in the wrong place.
pub fn read(file: &str, text: &str) -> Result<Vec<ShardOutput>, String> {
    let mut outputs: Vec<ShardOutput> = Vec::new();
    for (at, text) in text.lines().enumerate().filter(|(_, text)| !text.trim().is_empty()) {
        let located = |problem: &dyn Display| format!("{file}:{}: {problem}", at + 1);
        check_version(text).map_err(|problem| located(&problem))?;
        let line: OutputLine = serde_json::from_str(text).map_err(|error| located(&error))?;
        let open = outputs.last_mut().filter(|output| output.totals.is_none());
        match (line, open) {
            (OutputLine::Head(header), _) => {
                outputs.push(ShardOutput { file: file.to_owned(), header, failed: Vec::new(), totals: None });
            }
            (OutputLine::Failed(failed), Some(output)) => output.failed.push(failed),
            (OutputLine::Sum(totals), Some(output)) => output.totals = Some(totals),
            (OutputLine::Failed(_) | OutputLine::Sum(_), None) => {
                return Err(located(&"this line is not preceded by a `head` line"));
            }
        }
    }
    match outputs.is_empty() {
        true => Err(format!("{file} is empty; expected the output of `fuzz --json`")),
        false => Ok(outputs),
    }
}

/// Checks the version before the line is parsed, because a newer version may have other fields.
fn check_version(text: &str) -> Result<(), String> {
    let value: serde_json::Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    match value.get("form") {
        Some(form) if form.as_u64() != Some(u64::from(FORMAT_VERSION)) => {
            Err(format!("unsupported result format {form}; this version reads format {FORMAT_VERSION}"))
        }
        Some(_) | None => Ok(()),
    }
}

/// Merges the outputs of several machines. An error says which of them do not belong together, and why.
pub fn merge(outputs: &[ShardOutput]) -> Result<MergedResults, String> {
    let first = outputs.first().ok_or("there is nothing to merge")?;
    for output in outputs {
        check_compatible(first, output)?;
        if !output.header.missing.is_empty() {
            let missing = output.header.missing.join(", ");
            return Err(format!(
                "{} is an incomplete merge (missing: {missing}); merge the original files instead",
                output.file
            ));
        }
    }
    for (at, one) in outputs.iter().enumerate() {
        outputs[at + 1..].iter().try_for_each(|other| check_disjoint(one, other))?;
    }
    let mut totals = RunTotals::default();
    outputs.iter().filter_map(|output| output.totals.as_ref()).for_each(|output| totals.merge(output));
    let failed: BTreeSet<FailedSeed> = outputs.iter().flat_map(|output| output.failed.iter().cloned()).collect();
    let header = Header {
        seeds: merge_ranges(outputs),
        shard: Shard::WHOLE,
        missing: missing_shards(outputs),
        ..first.header.clone()
    };
    Ok(MergedResults { head: header, failed: failed.into_iter().collect(), sum: totals })
}

fn check_compatible(one: &ShardOutput, other: &ShardOutput) -> Result<(), String> {
    let (a, b) = (&one.header, &other.header);
    let mutant = |header: &Header| header.planted.clone().unwrap_or_else(|| "none".into());
    let scenario = |header: &Header| header.scenario.as_ref().map_or("none".into(), |scenario| scenario.hash.clone());
    for (kind, a, b) in [
        ("commit", a.build.commit.clone(), b.build.commit.clone()),
        ("lock file", a.build.lock.clone(), b.build.lock.clone()),
        ("mode", a.world.clone(), b.world.clone()),
        ("mutant", mutant(a), mutant(b)),
        ("scenario", scenario(a), scenario(b)),
    ] {
        if a != b {
            let (one, other) = (&one.file, &other.file);
            return Err(format!("cannot merge results: {one} has {kind} {a}, but {other} has {b}"));
        }
    }
    Ok(())
}

/// Refuses the outputs of two machines that may have seeds in common. Different shares of one range never overlap.
fn check_disjoint(one: &ShardOutput, other: &ShardOutput) -> Result<(), String> {
    let (a, b) = (&one.header, &other.header);
    if a.seeds == b.seeds && a.shard.of == b.shard.of && a.shard.number != b.shard.number {
        return Ok(());
    }
    let overlap = a.seeds.iter().flat_map(|a| b.seeds.iter().map(move |b| (*a, *b))).find(|(a, b)| a.overlaps(*b));
    overlap.map_or(Ok(()), |(seeds, others)| {
        Err(format!(
            "cannot merge overlapping seeds: {} has shard {} of {seeds}, and {} has shard {} of {others}",
            one.file, a.shard, other.file, b.shard
        ))
    })
}

/// The shares of the seeds for which there is no output, or whose output has no totals.
fn missing_shards(outputs: &[ShardOutput]) -> Vec<String> {
    let mut shards: BTreeMap<(&[Seeds], u64), BTreeSet<u64>> = BTreeMap::new();
    for ShardOutput { header, .. } in outputs {
        shards.entry((&header.seeds, header.shard.of)).or_default().insert(header.shard.number);
    }
    let name = |seeds: &[Seeds], shard: Shard| format!("shard {shard} of {}", Seeds::format_list(seeds));
    let mut missing = Vec::new();
    for ((seeds, of), present) in shards {
        let absent = (1..=of).filter(|number| !present.contains(number));
        missing.extend(absent.take(MAX_LISTED_SHARDS).map(|number| name(seeds, Shard { number, of })));
        let unlisted = (of - present.len() as u64).saturating_sub(MAX_LISTED_SHARDS as u64);
        missing.extend((unlisted > 0).then(|| format!("{unlisted} more")));
    }
    for ShardOutput { file, header, .. } in outputs.iter().filter(|output| output.totals.is_none()) {
        missing.push(format!("the totals of {} ({file} is truncated)", name(&header.seeds, header.shard)));
    }
    missing
}

/// All seed ranges in order, adjacent ones joined.
fn merge_ranges(outputs: &[ShardOutput]) -> Vec<Seeds> {
    let ranges: BTreeSet<Seeds> = outputs.iter().flat_map(|output| output.header.seeds.iter().copied()).collect();
    let mut joined: Vec<Seeds> = Vec::new();
    for seeds in ranges {
        match joined.last_mut().filter(|last| last.end == seeds.first) {
            Some(last) => last.end = seeds.end,
            None => joined.push(seeds),
        }
    }
    joined
}
