//! The interface through which the periodic recheck of accounts reads many users from the LDAP directory.

use std::pin::Pin;

use symbolon_core::login::DirectoryBatch;

use super::BoxFuture;

/// The pending answer about one batch, or an error message.
pub type PendingBatch<'a> = Pin<Box<dyn Future<Output = Result<DirectoryBatch, String>> + Send + 'a>>;

/// The lookups of one recheck, which may share a connection and a cache.
pub trait DirectoryScan: Send {
    /// Looks up users by their permanent identifiers. An incomplete answer is an error.
    fn look_up<'a>(&'a mut self, subjects: &'a [String]) -> PendingBatch<'a>;

    /// Returns the groups of the configuration that the directory does not have, or the reason why groups could not be
    /// read.
    fn finish(self: Box<Self>) -> BoxFuture<Result<Vec<String>, String>>;
}
