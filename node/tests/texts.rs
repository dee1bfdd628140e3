//! UI text and translations: each language has one file, and operators can add languages.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use http_body_util::Full;
use hyper::Request;
use serde_json::json;
use symbolon_server::config::{MAX_LANGUAGES, parse};
use symbolon_server::i18n::{BUILT_IN, ENGLISH, Languages, MAX_PREFERRED_LANGUAGES, MAX_TEXTS_BYTES, Messages};
use tempfile::TempDir;

use crate::common::{FORM_CONTENT_TYPE, TestNode, init_node_dir, symbolon};
use crate::message_catalog::{catalog, entry_by_id};

const GERMAN: &str = r#"
[common]
sign_in = "Anmelden & los"

[sign_in]
for_us = "für diese Seite"
wrong = "Name oder Passwort ist falsch."
show_password = "<i>Passwort </i>zeigen"

[problem]
broken_link = "Dieser Link geht nicht"
"#;

/// Writes files with these names and contents.
fn write_files(all: &[(&str, &str)]) -> (TempDir, Vec<PathBuf>) {
    let dir = tempfile::tempdir().expect("a directory");
    let write = |(name, content): &(&str, &str)| {
        let path = dir.path().join(name);
        std::fs::write(&path, content).expect("our directory");
        path
    };
    let paths = all.iter().map(write).collect();
    (dir, paths)
}

/// The errors that are reported for a file of texts, without its directory.
fn problems(name: &str, content: &str) -> String {
    let (dir, paths) = write_files(&[(name, content)]);
    let problems = Languages::read(&paths).expect_err("something is wrong").to_string();
    problems.replace(&format!("{}/", dir.path().display()), "")
}

/// The warnings about a file of texts that loads, without its directory.
fn warnings(name: &str, content: &str) -> Vec<String> {
    let (dir, paths) = write_files(&[(name, content)]);
    let languages = Languages::read(&paths).expect("the file loads");
    let directory = format!("{}/", dir.path().display());
    languages.warnings().iter().map(|warning| warning.to_string().replace(&directory, "")).collect()
}

async fn page(world: &TestNode, path: &str, accepted: &str) -> String {
    let request = Request::get(path).header("accept-language", accepted).body(Full::default());
    String::from_utf8(world.send(request.expect("a request")).await.body.to_vec()).expect("text")
}

#[test]
fn the_english_file_has_each_key_that_pages_know_and_no_other() {
    let printed = symbolon(&["config", "texts"]);
    let printed = String::from_utf8(printed.stdout).expect("text");
    assert!(printed.starts_with(ENGLISH), "{printed}");
    let by_key = sentences(&printed);
    for entry in catalog() {
        assert_eq!(by_key.get(&format!("messages.{}", entry.id)), Some(&entry.en), "{}", entry.id);
    }
    let (_dir, paths) = write_files(&[("en.toml", ENGLISH), ("pt-BR.toml", &printed)]);
    let languages = Languages::read(&paths).expect("a translation begins as a copy");
    assert_eq!(languages.tags().collect::<Vec<_>>(), ["en", "pt-BR", "de", "fr"]);
    assert!(languages.warnings().is_empty(), "{:?}", languages.warnings());
}

/// The texts that are identical in English and in another built-in language.
const IDENTICAL_TEXTS: &[(&str, &str)] = &[
    (
        "de",
        "App, Apps, Apps: {count}, Browser, Claim, Cluster, Code, Failover, Keycloak, Logo, Monitoring, Name, \
         Passkey, Passkeys, Realms, Scope, Scopes, Status, Webhook {name}, Webhooks, {time} UTC, {object}: {change}",
    ),
    (
        "fr",
        "Action, Actions, Claim, Cluster, Code, Collaboration, Date, Description, Images, Infrastructure, \
         Invitations, Keycloak, Logo, Menu, Options, Pages, Realms, Scope, Scopes, Service, Sessions, Site, Type, \
         Webhook {name}, Webhooks, active, minutes, {day} {month} {year}, {time} UTC",
    ),
];

/// The sentences of a file, by section and key.
fn sentences(content: &str) -> BTreeMap<String, String> {
    let sections: BTreeMap<String, BTreeMap<String, String>> =
        toml::from_str(content).expect("sections of sentences");
    let keys = |(section, lines): (String, BTreeMap<String, String>)| {
        lines.into_iter().map(move |(key, text)| (format!("{section}.{key}"), text))
    };
    sections.into_iter().flat_map(keys).collect()
}

#[test]
fn german_and_french_translate_every_text() {
    let english = sentences(ENGLISH);
    for (language, same) in IDENTICAL_TEXTS {
        let (_, content) = BUILT_IN.iter().find(|(known, _)| known == language).expect("it is built in");
        let (_dir, paths) = write_files(&[(&format!("{language}.toml"), content)]);
        let languages = Languages::read(&paths).expect("each sentence has the places of the English one");
        assert!(languages.warnings().is_empty(), "{:?}", languages.warnings());
        let translated = sentences(content);
        let lacks = |(key, text): &(&String, &String)| match translated.get(*key) {
            Some(own) => own == *text && !same.split(", ").any(|word| word == own),
            None => true,
        };
        let missing: Vec<_> = english.iter().filter(lacks).collect();
        assert!(missing.is_empty(), "translate these in node/web/texts/{language}.toml: {missing:#?}");
    }
    assert_eq!(IDENTICAL_TEXTS.len() + 1, BUILT_IN.len(), "each language is looked at");
}

#[test]
fn translations_use_the_punctuation_of_their_language() {
    for (language, content) in &BUILT_IN[1..] {
        for (key, text) in sentences(content) {
            assert!(!text.contains(['\'', '"']), "{language}, {key}: {text}");
            assert_eq!(text.matches('„').count(), text.matches('“').count(), "{language}, {key}: {text}");
            // These colons are syntax, not punctuation.
            let text = text.replace("://", "").replace("claim:", "");
            for mark in [':', ';', '?', '!', '»'].iter().filter(|_| *language == "fr") {
                let spaced = text.matches(&format!("\u{202f}{mark}")).count();
                assert_eq!(text.matches(*mark).count(), spaced, "{key}: U+202F stands before {mark}: {text}");
            }
            assert_eq!(
                text.matches('«').count(),
                text.matches("«\u{202f}").count(),
                "{key}: U+202F follows «: {text}"
            );
        }
    }
}

/// Only `api.html` has words of its own: it shows a document that is written in English.
#[test]
fn templates_contain_no_hard_coded_text() {
    let templates = Path::new(env!("CARGO_MANIFEST_DIR")).join("web/templates");
    let in_directory =
        |path: PathBuf| std::fs::read_dir(path).expect("it is there").map(|entry| entry.expect("a file").path());
    let all = in_directory(templates.clone()).chain(in_directory(templates.join("account")));
    let pages = all.filter(|path| path.extension().is_some_and(|kind| kind == "html") && !path.ends_with("api.html"));
    let mut seen = 0;
    for path in pages {
        let template = std::fs::read_to_string(&path).expect("a template");
        let mut content = template.replace("{% block class %} wide{% endblock %}", "");
        // The bodies of these macros are HTML attributes.
        let attributes = [
            ("{% call kit::field(", "{% endcall %}"),
            ("{% call kit::password(", "{% endcall %}"),
            ("{% macro control(", "{% endmacro %}"),
        ];
        for (begin, end) in attributes.into_iter().chain([("{#", "#}"), ("{%", "%}"), ("{{", "}}"), ("<", ">")]) {
            while let Some((before, rest)) = content.split_once(begin) {
                let (_, after) = rest.split_once(end).expect("what begins ends");
                content = format!("{before} {after}");
            }
        }
        assert!(!content.contains(char::is_alphabetic), "{}: {:?}", path.display(), content.trim());
        seen += 1;
    }
    assert!(seen > 20, "{seen} templates");
}

#[tokio::test]
async fn pages_speak_german_and_french_without_any_setting() {
    let world = TestNode::start_in(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    for (accepted, language, title) in [
        ("de-AT, en;q=0.5", "de", "Anmelden"),
        ("fr-CA", "fr", "Se connecter"),
        ("it, fr;q=0.5", "fr", "Se connecter"),
        ("it", "en", "Sign in"),
        ("en, de;q=0.9", "en", "Sign in"),
    ] {
        let page = page(&world, "/ui/sign-in", accepted).await;
        assert!(page.contains(&format!("<html lang=\"{language}\">")), "{accepted}: {page}");
        assert!(page.contains(&format!("<h1>{title}</h1>")), "{accepted}: {page}");
    }
    let broken = page(&world, "/authorize?client_id=nobody&ui_locales=fr", "de").await;
    assert!(broken.contains("Ce lien ne fonctionne pas"), "{broken}");
    let metadata = world.get("/.well-known/openid-configuration").await.expect(200).json();
    assert_eq!(metadata["ui_locales_supported"], json!(["en", "de", "fr"]));
}

#[tokio::test]
async fn an_operator_translates_the_reasons_of_refusals_too() {
    let dir = init_node_dir();
    let entry = entry_by_id("field_missing");
    let keys = [("it", entry.id.as_str()), ("nl", entry.en.as_str())];
    for (language, key) in keys {
        let content = format!("[messages]\nnot_in_the_catalog = \"x\"\n{key:?} = \"{language} lacks {{name}}\"\n");
        std::fs::write(dir.path().join(format!("node/{language}.toml")), content).expect("our directory");
    }
    let config = dir.path().join("node/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init made it");
    let text = format!("{text}\n[pages]\ntexts = [\"it.toml\", \"nl.toml\"]\n");
    std::fs::write(&config, text).expect("our directory");
    let world = TestNode::start_in(dir, &[("SYMBOLON_HTTP__PLAIN", "true")]).await;
    let own = keys.map(|(language, _)| (language, format!("{language} lacks {{name}}")));
    for (accepted, pattern) in own.into_iter().chain([("de", entry.de.clone()), ("en", entry.en.clone())]) {
        let page = page(&world, "/authorize?scope=openid", accepted).await;
        assert!(page.contains(&pattern.replace("{name}", "client_id")), "{accepted}: {page}");
    }
    let problem = problems("it.toml", "[messages]\n\"{name} is missing\" = \"manca\"\n");
    assert!(problem.ends_with("{name} is missing"), "a value is left out");
}

#[test]
fn unknown_and_duplicate_keys_are_warnings() {
    let id = entry_by_id("link_expired").id;
    let content = format!(
        "[sign_in]\nwrnog = \"x\"\n[zzz]\nb = \"x\"\n[messages]\n\"not in the catalog\" = \"x\"\n\
         {id} = \"x\"\n\"the link has expired\" = \"y\"\n"
    );
    let expected = [
        "it.toml:2: sign_in.wrnog: unknown key, ignored; did you mean sign_in.wrong?",
        "it.toml:4: zzz.b: unknown key",
        "it.toml:6: messages.\"not in the catalog\": unknown message, ignored; replace the key with a message ID",
        "it.toml:8: messages.\"the link has expired\": duplicate message",
    ];
    let found = warnings("it.toml", &content);
    assert_eq!(found.len(), expected.len(), "{found:?}");
    for (warning, start) in found.iter().zip(expected) {
        assert!(warning.starts_with(start), "{warning}");
    }
}

#[test]
fn messages_keep_placeholders_and_use_local_punctuation() {
    for (language, _) in &BUILT_IN[1..] {
        let known = Messages::built_in(language);
        for entry in catalog().iter().filter(|entry| !entry.en.contains('{')) {
            let english = &entry.en;
            let own = known.localize_recorded(&json!({ "id": entry.id }), english);
            // Text between backticks is literal input, not prose.
            let prose: String = own.split('`').step_by(2).collect();
            assert!(*language != "fr" || !prose.contains(" :"), "U+202F stands before colons: {own}");
            assert_eq!(english.matches('`').count(), own.matches('`').count(), "{language}: {own}");
        }
    }
}

#[test]
fn operator_file_overrides_its_language() {
    let tags = |names: &[&str]| {
        let (_dir, paths) = write_files(&names.iter().map(|name| (*name, "")).collect::<Vec<_>>());
        Languages::read(&paths).expect("they are right").tags().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(tags(&["fr.toml"]), ["en", "fr", "de"]);
    assert_eq!(tags(&["de-CH.toml"]), ["en", "de-CH", "fr"], "all who want German get it, as before");
    assert_eq!(tags(&["de-CH.toml", "de.toml", "en-GB.toml"]), ["en", "de-CH", "de", "en-GB", "fr"]);
}

#[tokio::test]
async fn pages_use_the_requested_language() {
    let dir = init_node_dir();
    std::fs::write(dir.path().join("node/de.toml"), GERMAN).expect("our directory");
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_PAGES__TEXTS", "de.toml")];
    let world = TestNode::start_in(dir, &options).await;
    let ours = "/ui/sign-in?to=/ui/account";

    let german = page(&world, ours, "it, de-CH;q=0.8, en;q=0.5").await;
    for part in [
        "<html lang=\"de\">",
        "<h1>Anmelden &#38; los</h1>",
        "für diese Seite",
        "<span class=vh>Passwort </span>zeigen",
    ] {
        assert!(german.contains(part), "{part} is missing: {german}");
    }
    assert!(german.contains(">Benutzername<"), "what the file leaves out stays as it is built in");
    let too_late = format!("{}de", "it,".repeat(MAX_PREFERRED_LANGUAGES));
    for english in ["", "it", "en, de;q=0.9", "de;q=0", "de;q=x", "*", ";;,q", &too_late] {
        assert!(page(&world, ours, english).await.contains("<html lang=\"en\">"), "{english}");
    }
    assert!(
        page(&world, ours, &too_late[3..]).await.contains("<html lang=\"de\">"),
        "the last one that is looked at"
    );

    // The app's `ui_locales` overrides the browser's language.
    let broken = page(&world, "/authorize?client_id=nobody&ui_locales=it+de-AT", "en").await;
    assert!(broken.contains("Dieser Link geht nicht") && broken.contains("<html lang=\"de\">"), "{broken}");
    assert!(page(&world, "/authorize?client_id=nobody&ui_locales=en", "de").await.contains("<html lang=\"en\">"));
    let metadata = world.get("/.well-known/openid-configuration").await.expect(200).json();
    assert_eq!(metadata["ui_locales_supported"], json!(["en", "de", "fr"]));

    // The answer to a form uses that language too.
    let client = json!({ "client_name": "Notes", "redirect_uris": ["https://app.example/back"] });
    world.login("alice", "alice123").await.expect(200);
    let client = world.json("POST", "/api/admin/clients", Some(client)).await.expect(201).json();
    let id = client["client_id"].as_str().expect("it has one");
    let query = format!(
        "client_id={id}&redirect_uri=https://app.example/back&response_type=code&scope=openid&ui_locales=de\
         &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256"
    );
    let form = serde_urlencoded::to_string([("request", &*query), ("username", "bob"), ("password", "wrong")]);
    let request =
        Request::post("/ui/sign-in").header("content-type", FORM_CONTENT_TYPE).body(Full::from(form.expect("pairs")));
    let again = world.send(request.expect("a request")).await.expect(400);
    assert!(String::from_utf8_lossy(&again.body).contains("Name oder Passwort ist falsch."), "{again:?}");
}

#[test]
fn translation_errors_name_their_location() {
    let line = |content: &str| problems("de.toml", &format!("[sign_in]\n{content}\n"));
    assert_eq!(
        line("for_app = \"weiter zu {ap}\""),
        "de.toml:2: sign_in.for_app: unknown placeholder {ap}: this text uses {app}"
    );
    assert_eq!(
        line("for_us = \"{app}\""),
        "de.toml:2: sign_in.for_us: unknown placeholder {app}: this text has no placeholders"
    );
    assert_eq!(line("for_app = \"weiter\""), "de.toml:2: sign_in.for_app: {app} is missing");
    assert_eq!(line("done_lead = \"Weiter\""), "de.toml:2: sign_in.done_lead: <a>…</a> is missing");
    assert_eq!(line("wrong = \"<b>x\""), "de.toml:2: sign_in.wrong: </b> is missing");
    assert_eq!(line("wrong = \"{app\""), "de.toml:2: sign_in.wrong: \"{app\" has no closing bracket");
    assert_eq!(line("wrong = 1"), "de.toml:2: sign_in.wrong: must be a string");
    for mark in ["<script>", "<a href=x>", "</b>", "<b><i>", "{link}", "{}"] {
        let problem = line(&format!("done_lead = \"<a>x</a>{mark}\""));
        assert!(
            problem.contains("is not allowed here") || problem.contains("unknown placeholder"),
            "{mark}: {problem}"
        );
    }
    assert_eq!(problems("de.toml", "wrong = \"x\""), "de.toml:1: wrong must be inside a section, such as [sign_in]");
    assert!(problems("de.toml", "\n[sign_in").starts_with("de.toml:2: "), "it is no TOML");
    assert_eq!(line("for_app = \"x\"\nwrong = \"<b>\"").lines().count(), 2, "all problems are told at once");
    for name in ["german.toml", "de_DE.toml", "d.toml", "de-.toml"] {
        assert_eq!(
            problems(name, ""),
            format!("{name}: the file name must be a language tag, such as de.toml or pt-BR.toml")
        );
    }
    let (_dir, mut twice) = write_files(&[("de.toml", ""), ("DE.toml", "")]);
    assert!(
        Languages::read(&twice).expect_err("two of one").to_string().contains("already provides the language DE")
    );
    twice[0].set_file_name("fr.toml");
    assert!(
        Languages::read(&twice)
            .expect_err("no file")
            .to_string()
            .contains("fr.toml: cannot read the file: No such file")
    );
}

#[test]
fn language_files_have_size_limits() {
    let longest = usize::try_from(MAX_TEXTS_BYTES).expect("it is small");
    let (_dir, paths) = write_files(&[("de.toml", &" ".repeat(longest))]);
    Languages::read(&paths).expect("it is just short enough");
    assert_eq!(problems("de.toml", &" ".repeat(longest + 1)), "de.toml: the file is larger than 1024 KiB");
    let many =
        |count| parse(Path::new("/s.toml"), &format!("[pages]\ntexts = [{}]\n", "\"de.toml\",".repeat(count)), []);
    many(MAX_LANGUAGES).expect("so many are right");
    let problem = many(MAX_LANGUAGES + 1).expect_err("one more is not")[0].to_string();
    assert_eq!(problem, "/s.toml:2: pages.texts: lists 101 files, but at most 100 are allowed");
}

#[test]
fn config_check_validates_language_files() {
    let dir = init_node_dir();
    let config = dir.path().join("node/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init made it");
    std::fs::write(&config, format!("{text}\n[pages]\ntexts = [\"de.toml\"]\n")).expect("our directory");
    std::fs::write(dir.path().join("node/de.toml"), "[sign_in]\nwrnog = \"x\"\n").expect("our directory");
    let check = || symbolon(&["config", "check", "--config", &config.display().to_string()]);
    let checked = check();
    assert_eq!(checked.status.code(), Some(0), "{checked:?}");
    let printed = String::from_utf8_lossy(&checked.stdout);
    let is_warning = |line: &str| line.starts_with("warning: ") && line.contains("de.toml:2: sign_in.wrnog: unknown");
    assert!(printed.lines().any(is_warning), "{checked:?}");

    std::fs::write(dir.path().join("node/de.toml"), "[sign_in]\nfor_app = \"x\"\n").expect("our directory");
    let checked = check();
    assert_eq!(checked.status.code(), Some(2), "{checked:?}");
    assert!(String::from_utf8_lossy(&checked.stderr).contains("de.toml:2: sign_in.for_app: "), "{checked:?}");
}
