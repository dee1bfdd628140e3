//! Lists a user's sessions and connected apps. Each user has one replicated, expiring list, with a short binary
//! record (a line) for each session or app. The list is for display only: losing a line neither ends a session nor
//! grants access.
//!
//! One entry per user uses less memory than many small ones, and lets the merge enforce the limit on every node. It is
//! written after the response, so a sign-in never waits for it.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::compact::{CollectTree, CompactSort};
use crate::crdt::Hlc;
use crate::state::{
    Client, CollectionValue, Consent, EntryId, EntryKind, EntryValue, RevocationMark, RevocationStamp, Sub, View,
    WriteVector,
};
use crate::time::Wall;

/// The maximum number of sessions, and of apps, listed per user. Those that expire last are kept.
pub const MAX_LISTED_PER_USER: usize = 32;
/// The longest line, in bytes. Its length is stored before it.
const MAX_LINE_BYTES: usize = 62;

/// The kinds of lines. The kind is the first byte of a line's name.
const BROWSER_LINE: u8 = 1;
const APP_LINE: u8 = 2;
/// Each line begins with its expiry in seconds, so that lines sort by expiry. The line's name follows.
const EXPIRY_BYTES: usize = 4;
const NAME_END: usize = EXPIRY_BYTES + 17;
/// Length of the part of an app's name that identifies the client. The rest is the beginning of the session id.
const CLIENT_HASH_BYTES: usize = 12;
/// The part of an app's name in a line that identifies the client.
pub(in crate::state) type ClientIdHash = [u8; CLIENT_HASH_BYTES];
/// Flags of an app.
const DEVICE_FLAG: u8 = 1;
const OFFLINE_ACCESS_FLAG: u8 = 2;

/// A browser session in a user's list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedSession {
    /// The id of the session, by which it can be ended.
    pub sid: [u8; 16],
    /// When it was opened.
    pub since: Wall,
    /// When it expires.
    pub expires: Wall,
    /// The browser, as a numeric code that nodes assign; 0 if the browser is unknown.
    pub browser: u8,
    /// The network address from which the session was opened, if nodes know the addresses of callers.
    pub address: Option<IpAddr>,
}

/// An app with access to a user's data: the user is signed in to it, it has a valid token, or the user's consent lets it
/// obtain tokens without a consent page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListedApp {
    /// The client's id.
    pub client: String,
    /// The client's name.
    pub name: String,
    /// The time since which the app has had access, as far as the lists show.
    pub since: Wall,
    /// When the user last signed in to the app or gave it consent.
    pub latest: Wall,
    /// The scopes that the user approved. Empty for an app that requires no consent.
    pub scopes: BTreeSet<String>,
    /// Whether the app is a device without a browser.
    pub is_device: bool,
    /// Whether the app keeps its access after the user signs out (`offline_access`).
    pub stays_connected: bool,
}

/// What the end of one session does to the user's apps, where users may not expect it. Each list has app names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignOutEffects {
    /// The devices that were connected in the session, and cannot renew their access after it.
    pub disconnected_devices: Vec<String>,
    /// The apps with `offline_access`, which no sign-out of a single session ends.
    pub remaining_apps: Vec<String>,
}

/// The details of a sign-in to an app that a user's list records.
#[derive(Clone, Copy, Debug, Default)]
pub struct AppListing<'a> {
    /// The client's id.
    pub client: &'a str,
    /// The session in which the app obtained access.
    pub sid: [u8; 16],
    /// Whether the app is a device without a browser.
    pub is_device: bool,
    /// Whether the app keeps its access after the user signs out (`offline_access`).
    pub stays_connected: bool,
    /// When the app's first access token expires, if it has one. Signing out does not revoke that token.
    pub token_expires: Option<Wall>,
}

/// The fields common to the lines for sessions and apps.
pub(in crate::state) struct SessionListItem<'a> {
    expires: Wall,
    kind: u8,
    name: [u8; 16],
    pub(in crate::state) since: Wall,
    /// The greatest timestamp in the stamp of the session or token.
    revoked: u64,
    extra: &'a [u8],
}

/// The ID of the entry that contains a user's list.
pub const fn list_entry_id(sub: Sub) -> EntryId {
    EntryId::new(EntryKind::LISTED, sub.0)
}

impl ListedSession {
    /// The id of the session as text: 32 hexadecimal digits.
    pub fn id(&self) -> String {
        format!("{:032x}", u128::from_be_bytes(self.sid))
    }

    /// The value that lists this session alone. `known` is its stamp.
    pub fn write(&self, known: &RevocationStamp) -> EntryValue {
        let address = match self.address {
            Some(IpAddr::V4(address)) => address.octets().to_vec(),
            Some(IpAddr::V6(address)) => address.octets().to_vec(),
            None => Vec::new(),
        };
        let extra = [&[self.browser][..], &address].concat();
        let (expires, since) = (self.expires, self.since);
        SessionListItem {
            expires,
            kind: BROWSER_LINE,
            name: self.sid,
            since,
            revoked: latest_revocation(&known.0, expires),
            extra: &extra,
        }
        .encode_as_list()
    }

    fn from_list_item(line: &SessionListItem<'_>) -> Option<ListedSession> {
        let (browser, address) = line.extra.split_first()?;
        let address = match address.len() {
            4 => address.first_chunk::<4>().map(|octets| Ipv4Addr::from(*octets).into()),
            16 => address.first_chunk::<16>().map(|octets| Ipv6Addr::from(*octets).into()),
            _ => None,
        };
        Some(ListedSession { sid: line.name, since: line.since, expires: line.expires, browser: *browser, address })
    }
}

impl AppListing<'_> {
    /// The value that lists this app alone, with the beginning and the end of its access. `known` is the token's stamp.
    pub fn write(&self, since: Wall, expires: Wall, known: &RevocationStamp) -> EntryValue {
        // Access that outlives sessions is listed once, whatever session it came from.
        let sid = if self.stays_connected { [0; 16] } else { self.sid };
        let client = hash_client_id(self.client);
        let name =
            std::array::from_fn(|at| if at < CLIENT_HASH_BYTES { client[at] } else { sid[at - CLIENT_HASH_BYTES] });
        let device = if self.is_device { DEVICE_FLAG } else { 0 };
        let mut extra = vec![device | if self.stays_connected { OFFLINE_ACCESS_FLAG } else { 0 }];
        extra.extend(self.token_expires.into_iter().flat_map(|at| saturating_seconds(at).to_be_bytes()));

        let expires = self.listed_until(expires);
        SessionListItem {
            expires,
            kind: APP_LINE,
            name,
            since,
            revoked: latest_revocation(&known.0, expires),
            extra: &extra,
        }
        .encode_as_list()
    }

    /// The end of the listing of a sign-in that `expires` at this time. An access token can outlast it.
    pub fn listed_until(&self, expires: Wall) -> Wall {
        expires.max(self.token_expires.unwrap_or_default())
    }
}

impl<'a> SessionListItem<'a> {
    fn decode(line: &'a [u8]) -> Option<SessionListItem<'a>> {
        let (expires, rest) = line.split_first_chunk()?;
        let (kind, rest) = rest.split_first()?;
        let (name, rest) = rest.split_first_chunk()?;
        let (since, rest) = rest.split_first_chunk()?;
        let (revoked, extra) = rest.split_first_chunk()?;
        let (expires, since, revoked) = (decode_time(*expires), decode_time(*since), u64::from_be_bytes(*revoked));
        Some(SessionListItem { expires, kind: *kind, name: *name, since, revoked, extra })
    }

    /// Whether an app's line has this flag.
    fn has_flag(&self, flag: u8) -> bool {
        self.extra.first().is_some_and(|flags| flags & flag != 0)
    }

    /// The expiry of the first access token in an app's line.
    fn token_expires(&self) -> Option<Wall> {
        self.extra.get(1..)?.first_chunk().copied().map(decode_time)
    }

    /// Encodes a list that contains only this line.
    fn encode_as_list(&self) -> EntryValue {
        // The end is rounded up. If the session or token is revoked, the revocation is kept until then, and must not expire first.
        let (since, expires) = (saturating_seconds(self.since), saturating_seconds(self.expires).saturating_add(1));
        let head = [&expires.to_be_bytes()[..], &[self.kind], &self.name, &since.to_be_bytes()].concat();
        let line = [&head[..], &self.revoked.to_be_bytes(), self.extra].concat();
        debug_assert!(line.len() <= MAX_LINE_BYTES, "a line of {} bytes", line.len());
        encode_list(since, [&line[..]])
    }
}

/// Merges two lists. Of two lines with one name, the one that ends last stays. Lines that had ended at the time of the last change are
/// dropped, so no clock is read here.
pub(in crate::state) fn merge_entries(one: &EntryValue, other: &EntryValue) -> EntryValue {
    let mut lines: BTreeMap<&[u8], &[u8]> = BTreeMap::new();
    for line in encoded_lines(one).chain(encoded_lines(other)) {
        let known = lines.entry(&line[EXPIRY_BYTES..NAME_END]).or_insert(line);
        *known = line.max(known);
    }
    let modified = modified_s(one).max(modified_s(other));
    // A line begins with its big-endian expiry, so comparing bytes compares times.
    let is_open = |line: &&[u8]| **line > modified.to_be_bytes()[..];
    let mut lines: Vec<&[u8]> = lines.into_values().filter(is_open).collect();
    lines.sort_unstable_by(|one, other| other.cmp(one));
    let kind =
        |kind: u8| lines.iter().copied().filter(move |line| line[EXPIRY_BYTES] == kind).take(MAX_LISTED_PER_USER);
    encode_list(modified, kind(BROWSER_LINE).chain(kind(APP_LINE)))
}

fn encode_list<'a>(last: u32, lines: impl IntoIterator<Item = &'a [u8]>) -> EntryValue {
    let mut value = last.to_be_bytes().to_vec();
    for line in lines {
        value.push(u8::try_from(line.len()).expect("a line is short"));
        value.extend_from_slice(line);
    }
    EntryValue::new(&value)
}

/// The time of the last change, in seconds.
fn modified_s(value: &EntryValue) -> u32 {
    value.bytes().first_chunk().map_or(0, |last| u32::from_be_bytes(*last))
}

/// The lines of a list. Stops at the first damaged one.
fn encoded_lines(value: &EntryValue) -> impl Iterator<Item = &[u8]> {
    let mut rest = value.bytes().get(EXPIRY_BYTES..).unwrap_or_default();
    std::iter::from_fn(move || {
        let (length, lines) = rest.split_first()?;
        let (line, extra) = lines.split_at_checked(usize::from(*length))?;
        rest = extra;
        (NAME_END..=MAX_LINE_BYTES).contains(&line.len()).then_some(line)
    })
}

fn saturating_seconds(at: Wall) -> u32 {
    u32::try_from(at.seconds()).unwrap_or(u32::MAX)
}

fn decode_time(seconds: [u8; 4]) -> Wall {
    Wall(u64::from(u32::from_be_bytes(seconds)) * 1000)
}

/// The greatest timestamp of these revocations, for a line that ends at `expires`. A session can stay listed if two nodes
/// revoke its user at nearly the same time. A timestamp after the line's end comes from a fast clock, and would hide
/// all later revocations.
fn latest_revocation(revocations: &[WriteVector], expires: Wall) -> u64 {
    let timestamps = revocations.iter().flat_map(|writes| writes.0.iter()).map(|(_, timestamp)| timestamp);
    timestamps.filter(|timestamp| Hlc(*timestamp).wall() <= expires).max().unwrap_or_default()
}

/// A short hash of a client's id.
pub(in crate::state) fn hash_client_id(client: &str) -> ClientIdHash {
    let hash = blake3::hash(client.as_bytes());
    std::array::from_fn(|at| hash.as_bytes()[at])
}

/// The apps in a user's list, including those whose access has ended.
pub(in crate::state) fn app_lines(list: &EntryValue) -> impl Iterator<Item = (ClientIdHash, SessionListItem<'_>)> {
    let apps = encoded_lines(list).filter_map(SessionListItem::decode).filter(|line| line.kind == APP_LINE);
    apps.filter_map(|line| Some((*line.name.first_chunk()?, line)))
}

impl ListedApp {
    /// Adds an app's line to this summary.
    fn add_line(&mut self, line: &SessionListItem<'_>) {
        self.since = if self.since == Wall(0) { line.since } else { self.since.min(line.since) };
        self.latest = self.latest.max(line.since);
        self.is_device |= line.has_flag(DEVICE_FLAG);
        self.stays_connected |= line.has_flag(OFFLINE_ACCESS_FLAG);
    }
}

impl View {
    /// The sessions in which a user is signed in, the latest first. There may be others that are not listed.
    pub fn sessions_of(&self, user: &str, now: Wall) -> Vec<ListedSession> {
        let lines =
            self.session_list_lines(user, BROWSER_LINE, now).filter(|line| self.is_session_active(line, user));
        let mut sessions: Vec<ListedSession> =
            lines.filter_map(|line| ListedSession::from_list_item(&line)).collect();
        sessions.compact_sort_by_key(|session| std::cmp::Reverse((session.since, session.sid)));
        sessions
    }

    /// One of the sessions in [`View::sessions_of`], by its id.
    pub fn listed_session(&self, user: &str, sid: [u8; 16], now: Wall) -> Option<ListedSession> {
        ListedSession::from_list_item(
            &self
                .session_list_lines(user, BROWSER_LINE, now)
                .find(|line| line.name == sid && self.is_session_active(line, user))?,
        )
    }

    /// The user for whom a session is listed. This reads the lists of all users.
    pub(crate) fn session_owner(&self, sid: [u8; 16]) -> Option<&str> {
        let has_session =
            |list: &EntryValue| encoded_lines(list).filter_map(SessionListItem::decode).any(|line| line.name == sid);
        let mut lists = self.entries.range(list_entry_id(Sub([0; 16]))..=list_entry_id(Sub([u8::MAX; 16])));
        let (list, _) = lists.find(|&(id, _)| self.entries.get(id).is_some_and(has_session))?;
        self.find_user_by_sub(Sub(list.id))
    }

    /// Whether a user is signed in in some browser, according to [`View::sessions_of`].
    pub fn is_signed_in(&self, user: &str, now: Wall) -> bool {
        let list = self.get::<Sub>(user).and_then(|sub| self.entries.get(&list_entry_id(*sub)));
        // The list is checked first, and usually settles the answer. `sessions_of` also decodes the user's profile,
        // which then stays in memory.
        list.is_some_and(|list| self.has_active_session(list, user, now)) && !self.sessions_of(user, now).is_empty()
    }

    /// Whether a list of this user has a session that is open.
    pub(in crate::state) fn has_active_session(&self, list: &EntryValue, user: &str, now: Wall) -> bool {
        let mut sessions =
            encoded_lines(list).filter_map(SessionListItem::decode).filter(|line| line.kind == BROWSER_LINE);
        sessions.any(|line| !self.has_expired(line.expires, now) && self.is_session_active(&line, user))
    }

    /// Whether the session in this line has not been ended by a logout or a revocation.
    fn is_session_active(&self, line: &SessionListItem<'_>, user: &str) -> bool {
        let has_ended = self.entries.contains(&EntryId::session(line.name));
        !has_ended && !self.has_later_revocation(&RevocationMark::of_user(user), line)
    }

    /// The apps that have [access](ListedApp) to a user's data, sorted by client ID.
    pub fn apps_of(&self, user: &str, now: Wall) -> Vec<ListedApp> {
        let allowed = self.consents(user).filter_map(|(client, _)| Some((client, self.consented_app(user, client)?)));
        let mut apps: BTreeMap<&str, ListedApp> = allowed.collect_tree();
        let lines: Vec<SessionListItem<'_>> = self.session_list_lines(user, APP_LINE, now).collect();
        // Clients are scanned only if the user has a connected app.
        let unstored = self.consents(user).filter(|(_, consent)| consent.client_name.is_some());
        let clients = self.ids(Client::COLLECTION, "").map(|id| &**id).chain(unstored.map(|(client, _)| client));
        let clients = clients.take_while(|_| !lines.is_empty());
        // Lines store only a hash of the client ID, so each known client is tried.
        for client in clients {
            let id = hash_client_id(client);
            for line in lines
                .iter()
                .filter(|line| line.name.starts_with(&id) && self.is_listed_token_unrevoked(line, user, client, now))
            {
                apps.entry(client).or_default().add_line(line);
            }
        }
        apps.into_iter().filter_map(|(client, app)| self.with_client_name(user, client, app)).collect()
    }

    /// What ending one of the user's sessions does to their apps.
    pub fn sign_out_effects(&self, user: &str, sid: [u8; 16], now: Wall) -> SignOutEffects {
        let is_session_device = |line: &SessionListItem<'_>| {
            line.has_flag(DEVICE_FLAG)
                && !line.has_flag(OFFLINE_ACCESS_FLAG)
                && sid.starts_with(&line.name[CLIENT_HASH_BYTES..])
        };
        let devices = Vec::from_iter(self.session_list_lines(user, APP_LINE, now).filter(is_session_device));

        let mut effects = SignOutEffects::default();
        for app in self.apps_of(user, now) {
            let id = hash_client_id(&app.client);
            let mut own = devices.iter().filter(|line| line.name.starts_with(&id));
            if own.any(|line| self.is_listed_token_unrevoked(line, user, &app.client, now)) {
                effects.disconnected_devices.push(app.name.clone());
            }
            if app.stays_connected {
                effects.remaining_apps.push(app.name);
            }
        }
        effects
    }

    /// The access that one app has to a user's data; `None` if it has none.
    pub fn access_of(&self, user: &str, client: &str, now: Wall) -> Option<ListedApp> {
        let (mut app, id) = (self.consented_app(user, client), hash_client_id(client));
        for line in self.session_list_lines(user, APP_LINE, now).filter(|line| line.name.starts_with(&id)) {
            if self.is_listed_token_unrevoked(&line, user, client, now) {
                app.get_or_insert_default().add_line(&line);
            }
        }
        self.with_client_name(user, client, app?)
    }

    /// Whether an existing app has any access to a user's data, according to [`View::access_of`].
    pub(in crate::state) fn app_has_access(&self, client: &str, user: &str, now: Wall) -> bool {
        let id = hash_client_id(client);
        let mut lines = self.session_list_lines(user, APP_LINE, now).filter(|line| line.name.starts_with(&id));
        lines.any(|line| self.is_listed_token_unrevoked(&line, user, client, now))
            || self.consent(user, client).is_some()
    }

    /// When a user signed in last, here or at an app. The time is known only while one of their sessions or apps is
    /// still listed.
    pub fn last_sign_in(&self, user: &str) -> Option<Wall> {
        let list = self.entries.get(&list_entry_id(*self.get::<Sub>(user)?))?;
        encoded_lines(list).filter_map(SessionListItem::decode).map(|line| line.since).max()
    }

    /// Whether one of the user's listed sessions or apps has not expired, even if it was revoked.
    pub(crate) fn has_unexpired_listing(&self, user: &str, now: Wall) -> bool {
        self.session_list_lines(user, BROWSER_LINE, now)
            .chain(self.session_list_lines(user, APP_LINE, now))
            .next()
            .is_some()
    }

    /// A user's consent for an app, as an item in their list of connected apps.
    fn consented_app(&self, user: &str, client: &str) -> Option<ListedApp> {
        let consent = self.consent(user, client)?;
        let (given, scopes) = (consent.given, consent.scopes.clone());
        Some(ListedApp { since: given, latest: given, scopes, ..ListedApp::default() })
    }

    fn with_client_name(&self, user: &str, client: &str, app: ListedApp) -> Option<ListedApp> {
        let unstored = || self.of_user::<Consent>(user, &Consent::id(user, client))?.client_name.clone();
        let name = self.get::<Client>(client).map(|client| client.name.clone()).or_else(unstored)?;
        Some(ListedApp { client: client.to_owned(), name, ..app })
    }

    /// Whether the access in this line has neither expired nor been revoked.
    pub(in crate::state) fn is_listed_token_valid(
        &self,
        line: &SessionListItem<'_>,
        user: &str,
        client: &str,
        now: Wall,
    ) -> bool {
        !self.has_expired(line.expires, now) && self.is_listed_token_unrevoked(line, user, client, now)
    }

    /// Whether the access in this line has not been revoked.
    fn is_listed_token_unrevoked(&self, line: &SessionListItem<'_>, user: &str, client: &str, now: Wall) -> bool {
        let has_access_token = line.token_expires().is_some_and(|expires| !self.has_expired(expires, now));
        !self.has_later_revocation(&RevocationMark::of_access(user, client), line)
            && (line.has_flag(OFFLINE_ACCESS_FLAG) || has_access_token || !self.has_session_ended(line))
    }

    fn session_list_lines(&self, user: &str, kind: u8, now: Wall) -> impl Iterator<Item = SessionListItem<'_>> {
        let user = self.user(user).filter(|user| !user.is_disabled);
        let list = user.and_then(|user| self.entries.get(&list_entry_id(user.sub)));
        let lines = list.into_iter().flat_map(encoded_lines).filter_map(SessionListItem::decode);
        lines.filter(move |line| line.kind == kind && !self.has_expired(line.expires, now))
    }

    /// Returns true if one of these marks was written after the session or token in this line was issued.
    fn has_later_revocation(&self, marks: &[RevocationMark<'_>], line: &SessionListItem<'_>) -> bool {
        marks.iter().any(|mark| latest_revocation(&[self.revocations(*mark)], line.expires) > line.revoked)
    }

    /// Returns true if the session in which the app obtained access has ended.
    fn has_session_ended(&self, line: &SessionListItem<'_>) -> bool {
        // The line stores only a prefix of the session ID, so all IDs with that prefix are checked.
        let sid = |rest: u8| std::array::from_fn(|at| line.name.get(CLIENT_HASH_BYTES + at).copied().unwrap_or(rest));
        self.entries.range(EntryId::session(sid(0))..=EntryId::session(sid(0xff))).next().is_some()
    }
}

/// The expiry for an entry whose last line expires at the given time.
pub fn list_entry_expiry(expires: Wall) -> Wall {
    expires.after(Duration::from_secs(1))
}
