//! The revocation guarantee, as docs/reference/guarantees.md and docs/concepts/consistency.md state it.

mod conversion;
mod credentials;
mod events;
mod fixture;
mod leavers;
mod marks;
mod regressions;
mod table;
