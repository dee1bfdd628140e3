//! The sequences for sessions, accounts, second factors, links and groups.

use super::Instruction::{self, Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};
use crate::workload::population::{HELP_DESK, ROOT};

/// These toggles make no random choice, so a second one undoes the first.
const TOGGLE_ROOT: Instruction = Run(part("disable-user").user(ROOT).variant(0));
const TOGGLE_ROOT_ROLE: Instruction = Run(part("change-role").user(ROOT).variant(0));
const TOGGLE_ROLE: Instruction = Run(part("change-role").variant(0));

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "look",
        0,
        "the simulator checks which of the issued credentials are still accepted",
        &[Run(part("present"))],
    ),
    // Sessions
    sequence("sign-in", 3, "USER signs in", &[Run(part("sign-in"))]),
    sequence("sign-in-again", 3, "USER signs in, in a browser that has a session", &[Run(part("sign-in-again"))]),
    sequence("sign-out", 3, "USER signs out", &[Run(part("sign-out-of-apps"))]),
    sequence(
        "sign-out-during-sign-in",
        1,
        "USER signs out and signs in again on two sides of a partition",
        &[
            Run(part("open-logout-apps")),
            Isolate,
            Run(part("sign-out-of-apps").at_peer()),
            Run(part("extend-session")),
            Rejoin,
        ],
    ),
    sequence("end-sessions", 1, "an administrator ends all sessions of USER", &[Run(part("end-sessions-in-apps"))]),
    sequence(
        "end-everything",
        1,
        "an administrator revokes all sessions and tokens in the cluster",
        &[Run(part("end-everything"))],
    ),
    sequence("guess", 3, "an attacker guesses credentials until rate limited", &[Run(part("guess-credentials"))])
        .over_http(),
    sequence("share-browser", 3, "two users share a browser, each in their own tab", &[Run(part("share-tabs"))])
        .over_http(),
    // Accounts
    sequence(
        "change-password",
        1,
        "USER changes their password",
        &[Run(part("sign-in")), Run(part("change-password"))],
    ),
    sequence("set-password", 1, "an administrator sets USER's password", &[Run(part("set-password"))]),
    sequence("change-address", 1, "an administrator changes USER's email address", &[Run(part("set-address"))]),
    sequence(
        "change-own-email",
        1,
        "USER replaces, cancels and confirms requests for a new email address",
        &[
            Run(part("sign-in")),
            Run(part("change-address")),
            Run(part("change-address")),
            Run(part("cancel-address")),
            Run(part("change-address")),
            Run(part("confirm-latest-address")),
            Run(part("change-address")),
            Run(part("set-password")),
        ],
    ),
    sequence(
        "edit-own-profile",
        1,
        "a user changes their name and email address on the account page",
        &[Run(part("use-account")), Run(part("email-links"))],
    )
    .over_http(),
    sequence("rename", 1, "an administrator renames USER", &[Run(part("rename-user"))]),
    sequence("rename-conflict", 1, "a rename conflicts with a change on another node", &[Run(part("race-renames"))]),
    sequence("disable", 1, "an administrator disables USER", &[Run(part("keep-disabled"))]),
    sequence("delete-person", 2, "an administrator deletes USER", &[Run(part("delete-user"))]),
    sequence("account-conflict", 2, "two nodes change an account concurrently", &[Run(part("race-account"))]),
    sequence("race", 3, "two nodes make conflicting changes", &[Run(part("race-users"))]),
    // Second factors
    sequence("add-authenticator", 2, "USER sets up an authenticator app", &[Run(part("spend-totp-code"))]),
    sequence("renew-recovery-codes", 1, "USER generates new recovery codes", &[Run(part("renew-recovery-codes"))]),
    sequence("drop-factors", 1, "USER's second factor is removed", &[Run(part("drop-factors"))]),
    sequence("passkey", 2, "USER uses a passkey", &[Run(part("spend-assertion"))]),
    sequence(
        "require-two-factors",
        1,
        "a policy requires two factors while USER has tokens for APP",
        &[Run(part("authorize")), Run(part("race-policies"))],
    ),
    sequence(
        "enrol",
        1,
        "a new user sets up the second factor that a policy requires",
        &[Run(part("race-enrollments"))],
    ),
    // Links
    sequence(
        "make-link",
        2,
        "a reset link is created for USER",
        &[Run(part("add-link")), Run(part("add-link").by(HELP_DESK))],
    ),
    sequence(
        "use-link",
        1,
        "USER sets a password with a link",
        &[Run(part("add-link")), Run(part("use-latest-link"))],
    ),
    sequence(
        "mail-link",
        2,
        "an administrator emails a reset link to USER, whose role and address then change",
        &[Run(part("mail-link")), TOGGLE_ROLE, TOGGLE_ROLE, Run(part("set-address"))],
    ),
    sequence(
        "request-link-by-mail",
        2,
        "USER gets a password link by email",
        &[Run(part("forget-password")), Run(part("use-latest-link"))],
    )
    .over_http(),
    sequence(
        "restore-link-creator",
        1,
        "the creator of a link for USER loses and regains access",
        &[
            Run(part("add-link").by(ROOT)),
            TOGGLE_ROOT,
            TOGGLE_ROOT,
            Run(part("add-link").by(ROOT)),
            TOGGLE_ROOT_ROLE,
            TOGGLE_ROOT_ROLE,
            Run(part("add-link").by(ROOT)),
            Run(part("end-sessions").user(ROOT)),
        ],
    ),
    // Invitations
    sequence(
        "use-invitation",
        1,
        "visitors create accounts with a reusable invitation",
        &[Run(part("add-invitation")), Run(part("use-invitation")), Run(part("invite-visitors"))],
    ),
    sequence(
        "end-invitation",
        1,
        "invitations must stop working when revoked, and when their creator is demoted, disabled and deleted",
        &[
            Run(part("add-invitation")),
            Run(part("revoke-invitation")),
            Run(part("add-invitation").by(ROOT)),
            TOGGLE_ROOT_ROLE,
            TOGGLE_ROOT_ROLE,
            Run(part("add-invitation").by(ROOT)),
            TOGGLE_ROOT,
            TOGGLE_ROOT,
            Run(part("add-invitation").by(ROOT)),
            Run(part("delete-user").user(ROOT)),
            Run(part("add-user").user(ROOT)),
        ],
    ),
    sequence("split-invitation", 1, "both sides of a partition use one invitation", &[Run(part("race-invitation"))]),
    // Groups
    sequence("membership", 4, "an administrator changes USER's membership in a group", &[Run(part("change-group"))]),
    sequence("delete-group", 1, "an administrator deletes and re-creates a group", &[Run(part("recreate-group"))]),
];
