//! A real LDAP server on loopback: slapd of OpenLDAP, in a directory of its own and at free ports. It ends with the test.
//!
//! Where slapd is missing the test is skipped.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::skip::skip;
use super::{ChildGuard, TEST_TIMEOUT, free_address, path_in};

const SLAPD: &str = "/usr/sbin/slapd";
const SLAPADD: &str = "/usr/sbin/slapadd";
/// The DN and the password with which nodes bind.
pub const BIND_CREDENTIALS: (&str, &str) = ("cn=node,dc=example,dc=org", "reads names");

/// A running slapd process.
pub struct Slapd {
    dir: TempDir,
    process: Option<ChildGuard>,
    /// For connections with implicit TLS (`ldaps`).
    pub ldaps: String,
    /// For connections that use StartTLS.
    pub ldap: String,
}

/// Returns whether tests with a directory can run here, and prints a notice otherwise.
pub fn is_available() -> bool {
    let is_here = Path::new(SLAPD).exists();
    if !is_here {
        skip("requires slapd; run `make deps`");
    }
    is_here
}

impl Slapd {
    /// Starts slapd with these entries (LDIF) below dc=example,dc=org. `tls` holds the certificate that `symbolon init`
    /// made.
    pub fn start(tls: &Path, schema: &str, entries: &str) -> Slapd {
        let dir = tempfile::tempdir().expect("a directory");
        let home = dir.path();
        std::fs::write(home.join("more.schema"), schema).expect("our directory");
        std::fs::write(home.join("slapd.conf"), slapd_config(home, tls)).expect("our directory");
        let [ldaps, ldap] = ["ldaps", "ldap"].map(|scheme| format!("{scheme}://{}", free_address()));
        let mut slapd = Slapd { dir, process: None, ldaps, ldap };
        slapd.configure("");
        slapd.replace_entries(entries);
        slapd
    }

    /// Restarts the server with its existing entries.
    #[allow(clippy::disallowed_methods, reason = "a real process is waited for in real time")]
    pub fn restart(&mut self) {
        let log = std::fs::File::create(self.dir.path().join("log")).expect("our directory");
        let mut command = Command::new(SLAPD);
        // With -d slapd stays in the foreground, so it ends when it is killed.
        command.args(["-d", "0", "-f", &path_in(self.dir.path(), "slapd.conf")]);
        command.args(["-h", &format!("{} {}", self.ldaps, self.ldap)]).stdout(Stdio::null()).stderr(log);
        self.process = Some(ChildGuard(command.spawn().expect("it is here")));
        let since = Instant::now();
        let is_there = |url: &str| TcpStream::connect(url.split_once("://").expect("a URL").1).is_ok();
        while !is_there(&self.ldaps) || !is_there(&self.ldap) {
            let log = std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            assert!(since.elapsed() < TEST_TIMEOUT, "slapd does not listen: {log}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Sets further directives for the database, such as limits and access rules, from the next start on.
    pub fn configure(&self, directives: &str) {
        std::fs::write(self.dir.path().join("more.conf"), format!("{directives}\n")).expect("our directory");
    }

    /// Removes the server's certificate and its requirement of TLS, from the next start on.
    pub fn remove_tls(&mut self) {
        let file = self.dir.path().join("slapd.conf");
        let text = std::fs::read_to_string(&file).expect("our file");
        let kept = text.lines().filter(|line| !line.starts_with("TLS") && !line.starts_with("security"));
        std::fs::write(file, kept.map(|line| format!("{line}\n")).collect::<String>()).expect("our file");
        self.ldaps = self.ldaps.replace("ldaps:", "ldap:");
    }

    /// Ends the server. Its entries stay.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// A file with the password of [`BIND_CREDENTIALS`].
    pub fn password_file(&self) -> PathBuf {
        use std::os::unix::fs::PermissionsExt;
        let path = self.dir.path().join("reader");
        std::fs::write(&path, format!("{}\n", BIND_CREDENTIALS.1)).expect("our directory");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("our file");
        path
    }

    /// Replaces all entries with these, and starts the server.
    pub fn replace_entries(&mut self, entries: &str) {
        self.stop();
        let home = self.dir.path();
        std::fs::remove_dir_all(home.join("data")).ok();
        std::fs::create_dir(home.join("data")).expect("our directory");
        let top = "dn: dc=example,dc=org\nobjectClass: domain\ndc: example\n\n";
        std::fs::write(home.join("entries.ldif"), format!("{top}{entries}")).expect("our directory");
        let mut add = Command::new(SLAPADD);
        let added =
            add.args(["-q", "-f", &path_in(home, "slapd.conf"), "-l", &path_in(home, "entries.ldif")]).output();
        let added = added.expect("it comes with slapd");
        assert!(added.status.success(), "{}", String::from_utf8_lossy(&added.stderr));
        self.restart();
    }
}

fn slapd_config(home: &Path, tls: &Path) -> String {
    let (name, password) = BIND_CREDENTIALS;
    let [home, tls] = [home, tls].map(|path| path.display());
    format!(
        "include /etc/ldap/schema/core.schema\n\
         include /etc/ldap/schema/cosine.schema\n\
         include /etc/ldap/schema/inetorgperson.schema\n\
         include /etc/ldap/schema/nis.schema\n\
         include {home}/more.schema\n\
         modulepath /usr/lib/ldap\n\
         moduleload back_mdb\n\
         moduleload ppolicy\n\
         TLSCertificateFile {tls}/server.pem\n\
         TLSCertificateKeyFile {tls}/server.key\n\
         security tls=128\n\
         database mdb\n\
         suffix dc=example,dc=org\n\
         rootdn \"{name}\"\n\
         rootpw \"{password}\"\n\
         directory {home}/data\n\
         include {home}/more.conf\n\
         overlay ppolicy\n\
         ppolicy_default cn=policy,dc=example,dc=org\n"
    )
}
