//! Faults of a node's machine, which outlast its process: its network connection and its free disk space.

use super::impact::{Impact, has_sockets};
use super::{Action, ActionDefinition, duration_suffix};
use crate::environment::conditions::HostFaults;
use crate::plan::action::{BlockInbound, FillDisk, ShareAddress, Silence, SilenceMode, SlowLink};
use crate::runner::Nodes;
use crate::runner::conditions::{free_disk_space, set_host_faults};

const SIMULATED_ONLY_REASON: Option<&str> = Some("this fault requires a simulated machine; use a simulated mode");

/// Changes the faults of a node's machine, and reports whether they differ afterward.
fn inject(nodes: &mut dyn Nodes, node: usize, change: impl FnOnce(&mut HostFaults)) -> Impact {
    let mut has_changed = false;
    set_host_faults(nodes, node, |host| {
        let before = *host;
        change(host);
        has_changed = *host != before;
    });
    Impact::applied_if(has_changed, "the node already has this fault")
}

impl ActionDefinition for Silence {
    fn action(&self) -> Action<'_> {
        let action = match self.what {
            SilenceMode::Host => Action::new("from now on, drop packets silently whenever down or partitioned")
                .with_effect(|nodes, node| inject(nodes, node, |host| host.is_silent = true)),
            SilenceMode::Address => {
                Action::new("from now on, drop packets on one of two addresses").with_effect(|nodes, node| {
                    match has_sockets(nodes) {
                        true => inject(nodes, node, |host| host.has_silent_address = true),
                        false => Impact::NoEffect("core mode has no addresses"),
                    }
                })
            }
        };
        action.simulated_only(SIMULATED_ONLY_REASON)
    }
}

impl ActionDefinition for ShareAddress {
    fn action(&self) -> Action<'_> {
        Action::new(format!("from now on, route the address to {} whenever down or partitioned", self.with))
            .with_node(&self.with)
            .simulated_only(SIMULATED_ONLY_REASON)
            .with_effect(move |nodes, node| match nodes.plan().node_index(&self.with) {
                Some(other) if other != node => inject(nodes, node, |host| host.address_fallback = Some(other)),
                _ => Impact::NoEffect("the address already leads to this node"),
            })
    }
}

impl ActionDefinition for SlowLink {
    fn action(&self) -> Action<'_> {
        let title = format!("slow the link to {} KiB/s{}", self.kib_per_s, duration_suffix(self.lasts));
        Action::new(title).simulated_only(SIMULATED_ONLY_REASON).with_effect(move |nodes, node| {
            let impact = inject(nodes, node, |host| host.kib_per_s = Some(self.kib_per_s));
            nodes.schedule_fault_end(self.lasts, move |nodes| {
                set_host_faults(nodes, node, |host| host.kib_per_s = None)
            });
            impact
        })
    }
}

impl ActionDefinition for BlockInbound {
    fn action(&self) -> Action<'_> {
        let title = format!("block requests from peers{}", duration_suffix(self.lasts));
        Action::new(title).simulated_only(SIMULATED_ONLY_REASON).with_effect(move |nodes, node| {
            let impact = inject(nodes, node, |host| host.blocks_inbound = true);
            nodes.schedule_fault_end(self.lasts, move |nodes| {
                set_host_faults(nodes, node, |host| host.blocks_inbound = false)
            });
            impact
        })
    }
}

impl ActionDefinition for FillDisk {
    fn action(&self) -> Action<'_> {
        Action::new(format!("fill the disk{}", duration_suffix(self.lasts)))
            .simulated_only(SIMULATED_ONLY_REASON)
            .with_effect(move |nodes, node| {
                let impact = inject(nodes, node, |host| host.is_disk_full = true);
                nodes.schedule_fault_end(self.lasts, move |nodes| {
                    nodes.stage().into_iter().for_each(|stage| free_disk_space(stage, node))
                });
                impact
            })
    }
}
