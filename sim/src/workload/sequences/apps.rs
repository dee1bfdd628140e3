//! The sequences for apps, their access rules and their tokens.

use super::Instruction::{Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};
use crate::workload::population::{MAIL, MCP_SERVER, PAYROLL, PORTAL};

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "sign-out-at-app",
        1,
        "APP signs USER out",
        &[Run(part("get-id-token")), Run(part("sign-out-with-hint").at_peer())],
    ),
    sequence(
        "restrict",
        2,
        "an administrator sets the access rule of APP",
        &[Run(part("restrict-app")), Run(part("get-code").at_peer().may_be_refused())],
    ),
    sequence(
        "deny",
        2,
        "an administrator changes USER's access to APP",
        &[Run(part("deny-app")), Run(part("get-code").at_peer().may_be_refused())],
    ),
    sequence("revoke-consent", 1, "USER revokes consent for APP", &[Run(part("revoke-consent"))]),
    sequence("authorize", 3, "APP gets a code for USER", &[Run(part("get-code"))]),
    sequence("sign-request", 1, "an app sends a signed request for USER", &[Run(part("sign-request"))]),
    sequence("redeem", 8, "APP gets tokens for USER", &[Run(part("get-tokens"))]),
    sequence(
        "redeem-again",
        1,
        "APP redeems USER's code twice, which must revoke its tokens",
        &[Run(part("get-code")), Run(part("get-tokens")), Run(part("replay-code").at_peer().may_be_refused())],
    ),
    sequence("refresh", 4, "APP refreshes USER's tokens", &[Run(part("refresh-grant"))]),
    sequence("revoke", 2, "APP revokes one of USER's tokens", &[Run(part("revoke-token"))]),
    sequence("device", 2, "USER answers a device request from APP", &[Run(part("answer-device"))]),
    sequence("password-login", 1, "a program gets tokens with USER's password", &[Run(part("password-login"))]),
    sequence("exchange", 3, "a service exchanges a token issued to APP for USER", &[Run(part("exchange-token"))]),
    sequence("service-token", 2, "APP gets a token for itself", &[Run(part("get-service-token"))]),
    sequence(
        "outside-token",
        1,
        "a program presents a token from another issuer",
        &[Run(part("trust-issuer")), Run(part("remove-issuer").at_peer())],
    ),
    sequence("rotate-secret", 1, "an administrator rotates the secret of APP", &[Run(part("rotate-secret"))]),
    sequence(
        "rotate-key",
        1,
        "an administrator rotates the key that signed USER's ID token for APP",
        &[
            Run(part("withdraw-retired-key").may_be_refused()),
            Run(part("get-id-token")),
            Run(part("rotate-signing-key")),
        ],
    ),
    sequence("delete-app", 1, "an administrator deletes APP", &[Run(part("delete-app"))]),
    sequence(
        "register",
        1,
        "an app registers itself and requests authorization from USER",
        &[Run(part("register-and-authorize")), Run(part("delete-registration").at_peer())],
    ),
    sequence(
        "use-mcp",
        1,
        "MCP clients get tokens for USER, and lose them",
        &[
            Run(part("get-tokens").app(MCP_SERVER)),
            Run(part("refresh-grant").app(MCP_SERVER).at_peer()),
            // The denial revokes those tokens, although it is lifted at once.
            Run(part("deny-app").app(MCP_SERVER).variant(0)),
            Run(part("deny-app").app(MCP_SERVER).variant(0)),
            Run(part("get-tokens").app(MCP_SERVER)),
            Run(part("restrict-app").app(MCP_SERVER)),
            Run(part("delete-app").app(MCP_SERVER).at_peer()),
            Run(part("add-app").app(MCP_SERVER)),
            // Later steps can revoke these.
            Run(part("get-tokens").app(MCP_SERVER)),
            Run(part("use-mcp")),
        ],
    ),
    sequence(
        "cut-off",
        1,
        "an isolated node gets a request that depends on changes at its peers",
        &[
            Isolate,
            Run(part("connect-service").at_peer()),
            Run(part("call-as-service")),
            Rejoin,
            Run(part("call-as-service")),
        ],
    ),
    sequence(
        "follow-pages",
        5,
        "a browser follows the redirects from an app to the node and back",
        &[Run(part("follow-redirects"))],
    )
    .over_http(),
    sequence(
        "open-protected-site",
        1,
        "USER opens sites that forward auth protects",
        &[
            Run(part("open-site")),
            Run(part("sign-out-at-site").at_peer()),
            Run(part("open-site").at_peer()),
            Run(part("deny-app").app(PORTAL).variant(0)),
            Run(part("deny-app").app(PORTAL).variant(0)),
            // Later steps can revoke this cookie.
            Run(part("open-site")),
            Run(part("use-proxy")),
        ],
    )
    .over_http(),
    sequence(
        "use-ldap",
        1,
        "an LDAP app reads users and checks their passwords",
        &[
            Run(part("ldap-bind")),
            Run(part("end-sessions").at_peer()),
            Run(part("ldap-reuse").may_be_refused()),
            Run(part("ldap-bind")),
            Run(part("deny-app").app(MAIL).variant(0).at_peer()),
            Run(part("ldap-reuse").may_be_refused()),
            Run(part("ldap-bind").may_be_refused()),
            Run(part("ldap-search")),
            Run(part("deny-app").app(MAIL).variant(0)),
            Run(part("use-ldap")),
            Run(part("limit-ldap-binds")),
        ],
    )
    .over_http(),
    sequence(
        "saml-sign-in",
        1,
        "USER signs in to SAML apps, and is denied access to one",
        &[
            Run(part("saml-sign-in")),
            Run(part("deny-app").app(PAYROLL).variant(0)),
            Run(part("saml-sign-in").at_peer().may_be_refused()),
            Run(part("deny-app").app(PAYROLL).variant(0)),
            Run(part("use-saml")),
        ],
    )
    .over_http(),
    sequence(
        "saml-rollover",
        1,
        "an administrator replaces a SAML app's certificate while another node deletes it",
        &[Run(part("replace-saml-certificate"))],
    )
    .over_http(),
    sequence(
        "use-keycloak-urls",
        1,
        "an app from Keycloak uses the URLs of its realm",
        &[Run(part("switch-realm-urls"))],
    )
    .over_http(),
];
