//! Tests `symbolon-sim lab` on its default scenario, through HTTP.

use std::cell::RefCell;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::Plan;
use tempfile::TempDir;

struct Lab {
    process: Child,
    host: String,
    path: String,
    directory: TempDir,
    /// The latest response.
    state: RefCell<Value>,
}

impl Lab {
    fn start() -> Lab {
        let directory = TempDir::new().expect("a temporary directory");
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let command = command.args(["lab", "--dir"]).arg(directory.path().join("saved")).stdout(Stdio::piped());
        let mut process = command.spawn().expect("the lab starts");
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("the lab prints a line");
        let (host, token) = line.trim().trim_start_matches("Open http://").split_once('/').expect("a URL");
        let lab = Lab { process, host: host.into(), path: format!("/{token}"), directory, state: RefCell::default() };
        lab.state.replace(json!({ "run": lab.shown_run() }));
        lab
    }

    fn post(&self, path: &str, headers: &str, body: &Value) -> (u16, String) {
        self.request("POST", path, headers, body)
    }

    /// The identity of the run that a newly loaded page shows.
    fn shown_run(&self) -> Value {
        let page = self.request("GET", &self.path, &format!("Host: {}", self.host), &Value::Null).1;
        let state = page.split_once("let lab = ").and_then(|(_, rest)| rest.split_once(";\n")).expect("a state").0;
        serde_json::from_str::<Value>(state).expect("JSON")["run"].clone()
    }

    fn request(&self, method: &str, path: &str, headers: &str, body: &Value) -> (u16, String) {
        let (mut stream, body) = (TcpStream::connect(&self.host).expect("the lab listens"), body.to_string());
        let head =
            format!("{method} {path} HTTP/1.1\r\n{headers}\r\nConnection: close\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).expect("the request is sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("the lab responds");
        let (head, body) = response.split_once("\r\n\r\n").expect("an HTTP response");
        (head[9..12].parse().expect("a status code"), body.into())
    }

    /// Returns the trace hash, or the error.
    fn send(&self, command: &Value) -> Result<String, String> {
        let mut command = command.clone();
        command["run"] = self.state.borrow()["run"].clone();
        match self.post(&self.path, &format!("Host: {0}\r\nOrigin: http://{0}", self.host), &command) {
            (200, body) => {
                self.state.replace(serde_json::from_str(&body).expect("JSON"));
                Ok(self.state.borrow()["trace"].as_str().expect("a trace").into())
            }
            (_, error) => Err(error),
        }
    }

    fn intervene(&self, at_ms: u64, on: &str, action: &str) -> Result<String, String> {
        self.send(&json!({ "command": "intervene", "at_ms": at_ms, "on": on, "action": action }))
    }

    fn save(&self, name: &str) -> Result<String, String> {
        self.send(&json!({ "command": "save", "name": name }))
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn saved_interventions_replay_to_the_same_trace_despite_rejected_ones() {
    let lab = Lab::start();
    lab.intervene(4000, "all", r#"partition = [["n1"], ["n2", "n3"]]"#).unwrap();
    let trace = lab.intervene(4500, "n1", r#"{ revoke = "ticket" }"#).unwrap();
    assert_ne!(lab.intervene(5000, "n3", "kill = true").unwrap(), trace);
    for (at_ms, on, action, error) in [
        (6000, "n3", r#"disable-user = "jan""#, "cannot"),
        (6000, "n1", r#"revoke = "missing""#, "missing"),
        (6000, "n9", "kill = true", "n9"),
        (6000, "n1", "kill = ", "invalid action"),
        (u64::MAX, "n1", "kill = true", "earlier event"),
    ] {
        let message = lab.intervene(at_ms, on, action).unwrap_err();
        assert!(message.contains(error), "{action}: {message}");
    }
    assert_eq!(lab.send(&json!({ "command": "undo" })).unwrap(), trace);

    assert_eq!(lab.save("split").unwrap(), trace);
    let text = std::fs::read_to_string(lab.directory.path().join("saved/split.toml")).unwrap();
    for (node, state) in [("n1", "inactive"), ("n2", "active")] {
        assert!(
            text.contains(&format!("on = \"{node}\"\ntoken = {{ id = \"ticket\", is = \"{state}\" }}")),
            "{text}"
        );
    }
    let verdict = core_mode::inspect_plan(&Plan::parse("split.toml", &text).unwrap(), None, None);
    assert_eq!(verdict.failure, None);
    assert_eq!(data_encoding::HEXLOWER.encode(&verdict.trace[..8]), trace);
    assert!(lab.save("split").unwrap_err().contains("already exists"));
}

#[test]
fn ineffective_interventions_are_reported_and_a_stale_page_changes_nothing() {
    let lab = Lab::start();
    let stale = lab.state.borrow().clone();
    for (action, message) in [("restart = true", "no effect"), (r#"disable-user = "nope""#, "rejected")] {
        lab.intervene(4000, "n1", action).unwrap();
        let state = lab.state.borrow();
        assert!(state["message"].as_str().unwrap().contains(message), "{state}");
    }
    lab.intervene(4000, "n2", r#"step-clock = "+1h""#).unwrap();
    lab.save("skew").unwrap();
    let text = std::fs::read_to_string(lab.directory.path().join("saved/skew.toml")).unwrap();
    assert!(text.contains("on = \"n2\"\nready = false") && !text.contains("inactive"), "{text}");

    lab.state.replace(stale);
    for result in [lab.save("stale"), lab.send(&json!({ "command": "undo" }))] {
        assert!(result.unwrap_err().contains("the run has changed; reload"));
    }
}

#[test]
fn requests_without_the_token_host_origin_or_a_plain_file_name_write_nothing() {
    let lab = Lab::start();
    let (host, save) = (&lab.host, json!({ "command": "save", "name": "a" }));
    assert_eq!(lab.post("/", &format!("Host: {host}\r\nOrigin: http://{host}"), &save).0, 404);
    for headers in [
        "Host: other.test\r\nOrigin: http://other.test".to_owned(),
        format!("Host: {host}\r\nOrigin: http://other.test"),
        format!("Host: {host}"),
    ] {
        assert_eq!(lab.post(&lab.path, &headers, &save).0, 403, "{headers}");
    }
    for name in ["../outside", "", ".toml", &lab.directory.path().join("absolute").display().to_string()] {
        assert!(lab.save(name).unwrap_err().contains("invalid file name"), "{name}");
    }
    assert!(lab.send(&json!({ "command": "undo" })).is_err());
    assert_eq!(std::fs::read_dir(lab.directory.path()).unwrap().count(), 0);
}
