//! User codes (RFC 8628): a device shows one, and the user types it in a browser to approve the device. A replicated
//! entry stores the device's request, and then the user's decision. It contains only a hash of the code.

use std::fmt;

use crate::state::{EntryId, EntryKind, EntryValue, View};

/// Consonants, which spell no words and are hard to confuse (RFC 8628, section 6.1).
const CODE_ALPHABET: &[u8; 20] = b"BCDFGHJKLMNPQRSTVWXZ";
const CODE_LENGTH: usize = 8;
/// The maximum size of a request with its answer. Anonymous callers create these entries, so they stay small.
pub(crate) const MAX_DEVICE_ENTRY_BYTES: usize = 4096;
/// Length of the field in front of the request, which holds its length.
const LENGTH_PREFIX_BYTES: usize = 2;

/// The code that a user types to approve a device.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct UserCode([u8; CODE_LENGTH]);

/// The request of a device, and its answer. Both are opaque bytes here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeviceRequest<'a> {
    /// The request has not been answered yet.
    Pending(&'a [u8]),
    /// A user approved the request. Contains the request and the approval.
    Allowed(&'a [u8], &'a [u8]),
    /// The user denied the request, two answers conflict, or two devices received the same code.
    Denied,
}

impl UserCode {
    /// Derives a code from random bytes.
    pub fn random(bytes: [u8; 8]) -> UserCode {
        let mut number = u64::from_be_bytes(bytes);
        UserCode(std::array::from_fn(|_| {
            let letter = CODE_ALPHABET[(number % CODE_ALPHABET.len() as u64) as usize];
            number /= CODE_ALPHABET.len() as u64;
            letter
        }))
    }

    /// Reads a typed code. Lower case is accepted, and so are separators between the letters.
    pub fn parse(typed: &str) -> Option<UserCode> {
        let mut letters = typed.chars().filter(|typed| typed.is_alphanumeric());
        let mut code = [0; CODE_LENGTH];
        for slot in &mut code {
            let letter = u8::try_from(letters.next()?.to_ascii_uppercase()).ok()?;
            *slot = Some(letter).filter(|letter| CODE_ALPHABET.contains(letter))?;
        }
        letters.next().is_none().then_some(UserCode(code))
    }

    /// The entry of the code.
    pub fn entry_id(self) -> EntryId {
        let hash = blake3::Hasher::new().update(b"symbolon user code\0").update(&self.0).finalize();
        EntryId::new(EntryKind::USER_CODE, std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

/// Formats the code for display, as in `BCDF-GHJK`.
impl fmt::Display for UserCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, second) = self.0.split_at(CODE_LENGTH / 2);
        write!(f, "{}-{}", first.escape_ascii(), second.escape_ascii())
    }
}

/// Hides the code, because anybody who knows a pending code can approve the device.
impl fmt::Debug for UserCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UserCode")
    }
}

impl<'a> DeviceRequest<'a> {
    /// Reads a value. A malformed one counts as denied.
    pub fn read(value: &'a EntryValue) -> DeviceRequest<'a> {
        let parts = value.bytes().split_first_chunk::<LENGTH_PREFIX_BYTES>();
        let parts = parts.and_then(|(head, rest)| rest.split_at_checked(u16::from_be_bytes(*head).into()));
        match parts {
            Some((request, [])) => DeviceRequest::Pending(request),
            Some((request, answer)) => DeviceRequest::Allowed(request, answer),
            None => DeviceRequest::Denied,
        }
    }

    /// The value of the entry, or `None` if it would be too long.
    pub fn write(self) -> Option<EntryValue> {
        let (request, answer) = match self {
            DeviceRequest::Pending(request) => (request, &[][..]),
            DeviceRequest::Allowed(request, answer) => (request, answer),
            DeviceRequest::Denied => return Some(EntryValue::default()),
        };
        let head = u16::try_from(request.len()).ok()?.to_be_bytes();
        let value = [&head, request, answer].concat();
        (value.len() <= MAX_DEVICE_ENTRY_BYTES).then(|| EntryValue::new(&value))
    }
}

/// Merges two values. A decision replaces its pending request. Any other difference denies the request.
pub(in crate::state) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    use DeviceRequest::{Allowed, Denied, Pending};
    match (DeviceRequest::read(one), DeviceRequest::read(other)) {
        _ if one == other => one.clone(),
        (Pending(pending), Allowed(approved, _)) if pending == approved => other.clone(),
        (Allowed(approved, _), Pending(pending)) if pending == approved => one.clone(),
        (Pending(_) | Allowed(..) | Denied, _) => EntryValue::default(),
    }
}

impl View {
    /// The request for which a device shows this code, as far as this node knows.
    pub(crate) fn device_request(&self, code: &EntryId) -> Option<DeviceRequest<'_>> {
        self.entries.get(code).map(DeviceRequest::read)
    }
}
