//! The fixture of the OAuth fuzz targets: an authorization server with a client of each kind, and the signed-in user
//! eva. Each input runs against the initial state.

#[path = "../../../../core/tests/oauth_fixture/mod.rs"]
pub mod oauth_fixture;

use std::sync::LazyLock;

use oauth_fixture::flow::Flow;
use oauth_fixture::foreign::ForeignSigner;
use oauth_fixture::{ISSUER, World, client, soft_crypto};
use symbolon_core::crypto::Crypto;
use symbolon_core::oauth::{ClientRequest, Form, GrantedTokens, IssueToken, OAuthError};
use symbolon_core::request::{Context, Outcome, Question, WorkResults};
use symbolon_core::state::{Client, ClientAuthMethod, TrustedIssuer, View};
use symbolon_server::crypto::provider::production;

/// An external issuer, whose keys are those of [`Provider::key`].
pub const EXTERNAL_ISSUER: &str = "https://builds.example";
/// The grant type that accepts the outside issuer's tokens.
pub const JWT_BEARER: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";

pub struct Provider {
    pub flow: Flow,
    /// The key of the clients `signer` and `web`, and of the outside issuer.
    pub key: ForeignSigner,
    /// A refresh token of the client `web`.
    pub refresh_token: String,
}

pub static PROVIDER: LazyLock<Provider> = LazyLock::new(|| {
    let random = soft_crypto(1).random;
    let mut flow = Flow::from_world(World::with_crypto(Crypto { random, ..production() }));
    let (world, key) = (&mut flow.world, ForeignSigner::new(40));
    let jwks = Some(key.jwks());
    let web = world.view.get::<Client>("web").expect("it is registered").clone();
    world.register("web", Client { jwks: jwks.clone(), ..web });
    world.register("signer", Client { jwks, ..client(ClientAuthMethod::PrivateKeyJwt, &["read"]) });
    let name = Some("CN=bank".to_owned());
    let bank = Client { tls_client_auth_subject_dn: name, ..client(ClientAuthMethod::TlsClient, &["read"]) };
    world.register("bank", bank);
    let grants = [JWT_BEARER.to_owned()].into();
    world.register("deploy", Client { grants, ..client(ClientAuthMethod::None, &["read"]) });
    world.put("builds", &external_issuer(key.jwks()));
    let code = flow.code();
    let refresh_token = flow.redeem(&code, "").expect("a fresh code").refresh_token.expect("it may have one");
    Provider { flow, key, refresh_token: refresh_token.to_string() }
});

/// The outside issuer with these keys.
pub fn external_issuer(jwks: String) -> TrustedIssuer {
    let subjects = [("repo:shop:*".to_owned(), "deploy".to_owned())].into();
    TrustedIssuer {
        issuer: EXTERNAL_ISSUER.into(),
        jwks: Some(jwks),
        subjects,
        introspected: true,
        ..TrustedIssuer::default()
    }
}

impl Provider {
    /// Cryptography with a new random stream, so that no result depends on the inputs that ran before.
    pub fn crypto(&self) -> Crypto {
        Crypto { random: soft_crypto(2).random, ..self.flow.world.crypto.clone() }
    }

    /// Decides a question. The replay cache is empty each time.
    pub fn decide<Q: Question>(&self, question: &Q) -> Outcome<Q::Answer> {
        self.decide_on(&self.flow.world.view, question)
    }

    /// The same on another state.
    pub fn decide_on<Q: Question>(&self, view: &View, question: &Q) -> Outcome<Q::Answer> {
        let world = &self.flow.world;
        let state = View { replay_cache: Default::default(), ..view.clone() };
        question.decide(&Context::new(&state, WorkResults::none(), world.clock_reading(), &self.crypto()))
    }

    /// The result of a token request, if it has one without asking peers or doing slow work.
    pub fn request_tokens(&self, request: ClientRequest) -> Option<Result<GrantedTokens, OAuthError>> {
        immediate_response(self.decide(&IssueToken(request)))
    }

    /// The present time, in seconds.
    pub fn now_s(&self) -> u64 {
        self.flow.world.now.seconds()
    }
}

/// The immediate answer, or the one that applies if no peer has newer data.
pub fn immediate_response<T>(outcome: Outcome<T>) -> Option<T> {
    match outcome {
        Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => Some(answer),
        Outcome::Work(_) => None,
    }
}

/// A request with these parameters, if they fit into a form.
pub fn client_request(form: &str) -> Option<ClientRequest> {
    Some(ClientRequest::new(None, Form::parse(form.as_bytes()).ok()?))
}

/// Splits the input into its first line and the rest.
pub fn split_first_line(data: &[u8]) -> Option<(&str, &str)> {
    str::from_utf8(data).ok()?.split_once('\n')
}

/// An audience that is this server, alone or among others. Clients may also name the address that they call.
pub fn is_our_audience(audience: &serde_json::Value) -> bool {
    let is_ours = |name: &serde_json::Value| *name == ISSUER || *name == format!("{ISSUER}/token");
    is_ours(audience) || audience.as_array().is_some_and(|names| names.iter().any(is_ours))
}
