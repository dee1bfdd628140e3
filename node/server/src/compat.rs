//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::path::{Path, PathBuf};

use symbolon_core::time::Wall;
use symbolon_server_base::ports::StoreError;

use crate::storage::store::Stopped;

#[doc(hidden)]
impl Stopped {
    pub fn put_back(&self, copy: &Path, made: Wall) -> Result<Option<PathBuf>, StoreError> {
        self.restore(copy, made)
    }
}
