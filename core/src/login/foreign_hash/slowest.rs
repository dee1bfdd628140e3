//! Finds the most expensive imported password hashes in use. The node makes all failed sign-ins equally slow, so that
//! response times do not reveal which accounts exist.

use std::collections::BTreeMap;

use super::{Digest, ForeignHash, parse};
use crate::login::password::DUMMY_HASH;
use crate::state::{CollectionValue, ImportedHashCursor, ImportedPassword, View};

/// The most expensive hash of each algorithm. Only a measurement can compare different algorithms.
#[derive(Clone, Debug, Default)]
pub struct SlowestHashes {
    /// The changes that were considered.
    cursor: ImportedHashCursor,
    by_algorithm: BTreeMap<(&'static str, Option<Digest>), ForeignHash>,
}

impl SlowestHashes {
    /// Reads all imported passwords.
    pub fn from_view(view: &View) -> SlowestHashes {
        let mut slowest = SlowestHashes { cursor: ImportedHashCursor::at_end(view), by_algorithm: BTreeMap::new() };
        for user in view.ids(ImportedPassword::COLLECTION, "") {
            // Finding the hash in force keeps three decoded values in memory, so skip users who cannot matter.
            let may_be_slower = |text: String| parse(&text).ok().is_none_or(|hash| slowest.is_exceeded_by(&hash));
            if view.peek_foreign_hashes(user).any(may_be_slower)
                && let Some(imported) = view.foreign_password(user)
            {
                slowest.add(&imported.hash);
            }
        }
        slowest
    }

    /// Adds the hashes that were imported since, at a cost that depends on the number of changes. Hashes that are no
    /// longer in use stay.
    pub fn update(&mut self, view: &View) {
        let seen = std::mem::replace(&mut self.cursor, ImportedHashCursor::at_end(view));
        match seen.hashes_imported_since(view) {
            Some(hashes) => hashes.for_each(|hash| self.add(hash)),
            None => *self = SlowestHashes::from_view(view),
        }
    }

    /// The hashes, with one that costs as much as this server's own. Empty if no foreign hash is in use.
    pub fn hashes(&self) -> impl Iterator<Item = &ForeignHash> {
        self.by_algorithm.values()
    }

    fn is_exceeded_by(&self, ForeignHash { scheme, .. }: &ForeignHash) -> bool {
        let known = self.by_algorithm.get(&(scheme.name(), scheme.digest()));
        known.is_none_or(|known| known.scheme.relative_cost() < scheme.relative_cost())
    }

    fn add(&mut self, text: &str) {
        // This server's own hash may be slower than every imported one, so it is compared too.
        let own = self.by_algorithm.is_empty().then_some(DUMMY_HASH);
        for hash in own.into_iter().chain([text]).filter_map(|text| parse(text).ok()) {
            if self.is_exceeded_by(&hash) {
                self.by_algorithm.insert((hash.scheme.name(), hash.scheme.digest()), hash);
            }
        }
    }
}
