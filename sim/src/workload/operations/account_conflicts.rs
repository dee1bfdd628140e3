//! Workload operations that change one account, name or invitation on both sides of a partition. The safer outcome
//! must win, whichever change is later; see "Concurrent changes" in `docs/reference/accounts.md`.
//!
//! The model judges the conflicts on users of the population. The others use scratch users, and check the merged
//! state themselves.

use std::time::Duration;

use symbolon_core::admin::*;
use symbolon_core::login::*;
use symbolon_core::request::{Actor, Question};
use symbolon_core::state::UserInvitation;

use super::admin::Admin;
use super::*;

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("race-account", 0, "two nodes change USER's account", |cx| Box::pin(race_account(cx)))
        .for_users(EDITED_USERS),
    operation("race-users", 0, "two nodes make conflicting changes", |cx| Box::pin(race_users(cx)))
        .for_users(EDITED_USERS),
    operation("race-renames", 0, "renames conflict with changes on another node", |cx| Box::pin(race_renames(cx))),
    operation("race-policies", 0, "two nodes save a stricter and a laxer policy", |cx| Box::pin(race_policies(cx)))
        .for_users(EDITED_USERS),
    operation("race-enrollments", 0, "a new user enrolls on two nodes", |cx| Box::pin(race_enrollments(cx))),
    operation("race-invitation", 0, "two nodes admit visitors with one invitation", |cx| {
        Box::pin(race_invitation(cx))
    }),
];

fn has_peer(cx: &Client) -> bool {
    cx.connection.peer_of(cx.node) != cx.node
}

fn require_peer(cx: &Client) -> Outcome {
    if has_peer(cx) { Ok(()) } else { Err(OperationError::Skipped("it requires a second node".into())) }
}

/// Makes a change on each side of a partition, and waits for the merge. Either side may make the later one.
async fn race(
    cx: &Client,
    earlier: impl AsyncFnOnce(&Client) -> Outcome,
    later: impl AsyncFnOnce(&Client) -> Outcome,
) -> Outcome {
    let peer = cx.at_peer();
    let (first, second) = if cx.one_in(2) { (cx, &peer) } else { (&peer, cx) };
    cx.connection.rejoin().await;
    cx.connection.isolate();

    cx.connection.switch_to(first.node).await;
    let first_outcome = Box::pin(earlier(first)).await;
    cx.connection.switch_to(second.node).await;
    let second_outcome = Box::pin(later(second)).await;

    cx.connection.switch_to(cx.node).await;
    cx.connection.rejoin().await;
    first_outcome.and(second_outcome)
}

/// Sends a request about scratch objects, which nothing else can make fail.
async fn apply<T, E: ToOperationError>(cx: &Client, request: impl Question<Answer = Result<T, E>>) -> Outcome<T> {
    require_success(cx.try_execute(request).await)
}

fn require_success<T>(outcome: Outcome<T>) -> Outcome<T> {
    outcome.map_err(|error| match error {
        OperationError::Refused(why) => OperationError::Malformed(format!("a valid request is rejected: {why}")),
        other => other,
    })
}

fn scratch_name(cx: &Client) -> String {
    format!("x{}x", cx.next_serial())
}

fn new_user(name: &str, password: Option<&str>) -> AddUser {
    let password = password.map(|password| Password::Plain(password.to_owned().into()));
    AddUser { name: name.into(), profile: json!({}), groups: [].into(), password }
}

/// Whether the node accepts this password as a first factor.
fn signs_in(cx: &Client, name: &str, password: &str) -> bool {
    cx.snapshot().evaluate(LogIn { username: name.into(), password: password.to_owned().into() }).is_ok()
}

fn is_in_group(cx: &Client, user: &str, group: &str) -> bool {
    cx.snapshot().view.groups_of(user).any(|name| name == group)
}

async fn race_account(cx: &Client) -> Outcome {
    require_peer(cx)?;
    match cx.random_below(3) {
        0 => race_passwords(cx).await,
        1 => race_addresses(cx).await,
        _ => race_reset(cx).await,
    }
}

async fn race_users(cx: &Client) -> Outcome {
    require_peer(cx)?;
    match cx.random_below(4) {
        0 => race_deletion(cx).await,
        1 => race_recovery_codes(cx).await,
        2 => race_creations(cx).await,
        _ => race_link(cx).await,
    }
}

/// Neither of two concurrent passwords works. A third one resolves the conflict.
async fn race_passwords(cx: &Client) -> Outcome {
    cx.retitle("two nodes set USER's password, and the operator then sets a third");
    race(cx, users::set_password, users::set_password).await?;

    // The model allows either password to survive, unless it learns that the merge has replaced both.
    cx.request().replaces([password(cx.user)]).send(async { Ok(()) }).await?;
    cx.workload.await_probes(&cx.connection).await;
    users::set_password(cx).await
}

/// An edit of another field does not bring back a verified address that was replaced concurrently.
async fn race_addresses(cx: &Client) -> Outcome {
    cx.retitle("one node changes an email address while another edits the profile");
    let name = scratch_name(cx);
    let password = cx.new_password();
    let former = format!("{name}@former.example");
    let verified = |address: &str| json!({ "email": address, "email_verified": true });
    apply(cx, AddUser { profile: verified(&former), ..new_user(&name, Some(&password)) }).await?;
    verify(signs_in(cx, &former, &password), "a verified address does not sign its user in")?;

    let edit = async |cx: &Client, profile| apply(cx, EditUser { name: name.clone(), profile, password: None }).await;
    let corrected = verified(&format!("{name}@new.example"));
    race(cx, async |cx| edit(cx, corrected).await, async |cx| edit(cx, json!({ "nickname": "Jo" })).await).await?;

    let mailed = cx.snapshot().evaluate(ForgotPassword { typed: name });
    let is_verified = mailed.is_some_and(|link| link.email == former) || signs_in(cx, &former, &password);
    verify(!is_verified, "a concurrent edit restores a former email address as verified")
}

/// The recovery codes that a concurrent sign-in writes back do not survive a reset.
async fn race_reset(cx: &Client) -> Outcome {
    cx.retitle("USER's factors are reset while another node accepts a recovery code");
    factors::ensure_authenticator(cx).await?;
    let outcome = race(cx, factors::reset_factors, sign_in).await;
    cx.workload.await_probes(&cx.connection).await;
    factors::recover_from_reset(cx).await.and(outcome)
}

/// Two recovery codes that are used concurrently both stay used.
async fn race_recovery_codes(cx: &Client) -> Outcome {
    cx.retitle("USER uses two recovery codes on two nodes");
    factors::ensure_authenticator(cx).await?;
    race(cx, sign_in, sign_in).await
}

async fn sign_in(cx: &Client) -> Outcome {
    cx.sign_in_with_all_factors(cx.user).await.map(drop)
}

/// A deletion wins over a new password and a new membership, and the next user with that name inherits neither.
async fn race_deletion(cx: &Client) -> Outcome {
    cx.retitle("one node deletes USER while another sets their password and adds them to admins");
    let set_role = async |cx: &Client, belongs| {
        let admin = cx.admin().await?;
        users::set_membership(&admin, admin.request(), ADMINS, belongs).await
    };
    let edit = async |cx: &Client| {
        set_role(cx, true).await?;
        users::set_password(cx).await
    };
    race(cx, users::delete, edit).await?;
    cx.workload.await_probes(&cx.connection).await;

    require_success(users::add_user(&cx.admin().await?, cx.user).await)?;
    verify(!is_in_group(cx, cx.user, ADMINS), "a new user inherits the membership of a deleted one")?;

    // The leftover membership must not hide the same change to the new user, from the state or from the audit log.
    set_role(cx, true).await?;
    verify(is_in_group(cx, cx.user, ADMINS), "a leftover membership keeps a new user out of its group")?;
    set_role(cx, false).await
}

/// Of two users with one name, one remains, with their own password and their own groups.
async fn race_creations(cx: &Client) -> Outcome {
    cx.retitle("two nodes create a user with the same name");
    let name = scratch_name(cx);
    let plain_password = cx.new_password();
    let admin_password = cx.new_password();
    let plain = new_user(&name, Some(&plain_password));
    let admin = AddUser { groups: [ADMINS.into()].into(), ..new_user(&name, Some(&admin_password)) };
    race(cx, async |cx| apply(cx, plain).await.map(drop), async |cx| apply(cx, admin).await.map(drop)).await?;

    let is_admin = is_in_group(cx, &name, ADMINS);
    let is_whole =
        signs_in(cx, &name, &admin_password) == is_admin && signs_in(cx, &name, &plain_password) != is_admin;
    verify(is_whole, "of two users with one name, one has the other's password or groups")?;
    apply(cx, DeleteUser { name }).await
}

/// Neither password works if one link sets two.
async fn race_link(cx: &Client) -> Outcome {
    cx.retitle("one invitation link sets two passwords on two nodes");
    let name = scratch_name(cx);
    apply(cx, new_user(&name, None)).await?;
    let link = apply(cx, MakeLink { user: name.clone(), purpose: LinkPurpose::Invitation, maker: Actor::Operator });
    let link = link.await?.ok_or_else(|| OperationError::Malformed("no invitation link is created".into()))?;

    let passwords = [cx.new_password(), cx.new_password()];
    let set = async |cx: &Client, password: &String| {
        let link = last_segment(&link.address).to_owned().into();
        let question =
            SetPasswordByLink { link, user: name.clone(), session: None, password: password.clone().into() };
        apply(cx, question).await.map(drop)
    };
    race(cx, async |cx| set(cx, &passwords[0]).await, async |cx| set(cx, &passwords[1]).await).await?;

    let works = passwords.iter().any(|password| signs_in(cx, &name, password));
    verify(!works, "a password is accepted, although its link was also used on another node")
}

/// Renames conflict with another rename, with a new user and with a deletion.
async fn race_renames(cx: &Client) -> Outcome {
    require_peer(cx)?;
    let [owner, rival, usurper, deleted] = std::array::from_fn(|_| scratch_name(cx));
    let [contested, newcomer, leftover] = std::array::from_fn(|_| scratch_name(cx));
    let password_of = |user: &str| format!("violet harbor quartz {}", user.trim_matches('x'));
    let add = async |cx: &Client, user: &str| apply(cx, new_user(user, Some(&password_of(user)))).await.map(drop);
    let rename = async |cx: &Client, user: &str, name: &str| {
        apply(cx, RenameUser { user: user.into(), name: name.into() }).await.map(drop)
    };
    for user in [&owner, &rival, &usurper, &deleted] {
        add(cx, user).await?;
    }

    let earlier = async |cx: &Client| {
        rename(cx, &owner, &contested).await?;
        add(cx, &newcomer).await?;
        apply(cx, DeleteUser { name: deleted.clone() }).await
    };
    let later = async |cx: &Client| {
        rename(cx, &rival, &contested).await?;
        rename(cx, &usurper, &newcomer).await?;
        rename(cx, &deleted, &leftover).await
    };
    race(cx, earlier, later).await?;

    let finds = |name: &str, user: &str| signs_in(cx, name, &password_of(user));
    verify(!finds(&contested, &owner) && !finds(&contested, &rival), "a contested name signs a user in")?;
    rename(cx, &rival, &rival).await?;
    verify(finds(&contested, &owner), "a name stays contested after one of its users has released it")?;

    let is_distinct = finds(&newcomer, &newcomer) && !finds(&newcomer, &usurper) && finds(&usurper, &usurper);
    verify(is_distinct, "a new name wins over another user's original name")?;

    add(cx, &deleted).await?;
    verify(!finds(&leftover, &deleted), "a new user inherits a deleted user's name")
}

/// A later change of the grace period does not undo a requirement for two factors. The model expects that requirement
/// to suspend the existing sessions and tokens of staff.
async fn race_policies(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    users::set_membership(&admin, admin.request(), STAFF, true).await?;

    let require = async |cx: &Client| factors::save_policies(&cx.admin().await?, true, false).await;
    let set_grace = async |cx: &Client, days: Option<u64>| {
        let values = json!({ "two_factor_grace_days": days });
        let send = apply(cx, SetPolicies { values, replaces: false, author: None });
        cx.request().sets(is_edited("policies"), true).send(send).await.map(drop)
    };
    if has_peer(cx) {
        race(cx, require, async |cx| set_grace(cx, Some(30)).await).await?;
    } else {
        require(cx).await?;
    }
    cx.workload.await_probes(&cx.connection).await;

    set_grace(cx, None).await?;
    factors::save_policies(&admin, false, false).await
}

async fn race_enrollments(cx: &Client) -> Outcome {
    let operator = Admin { cx, credential: None };
    factors::save_policies(&operator, true, false).await?;
    let outcome = enroll_new_user(cx).await;
    factors::save_policies(&operator, false, false).await.and(outcome)
}

/// A user needs a link after two concurrent first enrollments, and a new one after a reset.
async fn enroll_new_user(cx: &Client) -> Outcome {
    let name = scratch_name(cx);
    let password = cx.new_password();
    apply(cx, AddUser { groups: [STAFF.into()].into(), ..new_user(&name, Some(&password)) }).await?;

    let enroll = async |cx: &Client, link: Option<&str>, ahead_s| {
        factors::enroll(cx, factors::begin_enrollment(cx, &name, &password, link).await?, &name, ahead_s).await
    };
    let enroll_first = async |cx: &Client| require_success(enroll(cx, None, 0).await).map(drop);
    let needs_link = async |link: Option<&str>| -> Outcome<bool> {
        let proof = factors::begin_enrollment(cx, &name, &password, link).await?;
        let status = cx.snapshot().evaluate(ReadEnrolment(proof.clone()));
        let may_begin = cx.snapshot().evaluate(BeginAuthenticatorEnrolment(proof)).is_ok();
        Ok(status.is_ok_and(|status| status.needs_link) && !may_begin)
    };

    if has_peer(cx) {
        race(cx, enroll_first, enroll_first).await?;
        verify(needs_link(None).await?, "a user needs no link after two concurrent first enrollments")?;
    } else {
        enroll_first(cx).await?;
        apply(cx, ResetFactors { name: name.clone() }).await?;
    }

    let link = require_success(factors::create_enrollment_link(cx, &name).await)?;
    require_success(enroll(cx, Some(&link), factors::TOTP_STEP_S).await)?;
    apply(cx, ResetFactors { name: name.clone() }).await?;
    verify(needs_link(None).await? && needs_link(Some(&link)).await?, "a user needs no new link after a reset")
}

/// Each side admits the uses that remained when the sides separated. After the merge all uses count, and a revocation
/// wins over a concurrent use.
async fn race_invitation(cx: &Client) -> Outcome {
    const MAX_USES: usize = 3;
    require_peer(cx)?;

    let create = || CreateInvitation {
        description: String::new(),
        lifetime: Duration::from_secs(DAY_S),
        max_uses: MAX_USES as u32,
        groups: [].into(),
        creator: Actor::Operator,
    };
    let shared = apply(cx, create()).await?;
    let revoked = apply(cx, create()).await?;
    let admits = async |cx: &Client, invitation: &NewInvitation| match invitations::join(
        cx,
        last_segment(&invitation.link),
        &scratch_name(cx),
        &cx.new_password(),
    )
    .await
    {
        Ok(()) => Ok(true),
        Err(OperationError::Refused(_)) => Ok(false),
        Err(other) => Err(other),
    };
    verify(admits(cx, &shared).await?, "a new invitation is rejected")?;

    let use_up = async |cx: &Client| {
        for _ in 1..MAX_USES {
            verify(admits(cx, &shared).await?, "an invitation with remaining uses is rejected")?;
        }
        verify(!admits(cx, &shared).await?, "one side of a partition admits more users than had been left")
    };
    let revoke = async |cx: &Client| {
        use_up(cx).await?;
        apply(cx, RevokeInvitation { id: revoked.id.clone() }).await
    };
    let join = async |cx: &Client| {
        use_up(cx).await?;
        admits(cx, &revoked).await.map(drop)
    };
    race(cx, revoke, join).await?;

    let view = cx.snapshot().view;
    let uses = view.invitation_uses(&shared.id).len();
    let excess = view.get::<UserInvitation>(&shared.id).map(|invitation| invitation.excess_uses(uses));
    verify(uses == 2 * MAX_USES - 1 && excess == Some(MAX_USES - 1), "the merge loses uses of an invitation")?;
    verify(!admits(cx, &shared).await?, "an invitation is accepted after its uses were merged")?;
    verify(!admits(cx, &revoked).await?, "an invitation is accepted, although it was revoked during a partition")
}
