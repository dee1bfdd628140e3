//! Evaluates FreeIPA's host-based access control (HBAC) rules as SSSD does. `Name` identifies a directory entry.

use std::collections::BTreeSet;

/// A rule that allows users to use services on hosts.
#[derive(Clone, Debug)]
pub struct HbacRule<Name> {
    /// Whether the rule is in force.
    pub is_enabled: bool,
    /// The users to whom it applies.
    pub users: HbacSelector<Name>,
    /// The hosts to which it applies.
    pub hosts: HbacSelector<Name>,
    /// The services to which it applies.
    pub services: HbacSelector<Name>,
}

/// The users, hosts or services of a rule.
#[derive(Clone, Debug)]
pub enum HbacSelector<Name> {
    /// The category `all`.
    All,
    /// These entries, and the members of those that are groups. An empty set selects nothing.
    Listed(BTreeSet<Name>),
}

/// An access to decide. Each set has the entry itself and all its groups, including indirect ones. It is empty if the
/// directory has no such entry.
#[derive(Clone, Copy, Debug)]
pub struct HbacRequest<'a, Name> {
    /// The user.
    pub user: &'a BTreeSet<Name>,
    /// The host.
    pub host: &'a BTreeSet<Name>,
    /// The service.
    pub service: &'a BTreeSet<Name>,
}

impl<Name: Ord> HbacSelector<Name> {
    fn selects(&self, names: &BTreeSet<Name>) -> bool {
        match self {
            HbacSelector::All => true,
            HbacSelector::Listed(listed) => !listed.is_disjoint(names),
        }
    }
}

impl<Name: Ord> HbacRequest<'_, Name> {
    /// Whether one enabled rule selects the user, the host and the service.
    pub fn is_allowed_by(&self, rules: &[HbacRule<Name>]) -> bool {
        rules.iter().any(|rule| {
            rule.is_enabled
                && rule.hosts.selects(self.host)
                && rule.services.selects(self.service)
                && rule.users.selects(self.user)
        })
    }
}
