//! Limits the checks of imported client secrets. Each is as slow as a password check, and any caller can request one
//! until the app has authenticated once.

use std::net::IpAddr;

use symbolon_core::oauth::{ClientRequest, UpgradeSecret};
use symbolon_core::request::{Actor, Question, Unavailable};
use tokio::sync::Semaphore;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};

/// The requests that may wait for a check. Only one is checked at a time.
const MAX_WAITING: usize = 32;
/// The attempts for one app from one network in a burst, and the time until one more is allowed.
const ATTEMPT_BURST: u64 = 5;
const ATTEMPT_REFILL_MS: u64 = 10_000;

/// The limits on this node's checks.
pub(crate) struct SecretCheckLimits {
    waiting: Semaphore,
    running: Semaphore,
    attempts: Limiter<(String, IpAddr)>,
}

impl Component for SecretCheckLimits {
    fn new(key: BucketHashKey) -> SecretCheckLimits {
        let (waiting, running) = (Semaphore::new(MAX_WAITING), Semaphore::new(1));
        SecretCheckLimits { waiting, running, attempts: Limiter::new(ATTEMPT_BURST, key) }
    }
}

/// Upgrades the client's foreign hash if the request has the matching secret, so that client authentication accepts it.
pub(super) async fn upgrade_secret_hash(
    app: &App,
    request: &ClientRequest,
    address: IpAddr,
) -> Result<(), Unavailable> {
    let needed = || UpgradeSecret::needed_for(request, &app.handle.view(), app.now());
    if needed().is_empty() {
        return Ok(());
    }
    let limits = app.component::<SecretCheckLimits>();
    let _waiting = limits.waiting.try_acquire().map_err(|_| Unavailable::Busy)?;
    let _running = limits.running.acquire().await.map_err(|_| Unavailable::Busy)?;
    // An earlier request may have upgraded the hash meanwhile.
    let checks = needed();
    let Some(id) = checks.first().map(Question::subject) else { return Ok(()) };
    let caller = app.known_network(address).map(|network| (id, network));
    if !limits.attempts.try_acquire_if_known(caller, ATTEMPT_REFILL_MS, app.clock.now().tick) {
        return Err(Unavailable::Busy);
    }
    for check in checks {
        if app.execute(Actor::Anonymous(address.to_string()), check, None).await?.0 {
            break;
        }
    }
    Ok(())
}
