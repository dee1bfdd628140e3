//! Tests the settings of a directory on each of its servers: connection, bind, search base and, optionally, one user.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::login::ExternalIdentity;
use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use tokio::task::JoinSet;

use super::hbac::HbacPolicy;
use super::server::{LdapServers, LdapSession};
use super::users;
use crate::config::DirectorySettings;
use crate::formats::dn::Dn;
use crate::ports::{Clock, ProbeReport};
use crate::runtime::clock::SystemClock;

/// The timeout for one server. It is shorter than that of the whole test, so that an unreachable server does not hide
/// the others' results.
const SERVER_TIMEOUT: Duration = Duration::from_secs(6);

/// Tests all servers concurrently, and reports them in their configured order.
pub(super) async fn run(
    servers: Arc<LdapServers>,
    settings: Arc<DirectorySettings>,
    user: Option<String>,
) -> ProbeReport {
    let mut tests = JoinSet::new();
    for (index, url) in settings.urls.iter().cloned().enumerate() {
        let (servers, settings, user) = (servers.clone(), settings.clone(), user.clone());
        tests.spawn(async move {
            let test = async { check_server(servers.connect(&url).await?, &settings, user).await };
            let outcome = tokio::time::timeout(SERVER_TIMEOUT, test).await;
            let outcome = outcome.unwrap_or_else(|_| Err("the request timed out".to_owned()));
            let with_url = |text: String| format!("directory server {url}: {text}");
            (index, outcome.map(with_url).map_err(with_url))
        });
    }
    let mut outcomes = tests.join_all().await;
    outcomes.sort();
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

async fn check_server(
    mut session: LdapSession,
    given: &DirectorySettings,
    user: Option<String>,
) -> Result<String, String> {
    let settings = &users::with_defaults(given, session.kind);
    // Directories hide what the bind account may not read, and report no error.
    let sample = session.sample(&settings.people, &settings.filter, &[settings.id.as_str()]).await?;
    let subjects = sample.iter().map(|entry| users::permanent_id(entry, &settings.id));
    subjects
        .reduce(Result::or)
        .ok_or("no users were found: check people, filter and the bind account's access")??;
    for name in settings.groups.iter().map(|(name, _)| name).chain(&settings.group_branches) {
        // Other mappings match values of `directory.groups_attribute` that are not entries.
        if Dn::parse(name).is_some_and(|dn| dn.has_multiple_rdns())
            && session.read_entry(name, &["1.1"]).await?.is_none()
        {
            return Err(format!("the entry {name} in groups does not exist, or the bind account cannot read it"));
        }
    }
    if let Some(problem) = HbacPolicy::read(&mut session, settings).await?.problem {
        return Err(format!("cannot read the HBAC rules, so they allow no user: {problem}"));
    }
    let Some(username) = user else { return Ok("the bind and the search for users succeeded".to_owned()) };
    let (query, now) = (DirectoryQuery::Named { username: username.clone() }, SystemClock::default().now().wall);
    match users::look_up(session, settings, &query, now).await? {
        DirectoryResponse::Person { claims, .. } if claims.contains_key(ExternalIdentity::DENIAL_CLAIM) => {
            Err(format!("the account of the user {username} is locked or has expired"))
        }
        DirectoryResponse::Person { claims, .. } => {
            let listed = |claim: &str| claims.get(claim).and_then(|list| list.as_array()).into_iter().flatten();
            let mappings = settings.as_upstream().map(|directory| directory.groups).unwrap_or_default();
            let mapped = mappings.iter().filter(|(ldap_group, _)| listed("groups").any(|name| name == ldap_group));
            let own = listed(ExternalIdentity::OWN_GROUPS).filter_map(|name| name.as_str());
            let groups: BTreeSet<&str> = mapped.map(|(_, local_group)| local_group.as_str()).chain(own).collect();
            Ok(match Vec::from_iter(groups).join(", ").as_str() {
                "" => format!("found the user {username}, who is in no mapped group"),
                groups => format!("found the user {username}, who is in these mapped groups: {groups}"),
            })
        }
        _ => Err(format!("the user {username} was not found: check people, filter and login")),
    }
}
