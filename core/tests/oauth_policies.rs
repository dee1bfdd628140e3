//! A two-factor policy applies to the codes and tokens that apps already have.

use symbolon_core::config::{Policies, TwoFactorScope};
use symbolon_core::oauth::Authorization;
use symbolon_core::state::ClusterPolicies;

use crate::oauth_fixture::flow::Flow;
use crate::oauth_fixture::{SECRET, basic};

#[test]
fn grants_of_a_sign_in_with_one_factor_are_refused_under_a_policy() {
    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("there is no policy yet");
    let (refresh, late) = (tokens.refresh_token.clone().expect("a refresh token"), flow.code());
    let policies = Policies { two_factor: TwoFactorScope::Everyone, ..Policies::default() };
    flow.world.put(ClusterPolicies::ID, &ClusterPolicies { policies, since: Default::default(), author: None });
    assert!(flow.redeem(&late, "").is_err());
    assert!(flow.refresh(&basic("web", SECRET), &refresh, "").is_err());
    assert!(flow.userinfo(&tokens).is_err());
    assert_eq!(flow.world.introspect_json(&tokens.access_token)["active"], false);
    assert!(matches!(flow.authorize(&flow.query(""), true), Authorization::SignIn { .. }));
}
