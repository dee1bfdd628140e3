//! Sign-in and sign-out: pages, sessions, second factors, upstream providers and account links.

pub mod access_denied;
pub mod after_setup;
pub(crate) mod attribution;
pub(crate) mod browsers;
pub(crate) mod consent;
pub(crate) mod enrolment;
pub mod forgot;
pub(crate) mod guesses;
pub mod interrupted_form;
pub mod invitation;
pub mod kerberos;
pub mod link;
pub mod new_password;
pub(crate) mod pending;
mod provider_health;
pub mod second_factor;
pub mod session;
pub(crate) mod shown_user;
pub mod sign_in;
pub mod sign_in_pages;
pub(crate) mod sign_out;
pub mod upstream;
mod upstream_cookies;
