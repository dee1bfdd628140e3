//! Invisible characters, typographic quotes and other encodings in hand-edited input: each gives the intended result,
//! or a message with the character and its location.

use std::fs;
use std::path::{Path, PathBuf};

use symbolon_server::config::{self, Settings};
use symbolon_server::crypto::secret_text;
use symbolon_server::i18n::Languages;
use symbolon_server::recipes;

use crate::common::process::run_with_input;
use crate::common::write_secret;

const HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$MLfyeNuoPSBn+0iqlxcWEA$BQ6p0j/nLLCHDbPXDJSFZDl3DHvy4rk+vqv7zujHTPk";
const UPSTREAM: &str = "[[upstream]]\nname = \"work\"\nissuer = \"https://a.example\"\nclient_secret = \"s\"\n";

fn save(dir: &Path, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
    let path = dir.join(name);
    write_secret(&path, bytes);
    path
}

fn read_settings(dir: &Path, text: impl AsRef<[u8]>, variables: &[(&str, &str)]) -> Result<Settings, String> {
    let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    config::read(&save(dir, "s.toml", text), variables).map_err(|problems| problems[0].to_string())
}

fn encodings(text: &str) -> Vec<Vec<u8>> {
    let (windows, marked) = (text.replace('\n', "\r\n"), format!("\u{feff}{text}"));
    vec![
        marked.replace('\n', "\r\n").encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into_bytes(),
        format!("{windows}\u{1a}").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
    ]
}

#[track_caller]
fn assert_mentions(message: &str, location: &str, cause: &str) {
    assert!(message.contains(location) && message.contains(cause), "expected {location} and {cause}: {message}");
}

#[test]
fn all_encodings_give_the_same_text() {
    let dir = tempfile::tempdir().expect("a directory");
    let text = "[node]\nname = \"Zürich\"\n";
    for bytes in encodings(text) {
        assert_eq!(config::read_text(&save(dir.path(), "file", &bytes)).expect("it is text"), text.trim_end());
        assert_eq!(read_settings(dir.path(), &bytes, &[]).expect("it is valid").node_name, "Zürich");
    }
    for (bytes, location) in [
        (&b"[node]\nname = \"Z\xfcrich\""[..], "s.toml:2: "),
        (b"\xff\xfe#\0\n\0\0\xd8#\0", "s.toml:2: "),
        (b"\xff\xfe\0\0#\0\0\0", "s.toml:1: "),
        (b"#\0\n\0", "s.toml:1: "),
    ] {
        let problem = read_settings(dir.path(), bytes, &[]).expect_err("it is not text");
        assert_mentions(&problem, location, "save the file as UTF-8");
    }
}

#[test]
fn configuration_errors_name_the_character_and_its_line() {
    let dir = tempfile::tempdir().expect("a directory");
    for (text, line, cause) in [
        ("[node]\nname\u{a0}= \"a\"", 2, "U+00A0"),
        ("[node]\n\u{feff}[http]", 2, "U+FEFF"),
        ("[node]\nname = \u{201c}a\u{201d}", 2, "U+201C"),
        ("[node]\nname = \"a\u{201d}\n", 2, "U+201D"),
        ("[node]\n\"name\u{200b}\" = \"a\"", 2, "U+200B"),
        ("[gossip]\nallowed_nodes = [\n\"a\",\u{a0}\n\"b\"]", 4, "U+00A0"),
        ("```toml\n[node]\n```", 1, "code fence"),
        ("[tokens]\naccess_ttl_s = 600\u{200b}", 2, "U+200B"),
        ("[cluster]\nissuer = \"https://id.example/\u{200b}\"", 2, "U+200B"),
        ("[http]\nlisten = \"127.0.0.1:80\u{a0}\"", 2, "U+00A0"),
        ("[node]\ndata_dir = \"data\u{200e}\"", 2, "U+200E"),
        (&format!("{UPSTREAM}client_id = \"a\u{200b}b\""), 5, "U+200B"),
    ] {
        assert_mentions(&read_settings(dir.path(), text, &[]).expect_err(text), &format!("s.toml:{line}: "), cause);
    }
}

#[test]
fn values_that_may_be_intended_keep_working() {
    let dir = tempfile::tempdir().expect("a directory");
    fs::create_dir(dir.path().join("my\u{a0}files")).expect("the directory is writable");
    for (text, warning) in [
        ("# \u{201c}a\u{201d}\u{a0}\u{200b}\n[pages]\nname = \"\u{ab}\u{202f}Acme\u{202f}\u{bb}\"", None),
        ("[users]\nadmin_group = \"Home\\u00A0Office\"", None),
        ("[node]\ndata_dir = \"my\u{a0}files/data\"", None),
        (&format!("{UPSTREAM}client_id = \"\u{a0}a\u{a0}\""), None),
        ("[cluster]\nname = \"a\u{200b}\"", Some("U+200B")),
        ("[users]\nadmin_group = \"admins\u{2060}\"", Some("U+2060")),
        ("[users]\nhelper_group = \"Help\u{a0}Desk\"", Some("U+00A0")),
        ("[gossip]\nallowed_nodes = [\"a\", \"b\u{ad}\"]", Some("U+00AD")),
        ("[node]\nname = \"Rack\u{a0}1\"", Some("U+00A0")),
    ] {
        let notices = read_settings(dir.path(), text, &[]).expect(text).notices;
        assert_eq!(notices.len(), usize::from(warning.is_some()), "{text}: {notices:?}");
        warning.into_iter().for_each(|cause| assert_mentions(&notices[0], "s.toml:2: ", cause));
    }
}

#[test]
fn environment_errors_and_warnings_name_the_character_and_the_variable() {
    let dir = tempfile::tempdir().expect("a directory");
    for (name, value, cause) in [
        ("\u{feff}SYMBOLON_ISSUER", "https://id.example", "U+FEFF"),
        ("SYMBOLON_ISSUER\u{a0}", "https://id.example", "U+00A0"),
        ("SYMBOLON_ISSUER", "\u{201c}https://id.example\u{201d}", "U+201C"),
        ("SYMBOLON_HTTP__PLAIN", "true\r", "U+000D"),
    ] {
        assert_mentions(&read_settings(dir.path(), "", &[(name, value)]).expect_err(value), name, cause);
    }
    for (name, value, cause) in [
        ("SYMBOLON_USERS__ADMIN_GROUP", "admins\r", "U+000D"),
        ("SYMBOLON_USERS__ADMIN_GROUP", "\"admins\"", "U+0022"),
        ("SYMBOLON_GOSSIP__ALLOWED_NODES", "['a', 'b']", "U+0027"),
        ("SYMBOLON_GOSSIP__ALLOWED_NODES", "a,b\u{200b}", "U+200B"),
    ] {
        assert_mentions(
            &read_settings(dir.path(), "", &[(name, value)]).expect(value).notices.join("\n"),
            name,
            cause,
        );
    }
    for value in ["[a, b]", "a,\u{a0}b\r"] {
        let settings = read_settings(dir.path(), "", &[("SYMBOLON_GOSSIP__ALLOWED_NODES", value)]).expect(value);
        assert_eq!(Vec::from_iter(settings.allowed_nodes), ["a", "b"]);
    }
    assert_eq!(
        config::parse_env_file("\u{feff}SYMBOLON_ISSUER=a\r\nOTHER=b\r\n").len(),
        1,
        "the name is not skipped"
    );
}

#[test]
fn secrets_get_a_warning_that_does_not_reveal_them() {
    let dir = tempfile::tempdir().expect("a directory");
    let mail = "[mail]\nserver = \"smtps://a\"\nfrom = \"a@a.example\"\nuser = \"a\"\n";
    for (secret, cause) in
        [("\u{feff}hunter2\r\n", None), ("hunter2\u{200b}\n", Some("U+200B")), ("hunter2\r\nnote", Some("U+000D"))]
    {
        save(dir.path(), "secret", secret);
        let from_file = read_settings(dir.path(), format!("{mail}password_file = \"secret\""), &[]);
        for settings in [from_file, read_settings(dir.path(), mail, &[("SYMBOLON_MAIL__PASSWORD", secret)])] {
            let notices = settings.expect("the secret may be right").notices.join("\n");
            assert_eq!((notices.is_empty(), notices.contains("hunter2")), (cause.is_none(), false), "{notices}");
            cause.into_iter().for_each(|cause| assert_mentions(&notices, "mail.password", cause));
        }
    }
    let wide = secret_text::read_password(&save(dir.path(), "secret", "h\0u\0n\0t\0"));
    assert!(wide.is_err_and(|problem| problem.contains("save the file as UTF-8")));
    for (input, succeeds, cause) in [("h\0u\0\n\0", false, "UTF-16"), ("correct horse\u{200b}\n", true, "U+200B")] {
        let hashed = run_with_input(&["user", "hash"], input);
        assert_eq!(hashed.status.success(), succeeds, "{hashed:?}");
        assert!(String::from_utf8_lossy(&hashed.stderr).contains(cause), "{hashed:?}");
    }
}

#[test]
fn lookalike_names_in_a_users_file_are_reported() {
    let user = |name: &str, group: &str| {
        format!("[[user]]\nname = \"{name}\"\npassword_hash = \"{HASH}\"\ngroups = [\"{group}\"]\n")
    };
    let parse = |text: &str| config::parse_users_with_warnings(Path::new("users.toml"), text);
    let eva = user("eva", "admins");
    for (text, line, cause) in [
        (user("eva", "admins\u{a0}"), 4, "U+00A0"),
        (eva.replace("$argon", "\u{feff}$argon"), 3, "U+FEFF"),
        (format!("{eva}\u{feff}{}", user("bob", "staff")), 5, "U+FEFF"),
        (user("eva", "admins "), 1, "\"admins \""),
    ] {
        assert_mentions(&parse(&text).expect_err(cause).to_string(), &format!("users.toml:{line}: "), cause);
    }
    // Nodes of the last release start with these names.
    for (text, line, cause) in [
        (user("eva\u{200b}", "admins"), 2, "U+200B"),
        (user("山田\u{3000}太郎", "admins"), 2, "U+3000"),
        (user("eva", "Home\u{a0}Office"), 4, "U+00A0"),
        (user("eva", "Team «Nord»"), 4, "U+00BB"),
        (format!("{eva}{}", user("Eva", "staff")), 5, "\"eva\""),
        (user("jörg", "staff") + &user("jo\u{308}rg", "staff"), 5, "\"jörg\""),
    ] {
        let (users, warnings) = parse(&text).expect(cause);
        assert_eq!((users.len(), warnings.len()), (text.matches("[[user]]").count(), 1), "{text}");
        assert_mentions(&warnings[0].to_string(), &format!("users.toml:{line}: "), cause);
    }
    let many: String = (0..30).map(|number| user(&format!("u{number}"), "a\u{a0}b")).collect();
    assert_eq!(parse(&many).expect("valid names").1.len(), 20);
    assert!(parse(&user("eva", "Home\\u00A0Office")).expect("an escape sequence").1.is_empty());
    for name in ["Eva", "O\u{2019}Brien", "\u{639}\u{644}\u{6cc}\u{200c}\u{631}\u{636}\u{627}"] {
        let (users, warnings) = parse(&user(name, "Home Office")).expect(name);
        assert_eq!((users[0].name.as_str(), warnings.len()), (name, 0));
    }
}

#[test]
fn language_files_and_recipes_name_the_character_and_its_line() {
    let dir = tempfile::tempdir().expect("a directory");
    let language = |bytes: &[u8]| {
        let languages = Languages::read(&[save(dir.path(), "fr.toml", bytes)]).map_err(|error| error.to_string())?;
        Ok::<String, String>(languages.warnings().iter().map(ToString::to_string).collect())
    };
    for bytes in encodings("[sign_in]\nwrong = \"Erreur\u{202f}!\"\n") {
        assert_eq!(language(&bytes), Ok(String::new()));
    }
    for line in ["wrong\u{200b} = \"a\"", "\"wrong\u{200b}\" = \"a\"", "for_app = \"{app\u{200b}}\""] {
        let (Ok(message) | Err(message)) = language(format!("[sign_in]\n{line}").as_bytes());
        assert_mentions(&message, "fr.toml:2: ", "U+200B");
    }
    let recipe = "title = \"L\u{2019}app\u{a0}2\"\nabout = \"Notes\"\nguide = [\"https://a.example\"]\nread = 2026-01-01\n\
                  [[client]]\nredirect_uris = [\"/back\"]\n[[setting]]\nwhere = \"a\"\nsyntax = \"env\"\ntext = \"A=b\"\n";
    for (right, wrong, line) in
        [("/back", "/back\u{200b}", 6), ("A=b", "A\u{200b}=b", 10), ("read", "\u{200b}read", 4)]
    {
        let mistakes = recipes::read(&recipe.replace(right, wrong)).expect_err(wrong);
        assert_eq!((mistakes[0].line, mistakes[0].problem.contains("U+200B")), (line, true), "{mistakes:?}");
    }
}

#[test]
fn mail_oauth_secrets_are_checked_like_passwords() {
    let dir = tempfile::tempdir().expect("a directory");
    let mail = "[mail]\nserver = \"smtps://a\"\nfrom = \"a@a.example\"\nuser = \"a\"\n\
                oauth_token_url = \"https://a.example/token\"\noauth_client_id = \"a\"\n";
    for key in ["oauth_client_secret", "oauth_refresh_token"] {
        let variable = format!("SYMBOLON_MAIL__{}", key.to_uppercase());
        for (secret, warnings) in [("hunter2\r\n", 0), ("hunter2\u{200b}", 1)] {
            save(dir.path(), "secret", secret);
            let from_file = read_settings(dir.path(), format!("{mail}{key}_file = \"secret\""), &[]);
            for settings in [from_file, read_settings(dir.path(), mail, &[(variable.as_str(), secret)])] {
                assert_eq!(settings.expect(key).notices.len(), warnings, "{key}: {secret:?}");
            }
        }
    }
}
