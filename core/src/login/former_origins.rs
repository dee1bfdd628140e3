//! Converts the origins of memberships in store version 2, which were separate records, into grants.
//!
//! Each membership is rewritten in its own cell, so that a peer's concurrent removal still wins.

use std::collections::{BTreeMap, BTreeSet};

use super::group_grants::{Grants, MappedGroups};
use crate::codec;
use crate::compact::CollectTree;
use crate::request::Change;
use crate::state::{
    CollectionValue, GrantRule, Membership, MembershipGrant, Namespace, ScimFact, ScimMark, SectionName, Sub,
    UpstreamIdentity, View,
};

/// Begins the marks of providers and the directory. A hash of the user follows, and then the grantor, a tag and the group.
const ORIGIN_PREFIX: &str = "/origin/";
/// Begins the cells that list the groups that a directory account had by their names. The account's ID follows.
const NAMESAKES_PREFIX: &str = "\u{1f}groups\u{1f}";
const SEPARATOR: char = '\u{1f}';

/// The IDs of linked accounts, each with its issuer, by the user's key and subject identifier.
type Accounts<'a> = BTreeMap<(String, Sub), Vec<(&'a str, String)>>;

fn ids_with_prefix<T: CollectionValue>(state: &View, prefix: String) -> impl Iterator<Item = &str> {
    state.ids(T::COLLECTION, &prefix).map(|id| &**id).take_while(move |id| id.starts_with(&prefix))
}

/// The changes that convert and remove all former origins. There are none, at little cost, once that is done.
pub(crate) fn convert_origins(state: &View) -> Vec<Change> {
    let by_sources = state.scim_source_names().map(|source| ScimFact::Granted.prefix(source));
    let marks = by_sources.chain([ORIGIN_PREFIX.to_owned()]).flat_map(|it| ids_with_prefix::<ScimMark>(state, it));
    let mut removals = Vec::from_iter(marks.map(Change::remove::<ScimMark>));
    let lists = ids_with_prefix::<UpstreamIdentity>(state, NAMESAKES_PREFIX.to_owned());
    removals.extend(lists.map(Change::remove::<UpstreamIdentity>));
    if removals.is_empty() {
        return removals;
    }

    // A peer may have replaced the marker that hides a concurrent value, which would then look manual.
    let hidden = state.deletion_marker_cells().filter(|(id, cell)| {
        id.collection == Membership::COLLECTION && cell.siblings().any(|it| it.value.read::<Membership>().is_some())
    });
    let mut changes = Vec::from_iter(hidden.map(|(id, _)| Change::Remove(id.clone())));

    let accounts = linked_accounts(state);
    for (user, sub) in state.all::<Sub>("") {
        let own = accounts.get(&(user.to_string(), *sub)).map_or(&[][..], Vec::as_slice);
        convert_user(state, user, *sub, own, &mut changes);
    }
    changes.append(&mut removals);
    changes
}

/// Directory accounts are not listed under their users, so this reads all accounts.
fn linked_accounts(state: &View) -> Accounts<'_> {
    let mut accounts = Accounts::new();
    for id in state.ids(UpstreamIdentity::COLLECTION, "").filter(|id| !id.contains(SEPARATOR)) {
        if let Some(link) = state.last_upstream_identity(id).filter(|link| !link.is_removed) {
            accounts.entry((link.user.clone(), link.sub)).or_default().push((id, link.issuer.clone()));
        }
    }
    accounts
}

fn convert_user(state: &View, user: &str, sub: Sub, accounts: &[(&str, String)], changes: &mut Vec<Change>) {
    // A group without a valid grant still gets an entry, so that its membership ends.
    let mut origins = Grants::new();

    let user_hash = blake3::hash(format!("{user}{SEPARATOR}{sub}").as_bytes()).to_hex();
    let prefix = format!("{ORIGIN_PREFIX}{}", &user_hash[..24]);
    for id in ids_with_prefix::<ScimMark>(state, prefix.clone()) {
        let [grantor, tag, group] = Vec::from_iter(id[prefix.len()..].split(SEPARATOR))[..] else { continue };
        let Some(section) = SectionName::parse(grantor) else { continue };
        let rule = match tag {
            "removed" => {
                changes.push(Change::scim_mark(ScimMark::removal_id(sub, group)));
                continue;
            }
            "local" => Some(GrantRule::LocalMapping),
            hash => u64::from_str_radix(hash, 16).ok().map(GrantRule::Mapping),
        };
        let grant = rule.zip(granting_account(state, &section, accounts));
        let grant =
            grant.map(|(rule, id)| MembershipGrant { grantor: grantor.to_owned(), rule, basis: id.to_owned() });
        origins.entry(group.to_owned()).or_default().extend(grant);
    }

    for (account, _) in accounts {
        for group in namesakes(state, account, user, sub) {
            let grantor = SectionName::Directory.to_string();
            let grant = MembershipGrant { grantor, rule: GrantRule::same_name(state), basis: (*account).to_owned() };
            origins.entry(group).or_default().push(grant);
        }
    }

    if let Some(record) = state.scim_record(Namespace::Users, user) {
        let mut by_source = MappedGroups::new(state, user, sub).source_grants();
        for group in state.scim_marks(ScimFact::Granted, &record.source, &record.id) {
            origins.entry(group.to_owned()).or_default().extend(by_source.remove(group).into_iter().flatten());
        }
    }

    for (group, grants) in origins.into_iter().filter(|(group, _)| state.is_manual_member(user, sub, group)) {
        let backed = grants.into_iter().filter(|grant| state.is_backed(user, sub, &group, grant));
        let grants = Vec::from_iter(backed.collect_tree::<BTreeSet<_>>());
        let id = Membership::id(user, &group);
        let value =
            (!grants.is_empty()).then(|| state.continued_membership(user, &group, Membership::granted(sub, grants)));
        let rewrite = value.and_then(|value| Change::put(id.as_str(), &value).ok());
        changes.push(rewrite.unwrap_or_else(|| Change::remove::<Membership>(&id)));
    }
}

/// The account at a grantor with which the user signed in last. Each sign-in replaced all of the grantor's marks.
fn granting_account<'a>(state: &View, grantor: &SectionName, accounts: &[(&'a str, String)]) -> Option<&'a str> {
    let is_at_grantor = |id: &str, issuer: &str| {
        let is_in_directory = state.last_upstream_identity(id).is_some_and(UpstreamIdentity::is_in_directory);
        match grantor {
            // A provider that this node lacks may be in another node's configuration, with any issuer.
            SectionName::Upstream(name) => {
                let provider = state.upstreams().find(|provider| provider.name == *name);
                !is_in_directory && provider.is_none_or(|provider| provider.account_issuer() == issuer)
            }
            _ => is_in_directory,
        }
    };
    let last_sign_in = |id: &&str| {
        state.last_upstream_identity(id).map(|link| state.last_provider_sign_in(id, link).unwrap_or(link.added))
    };
    accounts.iter().filter(|(id, issuer)| is_at_grantor(id, issuer)).map(|(id, _)| *id).max_by_key(last_sign_in)
}

/// The groups that a user had because their directory account was in groups with the same names.
fn namesakes(state: &View, account: &str, user: &str, sub: Sub) -> BTreeSet<String> {
    let id = crate::state::CellId::of::<UpstreamIdentity>(format!("{NAMESAKES_PREFIX}{account}"));
    let values = state.cells.get(&id).into_iter().flat_map(|cell| cell.siblings());
    let lists = values.filter_map(|it| codec::from_cbor::<UpstreamIdentity>(it.value.raw()).ok());
    lists.filter(|it| it.user == user && it.sub == sub).flat_map(|it| it.groups.unwrap_or_default()).collect_tree()
}
