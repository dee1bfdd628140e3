//! No secret appears in clear text in a frame, a fact or a row of a disk. All bytes are searched.

use std::collections::HashSet;

use foldhash::fast::FixedState;

use super::{Check, Kinds, Moment, Observation, Result, bail, scans, scans_rows};
use crate::plan::Plan;

/// Eight consecutive bytes of a secret. The search looks for these pieces instead of whole secrets.
type Piece = [u8; 8];

/// The search tests only one in this many byte offsets. Each secret is stored as this many pieces, which begin at
/// consecutive offsets, so one piece is tested wherever the secret lies.
const STRIDE: usize = 16;

pub(super) struct Secrets {
    /// True if frames are encrypted as real ones are. Otherwise frames and facts are not searched.
    frames: bool,
    rows: bool,
    pieces: HashSet<Piece, FixedState>,
    likely: Likely,
}

/// A quick filter with one bit for each hash of a piece. If the bit is not set, the piece is unknown.
struct Likely(Vec<u64>);

/// The size of the filter in 64-bit words. It fits into the L1 cache, and is large enough for the pieces of some
/// hundred secrets.
const WORDS: usize = 1 << 10;

impl Default for Likely {
    fn default() -> Likely {
        Likely(vec![0; WORDS])
    }
}

impl Likely {
    fn slot(piece: Piece) -> (usize, u64) {
        let hash = u64::from_le_bytes(piece).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48;
        ((hash >> 6) as usize, 1 << (hash & 63))
    }

    fn insert(&mut self, piece: Piece) {
        let (word, bit) = Likely::slot(piece);
        self.0[word] |= bit;
    }

    fn holds(&self, piece: Piece) -> bool {
        let (word, bit) = Likely::slot(piece);
        self.0[word] & bit != 0
    }
}

impl Secrets {
    pub(super) fn new(plan: &Plan) -> Secrets {
        Secrets { frames: scans(plan), rows: scans_rows(plan), pieces: HashSet::default(), likely: Likely::default() }
    }

    fn search(&self, what: &str, bytes: &[u8]) -> Result<()> {
        let pieces = bytes.chunks(STRIDE).map_while(|chunk| chunk.first_chunk::<8>());
        let found = pieces.enumerate().find(|(_, piece)| self.likely.holds(**piece) && self.pieces.contains(*piece));
        found.map_or(Ok(()), |(at, _)| bail!("a secret appears in clear text in {what}, near byte {}", at * STRIDE))
    }
}

impl Check for Secrets {
    fn watches(&self) -> Kinds {
        match (self.frames, self.rows) {
            (true, _) => Kinds::WROTE | Kinds::SENT | Kinds::NOTED | Kinds::SECRETS,
            (false, true) => Kinds::WROTE | Kinds::SECRETS,
            (false, false) => Kinds::NONE,
        }
    }

    fn see(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Secrets(secrets) => {
                for secret in *secrets {
                    for piece in secret.windows(8).take(STRIDE) {
                        let piece = Piece::try_from(piece).expect("a window has its length");
                        self.pieces.insert(piece);
                        self.likely.insert(piece);
                    }
                }
                Ok(())
            }
            Observation::Sent(bytes) => self.search("a frame", bytes),
            Observation::Wrote(batch) => batch
                .rows()
                .iter()
                .try_for_each(|row| self.search(row.table.name(), row.value.as_deref().unwrap_or_default())),
            Observation::Noted(fact) => self.search("a log event", format!("{fact:?}").as_bytes()),
            _ => Ok(()),
        }
    }
}
