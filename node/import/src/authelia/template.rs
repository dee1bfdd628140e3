//! Marks the expressions that Authelia's `template` and `expand-env` filters replace, so that the rest of a
//! configuration can be parsed and no expression is mistaken for a value.

use symbolon_api::import::Note;

use crate::note_at;

/// A private-use character that stands for an expression.
pub(crate) const PLACEHOLDER: char = '\u{f8fe}';
/// The error for an expression in a value that the import needs.
pub(crate) const UNEXPANDED_ERROR: &str = "contains a template expression or a variable: import the output of \
    `authelia config template` instead of this file";
/// The actions that decide which parts of a file exist.
const CONTROL_ACTIONS: [&str; 7] = ["block", "define", "else", "end", "if", "range", "with"];

/// Replaces each `{{ … }}` and `${…}` with [`PLACEHOLDER`]. Line numbers are unchanged.
pub(crate) fn mask_expressions(name: &str, text: &str) -> Result<String, Note> {
    let mut masked = String::with_capacity(text.len());
    for (index, line) in text.split_inclusive('\n').enumerate() {
        let unexpanded = || note_at(format!("{name}, line {}", index + 1), format!("the line {UNEXPANDED_ERROR}"));
        let is_comment = line.trim_start().starts_with('#');
        let mut rest = line;
        while let Some((before, inside)) = rest.split_once("{{") {
            let (action, after) = match inside.split_once("}}") {
                Some(parts) => parts,
                None if is_comment => break,
                None => return Err(unexpanded()),
            };
            let keyword = action.trim_start_matches('-').split_whitespace().next().unwrap_or_default();
            // Templates are expanded before comments are recognized, so a condition also applies from a comment.
            if CONTROL_ACTIONS.contains(&keyword) {
                return Err(unexpanded());
            }
            masked.push_str(before);
            masked.extend((!keyword.starts_with("/*")).then_some(PLACEHOLDER));
            rest = after;
        }
        masked.push_str(rest);
    }
    Ok(mask_variables(&masked))
}

fn mask_variables(text: &str) -> String {
    let mut parts = text.split("${");
    let mut masked = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').filter(|(name, _)| !name.contains(['\n', '\'', '"'])) {
            Some((_, after)) => masked.extend([PLACEHOLDER.encode_utf8(&mut [0; 4]), after]),
            None => masked.extend(["${", part]),
        }
    }
    masked
}
