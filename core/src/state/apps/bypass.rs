//! Parses and matches bypass entries, such as `GET,POST /api/ 10.0.0.0/8`, which admit requests to a forward auth app
//! without a sign-in.
//!
//! An entry is stored as one canonical string, so that concurrent edits merge whole entries. Separate lists of methods,
//! paths and networks could combine into a grant that no administrator wrote. The syntax is validated only on writes:
//! an item that this build cannot read matches nothing, and leaves the app readable.

use core::net::IpAddr;
use std::collections::BTreeSet;

use crate::config::{MAX_BYPASS_ENTRY_BYTES, MAX_PUBLIC_PATH_BYTES};
use crate::fault::{Invalid, Message};
use crate::state::text::check_text;
use crate::state::{Client, IpNetwork, View, is_public_path};

const FIELD: &str = "bypass";
/// The prefix of every path.
const WHOLE_SITE: &str = "/";
/// The methods of HTTP, WebDAV and CalDAV. Any other word is probably a typo, or a path without its slash.
#[rustfmt::skip]
const METHODS: [&str; 20] = [
    "CONNECT", "COPY", "DELETE", "GET", "HEAD", "LOCK", "MKCALENDAR", "MKCOL", "MOVE", "OPTIONS", "PATCH", "POST",
    "PROPFIND", "PROPPATCH", "PUT", "QUERY", "REPORT", "SEARCH", "TRACE", "UNLOCK",
];

/// The parts of an entry, in their stored order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BypassPart {
    Method,
    Path,
    Network,
}

impl BypassPart {
    /// The part to which an item belongs, if it is valid.
    fn of_item(item: &str) -> BypassPart {
        if item.starts_with('/') {
            BypassPart::Path
        } else if METHODS.iter().any(|method| method.eq_ignore_ascii_case(item)) {
            BypassPart::Method
        } else {
            BypassPart::Network
        }
    }
}

/// The address from which a request reached the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BypassAddress {
    /// A client's own address. It matches every network that contains it.
    Client(IpAddr),
    /// The address of a gateway, which stands for clients from any network. It matches only an item that names it alone.
    Gateway(IpAddr),
}

impl BypassAddress {
    fn is_in(self, network: IpNetwork) -> bool {
        match self {
            BypassAddress::Client(address) => network.contains(address),
            BypassAddress::Gateway(address) => network.is_one_address() && network.contains(address),
        }
    }
}

/// The properties of a request that entries match. One that is unknown or ambiguous is `None`, and matches only entries
/// that do not restrict it.
pub(crate) struct BypassRequest<'a> {
    pub method: Option<&'a [u8]>,
    pub path: Option<&'a [u8]>,
    pub address: Option<BypassAddress>,
}

impl BypassRequest<'_> {
    /// The first part of a stored entry that excludes this request. `None` if the entry matches.
    pub fn mismatch(&self, entry: &str) -> Option<BypassPart> {
        let list = entry.split(' ').find(|list| !list.split(',').any(|item| self.matches(item)))?;
        Some(BypassPart::of_item(list.split(',').next().unwrap_or(list)))
    }

    fn matches(&self, item: &str) -> bool {
        match BypassPart::of_item(item) {
            BypassPart::Method => self.method == Some(item.as_bytes()),
            BypassPart::Path => item == WHOLE_SITE || self.path.is_some_and(|path| covers_path(item, path)),
            BypassPart::Network => {
                self.address.is_some_and(|address| IpNetwork::parse(item).is_some_and(|it| address.is_in(it)))
            }
        }
    }
}

/// Whether a public path or an entry's path covers a request's path. A final slash makes it a prefix, unless `$` follows.
pub(crate) fn covers_path(pattern: &str, path: &[u8]) -> bool {
    if pattern.ends_with('/') {
        path.starts_with(pattern.as_bytes())
    } else {
        path == pattern.strip_suffix('$').unwrap_or(pattern).as_bytes()
    }
}

/// The normalized items of one entry, indexed by [`BypassPart`].
#[derive(Default)]
struct EntryItems([BTreeSet<String>; 3]);

impl EntryItems {
    fn has(&self, part: BypassPart) -> bool {
        !self.0[part as usize].is_empty()
    }

    /// Whether the entry has methods, paths and networks.
    fn parts(&self) -> [bool; 3] {
        self.0.each_ref().map(|items| !items.is_empty())
    }

    /// The stored form. `typed` is for error messages.
    fn finish(self, typed: &str) -> Result<String, Invalid> {
        let [methods, paths, networks] = &self.0;

        // Methods alone are what remains if another program splits `GET,POST /api/` at its comma.
        if paths.is_empty() && networks.is_empty() {
            return Err(invalid(Message::new(
                "bypass_entry_incomplete",
                "{entry:?} has an entry without a path or network: add one, or / for the whole site",
                &[&typed],
            )));
        }
        if methods.is_empty() && networks.is_empty() && paths.contains(WHOLE_SITE) {
            return Err(invalid(Message::new(
                "bypass_entry_unlimited",
                "{entry:?} would admit every request: add a method or network, or write /$ for the home page alone",
                &[&typed],
            )));
        }

        let lists = self.0.into_iter().filter(|items| !items.is_empty());
        Ok(Vec::from_iter(lists.map(|items| Vec::from_iter(items).join(","))).join(" "))
    }
}

/// The stored forms of the entries in a text that an administrator typed. Commas separate the items of a part. A comma
/// starts another entry only before a part that the current entry already has, as in `GET /a, POST /b`. All
/// entries of one text must have the same parts.
///
/// # Errors
/// If an item is malformed, an entry is incomplete or unlimited, or the text has two readings.
pub fn parse_bypass_entries(typed: &str) -> Result<Vec<String>, Invalid> {
    check_text(FIELD, typed, MAX_BYPASS_ENTRY_BYTES)?;

    let mut entries: Vec<EntryItems> = Vec::new();
    let mut current = EntryItems::default();
    let mut previous: Option<BypassPart> = None;
    for (position, item) in typed.split(',').flat_map(|words| words.split_whitespace().enumerate()) {
        let part = BypassPart::of_item(item);
        let item = normalized_item(part, item)?;

        if previous.is_some_and(|previous| previous != part) {
            let follows_comma = position == 0;
            match (follows_comma, current.has(part)) {
                (false, false) => {}
                (true, true) => entries.push(std::mem::take(&mut current)),
                // `/api/,10.0.0.0/8` could require both or either, and a wrong guess would publish the path.
                (true, false) | (false, true) => return Err(ambiguous(typed)),
            }
        }
        current.0[part as usize].insert(item);
        previous = Some(part);
    }

    entries.push(current);

    // Splitting `/m 10.0.0.0/8,/n` would publish `/n`. Entries with the same parts never admit more than one would.
    let has_same_parts = entries.iter().all(|entry| entry.parts() == entries[0].parts());
    let stored = entries.into_iter().map(|entry| entry.finish(typed)).collect::<Result<Vec<_>, _>>()?;
    if has_same_parts { Ok(stored) } else { Err(ambiguous(typed)) }
}

/// The stored form of exactly one entry.
///
/// # Errors
/// As [`parse_bypass_entries`], or if the text has several entries.
pub fn normalized_bypass_entry(typed: &str) -> Result<String, Invalid> {
    let [entry] = <[String; 1]>::try_from(parse_bypass_entries(typed)?).map_err(|_| ambiguous(typed))?;
    Ok(entry)
}

/// A network without its host bits. `None` if it is malformed, or includes loopback addresses.
pub fn normalized_bypass_network(typed: &str) -> Option<String> {
    IpNetwork::parse(typed).filter(|it| !it.overlaps_loopback()).map(|it| it.truncated().to_string())
}

fn normalized_item(part: BypassPart, item: &str) -> Result<String, Invalid> {
    match part {
        BypassPart::Method => Ok(item.to_ascii_uppercase()),
        BypassPart::Path => normalized_path(item),
        BypassPart::Network => normalized_network(item),
    }
}

fn normalized_path(item: &str) -> Result<String, Invalid> {
    let path = item.strip_suffix('$').unwrap_or(item);
    if path != WHOLE_SITE && !is_public_path(path) {
        return Err(invalid(Message::new(
            "bypass_path_invalid",
            "{path:?} is not a valid path: write /health for one path or /api/ for a prefix, outside /.symbolon/, \
             with up to {count} letters, digits and -._~@",
            &[&item, &MAX_PUBLIC_PATH_BYTES],
        )));
    }

    // A path without a final slash is exact anyway.
    Ok(if path.ends_with('/') { item } else { path }.to_owned())
}

fn normalized_network(item: &str) -> Result<String, Invalid> {
    let problem = match IpNetwork::parse(item) {
        None => Message::new(
            "bypass_item_invalid",
            "{item:?} is not an HTTP method, a path or an IP network: write an entry such as GET,POST /api/ 10.0.0.0/8",
            &[&item],
        ),
        Some(network) if network.overlaps_loopback() => Message::new(
            "bypass_network_loopback",
            "{network:?} includes loopback addresses, from which local proxies and tunnels connect: list the \
             clients' network instead",
            &[&item],
        ),
        Some(network) if network != network.truncated() => Message::new(
            "bypass_network_host_bits",
            "{item:?} has host bits set: write {network} for the network, or omit the prefix length for one address",
            &[&item, &network.truncated()],
        ),
        Some(network) => return Ok(network.to_string()),
    };
    Err(invalid(problem))
}

fn ambiguous(typed: &str) -> Invalid {
    invalid(Message::new(
        "bypass_entry_ambiguous",
        "{entry:?} could be one entry or several: separate methods, paths and networks with spaces, and add each \
         entry on its own",
        &[&typed],
    ))
}

fn invalid(problem: Message) -> Invalid {
    Invalid::with_message(FIELD, problem)
}

impl View {
    /// Normalizes and validates `bypass` and `trust_own_origins` of a new or edited app. Stored entries are not checked
    /// again, so that they never block another edit.
    pub(crate) fn prepare_bypass(&self, client: Client, stored: Option<&Client>) -> Result<Client, Invalid> {
        let is_stored = |entry: &String| stored.is_some_and(|stored| stored.bypass.contains(entry));
        let mut bypass: Vec<String> = Vec::new();
        for typed in &client.bypass {
            bypass.extend(if is_stored(typed) { vec![typed.clone()] } else { parse_bypass_entries(typed)? });
        }
        let mut seen = BTreeSet::new();
        bypass.retain(|entry| seen.insert(entry.clone()));

        Ok(Client { bypass, ..client })
    }

    /// Refuses a new bypass entry with a network, if no request at this node could match it.
    pub(crate) fn check_bypass_networks(&self, client: &Client, stored: &Client) -> Result<(), Invalid> {
        let has_network =
            |entry: &&String| entry.split([' ', ',']).any(|item| normalized_bypass_network(item).is_some());
        let mut added = client.bypass.iter().filter(|entry| !stored.bypass.contains(entry));
        match added.find(has_network).filter(|_| self.config.trusts_no_proxy) {
            Some(entry) => Err(invalid(Message::new(
                "bypass_needs_proxies",
                "{entry:?} would match nothing, because this node sees no client addresses: first add your proxy to \
                 http.proxies",
                &[entry],
            ))),
            None => Ok(()),
        }
    }
}
