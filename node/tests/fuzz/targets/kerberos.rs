//! Fuzz targets for Kerberos `Negotiate` tokens and keytabs.

use symbolon_core::login::NegotiateToken;
use symbolon_core::testkit::kerberos::TokenFraming;
use symbolon_server::directory::kerberos::Keytab;

/// The acceptor receives exactly the authenticator whose hash is recorded.
pub fn fuzz_token(bytes: &[u8]) -> bool {
    let Ok(token) = NegotiateToken::parse(bytes) else { return false };
    let forwarded = NegotiateToken::parse(&token.for_acceptor()).expect("the acceptor's token is well-formed");
    assert_eq!(forwarded.authenticator_hash(), token.authenticator_hash());
    assert_eq!(forwarded.for_acceptor(), token.for_acceptor());
    assert!(token.response_token(b"output").ends_with(b"output"));
    true
}

pub fn token_seeds() -> Vec<Vec<u8>> {
    TokenFraming::ALL.map(|wrapping| wrapping.token(&[7; 200], b"authenticator")).into()
}

pub fn fuzz_keytab(bytes: &[u8]) -> bool {
    Keytab::parse(bytes).inspect(|keytab| drop(keytab.describe_service("id.example"))).is_some()
}

pub fn keytab_seeds() -> Vec<Vec<u8>> {
    let entry: &[u8] =
        b"\0\x02\0\x07EXAMPLE\0\x04HTTP\0\x0aid.example\0\0\0\x01\0\0\0\0\x03\0\x12\0\x03key\0\0\x01\x03";
    let deleted: &[u8] = b"\xff\xff\xff\xfe\0\0";
    vec![[b"\x05\x02", deleted, &(entry.len() as u32).to_be_bytes(), entry].concat()]
}
