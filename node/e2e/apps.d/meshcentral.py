"""MeshCentral."""

import json

from bench import Bench, Seen
from home import Home, run


def install(home: Home) -> None:
    # It would install the last two by itself at its first start.
    home.npm("meshcentral", "passport@0.7.0", "connect-flash@0.1.1", "openid-client@5.7.1")


def connect(bench: Bench) -> Seen:
    bench.add()
    data, port = bench.scratch / "data", int(bench.at.split(":")[1])
    data.mkdir()
    domain = json.loads("{" + bench.text("config.json") + "}")
    settings = {"cert": "127.0.0.1", "port": port, "portBind": "127.0.0.1", "aliasPort": port, "tlsOffload": True, "redirPort": 0}
    # By default it asks a server on the internet for the time when it signs its agents.
    settings |= {"mpsPort": 0, "selfUpdate": False, "WANonly": True, "agentTimeStampServer": False}
    (data / "config.json").write_text(json.dumps({"settings": settings, "domains": {"": domain}}))
    package = bench.home.folder / "node_modules/meshcentral"
    options = [f"--datapath={data}", f"--filespath={bench.scratch}/files"]
    # The first account administers it in any case, so it must not be Eva's.
    first = ["--createaccount", "root", "--pass", "Long-enough-1", "--email", "root@example.org"]
    run("node", package / "meshcentral.js", *options, *first, cwd=bench.scratch)
    server = bench.start("meshcentral", "node", package / "meshcentral.js", *options, env=bench.environment())
    server.answers(bench.address)

    page = bench.page
    page.goto(f"{bench.address}/auth-oidc")
    bench.sign_in()
    page.wait_for_function("window.userinfo && userinfo.email")
    person = page.evaluate("({ name: userinfo.name, email: userinfo.email, rights: userinfo.siteadmin })")
    assert person["rights"] == 4294967295, person
    return Seen(bench.home.version("meshcentral"), person["name"], person["email"], "administrator")
