//! Decodes LDAP requests (RFC 4511, sections 4 and 5.1). The decoder borrows from its input, so a password is not
//! copied, and it rejects an element that is cut short, which would otherwise drop a condition from a filter.

use symbolon_core::apps::ldap::{
    Filter, LdapResult, PAGED_RESULTS, PageRequest, ResultCode, START_TLS, Scope, SearchRequest, WHO_AM_I,
};
use symbolon_core::config::{MAX_LDAP_FILTER_DEPTH, MAX_LDAP_FILTER_TERMS, MAX_LDAP_MESSAGE_BYTES};

use super::tag;

/// Asks that referrals are treated as entries (RFC 3296). There are none, so it has no effect.
const MANAGE_DSA_IT: &str = "2.16.840.1.113730.3.4.2";

const MALFORMED: LdapResult = ResultCode::ProtocolError.with_message("the request is not a valid LDAP message");
const TOO_LARGE: LdapResult = ResultCode::ProtocolError.with_message("the request is larger than 64 KiB");
const FILTER_TOO_COMPLEX: LdapResult =
    ResultCode::AdminLimitExceeded.with_message("the filter has too many levels or terms");
const READ_ONLY: LdapResult = ResultCode::UnwillingToPerform.with_message("this directory is read-only");

type DecodeResult<T> = Result<T, LdapResult>;

/// A request.
pub struct Request<'a> {
    pub id: u32,
    /// The tag of the operation.
    pub tag: u8,
    /// The operation, or the response with which it is refused.
    pub operation: Result<Operation<'a>, LdapResult>,
}

/// A supported operation.
pub enum Operation<'a> {
    Bind { name: &'a str, password: &'a [u8] },
    Unbind,
    Search { request: SearchRequest<'a>, time_limit_s: u32 },
    Compare { dn: &'a str, attribute: &'a [u8], value: &'a [u8] },
    Abandon(u32),
    StartTls,
    WhoAmI,
}

/// The length of the first message, once all of it has arrived.
///
/// # Errors
/// The bytes do not begin a message, or its header announces more than [`MAX_LDAP_MESSAGE_BYTES`].
pub fn message_len(bytes: &[u8]) -> DecodeResult<Option<usize>> {
    if bytes.first().is_some_and(|first| *first != tag::SEQUENCE) {
        return Err(MALFORMED);
    }
    match decode_header(bytes)?.map(|(header_len, len)| header_len.saturating_add(len)) {
        Some(len) if len > MAX_LDAP_MESSAGE_BYTES => Err(TOO_LARGE),
        len => Ok(len.filter(|len| *len <= bytes.len())),
    }
}

/// The lengths of an element's header and contents; `None` if the header is incomplete.
fn decode_header(bytes: &[u8]) -> DecodeResult<Option<(usize, usize)>> {
    let [_, first, rest @ ..] = bytes else { return Ok(None) };
    match usize::from(*first) {
        short @ ..=0x7f => Ok(Some((2, short))),
        long @ 0x81..=0x84 => {
            let len = |digits: &[u8]| digits.iter().fold(0, |len, digit| (len << 8) | usize::from(*digit));
            Ok(rest.get(..long - 0x80).map(|digits| (2 + digits.len(), len(digits))))
        }
        // LDAP forbids the indefinite form, `0x80` (RFC 4511, section 5.1).
        _ => Err(MALFORMED),
    }
}

/// Decodes one complete message.
///
/// # Errors
/// The message is malformed, which ends the connection (RFC 4511, section 4.1.1).
pub fn decode(message: &[u8]) -> DecodeResult<Request<'_>> {
    let mut message = BerReader(BerReader(message).read_last(tag::SEQUENCE)?);
    // The ID 0 is reserved for the server's notifications.
    let id = Some(message.read_integer(tag::INTEGER)?).filter(|id| *id > 0).ok_or(MALFORMED)?;
    let (tag, contents) = message.read_any()?;
    let controls = message.read_optional(tag::CONTROLS)?.unwrap_or_default();
    message.expect_end()?;
    match decode_page_control(controls, tag).and_then(|page| decode_operation(tag, contents, page)) {
        // Only a malformed message closes the connection. Any other error is a response to this request.
        Err(MALFORMED) => Err(MALFORMED),
        operation => Ok(Request { id, tag, operation }),
    }
}

fn decode_operation<'a>(tag: u8, contents: &'a [u8], page: Option<PageRequest<'a>>) -> DecodeResult<Operation<'a>> {
    let mut fields = BerReader(contents);
    match tag {
        tag::BIND => {
            let (version, name, (method, password)) =
                (fields.read_integer(tag::INTEGER)?, fields.read_dn()?, fields.read_any()?);
            fields.expect_end()?;
            match (version, method) {
                (3, tag::SIMPLE_AUTH) => Ok(Operation::Bind { name, password }),
                (3, _) => Err(ResultCode::AuthMethodNotSupported.with_message("only simple binds are supported")),
                _ => Err(ResultCode::ProtocolError.with_message("only LDAP version 3 is supported")),
            }
        }
        tag::UNBIND => Ok(Operation::Unbind),
        tag::SEARCH => decode_search(fields, page),
        tag::COMPARE => {
            let (dn, (attribute, value)) = (fields.read_dn()?, decode_assertion(fields.read_last(tag::SEQUENCE)?)?);
            Ok(Operation::Compare { dn, attribute, value })
        }
        tag::ABANDON => decode_integer(contents).map(Operation::Abandon),
        tag::EXTENDED => match (str::from_utf8(fields.read_required(tag::context_tag(0))?), fields.0.is_empty()) {
            (Ok(START_TLS), true) => Ok(Operation::StartTls),
            (Ok(WHO_AM_I), true) => Ok(Operation::WhoAmI),
            // Password Modify (RFC 3062).
            (Ok("1.3.6.1.4.1.4203.1.11.1"), _) => Err(READ_ONLY),
            _ => Err(ResultCode::ProtocolError.with_message("this extended operation is not supported")),
        },
        tag::MODIFY | tag::ADD | tag::DELETE | tag::MODIFY_DN => Err(READ_ONLY),
        _ => Err(MALFORMED),
    }
}

fn decode_search<'a>(mut fields: BerReader<'a>, page: Option<PageRequest<'a>>) -> DecodeResult<Operation<'a>> {
    const SCOPES: [Scope; 4] = [Scope::Base, Scope::OneLevel, Scope::Subtree, Scope::Subordinates];
    let base = fields.read_dn()?;
    let scope = *SCOPES.get(fields.read_integer(tag::ENUMERATED)? as usize).ok_or(MALFORMED)?;
    // There are no aliases to dereference.
    fields.read_integer(tag::ENUMERATED)?;
    let (size_limit, time_limit_s) = (fields.read_integer(tag::INTEGER)?, fields.read_integer(tag::INTEGER)?);
    let types_only = fields.read_bool(tag::BOOLEAN)?;
    let filter = decode_filter(fields.read_any()?, 1, &mut 0)?;
    let (mut names, mut attributes) = (BerReader(fields.read_last(tag::SEQUENCE)?), Vec::new());
    while !names.0.is_empty() {
        attributes.push(names.read_required(tag::STRING)?);
    }
    let request = SearchRequest { base, scope, size_limit, types_only, filter, attributes, page };
    Ok(Operation::Search { request, time_limit_s })
}

/// `terms` counts the parts of the whole filter.
fn decode_filter<'a>((kind, contents): (u8, &'a [u8]), depth: usize, terms: &mut usize) -> DecodeResult<Filter<'a>> {
    count_filter_term(terms)?;
    if depth > MAX_LDAP_FILTER_DEPTH {
        return Err(FILTER_TOO_COMPLEX);
    }
    let mut fields = BerReader(contents);
    let mut operands = || -> DecodeResult<Vec<Filter<'a>>> {
        let mut all = Vec::new();
        while !fields.0.is_empty() {
            all.push(decode_filter(fields.read_any()?, depth + 1, terms)?);
        }
        Ok(all)
    };
    // The tags are the choices of `Filter` in RFC 4511, section 4.5.1.
    Ok(match kind {
        0xa0 => Filter::And(operands()?),
        0xa1 => Filter::Or(operands()?),
        0xa2 => {
            let [operand] = <[Filter<'a>; 1]>::try_from(operands()?).map_err(|_| MALFORMED)?;
            Filter::Not(Box::new(operand))
        }
        // An approximate match (`0xa8`) is treated as an equality match, which RFC 4511 allows.
        0xa3 | 0xa8 => decode_assertion(contents).map(|(attribute, value)| Filter::Equal(attribute, value))?,
        0xa4 => {
            let (attribute, mut parts) =
                (fields.read_required(tag::STRING)?, BerReader(fields.read_last(tag::SEQUENCE)?));
            let (first, mut middle) = (parts.read_optional(tag::context_tag(0))?.unwrap_or_default(), Vec::new());
            while let Some(part) = parts.read_optional(tag::context_tag(1))? {
                count_filter_term(terms)?;
                middle.push(part);
            }
            let last = parts.read_optional(tag::context_tag(2))?.unwrap_or_default();
            parts.expect_end()?;
            Filter::Substrings { attribute, first, middle, last }
        }
        0xa5 | 0xa6 => decode_assertion(contents).map(|_| Filter::Ordering)?,
        0x87 => Filter::Present(contents),
        0xa9 => {
            let rule = fields.read_optional(tag::context_tag(1))?.unwrap_or_default();
            let attribute = fields.read_optional(tag::context_tag(2))?.unwrap_or_default();
            let (value, in_dn) = (fields.read_required(tag::context_tag(3))?, fields.read_bool(tag::context_tag(4))?);
            fields.expect_end()?;
            Filter::Extensible { attribute, rule, value, in_dn }
        }
        _ => return Err(MALFORMED),
    })
}

fn count_filter_term(terms: &mut usize) -> DecodeResult<()> {
    *terms += 1;
    if *terms > MAX_LDAP_FILTER_TERMS { Err(FILTER_TOO_COMPLEX) } else { Ok(()) }
}

/// An attribute and a value.
fn decode_assertion(contents: &[u8]) -> DecodeResult<(&[u8], &[u8])> {
    let mut fields = BerReader(contents);
    Ok((fields.read_required(tag::STRING)?, fields.read_last(tag::STRING)?))
}

/// Finds the paged results control of a search. Other controls are ignored unless they are critical.
fn decode_page_control(controls: &[u8], operation: u8) -> DecodeResult<Option<PageRequest<'_>>> {
    let (mut controls, mut page) = (BerReader(controls), None);
    while !controls.0.is_empty() {
        let mut fields = BerReader(controls.read_required(tag::SEQUENCE)?);
        let (oid, is_critical) = (fields.read_required(tag::STRING)?, fields.read_bool(tag::BOOLEAN)?);
        let value = fields.read_optional(tag::STRING)?.unwrap_or_default();
        fields.expect_end()?;
        if oid == PAGED_RESULTS.as_bytes() && operation == tag::SEARCH {
            let mut fields = BerReader(BerReader(value).read_last(tag::SEQUENCE)?);
            page = Some(PageRequest {
                size: fields.read_integer(tag::INTEGER)?,
                cookie: fields.read_last(tag::STRING)?,
            });
        } else if is_critical && oid != MANAGE_DSA_IT.as_bytes() && operation != tag::UNBIND {
            return Err(ResultCode::UnavailableCriticalExtension.with_message("a critical control is not supported"));
        }
    }
    Ok(page)
}

/// An integer from 0 to 2^31 - 1.
fn decode_integer(digits: &[u8]) -> DecodeResult<u32> {
    match digits {
        // BER integers are signed, so a set high bit would mean a negative number.
        [..=0x7f, rest @ ..] if rest.len() < 4 => {
            Ok(digits.iter().fold(0, |number, digit| (number << 8) | u32::from(*digit)))
        }
        _ => Err(MALFORMED),
    }
}

/// The unread elements of a sequence.
struct BerReader<'a>(&'a [u8]);

impl<'a> BerReader<'a> {
    /// The tag and the contents of the next element.
    fn read_any(&mut self) -> DecodeResult<(u8, &'a [u8])> {
        let (header_len, len) = decode_header(self.0)?.ok_or(MALFORMED)?;
        let (tag, (contents, rest)) = (self.0[0], self.0[header_len..].split_at_checked(len).ok_or(MALFORMED)?);
        self.0 = rest;
        Ok((tag, contents))
    }

    fn read_optional(&mut self, tag: u8) -> DecodeResult<Option<&'a [u8]>> {
        if self.0.first() == Some(&tag) { Ok(Some(self.read_any()?.1)) } else { Ok(None) }
    }

    fn read_required(&mut self, tag: u8) -> DecodeResult<&'a [u8]> {
        self.read_optional(tag)?.ok_or(MALFORMED)
    }

    fn read_last(&mut self, tag: u8) -> DecodeResult<&'a [u8]> {
        let contents = self.read_required(tag)?;
        self.expect_end().map(|()| contents)
    }

    fn expect_end(&self) -> DecodeResult<()> {
        if self.0.is_empty() { Ok(()) } else { Err(MALFORMED) }
    }

    fn read_integer(&mut self, tag: u8) -> DecodeResult<u32> {
        decode_integer(self.read_required(tag)?)
    }

    /// A boolean, which is false if it is absent.
    fn read_bool(&mut self, tag: u8) -> DecodeResult<bool> {
        match self.read_optional(tag)? {
            None | Some([0]) => Ok(false),
            Some([_]) => Ok(true),
            Some(_) => Err(MALFORMED),
        }
    }

    fn read_dn(&mut self) -> DecodeResult<&'a str> {
        let text = str::from_utf8(self.read_required(tag::STRING)?);
        text.map_err(|_| ResultCode::InvalidDnSyntax.with_message("the DN is not valid UTF-8"))
    }
}
