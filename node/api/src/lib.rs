//! The requests and responses of the admin API, shared by the server's handlers, the CLI and the OpenAPI document.
//!
//! A response may gain fields and values in a later release, so responses follow these rules:
//!
//! * Unknown fields are ignored, and values from an open set are strings. Only the schema lists the known values.
//! * An `Option` field that nodes always send has `#[schemars(with = "…")]` with the inner type, so that the schema
//!   requires it.
//! * A field that is always present but may be `null` has `#[serde(deserialize_with = "Option::deserialize")]`, so
//!   that its absence is an error.
//! * Profiles are flattened maps. The core's types for them reject unknown fields, and cannot express a partial update.
//!
//! Types that contain a secret do not implement `Debug`. The doc comments of fields appear in the OpenAPI document.

pub mod access;
pub mod api_tokens;
pub mod app_passwords;
pub mod audit;
pub mod auth;
pub mod bulk;
pub mod clients;
pub mod configuration;
pub mod directory;
pub mod error;
pub mod failover;
pub mod groups;
pub mod health;
pub mod import;
pub mod invitations;
pub mod keys;
pub mod mail;
pub mod members;
pub mod names;
pub mod nodes;
pub mod offboarding;
pub mod page;
pub mod plain;
pub mod presets;
pub mod provisioning;
pub mod proxy;
pub mod readiness;
pub mod receipt;
pub mod recovery;
pub mod retired_hosts;
pub mod saml;
pub mod scim;
pub mod sessions;
pub mod settings;
pub mod statistics;
pub mod status;
pub mod users;
pub mod webhooks;
