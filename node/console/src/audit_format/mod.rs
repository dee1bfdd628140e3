//! Formats audit entries as sentences in the reader's language. An entry's subject appears under its current name,
//! with a link to its page.

mod api_tokens;
mod app_passwords;
mod apps;
mod changes;
mod import;
mod names;
mod saml;
mod scim_source;

use std::sync::Arc;

use serde_json::Value;
use symbolon_base::ports::AUTHENTICATING_ACTIONS;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Client, Group, RevocationMark, Scope, View};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_subject::{LinkKind, SubjectParts, split_user_record};
use symbolon_http::app::audit_events::{MESSAGE_DETAIL_KEY, split_error_code};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::unique_node_name;

use super::cluster::format_time;

/// An audit entry, formatted for display.
pub(crate) struct AuditRow {
    pub(super) at: Wall,
    /// The event's time of day, in the reader's time zone.
    pub(super) clock: SafeHtml<'static>,
    pub(super) who: String,
    /// The actor's network address, if the audit log has it.
    pub(super) from: Option<String>,
    pub(super) what: SafeHtml<'static>,
    /// The old and new values. [`AuditFormatter::format`] leaves them out.
    pub(super) changes: Vec<SafeHtml<'static>>,
    /// Why it was refused.
    pub(super) refused: Option<Refusal>,
    /// The page that explains a rejection and offers a fix.
    pub(super) why_page: Option<String>,
    /// The node where it happened.
    pub(super) place: String,
}

/// Why something was refused.
pub(crate) struct Refusal {
    pub(super) words: SafeHtml<'static>,
    /// The error code, for use in searches; empty if the refusal has none.
    pub(super) code: String,
}

/// The prefixes, in audit lines, of the collections whose entries have a page.
const LINKED_COLLECTIONS: [&str; 4] = ["clients/", "users/", "groups/", "scopes/"];

/// The fields of an audit entry that determine its wording.
struct AuditEvent<'a> {
    action: &'a str,
    /// The subject's text, which is only shown or looked up as a whole.
    subject: &'a str,
    parts: Option<&'a SubjectParts>,
    /// The collection of the record that the subject names; empty for other subjects.
    collection: &'a str,
    /// The first part of that record's ID, or else the subject.
    id: &'a str,
    /// The second part of that record's ID, if it has one.
    second_id: Option<&'a str>,
    /// The names of the users whom the entry is by or about.
    users: &'a [String],
    /// A changed entry, such as `clients/5f…`. The first entry that has a page is preferred.
    entry: &'a str,
    /// All changed entries.
    entries: &'a Value,
    /// Whether the action created the entry.
    is_new: bool,
    /// Whether the action opened a session.
    opened_session: bool,
    actor: &'a str,
    /// The node where it happened.
    place: &'a str,
    /// The named details that the audit line has beside its subject.
    details: &'a Value,
    /// The old and new values.
    changes: &'a Value,
}

/// Formats audit entries as sentences, using the view to look up names, the translated texts, and the issuer's path.
pub(crate) struct AuditFormatter<'a> {
    pub(super) view: &'a View,
    pub(super) text: &'a Texts,
    pub(super) root: &'a str,
}

impl AuditFormatter<'_> {
    pub(super) fn format(&self, line: &Value) -> AuditRow {
        let field = |name: &str| line[name].as_str().unwrap_or_default();
        let at = Wall(line["at_ms"].as_u64().unwrap_or_default());
        let stored = AuditEntry::from_json(line);
        let parts = stored.read_subject();
        let (refused, event) =
            (line["refused"].as_str(), AuditEvent::from_entry(line, parts.as_ref(), &stored.users));
        let (actor, proven) =
            (self.actor_name(event.actor), self.authenticated_actor(&event).filter(|_| refused.is_none()));
        let (who, from) = match proven {
            Some(who) => (who, Some(actor)),
            None if event.actor.starts_with("anonymous ") => (actor, None),
            None => (actor, line["address"].as_str().map(str::to_owned)),
        };
        let mut what = self.describe_action(&event, refused.is_some());
        if let Some((part, parts)) = line["part"].as_u64().zip(line["parts"].as_u64()) {
            what = self.text.audit_changes.part(what, part.to_string(), parts.to_string()).into_owned();
        }
        AuditRow {
            at,
            clock: format_time(self.text, at),
            who,
            from,
            what,
            changes: Vec::new(),
            refused: refused.map(|_| Refusal::from_entry(self.text, line)),
            why_page: refused.and_then(|_| self.diagnosis_url(&event)),
            place: field("where").to_owned(),
        }
    }

    /// The sentence that describes an action or its refusal.
    fn describe_action(&self, event: &AuditEvent<'_>, is_refused: bool) -> SafeHtml<'static> {
        let wording =
            self.describe_user(event).or_else(|| self.describe_access(event)).or_else(|| self.describe_app(event));
        let wording = wording
            .or_else(|| self.describe_api_token(event))
            .or_else(|| self.describe_scim_source(event))
            .or_else(|| self.describe_app_password(event))
            .or_else(|| self.describe_import(event))
            .or_else(|| self.describe_saml(event));
        let wording = wording
            .or_else(|| self.describe_names(event))
            .or_else(|| self.describe_group(event))
            .or_else(|| self.describe_cluster(event));
        let [done, refused] = wording.unwrap_or_else(|| {
            // A newer version may have written the entry.
            let (text, action) = (&self.text.audit_changes, event.action.replace('_', " "));
            let action = if event.subject.is_empty() { action } else { format!("{action} ({})", event.subject) };
            [text.completed(&action), text.not_completed(&action)]
        });
        if is_refused { refused } else { done }.into_owned()
    }

    /// The sentences for actions on a user's account, by its owner or by others.
    fn describe_user(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused, who) = (&self.text.actions, &self.text.refusals, &self.render_user(event, event.id));
        Some(match event.action {
            // Using a link leaves two audit lines: one for the new credential, one for the sign-in.
            "use_link" if !event.opened_session => [done.link_used(who), refused.link_used(who)],
            "add_passkey_by_link" if !event.opened_session => [done.passkey_by_link(who), refused.link_used(who)],
            // A sign-in has a second entry if it changes the account.
            "second_factor" if event.entry.starts_with("recovery_codes/") => {
                [done.code_used(who), refused.signed_in(who)]
            }
            // Older builds record the changes of `sync_user` under the action of the sign-in.
            "login" | "login_upstream" | "passkey_login" if !event.entry.is_empty() => {
                [done.person_changed(who), refused.signed_in(who)]
            }
            "sync_user" if event.is_new => [self.describe_user_added(event, who), refused.person_added(who)],
            "login"
            | "passkey_login"
            | "login_upstream"
            | "login_kerberos"
            | "second_factor"
            | "password_login"
            | "renew_login"
            | "use_link"
            | "add_passkey_by_link" => [done.signed_in(who), refused.signed_in(who)],
            "renew_session" => [done.session_extended(who), refused.signed_in(who)],
            "sign_out" => [done.signed_out(who), refused.signed_out(who)],
            "end_session" if event.details["session"].is_string() => {
                let who = &event.details["user"]
                    .as_str()
                    .map_or(self.text.trail.somebody(), |it| self.render_user(event, it));
                [done.session_ended(who), refused.session_ended(who)]
            }
            "end_session" => [done.session_ended(who), refused.session_ended(who)],
            "end_sessions" => [done.sessions_ended(who), refused.session_ended(who)],
            "add_user" => [self.describe_user_added(event, who), refused.person_added(who)],
            "use_invitation" => {
                let by = done.invitation_used(event.details["invitation"].as_str().unwrap_or_default());
                [
                    SafeHtml::join(vec![self.describe_user_added(event, who), by], " · "),
                    refused.invitation_used(event.subject),
                ]
            }
            "edit_user" if event.is_new => [done.person_added(who), refused.person_changed(who)],
            "edit_user" | "sync_user" => [self.describe_user_changed(event, who), refused.person_changed(who)],
            "delete_user" => [done.person_deleted(who), refused.person_deleted(who)],
            "deliver_invitation" => [self.invitation_delivery(event, who), refused.person_changed(who)],
            "reset_factors" => [done.factors_reset(who), refused.factors_reset(who)],
            "upgrade_password" => [done.password_upgraded(who), refused.person_changed(who)],
            "change_password" => [done.password_changed(who), refused.password_changed(who)],
            "forgot_password" => [done.password_forgotten(who), refused.password_forgotten(who)],
            "new_authenticator" | "set_up_authenticator" => {
                [done.authenticator_added(who), refused.authenticator_added(who)]
            }
            "new_recovery_codes" => [done.codes_made(who), refused.codes_made(who)],
            "enroll" => [self.text.enrolment.audit_done(who), self.text.enrolment.audit_refused(who)],
            "stop_second_factor" => [done.second_step_ended(who), refused.second_step_ended(who)],
            "add_passkey" | "new_passkey" => [done.passkey_added(who), refused.passkey_added(who)],
            "remove_passkey" => [done.passkey_removed(who), refused.passkey_removed(who)],
            "untie_upstream" => [done.account_removed(who), refused.account_removed(who)],
            _ => return None,
        })
    }

    fn invitation_delivery(&self, event: &AuditEvent<'_>, who: &SafeHtml<'_>) -> SafeHtml<'_> {
        match event.details["delivery"].as_str() {
            Some("emailed") => self.text.bulk.audit_emailed(who),
            Some("queued") => self.text.bulk.audit_queued(who),
            Some("link") => self.text.bulk.audit_shown(who),
            _ => self.text.bulk.audit_not_emailed(who),
        }
    }

    /// The sentence about a new account, with the groups in which it begins.
    fn describe_user_added(&self, event: &AuditEvent<'_>, who: &SafeHtml<'_>) -> SafeHtml<'static> {
        let entries = event.entries.as_array().into_iter().flatten().filter_map(Value::as_str);
        let groups = entries.filter_map(|entry| Some(event.split_user_record(entry.strip_prefix("memberships/")?)));
        let groups: Vec<SafeHtml<'_>> =
            groups.map(|(_, group)| self.render_entity(&format!("groups/{group}"))).collect();
        let done = &self.text.actions;
        let wording = if groups.is_empty() {
            done.person_added(who)
        } else {
            done.person_added_to(who, SafeHtml::join(groups, ", "))
        };
        wording.into_owned()
    }

    /// The sentence about an updated account, followed by one for each membership that the update changed.
    fn describe_user_changed(&self, event: &AuditEvent<'_>, who: &SafeHtml<'_>) -> SafeHtml<'static> {
        let done = &self.text.actions;
        let groups = |key: &str| {
            let names = event.details[key].as_array().into_iter().flatten().filter_map(Value::as_str);
            names.map(|name| self.render_entity(&format!("groups/{name}"))).collect::<Vec<_>>()
        };
        let mut sentences = vec![done.person_changed(who)];
        sentences.extend(groups("groups_added").into_iter().map(|group| done.joined(who, group)));
        sentences.extend(groups("groups_removed").into_iter().map(|group| done.left(who, group)));
        SafeHtml::join(sentences, " · ")
    }

    /// The page that explains why a user cannot sign in or use an app, if the entry is about that.
    fn diagnosis_url(&self, event: &AuditEvent<'_>) -> Option<String> {
        if event.action == "login" {
            return self
                .view
                .user(event.subject)
                .map(|_| format!("{}/ui/people/{}/why", self.root, encode_path_segment(event.subject)));
        }
        let user = event.actor.strip_prefix("user ").filter(|_| event.action == "authorize")?;
        self.view.user(user).and(self.view.get::<Client>(event.subject))?;
        Some(format!(
            "{}/ui/people/{}/why?app={}",
            self.root,
            encode_path_segment(user),
            encode_path_segment(event.subject)
        ))
    }

    /// The sentences for actions on what users may access.
    fn describe_access(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused, subject) = (&self.text.actions, &self.text.refusals, event.subject);
        let user = |name: &str| self.render_user(event, name);
        let app = |id: &str| self.render_entity(&format!("clients/{id}"));
        Some(match event.action {
            "set_role_groups" => [self.text.enrolment.audit_roles(), self.text.enrolment.audit_roles_refused()],
            "set_policies" => [self.text.enrolment.audit_policies(), self.text.enrolment.audit_policies_refused()],
            "leave_for_upstream" | "come_back_from_upstream" => {
                [done.signed_in(user("")), refused.signed_in_by(user(""), subject)]
            }
            "allow_app" => {
                let (name, id) = event.split_user_record(event.entry.strip_prefix("consents/").unwrap_or_default());
                let (who, app) = (user(name), if id.is_empty() { self.text.trail.some_app() } else { app(id) });
                [done.app_allowed(&who, &app), refused.app_allowed(who, app)]
            }
            "changed" if event.collection == "revocation_marks" => return self.describe_revocation(event),
            _ => return self.describe_parts(event),
        })
    }

    /// The sentences for a revocation that a peer made.
    fn describe_revocation(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused) = (&self.text.actions, &self.text.refusals);
        let id = Vec::from_iter(event.parts?.record()?.1.iter().map(String::as_str));
        let who = |user: &str| self.render_user(event, user);

        Some(match RevocationMark::from_parts(&id)? {
            RevocationMark::Cluster => [done.everything_ended(), refused.everything_ended()],
            RevocationMark::User(user) => [done.sessions_ended(who(user)), refused.session_ended(who(user))],
            RevocationMark::AppPasswords(user) => {
                let text = &self.text.app_password_events;
                [text.all_revoked(who(user)), text.not_revoked(who(user))]
            }
            RevocationMark::Access { user, client } => {
                let app = &self.render_entity(&format!("clients/{client}"));
                [done.access_removed(app, who(user)), refused.access_removed(app, who(user))]
            }
            _ => return None,
        })
    }

    /// The sentences for subjects whose parts say what happened to a user.
    fn describe_parts(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused, text) = (&self.text.actions, &self.text.refusals, &self.text.audit_changes);
        let parts = event.parts?;
        let who = &self.render_user(event, parts.user()?);
        let render_app = |id: &str| self.render_entity(&format!("clients/{id}"));

        Some(match parts {
            SubjectParts::Membership { user, group, is_added } => {
                self.describe_membership(event, user, group, *is_added)
            }
            SubjectParts::UserStatus { is_disabled: true, .. } => [done.disabled(who), refused.person_changed(who)],
            SubjectParts::UserStatus { .. } => [done.enabled(who), refused.person_changed(who)],
            SubjectParts::Recheck { is_revoked: true, .. } => [done.left_directory(who), refused.person_changed(who)],
            SubjectParts::Recheck { .. } => [done.directory_synced(who), refused.person_changed(who)],
            SubjectParts::Link { purpose, .. } => {
                let created = match purpose {
                    LinkKind::Invite => text.invitation_link(who),
                    LinkKind::Reset => text.reset_link(who),
                    LinkKind::Enroll => text.enrollment_link(who),
                };
                [created, refused.link_made(who)]
            }
            SubjectParts::LinkedAccount { .. } => [done.account_added(who), refused.account_added(who)],
            SubjectParts::Denial { app, is_denied, .. } => {
                let app = &render_app(app);
                [if *is_denied { done.kept_out(who, app) } else { done.let_in(who, app) }, refused.let_in(who, app)]
            }
            SubjectParts::Consent { app, .. } => {
                let app = &render_app(app);
                [done.access_removed(app, who), refused.access_removed(app, who)]
            }
            // For these, the action decides the sentence.
            SubjectParts::Account { .. }
            | SubjectParts::Host { .. }
            | SubjectParts::Record { .. }
            | SubjectParts::Omitted { .. } => return None,
        })
    }

    fn describe_membership(
        &self,
        event: &AuditEvent<'_>,
        user: &str,
        group: &str,
        is_added: bool,
    ) -> [SafeHtml<'_>; 2] {
        let (done, refused) = (&self.text.actions, &self.text.refusals);
        let (who, group) = (self.render_user(event, user), self.render_entity(&format!("groups/{group}")));
        match is_added {
            true => [done.joined(&who, &group), refused.joined(who, group)],
            false => [done.left(&who, &group), refused.left(who, group)],
        }
    }

    fn describe_group(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused) = (&self.text.actions, &self.text.refusals);
        if event.collection == "memberships" {
            return Some(self.describe_membership(event, event.id, event.second_id?, event.action == "changed"));
        }
        let (group, scope) = (|| self.render_item("groups", event), || self.render_item("scopes", event));
        Some(match event.action {
            "edit_group" if event.is_new => [done.group_added(group()), refused.group_changed(group())],
            "edit_group" => [done.group_changed(group()), refused.group_changed(group())],
            "delete_group" => [done.group_deleted(group()), refused.group_deleted(group())],
            "put_scope" if event.is_new => [done.scope_added(scope()), refused.scope_changed(scope())],
            "put_scope" => [done.scope_changed(scope()), refused.scope_changed(scope())],
            "remove_scope" => [done.scope_deleted(scope()), refused.scope_deleted(scope())],
            _ => return None,
        })
    }

    /// The sentences for actions on nodes, keys, and everything else that has no page.
    fn describe_cluster(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused, subject) = (&self.text.actions, &self.text.refusals, event.subject);
        let (object, text) = (&SafeHtml::escape(subject), &self.text.audit_changes);
        let node = &match event.parts {
            Some(SubjectParts::Host { node, .. }) => self.render_entity(node),
            _ => self.render_entity(subject),
        };
        let more = match event.parts {
            Some(SubjectParts::Omitted { count }) => Some(count.to_string()),
            _ => None,
        };
        Some(match event.action {
            "invite_node" => [done.node_invited(), refused.node_invited()],
            "create_invitation" => {
                let id = event.entry.strip_prefix("invitations/").unwrap_or_default();
                [done.invitation_created(format!("{id} {subject}").trim()), refused.invitation_created()]
            }
            "revoke_invitation" | "revoke_node_invitation" => {
                [done.invitation_revoked(object), refused.invitation_revoked(object)]
            }
            "join_cluster" | "join_by_host" | "pin_peer" | "present_membership" => {
                [done.node_joined(node), refused.node_joined(node)]
            }
            "leave_cluster" => [done.node_left(event.place), refused.node_left(event.place)],
            "hand_over_audit_log" => [text.handed_over(event.place), refused.node_left(event.place)],
            "evict_audit_entries" => [text.evicted(event.place), refused.saved(object)],
            "redeliver_webhook" => [self.text.webhooks.redelivered(object), refused.saved(object)],
            "import_users_file" => [text.users_file(), refused.saved(object)],
            "replace_cluster_key" => [done.cluster_key_replaced(), refused.cluster_key_replaced()],
            "found_cluster" => [done.cluster_founded(), refused.cluster_founded()],
            "tell_roster" => [done.roster_changed(), refused.roster_changed()],
            "copy_ca_key" => [done.ca_key_copied(object), refused.saved(object)],
            "restore_backup" => [done.backup_restored(), refused.saved(object)],
            "lose_database" => [self.text.trail.database_lost(), refused.saved(object)],
            "detect_rollback" => [self.text.trail.database_rolled_back(), refused.saved(object)],
            "mark_rolled_back" => [done.rollback_reported(), refused.saved(object)],
            "clear_clone" => [done.clone_cleared(), refused.saved(object)],
            "review_restore" => [done.restore_reviewed(), refused.saved(object)],
            "test_failover" => [self.text.failover.was_tested(), refused.saved(object)],
            "drill_failover" => [self.text.failover.was_drilled(), refused.saved(object)],
            "confirm_failover" => [self.text.failover.was_confirmed(), refused.saved(object)],
            "withdraw_failover_confirmation" => [self.text.failover.was_withdrawn(), refused.saved(object)],
            "resume_node" => [done.node_resumed(), refused.saved(object)],
            "accept_database" => [done.database_accepted(), refused.saved(object)],
            "rotate_signing_key" => [done.key_replaced(), refused.key_replaced()],
            "withdraw_signing_key" => [done.key_withdrawn(), refused.key_withdrawn()],
            "set_wrapping_key" => [done.session_key_added(), refused.session_key_added()],
            "save_settings" => [self.describe_settings_change(event), text.settings_not_changed(object)],
            "apply_configuration" => [done.configuration_applied(object), refused.saved(object)],
            "release_configuration" => [done.configuration_released(object), refused.saved(object)],
            "remove_settings" => [text.settings_removed(object), text.settings_not_changed(object)],
            "end_everything" => [done.everything_ended(), refused.everything_ended()],
            "administer" => [done.administered(object), refused.administered(object)],
            "refusals" => [done.more_refusals(more?), refused.saved(object)],
            "changed" if more.is_some() => [done.more_changes(more?), refused.saved(object)],
            "put" | "changed" => [done.saved(object), refused.saved(object)],
            "remove" | "removed" => [done.removed(object), refused.removed(object)],
            _ => return None,
        })
    }

    /// The sentence for saved settings. An entry without values lists the changed keys instead.
    fn describe_settings_change(&self, event: &AuditEvent<'_>) -> SafeHtml<'_> {
        let keys = event.details["keys"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let keys = keys.collect::<Vec<_>>().join(", ");
        match keys.is_empty() || event.changes.is_array() {
            true => self.text.audit_changes.settings_changed(event.subject),
            false => self.text.actions.app_changed_in(event.subject, keys),
        }
    }

    /// Renders a user from their login name. An entry that names no user is about its actor.
    fn render_user(&self, event: &AuditEvent<'_>, name: &str) -> SafeHtml<'static> {
        let name = if name.is_empty() { event.actor.strip_prefix("user ").unwrap_or_default() } else { name };
        match name {
            "" => self.text.trail.somebody().into_owned(),
            // The audit log does not store an unknown name as it was typed.
            name if name.starts_with("nobody #") => self.text.trail.unknown(&name["nobody #".len()..]).into_owned(),
            name => self.render_entity(&format!("users/{name}")),
        }
    }

    /// Renders the entry of this collection that an audit line is about.
    fn render_item(&self, collection: &str, event: &AuditEvent<'_>) -> SafeHtml<'static> {
        self.render_entity(&format!("{collection}/{}", event.id))
    }

    /// The name of an anonymous actor whom the action itself authenticated, such as a user who signed in.
    fn authenticated_actor(&self, event: &AuditEvent<'_>) -> Option<String> {
        let is_named = event.actor.starts_with("anonymous ") && !event.subject.is_empty();
        let is_proven = event.opened_session || AUTHENTICATING_ACTIONS.contains(&event.action);
        let app = || self.view.get::<Client>(event.subject).filter(|_| !event.opened_session);
        (is_named && is_proven).then(|| app().map_or(self.view.user_name(event.subject), |app| &app.name).to_owned())
    }

    pub(super) fn actor_name(&self, actor: &str) -> String {
        match actor.split_once(' ') {
            Some(("user", name)) => self.view.user_name(name).to_owned(),
            Some(("node", name)) => name.to_owned(),
            Some(("client", id)) => self.view.get::<Client>(id).map_or(id, |client| &client.name).to_owned(),
            Some(("token", token)) => self
                .text
                .api_token_events
                .actor(token.rsplit_once(" (").map_or(token, |(name, _)| name))
                .to_plain_text(),
            Some(("anonymous", address)) => address.trim_start_matches("at ").to_owned(),
            None if actor == "operator" => self.text.trail.operator().to_plain_text(),
            Some(_) | None => actor.to_owned(),
        }
    }

    fn node_name(&self, id: &str) -> Option<Arc<str>> {
        unique_node_name(self.view, id.parse::<NodeId>().ok()?)
    }

    /// Renders an entry of a collection, such as `clients/5f…`, or any other subject.
    fn render_entity(&self, name: &str) -> SafeHtml<'static> {
        let link = |page: &str, id: &str, label: &str| {
            let id: String = encode_path_segment(id);
            SafeHtml::link(&format!("{}{page}{id}", self.root), label)
        };
        match name.split_once('/') {
            Some(("clients", id)) => match self.view.get::<Client>(id) {
                Some(client) => link("/ui/apps/", id, &client.name),
                None => SafeHtml::escape(id),
            },
            Some(("users", id)) if self.view.user(id).is_some() => link("/ui/people/", id, self.view.user_name(id)),
            Some(("groups", id)) if self.view.get::<Group>(id).is_some() => {
                link("/ui/groups/", id, self.view.group_name(id))
            }
            Some(("scopes", id)) if self.view.get::<Scope>(id).is_some() => link("/ui/advanced?scope=", id, id),
            Some(("users" | "groups" | "scopes" | "memberships", id)) => SafeHtml::escape(id),
            Some(_) => SafeHtml::escape(name),
            None => match self.view.get::<Client>(name) {
                Some(client) => link("/ui/apps/", name, &client.name),
                None => self.node_name(name).map_or_else(|| SafeHtml::escape(name), |node| SafeHtml::escape(&node)),
            },
        }
    }
}

impl Refusal {
    /// Parses a refusal from the audit log: an error code, a description, or both.
    pub(super) fn from_entry(text: &Texts, line: &Value) -> Refusal {
        let wording = line["refused"].as_str().unwrap_or_default();
        let (words, code) = match describe_denial(text, wording) {
            Some(words) => (words.into_owned(), wording),
            None => {
                let (code, why) = split_error_code(wording);
                (SafeHtml::with_code(&text.localize_recorded(&line["details"][MESSAGE_DETAIL_KEY], why)), code)
            }
        };
        Refusal { words, code: code.to_owned() }
    }
}

/// Explains why a user may not use an app, given the reason's code.
pub(crate) fn describe_denial<'a>(text: &'a Texts, name: &str) -> Option<SafeHtml<'a>> {
    Some(match name {
        "disabled" => text.why.disabled(),
        "denied" => text.why.kept_out(),
        "unreadable_rule" => text.why.unreadable(),
        "in_no_group" => text.trail.in_no_group(),
        "out_of_use" => text.trail.out_of_use(),
        "no_second_factor" => text.why.no_second_step(),
        _ => return None,
    })
}

/// Encodes a name as a path segment of a URL.
pub(crate) fn encode_path_segment(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let escaped =
        name.bytes().map(|byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") });
    escaped.collect()
}

impl<'a> AuditEvent<'a> {
    fn from_entry(line: &'a Value, parts: Option<&'a SubjectParts>, users: &'a [String]) -> AuditEvent<'a> {
        let field = |name: &str| line[name].as_str().unwrap_or_default();
        let subject = field("subject");
        let (collection, id) = parts.and_then(SubjectParts::record).unwrap_or_default();
        let entries = line["entries"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let has_page =
            |(_, entry): &(usize, &str)| LINKED_COLLECTIONS.iter().any(|collection| entry.starts_with(collection));
        let (at, entry) =
            entries.clone().enumerate().find(has_page).or(entries.enumerate().next()).unwrap_or_default();
        AuditEvent {
            action: effective_action(field("action"), collection),
            subject,
            parts,
            collection,
            id: id.first().map_or(subject, String::as_str),
            second_id: id.get(1).map(String::as_str),
            users,
            entry,
            entries: &line["entries"],
            is_new: line["new"] == true && has_page(&(at, entry)) && at == 0,
            opened_session: line["session"].is_string(),
            actor: field("actor"),
            place: field("where"),
            details: &line["details"],
            changes: &line["changes"],
        }
    }

    /// Divides the ID of a changed record into its user and the rest.
    fn split_user_record<'b>(&self, id: &'b str) -> (&'b str, &'b str) {
        split_user_record(id, |name| self.users.iter().any(|user| user == name))
    }
}

/// The action of an audit line. A line about a replicated change records only which entry changed, and some actions
/// have one name for all collections.
fn effective_action<'a>(action: &'a str, collection: &str) -> &'a str {
    match (action, collection) {
        ("put" | "changed", "scopes") => "put_scope",
        ("remove" | "removed", "scopes") => "remove_scope",
        ("changed", "clients") | ("changed" | "removed", "app_rules" | "app_denials") => "edit_client",
        ("removed", "clients") => "delete_client",
        ("changed", "users") => "edit_user",
        ("removed", "users") => "delete_user",
        ("changed", "factor_resets") => "reset_factors",
        ("changed", "enrollments") => "enroll",
        ("changed" | "removed", "policies") => "set_policies",
        ("changed", "groups") => "edit_group",
        ("removed", "groups") => "delete_group",
        _ => action,
    }
}
