//! Describes this node to a peer that is about to pin it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_api::nodes;
use symbolon_base::certificate::SignedCertificateRequest;
use symbolon_core::admin::{PeerInfo, SharedClusterSettings};
use symbolon_core::crypto::{ml_kem_from_spki_der, p256_from_spki_der};

use crate::middleware::error::ApiError;

/// A peer, with the certificate request that it sends when it joins.
pub(crate) type Peer = nodes::Peer<SignedCertificateRequest>;

/// Decodes a peer's ID and keys.
pub(crate) fn peer_info(peer: Peer) -> Result<PeerInfo, ApiError> {
    let invalid = |field: &str, problem: &str| ApiError::new(400, "invalid", format!("{field}: {problem}"));
    let der = |text: &str| URL_SAFE_NO_PAD.decode(text).ok();
    let node = peer.node_id.parse().map_err(|e| ApiError::new(400, "invalid", format!("node_id: {e}")))?;
    let gossip_key = der(&peer.gossip_signing_pub_key_der).and_then(|der| p256_from_spki_der(&der));
    let gossip_key = gossip_key.ok_or_else(|| {
        invalid("gossip_signing_pub_key_der", "must be the base64url-encoded SubjectPublicKeyInfo of a P-256 key")
    })?;
    let kem_key = der(&peer.kem_public_key_der).and_then(|der| ml_kem_from_spki_der(&der));
    let kem_key = kem_key.ok_or_else(|| {
        invalid("kem_public_key_der", "must be the base64url-encoded SubjectPublicKeyInfo of an ML-KEM-768 key")
    })?;
    let inviter = peer.inviter.as_deref().map(|text| der(text).and_then(|bytes| bytes.try_into().ok()));
    let inviter =
        inviter.map(|bytes| bytes.ok_or_else(|| invalid("inviter", "must be 16 bytes in base64url"))).transpose()?;
    let terms = SharedClusterSettings { cluster: peer.cluster, issuer: peer.issuer, inviter };
    Ok(PeerInfo { node, gossip_key, kem_key: Box::new(kem_key), address: peer.address, terms })
}
