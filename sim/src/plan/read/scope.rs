//! Reads a scope file: a scenario's settings and setup, and the operations, faults and limits that `explore` combines.

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, ValueDeserializer};

use super::{
    ParseError, check_characters, check_version, error_at, from_table, line_at_offset, read_step, take_tables,
};
use crate::plan::{Expect, Plan, PlanEntry, PlanError, PlanItem, Span, Step, StepAction, hints};

pub(crate) struct ScopeFile {
    /// The top-level settings, without any steps.
    pub settings: Plan,
    pub limits: Limits,
    pub faults: Vec<FaultEntry>,
    /// The faults of rounds that the file lists, as an alternative to those of the first messages.
    pub round_faults: Vec<PlanEntry>,
    pub operations: Vec<Operation>,
}

/// The table `[scope]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Limits {
    pub max_faults: usize,
    /// The time until the first fault ends.
    pub outage: Span,
    /// The times between the ends of two faults.
    pub intervals: Vec<Span>,
    pub max_message_faults: usize,
    /// How many messages on each link can be lost or delayed.
    pub first_messages: u8,
    pub message_delay: Span,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            max_faults: 1,
            outage: Span::from_ms(1_000),
            intervals: vec![Span::from_ms(300)],
            max_message_faults: 0,
            first_messages: 1,
            message_delay: Span::from_ms(1_000),
        }
    }
}

/// When a fault begins, relative to the operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Onset {
    #[default]
    Before,
    After,
}

#[derive(Clone)]
pub(crate) struct FaultEntry {
    pub line: usize,
    pub onset: Onset,
    pub step: Step,
}

pub(crate) struct Operation {
    pub line: usize,
    /// The scope's settings and setup, followed by the operation's own.
    pub setup: Plan,
    /// Steps that must succeed despite the faults.
    pub run: Vec<PlanEntry>,
    /// Requests that are sent after each return, and may be rejected.
    pub probe: Vec<PlanEntry>,
    /// Entries that must pass after the last return.
    pub check: Vec<PlanEntry>,
}

impl FaultEntry {
    /// The fault's action with `for` set, or `None` if it has no such option or sets it already.
    pub(crate) fn lasting(&self, span: Span) -> Option<StepAction> {
        let mut table = toml::Table::try_from(&self.step.verb).ok().filter(|table| !table.contains_key("for"))?;
        table.insert("for".into(), span.to_string().into());
        self.step.verb.with_options(&table)
    }
}

pub(crate) fn read(file: &str, text: &str) -> Result<ScopeFile, PlanError> {
    parse_scope(text).map_err(|ParseError { offset, problem }| PlanError {
        file: file.into(),
        line: line_at_offset(text, offset),
        problem: hints::improve_message(text, offset, problem),
    })
}

fn parse_scope(text: &str) -> Result<ScopeFile, ParseError> {
    let mut document = DeTable::parse(text)?;
    let table = document.get_mut();
    check_version(table)?;
    check_characters(text, table)?;

    let Some(limits) = table.remove("scope") else {
        let problem = "the file is not a scope; add a [scope] table, or use `fuzz` to run a scenario";
        return Err(error_at(0..0, problem.into()));
    };
    let limits = Limits::deserialize(ValueDeserializer::from(limits))?;
    let setup = take_entries(text, table, "setup")?;
    let faults = take_tables(table, "fault")?.into_iter().map(|fault| read_fault(text, fault));
    let faults = faults.collect::<Result<_, _>>()?;
    let round_faults = take_entries(text, table, "round-fault")?;
    let operations = take_tables(table, "operation")?;
    let settings = read_settings(document.clone(), "`setup`, `scope`, `fault`, `round-fault`, `operation`")?;

    let operations = operations.into_iter().map(|operation| read_operation(text, operation, &document, &setup));
    Ok(ScopeFile { settings, limits, faults, round_faults, operations: operations.collect::<Result<_, _>>()? })
}

/// Reads the top-level keys of a scenario. The error about an unknown one also lists `other_keys`.
fn read_settings(table: Spanned<DeTable<'_>>, other_keys: &str) -> Result<Plan, ParseError> {
    for key in table.get_ref().keys() {
        let name: &str = key.get_ref();
        let remedy = match name {
            "step" | "expect" => "list the entry in `setup`, or in an operation's `run`, `probe` or `check`",
            "lenient" | "forgiving" | "promise" => "remove it, so that every plan must perform its operation",
            "mode" | "failure" => "remove it, and select the mode with `--world`",
            _ => continue,
        };
        return Err(error_at(key.span(), format!("a scope cannot have `{name}`; {remedy}")));
    }

    let offsets: Vec<usize> = table.get_ref().keys().map(|key| key.span().start).collect();
    let mut plan: Plan = from_table(table).map_err(|mut error| {
        if error.problem.starts_with("unknown field") && offsets.contains(&error.offset) {
            error.problem = format!("{}, {other_keys}", error.problem);
        }
        error
    })?;
    plan.story = plan.story.trim().into();
    Ok(plan)
}

fn read_fault(text: &str, mut table: Spanned<DeTable<'_>>) -> Result<FaultEntry, ParseError> {
    let line = line_at_offset(text, table.span().start);
    if let Some(key) = table.get_ref().keys().find(|key| !["on", "do", "begins"].contains(&key.get_ref().as_ref())) {
        let problem = format!("unknown field `{}`, expected one of `on`, `do`, `begins`", key.get_ref());
        return Err(error_at(key.span(), problem));
    }

    let onset = table.get_mut().remove("begins").map(|value| Onset::deserialize(ValueDeserializer::from(value)));
    Ok(FaultEntry { line, onset: onset.transpose()?.unwrap_or_default(), step: read_step(table)?.1 })
}

fn read_operation<'i>(
    text: &str,
    table: Spanned<DeTable<'i>>,
    shared_settings: &Spanned<DeTable<'i>>,
    shared_setup: &[PlanEntry],
) -> Result<Operation, ParseError> {
    let line = line_at_offset(text, table.span().start);
    let mut table = table.into_inner();
    let own_setup = take_entries(text, &mut table, "setup")?;
    let run = take_entries(text, &mut table, "run")?;
    let probe = take_entries(text, &mut table, "probe")?;
    let check = take_entries(text, &mut table, "check")?;

    let mut settings = shared_settings.clone();
    settings.get_mut().extend(table);
    let mut setup = read_settings(settings, "`setup`, `run`, `probe`, `check`")?;
    setup.acts = [shared_setup, &own_setup].concat();
    Ok(Operation { line, setup, run, probe, check })
}

/// Reads a list in which an entry with `do` is a step, and any other is an expectation.
fn take_entries(text: &str, table: &mut DeTable<'_>, key: &str) -> Result<Vec<PlanEntry>, ParseError> {
    let mut entries = Vec::new();
    for entry in take_tables(table, key)? {
        let line = line_at_offset(text, entry.span().start);
        if entry.get_ref().contains_key("do") {
            let (scene, step) = read_step(entry)?;
            entries.push(PlanEntry { line, scene, what: PlanItem::Step(step) });
        } else {
            let mut expect: Expect = from_table(entry)?;
            entries.push(PlanEntry { line, scene: expect.scene.take(), what: PlanItem::Expect(expect) });
        }
    }
    Ok(entries)
}
