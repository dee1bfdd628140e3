//! Configures TLS for the dedicated connections between cluster members (the replica link): TLS 1.3 with hybrid key
//! exchange. Both sides present their raw identity key instead of a certificate (RFC 7250), and only members are
//! accepted.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::{CryptoProvider, aws_lc_rs, verify_tls13_signature_with_raw_key};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage};
use rustls::sign::{CertifiedKey, Signer};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, CommonState, ConnectionCommon, DigitallySignedStruct, DistinguishedName, Error,
    ServerConfig, SignatureAlgorithm, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use symbolon_core::admission;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{PublicPoint, SigningKey, node_id, p256_from_spki_der, signature_to_der, spki_der_p256};
use symbolon_core::state::View;

use crate::runtime::handle::Handle;

/// The ALPN name of the replica link protocol (RFC 7301).
pub(crate) const ALPN: &[u8] = b"symbolon-link/1";
const EXPORTER_LABEL: &[u8] = b"EXPORTER-symbolon-link-v1";
const SIGNATURE_SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP256_SHA256;

/// The identity key that this node presents in TLS handshakes.
#[derive(Clone)]
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    pub fn new(key: Arc<dyn SigningKey>) -> Identity {
        let public = CertificateDer::from(spki_der_p256(&key.public()));
        Identity(Arc::new(CertifiedKey::new(vec![public], Arc::new(GossipKey(key)))))
    }

    /// The TLS server configuration for incoming connections from members.
    pub(crate) fn server_config(&self, members: Handle) -> Arc<ServerConfig> {
        let mut config = ServerConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider speaks TLS 1.3")
            .with_client_cert_verifier(Arc::new(MemberVerifier(members)))
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(self.0.clone())));
        config.alpn_protocols = vec![ALPN.to_vec()];
        // Links are not resumed by session tickets, so that each one proves the membership again.
        config.send_tls13_tickets = 0;
        config.session_storage = Arc::new(NoServerSessionStorage {});
        Arc::new(config)
    }

    /// A TLS client configuration that accepts only the peer with this key.
    pub fn client_config(&self, peer: PublicPoint) -> Arc<ClientConfig> {
        let mut config = ClientConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider speaks TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(PeerVerifier(peer)))
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(self.0.clone())));
        config.alpn_protocols = vec![ALPN.to_vec()];
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        Arc::new(config)
    }
}

/// The TLS exporter value, which only both ends of this session know. An error if the session speaks another protocol
/// than that of the link.
pub fn exporter_secret<Data>(session: &ConnectionCommon<Data>) -> Result<[u8; 32], Error> {
    match session.alpn_protocol() == Some(ALPN) {
        true => session.export_keying_material([0; 32], EXPORTER_LABEL, None),
        false => Err(Error::NoApplicationProtocol),
    }
}

/// The node at the other end of a session.
pub(super) fn peer_node_id(session: &CommonState) -> Option<NodeId> {
    let key = p256_from_spki_der(session.peer_certificates()?.first()?)?;
    Some(NodeId(node_id(&key)))
}

/// Returns true if the node that has this key is a member that is allowed to send frames.
pub fn is_member(view: &View, key: &PublicPoint) -> bool {
    let peer = view.pinned.get(&NodeId(node_id(key)));
    peer.is_some_and(|peer| peer.gossip_key == *key && admission::may_speak(view, peer))
}

/// Only a hybrid key exchange is offered, so that recorded traffic stays secret from quantum computers, too. All members run this program, so they
/// need no older one.
fn crypto_provider() -> Arc<CryptoProvider> {
    let kx_groups = vec![aws_lc_rs::kx_group::X25519MLKEM768];
    Arc::new(CryptoProvider { kx_groups, ..aws_lc_rs::default_provider() })
}

/// The gossip key, used to sign TLS handshakes too. Messages signed for TLS begin with 64 spaces, and nothing else that
/// the key signs does.
struct GossipKey(Arc<dyn SigningKey>);

impl rustls::sign::SigningKey for GossipKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&SIGNATURE_SCHEME).then(|| Box::new(GossipKey(self.0.clone())) as Box<dyn Signer>)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for GossipKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        signature_to_der(&self.0.sign(message)).ok_or(Error::General("cannot sign with the identity key".into()))
    }

    fn scheme(&self) -> SignatureScheme {
        SIGNATURE_SCHEME
    }
}

impl fmt::Debug for GossipKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GossipKey")
    }
}

/// Accepts only the key of the peer that was called.
#[derive(Debug)]
struct PeerVerifier(PublicPoint);

/// Accepts the keys of all present members.
struct MemberVerifier(Handle);

impl fmt::Debug for MemberVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Members")
    }
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match p256_from_spki_der(key) == Some(self.0) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(unknown_key_error()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(tls13_required_error())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SIGNATURE_SCHEME]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for MemberVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match p256_from_spki_der(key).is_some_and(|key| is_member(&self.0.view(), &key)) {
            true => Ok(ClientCertVerified::assertion()),
            false => Err(unknown_key_error()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(tls13_required_error())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_handshake_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SIGNATURE_SCHEME]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

fn verify_handshake_signature(
    message: &[u8],
    key: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = SubjectPublicKeyInfoDer::from(key.as_ref());
    verify_tls13_signature_with_raw_key(
        message,
        &key,
        signature,
        &crypto_provider().signature_verification_algorithms,
    )
}

fn unknown_key_error() -> Error {
    Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)
}

fn tls13_required_error() -> Error {
    Error::General("only TLS 1.3 is supported".into())
}
