//! Checks that no code bypasses the central functions that decide whether a node may serve, validate credentials and
//! revoke them. The underlying primitives are public, so the compiler cannot enforce this.

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

/// Code that only some files may contain.
struct Rule {
    /// The restricted code, without whitespace.
    patterns: &'static [&'static str],
    /// The permitted files or folders, below `core/src/`.
    permitted: &'static [&'static str],
    remedy: &'static str,
}

const VALIDATION_REMEDY: &str = "implement `Revocable` for the credential, and call `View::check`";
const REVOCATION_REMEDY: &str = "call `Change::revoke`, with a new `Revocation` if none fits";

const RULES: &[Rule] = &[
    Rule {
        patterns: &[".is_caught_up", ".readiness.is_ready(", ".is_recovering("],
        // Public keys, status queries between members and the backup schedule are not credentials.
        permitted: &[
            "state/cluster/availability.rs",
            "replica/",
            "admin/recovery.rs",
            "oauth/jwks.rs",
            "query.rs",
            "node/server/src/node/backups.rs",
            "node/http/src/ops/backups.rs",
        ],
        remedy: "call `View::may`",
    },
    Rule {
        patterns: &[".has_revocation_since(", ".is_revoked_by(", ".awaits_revocation("],
        // Acceptances concern a node's keys, and a group's mark only the group's identity.
        permitted: &[
            "state/credentials/validity.rs",
            "state/credentials/stamp.rs",
            "state/credentials/notice.rs",
            "state/users/invitation.rs",
            "replica/readiness/recovery.rs",
        ],
        remedy: VALIDATION_REMEDY,
    },
    Rule {
        patterns: &[
            "state.is_over(",
            "view.is_over(",
            "state.is_grant_revoked(",
            "view.is_grant_revoked(",
            ".contains(&EntryId::session(",
            ".contains(&EntryId::token(",
        ],
        // Session lists are informational, and the password login detects reuse in entries of the same kind.
        permitted: &["state/credentials/validity.rs", "state/credentials/session_list.rs", "oauth/password_login.rs"],
        remedy: VALIDATION_REMEDY,
    },
    Rule {
        patterns: &[".recorded_validity("],
        permitted: &["state/", "login/session.rs", "oauth/verify.rs", "admin/node_invitations.rs"],
        remedy: "call `View::check`, which also requires that the node may validate",
    },
    Rule {
        patterns: &["verify::verify", "oauth::verify", "verify(on.state,", "verify(view,", "PresentedToken::read("],
        permitted: &["oauth/verify.rs", "oauth/token_user.rs", "oauth/revoke.rs"],
        remedy: "call `validate_access_token`, which also checks the token's user",
    },
    Rule {
        patterns: &[
            "Change::mark(",
            "Change::mark)",
            "deny(status::API_TOKENS",
            "deny(status::APP_PASSWORDS",
            "deny(status::INVITATIONS",
            ".revoked_value(",
        ],
        permitted: &["request/revoke.rs"],
        remedy: REVOCATION_REMEDY,
    },
    Rule {
        patterns: &[".write_mark(", "RevocationMark::value("],
        permitted: &["request/revoke.rs", "replica/requests/revoke.rs", "replica/requests/decide.rs"],
        remedy: REVOCATION_REMEDY,
    },
];

fn find_bypasses(sources: &[Source]) -> Vec<Finding> {
    let is_product = |source: &&Source| {
        source.is_rust()
            && [
                "core/src/",
                "node/src/",
                "node/base/src/",
                "node/server/src/",
                "node/console/src/",
                "node/http/src/",
                "node/recipes/src/",
            ]
            .iter()
            .any(|root| source.path.starts_with(root))
    };
    let mut findings = Vec::new();
    for source in sources.iter().filter(is_product) {
        // The formatter may break a call anywhere, so whitespace is ignored.
        let (offsets, code): (Vec<usize>, String) =
            source.code.char_indices().filter(|(_, c)| c.is_ascii_graphic()).unzip();
        let path = source.path.strip_prefix("core/src/").unwrap_or(&source.path);
        for rule in RULES.iter().filter(|rule| !rule.permitted.iter().any(|permitted| path.starts_with(permitted))) {
            for (at, pattern) in rule.patterns.iter().flat_map(|pattern| code.match_indices(pattern)) {
                let line = source::line_of(&source.code, offsets[at]);
                findings.push(Finding::new(&source.path, line, format!("`{pattern}` is used here"), rule.remedy));
            }
        }
    }
    findings
}

#[test]
fn nothing_bypasses_the_validator_or_revoke() {
    uphold("revocation::nothing_bypasses_the_validator_or_revoke", &find_bypasses(source::project()));
}

#[test]
fn a_bypass_is_found() {
    let code =
        "// view.is_revoked_by(a, b)\nview.is_revoked_by(a, b);\nChange::deny(\n    status::API_TOKENS, id);\n";
    let found_in = |path| lines(&find_bypasses(&[Source::new(path, code)]));
    assert_eq!(found_in("core/src/apps/new.rs"), [2, 3]);
    assert_eq!(found_in("node/server/src/state/credentials/validity.rs"), [2, 3]);
    assert_eq!(found_in("core/src/state/credentials/validity.rs"), [3]);
    assert_eq!(found_in("core/tests/new.rs"), [0; 0]);
}
