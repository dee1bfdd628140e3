//! Capabilities: features that only some builds implement. Each node announces its own in its record, so that a
//! feature can be refused while a member would ignore it.

use std::collections::BTreeSet;

use crate::compact::CollectTree;
use crate::crdt::NodeId;
use crate::state::View;

/// A feature that older builds lack. Its number is part of the wire format and never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Capability(pub u8);

impl Capability {
    /// The node publishes in its record whether its database is unconfirmed, and respects that mark on its peers.
    pub const RECOVERY_MARK: Capability = Capability(0);

    /// The node redeems authorization codes whose arbiter is the issuing node.
    pub const ISSUER_ARBITER: Capability = Capability(2);

    /// The node keeps a sign-out for the maximum age of a session, and not only until one of its cookies expires.
    pub const SESSION_RENEWAL: Capability = Capability(5);

    /// The node merges concurrent edits by field, and respects deletion markers.
    pub const FIELD_MERGE: Capability = Capability(24);
    /// The node enforces the policy `require_recent_sign_in`. Other nodes reset it when they save the policies, as
    /// nodes without [`Capability::APP_PASSWORD_SUSPENSION`] reset `suspend_app_passwords`.
    pub const RECENT_SIGN_IN: Capability = Capability(25);

    /// The node records the time of each user's last sign-in.
    pub const SIGN_IN_TIMES: Capability = Capability(28);

    /// The node applies replicated settings.
    pub const SETTINGS: Capability = Capability(6);
    /// The node applies the sections `accounts`, `lifetimes`, `backups` and `audit`.
    pub const GENERAL_SETTINGS: Capability = Capability(30);

    /// The node enforces the cluster's policies.
    pub const POLICIES: Capability = Capability(7);
    /// The node enforces the policies `protect_backups`, `protect_admin_addresses`, `guard_removal_series` and
    /// `hide_webhook_urls`.
    pub const SAFEGUARD_POLICIES: Capability = Capability(31);

    /// The node accepts API tokens, and revokes them when a backup is accepted. If a node without it accepts a backup
    /// or revokes all sessions, tokens end permanently only if a current node receives that within 30 days.
    pub const API_TOKENS: Capability = Capability(8);

    /// The node reserves the new names of renamed users and groups.
    pub const RENAMES: Capability = Capability(9);

    /// The node reads the former subjects, TOTP keys and passkey user handles of imported users.
    pub const IMPORTED_IDENTITIES: Capability = Capability(19);

    /// The node accepts reusable invitations, and revokes them when a backup is accepted.
    pub const USER_INVITATIONS: Capability = Capability(10);

    /// The node carries out scheduled offboardings.
    pub const OFFBOARDING: Capability = Capability(29);

    /// The node answers forward auth checks. Other nodes return 404, which nginx reports as 503.
    pub const FORWARD_AUTH: Capability = Capability(12);
    /// The node has the check endpoints `relay`, `subrequest` and `envoy`, both shared and for one app, and those for
    /// tunnels. Other nodes return 404, which every proxy treats as a refusal.
    pub const SHARED_FORWARD_AUTH: Capability = Capability(60);

    /// The node accepts app passwords, and revokes them when a backup is accepted.
    pub const APP_PASSWORDS: Capability = Capability(13);

    /// The node implements the LDAP server.
    pub const LDAP: Capability = Capability(14);

    /// The node implements the SAML identity provider.
    pub const SAML: Capability = Capability(15);
    /// The node sends a custom claim as a SAML `NameID`, and guards changes to that claim.
    pub const SAML_CLAIM_NAME_ID: Capability = Capability(45);

    /// The node enforces the access rules of MCP servers, and accepts client ID metadata documents.
    pub const MCP: Capability = Capability(16);

    /// The node evaluates HBAC rules, and never treats a Kerberos session as a fresh sign-in.
    pub const KERBEROS: Capability = Capability(17);

    /// The node verifies imported hashes of passwords and client secrets.
    pub const IMPORTED_HASHES: Capability = Capability(18);

    /// The node serves the URLs of Keycloak realms, and gives their apps Keycloak's issuer and token format.
    pub const KEYCLOAK: Capability = Capability(21);
    /// The node evaluates claim mappings.
    pub const CLAIM_MAPPINGS: Capability = Capability(40);

    /// The node records sign-ins through upstream providers, and enforces the policy `suspend_app_passwords`.
    pub const APP_PASSWORD_SUSPENSION: Capability = Capability(23);

    /// The node announces its role groups, and applies the cluster's.
    pub const ROLE_GROUPS: Capability = Capability(26);

    /// The node exchanges replicated audit entries. A node that is downgraded to a build without it keeps only its
    /// last 500,000 entries; its peers restore the rest after the next upgrade.
    pub const AUDIT_LOG: Capability = Capability(27);

    /// The node reads compressed delta parts and audit queries.
    pub const COMPRESSION: Capability = Capability(46);

    /// The node provisions apps with SCIM, delivers webhooks and serves SCIM sources. For outbound SCIM, a member
    /// without it counts as unreachable.
    pub const PROVISIONING: Capability = Capability(50);

    /// The node sends alarms by email and webhook, and applies the keys `send`, `format` and `headers` of webhooks.
    pub const NOTIFICATIONS: Capability = Capability(55);

    /// The node applies the `default_scopes` of apps.
    pub const DEFAULT_SCOPES: Capability = Capability(56);

    /// The node applies and merges `bypass` and `trust_own_origins` of forward auth apps.
    pub const BYPASS: Capability = Capability(62);

    /// The node evaluates the claim mappings of scopes.
    pub const SCOPE_CLAIMS: Capability = Capability(64);

    /// All capabilities of this build.
    pub const ALL: &[Capability] = &[
        Self::RECOVERY_MARK,
        Self::ISSUER_ARBITER,
        Self::SESSION_RENEWAL,
        Self::SIGN_IN_TIMES,
        Self::FIELD_MERGE,
        Self::RECENT_SIGN_IN,
        Self::SETTINGS,
        Self::GENERAL_SETTINGS,
        Self::POLICIES,
        Self::SAFEGUARD_POLICIES,
        Self::API_TOKENS,
        Self::RENAMES,
        Self::USER_INVITATIONS,
        Self::FORWARD_AUTH,
        Self::SHARED_FORWARD_AUTH,
        Self::OFFBOARDING,
        Self::APP_PASSWORDS,
        Self::APP_PASSWORD_SUSPENSION,
        Self::LDAP,
        Self::SAML,
        Self::SAML_CLAIM_NAME_ID,
        Self::MCP,
        Self::KERBEROS,
        Self::IMPORTED_HASHES,
        Self::IMPORTED_IDENTITIES,
        Self::KEYCLOAK,
        Self::CLAIM_MAPPINGS,
        Self::ROLE_GROUPS,
        Self::AUDIT_LOG,
        Self::COMPRESSION,
        Self::PROVISIONING,
        Self::NOTIFICATIONS,
        Self::DEFAULT_SCOPES,
        Self::SCOPE_CLAIMS,
        Self::BYPASS,
    ];
}

impl View {
    /// Whether this node's build has the capability.
    pub fn supports(&self, capability: Capability) -> bool {
        !self.config.without.capabilities.contains(&capability.0)
    }

    /// Whether this node has the capability, and the peer announces it too.
    pub fn shares_capability(&self, peer: NodeId, capability: Capability) -> bool {
        self.supports(capability)
            && self.nodes.get(&peer).is_some_and(|record| record.capabilities.contains(&capability))
    }

    /// The capabilities that this node announces.
    pub fn capabilities(&self) -> BTreeSet<Capability> {
        Capability::ALL.iter().copied().filter(|capability| self.supports(*capability)).collect_tree()
    }

    /// The names of the serving members whose records do not announce the capability. A peer whose record has not
    /// arrived yet is not listed, because none of its tokens is accepted.
    pub fn members_without(&self, capability: Capability) -> BTreeSet<&str> {
        let serving = self.issuing_nodes();
        let serving = serving.map(|record| &**record).chain(self.outdated_peers());
        serving.filter(|record| !record.capabilities.contains(&capability)).map(|record| &*record.name).collect_tree()
    }
}
