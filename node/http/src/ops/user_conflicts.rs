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
    let users = view.users_with_conflicts("").filter(|user| view.is_suspended_user(user));
    let messages = users.filter_map(|user| Some(view.user_conflicts(user).first()?.describe(view, user)));
    messages.take(MAX_NAMED_USERS).map(|message| USER_SUSPENDED.cause(message)).collect()
}
