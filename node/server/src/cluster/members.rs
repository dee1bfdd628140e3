//! Queries between members about what is not part of the replicated state: sends them, and opens those of other members. The answers are made in
//! `http/query/`.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_core::admission;
use symbolon_core::config::FRAME_WINDOW;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{Crypto, DecapsulationKey, SigningKey};
use symbolon_core::envelope::{MAX_OVERHEAD_BYTES, ReplayWindow};
use symbolon_core::fault::Reject;
use symbolon_core::query::{MAX_ANSWER_BYTES, Query, QueryParty};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::View;
use symbolon_core::time::Wall;

use crate::cluster::peer_http::QUERY_PATH;
use crate::runtime::handle::Handle;
use crate::runtime::ports::{Clock, Net, NetFault, Outgoing, Payload, Ports};

/// A member has this long to answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The overhead of a reply in bytes: the frame around the answer, and the kind of the query.
const ROOM: usize = MAX_OVERHEAD_BYTES + 256;

/// A client for queries to the other cluster members.
pub struct Members {
    handle: Handle,
    net: Arc<dyn Net>,
    clock: Arc<dyn Clock>,
    crypto: Crypto,
    signer: Arc<dyn SigningKey>,
    opener: Arc<dyn DecapsulationKey>,
    replay: Mutex<ReplayWindow>,
}

/// Why a member did not answer a query.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Silence {
    /// The member runs an older build.
    #[error("the node runs an older version that does not support this query")]
    Older,
    /// The member refuses to answer, with a message.
    #[error("{0}")]
    Refused(String),
    /// The member could not be reached, or its reply is invalid.
    #[error("{0}")]
    Lost(String),
}

impl Members {
    /// Creates the query client for the node with this handle and these keys.
    pub fn new(handle: Handle, ports: &Ports, keys: &IdentityKeys) -> Members {
        let replay = Mutex::new(ReplayWindow::new(FRAME_WINDOW, ports.clock.now().wall));
        let (net, clock, crypto) = (ports.net.clone(), ports.clock.clone(), ports.crypto.clone());
        Members { handle, net, clock, crypto, signer: keys.shared_signer(), opener: keys.shared_opener(), replay }
    }

    /// All members that this node may ask.
    pub fn others(&self) -> Vec<NodeId> {
        let view = self.handle.view();
        let others = view.pinned.values().filter(|peer| admission::may_speak(&view, peer));
        others.map(|peer| peer.node).collect()
    }

    /// Sends a query of this kind to a member.
    ///
    /// # Errors
    /// Why there is no answer.
    pub async fn ask(&self, member: NodeId, kind: &str, question: &[u8]) -> Result<Vec<u8>, Silence> {
        let lost = |reject: Reject| Silence::Lost(format!("rejected: {reject}"));
        let view = self.handle.view();
        let (frame, asked) = self.party(&view).ask(member, kind, question).map_err(lost)?;
        let address = view.nodes.get(&member).map(|record| record.address.clone());
        let request = Outgoing {
            peer: member,
            origin: address.or_else(|| Some(view.pinned.get(&member)?.address.clone())).unwrap_or_default(),
            path: QUERY_PATH,
            payload: Payload::Body(frame),
            node: view.identity.node.to_string(),
            proof: None, // The links put it in.
            timeout: TIMEOUT,
            max_reply_bytes: MAX_ANSWER_BYTES + ROOM,
        };
        let frame = self.net.exchange(request).await.map_err(Silence::of)?;
        // The member may have been expelled while it answered.
        let view = self.handle.view();
        self.party(&view).read_answer(member, asked, &frame).map_err(lost)?.map_err(Silence::Refused)
    }

    /// What this node knows.
    pub fn view(&self) -> Arc<View> {
        self.handle.view().clone()
    }

    /// The wall clock of this node.
    pub fn now(&self) -> Wall {
        self.clock.now().wall
    }

    /// Opens what another member asks.
    pub(crate) fn read(&self, frame: &[u8]) -> Result<Query, Reject> {
        let view = self.handle.view();
        let mut replay = self.replay.lock().unwrap_or_else(PoisonError::into_inner);
        self.party(&view).read(frame, &mut replay)
    }

    /// Seals an answer, or a sentence that says why there is none.
    pub(crate) fn answer(&self, query: &Query, answer: Result<&[u8], &str>) -> Result<Vec<u8>, Reject> {
        let view = self.handle.view();
        self.party(&view).answer(query, answer)
    }

    fn party<'a>(&'a self, view: &'a View) -> QueryParty<'a> {
        let now = self.now();
        QueryParty { view, crypto: &self.crypto, signer: &*self.signer, opener: &*self.opener, now }
    }
}

impl Silence {
    /// Whether the query was rejected for this reason.
    pub(crate) fn is_rejection(&self, reason: Reject) -> bool {
        *self == Silence::of(NetFault { status: None, reason: Some(reason), problem: String::new() })
    }

    fn of(fault: NetFault) -> Silence {
        match (fault.status, fault.reason) {
            (Some(404), _) => Silence::Older,
            (_, Some(reason)) => Silence::Lost(format!("rejected: {reason}")),
            (_, None) => Silence::Lost(fault.problem),
        }
    }
}
