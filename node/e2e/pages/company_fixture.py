"""The cluster, mail server, protected site and browsers of the company suite."""

import csv
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

from scenes import Authenticator
from stage import PASSWORD, Node, Person, Post, Proxy, Stage

DOMAIN = "acmerobotics.example"
# The email addresses that are split across lines.
BROKEN_ADDRESSES = r"""() => {
  const found = [], walker = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    if (walker.currentNode.parentElement.closest("pre, .vh")) continue;
    for (const match of walker.currentNode.data.matchAll(/[\w.]+@[\w.]+\w/g)) {
      const range = new Range();
      range.setStart(walker.currentNode, match.index);
      range.setEnd(walker.currentNode, match.index + match[0].length);
      if (range.getClientRects().length > 1) found.push(match[0]);
    }
  }
  return found;
}"""
COUNT_CLICKS = """addEventListener("click", event => {
  if (event.isTrusted) sessionStorage.clicks = Number(sessionStorage.clicks ?? 0) + 1;
}, true)"""


def wait_until(condition: Callable[[], object], description: str) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(0.3)


class Employee(Person):
    """A user whose pages must also have a compact header and unbroken addresses."""

    phone: Authenticator

    def __init__(self, stage: Stage, node: Node, name: str) -> None:
        super().__init__(stage, name)
        self.node, self.signed_in_at = node, time.monotonic()
        self.context.add_init_script(COUNT_CLICKS)

    def clicks(self) -> int:
        """The number of clicks in this tab, as counted by the browser."""
        return int(self.page.evaluate("sessionStorage.clicks ?? 0"))

    def check(self, where: str, width: int) -> None:
        super().check(where, width)
        if broken := self.page.evaluate(BROKEN_ADDRESSES):
            self.stage.complain(f"{where}: {broken[0]} is split across lines")
        header = self.page.locator(".side, .brand" if width < 768 else ".brand").first
        if (height := header.evaluate("header => header.offsetHeight")) > 80:
            self.stage.complain(f"{where}: the header is {height} pixels high")

    def visit(self, path: str) -> None:
        """Opens and checks a page below /ui."""
        response = self.page.goto(f"{self.node.origin}/ui/{path}")
        assert response and response.ok and "/ui/sign-in" not in self.page.url, f"/ui/{path} is not available"
        self.look(re.sub(r"\W+", "-", path))

    def choose_password(self) -> None:
        self.fill("New password", PASSWORD)
        self.press("Save password")

    def enroll(self, checks_pages: bool = False) -> None:
        """Sets up the second factor that the policy requires."""
        for heading, name, button in [
            ("Set up two-factor authentication", "enrollment", "Set up an authenticator app"),
            ("Set up your authenticator app", "authenticator", "Turn on"),
            ("Your recovery codes", "recovery-codes", "I have saved them"),
        ]:
            self.see(heading)
            if checks_pages:
                self.look(name)
            if name == "authenticator":
                # A user can use one code per period, even with a new key.
                used = self.phone.used if hasattr(self, "phone") else 0
                self.phone = Authenticator((self.page.locator("details code").text_content() or "").replace(" ", ""))
                self.phone.used = used
                self.fill("6-digit code", self.phone.code())
            self.press(button)

    def sign_in_again(self, checks_pages: bool = False) -> None:
        self.open("/ui/assets/mark.svg")
        self.context.clear_cookies()
        self.open("/ui/my-apps")
        if checks_pages:
            self.look("sign-in")
        self.give_password()
        self.page.get_by_label("6-digit code").wait_for()
        if checks_pages:
            self.look("second-factor")
        self.fill("6-digit code", self.phone.code())
        self.press("Continue")
        self.see("My apps")
        self.signed_in_at = time.monotonic()

    def export(self) -> list[dict[str, str]]:
        """Downloads the page's CSV file."""
        with self.page.expect_download() as download:
            self.press("Export CSV")
        with open(download.value.path(), encoding="utf-8-sig", newline="") as file:
            return list(csv.DictReader(file))


def start_intranet(issuer: str) -> str:
    """Starts a site behind forward auth that greets its user, and returns its origin."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            headers = {name: self.headers[name] for name in ("cookie", "accept") if name in self.headers}
            forwarded = {"proto": "http", "host": self.headers["host"], "method": "GET", "uri": self.path}
            headers |= {f"x-forwarded-{name}": value for name, value in forwarded.items()}
            path = self.path if self.path.startswith("/.symbolon/") else "/forward-auth/intranet/check"
            with closing(HTTPConnection(urlsplit(issuer).netloc, timeout=10)) as connection:
                connection.request("GET", path, headers=headers)
                response = connection.getresponse()
                body = response.read()
            self.send_response(response.status)
            self.send_header("content-type", "text/html")
            for name, value in response.getheaders():
                if name.lower() in ("location", "set-cookie"):
                    self.send_header(name, value)
            self.end_headers()
            user = response.getheader("remote-user")
            self.wfile.write(f"<h1>Hello, {user}</h1>".encode() if user else body)

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://intranet.localhost:{server.server_port}"


class Company:
    """The state that the steps of the journey share."""

    ldap_port: int
    app_password: str

    def __init__(self, stage: Stage) -> None:
        self.stage, self.proxy, self.post = stage, Proxy(), Post()
        self.directory = Path(stage.directory.name)
        self.options = {"CLUSTER__ISSUER": self.proxy.origin}
        self.first = stage.begin_new_server("acme-1", {**self.options, "NODE__NAME": "acme-1"})
        self.nodes: list[Node] = [self.first]
        self.proxy.lead_to(self.first)
        self.intranet = start_intranet(self.proxy.origin)
        self.admin, self.eva = self.browser("maria"), self.browser("eva.berg")
        self.invitations: dict[str, str] = {}

    def browser(self, name: str) -> Employee:
        return Employee(self.stage, self.first, name)

    def restart(self, node: Node, while_stopped: Callable[[], object]) -> None:
        """Takes a node out of the load balancer until it is ready again."""
        self.proxy.lead_to(*(other for other in self.nodes if other is not node))
        node.process.terminate()
        node.process.wait()
        while_stopped()
        node.serve()
        self.proxy.lead_to(*self.nodes)

    @contextmanager
    def restarting_all(self, while_stopped: Callable[[Node], None]) -> Iterator[None]:
        """Stops all nodes. The block runs while they start, and ends when they are ready."""
        for node in self.nodes:
            node.process.terminate()
            node.process.wait()
            while_stopped(node)
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            starts = pool.map(Node.serve, self.nodes)
            yield
            list(starts)
