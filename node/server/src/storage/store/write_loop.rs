//! The store's write loop, as a step function that both the writing thread and the simulator run. All waiting writes
//! share one transaction, and so one sync. After an error, nothing more is written.

use symbolon_base::ports::StoreReport;
use symbolon_core::replica::{Row, RowStream, WriteId};
use tokio::sync::{mpsc, oneshot};

/// A transaction with this many rows accepts no further batches.
const MAX_TRANSACTION_ROWS: usize = 4096;

/// A request to the write loop.
pub enum WriterCommand {
    /// Writes a batch, followed by its stream, and acknowledges it.
    Commit(WriteId, Vec<Row>, Option<RowStream>),
    /// Writes an audit entry that may be lost.
    BestEffort(Row),
    /// Signals when all earlier commands have been written.
    Flush(oneshot::Sender<()>),
    /// Ends the loop after all earlier commands.
    Close(oneshot::Sender<()>),
}

/// The disk behind a write loop.
pub trait WriteTarget {
    /// Makes the batches and then the audit entries durable, in one transaction.
    ///
    /// # Errors
    /// The transaction failed.
    fn write(&mut self, batches: Vec<RowStream>, audit_rows: Vec<Row>) -> Result<(), WriteError>;

    /// Does the work that follows a transaction, and for which no response should wait.
    fn after_report(&mut self) {}
}

/// Why a transaction failed.
#[derive(Debug)]
pub struct WriteError {
    /// The description for the log and for `/readyz`.
    pub reason: String,
    /// True if the database is damaged, so that reopening it would not help.
    pub is_corrupt: bool,
}

/// The state that the loop keeps between transactions.
pub struct WriteLoop {
    reports: mpsc::UnboundedSender<StoreReport>,
    has_failed: bool,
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
    /// A loop for a database that has just been opened.
    pub fn new(reports: mpsc::UnboundedSender<StoreReport>) -> WriteLoop {
        WriteLoop { reports, has_failed: false }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Takes as many commands as fit into one transaction, writes them and reports the result. `queued` must not block.
    /// After [`WriterCommand::Close`], returns its channel, which the caller signals once the files are closed.
    pub fn step(
        &mut self,
        queued: impl Iterator<Item = WriterCommand>,
        target: &mut impl WriteTarget,
    ) -> Option<oneshot::Sender<()>> {
        let CommandGroup { batches, last_id, audit_rows, flushes, close } = CommandGroup::take_from(queued);

        // A later batch may depend on the one that failed, so nothing is written after a failure.
        if !self.has_failed && (last_id.is_some() || !audit_rows.is_empty()) {
            self.report(target.write(batches, audit_rows), last_id);
            target.after_report();
        }

        for written in flushes {
            written.send(()).ok();
        }
        close
    }

    fn report(&mut self, result: Result<(), WriteError>, last_id: Option<WriteId>) {
        match (result, last_id) {
            // Batches are written in order, so the last ID acknowledges all of them.
            (Ok(()), Some(id)) => self.reports.send(StoreReport::Written(id)).unwrap_or_default(),
            (Ok(()), None) => {}
            (Err(WriteError { reason, is_corrupt }), Some(_)) => {
                self.has_failed = true;
                // Reopening would not find damage in pages that only commits use.
                if is_corrupt {
                    self.reports.send(StoreReport::Scrubbed { sound: false }).ok();
                }
                self.reports.send(StoreReport::Failed(reason)).ok();
            }
            // Only best-effort rows were lost, so the node keeps running.
            (Err(error), None) => {
                tracing::warn!(problem = %error.reason, "cannot write to the audit log; entries were lost");
            }
        }
    }
}
