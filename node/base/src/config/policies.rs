//! The options of the section `policies`, which tighten the cluster's policies on this node.

use symbolon_core::config::{Policies, TwoFactorScope};

use super::options::{ConfigOption, OptionKind, OptionValue, number};

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "policies.two_factor",
        kind: OptionKind::Choice(&["off", "administrators", "everyone"]),
        default: Some("off"),
        meaning: "Who must use two-factor authentication. `administrators` includes help desk members. The options \
                  in this section apply to one node, and can only tighten the cluster's policies, which `symbolon \
                  settings set policies` changes.",
        set: |s, v| {
            s.policies.two_factor = match v.into_text().as_str() {
                "off" => TwoFactorScope::Off,
                "administrators" => TwoFactorScope::Administrators,
                _ => TwoFactorScope::Everyone,
            };
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.two_factor_groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Groups whose members must use two-factor authentication.",
        set: |s, v| {
            s.policies.two_factor_groups = v.into_list().into_iter().collect();
            s.policies.check().map_err(|invalid| invalid.problem)
        },
    },
    ConfigOption {
        key: "policies.two_factor_grace_days",
        kind: number("days", *Policies::GRACE_DAYS.start() as u64, *Policies::GRACE_DAYS.end() as u64),
        default: Some("365"),
        meaning: "Time in which users can set up a required second factor without a link from an administrator. The \
                  cluster's value, 7 days by default, applies if it is shorter.",
        set: |s, v| {
            s.policies.two_factor_grace_days = validated_u32(v);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.check_passwords",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether the CLI and the API refuse weak passwords, as the pages always do.",
        set: |s, v| {
            s.policies.check_passwords = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.min_password_length",
        kind: number(
            "characters",
            *Policies::PASSWORD_LENGTHS.start() as u64,
            *Policies::PASSWORD_LENGTHS.end() as u64,
        ),
        default: Some("12"),
        meaning: "Minimum length of new passwords.",
        set: |s, v| {
            s.policies.min_password_length = validated_u32(v);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.suspend_app_passwords",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to suspend the app passwords of an upstream provider's users after 30 days without a \
                  sign-in there. A node's file can turn this on, but not off.",
        set: |s, v| {
            s.policies.suspend_app_passwords = v.into_bool().then_some(true);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.require_recent_sign_in",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to require a sign-in within the last 15 minutes for privileged changes by a script's \
                  session. A node's file can turn this on, but not off.",
        set: |s, v| {
            s.policies.require_recent_sign_in = v.into_bool().then_some(true);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.protect_backups",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to require an API token's `administrators` grant to keep fewer backups. A node's file can \
                  turn this on, but not off.",
        set: |s, v| {
            s.policies.protect_backups = v.into_bool().then_some(true);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.protect_admin_addresses",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to require an API token's `administrators` grant to give a user the email address of a \
                  user with a role. A node's file can turn this on, but not off.",
        set: |s, v| {
            s.policies.protect_admin_addresses = v.into_bool().then_some(true);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.guard_removal_series",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to count recent removals toward an app's limit on unapproved removals. A node's file can \
                  turn this on, but not off.",
        set: |s, v| {
            s.policies.guard_removal_series = v.into_bool().then_some(true);
            Ok(())
        },
    },
    ConfigOption {
        key: "policies.hide_webhook_urls",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to hide webhook URLs from API tokens that cannot change them. A node's file can turn this \
                  on, but not off.",
        set: |s, v| {
            s.policies.hide_webhook_urls = v.into_bool().then_some(true);
            Ok(())
        },
    },
];

/// A number that the option's kind has already checked.
fn validated_u32(value: OptionValue) -> u32 {
    u32::try_from(value.into_usize()).unwrap_or(u32::MAX)
}
