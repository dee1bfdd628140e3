//! Renders client operations as a Jepsen history: one EDN map per line.

use serde_json::Value;

use super::{OperationEvent, Phase};

/// The function of Elle's transactions, whose value is a list of micro-operations such as `[:r 1 nil]`.
const TXN_FUNCTION: &str = "txn";

pub(super) fn render_history(events: &[OperationEvent]) -> String {
    events.iter().enumerate().map(|(index, event)| render_event(index, event)).collect()
}

fn render_event(index: usize, event: &OperationEvent) -> String {
    let (function, argument) = split_request(&event.operation.input);
    let render = if function == TXN_FUNCTION { render_transaction } else { to_edn };
    let (kind, value) = match (event.phase, &event.operation.returned) {
        (Phase::Call, _) => ("invoke", render(argument)),
        // Jepsen's type `info` marks an operation that may or may not have taken effect.
        (_, None) => ("info", render(argument)),
        // A checker passes only the completion's value to the model, so the value must keep the argument.
        (_, Some((_, Value::Null))) => ("ok", render(argument)),
        (_, Some((_, output))) if argument.is_null() || function == TXN_FUNCTION => ("ok", render(output)),
        (_, Some((_, output))) => ("ok", edn_vector([to_edn(argument), to_edn(output)])),
    };
    let (process, function, node) = (event.client, edn_keyword_or_string(function), edn_string(event.node));
    let time_ns = u128::from(event.at_ms) * 1_000_000;
    format!(
        "{{:index {index}, :time {time_ns}, :type :{kind}, :process {process}, :f {function}, :value {value}, \
         :node {node}}}\n"
    )
}

/// Splits a request into its function and its argument, following serde's default representation of an enum.
fn split_request(input: &Value) -> (&str, &Value) {
    let variant = match input {
        Value::String(function) => Some((function, &Value::Null)),
        Value::Object(fields) if fields.len() == 1 => fields.iter().next(),
        _ => None,
    };
    variant.map_or(("call", input), |(function, argument)| (function, argument))
}

/// Renders a list of micro-operations, each of which begins with a keyword.
fn render_transaction(value: &Value) -> String {
    let micro_operation = |value: &Value| match value.as_array().map(Vec::as_slice) {
        Some([Value::String(function), rest @ ..]) => {
            edn_vector([edn_keyword_or_string(function)].into_iter().chain(rest.iter().map(to_edn)))
        }
        _ => to_edn(value),
    };
    value.as_array().map_or_else(|| to_edn(value), |list| edn_vector(list.iter().map(micro_operation)))
}

fn to_edn(value: &Value) -> String {
    match value {
        Value::Null => "nil".into(),
        Value::Bool(value) => value.to_string(),
        // EDN's plain integers are signed and have 64 bits.
        Value::Number(number) if number.is_u64() && !number.is_i64() => format!("{number}N"),
        Value::Number(number) => number.to_string(),
        Value::String(text) => edn_string(text),
        Value::Array(items) => edn_vector(items.iter().map(to_edn)),
        Value::Object(fields) => {
            let fields: Vec<_> = fields
                .iter()
                .map(|(key, value)| format!("{} {}", edn_keyword_or_string(key), to_edn(value)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
    }
}

fn edn_vector(items: impl IntoIterator<Item = String>) -> String {
    format!("[{}]", Vec::from_iter(items).join(" "))
}

/// Renders a name as a keyword if it is a simple identifier, and otherwise as a string.
fn edn_keyword_or_string(text: &str) -> String {
    let is_identifier = text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_identifier { format!(":{text}") } else { edn_string(text) }
}

/// Renders a string in ASCII, because the JVM's default encoding depends on the platform.
fn edn_string(text: &str) -> String {
    let mut quoted = String::from('"');
    for unit in text.encode_utf16() {
        match u8::try_from(unit) {
            Ok(b'"') => quoted.push_str("\\\""),
            Ok(b'\\') => quoted.push_str("\\\\"),
            Ok(b'\n') => quoted.push_str("\\n"),
            Ok(b'\r') => quoted.push_str("\\r"),
            Ok(b'\t') => quoted.push_str("\\t"),
            Ok(byte @ b' '..=b'~') => quoted.push(byte.into()),
            _ => quoted.push_str(&format!("\\u{unit:04x}")),
        }
    }
    quoted + "\""
}
