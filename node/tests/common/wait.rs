//! Polling for conditions that become true in the background. Each wait fails the test after [`TEST_TIMEOUT`].

use std::time::{Duration, Instant};

use super::TEST_TIMEOUT;

/// Blocks the thread until a condition is met. Use it only for nodes in other processes.
#[allow(clippy::disallowed_methods, reason = "real processes are waited for in real time")]
pub fn eventually(what: &str, mut is_met: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !is_met() {
        assert!(begin.elapsed() < TEST_TIMEOUT, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Waits until a condition is met, while the nodes in this process keep running.
pub async fn wait_until(what: &str, mut is_met: impl AsyncFnMut() -> bool) {
    wait_for(what, async || is_met().await.then_some(())).await;
}

/// Waits until `find` has a value, and returns it.
pub async fn wait_for<T>(what: &str, mut find: impl AsyncFnMut() -> Option<T>) -> T {
    let polling = async {
        loop {
            match find().await {
                Some(found) => return found,
                None => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, polling).await.unwrap_or_else(|_| panic!("timed out waiting until {what}"))
}
