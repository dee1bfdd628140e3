//! Search filters as a client sends them (RFC 4511, section 4.5.1.7).

/// A filter that borrows from its request. The decoder limits its depth to
/// [`MAX_LDAP_FILTER_DEPTH`](crate::config::MAX_LDAP_FILTER_DEPTH).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filter<'a> {
    /// `(&…)`; true if it is empty (RFC 4526).
    And(Vec<Filter<'a>>),
    /// `(|…)`; false if it is empty.
    Or(Vec<Filter<'a>>),
    /// `(!…)`.
    Not(Box<Filter<'a>>),
    /// `(attribute=value)`, or `(attribute~=value)`.
    Equal(&'a [u8], &'a [u8]),
    /// `(attribute=*)`.
    Present(&'a [u8]),
    /// `(attribute=first*middle*last)`.
    Substrings {
        /// The attribute.
        attribute: &'a [u8],
        /// The required prefix, which may be empty.
        first: &'a [u8],
        /// The parts that must follow, in this order.
        middle: Vec<&'a [u8]>,
        /// The required suffix, which may be empty.
        last: &'a [u8],
    },
    /// `(attribute>=value)` or `(attribute<=value)`. No attribute has an ordering rule, so the result is undefined.
    Ordering,
    /// `(attribute:dn:rule:=value)`.
    Extensible {
        /// The attribute, which may be empty.
        attribute: &'a [u8],
        /// The matching rule, which may be empty.
        rule: &'a [u8],
        /// The value.
        value: &'a [u8],
        /// Whether the components of an entry's DN are matched too.
        in_dn: bool,
    },
}
