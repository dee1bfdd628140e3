//! Imports users whose passwords, profiles and groups stay in the connected directory.
//!
//! A record writes what the user's first sign-in would, and adds the source's subjects, factors and denials. Both
//! derive the same name and `sub`, so an import and a concurrent sign-in on another node converge on one user.

use serde_json::json;

use super::users::earlier_import_marker;
use super::{Consequence, Import, ImportPass, RecordProblem, UserRecord};
use crate::config::Upstream;
use crate::fault::{Invalid, Message};
use crate::login::{ExternalIdentity, imported};
use crate::request::{Change, DirectoryResponse, Revocation};
use crate::state::name::{is_same_name, normalize_name};
use crate::state::{
    CollectionValue, Credential, FormerSubjects, Group, Profile, Sub, SubjectOwner, SubjectOwnership,
    UpstreamIdentity, View, status,
};

impl Import {
    /// The position and name of each user whose [`UserRecord::directory_account`] the caller must look up.
    pub fn directory_lookups(&self, state: &View) -> Vec<(usize, String)> {
        if !self.options.directory || state.directory().is_none() {
            return Vec::new();
        }

        let users = self.records.users.iter().enumerate();
        let pending = users.filter(|(_, user)| earlier_import_marker(state, &self.options, user).is_none());
        pending.filter_map(|(at, user)| Some((at, self.options.username(&user.name)?.to_owned()))).collect()
    }
}

pub(super) fn connected_directory(state: &View) -> Result<&Upstream, Invalid> {
    state.directory().ok_or_else(|| {
        let message = Message::new(
            "import_no_directory",
            "the users are in an LDAP directory, but this node has none: connect it with `symbolon settings set \
             directory`, or add a users file",
            &[],
        );
        Invalid::with_message("directory", message)
    })
}

/// The DNs of the directory groups that the settings map to a group.
fn mapped_sources<'a>(state: &View, directory: &'a Upstream, group: &str) -> Vec<&'a str> {
    let mappings = directory.groups.iter().filter(|(_, target)| state.group_key(target) == group);
    mappings.map(|(source, _)| source.as_str()).collect()
}

/// Whether a group has no members other than those of the directory group with its name. An imported access rule can
/// then name it without admitting further users.
fn mirrors_directory_group(state: &View, directory: &Upstream, group: &str) -> bool {
    let sources = mapped_sources(state, directory, group);
    let is_namesake = |source: &&str| {
        let first_value = source.split(',').next().and_then(|rdn| rdn.rsplit('=').next());
        first_value.is_some_and(|name| is_same_name(name, group))
    };
    let is_from_directory = |user: &str| {
        state.credential(user).is_some_and(Credential::is_in_directory)
            && state
                .get::<Sub>(user)
                .is_some_and(|sub| !sources.is_empty() || state.is_in_directory_namesake(user, *sub, group))
    };

    state.group_key(group) == group
        && sources.iter().all(is_namesake)
        && state.members_after(group, "").all(is_from_directory)
}

/// The account of a record. `None` if the directory has no such user.
fn identity_of(user: &UserRecord, directory: &Upstream) -> Result<Option<ExternalIdentity>, RecordProblem> {
    let has_password = user.password.is_some() || user.password_hash.is_some();
    let has_profile = user.profile.as_object().is_some_and(|profile| !profile.is_empty());
    if has_password || has_profile || user.administrator || !user.groups.is_empty() {
        return Err(RecordProblem(Message::new(
            "import_directory_fields",
            "the directory provides this user's password, profile, groups and role: remove them from the record",
            &[],
        )));
    }

    match user.directory_account.clone() {
        Some(DirectoryResponse::Person { subject, claims }) => {
            Ok(Some(ExternalIdentity { upstream: directory.name.clone(), subject, claims, authenticated: None }))
        }
        Some(DirectoryResponse::Nobody) => Ok(None),
        Some(DirectoryResponse::Silent) | None => Err(RecordProblem(Message::new(
            "import_not_looked_up",
            "the user could not be looked up in the directory: run the import again",
            &[],
        ))),
    }
}

impl ImportPass<'_> {
    /// Whether a group of the source may join an existing one without a mapping. `None` unless the import is from the
    /// directory.
    pub(super) fn is_directory_group(&self, group: &str) -> Option<bool> {
        let directory = self.on.state.directory().filter(|_| self.options.directory)?;
        Some(mirrors_directory_group(self.on.state, directory, group))
    }

    pub(super) fn add_directory_user(&mut self, user: &UserRecord, raw_name: &str) -> Result<(), RecordProblem> {
        let state = self.on.state;
        let directory = connected_directory(state)?;
        let Some(identity) = identity_of(user, directory)? else {
            self.report.users.skipped += 1;
            self.add_notices(&user.location, raw_name, vec![unknown_user_notice()]);
            return Ok(());
        };

        let mut consequences = Vec::new();
        let account = UpstreamIdentity::id(directory.account_issuer(), &identity.subject);
        let owner = state.upstream_identity(&account);
        let (name, sub) = match owner {
            Some(owner) => (owner.user.clone(), owner.sub),
            None => self.create_directory_user(identity, directory, raw_name, &mut consequences)?,
        };
        // The state does not contain this batch's users yet.
        if !self.directory_users.insert(name.clone()) || !self.directory_users.insert(account.clone()) {
            return Err(same_user_error(&name));
        }
        consequences.extend(owner.map(|_| existing_user_notice()));
        if !is_same_name(state.user_name(&name), &user.name) {
            consequences.push(other_name_notice(&user.name));
        }

        self.add_former_subjects(user, &name, sub)?;
        let has_lost_factor = self.add_factors(user, &name, sub, &mut consequences)?;
        for app in &user.denied_apps {
            self.deny_app_access(&name, sub, app)?;
        }

        consequences.extend(user.disabled.then_some(Consequence::Disabled));
        // An account that was unlinked from a disabled user, or whose user was deleted, stays locked out as at a sign-in.
        let is_locked_out = state.is_upstream_disabled(&account) || state.has_deleted_owner(&account);
        if has_lost_factor || user.disabled || owner.is_none() && is_locked_out {
            self.changes.push(Change::deny(status::USERS, &name));
            self.changes.extend(Change::revoke(Revocation::Delegations(&name, self.on.now.wall), state));
        }

        // Even a user who is new here may have signed in on another node, without the factor or the denials.
        self.changes.extend(Change::revoke(Revocation::User(&name), state));
        self.mark_user_imported(user, &name, sub)?;

        self.report.users.existing += usize::from(owner.is_some());
        self.report.users.created += usize::from(owner.is_none());
        self.add_notices(&user.location, &name, consequences);
        Ok(())
    }

    fn create_directory_user(
        &mut self,
        mut identity: ExternalIdentity,
        directory: &Upstream,
        raw_name: &str,
        consequences: &mut Vec<Consequence>,
    ) -> Result<(String, Sub), RecordProblem> {
        let state = self.on.state;
        let namesake = state.user_with_same_name(raw_name);
        if namesake.is_some_and(|user| !state.credential(&user).is_some_and(Credential::is_in_directory)) {
            return Err(RecordProblem(Message::new(
                "import_local_namesake",
                "a local user has the name {name:?}: leave the directory user out with --skip-user, or, if \
                 directory.login includes mail, import them with --map-user NAME=ADDRESS",
                &[&raw_name],
            )));
        }

        // A locked account has no claims. It is imported all the same, because it needs its factor once it is unlocked.
        identity.claims.entry("preferred_username").or_insert_with(|| json!(raw_name));
        let address = identity.claims.get("email").and_then(|email| email.as_str()).map(normalize_name);
        if address.is_some_and(|address| !self.verified_addresses.insert(address)) {
            identity.claims.remove("email_verified");
        }

        let groups = identity.initial_groups(state, directory);
        if groups.contains(state.admin_group()) {
            consequences.push(Consequence::Administrator);
        } else if groups.contains(state.helper_group()) {
            consequences.push(Consequence::HelpDesk);
        }

        let account = UpstreamIdentity::id(directory.account_issuer(), &identity.subject);
        let (name, sub, changes) = identity.create_user(self.on, directory, &account)?;
        self.changes.extend(changes);
        for change in identity.sync_changes(state, directory, &name, sub) {
            // An earlier record of the batch may have created the same group.
            let group = change.cell().filter(|cell| cell.collection == Group::COLLECTION);
            if group.is_none_or(|cell| self.new_groups.insert(cell.id.to_string())) {
                self.changes.push(change);
            }
        }
        Ok((name, sub))
    }

    /// Stores the `sub` values that apps received from the source.
    fn add_former_subjects(&mut self, user: &UserRecord, name: &str, sub: Sub) -> Result<(), RecordProblem> {
        let state = self.on.state;
        let by_app = self.app_subjects(user, |app| self.is_app_of_source(app));
        let mut former = FormerSubjects { sub, public: user.sub.clone(), by_app };
        if former.all().next().is_none() {
            return Ok(());
        }

        let owner = SubjectOwner { sub, user: Some(name.to_owned()), former: None };
        for subject in former.all() {
            FormerSubjects::check_subject(subject)?;
            if state.subject_ownership(subject) != Some(SubjectOwnership::User(name.to_owned())) {
                imported::check_subject_unused(state, subject)?;
                self.changes.push(Change::put(SubjectOwner::id(subject), &owner)?);
            }
        }

        // Apps already rely on the subjects of an earlier import.
        if let Some(earlier) = state.former_subjects(name, sub) {
            if earlier.public.as_ref().is_some_and(|old| former.public.get_or_insert_with(|| old.clone()) != old) {
                return Err(same_user_error(name));
            }
            for (app, old) in &earlier.by_app {
                if former.by_app.insert(app.clone(), old.clone()).is_some_and(|new| new != *old) {
                    return Err(same_user_error(name));
                }
            }
        }
        self.changes.push(Change::put(name, &former)?);
        Ok(())
    }

    /// Stores the source's factors. Returns true if the directory password alone would sign the user in, although the
    /// source required more.
    fn add_factors(
        &mut self,
        user: &UserRecord,
        name: &str,
        sub: Sub,
        consequences: &mut Vec<Consequence>,
    ) -> Result<bool, RecordProblem> {
        if self.on.state.has_second_factor(name) {
            consequences.extend((user.totp.is_some() || !user.passkeys.is_empty()).then(own_factors_notice));
            return Ok(false);
        }

        // The position and the profile matter only for a password, which the record does not have.
        let mut reported = Vec::new();
        let credentials = self.import_credentials(0, user, name, (sub, &Profile::default()), &mut reported)?;
        self.changes.extend(credentials.changes);
        consequences.extend(reported.into_iter().filter_map(|consequence| match consequence {
            Consequence::NeedsLink(reason) | Consequence::PasswordLost(reason) => Some(lost_factor_notice(&reason)),
            Consequence::NoPassword => None,
            other => Some(other),
        }));
        Ok(credentials.needs_link)
    }
}

fn same_user_error(name: &str) -> RecordProblem {
    RecordProblem(Message::new(
        "import_same_directory_user",
        "another record or an earlier import also belongs to the user {name:?}: leave one out with --skip-user",
        &[&name],
    ))
}

fn unknown_user_notice() -> Consequence {
    Consequence::Directory(Message::new(
        "import_not_in_directory",
        "not found in the directory, so their second factors, denials and sub are not imported: unless the user has \
         left, check directory.people, directory.filter and directory.login, and repeat the import",
        &[],
    ))
}

fn existing_user_notice() -> Consequence {
    Consequence::Directory(Message::new(
        "import_already_signed_in",
        "already has an account here, and is signed out; an imported sub replaces the one that apps have received",
        &[],
    ))
}

fn other_name_notice(former: &str) -> Consequence {
    Consequence::Directory(Message::new(
        "import_username_changed",
        "was named {name:?} in the source: rename the account in apps that match it by name",
        &[&former],
    ))
}

fn own_factors_notice() -> Consequence {
    Consequence::Directory(Message::new(
        "import_factors_kept",
        "keeps the second factors that were set up here, instead of the source's: confirm that the user set them up",
        &[],
    ))
}

fn lost_factor_notice(reason: &str) -> Consequence {
    Consequence::Directory(Message::new(
        "import_factor_lost",
        "is disabled, because the directory password alone would sign them in: run `symbolon user enable NAME` when \
         they can set up a new second factor; reason: {problem}",
        &[&reason],
    ))
}
