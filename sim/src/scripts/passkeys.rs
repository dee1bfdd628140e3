//! Errands about passkeys, with a browser and an authenticator in software (Web Authentication Level 3).

use sha2::{Digest, Sha256};
use symbolon_core::login::webauthn::{Answer, Response};
use symbolon_core::login::{AddPasskey, AskForPasskey, LogInWithPasskey, LoggedIn, NewPasskey, RemovePasskey};

use super::keys::{Key, THIEF};
use super::*;

// Flags of authenticator data (section 6.1).
const PRESENT: u8 = 0x01;
const VERIFIED: u8 = 0x04;
const ATTESTED: u8 = 0x40;

/// The inputs from which a browser and an authenticator build their response to one WebAuthn challenge.
#[derive(Clone)]
pub(crate) struct Ceremony {
    credential: Vec<u8>,
    key: Key,
    challenge: Value,
    kind: &'static str,
    origin: &'static str,
    site: &'static str,
    flags: u8,
    /// The cookie of the browser that sends the answer.
    browser: String,
}

impl Ceremony {
    /// Begins a sign-in in the browser with this cookie.
    fn begin(probe: &Probe, key: Key, browser: &str) -> Result<Ceremony> {
        Ok(Ceremony::new(key, &probe.ask(AskForPasskey { browser: browser.to_owned().into() })?, browser))
    }

    pub fn new(key: Key, options: &Value, browser: &str) -> Ceremony {
        Ceremony {
            credential: key.point().to_vec(),
            key,
            challenge: options["challenge"].clone(),
            kind: "webauthn.get",
            origin: ISSUER,
            site: ISSUER.trim_start_matches("https://"),
            flags: PRESENT | VERIFIED,
            browser: browser.to_owned(),
        }
    }

    pub fn registration(self) -> Ceremony {
        Ceremony { kind: "webauthn.create", flags: self.flags | ATTESTED, ..self }
    }

    pub fn answer(&self) -> Answer {
        let client = json!({ "type": self.kind, "challenge": self.challenge, "origin": self.origin }).to_string();
        let data = [&Sha256::digest(self.site)[..], &[self.flags], &[0; 4]].concat();
        let signature = self.key.sign(&[&data[..], &Sha256::digest(&client)].concat());
        let response = Response {
            client_data: client.into_bytes(),
            attestation_object: if self.flags & ATTESTED == 0 { Vec::new() } else { self.attestation(&data) },
            authenticator_data: data,
            // The signature is encoded in DER. In core mode, both of its integers are always 32 bytes long.
            signature: [&[0x30, 68, 2, 32], &signature[..32], &[2, 32], &signature[32..]].concat(),
            user_handle: Vec::new(),
        };
        Answer { id: self.credential.clone(), response }
    }

    /// The attestation object of the format `none` in CBOR, with the public key as COSE writes it.
    fn attestation(&self, head: &[u8]) -> Vec<u8> {
        let key = self.key.cose();
        let data = [head, &[0; 17], &[self.credential.len() as u8], &self.credential, &key].concat();
        [&b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"[..], &[data.len() as u8], &data].concat()
    }

    pub fn log_in(&self) -> LogInWithPasskey {
        LogInWithPasskey { browser: self.browser.clone().into(), answer: self.answer() }
    }
}

impl Key {
    /// The public key, as a COSE key.
    pub fn cose(self) -> Vec<u8> {
        let point = self.point();
        [b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20", &point[1..33], b"\x22\x58\x20", &point[33..]].concat()
    }
}

impl Probe {
    /// Completes a sign-in with a security key that returns this user handle, and does not verify its user.
    pub fn touch_security_key(&self, key: Key, handle: &[u8], ticket: &str) -> Result<Option<LoggedIn>> {
        let mut question = Ceremony { flags: PRESENT, ..Ceremony::begin(self, key, ticket)? }.log_in();
        question.answer.response.user_handle = handle.to_vec();
        Ok(self.ask(question).ok())
    }
}

impl Caller {
    pub async fn passkey(&mut self) -> Result<()> {
        let account = self.account();
        match account.passkey {
            _ if account.is_disabled => Ok(()),
            None => self.add_passkey().await,
            Some(key) => self.use_passkey(key).await,
        }
    }

    async fn add_passkey(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return Ok(()) };
        let (who, key) = (self.who, Key(self.ledger.errands));
        let challenge = self.ask(NewPasskey { session: browser.session.clone() }).await?["challenge"].take();
        let begun = Ceremony::begin(&self.probe(), key, "own")?;
        let made = Ceremony { challenge, ..begun }.registration();
        let add = |made: &Ceremony| AddPasskey {
            session: browser.session.clone(),
            name: String::new(),
            answer: made.answer(),
        };
        if let Some(others) = self.ledger.people.get(&who.other()).and_then(|other| other.passkey) {
            let taken = Ceremony { credential: others.point().to_vec(), ..made.clone() };
            ensure!(self.probe().ask(add(&taken)).is_err(), "{who} can register the ID of another user's passkey");
        }
        let later = self.probe().later(4 * MINUTE_S);
        if let Ok(options) = later.ask(NewPasskey { session: browser.session.clone() }) {
            // This challenge is still valid when the sign-in is too old.
            let late = Ceremony { challenge: options["challenge"].clone(), ..made.clone() };
            ensure!(
                later.later(2 * MINUTE_S).ask(add(&late)).is_err(),
                "a passkey can be added six minutes after sign-in"
            );
        }
        // A new passkey ends nothing, so the ledger expects all sessions and tokens to stay valid.
        self.ask(add(&made)).await?;
        ensure!(self.probe().ask(add(&made)).is_err(), "the same passkey registration is accepted twice");
        self.account().passkey = Some(key);
        let credential = Credential::new(format!("{who}'s passkey"), move |probe, _| {
            Ok(probe.ask(Ceremony::begin(probe, key, "own")?.log_in()).is_ok())
        });
        self.hold(credential.ends_with([Tie::Passkey(who), Tie::Account(who)]).needs(Gate::Enabled(who))).map(drop)
    }

    /// Signs in with a passkey, and sometimes removes it afterwards.
    async fn use_passkey(&mut self, key: Key) -> Result<()> {
        let (who, probe) = (self.who, self.probe());
        let right = Ceremony::begin(&probe, key, "own")?;
        let mut flawed = vec![
            ("with an attacker's signature", Ceremony { key: THIEF, ..right.clone() }),
            ("from another origin", Ceremony { origin: "https://issuer.example.evil.example", ..right.clone() }),
            ("for another site", Ceremony { site: "evil.example", ..right.clone() }),
            ("for another ceremony", Ceremony { kind: "webauthn.create", ..right.clone() }),
            ("without user verification", Ceremony { flags: PRESENT, ..right.clone() }),
            ("without user presence", Ceremony { flags: VERIFIED, ..right.clone() }),
            ("in another browser", Ceremony { browser: "other".into(), ..right.clone() }),
        ];
        if let Some(ticket) = probe.ticket(&self.ledger, who.other()) {
            flawed.push(("after another user's password", Ceremony::begin(&probe, key, &ticket)?));
        }
        for (flaw, ceremony) in flawed {
            ensure!(probe.ask(ceremony.log_in()).is_err(), "a passkey assertion is accepted {flaw}");
        }
        let log_in = right.log_in();
        let credential = Credential::new(format!("{who}'s passkey assertion"), move |probe, _| {
            Ok(probe.ask(right.log_in()).is_ok())
        });
        let number = self.hold(credential.until(probe.now_s() + 5 * MINUTE_S))?;
        let logged_in = self.ask(log_in).await?;
        self.ledger.end(Tie::Credential(number), "it was already used");
        let session = self.hold_session(logged_in, 2, self.now_s())?.session;
        if self.once_in(3) {
            self.change_account(|| RemovePasskey { session: session.clone(), credential: key.point().to_vec() })
                .await?;
            self.account().passkey = None;
            self.ledger.end(Tie::Passkey(who), "it was removed");
        }
        Ok(())
    }
}
