//! Imports users, with their subjects, memberships and denials.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::groups::GroupTarget;
use super::{Consequence, ImportPass, Options, RecordProblem, UserRecord, apps, check_mapping_unchanged};
use crate::admin::apply_json_patch;
use crate::compact::CollectTree;
use crate::fault::Message;
use crate::login::imported::{self, SourceSubjects};
use crate::request::{Change, DirectoryResponse, SideEffect};
use crate::state::name::{self, normalize_name};
use crate::state::text::check_name;
use crate::state::{
    AppDenial, Client, CollectionValue, FormerSubjects, Group, ImportMarker, Membership, NameClaimError,
    NameClaimant, NameCollision, Namespace, Profile, Sub, SubjectOwner, SubjectOwnership, View,
};

/// The kinds of a user's marker: for a user whom the source identifies by `sub`, and for one who has only a name.
const SUB_MARKER_KIND: &str = "sub";
const NAME_MARKER_KIND: &str = "user";

/// The ID of the marker that an earlier import wrote for this user, who may have had no `sub` then.
pub(super) fn earlier_import_marker(state: &View, options: &Options, user: &UserRecord) -> Option<String> {
    let by_sub = user.sub.iter().map(|sub| options.marker_id(SUB_MARKER_KIND, &SubjectOwner::id(sub)));
    let mut ids = by_sub.chain([options.marker_id(NAME_MARKER_KIND, &normalize_name(&user.name))]);
    ids.find(|id| state.value(ImportMarker::COLLECTION, id).is_some())
}

/// The login name of a user whom the import creates.
pub(super) fn new_login_name(state: &View, options: &Options, user: &UserRecord) -> Option<String> {
    if user.directory_account == Some(DirectoryResponse::Nobody) {
        return None;
    }
    options.username(&user.name).filter(|_| earlier_import_marker(state, options, user).is_none()).map(normalize_name)
}

fn email_hash(user: &UserRecord) -> Option<u64> {
    let hash = blake3::hash(normalize_name(user.profile["email"].as_str()?).as_bytes());
    Some(u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at])))
}

/// The profile, normalized as for any new user.
fn normalized_profile(user: &UserRecord, raw_name: &str, login_name: &str) -> Result<Profile, RecordProblem> {
    let mut profile: Profile = apply_json_patch("user", json!({}), &user.profile)?;
    profile.email = profile.email.as_deref().map(name::email_address).transpose()?;
    profile.name =
        profile.name.or_else(|| Some(name::display_form(raw_name)).filter(|display_name| display_name != login_name));
    Ok(profile)
}

impl<'a> ImportPass<'a> {
    pub(super) fn add_users(&mut self, users: &'a [UserRecord]) {
        let (state, options) = (self.on.state, self.options);
        for (position, user) in users.iter().enumerate() {
            let Some(raw_name) = options.username(&user.name) else {
                self.report.users.skipped += 1;
                continue;
            };
            let outcome = match earlier_import_marker(state, options, user) {
                Some(id) => self.handle_imported_user(user, state.get::<ImportMarker>(&id)),
                None if options.directory => self.add_directory_user(user, raw_name),
                None => self.create_user(position, user, raw_name),
            };
            self.report_if_failed(&user.location, &user.name, outcome);
        }
    }

    fn create_user(&mut self, position: usize, user: &'a UserRecord, raw_name: &str) -> Result<(), RecordProblem> {
        let state = self.on.state;
        let name = self.on.claim_name(Namespace::Users, raw_name, NameClaimant::Automation)?;
        // The state does not contain this batch's users yet, so `claim_name` has not seen their addresses.
        if self.verified_addresses.contains(&name) {
            return Err(NameClaimError::Collision(NameCollision::Address(name)).into());
        }
        let mut profile = normalized_profile(user, raw_name, &name)?;
        let by_app = self.app_subjects(user, |id| self.is_app_of_source(id));
        let (email, is_disabled, source) = (profile.email.as_deref(), user.is_disabled(), &self.options.source);
        let source = SourceSubjects { source, sub: user.sub.as_deref(), by_app: &by_app, email, is_disabled };
        let imported::ImportedSubjects { sub, changes: subjects, .. } =
            imported::derive_subjects(state, &name, source)?;
        profile.sub = Some(sub);
        let mut consequences = Vec::new();
        let credentials = self.import_credentials(position, user, &name, (sub, &profile), &mut consequences)?;
        if credentials.needs_link {
            // A verified address would let the user in through the page for forgotten passwords.
            profile.email_verified = profile.email_verified.filter(|is_verified| !is_verified);
        }
        if let Some(address) = profile.verified_address()
            && (!self.verified_addresses.insert(normalize_name(address))
                || state.is_other_users_email(address, &name))
        {
            consequences.push(Consequence::SharedEmail);
        }
        self.add_name_ids(&profile, &mut consequences);
        self.changes.extend([Change::put(name.as_str(), &profile)?, Change::put(name.as_str(), &sub)?]);
        self.changes.extend(subjects.into_iter().chain(credentials.changes));
        consequences.extend(is_disabled.then_some(Consequence::Disabled));
        for group in self.resolve_user_groups(user, &mut consequences)? {
            self.changes.push(Change::put(Membership::id(&name, &group), &Membership::manual(sub))?);
        }
        for app in &user.denied_apps {
            self.deny_app_access(&name, sub, app)?;
        }
        self.mark_user_imported(user, &name, sub)?;
        self.report.users.created += 1;
        self.add_notices(&user.location, &name, consequences);
        Ok(())
    }

    pub(super) fn mark_user_imported(
        &mut self,
        user: &UserRecord,
        name: &str,
        sub: Sub,
    ) -> Result<(), RecordProblem> {
        let marker = ImportMarker { key: Some(name.to_owned()), sub: Some(sub), ..ImportMarker::default() };
        match &user.sub {
            Some(former) => self.mark_imported(SUB_MARKER_KIND, &SubjectOwner::id(former), &marker),
            None => self.mark_imported(
                NAME_MARKER_KIND,
                &normalize_name(&user.name),
                &ImportMarker { email_hash: email_hash(user), ..marker },
            ),
        }
    }

    /// Reports each `NameID` claim whose value an existing user, or an earlier one of this batch, also has.
    fn add_name_ids(&mut self, profile: &Profile, consequences: &mut Vec<Consequence>) {
        let state = self.on.state;
        for claim in state.name_id_claims().collect_tree::<BTreeSet<_>>() {
            let values = profile
                .claim_values(claim)
                .iter()
                .map(String::as_str)
                .map(normalize_name)
                .collect_tree::<BTreeSet<_>>();
            if values.is_empty() {
                continue;
            }
            let in_use = self.name_ids.entry(claim.to_owned()).or_default();
            if values.iter().any(|value| in_use.contains(value) || state.other_user_has_claim(claim, value, "")) {
                consequences.push(Consequence::SharedNameId(claim.to_owned()));
            }
            in_use.extend(values);
        }
    }

    /// The keys of a new user's groups.
    fn resolve_user_groups(
        &mut self,
        user: &'a UserRecord,
        consequences: &mut Vec<Consequence>,
    ) -> Result<BTreeSet<String>, RecordProblem> {
        let state = self.on.state;
        let (admins, mut groups) = (state.admin_group(), BTreeSet::new());
        let mut is_withheld = user.administrator && !self.options.administrators;
        for group in &user.groups {
            match self.resolve_group(group)? {
                GroupTarget::Group(key) => groups.extend([key]),
                GroupTarget::WithheldRole(_) => is_withheld = true,
                GroupTarget::Deleted(key) => consequences.push(Consequence::GroupDeleted(key)),
                GroupTarget::None => {}
            }
        }
        if user.administrator && self.options.administrators {
            if state.get::<Group>(admins).is_none() && !self.new_groups.contains(admins) {
                return Err(RecordProblem(Message::new(
                    "import_admin_group_missing",
                    "the administrator group {name:?} does not exist: create it first",
                    &[&admins],
                )));
            }
            groups.insert(admins.to_owned());
        }
        consequences.extend(is_withheld.then_some(Consequence::RoleWithheld));
        if groups.contains(admins) {
            consequences.push(Consequence::Administrator);
        } else if groups.contains(state.helper_group()) {
            consequences.push(Consequence::HelpDesk);
        }
        Ok(groups)
    }

    /// The client ID that an app of the source has, or will have.
    fn client_id<'b>(&'b self, app: &'b str) -> &'b str {
        self.options
            .imported_name(self.on.state, apps::MARKER_KIND, app)
            .unwrap_or_else(|| self.options.apps.local_name(app))
    }

    /// Whether an app of the source is still to be imported.
    fn is_pending_app(&self, app: &str) -> bool {
        let (state, options) = (self.on.state, self.options);
        !options.apps.skip.contains(app)
            && !options.was_imported(state, apps::MARKER_KIND, app)
            && state.value(Client::COLLECTION, options.apps.local_name(app)).is_none()
    }

    /// Whether an app was or will be imported. A subject for any other app could impersonate one of its users.
    pub(super) fn is_app_of_source(&self, app: &str) -> bool {
        let (state, options) = (self.on.state, self.options);
        self.is_pending_app(app)
            || options.was_imported(state, apps::MARKER_KIND, app)
                && !options.was_deleted(state, Client::COLLECTION, apps::MARKER_KIND, app)
    }

    /// The user's subjects for the selected apps, by their client IDs here.
    pub(super) fn app_subjects(
        &self,
        user: &UserRecord,
        is_selected: impl Fn(&str) -> bool,
    ) -> BTreeMap<String, String> {
        let selected = user.app_subjects.iter().filter(|(app, _)| is_selected(app));
        selected.map(|(app, subject)| (self.client_id(app).to_owned(), subject.clone())).collect_tree()
    }

    /// Denies a user access to an app, also to one that is skipped or not written yet.
    pub(super) fn deny_app_access(&mut self, user: &str, sub: Sub, app: &str) -> Result<(), RecordProblem> {
        let client = self.client_id(app);
        check_name("denied_apps", client)?;
        let id = AppDenial::id(sub, client);
        if self.on.state.value(AppDenial::COLLECTION, &id).is_none() {
            self.changes.push(Change::put(id, &AppDenial { user: user.to_owned(), by: "import".to_owned() })?);
        }
        Ok(())
    }

    /// Skips a user who was imported before, except for what the source's new apps need to know about them.
    fn handle_imported_user(
        &mut self,
        user: &UserRecord,
        marker: Option<&ImportMarker>,
    ) -> Result<(), RecordProblem> {
        self.report.users.already_imported += 1;
        let Some(ImportMarker { key: Some(name), sub: Some(sub), email_hash: earlier, .. }) = marker else {
            return Ok(());
        };
        // Without a `sub`, the marker matches by name only. A different address suggests a different user.
        if earlier.zip(email_hash(user)).is_some_and(|(earlier, now)| earlier != now) {
            return Err(RecordProblem(Message::new(
                "import_namesake",
                "the user {name:?} was imported from this source with another email address: leave the same \
                 user out with --skip-user, or name a different source with --source",
                &[&name],
            )));
        }
        let mapped =
            self.options.users.map.get(&self.options.user_key(&user.name)).map(|mapped| normalize_name(mapped));
        // The mapping of a directory user selects their account, and not their name here.
        check_mapping_unchanged("user", mapped.as_deref().filter(|_| !self.options.directory), Some(name))?;
        if self.on.state.get::<Sub>(name) != Some(sub) {
            // The imported user no longer has this name, and a new owner must not receive their subjects.
            return Ok(());
        }
        if user.is_disabled() && self.on.state.user(name).is_some_and(|existing| !existing.is_disabled) {
            let consequence = Message::new(
                "import_leaves_enabled",
                "{name:?} is disabled in the source, but was already imported and would stay enabled: disable the user \
                 first, or update existing users from a CSV file",
                &[&name],
            );
            self.on.require_confirmation(SideEffect::StillEnabled, consequence)?;
            self.add_notices(&user.location, name, vec![Consequence::StillEnabled]);
        }
        let first_change = self.changes.len();
        for app in &user.denied_apps {
            if self.is_pending_app(app) {
                self.deny_app_access(name, *sub, app)?;
            }
        }
        self.add_app_subjects(user, name, *sub)?;
        if self.changes.len() > first_change {
            self.add_notices(&user.location, name, vec![Consequence::NewAppsAdded]);
        }
        Ok(())
    }

    fn add_app_subjects(&mut self, user: &UserRecord, name: &str, sub: Sub) -> Result<(), RecordProblem> {
        let (state, mut added) = (self.on.state, self.app_subjects(user, |app| self.is_pending_app(app)));
        let none = FormerSubjects { sub, public: None, by_app: BTreeMap::new() };
        let mut former = state.former_subjects(name, sub).cloned().unwrap_or(none);
        added.retain(|app, subject| !former.by_app.contains_key(app) && Some(&*subject) != user.sub.as_ref());
        if added.is_empty() {
            return Ok(());
        }
        for subject in added.values() {
            match state.subject_ownership(subject) {
                Some(SubjectOwnership::User(owner)) if owner == name => {}
                Some(_) => return Err(super::subject_in_use(subject)),
                None => {
                    let owner = SubjectOwner { sub, user: Some(name.to_owned()), former: None };
                    self.changes.push(Change::put(SubjectOwner::id(subject), &owner)?);
                }
            }
        }
        former.by_app.extend(added);
        self.changes.push(Change::put(name, &former)?);
        Ok(())
    }
}
