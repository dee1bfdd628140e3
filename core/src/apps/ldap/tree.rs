//! The entries that one connection may read. A bind account reads its app's users and groups, a user reads their own
//! entry and groups, and an anonymous connection reads only the root DSE.

use std::sync::{Arc, OnceLock};

use super::bind::{Binding, find_user_by_name, has_own_dn};
use super::condition::FilterCondition;
use super::dn::{Dn, DnBuilder, TreePosition};
use super::entry::{Entry, GroupEntry, UserEntry};
use super::index::{IndexTerm, IndexedField, LdapIndex};
use super::{LdapResult, ResultCode, check_available, subschema};
use crate::apps::AppIdentity;
use crate::state::name::normalize_name;
use crate::state::{AppRule, Client, Group, Namespace, View};
use crate::time::Now;

const NO_SUCH_OBJECT: LdapResult = ResultCode::NoSuchObject.with_message("");

/// What the root DSE announces, which depends on the node and the port.
#[derive(Clone, Copy, Debug)]
pub struct RootOptions {
    /// Whether the port accepts StartTLS.
    pub has_start_tls: bool,
    /// Whether anonymous connections see the base DNs of all apps.
    pub publishes_base_dns: bool,
    /// Whether there is a subschema entry.
    pub publishes_schema: bool,
}

/// The directory as one connection sees it, for one operation.
pub struct Tree<'a> {
    pub(super) view: &'a View,
    pub(super) index: &'a LdapIndex,
    pub(super) names: DnBuilder,
    pub(super) root_options: RootOptions,
    /// The published base DNs, which are read once however often a filter tests them.
    pub(super) base_dns: OnceLock<Vec<String>>,
    /// `None` for an anonymous connection.
    pub(super) reader: Option<(&'a Binding, &'a Client)>,
    /// The app's access rules.
    rules: Vec<Option<&'a AppRule>>,
}

impl<'a> Tree<'a> {
    /// Opens the tree for a connection with this binding. Unless the connection is anonymous, `index` must be current.
    ///
    /// # Errors
    /// The node may be stale, or the binding is no longer valid.
    pub fn open(
        view: &'a View,
        index: &'a LdapIndex,
        binding: Option<&'a Binding>,
        now: Now,
    ) -> Result<Tree<'a>, LdapResult> {
        check_available(view, now)?;
        let reader = binding.map(|binding| binding.recheck(view, now.wall).map(|client| (binding, client)));
        let names = DnBuilder::for_app(binding.map_or("", Binding::app));
        let rules = binding.map(|binding| view.app_rules(binding.app())).unwrap_or_default();
        let root = RootOptions { has_start_tls: true, publishes_base_dns: false, publishes_schema: false };
        Ok(Tree {
            view,
            index,
            names,
            root_options: root,
            base_dns: OnceLock::new(),
            reader: reader.transpose()?,
            rules,
        })
    }

    /// The tree with these options for its root DSE.
    #[must_use]
    pub fn with_root(self, root: RootOptions) -> Tree<'a> {
        Tree { root_options: root, ..self }
    }

    /// The compare operation (RFC 4511, section 4.10).
    pub fn compare(&self, dn: &str, attribute: &[u8], value: &[u8]) -> LdapResult {
        let matches =
            |entry: Entry<'_>| FilterCondition::equality_match(attribute, value, self)?.matches(&entry, self);
        match self.find_entry(dn).map(matches) {
            Ok(Some(true)) => ResultCode::CompareTrue.with_message(""),
            Ok(Some(false)) => ResultCode::CompareFalse.with_message(""),
            Ok(None) => ResultCode::UndefinedAttributeType.with_message("unknown attribute, or invalid value"),
            Err(result) => result,
        }
    }

    /// The entry that an operation names. A hidden entry has the same result as a missing one.
    pub(super) fn find_entry(&self, dn: &str) -> Result<Entry<'a>, LdapResult> {
        if self.root_options.publishes_schema && dn.eq_ignore_ascii_case(subschema::SUBSCHEMA_DN) {
            return Ok(Entry::Subschema);
        }
        let dn = Dn::parse(dn).ok_or(ResultCode::InvalidDnSyntax.with_message("the DN is invalid or too long"))?;
        if dn == Dn::Root {
            return Ok(Entry::Root);
        }
        if self.reader.is_none() {
            return Err(ResultCode::InsufficientAccessRights.with_message("bind with the app's bind DN first"));
        }
        let entry = match self.resolve_dn(dn).ok_or(NO_SUCH_OBJECT)? {
            TreePosition::User(name) => self.find_user(&name).map(Entry::User),
            TreePosition::Group(name) => {
                self.find_group(&name).and_then(|key| self.visible_group(key)).map(Entry::Group)
            }
            position => Some(Entry::Fixed(position)),
        };
        entry.ok_or(NO_SUCH_OBJECT)
    }

    /// The position in the tree that a DN names, if it is in this connection's app.
    pub(super) fn resolve_dn(&self, dn: Dn) -> Option<TreePosition> {
        match dn {
            Dn::InApp(app, position) if app == self.reader?.0.app() => Some(position),
            _ => None,
        }
    }

    /// The key of the only user whom the connection may read, if it is bound as that user.
    pub(super) fn bound_user_key(&self) -> Option<&'a Arc<str>> {
        self.reader?.0.user()
    }

    /// The visible user with this normalized name.
    pub(super) fn find_user(&self, name: &str) -> Option<UserEntry<'a>> {
        self.visible_user(find_user_by_name(self.view, self.reader?.1, name)?)
    }

    /// The user with this key, if they are visible.
    pub(super) fn visible_user(&self, key: Arc<str>) -> Option<UserEntry<'a>> {
        let (view, (binding, client)) = (self.view, self.reader?);
        let (sub, profile) = view.peek_enabled_user(&key)?;
        let is_assigned = view.is_assigned(&key, sub, binding.app(), &self.rules);
        if !is_assigned || self.bound_user_key().is_some_and(|only| *only != key) {
            return None;
        }
        let name = view.name_for_app(Some(client), Namespace::Users, &key);
        if !has_own_dn(view, client, &key) {
            return None;
        }
        let name = if name == &*key { key.clone() } else { name.into() };
        Some(UserEntry { key, name, sub, profile })
    }

    /// The key of the visible group with this normalized name. Group names may differ only in case, but DNs cannot: the
    /// name then belongs to the group that has it in normalized form, or else to none of them.
    pub(super) fn find_group(&self, name: &str) -> Option<Arc<str>> {
        let (view, client) = (self.view, self.reader?.1);
        let mut others = Vec::new();
        for key in self.index.keys_after(IndexTerm::new(IndexedField::GroupName, name), &"".into()) {
            let visible_name = view.name_for_app(Some(client), Namespace::Groups, &key);
            if view.get::<Group>(&key).is_none() || normalize_name(visible_name) != name {
                continue;
            }
            if visible_name == name {
                others = vec![key];
                break;
            }
            others.push(key);
        }
        others.pop().filter(|key| others.is_empty() && AppIdentity::group_name(view, client, key).is_some())
    }

    /// The name of the existing group with this key, if the app may see it.
    pub(super) fn group_name(&self, key: &str) -> Option<String> {
        let name = AppIdentity::group_name(self.view, self.reader?.1, key)?;
        let normalized = normalize_name(name);
        (normalized == name || *self.find_group(&normalized)? == *key).then(|| name.to_owned())
    }

    /// The group with this key, if it is visible. Its members are not read yet. Users see their own groups, because
    /// apps such as Gitea search for them after binding as the user.
    pub(super) fn visible_group(&self, key: Arc<str>) -> Option<GroupEntry<'a>> {
        if self.bound_user_key().is_some_and(|user| !self.view.is_effective_member(user, &key)) {
            return None;
        }
        let (group, name) = (self.view.get::<Group>(&key)?, self.group_name(&key)?);
        Some(GroupEntry { key, name, group, members: None })
    }
}
