//! The ACME challenges that this node currently answers, for itself and for other members.
//!
//! A TLS-ALPN-01 handshake carries only the name, so only one member's challenge can be answered per name. The table
//! therefore also acts as a lock, which a member takes on every reachable node before it asks the CA to validate.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rcgen::{CertificateParams, CustomExtension};
use rustls::sign::CertifiedKey;
use rustls_pki_types::PrivatePkcs8KeyDer;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use symbolon_core::crdt::NodeId;
use tokio::time::Instant;

use crate::config::acme::MAX_NAMES;
use crate::pki::authority;

/// How long challenges are answered if their member does not withdraw them.
pub(crate) const CHALLENGE_LIFETIME: Duration = Duration::from_secs(120);
/// The maximum number of members with open challenges. Further members are asked to wait.
const MAX_MEMBERS: usize = 64;
/// Tokens and thumbprints usually have 43 characters each.
const MAX_KEY_AUTHORIZATION_BYTES: usize = 512;

/// One challenge of an order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Challenge {
    pub name: String,
    /// The token, a dot, and the thumbprint of the account key (RFC 8555, section 8.1).
    pub key_authorization: String,
    /// True for TLS-ALPN-01, false for HTTP-01.
    pub is_tls_alpn: bool,
}

/// The response to a valid announcement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AnnounceOutcome {
    Accepted,
    /// Another member is being validated. Nothing was stored.
    Busy,
}

/// The open challenges of each member.
#[derive(Default)]
pub struct Challenges(Mutex<BTreeMap<NodeId, MemberChallenges>>);

struct MemberChallenges {
    expires: Instant,
    /// Each challenge, with its certificate if it is TLS-ALPN-01.
    challenges: Vec<(Challenge, Option<Arc<CertifiedKey>>)>,
}

impl Challenges {
    /// Replaces a member's challenges with those whose name `is_own` accepts. An empty list withdraws them.
    ///
    /// # Errors
    /// The list is too long, or a key authorization is malformed.
    pub fn replace(
        &self,
        member: NodeId,
        mut announced: Vec<Challenge>,
        is_own: impl Fn(&str) -> bool,
    ) -> Result<AnnounceOutcome, String> {
        if announced.len() > MAX_NAMES || !announced.iter().all(Challenge::is_well_formed) {
            return Err(format!("expected at most {MAX_NAMES} challenges, each with a valid key authorization"));
        }
        announced.retain(|challenge| is_own(&challenge.name));
        let mut challenges = Vec::new();
        for challenge in announced {
            let certificate = challenge.is_tls_alpn.then(|| challenge.certificate()).transpose()?;
            challenges.push((challenge, certificate));
        }
        let (mut table, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        table.retain(|owner, entry| *owner != member && entry.expires > now);
        if challenges.is_empty() {
            return Ok(AnnounceOutcome::Accepted);
        }
        let mut open = table.values().flat_map(|entry| &entry.challenges);
        let is_taken = open.any(|(other, _)| challenges.iter().any(|(new, _)| new.conflicts_with(other)));
        if is_taken || table.len() >= MAX_MEMBERS {
            return Ok(AnnounceOutcome::Busy);
        }
        table.insert(member, MemberChallenges { expires: now + CHALLENGE_LIFETIME, challenges });
        Ok(AnnounceOutcome::Accepted)
    }

    /// The response body for an HTTP-01 request.
    pub(crate) fn key_authorization(&self, name: &str, token: &str) -> Option<String> {
        self.find(name, |challenge, _| {
            let is_match = !challenge.is_tls_alpn && challenge.key_authorization.split('.').next() == Some(token);
            is_match.then(|| challenge.key_authorization.clone())
        })
    }

    /// The certificate for a TLS-ALPN-01 handshake.
    pub(super) fn certificate(&self, name: &str) -> Option<Arc<CertifiedKey>> {
        self.find(name, |_, certificate| certificate.cloned())
    }

    fn find<T>(&self, name: &str, pick: impl Fn(&Challenge, Option<&Arc<CertifiedKey>>) -> Option<T>) -> Option<T> {
        let (table, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let open = table.values().filter(|entry| entry.expires > now).flat_map(|entry| &entry.challenges);
        open.filter(|(challenge, _)| challenge.name.eq_ignore_ascii_case(name))
            .find_map(|(challenge, certificate)| pick(challenge, certificate.as_ref()))
    }
}

impl Challenge {
    fn is_well_formed(&self) -> bool {
        let is_base64url = |part: &str| {
            !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let parts = self.key_authorization.split_once('.');
        self.key_authorization.len() <= MAX_KEY_AUTHORIZATION_BYTES
            && parts.is_some_and(|(token, thumbprint)| is_base64url(token) && is_base64url(thumbprint))
    }

    fn conflicts_with(&self, other: &Challenge) -> bool {
        self.is_tls_alpn && other.is_tls_alpn && self.name.eq_ignore_ascii_case(&other.name)
    }

    /// The self-signed certificate of RFC 8737, section 3.
    fn certificate(&self) -> Result<Arc<CertifiedKey>, String> {
        let failed = |problem: rcgen::Error| format!("cannot create the challenge certificate: {problem}");
        let key = authority::new_key().map_err(failed)?;
        let mut params = CertificateParams::new([self.name.clone()]).map_err(failed)?;
        params.custom_extensions.push(CustomExtension::new_acme_identifier(&Sha256::digest(&self.key_authorization)));
        let certificate = params.self_signed(&key).map_err(failed)?;
        let private = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
        let signer = super::provider().key_provider.load_private_key(private).map_err(|e| e.to_string())?;
        Ok(Arc::new(CertifiedKey::new(vec![certificate.der().clone()], signer)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "id.example.org";

    fn member(number: usize) -> NodeId {
        let mut id = NodeId(Default::default());
        id.0[0] = number as u8;
        id
    }

    fn announce(
        table: &Challenges,
        from: usize,
        name: &str,
        text: &str,
        is_tls_alpn: bool,
    ) -> Option<AnnounceOutcome> {
        let challenge = Challenge { name: name.into(), key_authorization: text.into(), is_tls_alpn };
        table.replace(member(from), vec![challenge], |name| name == NAME).ok()
    }

    #[test]
    fn http_challenges_coexist_up_to_the_limit_and_only_for_own_names() {
        let table = Challenges::default();
        assert_eq!(announce(&table, 0, "other.example.org", "t.key", false), Some(AnnounceOutcome::Accepted));
        assert_eq!(table.key_authorization("other.example.org", "t"), None);
        for from in 0..=MAX_MEMBERS {
            let expected = if from < MAX_MEMBERS { AnnounceOutcome::Accepted } else { AnnounceOutcome::Busy };
            assert_eq!(announce(&table, from, NAME, &format!("t{from}.key"), false), Some(expected));
        }
        assert_eq!(table.key_authorization(NAME, "t0").as_deref(), Some("t0.key"));
        assert_eq!(table.key_authorization(NAME, "t"), None);
        assert!(table.certificate(NAME).is_none());
    }

    #[test]
    fn a_tls_challenge_locks_its_name_until_it_is_withdrawn_or_expires() {
        let table = Challenges::default();
        assert_eq!(announce(&table, 1, NAME, "a.key", true), Some(AnnounceOutcome::Accepted));
        assert_eq!(announce(&table, 2, NAME, "b.key", true), Some(AnnounceOutcome::Busy));
        assert_eq!(table.replace(member(2), Vec::new(), |_| true), Ok(AnnounceOutcome::Accepted));
        assert!(table.certificate(NAME).is_some(), "a member withdraws only its own challenges");
        assert_eq!(table.replace(member(1), Vec::new(), |_| true), Ok(AnnounceOutcome::Accepted));
        assert_eq!(announce(&table, 2, NAME, "b.key", true), Some(AnnounceOutcome::Accepted));
        table.0.lock().unwrap().values_mut().for_each(|entry| entry.expires = Instant::now());
        assert!(table.certificate(NAME).is_none());
        assert_eq!(announce(&table, 1, NAME, "a.key", true), Some(AnnounceOutcome::Accepted));
    }

    #[test]
    fn malformed_and_oversized_announcements_are_rejected() {
        let table = Challenges::default();
        for text in ["", "token", ".key", "a.<script>", "a.b.c", &("a".repeat(MAX_KEY_AUTHORIZATION_BYTES) + ".b")] {
            assert_eq!(announce(&table, 1, NAME, text, false), None, "{text}");
        }
        let challenge = Challenge { name: NAME.into(), key_authorization: "a.b".into(), is_tls_alpn: false };
        assert!(table.replace(member(1), vec![challenge; MAX_NAMES + 1], |_| true).is_err());
    }
}
