//! Tests the strip against runs whose answers are known, and that the README's strip is current.

use std::path::Path;

use tempfile::TempDir;

use super::{GONE_TOO_EARLY, ROOT, symbolon_sim};

const SETUP: &str = r#"
story = "A test."
nodes = 3
step = [
  { at = "2500ms", on = "n1", do = { create-client = "shop", auth = "client_secret_post" } },
  { at = "2700ms", on = "n1", do = { token = "ticket", client = "shop" } },
"#;

struct Replay {
    text: String,
    svg: String,
}

impl Replay {
    fn of_file(file: &str, mode: &str) -> Replay {
        let directory = TempDir::new().expect("a temporary directory");
        let picture = directory.path().join("strip.svg");
        let output = symbolon_sim(&["replay", file, "--world", mode, "--svg", &picture.display().to_string()]);

        let svg = std::fs::read_to_string(picture).unwrap_or_else(|_| panic!("no picture: {output:?}"));
        Replay { text: String::from_utf8(output.stdout).expect("the report is text"), svg }
    }

    fn of_steps(steps: &str, mode: &str) -> Replay {
        let directory = TempDir::new().expect("a temporary directory");
        let plan = directory.path().join("plan.toml");
        std::fs::write(&plan, format!("{SETUP}{steps}]")).expect("the plan is written");
        Replay::of_file(&plan.display().to_string(), mode)
    }

    fn assert_shows(&self, text: &str) {
        assert!(self.svg.contains(text), "{text:?} is not in {}\n{}", self.svg, self.text);
    }
}

/// The number that follows the first occurrence of `prefix`.
fn number_after(text: &str, prefix: &str) -> f64 {
    let number = text.split_once(prefix).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    number.unwrap_or_else(|| panic!("no number follows {prefix:?} in {text}"))
}

#[test]
fn readme_strip_is_the_output_of_its_command() {
    let readme = std::fs::read_to_string(Path::new(ROOT).join("README.md")).unwrap();
    let command = readme.split('`').find(|code| code.contains(" --svg ")).unwrap();
    let [_, "replay", scenario, "--svg", picture] = Vec::from_iter(command.split(' '))[..] else {
        panic!("unexpected command: {command}");
    };
    assert!(readme.contains(&format!("]({picture})")));

    let committed = std::fs::read_to_string(Path::new(ROOT).join(picture)).unwrap();
    assert!(Replay::of_file(scenario, "core").svg == committed, "{picture} is outdated; run `{command}`");
}

#[test]
fn revoked_token_is_accepted_until_the_heal_plus_the_convergence_time() {
    for (mode, heal_seconds) in [("core", 6), ("core", 15), ("turmoil", 6)] {
        let steps = format!(
            r#"{{ at = "3s", do = {{ partition = [["n1"], ["n2", "n3"]] }} }},
               {{ at = "4s", on = "n2", do = {{ revoke = "ticket" }} }},
               {{ at = "{heal_seconds}s", do = {{ heal = true }} }},"#
        );
        let replay = Replay::of_steps(&steps, mode);
        replay.assert_shows(&format!("3 s to {heal_seconds} s: partition n1 | n2 n3"));
        replay.assert_shows("token ticket was accepted on n1 but revoked on n2 and n3");

        let convergence = number_after(&replay.text, "convergence after the heal: ");
        replay.assert_shows(&format!("convergence after the heal: {convergence:.3} s"));
        let expected = f64::from(heal_seconds - 4) + convergence;
        for prefix in ["<title>For ", "(n1 | n2 n3) lasted "] {
            let shown = number_after(&replay.svg, prefix);
            assert!((shown - expected).abs() < 0.15, "{mode}: {prefix}{shown}, but expected {expected}");
        }
    }
}

#[test]
fn outages_during_a_difference_do_not_hide_its_duration() {
    let cases = [
        (r#"at = "9s", on = "n2", do = { kill = true, for = "1s" }"#, "on n1 but accepted on n3", "<title>For "),
        (r#"at = "4100ms", on = "n1", do = { kill = true }"#, "on n1 (down) but accepted on n2", "<title>For "),
        (r#"at = "4100ms", on = ["n2", "n3"], do = { pause = true }"#, "n2 and n3 (paused)", "<title>For "),
        (r#"at = "9s", on = ["n2", "n3"], do = { kill = true, for = "10ms" }"#, " in all", "it differed for "),
        (r#"at = "9s", on = "n1", do = { lose-disk = true, for = "15s" }"#, "until n1 returned with", "<title>For "),
    ];
    for (outage, text, prefix) in cases {
        let steps = format!(
            r#"{{ at = "3s", do = {{ partition = [["n1"], ["n2", "n3"]] }} }},
               {{ at = "4s", on = "n1", do = {{ revoke = "ticket" }} }},
               {{ {outage} }},
               {{ at = "24s", do = {{ heal = true }} }},"#
        );
        let replay = Replay::of_steps(&steps, "core");
        replay.assert_shows(text);
        let shown = number_after(&replay.svg, prefix);
        assert!((19.9..21.5).contains(&shown), "{outage}: {shown} s");
    }
}

#[test]
fn faults_have_their_durations_and_requests_their_outcomes() {
    let steps = r#"
        { at = "3s", on = "n3", do = { kill = true, for = "2s" } },
        { at = "3500ms", on = "n2", do = { slow-disk = "5ms", for = "1s" } },
        { at = "4s", on = "n3", do = { pause = true, for = "1s" } },
        { on = "n1", refused = true, do = { delete-user = "<img>&" } },
        { at = "90s", on = "n1", do = { introspect = "ticket" } },"#;
    let replay = Replay::of_steps(steps, "core");

    for text in ["3 s to 5 s: n3: kill", "n3 was down for 2.0 s", "3.5 s to 4.5 s: n2: ", "&lt;img&gt;&amp;"] {
        replay.assert_shows(text);
    }
    assert!(!replay.svg.contains("pause"), "pausing a stopped node has no effect");
    assert!(!replay.svg.contains("<img"));

    // The legend has one more of each sign that occurs.
    for (class, count) in [("rejected", 2), ("unknown", 0), ("break", 2)] {
        assert_eq!(replay.svg.matches(&format!("class='{class}'")).count(), count, "{class}");
    }
}

#[test]
fn failure_is_summarized_by_its_object() {
    let replay = Replay::of_file(GONE_TOO_EARLY, "core");
    replay.assert_shows("For 2.0 s, client shop was deleted on n1 and n2 but present on n3 and n4");
    replay.assert_shows("to the end of the run");
}
