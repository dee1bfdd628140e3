//! Workload operations in which a service provider signs users in with SAML.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_core::apps::saml::{SignOn, SignOnStep};
use symbolon_core::oauth::Authorization;

use super::admin::Admin;
use super::sessions::SESSION;
use super::*;
use crate::client::saml::deflate;

pub(super) const ENTITY_ID: &str = "https://payroll.example/metadata";
pub(super) const ACS_URL: &str = "https://payroll.example/acs";
const MFA_CONTEXT_CLASS: &str = "https://refeds.org/profile/mfa";
const AUTHN_CONTEXT_CLASSES: [&str; 4] =
    ["", "", MFA_CONTEXT_CLASS, "urn:oasis:names:tc:SAML:2.0:ac:classes:Password"];

pub(super) const OPERATIONS: &[Operation] =
    &[operation("saml-sign-in", 4, "USER signs in to APP with SAML", |cx| Box::pin(sign_in(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(&[PAYROLL])];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[operation(
    "replace-saml-certificate",
    0,
    "the operator activates a SAML certificate that a peer deletes",
    |cx| Box::pin(replace_certificate(cx)),
)
.for_users(USERS)
.over_http()];

/// Requests an assertion with an authentication context, and returns the encoded response.
async fn request_assertion(cx: &Client, session: &Credential, class: &str) -> Outcome<String> {
    if cx.is_http() {
        let context = format!(
            "<RequestedAuthnContext><a:AuthnContextClassRef>{class}</a:AuthnContextClassRef></RequestedAuthnContext>"
        );
        let xml = format!(
            "<AuthnRequest xmlns='urn:oasis:names:tc:SAML:2.0:protocol' ID='_1' Version='2.0' \
             xmlns:a='urn:oasis:names:tc:SAML:2.0:assertion'><a:Issuer>{ENTITY_ID}</a:Issuer>{}</AuthnRequest>",
            if class.is_empty() { "" } else { &context }
        );
        let query = serde_urlencoded::to_string([("SAMLRequest", STANDARD.encode(deflate(&xml)))])?;
        let page = cx.browse(session, get(&format!("/saml/{PAYROLL}/sso?{query}"))).await?;
        return Ok(page.form(ACS_URL)?.get("SAMLResponse").to_owned());
    }
    let query = format!("client_id={PAYROLL}&acr_values={class}");
    match cx.execute(SignOn { app: PAYROLL.into(), query, cookie: Some(session.secret.clone().into()) }).await? {
        SignOnStep::Respond(response) => match response.sign(&cx.snapshot().crypto) {
            Authorization::Post { mut fields, .. } => Ok(fields.remove(0).1),
            other => oauth::redirect_url(other),
        },
        SignOnStep::Page(page) => oauth::redirect_url(*page),
        SignOnStep::NoNameId { .. } => Err(OperationError::Refused("the user has no NameID".into())),
    }
}

async fn sign_in(cx: &Client) -> Outcome {
    let session = if cx.one_in(3) { cx.pick_of_type(&SESSION)? } else { cx.session_of(cx.user).await? };
    cx.retitle(format!("{} signs in to APP with SAML", session.user));
    why::compare_saml(cx, &session)?;
    let (user, class) = (session.user, cx.choose(&AUTHN_CONTEXT_CLASSES));
    let send = async {
        let xml = String::from_utf8(STANDARD.decode(request_assertion(cx, &session, class).await?)?)?;
        refuse_unless(xml.contains("<saml:Assertion"), "the response has no assertion").map(|()| xml)
    };
    let context = if class == MFA_CONTEXT_CLASS { UNKNOWN } else { true.into() };
    let request =
        cx.request_with(&session).needs(exists(PAYROLL) & may_use(user, PAYROLL, session.is_mfa()) & context);
    if request.otherwise_succeeds().send(send).await?.contains(MFA_CONTEXT_CLASS) {
        cx.response_implies(
            has_factor(user) | session.is_mfa().into(),
            "an assertion states that two factors were used",
        );
    }
    Ok(())
}

async fn call_admin_api(cx: &Client, line: &str, body: Value) -> Outcome<Value> {
    let operator = Admin { cx, credential: None };
    cx.request().send(operator.send_http(api_route(line, body))).await
}

fn certificates_in(xml: &str) -> Vec<String> {
    xml.split("<ds:X509Certificate>").skip(1).filter_map(|rest| rest.split('<').next()).map(str::to_owned).collect()
}

/// Signs in to an app without an access rule, and returns the certificate that signed the response.
async fn signing_certificate(cx: &Client, session: &Arc<Credential>, app: &str) -> Outcome<String> {
    let send = cx.browse(session, get(&format!("/saml/{app}/login")));
    let page = cx.request_with(session).otherwise_succeeds().send(send).await?;
    let xml = String::from_utf8(STANDARD.decode(page.form(ACS_URL)?.get("SAMLResponse"))?)?;

    match &certificates_in(&xml)[..] {
        [response, assertion] if response == assertion => Ok(response.clone()),
        _ => Err(OperationError::Malformed("the response and the assertion are not both signed".into())),
    }
}

/// "A SAML certificate that the other side assigned to an app is kept."
async fn replace_certificate(cx: &Client) -> Outcome {
    let session = cx.session_of(cx.user).await?;
    let app = format!("rollover{}", cx.next_serial());
    let profile = json!({ "client_id": app, "client_name": app, "saml_entity_id": app, "saml_acs_urls": [ACS_URL] });
    call_admin_api(cx, "POST clients", profile).await?;
    let former = signing_certificate(cx, &session, &app).await?;
    let id = string_field(&call_admin_api(cx, "POST saml-certificates", Value::Null).await?, "id")?;
    let deletion = format!("DELETE saml-certificates/{id}");

    let peer = cx.at_peer();
    cx.connection.rejoin().await;
    cx.connection.isolate();
    if peer.node != cx.node {
        call_admin_api(&peer, &deletion, Value::Null).await?;
    }
    call_admin_api(cx, &format!("POST clients/{app}/certificates/{id}/activate"), Value::Null).await?;
    cx.connection.rejoin().await;

    for cx in [cx, &peer] {
        let signer = signing_certificate(cx, &session, &app).await?;
        verify(signer != former, "the activation of a certificate is lost")?;
        let metadata = cx.send(get(&format!("/saml/{app}/metadata"))).await?;
        verify(certificates_in(&metadata.text).contains(&signer), "the metadata lacks the signing certificate")?;
    }

    // Later apps would otherwise use this certificate, and the cluster would reach its limit.
    call_admin_api(cx, &format!("DELETE clients/{app}"), Value::Null).await?;
    call_admin_api(cx, &deletion, Value::Null).await.map(drop)
}
