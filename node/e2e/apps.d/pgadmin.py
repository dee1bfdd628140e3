"""pgAdmin in server mode."""

import re

from bench import Bench, Seen
from home import Home


def install(home: Home) -> None:
    home.pip("pgadmin4")


def connect(bench: Bench) -> Seen:
    bench.add()
    data = bench.scratch / "data"
    (bench.scratch / "config_local.py").write_text(
        f"""
SERVER_MODE = True
DEFAULT_SERVER, DEFAULT_SERVER_PORT = "127.0.0.1", {bench.at.split(":")[1]}
DATA_DIR = "{data}"
LOG_FILE, SQLITE_PATH, SESSION_DB_PATH, STORAGE_DIR = "{data}/log", "{data}/db", "{data}/sessions", "{data}/storage"
MASTER_PASSWORD_REQUIRED = False
UPGRADE_CHECK_ENABLED = False
{bench.text("config_local.py")}"""
    )
    own = {
        "PYTHONPATH": str(bench.scratch),
        "PGADMIN_SETUP_EMAIL": "root@example.org",
        "PGADMIN_SETUP_PASSWORD": "long-enough-1",
    }
    program = next(bench.home.folder.glob("lib/python3*/site-packages/pgadmin4/pgAdmin4.py"))
    server = bench.start("pgadmin", bench.home.bin / "python", program, env=own | bench.environment())
    server.answers(f"{bench.address}/login")

    page = bench.page
    page.goto(f"{bench.address}/login")
    page.click("button[value=symbolon], button:has-text('127.0.0.1')")
    bench.sign_in()
    page.wait_for_url(lambda url: "/browser/" in url)
    shown = page.get_by_text("(symbolon)").first
    shown.wait_for()
    email = re.search(r"\S+@\S+", shown.inner_text())[0]
    return Seen(bench.home.version("pgadmin4"), "eva", email, "user")
