//! The options of the section `pages`: how the pages for people look, and which languages they offer.

use std::path::PathBuf;

use super::Accent;
use super::options::{Opt, OptionKind};

/// The maximum length of the server's display name, in characters.
const MAX_NAME_CHARS: usize = 60;
/// The longest text about where people get help, in characters.
const MAX_HELP_CHARS: usize = 200;
/// The most files with languages.
pub const MAX_LANGUAGES: usize = 100;

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[Opt] = &[
    Opt {
        key: "pages.name",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "What people call this place, on every page. At most 60 characters. Empty: the host of the issuer.",
        set: |s, v| line(v.text(), MAX_NAME_CHARS).map(|text| s.pages_name = text),
    },
    Opt {
        key: "pages.logo",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "A picture beside the name: PNG, JPEG, WebP or SVG, at most 64 KiB. It is 28 pixels high there, and at most 192 wide.",
        set: |s, v| {
            s.pages_logo = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "pages.accent",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The colour of the main button, such as `#0b6a5c`. White text on it must be readable: a contrast of 4.5 to 1. Dark pages get a lighter one.",
        set: |s, v| {
            let text = v.text();
            s.pages_accent = if text.is_empty() { None } else { Some(Accent::parse(&text)?) };
            Ok(())
        },
    },
    Opt {
        key: "pages.texts",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Files with the words of the pages in further languages, each named after its language: `it.toml`, `pt-BR.toml`. English, German and French are there without one; a file for them replaces words. People read the language of their browser, or the one that an app asks for (`ui_locales`), and English where there is no other. `symbolon config texts` prints the English words, to begin with.",
        set: |s, v| {
            let files = v.list();
            if files.len() > MAX_LANGUAGES {
                return Err(format!("{} files are too many: at most {MAX_LANGUAGES}", files.len()));
            }
            s.pages_texts = files.into_iter().map(PathBuf::from).collect();
            Ok(())
        },
    },
    Opt {
        key: "pages.help",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Whom people ask who cannot sign in: an e-mail address, a web address, or a few words such as `the help desk in room 12`. The sign-in page says so.",
        set: |s, v| line(v.text(), MAX_HELP_CHARS).map(|text| s.pages_help = text),
    },
];

/// Text that fits on one line.
fn line(text: String, most: usize) -> Result<String, String> {
    let text = text.trim();
    match text.chars().count() <= most && !text.chars().any(char::is_control) {
        true => Ok(text.to_owned()),
        false => Err(format!("must be one line of at most {most} characters")),
    }
}
