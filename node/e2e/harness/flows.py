"""Sign-in and other requests of users and apps, without a browser."""

import base64
import hashlib
import html
import json
import re
import secrets
from urllib.parse import parse_qsl, urlencode, urljoin, urlsplit

from .nodes import Node
from .web import Caller, basic

MAX_SIGN_IN_STEPS = 20
PASSWORD = "correct horse battery"
BACK = "https://app.example/back"


def sign_in(node: Node, person: Caller, client: str, user: str, *, scope: str = "openid offline_access", secret: str = "", back: str = BACK) -> dict[str, str]:
    """Runs the code flow with PKCE, and returns the token response. `back` is the redirect URI, which is never requested."""
    verifier = secrets.token_urlsafe(48)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    query = {"client_id": client, "redirect_uri": back, "response_type": "code", "scope": scope, "prompt": "consent"}
    code = authorize(node, person, user, query | {"code_challenge": challenge, "code_challenge_method": "S256"})
    form = {"grant_type": "authorization_code", "code": code, "redirect_uri": back, "code_verifier": verifier, "client_id": client}
    return given(node, form, basic(client, secret) if secret else None)


def authorize(node: Node, person: Caller, user: str, query: dict[str, str]) -> str:
    """Sends an authorization request, signs the user in and consents if asked, and returns the code."""
    back = query["redirect_uri"]
    status, page, to = person.ask(f"{node.url}/authorize?{urlencode(query)}")
    steps = 0
    while not to.startswith(back):
        steps += 1
        assert steps <= MAX_SIGN_IN_STEPS, f"{node.name}: the sign-in loops"
        on = re.search(r'http-equiv="refresh" content="0;url=([^"]+)"', page)
        field = re.search(r'name="request" value="([^"]*)"', page)
        if to or on:
            to = to or html.unescape(on[1] if on else "")
            status, page, to = (status, page, to) if to.startswith(back) else person.ask(at(node, to))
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
    return code


def at(node: Node, to: str) -> str:
    """The issuer is the address of one node; behind a balancer any would answer."""
    parts = urlsplit(urljoin(node.url, to))
    return f"{node.url}{parts.path}" + (f"?{parts.query}" if parts.query else "")


def given(node: Node, form: dict[str, str], headers: dict[str, str] | None = None) -> dict[str, str]:
    status, text, _ = Caller().ask(f"{node.url}/token", form, headers)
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
