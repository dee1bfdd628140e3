//! Counts sign-ins and the tokens that apps get. Labels have fixed values: never the name of a user, an app or a machine.

use symbolon_core::oauth::grants::{self, Grant};

use super::Meters;

const SIGN_INS: &str = "symbolon_sign_ins_total";
const SECOND_FACTORS: &str = "symbolon_second_factors_total";
const TOKENS: &str = "symbolon_tokens_total";

/// The outcome of whatever went well.
pub const OK: &str = "ok";
/// How somebody signs in, by the first thing that they show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignInMethod {
    /// A password that the cluster has.
    Password,
    /// A password that the directory of the organisation has.
    Directory,
    Passkey,
    /// An account at another provider.
    Provider,
    /// A link, by which they set a new password or passkey.
    Link,
}

impl SignInMethod {
    const ALL: [SignInMethod; 5] = [
        SignInMethod::Password,
        SignInMethod::Directory,
        SignInMethod::Passkey,
        SignInMethod::Provider,
        SignInMethod::Link,
    ];

    fn name(self) -> &'static str {
        match self {
            SignInMethod::Password => "password",
            SignInMethod::Directory => "directory",
            SignInMethod::Passkey => "passkey",
            SignInMethod::Provider => "provider",
            SignInMethod::Link => "link",
        }
    }

    /// Outcomes whose first event should raise an alert. Their counters begin at zero.
    fn usual(self) -> &'static [&'static str] {
        match self {
            SignInMethod::Password => &[OK, "bad_credentials", "too_many_guesses"],
            SignInMethod::Directory => &[OK, "bad_credentials", "too_many_guesses", "directory_silent"],
            SignInMethod::Passkey => &[OK, "bad_passkey"],
            SignInMethod::Provider => &[OK, "provider_silent"],
            SignInMethod::Link => &[OK],
        }
    }
}

impl Meters {
    /// Somebody signed in, or was refused for this cause.
    pub fn sign_in(&self, way: SignInMethod, outcome: &'static str) {
        self.count(SIGN_INS, [("way", way.name()), ("outcome", outcome)]).increment(1);
    }

    /// Somebody showed a second factor.
    pub fn second_factor(&self, kind: &'static str, outcome: &'static str) {
        self.count(SECOND_FACTORS, [("kind", kind), ("outcome", outcome)]).increment(1);
    }

    /// An app asked for a token by this `grant_type`.
    pub fn token(&self, grant_type: Option<&str>, outcome: &'static str) {
        let grant = grant_type.and_then(Grant::parse).map_or("unknown", short);
        self.token_by(grant, outcome);
    }

    /// A program asked for a token in another way than by a grant.
    pub fn token_by(&self, way: &'static str, outcome: &'static str) {
        self.count(TOKENS, [("grant", way), ("outcome", outcome)]).increment(1);
    }

    /// Creates the usual counters with the value 0. Prometheus sees no increase in a counter that appears with its first event.
    pub(super) fn begin_at_zero(&self) {
        for way in SignInMethod::ALL {
            for outcome in way.usual() {
                self.count(SIGN_INS, [("way", way.name()), ("outcome", *outcome)]).increment(0);
            }
        }
        self.count(SECOND_FACTORS, [("kind", "code"), ("outcome", OK)]).increment(0);
        for grant in grants::ALL {
            self.count(TOKENS, [("grant", short(grant)), ("outcome", OK)]).increment(0);
        }
    }
}

/// The last word of a `grant_type`, such as `device_code`.
fn short(grant: &'static Grant) -> &'static str {
    grant.name.rsplit(':').next().unwrap_or(grant.name)
}
