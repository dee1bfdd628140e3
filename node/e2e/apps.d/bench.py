"""What each app stands on: a node of Symbolon with a person, a browser, and the settings that `symbolon app add` prints."""

import json
import os
import re
import shutil
import tempfile
import time
import tomllib
from collections.abc import Callable
from contextlib import suppress
from datetime import date
from pathlib import Path
from types import TracebackType
from typing import Any, Self

from harness import ROOT
from harness.flows import PASSWORD as PASSWORD
from harness.install import Home
from harness.network import free_port as free_port
from harness.processes import Program as Program
from harness.processes import attempt, run
from playwright.sync_api import APIResponse, Error, Page, sync_playwright

RECIPES = ROOT / "node/recipes/data"
NAME, EMAIL = "Eva Example", "eva@example.org"
PATIENCE_S = int(os.environ.get("TIMEOUT", "60"))
BROWSER = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
# Pages of some apps load fonts, images or release notes from the internet.
BROWSER += ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"]
# Identifies Symbolon's "access denied" page. The sign-in page has a link with the same ID, but not as a button.
ACCESS_DENIED = "a.btn#refuse"


class Server:
    """A lone node with a certificate of its own authority."""

    def __init__(self, symbolon: Path, home: Path):
        self.symbolon, self.home = symbolon, home
        # The environment of nodes and commands, which sets their clock after `Pair.skip_days`.
        self.clock: dict[str, str] = {}

    def __enter__(self) -> Self:
        self.home.mkdir(parents=True, exist_ok=True)
        # Some apps run as nobody, and have to reach their own files.
        self.folder = Path(tempfile.mkdtemp(prefix="server-", dir=self.home))
        self.node, at = self.folder / "n1", f"127.0.0.1:{free_port()}"
        self.issuer, self.ca = f"https://{at}", self.node / "tls/ca.pem"
        run(self.symbolon, "init", self.node, "--listen", at)
        serve: list[str | Path] = [self.symbolon, "serve", "--config", self.node / "symbolon.toml"]
        self.program = Program(self.folder / "log", serve, {})
        try:
            self.program.answers(f"{self.issuer}/readyz", PATIENCE_S)
            self.add_person()
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.program.end()
        shutil.rmtree(self.folder, ignore_errors=True)

    def add_person(self) -> None:
        fields = [f"name={NAME}", "given_name=Eva", "family_name=Example", f"email={EMAIL}", "email_verified=true"]
        self.command("user", "add", "eva", *fields, text=PASSWORD + "\n")

    def command(self, *arguments: str, text: str = "") -> Any:
        """A command of the operator; gives what it prints."""
        output = run(self.symbolon, "--config", self.node / "symbolon.toml", "--json", *arguments, typed=text, env=self.clock)
        return json.loads(output.strip() or "{}")


class Bench:
    """One app, its settings, and a browser. All that it started ends with it."""

    def __init__(self, name: str, server: Server, chromium: str, apps: Path):
        self.name, self.server, self.chromium = name, server, chromium
        self.home, self.apps = Home(apps / name), apps
        self.programs: list[Program] = []
        self.settings: list[dict] = []
        # The groups that give Eva her roles, most privileged first.
        self.groups: list[str] = []
        self.start_url = ""
        self.port = free_port()
        self.at = f"127.0.0.1:{self.port}"
        self.address = f"http://{self.at}"

    def __enter__(self) -> Self:
        self.scratch = Path(tempfile.mkdtemp(prefix=f"{self.name}-", dir=self.apps))
        self.scratch.chmod(0o755)
        (self.scratch / "certs").mkdir()
        for place in ("certs/symbolon-ca.pem", "ca.pem"):
            shutil.copy(self.server.ca, self.scratch / place)
        self.playwright = sync_playwright().start()
        # Chromium keeps no walls of its own for root.
        args = BROWSER + (["--no-sandbox"] if os.getuid() == 0 else [])
        self.browser = self.playwright.chromium.launch(executable_path=self.chromium, args=args)
        self.page = self.new_page()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: BaseException | TracebackType | None) -> None:
        self.browser.close()
        self.playwright.stop()
        for program in reversed(self.programs):
            program.end()
        if not os.environ.get("KEEP"):
            shutil.rmtree(self.scratch, ignore_errors=True)

    def new_page(self) -> Page:
        page = self.browser.new_context(ignore_https_errors=True, bypass_csp=True).new_page()
        page.set_default_timeout(PATIENCE_S * 1000)
        return page

    def reset_browser(self) -> None:
        """Continues in a browser without cookies or stored data."""
        # Closing a context can hang while its page is loading, so contexts stay open until the browser closes.
        with suppress(Error):
            self.page.goto("about:blank")
        self.page = self.new_page()

    def show_where(self) -> None:
        """Where the browser stands, and the last words of all programs."""
        try:
            shown = " / ".join(self.page.locator("body").inner_text(timeout=2000).split("\n"))
        except Exception:
            shown = ""
        print(f"       at {re.sub('code=[^&]+', 'code=…', self.page.url)}: {shown[:400]}", flush=True)
        if os.environ.get("KEEP"):
            self.page.screenshot(path=self.scratch / "stuck.png")
            print(f"       kept {self.scratch}", flush=True)
        for program in self.programs:
            last = program.said(700).strip().replace("\n", "\n         ")
            print(f"       {program.log.stem}: {last}", flush=True)

    def note(self, version: str) -> None:
        recipe = RECIPES / f"{self.name}.toml"
        tried = f'tried = "{version}, {date.today()}"'
        recipe.write_text(re.sub(r'^tried = ".*"', tried, recipe.read_text(), count=1, flags=re.MULTILINE))

    # The settings.

    def add(self, *fields: str, address: str | None = None, groups: list[str] | None = None) -> None:
        """Registers the app, and adds Eva to the group of each role. Without roles, an access rule limits the app to one group."""
        address = self.address if address is None else address
        # The file as it stands here, so that nobody has to build after a change to it.
        file = RECIPES / f"{self.name}.toml"
        self.groups = groups or [role["group"] for role in tomllib.loads(file.read_text()).get("role", [])]
        if not self.groups:
            self.groups = [f"{self.name}-users"]
            fields = (*fields, f"for={self.groups[0]}")
        for group in self.groups:
            self.server.command("group", "set", group)
        told = self.server.command("app", "add", self.name, *filter(None, [address]), f"recipe={file}", *fields)
        self.settings, self.start_url = told["settings"], told.get("start") or ""
        for group in self.groups:
            self.server.command("group", "add-member", group, "eva")

    def text(self, place: str) -> str:
        """The lines that belong to a place, such as a file."""
        found = [setting["text"] for setting in self.settings if place in setting["where"] and setting["text"]]
        places = ", ".join(setting["where"] for setting in self.settings)
        assert found, f"no settings for {place}, but for: {places}"
        return self.here("\n".join(found))

    def environment(self, *places: str) -> dict[str, str]:
        """The variables that belong to these places."""
        lines = "\n".join(self.text(place) for place in places or ["environment"]).splitlines()
        return {name: value.strip("'") for name, value in (line.split("=", 1) for line in lines if "=" in line)}

    def shell(self, place: str, env: dict[str, str], user: str | None = None) -> str:
        """Runs the lines that belong to a shell."""
        path = f"{self.home.bin}:{os.environ['PATH']}"
        return run("sh", "-euc", self.text(place), env={"PATH": path, **env}, user=user, cwd=self.scratch)

    def here(self, text: str) -> str:
        """The certificate of the authority lies in this test's own folder."""
        folder = str(self.scratch / "certs")
        text = re.sub(r"(?<=[=\" ])/[a-z/]+/symbolon-ca\.pem", f"{folder}/symbolon-ca.pem", text)
        return re.sub(r"=/certs$", f"={folder}", text, flags=re.MULTILINE)

    # The programs.

    def start(self, log: str, *command: str | Path, env: dict[str, str] | None = None, user: str | None = None) -> Program:
        env = {"HOME": str(self.scratch), "PATH": f"{self.home.bin}:{os.environ['PATH']}"} | (env or {})
        self.programs.append(Program(self.scratch / f"{log}.log", list(command), env, user, self.scratch))
        return self.programs[-1]

    def postgres(self, name: str) -> int:
        """A database of this app alone; gives its port. The user has the name of the database, and no password."""
        home, port, data = Home(self.apps / "postgres"), free_port(), self.scratch / "postgres"
        home.conda("postgresql")
        user = "nobody" if os.getuid() == 0 else None
        data.mkdir()
        shutil.chown(data, user or os.getuid())
        run(home.bin / "initdb", "-D", data, "-U", name, "--auth=trust", "-E", "UTF8", user=user, cwd=self.scratch)
        options = ["-h", "127.0.0.1", "-p", str(port), "-k", ""]
        program = self.start("postgres", home.bin / "postgres", "-D", data, *options, "-F", user=user)
        create: list[str | Path] = [home.bin / "createdb", "-h", "127.0.0.1", "-p", str(port), "-U", name, name]
        until(lambda: attempt(*create).returncode == 0, program.said)
        return port

    # The browser.

    def symbolon_cookies(self) -> list[Any]:
        """Symbolon shares its host with the apps, so only the name identifies its cookies."""
        return [cookie for cookie in self.page.context.cookies() if cookie["name"].startswith("__Host-symbolon")]

    def enter_password(self) -> None:
        """Waits for Symbolon's sign-in form, and submits Eva's password."""
        self.page.wait_for_url(lambda url: url.startswith(self.server.issuer))
        self.page.fill("input[name=username]", "eva")
        self.page.fill("input[name=password]", PASSWORD)
        self.page.press("input[name=password]", "Enter")
        has_result = f"issuer => location.origin !== issuer || location.pathname === '/ui/consent' || !!document.querySelector('{ACCESS_DENIED}')"
        self.page.wait_for_function(has_result, arg=self.server.issuer)
        if "/ui/consent" in self.page.url:
            # Symbolon asks for consent before it redirects to a program on the user's machine.
            self.page.get_by_role("button", name="Allow", exact=True).click()

    def get(self, path: str, token: str = "") -> APIResponse:
        """Requests a path of the app with the browser's cookies, without following redirects."""
        headers = {"authorization": f"Bearer {token}"} if token else {}
        return self.page.request.get(self.address + path, headers=headers, max_redirects=0)

    def post_form(self, url: str, form: str) -> dict[str, str]:
        """Posts an encoded form, and returns the JSON response."""
        response = self.page.request.post(url, data=form, headers={"content-type": "application/x-www-form-urlencoded"})
        assert response.ok, f"{url}: {response.text()}"
        return response.json()

    def stored(self, key: str) -> str:
        """A value in the app's local storage; empty if there is none."""
        script = "([origin, key]) => location.origin === origin && [localStorage.getItem(key)]"
        return self.page.wait_for_function(script, arg=[self.address, key]).json_value()[0] or ""

    def shows(self, text: str) -> bool:
        """Whether the page currently shows this text."""
        try:
            return self.page.get_by_text(text).first.is_visible()
        except Error:
            # The page is navigating.
            return False

    def wait(self, condition: Callable[[], object], problem: str) -> None:
        """Polls a condition while the browser keeps running."""
        end = time.monotonic() + PATIENCE_S
        while not condition():
            assert time.monotonic() < end, problem
            self.page.wait_for_timeout(300)


def until(found: Callable[[], bool], said: Callable[[], str]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not found():
        assert time.monotonic() < end, said()
        time.sleep(0.2)
