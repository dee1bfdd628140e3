//! Counts sign-ins and the tokens that apps get. Labels have fixed values: never the name of a user, an app or a machine.

use symbolon_core::oauth::grants::{self, Grant};

use super::Metrics;

const SIGN_INS_METRIC: &str = "symbolon_sign_ins_total";
const SECOND_FACTORS_METRIC: &str = "symbolon_second_factors_total";
const TOKENS_METRIC: &str = "symbolon_tokens_total";

/// The outcome label of every successful operation.
pub const OK: &str = "ok";
/// The sign-in method, named after the first credential that the user presents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignInMethod {
    /// A password that the cluster itself verifies.
    Password,
    /// A password that the organisation's LDAP directory verifies.
    Directory,
    Passkey,
    /// An account at another provider.
    Provider,
    /// A link with which a user sets a new password or passkey.
    Link,
    /// A Kerberos ticket.
    Kerberos,
}

impl SignInMethod {
    const ALL: [SignInMethod; 6] = [
        SignInMethod::Password,
        SignInMethod::Directory,
        SignInMethod::Passkey,
        SignInMethod::Provider,
        SignInMethod::Link,
        SignInMethod::Kerberos,
    ];

    fn name(self) -> &'static str {
        match self {
            SignInMethod::Password => "password",
            SignInMethod::Directory => "directory",
            SignInMethod::Passkey => "passkey",
            SignInMethod::Provider => "provider",
            SignInMethod::Link => "link",
            SignInMethod::Kerberos => "kerberos",
        }
    }

    /// Outcomes whose first event should raise an alert. Their counters begin at zero.
    fn initial_outcomes(self) -> &'static [&'static str] {
        match self {
            SignInMethod::Password => &[OK, "bad_credentials", "too_many_guesses", "busy"],
            SignInMethod::Directory => &[OK, "bad_credentials", "too_many_guesses", "busy", "directory_silent"],
            SignInMethod::Passkey => &[OK, "bad_passkey"],
            SignInMethod::Provider => &[OK, "provider_silent"],
            SignInMethod::Link => &[OK],
            SignInMethod::Kerberos => &[OK, "bad_ticket", "directory_silent"],
        }
    }
}

impl Metrics {
    /// Counts a sign-in by its method, and by its outcome: success or the reason for refusal.
    pub fn count_sign_in(&self, method: SignInMethod, outcome: &'static str) {
        self.labeled_counter(SIGN_INS_METRIC, [("way", method.name()), ("outcome", outcome)]).increment(1);
    }

    /// Counts a second-factor attempt by its kind and outcome.
    pub fn count_second_factor(&self, kind: &'static str, outcome: &'static str) {
        self.labeled_counter(SECOND_FACTORS_METRIC, [("kind", kind), ("outcome", outcome)]).increment(1);
    }

    /// Counts a token request by its `grant_type` and outcome.
    pub fn count_token(&self, grant_type: Option<&str>, outcome: &'static str) {
        if outcome == OK
            && let Some((_, counter)) = self.issued_tokens.iter().find(|(name, _)| Some(*name) == grant_type)
        {
            return counter.increment(1);
        }
        let grant = grant_type.and_then(Grant::parse).map_or("unknown", grant_label);
        self.count_token_by_method(grant, outcome);
    }

    /// Counts a token request under a label that need not be an OAuth grant, such as a password login.
    pub fn count_token_by_method(&self, method: &'static str, outcome: &'static str) {
        self.labeled_counter(TOKENS_METRIC, [("grant", method), ("outcome", outcome)]).increment(1);
    }

    /// Creates the usual counters with the value 0. Prometheus sees no increase in a counter that appears with its first event.
    pub(super) fn init_counters(&mut self) {
        for method in SignInMethod::ALL {
            for outcome in method.initial_outcomes() {
                self.labeled_counter(SIGN_INS_METRIC, [("way", method.name()), ("outcome", *outcome)]).increment(0);
            }
        }
        self.labeled_counter(SECOND_FACTORS_METRIC, [("kind", "code"), ("outcome", OK)]).increment(0);
        for grant in grants::ALL {
            let counter = self.labeled_counter(TOKENS_METRIC, [("grant", grant_label(grant)), ("outcome", OK)]);
            counter.increment(0);
            self.issued_tokens.push((grant.name, counter));
        }
    }
}

/// The last word of a `grant_type`, such as `device_code`.
fn grant_label(grant: &'static Grant) -> &'static str {
    grant.name.rsplit(':').next().unwrap_or(grant.name)
}
