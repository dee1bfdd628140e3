//! A fixture for the authorization code flow, with an app and a signed-in user.

use std::sync::Arc;

use serde_json::Value as Json;
use symbolon_core::login::{OpenSession, Session};
use symbolon_core::oauth::{
    Authorization, Authorize, BearerError, ClientCertificate, ClientRequest, DpopProof, Form, GrantConsent,
    GrantedTokens, IssueToken, OAuthError, Revoke, TokenReply, UserInfo, UserInfoReply, pkce_challenge,
};
use symbolon_core::request::{Change, Outcome, Question, Work, WorkResult, WorkResults};
use symbolon_core::state::{Client, ClientAuthMethod, EntryKind, Profile, Sub};
use symbolon_core::testkit;
use symbolon_core::time::Wall;

use super::{ISSUER, NOW, SECRET, World, basic, client};

pub const VERIFIER: &str = "a-verifier-of-forty-three-characters-or-more-1";
pub const APP_REDIRECT_URI: &str = "https://app.example/back";
pub const EVA: Sub = Sub([7; 16]);

/// A world with the app `web`, a public one called `phone`, and eva, who is signed in.
pub struct Flow {
    pub world: World,
    pub cookie: String,
}

impl Flow {
    pub fn new() -> Flow {
        Flow::from_world(World::new())
    }

    pub fn from_world(mut world: World) -> Flow {
        let app = |method, address: &str| Client {
            grants: ["authorization_code", "refresh_token"].map(str::to_owned).into(),
            redirect_uris: vec![address.to_owned()],
            ..client(method, &["read"])
        };
        world.register("web", app(ClientAuthMethod::SecretBasic, APP_REDIRECT_URI));
        world.register("phone", app(ClientAuthMethod::None, "http://127.0.0.1/back"));
        world.put("eva", &Profile { email: Some("eva@example.org".into()), ..Profile::default() });
        world.put("eva", &EVA);
        let cookie = Flow::sign_in(&world);
        Flow { world, cookie }
    }

    pub fn sign_in(world: &World) -> String {
        Flow::sign_in_by(world, &["pwd"])
    }

    /// The cookie of eva, who authenticated in these ways.
    pub fn sign_in_by(world: &World, amr: &[&str]) -> String {
        world.issue_session("eva", EVA, amr).0
    }

    pub fn query(&self, more: &str) -> String {
        let challenge = pkce_challenge(VERIFIER);
        format!(
            "client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2Fback&response_type=code&scope=openid+email+read&state=s+1&nonce=n1\
             &code_challenge={challenge}&code_challenge_method=S256{more}"
        )
    }

    pub fn authorize(&self, query: &str, is_signed_in: bool) -> Authorization {
        let cookie = is_signed_in.then(|| self.cookie.clone().into());
        let question = Authorize::new(query, cookie);
        let outcome = match self.world.decide(&question) {
            Outcome::Work(work @ Work::Arbitrate(_)) => {
                self.decide_with_result(&question, testkit::perform_work(work))
            }
            outcome => outcome,
        };
        // Every sign-in to an app with back-channel logout renews the record of its session.
        let is_renewal =
            |it: &Change| matches!(it, Change::InsertEntry { entry, .. } if entry.kind == EntryKind::APP_SESSIONS);
        match outcome {
            Outcome::Done { answer, changes } if changes.iter().all(is_renewal) => answer,
            Outcome::Missing(_, answer) => answer,
            other => panic!("{other:?}"),
        }
    }

    /// Decides a question again, with the result of the work that it asked for.
    fn decide_with_result<Q: Question>(&self, question: &Q, result: WorkResult) -> Outcome<Q::Answer> {
        question.decide(&self.world.context(&WorkResults::from(vec![result])))
    }

    /// The parameters with which the browser comes back to the app.
    #[track_caller]
    pub fn redirect_params(&self, query: &str, is_signed_in: bool) -> Vec<(String, String)> {
        let Authorization::Back(address) = self.authorize(query, is_signed_in) else { panic!("it stays here") };
        let (to, query) = address.split_once('?').expect("a query");
        assert_eq!(to, APP_REDIRECT_URI);
        serde_urlencoded::from_str(query).expect("pairs")
    }

    pub fn code(&self) -> String {
        let back = self.redirect_params(&self.query(""), true);
        assert_eq!(back[1..], [("state".to_owned(), "s 1".to_owned()), ("iss".to_owned(), ISSUER.to_owned())]);
        assert_eq!(back[0].0, "code");
        back[0].1.clone()
    }

    /// The tokens that `web` gets for eva with the default request.
    pub fn tokens(&mut self) -> TokenReply {
        self.redeem(&self.code(), "").expect("the code is valid")
    }

    /// Redeems a code as `web`, and applies the resulting changes.
    pub fn redeem(&mut self, code: &str, more: &str) -> Result<TokenReply, &'static str> {
        self.redeem_as(
            &basic("web", SECRET),
            code,
            &format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}{more}"),
        )
    }

    pub fn redeem_as(&mut self, who: &str, code: &str, form: &str) -> Result<TokenReply, &'static str> {
        let form = format!("grant_type=authorization_code&code={code}&{form}");
        let answer = self.issue(&IssueToken(client_request(who, &form)))?;
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    pub fn apply(&mut self, changes: Vec<Change>) {
        self.world.apply_entries(changes);
    }

    pub fn refresh(&self, who: &str, token: &str, more: &str) -> Result<TokenReply, &'static str> {
        let question =
            IssueToken(client_request(who, &format!("grant_type=refresh_token&refresh_token={token}{more}")));
        let Outcome::Done { answer, changes } = self.world.decide(&question) else { return Err("missing") };
        assert!(changes.is_empty(), "a refresh leaves nothing behind");
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    /// Decides a token request, and again if a majority must acknowledge it first. Here the majority does so at once.
    fn issue(&mut self, question: &IssueToken) -> Result<Result<GrantedTokens, OAuthError>, &'static str> {
        let mut outcome = self.world.decide(question);
        if let Outcome::Work(Work::Settle(changes)) = outcome {
            self.apply(changes);
            outcome = self.decide_with_result(question, WorkResult::Settled(true));
        }
        let Outcome::Done { answer, changes } = outcome else { return Err("missing") };
        self.apply(changes);
        Ok(answer)
    }

    /// Asks for a token, perhaps with a proof of possession, and applies the resulting changes.
    pub fn request_token(
        &mut self,
        who: &str,
        form: &str,
        proof: Option<String>,
    ) -> Result<TokenReply, &'static str> {
        let answer = self.issue(&IssueToken(client_request(who, form).with_proof(proof.map(DpopProof::new))))?;
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    /// Requests a token over a connection with this client certificate.
    pub fn request_token_mtls(
        &mut self,
        certificate: Option<&Arc<ClientCertificate>>,
        form: &str,
    ) -> Result<TokenReply, &'static str> {
        let answer = self.issue(&IssueToken(client_request("", form).with_certificate(certificate.cloned())))?;
        answer.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    /// A code for an app that needs eva's consent.
    pub fn consented_code(&mut self, query: &str) -> String {
        let Authorization::Consent(asking) = self.authorize(query, true) else { panic!("she is not asked") };
        let allow = GrantConsent { request: asking.request, cookie: self.cookie.clone().into() };
        let Outcome::Done { answer: Some(query), .. } = self.world.decide(&allow) else { panic!("she saw the page") };
        let Authorization::Back(address) = self.authorize(&query, true) else { panic!("it stays here") };
        let query = address.split_once('?').expect("a query").1;
        let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query).expect("pairs");
        pairs.into_iter().find(|(name, _)| name == "code").expect("a code").1
    }

    /// Eva's session.
    pub fn session(&self) -> Session {
        let question = OpenSession { cookie: self.cookie.clone().into() };
        let Outcome::Done { answer: Ok(session), .. } = self.world.decide(&question) else {
            panic!("she is signed in")
        };
        session
    }

    /// Userinfo for a token that is bound to a key.
    pub fn userinfo_dpop(&self, token: &str, proof: &str) -> Result<(), BearerError> {
        let question = UserInfo::by_dpop(token.to_owned(), "GET", Some(DpopProof::new(proof)));
        self.world.answer(&question).map(drop)
    }

    pub fn revoke(&mut self, who: &str, token: &str) -> Result<(), &'static str> {
        let question = Revoke::new(client_request(who, &format!("token={token}")));
        let Outcome::Done { answer, changes } = self.world.decide(&question) else { return Err("missing") };
        self.apply(changes);
        answer.map_err(|error| error.error)
    }

    pub fn userinfo(&self, token: &TokenReply) -> Result<Json, BearerError> {
        self.world.answer(&UserInfo::new(token.access_token.clone())).map(|reply| match reply {
            UserInfoReply::Plain(claims) => claims,
            UserInfoReply::Signed(token) => token.sign().into(),
        })
    }
}

pub fn client_request(who: &str, form: &str) -> ClientRequest {
    ClientRequest::new(Some(who).filter(|who| !who.is_empty()), Form::parse(form.as_bytes()).expect("a form"))
}

pub fn now_plus_s(seconds: u64) -> Wall {
    Wall(NOW.0 + seconds * 1000)
}
