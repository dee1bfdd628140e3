//! Numbered fault points before and after each durable step of the store. The simulator injects a hook, which fails or
//! crashes the store there. A real node has no hook, so a point costs it one branch.

use std::fmt;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use rusqlite::ffi;
use symbolon_base::files::sync_parent_dir;

macro_rules! durable_steps {
    ($($(#[$doc:meta])* $step:ident $name:literal,)*) => {
        /// A change of the store's files that a crash does not undo.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum DurableStep {
            $($(#[$doc])* $step,)*
        }

        impl DurableStep {
            const ALL: &[DurableStep] = &[$(DurableStep::$step),*];

            fn name(self) -> &'static str {
                match self {
                    $(DurableStep::$step => $name,)*
                }
            }
        }
    };
}

durable_steps! {
    CreateTables "create-tables",
    UpgradeAuditTable "upgrade-audit-table",
    /// Adds the peers file's rows to the database.
    MergePins "merge-pins",
    /// Commits a group of batches and audit entries.
    Commit "commit",
    WritePosition "write-position",
    WritePeers "write-peers",
    RenamePeers "rename-peers",
    SyncPeers "sync-peers",
    WriteImports "write-imports",
    RenameImports "rename-imports",
    SyncImports "sync-imports",
    /// Renames one file of a damaged database.
    SetAside "set-aside",
    IndexAudit "index-audit",
    /// Copies the database for a backup.
    Snapshot "snapshot",
    /// Marks the copy that is being restored.
    MarkBackup "mark-backup",
    /// Gives the database that a restore replaces a second name.
    KeepReplaced "keep-replaced",
    InstallBackup "install-backup",
    SyncBackup "sync-backup",
    MarkRolledBack "mark-rolled-back",
    HandOverAudit "hand-over-audit",
    ExpireAudit "expire-audit",
    SetExpiryClock "set-expiry-clock",
    /// Writes the converted copy of an earlier release's database.
    Convert "convert",
    KeepOriginal "keep-original",
    InstallConverted "install-converted",
    SyncConverted "sync-converted",
}

/// The moment before or after a durable step. Its text form is a name such as `after-commit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultPoint {
    Before(DurableStep),
    After(DurableStep),
}

impl FaultPoint {
    /// All points, in the order of their numbers.
    pub fn all() -> impl Iterator<Item = FaultPoint> {
        DurableStep::ALL.iter().flat_map(|step| [FaultPoint::Before(*step), FaultPoint::After(*step)])
    }

    pub fn number(self) -> u64 {
        2 * self.step() as u64 + u64::from(matches!(self, FaultPoint::After(_)))
    }

    pub fn step(self) -> DurableStep {
        let (FaultPoint::Before(step) | FaultPoint::After(step)) = self;
        step
    }
}

impl fmt::Display for FaultPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultPoint::Before(step) => write!(f, "before-{}", step.name()),
            FaultPoint::After(step) => write!(f, "after-{}", step.name()),
        }
    }
}

/// Observes a store's durable steps, and injects errors. It is called on the thread that performs the step.
pub trait FaultHook: Send + Sync {
    /// Reports that the store has reached a point.
    ///
    /// # Errors
    /// The injected error, which the store handles as an error of the step.
    fn reach(&self, point: FaultPoint) -> io::Result<()>;

    /// Reports that the store has synced this file or directory.
    fn record_sync(&self, path: &Path);
}

/// The fault points of one store. The default has no hook.
#[derive(Clone, Default)]
pub struct FaultPoints(Option<Arc<dyn FaultHook>>);

impl FaultPoints {
    pub fn new(hook: Arc<dyn FaultHook>) -> FaultPoints {
        FaultPoints(Some(hook))
    }

    /// Runs a durable step between its two fault points.
    pub(super) fn run<T, E: StepError>(
        &self,
        step: DurableStep,
        work: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        let reach = |point| self.0.as_ref().map_or(Ok(()), |hook| hook.reach(point).map_err(E::from_injected));

        reach(FaultPoint::Before(step))?;
        let result = work()?;
        reach(FaultPoint::After(step))?;
        Ok(result)
    }

    /// Makes the content of `file`, which is at `path`, durable.
    pub(super) fn sync_file(&self, file: &File, path: &Path) -> io::Result<()> {
        file.sync_all().map(|()| self.0.iter().for_each(|hook| hook.record_sync(path)))
    }

    /// Makes the renaming of `path` durable.
    pub(super) fn sync_parent_dir(&self, path: &Path) -> io::Result<()> {
        sync_parent_dir(path).map(|()| self.0.iter().zip(path.parent()).for_each(|(hook, dir)| hook.record_sync(dir)))
    }
}

/// The error type of a durable step.
pub(super) trait StepError {
    fn from_injected(error: io::Error) -> Self;
}

impl StepError for io::Error {
    fn from_injected(error: io::Error) -> io::Error {
        error
    }
}

impl StepError for rusqlite::Error {
    fn from_injected(error: io::Error) -> rusqlite::Error {
        rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_IOERR), Some(error.to_string()))
    }
}
