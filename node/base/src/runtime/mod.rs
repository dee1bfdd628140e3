//! What every task of a node uses: the handle to the replica, the system clock, task spawning and the stop signal.

pub mod clock;
pub mod handle;
pub mod shutdown;
pub mod task;
