//! Checks that no secret appears in clear text in a frame, a log event or a disk row.

use std::collections::HashSet;

use foldhash::fast::FixedState;

use super::{Check, KindSet, Moment, Observation, Result, bail, scans_frames, scans_rows};
use crate::plan::Plan;

/// Eight consecutive bytes of a secret. The search looks for these pieces instead of whole secrets.
type Fragment = [u8; 8];

/// The search tests only one in this many byte offsets. Each secret is stored as this many pieces, which begin at
/// consecutive offsets, so one piece is tested wherever the secret lies.
const STRIDE: usize = 16;

pub(super) struct SecretLeakCheck {
    /// True if frames are encrypted as real ones are. Otherwise frames and facts are not searched.
    frames: bool,
    rows: bool,
    pieces: HashSet<Fragment, FixedState>,
    filter: BloomFilter,
}

/// A Bloom filter with a single hash function. If a fragment's bit is not set, it belongs to no secret.
struct BloomFilter(Vec<u64>);

/// The size of the filter in 64-bit words. It fits into the L1 cache, and is large enough for the pieces of some
/// hundred secrets.
const FILTER_WORDS: usize = 1 << 10;

impl Default for BloomFilter {
    fn default() -> BloomFilter {
        BloomFilter(vec![0; FILTER_WORDS])
    }
}

impl BloomFilter {
    fn word_and_mask(piece: Fragment) -> (usize, u64) {
        let hash = u64::from_le_bytes(piece).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48;
        ((hash >> 6) as usize, 1 << (hash & 63))
    }

    fn insert(&mut self, piece: Fragment) {
        let (word, bit) = BloomFilter::word_and_mask(piece);
        self.0[word] |= bit;
    }

    fn may_contain(&self, piece: Fragment) -> bool {
        let (word, bit) = BloomFilter::word_and_mask(piece);
        self.0[word] & bit != 0
    }
}

impl SecretLeakCheck {
    pub(super) fn new(plan: &Plan) -> SecretLeakCheck {
        SecretLeakCheck {
            frames: scans_frames(plan),
            rows: scans_rows(plan),
            pieces: HashSet::default(),
            filter: BloomFilter::default(),
        }
    }

    fn check_for_secrets(&self, what: &str, bytes: &[u8]) -> Result<()> {
        let pieces = bytes.chunks(STRIDE).map_while(|chunk| chunk.first_chunk::<8>());
        let found =
            pieces.enumerate().find(|(_, piece)| self.filter.may_contain(**piece) && self.pieces.contains(*piece));
        found.map_or(Ok(()), |(at, _)| bail!("a secret appears in clear text in {what}, near byte {}", at * STRIDE))
    }
}

impl Check for SecretLeakCheck {
    fn watches(&self) -> KindSet {
        match (self.frames, self.rows) {
            (true, _) => KindSet::WROTE | KindSet::SENT | KindSet::NOTED | KindSet::SECRETS,
            (false, true) => KindSet::WROTE | KindSet::SECRETS,
            (false, false) => KindSet::NONE,
        }
    }

    fn see(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Secrets(secrets) => {
                for secret in *secrets {
                    for piece in secret.windows(8).take(STRIDE) {
                        let piece = Fragment::try_from(piece).expect("a window has its length");
                        self.pieces.insert(piece);
                        self.filter.insert(piece);
                    }
                }
                Ok(())
            }
            Observation::Sent(bytes) => self.check_for_secrets("a frame", bytes),
            Observation::Wrote(batch) => batch.rows().iter().try_for_each(|row| {
                self.check_for_secrets(row.table.name(), row.value.as_deref().unwrap_or_default())
            }),
            Observation::Noted(fact) => self.check_for_secrets("a log event", format!("{fact:?}").as_bytes()),
            _ => Ok(()),
        }
    }
}
