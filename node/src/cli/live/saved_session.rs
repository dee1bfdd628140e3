//! Sessions at remote nodes: `login` saves a session in a file that only its owner can read, and other commands use it.

use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;
use symbolon_api::auth::{Credentials, CurrentSession};
use symbolon_api::error::ErrorBody;
use zeroize::Zeroizing;

use super::connection::{GlobalArgs, RemoteNode};
use super::show;
use crate::cli::reply::Reply;
use crate::cli::{Failure, env_var, prompt_for_password};
use symbolon_server::net::client::Client;
use symbolon_server::storage::permissions::{GROUP_AND_OTHERS, RestrictOutcome, restrict_permissions};

/// Signs in.
#[derive(clap::Args)]
pub(in crate::cli) struct LoginArgs {
    /// The CA certificate used to verify the node's certificate.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The username. The password and, if required, a two-factor code are read from standard input.
    #[arg(long, default_value = "admin")]
    user: String,
}

/// A session as it is stored in the session file.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedSession {
    pub(super) origin: String,
    pub(super) ca: Option<PathBuf>,
    pub(super) cookie: Zeroizing<String>,
}

impl LoginArgs {
    pub(super) fn run(&self, globals: &GlobalArgs) -> Result<(), Failure> {
        let missing = || Failure::Usage("login requires --url, such as --url https://id.example.org".into());
        let origin = globals.url()?.ok_or_else(missing)?.trim_end_matches('/').to_owned();
        let ca = self.ca.as_deref().map(std::path::absolute).transpose();
        let ca = ca.map_err(|problem| Failure::Usage(format!("--ca: {problem}")))?;
        let client = Client::new(ca.as_deref()).map_err(Failure::Usage)?;
        client.check_origin(&origin).map_err(Failure::Usage)?;
        let password = prompt_for_password(&format!("Password for {} at {origin}", self.user))?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|problem| Failure::Failed(problem.to_string()))?;
        let mut body = Credentials { username: self.user.clone(), password, code: None };
        let endpoint = ("POST", "/api/auth/login");
        let log_in =
            |body: &Credentials| runtime.block_on(client.send_request(&origin, endpoint, None, Some(&json!(body))));
        let mut response = log_in(&body).map_err(Failure::Failed)?;
        if ErrorBody::deserialize(&response.body).is_ok_and(|body| body.error == "second_factor_required") {
            body.code = Some(prompt_for_password("Authenticator app code or recovery code")?);
            response = log_in(&body).map_err(Failure::Failed)?;
        }
        let response = response.require_success(&origin).map_err(Failure::Failed)?;
        let session: CurrentSession = Reply::new(&origin, endpoint, response.body).decode()?;
        if !session.admin && session.helper != Some(true) {
            return Err(Failure::Failed(format!(
                "{} is neither an administrator nor a help desk member: sign in as another user with --user",
                self.user
            )));
        }
        let cookie = response
            .cookie
            .ok_or_else(|| Failure::Failed(format!("{origin}: the sign-in response contains no session cookie")))?;
        let session_file = session_path()?;
        SavedSession { origin: origin.clone(), ca, cookie }.write(&session_file)?;
        show::line(&format!(
            "signed in to {origin} as {}; the session is saved in {}",
            self.user,
            session_file.display()
        ))
    }
}

/// Ends the session, and deletes the saved copy.
pub(super) async fn log_out(node: &RemoteNode) -> Result<(), Failure> {
    node.call(("POST", "/api/auth/logout"), None).await?;
    let session_file = session_path()?;
    std::fs::remove_file(&session_file)
        .map_err(|problem| Failure::Failed(format!("{}: {problem}", session_file.display())))?;
    show::line("signed out")
}

impl SavedSession {
    /// Reads the saved session for one of these nodes.
    pub(super) fn read(urls: &[String]) -> Result<SavedSession, Failure> {
        let mut urls = urls.iter().map(|url| url.trim_end_matches('/'));
        let named = urls.clone().next().unwrap_or_default();
        let not_signed_in = || Failure::Failed(format!("sign in first: symbolon login --url {named}"));
        let session_file = session_path()?;
        for path in session_file.ancestors().take(2) {
            if let Ok(RestrictOutcome::Tightened { from, to }) = restrict_permissions(path, GROUP_AND_OTHERS) {
                eprintln!("symbolon: warning: changed the mode of {} from {from:03o} to {to:03o}", path.display());
            }
        }
        let saved: SavedSession = serde_json::from_slice(&std::fs::read(session_file).map_err(|_| not_signed_in())?)
            .map_err(|_| not_signed_in())?;
        if urls.any(|url| saved.origin == url) { Ok(saved) } else { Err(not_signed_in()) }
    }

    /// Replaces the session file atomically, so that no reader sees a partial file.
    fn write(&self, session_file: &Path) -> Result<(), Failure> {
        let text = Zeroizing::new(serde_json::to_vec(self).unwrap_or_default());
        let temporary = session_file.with_extension("new");
        let write = || -> std::io::Result<()> {
            let directory = session_file.parent().unwrap_or(Path::new("."));
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
            std::fs::remove_file(&temporary).or_else(|problem| match problem.kind() {
                std::io::ErrorKind::NotFound => Ok(()),
                _ => Err(problem),
            })?;
            let mut file = std::fs::OpenOptions::new().create_new(true).write(true).mode(0o600).open(&temporary)?;
            file.write_all(&text)?;
            std::fs::rename(&temporary, session_file)
        };
        write().map_err(|problem| Failure::Failed(format!("{}: {problem}", session_file.display())))
    }
}

fn session_path() -> Result<PathBuf, Failure> {
    let home = env_var("XDG_STATE_HOME").map(PathBuf::from);
    let home = home.or_else(|| env_var("HOME").map(|home| Path::new(&home).join(".local/state")));
    let home =
        home.ok_or_else(|| Failure::Usage("cannot locate the session file: set HOME or XDG_STATE_HOME".into()))?;
    Ok(home.join("symbolon/session.json"))
}
