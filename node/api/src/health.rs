//! The status of a node in one word, as the console and `symbolon status` show it.

use crate::readiness::Readiness;

/// The status of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The node serves requests, and is up to date.
    Healthy,
    /// The node serves requests, but replication with it is behind.
    Syncing,
    /// The node serves requests, but has raised an alarm, or replication with it is failing.
    NeedsAttention,
    /// The node responds, but its readiness probe fails.
    NotReady,
    /// The node does not respond.
    Unreachable,
    /// The node has left the cluster.
    Left,
    /// The node was expelled from the cluster.
    Expelled,
}

/// How urgent a status is, which determines its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Green.
    Ok,
    /// Amber.
    Warning,
    /// Red.
    Critical,
    /// Gray: the node is no longer a member.
    Inactive,
}

impl Health {
    /// The status of a member that responds. If its readiness is unknown, only replication counts.
    pub fn for_reachable_member(readiness: Option<&Readiness>, is_behind: bool) -> Health {
        match readiness {
            Some(readiness) if !readiness.ready => Health::NotReady,
            Some(readiness) if !readiness.alarms.is_empty() => Health::NeedsAttention,
            _ if is_behind => Health::Syncing,
            _ => Health::Healthy,
        }
    }

    /// The status of the same member if the latest replication round with it failed.
    pub fn with_failing_replication(self) -> Health {
        if matches!(self, Health::Healthy | Health::Syncing) { Health::NeedsAttention } else { self }
    }

    /// The stable name for programs.
    pub fn name(self) -> &'static str {
        match self {
            Health::Healthy => "healthy",
            Health::Syncing => "syncing",
            Health::NeedsAttention => "needs_attention",
            Health::NotReady => "not_ready",
            Health::Unreachable => "unreachable",
            Health::Left => "left",
            Health::Expelled => "expelled",
        }
    }

    /// How urgent the status is.
    pub fn severity(self) -> Severity {
        match self {
            Health::Healthy => Severity::Ok,
            Health::Syncing | Health::NeedsAttention => Severity::Warning,
            Health::NotReady | Health::Unreachable => Severity::Critical,
            Health::Left | Health::Expelled => Severity::Inactive,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::readiness::Condition;

    #[test]
    fn the_most_urgent_condition_determines_the_status() {
        for (ready_and_alarms, is_behind, expected) in [
            (Some((true, 0)), false, Health::Healthy),
            (Some((true, 0)), true, Health::Syncing),
            (Some((true, 1)), true, Health::NeedsAttention),
            (Some((false, 1)), true, Health::NotReady),
            (Some((false, 0)), false, Health::NotReady),
            (None, false, Health::Healthy),
            (None, true, Health::Syncing),
        ] {
            let readiness = ready_and_alarms.map(|(ready, alarms)| {
                let alarms = vec![Condition { name: "impersonated".into(), detail: String::new() }; alarms];
                Readiness { ready, reasons: Vec::new(), alarms, version: String::new() }
            });
            assert_eq!(
                Health::for_reachable_member(readiness.as_ref(), is_behind),
                expected,
                "{readiness:?} {is_behind}"
            );
        }
    }
}
