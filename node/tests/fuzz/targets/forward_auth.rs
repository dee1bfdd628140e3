//! Fuzz targets for forward auth: the requests that a proxy forwards, and the origins that administrators enter.

use std::sync::LazyLock;

use hyper::header::HeaderValue;
use symbolon_core::apps::forward_auth::{
    Callback, CallbackResult, CheckPath, ForwardAuthCheck, Headers, ProxyVerdict, SignOutAtSite,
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
    let app =
        Client { name: "Home".into(), protect: Some(true), origins: vec![WILDCARD.into()], ..Client::default() };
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

/// The first line is the path of a check, or else the query of a callback. Only the genuine cookie admits a request,
/// and a browser is redirected only to the issuer or the site.
pub fn fuzz_request(data: &[u8]) -> bool {
    let (flow, [_, _, genuine_cookie]) = &*SITE;
    let (first, lines) = data.split_at(data.iter().position(|byte| *byte == b'\n').unwrap_or(data.len()));
    let (first, text) = (String::from_utf8_lossy(first), String::from_utf8_lossy(lines));
    drop(flow.world.decide(&SignOutAtSite { headers: headers(lines) }));
    let Some(path) = CheckPath::parse(&first) else {
        let done = immediate_response(
            flow.world.decide(&Callback { query: first.to_string().into(), headers: headers(lines) }),
        );
        let Some(Ok(CallbackResult::Continue { location, .. })) = done else { return false };
        assert!(location.starts_with("https://wiki.home.example/") && HeaderValue::try_from(&location).is_ok());
        return true;
    };
    let forwarded = path.forwarded(headers(lines).iter()).collect();
    match immediate_response(flow.world.decide(&ForwardAuthCheck { app: path.app.into_owned(), headers: forwarded }))
    {
        Some(ProxyVerdict::Session(user)) => assert!(user.user == "eva" && text.contains(genuine_cookie)),
        Some(ProxyVerdict::SignIn(cookie, location)) => {
            assert!(location.starts_with(&format!("{ISSUER}/authorize?")));
            assert!(cookie.name.len() + cookie.value.len() + location.len() < 3800);
            assert!(cookie.value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)));
        }
        Some(ProxyVerdict::AppPassword(..)) => panic!("no app password exists"),
        _ => return false,
    }
    true
}

pub fn request_seeds() -> Vec<Vec<u8>> {
    let (_, [query, pending, cookie]) = &*SITE;
    let examples = [
        format!("/forward-auth/home/check\n{PAGE}"),
        format!("/forward-auth/home/status/a\n{PAGE}\ncookie:a=b; {cookie}\nauthorization:Basic ZXZhOnN5bWI="),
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
