//! Decides from its LDAP attributes whether an account is still valid. Unless a password is verified, the server does
//! not report that an account is locked or has expired.

use ldap3::SearchEntry;
use symbolon_core::time::Wall;

use super::server::attribute_values;
use crate::formats::date;

/// The LDAP attributes that determine whether an account is valid.
pub(super) const ATTRIBUTES: &[&str] = &[
    "objectClass",
    "userAccountControl",
    "nsAccountLock",
    "pwdAccountLockedTime",
    "accountExpires",
    "krbPrincipalExpiration",
    "pwdStartTime",
    "pwdEndTime",
    "shadowExpire",
    "krbPasswordExpiration",
];

/// Flags of `userAccountControl` for accounts of machines and of other domains (MS-ADTS, section 2.2.16).
const MACHINE_OR_TRUST_ACCOUNT: u32 = 0x800 | 0x1000 | 0x2000;
const ACCOUNT_DISABLED_FLAG: u32 = 2;
/// Seconds from 1601, where Active Directory begins to count, to 1970.
const WINDOWS_EPOCH_OFFSET_S: u64 = 11_644_473_600;

/// Whether the account belongs to a user, and not to a computer.
pub(super) fn is_user_account(entry: &SearchEntry) -> bool {
    !attribute_values(entry, "objectClass").any(|class| class.eq_ignore_ascii_case("computer"))
        && !has_flag(entry, MACHINE_OR_TRUST_ACCOUNT)
}

/// Whether an administrator locked the account, or it is outside its validity period.
pub(super) fn is_inactive(entry: &SearchEntry, now: Wall) -> bool {
    let is_past = |attribute: &str| attribute_values(entry, attribute).any(|time| has_ended(time, now));
    is_locked(entry)
        || attribute_values(entry, "accountExpires").any(|ticks| has_expired(ticks, now))
        || is_past("krbPrincipalExpiration")
        || is_past("pwdEndTime")
        || attribute_values(entry, "pwdStartTime").any(|time| !has_started(time, now))
        || attribute_values(entry, "shadowExpire").any(|day| is_shadow_expired(day, now))
}

/// Whether the password has to be changed before it is used. FreeIPA accepts such a password over LDAP, and only
/// Kerberos refuses it.
pub(super) fn has_expired_password(entry: &SearchEntry, now: Wall) -> bool {
    attribute_values(entry, "krbPasswordExpiration").any(|time| has_ended(time, now))
}

/// Whether an administrator locked the account, by the attributes of Active Directory, FreeIPA and OpenLDAP.
fn is_locked(entry: &SearchEntry) -> bool {
    has_flag(entry, ACCOUNT_DISABLED_FLAG)
        || attribute_values(entry, "nsAccountLock").any(|locked| locked.eq_ignore_ascii_case("true"))
        // This value means a permanent lock. For a lock of some minutes, after wrong passwords, the attribute has the time at which it began.
        || attribute_values(entry, "pwdAccountLockedTime").any(|since| since == "000001010000Z")
}

fn has_flag(entry: &SearchEntry, flag: u32) -> bool {
    // Active Directory stores the flags as a signed integer.
    let mut flags = attribute_values(entry, "userAccountControl").filter_map(|flags| flags.parse::<i64>().ok());
    flags.any(|flags| flags & i64::from(flag) != 0)
}

/// Whether an expiry time of Active Directory has passed: units of 100 ns since 1601; 0 and the greatest number mean never.
fn has_expired(ticks: &str, now: Wall) -> bool {
    let expiry = ticks.parse::<u64>().ok().filter(|ticks| ![0, i64::MAX.unsigned_abs()].contains(ticks));
    expiry.is_some_and(|ticks| ticks / 10_000_000 <= now.seconds().saturating_add(WINDOWS_EPOCH_OFFSET_S))
}

/// Whether the day in `shadowExpire` (RFC 2307), counted from 1970, has begun. 0 and -1 mean never.
fn is_shadow_expired(day: &str, now: Wall) -> bool {
    day.parse::<u64>().is_ok_and(|day| (1..=now.seconds() / 86_400).contains(&day))
}

/// Whether a start time has passed. A time that cannot be parsed has not, so that the account is rejected.
fn has_started(time: &str, now: Wall) -> bool {
    has_passed(time, now).unwrap_or(false)
}

/// Whether an end time has passed. A time that cannot be parsed has, so that the account is rejected.
fn has_ended(time: &str, now: Wall) -> bool {
    has_passed(time, now).unwrap_or(true)
}

fn has_passed(time: &str, now: Wall) -> Option<bool> {
    Some(parse_generalized_time(time)? <= i64::try_from(now.seconds()).unwrap_or(i64::MAX))
}

/// A generalized time (RFC 4517, section 3.3.13) in seconds since 1970.
fn parse_generalized_time(text: &str) -> Option<i64> {
    let end = text.find(|char: char| !char.is_ascii_digit()).filter(|end| [10, 12, 14].contains(end))?;
    let number = |from: usize, to: usize| {
        text.get(from..to.min(end)).filter(|n| !n.is_empty()).map_or(Some(0), |n| n.parse::<i64>().ok())
    };
    let (year, month, day) = (number(0, 4)?, number(4, 6)?, number(6, 8)?);
    let time_of_day_s = number(8, 10)? * 3600 + number(10, 12)? * 60 + number(12, 14)?;
    let zone = text[end..].trim_start_matches(|char: char| char == '.' || char == ',' || char.is_ascii_digit());
    let offset_s = match zone.split_at_checked(1)? {
        ("Z", "") => 0,
        (sign @ ("+" | "-"), digits) if [2, 4].contains(&digits.len()) => {
            let minutes =
                digits.get(2..).filter(|minutes| !minutes.is_empty()).map_or(Ok(0), str::parse::<i64>).ok()?;
            let offset_s = digits.get(..2)?.parse::<i64>().ok()? * 3600 + minutes * 60;
            if sign == "+" { offset_s } else { -offset_s }
        }
        _ => return None,
    };
    // The RFC's grammar allows day 31 in every month. Such a day carries over, so that the account is not locked early.
    let month_s = date::midnight_s(year.try_into().ok()?, month.try_into().ok()?, 1)?;
    (1..=31).contains(&day).then(|| month_s + (day - 1) * 86_400 + time_of_day_s - offset_s)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_start_or_end_time_makes_the_account_inactive() {
        let is_rejected = |attribute: &str, time: &str| {
            let attrs = [(attribute.to_owned(), vec![time.to_owned()])].into();
            let entry = SearchEntry { dn: String::new(), attrs, bin_attrs: Default::default() };
            is_inactive(&entry, Wall(1_700_000_000_000))
        };
        let (past, future) = ("20200101000000Z", "20990101000000Z");
        for (attribute, active, inactive) in
            [("pwdStartTime", past, future), ("pwdEndTime", future, past), ("krbPrincipalExpiration", future, past)]
        {
            assert!(!is_rejected(attribute, active), "{attribute}");
            for time in [inactive, "tomorrow", "20990101000000", "20201301000000Z"] {
                assert!(is_rejected(attribute, time), "{attribute}: {time}");
            }
        }
    }
}
