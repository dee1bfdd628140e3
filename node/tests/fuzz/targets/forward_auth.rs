//! Fuzz targets for forward auth: the requests that a proxy forwards, and the origins that administrators enter.

use std::sync::LazyLock;

use hyper::header::HeaderValue;
use symbolon_core::apps::forward_auth::{
    Callback, CallbackResult, CheckEndpoint, EndpointKind, ForwardAuthCheck, Headers, ProxyCheck, ProxyDecision,
    ProxyVerdict, SignOutAtSite,
};
use symbolon_core::oauth::{Authorization, Authorize};
use symbolon_core::state::{AppOrigin, Client, SiteOrigin, normalized_origin};

use super::provider::immediate_response;
use super::provider::oauth_fixture::ISSUER;
use super::provider::oauth_fixture::flow::Flow;

const WILDCARD: &str = "https://*.home.example";
const PAGE: &str = "x-forwarded-proto:https\nx-forwarded-host:wiki.home.example\nx-forwarded-method:GET\n\
                    x-forwarded-uri:/a?b=c\naccept:text/html";

/// A protected app, and one completed sign-in to it. They are created together, because the corpus contains the
/// sign-in's cookie, which depends on the random numbers that the world has used before.
static SITE: LazyLock<(Flow, [String; 3])> = LazyLock::new(|| {
    let mut flow = Flow::new();
    let app = Client {
        name: "Home".into(),
        protect: Some(true),
        origins: vec![WILDCARD.into()],
        public_paths: vec!["/share/".into()],
        ..Client::default()
    };
    flow.world.put("home", &app);
    flow.world.put(&AppOrigin::id(WILDCARD, "home"), &AppOrigin {});
    let signed_in = sign_in(&flow);
    (flow, signed_in)
});

/// The callback's query, the cookie of that sign-in, and the resulting cookie of the site.
fn sign_in(flow: &Flow) -> [String; 3] {
    let verdict = immediate_response(
        flow.world.decide(&ForwardAuthCheck { app: "home".into(), headers: headers(PAGE.as_bytes()) }),
    );
    let Some(ProxyVerdict::SignIn(pending, location)) = verdict else { panic!("{verdict:?}") };
    let query = |url: &str| url.split_once('?').expect("a query").1.to_owned();
    let back =
        immediate_response(flow.world.decide(&Authorize::new(&query(&location), Some(flow.cookie.clone().into()))));
    let Some(Authorization::Back(back)) = back else { panic!("{back:?}") };
    let pending = format!("{}={}", pending.name, pending.value);
    let headers = headers(format!("{PAGE}\ncookie:{pending}").as_bytes());
    let done = immediate_response(flow.world.decide(&Callback { query: query(&back).into(), headers }));
    let Some(Ok(CallbackResult::Continue { cookies, .. })) = done else { panic!("{done:?}") };
    [query(&back), pending, format!("{}={}", cookies[0].name, cookies[0].value)]
}

/// One header in each line.
fn headers(lines: &[u8]) -> Headers {
    let pairs = lines.split(|byte| *byte == b'\n').filter_map(|line| {
        let at = line.iter().position(|byte| *byte == b':')?;
        Some((str::from_utf8(&line[..at]).ok()?, &line[at + 1..]))
    });
    pairs.collect()
}

/// The first line is the URL of a check, or else the query of a callback. Only the genuine cookie or a public path
/// admits a request, and a browser is redirected only to the issuer or the site.
pub fn fuzz_request(data: &[u8]) -> bool {
    let (flow, _) = &*SITE;
    let (first, lines) = data.split_at(data.iter().position(|byte| *byte == b'\n').unwrap_or(data.len()));
    let first = String::from_utf8_lossy(first);
    drop(flow.world.decide(&SignOutAtSite { headers: headers(lines) }));
    let Some(endpoint) = CheckEndpoint::parse(&first) else {
        let done = immediate_response(
            flow.world.decide(&Callback { query: first.to_string().into(), headers: headers(lines) }),
        );
        let Some(Ok(CallbackResult::Continue { location, .. })) = done else { return false };
        assert!(location.starts_with("https://wiki.home.example/") && HeaderValue::try_from(&location).is_ok());
        return true;
    };
    fuzz_check(&endpoint, lines)
}

fn fuzz_check(endpoint: &CheckEndpoint<'_>, lines: &[u8]) -> bool {
    let (flow, [_, _, genuine_cookie]) = &*SITE;
    let sent = headers(lines);
    let question = ProxyCheck {
        app: endpoint.app.as_deref().map(str::to_owned),
        scope: endpoint.kind.scope(),
        address: None,
        headers: endpoint.forwarded("GET", sent.iter()).collect(),
    };
    let Some(checked) = immediate_response(flow.world.decide(&question)) else { return false };

    // A decision must follow from what this kind of proxy sets, and not from headers that its client controls.
    let header = |wanted: &str| {
        let values = sent.iter().filter(|(name, _)| *name == wanted);
        values.map(|(_, value)| String::from_utf8_lossy(value)).collect::<String>()
    };
    let (authority, target) = match endpoint.kind {
        EndpointKind::Envoy => (header("host"), endpoint.appended.to_owned()),
        EndpointKind::Ingress => (
            endpoint.ingress_host().unwrap_or_default().to_owned(),
            format!("/{}", header("x-original-url").splitn(4, '/').nth(3).unwrap_or_default()),
        ),
        _ => (header("x-forwarded-host"), header("x-forwarded-uri")),
    };
    let host = authority.split(':').next().unwrap_or_default().to_ascii_lowercase();
    let path = target.split('?').next().unwrap_or_default();
    assert!(checked.app.is_none() || host.ends_with(".home.example"));

    match checked.decision {
        ProxyDecision::Exempt(_) => assert!(path.starts_with("/share/") && !path.contains("..")),
        ProxyDecision::SitePath(_) => assert!(path.starts_with("/.symbolon/")),
        ProxyDecision::Verdict(ProxyVerdict::Session(user)) => {
            assert!(user.user == "eva" && host == "wiki.home.example" && header("cookie").contains(genuine_cookie));
        }
        ProxyDecision::Verdict(ProxyVerdict::SignIn(cookie, location)) => {
            assert!(location.starts_with(&format!("{ISSUER}/authorize?")));
            assert!(cookie.name.len() + cookie.value.len() + location.len() < 3800);
            assert!(cookie.value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)));
        }
        ProxyDecision::Verdict(ProxyVerdict::AppPassword(..)) => panic!("no app password exists"),
        ProxyDecision::Verdict(_) => return false,
    }
    true
}

pub fn request_seeds() -> Vec<Vec<u8>> {
    let (_, [query, pending, cookie]) = &*SITE;
    let examples = [
        format!("/forward-auth/home/check\n{PAGE}"),
        format!("/forward-auth/home/status/a\n{PAGE}\ncookie:a=b; {cookie}\nauthorization:Basic ZXZhOnN5bWI="),
        format!("/forward-auth-shared/relay?check=a\n{PAGE}\ncookie:{cookie}"),
        format!("/forward-auth-shared/subrequest-https\n{PAGE}"),
        format!("/forward-auth-shared/envoy/share/a?b\n{PAGE}\nhost:blog.home.example:443"),
        format!("/forward-auth/home/envoy-https/.symbolon/logout\nhost:wiki.home.example\ncookie:{cookie}"),
        format!("{query}\n{PAGE}\ncookie:{pending}\nsec-fetch-site:same-origin"),
    ];
    examples.map(String::into_bytes).into()
}

/// A normalized origin is its own normal form, and is what a browser's request parses to.
pub fn fuzz_origin(data: &[u8]) -> bool {
    let Some(Ok(origin)) = str::from_utf8(data).ok().map(normalized_origin) else { return false };
    assert_eq!(normalized_origin(&origin).as_ref(), Ok(&origin));
    let exact = origin.replacen("*.", "", 1);
    assert_eq!(SiteOrigin::parse(&exact).map(|site| site.to_string()), Some(exact));
    true
}

pub fn origin_seeds() -> Vec<Vec<u8>> {
    let examples = ["HTTPS://Wiki.example:443/", "*.bücher.example", "http://[2001:db8:0::1]:8080", "192.0.2.1"];
    examples.map(|origin| origin.as_bytes().to_vec()).into()
}
