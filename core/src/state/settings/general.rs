//! Defines the cluster-wide settings for accounts, lifetimes, backups and the audit log. Each is an independent flag
//! or number that no configuration file sets. One table gives each key its range, its default, and the rule for
//! merging concurrent edits.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::compact::CompactSort;
use crate::config::MAX_STAY_TTL;
use crate::mutants::mutate;
use crate::state::{MAX_ACCESS_TTL_S, SectionName, SectionSettings, SettingValue, View};
use crate::time::Wall;

const MINUTE_S: u64 = 60;
const HOUR_S: u64 = 3600;
const DAY_S: u64 = 24 * HOUR_S;
/// Sign-outs and keys are kept for fixed times that cover this lifetime. They must never depend on the current
/// setting, because a former or concurrent one may be longer.
const MAX_LIFETIME_S: u64 = MAX_STAY_TTL.as_secs();

/// A section whose keys are in [`GeneralSettingKey::ALL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GeneralSection {
    /// `accounts`: what users may change, and whether they are notified.
    Accounts,
    /// `lifetimes`: the lifetimes of sessions and tokens.
    Lifetimes,
    /// `backups`: the backup schedule.
    Backups,
    /// `audit`: the retention of the audit log.
    Audit,
}

/// One key of a [`GeneralSection`].
#[derive(Debug)]
pub struct GeneralSettingKey {
    /// The section.
    pub section: GeneralSection,
    /// The name, which no other section uses.
    pub name: &'static str,
    /// The unit and the range of a number; `None` for a flag.
    pub number: Option<(&'static str, RangeInclusive<u64>)>,
    /// The built-in default, as it is written on a command line.
    pub default: &'static str,
    /// Whether setting the key to its default is a change, because it replaces a node's option or the default backups.
    pub is_explicit: bool,
    /// A description for administrators.
    pub about: &'static str,
    stricter: StricterValue,
}

/// Which of two concurrent values wins. A flag counts as 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StricterValue {
    /// The key limits users or credentials, so every member must enforce it.
    Less,
    Greater,
    /// The shorter interval, where 0 means never.
    MoreFrequent,
}

const ALLOW_NAME_CHANGE: GeneralSettingKey = GeneralSettingKey {
    section: GeneralSection::Accounts,
    name: "allow_name_change",
    number: None,
    default: "true",
    is_explicit: false,
    about: "Whether users can change their own display name.",
    stricter: StricterValue::Less,
};
const ALLOW_EMAIL_CHANGE: GeneralSettingKey = GeneralSettingKey {
    name: "allow_email_change",
    about: "Whether users can change their own email address.",
    ..ALLOW_NAME_CHANGE
};
const NOTIFY_CREDENTIAL_CHANGES: GeneralSettingKey = GeneralSettingKey {
    name: "notify_credential_changes",
    default: "false",
    about: "Whether users receive an email when their password or second factors change.",
    stricter: StricterValue::Greater,
    ..ALLOW_NAME_CHANGE
};
const SESSION_LIFETIME: GeneralSettingKey = GeneralSettingKey {
    section: GeneralSection::Lifetimes,
    name: "session_minutes",
    number: Some(("minutes", 5..=MAX_LIFETIME_S / MINUTE_S)),
    default: "480",
    is_explicit: true,
    about: "Lifetime of new sessions. Replaces each node's `tokens.session_ttl_s`.",
    stricter: StricterValue::Less,
};
const STAY_SIGNED_IN_LIFETIME: GeneralSettingKey = GeneralSettingKey {
    name: "stay_signed_in_days",
    number: Some(("days", 0..=MAX_LIFETIME_S / DAY_S)),
    default: "29",
    about: "Lifetime of sessions with \"Stay signed in\", or 0 to hide that option. Replaces `tokens.stay_ttl_s`.",
    ..SESSION_LIFETIME
};
const ACCESS_TOKEN_LIFETIME: GeneralSettingKey = GeneralSettingKey {
    name: "access_token_minutes",
    number: Some(("minutes", 1..=MAX_ACCESS_TTL_S as u64 / MINUTE_S)),
    default: "10",
    about: "Lifetime of access tokens, unless the app sets its own. Replaces each node's `tokens.access_ttl_s`.",
    ..SESSION_LIFETIME
};
const OFFLINE_ACCESS_LIFETIME: GeneralSettingKey = GeneralSettingKey {
    name: "offline_access_days",
    number: Some(("days", 1..=MAX_LIFETIME_S / DAY_S)),
    default: "29",
    is_explicit: false,
    about: "How long an app with the scope `offline_access` can refresh its tokens.",
    ..SESSION_LIFETIME
};
const BACKUP_INTERVAL: GeneralSettingKey = GeneralSettingKey {
    section: GeneralSection::Backups,
    name: "interval_hours",
    number: Some(("hours", 0..=720)),
    default: "24",
    is_explicit: true,
    about: "Time between two scheduled backups of each node, or 0 for none. Until you set a key of this section, each \
            node keeps three daily backups in its data directory.",
    stricter: StricterValue::MoreFrequent,
};
const BACKUPS_KEPT: GeneralSettingKey = GeneralSettingKey {
    name: "keep",
    number: Some(("backups", 1..=365)),
    default: "7",
    about: "Number of scheduled backups that each node keeps.",
    stricter: StricterValue::Greater,
    ..BACKUP_INTERVAL
};
pub(in crate::state) const AUDIT_RETENTION: GeneralSettingKey = GeneralSettingKey {
    section: GeneralSection::Audit,
    name: "retention_days",
    number: Some(("days", 30..=3650)),
    default: "365",
    is_explicit: false,
    about: "How long administrative and credential changes stay in the audit log.",
    stricter: StricterValue::Greater,
};

/// When each node backs itself up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupSchedule {
    /// The time between two backups.
    pub interval: Duration,
    /// How many backups are kept; at least 1.
    pub keep: usize,
}

impl GeneralSection {
    /// All of these sections.
    pub const ALL: [GeneralSection; 4] = [Self::Accounts, Self::Lifetimes, Self::Backups, Self::Audit];

    /// The section's name in the admin API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Accounts => "accounts",
            Self::Lifetimes => "lifetimes",
            Self::Backups => "backups",
            Self::Audit => "audit",
        }
    }

    /// The section's keys.
    pub fn keys(self) -> impl Iterator<Item = &'static GeneralSettingKey> {
        GeneralSettingKey::ALL.iter().filter(move |key| key.section == self)
    }
}

impl GeneralSettingKey {
    /// The keys of all general sections.
    pub const ALL: &[GeneralSettingKey] = &[
        ALLOW_NAME_CHANGE,
        ALLOW_EMAIL_CHANGE,
        NOTIFY_CREDENTIAL_CHANGES,
        SESSION_LIFETIME,
        STAY_SIGNED_IN_LIFETIME,
        ACCESS_TOKEN_LIFETIME,
        OFFLINE_ACCESS_LIFETIME,
        BACKUP_INTERVAL,
        BACKUPS_KEPT,
        AUDIT_RETENTION,
    ];

    /// The stored value. A newer release may allow a wider range than this build can enforce.
    fn stored_value(&self, settings: &SectionSettings) -> Option<u64> {
        match (settings.values.get(self.name)?, &self.number) {
            (SettingValue::Flag(flag), None) => Some((*flag).into()),
            (SettingValue::Number(number), Some((_, range))) => Some((*number).clamp(*range.start(), *range.end())),
            _ => None,
        }
    }

    /// The stored value, or else the built-in default.
    pub(in crate::state) fn effective_value(&self, settings: Option<&SectionSettings>) -> u64 {
        let default = || self.default.parse().unwrap_or(u64::from(self.default == "true"));
        settings.and_then(|settings| self.stored_value(settings)).unwrap_or_else(default)
    }

    /// Orders the values of this key; the greatest is the strictest.
    pub(in crate::state) fn strictness(&self, settings: &SectionSettings) -> (u64, bool) {
        let rank = match (self.stricter, self.effective_value(Some(settings))) {
            // An interval of 0 turns backups off, so it is the least strict value although it is the smallest.
            (StricterValue::MoreFrequent, 0) => 0,
            (StricterValue::Less | StricterValue::MoreFrequent, value) => u64::MAX - value,
            (StricterValue::Greater, value) => value,
        };
        (rank, self.stored_value(settings).is_some())
    }
}

impl SectionSettings {
    /// The schedule that these values of the section `backups` define; `None` if they turn backups off, or set nothing.
    pub fn backup_schedule(&self) -> Option<BackupSchedule> {
        let interval = Duration::from_secs(BACKUP_INTERVAL.effective_value(Some(self)) * HOUR_S);
        let keep = usize::try_from(BACKUPS_KEPT.effective_value(Some(self))).unwrap_or(usize::MAX);
        (!interval.is_zero() && !self.values.is_empty()).then_some(BackupSchedule { interval, keep })
    }

    /// The retention that these values of the section `audit` define.
    pub fn audit_retention(&self) -> Duration {
        Duration::from_secs(AUDIT_RETENTION.effective_value(Some(self)) * DAY_S)
    }
}

impl BackupSchedule {
    /// The schedule of a cluster in which none was chosen.
    pub const DEFAULT: BackupSchedule = BackupSchedule { interval: Duration::from_secs(24 * HOUR_S), keep: 3 };

    /// Whether a backup is due, given the times of the existing ones. Those from a fast clock do not postpone it.
    pub fn is_backup_due(self, existing: &[Wall], now: Wall) -> bool {
        !existing.iter().any(|created| *created <= now && now < created.after(self.interval))
    }

    /// The backups to delete after one was made at `latest`. Those with later times are neither counted nor deleted,
    /// because either clock may have been wrong.
    pub fn expired_backups(self, existing: &[Wall], latest: Wall) -> Vec<Wall> {
        let mut past = Vec::from_iter(existing.iter().copied().filter(|created| *created <= latest));
        past.compact_sort();
        past.truncate(past.len().saturating_sub(self.keep));
        past
    }
}

impl View {
    fn general_settings(&self, key: &GeneralSettingKey) -> Option<&SectionSettings> {
        Some(&self.section(&SectionName::General(key.section))?.settings)
    }

    pub(in crate::state) fn setting_value(&self, key: &GeneralSettingKey) -> u64 {
        key.effective_value(self.general_settings(key))
    }

    fn lifetime_setting(&self, key: &GeneralSettingKey, unit_s: u64, own: Duration) -> Duration {
        let settings = mutate!(ClusterLifetimeIgnored, self.general_settings(key), { None });
        settings
            .and_then(|settings| key.stored_value(settings))
            .map_or(own, |count| Duration::from_secs(count * unit_s))
    }

    /// Whether users may change their own display name.
    pub fn allows_name_change(&self) -> bool {
        self.setting_value(&ALLOW_NAME_CHANGE) != 0
    }

    /// Whether users may replace their own email address.
    pub fn allows_email_change(&self) -> bool {
        self.setting_value(&ALLOW_EMAIL_CHANGE) != 0
    }

    /// Whether users are notified when their password or factors change.
    pub(crate) fn notifies_credential_changes(&self) -> bool {
        self.setting_value(&NOTIFY_CREDENTIAL_CHANGES) != 0
    }

    /// The lifetime of a new session.
    pub fn session_ttl(&self) -> Duration {
        self.lifetime_setting(&SESSION_LIFETIME, MINUTE_S, self.config.tokens.session_ttl)
    }

    /// The lifetime of a new session whose user asked to stay signed in.
    pub fn stay_signed_in_ttl(&self) -> Duration {
        self.lifetime_setting(&STAY_SIGNED_IN_LIFETIME, DAY_S, self.config.tokens.stay_ttl)
    }

    /// The lifetime of a new access token, unless its app sets one.
    pub fn access_ttl(&self) -> Duration {
        self.lifetime_setting(&ACCESS_TOKEN_LIFETIME, MINUTE_S, self.config.tokens.access_ttl)
    }

    /// The lifetime of a new grant with the scope `offline_access`. Its last access token expires up to a day later.
    pub fn offline_ttl(&self) -> Duration {
        Duration::from_secs(self.setting_value(&OFFLINE_ACCESS_LIFETIME) * DAY_S)
    }

    /// Whether nodes follow [`BackupSchedule::DEFAULT`], because no administrator has chosen a schedule or turned it off.
    pub fn has_default_backups(&self) -> bool {
        self.general_settings(&BACKUP_INTERVAL).is_none_or(|settings| settings.values.is_empty())
    }

    /// The backup schedule that an administrator has chosen.
    pub fn backup_schedule(&self) -> Option<BackupSchedule> {
        self.general_settings(&BACKUP_INTERVAL)?.backup_schedule()
    }

    /// Whether these values of the section `backups` keep fewer backups than the current ones, or cover less time. A
    /// shorter interval displaces old backups as surely as a lower `keep` does.
    pub(in crate::state) fn shortens_backup_history(&self, settings: Option<&SectionSettings>) -> bool {
        let [(old_keep, old_hours), (keep, hours)] = [self.general_settings(&BACKUPS_KEPT), settings]
            .map(|values| (BACKUPS_KEPT.effective_value(values), BACKUP_INTERVAL.effective_value(values)));
        !self.has_default_backups() && (keep < old_keep || keep * hours < old_keep * old_hours)
    }

    /// How long replicated audit entries are kept.
    pub fn audit_retention(&self) -> Duration {
        Duration::from_secs(self.setting_value(&AUDIT_RETENTION) * DAY_S)
    }
}
