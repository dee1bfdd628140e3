"""Apache Superset."""

from bench import Bench, Seen
from home import Home, run


def install(home: Home) -> None:
    # Superset 6.1 does not start with later versions of flask-caching.
    home.pip("apache-superset", "authlib", "flask-caching<2.5", "marshmallow<4", "rich")


def connect(bench: Bench) -> Seen:
    bench.add()
    (bench.scratch / "superset_config.py").write_text(
        f"""
SECRET_KEY = "only for a test"
SQLALCHEMY_DATABASE_URI = "sqlite:///{bench.scratch}/superset.db"
TALISMAN_ENABLED = False
FILTER_STATE_CACHE_CONFIG = EXPLORE_FORM_DATA_CACHE_CONFIG = {{"CACHE_TYPE": "SimpleCache"}}
{bench.text("superset_config.py")}"""
    )
    env = {"PYTHONPATH": str(bench.scratch), "FLASK_APP": "superset.app:create_app()"} | bench.environment()
    superset = bench.home.bin / "superset"
    run(superset, "db", "upgrade", env=env, cwd=bench.scratch)
    run(superset, "init", env=env, cwd=bench.scratch)
    options = ["run", "-h", "127.0.0.1", "-p", bench.at.split(":")[1]]
    bench.start("superset", superset, *options, env=env).answers(f"{bench.address}/health")

    bench.page.goto(f"{bench.address}/login/symbolon")
    bench.sign_in()
    bench.page.wait_for_url(lambda url: "/oauth-authorized/" not in url)
    person = bench.ask("/api/v1/me/")["result"]
    roles = list(bench.ask("/api/v1/me/roles/")["result"]["roles"])
    assert "Admin" in roles, roles
    return Seen(bench.home.version("apache-superset"), f"{person['first_name']} {person['last_name']}", person["email"], " and ".join(roles))
