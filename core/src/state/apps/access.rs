//! Decides which users may use an app. An app's access rule and each denial are replicated separately from the app,
//! so editing the app's name never restores an older rule.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::codec;
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::mutants::mutate;
use crate::state::text::{check_name, check_text};
use crate::state::{Client, Collection, CollectionValue, Sub, View};
use crate::time::Wall;

/// The maximum number of groups in one rule.
const MAX_GROUPS: usize = 128;
/// Separates the subject identifier and the client ID in a denial's cell ID.
const SEPARATOR: char = '\u{1f}';

/// An app's access rule, stored under its client ID. Without a rule, all users may use the app.
///
/// After a network partition the stricter rule wins: a user must satisfy every concurrently written rule, and a removal
/// affects only the rules that the removing node had received. A rule that this version cannot fully parse denies all
/// users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct AppRule {
    /// The groups whose members may use the app. An empty list denies all users. If absent, all users are allowed.
    #[n(0)]
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    pub groups: Option<BTreeSet<String>>,
    /// Set to `required` to deny access to users who sign in without a second factor. If absent, a second factor is
    /// optional.
    #[cbor(n(1), decode_with = "codec::read_optional_variant")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second_factor: Option<SecondFactor>,
    /// The groups that had access before the app was disabled. They grant no access, and are suggested when the app is
    /// enabled again.
    #[n(2)]
    #[serde(skip)]
    pub former_groups: Option<BTreeSet<String>>,
}

/// An app's two-factor authentication requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub enum SecondFactor {
    /// Users must sign in with a second factor.
    #[n(0)]
    Required,
}

/// Denies one user access to one app. It is keyed by subject identifier, because the login name may be reassigned. A
/// denial wins over its concurrent removal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppDenial {
    /// The user's login name when the denial was created.
    #[n(0)]
    pub user: String,
    /// The actor who created the denial, as named in the audit log.
    #[n(1)]
    pub by: String,
}

/// Why a user may not use an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DenialReason {
    /// No user has this login name.
    Unknown,
    /// The user is disabled.
    Disabled,
    /// The user's directory account is locked or no longer active.
    Ended,
    /// The directory that has the account is unreachable.
    DirectorySilent,
    /// The user is explicitly denied access to this app.
    Denied {
        /// The actor who created the denial, as named in the audit log. Empty if this build cannot read the denial.
        by: String,
        /// When the denial was created.
        since: Wall,
    },
    /// This build cannot read the rule of the app, because a newer one wrote it.
    Unreadable,
    /// The user is in none of these groups. An empty set means that the app is disabled.
    InNoGroup(BTreeSet<String>),
    /// The app or a policy requires a second factor, and the user has none.
    NoSecondFactor,
}

impl AppRule {
    /// Returns the rule that replaces this one. If `next` denies all users, it records the groups that had access
    /// before.
    #[must_use]
    pub(crate) fn replace_with(&self, next: AppRule) -> AppRule {
        let denies_all = |rule: &AppRule| rule.groups.as_ref().is_some_and(BTreeSet::is_empty);
        let former_groups = match (denies_all(&next), denies_all(self)) {
            (true, true) => self.former_groups.clone(),
            (true, false) => self.groups.clone(),
            (false, _) => None,
        };
        AppRule { former_groups, ..next }
    }

    /// Returns true if the rule admits every user, which is equivalent to having no rule.
    pub fn is_open(&self) -> bool {
        *self == AppRule::default()
    }

    /// The rule's groups, if it has a list of them and the user is a member of none.
    fn unmet_groups(&self, is_member: impl Fn(&str) -> bool) -> Option<&BTreeSet<String>> {
        self.groups.as_ref().filter(|groups| !groups.iter().any(|one| is_member(one)))
    }
}

impl AppDenial {
    /// The cell ID for this user and client.
    pub fn id(sub: Sub, client: &str) -> String {
        format!("{sub}{SEPARATOR}{client}")
    }

    /// The client of an id.
    fn parse_client_id(id: &str) -> Option<&str> {
        Some(id.split_once(SEPARATOR)?.1)
    }
}

impl DenialReason {
    /// The stable name used in API responses.
    pub fn name(&self) -> &'static str {
        match self {
            DenialReason::Unknown => "unknown_user",
            DenialReason::Disabled => "disabled",
            DenialReason::Ended => "ended_in_directory",
            DenialReason::DirectorySilent => "directory_silent",
            DenialReason::Denied { .. } => "denied",
            DenialReason::Unreadable => "unreadable_rule",
            DenialReason::InNoGroup(groups) if groups.is_empty() => "out_of_use",
            DenialReason::InNoGroup(_) => "in_no_group",
            DenialReason::NoSecondFactor => "no_second_factor",
        }
    }
}

impl CollectionValue for AppRule {
    const COLLECTION: Collection = Collection(26);
    const NAME: &'static str = "app_rules";

    fn check(&self) -> Result<(), Invalid> {
        for groups in [&self.groups, &self.former_groups].into_iter().flatten() {
            if groups.len() > MAX_GROUPS {
                return Err(Invalid::new("for", format!("must list at most {MAX_GROUPS} groups")));
            }
            groups.iter().try_for_each(|group| check_name("for", group))?;
        }
        // A rule without restrictions is invalid: its value was damaged, or a newer build wrote it with restrictions that this one does not
        // know.
        if self.is_open() {
            Err(Invalid::new("for", "an access rule requires a list of groups or second_factor=required"))
        } else {
            Ok(())
        }
    }
}

impl CollectionValue for AppDenial {
    const COLLECTION: Collection = Collection(27);
    const NAME: &'static str = "app_denials";

    fn check(&self) -> Result<(), Invalid> {
        check_name("user", &self.user)?;
        check_text("by", &self.by, 512)
    }
}

impl View {
    /// Checks that a user may use an app now, whichever way they sign in.
    ///
    /// # Errors
    /// The first reason why the user may not use the app.
    pub fn may_use(&self, user: &str, client: &str) -> Result<(), DenialReason> {
        self.require_active_user(user)?;
        // Under a policy, every sign-in has two factors.
        self.may_use_after(user, client, self.requires_two_factors(user))
    }

    /// Checks that a user may use an app now, after a sign-in whose `amr` contains `mfa` or not. This is checked before
    /// an app gets any token or claim of a user.
    ///
    /// # Errors
    /// The first reason why the user may not use the app.
    pub fn may_use_after(&self, user: &str, client: &str, is_mfa: bool) -> Result<(), DenialReason> {
        self.may_use_with_groups(user, client, is_mfa, |group| self.is_effective_member(user, group))
    }

    /// Like [`View::may_use_after`], with the groups that a sign-in would give the user.
    pub(crate) fn may_use_with_groups(
        &self,
        user: &str,
        client: &str,
        is_mfa: bool,
        is_member: impl Fn(&str) -> bool,
    ) -> Result<(), DenialReason> {
        self.app_denial(self.require_enabled_user(user)?, client).map_or(Ok(()), Err)?;
        self.check_rules_with_groups(user, client, is_mfa, is_member)
    }

    /// Like [`View::may_use_after`], without checking that the user is enabled.
    pub(super) fn check_app_access(
        &self,
        user: &str,
        sub: Sub,
        client: &str,
        is_mfa: bool,
    ) -> Result<(), DenialReason> {
        self.app_denial(sub, client).map_or(Ok(()), Err)?;
        self.check_access_rules(user, client, is_mfa)
    }

    /// Checks for many apps whether a user may use them. What depends on the user alone is checked once.
    pub fn may_use_each<'a>(&'a self, user: &'a str) -> impl Fn(&str) -> Result<(), DenialReason> + use<'a> {
        let sub = self.require_active_user(user);
        let is_denied = sub.as_ref().is_ok_and(|sub| self.denied_clients(*sub).next().is_some());
        let is_mfa = self.requires_two_factors(user);
        move |client| {
            let sub = sub.clone()?;
            let denial = if is_denied { self.app_denial(sub, client) } else { None };
            denial.map_or(Ok(()), Err)?;
            self.check_access_rules(user, client, is_mfa)
        }
    }

    /// Whether an app's groups and denials admit a user, whatever factors they have. `rules` is the result of
    /// [`View::app_rules`], which a listing reads only once.
    pub(crate) fn is_assigned(&self, user: &str, sub: Sub, client: &str, rules: &[Option<&AppRule>]) -> bool {
        let admits = |rule: &AppRule| rule.unmet_groups(|group| self.is_effective_member(user, group)).is_none();
        rules.iter().all(|rule| rule.is_some_and(admits)) && self.app_denial(sub, client).is_none()
    }

    /// Checks that a user exists and is not disabled.
    fn require_enabled_user(&self, user: &str) -> Result<Sub, DenialReason> {
        let known = self.user(user).ok_or(DenialReason::Unknown)?;
        if known.is_disabled { Err(DenialReason::Disabled) } else { Ok(known.sub) }
    }

    /// Also consults the last recheck. A sign-in asks the directory instead, so that a returning user need not wait.
    fn require_active_user(&self, user: &str) -> Result<Sub, DenialReason> {
        let sub = self.require_enabled_user(user)?;
        if self.has_lost_external_account(user) { Err(DenialReason::Ended) } else { Ok(sub) }
    }

    fn check_access_rules(&self, user: &str, client: &str, is_mfa: bool) -> Result<(), DenialReason> {
        self.check_rules_with_groups(user, client, is_mfa, |group| self.is_effective_member(user, group))
    }

    fn check_rules_with_groups(
        &self,
        user: &str,
        client: &str,
        is_mfa: bool,
        is_member: impl Fn(&str) -> bool,
    ) -> Result<(), DenialReason> {
        self.enforce_rules(client, is_member, || self.counts_as_two_factors(user, is_mfa))?;
        let meets_policy = self.meets_policy(user, is_mfa);
        meets_policy.then_some(()).ok_or(DenialReason::NoSecondFactor)
    }

    /// Checks whether a user who has never signed in here could use an app as a member of these groups.
    ///
    /// # Errors
    /// The first reason why the user may not use the app.
    pub(crate) fn new_user_may_use(&self, groups: &BTreeSet<String>, client: &str) -> Result<(), DenialReason> {
        self.enforce_rules(client, |group| groups.contains(group), || false)
    }

    fn enforce_rules(
        &self,
        client: &str,
        is_member: impl Fn(&str) -> bool,
        has_second_factor: impl Fn() -> bool,
    ) -> Result<(), DenialReason> {
        if self.is_suspended(Client::COLLECTION, client) {
            return Err(DenialReason::InNoGroup(BTreeSet::new()));
        }
        // Rules that were written concurrently must all be met, so that the stricter one wins.
        for rule in self.app_rules(client) {
            // A rule that this build cannot read may contain any restriction, so it denies access.
            let rule = rule.ok_or(DenialReason::Unreadable)?;
            if let Some(groups) = rule.unmet_groups(&is_member) {
                return Err(DenialReason::InNoGroup(groups.clone()));
            }
            if rule.second_factor == Some(SecondFactor::Required) && !has_second_factor() {
                return Err(DenialReason::NoSecondFactor);
            }
        }
        Ok(())
    }

    /// Like [`View::denied_audience`], with `is_mfa` as in [`View::may_use_after`].
    pub(crate) fn denied_audience_after(
        &self,
        user: &str,
        sub: Sub,
        audience: &[impl AsRef<str>],
        is_mfa: bool,
    ) -> Option<&str> {
        let restricted = self.ids(AppRule::COLLECTION, "").map(|id| &**id);
        let mut restricted = restricted.chain(self.denied_clients(sub));
        let is_in_audience = |id: &str| {
            let own = self.get::<Client>(id).map(|client| client.audience.as_slice());
            let is_own = |named: &str| named == id || own.unwrap_or_default().iter().any(|own| own == named);
            own.is_some() && audience.iter().any(|named| is_own(named.as_ref()))
        };
        let mcp_server =
            || audience.iter().find_map(|url| Some(self.denied_mcp_server(user, url.as_ref(), is_mfa)?.0));
        restricted.find(|id| is_in_audience(id) && self.may_use_after(user, id, is_mfa).is_err()).or_else(mcp_server)
    }

    /// The apps that restrict this user and list an audience. A public client can only be a caller of that service.
    pub(crate) fn services_behind<'a>(&'a self, audience: &'a str, sub: Sub) -> impl Iterator<Item = &'a str> {
        // A client ID names its own service.
        let is_url = self.get::<Client>(audience).is_none();
        let restricted = self.ids(AppRule::COLLECTION, "").map(|id| &**id).chain(self.denied_clients(sub));
        restricted.take_while(move |_| is_url).filter(move |id| {
            self.get::<Client>(id)
                .is_some_and(|it| it.is_confidential() && it.audience.iter().any(|own| own == audience))
        })
    }

    /// The clients for which this user has a denial.
    pub(crate) fn denied_clients(&self, sub: Sub) -> impl Iterator<Item = &str> {
        let prefix = format!("{sub}{SEPARATOR}");
        let denied = self.ids(AppDenial::COLLECTION, &prefix).take_while(move |id| id.starts_with(&prefix));
        denied.filter_map(|id| AppDenial::parse_client_id(id))
    }

    /// All rules of an app: more than one if they were set at the same time. `None` stands for one that this build cannot read.
    pub fn app_rules(&self, client: &str) -> Vec<Option<&AppRule>> {
        let cell = self.cell(AppRule::COLLECTION, client);
        let siblings = cell.into_iter().flat_map(Cell::siblings);
        // The bytes are compared because the decoder skips unknown fields, and such a field may be a restriction.
        let round_trips = |rule: &&AppRule, raw: &[u8]| codec::to_cbor(*rule) == raw;
        siblings.map(|one| one.value.read::<AppRule>().filter(|rule| round_trips(rule, one.value.raw()))).collect()
    }

    /// The login names of the users who are explicitly denied access to an app.
    pub fn denied_users(&self, client: &str) -> Vec<&str> {
        let ids = self.ids(AppDenial::COLLECTION, "").filter(|id| AppDenial::parse_client_id(id) == Some(client));
        let denied = ids.filter_map(|id| Some((id, self.get::<AppDenial>(id)?.user.as_str())));
        // The login name may since have been assigned to another user.
        let is_same_user = |id: &str, user| self.user(user).is_some_and(|user| AppDenial::id(user.sub, client) == id);
        denied.filter(|(id, user)| is_same_user(id, user)).map(|(_, user)| user).collect()
    }

    fn app_denial(&self, sub: Sub, client: &str) -> Option<DenialReason> {
        let id = AppDenial::id(sub, client);
        mutate!(AppDenialUnread, { return None });
        let cell = self.cell(AppDenial::COLLECTION, &id)?;
        let by = self.get::<AppDenial>(&id).map(|denial| denial.by.clone()).unwrap_or_default();
        // A denial applies even if this build cannot decode its value.
        cell.is_live()
            .then(|| DenialReason::Denied { by, since: self.written(AppDenial::COLLECTION, &id).unwrap_or_default() })
    }
}
