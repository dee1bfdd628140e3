//! Reports the users whom concurrent changes have suspended.

use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::View;

use crate::app::App;

/// The most users that the alarm names.
const MAX_NAMED_USERS: usize = 20;

const USER_SUSPENDED: Alarm = Alarm::cluster_wide("user_suspended", || {
    Message::new("user_suspended", "concurrent changes have suspended a user: see `symbolon status`", &[])
});

pub(super) fn causes(_: &App, view: &View) -> Vec<AlarmCause> {
    let mut messages = view.users_with_conflicts("").filter_map(|user| view.suspension(user));
    let mut named = Vec::from_iter(messages.by_ref().take(MAX_NAMED_USERS));
    named.extend(messages.next().map(|_| {
        Message::new(
            "more_users_suspended",
            "more users are suspended, and will be listed once these are resolved",
            &[],
        )
    }));
    named.into_iter().map(|message| USER_SUSPENDED.cause(message)).collect()
}
