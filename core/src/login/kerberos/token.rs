//! Parses the token in `Authorization: Negotiate` (RFC 4559): a Kerberos AP-REQ, usually inside SPNEGO (RFC 4178).
//!
//! Only the encrypted parts of a token are authenticated, so an attacker can rewrite everything around them. A token is
//! therefore identified by its authenticator's ciphertext alone. The acceptor receives only the AP-REQ that was parsed
//! here, so that it cannot find a different one in the wrapping.

use sha2::{Digest, Sha256};

use crate::config::MAX_KERBEROS_TOKEN_BYTES;

/// The object identifiers 1.3.6.1.5.5.2, 1.2.840.113554.1.2.2 and 1.2.840.48018.1.2.2.
const SPNEGO_OID: &[u8] = b"\x2b\x06\x01\x05\x05\x02";
const KERBEROS_OID: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
const MICROSOFT_KERBEROS_OID: &[u8] = b"\x2a\x86\x48\x82\xf7\x12\x01\x02\x02";
/// The token ID of an AP-REQ (RFC 4121, section 4.1).
const AP_REQ_ID: &[u8] = b"\x01\x00";

const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
const ENUMERATED: u8 = 0x0a;
const SEQUENCE: u8 = 0x30;
const GSS_TOKEN_TAG: u8 = 0x60;
const AP_REQ: u8 = 0x6e;
/// The tag of the field `[0]`.
const FIRST_FIELD_TAG: u8 = 0xa0;

/// A well-formed token. Nothing in it has been verified.
pub struct NegotiateToken {
    /// The contents of the AP-REQ.
    ap_req: Vec<u8>,
    authenticator: [u8; 32],
    /// The client's name for Kerberos, if the client uses SPNEGO.
    mechanism: Option<&'static [u8]>,
}

/// Why a token cannot be passed to the acceptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenFault {
    /// It is longer than [`MAX_KERBEROS_TOKEN_BYTES`].
    TooLarge,
    /// It is malformed, or belongs to another mechanism such as NTLM.
    NotKerberos,
}

impl NegotiateToken {
    /// Parses a token after base64 decoding.
    ///
    /// # Errors
    /// The token is too large, or contains no AP-REQ for the client's preferred mechanism.
    pub fn parse(bytes: &[u8]) -> Result<NegotiateToken, TokenFault> {
        if bytes.len() > MAX_KERBEROS_TOKEN_BYTES {
            return Err(TokenFault::TooLarge);
        }
        NegotiateToken::parse_der(bytes).ok_or(TokenFault::NotKerberos)
    }

    fn parse_der(bytes: &[u8]) -> Option<NegotiateToken> {
        let (mechanism, token) = match parse_context_token(bytes)? {
            (SPNEGO_OID, negotiation) => {
                parse_neg_token_init(negotiation).map(|(name, token)| (Some(name), token))?
            }
            _ => (None, bytes),
        };
        let (name, message) = parse_context_token(token)?;
        match_kerberos_oid(name)?;
        let ap_req = parse_sole_element(AP_REQ, message.strip_prefix(AP_REQ_ID)?)?;
        // RFC 4120, sections 5.5.1 and 5.2.9.
        let [Some(_), Some(_), Some(_), Some(_), Some(encrypted)] = parse_fields(ap_req)? else { return None };
        let [Some(_), _, Some(cipher)] = parse_fields(encrypted)? else { return None };
        let cipher = parse_sole_element(OCTET_STRING, cipher).filter(|cipher| !cipher.is_empty())?;
        Some(NegotiateToken { ap_req: ap_req.to_vec(), authenticator: Sha256::digest(cipher).into(), mechanism })
    }

    /// The SHA-256 hash of the authenticator's ciphertext.
    pub fn authenticator_hash(&self) -> [u8; 32] {
        self.authenticator
    }

    /// The AP-REQ as a token of the GSS-API's Kerberos mechanism, without SPNEGO.
    pub fn for_acceptor(&self) -> Vec<u8> {
        encode_der(
            GSS_TOKEN_TAG,
            &[&encode_der(OID, &[KERBEROS_OID]), AP_REQ_ID, &encode_der(AP_REQ, &[&self.ap_req])],
        )
    }

    /// The token for `WWW-Authenticate` that returns the acceptor's output, which may be empty, to the client.
    pub fn response_token(&self, output: &[u8]) -> Vec<u8> {
        let Some(mechanism) = self.mechanism else { return output.to_vec() };
        // The response is a `NegTokenResp` whose `negState` is 0, `accept-completed` (RFC 4178, section 4.2.2).
        let completed = encode_der(FIRST_FIELD_TAG, &[&encode_der(ENUMERATED, &[&[0]])]);
        let mut fields = [completed, encode_der(FIRST_FIELD_TAG + 1, &[&encode_der(OID, &[mechanism])])].concat();
        if !output.is_empty() {
            fields.extend(encode_der(FIRST_FIELD_TAG + 2, &[&encode_der(OCTET_STRING, &[output])]));
        }
        encode_der(FIRST_FIELD_TAG + 1, &[&encode_der(SEQUENCE, &[&fields])])
    }
}

/// The mechanism and the contents of an initial context token (RFC 2743, section 3.1).
fn parse_context_token(token: &[u8]) -> Option<(&[u8], &[u8])> {
    parse_element(OID, parse_sole_element(GSS_TOKEN_TAG, token)?)
}

/// The preferred mechanism of a `NegTokenInit`, if that is Kerberos, and the token for it. Any other choice would need
/// a second round trip, which could reach another node.
fn parse_neg_token_init(negotiation: &[u8]) -> Option<(&'static [u8], &[u8])> {
    let [Some(mechanisms), _, Some(token), _] = parse_fields(parse_sole_element(FIRST_FIELD_TAG, negotiation)?)?
    else {
        return None;
    };
    let (preferred, _) = parse_element(OID, parse_sole_element(SEQUENCE, mechanisms)?)?;
    Some((match_kerberos_oid(preferred)?, parse_sole_element(OCTET_STRING, token)?))
}

fn match_kerberos_oid(oid: &[u8]) -> Option<&'static [u8]> {
    [KERBEROS_OID, MICROSOFT_KERBEROS_OID].into_iter().find(|known| *known == oid)
}

/// The fields `[0]` to `[N - 1]` of a sequence. `None` if any field is unknown, repeated or out of order.
fn parse_fields<const N: usize>(sequence: &[u8]) -> Option<[Option<&[u8]>; N]> {
    let (mut rest, mut fields) = (parse_sole_element(SEQUENCE, sequence)?, [None; N]);
    for (tag, field) in (FIRST_FIELD_TAG..).zip(&mut fields) {
        if let Some((contents, after)) = parse_element(tag, rest) {
            (*field, rest) = (Some(contents), after);
        }
    }
    rest.is_empty().then_some(fields)
}

/// The contents of an element that nothing follows.
fn parse_sole_element(tag: u8, bytes: &[u8]) -> Option<&[u8]> {
    parse_element(tag, bytes).filter(|(_, rest)| rest.is_empty()).map(|(contents, _)| contents)
}

/// The contents of the first element, which must have this tag and a definite length, and the bytes after it.
fn parse_element(tag: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (&first, rest) = bytes.strip_prefix(&[tag])?.split_first()?;
    match first {
        0..=0x7f => rest.split_at_checked(first.into()),
        // In the long form, the low bits give the number of length bytes. 0x80 would be an indefinite length.
        0x81..=0x84 => {
            let (digits, rest) = rest.split_at_checked((first & 0x7f).into())?;
            rest.split_at_checked(digits.iter().fold(0, |length, &digit| (length << 8) | usize::from(digit)))
        }
        _ => None,
    }
}

/// A DER element whose contents are these parts.
fn encode_der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    let digits: Vec<u8> = contents.len().to_be_bytes().into_iter().skip_while(|digit| *digit == 0).collect();
    let length = match u8::try_from(contents.len()) {
        Ok(short @ 0..=0x7f) => vec![short],
        _ => [&[0x80 | digits.len() as u8], &digits[..]].concat(),
    };
    [&[tag], &length[..], &contents[..]].concat()
}
