//! Mutants in forward auth.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{self, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

const PLAN: DetectionMethod = InWhole(plan!("regressions/forward-auth"));

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("site-cookie-outlives-session", Core(SiteCookieOutlivesSession), PLAN)
        .does("A protected site's cookie is accepted after its session has ended.")
        .breaks("guarantee: signing out closes protected sites with the next request"),
    bug("site-cookie-outlives-denial", Core(SiteCookieOutlivesDenial), PLAN)
        .does("A protected site's cookie works again after a denial is lifted.")
        .breaks("guarantee: lifting a denial revives no credential"),
    bug("site-cookie-opens-other-host", Core(SiteCookieOpensOtherHost), PLAN)
        .does("The cookie of one host of a wildcard app is accepted on the other hosts.")
        .breaks("guarantee: a site's cookie is bound to its origin"),
    bug("site-rule-unchecked", Core(SiteRuleUnchecked), PLAN)
        .does("A forward auth check ignores the app's access rule.")
        .breaks("guarantee: every check applies the current access rule"),
    bug("site-code-unbound", Core(SiteCodeUnbound), PLAN)
        .does("A code for a protected site is accepted in a browser that did not request it.")
        .breaks("guarantee: a code counts only with the cookie of its sign-in"),
    bug("site-code-never-expires", Core(SiteCodeNeverExpires), PLAN)
        .does("A code for a protected site is valid as long as its session.")
        .breaks("manual: the callback accepts a code for 50 seconds"),
    bug("wildcard-beats-exact-origin", Core(WildcardBeatsExactOrigin), PLAN)
        .does("A wildcard app serves a host that another app has registered.")
        .breaks("guarantee: the most specific app decides who may open a host"),
    bug("forged-header-admitted", Core(ForgedHeaderAdmitted), PLAN)
        .does("A request that already has an identity header is admitted.")
        .breaks("guarantee: an app receives no identity header from a client"),
    bug("cross-origin-write-admitted", Core(CrossOriginWriteAdmitted), PLAN)
        .does("A page of another origin can write to a protected site, and open WebSockets.")
        .breaks("manual: cross-origin writes and WebSockets get 403"),
    bug("original-url-selects-site", Core(OriginalUrlSelectsSite), ByTurmoilSeeds(206))
        .does("A check believes an X-Original-URL with another host than the proxy routed by.")
        .breaks("guarantee: a site's cookie is bound to its origin"),
    bug("ambiguous-path-public", Core(AmbiguousPathPublic), ByTurmoilSeeds(206))
        .does("A check admits a path that leaves a public prefix through dot segments.")
        .breaks("manual: a path that an app may resolve differently is never public"),
];
