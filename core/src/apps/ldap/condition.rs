//! Evaluates filters with three-valued logic, and chooses the index lookups that find all their matches.

use std::sync::Arc;

use super::dn::{Dn, TreePosition};
use super::entry::{Entry, Kind};
use super::filter::Filter;
use super::index::{Field, Term};
use super::schema::Attribute;
use super::tree::Tree;
use crate::state::name::normalize_name;

/// The rules that an extensible match may name. Groups are not nested, so Active Directory's transitive rule, the last
/// one, is the same as equality.
const EQUALITY_RULES: [&str; 6] =
    ["", "caseIgnoreMatch", "2.5.13.2", "distinguishedNameMatch", "2.5.13.1", "1.2.840.113556.1.4.1941"];
/// The assumed size of a group, relative to the matches of a name.
const GROUP_COST: usize = 10_000;

/// A filter whose values are normalized, and whose DNs are resolved in one tree.
#[derive(Debug)]
pub(super) enum Condition {
    And(Vec<Condition>),
    Or(Vec<Condition>),
    Not(Box<Condition>),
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
    At(TreePosition),
    /// The entry's DN has this component.
    InDn(Attribute, String),
}

/// A sorted list of the keys of entries that may match.
#[derive(Debug)]
pub(super) enum Lookup {
    /// The keys that the index has for a term.
    Indexed(Term),
    /// The keys that the index has for a term that many entries share.
    Shared(Term),
    /// The groups of the user with this key.
    GroupsOf(Arc<str>),
}

impl Condition {
    pub(super) fn of(filter: &Filter<'_>, tree: &Tree<'_>) -> Condition {
        let all = |filters: &[Filter<'_>]| filters.iter().map(|filter| Condition::of(filter, tree)).collect();
        let condition = match filter {
            Filter::And(filters) => Some(Condition::And(all(filters))),
            Filter::Or(filters) => Some(Condition::Or(all(filters))),
            Filter::Not(filter) => Some(Condition::Not(Box::new(Condition::of(filter, tree)))),
            Filter::Equal(attribute, value) => Condition::equal(attribute, value, tree),
            Filter::Present(attribute) => {
                Some(Attribute::parse(attribute).map_or(Condition::False, Condition::Present))
            }
            Filter::Substrings { attribute, first, middle, last } => {
                Condition::substrings(attribute, first, middle, last)
            }
            Filter::Ordering => None,
            Filter::Extensible { attribute, rule, value, in_dn } => {
                let is_equality = EQUALITY_RULES.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(rule));
                Condition::equal(attribute, value, tree).filter(|_| is_equality).map(|equal| match &equal {
                    Condition::Equal(attribute, value) if *in_dn => {
                        Condition::Or(vec![Condition::InDn(*attribute, value.clone()), equal])
                    }
                    _ => equal,
                })
            }
        };
        condition.unwrap_or(Condition::Undefined)
    }

    /// `None` if the attribute is unknown, or the value does not have its syntax.
    pub(super) fn equal(attribute: &[u8], value: &[u8], tree: &Tree<'_>) -> Option<Condition> {
        let (attribute, value) = (Attribute::parse(attribute)?, str::from_utf8(value).ok()?);
        if !attribute.is_dn() {
            return Some(Condition::Equal(attribute, normalize_name(value)));
        }
        let condition = match (attribute, tree.place_of(Dn::parse(value)?)) {
            (Attribute::EntryDn, place) => place.map(Condition::At),
            (Attribute::MemberOf, Some(TreePosition::Group(name))) => tree.find_group(&name).map(Condition::MemberOf),
            (_, Some(TreePosition::User(name))) if attribute.lists_members() => {
                tree.find_user(&name).map(|user| Condition::HasMember(user.key))
            }
            _ => None,
        };
        Some(condition.unwrap_or(Condition::False))
    }

    fn substrings(attribute: &[u8], first: &[u8], middle: &[&[u8]], last: &[u8]) -> Option<Condition> {
        // Normalization removes spaces at the ends of a part, but those next to an asterisk are significant.
        let part = |bytes: &[u8]| {
            let text = str::from_utf8(bytes).ok()?;
            let (inner, space) = (normalize_name(text), |is_there| if is_there { " " } else { "" });
            let ends_with_space = text.ends_with(' ') && !inner.is_empty();
            Some([space(text.starts_with(' ')), &inner, space(ends_with_space)].concat())
        };
        Some(Condition::Substrings {
            attribute: Attribute::parse(attribute).filter(|attribute| !attribute.is_dn())?,
            first: part(first)?.trim_start().to_owned(),
            middle: middle.iter().map(|bytes| part(bytes)).collect::<Option<_>>()?,
            last: part(last)?.trim_end().to_owned(),
        })
    }

    /// Whether the entry matches; `None` stands for "undefined", which no negation turns into a match.
    pub(super) fn matches(&self, entry: &Entry<'_>, tree: &Tree<'_>) -> Option<bool> {
        // `decisive` is the result of one operand that settles the whole.
        let combine = |conditions: &[Condition], decisive: bool| {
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
            Condition::And(conditions) => combine(conditions, false)?,
            Condition::Or(conditions) => combine(conditions, true)?,
            Condition::Not(condition) => !condition.matches(entry, tree)?,
            Condition::False => false,
            Condition::Undefined => return None,
            Condition::Present(attribute) => !entry.values(*attribute, tree).is_empty(),
            Condition::Equal(Attribute::ObjectClass, class) => has_class(entry.classes(), class),
            Condition::Equal(attribute, wanted) => {
                entry.values(*attribute, tree).iter().any(|value| normalize_name(&value) == *wanted)
            }
            Condition::Substrings { attribute, first, middle, last } => entry
                .values(*attribute, tree)
                .iter()
                .any(|value| has_parts(&normalize_name(&value), first, middle, last)),
            Condition::MemberOf(group) => matches!(entry, Entry::User(user) if tree.view.is_member(&user.key, group)),
            Condition::HasMember(user) => {
                matches!(entry, Entry::Group(group) if tree.view.is_member(user, &group.key))
            }
            Condition::At(place) => entry.place().as_ref() == Some(place),
            Condition::InDn(attribute, wanted) => entry.dn(tree).split(',').any(|component| {
                component.split_once('=').is_some_and(|(kind, value)| {
                    Attribute::parse(kind.as_bytes()) == Some(*attribute) && normalize_name(value) == *wanted
                })
            }),
        })
    }

    /// Whether the evaluation for a group requires the list of its members.
    pub(super) fn needs_members(&self) -> bool {
        match self {
            Condition::And(conditions) | Condition::Or(conditions) => conditions.iter().any(Condition::needs_members),
            Condition::Not(condition) => condition.needs_members(),
            Condition::Present(attribute) => attribute.lists_members(),
            _ => false,
        }
    }

    /// Lookups that together find all matching entries of one kind; `None` if all have to be read.
    pub(super) fn plan(&self, kind: Kind) -> Option<Vec<Lookup>> {
        let indexed = |fields: &[Field], value: &str| {
            Some(fields.iter().map(|field| Lookup::Indexed(Term::of(*field, value))).collect())
        };
        match (self, kind) {
            (Condition::And(conditions), _) => {
                let cost = |lookup: &Lookup| if matches!(lookup, Lookup::Shared(_)) { GROUP_COST } else { 1 };
                let plans = conditions.iter().filter_map(|condition| condition.plan(kind));
                plans.min_by_key(|plan| plan.iter().map(cost).sum::<usize>())
            }
            (Condition::Or(conditions), _) => {
                let plans: Option<Vec<_>> = conditions.iter().map(|condition| condition.plan(kind)).collect();
                Some(plans?.into_iter().flatten().collect())
            }
            (Condition::Not(_) | Condition::InDn(..), _) => None,
            (Condition::Equal(Attribute::ObjectClass, class), _) => {
                (!has_class(kind.classes(), class)).then(Vec::new)
            }
            (Condition::Equal(Attribute::Uid, name) | Condition::At(TreePosition::User(name)), Kind::User) => {
                indexed(&[Field::UserName], name)
            }
            // The username stands in for a missing full name.
            (Condition::Equal(Attribute::Cn | Attribute::DisplayName, name), Kind::User) => {
                indexed(&[Field::FullName, Field::UserName], name)
            }
            (Condition::Equal(Attribute::Mail, address), Kind::User) => indexed(&[Field::Mail], address),
            (Condition::Equal(Attribute::EntryUuid | Attribute::UniqueIdentifier, uuid), Kind::User) => {
                indexed(&[Field::UserUuid], uuid)
            }
            (Condition::MemberOf(group), Kind::User) => Some(vec![Lookup::Shared(Term::of(Field::Members, group))]),
            (Condition::Equal(Attribute::Cn, name) | Condition::At(TreePosition::Group(name)), Kind::Group) => {
                indexed(&[Field::GroupName], name)
            }
            (Condition::Equal(Attribute::EntryUuid, uuid), Kind::Group) => indexed(&[Field::GroupUuid], uuid),
            (Condition::HasMember(user), Kind::Group) => Some(vec![Lookup::GroupsOf(user.clone())]),
            (
                Condition::Equal(attribute, _)
                | Condition::Present(attribute)
                | Condition::Substrings { attribute, .. },
                _,
            ) => (!kind.may_have(*attribute)).then(Vec::new),
            (Condition::False | Condition::Undefined | Condition::At(_), _)
            | (Condition::MemberOf(_), Kind::Group)
            | (Condition::HasMember(_), Kind::User) => Some(Vec::new()),
        }
    }
}

fn has_class(classes: &[&str], wanted: &str) -> bool {
    classes.iter().any(|class| class.eq_ignore_ascii_case(wanted))
}

fn has_parts(value: &str, first: &str, middle: &[String], last: &str) -> bool {
    let inner = value.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    inner.and_then(|inner| middle.iter().try_fold(inner, |rest, part| Some(rest.split_once(&**part)?.1))).is_some()
}
