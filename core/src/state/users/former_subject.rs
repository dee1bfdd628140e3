//! Stores the `sub` values that imported users had at their previous server, and tracks which user owns or owned each
//! value.
//!
//! A former subject is used only for output: no request looks a user up by it. It stays reserved after a deletion,
//! without the user's name, because importing it for another user would hand over the accounts in apps. Users who were
//! created here get a reservation only when they are deleted, unless an older build deletes them; until then an
//! in-memory index finds them.
//!
//! If two sides of a partition import one `sub` for different users, both are disabled until one is deleted, because a
//! timestamp cannot show which of them owns those accounts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use imbl::OrdSet;
use minicbor::{Decode, Encode};

use crate::codec;
use crate::compact::CollectTree;
use crate::config::{MAX_ID_BYTES, MAX_VALUE_BYTES};
use crate::crdt::{Cell, DottedStore, latest};
use crate::fault::Invalid;
use crate::state::text::{MAX_NAME_BYTES, check_text};
use crate::state::{CellId, Collection, CollectionValue, Sub, Value, View};

/// The maximum length of a `sub` claim (OpenID Connect Core, section 2).
pub const MAX_SUBJECT_BYTES: usize = 255;

/// The `sub` values that apps receive instead of a user's [`Sub`]. The ID of the cell is the login name.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FormerSubjects {
    /// The user.
    #[n(0)]
    pub sub: Sub,
    /// The value for apps with public subject identifiers.
    #[n(1)]
    pub public: Option<String>,
    /// The values for individual apps, by client ID. They take precedence.
    #[n(2)]
    pub by_app: BTreeMap<String, String>,
}

/// Reserves a `sub` for an imported or deleted user, permanently. The ID of the cell is [`SubjectOwner::id`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SubjectOwner {
    /// The user.
    #[n(0)]
    pub sub: Sub,
    /// The login name; `None` after the user was deleted.
    #[n(1)]
    pub user: Option<String>,
    /// A deleted user's former subjects, in the cell of their [`Sub`]. Logout tokens are sent after the deletion.
    #[n(2)]
    pub former: Option<FormerSubjects>,
}

/// Who has or had a `sub`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubjectOwnership {
    /// The user with this login name.
    User(String),
    /// A user who no longer exists.
    Deleted,
}

/// Indexes that are derived from the cells. They may list too much, so readers check the cells.
#[derive(Clone, Default)]
pub(super) struct SubjectIndex {
    /// The login names by [`Sub`]. Only an import needs it, so the first lookup builds it.
    users_by_sub: Arc<OnceLock<OrdSet<(Sub, Arc<str>)>>>,
    /// The login names and cell IDs of [`SubjectOwner`] cells that have had several owners.
    contested: OrdSet<(Arc<str>, Arc<str>)>,
}

impl FormerSubjects {
    /// Checks that a text can be a `sub` claim.
    ///
    /// # Errors
    /// If it is empty, too long or not printable ASCII.
    pub(crate) fn check_subject(text: &str) -> Result<(), Invalid> {
        let is_printable = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        if is_printable && (1..=MAX_SUBJECT_BYTES).contains(&text.len()) && text.trim() == text {
            return Ok(());
        }
        let problem = format!(
            "must be 1 to {MAX_SUBJECT_BYTES} printable ASCII characters, without leading or trailing spaces"
        );
        Err(Invalid::new("sub", problem))
    }

    /// All values. One may occur several times.
    pub fn all(&self) -> impl Iterator<Item = &str> {
        self.public.iter().chain(self.by_app.values()).map(String::as_str)
    }
}

impl SubjectOwner {
    /// The ID of the cell for a `sub`. Apps that parse UUIDs ignore their case, so all spellings of one share a cell.
    pub fn id(subject: &str) -> String {
        Sub::parse(subject).map_or_else(|| subject.to_owned(), |sub| sub.to_string())
    }

    fn matches(&self, user: &str, sub: Sub) -> bool {
        self.sub == sub && self.user.as_deref() == Some(user)
    }
}

impl CollectionValue for FormerSubjects {
    const COLLECTION: Collection = Collection(62);
    const NAME: &'static str = "former_subjects";

    fn check(&self) -> Result<(), Invalid> {
        self.by_app.keys().try_for_each(|client| check_text("client_id", client, MAX_ID_BYTES))?;
        self.all().try_for_each(FormerSubjects::check_subject)
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

impl CollectionValue for SubjectOwner {
    const COLLECTION: Collection = Collection(61);
    const NAME: &'static str = "subject_owners";

    fn check(&self) -> Result<(), Invalid> {
        check_text("user", self.user.as_deref().unwrap_or_default(), MAX_NAME_BYTES)?;
        self.former.as_ref().map_or(Ok(()), FormerSubjects::check)
    }
}

impl SubjectIndex {
    pub fn from_cells(cells: &DottedStore<CellId, Value>) -> SubjectIndex {
        let mut index = SubjectIndex::default();
        collection_cells(cells, SubjectOwner::COLLECTION).for_each(|(id, cell)| index.index_owners(id, cell));
        index
    }

    /// Updates the indexes after a cell changed.
    pub(crate) fn update_for_cell(&mut self, cells: &DottedStore<CellId, Value>, changed: &CellId) {
        match changed.collection {
            SubjectOwner::COLLECTION => {
                cells.get(changed).into_iter().for_each(|cell| self.index_owners(&changed.id, cell));
            }
            // Older views share the index, and must not build it for this one: `make_mut` separates them.
            Sub::COLLECTION => {
                if let Some(users) = Arc::make_mut(&mut self.users_by_sub).get_mut() {
                    users.extend(
                        cells.get(changed).into_iter().flat_map(decode_subs).map(|sub| (sub, changed.id.clone())),
                    );
                }
            }
            _ => {}
        }
    }

    fn index_owners(&mut self, id: &Arc<str>, cell: &Cell<Value>) {
        if cell.siblings().nth(1).is_some() && cell_owners(cell).any(|one| has_other_owner(cell, one)) {
            let users = cell_owners(cell).filter_map(|owner| owner.user.as_deref());
            self.contested.extend(users.map(|user| (Arc::<str>::from(user), id.clone())));
        }
    }
}

impl View {
    /// The former subjects of the user who has or had this login name and [`Sub`].
    pub fn former_subjects(&self, user: &str, sub: Sub) -> Option<&FormerSubjects> {
        latest(self.all_of_person::<FormerSubjects>(sub, user), self.latest_stamp())?.value.read()
    }

    /// The former subjects that a deleted user had.
    pub(crate) fn former_subjects_of_deleted(&self, sub: Sub) -> Option<&FormerSubjects> {
        self.subject_owners(&sub.to_string()).find_map(|owner| owner.former.as_ref())
    }

    /// The `sub` that apps receive for a user, unless they have pairwise or individual subject identifiers.
    pub fn public_subject(&self, user: &str, sub: Sub) -> String {
        self.former_subjects(user, sub).and_then(|former| former.public.clone()).unwrap_or_else(|| sub.to_string())
    }

    /// Who has or had this `sub`, for all apps or for one. Takes O(log n), after the first call has built an index.
    pub fn subject_ownership(&self, subject: &str) -> Option<SubjectOwnership> {
        let mut owners = self.subject_owners(&SubjectOwner::id(subject)).peekable();
        if owners.peek().is_some() {
            let user = owners.find(|owner| self.owner_exists(owner)).and_then(|owner| owner.user.clone());
            return Some(user.map_or(SubjectOwnership::Deleted, SubjectOwnership::User));
        }
        let sub = Sub::parse(subject)?;
        let users = self.aliases.subject_index().users_by_sub.get_or_init(|| {
            let all = collection_cells(&self.cells, Sub::COLLECTION);
            all.flat_map(|(user, cell)| decode_subs(cell).map(move |sub| (sub, user.clone()))).collect()
        });
        let first: (Sub, Arc<str>) = (sub, "".into());
        let listed = users.range(first..).take_while(|(other, _)| *other == sub);
        // The index never drops entries, so each candidate is checked against the stored values.
        let mut listed =
            listed.filter(|(_, user)| self.stored_subs(user).contains(&sub) && !self.is_merged_twin(user, sub));
        listed.next().map(|(_, user)| match self.get::<Sub>(user) == Some(&sub) {
            true => SubjectOwnership::User(user.to_string()),
            false => SubjectOwnership::Deleted,
        })
    }

    /// The login name of the user with this [`Sub`]. One scan is much cheaper than building the index.
    pub(in crate::state) fn find_user_by_sub(&self, sub: Sub) -> Option<&str> {
        let all = collection_cells(&self.cells, Sub::COLLECTION);
        let candidates = all.filter(|(_, cell)| decode_subs(cell).any(|stored| stored == sub));
        candidates
            .map(|(user, _)| &**user)
            .find(|user| self.get::<Sub>(user) == Some(&sub) && !self.is_merged_twin(user, sub))
    }

    /// A `sub` of this user that another node gave to another user concurrently. Apps could not distinguish the two, so
    /// both count as disabled until one is deleted.
    pub(crate) fn contested_subject(&self, user: &str, sub: Sub) -> Option<&str> {
        let contested = &self.aliases.subject_index().contested;
        if contested.is_empty() {
            return None;
        }
        let first: (Arc<str>, Arc<str>) = (user.into(), "".into());
        let mut ids = contested.range(first..).take_while(|(name, _)| **name == *user).map(|(_, id)| &**id);
        ids.find(|id| {
            let cell = self.cell(SubjectOwner::COLLECTION, id);
            cell.is_some_and(|cell| {
                cell_owners(cell).any(|owner| owner.matches(user, sub) && has_other_owner(cell, owner))
            })
        })
    }

    /// Whether a user with this subject identifier was deleted.
    pub(crate) fn is_deleted_subject(&self, sub: Sub) -> bool {
        self.subject_owners(&sub.to_string()).any(|owner| owner.user.is_none())
    }

    /// The login names of the users who may have a contested subject, in order. A name may occur several times.
    pub(super) fn possibly_contested_users(&self, after: &str) -> impl Iterator<Item = &str> + use<'_> {
        let first: (Arc<str>, Arc<str>) = (after.into(), "".into());
        let (after, listed) = (first.0.clone(), self.aliases.subject_index().contested.range(first..));
        listed.filter(move |(user, _)| *user != after).map(|(user, _)| &**user)
    }

    /// The cells that reserve a user's subjects once the user is deleted. A contested subject passes to the other user,
    /// and stays contested if there are several.
    pub(crate) fn owners_after_deletion(&self, user: &str) -> BTreeMap<String, SubjectOwner> {
        let mut cells = BTreeMap::new();
        for sub in self.stored_subs(user).into_iter().filter(|sub| self.surviving_twins(user, *sub).next().is_none())
        {
            let (own, former) = (sub.to_string(), self.former_subjects(user, sub));
            // The copy needs room for the other fields. A deletion must succeed even without it.
            let copy = former.filter(|former| codec::to_cbor(*former).len() + 64 <= MAX_VALUE_BYTES);
            for id in former.into_iter().flat_map(FormerSubjects::all).map(SubjectOwner::id).chain([own.clone()]) {
                let is_rival =
                    |owner: &&SubjectOwner| owner.user.as_deref() != Some(user) && self.owner_exists(owner);
                let rivals: Vec<&SubjectOwner> = self.subject_owners(&id).filter(is_rival).collect();
                let owner = match rivals.first() {
                    None => SubjectOwner { sub, user: None, former: copy.filter(|_| id == own).cloned() },
                    Some(first) if rivals.iter().all(|rival| rival == first) => (*first).clone(),
                    // Several other users still claim this subject, and a write would decide between them.
                    Some(_) => continue,
                };
                cells.insert(id, owner);
            }
        }
        cells
    }

    /// The [`Sub`] of the user with this login name, and those of users who were created concurrently under that name.
    fn stored_subs(&self, user: &str) -> BTreeSet<Sub> {
        self.cell(Sub::COLLECTION, user).into_iter().flat_map(decode_subs).collect_tree()
    }

    fn subject_owners<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a SubjectOwner> + use<'a> {
        self.cell(SubjectOwner::COLLECTION, id).into_iter().flat_map(cell_owners)
    }

    fn owner_exists(&self, owner: &SubjectOwner) -> bool {
        owner.user.as_deref().is_some_and(|user| self.get::<Sub>(user) == Some(&owner.sub))
    }
}

fn collection_cells(
    cells: &DottedStore<CellId, Value>,
    collection: Collection,
) -> impl Iterator<Item = (&Arc<str>, &Cell<Value>)> {
    let all = cells.range(CellId::new(collection, "")..).take_while(move |(id, _)| id.collection == collection);
    all.map(|(id, cell)| (&id.id, cell))
}

/// Decodes without caching: the index reads every user.
fn decode_subs(cell: &Cell<Value>) -> impl Iterator<Item = Sub> {
    cell.siblings().filter_map(|sibling| codec::from_cbor(sibling.value.raw()).ok())
}

fn cell_owners(cell: &Cell<Value>) -> impl Iterator<Item = &SubjectOwner> {
    cell.siblings().filter_map(|sibling| sibling.value.read())
}

/// Whether the cell also names a different or a deleted user.
fn has_other_owner(cell: &Cell<Value>, owner: &SubjectOwner) -> bool {
    cell_owners(cell).any(|other| other.user != owner.user)
}
