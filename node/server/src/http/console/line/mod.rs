//! Lines of the audit trail in words: who did what to whom. The subject of a line appears under its current name, with
//! a link to its page.

mod api_tokens;
mod app_passwords;
mod apps;
mod changes;
mod import;
mod names;
mod saml;

use std::sync::Arc;

use serde_json::Value;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Client, Group, Scope, View};
use symbolon_core::time::Wall;

use super::cluster::clock;
use crate::http::admin::node_name::name_of;
use crate::http::admin::trail::{MESSAGE_DETAIL, split_error_code};
use crate::i18n::{Texts, Words};
use crate::runtime::ports::BY_SUBJECT;

/// One line.
pub(super) struct AuditRow {
    pub(super) at: Wall,
    /// The event's time of day, in the reader's time zone.
    pub(super) clock: Words<'static>,
    pub(super) who: String,
    /// The actor's network address, if the audit trail has it.
    pub(super) from: Option<String>,
    pub(super) what: Words<'static>,
    /// The old and new values. [`Teller::tell`] leaves them out.
    pub(super) changes: Vec<Words<'static>>,
    /// Why it was refused.
    pub(super) refused: Option<Refusal>,
    /// The page that explains a refusal, and offers to mend it.
    pub(super) why_page: Option<String>,
    /// The node where it happened.
    pub(super) place: String,
}

/// Why something was refused.
pub(super) struct Refusal {
    pub(super) words: Words<'static>,
    /// The error code, by which people search; empty if the refusal has none.
    pub(super) code: String,
}

/// The prefixes, in audit lines, of the collections whose entries have a page.
const WITH_PAGES: [&str; 4] = ["clients/", "users/", "groups/", "scopes/"];

/// What a line is about.
struct Deed<'a> {
    action: &'a str,
    subject: &'a str,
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

/// Puts audit lines into words. It holds the view for looking up names, the texts, and the path of the issuer.
pub(super) struct Teller<'a> {
    pub(super) view: &'a View,
    pub(super) text: &'a Texts,
    pub(super) root: &'a str,
}

impl Teller<'_> {
    pub(super) fn tell(&self, line: &Value) -> AuditRow {
        let word = |name: &str| line[name].as_str().unwrap_or_default();
        let at = Wall(line["at_ms"].as_u64().unwrap_or_default());
        let (refused, deed) = (line["refused"].as_str(), Deed::of(line));
        let (actor, proven) = (self.actor(deed.actor), self.proven(&deed).filter(|_| refused.is_none()));
        let (who, from) = match proven {
            Some(who) => (who, Some(actor)),
            None if deed.actor.starts_with("anonymous ") => (actor, None),
            None => (actor, line["address"].as_str().map(str::to_owned)),
        };
        let mut what = self.sentence(&deed, refused.is_some());
        if let Some((part, parts)) = line["part"].as_u64().zip(line["parts"].as_u64()) {
            what = self.text.audit_changes.part(what, part.to_string(), parts.to_string()).into_owned();
        }
        AuditRow {
            at,
            clock: clock(self.text, at),
            who,
            from,
            what,
            changes: Vec::new(),
            refused: refused.map(|_| Refusal::of(self.text, line)),
            why_page: refused.and_then(|_| self.why_page(&deed)),
            place: word("where").to_owned(),
        }
    }

    /// The sentence that describes an action or its refusal.
    fn sentence(&self, deed: &Deed<'_>, is_refused: bool) -> Words<'static> {
        let told = self.of_person(deed).or_else(|| self.of_access(deed)).or_else(|| self.of_app(deed));
        let told = told
            .or_else(|| self.of_api_token(deed))
            .or_else(|| self.of_app_password(deed))
            .or_else(|| self.of_import(deed))
            .or_else(|| self.of_saml(deed));
        let told =
            told.or_else(|| self.of_names(deed)).or_else(|| self.of_group(deed)).or_else(|| self.of_cluster(deed));
        let [done, refused] = told.unwrap_or_else(|| {
            // A newer version may have written the entry.
            let (text, action) = (&self.text.audit_changes, deed.action.replace('_', " "));
            let action = if deed.subject.is_empty() { action } else { format!("{action} ({})", deed.subject) };
            [text.completed(&action), text.not_completed(&action)]
        });
        if is_refused { refused } else { done }.into_owned()
    }

    /// The sentences for actions on a person's account, by its owner or by others.
    fn of_person(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (done, not, who) = (&self.text.actions, &self.text.refusals, &self.person(deed, deed.subject));
        Some(match deed.action {
            // Using a link leaves two audit lines: one for the new credential, one for the sign-in.
            "use_link" if !deed.opened_session => [done.link_used(who), not.link_used(who)],
            "add_passkey_by_link" if !deed.opened_session => [done.passkey_by_link(who), not.link_used(who)],
            // A sign-in has a second entry if it changes the account.
            "second_factor" if deed.entry.starts_with("recovery_codes/") => [done.code_used(who), not.signed_in(who)],
            // Older builds record the changes of `sync_user` under the action of the sign-in.
            "login" | "login_upstream" | "passkey_login" if !deed.entry.is_empty() => {
                [done.person_changed(who), not.signed_in(who)]
            }
            "sync_user" if deed.is_new => [self.added(deed, who), not.person_added(who)],
            "login"
            | "passkey_login"
            | "login_upstream"
            | "login_kerberos"
            | "second_factor"
            | "password_login"
            | "renew_login"
            | "use_link"
            | "add_passkey_by_link" => [done.signed_in(who), not.signed_in(who)],
            "renew_session" => [done.session_extended(who), not.signed_in(who)],
            "sign_out" => [done.signed_out(who), not.signed_out(who)],
            "end_session" if deed.details["session"].is_string() => {
                let who =
                    &deed.details["user"].as_str().map_or(self.text.trail.somebody(), |it| self.person(deed, it));
                [done.session_ended(who), not.session_ended(who)]
            }
            "end_session" => [done.session_ended(who), not.session_ended(who)],
            "end_sessions" => [done.sessions_ended(who), not.session_ended(who)],
            "add_user" => [self.added(deed, who), not.person_added(who)],
            "use_invitation" => {
                let by = done.invitation_used(deed.details["invitation"].as_str().unwrap_or_default());
                [Words::joined(vec![self.added(deed, who), by], " · "), not.invitation_used(deed.subject)]
            }
            "edit_user" if deed.is_new => [done.person_added(who), not.person_changed(who)],
            "edit_user" | "sync_user" => [self.changed(deed, who), not.person_changed(who)],
            "delete_user" => [done.person_deleted(who), not.person_deleted(who)],
            "deliver_invitation" => [self.invitation_delivery(deed, who), not.person_changed(who)],
            "reset_factors" => [done.factors_reset(who), not.factors_reset(who)],
            "upgrade_password" => [done.password_upgraded(who), not.person_changed(who)],
            "change_password" => [done.password_changed(who), not.password_changed(who)],
            "forgot_password" => [done.password_forgotten(who), not.password_forgotten(who)],
            "new_authenticator" | "set_up_authenticator" => {
                [done.authenticator_added(who), not.authenticator_added(who)]
            }
            "new_recovery_codes" => [done.codes_made(who), not.codes_made(who)],
            "enroll" => [self.text.enrolment.audit_done(who), self.text.enrolment.audit_refused(who)],
            "stop_second_factor" => [done.second_step_ended(who), not.second_step_ended(who)],
            "add_passkey" | "new_passkey" => [done.passkey_added(who), not.passkey_added(who)],
            "remove_passkey" => [done.passkey_removed(who), not.passkey_removed(who)],
            "untie_upstream" => [done.account_removed(who), not.account_removed(who)],
            _ => return None,
        })
    }

    fn invitation_delivery(&self, deed: &Deed<'_>, who: &Words<'_>) -> Words<'_> {
        match deed.details["delivery"].as_str() {
            Some("emailed") => self.text.bulk.audit_emailed(who),
            Some("queued") => self.text.bulk.audit_queued(who),
            Some("link") => self.text.bulk.audit_shown(who),
            _ => self.text.bulk.audit_not_emailed(who),
        }
    }

    /// The sentence about a new account, with the groups in which it begins.
    fn added(&self, deed: &Deed<'_>, who: &Words<'_>) -> Words<'static> {
        let entries = deed.entries.as_array().into_iter().flatten().filter_map(Value::as_str);
        let groups = entries.filter_map(|entry| moved("changed", entry));
        let groups: Vec<Words<'_>> = groups.map(|(_, _, group)| self.thing(&format!("groups/{group}"))).collect();
        let done = &self.text.actions;
        let told = if groups.is_empty() {
            done.person_added(who)
        } else {
            done.person_added_to(who, Words::joined(groups, ", "))
        };
        told.into_owned()
    }

    /// The sentence about an updated account, followed by one for each membership that the update changed.
    fn changed(&self, deed: &Deed<'_>, who: &Words<'_>) -> Words<'static> {
        let done = &self.text.actions;
        let groups = |key: &str| {
            let names = deed.details[key].as_array().into_iter().flatten().filter_map(Value::as_str);
            names.map(|name| self.thing(&format!("groups/{name}"))).collect::<Vec<_>>()
        };
        let mut sentences = vec![done.person_changed(who)];
        sentences.extend(groups("groups_added").into_iter().map(|group| done.joined(who, group)));
        sentences.extend(groups("groups_removed").into_iter().map(|group| done.left(who, group)));
        Words::joined(sentences, " · ")
    }

    /// The page that says why somebody cannot sign in or use an app, if the line is about that.
    fn why_page(&self, deed: &Deed<'_>) -> Option<String> {
        if deed.action == "login" {
            return self
                .view
                .user(deed.subject)
                .map(|_| format!("{}/ui/people/{}/why", self.root, url_safe(deed.subject)));
        }
        let user = deed.actor.strip_prefix("user ").filter(|_| deed.action == "authorize")?;
        self.view.user(user).and(self.view.get::<Client>(deed.subject))?;
        Some(format!("{}/ui/people/{}/why?app={}", self.root, url_safe(user), url_safe(deed.subject)))
    }

    /// The sentences for actions whose subject names both a person and something else.
    fn of_access(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (done, not, subject) = (&self.text.actions, &self.text.refusals, deed.subject);
        let person = |name: &str| self.person(deed, name);
        let app = |id: &str| self.thing(&format!("clients/{id}"));
        Some(match deed.action {
            "set_disabled" => {
                let (what, name) = subject.split_once(' ')?;
                let (who, is_out) = (person(name), what == "disable");
                [if is_out { done.disabled(&who) } else { done.enabled(&who) }, not.person_changed(&who)]
            }
            "recheck_user" => {
                let (what, name) = subject.split_once(' ')?;
                let who = person(name);
                let told = if what == "revoke" { done.left_directory(&who) } else { done.directory_synced(&who) };
                [told, not.person_changed(&who)]
            }
            "set_role_groups" => [self.text.enrolment.audit_roles(), self.text.enrolment.audit_roles_refused()],
            "set_policies" => [self.text.enrolment.audit_policies(), self.text.enrolment.audit_policies_refused()],
            "make_link" => {
                let ((purpose, name), text) = (subject.split_once(' ')?, &self.text.audit_changes);
                let created = match purpose {
                    "invite" => text.invitation_link(person(name)),
                    "reset" => text.reset_link(person(name)),
                    "enroll" => text.enrollment_link(person(name)),
                    _ => done.link_made(person(name)),
                };
                [created, not.link_made(person(name))]
            }
            "leave_for_upstream" | "come_back_from_upstream" => {
                [done.signed_in(person("")), not.signed_in_by(person(""), subject)]
            }
            "tie_upstream" => {
                let who = person(subject.rsplit_once(" to ")?.1);
                [done.account_added(&who), not.account_added(&who)]
            }
            "set_denial" => {
                let (name, is_in, id) = moved(deed.action, subject)?;
                let (who, app) = (person(name), app(id));
                [if is_in { done.let_in(&who, &app) } else { done.kept_out(&who, &app) }, not.let_in(who, app)]
            }
            "take_back_access" => {
                let (id, name) = subject.rsplit_once(" of ")?;
                let (who, app) = (person(name), app(id));
                [done.access_removed(&who, &app), not.access_removed(who, app)]
            }
            "allow_app" => {
                let consent = deed.entry.strip_prefix("consents/").and_then(|both| both.split_once(" in "));
                let (name, id) = consent.unwrap_or_default();
                let (who, app) = (person(name), if id.is_empty() { self.text.trail.some_app() } else { app(id) });
                [done.app_allowed(&who, &app), not.app_allowed(who, app)]
            }
            _ => return None,
        })
    }

    fn of_group(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (done, not) = (&self.text.actions, &self.text.refusals);
        if let Some((name, is_in, group)) = moved(deed.action, deed.subject) {
            let (who, group) = (self.person(deed, name), self.thing(&format!("groups/{group}")));
            return Some(match is_in {
                true => [done.joined(&who, &group), not.joined(who, group)],
                false => [done.left(&who, &group), not.left(who, group)],
            });
        }
        let (group, scope) = (|| self.member("groups", deed), || self.member("scopes", deed));
        Some(match deed.action {
            "edit_group" if deed.is_new => [done.group_added(group()), not.group_changed(group())],
            "edit_group" => [done.group_changed(group()), not.group_changed(group())],
            "delete_group" => [done.group_deleted(group()), not.group_deleted(group())],
            "put_scope" if deed.is_new => [done.scope_added(scope()), not.scope_changed(scope())],
            "put_scope" => [done.scope_changed(scope()), not.scope_changed(scope())],
            "remove_scope" => [done.scope_deleted(scope()), not.scope_deleted(scope())],
            _ => return None,
        })
    }

    /// The sentences for actions on nodes, keys, and everything else that has no page.
    fn of_cluster(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        let (done, not, subject) = (&self.text.actions, &self.text.refusals, deed.subject);
        let (thing, node) = (&Words::of(subject), &self.thing(subject.split(" by ").next().unwrap_or_default()));
        let (more, text) = (subject.strip_suffix(" more"), &self.text.audit_changes);
        Some(match deed.action {
            "invite_node" => [done.node_invited(), not.node_invited()],
            "create_invitation" => {
                let id = deed.entry.strip_prefix("invitations/").unwrap_or_default();
                [done.invitation_created(format!("{id} {subject}").trim()), not.invitation_created()]
            }
            "revoke_invitation" | "revoke_node_invitation" => {
                [done.invitation_revoked(thing), not.invitation_revoked(thing)]
            }
            "join_cluster" | "join_by_host" | "pin_peer" => [done.node_joined(node), not.node_joined(node)],
            "leave_cluster" => [done.node_left(deed.place), not.node_left(deed.place)],
            "hand_over_audit_log" => [text.handed_over(deed.place), not.node_left(deed.place)],
            "evict_audit_entries" => [text.evicted(deed.place), not.saved(thing)],
            "import_users_file" => [text.users_file(), not.saved(thing)],
            "found_cluster" => [done.cluster_founded(), not.cluster_founded()],
            "tell_roster" => [done.roster_changed(), not.roster_changed()],
            "restore_backup" => [done.backup_restored(), not.saved(thing)],
            "lose_database" => [self.text.trail.database_lost(), not.saved(thing)],
            "detect_rollback" => [self.text.trail.database_rolled_back(), not.saved(thing)],
            "resume_node" => [done.node_resumed(), not.saved(thing)],
            "accept_database" => [done.database_accepted(), not.saved(thing)],
            "rotate_signing_key" => [done.key_replaced(), not.key_replaced()],
            "withdraw_signing_key" => [done.key_withdrawn(), not.key_withdrawn()],
            "set_wrapping_key" => [done.session_key_added(), not.session_key_added()],
            "save_settings" => [self.settings_changed(deed), text.settings_not_changed(thing)],
            "apply_configuration" => [done.configuration_applied(thing), not.saved(thing)],
            "release_configuration" => [done.configuration_released(thing), not.saved(thing)],
            "remove_settings" => [text.settings_removed(thing), text.settings_not_changed(thing)],
            "end_everything" => [done.everything_ended(), not.everything_ended()],
            "administer" => [done.administered(thing), not.administered(thing)],
            "refusals" => [done.more_refusals(more?), not.saved(thing)],
            "changed" if more.is_some() => [done.more_changes(more?), not.saved(thing)],
            "put" | "changed" => [done.saved(thing), not.saved(thing)],
            "remove" | "removed" => [done.removed(thing), not.removed(thing)],
            _ => return None,
        })
    }

    /// The sentence for saved settings. An entry without values lists the changed keys instead.
    fn settings_changed(&self, deed: &Deed<'_>) -> Words<'_> {
        let keys = deed.details["keys"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let keys = keys.collect::<Vec<_>>().join(", ");
        match keys.is_empty() || deed.changes.is_array() {
            true => self.text.audit_changes.settings_changed(deed.subject),
            false => self.text.actions.app_changed_in(deed.subject, keys),
        }
    }

    /// Renders a person from their login name. A line that names nobody is about its actor.
    fn person(&self, deed: &Deed<'_>, name: &str) -> Words<'static> {
        let name = if name.is_empty() { deed.actor.strip_prefix("user ").unwrap_or_default() } else { name };
        match name.strip_prefix("users/").or_else(|| name.strip_prefix("factor_resets/")).unwrap_or(name) {
            "" => self.text.trail.somebody().into_owned(),
            // The audit trail does not store an unknown name as it was typed.
            name if name.starts_with("nobody #") => self.text.trail.unknown(&name["nobody #".len()..]).into_owned(),
            name => self.thing(&format!("users/{name}")),
        }
    }

    /// Renders the entry of this collection that an audit line is about.
    fn member(&self, collection: &str, deed: &Deed<'_>) -> Words<'static> {
        let name = deed.subject.strip_prefix(collection).and_then(|rest| rest.strip_prefix('/'));
        self.thing(&format!("{collection}/{}", name.unwrap_or(deed.subject)))
    }

    /// The name of an anonymous actor whom the action itself authenticated, such as somebody who signed in.
    fn proven(&self, deed: &Deed<'_>) -> Option<String> {
        let is_named = deed.actor.starts_with("anonymous ") && !deed.subject.is_empty();
        let is_proven = deed.opened_session || BY_SUBJECT.contains(&deed.action);
        let app = || self.view.get::<Client>(deed.subject).filter(|_| !deed.opened_session);
        (is_named && is_proven).then(|| app().map_or(self.view.user_name(deed.subject), |app| &app.name).to_owned())
    }

    pub(super) fn actor(&self, actor: &str) -> String {
        match actor.split_once(' ') {
            Some(("user", name)) => self.view.user_name(name).to_owned(),
            Some(("node", name)) => name.to_owned(),
            Some(("client", id)) => self.view.get::<Client>(id).map_or(id, |client| &client.name).to_owned(),
            Some(("token", token)) => {
                self.text.api_token_events.actor(token.rsplit_once(" (").map_or(token, |(name, _)| name)).plain()
            }
            Some(("anonymous", place)) => place.trim_start_matches("at ").to_owned(),
            None if actor == "operator" => self.text.trail.operator().plain(),
            Some(_) | None => actor.to_owned(),
        }
    }

    fn node(&self, id: &str) -> Option<Arc<str>> {
        name_of(self.view, id.parse::<NodeId>().ok()?)
    }

    /// Renders an entry of a collection, such as `clients/5f…`, or any other subject.
    fn thing(&self, name: &str) -> Words<'static> {
        let link = |page: &str, id: &str, label: &str| {
            let id: String = url_safe(id);
            Words::link(&format!("{}{page}{id}", self.root), label)
        };
        match name.split_once('/') {
            Some(("clients", id)) => match self.view.get::<Client>(id) {
                Some(client) => link("/ui/apps/", id, &client.name),
                None => Words::of(id),
            },
            Some(("users", id)) if self.view.user(id).is_some() => link("/ui/people/", id, self.view.user_name(id)),
            Some(("groups", id)) if self.view.get::<Group>(id).is_some() => {
                link("/ui/groups/", id, self.view.group_name(id))
            }
            Some(("scopes", id)) if self.view.get::<Scope>(id).is_some() => link("/ui/advanced?scope=", id, id),
            Some(("users" | "groups" | "scopes" | "memberships", id)) => Words::of(id),
            Some(_) => Words::of(name),
            None => match self.view.get::<Client>(name) {
                Some(client) => link("/ui/apps/", name, &client.name),
                None => self.node(name).map_or_else(|| Words::of(name), |node| Words::of(&node)),
            },
        }
    }
}

impl Refusal {
    /// Parses a refusal from the audit trail: an error code, a description, or both.
    pub(super) fn of(text: &Texts, line: &Value) -> Refusal {
        let told = line["refused"].as_str().unwrap_or_default();
        let (words, code) = match barred_in_words(text, told) {
            Some(words) => (words.into_owned(), told),
            None => {
                let (code, why) = split_error_code(told);
                (Words::with_code(&text.say_recorded(&line["details"][MESSAGE_DETAIL], why)), code)
            }
        };
        Refusal { words, code: code.to_owned() }
    }
}

/// Why somebody may not use an app, by the name of the reason.
pub(super) fn barred_in_words<'a>(text: &'a Texts, name: &str) -> Option<Words<'a>> {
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
pub(super) fn url_safe(name: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let escaped =
        name.bytes().map(|byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") });
    escaped.collect()
}

/// Parses a change of membership or app access: the person, whether they are now in, and the group or app.
fn moved<'a>(action: &str, subject: &'a str) -> Option<(&'a str, bool, &'a str)> {
    let is_in = |is_in| move |(name, of)| (name, is_in, of);
    match action {
        "changed" | "removed" => {
            subject.strip_prefix("memberships/")?.split_once(" in ").map(is_in(action == "changed"))
        }
        "set_membership" | "set_denial" => {
            let went = || subject.split_once(" out of ").map(is_in(false));
            subject.split_once(" into ").map(is_in(true)).or_else(went)
        }
        _ => None,
    }
}

impl<'a> Deed<'a> {
    fn of(line: &'a Value) -> Deed<'a> {
        let word = |name: &str| line[name].as_str().unwrap_or_default();
        let subject = word("subject");
        let entries = line["entries"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let has_page = |(_, entry): &(usize, &str)| WITH_PAGES.iter().any(|collection| entry.starts_with(collection));
        let (at, entry) =
            entries.clone().enumerate().find(has_page).or(entries.enumerate().next()).unwrap_or_default();
        Deed {
            action: action_of(word("action"), subject.split_once('/').map_or("", |(collection, _)| collection)),
            subject,
            entry,
            entries: &line["entries"],
            is_new: line["new"] == true && has_page(&(at, entry)) && at == 0,
            opened_session: line["session"].is_string(),
            actor: word("actor"),
            place: word("where"),
            details: &line["details"],
            changes: &line["changes"],
        }
    }
}

/// The action of an audit line. A line about a replicated change records only which entry changed, and some actions
/// have one name for all collections.
fn action_of<'a>(action: &'a str, collection: &str) -> &'a str {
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
