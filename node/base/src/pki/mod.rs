//! TLS, X.509 certificates and the cluster's certificate authority.

pub mod authority;
pub(crate) mod key_type;
pub(crate) mod pem;
pub mod tls;
