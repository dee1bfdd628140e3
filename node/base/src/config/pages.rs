//! The options of the section `pages`: the appearance and languages of the web pages.

use std::path::PathBuf;

use super::Accent;
use super::options::{ConfigOption, OptionKind};

/// The maximum length of the server's display name, in characters.
const MAX_NAME_CHARS: usize = 60;
/// The maximum length of the support contact, in characters.
const MAX_HELP_CHARS: usize = 200;
/// The maximum number of translation files.
pub const MAX_LANGUAGES: usize = 100;

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "pages.name",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Site name shown on every page, at most 60 characters. Defaults to the issuer's host, or to \
                  Symbolon if that is `localhost`.",
        set: |s, v| require_single_line(v.into_text(), MAX_NAME_CHARS).map(|text| s.pages_name = text),
    },
    ConfigOption {
        key: "pages.logo",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "Logo shown next to the site name: a PNG, JPEG, WebP or SVG file of at most 64 KiB. It is \
                  displayed 28 pixels high and at most 176 pixels wide. A logo that is at least twice as wide as it \
                  is high replaces the name.",
        set: |s, v| {
            s.pages_logo = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "pages.dark_logo",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "Logo for dark mode, with the same limits as `pages.logo`.",
        set: |s, v| {
            s.pages_dark_logo = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "pages.background",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "Background image of the sign-in pages: a PNG, JPEG, WebP or SVG file of at most 64 KiB. It is \
                  scaled to cover the window.",
        set: |s, v| {
            s.pages_background = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "pages.accent",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Color of the primary button, such as `#0b6a5c`. It must have a contrast ratio of at least 4.5:1 \
                  with white text. Dark mode uses a lighter shade.",
        set: |s, v| {
            let text = v.into_text();
            s.pages_accent = if text.is_empty() { None } else { Some(Accent::parse(&text)?) };
            Ok(())
        },
    },
    ConfigOption {
        key: "pages.texts",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Translation files for additional languages, each named after its language, such as `it.toml` or \
                  `pt-BR.toml`. English, German and French are built in; a file for one of these overrides \
                  individual texts. Pages use the browser's language or the one that the app requests \
                  (`ui_locales`), and fall back to English. `symbolon config texts` prints the English texts as a \
                  template.",
        set: |s, v| {
            let files = v.into_list();
            if files.len() > MAX_LANGUAGES {
                return Err(format!("lists {} files, but at most {MAX_LANGUAGES} are allowed", files.len()));
            }
            s.pages_texts = files.into_iter().map(PathBuf::from).collect();
            Ok(())
        },
    },
    ConfigOption {
        key: "pages.help",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Support contact shown on the sign-in page: an email address, a URL, or a short text such as `the \
                  help desk in room 12`.",
        set: |s, v| require_single_line(v.into_text(), MAX_HELP_CHARS).map(|text| s.pages_help = text),
    },
];

/// Text that fits on one line.
fn require_single_line(text: String, max_chars: usize) -> Result<String, String> {
    let text = text.trim();
    match text.chars().count() <= max_chars && !text.chars().any(char::is_control) {
        true => Ok(text.to_owned()),
        false => Err(format!("must be one line of at most {max_chars} characters")),
    }
}
