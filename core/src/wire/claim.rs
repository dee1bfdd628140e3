//! Encodes code claims, with which a node requests that the issuer of an authorization code assign it to one
//! redemption.
//!
//! A claim is the array `[version, grant, redemption]`. The response repeats the claim and appends a status.

use minicbor::Decoder;

use crate::codec::{
    EncodeResult, VecEncoder, WireFault, decode_with, encode_with, expect_array_len, read_byte_array,
};
use crate::fault::Reject;
use crate::state::{ClaimStatus, CodeClaim, GrantId};

/// The version that this build writes, and the only one that it reads.
const VERSION: u8 = 1;

/// Encodes a claim.
pub fn encode(claim: &CodeClaim) -> Vec<u8> {
    encode_with(|e| write_claim(e, 3, claim))
}

/// Decodes [`encode`].
///
/// # Errors
/// [`Reject::Malformed`] for any other bytes.
pub fn decode(bytes: &[u8]) -> Result<CodeClaim, Reject> {
    decode_with(bytes, |d| read_claim(d, 3)).map_err(|_| Reject::Malformed)
}

/// Encodes the answer to a claim.
pub fn encode_response(claim: &CodeClaim, status: ClaimStatus) -> Vec<u8> {
    let number = match status {
        ClaimStatus::Unknown => 0,
        ClaimStatus::Granted => 1,
        ClaimStatus::Spent => 2,
    };
    encode_with(|e| {
        write_claim(e, 4, claim)?;
        e.u8(number)?.ok()
    })
}

/// Decodes [`encode_response`].
///
/// # Errors
/// [`Reject::Malformed`] for any other bytes.
pub fn decode_response(bytes: &[u8]) -> Result<(CodeClaim, ClaimStatus), Reject> {
    let read = |d: &mut Decoder<'_>| {
        let claim = read_claim(d, 4)?;
        match d.u8()? {
            0 => Ok((claim, ClaimStatus::Unknown)),
            1 => Ok((claim, ClaimStatus::Granted)),
            2 => Ok((claim, ClaimStatus::Spent)),
            _ => Err(WireFault("a claim status must be 0, 1 or 2")),
        }
    };
    decode_with(bytes, read).map_err(|_| Reject::Malformed)
}

fn write_claim(e: &mut VecEncoder<'_>, fields: u64, claim: &CodeClaim) -> EncodeResult {
    e.array(fields)?.u8(VERSION)?.bytes(&claim.grant.0)?.bytes(&claim.redemption)?.ok()
}

fn read_claim(d: &mut Decoder<'_>, fields: usize) -> Result<CodeClaim, WireFault> {
    expect_array_len(d, fields)?;
    if d.u8()? != VERSION {
        return Err(WireFault("unsupported claim version"));
    }
    Ok(CodeClaim { grant: GrantId(read_byte_array(d)?), redemption: read_byte_array(d)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLAIM: CodeClaim = CodeClaim { grant: GrantId([1; 16]), redemption: [2; 8] };

    #[test]
    fn encoding_is_stable_and_round_trips() {
        let fields = [&[0x01, 0x50][..], &[1; 16], &[0x48], &[2; 8]].concat();
        assert_eq!(encode(&CLAIM), [&[0x83][..], &fields].concat());
        assert_eq!(decode(&encode(&CLAIM)), Ok(CLAIM));
        for (number, status) in [(0, ClaimStatus::Unknown), (1, ClaimStatus::Granted), (2, ClaimStatus::Spent)] {
            let answer = encode_response(&CLAIM, status);
            assert_eq!(answer, [&[0x84][..], &fields, &[number]].concat());
            assert_eq!(decode_response(&answer), Ok((CLAIM, status)));
        }
    }

    #[test]
    fn truncated_extended_and_unknown_encodings_are_rejected() {
        let answer = encode_response(&CLAIM, ClaimStatus::Granted);
        let with = |at: usize, byte: u8| [&answer[..at], &[byte], &answer[at + 1..]].concat();
        let prefixes = (0..answer.len()).map(|length| answer[..length].to_vec());
        let others = [with(1, 2), with(answer.len() - 1, 3), [&answer[..], &[0]].concat(), encode(&CLAIM)];
        for bytes in prefixes.chain(others) {
            assert_eq!(decode_response(&bytes), Err(Reject::Malformed), "{bytes:?}");
        }
        assert_eq!(decode(&answer), Err(Reject::Malformed));
    }
}
