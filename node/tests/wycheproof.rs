//! The vectors of Project Wycheproof, which cover known bugs of other crypto libraries. Both providers, with their
//! parsers of keys and signatures, must give the expected result for each.

use std::sync::Arc;

use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::crypto::{
    Crypto, ForeignKey, JwsPublicKey, Random, RsaPublicKey, hkdf32, p256_from_spki_der, signature_from_der,
};
use symbolon_server::crypto::provider::production;
use wycheproof::TestResult;

fn providers() -> [Crypto; 2] {
    [soft::crypto(Arc::new(SeededRandom::new([9; 32]))), production()]
}

/// Counts the checked vectors, so that no test passes by checking none.
#[derive(Default)]
struct VectorChecker(usize);

impl VectorChecker {
    #[track_caller]
    fn expect(&mut self, number: usize, expected: TestResult, is_accepted: bool) {
        self.0 += 1;
        match expected {
            TestResult::Valid => assert!(is_accepted, "vector {number} is right, and refused"),
            TestResult::Invalid => assert!(!is_accepted, "vector {number} is wrong, and accepted"),
            TestResult::Acceptable => {}
        }
    }
}

impl Drop for VectorChecker {
    fn drop(&mut self) {
        assert!(std::thread::panicking() || self.0 > 20, "only {} vectors were judged", self.0);
    }
}

#[test]
fn ecdsa_p256() {
    use wycheproof::ecdsa::{TestName, TestSet};
    let mut checker = VectorChecker::default();
    for crypto in providers() {
        for name in [TestName::EcdsaSecp256r1Sha256P1363, TestName::EcdsaSecp256r1Sha256] {
            for group in TestSet::load(name).expect("its vectors").test_groups {
                let key = ForeignKey::Es256(p256_from_spki_der(&group.der).expect("a key of P-256"));
                for test in group.tests {
                    let signature = match name {
                        TestName::EcdsaSecp256r1Sha256P1363 => test.sig.to_vec(),
                        _ => signature_from_der(&test.sig).map(Vec::from).unwrap_or_default(),
                    };
                    checker.expect(test.tc_id, test.result, crypto.is_signed_by(&key, &test.msg, &signature));
                }
            }
        }
    }
}

#[test]
fn rsa_and_ed25519() {
    let (crypto, mut checker) = (production(), VectorChecker::default());
    let key = |modulus: &[u8], exponent: &[u8]| RsaPublicKey {
        modulus: modulus.iter().copied().skip_while(|byte| *byte == 0).collect(),
        exponent: exponent.iter().copied().skip_while(|byte| *byte == 0).collect(),
    };
    use wycheproof::{eddsa, rsa_pkcs1_verify as pkcs1, rsa_pss_verify as pss};
    for name in [pkcs1::TestName::Rsa2048Sha256, pkcs1::TestName::Rsa3072Sha256, pkcs1::TestName::Rsa4096Sha256] {
        for group in pkcs1::TestSet::load(name).expect("its vectors").test_groups {
            let key = ForeignKey::Rs256(key(&group.key.n, &group.key.e));
            for test in group.tests {
                checker.expect(test.tc_id, test.result, crypto.is_signed_by(&key, &test.msg, &test.sig));
            }
        }
    }
    for name in [pss::TestName::RsaPss2048Sha256Mgf1SaltLen32, pss::TestName::RsaPss4096Sha256Mgf1SaltLen32] {
        for group in pss::TestSet::load(name).expect("its vectors").test_groups {
            let key = ForeignKey::Ps256(key(&group.key.n, &group.key.e));
            for test in group.tests {
                checker.expect(test.tc_id, test.result, crypto.is_signed_by(&key, &test.msg, &test.sig));
            }
        }
    }
    for group in eddsa::TestSet::load(eddsa::TestName::Ed25519).expect("its vectors").test_groups {
        let key = ForeignKey::EdDsa(group.key.pk[..].try_into().expect("32 bytes"));
        for test in group.tests {
            checker.expect(test.tc_id, test.result, crypto.is_signed_by(&key, &test.msg, &test.sig));
        }
    }
}

#[test]
fn hs256_requires_the_secret_and_the_whole_tag() {
    use aws_lc_rs::hmac;
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), b"message");
    for Crypto { jws, .. } in providers() {
        assert!(!jws.verify_hs256(b"other", b"message", tag.as_ref()));
        for length in [0, 16, 32] {
            assert_eq!(jws.verify_hs256(b"secret", b"message", &tag.as_ref()[..length]), length == 32);
        }
    }
}

#[test]
fn ml_dsa_44() {
    use wycheproof::mldsa_verify::{TestName, TestSet};
    let (crypto, mut checker) = (production(), VectorChecker::default());
    for group in TestSet::load(TestName::MlDsa44Verify).expect("its vectors").test_groups {
        let verifier = crypto.jws_verifier(&JwsPublicKey::MlDsa44(group.pubkey[..].into()));
        // Tokens are signed without a context.
        for test in group.tests.iter().filter(|test| test.ctx.as_ref().is_none_or(|context| context.is_empty())) {
            let is_accepted = verifier.as_ref().is_some_and(|key| key.verify(&test.msg, &test.sig));
            checker.expect(test.tc_id, test.result, is_accepted);
        }
    }
}

/// A random source that returns the bytes that a test vector specifies.
struct FixedRandom([u8; 32]);

impl Random for FixedRandom {
    fn fill(&self, out: &mut [u8]) {
        out.copy_from_slice(&self.0);
    }
}

#[test]
fn ml_kem_768() {
    use wycheproof::mlkem::{TestName, TestSet};
    let mut checker = VectorChecker::default();
    let tests =
        |name| TestSet::load(name).expect("its vectors").test_groups.into_iter().flat_map(|group| group.tests);
    for (crypto, is_deterministic) in providers().into_iter().zip([true, false]) {
        for test in tests(TestName::MlKem768).chain(tests(TestName::MlKem768KeyGenSeed)) {
            let seed = test.seed.as_ref().and_then(|seed| seed[..].try_into().ok());
            let key = seed.map(|seed| crypto.kem.decapsulation_key(seed));
            let is_same = key
                .as_ref()
                .is_some_and(|key| test.encaps_key.as_ref().is_none_or(|own| own[..] == key.public()[..]));
            let opened = || {
                let ciphertext = test.ct.as_ref()?[..].try_into().ok()?;
                Some(key.as_ref()?.decapsulate(ciphertext)[..] == test.shared_secret.as_ref()?[..])
            };
            let is_accepted = is_same && (test.ct.is_none() || opened() == Some(true));
            checker.expect(test.tc_id, test.result, is_accepted);
        }
        for test in tests(TestName::MlKem768Encaps) {
            let (Some(key), Some(message)) = (&test.encaps_key, &test.msg) else { continue };
            let random = FixedRandom(message[..].try_into().expect("32 bytes"));
            let made = key[..].try_into().ok().and_then(|key| crypto.kem.encapsulate(key, &random));
            if let Some((ciphertext, secret)) = made.as_ref().filter(|_| is_deterministic) {
                assert_eq!(test.ct.as_ref().map(|own| &own[..]), Some(&ciphertext[..]), "{}", test.tc_id);
                assert_eq!(test.shared_secret.as_ref().map(|own| &own[..]), Some(&secret[..]), "{}", test.tc_id);
            }
            checker.expect(test.tc_id, test.result, made.is_some());
        }
    }
}

#[test]
fn aes_256_gcm() {
    use wycheproof::aead::{TestName, TestSet};
    let mut checker = VectorChecker::default();
    for crypto in providers() {
        for group in TestSet::load(TestName::AesGcm).expect("its vectors").test_groups {
            for test in group.tests {
                let (Ok(key), Ok(nonce)) = (test.key[..].try_into(), test.nonce[..].try_into()) else { continue };
                let sealed = [&test.ct[..], &test.tag].concat();
                let opened = crypto.aead.open(key, nonce, &test.aad, &sealed);
                let is_accepted = opened.is_some_and(|content| content[..] == test.pt[..]);
                checker.expect(test.tc_id, test.result, is_accepted);
                if test.result == TestResult::Valid {
                    assert_eq!(crypto.aead.seal(key, nonce, &test.aad, &test.pt), sealed);
                }
            }
        }
    }
}

/// This also covers HMAC, on which HKDF is built.
#[test]
fn hkdf_sha256() {
    use wycheproof::hkdf::{TestName, TestSet};
    let mut checker = VectorChecker::default();
    let groups = TestSet::load(TestName::HkdfSha256).expect("its vectors").test_groups;
    for test in groups.into_iter().flat_map(|group| group.tests).filter(|test| test.okm.len() >= 32) {
        let made = hkdf32(&test.ikm, &test.salt, &test.info);
        checker.expect(test.tc_id, test.result, made[..] == test.okm[..32]);
    }
}
