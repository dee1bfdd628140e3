//! Ordinary changes of one node's configuration.

use std::time::Duration;

use symbolon_core::config::Config;

use super::impact::Impact;
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::action::{ChangeAddress, Reconfigure, ReloadableOption};
use crate::plan::{NodeSelector, Plan};
use crate::runner::addresses;

const SIMULATED_ONLY_REASON: &str = "live mode cannot change a node's configuration; use a simulated mode";

impl ActionDefinition for ChangeAddress {
    fn action(&self) -> Action<'_> {
        Action::new(format!("change the address, and stay down{}", duration_suffix(self.lasts)))
            .simulated_only(Some(SIMULATED_ONLY_REASON))
            .with_effect(move |nodes, node| {
                let Some(cluster) = nodes.stage() else { return Impact::NoEffect(SIMULATED_ONLY_REASON) };
                cluster.kill(node);
                addresses::assign_new_address(cluster, node);

                nodes.schedule_fault_end(self.lasts, move |nodes| nodes.start(node));
                Impact::Applied
            })
    }
}

impl ReloadableOption {
    pub(crate) fn name(self) -> &'static str {
        match self {
            ReloadableOption::AccessTtl => "access-ttl",
            ReloadableOption::KeyLifetime => "key-lifetime",
            ReloadableOption::RemoveHorizon => "remove-horizon",
        }
    }

    pub(crate) fn value(self, config: &Config) -> Duration {
        match self {
            ReloadableOption::AccessTtl => config.tokens.access_ttl,
            ReloadableOption::KeyLifetime => config.tokens.key_lifetime,
            ReloadableOption::RemoveHorizon => config.gossip.remove_horizon,
        }
    }

    fn field(self, config: &mut Config) -> &mut Duration {
        match self {
            ReloadableOption::AccessTtl => &mut config.tokens.access_ttl,
            ReloadableOption::KeyLifetime => &mut config.tokens.key_lifetime,
            ReloadableOption::RemoveHorizon => &mut config.gossip.remove_horizon,
        }
    }
}

impl ActionDefinition for Reconfigure {
    fn action(&self) -> Action<'_> {
        let Reconfigure { option, to } = *self;
        Action::new(format!("reconfigure {} to {to}", option.name()))
            .simulated_only(Some(SIMULATED_ONLY_REASON))
            .with_effect(move |nodes, node| {
                let Some(cluster) = nodes.stage() else { return Impact::NoEffect(SIMULATED_ONLY_REASON) };
                if option.value(&cluster.member(node).config) == to.0 {
                    return Impact::NoEffect("the option already has this value");
                }

                cluster.edit_config(node, Box::new(move |config| *option.field(config) = to.0));
                Impact::Applied
            })
    }

    fn problem(&self, _plan: &Plan, _on: &NodeSelector) -> Option<String> {
        (self.to.ms() < 1000).then(|| format!("`{}` must be at least 1s", self.option.name()))
    }
}
