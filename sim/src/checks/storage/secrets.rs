//! Checks that no secret appears in clear text in a frame, a log event or a disk row.

use std::collections::HashSet;

use anyhow::{Result, bail};
use foldhash::fast::FixedState;
use symbolon_core::envelope::{Cms, Envelope};

use crate::checks::{Check, Evidence, Invariant, KindSet, runs_slow_checks, scans_frames};
use crate::observation::{Moment, Observation};
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "secrets",
    statement: "No secret appears in clear text in a frame, a log event or a disk row.",
    evidence: Evidence::Mutant("secret-in-row"),
    observer: Some(|plan| Box::new(SecretLeakCheck::new(plan))),
    only_in: None,
};

/// Eight consecutive bytes of a secret. The scan looks for fragments instead of whole secrets.
type Fragment = [u8; 8];

/// The scan tests only one in this many byte offsets. Each secret is stored as this many fragments with consecutive
/// offsets, so one of them is tested at any alignment.
const STRIDE: usize = 16;

struct SecretLeakCheck {
    is_enabled: bool,
    /// Whether every mode encrypts the frames as in production. Otherwise core mode sends them in clear text.
    encrypts_frames: bool,
    fragments: HashSet<Fragment, FixedState>,
    filter: BloomFilter,
    /// The frames, batches and log events that were scanned.
    verdicts: u64,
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
    fn word_and_mask(fragment: Fragment) -> (usize, u64) {
        let hash = u64::from_le_bytes(fragment).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48;
        ((hash >> 6) as usize, 1 << (hash & 63))
    }

    fn insert(&mut self, fragment: Fragment) {
        let (word, bit) = BloomFilter::word_and_mask(fragment);
        self.0[word] |= bit;
    }

    fn may_contain(&self, fragment: Fragment) -> bool {
        let (word, bit) = BloomFilter::word_and_mask(fragment);
        self.0[word] & bit != 0
    }
}

impl SecretLeakCheck {
    fn new(plan: &Plan) -> SecretLeakCheck {
        SecretLeakCheck {
            is_enabled: runs_slow_checks(plan),
            encrypts_frames: scans_frames(plan),
            fragments: HashSet::default(),
            filter: BloomFilter::default(),
            verdicts: 0,
        }
    }

    fn check_for_secrets(&self, what: &str, bytes: &[u8]) -> Result<()> {
        let pieces = bytes.chunks(STRIDE).map_while(|chunk| chunk.first_chunk::<8>());
        let found = pieces
            .enumerate()
            .find(|(_, fragment)| self.filter.may_contain(**fragment) && self.fragments.contains(*fragment));
        found.map_or(Ok(()), |(at, _)| bail!("a secret appears in clear text in {what}, near byte {}", at * STRIDE))
    }
}

impl Check for SecretLeakCheck {
    fn observed_kinds(&self) -> KindSet {
        if self.is_enabled {
            KindSet::WROTE | KindSet::SENT | KindSet::NOTED | KindSet::SECRETS
        } else {
            KindSet::NONE
        }
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, _: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        self.verdicts += u64::from(!matches!(observation, Observation::Secrets(_)));
        match observation {
            Observation::Secrets(secrets) => {
                for secret in *secrets {
                    for fragment in secret.windows(8).take(STRIDE) {
                        let fragment = Fragment::try_from(fragment).expect("a window has its length");
                        self.fragments.insert(fragment);
                        self.filter.insert(fragment);
                    }
                }
                Ok(())
            }
            Observation::Sent(bytes) => match self.check_for_secrets("a frame", bytes) {
                Err(_) if !self.encrypts_frames && Cms.read(bytes).is_err() => Ok(()),
                outcome => outcome,
            },
            Observation::Wrote(batch) => batch.rows().iter().try_for_each(|row| {
                self.check_for_secrets(row.table.name(), row.value.as_deref().unwrap_or_default())
            }),
            Observation::Noted(fact) => self.check_for_secrets("a log event", format!("{fact:?}").as_bytes()),
            _ => Ok(()),
        }
    }
}
