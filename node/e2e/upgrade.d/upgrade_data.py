"""The users, apps and credentials of a cluster, and checks that they work on a node."""

import base64
import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from harness.checks import until
from harness.flows import BACK, PASSWORD, authorize, create_app_password, forward_auth, sign_in
from harness.nodes import Node
from harness.receiver import Receiver
from harness.web import Caller, basic

# Longer than any case, so that a rejected token was revoked and has not merely expired.
TOKEN_LIFETIME = "access_token_ttl_s=3600"


@dataclass
class Credentials:
    """A user's credentials of each kind, and a service's token."""

    user: str
    browser: Caller
    access_token: str
    refresh_token: str
    api_token: str
    app_password: str
    service_token: str


class Apps:
    """A service, a web app that sends no PKCE challenge, and a site behind forward auth."""

    def __init__(self, node: Node) -> None:
        service = node.change("app", "add", "shop", "grant_types=client_credentials", "introspects_all=true", TOKEN_LIFETIME)
        self.service = basic("shop", service["client_secret"])
        web = node.change("app", "add", "notes", BACK, "scope=openid offline_access", TOKEN_LIFETIME)
        self.web_secret = str(web["client_secret"])
        self.web = basic("notes", self.web_secret)
        node.change("app", "add", "wiki", "https://wiki.example", "protect=true")

    def request_token(self, node: Node) -> tuple[int, Any]:
        return post(node, "/token", {"grant_type": "client_credentials"}, self.service)

    def introspect(self, node: Node, token: str) -> tuple[int, Any]:
        return post(node, "/introspect", {"token": token}, self.service)

    def service_token(self, node: Node) -> str:
        status, body = self.request_token(node)
        assert status == 200, f"{node.name} issued no token: {status} {body}"
        return str(body["access_token"])

    def is_active(self, node: Node, token: str) -> bool:
        status, body = self.introspect(node, token)
        assert status == 200, f"{node.name} did not introspect a token: {status} {body}"
        return bool(body["active"])

    def add_user(self, node: Node, user: str) -> Credentials:
        node.change("user", "add", user, "--group", "admins", typed=PASSWORD + "\n")
        browser = Caller()
        tokens = sign_in(node, browser, "notes", user, secret=self.web_secret)
        app_password = create_app_password(node, browser, "wiki")
        api_token = node.change("token", "create", user, "--role", "admin", "--owner", user)["token"]
        return Credentials(user, browser, tokens["access_token"], tokens["refresh_token"], api_token, app_password, self.service_token(node))

    def revoke(self, node: Node, credentials: Credentials) -> None:
        """The user is enabled again, so that only the revocation can reject their credentials."""
        node.command("user", "disable", credentials.user)
        node.command("user", "enable", credentials.user)
        status, text, _ = Caller().ask(f"{node.url}/revoke", {"token": credentials.service_token}, self.service)
        assert status == 200, f"{node.name} did not revoke a token: {status} {text}"

    def expect(self, node: Node, credentials: Credentials, is_valid: bool) -> None:
        """Each credential must be accepted, or each must be rejected. An unavailable node is neither."""
        refresh = {"grant_type": "refresh_token", "refresh_token": credentials.refresh_token}
        found = {
            "access token": self.is_active(node, credentials.access_token),
            "service token": self.is_active(node, credentials.service_token),
            "refresh token": post(node, "/token", refresh, self.web)[0],
            "session": credentials.browser.ask(f"{node.url}/ui/account")[0],
            "API token": node.http.request("/api/admin/users", headers={"Authorization": f"Bearer {credentials.api_token}"}).status,
            "app password": forward_auth(node, "wiki", basic(credentials.user, credentials.app_password)),
        }
        expected = [True, True, 200, 200, 200, 200] if is_valid else [False, False, 400, 303, 401, 401]
        assert list(found.values()) == expected, f"{credentials.user}'s credentials should be {'valid' if is_valid else 'revoked'} on {node.name}: {found}"

    def code_request(self, issuer: Node, user: str) -> dict[str, str]:
        """Signs a user in without PKCE, and returns the form that redeems the code."""
        code = authorize(issuer, Caller(), user, {"client_id": "notes", "redirect_uri": BACK, "response_type": "code", "scope": "openid"})
        return {"grant_type": "authorization_code", "code": code, "redirect_uri": BACK}

    def expect_code_flow(self, issuer: Node, redeemer: Node, user: str) -> None:
        """A code from one node works on another, and only once."""
        form = self.code_request(issuer, user)
        status, tokens = post(redeemer, "/token", form, self.web)
        assert status == 200, f"{redeemer.name} did not redeem a code of {issuer.name}: {status} {tokens}"

        header = json.loads(base64.urlsafe_b64decode(tokens["id_token"].split(".")[0] + "=="))
        published = [key["kid"] for key in issuer.http.request("/jwks").json()["keys"]]
        assert header["kid"] in published, f"{issuer.name} does not publish the signing key of {redeemer.name}"
        assert self.is_active(issuer, tokens["access_token"]), f"{issuer.name} rejects a token of {redeemer.name}"

        status, refusal = post(issuer, "/token", form, self.web)
        assert (status, refusal.get("error")) == (400, "invalid_grant"), f"{issuer.name} answered a code that {redeemer.name} had redeemed: {status}"

    def retried_code_flow(self, issuer: Node, redeemer: Node, user: str) -> str:
        """Redeems a code on another node, or after a 503 on its issuer. Returns the access token."""
        form = self.code_request(issuer, user)
        status, tokens = post(redeemer, "/token", form, self.web)
        if status == 503:
            status, tokens = post(issuer, "/token", form, self.web)
        assert status == 200, f"neither {redeemer.name} nor {issuer.name} redeemed a code of {issuer.name}: {status} {tokens}"
        return str(tokens["access_token"])


class Integrations:
    """A SCIM source, whose users must reach a provisioned app and a webhook's receiver."""

    def __init__(self, node: Node, receiver: Receiver, owner: str) -> None:
        self.receiver = receiver
        self.created: list[str] = []
        node.change("settings", "set", "upstream.work", "title=Work", f"issuer={receiver.url}", "client_id=c", "new_users=yes", "client_secret=-", typed="secret\n")
        node.change("settings", "set", "scim.work", "provider=work")
        node.change("webhook", "add", "hr", f"url={receiver.url}/hooks", "events+=user.created")
        node.change("app", "add", "desk", BACK)
        node.change("settings", "set", "provisioning.desk", f"url={receiver.url}/scim", "token=-", typed="secret\n")
        node.change("provisioning", "approve", "desk", "--yes")
        self.token = node.change("scim", "token", "work", "--owner", owner)["token"]

    def create_users(self, nodes: Sequence[Node]) -> None:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/scim+json"}
        for node in nodes:
            name = f"scim-{len(self.created)}-on-{node.name}"
            user = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": name, "externalId": name}
            reply = node.http.request("/scim/v2/Users", user, headers)
            assert reply.status == 201, f"{node.name} did not create {name}: {reply.text}"
            self.created.append(name)

    def wait_for_deliveries(self) -> None:
        for path in ("/scim/Users", "/hooks"):
            until(f"{path} has received {self.created}", lambda: all(self.receiver.has_received(path, name) for name in self.created))


def post(node: Node, path: str, form: dict[str, str], client: dict[str, str]) -> tuple[int, Any]:
    status, text, _ = Caller().ask(node.url + path, form, client)
    return status, json.loads(text)


def user_names(node: Node) -> set[str]:
    return {user["username"] for user in node.command("user", "list")}
