//! Tries out, on a copy of a node's final files, what takes too long or is too disruptive for a step: a rollback by a
//! single write, an upgrade, a restore, files that the store must refuse, a full queue, random writes, and a large
//! audit log.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use rusqlite::Connection;
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::{Effect, Event, IdentityKeys, Replica, StoreCheck, StoreVerifier, Table};
use symbolon_core::state::View;
use symbolon_core::testkit;
use symbolon_core::time::Now;
use symbolon_core::wire::position::WritePosition;
use symbolon_server::runtime::ports::{Storage, StoreError};
use symbolon_server::storage::store::{
    self, DurableStep, EarlierVersion, LockedDatabase, STORE_VERSION, SqliteStorage,
};

use super::SqliteDisk;
use super::contents::Condition;
use super::directory::{DATABASE, IMPORTS_FILE, PEERS_FILE};
use super::queue_trial::try_full_queue;

/// After an error in a later step, the second attempt would find nothing to convert, and so skip the last fault points.
const CONVERSION_STEPS: [DurableStep; 2] = [DurableStep::Convert, DurableStep::KeepOriginal];

/// What is needed to boot a copy of a running node.
pub(in crate::modes::turmoil_mode) struct RunningReplica {
    pub view: Arc<View>,
    pub keys: IdentityKeys,
    pub crypto: Crypto,
    pub now: Now,
}

impl RunningReplica {
    fn verifier(&self) -> StoreVerifier {
        StoreVerifier::new(self.crypto.clone(), self.keys.clone())
    }

    /// Boots a replica from this store, without writing to it. Returns true if it distrusts the database.
    fn boots_unconfirmed(&self, storage: &SqliteStorage) -> Result<bool> {
        let (_, recovered) = storage.open_database(|_| ())?;
        let config = self.view.config.clone();
        let (mut replica, effects) =
            Replica::boot(config, self.crypto.clone(), self.keys.clone(), recovered, [0; 32], self.now)?;

        for effect in effects {
            if let Effect::Write { id, .. } = effect {
                drop(replica.handle(self.now, Event::Written(id)));
            }
        }
        Ok(replica.view().is_recovering())
    }
}

impl SqliteDisk {
    /// Runs the trial with this number, of which any seven consecutive ones include every kind.
    pub(in crate::modes::turmoil_mode) fn run_trial(&mut self, number: u64, node: &RunningReplica) -> Result<()> {
        if self.contents.condition != Condition::Written || !node.view.readiness.is_ready() {
            return Ok(());
        }
        let mut copy = SqliteDisk::new(self.next_rng(), self.tally.clone());
        copy.install(&self.directory.capture()?, self.contents.clone())?;
        // The first start brings the peers file up to date, if an injected error has left it behind.
        copy.open()??;
        copy.kill()?;

        match number % 7 {
            0 => copy.try_audit_maintenance(&node.view.identity).context("in a copy of the audit log"),
            1 => copy.try_rollback(node).context("in a trial of a rollback"),
            2 => copy.try_conversion(EarlierVersion::One).context("in a trial of an upgrade"),
            3 => copy.try_conversion(EarlierVersion::Two).context("in a trial of an upgrade"),
            4 => copy.try_restores(node).context("in a trial of a restore"),
            5 => {
                copy.try_refusals(node).context("in a trial of unusable files")?;
                try_full_queue(self.next_rng()).context("in a trial of a full queue")
            }
            _ => copy.try_random_writes().context("in a trial of random writes"),
        }
    }

    /// Both the position file and a backup must reveal the loss of a single write.
    fn try_rollback(&mut self, node: &RunningReplica) -> Result<()> {
        let path = self.directory.path(DATABASE);
        let position = self.contents.position().context("the database has no position")?;
        let next = WritePosition { sequence: position.sequence + 1, ..position };
        ensure!(store::copy_position(&path) == Some(position), "a backup would record another position");

        let intact = self.storage();
        ensure!(!node.boots_unconfirmed(&intact)?, "a crash makes the database unconfirmed");
        ensure!(intact.uncompared_position() == Some(position), "later backups would not be compared with the start");
        let behind_backup = self.storage().with_backup_position(Some(next));
        ensure!(node.boots_unconfirmed(&behind_backup)?, "the node trusts a database that is behind its backup");

        let mut after = self.contents.clone();
        after.side.position = Some(next);
        self.run_command(&[DurableStep::MarkRolledBack], after, |disk| {
            let stopped = LockedDatabase::acquire(&path)?.with_fault_points(disk.fault_points());
            Ok(stopped.mark_rolled_back(&disk.directory.path(PEERS_FILE))?)
        })?;

        // An older backup must not hide the evidence.
        let behind_file = self.storage().with_backup_position(Some(position));
        ensure!(node.boots_unconfirmed(&behind_file)?, "the node trusts a database that is behind its position file");
        Ok(())
    }

    /// Rewrites the database in the format of an earlier release, and converts it back.
    fn try_conversion(&mut self, version: EarlierVersion) -> Result<()> {
        let path = self.directory.path(DATABASE);
        // Version 1 had no encrypted cells, which a check without keys rejects.
        let mut check = StoreCheck::default();
        let is_unencrypted = testkit::disk_rows(&self.contents.tables).all(|row| check.check_row(row).is_ok());
        let version = if is_unencrypted { version } else { EarlierVersion::Two };

        let connection = Connection::open(&path)?;
        connection.pragma_update(None, "user_version", 1)?;
        if version == EarlierVersion::One {
            self.downgrade_rows(&connection)?;
        }
        drop(connection);
        ensure!(EarlierVersion::of_file(&path) == Some(version), "the store version is not recognized");

        self.run_command(&CONVERSION_STEPS, self.contents.clone(), |disk| {
            Ok(disk.storage().with_fault_points(disk.fault_points()).open_database(|_| ()).map(drop)?)
        })?;
        ensure!(EarlierVersion::of_file(&path).is_none(), "the database was not converted");
        let original = path.with_added_extension(version.suffix());
        ensure!(EarlierVersion::of_file(&original) == Some(version), "the original database was not kept");
        Ok(())
    }

    /// Most rows of version 1 differ only in their second byte. Its expiring entries had another format.
    fn downgrade_rows(&mut self, connection: &Connection) -> Result<()> {
        self.contents.tables.retain(|(table, _), _| *table != Table::Expiring);
        let transaction = connection.unchecked_transaction()?;
        transaction.execute("DELETE FROM expiring", [])?;

        for ((table, key), value) in self.contents.tables.iter().filter(|((table, _), _)| *table != Table::Secrets) {
            let value = [&value[..1], &[1], &value[2..]].concat();
            let update = format!("UPDATE {} SET value = ?2 WHERE key = ?1", table.name());
            transaction.prepare_cached(&update)?.execute((key, value))?;
        }
        Ok(transaction.commit()?)
    }

    /// Restores over a write-ahead log whose database is lost, and then over the result of that restore.
    fn try_restores(&mut self, node: &RunningReplica) -> Result<()> {
        let mut image = self.directory.capture()?;
        let backup = self.snapshot(&node.verifier())?;
        image.0.remove(DATABASE);
        self.install(&image, self.contents.after_loss())?;

        self.restore(&backup, true, &node.verifier())?;
        self.restore(&backup, false, &node.verifier())?;
        self.try_restore_over_unreadable_database(backup.image.database().context("the backup is empty")?, node)
    }

    /// SQLite cannot checkpoint such a database, so its write-ahead log must move aside with it.
    fn try_restore_over_unreadable_database(&self, backup: &[u8], node: &RunningReplica) -> Result<()> {
        let unreadable = [b'x'; 200];
        let log = format!("{DATABASE}-wal");
        self.directory.write(DATABASE, &unreadable)?;
        self.directory.write(&log, &unreadable)?;
        self.directory.write("copy", backup)?;

        let path = self.directory.path(DATABASE);
        let kept = LockedDatabase::acquire(&path)?.restore(&self.directory.path("copy"), node.now.wall)?;
        ensure!(
            kept.map(fs::read).transpose()?.is_some_and(|it| it == unreadable),
            "the former database is not kept"
        );
        ensure!(!self.directory.path(&log).exists(), "the restored database has the former write-ahead log");
        ensure!(store::is_unconfirmed(&path, node.keys.node())?, "the restored database is not marked");
        Ok(())
    }

    /// The store must refuse these files, and must not mistake any but a damaged database for one that it may replace.
    fn try_refusals(&mut self, node: &RunningReplica) -> Result<()> {
        let path = self.directory.path(DATABASE);
        let recorded = store::recorded_node(&self.directory.path(IMPORTS_FILE));
        ensure!(recorded.is_none_or(|recorded| recorded == node.keys.node()), "the import record names another node");
        let has_peers = store::has_peers(&self.directory.path(PEERS_FILE));
        ensure!(has_peers != node.view.pinned.is_empty(), "the peers file does not show whether the node has peers");
        ensure!(!store::is_unconfirmed(&path, node.keys.node())?, "a backup of a ready node would be unconfirmed");

        let lock = LockedDatabase::acquire(&path)?;
        ensure!(lock.owner() == Some(node.keys.node()), "a restore would not recognize the database's node");
        ensure!(matches!(self.refusal("is locked")?, StoreError::Locked(_)), "the lock is not reported");
        drop(lock);

        let intact = self.directory.capture()?;
        for name in [PEERS_FILE, IMPORTS_FILE, DATABASE] {
            self.directory.write(name, &[b'x'; 200])?;
            ensure!(!self.refusal("has a foreign file")?.is_corrupt(), "a foreign {name} would be moved aside");
            self.directory.install(&intact)?;
        }

        fs::set_permissions(&path, fs::Permissions::from_mode(0o644))?;
        ensure!(matches!(self.refusal("is public")?, StoreError::Mode { .. }), "the file's mode is not reported");

        // This byte of the header is SQLite's write version.
        let mut database = intact.database().context("the database is missing")?.to_vec();
        database[18] = 3;
        self.directory.install(&intact)?;
        self.directory.write(DATABASE, &database)?;
        ensure!(self.refusal("has a damaged header")?.is_corrupt(), "a damaged header is not recognized");

        let changes = [
            (format!("PRAGMA user_version = {}", STORE_VERSION + 1), false),
            ("PRAGMA user_version = 0".to_owned(), true),
            ("DELETE FROM meta".to_owned(), true),
            ("DROP TABLE marks".to_owned(), true),
            ("DELETE FROM secrets".to_owned(), true),
            ("INSERT INTO pinned VALUES (X'00', X'00')".to_owned(), true),
            ("UPDATE records SET value = unhex('8203' || substr(hex(value), 5))".to_owned(), true),
        ];
        for (change, is_damage) in changes {
            self.directory.install(&intact)?;
            Connection::open(&path)?.execute_batch(&change)?;
            ensure!(self.refusal(&change)?.is_corrupt() == is_damage, "the store misjudges `{change}`");
            let is_copied = store::verify_copy(&path, &node.verifier()).is_ok();
            ensure!(!is_copied || change.ends_with("version = 0"), "a backup passes its check after `{change}`");
        }
        Ok(())
    }

    fn refusal(&self, condition: &str) -> Result<StoreError> {
        let reports = tokio::sync::mpsc::unbounded_channel().0;
        self.storage().open(reports).err().ok_or_else(|| anyhow!("the store opens an unusable database: {condition}"))
    }
}
