//! Reads FreeIPA's host-based access control (HBAC) rules from the directory, with the groups of the users, the host
//! and the service that they refer to.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use ldap3::{SearchEntry, ldap_escape};
use symbolon_core::config::MAX_HBAC_RULES;
use symbolon_core::login::hbac::{HbacRequest, HbacRule, HbacSelector};

use super::groups::MAX_GROUPS;
use super::server::{LdapSession, SearchError, ServerKind, attribute_values};
use crate::config::DirectorySettings;
use crate::formats::dn::{self, Dn};

pub(super) const MEMBER_OF: &str = "memberOf";
/// The category and the members of a rule's users, hosts and services.
const SELECTORS: [[&str; 2]; 3] =
    [["userCategory", "memberUser"], ["hostCategory", "memberHost"], ["serviceCategory", "memberService"]];
const ENABLED_ATTRIBUTE: &str = "ipaEnabledFlag";
/// The number of groups at which the cache of their parents is cleared.
const MAX_CACHED_GROUPS: usize = 16_384;

/// An entry and all its groups, each with its DN as the directory writes it.
type GroupAncestry = BTreeMap<Dn, String>;

/// The rules for the issuer's host, as they were at one sign-in or recheck. The default allows no user.
#[derive(Default)]
pub(super) struct HbacPolicy {
    rules: Vec<HbacRule<Dn>>,
    host: BTreeSet<Dn>,
    service: BTreeSet<Dn>,
    /// The DN of the FreeIPA domain.
    suffix: String,
    /// The groups that have a group as a direct member.
    parents: BTreeMap<String, Vec<String>>,
    /// Why the rules, or the groups of a user, are unreadable.
    pub problem: Option<String>,
}

impl HbacPolicy {
    /// Reads the rules, if the settings have an HBAC group. Unreadable rules allow no user.
    ///
    /// # Errors
    /// The server failed, so that another one should be tried.
    pub(super) async fn read(session: &mut LdapSession, settings: &DirectorySettings) -> Result<HbacPolicy, String> {
        let mut hbac = HbacPolicy { suffix: domain_suffix(&settings.people).to_owned(), ..HbacPolicy::default() };
        if !settings.hbac_group.is_empty() {
            let outcome = hbac.read_rules(session, settings).await;
            hbac.default_if_unreadable(outcome)?;
        }
        Ok(hbac)
    }

    /// Whether a rule allows this user.
    ///
    /// # Errors
    /// As [`HbacPolicy::read`].
    pub(super) async fn allows(&mut self, session: &mut LdapSession, user: &SearchEntry) -> Result<bool, String> {
        if self.rules.is_empty() {
            return Ok(false);
        }
        let ancestry = self.read_ancestry(session, "cn=groups,cn=accounts", user).await;
        let is_allowed = ancestry.map(|ancestry| {
            let user = ancestry.into_keys().collect();
            HbacRequest { user: &user, host: &self.host, service: &self.service }.is_allowed_by(&self.rules)
        });
        self.default_if_unreadable(is_allowed)
    }

    /// Records an unreadable result and returns the default, which allows no user. An outage is returned as an error.
    fn default_if_unreadable<T: Default>(&mut self, outcome: Result<T, SearchError>) -> Result<T, String> {
        match outcome {
            Ok(value) => Ok(value),
            Err(SearchError::Outage(problem)) => Err(problem),
            Err(SearchError::Unreadable(problem)) => {
                if self.problem.is_none() {
                    tracing::warn!(problem, "cannot evaluate the HBAC rules, so access is denied");
                }
                self.problem = Some(problem);
                Ok(T::default())
            }
        }
    }

    async fn read_rules(
        &mut self,
        session: &mut LdapSession,
        settings: &DirectorySettings,
    ) -> Result<(), SearchError> {
        let filter = format!("(&(objectClass=ipaHost)(fqdn={}))", ldap_escape(settings.hbac_host.as_str()));
        let host =
            self.find_ancestry(session, ["cn=computers,cn=accounts", "cn=hostgroups,cn=accounts"], &filter).await?;
        let filter = format!("(&(objectClass=ipaHBACService)(cn={}))", ldap_escape(settings.hbac_service.as_str()));
        let service =
            self.find_ancestry(session, ["cn=hbacservices,cn=hbac", "cn=hbacservicegroups,cn=hbac"], &filter).await?;

        // FreeIPA no longer supports deny rules, and SSSD also reads only allow rules.
        let mut filter = format!(
            "(&(objectClass=ipaHBACRule)(accessRuleType=allow)({ENABLED_ATTRIBUTE}=TRUE)(|(hostCategory=all)"
        );
        for name in host.values() {
            write!(filter, "(memberHost={})", ldap_escape(name.as_str())).expect("memory");
        }
        let (base, attributes) =
            (format!("cn=hbac,{}", self.suffix), [SELECTORS.as_flattened(), &[ENABLED_ATTRIBUTE]].concat());
        let rules = session.search_if_readable(&base, &(filter + "))"), &attributes, MAX_HBAC_RULES).await?;
        if rules.is_empty() {
            // Directories hide what the bind account may not read, and report no error.
            let host = &settings.hbac_host;
            return Err(SearchError::Unreadable(format!("no enabled rule for the host {host} is visible in {base}")));
        }
        self.rules = rules.iter().map(parse_rule).collect();
        (self.host, self.service) = (host.into_keys().collect(), service.into_keys().collect());
        Ok(())
    }

    /// The ancestry of the entry in `container` that matches a filter; empty if there is none.
    async fn find_ancestry(
        &mut self,
        session: &mut LdapSession,
        [container, groups]: [&str; 2],
        filter: &str,
    ) -> Result<GroupAncestry, SearchError> {
        let base = format!("{container},{}", self.suffix);
        match session.search_if_readable(&base, filter, &[MEMBER_OF], 1).await?.first() {
            Some(entry) => self.read_ancestry(session, groups, entry).await,
            None => Ok(GroupAncestry::new()),
        }
    }

    /// An entry with the groups in `container` that contain it, directly or through other groups.
    async fn read_ancestry(
        &mut self,
        session: &mut LdapSession,
        container: &str,
        entry: &SearchEntry,
    ) -> Result<GroupAncestry, SearchError> {
        let base = format!("{container},{}", self.suffix);
        let parse_entry = |name: &str| Some((Dn::parse(name)?, name.to_owned()));
        let mut found = GroupAncestry::from_iter(parse_entry(&entry.dn));
        // FreeIPA's `memberOf` includes indirect groups. It also lists roles and rules, which are not groups.
        if session.kind == ServerKind::Ds389 {
            let base = Dn::parse(&base);
            let is_group = |(group, _): &(Dn, String)| base.as_ref().is_some_and(|base| group.is_within(base));
            found.extend(attribute_values(entry, MEMBER_OF).filter_map(parse_entry).filter(is_group));
            return Ok(found);
        }
        let mut next = parent_groups(session, &base, &entry.dn).await?;
        while let Some(name) = next.pop() {
            if Dn::parse(&name).is_none_or(|group| found.insert(group, name.clone()).is_some()) {
                // Skipping groups that were already visited ends membership cycles.
                continue;
            }
            if found.len() > MAX_GROUPS {
                return Err(SearchError::Unreadable(format!("{} is in too many groups", entry.dn)));
            }
            if !self.parents.contains_key(&name) {
                if self.parents.len() >= MAX_CACHED_GROUPS {
                    self.parents.clear();
                }
                self.parents.insert(name.clone(), parent_groups(session, &base, &name).await?);
            }
            next.extend_from_slice(&self.parents[&name]);
        }
        Ok(found)
    }
}

/// The groups below `base` that have this entry as a direct member.
async fn parent_groups(session: &mut LdapSession, base: &str, member: &str) -> Result<Vec<String>, SearchError> {
    let filter = format!("(member={})", ldap_escape(member));
    // The attribute list `1.1` requests no attributes (RFC 4511, section 4.5.1.8).
    let found = session.search_if_readable(base, &filter, &["1.1"], MAX_GROUPS).await?;
    Ok(found.into_iter().map(|group| group.dn).collect())
}

fn parse_rule(entry: &SearchEntry) -> HbacRule<Dn> {
    let has_value = |attribute: &str, wanted: &str| {
        attribute_values(entry, attribute).any(|value| value.eq_ignore_ascii_case(wanted))
    };
    let [users, hosts, services] = SELECTORS.map(|[category, members]| match has_value(category, "all") {
        true => HbacSelector::All,
        false => HbacSelector::Listed(attribute_values(entry, members).filter_map(Dn::parse).collect()),
    });
    HbacRule { is_enabled: has_value(ENABLED_ATTRIBUTE, "TRUE"), users, hosts, services }
}

/// The part of the users' base DN that starts at its first `dc`.
fn domain_suffix(users_base: &str) -> &str {
    let is_domain = |name: &&str| name.split('=').next().is_some_and(|key| key.trim().eq_ignore_ascii_case("dc"));
    std::iter::successors(Some(users_base), |name| dn::parent(name)).find(is_domain).unwrap_or(users_base)
}
