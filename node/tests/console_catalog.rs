//! The app catalog has categories and a search, and shows which recipes were tested against the real app.

use symbolon_server::recipes::{built_in_recipes, protocols};

use crate::common::browser::{Browser, html};
use crate::common::{TestNode, init_node_dir_with_rsa};

/// Whether the first test marker in this HTML says "tested", and the marker's content.
fn first_tested_badge(html: &str) -> (bool, &str) {
    let (_, rest) = html.split_once("data-tested=\"").expect("a marker");
    (rest.starts_with("true"), rest.lines().next().unwrap_or_default())
}

/// The titles of the recipes that a catalog page lists.
async fn listed_titles(browser: &mut Browser<'_>, query: &str) -> Vec<String> {
    let page = html(&browser.get(&format!("/ui/apps/new?{query}")).await.expect(200));
    let entries = page.lines().filter(|line| line.contains("data-tested="));
    entries.filter_map(|line| Some(line.split_once("</a>")?.0.rsplit_once('>')?.1.to_owned())).collect()
}

#[tokio::test]
async fn each_recipe_is_in_one_category_and_the_search_covers_all_protocols() {
    let world = TestNode::start_proxied_in(init_node_dir_with_rsa(), &[]).await;
    let mut alice = world.browser_for("alice").await;
    let all = listed_titles(&mut alice, "category=all").await;
    assert_eq!(all.len(), built_in_recipes().len() + protocols::all_recipes().count());
    assert!(all.is_sorted_by_key(|title| title.to_lowercase()), "{all:?}");

    let first = html(&alice.get("/ui/apps/new").await.expect(200));
    let categories = first.split("?category=").skip(1).filter_map(|rest| rest.split('"').next());
    let mut categorized = Vec::new();
    for category in categories.filter(|name| !["popular", "all"].contains(name)) {
        categorized.extend(listed_titles(&mut alice, &format!("category={category}")).await);
    }
    categorized.sort_by_key(|title| title.to_lowercase());
    assert_eq!(categorized, all, "add each recipe to one category in catalog.rs");

    let popular = listed_titles(&mut alice, "").await;
    assert_eq!(popular.len(), 9, "{popular:?}");
    assert_eq!(listed_titles(&mut alice, "category=unknown").await, popular);
    for (query, expected) in [
        ("q=sonarr", &["Sonarr"][..]),
        ("q=Monitoring+forward+cron", &["Healthchecks"]),
        ("q=home-assistant", &["Home Assistant"]),
        ("q=sonarr&category=monitoring", &[]),
        ("q=onarr", &[]),
    ] {
        assert_eq!(listed_titles(&mut alice, query).await, expected, "{query}");
    }
}

#[tokio::test]
async fn the_catalog_and_the_settings_page_distinguish_tested_recipes() {
    let world = TestNode::start_proxied_in(init_node_dir_with_rsa(), &[]).await;
    let mut alice = world.browser_for("alice").await;
    let catalog = html(&alice.get("/ui/apps/new?category=all").await.expect(200));
    let openid = built_in_recipes().iter().map(|(name, recipe)| (format!("?recipe={name}"), recipe.tried.as_str()));
    let others = protocols::all_recipes().map(|(protocol, recipe)| {
        (format!("app={}", recipe.name), protocols::setup_for(protocol).expect("a setup").tested_with(recipe.name))
    });
    for (name, tried) in openid.chain(others) {
        let (_, entry) = catalog.split_once(&format!("{name}\"")).expect("every recipe is listed");
        let (is_tested, label) = first_tested_badge(entry);
        assert_eq!(is_tested, !tried.is_empty(), "{name}");
        let has_source = name.strip_prefix("?recipe=").is_some_and(|it| !built_in_recipes()[it].source.is_empty());
        assert_eq!(label.contains("source code"), has_source && !is_tested, "{name}: {label}");
        if let Some((version, date)) = tried.split_once(", ") {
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
    let world = TestNode::start_proxied_in(init_node_dir_with_rsa(), &[]).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.post("/ui/apps/new/protocol?kind=ldap", &[("name", "Mail")]).await.expect(200));
    let (above, below) = page.split_once("ldaps://NODE").expect("a placeholder");
    assert!(
        above.contains("ldap.listen") && !below.contains("ldap.listen") && !page.contains("is connected"),
        "{page}"
    );
}
