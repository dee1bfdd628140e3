//! Tests of the plan language: how a plan is read, and how a mistake in it is reported. No plan is run.

use std::time::Duration;

use symbolon_sim::plan::action::Auth;
use symbolon_sim::plan::{NodeSelector, Plan, PlanItem, Presence, Span, StepAction, TokenActivity};

/// Reads a plan with these acts, which begin in line 3.
fn plan(steps: &str) -> Result<Plan, String> {
    Plan::parse("p.toml", &format!("story = \"s\"\nnodes = 3\n{steps}")).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_rejected(steps: &str, with: &str) {
    let error = plan(steps).expect_err("the plan must be refused");
    assert!(error.contains(with), "{error:?} does not say {with:?}");
}

#[test]
fn steps_and_expectations_keep_file_order() {
    let plan = plan(
        r#"[[step]]
scene = "One"
on = "n1"
do = { create-client = "shop", auth = "client_secret_post", scope = "a b" }
[[expect]]
within = "250ms"
on = ["n2", "n3"]
client = { id = "shop", is = "visible" }
[[step]]
at = "2m"
on = "n2"
do = { token = "t", client = "shop" }
[[expect]]
token = { id = "t", is = "inactive" }
converged = true
"#,
    )
    .unwrap();
    let [first, second, third, fourth] = plan.acts.as_slice() else { panic!("four acts: {:?}", plan.acts) };
    assert_eq!([first.line, second.line, third.line, fourth.line], [3, 7, 11, 15]);
    assert_eq!(first.scene.as_deref(), Some("One"));
    let PlanItem::Step(step) = &first.what else { panic!("a step first") };
    let StepAction::CreateClient(create) = &step.verb else { panic!("a client first") };
    assert_eq!((create.client.as_str(), create.auth, create.scope.as_str()), ("shop", Auth::ClientSecretPost, "a b"));
    let PlanItem::Expect(expect) = &second.what else { panic!("an expectation second") };
    assert_eq!(expect.within, Some(Span(Duration::from_millis(250))));
    assert_eq!(expect.on, NodeSelector::Many(vec!["n2".into(), "n3".into()]));
    assert_eq!(expect.client.as_ref().map(|client| client.is), Some(Presence::Visible));
    let PlanItem::Step(step) = &third.what else { panic!("a step third") };
    assert_eq!(step.at, Some(Span(Duration::from_secs(120))));
    let PlanItem::Expect(expect) = &fourth.what else { panic!("an expectation fourth") };
    assert_eq!(expect.on.resolve(&plan.nodes), Ok(vec![0, 1, 2]));
    assert_eq!(expect.token.as_ref().map(|token| token.is), Some(TokenActivity::Inactive));
    assert_eq!(expect.title(), "token t is inactive, nodes have converged");
}

/// The actions that the test's other steps do not use, each with all its fields.
const ACTIONS: &[&str] = &[
    "logout = \"s\"",
    "set-wrapping-key = \"k\"",
    "seed-all = true",
    "edit-client = \"c\", name = \"C\"",
    "delete-client = \"c\"",
    "create-clients = \"d\", count = 3, auth = \"client_secret_post\"",
    "define-scope = \"x\", description = \"X\"",
    "remove-scope = \"x\"",
    "authorize = \"k\", client = \"c\", session = \"s\", allows = true, offline = true",
    "redeem = \"k\"",
    "refresh = \"k\", stolen = true, lost = true",
    "revoke-consent = \"c\", session = \"s\"",
    "deny-app = \"c\", user = \"eva\"",
    "allow-app = \"c\", user = \"eva\"",
    "restrict-app = \"c\", for = [\"admins\"]",
    "device = \"d\", client = \"c\"",
    "answer-device = \"d\", session = \"s\", refuses = true",
    "poll-device = \"d\"",
    "introspect = \"t\", by = \"c\"",
    "revoke = \"t\"",
    "kill = true",
    "stop = true",
    "restart = true",
    "pause = true",
    "resume = true",
    "end-sessions = \"alice\"",
    "add-user = \"eva\", password = \"p\", admin = true",
    "invite = \"l\", user = \"eva\", session = \"s\"",
    "reset = \"m\", user = \"eva\", session = \"s\"",
    "open-link = \"l\"",
    "use-link = \"l\", password = \"q\", as = \"v\", factor = true",
    "add-factor = \"v\"",
    "set-password = \"eva\", password = \"q\"",
    "disable-user = \"eva\"",
    "enable-user = \"eva\"",
    "delete-user = \"eva\"",
    "put = \"scopes/x\", fields = { description = \"X\" }",
    "remove = \"scopes/x\"",
    "rotate-secret = \"c\"",
    "rotate-key = true",
    "withdraw-key = \"n2\"",
    "expel = \"n3\"",
    "end-everything = true",
    "partition = [[\"n1\"], [\"n2\", \"n3\"]]",
    "cut = \"n2\"",
    "clog = \"n2\"",
    "heal = true",
    "roll-secret = true",
    "lose-secret = \"wrong\"",
    "relay = \"n2\"",
    "intrude = \"n2\", swapped = true",
    "lose-disk = true",
    "lose-file = \"cluster\", restored = true",
    "backup = \"b\"",
    "restore-backup = \"b\"",
    "restore = \"b\", new-machine = true",
    "accept-database = true",
    "edit = { \"scopes/s\" = { description = \"d\" } }",
    "inspect = { \"scopes/s\" = \"null\" }, ignore = [\"conflicts\"]",
    "app-down = \"c\", for = \"1s\"",
    "invite-node = \"i\"",
    "revoke-node-invitation = \"i\"",
    "join = \"n4\", invitation = \"i\"",
    "slow-disk = \"400ms\"",
    "fail-disk = true",
    "tear-disk = true",
    "crash-at = \"after-commit\", for = \"1s\"",
    "fail-at = \"before-sync-peers\"",
    "damage-database = true",
    "step-clock = \"+1h\"",
    "freeze-clock = true",
    "boot-clock = \"1970\"",
    "skip-time = \"35d\", running = true",
    "silence = \"host\"",
    r#"drop-message = 1, to = "n2""#,
    r#"delay-message = 2, to = "n2", by = "1s""#,
    r#"corrupt-message = 1, to = "n2""#,
    "slow-link = 16",
    "block-inbound = true",
    "change-address = true",
    "share-address = \"n2\"",
    "reconfigure = \"access-ttl\", to = \"5s\"",
    "blackhole-links = true",
    "fill-disk = true",
    "stall-disk = true",
    "resume-node = true, from = \"n2\"",
    "accept-clock = true",
    "verify-clock = true",
    "replay = 3",
    "forge = \"noise\"",
    "forge-dots = \"n2\"",
    "equivocate = \"x\", to = [\"n1\", \"n2\"]",
    "lie-about-time = \"-1h\"",
    "wait = \"1s\"",
    "repeat = true, crash = \"1s\"",
    "traffic = \"35s\", short = \"5s\", clients = [\"c\"], loops = 2, failover = true",
];

#[test]
fn every_action_round_trips_through_toml() {
    let setup = "[[step]]\ndo = { create-client = \"c\" }\n[[step]]\ndo = { token = \"t\", client = \"c\" }\n\
                [[step]]\ndo = { login = \"alice\", password = \"p\", as = \"s\" }\n";
    let text: String = ACTIONS.iter().map(|action| format!("[[step]]\ndo = {{ {action} }}\n")).collect();
    let head = "story = \"s\"\nnodes = 4\nnewcomers = [\"n4\"]\nlink = \"required\"\nabsent = [\"n3\"]\nuninvited = [\"n3\"]\nheals = [\"n1\", \"n2\"]\n";
    let clone = "[[step]]\non = \"n3\"\ndo = { clone = \"n1\" }\n[[step]]\non = \"n3\"\ndo = { leave = true }\n";
    let script_step = "[[step]]\non = \"n1\"\ndo = { operation = \"sign-in\" }\n";
    let plan = Plan::parse("p.toml", &format!("{head}{setup}{text}{script_step}{clone}")).unwrap();
    assert_eq!(
        plan.acts.len() + 2,
        StepAction::KEYS.len(),
        "each verb once, except `perform`, which excludes `operation`, and `replace-cluster-key`, which excludes `expel`"
    );
    let written = plan.to_toml();
    for action in ACTIONS {
        assert!(written.contains(&format!("do = {{ {action} }}\n")), "{action:?} is not in {written}");
    }
    let mut again = Plan::parse("again.toml", &written).unwrap();
    for (act, before) in again.acts.iter_mut().zip(&plan.acts) {
        act.line = before.line;
        let PlanItem::Step(step) = &act.what else { panic!("steps only") };
        assert!(!step.verb.title().is_empty());
    }
    assert_eq!(again, plan);
}

#[test]
fn create_clients_appends_numbers_to_the_prefix() {
    let text = "[[step]]\ndo = { create-clients = \"c\", count = 2, scope = \"a\" }\n";
    let known = plan(&format!("{text}[[step]]\ndo = {{ delete-client = \"c-2\" }}\n")).unwrap();
    let Some(StepAction::CreateClients(create)) = known.steps().next().map(|step| &step.verb) else {
        panic!("clients")
    };
    let each: Vec<_> = create.individual_steps().map(|one| (one.client, one.scope)).collect();
    assert_eq!(each, [("c-1".to_owned(), "a".to_owned()), ("c-2".to_owned(), "a".to_owned())]);
    assert_rejected(&format!("{text}[[step]]\ndo = {{ delete-client = \"c-3\" }}\n"), "creates the client `c-3`");
}

#[test]
fn a_step_can_demand_that_its_request_is_refused() {
    let asks = "[[step]]\nrefused = true\ndo = { define-scope = \"x\" }\n";
    let plan = plan(asks).unwrap();
    assert!(plan.steps().all(|step| step.refused));
    assert!(plan.to_toml().contains("refused = true\n"), "{}", plan.to_toml());
    assert_rejected(
        "[[step]]\nrefused = true\ndo = { kill = true }\n",
        "p.toml:3: `refused` is only valid for requests to a node",
    );
    assert_rejected(&asks.replace("do =", "at = \"1s\"\ndo ="), "not together with `at`");
}

#[test]
fn impossible_plans_are_refused() {
    let newer = Plan::parse("p.toml", "story = \"s\"\nversion = 2\nnodes = 3\nmood = 1\n").unwrap_err().to_string();
    assert!(
        newer.contains("p.toml:2: unsupported scenario format version 2; this simulator reads version 1"),
        "{newer}"
    );
    let step = |at: &str| format!("[[step]]\nat = \"{at}\"\ndo = {{ kill = true }}\n");
    assert_rejected(
        &(step("2s") + &step("1s")),
        "p.toml:6: steps must be in time order: this step is at 1s, but an earlier step is at 2s",
    );
    assert_rejected("[[step]]\ndo = { cut = \"n9\" }\n", "p.toml:3: unknown node `n9`");
    assert_rejected("[[step]]\ndo = { partition = [] }\n", "p.toml:3: `partition` requires non-empty groups");
    assert_rejected("[[step]]\ndo = { restore-backup = \"b\" }\n", "no earlier step creates the backup `b`");
    assert_rejected("[[step]]\ndo = { step-clock = \"1h\" }\n", "`1h` is not a valid clock offset");
    assert_rejected("[faults]\ntwice = 1001\n", "`twice` is a rate in thousandths");
    assert_rejected("[faults]\nlatency = { min = \"2s\", max = \"1s\" }\n", "min 2s is greater than max 1s");
    assert_rejected(
        "[[step]]\ndo = { equivocate = \"x\", to = [\"n1\"] }\n",
        "p.toml:3: `to` must name between 2 and 16 peers",
    );
    assert_rejected(
        "[[step]]\non = \"n3\"\ndo = { clone = \"n1\" }\n",
        "p.toml:3: a clone must run on a single node",
    );
    assert_rejected("heals = [\"n7\"]\n", "unknown node `n7`");
}

#[test]
fn an_unknown_key_is_named_with_its_line() {
    assert_rejected("wether = 1\n", "p.toml:3: unknown field `wether`");
    assert_rejected("[[step]]\nnode = \"n1\"\ndo = { kill = true }\n", "p.toml:4: unknown field `node`");
    assert_rejected("[[step]]\ndo = { create-client = \"c\",\n kind = 1 }\n", "unknown field `kind`");
    assert_rejected("[[expect]]\nready = true\nwhere = 1\n", "p.toml:5: unknown field `where`");
    assert_rejected("[gossip]\nfanuot = 2\n", "p.toml:4: unknown field `fanuot`");
    // The message lists the keys that are allowed where the mistake is: `step` and `expect` at the top of a plan, but
    // not in its tables.
    assert_rejected("[[steps]]\ndo = { kill = true }\n", "p.toml:3: unknown field `steps`");
    assert_rejected("[[steps]]\ndo = { kill = true }\n", "`failure`, `step`, `expect`");
    let inner = Plan::parse("p.toml", "story = \"s\"\nnodes = 3\n[gossip]\nfanuot = 2\n").unwrap_err().to_string();
    assert!(inner.contains("`fanout`") && !inner.contains("`expect`"), "{inner}");
}

#[test]
fn step_requires_exactly_one_known_action() {
    assert_rejected("[[step]]\non = \"n1\"\n", "p.toml:3: a step requires `do`");
    assert_rejected("[[step]]\ndo = \"kill\"\n", "p.toml:4: `do` must be a table");
    assert_rejected("[[step]]\ndo = { explode = true }\n", "p.toml:4: unknown action `explode`");
    assert_rejected("[[step]]\ndo = { kill = true, wait = \"1s\" }\n", "exactly one action");
    assert_rejected("[[step]]\ndo = { kill = false }\n", "p.toml:4: this action only accepts `true`");
    assert_rejected("[step]\ndo = { kill = true }\n", "write [[step]]");
}

#[test]
fn a_misspelled_name_gets_a_suggestion() {
    assert_rejected(
        "[[step]]\ndo = { partiton = [], for = \"1s\" }\n",
        "p.toml:4: unknown action `partiton`; did you mean `partition`?",
    );
    assert_rejected("[[step]]\ndo = { crash = true }\n", "did you mean `kill`?");
    assert_rejected("[[step]]\ndo = { Create_Client = \"c\" }\n", "did you mean `create-client`?");
    assert_rejected("[[step]]\ndo = {}\n", "`do` is empty");
    assert_rejected("[faults]\nlost_requests = 1\n", "did you mean `lost-requests`?");
    assert_rejected("[[expect]]\nscope = { id = \"s\", is = \"visable\" }\n", "did you mean `visible`?");
    assert!(!plan("[[step]]\ndo = { zzz = true }\n").unwrap_err().contains("did you mean"));
}

#[test]
fn a_value_of_the_wrong_type_is_reported_with_its_key_and_the_expected_form() {
    assert_rejected(
        "[[step]]\nat = 5\ndo = { kill = true }\n",
        "p.toml:4: `at` must be a duration in quotes, such as \"2s\"",
    );
    assert_rejected("[[step]]\ndo = { cut = [\"n2\", \"n3\"] }\n", "p.toml:4: `cut` must be the name of one node");
    assert_rejected("[[step]]\ndo = { partition = [\"n1\", \"n2\"] }\n", "`partition` must be a list of groups");
    assert_rejected("[faults]\nlost-requests = 0.1\n", "p.toml:4: `lost-requests` must be an integer from 0 to 1000");
    assert_rejected("[faults]\nlatency = \"5ms\"\n", "`latency` must be a range of durations");
    assert_rejected("[[expect]]\nready = \"true\"\n", "`ready` must be true or false");
    assert_rejected("seed = -1\n", "p.toml:3: `seed` must be a non-negative integer");
}

#[test]
fn a_mistake_outside_the_acts_is_reported_at_its_line() {
    assert_rejected("heals = [\"n7\"]\n", "p.toml:3: unknown node `n7`");
    assert_rejected("[clocks.n1]\nppm = 1\n[clocks.n7]\nppm = 1\n", "p.toml:5: unknown node `n7`");
    assert_rejected("[faults]\nsilent = 1\ntwice = 1001\n", "p.toml:5: `twice`");
    assert_rejected("[faults]\nsilent = 1\ntwice = 1001\n", "p.toml:5: `twice`");
}

#[test]
fn characters_from_word_processors_are_named() {
    assert_rejected("until = \u{201c}1s\u{201d}\n", "U+201C, a typographic quote");
    assert_rejected("until\u{a0}= \"1s\"\n", "U+00A0, a non-ASCII space");
    for (steps, line, character) in [
        ("\u{feff}[[step]]\n", 3, "U+FEFF"),
        ("until = \"1s\u{a0}\"\n", 3, "U+00A0"),
        ("\"until\u{200b}\" = \"1s\"\n", 3, "U+200B"),
        ("[[step]]\non = [\"n1\u{2060}\"]\ndo = { kill = true }\n", 4, "U+2060"),
        ("[[step]]\ndo = { create-client = \"shop\u{200b}\" }\n", 4, "U+200B"),
    ] {
        assert_rejected(steps, &format!("p.toml:{line}: "));
        assert_rejected(steps, character);
    }
    assert!(plan("[[step]]\nscene = \"\u{201c}Act\u{a0}1\u{201d}\"\ndo = { kill = true }\n").is_ok());
}

#[test]
fn a_node_cannot_cut_the_link_to_itself() {
    assert_rejected(
        "[[step]]\non = \"n2\"\ndo = { cut = \"n2\" }\n",
        "p.toml:3: `cut` names the link from n2 to itself",
    );
    assert_rejected("[[step]]\non = [\"n2\"]\ndo = { clog = \"n2\" }\n", "`clog` names the link from n2 to itself");
    assert!(plan("[[step]]\ndo = { cut = \"n2\" }\n").is_ok(), "the links from all other nodes are cut");
}

#[test]
fn times_and_numbers_are_bounded() {
    assert_rejected("[[step]]\nat = \"soon\"\ndo = { kill = true }\n", "p.toml:4: `soon` is not a time span");
    assert_rejected("[[step]]\ndo = { wait = \"401d\" }\n", "is not a time span");
    assert_rejected("[[step]]\ndo = { wait = \"99999999999999999999s\" }\n", "is not a time span");
    let many = Plan::parse("p.toml", "story = \"s\"\nnodes = 101\n").unwrap_err();
    assert_eq!((many.line, many.problem.contains("1 to 100")), (2, true));
    assert!(Plan::parse("p.toml", "story = \"s\"\nnodes = 0\n").is_err());
    assert!(Plan::parse("p.toml", "story = \"s\"\nnodes = [\"a\", \"a\"]\n").is_err());
    assert!(Plan::parse("p.toml", "story = \"s\"\nnodes = [\"all\"]\n").is_err());
    assert!(Plan::parse("p.toml", "story = \n").is_err());
}

#[test]
fn references_to_unknown_objects_are_rejected() {
    assert_rejected("[[step]]\non = \"n4\"\ndo = { kill = true }\n", "p.toml:3: unknown node `n4`");
    assert_rejected("[[step]]\non = []\ndo = { kill = true }\n", "must name at least one node");
    assert_rejected("[[step]]\ndo = { delete-client = \"shop\" }\n", "no earlier step creates the client `shop`");
    assert_rejected("[[expect]]\ntoken = { id = \"t\", is = \"active\" }\n", "no earlier step creates the token `t`");
    assert_rejected("[[step]]\ndo = { logout = \"s\" }\n", "no earlier step creates the session `s`");
    assert_rejected("[[expect]]\nwithin = \"1s\"\n", "the expectation is empty");
    assert_rejected("[[expect]]\non = \"n1\"\nconverged = false\n", "list at least two");
    assert_rejected(
        "[[step]]\ndo = { create-clients = \"c\", count = 0 }\n",
        "p.toml:3: `count` must be between 1 and 1000, not 0",
    );
    assert_rejected(
        "[[step]]\ndo = { create-clients = \"c\", count = 1001 }\n",
        "`count` must be between 1 and 1000, not 1001",
    );
    let overlap =
        "[[step]]\ndo = { create-client = \"c-2\" }\n[[step]]\ndo = { create-clients = \"c\", count = 2 }\n";
    assert_rejected(overlap, "p.toml:5: an earlier step already creates the client `c-2`");
    let twice = "[[step]]\ndo = { create-client = \"c\" }\n".repeat(2);
    assert_rejected(&twice, "p.toml:5: an earlier step already creates the client `c`");
}

#[test]
fn running_traffic_requires_a_later_step_that_reports_it() {
    let client = "[[step]]\ndo = { create-client = \"c\" }\n";
    let running = "[[step]]\ndo = { traffic = \"1s\", clients = [\"c\"], keep-running = true }\n";
    let last = "[[step]]\ndo = { traffic = \"1s\", clients = [\"c\"] }\n";
    assert!(plan(&format!("{client}{running}{running}{last}")).is_ok());
    assert_rejected(&format!("{client}{last}{running}"), "p.toml:7: `keep-running` requires");
    assert_rejected(&format!("{client}{running}{last}at = \"1s\"\n"), "p.toml:5: `keep-running` requires");
}

#[test]
fn every_scenario_can_be_read() {
    let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let mut read = 0;
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            continue;
        }
        let plan = Plan::parse(&path.display().to_string(), &std::fs::read_to_string(&path).unwrap()).unwrap();
        assert!(!plan.acts.is_empty() && !plan.story.is_empty());
        read += 1;
    }
    assert!(read > 0);
}

#[test]
fn durations_round_trip() {
    for text in ["1ms", "250ms", "35s", "2m", "23h", "30d"] {
        assert_eq!(Span::parse(text).unwrap().to_string(), text);
    }
    assert_eq!(Span::parse("1000ms").unwrap().to_string(), "1s");
    assert_eq!([Span::parse(""), Span::parse("s"), Span::parse("1"), Span::parse("-1s")], [None; 4]);
}

#[test]
fn every_action_is_documented() {
    let text = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/internals/scenario-format.md"))
        .unwrap();
    for key in StepAction::KEYS {
        assert!(text.contains(&format!("`{key}` = ")), "docs/internals/scenario-format.md says nothing of `{key}`");
    }
}
