//! `symbolon why`, which explains a user's access to an app, or forward auth's decision for a request.

use std::net::IpAddr;

use symbolon_api::access::{RequestVerdict, SeenAddress};
use symbolon_core::time::Wall;
use symbolon_core::uri;
use symbolon_server::date::date_time;

use super::connection::RemoteNode;
use super::{clients, show};
use crate::cli::Failure;

/// The arguments of `symbolon why`.
#[derive(clap::Args)]
pub(in crate::cli) struct WhyArgs {
    /// The username, or the URL of a request to a forward auth app.
    #[arg(value_name = "USER|URL")]
    subject: String,
    /// After a username, the app's client ID or name.
    #[arg(conflicts_with_all = ["method", "address", "origin", "endpoint_app"])]
    app: Option<String>,
    /// The request's HTTP method. The default is GET.
    #[arg(long)]
    method: Option<String>,
    /// The client's IP address. By default, it is unknown.
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// The origin of the page that sends the request.
    #[arg(long)]
    origin: Option<String>,
    /// Decide as this app's own proxy configuration does, instead of the shared one.
    #[arg(long = "app", value_name = "APP")]
    endpoint_app: Option<String>,
}

impl WhyArgs {
    /// Refuses a username without an app. This requires no node.
    pub(super) fn check_usage(&self) -> Result<(), Failure> {
        if self.app.is_some() || self.subject.contains("://") {
            return Ok(());
        }
        let subject = &self.subject;
        Err(Failure::Usage(format!(
            "{subject:?} is not a URL: run `symbolon why USER APP` or `symbolon why https://HOST/PATH`"
        )))
    }

    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        if let Some(app) = &self.app {
            return clients::explain_access(node, &self.subject, app).await;
        }

        let app = match &self.endpoint_app {
            Some(app) => Some(clients::resolve_id(node, app).await?),
            None => None,
        };
        let address = self.address.map(|address| address.to_string());
        let mut path = format!("/api/admin/forward-auth/decision?url={}", uri::encode(&self.subject));
        for (name, value) in [("method", self.method), ("address", address), ("origin", self.origin), ("app", app)] {
            path.extend(value.map(|value| format!("&{name}={}", uri::encode(&value))));
        }

        let reply = node.call(("GET", &path), None).await?;
        let verdict: RequestVerdict = reply.decode()?;
        if node.json {
            show::json(&reply.json)?;
        } else {
            describe(&verdict).iter().try_for_each(|line| show::line(&show::printable(line)))?;
        }
        if verdict.admitted { Ok(()) } else { Err(Failure::NegativeResult) }
    }
}

fn describe(verdict: &RequestVerdict) -> Vec<String> {
    let mut lines = vec![format!("{}: {}", if verdict.admitted { "yes" } else { "no" }, describe_result(verdict))];

    if !verdict.bypass.is_empty() {
        lines.push("Bypass entries:".to_owned());
    }
    for entry in &verdict.bypass {
        let comparison = match entry.mismatch.as_deref() {
            None => "matches",
            Some("method") => "the method is not listed",
            Some("path") => "the path is not listed",
            Some("ambiguous_path") => "the path is ambiguous, for example because of .., // or an encoded slash",
            Some("network") => "the address is not listed",
            Some("unknown_address") => "the address is unknown; pass --address",
            Some("no_proxies") => "this node sees no client addresses; add your proxy to http.proxies",
            Some("proxy_address") => "the address is in http.proxies or http.balancers, so it is never a client's",
            Some("gateway_address") => {
                "the address is this node's gateway or its own machine, so an entry must name it alone"
            }
            Some(other) => other,
        };
        lines.push(format!("  {}  ({comparison})", entry.entry));
    }

    if !verdict.recent_addresses.is_empty() {
        lines.push("Client addresses in this node's latest checks:".to_owned());
        lines.extend(verdict.recent_addresses.iter().map(describe_address));
    } else if !verdict.bypass.is_empty() {
        lines.push(
            "This node has seen no client address for the app. Open the app, and try each node. If its proxy \
             configuration is older than its first entry, print it again."
                .to_owned(),
        );
    }
    lines
}

fn describe_result(verdict: &RequestVerdict) -> String {
    let app = verdict.client_id.as_deref().unwrap_or("the app");
    match verdict.result.as_str() {
        "public" => format!("a public path of {app} admits the request without a sign-in"),
        "bypass" => format!("a bypass entry of {app} admits the request without a sign-in"),
        "preflight" => format!("{app} admits preflights from its own origins without a sign-in"),
        "unauthenticated" if verdict.disabled => {
            format!("{app} is disabled, so it admits no users and ignores its bypass entries")
        }
        "unauthenticated" => format!("{app} requires a sign-in; to check a user, run `symbolon why USER {app}`"),
        "cross_origin" => format!(
            "pages of that origin cannot write to {app} or open WebSockets; trust_own_origins=true allows it between \
             the app's exact origins, except from http to https"
        ),
        "site_path" => "paths below /.symbolon/ belong to the sign-in, and never reach the app".to_owned(),
        "unknown_host" => "no app has this host; add its origin to an app".to_owned(),
        "unknown_app" => "no forward auth app has this ID; see `symbolon app list`".to_owned(),
        "wrong_site" => {
            "the app has no origin with this scheme, host and port; add it to the app's origins".to_owned()
        }
        "origin_conflict" => "several apps have this origin; remove it from all but one".to_owned(),
        "host_conflict" => {
            "several apps have this host name, so the shared configuration refuses it; for an app's own \
                            configuration, pass --app"
                .to_owned()
        }
        "retired_host" => {
            "this host is retired; add it to an app, or run `symbolon app release-host HOST`".to_owned()
        }
        "unavailable" => "this node may be out of date, and refuses all checks; see `symbolon status`".to_owned(),
        other => format!("the result is {other}"),
    }
}

fn describe_address(seen: &SeenAddress) -> String {
    let address = seen.address.as_deref().unwrap_or_default();
    let text = match seen.status.as_str() {
        "known" => address.to_owned(),
        "unlisted_proxy" => {
            format!("unknown: the check came from {address}; if that is your proxy, add it to http.proxies")
        }
        "unlisted_tunnel" => {
            format!("unknown: the proxy was called by {address}; if that is your tunnel, add it to http.proxies")
        }
        "gateway" => {
            format!("unknown: {address} is this node's gateway or its own machine, and can stand for any client")
        }
        "not_forwarded" => "unknown: X-Forwarded-For names no client outside http.proxies".to_owned(),
        "unsupported_format" => "unknown: this proxy configuration does not report it; use the shared one".to_owned(),
        other => format!("unknown: {other}"),
    };
    format!("  {}  {text}", date_time(Wall(seen.at.saturating_mul(1000))))
}
