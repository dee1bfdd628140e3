//! The settings that apply on a node: the cluster's sections, unless the node's own configuration overrides them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;

use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::crdt::{Cell, Dot, DottedStore, VersionVector};
use crate::state::{
    CellId, CollectionValue, MergedSection, SectionName, SiteLogo, StoredSection, UpstreamIdentity, Value, View,
};

/// The merged sections. The index is derived from the cells and changes with them, so a removed provider stops working
/// in the first view that contains the removal.
#[derive(Clone, Debug, Default)]
pub struct SettingsIndex {
    sections: OrdMap<SectionName, Arc<MergedSection>>,
    removals: OrdMap<SectionName, Arc<UserSourceRemoval>>,
}

/// The removal of a source of users.
#[derive(Debug)]
struct UserSourceRemoval {
    /// The writes that removed it.
    dots: Vec<Dot>,
    /// The issuers of its accounts, according to all concurrent values.
    issuers: BTreeSet<String>,
}

impl SettingsIndex {
    /// The index of these cells.
    pub fn from_cells(cells: &DottedStore<CellId, Value>) -> SettingsIndex {
        let mut index = SettingsIndex::default();
        let from_first = cells.range(CellId::of::<StoredSection>("")..);
        for (id, cell) in from_first.take_while(|(id, _)| id.collection == StoredSection::COLLECTION) {
            index.update(&id.id, Some(cell));
        }
        index
    }

    fn update(&mut self, id: &str, cell: Option<&Cell<Value>>) {
        let Some(name) = SectionName::parse(id) else { return };
        self.sections.remove(&name);
        self.removals.remove(&name);
        let Some(cell) = cell else { return };
        if let Some(merged) = MergedSection::from_cell(&name, cell) {
            self.sections.insert(name, Arc::new(merged));
            return;
        }
        let values = || cell.siblings().filter_map(|it| Some((it.dot, it.value.read::<StoredSection>()?)));
        let dots = values().filter(|(_, value)| value.is_removed).map(|(dot, _)| dot).collect();
        let issuers = values().filter_map(|(_, value)| value.account_issuer(&name)).collect_tree();
        if name.is_user_source() {
            self.removals.insert(name, Arc::new(UserSourceRemoval { dots, issuers }));
        }
    }
}

impl View {
    /// Updates the index of settings after a cell has changed.
    pub fn update_settings_index(&mut self, cell: &CellId) {
        if cell.collection == StoredSection::COLLECTION {
            self.settings.update(&cell.id, self.cells.get(cell));
        }
    }

    /// The cluster's value of a section, whether or not this node overrides it.
    pub fn section(&self, name: &SectionName) -> Option<&Arc<MergedSection>> {
        self.settings.sections.get(name)
    }

    /// All sections that the cluster has, whether or not this node overrides them.
    pub fn sections(&self) -> impl Iterator<Item = (&SectionName, &Arc<MergedSection>)> {
        self.settings.sections.iter()
    }

    /// The cluster's value of a section, if it applies on this node.
    pub fn applied_section(&self, name: &SectionName) -> Option<&Arc<MergedSection>> {
        self.section(name).filter(|_| !self.is_overridden(name))
    }

    /// The readable concurrent values in a section's cell, including removals.
    pub fn stored_sections(&self, name: &SectionName) -> Vec<&StoredSection> {
        let siblings = self.cell(StoredSection::COLLECTION, &name.to_string()).into_iter().flat_map(Cell::siblings);
        siblings.filter_map(|sibling| sibling.value.read()).collect()
    }

    pub(crate) fn site_image(&self, id: &str) -> Option<&SiteLogo> {
        self.section(&SectionName::Pages).and_then(|_| self.get(id))
    }

    /// The images that the cluster stores for a section, with their keys.
    pub fn section_images(&self, name: &SectionName) -> Vec<(&'static str, &[u8])> {
        let cells = SiteLogo::CELLS.into_iter().filter(|_| *name == SectionName::Pages);
        cells.filter_map(|(key, id)| Some((key, &self.site_image(id)?.bytes[..]))).collect()
    }

    /// Whether this node's configuration file or environment sets the section.
    pub fn is_overridden(&self, name: &SectionName) -> bool {
        let is_local = |name: &str| self.config.local_sections.contains_key(name);
        match name {
            SectionName::Mail => is_local("mail"),
            SectionName::Pages => is_local("pages"),
            SectionName::Keycloak
            | SectionName::Notifications
            | SectionName::General(_)
            | SectionName::Provisioning(_)
            | SectionName::Webhook(_)
            | SectionName::ScimSource(_) => false,
            SectionName::Directory => self.config.directory.is_some() || is_local("directory"),
            SectionName::Upstream(name) => self.config.upstreams.iter().any(|own| own.name == *name),
        }
    }

    /// The upstream providers at which users can sign in on this node: its own, then the cluster's.
    pub fn upstreams(&self) -> impl Iterator<Item = &Upstream> {
        let offered = self.sections().filter(|(name, section)| {
            matches!(name, SectionName::Upstream(_)) && !section.is_suspended && !self.is_overridden(name)
        });
        self.config.upstreams.iter().chain(offered.filter_map(|(_, section)| section.provider.as_ref()))
    }

    /// The directory that checks passwords on this node.
    pub fn directory(&self) -> Option<&Upstream> {
        self.config.directory.as_ref().or_else(|| self.applied_section(&SectionName::Directory)?.provider.as_ref())
    }

    /// The sections that are not the same on all members, each with the names of the members that override it.
    pub fn differing_sections(&self) -> BTreeMap<&str, BTreeSet<&str>> {
        let is_member = |node| node == self.identity.node || self.pinned.contains_key(&node);
        let members: Vec<_> = self.nodes.values().filter(|record| is_member(record.node)).collect();
        let mut overriding: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for record in &members {
            for section in record.local_sections.keys() {
                overriding.entry(section).or_default().insert(&record.name);
            }
        }
        overriding.retain(|section, _| {
            let stored = SectionName::parse(section).and_then(|name| self.section(&name));
            let stored = stored.map(|merged| merged.settings.fingerprint());
            let applied = members.iter().map(|record| record.local_sections.get(*section).copied().or(stored));
            applied.chain(stored.map(Some)).collect_tree::<BTreeSet<_>>().len() > 1
        });
        overriding
    }

    /// The users who have an account under one of these issuers.
    pub(crate) fn users_with_account(&self, issuers: &BTreeSet<String>) -> BTreeSet<&str> {
        self.account_owners(self.ids(UpstreamIdentity::COLLECTION, ""), issuers, |_| true)
    }

    /// The users whose account was linked concurrently with the removal of its source, if the merge of a delta has
    /// brought the two together for the first time. The node that removed the source could not end their sessions.
    ///
    /// `before` and `sender` are the version vectors of the two sides, and `changed` the cells that the merge changed.
    pub(crate) fn users_missed_by_removals(
        &self,
        before: &VersionVector,
        sender: &VersionVector,
        changed: &[CellId],
    ) -> BTreeSet<&str> {
        let mut users = BTreeSet::new();
        for removal in self.settings.removals.values() {
            // The removal is new here: its sender could not have acted on the links that it lacks.
            if removal.dots.iter().any(|dot| !before.knows(*dot)) {
                let accounts = self.ids(UpstreamIdentity::COLLECTION, "");
                users.extend(self.account_owners(accounts, &removal.issuers, |dot| !sender.knows(dot)));
            }
            // The sender lacks the removal, so the links that it brings were made concurrently.
            if removal.dots.iter().any(|dot| !sender.knows(*dot)) {
                let accounts = changed.iter().filter(|cell| cell.collection == UpstreamIdentity::COLLECTION);
                let accounts = accounts.map(|cell| &cell.id);
                users.extend(self.account_owners(accounts, &removal.issuers, |dot| !before.knows(dot)));
            }
        }
        users
    }

    /// The owners of those accounts that belong to one of the issuers, and were linked by a selected write.
    fn account_owners<'a>(
        &self,
        ids: impl Iterator<Item = &'a Arc<str>>,
        issuers: &BTreeSet<String>,
        is_selected: impl Fn(Dot) -> bool,
    ) -> BTreeSet<&str> {
        // The collection's other cells, which list and describe accounts, have a control character in their IDs.
        let cells = ids.filter(|id| !id.contains(char::is_control));
        let links = cells.filter_map(|id| self.cell(UpstreamIdentity::COLLECTION, id)).flat_map(Cell::siblings);
        let links =
            links.filter(|link| is_selected(link.dot)).filter_map(|link| link.value.read::<UpstreamIdentity>());
        links
            .filter(|link| !link.is_removed && issuers.contains(&link.issuer))
            .filter(|link| self.user(&link.user).is_some_and(|user| user.sub == link.sub))
            .map(|link| link.user.as_str())
            .collect_tree()
    }
}
