//! The BER tags of LDAP messages (RFC 4511, appendix B).

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const STRING: u8 = 0x04;
pub(crate) const ENUMERATED: u8 = 0x0a;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
pub(crate) const CONTROLS: u8 = 0xa0;
/// The password of a simple bind.
pub(crate) const SIMPLE_AUTH: u8 = context_tag(0);

pub(crate) const BIND: u8 = 0x60;
pub(crate) const UNBIND: u8 = 0x42;
pub(crate) const SEARCH: u8 = 0x63;
pub(crate) const MODIFY: u8 = 0x66;
pub(crate) const ADD: u8 = 0x68;
pub const DELETE: u8 = 0x4a;
pub(crate) const MODIFY_DN: u8 = 0x6c;
pub(crate) const COMPARE: u8 = 0x6e;
pub(crate) const ABANDON: u8 = 0x50;
pub(crate) const EXTENDED: u8 = 0x77;

pub(crate) const SEARCH_ENTRY: u8 = 0x64;
pub(crate) const EXTENDED_RESPONSE: u8 = 0x78;

/// The tag of a primitive, context-specific element.
pub(crate) const fn context_tag(number: u8) -> u8 {
    0x80 | number
}

/// The tag of an operation's final response, and the operation's label in metrics. `None` if it has no response.
pub(crate) fn response_tag_and_label(operation: u8) -> Option<(u8, &'static str)> {
    Some(match operation {
        BIND => (0x61, "bind"),
        SEARCH => (0x65, "search"),
        MODIFY => (0x67, "write"),
        ADD => (0x69, "write"),
        DELETE => (0x6b, "write"),
        MODIFY_DN => (0x6d, "write"),
        COMPARE => (0x6f, "compare"),
        EXTENDED => (EXTENDED_RESPONSE, "extended"),
        _ => return None,
    })
}
