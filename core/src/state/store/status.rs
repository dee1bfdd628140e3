//! Replicated status flags that mark a client as deleted, a signing key as withdrawn or a user as disabled. Such a
//! flag is called a *denial*. It wins over concurrent writes, so only a node that has received the denial can lift
//! it.
//!
//! Denials are never dropped. That would be safe only after every present and future member has seen them.

use crate::state::{Collection, Value};

/// Denials of clients, which were deleted.
pub const CLIENTS: Collection = Collection(3);
/// Denials of token signing keys, which were withdrawn.
pub const KEYS: Collection = Collection(7);
/// Denials of SAML certificates, which were marked as compromised. They are never lifted.
pub(crate) const SAML_CERTIFICATES: Collection = Collection(58);
/// Denials of users, who were disabled.
pub const USERS: Collection = Collection(11);
/// Denials of API tokens, which were revoked. They are never lifted.
pub(crate) const API_TOKENS: Collection = Collection(39);
/// The names of deleted users, and the permanent revocations of store version 2.
pub const APP_PASSWORDS: Collection = Collection(50);
/// Denials of reusable invitations, which were revoked.
pub(crate) const INVITATIONS: Collection = Collection(46);

/// The CBOR number 0.
const DENIED: &[u8] = &[0];
/// The CBOR number 1.
const REINSTATED: &[u8] = &[1];
/// The CBOR number 2. It is only read.
const ENABLED_WITH_FORMER_SUBJECTS: &[u8] = &[2];

/// The value that denies.
pub fn denied_value() -> Value {
    Value::from_bytes(DENIED)
}

/// The value that lifts a denial.
pub fn reinstated_value() -> Value {
    Value::from_bytes(REINSTATED)
}

/// Whether a value is the status that earlier releases stored for an enabled user with former subjects.
pub(in crate::state) fn is_enabled_with_former_subjects(value: &Value) -> bool {
    value.raw() == ENABLED_WITH_FORMER_SUBJECTS
}

/// Whether a value denies. An unknown value from a newer build counts as a denial, so that the check fails closed.
pub(in crate::state) fn is_denial(value: &Value) -> bool {
    value.raw() != REINSTATED
}
