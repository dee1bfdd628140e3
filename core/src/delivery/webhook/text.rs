//! Messages for people, and their bodies for chat services. Users choose their own names, so no part of a message may
//! become a mention, a link or markup.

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
    pub(super) fn with_lines(title: &str, lines: impl IntoIterator<Item = String>) -> TextMessage {
        let lines = Vec::from_iter(lines.into_iter().map(|line| inert_line(&line)));
        TextMessage { title: inert_line(title), body: lines.join("\n") }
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
            lines.extend(notice.details.iter().take(MAX_DETAILS).map(|detail| format!("• {detail}")));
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

    /// The media type and the body for a chat service; `None` for the standard format.
    pub(super) fn to_chat_body(&self, format: WebhookFormat) -> Option<(&'static str, String)> {
        let text = format!("{}\n{}", self.title, self.body);
        let body = match format {
            WebhookFormat::Standard => return None,
            WebhookFormat::Ntfy => return Some(("text/plain; charset=utf-8", truncate(&text, MAX_CHAT_BYTES))),
            WebhookFormat::Slack => {
                let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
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

/// One line in which nothing is recognized as a URL, a domain name, an address or a mention.
fn inert_line(text: &str) -> String {
    // These start a new line, or change the direction of the text that follows.
    let is_layout =
        |char: char| char.is_control() || matches!(char, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let (text, mut line) = (truncate(text, MAX_LINE_BYTES).replace(is_layout, " "), String::new());
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        line.push(char);
        let joins = |next: &char| match char {
            '@' | '.' => !next.is_whitespace(),
            ':' => *next == '/',
            _ => false,
        };
        line.extend(chars.peek().is_some_and(joins).then_some(ZERO_WIDTH_SPACE));
    }
    line
}

fn truncate(text: &str, max_bytes: usize) -> String {
    match text.len() > max_bytes {
        true => format!("{}…", &text[..text.floor_char_boundary(max_bytes)]),
        false => text.to_owned(),
    }
}
