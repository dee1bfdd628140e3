//! Builds the message for a form field that was edited concurrently, with the label and unit that the form shows.

use super::EMPTY_LIST;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;

/// `was_shown` is false if the user named an existing object that the page did not show, so that it need not have changed.
pub(super) fn conflict_message<'a>(
    text: &'a Texts,
    name: &str,
    label: Option<SafeHtml<'a>>,
    stored: &[String],
    was_shown: bool,
) -> String {
    let (label, stored) = (label.unwrap_or_else(|| default_label(text, name)), stored.join(", "));
    let value = match (name, stored.as_str()) {
        (_, "" | EMPTY_LIST) if !was_shown => return text.save_bar.name_in_use_blank(label).to_plain_text(),
        (_, "" | EMPTY_LIST) => return text.save_bar.cleared(label).to_plain_text(),
        ("ttl", minutes) => {
            SafeHtml::join([SafeHtml::escape(&text.localize_decimal(minutes)), text.one_app.minutes()], " ")
        }
        ("who", "all") => text.app_access.everybody(),
        ("who", "groups") => text.app_access.in_groups(),
        ("who", "nobody") => text.app_access.nobody(),
        (_, value) => SafeHtml::escape(value),
    };
    if was_shown { text.save_bar.conflict(label, value) } else { text.save_bar.name_in_use(label, value) }
        .to_plain_text()
}

fn default_label<'a>(text: &'a Texts, name: &str) -> SafeHtml<'a> {
    match name {
        "name" => text.new_app.name(),
        "description" => text.groups.description(),
        "value" => text.claims.value(),
        "redirect_uris" => text.one_app.ways_back(),
        "post_logout_redirect_uris" => text.one_app.after_sign_out(),
        "backchannel_logout_uri" => text.one_app.sign_out_call(),
        "ttl" => text.one_app.life(),
        "who" => text.app_access.who(),
        "groups" => text.app_access.groups(),
        "given_name" => text.person_edit.given_name(),
        "family_name" => text.person_edit.family_name(),
        "email" => text.person_edit.email(),
        "phone_number" => text.person_edit.phone_number(),
        "locale" => text.person_edit.locale(),
        other => SafeHtml::escape(other),
    }
}
