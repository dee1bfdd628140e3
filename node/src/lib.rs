//! The `symbolon` command line. The running node is in `symbolon-server`.

// Only the binary and the tests use this crate as a library.
#![allow(missing_docs)]

pub mod cli;
