//! The plans that the seed runner runs, and the commands that replay them. A seed either generates a plan, or
//! replaces the seed of a scenario file.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_lines::command_line;
use crate::report::print_note;
use crate::world::{Plan, World};

/// The number of hexadecimal digits of the hash that identifies the contents of a scenario file.
const HASH_DIGITS: usize = 12;

/// The value of `--bug` that disables the mutant which a saved failure records.
pub const NO_BUG: &str = "none";

/// A scenario file that is run with many seeds.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub file: PathBuf,
    /// The contents, which were valid when the file was read. Plans cannot be shared between threads, so each run
    /// parses the text again.
    text: String,
    /// The arguments that a replay needs besides the world's, so that it does not enable the file's mutant.
    pub(super) overrides: Vec<String>,
}

/// A scenario in the JSON output. Results are merged only if the hashes are equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScenarioId {
    pub file: String,
    pub hash: String,
}

impl Scenario {
    /// Checks that `text`, the contents of `file`, is a plan that the world can run, and prints its warnings.
    pub fn new<W: World>(world: &W, file: &Path, text: String) -> Result<Scenario, String> {
        let name = file.display().to_string();
        let plan = W::Plan::read(&name, &text)?;
        world.unsupported(&name, &plan).map_or(Ok(()), Err)?;
        world.warnings(&name, &plan).iter().for_each(|warning| print_note(warning));
        Ok(Scenario { file: file.to_owned(), text, overrides: bug_override(world, &plan) })
    }

    pub fn id(&self) -> ScenarioId {
        let hash = blake3::hash(self.text.as_bytes()).to_hex()[..HASH_DIGITS].to_owned();
        ScenarioId { file: self.file.display().to_string(), hash }
    }

    /// Whether the file still has the contents with which the seeds are run.
    pub fn is_unchanged(&self) -> bool {
        self.file.is_file() && crate::text::read(&self.file).is_ok_and(|text| text == self.text)
    }
}

/// The plan of a seed: the scenario with that seed, or else the plan that the world generates.
pub fn plan_for_seed<W: World>(world: &W, scenario: Option<&Scenario>, seed: u64) -> W::Plan {
    let Some(scenario) = scenario else { return world.draw(seed) };
    let mut plan = W::Plan::read("", &scenario.text).expect("the text was parsed when the file was read");
    world.adopt(&mut plan);
    plan.reseed(seed);
    plan
}

/// The arguments by which `replay` selects the plan of a seed.
pub fn replay_arguments(scenario: Option<&Scenario>, seed: u64) -> Vec<String> {
    match scenario {
        Some(scenario) => {
            let selection = [file_argument(&scenario.file), "--seed".into(), seed.to_string()];
            [&selection[..], &scenario.overrides].concat()
        }
        None => vec![seed.to_string()],
    }
}

/// The shell command that replays a plan file in this world, with another seed if one is given.
pub fn replay_file(world: &impl World, file: &Path, seed: Option<u64>) -> String {
    let seed = seed.map_or(String::new(), |seed| format!(" --seed {seed}"));
    command_line(world, "replay", &format!("{}{seed}", shell_quote(&file_argument(file))))
}

/// Like [`replay_file`], for a file that may record a mutant which this world has not enabled.
pub fn replay_plan_file<W: World>(world: &W, plan: &W::Plan, file: &Path, seed: Option<u64>) -> String {
    [vec![replay_file(world, file, seed)], bug_override(world, plan)].concat().join(" ")
}

/// The arguments that disable the plan's recorded mutant, if the world has none. Otherwise its own arguments suffice.
fn bug_override<W: World>(world: &W, plan: &W::Plan) -> Vec<String> {
    let records_bug = plan.recorded_failure().is_some_and(|record| record.bug.is_some());
    if records_bug && world.bug().is_none() { vec!["--bug".into(), NO_BUG.into()] } else { Vec::new() }
}

/// The shell command that replays a failure which this world has just saved. It needs no options.
pub fn replay_saved_failure(world: &impl World, file: &Path) -> String {
    format!("{} replay {}", world.program(), shell_quote(&file_argument(file)))
}

/// A path as an argument that cannot be mistaken for a seed or an option.
pub(super) fn file_argument(file: &Path) -> String {
    let path = file.display().to_string();
    if path.starts_with('-') || path.bytes().all(|byte| byte.is_ascii_digit()) { format!("./{path}") } else { path }
}

/// Quotes a word for a POSIX shell, if necessary.
fn shell_quote(word: &str) -> String {
    match word.chars().all(|c| c.is_alphanumeric() || "/._-+,:@".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}
