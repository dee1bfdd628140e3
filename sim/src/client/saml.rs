//! Encodes the requests of SAML apps.

/// DEFLATE with one uncompressed block.
pub(crate) fn deflate(text: &str) -> Vec<u8> {
    let length = u16::try_from(text.len()).expect("a request is short");
    [&[1][..], &length.to_le_bytes(), &(!length).to_le_bytes(), text.as_bytes()].concat()
}
