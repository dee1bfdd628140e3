//! The BER tags of LDAP messages (RFC 4511, appendix B).

pub const BOOLEAN: u8 = 0x01;
pub const INTEGER: u8 = 0x02;
pub const STRING: u8 = 0x04;
pub const ENUMERATED: u8 = 0x0a;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;
pub const CONTROLS: u8 = 0xa0;
/// The password of a simple bind.
pub const SIMPLE_AUTH: u8 = context_tag(0);

pub const BIND: u8 = 0x60;
pub const UNBIND: u8 = 0x42;
pub const SEARCH: u8 = 0x63;
pub const MODIFY: u8 = 0x66;
pub const ADD: u8 = 0x68;
pub const DELETE: u8 = 0x4a;
pub const MODIFY_DN: u8 = 0x6c;
pub const COMPARE: u8 = 0x6e;
pub const ABANDON: u8 = 0x50;
pub const EXTENDED: u8 = 0x77;

pub const SEARCH_ENTRY: u8 = 0x64;
pub const EXTENDED_RESPONSE: u8 = 0x78;

/// The tag of a primitive, context-specific element.
pub const fn context_tag(number: u8) -> u8 {
    0x80 | number
}

/// The tag of an operation's final response, and the operation's label in metrics. `None` if it has no response.
pub fn response_tag_and_label(operation: u8) -> Option<(u8, &'static str)> {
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
