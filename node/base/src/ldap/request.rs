//! Decodes LDAP requests (RFC 4511, sections 4 and 5.1). The decoder borrows from its input, so a password is not
//! copied, and it rejects an element that is cut short, which would otherwise drop a condition from a filter.

use symbolon_core::apps::ldap::{
    Filter, LdapResult, PAGED_RESULTS, PageRequest, ResultCode, START_TLS, Scope, SearchRequest, WHO_AM_I,
};
use symbolon_core::config::{MAX_LDAP_FILTER_DEPTH, MAX_LDAP_FILTER_TERMS, MAX_LDAP_MESSAGE_BYTES};

use super::tag;

/// Asks that referrals are treated as entries (RFC 3296). There are none, so it has no effect.
const MANAGE_DSA_IT: &str = "2.16.840.1.113730.3.4.2";

const MALFORMED: LdapResult = ResultCode::ProtocolError.with("the request is not a valid LDAP message");
const TOO_LARGE: LdapResult = ResultCode::ProtocolError.with("the request is larger than 64 KiB");
const TOO_COMPLEX: LdapResult = ResultCode::AdminLimitExceeded.with("the filter has too many levels or terms");
const READ_ONLY: LdapResult = ResultCode::UnwillingToPerform.with("this directory is read-only");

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
    match header(bytes)?.map(|(header_len, len)| header_len.saturating_add(len)) {
        Some(len) if len > MAX_LDAP_MESSAGE_BYTES => Err(TOO_LARGE),
        len => Ok(len.filter(|len| *len <= bytes.len())),
    }
}

/// The lengths of an element's header and contents; `None` if the header is incomplete.
fn header(bytes: &[u8]) -> DecodeResult<Option<(usize, usize)>> {
    let [_, first, rest @ ..] = bytes else { return Ok(None) };
    match usize::from(*first) {
        short @ ..=0x7f => Ok(Some((2, short))),
        long @ 0x81..=0x84 => {
            let len = |digits: &[u8]| digits.iter().fold(0, |len, digit| (len << 8) | usize::from(*digit));
            Ok(rest.get(..long - 0x80).map(|digits| (2 + digits.len(), len(digits))))
        }
        _ => Err(MALFORMED),
    }
}

/// Decodes one complete message.
///
/// # Errors
/// The message is malformed, which ends the connection (RFC 4511, section 4.1.1).
pub fn decode(message: &[u8]) -> DecodeResult<Request<'_>> {
    let mut message = Reader(Reader(message).last(tag::SEQUENCE)?);
    // The ID 0 is reserved for the server's notifications.
    let id = Some(message.number(tag::INTEGER)?).filter(|id| *id > 0).ok_or(MALFORMED)?;
    let (tag, contents) = message.any()?;
    let controls = message.optional(tag::CONTROLS)?.unwrap_or_default();
    message.end()?;
    match page_control(controls, tag).and_then(|page| operation(tag, contents, page)) {
        Err(MALFORMED) => Err(MALFORMED),
        operation => Ok(Request { id, tag, operation }),
    }
}

fn operation<'a>(tag: u8, contents: &'a [u8], page: Option<PageRequest<'a>>) -> DecodeResult<Operation<'a>> {
    let mut fields = Reader(contents);
    match tag {
        tag::BIND => {
            let (version, name, (method, password)) = (fields.number(tag::INTEGER)?, fields.dn()?, fields.any()?);
            fields.end()?;
            match (version, method) {
                (3, tag::SIMPLE) => Ok(Operation::Bind { name, password }),
                (3, _) => Err(ResultCode::AuthMethodNotSupported.with("only simple binds are supported")),
                _ => Err(ResultCode::ProtocolError.with("only LDAP version 3 is supported")),
            }
        }
        tag::UNBIND => Ok(Operation::Unbind),
        tag::SEARCH => search(fields, page),
        tag::COMPARE => {
            let (dn, (attribute, value)) = (fields.dn()?, assertion(fields.last(tag::SEQUENCE)?)?);
            Ok(Operation::Compare { dn, attribute, value })
        }
        tag::ABANDON => number(contents).map(Operation::Abandon),
        tag::EXTENDED => match (str::from_utf8(fields.take(tag::context(0))?), fields.0.is_empty()) {
            (Ok(START_TLS), true) => Ok(Operation::StartTls),
            (Ok(WHO_AM_I), true) => Ok(Operation::WhoAmI),
            // Password Modify (RFC 3062).
            (Ok("1.3.6.1.4.1.4203.1.11.1"), _) => Err(READ_ONLY),
            _ => Err(ResultCode::ProtocolError.with("this extended operation is not supported")),
        },
        tag::MODIFY | tag::ADD | tag::DELETE | tag::MODIFY_DN => Err(READ_ONLY),
        _ => Err(MALFORMED),
    }
}

fn search<'a>(mut fields: Reader<'a>, page: Option<PageRequest<'a>>) -> DecodeResult<Operation<'a>> {
    const SCOPES: [Scope; 4] = [Scope::Base, Scope::OneLevel, Scope::Subtree, Scope::Subordinates];
    let base = fields.dn()?;
    let scope = *SCOPES.get(fields.number(tag::ENUMERATED)? as usize).ok_or(MALFORMED)?;
    // There are no aliases to dereference.
    fields.number(tag::ENUMERATED)?;
    let (size_limit, time_limit_s) = (fields.number(tag::INTEGER)?, fields.number(tag::INTEGER)?);
    let types_only = fields.flag(tag::BOOLEAN)?;
    let filter = filter(fields.any()?, 1, &mut 0)?;
    let (mut names, mut attributes) = (Reader(fields.last(tag::SEQUENCE)?), Vec::new());
    while !names.0.is_empty() {
        attributes.push(names.take(tag::STRING)?);
    }
    let request = SearchRequest { base, scope, size_limit, types_only, filter, attributes, page };
    Ok(Operation::Search { request, time_limit_s })
}

/// `terms` counts the parts of the whole filter.
fn filter<'a>((kind, contents): (u8, &'a [u8]), depth: usize, terms: &mut usize) -> DecodeResult<Filter<'a>> {
    count(terms)?;
    if depth > MAX_LDAP_FILTER_DEPTH {
        return Err(TOO_COMPLEX);
    }
    let mut fields = Reader(contents);
    let mut operands = || -> DecodeResult<Vec<Filter<'a>>> {
        let mut all = Vec::new();
        while !fields.0.is_empty() {
            all.push(filter(fields.any()?, depth + 1, terms)?);
        }
        Ok(all)
    };
    Ok(match kind {
        0xa0 => Filter::And(operands()?),
        0xa1 => Filter::Or(operands()?),
        0xa2 => {
            let [operand] = <[Filter<'a>; 1]>::try_from(operands()?).map_err(|_| MALFORMED)?;
            Filter::Not(Box::new(operand))
        }
        0xa3 | 0xa8 => assertion(contents).map(|(attribute, value)| Filter::Equal(attribute, value))?,
        0xa4 => {
            let (attribute, mut parts) = (fields.take(tag::STRING)?, Reader(fields.last(tag::SEQUENCE)?));
            let (first, mut middle) = (parts.optional(tag::context(0))?.unwrap_or_default(), Vec::new());
            while let Some(part) = parts.optional(tag::context(1))? {
                count(terms)?;
                middle.push(part);
            }
            let last = parts.optional(tag::context(2))?.unwrap_or_default();
            parts.end()?;
            Filter::Substrings { attribute, first, middle, last }
        }
        0xa5 | 0xa6 => assertion(contents).map(|_| Filter::Ordering)?,
        0x87 => Filter::Present(contents),
        0xa9 => {
            let rule = fields.optional(tag::context(1))?.unwrap_or_default();
            let attribute = fields.optional(tag::context(2))?.unwrap_or_default();
            let (value, in_dn) = (fields.take(tag::context(3))?, fields.flag(tag::context(4))?);
            fields.end()?;
            Filter::Extensible { attribute, rule, value, in_dn }
        }
        _ => return Err(MALFORMED),
    })
}

fn count(terms: &mut usize) -> DecodeResult<()> {
    *terms += 1;
    if *terms > MAX_LDAP_FILTER_TERMS { Err(TOO_COMPLEX) } else { Ok(()) }
}

/// An attribute and a value.
fn assertion(contents: &[u8]) -> DecodeResult<(&[u8], &[u8])> {
    let mut fields = Reader(contents);
    Ok((fields.take(tag::STRING)?, fields.last(tag::STRING)?))
}

/// Finds the paged results control of a search. Other controls are ignored unless they are critical.
fn page_control(controls: &[u8], operation: u8) -> DecodeResult<Option<PageRequest<'_>>> {
    let (mut controls, mut page) = (Reader(controls), None);
    while !controls.0.is_empty() {
        let mut fields = Reader(controls.take(tag::SEQUENCE)?);
        let (oid, is_critical) = (fields.take(tag::STRING)?, fields.flag(tag::BOOLEAN)?);
        let value = fields.optional(tag::STRING)?.unwrap_or_default();
        fields.end()?;
        if oid == PAGED_RESULTS.as_bytes() && operation == tag::SEARCH {
            let mut fields = Reader(Reader(value).last(tag::SEQUENCE)?);
            page = Some(PageRequest { size: fields.number(tag::INTEGER)?, cookie: fields.last(tag::STRING)? });
        } else if is_critical && oid != MANAGE_DSA_IT.as_bytes() && operation != tag::UNBIND {
            return Err(ResultCode::UnavailableCriticalExtension.with("a critical control is not supported"));
        }
    }
    Ok(page)
}

/// An integer from 0 to 2^31 - 1.
fn number(digits: &[u8]) -> DecodeResult<u32> {
    match digits {
        [..=0x7f, rest @ ..] if rest.len() < 4 => {
            Ok(digits.iter().fold(0, |number, digit| (number << 8) | u32::from(*digit)))
        }
        _ => Err(MALFORMED),
    }
}

/// The unread elements of a sequence.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// The tag and the contents of the next element.
    fn any(&mut self) -> DecodeResult<(u8, &'a [u8])> {
        let (header_len, len) = header(self.0)?.ok_or(MALFORMED)?;
        let (tag, (contents, rest)) = (self.0[0], self.0[header_len..].split_at_checked(len).ok_or(MALFORMED)?);
        self.0 = rest;
        Ok((tag, contents))
    }

    fn optional(&mut self, tag: u8) -> DecodeResult<Option<&'a [u8]>> {
        if self.0.first() == Some(&tag) { Ok(Some(self.any()?.1)) } else { Ok(None) }
    }

    fn take(&mut self, tag: u8) -> DecodeResult<&'a [u8]> {
        self.optional(tag)?.ok_or(MALFORMED)
    }

    fn last(&mut self, tag: u8) -> DecodeResult<&'a [u8]> {
        let contents = self.take(tag)?;
        self.end().map(|()| contents)
    }

    fn end(&self) -> DecodeResult<()> {
        if self.0.is_empty() { Ok(()) } else { Err(MALFORMED) }
    }

    fn number(&mut self, tag: u8) -> DecodeResult<u32> {
        number(self.take(tag)?)
    }

    /// A boolean, which is false if it is absent.
    fn flag(&mut self, tag: u8) -> DecodeResult<bool> {
        match self.optional(tag)? {
            None | Some([0]) => Ok(false),
            Some([_]) => Ok(true),
            Some(_) => Err(MALFORMED),
        }
    }

    fn dn(&mut self) -> DecodeResult<&'a str> {
        let text = str::from_utf8(self.take(tag::STRING)?);
        text.map_err(|_| ResultCode::InvalidDnSyntax.with("the DN is not valid UTF-8"))
    }
}
