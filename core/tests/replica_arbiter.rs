//! Tests that an authorization code without PKCE is redeemed at most once, whether a quorum or the issuing node (the
//! code's arbiter) enforces that.

use symbolon_core::admin::{CreateClient, NewClientCredentials};
use symbolon_core::config::{CLAIM_TIMEOUT, Config, MAX_FORWARDED_CLAIMS};
use symbolon_core::fault::Reject;
use symbolon_core::oauth::{Authorization, Authorize, ClientRequest, Form, IssueToken, UserInfo};
use symbolon_core::replica::CallId;
use symbolon_core::request::{Unavailable, downcast_answer, try_from_view};
use symbolon_core::state::Client;

use crate::common::cluster::{Cluster, shop_client};
use crate::common::requests::{new_user, plain};

const TIMEOUT_MS: u64 = CLAIM_TIMEOUT.as_millis() as u64;
const INVALID: Result<(), &str> = Err("invalid_grant");
const UNAVAILABLE: Result<(), &str> = Err("temporarily_unavailable");

/// A cluster with a confidential client that sends no PKCE challenge, and a user who is signed in.
struct Fixture {
    cluster: Cluster,
    id: String,
    secret: String,
    cookie: String,
}

impl Fixture {
    fn with_nodes(nodes: usize) -> Fixture {
        let mut cluster = Cluster::with_nodes(nodes);
        let app = Client {
            grants: ["authorization_code".to_owned()].into(),
            redirect_uris: vec!["https://forge.example/back".into()],
            pkce_optional: Some(true),
            ..shop_client()
        };
        let NewClientCredentials { id, secret, .. } = cluster.ask(0, CreateClient(app)).expect("a valid client");
        cluster.expect_ok(0, new_user("eva", &[], plain("quiet maple harbor")));
        let cookie = cluster.sign_in(0, "eva", "quiet maple harbor").cookie.to_string();
        cluster.run_ms(5_000);
        Fixture { cluster, id, secret: secret.expect("a confidential client").to_string(), cookie }
    }

    fn code(&mut self, node: usize) -> String {
        let query = format!("client_id={}&response_type=code&scope=openid", self.id);
        let answer = self.cluster.ask(node, Authorize::new(&query, Some(self.cookie.clone().into())));
        let Authorization::Back(address) = answer else { panic!("{answer:?}") };
        address.split(['?', '&']).find_map(|pair| pair.strip_prefix("code=")).expect("a code").to_owned()
    }

    fn begin_redemption(&mut self, node: usize, code: &str) -> CallId {
        let (id, secret) = (&self.id, &self.secret);
        let form = format!("grant_type=authorization_code&client_id={id}&client_secret={secret}&code={code}");
        let form = Form::parse(form.as_bytes()).expect("a form");
        self.cluster.begin_request(node, IssueToken(ClientRequest::new(None, form)), None)
    }

    /// Waits for the access token or the OAuth error code, which must arrive within the timeout of a claim.
    fn await_token(&mut self, call: CallId) -> Result<String, &'static str> {
        let deadline_ms = self.cluster.elapsed_ms + TIMEOUT_MS;
        while !self.cluster.answers.contains_key(&call) && self.cluster.elapsed_ms < deadline_ms {
            self.cluster.run_ms(10);
        }
        let (answer, _) = self.cluster.answers.remove(&call).expect("an answer in time");
        let answer = downcast_answer::<IssueToken>(answer.expect("a decision"));
        answer.map(|issued| issued.sign().access_token).map_err(|error| error.error)
    }

    fn token(&mut self, node: usize, code: &str) -> Result<String, &'static str> {
        let call = self.begin_redemption(node, code);
        self.await_token(call)
    }

    fn redeem(&mut self, node: usize, code: &str) -> Result<(), &'static str> {
        self.token(node, code).map(drop)
    }

    fn sign_in(&mut self, node: usize) -> Result<(), &'static str> {
        let code = self.code(node);
        self.redeem(node, &code)
    }

    fn accepts_token(&self, node: usize, token: &str) -> bool {
        let (now, node) = (self.cluster.now(node), &self.cluster.nodes[node]);
        try_from_view(&UserInfo::new(token.to_owned()), &node.view, now, &node.crypto)
            .is_some_and(|info| info.is_ok())
    }

    /// Restarts a node with a changed configuration, and lets it rejoin.
    fn restart(&mut self, node: usize, change: impl FnOnce(&mut Config)) {
        self.cluster.restart_with(node, change);
        self.cluster.run_ms(5_000);
    }
}

#[test]
fn either_of_two_nodes_signs_in_before_and_after_it_notices_the_loss_of_its_peer() {
    for (survivor, lost) in [(0, 1), (1, 0)] {
        let mut forge = Fixture::with_nodes(2);
        let earlier = forge.code(survivor);
        forge.cluster.drop_traffic(lost);
        let began_ms = forge.cluster.elapsed_ms;
        assert_eq!((forge.redeem(survivor, &earlier), forge.sign_in(survivor)), (Ok(()), Ok(())));
        assert_eq!(forge.cluster.elapsed_ms, began_ms, "nothing waits for the peer");
        forge.cluster.run_ms(120_000);
        assert_eq!(forge.sign_in(survivor), Ok(()));
    }
}

#[test]
fn restarted_survivor_rejects_its_earlier_codes_and_issues_new_ones() {
    let mut forge = Fixture::with_nodes(2);
    forge.cluster.kill(1);
    let [used, unused] = [forge.code(0), forge.code(0)];
    let token = forge.token(0, &used).expect("the first redemption");
    // A node that restarts alone signs again after two heartbeats, which must pass before the codes expire.
    forge.restart(0, |config| config.gossip.heartbeat = config.gossip.interval);
    forge.cluster.run_ms(2_000);
    assert_eq!(forge.redeem(0, &unused), INVALID);
    assert_eq!(forge.sign_in(0), Ok(()));
    assert!(forge.accepts_token(0, &token));
    assert_eq!(forge.redeem(0, &used), INVALID);
    assert!(!forge.accepts_token(0, &token), "reuse is still detected after a restart");
}

#[test]
fn concurrent_redemptions_yield_at_most_one_token_and_revoke_the_grant() {
    for nodes in [[0, 1], [1, 0], [0, 0], [1, 1]] {
        let mut forge = Fixture::with_nodes(2);
        let code = forge.code(0);
        let calls = nodes.map(|node| forge.begin_redemption(node, &code));
        let [first, second] = calls.map(|call| forge.await_token(call));
        assert_eq!(second.map(drop), INVALID, "{nodes:?}");
        let token = first.expect("the first redemption");
        forge.cluster.run_ms(1_000);
        assert!(!forge.accepts_token(0, &token) && !forge.accepts_token(1, &token), "{nodes:?}");
    }
}

#[test]
fn wrong_client_secret_does_not_spend_the_code() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    let secret = std::mem::replace(&mut forge.secret, "wrong".into());
    assert_eq!(forge.redeem(1, &code), Err("invalid_client"));
    forge.secret = secret;
    assert_eq!(forge.redeem(1, &code), Ok(()));
}

#[test]
fn unreachable_issuer_causes_503_and_leaves_the_code_unspent() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    forge.cluster.set_partitioned(0, 1, true);
    assert_eq!(forge.redeem(1, &code), UNAVAILABLE);
    forge.cluster.drop_traffic(0);
    assert_eq!(forge.redeem(1, &code), UNAVAILABLE);
    assert_eq!(forge.redeem(0, &code), Ok(()));
}

#[test]
fn claim_is_repeated_when_its_answer_is_lost() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    forge.cluster.silent.insert((0, 1));
    let call = forge.begin_redemption(1, &code);
    forge.cluster.silent.clear();
    assert!(!forge.cluster.answers.contains_key(&call));
    assert!(forge.await_token(call).is_ok());
}

#[test]
fn restored_disk_does_not_make_a_code_available_again() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    let backup = forge.cluster.nodes[0].disk.clone();
    forge.cluster.set_partitioned(0, 1, true);
    assert_eq!(forge.redeem(0, &code), Ok(()));
    forge.cluster.nodes[0].disk = backup;
    forge.cluster.set_partitioned(0, 1, false);
    forge.restart(0, |_| ());
    assert_eq!([forge.redeem(0, &code), forge.redeem(1, &code)], [INVALID; 2]);
}

#[test]
fn code_keeps_its_arbiter_when_the_cluster_grows() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    forge.cluster.add("n3");
    forge.cluster.pin_all();
    forge.cluster.run_ms(10_000);
    forge.cluster.drop_traffic(0);
    assert_eq!(forge.redeem(0, &code), Ok(()));
    assert_eq!(forge.redeem(2, &code), UNAVAILABLE, "the new majority does not arbitrate it");
}

#[test]
fn three_connected_nodes_use_the_majority_so_a_code_outlives_its_issuer() {
    let mut forge = Fixture::with_nodes(3);
    let code = forge.code(0);
    forge.cluster.kill(0);
    assert_eq!(forge.redeem(1, &code), Ok(()));
    let code = forge.code(1);
    forge.restart(1, |_| ());
    assert_eq!(forge.redeem(1, &code), Ok(()), "two of three are still a majority");
}

#[test]
fn issuing_node_arbitrates_while_a_peer_has_another_version() {
    let mut forge = Fixture::with_nodes(3);
    forge.cluster.kill(2);
    forge.cluster.rejecting.insert(2, Reject::Version);
    forge.cluster.run_ms(60_000);

    let code = forge.code(0);
    forge.cluster.kill(1);
    assert_eq!(forge.redeem(0, &code), Ok(()), "the code requires no quorum");
}

#[test]
fn code_stays_unused_if_the_quorum_has_another_version() {
    let mut forge = Fixture::with_nodes(3);
    let code = forge.code(1);
    for index in 1..3 {
        forge.cluster.kill(index);
        forge.cluster.rejecting.insert(index, Reject::Version);
    }
    forge.cluster.define_scope(0, "starts-a-round");
    forge.cluster.run_ms(5_000);
    assert_eq!(forge.redeem(0, &code), UNAVAILABLE);

    forge.cluster.rejecting.clear();
    forge.cluster.boot(1).expect("its disk is intact");
    forge.cluster.run_ms(5_000);
    assert_eq!(forge.redeem(0, &code), Ok(()));
}

#[test]
fn isolated_node_of_three_fails_one_sign_in_and_then_arbitrates_alone() {
    let mut forge = Fixture::with_nodes(3);
    forge.cluster.drop_traffic(0);
    assert_eq!(forge.sign_in(0), UNAVAILABLE);
    let code = forge.code(0);
    assert_eq!(forge.redeem(0, &code), Ok(()));
    assert_eq!(forge.redeem(1, &code), UNAVAILABLE, "the majority on the other side does not arbitrate it");
}

#[test]
fn strict_codes_need_both_of_two_nodes() {
    let mut forge = Fixture::with_nodes(2);
    let earlier = forge.code(1);
    forge.restart(0, |config| config.tokens.strict_codes = true);
    assert_eq!(forge.sign_in(0), Ok(()));
    forge.cluster.set_partitioned(0, 1, true);
    assert_eq!(forge.sign_in(0), UNAVAILABLE);
    assert_eq!(forge.redeem(1, &earlier), Ok(()), "a code keeps the arbiter that was sealed into it");
}

#[test]
fn forwarded_claims_beyond_the_limit_are_answered_busy() {
    let mut forge = Fixture::with_nodes(2);
    let code = forge.code(0);
    forge.cluster.drop_traffic(0);
    let waiting: Vec<CallId> = (0..MAX_FORWARDED_CLAIMS).map(|_| forge.begin_redemption(1, &code)).collect();
    let excess = forge.begin_redemption(1, &code);
    assert!(matches!(forge.cluster.answers.remove(&excess), Some((Err(Unavailable::Busy), _))));
    assert!(waiting.iter().all(|call| !forge.cluster.answers.contains_key(call)));
    assert_eq!(forge.sign_in(1), Ok(()), "the node's own codes do not wait");
}
