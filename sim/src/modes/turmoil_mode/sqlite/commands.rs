//! What an operator does to a node's files: backups and restores through the production code, and plain copies.

use std::fs;

use anyhow::{Context, Result, ensure};
use symbolon_core::replica::StoreVerifier;
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::row::{self, MetaRow};
use symbolon_server::storage::store::{self, DurableStep, FaultPoint, LockedDatabase};

use super::SqliteDisk;
use super::contents::{AllowedStates, Condition, Contents, SideFiles, meta_key};
use super::directory::{DATABASE, Directory, IMPORTS_FILE, Image, PEERS_FILE, POSITION_FILE};
use super::hook::Operation;
use crate::plan::action::{StoreFault, StoreFaultEffect};

/// The name under which a restore stages the copy.
const STAGED_DATABASE: &str = "staged.db";
const RESTORE_STEPS: [DurableStep; 4] =
    [DurableStep::MarkBackup, DurableStep::KeepReplaced, DurableStep::InstallBackup, DurableStep::SyncBackup];

/// A copy of a node's files.
#[derive(Clone, Default)]
pub(in crate::modes::turmoil_mode) struct Backup {
    pub(super) image: Image,
    pub(super) contents: Contents,
}

/// The latest replacement of the database, which the same step may still turn into a rollback or a restore.
pub(super) struct Replacement {
    former: Backup,
    backup: Backup,
    is_new_machine: bool,
}

impl SqliteDisk {
    /// Runs a command that takes the files to the state `after`. The first attempt fails at a point of one of its
    /// `steps`: the planned one, or else a random one. The operator then repeats the command.
    pub(super) fn run_command<T>(
        &mut self,
        steps: &[DurableStep],
        after: Contents,
        command: impl Fn(&SqliteDisk) -> Result<T>,
    ) -> Result<T> {
        let rng = self.next_rng();
        let points = Vec::from_iter(FaultPoint::all().filter(|point| steps.contains(&point.step())));
        let mut planned = self.hook.state().armed.take();
        let named = planned.take_if(|fault| points.contains(&fault.point)).map(|fault| fault.point);
        let point = named.unwrap_or(points[rng.below(points.len() as u64) as usize]);
        self.arm(Some(StoreFault { point, effect: StoreFaultEffect::Error }));

        let states = [self.contents.clone(), after];
        let result = loop {
            let (result, mut log) = self.hook.observe(Operation::Command, || command(self));
            if self.settle(&mut log, &states, &[])?.is_none() {
                break result?;
            }
            ensure!(result.is_err(), "a command ignores an error at `{point}`");
        };

        self.arm(planned);
        let allowed = AllowedStates { states: &states, first: 1, first_of_side_files: 1 };
        self.contents = allowed.identify(&self.directory.capture()?).context("after the command")?.1;
        Ok(result)
    }

    pub(in crate::modes::turmoil_mode) fn back_up(&mut self, name: &str, verifier: &StoreVerifier) -> Result<()> {
        let backup = self.snapshot(verifier)?;
        self.backups.insert(name.to_owned(), backup);
        Ok(())
    }

    /// Copies the database as `symbolon backup` does, with the peers file and the import record.
    pub(in crate::modes::turmoil_mode) fn snapshot(&mut self, verifier: &StoreVerifier) -> Result<Backup> {
        let mut contents = self.contents.clone();
        let target = Directory::new();
        if contents.condition == Condition::Written {
            self.run_command(&[DurableStep::Snapshot], contents.clone(), |disk| {
                let source = disk.directory.path(DATABASE);
                Ok(store::copy_database(&source, &target.path(DATABASE), verifier, &disk.fault_points())?)
            })?;
        } else {
            // A plan's backup always succeeds, so a missing or damaged database is rebuilt from the model.
            target
                .storage()
                .open_database(|_| ())?
                .0
                .commit(&Vec::from_iter(testkit::disk_rows(&contents.tables)))?;
            contents.audit = Default::default();
        }

        let mut image = self.directory.capture()?;
        image.0.retain(|name, _| [PEERS_FILE, IMPORTS_FILE].contains(&name.as_str()));
        image.replace_database(target.capture()?.database());
        contents.side.position = None;
        contents.condition = Condition::Unwritten;

        let allowed = AllowedStates { states: &[contents], first: 0, first_of_side_files: 0 };
        let (_, contents) = allowed.identify(&image).context("in the backup")?;
        Ok(Backup { image, contents })
    }

    /// Replaces all files, as on a clone of another machine.
    pub(in crate::modes::turmoil_mode) fn install_backup(&mut self, backup: Backup) -> Result<()> {
        self.install(&backup.image, backup.contents)
    }

    /// Replaces the database by a plain copy of a backup, or deletes it. The position file is lost too, except in half
    /// of the deletions.
    pub(in crate::modes::turmoil_mode) fn replace_database(&mut self, name: Option<&str>) -> Result<()> {
        let backup = name.and_then(|name| self.backups.get(name)).cloned().unwrap_or_default();
        let former = Backup { image: self.directory.capture()?, contents: self.contents.clone() };

        let mut image = former.image.clone();
        image.replace_database(backup.image.database());
        let mut contents = Contents { side: former.contents.side.clone(), ..backup.contents.clone() };
        if name.is_some() || self.next_rng().permille(500) {
            image.0.remove(POSITION_FILE);
            contents.side.position = None;
        }

        self.replacement = Some(Replacement { former, backup, is_new_machine: false });
        self.install(&image, contents)
    }

    /// Puts back the position file from before the replacement. Returns true if it is ahead of the database.
    pub(in crate::modes::turmoil_mode) fn keep_position_file(&mut self) -> Result<bool> {
        let Replacement { former, .. } = self.replacement.as_ref().context("no database was replaced")?;
        if let Some(content) = former.image.0.get(POSITION_FILE) {
            self.directory.write(POSITION_FILE, content)?;
        }

        self.contents.side.position = former.contents.side.position;
        Ok(self.contents.side.position > self.contents.position())
    }

    /// Makes the next restore start from the backup's other files, without a database.
    pub(in crate::modes::turmoil_mode) fn move_to_new_machine(&mut self) {
        let Some(replacement) = &mut self.replacement else { return };
        let mut image = replacement.backup.image.clone();
        image.replace_database(None);

        replacement.former = Backup { image, contents: replacement.backup.contents.after_loss() };
        replacement.is_new_machine = true;
    }

    /// Repeats the latest replacement as `symbolon restore` does.
    pub(in crate::modes::turmoil_mode) fn restore_replacement(&mut self, verifier: &StoreVerifier) -> Result<()> {
        let Replacement { former, backup, is_new_machine } =
            self.replacement.take().context("no database was replaced")?;
        self.install(&former.image, former.contents)?;
        self.restore(&backup, is_new_machine, verifier)
    }

    pub(super) fn restore(&mut self, backup: &Backup, is_new_machine: bool, verifier: &StoreVerifier) -> Result<()> {
        // A list of members from a backup stays unverified until a peer confirms it, even across another restore.
        let was_unverified = self.contents.meta().is_some_and(|meta| meta.has_restored_members);
        let is_current = !is_new_machine && !(was_unverified && self.contents.condition == Condition::Damaged);

        // The time of the last change stands for the time of the backup.
        let mut after = Contents { side: self.contents.side.clone(), ..backup.contents.clone() };
        let created_at = after.meta().unwrap_or_default().clock.wall();
        if let Some(meta) = after.meta() {
            let has_restored_members = meta.has_restored_members || was_unverified || is_new_machine;
            let marked = MetaRow { put_back: Some(created_at), has_restored_members, ..meta };
            after.tables.insert(meta_key(), row::encode_meta(&marked));
        }

        let path = self.directory.path(DATABASE);
        let staged = self.directory.path(STAGED_DATABASE);
        self.run_command(&RESTORE_STEPS, after, |disk| {
            disk.directory.write(STAGED_DATABASE, backup.image.database().unwrap_or_default())?;
            store::verify_copy(&staged, verifier)?;

            let stopped = LockedDatabase::acquire(&path)?.with_fault_points(disk.fault_points());
            stopped.mark_members_unverified(&staged, is_current)?;
            Ok(stopped.restore(&staged, created_at)?)
        })?;

        if let Some(owner) = LockedDatabase::acquire(&path)?.owner() {
            ensure!(store::is_unconfirmed(&path, owner)?, "a restored database is not marked as unconfirmed");
        }
        Ok(())
    }

    /// Adds peers to the peers file of a stopped node, as `symbolon join` does.
    pub(in crate::modes::turmoil_mode) fn add_pins(&mut self, pins: Disk) -> Result<()> {
        let peers = self.contents.side.peers.get_or_insert_default();
        peers.extend(pins);
        let rows = peers.iter().map(|((_, key), value)| (key.clone(), value.clone()));
        store::write_peers(&self.directory.path(PEERS_FILE), rows)?;
        self.hook.state().syncs.assume_durable();

        if self.contents.condition == Condition::Written {
            self.contents.condition = Condition::Unwritten;
        }
        ensure!(SideFiles::read(&self.directory)? == self.contents.side, "the peers file lacks a pin that was added");
        Ok(())
    }

    /// Deletes the peers file when the node starts next. If the database is lost or damaged by then, the manual requires
    /// an operator to put the file back, so it stays.
    pub(in crate::modes::turmoil_mode) fn lose_peers_file(&mut self) {
        self.loses_peers_file = true;
    }

    pub(super) fn apply_loss_of_peers_file(&mut self) -> Result<()> {
        let is_lost = std::mem::take(&mut self.loses_peers_file) && self.contents.condition == Condition::Written;
        if is_lost && self.contents.side.peers.take().is_some() {
            fs::remove_file(self.directory.path(PEERS_FILE))?;
            self.hook.state().syncs.assume_durable();
        }
        Ok(())
    }
}
