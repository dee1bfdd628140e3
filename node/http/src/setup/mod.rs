//! What a node needs before it serves: the setup page, the files of a new node, and branding.

pub mod branding;
pub mod deployment;
pub mod first_start;
pub mod new_node;
pub mod own_address;
