//! Fuzz targets for the configuration file and the users file. These files are trusted, but each error must name its
//! line.

use std::path::Path;

use symbolon_server::config::options::{self, ConfigOption, OptionKind};
use symbolon_server::config::{self, ProblemLocation};

/// Each error names an existing line, and accepted settings are complete.
pub fn fuzz_configuration(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    match config::parse(Path::new("symbolon.toml"), text, []) {
        Ok(settings) => {
            let told = settings.replica_config(Vec::new(), None);
            assert!(!told.issuer.is_empty() && !told.address.is_empty());
            let (same, changed) = settings.after_reload(&settings);
            assert_eq!((changed.len(), same.replica_config(Vec::new(), None)), (0, told), "nothing changed");
            true
        }
        Err(problems) => {
            assert!(!problems.is_empty());
            for problem in problems {
                assert!(!problem.message.is_empty());
                if let ProblemLocation::File { line: Some(line), .. } = problem.place {
                    assert!(line <= text.matches('\n').count() + 1, "line {line} of {text:?}");
                }
            }
            false
        }
    }
}

/// All options with their defaults, and a small file with an upstream provider.
pub fn configuration_seeds() -> Vec<Vec<u8>> {
    let line = |option: &ConfigOption| {
        let (section, key) = option.key.split_once('.').expect("a section and a key");
        let value = option.default.unwrap_or_default();
        match option.kind {
            OptionKind::Flag | OptionKind::Number { .. } => format!("[{section}]\n{key} = {value}\n"),
            OptionKind::List => {
                let items = value.split(',').map(str::trim).filter(|item| !item.is_empty());
                format!("[{section}]\n{key} = {:?}\n", items.collect::<Vec<_>>())
            }
            OptionKind::Text | OptionKind::Path | OptionKind::Choice(_) => {
                format!("[{section}]\n{key} = \"{value}\"\n")
            }
        }
    };
    let upstream = "[[upstream]]\nname = \"work\"\nissuer = \"https://accounts.example.com\"\nclient_id = \"x\"\n\
                    client_secret = \"y\"\ngroups = [\"a = b\"]\n";
    options::all().map(line).chain([upstream.to_owned()]).map(String::into_bytes).collect()
}

/// Accepted users have unique names that can be looked up.
pub fn fuzz_users_file(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    let Ok(users) = config::parse_users(Path::new("users.toml"), text) else { return false };
    let mut names: Vec<&str> = users.iter().map(|user| user.name.as_str()).collect();
    names.sort_unstable();
    assert!(names.windows(2).all(|pair| pair[0] != pair[1]) && names.iter().all(|name| !name.is_empty()));
    true
}

pub fn users_file_seeds() -> Vec<Vec<u8>> {
    let hash = "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0c2FsdA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    vec![format!("[[user]]\nname = \"admin\"\npassword_hash = \"{hash}\"\ngroups = [\"admins\"]\n").into_bytes()]
}
