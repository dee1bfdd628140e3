"""Actual Budget."""

from bench import Bench, Seen
from home import Home


def install(home: Home) -> None:
    home.npm("@actual-app/sync-server")


def connect(bench: Bench) -> Seen:
    bench.add()
    own = {"ACTUAL_HOSTNAME": "127.0.0.1", "ACTUAL_PORT": bench.at.split(":")[1], "ACTUAL_DATA_DIR": str(bench.scratch)}
    server = bench.home.folder / "node_modules/.bin/actual-server"
    bench.start("actual", server, env=own | bench.environment()).answers(bench.address)

    page = bench.page
    page.goto(f"{bench.address}/login")
    page.get_by_role("button", name="OpenID").or_(page.get_by_role("button", name="Start using")).first.click()
    bench.sign_in()
    page.get_by_text("Eva Example").first.wait_for()
    return Seen(bench.home.version("@actual-app/sync-server"), page.get_by_text("Eva Example").first.inner_text(), "", "owner")
