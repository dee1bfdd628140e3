//! The sequences for providers, directories, API tokens, app passwords, settings and imports.

use super::Instruction::{Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "sign-in-elsewhere",
        1,
        "a different user who is also named USER signs in through an upstream provider",
        &[Run(part("sign-in"))],
    ),
    sequence("sign-in-by-directory", 1, "a directory user signs in with a password", &[Run(part("sign-in"))]),
    sequence("leave-directory", 1, "a signed-in user leaves the directory", &[Run(part("recheck"))]),
    sequence(
        "change-hbac-rules",
        1,
        "the directory's access rules (HBAC) stop allowing two signed-in users",
        &[Run(part("recheck"))],
    ),
    sequence("sign-in-with-kerberos", 1, "a directory user signs in with a Kerberos ticket", &[Run(part("recheck"))])
        .over_http(),
    sequence(
        "revoke-api-token",
        1,
        "an administrator revokes an API token while another node transfers it",
        &[Run(part("add-api-token")), Run(part("revoke-api-token"))],
    ),
    sequence(
        "remove-token-owner",
        1,
        "an administrator disables and deletes the owner of API tokens",
        &[Run(part("add-api-token")), Run(part("disable-user"))],
    ),
    sequence("use-api-token", 1, "a script tests the limits of its API token", &[Run(part("limit-tokens"))])
        .over_http(),
    sequence("add-app-password", 1, "USER creates an app password", &[Run(part("add-app-password"))]),
    sequence(
        "end-app-passwords",
        1,
        "a test user's app passwords are revoked in several ways",
        &[Run(part("add-app-password")), Run(part("revoke-app-passwords"))],
    ),
    sequence("fill-in-console", 3, "an administrator submits forms in the console", &[Run(part("manage-user"))])
        .over_http(),
    sequence(
        "save-settings",
        1,
        "an administrator saves and tests the mail settings",
        &[Run(part("manage-settings"))],
    )
    .over_http(),
    sequence(
        "settings-conflict",
        1,
        "two nodes change the same settings concurrently",
        &[Isolate, Run(part("edit-mail")), Run(part("edit-mail").at_peer()), Rejoin],
    )
    .over_http(),
    sequence(
        "remove-provider",
        1,
        "an administrator removes a provider while another node edits it",
        &[Run(part("connect-provider"))],
    )
    .over_http(),
    sequence(
        "apply-conflict",
        1,
        "pipelines apply configurations on two sides of a partition",
        &[Isolate, Run(part("apply-app")), Run(part("apply-app").at_peer()), Rejoin],
    )
    .over_http(),
    sequence(
        "apply-after-disabling",
        1,
        "a pipeline applies a configuration after an administrator's changes",
        &[Run(part("keep-manual-edits"))],
    )
    .over_http(),
    sequence(
        "upgrade-imported-hash",
        1,
        "imported users sign in while their passwords change on another node",
        &[Run(part("import-hashes"))],
    )
    .over_http(),
    sequence(
        "upgrade-imported-secret",
        1,
        "imported apps use their secrets while another node revokes them",
        &[Run(part("import-hashes"))],
    )
    .over_http(),
    sequence(
        "import-identities",
        0,
        "an administrator imports users with their subjects and second factors",
        &[Run(part("import-records"))],
    )
    .over_http(),
    sequence(
        "import-subject-conflict",
        0,
        "both sides of a partition import the same sub",
        &[Run(part("import-records"))],
    )
    .over_http(),
    sequence(
        "repeat-import",
        1,
        "an administrator repeats an import after changing and deleting its records",
        &[Run(part("repeat-import"))],
    )
    .over_http(),
    sequence(
        "import-roles",
        1,
        "an administrator imports administrators with and without the option that allows it",
        &[Run(part("import-records"))],
    )
    .over_http(),
    sequence(
        "import-closed-records",
        1,
        "an administrator imports disabled users, lost second factors and lost access rules",
        &[Run(part("import-records"))],
    )
    .over_http(),
    sequence("try-routes", 2, "callers in several roles request a sample of routes", &[Run(part("try-roles"))])
        .over_http(),
];
