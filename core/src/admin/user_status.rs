//! The statuses by which administrators filter users.

use std::time::Duration;

use crate::login::PendingInvitation;
use crate::request::Refusal;
use crate::state::{CollectionValue, Sub, View};
use crate::time::Wall;

/// A filter for users. All but [`UserStatus::Disabled`] match only enabled users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserStatus {
    /// Enabled.
    Active,
    /// Disabled.
    Disabled,
    /// Without a sign-in method.
    NotSetUp,
    /// Without a sign-in method, and invited.
    Invited,
    /// Without two-factor authentication, and not limited to passkeys.
    NoSecondFactor,
    /// Without a sign-in for this many days, and without a credential that works without one.
    Inactive(u64),
}

fn days_before(now: Wall, days: u64) -> Wall {
    now.before(Duration::from_secs(days * 24 * 3600))
}

fn unknown_inactivity_error(view: &View, days: u64, now: Wall) -> Refusal {
    let recorded_s = now.seconds().saturating_sub(view.sign_ins_recorded_since().unwrap_or(now).seconds());
    let count = days.saturating_sub(recorded_s / (24 * 3600));
    let problem =
        format!("sign-ins have not been recorded for {days} days yet (days remaining: {count}): use the audit log");
    Refusal::invalid("status", problem)
}

impl UserStatus {
    /// All statuses, by their names in URLs and commands.
    pub const ALL: [(&str, UserStatus); 7] = [
        ("active", UserStatus::Active),
        ("disabled", UserStatus::Disabled),
        ("not-set-up", UserStatus::NotSetUp),
        ("invited", UserStatus::Invited),
        ("no-second-factor", UserStatus::NoSecondFactor),
        ("inactive-30", UserStatus::Inactive(30)),
        ("inactive-90", UserStatus::Inactive(90)),
    ];

    /// The status with this name, or `None` for an empty name.
    ///
    /// # Errors
    /// If the name is unknown, or the cluster does not know which users have the status.
    pub fn parse(name: &str, view: &View, now: Wall) -> Result<Option<UserStatus>, Refusal> {
        let is_recorded = |days| view.sign_ins_recorded_since().is_some_and(|since| since <= days_before(now, days));
        match UserStatus::ALL.iter().find(|(known, _)| *known == name).map(|(_, status)| *status) {
            None if !name.is_empty() => {
                let names = UserStatus::ALL.map(|(name, _)| name).join(", ");
                Err(Refusal::invalid("status", format!("{name:?} is not a supported value; use one of: {names}")))
            }
            Some(UserStatus::Inactive(days)) if !is_recorded(days) => Err(unknown_inactivity_error(view, days, now)),
            status => Ok(status),
        }
    }

    /// Whether the user with this original name has the status.
    pub fn matches(self, view: &View, name: &str, now: Wall) -> bool {
        let applies = match self {
            UserStatus::Active | UserStatus::Disabled => true,
            UserStatus::NotSetUp => !view.has_sign_in_method(name),
            UserStatus::Invited => PendingInvitation::for_user(view, name, now).is_some(),
            UserStatus::NoSecondFactor => !view.signs_in_with_two_factors(name),
            UserStatus::Inactive(days) => {
                // The account's creation counts as activity, so that a new user is not listed as inactive.
                let latest = view.last_recorded_sign_in(name).max(view.written(Sub::COLLECTION, name));
                latest < Some(days_before(now, days))
                    && !view.has_unexpired_listing(name, now)
                    && view
                        .app_passwords(name)
                        .iter()
                        .all(|(_, password)| view.has_app_password_expired(password, now))
            }
        };
        applies && view.user(name).is_some_and(|user| user.is_disabled == (self == UserStatus::Disabled))
    }
}
