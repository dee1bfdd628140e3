//! Forward auth in the core: origins, their owners, and the limits of sign-ins and identity headers.

use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::{DeleteClient, EditClient};
use symbolon_core::apps::forward_auth::*;
use symbolon_core::config::{
    MAX_APP_ORIGINS, MAX_PENDING_COOKIE_BYTES, MAX_REMOTE_GROUPS_BYTES, MAX_RETURN_PATH_BYTES, SITE_CODE_TTL,
};
use symbolon_core::oauth::{Authorization, Authorize};
use symbolon_core::request::{Outcome, Refusal, WorkResults};
use symbolon_core::state::{
    AppOrigin, AppRule, Client, Group, Membership, SiteLookupError, SiteOrigin, normalized_origin,
};

use crate::common::cluster::Cluster;
use crate::oauth_fixture::flow::Flow;

const WIKI: &str = "https://wiki.example";

#[test]
fn typed_origins_are_normalized_or_refused() {
    for (typed, expected) in [
        (" HTTPS://Wiki.Example.org:443/ ", "https://wiki.example.org"),
        ("wiki.example.org.", "https://wiki.example.org"),
        ("wiki.example.org:8443", "https://wiki.example.org:8443"),
        ("http://nas:80", "http://nas"),
        ("http://nas:443", "http://nas:443"),
        ("https://BÜCHER.example", "https://xn--bcher-kva.example"),
        ("https://bu\u{308}cher.example", "https://xn--bcher-kva.example"),
        ("*.Home.example/", "https://*.home.example"),
        ("http://*.localhost:8080", "http://*.localhost:8080"),
        ("https://[2001:DB8:0::1]:443", "https://[2001:db8::1]"),
        ("https://192.0.2.1", "https://192.0.2.1"),
    ] {
        assert_eq!(normalized_origin(typed).as_deref(), Ok(expected), "{typed}");
    }
    let long = format!("https://{}.example", "a".repeat(64));
    let shapes = ["", "ftp://a.example", "a.example/app", "a.example?a", "eva@a.example", "a.example:0", &long];
    let hosts = ["a.example:65536", "a..example", "a b.example", "https://127.1", "https://a.example\\b"];
    let wildcards = ["*", "*.org", "a.*.example", "*a.example", "*.*.example", "*.192.0.2.1", "*.[::1]"];
    for typed in shapes.into_iter().chain(hosts).chain(wildcards) {
        assert!(normalized_origin(typed).is_err(), "{typed}");
    }
}

fn add_app(cluster: &mut Cluster, index: usize, id: &str, origins: &[&str]) -> Result<(), Refusal> {
    cluster.add_app(index, id, json!({ "protect": true, "origins": origins }))
}

fn edit(cluster: &mut Cluster, index: usize, id: &str, profile: serde_json::Value) {
    cluster.ask(index, EditClient { id: id.into(), profile }).expect("a valid edit");
}

fn owner(cluster: &Cluster, origin: &str) -> Result<String, SiteLookupError> {
    cluster.nodes[0].view.app_at_site(&SiteOrigin::parse(origin).expect("an origin")).map(str::to_owned)
}

#[test]
fn most_specific_app_owns_a_site_and_taken_origins_are_refused() {
    let mut cluster = Cluster::with_nodes(1);
    let issuer = cluster.nodes[0].view.config.issuer.clone();
    for (id, origin) in [("all", "*.home.example"), ("lab", "*.lab.home.example"), ("nas", "nas.lab.home.example")] {
        add_app(&mut cluster, 0, id, &[origin, &origin.to_uppercase()]).expect("a free origin");
    }
    for (origin, expected) in [
        ("https://a.b.home.example", None),
        ("https://lab.home.example", Some("all")),
        ("https://tv.lab.home.example", Some("lab")),
        ("https://NAS.lab.home.example:443", Some("nas")),
        ("https://home.example", None),
        ("https://myhome.example", None),
        ("http://a.home.example", None),
        ("https://a.home.example:8443", None),
    ] {
        assert_eq!(owner(&cluster, origin).ok().as_deref(), expected, "{origin}");
    }
    let many: Vec<String> = (0..=MAX_APP_ORIGINS).map(|number| format!("host{number}.example")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    for origins in [&["NAS.lab.home.example:443"][..], &["*.home.example"], &[issuer.as_str()], &[], &many] {
        let refusal = add_app(&mut cluster, 0, "other", origins);
        assert!(matches!(refusal, Err(Refusal::Invalid(invalid)) if invalid.field == "origins"), "{origins:?}");
    }
    add_app(&mut cluster, 0, "other", &many[1..]).expect("within the limit");

    edit(&mut cluster, 0, "nas", json!({ "origins": ["nas.example"] }));
    assert_eq!(owner(&cluster, "https://nas.lab.home.example").as_deref(), Ok("lab"));
    for id in ["all", "lab", "nas", "other"] {
        cluster.ask(0, DeleteClient { id: id.into() }).expect("it exists");
    }
    assert!(!cluster.nodes[0].view.has_forward_auth_apps());
}

#[test]
fn origin_that_was_registered_twice_concurrently_is_served_by_no_app_until_one_releases_it() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    add_app(&mut cluster, 0, "all", &["*.home.example"]).expect("a free origin");
    cluster.set_partitioned(0, 1, true);
    for (index, id) in [(0, "one"), (1, "two")] {
        add_app(&mut cluster, index, id, &["wiki.home.example"]).expect("it is free on this side");
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(20_000);
    assert_eq!(owner(&cluster, "https://wiki.home.example"), Err(SiteLookupError::Contested));
    edit(&mut cluster, 0, "one", json!({ "client_name": "still editable" }));
    edit(&mut cluster, 0, "one", json!({ "origins": ["one.home.example"] }));
    assert_eq!(owner(&cluster, "https://wiki.home.example").as_deref(), Ok("two"));
}

/// Eva's browser on the wiki, with its cookies.
struct Site {
    flow: Flow,
    cookies: Vec<SiteCookie>,
}

impl Site {
    fn new() -> Site {
        let mut flow = Flow::new();
        let app =
            Client { name: "Wiki".into(), protect: Some(true), origins: vec![WIKI.into()], ..Client::default() };
        flow.world.put("wiki", &app);
        flow.world.put(&AppOrigin::id(WIKI, "wiki"), &AppOrigin {});
        Site { flow, cookies: Vec::new() }
    }

    fn cookie_header(&self) -> String {
        self.cookies.iter().map(|cookie| format!("{}={}", cookie.name, cookie.value)).collect::<Vec<_>>().join("; ")
    }

    fn headers(&self, path: &str) -> Headers {
        let forwarded = [("proto", "https"), ("host", "wiki.example"), ("method", "GET"), ("uri", path)];
        let forwarded = forwarded.map(|(name, value)| (format!("x-forwarded-{name}"), value.to_owned()));
        let own = [("cookie".to_owned(), self.cookie_header()), ("accept".to_owned(), "text/html".to_owned())];
        forwarded.into_iter().chain(own).collect()
    }

    fn check(&self, path: &str) -> ProxyVerdict {
        self.flow.world.answer(&ForwardAuthCheck { app: "wiki".into(), headers: self.headers(path) })
    }

    fn store(&mut self, cookie: SiteCookie) {
        self.cookies.retain(|other| other.name != cookie.name);
        self.cookies.extend(Some(cookie).filter(|cookie| cookie.max_age_s != Some(0)));
    }

    /// Opens a page, and returns the query of its callback.
    fn begin_sign_in(&mut self, path: &str) -> String {
        let ProxyVerdict::SignIn(cookie, location) = self.check(path) else { panic!("no redirect for {path}") };
        self.store(cookie);
        self.authorize(&location)
    }

    /// Follows a redirect to the issuer, and returns the query of the callback.
    fn authorize(&self, location: &str) -> String {
        let query = |url: &str| url.split_once('?').expect("a query").1.to_owned();
        let answer = self.flow.world.answer(&Authorize::new(&query(location), Some(self.flow.cookie.clone().into())));
        let Authorization::Back(callback) = answer else { panic!("{answer:?}") };
        query(&callback)
    }

    /// Returns the URL at which the browser continues; `None` if the sign-in fails.
    fn finish_sign_in(&mut self, query: &str) -> Option<String> {
        let answer = self.flow.world.answer(&Callback { query: query.to_owned().into(), headers: self.headers("/") });
        let Ok(CallbackResult::Continue { location, cookies, .. }) = answer else { return None };
        cookies.into_iter().for_each(|cookie| self.store(cookie));
        Some(location)
    }
}

#[test]
fn browser_returns_to_its_page_and_never_leaves_the_site() {
    let longest = format!("/page?{}", "a".repeat(MAX_RETURN_PATH_BYTES - 6));
    let mut site = Site::new();
    for (requested, expected) in [
        ("/a/b?c=%2F;d,\"e\"", "/a/b?c=%2F;d,\"e\""),
        ("/bü cher\r\n", "/b%C3%BC%20cher%0D%0A"),
        ("//evil.example/", "//evil.example/"),
        ("@evil.example", "/"),
        ("https://evil.example/", "/"),
        ("/.symbolon/logout", "/"),
        (&longest, &longest),
    ] {
        site.cookies.clear();
        let query = site.begin_sign_in(requested);
        assert_eq!(site.finish_sign_in(&query), Some(format!("{WIKI}{expected}")), "{requested:?}");
        assert_eq!((site.check("/").result(), site.cookies.len()), (CheckResult::Session, 1));
    }
}

#[test]
fn address_that_cannot_be_kept_leads_to_an_explanation_and_never_to_part_of_it() {
    let mut site = Site::new();
    let explanation = format!("{}/ui/sign-in/reopen?site=https%3A%2F%2F", site.flow.world.view.config.issuer);
    let too_long = "a".repeat(MAX_RETURN_PATH_BYTES);
    for requested in [format!("/page?{too_long}"), format!("/{too_long}"), format!("/{}", "ü".repeat(500))] {
        site.cookies.clear();
        let query = site.begin_sign_in(&requested);
        assert!(site.finish_sign_in(&query).expect("a sign-in").starts_with(&explanation), "{requested}");
        assert_eq!(site.check(&requested).result(), CheckResult::Session);
    }

    // Long addresses share one cookie, so the second tab replaces that of the first.
    site.cookies.clear();
    let [first, second] = ["a", "b"].map(|tab| format!("/{}", tab.repeat(600)));
    let queries = [&first, &second].map(|path| site.begin_sign_in(path));
    assert_eq!(site.finish_sign_in(&queries[1]), Some(format!("{WIKI}{second}")));
    assert!(site.finish_sign_in(&queries[0]).expect("a session").starts_with(&explanation));
}

#[test]
fn tabs_sign_in_independently_and_their_cookies_are_bounded() {
    let mut site = Site::new();
    let tabs: Vec<String> = (0..100).map(|tab| site.begin_sign_in(&format!("/tab/{tab}"))).collect();
    let size: usize = site.cookies.iter().map(|cookie| cookie.name.len() + cookie.value.len()).sum();
    assert!((MAX_PENDING_COOKIE_BYTES - 100..MAX_PENDING_COOKIE_BYTES + 100).contains(&size), "{size}");
    assert_eq!(site.finish_sign_in(&tabs[98]), None, "its cookie was replaced");
    for tab in [99, 0, 20] {
        assert_eq!(site.finish_sign_in(&tabs[tab]), Some(format!("{WIKI}/tab/{tab}")));
    }
    assert_eq!(site.finish_sign_in(&tabs[98]), Some(format!("{WIKI}/tab/98")), "the browser is signed in by now");
}

#[test]
fn sign_in_without_its_cookie_restarts_once_and_keeps_a_short_path() {
    let callback = |site: &Site, query: &str| {
        site.flow.world.answer(&Callback { query: query.to_owned().into(), headers: site.headers("/") })
    };
    let longest = format!("/page?{}", "a".repeat(506));
    let too_long = format!("{longest}a");

    let explanation = "https://id.example/ui/sign-in/reopen?site=https%3A%2F%2Fwiki.example".to_owned();
    for (requested, expected) in [(&longest, format!("{WIKI}{longest}")), (&too_long, explanation)] {
        let mut site = Site::new();
        let first = site.begin_sign_in(requested);
        site.cookies.clear();
        let Ok(CallbackResult::Restart { location, cookie }) = callback(&site, &first) else { panic!("no restart") };

        let second = site.authorize(&location);
        assert!(matches!(callback(&site, &second), Ok(CallbackResult::Failed(_))), "blocked cookies cause a loop");
        site.store(cookie);
        assert_eq!(site.finish_sign_in(&first), None, "the new cookie redeems the old code");
        assert_eq!(site.finish_sign_in(&second), Some(expected));

        // The page is `@evil.example`.
        let forged = "client_id=wiki&page=QGV2aWwuZXhhbXBsZQ&state=a&code=a";
        assert_eq!(site.finish_sign_in(forged), Some(format!("{WIKI}/")));
    }
}

#[test]
fn code_expires_and_is_not_a_cookie() {
    for (age, is_valid) in [(SITE_CODE_TTL - Duration::from_secs(1), true), (SITE_CODE_TTL, false)] {
        let mut site = Site::new();
        let query = site.begin_sign_in("/");
        let value = query.split_once("code=").expect("a code").1.to_owned();
        site.store(SiteCookie { name: "__Host-symbolon_site".into(), value, max_age_s: None, is_secure: true });
        assert_eq!(site.check("/").result(), CheckResult::SignIn);
        site.flow.world.now = site.flow.world.now.after(age);
        assert_eq!(site.finish_sign_in(&query).is_some(), is_valid);
    }
}

#[test]
fn code_is_rejected_with_the_state_of_another_sign_in() {
    let mut site = Site::new();
    let stolen = site.begin_sign_in("/stolen");
    site.cookies.clear();
    let own = site.begin_sign_in("/own");

    let code = |query: &str| query.split_once("code=").expect("a code").1.to_owned();
    assert_eq!(site.finish_sign_in(&own.replace(&code(&own), &code(&stolen))), None);
    assert_eq!(site.finish_sign_in(&own), Some(format!("{WIKI}/own")));
}

#[test]
fn cached_cookie_expires_with_its_session_and_opens_no_other_site() {
    let mut site = Site::new();
    site.flow.world.put(&AppOrigin::id("https://other.example", "wiki"), &AppOrigin {});
    let origins = vec![WIKI.into(), "https://other.example".into()];
    site.flow.world.put("wiki", &Client { name: "Wiki".into(), protect: Some(true), origins, ..Client::default() });
    let query = site.begin_sign_in("/");
    site.finish_sign_in(&query).expect("a sign-in");
    let (admissions, known, headers) = (ValidCookieCache::default(), WorkResults::default(), site.headers("/"));
    let year = Duration::from_secs(366 * 86_400);
    for (host, wait, expected) in [
        ("wiki.example", Duration::ZERO, CheckResult::Session),
        ("wiki.example", Duration::ZERO, CheckResult::Session),
        ("other.example", Duration::ZERO, CheckResult::SignIn),
        ("wiki.example", year, CheckResult::SignIn),
    ] {
        let world = &mut site.flow.world;
        world.now = world.now.after(wait);
        let on = world.context(&known);
        let sent =
            headers.iter().map(|(name, own)| (name, if name.ends_with("-host") { host.as_bytes() } else { own }));
        let Outcome::Done { answer, .. } = check(&on, &admissions, "wiki", sent) else { panic!("{host}") };
        assert_eq!(answer.result(), expected, "{host}");
    }
}

#[test]
fn groups_header_is_bounded_and_keeps_the_groups_of_the_rule() {
    let mut site = Site::new();
    let many = (0..MAX_REMOTE_GROUPS_BYTES / 100 + 1).map(|number| format!("{number:0100}"));
    for group in many.chain(["0,admins".to_owned(), "z".repeat(100)]) {
        site.flow.world.put(&group, &Group::default());
        site.flow.world.put(&Membership::id("eva", &group), &Membership::default());
    }
    site.flow.world.put("wiki", &AppRule { groups: Some(["z".repeat(100)].into()), ..AppRule::default() });
    let query = site.begin_sign_in("/");
    site.finish_sign_in(&query).expect("she is in the group");
    let ProxyVerdict::Session(user) = site.check("/") else { panic!("she is signed in") };
    assert!(
        user.lacks_groups && (MAX_REMOTE_GROUPS_BYTES - 101..=MAX_REMOTE_GROUPS_BYTES).contains(&user.groups.len())
    );
    assert!(user.groups.starts_with('z') && !user.groups.contains("admins"), "{}", user.groups);
    assert_eq!(user.email, "", "her address is not verified");
}

#[test]
fn stale_node_admits_no_request() {
    let mut site = Site::new();
    let query = site.begin_sign_in("/");
    site.finish_sign_in(&query).expect("a valid code");
    site.flow.world.view.is_caught_up = false;
    assert_eq!(site.check("/").result(), CheckResult::Unavailable);
}
