//! Authenticates Kubernetes pods that want to join. A new pod presents a token of its service account, and a member
//! verifies it at the API server of Kubernetes.
//!
//! The pod must also prove the link secret. It cannot yet authenticate the member that it contacts, so it might send
//! the token to an impostor, who cannot use it without the secret.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};

use zeroize::Zeroizing;

use crate::crypto::secret_text;
use crate::formats::urls;
use crate::net::client::Client;
use crate::ports::{BoxFuture, PodTokenError, PodVerifier};

/// The audience that a token must have. A token for another audience, such as the API server, is refused.
const AUDIENCE: &str = "symbolon";
/// The directory in which every pod finds its own token, and the CA of the API server.
pub const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The longest token that is read, in bytes.
pub const MAX_TOKEN_BYTES: u64 = 16 << 10;

/// A client for the API server of the Kubernetes cluster in which this node runs.
pub struct KubernetesClient {
    /// The account whose pods may be nodes, as `NAMESPACE/NAME`.
    pub account: String,
    /// The origin of the API server.
    pub origin: String,
    /// The directory with the token of this pod, and the CA of the API server.
    pub files: PathBuf,
}

impl KubernetesClient {
    /// A client for the Kubernetes API server, located in the standard way for a pod.
    ///
    /// # Errors
    /// A message: this process does not run in a pod.
    #[allow(clippy::disallowed_methods, reason = "by these names every program in a pod finds the interface")]
    pub fn for_this_pod(account: &str) -> Result<KubernetesClient, String> {
        let variable = |name: &str| {
            std::env::var(name)
                .map_err(|_| format!("{name} is not set, so this process is not running in a Kubernetes pod"))
        };
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        Ok(KubernetesClient {
            account: account.to_owned(),
            origin: urls::join_origin("https", &host, port),
            files: SERVICE_ACCOUNT_DIR.into(),
        })
    }

    /// The status of the API server's review of a token.
    async fn review_token(&self, token: &str) -> Result<Value, String> {
        let own_token = read_token(&self.files.join("token"))?;
        let client = Client::new(Some(&self.files.join("ca.crt")))?;
        let review = json!({
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": { "token": token, "audiences": [AUDIENCE] },
        });
        let bearer = Zeroizing::new(format!("Bearer {}", *own_token));
        let endpoint = ("POST", "/apis/authentication.k8s.io/v1/tokenreviews");
        let response = client.send(&self.origin, endpoint, &[("authorization", &bearer)], Some(&review)).await?;
        Ok(response.require_success(&self.origin)?.body["status"].clone())
    }
}

impl PodVerifier for Arc<KubernetesClient> {
    fn whose(&self, token: Zeroizing<String>) -> BoxFuture<Result<String, String>> {
        let outcome = self.verify_token(token);
        Box::pin(async move { outcome.await.map_err(|error| error.to_string()) })
    }

    fn verify_token(&self, token: Zeroizing<String>) -> BoxFuture<Result<String, PodTokenError>> {
        let client = self.clone();
        Box::pin(async move {
            let status = client.review_token(&token).await.map_err(PodTokenError::Unverified)?;
            authenticated_pod(&status, &client.account).map_err(PodTokenError::Rejected)
        })
    }
}

/// The token in a file.
///
/// # Errors
/// A message that names the file.
pub fn read_token(path: &Path) -> Result<Zeroizing<String>, String> {
    let text = secret_text::read(path, MAX_TOKEN_BYTES).map_err(|error| format!("{}: {error}", path.display()))?;
    match text.trim() {
        "" => Err(format!("{}: the file does not contain a token", path.display())),
        token => Ok(token.to_owned().into()),
    }
}

/// The name of the pod that a token review names, if the pod has this service account.
fn authenticated_pod(status: &Value, account: &str) -> Result<String, String> {
    let is_for_us = || status["audiences"].as_array().is_some_and(|all| all.iter().any(|one| one == AUDIENCE));
    if status["authenticated"] != true || !is_for_us() {
        return Err(format!(
            "the token is invalid: it must not have expired and must be issued for the audience {AUDIENCE}"
        ));
    }
    let user = status["user"]["username"].as_str().unwrap_or_default();
    let token_account = user.strip_prefix("system:serviceaccount:").map(|name| name.replacen(':', "/", 1));
    if token_account.as_deref() != Some(account) {
        return Err(format!("{user} is not the service account {account}"));
    }
    let pod = status["user"]["extra"]["authentication.kubernetes.io/pod-name"][0].as_str();
    let pod = pod.ok_or("the token is not bound to a pod: it must come from a projected volume")?;
    Ok(pod.to_owned())
}
