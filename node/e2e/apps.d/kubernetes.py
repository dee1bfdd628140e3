"""kubectl with the plugin kubelogin, at a real API server."""

import json
import subprocess

from bench import Bench, Seen, free_port, until
from home import Home, run


def install(home: Home) -> None:
    home.conda("kubernetes-server", "kubernetes-client", "etcd")
    home.go("github.com/int128/kubelogin@v1.36.4")
    plugin = home.bin / "kubectl-oidc_login"
    if not plugin.exists():
        plugin.symlink_to(home.bin / "kubelogin")


def connect(bench: Bench) -> Seen:
    kubectl, config = bench.home.bin / "kubectl", bench.scratch / "kubeconfig"
    etcd, peers = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    store = ["--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", peers]
    store += ["--initial-advertise-peer-urls", peers, "--initial-cluster", f"default={peers}"]
    bench.start("etcd", bench.home.bin / "etcd", "--data-dir", bench.scratch / "etcd", *store).answers(f"{etcd}/health")

    bench.add("--as", "flags", address="")
    run("openssl", "genrsa", "-out", bench.scratch / "sa.key", "2048")
    (bench.scratch / "tokens").write_text("root-token,root,0,system:masters\n")
    flags = [line for line in bench.text("kube-apiserver arguments").splitlines() if line]
    own = {
        "etcd-servers": etcd,
        "bind-address": "127.0.0.1",
        "secure-port": bench.at.split(":")[1],
        "cert-dir": bench.scratch / "api",
        "authorization-mode": "RBAC",
        "service-account-issuer": "https://kubernetes.default.svc",
        "service-account-key-file": bench.scratch / "sa.key",
        "service-account-signing-key-file": bench.scratch / "sa.key",
        "service-cluster-ip-range": "10.0.0.0/24",
        "token-auth-file": bench.scratch / "tokens",
    }
    server, api = f"https://{bench.at}", bench.home.bin / "kube-apiserver"
    bench.start("api", api, *(f"--{name}={value}" for name, value in own.items()), *flags).answers(f"{server}/readyz")

    env = {"KUBECONFIG": str(config), "HOME": str(bench.scratch)}
    run(kubectl, "config", "set-cluster", "here", f"--server={server}", "--insecure-skip-tls-verify=true", env=env)
    run(kubectl, "config", "set-context", "here", "--cluster=here", "--user=symbolon", env=env)
    run(kubectl, "config", "use-context", "here", env=env)
    (bench.scratch / "roles.yaml").write_text(bench.text("kubectl apply"))
    root = ["--token=root-token", "--user="]
    run(kubectl, *root, "apply", "-f", bench.scratch / "roles.yaml", env=env)
    bench.shell("each kubectl user's shell", env)

    who = bench.start("who", kubectl, "auth", "whoami", "-o", "json", env=env)
    until(lambda: "http://localhost:8000/" in who.said(), who.said)
    bench.page.goto("http://localhost:8000/")
    bench.sign_in()
    assert who.process.wait(30) == 0, who.said()
    person = json.loads(who.said()[who.said().index("{") :])["status"]["userInfo"]
    may = subprocess.run([kubectl, "auth", "can-i", "*", "*"], env={**env, "PATH": str(bench.home.bin)}, capture_output=True, text=True)
    assert may.stdout.strip() == "yes", (person, may.stdout)
    return Seen(bench.home.version("kubernetes-server"), person["username"], "", "cluster-admin")
