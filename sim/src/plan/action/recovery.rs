//! The commands with which an operator recovers a node: `restore`, `node accept-database` and `node resume`.

use serde::{Deserialize, Serialize};

use super::{StepAction, TrueFlag};
use crate::plan::Span;

/// The process ends at once, and the operator restores a backup, which marks the database as unconfirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    #[serde(rename = "restore")]
    pub backup: String,
    /// Whether the files beside the database are lost too, so that the list of members comes from the backup.
    #[serde(default, rename = "new-machine", skip_serializing_if = "crate::plan::is_default")]
    pub new_machine: bool,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The operator accepts the unconfirmed database of a node as the truth.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptDatabase {
    #[serde(rename = "accept-database")]
    pub yes: TrueFlag,
}

/// The operator ends a node's wait for peers that will not return.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResumeNode {
    #[serde(rename = "resume-node")]
    pub yes: TrueFlag,
    /// After a restore on a new machine, a peer that is a current member.
    pub from: Option<String>,
}

impl StepAction {
    /// Whether a node may start with an empty or an older database after this step.
    pub(crate) fn loses_data(&self) -> bool {
        matches!(
            self,
            StepAction::LoseDisk(_)
                | StepAction::TearDisk(_)
                | StepAction::DamageDatabase(_)
                | StepAction::RestoreBackup(_)
                | StepAction::Restore(_)
        )
    }
}
