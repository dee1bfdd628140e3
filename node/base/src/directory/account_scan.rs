//! Scans directory accounts for the periodic recheck of users. It uses one LDAP connection, and one search for each
//! batch of users.

use std::collections::BTreeSet;
use std::sync::Arc;

use ldap3::SearchEntry;
use symbolon_core::login::{DirectoryAccount, DirectoryBatch};

use super::group_cache::GroupCache;
use super::hbac::HbacPolicy;
use super::server::{LdapServers, LdapSession};
use super::{account_status, users};
use crate::config::DirectorySettings;
use crate::formats::dn::Dn;
use crate::ports::{BoxFuture, Clock, DirectoryScan, PendingBatch};
use crate::runtime::clock::SystemClock;

pub(super) struct LdapAccountScan {
    servers: Arc<LdapServers>,
    settings: Arc<DirectorySettings>,
    /// The index of the server in use. A server that failed is not tried again during this scan.
    server_index: usize,
    session: Option<LdapSession>,
    problems: Vec<String>,
    groups: GroupCache,
    /// The HBAC rules, once they have been read.
    hbac: Option<HbacPolicy>,
    /// The mapped groups in which some user was found. They exist even if their entries are not readable.
    used_groups: BTreeSet<String>,
    /// Why groups could not be read. The scan continues without them, so that revocations do not depend on groups.
    group_problem: Option<String>,
}

impl LdapAccountScan {
    pub(super) fn new(servers: Arc<LdapServers>, settings: Arc<DirectorySettings>) -> LdapAccountScan {
        LdapAccountScan {
            servers,
            settings,
            server_index: 0,
            session: None,
            problems: Vec::new(),
            groups: GroupCache::default(),
            hbac: None,
            used_groups: BTreeSet::new(),
            group_problem: None,
        }
    }

    /// The open connection, or a new one to the first server that accepts it.
    async fn take_session(&mut self) -> Result<LdapSession, String> {
        if let Some(session) = self.session.take() {
            return Ok(session);
        }
        while let Some(url) = self.settings.urls.get(self.server_index).cloned() {
            match self.servers.connect(&url).await {
                Ok(session) => return Ok(session),
                Err(problem) => self.skip_server(&problem),
            }
        }
        Err(self.problems.join("; "))
    }

    fn skip_server(&mut self, problem: &str) {
        self.problems.push(format!("{}: {problem}", self.settings.urls[self.server_index]));
        self.server_index += 1;
    }

    async fn read_account_batch(
        &mut self,
        session: &mut LdapSession,
        subjects: &[String],
    ) -> Result<DirectoryBatch, String> {
        let settings = &users::with_defaults(&self.settings, session.kind);
        let terms: Vec<String> = subjects.iter().map(|subject| users::id_filter_terms(settings, subject)).collect();
        let found =
            session.search_any(&settings.people, &settings.filter, &terms, &users::user_attributes(settings)).await?;
        let now = SystemClock::default().now().wall;
        let (locked, active): (Vec<&SearchEntry>, Vec<&SearchEntry>) = found
            .iter()
            .filter(|entry| account_status::is_user_account(entry))
            .partition(|entry| account_status::is_inactive(entry, now));
        let mut batch = DirectoryBatch::default();
        for user in locked {
            batch.accounts.insert(users::permanent_id(user, &settings.id)?, DirectoryAccount::Locked);
        }
        let mut groups = Vec::new();
        if self.group_problem.is_none() {
            match self.groups.resolve_groups(session, settings, &active).await {
                Ok(resolved) => groups = resolved,
                Err(problem) => self.group_problem = Some(problem),
            }
        }
        let hbac = match &mut self.hbac {
            Some(hbac) => hbac,
            unread => unread.insert(HbacPolicy::read(session, settings).await?),
        };
        for (user, groups) in active.iter().zip(&mut groups) {
            if let Some(groups) = groups {
                groups.has_hbac_access = hbac.allows(session, user).await?;
            }
        }
        for (index, user) in active.into_iter().enumerate() {
            let groups = groups.get(index).and_then(Option::as_ref);
            self.used_groups.extend(groups.into_iter().flat_map(|groups| groups.mapped.iter().cloned()));
            let claims = groups.map(|groups| users::user_claims(user, settings, groups));
            batch.accounts.insert(users::permanent_id(user, &settings.id)?, DirectoryAccount::Active(claims));
        }
        if batch.accounts.is_empty() {
            // Directories hide what the bind account may not read, and report no error.
            let sample = session.sample(&settings.people, &settings.filter, &[settings.id.as_str()]).await?;
            batch.is_directory_empty = !sample.iter().any(|entry| users::permanent_id(entry, &settings.id).is_ok());
        }
        Ok(batch)
    }

    async fn missing_groups(&mut self) -> Result<Vec<String>, String> {
        let settings = self.settings.clone();
        let names: BTreeSet<&String> =
            settings.groups.iter().map(|(name, _)| name).chain(&settings.group_branches).collect();
        let mut missing = Vec::new();
        for name in names {
            // Other mappings match values of `directory.groups_attribute` that are not entries.
            if self.used_groups.contains(name) || !Dn::parse(name).is_some_and(|dn| dn.has_multiple_rdns()) {
                continue;
            }
            let mut session = self.take_session().await?;
            // The attribute list `1.1` requests no attributes (RFC 4511, section 4.5.1.8).
            if session.read_entry(name, &["1.1"]).await?.is_none() {
                missing.push(name.clone());
            }
            self.session = Some(session);
        }
        Ok(missing)
    }
}

impl DirectoryScan for LdapAccountScan {
    fn look_up<'a>(&'a mut self, subjects: &'a [String]) -> PendingBatch<'a> {
        Box::pin(async move {
            loop {
                let mut session = self.take_session().await?;
                match self.read_account_batch(&mut session, subjects).await {
                    Ok(batch) => {
                        self.session = Some(session);
                        return Ok(batch);
                    }
                    Err(problem) => self.skip_server(&problem),
                }
            }
        })
    }

    fn finish(mut self: Box<Self>) -> BoxFuture<Result<Vec<String>, String>> {
        Box::pin(async move {
            match (self.group_problem.take(), self.hbac.take().and_then(|hbac| hbac.problem)) {
                (Some(problem), _) => Err(format!("cannot read the groups in directory.groups: {problem}")),
                (None, Some(problem)) => Err(format!("cannot read the HBAC rules, so they allow no user: {problem}")),
                (None, None) => self.missing_groups().await,
            }
        })
    }
}
