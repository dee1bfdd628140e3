//! Offboarding: disables a user, now or at a scheduled time, and records what ended.

use std::time::Duration;

use serde_json::json;

use super::SetDisabled;
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::{Actor, AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{CollectionValue, OffboardingRecord, OffboardingSchedule, View, WriteKind};
use crate::time::Wall;

/// The maximum number of pending offboardings. Every round of maintenance reads them.
pub const MAX_OFFBOARDINGS: usize = 10_000;
/// A later time is a mistake, such as milliseconds instead of seconds.
const MAX_SCHEDULE_AHEAD: Duration = Duration::from_secs(3653 * 24 * 3600);
/// The maximum number of apps in a record. Others are listed for as long as their rules admit the user.
const MAX_RECORDED_APPS: usize = 128;

/// Offboards a user now, which replaces a schedule. Repeating it keeps the first record.
#[derive(Debug)]
pub struct OffboardUser {
    /// The login name.
    pub name: String,
    /// The responsible actor, as the audit log names them.
    pub by: String,
}

/// Schedules a user's offboarding, or changes its time.
#[derive(Debug)]
pub struct ScheduleOffboarding {
    /// The login name.
    pub name: String,
    /// A time in the future.
    pub at: Wall,
    /// The caller.
    pub by: Actor,
}

/// Cancels a user's pending offboarding, if there is one.
#[derive(Debug)]
pub struct CancelOffboarding {
    /// The login name.
    pub name: String,
}

impl Decision for OffboardUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "offboard_user";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, name, now) = (on.state, self.name.as_str(), on.now.wall);
        let user = state.user(name).ok_or_else(|| Refusal::not_found("user", name))?;
        let ((), mut changes) = SetDisabled { name: self.name.clone(), disabled: true }.evaluate(on)?;
        changes.extend(Change::remove_if_present::<OffboardingSchedule>(state, name));
        if state.offboarding_record(name).is_none() {
            let apps = state.apps_to_clean_up(name).into_iter().take(MAX_RECORDED_APPS);
            let record = OffboardingRecord {
                sub: user.sub,
                at: now,
                by: self.by.clone(),
                sessions: state.sessions_of(name, now).len(),
                authorizations: state.apps_of(name, now).len(),
                app_passwords: state.app_passwords(name).len(),
                api_tokens: state.tokens_of(name, now).count(),
                apps: apps.map(|app| (app.id.to_owned(), app.was_used)).collect_tree(),
            };
            // A revocation is never refused for the sake of its record.
            changes.extend(Change::put(name, &record).ok());
        }
        Ok(((), changes))
    }
}

impl Decision for ScheduleOffboarding {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "schedule_offboarding";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        [("scheduled_ms".to_owned(), json!(self.at.0))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, name) = (on.state, self.name.as_str());
        let user = state.user(name).ok_or_else(|| Refusal::not_found("user", name))?;
        let pending = state.offboarding_schedule(name);
        if pending.is_some_and(|pending| pending.at == self.at) {
            return Ok(((), Vec::new()));
        }
        check_not_offboarded(on, name)?;
        if self.at <= on.now.wall || self.at > on.now.wall.after(MAX_SCHEDULE_AHEAD) {
            return Err(Invalid::new("at", "choose a time in the next ten years, or offboard the user now").into());
        }
        if pending.is_none() && state.ids(OffboardingSchedule::COLLECTION, "").count() >= MAX_OFFBOARDINGS {
            let problem = "too many offboardings are scheduled: cancel one, or offboard the user now";
            return Err(Invalid::new("at", problem).into());
        }
        let author = self.by.user().and_then(|author| Some((author.to_owned(), state.user(author)?.sub)));
        let schedule = OffboardingSchedule { sub: user.sub, at: self.at, by: self.by.to_string(), author };
        Ok(((), vec![Change::put(name, &schedule)?]))
    }
}

impl Decision for CancelOffboarding {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "cancel_offboarding";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        on.state.user(&self.name).ok_or_else(|| Refusal::not_found("user", self.name.as_str()))?;
        check_not_offboarded(on, &self.name)?;
        Ok(((), Vec::from_iter(Change::remove_if_present::<OffboardingSchedule>(on.state, &self.name))))
    }
}

/// Refuses to change an offboarding whose time has come. Until maintenance has run it, only the schedule causes the
/// user's credentials to be rejected, so a change would make them valid again.
fn check_not_offboarded(on: &Context<'_>, name: &str) -> Result<(), Invalid> {
    match on.state.offboarding_schedule(name) {
        Some(pending) if pending.at <= on.now.wall => Err(Invalid::new(
            "user",
            "the offboarding is already due: wait until the user is disabled, then enable the user",
        )),
        None if on.state.offboarding_record(name).is_some() => {
            Err(Invalid::new("user", "the offboarding has already taken place: enable the user instead"))
        }
        _ => Ok(()),
    }
}
