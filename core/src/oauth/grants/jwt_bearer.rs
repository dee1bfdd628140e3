//! `urn:ietf:params:oauth:grant-type:jwt-bearer` (RFC 7523, section 2.1): a program presents a token of another system, which an administrator
//! trusts to identify it. So a build or a container gets tokens here without a stored secret.

use super::super::OAuthError;
use super::super::outside;
use super::super::token::Issued;
use super::access::{self, Owner};
use super::{Grant, GrantRequest, client_credentials};
use crate::ask::{Decided, Stop};
use crate::state::DataKey;

/// The line of this grant in the table of all grants.
pub(super) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:jwt-bearer",
    about: "A workload obtains a token with a JWT from a trusted issuer instead of a client secret.",
    for_public: true,
    for_people: false,
    by_default: false,
    issue,
};

fn issue(request: &GrantRequest<'_>) -> Decided<Issued, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let shown = form.get("assertion").ok_or_else(|| OAuthError::invalid_request("assertion is missing"))?;
    // The trusted issuer may have been added or changed on another node a moment ago.
    let refused = |why| Stop::Missing(on.state.newer(DataKey::Client(caller.id.to_string())), invalid(why));
    let Some(outside) = outside::judge(on, shown)? else {
        return Err(refused(
            "the assertion is not signed by a trusted issuer, has the wrong audience, or has expired",
        ));
    };
    let subject = outside.claims.get("sub").and_then(|sub| sub.as_str()).unwrap_or_default();
    if !outside.issuer.vouches(subject, &caller.id) {
        return Err(refused("the trusted issuer's rules do not allow the assertion's subject to use this client"));
    }
    let scope = client_credentials::granted(on.state, caller.client, form.get("scope"))?;
    Ok((access::issue(request, &Owner::Client, scope)?, Vec::new()))
}

fn invalid(why: &str) -> OAuthError {
    OAuthError::invalid_grant(why)
}
