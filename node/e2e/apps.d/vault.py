"""HashiCorp Vault, with its command: `vault login -method=oidc`."""

import json
import re

from bench import Bench, Seen, until
from home import Home, run


def install(home: Home) -> None:
    home.conda("vault")


def connect(bench: Bench) -> Seen:
    vault = bench.home.bin / "vault"
    env = {"VAULT_ADDR": bench.address, "VAULT_TOKEN": "root", "HOME": str(bench.scratch)}
    options = ["-dev", "-dev-no-store-token", "-dev-root-token-id=root", f"-dev-listen-address={bench.at}"]
    bench.start("vault", vault, "server", *options).answers(f"{bench.address}/v1/sys/health")
    run("sh", "-c", f"""echo 'path "*" {{ capabilities = ["sudo", "read"] }}' | {vault} policy write admin -""", env=env)
    bench.add()
    bench.shell("shell", env)

    login = ["login", "-method=oidc", "-format=json", "skip_browser=true"]
    command = bench.start("login", vault, *login, env=env | {"VAULT_TOKEN": ""})
    address = re.compile(rf"{re.escape(bench.server.issuer)}\S+")
    until(lambda: address.search(command.said(9000)) is not None, command.said)
    bench.page.goto(address.search(command.said(9000))[0])
    bench.sign_in()
    assert command.process.wait(30) == 0, command.said()
    answer = json.loads(command.said(9000)[command.said(9000).index("{") :])
    token = env | {"VAULT_TOKEN": answer["auth"]["client_token"]}
    person = json.loads(run(vault, "token", "lookup", "-format=json", env=token))["data"]
    assert "admin" in person["identity_policies"], person
    return Seen(bench.home.version("vault"), person["meta"]["username"], "", "policy admin")
