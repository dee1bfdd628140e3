//! Checks that each user-facing message has a translation. Errors are written in English in the source, and pages
//! show them in the reader's language.

#[allow(dead_code, reason = "the house has more rules than this one")]
#[path = "../../sim/tests/house/source.rs"]
mod source;

use source::{Literal, Source};
use symbolon_server::i18n::{english_messages, recognize};
use symbolon_server::recipes;

use crate::message_catalog::catalog;

/// The source paths that contain user-facing messages.
const MESSAGE_SOURCES: &[&str] = &[
    "core/src/admin/",
    "core/src/apps/",
    "core/src/request/",
    "core/src/login/",
    "core/src/oauth/",
    "core/src/provisioning/open_removals.rs",
    "core/src/provisioning/removals.rs",
    "core/src/replica/requests/decide.rs",
    "core/src/replica/readiness/conditions.rs",
    "core/src/state/",
    "node/api/src/presets.rs",
    "node/base/src/directory/probe.rs",
    "node/server/src/http/",
    "node/console/src/",
    "node/base/src/mail/smtp/probe.rs",
    "node/base/src/cluster/kubernetes.rs",
    "node/recipes/src/leavers.rs",
    "node/recipes/src/roles.rs",
    "node/recipes/src/values.rs",
    "node/recipes/src/connect.rs",
    "node/base/src/saml/",
    "node/http/src/setup/branding/upload.rs",
];
/// The crate with the routes. All of it is a source of messages, except [`NON_ROUTE_MODULES`].
const ROUTES_CRATE: &str = "node/http/src/";
const NON_ROUTE_MODULES: &[&str] = &["i18n/", "settings/", "setup/"];
/// Sources whose sentences may have translations: the console shows those that validate settings and CSV files.
const PARTLY_TRANSLATED_SOURCES: &[&str] = &[
    "core/src/replica/readiness/one_way_links.rs",
    "core/src/text.rs",
    "node/import/src/",
    "node/base/src/config/",
    "node/base/src/formats/mail_message.rs",
    "node/base/src/pki/pem.rs",
    "node/recipes/src/failover/",
    "node/recipes/src/protocols/",
    "node/http/src/settings/",
    "node/server/src/node/backups.rs",
    "node/base/src/backup/destination.rs",
    "node/base/src/backup/marker.rs",
];
/// The source paths whose messages only programs read.
const MACHINE_ONLY_SOURCES: &[&str] = &[
    "node/http/src/apps/forward_auth/response.rs",
    "core/src/apps/ldap/",
    "core/src/state/merge/history.rs",
    "node/console/src/apps/catalog.rs",
    "node/console/src/audit/history.rs",
    "node/console/src/cluster/routing_advice.rs",
    "node/console/src/settings/topics.rs",
    "node/http/src/login/browsers.rs",
    "node/http/src/peer/gossip.rs",
    "node/http/src/peer/join.rs",
    "node/http/src/api_schema/",
    "node/http/src/audit/audit_search.rs",
    "node/http/src/audit/repair_query.rs",
    "node/http/src/tasks/delivery/version_vector.rs",
    "node/http/src/openapi/",
    "node/http/src/commit/confirmation.rs",
    "node/http/src/ops/metrics_access.rs",
    "node/http/src/ops/readiness_query.rs",
    "node/http/src/ops/scim_health.rs",
    "node/http/src/scim/",
    "node/http/src/admin/ca_key.rs",
    "node/http/src/admin/operator.rs",
    "node/http/src/peer/query/",
    "node/http/src/peer/secret.rs",
    "node/http/src/peer/uploads.rs",
];
/// String literals after these tokens are log messages, notes for developers, or keys.
const IGNORED_CONTEXTS: &[&str] = &[
    "about:",
    "assert!(",
    "assert_eq!(",
    "debug!(",
    "error!(",
    "expect(",
    "expecting =",
    "generate_secret(",
    "hkdf32(",
    "idempotent_bytes(",
    "idempotent_secret(",
    "info!(",
    "new_derive_key(",
    "panic!(",
    "reason =",
    "trace!(",
    "unreachable!(",
    "warn!(",
    "write!(",
];
/// Literals by which the code classifies messages.
const MESSAGE_FRAGMENTS: &[&str] = &["cannot be ", "does not "];
/// Prefixes of literals that are not messages: headers, names within audit lines, and output of commands.
const IGNORED_PREFIXES: &[&str] = &[
    "`symbolon apply`",
    "`symbolon node accept-database`",
    "this node has reached its limit of ",
    "$apr1$ ",
    "$gy$ ",
    "$md5$ ",
    ", but only with an app password",
    "-----BEGIN ",
    "/^\\[cluster\\]/",
    "<!doctype html>",
    "<input ",
    "<span ",
    "<svg ",
    "Active Directory",
    "GET ",
    "by SCIM",
    "app sessions/",
    "delivered logout/",
    "Authorization: ",
    "Basic realm=",
    "Bearer realm=",
    "Client id",
    "Client secret",
    "Equivalent to PUT.",
    "DPoP error=",
    "Microsoft Entra ID",
    "Microsoft Teams",
    "Option<",
    "PRIVATE KEY-----",
    "Standard Webhooks",
    "Vec<",
    "a line of {",
    "attachment; filename=",
    "authorization, content-type",
    "default-src ",
    "dpop-nonce, ",
    "img-src ",
    "list the groups that the app needs in its token_groups setting",
    "listed name",
    "md5 (Django)",
    "no: ",
    "not ready: ",
    "openid profile email",
    "out of",
    "printf ",
    "private, no-cache",
    "public, max-age=",
    "sha1 (Django)",
    "symbolon ",
    "text/csv; ",
    "text/html; ",
    "text/plain; ",
    "unknown: {user}",
    "used factor/",
    "user code/",
    "yes: ",
    "{TICKET_COOKIE}=",
    "{name}={value}; HttpOnly",
    "{sudo}sed -i ",
    "{write}",
    "{}{} ms",
    "{scheme} error=",
];

fn is_message_source(path: &str) -> bool {
    let is_route_module = |module: &str| !NON_ROUTE_MODULES.iter().any(|prefix| module.starts_with(prefix));
    MESSAGE_SOURCES.iter().any(|prefix| path.starts_with(prefix))
        || path.strip_prefix(ROUTES_CRATE).is_some_and(is_route_module)
}

fn untranslated_messages(sources: &[Source], is_known: impl Fn(&str) -> bool) -> Vec<String> {
    let is_checked_path = |path: &str| {
        let begins = |all: &[&str]| all.iter().any(|prefix| path.starts_with(prefix));
        is_message_source(path) && !begins(MACHINE_ONLY_SOURCES)
    };
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.is_rust() && is_checked_path(&source.path)) {
        let product = source.text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
        for literal in source::literals(product).into_iter().filter(|literal| is_message(source, literal)) {
            let sentence = fill_placeholders(&literal.text);
            if !is_known(sentence.trim()) {
                findings.push(format!("{}:{}: {sentence:?}", source.path, literal.line));
            }
        }
    }
    findings
}

/// Whether a literal could be a user-facing message: it has at least two words, and its context does not exclude it.
fn is_message(source: &Source, literal: &Literal) -> bool {
    let own = fill_placeholders(&literal.text).replace("\"x\"", "");
    let is_word = |word: &&str| word.chars().filter(|char| char.is_alphabetic()).count() > 1;
    let words = own.split_whitespace().filter(is_word).count();
    let before: String = source.code.chars().take(literal.at).collect();
    let statement = before.rsplit([';', '}']).next().unwrap_or_default();
    // The innermost call that is still open, or what stands right before the text.
    let is_silent = |word: &&str| statement.trim_end().ends_with(*word) || is_inside_call(statement, word);
    // The text in route declarations is for the OpenAPI document.
    let describes_route = source.path.contains("/http/src/admin/")
        && before.rsplit("\n}").next().is_some_and(|item| item.contains("routes() -> Routes {"));
    words > 1
        && !describes_route
        && !MESSAGE_FRAGMENTS.contains(&literal.text.as_str())
        && !IGNORED_CONTEXTS.iter().any(is_silent)
        && !IGNORED_PREFIXES.iter().any(|one| literal.text.starts_with(one))
}

/// Whether this call is not closed yet at the end of the code.
fn is_inside_call(code: &str, call: &str) -> bool {
    let Some((before, after)) = code.rsplit_once(call).filter(|_| call.ends_with('(')) else { return false };
    // `#[error("…")]` must not be mistaken for `error!(…)`.
    let is_whole = !before.ends_with(|char: char| source::is_word(char));
    is_whole && after.matches('(').count() >= after.matches(')').count()
}

/// Replaces each placeholder in a message with a sample value.
fn fill_placeholders(text: &str) -> String {
    let mut parts = text.split('{');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |sentence, part| match part.split_once('}') {
        Some((value, after)) if !value.contains('"') => {
            sentence + if value.ends_with(":?") { "\"x\"" } else { "x" } + after
        }
        // This brace is literal text, as in JSON, and not a placeholder.
        Some(_) | None => sentence + "{" + part,
    })
}

fn is_in_catalog(sentence: &str) -> bool {
    recognize(sentence).is_some()
}

#[test]
fn each_message_has_its_translations() {
    let by_id = catalog().into_iter().filter(|entry| entry.file == "by_id");
    let by_id: Vec<String> = by_id.map(|entry| fill_placeholders(&entry.en)).collect();
    let missing = untranslated_messages(source::project(), |text| {
        is_in_catalog(text) || by_id.iter().any(|known| known == text)
    });
    let right =
        "each is the `en` of an entry in node/web/texts/messages/; node/tests/messages.rs lists what no page shows";
    assert!(missing.is_empty(), "these have no translation:\n{}\nright: {right}", missing.join("\n"));
}

#[test]
fn carried_ids_match_the_catalog_and_each_new_entry_is_carried() {
    let (entries, mut carried) = (catalog(), Vec::new());
    for source in source::project().iter().filter(|source| source.is_rust() && source.path.contains("/src/")) {
        for call in source.text.split("Message::new(").skip(1).filter(|call| call.trim_start().starts_with('"')) {
            let literals = source::literals(call);
            let id = &literals[0].text;
            let entry = entries.iter().find(|entry| entry.id == *id);
            let entry = entry.unwrap_or_else(|| panic!("{}: add {id} to by_id.toml", source.path));
            let expected = entry.en.replace("\"{", "{").replace("}\"", ":?}");
            let is_constant = source.text.contains(&format!(": &str = {expected:?};"));
            assert!(is_constant || literals[1].text == expected, "{}: {id} must be {expected:?}", source.path);
            carried.push(&entry.id);
        }
    }
    for entry in
        entries.iter().filter(|entry| entry.file == "by_id" && !RETIRED_MESSAGES.contains(&entry.en.as_str()))
    {
        assert!(carried.contains(&&entry.id), "create {} with Message::new", entry.id);
    }
}

#[test]
fn each_sentence_of_a_recipe_has_its_translations() {
    let mut findings = Vec::new();
    for (name, recipe) in recipes::all() {
        // File names and an app's menu paths are not translated.
        let is_checked_path = |prefix: &&String| prefix.contains(' ') && !prefix.contains(" > ");
        let said = [&recipe.about, &recipe.accounts, &recipe.fallback].into_iter().chain(&recipe.limits);
        let said = said.chain([&recipe.demotion_note]);
        let said = said.chain(recipe.ask.values().map(|ask| &ask.about));
        let said = said.chain(recipe.role.iter().map(|role| &role.about));
        let said = said.chain(recipe.setting.iter().map(|setting| &setting.place).filter(is_checked_path));
        for sentence in said.filter(|sentence| !sentence.is_empty()) {
            if !is_in_catalog(sentence) {
                findings.push(format!("node/recipes/data/{name}.toml: {sentence:?}"));
            }
        }
    }
    assert!(findings.is_empty(), "translate these in node/web/texts/messages/:\n{}", findings.join("\n"));
}

/// Messages that the code no longer produces. They stay in the catalog, because audit entries and language files may
/// name their IDs.
const RETIRED_MESSAGES: &[&str] = &[
    "every GitHub user could create an account: list your organization in allowed_groups, or set new_users explicitly",
    "the sign-in could not be completed",
    "The configuration for Envoy was not tested with Envoy.",
    "only administrators can revoke the app passwords of administrators and help desk members",
];

#[test]
fn no_translation_outlives_its_sentence() {
    let places = |source: &&Source| {
        is_message_source(&source.path)
            || PARTLY_TRANSLATED_SOURCES.iter().any(|prefix| source.path.starts_with(prefix))
    };
    let code = source::project().iter().filter(places).flat_map(|source| source::literals(&source.text));
    let mut sentence: Vec<String> = code.map(|literal| literal.text).collect();
    sentence.extend(
        source::project()
            .iter()
            .filter(|source| source.path.starts_with("node/recipes/data/"))
            .map(|source| source.text.clone()),
    );
    let sentence = sentence.join("\n").replace("\\\"", "\"");
    let mut findings = Vec::new();
    for english in english_messages() {
        let longest = english.split(['{', '}']).step_by(2).max_by_key(|part| part.len()).unwrap_or_default();
        if !sentence.contains(longest.trim_matches([' ', '"'])) && !RETIRED_MESSAGES.contains(&english) {
            findings.push(english);
        }
    }
    assert!(findings.is_empty(), "nobody says these any more: add them to RETIRED: {findings:#?}");
}

/// Questions that change nothing, and whose refusal leaves no audit line.
const UNAUDITED_REQUESTS: &[&str] = &[
    "commit_progress",
    "accept_saml_request",
    "ask_for_passkey",
    "begin_authenticator_enrolment",
    "begin_passkey_enrolment",
    "continue_session",
    "demand_second_factor",
    "find_way_back",
    "forward_auth_callback",
    "forward_auth_check",
    "has_ended",
    "keep_in_browser",
    "is_known_browser",
    "list_session",
    "mail_link",
    "may_negotiate",
    "needs_fresh_sign_in",
    "new_passkey_by_link",
    "read_email_link",
    "read_enrolment",
    "read_enrolment_link",
    "read_identity_provider",
    "read_invitation",
    "read_link",
    "read_link_owner",
    "read_ticket",
    "remember_browser",
    "resume_enrolment",
    "scim_read",
    "session",
    "trust_browser",
    "why",
];

#[test]
fn each_action_has_an_audit_log_message() {
    let (mut missing, mut seen) = (Vec::new(), 0);
    let project = source::project();
    let lines = project.iter().filter(|source| source.path.starts_with("node/console/src/audit_format/"));
    let teller: String = lines.map(|source| source.text.as_str()).collect();
    for source in project.iter().filter(|source| source.path.starts_with("core/src/")) {
        let questions = source
            .text
            .split("\nimpl ")
            .filter(|code| code.starts_with("Question for ") || code.starts_with("Decision for "))
            // The sentence for a subject with parts follows from their kind, in an exhaustive match.
            .filter(|code| !code.contains("fn subject_parts("));
        let names =
            questions.filter_map(|code| code.split_once("const NAME: &'static str = \"")?.1.split('"').next());
        for name in names {
            seen += 1;
            if !UNAUDITED_REQUESTS.contains(&name) && !teller.contains(&format!("\"{name}\"")) {
                missing.push(name.to_owned());
            }
        }
    }
    assert!(seen > 60, "{seen} questions");
    assert!(
        missing.is_empty(),
        "the audit log has no sentence for these: give them one in node/console/src/audit_format/: {missing:?}"
    );
}

#[test]
fn a_sentence_without_a_translation_is_found() {
    let code = "fn f() {\n    refuse(\"at most {MAX} groups\");\n    g().expect(\"it is there\");\n    let why = \"a new sentence\";\n    \
                #[error(\"nobody knows it\")]\n}\n";
    let sources = [Source::new("core/src/admin/x.rs", code), Source::new("core/src/gossip/x.rs", code)];
    let found = untranslated_messages(&sources, |sentence| sentence == "at most x groups");
    assert_eq!(found, ["core/src/admin/x.rs:4: \"a new sentence\"", "core/src/admin/x.rs:5: \"nobody knows it\""]);
}
