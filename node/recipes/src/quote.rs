//! Quotes and escapes values for the syntax of an app's configuration file, because names may contain quotes.

use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Syntax {
    /// Plain text, which needs no quoting.
    #[default]
    Text,
    /// Environment variables, as containers and systemd units read them.
    Env,
    /// HashiCorp's language.
    Hcl,
    Html,
    /// Sections with names and values.
    Ini,
    Json,
    Php,
    Python,
    Ruby,
    /// A POSIX shell.
    Sh,
    Toml,
    Yaml,
    /// The configuration file of a reverse proxy, in which `#` starts a comment.
    Conf,
    Lua,
}

/// The kind of quotes that are open where a value is inserted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuoteContext {
    Nothing,
    Single,
    Double,
}

impl QuoteContext {
    /// The kind of quotes that are still open at the end of this partial line.
    pub fn at_end_of(line: &str) -> QuoteContext {
        let (mut within, mut is_escaped) = (QuoteContext::Nothing, false);
        for char in line.chars() {
            within = match (within, char) {
                (_, _) if is_escaped => within,
                (QuoteContext::Nothing, '\'') => QuoteContext::Single,
                (QuoteContext::Nothing, '"') => QuoteContext::Double,
                (QuoteContext::Single, '\'') | (QuoteContext::Double, '"') => QuoteContext::Nothing,
                _ => within,
            };
            is_escaped = char == '\\' && !is_escaped && within != QuoteContext::Single;
        }
        within
    }
}

impl Syntax {
    /// The opening and closing delimiters of a comment in this syntax.
    pub fn comment_delimiters(self) -> (&'static str, &'static str) {
        match self {
            Syntax::Html => ("<!-- ", " -->"),
            Syntax::Php => ("// ", ""),
            Syntax::Ini => ("; ", ""),
            Syntax::Lua => ("-- ", ""),
            Syntax::Text | Syntax::Json => ("", ""),
            _ => ("# ", ""),
        }
    }

    /// Quotes or escapes a value for a position at which the quotes `within` are open.
    pub fn quote(self, value: &str, within: QuoteContext) -> String {
        match within {
            QuoteContext::Nothing => self.quote_if_needed(value),
            QuoteContext::Single => self.escape_single_quoted(value),
            QuoteContext::Double => self.escape_double_quoted(value),
        }
    }

    fn escape_single_quoted(self, value: &str) -> String {
        match self {
            Syntax::Sh => value.replace('\'', r"'\''"),
            Syntax::Yaml => value.replace('\'', "''"),
            Syntax::Html => escape_html(value),
            _ => value.replace('\\', r"\\").replace('\'', r"\'"),
        }
    }

    fn escape_double_quoted(self, value: &str) -> String {
        let json = || {
            let quoted = Value::from(value).to_string();
            quoted[1..quoted.len() - 1].to_owned()
        };
        let escaped = |special: &[char]| -> String {
            let escape = |char| if special.contains(&char) { format!("\\{char}") } else { char.to_string() };
            value.chars().map(escape).collect()
        };
        match self {
            Syntax::Html => escape_html(value),
            Syntax::Sh => escaped(&['\\', '"', '$', '`']),
            // Recipes open double quotes in a variable only for a JSON string, in which `\$` would be invalid.
            Syntax::Env => json().replace('$', r"\u0024").replace('`', r"\u0060"),
            Syntax::Php => escaped(&['\\', '"', '$']),
            Syntax::Ruby => escaped(&['\\', '"', '#']),
            Syntax::Hcl => json().replace("${", "$${").replace("%{", "%%{"),
            _ => json(),
        }
    }

    fn quote_if_needed(self, value: &str) -> String {
        let is_plain = |more: &str| {
            let is_plain = |char: char| char.is_alphanumeric() || more.contains(char);
            !value.is_empty() && value.chars().all(is_plain)
        };
        let quoted = || format!("\"{}\"", self.escape_double_quoted(value));
        match self {
            Syntax::Text => value.to_owned(),
            Syntax::Html => escape_html(value),
            Syntax::Sh if is_plain("-._/:@%+=,") => value.to_owned(),
            Syntax::Sh => format!("'{}'", self.escape_single_quoted(value)),
            Syntax::Yaml if is_plain("-._/:@+ ") && !needs_yaml_quotes(value) => value.to_owned(),
            // Inner spaces need no quotes in env and INI files, and some parsers would keep the quotes.
            Syntax::Env | Syntax::Ini if !value.contains(['#', ';', '"', '\'', '`', '\\', '$']) => value.to_owned(),
            Syntax::Env if !value.contains('\'') => format!("'{value}'"),
            Syntax::Env => format!("\"{}\"", Syntax::Sh.escape_double_quoted(value)),
            Syntax::Ini if !value.contains('`') => format!("`{value}`"),
            _ => quoted(),
        }
    }
}

/// Whether YAML would parse the unquoted value as something other than a string.
fn needs_yaml_quotes(value: &str) -> bool {
    let word = value.to_ascii_lowercase();
    ["true", "false", "yes", "no", "on", "off", "y", "n", "null"].contains(&word.as_str())
        || value.starts_with(['-', ':', '@', ' ', '+', '.'])
        || value.starts_with(|char: char| char.is_numeric())
        || value.ends_with([':', ' '])
        || value.contains(": ")
}

fn escape_html(value: &str) -> String {
    let pairs = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&#39;")];
    pairs.iter().fold(value.to_owned(), |text, (char, name)| text.replace(*char, name))
}
