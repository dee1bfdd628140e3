//! Handles Ctrl-C and SIGTERM: the first signal sets a flag that can be polled, the second one ends the process at
//! once.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// The exit code of a command that was interrupted.
pub const INTERRUPTED: u8 = 130;

/// A flag that records whether a signal was received.
#[derive(Clone, Default)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Listens for Ctrl-C and SIGTERM from now on, until the process ends.
    pub fn listen() -> io::Result<Interrupt> {
        let interrupt = Interrupt::default();
        for signal in [SIGINT, SIGTERM] {
            // The handlers run in this order: the first signal finds the flag unset, and only sets it. The second one ends the process.
            flag::register_conditional_shutdown(signal, i32::from(INTERRUPTED), interrupt.0.clone())?;
            flag::register(signal, interrupt.0.clone())?;
        }
        Ok(interrupt)
    }

    /// Whether a signal has been received.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
