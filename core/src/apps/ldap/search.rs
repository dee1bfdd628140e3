//! The search operation. It advances in small steps, so that the node can stream a listing and serve other requests
//! meanwhile. Entries have a fixed order, so the paging cookie is the last entry's key, and is valid on every node.

use std::iter::Peekable;
use std::sync::Arc;

use super::condition::{FilterCondition, IndexLookup};
use super::dn::TreePosition;
use super::entry::{Entry, GroupEntry, LdapEntryKind, SearchEntry};
use super::filter::Filter;
use super::schema::AttributeSelection;
use super::tree::Tree;
use super::{LdapResult, ResultCode};
use crate::state::{CollectionValue, Group, Profile, View};

/// The entries that every tree has. Their keys are their positions, as digits.
const FIXED_ENTRIES: [(&str, TreePosition); 4] = [
    ("0", TreePosition::Base),
    ("1", TreePosition::Service),
    ("2", TreePosition::People),
    ("3", TreePosition::Groups),
];

/// A search request (RFC 4511, section 4.5.1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchRequest<'a> {
    /// The DN at which the search starts.
    pub base: &'a str,
    /// The levels that are searched.
    pub scope: Scope,
    /// The maximum number of entries on all pages together; 0 for no limit.
    pub size_limit: u32,
    /// Whether attributes are returned without their values.
    pub types_only: bool,
    /// The condition that entries must meet.
    pub filter: Filter<'a>,
    /// The attributes to return.
    pub attributes: Vec<&'a [u8]>,
    /// The paged results control, if the request has it.
    pub page: Option<PageRequest<'a>>,
}

/// The levels of a search, relative to its base.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The base entry.
    Base,
    /// Its children.
    OneLevel,
    /// The base entry and all below it.
    Subtree,
    /// All entries below the base entry.
    Subordinates,
}

/// The request for one page (RFC 2696).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRequest<'a> {
    /// The maximum number of entries on the page; 0 abandons the search.
    pub size: u32,
    /// The cookie of the previous page; empty for the first.
    pub cookie: &'a [u8],
}

/// The outcome of a bounded amount of work.
#[derive(Debug)]
pub enum SearchStep {
    /// There is nothing to send yet.
    Continue,
    /// A matching entry.
    Entry(SearchEntry),
    /// The search or its page is complete. The cookie is empty unless there is another page.
    Done(LdapResult, Vec<u8>),
}

/// The parts of a tree, in the order in which they are searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TreeSection {
    Fixed,
    Users,
    Groups,
}

/// How far a search has come. A client may forge it, but only skips entries by doing so.
struct SearchCursor {
    /// The number of entries returned on all pages.
    returned_count: u32,
    section: TreeSection,
    /// The key of the last returned entry.
    last_key: Arc<str>,
}

type KeyIter<'a> = Box<dyn Iterator<Item = Arc<str>> + Send + 'a>;

/// A search in progress.
pub struct Search<'a> {
    tree: &'a Tree<'a>,
    condition: FilterCondition,
    selection: AttributeSelection,
    types_only: bool,
    size_limit: u32,
    /// The entries that still fit on the page.
    remaining_on_page: u32,
    position: SearchCursor,
    /// The base entry, if it is the only candidate.
    sole_candidate: Option<Entry<'a>>,
    /// The keys of the entries that may match. The last section is the current one.
    candidates: Vec<(TreeSection, KeyIter<'a>)>,
    /// A group whose members are being read, the remaining candidates, and the members so far.
    group_in_progress: Option<(GroupEntry<'a>, KeyIter<'a>, Vec<Arc<str>>)>,
}

impl<'a> Search<'a> {
    /// Starts a search.
    ///
    /// # Errors
    /// The base entry does not exist or may not be read, or the cookie is invalid.
    pub fn start(tree: &'a Tree<'a>, request: &SearchRequest<'_>) -> Result<Search<'a>, LdapResult> {
        let (base, scope) = (tree.find_entry(request.base)?, request.scope);
        let position = SearchCursor::parse(request.page.map_or(&[][..], |page| page.cookie));
        let mut search = Search {
            tree,
            condition: FilterCondition::from_filter(&request.filter, tree),
            selection: AttributeSelection::parse(&request.attributes),
            types_only: request.types_only,
            size_limit: request.size_limit,
            remaining_on_page: request.page.map_or(u32::MAX, |page| page.size),
            position: position
                .ok_or(ResultCode::ProtocolError.with_message("the paged results cookie is invalid"))?,
            sole_candidate: None,
            candidates: Vec::new(),
            group_in_progress: None,
        };
        match base {
            Entry::Root if scope != Scope::Base => {
                return Err(ResultCode::NoSuchObject.with_message("search below the app's base DN"));
            }
            // A page size of zero abandons the search (RFC 2696).
            _ if search.remaining_on_page == 0 => {}
            Entry::Fixed(base) => search.add_candidates(&base, scope),
            leaf => search.sole_candidate = scope.includes_depth(0).then_some(leaf),
        }
        Ok(search)
    }

    fn add_candidates(&mut self, base: &TreePosition, scope: Scope) {
        let (tree, SearchCursor { section: first, last_key: last, .. }) = (self.tree, &self.position);
        let includes_children_of = |parent: TreePosition| match base {
            TreePosition::Base => scope.includes_depth(2),
            _ => *base == parent && scope.includes_depth(1),
        };
        // The candidates form a stack, so the sections are added in reverse order.
        for section in [TreeSection::Groups, TreeSection::Users, TreeSection::Fixed]
            .into_iter()
            .filter(|candidate| candidate >= first)
        {
            let after = if section == *first { last.clone() } else { Arc::default() };
            let keys: KeyIter<'a> = match (section, tree.bound_user_key()) {
                (TreeSection::Fixed, None) => {
                    let is_in_scope = |tree_position: &TreePosition| match tree_position == base {
                        true => scope.includes_depth(0),
                        false => *base == TreePosition::Base && scope.includes_depth(1),
                    };
                    let fixed = FIXED_ENTRIES
                        .into_iter()
                        .filter(|(key, tree_position)| **key > *after && is_in_scope(tree_position));
                    Box::new(fixed.map(|(key, _)| Arc::from(key)).collect::<Vec<_>>().into_iter())
                }
                (TreeSection::Users, only) if includes_children_of(TreePosition::People) => match only {
                    Some(user) => Box::new(Some(user.clone()).filter(|user| *user > after).into_iter()),
                    None => candidate_keys(tree, &self.condition, LdapEntryKind::User, &after),
                },
                (TreeSection::Groups, only) if includes_children_of(TreePosition::Groups) => match only {
                    Some(user) => user_group_keys(tree.view, user, &after),
                    None => candidate_keys(tree, &self.condition, LdapEntryKind::Group, &after),
                },
                _ => continue,
            };
            self.candidates.push((section, keys));
        }
    }

    /// Reads one candidate, or one member of a group.
    pub fn step(&mut self) -> SearchStep {
        let tree = self.tree;
        if let Some((group, mut keys, mut members)) = self.group_in_progress.take() {
            let Some(key) = keys.next() else {
                return self.evaluate_candidate(Entry::Group(GroupEntry { members: Some(members.into()), ..group }));
            };
            // The index may still list former members.
            if tree.view.is_effective_member(&key, &group.key) {
                members.extend(tree.visible_user(key).map(|user| user.name));
            }
            self.group_in_progress = Some((group, keys, members));
            return SearchStep::Continue;
        }
        if let Some(entry) = self.sole_candidate.take() {
            return self.evaluate_candidate(entry);
        }
        let Some((section, keys)) = self.candidates.last_mut() else {
            return SearchStep::Done(LdapResult::SUCCESS, Vec::new());
        };
        let Some(key) = keys.next() else {
            self.candidates.pop();
            return SearchStep::Continue;
        };
        let entry = match section {
            TreeSection::Fixed => FIXED_ENTRIES
                .into_iter()
                .find(|(own, _)| **own == *key)
                .map(|(_, tree_position)| Entry::Fixed(tree_position)),
            TreeSection::Users => tree.visible_user(key).map(Entry::User),
            TreeSection::Groups => tree.visible_group(key).map(Entry::Group),
        };
        entry.map_or(SearchStep::Continue, |entry| self.evaluate_candidate(entry))
    }

    fn evaluate_candidate(&mut self, entry: Entry<'a>) -> SearchStep {
        let tree = self.tree;
        let matches = |entry: &Entry<'_>| self.condition.matches(entry, tree) == Some(true);
        let selects_members = || self.selection.iter().any(|(attribute, _)| attribute.lists_members());
        // A group can be large, so its members are read only if the filter or the result needs them.
        let lacks_members = matches!(&entry, Entry::Group(group) if group.members.is_none())
            && (self.condition.needs_members() || selects_members() && matches(&entry));
        let entry = match entry {
            Entry::Group(group) if lacks_members => {
                let keys: KeyIter<'a> = match tree.bound_user_key() {
                    Some(user) => Box::new(std::iter::once(user.clone())),
                    None => Box::new(tree.view.possible_members(&group.key, "").map(Arc::from)),
                };
                self.group_in_progress = Some((group, keys, Vec::new()));
                return SearchStep::Continue;
            }
            entry if matches(&entry) => entry,
            _ => return SearchStep::Continue,
        };
        // The limits are checked only after another match is found, so a result that fits exactly is reported as
        // complete.
        if self.size_limit > 0 && self.position.returned_count >= self.size_limit {
            return SearchStep::Done(ResultCode::SizeLimitExceeded.with_message(""), Vec::new());
        }
        if self.remaining_on_page == 0 {
            return SearchStep::Done(LdapResult::SUCCESS, self.position.to_cookie());
        }
        let (section, key) = match &entry {
            Entry::User(user) => (TreeSection::Users, user.key.clone()),
            Entry::Group(group) => (TreeSection::Groups, group.key.clone()),
            Entry::Root | Entry::Subschema | Entry::Fixed(_) => {
                let fixed = FIXED_ENTRIES
                    .into_iter()
                    .find(|(_, tree_position)| entry.position().as_ref() == Some(tree_position));
                (TreeSection::Fixed, fixed.map_or("", |(key, _)| key).into())
            }
        };
        self.remaining_on_page -= 1;
        self.position =
            SearchCursor { returned_count: self.position.returned_count.saturating_add(1), section, last_key: key };
        SearchStep::Entry(entry.to_search_entry(self.selection, self.types_only, tree))
    }
}

/// The keys that follow `after` of all entries of one kind that may match, in order and without repetition.
fn candidate_keys<'a>(
    tree: &Tree<'a>,
    condition: &FilterCondition,
    kind: LdapEntryKind,
    after: &Arc<str>,
) -> KeyIter<'a> {
    let (view, index) = (tree.view, tree.index);
    let Some(lookups) = condition.plan_lookups(kind, view) else {
        let collection = if kind == LdapEntryKind::User { Profile::COLLECTION } else { Group::COLLECTION };
        return Box::new(view.ids(collection, after).cloned());
    };
    let (mut lists, mut prefixes) = (Vec::<KeyIter<'a>>::new(), Vec::new());
    for lookup in lookups {
        match lookup {
            IndexLookup::SelectiveTerm(term) => lists.push(Box::new(index.keys_after(term, after))),
            IndexLookup::Prefix(prefix) => prefixes.push(prefix),
            IndexLookup::MembersOf(group) => {
                lists.push(Box::new(view.possible_members(&group, after).map(Arc::from)))
            }
            IndexLookup::GroupsOf(user) => lists.push(user_group_keys(view, &user, after)),
        }
    }
    if !prefixes.is_empty() {
        lists.push(Box::new(index.prefix_index(kind).search(&prefixes).keys_after(after)));
    }
    let mut lists = Vec::from_iter(lists.into_iter().map(Iterator::peekable));
    Box::new(std::iter::from_fn(move || {
        let next = lists.iter_mut().filter_map(Peekable::peek).min()?.clone();
        lists.iter_mut().for_each(|list| drop(list.next_if_eq(&next)));
        Some(next)
    }))
}

/// The keys that follow `after` of a user's groups, in order.
fn user_group_keys(view: &View, user: &str, after: &str) -> KeyIter<'static> {
    let groups = view.effective_groups(user).filter(|group| *group > after);
    Box::new(groups.map(Arc::from).collect::<Vec<_>>().into_iter())
}

impl Scope {
    /// Whether the scope includes entries this many levels below the base.
    fn includes_depth(self, depth: u8) -> bool {
        match self {
            Scope::Base => depth == 0,
            Scope::OneLevel => depth == 1,
            Scope::Subtree => true,
            Scope::Subordinates => depth > 0,
        }
    }
}

impl SearchCursor {
    fn parse(cookie: &[u8]) -> Option<SearchCursor> {
        let Some((section, rest)) = cookie.split_first() else {
            return Some(SearchCursor { returned_count: 0, section: TreeSection::Fixed, last_key: Arc::default() });
        };
        let section = *[TreeSection::Fixed, TreeSection::Users, TreeSection::Groups].get(usize::from(*section))?;
        let (count, key) = rest.split_first_chunk()?;
        Some(SearchCursor {
            returned_count: u32::from_be_bytes(*count),
            section,
            last_key: str::from_utf8(key).ok()?.into(),
        })
    }

    fn to_cookie(&self) -> Vec<u8> {
        [&[self.section as u8][..], &self.returned_count.to_be_bytes(), self.last_key.as_bytes()].concat()
    }
}
