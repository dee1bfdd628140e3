//! Encodes the requests and responses of queries between members. Their payloads are opaque bytes here; only the two
//! members interpret them.

use minicbor::Decoder;

use super::message::Nonce;
use crate::codec::{WireFault, decode_with, encode_with, read_array_len, read_byte_array, read_text};
use crate::fault::Reject;

/// The version that this build writes, and the only one that it reads.
const VERSION: u8 = 1;
/// The longest name of a kind of query, in bytes.
const MAX_KIND_BYTES: usize = 64;

/// Encodes a request of this kind.
pub fn encode_request(kind: &str, request: &[u8]) -> Vec<u8> {
    encode_with(|e| e.array(3)?.u8(VERSION)?.str(kind)?.bytes(request)?.ok())
}

/// Reads [`encode_request`].
///
/// # Errors
/// [`Reject::Version`] for a version that this build does not read, else [`Reject::Malformed`].
pub fn decode_request(bytes: &[u8]) -> Result<(String, Vec<u8>), Reject> {
    decode_versioned(bytes, |d| Ok((read_text(d, MAX_KIND_BYTES)?.to_owned(), d.bytes()?.to_vec())))
}

/// Encodes a response: the result, or the reason for a refusal. It includes the nonce of the request's frame.
pub fn encode_response(request_nonce: &Nonce, response: Result<&[u8], &str>) -> Vec<u8> {
    encode_with(|e| {
        e.array(3)?.u8(VERSION)?.bytes(request_nonce)?;
        match response {
            Ok(bytes) => e.bytes(bytes)?.ok(),
            Err(reason) => e.str(reason)?.ok(),
        }
    })
}

/// Reads [`encode_response`].
///
/// # Errors
/// As [`decode_request`].
pub fn decode_response(bytes: &[u8]) -> Result<(Nonce, Result<Vec<u8>, String>), Reject> {
    decode_versioned(bytes, |d| {
        let request_nonce = read_byte_array(d)?;
        let response = match d.datatype()? {
            minicbor::data::Type::String => Err(d.str()?.to_owned()),
            _ => Ok(d.bytes()?.to_vec()),
        };
        Ok((request_nonce, response))
    })
}

fn decode_versioned<T>(
    bytes: &[u8],
    read: impl FnOnce(&mut Decoder<'_>) -> Result<T, WireFault>,
) -> Result<T, Reject> {
    let mut head = Decoder::new(bytes);
    match (head.array(), head.u8()) {
        (Ok(Some(_)), Ok(VERSION)) => {}
        (Ok(Some(_)), Ok(_)) => return Err(Reject::Version),
        _ => return Err(Reject::Malformed),
    }
    let read_all = |d: &mut Decoder<'_>| {
        if read_array_len(d, 3)? != 3 {
            return Err(WireFault("a query or its response must have three elements"));
        }
        d.u8()?;
        read(d)
    };
    decode_with(bytes, read_all).map_err(|_| Reject::Malformed)
}
