//! The message catalog is consistent, and renders current and recorded messages in the reader's language.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use hyper::Request;
use serde::Deserialize;
use serde_json::json;
use symbolon_core::fault::Message;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;
use symbolon_server::i18n::{Messages, english_messages, message_record, recognize};

use crate::common::TestNode;
use crate::common::browser::html;

/// One message, as the catalog's files have it.
#[derive(Deserialize)]
pub struct Entry {
    #[serde(default)]
    pub id: String,
    /// The name of its file, without the extension.
    #[serde(default)]
    pub file: String,
    pub en: String,
    pub de: String,
    pub fr: String,
}

/// The entries of all files of the catalog.
pub fn catalog() -> Vec<Entry> {
    let mut entries = Vec::new();
    for file in
        std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("web/texts/messages")).expect("a directory")
    {
        let path = file.expect("a file").path();
        let text = std::fs::read_to_string(&path).expect("text");
        let tables: BTreeMap<String, Entry> =
            toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let file = path.file_stem().expect("a name").to_string_lossy();
        entries.extend(tables.into_iter().map(|(id, entry)| Entry { id, file: file.to_string(), ..entry }));
    }
    entries
}

pub fn entry_by_id(id: &str) -> Entry {
    catalog().into_iter().find(|entry| entry.id == id).unwrap_or_else(|| panic!("no entry has the ID {id}"))
}

fn placeholders(sentence: &str) -> BTreeSet<&str> {
    let names = sentence.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    names.filter(|name| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase())).collect()
}

/// The sentence with a different value for each placeholder.
fn fill_placeholders(sentence: &str) -> String {
    let fill = |text: String, name: &str| text.replace(&format!("{{{name}}}"), &format!("<{name}>"));
    placeholders(sentence).into_iter().fold(sentence.to_owned(), fill)
}

#[test]
fn ids_are_snake_case_and_no_key_names_two_messages() {
    let entries = catalog();
    assert_eq!(entries.len(), english_messages().count(), "node/http/src/i18n/catalog.rs lists every file");
    let mut keys = BTreeSet::new();
    for entry in &entries {
        let is_word = |word: &str| {
            !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        };
        assert!(entry.id.split('_').all(is_word), "{} is not snake_case", entry.id);
        for key in BTreeSet::from([&entry.en, &entry.id]) {
            assert!(keys.insert(key), "{}: another entry has {key:?} as its ID or sentence", entry.id);
        }
    }
}

#[test]
fn all_sentences_of_an_entry_have_the_same_placeholders() {
    for entry in catalog() {
        for sentence in [&entry.en, &entry.de, &entry.fr] {
            assert!(!sentence.is_empty(), "{} has an empty sentence", entry.id);
            assert_eq!(placeholders(sentence), placeholders(&entry.en), "{}: {sentence}", entry.id);
        }
    }
}

#[test]
fn sentences_resolve_to_their_own_entry() {
    let (german, french) = (Messages::built_in("de-CH"), Messages::built_in("fr"));
    for entry in catalog().into_iter().filter(|entry| entry.file != "by_id") {
        let sentence = fill_placeholders(&entry.en);
        assert_eq!(recognize(&sentence).map(|found| found.id()), Some(entry.id.as_str()), "{sentence}");
        assert_eq!(german.localize_text(&sentence), fill_placeholders(&entry.de), "{}", entry.id);
        assert_eq!(french.localize_text(&sentence), fill_placeholders(&entry.fr), "{}", entry.id);
    }
}

#[test]
fn the_set_of_messages_recognized_by_text_is_frozen() {
    // A recipe's sentences are data in its own file, and have no code that could name an ID.
    let frozen = catalog().into_iter().filter(|entry| entry.file != "by_id" && entry.file != "recipes");
    let mut ids: Vec<String> = frozen.map(|entry| entry.id).collect();
    ids.sort();
    let checksum = ids.join(" ").bytes().fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    assert_eq!(
        (ids.len(), checksum),
        (1075, 1_355_223_260),
        "add new messages to by_id.toml, and keep all existing IDs"
    );
}

#[test]
fn new_messages_are_translated_by_id_and_never_by_text() {
    let german = Messages::built_in("de");
    for entry in catalog().into_iter().filter(|entry| entry.file == "by_id") {
        let sentence = fill_placeholders(&entry.en);
        assert_ne!(recognize(&sentence).map(|found| found.id()), Some(entry.id.as_str()));
        let args = BTreeMap::from_iter(placeholders(&entry.en).into_iter().map(|name| (name, format!("<{name}>"))));
        let record = json!({ "id": entry.id, "args": args });
        assert_eq!(german.localize_recorded(&record, &sentence), fill_placeholders(&entry.de));
    }
}

#[test]
fn quoted_arguments_are_escaped_and_never_expanded() {
    let message = Message::new("example", "{name:?} has {count} groups", &[&"{count}\"\né", &2]);
    assert_eq!(message.text, r#""{count}\"\né" has 2 groups"#);
    assert_eq!(message.args, [("name", r#"{count}\"\né"#.to_owned()), ("count", "2".to_owned())]);
}

#[test]
fn nested_messages_and_prefixes_are_rendered() {
    let (outer, inner) = (entry_by_id("passkey_rejected"), entry_by_id("field_not_string"));
    let (missing, noun) = (entry_by_id("object_not_found"), entry_by_id("noun_cluster_key"));
    for (language, outer, inner, missing, noun) in
        [("en", &outer.en, &inner.en, &missing.en, &noun.en), ("de", &outer.de, &inner.de, &missing.de, &noun.de)]
    {
        let messages = Messages::built_in(language);
        assert_eq!(messages.localize_text("client_name: must be a string"), format!("client_name: {inner}"));
        assert_eq!(
            messages.localize_text("the passkey was not accepted: must be a string"),
            outer.replace("{problem}", inner)
        );
        let expected = missing.replace("{what}", noun).replace("{name}", "must be a string");
        assert_eq!(
            messages.localize_text("cluster key \"must be a string\" does not exist"),
            expected,
            "names stay as they are"
        );
    }
}

#[test]
fn nesting_has_a_limit() {
    let sentence = "unavailable: ".repeat(10_000) + "must be a string";
    assert!(Messages::built_in("de").localize_text(&sentence).ends_with("unavailable: must be a string"));
}

#[test]
fn record_is_preferred_unless_it_is_unusable() {
    let (entry, german) = (entry_by_id("field_too_many_characters"), Messages::built_in("de"));
    let sentence = format!("client_name: {}", entry.en.replace("{count}", "80"));
    let record = message_record(&sentence).expect("it is a message");
    assert_eq!(record, json!({ "id": entry.id, "args": { "count": "80" }, "prefix": "client_name: " }));
    let expected = format!("client_name: {}", entry.de.replace("{count}", "80"));
    assert_eq!(german.localize_recorded(&record, "another wording"), expected);
    assert_eq!(Messages::built_in("en").localize_recorded(&record, "another wording"), sentence);
    for unusable in [json!(null), json!(7), json!({ "id": "of_a_newer_version" }), json!({ "id": entry.id })] {
        assert_eq!(german.localize_recorded(&unusable, &sentence), expected, "{unusable}");
    }
    assert_eq!(message_record("in_no_group"), None);
}

#[tokio::test]
async fn audit_log_records_message_ids_and_translates_entries_without_one() {
    let world = TestNode::start_with_admin(&[]).await;
    let error = world.json("PUT", "/api/admin/users/bob/groups/absent", None).await.expect(404).json();
    let log = world.admin_get("audit").await;
    let line = log["lines"].as_array().expect("lines").iter().find(|line| line["refused"].is_string());
    let (line, entry) = (line.expect("a refusal"), entry_by_id("object_not_found"));
    let arguments = json!({ "what": entry_by_id("noun_group").en, "name": "absent" });
    assert_eq!(line["details"]["message"], json!({ "id": entry.id, "args": arguments }), "{line}");
    assert_eq!(error["reason"], line["details"]["message"]);
    let invalid = world.json("POST", "/api/admin/clients", Some(json!({ "client_name": "" }))).await.expect(400);
    assert_eq!(invalid.json()["reason"]["field"], "client_name");
    let invalid = world.json("POST", "/api/admin/users", Some(json!({ "username": "" }))).await.expect(400);
    assert_eq!(invalid.json()["reason"]["field"], "username");

    // Two entries without an ID, of which the catalog has only the first, and one whose text only its ID explains.
    let (old, by_id) = (entry_by_id("link_expired"), entry_by_id("field_not_string"));
    let at = Wall(line["at_ms"].as_u64().expect("a time"));
    let mut stored = AuditEntry { actor: "user bob".into(), action: "use_link".into(), ..AuditEntry::default() };
    stored.refused = Some("invalid_grant: the link has expired".into());
    world.node.handle.write_audit_entry(&stored, at);
    stored.refused = Some("invalid_grant: the link has ended".into());
    world.node.handle.write_audit_entry(&stored, at);
    stored.refused = Some("wording of another version".into());
    stored.details.insert("message".into(), json!({ "id": by_id.id }));
    world.node.handle.write_audit_entry(&stored, at);

    let mut alice = world.browser_for("alice").await;
    for (language, sentences) in [("en", [&old.en, &by_id.en]), ("de", [&old.de, &by_id.de])] {
        let request = Request::get("/ui/audit").header("accept-language", language);
        let page = html(&alice.send(request, String::new()).await.expect(200));
        let page = page.replace("&#39;", "'").replace("&#34;", "\"").replace("<code>", "`").replace("</code>", "`");
        for sentence in sentences {
            assert!(page.contains(sentence.as_str()), "{sentence:?} is missing: {page}");
        }
        assert!(page.contains("the link has ended"), "an unknown sentence is shown as it was stored: {page}");
        assert!(!page.contains("wording of another version"), "{page}");
    }
}

#[tokio::test]
async fn import_reports_and_plans_carry_message_ids() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let import = json!({ "options": { "source": "csv" }, "records": { "users": [{ "name": "bob" }] } });
    let rows = json!({ "rows": [{ "name": "bob", "profile": { "email": 7 } }] });
    let objects =
        json!({ "name": "main", "objects": [{ "kind": "user", "name": "eva", "fields": { "groups": ["absent"] } }] });
    for (route, body, pointer, expected) in [
        ("import", import, "/errors/0/reason/id", "import_name_taken"),
        ("bulk", rows, "/rows/0/reason/field", "email"),
        ("configuration", objects, "/problems/0/reason/args/what", "group"),
    ] {
        let plan = world.json("POST", &format!("/api/admin/{route}/plan"), Some(body)).await.expect(200).json();
        assert_eq!(plan.pointer(pointer), Some(&json!(expected)), "{plan}");
    }
}
