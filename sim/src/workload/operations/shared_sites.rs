//! Workload operations for the shared forward auth endpoint. Two apps gain and lose one host below a wildcard,
//! administrators release it, and the wildcard's app gains and loses bypass entries. See
//! `docs/integrate/forward-auth-hosts.md`.

use std::net::{IpAddr, Ipv4Addr};

use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, EditClient, ReleaseHost, new_client,
};
use symbolon_core::apps::forward_auth::{CheckScope, ProxyCheck, ProxyDecision, ProxyVerdict};
use symbolon_core::state::{self, BypassAddress, View};

use super::admin::Admin;
use super::*;
use crate::client::Probe;
use crate::environment::crypto::{SeededRandom, fake_crypto};
use crate::workload::client::TIMEOUT;
use crate::workload::fields::Field;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("toggle-host", 3, "CALLER adds or removes a protected host", |cx| Box::pin(toggle_host(cx))),
    operation("release-host", 2, "CALLER releases nas.lab.example", |cx| Box::pin(release_host(cx))),
    operation("toggle-bypass", 3, "CALLER adds or removes a bypass entry", |cx| Box::pin(toggle_bypass(cx))),
    operation("check-host", 2, "a proxy checks a request for nas.lab.example", |cx| Box::pin(check_host(cx))),
];

const HOST: &str = "nas.lab.example";
/// The app with the wildcard, the app with the host, and an app with another port of the host.
const LAB: &str = "lab";
const NAS: &str = "nas";
const FILES: &str = "files";

/// A bypass entry of [`LAB`], with the parts of a request that it exempts.
#[derive(Clone, Copy)]
struct Bypass {
    entry: &'static str,
    method: &'static str,
    path: &'static str,
    address: Ipv4Addr,
}

const BYPASSES: [Bypass; 2] = [
    Bypass { entry: "GET /feed/ 10.0.0.0/8", method: "GET", path: "/feed/a", address: Ipv4Addr::new(10, 0, 0, 1) },
    Bypass { entry: "PUT /dav/ 192.0.2.0/24", method: "PUT", path: "/dav/a", address: Ipv4Addr::new(192, 0, 2, 1) },
];

fn has_host(app: &str) -> Condition {
    Condition::Fact(format!("{app} has the host {HOST}"))
}

fn awaits_release() -> Condition {
    Condition::Fact(format!("an app has had {HOST} since its last release"))
}

/// Unlike [`awaits_release`], this includes removals, which change nothing if an overlapping request came first.
fn may_be_retired() -> Condition {
    Condition::Fact(format!("{HOST} was added or removed since its last release"))
}

fn forwarded_headers(host: &str, method: &str, path: &str) -> Vec<(&'static str, String)> {
    vec![
        ("x-forwarded-proto", "https".to_owned()),
        ("x-forwarded-host", host.to_owned()),
        ("x-forwarded-method", method.to_owned()),
        ("x-forwarded-uri", path.to_owned()),
        ("sec-fetch-mode", "navigate".to_owned()),
    ]
}

fn shared_check(headers: Vec<(&'static str, String)>, address: Option<IpAddr>) -> ProxyCheck {
    let address = address.map(BypassAddress::Client);
    ProxyCheck { app: None, scope: CheckScope::WholeSite, address, headers: headers.into_iter().collect() }
}

async fn create_app(admin: &Admin<'_>, id: &str, mut body: Value) -> Outcome {
    body["client_id"] = json!(id);
    body["client_name"] = json!(id);
    body["protect"] = json!(true);

    let route = api_route("POST clients", body.clone());
    let options = ClientOptions::take(&mut body)?;
    admin.send_change(CreateClientWithOptions(new_client(&body)?, options), route).await
}

async fn edit_app(admin: &Admin<'_>, id: &str, profile: Value) -> Outcome {
    admin.change(EditClient { id: id.into(), profile }).await
}

async fn toggle_host(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let view = cx.snapshot().view;
    let lists_host = |app: &str| {
        view.get::<state::Client>(app).is_some_and(|it| it.origins.iter().any(|origin| origin.contains(HOST)))
    };

    // A shared host hides the other outcomes, so the second app has it seldom and briefly.
    let (app, port) = if lists_host(FILES) || cx.one_in(6) { (FILES, 8443) } else { (NAS, 443) };
    let own_origin = format!("https://{app}.example");
    let adds = !lists_host(app);
    let request = admin.request().sets(has_host(app), adds).sets(may_be_retired(), true);

    if adds {
        cx.retitle(format!("CALLER gives {HOST} to {app}"));
        let profile = json!({ "origins": [own_origin, format!("https://{HOST}:{port}")] });
        let request = request.sets(awaits_release(), true);
        match view.get::<state::Client>(app) {
            Some(_) => request.send(edit_app(&admin, app, profile)).await?,
            None => request.send(create_app(&admin, app, profile)).await?,
        }
    } else if cx.one_in(2) {
        cx.retitle(format!("CALLER removes {HOST} from {app}"));
        request.send(edit_app(&admin, app, json!({ "origins": [own_origin] }))).await?;
    } else {
        cx.retitle(format!("CALLER deletes {app}"));
        request.send(admin.change(DeleteClient { id: app.into() })).await?;
    }

    check_host(cx).await
}

async fn release_host(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let form = ConsoleForm::button(format!("retired-hosts/{HOST}/release"), String::new());

    let request = admin.request().needs(!has_host(NAS) & !has_host(FILES));
    let request = request.sets(awaits_release(), false).sets(may_be_retired(), false);
    request.send(admin.change_or_submit(ReleaseHost { host: HOST.into() }, form)).await?;

    check_host(cx).await
}

/// Opens the host without a cookie. Returns the app whose sign-in begins, or else the name of the result.
async fn open_host(cx: &Client) -> Outcome<String> {
    let headers = forwarded_headers(HOST, "GET", "/");
    let (result, location) = if cx.is_http() {
        // `Client::send` would drop the headers of a refusal.
        let request = HttpRequest { headers, ..get("/forward-auth-shared/relay") };
        let reply = cx.gateway().send_within(cx.node, request.clone(), TIMEOUT).await;
        let page = Page::new(&request, reply.map_err(|_| OperationError::Unanswered)?);
        let result = if page.status == 503 { "unavailable" } else { page.header("symbolon-result") };
        (result.to_owned(), page.header("location").to_owned())
    } else {
        match cx.execute(shared_check(headers, None)).await?.decision {
            ProxyDecision::Verdict(ProxyVerdict::SignIn(_, url)) => ("sign_in".to_owned(), url),
            ProxyDecision::Verdict(verdict) => (verdict.result().name().to_owned(), String::new()),
            other => (format!("{other:?}"), String::new()),
        }
    };

    match result.as_str() {
        "unavailable" => Err(OperationError::Unavailable("the node may be stale".into())),
        "sign_in" => Ok(query_param(&location, "client_id").unwrap_or_default()),
        _ => Ok(result),
    }
}

async fn check_host(cx: &Client) -> Outcome {
    let outcome = cx.request().send(open_host(cx)).await?;

    let has_no_app = !has_host(NAS) & !has_host(FILES);
    let condition = match outcome.as_str() {
        NAS => has_host(NAS) & !has_host(FILES),
        "wrong_site" => has_host(FILES) & !has_host(NAS),
        "host_conflict" => has_host(NAS) & has_host(FILES),
        "retired_host" => has_no_app & may_be_retired(),
        LAB => has_no_app & !awaits_release() & exists(LAB),
        "unknown_host" => has_no_app & !awaits_release() & !exists(LAB),
        _ => false.into(),
    };
    cx.response_implies(condition, format!("the shared endpoint resolves {HOST} to {outcome}"));
    cx.title.set_outcome(Some(format!("ok, the host resolves to {outcome}")));

    let view = cx.snapshot().view;
    let [one, other] = BYPASSES;
    let mixtures = [
        Bypass { method: other.method, ..one },
        Bypass { path: other.path, ..one },
        Bypass { address: other.address, ..one },
    ];
    verify(mixtures.iter().all(|it| it.is_exempt(&view) != Some(true)), "parts of two bypass entries combine")
}

impl Bypass {
    /// Whether the shared endpoint admits the request without a user. `None` if it does not select [`LAB`].
    fn is_exempt(self, view: &View) -> Option<bool> {
        let probe = Probe::new(Arc::new(view.clone()), view.read, fake_crypto(Arc::new(SeededRandom::new(0))));
        let headers = forwarded_headers("tv.lab.example", self.method, self.path);
        let checked = probe.evaluate(shared_check(headers, Some(self.address.into())));
        checked.app.map(|_| matches!(checked.decision, ProxyDecision::Exempt(_)))
    }

    /// The probes of the `edits` invariant read this field, and so send the request to every node.
    fn field(self) -> Field {
        Field {
            object: LAB,
            fact: Condition::Fact(format!("{LAB} exempts {}", self.entry)),
            stricter: Some(false),
            is_existence: false,
            read: Arc::new(move |view: &View| self.is_exempt(view)),
        }
    }
}

async fn toggle_bypass(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let Some(mut entries) = cx.snapshot().view.get::<state::Client>(LAB).map(|app| app.bypass.clone()) else {
        cx.retitle(format!("CALLER gives *.lab.example to {LAB}"));
        let profile = json!({ "origins": ["https://*.lab.example"], "bypass": [BYPASSES[0].entry] });
        return admin.request().sets(exists(LAB), true).send(create_app(&admin, LAB, profile)).await;
    };

    let bypass = cx.choose(&BYPASSES);
    let adds = entries.iter().all(|entry| entry != bypass.entry);
    entries.retain(|entry| entry != bypass.entry);
    entries.extend(adds.then(|| bypass.entry.to_owned()));
    cx.retitle(format!("CALLER {} the bypass entry {}", if adds { "adds" } else { "removes" }, bypass.entry));

    // The patch replaces the whole list.
    let mut request = admin.request().edits(bypass.field(), adds);
    for each in BYPASSES {
        let is_listed = entries.iter().any(|entry| entry == each.entry);
        request = request.sets(is_restated(each.field().fact.name()), is_listed);
    }

    // The model records an edit only if the endpoint reflects the former list, so that is checked here.
    verify(
        bypass.is_exempt(&cx.snapshot().view) != Some(adds),
        "the shared endpoint contradicts the bypass entries",
    )?;
    request.send(edit_app(&admin, LAB, json!({ "bypass": entries }))).await
}
