"""Synapse: it leads back to a Matrix app, with a ticket that becomes a session."""

import json
import urllib.request
from urllib.parse import parse_qs, urlsplit

from bench import Bench, Seen
from home import Home, run


def install(home: Home) -> None:
    home.pip("matrix-synapse[oidc]")


def connect(bench: Bench) -> Seen:
    bench.add()
    python, config = bench.home.bin / "python", bench.scratch / "homeserver.yaml"
    make = ["--generate-config", "--report-stats=no", "-H", "example.org", "-c", config]
    run(python, "-m", "synapse.app.homeserver", *make, cwd=bench.scratch)
    written = config.read_text().replace("port: 8008", f"port: {bench.at.split(':')[1]}")
    written = written.replace("'::1', '127.0.0.1'", "'127.0.0.1'").replace("trusted_key_servers:", "trusted_key_servers: []\nunused:")
    config.write_text(f"{written}\npublic_baseurl: {bench.address}/\n{bench.text('homeserver.yaml')}")
    server = bench.start("synapse", python, "-m", "synapse.app.homeserver", "-c", config, env=bench.environment())
    server.answers(f"{bench.address}/health")

    page, back = bench.page, f"{bench.address}/health"
    page.goto(f"{bench.address}/_matrix/client/v3/login/sso/redirect/oidc-symbolon?redirectUrl={back}")
    bench.sign_in()
    page.get_by_role("link", name="Continue").click()
    page.wait_for_url(lambda url: "loginToken" in url)
    ticket = parse_qs(urlsplit(page.url).query)["loginToken"][0]

    def ask(path: str, body: dict | None = None, token: str = "") -> dict:
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(bench.address + path, data, {"authorization": f"Bearer {token}"} if token else {})
        return json.load(urllib.request.urlopen(request, timeout=30))

    session = ask("/_matrix/client/v3/login", {"type": "m.login.token", "token": ticket})
    assert session["user_id"] == "@eva:example.org", session
    name = ask(f"/_matrix/client/v3/profile/{session['user_id']}")["displayname"]
    addresses = ask("/_matrix/client/v3/account/3pid", token=session["access_token"])["threepids"]
    version = ask("/_matrix/federation/v1/version")["server"]["version"]
    return Seen(version.split()[0], name, addresses[0]["address"], session["user_id"])
