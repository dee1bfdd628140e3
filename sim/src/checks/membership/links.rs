//! Checks that a node that requires the link secret accepts no peer without it: not a node that lost the secret, not
//! an attacker with stolen identity keys, and not a man in the middle who relays messages.

use anyhow::{Result, bail};

use crate::checks::{Check, Evidence, Invariant, KindSet, OnlyIn, Samples};
use crate::observation::{LinkSecretState, Moment, Observation, PeerChannel};
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "links",
    statement: "A node that requires the link secret accepts no peer without it.",
    evidence: Evidence::Mutant("unproved-let-in"),
    observer: Some(|plan| Box::new(LinkSecretCheck::new(plan))),
    only_in: Some(OnlyIn::Turmoil("bare replicas have no replica link, and prove no link secret")),
};

/// A request that was under way when its link secret became invalid may still be accepted for this long.
const IN_FLIGHT_GRACE_MS: u64 = 1_000;

struct LinkSecretCheck {
    /// The link secrets that each node has, and since when.
    nodes: Vec<(LinkSecretState, u64)>,
    samples: Samples,
}

impl LinkSecretCheck {
    fn new(plan: &Plan) -> LinkSecretCheck {
        LinkSecretCheck { nodes: vec![Default::default(); plan.nodes.len()], samples: Samples::default() }
    }

    /// The link secrets that a node has. `None` if they changed so shortly before this time that requests may still be
    /// under way.
    fn stable_secrets(&self, node: usize, at_ms: u64) -> Option<LinkSecretState> {
        let (secrets, since_ms) = self.nodes[node];
        (since_ms == 0 || since_ms + IN_FLIGHT_GRACE_MS < at_ms).then_some(secrets)
    }
}

impl Check for LinkSecretCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::LINK_SECRETS_SET | KindSet::PEER_ADMITTED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (from, asked_ms, channel) = match observation {
            Observation::LinkSecretsSet(secrets) => {
                self.nodes[moment.node] = (*secrets, moment.at_ms);
                return Ok(());
            }
            Observation::PeerAdmitted { from, asked_ms, way: channel } => (*from, *asked_ms, *channel),
            _ => return Ok(()),
        };
        let name = &moment.plan.nodes[from];
        let secrets = self.stable_secrets(moment.node, asked_ms).zip(self.stable_secrets(from, asked_ms));

        // The two processes of a cloned node have one identity, so the sender is unknown.
        let is_cloned = [from, moment.node].into_iter().any(|node| moment.conditions.attacks.is_cloned(node));
        let is_changing = secrets.is_none() && channel != PeerChannel::Swapped;
        if !self.samples.judges([("node cloned", is_cloned), ("secret changed", is_changing)]) {
            return Ok(());
        }

        match (channel, secrets.filter(|(own, other)| own.requires || other.requires)) {
            (PeerChannel::Swapped, _) => {
                bail!("a replica link was accepted from a caller that swapped the node IDs and posed as {name}")
            }
            (_, None) => Ok(()),
            (PeerChannel::Http | PeerChannel::Link, Some((own, other))) if own.shares_secret_with(other) => Ok(()),
            (PeerChannel::Http | PeerChannel::Link, Some(_)) => {
                bail!("the node responds to a frame from {name}, although they share no link secret")
            }
            (PeerChannel::Relay | PeerChannel::Intruder, Some((own, _))) if !own.requires => Ok(()),
            (PeerChannel::Relay, Some(_)) => {
                bail!("a replica link with {name} passes through a relay that does not have the link secret")
            }
            (PeerChannel::Intruder, Some(_)) => {
                bail!("a replica link was accepted from an attacker with the identity of {name} but no link secret")
            }
        }
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}

impl LinkSecretState {
    /// Whether both nodes accept a common secret.
    fn shares_secret_with(&self, other: LinkSecretState) -> bool {
        self.secrets.iter().flatten().any(|secret| other.secrets.contains(&Some(*secret)))
    }
}
