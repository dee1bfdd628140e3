//! Encodes LDAP responses. An entry is written in pieces, because the members of one group can fill megabytes.

use symbolon_core::apps::ldap::{LdapResult, PAGED_RESULTS, SearchEntry};

use super::tag;

/// The OID of the notice of disconnection (RFC 4511, section 4.4.1).
const DISCONNECTION_OID: &str = "1.3.6.1.4.1.1466.20036";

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
pub(super) struct ResponseBuffer(pub Vec<u8>);

impl ResponseBuffer {
    /// The final response of an operation.
    pub(super) fn write_result(&mut self, id: u32, tag: u8, result: LdapResult, extra: &ResultExtra) {
        self.write_nested(tag::SEQUENCE, |message| {
            message.write_integer(id);
            message.write_nested(tag, |fields| {
                fields.write_element(tag::ENUMERATED, &[result.code as u8]);
                // The `matchedDN` field is always empty.
                fields.write_string("");
                fields.write_string(result.message);
                match extra {
                    ResultExtra::Name(oid) => fields.write_element(tag::context_tag(10), oid.as_bytes()),
                    ResultExtra::Value(value) => fields.write_element(tag::context_tag(11), value.as_bytes()),
                    ResultExtra::None | ResultExtra::Cookie(_) => {}
                }
            });
            if let ResultExtra::Cookie(cookie) = extra {
                message.write_nested(tag::CONTROLS, |controls| controls.write_page_control(cookie));
            }
        });
    }

    /// The notice that the server is about to close the connection.
    pub(super) fn write_disconnection(&mut self, reason: LdapResult) {
        self.write_result(0, tag::EXTENDED_RESPONSE, reason, &ResultExtra::Name(DISCONNECTION_OID));
    }

    fn write_page_control(&mut self, cookie: &[u8]) {
        self.write_nested(tag::SEQUENCE, |control| {
            control.write_string(PAGED_RESULTS);
            control.write_nested(tag::STRING, |value| {
                value.write_nested(tag::SEQUENCE, |fields| {
                    // The total number of entries is unknown.
                    fields.write_integer(0);
                    fields.write_element(tag::STRING, cookie);
                });
            });
        });
    }

    /// Writes an entry up to its first attribute. Returns the size of each attribute's values, for
    /// [`ResponseBuffer::begin_attribute`].
    pub(super) fn begin_entry(&mut self, id: u32, entry: &SearchEntry) -> Vec<usize> {
        let attributes = || entry.attributes.iter();
        // BER puts each length before its contents, so all sizes must be known before the values are streamed.
        let sizes: Vec<usize> =
            attributes().map(|(_, values)| values.iter().map(|value| encoded_size(value.len())).sum()).collect();
        let list = attributes()
            .zip(&sizes)
            .map(|((name, _), values)| encoded_size(encoded_size(name.len()) + encoded_size(*values)))
            .sum();
        let fields = encoded_size(entry.dn.len()) + encoded_size(list);
        self.write_header(tag::SEQUENCE, encoded_size(encoded_integer_len(id)) + encoded_size(fields));
        self.write_integer(id);
        self.write_header(tag::SEARCH_ENTRY, fields);
        self.write_string(&entry.dn);
        self.write_header(tag::SEQUENCE, list);
        sizes
    }

    /// Writes an attribute up to its first value. Each value is an [`ResponseBuffer::write_string`].
    pub(super) fn begin_attribute(&mut self, name: &str, values_size: usize) {
        self.write_header(tag::SEQUENCE, encoded_size(name.len()) + encoded_size(values_size));
        self.write_string(name);
        self.write_header(tag::SET, values_size);
    }

    pub(super) fn write_string(&mut self, text: &str) {
        self.write_element(tag::STRING, text.as_bytes());
    }

    fn write_integer(&mut self, number: u32) {
        self.write_element(tag::INTEGER, &u64::from(number).to_be_bytes()[8 - encoded_integer_len(number)..]);
    }

    fn write_nested(&mut self, tag: u8, write: impl FnOnce(&mut ResponseBuffer)) {
        let mut contents = ResponseBuffer(Vec::with_capacity(64));
        write(&mut contents);
        self.write_element(tag, &contents.0);
    }

    fn write_element(&mut self, tag: u8, contents: &[u8]) {
        self.write_header(tag, contents.len());
        self.0.extend_from_slice(contents);
    }

    fn write_header(&mut self, tag: u8, len: usize) {
        let digits = long_form_len(len);
        self.0.extend([tag, if digits == 0 { len as u8 } else { 0x80 | digits as u8 }]);
        self.0.extend_from_slice(&(len as u64).to_be_bytes()[8 - digits..]);
    }
}

/// The size of an element with contents of this length.
fn encoded_size(len: usize) -> usize {
    2 + long_form_len(len) + len
}

/// The bytes that a length needs after its first one.
fn long_form_len(len: usize) -> usize {
    if len < 0x80 { 0 } else { len.ilog2() as usize / 8 + 1 }
}

/// The bytes of an integer, including its sign bit.
fn encoded_integer_len(number: u32) -> usize {
    (u32::BITS - number.leading_zeros()) as usize / 8 + 1
}
