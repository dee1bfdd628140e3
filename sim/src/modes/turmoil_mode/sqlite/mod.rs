//! Runs the production store on real files, without its threads. The simulated disk decides when each operation
//! happens. This module injects faults at the store's fault points, and compares the files with a model after every
//! operation. An error that it returns is a violation of the invariant `storage`.

mod audit_trial;
mod commands;
mod contents;
mod damage;
mod directory;
mod hook;
mod queue_trial;
mod syncs;
mod trials;
mod write;
mod write_trial;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Error, Result, anyhow, bail, ensure};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};
use symbolon_core::replica::{RecoveredRows, StoreVerifier, Table, WriteId};
use symbolon_core::testkit::Disk;
use symbolon_server::runtime::ports::{Storage, Store, StoreError, StoreReport};
use symbolon_server::storage::store::{Database, DurableStep, FaultPoints, OpenStore, SqliteStorage, WriteLoop};
use tokio::sync::mpsc;

use self::commands::{Backup, Replacement};
use self::contents::{AllowedStates, Condition, Contents, SideFiles, add_loaded_row, differing_table};
use self::directory::{DATABASE, Directory, Image, POSITION_FILE};
use self::hook::{Hook, Operation, OperationLog, Sample};
pub(super) use self::trials::RunningReplica;
pub(super) use self::write::{WriteGroup, WriteKind, WriteResult};
use crate::coverage::NamedCounters;
use crate::plan::KeyedRng;
use crate::plan::action::StoreFault;

/// The value of SQLite's `synchronous` from which it syncs every commit in WAL mode.
const SYNCHRONOUS_FULL: u32 = 2;
/// A short write-ahead log makes copies of the files cheap, and checkpoints frequent.
const CHECKPOINT_PAGES: u32 = 100;

pub(super) struct SqliteDisk {
    /// Declared first, so that it is closed before the directory is deleted.
    open: Option<OpenDatabase>,
    directory: Directory,
    hook: Arc<Hook>,
    contents: Contents,
    backups: BTreeMap<String, Backup>,
    replacement: Option<Replacement>,
    /// Whether the next start finds no peers file.
    loses_peers_file: bool,
    /// The injected fault that has ended the process, until the process is killed.
    pub fatal_fault: Option<StoreFault>,
    rng: KeyedRng,
    draws: u64,
    tally: NamedCounters,
}

struct OpenDatabase {
    /// Sees only what is committed. It closes first, so that the store's connection decides about the last checkpoint.
    reader: Connection,
    store: Box<OpenStore>,
    write_loop: WriteLoop,
    /// A table that was loaded with damaged rows. The replica may still reject them, but must not run on them.
    wrong_table: Option<Table>,
    scrubs: u64,
    damage: OpenDamage,
}

/// Damage that was injected while the database was open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OpenDamage {
    None,
    Injected,
    Reported,
}

impl SqliteDisk {
    pub(super) fn new(rng: KeyedRng, tally: NamedCounters) -> SqliteDisk {
        let directory = Directory::new();
        SqliteDisk {
            open: None,
            hook: Arc::new(Hook::new(directory.root(), rng.at(0), tally.clone())),
            directory,
            contents: Contents::default(),
            backups: BTreeMap::new(),
            replacement: None,
            loses_peers_file: false,
            fatal_fault: None,
            rng: rng.at(1),
            draws: 0,
            tally,
        }
    }

    /// The store without fault points, for reading the audit log.
    pub(super) fn storage(&self) -> SqliteStorage {
        self.directory.storage()
    }

    /// The rows that the node must load when it starts.
    pub(super) fn loaded_rows(&self) -> Disk {
        self.contents.loaded_rows()
    }

    pub(super) fn progress(&self) -> u64 {
        self.open.as_ref().map_or(0, |open| open.store.progress())
    }

    /// Replaces or cancels the fault that waits for its point.
    /// Returns the fault that was still waiting.
    pub(super) fn arm(&self, fault: Option<StoreFault>) -> Option<StoreFault> {
        std::mem::replace(&mut self.hook.state().armed, fault)
    }

    fn fault_points(&self) -> FaultPoints {
        FaultPoints::new(self.hook.clone())
    }

    fn next_rng(&mut self) -> KeyedRng {
        self.draws += 1;
        self.rng.at(self.draws)
    }

    /// Opens the database. The inner error is the one that the node receives.
    pub(super) fn open(&mut self) -> Result<Result<RecoveredRows, StoreError>> {
        self.open = None;
        self.replacement = None;
        self.apply_loss_of_peers_file()?;

        let storage = self.storage().with_fault_points(self.fault_points());
        let states = [self.contents.clone(), self.contents.after_opening()];
        let mut loaded = Disk::new();
        let (opened, mut log) = self.hook.observe(Operation::Opening, || -> Result<_, StoreError> {
            let (database, recovered) = storage.open_database(|row| add_loaded_row(&mut loaded, row))?;
            Ok((self.start_store(database), recovered))
        });

        // A crash replaces the files, which must be closed by then.
        let opened = opened.and_then(|opened| log.crash.is_none().then_some(opened).ok_or_else(crash_error));
        let injected = log.injected;
        let is_interrupted = self.settle(&mut log, &states, &[])?.is_some();
        let is_damaged = self.contents.condition == Condition::Damaged;
        let (open, recovered) = match opened {
            _ if self.fatal_fault.is_some() => return Ok(Err(crash_error())),
            Ok((open, recovered)) => (open?, recovered),
            Err(error) if is_damaged && error.is_corrupt() => return Ok(Err(error)),
            Err(error) if injected.is_some() && !error.is_corrupt() => {
                self.fatal_fault = injected;
                return Ok(Err(error));
            }
            Err(error) => bail!("the node cannot open its database: {error}"),
        };
        if let Some(fault) = injected.filter(|fault| !is_optional(fault.point.step())) {
            bail!("the store ignores an error at `{}`", fault.point);
        }

        let wrong_table = differing_table(&loaded, &states[0].loaded_rows());
        if let Some(table) = wrong_table.filter(|_| !is_damaged) {
            bail!("the node loads rows of table {} that it did not commit", table.name());
        }
        self.verify_opened(&open, states, is_interrupted)?;
        self.open = Some(OpenDatabase { wrong_table, ..open });
        Ok(Ok(recovered))
    }

    fn start_store(&self, database: Database) -> Result<OpenDatabase> {
        // SQLite's own syncs are not modeled, so the setting that requests them is checked. They only cost time here.
        let connection = database.connection();
        let synchronous: u32 = connection.pragma_query_value(None, "synchronous", |row| row.get(0))?;
        let journal: String = connection.pragma_query_value(None, "journal_mode", |row| row.get(0))?;
        ensure!(synchronous >= SYNCHRONOUS_FULL && journal == "wal", "a commit would not survive a power loss");
        connection.pragma_update(None, "synchronous", "OFF")?;
        connection.pragma_update(None, "wal_autocheckpoint", CHECKPOINT_PAGES)?;

        let (reports, inbox) = mpsc::unbounded_channel();
        self.hook.state().inbox = Some(inbox);
        let (store, write_loop) = OpenStore::without_threads(database, reports);
        Ok(OpenDatabase {
            write_loop: write_loop.run_until_idle().context("the write loop ends without a request")?,
            reader: Connection::open_with_flags(self.directory.path(DATABASE), OpenFlags::SQLITE_OPEN_READ_ONLY)?,
            store: Box::new(store),
            wrong_table: None,
            scrubs: 0,
            damage: OpenDamage::None,
        })
    }

    fn verify_opened(&mut self, open: &OpenDatabase, states: [Contents; 2], is_interrupted: bool) -> Result<()> {
        let [before, after] = states;
        let side = SideFiles::read(&self.directory)?;
        let may_be_outdated =
            is_interrupted || (before.condition != Condition::Written && before.side.peers.is_some());
        ensure!(
            side == after.side || (may_be_outdated && side == before.side),
            "after the start, the files beside the identity do not match the database"
        );

        self.contents = Contents { side, ..after };
        self.contents.audit.verify(&open.reader)
    }

    /// Checks the samples of an operation that passes through `states`, in which batch `ids[n]` leads to state n + 1.
    /// If a fault interrupted it, adopts the state that the files are in, and returns its index.
    fn settle(&mut self, log: &mut OperationLog, states: &[Contents], ids: &[WriteId]) -> Result<Option<usize>> {
        let index_of = |acknowledged: Option<WriteId>| ids.iter().filter(|id| Some(**id) <= acknowledged).count();
        let identify = |sample: &Sample| {
            let first = index_of(sample.acknowledged);
            let allowed = AllowedStates { states, first, first_of_side_files: first };
            allowed.identify(&sample.image).with_context(|| anyhow!("after a crash at `{}`", sample.point))
        };

        log.violation.take().map_or(Ok(()), Err)?;
        let has_failed = log.injected.is_some() || log.reports.iter().any(|it| matches!(it, StoreReport::Failed(_)));
        // After an injected error, the other files may be behind a write that was acknowledged.
        for sample in log.samples.iter().filter(|sample| log.injected.is_none() || sample.acknowledged.is_none()) {
            identify(sample)?;
        }
        if !has_failed {
            if let Some(name) = self.hook.state().syncs.check_replacements()? {
                bail!("the directory is not synced after {name} is replaced, so a power loss could undo that");
            }
            return Ok(None);
        }

        if let Some(mut sample) = log.crash.take() {
            self.tear_position_file(&mut sample.image);
            let (index, contents) = identify(&sample)?;
            self.install(&sample.image, contents)?;
            self.fatal_fault = log.injected;
            return Ok(Some(index));
        }

        let allowed =
            AllowedStates { states, first: index_of(log.acknowledgements().last()), first_of_side_files: 0 };
        let (index, contents) = allowed.identify(&self.directory.capture()?).context("after an error")?;
        self.contents = contents;
        self.hook.state().syncs.assume_durable();
        Ok(Some(index))
    }

    /// The position file is never synced, so a power loss may leave only a part of it. One that reveals a rollback was
    /// written before that rollback, and is on the disk by now.
    fn tear_position_file(&mut self, image: &mut Image) {
        let rng = self.next_rng();
        let is_ahead = self.contents.side.position > self.contents.position();
        if let Some(content) = image.0.get_mut(POSITION_FILE).filter(|_| !is_ahead && rng.permille(250)) {
            content.truncate(rng.at(0).below(content.len() as u64) as usize);
        }
    }

    /// Closes the database, and replaces all files.
    fn install(&mut self, image: &Image, contents: Contents) -> Result<()> {
        self.open = None;
        self.directory.install(image)?;
        self.hook.state().syncs.assume_durable();
        self.contents = contents;
        Ok(())
    }

    /// Leaves the write-ahead log behind, as a killed process does.
    pub(super) fn kill(&mut self) -> Result<()> {
        self.fatal_fault = None;
        if let Some(open) = self.open.take() {
            open.write_loop
                .database()
                .connection()
                .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
        }
        Ok(())
    }

    /// Runs the integrity check, at doubling intervals to keep long runs cheap. Returns whether the database is sound.
    pub(super) fn scrub(&mut self, verifier: StoreVerifier) -> Result<bool> {
        let is_damaged = self.contents.condition == Condition::Damaged;
        let Some(open) = &mut self.open else { return Ok(true) };
        ensure!(
            open.damage != OpenDamage::Reported,
            "the node keeps running on a database that failed its integrity check"
        );
        open.scrubs += 1;
        if !is_damaged && !open.scrubs.is_power_of_two() {
            return Ok(true);
        }

        let ((), log) = self.hook.observe(Operation::Command, || open.store.scrub(verifier));
        let [StoreReport::Scrubbed { sound }] = log.reports[..] else { bail!("the integrity check has no result") };
        ensure!(sound || is_damaged, "an undamaged database fails its integrity check");
        ensure!(!sound || open.damage == OpenDamage::None, "the integrity check misses a damaged row");
        if !sound {
            open.damage = OpenDamage::Reported;
        }
        Ok(sound)
    }

    /// Moves a damaged database aside. Returns true if it is gone, which it may be even if the process has ended.
    pub(super) fn set_aside(&mut self) -> Result<bool> {
        ensure!(self.contents.condition == Condition::Damaged, "an undamaged database was set aside");
        self.open = None;

        let storage = self.storage().with_fault_points(self.fault_points());
        let states = [self.contents.clone(), self.contents.after_loss()];
        let (result, mut log) = self.hook.observe(Operation::Command, || storage.set_aside());
        if let Some(index) = self.settle(&mut log, &states, &[])? {
            ensure!(result.is_err(), "the store ignores an error while it sets a database aside");
            self.fatal_fault = log.injected;
            return Ok(index > 0);
        }

        result?;
        self.contents = self.contents.after_loss();
        Ok(true)
    }
}

/// Whether the manual says that the node continues if this step fails.
fn is_optional(step: DurableStep) -> bool {
    (DurableStep::WritePosition..=DurableStep::SyncImports).contains(&step) || step == DurableStep::IndexAudit
}

/// The error that unwinds a process which has crashed.
pub(super) fn crash_error() -> StoreError {
    StoreError::Io { path: DATABASE.into(), source: std::io::Error::other("the process has crashed") }
}

/// The text of a violation, which is the same in every replay.
pub(super) fn describe(violation: &Error) -> String {
    directory::without_directories(&format!("{violation:#}"))
}
