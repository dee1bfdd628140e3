//! Sends an app's requests to the OAuth endpoints, authenticated by the method in the app's profile.

use std::sync::LazyLock;

use symbolon_core::oauth::*;

use super::app_profiles::{KIOSK_HOST, client_and_redirect, has_secret};
use super::*;
use crate::client::api::basic_auth_header;
use crate::client::jwt::{HONEST_KEY, Jwt};

const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// The kiosk's certificate, as a node sees it after a TLS handshake in which the CA was verified.
static KIOSK_CERTIFICATE: LazyLock<Arc<ClientCertificate>> = LazyLock::new(|| {
    let params = rcgen::CertificateParams::new([KIOSK_HOST.to_owned()]).expect("the host is ASCII");
    let signed = params.self_signed(&CertificateKey(HONEST_KEY.public_point())).expect("the parameters are complete");
    Arc::new(ClientCertificate::read(signed.der(), true).expect("the certificate is well formed"))
});

/// An app's request with its credentials.
pub(super) struct AppRequest {
    pub core: ClientRequest,
    /// `None` if the request goes to the core: in core mode, and for mutual TLS, which turmoil mode does not simulate.
    http: Option<HttpRequest>,
}

/// Signs a JWT with an ID that is unique within the run. Nodes also remember the IDs that probes use.
pub(super) fn sign_once(cx: &Client, jwt: &Jwt) -> String {
    jwt.with_claim("jti", format!("jwt-{}", cx.next_serial())).to_signed()
}

impl AppRequest {
    pub fn new(cx: &Client, app: &str, path: &str, form: &str) -> Outcome<AppRequest> {
        AppRequest::with_secret(cx, app, &client_secrets::current_secret(cx, app), path, form)
    }

    pub fn with_secret(cx: &Client, app: &str, secret: &str, path: &str, form: &str) -> Outcome<AppRequest> {
        let mut form = format!("client_id={}&{form}", client_and_redirect(app).0);
        let mut authorization = None;
        match app {
            SHOP => form += &format!("&client_secret={secret}"),
            BANK => {
                let assertion = sign_once(cx, &Jwt::new(&cx.snapshot(), app, app));
                form += &format!("&client_assertion_type={ASSERTION_TYPE}&client_assertion={assertion}");
            }
            // The secret belongs to the MCP server. Its client is public.
            MCP_SERVER => {}
            _ => authorization = has_secret(app).then(|| basic_auth_header(app, secret)),
        }
        let proof =
            [WALLET, BANK].contains(&app).then(|| sign_once(cx, &HONEST_KEY.dpop_proof(&cx.snapshot(), path)));

        let core = ClientRequest::new(authorization.as_deref(), Form::parse(form.as_bytes())?)
            .with_proof(proof.clone().map(DpopProof::new))
            .with_certificate((app == KIOSK).then(|| KIOSK_CERTIFICATE.clone()));
        let headers = Vec::from_iter(proof.map(|proof| ("dpop", proof)));
        let http = (cx.is_http() && app != KIOSK).then(|| HttpRequest {
            authorization,
            headers,
            ..post_encoded(path, form)
        });
        Ok(AppRequest { core, http })
    }

    pub async fn request_tokens(self, cx: &Client) -> Outcome<Value> {
        Ok(match self.http {
            Some(request) => cx.send(request).await?.json()?,
            None => json!(cx.try_execute(IssueToken(self.core)).await?.sign()),
        })
    }

    /// An inactive token is a refusal.
    pub async fn introspect(self, cx: &Client) -> Outcome {
        let reply = match self.http {
            Some(request) => cx.send(request).await?.json()?,
            None => json!(cx.try_execute(Introspect::new(self.core)).await?),
        };
        refuse_unless(reply["active"] == true, "inactive")
    }

    pub async fn revoke(self, cx: &Client) -> Outcome {
        match self.http {
            Some(request) => cx.send(request).await.map(drop),
            None => cx.try_execute(Revoke::new(self.core)).await,
        }
    }

    /// Pushes an authorization request, and returns its `request_uri`.
    pub async fn push(self, cx: &Client) -> Outcome<String> {
        Ok(match self.http {
            Some(request) => string_field(&cx.send(request).await?.json()?, "request_uri")?,
            None => cx.try_execute(PushRequest(self.core)).await?.request_uri,
        })
    }
}

/// Signs the kiosk's certificate with the simulated cryptography.
struct CertificateKey(symbolon_core::crypto::PublicPoint);

impl rcgen::PublicKeyData for CertificateKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}

impl rcgen::SigningKey for CertificateKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        Ok(HONEST_KEY.sign(message).to_vec())
    }
}
