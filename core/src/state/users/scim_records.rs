//! The users and groups that SCIM sources have provisioned: their attributes as sent, and the indexes that find them.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use serde_json::{Map, Value as Json};

use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::fault::{Invalid, Message};
use crate::state::name::normalize_name;
use crate::state::{
    CellId, Collection, CollectionValue, Group, Namespace, ScimSource, StoredSection, Sub, UpstreamIdentity, Value,
    View, status,
};
use crate::time::Wall;

/// The maximum size of one resource's attributes, as JSON.
pub(crate) const MAX_SCIM_ATTRIBUTE_BYTES: usize = 16 << 10;
const UUID_CHARS: usize = 36;

/// A resource's attributes under their names in RFC 7643, without `id`, `meta`, `password` and `members`.
pub type ScimAttributes = Map<String, Json>;

/// A provisioned user or group, as its source sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScimResource {
    /// The resource's `id`, a UUID.
    pub id: String,
    /// The key of the local user or group.
    pub key: String,
    /// The attributes as the source sent them.
    pub attributes: ScimAttributes,
    /// False if the source or an administrator has disabled the user.
    pub active: bool,
    /// When the resource was created.
    pub created: Wall,
    /// When its attributes last changed.
    pub modified: Wall,
}

/// An indexed attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScimLookup {
    /// The `id`.
    Id,
    /// A user's `userName` or a group's `displayName`, in any case.
    Name,
    /// The `externalId`.
    ExternalId,
    /// Any of the `emails`, in any case.
    Email,
}

/// A source's claim to a user or a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ScimRecord {
    /// The source's name.
    #[n(0)]
    pub source: String,
    /// The resource's `id`.
    #[n(1)]
    pub id: String,
    /// The user's subject identifier, so that a later user with the same key is not claimed. `None` for a group.
    #[n(2)]
    pub sub: Option<Sub>,
    /// Each top-level attribute as JSON.
    #[n(3)]
    pub attributes: BTreeMap<String, String>,
}

/// An index entry or a marker. The ID of its cell is its whole content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ScimMark {}

/// What a [`ScimMark`] records about a value.
#[derive(Clone, Copy)]
pub(crate) enum ScimFact {
    /// The resource with the mark's key has this attribute value.
    Attribute(Namespace, ScimLookup),
    /// The resource with this `id` was deleted, so the `id` is not used again.
    Retired,
    /// The user with this `externalId` was deleted, so a sign-in must not create them again.
    Deleted,
    /// The source deleted the user with this [identity](ScimRecord::identity), whom an administrator had disabled or
    /// scheduled for offboarding.
    Blocked,
    /// The source deleted a user with this identity. The mark's key is the subject and the key of that user.
    Predecessor,
    /// The deleted user with this [identity](ScimRecord::identity) had the name that follows it in the value, and
    /// may get it again.
    Named,
    /// In store version 2, a mapping added the user with this `id` to the group with the mark's key.
    Granted,
    /// The upstream account with the mark's key has signed in with this value of the link claim.
    Account,
    /// An administrator decided who the user with this normalized `userName` is. The mark's key is the subject and the
    /// key of an existing user, or `separate` for a new one.
    Approved,
    /// The source deactivated or deleted a person who is also a local user, and may not disable that user. The value
    /// is empty, and the mark's key is the subject and the key of that user.
    Leaver,
    /// The provisioned duplicate of a local user was deleted or got another `externalId`, so the source can no longer
    /// deactivate that person. The value and the key are those of a `Leaver` mark.
    Orphan,
}

impl CollectionValue for ScimRecord {
    const COLLECTION: Collection = Collection(87);
    const NAME: &'static str = "scim_resources";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl CollectionValue for ScimMark {
    const COLLECTION: Collection = Collection(88);
    const NAME: &'static str = "scim_marks";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl ScimMark {
    pub(crate) fn value() -> Value {
        Value::from_bytes(&crate::codec::to_cbor(&ScimMark {}))
    }

    /// The ID of the mark that directly follows a source's disabling of a user, as an `AppliedMark` does for `apply`.
    pub(crate) fn disabling_id(user: &str) -> String {
        format!("/disabled/{user}")
    }
}

impl ScimFact {
    pub(crate) fn prefix(self, source: &str) -> String {
        let (kind, tag) = match self {
            ScimFact::Attribute(kind, ScimLookup::Id) => (kind.noun(), "-id"),
            ScimFact::Attribute(kind, ScimLookup::Name) => (kind.noun(), "-name"),
            ScimFact::Attribute(kind, ScimLookup::ExternalId) => (kind.noun(), "-external"),
            ScimFact::Attribute(kind, ScimLookup::Email) => (kind.noun(), "-email"),
            ScimFact::Retired => ("", "retired"),
            ScimFact::Deleted => ("", "deleted"),
            ScimFact::Blocked => ("", "blocked"),
            ScimFact::Predecessor => ("", "predecessor"),
            ScimFact::Named => ("", "named"),
            ScimFact::Granted => ("", "granted"),
            ScimFact::Account => ("", "account"),
            ScimFact::Approved => ("", "approved"),
            ScimFact::Leaver => ("", "leaver"),
            ScimFact::Orphan => ("", "orphan"),
        };
        format!("{source}/{kind}{tag}/")
    }

    /// The ID of a mark. Values are hashed, which bounds its length and keeps personal data out of lasting marks.
    pub fn id(self, source: &str, value: &str, key: &str) -> String {
        let hash = |value: &str| Sub::derive_uuid("symbolon 2026 SCIM index", &[value]).to_string();
        let value = match self {
            ScimFact::Attribute(_, ScimLookup::Id) if value.len() == UUID_CHARS => value.to_owned(),
            ScimFact::Attribute(_, ScimLookup::Name | ScimLookup::Email) | ScimFact::Approved => {
                hash(&normalize_name(value))
            }
            _ => hash(value),
        };
        format!("{}{value}{key}", self.prefix(source))
    }
}

impl ScimRecord {
    /// The attribute that names a resource.
    pub(crate) fn name_attribute(kind: Namespace) -> &'static str {
        match kind {
            Namespace::Users => "userName",
            Namespace::Groups => "displayName",
        }
    }

    /// This record with other attributes.
    pub(crate) fn with_attributes(&self, attributes: &ScimAttributes) -> Result<ScimRecord, Invalid> {
        let attributes =
            attributes.iter().map(|(name, it)| (name.clone(), it.to_string())).collect_tree::<BTreeMap<_, _>>();
        if attributes.iter().map(|(name, json)| name.len() + json.len()).sum::<usize>() > MAX_SCIM_ATTRIBUTE_BYTES {
            let message = Message::new(
                "scim_resource_too_large",
                "a resource's attributes must not exceed {count} bytes: send fewer attributes",
                &[&MAX_SCIM_ATTRIBUTE_BYTES],
            );
            return Err(Invalid::with_message("attributes", message));
        }
        Ok(ScimRecord { source: self.source.clone(), id: self.id.clone(), sub: self.sub, attributes })
    }

    pub(crate) fn attribute(&self, name: &str) -> Json {
        self.attributes.get(name).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    pub(crate) fn all_attributes(&self) -> ScimAttributes {
        self.attributes.keys().map(|name| (name.clone(), self.attribute(name))).collect_tree()
    }

    pub(crate) fn name(&self, kind: Namespace) -> String {
        self.attribute(ScimRecord::name_attribute(kind)).as_str().unwrap_or_default().to_owned()
    }

    pub(crate) fn external_id(&self) -> Option<String> {
        self.attribute("externalId").as_str().filter(|id| !id.is_empty()).map(str::to_owned)
    }

    /// What identifies the resource at its source.
    pub(crate) fn identity(&self, kind: Namespace) -> String {
        let by_name = || format!("name {}", normalize_name(&self.name(kind)));
        self.external_id().map_or_else(by_name, |id| format!("external {id}"))
    }

    pub(crate) fn cell_id(&self, kind: Namespace, key: &str) -> String {
        kind.compound_id(key, &self.id)
    }

    /// The IDs of the index entries that lead to this record.
    pub(crate) fn index_ids(&self, kind: Namespace, key: &str) -> BTreeSet<String> {
        let entry = |by, value: &str| ScimFact::Attribute(kind, by).id(&self.source, value, key);
        let mut ids = BTreeSet::from([entry(ScimLookup::Id, &self.id), entry(ScimLookup::Name, &self.name(kind))]);
        ids.extend(self.external_id().map(|id| entry(ScimLookup::ExternalId, &id)));
        let emails = self.attribute("emails");
        let addresses = emails.as_array().into_iter().flatten().filter_map(|email| email["value"].as_str());
        ids.extend(addresses.map(|address| entry(ScimLookup::Email, address)));
        ids
    }

    /// The index entry that only the resource's creation writes.
    fn creation_mark(&self, kind: Namespace, key: &str) -> String {
        ScimFact::Attribute(kind, ScimLookup::Id).id(&self.source, &self.id, key)
    }

    /// Whether a mapping's value names this group. Users can often name groups, so a name never stands for a UUID.
    pub(crate) fn matches_mapping(&self, value: &str) -> bool {
        self.external_id().as_deref() == Some(value)
            || self.name(Namespace::Groups) == value && Sub::parse(value).is_none()
    }
}

/// The source and the `id` in an entry of the index of users by `id`.
pub(super) fn parse_id_entry(entry: &str) -> Option<(&str, &str)> {
    let (source, rest) = entry.split_once('/')?;
    Some((source, rest.strip_prefix("user-id/")?.get(..UUID_CHARS)?))
}

impl View {
    /// The record of a provisioned user or group. It outlasts the removal of its source.
    pub fn scim_record(&self, kind: Namespace, key: &str) -> Option<&ScimRecord> {
        let exists = |record: &ScimRecord| match kind {
            Namespace::Users => record.sub.is_some() && self.get::<Sub>(key) == record.sub.as_ref(),
            Namespace::Groups => self.get::<Group>(key).is_some(),
        };
        // An edit that is concurrent with the deletion restores the record, but not the mark.
        let mut stored = self.stored_scim_records(kind, key).into_iter();
        stored.find(|record| exists(record) && self.has_scim_mark(&record.creation_mark(kind, key)))
    }

    /// The records under a key, including those of its former owners.
    pub(crate) fn stored_scim_records(&self, kind: Namespace, key: &str) -> Vec<&ScimRecord> {
        let ids = self.id_suffixes(ScimRecord::COLLECTION, kind, key).into_iter();
        ids.filter_map(|id| self.get(&kind.compound_id(key, id))).collect()
    }

    /// The source that manages a user or a group.
    pub fn scim_source_of(&self, kind: Namespace, key: &str) -> Option<ScimSource> {
        self.scim_source(&self.scim_record(kind, key)?.source)
    }

    /// The provider through which a provisioned user signs in.
    pub fn scim_provider_of(&self, user: &str) -> Option<&Upstream> {
        self.scim_provider(&self.scim_source_of(Namespace::Users, user)?)
    }

    pub(crate) fn scim_provider(&self, source: &ScimSource) -> Option<&Upstream> {
        self.upstreams().find(|upstream| upstream.name == source.provider)
    }

    pub(crate) fn has_scim_mark(&self, id: &str) -> bool {
        self.value(ScimMark::COLLECTION, id).is_some()
    }

    /// The keys of the marks for a value.
    pub(crate) fn scim_marks(&self, fact: ScimFact, source: &str, value: &str) -> Vec<&str> {
        let prefix = fact.id(source, value, "");
        self.ids(ScimMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix)).collect()
    }

    /// The keys and records with an attribute value. One `id` has several if two nodes created it under different
    /// names. The first of these twins represents the resource, and is a disabled one if there is any.
    pub(crate) fn scim_matches(
        &self,
        source: &str,
        kind: Namespace,
        by: ScimLookup,
        value: &str,
    ) -> Vec<(&str, &ScimRecord)> {
        let (fact, mut found) = (ScimFact::Attribute(kind, by), Vec::new());
        for key in self.scim_marks(fact, source, value) {
            // Concurrent edits can leave an entry for a value that lost the merge.
            let has_value = |record: &&ScimRecord| record.index_ids(kind, key).contains(&fact.id(source, value, key));
            if let Some(record) = self.scim_record(kind, key).filter(has_value) {
                found.insert(if self.is_scim_active(kind, key) { found.len() } else { 0 }, (key, record));
            }
        }
        found
    }

    /// Whether the resource was deleted on a node that did not have this record.
    pub(crate) fn is_retired(&self, record: &ScimRecord) -> bool {
        self.has_scim_mark(&ScimFact::Retired.id(&record.source, &record.id, ""))
    }

    fn is_scim_active(&self, kind: Namespace, key: &str) -> bool {
        kind == Namespace::Groups || !self.is_denied(status::USERS, key)
    }

    /// A source's resource with this `id`.
    pub fn scim_resource(&self, source: &str, kind: Namespace, id: &str) -> Option<ScimResource> {
        let (key, record) = *self.scim_matches(source, kind, ScimLookup::Id, id).first()?;
        let created = self.written(ScimMark::COLLECTION, &record.creation_mark(kind, key))?;
        Some(ScimResource {
            id: record.id.clone(),
            key: key.to_owned(),
            attributes: record.all_attributes(),
            active: self.is_scim_active(kind, key),
            created,
            modified: self.written(ScimRecord::COLLECTION, &record.cell_id(kind, key))?.max(created),
        })
    }

    /// A source's resources with this attribute value, in the order of their IDs.
    pub fn scim_find(&self, source: &str, kind: Namespace, by: ScimLookup, value: &str) -> Vec<ScimResource> {
        let ids =
            self.scim_matches(source, kind, by, value).into_iter().map(|it| &*it.1.id).collect_tree::<BTreeSet<_>>();
        ids.into_iter().filter_map(|id| self.scim_resource(source, kind, id)).collect()
    }

    /// The IDs and keys of a source's resources, in the order of their IDs.
    pub(crate) fn scim_entries(&self, source: &str, kind: Namespace) -> Vec<(&str, &str)> {
        let prefix = ScimFact::Attribute(kind, ScimLookup::Id).prefix(source);
        let entries = self.ids(ScimMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix));
        // Most users have their `id` as their `sub`, so a list need not decode their records.
        let exists = |(id, key): &(&str, &str)| {
            self.get::<Sub>(key).is_some_and(|sub| Some(*sub) == Sub::parse(id))
                || self.scim_record(kind, key).is_some_and(|record| record.id == *id)
        };
        entries.filter_map(|entry| entry.split_at_checked(UUID_CHARS)).filter(exists).collect()
    }

    /// The IDs of a source's resources, in order.
    pub fn scim_ids(&self, source: &str, kind: Namespace) -> Vec<&str> {
        let mut ids = Vec::from_iter(self.scim_entries(source, kind).into_iter().map(|(id, _)| id));
        ids.dedup();
        ids
    }

    /// The `id` and `userName` of each of a source's users in a group, or in one of its twins.
    pub fn scim_members(&self, source: &str, group_key: &str) -> Vec<(String, String)> {
        let record = self.scim_record(Namespace::Groups, group_key);
        let twins = record.map(|it| self.scim_matches(source, Namespace::Groups, ScimLookup::Id, &it.id));
        let members = twins.into_iter().flatten().flat_map(|(group, _)| self.members_after(group, ""));
        self.scim_references(source, Namespace::Users, members)
    }

    /// The `id` and `displayName` of each of a source's groups to which a user belongs.
    pub fn scim_groups_of(&self, source: &str, user_key: &str) -> Vec<(String, String)> {
        self.scim_references(source, Namespace::Groups, self.groups_of(user_key))
    }

    fn scim_references<'a>(
        &self,
        source: &str,
        kind: Namespace,
        keys: impl Iterator<Item = &'a str>,
    ) -> Vec<(String, String)> {
        let mut listed = BTreeSet::new();
        let records = keys.filter_map(|key| self.scim_record(kind, key));
        records
            .filter(|it| it.source == source && listed.insert(&it.id))
            .map(|it| (it.id.clone(), it.name(kind)))
            .collect()
    }

    /// Whether a user is disabled, and only a source has disabled them.
    pub fn is_disabled_by_scim(&self, user: &str) -> bool {
        self.is_restricted_with_mark(status::USERS, user, &CellId::of::<ScimMark>(ScimMark::disabling_id(user)))
    }

    /// Whether a user is disabled in a way that no source may undo.
    pub(crate) fn is_disabled_locally(&self, user: &str) -> bool {
        self.is_denied(status::USERS, user) && !self.is_disabled_by_scim(user)
    }

    /// Whether a source's mapping gives the members of this provisioned group a role.
    pub(crate) fn is_mapped_to_role(&self, group: &str) -> bool {
        let Some(record) = self.scim_record(Namespace::Groups, group) else { return false };
        let mut mappings = self.scim_source(&record.source).into_iter().flat_map(|source| source.groups);
        mappings.any(|(theirs, ours)| self.confers_role(self.group_key(&ours)) && record.matches_mapping(&theirs))
    }

    /// The accounts at the source's provider that are linked to a user, unless a source manages the user.
    pub(crate) fn unprovisioned_accounts(&self, source: &ScimSource, user: &str) -> Vec<String> {
        let provider = self.scim_provider(source).filter(|_| self.scim_source_of(Namespace::Users, user).is_none());
        let is_at_provider = |issuer: &str| provider.is_some_and(|provider| provider.account_issuer() == issuer);
        self.upstream_identities(user).into_iter().filter(|it| is_at_provider(&it.1.issuer)).map(|it| it.0).collect()
    }

    /// Whether an account's ID is enough for a source to take over this user. A local user with a role needs an
    /// approval, because that account may be the one that recovers from a compromised source.
    pub(crate) fn is_adoptable_by_id(&self, source: &ScimSource, user: &str) -> bool {
        let accounts = self.unprovisioned_accounts(source, user);
        let was_created_there = || self.creating_account(user).is_some_and(|it| accounts.contains(&it.0));
        !accounts.is_empty() && (!self.has_role(user) || was_created_there())
    }

    /// The unprovisioned user whose account at the source's provider has this record's `externalId`.
    pub(crate) fn linked_user(&self, source: &ScimSource, record: &ScimRecord) -> Option<&str> {
        let external_id = record.external_id()?;
        let by_subject = UpstreamIdentity::id(self.scim_provider(source)?.account_issuer(), &external_id);
        let accounts = match source.link_claim.as_str() {
            "sub" => vec![by_subject.as_str()],
            claim => self.scim_marks(ScimFact::Account, &source.name, &format!("{claim} {external_id}")),
        };
        accounts.into_iter().find_map(|account| {
            let user = self.upstream_identity(account)?.user.as_str();
            self.unprovisioned_accounts(source, user).iter().any(|own| own == account).then_some(user)
        })
    }

    /// The [linked user](View::linked_user), if the source may take them over without an approval.
    pub(crate) fn unprovisioned_user(&self, source: &ScimSource, record: &ScimRecord) -> Option<&str> {
        self.linked_user(source, record).filter(|user| self.is_adoptable_by_id(source, user))
    }

    /// The ID of a user's [`ScimFact::Leaver`] or [`ScimFact::Orphan`] mark. `None` if the user does not exist.
    pub(crate) fn local_user_mark(&self, fact: ScimFact, source: &str, user: &str) -> Option<String> {
        Some(fact.id(source, "", &format!("{} {user}", self.get::<Sub>(user)?)))
    }

    /// The keys of the active users who have a [`View::local_user_mark`].
    fn marked_local_users(&self, fact: ScimFact, source: &str) -> impl Iterator<Item = &str> {
        self.scim_marks(fact, source, "").into_iter().filter_map(|key| {
            let (sub, user) = key.split_once(' ')?;
            (self.get::<Sub>(user) == Some(&Sub::parse(sub)?) && self.is_active_user(user)).then_some(user)
        })
    }

    /// The keys of the active local users who had a role when this source deactivated or deleted the same person. A
    /// user whom an administrator has enabled since then is not listed.
    pub fn unmanaged_leavers(&self, source: &str) -> Vec<&str> {
        let left = |user| self.written(ScimMark::COLLECTION, &self.local_user_mark(ScimFact::Leaver, source, user)?);
        let marked = self.marked_local_users(ScimFact::Leaver, source);
        marked.filter(|user| self.written(status::USERS, user) <= left(user)).collect()
    }

    /// The keys of the active users whose provisioned duplicate was deleted, and whom no source has taken over since.
    pub fn orphaned_users(&self, source: &str) -> Vec<&str> {
        let marked = self.marked_local_users(ScimFact::Orphan, source);
        marked.filter(|user| self.scim_source_of(Namespace::Users, user).is_none()).collect()
    }

    /// The names of all sources, including removed ones, whose leavers are still reported.
    pub fn scim_source_names(&self) -> impl Iterator<Item = &str> {
        // A removed section leaves a tombstone.
        self.ids(StoredSection::COLLECTION, "scim.").map_while(|id| id.strip_prefix("scim."))
    }
}
