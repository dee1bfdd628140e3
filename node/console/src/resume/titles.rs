//! Names the action of an interrupted form, and the object to which it applies.

use symbolon_http::i18n::SafeHtml;

use super::FormDescriber;

impl<'a> FormDescriber<'a> {
    /// The heading of the form. `None` for a path without a form.
    pub(super) fn title(&self) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match self.path[..] {
            ["account", ref rest @ ..] => self.account_title(rest)?,
            ["confirm-email"] => text.confirm_email.title(),
            ["people", "new"] => text.invite.title(),
            ["people", user, action] => self.user_title(&self.user(user), action)?,
            ["groups"] => text.groups.new(),
            ["groups", group, ref rest @ ..] => self.group_title(&self.group(group), rest)?,
            ["apps", "new", ..] => text.new_app.title(),
            ["apps", app, ref rest @ ..] => self.app_title(&self.app(app), rest)?,
            ["invitations", "new"] => text.invitations.create(),
            ["invitations", _, "revoke"] => text.invitations.revoke_button(),
            ["bulk"] => text.console.people(),
            ["import"] => text.import.title(),
            ["conflicts"] => text.conflicts.title(),
            ["overview", "reviewed"] => text.restore_notice.done(),
            ["retired-hosts", host, "release"] => about(host, text.site_hosts.release()),
            ["nodes", "invite"] => text.nodes.invite(),
            ["nodes", "invitations", _, "revoke"] => text.invitations.revoke_button(),
            ["nodes", "failover"] => text.failover.test(),
            ["nodes", "failover", "confirm"] => text.failover.confirm(),
            ["nodes", "failover", "withdraw"] => text.failover.withdraw(),
            ["advanced", "scopes"] => text.advanced.new_scope(),
            ["advanced", "scopes", scope, "delete"] => text.advanced.delete_scope(scope),
            ["advanced", "scopes", scope, "claims", ..] => about(scope, text.mappings.title()),
            ["advanced", "keys", "replace"] => text.advanced.keys(),
            ["advanced", "keys", key, "withdraw"] => about(key, text.advanced.withdraw_it()),
            ["settings", "tokens", "new"] => text.api_tokens.create(),
            ["settings", "tokens", id, action] => self.token_title(id, action),
            ["settings", "webhooks", name, "secret"] => text.webhooks.rotate_question(name),
            ["settings", "webhooks", name, .., "redeliver"] => about(name, text.webhooks.redeliver()),
            // The other forms of the settings are preserved only if they have no fields.
            ["settings", .., name, "remove"] => text.account.remove(name),
            ["settings", ..] => text.settings_tabs.title(),
            _ => return None,
        })
    }

    fn account_title(&self, path: &[&str]) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match path {
            ["name"] => text.own_profile.title(),
            ["email"] => text.own_profile.change_email(),
            ["email", "cancel"] => about(&text.person.email().to_plain_text(), text.own_profile.cancel()),
            ["sign-out"] => text.sessions.end_all(),
            ["sessions", "end"] => text.resume.end_session(),
            ["apps", "remove"] => text.resume.remove_app(),
            ["authenticator", ..] => text.second_steps.set_up_app(),
            ["recovery-codes"] => text.second_steps.new_codes(),
            ["second-step", "stop"] => {
                about(&text.second_steps.title().to_plain_text(), text.second_steps.turn_off())
            }
            ["passkeys", "remove"] => text.resume.remove_passkey(),
            ["upstreams", "remove"] => text.resume.remove_account(),
            ["app-passwords"] => text.app_passwords.create(),
            ["app-passwords", "revoke"] => text.resume.revoke_app_password(),
            _ => return None,
        })
    }

    fn user_title(&self, name: &str, action: &str) -> Option<SafeHtml<'a>> {
        let (text, question) = (self.text, &self.text.person_questions);
        Some(match action {
            "edit" => text.person_edit.title(name),
            "rename" => text.rename.title(name),
            "groups" => about(name, text.person.groups()),
            "claims" => about(name, text.claims.title()),
            "end" => about(name, text.person.end_access()),
            "app-passwords" => about(name, text.resume.revoke_app_password()),
            "why" => about(name, text.why.let_in()),
            "link" => text.handed_out.title(name),
            "enrollment-link" => text.enrolment.create_link_for(name),
            "merge" => text.duplicates.title(),
            "separate" => text.duplicates.separate_now(),
            "offboard" => text.offboarding.title(name),
            "cancel-offboarding" => text.offboarding.cancel_title(name),
            "disable" => question.disable(name),
            "enable" => question.enable(name),
            "delete" => question.delete(name),
            "sessions" => question.sessions(name),
            "factors" => question.factors(name),
            "administrator" => question.administrator(name),
            "help-desk" => question.helper(name),
            "dismiss" => question.dismiss(name),
            _ => return None,
        })
    }

    fn group_title(&self, name: &str, path: &[&str]) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match path {
            [] => about(name, text.group.about()),
            ["people"] => about(name, text.group.people()),
            ["claims"] => about(name, text.claims.title()),
            ["rename"] => text.rename.title(name),
            ["delete"] => text.group.delete(name),
            _ => return None,
        })
    }

    fn app_title(&self, name: &str, path: &[&str]) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match path {
            [] | ["trial"] => about(name, text.one_app.settings()),
            ["access"] | ["use"] => text.app_access.title(name),
            ["access", "denied"] => about(name, text.app_access.deny()),
            ["access", "allowed"] => about(name, text.app_access.allow()),
            ["people"] => about(name, text.person.end_access()),
            ["certificate"] => text.saml.title(name),
            ["claims", "service"] => about(name, text.mappings.service()),
            ["claims", ..] => text.mappings.of_app(name),
            ["logo"] => about(name, text.one_app.logo()),
            ["provisioning"] => about(name, text.provisioning.title()),
            ["secret"] => text.app_secret.question(name),
            ["delete"] => text.app_delete.question(name),
            _ => return None,
        })
    }

    fn token_title(&self, id: &str, action: &str) -> SafeHtml<'a> {
        let name = self.view.and_then(|view| view.merged_token(id)).map_or_else(|| id.to_owned(), |token| token.name);
        let text = &self.text.api_tokens;
        if action == "transfer" { text.transfer_title(name) } else { text.revoke_question(name) }
    }
}

/// The heading of a form whose own label does not name its object.
fn about(name: &str, action: SafeHtml<'_>) -> SafeHtml<'static> {
    SafeHtml::join([SafeHtml::escape(name), action], " · ")
}
