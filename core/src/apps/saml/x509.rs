//! Creates self-signed X.509 certificates (RFC 5280). Service providers pin them, so they have no extensions.

use std::time::Duration;

use der::asn1::{AnyRef, BitStringRef, UintRef};
use der::{DateTime, Encode as _, Sequence};
use spki::{AlgorithmIdentifierRef, ObjectIdentifier, SubjectPublicKeyInfoRef};
use x509_cert::Version;
use x509_cert::name::Name;
use x509_cert::time::Validity;

use crate::crypto::JwsSigning;
use crate::time::Wall;

const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const SHA256_WITH_RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.11");
const EXPONENT: [u8; 3] = [1, 0, 1];

#[derive(Sequence)]
struct Certificate<'a> {
    content: TbsCertificate<'a>,
    algorithm: AlgorithmIdentifierRef<'a>,
    signature: BitStringRef<'a>,
}

#[derive(Sequence)]
struct TbsCertificate<'a> {
    #[asn1(context_specific = "0")]
    version: Version,
    serial_number: UintRef<'a>,
    algorithm: AlgorithmIdentifierRef<'a>,
    issuer: Name,
    validity: Validity,
    subject: Name,
    public_key: SubjectPublicKeyInfoRef<'a>,
}

/// A time in whole seconds. It displays as `xs:dateTime` in UTC.
pub(super) fn date_time(at: Wall) -> DateTime {
    DateTime::from_unix_duration(Duration::from_secs(at.seconds())).unwrap_or(DateTime::INFINITY)
}

/// The certificate of an RSA key in DER format, valid between two times.
pub(super) fn create_self_signed(
    key: &dyn JwsSigning,
    serial_number: [u8; 16],
    validity: [Wall; 2],
) -> der::Result<Vec<u8>> {
    let identifier = |oid| AlgorithmIdentifierRef { oid, parameters: Some(AnyRef::NULL) };
    // Some certificate stores look up certificates by subject, so each one has its own.
    let suffix = data_encoding::HEXLOWER.encode(&serial_number[..4]);
    let name: Name = format!("CN=symbolon-saml-{suffix}").parse()?;
    let modulus = key.public();
    let pkcs1_key = [UintRef::new(modulus.bytes())?, UintRef::new(&EXPONENT)?].to_der()?;
    let content = TbsCertificate {
        version: Version::V3,
        serial_number: UintRef::new(&serial_number)?,
        algorithm: identifier(SHA256_WITH_RSA),
        issuer: name.clone(),
        validity: Validity::new(date_time(validity[0]).into(), date_time(validity[1]).into()),
        subject: name,
        public_key: SubjectPublicKeyInfoRef {
            algorithm: identifier(RSA),
            subject_public_key: BitStringRef::from_bytes(&pkcs1_key)?,
        },
    };
    let signature = key.sign(&content.to_der()?);
    let signature = BitStringRef::from_bytes(&signature)?;
    Certificate { content, algorithm: identifier(SHA256_WITH_RSA), signature }.to_der()
}
