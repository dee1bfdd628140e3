//! The handshake: the calling side sends a hello, and the called side checks it and answers.

use super::frame::{self, HandshakeFrame, Hello, Status};
use super::secret::{Direction, Secret, SecretProof, Secrets};
use crate::crdt::{Incarnation, NodeId};
use crate::mutants::{Mutant, on};

/// One end of a TLS session in which both sides proved their identities.
#[derive(Clone, Copy)]
pub struct Party<'a> {
    /// The secrets that this node knows.
    pub secrets: &'a Secrets,
    /// The id of its cluster.
    pub cluster: [u8; 16],
    /// This node.
    pub own: NodeId,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// The node whose identity TLS proved.
    pub peer: NodeId,
    /// The keying material exporter of the TLS session (RFC 8446, section 7.5). It binds the MACs to this session, so a
    /// frame cannot be replayed in another one.
    pub exporter: [u8; 32],
}

/// A peer with which the link is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Met {
    /// The incarnation that it said.
    pub incarnation: Incarnation,
    /// How it proved itself.
    pub proof: SecretProof,
}

/// The calling side while it waits for the answer.
pub struct Initiator<'a>(Party<'a>);

impl<'a> Party<'a> {
    /// Returns true if `own` opens the link to `peer`. Only the node with the lower id does, so that two nodes share one
    /// link.
    pub fn calls(own: NodeId, peer: NodeId) -> bool {
        own < peer
    }

    /// The hello, and the state that waits for the answer. The calling side proves itself first, so the called side
    /// reveals nothing to strangers.
    pub fn hello(self) -> (HandshakeFrame, Initiator<'a>) {
        let Party { secrets, cluster, own, incarnation, peer, exporter } = self;
        let hello = Hello { cluster, from: own, to: peer, incarnation };
        (secrets.sign(Direction::Hello, &exporter, hello.to_frame()), Initiator(self))
    }

    /// Checks a hello. Returns the answer to send, and the peer or the reason for the refusal. A refusal carries no
    /// MAC.
    pub fn answer(self, hello: &HandshakeFrame) -> (HandshakeFrame, Result<Met, Status>) {
        match self.judge(hello) {
            Ok((incarnation, secret)) => {
                let frame = frame::answer(Status::Ok, self.incarnation);
                let frame = match secret {
                    // Answers with the secret that the peer used, since during a change of secrets it may not know the
                    // other one.
                    Some(secret) => secret.sign(Direction::Answer, &self.exporter, frame),
                    None => frame,
                };
                (frame, Ok(Met { incarnation, proof: SecretProof::by(secret) }))
            }
            Err(status) => (frame::answer(status, Incarnation(0)), Err(status)),
        }
    }

    fn judge(&self, frame: &HandshakeFrame) -> Result<(Incarnation, Option<&'a Secret>), Status> {
        let hello = Hello::read(frame).ok_or(Status::UnknownCommand)?;
        if hello.cluster != self.cluster {
            return Err(Status::ClusterMismatch);
        }
        let are_others = (hello.from, hello.to) != (self.peer, self.own) && !on(Mutant::LinkIdsUnread);
        if are_others || !Party::calls(self.peer, self.own) {
            return Err(Status::DirectionalRule);
        }
        let secret = self.secrets.judge(Direction::Hello, &self.exporter, frame)?;
        Ok((hello.incarnation, secret))
    }
}

impl Initiator<'_> {
    /// Reads the answer.
    ///
    /// # Errors
    /// The status with which the other side refused, or the reason why its own code is not accepted.
    pub fn take(self, answer: &HandshakeFrame) -> Result<Met, Status> {
        let Initiator(party) = self;
        match frame::status_in(answer) {
            Status::Ok => {
                let secret = party.secrets.judge(Direction::Answer, &party.exporter, answer)?;
                Ok(Met { incarnation: frame::incarnation_in(answer), proof: SecretProof::by(secret) })
            }
            refused => Err(refused),
        }
    }
}
