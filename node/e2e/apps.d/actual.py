"""Actual Budget."""

import re

from app import App, User
from home import Home


class Actual(App):
    name = "Eva Example"
    no_start_url = "its sign-in page starts the flow with a POST request"
    no_email = "it stores only a username and a display name"
    no_roles = "it reads no groups; the first user becomes the owner"
    no_rp_logout = "signing out only discards its own token"
    no_backchannel_logout = "it has no endpoint for logout tokens"

    token = ""

    def install(self, home: Home) -> str:
        home.npm("@actual-app/sync-server")
        return home.version("@actual-app/sync-server")

    def start(self) -> None:
        bench = self.bench
        bench.add()
        own = {"ACTUAL_HOSTNAME": "127.0.0.1", "ACTUAL_PORT": str(bench.port), "ACTUAL_DATA_DIR": str(bench.scratch)}
        server = bench.home.folder / "node_modules/.bin/actual-server"
        bench.start("actual", server, env=own | bench.environment()).answers(bench.address)

    def begin_sign_in(self) -> None:
        page = self.bench.page
        page.on("request", lambda request: self.remember_token(request.url))
        page.goto(f"{self.bench.address}/login")
        page.get_by_role("button", name="OpenID").or_(page.get_by_role("button", name="Start using")).first.click()

    def remember_token(self, url: str) -> None:
        if "/openid-cb?token=" in url:
            self.token = url.partition("token=")[2]

    def finish_sign_in(self) -> None:
        self.bench.page.get_by_role("button", name="Start fresh").wait_for()

    def user(self) -> User | None:
        # Signing out only deletes the browser's copy of the token, so the page decides whether there is a session.
        page = self.bench.page
        page.goto(self.bench.address)
        button = page.get_by_role("button", name=re.compile("Start fresh|OpenID|Try again"))

        def has_loaded() -> bool:
            # The page's own status check sometimes fails after many page loads in quick succession.
            if button.inner_text() != "Try again":
                return True
            page.wait_for_timeout(10_000)
            page.goto(self.bench.address)
            return False

        self.bench.wait(has_loaded, "the page cannot reach its server")
        if "OpenID" in button.inner_text():
            return None
        session = page.request.get(f"{self.bench.address}/account/validate", headers={"x-actual-token": self.token})
        return User(session.json()["data"]["displayName"])

    def sign_out(self) -> None:
        page = self.bench.page
        page.get_by_text("Server online").click()
        page.get_by_text("Sign out").click()
        page.get_by_role("button", name="OpenID").wait_for()
