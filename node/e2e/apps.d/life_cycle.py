"""The steps that every app goes through: sign-in, demotion, sign-out at the app, and sign-out at Symbolon."""

import time
from collections.abc import Callable

from app import App, User
from bench import ACCESS_DENIED, EMAIL
from pair import NAMES, Pair


def run_app(app: App, note: bool) -> bool:
    """Installs, starts and tests an app, and prints the result."""
    bench, cycle = app.bench, LifeCycle(app)
    try:
        version = app.install(bench.home)
        began = time.monotonic()
        cycle.step = "start"
        app.start()
        cycle.run()
    except Exception as error:
        print(f"FAILED {bench.name}, {cycle.step}: {str(error).strip()[:1500]}", *cycle.lines, sep="\n", flush=True)
        bench.show_where()
        return False
    print(f"ok     {bench.name} {version} ({time.monotonic() - began:.0f} s)", *cycle.lines, sep="\n", flush=True)
    if note:
        bench.note(version)
    return True


class LifeCycle:
    """Runs the steps for one app. Where an app declares a missing feature, the step checks that it is missing."""

    def __init__(self, app: App):
        self.app, self.bench = app, app.bench
        self.step = "install"
        self.lines: list[str] = []

    def run(self) -> None:
        steps: dict[str, Callable[[], str]] = {
            "sign-in": self.first_sign_in,
            "demotion": self.demotion,
            "sign-out at the app": self.sign_out_at_app,
            "sign-out at Symbolon": self.sign_out_at_symbolon,
            "app-specific": self.app.check_more,
            "failover": self.failover,
        }
        for self.step, step in steps.items():
            if result := step():
                self.lines.append(f"       {self.step}: {result}")
        unsupported = {
            "start URL": self.app.no_start_url,
            "name": self.app.no_name,
            "email": self.app.no_email,
            "roles": self.app.no_roles,
            "RP-initiated logout": self.app.no_rp_logout,
            "id_token_hint": self.app.no_id_token_hint,
            "back-channel logout": self.app.no_backchannel_logout,
        }
        self.lines += [f"       UNSUPPORTED {feature}: {reason}" for feature, reason in unsupported.items() if reason]

    def first_sign_in(self) -> str:
        assert self.bench.start_url or self.app.no_start_url, "the recipe has no `start`"
        assert bool(self.app.roles[0]) != bool(self.app.no_roles), "roles and no_roles disagree"
        user = self.sign_in(self.app.roles[0])
        return ", ".join(filter(None, [user.name, user.email, user.role]))

    def demotion(self) -> str:
        if self.app.refusal:
            # A default access rule must not hide whether the app refuses the user itself.
            self.bench.server.command("app", "set", self.bench.name, "for=*")
        results = []
        for group, role in zip(self.bench.groups, self.app.roles[1:], strict=True):
            self.bench.server.command("group", "remove-member", group, "eva")
            results.append(f"without {group}, {self.expect_refusal() if role is None else self.sign_in(role).role}")
        for group in self.bench.groups:
            self.bench.server.command("group", "add-member", group, "eva")
        self.sign_in(self.app.roles[0])
        return "; ".join([*results, "restored"])

    def sign_out_at_app(self) -> str:
        app, bench = self.app, self.bench
        has_session = self.session_probe()
        if app.no_rp_logout:
            app.sign_out()
        else:
            self.follow_rp_logout()
            bench.wait(lambda: not has_session(), "the Symbolon session continues")
        bench.wait(lambda: app.user() is None, "the app's session continues")
        if app.no_rp_logout:
            assert has_session(), "the Symbolon session ended, although the app declares no_rp_logout"
            return "the app's session ended"
        return "both sessions ended, and the browser returned to the app"

    def follow_rp_logout(self) -> None:
        """Signs out at the app, and waits until the browser has returned from Symbolon."""
        bench, page = self.bench, self.bench.page
        requested: list[str] = []
        page.on("request", lambda request: requested.append(request.url))

        def has_returned() -> bool:
            return page.url.startswith(bench.address) and any(url.startswith(f"{bench.server.issuer}/ui/sign-out") for url in requested)

        # The page keeps the app's URL during redirects, so only a new navigation shows that they have ended.
        with page.expect_event("framenavigated", lambda frame: frame == page.main_frame and has_returned()):
            self.app.sign_out()
            if self.app.no_id_token_hint:
                page.wait_for_url(lambda url: url.startswith(bench.server.issuer))
                page.click("form[action$='/ui/sign-out'] button")
                page.click(f"a[href^='{bench.address}']")
        page.wait_for_load_state()

    def sign_out_at_symbolon(self) -> str:
        app, bench = self.app, self.bench
        self.sign_in(app.roles[0])
        has_session = self.session_probe()
        tab = bench.page.context.new_page()
        tab.goto(f"{bench.server.issuer}/ui/sign-out")
        with tab.expect_navigation():
            tab.click("form[action$='/ui/sign-out'] button")
        tab.close()
        assert not has_session(), "the Symbolon session continues"
        if app.no_backchannel_logout:
            assert app.user(), "the app's session ended, although the app declares no_backchannel_logout"
        else:
            bench.wait(lambda: app.user() is None, "the app's session continues")
        # The browser keeps Symbolon's cookies, so only the sign-out explains the password prompt.
        self.sign_in(app.roles[0], keep_symbolon_cookies=True)
        return f"the app's session {'continued' if app.no_backchannel_logout else 'ended'}, and the next sign-in required the password"

    def failover(self) -> str:
        if not isinstance(self.bench.server, Pair):
            return ""
        for name in NAMES:
            with self.bench.server.killed(name):
                self.sign_in(self.app.roles[0])
        return "signed in with either of two nodes killed"

    def sign_in(self, role: str | None, keep_symbolon_cookies: bool = False) -> User:
        """Signs Eva in with her password in a new browser, and checks what the app reports."""
        app = self.app
        self.authenticate(keep_symbolon_cookies)
        app.finish_sign_in()
        user, expected = app.user(), User("" if app.no_name else app.name, "" if app.no_email else EMAIL, role or "")
        assert user == expected, f"expected {expected}, but the app reports {user}"
        return expected

    def expect_refusal(self) -> str:
        app, bench = self.app, self.bench
        self.authenticate(keep_symbolon_cookies=False)
        if app.refusal:
            bench.wait(app.is_refused, "the app did not refuse the user")
        else:
            bench.page.locator(ACCESS_DENIED).wait_for()
        assert app.user() is None, "the refused user has a session"
        return "refused by the app" if app.refusal else "refused by Symbolon"

    def authenticate(self, keep_symbolon_cookies: bool) -> None:
        cookies = self.bench.symbolon_cookies() if keep_symbolon_cookies else []
        self.bench.reset_browser()
        self.bench.page.context.add_cookies(cookies)
        self.app.begin_sign_in()
        self.bench.enter_password()

    def session_probe(self) -> Callable[[], bool]:
        """Returns a check of the current Symbolon session. It uses a copy of the cookies, so deleting them does not pass for a sign-out."""
        header = "; ".join(f"{cookie['name']}={cookie['value']}" for cookie in self.bench.symbolon_cookies())
        client = self.bench.playwright.request.new_context(ignore_https_errors=True, extra_http_headers={"cookie": header})

        def has_session() -> bool:
            response = client.get(f"{self.bench.server.issuer}/ui/account", max_redirects=0)
            assert response.status in (200, 302, 303), f"Symbolon's account page returned {response.status}"
            return bool(response.status == 200)

        assert has_session(), "there is no Symbolon session after signing in"
        return has_session
