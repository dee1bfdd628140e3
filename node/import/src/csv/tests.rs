//! Tests of the CSV reader, with files as different programs save them.

use serde_json::{Value, json};

use super::*;
use crate::collect::testing::{assert_error, encodings, file, users_json};

const CLEAN_CSV: &str = "username,email,given_name,family_name,groups,disabled\n\
                     ada,ada@example.org,Ada,Lovelace,\"staff,ops\",no\n\
                     zoe,zoe@example.org,Zoë,Müller,,yes\n";

fn parse(bytes: impl AsRef<[u8]>) -> ParseResult {
    read(&[file("f", bytes)])
}

fn first_user(text: &str) -> Value {
    users_json(parse(text))[0].clone()
}

#[test]
fn every_way_of_saving_gives_the_same_users() {
    let expected = json!([
        { "name": "ada", "groups": ["ops", "staff"], "profile":
            { "email": "ada@example.org", "name": "Ada Lovelace", "given_name": "Ada", "family_name": "Lovelace" } },
        { "name": "zoe", "disabled": true, "profile":
            { "email": "zoe@example.org", "name": "Zoë Müller", "given_name": "Zoë", "family_name": "Müller" } },
    ]);
    let (header, rows) = CLEAN_CSV.split_once('\n').unwrap();
    let mut texts = vec![
        CLEAN_CSV.replace(',', ";"),
        CLEAN_CSV.replace(',', "\t").replace("staff\tops", "staff\nops"),
        CLEAN_CSV.replace(',', " ,\u{a0} "),
        format!("sep=;\n{}", CLEAN_CSV.replace(',', ";")),
        format!("User\nExported 2026-01-02, 10:00; internal\n\n,,,\n{CLEAN_CSV}"),
        CLEAN_CSV.replace('\n', ",,\n\n,,,,,,,\n"),
        CLEAN_CSV.replace(",no", ",FALSE").replace(",yes", ",1"),
        CLEAN_CSV.replace("\"staff,ops\"", r#""[""staff"", ""ops""]""#),
        CLEAN_CSV.replace("\nzoe", &format!("\n\u{feff}{header}\nzoe")),
        format!("User Name,E-Mail Address [Required],FIRST NAME*,Last name (optional),Group(s),Suspended?\n{rows}"),
        format!("Benutzername,E-Mail-Adresse,Vorname,Name,Gruppen,Gesperrt\n{rows}").replace(",yes", ",WAHR"),
        format!("Nom d’utilisateur,Courriel,Prénom,Nom,Groupes,Désactivé\n{rows}").replace(",no\n", ",non\n"),
    ]
    .into_iter()
    .map(String::into_bytes)
    .collect::<Vec<_>>();
    texts.extend(encodings(CLEAN_CSV));
    for text in texts {
        assert_eq!(users_json(parse(&text)), expected, "{}", String::from_utf8_lossy(&text));
    }
}

#[test]
fn google_workspace_download_has_no_passwords_and_keeps_suspensions() {
    let text = "First Name [Required],Last Name [Required],Email Address [Required],Password [Required],\
                Password Hash Function [UPLOAD ONLY],Org Unit Path [Required],Status [READ ONLY],Recovery Email,\
                Work Phone,Mobile Phone,Home Address,2sv Enrolled [READ ONLY],New Status [UPLOAD ONLY]\n\
                Ada,Lovelace,ada@example.org,****,,/,Active,a@example.net,,'+1 555 0100,\"1 Main St\nTown\",False,\n\
                Bob,Ross,bob@example.org,****,,/,Suspended,,,,,True,\n\
                Cy,Young,cy@example.org,00ff,SHA-1,/,Active,,,,,False,Archived\n";
    let notes = parse(text).ok().unwrap().notes;
    assert!(notes[0].message.ends_with("Org Unit Path [Required], Recovery Email, Home Address"), "{notes:?}");
    let users = users_json(parse(text));
    let profile = json!({ "email": "ada@example.org", "name": "Ada Lovelace", "given_name": "Ada",
        "family_name": "Lovelace", "phone_number": "+1 555 0100" });
    assert_eq!(users[0], json!({ "name": "ada@example.org", "profile": profile }));
    assert!(users[1]["disabled"] == true && users[1]["needs_link"].is_string());
    assert!(users[2]["disabled"] == true && users[2]["password"].is_null());
    assert_eq!(users[2]["password_hash"], "00ff");
}

#[test]
fn entra_download_and_template_have_opposite_status_columns() {
    let download = "\u{feff}userPrincipalName,displayName,mail,id,accountEnabled,state\n\
                    ada@example.org,Ada,a@example.org,7d1e,False,Texas\n";
    let profile = json!({ "name": "Ada", "email": "a@example.org" });
    assert_eq!(
        first_user(download),
        json!({ "name": "ada@example.org", "sub": "7d1e", "disabled": true, "profile": profile })
    );

    for block in ["Block sign in (Yes/No)", "Anmeldung blockieren (Ja/Nein)"] {
        let template = format!(
            "version:v1.0,,,\nName [displayName] Required,User name [userPrincipalName] Required,\
             Initial password [passwordProfile] Required,{block} [accountEnabled] Required\n\
             Example: Chris Green, chris@example.com, public, No\nAda,ada@example.org,s3cret,No\nBob,b@example.org,,Yes\n"
        );
        let users = users_json(parse(template));
        let profile = json!({ "name": "Ada", "email": "ada@example.org" });
        assert_eq!(users[0], json!({ "name": "ada@example.org", "password": "s3cret", "profile": profile }));
        assert_eq!((&users[1]["disabled"], &users[2]), (&json!(true), &Value::Null));
    }
}

#[test]
fn cells_are_converted_to_fields() {
    for (text, expected) in [
        ("username\nada", json!({})),
        ("id,username,email\n1,ada", json!({})),
        (",user,username\n0,Ada L,ada", json!({})),
        ("username,password\nada,NULL", json!({})),
        ("username,password\nada, pa\"ss ", json!({ "password": "pa\"ss" })),
        ("username,password\nada,\" pa\"\"ss \"", json!({ "password": " pa\"ss " })),
        ("username,password\nada,$2y$04$abc", json!({ "password_hash": "$2y$04$abc" })),
        ("username,password hash,sub\nada,{SSHA}x,=\"007\"", json!({ "password_hash": "{SSHA}x", "sub": "007" })),
        ("username,group,group,admin\nada,a|b,c,x", json!({ "groups": ["a", "b", "c"], "administrator": true })),
        ("username,enabled,locked\nada,TRUE,yes", json!({ "disabled": true })),
        ("username,email_verified\nada,yes", json!({ "profile": { "email_verified": true } })),
        (
            "username,claims.costCenter,claim:sites[]\nada,a;b,a;b",
            json!({ "profile": { "claims": { "costCenter": "a;b", "sites": ["a", "b"] } } }),
        ),
    ] {
        let mut expected = expected;
        expected["name"] = json!("ada");
        assert_eq!(first_user(text), expected, "{text}");
    }
}

#[test]
fn stored_hash_never_becomes_the_password() {
    let digests = [32, 40, 64, 128].map(|length| "a1".repeat(length / 2));
    let others = ["$wp$2y$10$abc".to_owned(), format!("*{}", digests[1].to_uppercase())];
    for hash in digests.iter().chain(&others) {
        assert_eq!(
            first_user(&format!("login,password\nada,{hash}")),
            json!({ "name": "ada", "password_hash": hash })
        );
    }
    for password in ["!important", "deadbeef12", &"xY".repeat(16)] {
        assert_eq!(first_user(&format!("login,password\nada,{password}"))["password"], password);
    }
}

#[test]
fn placeholder_never_becomes_the_password() {
    for value in ["****", "x", "XXXXXXXX", "*NP*", "None", "NaN", "(null)", "[REDACTED]", "<hidden>"] {
        assert_eq!(first_user(&format!("login,password\nada,{value}")), json!({ "name": "ada" }), "{value}");
    }
    for password in ["none of these", "!x7!", "(nullable)"] {
        assert_eq!(first_user(&format!("login,password\nada,{password}"))["password"], password);
    }
}

#[test]
fn temporary_password_needs_a_link() {
    for (cells, needs_link) in [("s3cret,TRUE", true), ("s3cret,FALSE", false), ("****,TRUE", false)] {
        let user = first_user(&format!("login,password,Change Password at Next Sign-In\nada,{cells}"));
        assert_eq!(user["needs_link"].is_string(), needs_link, "{cells}");
    }
}

#[test]
fn errors_name_the_spreadsheet_row_and_the_cause() {
    let cases: &[(&[u8], &str, &str)] = &[
        (b"Title\r\n\r\nusername,note,status\r\nada,\"a\r\nb\",active\r\n\r\nbob,,s3cret\r\n", "f, row 6", "status"),
        (b"sep=;\nusername;enabled\nada;\n", "f, row 2", "status"),
        (b"username,status\nada,-1\n", "f, row 2", "status"),
        (b"username,locked\nada,active\n", "f, row 2", "yes or no"),
        (b"username,name\rada,\"A\rB\"\r", "f, row 2", "line break"),
        (b"username,note\rada,\"a\rb\"\rzoe,Zo\xeb\r", "f, line 4", "save the file as UTF-8"),
        (b"\xff\xfe\0\0u\0\0\0", "f, line 1", "save the file as UTF-8"),
        (b"username,name\nada,\"Ada\nbob,Bob\n", "f, row 2", "not closed"),
        (b"username,name\nada,\"Ada\nbob,\"Bob\"\n", "f, row 2", "not closed"),
        (b"\"username,name\nada,Ada\n", "f, row 1", "not closed"),
        (b"username,name,,\nada,Lovelace, Ada,\n", "f, row 2", "more cells"),
        (b"username,hash,name,groups\nada,$argon2id$v=19$m=8,t=3,p=4$s3cret$abc,,\n", "f, row 2", "commas"),
        (b"username,password\nada,$scrypt$ln=4,r=8,p=1$s3cret$abc\n", "f, row 2", "commas"),
        (b"username,name,disabled\nada,Ada\n", "f, row 2", "2 of 3"),
        (b"username,name\nada,Ada\n1 user,\n", "f, row 3", "total"),
        (b"username,name\n,Ada\n", "f, row 2", "no username"),
        (b"username,name\n#REF!,Ada\n", "f, row 2", "formula"),
        (b"username;phone\nada;4,91E+11\n", "f, row 2", "rounded"),
        (b"username,password,hash\nada,s3cret,s3cret\n", "f, row 2", "both"),
        (b"email,E-Mail\na@example.org,b@example.org\n", "f, row 2", "duplicates"),
        (b"username,login\nada,ada\n", "f, row 1", "duplicates"),
        (b"username,userAccountControl\nada,\n", "f, row 2", "status"),
        (b"username,accountExpires\nada,1/2/2020\n", "f, row 2", "status"),
        (b"username;groups\nada;CN=a,DC=org,CN=b,DC=org\n", "f, row 2", "distinguished"),
        (b"username;groups\nada;CN=a,DC=org CN=b,DC=org\n", "f, row 2", "distinguished"),
        (b"username;groups\nada;staff,CN=a,DC=org\n", "f, row 2", "distinguished"),
        (b"ada,s3cret\n", "f", "no header"),
        (b"username,email\n", "f", "no users"),
        (b"", "f", "empty"),
        (b"PK\x03\x04\x14\x00", "f", "spreadsheet"),
        (b"dn: uid=ada,dc=example\nuid: ada\n", "f", "LDIF"),
        (b"{\"users\": []}", "f", "JSON"),
    ];
    for (bytes, location, cause) in cases {
        assert_error(parse(bytes), location, cause);
    }
    assert_error(parse(format!("username{}\nada\n", ",note".repeat(1000))), "f, row 1", "1000 columns");
}

#[test]
fn groups_that_differ_only_in_case_have_one_note() {
    let source = parse("login,groups\nada,Staff|ops\nbob,staff|ops\ncy,staff\n").ok().unwrap();
    assert_eq!(source.records.groups.len(), 3);
    assert!(source.notes.iter().map(|note| &note.location).eq(["f, row 3"]), "{:?}", source.notes);
}

#[test]
fn several_files_share_their_groups() {
    let source = read(&[file("a", CLEAN_CSV), file("b", "email;groups\n\ncy@example.org;ops")]).ok().unwrap();
    let groups: Vec<&str> = source.records.groups.iter().map(|group| group.name.as_str()).collect();
    assert_eq!(groups, ["ops", "staff"]);
    assert_eq!(source.records.users[2].location, "b, row 3");
    assert_eq!(row_number(&source.records.users[2].location), Some(3));
}

#[test]
fn okta_statuses_decide_whether_the_account_and_its_password_work() {
    for (statuses, is_disabled, needs_link) in [
        ("ACTIVE", false, false),
        ("STAGED,LOCKED_OUT,SUSPENDED,DEPROVISIONED", true, false),
        ("PROVISIONED,RECOVERY,PASSWORD_EXPIRED,Pending user action,Password reset", false, true),
    ] {
        for status in statuses.split(',') {
            let user = first_user(&format!("Login,Status,Password,must_change_password\nada,{status},s3cret,no"));
            assert_eq!(
                (user["disabled"] == true, user["needs_link"].is_string()),
                (is_disabled, needs_link),
                "{status}"
            );
        }
    }
}

#[test]
fn passwords_that_resemble_hashes_have_a_warning_without_their_value() {
    let notes = |column: &str, value: &str| parse(format!("login,{column}\nbob,\nada,{value}")).ok().unwrap().notes;
    for hash in
        ["abJnggxhB/yWI", "X03MO1qnZdYdgyfeuILPmQ==", "W6ph5Mm5Pz8GgiULbPgzG37mj9g=", "W6ph5Mm5Pz8GgiULbPgzG37mj9g"]
    {
        let [note] = &notes("password", hash)[..] else { panic!("{hash}") };
        assert!(note.location == "f, row 3" && !note.message.contains(hash), "{note:?}");
        assert!(notes("password_hash", hash).is_empty());
    }
    for password in ["Constitutions", "abJnggxhB/yWJ", "correct-horse-battery-staple-okay", "Two Words 2026"] {
        assert!(notes("password", password).is_empty(), "{password}");
    }
}

#[test]
fn only_addresses_without_a_status_are_trusted_or_warned_about() {
    let source = || parse("login,email,email_verified\nada,a@example.org,\nbob,b@example.org,no\ncy,,").ok().unwrap();
    for (is_trusted, ada) in [(true, json!(true)), (false, Value::Null)] {
        let source = source().with_email_trust(is_trusted);
        assert_eq!(source.email_warning().is_some(), !is_trusted);
        let users = users_json(Ok(source));
        assert_eq!(
            [0, 1, 2].map(|at| users[at]["profile"]["email_verified"].clone()),
            [ada, json!(false), Value::Null]
        );
    }
}

#[test]
fn groups_that_look_alike_get_a_warning() {
    for (other, is_noted) in
        [("e\u{301}quipe", true), ("\u{c9}quipe", true), ("\u{e9}quipe", false), ("equipe", false)]
    {
        let notes = parse(format!("username,groups\nada,\u{e9}quipe\nzoe,{other}\n")).unwrap().notes;
        assert_eq!(notes.iter().any(|note| note.message.contains("separate groups")), is_noted, "{other}");
    }
}

#[test]
fn active_directory_groups_are_named_by_their_cn_and_never_merged() {
    let text = r#"SamAccountName,EmailAddress,mail,Groups
ada,ada@example.org,ada@example.org,"CN=Sales,OU=Groups,DC=example,DC=org;CN=Staff,OU=Berlin,DC=org"
bob,,bob@example.org,"CN=Staff,OU=Paris,DC=org|CN=R\;D\, East,DC=org|a,b"
cy,,,"[""CN=Literal,DC=org""]"
"#;
    let expected = json!([
        { "name": "ada", "profile": { "email": "ada@example.org" }, "groups": ["Berlin/Staff", "Sales"] },
        { "name": "bob", "profile": { "email": "bob@example.org" }, "groups": ["Paris/Staff", "R;D, East", "a", "b"] },
        { "name": "cy", "groups": ["CN=Literal,DC=org"] },
    ]);
    assert_eq!(users_json(parse(text)), expected);
    assert_eq!(parse(text).unwrap().records.groups.len(), 7);
}

#[test]
fn skipped_row_is_not_validated_and_adds_only_groups_that_an_option_names() {
    let skipping = |name: &str| ImportOptions {
        skip_users: [name.to_owned()].into(),
        skip_groups: ["named".to_owned()].into(),
        ..ImportOptions::default()
    };
    for (row, name) in [
        ("Bob,,named|own,unknown", "bob"),
        ("bob,#REF!,named,active", "bob"),
        ("bob,,named", "bob"),
        (",bob@example.org,named,active,surplus", "bob@example.org"),
    ] {
        let files = [file("f", format!("username,email,groups,status\nada,,,active\n{row}\n"))];
        for is_update in [false, true] {
            let records = read_with_options(&files, &skipping(name), is_update).0.unwrap().records;
            assert_eq!((records.users.len(), records.groups.len()), (2, 1), "{row}");
            assert_error(read_with_options(&files, &skipping("ada"), is_update).0, "f, row 3", "");
        }
    }
}
