//! Delivers the lies of hostile members in turmoil mode. Each one is posted to the gossip endpoint of its receiver,
//! and the answer is checked. This module makes no lies.

use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::StatusCode;
use symbolon_core::envelope::{Cms, Envelope};
use symbolon_core::fault::Reject;
use symbolon_core::link;
use symbolon_core::time::Wall;
use symbolon_core::wire::message::{self, Body};
use symbolon_server::cluster::peer_http::SECRET_HEADER;

use super::clock::true_ms;
use super::network::unclogged;
use super::place::Place;
use super::world::TurmoilWorld;
use crate::checks::Observation;
use crate::plan::Plan;
use crate::worlds::client::api::SYNC;
use crate::worlds::client::http::Reply;
use crate::worlds::core_mode::name;
use crate::worlds::lies::Sealed;
use crate::worlds::{Nodes, Stage};

/// Responses to the false messages of hostile members that have not been checked yet.
pub(super) type LieReplies = Arc<Mutex<Vec<(Posted, anyhow::Result<Reply>)>>>;

pub(super) struct Posted {
    from: usize,
    to: usize,
    name: u64,
    sent: Wall,
    /// The clock of the receiver when the lie arrived.
    asked: Wall,
    met: Met,
}

/// The state of a receiver when a lie arrives: how often its clock was stepped, and when its incarnation began by that
/// clock.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Met {
    steps: u64,
    began: Wall,
}

impl TurmoilWorld {
    /// Posts a lie to the gossip endpoint of its receiver, subject to cuts and clogs of the liar's link. The request
    /// comes from the callers' simulated host, because the liar's process has no part in it.
    pub(super) fn post(&mut self, Sealed { from, to, frame, sent, lie }: Sealed) {
        let name = name(&frame);
        self.told(|recorder| recorder.lied(from, lie.dot, &lie.key));
        self.see(to, &Observation::Lied { name, lie: &lie });
        self.see(from, &Observation::Sent(&frame));
        self.see(from, &Observation::Requested { name, wall: sent });
        self.record.tell_frame(self.at_ms, from, &frame);
        self.weather.hear(&frame);
        if !self.runs(to) || self.cut.has((from, to)) {
            return;
        }
        let (api, weather, heard) = (self.callers[to].api.clone(), self.weather.clone(), self.said.clone());
        let (place, proof) = (self.places[to].clone(), self.proof((from, to), &frame));
        self.desk.begin(async move {
            unclogged(&weather, (from, to)).await;
            let (met, asked) = (Met::now(&place), place.clock().now(true_ms()).wall);
            let answer = api.frame(proof, frame).await;
            let posted = Posted { from, to, name, sent, asked, met };
            heard.lock().unwrap_or_else(PoisonError::into_inner).push((posted, answer));
        });
    }

    /// The headers that prove the link secret, as any member sends them.
    fn proof(&self, (from, to): (usize, usize), frame: &[u8]) -> Vec<(&'static str, String)> {
        let (secrets, to) = (self.places[from].keyring.secrets(), self.places[to].keys().node().0);
        let asked = secrets.asks(link::Place { to, path: SYNC }, frame);
        asked.map(|asked| (SECRET_HEADER, URL_SAFE_NO_PAD.encode(asked.header()))).into_iter().collect()
    }

    /// Checks the responses that have arrived for the false messages of hostile members.
    pub(super) fn hear_of_lies(&mut self) {
        let heard = std::mem::take(&mut *self.said.lock().unwrap_or_else(PoisonError::into_inner));
        for (posted, answer) in heard {
            match answer {
                Ok(reply) => self.answered_lie(&posted, &reply),
                Err(error) => self.record.tell(self.at_ms, posted.to, format!("{error:#}").as_bytes()),
            }
        }
    }

    fn answered_lie(&mut self, posted: &Posted, reply: &Reply) {
        self.record.tell(self.at_ms, posted.to, reply.status.as_str().as_bytes());
        let name = self.places[posted.to].name();
        match reply.status {
            StatusCode::OK => match self.open(posted, &reply.body) {
                Ok(Body::Message(_)) => self.took(posted),
                Ok(Body::Refusal(_)) => {}
                Err(reject) => {
                    self.run.trouble.get_or_insert(format!(
                        "{name} responded to a forged frame with an invalid frame ({})",
                        reject.name()
                    ));
                }
            },
            StatusCode::INTERNAL_SERVER_ERROR => {
                self.run
                    .trouble
                    .get_or_insert(format!("{name} returned an internal server error for a forged frame"));
            }
            _ => {}
        }
    }

    /// Opens the answer of a node to a lie, with the keys of the liar.
    fn open(&self, posted: &Posted, frame: &[u8]) -> Result<Body, Reject> {
        let (liar, author) = (self.places[posted.from].keys(), self.places[posted.to].keys());
        let crypto = self.crypto(posted.from);
        let opener = liar.to_bytes()[32..96].try_into().map(|seed| crypto.kem.decapsulation_key(seed));
        let (Ok(opener), Some(author)) = (opener, crypto.ecdsa.verifying_key(&author.gossip_key())) else {
            return Err(Reject::Malformed);
        };
        let packet = Cms.read(frame)?.open(&*author, crypto, &*opener)?;
        message::decode(&packet.body)
    }

    /// Reports to the checks that a lie was not refused. Nothing is reported if a clock moved meanwhile in a way that
    /// decides whether the lie is acceptable.
    fn took(&mut self, posted: &Posted) {
        let Posted { to, name, asked, met, .. } = *posted;
        let answered = self.now(to).wall;
        let is_alike = posted.is_timely(asked, &self.run.plan) == posted.is_timely(answered, &self.run.plan);
        if is_alike && met == Met::now(&self.places[to]) {
            self.see(to, &Observation::Took { name, wall: asked, began: met.began });
        }
    }
}

impl Met {
    fn now(place: &Place) -> Met {
        let steps = place.clock().steps;
        Met { steps, began: place.incarnation().began }
    }
}

impl Posted {
    /// Whether the time of sending in the lie's frame is within the allowed clock drift.
    fn is_timely(&self, wall: Wall, plan: &Plan) -> bool {
        self.sent.distance(wall) <= plan.gossip.config().max_clock_drift
    }
}
