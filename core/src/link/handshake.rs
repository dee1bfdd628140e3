//! The replica link handshake: the initiator sends a hello, and the responder verifies it and replies.

use super::frame::{self, HandshakeFrame, HandshakeStatus, Hello};
use super::secret::{MacMessageKind, Secret, SecretProof, Secrets};
use crate::crdt::{Incarnation, NodeId};

/// One end of a TLS session in which both sides proved their identities.
#[derive(Clone, Copy)]
pub struct HandshakeParty<'a> {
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

/// A peer that has completed the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthenticatedPeer {
    /// The incarnation that the peer reported.
    pub incarnation: Incarnation,
    /// The link secret that the peer proved, if any.
    pub proof: SecretProof,
}

/// The initiator's state while it waits for the reply.
pub struct Initiator<'a>(HandshakeParty<'a>);

impl<'a> HandshakeParty<'a> {
    /// Returns true if `own` opens the link to `peer`. Only the node with the lower id does, so that two nodes share one
    /// link.
    pub fn is_initiator(own: NodeId, peer: NodeId) -> bool {
        own < peer
    }

    /// Returns the hello frame and the state that awaits the reply. The initiator authenticates first, so the
    /// responder reveals nothing to an unauthenticated peer.
    pub fn hello(self) -> (HandshakeFrame, Initiator<'a>) {
        let HandshakeParty { secrets, cluster, own, incarnation, peer, exporter } = self;
        let hello = Hello { cluster, from: own, to: peer, incarnation };
        (secrets.sign(MacMessageKind::Hello, &exporter, hello.to_frame()), Initiator(self))
    }

    /// Checks a hello. Returns the answer to send, and the peer or the reason for the refusal. A refusal carries no
    /// MAC.
    pub fn respond_to_hello(
        self,
        hello: &HandshakeFrame,
    ) -> (HandshakeFrame, Result<AuthenticatedPeer, HandshakeStatus>) {
        match self.verify_hello(hello) {
            Ok((incarnation, secret)) => {
                let frame = frame::reply_frame(HandshakeStatus::Ok, self.incarnation);
                let frame = match secret {
                    // Reply with the secret that the peer used, because during a rotation it may not have the other
                    // one.
                    Some(secret) => secret.sign(MacMessageKind::HelloReply, &self.exporter, frame),
                    None => frame,
                };
                (frame, Ok(AuthenticatedPeer { incarnation, proof: SecretProof::from_secret(secret) }))
            }
            Err(status) => (frame::reply_frame(status, Incarnation(0)), Err(status)),
        }
    }

    fn verify_hello(&self, frame: &HandshakeFrame) -> Result<(Incarnation, Option<&'a Secret>), HandshakeStatus> {
        let hello = Hello::read(frame).ok_or(HandshakeStatus::UnknownCommand)?;
        if hello.cluster != self.cluster {
            return Err(HandshakeStatus::ClusterMismatch);
        }
        let ids_differ = (hello.from, hello.to) != (self.peer, self.own);
        if ids_differ || !HandshakeParty::is_initiator(self.peer, self.own) {
            return Err(HandshakeStatus::DirectionalRule);
        }
        let secret = self.secrets.verify_frame(MacMessageKind::Hello, &self.exporter, frame)?;
        Ok((hello.incarnation, secret))
    }
}

impl Initiator<'_> {
    /// Verifies the responder's reply.
    ///
    /// # Errors
    /// Returns the status with which the responder refused, or the reason why its MAC was rejected.
    pub fn verify_reply(self, answer: &HandshakeFrame) -> Result<AuthenticatedPeer, HandshakeStatus> {
        let Initiator(party) = self;
        match frame::read_status(answer) {
            HandshakeStatus::Ok => {
                let secret = party.secrets.verify_frame(MacMessageKind::HelloReply, &party.exporter, answer)?;
                Ok(AuthenticatedPeer {
                    incarnation: frame::read_incarnation(answer),
                    proof: SecretProof::from_secret(secret),
                })
            }
            refused => Err(refused),
        }
    }
}
