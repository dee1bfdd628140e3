//! The commands for forward auth hosts, and their warnings, on a cluster of three real nodes.

use serde_json::json;

use crate::common::trio::TestCluster;

/// Runs a command that must succeed on the first node, and returns its standard error.
fn warnings(cluster: &TestCluster, command: &str) -> String {
    let output = cluster.run(0, &Vec::from_iter(command.split(' ')), "");
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn commands_warn_of_shared_hosts_release_retired_ones_and_name_nodes_that_lack_a_new_one() {
    // `app add` prints a proxy configuration, which requires an issuer with a valid port.
    let mut cluster = TestCluster::start_with_config(|text| text.replace("127.0.0.1:0", "127.0.0.1:8443"));
    warnings(&cluster, "app add home https://*.home.example protect=true");
    let added = warnings(&cluster, "app add nas https://nas.home.example protect=true --wait all --timeout 60");
    assert!(!added.contains("WARNING") && !added.contains("several apps"), "{added}");

    for command in ["app add files https://nas.home.example:8443 protect=true", "status"] {
        assert!(warnings(&cluster, command).contains("nas.home.example (files, nas)"), "{command}");
    }
    warnings(&cluster, "app delete files");
    assert!(!warnings(&cluster, "status").contains("nas.home.example"));

    let release = ["app", "release-host", "nas.home.example"];
    assert!(!cluster.run(0, &release, "").status.success());
    warnings(&cluster, "app delete nas");
    let retired = json!([{ "host": "nas.home.example", "former_app": "nas", "wildcard_app": "home" }]);
    assert_eq!(cluster.run_expecting(0, &["app", "retired-hosts"], "", 0), retired);
    cluster.run_expecting(0, &release, "", 0);
    assert_eq!(cluster.run_expecting(0, &["app", "retired-hosts"], "", 0), json!([]));

    cluster.stop(2);
    let added = warnings(&cluster, "app add tv https://tv.home.example protect=true --wait 1 --timeout 60");
    assert!(added.contains("the new host: n3."), "{added}");
    assert!(!warnings(&cluster, "app add shop https://shop.example protect=true --timeout 0.01").contains("WARNING"));
}
