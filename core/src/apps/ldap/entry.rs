//! Builds LDAP entries and their attribute values for search results.
//!
//! Both `*` and `+` select `memberOf`. A user who has bound sees their groups without the description and the other
//! members. After a bind, `namingContexts` in the root DSE contains the app's base DN.

use std::borrow::Cow;
use std::sync::Arc;

use super::dn::{BIND_ACCOUNT_NAME, DnBuilder, GROUPS_OU, TreePosition, USERS_OU};
use super::index::group_uuid;
use super::schema::{Attribute, AttributeSelection, GROUP_CLASSES, USER_CLASSES};
use super::tree::Tree;
use super::{PAGED_RESULTS, START_TLS, WHO_AM_I, subschema};
use crate::apps::identity::subject_for_app;
use crate::state::name::normalize_name;
use crate::state::{AppProtocol, Client, Group, Profile, Sub};

/// The selection `+` (RFC 3673), and empty AND and OR filters (RFC 4526).
const SUPPORTED_FEATURE_OIDS: [&str; 2] = ["1.3.6.1.4.1.4203.1.5.1", "1.3.6.1.4.1.4203.1.5.3"];
/// The most base DNs that an anonymous connection receives.
const MAX_BASE_DNS: usize = 256;

/// An entry as a search returns it.
#[derive(Debug)]
pub struct SearchEntry {
    /// The DN.
    pub dn: String,
    /// The selected attributes that the entry has.
    pub attributes: Vec<(&'static str, AttributeValues)>,
}

/// The values of one attribute.
#[derive(Debug)]
pub enum AttributeValues {
    /// The values themselves.
    Texts(Vec<String>),
    /// The DNs of the users with these names. They are written on demand, because a group may contain all users.
    Users(DnBuilder, Arc<[Arc<str>]>),
}

impl AttributeValues {
    /// All values.
    pub fn iter(&self) -> impl Iterator<Item = Cow<'_, str>> + Send {
        (0..).map_while(move |at| match self {
            AttributeValues::Texts(texts) => texts.get(at).map(Cow::from),
            AttributeValues::Users(names, users) => users.get(at).map(|user| names.user(user).into()),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }
}

/// The kinds of entries of which a tree has many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LdapEntryKind {
    User,
    Group,
}

impl LdapEntryKind {
    pub(super) fn object_classes(self) -> &'static [&'static str] {
        match self {
            LdapEntryKind::User => USER_CLASSES,
            LdapEntryKind::Group => GROUP_CLASSES,
        }
    }

    pub(super) fn may_have_attribute(self, attribute: Attribute) -> bool {
        use Attribute::*;
        match attribute {
            ObjectClass | Cn | EntryUuid | EntryDn | HasSubordinates | SubschemaSubentry => true,
            Uid | DisplayName | GivenName | Sn | Mail | MemberOf | UniqueIdentifier => self == LdapEntryKind::User,
            Description | Member | UniqueMember => self == LdapEntryKind::Group,
            _ => false,
        }
    }
}

pub(super) enum Entry<'a> {
    /// The root DSE (RFC 4512, section 5.1).
    Root,
    Subschema,
    /// The base entry, the bind account or a container.
    Fixed(TreePosition),
    User(UserEntry<'a>),
    Group(GroupEntry<'a>),
}

pub(super) struct UserEntry<'a> {
    pub key: Arc<str>,
    /// The name under which the app knows the user.
    pub name: Arc<str>,
    pub sub: Sub,
    pub profile: Box<Cow<'a, Profile>>,
}

pub(super) struct GroupEntry<'a> {
    pub key: Arc<str>,
    /// The name under which the app knows the group.
    pub name: String,
    pub group: &'a Group,
    /// The names of the visible members, once they have been read.
    pub members: Option<Arc<[Arc<str>]>>,
}

impl Entry<'_> {
    pub(super) fn position(&self) -> Option<TreePosition> {
        match self {
            Entry::Root | Entry::Subschema => None,
            Entry::Fixed(position) => Some(position.clone()),
            Entry::User(user) => Some(TreePosition::User(normalize_name(&user.name))),
            Entry::Group(group) => Some(TreePosition::Group(normalize_name(&group.name))),
        }
    }

    pub(super) fn dn(&self, tree: &Tree<'_>) -> String {
        match self {
            Entry::Root => String::new(),
            Entry::Subschema => subschema::SUBSCHEMA_DN.to_owned(),
            Entry::Fixed(position) => tree.names.dn(position),
            Entry::User(user) => tree.names.user(&user.name),
            Entry::Group(group) => tree.names.group(&group.name),
        }
    }

    pub(super) fn object_classes(&self) -> &'static [&'static str] {
        match self {
            Entry::Root => &["top"],
            Entry::Subschema => &["top", "subschema"],
            Entry::Fixed(TreePosition::Base) => &["top", "domain"],
            Entry::Fixed(TreePosition::Service) => &["top", "applicationProcess"],
            Entry::Fixed(_) => &["top", "organizationalUnit"],
            Entry::User(_) => USER_CLASSES,
            Entry::Group(_) => GROUP_CLASSES,
        }
    }

    pub(super) fn values(&self, attribute: Attribute, tree: &Tree<'_>) -> AttributeValues {
        AttributeValues::Texts(match (self, attribute) {
            (_, Attribute::ObjectClass) => to_strings(self.object_classes().iter().copied()),
            (_, Attribute::SubschemaSubentry) => {
                to_strings(tree.root_options.publishes_schema.then_some(subschema::SUBSCHEMA_DN))
            }
            (Entry::Subschema, _) => subschema::attribute_values(attribute),
            (Entry::Root, _) => root_dse_values(attribute, tree),
            (_, Attribute::EntryDn) => vec![self.dn(tree)],
            (
                Entry::Fixed(TreePosition::Base | TreePosition::People | TreePosition::Groups),
                Attribute::HasSubordinates,
            ) => to_strings(["TRUE"]),
            (_, Attribute::HasSubordinates) => to_strings(["FALSE"]),
            (Entry::Fixed(TreePosition::Base), Attribute::Dc) => {
                to_strings(tree.reader.map(|(binding, _)| binding.app()))
            }
            (Entry::Fixed(TreePosition::Service), Attribute::Cn) => to_strings([BIND_ACCOUNT_NAME]),
            (Entry::Fixed(TreePosition::People), Attribute::Ou) => to_strings([USERS_OU]),
            (Entry::Fixed(TreePosition::Groups), Attribute::Ou) => to_strings([GROUPS_OU]),
            (Entry::User(user), _) => user.values(attribute, tree),
            (Entry::Group(group), Attribute::Cn) => to_strings([&*group.name]),
            // The description may be a note for administrators.
            (Entry::Group(group), Attribute::Description) if tree.bound_user_key().is_none() => {
                to_strings(group.group.description.as_deref())
            }
            (Entry::Group(group), Attribute::EntryUuid) => vec![group_uuid(tree.view, &group.key)],
            (Entry::Group(GroupEntry { members: Some(members), .. }), _) if attribute.lists_members() => {
                return AttributeValues::Users(tree.names.clone(), members.clone());
            }
            (Entry::Fixed(_) | Entry::Group(_), _) => Vec::new(),
        })
    }

    /// The entry with the selected attributes, and without their values if `types_only` is set.
    pub(super) fn to_search_entry(
        &self,
        selection: AttributeSelection,
        types_only: bool,
        tree: &Tree<'_>,
    ) -> SearchEntry {
        let all = selection.iter().map(|(attribute, name)| (name, self.values(attribute, tree)));
        let present = all.filter(|(_, values)| !values.is_empty());
        let attributes =
            present.map(|(name, values)| (name, if types_only { AttributeValues::Texts(vec![]) } else { values }));
        SearchEntry { dn: self.dn(tree), attributes: attributes.collect() }
    }
}

impl UserEntry<'_> {
    /// The values follow the rules of [`AppIdentity`](crate::apps::AppIdentity), but are computed only on demand.
    fn values(&self, attribute: Attribute, tree: &Tree<'_>) -> Vec<String> {
        let (view, profile) = (tree.view, &self.profile);
        let full_name = || non_empty(&profile.name).unwrap_or(&self.name);
        match attribute {
            Attribute::Uid => to_strings([&*self.name]),
            Attribute::Cn | Attribute::DisplayName => to_strings([full_name()]),
            Attribute::GivenName => to_strings(non_empty(&profile.given_name)),
            // The class `person` requires a surname.
            Attribute::Sn => to_strings([non_empty(&profile.family_name).unwrap_or_else(full_name)]),
            Attribute::Mail => to_strings(
                profile.verified_address().filter(|address| !view.is_other_users_email(address, &self.key)),
            ),
            Attribute::MemberOf => {
                let groups = view.effective_groups(&self.key).filter_map(|key| tree.group_name(key));
                groups.map(|name| tree.names.group(&name)).collect()
            }
            Attribute::EntryUuid => vec![self.sub.to_string()],
            Attribute::UniqueIdentifier => Vec::from_iter(
                tree.reader.map(|(binding, _)| subject_for_app(view, binding.app(), &self.key, self.sub)),
            ),
            _ => Vec::new(),
        }
    }
}

fn root_dse_values(attribute: Attribute, tree: &Tree<'_>) -> Vec<String> {
    match attribute {
        Attribute::NamingContexts if tree.reader.is_some() => vec![tree.names.dn(&TreePosition::Base)],
        Attribute::NamingContexts if tree.root_options.publishes_base_dns => tree
            .base_dns
            .get_or_init(|| {
                let apps = tree.view.all::<Client>("").filter(|(_, client)| client.protocol() == AppProtocol::Ldap);
                apps.take(MAX_BASE_DNS).map(|(id, _)| DnBuilder::for_app(id).dn(&TreePosition::Base)).collect()
            })
            .clone(),
        Attribute::SupportedLdapVersion => to_strings(["3"]),
        Attribute::SupportedControl => to_strings([PAGED_RESULTS]),
        Attribute::SupportedExtension => {
            to_strings(tree.root_options.has_start_tls.then_some(START_TLS).into_iter().chain([WHO_AM_I]))
        }
        Attribute::SupportedFeatures => to_strings(SUPPORTED_FEATURE_OIDS),
        Attribute::VendorName => to_strings(["Symbolon"]),
        _ => Vec::new(),
    }
}

fn non_empty(text: &Option<String>) -> Option<&str> {
    text.as_deref().filter(|text| !text.trim().is_empty())
}

/// An LDAP string cannot be empty, so empty values are left out.
fn to_strings<'a>(values: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    values.into_iter().filter(|value| !value.is_empty()).map(str::to_owned).collect()
}
