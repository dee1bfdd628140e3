//! Merges the results of many machines, as if one machine had run all seeds. Results that do not belong together are
//! refused, and missing shares are named.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::line::{FORM, Failed, Head, Line, Sum};
use super::seeds::{Seeds, Shard};

/// The most missing shares of a seed range that are listed one by one. The others are only counted.
const MOST_NAMED: usize = 20;

/// The output of one machine.
pub struct Part {
    /// The file that this machine's output was read from.
    file: String,
    head: Head,
    failed: Vec<Failed>,
    /// The totals. `None` if the output ends before them.
    sum: Option<Sum>,
}

/// The merged results of all machines, with the failures in the order of their seeds.
pub struct Merged {
    pub head: Head,
    pub failed: Vec<Failed>,
    pub sum: Sum,
}

/// Reads a file with the output of one machine, or of several in a row. An error names the first line that is invalid
/// or stands in the wrong place.
pub fn read(file: &str, text: &str) -> Result<Vec<Part>, String> {
    let mut parts: Vec<Part> = Vec::new();
    for (at, text) in text.lines().enumerate().filter(|(_, text)| !text.trim().is_empty()) {
        let wrong = |what: &dyn Display| format!("{file}:{}: {what}", at + 1);
        known_form(text).map_err(|what| wrong(&what))?;
        let line: Line = serde_json::from_str(text).map_err(|error| wrong(&error))?;
        let open = parts.last_mut().filter(|part| part.sum.is_none());
        match (line, open) {
            (Line::Head(head), _) => {
                parts.push(Part { file: file.to_owned(), head, failed: Vec::new(), sum: None });
            }
            (Line::Failed(failed), Some(part)) => part.failed.push(failed),
            (Line::Sum(sum), Some(part)) => part.sum = Some(sum),
            (Line::Failed(_) | Line::Sum(_), None) => {
                return Err(wrong(&"this line is not preceded by a `head` line"));
            }
        }
    }
    match parts.is_empty() {
        true => Err(format!("{file} is empty; expected the output of `fuzz --json`")),
        false => Ok(parts),
    }
}

/// Checks the version before the line is parsed, because a newer version may have other fields.
fn known_form(text: &str) -> Result<(), String> {
    let value: serde_json::Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    match value.get("form") {
        Some(form) if form.as_u64() != Some(u64::from(FORM)) => {
            Err(format!("unsupported result format {form}; this version reads format {FORM}"))
        }
        Some(_) | None => Ok(()),
    }
}

/// Merges the outputs of several machines. An error says which of them do not belong together, and why.
pub fn merge(parts: &[Part], mode_name: fn(&str) -> &str) -> Result<Merged, String> {
    let first = parts.first().ok_or("there is nothing to merge")?;
    for part in parts {
        same_kind(first, part, mode_name)?;
        if !part.head.missing.is_empty() {
            let missing = part.head.missing.join(", ");
            return Err(format!(
                "{} is an incomplete merge (missing: {missing}); merge the original files instead",
                part.file
            ));
        }
    }
    for (at, one) in parts.iter().enumerate() {
        parts[at + 1..].iter().try_for_each(|other| apart(one, other))?;
    }
    let mut sum = Sum::default();
    parts.iter().filter_map(|part| part.sum.as_ref()).for_each(|part| sum.join(part));
    let failed: BTreeSet<Failed> = parts.iter().flat_map(|part| part.failed.iter().cloned()).collect();
    let head = Head { seeds: joined(parts), shard: Shard::WHOLE, missing: missing(parts), ..first.head.clone() };
    Ok(Merged { head, failed: failed.into_iter().collect(), sum })
}

fn same_kind(one: &Part, other: &Part, mode_name: fn(&str) -> &str) -> Result<(), String> {
    let (a, b) = (&one.head, &other.head);
    let planted = |head: &Head| head.planted.clone().unwrap_or_else(|| "none".into());
    let scenario = |head: &Head| head.scenario.as_ref().map_or("none".into(), |scenario| scenario.hash.clone());
    for (kind, a, b) in [
        ("commit", a.build.commit.clone(), b.build.commit.clone()),
        ("lock file", a.build.lock.clone(), b.build.lock.clone()),
        ("mode", mode_name(&a.world).to_owned(), mode_name(&b.world).to_owned()),
        ("mutant", planted(a), planted(b)),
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
fn apart(one: &Part, other: &Part) -> Result<(), String> {
    let (a, b) = (&one.head, &other.head);
    if a.seeds == b.seeds && a.shard.of == b.shard.of && a.shard.number != b.shard.number {
        return Ok(());
    }
    let meeting = a.seeds.iter().flat_map(|a| b.seeds.iter().map(move |b| (*a, *b))).find(|(a, b)| a.meets(*b));
    meeting.map_or(Ok(()), |(seeds, others)| {
        Err(format!(
            "cannot merge overlapping seeds: {} has shard {} of {seeds}, and {} has shard {} of {others}",
            one.file, a.shard, other.file, b.shard
        ))
    })
}

/// The shares of the seeds for which there is no output, or whose output has no totals.
fn missing(parts: &[Part]) -> Vec<String> {
    let mut shares: BTreeMap<(&[Seeds], u64), BTreeSet<u64>> = BTreeMap::new();
    for Part { head, .. } in parts {
        shares.entry((&head.seeds, head.shard.of)).or_default().insert(head.shard.number);
    }
    let name = |seeds: &[Seeds], shard: Shard| format!("shard {shard} of {}", Seeds::words(seeds));
    let mut missing = Vec::new();
    for ((seeds, of), there) in shares {
        let absent = (1..=of).filter(|number| !there.contains(number));
        missing.extend(absent.take(MOST_NAMED).map(|number| name(seeds, Shard { number, of })));
        let unnamed = (of - there.len() as u64).saturating_sub(MOST_NAMED as u64);
        missing.extend((unnamed > 0).then(|| format!("{unnamed} more")));
    }
    for Part { file, head, .. } in parts.iter().filter(|part| part.sum.is_none()) {
        missing.push(format!("the totals of {} ({file} is truncated)", name(&head.seeds, head.shard)));
    }
    missing
}

/// All seed ranges in order, adjacent ones joined.
fn joined(parts: &[Part]) -> Vec<Seeds> {
    let ranges: BTreeSet<Seeds> = parts.iter().flat_map(|part| part.head.seeds.iter().copied()).collect();
    let mut joined: Vec<Seeds> = Vec::new();
    for seeds in ranges {
        match joined.last_mut().filter(|last| last.end == seeds.first) {
            Some(last) => last.end = seeds.end,
            None => joined.push(seeds),
        }
    }
    joined
}
