//! Operations in which a service provider signs users in with SAML, and an administrator replaces its certificate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_core::admin::SetDenial;
use symbolon_core::apps::saml::{DeleteSamlCertificate, SignOn, SignOnStep, Status};

use super::browser::SESSION_COOKIE;
use super::sign_in::SIGN_IN;
use super::*;
use crate::client::browser::text_between;
use crate::scripts::request::Request;
use crate::scripts::sessions::BrowserSession;

const ENTITY_ID: &str = "https://sp.example/metadata";
const ACS_URL: &str = "https://sp.example/acs";
const REQUEST_ID: &str = "_request";

/// A SAML app, and a browser in which a user is signed in.
struct ServiceProvider {
    node: HttpNode,
    app: String,
    session: BrowserSession,
}

/// DEFLATE with one uncompressed block.
pub(crate) fn deflate(text: &str) -> Vec<u8> {
    let length = u16::try_from(text.len()).expect("a request is short");
    [&[1][..], &length.to_le_bytes(), &(!length).to_le_bytes(), text.as_bytes()].concat()
}

fn extract_certificates(xml: &str) -> Vec<&str> {
    xml.split("<ds:X509Certificate>").skip(1).filter_map(|rest| rest.split('<').next()).collect()
}

impl ServiceProvider {
    async fn open(&self, request: HttpRequest) -> Result<Page> {
        let mut browser = Browser::default().with_cookie(SESSION_COOKIE, &self.session.cookie);
        self.node.browse(&mut browser, request).await
    }

    /// Sends an `AuthnRequest` with these further attributes, over either binding.
    async fn send_authn_request(&self, attributes: &str) -> Result<Page> {
        let xml = format!(
            "<AuthnRequest xmlns='urn:oasis:names:tc:SAML:2.0:protocol' ID='{REQUEST_ID}' Version='2.0' {attributes}>\
             <Issuer xmlns='urn:oasis:names:tc:SAML:2.0:assertion'>{ENTITY_ID}</Issuer></AuthnRequest>"
        );
        let (sso, parameters) =
            (format!("/saml/{}/sso", self.app), Request::default().with("RelayState", XSS_PAYLOAD));
        if self.node.one_in(2) {
            let query = parameters.with("SAMLRequest", STANDARD.encode(deflate(&xml))).query();
            return self.open(get(&format!("{sso}?{query}"))).await;
        }
        // A form from another site carries no cookie.
        let form = post_encoded(&sso, parameters.with("SAMLRequest", STANDARD.encode(xml)).query());
        let page = self.node.send(form).await?;
        match page.next_url() {
            Some(address) => self.open(get(&address)).await,
            None => Ok(page),
        }
    }

    /// The certificates in the app's metadata.
    async fn certificates(&self) -> Result<Vec<String>> {
        let metadata = self.node.send(get(&format!("/saml/{}/metadata", self.app))).await?.expect(200)?;
        Ok(extract_certificates(&metadata.text).into_iter().map(str::to_owned).collect())
    }

    /// Signs in, and returns the certificate that signed both the response and the assertion.
    async fn sign_in(&self) -> Result<String> {
        let is_solicited = !self.node.one_in(3);
        let page = match is_solicited {
            true => self.send_authn_request("").await?,
            false => self.open(get(&format!("/saml/{}/login", self.app))).await?,
        };
        let form = page.form(ACS_URL)?;
        let xml = String::from_utf8(STANDARD.decode(form.get("SAMLResponse"))?)?;
        let subject = text_between(&xml, "nameid-format:persistent\">", "<");
        ensure!(subject == Some(&self.session.session.sub.to_string()), "the assertion does not name the user");
        ensure!(text_between(&xml, "<saml:Audience>", "<") == Some(ENTITY_ID), "the assertion is for another app");
        ensure!(xml.contains(REQUEST_ID) == is_solicited, "the response does not match the request");
        ensure!(!is_solicited || form.get("RelayState") == XSS_PAYLOAD, "the RelayState was altered");
        match extract_certificates(&xml)[..] {
            [outer, inner] if outer == inner => Ok(outer.to_owned()),
            _ => bail!("the response and the assertion are not both signed"),
        }
    }

    async fn create_certificate(&self) -> Result<String> {
        string_field(&self.node.admin_api(Method::POST, "saml-certificates", &Value::Null).await?.json()?, "id")
    }

    async fn send_admin_change(&self, method: Method, path: &str) -> Result<()> {
        self.node.admin_api(method, path, &Value::Null).await?.json().map(drop)
    }

    /// Activates a certificate through the admin API or the console.
    async fn activate(&self, id: &str) -> Result<()> {
        if self.node.one_in(2) {
            return self
                .send_admin_change(Method::POST, &format!("clients/{}/certificates/{id}/activate", self.app))
                .await;
        }
        let page =
            self.node.submit_console_form(&format!("/ui/apps/{}/certificate", self.app), &[("activate", id)]).await?;
        ensure!(page.confirms_change(), "{}, expected the certificate to be activated", page.summary());
        Ok(())
    }
}

impl ScriptRunner {
    /// Registers an app for this operation. `None` if the user cannot sign in.
    async fn service_provider(&mut self, prefix: &str) -> Result<Option<ServiceProvider>> {
        let node = self.http()?.clone();
        let Some(session) = self.signed_in_browser().await? else { return Ok(None) };
        let app = node.unique_name(prefix);
        let profile = json!({ "client_id": app, "client_name": XSS_PAYLOAD, "saml_entity_id": ENTITY_ID, "saml_acs_urls": [ACS_URL] });
        node.admin_api(Method::POST, "clients", &profile).await?.json()?;
        Ok(Some(ServiceProvider { node, app, session }))
    }

    /// Records that a session gets assertions for an app, on every node and for as long as the session is valid.
    fn track_saml_access(&mut self, ServiceProvider { app, session, .. }: &ServiceProvider) -> Result<usize> {
        let (app, cookie, who) = (app.clone(), session.cookie.clone(), session.who);
        let credential = Credential::new(format!("{who}'s SAML sign-in"), move |probe, _| {
            let question =
                SignOn { app: app.clone(), query: format!("client_id={app}"), cookie: Some(cookie.clone()) };
            Ok(
                matches!(probe.evaluate(question), SignOnStep::Respond(response) if response.status == Status::Success),
            )
        });
        let credential = credential.for_user(who).revoked_with([Dependency::Credential(session.number)]);
        self.track(
            credential.requires(Precondition::MeetsPolicy(who, session.factors)).expires_at(session.expires_s()),
        )
    }

    /// The user signs in to two apps. They keep one for later operations to end, and are denied the other.
    pub(crate) async fn saml_sign_in(&mut self) -> Result<()> {
        let Some(kept) = self.service_provider("saml").await? else { return self.blocked() };
        ensure!(kept.certificates().await? == [kept.sign_in().await?], "the metadata lists another certificate");
        self.track_saml_access(&kept)?;
        let page = kept.send_authn_request("AssertionConsumerServiceURL='https://evil.example/acs'").await?;
        ensure!(page.status == 400, "a SAML response is sent to a URL that is not registered");
        let page = kept.send_authn_request("ForceAuthn='true'").await?;
        ensure!(page.leads_to(SIGN_IN), "an existing session satisfies ForceAuthn");

        let Some(closed) = self.service_provider("closed").await? else { return Ok(()) };
        let number = self.track_saml_access(&closed)?;
        let denial = SetDenial { client: closed.app.clone(), ..self.denial_request(true) };
        self.request(denial).await?;
        self.ledger
            .revoke_dependents(Dependency::Credential(number), "the user has since been denied access to the app");
        ensure!(closed.send_authn_request("").await?.status == 403, "a denied user gets a SAML response");
        Ok(())
    }

    /// Replaces an app's certificate twice: step by step, and while a peer deletes the new one as unused.
    pub(crate) async fn saml_rollover(&mut self) -> Result<()> {
        let Some(provider) = self.service_provider("rollover").await? else { return self.blocked() };
        let (app, second) = (&provider.app, provider.create_certificate().await?);
        provider.send_admin_change(Method::PUT, &format!("clients/{app}/certificates/{second}")).await?;
        let trusted = provider.certificates().await?;
        ensure!(trusted.len() == 2 && provider.sign_in().await? == trusted[0], "publishing changed the signer");
        provider.activate(&second).await?;
        ensure!(provider.sign_in().await? == trusted[1], "the activated certificate does not sign");
        let deletion = DeleteSamlCertificate { id: second.clone() };
        ensure!(self.probe().evaluate(deletion).is_err(), "a certificate that is in use can be deleted");

        let third = provider.create_certificate().await?;
        if self.replica.has_peer() {
            self.replica.await_agreement().await;
            self.replica.isolate();
            self.replica.spawn_at_peer(DeleteSamlCertificate { id: third.clone() });
            provider.send_admin_change(Method::POST, &format!("clients/{app}/certificates/{third}/activate")).await?;
            self.replica.rejoin().await;
            let signer = provider.sign_in().await.context("after a concurrent deletion of the certificate")?;
            ensure!(!trusted.contains(&signer), "the activation was lost in a partition");
        }
        // Later apps would otherwise use these certificates, and the cluster would reach its limit.
        provider.send_admin_change(Method::DELETE, &format!("clients/{app}")).await?;
        for id in [second, third] {
            provider.send_admin_change(Method::DELETE, &format!("saml-certificates/{id}")).await?;
        }
        Ok(())
    }
}
