//! What `symbolon apply` records: which configuration owns an object, and which writes were made by a configuration
//! instead of an administrator. Neither record affects access, so builds that ignore them are safe.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use minicbor::{Decode, Encode};

use crate::codec;
use crate::compact::CollectTree;
use crate::config::MAX_VALUE_BYTES;
use crate::crdt::{Cell, Dot};
use crate::fault::Invalid;
use crate::state::{CellId, Collection, CollectionValue, Group, Scope, Value, View, status};

/// Separates the object and the configuration in the ID of an ownership record.
const SEPARATOR: char = '\u{1f}';

/// The kinds of objects that a configuration manages, in the order in which they are created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    /// A scope definition.
    Scope,
    /// A group.
    Group,
    /// A section of the cluster's settings.
    Settings,
    /// A user, with their group memberships.
    User,
    /// An app, with its access rule and denials.
    App,
}

/// A configuration's claim to one object, and what it last applied. Each configuration has its own cell.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Ownership {
    /// Distinguishes the object from others that had or will have its name, for example by a user's `sub`.
    #[n(0)]
    pub identity: String,
    /// The profile fields that the files set for a user, or the secrets that they set for an app.
    #[n(1)]
    pub fields: BTreeSet<String>,
    /// The access that the files grant: a user's groups, or the terms of an app's rule.
    #[n(2)]
    pub granted: BTreeSet<String>,
    /// The access that an administrator withdrew, and that the files no longer grant.
    #[n(3)]
    pub withdrawn: BTreeSet<String>,
    /// The secrets that the configuration set, each as `KEY:HASH`.
    #[n(4)]
    pub secrets: BTreeSet<String>,
    /// The name by which the files list a renamed user or group, if that is not its key.
    #[n(5)]
    pub listed_as: Option<String>,
    /// The object as the files stated it in the last run, in its stored encoding and without secrets. It is empty
    /// if that is unknown, and absent if an older build wrote the record.
    #[n(6)]
    #[cbor(with = "minicbor::bytes")]
    pub applied: Option<Vec<u8>>,
}

/// Marks the write that immediately precedes it as a configuration's. Any later or concurrent write to the same cell
/// has no mark, so it is recognized as an administrator's even if the value is the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppliedMark {}

impl ObjectKind {
    /// All kinds.
    pub const ALL: [ObjectKind; 5] = [Self::Scope, Self::Group, Self::Settings, Self::User, Self::App];

    /// The name in the admin API and in the IDs of cells.
    pub fn name(self) -> &'static str {
        match self {
            Self::Scope => "scope",
            Self::Group => "group",
            Self::Settings => "settings",
            Self::User => "user",
            Self::App => "app",
        }
    }

    /// The kind with this name.
    pub fn parse(name: &str) -> Option<ObjectKind> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl Ownership {
    /// The ID of a configuration's record for an object.
    pub fn id(kind: ObjectKind, key: &str, configuration: &str) -> String {
        format!("{}/{key}{SEPARATOR}{configuration}", kind.name())
    }

    /// The kind and key of the object, and the name of the configuration.
    pub fn parse(id: &str) -> Option<(ObjectKind, &str, &str)> {
        let (kind, rest) = id.split_once('/')?;
        let (key, configuration) = rest.split_once(SEPARATOR)?;
        Some((ObjectKind::parse(kind)?, key, configuration))
    }

    /// The value that the files stated in the last run.
    pub(crate) fn last_applied<T: CollectionValue>(&self) -> Option<T> {
        codec::from_cbor(self.applied.as_ref()?).ok()
    }

    pub(crate) fn set_applied<T: CollectionValue>(&mut self, value: &T) {
        // The record has other fields too.
        self.applied =
            Some(Some(codec::to_cbor(value)).filter(|it| it.len() <= MAX_VALUE_BYTES / 2).unwrap_or_default());
    }

    /// Combines the records of concurrent runs.
    fn join(mut self, other: Ownership) -> Ownership {
        // Concurrent runs applied different values, so the last applied one is unknown.
        if self.applied != other.applied {
            self.applied = Some(Vec::new());
        }
        self.fields.extend(other.fields);
        self.granted.extend(other.granted);
        self.withdrawn.extend(other.withdrawn);
        self.secrets.extend(other.secrets);
        self.listed_as = self.listed_as.max(other.listed_as);
        self
    }
}

impl AppliedMark {
    /// The ID of the mark for a cell.
    pub fn id(cell: &CellId) -> String {
        format!("{}/{}", cell.collection.0, cell.id)
    }
}

impl View {
    /// The IDs of all ownership records for a name, including those for former objects with that name.
    pub fn ownership_ids(&self, kind: ObjectKind, key: &str) -> Vec<&str> {
        let prefix = Ownership::id(kind, key, "");
        self.ids(Ownership::COLLECTION, &prefix).map(|id| &**id).take_while(|id| id.starts_with(&prefix)).collect()
    }

    /// The records of a former object that would apply to the one that a write to this cell creates. Users, apps and
    /// sections have an identity that prevents this. The policies remain the same object while they equal the defaults.
    pub(crate) fn inherited_ownership(&self, cell: &CellId) -> Vec<CellId> {
        let (kind, key) = match cell.collection {
            Scope::COLLECTION => (ObjectKind::Scope, &*cell.id),
            Group::COLLECTION => (ObjectKind::Group, &*cell.id),
            _ => return Vec::new(),
        };
        if self.value(cell.collection, &cell.id).is_some() {
            return Vec::new();
        }
        self.ownership_ids(kind, key).into_iter().map(CellId::of::<Ownership>).collect()
    }

    /// The configurations that own the object with this identity. A group, a scope or a section has several owners if
    /// they created it concurrently.
    pub fn owners(&self, kind: ObjectKind, key: &str, identity: &str) -> BTreeMap<String, Ownership> {
        let record = |id: &str| {
            let versions = self.cell(Ownership::COLLECTION, id)?.siblings();
            let versions = versions.filter_map(|sibling| sibling.value.read::<Ownership>());
            let own = versions.filter(|it| it.identity == identity);
            Some((Ownership::parse(id)?.2.to_owned(), own.cloned().reduce(Ownership::join)?))
        };
        self.ownership_ids(kind, key).into_iter().filter_map(record).collect_tree()
    }

    /// The values of a cell, each with whether a configuration wrote it.
    pub(crate) fn values_by_origin(&self, collection: Collection, id: &str) -> Vec<(&Value, bool)> {
        self.marked_values(collection, id, &CellId::of::<AppliedMark>(AppliedMark::id(&CellId::new(collection, id))))
    }

    fn marked_values(&self, collection: Collection, id: &str, mark: &CellId) -> Vec<(&Value, bool)> {
        let marks: Vec<_> = self.live_writes(mark.collection, &mark.id).collect();
        let siblings = self.cell(collection, id).into_iter().flat_map(Cell::siblings);
        let is_marked = |dot: Dot| {
            // A configuration writes its mark directly after the value, so the mark has the next sequence number.
            marks.iter().any(|mark| *mark == dot.replica.dot(dot.seq + 1))
        };
        siblings.map(|sibling| (sibling.value, is_marked(sibling.dot))).collect()
    }

    /// Whether a cell has a restriction, and only configurations have written it.
    pub(crate) fn is_restricted_by_apply(&self, collection: Collection, id: &str) -> bool {
        let mark = CellId::of::<AppliedMark>(AppliedMark::id(&CellId::new(collection, id)));
        self.is_restricted_with_mark(collection, id, &mark)
    }

    /// Whether a cell has a restriction, and each write of it was directly followed by one of `mark`.
    pub(in crate::state) fn is_restricted_with_mark(&self, collection: Collection, id: &str, mark: &CellId) -> bool {
        let mut values = self.marked_values(collection, id, mark);
        values.retain(|(value, _)| status::is_denial(value) && !status::is_enabled_with_former_subjects(value));
        !values.is_empty() && values.iter().all(|(_, is_applied)| *is_applied)
    }
}

impl CollectionValue for Ownership {
    const COLLECTION: Collection = Collection(68);
    const NAME: &'static str = "ownerships";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl CollectionValue for AppliedMark {
    const COLLECTION: Collection = Collection(69);
    const NAME: &'static str = "applied_marks";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// Omits the hashes of secrets.
impl fmt::Debug for Ownership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ownership").field("identity", &self.identity).finish_non_exhaustive()
    }
}
