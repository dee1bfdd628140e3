//! Sign-in and sign-out: pages, sessions, second factors, upstream providers and account links.

pub(super) mod access_denied;
pub(super) mod attribution;
pub(super) mod browsers;
pub(super) mod consent;
pub(super) mod forgot;
pub(super) mod guesses;
pub(super) mod invitation;
pub(super) mod kerberos;
pub(super) mod link;
pub(super) mod new_password;
pub(super) mod pending;
pub(super) mod recheck;
pub(super) mod second_factor;
pub(super) mod session;
pub(super) mod shown_user;
pub(super) mod sign_in;
pub(super) mod sign_in_pages;
pub(super) mod upstream;
