//! Differential fuzz target for keys, signatures and ciphertexts: the core's and the node's crypto providers must
//! accept and reject the same inputs.

use std::sync::{Arc, LazyLock};

use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::crypto::{
    Crypto, DecapsulationKey, KEM_CIPHERTEXT_BYTES, KEM_PUBLIC_KEY_BYTES, SigningKey, ml_kem_from_spki_der,
    p256_from_spki_der, signature_from_der, spki_der_ml_kem, spki_der_p256,
};
use symbolon_server::crypto::provider::production;

const MESSAGE: &[u8] = b"a message";

struct ProviderPair {
    providers: [Crypto; 2],
    signer: Arc<dyn SigningKey>,
    /// The same key twice.
    kem: [Arc<dyn DecapsulationKey>; 2],
}

static PROVIDERS: LazyLock<ProviderPair> = LazyLock::new(|| {
    let providers = [soft::crypto(Arc::new(SeededRandom::new([9; 32]))), production()];
    let (_, signer) = providers[0].generate_signing_key();
    let kem = [0, 1].map(|provider| providers[provider].kem.decapsulation_key(&[8; 64]));
    ProviderPair { providers, signer, kem }
});

/// The first byte selects what the rest is parsed as. Short input is padded with zeros.
pub fn fuzz_keys(data: &[u8]) -> bool {
    let Some((kind, bytes)) = data.split_first() else { return false };
    let ProviderPair { providers: [soft, aws], signer, kem } = &*PROVIDERS;
    match kind {
        0 => {
            let (point, rest) = (padded::<65>(bytes), bytes.get(65..).unwrap_or_default());
            let (signature, message) = (padded(rest), rest.get(64..).unwrap_or_default());
            let [one, other] = [soft, aws]
                .map(|crypto| crypto.ecdsa.verifying_key(&point).map(|key| key.verify(message, &signature)));
            assert_eq!(one, other);
            let foreign = [soft, aws].map(|crypto| crypto.ecdsa.verify_es256(&point, message, &signature));
            assert_eq!(foreign[0], foreign[1], "as a third party's signature");
            one == Some(true)
        }
        1 => {
            let signature = padded(bytes);
            let verdicts = [soft, aws].map(|crypto| {
                let key = crypto.ecdsa.verifying_key(&signer.public()).expect("a key");
                key.verify(MESSAGE, &signature)
            });
            assert_eq!(verdicts, [signature == signer.sign(MESSAGE); 2], "one signature is good, in one form");
            verdicts[0]
        }
        2 => {
            let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, signer.public());
            let ours = aws.ecdsa.verifying_key(&signer.public()).expect("a key");
            let read = signature_from_der(bytes);
            let is_good = read.is_some_and(|signature| ours.verify(MESSAGE, &signature));
            assert_eq!(is_good, key.verify(MESSAGE, bytes).is_ok(), "of the same DER");
            is_good
        }
        3 => {
            let key = padded::<KEM_PUBLIC_KEY_BYTES>(bytes);
            let [one, other] = [soft, aws].map(|crypto| crypto.kem.encapsulate(&key, &*soft.random).is_some());
            assert_eq!(one, other);
            one
        }
        4 => {
            let ciphertext = padded::<KEM_CIPHERTEXT_BYTES>(bytes);
            assert_eq!(kem[0].decapsulate(&ciphertext), kem[1].decapsulate(&ciphertext));
            true
        }
        5 => {
            let [one, other] = [soft, aws].map(|crypto| crypto.aead.open(&[1; 32], &[2; 12], b"aad", bytes));
            assert_eq!(one, other);
            let again = one.map(|content| soft.aead.seal(&[1; 32], &[2; 12], b"aad", &content));
            assert!(again.as_ref().is_none_or(|again| again == bytes));
            again.is_some()
        }
        6 => {
            let key = padded(bytes);
            let [one, other] = [soft, aws].map(|crypto| crypto.ecdsa.signing_key(&key).map(|key| key.public()));
            assert_eq!(one, other);
            one.is_some()
        }
        _ => {
            let p256 = p256_from_spki_der(bytes).map(|key| spki_der_p256(&key));
            let again = p256.or_else(|| ml_kem_from_spki_der(bytes).map(|key| spki_der_ml_kem(&key)));
            assert!(again.as_ref().is_none_or(|again| again == bytes), "a key has one form");
            again.is_some()
        }
    }
}

fn padded<const N: usize>(bytes: &[u8]) -> [u8; N] {
    std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0))
}

pub fn key_seeds() -> Vec<Vec<u8>> {
    let ProviderPair { providers: [soft, _], signer, kem } = &*PROVIDERS;
    let (point, signature) = (signer.public(), signer.sign(MESSAGE));
    let der = p256::ecdsa::Signature::from_slice(&signature).expect("a signature").to_der();
    let (ciphertext, _) = soft.kem.encapsulate(kem[0].public(), &*soft.random).expect("a key");
    let inputs = [
        [&point[..], &signature, MESSAGE].concat(),
        signature.to_vec(),
        der.as_bytes().to_vec(),
        kem[0].public().to_vec(),
        ciphertext.to_vec(),
        soft.aead.seal(&[1; 32], &[2; 12], b"aad", b"plaintext"),
        vec![7; 32],
        spki_der_p256(&point),
    ];
    let last = [&[7], &spki_der_ml_kem(kem[0].public())[..]].concat();
    inputs.into_iter().zip(0_u8..).map(|(input, kind)| [&[kind], &input[..]].concat()).chain([last]).collect()
}
