//! The sequences for providers, directories, API tokens, app passwords, settings and imports.

use super::Instruction::{Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};
use crate::workload::population::{DIRECTORY_USER, HELP_DESK, MAIL, PORTAL, ROOT, SCRIPT, WIKI};

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "sign-in-elsewhere",
        1,
        "a different user who is also named USER signs in through an upstream provider",
        &[Run(part("sign-in")), Run(part("namesake-sign-in")), Run(part("namesake-sign-in").at_peer())],
    ),
    sequence(
        "sign-in-by-directory",
        1,
        "a directory user signs in with a password",
        &[
            Run(part("sign-in").user(DIRECTORY_USER)),
            Run(part("disable-user").user(DIRECTORY_USER).variant(0)),
            Run(part("sign-in").user(DIRECTORY_USER).at_peer().may_be_refused()),
            Run(part("disable-user").user(DIRECTORY_USER).variant(0)),
            Run(part("sign-in").user(DIRECTORY_USER).at_peer()),
        ],
    ),
    sequence(
        "leave-directory",
        1,
        "a signed-in user leaves the directory",
        &[
            Run(part("sign-in").user(DIRECTORY_USER)),
            Run(part("authorize").user(DIRECTORY_USER).app(WIKI)),
            Run(part("disturb-rechecks")),
            Run(part("remove-employee")),
            // The user returns and leaves again, without a recheck in between.
            Run(part("sign-in").user(DIRECTORY_USER)),
            Run(part("remove-employee").at_peer()),
            Run(part("sign-in").user(DIRECTORY_USER)),
        ],
    ),
    sequence(
        "change-hbac-rules",
        1,
        "the directory's access rules (HBAC) stop allowing two signed-in users",
        &[
            Run(part("hbac-sign-in")),
            Run(part("disable-hbac-rule")),
            Run(part("restore-hbac-rules").at_peer()),
            Run(part("hide-hbac-rules").at_peer()),
            Run(part("restore-hbac-rules")),
        ],
    ),
    sequence(
        "sign-in-with-kerberos",
        1,
        "a directory user signs in with a Kerberos ticket",
        &[Run(part("use-kerberos"))],
    )
    .over_http(),
    sequence(
        "revoke-api-token",
        1,
        "an administrator revokes an API token while another node transfers it",
        &[
            Run(part("add-api-token").user(HELP_DESK)),
            Isolate,
            Run(part("revoke-latest-token").user(HELP_DESK).at_peer()),
            Run(part("transfer-latest-token").may_be_refused()),
            Rejoin,
            Run(part("transfer-latest-token").may_be_refused()),
        ],
    ),
    sequence(
        "remove-token-owner",
        1,
        "an administrator disables and deletes the owner of API tokens",
        &[
            Run(part("add-api-token").user(HELP_DESK)),
            Isolate,
            Run(part("disable-user").user(HELP_DESK).variant(0).at_peer()),
            Run(part("transfer-latest-token").may_be_refused()),
            Run(part("add-api-token").user(HELP_DESK).may_be_refused()),
            Run(part("disable-user").user(HELP_DESK).variant(0).at_peer()),
            Run(part("transfer-latest-token").may_be_refused()),
            Rejoin,
            Run(part("add-api-token").user(HELP_DESK)),
            Run(part("delete-user").user(HELP_DESK)),
            Run(part("add-user").user(HELP_DESK)),
        ],
    ),
    sequence(
        "use-api-token",
        1,
        "a script tests the limits of its API token",
        &[
            Run(part("limit-tokens")),
            Run(part("withhold-grants")),
            Run(part("add-link").by(SCRIPT)),
            Run(part("revoke-latest-token").user(ROOT)),
        ],
    )
    .over_http(),
    sequence(
        "add-app-password",
        1,
        "USER creates an app password",
        &[Run(part("sign-in")), Run(part("add-app-password").app(MAIL)), Run(part("add-app-password").app(PORTAL))],
    ),
    sequence(
        "end-app-passwords",
        1,
        "USER's app passwords are revoked in several ways",
        &[
            Run(part("sign-in")),
            Run(part("add-app-password").app(MAIL)),
            Run(part("revoke-app-passwords")),
            Run(part("add-app-password").app(MAIL)),
            Run(part("end-sessions")),
            Run(part("add-app-password").app(MAIL)),
            Run(part("disable-user").variant(0)),
            Run(part("disable-user").variant(0)),
            Run(part("add-app-password").app(MAIL)),
            Run(part("deny-app").app(MAIL).variant(0)),
            Run(part("deny-app").app(MAIL).variant(0)),
            Run(part("add-app-password").app(MAIL)),
            Run(part("delete-app").app(MAIL)),
            Run(part("add-app").app(MAIL)),
            Isolate,
            Run(part("revoke-app-passwords").at_peer()),
            Run(part("add-app-password").app(MAIL)),
            Rejoin,
        ],
    ),
    sequence(
        "fill-in-console",
        3,
        "an administrator submits forms in the console",
        &[Run(part("manage-user")), Run(part("connect-recipe")), Run(part("mistype-forms"))],
    )
    .over_http(),
    sequence(
        "save-settings",
        1,
        "an administrator saves and tests the mail settings",
        &[
            // What an earlier step saved must still apply, also after a restart.
            Run(part("send-test-mail")),
            Run(part("save-mail-account")),
            Run(part("send-test-mail")),
            Run(part("send-test-mail").at_peer()),
        ],
    )
    .over_http(),
    sequence(
        "settings-conflict",
        1,
        "two nodes change the same settings concurrently",
        &[
            Isolate,
            Run(part("save-mail-account")),
            Run(part("save-mail-account").at_peer()),
            Rejoin,
            Run(part("send-test-mail")),
            Run(part("send-test-mail").at_peer()),
            Run(part("merge-providers")),
        ],
    )
    .over_http(),
    sequence(
        "remove-provider",
        1,
        "an administrator removes a provider while another node edits it",
        &[Run(part("connect-provider")), Run(part("remove-edited-provider"))],
    )
    .over_http(),
    sequence(
        "apply-conflict",
        1,
        "pipelines apply configurations on two sides of a partition",
        &[Run(part("apply-concurrently"))],
    )
    .over_http(),
    sequence(
        "apply-after-disabling",
        1,
        "a pipeline applies a configuration after an administrator's changes",
        &[Run(part("keep-disablings"))],
    )
    .over_http(),
    sequence(
        "upgrade-imported-hash",
        1,
        "imported users sign in while their passwords change on another node",
        &[Run(part("upgrade-passwords"))],
    )
    .over_http(),
    sequence(
        "upgrade-imported-secret",
        1,
        "imported apps use their secrets while another node revokes them",
        &[Run(part("upgrade-secrets"))],
    )
    .over_http(),
    sequence(
        "import-identities",
        0,
        "an administrator imports users with their subjects and second factors",
        &[Run(part("import-factors"))],
    )
    .over_http(),
    sequence(
        "import-subject-conflict",
        0,
        "both sides of a partition import the same sub",
        &[Run(part("share-subject"))],
    )
    .over_http(),
    sequence(
        "repeat-import",
        1,
        "an administrator repeats an import after changing and deleting its records",
        &[Run(part("import-deleted-records"))],
    )
    .over_http(),
    sequence(
        "import-roles",
        1,
        "an administrator imports administrators with and without the option that allows it",
        &[Run(part("import-administrators")), Run(part("import-namesakes"))],
    )
    .over_http(),
    sequence(
        "import-closed-records",
        1,
        "an administrator imports disabled users, lost second factors and lost access rules",
        &[Run(part("import-incomplete-records"))],
    )
    .over_http(),
    sequence("try-routes", 2, "callers in several roles request a sample of routes", &[Run(part("try-roles"))])
        .over_http(),
];
