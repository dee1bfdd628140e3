//! The option `--bug`, whose default is the mutant that a saved failure records.

use std::str::FromStr;

use symbolon_engine::cli::UsageError;
use symbolon_engine::seed_runner::NO_BUG;

use crate::active_mutant::ActiveMutant;
use crate::plan::Plan;

/// The value of `--bug`: a mutant, or `none`.
#[derive(Clone, Copy)]
pub(super) struct BugChoice(Option<ActiveMutant>);

impl FromStr for BugChoice {
    type Err = String;

    fn from_str(name: &str) -> Result<BugChoice, String> {
        Ok(BugChoice((name != NO_BUG).then(|| name.parse()).transpose()?))
    }
}

/// The mutant that the command line selects, or else the one that the plan records.
pub(super) fn select_mutant(
    choice: Option<BugChoice>,
    plan: Option<&Plan>,
) -> Result<Option<ActiveMutant>, UsageError> {
    if let Some(BugChoice(mutant)) = choice {
        return Ok(mutant);
    }

    let Some(name) = plan.and_then(|plan| plan.failure.as_ref()?.bug.as_deref()) else { return Ok(None) };
    name.parse().map(Some).map_err(|problem| {
        UsageError(format!("cannot enable `{name}`, which the plan records (`--bug {NO_BUG}` omits it): {problem}"))
    })
}
