//! Creates the temporary scope, client and user that `symbolon check` signs in with. They have a unique name, and are
//! removed even if the check fails or is interrupted.

use std::time::Duration;

use serde_json::{Map, Value, json};
use symbolon_api::clients::{ClientResponse, ClientSecret};
use symbolon_api::receipt::Receipt;
use symbolon_api::users::UserBody;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::app::TestApp;
use super::{CheckRun, CheckedNode};
use crate::cli::Failure;
use crate::cli::live::connection::path_segment;
use crate::cli::live::{fetch_all, password};
use crate::cli::reply::Reply;
use symbolon_server::crypto::provider as crypto;

/// The test app's redirect URI. It is never requested, and its host never resolves (RFC 6761, section 6.4).
pub(super) const REDIRECT_URI: &str = "https://check.invalid/back";
/// How long other nodes may take to receive the test objects.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest time for removing the test objects.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(15);
/// The delay before a failed deletion is retried.
const RETRY_DELAY: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TestAppKind {
    /// An app to which a user signs in.
    Interactive,
    /// A service that gets tokens for itself.
    Service,
}

pub(super) struct TestObjects {
    kind: TestAppKind,
    /// The name of the scope, the user and the client.
    pub(super) name: String,
    pub(super) password: Zeroizing<String>,
    client_secret: Zeroizing<String>,
    /// The test objects whose creation was requested, and which may therefore exist.
    requested: Vec<TestObject>,
}

/// A test object, with its noun in commands. The id of a client is not known before the client is made.
struct TestObject {
    noun: &'static str,
    id: Option<String>,
}

/// The result of one attempt to delete a test object.
#[derive(Clone, Copy)]
enum Deletion {
    Done,
    NotFound,
    Failed,
}

/// Signals that end a command.
pub(super) struct InterruptSignals {
    signals: [Signal; 3],
    /// Whether a signal has been received.
    is_ending: bool,
}

/// Makes the test objects, runs `act` with them, and removes them, also after a failure or a signal.
pub(super) async fn with_test_objects(
    check: &CheckRun,
    kind: TestAppKind,
    act: impl AsyncFnOnce(&TestObjects, &mut InterruptSignals) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut interrupts = InterruptSignals::listen()
        .map_err(|problem| Failure::Failed(format!("cannot install signal handlers: {problem}")))?;
    let mut objects = TestObjects::new(kind);
    // A signal has to wait until all objects are made: an object can only be removed if it is known.
    let created = check.report.run_step(&check.setup_node, kind.setup_label(), objects.create(check)).await;
    let outcome = match created {
        Ok(()) => act(&objects, &mut interrupts).await,
        Err(failure) => Err(failure),
    };
    let begin = Instant::now();
    let left = objects.remove(check, &mut interrupts).await;
    if left.is_empty() {
        check.report.record_step(&check.setup_node, "deletes the test objects", begin.elapsed(), None);
        return outcome;
    }
    let problem = format!("some test objects could not be deleted; delete them with: {}", left.join("; "));
    check.report.record_step(&check.setup_node, "deletes the test objects", begin.elapsed(), Some(&problem));
    let first = outcome.err().map(|failure| failure.message().to_owned() + "\n").unwrap_or_default();
    Err(Failure::Failed(first + &problem))
}

impl TestAppKind {
    fn setup_label(self) -> &'static str {
        match self {
            TestAppKind::Interactive => "creates a test user, scope and client",
            TestAppKind::Service => "creates a test scope and client",
        }
    }
}

impl TestObjects {
    fn new(kind: TestAppKind) -> TestObjects {
        let random = crypto::production().bytes::<6>();
        let name = data_encoding::HEXLOWER.encode(&random[..]);
        let (password, client_secret) = (password::generate(password::MAX_REQUIRED_CHARS), Zeroizing::default());
        TestObjects { kind, name: format!("check-{name}"), password, client_secret, requested: Vec::new() }
    }

    pub(super) fn test_app(&self, check: &CheckRun) -> TestApp {
        let id = self.requested.iter().find(|object| object.noun == "client").and_then(|object| object.id.clone());
        TestApp {
            client: check.node.peer_client.clone(),
            id: id.unwrap_or_default(),
            secret: self.client_secret.clone(),
        }
    }

    async fn create(&mut self, check: &CheckRun) -> Result<(), String> {
        let name = self.name.clone();
        self.track_for_cleanup("scope", Some(name.clone()));
        let scope = json!({ "description": "Temporary scope created by `symbolon check`." });
        send_change(check, ("PUT", &format!("/api/admin/scopes/{name}")), &scope).await?;
        let mut client = json!({ "client_name": name, "scope": name });
        if self.kind == TestAppKind::Interactive {
            self.track_for_cleanup("user", Some(name.clone()));
            let profile = Map::from_iter([("name".to_owned(), json!("Test user of `symbolon check`"))]);
            let user = UserBody {
                username: Some(name.clone()),
                password: Some(self.password.clone()),
                profile,
                ..UserBody::default()
            };
            send_change(check, ("POST", "/api/admin/users"), &json!(user)).await?;
            client["redirect_uris"] = json!([REDIRECT_URI]);
        }
        self.track_for_cleanup("client", None);
        let others: Vec<&CheckedNode> =
            check.nodes.iter().filter(|target| target.id.is_some() && target.origin != check.node.origin).collect();
        let path = format!("/api/admin/clients?wait={}&timeout_ms={}", others.len(), REPLICATION_TIMEOUT.as_millis());
        let created = send_change(check, ("POST", &path), &client).await?;
        let ClientSecret { client_id, client_secret } = created.decode()?;
        self.requested.last_mut().expect("the client was begun").id = Some(client_id);
        self.client_secret = client_secret.ok_or("the response has no client_secret")?;
        // A node that has the last change has all earlier ones, too.
        let replicas = created.decode::<Receipt>()?.held_by;
        // `symbolon check loop` runs long enough to report a node that lacks the objects by itself.
        if self.kind == TestAppKind::Service || replicas.len() >= others.len() {
            return Ok(());
        }
        let lacks = |target: &&&CheckedNode| target.id.as_ref().is_none_or(|id| !replicas.contains(id));
        let lacking: Vec<&str> = others.iter().filter(lacks).map(|target| target.name.as_str()).collect();
        Err(format!(
            "the test objects had not replicated to {} after {} s",
            lacking.join(" and "),
            REPLICATION_TIMEOUT.as_secs()
        ))
    }

    fn track_for_cleanup(&mut self, noun: &'static str, id: Option<String>) {
        self.requested.push(TestObject { noun, id });
    }

    /// Removes all test objects. Returns the commands with which to remove any that remain.
    async fn remove(&mut self, check: &CheckRun, interrupts: &mut InterruptSignals) -> Vec<String> {
        let replicated_at = Instant::now() + REPLICATION_TIMEOUT;
        let removal = async {
            while let Some(object) = self.requested.last_mut() {
                delete_with_retries(replicated_at, async || object.delete(check, &self.name).await).await;
                self.requested.pop();
            }
        };
        tokio::select! {
            () = removal => {}
            () = tokio::time::sleep(CLEANUP_TIMEOUT) => {}
            () = interrupts.second_signal() => {}
        }
        self.requested.iter().map(|object| object.delete_command(&self.name)).collect()
    }
}

impl TestObject {
    async fn delete(&mut self, check: &CheckRun, name: &str) -> Deletion {
        if self.id.is_none() {
            match find_client(check, name).await {
                Ok(None) => return Deletion::NotFound,
                Ok(found) => self.id = found,
                Err(_) => return Deletion::Failed,
            }
        }
        let id = path_segment(self.id.as_deref().unwrap_or_default());
        let path = format!("/api/admin/{}s/{id}?wait=all&timeout_ms=500", self.noun);
        let node = &check.node;
        let elsewhere =
            check.nodes.iter().filter(|target| node.has_cluster_credentials() && target.origin != node.origin);
        let elsewhere = elsewhere.map(|target| target.origin.as_str());
        for origin in [node.origin.as_str()].into_iter().chain(elsewhere) {
            match node.send(origin, ("DELETE", &path), None).await {
                Ok(answer) if answer.status < 300 => return Deletion::Done,
                // Only the creating node's 404 counts: other nodes may not have received the object yet.
                Ok(answer) if answer.status == 404 && origin == node.origin => return Deletion::NotFound,
                _ => {}
            }
        }
        Deletion::Failed
    }

    fn delete_command(&self, name: &str) -> String {
        match &self.id {
            Some(id) => format!("symbolon {} delete {id}", self.noun),
            None => format!("symbolon client delete ID, with the ID that `symbolon client list` shows for {name}"),
        }
    }
}

impl InterruptSignals {
    pub(super) fn listen() -> std::io::Result<InterruptSignals> {
        let [one, two, three] = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()].map(signal);
        Ok(InterruptSignals { signals: [one?, two?, three?], is_ending: false })
    }

    /// Resolves at the second signal. The first signal ends the check, and the second aborts the cleanup.
    async fn second_signal(&mut self) {
        if !self.is_ending {
            self.next().await;
        }
        self.next().await;
    }

    /// Resolves at the next signal that asks the command to end.
    pub(super) async fn next(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.signals;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        self.is_ending = true;
    }
}

/// Repeats a deletion until the object is gone. Before `replicated_at`, "not found" is inconclusive, because a load
/// balancer may have chosen a node that has not received the object yet.
async fn delete_with_retries(replicated_at: Instant, mut delete: impl AsyncFnMut() -> Deletion) {
    loop {
        match delete().await {
            Deletion::Done => return,
            Deletion::NotFound if Instant::now() >= replicated_at => return,
            Deletion::NotFound | Deletion::Failed => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

/// Finds a client by its name, if the answer with its id was lost.
async fn find_client(check: &CheckRun, name: &str) -> Result<Option<String>, Failure> {
    let clients = fetch_all::<ClientResponse>(&check.node, "clients").await?;
    Ok(clients.into_iter().find(|(client, _)| client.client_name == name).map(|(client, _)| client.client_id))
}

async fn send_change(check: &CheckRun, endpoint: (&str, &str), body: &Value) -> Result<Reply, String> {
    check.node.call(endpoint, Some(body)).await.map_err(|failure| failure.message().to_owned())
}

/// 256 random bits.
pub(super) fn random_text() -> Zeroizing<String> {
    use base64::Engine;
    let random = crypto::production().bytes::<32>();
    Zeroizing::new(base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(*random))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of attempts that a deletion makes, given the result of each.
    async fn attempts(replication_time: Duration, results: &[Deletion]) -> usize {
        let mut count = 0;
        delete_with_retries(Instant::now() + replication_time, async || {
            count += 1;
            results[count - 1]
        })
        .await;
        count
    }

    #[tokio::test]
    async fn missing_object_counts_as_deleted_only_after_it_had_time_to_replicate() {
        let hour = Duration::from_secs(3600);
        assert_eq!(attempts(hour, &[Deletion::NotFound, Deletion::Done]).await, 2);
        assert_eq!(attempts(Duration::ZERO, &[Deletion::Failed, Deletion::NotFound]).await, 2);
    }
}
