"""Checks what happens to imported subjects, factors, secrets and rules when they are used, changed and deleted."""

import html
import json
import re
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qs, quote_plus, urlsplit

import jwt
from moving import TIMEOUT_S, Move, Totp, User

NEW_PASSWORD = "another long password"


class LogoutReceiver(BaseHTTPRequestHandler):
    """An app's back-channel logout endpoint."""

    token = ""

    def do_POST(self) -> None:
        LogoutReceiver.token = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())["logout_token"][0]
        self.send_response_only(200)
        self.end_headers()


def call(move: Move, path: str, client: str, secret: str | None = None, **form: str) -> Any:
    """A request that an app authenticates with its secret."""
    app = move.session()
    del app.headers["Origin"]
    return app.post(move.origin + path, data=form, auth=(client, quote_plus(secret or move.secrets[client])), timeout=TIMEOUT_S)


def is_active(move: Move, client: str, token: str) -> bool:
    return bool(call(move, "/introspect", client, token=token).json()["active"])


def subjects(move: Move, client: str) -> set[str]:
    """The `sub` values that an app receives for the last sign-in, by every route."""
    refreshed = call(move, "/token", client, grant_type="refresh_token", refresh_token=move.tokens["refresh_token"])
    assert refreshed.ok, refreshed.text
    tokens = [response[name] for response in (move.tokens, refreshed.json()) for name in ("id_token", "access_token")]
    move.tokens = refreshed.json()
    claims = [jwt.decode(token, options={"verify_signature": False}) for token in tokens]
    claims.append(call(move, "/introspect", client, token=move.tokens["access_token"]).json())
    bearer = {"Authorization": f"Bearer {move.tokens['access_token']}"}
    claims.append(move.session().get(f"{move.origin}/userinfo", headers=bearer, timeout=TIMEOUT_S).json())
    return {one["sub"] for one in claims}


def keep_subjects(move: Move, user: User, subs: dict[str, str]) -> None:
    """Renames the user, and then replaces them with a new user of the same name."""
    move.command("user", "rename", user.name, "renamed")
    for client, sub in subs.items():
        with HTTPServer(("127.0.0.1", 0), LogoutReceiver) as receiver:
            receiver.timeout, LogoutReceiver.token = TIMEOUT_S, ""
            move.command("app", "set", client, f"backchannel_logout_uri=http://127.0.0.1:{receiver.server_port}/")
            assert move.sign_in(replace(user, name="renamed"), client)
            assert subjects(move, client) == {sub}, client
            move.browser.get(f"{move.origin}/ui/sign-out", params={"id_token_hint": move.tokens["id_token"]}, timeout=TIMEOUT_S)
            receiver.handle_request()
            move.command("app", "set", client, "backchannel_logout_uri=")
        assert jwt.decode(LogoutReceiver.token, options={"verify_signature": False})["sub"] == sub, client
        refreshed = call(move, "/token", client, grant_type="refresh_token", refresh_token=move.tokens["refresh_token"])
        assert refreshed.json()["error"] == "invalid_grant", client
    move.ok("tokens, userinfo, introspection and logout use the former sub after a rename")
    assert move.sign_in(replace(user, name="renamed"), client)
    assert is_active(move, client, move.tokens["access_token"])
    move.command("user", "delete", "renamed", "--yes")
    assert not is_active(move, client, move.tokens["access_token"])
    assert not json.loads(move.command("import", move.source, move.files, "--plan", "--json"))["has_changes"]
    move.command("user", "add", user.name, f"password={NEW_PASSWORD}", "--confirm", "reused-name")
    move.expect_refusal(user, client, "with the credentials of the deleted user")
    for client, sub in subs.items():
        assert move.sign_in(User(user.name, NEW_PASSWORD), client)
        assert sub not in subjects(move, client)
    move.ok("a new user of the same name gets other subjects")


def rotate_secret(move: Move, user: User, client: str) -> None:
    """The imported secret is valid for the grace period of one rotation, whether or not the app has used it."""
    imported = move.secrets[client]
    for expected in (200, 401):
        move.secrets[client] = json.loads(move.command("app", "secret", client, "--json"))["client_secret"]
        assert call(move, "/introspect", client, imported, token="none").status_code == expected
        assert move.sign_in(user, client)
    move.ok(f"rotation revokes the imported secret of {client}")


def replace_totp(move: Move, user: User, client: str) -> None:
    """Replaces an authenticator app that has other parameters with a standard one."""
    assert move.sign_in(user, client)
    url, form = f"{move.origin}/ui/account/authenticator", {"shown_user": user.name}
    page = move.browser.post(url, data=form, timeout=TIMEOUT_S).text
    secret, hidden = (html.unescape(re.findall(pattern, page)[0]) for pattern in ("<code>(.*?)</code>", 'name="hidden" value="(.*?)"'))
    totp = Totp(secret.replace(" ", "").upper())
    assert move.browser.post(f"{url}/confirm", data=form | {"hidden": hidden, "code": totp.code()}, timeout=TIMEOUT_S).ok
    move.expect_refusal(user, client, "with the replaced authenticator app")
    move.expect(replace(user, totp=totp), client, acr="2")


def reset_factors(move: Move, user: User, client: str) -> None:
    move.command("user", "reset-factors", user.name)
    move.expect_refusal(replace(user, password=None), client, "with a passkey that was reset")
    if user.password:
        move.expect_refusal(replace(user, passkey=None), client, "with only a password after a reset")


def visit(move: Move, user: User, host: str) -> str | None:
    """Acts as the proxy of a forward auth app. Returns `Remote-User` if the user is admitted."""
    forwarded = {"X-Forwarded-Proto": "https", "X-Forwarded-Host": host, "X-Forwarded-Method": "GET", "X-Forwarded-Uri": "/"}

    def forward(path: str, previous: Any = None) -> Any:
        cookies = "; ".join(f"{cookie.name}={cookie.value}" for cookie in previous.cookies) if previous is not None else None
        headers = forwarded | {"Accept": "text/html", "Origin": None, "Cookie": cookies}
        return move.session().get(move.origin + path, headers=headers, allow_redirects=False, timeout=TIMEOUT_S)

    check = f"/forward-auth/{host}/check"
    first = forward(check)
    assert first.status_code == 303, first.text
    callback = move.follow(move.session(), first, user, f"https://{host}/.symbolon/callback")
    if callback is None:
        return None
    admitted = forward(check, forward(f"/.symbolon/callback?{urlsplit(callback).query}", first))
    assert admitted.status_code == 200, admitted.text
    return str(admitted.headers["Remote-User"])
