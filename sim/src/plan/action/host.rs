//! Faults of a node's machine, which outlast its process: its network connection and its free disk space.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::{Action, ActionDefinition, TrueFlag, for_suffix};
use crate::modes::runner::conditions::{free_disk, set_host};
use crate::plan::Span;

const NOT_LIVE: Option<&str> = Some("this fault requires a simulated machine; use a simulated mode");

/// Makes the node's machine drop packets instead of refusing connections, for the rest of the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Silence {
    #[serde(rename = "silence")]
    pub what: SilenceMode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SilenceMode {
    /// Peers' requests time out while the node is down or partitioned.
    Host,
    /// The host name has two addresses, and the first never responds. Core mode has no addresses.
    Address,
}

/// Limits the speed of each message between the node and its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowLink {
    #[serde(rename = "slow-link")]
    pub kib_per_s: NonZeroU64,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

/// Every commit fails, also after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FillDisk {
    #[serde(rename = "fill-disk")]
    pub yes: TrueFlag,
    #[serde(rename = "for")]
    pub lasts: Option<Span>,
}

impl ActionDefinition for Silence {
    fn action(&self) -> Action<'_> {
        let action = match self.what {
            SilenceMode::Host => Action::new("drop packets while down or partitioned")
                .with_effect(|nodes, node| set_host(nodes, node, |host| host.is_silent = true)),
            SilenceMode::Address => Action::new("drop packets on one of two addresses")
                .with_effect(|nodes, node| set_host(nodes, node, |host| host.has_silent_address = true)),
        };
        action.simulated_only(NOT_LIVE)
    }
}

impl ActionDefinition for SlowLink {
    fn action(&self) -> Action<'_> {
        let title = format!("slow the link to {} KiB/s{}", self.kib_per_s, for_suffix(self.lasts));
        Action::new(title).simulated_only(NOT_LIVE).with_effect(move |nodes, node| {
            set_host(nodes, node, |host| host.kib_per_s = Some(self.kib_per_s));
            nodes.after(self.lasts, move |nodes| set_host(nodes, node, |host| host.kib_per_s = None));
        })
    }
}

impl ActionDefinition for FillDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("fill the disk{}", for_suffix(self.lasts))).simulated_only(NOT_LIVE).with_effect(
            move |nodes, node| {
                set_host(nodes, node, |host| host.is_disk_full = true);
                nodes.after(self.lasts, move |nodes| {
                    nodes.stage().into_iter().for_each(|stage| free_disk(stage, node))
                });
            },
        )
    }
}
