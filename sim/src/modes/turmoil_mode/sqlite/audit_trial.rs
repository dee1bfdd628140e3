//! Extends a copy of a node's audit log until it has an index, and then evicts, hands over and expires entries. After
//! each change, the store's queries must return what a scan of the whole table does.

use anyhow::{Context, Result, ensure};
use rusqlite::Connection;
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::Identity;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::{self, AuditEntry};
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_server::runtime::ports::{
    AuditEntryKind, AuditLog, AuditPosition, AuditSearch, OriginFilter, SearchableEntry, Storage,
};
use symbolon_server::storage::store::DurableStep;

use super::directory::DATABASE;
use super::{SqliteDisk, WriteGroup, WriteKind};
use crate::plan::KeyedRng;

/// Entries of this size fill a block of the index with a few dozen rows, which keeps the trial quick.
const PADDING_BYTES: usize = 6 << 10;
const ADDED_ENTRIES: u64 = 240;
/// The added entries are a second apart, and the same names recur within this many of them.
const ENTRIES_PER_NAME: u64 = 30;
const FIRST_ENTRY_MS: u64 = 1_000_000;
/// The number of unreplicated entries of each kind that the eviction keeps.
const KEPT_ENTRIES: usize = 25;
const SEARCH_KINDS: u64 = 8;
const PEER: &str = "peer";

#[derive(Clone, PartialEq, Eq)]
struct StoredEntry {
    id: i64,
    at_ms: i64,
    line: Vec<u8>,
}

impl StoredEntry {
    fn parse(&self) -> SearchableEntry<'_> {
        SearchableEntry::parse(&self.line)
    }

    fn key(&self) -> Option<AuditKey> {
        AuditKey::from_encoded(self.at_ms, &self.line)
    }
}

impl SqliteDisk {
    pub(super) fn try_audit_maintenance(&mut self, node: &Identity) -> Result<()> {
        let rng = self.next_rng();
        let notes = Vec::from_iter((0..ADDED_ENTRIES).map(|number| generate_entry(number, rng.at(number))));
        self.open()??;
        self.write(&WriteGroup { batches: Vec::new(), notes, kind: WriteKind::Closing })?;
        // A start indexes the entries that are not yet summarized.
        self.open()??;
        self.kill()?;

        let entries = self.check_queries().context("after new entries")?;
        self.evict(&entries)?;
        let entries = self.check_queries().context("after an eviction")?;
        self.expire(&entries)?;
        let entries = self.read_audit_log()?;
        self.hand_over(&entries, node)?;
        self.check_queries().context("after an expiry and a handover").map(drop)
    }

    fn read_audit_log(&self) -> Result<Vec<StoredEntry>> {
        let connection = Connection::open(self.directory.path(DATABASE))?;
        let mut select = connection.prepare("SELECT id, at_ms, line FROM audit ORDER BY id")?;
        let rows =
            select.query_map([], |row| Ok(StoredEntry { id: row.get(0)?, at_ms: row.get(1)?, line: row.get(2)? }));
        Ok(rows?.collect::<Result<_, _>>()?)
    }

    fn audit_log(&self) -> Result<Box<dyn AuditLog>> {
        self.storage().with_fault_points(self.fault_points()).audit_log()?.context("the store has no audit log")
    }

    fn evict(&mut self, before: &[StoredEntry]) -> Result<()> {
        let (database, _) = self.storage().open_database(|_| ())?;
        while database.maintain_audit_log(KEPT_ENTRIES as i64)? {}
        let after = self.read_audit_log()?;
        ensure!(after.len() < before.len(), "no entry is evicted beyond the limit");

        use AuditEntryKind::{Change, Receipt, Replicated, Routine};
        for kind in [Routine, Change, Receipt, Replicated] {
            let [before, after] =
                [before, &after].map(|log| Vec::from_iter(log.iter().filter(|it| it.parse().kind() == kind)));
            let required = if kind == Replicated { before.len() } else { before.len().min(KEPT_ENTRIES) };
            ensure!(after.len() >= required, "the eviction deletes entries that are within the limit");
            ensure!(before.ends_with(&after), "the eviction deletes other entries than the oldest");
        }
        Ok(())
    }

    fn expire(&mut self, before: &[StoredEntry]) -> Result<()> {
        let keys = Vec::from_iter(before.iter().filter_map(StoredEntry::key));
        let cutoff_ms = keys.get(self.next_rng().below(keys.len() as u64) as usize).map_or(0, |key| key.0);
        let oldest_ms = keys.iter().map(|key| key.0).min();
        ensure!(self.audit_log()?.expiry_clock_ms()? == oldest_ms, "the expiry clock starts at another entry");

        let steps = [DurableStep::ExpireAudit, DurableStep::SetExpiryClock];
        self.run_command(&steps, self.contents.clone(), |disk| {
            let log = disk.audit_log()?;
            while log.delete_before(cutoff_ms)? > 0 {}
            Ok(log.set_expiry_clock(cutoff_ms + 1)?)
        })?;

        let last_id = self.contents.audit.last_id;
        let kept = before.iter().filter(|it| it.id == last_id || it.key().is_none_or(|key| key.0 >= cutoff_ms));
        let after = self.read_audit_log()?;
        ensure!(kept.eq(&after), "the expiry does not delete exactly the old replicated entries");
        ensure!(self.audit_log()?.expiry_clock_ms()? == Some(cutoff_ms + 1), "the expiry clock is not stored");

        let expired_until_ms = (after.len() < before.len()).then_some(cutoff_ms);
        ensure!(self.storage().audit_extent()?.expired_until_ms == expired_until_ms, "the expiry is not recorded");
        Ok(())
    }

    fn hand_over(&mut self, before: &[StoredEntry], node: &Identity) -> Result<()> {
        self.run_command(&[DurableStep::HandOverAudit], self.contents.clone(), |disk| {
            let log = disk.audit_log()?;
            let mut row = 0;
            while let Some(last) = log.replicate_own(row, node)? {
                row = last;
            }
            Ok(())
        })?;

        let after = self.read_audit_log()?;
        ensure!(after.len() == before.len(), "the handover changes the number of entries");
        for (old, new) in before.iter().zip(&after) {
            let parsed = old.parse();
            if parsed.node.is_some() || parsed.entry_id.is_some() {
                ensure!(old == new, "the handover changes an entry that is replicated or not the node's own");
                continue;
            }

            let handed_over: AuditEntry = serde_json::from_slice(&new.line)?;
            let is_replicated = handed_over.entry_id.is_some() && handed_over.origin == Some(node.node.to_string());
            ensure!(is_replicated, "the handover skips one of the node's entries");
            let content = AuditEntry { entry_id: None, origin: None, origin_name: None, ..handed_over };
            ensure!(content == serde_json::from_slice::<AuditEntry>(&old.line)?, "the handover changes an entry");
        }
        Ok(())
    }

    /// Compares the queries of searches and of the repair with a scan, and returns the entries.
    fn check_queries(&mut self) -> Result<Vec<StoredEntry>> {
        let entries = self.read_audit_log()?;
        let parsed = Vec::from_iter(entries.iter().map(StoredEntry::parse));
        let rng = self.next_rng();

        for kind in 0..SEARCH_KINDS {
            let search = generate_search(kind, rng.at(kind));
            let found = self.storage().past(&search)?.into_iter().map(|(id, ..)| id);
            ensure!(found.eq(scan(&entries, &parsed, &search)), "a search differs from a scan: {search:?}");
        }
        check_repair_queries(&*self.audit_log()?, &entries, rng.at(SEARCH_KINDS))?;
        drop(parsed);
        Ok(entries)
    }
}

fn check_repair_queries(log: &dyn AuditLog, entries: &[StoredEntry], rng: KeyedRng) -> Result<()> {
    let mut keys = Vec::from_iter(entries.iter().filter_map(|entry| Some((entry.key()?, entry))));
    keys.sort_by_key(|(key, _)| *key);
    let all = log.keys(AuditKey::default(), AuditKey::MAX, keys.len() + 1)?;
    ensure!(all.iter().eq(keys.iter().map(|(key, _)| key)), "the repair would compare other keys than are stored");

    let start = rng.at(0).below(keys.len() as u64) as usize;
    if let Some([(after, entry), (first, _), (last, _)]) = keys.get(start..start + 3) {
        ensure!(log.keys(*after, *last, 3)? == [*first, *last], "a range of keys has the wrong bounds");
        ensure!(log.entry(*after)?.as_ref() == Some(&entry.line), "the repair would send another entry");

        let later = keys.iter().filter(|(_, other)| other.id > entry.id).map(|(key, _)| key.0).min();
        let last_id = entries.last().map_or(0, |last| last.id);
        ensure!(log.added_after(entry.id)? == (last_id, later), "the repair would miss entries that were added");
    }
    Ok(())
}

/// The IDs that a search must return, by the documentation of [`AuditSearch`].
fn scan(entries: &[StoredEntry], parsed: &[SearchableEntry<'_>], search: &AuditSearch) -> Vec<i64> {
    let is_covered = |index: usize| {
        let receipt = &parsed[index];
        // A receipt that only counts further changes belongs to the latest one among the hundred rows before it.
        let mut earlier = parsed[..=index].iter().rev().take(101).filter(|other| other.node == receipt.node);
        let written_ms = earlier.find_map(|other| other.written_ms);
        let mut others = entries.iter().zip(parsed).filter(|(_, other)| other.entry_id.is_some());
        receipt.kind() == AuditEntryKind::Receipt
            && others.any(|(stored, other)| Some(stored.at_ms) == written_ms && other.origin == receipt.node)
    };

    let hides_covered = matches!(search.authors, OriginFilter::Others(_));
    let mut found = Vec::new();
    for (index, (entry, line)) in entries.iter().zip(parsed).enumerate() {
        let is_match = search.before.is_none_or(|id| entry.id < id) && line.matches(entry.at_ms, search);
        if is_match && !(hides_covered && is_covered(index)) {
            let position = match search.by_time {
                true => AuditPosition::new(line.time_ms(entry.at_ms, search), line.entry_id.as_deref(), entry.id),
                false => AuditPosition::new(0, None, entry.id),
            };
            found.push((position, entry.id));
        }
    }

    found.sort();
    found.into_iter().rev().take(search.limit).map(|(_, id)| id).collect()
}

fn entry_time_ms(number: u64) -> u64 {
    FIRST_ENTRY_MS + 1000 * number
}

fn user_name(number: u64) -> String {
    format!("member{}", number / ENTRIES_PER_NAME)
}

fn generate_entry(number: u64, rng: KeyedRng) -> Row {
    let user = user_name(number);
    let mut entry = AuditEntry {
        actor: format!("user {user}"),
        action: "edit_user".into(),
        subject: user.clone(),
        request_id: Some(format!("{number:016x}")),
        details: [("padding".to_owned(), "-".repeat(PADDING_BYTES).into())].into_iter().collect(),
        ..AuditEntry::default()
    };

    // Entries of peers arrive late, so the rows are not in the order of time.
    let mut at_ms = entry_time_ms(number);
    let earlier_ms = entry_time_ms(number.saturating_sub(rng.at(0).below(ENTRIES_PER_NAME)));
    match rng.at(1).below(20) {
        0..=5 => entry.action = "login".into(),
        6 => entry.refused = Some("wrong password".into()),
        7 => entry.action = "lose_database".into(),
        8..=10 => entry.entries = vec![format!("users/{user}")],
        11..=14 => {
            entry.node = Some(PEER.into());
            entry.written_ms = rng.at(2).permille(800).then_some(earlier_ms);
        }
        _ => {
            at_ms = earlier_ms;
            entry.entry_id = Some(format!("{number:032x}"));
            entry.origin = Some(PEER.into());
            entry.node = Some(PEER.into());
            entry.written_ms = Some(earlier_ms);
        }
    }
    Row { table: Table::Audit, key: audit::key(Wall(at_ms), 0), value: Some(entry.to_bytes()) }
}

fn generate_search(kind: u64, rng: KeyedRng) -> AuditSearch {
    let number = rng.at(0).below(ADDED_ENTRIES);
    let user = user_name(number);
    let at_ms = entry_time_ms(number) as i64;
    let search = AuditSearch {
        limit: [3, 20, 1000][rng.at(1).below(3) as usize],
        by_time: rng.at(2).permille(500),
        since_ms: if rng.at(3).permille(300) { at_ms - 40_000 } else { 0 },
        until_ms: rng.at(4).permille(300).then_some(at_ms),
        before: rng.at(5).permille(200).then(|| rng.at(6).between(1, 2 * ADDED_ENTRIES) as i64),
        ..AuditSearch::default()
    };

    match kind {
        0 => AuditSearch { actor: Some(format!("user {user}")), ..search },
        1 => AuditSearch { subject: Some(user[rng.at(7).below(6) as usize..].to_owned()), ..search },
        2 => AuditSearch { subject: Some(format!("{number:016x}")), ..search },
        3 => AuditSearch { users: vec![user], failures: rng.at(7).permille(500), ..search },
        4 => AuditSearch { failures: true, ..search },
        5 => AuditSearch { markers: true, ..search },
        6 => AuditSearch { authors: OriginFilter::This, replicated: rng.at(7).permille(500), ..search },
        _ => AuditSearch { authors: OriginFilter::Others(Vec::new()), until_ms: Some(at_ms), ..search },
    }
}
