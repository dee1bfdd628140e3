//! Tests joining a cluster with an invitation and leaving it, using real processes and only the command line.

mod ca_key;
mod keep;
mod rotate_key;

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_core::crdt::NodeId;
use symbolon_core::login::operator::{self, Request};
use symbolon_core::state::{Statement, StatementKind};
use symbolon_server::config;
use symbolon_server::crypto::{identity, provider as crypto};
use symbolon_server::net::client::{Client, ServerTrust};
use tempfile::TempDir;
use zeroize::Zeroizing;

use crate::common::offset_clock::real_time;
use crate::common::process::{run_with_input, serve_command, symbolon_ok};
use crate::common::{ChildGuard, TEST_TIMEOUT, free_address, path_in, symbolon, write_secret};

/// A directory with nodes, each served by a process.
struct Cluster {
    dir: TempDir,
    running: Vec<ChildGuard>,
    issuer: String,
    key: String,
}

impl Cluster {
    /// One node, which began the cluster.
    fn with_first_node() -> Cluster {
        let (dir, address) = (tempfile::tempdir().expect("a directory"), free_address());
        let issuer = format!("https://{address}");
        let mut cluster = Cluster { dir, running: Vec::new(), issuer, key: String::new() };
        let said = cluster.init("n1", address);
        let key = said.split("The cluster key is ").nth(1).expect("it is shown once");
        cluster.key = key.split(' ').next().expect("a word").to_owned();
        cluster.serve("n1", None);
        cluster
    }

    fn init(&self, name: &str, address: SocketAddr) -> String {
        let (node_dir, listen) = (path_in(self.dir.path(), name), address.to_string());
        symbolon_ok(&["init", &node_dir, "--listen", &listen, "--issuer", &self.issuer])
    }

    fn config(&self, name: &str) -> String {
        path_in(self.dir.path(), &format!("{name}/symbolon.toml"))
    }

    fn log(&self, name: &str) -> PathBuf {
        self.dir.path().join(format!("{name}.log"))
    }

    /// Serves a node until it is ready.
    fn serve(&mut self, name: &str, invitation: Option<&str>) {
        self.start(name, invitation);
        self.wait_until(&format!("{name} is ready"), |cluster| {
            let status = cluster.run_json(name, &["status"]);
            let nodes = status.as_array().map_or(&[][..], Vec::as_slice);
            nodes.iter().any(|node| node["name"] == *name && node["state"] == "ready")
        });
    }

    fn start(&mut self, name: &str, invitation: Option<&str>) {
        let log = std::fs::File::create(self.log(name)).expect("our directory");
        let mut command = serve_command(&self.config(name));
        command.stderr(log);
        if let Some(invitation) = invitation {
            command.args(["--join", invitation]);
        }
        self.running.push(ChildGuard::spawn(&mut command));
    }

    /// Starts a node that must exit with an error, and returns its log.
    fn start_failing(&mut self, name: &str, invitation: Option<&str>) -> String {
        self.start(name, invitation);
        assert!(!self.running.last_mut().expect("it was started").0.wait().expect("it ends").success());
        std::fs::read_to_string(self.log(name)).expect("its log")
    }

    /// Creates a node, and lets it join with an invitation from `inviter`.
    fn add_member(&mut self, name: &str, inviter: &str) {
        self.init(name, free_address());
        let invitation = self.invite(inviter);
        self.serve(name, Some(&invitation));
    }

    /// What a command prints as JSON; `null` if it fails.
    fn run_json(&self, name: &str, command: &[&str]) -> Value {
        let config = self.config(name);
        let done = symbolon(&[&["--json", "--config", &config], command].concat());
        serde_json::from_slice(&done.stdout).unwrap_or_default()
    }

    /// Runs a command that asks for the cluster key.
    fn run_with_key(&self, name: &str, command: &[&str]) -> std::process::Output {
        run_with_input(&[&["--config", &self.config(name)], command].concat(), &format!("{}\n", self.key))
    }

    /// Submits statements to a node as its operator, who can read its identity file.
    fn submit_statements(&self, name: &str, said: &[Statement]) {
        let settings = config::read(Path::new(&self.config(name)), []).expect("init wrote it");
        let crypto = crypto::production();
        let keys = identity::load(&settings.identity_file, None, &crypto).expect("init made it");
        let said = said.iter().map(|said| URL_SAFE_NO_PAD.encode(said.to_bytes())).collect::<Vec<_>>();
        let (target, body) = ("/api/admin/members/statements", json!({ "statements": said }));
        let bytes = body.to_string();
        let request = Request { node: keys.node().0, method: "POST", target, body: bytes.as_bytes() };
        let right = operator::sign(&request, keys.signer(), real_time(), *crypto.bytes::<16>());
        let client = Client::with_trust(ServerTrust::Anybody, None).expect("it needs no file");
        let origin = format!("https://{}", settings.listen);
        let headers = [("authorization", right.as_str())];
        let answer = client.send(&origin, ("POST", target), &headers, Some(&body));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let answer = runtime.block_on(answer).expect("it answers");
        assert!((200..300).contains(&answer.status), "{}: {}", answer.status, answer.body);
    }

    /// Gives a node a port for links, and this secret.
    fn enable_link(&self, name: &str, secret: &[u8]) {
        let file = self.dir.path().join(name).join("link.secret");
        write_secret(file, secret);
        let text = std::fs::read_to_string(self.config(name)).expect("init made it");
        let listen = free_address();
        let link = format!("\n[link]\nlisten = \"{listen}\"\nmode = \"required\"\nsecret_file = \"link.secret\"\n");
        std::fs::write(self.config(name), text + &link).expect("our directory");
    }

    fn invite(&self, name: &str) -> String {
        let invited = self.run_json(name, &["node", "invite"]);
        invited["invitation"].as_str().expect("an invitation").to_owned()
    }

    fn members(&self, name: &str) -> Vec<String> {
        let members = self.run_json(name, &["node", "list"]);
        let names = members.as_array().into_iter().flatten().filter_map(|member| member["name"].as_str());
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort();
        names
    }

    #[allow(clippy::disallowed_methods, reason = "real processes take real time")]
    fn wait_until(&self, what: &str, condition: impl Fn(&Cluster) -> bool) {
        let begun = Instant::now();
        while !condition(self) {
            if begun.elapsed() > TEST_TIMEOUT {
                let logs = std::fs::read_dir(self.dir.path()).expect("ours").flatten().map(|entry| entry.path());
                let logs = logs.filter(|path| path.extension().is_some_and(|extension| extension == "log"));
                for log in logs {
                    eprintln!("{}:\n{}", log.display(), std::fs::read_to_string(&log).unwrap_or_default());
                }
                panic!("not in time: {what}");
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

#[test]
fn nodes_join_by_invitation_and_leave_by_command() {
    let mut cluster = Cluster::with_first_node();
    let invitation = cluster.invite("n1");
    for name in ["n2", "n3"] {
        cluster.init(name, free_address());
    }
    cluster.serve("n2", Some(&invitation));
    cluster.wait_until("n1 knows n2", |cluster| cluster.members("n1") == ["n1", "n2"]);

    // An invitation is single-use.
    let said = cluster.start_failing("n3", Some(&invitation));
    assert!(said.contains("already used the invitation") && said.contains("symbolon node invite"), "{said}");

    // Any member can invite, and all members learn of it.
    let invitation = cluster.invite("n2");
    cluster.serve("n3", Some(&invitation));
    for name in ["n1", "n2", "n3"] {
        cluster.wait_until("all know all", |cluster| cluster.members(name) == ["n1", "n2", "n3"]);
    }
    let added =
        cluster.run_json("n3", &["scope", "set", "read", "description=x", "--wait", "all", "--timeout", "20"]);
    assert_eq!(added["concern_met"], true, "{added}");

    // n3's membership depends on n2, so n1 vouches for n3 before n2 leaves.
    assert_eq!(cluster.run_json("n2", &["node", "leave"])["state"], "left");
    for name in ["n1", "n3"] {
        cluster.wait_until("n2 is gone", |cluster| cluster.members(name) == ["n1", "n3"]);
    }

    // After a restart, the former member can neither catch up nor confirm its keys, but reports only the cause.
    cluster.running.remove(1);
    cluster.start("n2", None);
    cluster.wait_until("n2 reports only not_a_member", |cluster| {
        let readiness = cluster.run_json("n2", &["status", "--check"]);
        readiness["reasons"].as_array().is_some_and(|all| all.len() == 1 && all[0]["name"] == "not_a_member")
    });

    let config = cluster.config("n2");
    for (wait, code) in [(&[][..], 0), (&["--wait", "all", "--timeout", "1"][..], 3)] {
        let local =
            symbolon(&[&["--config", config.as_str(), "scope", "set", "local", "description=x"], wait].concat());
        assert_eq!(local.status.code(), Some(code), "{local:?}");
        assert!(String::from_utf8_lossy(&local.stderr).contains("repeat the command on a member"), "{local:?}");
    }

    let again = symbolon(&["--config", &cluster.config("n2"), "node", "leave"]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("already left"), "{again:?}");

    // Every membership now depends on n1.
    let stays = symbolon(&["--config", &cluster.config("n1"), "node", "leave"]);
    assert!(String::from_utf8_lossy(&stays.stderr).contains("symbolon node renew"), "{stays:?}");
    // A thief may have made n2 leave, so n2 can still be expelled permanently afterwards.
    let expelled = cluster.run_with_key("n3", &["node", "expel", "n2", "--keep", "n3"]);
    assert!(String::from_utf8_lossy(&expelled.stdout).contains("expelled n2"), "{expelled:?}");
    assert!(
        !cluster.run_with_key("n3", &["node", "expel", "n2", "--keep", "n3"]).status.success(),
        "nobody is called so any more"
    );
    let renewed = cluster.run_with_key("n1", &["node", "renew"]);
    assert!(renewed.status.success(), "{renewed:?}");
    // n1 was compromised: after the expulsion, nothing that the attacker holds gives access.
    let expelled = cluster.run_with_key("n3", &["node", "expel", "n1", "--compromised"]);
    assert!(expelled.status.success(), "{expelled:?}");
    let said = String::from_utf8_lossy(&expelled.stdout).into_owned();
    assert!(said.contains("administrator admin has the password "), "{said}");
    cluster.wait_until("n1 is out", |cluster| cluster.members("n3") == ["n3"]);
}

#[test]
fn renewal_on_a_node_that_missed_an_expulsion_does_not_undo_it() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n2", "n3"] {
        cluster.add_member(name, "n1");
    }
    cluster.wait_until("n2 knows n3", |cluster| cluster.members("n2") == ["n1", "n2", "n3"]);
    cluster.running.truncate(1);
    assert!(cluster.run_with_key("n1", &["node", "expel", "n3", "--keep", "n2"]).status.success());
    cluster.running.clear();

    cluster.serve("n2", None);
    let renewed = cluster.run_with_key("n2", &["node", "renew"]);
    assert!(renewed.status.success() && String::from_utf8_lossy(&renewed.stderr).contains("are kept"), "{renewed:?}");
    cluster.serve("n1", None);
    for name in ["n2", "n1"] {
        cluster.wait_until("n3 stays expelled", |cluster| cluster.members(name) == ["n1", "n2"]);
    }
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn expulsion_and_renewal_on_a_rolled_back_node_do_not_readmit_an_expelled_node() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n3", "n4", "n2"] {
        cluster.add_member(name, "n1");
    }
    let run = |cluster: &Cluster, name: &str, command: &[&str]| {
        let output = cluster.run_with_key(name, command);
        assert!(output.status.success(), "{output:?}");
    };
    run(&cluster, "n1", &["node", "renew", "--keep-history", "--wait", "all"]);
    cluster.running.truncate(1);
    let (home, snapshot) = (cluster.dir.path().join("n2"), cluster.dir.path().join("snapshot"));
    assert!(Command::new("cp").arg("-a").args([&home, &snapshot]).status().unwrap().success());
    cluster.serve("n2", None);
    cluster.serve("n4", None);
    run(&cluster, "n1", &["node", "expel", "n3"]);
    // Each reset must retain the expulsion, or a new admission of n3 would be valid.
    for _ in 0..2 {
        run(&cluster, "n1", &["node", "renew", "--wait", "all"]);
    }
    let list = symbolon(&["--config", &cluster.config("n1"), "node", "list"]);
    assert!(list.status.success() && !String::from_utf8_lossy(&list.stdout).contains("expelled"), "{list:?}");
    cluster.running.clear();

    std::fs::remove_dir_all(&home).unwrap();
    std::fs::rename(&snapshot, &home).unwrap();
    cluster.start("n2", None);
    cluster.wait_until("n2 has its old list", |cluster| cluster.members("n2") == ["n1", "n2", "n3", "n4"]);
    run(&cluster, "n2", &["node", "expel", "n4"]);
    run(&cluster, "n2", &["node", "renew", "--keep-history"]);
    cluster.serve("n1", None);
    for name in ["n1", "n2"] {
        cluster.wait_until("both nodes are expelled", |cluster| cluster.members(name) == ["n1", "n2"]);
    }
}

#[test]
fn expulsion_lasts_despite_statements_from_a_fast_clock() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    let secret: [u8; 32] = URL_SAFE_NO_PAD.decode(&cluster.key).unwrap().try_into().unwrap();
    let key = crypto::production().ecdsa.signing_key(&secret).unwrap();
    let list = cluster.run_json("n1", &["node", "list"]);
    let ahead = |kind, name: &str, seconds| {
        let member = list.as_array().unwrap().iter().find(|member| member["name"] == name).unwrap();
        let node: NodeId = member["node_id"].as_str().unwrap().parse().unwrap();
        Statement::sign(&*key, &key.public(), (kind, node), None, real_time().after(Duration::from_secs(seconds)))
    };
    let reset = ahead(StatementKind::Reset, "n1", 300);
    let (first, second) = (ahead(StatementKind::Admit, "n1", 300), ahead(StatementKind::Admit, "n2", 600));
    cluster.submit_statements("n1", &[first, second, reset]);
    for command in [&["node", "expel", "n2"][..], &["node", "renew"], &["node", "renew"]] {
        let output = cluster.run_with_key("n1", command);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(cluster.members("n1"), ["n1"], "{command:?}");
    }
}

#[test]
fn repeated_expulsion_keeps_a_member_that_the_first_one_missed() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    cluster.add_member("n3", "n2");
    cluster.wait_until("n1 knows n3", |cluster| cluster.members("n1") == ["n1", "n2", "n3"]);
    let secret: [u8; 32] = URL_SAFE_NO_PAD.decode(&cluster.key).unwrap().try_into().unwrap();
    let key = crypto::production().ecdsa.signing_key(&secret).unwrap();
    let list = cluster.run_json("n1", &["node", "list"]);
    let member = list.as_array().unwrap().iter().find(|member| member["name"] == "n2").unwrap();
    let subject = (StatementKind::Remove, member["node_id"].as_str().unwrap().parse().unwrap());
    cluster.submit_statements("n1", &[Statement::sign(&*key, &key.public(), subject, None, real_time())]);
    let is_member = || {
        let list = cluster.run_json("n1", &["node", "list"]);
        list.as_array().unwrap().iter().any(|member| member["name"] == "n3" && member["member"] == true)
    };
    assert!(cluster.run_with_key("n1", &["node", "renew", "--keep-history"]).status.success());
    assert!(!is_member(), "only an explicit choice keeps it");
    let repeated = cluster.run_with_key("n1", &["node", "expel", "n2", "--keep", "n3"]);
    assert!(repeated.status.success(), "{repeated:?}");
    assert!(is_member());
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn invitee_that_a_stale_expulsion_missed_is_listed_and_kept_only_by_id() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    cluster.running.truncate(1);
    cluster.add_member("n3", "n1");
    let list = cluster.run_json("n3", &["node", "list"]);
    let invitee = list.as_array().unwrap().iter().find(|member| member["self"] == true).unwrap();
    let id = invitee["node_id"].as_str().unwrap();
    cluster.running.clear();

    cluster.start("n2", None);
    cluster.wait_until("n2 has its old list", |cluster| cluster.members("n2") == ["n1", "n2"]);
    assert!(cluster.run_with_key("n2", &["node", "expel", "n1", "--keep", "n2"]).status.success());
    cluster.start("n3", None);
    cluster.wait_until("n2 lists n3", |cluster| {
        let list = symbolon(&["--config", &cluster.config("n2"), "node", "list"]);
        String::from_utf8_lossy(&list.stdout).lines().any(|line| line.contains(id) && line.contains("rejected"))
    });

    let by_name = cluster.run_with_key("n2", &["node", "expel", "n1", "--keep", "n3"]);
    assert!(String::from_utf8_lossy(&by_name.stderr).contains("pass its ID"), "{by_name:?}");
    let by_id = cluster.run_with_key("n2", &["node", "expel", "n1", &format!("--keep={id}")]);
    assert!(by_id.status.success(), "{by_id:?}");
    for name in ["n2", "n3"] {
        cluster.wait_until("n3 is kept", |cluster| cluster.members(name) == ["n2", "n3"]);
    }
}

#[test]
fn compromise_response_also_expels_the_nodes_that_left() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n2", "n3"] {
        cluster.add_member(name, "n1");
    }
    assert_eq!(cluster.run_json("n2", &["node", "leave"])["state"], "left");
    cluster.wait_until("n2 has left", |cluster| cluster.members("n1") == ["n1", "n3"]);
    let expelled = cluster.run_with_key("n1", &["node", "expel", "n3", "--compromised"]);
    assert!(expelled.status.success(), "{expelled:?}");
    let again = symbolon(&["--config", &cluster.config("n1"), "node", "expel", "n2"]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("already been expelled"), "{again:?}");
}

#[test]
fn lost_member_is_not_mistaken_for_the_node_that_took_its_address() {
    let (dir, address, reused) = (tempfile::tempdir().expect("a directory"), free_address(), free_address());
    let mut cluster = Cluster { dir, running: Vec::new(), issuer: format!("https://{address}"), key: String::new() };
    let said = cluster.init("n1", address);
    cluster.key =
        said.split("The cluster key is ").nth(1).and_then(|rest| rest.split(' ').next()).expect("a key").into();
    let secret = [b'x'; 40];
    cluster.enable_link("n1", &secret);
    cluster.serve("n1", None);
    let add_n2 = |cluster: &mut Cluster| {
        cluster.init("n2", reused);
        cluster.enable_link("n2", &secret);
        let invitation = cluster.invite("n1");
        cluster.serve("n2", Some(&invitation));
        let members = cluster.run_json("n2", &["node", "list"]);
        let own = members.as_array().into_iter().flatten().find(|member| member["self"] == true);
        own.and_then(|own| own["node_id"].as_str()).expect("it lists itself").to_owned()
    };
    let lost = add_n2(&mut cluster);
    drop(cluster.running.pop());
    std::fs::remove_dir_all(cluster.dir.path().join("n2")).expect("our directory");
    let replacement = add_n2(&mut cluster);

    let status = cluster.run_json("n1", &["status"]);
    let row = status.as_array().into_iter().flatten().find(|row| row["node_id"] == *lost).expect("it is listed");
    assert_eq!((&row["health"], &row["address_used_by"]), (&json!("unreachable"), &json!(replacement)));
    let text =
        |output: std::process::Output| String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    let table = text(symbolon(&["--config", &cluster.config("n1"), "status"]));
    assert!([&lost, &replacement].iter().all(|id| table.contains(&format!("n2 ({})", &id[..8]))), "{table}");
    let check = symbolon(&["--config", &cluster.config("n1"), "check", "sign-in"]);
    assert!(!check.status.success() && text(check).contains(&format!("node expel {lost}")));

    // A query for the lost member reaches its replacement.
    cluster.run_json("n1", &["node", "copy-ca-key", &lost]);
    let log = std::fs::read_to_string(cluster.log("n2")).expect("its log");
    assert!(!log.contains("mac_mismatch") && !cluster.dir.path().join("n2/tls/ca.key").exists(), "{log}");
    let advice = text(cluster.run_with_key("n1", &["node", "expel", &lost, "--keep", &replacement]));
    assert!(advice.contains("keep it running") && !advice.contains("stop Symbolon"), "{advice}");
}

#[test]
fn changes_are_listed_after_a_node_compromise() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n2", "n3"] {
        cluster.add_member(name, "n1");
    }
    for (name, scope) in [("n2", "honest"), ("n3", "stolen")] {
        let set = ["scope", "set", scope, "description=x", "--wait", "all", "--timeout", "20"];
        assert_eq!(cluster.run_json(name, &set)["concern_met"], true);
    }
    let expel = ["--json", "node", "expel", "n3", "--keep", "n2", "--compromised", "--since", "1"];
    let expelled = cluster.run_with_key("n1", &expel);
    assert!(expelled.status.success(), "{expelled:?}");
    let documents = serde_json::Deserializer::from_slice(&expelled.stdout).into_iter::<Value>();
    let listed = documents.map(|one| one.expect("JSON")).find(|one| one["changed_entries"].is_array());
    let listed = listed.expect("the list comes last");
    let entry = |name: &str| {
        let mut entries = listed["changed_entries"].as_array().into_iter().flatten();
        entries.find(|entry| entry["entry"] == name).unwrap_or_else(|| panic!("{name} is missing: {listed}")).clone()
    };
    let (stolen, honest) = (entry("scopes/stolen"), entry("scopes/honest"));
    assert_eq!((&stolen["suspect"], &stolen["by"]), (&json!(true), &json!(["node n3"])));
    assert_eq!((&honest["suspect"], &honest["by"]), (&json!(false), &json!(["node n2"])));
    assert_eq!(listed["changed_entries"][0]["suspect"], true, "these come first");
    assert_eq!(listed["complete"], true);

    // Other nodes list the changes too, without the cluster key. Changes older than `--since` are left out.
    let known = cluster.run_json("n2", &["node", "changed", "--since", "1"]);
    assert!(known["changed_entries"].to_string().contains("scopes/stolen"), "{known}");
    cluster.wait_until("what is older is left out", |cluster| {
        let recent = cluster.run_json("n2", &["node", "changed", "--since", "0"]);
        !recent["changed_entries"].to_string().contains("stolen")
    });
}

#[test]
fn compromise_response_completes_under_policies_and_a_dead_peer_and_can_be_repeated() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n2", "n3"] {
        cluster.add_member(name, "n1");
    }
    let policies =
        ["two_factor=everyone", "two_factor_grace_days=0", "min_password_length=128", "check_passwords=true"];
    let set = [&["settings", "set", "policies"][..], &policies].concat();
    cluster.wait_until("the policies are saved", |cluster| cluster.run_json("n1", &set)["changed"] == true);
    cluster.running.truncate(1);
    let expel = ["--json", "node", "expel", "n3", "--keep", "n2", "--compromised"];
    for (wait, code) in [(&["--wait", "all", "--timeout", "1"][..], 3), (&[], 0)] {
        let output = cluster.run_with_key("n1", &[&expel[..], wait].concat());
        let mut documents = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>().flatten();
        let length = documents.find_map(|document| document["password"].as_str().map(str::len));
        assert_eq!((output.status.code(), length), (Some(code), Some(128)), "{output:?}");
    }
    assert!(cluster.run_json("n1", &["user", "link", "admin"])["link"].is_string());
}

#[test]
fn members_are_expelled_by_id_and_many_can_be_kept() {
    let cluster = Cluster::with_first_node();
    let crypto = crypto::production();
    let scalar = URL_SAFE_NO_PAD.decode(&cluster.key).expect("it was printed so");
    let scalar = Zeroizing::new(<[u8; 32]>::try_from(scalar).expect("a scalar"));
    let key = crypto.ecdsa.signing_key(&scalar).expect("a key");
    let settings = config::read(Path::new(&cluster.config("n1")), []).expect("init wrote it");
    let own = identity::load(&settings.identity_file, None, &crypto).expect("init made it");
    let by_key = |node| Statement::sign(&*key, &key.public(), (StatementKind::Admit, node), None, real_time());
    let by_node =
        |node| Statement::sign(own.signer(), &key.public(), (StatementKind::Admit, node), None, real_time());
    let known: Vec<Statement> = (1..=16).map(|number| by_key(NodeId([number; 16]))).collect();
    cluster.submit_statements("n1", &known);
    let [bad, good] = [NodeId([0xbb; 16]), NodeId([0xaa; 16])];
    cluster.submit_statements("n1", &[by_node(bad), by_node(good)]);
    let ids = || {
        let members = cluster.run_json("n1", &["node", "list"]);
        let ids = members.as_array().into_iter().flatten().filter_map(|member| member["node_id"].as_str());
        ids.map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(ids().len(), 19);

    let (bad, good) = (bad.to_string(), good.to_string());
    let doubtful = cluster.run_with_key("n1", &["node", "expel", &bad]);
    let said = String::from_utf8_lossy(&doubtful.stderr).into_owned();
    assert!(!doubtful.status.success() && said.contains(&good) && said.contains("--keep"), "{said}");
    let expelled = cluster.run_with_key("n1", &["node", "expel", &bad, "--keep", &good]);
    assert!(expelled.status.success(), "{expelled:?}");
    let left = ids();
    assert!(left.len() == 18 && left.contains(&good) && !left.contains(&bad), "{left:?}");
    // The cluster key has admitted the kept node meanwhile, so the command does not ask about it again.
    let last = NodeId([1; 16]).to_string();
    assert!(cluster.run_with_key("n1", &["node", "expel", &last]).status.success());
}

#[test]
fn joining_requires_the_link_secret() {
    let (mut cluster, secret) = (Cluster::with_first_node(), symbolon(&["node", "secret"]).stdout);
    cluster.running.clear();
    cluster.enable_link("n1", &secret);
    cluster.serve("n1", None);
    cluster.init("n2", free_address());
    let invitation = cluster.invite("n1");
    let said = cluster.start_failing("n2", Some(&invitation));
    assert!(said.contains("auth_required"), "{said}");

    cluster.enable_link("n2", &secret);
    cluster.serve("n2", Some(&invitation));
    cluster.wait_until("n1 knows n2", |cluster| cluster.members("n1") == ["n1", "n2"]);
    let is_open = |cluster: &Cluster, name| {
        let log = std::fs::read_to_string(cluster.log(name)).unwrap_or_default();
        log.contains("replica link established")
    };
    cluster.wait_until("one has called the other", |cluster| is_open(cluster, "n1") || is_open(cluster, "n2"));
    // The called node counts the link as open only once it receives something over it.
    cluster.invite("n1");
    cluster.invite("n2");
    cluster.wait_until("they have a link", |cluster| is_open(cluster, "n1") && is_open(cluster, "n2"));
}

#[test]
fn rejected_node_does_not_join_and_its_invitation_stays_valid() {
    let mut cluster = Cluster::with_first_node();
    let invitation = cluster.invite("n1");
    // No issuer is given, so the node uses its own address as the issuer.
    let (node_dir, listen) = (path_in(cluster.dir.path(), "n2"), free_address().to_string());
    assert!(symbolon(&["init", &node_dir, "--listen", &listen]).status.success());
    let said = cluster.start_failing("n2", Some(&invitation));
    assert!(said.contains("cluster.issuer") && said.contains(&cluster.issuer), "{said}");
    assert_eq!(cluster.members("n1"), ["n1"]);

    std::fs::remove_dir_all(&node_dir).expect("our directory");
    cluster.init("n2", free_address());
    cluster.serve("n2", Some(&invitation));
    cluster.wait_until("n1 knows n2", |cluster| cluster.members("n1") == ["n1", "n2"]);
}

#[test]
fn a_node_that_is_made_to_join_shows_no_secret_and_knows_its_issuer() {
    let mut cluster = Cluster::with_first_node();
    let invitation = cluster.invite("n1");
    let (node_dir, listen) = (path_in(cluster.dir.path(), "n2"), free_address().to_string());
    let output = symbolon(&["init", &node_dir, "--listen", &listen, "--join", &invitation]);
    assert!(output.status.success(), "{output:?}");
    let said = String::from_utf8(output.stdout).expect("text");
    assert!(!said.contains("has the password") && !said.contains("The cluster key is"), "{said}");
    assert!(!said.contains(&invitation), "it lies in a file that nobody else can read: {said}");
    let settings = config::read(Path::new(&cluster.config("n2")), []).expect("init wrote it");
    assert_eq!(settings.issuer, cluster.issuer);
    let kept = std::fs::metadata(settings.invitation_file()).expect("init keeps it for the first start");
    assert_eq!(kept.permissions().mode() & 0o777, 0o600);
    cluster.serve("n2", None);
    assert!(!settings.invitation_file().exists(), "it is used");
    cluster.wait_until("n1 knows n2", |cluster| cluster.members("n1") == ["n1", "n2"]);
    let users = cluster.run_json("n2", &["user", "list"]);
    assert!(users.to_string().contains("\"admin\""), "{users}");

    for wrong in ["nonsense", "127.0.0.1:1/short"] {
        let refused = symbolon(&["init", &path_in(cluster.dir.path(), "n3"), "--join", wrong]);
        assert_eq!(refused.status.code(), Some(2), "{wrong}: {refused:?}");
        assert!(String::from_utf8_lossy(&refused.stderr).contains("--join: invalid invitation"), "{refused:?}");
    }
}

#[test]
fn a_node_that_is_made_to_join_never_begins_a_cluster_of_its_own() {
    let mut cluster = Cluster::with_first_node();
    let over = cluster.invite("n1");
    cluster.init("n2", free_address());
    cluster.serve("n2", Some(&over));
    let (node_dir, listen) = (path_in(cluster.dir.path(), "n3"), free_address().to_string());
    assert!(symbolon(&["init", &node_dir, "--listen", &listen, "--join", &over]).status.success());
    let kept = cluster.dir.path().join("n3/identity.invitation");
    for content in [format!("{over}\n"), String::new(), "nonsense".to_owned()] {
        std::fs::write(&kept, &content).expect("init made it");
        cluster.start("n3", None);
        let process = cluster.running.last_mut().expect("it was started");
        assert!(!process.0.wait().expect("it ends").success(), "{content:?}");
        let said = std::fs::read_to_string(cluster.log("n3")).expect("its log");
        assert!(said.contains("identity.invitation") && said.contains("symbolon node invite"), "{said}");
        assert!(!cluster.dir.path().join("n3/data/symbolon.db").exists(), "it has not served");
    }
    std::fs::remove_file(&kept).expect("it is there");
    let said = cluster.start_failing("n3", None);
    assert!(said.contains("has no cluster and no users") && said.contains("identity.invitation"), "{said}");

    let invitation = cluster.invite("n1");
    std::fs::write(&kept, "void").expect("our directory");
    cluster.serve("n3", Some(&invitation));
    assert!(!kept.exists(), "it is needed no more");
    cluster.wait_until("n1 knows n3", |cluster| cluster.members("n1") == ["n1", "n2", "n3"]);
}

#[test]
fn single_node_warns_of_a_late_invitation_and_cannot_leave() {
    let mut cluster = Cluster::with_first_node();
    let left = symbolon(&["--config", &cluster.config("n1"), "node", "leave"]);
    assert!(String::from_utf8_lossy(&left.stderr).contains("the last member cannot leave"), "{left:?}");
    assert_eq!(cluster.members("n1"), ["n1"]);

    let invitation = cluster.invite("n1");
    cluster.init("n2", free_address());
    for (invitation, is_told) in [(None, false), (Some(&*invitation), true)] {
        cluster.serve("n2", invitation);
        let said = std::fs::read_to_string(cluster.log("n2")).expect("its log");
        assert_eq!(
            said.contains("--join is ignored") && said.contains("delete its data directory"),
            is_told,
            "{said}"
        );
        cluster.running.pop();
    }
    // Deleting its data directory lets the node start afresh.
    std::fs::remove_dir_all(cluster.dir.path().join("n2/data")).expect("it has served");
    cluster.serve("n2", Some(&invitation));
    cluster.wait_until("n1 knows n2", |cluster| cluster.members("n1") == ["n1", "n2"]);
    // A node that has joined may keep the invitation in its systemd unit.
    cluster.running.pop();
    cluster.serve("n2", Some(&invitation));
    assert!(!std::fs::read_to_string(cluster.log("n2")).expect("its log").contains("ignored"));
}

#[test]
fn removing_the_last_administrator_prints_recovery_advice() {
    let cluster = Cluster::with_first_node();
    let run = |command: &[&str]| {
        let done = symbolon(&[&["--config", &cluster.config("n1")], command].concat());
        assert!(done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).expect("text")
    };
    let add = |name| run(&["user", "add", name, "--no-password", "--group", "admins"]);
    add("tom");
    assert!(!run(&["user", "delete", "tom"]).contains("Warning"), "admin is left");
    for last in [&["user", "disable", "admin"][..], &["user", "delete", "ada"]] {
        let said = run(last);
        assert!(
            said.contains("no administrator account remains") && said.contains("--group admins"),
            "{last:?}: {said}"
        );
        add(if last[1] == "disable" { "ada" } else { "eve" });
    }
}

#[test]
fn expelled_node_rejects_requests_and_is_listed_as_expelled() {
    let mut cluster = Cluster::with_first_node();
    for name in ["n2", "n3"] {
        cluster.add_member(name, "n1");
    }
    cluster.wait_until("all know all", |cluster| cluster.members("n2") == ["n1", "n2", "n3"]);
    let expelled = cluster.run_with_key("n1", &["node", "expel", "n3", "--keep", "n2"]);
    let said = String::from_utf8_lossy(&expelled.stdout).into_owned();
    assert!(expelled.status.success() && said.contains("from your load balancer"), "{expelled:?}");
    let state = |cluster: &Cluster, of: &str, asked: &str| {
        let status = cluster.run_json(asked, &["status"]);
        let rows = status.as_array().cloned().unwrap_or_default();
        let states: Vec<String> =
            rows.iter().filter(|row| row["name"] == *of).map(|row| row["state"].to_string()).collect();
        states.join(" and ")
    };
    // The command of n3 asks n3 itself.
    cluster.wait_until("n3 is not ready", |cluster| state(cluster, "n3", "n3").contains("not_a_member"));
    assert_eq!(state(&cluster, "n3", "n1"), "\"expelled\"");
    let listed = symbolon(&["--config", &cluster.config("n1"), "node", "list"]);
    assert!(String::from_utf8_lossy(&listed.stdout).contains("expelled"), "{listed:?}");
    assert_eq!(cluster.members("n1"), ["n1", "n2"], "programs read the members alone");

    let again = cluster.run_with_key("n1", &["node", "expel", "n3"]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("has already been expelled"), "{again:?}");
    let stolen = cluster.run_with_key("n1", &["node", "expel", "n3", "--compromised"]);
    assert!(stolen.status.success(), "{stolen:?}");
}
