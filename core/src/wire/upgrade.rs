//! Upgrades the rows of a store of version 1. Most rows differ only in their version number. The rows of revocations have another key
//! now, and room for a value. Signatures and digests cover the same bytes in both versions.

use minicbor::Decoder;

use super::row::{VERSION, encode_entry, entry_key, row_version};
use crate::codec::{WireFault, decode_with, encode_into, expect_array_len};
use crate::state::{EntryId, EntryValue};
use crate::time::Wall;

/// The earlier version that can still be read.
pub(crate) const PREVIOUS_VERSION: u32 = 1;

/// Returns true if a row has the earlier version. Only for tables whose rows have one.
pub(crate) fn has_previous_version(value: &[u8]) -> bool {
    row_version(value) == Some(PREVIOUS_VERSION)
}

/// Upgrades the value of a row. For revocations, see [`upgrade_revocation`].
///
/// # Errors
/// If the row is not of the earlier version.
pub(crate) fn upgrade_value(bytes: &[u8]) -> Result<Vec<u8>, WireFault> {
    let mut d = Decoder::new(bytes);
    let fields = d.array()?.ok_or(WireFault("indefinite lengths are not allowed"))?;
    if d.u32()? != PREVIOUS_VERSION {
        return Err(WireFault("unsupported row version"));
    }
    let rest = &bytes[d.position()..];
    let mut out = encode_into(Vec::with_capacity(bytes.len()), |e| e.array(fields)?.u32(VERSION)?.ok());
    out.extend_from_slice(rest);
    Ok(out)
}

/// Upgrades the row of a revocation to that of an expiring entry, key and value.
///
/// # Errors
/// If the row does not contain a revocation.
pub(crate) fn upgrade_revocation(key: &[u8], value: &[u8]) -> Result<(Vec<u8>, Vec<u8>), WireFault> {
    let fault = WireFault("a revocation key must consist of a kind and 16 bytes");
    let (kind, id) = key.split_first().ok_or(fault)?;
    let id = id.try_into().map_err(|_| fault)?;
    let entry_id = match kind {
        0 => EntryId::token(id),
        1 => EntryId::session(id),
        _ => return Err(WireFault("unknown revocation kind")),
    };
    let expiry = decode_with(value, |d| {
        expect_array_len(d, 2)?;
        match d.u32()? {
            PREVIOUS_VERSION => Ok(Wall(d.u64()?)),
            _ => Err(WireFault("unsupported row version")),
        }
    })?;
    Ok((entry_key(entry_id), encode_entry(expiry, &EntryValue::default())))
}
