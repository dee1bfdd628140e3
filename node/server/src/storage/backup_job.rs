//! Writes and verifies one backup, for `symbolon backup` and for the schedule. The archive gets its final name only
//! once it is complete. Errors are messages for the operator.

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use symbolon_base::backup::destination::record_backup;
use symbolon_base::backup::{ArchiveWriter, Backup, BackupCipher, DATABASE, FORMAT, Manifest, NodeFile, node_files};
use symbolon_base::config::Settings;
use symbolon_base::crypto::identity::ProtectionKey;
use symbolon_base::crypto::password;
use symbolon_base::files::{open_private_file, sync_parent_dir};
use symbolon_base::privileges::as_caller;
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::{IdentityKeys, StoreVerifier};
use symbolon_core::time::Wall;

use crate::storage::store::{self, FaultPoints};

/// The name of the unencrypted snapshot. It stays in the data directory, so that a crash leaves no password hashes
/// where backups are kept. The next backup replaces a leftover.
const SNAPSHOT_FILE: &str = "symbolon.db.snapshot";

/// Who chose a backup's target, and so with whose rights it is written.
#[derive(Clone, Copy)]
pub enum TargetAccess {
    /// The node's configuration.
    Node,
    /// The caller of a command.
    Caller,
}

impl TargetAccess {
    fn run<T>(self, work: impl FnOnce() -> T) -> T {
        match self {
            TargetAccess::Node => work(),
            TargetAccess::Caller => as_caller(work),
        }
    }
}

/// A backup in progress. Dropping it removes its temporary files.
pub struct BackupJob<'a> {
    settings: &'a Settings,
    keys: &'a IdentityKeys,
    crypto: &'a Crypto,
    archive_path: PathBuf,
    access: TargetAccess,
    snapshot_path: PathBuf,
    /// The unfinished file, which is locked.
    archive: File,
    _data_dir_lock: File,
}

/// A verified copy of the database.
pub struct Snapshot {
    /// Whether the database was lost, damaged or restored, so that it may be empty or stale.
    pub is_unconfirmed: bool,
    created_at: Wall,
    peers: usize,
}

impl<'a> BackupJob<'a> {
    /// Waits for other backups of the node, and creates the unfinished file beside `target`.
    pub fn begin(
        settings: &'a Settings,
        keys: &'a IdentityKeys,
        crypto: &'a Crypto,
        target: &Path,
        access: TargetAccess,
    ) -> Result<BackupJob<'a>, String> {
        let beside = |suffix: &str| {
            let mut name = target.as_os_str().to_owned();
            name.push(suffix);
            PathBuf::from(name)
        };
        let (file, data_dir) = (beside(".unfinished"), &settings.data_dir);
        // Concurrent backups of one node take turns, because they share the name of the snapshot.
        let directory = File::open(data_dir).and_then(|directory| directory.lock().map(|()| directory));
        let directory = directory.map_err(|problem| format!("{}: {problem}", data_dir.display()))?;
        let failed = |problem: io::Error| format!("{}: {problem}", file.display());
        // Do not truncate before the lock is held, because another process may be writing this file.
        let archive = access.run(|| open_private_file(&file)).map_err(failed)?;
        match archive.try_lock() {
            Ok(()) => {}
            Err(fs::TryLockError::WouldBlock) => {
                return Err(format!("another process is already writing {}", target.display()));
            }
            Err(fs::TryLockError::Error(problem)) => return Err(failed(problem)),
        }
        let database = data_dir.join(SNAPSHOT_FILE);
        Ok(BackupJob {
            settings,
            keys,
            crypto,
            archive_path: file,
            access,
            snapshot_path: database,
            archive,
            _data_dir_lock: directory,
        })
    }

    /// The files to remove if the process is interrupted.
    pub fn temporary_files(&self) -> [PathBuf; 2] {
        [self.archive_path.clone(), self.snapshot_path.clone()]
    }

    /// Copies the database, while the node may be writing to it.
    pub fn take_snapshot(&self, created_at: Wall) -> Result<Snapshot, String> {
        let verifier = StoreVerifier::new(self.crypto.clone(), self.keys.clone());
        let peers = store::copy_database(
            &self.settings.database_file(),
            &self.snapshot_path,
            &verifier,
            &FaultPoints::default(),
        )
        .map_err(explain_error)?;
        let is_unconfirmed = store::is_unconfirmed(&self.snapshot_path, self.keys.node()).map_err(explain_error)?;
        Ok(Snapshot { is_unconfirmed, created_at, peers })
    }

    /// Writes and verifies the archive. Returns its manifest, and the private files that it omits without a key.
    pub fn write(
        &self,
        snapshot: &Snapshot,
        key: Option<&ProtectionKey>,
    ) -> Result<(Manifest, Vec<NodeFile>), String> {
        let sealed = key.map(|_| password::new_kdf_params(self.crypto));
        let secret = key.zip(sealed.as_ref()).map(|(key, derivation)| key.derive_secret(derivation));
        let cipher =
            secret.transpose().map_err(explain_error)?.map(|secret| BackupCipher::new(self.crypto.clone(), secret));
        let manifest = Manifest {
            format: FORMAT,
            build: env!("CARGO_PKG_VERSION").to_owned(),
            made_ms: snapshot.created_at.0,
            node: self.keys.node().to_string(),
            name: self.settings.node_name.clone(),
            peers: snapshot.peers,
            position: store::copy_position(&self.snapshot_path).map(|position| position.to_string()),
            configuration: std::path::absolute(&self.settings.file).unwrap_or_else(|_| self.settings.file.clone()),
            sealed,
        };
        let (included, omitted): (Vec<NodeFile>, Vec<NodeFile>) = node_files(&manifest.configuration, self.settings)
            .into_iter()
            .filter(|part| part.path.is_file())
            .partition(|part| cipher.is_some() || !part.is_private);
        self.write_archive(&manifest, &included, cipher.as_ref()).map_err(explain_error)?;
        self.verify(&included, cipher.as_ref())?;
        Ok((manifest, omitted))
    }

    fn write_archive(
        &self,
        manifest: &Manifest,
        included: &[NodeFile],
        cipher: Option<&BackupCipher>,
    ) -> io::Result<()> {
        self.archive.set_len(0)?;
        let mut writer = ArchiveWriter::begin(BufWriter::new(&self.archive), manifest, cipher)?;
        for part in included {
            let named =
                |problem: io::Error| io::Error::new(problem.kind(), format!("{}: {problem}", part.path.display()));
            writer.add_file(&part.name, &part.path).map_err(named)?;
        }
        writer.add_file(DATABASE, &self.snapshot_path)?;
        writer.finish(self.keys, manifest.made_ms / 1000)?.flush()?;
        self.archive.sync_all()
    }

    /// Reads the archive as `restore` will.
    fn verify(&self, included: &[NodeFile], cipher: Option<&BackupCipher>) -> Result<(), String> {
        let backup = self.access.run(|| Backup::read(&self.archive_path)).map_err(explain_error)?;
        let names = included.iter().map(|part| part.name.as_str()).chain([DATABASE]);
        if !names.eq(backup.members.iter().map(|member| &*member.name)) {
            return Err(format!("{} changed during the backup: try again", self.archive_path.display()));
        }
        for part in included {
            let read = backup.read_member(&part.name, cipher).map_err(explain_error)?;
            let is_same = fs::read(&part.path).is_ok_and(|now| read.is_some_and(|read| *read == now));
            // The peers file may grow at any time, when other members sign statements.
            if !is_same && part.path != self.settings.peers_file() {
                return Err(format!("{} changed during the backup: try again", part.path.display()));
            }
        }
        backup.extract(DATABASE, cipher, &mut io::sink()).map_err(explain_error).map(drop)
    }

    /// Copies the archive to a stream, and returns its size.
    pub fn send(self, snapshot: &Snapshot, out: &mut impl Write) -> io::Result<u64> {
        let length = io::copy(&mut File::open(&self.archive_path)?, out)?;
        out.flush()?;
        self.record_backup_time(snapshot);
        Ok(length)
    }

    /// Moves the archive to its final name, and returns its size.
    pub fn finish(self, snapshot: &Snapshot, target: &Path) -> Result<u64, String> {
        let failed = |problem: io::Error| {
            explain_error(io::Error::new(problem.kind(), format!("{}: {problem}", target.display())))
        };

        self.access
            .run(|| fs::rename(&self.archive_path, target).and_then(|()| sync_parent_dir(target)))
            .map_err(failed)?;
        self.record_backup_time(snapshot);
        self.archive.metadata().map(|metadata| metadata.len()).map_err(failed)
    }

    fn record_backup_time(&self, snapshot: &Snapshot) {
        if !snapshot.is_unconfirmed
            && let Err(problem) = record_backup(&self.settings.data_dir, snapshot.created_at)
        {
            tracing::warn!(%problem, "the backup is complete, but its time cannot be recorded");
        }
    }
}

impl Drop for BackupJob<'_> {
    fn drop(&mut self) {
        self.access.run(|| fs::remove_file(&self.archive_path)).unwrap_or_default();
        fs::remove_file(&self.snapshot_path).unwrap_or_default();
    }
}

/// The message for a problem, with a hint if the disk is full.
fn explain_error(problem: impl Error + 'static) -> String {
    let mut message = problem.to_string();
    if is_disk_full(&problem) {
        message += "\nNo backup was written. Both the data directory and the destination require free space equal to \
                    the size of the database";
    }
    message
}

fn is_disk_full(error: &(dyn Error + 'static)) -> bool {
    error.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::StorageFull)
        || error.downcast_ref().and_then(rusqlite::Error::sqlite_error_code) == Some(rusqlite::ErrorCode::DiskFull)
        || error.source().is_some_and(is_disk_full)
}
