//! The store's write loop, which a node runs on a thread, and the simulator step by step. All waiting writes share one
//! transaction, and so one sync. After an error, nothing more is written.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, TryRecvError};

use symbolon_base::ports::StoreReport;
use symbolon_core::replica::{Row, RowStream, WriteId};
use tokio::sync::{mpsc, oneshot};

use super::audit_table;
use super::sqlite::classify_error;
use super::writer::Database;

/// A transaction reports progress each time it has written this many rows.
const PROGRESS_ROWS: u64 = 1024;
/// A transaction with this many rows accepts no further batches.
const MAX_TRANSACTION_ROWS: usize = 4096;

/// A request to the write loop.
pub(super) enum WriterCommand {
    /// Writes a batch, followed by its stream, and acknowledges it.
    Commit(WriteId, Vec<Row>, Option<RowStream>),
    /// Writes an audit entry that may be lost.
    BestEffort(Row),
    /// Signals when all earlier commands have been written.
    Flush(oneshot::Sender<()>),
    /// Ends the loop after all earlier commands.
    Close(oneshot::Sender<()>),
}

/// The state that the write loop shares with its queue.
#[derive(Default)]
pub(super) struct WriterCounters {
    pub(super) queued: AtomicUsize,
    /// The audit entries that were dropped, and not yet reported in the log.
    pub(super) dropped: AtomicU64,
    /// See [`Store::progress`](symbolon_base::ports::Store::progress).
    pub(super) progress: AtomicU64,
}

/// Owns an open database, and carries out the commands of its queue.
pub struct WriteLoop {
    database: Database,
    queue: Receiver<WriterCommand>,
    counters: Arc<WriterCounters>,
    reports: mpsc::UnboundedSender<StoreReport>,
    state: LoopState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LoopState {
    /// While the queue is empty, the loop indexes the audit entries that an older build has written.
    Indexing,
    Writing,
    /// A batch has failed. A later one may depend on it, so nothing more is written.
    Failed,
}

/// The commands that share one transaction.
#[derive(Default)]
struct CommandGroup {
    batches: Vec<RowStream>,
    last_id: Option<WriteId>,
    audit_rows: Vec<Row>,
    flushes: Vec<oneshot::Sender<()>>,
    close: Option<oneshot::Sender<()>>,
}

impl CommandGroup {
    fn take_from(queued: impl Iterator<Item = WriterCommand>) -> CommandGroup {
        let mut group = CommandGroup::default();
        let mut batch_rows = 0;
        for command in queued {
            match command {
                WriterCommand::Commit(id, batch, stream) => {
                    batch_rows += batch.len() + stream.as_ref().map_or(0, |stream| stream.size_hint().0);
                    group.batches.push(Box::new(batch.into_iter().chain(stream.into_iter().flatten())));
                    group.last_id = Some(id);
                }
                WriterCommand::BestEffort(row) => group.audit_rows.push(row),
                WriterCommand::Flush(written) => group.flushes.push(written),
                WriterCommand::Close(closed) => group.close = Some(closed),
            }

            if group.close.is_some() || batch_rows + group.audit_rows.len() >= MAX_TRANSACTION_ROWS {
                break;
            }
        }
        group
    }
}

impl WriteLoop {
    pub(super) fn new(
        database: Database,
        queue: Receiver<WriterCommand>,
        counters: Arc<WriterCounters>,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> WriteLoop {
        WriteLoop { database, queue, counters, reports, state: LoopState::Indexing }
    }

    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Works until the store is closed or the queue has no sender left.
    pub(super) fn run(self) {
        let mut open = Some(self);
        while let Some(idle) = open.and_then(WriteLoop::run_until_idle) {
            open = idle.queue.recv().ok().and_then(|first| idle.write_group(first));
        }
    }

    /// Works until it would have to wait for a command. Returns `None` if the store was closed.
    pub fn run_until_idle(mut self) -> Option<WriteLoop> {
        loop {
            match self.queue.try_recv() {
                Ok(first) => self = self.write_group(first)?,
                Err(TryRecvError::Empty) if self.state == LoopState::Indexing => {
                    // After an error, later commits continue the work and report any damage.
                    if !self.database.maintain_audit_log(audit_table::MAX_ROWS).unwrap_or(false) {
                        self.state = LoopState::Writing;
                    }
                }
                Err(_) => return Some(self),
            }
        }
    }

    /// Writes as many commands as fit into one transaction, and reports the result. Returns `None` if one of them
    /// closed the store.
    fn write_group(mut self, first: WriterCommand) -> Option<WriteLoop> {
        // Only commands that are already queued join the transaction, so batching adds no delay.
        let queued = std::iter::once(first).chain(self.queue.try_iter()).inspect(|_| {
            self.counters.queued.fetch_sub(1, Ordering::Relaxed);
        });
        let CommandGroup { batches, last_id, audit_rows, flushes, close } = CommandGroup::take_from(queued);

        if self.state != LoopState::Failed && (last_id.is_some() || !audit_rows.is_empty()) {
            let result = self.commit(batches, audit_rows);
            self.report(result, last_id);
            self.after_report();
        }
        for written in flushes {
            written.send(()).ok();
        }

        let Some(closed) = close else { return Some(self) };
        // The caller may reopen the database at once, so its lock must be released first.
        drop(self);
        closed.send(()).ok();
        None
    }

    /// Makes the batches and then the audit entries durable, in one transaction.
    fn commit(&mut self, batches: Vec<RowStream>, audit_rows: Vec<Row>) -> rusqlite::Result<()> {
        let mut written = 0_u64;
        let rows = batches.into_iter().flatten().chain(audit_rows).inspect(|_| {
            written += 1;
            if written.is_multiple_of(PROGRESS_ROWS) {
                self.counters.progress.fetch_add(1, Ordering::Relaxed);
            }
        });
        self.database.commit_rows(rows)
    }

    fn report(&mut self, result: rusqlite::Result<()>, last_id: Option<WriteId>) {
        match (result, last_id) {
            // Batches are written in order, so the last ID acknowledges all of them.
            (Ok(()), Some(id)) => self.reports.send(StoreReport::Written(id)).unwrap_or_default(),
            (Ok(()), None) => {}
            (Err(problem), Some(_)) => {
                self.state = LoopState::Failed;
                let reason = problem.to_string();
                // Reopening would not find damage in pages that only commits use.
                if classify_error(&self.database.path, problem).is_corrupt() {
                    self.reports.send(StoreReport::Scrubbed { sound: false }).ok();
                }
                self.reports.send(StoreReport::Failed(reason)).ok();
            }
            // Only best-effort rows were lost, so the node keeps running.
            (Err(problem), None) => tracing::warn!(%problem, "cannot write to the audit log; entries were lost"),
        }
    }

    /// Does the work that follows a transaction, and for which no response should wait.
    fn after_report(&mut self) {
        self.database.position.flush(&self.database.points);

        let dropped = self.counters.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            tracing::warn!(dropped, "audit entries were lost because too many were waiting for the disk");
        }
    }
}
