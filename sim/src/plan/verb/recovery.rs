//! The commands with which an operator recovers a node: `symbolon restore` and `symbolon node accept-database`.

use serde::{Deserialize, Serialize};

use super::{Action, Describe, Verb, Yes, lasting};
use crate::checks::RecoveryStep;
use crate::plan::Span;
use crate::worlds::stage::recovery;

const NOT_LIVE: &str = "recovery commands require a simulated node; use a simulated mode";

/// The process ends at once, and the operator restores a backup, which marks the database as unconfirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    #[serde(rename = "restore")]
    pub backup: String,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// The operator accepts the unconfirmed database of a node as the truth.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptDatabase {
    #[serde(rename = "accept-database")]
    pub yes: Yes,
}

impl Verb {
    /// Whether a node may start with an empty or an older database after this step.
    pub fn loses_data(&self) -> bool {
        matches!(self, Verb::LoseDisk(_) | Verb::TearDisk(_) | Verb::RestoreBackup(_) | Verb::Restore(_))
    }
}

impl Describe for Restore {
    fn action(&self) -> Action<'_> {
        Action::new(format!("restore the backup {}{}", self.backup, lasting(self.lasts)))
            .needs("backup", &self.backup)
            .unreal(Some(NOT_LIVE))
            .acts(move |nodes, node| {
                if !nodes.exchange_disk(node, Some(&self.backup)) {
                    return nodes.skip("no such backup");
                }
                nodes.mark_restored(node);
                recovery::observe(nodes, node, RecoveryStep::Restored);
                nodes.after(self.lasts, move |nodes| nodes.start(node));
            })
    }
}

impl Describe for AcceptDatabase {
    fn action(&self) -> Action<'_> {
        Action::new("accept the database").unreal(Some(NOT_LIVE)).acts(|nodes, node| match nodes.answers(node) {
            true => recovery::accept(nodes, node),
            false => nodes.refuse("the node is not responding"),
        })
    }
}
