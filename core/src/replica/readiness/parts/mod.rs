//! The [parts](crate::replica::Replica#parts) that store the clocks, the wait for peers after a gap or an absence,
//! and the recovery of a database.

mod absence;
mod catch_up;
mod clock;
mod recovery;

pub use absence::Downtime;
pub use catch_up::Gap;
pub(crate) use catch_up::{CatchUp, RoundFailure, WaitContext, WaitEvent};
pub use clock::Clock;
pub(crate) use clock::{ClockDoubts, is_confirmed_by_majority};
pub(crate) use recovery::{RecoveryState, RestoredKeys};
