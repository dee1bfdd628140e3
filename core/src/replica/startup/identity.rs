//! The identity of a node: its private keys, which are kept in a file of their own and never shown or sent. Also a
//! cache of the peers' public keys.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use zeroize::Zeroizing;

use crate::config::MAX_PEERS;
use crate::crdt::NodeId;
use crate::crypto::keys::{hkdf32, node_id};
use crate::crypto::{Crypto, DecapsulationKey, KemPublicKey, PublicPoint, Secret32, SigningKey, VerifyingKey};
use crate::replica::Row;
use crate::wire::row;

/// Length of an encoded identity: the gossip scalar, the KEM seed and the storage secret.
pub(crate) const IDENTITY_BYTES: usize = 128;

/// The prefix that distinguishes encrypted rows of cells from encrypted private keys.
const CELL_PREFIX: &[u8] = b"cell/";

/// The parsed private keys of a node.
#[derive(Clone)]
pub struct IdentityKeys {
    bytes: Zeroizing<[u8; IDENTITY_BYTES]>,
    node: NodeId,
    gossip: Arc<dyn SigningKey>,
    kem: Arc<dyn DecapsulationKey>,
    kem_public: Box<KemPublicKey>,
    storage_key: Secret32,
}

impl IdentityKeys {
    /// Generates the identity of a new node.
    pub fn generate(crypto: &Crypto) -> IdentityKeys {
        // Random bytes are not always a valid P-256 scalar, although a retry is very rare.
        loop {
            if let Some(keys) = IdentityKeys::from_bytes(crypto, crypto.bytes::<IDENTITY_BYTES>().as_slice()) {
                return keys;
            }
        }
    }

    /// Decodes an identity. Returns `None` if its length is wrong or it has no valid scalar.
    pub fn from_bytes(crypto: &Crypto, bytes: &[u8]) -> Option<IdentityKeys> {
        let bytes: Zeroizing<[u8; IDENTITY_BYTES]> = Zeroizing::new(bytes.try_into().ok()?);
        let scalar: Secret32 = Zeroizing::new(bytes[..32].try_into().ok()?);
        let seed: Zeroizing<[u8; 64]> = Zeroizing::new(bytes[32..96].try_into().ok()?);
        let gossip = crypto.ecdsa.signing_key(&scalar)?;
        let kem = crypto.kem.decapsulation_key(&seed);
        let storage = hkdf32(&bytes[96..], b"", b"symbolon storage v1");
        let kem_public = Box::new(*kem.public());
        let node = NodeId(node_id(&gossip.public()));
        Some(IdentityKeys { bytes, node, gossip, kem, kem_public, storage_key: storage })
    }

    /// Encodes the identity for storage.
    pub fn to_bytes(&self) -> Zeroizing<[u8; IDENTITY_BYTES]> {
        self.bytes.clone()
    }

    /// The node id: the first 16 bytes of the gossip key's subject key identifier.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The public gossip key.
    pub fn gossip_key(&self) -> PublicPoint {
        self.gossip.public()
    }

    /// The public KEM key.
    pub fn kem_key(&self) -> &KemPublicKey {
        &self.kem_public
    }

    /// The gossip key, for other parts of the program that sign in this node's name.
    pub fn shared_signer(&self) -> Arc<dyn SigningKey> {
        self.gossip.clone()
    }

    /// The KEM key, for other parts of the program that decrypt what is sent to this node.
    pub fn shared_decapsulation_key(&self) -> Arc<dyn DecapsulationKey> {
        self.kem.clone()
    }

    /// The gossip key, which signs.
    pub fn signer(&self) -> &dyn SigningKey {
        &*self.gossip
    }

    pub(in crate::replica) fn decapsulation_key(&self) -> &dyn DecapsulationKey {
        &*self.kem
    }

    /// Encrypts a private key for the database. The ciphertext is bound to the key of its row.
    pub(in crate::replica) fn encrypt_row(&self, crypto: &Crypto, row: &[u8], secret: &[u8]) -> Vec<u8> {
        let nonce = crypto.bytes::<12>();
        let mut out = nonce.to_vec();
        out.extend(crypto.aead.seal(&self.storage_key, &nonce, row, secret));
        out
    }

    /// Encrypts a row of cells for the database. No other kind of row decrypts to it.
    pub(in crate::replica) fn encrypt_cell(&self, crypto: &Crypto, row: &[u8], cell: &[u8]) -> Vec<u8> {
        self.encrypt_row(crypto, &[CELL_PREFIX, row].concat(), cell)
    }

    /// Decrypts the result of [`Self::encrypt_cell`].
    pub(in crate::replica) fn decrypt_cell(
        &self,
        crypto: &Crypto,
        row: &[u8],
        sealed: &[u8],
    ) -> Option<Zeroizing<Vec<u8>>> {
        self.decrypt_row(crypto, &[CELL_PREFIX, row].concat(), sealed)
    }

    /// Decrypts a row of cells. Returns the same row as if its content were not secret, or `None` if this node did not
    /// encrypt it.
    pub fn decrypt_cell_row(&self, crypto: &Crypto, sealed: &Row) -> Option<Row> {
        let clear = self.decrypt_cell(crypto, &sealed.key, row::read_encrypted_cell(sealed.value.as_deref()?)?)?;
        Some(Row { table: sealed.table, key: sealed.key.clone(), value: Some(clear.to_vec()) })
    }

    /// Decrypts the result of [`Self::encrypt_row`]. Returns `None` if it was encrypted for another node or row.
    pub(in crate::replica) fn decrypt_row(
        &self,
        crypto: &Crypto,
        row: &[u8],
        sealed: &[u8],
    ) -> Option<Zeroizing<Vec<u8>>> {
        let (nonce, sealed) = sealed.split_first_chunk::<12>()?;
        crypto.aead.open(&self.storage_key, nonce, row, sealed)
    }
}

impl fmt::Debug for IdentityKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IdentityKeys").field("node", &self.node()).finish_non_exhaustive()
    }
}

/// The parsed gossip keys of peers, at most [`MAX_PEERS`]. Parsing includes the check that a key lies on the curve,
/// so each key is parsed only once.
#[derive(Default)]
pub(in crate::replica) struct VerifierCache(BTreeMap<NodeId, ParsedKey>);

type ParsedKey = (PublicPoint, Arc<dyn VerifyingKey>);

impl VerifierCache {
    /// The parsed key of a peer, or `None` if the key is invalid.
    pub(crate) fn get_or_parse(
        &mut self,
        crypto: &Crypto,
        node: NodeId,
        point: &PublicPoint,
    ) -> Option<Arc<dyn VerifyingKey>> {
        if let Some(known) = self.get(node, point) {
            return Some(known);
        }
        let parsed = crypto.ecdsa.verifying_key(point)?;
        if self.0.len() < MAX_PEERS || self.0.contains_key(&node) {
            self.0.insert(node, (*point, parsed.clone()));
        }
        Some(parsed)
    }

    /// The parsed key of a peer, if it is in the cache.
    pub fn get(&self, node: NodeId, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        self.0.get(&node).filter(|(known, _)| known == point).map(|(_, parsed)| parsed.clone())
    }
}
