//! Turns mistakes in a plan file into messages that name the key, the expected form and the likely intention.

use symbolon_core::characters::explain_syntax;
use toml::de::{DeTable, DeValue};

use super::StepAction;

/// Names with a lower Jaro-Winkler similarity are not suggested.
const MIN_SIMILARITY: f64 = 0.8;

/// Common words for actions that have another name.
const SYNONYMS: &[(&str, &str)] = &[
    ("crash", "kill"),
    ("shutdown", "stop"),
    ("start", "restart"),
    ("reboot", "restart"),
    ("freeze", "pause"),
    ("suspend", "pause"),
    ("split", "partition"),
    ("isolate", "partition"),
    ("disconnect", "cut"),
    ("delay", "clog"),
    ("repair", "heal"),
    ("reconnect", "heal"),
    ("sleep", "wait"),
    ("skew", "step-clock"),
    ("sign-in", "login"),
    ("sign-out", "logout"),
    ("create-user", "add-user"),
    ("add-client", "create-client"),
    ("create-scope", "define-scope"),
    ("delete-scope", "remove-scope"),
];

/// The keys whose values are rates in thousandths.
const RATE_KEYS: [&str; 7] = ["lost-requests", "lost-replies", "silent", "twice", "corrupt", "truncated", "permille"];

/// The message for a `do` table in which no key is an action. `first` is its first key.
pub(super) fn unknown_action_message(first: Option<&str>) -> String {
    let Some(first) = first else {
        return "`do` is empty; name an action, such as do = { kill = true }".into();
    };
    let synonym = SYNONYMS.iter().find(|(word, _)| first.eq_ignore_ascii_case(word)).map(|(_, action)| *action);
    match synonym.or_else(|| closest_match(first, StepAction::KEYS.iter().copied())) {
        Some(action) => format!("unknown action `{first}`; did you mean `{action}`?"),
        None => format!("unknown action `{first}`; the actions are {}", StepAction::KEYS.join(", ")),
    }
}

pub(super) fn closest_match<'a>(typed: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let typed = typed.to_lowercase().replace('_', "-");
    let scored = known.map(|name| (strsim::jaro_winkler(&typed, name), name));
    scored.filter(|(score, _)| *score >= MIN_SIMILARITY).max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, name)| name)
}

/// Improves a message of the TOML parser or of serde about the byte at `offset`. Other messages stay as they are.
pub(super) fn improve_message(text: &str, offset: usize, message: String) -> String {
    let Ok(document) = DeTable::parse(text) else { return explain_syntax(text, offset, &message) };
    if message.starts_with("unknown field") || message.starts_with("unknown variant") {
        // Serde quotes the unknown name and then all valid ones.
        let mut names = message.split('`').skip(1).step_by(2);
        return match names.next().and_then(|typed| Some((typed, closest_match(typed, names)?))) {
            Some((typed, name)) => {
                message.replacen(&format!("`{typed}`, e"), &format!("`{typed}` (did you mean `{name}`?), e"), 1)
            }
            None => message,
        };
    }
    let mismatch = message.strip_prefix("invalid type: ").or_else(|| message.strip_prefix("invalid value: "));
    match (mismatch.and_then(|rest| rest.rsplit_once(", expected ")), key_at(document.get_ref(), offset)) {
        (Some((found, expected)), Some(key)) => {
            let found = found.replace("sequence", "a list").replace("floating point", "the decimal number");
            format!(
                "`{key}` must be {}; found {}",
                expected_form(key, expected),
                if found == "map" { "a table" } else { &found }
            )
        }
        _ => message,
    }
}

/// The form that the value of a key must have. `expected` is serde's description of the type.
fn expected_form<'a>(key: &str, expected: &'a str) -> &'a str {
    match (key, expected) {
        _ if RATE_KEYS.contains(&key) => "an integer from 0 to 1000, in thousandths, such as 100 for 10%",
        ("cut" | "clog", _) => {
            "the name of one node, such as \"n2\" (write one step for each link, or use `partition`)"
        }
        ("partition", _) => "a list of groups of nodes, such as [[\"n1\"], [\"n2\", \"n3\"]]",
        (_, "struct DurationRange") => "a range of durations, such as { min = \"1ms\", max = \"5ms\" }",
        (_, "struct ClientExpectation" | "struct ScopeExpectation") => {
            "a table such as { id = \"shop\", is = \"visible\" }"
        }
        (_, "struct TokenExpectation") => "a table such as { id = \"t\", is = \"active\" }",
        (_, "struct SessionExpectation") => "a table such as { id = \"s\", is = \"alive\" }",
        (_, "struct AlarmExpectation") => "a table such as { id = \"cloned\", is = \"raised\" }",
        (_, "struct ApiExpectation") => "a table such as { path = \"/api/admin/users/eva\", status = 404 }",
        (_, "u8" | "u16" | "u32" | "u64" | "usize") => "a non-negative integer without quotes",
        (_, "i64") => "an integer without quotes",
        (_, "a boolean") => "true or false, without quotes",
        (_, "a string") => "a string in quotes",
        (_, "a sequence") => "a list in brackets, such as [\"a\", \"b\"]",
        _ if expected == "a map" || expected.starts_with("struct ") => "a table of keys and values",
        _ => expected,
    }
}

/// The innermost key whose value contains the byte at `offset`.
fn key_at<'a>(table: &'a DeTable<'_>, offset: usize) -> Option<&'a str> {
    fn key_in_value<'a>(value: &'a DeValue<'_>, offset: usize) -> Option<&'a str> {
        match value {
            DeValue::Table(table) => key_at(table, offset),
            DeValue::Array(items) => items.iter().find_map(|item| key_in_value(item.get_ref(), offset)),
            _ => None,
        }
    }
    table.iter().find_map(|(key, value)| {
        key_in_value(value.get_ref(), offset)
            .or_else(|| value.span().contains(&offset).then(|| key.get_ref().as_ref()))
    })
}
