//! Checks that a seed always has the same trace. Seeds run in two processes, perhaps of two builds, and the first
//! step that differs is named. Two runs in one process would share its memory addresses and hash seeds, and so hide
//! differences that come from them.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::seeds::Seeds;

/// The number of equal steps that are printed before the first step in which two traces differ.
const BEFORE: usize = 3;

/// Two programs that must produce the same traces. They may be the same file.
pub struct Pair {
    pub one: PathBuf,
    pub other: PathBuf,
    /// The arguments with which both programs run the same world.
    pub arguments: Vec<String>,
}

impl Pair {
    /// Runs the seeds in both programs at the same time, and returns those whose traces differ. The steps are compared
    /// for the first of them only, because the others most likely differ for the same reason: the text names the first
    /// step that differs, behind a few equal ones.
    pub fn compare(&self, seeds: Seeds) -> Result<(Vec<u64>, Option<String>), String> {
        let (one, other) = self.both(&["traces", "--seeds", &seeds.to_string()])?;
        let counted = seeds.count();
        for (program, lines) in [(&self.one, &one), (&self.other, &other)] {
            if lines.len() as u64 != counted {
                return Err(format!("{} printed {} traces for {counted} seeds", program.display(), lines.len()));
            }
        }
        let traces = (seeds.first..seeds.end).zip(one.iter().zip(&other));
        let differing: Vec<u64> = traces.filter(|(_, (one, other))| one != other).map(|(seed, _)| seed).collect();
        let tale = differing.first().map_or(Ok(None), |seed| self.first_step(*seed))?;
        Ok((differing, tale))
    }

    fn first_step(&self, seed: u64) -> Result<Option<String>, String> {
        let (one, other) = self.both(&["steps", &seed.to_string()])?;
        let same = one.iter().zip(&other).take_while(|(one, other)| one == other).count();
        let step = |lines: &[String]| lines.get(same).cloned().unwrap_or_else(|| "nothing: the trace ends".into());
        if same == one.len().max(other.len()) {
            return Ok(None);
        }
        let before: String =
            one[same.saturating_sub(BEFORE)..same].iter().map(|line| format!("    {line}\n")).collect();
        let (number, one, other) = (same + 1, step(&one), step(&other));
        let (first, second) = (self.one.display(), self.other.display());
        Ok(Some(format!("  step {number} differs:\n{before}  - {one}\n  + {other}\n  - is {first}\n  + is {second}")))
    }

    fn both(&self, arguments: &[&str]) -> Result<(Vec<String>, Vec<String>), String> {
        let (one, other) = (self.begin(&self.one, arguments)?, self.begin(&self.other, arguments)?);
        let (one, other) = (end(&self.one, one), end(&self.other, other));
        Ok((one?, other?))
    }

    fn begin(&self, program: &Path, arguments: &[&str]) -> Result<Child, String> {
        let mut command = Command::new(program);
        command.args(arguments).args(&self.arguments);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().map_err(|error| format!("{}: {error}", program.display()))
    }
}

fn end(program: &Path, child: Child) -> Result<Vec<String>, String> {
    let name = program.display();
    let output = child.wait_with_output().map_err(|error| format!("{name}: {error}"))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{name} failed, {}: {}", output.status, said.trim_end()));
    }
    let text = String::from_utf8(output.stdout).map_err(|_| format!("the output of {name} is not UTF-8"))?;
    Ok(text.lines().map(str::to_owned).collect())
}
