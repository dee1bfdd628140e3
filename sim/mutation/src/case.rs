//! Runs one seed, saved plan or test in its own process, to record the mutations that it reaches or to try one of them.

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::scratch::Program;
use crate::switch::{ACTIVE_VAR, REACHED_VAR};

/// A mutation can make a loop endless, so every process has limits. The first argument limits CPU time, so that a busy
/// machine causes no failure. `timeout` ends a deadlock much later, and also kills the children of a test.
const LIMITED: &str =
    r#"s=$1; shift; ulimit -c 0; ulimit -t "$s"; ulimit -v 8000000; exec timeout -s KILL $((s * 10)) "$@""#;
const RECORDING_LIMIT: Duration = Duration::from_secs(120);
/// A mutated case is regarded as hung after this multiple of its usual time, and a margin.
const SLOWDOWN_LIMIT: u32 = 10;
const TIME_MARGIN: Duration = Duration::from_secs(20);

/// What a case runs.
#[derive(Clone, PartialEq, Eq)]
pub enum Input {
    Seed {
        mode: &'static str,
        seed: u64,
    },
    /// A saved failure in `scenarios/regressions/`, which names its mode.
    Regression(PathBuf),
    /// The comparison of a plan in `scenarios/costs/` with its baseline.
    Costs {
        mode: &'static str,
        plan: PathBuf,
    },
    Test(String),
}

/// A seed, a saved plan or a test.
pub struct Case<'a> {
    pub program: &'a Program,
    pub input: Input,
}

/// A case that passes without a mutation.
pub struct RecordedCase<'a> {
    pub case: &'a Case<'a>,
    pub duration: Duration,
    pub reached: BTreeSet<usize>,
}

/// How a case failed.
pub enum Failure {
    Invariant(String),
    /// It panicked, hung or ran out of memory.
    Crash,
    /// A regression plan failed, or a cost left its tolerance.
    SavedPlan,
    Test,
}

impl fmt::Display for Case<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.input {
            Input::Seed { mode, seed } => write!(out, "{mode} seed {seed}"),
            Input::Regression(plan) => write!(out, "regression {}", stem(plan)),
            Input::Costs { mode, plan } => write!(out, "{mode} costs of {}", stem(plan)),
            Input::Test(name) => write!(out, "{} test {name}", self.program.name),
        }
    }
}

fn stem(plan: &Path) -> impl fmt::Display {
    plan.file_stem().unwrap_or_default().display()
}

/// The regression plans and cost baselines of the copy in which the simulator was built.
pub fn list_saved_plans(program: &Program) -> Result<Vec<Case<'_>>> {
    let plans = |directory: &str| -> Result<BTreeSet<PathBuf>> {
        let directory = program.package_dir.join("../scenarios").join(directory);
        let entries = fs::read_dir(&directory).with_context(|| format!("cannot read {}", directory.display()))?;
        let mut files = entries.map(|entry| Ok(entry?.path())).collect::<Result<BTreeSet<_>>>()?;
        files.retain(|file| file.extension().is_some_and(|extension| extension == "toml"));
        Ok(files)
    };

    let mut inputs = Vec::from_iter(plans("regressions")?.into_iter().map(Input::Regression));
    for mode in ["core", "turmoil"] {
        inputs.extend(plans("costs")?.into_iter().map(|plan| Input::Costs { mode, plan }));
    }
    Ok(inputs.into_iter().map(|input| Case { program, input }).collect())
}

/// The tests of a program that `make test` runs.
pub fn list_tests(program: &Program) -> Result<Vec<Case<'_>>> {
    let list = |extra: &[&str]| -> Result<BTreeSet<String>> {
        let output = Command::new(&program.path).args(["--list", "--format=terse"]).args(extra).output()?;
        let names = str::from_utf8(&output.stdout)?.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    };
    let (all, ignored) = (list(&[])?, list(&["--ignored"])?);
    Ok(all.difference(&ignored).map(|name| Case { program, input: Input::Test(name.clone()) }).collect())
}

impl<'a> Case<'a> {
    fn command(&self, limit: Duration) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", LIMITED, "sh", &limit.as_secs().to_string()]).arg(&self.program.path);
        match &self.input {
            // Without `--keep`, a failure is not shrunk.
            Input::Seed { mode, seed } => command
                .args(["fuzz", "--json", "--jobs=1", "--world", mode])
                .arg(format!("--seeds={seed}..{}", seed + 1)),
            Input::Regression(plan) => command.args(["replay", "--bug=none"]).arg(plan),
            Input::Costs { mode, plan } => {
                command.args(["costs", "--baselines=../snapshots/costs", "--world", mode]).arg(plan)
            }
            Input::Test(name) => command.args(["--exact", name]),
        };
        command.current_dir(&self.program.package_dir).env("CARGO_MANIFEST_DIR", &self.program.package_dir);
        command.env("INSTA_UPDATE", "no").env("RUST_LIB_BACKTRACE", "0").stdin(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// Runs the case without a mutation, unless `dir` has a record from this build. Returns `None` if it fails.
    pub fn record(&'a self, dir: &Path) -> Result<Option<RecordedCase<'a>>> {
        let file = dir.join(self.to_string());
        let modified = |path: &Path| fs::metadata(path).and_then(|it| it.modified()).ok();
        if modified(&file) < modified(&self.program.path) {
            let partial = dir.join(format!("{self}.partial"));
            fs::write(&partial, "").with_context(|| format!("cannot write {}", partial.display()))?;
            let start = Instant::now();
            if !self.command(RECORDING_LIMIT).env(REACHED_VAR, &partial).output()?.status.success() {
                return Ok(None);
            }
            fs::write(&file, format!("{}\n{}", start.elapsed().as_millis(), fs::read_to_string(&partial)?))?;
            fs::remove_file(partial)?;
        }
        let record = fs::read_to_string(&file)?;
        let mut numbers = record.lines().map_while(|line| line.parse::<usize>().ok());
        let duration = Duration::from_millis(numbers.next().unwrap_or(0) as u64);
        Ok(Some(RecordedCase { case: self, duration, reached: numbers.collect() }))
    }
}

impl RecordedCase<'_> {
    /// Runs the case with a mutation. Returns `None` if it passes.
    pub fn run(&self, mutation: usize) -> Result<Option<Failure>> {
        let limit = self.duration * SLOWDOWN_LIMIT + TIME_MARGIN;
        let run = || self.case.command(limit).env(ACTIVE_VAR, mutation.to_string()).output();
        let output = run()?;
        Ok(match self.case.input {
            _ if output.status.success() => None,
            Input::Seed { .. } => Some(seed_failure(&output)),
            Input::Regression(_) | Input::Costs { .. } if output.status.code() == Some(1) => Some(Failure::SavedPlan),
            Input::Regression(_) | Input::Costs { .. } => Some(Failure::Crash),
            // Tests of real processes are not deterministic, so one failure is not enough.
            Input::Test(_) => (!run()?.status.success()).then_some(Failure::Test),
        })
    }
}

fn seed_failure(output: &Output) -> Failure {
    let failed = crate::json_lines(&output.stdout).find(|line| line["kind"] == "failed");
    match failed.as_ref().and_then(|line| line["check"].as_str()) {
        None | Some("panic") => Failure::Crash,
        Some(invariant) => Failure::Invariant(invariant.to_owned()),
    }
}
