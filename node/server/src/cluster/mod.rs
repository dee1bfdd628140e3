//! Communication with other members: joining, queries, and the transports that carry frames.

pub mod cluster_file;
pub mod join;
pub mod kubernetes;
pub mod link;
pub mod members;
pub mod new_pod;
pub mod peer_http;
