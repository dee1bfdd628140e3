//! The console's overview page: alarms first, then figures, the cluster, the setup checklist and the latest changes.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::state::{Client, CollectionValue, Group, KeyStage, NodeRecord, Profile, PublishedKey, View};
use symbolon_core::time::Wall;
use symbolon_http::admin::issuer_url;
use symbolon_http::app::App;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::name_or_id;
use symbolon_http::ops;
use symbolon_http::ops::redundancy::{BackupCoverage, Redundancy};
use symbolon_http::pages::response::render;

use super::checklist::{self, ChecklistStep};
use super::failover_status::FailoverStatus;
use super::restore_notice::RestoreNotice;
use super::{RenderedSample, lock, probes, recent_changes};
use crate::Console;
use crate::cluster::ClusterMonitor;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

/// An expiry that is handled automatically is announced this long before.
const AUTOMATIC_EXPIRY_NOTICE: Duration = Duration::from_secs(7 * 24 * 3600);
/// An expiry that needs an operator's action is announced this long before.
const MANUAL_EXPIRY_NOTICE: Duration = Duration::from_secs(45 * 24 * 3600);
/// The maximum number of upcoming expiries that are listed.
const MAX_EXPIRIES: usize = 5;
/// Objects are counted only up to this number, so that large installations do not slow the page down.
const MAX_COUNT: usize = 100_000;
/// Recent sign-ins require a lookup per user, so they are counted only up to this number of users.
const MAX_USERS_FOR_SIGN_INS: usize = 2_000;
/// The period in which a sign-in counts as recent.
const RECENT_SIGN_IN: Duration = Duration::from_secs(7 * 24 * 3600);

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/overview", get(show, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/overview.html")]
struct OverviewPage<'a> {
    frame: Frame,
    drawn: &'a RenderedSample,
    /// The only node to which the issuer URL leads.
    issuer_node: Option<Arc<str>>,
    ca_key_warning: Option<SafeHtml<'static>>,
    has_conflicts: bool,
    restore: Option<RestoreNotice>,
    /// The age and the node of the latest backup.
    last_backup: Option<SafeHtml<'a>>,
    has_backup_schedule: bool,
    /// Why the backups cannot rebuild the cluster.
    backup_warning: Option<SafeHtml<'a>>,
    coming: Vec<UpcomingExpiry<'a>>,
    /// The numbers of objects, up to the counting limit.
    users: usize,
    groups: usize,
    apps: usize,
    nodes: usize,
    /// The number of users who signed in recently; `None` if there are too many users to count.
    active_users: Option<usize>,
    steps: Vec<ChecklistStep<'a>>,
    failover: FailoverStatus,
}

impl OverviewPage<'_> {
    fn steps_done(&self) -> usize {
        self.steps.iter().filter(|step| step.is_done).count()
    }

    fn format_count(&self, number: &usize) -> String {
        if *number > MAX_COUNT { format!("{MAX_COUNT}+") } else { number.to_string() }
    }
}

/// A key or certificate that expires soon.
struct UpcomingExpiry<'a> {
    at: Wall,
    what: SafeHtml<'a>,
    /// What to do about the expiry; `None` if it is handled automatically.
    advice: Option<SafeHtml<'a>>,
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let (redundancy, ..) = tokio::join!(
        Redundancy::survey(&console.app),
        recent_changes::refresh_and_wait(&console.app),
        probes::refresh_and_wait(&console.app)
    );
    let (view, app) = (console.view(), &console.app);
    let rendered = app.component::<ClusterMonitor>().render_latest(app, &app.text);
    let count = |collection| view.ids(collection, "").take(MAX_COUNT + 1).count();
    let (users, apps) = (count(Profile::COLLECTION), view.all::<Client>("").take(MAX_COUNT + 1).count());
    let since = Some(app.now().before(RECENT_SIGN_IN));
    let active_users = view.ids(Profile::COLLECTION, "").filter(|user| view.last_recorded_sign_in(user) >= since);
    let active_users = (users <= MAX_USERS_FOR_SIGN_INS).then(|| active_users.count());

    let last_backup = last_backup(app, &view, &app.text);
    let coverage = redundancy.backup_coverage();
    // A cluster without any backups gets the advice to schedule them instead.
    let has_backups = view.backup_schedule().is_some() || last_backup.is_some();
    let backup_warning = backup_warning(&coverage, &app.text).filter(|_| has_backups);
    let is_restorable = last_backup.is_some() && matches!(coverage, BackupCoverage::Restorable);

    let failover = FailoverStatus::new(&console, &view);
    let steps = checklist::steps(&console, apps > 0, is_restorable, &failover);
    render(&OverviewPage {
        frame: console.frame(MenuItem::Overview, &query.unwrap_or_default()),
        drawn: &rendered,
        issuer_node: issuer_url::single_point_of_failure(&view),
        restore: RestoreNotice::from_view(&view),
        ca_key_warning: ca_key_warning(&redundancy, &app.text),
        has_conflicts: view.conflicts().next().is_some(),
        last_backup,
        has_backup_schedule: view.backup_schedule().is_some(),
        backup_warning,
        coming: upcoming_expiries(app, &view, &app.text),
        users,
        groups: count(Group::COLLECTION),
        apps,
        nodes: view.current_nodes().count(),
        active_users,
        steps,
        failover,
    })
}

/// Describes the latest backup of any reachable node. Each contains all replicated data.
fn last_backup<'a>(app: &App, view: &View, text: &'a Texts) -> Option<SafeHtml<'a>> {
    let own = ops::backups::last_backup_time(app).map(|created| (created, view.identity.node));
    let (created, node) = lock(&app.component::<ClusterMonitor>().probes).backups().chain(own).max()?;
    Some(text.backup_status.last(super::render::time_ago(text, created, app.now()), name_or_id(view, node)))
}

fn backup_warning(coverage: &BackupCoverage, text: &Texts) -> Option<SafeHtml<'static>> {
    let (BackupCoverage::Incomplete(warning) | BackupCoverage::InDataDir(warning)) = coverage else { return None };
    Some(SafeHtml::with_code(&text.localize_sentence(warning)))
}

/// The text of `ca-key-warning.html`.
pub(super) fn ca_key_warning(redundancy: &Redundancy, text: &Texts) -> Option<SafeHtml<'static>> {
    Some(SafeHtml::with_code(&text.localize_sentence(&redundancy.ca_key_warning()?)))
}

/// The keys and certificates that expire next, the earliest first.
fn upcoming_expiries<'a>(app: &App, view: &'a View, text: &'a Texts) -> Vec<UpcomingExpiry<'a>> {
    let (text, now) = (&text.cluster, app.now());
    let own = name_or_id(view, view.identity.node);
    let certificate = ops::served_certificate(app).map(|certificate| UpcomingExpiry {
        at: certificate.expires_at(),
        what: text.certificate_ends(own),
        advice: certificate.ca_key_id().is_none().then(|| text.renew_certificate()),
    });
    let signing = |node: &'a Arc<NodeRecord>| {
        node.token_keys.iter().find(|key| is_signing_key(view, key)).map(|key| (node, key))
    };
    let keys = view.nodes.values().filter_map(signing).map(|(node, key)| UpcomingExpiry {
        at: key.published.after(view.config.tokens.key_lifetime + view.config.tokens.key_lead_time()),
        what: text.key_ends(name_or_id(view, node.node)),
        advice: None,
    });
    let is_near = |upcoming: &UpcomingExpiry<'_>| {
        upcoming.at
            < now.after(if upcoming.advice.is_some() { MANUAL_EXPIRY_NOTICE } else { AUTOMATIC_EXPIRY_NOTICE })
    };
    let mut upcoming: Vec<UpcomingExpiry<'_>> = keys.chain(certificate).filter(is_near).collect();
    upcoming.sort_by_key(|upcoming| upcoming.at);
    upcoming.truncate(MAX_EXPIRIES);
    upcoming
}

/// Whether access tokens are signed with this key now.
fn is_signing_key(view: &View, key: &PublishedKey) -> bool {
    key.stage == KeyStage::Active && key.algorithm() == JwsAlgorithm::Es256 && !view.key_is_withdrawn(&key.kid)
}
