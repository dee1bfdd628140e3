//! The command `plan`: prints the plan of a seed as a file, without running it.

use std::io::Write as _;

use anyhow::Result;
use clap::Args;

use super::source::{PlanCommand, PlanFile, PlanSelection};
use super::{CommandStatus, UsageError};
use crate::report::out;
use crate::shrink::replayable_text;
use crate::world::World;

/// The plan to print.
#[derive(Args)]
pub struct PrintPlanCommand {
    #[command(flatten)]
    plan: PlanSelection,
}

impl PlanCommand for PrintPlanCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.plan.file()
    }
}

impl PrintPlanCommand {
    /// Prints the plan as this world would run it.
    pub fn run(&self, world: &impl World) -> Result<CommandStatus> {
        let text = replayable_text(&self.plan.read(world)?).map_err(UsageError)?;
        write!(out(), "{text}")?;
        Ok(CommandStatus::Well)
    }
}
