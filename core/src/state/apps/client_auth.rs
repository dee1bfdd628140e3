//! Client authentication: the methods, and the hashes of client secrets.
//!
//! Secrets are hashed with plain SHA-256, because they have 256 random bits or at least 20 characters. A slow hash
//! would make every token request as expensive as a sign-in.
//!
//! A supplied secret is trusted less than a generated one, because it is usually built into a desktop or mobile app. A
//! generated one is not, so servers with a loopback redirect URI, such as Immich and Vault, need no repeated consent.
//!
//! A secret and its client share a random creation ID. If one client ID is registered on both sides of a partition, one
//! registration's redirect URIs could otherwise be combined with the other's secret.

use std::fmt;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::config::Config;
use crate::crdt::latest;
use crate::fault::Invalid;
use crate::state::text::check_text_list;
use crate::state::{Client, Collection, CollectionValue, View, status};
use crate::time::Wall;

/// How a client authenticates at the token endpoint (RFC 7591, section 2; RFC 6749, section 2.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAuthMethod {
    /// A public client: `none`.
    None,
    /// `client_secret_basic`.
    #[default]
    SecretBasic,
    /// `client_secret_post`.
    SecretPost,
    /// `client_secret_jwt`: an assertion with a MAC that is made with the client secret (OpenID Connect Core, section 9).
    SecretJwt,
    /// `private_key_jwt`: an assertion signed with the client's private key (OpenID Connect Core, section 9).
    PrivateKeyJwt,
    /// `tls_client_auth`: a CA-issued certificate for the client's name (RFC 8705, section 2.1).
    TlsClient,
    /// `self_signed_tls_client_auth`: a certificate with a key of the client's (RFC 8705, section 2.2).
    SelfSignedTls,
}

/// How many replaced secrets of a client are remembered.
const MAX_REPLACED_SECRETS: usize = 16;

/// The hashes of the valid secrets of a client: the current one, and the former one during a rotation.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ClientSecret {
    /// SHA-256 of the current secret.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub current: [u8; 32],
    /// The former secret, which stays valid for a limited time.
    #[n(1)]
    pub former: Option<PreviousSecret>,
    /// SHA-256 of the registration access token (RFC 7592), if the client registered itself.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub registration: Option<[u8; 32]>,
    /// Identifies the creation of the client for which the secret was made. A client with a generated ID has none.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub creation: Option<[u8; 16]>,
    /// The fingerprints of the generated secrets that were replaced, latest first. A resent form generates the same
    /// secret again on a node that is cut off, and must not restore it.
    #[n(4)]
    pub replaced: Option<Vec<u64>>,
}

impl ClientSecret {
    /// The value of [`ClientSecret::replaced`] for the secret that replaces this one.
    pub(crate) fn replaced_after_rotation(&self) -> Vec<u64> {
        let earlier = self.replaced.iter().flatten().copied();
        std::iter::once(self.fingerprint()).chain(earlier).take(MAX_REPLACED_SECRETS).collect()
    }

    fn has_replaced(&self, other: &ClientSecret) -> bool {
        self.replaced.as_ref().is_some_and(|replaced| replaced.contains(&other.fingerprint()))
    }

    fn lists(&self, hash: &[u8; 32]) -> bool {
        self.current == *hash || self.former.as_ref().is_some_and(|former| former.hash == *hash)
    }

    fn fingerprint(&self) -> u64 {
        u64::from_be_bytes(std::array::from_fn(|at| self.current[at]))
    }
}

/// The result of [`View::accepted_secrets`].
#[derive(Clone, Copy)]
pub(crate) struct AcceptedSecrets<'a> {
    pub current: &'a [u8; 32],
    pub former: Option<&'a PreviousSecret>,
}

/// The hash of a secret that was replaced.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct PreviousSecret {
    /// SHA-256 of the former secret.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// When the former secret expires.
    #[n(1)]
    pub until: Wall,
}

/// The secrets of a client that authenticates with `client_secret_jwt`, newest first. The server needs them in clear to check assertions.
/// [`ClientSecret`] says which of them are valid.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
pub struct SharedSecrets {
    /// The secrets, as they were shown when the client was registered.
    #[n(0)]
    pub texts: Vec<String>,
}

impl View {
    /// The hashes of a client's valid secrets. Two clients may have been created with the same id on two sides of a partition. Then the
    /// secret that was made with the surviving profile counts. A secret that a concurrent value has replaced does not.
    pub fn client_secret(&self, id: &str) -> Option<&ClientSecret> {
        let client = self.get::<Client>(id)?;
        let cell = self.cell(ClientSecret::COLLECTION, id)?;
        let is_exact = |secret: &ClientSecret| secret.creation == client.creation;
        // Store version 1 wrote no creation. But neither does a deleted client with a generated ID.
        let accepts_legacy = || client.instance().is_none() && self.latest_matching(id, is_exact).is_none();
        let is_own = |secret: &ClientSecret| is_exact(secret) || secret.creation.is_none() && accepts_legacy();
        let is_replaced = |secret: &ClientSecret| {
            let mut concurrent = cell.siblings().filter_map(|sibling| sibling.value.read::<ClientSecret>());
            concurrent.any(|other| is_own(other) && other.current != secret.current && other.has_replaced(secret))
        };

        // If two nodes got the same forms in opposite orders, each value has replaced the other.
        self.latest_matching(id, |secret: &ClientSecret| is_own(secret) && !is_replaced(secret))
            .or_else(|| self.latest_matching(id, is_own))
    }

    /// The secrets with which a client authenticates. The former one counts only if no concurrent rotation has ended it.
    pub(crate) fn accepted_secrets(&self, id: &str) -> Option<AcceptedSecrets<'_>> {
        let secret = self.client_secret(id)?;
        let is_kept = |former: &&PreviousSecret| {
            let siblings = self.cell(ClientSecret::COLLECTION, id).into_iter().flat_map(|cell| cell.siblings());
            let values = siblings.filter_map(|sibling| sibling.value.read::<ClientSecret>());
            let mut rivals = values.filter(|other| other.creation == secret.creation && !secret.has_replaced(other));
            rivals.all(|other| other.lists(&former.hash))
        };
        Some(AcceptedSecrets { current: &secret.current, former: secret.former.as_ref().filter(is_kept) })
    }

    /// The secrets in clear of a client that authenticates with `client_secret_jwt`: those that belong to [`View::client_secret`].
    pub(crate) fn shared_secrets(&self, id: &str) -> Option<&SharedSecrets> {
        let current = self.client_secret(id)?.current;
        let is_current = |text: &String| Sha256::digest(text.as_bytes()).as_slice() == current;
        self.latest_matching(id, |secrets: &SharedSecrets| secrets.texts.iter().any(is_current))
    }

    /// Returns the latest concurrent value of a cell that satisfies `predicate`.
    pub(in crate::state) fn latest_matching<T: CollectionValue>(
        &self,
        id: &str,
        predicate: impl Fn(&T) -> bool,
    ) -> Option<&T> {
        let all = self.cell(T::COLLECTION, id)?.siblings();
        let matching = all.filter(|sibling| sibling.value.read::<T>().is_some_and(&predicate));
        latest(matching, self.latest_stamp())?.value.read()
    }
}

impl CollectionValue for SharedSecrets {
    const COLLECTION: Collection = Collection(25);
    const NAME: &'static str = "shared_client_secrets";
    const HIDDEN_BY: Option<Collection> = Some(status::CLIENTS);
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        check_text_list("shared_secrets", self.texts.iter(), 2, 128)
    }
}

impl CollectionValue for ClientSecret {
    const COLLECTION: Collection = Collection(2);
    const NAME: &'static str = "client_secrets";
    const HIDDEN_BY: Option<Collection> = Some(status::CLIENTS);

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl ClientAuthMethod {
    /// All methods.
    pub const ALL: [ClientAuthMethod; 7] = [
        ClientAuthMethod::SecretBasic,
        ClientAuthMethod::SecretPost,
        ClientAuthMethod::SecretJwt,
        ClientAuthMethod::PrivateKeyJwt,
        ClientAuthMethod::TlsClient,
        ClientAuthMethod::SelfSignedTls,
        ClientAuthMethod::None,
    ];

    /// The registered name.
    pub fn name(self) -> &'static str {
        match self {
            ClientAuthMethod::None => "none",
            ClientAuthMethod::SecretBasic => "client_secret_basic",
            ClientAuthMethod::SecretPost => "client_secret_post",
            ClientAuthMethod::SecretJwt => "client_secret_jwt",
            ClientAuthMethod::PrivateKeyJwt => "private_key_jwt",
            ClientAuthMethod::TlsClient => "tls_client_auth",
            ClientAuthMethod::SelfSignedTls => "self_signed_tls_client_auth",
        }
    }

    /// Returns true if client and server share a secret.
    pub fn has_secret(self) -> bool {
        matches!(self, ClientAuthMethod::SecretBasic | ClientAuthMethod::SecretPost | ClientAuthMethod::SecretJwt)
    }

    /// Returns true if the client authenticates with an assertion.
    pub(crate) fn is_by_assertion(self) -> bool {
        matches!(self, ClientAuthMethod::PrivateKeyJwt | ClientAuthMethod::SecretJwt)
    }

    /// Returns true if the client authenticates with the certificate of its TLS connection.
    pub(crate) fn needs_certificate(self) -> bool {
        matches!(self, ClientAuthMethod::TlsClient | ClientAuthMethod::SelfSignedTls)
    }

    /// Returns true if a node with this configuration supports the method.
    pub fn is_offered(self, config: &Config) -> bool {
        !self.needs_certificate() || config.certificates_at.is_some()
    }

    /// The method of this registered name, if this build has it.
    pub fn parse(name: &str) -> Option<ClientAuthMethod> {
        ClientAuthMethod::ALL.into_iter().find(|method| method.name() == name)
    }
}

impl<C> Encode<C> for ClientAuthMethod {
    fn encode<W: minicbor::encode::Write>(
        &self,
        e: &mut minicbor::Encoder<W>,
        _: &mut C,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        e.str(self.name())?.ok()
    }
}

impl<'b, C> Decode<'b, C> for ClientAuthMethod {
    fn decode(d: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<ClientAuthMethod, minicbor::decode::Error> {
        let name = d.str()?;
        ClientAuthMethod::parse(name)
            .ok_or_else(|| minicbor::decode::Error::message("unknown client authentication method"))
    }
}

impl Serialize for ClientAuthMethod {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for ClientAuthMethod {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ClientAuthMethod, D::Error> {
        let name = String::deserialize(deserializer)?;
        let names = || ClientAuthMethod::ALL.map(ClientAuthMethod::name).join(", ");
        ClientAuthMethod::parse(&name)
            .ok_or_else(|| serde::de::Error::custom(format!("the authentication method must be one of {}", names())))
    }
}

impl fmt::Debug for SharedSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedSecrets")
    }
}

impl fmt::Debug for ClientSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientSecret")
    }
}

impl fmt::Debug for PreviousSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PreviousSecret")
    }
}
