//! Localization of the web pages. English, German and French are in `node/web/texts/`, and operators can add files
//! for other languages. All texts are validated at startup, so rendering only fills in placeholders.
//!
//! To add a text, put it in `en.toml` and each translation, add its key to the list below, and use it, for example as
//! `{{ site.text.sign_in.wrong() }}` in a template. A missing translation falls back to English and fails a test.

pub mod catalog;
pub mod languages;
pub mod messages;
mod pattern;
mod read;
pub mod sentence;

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use symbolon_api::error::ErrorReason;
use symbolon_core::fault::Message;

pub(crate) use self::catalog::record_from_message;
pub use self::catalog::{RecognizedMessage, message_record, recognize};
pub use self::languages::{Languages, MAX_PREFERRED_LANGUAGES};
pub use self::messages::{Messages, english_messages, translation_template};
pub use self::read::{MAX_TEXTS_BYTES, TextsError};
use self::sentence::Sentence;
pub use self::sentence::{PlaceholderValue, SafeHtml};

/// The file with the English texts, from which translations are made.
pub const ENGLISH: &str = include_str!("../../../texts/en.toml");
const GERMAN: &str = include_str!("../../../texts/de.toml");
const FRENCH: &str = include_str!("../../../texts/fr.toml");

/// The built-in languages and their texts. English comes first.
pub const BUILT_IN: &[(&str, &str)] = &[("en", ENGLISH), ("de", GERMAN), ("fr", FRENCH)];

/// The parsed texts of the [`BUILT_IN`] languages, in the same order.
static BUILT_IN_TEXTS: LazyLock<Vec<Arc<Texts>>> = LazyLock::new(|| {
    let build = |language| Texts::build(language, Messages::built_in(language), built_in_lookup(language));
    BUILT_IN.iter().map(|(language, _)| Arc::new(build(language))).collect()
});

/// Looks up the built-in sentence for a key in this language or a related one, such as German for `de-CH`. Falls back
/// to English.
fn built_in_lookup(language: &str) -> impl Fn(&str, &[&str]) -> Sentence {
    let source = BUILT_IN.iter().find(|(known, _)| languages::same_language(known, language));
    let translations =
        source.map(|(_, source)| read::parse_entries(source).expect("our words are TOML")).unwrap_or_default();
    let english = read::parse_entries(ENGLISH).expect("en.toml is TOML");
    move |key, values| {
        let translated = translations.get(key).and_then(|line| Sentence::parse(&line.text, values).ok());
        translated.unwrap_or_else(|| {
            let line = english.get(key).unwrap_or_else(|| panic!("en.toml has no {key}"));
            Sentence::parse(&line.text, values).expect("en.toml is right")
        })
    }
}

impl Texts {
    /// Translates an English message, such as the reason for a refusal.
    pub fn localize_text<'a>(&self, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_text(english)
    }

    /// Translates an error's message, by its ID if it has one.
    pub fn localize<'a>(&self, message: &'a Message) -> Cow<'a, str> {
        self.messages.localize_recorded(&record_from_message(message).unwrap_or_default(), &message.text)
    }

    /// Translates a message from a bulk result or an import report, by its ID if it has one.
    pub fn localize_reason<'a>(&self, reason: Option<&ErrorReason>, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_recorded(&reason.and_then(catalog::reason_record).unwrap_or_default(), english)
    }

    /// Translates a message from the audit log, by its ID if the entry has one.
    pub fn localize_recorded<'a>(&self, record: &serde_json::Value, english: &'a str) -> Cow<'a, str> {
        self.messages.localize_recorded(record, english)
    }

    /// Formats a number with `digits` decimal places.
    pub fn format_number(&self, number: f64, digits: usize) -> String {
        self.localize_decimal(&format!("{number:.digits$}"))
    }

    /// Replaces a number's decimal point with the language's separator, which is often a comma.
    pub fn localize_decimal(&self, number: &str) -> String {
        number.replace('.', &self.dates.decimal_point().to_plain_text())
    }
}

/// Makes a struct for each section of `en.toml`, with a method for each key. The parentheses after a key list its
/// placeholders: names in braces, in the order in which the method takes them, and `link` for the address behind `<a>`.
macro_rules! texts {
    ($($section:ident: $Section:ident { $($key:ident $(($($value:ident),+))?),+ })+) => {
        /// The texts of all pages in one language.
        pub struct Texts {
            /// The tag of the language (RFC 5646).
            pub language: String,
            messages: Messages,
            $(pub $section: $Section,)+
        }

        $(
            /// The sentences of a section, in the order of its keys. A field for each would take long to compile.
            pub struct $Section(Vec<Sentence>);

            // The block gives each section a `Position` of its own.
            const _: () = {
                #[allow(non_camel_case_types, reason = "variants are called like the keys")]
                enum Position {
                    $($key,)+
                }

                #[allow(clippy::new_ret_no_self, clippy::wrong_self_convention, reason = "methods are called like the keys")]
                impl $Section {
                    $(pub fn $key(&self $(, $($value: impl PlaceholderValue),+)?) -> SafeHtml<'_> {
                        self.0[Position::$key as usize].fill(&[$($(&$value),+)?])
                    })+
                }
            };
        )+

        /// Each key, with the names of its placeholders.
        const KEYS: &[(&str, &[&str])] = &[
            $($((concat!(stringify!($section), ".", stringify!($key)), &[$($(stringify!($value)),+)?]),)+)+
        ];

        impl Texts {
            fn build(language: &str, messages: Messages, sentence: impl Fn(&str, &[&str]) -> Sentence) -> Texts {
                let section = |prefix: &str| {
                    let keys = KEYS.iter().filter(|(key, _)| key.starts_with(prefix));
                    keys.map(|(key, values)| sentence(key, values)).collect()
                };
                Texts {
                    language: language.to_owned(),
                    messages,
                    $($section: $Section(section(concat!(stringify!($section), "."))),)+
                }
            }
        }
    };
}

texts! {
    common: Common {
        sign_in, sign_out, go_on, not_you, code, use_passkey, no_passkey_used, passkeys_need_scripts, wishes,
        terms, privacy, one_moment
    }
    sign_in: SignIn {
        for_app(app), for_us, confirm, user_name, password, show_password, hide_password, back_to_app(app), wrong,
        too_many, too_late, no_directory, done, done_lead(link), forgot, ask(helper), stay, stay_for(count)
    }
    kerberos: Kerberos { button, no_ticket, too_large, rejected, no_user, no_directory, too_many, must_enroll }
    forgot: Forgot {
        title, lead, who, send, back, nobody, too_many, sent, sent_lead(typed), nothing, nothing_lead, ask(helper)
    }
    mail: Mail {
        greeting(name), greeting_to_anybody, invited(place), invited_lead(place, user), new_password(place),
        confirm(place), confirm_lead(user, place), confirm_until(date), changed(place),
        changed_lead(user, place, address), changed_by_other,
        reset_lead(user, place), forgotten_lead(user, place), choose_password, until(date), unexpected, not_you,
        test(place), test_lead(place)
    }
    second_step: SecondStep {
        title, by_app, by_app_lead(user), by_app_help, by_passkey, by_passkey_lead(user), by_recovery,
        by_recovery_lead(user), recovery_code, recovery_code_help, trust, use_app, use_recovery_code, back,
        wrong_code, wrong_recovery_code, only_codes, longer_code(count), other_period_help(seconds)
    }
    consent: Consent {
        title(app), headline(app), account(user), is_new, promise(link), allow, refuse, back_to(place), thanks,
        mcp_server(server), unverified, published_by(host), local_redirect
    }
    scopes: Scopes {
        openid, openid_detail, profile, profile_detail, email, phone, address, groups,
        offline_access, offline_access_detail, claims
    }
    device: Device {
        title, lead, code, code_help, confirm, confirm_lead(user), app, asked, now, seconds_ago(count),
        minutes_ago(count), place, resource, yes, no, connected, connected_lead(app), refused,
        refused_lead(app), unknown, answered, barred, too_long, too_many
    }
    barred: Barred {
        closed(user, app),
        title, headline(app), lead(user, app), ask(helper), ask_anybody, second_step(app), second_step_lead(user),
        second_step_by_passkey(user), again
    }
    sign_out: SignOut {
        headline, lead(user), stay, title_done, done, done_lead, again
    }
    back: Back {
        title, headline(app), lead(app), go_on(app)
    }
    setup: Setup {
        title, headline, lead, address, address_help, address_chosen, name, name_help, password_help(count), again,
        go, wrong_address, insecure, wrong_name(reason), wrong_password(least, most), differ, failed(reason),
        acme(ca, link), acme_port(port), acme_help, acme_unavailable,
        over, over_lead, not_yet, not_yet_lead, done, done_lead(link), first_sign_in
    }
    problem: Problem {
        not_now, not_now_lead, broken_link, broken_link_lead, broken_link_of_app(app), for_makers,
        for_operators, no_page, no_page_lead(link), foreign_form, foreign_form_lead, elsewhere, elsewhere_lead(link, place), failed, failed_lead(link),
        error, received, request_id, other_user, other_user_lead(user), site_expired, site_expired_lead(link, app)
    }
    account: Account {
        title, sign_in_first(link), actions, remove(name), too_late, refused(reason), console,
        removal_ends_sessions, sessions_ended
    }
    security_mail: SecurityMail {
        subject(place), lead(user, place, date), password_set, password_removed, authenticator_added,
        authenticator_removed, passkey_added, passkey_removed, recovery_codes_created, two_factor_removed,
        unexpected
    }
    own_profile: OwnProfile {
        title, in_directory, at_provider(provider), verified(address), unverified(address), no_address, no_mail,
        name_managed, email_managed, verify_only,
        pending(address, date), cancel, cancelled, change_name, name, name_help, save_name, name_saved, add_email,
        change_email, verify_email, email_help, send, sent, wrong_address, too_many, not_sent
    }
    confirm_email: ConfirmEmail {
        title, lead(address, user), button, done, done_lead(address, user), invalid, invalid_lead(link), taken,
        taken_lead(link)
    }
    sessions: Sessions {
        title, lead(since, until), end_all, caption, browser, this_browser, browser_on(browser, system),
        unknown_on(system), unknown, since(date), end(name), ended, already_over
    }
    apps: Apps {
        title, none, caption, app, since(date), removed, device
    }
    passkeys: Passkeys {
        title, lead, passkey, added_on, is_synced, is_bound, add, name, name_help, add_now, added, not_added,
        removed, unusable, last_factor
    }
    password: Password {
        title, in_directory, changed_on(date), none, change, new_password, new_password_help(count), changed,
        refused(least, most), set, needs_second_factor, common, personal, repetitive
    }
    link: Link {
        welcome(name), welcome_lead(user), reset, reset_lead(user), help(count), save, passkey_instead,
        missing, missing_lead, damaged, damaged_lead, ended, ended_lead, used, used_lead(link)
    }
    join: Join {
        title, lead(site), user_name_help, name_help, email_help, create, password_too_long(count), closed_lead(link),
        too_many, too_many_lead
    }
    ways_in: WaysIn {
        headline, lead, caption, way, to_account
    }
    second_steps: SecondSteps {
        title, on_by_app, on_by_app_or_passkey, on_by_passkey, code_left, codes_left(count), off, new_codes,
        other_app, set_up_app, ask_for_passkey, turn_off, app_is_on, is_off, on, only_codes, off_without_password,
        passkey_only, ends_sessions
    }
    authenticator: Authenticator {
        title, headline, lead, picture, no_scan, type_this, same_device(link), again, turn_on, cancel, wrong
    }
    enrolment: Enrolment {
        title, lead(user), needs_link, add_passkey, link_lead(user), required, sign_in_with_passkey, why_required,
        why_needs_link, create_link, create_link_for(name), create_link_lead, create_link_end, audit_done(person),
        audit_refused(person), audit_policies, audit_policies_refused, audit_roles, audit_roles_refused
    }
    recovery_codes: RecoveryCodes {
        title, headline, lead, copy, copied, saved
    }
    upstreams: Upstreams {
        title, lead, account, added_on, removed, too_many(count), add(provider), confirm, confirm_lead(provider, user), done, done_lead, failed, unknown,
        damaged, stale, declined, unreachable, untrue(reason), stranger, not_allowed, disabled, gone, must_change,
        ended, unproven, taken, too_late, not_ready
    }
    console: Console {
        skip, menu, overview, apps, people, groups, nodes, audit, advanced, my_apps, on_node(node), saved, deleted,
        mapping_overridden, submit_to_accept,
        held_by_all(count), held_by(count, total), not_yet(names), everywhere(count), not_everywhere(names), not_yours,
        revocation_unreplicated, revocation_unreplicated_lead,
        not_yours_lead(link)
    }
    save_bar: SaveBar {
        save, unsaved, conflict(field, value), cleared(field), outdated
    }
    groups: Groups {
        title, lead, group, members, new, name, name_help, description, create, none, none_lead, more
    }
    group: OneGroup {
        administrators, people, nobody, add, add_lead, which(typed), unknown(typed), about, end, delete(name), delete_lead, delete_people, delete_end,
        delete_now, its_apps, no_apps, role(about), for_all, closed_role(app, groups, link)
    }
    people: People {
        title, invite, find, in_group, state, all, active, disabled, show, none, none_lead, everybody, ask_directory(typed), person, groups, more_groups(count),
        signs_in_with, by_password, by_two_steps, by_passkey, by_directory, by_provider, by_nothing, pages, first, next,
        last_sign_in, group_called(group, link), signed_in
    }
    invite: Invite {
        title, lead, name, name_help, email, email_help, email_mailed, user_name, user_name_help, no_user_name, groups,
        make_link, opens(apps), only_here(link)
    }
    invitations: Invitations {
        title, lead, for_several(link), create, none, description, description_help, uses, uses_of(count, limit),
        max_uses, max_uses_help(count), days, days_help(count), created_by(user), dropped(group), deleted(user),
        expiry(date), open, used_up, expired, revoked, invalidated, excess(name, count), created, copy_now, id,
        revoke(name), revoke_title(name), revoke_lead, revoke_final, revoke_button, was_revoked
    }
    bulk: Bulk {
        pending, not_set_up, invited, no_second_factor, inactive(days), inactive_lead, invited_on(date, status),
        sort, by_username, by_name, by_oldest_sign_in, by_latest_sign_in, unsorted(count), partial(name),
        interrupted, selection, select(name), select_all, action, group, apply_to_selected, apply_to_all,
        none_selected, no_group, too_many(count), invite, resend, create_links, add_group, add_group_lead(group),
        remove_group, remove_group_lead(group), disable, disable_lead, enable, enable_lead, export, update,
        update_help, updates(count), differences, invitations, not_set_up_count(count), selected(count),
        excluded(reason), confirm, in_progress, finished, progress(done, count), keep_open, deferred, go_on, stop,
        retry, download, share_links, outcome, waiting, changed, skipped, failed, link_created, emailed, queued,
        unconfirmed, expired, invalid, audit_emailed(person), audit_not_emailed(person),
        audit_queued(person), audit_shown(person), go_to_actions
    }
    import: Import {
        button, title, lead, file, limits(size, users, passwords), format(link), show_preview, no_file,
        too_large(size, users, passwords), expired, preview, preview_lead, has_errors, options,
        in_row(row, message), about(names, message), new_users, new_groups, skipped, imported_before(count),
        columns, column, imported_as, first_users, has_password, notes, join(groups), join_help, confirm,
        other_file, nothing_new, complete, links_are_mailed, no_mail(link)
    }
    handed_out: HandedOut {
        title(name), copy_now, user_name, works, until(date), mailed_to, not_mailed, held_by, done, only_here(link), another,
        by_mail_alone
    }
    person: Person {
        active, disabled, never_in, edit, new_link, new_password, sessions, no_sessions, apps, no_apps, app, since, end_sessions, groups,
        no_groups, role_withheld, own_role_withheld(link), exposed, exposed_accounts, newly_exposed,
        leave(group), join, add, about(name),
        user_name, email, unconfirmed, phone, signs_in_with, password_changed, imported_hash, changed, sub, cannot_get_in, see_why, lost, lost_lead,
        reset_factors, end_access, end_access_lead, is_disabled_lead, enable, disable, delete, locked_out, until_confirmed,
        confirmed_by_mail, usable, none_usable, after_second_step, ask_for_others
    }
    claims: Claims {
        title, claim, value, value_of(claim), of_group(group), of_all, new_claim, new_value, add, help, meaning
    }
    mappings: MappingTexts {
        title, of_app(app), lead, manage, add, remove, source, targets, with_scope(scope), defaults, only_mapped,
        only_mapped_help, service, service_lead, add_attribute, values_help, is_attribute, name, name_help,
        name_taken, property, attribute, constant, groups, realm_roles, client_roles, client_id, audience,
        role_audience, omit, id_token, access_token, userinfo, introspection, claim_help, client_help(variable),
        attribute_help, full_path, full_path_help, aggregate, aggregate_help, unverified, unverified_help, prefix,
        json_type, multivalued, multivalued_help, scope, scope_help, unset, yes, no
    }
    why: Why {
        title(name), yes(name), no(name), disabled, no_password, two_passwords, too_many_guesses(time), too_many_or_link(time), nothing_known, new_link,
        app, no_app(app), yes_app(name, app), no_to_app(name, app), may_use, in_no_group(groups), add_to(group), for_nobody,
        change_app, kept_out, kept_out_by(who, date), let_in, unreadable, no_second_step, passkey_unasked, newcomer, unknown,
        ended, directory_silent, yes_but(name), closed_apps(apps), else_forgotten,
        unverified_address(address, user), verify_address, unusable_passkeys, unusable_second_factor(count),
        no_factor_left, needs_app_password, ldap_needs_factor, refused(reason)
    }
    helping: Helping {
        let_in, why, disabled, in_directory, only_administrators, not_by_you(name), not_by_you_lead(link), not_yours_lead(link)
    }
    managed: ManagedObject {
        badge(name), title(name), edits(command), user_edits(command), group_edits(command), scope_edits(command),
        release
    }
    restore_notice: RestoreNotice {
        restored(day), rolled_back(day), lead, not_revoked(command), review, administrators, users, apps, providers, audit_log,
        held, done
    }
    delivery_alarms: DeliveryAlarms { failing, paused }
    conflicts: Conflicts {
        title, lead, empty, notice, review, fields(object, fields), suspended, not_merged, version, result, merged,
        not_set, same, choose, keep, more(count), resolved(object), not_resolved(object)
    }
    rename: Rename {
        title(name), lead(name), name, name_help, button, original, original_lead(name), current_names,
        current_names_help
    }
    name_audit: NameAudit {
        user_renamed(former, name), group_renamed(former, name), not_renamed(name), display_name_changed(person),
        email_requested(person, address), email_cancelled(person), email_confirmed(person)
    }
    person_edit: PersonEdit {
        title(name), name, given_name, family_name, email, confirmed, confirmed_help, phone_number, locale, locale_help
    }
    access_review: AccessReview {
        title, apps, roles, offboardings, export, apps_lead, app_lead, roles_lead, offboardings_lead, rule,
        requires_second_factor, reason, open_to_all, member_of(groups), needs_second_factor, withheld, token,
        expires(time), ends(time, actor), empty, continued
    }
    provisioning: Provisioning {
        title, lead, set_up, details, settings, refresh, paused, paused_lead, needs_approval, first_run_lead,
        removals_lead(count), failing, failing_lead, waiting, waiting_lead, pending, pending_lead(count), in_sync,
        in_sync_lead, retry_at(time), plan, empty_plan, approve, approve_removals, send_anyway, items, change, create,
        activate, update, deactivate, create_group, rename_group, add_member, remove_member, url, active_accounts,
        compared, comparison, sync_lead, sync_requested, sync, accounts, account, active, deactivated,
        activation_pending, deactivation_pending, confirmed(time), offboarding_effect, accounts_remain,
        name_id_differs, adoption(name), approve_adoptions, manual_removal(name), confirm_manual_removals,
        restored_lead, audit_approved(app), audit_sync(app), audit_refused(app), session,
        unknown_group(name), withheld_emails(count), withheld_renames(count),
        unverified, unverified_help, unverified_removals(count), waiting_adoptions(count)
    }
    offboarding: Offboarding {
        button, title(name), lead, now, later, time, time_help(zone), invalid_time, schedule, scheduled(time,
        actor), not_scheduled, change, cancel, cancel_title(name), cancel_lead, ended, completed(time, actor),
        authorizations, app_passwords, cleanup, cleanup_lead, app_session, was_used, notified, next_request,
        token_expiry, not_notified, audit_done(person), audit_due(person), audit_scheduled(person, time),
        audit_canceled(person),
        audit_field, sent_links, own_account, remove_schedule
    }
    person_questions: PersonQuestions {
        cancel, last_administrator, out, undone, final_end, make_link, link(name), link_lead, link_end, invite(name),
        invite_lead, disable(name), nothing_lost, disable_now, enable(name), enable_lead, enable_now, delete(name),
        delete_lead, delete_name(user), delete_now, sessions(name), sessions_end, sessions_now, factors(name),
        factors_lead, factors_end, factors_now, administrator(name), administrator_lead, administrator_now,
        helper(name), helper_lead, helper_now,
        dismiss(name), dismiss_lead, dismiss_now,
        apps_keep_sessions(apps), disable_end, delete_external, factors_required, factors_only_method
    }
    cluster: Cluster {
        only_here(address, listen, example), alone(node), both_same, all_same(count), reaches_nobody(node), one_cut_off(node), two_cut_off(node, other),
        many_cut_off(count), one_behind(node), many_behind(count), pulse_alone, pulse_same(count), pulse_nobody,
        one_not_ready(node), many_not_ready(count), pulse_not_ready(count), pulse_alarms(count), peer_flaws(node),
        pulse_cut_off(count), pulse_behind(count), seen(node, time), clock(time), look_again, pause, go_on, lost,
        links(node, count, total), trace, node, minute_ago, now, behind_by, clock_offset, round_trip, heard,
        this_one, silent_since(time), never_heard, answers, lines, just_now, seconds_ago(count), minutes_ago(count),
        days_ago(count),
        hours_ago(count), split, split_lead(nodes), split_help, split_help_alone(node), several(names, last), flaws, latest, all_changes, no_changes, time, change, by,
        held_by, who_where(who, node), coming, when, what, to_do, by_itself, certificate_ends(node), renew_certificate,
        key_ends(node), next_steps, connect, connect_lead, connected(count), connect_do, invite, invite_lead,
        invited(count), invite_do, add, add_lead, add_do
    }
    node_status: NodeStatus {
        caption, status, healthy, syncing, needs_attention, not_ready, unreachable, left, expelled
    }
    replication: Replication {
        title, digest, explanation, digests, letters, timeline
    }
    nodes: Nodes {
        title, invite, traffic, refused, expel(node), explain, invitations, made_on, good_until, run_there(time), then,
        done, what_for, make, no_key(node), no_key_yet, no_key_help, back, expel_title(node), expel_silence, expel_people,
        expel_lag(count), expel_key, expel_stolen, expel_after, expel_after_replaced(node), address_taken(node),
        explain_refused, by_package, by_compose, by_program,
        where_reached, key_is_kept, meaning, joined_despite_revocation(node)
    }
    advanced: Advanced {
        lead, keys, keys_lead, no_keys, key, stage, until, upcoming, active, retiring, withdrawn, replace(key), withdraw(key),
        signs, will_sign, only_verifies, scopes, scopes_lead, scope, people_read, apps, edit(scope), delete_this(scope),
        more, new_scope, scope_help, people_read_help, define, delete_scope(scope), delete_lead, delete,
        withdraw_key(node), withdraw_lead(node), withdraw_why, withdraw_it, cancel, key_replaced, key_withdrawn
    }
    settings_tabs: SettingsTabs {
        title, all, site, mail, providers, directory, policies,
        accounts, lifetimes, backups, audit, keycloak, tokens, scim_sources, provisioning, webhooks, notifications
    }
    settings: SettingsTexts {
        test, advanced, remove, remove_final, not_saved, sign_in_again(link), test_passed, test_failed, results,
        result, passed, failed, unreachable, unsupported, secret_set, secret_unset, entered, secret_expired,
        same_users, same_users_help, same_users_required, read_only(node), presets, set_up(product), example(value),
        step, step_lead, step_do, no_mail(link)
    }
    settings_integration: SettingsIntegration {
        target_lead, target_add, target_remove(name), target_remove_effect, webhook_lead, webhook_add,
        webhook_remove(name), webhook_remove_effect, source_lead, source_add, source_remove(name),
        source_remove_effect, source_paused_help, title(name), none, edit, status, name, name_help, name_taken, app,
        app_help, app_unknown, base_url, base_url_help, token, token_help, user_name, user_name_help, username, email,
        preset, preset_help,
        send_groups, send_groups_help, groups, groups_help, paused, paused_help, plain_help, url, url_help, events,
        events_help, secret, secret_help, provider, provider_help, link_claim, link_claim_help, change_email,
        change_email_help
    }
    settings_notifications: SettingsNotifications {
        lead, emails, emails_help, delay, delay_help, chat, chat_help(link), send_test, send, send_help, send_events,
        send_alarms, send_both, format, format_help, headers, headers_help
    }
    settings_keycloak: SettingsKeycloak {
        lead, realms, realms_help, base_url, base_url_help
    }
    settings_site: SettingsSite {
        lead, name, name_help, logo, logo_help, dark_logo, dark_logo_help, accent, accent_help, help, help_help
    }
    settings_mail: SettingsMail {
        lead, server, server_help, from, from_help, user, user_help, password, password_help, ca, ca_help, plain,
        plain_help, oauth_token_url, oauth_token_url_help, oauth_client_id, oauth_client_id_help,
        oauth_client_secret, oauth_client_secret_help, oauth_scope, oauth_scope_help, oauth_refresh_token,
        oauth_refresh_token_help, test_to, test_to_help, remove, remove_effect
    }
    settings_directory: SettingsDirectory {
        lead, domain, urls, urls_help, bind_dn, bind_dn_help, password, password_help, people, people_help, ca,
        ca_help, groups, groups_help, trust_email, trust_email_help, plain, plain_help, timeout_ms, timeout_ms_help,
        connections, connections_help, filter, filter_help, login, login_help, id, id_help, claims, claims_help,
        groups_attribute, groups_attribute_help, groups_base, groups_base_help, recheck_interval_s,
        recheck_interval_s_help, kerberos_realm, kerberos_realm_help, kerberos_attribute, kerberos_attribute_help,
        kerberos_manual, kerberos_manual_help, hbac_group, hbac_group_help, hbac_service, hbac_service_help,
        test_user, test_user_help, remove, remove_effect
    }
    settings_provider: SettingsProvider {
        lead, form_lead, none, provider, source, in_file, in_cluster, needs_attention, add, edit(name), other,
        other_lead, tenant, organization, redirect_uri, name, name_help, name_invalid, name_taken, title, title_help,
        issuer, issuer_help, client_id, client_id_help, client_secret, client_secret_help, new_users, new_users_help,
        trust_email, trust_email_help, allowed_groups, allowed_groups_help, token_endpoint_auth_method,
        token_endpoint_auth_method_help, scopes, scopes_help, groups_claim, groups_claim_help, groups, groups_help,
        claims, claims_help, response_mode, response_mode_help, userinfo, userinfo_help, require_nonce,
        require_nonce_help, pkce, pkce_help, authorization_endpoint, authorization_endpoint_help, token_endpoint,
        token_endpoint_help, userinfo_endpoint, userinfo_endpoint_help, base_url, base_url_help, remove(name),
        remove_effect
    }
    settings_general: SettingsGeneral {
        accounts_lead, lifetimes_lead, backups_lead, audit_lead, allow_name_change, allow_name_change_help,
        allow_email_change, allow_email_change_help, notify_credential_changes, notify_credential_changes_help,
        session_minutes, session_minutes_help, stay_signed_in_days, stay_signed_in_days_help, access_token_minutes,
        access_token_minutes_help, offline_access_days, offline_access_days_help, interval_hours,
        interval_hours_help, keep, keep_help, retention_days, retention_days_help, deletion_unconfirmed,
        confirm_deletion
    }
    backup_status: BackupStatus {
        last(age, node), none, advice, schedule, edit
    }
    settings_policies: SettingsPolicies {
        lead, two_factor, two_factor_help, off, administrators, everyone, two_factor_groups, two_factor_groups_help,
        two_factor_grace_days, two_factor_grace_days_help, check_passwords, check_passwords_help,
        suspend_app_passwords, suspend_app_passwords_help, require_recent_sign_in, require_recent_sign_in_help,
        min_password_length, min_password_length_help, protect_backups, protect_backups_help,
        protect_admin_addresses, protect_admin_addresses_help, guard_removal_series, guard_removal_series_help,
        hide_webhook_urls, hide_webhook_urls_help
    }
    public_address: PublicAddress {
        title, lead, differ, needs, tokens, apps(count), passkeys(host), links, providers(names), places, place,
        in_file(file), in_no_file(file), in_variable(variable), untold, change, change_lead, new, new_help, show, set,
        set_lead, set_variable(variable), set_by_hand(address), certificate, certificate_lead, restart, restart_lead,
        tell_apps, tell_apps_lead(link), help_people, help_people_lead(link), how_to, one_node(node), one_node_fix(link),
        all_nodes(page)
    }
    trail: Trail {
        gap_former(node, until), gap_lost(node, until), gap_restored(node, since, until), gap_rollback(node, until),
        gap_older(node), gap_evicted(node, until), gap_retention(until), gap_other, database_lost, database_rolled_back,
        title, lead(zone), find, who, node, since, until, show, silent(nodes), none, none_lead, show_all, time, what,
        place, refused, outcome, all_entries, failures_only, search_continues,
        in_no_group, out_of_use, pages, latest, older, today, export, lines, somebody, unknown(number), some_app, operator
    }
    actions: Actions {
        signed_in(person), signed_out(person), session_extended(person), session_ended(person), sessions_ended(person),
        left_directory(person), directory_synced(person), imported(source, users, groups, apps),
        invitation_created(name), invitation_revoked(name), invitation_used(name),
        everything_ended, link_made(person), link_used(person), passkey_by_link(person),
        password_upgraded(person), secret_upgraded(app),
        password_changed(person), password_forgotten(person), authenticator_added(person), codes_made(person),
        second_step_ended(person), passkey_added(person), passkey_removed(person), account_added(person),
        account_removed(person), person_added(person), person_changed(person), disabled(person),
        enabled(person), person_deleted(person), factors_reset(person), joined(person, group),
        left(person, group), let_in(person, app), kept_out(person, app), app_allowed(person, app),
        access_removed(person, app), app_added(app), app_changed(app), app_changed_in(app, fields), rule_changed(app),
        for_all(app), only_for(app, groups), out_of_use(app), back_for_all(app), back_for(app, groups),
        needs_second_step(app), needs_no_second_step(app), app_deleted(app), new_secret(app), app_opened(app), app_entered(who, app),
        ldap_bind(person, app),
        token_issued(app), token_for(app, person), token_judged(app), token_revoked(app), device_asked(app),
        device_answered(app), apps_told, group_added(group), group_changed(group), group_deleted(group),
        scope_added(scope), scope_changed(scope), scope_deleted(scope), node_invited, node_joined(node),
        node_left(node), cluster_founded, roster_changed, backup_restored, database_accepted, node_resumed,
        rollback_reported, clone_cleared, restore_reviewed, ca_key_copied(node),
        configuration_applied(name), configuration_released(name), key_replaced, key_withdrawn,
        session_key_added, administered(page), more_changes(count), more_refusals(count), saved(thing),
        removed(thing), person_added_to(person, groups), code_used(person)
    }
    audit_changes: AuditChanges {
        changed(field, old, new), set(field, new), removed(field, old), secret_set(field), secret_changed(field),
        secret_removed(field), of(object, change), quoted(value), yes, no, none, show_more, more(count),
        part(event, number, count), username, password, pending_email, authenticator, recovery_codes, passkey,
        app_password, linked_account, client_secret, allowed_groups, managed_by, invitation_link(person),
        reset_link(person), enrollment_link(person), settings_changed(section), settings_removed(section),
        settings_not_changed(section), imported(source), csv_file, users_file, handed_over(node), evicted(node), node(name),
        completed(action), not_completed(action)
    }
    refusals: Refusals {
        signed_in(person), signed_in_by(person, provider), signed_out(person), session_ended(person), everything_ended, link_made(person),
        invitation_created, invitation_revoked(name), invitation_used(name), imported(source),
        link_used(person), password_changed(person), password_forgotten(person), authenticator_added(person),
        codes_made(person), second_step_ended(person), passkey_added(person), passkey_removed(person),
        account_added(person), account_removed(person), person_added(person), person_changed(person),
        person_deleted(person), factors_reset(person), joined(person, group), left(person, group),
        let_in(person, app), app_allowed(person, app), access_removed(person, app), app_added(app),
        app_changed(app), app_deleted(app), new_secret(app), app_opened(app), logout_redirect(app), token_issued(app),
        ldap_bind(app),
        token_judged(app), token_revoked(app), device_asked(app), device_answered(app), group_changed(group),
        group_deleted(group), scope_changed(scope), scope_deleted(scope), node_invited, node_joined(node),
        node_left(node), cluster_founded, roster_changed, key_replaced, key_withdrawn, session_key_added,
        administered(page), saved(thing), removed(thing), turned_away(person, app)
    }
    scim_source: ScimSourcePage {
        title(name), counts(users, groups), edit, paused, no_token, url, role, role_help, managed(name), deactivated,
        created(name), updated(name), deleted(name), merged, withdrawn, refused(name), token_expiring,
        linked(name, user), separated(name)
    }
    api_tokens: ApiTokens {
        lead, none, none_lead, name, name_help, owned_by(user), role, expires, status, active, limited, expired,
        revoked, create, create_lead, days, days_help, read_only, read_only_help, help_desk, help_desk_help, admin,
        admin_help, grants, nodes, nodes_help, settings, settings_help, administrators, administrators_help,
        created(name), shown_once, usage, revoke, revoke_question(name), revoke_lead, revoked_now, transfer,
        transfer_title(name), transfer_lead(user), new_owner, new_owner_help, owner_warning(names, link)
    }
    app_passwords: AppPasswords {
        title, lead, name, usage(app, username), valid_since(created), valid_until(created, expires), expired,
        suspended, revoke(name), revoke_all, revoked, not_found, ends_with_sessions, also_revoked, add, choose_app, device,
        device_help, expiry, never, in_days(days), create, created(app), shown_once, password, typing, copy, done
    }
    app_password_events: AppPasswordEvents {
        created(person), created_named(person, name, app), not_created(person), revoked_named(person, name, app),
        removed(person), revoked_at(person, app), all_revoked(person), not_revoked(person)
    }
    api_token_events: ApiTokenEvents {
        actor(name), created(name), not_created(name), saved(name), not_changed(name), revoked(name), all_revoked,
        transferred(name, person), rejected(name), unknown_rejected
    }
    my_apps: MyApps {
        lead, find, none, none_lead, welcome(name), welcome_by_passkey(name)
    }
    app_kinds: AppKinds {
        web, web_help, public, public_help, service, service_help, device, device_help, by_secret, by_nothing,
        by_key, by_certificate, forward_auth, forward_auth_help, ldap, ldap_help, saml, saml_help, mcp, mcp_help
    }
    app_fields: AppFields {
        origins, origins_help, home, home_help, saml_home_help,
        metadata, metadata_help, metadata_file, metadata_file_help, entity_id,
        entity_id_help, acs_urls, acs_urls_help, resource, resource_help, scopes, scopes_help, groups, groups_help,
        lifetime_help, upstream, upstream_help, public_paths, public_paths_help, name_id, name_id_help, attributes,
        attributes_help, clients, clients_help, blocked, blocked_help, reuse, reuse_help
    }
    app_list: AppList {
        lead, connect, find, kind, all_kinds, show, app, proof, created, count(count), none, none_lead,
        no_such_kind, no_match(typed), no_match_lead, show_all, pages, page(number, count), before, next, last_sign_in
    }
    new_app: NewApp {
        title, lead, find, no_recipe(typed), other, other_lead, other_go, catalog, connect(app), name, name_help, address,
        address_help(app), addresses, addresses_help, group_of(role), group_help(about), who_help, who_help_roles, what, way_back,
        way_back_help, go, no_name, no_way_back, no_address(app), needed, exists(id), protocols
    }
    recipe_test: RecipeTest {
        legend, tested(version, date), untested, tested_lead(app, version, date), untested_lead(app, link)
    }
    app_settings: AppSettings {
        title(app), connected(app), new_secret(app), lead, again_lead, once, once_lead, no_secret(link), or_as_variables,
        or_as_compose, or_as_flags, or_as_file, or_as_format(format), formats, proxy_lead, not_ready(app), placeholder_url,
        notes, role(group, about), needs(claim), needs_verified_email, private_authority(link), loopback(issuer, link), own_recipe(command), rule_kept, try_it, try_lead,
        open(app), did_it_work, not_you(app, link)
    }
    app_trial: AppTrial {
        title(app), works(app), works_lead(time, app), nobody(app), nobody_lead(time), barred(user, app),
        lacks(app, claim, link), again, settings
    }
    app_trouble: AppTrouble {
        failed(app), failed_lead(time), stray(time), worked_before(time), exact, secret(app), no_secret(app), key(app),
        address(app, address), address_own, address_else(app), address_far(place), allow, some_address(app), no_address(app),
        sign_out_on(time), sign_out_address(app, address), sign_out_own, allow_sign_out, some_sign_out_address(app),
        other_id(named, app, id), no_id(app, id), scope(app, scopes), pkce(app), pkce_or, without_pkce, verifier(app),
        other_address(app), code(app), flow(app), signed_out(app), not_ready(app), unclear(app), allowed,
        unheard(app, issuer)
    }
    one_app: OneApp {
        settings, new_secret, not_saved, ways_back, ways_back_help, redirect_wildcard_help,
        after_sign_out, after_sign_out_help,
        sign_out_call, sign_out_call_help, scopes, scopes_help, life, life_help(minutes), minutes, wrong_minutes,
        token_claims, token_claims_help, certificate,
        about, id, issuer, end, end_lead, delete, gone, gone_lead(link), out_of_use, put_out, is_out, is_back,
        back_for(groups), back_for_all, people, people_lead(link), nobody, keeps_nothing, counting(link), end_for(name),
        ended
    }
    logo: LogoTexts {
        label, help, upload, remove, trademarks
    }
    saml: Saml {
        title(app), lead, step_publish, step_trust, step_activate, step_remove, certificate, status, expires(day), signing,
        published, unused, other_apps, expiring, expired, compromised, publish, activate, unpublish, delete, create, pem(id),
        needs_email(app, link), needs_username(app), needs_identifier(app)
    }
    webhooks: Webhooks {
        title(name), active, paused, disabled, failing, counts(pending, failing), disabled_help, secret_help,
        rotating(time), edit, rotate, rotate_question(name), rotate_effect, new_secret(name), shown_once, deliveries,
        none, event, attempt, result, delivered, redeliver, redelivered(id)
    }
    saml_events: SamlEvents {
        created(id), not_created, stored(id), deleted(id), compromised(id), not_changed(id), published(id, app),
        activated(id, app), unpublished(id, app), app_changed(app), app_not_changed(app)
    }
    app_secret: AppSecret {
        question(app), once, former, go, cancel, none(app), none_public(link), none_key(link), none_certificate(link),
        none_protocol(link)
    }
    app_access: AppAccess {
        title(app), who, everybody, in_groups, nobody, groups, groups_help, which, second_factor, second_factor_help,
        no_groups, no_group(group, link), denied, denied_lead, person, person_help, deny, allow, everybody_may, nobody_may,
        only_roles(roles), groups_and_roles(groups, roles), no_role(user, roles),
        groups_may(groups), change, several(names), closed_role(roles, groups), not_you(app),
        each_may(lists), contested
    }
    app_delete: AppDelete {
        question(app), nobody, tokens, for_good, sure(app), differs(app), go
    }
    dates: Dates {
        decimal_point, day(day, month, year), moment(date, time), zoned_moment(date, time, zone), january, february,
        march, april, may, june, july, august, september, october, november, december
    }
}

// Released names.
#[doc(hidden)]
pub use self::{
    MAX_PREFERRED_LANGUAGES as MAX_WISHES, english_messages as messages, translation_template as to_translate,
};
