//! Random passwords for the accounts that commands create or reset.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_core::config::Policies;
use symbolon_server::crypto::provider as crypto;
use zeroize::Zeroizing;

/// The length that satisfies every password policy.
pub(super) const MAX_REQUIRED_CHARS: usize = *Policies::PASSWORD_LENGTHS.end() as usize;

/// A password of up to [`MAX_REQUIRED_CHARS`] characters, with six random bits in each.
pub(super) fn generate(chars: usize) -> Zeroizing<String> {
    let mut password =
        Zeroizing::new(URL_SAFE_NO_PAD.encode(&crypto::production().bytes::<MAX_REQUIRED_CHARS>()[..]));
    password.truncate(chars);
    password
}
