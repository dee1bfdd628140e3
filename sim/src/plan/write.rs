//! Serializes a plan as TOML, with its steps and expectations in order. Parsing the text gives the same plan.

use std::fmt::Write as _;

use serde::Serialize;
use toml::ser::ValueSerializer;

use super::{NodeSelector, Plan, PlanEntry, PlanItem};

/// The plan as the text of a TOML file.
pub(super) fn write(plan: &Plan) -> String {
    let mut text = toml::to_string_pretty(plan).expect("a plan is made of strings, numbers and tables");
    for act in &plan.acts {
        text.push('\n');
        // Writing to a string cannot fail.
        let _ = write_entry(&mut text, plan, act);
    }
    text
}

fn write_entry(text: &mut String, plan: &Plan, act: &PlanEntry) -> std::fmt::Result {
    let key = if matches!(act.what, PlanItem::Step(_)) { "step" } else { "expect" };
    writeln!(text, "[[{key}]]")?;
    if let Some(scene) = &act.scene {
        writeln!(text, "scene = {}", inline_toml(scene))?;
    }
    match &act.what {
        PlanItem::Step(step) => {
            if let Some(at) = step.at {
                writeln!(text, "at = {}", inline_toml(&at))?;
            }
            if let Some(anchor) = &step.when {
                writeln!(text, "when = {}", inline_toml(anchor))?;
            }
            if step.on != NodeSelector::default() {
                writeln!(text, "on = {}", inline_toml(&step.on))?;
            }
            if step.refused {
                writeln!(text, "refused = true")?;
            }
            if let Some(because) = &step.because {
                writeln!(text, "because = {}", inline_toml(because))?;
            }
            if let Some(within) = step.within {
                writeln!(text, "within = {}", inline_toml(&within))?;
            }
            let mut action = inline_toml(&step.verb);
            // Serialization omits the default, for which parsing would choose another method here.
            if plan.lacks_client_secret(&step.verb) {
                action.insert_str(action.len() - " }".len(), ", auth = \"none\"");
            }
            writeln!(text, "do = {action}")
        }
        PlanItem::Expect(expect) => {
            let table = toml::Table::try_from(expect).expect("an expectation is a table");
            table.iter().try_for_each(|(key, value)| writeln!(text, "{key} = {}", inline_toml(value)))
        }
    }
}

/// A value on one line, with its keys in the order in which the type declares them.
pub(super) fn inline_toml(value: &impl Serialize) -> String {
    let mut text = String::new();
    value.serialize(ValueSerializer::new(&mut text)).expect("plans are made of strings, numbers and tables");
    text
}
