//! Queries between members for data that is not replicated. This module sends queries and decrypts those of other
//! members; `http/query/` produces the responses.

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
use crate::ports::{Clock, Net, NetError, Payload, PeerRequest, Ports};
use crate::runtime::handle::Handle;

/// The time limit for a member's response.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The overhead of a reply in bytes: the frame around the answer, and the kind of the query.
const REPLY_OVERHEAD_BYTES: usize = MAX_OVERHEAD_BYTES + 256;

/// A client for queries to the other cluster members.
pub struct PeerQueryClient {
    handle: Handle,
    net: Arc<dyn Net>,
    clock: Arc<dyn Clock>,
    crypto: Crypto,
    signer: Arc<dyn SigningKey>,
    decapsulation_key: Arc<dyn DecapsulationKey>,
    replay: Mutex<ReplayWindow>,
}

/// Why a member did not answer a query.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerQueryError {
    /// The member refuses to answer, with a message.
    #[error("{0}")]
    Refused(String),
    /// The member could not be reached, or its reply is invalid.
    #[error("{0}")]
    Lost(String),
}

impl PeerQueryClient {
    /// Creates the query client for the node with this handle and these keys.
    pub fn new(handle: Handle, ports: &Ports, keys: &IdentityKeys) -> PeerQueryClient {
        let replay = Mutex::new(ReplayWindow::new(FRAME_WINDOW, ports.clock.now().wall));
        let (net, clock, crypto) = (ports.net.clone(), ports.clock.clone(), ports.crypto.clone());
        PeerQueryClient {
            handle,
            net,
            clock,
            crypto,
            signer: keys.shared_signer(),
            decapsulation_key: keys.shared_decapsulation_key(),
            replay,
        }
    }

    /// All members that this node may query.
    pub fn other_members(&self) -> Vec<NodeId> {
        let view = self.handle.view();
        let others = view.pinned.values().filter(|peer| admission::may_speak(&view, peer));
        others.map(|peer| peer.node).collect()
    }

    /// Sends a query of this kind to a member.
    ///
    /// # Errors
    /// Why there is no answer.
    pub async fn send_query(&self, member: NodeId, kind: &str, question: &[u8]) -> Result<Vec<u8>, PeerQueryError> {
        let rejected = |reject: Reject| PeerQueryError::Lost(format!("rejected: {reject}"));
        let view = self.handle.view();
        let (frame, nonce) = self.query_party(&view).encode_request(member, kind, question).map_err(rejected)?;
        let address = view.nodes.get(&member).map(|record| record.address.clone());
        let request = PeerRequest {
            peer: member,
            origin: address.or_else(|| Some(view.pinned.get(&member)?.address.clone())).unwrap_or_default(),
            path: QUERY_PATH,
            payload: Payload::Body(frame),
            node: view.identity.node.to_string(),
            proof: None, // The links put it in.
            timeout: TIMEOUT,
            max_reply_bytes: MAX_ANSWER_BYTES + REPLY_OVERHEAD_BYTES,
        };
        let frame = self.net.exchange(request).await.map_err(PeerQueryError::from_net_error)?;
        // The member may have been expelled while it answered.
        let view = self.handle.view();
        self.query_party(&view)
            .read_response(member, nonce, &frame)
            .map_err(rejected)?
            .map_err(PeerQueryError::Refused)
    }

    /// A snapshot of this node's state.
    pub fn view(&self) -> Arc<View> {
        self.handle.view().clone()
    }

    /// The wall clock of this node.
    pub fn now(&self) -> Wall {
        self.clock.now().wall
    }

    /// Decrypts and verifies another member's query.
    pub fn read(&self, frame: &[u8]) -> Result<Query, Reject> {
        let view = self.handle.view();
        let mut replay = self.replay.lock().unwrap_or_else(PoisonError::into_inner);
        self.query_party(&view).read(frame, &mut replay)
    }

    /// Encrypts the response to a query, or an error message.
    pub fn encode_response(&self, query: &Query, response: Result<&[u8], &str>) -> Result<Vec<u8>, Reject> {
        let view = self.handle.view();
        self.query_party(&view).encode_response(query, response)
    }

    fn query_party<'a>(&'a self, view: &'a View) -> QueryParty<'a> {
        let now = self.now();
        QueryParty { view, crypto: &self.crypto, signer: &*self.signer, opener: &*self.decapsulation_key, now }
    }
}

impl PeerQueryError {
    /// Whether the query was rejected for this reason.
    pub fn is_rejection(&self, reason: Reject) -> bool {
        *self
            == PeerQueryError::from_net_error(NetError { status: None, reason: Some(reason), problem: String::new() })
    }

    fn from_net_error(fault: NetError) -> PeerQueryError {
        match (fault.status, fault.reason) {
            (Some(404), _) => PeerQueryError::Refused("the node does not support this query".to_owned()),
            (_, Some(reason)) => PeerQueryError::Lost(format!("rejected: {reason}")),
            (_, None) => PeerQueryError::Lost(fault.problem),
        }
    }
}
