//! The lock that keeps two processes from writing one database.

use std::fs::{File, TryLockError};
use std::path::Path;

use symbolon_base::files::open_private_file;
use symbolon_base::ports::StoreError;

/// Holds the lock until it is dropped.
pub(super) struct DatabaseLock(File);

impl Drop for DatabaseLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that another thread is starting shares the descriptor until `exec`.
        self.0.unlock().ok();
    }
}

/// Locks the database for this process. The lock is on a separate file, so that a program that only reads the
/// database cannot take it by accident.
pub(super) fn lock_database(path: &Path) -> Result<DatabaseLock, StoreError> {
    let lock_path = path.with_extension("lock");
    let io = |source| StoreError::Io { path: lock_path.clone(), source };
    let file = open_private_file(&lock_path).map_err(io)?;
    match file.try_lock() {
        Ok(()) => Ok(DatabaseLock(file)),
        Err(TryLockError::WouldBlock) => Err(StoreError::Locked(path.to_owned())),
        Err(TryLockError::Error(source)) => Err(io(source)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_released_although_its_descriptor_is_shared() {
        let path = std::env::temp_dir().join(format!("symbolon-lock-test-{}.db", std::process::id()));
        let lock = lock_database(&path).unwrap();
        let _inherited = lock.0.try_clone().unwrap();
        assert!(matches!(lock_database(&path), Err(StoreError::Locked(_))));

        drop(lock);
        assert!(lock_database(&path).is_ok());
        std::fs::remove_file(path.with_extension("lock")).unwrap();
    }
}
