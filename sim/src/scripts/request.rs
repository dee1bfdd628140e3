//! OAuth requests as values, from which scripts derive invalid variants.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use symbolon_core::oauth::{
    ClientCertificate, ClientRequest, DpopProof, Form, Introspect, IssueToken, UserInfo, UserInfoReply,
};

use super::keys::{ATTACKER_KEY, HONEST_KEY, Jwt, certificate, sha256};
use super::*;
use crate::client::api::basic_auth_header;

pub(super) const KIOSK_HOST: &str = "kiosk.example";
static KIOSK_CERTIFICATE: LazyLock<Option<Arc<ClientCertificate>>> =
    LazyLock::new(|| certificate(KIOSK_HOST, 2040, true));

#[derive(Clone, Default)]
pub(super) struct Request {
    pub form: BTreeMap<&'static str, String>,
    pub authorization: Option<String>,
    pub assertion: Option<Jwt>,
    pub proof: Option<Jwt>,
    pub certificate: Option<Arc<ClientCertificate>>,
}

impl Request {
    /// A request to this path in which the app authenticates by its registered method, with its latest secret.
    pub(crate) fn from_app(probe: &Probe, ledger: &Ledger, app: App, path: &str) -> Request {
        let id = app.to_string();
        let request = Request {
            assertion: (app == App::Bank).then(|| Jwt::new(probe, &id, &id)),
            proof: app.uses_dpop().then(|| HONEST_KEY.dpop_proof(probe, path)),
            certificate: KIOSK_CERTIFICATE.clone().filter(|_| app == App::Kiosk),
            form: [("client_id", id)].into(),
            authorization: None,
        };
        match ledger.secrets.get(&app).filter(|secret| !secret.is_empty()) {
            Some(secret) => request.with_secret(app, secret),
            None => request,
        }
    }

    /// A request to the token endpoint.
    pub(crate) fn for_grant(probe: &Probe, ledger: &Ledger, app: App, grant_type: &str) -> Request {
        Request::from_app(probe, ledger, app, "/token").with("grant_type", grant_type)
    }

    /// The request of an app to the userinfo endpoint.
    pub(crate) fn for_userinfo(probe: &Probe, ledger: &Ledger, app: App, token: &str) -> Request {
        let request = Request::from_app(probe, ledger, app, "/userinfo").with("token", token);
        Request { proof: request.proof.map(|proof| proof.with_claim("ath", sha256(token))), ..request }
    }

    pub fn with_secret(&self, app: App, secret: &str) -> Request {
        if app == App::Shop {
            return self.with("client_secret", secret);
        }
        Request { authorization: Some(basic_auth_header(&app.to_string(), secret)), ..self.clone() }
    }

    pub fn with(&self, name: &'static str, value: impl ToString) -> Request {
        let mut other = self.clone();
        other.form.insert(name, value.to_string());
        other
    }

    pub fn without(&self, name: &str) -> Request {
        let mut other = self.clone();
        other.form.remove(name);
        other
    }

    pub fn with_proof(&self, proof: Option<Jwt>) -> Request {
        Request { proof, ..self.clone() }
    }

    /// The same request, with a well-formed DPoP proof that is signed by a thief's key.
    pub(crate) fn with_attacker_key(&self, probe: &Probe) -> Request {
        let stolen = |own: &Jwt| Jwt { claims: own.claims.clone(), ..ATTACKER_KEY.dpop_proof(probe, "") };
        self.with_proof(self.proof.as_ref().map(stolen))
    }

    /// Copies of this request with flawed client authentication or a flawed DPoP proof, each with a description of its
    /// flaw.
    pub(crate) fn invalid_auth_variants(&self, probe: &Probe, app: App) -> Vec<(String, Request)> {
        let mut all = Vec::new();
        if !app.is_public() {
            let bare = Request { form: self.without("client_secret").form, ..Request::default() };
            let bare = bare.with_proof(self.proof.clone());
            all.push(("with an incorrect secret".into(), bare.with_secret(app, "a guess")));
            all.push(("with an empty secret".into(), bare.with_secret(app, "")));
            all.push(("with only the client ID".into(), bare));
        }
        for (defect, jwt) in self.assertion.iter().flat_map(|assertion| assertion.invalid_variants(probe)) {
            all.push((format!("with an assertion {defect}"), Request { assertion: Some(jwt), ..self.clone() }));
        }
        for (defect, jwt) in self.proof.iter().flat_map(|proof| proof.invalid_proofs(probe)) {
            all.push((format!("with a DPoP proof {defect}"), self.with_proof(Some(jwt))));
        }
        all.extend(self.proof.as_ref().map(|_| ("without a DPoP proof".into(), self.with_proof(None))));
        if self.certificate.is_some() {
            let invalid = [
                ("for another host", certificate(&format!("evil.{KIOSK_HOST}"), 2040, true)),
                ("that has expired", certificate(KIOSK_HOST, 2020, true)),
                ("from an unknown CA", certificate(KIOSK_HOST, 2040, false)),
            ];
            for (defect, certificate) in invalid {
                all.push((format!("with a certificate {defect}"), Request { certificate, ..self.clone() }));
            }
        }
        all
    }

    pub fn query(&self) -> String {
        serde_urlencoded::to_string(&self.form).expect("pairs of strings make a query")
    }

    /// The request as a node reads it. Its JWTs get new ids, so that it is never refused as a replay.
    pub(crate) fn to_core(&self, probe: &Probe) -> ClientRequest {
        self.to_core_with_ids(&probe.unique_string(), &probe.unique_string())
    }

    /// The request as a node reads it, with these values of `jti`.
    pub(crate) fn to_core_with_ids(&self, assertion_id: &str, proof_id: &str) -> ClientRequest {
        let form = Form::parse(self.body(assertion_id).as_bytes()).expect("errands send forms");
        let presentation = ClientRequest::new(self.authorization.as_deref(), form);
        presentation
            .with_proof(self.signed_proof(proof_id).map(DpopProof::new))
            .with_certificate(self.certificate.clone())
    }

    /// The value of the `DPoP` header, with this `jti`.
    pub(crate) fn signed_proof(&self, proof_id: &str) -> Option<String> {
        self.proof.as_ref().map(|proof| proof.with_claim("jti", proof_id).to_signed())
    }

    /// The encoded form, with this `jti` in its client assertion.
    pub fn body(&self, assertion_id: &str) -> String {
        let mut query = self.query();
        if let Some(assertion) = &self.assertion {
            query +=
                "&client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer&client_assertion=";
            query += &assertion.with_claim("jti", assertion_id).to_signed();
        }
        query
    }
}

impl Probe {
    pub(super) fn issues_tokens(&self, request: &Request) -> bool {
        self.evaluate(IssueToken(request.to_core(self))).is_ok()
    }

    /// Fails if any of these token requests is granted.
    pub(super) fn expect_rejected<F: AsRef<str>>(
        &self,
        what: &str,
        all: impl IntoIterator<Item = (F, Request)>,
    ) -> Result<()> {
        for (defect, request) in all {
            ensure!(!self.issues_tokens(&request), "tokens were issued for {what} {}", defect.as_ref());
        }
        Ok(())
    }

    /// The introspection response, if the token is active.
    pub fn introspect(&self, ledger: &Ledger, by: App, token: &str) -> Option<Value> {
        let request = Request::from_app(self, ledger, by, "/introspect").with("token", token);
        Some(json!(self.evaluate(Introspect::new(request.to_core(self))).ok()?))
            .filter(|answer| answer["active"] == true)
    }

    pub(super) fn userinfo(&self, request: &Request) -> Option<Value> {
        let token = request.form["token"].clone();
        let question = match &request.proof {
            Some(proof) => UserInfo::by_dpop(token, "POST", Some(DpopProof::new(proof.to_signed()))),
            None => UserInfo::new(token),
        };
        Some(match self.evaluate(question.with_certificate(request.certificate.clone())).ok()? {
            UserInfoReply::Plain(claims) => claims,
            UserInfoReply::Signed(token) => keys::unverified_claims(&token.sign()),
        })
    }
}
