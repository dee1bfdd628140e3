//! Tests the device authorization grant (RFC 8628): device requests, user approval, and polling on any node.

use symbolon_core::config::MAX_USER_CODES;
use symbolon_core::login::Session;
use symbolon_core::oauth::{
    AuthorizeDevice, DecideDeviceRequest, DeviceAuthorization, DeviceFault, FindDeviceRequest, GrantedTokens,
    IssueToken, PendingDeviceInfo, Revoke, TokenReply,
};
use symbolon_core::request::{Outcome, Question};
use symbolon_core::state::{
    Client, ClientAuthMethod, DataKey, DeviceRequest, EntryId, EntryKind, EntryValue, Profile, Scope, UserCode,
    status,
};

use crate::oauth_fixture::flow::{EVA, client_request, now_plus_s};
use crate::oauth_fixture::*;

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
const STOCK: &str = "https://stock.example";
const SHOP: &str = "https://shop.example";

/// A world with a public television, a board with a secret, and eva, who is signed in with a browser.
struct Flow {
    world: World,
    session: Session,
}

impl Flow {
    fn new() -> Flow {
        let mut world = World::new();
        let device = |method, more: &[&str]| Client {
            name: "Wallboard".into(),
            grants: [DEVICE_GRANT].iter().chain(more).map(|grant| (*grant).to_owned()).collect(),
            audience: vec![SHOP.into(), STOCK.into()],
            ..client(method, &["read"])
        };
        world.register("tv", device(ClientAuthMethod::None, &[]));
        world.register("board", device(ClientAuthMethod::SecretBasic, &["refresh_token"]));
        world.put("read", &Scope { description: "Read orders".into(), ..Scope::default() });
        world.put("eva", &Profile::default());
        world.put("eva", &EVA);
        let session = world.issue_session("eva", EVA, &["pwd"]).1;
        Flow { world, session }
    }

    /// Decides a question, and applies its changes.
    fn ask<Q: Question>(&mut self, question: &Q) -> Result<Q::Answer, DataKey> {
        match self.world.decide(question) {
            Outcome::Done { answer, changes } => {
                self.world.apply_entries(changes);
                Ok(answer)
            }
            Outcome::Missing(wanted, _) => Err(wanted.thing),
            Outcome::Work(work) => panic!("{work:?}"),
        }
    }

    fn authorize_device(&mut self, who: &str, form: &str) -> Result<DeviceAuthorization, &'static str> {
        let question = AuthorizeDevice { presentation: client_request(who, form), address: "198.51.100.24".into() };
        self.ask(&question).expect("every client is known").map_err(|error| error.error)
    }

    fn authorize_tv(&mut self) -> DeviceAuthorization {
        self.authorize_device("", "client_id=tv&scope=openid+read").expect("it may have the grant")
    }

    fn poll(&mut self, who: &str, code: &DeviceAuthorization, more: &str) -> Result<TokenReply, &'static str> {
        let form = format!("grant_type={DEVICE_GRANT}&device_code={}{more}", code.device_code);
        let question = IssueToken(client_request(who, &form));
        self.ask(&question).map_err(|_| "missing")?.map(GrantedTokens::sign).map_err(|error| error.error)
    }

    fn poll_tv(&mut self, code: &DeviceAuthorization) -> Result<TokenReply, &'static str> {
        self.poll("", code, "&client_id=tv")
    }

    fn find_device(&mut self, typed: &str) -> Result<PendingDeviceInfo, DeviceFault> {
        self.ask(&FindDeviceRequest { typed: typed.into() }).expect("it is here")
    }

    fn answer_device(&mut self, typed: &str, client: &str, allows: bool) -> Result<(), DeviceFault> {
        let (typed, client, session) = (typed.into(), client.into(), self.session.clone());
        self.ask(&DecideDeviceRequest { typed, client, session, allows }).expect("it is here")
    }
}

#[test]
fn device_gets_tokens_for_the_approving_user() {
    let mut flow = Flow::new();
    let code = flow.authorize_tv();
    assert_eq!((code.expires_in, code.interval, &*code.verification_uri), (600, 5, "https://id.example/ui/device"));
    assert!(
        !serde_json::to_string(&code).expect("JSON").contains("complete"),
        "codes are typed, never taken from a link"
    );
    assert_eq!(flow.poll_tv(&code).expect_err("nobody answered"), "authorization_pending");

    flow.world.now = now_plus_s(40);
    let typed = format!(" {} ", code.user_code.to_lowercase().replace('-', " \u{2013} "));
    let device = flow.find_device(&typed).expect("any case and any separator will do");
    assert_eq!((&*device.app, &device.user_code, &*device.address), ("Wallboard", &code.user_code, "198.51.100.24"));
    assert_eq!((device.asked, device.resources), (NOW, vec![SHOP.to_owned(), STOCK.to_owned()]));
    assert_eq!(device.scopes[1], ("read".to_owned(), "Read orders".to_owned()));

    assert_eq!(flow.answer_device(&typed, "tv", true), Ok(()));
    let tokens = flow.poll_tv(&code).expect("eva allowed it");
    assert_eq!((tokens.scope.as_deref(), &tokens.refresh_token), (Some("openid read"), &None), "it has no secret");
    let id = claims(tokens.id_token.as_deref().expect("openid was asked for"));
    assert_eq!((&id["sub"], &id["aud"]), (&EVA.to_string().into(), &"tv".into()));
    assert_eq!(flow.world.introspect_json(&tokens.access_token)["username"], "eva");
    flow.poll_tv(&code).expect("the first answer may have been lost");
    assert_eq!(flow.find_device(&code.user_code), Err(DeviceFault::Answered));
    assert_eq!(flow.answer_device(&code.user_code, "tv", false), Err(DeviceFault::Answered));
}

#[test]
fn confidential_device_refreshes_until_grant_ends() {
    let mut flow = Flow::new();
    let board = basic("board", SECRET);
    let code = flow.authorize_device(&board, "scope=read").expect("it may have the grant");
    assert_eq!(flow.answer_device(&code.user_code, "board", true), Ok(()));
    let refresh = flow.poll(&board, &code, "").expect("eva allowed it").refresh_token.expect("it has a secret");
    let form = format!("grant_type=refresh_token&refresh_token={refresh}");
    let fresh =
        flow.ask(&IssueToken(client_request(&board, &form))).expect("it is here").expect("she is signed in").sign();
    assert_eq!(fresh.scope.as_deref(), Some("read"));
    let revoke = Revoke::new(client_request(&board, &format!("token={refresh}")));
    flow.ask(&revoke).expect("it is here").expect("it is its own");
    assert_eq!(flow.poll(&board, &code, "").expect_err("its grant is over"), "invalid_grant");
}

#[test]
fn a_refusal_an_expiry_and_a_sign_out_end_a_request() {
    let mut flow = Flow::new();
    let code = flow.authorize_tv();
    assert_eq!(flow.answer_device(&code.user_code, "tv", false), Ok(()));
    assert_eq!(flow.poll_tv(&code).expect_err("she refused"), "access_denied");
    assert_eq!(flow.find_device(&code.user_code), Err(DeviceFault::Answered));

    let (waits, allowed) = (flow.authorize_tv(), flow.authorize_tv());
    assert_eq!(flow.answer_device(&allowed.user_code, "tv", true), Ok(()));
    flow.world.now = now_plus_s(599);
    assert!(flow.poll_tv(&allowed).is_ok() && flow.find_device(&waits.user_code).is_ok());
    flow.world.now = now_plus_s(600);
    assert_eq!(flow.find_device(&waits.user_code), Err(DeviceFault::Unknown));
    for code in [&waits, &allowed] {
        assert_eq!(flow.poll_tv(code).expect_err("its time is over"), "expired_token");
    }

    let ends = |change: &dyn Fn(&mut Flow)| {
        let mut flow = Flow::new();
        let code = flow.authorize_tv();
        assert_eq!(flow.answer_device(&code.user_code, "tv", true), Ok(()));
        change(&mut flow);
        assert_eq!(flow.poll_tv(&code).expect_err("she is gone"), "invalid_grant");
    };
    ends(&|flow| flow.world.put_value(status::USERS, "eva", status::denied_value()));
    ends(&|flow| {
        let entry = EntryId::session(flow.session.sid);
        flow.world.view.entries.insert(now_plus_s(600), entry, EntryValue::default());
    });
}

#[test]
fn device_authorization_requires_the_grant_type() {
    let mut flow = Flow::new();
    for (who, form, error) in [
        ("", "client_id=spa", "unauthorized_client"),
        (&*basic("app", SECRET), "", "unauthorized_client"),
        ("", "client_id=tv&resource=https%3A%2F%2Fbank.example", "invalid_target"),
        ("", "", "invalid_client"),
    ] {
        assert_eq!(flow.authorize_device(who, form).map(|_| ()).expect_err("it may not"), error, "{form}");
    }
    let wrong = AuthorizeDevice { presentation: client_request(&basic("board", "x"), ""), address: String::new() };
    assert!(matches!(flow.ask(&wrong), Err(DataKey::Client(_))), "peers are asked, then it is refused");
    assert!(flow.authorize_device("", "client_id=tv&scope=openid+write").is_ok(), "scopes of others are passed over");
}

#[test]
fn device_code_is_bound_to_its_client_and_unforgeable() {
    let mut flow = Flow::new();
    let code = flow.authorize_tv();
    let board = basic("board", SECRET);
    assert_eq!(flow.poll(&board, &code, "").expect_err("another client's"), "invalid_grant");
    for place in [0, 20, 40, 90, code.device_code.len() - 3] {
        let mut altered = code.device_code.clone().into_bytes();
        altered[place] = if altered[place] == b'A' { b'B' } else { b'A' };
        let device_code = String::from_utf8(altered).expect("ASCII");
        let altered = DeviceAuthorization { device_code, user_code: String::new(), ..flow.authorize_tv() };
        assert_eq!(flow.poll_tv(&altered).expect_err("altered"), "invalid_grant", "character {place}");
    }
    let form = format!("grant_type={DEVICE_GRANT}&client_id=tv");
    let answer = flow.ask(&IssueToken(client_request("", &form))).expect("it is here");
    assert_eq!(answer.expect_err("there is no code").error, "invalid_request");
    assert_eq!(
        flow.answer_device(&code.user_code, "board", true),
        Err(DeviceFault::Unknown),
        "the page showed another app"
    );
    assert_eq!(flow.poll_tv(&code).expect_err("nothing was answered"), "authorization_pending");
}

#[test]
fn tokens_are_for_the_services_that_the_page_showed() {
    let mut flow = Flow::new();
    let form = format!("client_id=tv&resource={STOCK}");
    let code = flow.authorize_device("", &form).expect("it is in its audience");
    assert_eq!(flow.find_device(&code.user_code).expect("it waits").resources, [STOCK]);
    assert_eq!(flow.answer_device(&code.user_code, "tv", true), Ok(()));
    assert_eq!(claims(&flow.poll_tv(&code).expect("allowed").access_token)["aud"], STOCK);
    let mut named = |resource| flow.poll("", &code, &format!("&client_id=tv&resource={resource}")).map(|_| ());
    assert_eq!((named(STOCK), named(SHOP)), (Ok(()), Err("invalid_target")));
}

#[test]
fn conflicting_answers_deny_the_device() {
    let (mut here, mut there) = (Flow::new(), Flow::new());
    let code = here.authorize_tv();
    let meet = |one: &mut Flow, other: &Flow| {
        for (expiry, entry, value) in other.world.view.entries.iter() {
            one.world.view.entries.insert(expiry, *entry, value.clone());
        }
    };
    assert_eq!(there.poll_tv(&code).expect_err("the entry is on its way"), "authorization_pending");
    meet(&mut there, &here);
    assert_eq!(
        (here.answer_device(&code.user_code, "tv", true), there.answer_device(&code.user_code, "tv", true)),
        (Ok(()), Ok(()))
    );
    assert!(here.poll_tv(&code).is_ok() && there.poll_tv(&code).is_ok());
    meet(&mut here, &there);
    meet(&mut there, &here);
    for flow in [&mut here, &mut there] {
        assert_eq!(flow.poll_tv(&code).expect_err("two people answered"), "access_denied");
    }
}

#[test]
fn device_request_join_is_independent_of_order() {
    use DeviceRequest::{Allowed, Denied, Pending};
    let said = [
        Pending(b"one"),
        Pending(b"two"),
        Allowed(b"one", b"eva"),
        Allowed(b"one", b"bob"),
        Allowed(b"two", b"eva"),
        Denied,
    ];
    let mut values: Vec<EntryValue> = said.iter().map(|request| request.write().expect("they are short")).collect();
    for (value, said) in values.iter().zip(said) {
        assert_eq!(DeviceRequest::read(value), said);
    }
    values.extend([&b"\x00"[..], b"\xff\xff", b"\x00\x09one"].map(EntryValue::new)); // As nobody here writes them.
    let name = UserCode::random([0; 8]).entry_id();
    let join = |one: &EntryValue, other: &EntryValue| symbolon_core::crdt::Entry::join(&name, one, other);
    for a in &values {
        assert_eq!(join(a, a), *a);
        for b in &values {
            assert_eq!(join(a, b), join(b, a));
            for c in &values {
                assert_eq!(join(&join(a, b), c), join(a, &join(b, c)));
            }
        }
    }
    assert_eq!(join(&values[0], &values[2]), values[2], "an answer counts more than none");
}

#[test]
fn user_code_parsing_accepts_typed_variants() {
    let code = UserCode::random(*b"a random");
    let shown = code.to_string();
    assert!(shown.len() == 9 && shown.as_bytes()[4] == b'-');
    for typed in [shown.clone(), shown.to_lowercase(), shown.replace('-', ""), format!("  {shown}.")] {
        assert_eq!(UserCode::parse(&typed), Some(code), "{typed}");
    }
    for wrong in ["", "BCDF", "BCDF-GHJ", "BCDF-GHJKL", "BCDF-GHJA", "BCDF-GHJ1", "BCDF-GHJ\u{212a}"] {
        assert_eq!(UserCode::parse(wrong), None, "{wrong}");
    }
}

#[test]
fn a_node_holds_a_bounded_number_of_codes() {
    let mut flow = Flow::new();
    let value = DeviceRequest::Pending(b"x").write().expect("it is short");
    for n in 0..MAX_USER_CODES as u64 {
        let id = std::array::from_fn(|at| if at < 8 { n.to_be_bytes()[at] } else { 0 });
        flow.world.view.entries.insert(now_plus_s(600), EntryId::new(EntryKind::USER_CODE, id), value.clone());
    }
    assert_eq!(
        flow.authorize_device("", "client_id=tv").map(|_| ()).expect_err("it is full"),
        "temporarily_unavailable"
    );
    flow.world.view.entries.purge(now_plus_s(600));
    assert!(flow.authorize_device("", "client_id=tv").is_ok(), "there is room again");
}

#[test]
fn a_device_may_repeat_a_dropped_scope_after_it_became_available() {
    let (mut flow, board) = (Flow::new(), basic("board", SECRET));
    let code = flow.authorize_device(&board, "scope=read+write").expect("it may have the grant");
    assert_eq!(flow.answer_device(&code.user_code, "board", true), Ok(()));
    let token = flow.poll(&board, &code, "").expect("eva allowed it").refresh_token.expect("it has the grant");
    let mut client = flow.world.view.get::<Client>("board").expect("it is registered").clone();
    client.scopes.insert("write".into());
    flow.world.register("board", client);
    let form = format!("grant_type=refresh_token&refresh_token={token}&scope=read+write");
    let Verdict::Done(reply) = flow.world.token(Some(&board), &form) else { panic!("the refresh is refused") };
    assert_eq!(reply.scope.as_deref(), Some("read"));
}
