//! Deliberate bugs (mutants) in forward auth, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{self, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

const PLAN: DetectionMethod = InWhole(plan!("regressions/forward-auth"));

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("site-cookie-outlives-session", Core(SiteCookieOutlivesSession), PLAN)
        .effect("A protected site's cookie is accepted after its session has ended.")
        .violates("guarantee: signing out closes protected sites with the next request"),
    mutant("site-cookie-outlives-denial", Core(SiteCookieOutlivesDenial), PLAN)
        .effect("A protected site's cookie works again after a denial is lifted.")
        .violates("guarantee: lifting a denial revives no credential"),
    mutant("site-cookie-opens-other-host", Core(SiteCookieOpensOtherHost), PLAN)
        .effect("The cookie of one host of a wildcard app is accepted on the other hosts.")
        .violates("guarantee: a site's cookie is bound to its origin"),
    mutant("site-rule-unchecked", Core(SiteRuleUnchecked), PLAN)
        .effect("A forward auth check ignores the app's access rule.")
        .violates("guarantee: every check applies the current access rule"),
    mutant("site-code-unbound", Core(SiteCodeUnbound), PLAN)
        .effect("A code for a protected site is accepted in a browser that did not request it.")
        .violates("guarantee: a code counts only with the cookie of its sign-in"),
    mutant("site-code-never-expires", Core(SiteCodeNeverExpires), PLAN)
        .effect("A code for a protected site is valid as long as its session.")
        .violates("manual: the callback accepts a code for 50 seconds"),
    mutant("wildcard-beats-exact-origin", Core(WildcardBeatsExactOrigin), PLAN)
        .effect("A wildcard app serves a host that another app has registered.")
        .violates("guarantee: the most specific app decides who may open a host"),
    mutant("forged-header-admitted", Core(ForgedHeaderAdmitted), PLAN)
        .effect("A request that already has an identity header is admitted.")
        .violates("guarantee: an app receives no identity header from a client"),
    mutant("cross-origin-write-admitted", Core(CrossOriginWriteAdmitted), PLAN)
        .effect("A page of another origin can write to a protected site, and open WebSockets.")
        .violates("manual: cross-origin writes and WebSockets get 403"),
    mutant("original-url-selects-site", Core(OriginalUrlSelectsSite), ByTurmoilSeeds(206))
        .effect("A check believes an X-Original-URL with another host than the proxy routed by.")
        .violates("guarantee: a site's cookie is bound to its origin"),
    mutant("ambiguous-path-public", Core(AmbiguousPathPublic), ByTurmoilSeeds(206))
        .effect("A check admits a path that leaves a public prefix through dot segments.")
        .violates("manual: a path that an app may resolve differently is never public"),
];
