//! Fuzz targets for the CSV, LDIF and htpasswd files that administrators import.

use symbolon_import::{InputFile, MAX_ERRORS, ParseResult};

/// A reader returns either errors with a location, or users whose groups are all listed.
fn check(read: fn(&[InputFile]) -> ParseResult, data: &[u8]) -> bool {
    // A form feed separates files.
    let file = |bytes: &[u8]| InputFile { name: "file".to_owned(), bytes: bytes.to_vec().into() };
    match read(&data.split(|byte| *byte == 0x0c).map(file).collect::<Vec<_>>()) {
        Ok(source) => {
            let is_listed = |name: &String| source.records.groups.iter().any(|group| group.name == *name);
            for user in &source.records.users {
                assert!(user.location.starts_with("file, ") && user.groups.iter().all(is_listed));
                assert!(user.password.is_none() || user.password_hash.is_none());
            }
            true
        }
        Err(errors) => {
            assert!((1..=MAX_ERRORS).contains(&errors.len()));
            assert!(errors.iter().all(|error| error.location.starts_with("file") && !error.message.is_empty()));
            false
        }
    }
}

pub fn fuzz_csv(data: &[u8]) -> bool {
    check(symbolon_import::csv::read, data)
}

pub fn csv_seeds() -> Vec<Vec<u8>> {
    vec![
        "username,email,groups,status,password,claims.sites[]\nada,ada@example.org,\"a,\nb\",Active,\"p\"\"w\",x|y\n"
            .into(),
        "\u{feff}sep=;\r\nTitle\r\n\r\nPrénom;Nom;Courriel [Required];Gesperrt\r\n Zoë ;M;zoe@example.org;ja\r\n"
            .into(),
    ]
}

pub fn fuzz_ldif(data: &[u8]) -> bool {
    check(|files| symbolon_import::ldif::read_at(files, 1_800_000_000), data)
}

pub fn ldif_seeds() -> Vec<Vec<u8>> {
    let text = "version: 1\n\ndn: uid=ada+cn=L\\2C A,dc=example\nobjectClass: person\ncn;lang-de:: Wm/D\n qw==\n\
                userPassword: {SSHA}abc\nshadowExpire: 30000\npwdEndTime: 20300101000000.0+0100\ngidNumber: 1\n\
                objectGUID:: AAECAwQFBgcICQoLDA0ODw==\nmemberOf: cn=a,dc=example\n\n\
                dn: cn=b,dc=example\nobjectClass: groupOfNames\nmember: cn=\"a\",dc=example\nmemberUid: ada\n\n\
                search: 2\nresult: 0 Success\n";
    vec![text.into()]
}

pub fn fuzz_htpasswd(data: &[u8]) -> bool {
    check(symbolon_import::htpasswd::read, data)
}

pub fn htpasswd_seeds() -> Vec<Vec<u8>> {
    vec!["# Staff\nada:$2y$05$abc\nBob R:{SHA}abc=:comment\ncy:!x\n\x0cstaff: ada \"Bob R\"\n".into()]
}
