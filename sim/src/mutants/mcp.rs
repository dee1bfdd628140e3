//! Deliberate bugs (mutants) in the authorization of MCP clients, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("mcp-rule-unread", Core(McpRuleUnread), InWhole(plan!("regressions/mcp-clients")))
        .effect("An MCP client refreshes its tokens after the server's access rule has excluded the user.")
        .violates("guarantee: an MCP server's access rule applies to every use of a grant"),
    mutant("mcp-cutoff-unread", Core(McpCutoffUnread), InWhole(plan!("regressions/mcp-clients")))
        .effect("An MCP client's refresh token works again after the user's denial is lifted.")
        .violates("guarantee: lifting a denial revives no token"),
    mutant("mcp-client-list-unread", Core(McpClientListUnread), InWhole(plan!("regressions/mcp-clients")))
        .effect("A blocked MCP client keeps its access.")
        .violates("manual: blocking an MCP client suspends its tokens"),
    mutant("mcp-consent-shared", Core(McpConsentShared), InWhole(plan!("regressions/mcp-clients")))
        .effect("Consent for one MCP server also covers all others.")
        .violates("manual: consent applies to one MCP server"),
    mutant("mcp-document-id-unchecked", Core(McpDocumentIdUnchecked), InWhole(plan!("regressions/mcp-clients")))
        .effect("A client ID metadata document is accepted at a URL other than its own.")
        .violates("manual: a metadata document must name its own URL"),
];
