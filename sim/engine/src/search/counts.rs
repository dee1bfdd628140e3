//! Counts how often the guided search has seen each fingerprint, the hash of a coverage point or of a plan's feature.
//! The table has a fixed size, so memory stays bounded however long a search runs.

/// The number of counters. Fingerprints that share a counter look more common than they are.
const SLOTS: usize = 1 << 20;

/// How often each fingerprint was seen, up to `u16::MAX`.
pub struct FingerprintCounts(Vec<u16>);

impl Default for FingerprintCounts {
    fn default() -> FingerprintCounts {
        FingerprintCounts(vec![0; SLOTS])
    }
}

impl FingerprintCounts {
    pub fn get(&self, fingerprint: u64) -> u16 {
        self.0[fingerprint as usize % SLOTS]
    }

    pub fn add(&mut self, fingerprint: u64) {
        let count = &mut self.0[fingerprint as usize % SLOTS];
        *count = count.saturating_add(1);
    }
}
