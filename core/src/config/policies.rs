//! The cluster's sign-in policies, as an administrator or a configuration file states them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Requirements for second factors and passwords.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(map)]
#[serde(default, deny_unknown_fields)]
pub struct Policies {
    /// Who must use two-factor authentication, in addition to the members of `two_factor_groups`.
    #[n(0)]
    pub two_factor: TwoFactorScope,
    /// The groups whose members must use two-factor authentication.
    #[n(1)]
    pub two_factor_groups: BTreeSet<String>,
    /// For how many days users can set up their first second factor without a link from an administrator.
    #[n(2)]
    pub two_factor_grace_days: u32,
    /// Whether the CLI and the API refuse weak passwords, as the pages do.
    #[n(3)]
    pub check_passwords: bool,
    /// The minimum length of a new password, in characters.
    #[n(4)]
    pub min_password_length: u32,
    /// Whether the app passwords of an upstream provider's users are suspended after 30 days without a sign-in there.
    /// The default is true, unless the cluster was created by a version without this policy.
    #[n(5)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspend_app_passwords: Option<bool>,
    /// Whether a session from `/api/auth/login` can make the changes for which an API token needs a grant only within
    /// 15 minutes of its sign-in. The default is true, unless the cluster was created by a version without this policy.
    #[n(6)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub require_recent_sign_in: Option<bool>,
    /// Whether an API token needs the `administrators` grant to keep fewer scheduled backups, or to keep them for a
    /// shorter time. The default is true, unless the cluster was created by a version without this policy.
    #[n(7)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect_backups: Option<bool>,
    /// Whether an API token needs the `administrators` grant to give a user the email address of a user with a
    /// role. The default is true, unless the cluster was created by a version without this policy.
    #[n(8)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protect_admin_addresses: Option<bool>,
    /// Whether an app's limit on unapproved removals also counts recent removals, and not only pending ones. The
    /// default is true, unless the cluster was created by a version without this policy.
    #[n(9)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard_removal_series: Option<bool>,
    /// Whether webhook URLs, which may contain secrets, are hidden from API tokens that cannot change them. The default
    /// is true, unless the cluster was created by a version without this policy.
    #[n(10)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hide_webhook_urls: Option<bool>,
}

/// Who must use two-factor authentication. Later variants are stricter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize, JsonSchema)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub enum TwoFactorScope {
    /// No one.
    #[n(0)]
    Off,
    /// Administrators and help desk members.
    #[n(1)]
    Administrators,
    /// All users.
    #[n(2)]
    Everyone,
}

impl Default for Policies {
    fn default() -> Policies {
        Policies { two_factor_grace_days: 7, ..Policies::LEAST_STRICT }
    }
}

impl Policies {
    /// The valid values of `two_factor_grace_days`.
    pub const GRACE_DAYS: RangeInclusive<u32> = 0..=365;
    /// The valid values of `min_password_length`.
    pub const PASSWORD_LENGTHS: RangeInclusive<u32> = 12..=128;
    /// The maximum number of groups in `two_factor_groups`.
    pub const MAX_GROUPS: usize = 64;

    /// The weakest value of each policy. Combining it with other policies leaves them unchanged.
    pub const LEAST_STRICT: Policies = Policies {
        two_factor: TwoFactorScope::Off,
        two_factor_groups: BTreeSet::new(),
        two_factor_grace_days: *Policies::GRACE_DAYS.end(),
        check_passwords: false,
        min_password_length: *Policies::PASSWORD_LENGTHS.start(),
        suspend_app_passwords: None,
        require_recent_sign_in: None,
        protect_backups: None,
        protect_admin_addresses: None,
        guard_removal_series: None,
        hide_webhook_urls: None,
    };

    /// The stricter value of each key.
    #[must_use]
    pub fn stricter(&self, other: &Policies) -> Policies {
        Policies {
            two_factor: self.two_factor.max(other.two_factor),
            two_factor_groups: &self.two_factor_groups | &other.two_factor_groups,
            two_factor_grace_days: self.two_factor_grace_days.min(other.two_factor_grace_days),
            check_passwords: self.check_passwords || other.check_passwords,
            min_password_length: self.min_password_length.max(other.min_password_length),
            suspend_app_passwords: self.suspend_app_passwords.max(other.suspend_app_passwords),
            require_recent_sign_in: self.require_recent_sign_in.max(other.require_recent_sign_in),
            protect_backups: self.protect_backups.max(other.protect_backups),
            protect_admin_addresses: self.protect_admin_addresses.max(other.protect_admin_addresses),
            guard_removal_series: self.guard_removal_series.max(other.guard_removal_series),
            hide_webhook_urls: self.hide_webhook_urls.max(other.hide_webhook_urls),
        }
    }
}
