"""Gitea, which refuses to run as root. It sends no PKCE challenge, so it is also tested with either of two nodes killed."""

import os
from dataclasses import replace

from bench import Bench, Seen
from home import Home, run
from pair import NAMES

TWO_NODES = True


def install(home: Home) -> None:
    home.conda("gitea")


def connect(bench: Bench) -> Seen:
    bench.add()
    work, gitea = bench.scratch / "gitea", bench.home.bin / "gitea"
    conf = work / "custom/conf"
    conf.mkdir(parents=True)
    (conf / "app.ini").write_text(
        f"""
RUN_USER = {"nobody" if os.getuid() == 0 else os.environ["USER"]}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {bench.at.split(":")[1]}
ROOT_URL = {bench.address}/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
{bench.text("app.ini")}"""
    )
    user = "nobody" if os.getuid() == 0 else None
    if user:
        run("chown", "-R", user, work)
    env = {"GITEA_WORK_DIR": str(work), "HOME": str(work), "USER": "nobody"} | bench.environment()
    run(gitea, "migrate", env=env, user=user, cwd=work)
    bench.shell("shell", env, user=user)
    bench.start("gitea", gitea, "web", env=env, user=user).answers(f"{bench.address}/user/login")

    seen = sign_in(bench)
    for name in NAMES:
        with bench.server.killed(name):
            bench.page = bench.new_page()
            assert sign_in(bench) == seen, "Gitea shows another user"
    return replace(seen, role=f"{seen.role}, also with either of two nodes killed")


def sign_in(bench: Bench) -> Seen:
    page = bench.page
    page.goto(f"{bench.address}/user/login")
    page.click("a[href*='/user/oauth2/symbolon']")
    bench.sign_in()
    page.wait_for_url(lambda url: "oauth2" not in url)
    page.goto(f"{bench.address}/user/settings")
    name = page.input_value("#full_name")
    page.goto(f"{bench.address}/user/settings/account")
    email = page.get_by_text("eva@example.org").first.inner_text()
    is_admin = page.goto(f"{bench.address}/-/admin").status == 200
    assert is_admin, "she is no administrator"
    return Seen(bench.home.version("gitea"), name, email.split()[0], "administrator")
