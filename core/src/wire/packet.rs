//! The encoding of a packet, which is the decrypted content of a frame: a versioned CBOR array. This module does not
//! validate the content of a packet.

use std::fmt;

use minicbor::decode::{Decoder, Error};
use minicbor::encode::{Encoder, write::Write};
use zeroize::Zeroizing;

use crate::fault::Reject;
use crate::time::Wall;

/// The version that this build writes, and the only one that it reads.
pub const VERSION: u64 = 1;
const FIELDS: u64 = 9;
/// Room in the buffer for the other fields of a packet, and for the authentication tag that encryption appends.
const ROOM: usize = 256;

/// The decrypted content of a frame. It repeats the sender and the receiver, because an attacker could put the
/// encrypted part of another node's frame into a frame of their own.
#[derive(Clone, PartialEq, Eq)]
pub struct Packet {
    /// What the body is.
    pub purpose: Purpose,
    /// The cluster that sender and receiver belong to.
    pub cluster: [u8; 16],
    /// The node that wrote it.
    pub sender: [u8; 16],
    /// The node that the packet is addressed to.
    pub receiver: [u8; 16],
    /// The sender's incarnation.
    pub incarnation: u64,
    /// The sender's wall clock when it wrote the packet.
    pub sent: Wall,
    /// A random value that the sender never uses twice.
    pub nonce: [u8; 16],
    /// The message.
    pub body: Vec<u8>,
}

/// What the body of a packet is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// The first half of a round.
    Sync,
    /// The second half of a round.
    SyncReply,
    /// A wrapping key, or the request for one.
    WrappingKey,
    /// A query of one member to another.
    Query,
    /// The answer to that.
    QueryAnswer,
    /// A claim of an authorization code, sent to the node that issued it.
    Claim,
    /// The answer to a claim.
    ClaimAnswer,
}

impl Purpose {
    /// Its number on the wire.
    pub fn code(self) -> u8 {
        match self {
            Purpose::Sync => 1,
            Purpose::SyncReply => 2,
            Purpose::WrappingKey => 3,
            Purpose::Query => 4,
            Purpose::QueryAnswer => 5,
            Purpose::Claim => 6,
            Purpose::ClaimAnswer => 7,
        }
    }

    /// The purpose of this number.
    pub fn from_code(code: u8) -> Option<Purpose> {
        match code {
            1 => Some(Purpose::Sync),
            2 => Some(Purpose::SyncReply),
            3 => Some(Purpose::WrappingKey),
            4 => Some(Purpose::Query),
            5 => Some(Purpose::QueryAnswer),
            6 => Some(Purpose::Claim),
            7 => Some(Purpose::ClaimAnswer),
            _ => None,
        }
    }
}

/// The body may be a key, so only its length is printed.
impl fmt::Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Packet")
            .field("purpose", &self.purpose)
            .field("sent", &self.sent)
            .field("body_bytes", &self.body.len())
            .finish_non_exhaustive()
    }
}

/// The bytes of a packet.
pub fn encode(packet: &Packet) -> Zeroizing<Vec<u8>> {
    let mut out = Zeroizing::new(Vec::with_capacity(packet.body.len() + ROOM));
    fields(&mut Encoder::new(&mut *out), packet).expect("writing to memory does not fail");
    out
}

/// The packet in these bytes. Takes no memory beyond their length.
///
/// # Errors
/// [`Reject::Version`] for a version that this build does not read, [`Reject::Malformed`] for anything else.
pub fn decode(bytes: &[u8]) -> Result<Packet, Reject> {
    let mut decoder = Decoder::new(bytes);
    let (length, version) = head(&mut decoder).map_err(|_| Reject::Malformed)?;
    if version != VERSION {
        return Err(Reject::Version);
    }
    let packet = rest(&mut decoder).map_err(|_| Reject::Malformed)?;
    if length == Some(FIELDS) && decoder.position() == bytes.len() { Ok(packet) } else { Err(Reject::Malformed) }
}

fn fields<W: Write>(e: &mut Encoder<W>, packet: &Packet) -> Result<(), minicbor::encode::Error<W::Error>> {
    let Packet { purpose, cluster, sender, receiver, incarnation, sent, nonce, body } = packet;
    e.array(FIELDS)?.u64(VERSION)?.u8(purpose.code())?;
    e.bytes(cluster)?.bytes(sender)?.bytes(receiver)?;
    e.u64(*incarnation)?.u64(sent.0)?.bytes(nonce)?.bytes(body)?;
    Ok(())
}

fn head(d: &mut Decoder<'_>) -> Result<(Option<u64>, u64), Error> {
    Ok((d.array()?, d.u64()?))
}

fn rest(d: &mut Decoder<'_>) -> Result<Packet, Error> {
    let purpose = Purpose::from_code(d.u8()?).ok_or_else(|| Error::message("unknown packet purpose"))?;
    let (cluster, sender, receiver) = (id(d)?, id(d)?, id(d)?);
    let (incarnation, sent, nonce) = (d.u64()?, Wall(d.u64()?), id(d)?);
    let body = d.bytes()?.to_vec();
    Ok(Packet { purpose, cluster, sender, receiver, incarnation, sent, nonce, body })
}

fn id(d: &mut Decoder<'_>) -> Result<[u8; 16], Error> {
    d.bytes()?.try_into().map_err(|_| Error::message("an identifier must be 16 bytes long"))
}
