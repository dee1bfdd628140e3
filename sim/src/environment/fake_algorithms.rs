//! Fast, fake algorithms with the traits, sizes and failure cases of the real ones. They use BLAKE3, and a
//! non-cryptographic hash for frequent operations. They are insecure: a public key suffices to sign and decrypt. Wrong
//! keys and altered bytes are still rejected, and ciphertext contains no plaintext secrets.
//!
//! The core's tests include this file too, so it imports nothing from this crate.

use std::hash::{BuildHasher as _, Hasher as _};
use std::sync::Arc;

use foldhash::quality::FixedState;
use symbolon_core::crypto::{
    Aead, DecapsulationKey, Ecdsa, KEM_CIPHERTEXT_BYTES, KEM_PUBLIC_KEY_BYTES, Kem, KemPublicKey, PublicPoint,
    Random, Secret32, Signature, SigningKey, VerifyingKey,
};
use symbolon_engine::KeyedRng;
use zeroize::Zeroizing;

const TAG_BYTES: usize = 16;

/// Expands a random draw into `N` bytes. `N` should be a multiple of 8, because any remaining bytes stay zero.
pub(crate) fn random_bytes<const N: usize>(rng: KeyedRng) -> [u8; N] {
    let mut bytes = [0; N];
    for (at, piece) in bytes.as_chunks_mut::<8>().0.iter_mut().enumerate() {
        *piece = rng.at(at as u64).to_u64().to_le_bytes();
    }
    bytes
}

/// Fake ECDSA, ML-KEM and AES-GCM.
pub(crate) struct FakeCrypto;
struct FakeSigner {
    public: PublicPoint,
    key: [u8; 32],
}
struct FakeKemKey {
    public: Box<KemPublicKey>,
    name: [u8; 32],
}

fn tagged_hasher(tag: &[u8], parts: &[&[u8]]) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new();
    hasher.update(tag);
    parts.iter().for_each(|part| {
        hasher.update(part);
    });
    hasher
}

/// A fast, non-cryptographic hash. Collisions within one run are improbable.
fn fast_digest(tag: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = FixedState::default().build_hasher();
    hasher.write(tag);
    parts.iter().for_each(|part| hasher.write(part));
    expand_hash(hasher.finish())
}

fn expand_hash<const N: usize>(hash: u64) -> [u8; N] {
    random_bytes(KeyedRng::new(hash, N as u64))
}

/// Makes a fake signature that is well-formed ECDSA: `r` and `s` are below the group order, and `s` is low.
fn sign(key: &[u8; 32], message: &[u8]) -> Signature {
    let mut hasher = FixedState::default().build_hasher();
    hasher.write(key);
    hasher.write(message);
    let mut signature: Signature = expand_hash(hasher.finish());
    (signature[0], signature[32]) = (1, 1);
    signature
}

/// Signs as the holder of this public key would.
pub(crate) fn sign_as(public: &PublicPoint, message: &[u8]) -> Signature {
    sign(&fast_digest(b"sign", &[public]), message)
}

/// Derives the fake public key from a private scalar.
pub(crate) fn fake_public_key(scalar: &[u8]) -> PublicPoint {
    let x = fast_digest(b"point", &[scalar]);
    let mut public = [4; 65];
    public[1..33].copy_from_slice(&x);
    public[33..].copy_from_slice(&fast_digest(b"curve", &[&x]));
    public
}

impl Ecdsa for FakeCrypto {
    fn signing_key(&self, scalar: &[u8; 32]) -> Option<Arc<dyn SigningKey>> {
        let public = fake_public_key(scalar);
        Some(Arc::new(FakeSigner { key: fast_digest(b"sign", &[&public]), public }))
    }

    fn verifying_key(&self, point: &PublicPoint) -> Option<Arc<dyn VerifyingKey>> {
        let on_curve = point[0] == 4 && point[33..] == fast_digest(b"curve", &[&point[1..33]]);
        on_curve.then(|| {
            Arc::new(FakeSigner { key: fast_digest(b"sign", &[point]), public: *point }) as Arc<dyn VerifyingKey>
        })
    }
}

impl SigningKey for FakeSigner {
    fn sign(&self, message: &[u8]) -> Signature {
        sign(&self.key, message)
    }

    fn public(&self) -> PublicPoint {
        self.public
    }
}

impl VerifyingKey for FakeSigner {
    fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        sign(&self.key, message) == *signature
    }

    fn public(&self) -> PublicPoint {
        self.public
    }
}

impl Kem for FakeCrypto {
    fn decapsulation_key(&self, seed: &[u8; 64]) -> Arc<dyn DecapsulationKey> {
        let name = fast_digest(b"kem", &[seed]);
        let mut public = Box::new([0x5a; KEM_PUBLIC_KEY_BYTES]);
        public[..32].copy_from_slice(&name);
        public[32..64].copy_from_slice(&fast_digest(b"lattice", &[&name]));
        Arc::new(FakeKemKey { public, name })
    }

    fn encapsulate(&self, key: &KemPublicKey, random: &dyn Random) -> Option<([u8; KEM_CIPHERTEXT_BYTES], Secret32)> {
        if key[32..64] != fast_digest(b"lattice", &[&key[..32]]) {
            return None;
        }
        let mut nonce = [0; 24];
        random.fill(&mut nonce);
        let mut ciphertext = [0xa5; KEM_CIPHERTEXT_BYTES];
        ciphertext[..24].copy_from_slice(&nonce);
        Some((ciphertext, Zeroizing::new(fast_digest(b"shared", &[&key[..32], &ciphertext]))))
    }
}

impl DecapsulationKey for FakeKemKey {
    fn decapsulate(&self, ciphertext: &[u8; KEM_CIPHERTEXT_BYTES]) -> Secret32 {
        Zeroizing::new(fast_digest(b"shared", &[&self.name, ciphertext]))
    }

    fn public(&self) -> &KemPublicKey {
        &self.public
    }
}

fn apply_keystream(key: &[u8; 32], nonce: &[u8; 12], text: &mut [u8]) {
    let mut stream = tagged_hasher(b"stream", &[key, nonce]).finalize_xof();
    let mut block = [0; 256];
    for chunk in text.chunks_mut(block.len()) {
        stream.fill(&mut block);
        chunk.iter_mut().zip(&block).for_each(|(byte, mask)| *byte ^= mask);
    }
}

fn authentication_tag(key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> [u8; TAG_BYTES] {
    let digest = fast_digest(b"tag", &[key, nonce, &(aad.len() as u64).to_le_bytes(), aad, sealed]);
    std::array::from_fn(|at| digest[at])
}

impl Aead for FakeCrypto {
    fn seal(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        let mut sealed = plaintext.to_vec();
        apply_keystream(key, nonce, &mut sealed);
        let tag = authentication_tag(key, nonce, aad, &sealed);
        sealed.extend_from_slice(&tag);
        sealed
    }

    fn open(&self, key: &[u8; 32], nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (text, found) = sealed.split_last_chunk::<TAG_BYTES>()?;
        if authentication_tag(key, nonce, aad, text) != *found {
            return None;
        }
        let mut plaintext = Zeroizing::new(text.to_vec());
        apply_keystream(key, nonce, &mut plaintext);
        Some(plaintext)
    }
}
