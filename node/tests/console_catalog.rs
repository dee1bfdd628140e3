//! The app catalog shows which recipes were tested against the real app.

use symbolon_server::recipes::built_in_recipes;

use crate::common::browser::{Browser, ISSUER, html};
use crate::common::{TestNode, init_node_dir_with_rsa};

/// Whether the first test marker in this HTML says "tested", and the marker's content.
fn first_tested_badge(html: &str) -> (bool, &str) {
    let (_, rest) = html.split_once("data-tested=\"").expect("a marker");
    (rest.starts_with("true"), rest.lines().next().unwrap_or_default())
}

#[tokio::test]
async fn the_catalog_and_the_settings_page_distinguish_tested_recipes() {
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", ISSUER)];
    let world = TestNode::start_in(init_node_dir_with_rsa(), &options).await;
    let mut alice = Browser::new(&world);
    alice.password("alice").await;
    let catalog = html(&alice.get("/ui/apps/new").await.expect(200));
    assert!(
        catalog.find("id=\"protocols\"").expect("the protocols") < catalog.find("data-tested").expect("a recipe")
    );
    for (name, recipe) in built_in_recipes() {
        let (_, entry) = catalog.split_once(&format!("?recipe={name}\"")).expect("every recipe is listed");
        let (is_tested, label) = first_tested_badge(entry);
        assert_eq!(is_tested, !recipe.tried.is_empty(), "{name}");
        if let Some((version, date)) = recipe.tried.split_once(", ") {
            assert!(label.contains(version) && label.contains(&date[..4]), "{name}: {label}");
        }
    }

    // One tested and one untested recipe, whichever they currently are.
    for is_tested in [true, false] {
        let mut recipes = built_in_recipes().iter().filter(|(_, recipe)| recipe.tried.is_empty() != is_tested);
        let (name, recipe) = recipes.find(|(_, recipe)| recipe.ask.is_empty()).expect("such a recipe");
        let expected = recipe.tried.split_once(", ").map_or(&*recipe.guide[0], |(version, _)| version);
        let form = [("recipe", *name), ("name", *name), ("address", "https://app.example")];
        for page in [
            alice.get(&format!("/ui/apps/new?recipe={name}")).await,
            alice.post("/ui/apps/new", &form).await,
            alice.get(&format!("/ui/apps/{name}/settings")).await,
        ] {
            let page = html(&page.expect(200));
            let (shown, sentence) = first_tested_badge(&page);
            assert!(shown == is_tested && sentence.contains(expected), "{name}: {sentence}");
        }
    }
}

#[tokio::test]
async fn missing_ldap_listener_is_reported_once_above_the_settings() {
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", ISSUER)];
    let world = TestNode::start_in(init_node_dir_with_rsa(), &options).await;
    let mut alice = Browser::new(&world);
    alice.password("alice").await;
    let page = html(&alice.post("/ui/apps/new/protocol?kind=ldap", &[("name", "Mail")]).await.expect(200));
    let (above, below) = page.split_once("ldaps://NODE").expect("a placeholder");
    assert!(
        above.contains("ldap.listen") && !below.contains("ldap.listen") && !page.contains("is connected"),
        "{page}"
    );
}
