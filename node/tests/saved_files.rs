//! Tests secrets, certificates and settings in the forms in which operators, editors and containers save them. Each
//! works like its clean form, or gives an error that names the fix.

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_server::config;
use symbolon_server::crypto::identity::ProtectionKey;
use symbolon_server::crypto::password::new_kdf_params;
use symbolon_server::crypto::secret_text;
use symbolon_server::pki::authority::{CertificateAuthority, Validity, new_key};
use symbolon_server::pki::tls;

use crate::common::{init_node_dir, path_in, symbolon};

const SECRET: &str = "correct horse 5#ö";

/// Encodes a text in UTF-16, as Windows writes it.
fn utf_16(text: &str, swap: bool) -> Vec<u8> {
    let units = "\u{feff}".encode_utf16().chain(text.encode_utf16());
    units.flat_map(|unit| if swap { unit.to_be_bytes() } else { unit.to_le_bytes() }).collect()
}

#[test]
fn a_secret_is_the_same_however_it_was_saved() {
    let saved = [
        SECRET.as_bytes().to_vec(),
        format!("{SECRET}\n").into_bytes(),
        format!("{SECRET}\r\n").into_bytes(),
        format!("{SECRET}\n\n").into_bytes(),
        format!("\u{feff}{SECRET}").into_bytes(),
        format!("\u{feff}{SECRET}\r\n").into_bytes(),
        utf_16(&format!("{SECRET}\r\n"), false),
        utf_16(SECRET, true),
    ];
    for bytes in saved {
        assert_eq!(secret_text::decode(&bytes).expect("text").as_str(), SECRET, "{bytes:?}");
    }
    // Spaces and quotes may be part of a secret.
    for text in [" a ", "\"a\"", "'a'", ""] {
        assert_eq!(secret_text::decode(text.as_bytes()).expect("text").as_str(), text);
    }
}

#[test]
fn an_undecodable_secret_is_refused() {
    let with_appended_line_feed = [utf_16(SECRET, false), b"\n".to_vec()].concat();
    for bytes in [&with_appended_line_feed[..], &utf_16(SECRET, false)[2..], b"\xff\xfe\0\0a\0\0\0", b"caf\xe9"] {
        let error = secret_text::decode(bytes).expect_err("it is not text");
        assert!(error.to_string().ends_with("save the file as UTF-8"), "{bytes:?}");
    }
}

#[test]
fn a_key_may_be_binary_unless_it_is_marked_as_text() {
    let params = new_kdf_params(&symbolon_server::crypto::provider::production());
    let derive = |bytes: &[u8]| {
        ProtectionKey::new(bytes.to_vec().into()).map(|key| *key.derive_secret(&params).expect("valid parameters"))
    };

    let binary = derive(b"\x80\0key").expect("a key");
    assert_eq!(derive(b"\x80\0key\r\n").ok(), Some(binary));
    assert_ne!(derive(b"\x81\0key").expect("a key"), binary, "malformed bytes are not replaced");

    assert_eq!(derive(&utf_16(SECRET, true)).expect("a key"), derive(SECRET.as_bytes()).expect("a key"));
    let error = derive(b"\xff\xfek\0\n").expect_err("half a character");
    assert!(error.to_string().ends_with("save the file as UTF-8"), "{error}");
}

#[test]
fn a_secret_may_have_the_modes_that_containers_give_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("secret");
    fs::write(&file, SECRET).expect("our directory");
    let read = |path: &Path, mode: u32| {
        fs::set_permissions(&file, Permissions::from_mode(mode)).expect("our file");
        secret_text::read(path, 100).map(|secret| secret.to_string()).map_err(|error| error.to_string())
    };
    for mode in [0o600, 0o400, 0o640, 0o440, 0o444] {
        assert_eq!(read(&file, mode), Ok(SECRET.into()), "{mode:o}");
    }
    for mode in [0o644, 0o604, 0o666] {
        let refused = read(&file, mode).expect_err("everybody can read it");
        assert_eq!(
            refused,
            format!("has mode {mode:03o}, so other users can access the secret: run chmod 600 on it")
        );
    }
    // Kubernetes has a link to the present version of all secrets in a folder.
    let mounted = dir.path().join("mounted");
    fs::create_dir_all(mounted.join("..data")).expect("our directory");
    fs::rename(&file, mounted.join("..data/secret")).expect("our directory");
    symlink("..data/secret", mounted.join("secret")).expect("our directory");
    fs::set_permissions(mounted.join("..data/secret"), Permissions::from_mode(0o644)).expect("our file");
    assert!(secret_text::read(&mounted.join("secret"), 100).is_ok());
    assert!(matches!(secret_text::read(&mounted.join("secret"), 10), Err(secret_text::SecretFileError::Long(10))));
}

#[test]
fn secret_from_a_pipe_has_a_size_limit() {
    let read = |length: usize| {
        let (reader, mut writer) = std::io::pipe().expect("a pipe");
        writer.write_all(&vec![b'x'; length]).expect("the pipe has room");
        drop(writer);
        secret_text::read(Path::new(&format!("/dev/fd/{}", reader.as_raw_fd())), 100).map(|secret| secret.len())
    };
    assert!(matches!(read(100), Ok(100)));
    assert!(matches!(read(101), Err(secret_text::SecretFileError::Long(100))));
}

/// A certificate authority, a certificate that it signed, and that certificate's key.
struct CertificateFixture {
    dir: tempfile::TempDir,
    authority: String,
    certificate: String,
    key: String,
}

impl CertificateFixture {
    fn new() -> CertificateFixture {
        let (authority, key) = (CertificateAuthority::generate().expect("an authority"), new_key().expect("a key"));
        let certificate = authority.issue("n1", vec!["localhost".into()], &key, Validity::Long).expect("a name");
        let dir = tempfile::tempdir().expect("a directory");
        CertificateFixture { dir, authority: authority.certificate, certificate, key: key.serialize_pem() }
    }

    fn file(&self, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.dir.path().join(name);
        fs::write(&path, bytes).expect("our directory");
        path
    }

    /// The error of a server that starts with these files; `None` if it serves.
    fn startup_error(&self, certificates: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Option<String> {
        let (certificates, key) = (self.file("server.pem", certificates), self.file("server.key", key));
        tls::load_server_tls(&certificates, &key).err().map(|problem| problem.to_string())
    }
}

fn der(pem: &str) -> Vec<u8> {
    let lines: String = pem.lines().filter(|line| !line.starts_with("-----")).collect();
    STANDARD.decode(lines).expect("PEM is Base64")
}

#[test]
fn certificates_serve_however_they_were_saved() {
    let pair = CertificateFixture::new();
    let (own, authority, key) = (&pair.certificate, &pair.authority, &pair.key);
    let saved = [
        own.clone().into_bytes(),
        format!("{own}{authority}").into_bytes(),
        format!("{authority}{own}").into_bytes(),
        format!("\u{feff}{own}").into_bytes(),
        own.replace('\n', "\r\n").into_bytes(),
        format!("Dear colleague,\n\nhere it is:\n\n{own}\nRegards\n").into_bytes(),
        format!("{key}{own}").into_bytes(),
        utf_16(own, false),
    ];
    for bytes in saved {
        assert_eq!(pair.startup_error(&bytes, key), None, "{}", String::from_utf8_lossy(&bytes));
    }
    for bytes in [format!("\u{feff}{key}").into_bytes(), format!("{own}{key}").into_bytes(), utf_16(key, true)] {
        assert_eq!(pair.startup_error(own, &bytes), None);
    }
}

#[test]
fn unusable_certificate_error_names_the_fix() {
    let (pair, other) = (CertificateFixture::new(), CertificateFixture::new());
    let (own, key) = (pair.certificate.as_bytes(), pair.key.as_bytes());
    let encrypted = pair.key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let pfx = [&[0x30, 0x82, 0x0a, 0x00, 0x02, 0x01, 0x03][..], &[0; 20]].concat();
    let cases: [(&[u8], &[u8], &str); 9] = [
        (own, other.key.as_bytes(), "does not match any certificate in"),
        (own, encrypted.as_bytes(), "is encrypted with a passphrase: decrypt it with `openssl pkey"),
        (own, own, "contains a certificate but no private key"),
        (key, key, "contains a private key but no PEM certificate"),
        (&pfx, key, "is a PFX (PKCS#12) file, but PEM is required: convert it with `openssl pkcs12"),
        (
            &der(&pair.certificate),
            key,
            "is a DER-encoded certificate, but PEM is required: convert it with `openssl x509",
        ),
        (own, &der(&pair.key), "is DER-encoded, but PEM is required: convert it with `openssl pkey"),
        (b"", key, "contains no PEM certificate"),
        (own, b"", "contains no PEM private key"),
    ];
    for (certificates, private, expected) in cases {
        let refusal = pair.startup_error(certificates, private).expect(expected);
        assert!(refusal.contains(expected), "{refusal}");
        assert!(!refusal.contains(&pair.key[40..60]), "it shows the key: {refusal}");
    }
}

#[test]
fn a_configuration_is_the_same_in_other_encodings() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("symbolon.toml");
    let text = "[node]\nname = \"Zürich\"\n";
    for bytes in [text.as_bytes().to_vec(), format!("\u{feff}{text}").into_bytes(), utf_16(text, false)] {
        fs::write(&file, bytes).expect("our directory");
        assert_eq!(config::read(&file, []).expect("it is right").node_name, "Zürich");
    }
    fs::write(&file, b"[node]\nname = \"Z\xfcrich\"\n").expect("our directory");
    let problems = config::read(&file, []).expect_err("it is Latin-1");
    assert!(problems[0].to_string().contains("save the file as UTF-8"), "{problems:?}");
}

#[test]
fn environment_lists_and_common_mistakes_are_understood() {
    let read = |name: &str, value: &str| {
        config::parse(Path::new("symbolon.toml"), "", [(name.to_owned(), value.to_owned())]).expect("it is right")
    };
    for value in ["a,b", "a, b", "[\"a\", \"b\"]"] {
        let allowed = read("SYMBOLON_GOSSIP__ALLOWED_NODES", value).allowed_nodes;
        assert_eq!(allowed.into_iter().collect::<Vec<_>>(), ["a", "b"], "{value}");
    }
    let notices = read("SYMBOLON_HTTP_LISTEN", "127.0.0.1:1").notices;
    assert_eq!(
        notices,
        ["the environment variable SYMBOLON_HTTP_LISTEN is ignored; did you mean SYMBOLON_HTTP__LISTEN?"]
    );
    // Kubernetes names the ports of a service called symbolon in this way.
    assert_eq!(read("SYMBOLON_SERVICE_HOST", "10.0.0.1").notices, [""; 0]);
}

/// The check reports all problems that keep a node from starting at once, each under its own name.
#[test]
fn the_check_reads_what_a_node_reads() {
    let directory_of_people =
        "[directory]\nurls = [\"ldaps://127.0.0.1:1\"]\nbind_dn = \"uid=s,dc=x\"\npeople = \"dc=x\"\n";
    let cases = [
        (format!("{directory_of_people}password_file = \"none\"\n"), "directory.password_file"),
        (format!("{directory_of_people}password_file = \"empty\"\n"), "directory.password_file"),
        (format!("{directory_of_people}password_file = \"open\"\n"), "directory.password_file"),
        (format!("{directory_of_people}password_file = \"good\"\nca = \"none.pem\"\n"), "directory.ca"),
        ("[outgoing]\nca = \"none.pem\"\n".to_owned(), "outgoing.ca"),
        ("[mtls]\nlisten = \"127.0.0.1:0\"\nca = \"none.pem\"\n".to_owned(), "mtls.ca"),
        ("[pages]\nlogo = \"none.svg\"\n".to_owned(), "pages.logo"),
    ];
    let dir = init_node_dir();
    let node = dir.path().join("node");
    for (name, text, mode) in [("empty", "", 0o600), ("open", "x", 0o644), ("good", "x", 0o600)] {
        fs::write(node.join(name), text).expect("our directory");
        fs::set_permissions(node.join(name), Permissions::from_mode(mode)).expect("our file");
    }
    let before = fs::read_to_string(node.join("symbolon.toml")).expect("init made it");
    let check = || {
        let checked = symbolon(&["config", "check", "--config", &path_in(&node, "symbolon.toml")]);
        (checked.status.code(), String::from_utf8_lossy(&checked.stderr).into_owned())
    };
    for (text, key) in cases {
        fs::write(node.join("symbolon.toml"), format!("{before}\n{text}")).expect("our directory");
        let (code, said) = check();
        assert!(code == Some(2) && said.contains(&format!("{key}: ")), "{key}: {said}");
    }
    fs::write(node.join("symbolon.toml"), before).expect("our directory");
    assert_eq!(check(), (Some(0), String::new()));
    fs::write(node.join("identity.cluster"), "symbolon-cluster-v1\nnonsense\n").expect("our directory");
    let (code, said) = check();
    assert!(code == Some(2) && said.contains("identity.cluster"), "{said}");
}
