//! Signs a user in with the `openidconnect` crate, as a native app without a client secret.

use std::env::var;
use std::error::Error;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use openidconnect::core::{CoreAuthenticationFlow, CoreClient, CoreProviderMetadata, CoreUserInfoClaims};
use openidconnect::reqwest::{Certificate, Url, blocking, redirect};
use openidconnect::{
    AuthorizationCode, ClientId, CsrfToken, IssuerUrl, Nonce, OAuth2TokenResponse, PkceCodeChallenge, RedirectUrl,
    RevocationUrl, Scope, TokenResponse,
};

fn main() -> Result<(), Box<dyn Error>> {
    let mut http = blocking::Client::builder().redirect(redirect::Policy::none());
    if let Ok(file) = var("CA") {
        http = http.add_root_certificate(Certificate::from_pem(&std::fs::read(file)?)?);
    }
    let http = http.build()?;

    let listener = TcpListener::bind("127.0.0.1:0")?;
    let back = format!("http://{}/", listener.local_addr()?);
    let symbolon = CoreProviderMetadata::discover(&IssuerUrl::new(var("ISSUER")?)?, &http)?;
    let client = CoreClient::from_provider_metadata(symbolon, ClientId::new(var("CLIENT_ID")?), None)
        .set_redirect_uri(RedirectUrl::new(back.clone())?)
        .set_revocation_url(RevocationUrl::new(var("ISSUER")? + "/revoke")?);

    let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
    let (url, state, nonce) = client
        .authorize_url(CoreAuthenticationFlow::AuthorizationCode, CsrfToken::new_random, Nonce::new_random)
        .add_scope(Scope::new("profile".into()))
        .set_pkce_challenge(challenge)
        .url();
    println!("Open {url}");

    let (mut browser, _) = listener.accept()?;
    let mut request = String::new();
    BufReader::new(&browser).read_line(&mut request)?;
    browser.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 23\r\n\r\nYou can close this page")?;
    let answer = Url::parse(&back)?.join(request.split(' ').nth(1).ok_or("no address")?)?;
    let find =
        |wanted: &str| answer.query_pairs().find(|(name, _)| name == wanted).map(|(_, value)| value.into_owned());
    if find("state").as_ref() != Some(state.secret()) {
        return Err("the state does not match".into());
    }

    let code = AuthorizationCode::new(find("code").ok_or_else(|| format!("refused: {answer}"))?);
    let tokens = client.exchange_code(code)?.set_pkce_verifier(verifier).request(&http)?;
    let claims = tokens.id_token().ok_or("no ID token")?.claims(&client.id_token_verifier(), &nonce)?;
    let person: CoreUserInfoClaims =
        client.user_info(tokens.access_token().clone(), Some(claims.subject().clone()))?.request(&http)?;
    println!("Hello {}", person.preferred_username().ok_or("no name")?.as_str());

    let tokens = client.exchange_refresh_token(tokens.refresh_token().ok_or("no refresh token")?)?.request(&http)?;
    println!("Refreshed");
    client.revoke_token(tokens.refresh_token().ok_or("no refresh token")?.into())?.request(&http)?;
    println!("Signed out");
    Ok(())
}
