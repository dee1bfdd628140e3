//! Scripts that import users with their subjects and second factors through the admin API.

use data_encoding::BASE32_NOPAD;
use symbolon_core::admin::DeleteUser;
use symbolon_core::login::{FirstFactorResult, IssuedSession, VerifySecondFactor, totp};
use symbolon_core::oauth::{Authorize, IssueToken};
use symbolon_core::state::{TotpAlgorithm, TotpKey};
use symbolon_core::time::Wall;

use super::*;
use crate::scripts::accounts::new_user;
use crate::scripts::authorization::{authorization_params, response_param};
use crate::scripts::codes::VERIFIER;
use crate::scripts::factors::code_proof as typed_code;
use crate::scripts::keys::{Key, base64url, unverified_claims};
use crate::scripts::request::Request;

const PASSWORD: &str = "what the former server knew";

/// The second factor that the previous server required.
#[derive(Clone)]
enum ImportedFactor {
    None,
    Totp(TotpKey),
    /// A passkey, and its user handle.
    Passkey(Key, String),
}

/// A user of the former server.
#[derive(Clone)]
struct MigratedUser {
    name: String,
    sub: Option<String>,
    factor: ImportedFactor,
}

impl MigratedUser {
    fn new(name: &str, sub: Option<&str>) -> MigratedUser {
        MigratedUser { name: name.to_owned(), sub: sub.map(str::to_owned), factor: ImportedFactor::None }
    }

    fn import_record(&self) -> Value {
        let mut record = json!({ "name": self.name, "sub": self.sub, "password": PASSWORD });
        match &self.factor {
            ImportedFactor::None => {}
            ImportedFactor::Totp(TotpKey { secret, algorithm, digits, period_s }) => {
                let (secret, algorithm) = (BASE32_NOPAD.encode(secret), format!("{algorithm:?}").to_uppercase());
                record["totp"] =
                    json!({ "secret": secret, "algorithm": algorithm, "digits": digits, "period": period_s });
            }
            ImportedFactor::Passkey(key, handle) => {
                record["passkeys"] = json!([{
                    "credential_id": base64url(&key.public_point()[..]),
                    "public_key": base64url(&key.to_cose()[..]),
                    "user_handle": base64url(handle.as_bytes()),
                    "second_factor": true,
                }]);
            }
        }
        record
    }

    fn sign_in(&self, probe: &Probe) -> Result<Option<IssuedSession>> {
        let Some(passed) = probe.log_in(&self.name, PASSWORD) else { return Ok(None) };
        match (passed, &self.factor) {
            (FirstFactorResult::In(logged_in), ImportedFactor::None) => Ok(Some(logged_in)),
            (FirstFactorResult::In(_), _) => {
                bail!("the password started a session without the imported second factor")
            }
            (FirstFactorResult::Half(_), ImportedFactor::None) => {
                bail!("a second factor is required, but the user has none")
            }
            (FirstFactorResult::Half(ticket), ImportedFactor::Totp(key)) => {
                let proof = typed_code(&totp::code_for(key, Wall::from_seconds(probe.now_s())));
                Ok(probe.evaluate(VerifySecondFactor { ticket: ticket.0, proof }).ok())
            }
            (FirstFactorResult::Half(ticket), ImportedFactor::Passkey(key, handle)) => {
                probe.touch_security_key(*key, handle.as_bytes(), &ticket.0)
            }
        }
    }

    /// The `sub` that an app receives after a sign-in with all factors. `None` if the user cannot sign in.
    fn sub_at_app(&self, probe: &Probe, ledger: &Ledger) -> Result<Option<String>> {
        let Some(IssuedSession { cookie, .. }) = self.sign_in(probe)? else { return Ok(None) };
        let back = App::Wiki.url("back");
        let answer =
            probe.evaluate(Authorize::new(&authorization_params(App::Wiki, &back, "openid").query(), Some(cookie)));
        let code = response_param(&answer, "code").context("an imported user's session gets no code")?;
        let request = Request::for_grant(probe, ledger, App::Wiki, "authorization_code");
        let request = request.with("code", code).with("code_verifier", VERIFIER).with("redirect_uri", back);
        let token =
            probe.evaluate(IssueToken(request.to_core(probe)))?.sign().id_token.context("there is no ID token")?;
        string_field(&unverified_claims(&token), "sub").map(Some)
    }
}

impl HttpNode {
    /// Imports one user. Each source is imported only once, so a repeated user needs another one.
    async fn import_user(&self, browser: &Browser, source: &str, migrant: &MigratedUser) -> Result<Page> {
        let body = json!({ "options": { "source": source }, "records": { "users": [migrant.import_record()] } });
        self.browse(&mut browser.clone(), with_json(Method::POST, "/api/admin/import", &body)).await
    }
}

impl ScriptRunner {
    /// Records an imported user in the ledger: they sign in with the same factors, and apps receive the same `sub`.
    fn track_imported_user(&mut self, migrant: MigratedUser) -> Result<usize> {
        self.track(Credential::new(format!("the imported account {}", migrant.name), move |probe, ledger| {
            let Some(sub) = migrant.sub_at_app(probe, ledger)? else { return Ok(false) };
            let is_kept = migrant.sub.as_ref().is_none_or(|former| *former == sub);
            ensure!(is_kept, "an app received another sub than from the former server");
            Ok(true)
        }))
    }

    /// Imports users who stay in the ledger. Later scripts must not change the policies or [`App::Wiki`].
    pub(crate) async fn import_identities(&mut self) -> Result<()> {
        self.select_app(App::Wiki).await?;
        let (node, number) = (self.http()?.clone(), self.ledger.script_count);
        let browser = node.console_browser().await?;
        let uuid = format!("00000000-0000-4000-8000-{number:012}");
        let key = TotpKey { secret: vec![7; 32], algorithm: TotpAlgorithm::Sha256, digits: 8, period_s: 60 };
        let migrants = [
            (node.unique_name("coded"), format!("f:ldap:{number}"), ImportedFactor::Totp(key)),
            (node.unique_name("keyed"), uuid.clone(), ImportedFactor::Passkey(Key(number), uuid)),
        ];
        for (name, sub, factor) in migrants {
            let migrant = MigratedUser { name, sub: Some(sub), factor };
            node.import_user(&browser, "first", &migrant).await?.json()?;
            self.track_imported_user(migrant)?;
        }
        self.replace_imported_users(&node, &browser).await
    }

    /// Deletes imported users. Their subjects must pass neither to a namesake nor to another imported user.
    async fn replace_imported_users(&self, node: &HttpNode, browser: &Browser) -> Result<()> {
        let (name, former) = (node.unique_name("gone"), node.unique_name("f:gone:"));
        node.import_user(browser, "first", &MigratedUser::new(&name, Some(&former))).await?.json()?;
        self.request(DeleteUser { name: name.clone() }).await?;
        let heir = MigratedUser::new(&node.unique_name("heir"), Some(&former));
        node.import_user(browser, "second", &heir).await?.expect(400).context("importing a deleted user's sub")?;

        let (namesake, mut subjects) = (MigratedUser::new(&name, None), vec![former]);
        // The namesakes are two users of one source, who are mapped to the same name.
        for listed in [None, Some("second"), Some("third")] {
            match listed {
                Some(listed) => {
                    let options = json!({ "source": node.unique_name("mapped"), "map_users": { listed: name } });
                    let records = json!({ "users": [MigratedUser::new(listed, None).import_record()] });
                    node.import(options, records).await?.json()?;
                }
                None => self.request(new_user(&name, PASSWORD, json!({}))).await.map(drop)?,
            }
            let sub = namesake.sub_at_app(&self.probe(), &self.ledger)?.context("a new user cannot sign in")?;
            ensure!(!subjects.contains(&sub), "a user inherited the sub of a deleted namesake");
            subjects.push(sub);
            self.request(DeleteUser { name: name.clone() }).await?;
        }
        Ok(())
    }

    /// Both sides of a partition import one `sub`, for different users.
    pub(crate) async fn import_subject_conflict(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        self.select_app(App::Wiki).await?;
        let node = self.http()?.clone();
        let peer = HttpNode { index: (node.index + 1) % node.gateway.node_count(), ..node.clone() };
        let (browser, sub) = (node.console_browser().await?, node.unique_name("f:twice:"));
        let [own, rival] = ["own", "rival"].map(|name| MigratedUser::new(&node.unique_name(name), Some(&sub)));
        node.await_agreement().await;
        self.replica.isolate();
        node.import_user(&browser, "first", &own).await?.json()?;
        peer.import_user(&browser, "second", &rival).await?.json()?;
        self.replica.rejoin().await;
        for (probe, migrant) in [(node.probe(), &own), (node.probe(), &rival), (peer.probe(), &rival)] {
            ensure!(migrant.sign_in(&probe)?.is_none(), "a user signs in although another user has the same sub");
        }
        self.request(DeleteUser { name: rival.name }).await?;
        self.track_imported_user(own).map(drop)
    }
}
