//! Reads an Authelia installation whose users are in an LDAP directory. Without a users file, each name in the exports
//! and in denials becomes a record, which the node looks up in its own directory.

use symbolon_api::import::{ImportedUser, Note};
use symbolon_core::state::name::normalize_name;

use super::{Config, Reader};
use crate::representable::check_username_case;
use crate::{MAX_USERS, note_at};

impl Reader {
    /// The position of a user in the records. A directory user is added at their first mention.
    pub(super) fn find_or_add_user(&mut self, name: &str, location: &str) -> Option<usize> {
        if !self.source.has_directory {
            return self.users.get(name).copied();
        }

        // Directories ignore case, so all spellings belong to one account.
        let key = normalize_name(name);
        if let Some(position) = self.users.get(&key) {
            return Some(*position);
        }

        let position = self.source.records.users.len();
        if position == MAX_USERS {
            let problem = format!("the files name more than {MAX_USERS} users, which is the limit of one import");
            return self.record_if_error(Err(note_at(location, problem)));
        }
        if let Err(problem) = check_username_case(name) {
            self.add_note(location, problem);
        }

        let user = ImportedUser { name: name.into(), location: location.into(), ..ImportedUser::default() };
        self.source.records.users.push(user);
        self.users.insert(key, position);
        Some(position)
    }

    /// Notes what the directory's settings must provide, because the import does not change them.
    pub(super) fn note_directory_settings(&mut self, config: &Config<'_>) -> Result<(), Note> {
        let ldap = config.get(&["authentication_backend", "ldap"])?;
        self.add_note(
            ldap.location(),
            "the LDAP settings are not imported: check that directory.people and directory.filter admit only the \
             users whom Authelia admitted",
        );

        if !self.groups.is_empty() {
            let names = Vec::from_iter(self.groups.iter().map(String::as_str)).join(", ");
            let message = format!("these groups get members only if directory.groups covers them: {names}");
            self.add_note(ldap.location(), message);
        }

        if config.is_enabled(&["duo_api"])? {
            self.add_note(
                config.get(&["duo_api"])?.location(),
                "directory users whom the files do not name can sign in without Duo: require two-factor \
                 authentication with a policy",
            );
        }
        Ok(())
    }
}
