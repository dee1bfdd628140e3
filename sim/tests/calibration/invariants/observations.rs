//! Cases that report a false event after a real run. Most claim a call whose effect the nodes therefore lack.

use std::sync::Arc;

use symbolon_core::state::{EntryId, View};
use symbolon_core::time::Wall;
use symbolon_sim::client::{Call, CallResult, DeviceCall, PasswordLink, PasswordLinkCall};
use symbolon_sim::observation::{MintedToken, Observation};
use symbolon_sim::plan::action::{Authorize, RotateKey, TrueFlag};

use super::shadow::Shadow;
use super::{Input, Violated};

const ADD_EVA: &str = "add-user = 'eva', password = 'correct horse battery'";
const SIGN_IN_EVA: &str = "login = 'eva', password = 'correct horse battery', as = 'laptop'";
const CREATE_APP: &str = "create-client = 'shop', auth = 'client_secret_basic', app = true";

/// Eva has a session, and may use an app.
fn with_session() -> Shadow {
    Shadow::of_steps(&[ADD_EVA, CREATE_APP, SIGN_IN_EVA])
}

/// Eva has an unused password link from Alice.
fn with_link() -> Shadow {
    let sign_in = "login = 'alice', password = 'alice123', as = 'office'";
    Shadow::of_steps(&[ADD_EVA, sign_in, "reset = 'first', user = 'eva', session = 'office'"])
}

/// Claims the call only as the wrong input.
fn claim(mut shadow: Shadow, input: Input, call: Call, result: CallResult) -> Violated {
    if input == Input::Wrong {
        shadow.report_call(call, result);
    }
    shadow.finish()
}

fn authorization(shadow: &Shadow) -> Call {
    let how = Authorize {
        code: "c1".into(),
        client: "shop".into(),
        session: "laptop".into(),
        allows: false,
        offline: false,
    };
    Call::Authorize { client: shadow.client(), session: shadow.session(), how }
}

fn unknown_link() -> PasswordLink {
    PasswordLink { name: "second".into(), value: "unknown".into(), user: "eva".into() }
}

fn token(id: u8, kid: Arc<str>) -> MintedToken {
    let id = EntryId::token([id; _]);
    MintedToken {
        token: String::new(),
        name: "t1".into(),
        client: "shop".into(),
        issuer: 0,
        kid,
        expires: Wall(0),
        id,
    }
}

fn signing_key(shadow: &Shadow) -> Arc<str> {
    shadow.view(0).signer.as_ref().expect("a ready node has a signing key").kid.clone()
}

pub(super) fn denial_without_effect(input: Input) -> Violated {
    let shadow = with_session();
    let denial = Call::SetDenial { client: shadow.client().id, user: "eva".into(), denied: true };
    claim(shadow, input, denial, CallResult::Done)
}

pub(super) fn logout_without_effect(input: Input) -> Violated {
    let shadow = with_session();
    let logout = Call::Logout(shadow.session());
    claim(shadow, input, logout, CallResult::Done)
}

pub(super) fn code_for_ended_session(input: Input) -> Violated {
    let shadow = Shadow::of_steps(&[ADD_EVA, CREATE_APP, SIGN_IN_EVA, "logout = 'laptop'"]);
    let call = authorization(&shadow);
    claim(shadow, input, call, CallResult::Code("code".into()))
}

pub(super) fn code_without_consent(input: Input) -> Violated {
    let mut shadow =
        Shadow::of_steps(&[ADD_EVA, &format!("{CREATE_APP}, asks = {}", input == Input::Wrong), SIGN_IN_EVA]);
    shadow.report_call(authorization(&shadow), CallResult::Code("code".into()));
    shadow.finish()
}

pub(super) fn device_tokens_without_approval(input: Input) -> Violated {
    let tokens = CallResult::Tokens { access: "token".into(), refresh: None, id: None };
    claim(with_session(), input, Call::Device(DeviceCall::Poll { device: "tv".into() }), tokens)
}

pub(super) fn used_link_that_still_works(input: Input) -> Violated {
    let shadow = with_link();
    let call = PasswordLinkCall::Use { link: shadow.link(), code: None };
    claim(shadow, input, Call::PasswordLink(call), CallResult::Done)
}

pub(super) fn reset_that_keeps_another_link(input: Input) -> Violated {
    let call = PasswordLinkCall::Use { link: unknown_link(), code: None };
    claim(with_link(), input, Call::PasswordLink(call), CallResult::Done)
}

pub(super) fn link_of_disabled_user(input: Input) -> Violated {
    claim(with_link(), input, Call::SetDisabled { user: "eva".into(), disabled: true }, CallResult::Done)
}

pub(super) fn link_that_skips_second_factor(input: Input) -> Violated {
    let call = PasswordLinkCall::AddFactor { user: "eva".into() };
    claim(with_link(), input, Call::PasswordLink(call), CallResult::Done)
}

pub(super) fn link_that_no_node_accepts(input: Input) -> Violated {
    let call = PasswordLinkCall::Make { maker: "alice".into() };
    claim(with_link(), input, Call::PasswordLink(call), CallResult::Link(unknown_link()))
}

pub(super) fn repeated_token_id(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&[CREATE_APP]);
    let ids = match input {
        Input::Correct => [1, 2],
        Input::Wrong => [1, 1],
    };
    for id in ids {
        shadow.report(&Observation::Issued(&token(id, signing_key(&shadow))));
    }
    shadow.finish()
}

pub(super) fn token_with_unpublished_key(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&[CREATE_APP]);
    let kid = match input {
        Input::Correct => signing_key(&shadow),
        Input::Wrong => "unpublished".into(),
    };
    shadow.report(&Observation::Issued(&token(1, kid)));
    shadow.finish()
}

pub(super) fn withdrawal_without_effect(input: Input) -> Violated {
    let shadow = Shadow::of_steps(&[CREATE_APP]);
    let withdrawal = Call::WithdrawKey(signing_key(&shadow).to_string());
    claim(shadow, input, withdrawal, CallResult::Done)
}

pub(super) fn rotation_without_successor(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&[CREATE_APP]);
    shadow.report(&Observation::StepBegan(&RotateKey { yes: TrueFlag }.into()));
    if input == Input::Wrong {
        let asked_ms = shadow.at_ms();
        shadow.report(&Observation::CallSucceeded { call: &Call::RotateKey, asked_ms, heard: &CallResult::Done });
    }
    shadow.finish()
}

pub(super) fn purge_of_unexpired_entries(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&[CREATE_APP]);
    let before = shadow.view(0);
    let wall = before.read.wall;

    let mut after = View::clone(&before);
    after.entries.purge(match input {
        Input::Correct => Wall(wall.0 - 1_000),
        Input::Wrong => Wall(wall.0 + 60_000),
    });
    shadow.report(&Observation::Published { before: &before, after: &Arc::new(after), wall });
    shadow.finish()
}

pub(super) fn audit_entry_with_foreign_origin(input: Input) -> Violated {
    let edit: fn(String) -> String = match input {
        Input::Correct => |entry| entry,
        Input::Wrong => |entry| entry.replace(r#""origin":""#, r#""origin":"another "#),
    };
    Shadow::with_edited_audit_log(&[ADD_EVA], edit).finish()
}

pub(super) fn dead_link_left_open(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&["wait = '30s'", CREATE_APP]);
    let timeout_ms = shadow.plan.gossip.config().round_timeout.as_millis() as u64;
    let waited_ms = match input {
        Input::Correct => timeout_ms,
        Input::Wrong => 2 * timeout_ms,
    };
    shadow.report(&Observation::DeadLink { peer: 1, requested_ms: shadow.at_ms() - waited_ms });
    shadow.finish()
}

pub(super) fn request_to_former_address(input: Input) -> Violated {
    let mut shadow = Shadow::of_steps(&[CREATE_APP]);
    let view = shadow.view(0);
    let peer = shadow.view(1);

    // Only a node that has stored the peer's current address is at fault.
    let current = match input {
        Input::Correct => "https://unannounced",
        Input::Wrong => &peer.config.address,
    };
    shadow.report(&Observation::Misaddressed {
        view: &view,
        peer: peer.identity.node,
        used: "https://former",
        current,
    });
    shadow.finish()
}
