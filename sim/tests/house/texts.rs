//! Finds page texts that nothing uses. The compiler cannot, because their methods are shared between crates.

use std::collections::BTreeSet;

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

const ENGLISH: &str = "node/web/texts/en.toml";
/// The folders whose code and templates render pages.
const PAGE_SOURCES: [&str; 4] =
    ["node/console/src/", "node/http/src/", "node/server/src/http/", "node/web/templates/"];
/// The settings forms look up the labels in these sections by the name of the field.
const LOOKED_UP: &str = "settings_";

/// A key counts as used if a method of its name is called, so a namesake in another section can hide an unused one.
fn unused_texts(sources: &[Source]) -> Vec<Finding> {
    let is_code = |it: &&Source| PAGE_SOURCES.iter().any(|folder| it.path.starts_with(folder));
    let after_dots = sources.iter().filter(is_code).flat_map(|source| source.text.split('.'));
    let called: BTreeSet<&str> = after_dots.filter_map(|rest| Some(rest.split_once('(')?.0)).collect();
    let english = sources.iter().find(|source| source.path == ENGLISH).expect("the English texts exist");
    let (mut findings, mut section) = (Vec::new(), "");
    for (index, line) in english.text.lines().enumerate().filter(|(_, line)| !line.starts_with('#')) {
        if let Some(header) = line.strip_prefix('[') {
            section = header.trim_end_matches(']');
        } else if let Some((key, _)) = line.split_once(" = ")
            && !section.starts_with(LOOKED_UP)
            && !called.contains(key)
        {
            let wrong = format!("no page uses {section}.{key}");
            findings.push(Finding::new(ENGLISH, index + 1, wrong, "delete it in every language"));
        }
    }
    findings
}

#[test]
fn every_text_is_used() {
    uphold("texts::every_text_is_used", &unused_texts(source::project()));
}

#[test]
fn unused_text_is_found() {
    let english = Source::new(ENGLISH, "[a]\nused = \"\"\nunused = \"\"\n[settings_mail]\nhost = \"\"\n");
    let page = Source::new("node/web/templates/a.html", "{{ site.text.a.used() }} {{ page.unused }}");
    assert_eq!(lines(&unused_texts(&[english, page])), [3]);
}
