//! A node as systemd runs it: socket activation, status notifications, a port for probes, and a stop that callers do
//! not notice.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as UnixAddr, UnixDatagram};
use std::process::{Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use symbolon_server::runtime::systemd::ServiceManager;
use tempfile::TempDir;

use crate::common::output::test_output;
use crate::common::{ChildGuard, TEST_TIMEOUT, free_address, init_node_dir, path_in, symbolon};

/// Plays the part of systemd for one service.
struct SystemdUnit {
    dir: TempDir,
    health: SocketAddr,
    notices: UnixDatagram,
    process: ChildGuard,
}

impl SystemdUnit {
    /// Runs a command of the shell, with the binary and these arguments as its own.
    fn start(dir: TempDir, (script, arguments): (&str, &[&str]), stdin: Stdio, stdout: Stdio) -> SystemdUnit {
        let notices = UnixDatagram::bind(dir.path().join("notify")).expect("our directory");
        notices.set_read_timeout(Some(TEST_TIMEOUT)).expect("it is ours");
        let health = free_address();
        let mut command = Command::new("sh");
        command.args(["-c", script, env!("CARGO_BIN_EXE_symbolon"), "serve"]).args(arguments);
        command.env("NOTIFY_SOCKET", dir.path().join("notify")).env("SYMBOLON_HEALTH__LISTEN", health.to_string());
        let process =
            ChildGuard(command.stdin(stdin).stdout(stdout).stderr(test_output()).spawn().expect("there is a shell"));
        SystemdUnit { dir, health, notices, process }
    }

    /// Waits for a notification with a line that is, or starts with, `line`.
    fn wait_for_notification(&self, line: &str) {
        let mut bytes = [0; 4096];
        loop {
            let length = self.notices.recv(&mut bytes).unwrap_or_else(|problem| panic!("{line}: {problem}"));
            if String::from_utf8_lossy(&bytes[..length]).lines().any(|received| received.starts_with(line)) {
                return;
            }
        }
    }

    fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.process.0.id()).ok().and_then(Pid::from_raw).expect("a process has an id");
        kill_process(pid, signal).expect("it is our child");
    }

    fn check_status(&self, more: &[&str]) -> Output {
        symbolon(
            &[&["status", "--check", "--config", &path_in(self.dir.path(), "node/symbolon.toml")], more].concat(),
        )
    }

    /// The first line of an answer without TLS.
    fn probe(&self, path: &str) -> String {
        let mut stream = TcpStream::connect(self.health).expect("it listens");
        stream.set_read_timeout(Some(TEST_TIMEOUT)).expect("it is ours");
        write!(stream, "GET {path} HTTP/1.1\r\nhost: probe\r\nconnection: close\r\n\r\n").expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("text");
        answer.lines().next().unwrap_or_default().to_owned()
    }
}

#[test]
fn service_notifies_systemd_from_start_to_stop() {
    let (dir, socket) = (init_node_dir(), TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let config = path_in(dir.path(), "node/symbolon.toml");
    let listen = socket.local_addr().expect("it is bound");
    let text = fs::read_to_string(&config).expect("init made it");
    let text = text.replace("127.0.0.1:0", &listen.to_string()).replace("[http]\n", "[http]\ndrain_s = 3600\n");
    fs::write(&config, text).expect("our directory");
    // The shell moves the socket to the file descriptor that systemd uses.
    let script = "LISTEN_PID=$$ LISTEN_FDS=1 exec \"$0\" \"$@\" 3<&0 </dev/null";
    let stdin = Stdio::from(OwnedFd::from(socket.try_clone().expect("a descriptor")));
    let mut unit = SystemdUnit::start(dir, (script, &["--config", &config]), stdin, Stdio::null());
    unit.wait_for_notification("READY=1");
    unit.wait_for_notification("STATUS=ready");
    // Local commands use the address in the configuration, which has no port for probes.
    let ready = unit.check_status(&[]);
    assert_eq!((ready.status.code(), &*ready.stdout), (Some(0), &b"ready\n"[..]), "{ready:?}");

    // The node uses the inherited socket, and has a second one for monitoring.
    let origin = format!("https://{listen}");
    assert_eq!(unit.check_status(&["--json"]).status.code(), Some(0));
    assert_eq!(symbolon(&["status", "--check", "--url", &origin]).status.code(), Some(0));
    assert_eq!(unit.probe("/livez"), "HTTP/1.1 200 OK");
    assert_eq!(unit.probe("/readyz?stopping=404"), "HTTP/1.1 200 OK");
    assert_eq!(unit.probe("/metrics"), "HTTP/1.1 200 OK");
    assert_eq!(unit.probe("/api/admin/status"), "HTTP/1.1 404 Not Found", "that port is for probes alone");

    unit.signal(Signal::HUP);
    unit.wait_for_notification("RELOADING=1");
    unit.wait_for_notification("READY=1");

    unit.signal(Signal::TERM);
    unit.wait_for_notification("STOPPING=1");
    unit.wait_for_notification("STATUS=not ready: stopping");
    assert_eq!(unit.probe("/readyz?stopping=404"), "HTTP/1.1 404 Not Found");
    assert_eq!(unit.probe("/readyz"), "HTTP/1.1 503 Service Unavailable");
    assert_eq!(unit.probe("/livez"), "HTTP/1.1 200 OK");
    let leaving = unit.check_status(&[]);
    let stderr = String::from_utf8_lossy(&leaving.stderr);
    assert!(leaving.status.code() == Some(1) && stderr.contains("not ready: stopping"), "{leaving:?}");
    assert_eq!(symbolon(&["status", "--check", "--url", &origin]).status.code(), Some(1), "it answers callers still");

    unit.signal(Signal::TERM);
    assert!(unit.process.0.wait().expect("it is our child").success(), "a second signal ends the wait");
    assert_eq!(unit.check_status(&[]).status.code(), Some(1));
    TcpStream::connect(listen).expect("callers wait for the next process");
}

#[test]
fn a_new_node_waits_for_its_first_administrator_as_a_service() {
    let dir = tempfile::tempdir().expect("a directory");
    let (home, listen) = (path_in(dir.path(), "home"), free_address().to_string());
    let arguments = ["--dir", &home, "--listen", &listen];
    let mut unit = SystemdUnit::start(dir, ("exec \"$0\" \"$@\"", &arguments), Stdio::null(), Stdio::piped());
    unit.wait_for_notification("STATUS=not set up yet");
    assert_eq!(unit.probe("/livez"), "HTTP/1.1 200 OK");
    assert_eq!(unit.probe("/readyz"), "HTTP/1.1 503 Service Unavailable");
    assert_eq!(unit.probe("/ui/setup"), "HTTP/1.1 503 Service Unavailable", "passwords take TLS");

    unit.signal(Signal::TERM);
    assert!(unit.process.0.wait().expect("it is our child").success());
    let mut stderr = String::new();
    unit.process.0.stdout.take().expect("it is piped").read_to_string(&mut stderr).expect("text");
    let port = listen.rsplit(':').next().expect("a port");
    assert!(stderr.contains(&format!("https://localhost:{port}/ui/setup?token=")), "{stderr}");
}

#[test]
fn notification_socket_may_be_abstract() {
    let name = format!("symbolon-{}", std::process::id());
    let notices = UnixDatagram::bind_addr(&UnixAddr::from_abstract_name(&name).expect("a name")).expect("it is free");
    notices.set_read_timeout(Some(TEST_TIMEOUT)).expect("it is ours");
    ServiceManager::from_address(Some(&format!("@{name}"))).expect("an address").notify_ready();
    let mut bytes = [0; 64];
    let length = notices.recv(&mut bytes).expect("it is told");
    assert_eq!(&bytes[..length], b"READY=1");
    ServiceManager::from_address(None).expect("nobody").notify_ready();
}
