//! Tests name normalization and user lookup with input from phones, password managers, macOS, pasted text and
//! international keyboards.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{AddUser, EditUser, Password, import_users_file};
use symbolon_core::config::StaticUser;
use symbolon_core::login::{FirstFactorResult, LogIn};
use symbolon_core::request::{Outcome, Question, Refusal, Work, WorkResult, WorkResults};
use symbolon_core::state::name::{email_address, new_login_name, normalize_name, normalize_password};
use symbolon_core::state::{Credential, Profile, Sub, UserNameIndex, UserRange};

use crate::oauth_fixture::*;

/// Pairs of a name as typed and its normalized form.
const NORMALIZATION_CASES: &[(&str, &str)] = &[
    ("eva", "eva"),
    // Phones capitalize the first letter, and add a space after a completed word.
    ("Eva ", "eva"),
    ("EVA", "eva"),
    // Copied from a table, a mail, a page, and a file with a byte order mark.
    ("\teva\r\n", "eva"),
    ("\u{a0}eva\u{3000}", "eva"),
    ("\u{200b}ev\u{ad}a\u{2060}", "eva"),
    ("\u{202a}eva\u{202c}", "eva"),
    ("\u{feff}eva", "eva"),
    ("Eva\u{a0} Müller", "eva müller"),
    // File names on macOS have decomposed accents.
    ("jo\u{308}rg", "jörg"),
    ("JOSE\u{301}", "josé"),
    // German: the capital of ß came late, and most write SS, which is another name.
    ("GROẞMANN", "großmann"),
    ("GROSSMANN", "grossmann"),
    // Turkish: a capital i has a dot, and a small I has none. Neither becomes the other.
    ("İpek", "i\u{307}pek"),
    ("IŞIL", "işil"),
    ("ışıl", "ışıl"),
    // Greek: a sigma that ends a word.
    ("ΝΙΚΟΣ", "νικος"),
    ("ΝΙΚΟΣ.ΠΑΠΠΑΣ", "νικος.παππας"),
    // Vietnamese: two marks on one letter, in any order that keyboards send.
    ("Nguye\u{302}\u{303}n", "nguyễn"),
    ("Viê\u{323}t", "việt"),
    // Korean: letters one by one, as macOS keeps them, or as syllables.
    ("\u{1112}\u{1161}\u{11ab}", "한"),
    // Japanese: letters of full width, and the dot of a half-width ガ.
    ("ｅｖａ＠ｅｘａｍｐｌｅ．ｏｒｇ", "eva@example.org"),
    ("ｶﾞ", "ガ"),
    // Look-alike letters from other scripts stay distinct.
    ("еva", "еva"),
    ("K\u{212a}", "kk"),
    ("Eva O'Neil-Smith", "eva o'neil-smith"),
    ("Eva  Smith", "eva smith"),
    ("Eva\tSmith\u{7f}", "eva smith"),
    ("", ""),
    (" \u{200b} ", ""),
];

#[test]
fn name_variants_normalize_to_one_form() {
    for (typed, expected) in NORMALIZATION_CASES {
        assert_eq!(normalize_name(typed), *expected, "{typed:?}");
    }
}

#[test]
fn normalization_is_idempotent() {
    // The Unicode ranges in which letters have case, combining marks or equivalents.
    let letters = ['\0'..='\u{33ff}', '\u{a640}'..='\u{abff}', '\u{f900}'..='\u{ffff}', '\u{10400}'..='\u{118ff}'];
    for char in letters.into_iter().flatten() {
        for text in [format!("{char}"), format!("A{char}\u{301}Σ")] {
            let once = normalize_name(&text);
            assert_eq!(normalize_name(&once), once, "{text:?}");
        }
    }
}

#[test]
fn new_names_contain_only_visible_characters() {
    for (typed, expected) in [("Eva ", "eva"), ("\u{feff}Jo\u{308}rg\u{200b}", "jörg"), ("CORP\\Eva", "corp\\eva")] {
        assert_eq!(new_login_name(typed).as_deref(), Ok(expected), "{typed:?}");
    }
    // The last name gets longer in lower case.
    let long = "x".repeat(121);
    for typed in ["", "  ", "ev\u{200b}a", "ev\u{1f}a", "e\u{202e}va", &long, &"Ⱥ".repeat(60)] {
        new_login_name(typed).expect_err(typed);
    }
    let problem = new_login_name("ev\u{200b}a").expect_err("nobody sees it").to_string();
    assert!(problem.contains("U+200B"), "{problem}");
}

#[test]
fn email_must_be_a_single_address() {
    for typed in ["eva@example.org", " eva@example.org\n", "\u{200b}eva@example.org", "eva@example.org\u{a0}"] {
        assert_eq!(email_address(typed).as_deref(), Ok("eva@example.org"), "{typed:?}");
    }
    for typed in ["Eva.M+x@Example.ORG", "root@localhost", "jörg@bücher.example", "o'brien@example.org"] {
        assert_eq!(email_address(typed).as_deref(), Ok(typed));
    }
    for typed in [
        "",
        "eva",
        "@example.org",
        "eva@",
        "eva@example..org",
        "eva@.org",
        "eva@example.org.",
        "eva@a@b.example",
        "Eva <eva@example.org>",
        "<eva@example.org>",
        "mailto:eva@example.org",
        "a@b.example,c@d.example",
        "eva @example.org",
        "ev\u{200b}a@example.org",
    ] {
        email_address(typed).expect_err(typed);
    }
    email_address(&format!("{}@example.org", "x".repeat(250))).expect_err("it is too long");
}

#[test]
fn a_password_has_one_form_and_keeps_all_its_letters() {
    for (typed, expected) in [
        ("pa\u{308}sse", "pässe"),
        ("corre\u{301}ct\u{a0}horse", "corréct horse"),
        ("Straße ΝΙΚΟΣ", "Straße ΝΙΚΟΣ"),
        (" blanks count ", " blanks count "),
        ("\u{1112}\u{1161}\u{11ab}", "한"),
        ("ｅｖａ\t", "ｅｖａ\t"),
    ] {
        assert_eq!(&*normalize_password(typed), expected, "{typed:?}");
    }
}

/// Users with local passwords. A password is its own hash.
struct Users(World);

impl Users {
    fn new() -> Users {
        Users(World::new())
    }

    /// Adds a user under exactly this name, not normalized, as older builds and the users file do.
    fn with_user(mut self, name: &str, profile: Json) -> Users {
        let sub = Sub::random(*self.0.crypto.bytes::<16>());
        self.0.put(name, &serde_json::from_value::<Profile>(profile).expect("a profile"));
        self.0.put(name, &sub);
        self.0.put(name, &Credential::new(format!("of {name}"), NOW, sub));
        self
    }

    fn ask<Q: Question>(&mut self, question: &Q) -> (Q::Answer, usize) {
        let (mut known, mut hashes) = (WorkResults::default(), 0);
        loop {
            match question.decide(&self.0.context(&known)) {
                Outcome::Done { answer, changes } => {
                    self.0.apply_cell_changes(changes);
                    return (answer, hashes);
                }
                Outcome::Missing(_, answer) => return (answer, hashes),
                Outcome::Work(Work::VerifyPassword { password, hash }) => {
                    hashes += 1;
                    known.record_result(WorkResult::Verified { matches: *password == hash, hash });
                }
                Outcome::Work(Work::HashPassword { password }) => {
                    known.record_result(WorkResult::Hashed(password.to_string()))
                }
                Outcome::Work(work) => panic!("{work:?}"),
            }
        }
    }

    /// Signs in with the typed name and this user's password, and returns who was signed in.
    fn log_in(&mut self, typed: &str, password_of: &str) -> Option<String> {
        let question = LogIn { username: typed.into(), password: format!("of {password_of}").into() };
        let (answer, hashes) = self.ask(&question);
        assert_eq!(hashes, 1, "each name costs the same: {typed:?}");
        answer.ok().and_then(FirstFactorResult::signed_in).map(|logged_in| logged_in.session.user)
    }

    fn add_user(&mut self, typed: &str, profile: Json) -> Result<Sub, Refusal> {
        let password = Some(Password::Plain("of quiet maple harbor".to_owned().into()));
        self.ask(&AddUser { name: typed.into(), profile, groups: BTreeSet::new(), password }).0
    }
}

#[test]
fn sign_in_resolves_typed_names_and_addresses() {
    let mut users = Users::new()
        .with_user("eva", json!({ "email": "Eva.M@Example.org", "email_verified": true }))
        .with_user("jörg", json!({ "email": "joerg@example.org" }))
        .with_user("Zoë", json!({}))
        .with_user("Max", json!({}))
        .with_user("max", json!({}))
        .with_user("Kim", json!({}))
        .with_user("KIM", json!({}))
        .with_user("tom", json!({ "email": "team@example.org", "email_verified": true }))
        .with_user("tim", json!({ "email": "Team@example.org", "email_verified": true }))
        .with_user("boss@example.org", json!({}))
        .with_user("ben", json!({ "email": "boss@example.org", "email_verified": true }));
    for (typed, meant) in [
        ("eva", Some("eva")),
        ("Eva ", Some("eva")),
        (" EVA", Some("eva")),
        ("eva.m@example.org", Some("eva")),
        ("EVA.M@EXAMPLE.ORG ", Some("eva")),
        ("jo\u{308}rg", Some("jörg")),
        ("JO\u{308}RG", Some("jörg")),
        // The address is not verified.
        ("joerg@example.org", None),
        // Users whose stored names are not normalized are still found.
        ("Zoë", Some("Zoë")),
        ("zoe\u{308}", Some("Zoë")),
        // Two names differ only in case: an exact match wins, and any other spelling means the lower-case user.
        ("Max", Some("Max")),
        ("Max ", Some("Max")),
        ("max", Some("max")),
        ("MAX", Some("max")),
        ("Kim", Some("Kim")),
        ("KIM", Some("KIM")),
        ("kim", None),
        // Two have one address.
        ("team@example.org", None),
        // A login name takes precedence over an e-mail address.
        ("boss@example.org", Some("boss@example.org")),
        ("nobody", None),
        ("nobody@example.org", None),
        ("", None),
    ] {
        assert_eq!(users.0.view.find_user(typed).as_deref(), meant, "{typed:?}");
        assert_eq!(users.log_in(typed, meant.unwrap_or("eva")).as_deref(), meant, "{typed:?}");
    }
    assert_eq!(users.log_in("Eva", "jörg"), None, "it takes her own password");
    assert_eq!(&*users.0.view.resolve_login_name("eva.m@example.org "), "eva", "guesses count for her");
    assert_eq!(&*users.0.view.resolve_login_name("Nobody "), "nobody");
}

#[test]
fn user_search_matches_name_and_address_prefixes() {
    let users = Users::new()
        .with_user("eva", json!({ "name": "Eva de la Cruz", "email": "e.cruz@example.org" }))
        .with_user("jörg", json!({ "name": "Jörg Müller" }))
        .with_user("Max", json!({ "name": "Maximilian Evans", "nickname": "eve" }))
        .with_user("tom", json!({ "given_name": "Eva" }));
    for (typed, after, found) in [
        ("", "", &["Max", "eva", "jörg", "tom"][..]),
        ("", "eva", &["jörg", "tom"]),
        (" EV", "", &["Max", "eva"]),
        ("ev", "Max", &["eva"]),
        ("eva d", "", &["eva"]),
        ("la cruz", "", &["eva"]),
        ("E.Cruz@", "", &["eva"]),
        ("cruz@", "", &[]),
        ("mu\u{308}ll", "", &["jörg"]),
        ("MAX", "", &["Max"]),
        ("ruz", "", &[]),
    ] {
        assert_eq!(
            users.0.view.users_matching(typed, &UserRange::after(after)).collect::<Vec<_>>(),
            found,
            "{typed:?} after {after:?}"
        );
        let one_by_one = ["Max", "eva", "jörg", "tom"].into_iter().filter(|user| *user > after);
        assert!(
            one_by_one.filter(|user| users.0.view.user_matches(user, typed)).eq(found.iter().copied()),
            "{typed:?}"
        );
    }
}

#[test]
fn changed_address_resolves_to_its_current_owner() {
    let mut users = Users::new().with_user("eva", json!({ "email": "eva@example.org", "email_verified": true }));
    let edit = |name: &str, profile: Json| EditUser { name: name.into(), profile, password: None };
    users.ask(&edit("eva", json!({ "email": " new@example.org " }))).0.expect("blanks do not count");
    assert_eq!(users.0.view.find_user("eva@example.org"), None);
    assert_eq!(users.0.view.find_user("New@example.org"), None, "a changed address is unverified");
    users.ask(&edit("eva", json!({ "email_verified": true }))).0.expect("she exists");
    assert_eq!(users.0.view.find_user("New@example.org").as_deref(), Some("eva"));
    users.ask(&edit("eva", json!({ "email": "Eva <eva@example.org>" }))).0.expect_err("that is more than an address");
    users.ask(&edit("eva", json!({ "email_verified": false }))).0.expect("she is there");
    assert_eq!(users.0.view.find_user("new@example.org"), None);
    // A value that was accepted earlier is kept, and does not block other changes.
    let mut users = Users::new().with_user("ben", json!({ "email": "ben@example.org ", "email_verified": true }));
    users.ask(&edit("ben", json!({ "nickname": "Ben" }))).0.expect("his address is not judged");
    assert_eq!(users.0.view.find_user("ben@example.org").as_deref(), Some("ben"));
}

#[test]
fn rebuilt_index_matches_incremental_index() {
    let mut users = Users::new().with_user("Zoë", json!({}));
    for number in 0..300 {
        let address = format!("person{number}@example.org");
        users = users.with_user(&format!("p{number}"), json!({ "email": address, "email_verified": true }));
    }
    let changed = users.0.view.clone();
    users.0.view.aliases = UserNameIndex::from_cells(&users.0.view.cells);
    for view in [&changed, &users.0.view] {
        assert_eq!(view.find_user("ZOË").as_deref(), Some("Zoë"));
        for number in 0..300 {
            let found = view.find_user(&format!("Person{number}@Example.org"));
            assert_eq!(found.as_deref(), Some(format!("p{number}").as_str()));
        }
    }
}

#[test]
fn new_users_get_normalized_names() {
    let mut users = Users::new().with_user("Zoë", json!({}));
    users.add_user("Jo\u{308}rg ", json!({})).expect("he is new");
    assert_eq!(users.0.view.user("jörg").expect("he is there").profile.name.as_deref(), Some("Jörg"));
    users.add_user("eva", json!({})).expect("she is new");
    assert_eq!(users.0.view.user("eva").expect("she is there").profile.name, None);
    users.add_user("Ada", json!({ "name": "Ada L." })).expect("she is new");
    assert_eq!(users.0.view.user("ada").expect("she is there").profile.name.as_deref(), Some("Ada L."));
    assert_eq!(users.log_in("JÖRG", "quiet maple harbor").as_deref(), Some("jörg"));
    for typed in ["Eva", "eva ", "jörg", "ZOË", "zoë", "ev\u{200b}a"] {
        assert!(matches!(users.add_user(typed, json!({})), Err(Refusal::Exists { .. })), "{typed:?}");
    }
    assert!(matches!(users.add_user("b\u{200b}en", json!({})), Err(Refusal::Invalid(_))));
    let view = &users.0.view;
    for (name, is_free) in [("EVA", false), ("zoe\u{308}", false), ("ben", true), ("Ben", true)] {
        assert_eq!(view.is_name_unused(name), is_free, "{name}");
    }
}

#[test]
fn names_of_the_users_file_stay_as_they_are() {
    let mut users = Users::new();
    let user = |name: &str| StaticUser {
        name: name.into(),
        password_hash: format!("of {name}"),
        groups: ["Admins".to_owned()].into(),
        protected: false,
    };
    let config = std::sync::Arc::make_mut(&mut users.0.view.config);
    (config.users, config.admin_group) = (vec![user("Eva"), user("Jo\u{308}rg")], "Admins".into());
    let changes = import_users_file(&users.0.view, NOW);
    users.0.apply_cell_changes(changes);
    assert!(import_users_file(&users.0.view, NOW).is_empty(), "each is taken up once");
    let sub = Sub::for_file_user(&users.0.view.config.cluster, "Eva");
    assert_eq!(users.0.view.user("Eva").map(|user| user.sub), Some(sub));
    assert!(users.0.view.is_admin("Eva") && users.0.view.user("eva").is_none());
    for (typed, meant) in [("Eva", "Eva"), ("eva", "Eva"), ("jörg", "Jo\u{308}rg")] {
        assert_eq!(users.log_in(typed, meant).as_deref(), Some(meant), "{typed:?}");
    }
    assert!(!users.0.view.is_name_unused("EVA"));
}

#[test]
fn the_users_file_adds_no_user_beside_one_with_the_same_normalized_name() {
    for (known, in_file) in [("eva", "Eva"), ("Eva", "eva"), ("Eva", "EVA"), ("jörg", "Jo\u{308}rg")] {
        let mut users = Users::new().with_user(known, json!({}));
        let groups = ["admins".to_owned()].into();
        let user = StaticUser { name: in_file.into(), password_hash: "of the file".into(), groups, protected: false };
        std::sync::Arc::make_mut(&mut users.0.view.config).users = vec![user];
        let changes = import_users_file(&users.0.view, NOW);
        users.0.apply_cell_changes(changes);
        let view = &users.0.view;
        assert!(view.user(in_file).is_none() && !view.is_admin(known), "{in_file}");
        assert_eq!(view.find_user(in_file).as_deref(), Some(known));
        assert!(import_users_file(view, NOW).is_empty(), "{in_file} is examined only once");
    }
}
