"""Keycloak as an identity broker, with a downstream client that shows Keycloak's session."""

import base64
import json
from urllib.parse import parse_qs, urlsplit

from app import App, User
from harness.install import Home
from harness.processes import run

VERSION = "26.7.3"
PROTOCOL = "/realms/test/protocol/openid-connect"
QUICK_START = "-XX:TieredStopAtLevel=1"


class Keycloak(App):
    name = "Eva Example"
    roles = ("keycloak-users", "default roles")
    # The downstream client's token for the current session; empty until it has asked for one.
    access_token = ""

    def install(self, home: Home) -> str:
        home.maven("org.keycloak", "keycloak-quarkus-dist", VERSION)
        return VERSION

    def start(self) -> None:
        bench = self.bench
        bench.add("realm=test")
        self.client_url = f"{bench.address}/realms/test"
        own = {"KC_BOOTSTRAP_ADMIN_USERNAME": "root", "KC_BOOTSTRAP_ADMIN_PASSWORD": "long-enough-1", "JAVA_OPTS_APPEND": QUICK_START}
        options = ["--http-host=127.0.0.1", f"--http-port={bench.port}", "--db=dev-mem"]
        server = bench.start("keycloak", bench.home.bin / "kc.sh", "start-dev", *options, env=own | bench.environment())
        server.answers(f"{bench.address}/realms/master")

        # kcadm.sh stores its credentials in Java's home directory.
        env = {"KC_OPTS": f"{QUICK_START} -Duser.home={bench.scratch}"}
        kcadm = bench.home.bin / "kcadm.sh"
        credentials = ["--realm", "master", "--user", "root", "--password", "long-enough-1"]
        run(kcadm, "config", "credentials", "--server", bench.address, *credentials, env=env)
        client = {"clientId": "downstream", "publicClient": True, "redirectUris": [self.client_url]}
        run(kcadm, "create", "realms", "-b", json.dumps({"realm": "test", "enabled": True, "clients": [client]}), env=env)
        bench.shell("kcadm.sh", env)

    def begin_sign_in(self) -> None:
        self.access_token = ""
        super().begin_sign_in()
        self.bench.page.click("#social-symbolon")

    def finish_sign_in(self) -> None:
        self.bench.page.wait_for_url(lambda url: url.startswith(self.bench.start_url), wait_until="commit")

    def tokens(self) -> dict[str, str]:
        """The downstream client's tokens from a silent sign-in; empty if Keycloak has no session."""
        query = f"client_id=downstream&response_type=code&scope=openid&prompt=none&redirect_uri={self.client_url}"
        result = parse_qs(urlsplit(self.bench.get(f"{PROTOCOL}/auth?{query}").headers["location"]).query)
        if result.get("error") == ["login_required"]:
            return {}
        form = f"client_id=downstream&grant_type=authorization_code&code={result['code'][0]}&redirect_uri={self.client_url}"
        return self.bench.post_form(f"{self.bench.address}{PROTOCOL}/token", form)

    def user(self) -> User | None:
        # A silent sign-in changes the session, and would race with a back-channel logout. Userinfo only reads it.
        if not (self.access_token and self.bench.get(f"{PROTOCOL}/userinfo", self.access_token).ok):
            self.access_token = self.tokens().get("access_token", "")
        if not self.access_token:
            return None
        claims = json.loads(base64.urlsafe_b64decode(self.access_token.split(".")[1] + "=="))
        has_role = "keycloak-users" in claims["realm_access"]["roles"]
        return User(claims["name"], claims["email"], "keycloak-users" if has_role else "default roles")

    def sign_out(self) -> None:
        query = f"id_token_hint={self.tokens()['id_token']}&post_logout_redirect_uri={self.client_url}"
        self.bench.page.goto(f"{self.bench.address}{PROTOCOL}/logout?{query}")
