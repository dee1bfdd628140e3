//! Parses custom claim values as users enter them in a command or a form: `5` is a number, `red, blue` a list, and
//! `Night shift` a string.

use serde_json::Value;

/// Parses a typed claim value: a single value, comma-separated values, a list in brackets, or JSON. Empty input and
/// `null` remove the claim.
pub fn parse_value(input: &str) -> Value {
    let input = input.trim();
    match serde_json::from_str(input) {
        Ok(Value::Array(values)) => return values.into_iter().map(as_text).collect(),
        Ok(text @ (Value::String(_) | Value::Null)) => return text,
        // A number that JSON would write in another way, such as a very long one or `1e5`, stays text.
        Ok(scalar @ (Value::Number(_) | Value::Bool(_))) if format!("{scalar}") == input => return scalar,
        // A mapping with `type=json` sends this text as an object.
        Ok(Value::Object(_)) => return input.into(),
        Ok(_) | Err(_) => {}
    }
    let list_body = input.strip_prefix('[').and_then(|inner| inner.strip_suffix(']'));
    let values = list_body.unwrap_or(input).split(',').map(|value| unquote(value.trim()));
    let values = join_aws_roles(values.filter(|value| !value.is_empty()));
    if !values.iter().all(|value| is_balanced(value)) {
        // A comma between quotes or braces separates nothing. The text is kept whole, rather than repaired by a guess.
        return input.into();
    }
    match &values[..] {
        [] if list_body.is_none() => Value::Null,
        [one] if list_body.is_none() => one.as_str().into(),
        _ => values.into(),
    }
}

/// Whether a text closes every double quote and brace that it opens.
pub fn is_balanced(text: &str) -> bool {
    let count = |wanted| text.matches(wanted).count();
    count('"') % 2 == 0 && count('{') == count('}')
}

/// AWS expects the ARNs of a role and of a SAML provider as one value, separated by a comma.
fn join_aws_roles<'a>(parts: impl Iterator<Item = &'a str>) -> Vec<String> {
    let is_arn = |text: &str, resource: &str| text.starts_with("arn:aws") && text.contains(resource);
    let is_pair = |role: &str, provider: &str| is_arn(role, ":role/") && is_arn(provider, ":saml-provider/");
    let (mut parts, mut values) = (parts.peekable(), Vec::new());
    while let Some(part) = parts.next() {
        let partner = parts.next_if(|next| is_pair(part, next) || is_pair(next, part));
        values.push(partner.map_or_else(|| part.to_owned(), |partner| format!("{part},{partner}")));
    }
    values
}

/// Parses the values of an attribute like those of a claim. A single value becomes a list of one text.
pub fn parse_list(input: &str) -> Value {
    match parse_value(input) {
        all @ (Value::Null | Value::Array(_)) => all,
        one => vec![as_text(one)].into(),
    }
}

/// The simplest input that parses to this value.
pub fn to_input(value: &Value) -> String {
    let plain = match value {
        Value::Array(values) => values.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", "),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let bracketed = format!("[{plain}]");
    [plain, bracketed].into_iter().find(|input| parse_value(input) == *value).unwrap_or_else(|| value.to_string())
}

/// Converts a number or boolean to a string, because lists contain only strings.
fn as_text(value: Value) -> Value {
    match value {
        Value::Number(_) | Value::Bool(_) => value.to_string().into(),
        other => other,
    }
}

/// A text without the quotes around it, which some shells leave.
fn unquote(text: &str) -> &str {
    let inner = |quote| text.strip_prefix(quote).and_then(|text: &str| text.strip_suffix(quote));
    inner('"').or_else(|| inner('\'')).unwrap_or(text)
}
