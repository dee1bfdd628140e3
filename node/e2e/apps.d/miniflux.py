"""Miniflux, with PostgreSQL."""

from bench import Bench, Seen
from home import Home

VERSION = "2.3.5"


def install(home: Home) -> None:
    home.go(f"miniflux.app/v2@v{VERSION}")


def connect(bench: Bench) -> Seen:
    port, miniflux = bench.postgres("miniflux"), bench.home.bin / "miniflux.app"
    bench.add()
    own = {
        "DATABASE_URL": f"postgres://miniflux@127.0.0.1:{port}/miniflux?sslmode=disable",
        "RUN_MIGRATIONS": "1",
        "LISTEN_ADDR": bench.at,
    }
    bench.start("miniflux", miniflux, env=own | bench.environment()).answers(f"{bench.address}/healthcheck")

    page = bench.page
    page.goto(bench.address)
    page.click("a[href*='oauth2/oidc/redirect']")
    bench.sign_in()
    page.wait_for_url(lambda url: "oauth2" not in url)
    page.goto(f"{bench.address}/settings")
    page.get_by_role("link", name="Authentication").click()
    name = page.input_value("input[name=username]")
    return Seen(VERSION, name, "", "reader")
