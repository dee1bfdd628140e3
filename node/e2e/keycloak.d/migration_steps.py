"""The steps of the suite: sign in at Keycloak, export, import, and sign in at Symbolon."""

import hmac
import json
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from harness.install import Home
from harness.network import free_port
from harness.processes import START_S, Program, run
from migration_realm import PASSWORD, REALM, SECRETS, VERSION, java_environment, realm
from migration_spa import check_adapters
from playwright.sync_api import expect, sync_playwright

TIMEOUT_S = 90
# What each user signs in with. `paul` first signs in at Symbolon, because Keycloak would upgrade his PBKDF2 hash.
METHODS = {"ada": "password", "tom": "totp", "pia": "passkey", "wes": "security key"}
# The claims that must not change.
CLAIMS = ["iss", "sub", "azp", "preferred_username", "name", "given_name", "family_name", "email", "email_verified"]
CLAIMS += ["groups", "team", "realm_access", "resource_access"]


def totp(secret: str, step: int) -> str:
    digest = hmac.digest(secret.encode(), step.to_bytes(8, "big"), "sha1")
    offset = digest[-1] & 15
    return f"{(int.from_bytes(digest[offset : offset + 4], 'big') & 0x7FFFFFFF) % 10**6:06}"


def unordered(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: unordered(item) for name, item in value.items()}
    return sorted(value) if isinstance(value, list) else value


@contextmanager
def server(command: list[str | Path], env: dict[str, str], log: Path, url: str) -> Iterator[None]:
    """Runs a server, and waits until `url` responds."""
    with Program(log, command, env) as program:
        program.answers(url, 2 * START_S)
        yield


class Migration:
    """`state` is what the Symbolon half needs from the Keycloak half: ports, the users' authenticators, and claims."""

    def __init__(self, home: Path, browser: Any, state: dict[str, Any]):
        self.home, self.browser, self.state = home, browser, state
        self.ports: dict[str, int] = state["ports"]
        self.origin = f"http://localhost:{self.ports['provider']}"
        self.issuer = f"{self.origin}/realms/{REALM}"
        self.results = home / "results"

    def start_apps(self, stack: ExitStack) -> None:
        for app, secret in SECRETS.items():
            script, port = Path(__file__).with_name("migration_apps.py"), str(self.ports[app])
            command: list[str | Path] = [sys.executable, script, app, port, self.issuer, secret]
            stack.enter_context(server(command, {}, self.results / f"{app}.log", f"http://localhost:{port}/ready"))

    @contextmanager
    def visit(self, user: str, app: str) -> Iterator[Any]:
        """Starts a sign-in in a new browser profile that has the user's passkeys."""
        context = self.browser.new_context()
        context.set_default_timeout(TIMEOUT_S * 1000)
        page = context.new_page()
        devtools = context.new_cdp_session(page)
        devtools.send("WebAuthn.enable")
        options = {"protocol": "ctap2", "transport": "internal", "hasResidentKey": True}
        options_verified = {**options, "hasUserVerification": True, "isUserVerified": True}
        device = devtools.send("WebAuthn.addVirtualAuthenticator", {"options": options_verified})
        for credential in self.state["passkeys"].get(user, []):
            devtools.send("WebAuthn.addCredential", device | {"credential": credential})
        try:
            page.goto(f"http://{app}.test:{self.ports[app]}/", wait_until="commit")
            yield page
            self.state["passkeys"][user] = devtools.send("WebAuthn.getCredentials", device)["credentials"]
        except Exception:
            print(f"{user} at {page.url}:\n{page.locator('body').inner_text()}", file=sys.stderr)
            raise
        finally:
            context.close()

    def next_code(self) -> str:
        """A code of tom's authenticator app that was not used before."""
        step = max(self.state["totp_step"] + 1, int(time.time()) // 30)
        time.sleep(max(0, (step - 1) * 30 + 1 - time.time()))
        self.state["totp_step"] = step
        return totp(self.state["totp_secret"], step)

    def result(self, page: Any) -> Any:
        result = json.loads(page.locator("#result").inner_text())
        assert "error" not in result, result
        return result

    def service_token(self) -> Any:
        with urlopen(f"http://localhost:{self.ports['shop']}/service", timeout=TIMEOUT_S) as response:
            return json.load(response)


class KeycloakHalf(Migration):
    def run(self) -> None:
        home = Home(self.home / "server")
        home.maven("org.keycloak", "keycloak-quarkus-dist", VERSION)
        shutil.rmtree(home.folder / "data", ignore_errors=True)
        env = java_environment(home.folder) | {"KC_BOOTSTRAP_ADMIN_USERNAME": "root", "KC_BOOTSTRAP_ADMIN_PASSWORD": PASSWORD}
        options = ["--http-host=127.0.0.1", f"--http-port={self.ports['provider']}"]
        with server([home.bin / "kc.sh", "start-dev", *options], env, self.results / "keycloak.log", f"{self.origin}/realms/master"):
            self.create_realm()
            self.enroll()
            for user in METHODS:
                self.state["claims"][user] = {app: self.sign_in(user, app) for app in SECRETS}
                print(f"ok  Keycloak: {user} signs in to both apps ({METHODS[user]})", flush=True)
            self.state["service"] = self.service_token()
            self.state["paul"] = self.admin("GET", f"/{REALM}/users?username=paul")[0]["id"]
            partial = self.admin("POST", f"/{REALM}/partial-export?exportClients=true&exportGroupsAndRoles=true")
            (self.results / "partial-export.json").write_text(json.dumps(partial, indent=2))
            with urlopen(f"{self.issuer}/.well-known/openid-configuration") as response:
                self.state["discovery"] = json.load(response)
        run(home.bin / "kc.sh", "export", "--realm", REALM, "--dir", self.results / "export", env=java_environment(home.folder))
        (self.results / "state.json").write_text(json.dumps(self.state, indent=2))
        print("ok  Keycloak: stopped and exported", flush=True)

    def admin(self, method: str, path: str, body: Any = None) -> Any:
        form = urlencode({"grant_type": "password", "client_id": "admin-cli", "username": "root", "password": PASSWORD})
        with urlopen(f"{self.origin}/realms/master/protocol/openid-connect/token", form.encode()) as response:
            headers = {"authorization": f"Bearer {json.load(response)['access_token']}", "content-type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        with urlopen(Request(f"{self.origin}/admin/realms{path}", data, headers, method=method)) as response:
            return json.loads(response.read() or "null")

    def create_realm(self) -> None:
        self.admin("POST", "", realm(self.ports))
        # The default flow does not offer security keys as a second factor.
        path = f"/{REALM}/authentication/flows/browser/executions"
        step = next(step for step in self.admin("GET", path) if step.get("providerId") == "webauthn-authenticator")
        self.admin("PUT", path, step | {"requirement": "ALTERNATIVE"})

    def enter_password(self, page: Any, user: str) -> None:
        page.fill("#username", user)
        page.fill("#password", PASSWORD)
        page.click("#kc-login")

    def enroll(self) -> None:
        with self.visit("tom", "wiki") as page:
            self.enter_password(page, "tom")
            self.state["totp_secret"] = page.locator("#totpSecret").input_value()
            page.fill("#totp", self.next_code())
            page.fill("#userLabel", "Phone")
            page.click("#saveTOTPBtn")
            self.result(page)
        for user in ("pia", "wes"):
            with self.visit(user, "wiki") as page:
                page.on("dialog", lambda dialog: dialog.accept("Laptop"))
                self.enter_password(page, user)
                page.wait_for_selector("#registerWebAuthn")
                page.wait_for_load_state()
                page.click("#registerWebAuthn")
                self.result(page)

    def sign_in(self, user: str, app: str) -> Any:
        with self.visit(user, app) as page:
            # The username field offers the passkey, and the virtual authenticator accepts at once.
            if METHODS[user] != "passkey":
                self.enter_password(page, user)
            if METHODS[user] == "totp":
                page.fill("#otp", self.next_code())
                page.click("#kc-login")
            if METHODS[user] == "security key":
                page.wait_for_url("**/login-actions/**")
                page.click("#authenticateWebAuthnButton")
            return self.result(page)


class SymbolonHalf(Migration):
    def run(self, symbolon: Path, launch: Callable[[str], Any]) -> None:
        directory = self.home / "node"
        shutil.rmtree(directory, ignore_errors=True)
        run(symbolon, "init", directory, "--listen", f"127.0.0.1:{self.ports['provider']}")
        self.config = directory / "symbolon.toml"
        options = {"HTTP__PLAIN": "true", "HTTP__ADDRESS": self.origin, "CLUSTER__ISSUER": self.origin}
        self.symbolon, self.env = symbolon, {f"SYMBOLON_{name}": value for name, value in options.items()}
        with server([symbolon, "serve", "--config", self.config], self.env, self.results / "symbolon.log", f"{self.origin}/readyz"):
            print(self.command("import", "keycloak", self.results / "export", "--yes"), flush=True)
            imported = self.snapshot()
            self.command("import", "keycloak", self.results / "export", "--yes")
            assert self.snapshot() == imported, "the second import changed something"
            print("ok  Symbolon: imported, and a second import changes nothing", flush=True)
            differences = [difference for user in METHODS for difference in self.compare(user)]
            assert not differences, "\n".join(["claims changed:", *differences])
            self.check_other_users()
            token = self.service_token()
            for claim in ("sub", "azp", "realm_access", "resource_access"):
                assert unordered(token[claim]) == unordered(self.state["service"][claim]), token
            print("ok  Symbolon: the service account gets a token with its roles", flush=True)
            check_adapters(launch, self.home, self.origin, self.state["claims"]["ada"]["wiki"]["id_token"]["sub"])

    def command(self, *arguments: str | Path) -> str:
        return run(self.symbolon, *arguments, "--config", self.config, env=self.env)

    def snapshot(self) -> list[Any]:
        return [json.loads(self.command(kind, "list", "--json")) for kind in ("user", "group", "client", "scope")]

    def enter_password(self, page: Any, user: str) -> None:
        page.locator("input[autocomplete~=username]").fill(user)
        page.get_by_label("Password", exact=True).fill(PASSWORD)
        page.get_by_role("button", name="Sign in", exact=True).click()

    def sign_in(self, user: str, app: str) -> Any:
        method = METHODS.get(user, "password")
        with self.visit(user, app) as page:
            if method != "passkey":
                self.enter_password(page, user)
            if method == "totp":
                page.get_by_role("heading", name="Enter your code").wait_for()
                page.fill("#code", self.next_code())
                page.keyboard.press("Enter")
            if method == "security key":
                page.get_by_role("heading", name="Use your passkey").wait_for()
                page.wait_for_load_state()
                page.get_by_role("button", name="Use a passkey").click()
            return self.result(page)

    def compare(self, user: str) -> Iterator[str]:
        """Signs the user in to both apps, and yields each claim from Keycloak that now has another value."""
        for app in SECRETS:
            after = self.sign_in(user, app)
            for place, before in self.state["claims"][user][app].items():
                for claim in (claim for claim in CLAIMS if claim in before):
                    if unordered(before[claim]) != unordered(after[place].get(claim)):
                        yield f"{user}, {app}, {place}, {claim}: was {before[claim]}, is {after[place].get(claim)}"
        print(f"ok  Symbolon: {user} signs in to both apps ({METHODS[user]})", flush=True)

    def check_other_users(self) -> None:
        for app in SECRETS:
            assert self.sign_in("paul", app)["id_token"]["sub"] == self.state["paul"]
        print("ok  Symbolon: paul signs in with a PBKDF2 hash, and again after its upgrade", flush=True)
        for user, reason in {"dora": "disabled", "tess": "temporary password", "otto": "must enroll TOTP"}.items():
            with self.visit(user, "wiki") as page:
                self.enter_password(page, user)
                expect(page.get_by_role("alert").first).to_be_visible(timeout=TIMEOUT_S * 1000)
                assert page.url.startswith(self.origin), page.url
            print(f"ok  Symbolon: {user} cannot sign in ({reason})", flush=True)


def run_suite(symbolon: Path | None, chromium: str, home: Path, reuse: bool) -> None:
    saved = home / "results/state.json"
    state: dict[str, Any]
    if reuse:
        if not saved.exists():
            sys.exit("keycloak: there is no export to reuse; run the suite without --reuse first")
        state = json.loads(saved.read_text())
    else:
        shutil.rmtree(saved.parent, ignore_errors=True)
        saved.parent.mkdir(parents=True)
        ports = {name: free_port() for name in ("provider", *SECRETS)}
        state = {"ports": ports, "passkeys": {}, "claims": {}, "totp_step": 0}
    with sync_playwright() as playwright, ExitStack() as stack:

        def launch(hosts: str) -> Any:
            return playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox", f"--host-resolver-rules={hosts}"])

        # The apps have host names, because an app with a loopback redirect URI would have to use PKCE.
        browser = launch("MAP *.test 127.0.0.1")
        stack.callback(browser.close)
        Migration(home, browser, state).start_apps(stack)
        if not reuse:
            KeycloakHalf(home, browser, state).run()
        if symbolon:
            SymbolonHalf(home, browser, state).run(symbolon, launch)
