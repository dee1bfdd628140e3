//! The encoding of queries between members and of their answers. Question and answer are opaque bytes here; only the
//! two members interpret them.

use minicbor::Decoder;

use super::message::Nonce;
use crate::codec::{WireFault, array, decode_with, encode_with, fixed, text};
use crate::fault::Reject;

/// The version that this build writes, and the only one that it reads.
const VERSION: u8 = 1;
/// The longest name of a kind of query, in bytes.
const MAX_KIND_BYTES: usize = 64;

/// The bytes of a question of this kind.
pub fn encode_question(kind: &str, question: &[u8]) -> Vec<u8> {
    encode_with(|e| e.array(3)?.u8(VERSION)?.str(kind)?.bytes(question)?.ok())
}

/// Reads [`encode_question`].
///
/// # Errors
/// [`Reject::Version`] for a version that this build does not read, else [`Reject::Malformed`].
pub fn decode_question(bytes: &[u8]) -> Result<(String, Vec<u8>), Reject> {
    decode_versioned(bytes, |d| Ok((text(d, MAX_KIND_BYTES)?.to_owned(), d.bytes()?.to_vec())))
}

/// Encodes an answer: the result, or the reason for a refusal. It names the nonce of the frame that asked.
pub fn encode_answer(answers: &Nonce, answer: Result<&[u8], &str>) -> Vec<u8> {
    encode_with(|e| {
        e.array(3)?.u8(VERSION)?.bytes(answers)?;
        match answer {
            Ok(bytes) => e.bytes(bytes)?.ok(),
            Err(reason) => e.str(reason)?.ok(),
        }
    })
}

/// Reads [`encode_answer`].
///
/// # Errors
/// As [`decode_question`].
pub fn decode_answer(bytes: &[u8]) -> Result<(Nonce, Result<Vec<u8>, String>), Reject> {
    decode_versioned(bytes, |d| {
        let answers = fixed(d)?;
        let answer = match d.datatype()? {
            minicbor::data::Type::String => Err(d.str()?.to_owned()),
            _ => Ok(d.bytes()?.to_vec()),
        };
        Ok((answers, answer))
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
        if array(d, 3)? != 3 {
            return Err(WireFault("a query or its response must have three elements"));
        }
        d.u8()?;
        read(d)
    };
    decode_with(bytes, read_all).map_err(|_| Reject::Malformed)
}
