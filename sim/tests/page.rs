//! Tests the layout of a run's HTML report in a real browser: each event's text is shown in full, and does not
//! overlap the message diagram. Without Chromium, the test is skipped.

use std::path::Path;
use std::process::Command;

use crate::common::skip::skip;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// A run with long texts and many messages, and one that failed.
const RUNS: [&str; 2] = ["7", "scenarios/tour/gone-too-early.toml"];
/// Desktop and phone viewport widths, in pixels.
const WIDTHS: [u32; 2] = [1400, 390];

/// A script that runs at the end of the page's own script, and leaves its verdict in the page's title.
const LAYOUT_CHECK: &str = r#"
const wrong = new Set(), seen = new Set();
for (let y = 0; y < layout.height; y += $("run").clientHeight) {
  $("run").scrollTop = y;
  renderIfScrolledAway();
  const lanes = $("lanes").getBoundingClientRect().left;
  let bottom = -Infinity;
  for (const row of $("rows").children) {
    const text = row.lastChild, box = text.getBoundingClientRect();
    const isWhole = text.textContent === view.run.describe(view.run.events[row.dataset.event]) && text.scrollWidth <= Math.ceil(box.width);
    if (!isWhole || box.right > lanes || box.top < bottom) wrong.add(text.textContent);
    seen.add(row.dataset.event);
    bottom = box.bottom;
  }
}
const missing = layout.stops.filter((at) => view.run.rowKind(view.run.events[at])).length - seen.size;
document.title = wrong.size || missing ? `${missing} missing, wrong: ${[...wrong].join("; ")}` : `${seen.size} texts are fine`;
"#;

/// The title of a page once its script has run; nothing if there is no browser.
fn title_in_browser(page: &Path, width: u32) -> Option<String> {
    let mut browser = Command::new("chromium");
    browser.args([
        "--headless",
        "--no-sandbox",
        "--disable-gpu",
        "--disable-background-networking",
        "--disable-component-update",
        "--no-first-run",
        "--dump-dom",
        &format!("--window-size={width},900"),
    ]);
    let output = browser.arg(format!("file://{}", page.display())).output().ok()?;
    let page = String::from_utf8(output.stdout).expect("a page is text");
    let (_, title) = page.split_once("<title>").expect("the page has a title");
    title.split_once("</title>").map(|(title, _)| title.to_owned())
}

#[test]
fn texts_are_shown_in_full_and_beside_the_lanes() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("looked-at.html");
    for run in RUNS {
        let mut replay = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let replay = replay.current_dir(ROOT).args(["replay", run, "--html"]).arg(&file).output();
        replay.expect("the command runs");
        let page = std::fs::read_to_string(&file).expect("the page was written");
        let end = page.rfind("</script>").expect("the page has a script");
        std::fs::write(&file, format!("{}{LAYOUT_CHECK}{}", &page[..end], &page[end..])).expect("there is room");
        for width in WIDTHS {
            let Some(title) = title_in_browser(&file, width) else {
                return skip("requires Chromium; run `make deps`");
            };
            assert!(title.ends_with(" texts are fine"), "{run} at {width} pixels: {title}");
        }
    }
}
