//! Dates and times in the audit log, its export and mail follow the user's time zone across daylight saving time.

use serde_json::{Value, json};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;

use crate::common::browser::{Browser, html};
use crate::common::smtp::{PLAIN, Smtp};
use crate::common::wait::wait_until;
use crate::common::{TestNode, init_node_dir};

/// Audit entries around the clock changes of 2025 in Europe, in Unix seconds.
const ENTRY_TIMES_S: [u64; 8] = [
    1_743_289_199, // 2025-03-29 22:59:59 UTC
    1_743_289_200, // 2025-03-29 23:00:00 UTC
    1_743_371_999, // 2025-03-30 21:59:59 UTC
    1_743_372_000, // 2025-03-30 22:00:00 UTC
    1_761_438_600, // 2025-10-26 00:30:00 UTC
    1_761_442_200, // 2025-10-26 01:30:00 UTC
    1_761_519_599, // 2025-10-26 22:59:59 UTC
    1_761_519_600, // 2025-10-26 23:00:00 UTC
];

/// Sets the cookies as the pages' script does. An empty value removes its cookie.
fn report_zone(browser: &mut Browser<'_>, name: &str, offset: &str) {
    for (cookie, value) in [("symbolon_time_zone", name), ("symbolon_zone", offset)] {
        match value {
            "" => browser.cookies.remove(cookie),
            value => browser.cookies.insert(cookie.to_owned(), value.to_owned()),
        };
    }
}

/// The contents of the time cells on a page, oldest first.
fn time_cells(page: &str) -> Vec<String> {
    let cells = page.rsplit("<td class=\"time\">").take(page.matches("<td class=\"time\">").count());
    let cells = cells.filter_map(|rest| rest.split("</td>").next());
    cells.map(|cell| cell.replace("<small>", " ").replace("</small>", "")).collect()
}

/// Starts a node whose audit log contains [`ENTRY_TIMES_S`].
async fn start_node_with_entries() -> TestNode {
    let world = TestNode::start_proxied(&[]).await;
    let entry = AuditEntry { actor: "user bob".into(), action: "use_link".into(), ..AuditEntry::default() };
    for at_s in ENTRY_TIMES_S {
        world.node.handle.write_audit_entry(&entry, Wall(at_s * 1000));
    }
    world
}

#[tokio::test]
async fn the_audit_log_and_its_exports_select_and_show_local_days() {
    let world = start_node_with_entries().await;
    let mut alice = world.browser_for("alice").await;
    wait_until("the entries are stored", async || {
        time_cells(&html(&alice.get("/ui/audit?who=bob").await)).len() >= ENTRY_TIMES_S.len()
    })
    .await;
    let cases: [(&str, &str, &str, &str, &[&str]); 8] = [
        // The name takes precedence over the offset, whichever season the browser is in.
        ("Europe/Berlin", "60", "Europe/Berlin", "2025-03-30", &["00:00:00", "23:59:59"]),
        ("Europe/Berlin", "120", "Europe/Berlin", "2025-10-26", &["02:30:00 UTC+2", "02:30:00 UTC+1", "23:59:59"]),
        ("Europe/Berlin", "", "Europe/Berlin", "2025-10-27", &["00:00:00"]),
        ("Asia/Kolkata", "330", "Asia/Kolkata", "2025-10-26", &["06:00:00", "07:00:00"]),
        ("Mars/Olympus_Mons", "330", "UTC+5:30", "2025-10-26", &["06:00:00", "07:00:00"]),
        ("", "60", "UTC+1", "2025-03-30", &["00:00:00", "22:59:59", "23:00:00"]),
        ("Mars/Olympus_Mons", "", "UTC", "2025-03-30", &["21:59:59", "22:00:00"]),
        ("", "", "UTC", "2025-03-29", &["22:59:59", "23:00:00"]),
    ];
    for (name, offset, zone, date, expected) in cases {
        report_zone(&mut alice, name, offset);
        let filter = format!("who=bob&since={date}&until={date}");
        let page = html(&alice.get(&format!("/ui/audit?{filter}")).await.expect(200));
        assert_eq!(time_cells(&page), expected, "{zone} {date}");
        assert!(page.contains(&format!("data-zone=\"{zone}\"")), "{zone}: {page}");
        assert_eq!(page.matches("<h2 id=\"day-").count(), 1, "{zone}: {page}");
        assert!(page.contains(&format!("<h2 id=\"day-{date}\"")), "{zone}: {page}");

        let csv = html(&alice.get(&format!("/ui/audit/export?{filter}")).await.expect(200));
        assert!(csv.lines().next().is_some_and(|head| head.contains(&format!("({zone})"))), "{csv}");
        let exported: Vec<&str> = csv.lines().skip(1).map(|row| &row[1..20]).collect();
        let local: Vec<String> = expected.iter().rev().map(|time| format!("{date} {}", &time[..8])).collect();
        assert_eq!(exported, local, "{zone}");
        let lines = html(&alice.get(&format!("/ui/audit/export?format=jsonl&{filter}")).await.expect(200));
        assert_eq!(lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).count(), local.len());
    }

    // The UTC column distinguishes the two entries at 02:30.
    report_zone(&mut alice, "Europe/Berlin", "");
    let csv = html(&alice.get("/ui/audit/export?who=bob&since=2025-10-26&until=2025-10-26").await.expect(200));
    let utc: Vec<&str> = csv.lines().filter_map(|row| row.split("\",\"").nth(8)).collect();
    assert_eq!(utc, ["time_utc", "2025-10-26T22:59:59Z", "2025-10-26T01:30:00Z", "2025-10-26T00:30:00Z"]);

    // The end date survives paging, and the link to today drops it.
    let first = html(&alice.get("/ui/audit?who=bob&until=2025-03-30&lines=2").await.expect(200));
    assert_eq!(time_cells(&first), ["00:00:00", "23:59:59"]);
    let link = |before: &str| {
        let (_, rest) = first.split_once(before).expect("a link");
        rest.split('"').next().expect("a closing quote").replace("&#38;", "&")
    };
    let (older, today) = (link("rel=\"next\" href=\""), link("</button><a class=\"btn\" href=\""));
    assert!(older.contains("until=2025-03-30") && !today.contains("until="), "{older} {today}");
    assert_eq!(time_cells(&html(&alice.get(&older).await.expect(200))), ["23:59:59"]);
}

#[tokio::test]
async fn an_invalid_date_is_reported_at_its_field() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let cases: [(&str, &[&str]); 6] = [
        ("since=2026-02-30", &["since"]),
        ("since=17.12.2026", &["since"]),
        ("until=2026-13-01", &["until"]),
        ("until=tomorrow", &["until"]),
        ("since=2026-03-02&until=2026-03-01", &["until"]),
        ("since=x&until=y", &["since", "until"]),
    ];
    for (dates, invalid) in cases {
        let page = html(&alice.get(&format!("/ui/audit?q=alice&{dates}")).await.expect(400));
        for field in ["since", "until"] {
            let marks = ["aria-describedby", "id"].map(|name| page.contains(&format!(" {name}=\"{field}-problem\"")));
            assert_eq!(marks, [invalid.contains(&field); 2], "{dates}, {field}: {page}");
        }
        assert!(page.contains("name=\"q\" value=\"alice\""), "the form keeps its other values: {page}");
        assert!(time_cells(&page).is_empty() && !page.contains("/ui/audit/export"), "{dates}: {page}");
        alice.get(&format!("/ui/audit/export?{dates}")).await.expect(400);
    }
    for dates in ["since=&until=", "since=0000-01-01&until=9999-12-31"] {
        assert!(
            !time_cells(&html(&alice.get(&format!("/ui/audit?{dates}")).await.expect(200))).is_empty(),
            "{dates}"
        );
    }
}

#[tokio::test]
async fn mail_uses_the_zone_of_the_profile_or_else_of_the_browser() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let url = server.url();
    let mail = [("SYMBOLON_MAIL__SERVER", &*url), ("SYMBOLON_MAIL__FROM", "login@example.org")];
    let world = TestNode::start_with_admin_in(dir, &mail).await;
    for (user, zoneinfo, browser_zone, expected) in [
        ("eva", Some("Asia/Kolkata"), "Europe/Berlin", "(Asia/Kolkata)"),
        ("ivo", Some("Mars/Olympus_Mons"), "Europe/Berlin", "(Europe/Berlin)"),
        ("tom", None, "", " UTC"),
    ] {
        let mut body = json!({ "username": user, "email": format!("{user}@example.org"), "email_verified": true });
        body["password"] = json!("plum tractor 58 violin");
        if let Some(zoneinfo) = zoneinfo {
            body["zoneinfo"] = json!(zoneinfo);
        }
        world.json("POST", "/api/admin/users", Some(body)).await.expect(201);
        let mut browser = Browser::new(&world);
        report_zone(&mut browser, browser_zone, "");
        browser.post("/ui/forgot-password", &[("request", "to=/ui/account"), ("username", user)]).await.expect(200);
        for part in server.next_mail().await.parts() {
            assert!(part.contains(expected), "{user}: {part}");
        }
    }
}
