//! Alarms about SCIM sources. A source that cannot write leaves departed users active, and often reports that only in
//! its own logs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_core::fault::Message;
use symbolon_core::state::{
    ApiToken, CollectionValue, Namespace, Permission, ScimLookup, ScimSource, SectionName, StoredSection, View,
    status,
};
use symbolon_core::time::Wall;

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;
use crate::middleware::error::ApiError;

/// How long a refusal counts. Entra ID repeats a failed request at least once a day.
const REFUSAL_TTL: Duration = Duration::from_secs(25 * 3600);
/// The most refusals that are kept for one source. Another one replaces the oldest, so the alarm stays raised.
const MAX_REFUSALS: usize = 20;
/// Names and causes quote the request, and are truncated to this length.
const MAX_QUOTED_CHARS: usize = 300;
/// The most users that one warning names.
const MAX_NAMED_USERS: usize = 100;

const REFUSED: &str = "scim_requests_refused";
const EXPIRING: &str = "scim_token_expiring";
const ROTATION_DUE: &str = "scim_token_rotation_due";

/// What a refused request was about.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Target {
    /// Every request, because of the token or a pause.
    Access,
    /// The creation of the resource with this name.
    New(Namespace, String),
    /// The resource with this `id`.
    Existing(Namespace, String),
    /// The user with this `id`, who is still active although the request may have been meant to deactivate them.
    Deactivation(String),
}

struct RefusedRequest {
    target: Target,
    at: Wall,
    cause: String,
}

/// The requests that this node has refused, by source, oldest first.
#[derive(Default)]
pub(crate) struct RefusedRequests(Mutex<BTreeMap<String, VecDeque<RefusedRequest>>>);

impl Component for RefusedRequests {
    fn new(_: BucketHashKey) -> RefusedRequests {
        RefusedRequests::default()
    }
}

fn truncate(text: &str) -> String {
    text.chars().take(MAX_QUOTED_CHARS).collect()
}

impl RefusedRequests {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, VecDeque<RefusedRequest>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the previous outcome for this target. `None` is a success.
    pub(crate) fn record(&self, source: &str, target: Target, refusal: Option<&ApiError>, at: Wall) {
        let cause = refusal.map(|error| truncate(&error.message));
        let mut all = self.lock();
        let refused = all.entry(source.to_owned()).or_default();
        refused.retain(|request| request.target != target);
        refused.extend(cause.map(|cause| RefusedRequest { target, at, cause }));
        if refused.len() > MAX_REFUSALS {
            refused.pop_front();
        }
    }

    fn details(&self, view: &View, now: Wall) -> Vec<(&'static str, Message)> {
        let (mut all, mut details) = (self.lock(), Vec::new());
        all.retain(|source, _| view.scim_source(source).is_some());
        for (source, refused) in all.iter_mut() {
            refused.retain(|request| request.is_unresolved(view, source, now));
            details.extend(refused.iter().map(|request| (REFUSED, request.describe(view, source))));
        }
        details
    }
}

impl RefusedRequest {
    /// The source may have repeated the request on another node, which only the replicated state shows. Saving the
    /// source's settings lets an administrator dismiss the refusals on all nodes.
    fn is_unresolved(&self, view: &View, source: &str, now: Wall) -> bool {
        let section = SectionName::ScimSource(source.to_owned()).to_string();
        let is_dismissed = view.written(StoredSection::COLLECTION, &section) > Some(self.at);
        let is_resolved = match &self.target {
            Target::Access => false,
            Target::Deactivation(id) => view
                .scim_resource(source, Namespace::Users, id)
                .is_none_or(|it| !it.active || view.written(status::USERS, &it.key) > Some(self.at)),
            Target::New(kind, name) => !view.scim_find(source, *kind, ScimLookup::Name, name).is_empty(),
            Target::Existing(kind, id) => {
                view.scim_resource(source, *kind, id).is_none_or(|it| it.modified > self.at)
            }
        };
        !is_resolved && !is_dismissed && now < self.at.after(REFUSAL_TTL)
    }

    fn describe(&self, view: &View, source: &str) -> Message {
        let local_name = |kind: Namespace, id: &str| {
            let resource = view.scim_resource(source, kind, id);
            resource.map_or_else(|| truncate(id), |it| view.current_name(kind, &it.key).to_owned())
        };
        let name = match &self.target {
            Target::Access => {
                return Message::new(
                    "scim_source_refused",
                    "the requests of the SCIM source {source} are refused: {cause}",
                    &[&source, &self.cause],
                );
            }
            Target::New(_, name) => truncate(name),
            Target::Existing(kind, id) => local_name(*kind, id),
            Target::Deactivation(id) => local_name(Namespace::Users, id),
        };
        Message::new(
            "scim_request_refused",
            "a request of the SCIM source {source} for {name:?} was refused: {cause}",
            &[&source, &name, &self.cause],
        )
    }
}

/// The raised alarms. They are public, so they name no source or user.
pub(crate) fn alarms(app: &App, view: &View) -> Vec<(&'static str, String)> {
    let details = alarm_details(app, view);
    let all = [
        (
            REFUSED,
            Message::new(
                "scim_requests_refused",
                "a SCIM source's requests were refused: see `symbolon status`",
                &[],
            ),
        ),
        (
            EXPIRING,
            Message::new("scim_token_expiring", "a SCIM source needs a new token: see `symbolon scim list`", &[]),
        ),
        (
            ROTATION_DUE,
            Message::new(
                "scim_token_rotation_due",
                "a former administrator may know a SCIM source's token: see `symbolon status`",
                &[],
            ),
        ),
    ];
    let raised = all.into_iter().filter(|(name, _)| details.iter().any(|(other, _)| other == name));
    raised.map(|(name, message)| (name, message.text)).collect()
}

/// Each cause of an alarm, with that alarm's name. These are for administrators only.
pub fn alarm_details(app: &App, view: &View) -> Vec<(&'static str, Message)> {
    let now = app.now();
    let mut details = app.component::<RefusedRequests>().details(view, now);
    details.extend(leaver_details(view).into_iter().map(|message| (REFUSED, message)));
    for source in view.scim_sources() {
        let name = source.name.as_str();
        let is_own = |token: &ApiToken| token.source_name() == Some(name);
        // A source that is still being set up has neither tokens nor users.
        let is_connected = || {
            view.all::<ApiToken>("").any(|(_, token)| is_own(token))
                || !view.scim_ids(name, Namespace::Users).is_empty()
        };
        if !source.is_paused && needs_token(view, name, now) && is_connected() {
            let message = Message::new(
                "scim_source_needs_token",
                "the SCIM source {source} has no token that works for another 30 days: create one with \
                 `symbolon scim token`, and enter it at the source",
                &[&name],
            );
            details.push((EXPIRING, message));
        }
        for (id, token) in view.active_tokens(now).filter(|(_, token)| is_own(token)) {
            let Some(user) = view.departed_token_holder(id) else { continue };
            let message = Message::new(
                "scim_token_holder_left",
                "{user:?} is no longer an active administrator, but may know the token {token:?} of the SCIM \
                 source {source}: enter a new token at the source, and revoke this one",
                &[&view.user_name(user), &token.name, &name],
            );
            details.push((ROTATION_DUE, message));
        }
    }
    details
}

/// The active users who may have left, and whom their source cannot deactivate.
fn leaver_details(view: &View) -> Vec<Message> {
    let mut details = Vec::new();
    for name in view.scim_source_names() {
        let leavers = view.unmanaged_leavers(name);
        for user in &leavers {
            let message = Message::new(
                "scim_leaver_has_role",
                "the SCIM source {source} deactivated the person who is also the local user {user:?}, but cannot \
                 disable a local user with a role: disable this user",
                &[&name, &view.user_name(user)],
            );
            details.push(message);
        }

        // Removing a source does not resolve its leavers, but it can no longer be expected to deactivate other users.
        if view.scim_source(name).is_none() {
            continue;
        }
        for user in view.orphaned_users(name).into_iter().filter(|user| !leavers.contains(user)) {
            let message = Message::new(
                "scim_user_orphaned",
                "the SCIM source {source} can no longer deactivate the local user {user:?}, because their \
                 provisioned duplicate was deleted or got another externalId: provision this person again from the \
                 source, merge the two users, or disable this user",
                &[&name, &view.user_name(user)],
            );
            details.push(message);
        }
    }

    details.extend(view.possible_leavers().map(|leaver| {
        Message::new(
            "scim_possible_leaver",
            "the SCIM source {source} deactivated a person who may also be the active user {user:?}: disable this \
             user, or run `symbolon user separate` with this name if they are another person",
            &[&leaver.source, &view.user_name(leaver.user)],
        )
    }));
    details
}

/// Lists the users of a source's provider whom no source manages, if there are any. This reads all users, and is
/// normal before a source's first synchronization, so it is not an alarm.
pub fn unmanaged_users_warning(view: &View, source: &ScimSource) -> Option<Message> {
    let users = view.unmanaged_provider_users(source);
    let names = Vec::from_iter(users.iter().take(MAX_NAMED_USERS).map(|user| view.user_name(user)));
    (!users.is_empty()).then(|| {
        Message::new(
            "scim_users_unmanaged",
            "the SCIM source {source} cannot deactivate some users of its provider ({count} in total: {users}): \
             provision them from the source, disable them, or run `symbolon user separate` for each one that should \
             stay unmanaged",
            &[&source.name, &users.len(), &names.join(", ")],
        )
    })
}

const TOKEN_WARNING_S: u64 = 30 * 24 * 3600;

/// Whether a source has no token that may provision, or will soon have none.
pub fn needs_token(view: &View, source: &str, now: Wall) -> bool {
    let soon_s = now.seconds() + TOKEN_WARNING_S;
    !view.active_tokens(now).any(|(id, token)| {
        token.source_name() == Some(source)
            && token.expires.seconds() > soon_s
            && view.token_access(id).is_some_and(|access| access.check(Permission::Provision).is_ok())
    })
}
