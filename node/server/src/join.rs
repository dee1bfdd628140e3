//! Joins a new node to a cluster. The node presents its invitation, or its host's Kerberos ticket, to a member, and
//! receives the member list. This happens before the node first serves requests, and writes two files next to its
//! identity.

use std::fs;
use std::io;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use hyper::{HeaderMap, Request, Response};
use serde_json::{Value, json};
use symbolon_base::acme::AcmeSection;
use symbolon_base::certificate::{
    CertificateFiles, IssuedCertificate, SignedCertificateRequest, request_signing_input,
};
use symbolon_base::cluster::kubernetes;
use symbolon_base::cluster::peer_http::SECRET_HEADER;
use symbolon_base::config::Settings;
use symbolon_base::config::cluster_file::ClusterFile;
use symbolon_base::crypto::secret_text::{self, SecretFileError};
use symbolon_base::crypto::{identity, provider as crypto};
use symbolon_base::directory;
use symbolon_base::formats::urls::with_default_scheme;
use symbolon_base::net::client::{Client, NodeResponse, ServerTrust};
use symbolon_base::pki::tls::ExpectedCertificate;
use symbolon_base::ports::{BoxFuture, Clock as _, Ticket, TicketReply};
use symbolon_base::runtime::clock::SystemClock;
use symbolon_core::admin::{Invitation, PeerInfo, SharedClusterSettings, fingerprint, join_message, welcome_message};
use symbolon_core::config::host_of;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{
    Crypto, PublicPoint, Signature, ml_kem_from_spki_der, node_id, p256_from_spki_der, spki_der_ml_kem, spki_der_p256,
};
use symbolon_core::link::{RequestTarget, SecretMode, Secrets, UNKNOWN_RECIPIENT};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{PinnedPeer, Roster, Statement};
use symbolon_core::wire::row;
use zeroize::Zeroizing;

use crate::storage::store::write_peers;

const UNPARSABLE_RESPONSE: &str = "the response cannot be parsed";
/// The endpoint at which a member admits invited nodes.
const JOIN_PATH: &str = "/api/gossip/join";
/// The endpoint for new nodes whose hosts prove themselves by a Kerberos ticket.
const REGISTER_PATH: &str = "/api/gossip/register-kem";
/// The endpoint that gives invitations to pods of Kubernetes.
const POD_PATH: &str = "/api/gossip/pod";
/// The prefix that, followed by a member's origin, replaces an invitation. The node then authenticates with a Kerberos
/// ticket.
const KERBEROS_PREFIX: &str = "kerberos:";
/// The prefix that, followed by the origin of the members' Kubernetes service, replaces an invitation. The node then
/// authenticates as a pod.
const KUBERNETES_PREFIX: &str = "kubernetes:";
/// The longest invitation that is read from a file, in bytes: an address and a code.
const MAX_INVITATION_BYTES: u64 = 4096;

/// Joins the cluster that invited this node, or that admits this node's host.
///
/// # Errors
/// A message: what is wrong with the invitation, the ticket, the answer or the configuration.
pub async fn join(settings: &Settings, string: &str) -> Result<(), String> {
    let mut newcomer = joining_node(settings)?;
    newcomer.certificate_files = CertificateFiles::from_settings(settings);
    let string = string.trim();
    let welcome = match (string.strip_prefix(KERBEROS_PREFIX), string.strip_prefix(KUBERNETES_PREFIX)) {
        (Some(member), _) => newcomer.present_ticket(&with_default_scheme(member)).await?,
        (_, Some(members)) => {
            let invitation =
                newcomer.request_invitation(&with_default_scheme(members), &settings.kubernetes_token_file).await?;
            newcomer.present_invitation(&invitation).await?
        }
        _ => newcomer.present_invitation(string).await?,
    };
    welcome.save(settings).map_err(|e| format!("{}: {e}", settings.cluster_file().display()))?;
    install_certificate(settings, welcome.certificate.as_ref());
    for problem in &welcome.key_cache_warnings {
        tracing::warn!(problem, "this node signs with new keys");
    }
    match welcome.acme.map_or(Ok(false), |section| section.merge_into_config(settings)) {
        Ok(true) => tracing::info!(file = %settings.file.display(), "added the cluster's ACME options"),
        Ok(false) => {}
        Err(problem) => tracing::warn!(
            problem,
            "the cluster uses ACME, but its options cannot be added to this node: copy the section [acme] from a member"
        ),
    }
    Ok(())
}

/// Exchanges this pod's service account token for an invitation from the member at `origin`.
///
/// # Errors
/// A message: the token or the link secret is missing or rejected, or the member cannot invite nodes yet.
pub async fn request_pod_invitation(settings: &Settings, origin: &str) -> Result<Zeroizing<String>, String> {
    joining_node(settings)?.request_invitation(origin, &settings.kubernetes_token_file).await
}

/// The node with these settings, on the real network.
fn joining_node(settings: &Settings) -> Result<JoiningNode<'_>, String> {
    let keys = identity::load(&settings.identity_file, settings.identity_key.as_ref(), &crypto::production());
    let keys = keys.map_err(|e| e.to_string())?;
    let secrets = settings.link.load_secrets().map_err(|e| e.to_string())?;
    // This node does not know the cluster's CA yet, so the certificate is not verified. The inviter's signature,
    // Kerberos or the link secret authenticates the response instead.
    let transport: JoinTransport = Box::new(|origin, request| {
        Box::pin(async move { Client::with_trust(ServerTrust::Anybody, None)?.exchange(&origin, request).await })
    });
    Ok(JoiningNode::new(
        keys,
        &settings.address,
        cluster_name_and_issuer(settings),
        secrets,
        crypto::production(),
        transport,
    ))
}

/// Installs the certificate that a member signed, so that clients that trust the other nodes trust this one, too. If
/// none was issued, the node keeps its present certificate.
fn install_certificate(settings: &Settings, issued: Option<&IssuedCertificate>) {
    let Some(ca_files) =
        CertificateFiles::from_settings(settings).filter(|ca_files| ca_files.join_request().is_some())
    else {
        return;
    };
    let Some(issued) = issued else {
        tracing::info!("the contacted member did not issue a TLS certificate; requesting one from the other members");
        return;
    };
    let now = SystemClock::default().now().wall;
    match ca_files
        .install(issued, &ExpectedCertificate::from_settings(settings), now)
        .and_then(|()| ca_files.adopt_ca(&issued.authority))
    {
        Ok(()) => {
            tracing::info!("the cluster CA issued this node's TLS certificate, which will be renewed automatically")
        }
        Err(problem) => tracing::warn!(problem, "cannot install the TLS certificate issued by the cluster CA"),
    }
}

/// The invitation that `init --join` left for the first start; `None` if there is none.
///
/// # Errors
/// The file cannot be read, or everybody can read it.
pub fn stored_invitation(settings: &Settings) -> Result<Option<Zeroizing<String>>, String> {
    let path = settings.invitation_file();
    match secret_text::read(&path, MAX_INVITATION_BYTES) {
        Ok(invitation) => Ok(Some(invitation)),
        Err(SecretFileError::Io(e)) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

/// Removes the invitation after the node has joined.
///
/// # Errors
/// A message: the file cannot be removed.
pub fn remove_invitation(settings: &Settings) -> Result<(), String> {
    let path = settings.invitation_file();
    remove_if_exists(&path).map_err(|e| format!("{}: {e}", path.display()))
}

/// Removes a file, if it exists.
fn remove_if_exists(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

/// The name and the issuer of the cluster that a node is configured for.
fn cluster_name_and_issuer(settings: &Settings) -> (&str, &str) {
    (&settings.cluster_name, &settings.issuer)
}

/// Sends a request to the member at an origin, and returns its response or an error message.
pub type JoinTransport =
    Box<dyn Fn(String, Request<Full<Bytes>>) -> BoxFuture<Result<Response<Bytes>, String>> + Send + Sync>;

/// This node, as it introduces itself to the cluster that it joins.
pub struct JoiningNode<'a> {
    info: PeerInfo,
    keys: IdentityKeys,
    /// The name and the issuer of the cluster.
    cluster: (&'a str, &'a str),
    secrets: Secrets,
    certificate_files: Option<CertificateFiles>,
    crypto: Crypto,
    transport: JoinTransport,
    join_message: Vec<u8>,
}

impl<'a> JoiningNode<'a> {
    /// A node at this address that wants to join the cluster with this name and issuer. It requests no certificate.
    pub fn new(
        keys: IdentityKeys,
        address: &str,
        cluster: (&'a str, &'a str),
        secrets: Secrets,
        crypto: Crypto,
        transport: JoinTransport,
    ) -> JoiningNode<'a> {
        let info = PeerInfo {
            node: keys.node(),
            gossip_key: keys.gossip_key(),
            kem_key: Box::new(*keys.kem_key()),
            address: address.to_owned(),
            terms: SharedClusterSettings {
                cluster: Some(cluster.0.to_owned()),
                issuer: Some(cluster.1.to_owned()),
                inviter: None,
            },
        };
        JoiningNode {
            join_message: join_message(&info),
            info,
            keys,
            cluster,
            secrets,
            certificate_files: None,
            crypto,
            transport,
        }
    }

    /// The request to join. It contains everything for which this node might refuse the answer, so that the member can compare it first, and admits
    /// no node that could not stay.
    fn join_request(&self) -> Value {
        json!({
            "node_id": self.info.node.to_string(),
            "kem_public_key_der": encode_base64(&spki_der_ml_kem(&self.info.kem_key)),
            "gossip_signing_pub_key_der": encode_base64(&spki_der_p256(&self.info.gossip_key)),
            "address": self.info.address,
            "cluster": self.info.terms.cluster,
            "issuer": self.info.terms.issuer,
            "requires_secret": self.secrets.mode() == SecretMode::Required,
            "certificate": self.certificate_request(),
        })
    }

    fn certificate_request(&self) -> Option<SignedCertificateRequest> {
        let wanted = self.certificate_files.as_ref()?.join_request()?;
        let signature = encode_base64(&self.keys.signer().sign(&request_signing_input(&self.join_message, &wanted)));
        Some(SignedCertificateRequest { wanted, signature })
    }

    fn signature(&self) -> String {
        encode_base64(&self.keys.signer().sign(&self.join_message))
    }

    /// Presents an invitation to the member that it names, and verifies the response.
    ///
    /// # Errors
    /// A message: the invitation is malformed or refused, or the response is not authentic.
    pub async fn present_invitation(&self, string: &str) -> Result<JoinResponse, String> {
        let (origin, invitation) =
            parse_invitation(string).ok_or("the invitation is invalid: create one with `symbolon node invite`")?;
        let key = invitation.key(&self.crypto);
        let mut node = self.join_request();
        node["inviter"] = json!(encode_base64(&invitation.fingerprint));
        let request = json!({
            "node": node,
            "invitation": encode_base64(&key.public()),
            "by_invitation": encode_base64(&key.sign(&self.join_message)),
            "by_newcomer": self.signature(),
        });
        let endpoint = RequestTarget { to: invitation.fingerprint, path: JOIN_PATH };
        let (_, answer) = self.send(&origin, endpoint, None, request).await?;
        let welcome = JoinResponse::verify(&answer, self.cluster, &invitation, &self.keys, &self.crypto);
        welcome.map_err(|problem| format!("{origin}: {problem}"))
    }

    /// Exchanges the pod's service account token for an invitation. The member also requires the link secret, so the token alone is worth nothing
    /// to an eavesdropper or an impostor.
    async fn request_invitation(&self, origin: &str, token_file: &Path) -> Result<Zeroizing<String>, String> {
        let endpoint = RequestTarget { to: UNKNOWN_RECIPIENT, path: POD_PATH };
        if self.secrets.sign_request(endpoint, b"").is_none() {
            return Err("joining as a pod requires the same link secret on all nodes: set link.secret_file".into());
        }
        let token = kubernetes::read_token(token_file)?;
        let (_, answer) = self.send(origin, endpoint, None, json!({ "token": *token })).await?;
        let invitation = answer["invitation"].as_str().ok_or_else(|| format!("{origin}: {UNPARSABLE_RESPONSE}"))?;
        Ok(invitation.to_owned().into())
    }

    /// Joins by a Kerberos ticket, which proves this host to the member, and the member to this host.
    async fn present_ticket(&self, origin: &str) -> Result<JoinResponse, String> {
        let kerberos = directory::kerberos::implementation();
        let kerberos =
            kerberos.ok_or("this binary has no Kerberos support: compile it with the `kerberos` feature")?;
        let failed = |problem: String| format!("Kerberos: {problem}");
        let ticket = kerberos.ask(host_of(&self.info.address), host_of(origin), self.join_message.clone());
        let Ticket { token, check } = ticket.await.map_err(failed)?;
        let mut request = self.join_request();
        request["by_newcomer"] = json!(self.signature());
        let ticket = format!("Negotiate {}", STANDARD.encode(token));
        let endpoint = RequestTarget { to: UNKNOWN_RECIPIENT, path: REGISTER_PATH };
        let (headers, answer) = self.send(origin, endpoint, Some(ticket), request).await?;
        let unparsable = || format!("{origin}: {UNPARSABLE_RESPONSE}");
        let presented = headers.get(WWW_AUTHENTICATE).and_then(|header| header.to_str().ok());
        let presented = presented.and_then(|header| STANDARD.decode(header.strip_prefix("Negotiate ")?).ok());
        let (payload, signature) = signed_text(&answer).ok_or_else(unparsable)?;
        let text = welcome_message(self.info.node, payload);
        check(TicketReply { answer: &presented.ok_or_else(unparsable)?, text: &text, signature: &signature })
            .map_err(failed)?;
        let welcome = JoinResponse::parse(payload, self.cluster).and_then(|welcome| {
            welcome.verify_membership(&self.keys, &self.crypto)?;
            Ok(welcome)
        });
        welcome.map_err(|problem| format!("{origin}: {problem}"))
    }

    /// Sends a request to a member. Both sides prove the secret of the link, if there is one.
    async fn send(
        &self,
        origin: &str,
        endpoint: RequestTarget<'_>,
        ticket: Option<String>,
        body: Value,
    ) -> Result<(HeaderMap, Value), String> {
        let body = body.to_string();
        let proof = self.secrets.sign_request(endpoint, body.as_bytes());
        let mut request = Request::post(endpoint.path).header(CONTENT_TYPE, "application/json");
        if let Some(ticket) = ticket {
            request = request.header(AUTHORIZATION, ticket);
        }
        if let Some(proof) = &proof {
            request = request.header(SECRET_HEADER, encode_base64(proof.header()));
        }
        let response =
            (self.transport)(origin.to_owned(), request.body(body.into()).map_err(|e| e.to_string())?).await?;
        let answer = NodeResponse::from_http(&response).require_success(origin)?;
        let presented = response.headers().get(SECRET_HEADER).and_then(|value| URL_SAFE_NO_PAD.decode(value).ok());
        match proof.map_or(Ok(()), |proof| proof.verify_response(presented.as_deref(), response.body())) {
            Ok(()) => Ok((response.into_parts().0.headers, answer.body)),
            Err(status) => Err(format!(
                "{origin}: {status}: the response was not authenticated with the secret in link.secret_file"
            )),
        }
    }
}

/// Parses an invitation into the origin of the member to contact, and the credential to present.
pub fn parse_invitation(string: &str) -> Option<(String, Invitation)> {
    let (address, code) = string.trim().rsplit_once('/')?;
    let code: [u8; 32] = URL_SAFE_NO_PAD.decode(code).ok()?.try_into().ok()?;
    let (fingerprint, seed) = code.split_first_chunk::<16>()?;
    Some((
        with_default_scheme(address),
        Invitation { fingerprint: *fingerprint, seed: seed.try_into().map(Zeroizing::new).ok()? },
    ))
}

/// The origin of the member that this invitation names; `None` if the string is not an invitation.
pub fn inviter_origin(string: &str) -> Option<String> {
    let string = string.trim();
    match string.strip_prefix(KERBEROS_PREFIX).or_else(|| string.strip_prefix(KUBERNETES_PREFIX)) {
        Some(member) => Some(with_default_scheme(member)),
        None => parse_invitation(string).map(|(origin, _)| origin),
    }
}

/// Whether this join string is shared by all pods of a cluster, including the pod that starts the cluster.
pub fn is_for_pods(string: &str) -> bool {
    string.trim().starts_with(KUBERNETES_PREFIX)
}

/// The signed text in a member's answer, and its signature.
fn signed_text(answer: &Value) -> Option<(&str, Vec<u8>)> {
    Some((answer["welcome"].as_str()?, decode_base64(&answer["signature"])?))
}

fn encode_base64(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn decode_base64(text: &Value) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.as_str()?).ok()
}

/// Checks that an option has the same value in the cluster as on this node.
fn check_option_matches(option: &str, theirs: &Value, ours: &str) -> Result<(), String> {
    match theirs.as_str() {
        Some(theirs) if theirs == ours => Ok(()),
        Some(theirs) => Err(format!("{option} is {theirs:?} in the cluster, but {ours:?} on this node")),
        None => Err(format!("the response does not include {option}")),
    }
}

/// The answer of a member to a node that joins.
#[derive(Debug)]
pub struct JoinResponse {
    /// The cluster key, and the statements that say who belongs to the cluster.
    pub file: ClusterFile,
    /// The other nodes.
    pub peers: Vec<PinnedPeer>,
    /// The new node's certificate, if the member has the cluster CA.
    pub certificate: Option<IssuedCertificate>,
    /// The ACME options that the new node inherits, if the member uses ACME.
    pub acme: Option<AcmeSection>,
    /// A warning for each app that may reject the new node's tokens until it refreshes its cached keys.
    pub key_cache_warnings: Vec<String>,
}

impl JoinResponse {
    /// Parses a member's answer to a join request, and checks that the node that made the invitation signed it.
    ///
    /// # Errors
    /// A message for the operator: the answer is unreadable, belongs to another cluster, or is not signed.
    pub fn open(
        answer: &Value,
        settings: &Settings,
        invitation: &Invitation,
        keys: &IdentityKeys,
    ) -> Result<JoinResponse, String> {
        JoinResponse::verify(answer, cluster_name_and_issuer(settings), invitation, keys, &crypto::production())
    }

    fn verify(
        answer: &Value,
        cluster: (&str, &str),
        invitation: &Invitation,
        keys: &IdentityKeys,
        crypto: &Crypto,
    ) -> Result<JoinResponse, String> {
        let (payload, signature) = signed_text(answer).ok_or(UNPARSABLE_RESPONSE)?;
        let signature = signature.try_into().map_err(|_| UNPARSABLE_RESPONSE)?;
        let welcome = JoinResponse::parse(payload, cluster)?;
        welcome.verify_inviter(invitation, keys.node(), payload, &signature, crypto)?;
        welcome.verify_membership(keys, crypto)?;
        Ok(welcome)
    }

    /// Parses the text of a member's answer, and checks that it is about the cluster with this name and issuer.
    fn parse(payload: &str, (name, issuer): (&str, &str)) -> Result<JoinResponse, String> {
        let answer: Value = serde_json::from_str(payload).map_err(|_| UNPARSABLE_RESPONSE)?;
        check_option_matches("cluster.name", &answer["cluster"], name)?;
        check_option_matches("cluster.issuer", &answer["issuer"], issuer)?;
        Ok(JoinResponse::read(&answer).ok_or(UNPARSABLE_RESPONSE)?)
    }

    fn read(answer: &Value) -> Option<JoinResponse> {
        let key: PublicPoint = decode_base64(&answer["cluster_key"])?.try_into().ok()?;
        let statements = answer["statements"].as_array()?.iter();
        let statements =
            statements.map(|text| Statement::from_bytes(&decode_base64(text)?)).collect::<Option<_>>()?;
        let peer = |peer: &Value| {
            let gossip_key = p256_from_spki_der(&decode_base64(&peer["gossip_signing_pub_key_der"])?)?;
            let kem_key = Box::new(ml_kem_from_spki_der(&decode_base64(&peer["kem_public_key_der"])?)?);
            let node = NodeId(node_id(&gossip_key));
            Some(PinnedPeer::new(node, gossip_key, kem_key, peer["address"].as_str()?))
        };
        let peers = answer["peers"].as_array()?.iter().map(peer).collect::<Option<_>>()?;
        // An inviter without the CA key sends no certificate.
        let certificate = serde_json::from_value(answer["certificate"].clone()).ok();
        let acme = serde_json::from_value(answer["acme"].clone()).ok();
        let key_cache_warnings = serde_json::from_value(answer["key_cache_warnings"].clone()).unwrap_or_default();
        Some(JoinResponse { file: ClusterFile { key, statements }, peers, certificate, acme, key_cache_warnings })
    }

    /// Checks that the node that made the invitation signed the whole answer. Otherwise an on-path attacker could leave
    /// out which nodes were expelled.
    fn verify_inviter(
        &self,
        invitation: &Invitation,
        newcomer: NodeId,
        payload: &str,
        signature: &Signature,
        crypto: &Crypto,
    ) -> Result<(), &'static str> {
        let key = &self.file.key;
        let inviter = self.peers.iter().find(|peer| fingerprint(key, &peer.gossip_key) == invitation.fingerprint);
        let inviter =
            inviter.ok_or("the node that created the invitation is not a member of the responding cluster")?;
        let signer = crypto.ecdsa.verifying_key(&inviter.gossip_key);
        match signer.is_some_and(|signer| signer.verify(&welcome_message(newcomer, payload), signature)) {
            true => Ok(()),
            false => Err(
                "the response was not signed by the inviting node: the invitation's address must point to that node",
            ),
        }
    }

    /// Checks that this node, and all peers that the answer names, are members according to the answer's signed
    /// statements.
    fn verify_membership(&self, keys: &IdentityKeys, crypto: &Crypto) -> Result<(), &'static str> {
        let ClusterFile { key, statements } = &self.file;
        let roster = Roster::from_statements(*key, statements, crypto);
        match roster.is_member(keys.node()) && self.peers.iter().all(|peer| roster.is_member(peer.node)) {
            true => Ok(()),
            false => {
                Err("the response does not prove that this node and all listed peers are members of the cluster")
            }
        }
    }

    /// Writes the peers first, because the node counts as a member as soon as the cluster file exists.
    fn save(&self, settings: &Settings) -> io::Result<()> {
        let rows = self.peers.iter().map(|peer| (peer.node.0.to_vec(), row::encode_pinned(peer)));
        write_peers(&settings.peers_file(), rows)?;
        let path = settings.cluster_file();
        // `init` may have left a cluster file for a node that begins a cluster of its own.
        remove_if_exists(&path)?;
        self.file.write(&path)
    }
}
