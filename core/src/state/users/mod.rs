//! Users and groups: profiles, names, memberships, roles, invitations, offboarding and the indexes that find them.
//!
//! Accounts at directories, providers and SCIM sources belong here too. What a user signs in with belongs in
//! `credentials`.

mod alias;
pub(crate) mod attributes;
pub(crate) mod claims;
mod duplicates;
mod email_change;
pub(super) mod external_users;
mod former_subject;
mod group;
mod import_marker;
mod invitation;
mod member_index;
mod membership;
mod merges;
pub mod name;
mod naming;
mod offboarding;
mod peek;
pub(crate) mod prefix_index;
mod reused_names;
mod roles;
mod scim_records;
mod search;
mod sent_invitation;
mod sign_in_times;
mod upstream_identity;
mod user;
mod user_index;
mod user_lookup;

pub use alias::{Alias, AliasOwner, MAX_ALIASES, Namespace};
pub(crate) use attributes::MAX_ATTRIBUTE_VALUES;
pub use attributes::MAX_ATTRIBUTES;
pub use claims::{ClaimTypes, Claims, CustomClaims, TOKEN_CLAIMS};
pub use duplicates::{DuplicatePair, PossibleLeaver};
pub use email_change::{EmailChange, ProfileSource};
pub use former_subject::{FormerSubjects, MAX_SUBJECT_BYTES, SubjectOwner, SubjectOwnership};
pub use group::Group;
pub use import_marker::ImportMarker;
pub use invitation::{InvitationCreator, InvitationStatus, InvitationUse, UserInvitation};
pub use membership::Membership;
pub(crate) use membership::{GrantRule, MembershipGrant, MembershipOrigin};
pub(in crate::state) use merges::ConflictIndex;
pub use merges::{UserConflict, UserMerge};
pub(crate) use naming::former_name_cell;
pub use naming::{NameClaimError, NameClaimant, NameCollision};
pub use offboarding::{AppSessionEnd, CleanupApp, OffboardingRecord, OffboardingSchedule};
pub(crate) use roles::RoleGroupConflict;
pub use roles::RoleGroups;
pub(crate) use scim_records::ScimFact;
pub use scim_records::{ScimAttributes, ScimLookup, ScimMark, ScimRecord, ScimResource};
pub use search::UserRange;
pub use sent_invitation::{InvitationDelivery, SentInvitation};
pub use upstream_identity::UpstreamIdentity;
pub use user::{Address, Credential, Profile, Sub, UsersFileMarker};
pub use user_index::UserIndex;
pub use user_lookup::UserNameIndex;
