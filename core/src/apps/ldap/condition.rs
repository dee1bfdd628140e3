//! Evaluates LDAP search filters as true, false or undefined, and chooses the index lookups that find all their
//! matches.

use std::sync::Arc;

use super::dn::{Dn, TreePosition};
use super::entry::{Entry, LdapEntryKind};
use super::filter::Filter;
use super::index::{IndexTerm, IndexedField, PrefixField};
use super::schema::Attribute;
use super::tree::Tree;
use crate::state::View;
use crate::state::name::normalize_name;

/// The rules that an extensible match may name. Groups are not nested, so Active Directory's transitive rule, the last
/// one, is the same as equality.
const EQUALITY_RULES: [&str; 6] =
    ["", "caseIgnoreMatch", "2.5.13.2", "distinguishedNameMatch", "2.5.13.1", "1.2.840.113556.1.4.1941"];
/// The assumed number of entries that match a prefix.
const PREFIX_COST: usize = 100;

/// A filter whose values are normalized, and whose DNs are resolved in one tree.
#[derive(Debug)]
pub(super) enum FilterCondition {
    And(Vec<FilterCondition>),
    Or(Vec<FilterCondition>),
    Not(Box<FilterCondition>),
    False,
    Undefined,
    Present(Attribute),
    Equal(Attribute, String),
    Substrings {
        attribute: Attribute,
        first: String,
        middle: Vec<String>,
        last: String,
    },
    /// The entry is a member of the group with this key.
    MemberOf(Arc<str>),
    /// The entry is a group of the user with this key.
    HasMember(Arc<str>),
    /// The entry has this DN.
    HasDn(TreePosition),
    /// The entry's DN has this component.
    InDn(Attribute, String),
}

/// A sorted list of the keys of entries that may match.
#[derive(Debug)]
pub(super) enum IndexLookup {
    /// The keys that the index has for a term.
    SelectiveTerm(IndexTerm),
    /// The keys with a value that begins with this tagged prefix.
    Prefix(String),
    /// The members of the group with this key.
    MembersOf(Arc<str>),
    /// The groups of the user with this key.
    GroupsOf(Arc<str>),
}

impl IndexLookup {
    fn estimate_cost(&self, view: &View) -> usize {
        match self {
            IndexLookup::SelectiveTerm(_) | IndexLookup::GroupsOf(_) => 1,
            IndexLookup::Prefix(_) => PREFIX_COST,
            IndexLookup::MembersOf(group) => view.membership_count(group),
        }
    }
}

impl FilterCondition {
    pub(super) fn from_filter(filter: &Filter<'_>, tree: &Tree<'_>) -> FilterCondition {
        let all = |filters: &[Filter<'_>]| {
            filters.iter().map(|filter| FilterCondition::from_filter(filter, tree)).collect()
        };
        let condition = match filter {
            Filter::And(filters) => Some(FilterCondition::And(all(filters))),
            Filter::Or(filters) => Some(FilterCondition::Or(all(filters))),
            Filter::Not(filter) => Some(FilterCondition::Not(Box::new(FilterCondition::from_filter(filter, tree)))),
            Filter::Equal(attribute, value) => FilterCondition::equality_match(attribute, value, tree),
            Filter::Present(attribute) => {
                Some(Attribute::parse(attribute).map_or(FilterCondition::False, FilterCondition::Present))
            }
            Filter::Substrings { attribute, first, middle, last } => {
                FilterCondition::substring_match(attribute, first, middle, last)
            }
            Filter::Ordering => None,
            Filter::Extensible { attribute, rule, value, in_dn } => {
                let is_equality = EQUALITY_RULES.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(rule));
                FilterCondition::equality_match(attribute, value, tree).filter(|_| is_equality).map(|equal| {
                    match &equal {
                        FilterCondition::Equal(attribute, value) if *in_dn => {
                            FilterCondition::Or(vec![FilterCondition::InDn(*attribute, value.clone()), equal])
                        }
                        _ => equal,
                    }
                })
            }
        };
        condition.unwrap_or(FilterCondition::Undefined)
    }

    /// `None` if the attribute is unknown, or the value does not have its syntax.
    pub(super) fn equality_match(attribute: &[u8], value: &[u8], tree: &Tree<'_>) -> Option<FilterCondition> {
        let (attribute, value) = (Attribute::parse(attribute)?, str::from_utf8(value).ok()?);
        if !attribute.is_dn() {
            return Some(FilterCondition::Equal(attribute, normalize_name(value)));
        }
        let condition = match (attribute, tree.resolve_dn(Dn::parse(value)?)) {
            (Attribute::EntryDn, position) => position.map(FilterCondition::HasDn),
            (Attribute::MemberOf, Some(TreePosition::Group(name))) => {
                tree.find_group(&name).map(FilterCondition::MemberOf)
            }
            (_, Some(TreePosition::User(name))) if attribute.lists_members() => {
                tree.find_user(&name).map(|user| FilterCondition::HasMember(user.key))
            }
            _ => None,
        };
        Some(condition.unwrap_or(FilterCondition::False))
    }

    fn substring_match(attribute: &[u8], first: &[u8], middle: &[&[u8]], last: &[u8]) -> Option<FilterCondition> {
        // Normalization removes spaces at the ends of a part, but those next to an asterisk are significant.
        let part = |bytes: &[u8]| {
            let text = str::from_utf8(bytes).ok()?;
            let (inner, space) = (normalize_name(text), |is_present| if is_present { " " } else { "" });
            let ends_with_space = text.ends_with(' ') && !inner.is_empty();
            Some([space(text.starts_with(' ')), &inner, space(ends_with_space)].concat())
        };
        Some(FilterCondition::Substrings {
            attribute: Attribute::parse(attribute).filter(|attribute| !attribute.is_dn())?,
            first: part(first)?.trim_start().to_owned(),
            middle: middle.iter().map(|bytes| part(bytes)).collect::<Option<_>>()?,
            last: part(last)?.trim_end().to_owned(),
        })
    }

    /// Whether the entry matches; `None` stands for "undefined", which no negation turns into a match.
    pub(super) fn matches(&self, entry: &Entry<'_>, tree: &Tree<'_>) -> Option<bool> {
        // `decisive` is the result of one operand that settles the whole.
        let combine = |conditions: &[FilterCondition], decisive: bool| {
            let mut result = Some(!decisive);
            for condition in conditions {
                match condition.matches(entry, tree) {
                    Some(value) if value == decisive => return Some(decisive),
                    Some(_) => {}
                    None => result = None,
                }
            }
            result
        };
        Some(match self {
            FilterCondition::And(conditions) => combine(conditions, false)?,
            FilterCondition::Or(conditions) => combine(conditions, true)?,
            FilterCondition::Not(condition) => !condition.matches(entry, tree)?,
            FilterCondition::False => false,
            FilterCondition::Undefined => return None,
            FilterCondition::Present(attribute) => !entry.values(*attribute, tree).is_empty(),
            FilterCondition::Equal(Attribute::ObjectClass, class) => has_object_class(entry.object_classes(), class),
            FilterCondition::Equal(attribute, wanted) => {
                entry.values(*attribute, tree).iter().any(|value| normalize_name(&value) == *wanted)
            }
            FilterCondition::Substrings { attribute, first, middle, last } => entry
                .values(*attribute, tree)
                .iter()
                .any(|value| matches_substrings(&normalize_name(&value), first, middle, last)),
            FilterCondition::MemberOf(group) => {
                matches!(entry, Entry::User(user) if tree.view.is_effective_member(&user.key, group))
            }
            FilterCondition::HasMember(user) => {
                matches!(entry, Entry::Group(group) if tree.view.is_effective_member(user, &group.key))
            }
            FilterCondition::HasDn(position) => entry.position().as_ref() == Some(position),
            FilterCondition::InDn(attribute, wanted) => entry.dn(tree).split(',').any(|component| {
                component.split_once('=').is_some_and(|(kind, value)| {
                    Attribute::parse(kind.as_bytes()) == Some(*attribute) && normalize_name(value) == *wanted
                })
            }),
        })
    }

    /// Whether the evaluation for a group requires the list of its members.
    pub(super) fn needs_members(&self) -> bool {
        match self {
            FilterCondition::And(conditions) | FilterCondition::Or(conditions) => {
                conditions.iter().any(FilterCondition::needs_members)
            }
            FilterCondition::Not(condition) => condition.needs_members(),
            FilterCondition::Present(attribute) => attribute.lists_members(),
            _ => false,
        }
    }

    /// Lookups that together find all matching entries of one kind; `None` if all have to be read.
    pub(super) fn plan_lookups(&self, kind: LdapEntryKind, view: &View) -> Option<Vec<IndexLookup>> {
        let indexed = |fields: &[IndexedField], value: &str| {
            Some(fields.iter().map(|field| IndexLookup::SelectiveTerm(IndexTerm::new(*field, value))).collect())
        };
        match (self, kind) {
            // A match satisfies every operand, so the cheapest operand's lookups are sufficient.
            (FilterCondition::And(conditions), _) => {
                let plans = conditions.iter().filter_map(|condition| condition.plan_lookups(kind, view));
                plans.min_by_key(|plan| plan.iter().map(|lookup| lookup.estimate_cost(view)).sum::<usize>())
            }
            // If one operand cannot use the index, all entries must be read.
            (FilterCondition::Or(conditions), _) => {
                let plans: Option<Vec<_>> =
                    conditions.iter().map(|condition| condition.plan_lookups(kind, view)).collect();
                Some(plans?.into_iter().flatten().collect())
            }
            (FilterCondition::Not(_) | FilterCondition::InDn(..), _) => None,
            (FilterCondition::Equal(Attribute::ObjectClass, class), _) => {
                (!has_object_class(kind.object_classes(), class)).then(Vec::new)
            }
            (
                FilterCondition::Equal(Attribute::Uid, name) | FilterCondition::HasDn(TreePosition::User(name)),
                LdapEntryKind::User,
            ) => indexed(&[IndexedField::UserName], name),
            // The username stands in for a missing full name.
            (FilterCondition::Equal(Attribute::Cn | Attribute::DisplayName, name), LdapEntryKind::User) => {
                indexed(&[IndexedField::FullName, IndexedField::UserName], name)
            }
            (FilterCondition::Equal(Attribute::Mail, address), LdapEntryKind::User) => {
                indexed(&[IndexedField::Mail], address)
            }
            (
                FilterCondition::Equal(Attribute::EntryUuid | Attribute::UniqueIdentifier, uuid),
                LdapEntryKind::User,
            ) => indexed(&[IndexedField::UserUuid], uuid),
            (FilterCondition::MemberOf(group), LdapEntryKind::User) => {
                Some(vec![IndexLookup::MembersOf(group.clone())])
            }
            (
                FilterCondition::Equal(Attribute::Cn, name) | FilterCondition::HasDn(TreePosition::Group(name)),
                LdapEntryKind::Group,
            ) => indexed(&[IndexedField::GroupName], name),
            (FilterCondition::Equal(Attribute::EntryUuid, uuid), LdapEntryKind::Group) => {
                indexed(&[IndexedField::GroupUuid], uuid)
            }
            (FilterCondition::HasMember(user), LdapEntryKind::Group) => {
                Some(vec![IndexLookup::GroupsOf(user.clone())])
            }
            (FilterCondition::Equal(attribute, first) | FilterCondition::Substrings { attribute, first, .. }, _) => {
                plan_prefix_lookups(kind, *attribute, first)
            }
            (FilterCondition::Present(attribute), _) => (!kind.may_have_attribute(*attribute)).then(Vec::new),
            (FilterCondition::False | FilterCondition::Undefined | FilterCondition::HasDn(_), _)
            | (FilterCondition::MemberOf(_), LdapEntryKind::Group)
            | (FilterCondition::HasMember(_), LdapEntryKind::User) => Some(Vec::new()),
        }
    }
}

/// Lookups that find the entries in which a value of the attribute begins with `prefix`; `None` if all have to be read.
fn plan_prefix_lookups(kind: LdapEntryKind, attribute: Attribute, prefix: &str) -> Option<Vec<IndexLookup>> {
    let fields: &[PrefixField] = match attribute {
        _ if !kind.may_have_attribute(attribute) => &[],
        _ if prefix.is_empty() => return None,
        Attribute::Uid => &[PrefixField::Name],
        Attribute::Mail => &[PrefixField::Mail],
        Attribute::GivenName => &[PrefixField::GivenName],
        // In these lists, each field stands in for the previous one if that is missing.
        Attribute::Cn | Attribute::DisplayName => &[PrefixField::FullName, PrefixField::Name],
        Attribute::Sn => &[PrefixField::FamilyName, PrefixField::FullName, PrefixField::Name],
        _ => return None,
    };
    Some(fields.iter().map(|field| IndexLookup::Prefix(field.tag_value(prefix))).collect())
}

fn has_object_class(classes: &[&str], wanted: &str) -> bool {
    classes.iter().any(|class| class.eq_ignore_ascii_case(wanted))
}

fn matches_substrings(value: &str, first: &str, middle: &[String], last: &str) -> bool {
    let inner = value.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    inner.and_then(|inner| middle.iter().try_fold(inner, |rest, part| Some(rest.split_once(&**part)?.1))).is_some()
}
