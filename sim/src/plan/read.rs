//! Reads a plan from TOML. Each error names the file and the line. Unknown keys are errors.

use std::ops::Range;

use serde::Deserialize;
use symbolon_core::characters::Suspect;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Error, ValueDeserializer};

use super::{Act, Expect, MAX_ACTS, On, Plan, Span, Step, VERSION, Verb, What, hints};

/// The keys whose text is only displayed.
const PROSE: [&str; 4] = ["story", "scene", "name", "description"];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}: {problem}")]
pub struct PlanError {
    /// The file, as the caller named it.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
    /// A description of the mistake, and of what would be right.
    pub problem: String,
}

/// A mistake in a plan file, and its byte offset.
struct Broken {
    offset: usize,
    problem: String,
}

/// The keys of a step without `do`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StepHead {
    scene: Option<String>,
    at: Option<Span>,
    #[serde(default)]
    on: On,
    #[serde(default)]
    refused: bool,
}

/// Reads the text of a plan. [`super::check`] then checks the names in it.
pub(super) fn read(file: &str, text: &str) -> Result<Plan, PlanError> {
    plan(text).map_err(|broken| PlanError {
        file: file.into(),
        line: line_of(text, broken.offset),
        problem: hints::explain(text, broken.offset, broken.problem),
    })
}

/// The line of a key outside the acts, given as a dotted path. If a part of the path is missing, it is the line of the
/// part before it.
pub(super) fn line_of_key(text: &str, path: &str) -> usize {
    let Ok(document) = DeTable::parse(text) else { return 1 };
    let (mut table, mut offset) = (Some(document.get_ref()), 0);
    for part in path.split('.') {
        let alias = if part == "faults" { "weather" } else { part };
        let found = table.and_then(|table| table.get_key_value(part).or_else(|| table.get_key_value(alias)));
        let Some((key, value)) = found else { break };
        (table, offset) = (value.get_ref().as_table(), key.span().start);
    }
    line_of(text, offset)
}

/// The line of a byte offset, counted from 1.
fn line_of(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

fn plan(text: &str) -> Result<Plan, Broken> {
    let document = DeTable::parse(text)?;
    let whole = document.span();
    let mut table = document.into_inner();
    version(&table)?;
    check_characters(text, &table)?;
    let steps = tables(&mut table, "step")?;
    let expects = tables(&mut table, "expect")?;
    let mut plan = head(Spanned::new(whole, table))?;
    let mut acts = Vec::with_capacity(steps.len() + expects.len());
    for step in steps {
        let (start, line) = (step.span().start, line_of(text, step.span().start));
        let (scene, step) = read_step(step)?;
        acts.push((start, Act { line, scene, what: What::Step(step) }));
    }
    for expect in expects {
        let (start, line) = (expect.span().start, line_of(text, expect.span().start));
        let mut expect: Expect = from_table(expect)?;
        acts.push((start, Act { line, scene: expect.scene.take(), what: What::Expect(expect) }));
    }
    if acts.len() > MAX_ACTS {
        return Err(Broken {
            offset: acts[MAX_ACTS].0,
            problem: format!("a plan may have at most {MAX_ACTS} steps and expectations"),
        });
    }
    acts.sort_by_key(|(start, _)| *start);
    plan.story = plan.story.trim().into();
    plan.acts = acts.into_iter().map(|(_, act)| act).collect();
    Ok(plan)
}

/// Reads everything but the acts. An error about an unknown key also lists `step` and `expect`, which are read
/// elsewhere.
fn head(table: Spanned<DeTable<'_>>) -> Result<Plan, Broken> {
    let keys: Vec<usize> = table.get_ref().keys().map(|key| key.span().start).collect();
    from_table(table).map_err(|mut broken| {
        if broken.problem.starts_with("unknown field") && keys.contains(&broken.offset) {
            broken.problem.push_str(", `step`, `expect`");
        }
        broken
    })
}

/// Checks the version before anything else, because a later version may give every key another meaning.
fn version(table: &DeTable<'_>) -> Result<(), Broken> {
    let Some(version) = table.get("version") else { return Ok(()) };
    match version.get_ref() {
        DeValue::Integer(number) if number.as_str() == VERSION.to_string() => Ok(()),
        other => {
            let found = match other {
                DeValue::Integer(number) => number.as_str().to_owned(),
                _ => "(not an integer)".into(),
            };
            let problem =
                format!("unsupported scenario format version {found}; this simulator reads version {VERSION}");
            Err(at(version.span(), problem))
        }
    }
}

/// Refuses unintended characters in keys, names and durations. Two names that only look alike would be two things.
fn check_characters(text: &str, table: &DeTable<'_>) -> Result<(), Broken> {
    table.iter().try_for_each(|(key, value)| {
        let name: &str = key.get_ref();
        match Suspect::in_identifier(name, text.get(key.span()).unwrap_or(name)) {
            Some(suspect) => Err(at(key.span(), format!("the key {name:?} contains {suspect}"))),
            None if PROSE.contains(&name) => Ok(()),
            None => check_value(text, name, value),
        }
    })
}

fn check_value(text: &str, key: &str, value: &Spanned<DeValue<'_>>) -> Result<(), Broken> {
    match value.get_ref() {
        DeValue::Table(table) => check_characters(text, table),
        DeValue::Array(items) => items.iter().try_for_each(|item| check_value(text, key, item)),
        DeValue::String(string) => match Suspect::in_identifier(string, text.get(value.span()).unwrap_or(string)) {
            Some(suspect) => Err(at(value.span(), format!("the value of `{key}` contains {suspect}"))),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Takes the list `[[key]]` out of the table.
fn tables<'i>(table: &mut DeTable<'i>, key: &str) -> Result<Vec<Spanned<DeTable<'i>>>, Broken> {
    let Some(found) = table.remove(key) else { return Ok(Vec::new()) };
    let wrong = |span| at(span, format!("`{key}` must be an array of tables; write [[{key}]]"));
    let span = found.span();
    let DeValue::Array(items) = found.into_inner() else { return Err(wrong(span)) };
    items
        .into_iter()
        .map(|item| {
            let span = item.span();
            match item.into_inner() {
                DeValue::Table(table) => Ok(Spanned::new(span, table)),
                _ => Err(wrong(span)),
            }
        })
        .collect()
}

fn read_step(step: Spanned<DeTable<'_>>) -> Result<(Option<String>, Step), Broken> {
    let span = step.span();
    let mut table = step.into_inner();
    let Some(verb) = table.remove("do") else {
        return Err(at(span, "a step requires `do`, such as do = { create-client = \"shop\" }".into()));
    };
    let head: StepHead = from_table(Spanned::new(span, table))?;
    let span = verb.span();
    let DeValue::Table(verb) = verb.into_inner() else {
        return Err(at(span, "`do` must be a table, such as do = { create-client = \"shop\" }".into()));
    };
    let mut keys = verb.keys().filter_map(|key| Verb::canonical_key(key.get_ref()));
    let Some(key) = keys.next() else {
        let first = verb.keys().min_by_key(|key| key.span().start);
        return Err(at(span, hints::unknown_action(first.map(|key| key.get_ref().as_ref()))));
    };
    if let Some(second) = keys.next() {
        return Err(at(
            span,
            format!("a step must have exactly one action, but this one has `{key}` and `{second}`"),
        ));
    }
    drop(keys);
    let verb = Verb::read(key, deserializer(Spanned::new(span, verb)))?;
    Ok((head.scene, Step { at: head.at, on: head.on, refused: head.refused, verb }))
}

fn deserializer(table: Spanned<DeTable<'_>>) -> ValueDeserializer<'_> {
    let span = table.span();
    ValueDeserializer::from(Spanned::new(span, DeValue::Table(table.into_inner())))
}

fn from_table<'de, T: Deserialize<'de>>(table: Spanned<DeTable<'de>>) -> Result<T, Broken> {
    Ok(T::deserialize(deserializer(table))?)
}

fn at(span: Range<usize>, problem: String) -> Broken {
    Broken { offset: span.start, problem }
}

impl From<Error> for Broken {
    fn from(error: Error) -> Broken {
        let problem = error.message().lines().next().unwrap_or_default().into();
        Broken { offset: error.span().map_or(0, |span| span.start), problem }
    }
}
