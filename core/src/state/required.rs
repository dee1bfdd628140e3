//! Capabilities that every member needs while a feature is in use. A node without one would ignore the feature
//! unsafely, so its peers refuse its gossip and its tokens, and raise an alarm.

use super::{
    Capability, Client, ClusterPolicies, Collection, CollectionValue, McpServerMark, NodeRecord, RoleGroups,
    SectionName, StoredSection, View,
};

/// Each capability is required while its collection is not empty.
const REQUIRED_CAPABILITIES: &[(Capability, Collection)] = &[
    (Capability::POLICIES, ClusterPolicies::COLLECTION),
    (Capability::MCP, McpServerMark::COLLECTION),
    (Capability::IMPORTED_IDENTITIES, super::FormerSubjects::COLLECTION),
    (Capability::IMPORTED_IDENTITIES, super::TotpKey::COLLECTION),
    (Capability::IMPORTED_IDENTITIES, super::PasskeyHandle::COLLECTION),
];

impl Collection {
    /// Whether a change to this collection may change the required capabilities.
    pub fn requires_capability(self) -> bool {
        [StoredSection::COLLECTION, RoleGroups::COLLECTION].contains(&self)
            || REQUIRED_CAPABILITIES.iter().any(|(_, collection)| *collection == self)
    }
}

impl View {
    /// Whether a node's build lacks a capability that is in use.
    pub fn is_outdated(&self, record: &NodeRecord) -> bool {
        REQUIRED_CAPABILITIES.iter().any(|(capability, collection)| {
            !record.capabilities.contains(capability)
                && record.node != self.identity.node
                && self.supports(*capability)
                && self.ids(*collection, "").next().is_some()
        }) || self.ignores_kerberos(record)
            || self.ignores_realms(record)
            || self.ignores_claim_mappings(record)
            || self.ignores_general_settings(record)
            || self.ignores_name_id_claims(record)
            || self.ignores_role_groups(record)
            || self.ignores_scim_sources(record)
    }

    /// Whether the cluster has a SCIM source, whose deactivated users could get a new account from a peer's build.
    fn ignores_scim_sources(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::PROVISIONING)
            && record.node != self.identity.node
            && self.scim_sources().next().is_some()
    }

    /// Whether a claim is a SAML `NameID`, and a peer's build would let any `admin` token change that claim.
    fn ignores_name_id_claims(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::SAML_CLAIM_NAME_ID)
            && record.node != self.identity.node
            && self.supports(Capability::SAML_CLAIM_NAME_ID)
            && self.name_id_claims().next().is_some()
    }

    /// Whether an administrator has set the role groups, and a peer's build would apply its own options instead.
    fn ignores_role_groups(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::ROLE_GROUPS)
            && record.node != self.identity.node
            && self.stored_role_groups().any(|groups| groups.revisions.is_some())
    }

    /// Whether the cluster sets a lifetime or forbids profile changes, and a peer's build would not.
    fn ignores_general_settings(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::GENERAL_SETTINGS)
            && record.node != self.identity.node
            && self.has_general_restrictions()
    }

    /// Whether the cluster serves Keycloak realms, whose apps would receive the wrong issuer from a peer's build.
    fn ignores_realms(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::KEYCLOAK)
            && record.node != self.identity.node
            && !self.keycloak_realms().is_empty()
    }

    /// Whether an app has claim mappings, and a peer's build would send it the claims that they withhold.
    fn ignores_claim_mappings(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::CLAIM_MAPPINGS)
            && record.node != self.identity.node
            && self.supports(Capability::CLAIM_MAPPINGS)
            && self.mapping_apps().any(Client::maps_claims)
    }

    /// Whether the cluster's settings enable Kerberos or HBAC, and a peer's build lacks them.
    fn ignores_kerberos(&self, record: &NodeRecord) -> bool {
        !record.capabilities.contains(&Capability::KERBEROS)
            && record.node != self.identity.node
            && self.supports(Capability::KERBEROS)
            && self.section(&SectionName::Directory).is_some_and(|section| section.settings.uses_kerberos())
    }

    /// The records of the peers that are refused because they are [outdated](View::is_outdated).
    pub fn outdated_peers(&self) -> impl Iterator<Item = &NodeRecord> {
        let records = self.pinned.keys().filter_map(|node| self.nodes.get(node));
        records.map(|record| &**record).filter(|record| self.is_outdated(record))
    }
}
