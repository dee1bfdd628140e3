//! Communication with other members: queries, Kubernetes pods, and the transports that carry frames.

pub mod kubernetes;
pub mod link;
pub mod members;
pub mod new_pod;
pub mod peer_http;
