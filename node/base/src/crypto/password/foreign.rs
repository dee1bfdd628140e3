//! Checks passwords and client secrets against the hashes of other servers.

use argon2::{Algorithm, Argon2, Params, Version};
use aws_lc_rs::{digest, hmac};
use base64::engine::general_purpose::{NO_PAD, STANDARD};
use base64::engine::{Engine, GeneralPurpose};
use subtle::ConstantTimeEq;
use symbolon_core::login::foreign_hash::{Argon2Variant, BCRYPT_KEY_BYTES, Digest, ForeignHash, HashScheme, Prehash};
use zeroize::Zeroizing;

use super::run_argon2;

/// SHA-crypt hashes the password in every round, so its length is part of the cost.
pub(super) const MAX_SHA_CRYPT_PASSWORD_BYTES: usize = 256;

/// Whether the password matches. It is not normalized, because the source hashed it as it was typed.
pub(super) fn verify(password: &str, hash: &ForeignHash) -> bool {
    let mut output = Zeroizing::new(vec![0; hash.output().len()]);
    compute_hash(hash.scheme(), password.as_bytes(), hash.salt(), &mut output).is_some()
        && bool::from(output.as_slice().ct_eq(hash.output()))
}

fn compute_hash(scheme: HashScheme, password: &[u8], salt: &[u8], output: &mut [u8]) -> Option<()> {
    match scheme {
        HashScheme::Argon2 { variant, version, memory_kib, passes, lanes } => {
            let algorithm = match variant {
                Argon2Variant::D => Algorithm::Argon2d,
                Argon2Variant::I => Algorithm::Argon2i,
                Argon2Variant::Id => Algorithm::Argon2id,
            };
            let params = Params::new(memory_kib, passes, lanes, Some(output.len())).ok()?;
            let argon2 = Argon2::new(algorithm, Version::try_from(version).ok()?, params);
            run_argon2(&argon2, password, salt, output).ok()
        }
        HashScheme::Bcrypt { cost, prehash } => {
            copy_prefix(output, &bcrypt::bcrypt(cost, salt.try_into().ok()?, &bcrypt_key(prehash, password, salt)))
        }
        HashScheme::Pbkdf2 { digest, iterations } => derive_pbkdf2(digest, iterations, password, salt, output),
        HashScheme::Scrypt { log_n, r, p } => {
            scrypt::scrypt(password, salt, &scrypt::Params::new(log_n, r, p).ok()?, output).ok()
        }
        HashScheme::ShaCrypt { .. } if password.len() > MAX_SHA_CRYPT_PASSWORD_BYTES => None,
        HashScheme::ShaCrypt { digest, rounds } => {
            let params = sha_crypt::Params::new(rounds).ok()?;
            match digest {
                Digest::Sha256 => copy_prefix(output, &sha_crypt::sha256_crypt(password, salt, params)),
                _ => copy_prefix(output, &sha_crypt::sha512_crypt(password, salt, params)),
            }
        }
        HashScheme::SaltedSha { digest } => {
            let mut context = digest::Context::new(match digest {
                Digest::Sha1 => &digest::SHA1_FOR_LEGACY_USE_ONLY,
                Digest::Sha224 => &digest::SHA224,
                Digest::Sha256 => &digest::SHA256,
                Digest::Sha384 => &digest::SHA384,
                Digest::Sha512 => &digest::SHA512,
            });
            context.update(password);
            context.update(salt);
            copy_prefix(output, context.finish().as_ref())
        }
    }
}

fn bcrypt_key(prehash: Prehash, password: &[u8], salt: &[u8]) -> Zeroizing<Vec<u8>> {
    let mut key = Zeroizing::new(Vec::with_capacity(password.len() + BCRYPT_KEY_BYTES));
    match prehash {
        Prehash::None => key.extend(password),
        Prehash::Sha256 => key.extend(STANDARD.encode(digest::digest(&digest::SHA256, password)).bytes()),
        Prehash::HmacSha256 => {
            let salt = GeneralPurpose::new(&base64::alphabet::BCRYPT, NO_PAD).encode(salt);
            let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, salt.as_bytes()), password);
            key.extend(STANDARD.encode(tag).bytes());
        }
    }
    // bcrypt hashes the terminating NUL too, and ignores input beyond its key length.
    key.push(0);
    key.truncate(BCRYPT_KEY_BYTES);
    key
}

fn derive_pbkdf2(digest: Digest, iterations: u32, password: &[u8], salt: &[u8], output: &mut [u8]) -> Option<()> {
    use aws_lc_rs::pbkdf2 as aws;
    let algorithm = match digest {
        Digest::Sha1 => aws::PBKDF2_HMAC_SHA1,
        Digest::Sha256 => aws::PBKDF2_HMAC_SHA256,
        Digest::Sha384 => aws::PBKDF2_HMAC_SHA384,
        Digest::Sha512 => aws::PBKDF2_HMAC_SHA512,
        // AWS-LC is faster on most processors, but does not offer this digest.
        Digest::Sha224 => {
            pbkdf2::pbkdf2_hmac::<sha2::Sha224>(password, salt, iterations, output);
            return Some(());
        }
    };
    aws::derive(algorithm, iterations.try_into().ok()?, salt, password, output);
    Some(())
}

/// Copies the start of `computed`. bcrypt's format omits the last byte.
fn copy_prefix(output: &mut [u8], computed: &[u8]) -> Option<()> {
    output.copy_from_slice(computed.get(..output.len())?);
    Some(())
}
