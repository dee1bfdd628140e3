//! Password hashing with Argon2id. It limits the cost of a hash, and returns the memory to the operating system after
//! each one.

mod foreign;

use argon2::password_hash::phc::{Output, ParamsString, PasswordHash, Salt};
use argon2::{Algorithm, Argon2, Block, Params, Version};
use subtle::ConstantTimeEq;
use symbolon_core::crypto::{Crypto, Secret32};
use symbolon_core::login::foreign_hash::{self, HashScheme};
use symbolon_core::state::name::normalize_password;
use zeroize::Zeroizing;

/// Memory for hashes that this program creates, in KiB.
const MEMORY_KIB: u32 = 19 * 1024;
/// Passes for hashes that this program creates.
const PASSES: u32 = 2;
/// The most memory that a hash in the users file may require, in KiB.
const MAX_MEMORY_KIB: u32 = 64 * 1024;
/// The maximum number of passes that a hash in the users file may require.
const MAX_PASSES: u32 = 16;
/// The maximum number of lanes that a hash in the users file may require.
const MAX_LANES: u32 = 4;
/// The longest password, in bytes. RFC 9106 allows longer ones.
pub const MAX_PASSWORD_BYTES: usize = 1024;

/// Memory for deriving a key from a passphrase, in KiB. It is more than for a password, since a key is derived only
/// once at startup, and an attacker who has the disk can guess offline.
const KDF_MEMORY_KIB: u32 = MAX_MEMORY_KIB;
const KDF_PASSES: u32 = 3;

const OUTPUT_BYTES: usize = 32;
const SALT_BYTES: usize = 16;
/// The address space that is reserved for each hash, in KiB. The allocator of glibc always returns freed blocks above
/// 32 MiB to the operating system, but may keep smaller ones. Reserved memory that is not used costs nothing.
const RESERVED_KIB: usize = 33 * 1024;

/// Hashes the [normalized](normalize_password) password, so that equivalent Unicode input matches. Returns a PHC
/// string.
pub fn hash(password: &str, crypto: &Crypto) -> Result<String, String> {
    if password.is_empty() || password.len() > MAX_PASSWORD_BYTES {
        return Err(format!("the password must be 1 to {MAX_PASSWORD_BYTES} bytes long"));
    }
    let params = Params::new(MEMORY_KIB, PASSES, 1, Some(OUTPUT_BYTES)).expect("the parameters are within RFC 9106");
    let salt = crypto.bytes::<SALT_BYTES>();
    let output = compute_hash(
        normalize_password(password).as_bytes(),
        salt.as_slice(),
        &params,
        Algorithm::Argon2id,
        OUTPUT_BYTES,
    )?;
    let phc = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(&params).map_err(|e| e.to_string())?,
        salt: Some(Salt::new(salt.as_slice()).map_err(|e| e.to_string())?),
        hash: Some(Output::new(&output).map_err(|e| e.to_string())?),
    };
    Ok(phc.to_string())
}

/// Checks that a string is an Argon2id hash within the cost limits.
pub fn validate_hash(phc: &str) -> Result<(), String> {
    ParsedHash::parse(phc).map(drop)
}

/// Returns true if the password matches the hash. A hash that both [`validate_hash`] and [`foreign_hash::parse`] refuse
/// matches no password, and no hash matches a password that [`hash`] refuses.
///
/// Older builds hashed the password as it was typed. A password that [normalization](normalize_password) changes is
/// therefore tried in both forms, which costs two hashes whether or not the user exists.
pub fn verify(password: &str, phc: &str) -> bool {
    if password.is_empty() || password.len() > MAX_PASSWORD_BYTES {
        return false;
    }
    let Ok(parsed) = ParsedHash::parse(phc) else {
        return foreign_hash::parse(phc).is_ok_and(|hash| foreign::verify(password, &hash));
    };
    let normalized = normalize_password(password);
    parsed.matches(&normalized) || *normalized != *password && parsed.matches(password)
}

/// At most how many times longer [`verify`] takes for this password than for one of 16 ASCII characters.
pub fn relative_cost(password: &str, scheme: HashScheme) -> u32 {
    match scheme {
        HashScheme::Argon2 { .. } if *normalize_password(password) != *password => 2,
        HashScheme::ShaCrypt { .. } => 1 + password.len().min(foreign::MAX_SHA_CRYPT_PASSWORD_BYTES) as u32 / 40,
        _ => 1,
    }
}

/// New parameters for deriving a key from a passphrase: a PHC string without a hash.
pub fn new_kdf_params(crypto: &Crypto) -> String {
    let params = Params::new(KDF_MEMORY_KIB, KDF_PASSES, 1, None).expect("the parameters are within RFC 9106");
    let salt = crypto.bytes::<SALT_BYTES>();
    let phc = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(&params).expect("three numbers fit"),
        salt: Some(Salt::new(salt.as_slice()).expect("16 bytes are a salt")),
        hash: None,
    };
    phc.to_string()
}

/// Derives a key from a passphrase, using parameters from [`new_derivation`].
///
/// # Errors
/// The parameters are malformed, or cost too much.
pub(crate) fn derive_key(passphrase: &[u8], derivation: &str) -> Result<Secret32, String> {
    let (params, salt, _) = parse_phc(derivation)?;
    let key = compute_hash(passphrase, salt.as_ref(), &params, Algorithm::Argon2id, OUTPUT_BYTES)?;
    Ok(Zeroizing::new(key.as_slice().try_into().expect("as long as was asked for")))
}

struct ParsedHash {
    params: Params,
    salt: Salt,
    output: Output,
}

impl ParsedHash {
    fn parse(phc: &str) -> Result<ParsedHash, String> {
        let (params, salt, output) = parse_phc(phc)?;
        Ok(ParsedHash { params, salt, output: output.ok_or_else(invalid_hash)? })
    }

    fn matches(&self, password: &str) -> bool {
        let ParsedHash { params, salt, output } = self;
        compute_hash(password.as_bytes(), salt.as_ref(), params, Algorithm::Argon2id, output.len())
            .is_ok_and(|computed| bool::from(computed.ct_eq(output.as_bytes())))
    }
}

/// The parts of a PHC string whose cost is within the limits.
fn parse_phc(phc: &str) -> Result<(Params, Salt, Option<Output>), String> {
    let parsed = PasswordHash::new(phc).map_err(|_| invalid_hash())?;
    if parsed.algorithm != Algorithm::Argon2id.ident() || parsed.version != Some(Version::V0x13.into()) {
        return Err(invalid_hash());
    }
    let params = Params::try_from(&parsed).map_err(|_| invalid_hash())?;
    if params.m_cost() > MAX_MEMORY_KIB || params.t_cost() > MAX_PASSES || params.p_cost() > MAX_LANES {
        return Err(format!("exceeds the Argon2 cost limits m={MAX_MEMORY_KIB}, t={MAX_PASSES}, p={MAX_LANES}"));
    }
    Ok((params, parsed.salt.ok_or_else(invalid_hash)?, parsed.hash))
}

fn invalid_hash() -> String {
    "is not an Argon2id hash in PHC format; create one with `symbolon user hash`".to_owned()
}

fn compute_hash(
    password: &[u8],
    salt: &[u8],
    params: &Params,
    algorithm: Algorithm,
    length: usize,
) -> Result<Zeroizing<Vec<u8>>, String> {
    let mut output = Zeroizing::new(vec![0; length]);
    run_argon2(&Argon2::new(algorithm, Version::V0x13, params.clone()), password, salt, &mut output)?;
    Ok(output)
}

fn run_argon2(argon2: &Argon2<'_>, password: &[u8], salt: &[u8], output: &mut [u8]) -> Result<(), String> {
    let blocks = argon2.params().block_count();
    let mut memory = Vec::with_capacity(blocks.max(RESERVED_KIB));
    memory.resize(blocks, Block::default());
    argon2.hash_password_into_with_memory(password, salt, output, &mut memory).map_err(|e| e.to_string())
}
