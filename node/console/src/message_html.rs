//! Renders warnings and the details of alarms as HTML. Their values come from users and other systems, and stay text.

use symbolon_core::fault::Message;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_recipes::quote::{QuoteContext, Syntax};

const LINK_COMMAND: &str = "symbolon scim link";
/// The core's message in full, so that the catalog's tests fail if it is reworded.
const UNLINKED: &str =
    "this may be the existing user {name:?}: an administrator can decide with `symbolon scim link`";

/// The value of one of the message's placeholders.
pub(crate) fn argument<'a>(message: &'a Message, name: &str) -> Option<&'a str> {
    message.args.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
}

/// Renders the message's backticks as code, unless a value contains one.
pub(crate) fn render(text: &Texts, message: &Message) -> SafeHtml<'static> {
    to_html(&text.localize(message), message)
}

/// Like [`render`], with a capital letter and a final period.
pub(crate) fn render_sentence(text: &Texts, message: &Message) -> SafeHtml<'static> {
    to_html(&text.localize_sentence(message), message)
}

fn to_html(localized: &str, message: &Message) -> SafeHtml<'static> {
    if let Some(commands) = link_commands(message)
        && let Some(before) = localized.strip_suffix(&format!("`{LINK_COMMAND}`"))
    {
        let commands = SafeHtml::join(commands.map(|command| SafeHtml::code(&command)), "<br>");
        return SafeHtml::join([SafeHtml::escape(before), commands], "<br>");
    }
    if message.args.iter().any(|(_, value)| value.contains('`')) {
        SafeHtml::escape(localized)
    } else {
        SafeHtml::with_code(localized)
    }
}

/// The commands that link or separate a user whom a SCIM source could not create, if the message reports one.
fn link_commands(message: &Message) -> Option<[String; 2]> {
    let (before, _) = UNLINKED.split_once('{')?;
    let (user, _) = argument(message, "cause")?.strip_prefix(before)?.strip_prefix('"')?.rsplit_once('"')?;
    // The source chooses the name, which must remain one argument and must not become an option.
    let word = |escaped: &str| {
        let name: String = serde_json::from_str(&format!("\"{escaped}\"")).ok()?;
        let is_safe = !name.starts_with('-') && !name.contains(char::is_control);
        is_safe.then(|| Syntax::Sh.quote(&name, QuoteContext::Nothing))
    };
    let start =
        format!("{LINK_COMMAND} {} {}", word(argument(message, "source")?)?, word(argument(message, "name")?)?);
    Some([format!("{start} {}", word(user)?), format!("{start} --separate")])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn html(source: &str, name: &str, cause: &str) -> String {
        let message = Message::new(
            "scim_request_refused",
            "a request of the SCIM source {source} for {name:?} was refused: {cause}",
            &[&source, &name, &cause],
        );
        to_html(&message.text, &message).to_string()
    }

    #[test]
    fn pending_link_shows_both_commands_unless_the_name_is_an_option() {
        let cause = "this may be the existing user \"tom\": an administrator can decide with `symbolon scim link`";
        let plain = html("entra", "t@example.org", cause);
        assert!(plain.contains("<code>symbolon scim link entra t@example.org tom</code>"), "{plain}");
        assert!(plain.contains("<code>symbolon scim link entra t@example.org --separate</code>"), "{plain}");
        assert!(html("entra", "`a`", cause).contains(&SafeHtml::escape("entra '`a`' tom").to_string()));
        assert!(!html("entra", "--help", cause).contains("<code>"));
    }

    #[test]
    fn markup_in_values_stays_text() {
        let page = html("entra", "<b>", "run `this`");
        assert!(page.contains("run `this`") && !page.contains('<'), "{page}");
    }
}
