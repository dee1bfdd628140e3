//! Where nodes require the secret of the replica link, they accept nobody without it: no node that lost the secret, no
//! thief of a node's identity keys, and nobody who sits between two nodes and relays their messages.

use super::{Check, Entrusted, Kinds, Moment, Observation, Result, Way, bail};
use crate::plan::{Plan, Verb};

/// A request that was under way when its link secret became invalid may still be accepted for this long.
const PARTING_MS: u64 = 1_000;

pub(super) struct ReplicaLinks {
    /// The link secrets that each node has, and since when.
    nodes: Vec<(Entrusted, u64)>,
    /// True if the plan clones a node. Then two nodes have one identity, and the check cannot tell them apart.
    has_clone: bool,
}

impl ReplicaLinks {
    pub(super) fn new(plan: &Plan) -> ReplicaLinks {
        let has_clone = plan.steps().any(|step| matches!(step.verb, Verb::Clone(_)));
        ReplicaLinks { nodes: vec![Default::default(); plan.nodes.len()], has_clone }
    }

    /// The link secrets that a node has. `None` if they changed so shortly before this time that requests may still be
    /// under way.
    fn settled(&self, node: usize, at_ms: u64) -> Option<Entrusted> {
        let (known, since_ms) = self.nodes[node];
        (since_ms == 0 || since_ms + PARTING_MS < at_ms).then_some(known)
    }
}

impl Check for ReplicaLinks {
    fn watches(&self) -> Kinds {
        Kinds::ENTRUSTED | Kinds::LET_IN
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (from, asked_ms, way) = match observation {
            Observation::Entrusted(known) => {
                self.nodes[moment.node] = (*known, moment.at_ms);
                return Ok(());
            }
            Observation::LetIn { from, asked_ms, way } if !self.has_clone => (*from, *asked_ms, *way),
            _ => return Ok(()),
        };
        let name = &moment.plan.nodes[from];
        let known = self.settled(moment.node, asked_ms).zip(self.settled(from, asked_ms));
        match (way, known.filter(|(own, other)| own.requires || other.requires)) {
            (Way::Swapped, _) => {
                bail!("a replica link was accepted from a caller that swapped the node IDs and posed as {name}")
            }
            (_, None) => Ok(()),
            (Way::Http | Way::Link, Some((own, other))) if own.shares_with(other) => Ok(()),
            (Way::Http | Way::Link, Some(_)) => {
                bail!("the node responds to a frame from {name}, although they share no link secret")
            }
            (Way::Relay | Way::Intruder, Some((own, _))) if !own.requires => Ok(()),
            (Way::Relay, Some(_)) => {
                bail!("a replica link with {name} passes through a relay that does not have the link secret")
            }
            (Way::Intruder, Some(_)) => {
                bail!("a replica link was accepted from an attacker with the identity of {name} but no link secret")
            }
        }
    }
}

impl Entrusted {
    /// Whether both nodes accept a common secret.
    fn shares_with(&self, other: Entrusted) -> bool {
        self.secrets.iter().flatten().any(|secret| other.secrets.contains(&Some(*secret)))
    }
}
