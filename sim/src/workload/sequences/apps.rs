//! The sequences for apps, their access rules and their tokens.

use super::Instruction::{Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "sign-out-at-app",
        1,
        "APP signs USER out",
        &[Run(part("authorize")), Run(part("sign-out-by-token")), Run(part("use-sessions"))],
    ),
    sequence("restrict", 2, "an administrator sets the access rule of APP", &[Run(part("restrict-app"))]),
    sequence("deny", 2, "an administrator changes USER's access to APP", &[Run(part("deny-app"))]),
    sequence("revoke-consent", 1, "USER revokes consent for APP", &[Run(part("revoke-access"))]),
    sequence("authorize", 3, "APP gets a code for USER", &[Run(part("authorize"))]),
    sequence("sign-request", 1, "an app sends a signed request for USER", &[Run(part("use-grants"))]),
    sequence("redeem", 8, "APP gets tokens for USER", &[Run(part("authorize"))]),
    sequence(
        "redeem-again",
        1,
        "APP redeems USER's code twice, which must revoke its tokens",
        &[Run(part("authorize")), Run(part("redeem"))],
    ),
    sequence("refresh", 4, "APP refreshes USER's tokens", &[Run(part("authorize")), Run(part("refresh"))]),
    sequence("revoke", 2, "APP revokes one of USER's tokens", &[Run(part("authorize")), Run(part("revoke"))]),
    sequence("device", 2, "USER answers a device request from APP", &[Run(part("approve-device"))]),
    sequence("password-login", 1, "a program gets tokens with USER's password", &[Run(part("register-app"))]),
    sequence("exchange", 3, "a service exchanges a token issued to APP for USER", &[Run(part("use-exchange"))]),
    sequence("service-token", 2, "APP gets a token for itself", &[Run(part("service-token"))]),
    sequence("outside-token", 1, "a program presents a token from another issuer", &[Run(part("use-grants"))]),
    sequence("rotate-secret", 1, "an administrator rotates the secret of APP", &[Run(part("replace-app"))]),
    sequence(
        "rotate-key",
        1,
        "an administrator rotates the key that signed USER's ID token for APP",
        &[Run(part("authorize")), Run(part("rotate-key"))],
    ),
    sequence("delete-app", 1, "an administrator deletes APP", &[Run(part("delete-app"))]),
    sequence("register", 1, "an app registers itself and requests authorization from USER", &[Run(part("register"))]),
    sequence("use-mcp", 1, "MCP clients get tokens for USER, and lose them", &[Run(part("use-mcp"))]),
    sequence(
        "cut-off",
        1,
        "an isolated node gets a request that depends on changes at its peers",
        &[Isolate, Run(part("authorize")), Rejoin],
    ),
    sequence(
        "follow-pages",
        5,
        "a browser follows the redirects from an app to the node and back",
        &[Run(part("use-consent"))],
    )
    .over_http(),
    sequence(
        "open-protected-site",
        1,
        "USER opens sites that forward auth protects",
        &[Run(part("open-site")), Run(part("use-proxy"))],
    )
    .over_http(),
    sequence("use-ldap", 1, "an LDAP app reads users and checks their passwords", &[Run(part("use-ldap"))])
        .over_http(),
    sequence("saml-sign-in", 1, "USER signs in to SAML apps, and is denied access to one", &[Run(part("use-saml"))])
        .over_http(),
    sequence(
        "saml-rollover",
        1,
        "an administrator replaces a SAML app's certificate while another node deletes it",
        &[Run(part("connect-saml"))],
    )
    .over_http(),
    sequence("use-keycloak-urls", 1, "an app from Keycloak uses the URLs of its realm", &[Run(part("use-realm"))])
        .over_http(),
];
