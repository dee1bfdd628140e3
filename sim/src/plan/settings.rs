//! Settings that a plan gives to every node. Those that are left out keep the default of the node.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use symbolon_core::config::{GossipConfig, TokenConfig};

use super::{Plan, Span, ThresholdSettings};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct GossipSettings {
    /// The time between two gossip rounds of an idle node.
    pub interval: Option<Span>,
    /// The longest interval between rounds with a peer that is known to have the same state.
    pub heartbeat: Option<Span>,
    /// The number of peers that a node gossips with in each interval.
    pub fanout: Option<usize>,
    /// A gossip round without a reply counts as failed after this time.
    pub round_timeout: Option<Span>,
    /// The largest clock difference that nodes accept.
    pub max_clock_drift: Option<Span>,
    /// Empty cells are dropped after this time, even if a peer has not acknowledged them.
    pub remove_horizon: Option<Span>,
    /// A commit that takes longer than this makes the node unready.
    pub commit_timeout: Option<Span>,
    /// The maximum number of cells in one part of a delta.
    pub part_cells: Option<usize>,
    #[serde(skip_serializing_if = "super::is_default")]
    pub thresholds: ThresholdSettings,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct TokenSettings {
    /// Lifetime of access tokens.
    pub access_ttl: Option<Span>,
    /// A signing key signs for this long.
    pub key_lifetime: Option<Span>,
    /// Resource servers may cache public keys for this long.
    pub jwks_max_age: Option<Span>,
    /// How nodes make sure that a code is used only once.
    #[serde(skip_serializing_if = "super::is_default")]
    pub codes: CodePolicy,
}

/// What callers do besides the steps of the plan. Only turmoil mode polls readiness.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct CallerSettings {
    /// The share of administrators' changes that ask to wait for peers, in thousandths.
    pub wait_permille: u64,
    /// The longest time between two requests for `/readyz` to a node. Without it, nodes are not polled.
    pub poll_readiness: Option<Span>,
}

/// Whether members keep connections to each other on a port for replica links, and whether they require a secret on
/// that port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkSetting {
    /// There is no port for replica links, and all frames go over HTTP.
    #[default]
    None,
    /// There is a port for replica links, but no link secret.
    Off,
    /// Nodes prove the link secret to each other, but also accept a node that does not.
    Permissive,
    /// Nodes accept only peers that prove the link secret.
    Required,
}

/// How nodes make sure that a code is used only once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CodePolicy {
    /// Any node redeems a code immediately. If it was redeemed twice, both sets of tokens are revoked when the two
    /// nodes sync.
    #[default]
    Eventual,
    /// A node issues tokens for a code only when a majority of nodes has recorded its use.
    Strict,
}

impl Plan {
    /// A line for reports that lists the timers that differ from a node's defaults, if any do.
    pub(crate) fn describe_timer_overrides(&self) -> Option<String> {
        let gossip = GossipConfig::default();
        let tokens = TokenConfig::default();
        let timers = [
            ("interval", self.gossip.interval, gossip.interval),
            ("heartbeat", self.gossip.heartbeat, gossip.heartbeat),
            ("round-timeout", self.gossip.round_timeout, gossip.round_timeout),
            ("max-clock-drift", self.gossip.max_clock_drift, gossip.max_clock_drift),
            ("remove-horizon", self.gossip.remove_horizon, gossip.remove_horizon),
            ("commit-timeout", self.gossip.commit_timeout, gossip.commit_timeout),
            ("access-ttl", self.tokens.access_ttl, tokens.access_ttl),
            ("key-lifetime", self.tokens.key_lifetime, tokens.key_lifetime),
            ("jwks-max-age", self.tokens.jwks_max_age, tokens.jwks_max_age),
        ];

        let overrides = Vec::from_iter(timers.into_iter().filter_map(|(name, value, default)| {
            let value = value.filter(|value| value.0 != default)?;
            Some(format!("{name} {value} (default {})", Span(default)))
        }));
        (!overrides.is_empty()).then(|| format!("timers overridden: {}", overrides.join(", ")))
    }
}

impl GossipSettings {
    pub fn config(&self) -> GossipConfig {
        let default = GossipConfig::default();
        let or = |span: Option<Span>, default: Duration| span.map_or(default, |span| span.0);
        GossipConfig {
            interval: or(self.interval, default.interval),
            heartbeat: or(self.heartbeat, default.heartbeat),
            fanout: self.fanout.unwrap_or(default.fanout),
            round_timeout: or(self.round_timeout, default.round_timeout),
            max_clock_drift: or(self.max_clock_drift, default.max_clock_drift),
            remove_horizon: or(self.remove_horizon, default.remove_horizon),
            commit_timeout: or(self.commit_timeout, default.commit_timeout),
            part_cells: self.part_cells.unwrap_or(default.part_cells),
            thresholds: self.thresholds.config(),
            ..default
        }
    }

    pub fn heartbeat_ms(&self) -> u64 {
        self.heartbeat.map_or(GossipConfig::default().heartbeat.as_millis() as u64, Span::ms)
    }
}

impl TokenSettings {
    pub fn config(&self) -> TokenConfig {
        let default = TokenConfig::default();
        let or = |span: Option<Span>, default: Duration| span.map_or(default, |span| span.0);
        TokenConfig {
            access_ttl: or(self.access_ttl, default.access_ttl),
            key_lifetime: or(self.key_lifetime, default.key_lifetime),
            jwks_max_age: or(self.jwks_max_age, default.jwks_max_age),
            strict_codes: self.codes == CodePolicy::Strict,
            ..default
        }
    }
}
