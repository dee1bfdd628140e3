//! Scripts for passkeys, with a simulated browser and authenticator (Web Authentication Level 3).

use sha2::{Digest, Sha256};
use symbolon_core::login::webauthn::{AuthenticatorResponse, PublicKeyCredential};
use symbolon_core::login::{
    AddPasskey, BeginPasskeyLogin, BeginPasskeyRegistration, IssuedSession, LogInWithPasskey, RemovePasskey,
};

use super::keys::{ATTACKER_KEY, Key};
use super::*;

// Flags of authenticator data (section 6.1).
const USER_PRESENT: u8 = 0x01;
const USER_VERIFIED: u8 = 0x04;
const ATTESTED_DATA: u8 = 0x40;

/// The inputs from which a browser and an authenticator build their response to one WebAuthn challenge.
#[derive(Clone)]
pub(crate) struct Ceremony {
    credential: Vec<u8>,
    key: Key,
    challenge: Value,
    kind: &'static str,
    origin: &'static str,
    rp_id: &'static str,
    flags: u8,
    /// The cookie of the browser that sends the answer.
    browser: String,
}

impl Ceremony {
    /// Begins a sign-in in the browser with this cookie.
    fn begin(probe: &Probe, key: Key, browser: &str) -> Result<Ceremony> {
        Ok(Ceremony::new(key, &probe.evaluate(BeginPasskeyLogin { browser: browser.to_owned().into() })?, browser))
    }

    pub fn new(key: Key, options: &Value, browser: &str) -> Ceremony {
        Ceremony {
            credential: key.public_point().to_vec(),
            key,
            challenge: options["challenge"].clone(),
            kind: "webauthn.get",
            origin: ISSUER,
            rp_id: ISSUER.trim_start_matches("https://"),
            flags: USER_PRESENT | USER_VERIFIED,
            browser: browser.to_owned(),
        }
    }

    pub(crate) fn for_registration(self) -> Ceremony {
        Ceremony { kind: "webauthn.create", flags: self.flags | ATTESTED_DATA, ..self }
    }

    pub fn response(&self) -> PublicKeyCredential {
        let client = json!({ "type": self.kind, "challenge": self.challenge, "origin": self.origin }).to_string();
        let data = [&Sha256::digest(self.rp_id)[..], &[self.flags], &[0; 4]].concat();
        let signature = self.key.sign(&[&data[..], &Sha256::digest(&client)].concat());
        let response = AuthenticatorResponse {
            client_data: client.into_bytes(),
            attestation_object: if self.flags & ATTESTED_DATA == 0 { Vec::new() } else { self.attestation(&data) },
            authenticator_data: data,
            // The signature is encoded in DER. In core mode, both of its integers are always 32 bytes long.
            signature: [&[0x30, 68, 2, 32], &signature[..32], &[2, 32], &signature[32..]].concat(),
            user_handle: Vec::new(),
            transports: None,
        };
        PublicKeyCredential { id: self.credential.clone(), response }
    }

    /// The attestation object of the format `none` in CBOR, with the public key as COSE writes it.
    fn attestation(&self, head: &[u8]) -> Vec<u8> {
        let key = self.key.to_cose();
        // The 17 zero bytes are the 16-byte AAGUID and the high byte of the credential ID's length.
        let data = [head, &[0; 17], &[self.credential.len() as u8], &self.credential, &key].concat();
        [&b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"[..], &[data.len() as u8], &data].concat()
    }

    pub(crate) fn login_request(&self) -> LogInWithPasskey {
        LogInWithPasskey { browser: self.browser.clone().into(), answer: self.response() }
    }
}

impl Key {
    /// The public key, as a COSE key.
    pub(crate) fn to_cose(self) -> Vec<u8> {
        let point = self.public_point();
        [b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20", &point[1..33], b"\x22\x58\x20", &point[33..]].concat()
    }
}

impl Probe {
    /// Completes a sign-in with a security key that returns this user handle, and does not verify its user.
    pub(crate) fn touch_security_key(&self, key: Key, handle: &[u8], ticket: &str) -> Result<Option<IssuedSession>> {
        let mut question = Ceremony { flags: USER_PRESENT, ..Ceremony::begin(self, key, ticket)? }.login_request();
        question.answer.response.user_handle = handle.to_vec();
        Ok(self.evaluate(question).ok())
    }
}

impl ScriptRunner {
    pub async fn passkey(&mut self) -> Result<()> {
        let account = self.account();
        match account.passkey {
            _ if account.is_disabled => self.blocked(),
            None => self.add_passkey().await,
            Some(key) => self.use_passkey(key).await,
        }
    }

    async fn add_passkey(&mut self) -> Result<()> {
        self.retitle(Task::Passkey, "PERSON adds a passkey");
        let Some(browser) = self.sign_in().await? else { return self.blocked() };
        let (who, key) = (self.who, Key(self.ledger.script_count));
        let challenge =
            self.request(BeginPasskeyRegistration { session: browser.session.clone() }).await?["challenge"].take();
        let begun = Ceremony::begin(&self.probe(), key, "own")?;
        let registration = Ceremony { challenge, ..begun }.for_registration();
        let add = |registration: &Ceremony| AddPasskey {
            session: browser.session.clone(),
            name: String::new(),
            answer: registration.response(),
        };
        if let Some(others) = self.ledger.users.get(&who.other()).and_then(|other| other.passkey) {
            let taken = Ceremony { credential: others.public_point().to_vec(), ..registration.clone() };
            ensure!(
                self.probe().evaluate(add(&taken)).is_err(),
                "{who} can register the ID of another user's passkey"
            );
        }
        let later = self.probe().advanced_by(4 * MINUTE_S);
        if let Ok(options) = later.evaluate(BeginPasskeyRegistration { session: browser.session.clone() }) {
            // This challenge is still valid when the sign-in is too old.
            let late = Ceremony { challenge: options["challenge"].clone(), ..registration.clone() };
            ensure!(
                later.advanced_by(2 * MINUTE_S).evaluate(add(&late)).is_err(),
                "a passkey can be added six minutes after sign-in"
            );
        }
        // A new passkey ends nothing, so the ledger expects all sessions and tokens to stay valid.
        self.request(add(&registration)).await?;
        ensure!(
            self.probe().evaluate(add(&registration)).is_err(),
            "the same passkey registration is accepted twice"
        );
        self.account().passkey = Some(key);
        let credential = Credential::new(format!("{who}'s passkey"), move |probe, _| {
            Ok(probe.evaluate(Ceremony::begin(probe, key, "own")?.login_request()).is_ok())
        });
        self.track(
            credential
                .revoked_with([Dependency::Passkey(who), Dependency::Account(who)])
                .requires(Precondition::Enabled(who)),
        )
        .map(drop)
    }

    /// Signs in with a passkey, and sometimes removes it afterwards.
    async fn use_passkey(&mut self, key: Key) -> Result<()> {
        self.retitle(Task::Passkey, "PERSON signs in with a passkey");
        let (who, probe) = (self.who, self.probe());
        let valid = Ceremony::begin(&probe, key, "own")?;
        let mut invalid = vec![
            ("with an attacker's signature", Ceremony { key: ATTACKER_KEY, ..valid.clone() }),
            ("from another origin", Ceremony { origin: "https://issuer.example.evil.example", ..valid.clone() }),
            ("for another site", Ceremony { rp_id: "evil.example", ..valid.clone() }),
            ("for another ceremony", Ceremony { kind: "webauthn.create", ..valid.clone() }),
            ("without user verification", Ceremony { flags: USER_PRESENT, ..valid.clone() }),
            ("without user presence", Ceremony { flags: USER_VERIFIED, ..valid.clone() }),
            ("in another browser", Ceremony { browser: "other".into(), ..valid.clone() }),
        ];
        if let Some(ticket) = probe.second_factor_ticket(&self.ledger, who.other()) {
            invalid.push(("after another user's password", Ceremony::begin(&probe, key, &ticket)?));
        }
        for (defect, ceremony) in invalid {
            ensure!(probe.evaluate(ceremony.login_request()).is_err(), "a passkey assertion is accepted {defect}");
        }
        let log_in = valid.login_request();
        let credential = Credential::new(format!("{who}'s passkey assertion"), move |probe, _| {
            Ok(probe.evaluate(valid.login_request()).is_ok())
        });
        let number = self.track(credential.expires_at(probe.now_s() + 5 * MINUTE_S))?;
        let logged_in = self.request(log_in).await?;
        self.ledger.revoke_dependents(Dependency::Credential(number), "it was already used");
        let session = self.track_session(logged_in, 2, self.now_s())?.session;
        if self.once_in(3) {
            self.add_sequel("removes it");
            self.change_account(|| RemovePasskey {
                session: session.clone(),
                credential: key.public_point().to_vec(),
            })
            .await?;
            self.account().passkey = None;
            self.ledger.revoke_dependents(Dependency::Passkey(who), "it was removed");
        }
        Ok(())
    }
}
