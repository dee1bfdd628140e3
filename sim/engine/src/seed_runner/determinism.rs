//! Checks that a seed always has the same trace: alone in a fresh process, after other seeds, and beside other threads.
//! It also compares two builds. The first step that differs is named.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::seeds::Seeds;

/// The number of equal steps that are printed before the first step in which two traces differ.
const CONTEXT_STEPS: usize = 3;

/// The hash of each seed's trace.
type TraceHashes = BTreeMap<u64, String>;

/// A program that tests a world, with the arguments that select the world.
pub struct Program {
    pub path: PathBuf,
    pub arguments: Vec<String>,
}

/// Seeds whose traces differ between two ways of running them.
pub struct Difference {
    /// The two ways, as in "alone and after other seeds".
    pub between: String,
    pub seeds: Vec<u64>,
    /// The first step that differs for the first of the seeds, or `None` if the difference did not appear again.
    pub first_step: Option<String>,
}

impl Program {
    /// Runs each seed alone, then all in one process on one thread, then on `threads` threads in descending order.
    pub fn compare_with_itself(&self, seeds: Seeds, threads: NonZero<usize>) -> Result<Vec<Difference>, String> {
        let alone = self.isolated_traces(seeds, threads)?;
        let (range, jobs) = (seeds.to_string(), threads.to_string());
        let in_sequence = self.start(&["traces", "--seeds", &range])?;
        let in_parallel = self.start(&["traces", "--seeds", &range, "--jobs", &jobs, "--descending"])?;
        let (in_sequence, in_parallel) = (self.read_traces(in_sequence, seeds), self.read_traces(in_parallel, seeds));
        let mut differences = Vec::new();
        let differing = differing_seeds(&alone, &in_sequence?);
        if let Some(&seed) = differing.first() {
            let (text, earlier) = (seed.to_string(), Seeds { end: seed, ..seeds }.to_string());
            let after =
                if seed > seeds.first { vec!["steps", &text, "--after", &earlier] } else { vec!["steps", &text] };
            let (one, other) =
                (self.read_lines(self.start(&["steps", &text])?)?, self.read_lines(self.start(&after)?)?);
            let first_step = first_differing_step(
                (&one, "the run of this seed alone"),
                (&other, "the run after the preceding seeds"),
            );
            differences.push(Difference {
                between: "alone and after other seeds".into(),
                seeds: differing,
                first_step,
            });
        }
        let differing = differing_seeds(&alone, &in_parallel?);
        if !differing.is_empty() {
            let between = format!("alone and on {threads} threads");
            differences.push(Difference { between, seeds: differing, first_step: None });
        }
        Ok(differences)
    }

    /// Runs the seeds in both programs at the same time. Only the first seed that differs has its steps compared,
    /// because the others most likely differ for the same reason.
    pub fn compare_with(&self, other: &Program, seeds: Seeds) -> Result<Option<Difference>, String> {
        let arguments = ["traces", "--seeds", &seeds.to_string()];
        let (ours, theirs) = (self.start(&arguments)?, other.start(&arguments)?);
        let (ours, theirs) = (self.read_traces(ours, seeds), other.read_traces(theirs, seeds));
        let differing = differing_seeds(&ours?, &theirs?);
        let Some(seed) = differing.first() else { return Ok(None) };
        let arguments = ["steps", &seed.to_string()];
        let (ours, theirs) = (self.read_lines(self.start(&arguments)?)?, other.read_lines(other.start(&arguments)?)?);
        let names = [self, other].map(|program| program.path.display().to_string());
        let first_step = first_differing_step((&ours, &names[0]), (&theirs, &names[1]));
        Ok(Some(Difference { between: "in two processes".into(), seeds: differing, first_step }))
    }

    /// Runs each seed in a process of its own, `at_once` at a time.
    fn isolated_traces(&self, seeds: Seeds, at_once: NonZero<usize>) -> Result<TraceHashes, String> {
        let mut traces = TraceHashes::new();
        for first in (seeds.first..seeds.end).step_by(at_once.get()) {
            let batch = (first..seeds.end).take(at_once.get()).map(|seed| Seeds { first: seed, end: seed + 1 });
            let started = batch.map(|one| Ok((self.start(&["traces", "--seeds", &one.to_string()])?, one)));
            // Collecting starts all processes of the batch before waiting for any of them.
            for (child, one) in started.collect::<Result<Vec<_>, String>>()? {
                traces.extend(self.read_traces(child, one)?);
            }
        }
        Ok(traces)
    }

    fn read_traces(&self, child: Child, seeds: Seeds) -> Result<TraceHashes, String> {
        let parse =
            |line: &String| line.split_once(' ').and_then(|(seed, hash)| Some((seed.parse().ok()?, hash.into())));
        let traces: TraceHashes = self.read_lines(child)?.iter().filter_map(parse).collect();
        if !traces.keys().copied().eq(seeds.first..seeds.end) {
            return Err(format!(
                "{} printed {} traces for {} seeds",
                self.path.display(),
                traces.len(),
                seeds.count()
            ));
        }
        Ok(traces)
    }

    fn start(&self, arguments: &[&str]) -> Result<Child, String> {
        let mut command = Command::new(&self.path);
        command.args(arguments).args(&self.arguments);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().map_err(|error| format!("{}: {error}", self.path.display()))
    }

    fn read_lines(&self, child: Child) -> Result<Vec<String>, String> {
        output_lines(&self.path, child)
    }
}

fn differing_seeds(one: &TraceHashes, other: &TraceHashes) -> Vec<u64> {
    one.iter().filter(|(seed, trace)| other.get(seed) != Some(trace)).map(|(seed, _)| *seed).collect()
}

/// Describes the first step in which two runs differ, after a few equal ones. Each run comes with its name.
fn first_differing_step((one, first): (&[String], &str), (other, second): (&[String], &str)) -> Option<String> {
    let same = one.iter().zip(other).take_while(|(one, other)| one == other).count();
    if same == one.len().max(other.len()) {
        return None;
    }
    let step = |lines: &[String]| lines.get(same).cloned().unwrap_or_else(|| "(end of trace)".into());
    let before: String =
        one[same.saturating_sub(CONTEXT_STEPS)..same].iter().map(|line| format!("    {line}\n")).collect();
    let (number, one, other) = (same + 1, step(one), step(other));
    Some(format!("  step {number} differs:\n{before}  - {one}\n  + {other}\n  - is {first}\n  + is {second}"))
}

fn output_lines(program: &Path, child: Child) -> Result<Vec<String>, String> {
    let name = program.display();
    let output = child.wait_with_output().map_err(|error| format!("{name}: {error}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{name} failed ({}): {}", output.status, stderr.trim_end()));
    }
    let text = String::from_utf8(output.stdout).map_err(|_| format!("the output of {name} is not UTF-8"))?;
    Ok(text.lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares seeds 0..3 of a shell script that prints `hash` as the trace of `$seed`.
    fn compare(hash: &str) -> Vec<Difference> {
        let script = format!(
            r#"[ "$0" = steps ] && {{ echo same; echo "${{3:-alone}}"; exit; }}
            first=${{2%..*}} threads=${{4:-1}}
            for seed in $(seq "$first" $((${{2#*..}} - 1))); do echo "$seed {hash}"; done"#
        );
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("world");
        std::fs::write(directory.path().join("script"), script).expect("a file");
        // A child process writes the executable, because no thread of this process may have it open for writing.
        let wrapper =
            r#"printf '#!/bin/sh\nexec sh -c "$(cat "%s/script")" "$@"\n' "$0" >"$0/world"; chmod +x "$0/world""#;
        assert!(Command::new("sh").args(["-c", wrapper]).arg(directory.path()).status().expect("a shell").success());
        let threads = NonZero::new(2).expect("not zero");
        Program { path, arguments: Vec::new() }
            .compare_with_itself(Seeds { first: 0, end: 3 }, threads)
            .expect("it runs")
    }

    #[test]
    fn trace_that_depends_on_the_seed_alone_has_no_difference() {
        assert!(compare("$seed").is_empty());
    }

    #[test]
    fn trace_that_depends_on_earlier_seeds_is_reported_with_its_first_step() {
        let differences = compare("$((seed - first))");
        assert_eq!(differences[0].seeds, [1, 2]);
        assert!(differences[0].first_step.as_ref().is_some_and(|text| text.contains("- alone\n  + 0..1")));
    }

    #[test]
    fn trace_that_depends_on_the_thread_count_is_reported() {
        let differences = compare("$threads");
        assert_eq!(differences.len(), 1);
        assert_eq!((&*differences[0].between, &*differences[0].seeds), ("alone and on 2 threads", &[0, 1, 2][..]));
    }
}
