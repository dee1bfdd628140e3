//! Reads a plan from TOML. Each error names the file and the line. Unknown keys are errors.

pub(crate) mod scope;

use std::ops::Range;

use serde::Deserialize;
use symbolon_core::characters::SuspiciousChar;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Error, ValueDeserializer};

use super::promise::{self, Variation};
use super::write::inline_toml;
use super::{
    Anchor, Expect, MAX_PLAN_ENTRIES, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step, StepAction, VERSION, hints,
};

/// The keys whose text is only displayed.
const FREE_TEXT_KEYS: [&str; 6] = ["story", "scene", "name", "description", "covers", "because"];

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
struct ParseError {
    offset: usize,
    problem: String,
}

/// The keys of a step without `do`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StepHead {
    scene: Option<String>,
    at: Option<Span>,
    when: Option<Anchor>,
    #[serde(default)]
    on: NodeSelector,
    #[serde(default)]
    refused: bool,
    because: Option<String>,
    within: Option<Span>,
}

/// Reads the text of a plan. [`Plan::parse`] then checks the names in it.
pub(crate) fn read(file: &str, text: &str) -> Result<Plan, PlanError> {
    read_variation(file, text, Variation::Position(0))
}

/// Like [`read`], with other values of `[vary]`.
pub(crate) fn read_variation(file: &str, template: &str, variation: Variation) -> Result<Plan, PlanError> {
    let error = |line, problem| PlanError { file: file.into(), line, problem };
    let text = &promise::choose_variation(template, variation)
        .map_err(|problem| error(line_of_key(template, "vary"), problem))?;
    let mut plan = parse_plan(text).map_err(|ParseError { offset, problem }| {
        error(line_at_offset(text, offset), hints::improve_message(text, offset, problem))
    })?;
    plan.complete_promise(template);
    Ok(plan)
}

/// The line of a key outside the acts, given as a dotted path. If a part of the path is missing, it is the line of the
/// part before it.
pub(crate) fn line_of_key(text: &str, path: &str) -> usize {
    let Ok(document) = DeTable::parse(text) else { return 1 };
    let (mut table, mut offset) = (Some(document.get_ref()), 0);
    for part in path.split('.') {
        let found = table.and_then(|table| table.get_key_value(part));
        let Some((key, value)) = found else { break };
        (table, offset) = (value.get_ref().as_table(), key.span().start);
    }
    line_at_offset(text, offset)
}

/// The line of a byte offset, counted from 1.
fn line_at_offset(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

fn parse_plan(text: &str) -> Result<Plan, ParseError> {
    let document = DeTable::parse(text)?;
    let document_span = document.span();
    let mut table = document.into_inner();
    check_version(&table)?;
    if table.contains_key("promise") {
        table.remove("vary");
    }
    check_characters(text, &table)?;
    let steps = take_tables(&mut table, "step")?;
    let expects = take_tables(&mut table, "expect")?;
    let mut plan = parse_header(Spanned::new(document_span, table))?;
    let mut acts = Vec::with_capacity(steps.len() + expects.len());
    let mut starts_without_auth = Vec::new();
    for step in steps {
        let (start, line) = (step.span().start, line_at_offset(text, step.span().start));
        let action = step.get_ref().get("do").and_then(|action| action.get_ref().as_table());
        if action.is_some_and(|action| !action.contains_key("auth")) {
            starts_without_auth.push(start);
        }
        let (scene, step) = read_step(step)?;
        acts.push((start, PlanEntry { line, scene, what: PlanItem::Step(step) }));
    }
    for expect in expects {
        let (start, line) = (expect.span().start, line_at_offset(text, expect.span().start));
        let mut expect: Expect = from_table(expect)?;
        acts.push((start, PlanEntry { line, scene: expect.scene.take(), what: PlanItem::Expect(expect) }));
    }
    if acts.len() > MAX_PLAN_ENTRIES {
        return Err(ParseError {
            offset: acts[MAX_PLAN_ENTRIES].0,
            problem: format!("a plan may have at most {MAX_PLAN_ENTRIES} steps and expectations"),
        });
    }
    // TOML parses steps and expectations into separate arrays. Their offsets restore the order of the file.
    acts.sort_by_key(|(start, _)| *start);
    plan.story = plan.story.trim().into();
    let (starts, acts): (Vec<usize>, _) = acts.into_iter().unzip();
    plan.acts = acts;

    for index in starts_without_auth.iter().filter_map(|start| starts.binary_search(start).ok()) {
        plan.infer_client_auth(index);
    }
    Ok(plan)
}

/// Reads everything but the acts. An error about an unknown key also lists `step` and `expect`, which are read
/// elsewhere.
fn parse_header(table: Spanned<DeTable<'_>>) -> Result<Plan, ParseError> {
    let keys: Vec<usize> = table.get_ref().keys().map(|key| key.span().start).collect();
    from_table(table).map_err(|mut error| {
        if error.problem.starts_with("unknown field") && keys.contains(&error.offset) {
            error.problem.push_str(", `step`, `expect`");
        }
        error
    })
}

/// Checks the version before anything else, because a later version may give every key another meaning.
fn check_version(table: &DeTable<'_>) -> Result<(), ParseError> {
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
            Err(error_at(version.span(), problem))
        }
    }
}

/// Refuses unintended characters in keys, names and durations. Two names that only look alike would be two things.
fn check_characters(text: &str, table: &DeTable<'_>) -> Result<(), ParseError> {
    table.iter().try_for_each(|(key, value)| {
        let name: &str = key.get_ref();
        match SuspiciousChar::in_identifier(name, text.get(key.span()).unwrap_or(name)) {
            Some(suspect) => Err(error_at(key.span(), format!("the key {name:?} contains {suspect}"))),
            None if FREE_TEXT_KEYS.contains(&name) => Ok(()),
            None => check_value(text, name, value),
        }
    })
}

fn check_value(text: &str, key: &str, value: &Spanned<DeValue<'_>>) -> Result<(), ParseError> {
    match value.get_ref() {
        DeValue::Table(table) => check_characters(text, table),
        DeValue::Array(items) => items.iter().try_for_each(|item| check_value(text, key, item)),
        DeValue::String(string) => {
            match SuspiciousChar::in_identifier(string, text.get(value.span()).unwrap_or(string)) {
                Some(suspect) => Err(error_at(value.span(), format!("the value of `{key}` contains {suspect}"))),
                None => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

/// Takes the list `[[key]]` out of the table.
fn take_tables<'i>(table: &mut DeTable<'i>, key: &str) -> Result<Vec<Spanned<DeTable<'i>>>, ParseError> {
    let Some(found) = table.remove(key) else { return Ok(Vec::new()) };
    let wrong = |span| error_at(span, format!("`{key}` must be an array of tables; write [[{key}]]"));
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

fn read_step(step: Spanned<DeTable<'_>>) -> Result<(Option<String>, Step), ParseError> {
    let span = step.span();
    let mut table = step.into_inner();
    let Some(action) = table.remove("do") else {
        return Err(error_at(span, "a step requires `do`, such as do = { create-client = \"shop\" }".into()));
    };
    let head: StepHead = from_table(Spanned::new(span, table))?;
    let span = action.span();
    let DeValue::Table(action) = action.into_inner() else {
        return Err(error_at(span, "`do` must be a table, such as do = { create-client = \"shop\" }".into()));
    };
    let mut keys =
        action.keys().filter_map(|key| StepAction::KEYS.iter().copied().find(|known| known == key.get_ref()));
    let Some(key) = keys.next() else {
        let first = action.keys().min_by_key(|key| key.span().start);
        return Err(error_at(span, hints::unknown_action_message(first.map(|key| key.get_ref().as_ref()))));
    };
    if let Some(second) = keys.next() {
        return Err(error_at(
            span,
            format!("a step must have exactly one action, but this one has `{key}` and `{second}`"),
        ));
    }
    drop(keys);
    let action = StepAction::read(key, deserializer(Spanned::new(span, action)))?;
    let StepHead { scene, at, when, on, refused, because, within } = head;
    Ok((scene, Step { at, when, on, refused, because, within, verb: action }))
}

impl StepAction {
    /// An action of the same kind, read from this table. `None` if the table is not valid for that kind.
    pub(crate) fn with_options(&self, table: &toml::Table) -> Option<StepAction> {
        StepAction::read(self.key(), ValueDeserializer::parse(&inline_toml(table)).ok()?).ok()
    }
}

fn deserializer(table: Spanned<DeTable<'_>>) -> ValueDeserializer<'_> {
    let span = table.span();
    ValueDeserializer::from(Spanned::new(span, DeValue::Table(table.into_inner())))
}

fn from_table<'de, T: Deserialize<'de>>(table: Spanned<DeTable<'de>>) -> Result<T, ParseError> {
    Ok(T::deserialize(deserializer(table))?)
}

fn error_at(span: Range<usize>, problem: String) -> ParseError {
    ParseError { offset: span.start, problem }
}

impl From<Error> for ParseError {
    fn from(error: Error) -> ParseError {
        let problem = error.message().lines().next().unwrap_or_default().into();
        ParseError { offset: error.span().map_or(0, |span| span.start), problem }
    }
}
