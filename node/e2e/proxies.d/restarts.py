"""Restarts one of two nodes behind Traefik while clients request tokens, as a Compose upgrade does."""

import re
import ssl
import threading
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compose import mapping
from harness.checks import until
from harness.network import free_port
from harness.nodes import Node, cluster
from harness.processes import Program
from harness.web import Caller, trusting

RESTARTS = 20
CLIENTS = 4
PAUSE_S = 0.02


def request_token(origin: str, form: dict[str, str], trust: ssl.SSLContext) -> str:
    """Returns the status of one attempt, or its error."""
    try:
        return str(Caller(trust).ask(f"{origin}/token", form, origin=False)[0])
    except OSError as error:
        return repr(error)


def has_issued_tokens(node: Node) -> bool:
    """Whether the node's current process has received token requests."""
    metrics = Caller().ask(f"{node.url}/metrics")[1]
    return bool(re.search(r'(?m)^symbolon_requests_total\{route="token".*\} [1-9]', metrics))


def restart_under_load(node: Node, request: Callable[[], str]) -> Counter[str]:
    """Returns how often each outcome occurred."""
    is_done = threading.Event()

    def run_client() -> Counter[str]:
        outcomes = Counter[str]()
        while not is_done.wait(PAUSE_S):
            outcomes[request()] += 1
        return outcomes

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(run_client) for _ in range(CLIENTS)]
        try:
            for _ in range(RESTARTS):
                # A restart proves nothing unless Traefik is using the node.
                until("Traefik uses the node", lambda: has_issued_tokens(node))
                node.stop()
                node.start()
            until("Traefik uses the node", lambda: has_issued_tokens(node))
        finally:
            is_done.set()
    return sum((client.result() for client in clients), Counter[str]())


def assert_no_request_fails(home: Path, samples: list[str], command: Callable[[Path, list[str]], list[str]]) -> str:
    """`samples` are the manual's Traefik files, and `command` installs them. Returns a summary."""
    port, drain = free_port(), "SYMBOLON_HTTP__DRAIN_S"
    origin = f"https://localhost:{port}"
    with cluster(2, {drain: mapping("compose.yml", "environment")[drain], "SYMBOLON_HTTP__PROXIES": "127.0.0.1"}, origin) as (first, second):
        first.command("scope", "set", "read", "description=Read")
        fields = ("grant_types=client_credentials", "scope=read", "token_endpoint_auth_method=client_secret_post")
        app = first.command("client", "add", "shop", *fields, "--wait", "all")
        form = {"grant_type": "client_credentials", "client_id": app["client_id"], "client_secret": app["client_secret"]}
        tls = first.home / "tls"
        values = {
            "https://10.0.0.1:8443": first.url,
            "https://10.0.0.2:8443": second.url,
            "id.example.org": "localhost",
            '":443"': f'"127.0.0.1:{port}"',
            "/etc/symbolon/ca.pem": str(tls / "ca.pem"),
            "/etc/ssl/id.pem": str(tls / "server.pem"),
            "/etc/ssl/id.key": str(tls / "server.key"),
        }
        for value, local in values.items():
            samples = [text.replace(value, local) for text in samples]
        trust = trusting(tls / "ca.pem")
        with Program(home / "log", command(home, samples)):
            until("Traefik routes requests", lambda: request_token(origin, form, trust) == "200")
            outcomes = restart_under_load(second, lambda: request_token(origin, form, trust))
    assert set(outcomes) == {"200"}, f"requests failed during {RESTARTS} restarts: {dict(outcomes)}"
    return f"{outcomes['200']} requests during {RESTARTS} restarts"
