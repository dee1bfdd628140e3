//! Generates docs/reference/configuration.md from the table of options, so that the two cannot differ.

use super::options::{self, OptionKind};
use super::upstreams;

const HEAD: &str = "\
# Configuration

`symbolon serve --config F` reads one TOML file. Every option can also be given in the environment, which wins: `section.key`
is `SYMBOLON_SECTION__KEY`, with two underscores; lists are written there as in the file, or with commas. Relative paths are relative to the file. An unknown key is an error with file, line and the nearest
right key; `symbolon config check --config F` prints every problem at once and exits with 2.

On SIGHUP a running node reads the file again. New values of `log.level`, in the sections `tls`, `gossip`, `tokens`, `users`, `mail`
and `upstream`, and of `link` all but `listen` and `address`, count at once; all other options need a restart.

This page is printed by `symbolon config docs`.
";

pub fn markdown() -> String {
    let mut page = HEAD.to_owned();
    let mut section = "";
    for option in options::all() {
        let (of, name) = option.key.split_once('.').unwrap_or(("", option.key));
        if of != section {
            section = of;
            page += &format!("\n## [{section}]\n\n| key | takes | default | meaning |\n|---|---|---|---|\n");
        }
        page += &row(name, option.kind, option.default, option.meaning);
    }
    page += upstreams::HEAD;
    page.extend(upstreams::FIELDS.iter().map(|field| row(field.key, field.kind, field.default, field.meaning)));
    page
}

fn row(name: &str, kind: OptionKind, default: Option<&str>, meaning: &str) -> String {
    let default = match (default, kind) {
        (None, _) => "must be given".to_owned(),
        (Some(""), OptionKind::List) => "`[]`".to_owned(),
        (Some(default), OptionKind::Flag | OptionKind::Number { .. }) => format!("`{default}`"),
        (Some(default), OptionKind::Text | OptionKind::Path | OptionKind::Choice(_) | OptionKind::List) => {
            format!("`\"{default}\"`")
        }
    };
    format!("| `{name}` | {} | {default} | {meaning} |\n", kind.describe())
}
