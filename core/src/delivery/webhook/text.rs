//! Messages for people, and their bodies for chat services. Users choose their own names, so no user-supplied value may
//! become a mention, a link or markup. The remaining text is unchanged, so that commands can be copied from it.

use serde_json::json;

use crate::delivery::AlarmNotice;
use crate::state::WebhookFormat;

/// The longest line, in bytes.
const MAX_LINE_BYTES: usize = 600;
/// The number of descriptions that a message has for each alarm.
const MAX_DETAILS: usize = 10;
/// The longest text for a chat service, in bytes. Discord has the lowest limit: 2,000 characters.
const MAX_CHAT_BYTES: usize = 1900;
/// Email clients and chat services do not recognize a link or a mention that contains this invisible character.
const ZERO_WIDTH_SPACE: char = '\u{200b}';

/// A message in plain text.
#[derive(Clone, Debug)]
pub struct TextMessage {
    /// A summary on one line.
    pub title: String,
    /// The remaining lines.
    pub body: String,
}

impl TextMessage {
    /// The caller must have escaped all user-supplied values.
    pub(super) fn with_lines(title: &str, lines: impl IntoIterator<Item = String>) -> TextMessage {
        let lines = Vec::from_iter(lines.into_iter().map(|line| single_line(&line)));
        TextMessage { title: single_line(title), body: lines.join("\n") }
    }

    /// The message in which `node` of the cluster at `host` reports these notices.
    pub fn for_alarms(host: &str, node: &str, notices: &[AlarmNotice]) -> TextMessage {
        let state = |notice: &AlarmNotice| if notice.is_cleared { "Resolved" } else { "Alarm" };
        let mut titles = Vec::from_iter(notices.iter().map(|notice| format!("{}: {}", state(notice), notice.name)));
        titles.dedup();
        let mut lines = vec![format!("Reported by {node}.")];
        for notice in notices {
            lines.push(String::new());
            lines.push(match notice.is_cleared {
                true => format!("{} has cleared. It was:", notice.name),
                false => format!("{} needs attention:", notice.name),
            });
            lines.extend(notice.causes.iter().take(MAX_DETAILS).map(|cause| format!("• {}", cause.escaped_text)));
            let omitted = notice.details.len().saturating_sub(MAX_DETAILS);
            lines.extend((omitted > 0).then(|| format!("• {omitted} more: see the console")));
            let flapping = "This alarm keeps recurring, so it clears only after an hour without it.";
            lines.extend(notice.is_flapping.then(|| flapping.to_owned()));
        }
        TextMessage::with_lines(&format!("[{host}] {}", titles.join("; ")), lines)
    }

    /// The message of a test.
    pub fn test() -> TextMessage {
        TextMessage::with_lines(
            "Symbolon test message",
            ["Messages from Symbolon reach this destination.".to_owned()],
        )
    }

    /// Appends another message, unless a chat service's limit would truncate the result.
    pub(super) fn try_append(&mut self, next: &TextMessage) -> bool {
        let body = format!("{}\n\n{}\n{}", self.body, next.title, next.body);
        let fits = escape_for_slack(&format!("{}\n{body}", self.title)).len() <= MAX_CHAT_BYTES;
        if fits {
            self.body = body;
        }
        fits
    }

    /// The media type and the body for a chat service; `None` for the standard format.
    pub(super) fn to_chat_body(&self, format: WebhookFormat) -> Option<(&'static str, String)> {
        let text = format!("{}\n{}", self.title, self.body);
        let body = match format {
            WebhookFormat::Standard => return None,
            WebhookFormat::Ntfy => return Some(("text/plain; charset=utf-8", truncate(&text, MAX_CHAT_BYTES))),
            WebhookFormat::Slack => {
                let text = escape_for_slack(&text);
                json!({ "text": truncate(&text, MAX_CHAT_BYTES), "mrkdwn": false, "unfurl_links": false })
            }
            // Discord renders Markdown everywhere except in code.
            WebhookFormat::Discord => json!({
                "content": format!("```\n{}\n```", truncate(&text.replace('`', "'"), MAX_CHAT_BYTES)),
                "allowed_mentions": { "parse": [] },
            }),
            WebhookFormat::Teams => {
                // Unlike a TextBlock, a TextRun does not render Markdown. `{{` starts a date function.
                let text = truncate(&text, MAX_CHAT_BYTES).replace('{', &format!("{{{ZERO_WIDTH_SPACE}"));
                let block =
                    |line| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": line }] });
                let body = Vec::from_iter(text.lines().filter(|line| !line.is_empty()).map(block));
                let card = json!({ "type": "AdaptiveCard", "version": "1.2", "body": body });
                let attachment = json!({ "contentType": "application/vnd.microsoft.card.adaptive", "content": card });
                json!({ "type": "message", "attachments": [attachment] })
            }
        };
        Some(("application/json", body.to_string()))
    }
}

fn escape_for_slack(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn single_line(text: &str) -> String {
    // These start a new line, or change the direction of the text that follows.
    let is_layout =
        |char: char| char.is_control() || matches!(char, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    truncate(text, MAX_LINE_BYTES).replace(is_layout, " ")
}

/// Escapes each occurrence of the values in a line, so that none is recognized as a URL, a domain name or an address.
/// Mentions are escaped everywhere.
pub(crate) fn escape_values(text: &str, values: &[&str]) -> String {
    let mut escaped = String::new();
    let mut value_end = 0;
    for (at, char) in text.char_indices() {
        let starting_here = values.iter().filter(|value| text[at..].starts_with(**value));
        value_end = starting_here.map(|value| at + value.len()).fold(value_end, usize::max);

        let is_in_value = at < value_end;
        let rest = &text[at + char.len_utf8()..];
        let joins_next = rest.starts_with(|next: char| !next.is_whitespace());
        let needs_break = match char {
            '@' => is_in_value || !text[..at].ends_with(|previous: char| previous.is_ascii_alphanumeric()),
            '.' => is_in_value,
            ':' => is_in_value && rest.starts_with('/'),
            _ => false,
        };
        escaped.push(char);
        escaped.extend((joins_next && needs_break).then_some(ZERO_WIDTH_SPACE));
    }
    escaped
}

fn truncate(text: &str, max_bytes: usize) -> String {
    match text.len() > max_bytes {
        true => format!("{}…", &text[..text.floor_char_boundary(max_bytes)]),
        false => text.to_owned(),
    }
}
