//! SAML sign-ins against one real node, with real RSA signatures.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::config::{MAX_RELAY_STATE_BYTES, MAX_SAML_ID_BYTES};
use symbolon_core::login::totp;
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};

use crate::common::browser::{Browser, between, form_value, html};
use crate::common::offset_clock::real_time;
use crate::common::{FORM_CONTENT_TYPE, TestNode, TestResponse};
use crate::saml_documents::{ENTITY_ID, authn_request, deflated, metadata};

const APP_PATH: &str = "/api/admin/clients/crm";
const LOGIN_PATH: &str = "/saml/crm/login";

fn sso_url(xml: &str, relay_state: &str) -> String {
    let query = serde_urlencoded::to_string([("SAMLRequest", &*deflated(xml)), ("RelayState", relay_state)]);
    format!("/saml/crm/sso?{}", query.expect("pairs"))
}

/// Verifies the first signature in an element that is in canonical form, and the certificate's own signature.
fn verify_signature(element: &str) {
    let signature = format!("<ds:Signature {}</ds:Signature>", between(element, "<ds:Signature ", "</ds:Signature>"));
    let decoded = |name: &str| STANDARD.decode(between(&signature, &format!("<ds:{name}>"), "<")).expect("Base64");
    assert_eq!(digest(&SHA256, element.replacen(&signature, "", 1).as_bytes()).as_ref(), decoded("DigestValue"));
    assert_eq!(between(&signature, "URI=\"#", "\""), between(element, " ID=\"", "\""));
    let content = between(&signature, "<ds:SignedInfo>", "</ds:SignedInfo>");
    let signed = format!("<ds:SignedInfo xmlns:ds=\"http://www.w3.org/2000/09/xmldsig#\">{content}</ds:SignedInfo>");
    let certificate = Certificate::from_der(&decoded("X509Certificate")).expect("a certificate");
    let content = certificate.tbs_certificate();
    let key = content.subject_public_key_info().subject_public_key.raw_bytes();
    let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key);
    key.verify(signed.as_bytes(), &decoded("SignatureValue")).expect("a valid signature");
    key.verify(&content.to_der().expect("DER"), certificate.signature().raw_bytes())
        .expect("a self-signed certificate");
}

/// The verified response in a page that posts one to the app.
#[track_caller]
fn saml_response(page: TestResponse) -> String {
    let encoded = form_value(&html(&page.expect(200)), "SAMLResponse");
    let xml = String::from_utf8(STANDARD.decode(encoded).expect("Base64")).expect("UTF-8");
    verify_signature(&xml);
    if xml.contains("<saml:Assertion ") {
        verify_signature(&format!(
            "<saml:Assertion {}</saml:Assertion>",
            between(&xml, "<saml:Assertion ", "</saml:Assertion>")
        ));
    }
    xml
}

/// The most specific status code of a response.
fn status(xml: &str) -> &str {
    between(&xml[xml.rfind("<samlp:StatusCode ").expect("a status")..], ":status:", "\"")
}

async fn follow_redirects(browser: &mut Browser<'_>, path: &str) -> TestResponse {
    let mut answer = browser.get(path).await;
    while answer.status == 303 {
        answer = browser.get(answer.header("location")).await;
    }
    answer
}

/// Opens a path that must lead to the sign-in page, and signs in as bob.
async fn sign_in(browser: &mut Browser<'_>, path: &str) -> TestResponse {
    let redirect = browser.get(path).await.expect(303);
    let request = redirect.header("location").strip_prefix("/ui/sign-in?").expect("the sign-in page");
    assert!(html(&browser.get(redirect.header("location")).await.expect(200)).contains("Customers"));
    let form = [("request", request), ("username", "bob"), ("password", "alice123")];
    let page = html(&browser.post("/ui/sign-in", &form).await.expect(200));
    follow_refresh(browser, &page).await
}

/// Continues from the page that follows a sign-in.
async fn follow_refresh(browser: &mut Browser<'_>, page: &str) -> TestResponse {
    follow_redirects(browser, &between(page, "content=\"0;url=", "\"").replace("&#38;", "&").replace("&amp;", "&"))
        .await
}

async fn edit(world: &TestNode, path: &str, fields: Value) {
    world.json("PATCH", path, Some(fields)).await.expect(if path == APP_PATH { 200 } else { 204 });
}

/// Generating RSA keys is slow, so all cases share one node.
#[tokio::test]
async fn sign_ins_follow_the_request_the_profile_and_the_access_rule() {
    let world = TestNode::start_with_admin(&[]).await;
    let document = metadata(&[("POST", "acs", "index='1'"), ("POST", "other", "index='7'")]);
    let app = json!({ "client_id": "crm", "client_name": "Customers", "saml_metadata": document });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    edit(&world, "/api/admin/users/bob", json!({ "name": "B<!--&\"\u{ffff}", "email": "bob@example.org" })).await;

    let mut bob = Browser::new(&world);
    assert_eq!(
        status(&saml_response(bob.get(&sso_url(&authn_request("IsPassive='true'", ""), "")).await)),
        "NoPassive"
    );
    let page = sign_in(&mut bob, &sso_url(&authn_request("", ""), "a b+c")).await;
    assert_eq!(form_value(&html(&page), "RelayState"), "a b+c");
    let xml = saml_response(page);
    let sub = world.json("GET", "/api/admin/users/bob", None).await.json()["sub"].clone();
    assert_eq!(between(&xml, ":persistent\">", "<"), sub);
    assert_eq!(between(&xml, "<saml:Audience>", "<"), ENTITY_ID);
    assert_eq!(xml.matches("InResponseTo=\"_request\"").count(), 2);
    assert!(xml.contains(">B&lt;!--&amp;\"\u{fffd}<") && xml.contains(">staff<"), "{xml}");
    assert!(!xml.contains("bob@example.org"), "the address is not verified");
    assert!(!saml_response(bob.get(LOGIN_PATH).await).contains("InResponseTo"));
    let misdirected = sso_url(&authn_request("", ""), "").replace("/sso?", "/login?");
    assert!(saml_response(bob.get(&misdirected).await).contains("InResponseTo=\"_request\""));
    let forced = sign_in(&mut bob, &sso_url(&authn_request("ForceAuthn='true'", ""), "")).await;
    assert_eq!(status(&saml_response(forced)), "Success");
    let sessions = world.admin_get("users/bob/sessions").await;
    assert!(sessions.to_string().contains("\"crm\""), "{sessions}");

    post_binding_continues_with_the_cookie(&mut bob).await;
    invalid_requests_get_no_response(&mut bob).await;
    requests_select_among_permitted_values(&mut bob).await;
    profile_selects_name_id_and_attributes(&mut bob).await;
    name_id_claim_needs_the_administrators_grant(&mut bob).await;
    request_for_two_factors_steps_up(&mut bob).await;
    rollover_changes_the_signer(&mut bob).await;
    denied_user_gets_no_assertion(&mut bob).await;
}

async fn post_binding_continues_with_the_cookie(bob: &mut Browser<'_>) {
    let fields = [("SAMLRequest", STANDARD.encode(authn_request("", ""))), ("RelayState", "\"><evil>".to_owned())];
    let form = serde_urlencoded::to_string(fields).expect("pairs");
    let request = Request::post("/saml/crm/sso")
        .header("content-type", FORM_CONTENT_TYPE)
        .header("origin", "https://crm.example");
    let redirect = Browser::new(bob.world).send(request, form).await.expect(303);
    let page = bob.get(redirect.header("location")).await;
    assert_eq!(form_value(&html(&page), "RelayState"), "&#34;&#62;&#60;evil&#62;");
    assert_eq!(status(&saml_response(page)), "Success");
}

async fn invalid_requests_get_no_response(bob: &mut Browser<'_>) {
    let plain = authn_request("", "");
    let attributes = [
        "AssertionConsumerServiceURL='https://crm.example/acs/'",
        "AssertionConsumerServiceIndex='0'",
        "Destination='https://id.example/saml/wiki/sso'",
        "ProtocolBinding='urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Artifact'",
    ];
    let others = [
        sso_url(&plain.replace(ENTITY_ID, "urn:other"), ""),
        sso_url(&plain.replace("_request", &"a".repeat(MAX_SAML_ID_BYTES + 1)), ""),
        sso_url(&plain, &"a".repeat(MAX_RELAY_STATE_BYTES + 1)),
        sso_url(&plain, "a\0"),
        sso_url(&plain, "").replace("/crm/", "/wiki/"),
        "/saml/crm/sso".to_owned(),
        "/saml/crm/continue?client_id=crm&acs=https://other.example/acs".to_owned(),
        "/saml/crm/continue?client_id=wiki".to_owned(),
    ];
    for path in attributes.map(|attribute| sso_url(&authn_request(attribute, ""), "")).into_iter().chain(others) {
        let page = bob.get(&path).await;
        assert!(page.status == 400 && !html(&page).contains("SAMLResponse"), "{path}");
    }
    let page =
        follow_redirects(bob, "/authorize?client_id=crm&response_type=code&redirect_uri=https://other.example/")
            .await;
    assert!(saml_response(page).contains("Destination=\"https://crm.example/acs\""));
}

async fn requests_select_among_permitted_values(bob: &mut Browser<'_>) {
    let policy = |format: &str| format!("<p:NameIDPolicy Format='urn:oasis:names:tc:SAML:{format}'/>");
    let class = |class: &str| {
        format!(
            "<p:RequestedAuthnContext><AuthnContextClassRef>{class}</AuthnContextClassRef></p:RequestedAuthnContext>"
        )
    };
    let cases = [
        ("AssertionConsumerServiceIndex='7'", String::new(), "Success", "Recipient=\"https://crm.example/other\""),
        ("Destination='https://id.example/saml/crm/sso'", String::new(), "Success", ":PasswordProtectedTransport<"),
        ("ProtocolBinding='urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect'", String::new(), "Success", ""),
        ("", policy("1.1:nameid-format:unspecified"), "Success", ":persistent\">"),
        ("", policy("2.0:nameid-format:unspecified"), "Success", ":persistent\">"),
        ("", policy("2.0:nameid-format:transient"), "Success", ":transient\">_"),
        ("", policy("1.1:nameid-format:emailAddress"), "InvalidNameIDPolicy", ""),
        ("", class("urn:oasis:names:tc:SAML:2.0:ac:classes:Password"), "Success", ":Password<"),
        ("", class("https://refeds.org/profile/mfa"), "NoAuthnContext", ""),
        ("", class("urn:oasis:names:tc:SAML:2.0:ac:classes:Kerberos"), "NoAuthnContext", ""),
        ("", class("urn:unknown"), "NoAuthnContext", ""),
        ("ForceAuthn='true' IsPassive='true'", String::new(), "NoPassive", ""),
    ];
    for (attributes, content, expected, part) in cases {
        let xml = saml_response(bob.get(&sso_url(&authn_request(attributes, &content), "")).await);
        assert!(status(&xml) == expected && xml.contains(part), "{attributes}{content}: {xml}");
        assert_eq!(xml.contains("<saml:Assertion"), expected == "Success");
    }
}

async fn profile_selects_name_id_and_attributes(bob: &mut Browser<'_>) {
    let attributes = ["urn:role=claim:role", "uid=username", "given_name"];
    edit(bob.world, APP_PATH, json!({ "saml_name_id": "email", "saml_attributes": attributes })).await;
    bob.get(LOGIN_PATH).await.expect(403);
    edit(bob.world, "/api/admin/users/bob", json!({ "email_verified": true, "claims": { "role": ["sales"] } })).await;
    let xml = saml_response(bob.get(LOGIN_PATH).await);
    assert_eq!(between(&xml, ":emailAddress\">", "<"), "bob@example.org");
    let attributes = xml.split("<saml:Attribute Name=\"").skip(1);
    let received: Vec<_> = attributes.map(|it| (it.split('"').next(), between(it, "Value>", "<"))).collect();
    assert_eq!(received, [(Some("urn:role"), "sales"), (Some("uid"), "bob")]);
}

async fn name_id_claim_needs_the_administrators_grant(bob: &mut Browser<'_>) {
    let (world, user) = (bob.world, "/api/admin/users/bob");
    let token = world.json("POST", "/api/admin/tokens", Some(json!({ "name": "ci", "role": "admin" }))).await;
    let bearer = format!("Bearer {}", token.expect(201).json()["token"].as_str().expect("a token"));
    let by_token = async |method: &str, path: &str, body: Value| {
        let request = Request::builder().method(method).uri(path).header("authorization", &bearer);
        let body = if body.is_null() { String::new() } else { body.to_string() };
        Browser::new(world).send(request.header("content-type", "application/json"), body).await
    };
    let (source, claim) = (json!({ "saml_name_id": "claim:id" }), json!({ "claims": { "id": "e17" } }));
    by_token("PATCH", APP_PATH, source.clone()).await.expect(403);
    edit(world, APP_PATH, source).await;
    bob.get(LOGIN_PATH).await.expect(403);
    by_token("PATCH", user, claim.clone()).await.expect(403);
    by_token("POST", "/api/admin/users", json!({ "username": "max", "claims": { "id": "e1" } })).await.expect(403);
    by_token("PATCH", APP_PATH, json!({ "saml_name_id": "username" })).await.expect(403);
    by_token("DELETE", APP_PATH, Value::Null).await.expect(403);
    edit(world, user, claim).await;
    by_token("PATCH", user, json!({ "claims": { "team": "sales" } })).await.expect(204);
    assert_eq!(between(&saml_response(bob.get(LOGIN_PATH).await), ":persistent\">", "<"), "e17");
    edit(world, APP_PATH, json!({ "saml_name_id": null })).await;
    by_token("PATCH", user, json!({ "claims": { "id": null } })).await.expect(204);
}

/// The session that sets up the factor has two. A later one in a trusted browser has only a password.
async fn request_for_two_factors_steps_up(bob: &mut Browser<'_>) {
    let page = html(&bob.post("/ui/account/authenticator", &[]).await.expect(200));
    let secret = data_encoding::BASE32_NOPAD.decode(between(&page, "<code>", "<").replace(' ', "").as_bytes());
    let now = real_time();
    let (hidden, code) = (form_value(&page, "hidden"), totp::code(&secret.expect("Base32"), now));
    let page = html(&bob.post("/ui/account/authenticator/confirm", &[("hidden", &hidden), ("code", &code)]).await);
    let class = "https://refeds.org/profile/mfa";
    let context = format!(
        "<p:RequestedAuthnContext><AuthnContextClassRef>{class}</AuthnContextClassRef></p:RequestedAuthnContext>"
    );
    let rounds = [("Success", "ForceAuthn='true'"), ("NoAuthnContext", "")];
    for (code, (expected, attributes)) in between(&page, "<pre id=\"codes\">", "<").lines().zip(rounds) {
        let passive = bob.get(&sso_url(&authn_request("IsPassive='true'", &context), "")).await;
        assert_eq!(status(&saml_response(passive)), expected);
        let redirect = bob.get(&sso_url(&authn_request(attributes, &context), "")).await.expect(303);
        let request =
            ("request", redirect.header("location").strip_prefix("/ui/sign-in?").expect("the sign-in page"));
        bob.post("/ui/sign-in", &[request, ("username", "bob"), ("password", "alice123")]).await.expect(303);
        let signed_in = bob.post("/ui/sign-in/second", &[request, ("code", code), ("trust", "on")]).await;
        assert!(saml_response(follow_refresh(bob, &html(&signed_in.expect(200))).await).contains(class));
        let trusted = saml_response(sign_in(bob, &sso_url(&authn_request("ForceAuthn='true'", ""), "")).await);
        assert!(status(&trusted) == "Success" && !trusted.contains(class));
    }
}

async fn rollover_changes_the_signer(bob: &mut Browser<'_>) {
    let world = bob.world;
    let signer = |xml: &str| between(xml, "<ds:X509Certificate>", "<").to_owned();
    let old = signer(&saml_response(bob.get(LOGIN_PATH).await));
    let created = world.json("POST", "/api/admin/saml-certificates", None).await.expect(201).json();
    let id = created["id"].as_str().expect("an ID");
    let mut alice = world.browser_for("alice").await;
    assert!(html(&alice.get("/ui/apps/crm/certificate").await.expect(200)).contains(id));
    alice.post("/ui/apps/crm/certificate", &[("unpublish", "unknown")]).await.expect(400);
    alice.post("/ui/apps/crm/certificate", &[("activate", id)]).await.expect(303);
    let (new, published) =
        (signer(&saml_response(bob.get(LOGIN_PATH).await)), html(&world.get("/saml/crm/metadata").await));
    assert!(new != old && signer(&published) == new && published.contains(&old));
    assert_eq!(html(&world.get("/saml/crm/certificate").await.expect(200)), created["pem"]);
    world.json("PUT", &format!("/api/admin/saml-certificates/{id}/compromised"), None).await.expect(204);
    assert!(html(&world.get("/readyz").await).contains("saml_certificate_compromised"));
}

async fn denied_user_gets_no_assertion(bob: &mut Browser<'_>) {
    edit(bob.world, APP_PATH, json!({ "for": ["admins"] })).await;
    let page = html(&bob.get(&sso_url(&authn_request("", ""), "")).await.expect(403));
    let back = between(&page, "id=\"refuse\" href=\"", "\"").replace("&#38;", "&").replace("&amp;", "&");
    assert_eq!(status(&saml_response(follow_redirects(bob, &back).await)), "RequestDenied");
    let log = bob.world.admin_get("audit").await;
    let lines = log["lines"].as_array().expect("lines").iter();
    let lines: Vec<_> = lines.filter(|line| line["action"] == "authorize" && line["actor"] == "user bob").collect();
    assert!([true, false].iter().all(|refused| lines.iter().any(|line| line["refused"].is_string() == *refused)));
}
