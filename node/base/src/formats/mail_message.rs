//! Formats mails and their addresses for mail servers. User input can inject neither a header nor a MIME part.

use mail_builder::MessageBuilder;
use mail_builder::headers::address::Address;
use mail_builder::headers::raw::Raw;
use symbolon_core::time::Wall;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// The longest address (RFC 5321, section 4.5.3.1.3, without the brackets).
const MAX_ADDRESS_BYTES: usize = 254;
/// The longest label of a domain name (RFC 1035, section 2.3.4).
const MAX_LABEL_BYTES: usize = 63;
/// The maximum length of a mail's subject, in characters. Longer subjects are truncated.
const MAX_SUBJECT_CHARS: usize = 150;

/// An email to one recipient. It is never logged, since it may contain a sign-in link.
#[derive(Clone)]
pub struct Message {
    /// The recipient's address.
    pub to: String,
    /// The display name of this server. It is the name of the sender, unless `mail.from` has one.
    pub place: String,
    /// The subject, which is reduced to one line when the message is encoded.
    pub subject: String,
    /// The content of the mail as plain text.
    pub text: String,
    pub html: String,
    /// The value of the `Date` header.
    pub date: Wall,
    /// A random number that makes the `Message-ID` unique.
    pub id: [u8; 16],
    /// Whether the message contains a link that must not be sent with exposed mail settings.
    pub needs_trusted_mail: bool,
}

/// The mailbox in the `From` header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sender {
    /// The display name.
    pub name: Option<String>,
    pub address: String,
}

impl Sender {
    /// Reads `login@example.org` or `Example <login@example.org>`.
    ///
    /// # Errors
    /// A message for the operator.
    pub fn parse(text: &str) -> Result<Sender, String> {
        let text = text.trim();
        let (name, address) = match text.strip_suffix('>').and_then(|text| text.rsplit_once('<')) {
            Some((name, address)) => (name.trim().trim_matches('"').trim(), address.trim()),
            None => ("", text),
        };
        let name = Some(name).filter(|name| !name.is_empty()).map(str::to_owned);
        match is_email_address(address) && !text.chars().any(char::is_control) {
            true => Ok(Sender { name, address: address.to_owned() }),
            false => Err(format!(
                "{text:?} is not a valid sender; expected a value such as \"Example <login@example.org>\""
            )),
        }
    }
}

/// Whether this is an email address that the node can send to. Quoted local parts and bracketed IP addresses are
/// rejected: they are rare, and servers may parse them differently.
pub fn is_email_address(text: &str) -> bool {
    with_ascii_domain(text).is_some()
}

/// The address as it is sent to a mail server, with an international domain in Punycode (RFC 5890), which every server
/// accepts. `None` if the address is invalid.
pub(crate) fn with_ascii_domain(text: &str) -> Option<String> {
    let (name, domain) = text.rsplit_once('@').filter(|_| is_well_formed(text))?;
    if domain.is_ascii() {
        return Some(text.to_owned());
    }
    // This approximates the mapping of UTS 46 without its tables. Characters that need those tables are refused.
    let mapped: String = domain.nfkc().flat_map(char::to_lowercase).nfc().collect();
    let labels = mapped.split(['.', '\u{3002}']).map(ascii_label).collect::<Option<Vec<_>>>()?;
    Some(format!("{name}@{}", labels.join("."))).filter(|address| is_well_formed(address))
}

fn ascii_label(label: &str) -> Option<String> {
    if !label.chars().all(|char| char.is_alphanumeric() || char == '-' || is_combining_mark(char)) {
        return None;
    }
    let label =
        if label.is_ascii() { label.to_owned() } else { format!("xn--{}", idna::punycode::encode_str(label)?) };
    Some(label).filter(|label| label.len() <= MAX_LABEL_BYTES)
}

fn is_well_formed(text: &str) -> bool {
    let is_plain = |part: &str| {
        let is_forbidden = |char: char| char.is_whitespace() || char.is_control() || "<>()[]\\,;:\"@".contains(char);
        !part.is_empty()
            && !part.starts_with('.')
            && !part.ends_with('.')
            && !part.contains("..")
            && !part.contains(is_forbidden)
    };
    text.len() <= MAX_ADDRESS_BYTES
        && text.rsplit_once('@').is_some_and(|(name, host)| is_plain(name) && is_plain(host))
}

impl Message {
    /// Encodes the mail in the Internet Message Format (RFC 5322), with the addresses of its envelope.
    pub(crate) fn encode(&self, from: &Sender, to: &str) -> Vec<u8> {
        let host = from.address.rsplit_once('@').map_or("localhost", |(_, host)| host);
        let name = from.name.as_deref().unwrap_or(&self.place);
        let mail = MessageBuilder::new()
            .from(Address::new_address(Some(sanitize_header_text(name)), from.address.as_str()))
            .to(Address::new_address(None::<&str>, to))
            .subject(sanitize_header_text(&self.subject))
            .date(self.date.seconds())
            .message_id(format!("{:032x}@{host}", u128::from_be_bytes(self.id)))
            // This header suppresses automatic replies, such as vacation notices (RFC 3834, section 5).
            .header("Auto-Submitted", Raw::new("auto-generated"))
            .text_body(self.text.as_str())
            .html_body(self.html.as_str());
        mail.write_to_vec().expect("a vector takes all bytes")
    }
}

/// Reduces text to one line that is safe in a mail header.
fn sanitize_header_text(text: &str) -> String {
    let line = text.split(|char: char| char.is_whitespace() || char.is_control()).filter(|word| !word.is_empty());
    line.collect::<Vec<_>>().join(" ").chars().take(MAX_SUBJECT_CHARS).collect()
}
