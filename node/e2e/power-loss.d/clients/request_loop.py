"""Runs the client that the argument names. See failover_clients.py for the variables and the output."""

import base64
import hashlib
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import requests

ISSUER = os.environ["ISSUER"]
TIMEOUT_S = float(os.environ["TIMEOUT_S"])


def execute(*command: str, expected: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S)
    if done.returncode == 0 and expected in done.stdout:
        return "ok"
    return f"exit {done.returncode} {' '.join(done.stderr.split())}"


def request_token() -> str:
    header = f"Authorization: {os.environ['AUTHORIZATION']}"
    return execute("curl", "-fsS", "-H", header, "-d", "grant_type=client_credentials", f"{ISSUER}/token", expected="access_token")


def search_directory() -> str:
    base = "dc=mail,dc=symbolon"
    bind = ["-x", "-D", f"cn=service,{base}", "-w", os.environ["LDAP_PASSWORD"]]
    return execute("ldapsearch", "-H", ISSUER.replace("https:", "ldaps:"), *bind, "-b", f"ou=people,{base}", expected="uid: eva")


def sign_in(session: requests.Session) -> str:
    """Signs in to an app with an existing session. Unlike the other clients' requests, this writes to the node's disk."""
    verifier = secrets.token_urlsafe(48)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    app = {"client_id": os.environ["CLIENT_ID"], "redirect_uri": os.environ["REDIRECT_URI"]}

    query = app | {"response_type": "code", "scope": "openid", "code_challenge": challenge, "code_challenge_method": "S256"}
    response = session.get(f"{ISSUER}/authorize", params=query, headers={"Cookie": os.environ["COOKIE"]}, allow_redirects=False, timeout=TIMEOUT_S)
    code = dict(parse_qsl(urlsplit(response.headers.get("Location", "")).query)).get("code")
    if not code:
        return f"/authorize {response.status_code}"

    form = app | {"grant_type": "authorization_code", "code": code, "code_verifier": verifier}
    response = session.post(f"{ISSUER}/token", form, headers={"Authorization": os.environ["AUTHORIZATION"]}, timeout=TIMEOUT_S)
    return "ok" if response.status_code == 200 else f"/token {response.status_code} {response.text[:150]!r}"


class Chromium:
    """A signed-in tab, controlled through the DevTools protocol."""

    def __init__(self) -> None:
        flags = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--ignore-certificate-errors"]
        # Chromium reads commands from descriptor 3, and responds on descriptor 4.
        script = 'exec chromium --remote-debugging-pipe "$@" about:blank 3<&0 4>&1 >chromium.out 2>&1'
        command = ["sh", "-c", script, "sh", *flags, f"--user-data-dir={tempfile.mkdtemp()}"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

        self.session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)

        name, value = os.environ["COOKIE"].split("=", 1)
        self.call("Network.setCookie", name=name, value=value, url=ISSUER, path="/", secure=True)
        self.call("Page.enable")
        self.call("Page.setBypassCSP", enabled=True)
        self.call("Page.navigate", url=f"{ISSUER}/livez")

    def call(self, method: str, **params: object) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps({"id": 1, "method": method, "params": params} | self.session), end="\0", file=self.process.stdin, flush=True)

        # Messages without an ID are events.
        message: dict[str, Any] = {}
        while "id" not in message:
            text = ""
            while (character := self.process.stdout.read(1)) != "\0":
                assert character, "Chromium exited; see chromium.out"
                text += character
            message = json.loads(text)

        if "error" in message:
            raise OSError(f"{method}: {message['error']}")
        return message["result"]

    def read_session(self) -> str:
        script = f"""
            fetch('/api/auth/session', {{cache: 'no-store', signal: AbortSignal.timeout({TIMEOUT_S} * 1000)}})
                .then(response => response.text().then(() => response.status === 200 ? 'ok' : response.status))
                .catch(error => error.name)
        """
        return str(self.call("Runtime.evaluate", expression=script, awaitPromise=True)["result"]["value"])


def repeat(request: Callable[[], str]) -> None:
    while True:
        start = time.time()
        try:
            result = request()
        except (OSError, subprocess.TimeoutExpired) as error:
            result = type(error).__name__

        print(f"request {start:.3f} {time.time():.3f} {result}", flush=True)
        time.sleep(float(os.environ["PAUSE_S"]))


if __name__ == "__main__":
    match sys.argv[1]:
        case "curl":
            repeat(request_token)
        case "python":
            repeat(partial(sign_in, requests.Session()))
        case "chromium":
            repeat(Chromium().read_session)
        case "ldapsearch":
            repeat(search_directory)
