//! Rewords the messages whose remedy is a command or a command-line option, for the pages that show them.

use serde_json::{Value, json};
use symbolon_api::import::Note;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::i18n::{Texts, message_record};

/// An English message in the reader's language, with a remedy that the console offers.
pub(super) fn console_message(texts: &Texts, english: &str) -> SafeHtml<'static> {
    let reworded = message_record(english).and_then(|record| reword(texts, &record));
    reworded.unwrap_or_else(|| SafeHtml::with_code(&texts.localize_text(english)))
}

/// Like [`console_message`], for an error or a note of an import.
pub(super) fn console_note(texts: &Texts, note: &Note) -> SafeHtml<'static> {
    let Some(reason) = note.reason.as_deref().filter(|reason| reason.id.is_some()) else {
        return console_message(texts, &note.message);
    };
    reword(texts, &json!(reason))
        .unwrap_or_else(|| SafeHtml::with_code(&texts.localize_reason(Some(reason), &note.message)))
}

/// `record` has the ID and the arguments of a message.
fn reword(texts: &Texts, record: &Value) -> Option<SafeHtml<'static>> {
    let (text, argument) = (&texts.remedies, |name: &str| record["args"][name].as_str().unwrap_or_default());
    let (name, reason) = (argument("name"), texts.localize_text(argument("problem")));
    let sentence = match record["id"].as_str()? {
        "csv_other_format" => text.not_csv(argument("found")),
        "import_duplicate_subject" => text.duplicate_subject(name),
        "import_name_taken" | "import_group_exists" => text.name_taken(name),
        "import_mapping_differs" => text.imported_as(name),
        "import_namesake" => text.namesake(name),
        "import_role_name_reserved" => text.role_group(name),
        "import_username_is_address" => text.username_is_address(name),
        "import_needs_link" => text.needs_link(&*reason),
        "import_password_lost" => text.password_lost(&*reason),
        "import_role_withheld" => text.role_withheld(),
        "import_still_enabled" => text.still_enabled(),
        "enrollment_link_has_factor" => text.has_factor(),
        "enrollment_link_no_method" => text.no_method(),
        _ => return None,
    };
    Some(sentence.into_owned())
}
