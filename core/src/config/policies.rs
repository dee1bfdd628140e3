//! The cluster's sign-in policies, as an administrator or a configuration file states them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use minicbor::{Decode, Encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Requirements for second factors and passwords.
// Earlier releases stored the keys in `FIXED` as the fields 3 and 5 to 10.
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
    /// The minimum length of a new password, in characters.
    #[n(4)]
    pub min_password_length: u32,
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

    /// The safeguards that are always on. Their keys accept only `true`, and are never stored.
    pub const FIXED: [&str; 7] = [
        "check_passwords",
        "suspend_app_passwords",
        "require_recent_sign_in",
        "protect_backups",
        "protect_admin_addresses",
        "guard_removal_series",
        "hide_webhook_urls",
    ];

    /// The weakest value of each policy. Combining it with other policies leaves them unchanged.
    pub const LEAST_STRICT: Policies = Policies {
        two_factor: TwoFactorScope::Off,
        two_factor_groups: BTreeSet::new(),
        two_factor_grace_days: *Policies::GRACE_DAYS.end(),
        min_password_length: *Policies::PASSWORD_LENGTHS.start(),
    };

    /// The stricter value of each key.
    #[must_use]
    pub fn stricter(&self, other: &Policies) -> Policies {
        Policies {
            two_factor: self.two_factor.max(other.two_factor),
            two_factor_groups: &self.two_factor_groups | &other.two_factor_groups,
            two_factor_grace_days: self.two_factor_grace_days.min(other.two_factor_grace_days),
            min_password_length: self.min_password_length.max(other.min_password_length),
        }
    }
}
