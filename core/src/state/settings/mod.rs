//! The cluster-wide configuration: sections of settings, security policies and the ownership records of
//! `symbolon apply`.
//!
//! Integrations such as webhooks are configured in sections, so their delivery status is here too.

mod delivery;
pub(super) mod general;
mod index;
mod integrations;
pub(super) mod merged_section;
mod ownership;
mod policy;
mod section;
mod webhooks;

pub use delivery::{DeliveryFailure, DeliveryRecord, Destination};
pub use general::{BackupSchedule, GeneralSection, GeneralSettingKey};
pub use index::SettingsIndex;
pub use integrations::{
    MAX_INTEGRATIONS, PreviousSigningSecret, ProvisionedGroups, ProvisioningTarget, ScimSource, UserNameSource,
    Webhook,
};
pub(crate) use merged_section::GroupMapping;
pub use merged_section::MergedSection;
pub use ownership::{AppliedMark, ObjectKind, Ownership};
pub use policy::{ClusterPolicies, Enrolment, FilePolicyStart, PolicyAuthor};
pub use section::{
    MAX_PROVIDERS, MAX_SITE_LOGO_BYTES, SectionName, SectionSettings, SettingValue, SiteLogo, StoredSection,
};
pub(crate) use webhooks::WebhookFormat;
pub use webhooks::{
    WEBHOOK_EVENTS, WebhookAttempt, WebhookLog, WebhookOptions, WebhookProgress, check_event_pattern,
};
