//! Tests a section of the settings on every member before it is saved.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use serde_json::{Value, json};
use symbolon_api::settings::{NodeTestResult, SettingsTestBody, SettingsTestResult};
use symbolon_base::cluster::members::PeerQueryError;
use symbolon_base::formats::mail_message::is_email_address;
use symbolon_base::ports::ProbeReport;
use symbolon_core::crdt::NodeId;
use symbolon_core::query::MAX_QUERY_BYTES;
use symbolon_core::state::{GeneralSection, SectionName};
use tokio::task::JoinSet;
use zeroize::Zeroizing;

use super::routing::Routes;
use super::settings::{self, LargeJson};
use super::{deletions, policies};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, target};
use crate::middleware::error::ApiError;
use crate::middleware::read::PathParams;
use crate::middleware::reply::to_json;
use crate::node_name::name_or_id;
use crate::ops;
use crate::ops::settings_probe::{self, ProbeRequest};
use crate::peer::query::settings_test::KIND;
use crate::settings::candidate::UpdateMode;

/// The wait for a member. It is longer than the member's own limit, and shorter than the CLI's wait for this node.
const MEMBER_TIMEOUT: Duration = Duration::from_millis(8500);
/// The longest username that can be looked up.
const MAX_USER_BYTES: usize = 256;

pub(super) fn routes() -> Routes {
    Routes::new().at("/api/admin/settings/{section}/test").post(handle_test, Requirement::SECTION, |op| {
        op.summary("Tests changes to a section on every node, without saving them.")
            .body::<SettingsTestBody>(json!({ "values": { "name": "Example Org" } }))
            .errors(&[404])
            .returns::<SettingsTestResult>(200)
    })
}

async fn handle_test(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(section): PathParams,
    LargeJson(body): LargeJson<SettingsTestBody>,
) -> Result<axum::Json<Value>, ApiError> {
    Ok(to_json(test_section(&app, admin, &section, body).await?))
}

/// Applies the body's values to the stored section, and tests the result on all members concurrently. Without values,
/// each member tests the section that is in effect there.
pub async fn test_section(
    app: &Arc<App>,
    admin: Admin,
    section: &str,
    body: SettingsTestBody,
) -> Result<SettingsTestResult, ApiError> {
    let non_empty =
        |text: &Option<String>| text.as_deref().map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned);
    let (to, user) = (non_empty(&body.to), non_empty(&body.user));
    check_options(section, to.as_deref(), user.as_deref())?;
    if section == target::POLICIES_SECTION {
        return policies::preview_policies(app, body.values).await;
    }
    let view = app.members.view();
    let tests_current = body.values.is_empty();
    let is_only_in_file =
        SectionName::parse(section).is_some_and(|name| view.is_overridden(&name) && view.section(&name).is_none());
    let candidate = match tests_current && is_only_in_file {
        true => None,
        false => Some(settings::resolve_update(app, section, &body.values, UpdateMode::Patch)?),
    };
    let candidate = candidate.map(|candidate| String::from_utf8_lossy(&candidate.to_bytes()).into_owned());
    // The request omits `to`, so that only this node sends the test email.
    let request = ProbeRequest { section: section.to_owned(), candidate, tests_current, user };
    let query = Arc::new(Zeroizing::new(serde_json::to_vec(&request).expect("strings can be encoded")));
    if query.len() > MAX_QUERY_BYTES {
        return Err(ApiError::new(
            400,
            "invalid",
            "the section is too large to be tested: remove unneeded certificates",
        ));
    }
    tracing::info!(actor = ?admin.0, section, "testing settings on all members");
    let mut tests = JoinSet::new();
    for member in app.members.other_members() {
        tests.spawn(test_member(app.clone(), member, query.clone()));
    }
    // Both may wait for a hanging disk, so they run at the same time.
    let deletion = deletions::preview(app, section, &body.values, UpdateMode::Patch);
    let (own, deletion) = tokio::join!(settings_probe::run(app, &request, to), deletion);
    let own = node_test_result(app, view.identity.node, Ok(own));
    let mut nodes = tests.join_all().await;
    nodes.sort_by(|one, other| one.node.cmp(&other.node));
    nodes.insert(0, own);
    let warning = (section == GeneralSection::Backups.name()).then(|| ops::backups::rebuild_warning(app)).flatten();
    let ok = nodes.iter().all(|node| node.status == "passed");
    Ok(SettingsTestResult { ok, nodes, warnings: Vec::from_iter(warning), deletion: deletion? })
}

fn check_options(section: &str, to: Option<&str>, user: Option<&str>) -> Result<(), ApiError> {
    let (field, message) = match (to, user) {
        (Some(_), _) if section != "mail" => {
            ("to", "to: a test email can be sent only for the section mail".to_owned())
        }
        (Some(to), _) if !is_email_address(to) => {
            ("to", format!("to: {to:?} is not a valid email address; use an address such as eva@example.org"))
        }
        (_, Some(_)) if section != "directory" => {
            ("user", "user: a user can be looked up only for the section directory".to_owned())
        }
        (_, Some(user)) if user.len() > MAX_USER_BYTES => {
            ("user", format!("user: the username to look up exceeds the {MAX_USER_BYTES}-byte limit"))
        }
        _ => return Ok(()),
    };
    Err(ApiError::new(400, "invalid", message).with_field(field))
}

async fn test_member(app: Arc<App>, member: NodeId, query: Arc<Zeroizing<Vec<u8>>>) -> NodeTestResult {
    let answer = tokio::time::timeout(MEMBER_TIMEOUT, app.members.send_query(member, KIND, &query)).await;
    let timed_out = |_| Err(PeerQueryError::Lost(format!("no response within {} s", MEMBER_TIMEOUT.as_secs())));
    let report = answer.unwrap_or_else(timed_out).and_then(|answer| {
        serde_json::from_slice(&answer)
            .map_err(|problem| PeerQueryError::Refused(format!("the node's response is invalid: {problem}")))
    });
    node_test_result(&app, member, report)
}

fn node_test_result(app: &App, node: NodeId, report: Result<ProbeReport, PeerQueryError>) -> NodeTestResult {
    let (status, detail) = match report {
        Ok(ProbeReport { has_failed, lines }) => (if has_failed { "failed" } else { "passed" }, lines.join("\n")),
        Err(PeerQueryError::Refused(problem)) => ("failed", problem),
        Err(PeerQueryError::Lost(problem)) => ("unreachable", problem),
    };
    NodeTestResult { node: name_or_id(&app.handle.view(), node).to_string(), status: status.to_owned(), detail }
}
