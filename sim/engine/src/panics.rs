//! Records panics that a runtime catches, such as those of detached tasks, so that a run can report them as failures.

use std::cell::Cell;
use std::panic;
use std::sync::Once;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The number of calls to [`without_panic_output`] that are in progress on any thread.
static SUPPRESSION_COUNT: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static FIRST_PANIC_MESSAGE: Cell<Option<String>> = const { Cell::new(None) };
    /// The number of calls to [`without_panic_output`] that are in progress on this thread.
    static THREAD_SUPPRESSION_COUNT: Cell<usize> = const { Cell::new(0) };
}

/// Returns the message of the first panic on this thread since the previous call, even if that panic was caught.
///
/// The first call installs a panic hook, which calls the former hook. A hook that is set later replaces it.
pub fn take_first_panic() -> Option<String> {
    install_hook();
    FIRST_PANIC_MESSAGE.take()
}

/// Runs worlds without printing panic messages: a failed assertion of a node is a panic, which the run reports as its
/// verdict. This silences the calling thread and all unnamed threads, such as those that `run` spawns. Other tests,
/// whose threads have names, still print their panics.
pub fn without_panic_output<T>(run: impl FnOnce() -> T) -> T {
    struct SuppressionGuard;
    impl Drop for SuppressionGuard {
        fn drop(&mut self) {
            SUPPRESSION_COUNT.fetch_sub(1, Ordering::Relaxed);
            THREAD_SUPPRESSION_COUNT.set(THREAD_SUPPRESSION_COUNT.get() - 1);
        }
    }
    install_hook();
    SUPPRESSION_COUNT.fetch_add(1, Ordering::Relaxed);
    THREAD_SUPPRESSION_COUNT.set(THREAD_SUPPRESSION_COUNT.get() + 1);
    let _quiet = SuppressionGuard;
    run()
}

fn is_output_suppressed() -> bool {
    THREAD_SUPPRESSION_COUNT.get() > 0
        || SUPPRESSION_COUNT.load(Ordering::Relaxed) > 0 && std::thread::current().name().is_none()
}

fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let former = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let message = || info.payload_as_str().unwrap_or("a panic without a message").to_owned();
            // The slot is gone while a thread's destructors run.
            FIRST_PANIC_MESSAGE.try_with(|first| first.set(first.take().or_else(|| Some(message())))).ok();
            if !is_output_suppressed() {
                former(info);
            }
        }));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quiet_run_does_not_silence_other_named_threads() {
        let on = |thread: std::thread::Builder| thread.spawn(is_output_suppressed).unwrap().join().unwrap();
        let named = || std::thread::Builder::new().name("another test".into());
        assert_eq!(
            without_panic_output(|| [is_output_suppressed(), on(std::thread::Builder::new()), on(named())]),
            [true, true, false]
        );
    }
}
