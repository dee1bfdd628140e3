//! Authorization codes whose use a majority must acknowledge: they yield tokens once, or not at all.

use symbolon_core::admin::{CreateClient, NewClientCredentials};
use symbolon_core::oauth::{Authorization, Authorize, ClientRequest, Form, IssueToken, pkce_challenge};
use symbolon_core::replica::{CallId, Table};
use symbolon_core::request::{AnyResponse, Question, downcast_answer};
use symbolon_core::state::{Client, ClientAuthMethod};

use crate::common::cluster::*;
use crate::common::requests::{new_user, plain};
use crate::oauth_fixture::flow::VERIFIER;

const REDIRECT_URI: &str = "https://app.example/back";

struct App {
    id: String,
    cookie: String,
}

/// Three nodes with an app and a signed-in user.
fn three_nodes(is_strict: bool) -> (Cluster, App) {
    let mut cluster = Cluster::with_nodes(3);
    cluster.edit_configs(|config| config.tokens.strict_codes = is_strict);
    let app = Client {
        name: "App".into(),
        auth_method: ClientAuthMethod::None,
        grants: ["authorization_code".to_owned()].into(),
        redirect_uris: vec![REDIRECT_URI.into()],
        ..Client::default()
    };
    let NewClientCredentials { id, .. } = cluster.ask(0, CreateClient(app)).expect("a good client");
    cluster.ask(0, new_user("eva", &[], plain("quiet maple harbor"))).expect("a new user");
    cluster.run_ms(5_000);
    let cookie = cluster.sign_in(0, "eva", "quiet maple harbor").cookie.to_string();
    (cluster, App { id, cookie })
}

fn code(cluster: &mut Cluster, app: &App) -> String {
    let query = format!(
        "client_id={}&response_type=code&scope=openid&code_challenge={}&code_challenge_method=S256",
        app.id,
        pkce_challenge(VERIFIER)
    );
    let Authorization::Back(address) = cluster.ask(0, Authorize::new(&query, Some(app.cookie.clone().into()))) else {
        panic!("she is signed in")
    };
    let code = address.split_once("code=").expect("a code").1;
    code.split('&').next().expect("its value").to_owned()
}

fn redeem(cluster: &mut Cluster, index: usize, app: &App, code: &str) -> CallId {
    let form = format!("grant_type=authorization_code&client_id={}&code={code}&code_verifier={VERIFIER}", app.id);
    let form = Form::parse(form.as_bytes()).expect("a form");
    cluster.begin_request(index, IssueToken(ClientRequest::new(None, form)), None)
}

fn response_status(cluster: &mut Cluster, call: CallId) -> u16 {
    let (answer, _) = cluster.answers.remove(&call).expect("it was answered");
    let answer: AnyResponse = answer.expect("it was decided");
    downcast_answer::<IssueToken>(answer).map_or_else(|error| error.status, |_| 200)
}

#[test]
fn at_most_one_concurrent_redemption_succeeds() {
    let (mut cluster, app) = three_nodes(true);
    for _ in 0..10 {
        let code = code(&mut cluster, &app);
        let calls = [1, 2].map(|index| redeem(&mut cluster, index, &app, &code));
        cluster.run_ms(5_000);
        let served = calls.into_iter().filter(|call| response_status(&mut cluster, *call) == 200).count();
        assert!(served <= 1, "both were served");
    }
    let alone = code(&mut cluster, &app);
    let call = redeem(&mut cluster, 1, &app, &alone);
    cluster.run_ms(5_000);
    assert_eq!(response_status(&mut cluster, call), 200, "nobody disputes it");
}

#[test]
fn minority_partition_cannot_redeem_a_code() {
    for is_strict in [true, false] {
        let (mut cluster, app) = three_nodes(is_strict);
        let codes = [code(&mut cluster, &app), code(&mut cluster, &app)];
        cluster.run_ms(5_000);
        cluster.set_partitioned(0, 1, true);
        cluster.set_partitioned(0, 2, true);
        let [alone, most] =
            [(0, &codes[0]), (1, &codes[1])].map(|(index, code)| redeem(&mut cluster, index, &app, code));
        cluster.run_ms(5_000);
        assert_eq!(response_status(&mut cluster, alone), if is_strict { 503 } else { 200 });
        assert_eq!(response_status(&mut cluster, most), 200);
    }
}

#[test]
fn code_redemption_is_audited() {
    for is_strict in [true, false] {
        let (mut cluster, app) = three_nodes(is_strict);
        let code = code(&mut cluster, &app);
        let call = redeem(&mut cluster, 1, &app, &code);
        cluster.run_ms(5_000);
        assert_eq!(response_status(&mut cluster, call), 200);
        let audit_rows = cluster.nodes[1].disk.iter().filter(|((table, _), _)| *table == Table::Audit);
        let lines =
            audit_rows.filter(|(_, line)| String::from_utf8_lossy(line).contains(&format!("{:?}", IssueToken::NAME)));
        assert_eq!(lines.count(), 1, "strict: {is_strict}");
    }
}
