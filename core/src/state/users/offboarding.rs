//! Stores scheduled offboardings, which end a departing user's access, and a summary of each completed one. Both are
//! keyed by the user's login name.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};

use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::state::credentials::session_list::{app_lines, hash_client_id, list_entry_id};
use crate::state::text::check_text;
use crate::state::{AppProtocol, CellId, Client, Collection, CollectionValue, Sub, View, status};
use crate::time::Wall;

const MAX_ACTOR_BYTES: usize = 512;

/// A pending offboarding. Of concurrent schedules the earliest applies, and a cancellation removes only those it saw.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct OffboardingSchedule {
    /// The user's subject identifier, because another user may get the login name.
    #[n(0)]
    pub sub: Sub,
    /// When the user's access ends.
    #[n(1)]
    pub at: Wall,
    /// The actor who scheduled it, as the audit log names them.
    #[n(2)]
    pub by: String,
    /// The login name and subject identifier of that user, or of that API token's owner.
    #[n(3)]
    pub author: Option<(String, Sub)>,
}

/// What an offboarding ended, as far as its node knew. It is for display only.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct OffboardingRecord {
    /// The user's subject identifier.
    #[n(0)]
    pub sub: Sub,
    /// When the user was offboarded.
    #[n(1)]
    pub at: Wall,
    /// The actor who requested or scheduled it, as the audit log names them.
    #[n(2)]
    pub by: String,
    /// The number of browser sessions.
    #[n(3)]
    pub sessions: usize,
    /// The number of apps that had a refresh token or the user's consent.
    #[n(4)]
    pub authorizations: usize,
    /// The number of app passwords.
    #[n(5)]
    pub app_passwords: usize,
    /// The number of API tokens.
    #[n(6)]
    pub api_tokens: usize,
    /// The IDs of the apps that the user could use, each with [`CleanupApp::was_used`].
    #[n(7)]
    pub apps: BTreeMap<String, bool>,
}

/// An app in which a user may have a session or an account.
#[derive(Clone, Copy, Debug)]
pub struct CleanupApp<'a> {
    /// The client ID.
    pub id: &'a str,
    /// The app.
    pub client: &'a Client,
    /// Whether the user is known to have used it. Not every use leaves a record.
    pub was_used: bool,
    /// Whether the app was deleted. Another app may have its ID by now.
    pub is_deleted: bool,
}

/// How an app's own session ends after its user's credentials are revoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppSessionEnd {
    /// The app receives a back-channel logout.
    Notified,
    /// The reverse proxy denies the next request.
    NextRequest,
    /// The app accepts an access token until it expires or is introspected.
    TokenExpiry,
    /// The app decides.
    NotNotified,
}

impl AppSessionEnd {
    /// The behavior of this app.
    pub fn for_client(client: &Client) -> AppSessionEnd {
        match client.protocol() {
            AppProtocol::OpenId if client.backchannel_logout_uri.is_some() => AppSessionEnd::Notified,
            AppProtocol::OpenId | AppProtocol::Saml | AppProtocol::Ldap => AppSessionEnd::NotNotified,
            AppProtocol::ForwardAuth => AppSessionEnd::NextRequest,
            AppProtocol::Mcp => AppSessionEnd::TokenExpiry,
        }
    }

    /// The stable name in responses.
    pub fn name(self) -> &'static str {
        match self {
            AppSessionEnd::Notified => "notified",
            AppSessionEnd::NextRequest => "next_request",
            AppSessionEnd::TokenExpiry => "token_expiry",
            AppSessionEnd::NotNotified => "not_notified",
        }
    }
}

impl CollectionValue for OffboardingSchedule {
    const COLLECTION: Collection = Collection(75);
    const NAME: &'static str = "offboarding_schedules";

    fn check(&self) -> Result<(), Invalid> {
        check_text("by", &self.by, MAX_ACTOR_BYTES)
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

impl CollectionValue for OffboardingRecord {
    const COLLECTION: Collection = Collection(76);
    const NAME: &'static str = "offboarding_records";

    fn check(&self) -> Result<(), Invalid> {
        check_text("by", &self.by, MAX_ACTOR_BYTES)
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

impl View {
    /// A user's pending offboarding.
    pub fn offboarding_schedule(&self, user: &str) -> Option<&OffboardingSchedule> {
        self.cell(OffboardingSchedule::COLLECTION, user)?;
        self.offboarding_schedule_of(self.user(user)?.sub, user)
    }

    /// The earliest offboarding of this person that is stored under a login name, even if the user was deleted.
    pub(crate) fn offboarding_schedule_of(&self, sub: Sub, user: &str) -> Option<&OffboardingSchedule> {
        let cell = self.cell(OffboardingSchedule::COLLECTION, user)?;
        let all = cell.siblings().filter_map(|sibling| sibling.value.read::<OffboardingSchedule>());
        all.filter(|schedule| schedule.sub == sub).min_by_key(|schedule| schedule.at)
    }

    /// The pending offboardings, by login name, from `after` (exclusive) on.
    pub fn offboarding_schedules(&self, after: &str) -> impl Iterator<Item = (&str, &OffboardingSchedule)> + use<'_> {
        let users = self.ids(OffboardingSchedule::COLLECTION, after);
        users.filter_map(|user| Some((&**user, self.offboarding_schedule(user)?)))
    }

    /// The offboardings that are due at this time. Maintenance calls this, so it looks up no other users.
    pub(crate) fn due_offboardings(&self, now: Wall) -> impl Iterator<Item = (&str, &OffboardingSchedule)> {
        let is_due = move |schedule: &OffboardingSchedule| schedule.at <= now;
        self.cells
            .range(CellId::new(OffboardingSchedule::COLLECTION, "")..)
            .take_while(|(key, _)| key.collection == OffboardingSchedule::COLLECTION)
            .filter(move |(_, cell)| cell.siblings().filter_map(|sibling| sibling.value.read()).any(is_due))
            .filter_map(move |(key, _)| Some((&*key.id, self.offboarding_schedule(&key.id).filter(|it| is_due(it))?)))
    }

    /// What a user's offboarding ended, while the user is disabled. Of concurrent records, the earliest counts.
    pub fn offboarding_record(&self, user: &str) -> Option<&OffboardingRecord> {
        let sub = self.user(user).filter(|known| known.is_disabled)?.sub;
        let all = self.all_of_person::<OffboardingRecord>(sub, user);
        all.filter_map(|sibling| sibling.value.read::<OffboardingRecord>()).min_by_key(|record| record.at)
    }

    /// The apps that a user has used, followed by those whose rules admit the user or did so at the offboarding.
    pub fn apps_to_clean_up(&self, user: &str) -> Vec<CleanupApp<'_>> {
        let Some(known) = self.user(user) else { return Vec::new() };
        let record = self.offboarding_record(user);
        let disabled_at = self.written(status::USERS, user).filter(|_| self.is_denied(status::USERS, user));
        let listed = self.entries.get(&list_entry_id(known.sub)).into_iter().flat_map(app_lines);
        let mut used: BTreeSet<_> = listed.map(|(id, _)| id).collect_tree();
        used.extend(self.consents(user).map(|(client, _)| hash_client_id(client)));
        used.extend(self.stored_app_passwords(user).map(|(_, password)| hash_client_id(&password.client)));
        let record_in = |id: &str, client: &Client| self.sessions_in_app(user, known.sub, id, client);
        let mut apps = Vec::from_iter(self.all::<Client>("").filter_map(|(id, client)| {
            let recorded = record.and_then(|record| record.apps.get(&**id)).copied();
            let was_used = recorded == Some(true)
                || used.contains(&hash_client_id(id))
                || record_in(id, client).is_some_and(|record| !record.sessions.is_empty());
            let is_assigned = || {
                !client.is_service()
                    && disabled_at.is_none_or(|at| client.created <= at)
                    && self.is_assigned(user, known.sub, id, &self.app_rules(id))
            };
            (was_used || recorded.is_some() || is_assigned()).then_some(CleanupApp {
                id,
                client,
                was_used,
                is_deleted: false,
            })
        }));
        apps.extend(self.deleted_apps().filter_map(|deleted| {
            let was_used = !record_in(&deleted.app, &deleted.client)?.sessions.is_empty();
            Some(CleanupApp { id: &deleted.app, client: &deleted.client, was_used, is_deleted: true })
        }));
        apps.sort_by_cached_key(|app| (!app.was_used, app.client.name.to_lowercase()));
        apps
    }

    /// Whether this user is an administrator, and all others are inactive or have a pending offboarding. `members` are
    /// those of the administrator group.
    pub fn is_last_administrator<'a>(&self, user: &str, mut members: impl Iterator<Item = &'a str>) -> bool {
        let remains = |other: &str| {
            self.is_admin(other) && self.is_active_user(other) && self.offboarding_schedule(other).is_none()
        };
        self.is_admin(user) && !members.any(|other| other != user && remains(other))
    }
}
