//! Delivers forged frames in turmoil mode. Each is posted to its receiver's gossip endpoint, and the response is
//! checked.

use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::StatusCode;
use symbolon_core::envelope::{Cms, Envelope};
use symbolon_core::fault::Reject;
use symbolon_core::link;
use symbolon_core::wire::message::{self, Body};
use symbolon_server::cluster::peer_http::SECRET_HEADER;

use super::event_loop::TurmoilWorld;
use super::network::wait_unclogged;
use crate::client::api::SYNC_PATH;
use crate::client::http::Reply;
use crate::observation::{Observation, frame_hash};
use crate::runner::byzantine::ForgedFrame;
use crate::runner::{Nodes, SimulatedCluster};

/// Unchecked responses to forged frames.
pub(super) type ForgeryReplies = Arc<Mutex<Vec<(SentForgery, anyhow::Result<Reply>)>>>;

pub(super) struct SentForgery {
    from: usize,
    to: usize,
}

impl TurmoilWorld {
    /// Posts a forged frame to its receiver's gossip endpoint, subject to cuts and clogs on the claimed sender's
    /// link. The client host sends it, because the member's own process is not involved.
    pub(super) fn post_forgery(&mut self, ForgedFrame { from, to, frame, sent, lie }: ForgedFrame) {
        let name = frame_hash(&frame);
        self.with_recorder(|recorder| recorder.record_forgery(from, lie.dot, &lie.key));
        self.observe(to, &Observation::MessageForged { name, lie: &lie });
        self.observe(from, &Observation::Sent(&frame));
        self.observe(from, &Observation::Requested { name, wall: sent });
        self.record.hash_frame(self.at_ms, from, &frame);
        self.network.capture_frame(&frame);
        if !self.runs(to) || self.cut.has_fault((from, to)) {
            return;
        }
        let (api, faults, replies) =
            (self.callers[to].api.clone(), self.network.clone(), self.forgery_replies.clone());
        let proof = self.link_secret_headers((from, to), &frame);
        self.client_host.spawn(async move {
            wait_unclogged(&faults, (from, to)).await;
            let answer = api.post_frame(proof, frame).await;
            let forgery = SentForgery { from, to };
            replies.lock().unwrap_or_else(PoisonError::into_inner).push((forgery, answer));
        });
    }

    /// The headers that prove the link secret, as any member sends them.
    fn link_secret_headers(&self, (from, to): (usize, usize), frame: &[u8]) -> Vec<(&'static str, String)> {
        let (secrets, to) = (self.hosts[from].keyring.secrets(), self.hosts[to].keys().node().0);
        let signed = secrets.sign_request(link::RequestTarget { to, path: SYNC_PATH }, frame);
        signed.map(|signed| (SECRET_HEADER, URL_SAFE_NO_PAD.encode(signed.header()))).into_iter().collect()
    }

    /// Checks the responses that have arrived for the false messages of hostile members.
    pub(super) fn check_forgery_replies(&mut self) {
        let replies = std::mem::take(&mut *self.forgery_replies.lock().unwrap_or_else(PoisonError::into_inner));
        for (forgery, answer) in replies {
            match answer {
                Ok(reply) => self.check_forgery_reply(&forgery, &reply),
                Err(error) => self.record.hash_bytes(self.at_ms, forgery.to, format!("{error:#}").as_bytes()),
            }
        }
    }

    fn check_forgery_reply(&mut self, forgery: &SentForgery, reply: &Reply) {
        self.record.hash_bytes(self.at_ms, forgery.to, reply.status.as_str().as_bytes());
        let name = self.hosts[forgery.to].name();
        match reply.status {
            StatusCode::OK => {
                if let Err(reject) = self.decrypt_reply(forgery, &reply.body) {
                    let problem =
                        format!("{name} responded to a forged frame with an invalid frame ({})", reject.name());
                    self.run.trouble.get_or_insert(problem);
                }
            }
            StatusCode::INTERNAL_SERVER_ERROR => {
                self.run
                    .trouble
                    .get_or_insert(format!("{name} returned an internal server error for a forged frame"));
            }
            _ => {}
        }
    }

    /// Decrypts the response to a forged frame with the stolen keys.
    fn decrypt_reply(&self, forgery: &SentForgery, frame: &[u8]) -> Result<Body, Reject> {
        let (attacker, author) = (self.hosts[forgery.from].keys(), self.hosts[forgery.to].keys());
        let crypto = self.crypto(forgery.from);
        let opener = attacker.to_bytes()[32..96].try_into().map(|seed| crypto.kem.decapsulation_key(seed));
        let (Ok(opener), Some(author)) = (opener, crypto.ecdsa.verifying_key(&author.gossip_key())) else {
            return Err(Reject::Malformed);
        };
        let packet = Cms.read(frame)?.open(&*author, crypto, &*opener)?;
        message::decode(&packet.body)
    }
}
