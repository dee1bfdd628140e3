//! Finds the most expensive foreign password hashes in use, so that the node can make all failed sign-ins as slow as
//! they are.

use std::collections::BTreeMap;

use super::{Digest, ForeignHash, parse};
use crate::crdt::VersionVector;
use crate::login::password::NOBODY;
use crate::state::{ImportedPassword, Member, View};

/// The most expensive hash of each algorithm. Only a measurement can compare different algorithms.
#[derive(Clone, Debug, Default)]
pub struct SlowestHashes {
    /// The changes that were considered.
    seen: VersionVector,
    by_algorithm: BTreeMap<(&'static str, Option<Digest>), ForeignHash>,
}

impl SlowestHashes {
    /// Reads all imported passwords.
    pub fn of(view: &View) -> SlowestHashes {
        let mut slowest = SlowestHashes { seen: view.cells.vector().clone(), by_algorithm: BTreeMap::new() };
        view.foreign_passwords().for_each(|(_, imported)| slowest.add(&imported.hash));
        slowest
    }

    /// Adds the hashes that were imported since, at a cost that depends on the number of changes. Hashes that are no
    /// longer in use stay.
    pub fn update(&mut self, view: &View) {
        if !view.cells.vector().covers(&self.seen) {
            *self = SlowestHashes::of(view);
            return;
        }
        for cell in view.cells.uncovered(&self.seen) {
            // The credential may arrive after the hash, so the hash counts without it.
            let imported = (cell.collection == ImportedPassword::COLLECTION).then(|| view.get(&cell.id)).flatten();
            if let Some(ImportedPassword { hash, is_upgraded: false, .. }) = imported {
                self.add(hash);
            }
        }
        self.seen = view.cells.vector().clone();
    }

    /// The hashes, with one that costs as much as this server's own. Empty if no foreign hash is in use.
    pub fn hashes(&self) -> impl Iterator<Item = &ForeignHash> {
        self.by_algorithm.values()
    }

    fn add(&mut self, text: &str) {
        let own = self.by_algorithm.is_empty().then_some(NOBODY);
        for hash in own.into_iter().chain([text]).filter_map(|text| parse(text).ok()) {
            let key = (hash.scheme.name(), hash.scheme.digest());
            if self.by_algorithm.get(&key).is_none_or(|known| known.scheme.work() < hash.scheme.work()) {
                self.by_algorithm.insert(key, hash);
            }
        }
    }
}
