//! Runs the binary as the image, the Compose files and the systemd unit in `packages/` do, with the environment, command
//! and health check that each file contains. Only ports and the state directory are replaced.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use saphyr_parser::{Event, Parser};
use serde_json::Value;
use symbolon_server::config;
use symbolon_server::net::client::Client;
use symbolon_server::setup::deployment::SYSTEM_DIRS;
use tempfile::TempDir;

use crate::common::output::test_output;
use crate::common::wait::eventually;
use crate::common::{ChildGuard, FORM_CONTENT_TYPE, TEST_TIMEOUT, free_address, path_in};

const PROGRAM: &str = "/usr/bin/symbolon";
const STATE_DIR: &str = "/var/lib/symbolon";
const SETUP_PATH: &str = "/ui/setup?token=";

/// How a shipped file runs the node.
struct Launch {
    environment: BTreeMap<String, String>,
    command: Vec<String>,
    /// The command that checks a container's health; `None` for a service that notifies systemd instead.
    health_check: Option<Vec<String>>,
}

fn read_package_file(name: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../packages").join(name)).expect(name)
}

fn strings(list: &Value) -> Vec<String> {
    serde_json::from_value(list.clone()).expect("a list of strings")
}

fn assignment(text: &str) -> (String, String) {
    let (name, value) = text.split_once('=').expect("NAME=value");
    (name.to_owned(), value.to_owned())
}

/// The command of a Docker health check. The image has no shell, so it must have the form `CMD`.
fn health_command(test: &Value) -> Vec<String> {
    let mut words = strings(test);
    assert_eq!(words.remove(0), "CMD");
    words
}

fn image() -> Launch {
    let image: Value = serde_json::from_str(&read_package_file("image.json")).expect("JSON");
    Launch {
        environment: strings(&image["Env"]).iter().map(|text| assignment(text)).collect(),
        command: [strings(&image["Entrypoint"]), strings(&image["Cmd"])].concat(),
        health_check: Some(health_command(&image["Healthcheck"]["Test"])),
    }
}

/// The next YAML value, with every scalar as a string; `None` at the end of a list or map.
fn next_yaml_value<'a>(events: &mut dyn Iterator<Item = Event<'a>>) -> Option<Value> {
    match events.next()? {
        Event::Scalar(text, ..) => Some(Value::from(&*text)),
        Event::SequenceStart(..) => Some(Value::Array(std::iter::from_fn(|| next_yaml_value(events)).collect())),
        Event::MappingStart(..) => {
            let entry = || Some((next_yaml_value(events)?.as_str()?.to_owned(), next_yaml_value(events)?));
            Some(Value::Object(std::iter::from_fn(entry).collect()))
        }
        Event::SequenceEnd | Event::MappingEnd => None,
        _ => next_yaml_value(events),
    }
}

/// Replaces `${NAME}`, `${NAME:-default}` and `${NAME:?error}` as Compose does. It starts with the last one, which may
/// be the default of another.
fn interpolate(text: &str, dotenv: &[(&str, &str)]) -> String {
    let Some((before, rest)) = text.rsplit_once("${") else { return text.to_owned() };
    let (expression, after) = rest.split_once('}').expect("a closing brace");
    let (name, fallback) = expression.split_once(':').unwrap_or((expression, ""));
    let value = dotenv.iter().find(|(known, value)| *known == name && !value.is_empty()).map(|(_, value)| *value);
    let value = value.or(fallback.strip_prefix('-')).unwrap_or_else(|| panic!(".env must set {name}"));
    interpolate(&format!("{before}{value}{after}"), dotenv)
}

fn compose(file: &str, dotenv: &[(&str, &str)]) -> Launch {
    let text = read_package_file(file);
    let mut events = Parser::new_from_str(&text).map(|event| event.expect("YAML").0);
    let service = next_yaml_value(&mut events).expect("a document")["services"]["symbolon"].clone();
    for key in ["command", "entrypoint"] {
        assert!(service[key].is_null(), "this test does not apply {key}");
    }
    let mut launch = image();
    assert_eq!(service["env_file"], serde_json::json!([{ "path": ".env", "required": "false" }]));
    launch.environment.extend(dotenv.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    for (name, value) in service["environment"].as_object().expect("a map") {
        launch.environment.insert(name.clone(), interpolate(value.as_str().expect("a scalar"), dotenv));
    }
    Launch { health_check: Some(health_command(&service["healthcheck"]["test"])), ..launch }
}

fn systemd_unit() -> Launch {
    let unit = read_package_file("debian/symbolon.service");
    let values =
        |key: &str| Vec::from_iter(unit.lines().filter_map(|line| line.strip_prefix(key)?.strip_prefix('=')));
    assert_eq!((values("Type"), values("EnvironmentFile")), (vec!["notify"], vec!["-/etc/default/symbolon"]));
    assert_eq!(
        ["Restart", "RestartPreventExitStatus", "StartLimitIntervalSec"].map(values),
        [["always"], ["2"], ["0"]]
    );
    let mut environment: BTreeMap<_, _> = values("Environment").into_iter().map(assignment).collect();
    environment.extend(config::parse_env_file(&read_package_file("debian/default")));
    environment.insert("STATE_DIRECTORY".into(), format!("/var/lib/{}", values("StateDirectory")[0]));
    Launch {
        environment,
        command: values("ExecStart")[0].split(' ').map(str::to_owned).collect(),
        health_check: None,
    }
}

/// A launch on this machine's ports and files.
struct Installation {
    launch: Launch,
    dir: TempDir,
    port: u16,
    /// The socket on which systemd would receive the service's notifications.
    notifications: UnixDatagram,
}

impl Installation {
    fn new(mut launch: Launch, port: u16) -> Installation {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(dir.path().join("state")).expect("our directory");
        let localize = |text: &mut String, port: u16| match text.parse::<SocketAddr>() {
            // The wildcard address stays, because it changes which options are required.
            Ok(address) => *text = SocketAddr::new(address.ip(), port).to_string(),
            Err(_) => *text = text.replace(STATE_DIR, &path_in(dir.path(), "state")),
        };
        launch.command.iter_mut().for_each(|argument| localize(argument, port));
        for (name, value) in &mut launch.environment {
            localize(value, if name == "SYMBOLON_HEALTH__LISTEN" { free_address().port() } else { port });
        }
        // Generating an RSA key would take longer than the rest of the test.
        launch.environment.insert("SYMBOLON_TOKENS__ID_TOKEN_ALGORITHMS".into(), "ES256".into());
        let notifications = UnixDatagram::bind(dir.path().join("notify")).expect("our directory");
        notifications.set_read_timeout(Some(TEST_TIMEOUT)).expect("a timeout");
        if launch.health_check.is_none() {
            launch.environment.insert("NOTIFY_SOCKET".into(), path_in(dir.path(), "notify"));
        }
        Installation { launch, dir, port, notifications }
    }

    fn config(&self) -> PathBuf {
        self.dir.path().join("state/symbolon.toml")
    }

    fn command(&self, words: &[String]) -> Command {
        assert_eq!(words[0], PROGRAM);
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(&words[1..]).env_clear().envs(&self.launch.environment).current_dir(self.dir.path());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(test_output());
        command
    }

    fn exit_code(&self, words: &[String]) -> Option<i32> {
        self.command(words).status().expect("the binary runs").code()
    }

    fn is_ready(&self) -> bool {
        let config = self.config().display().to_string();
        self.exit_code(&[PROGRAM, "--config", &config, "status", "--check"].map(str::to_owned)) == Some(0)
    }

    /// Waits for the health check's exit code, or else for the notification to systemd.
    fn wait_for_health(&self, code: i32, notification: &str) {
        if let Some(check) = &self.launch.health_check {
            return eventually(&format!("the health check exits with {code}"), || {
                self.exit_code(check) == Some(code)
            });
        }
        let mut buffer = [0; 1024];
        loop {
            let length = self.notifications.recv(&mut buffer).expect(notification);
            if buffer[..length].starts_with(notification.as_bytes()) {
                return;
            }
        }
    }

    fn submit_setup_form(&self, path: &str, issuer: &str) {
        let is_plain = self.launch.environment.get("SYMBOLON_HTTP__PLAIN").is_some_and(|plain| plain == "true");
        let origin = format!("{}://127.0.0.1:{}", if is_plain { "http" } else { "https" }, self.port);
        let fields = [("address", issuer), ("name", "admin"), ("password", "correct horse 7")];
        let form = serde_urlencoded::to_string(fields).expect("text").into_bytes();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let response = runtime.block_on(async {
            let client = Client::insecure().expect("a client");
            client.send_bytes(&origin, ("POST", path), &[("content-type", FORM_CONTENT_TYPE)], form).await
        });
        assert_eq!(response.expect("a response").status, 303);
    }
}

/// Starts a new node, sets it up through its link, stops it, and starts it again.
fn assert_life_cycle(launch: Launch, port: u16) {
    let node = Installation::new(launch, port);
    let start =
        |output: Stdio| ChildGuard(node.command(&node.launch.command).stdout(output).spawn().expect("it runs"));
    let mut server = start(Stdio::piped());
    let mut lines = BufReader::new(server.0.stdout.take().expect("it is piped")).lines().map_while(Result::ok);
    let link = lines.find(|line| line.contains(SETUP_PATH)).expect("it prints a setup link");
    let (origin, token) = link.trim().split_once(SETUP_PATH).expect("a link");
    assert_eq!(origin, format!("https://localhost:{port}"));
    node.wait_for_health(0, "READY=1");
    assert!(!node.is_ready(), "`status --check` must fail before setup");

    node.submit_setup_form(&format!("{SETUP_PATH}{token}"), origin);
    eventually("it is ready", || node.is_ready());
    node.wait_for_health(0, "READY=1");
    let settings = config::read(&node.config(), node.launch.environment.clone()).expect("it is valid");
    assert_eq!((&*settings.issuer, settings.drain), (origin, Duration::from_secs(5)));

    kill_process(Pid::from_child(&server.0), Signal::TERM).expect("our process");
    node.wait_for_health(1, "STOPPING=1");
    // A second signal ends the drain period.
    kill_process(Pid::from_child(&server.0), Signal::INT).expect("our process");
    assert_eq!(server.0.wait().expect("it exits").code(), Some(0));

    let _server = start(Stdio::null());
    eventually("it is ready again", || node.is_ready());
    node.wait_for_health(0, "READY=1");
}

#[test]
fn image_sets_up_and_restarts_a_node() {
    assert_life_cycle(image(), free_address().port());
}

#[test]
fn compose_file_works_without_an_env_file() {
    assert_life_cycle(compose("compose.yml", &[]), free_address().port());
}

#[test]
fn compose_file_works_with_an_env_file() {
    let port = free_address().port();
    let (port_text, address) = (port.to_string(), format!("https://localhost:{port}"));
    let dotenv = [
        ("SYMBOLON_NAME", "m1"),
        ("SYMBOLON_PORT", &*port_text),
        ("SYMBOLON_ADDRESS", &*address),
        ("SYMBOLON_PROXIES", "127.0.0.11,127.0.0.12"),
    ];
    assert_life_cycle(compose("compose.yml", &dotenv), port);
}

#[test]
fn compose_file_does_not_override_options_in_the_env_file() {
    for name in
        ["SYMBOLON_LDAP__LISTEN", "SYMBOLON_HTTP__ADDRESS", "SYMBOLON_HTTP__PROXIES", "SYMBOLON_HTTP__DRAIN_S"]
    {
        assert_eq!(compose("compose.yml", &[(name, "value")]).environment[name], "value", "{name}");
    }
}

#[test]
fn traefik_example_sets_up_and_restarts_a_node() {
    let port = free_address().port();
    assert_life_cycle(compose("compose.traefik.yml", &[("SYMBOLON_HOST", &format!("localhost:{port}"))]), port);
}

#[test]
fn systemd_unit_sets_up_and_restarts_a_node() {
    // The service would start a node that is configured on this machine instead.
    if !Path::new(SYSTEM_DIRS[0]).join("symbolon.toml").exists() {
        assert_life_cycle(systemd_unit(), free_address().port());
    }
}
