//! What `--config`, `--url` and `--json` mean for each command. The parser accepts them everywhere, so a command to
//! which one does not apply reports that here.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use clap::ArgMatches;
use serde_json::json;
use zeroize::Zeroizing;

use super::{Failure, print};

/// The node that a command works on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TargetNode {
    /// A running node, local or remote.
    Any,
    /// A node on this host.
    Local,
    /// The node that the command creates.
    New,
    /// No node, or only those in the command's arguments.
    None,
}

/// What `--json` does to a command's output.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonOutput {
    /// The command formats its own output.
    Native,
    /// The command prints text, which becomes this field of an object.
    Field(&'static str),
    /// The output is a document or a log with a format of its own.
    Unsupported,
}

const MESSAGE_OUTPUT: JsonOutput = JsonOutput::Field("message");

/// The text that the running command has printed, while [`JsonOutput::Field`] holds it back.
static CAPTURED_OUTPUT: Mutex<Option<Zeroizing<String>>> = Mutex::new(None);

fn flag_support(command: &[&str]) -> (TargetNode, JsonOutput) {
    match command {
        ["init"] => (TargetNode::New, JsonOutput::Native),
        ["serve"] => (TargetNode::Local, JsonOutput::Unsupported),
        ["setup"] => (TargetNode::Local, JsonOutput::Field("link")),
        ["backup"] => (TargetNode::Local, JsonOutput::Native),
        ["restore"] | ["identity", _] | ["certificate", "issue"] | ["config", "check"] => {
            (TargetNode::Local, MESSAGE_OUTPUT)
        }
        ["login" | "logout"] => (TargetNode::Any, MESSAGE_OUTPUT),
        ["node", "bootstrap"] | ["certificate", "authority"] | ["recipe", "check"] => {
            (TargetNode::None, MESSAGE_OUTPUT)
        }
        ["node", "secret"] => (TargetNode::None, JsonOutput::Field("secret")),
        ["user", "hash"] => (TargetNode::None, JsonOutput::Field("password_hash")),
        ["recipe", "list" | "show"] | ["settings", "presets"] | ["version"] => (TargetNode::None, JsonOutput::Native),
        ["config", "docs" | "texts"] | ["recipe", "docs"] | ["completions" | "man"] => {
            (TargetNode::None, JsonOutput::Unsupported)
        }
        _ => (TargetNode::Any, JsonOutput::Native),
    }
}

/// Refuses or warns about the global flags that do not apply to the selected command, and returns how to print its
/// output.
pub(super) fn check_global_flags(matches: &ArgMatches) -> Result<JsonOutput, Failure> {
    let levels = std::iter::successors(matches.subcommand(), |(_, matches)| matches.subcommand());
    let words: Vec<&str> = levels.map(|(word, _)| word).collect();
    let ((target, output), command) = (flag_support(&words), words.join(" "));
    let (has_url, has_config) = (matches.contains_id("url"), matches.get_one::<PathBuf>("config").is_some());
    let refuse = |flag: &str, why: &str| {
        Err(Failure::Usage(format!("{flag} does not apply to `symbolon {command}`, which {why}")))
    };
    // Shell aliases pass global flags to every command, so a flag that cannot change the outcome is not an error.
    let warn = |flag: &str| eprintln!("symbolon: warning: {flag} has no effect on `symbolon {command}`");
    match target {
        // The parser finds this conflict only if both flags are on the same side of the subcommand.
        TargetNode::Any if has_url && has_config => {
            return Err(Failure::Usage("--url and --config each select a node: use only one".into()));
        }
        TargetNode::Local | TargetNode::New if has_url => return refuse("--url", "works only on this host's files"),
        TargetNode::None if has_url => warn("--url"),
        TargetNode::New if has_config => return refuse("--config", "creates symbolon.toml in the given directory"),
        TargetNode::None if has_config => warn("--config"),
        _ => {}
    }
    match (matches.get_flag("json"), output) {
        (true, JsonOutput::Unsupported) => {
            warn("--json");
            Ok(JsonOutput::Native)
        }
        (true, output) => Ok(output),
        (false, _) => Ok(JsonOutput::Native),
    }
}

impl JsonOutput {
    /// Runs a command, and converts its output if required.
    pub(super) fn run(self, command: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
        let JsonOutput::Field(name) = self else { return command() };
        *lock_captured_output() = Some(Zeroizing::default());
        let outcome = command();
        let text = lock_captured_output().take().unwrap_or_default();
        let printed = match text.trim_end() {
            "" => Ok(()),
            text => print(&format!("{:#}\n", json!({ name: text }))),
        };
        outcome.and(printed)
    }
}

/// Holds back output that becomes JSON when the command ends. Returns false if the text must be printed now.
pub(super) fn capture_output(text: &str) -> bool {
    lock_captured_output().as_mut().map(|captured| captured.push_str(text)).is_some()
}

fn lock_captured_output() -> MutexGuard<'static, Option<Zeroizing<String>>> {
    CAPTURED_OUTPUT.lock().unwrap_or_else(PoisonError::into_inner)
}
