//! `symbolon apply` and `symbolon export`, as a pipeline runs them with an API token.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use symbolon_core::login::operator::{PREFLIGHT_HEADER, SCHEME};
use symbolon_server::net::client::{Client, ServerTrust};

use crate::common::path_in;
use crate::common::solo::SingleNode;

const SECRET: &str = "kettle-orbit-mango-walnut-fjord-77";
const USERS: &str = r#"name = "main"

[groups.editors]
claims = { quota = 5 }

[users.ada]
name = "Ada \"=1+1\" \\ Ünal"
birthdate = 1815-12-10
address = { formatted = "1 Main Street\nLondon" }
groups = ["editors"]
password = { env = "APP_SECRET" }

[settings.mail]
server = "smtps://mail.example.org"
from = "login@example.org"
user = "login"
password = { env = "APP_SECRET" }
"#;
const WIKI: &str = r#"[apps.wiki]
redirect_uris = ["https://wiki.example.org/callback"]
scope = ["openid", "email"]
client_secret = { env = "APP_SECRET" }
for = ["editors"]
"#;
const OTHER_APPS: &str = r#"[apps.nas]
ldap = true
for = "everyone"
denied = ["ada"]

[apps.files]
protect = true
origins = ["https://files.example.org"]
for = ["editors"]
second_factor = "required"
"#;

struct Pipeline {
    node: SingleNode,
    url: String,
    dir: tempfile::TempDir,
}

impl Pipeline {
    fn start() -> Pipeline {
        let solo = SingleNode::start("");
        let settings =
            symbolon_server::config::read(solo.config().as_ref(), Vec::new()).expect("a valid configuration");
        let url = format!("https://{}", settings.listen);
        Pipeline { node: solo, url, dir: tempfile::tempdir().expect("a directory") }
    }

    fn create_token(&self, options: &[&str]) -> String {
        let created = self.node.run(&[&["token", "create", "--owner", "alice"], options].concat(), "");
        assert!(created.status.success(), "{created:?}");
        String::from_utf8(created.stdout).expect("text")
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.dir.path().join(path);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("it is writable");
        std::fs::write(path, text).expect("it is writable");
    }

    /// Runs a command that must exit with this code and print no secret. Returns both of its outputs.
    #[track_caller]
    fn run(&self, token: &str, arguments: &str, code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.env_clear().env("SYMBOLON_CA", path_in(self.node.dir.path(), "node/tls/ca.pem"));
        command.env("SYMBOLON_TOKEN", token).env("APP_SECRET", SECRET);
        command.current_dir(self.dir.path()).stdin(Stdio::null()).args(["--url", &self.url]);
        let output = command.args(arguments.split(' ')).output().expect("the binary runs");
        let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{arguments}: {printed}");
        assert!(!printed.contains(SECRET) && !printed.contains(token.trim()), "{arguments}: {printed}");
        printed.into_owned()
    }

    fn check_invalid_files(&self, token: &str) {
        self.write("outside", SECRET);
        for (text, line, hint) in [
            ("[users.eve]\nemial = 'x'", 2, "email"),
            ("[users.eve]\nname\u{a0}= 'Eve'", 2, "U+00A0"),
            ("[users.eve.smith]", 1, "\"eve.smith\""),
            ("[apps.shop]\nclient_id = 'shop'", 2, "CLIENT_ID"),
            ("[user.eve]", 1, "users"),
            ("[users.eve]\n\ngroups = ['staf']\n[groups.staff]", 3, "staff"),
            ("[apps.shop]\nclient_name = 'Shop'", 1, "everyone"),
            ("[apps.shop]\nfor = ['everyone']", 2, "for = \"everyone\""),
            ("[users.eve]\nenabled = false", 2, "disabled = true"),
            ("[settings.policies]\ntwo_factor_groups = ['twise']", 2, "twice"),
            ("[users.eve]\n[users.eve]", 2, ""),
            ("[groups.twice]", 1, "a.toml:2"),
            (&format!("[users.eve]\npassword = '{SECRET}'"), 2, "env"),
            (&format!("[users.eve]\npassword = {SECRET}"), 2, ""),
            ("[users.eve]\npassword = { env = 'SYMBOLON_TOKEN' }", 2, ""),
            ("[users.eve]\npassword = { env = 'APP_SECRET' }", 2, "--allow-env"),
            ("[users.eve]\npassword = { file = '../outside' }", 2, "--allow-file"),
        ] {
            self.write("bad/a.toml", "name = 'bad'\n[groups.twice]");
            self.write("bad/b.toml", text);
            let printed = self.run(token, "apply bad --yes --allow-env SYM* --allow-file bad", 2);
            assert!(printed.contains(&format!("b.toml:{line}:")) && printed.contains(hint), "{text}: {printed}");
        }
        self.write("empty/README.md", "");
        self.run(token, "apply empty --name main --yes", 2);
        self.write("bad/b.toml", "");
        self.run(token, "apply bad --plan", 4);
        std::os::unix::fs::symlink("moved", self.dir.path().join("bad/team")).expect("it is writable");
        assert!(self.run(token, "apply bad --plan", 2).contains("bad/team"));
    }

    /// The node reads a large body only from a caller who has already authenticated.
    fn check_large_requests(&self) {
        let text = (0..1000).map(|number| format!("[groups.g{number}]\ndescription = '{SECRET}{SECRET}'\n"));
        self.write("large/groups.toml", &text.collect::<String>());
        let dir = path_in(self.dir.path(), "large");
        assert_eq!(self.node.run(&["apply", &dir, "--name", "large", "--plan"], "").status.code(), Some(4));
        let client = Client::with_trust(ServerTrust::Anybody, None).expect("it needs no file");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let (forged, body) = (format!("{SCHEME} AAAA"), json!("x".repeat(64 << 10)));
        let headers = [("authorization", forged.as_str()), (PREFLIGHT_HEADER, forged.as_str())];
        for (headers, status) in [(&headers[..1], 413), (&headers[..], 401)] {
            let body = (status == 413).then_some(&body);
            let response = client.send(&self.url, ("POST", "/api/admin/configuration/plan"), headers, body);
            assert_eq!(runtime.block_on(response).expect("a response").status, status);
        }
    }
}

fn read_exported_files(dir: &Path) -> String {
    let read = |name| std::fs::read_to_string(dir.join(format!("{name}.toml"))).expect("an exported file");
    ["configuration", "scopes", "groups", "settings", "users", "apps"].map(read).concat()
}

#[test]
fn pipeline_plans_applies_exports_and_reverts() {
    let pipeline = Pipeline::start();
    let writer = pipeline.create_token(&["deploy", "--role", "admin", "--grant", "settings,administrators"]);
    let limited = pipeline.create_token(&["limited", "--role", "admin"]);
    let reader = pipeline.create_token(&["review", "--role", "read-only"]);
    pipeline.check_invalid_files(&writer);
    pipeline.check_large_requests();

    pipeline.write("git/users.toml", &format!("\u{feff}{}", USERS.replace('\n', "\r\n")));
    pipeline.write("git/apps/wiki.toml", WIKI);
    pipeline.write("git/apps/other.toml", OTHER_APPS);
    let apply =
        |token: &str, flags: &str, code| pipeline.run(token, &format!("apply git --allow-env APP_* {flags}"), code);
    pipeline.run(&reader, "apply git --plan --no-secrets", 4);
    apply(&reader, "--yes", 1);
    apply(&limited, "--yes", 2);
    apply(&writer, "--name main", 2);
    let result: Value = serde_json::from_str(&apply(&writer, "--yes --json", 0)).expect("JSON");
    assert_eq!((&result["applied"], result["steps"].as_array().map(Vec::len)), (&json!(true), Some(6)));
    let audit = || pipeline.node.run_json(&["audit"], "").to_string().matches("apply_configuration").count();
    let entries = audit();
    apply(&writer, "--yes", 0);
    apply(&reader, "--plan", 0);
    for (token, is_noted) in [(&limited, true), (&writer, false)] {
        assert_eq!(apply(token, "--plan --json", 0).contains("secrets_not_compared"), is_noted);
    }
    assert!(entries > 0 && audit() == entries, "a second run writes nothing");

    pipeline.run(&reader, "export first --name copy", 0);
    pipeline.run(&reader, "export first", 2);
    pipeline.run(&reader, "apply first --plan", 0);
    let first = read_exported_files(&pipeline.dir.path().join("first"));
    assert!(!first.contains(SECRET) && first.contains(r#"name = "Ada \"=1+1\" \\ Ünal""#), "{first}");

    for flags in ["--yes", "--yes --delete"] {
        pipeline.write("git/apps/wiki.toml", "");
        apply(&writer, flags, 0);
        pipeline.write("git/apps/wiki.toml", WIKI);
        apply(&writer, "--plan", 4);
        apply(&writer, "--yes", 0);
    }
    pipeline.write("git/apps/other.toml", "");
    apply(&writer, "--yes", 1);
    pipeline.run(&reader, "export second --name copy", 0);
    assert_eq!(read_exported_files(&pipeline.dir.path().join("second")), first);
    apply(&writer, "--yes --allow-mass-removal", 0);
    assert_eq!(pipeline.node.run(&["why", "alice", "nas"], "").status.code(), Some(4));
}

#[test]
fn apply_fails_while_the_cluster_grants_more_than_the_files() {
    let pipeline = Pipeline::start();
    let token = pipeline.create_token(&["deploy", "--role", "admin"]);
    let files = "name = \"main\"\n[groups.editors]\n[users.ada]\ngroups = []\n";
    pipeline.write("git/users.toml", files);
    pipeline.run(&token, "apply git --yes", 0);

    pipeline.node.run_json(&["group", "add-member", "editors", "ada"], "");
    pipeline.run(&token, "apply git --plan", 4);
    pipeline.run(&token, "apply git --yes", 4);
    pipeline.run(&token, "apply git --yes --overwrite", 0);
    assert_eq!(pipeline.node.run_json(&["user", "show", "ada"], "")["groups"], json!([]));

    pipeline.write(
        "git/users.toml",
        &format!("{files}[apps.grafana]\nfor = \"everyone\"\nrecipe = {{ recipe = \"grafana\" }}\n"),
    );
    assert!(pipeline.run(&token, "apply git --yes", 2).contains("symbolon app add"));
}

#[test]
fn release_needs_the_grants_of_its_objects_and_reset_policies_keep_their_owner() {
    let pipeline = Pipeline::start();
    let limited = pipeline.create_token(&["limited", "--role", "admin"]);
    let writer = pipeline.create_token(&["writer", "--role", "admin", "--grant", "settings"]);
    let groups: String = (0..150).map(|number| format!("[groups.g{number}]\n")).collect();
    pipeline.write("git/groups.toml", &format!("name = 'main'\n{groups}"));
    pipeline.write(
        "git/rest.toml",
        "[users.ada]\nemail = 'a@example.org'\n[settings.policies]\nmin_password_length = 13",
    );
    pipeline.run(&writer, "apply git --yes", 0);
    pipeline.run(&writer, "user set ada email=b@example.org", 0);
    assert!(pipeline.run(&writer, "apply git --yes", 4).contains("warning: user ada: email"));
    for (arguments, code) in
        [("", 2), (" user", 2), (" user ada --all", 2), (" settings policies", 1), (" user ada", 0), (" user ada", 1)]
    {
        pipeline.run(&limited, &format!("release main{arguments}"), code);
    }
    pipeline.run(&writer, "settings remove policies --yes", 0);
    pipeline.run(&writer, "settings set policies min_password_length=14", 0);
    assert!(pipeline.run(&writer, "apply git --yes --adopt", 0).contains("min_password_length was restricted"));
    pipeline.run(&writer, "release main settings policies", 0);
    let result: Value = serde_json::from_str(&pipeline.run(&limited, "release main --all --json", 0)).expect("JSON");
    assert_eq!(result["released"].as_array().map(Vec::len), Some(151));
    pipeline.run(&writer, "apply git --yes", 2);
    pipeline.run(&writer, "apply git --yes --adopt", 0);
    pipeline.run(&writer, "release main settings policies", 0);
}
