//! Records when each user last signed in, beyond the end of their sessions.
//!
//! A record is encoded as an empty session list with an ID of its own. Such lists merge to the greater timestamp,
//! and writing one neither delays the sign-in nor adds an audit entry.

use crate::state::{EntryId, EntryKind, EntryValue, Sub, View};
use crate::time::Wall;

const DAY_S: u64 = 24 * 3600;
/// Records are kept for at least this long.
const RETENTION_S: u64 = 180 * DAY_S;
/// Expiries are multiples of this, because peers compare entries by their expiry.
const EXPIRY_STEP_S: u64 = 10 * DAY_S;
/// A record is not written again within this time.
const MIN_UPDATE_INTERVAL_S: u32 = 3600;

/// The record of when recording began. Its timestamp is inverted, so that the earliest one wins.
const RECORDING_START_ID: EntryId = EntryId::new(EntryKind::LISTED, *b"sign-in-times-v1");

fn sign_in_record_id(sub: Sub) -> EntryId {
    let hash = blake3::derive_key("symbolon 2026 last sign-in", &sub.0);
    EntryId::new(EntryKind::LISTED, std::array::from_fn(|at| hash[at]))
}

impl View {
    fn recorded_seconds(&self, id: EntryId) -> Option<u32> {
        self.entries.get(&id)?.bytes().first_chunk().copied().map(u32::from_be_bytes)
    }

    /// The entries that record a sign-in, with their expiries.
    pub(crate) fn sign_in_records(&self, sub: Sub, now: Wall) -> Vec<(EntryId, EntryValue, Wall)> {
        let (id, seconds) = (sign_in_record_id(sub), u32::try_from(now.seconds()).unwrap_or(u32::MAX));
        let expiry = Wall::from_seconds((now.seconds() + RETENTION_S).next_multiple_of(EXPIRY_STEP_S));
        let is_due =
            self.recorded_seconds(id).is_none_or(|last| seconds.saturating_sub(last) >= MIN_UPDATE_INTERVAL_S);
        let extends_start = self.entries.expiry(&RECORDING_START_ID).is_none_or(|known| known < expiry);
        let records = is_due
            .then_some((id, seconds))
            .into_iter()
            .chain(extends_start.then_some((RECORDING_START_ID, !seconds)));
        records.map(|(id, seconds)| (id, EntryValue::new(&seconds.to_be_bytes()), expiry)).collect()
    }

    /// Like [`View::last_sign_in`], but known for 180 days, and possibly up to an hour too early.
    pub fn last_recorded_sign_in(&self, user: &str) -> Option<Wall> {
        let recorded = self.recorded_seconds(sign_in_record_id(*self.get::<Sub>(user)?));
        recorded.map(|seconds| Wall::from_seconds(seconds.into())).max(self.last_sign_in(user))
    }

    /// Since when sign-ins have been recorded. `None` before the first one.
    pub(crate) fn sign_ins_recorded_since(&self) -> Option<Wall> {
        let start = !self.recorded_seconds(RECORDING_START_ID)?;
        Some(Wall::from_seconds(start.into()))
    }
}
