//! The kinds of blocking jobs. Each has its own threads, so a job that hangs delays only jobs of its kind.

use tokio::sync::oneshot;

use super::BlockingPool;

/// What a blocking job does, and so what it may wait for. Password hashes and name lookups have limits of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Workload {
    /// Computations for administrators, such as the plan of an import. They perform no I/O.
    Administration,
    /// Updates of the index from which apps' LDAP searches are answered.
    LdapIndex,
    AuditSearch,
    /// Replication and expiry of audit entries, and reading them for webhooks.
    AuditUpkeep,
    /// Any access to the backup directory, which may be a network file system.
    Backup,
    /// Reads of files that the configuration names.
    ConfiguredFiles,
}

impl Workload {
    /// How many jobs of this kind run at once.
    pub fn max_threads(self) -> usize {
        match self {
            Workload::LdapIndex => 1,
            // The second thread lets a short job pass a long one, such as a test of the settings during a backup.
            Workload::Administration
            | Workload::AuditSearch
            | Workload::AuditUpkeep
            | Workload::Backup
            | Workload::ConfiguredFiles => 2,
        }
    }
}

impl dyn BlockingPool {
    /// Runs a job of [`Workload::Administration`], and returns its result; `None` if it panicked.
    pub async fn compute<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        self.compute_as(Workload::Administration, job).await
    }

    /// Runs a job that may block, and returns its result; `None` if it panicked. The job never starts if the caller
    /// gives up while all threads of the workload are busy, so abandoned jobs do not accumulate.
    pub async fn compute_as<T: Send + 'static>(
        &self,
        workload: Workload,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let (slot, (sender, result)) = (self.reserve(workload).await, oneshot::channel());
        self.run(Box::new(move || {
            // A job cannot be canceled, so it keeps its slot even if the caller has given up.
            let _slot = slot;
            drop(sender.send(job()));
        }));
        result.await.ok()
    }
}
