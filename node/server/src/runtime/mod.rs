//! The running node: the driver that owns the replica, the ports to the outside world, and the process life cycle.

pub mod blocking_pool;
pub mod clock;
pub mod driver;
mod failure_delay;
pub mod handle;
pub mod node;
pub mod ports;
pub(crate) mod shutdown;
pub mod systemd;
pub mod task;
