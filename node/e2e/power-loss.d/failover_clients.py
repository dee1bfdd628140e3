"""Starts the programs in clients/ on their own machine, and reads their results.

Each sends one request at a time. It prints `request START END RESULT` afterwards, with Unix times and `ok` for success."""

import re
import shutil
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from failover_setups import ISSUER
from harness import ROOT
from harness.flows import BACK, PASSWORD
from harness.install import Home
from harness.lan import Host, Lan, Member, Service
from harness.nodes import Node
from harness.web import basic

PAUSE_S = 0.5
TIMEOUT_S = 30

TOOLS = Home(ROOT / "target/power-loss")
SOURCES = Path(__file__).parent / "clients"
# Debian's interpreter, which finds python3-requests.
PYTHON_CLIENT: list[str | Path] = ["/usr/bin/python3", SOURCES / "request_loop.py"]
COMMANDS: dict[str, list[str | Path]] = {
    "curl": [*PYTHON_CLIENT, "curl"],
    "python": [*PYTHON_CLIENT, "python"],
    "node": ["node", SOURCES / "client.mjs"],
    "go": [TOOLS.bin / "client"],
    "chromium": [*PYTHON_CLIENT, "chromium"],
    "ldapsearch": [*PYTHON_CLIENT, "ldapsearch"],
}


def build_go_client() -> None:
    source = SOURCES / "client.go"
    TOOLS.once("go", (source.read_text(),), ["go", "build", "-o", TOOLS.bin / "client", source])


@dataclass(frozen=True)
class Request:
    start: float
    end: float
    result: str

    @property
    def succeeded(self) -> bool:
        return self.result == "ok"

    @property
    def duration_s(self) -> float:
        return self.end - self.start


def create_credentials(node: Node) -> dict[str, str]:
    """Creates the clients' user and apps, and returns their credentials as environment variables."""
    node.change("user", "add", "eva", typed=PASSWORD + "\n")
    cookie = node.log_in("eva", PASSWORD).headers["set-cookie"].split(";")[0]
    mail = node.change("app", "add", "mail", "ldap=true")
    notes = node.change("client", "add", "notes", f"redirect_uris={BACK}", "grant_types=authorization_code,client_credentials", "scope=openid", "consent_required=false")

    return {
        "COOKIE": cookie,
        "CLIENT_ID": notes["client_id"],
        "AUTHORIZATION": basic(notes["client_id"], notes["client_secret"])["Authorization"],
        "REDIRECT_URI": BACK,
        "LDAP_PASSWORD": mail["client_secret"],
    }


class Clients:
    """Running clients of the issuer URL, whose accounts are created on `member`."""

    def __init__(self, lan: Lan, member: Member, names: Sequence[str]) -> None:
        self.host = Host(lan, "clients", 100)
        self.names = names
        self.running: dict[str, Service] = {}

        self.environment = create_credentials(member) | {"ISSUER": ISSUER, "PAUSE_S": str(PAUSE_S), "TIMEOUT_S": str(TIMEOUT_S)}
        ca_variables = ["CURL_CA_BUNDLE", "LDAPTLS_CACERT", "NODE_EXTRA_CA_CERTS", "REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"]
        self.environment |= dict.fromkeys(ca_variables, str(shutil.copy(member.home / "tls/ca.pem", self.host.directory)))
        self.environment |= {"HOME": str(self.host.directory), "TMPDIR": "/run"}
        self.restart()

    def restart(self) -> None:
        """Starts each client without connections or cached addresses."""
        for service in self.running.values():
            service.kill()
        self.running = {name: self.host.start(name, *COMMANDS[name], env=self.environment) for name in self.names}
        self.wait_until_served()

    def requests(self, name: str) -> list[Request]:
        lines = re.findall(r"(?m)^request (\S+) (\S+) (.+)\n", self.running[name].log.read_text())
        return [Request(float(start), float(end), result) for start, end, result in lines]

    def is_served(self, name: str, since: float) -> bool:
        """Whether the client's last two requests started after this time, and succeeded."""
        return sum(request.succeeded and request.start > since for request in self.requests(name)[-2:]) == 2

    def wait_until_served(self) -> None:
        since = time.time()
        for name, service in self.running.items():
            service.wait_until(f"{name} is served", lambda: self.is_served(name, since), 120)
