//! The revocation guarantee, as docs/concepts/revocation.md states it.

mod credentials;
mod events;
mod fixture;
mod regressions;
mod table;
