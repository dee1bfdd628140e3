//! Authenticates requests from a node's operator: anyone who can read the node's identity file may administer it.
//! Each request is signed with the node's key from that file. The signature covers the time, a nonce and the node ID,
//! so a captured request cannot be replayed or sent to another node.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use crate::crypto::{SigningKey, VerifyingKey};
use crate::time::Wall;

/// The scheme of the `Authorization` header.
pub const SCHEME: &str = "Symbolon-Operator";
/// The header with the signature of [`Request::preflight`].
pub const PREFLIGHT_HEADER: &str = "symbolon-preflight";
/// A request is valid for this long before and after its signing time.
pub const VALIDITY_WINDOW_MS: u64 = 30_000;

/// A prefix of everything that is signed here, so that no other signature of the same key is valid as a request.
const DOMAIN_SEPARATOR: &[u8] = b"symbolon operator request 1\0";
const NONCE_BYTES: usize = 16;
const SIGNATURE_BYTES: usize = 64;

/// A request as it is signed.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The node that the request is meant for.
    pub node: [u8; 16],
    /// The HTTP method.
    pub method: &'a str,
    /// Path and query.
    pub target: &'a str,
    /// The whole body.
    pub body: &'a [u8],
}

impl<'a> Request<'a> {
    /// What the operator also signs for a route that accepts large bodies, so that the node can authenticate the
    /// request before it buffers the body. No route has this method, so the signature authorizes nothing else.
    pub fn preflight(node: [u8; 16], target: &'a str) -> Request<'a> {
        Request { node, method: "PREFLIGHT", target, body: &[] }
    }
}

/// A proof that was verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OperatorProof {
    /// When it was signed.
    pub signed: Wall,
    /// The request's nonce. The node accepts each nonce only once.
    pub nonce: [u8; NONCE_BYTES],
}

/// The value of the `Authorization` header.
pub fn sign(request: &Request<'_>, key: &dyn SigningKey, now: Wall, nonce: [u8; NONCE_BYTES]) -> String {
    let proof = OperatorProof { signed: now, nonce };
    let signature = key.sign(&signing_input(request, &proof));
    let bytes = [&now.0.to_be_bytes()[..], &nonce, &signature].concat();
    format!("{SCHEME} {}", URL_SAFE_NO_PAD.encode(bytes))
}

/// Verifies an `Authorization` header of the `Symbolon-Operator` scheme.
///
/// # Errors
/// Fails if the header is malformed, its signature is invalid, or its time is outside [`VALIDITY_WINDOW_MS`].
pub fn verify(
    header: &str,
    request: &Request<'_>,
    key: &dyn VerifyingKey,
    now: Wall,
) -> Result<OperatorProof, &'static str> {
    let malformed = "the operator request's signature is malformed";
    let encoded = header.strip_prefix(SCHEME).and_then(|rest| rest.strip_prefix(' ')).ok_or(malformed)?;
    let bytes = URL_SAFE_NO_PAD.decode(encoded).map_err(|_| malformed)?;
    let (time, rest) = bytes.split_first_chunk::<8>().ok_or(malformed)?;
    let (nonce, signature) = rest.split_first_chunk::<NONCE_BYTES>().ok_or(malformed)?;
    let signature: [u8; SIGNATURE_BYTES] = signature.try_into().map_err(|_| malformed)?;
    let proof = OperatorProof { signed: Wall(u64::from_be_bytes(*time)), nonce: *nonce };
    if !key.verify(&signing_input(request, &proof), &signature) {
        return Err("the operator request was not signed with this node's identity file");
    }
    if proof.signed.0.abs_diff(now.0) > VALIDITY_WINDOW_MS {
        return Err("the operator request has expired, or the sender's clock differs from this node's");
    }
    Ok(proof)
}

fn signing_input(request: &Request<'_>, proof: &OperatorProof) -> Vec<u8> {
    let mut hash = Sha256::new();
    for part in [request.method.as_bytes(), request.target.as_bytes(), request.body] {
        // The length prefix prevents bytes from being moved between the method, the target and the body.
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    [DOMAIN_SEPARATOR, &request.node, &proof.signed.0.to_be_bytes(), &proof.nonce, &hash.finalize()].concat()
}
