//! TLS, X.509 certificates and the cluster's certificate authority.

pub mod acme;
pub mod authority;
pub mod certificate;
pub mod dn;
pub(crate) mod key_type;
pub(crate) mod pem;
pub mod tls;
