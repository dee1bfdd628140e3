//! Asks for confirmation before a command that cannot be undone, if standard input is a terminal and `--yes` is absent.

use std::io::{self, BufRead, IsTerminal, Write};

use clap::{Arg, ArgAction, ArgMatches, Command};

use super::Failure;

/// The ID and the long name of the flag that skips the question.
const YES_FLAG: &str = "yes";

/// How to ask about a destructive command.
struct ConfirmationPrompt {
    /// The start of the question, which the names of the affected objects follow.
    action: String,
    /// The ID of the argument that names those objects.
    argument: Option<&'static str>,
}

/// The prompt of a command, if it is destructive.
fn prompt_for_command(noun: &str, verb: &str) -> Option<ConfirmationPrompt> {
    let (action, argument) = match (noun, verb) {
        ("app" | "client", "delete") => (format!("Delete {noun}"), Some("id")),
        ("saml", "delete") => ("Delete SAML certificate".into(), Some("certificate")),
        ("saml", "mark-compromised") => ("Record the compromise of SAML certificate".into(), Some("certificate")),
        (_, "delete") => (format!("Delete {}", noun.replace('-', " ")), Some("name")),
        ("user", "merge") => ("Merge and disable user".into(), Some("duplicate")),
        ("user", "reset-factors") => ("Remove all second factors and passkeys of user".into(), Some("name")),
        ("settings", "remove") => ("Remove the settings section".into(), Some("section")),
        ("token", "revoke") => ("Revoke API token".into(), Some("name")),
        ("key", "withdraw") => ("Invalidate all tokens signed with key".into(), Some("kid")),
        ("node", "expel") => ("Permanently expel".into(), Some("nodes")),
        ("node", "leave") => ("Permanently remove this node from the cluster".into(), None),
        ("node", "accept-database") => ("Accept this database, and revoke all sessions and keys".into(), None),
        _ => return None,
    };
    Some(ConfirmationPrompt { action, argument })
}

/// Adds `--yes` to the destructive subcommands of a group such as `user`.
pub(super) fn add_yes_flags(group: Command) -> Command {
    let noun = group.get_name().to_owned();
    let help = "Do not ask for confirmation. The command asks only if standard input is a terminal";
    let flag = Arg::new(YES_FLAG).long(YES_FLAG).short('y').action(ArgAction::SetTrue).help(help);
    group.mut_subcommands(|verb| {
        let has_flag = verb.get_arguments().any(|argument| argument.get_id() == YES_FLAG);
        if !has_flag && prompt_for_command(&noun, verb.get_name()).is_some() { verb.arg(flag.clone()) } else { verb }
    })
}

/// Fails if the command requires confirmation and the operator declines.
pub(super) fn require_confirmation(matches: &ArgMatches) -> Result<(), Failure> {
    let Some((noun, matches)) = matches.subcommand() else { return Ok(()) };
    let Some((verb, matches)) = matches.subcommand() else { return Ok(()) };
    let Some(ConfirmationPrompt { action, argument }) = prompt_for_command(noun, verb) else { return Ok(()) };
    if matches.get_flag(YES_FLAG) || !io::stdin().is_terminal() {
        return Ok(());
    }
    let names = argument.and_then(|id| matches.get_many::<String>(id)).into_iter().flatten();
    let names: Vec<String> = names.map(|name| format!(" {name:?}")).collect();
    match prompt_yes_no(&format!("{action}{}? This cannot be undone.", names.join(",")))? {
        true => Ok(()),
        false => Err(Failure::Failed("canceled; nothing was changed".into())),
    }
}

/// Asks a question on standard error. Only `y` and `yes` confirm it.
pub(super) fn prompt_yes_no(question: &str) -> Result<bool, Failure> {
    write!(io::stderr(), "{question} [y/N] ").map_err(|e| Failure::Failed(format!("standard error: {e}")))?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer).map_err(|e| Failure::Failed(format!("standard input: {e}")))?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}
