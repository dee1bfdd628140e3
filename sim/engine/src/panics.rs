//! Records panics that a runtime catches, such as those of detached tasks, so that a run can report them as failures.

use std::cell::Cell;
use std::panic;
use std::sync::Once;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The number of calls to [`quietly`] that are in progress on any thread.
static QUIET_CALLS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static FIRST_MESSAGE: Cell<Option<String>> = const { Cell::new(None) };
}

/// Returns the message of the first panic on this thread since the previous call, even if that panic was caught.
///
/// The first call installs a panic hook, which calls the former hook. A hook that is set later replaces it.
pub fn take() -> Option<String> {
    install_hook();
    FIRST_MESSAGE.take()
}

/// Runs worlds without printing panic messages: a failed assertion of a node is a panic, which the run reports as its
/// verdict.
pub fn quietly<T>(run: impl FnOnce() -> T) -> T {
    struct Quiet;
    impl Drop for Quiet {
        fn drop(&mut self) {
            QUIET_CALLS.fetch_sub(1, Ordering::Relaxed);
        }
    }
    install_hook();
    QUIET_CALLS.fetch_add(1, Ordering::Relaxed);
    let _quiet = Quiet;
    run()
}

fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let former = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let message = || info.payload_as_str().unwrap_or("a panic without a message").to_owned();
            // The slot is gone while a thread's destructors run.
            FIRST_MESSAGE.try_with(|first| first.set(first.take().or_else(|| Some(message())))).ok();
            if QUIET_CALLS.load(Ordering::Relaxed) == 0 {
                former(info);
            }
        }));
    });
}
