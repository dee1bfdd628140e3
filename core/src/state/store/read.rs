//! Reads the state: chooses between concurrent values, and leaves out what is denied. All functions depend on a view alone.

use std::fmt;
use std::sync::{Arc, LazyLock};

use super::cell_id::CellName;
use crate::crdt::{Cell, Dot, Hlc, NodeId, Sibling, earliest, latest};
use crate::crypto::{JwsAlgorithm, JwsVerifier};
use crate::state::merge::{COLLECTIONS_WITH_COPIED_GRANTS, is_deleted};
use crate::state::{
    CellId, Claims, Collection, CollectionValue, ConflictRule, Credential, CustomClaims, Group, Membership, Profile,
    PublishedKey, Sub, UsersFileMarker, Value, View, WrappingKeyId, WrappingKeyMeta, status,
};
use crate::time::Wall;

static UNKNOWN: LazyLock<Profile> = LazyLock::new(Profile::default);

/// A token signing key of some admitted node, ready to verify.
#[derive(Clone)]
pub struct TokenKey {
    /// The key as its node published it.
    pub published: PublishedKey,
    /// The node that signs with this key.
    pub owner: NodeId,
    /// The parsed key.
    pub verifier: JwsVerifier,
}

impl TokenKey {
    /// Whether this key made a signature with this algorithm. A key of another algorithm never did, whatever its bytes say.
    pub fn verify(&self, algorithm: JwsAlgorithm, message: &[u8], signature: &[u8]) -> bool {
        self.published.algorithm() == algorithm && self.verifier.verify(message, signature)
    }
}

/// A user as they are now.
#[derive(Clone, Copy, Debug)]
pub struct User<'a> {
    /// The subject identifier.
    pub sub: Sub,
    /// What is known of them.
    pub profile: &'a Profile,
    /// Whether they were disabled, or are [contested](View::is_contested).
    pub is_disabled: bool,
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenKey").field("published", &self.published).finish_non_exhaustive()
    }
}

impl View {
    pub(in crate::state) fn cell(&self, collection: Collection, id: &str) -> Option<&Cell<Value>> {
        self.cells.find(&CellName(collection, id)).filter(|cell| !is_deleted(collection, cell))
    }

    pub(in crate::state) fn live_writes(
        &self,
        collection: Collection,
        id: &str,
    ) -> impl Iterator<Item = Dot> + use<'_> {
        self.cell(collection, id).into_iter().flat_map(Cell::siblings).map(|sibling| sibling.dot)
    }

    /// The merged or latest value of a cell, without decoding it.
    pub fn value(&self, collection: Collection, id: &str) -> Option<&Value> {
        let cell = self.cell(collection, id)?;
        let mut siblings = cell.siblings();
        match (siblings.next()?, siblings.next()) {
            (only, None) if COLLECTIONS_WITH_COPIED_GRANTS.contains(&collection) => {
                Some(self.merged_value(collection, id).unwrap_or(only.value))
            }
            (only, None) => Some(only.value),
            _ => self
                .merged_value(collection, id)
                .or_else(|| Some(latest(cell.siblings(), self.latest_stamp())?.value)),
        }
    }

    /// When a cell was written last. Imported values have no time of their own, so the time of the import is returned.
    pub fn written(&self, collection: Collection, id: &str) -> Option<Wall> {
        let stamp = |collection| Some(latest(self.cell(collection, id)?.siblings(), self.latest_stamp())?.hlc);
        let own = stamp(collection)?;
        Some(if own == Hlc::LOWEST { stamp(UsersFileMarker::COLLECTION)? } else { own }.wall())
    }

    /// A member of a collection, unless it is denied. A member that this build cannot read is none.
    pub fn get<T: CollectionValue>(&self, id: &str) -> Option<&T> {
        if T::HIDDEN_BY.is_some_and(|denials| self.is_denied(denials, id)) {
            return None;
        }
        let chosen = match T::CHOICE {
            ConflictRule::Latest => return self.value(T::COLLECTION, id)?.read(),
            ConflictRule::Earliest => {
                let cell = self.cell(T::COLLECTION, id)?;
                let firm = cell.siblings().filter(|sibling| !sibling.value.read::<T>().is_some_and(T::yields));
                earliest(firm, self.latest_stamp()).or_else(|| earliest(cell.siblings(), self.latest_stamp()))
            }
        };
        chosen?.value.read()
    }

    /// The latest value of a cell that belongs to the person who has this login name now. Values of people who had the name before are
    /// ignored.
    pub fn of_user<T: CollectionValue>(&self, user: &str, id: &str) -> Option<&T> {
        self.of_person(*self.get::<Sub>(user)?, id)
    }

    pub(crate) fn of_person<T: CollectionValue>(&self, sub: Sub, id: &str) -> Option<&T> {
        latest(self.all_of_person::<T>(sub, id), self.latest_stamp())?.value.read()
    }

    pub(in crate::state) fn all_of_person<T: CollectionValue>(
        &self,
        sub: Sub,
        id: &str,
    ) -> impl Iterator<Item = Sibling<&Value>> + use<'_, T> {
        let cell = self.cell(T::COLLECTION, id);
        let is_theirs =
            move |value: &Value| value.read::<T>().is_some_and(|value| value.person().is_none_or(|of| of == sub));
        let theirs = move || {
            let siblings = cell.into_iter().flat_map(Cell::siblings);
            siblings.filter(move |sibling| is_theirs(sibling.value))
        };
        // A value from the users file never conflicts with another value: it is ignored.
        theirs().filter(move |sibling| sibling.hlc != Hlc::LOWEST || theirs().all(|other| other.hlc == Hlc::LOWEST))
    }

    /// How a user proves who they are.
    pub fn credential(&self, user: &str) -> Option<&Credential> {
        self.of_user(user, user)
    }

    /// All passwords that are needed to sign in, normally one. There are several if a password was replaced while another node set a
    /// different one. One of the two writers may be an attacker, so neither password is sufficient until there is a new one.
    pub fn passwords(&self, user: &str) -> Vec<&Credential> {
        let Some(last) = self.credential(user) else { return Vec::new() };
        let Some(sub) = self.get::<Sub>(user) else { return Vec::new() };
        let all = self.all_of_person::<Credential>(*sub, user).filter_map(|sibling| sibling.value.read());
        let all: Vec<&Credential> = all.filter(|one: &&Credential| !one.is_in_directory()).collect();
        let is_contested = all.iter().any(|one| one.by_link == Some(true));
        if is_contested { all } else { vec![last] }
    }

    /// All members of a collection that are not denied, in the order of their ids, from `after` (exclusive) on.
    pub fn all<'a, T: CollectionValue>(
        &'a self,
        after: &str,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a T)> + use<'a, T> {
        self.ids(T::COLLECTION, after).filter_map(|id| Some((id, self.get::<T>(id)?)))
    }

    /// Ids of a collection whose cells hold something, in order, from `after` (exclusive) on.
    pub fn ids<'a>(&'a self, collection: Collection, after: &str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let after: Arc<str> = after.into();
        self.cells
            .range(CellId { collection, id: after.clone() }..)
            .take_while(move |(cell, _)| cell.collection == collection)
            .filter(move |(cell, held)| cell.id > after && held.is_live() && !is_deleted(collection, held))
            .map(|(cell, _)| &cell.id)
    }

    /// Whether a subject is denied: one denial among concurrent statements is enough.
    pub fn is_denied(&self, denials: Collection, id: &str) -> bool {
        let is_understood = |value| status::is_enabled_with_former_subjects(value) && denials == status::USERS;
        let denies = |value| status::is_denial(value) && !is_understood(value);
        self.cell(denials, id).is_some_and(|cell| cell.siblings().any(|sibling| denies(sibling.value)))
    }

    /// Whether a token signing key was withdrawn by an administrator.
    pub fn key_is_withdrawn(&self, kid: &str) -> bool {
        self.is_denied(status::KEYS, kid)
    }

    /// The ids and ages of all wrapping keys of the cluster, including those that this node does not have.
    pub fn wrapping_keys(&self) -> impl Iterator<Item = (WrappingKeyId, WrappingKeyMeta)> + '_ {
        self.all::<WrappingKeyMeta>("").filter_map(|(id, meta)| Some((WrappingKeyId::parse(id)?, *meta)))
    }

    /// A user by login name. A user exists if they have both a profile and a subject identifier. If two people got the name at the same
    /// time, and the profile belongs to the other one, it counts as empty.
    pub fn user(&self, name: &str) -> Option<User<'_>> {
        let sub = *self.get::<Sub>(name)?;
        let profile = self.profile(name, sub)?;
        let is_disabled = self.is_denied(status::USERS, name) || self.is_contested(name, sub);
        Some(User { sub, profile, is_disabled })
    }

    /// The profile of a user. If concurrent profiles without a history disagree about the email address, the
    /// address is unverified: the latest profile may only repeat an address that another node has replaced.
    fn profile(&self, name: &str, sub: Sub) -> Option<&Profile> {
        let cell = self.cell(Profile::COLLECTION, name)?;
        if let Some(merged) = self.merged_value(Profile::COLLECTION, name).and_then(Value::read::<Profile>)
            && merged.sub.is_none_or(|owner| owner == sub)
        {
            return Some(merged);
        }
        let mut value = latest(cell.siblings(), self.latest_stamp())?.value;
        if value.read::<Profile>()?.sub.is_some_and(|other| other != sub) {
            match latest(self.all_of_person::<Profile>(sub, name), self.latest_stamp()) {
                Some(own) => value = own.value,
                None => return Some(&UNKNOWN),
            }
        }
        let profile = value.read::<Profile>()?;
        let contradicts =
            |other: &Profile| other.email != profile.email || other.verified_address() != profile.verified_address();
        let is_contested = profile.email.is_some()
            && cell.siblings().nth(1).is_some()
            && self.all_of_person::<Profile>(sub, name).filter_map(|sibling| sibling.value.read()).any(contradicts);
        if is_contested {
            return value
                .read_restricted(|profile: &Profile| Profile { email_verified: Some(false), ..profile.clone() });
        }
        Some(profile)
    }

    /// The ids of all memberships in these groups, whether the groups exist or not. They are sorted.
    pub fn memberships_in<'a>(&'a self, groups: &'a [&str]) -> impl Iterator<Item = &'a str> {
        let index = self.aliases.member_index();
        let ids = std::collections::BTreeSet::from_iter(groups.iter().flat_map(|group| index.ids_after(group, "")));
        ids.into_iter().filter(move |id| self.value(Membership::COLLECTION, id).is_some())
    }

    /// Whether a user may administer the cluster now.
    pub fn is_admin(&self, user: &str) -> bool {
        let group = self.admin_group();
        self.is_member(user, group) && !self.withholds_role(user, group)
    }

    /// Returns true if a user may help people who are locked out. Administrators do not count as helpers.
    pub fn is_helper(&self, user: &str) -> bool {
        let group = self.helper_group();
        !group.is_empty() && self.is_member(user, group) && !self.withholds_role(user, group) && !self.is_admin(user)
    }

    /// Returns true if `maker` may create a sign-in link for `person`. Helpers may do so only for people who are neither helpers nor
    /// administrators, since they could otherwise become administrators.
    pub fn may_let_in(&self, maker: &str, person: &str) -> bool {
        self.is_admin(maker) || (self.is_helper(maker) && !self.has_role(person))
    }

    /// The claims of a user beyond their profile: first their own, then those of their groups.
    pub fn own_claims<'a>(&'a self, user: &'a str) -> impl Iterator<Item = CustomClaims<'a>> + use<'a> {
        let own = self.user(user).map(|user| user.profile).and_then(|profile| {
            Some(CustomClaims { group: None, values: profile.claims.as_ref()?, types: profile.claim_types.as_ref() })
        });
        let of_group = move |name| {
            let group = self.get::<Group>(name)?;
            Some(CustomClaims {
                group: Some(name),
                values: group.claims.as_ref()?,
                types: group.claim_types.as_ref(),
            })
        };
        own.into_iter().chain(self.effective_groups(user).filter_map(of_group))
    }

    /// The custom claims of a user and of their groups, with the values of each claim combined.
    pub fn claims_of(&self, user: &str) -> Claims {
        let mut all = Claims::new();
        for (name, values) in self.own_claims(user).flat_map(|own| own.values) {
            let known = all.entry(name.clone()).or_default();
            for value in values {
                if !known.contains(value) {
                    known.push(value.clone());
                }
            }
        }
        all
    }
}
