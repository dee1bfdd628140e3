//! Aliases for subcommands, so that the verbs of other tools work too: `create`, `get`, `ls`, `rm` and others.

use clap::Command;

/// Adds aliases to the subcommands of a group such as `user`.
pub(super) fn add_aliases(group: Command) -> Command {
    let noun = group.get_name().to_owned();
    group.mut_subcommands(|subcommand| {
        let aliases = aliases(&noun, subcommand.get_name());
        subcommand.visible_aliases(aliases.iter().copied())
    })
}

fn aliases(noun: &str, subcommand: &str) -> &'static [&'static str] {
    match (noun, subcommand) {
        (_, "add") => &["create"],
        ("invitation", "create") => &["add"],
        (_, "show") => &["get"],
        (_, "list") => &["ls"],
        (_, "set") => &["update"],
        (_, "delete") => &["rm", "remove"],
        ("node", "invite") | ("key", "rotate") => &["add", "create"],
        ("settings", "remove") => &["delete", "rm"],
        ("node", "expel") => &["delete", "rm", "remove"],
        ("key", "withdraw") | ("session", "end") => &["revoke", "delete", "rm", "remove"],
        _ => &[],
    }
}
