//! Builds `Negotiate` tokens that have the structure of real ones, but arbitrary bytes instead of ciphertext.

const KERBEROS_OID: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
const MICROSOFT_KERBEROS: &[u8] = b"\x06\x09\x2a\x86\x48\x82\xf7\x12\x01\x02\x02";
const SPNEGO_OID: &[u8] = b"\x06\x06\x2b\x06\x01\x05\x05\x02";

/// A way to write the parts of a token that Kerberos does not authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenFraming {
    /// SPNEGO with the standard identifier of Kerberos.
    Spnego,
    /// SPNEGO as Windows sends it.
    Windows,
    /// No SPNEGO.
    Bare,
    /// SPNEGO, with other AP options and a key version number on the authenticator.
    OtherOptions,
}

impl TokenFraming {
    /// All framings.
    pub const ALL: [TokenFraming; 4] =
        [TokenFraming::Spnego, TokenFraming::Windows, TokenFraming::Bare, TokenFraming::OtherOptions];

    /// A token with this ticket and authenticator.
    pub fn token(self, ticket: &[u8], authenticator: &[u8]) -> Vec<u8> {
        let is_other = self == TokenFraming::OtherOptions;
        let version = if is_other { der_element(0xa1, &[b"\x02\x01\x07"]) } else { Vec::new() };
        let cipher = der_element(0xa2, &[&der_element(0x04, &[authenticator])]);
        let ap_req = der_element(
            0x30,
            &[
                b"\xa0\x03\x02\x01\x05\xa1\x03\x02\x01\x0e",
                &der_element(0xa2, &[&[0x03, 5, 0, if is_other { 0 } else { 0x20 }, 0, 0, 0]]),
                &der_element(0xa3, &[&der_element(0x61, &[ticket])]),
                &der_element(0xa4, &[&der_element(0x30, &[b"\xa0\x03\x02\x01\x12", &version, &cipher])]),
            ],
        );
        let token = der_element(0x60, &[KERBEROS_OID, b"\x01\x00", &der_element(0x6e, &[&ap_req])]);
        let mechanisms = match self {
            TokenFraming::Bare => return token,
            TokenFraming::Windows => der_element(0x30, &[MICROSOFT_KERBEROS, KERBEROS_OID]),
            TokenFraming::Spnego | TokenFraming::OtherOptions => der_element(0x30, &[KERBEROS_OID]),
        };
        let fields = der_element(
            0x30,
            &[&der_element(0xa0, &[&mechanisms]), &der_element(0xa2, &[&der_element(0x04, &[&token])])],
        );
        der_element(0x60, &[SPNEGO_OID, &der_element(0xa0, &[&fields])])
    }
}

/// An element whose length always takes two bytes.
fn der_element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    let [high, low] = u16::try_from(contents.len()).expect("a token is shorter than 64 KiB").to_be_bytes();
    [&[tag, 0x82, high, low], &contents[..]].concat()
}
