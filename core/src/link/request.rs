//! Authenticates replication frames that are sent over HTTP. A header in each request and response proves knowledge
//! of the link secret. The request's header is verified before its body is read.

use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::frame::{HandshakeStatus, MAC_BYTES, Mac};
use super::secret::{MacMessageKind, Secret, SecretMode, Secrets};

/// Length of the request header: the SHA-256 of the body, then the message authentication code.
pub const HEADER_BYTES: usize = 32 + MAC_BYTES;

/// Over HTTP the MAC is not bound to a TLS session. A captured request is harmless, because its body is signed and
/// accepted only once.
const NO_TLS_EXPORTER: [u8; 32] = [0; 32];

/// Stands for the receiving node while a new node does not know the id of any member: when it joins with a Kerberos ticket, or as a
/// Kubernetes pod.
pub const UNKNOWN_RECIPIENT: [u8; 16] = [0; 16];

/// The destination of a request. The MAC covers the destination, so it is valid for no other node or path.
#[derive(Clone, Copy, Debug)]
pub struct RequestTarget<'a> {
    /// The id of the receiving node. A node that joins knows no ids yet, and uses the fingerprint in its invitation, or [`UNKNOWN_RECIPIENT`].
    pub to: [u8; 16],
    /// The path.
    pub path: &'a str,
}

/// The header of a request that was sent, to check the response against.
#[derive(Clone, Debug)]
pub struct RequestProof {
    header: [u8; HEADER_BYTES],
    secrets: Secrets,
}

/// A request whose header proved the secret.
pub struct VerifiedRequest {
    digest: [u8; 32],
    mac: Mac,
    secret: Secret,
}

impl RequestTarget<'_> {
    /// The bytes that the MAC covers. All parts but the last have a fixed length, so they are unambiguous.
    fn mac_input(&self, digest: &[u8; 32]) -> Vec<u8> {
        [&digest[..], &self.to, self.path.as_bytes()].concat()
    }
}

impl Secrets {
    /// The proof for a request with this body; `None` if this node uses no link secret.
    pub fn sign_request(&self, target: RequestTarget<'_>, body: &[u8]) -> Option<RequestProof> {
        let digest = Sha256::digest(body).into();
        let mac = self.accepted_secrets().next()?.mac(
            MacMessageKind::Request,
            &NO_TLS_EXPORTER,
            &target.mac_input(&digest),
        );
        let mut header = [0; HEADER_BYTES];
        header[..32].copy_from_slice(&digest);
        header[32..].copy_from_slice(&mac);
        Some(RequestProof { header, secrets: self.clone() })
    }

    /// Checks the header of a request to this destination. Returns `None` if the header proves nothing and the secret is not required.
    ///
    /// # Errors
    /// Only if the secret is required: [`HandshakeStatus::AuthRequired`] without a header, and
    /// [`HandshakeStatus::MacMismatch`] for an invalid MAC.
    pub fn verify_request(
        &self,
        target: RequestTarget<'_>,
        header: Option<&[u8]>,
    ) -> Result<Option<VerifiedRequest>, HandshakeStatus> {
        let verified =
            header.ok_or(HandshakeStatus::AuthRequired).and_then(|header| self.verify_header(target, header));
        match verified {
            Ok(verified) => Ok(Some(verified)),
            Err(status) if self.mode() == SecretMode::Required => Err(status),
            Err(_) => Ok(None),
        }
    }

    fn verify_header(&self, target: RequestTarget<'_>, header: &[u8]) -> Result<VerifiedRequest, HandshakeStatus> {
        let header: &[u8; HEADER_BYTES] = header.try_into().map_err(|_| HandshakeStatus::MacMismatch)?;
        let (digest, mac) = header.split_first_chunk::<32>().expect("a header is longer");
        let mac = mac.try_into().expect("the code is the rest");
        let secret =
            self.find_matching_secret(MacMessageKind::Request, &NO_TLS_EXPORTER, &target.mac_input(digest), mac);
        Ok(VerifiedRequest {
            digest: *digest,
            mac: *mac,
            secret: secret.ok_or(HandshakeStatus::MacMismatch)?.clone(),
        })
    }
}

impl VerifiedRequest {
    /// The SHA-256 that the body must have.
    pub fn digest(&self) -> [u8; 32] {
        self.digest
    }

    /// The header of the response. It is made with the secret that the request used, and is valid only for this response to this
    /// request.
    pub fn sign_response(&self, response: &[u8]) -> [u8; MAC_BYTES] {
        // The request's MAC takes the place of the TLS exporter, which binds the response to that request.
        self.secret.mac(MacMessageKind::Response, &self.mac, &Sha256::digest(response))
    }
}

impl RequestProof {
    /// The header of the request.
    pub fn header(&self) -> &[u8; HEADER_BYTES] {
        &self.header
    }

    /// Checks the header of a response.
    ///
    /// # Errors
    /// Only if the secret is required: [`HandshakeStatus::AuthRequired`] without a header, and
    /// [`HandshakeStatus::MacMismatch`] for an invalid MAC.
    pub fn verify_response(&self, header: Option<&[u8]>, response: &[u8]) -> Result<(), HandshakeStatus> {
        if self.secrets.mode() != SecretMode::Required {
            return Ok(());
        }
        let presented = header.ok_or(HandshakeStatus::AuthRequired)?;
        let (_, mac) = self.header.split_last_chunk::<32>().expect("a header is longer");
        let digest = Sha256::digest(response);
        let is_signer =
            |secret: &Secret| secret.mac(MacMessageKind::Response, mac, &digest)[..].ct_eq(presented).into();
        self.secrets.accepted_secrets().any(is_signer).then_some(()).ok_or(HandshakeStatus::MacMismatch)
    }
}
