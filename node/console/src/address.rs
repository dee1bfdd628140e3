//! The page about the public address (`cluster.issuer`): what depends on it, where each node configures it, and how to
//! change it. A change means editing a file on each node and restarting all nodes, so the page only prints the
//! commands.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use symbolon_base::config::IssuerLocation;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Client, View};
use symbolon_core::uri;
use symbolon_http::admin::issuer_url;
use symbolon_http::app::App;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::name_or_id;
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::response::render;
use symbolon_http::peer::query::issuer::{IssuerResponse, KIND};
use symbolon_http::setup::deployment::{SYSTEM_DIRS, own_program};
use symbolon_http::setup::first_start::state::{SetupError, parse_issuer};
use symbolon_recipes::quote::{QuoteContext, Syntax};
use tokio::task::JoinSet;

use super::frame::{Frame, MenuItem};
use super::{Console, query_param};
use crate::cluster::routing_advice::{EXAMPLE_HOST, loopback_notice, port, proposed_local_issuer};
use crate::routing::{Requirement, Routes, get};

pub(crate) const PAGE: &str = "/ui/advanced/address";
/// How long the page waits for each node's issuer setting. Slower nodes are shown without it.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) fn routes() -> Routes {
    Routes::new().route(PAGE, get(show, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/address.html")]
struct AddressPage<'a> {
    frame: Frame,
    issuer: &'a str,
    host: &'a str,
    /// The only node to which the issuer URL leads.
    issuer_node: Option<Arc<str>>,
    /// The number of apps that have the issuer URL in their settings.
    apps: usize,
    /// The upstream providers that redirect users back to the issuer URL.
    providers: String,
    nodes: Vec<NodeIssuer>,
    /// The warning that other machines cannot reach this node.
    only_here: Option<SafeHtml<'static>>,
    /// Which URL to choose.
    advice: SafeHtml<'static>,
    /// The new issuer URL as it was entered.
    typed: String,
    /// Why the input is invalid; empty if it is valid.
    problem: SafeHtml<'a>,
    /// The new issuer URL, if the input is valid.
    new: Option<String>,
}

struct NodeIssuer {
    name: Arc<str>,
    /// The HTML id of the node's commands.
    mark: String,
    /// The node's issuer setting; `None` if the node did not report it.
    named: Option<IssuerResponse>,
    /// How a shell on the node's machine runs Symbolon.
    program: String,
}

impl AddressPage<'_> {
    /// Whether some nodes have a different issuer than this node.
    fn issuers_differ(&self) -> bool {
        self.nodes.iter().filter_map(|node| node.named.as_ref()).any(|setting| setting.issuer != self.issuer)
    }

    /// Whether certificates and passkeys are affected.
    fn changes_host(&self) -> bool {
        self.new.as_ref().is_some_and(|new| uri::host(new) != self.host)
    }

    /// Whether a node may run as a service or in a container.
    fn has_services(&self) -> bool {
        self.nodes.iter().any(|node| node.named.as_ref().is_none_or(|setting| is_system_wide(&setting.place)))
    }
}

impl NodeIssuer {
    /// The environment variable that sets the issuer on the node.
    fn env_variable(&self) -> Option<&str> {
        self.named.as_ref()?.place.variable.as_deref()
    }

    /// The commands to run on the node's machine, or the line to put where its environment is set.
    fn commands(&self, new: &str) -> Option<String> {
        let location = &self.named.as_ref()?.place;
        Some(match &location.variable {
            Some(variable) => format!("{variable}={new}"),
            None => edit_commands(location, &self.program, new),
        })
    }
}

fn is_system_wide(location: &IssuerLocation) -> bool {
    SYSTEM_DIRS.iter().any(|dir| Path::new(&location.file).starts_with(dir))
}

/// Commands that write an address into a configuration file. The address contains no characters that need escaping.
fn edit_commands(location: &IssuerLocation, program: &str, new: &str) -> String {
    let sudo = if is_system_wide(location) { "sudo " } else { "" };
    let file = Syntax::Sh.quote(&location.file, QuoteContext::Nothing);
    let line = format!("issuer = \"{new}\"");
    let script = match (location.is_in_file, location.has_section) {
        (true, _) => format!(r"/^\[cluster\]/,/^\[/ s|^ *issuer *=.*|{line}|"),
        (false, true) => format!(r"/^\[cluster\]/a {line}"),
        (false, false) => format!(r"$a [cluster]\n{line}"),
    };
    format!("{sudo}sed -i '{script}' {file}\n{sudo}{program} config check --config {file}")
}

/// The advice on choosing a URL, which depends on where the nodes listen.
fn choice_help(console: &Console, view: &View) -> SafeHtml<'static> {
    let text = &console.app.text.public_address;
    let help = match (
        proposed_local_issuer(view).filter(|_| view.current_nodes().count() > 1),
        port(&view.config.address),
    ) {
        (Some(url), _) => text.new_help_local(console.app.site().url_for("/ui/nodes/failover#route"), url),
        (None, "443") => text.new_help(),
        (None, port) => text.new_help_port(format!("https://{EXAMPLE_HOST}:{port}")),
    };
    help.into_owned()
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let (view, text) = (console.view(), &console.app.text);
    let typed = query_param(&query, "new").unwrap_or_default().trim().to_owned();
    // The URL is inserted into shell commands without escaping.
    let is_plain =
        |address: &String| address.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
    let (new, problem) = match parse_issuer(&typed, console.app.over_tls) {
        _ if typed.is_empty() => (None, None),
        Ok(new) if is_plain(&new) => (Some(new), None),
        Err(SetupError::Insecure) => (None, Some(text.setup.insecure())),
        Ok(_) | Err(_) => (None, Some(text.setup.wrong_address())),
    };
    let providers =
        view.upstreams().map(|provider| if provider.title.is_empty() { &provider.name } else { &provider.title });
    let issuer = view.config.issuer.as_str();
    render(&AddressPage {
        frame: console.frame(MenuItem::Advanced, &query),
        issuer,
        host: uri::host(issuer),
        issuer_node: issuer_url::single_point_of_failure(&view),
        apps: view.all::<Client>("").count(),
        providers: providers.map(String::as_str).collect::<Vec<_>>().join(", "),
        nodes: node_issuers(&console.app).await,
        only_here: loopback_notice(&view, text).filter(|_| !new.as_deref().is_some_and(is_loopback)),
        advice: choice_help(&console, &view),
        typed,
        problem: problem.unwrap_or_else(|| SafeHtml::escape("")),
        new,
    })
}

/// The issuer setting of each node; `None` if the node did not report it in time.
pub(crate) async fn query_issuers(app: &Arc<App>) -> BTreeMap<NodeId, Option<IssuerResponse>> {
    let mut tasks = JoinSet::new();
    for node in app.members.other_members() {
        let app = app.clone();
        tasks.spawn(async move {
            let responses = tokio::time::timeout(NODE_TIMEOUT, app.members.send_query(node, KIND, &[])).await;
            (node, responses.ok().and_then(Result::ok).and_then(|answer| serde_json::from_slice(&answer).ok()))
        });
    }
    let view = app.handle.view();
    let mut responses: BTreeMap<NodeId, Option<IssuerResponse>> =
        BTreeMap::from([(view.identity.node, Some(IssuerResponse::for_this_node(app)))]);
    // The tasks do not panic, so all answers arrive here.
    while let Some(answer) = tasks.join_next().await {
        responses.extend(answer);
    }
    responses
}

/// All nodes by name, each with the issuer setting that it reports.
async fn node_issuers(app: &Arc<App>) -> Vec<NodeIssuer> {
    let responses = query_issuers(app).await;
    let view = app.handle.view();
    let is_here = |id| id == view.identity.node || issuer_url::members_share_host(&view);
    let mut nodes: Vec<NodeIssuer> = responses
        .into_iter()
        .map(|(id, setting)| NodeIssuer {
            name: name_or_id(&view, id),
            mark: format!("node-{id}-text"),
            named: setting,
            program: if is_here(id) { own_program() } else { "symbolon".to_owned() },
        })
        .collect();
    nodes.sort_by(|provider, other| provider.name.cmp(&other.name));
    nodes
}
