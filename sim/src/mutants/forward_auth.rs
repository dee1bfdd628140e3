//! Deliberate bugs (mutants) in forward auth, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{self, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

const PLAN: DetectionMethod = InWhole(plan!("regressions/forward-auth"));

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry("site-cookie-outlives-session", Core(SiteCookieOutlivesSession), PLAN)
        .with_description("A protected site's cookie is accepted after its session has ended.")
        .violates("guarantee: signing out closes protected sites with the next request"),
    mutant_entry("site-cookie-outlives-denial", Core(SiteCookieOutlivesDenial), PLAN)
        .with_description("A protected site's cookie works again after a denial is lifted.")
        .violates("guarantee: lifting a denial revives no credential"),
    mutant_entry("site-cookie-opens-other-host", Core(SiteCookieOpensOtherHost), PLAN)
        .with_description("The cookie of one host of a wildcard app is accepted on the other hosts.")
        .violates("guarantee: a site's cookie is bound to its origin"),
    mutant_entry("site-rule-unchecked", Core(SiteRuleUnchecked), PLAN)
        .with_description("A forward auth check ignores the app's access rule.")
        .violates("guarantee: every check applies the current access rule"),
    mutant_entry("site-code-unbound", Core(SiteCodeUnbound), PLAN)
        .with_description("A code for a protected site is accepted in a browser that did not request it.")
        .violates("guarantee: a code counts only with the cookie of its sign-in"),
    mutant_entry("site-code-never-expires", Core(SiteCodeNeverExpires), PLAN)
        .with_description("A code for a protected site is valid as long as its session.")
        .violates("manual: the callback accepts a code for 50 seconds"),
    mutant_entry("wildcard-beats-exact-origin", Core(WildcardBeatsExactOrigin), PLAN)
        .with_description("A wildcard app serves a host that another app has registered.")
        .violates("guarantee: the most specific app decides who may open a host"),
    mutant_entry("forged-header-admitted", Core(ForgedHeaderAdmitted), PLAN)
        .with_description("A request that already has an identity header is admitted.")
        .violates("guarantee: an app receives no identity header from a client"),
    mutant_entry("cross-origin-write-admitted", Core(CrossOriginWriteAdmitted), PLAN)
        .with_description("A page of another origin can write to a protected site, and open WebSockets.")
        .violates("manual: cross-origin writes and WebSockets get 403"),
    mutant_entry("original-url-selects-site", Core(OriginalUrlSelectsSite), ByTurmoilSeeds(206))
        .with_description("A check believes an X-Original-URL with another host than the proxy routed by.")
        .violates("guarantee: a site's cookie is bound to its origin"),
    mutant_entry("ambiguous-path-public", Core(AmbiguousPathPublic), ByTurmoilSeeds(206))
        .with_description("A check admits a path that leaves a public prefix through dot segments.")
        .violates("manual: a path that an app may resolve differently is never public"),
];
