"""Two apps that were written for Keycloak: `migration_apps.py {wiki,shop} PORT ISSUER SECRET`.

After a sign-in, each shows the claims that it received, as JSON."""

import html
import json
import secrets
import sys
from typing import Any
from urllib.parse import urlencode

import jwt
import requests
from authlib.integrations.flask_client import OAuth
from flask import Flask, redirect, request, session

name, port, issuer, secret = sys.argv[1:]
origin = f"http://{name}.test:{port}"
app = Flask(name)
app.config.update(SECRET_KEY=secrets.token_hex(), SESSION_COOKIE_NAME=name)


def show(result: dict[str, Any]) -> str:
    return f"<!doctype html><title>{name}</title><pre id=result>{html.escape(json.dumps(result))}</pre>"


def wiki() -> None:
    """Authlib, configured with only the issuer. It caches the discovery document and the keys, and uses PKCE."""
    client = OAuth(app).register(
        "keycloak",
        client_id=name,
        client_secret=secret,
        server_metadata_url=f"{issuer}/.well-known/openid-configuration",
        client_kwargs={"scope": "openid profile email", "code_challenge_method": "S256"},
    )

    def callback() -> str:
        tokens = client.authorize_access_token()
        return show({"id_token": tokens["userinfo"], "userinfo": client.userinfo(token=tokens)})

    app.add_url_rule("/", "start", lambda: client.authorize_redirect(f"{origin}/callback"))
    app.add_url_rule("/callback", "callback", callback)


def shop() -> None:
    """Hard-coded endpoints, no PKCE, only the scope `openid`, the secret in the form, and roles from the access token."""
    endpoints = f"{issuer}/protocol/openid-connect"
    keys = jwt.PyJWKClient(f"{endpoints}/certs")
    parameters = {"client_id": name, "redirect_uri": f"{origin}/callback"}

    def verify(token: str, audience: str) -> Any:
        key = keys.get_signing_key_from_jwt(token).key
        return jwt.decode(token, key, algorithms=["RS256"], issuer=issuer, audience=audience, leeway=5)

    def grant(**form: str) -> Any:
        response = requests.post(f"{endpoints}/token", {"client_id": name, "client_secret": secret} | form, timeout=30)
        assert response.ok, response.text
        return response.json()

    def start() -> Any:
        session["state"] = secrets.token_hex()
        query = parameters | {"response_type": "code", "scope": "openid", "state": session["state"]}
        return redirect(f"{endpoints}/auth?{urlencode(query)}")

    def callback() -> str:
        assert request.args["state"] == session.pop("state") and "code" in request.args, request.args
        tokens = grant(grant_type="authorization_code", code=request.args["code"], **parameters)
        access_token = grant(grant_type="refresh_token", refresh_token=tokens["refresh_token"])["access_token"]
        userinfo = requests.get(f"{endpoints}/userinfo", headers={"authorization": f"Bearer {access_token}"}, timeout=30)
        id_token = verify(tokens["id_token"], name)
        return show({"id_token": id_token, "access_token": verify(access_token, "orders"), "userinfo": userinfo.json()})

    app.add_url_rule("/", "start", start)
    app.add_url_rule("/callback", "callback", callback)
    app.add_url_rule("/service", "service", lambda: verify(grant(grant_type="client_credentials")["access_token"], "orders"))


{"wiki": wiki, "shop": shop}[name]()
app.add_url_rule("/ready", "ready", lambda: "ready")
app.register_error_handler(Exception, lambda error: (show({"error": repr(error)}), 500))
app.run("127.0.0.1", int(port))
