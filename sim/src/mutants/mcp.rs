//! Mutants in the authorization of MCP clients.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("mcp-rule-unread", Core(McpRuleUnread), InWhole(plan!("regressions/mcp-clients")))
        .does("An MCP client refreshes its tokens after the server's access rule has excluded the user.")
        .breaks("guarantee: an MCP server's access rule applies to every use of a grant"),
    bug("mcp-cutoff-unread", Core(McpCutoffUnread), InWhole(plan!("regressions/mcp-clients")))
        .does("An MCP client's refresh token works again after the user's denial is lifted.")
        .breaks("guarantee: lifting a denial revives no token"),
    bug("mcp-client-list-unread", Core(McpClientListUnread), InWhole(plan!("regressions/mcp-clients")))
        .does("A blocked MCP client keeps its access.")
        .breaks("manual: blocking an MCP client suspends its tokens"),
    bug("mcp-consent-shared", Core(McpConsentShared), InWhole(plan!("regressions/mcp-clients")))
        .does("Consent for one MCP server also covers all others.")
        .breaks("manual: consent applies to one MCP server"),
    bug("mcp-document-id-unchecked", Core(McpDocumentIdUnchecked), InWhole(plan!("regressions/mcp-clients")))
        .does("A client ID metadata document is accepted at a URL other than its own.")
        .breaks("manual: a metadata document must name its own URL"),
];
