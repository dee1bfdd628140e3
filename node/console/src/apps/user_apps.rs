//! Lists the apps that a user may access, by the same rules as sign-in and `symbolon why`.

use symbolon_core::admin::SignInObstacle;
use symbolon_core::state::{Client, DenialReason, View};

use super::launch_url::path_segment;
use super::{AppIcon, user_facing_apps};

/// A user's page lists at most this many apps, and counts the others.
const MAX_LISTED: usize = 50;

/// The first apps that a user may access, sorted by name.
pub(crate) struct UsableApps<'a> {
    pub(crate) shown: Vec<UsableApp<'a>>,
    /// The number of usable apps beyond those listed.
    pub(crate) more: usize,
}

pub(crate) struct UsableApp<'a> {
    id: &'a str,
    pub(crate) name: &'a str,
    pub(crate) icon: AppIcon,
    /// Whether the app requires a second factor, which the user must set up when they sign in there.
    pub(crate) lacks_second_factor: bool,
}

impl<'a> UsableApps<'a> {
    pub(crate) fn for_user(view: &'a View, user: &str) -> UsableApps<'a> {
        let may_use = view.may_use_each(user);
        let usable = user_facing_apps(view).filter_map(|(id, client)| {
            let verdict = may_use(id);
            let lacks_second_factor = verdict == Err(DenialReason::NoSecondFactor);
            (verdict.is_ok() || lacks_second_factor).then(|| UsableApp {
                id,
                name: &client.name,
                icon: AppIcon::for_app(view, id),
                lacks_second_factor,
            })
        });
        let mut shown: Vec<UsableApp<'a>> = usable.collect();
        shown.sort_by_cached_key(|app| app.name.to_lowercase());
        let more = shown.len().saturating_sub(MAX_LISTED);
        shown.truncate(MAX_LISTED);
        UsableApps { shown, more }
    }
}

impl UsableApp<'_> {
    pub(crate) fn page_path(&self) -> String {
        format!("/ui/apps/{}", path_segment(self.id))
    }
}

/// The IDs and names of the apps whose rules or protocols deny a user access.
pub(crate) fn inaccessible_apps<'a>(view: &'a View, user: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let may_use = view.may_use_each(user);
    let is_closed = move |id: &str, client: &Client| {
        may_use(id).is_err_and(|reason| reason != DenialReason::NoSecondFactor)
            || SignInObstacle::of_protocol(view, (id, client), Some(user)).is_some()
    };
    user_facing_apps(view)
        .filter(move |(id, client)| is_closed(id, client))
        .map(|(id, client)| (&**id, client.name.as_str()))
}
