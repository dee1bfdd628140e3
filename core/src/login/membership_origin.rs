//! Records which group mapping granted a membership, and which mapped memberships an administrator has removed.
//!
//! A *grantor* is a SCIM source, an upstream provider or the directory, and is named after its settings section. Each
//! has its own marks, so concurrent grants never conflict. A source's grants are [`ScimFact::Granted`], and those of a
//! directory subtree [`UpstreamIdentity::groups`]. The explicit mappings of providers and the directory do not use
//! the latter cell.

use std::collections::BTreeSet;

use super::provisioned::mapped_source_groups;
use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::request::Change;
use crate::state::{
    CollectionValue, Credential, Membership, Namespace, ScimFact, ScimMark, SectionName, Sub, UpstreamIdentity, View,
};

/// Separates the parts of a mark's ID. No name contains a control character.
const SEPARATOR: char = '\u{1f}';
/// The tag of a membership that an administrator removed, and that the grantor must not restore.
const REMOVED: &str = "removed";
/// The tag of a mapping in a node's own configuration. Other nodes cannot tell whether it still exists.
const LOCAL_MAPPING: &str = "local";

/// One grantor's mark on a membership.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OriginMark {
    grantor: String,
    /// [`REMOVED`], [`LOCAL_MAPPING`], or the hash of the mapping's left side.
    tag: String,
    pub group: String,
}

/// The marks on one user's memberships.
pub(super) struct Origins<'a> {
    state: &'a View,
    user: &'a str,
    prefix: String,
    marks: Vec<OriginMark>,
}

/// Hashing bounds the length of a mark's ID, and keeps personal data out of it.
fn short_hash(text: &str, hex_digits: usize) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..hex_digits].to_owned()
}

fn mapping_tag(value: &str) -> String {
    short_hash(value, 16)
}

/// The section that configures a provider or the directory.
pub(super) fn grantor_of(state: &View, upstream: &Upstream) -> SectionName {
    match state.directory().is_some_and(|directory| directory.issuer == upstream.issuer) {
        true => SectionName::Directory,
        false => SectionName::Upstream(upstream.name.clone()),
    }
}

/// The mappings that the cluster's settings have for a provider or the directory.
pub(super) fn stored_mappings<'a>(state: &'a View, section: &SectionName) -> &'a [(String, String)] {
    state.section(section).and_then(|it| it.provider.as_ref()).map_or(&[], |provider| &provider.groups)
}

/// Whether the grantor is a provider at which an account can have this issuer. A provider that this node does not have
/// may be in another node's configuration, with any issuer.
fn is_provider_of(state: &View, grantor: &str, issuer: &str) -> bool {
    let Some(SectionName::Upstream(name)) = SectionName::parse(grantor) else { return false };
    state.upstreams().find(|provider| provider.name == name).is_none_or(|it| it.account_issuer() == issuer)
}

impl OriginMark {
    /// The mark of the mapping `value = group`.
    pub fn grant(state: &View, grantor: &SectionName, value: &str, group: &str) -> OriginMark {
        let tag = if state.is_overridden(grantor) { LOCAL_MAPPING.to_owned() } else { mapping_tag(value) };
        OriginMark { grantor: grantor.to_string(), tag, group: group.to_owned() }
    }

    pub fn removal(grantor: &SectionName, group: &str) -> OriginMark {
        OriginMark { grantor: grantor.to_string(), tag: REMOVED.to_owned(), group: group.to_owned() }
    }

    fn parse(text: &str) -> Option<OriginMark> {
        let mut parts = text.split(SEPARATOR).map(str::to_owned);
        Some(OriginMark { grantor: parts.next()?, tag: parts.next()?, group: parts.next()? })
    }

    pub fn is_removal(&self) -> bool {
        self.tag == REMOVED
    }

    /// Whether this is the grant of a mapping that the cluster's settings no longer have.
    fn is_obsolete(&self, state: &View) -> bool {
        let section = SectionName::parse(&self.grantor).filter(|_| !self.is_removal() && self.tag != LOCAL_MAPPING);
        let is_own = |(value, group): &(String, String)| {
            state.group_key(group) == self.group && mapping_tag(value) == self.tag
        };
        // A mark can arrive before its section, whereas a removed section leaves a tombstone.
        section.is_some_and(|section| {
            !stored_mappings(state, &section).iter().any(is_own) && !state.stored_sections(&section).is_empty()
        })
    }
}

impl<'a> Origins<'a> {
    pub fn read(state: &'a View, user: &'a str, sub: Sub) -> Origins<'a> {
        let prefix = format!("/origin/{}", short_hash(&format!("{user}{SEPARATOR}{sub}"), 24));
        let ids = state.ids(ScimMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix));
        let marks = ids.filter_map(OriginMark::parse).collect();
        Origins { state, user, prefix, marks }
    }

    /// `None` if the user does not exist.
    pub fn of_user(state: &'a View, user: &'a str) -> Option<Origins<'a>> {
        Some(Origins::read(state, user, *state.get::<Sub>(user)?))
    }

    pub(crate) fn marks_by(&self, grantor: &SectionName) -> BTreeSet<OriginMark> {
        let grantor = grantor.to_string();
        self.marks.iter().filter(|mark| mark.grantor == grantor).cloned().collect_tree()
    }

    fn id(&self, OriginMark { grantor, tag, group }: &OriginMark) -> String {
        format!("{}{grantor}{SEPARATOR}{tag}{SEPARATOR}{group}", self.prefix)
    }

    pub fn add(&self, mark: &OriginMark) -> Change {
        Change::scim_mark(self.id(mark))
    }

    pub fn remove(&self, mark: &OriginMark) -> Change {
        Change::remove::<ScimMark>(&self.id(mark))
    }

    pub(crate) fn remove_all(&self) -> Vec<Change> {
        self.marks.iter().map(|mark| self.remove(mark)).collect()
    }

    /// Whether a current mapping of a provider or the directory has granted this membership.
    pub(crate) fn is_granted_upstream(&self, group: &str) -> bool {
        self.marks.iter().any(|mark| mark.group == group && !mark.is_removal() && !self.has_lapsed(mark))
    }

    /// Whether a grant has lost its mapping, or the user no longer has an account at its provider. A sign-in on one
    /// node can grant a group while another node unlinks the account.
    fn has_lapsed(&self, mark: &OriginMark) -> bool {
        let state = self.state;
        let is_linked = |account: &String| {
            state.last_upstream_identity(account).is_some_and(|link| {
                !link.is_removed && link.user == self.user && is_provider_of(state, &mark.grantor, &link.issuer)
            })
        };
        let needs_account =
            !mark.is_removal() && matches!(SectionName::parse(&mark.grantor), Some(SectionName::Upstream(_)));

        mark.is_obsolete(state) || needs_account && !state.listed_accounts(self.user).iter().any(is_linked)
    }

    /// Whether a mapping of the user's SCIM source has granted this membership.
    pub(crate) fn is_granted_by_source(&self, group: &str) -> bool {
        let record = self.state.scim_record(Namespace::Users, self.user);
        record.is_some_and(|it| self.state.has_scim_mark(&ScimFact::Granted.id(&it.source, &it.id, group)))
    }

    /// The changes that withdraw what removed mappings and unlinked accounts have granted, unless another mapping has
    /// granted it too.
    pub(crate) fn withdraw_obsolete(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        for mark in self.marks.iter().filter(|mark| self.has_lapsed(mark)) {
            let group = &mark.group;
            if !self.is_granted_upstream(group) && !self.is_granted_by_source(group) {
                changes
                    .extend(Change::remove_if_present::<Membership>(self.state, &Membership::id(self.user, group)));
            }
            changes.push(self.remove(mark));
        }
        changes
    }

    /// The changes that withdraw what the provider with this issuer has granted.
    pub(super) fn withdraw_provider_grants(&self, issuer: &str) -> Vec<Change> {
        self.withdraw_grants(|grantor| is_provider_of(self.state, grantor, issuer))
    }

    /// The changes that withdraw the grants of the matching grantors. As after leaving an upstream group, only the
    /// user's SCIM source keeps such a membership: another account must grant it again at its next sign-in.
    fn withdraw_grants(&self, matches: impl Fn(&str) -> bool) -> Vec<Change> {
        let grants = self.marks.iter().filter(|mark| !mark.is_removal() && matches(&mark.grantor));
        let groups: BTreeSet<&str> = grants.clone().map(|mark| mark.group.as_str()).collect_tree();

        let memberships = groups.into_iter().filter_map(|group| self.withdraw_membership(group));
        memberships.chain(grants.map(|mark| self.remove(mark))).collect()
    }

    fn withdraw_membership(&self, group: &str) -> Option<Change> {
        Change::remove_if_present::<Membership>(self.state, &Membership::id(self.user, group))
            .filter(|_| !self.is_granted_by_source(group))
    }

    /// The grantors that could restore this membership.
    fn possible_grantors(&self, group: &str, sub: Sub) -> BTreeSet<SectionName> {
        let (state, user) = (self.state, self.user);
        let maps = |upstream: &Upstream| upstream.groups.iter().any(|(_, ours)| state.group_key(ours) == group);
        let marks = self.marks.iter().filter(|mark| mark.group == group);
        let mut grantors: BTreeSet<SectionName> =
            marks.filter_map(|it| SectionName::parse(&it.grantor)).collect_tree();
        for (_, account) in state.upstream_identities(user) {
            let providers = state.upstreams().filter(|it| it.account_issuer() == account.issuer && maps(it));
            grantors.extend(providers.map(|provider| grantor_of(state, provider)));
        }
        let subject = state.credential(user).and_then(Credential::directory_subject);
        if let Some((directory, subject)) = state.directory().zip(subject) {
            let account = UpstreamIdentity::id(directory.account_issuer(), subject);
            let is_granted = maps(directory) || state.groups_from_account(&account, user, sub).contains(group);
            grantors.extend(is_granted.then_some(SectionName::Directory));
        }
        if let Some(record) = state.scim_record(Namespace::Users, user) {
            // A source edits its own groups through the same request as an administrator.
            if state.scim_record(Namespace::Groups, group).is_some_and(|it| it.source == record.source) {
                return BTreeSet::new();
            }
            let is_granted = mapped_source_groups(state, user, record).contains(group);
            grantors.extend(is_granted.then(|| SectionName::ScimSource(record.source.clone())));
        }
        grantors
    }
}

/// The changes that record an administrator's change of a membership. A removal lasts until an administrator adds the
/// user again, or a grantor stops listing the user and later lists them again. Grants stay marked, so that undoing a
/// removal does not make the membership outlast its mapping.
pub(crate) fn record_manual_change(state: &View, user: &str, sub: Sub, group: &str, belongs: bool) -> Vec<Change> {
    let origins = Origins::read(state, user, sub);
    if belongs {
        let removals = origins.marks.iter().filter(|mark| mark.is_removal() && mark.group == group);
        return removals.map(|mark| origins.remove(mark)).collect();
    }
    let grantors = origins.possible_grantors(group, sub);
    grantors.iter().map(|grantor| origins.add(&OriginMark::removal(grantor, group))).collect()
}

impl View {
    /// The mapped groups from which an administrator has removed a user, and to which a mapping could add them again.
    pub fn overridden_mapped_groups(&self, user: &str) -> BTreeSet<String> {
        let marks = Origins::of_user(self, user).into_iter().flat_map(|origins| origins.marks);
        marks.filter(|mark| mark.is_removal() && !self.is_member(user, &mark.group)).map(|it| it.group).collect_tree()
    }
}
