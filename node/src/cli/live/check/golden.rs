//! `symbolon check sign-in`: a person signs in at an app and out again. Each step takes place at the next node, so all
//! of it works only if every node accepts what the others issued, and learns what they revoked.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use serde_json::Value;
use symbolon_api::users::PasswordLink;
use symbolon_core::login::totp;
use symbolon_core::oauth::challenge;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::app::{CheckApp, JsonResponse};
use super::browser::{Browser, error_in};
use super::id_token::{self, ExpectedClaims};
use super::report::failed;
use super::things::{BACK, CheckAppKind, Things, random_text, with_things};
use super::{Check, CheckedNode, certificate, readiness};
use crate::cli::Failure;
use crate::cli::live::{reach, span};

/// The pause between two checks whether a node refuses something yet.
const POLL: Duration = Duration::from_millis(10);

#[derive(clap::Args)]
pub(in crate::cli) struct GoldenArgs {
    /// The time within which every node must reject a revoked token.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = span::parse)]
    within: Duration,
}

/// A sign-in under way.
struct Golden<'a> {
    check: &'a Check,
    things: &'a Things,
    app: CheckApp,
    issuer: &'a str,
    within: Duration,
    /// The number of steps taken so far, which selects the next node in round-robin order.
    turn: Cell<usize>,
}

/// The tokens that the app holds after a sign-in.
struct Tokens {
    id: String,
    access: String,
    refresh: String,
}

impl GoldenArgs {
    pub(super) async fn run(&self, check: &Check) -> Result<(), Failure> {
        let begin = Instant::now();
        let issuer = look_around(check).await?;
        with_things(check, CheckAppKind::Person, async |things, interrupts| {
            let app = things.app(check);
            let golden = Golden { check, things, app, issuer: &issuer, within: self.within, turn: Cell::new(0) };
            tokio::select! {
                outcome = golden.run() => outcome,
                () = interrupts.next() => Err(Failure::Failed("the check was interrupted".into())),
            }
        })
        .await?;
        let names: Vec<&str> = check.places.iter().map(|place| place.name.as_str()).collect();
        check.report.line(&format!("Passed in {} ms: {}", begin.elapsed().as_millis(), names.join(", ")));
        Ok(())
    }
}

/// Checks that every node is ready and that all have the same issuer. Returns that issuer.
async fn look_around(check: &Check) -> Result<String, Failure> {
    let mut outcome = Ok(());
    for place in &check.places {
        outcome = outcome.and(check.report.step(place, "is ready", is_ready(check, place)).await);
    }
    outcome?;
    certificate::judge(check).await?;
    let mut issuer = None;
    for place in &check.places {
        let same = async {
            let path = "/.well-known/openid-configuration";
            let told =
                check.node.others.ask(&place.origin, ("GET", path), None, None).await?.success(&place.origin)?;
            let told = told.body["issuer"].as_str().ok_or("the discovery document has no issuer")?.to_owned();
            match &issuer {
                Some(known) if *known != told => {
                    Err(format!("the issuer URL is {told} on this node, but {known} on another"))
                }
                _ => Ok(told),
            }
        };
        issuer = Some(check.report.step(place, "reports the cluster's issuer URL", same).await?);
    }
    Ok(issuer.expect("there is a node"))
}

async fn is_ready(check: &Check, place: &CheckedNode) -> Result<(), String> {
    let readiness = readiness(check, place).await?;
    let reasons: Vec<&str> = readiness.reasons.iter().map(|reason| reason.name.as_str()).collect();
    match readiness.alarms.into_iter().find(|alarm| alarm.name == "kerberos_keytab") {
        _ if !readiness.ready => Err(format!("not ready: {}", reasons.join(", "))),
        Some(alarm) => Err(crate::cli::live::show::printable(&alarm.detail)),
        None => Ok(()),
    }
}

impl Golden<'_> {
    async fn run(&self) -> Result<(), Failure> {
        let mut browser = Browser::new(self.check.node.others.clone(), self.issuer);
        let tokens = self.sign_in(&mut browser).await?;
        self.use_tokens(&tokens).await?;
        let access = self.refresh(&tokens).await?;
        self.revoke(&access).await?;
        self.sign_out(&mut browser, &tokens).await
    }

    /// Runs a step of the check at the next node in round-robin order.
    async fn step<T>(
        &self,
        what: &str,
        act: impl AsyncFnOnce(&CheckedNode) -> Result<T, String>,
    ) -> Result<T, Failure> {
        let place = &self.check.places[self.turn.get() % self.check.places.len()];
        self.turn.set(self.turn.get() + 1);
        self.check.report.step(place, what, act(place)).await
    }

    /// Runs a step of the check at every node.
    async fn everywhere<T>(
        &self,
        what: &str,
        act: impl AsyncFn(&CheckedNode) -> Result<T, String>,
    ) -> Result<(), Failure> {
        for place in &self.check.places {
            self.check.report.step(place, what, act(place)).await?;
        }
        Ok(())
    }

    async fn sign_in(&self, browser: &mut Browser) -> Result<Tokens, Failure> {
        let [verifier, state, nonce] = [(); 3].map(|()| random_text());
        let scope = format!("openid profile {}", self.things.name);
        let request = [
            ("client_id", self.app.id.as_str()),
            ("redirect_uri", BACK),
            ("response_type", "code"),
            ("scope", &scope),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &challenge(&verifier)),
            ("code_challenge_method", "S256"),
        ];
        let request = serde_urlencoded::to_string(request).expect("pairs of text make a query");
        let login = [("username", self.things.name.as_str()), ("password", &self.things.password)];

        let address = format!("/authorize?{request}");
        let next = self
            .step("accepts the authorization request", async |at| browser.open(at, &address).await?.next())
            .await?;
        let form = self.step("shows the sign-in page", async |at| browser.open(at, &next).await?.form()).await?;
        let next = self.step("signs the user in", async |at| browser.submit(at, &form, &login).await?.next()).await?;
        let next = match browser.is_signed_in() {
            true => next,
            false => self.step("sets up a second factor", async |at| self.enroll(browser, at, &next).await).await?,
        };
        let code = self
            .step("issues an authorization code", async |at| code_in(&browser.open(at, &next).await?.next()?, &state))
            .await?;
        let tokens =
            self.step("exchanges the code for tokens", async |at| self.redeem(at, &code, &verifier).await).await?;
        let subject = self.verify(&tokens, &nonce).await?;
        self.step("returns the user's claims", async |at| self.is_the_person(at, &tokens, &subject).await).await?;
        Ok(tokens)
    }

    /// Sets up the TOTP secret that a policy requires, and returns the address at which the sign-in continues. The
    /// enrollment link makes this independent of the grace period.
    async fn enroll(&self, browser: &mut Browser, at: &CheckedNode, next: &str) -> Result<String, String> {
        let path = format!("/api/admin/users/{}/enrollment-link", self.things.name);
        let reply =
            self.check.node.ask(("POST", &path), None).await.map_err(|failure| failure.message().to_owned())?;
        let link = reply.decode::<PasswordLink>()?.link.ok_or("the response has no enrollment link")?;
        let link = browser.address(&format!("/ui/enroll/{}", link.rsplit('/').next().unwrap_or_default()));
        browser.open(at, &link).await?;
        let next = browser.open(at, next).await?.next()?;
        let form = browser.open(at, &next).await?.form()?;
        let page = browser.submit(at, &form, &[]).await?;
        let secret = page.text_between("<code>", "</code>")?.replace(' ', "");
        let secret = BASE32_NOPAD.decode(secret.as_bytes()).map_err(|_| "the TOTP secret is not valid base32")?;
        let done = browser.submit(at, &page.form()?, &[("code", &totp::code(&secret, reach::now()))]).await?;
        done.text_between("<a class=\"btn go\" href=\"", "\"")
    }

    async fn redeem(&self, place: &CheckedNode, code: &str, verifier: &str) -> Result<Tokens, String> {
        let form = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", BACK),
            ("code_verifier", verifier),
        ];
        let answer = self.app.post(place, "/token", &form).await?.success()?;
        let scope = answer["scope"].as_str().unwrap_or_default();
        if !scope.split(' ').any(|name| name == self.things.name) {
            return Err(format!("the token's scope {scope:?} does not include {}", self.things.name));
        }
        let text = |name: &str| {
            answer[name].as_str().map(str::to_owned).ok_or_else(|| format!("the token response has no {name}"))
        };
        Ok(Tokens { id: text("id_token")?, access: text("access_token")?, refresh: text("refresh_token")? })
    }

    /// Verifies the ID token with the keys of every node. Returns the subject.
    async fn verify(&self, tokens: &Tokens, nonce: &str) -> Result<String, Failure> {
        let subject = Cell::new(String::new());
        self.everywhere("publishes the ID token's signing key", async |place| {
            let client = &self.check.node.others;
            let keys = client.ask(&place.origin, ("GET", "/jwks"), None, None).await?.success(&place.origin)?.body;
            let now_s = reach::now().seconds();
            let expected = ExpectedClaims { issuer: self.issuer, client: &self.app.id, nonce, now_s };
            subject.set(id_token::subject(&tokens.id, &keys, &expected)?);
            Ok(())
        })
        .await?;
        Ok(subject.into_inner())
    }

    async fn is_the_person(&self, place: &CheckedNode, tokens: &Tokens, subject: &str) -> Result<(), String> {
        let told = self.app.get(place, "/userinfo", &tokens.access).await?.success()?;
        match (&told["sub"], &told["preferred_username"]) {
            (Value::String(sub), Value::String(name)) if sub == subject && *name == self.things.name => Ok(()),
            (sub, name) => Err(format!("the UserInfo response is for the wrong user: {name}, subject {sub}")),
        }
    }

    async fn use_tokens(&self, tokens: &Tokens) -> Result<(), Failure> {
        self.everywhere("reports the token as active", async |place| {
            match self.app.introspect(place, &tokens.access).await? {
                true => Ok(()),
                false => Err("the token is inactive".to_owned()),
            }
        })
        .await
    }

    /// Gets another access token.
    async fn refresh(&self, tokens: &Tokens) -> Result<String, Failure> {
        self.step("refreshes the token", async |place| {
            let answer = self.ask_to_refresh(place, tokens).await?.success()?;
            answer["access_token"]
                .as_str()
                .map(str::to_owned)
                .ok_or_else(|| "the token response has no access_token".to_owned())
        })
        .await
    }

    async fn ask_to_refresh(&self, place: &CheckedNode, tokens: &Tokens) -> Result<JsonResponse, String> {
        let form = [("grant_type", "refresh_token"), ("refresh_token", &tokens.refresh)];
        self.app.post(place, "/token", &form).await
    }

    async fn revoke(&self, access: &str) -> Result<(), Failure> {
        self.step("revokes the token", async |place| {
            self.app.post(place, "/revoke", &[("token", access)]).await?.success().map(drop)
        })
        .await?;
        self.until_refused("rejects the revoked token", async |place| Ok(!self.app.introspect(place, access).await?))
            .await
    }

    async fn sign_out(&self, browser: &mut Browser, tokens: &Tokens) -> Result<(), Failure> {
        let form =
            self.step("shows the sign-out page", async |at| browser.open(at, "/ui/sign-out").await?.form()).await?;
        self.step("signs the user out", async |at| {
            browser.submit(at, &form, &[]).await?;
            if browser.is_signed_in() { Err("the session cookie was not cleared".to_owned()) } else { Ok(()) }
        })
        .await?;
        self.until_refused("rejects the refresh token", async |place| {
            let reply = self.ask_to_refresh(place, tokens).await?;
            match reply.body["error"] == "invalid_grant" {
                true => Ok(true),
                false => reply.success().map(|_| false),
            }
        })
        .await
    }

    /// Waits until every node refuses something. The reported time begins at the step before.
    async fn until_refused(
        &self,
        what: &str,
        refuses: impl AsyncFn(&CheckedNode) -> Result<bool, String>,
    ) -> Result<(), Failure> {
        let begin = Instant::now();
        let mut open: Vec<&CheckedNode> = self.check.places.iter().collect();
        let mut outcome = Ok(());
        while !open.is_empty() {
            let mut still = Vec::new();
            for place in open {
                let problem = match refuses(place).await {
                    Ok(true) => None,
                    Ok(false) => Some("the token is still accepted".to_owned()),
                    Err(problem) => Some(problem),
                };
                match problem {
                    Some(_) if begin.elapsed() < self.within => still.push(place),
                    _ => {
                        self.check.report.tell(place, what, begin.elapsed(), problem.as_deref());
                        outcome = outcome.and(problem.map_or(Ok(()), |problem| Err(failed(place, what, &problem))));
                    }
                }
            }
            open = still;
            if !open.is_empty() {
                tokio::time::sleep(POLL).await;
            }
        }
        outcome
    }
}

/// Extracts the authorization code from the redirect back to the app.
fn code_in(address: &str, state: &str) -> Result<Zeroizing<String>, String> {
    let query = address.strip_prefix(BACK).and_then(|rest| rest.strip_prefix('?'));
    let query = query.ok_or("the browser was not redirected to the app's redirect URI")?;
    if let Some(error) = error_in(address) {
        return Err(format!("the app received an error: {error}"));
    }
    let mut answer: BTreeMap<String, String> = serde_urlencoded::from_str(query).map_err(|e| e.to_string())?;
    if answer.get("state").map(String::as_str) != Some(state) {
        return Err("the returned state parameter does not match the request".into());
    }
    answer.remove("code").map(Zeroizing::new).ok_or_else(|| "the redirect contains no authorization code".to_owned())
}
