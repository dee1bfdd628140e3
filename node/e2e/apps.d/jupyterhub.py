"""JupyterHub, with oauthenticator."""

from bench import Bench, Seen, free_port
from home import Home


def install(home: Home) -> None:
    home.pip("jupyterhub", "oauthenticator")
    home.npm("configurable-http-proxy")


def connect(bench: Bench) -> Seen:
    bench.add()
    config = bench.scratch / "jupyterhub_config.py"
    proxy = bench.home.folder / "node_modules/.bin/configurable-http-proxy"
    config.write_text(
        f"""
c.JupyterHub.bind_url = "{bench.address}"
c.JupyterHub.hub_bind_url = "http://127.0.0.1:{free_port()}"
c.ConfigurableHTTPProxy.api_url = "http://127.0.0.1:{free_port()}"
c.ConfigurableHTTPProxy.command = ["{proxy}"]
c.JupyterHub.spawner_class = "simple"
{bench.text("jupyterhub_config.py")}"""
    )
    hub = bench.home.bin / "jupyterhub"
    bench.start("hub", hub, "-f", config, env=bench.environment()).answers(f"{bench.address}/hub/login")

    page = bench.page
    page.goto(f"{bench.address}/hub/oauth_login")
    bench.sign_in()
    page.wait_for_url(lambda url: "/hub/home" in url or "/hub/spawn" in url or "/user/" in url)
    page.goto(f"{bench.address}/hub/home")
    name = page.inner_text("nav")
    is_admin = page.goto(f"{bench.address}/hub/admin").status == 200
    assert is_admin, "she does not administer the hub"
    return Seen(bench.home.version("jupyterhub"), "eva" if "eva" in name else name, "", "administrator")
