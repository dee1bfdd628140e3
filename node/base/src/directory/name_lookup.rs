//! Looks up many users by name for an import. The lookups share one connection, so they neither use up the host's
//! ports nor wait in the queue of sign-ins.

use std::sync::Arc;

use symbolon_core::request::{DirectoryQuery, DirectoryResponse};

use super::server::LdapServers;
use super::{users, with_timeout};
use crate::config::DirectorySettings;
use crate::ports::Clock;
use crate::runtime::clock::SystemClock;

/// One response for each name, in order. If a server fails, the next one continues with the remaining names.
pub(super) async fn run(
    servers: Arc<LdapServers>,
    settings: Arc<DirectorySettings>,
    names: Vec<String>,
) -> Result<Vec<DirectoryResponse>, String> {
    let now = SystemClock::default().now().wall;
    let mut responses = Vec::with_capacity(names.len());
    let mut problems = Vec::new();

    for url in &settings.urls {
        let attempt = async {
            let mut session = servers.connect(url).await?;
            while let Some(name) = names.get(responses.len()) {
                let query = DirectoryQuery::Named { username: name.clone() };
                let lookup = users::look_up_on(&mut session, &settings, &query, now);
                responses.push(with_timeout(settings.timeout, lookup).await?);
            }
            Ok::<(), String>(())
        };
        let outcome = attempt.await;
        match outcome {
            Ok(()) => return Ok(responses),
            Err(problem) => problems.push(format!("{url}: {problem}")),
        }
    }
    Err(problems.join("; "))
}
