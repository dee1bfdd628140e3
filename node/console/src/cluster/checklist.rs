//! The overview's checklist for new installations. Every step is derived from the current state.

use symbolon_http::admin::issuer_url;
use symbolon_http::i18n::sentence::SafeHtml;

use super::failover_status::FailoverStatus;
use crate::Console;

pub(super) struct ChecklistStep<'a> {
    /// A stable keyword.
    pub(super) name: &'static str,
    pub(super) is_done: bool,
    pub(super) path: &'static str,
    pub(super) title: SafeHtml<'a>,
    pub(super) lead: SafeHtml<'a>,
    pub(super) action: SafeHtml<'a>,
}

/// All steps, in the order in which they are best done.
pub(super) fn steps<'a>(
    console: &'a Console,
    has_app: bool,
    has_restorable_backup: bool,
    failover: &FailoverStatus,
) -> Vec<ChecklistStep<'a>> {
    let (view, texts) = (console.view(), &console.app.text);
    let (text, cluster) = (&texts.overview, &texts.cluster);
    let step = |name, is_done, path, [title, lead, action]: [SafeHtml<'a>; 3]| ChecklistStep {
        name,
        is_done,
        path,
        title,
        lead,
        action,
    };
    let (has_host, address_page) = (issuer_url::has_real_host(&view.config.issuer), "/ui/advanced/address#change");
    let has_passkey = !view.usable_passkeys(&console.session.user).is_empty();
    let (passkey_page, passkey_lead, passkey_action) = match console.app.site().has_passkeys {
        true => ("/ui/account#passkeys", text.passkey_lead(), text.passkey_do()),
        false => (address_page, text.passkey_blocked(), text.host_do()),
    };
    let (failover_page, failover_title, failover_action) = match view.current_nodes().count() {
        0 | 1 => ("/ui/nodes/invite", cluster.add(), cluster.add_do()),
        _ => ("/ui/nodes/failover", texts.failover.verify(), texts.failover.set_up()),
    };
    let has_mail = console.app.mailer.is_configured();
    vec![
        step("host", has_host, address_page, [text.host(), text.host_lead(), text.host_do()]),
        step("passkey", has_passkey, passkey_page, [text.passkey(), passkey_lead, passkey_action]),
        step("app", has_app, "/ui/apps/new", [text.app(), cluster.connect_lead(), text.app_do()]),
        step("mail", has_mail, "/ui/settings/mail", [text.mail(), text.mail_lead(), text.mail_do()]),
        step(
            "backup",
            has_restorable_backup,
            "/ui/settings/backups",
            [text.backup(), text.backup_lead(), text.backup_do()],
        ),
        step(
            "failover",
            failover.is_working(),
            failover_page,
            [failover_title, texts.failover.lead(), failover_action],
        ),
    ]
}
