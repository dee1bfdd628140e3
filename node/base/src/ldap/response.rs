//! Encodes LDAP responses. An entry is written in pieces, because the members of one group can fill megabytes.

use symbolon_core::apps::ldap::{LdapResult, PAGED_RESULTS, SearchEntry};

use super::tag;

/// The OID of the notice of disconnection (RFC 4511, section 4.4.1).
const DISCONNECTION: &str = "1.3.6.1.4.1.1466.20036";

/// What a response has besides its result.
pub(super) enum ResultExtra {
    None,
    /// The OID of an extended response.
    Name(&'static str),
    /// The value of an extended response.
    Value(String),
    /// The cookie of the paged results control.
    Cookie(Vec<u8>),
}

/// Bytes that are waiting to be sent.
#[derive(Default)]
pub(super) struct Output(pub Vec<u8>);

impl Output {
    /// The final response of an operation.
    pub(super) fn result(&mut self, id: u32, tag: u8, result: LdapResult, extra: &ResultExtra) {
        self.nested(tag::SEQUENCE, |message| {
            message.number(id);
            message.nested(tag, |fields| {
                fields.element(tag::ENUMERATED, &[result.code as u8]);
                fields.string("");
                fields.string(result.message);
                match extra {
                    ResultExtra::Name(oid) => fields.element(tag::context(10), oid.as_bytes()),
                    ResultExtra::Value(value) => fields.element(tag::context(11), value.as_bytes()),
                    ResultExtra::None | ResultExtra::Cookie(_) => {}
                }
            });
            if let ResultExtra::Cookie(cookie) = extra {
                message.nested(tag::CONTROLS, |controls| controls.page_control(cookie));
            }
        });
    }

    /// The notice that the server is about to close the connection.
    pub(super) fn disconnection(&mut self, reason: LdapResult) {
        self.result(0, tag::EXTENDED_RESPONSE, reason, &ResultExtra::Name(DISCONNECTION));
    }

    fn page_control(&mut self, cookie: &[u8]) {
        self.nested(tag::SEQUENCE, |control| {
            control.string(PAGED_RESULTS);
            control.nested(tag::STRING, |value| {
                value.nested(tag::SEQUENCE, |fields| {
                    // The total number of entries is unknown.
                    fields.number(0);
                    fields.element(tag::STRING, cookie);
                });
            });
        });
    }

    /// Writes an entry up to its first attribute. Returns the size of each attribute's values, for
    /// [`Output::begin_attribute`].
    pub(super) fn begin_entry(&mut self, id: u32, entry: &SearchEntry) -> Vec<usize> {
        let attributes = || entry.attributes.iter();
        let sizes: Vec<usize> =
            attributes().map(|(_, values)| values.iter().map(|value| size(value.len())).sum()).collect();
        let list = attributes().zip(&sizes).map(|((name, _), values)| size(size(name.len()) + size(*values))).sum();
        let fields = size(entry.dn.len()) + size(list);
        self.header(tag::SEQUENCE, size(number_len(id)) + size(fields));
        self.number(id);
        self.header(tag::SEARCH_ENTRY, fields);
        self.string(&entry.dn);
        self.header(tag::SEQUENCE, list);
        sizes
    }

    /// Writes an attribute up to its first value. Each value is an [`Output::string`].
    pub(super) fn begin_attribute(&mut self, name: &str, values_size: usize) {
        self.header(tag::SEQUENCE, size(name.len()) + size(values_size));
        self.string(name);
        self.header(tag::SET, values_size);
    }

    pub(super) fn string(&mut self, text: &str) {
        self.element(tag::STRING, text.as_bytes());
    }

    fn number(&mut self, number: u32) {
        self.element(tag::INTEGER, &u64::from(number).to_be_bytes()[8 - number_len(number)..]);
    }

    fn nested(&mut self, tag: u8, write: impl FnOnce(&mut Output)) {
        let mut contents = Output(Vec::with_capacity(64));
        write(&mut contents);
        self.element(tag, &contents.0);
    }

    fn element(&mut self, tag: u8, contents: &[u8]) {
        self.header(tag, contents.len());
        self.0.extend_from_slice(contents);
    }

    fn header(&mut self, tag: u8, len: usize) {
        let digits = long_form_len(len);
        self.0.extend([tag, if digits == 0 { len as u8 } else { 0x80 | digits as u8 }]);
        self.0.extend_from_slice(&(len as u64).to_be_bytes()[8 - digits..]);
    }
}

/// The size of an element with contents of this length.
fn size(len: usize) -> usize {
    2 + long_form_len(len) + len
}

/// The bytes that a length needs after its first one.
fn long_form_len(len: usize) -> usize {
    if len < 0x80 { 0 } else { len.ilog2() as usize / 8 + 1 }
}

/// The bytes of an integer, including its sign bit.
fn number_len(number: u32) -> usize {
    (u32::BITS - number.leading_zeros()) as usize / 8 + 1
}
