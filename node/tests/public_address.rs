//! The public address in the console: where each node configures it, and commands that change it.

use std::process::Command;

use crate::common::browser::{ISSUER, html};
use crate::common::wait::wait_for;
use crate::common::{TestNode, free_address, init_node_dir, path_in, settings, symbolon};

/// The text of an element with commands, as a browser copies it.
fn commands(page: &str) -> String {
    let (_, rest) = page.split_once("-text\">").expect("commands");
    let text = rest.split("</code>").next().expect("they end");
    let pairs = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")];
    pairs.iter().fold(text.to_owned(), |text, (code, char)| text.replace(code, char))
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires GNU sed")]
async fn the_commands_change_the_file_of_a_node() {
    for line in ["issuer = \"https://id.example\"\n", ""] {
        let dir = init_node_dir();
        let config = path_in(dir.path(), "node/symbolon.toml");
        let text = std::fs::read_to_string(&config).expect("init wrote it");
        std::fs::write(&config, text.replace("[cluster]\n", &format!("[cluster]\n{line}"))).expect("our directory");
        let address = ("SYMBOLON_HTTP__ADDRESS", ISSUER);
        let world = TestNode::start_in(dir, &[("SYMBOLON_HTTP__PLAIN", "true"), address]).await;
        let mut alice = world.browser_for("alice").await;
        let page = html(&alice.get("/ui/advanced").await.expect(200));
        assert!(page.contains("Issuer URL") && page.contains("<code>https://id.example</code>"), "{page}");
        let page = html(&alice.get("/ui/advanced/address").await.expect(200));
        assert!(page.contains(&config) && !page.contains("<pre"), "{page}");

        let page = html(&alice.get("/ui/advanced/address?new=login.example.org").await.expect(200));
        let commands = commands(&page);
        let (edit, check) = commands.split_once('\n').expect("two lines");
        assert!(Command::new("sh").args(["-c", edit]).status().expect("a shell").success(), "{edit}");
        assert_eq!(settings(world.dir.path(), &[]).issuer, "https://login.example.org", "after {edit}");
        let check: Vec<&str> = check.split(' ').skip(1).collect();
        assert!(symbolon(&check).status.success(), "{check:?}");
    }
}

#[tokio::test]
async fn each_node_reports_where_its_address_is_configured() {
    let world = |issuer: &'static str| async move {
        let listen = free_address().to_string();
        let settings =
            [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__LISTEN", &*listen), ("SYMBOLON_ISSUER", issuer)];
        let world = TestNode::start_in(init_node_dir(), &settings).await;
        world.login("alice", "alice123").await.expect(200);
        world
    };
    let (one, other) = (world(ISSUER).await, world("https://former.example").await);
    one.pin_peer(&other).await;
    other.pin_peer(&one).await;
    let mut alice = one.browser_for("alice").await;
    let page = wait_for("the page shows the former issuer", async || {
        let page = html(&alice.get("/ui/advanced/address?new=https://login.example.org/a").await.expect(200));
        page.contains("https://former.example").then_some(page)
    })
    .await;
    assert!(page.contains("The nodes have different issuer URLs"), "{page}");
    assert_eq!(page.matches("Environment variable SYMBOLON_ISSUER").count(), 2, "{page}");
    assert_eq!(commands(&page), "SYMBOLON_ISSUER=https://login.example.org/a");
    for wrong in ["ftp://x", "https://a.example/'%3Brm", "https://%24(x)"] {
        let page = html(&alice.get(&format!("/ui/advanced/address?new={wrong}")).await.expect(200));
        assert!(page.contains("aria-invalid") && !page.contains("<pre"), "{wrong}: {page}");
    }
}

#[tokio::test]
async fn node_with_a_public_address_offers_the_steps_for_other_machines() {
    let settings = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__ADDRESS", ISSUER)];
    let world = TestNode::start_in(init_node_dir(), &settings).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.post("/ui/nodes/invite", &[]).await.expect(200));
    for way in ["sudo systemctl restart symbolon<", "docker compose up -d<", ":8443 --join ", ":8444 --join "] {
        assert!(page.contains(way), "{way}: {page}");
    }
    assert!(!page.contains("127.0.0.1:8444") && !page.contains("id=\"only-here\""), "{page}");
    let page = html(&alice.get("/ui/nodes/failover").await.expect(200));
    assert!(page.contains("--as keepalived") && page.contains("check failover<"), "{page}");
    assert!(page.contains("id=\"records\"") && !page.contains("id=\"local-issuer\""), "{page}");
}
