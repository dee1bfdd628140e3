//! How the audit trail records a login name that somebody typed. People type passwords into that field by mistake, and
//! the trail has many readers.

use crate::crypto::hkdf32;
use crate::state::View;

/// The login name of the user who is meant. Text that names no user becomes a fingerprint. The fingerprint is the same
/// on every node, so that repeated attempts can be recognised, and it reveals nothing about the text without a wrapping
/// key of the cluster.
pub fn name_in_trail(state: &View, typed: &str) -> String {
    if let Some(user) = state.find_user(typed) {
        return user.to_string();
    }
    let Some(key) = state.wrapping.sealing() else { return "nobody".to_owned() };
    // All spellings of a name have the same fingerprint.
    let meant = state.meant_user(typed);
    let print = hkdf32(&key.secret[..], meant.as_bytes(), b"symbolon typed name v1");
    let digits: String = print[..4].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("nobody #{digits}")
}
