//! Tests the worked example in `docs/internals/debugging.md`: each command runs, and prints the documented output.

use std::path::Path;
use std::process::Command;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/internals/debugging.md");
const HEADING: &str = "\n## Example: from failing seed to fix\n";
/// If this environment variable is set, the test rewrites the page instead of checking it.
const UPDATE_ENV_VAR: &str = "SYMBOLON_UPDATE_EXAMPLE";

/// The byte offsets at which the example's section of the page begins and ends.
fn section_range(page: &str) -> (usize, usize) {
    let begin = page.find(HEADING).expect("the example has a heading") + HEADING.len();
    let end = page[begin..].find("\n## ").expect("it is not the last section");
    (begin, begin + end)
}

/// The standard output and standard error of a command, without the commit of the build.
fn command_output(command: &str, dir: &Path) -> String {
    let bin = Path::new(env!("CARGO_BIN_EXE_symbolon-sim")).parent().expect("it lies in a directory");
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
    let script = format!("{{ {command}\n}} 2>&1");
    let output = Command::new("sh").args(["-c", &script]).current_dir(dir).env("PATH", path).output();
    let text = String::from_utf8(output.expect("there is a shell").stdout).expect("it prints text");
    let lines = text.lines().map(|line| line.split("  # commit ").next().unwrap_or(line).trim_end());
    lines.map(|line| format!("{line}\n")).collect()
}

/// Runs the commands of the section in order and in one directory, and returns the section with their output.
fn run(section: &str) -> String {
    let dir = tempfile::tempdir().expect("there is room");
    let mut transcript = String::new();
    let mut is_shown = false;
    for line in section.lines() {
        if line.starts_with("```") {
            is_shown = line == "```console";
        }
        match line.strip_prefix("$ ").filter(|_| is_shown) {
            Some(command) => transcript += &format!("{line}\n{}", command_output(command, dir.path())),
            None if is_shown && !line.starts_with("```") => {}
            None => transcript += &format!("{line}\n"),
        }
    }
    transcript
}

/// Times with milliseconds, as in `5.033 s`.
fn timestamps_in(text: &str) -> impl Iterator<Item = &str> {
    let is_time =
        |word: &&str| word.split_once('.').is_some_and(|(_, ms)| ms.len() == 3 && ms.parse::<u16>().is_ok());
    text.split_whitespace().filter(is_time)
}

#[test]
fn documented_example_matches_command_output() {
    let page = std::fs::read_to_string(PAGE).expect("the page is there");
    let (begin, end) = section_range(&page);
    let transcript = run(&page[begin..end]);
    if std::env::var_os(UPDATE_ENV_VAR).is_some() {
        let updated = format!("{}{}{}", &page[..begin], transcript.trim_end_matches('\n'), &page[end - 1..]);
        std::fs::write(PAGE, updated).expect("the page can be written");
        return;
    }
    let differing = page[begin..end].lines().zip(transcript.lines()).find(|(shown, printed)| shown != printed);
    if let Some((shown, printed)) = differing {
        panic!(
            "docs/internals/debugging.md shows\n    {shown}\nand it is\n    {printed}\nto regenerate it: {UPDATE_ENV_VAR}=1"
        );
    }
    assert_eq!(page[begin..end].lines().count(), transcript.lines().count(), "to regenerate it: {UPDATE_ENV_VAR}=1");
}

#[test]
fn example_prose_matches_the_shown_output() {
    let page = std::fs::read_to_string(PAGE).expect("the page is there");
    let (begin, end) = section_range(&page);
    let (shown, text): (Vec<(usize, &str)>, Vec<(usize, &str)>) =
        page[begin..end].split("```").enumerate().partition(|(place, _)| place % 2 == 1);
    let shown: String = shown.into_iter().map(|(_, part)| part).collect();
    let text: String = text.into_iter().map(|(_, part)| part).collect();
    let strange: Vec<_> = timestamps_in(&text).filter(|time| !shown.contains(*time)).collect();
    assert!(timestamps_in(&text).count() > 0 && strange.is_empty(), "nothing that is shown happens at {strange:?}");
    let seed = shown.split("shrink ").nth(1).and_then(|rest| rest.split(' ').next()).expect("a seed is shrunk");
    assert!(shown.contains(&format!("symbolon-sim replay {seed} ")), "the swarm finds another seed than {seed}");
    assert!(text.contains(&format!("seed {seed} ")), "the text speaks of another seed than {seed}");
}
