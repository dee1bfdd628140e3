//! The steps from one node to verified failover. Routing is checked only on request, and the result is replicated.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use symbolon_base::ports::IssuerAnswer;
use symbolon_core::admin::{ConfirmFailover, RecordFailoverTest, WithdrawFailoverConfirmation, node_invitations};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{AppProtocol, Client, FailoverEvidence, InvitationStatus, View};
use symbolon_core::uri;
use symbolon_http::admin::issuer_url;
use symbolon_http::app::App;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, WaitParams};
use symbolon_http::node_name::name_or_id;
use symbolon_http::ops::redundancy::Redundancy;
use symbolon_http::pages::response::{reject_form, render, see_other};

use super::failover_status::{FailoverStatus, drill_results, names};
use super::routing_advice::RoutingAdvice;
use super::{ClusterMonitor, RenderedSample, probes};
use crate::Console;
use crate::address::query_issuers;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get, post};

const PAGE: &str = "/ui/nodes/failover";
/// The maximum number of forward auth apps that are listed.
const MAX_LISTED_APPS: usize = 100;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route(PAGE, get(show, Requirement::VIEW).post(check_routing, Requirement::CHANGE))
        .route("/ui/nodes/failover/confirm", post(confirm, Requirement::CHANGE))
        .route("/ui/nodes/failover/withdraw", post(withdraw, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/failover.html")]
struct FailoverPage {
    frame: Frame,
    drawn: Arc<RenderedSample>,
    status: FailoverStatus,
    ca_key_warning: Option<SafeHtml<'static>>,
    has_second_node: bool,
    has_open_invitation: bool,
    issuer: String,
    routing: RoutingAdvice,
    /// The ID and the name of each app that uses forward auth.
    forward_auth_apps: Vec<(String, String)>,
    is_confirmed: bool,
    drill_results: Vec<SafeHtml<'static>>,
    /// Whether a routing check just found no problem.
    is_checked: bool,
    /// Whether the check that just ran reached several nodes despite its findings.
    has_passed: bool,
    /// What the test that just ran found; empty if it found no problem.
    findings: Vec<SafeHtml<'static>>,
    /// Why a confirmation was refused.
    problem: Option<SafeHtml<'static>>,
}

impl FailoverPage {
    /// The link to the steps that change the issuer URL to `new`.
    fn change_url(&self, new: &str) -> String {
        let query = serde_urlencoded::to_string([("new", new)]).unwrap_or_default();
        self.frame.url_for(&format!("{}?{query}#change", crate::address::PAGE))
    }
}

fn has_open_invitation(app: &App) -> bool {
    let invitations = node_invitations(&app.handle.view(), app.now(), &app.crypto);
    invitations.iter().any(|it| it.status == InvitationStatus::Open)
}

/// The live note, with its element's ID, of a page that was opened while an invitation was unused.
pub(super) fn invitation_fragment(app: &App, texts: &Texts) -> (&'static str, String) {
    let text = &texts.failover;
    let note = if has_open_invitation(app) { text.waiting() } else { text.no_longer_waiting() };
    ("invitation-note", note.to_string())
}

fn build_page(console: &Console, query: &str) -> FailoverPage {
    let (app, view) = (&console.app, console.view());
    let apps = view.all::<Client>("").filter(|(_, client)| client.protocol() == AppProtocol::ForwardAuth);
    FailoverPage {
        frame: console.frame(MenuItem::Nodes, query),
        drawn: app.component::<ClusterMonitor>().render_latest(app, &app.text),
        status: FailoverStatus::new(console, &view),
        ca_key_warning: None,
        has_second_node: view.current_nodes().count() > 1,
        has_open_invitation: has_open_invitation(app),
        issuer: view.config.issuer.clone(),
        routing: RoutingAdvice::new(app, &view),
        drill_results: drill_results(&view, &app.text),
        is_checked: query == "tested",
        forward_auth_apps: apps.take(MAX_LISTED_APPS).map(|(id, it)| (id.to_string(), it.name.clone())).collect(),
        is_confirmed: view.failover_record(FailoverEvidence::Confirmed).is_some(),
        has_passed: false,
        findings: Vec::new(),
        problem: None,
    }
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let (redundancy, ()) = tokio::join!(Redundancy::survey(&console.app), probes::refresh_and_wait(&console.app));
    let ca_key_warning = super::overview::ca_key_warning(&redundancy, &console.app.text);
    render(&FailoverPage { ca_key_warning, ..build_page(&console, &query.unwrap_or_default()) })
}

async fn check_routing(console: Console) -> Result<Response, ApiError> {
    let status = FailoverStatus::new(&console, &console.view());
    if !status.is_possible() {
        return Ok(render(&FailoverPage { findings: vec![status.reason], ..build_page(&console, "") }));
    }
    let text = &console.app.text.failover;
    let (report, issuers) = tokio::join!(issuer_url::probe(&console.app), query_issuers(&console.app));
    let Some(report) = report else {
        let findings = vec![text.timed_out().into_owned()];
        return Ok(render(&FailoverPage { findings, ..build_page(&console, "") }));
    };
    let (view, answers) = (console.view(), &report.answers);
    let members = BTreeSet::from_iter(view.current_nodes());
    let mut findings = explain(&view, &console.app.text, answers);
    let mut nodes = routed_nodes(&members, answers);
    let mut is_refuted = !responders(answers).is_subset(&members);
    if let Some(node) = report.sole_machine().filter(|_| nodes.len() > 1) {
        findings.insert(0, text.sole_machine(name_or_id(&view, node)).into_owned());
        is_refuted = true;
    }
    nodes.retain(|node| {
        let name = name_or_id(&view, *node);
        let finding = match issuers.get(node).and_then(Option::as_ref) {
            Some(setting) if setting.issuer == view.config.issuer => return true,
            Some(setting) => {
                is_refuted = true;
                text.other_issuer(name, &setting.issuer)
            }
            None => text.unknown_issuer(name),
        };
        findings.insert(0, finding.into_owned());
        false
    });
    if is_refuted {
        nodes.clear();
    }
    // A confirmation would otherwise hide what the test found.
    if is_refuted && view.failover_record(FailoverEvidence::Confirmed).is_some() {
        console.apply_change(WithdrawFailoverConfirmation, &WaitParams::default()).await?;
        findings.push(text.confirmation_withdrawn().into_owned());
    }
    let has_passed = nodes.len() > 1;
    let mut is_clean =
        nodes.len() == members.len() && answers.iter().all(|(_, answer)| matches!(answer, IssuerAnswer::Node(_)));
    // The status mentions a shared machine only if the members' addresses show it without name resolution.
    if has_passed && report.members_share_machine() && !issuer_url::members_share_host(&view) {
        findings.push(text.shared_machine().into_owned());
        is_clean = false;
    }
    console.apply_change(RecordFailoverTest { nodes }, &WaitParams::default()).await?;
    if has_passed && is_clean {
        return Ok(see_other(&console.app.site().url_for("/ui/nodes/failover?tested#verify")));
    }
    Ok(render(&FailoverPage { has_passed, findings, ..build_page(&console, "") }))
}

fn responders(answers: &[(IpAddr, IssuerAnswer)]) -> BTreeSet<NodeId> {
    let node = |answer: &IssuerAnswer| if let IssuerAnswer::Node(node) = answer { Some(*node) } else { None };
    answers.iter().filter_map(|(_, answer)| node(answer)).collect()
}

/// The members that answered. None count if a foreign node answered too, because sign-ins that reach it fail.
fn routed_nodes(members: &BTreeSet<NodeId>, answers: &[(IpAddr, IssuerAnswer)]) -> Vec<NodeId> {
    let responders = responders(answers);
    if responders.is_subset(members) { Vec::from_iter(responders) } else { Vec::new() }
}

/// One sentence for each answer, and one for the members that did not answer.
fn explain(view: &View, texts: &Texts, answers: &[(IpAddr, IssuerAnswer)]) -> Vec<SafeHtml<'static>> {
    let text = &texts.failover;
    if answers.is_empty() {
        return vec![text.unresolved(uri::host(&view.config.issuer)).into_owned()];
    }
    let sentences = answers.iter().map(|(address, answer)| {
        let address = address.to_string();
        match answer {
            IssuerAnswer::Node(node) if view.current_nodes().any(|member| member == *node) => {
                text.answered(address, name_or_id(view, *node))
            }
            IssuerAnswer::Node(_) => text.foreign(address),
            IssuerAnswer::Status(200) => text.unidentified(address),
            IssuerAnswer::Status(status) => text.bad_status(address, status.to_string()),
            IssuerAnswer::Failed(problem) => text.unreachable(address, problem),
        }
    });
    let responders = responders(answers);
    let missing = Vec::from_iter(view.current_nodes().filter(|node| !responders.contains(node)));
    let missing = (!missing.is_empty()).then(|| text.missing(names(view, &missing)));
    sentences.chain(missing).map(SafeHtml::into_owned).collect()
}

async fn confirm(console: Console, request: Request) -> Result<Response, ApiError> {
    let is_stated = read::form(request.into_body()).await?.get("tested").is_some();
    let status = FailoverStatus::new(&console, &console.view());
    let problem = match (status.is_possible(), is_stated) {
        (false, _) => status.reason,
        (true, false) => console.app.text.failover.statement_missing().into_owned(),
        (true, true) => {
            let ((), receipt) = console.apply_change(ConfirmFailover, &WaitParams::default()).await?;
            return Ok(console.redirect_with_notice(PAGE, "saved", &receipt));
        }
    };
    Ok(reject_form(&FailoverPage { problem: Some(problem), ..build_page(&console, "") }))
}

async fn withdraw(console: Console) -> Result<Response, ApiError> {
    let ((), receipt) = console.apply_change(WithdrawFailoverConfirmation, &WaitParams::default()).await?;
    Ok(console.redirect_with_notice(PAGE, "saved", &receipt))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_foreign_node_voids_the_answers_of_members() {
        let [one, two, foreign] = [1, 2, 3].map(|byte| NodeId([byte; 16]));
        let answers = [one, two, foreign].map(|node| (IpAddr::from([192, 0, 2, 1]), IssuerAnswer::Node(node)));
        assert_eq!(routed_nodes(&[one, two].into(), &answers[..2]), [one, two]);
        assert!(routed_nodes(&[one, two].into(), &answers).is_empty());
    }
}
