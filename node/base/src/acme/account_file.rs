//! The file that stores a node's ACME account, and the state that must survive a restart.

use std::path::Path;

use instant_acme::AccountCredentials;
use serde::{Deserialize, Serialize};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::hook::TxtRecord;
use super::schedule;
use crate::crypto::identity::write_atomically;

/// The contents of the file.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct AccountFile {
    /// The directory URL to which the account and the rate limits belong.
    pub directory: String,
    pub account: Option<AccountCredentials>,
    /// The contact address that the CA has on record.
    pub contact: String,
    /// The directory URL of the CA that issued the stored certificate.
    pub issued_by: Option<String>,
    /// The value of `acme.profile` with which the stored certificate was ordered.
    pub issued_profile: String,
    pub pending: Option<PendingOrder>,
    /// The names to which `retry_after_ms` and `pending` apply.
    pub names: Vec<String>,
    /// The end of the CA's latest `Retry-After`, in Unix milliseconds.
    pub retry_after_ms: u64,
    /// The times of the latest failed validations, oldest first, in Unix milliseconds.
    pub failed_validations_ms: Vec<u64>,
    /// TXT records that may still exist.
    pub records: Vec<TxtRecord>,
    /// Whether an I/O error hid the contents, which may be intact.
    #[serde(skip)]
    pub is_unread: bool,
}

/// A validated order whose certificate may have been issued, but has not been downloaded.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct PendingOrder {
    pub url: String,
    /// The certificate's private key, as PEM.
    pub key: Zeroizing<String>,
    pub profile: String,
    /// When the order was validated, in Unix milliseconds.
    pub validated_ms: u64,
}

impl AccountFile {
    /// Reads the file, and discards what belongs to another CA. A damaged file is replaced: a new account costs nothing.
    pub fn read(path: &Path, directory: &str) -> AccountFile {
        let parsed = match std::fs::read(path) {
            // The parser's message could quote the key.
            Ok(bytes) => serde_json::from_slice(&Zeroizing::new(bytes)).map_err(|_| "it is damaged".to_owned()),
            Err(problem) if problem.kind() == std::io::ErrorKind::NotFound => Ok(AccountFile::default()),
            Err(problem) => {
                tracing::warn!(path = %path.display(), %problem, "cannot read the ACME account; will retry");
                return AccountFile { directory: directory.to_owned(), is_unread: true, ..AccountFile::default() };
            }
        };
        let file = parsed.unwrap_or_else(|problem| {
            tracing::warn!(path = %path.display(), problem, "cannot read the ACME account; registering a new one");
            AccountFile::default()
        });
        if file.directory == directory {
            return file;
        }
        let AccountFile { issued_by, issued_profile, records, .. } = file;
        AccountFile { directory: directory.to_owned(), issued_by, issued_profile, records, ..AccountFile::default() }
    }

    pub fn write(&self, path: &Path) -> Result<(), String> {
        let bytes = Zeroizing::new(serde_json::to_vec_pretty(self).map_err(|e| e.to_string())?);
        write_atomically(path, &bytes, 0o600)
            .map_err(|problem| format!("cannot write the ACME account file: {problem}"))
    }

    /// Discards the order and the `Retry-After` for other names. CAs limit certificates per set of names.
    pub(crate) fn set_names(&mut self, names: &[String]) {
        if self.names.as_slice() != names {
            self.names = names.to_vec();
            self.retry_after_ms = 0;
            self.pending = None;
        }
    }

    pub(crate) fn count_failed_validation(&mut self, now: Wall) {
        self.failed_validations_ms.push(now.0);
        let excess = self.failed_validations_ms.len().saturating_sub(schedule::MAX_FAILED_VALIDATIONS);
        self.failed_validations_ms.drain(..excess);
    }

    /// The earliest time at which the CA's limits allow an order. Times that were recorded by a clock that ran ahead
    /// are ignored.
    pub(crate) fn earliest_order(&self, now: Wall) -> Wall {
        let limits = [Wall(self.retry_after_ms), schedule::next_validation_time(&self.failed_validations_ms)];
        limits.into_iter().filter(|at| *at <= now.after(schedule::MAX_RETRY_AFTER)).max().unwrap_or(Wall(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_applies_only_while_the_names_are_unchanged() {
        for (name, expected_ms) in [("id.example.org", 9000), ("n6.example.org", 0)] {
            let names = vec!["id.example.org".to_owned()];
            let mut file = AccountFile { names, retry_after_ms: 9000, ..AccountFile::default() };
            file.set_names(&[name.to_owned()]);
            assert_eq!(file.earliest_order(Wall(1000)).0, expected_ms, "{name}");
        }
    }
}
