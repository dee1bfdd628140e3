//! Looks after certificates: warns about this node's own, renews it, and signs those of other members. A certificate
//! that another authority signed is never replaced.

mod issuing;
mod renewal;
mod warnings;

pub use issuing::{
    CertificateFiles, CertificateOwner, CertificateRequest, Issued, SignedCertificateRequest, VALIDITY, wishing,
};
pub use renewal::{QUERY_KIND, Renewal};
pub use warnings::keep_warning;
