//! The built-in style sheet and scripts: their versioned URLs, and that the style sheet has no unused classes.

use std::collections::BTreeSet;
use std::path::Path;

use crate::common::TestNode;
use crate::common::browser::html;

#[tokio::test]
async fn assets_are_cached_only_under_the_url_of_their_own_version() {
    let world = TestNode::start_plain().await;
    let page = html(&world.get("/ui/sign-in?to=/ui/account").await.expect(200));
    let urls = Vec::from_iter(page.split('"').filter(|value| value.starts_with("/ui/assets/")));
    assert!(urls.len() >= 3, "{page}");
    for url in urls {
        let (path, _) = url.split_once("?v=").expect("a version");
        let current = world.get(url).await.expect(200);
        assert!(current.header("cache-control").contains("immutable"), "{url}");
        for other in [path.to_owned(), format!("{path}?v=0123456789abcdef")] {
            let response = world.get(&other).await.expect(200);
            assert!(response.header("cache-control") == "no-cache" && response.body == current.body, "{other}");
        }
    }
}

/// The concatenated files with these extensions below a directory.
fn read_sources(dir: &Path, extensions: &[&str]) -> String {
    let paths = std::fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry").path());
    let read = |path: &Path| match path.extension().and_then(|extension| extension.to_str()) {
        Some(extension) if extensions.contains(&extension) => std::fs::read_to_string(path).expect("text"),
        _ if path.is_dir() => read_sources(path, extensions),
        _ => String::new(),
    };
    paths.map(|path| read(&path)).collect()
}

/// This finds only names that occur nowhere, because Rust code and scripts also assemble classes.
#[test]
fn every_css_class_is_named_in_a_template_script_or_rust_file() {
    let node = Path::new(env!("CARGO_MANIFEST_DIR"));
    let css = read_sources(&node.join("web"), &["css"]);
    let folders = ["web", "console/src", "http/src", "server/src/http"];
    let sources = folders.map(|folder| read_sources(&node.join(folder), &["html", "js", "rs"])).concat();

    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '-';
    let words: BTreeSet<&str> = sources.split(is_separator).collect();
    let classes = css.split('.').skip(1).filter_map(|rest| rest.split(is_separator).next());
    let unused = BTreeSet::from_iter(classes.filter(|it| it.starts_with(char::is_alphabetic) && !words.contains(it)));
    assert!(unused.is_empty(), "{unused:?}");
}
