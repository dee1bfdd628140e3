//! Converts users, with their profiles, memberships and roles.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use symbolon_api::import::ImportedUser;

use super::attributes::{ADDRESS_ATTRIBUTES, INHERITED_GROUPS, STANDARD_CLAIMS, UserField, apply_limits};
use super::credentials::{self, has_second_factor, require_reset_link};
use super::model::{User, non_empty};
use super::{Diagnostics, RealmContext};

/// Required actions that do not protect the account.
const DISPENSABLE_ACTIONS: [&str; 6] = [
    "UPDATE_PROFILE",
    "VERIFY_PROFILE",
    "UPDATE_EMAIL",
    "TERMS_AND_CONDITIONS",
    "UPDATE_USER_LOCALE",
    "CONFIGURE_RECOVERY_AUTHN_CODES",
];

impl<'a> RealmContext<'a> {
    pub(crate) fn convert_users(&self, report: &mut Diagnostics) -> Vec<ImportedUser> {
        let mut records = Vec::with_capacity(self.export.all_users().count());
        for (file, users) in &self.export.users {
            let users = users.iter().enumerate();
            for (index, user) in users.filter(|(_, user)| user.service_account_client_id.is_none()) {
                match non_empty(user.username.as_ref()) {
                    Some(name) => records.push(self.convert_user(user, name, format!("{file}, user {name}"), report)),
                    None => {
                        report.add_error(&format!("{file}, user {}", index + 1), "the user has no username: add one")
                    }
                }
            }
        }
        let is_used = |name: &str| {
            STANDARD_CLAIMS.iter().chain(&ADDRESS_ATTRIBUTES).any(|(_, source)| *source == name)
                || self.mappings.stored.contains(&UserField::Attribute(name))
                || self.mappings.apps.values().any(|app| app.subject == Some(UserField::Attribute(name)))
        };
        let attributes = BTreeSet::from_iter(self.export.all_users().flat_map(|user| user.attributes.names()));
        for name in attributes.into_iter().filter(|name| !is_used(name)) {
            let message = "no imported mapper sends this user attribute to an app, so it is not imported";
            report.add_note(&format!("{}, attribute {name}", self.export.file), message);
        }
        records
    }

    fn convert_user(&self, user: &'a User, name: &str, location: String, report: &mut Diagnostics) -> ImportedUser {
        let mut record = ImportedUser {
            name: name.to_owned(),
            sub: non_empty(user.id.as_ref()).map(str::to_owned),
            profile: convert_profile(user),
            // Keycloak also disables a user who lacks this field.
            disabled: user.enabled != Some(true),
            location: location.clone(),
            ..ImportedUser::default()
        };
        if record.sub.is_none() {
            report.add_note(&location, "the file has no ID for this user, so apps receive a new sub");
        }
        for (client, app) in &self.mappings.apps {
            let sub = app.subject.and_then(|field| field.values_for(user).into_iter().next());
            record.app_subjects.extend(sub.map(|sub| ((*client).to_owned(), sub)));
        }
        self.set_memberships(user, &mut record, report);
        credentials::convert(&self.export.realm, user, &mut record, report);
        self.check_required_actions(user, &mut record, report);
        self.check_sign_in_methods(user, &mut record, report);
        if record.needs_link.is_some() {
            (record.password, record.password_hash) = (None, None);
        } else if self.loses_email_sign_in(user, name) {
            report
                .add_note(&location, "the email address is not verified, so the user must sign in with the username");
        }
        let is_renamed = self.options.import.map_users.keys().any(|old| old.eq_ignore_ascii_case(name));
        let is_verified = record.needs_link.is_none() && record.profile.contains_key("email");
        for (property, changes) in [
            ("username", is_renamed),
            ("email_verified", user.email_verified == Some(true) && !is_verified),
            // A node keeps the spelling of a username as the display name.
            ("name", !record.profile.contains_key("name") && name.contains(char::is_uppercase)),
        ] {
            if changes && !record.disabled {
                report.facts.changed.entry(property.to_owned()).or_insert_with(|| location.clone());
            }
        }
        record
    }

    /// Sets the user's groups, roles and attributes.
    fn set_memberships(&self, user: &'a User, record: &mut ImportedUser, report: &mut Diagnostics) {
        let location = &record.location;
        for path in user.groups.iter().filter(|path| self.groups.group_with_ancestors(path).is_empty()) {
            report.add_error(location, format!("the realm has no group {path:?}: use files from the same export"));
        }
        let (groups, direct, roles) =
            (self.groups.effective_groups(user), self.groups.direct_groups(user), self.effective_roles(user));
        record.groups = groups.iter().map(|group| group.name.clone()).collect();
        record.administrator = self.roles.has_full_control(&roles);
        if !record.administrator && roles.iter().any(|role| self.roles.administers_keycloak(*role)) {
            report.add_note(location, "roles for partial administration of Keycloak grant no rights in Symbolon");
        }
        let (new_names, mut inherited) = (&self.options.import.map_groups, BTreeSet::new());
        for group in groups.iter().filter(|group| direct.iter().all(|own| own.path != group.path)) {
            inherited.insert(new_names.get(&group.name).unwrap_or(&group.path).clone());
        }
        let is_direct = |name: &&String| direct.iter().any(|group| new_names.get(&group.name) == Some(name));
        inherited
            .extend(self.options.admin_group.iter().filter(|it| record.administrator && !is_direct(it)).cloned());
        let mut attributes = self.mapped_attributes(|field| field.values_for(user));
        attributes.extend(self.roles.role_attributes(&self.roles.expand_composites(user.roles())));
        attributes.insert(INHERITED_GROUPS.into(), Vec::from_iter(inherited));
        report.facts.inspect_user(self, user, location);
        record
            .profile
            .extend(apply_limits(attributes, location, report).map(|all| ("attributes".into(), json!(all))));
    }

    /// Keycloak accepts an unverified email address in place of the username. Symbolon does not.
    fn loses_email_sign_in(&self, user: &User, name: &str) -> bool {
        self.export.realm.login_with_email_allowed != Some(false)
            && user.email_verified != Some(true)
            && non_empty(user.email.as_ref()).is_some_and(|email| !email.eq_ignore_ascii_case(name))
    }

    /// Keycloak would stop the user after the password. Symbolon would not, so the user needs a link.
    fn check_required_actions(&self, user: &User, record: &mut ImportedUser, report: &mut Diagnostics) {
        const UNVERIFIED: &str = "Keycloak requires the user to verify their email address";
        let is_verified = user.email_verified == Some(true);
        for action in user.required_actions.iter() {
            let reason = match action.to_ascii_uppercase().as_str() {
                "UPDATE_PASSWORD" => "the password is temporary",
                "VERIFY_EMAIL" if is_verified => continue,
                "VERIFY_EMAIL" => UNVERIFIED,
                "CONFIGURE_TOTP" | "WEBAUTHN-REGISTER" | "WEBAUTHN-REGISTER-PASSWORDLESS"
                    if !has_second_factor(record) =>
                {
                    "Keycloak requires the user to enroll a second factor or a passkey"
                }
                known
                    if DISPENSABLE_ACTIONS.contains(&known)
                        || known.starts_with("WEBAUTHN-")
                        || known == "CONFIGURE_TOTP" =>
                {
                    report.add_note(&record.location, format!("the required action {action} is not imported"));
                    continue;
                }
                _ => "the user has a required action that has no equivalent",
            };
            require_reset_link(record, reason);
        }
        if self.export.realm.verify_email == Some(true) && !is_verified {
            require_reset_link(record, UNVERIFIED);
        }
    }

    fn check_sign_in_methods(&self, user: &User, record: &mut ImportedUser, report: &mut Diagnostics) {
        if user.federation_link.is_some() {
            require_reset_link(
                record,
                "the account and its password are in a user federation provider, such as LDAP",
            );
        }
        let has_password = record.password.is_some() || record.password_hash.is_some();
        if has_password && !self.flow.accepts_passwords {
            (record.password, record.password_hash) = (None, None);
            report.add_note(&record.location, "the password is not imported, because the browser flow accepts none");
        }
        if !user.federated_identities.is_empty() {
            report.add_note(&record.location, "links to identity providers are not imported");
        }
        if !(has_password && self.flow.accepts_passwords) && record.passkeys.iter().all(|key| key.second_factor) {
            require_reset_link(record, "the user has no password or passkey to sign in with");
        }
    }
}

pub(crate) fn convert_profile(user: &User) -> Map<String, Value> {
    let field = |(claim, source): &(&str, &str)| {
        let text = UserField::from_name(source).values_for(user).into_iter().next()?;
        let value = if claim.ends_with("_verified") { text.eq_ignore_ascii_case("true").into() } else { text.into() };
        Some(((*claim).to_owned(), value))
    };
    let mut profile: Map<String, Value> = STANDARD_CLAIMS.iter().filter_map(field).collect();
    // Keycloak sends an empty name too, and apps may require the claim.
    for (claim, name) in [("given_name", &user.first_name), ("family_name", &user.last_name)] {
        if let Some(name) = name.as_deref().filter(|name| name.bytes().all(|byte| byte == b' ')) {
            profile.insert(claim.into(), name.into());
        }
    }
    let name =
        Vec::from_iter([&user.first_name, &user.last_name].into_iter().filter_map(|part| non_empty(part.as_ref())));
    if !name.is_empty() {
        profile.insert("name".into(), name.join(" ").into());
    }
    let address: Map<String, Value> = ADDRESS_ATTRIBUTES.iter().filter_map(field).collect();
    if !address.is_empty() {
        profile.insert("address".into(), address.into());
    }
    profile
}
