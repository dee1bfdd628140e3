//! The cluster's security policies, such as required two-factor authentication and password rules. Concurrent values
//! and a node's own `[policies]` section combine to the stricter result, so neither a partition nor a file weakens a
//! policy.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::config::{Policies, TwoFactorScope};
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::text::check_name;
use crate::state::{Collection, CollectionValue, ConflictRule, ResetCounts, Sub, View};
use crate::time::Wall;

const DAY: Duration = Duration::from_secs(24 * 3600);
const EVERYONE: &str = "everyone";
const ADMINISTRATORS: &str = "administrators";
const GROUP_PREFIX: &str = "group:";

/// Stands for a value that this build cannot read. An operator can replace it.
static UNREADABLE_FALLBACK: LazyLock<ClusterPolicies> = LazyLock::new(|| {
    let two_factor = TwoFactorScope::Everyone;
    let policies = Policies { two_factor, two_factor_grace_days: 0, ..Policies::LEAST_STRICT };
    ClusterPolicies { policies, since: BTreeMap::new(), author: None }
});

/// The replicated policies. There is one cell, [`ClusterPolicies::ID`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ClusterPolicies {
    /// The policies.
    #[n(0)]
    pub policies: Policies,
    /// When two-factor authentication became required for each of [`Policies::audiences`].
    #[n(1)]
    pub since: BTreeMap<String, Wall>,
    /// The administrator who saved the policies without having a second factor.
    #[n(2)]
    pub author: Option<PolicyAuthor>,
}

/// Permits the author of a policy to enrol without a link, so that saving it never locks them out.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PolicyAuthor {
    /// The user.
    #[n(0)]
    pub sub: Sub,
    /// When the permission expires.
    #[n(1)]
    pub until: Wall,
    /// The known resets of the user's factors. A further reset ends the permission.
    #[n(2)]
    pub resets: Option<ResetCounts>,
}

/// When a configuration file first required two-factor authentication for an audience, which is the id of the cell. It
/// is replicated so that a restart does not begin a new grace period. One further cell has the ID
/// [`FilePolicyStart::PROVIDER_CONFIRMATION`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FilePolicyStart {
    /// The time.
    #[n(0)]
    pub since: Wall,
}

/// How a user who must set up a second factor can do so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enrolment {
    /// By signing in before this time.
    OpenUntil(Wall),
    /// Only with a link, because the grace period has ended.
    GraceEnded,
    /// Only with a link, because the user's factors were reset, or concurrent enrolments invalidated each other.
    AfterReset,
}

impl Enrolment {
    /// Whether the user needs a link from an administrator or the operator.
    pub fn needs_link(self) -> bool {
        !matches!(self, Enrolment::OpenUntil(_))
    }
}

impl ClusterPolicies {
    /// The id of the only cell.
    pub const ID: &str = "cluster";
}

impl Policies {
    /// Checks the bounds of all keys.
    ///
    /// # Errors
    /// The first key that is out of bounds.
    pub fn check(&self) -> Result<(), Invalid> {
        let numbers = [
            ("two_factor_grace_days", self.two_factor_grace_days, Policies::GRACE_DAYS),
            ("min_password_length", self.min_password_length, Policies::PASSWORD_LENGTHS),
        ];
        if let Some((key, _, range)) = numbers.into_iter().find(|(_, value, range)| !range.contains(value)) {
            let (min, max) = range.into_inner();
            return Err(Invalid::new(key, format!("must be a whole number from {min} to {max}")));
        }
        const MAX_GROUPS: usize = Policies::MAX_GROUPS;
        if self.two_factor_groups.len() > MAX_GROUPS {
            return Err(Invalid::new("two_factor_groups", format!("must list at most {MAX_GROUPS} groups")));
        }
        self.two_factor_groups.iter().try_for_each(|group| check_name("two_factor_groups", group))
    }

    /// The sets of users who must use two-factor authentication: `everyone`, `administrators` and `group:NAME`.
    pub fn audiences(&self) -> impl Iterator<Item = String> + '_ {
        let roles: &[&str] = match self.two_factor {
            TwoFactorScope::Off => &[],
            TwoFactorScope::Administrators => &[ADMINISTRATORS],
            TwoFactorScope::Everyone => &[ADMINISTRATORS, EVERYONE],
        };
        let groups = self.two_factor_groups.iter().map(|group| format!("{GROUP_PREFIX}{group}"));
        roles.iter().map(|&role| role.to_owned()).chain(groups)
    }

    /// Whether these policies require two-factor authentication of a user.
    pub fn applies_to_user(&self, view: &View, user: &str) -> bool {
        let by_role = match self.two_factor {
            TwoFactorScope::Off => false,
            TwoFactorScope::Administrators => view.has_role(user),
            TwoFactorScope::Everyone => true,
        };
        by_role || self.two_factor_groups.iter().any(|group| view.is_member(user, view.group_key(group)))
    }
}

impl CollectionValue for ClusterPolicies {
    const COLLECTION: Collection = Collection(35);
    const NAME: &'static str = "policies";

    fn check(&self) -> Result<(), Invalid> {
        self.policies.check()
    }
}

impl FilePolicyStart {
    /// The ID of the time from which the users of upstream providers must sign in there regularly. Earlier releases did
    /// not require that, so a user's last such sign-in may be long before the upgrade.
    pub const PROVIDER_CONFIRMATION: &str = "provider_confirmation";
}

impl CollectionValue for FilePolicyStart {
    const COLLECTION: Collection = Collection(36);
    const NAME: &'static str = "file_policy_starts";
    const CHOICE: ConflictRule = ConflictRule::Earliest;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl View {
    /// The policies that this node enforces: those of the cluster, tightened by its configuration file.
    pub fn policies(&self) -> Policies {
        let cluster = self.cluster_policies();
        self.config.policies.as_ref().map(|file| file.stricter(&cluster)).unwrap_or(cluster)
    }

    /// The replicated policies alone. Concurrent values are combined.
    pub fn cluster_policies(&self) -> Policies {
        let all = self.stored_policies().map(|stored| stored.policies.clone());
        all.reduce(|one, other| one.stricter(&other)).unwrap_or_default()
    }

    /// The stored values: none by default, and several after concurrent changes without a history.
    pub fn stored_policies(&self) -> impl Iterator<Item = &ClusterPolicies> {
        let (collection, id) = (ClusterPolicies::COLLECTION, ClusterPolicies::ID);
        let siblings = self.cell(collection, id).into_iter().flat_map(Cell::siblings);
        let merged = self.merged_value(collection, id);
        let values = siblings.filter(move |_| merged.is_none()).map(|sibling| sibling.value).chain(merged);
        // An unreadable policy may be stricter than the known ones, so it is not ignored.
        values.map(|value| value.read().unwrap_or(&*UNREADABLE_FALLBACK))
    }

    /// Whether a user needs two-factor authentication, because a policy requires it, or because they lost their factors
    /// to a reset or to concurrent enrolments.
    pub fn requires_two_factors(&self, user: &str) -> bool {
        let mut all = self.stored_policies().map(|stored| &stored.policies).chain(&self.config.policies);
        all.any(|policies| policies.applies_to_user(self, user))
            || self.has_conflicting_enrolments(user)
            || self.awaits_enrolment_after_reset(user)
    }

    /// Whether a user has an authenticator app, recovery codes or a usable passkey.
    pub fn is_enrolled(&self, user: &str) -> bool {
        self.has_second_factor(user) || !self.usable_passkeys(user).is_empty()
    }

    /// Whether a user must set up a second factor before they can sign in.
    pub fn must_enrol(&self, user: &str) -> bool {
        self.requires_two_factors(user) && !self.is_enrolled(user)
    }

    /// Whether a password, a link or an upstream provider must be followed by a second factor. Under a policy, a passkey
    /// is a second factor even if the user has not turned on two-factor authentication.
    pub(crate) fn asks_second_factor(&self, user: &str) -> bool {
        self.has_second_factor(user) || self.requires_two_factors(user) && self.is_enrolled(user)
    }

    /// Whether a sign-in counts as two factors. `is_mfa` is true if its `amr` contains `mfa`. A sign-in without it counts
    /// only if the user has no way to sign in with one factor, so that it came from a trusted browser.
    pub(crate) fn counts_as_two_factors(&self, user: &str, is_mfa: bool) -> bool {
        self.is_protected_by_two_factors(user) || is_mfa && self.is_enrolled(user)
    }

    /// Whether a sign-in satisfies the policies now. `is_mfa` is as in [`View::counts_as_two_factors`].
    pub fn meets_policy(&self, user: &str, is_mfa: bool) -> bool {
        !self.requires_two_factors(user) || self.counts_as_two_factors(user, is_mfa)
    }

    /// How a user can set up a required second factor. `None` if they need not.
    pub fn enrolment(&self, user: &str, now: Wall) -> Option<Enrolment> {
        let sub = self.user(user).filter(|_| self.must_enrol(user))?.sub;
        if self.has_conflicting_enrolments(user) {
            return Some(Enrolment::AfterReset);
        }
        let authors = self.stored_policies().filter_map(|stored| stored.author.as_ref());
        let mut own = authors.filter(|author| author.sub == sub && now < author.until);
        if let Some(author) = own.find(|author| self.postdates_all_resets(user, sub, author.resets.as_ref())) {
            return Some(Enrolment::OpenUntil(author.until.max(self.grace_end(user, now))));
        }
        // After a reset the password is the only credential left, and a stolen one must not be enough to enrol a
        // factor.
        if self.has_factor_resets(user, sub) {
            return Some(Enrolment::AfterReset);
        }
        let end = self.grace_end(user, now);
        let is_open = now < end && self.policies().two_factor_grace_days > 0;
        Some(if is_open { Enrolment::OpenUntil(end) } else { Enrolment::GraceEnded })
    }

    /// The grace period begins when the first requirement that applies to the user began to apply to them.
    fn grace_end(&self, user: &str, now: Wall) -> Wall {
        let stored = self.stored_policies().flat_map(|stored| {
            let since = |audience: String| (stored.since.get(&audience).copied().unwrap_or_default(), audience);
            stored.policies.audiences().map(since)
        });
        let of_file = self
            .config
            .policies
            .iter()
            .flat_map(Policies::audiences)
            .map(|audience| (self.get::<FilePolicyStart>(&audience).map_or(now, |start| start.since), audience));
        let starts = stored
            .chain(of_file)
            .filter_map(|(since, audience)| Some(since.max(self.joined_audience_at(user, &audience)?)));
        starts.min().unwrap_or_default().after(DAY * self.policies().two_factor_grace_days)
    }

    /// When a user became part of an audience. `None` if they are not part of it.
    fn joined_audience_at(&self, user: &str, audience: &str) -> Option<Wall> {
        let joined =
            |group: &str| self.is_member(user, group).then(|| self.member_since(user, group).unwrap_or_default());
        match audience.strip_prefix(GROUP_PREFIX) {
            Some(group) => joined(self.group_key(group)),
            None if audience == EVERYONE => Some(self.written(Sub::COLLECTION, user).unwrap_or_default()),
            None => joined(self.admin_group()).into_iter().chain(joined(self.helper_group())).min(),
        }
    }
}
