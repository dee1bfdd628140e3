//! The surroundings of simulated nodes: the calendar, fake cryptography, other servers and the injected faults.

pub(crate) mod conditions;
pub(crate) mod config_file;
pub mod crypto;
pub(crate) mod directory;
mod external;
pub(crate) mod kerberos;
pub(crate) mod receivers;
pub mod rsa;
pub(crate) mod scim_app;
mod smtp;

pub use self::external::ExternalServices;
pub(crate) use self::smtp::MailFault;
use crate::plan::KeyedRng;

/// The wall clock time at which every run begins, in Unix milliseconds. Purge marks advance five seconds later, while
/// faults are injected, so that some clocks are stepped across them.
pub const EPOCH_MS: u64 = 1_800_000_015_000;

/// A second user of the users file, who can be deleted. The file contains them only if a step revokes their access.
pub const FILE_USER: &str = "file-user";
/// The password of [`FILE_USER`] in the users file.
pub const FILE_PASSWORD: &str = "first password";

/// Expands a random draw into `N` bytes. `N` should be a multiple of 8, because any remaining bytes stay zero.
pub fn random_bytes<const N: usize>(rng: KeyedRng) -> [u8; N] {
    let mut bytes = [0; N];
    for (at, piece) in bytes.chunks_exact_mut(8).enumerate() {
        piece.copy_from_slice(&rng.at(at as u64).to_u64().to_le_bytes());
    }
    bytes
}
