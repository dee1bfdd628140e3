"""Real nodes on loopback with plain HTTP, and a user who signs in to an app. For the suites `availability` and `upgrade`."""

import base64
import hashlib
import html
import http.cookiejar
import json
import os
import random
import re
import secrets
import socket
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urljoin, urlsplit

PATIENCE_S = 60
MAX_SIGN_IN_STEPS = 20
PASSWORD = "correct horse battery"
BACK = "https://app.example/back"
# Below the range for outgoing connections, one of which could otherwise take the port of a restarting node.
PORTS = random.sample(range(20000, 32000), 2000)


def free_port() -> int:
    while True:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port := PORTS.pop()))
            except OSError:
                continue
            return port


class Stay(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_: object) -> None:
        return None


class Caller:
    """Keeps cookies, and goes nowhere by itself."""

    def __init__(self) -> None:
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.opener = urllib.request.build_opener(Stay, cookies, urllib.request.ProxyHandler({}))

    def ask(self, address: str, form: dict[str, str] | None = None, headers: dict[str, str] | None = None) -> tuple[int, str, str]:
        """Gives the status, the text, and where it leads."""
        parts = urlsplit(address)
        data = None if form is None else urlencode(form).encode()
        request = urllib.request.Request(address, data, {"Origin": f"{parts.scheme}://{parts.netloc}", **(headers or {})})
        try:
            answer = self.opener.open(request, timeout=PATIENCE_S)
        except urllib.error.HTTPError as refused:
            answer = refused
        with answer:
            return answer.status, answer.read().decode(), answer.headers.get("location") or ""


class Node:
    """One node, whichever build it runs."""

    def __init__(self, top: Path, name: str) -> None:
        self.name, self.home, self.port = name, top / name, free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("SYMBOLON_")}
        self.environment = inherited | {"SYMBOLON_HTTP__PLAIN": "true"}

    def launch(self, binary: Path, *more: str) -> None:
        with (self.home / "log").open("ab") as log:
            self.process = subprocess.Popen([binary, "serve", "--config", self.home / "symbolon.toml", *more], stderr=log, env=self.environment)

    def start(self, binary: Path, *more: str) -> None:
        self.launch(binary, *more)
        until(f"{self.name} is ready", self.is_ready)

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait(PATIENCE_S)
            self.process = None

    def is_ready(self) -> bool:
        assert self.process and self.process.poll() is None, f"{self.name} ended: {(self.home / 'log').read_text()[-2000:]}"
        try:
            return Caller().ask(f"{self.url}/readyz")[0] == 200
        except OSError:
            return False

    def run(self, binary: Path, *arguments: str, typed: str = "") -> str:
        """A command of the operator on the machine of this node."""
        command: list[str | Path] = [binary, "--config", self.home / "symbolon.toml", *arguments]
        done = subprocess.run(command, check=False, input=typed, capture_output=True, text=True, timeout=4 * PATIENCE_S, env=self.environment)
        assert done.returncode == 0, f"{' '.join(arguments)} on {self.name}: {done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout


def until(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end, f"not within {PATIENCE_S} s: {what}"
        time.sleep(0.5)


def form_cluster(nodes: list[Node], binary: Path) -> None:
    """Creates and starts the nodes. The first one's address is the issuer URL."""
    first, *others = nodes
    for node in nodes:
        listen = ["--listen", f"127.0.0.1:{node.port}", "--issuer", first.url]
        subprocess.run([binary, "init", node.home, *listen], check=True, capture_output=True, env=node.environment)
    first.start(binary)
    for node in others:
        invitation = re.search(r"(?:http://)?127\.0\.0\.1:\d+/\S+", first.run(binary, "cluster", "invite"))
        assert invitation, "no invitation was printed"
        node.start(binary, "--join", invitation[0])


def basic(name: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()}


def sign_in(node: Node, person: Caller, client: str, user: str) -> dict[str, str]:
    """A code for the app, and its tokens. Who has a session there is asked nothing."""
    verifier = secrets.token_urlsafe(48)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    query = {"client_id": client, "redirect_uri": BACK, "response_type": "code", "scope": "openid offline_access", "prompt": "consent"}
    status, page, to = person.ask(f"{node.url}/authorize?{urlencode(query | {'code_challenge': challenge, 'code_challenge_method': 'S256'})}")
    steps = 0
    while not to.startswith(BACK):
        steps += 1
        assert steps <= MAX_SIGN_IN_STEPS, f"{node.name}: the sign-in loops"
        on = re.search(r'http-equiv="refresh" content="0;url=([^"]+)"', page)
        field = re.search(r'name="request" value="([^"]*)"', page)
        if to or on:
            to = to or html.unescape(on[1] if on else "")
            status, page, to = (status, page, to) if to.startswith(BACK) else person.ask(at(node, to))
            continue
        assert field and status == 200, f"{node.name}: {status} {' '.join(re.sub('<[^>]*>', ' ', page).split())[:300]}"
        if 'name="password"' in page:
            form = {"request": html.unescape(field[1]), "username": user, "password": PASSWORD}
            status, page, to = person.ask(f"{node.url}/ui/sign-in", form)
        else:
            form = {"request": html.unescape(field[1]), "answer": "allow"}
            status, page, to = person.ask(f"{node.url}/ui/consent", form)
    code = dict(parse_qsl(urlsplit(to).query)).get("code")
    assert code, f"{node.name}: {to}"
    form = {"grant_type": "authorization_code", "code": code, "redirect_uri": BACK, "code_verifier": verifier, "client_id": client}
    return given(node, form)


def at(node: Node, to: str) -> str:
    """The issuer is the address of one node; behind a balancer any would answer."""
    parts = urlsplit(urljoin(node.url, to))
    return f"{node.url}{parts.path}" + (f"?{parts.query}" if parts.query else "")


def given(node: Node, form: dict[str, str]) -> dict[str, str]:
    status, text, _ = Caller().ask(f"{node.url}/token", form)
    assert status == 200, f"{node.name}: {status} {text}"
    tokens: dict[str, str] = json.loads(text)
    return tokens


def create_app_password(node: Node, person: Caller, app: str) -> str:
    """Requires that the user has just signed in."""
    status, page, _ = person.ask(f"{node.url}/ui/account/app-passwords", {"app": app, "name": secrets.token_hex(4), "days": ""})
    password = re.search(r'id="app-password">([^<]+)', page)
    assert password, f"{node.name} created no app password: {status}"
    return password[1]


def forward_auth(node: Node, app: str, credential: dict[str, str]) -> int:
    """The status of a proxy's check for https://APP.example."""
    request = {"X-Forwarded-Proto": "https", "X-Forwarded-Host": f"{app}.example", "X-Forwarded-Method": "GET", "X-Forwarded-Uri": "/"}
    return Caller().ask(f"{node.url}/forward-auth/{app}/check", headers=request | credential)[0]
