//! An expulsion keeps the local member without `--keep` only if its database is known to be confirmed.

use super::*;
use crate::common::process::{bounded_command, output_with_input, stderr_text};

#[test]
fn local_member_is_not_kept_if_its_database_is_unconfirmed_or_unknown() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    let members = cluster.run_json("n2", &["node", "list"]);
    let file = path_in(cluster.dir.path(), "n2.tar");
    let config = cluster.config("n2");
    symbolon_ok(&["--config", &config, "backup", &file, "--without-identity"]);
    cluster.running.clear();

    let assert_requires_keep = |environment: &[(&str, &str)]| {
        let mut command = bounded_command(&["--config", &config, "node", "expel", "n1"]);
        let refused = output_with_input(command.envs(environment.iter().copied()), b"");
        assert!(refused.status.code() == Some(2) && stderr_text(&refused).contains("--keep NODE"), "{refused:?}");
    };

    // This mock lists the members, but fails the request for the database's state.
    let list = json!({ "cluster_key": null, "members": members, "left": [], "expelled": [] }).to_string();
    let list_members = axum::routing::get(move || std::future::ready(list.clone()));
    let router = axum::Router::new().route("/api/admin/members", list_members);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    runtime.spawn(async move { axum::serve(listener, router).await });
    assert_requires_keep(&[("SYMBOLON_HTTP__LISTEN", address.as_str()), ("SYMBOLON_HTTP__PLAIN", "true")]);

    symbolon_ok(&["restore", &file, "--force"]);
    cluster.start("n2", None);
    cluster.wait_until("n2 responds", |cluster| cluster.members("n2") == ["n1", "n2"]);
    assert_requires_keep(&[]);
}
