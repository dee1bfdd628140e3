//! Collects the results of passed plans, and optionally appends them to a file from which a later run resumes.
//! Failures are not recorded, so a resumed run repeats and reports them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};

/// One line of a results file.
#[derive(Serialize, Deserialize)]
pub(crate) struct PassedPlan {
    pub number: u64,
    /// The first eight bytes of the trace hash.
    pub trace: u64,
    pub exercised: Vec<String>,
}

/// The results of the selected plans.
pub(crate) struct Results {
    /// The plans that have not passed.
    pub pending: BTreeSet<u64>,
    pub passed: u64,
    pub traces: BTreeSet<u64>,
    /// The number of passed plans that exercised each name.
    pub exercised: BTreeMap<String, u64>,
    file: Option<File>,
}

impl Results {
    pub(crate) fn new(selected: &[u64]) -> Results {
        let pending = selected.iter().copied().collect();
        Results { pending, passed: 0, traces: BTreeSet::new(), exercised: BTreeMap::new(), file: None }
    }

    /// Loads the files of all shards in `dir` whose names start with `prefix`, and opens this shard's for appending.
    pub(crate) fn resume(&mut self, dir: &Path, prefix: &str, shard: &str) -> io::Result<()> {
        fs::create_dir_all(dir)?;
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if !entry.file_name().to_string_lossy().starts_with(prefix) {
                continue;
            }
            for line in BufReader::new(File::open(entry.path())?).split(b'\n') {
                // A crash can leave an incomplete line. Its plan runs again.
                if let Ok(plan) = serde_json::from_slice(&line?) {
                    self.count(plan);
                }
            }
        }

        let mut file = File::options().create(true).append(true).open(dir.join(format!("{prefix}-{shard}.jsonl")))?;
        if file.metadata()?.len() > 0 {
            // The next result must not continue an incomplete line.
            file.write_all(b"\n")?;
        }
        self.file = Some(file);
        Ok(())
    }

    pub(crate) fn record(&mut self, plan: PassedPlan) -> io::Result<()> {
        if let Some(file) = &mut self.file {
            file.write_all((serde_json::to_string(&plan)? + "\n").as_bytes())?;
        }
        self.count(plan);
        Ok(())
    }

    fn count(&mut self, plan: PassedPlan) {
        if !self.pending.remove(&plan.number) {
            return;
        }
        self.passed += 1;
        self.traces.insert(plan.trace);
        for name in plan.exercised {
            *self.exercised.entry(name).or_default() += 1;
        }
    }
}
