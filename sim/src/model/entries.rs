//! Specifies when one value of an expiring entry includes another. Checks use this order instead of the product's
//! merge, whose errors they would otherwise share.

use symbolon_core::config::MAX_SESSION_CLIENTS;
use symbolon_core::state::{
    AppSessions, DeviceRequest, EntryKind, EntryValue, GrantId, MAX_APP_SESSIONS, MAX_LISTED_PER_USER,
    SessionClients, TAG_BYTES,
};

/// The length of a rotation's index, and of a time in a session list. Both are big-endian, so they compare as bytes.
const NUMBER_BYTES: usize = 4;
/// The length of the kind and the ID that follow the expiry in a line of a session list.
const LINE_NAME_BYTES: usize = 17;

/// Whether `value` records everything that `part` does.
pub fn includes(kind: EntryKind, value: &EntryValue, part: &EntryValue) -> bool {
    if value == part {
        return true;
    }

    let is_included = match kind {
        EntryKind::REDEMPTION => Some(*value == GrantId::revoked_value()),
        EntryKind::USER_CODE => Some(includes_device_request(value, part)),
        EntryKind::ROTATION => includes_rotation(value.bytes(), part.bytes()),
        EntryKind::SESSION_CLIENTS => includes_session_clients(value, part),
        EntryKind::APP_SESSIONS => includes_app_sessions(value, part),
        EntryKind::LISTED => includes_session_list(value.bytes(), part.bytes()),
        _ => None,
    };
    // Other kinds, and malformed values, are ordered by their bytes.
    is_included.unwrap_or_else(|| value.bytes() > part.bytes())
}

/// Whether `value` may contain some of what changed an entry from `before` to `after`. A concurrent
/// redemption on another node does not count, because its value identifies its request.
pub fn may_include_change(
    kind: EntryKind,
    value: &EntryValue,
    before: Option<&EntryValue>,
    after: &EntryValue,
) -> bool {
    if before.is_some_and(|before| includes(kind, before, value)) {
        return false;
    }

    match kind {
        // A change from no redemption to a revoked grant may have passed through any redemption.
        EntryKind::REDEMPTION => includes(kind, value, after) || before.is_none() && includes(kind, after, value),
        _ => true,
    }
}

/// An approval includes its request, and a denial includes everything.
fn includes_device_request(value: &EntryValue, part: &EntryValue) -> bool {
    match (DeviceRequest::read(value), DeviceRequest::read(part)) {
        (DeviceRequest::Denied, _) => true,
        (DeviceRequest::Allowed(approved, _), DeviceRequest::Pending(pending)) => approved == pending,
        _ => false,
    }
}

/// The use of a later token includes that of an earlier one. For one index, the first use counts, and a fork includes
/// every token.
fn includes_rotation(value: &[u8], part: &[u8]) -> Option<bool> {
    let (index, value) = value.split_at_checked(NUMBER_BYTES)?;
    let (part_index, part) = part.split_at_checked(NUMBER_BYTES)?;
    if index != part_index {
        return Some(index > part_index);
    }

    let (tag, first_use) = value.split_at_checked(TAG_BYTES)?;
    let (part_tag, part_use) = part.split_at_checked(TAG_BYTES)?;
    Some((tag == part_tag || tag == [0xff; TAG_BYTES]) && first_use <= part_use)
}

fn includes_session_clients(value: &EntryValue, part: &EntryValue) -> Option<bool> {
    let apps = SessionClients::read(value)?.apps;
    Some(SessionClients::read(part)?.apps.iter().all(|(app, was_notified)| match apps.get(app) {
        Some(is_notified) => *is_notified || !was_notified,
        None => apps.range::<String, _>(..app).count() >= MAX_SESSION_CLIENTS,
    }))
}

/// Each session of `part` is present in the same or a later version, or was displaced by later sessions.
fn includes_app_sessions(value: &EntryValue, part: &EntryValue) -> Option<bool> {
    let sessions = AppSessions::read(value)?.sessions;
    Some(AppSessions::read(part)?.sessions.iter().all(|session| {
        let later = || sessions.iter().filter(|other| *other >= session);
        later().any(|other| other.sid == session.sid) || later().count() >= MAX_APP_SESSIONS
    }))
}

/// Each line of `part` has expired, is present in the same or a later version, or was displaced by later lines.
fn includes_session_list(value: &[u8], part: &[u8]) -> Option<bool> {
    let (modified, lines) = value.split_at_checked(NUMBER_BYTES)?;
    let (part_modified, part_lines) = part.split_at_checked(NUMBER_BYTES)?;
    let name = NUMBER_BYTES..NUMBER_BYTES + LINE_NAME_BYTES;

    let has_lines = split_lines(part_lines).all(|line| {
        let later = || split_lines(lines).filter(|other| *other >= line);
        line < modified
            || later().any(|other| other.get(name.clone()) == line.get(name.clone()))
            || later().filter(|other| other.get(NUMBER_BYTES) == line.get(NUMBER_BYTES)).count()
                >= MAX_LISTED_PER_USER
    });
    Some(has_lines && modified >= part_modified)
}

/// Splits lines that each begin with their length.
fn split_lines(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first()?;
        let (line, rest) = rest.split_at_checked(usize::from(*length))?;
        bytes = rest;
        Some(line)
    })
}
