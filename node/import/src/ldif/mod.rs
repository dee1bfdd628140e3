//! Reads users and groups from LDIF (RFC 2849), as OpenLDAP, Active Directory, FreeIPA and lldap export it.

pub(crate) mod dn;
mod entry;
pub(crate) mod groups;
mod roles;
#[cfg(test)]
mod tests;
mod user;

use std::collections::{BTreeMap, BTreeSet};

use symbolon_api::import::Note;

use self::dn::Dn;
use self::entry::{Entry, EntryReader};
use self::groups::GroupResolver;
use self::roles::{RoleKind, RoleResolver};
use crate::collect::ImportCollector;
use crate::{InputFile, ParseResult, note_at, sniff, text};

/// Reads the entries of all files, in any order. Accounts that have expired by now are disabled.
pub fn read(files: &[InputFile]) -> ParseResult {
    read_at(files, crate::now_s())
}

/// Like [`read`], at a given time in seconds since 1970.
pub fn read_at(files: &[InputFile], now_s: i64) -> ParseResult {
    let mut directory = LdifReader { collector: ImportCollector::new(files), now_s, ..LdifReader::default() };
    for file in files {
        if directory.collector.is_stopped() {
            break;
        }
        if let Err(error) = directory.read_file(file) {
            directory.collector.add_error(error);
        }
    }
    let LdifReader { mut collector, groups, roles, users, token_owners, .. } = directory;
    if !collector.is_stopped() {
        for position in token_owners.iter().filter_map(|owner| users.get(owner)) {
            collector.source.records.users[*position].needs_link = Some(user::LOST_FACTOR_REASON.to_owned());
        }
        groups.assign_groups(&users, &mut collector);
        roles.assign_roles(&mut collector);
    }
    collector.finish(files)
}

/// The entries that were read so far.
#[derive(Default)]
struct LdifReader {
    collector: ImportCollector,
    now_s: i64,
    groups: GroupResolver,
    roles: RoleResolver,
    /// The position of each user in the result, by normalized DN.
    users: BTreeMap<String, usize>,
    /// The normalized DNs of the users who own a FreeIPA OTP token.
    token_owners: BTreeSet<String>,
}

impl LdifReader {
    fn read_file(&mut self, file: &InputFile) -> Result<(), Note> {
        if let Some(message) = sniff::binary_format_error(&file.bytes) {
            return Err(note_at(&file.name, message));
        }
        let text = text::decode(file)?;
        if let Some(message) = sniff::other_format(&text, "LDIF") {
            return Err(crate::note_with_reason(&file.name, message));
        }
        let before = self.collector.source.records.users.len();
        for entry in EntryReader::new(&file.name, sniff::split_lines(&text)) {
            if let Err(error) = entry.and_then(|entry| self.add_entry(&entry)) {
                self.collector.add_error(error);
            }
            if self.collector.is_stopped() {
                return Ok(());
            }
        }
        self.collector.note_suspected_hashes(before);
        let without_id =
            self.collector.source.records.users[before..].iter().filter(|user| user.sub.is_none()).count();
        if without_id > 0 {
            let message = format!(
                "users without entryUUID, objectGUID or ipaUniqueID get a new sub: {without_id}. If the export omitted \
                 operational attributes, it also omitted account locks: run ldapsearch with '*' '+'"
            );
            self.collector.add_note(&file.name, message);
        }
        Ok(())
    }

    fn add_entry(&mut self, entry: &Entry) -> Result<(), Note> {
        let error = |message: String| note_at(&entry.location, message);
        let dn =
            Dn::parse(&entry.dn).ok_or_else(|| error("the DN is not valid (RFC 4514): correct it".to_owned()))?;
        self.token_owners.extend(entry.text_values("ipatokenowner").filter_map(Dn::parse).map(|owner| owner.key));
        // Exports for replication include deleted entries.
        let is_deleted = entry.has_any("objectclass", &["nsTombstone"]) || entry.has_any("isdeleted", &["true"]);
        if is_deleted || dn.is_freeipa_internal() {
            return Ok(());
        }
        // Some directories add posixGroup to a user's own entry.
        if user::is_user(entry) {
            self.add_user(entry, &dn).map_err(error)
        } else if groups::is_group(entry) {
            self.groups.add_group(entry, dn, &mut self.collector).map_err(error)
        } else if let Some(kind) = RoleKind::from_entry(entry) {
            self.roles.add_role(entry, &dn, kind).map_err(error)
        } else {
            if entry.has_attribute("userpassword") {
                self.collector
                    .add_note(&entry.location, "this entry has a password but is not a user, and is not imported");
            }
            Ok(())
        }
    }

    fn add_user(&mut self, entry: &Entry, dn: &Dn) -> Result<(), String> {
        let Some(user) = user::convert_user(entry, dn, self.now_s, &mut self.collector)? else { return Ok(()) };
        let position = self.collector.source.records.users.len();
        if let Some(first) = self.users.get(&dn.key) {
            let first = &self.collector.source.records.users[*first].location;
            return Err(format!("this entry has the same DN as the one at {first}: remove one of them"));
        }
        self.roles.add_user(entry, dn, position)?;
        self.users.insert(dn.key.clone(), position);
        self.groups.add_user(entry, &user.name);
        self.collector.add_user(user);
        Ok(())
    }
}
