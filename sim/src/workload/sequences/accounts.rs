//! The sequences for sessions, accounts, second factors, links and groups.

use super::Instruction::{Isolate, Rejoin, Run};
use super::{Sequence, part, sequence};

pub(super) const SEQUENCES: &[Sequence] = &[
    sequence(
        "look",
        0,
        "the simulator checks which of the issued credentials are still accepted",
        &[Run(part("present"))],
    ),
    sequence("sign-in", 3, "USER signs in", &[Run(part("sign-in"))]),
    sequence(
        "sign-in-again",
        3,
        "USER signs in again in the same browser",
        &[Run(part("sign-in")), Run(part("sign-in"))],
    ),
    sequence("sign-out", 3, "USER signs out", &[Run(part("sign-out"))]),
    sequence(
        "sign-out-during-sign-in",
        1,
        "USER signs out and signs in again on two sides of a partition",
        &[Run(part("sign-in")), Isolate, Run(part("sign-out")), Run(part("sign-in").at_peer()), Rejoin],
    ),
    sequence("end-sessions", 1, "an administrator ends all sessions of USER", &[Run(part("end-sessions"))]),
    sequence(
        "end-everything",
        1,
        "an administrator revokes all sessions and tokens in the cluster",
        &[Run(part("end-everything"))],
    ),
    sequence("change-password", 1, "USER changes their password", &[Run(part("change-password"))]),
    sequence("set-password", 1, "an administrator sets USER's password", &[Run(part("set-password"))]),
    sequence("change-address", 1, "an administrator changes USER's email address", &[Run(part("set-address"))]),
    sequence(
        "change-own-email",
        1,
        "USER changes their email address with a confirmation link",
        &[Run(part("change-address")), Run(part("confirm-address"))],
    ),
    sequence("rename", 1, "an administrator renames USER and one of their groups", &[Run(part("rename-user"))]),
    sequence(
        "rename-conflict",
        1,
        "a rename conflicts with a change on another node",
        &[Isolate, Run(part("rename-user")), Run(part("rename-user").at_peer()), Rejoin],
    ),
    sequence("disable", 1, "an administrator disables USER", &[Run(part("disable-user"))]),
    sequence("delete-person", 2, "an administrator deletes USER", &[Run(part("delete-user"))]),
    sequence("add-authenticator", 2, "USER sets up an authenticator app", &[Run(part("add-authenticator"))]),
    sequence("renew-recovery-codes", 1, "USER generates new recovery codes", &[Run(part("use-factors"))]),
    sequence("drop-factors", 1, "USER's second factor is removed", &[Run(part("reset-factors"))]),
    sequence("passkey", 2, "USER uses a passkey", &[Run(part("use-passkey"))]),
    sequence(
        "require-two-factors",
        1,
        "a policy requires two factors while USER has tokens for APP",
        &[Run(part("set-policy"))],
    ),
    sequence("enrol", 1, "a new user sets up the second factor that a policy requires", &[Run(part("enroll-again"))]),
    sequence("make-link", 2, "a reset link is created for USER", &[Run(part("add-link"))]),
    sequence("use-link", 1, "USER sets a password with a link", &[Run(part("add-link")), Run(part("use-link"))]),
    sequence("mail-link", 2, "an administrator emails a reset link to USER", &[Run(part("add-link"))]),
    sequence(
        "restore-link-creator",
        1,
        "the creator of a link for USER loses and regains access",
        &[Run(part("add-link"))],
    ),
    sequence(
        "use-invitation",
        1,
        "visitors create accounts with a reusable invitation",
        &[Run(part("add-invitation")), Run(part("use-invitation"))],
    ),
    sequence(
        "end-invitation",
        1,
        "invitations must stop working when revoked, and when their creator is demoted, disabled and deleted",
        &[Run(part("add-invitation")), Run(part("revoke-invitation"))],
    ),
    sequence(
        "split-invitation",
        1,
        "both sides of a partition use one invitation",
        &[
            Run(part("add-invitation")),
            Isolate,
            Run(part("use-invitation")),
            Run(part("use-invitation").at_peer()),
            Rejoin,
        ],
    ),
    sequence(
        "account-conflict",
        2,
        "two nodes change USER's account concurrently",
        &[Isolate, Run(part("set-password")), Run(part("disable-user").at_peer()), Rejoin],
    ),
    sequence("membership", 4, "an administrator changes USER's membership in a group", &[Run(part("change-group"))]),
    sequence("delete-group", 1, "an administrator deletes and re-creates a group", &[Run(part("recreate-group"))]),
    sequence(
        "race",
        3,
        "two nodes make conflicting changes",
        &[Isolate, Run(part("change-group")), Run(part("deny-app").at_peer()), Rejoin],
    ),
    sequence(
        "edit-own-profile",
        1,
        "a user changes their name and email address on the account page",
        &[Run(part("use-account"))],
    )
    .over_http(),
    sequence("guess", 3, "an attacker guesses credentials until rate limited", &[Run(part("mistype"))]).over_http(),
    sequence("request-link-by-mail", 2, "a user gets a password link by email", &[Run(part("forget-password"))])
        .over_http(),
    sequence("share-browser", 3, "two users share a browser, each in their own tab", &[Run(part("use-sessions"))])
        .over_http(),
];
