"""What the scenes stand on: nodes, an app, and a browser. All of it lives on loopback and ends with the stage."""

import base64
import email
import email.policy
import hashlib
import itertools
import json
import queue
import re
import socketserver
import tempfile
import threading
import time
import traceback
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from subprocess import Popen, TimeoutExpired
from urllib.parse import parse_qsl, urlencode, urlsplit
from urllib.request import Request, urlopen

from harness import nodes as harness_nodes
from harness.checks import until
from harness.network import free_port as free_port
from harness.web import Handler, Server
from playwright.sync_api import Error as PlaywrightError
from playwright.sync_api import Locator, expect, sync_playwright

PASSWORD = "correct horse 7"
VERIFIER = "a-verifier-of-at-least-forty-three-characters-0"
CHALLENGE = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).decode().rstrip("=")
# A phone, and a desk.
WIDTHS = {"phone": 390, "desk": 1280}
PATIENCE_MS = 10_000
# Fields in which somebody types letters of less than 16 pixels.
SMALL_FIELDS = """() => [...document.querySelectorAll("input:not([type=checkbox], [type=radio], [type=hidden]), select, textarea")]
  .filter(field => parseFloat(getComputedStyle(field).fontSize) < 16).map(field => field.name)"""

# What stands in empty fields, where it is cut off.
CUT_OFF = """() => [...document.querySelectorAll("input[placeholder]")].filter(field => {
  const style = getComputedStyle(field), pen = document.createElement("canvas").getContext("2d");
  pen.font = `${style.fontSize} ${style.fontFamily}`;
  return field.checkVisibility() && pen.measureText(field.placeholder).width > field.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight);
}).map(field => field.placeholder)"""
# Words of English that German and French do not have. Names have dashes.
ENGLISH = r"(?<![-\w])(the|is|are|were|has|have|had|of|and|with|this|that|your|you|not|nobody|everybody|be|been|it|its|to|from|by)(?![-\w@])"
# What people of the scenes wrote in English themselves.
WRITTEN = ("the help desk in room 12", "Phone of", "Read your notes", "Write notes", "Kestrel Supply", "staff of", "crew of", "Notes of", "Timetable of", "The wiki of everybody")
# Texts on a page, but for code, settings of apps, and what somebody types.
TEXTS = """() => {
  const found = [], walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const text = walker.currentNode.data.trim();
    if (text && !walker.currentNode.parentElement.closest("pre, code, script, style, textarea, dd, .kv dt, [lang=en]")) found.push(text);
  }
  return found;
}"""


class Node(harness_nodes.Node):
    """A running node. It is alone unless it has an invitation. With a wire, peers reach it by that alone."""

    process: Popen[bytes]

    def __init__(self, symbolon, directory, options=None, host="localhost", more="", invitation=None, wire=None):
        self.locate(symbolon, directory, host)
        self.init(*(["--join", invitation] if invitation else []), toml=more)
        self.configure({"HTTP__ADDRESS": self.origin, "CLUSTER__ISSUER": self.origin, **(options or {})})
        self.wire = wire
        if wire:
            wire.lead_to(self.origin)
            self.configure({"HTTP__ADDRESS": wire.origin})
        self.serve()

    def locate(self, symbolon, directory, host="localhost"):
        super().__init__(directory.parent, directory.name, binary=symbolon)
        # Browsers know passkeys for names, not for addresses. And all servers of one name share their cookies.
        self.directory, self.origin = directory, f"http://{host}:{self.port}"

    def configure(self, options):
        self.environment |= {f"SYMBOLON_{name}": value for name, value in options.items()}

    def serve(self):
        """Starts it, for the first time or again."""
        try:
            self.start()
        except BaseException:
            self.end()
            raise

    def run(self, *arguments, text=""):
        """Raises RuntimeError if the command fails, which a scene can catch without hiding its own assertions."""
        try:
            return self.command(*arguments, typed=text)
        except AssertionError as error:
            raise RuntimeError(*error.args) from None

    def end(self):
        with suppress(TimeoutExpired):
            self.stop()


class NewServer(Node):
    """A server in an empty directory, which waits for somebody with its link."""

    def __init__(self, symbolon, directory, options=None):
        self.locate(symbolon, directory)
        self.log = directory.with_suffix(".log")
        self.configure({"DIR": str(directory), "HTTP__LISTEN": f"127.0.0.1:{self.port}"})
        if options:
            self.configure({"HTTP__ADDRESS": self.origin, **options})
        self.spawn(symbolon, "serve")

    def link(self):
        return until("the server prints its link", lambda: re.search(r"(?m)^ +(http\S+token=\S+)$", self.log.read_text()))[1]


class App(Server):
    """An app that shows what comes back to it."""

    def __init__(self):
        super().__init__(Answer)
        self.origin = f"http://localhost:{self.server_port}"


class Answer(Handler):
    """One request of a browser to the app."""

    def do_GET(self):
        self.show(urlsplit(self.path).query)

    def do_POST(self):
        self.show(f"{self.read_body().decode()}&{urlencode({'origin': self.headers['origin'] or ''})}")

    def show(self, query):
        pairs = "".join(f"<li>{name}: <b id={name}>{value}</b>" for name, value in parse_qsl(query) if name.isidentifier())
        page = f"<!doctype html><html lang=en><title>Notes</title><link rel=icon href=data:,><h1>The app</h1><ul>{pairs}</ul>"
        self.respond(200, [("content-type", "text/html")], page.encode())


class Proxy(Server):
    """A proxy as people set one up: it calls nodes by addresses of their own, each request at the next one, and forbids referrers."""

    def __init__(self):
        super().__init__(Passage)
        self.origin, self.ports = f"http://localhost:{self.server_port}", None

    def lead_to(self, *nodes):
        """People find these nodes at the address of the proxy from now on."""
        self.ports = itertools.cycle([node.port for node in nodes])
        for node in nodes:
            node.origin = self.origin


class Passage(Handler):
    """One request that the proxy passes on."""

    def do_GET(self):
        line = HTTPConnection("127.0.0.1", next(self.server.ports), timeout=PATIENCE_MS / 1000)
        headers = {name: value for name, value in self.headers.items() if name.lower() not in ("host", "connection")}
        line.request(self.command, self.path, self.read_body(), headers)
        answer = line.getresponse()
        is_stream = answer.getheader("content-type", "").startswith("text/event-stream")
        text = b"" if is_stream else answer.read()
        self.send_response(answer.status)
        for name, value in answer.getheaders():
            if name.lower() not in ("referrer-policy", "content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("referrer-policy", "no-referrer")
        if not is_stream:
            self.send_header("content-length", str(len(text)))
        # The browser may leave the page, and the node may stop during a stream.
        with suppress(OSError, HTTPException):
            self.end_headers()
            self.wfile.write(text)
            while is_stream and (events := answer.read1()):
                self.wfile.write(events)
        line.close()

    do_HEAD = do_POST = do_GET


class Post(socketserver.ThreadingTCPServer):
    """A mail server that keeps what it takes."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Delivery)
        self.mails = queue.Queue()
        self.address = f"smtp://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def read(self):
        """The next mail: its plain text, and its HTML."""
        mail = self.mails.get(timeout=PATIENCE_MS / 1000)
        return tuple(mail.get_body((kind,)).get_content() for kind in ("plain", "html"))


class Delivery(socketserver.StreamRequestHandler):
    """One connection to the mail server."""

    def handle(self):
        self.say("220 here")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.say("354 go on")
                mail = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.mails.put(email.message_from_bytes(mail, policy=email.policy.default))
            self.say("250 ok")

    def say(self, text):
        self.wfile.write(f"{text}\r\n".encode())


class Person:
    """Somebody at a browser of their own."""

    def __init__(self, stage, name, scripts=True):
        self.stage, self.node, self.name, self.scripts = stage, stage.node, name, scripts
        self.context = stage.browser.new_context(java_script_enabled=scripts, reduced_motion="reduce", locale=stage.language)
        self.context.set_default_timeout(PATIENCE_MS)
        self.tab()

    def tab(self):
        """Opens another tab, and goes on there."""
        self.page = self.context.new_page()
        self.page.on("console", self.hear)
        self.page.on("pageerror", lambda error: self.stage.complain(f"a script fails: {error}"))
        return self.page

    def hear(self, message):
        # Pages that say "wrong password" have such a status, and browsers report it.
        if message.type == "error" and "the server responded with a status" not in message.text:
            self.stage.complain(f"the browser says: {message.text}")

    def open(self, path):
        self.page.goto(path if path.startswith("http") else self.node.origin + path)

    def press(self, name):
        """Presses a button, or follows a link that looks like one."""
        button, link = (self.page.get_by_role(role, name=name, exact=True) for role in ("button", "link"))
        button.or_(link).or_(self.page.get_by_text(name, exact=True).and_(self.page.locator("summary"))).first.click()

    def fill(self, label, text):
        self.page.get_by_label(label, exact=True).fill(text)

    def see(self, text):
        """Waits for a headline."""
        expect(self.page.get_by_role("heading", name=text).first).to_be_visible(timeout=PATIENCE_MS)

    def read(self, text):
        expect(self.page.get_by_text(text).first).to_be_visible(timeout=PATIENCE_MS)

    def wait_for_entry(self, entry: Locator) -> None:
        """Waits for an entry of a list that the node builds on first use. Until then, the page only offers a refresh."""
        refresh = self.page.get_by_role("link", name="Refresh", exact=True)
        for _ in range(PATIENCE_MS // 500):
            expect(entry.or_(refresh).first).to_be_visible(timeout=PATIENCE_MS)
            if entry.count():
                return
            self.page.wait_for_timeout(500)
            self.page.reload()
        raise AssertionError("the list is still being prepared")

    def give_password(self, password=PASSWORD):
        self.fill("User name", self.name)
        self.fill("Password", password)
        self.press("Sign in")

    def sign_in(self):
        """To the account page."""
        self.open("/ui/account")
        self.give_password()
        self.see(self.name)

    def back_at_app(self):
        """Waits until the app is there, and gives what it was told."""
        self.see("The app")
        return {item.get_attribute("id"): item.text_content() for item in self.page.locator("b").all()}

    def look(self, name):
        """Checks this page for everybody who may look at it."""
        self.page.wait_for_load_state()
        name, size = name if self.scripts else f"{name}-plain", self.page.viewport_size
        for place, width in WIDTHS.items():
            self.page.set_viewport_size({"width": width, "height": 800})
            for scheme in ("light", "dark"):
                self.page.emulate_media(color_scheme=scheme)
                self.check(f"{name}, {place}, {scheme}", width)
                if self.stage.pictures:
                    path = Path(self.stage.pictures) / f"{name}-{place}-{scheme}.png"
                    self.page.screenshot(path=path, full_page=True)
        self.page.emulate_media(color_scheme="light")
        self.page.set_viewport_size(size)

    def check(self, where, width):
        wide = self.page.evaluate("document.scrollingElement.scrollWidth")
        if wide > width:
            self.stage.complain(f"{where}: the page is {wide} pixels wide")
        if width == WIDTHS["phone"] and (small := self.page.evaluate(SMALL_FIELDS)):
            self.stage.complain(f"{where}: phones enlarge the page for small letters in {', '.join(small)}")
        if cut_off := self.page.evaluate(CUT_OFF):
            self.stage.complain(f"{where}: cut off: {', '.join(cut_off)}")
        if not self.stage.language.startswith("en"):
            for text in self.page.evaluate(TEXTS):
                if re.search(ENGLISH, text) and not any(written in text for written in WRITTEN):
                    self.stage.complain(f"{where.split(',')[0]}: this stays English: {text[:200]}")
        if not self.scripts:
            return
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(self.stage.axe)
        found = self.page.evaluate("axe.run({ resultTypes: ['violations'] })")
        for violation in found["violations"]:
            places = ", ".join(str(node["target"][0]) for node in violation["nodes"])
            self.stage.complain(f"{where}: {violation['help']}: {places}")


class Stage:
    """Begins all that the scenes need, plays them, and ends it."""

    def __init__(self, symbolon, chromium, axe, pictures, language):
        self.symbolon, self.chromium, self.axe, self.pictures, self.language = symbolon, chromium, axe, pictures, language
        self.complaints, self.nodes, self.secrets = [], [], {}

    def __enter__(self):
        if self.pictures:
            Path(self.pictures).mkdir(parents=True, exist_ok=True)
        self.directory = tempfile.TemporaryDirectory(prefix="symbolon-browser-")
        try:
            self.app = App()
            self.node = self.begin_node("n1")
            self.playwright = sync_playwright().start()
            self.browser = self.playwright.chromium.launch(executable_path=self.chromium, args=["--no-sandbox"])
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if hasattr(self, "browser"):
            self.browser.close()
        if hasattr(self, "playwright"):
            self.playwright.stop()
        for node in self.nodes:
            node.end()
        self.directory.cleanup()

    def begin_node(self, name, options=None, **more):
        node = Node(self.symbolon, Path(self.directory.name) / name, options, **more)
        self.nodes.append(node)
        return node

    def begin_cluster(self, name, options):
        """Three nodes behind one address."""
        proxy = Proxy()
        options = {**options, "CLUSTER__ISSUER": proxy.origin}
        nodes = [self.begin_node(f"{name}-1", options)]
        for number in (2, 3):
            invitation = nodes[0].invitation()
            nodes.append(self.begin_node(f"{name}-{number}", options, invitation=invitation))
        proxy.lead_to(*nodes)
        return nodes

    def begin_new_server(self, name, options=None):
        server = NewServer(self.symbolon, Path(self.directory.name) / name, options)
        self.nodes.append(server)
        return server

    def complain(self, text):
        if text not in self.complaints:
            self.complaints.append(text)

    def play(self, scene):
        """Plays one scene, and tells how it went."""
        has_passed = self.attempt(scene.title, lambda: scene.play(self))
        for context in self.browser.contexts:
            context.close()
        return has_passed

    def attempt(self, title, action):
        """Runs an action, prints its failures, and returns whether it passed."""
        began, self.complaints = time.monotonic(), []
        try:
            action()
        except Exception as error:
            last = traceback.extract_tb(error.__traceback__)
            at = next((frame for frame in reversed(last) if Path(frame.filename).name.startswith(("scenes", "console", "company_journey"))), last[-1])
            self.complain(f"line {at.lineno}, {at.line}: {(str(error).strip() or repr(error)).splitlines()[0]}")
            for context in self.browser.contexts:
                for page in context.pages:
                    try:
                        shown = page.locator("body").inner_text(timeout=PATIENCE_MS) if not page.is_closed() else ""
                    except PlaywrightError:
                        shown = "the page says nothing"
                    self.complain(f"at {page.url[:100]}: {' / '.join(shown.split(chr(10)))[:300]}")
        print(f"{'FAILED' if self.complaints else 'ok    '} {title} ({time.monotonic() - began:.1f} s)", flush=True)
        for complaint in self.complaints:
            print(f"       {complaint}", flush=True)
        return not self.complaints

    def person(self, name, scripts=True):
        """A new user with a browser."""
        self.node.run("user", "add", name, text=PASSWORD + "\n")
        return Person(self, name, scripts)

    def client(self, name, *fields):
        """Registers an app; gives its id."""
        redirect = json.dumps([f"{self.app.origin}/back"])
        made = self.node.run("client", "add", name, f"redirect_uris={redirect}", *fields)
        self.secrets[made["client_id"]] = made.get("client_secret")
        return made["client_id"]

    def authorize(self, client, **more):
        """The address to which an app sends people."""
        asked = {"client_id": client, "response_type": "code", "redirect_uri": f"{self.app.origin}/back", "scope": "openid", "state": "s"}
        asked |= {"code_challenge": CHALLENGE, "code_challenge_method": "S256"} | more
        return f"{self.node.origin}/authorize?{urlencode(asked)}"

    def redeem(self, client, code, path="/back"):
        """Turns the code into tokens, as an app does."""
        form = {"grant_type": "authorization_code", "client_id": client, "code": code, "code_verifier": VERIFIER, "client_secret": self.secrets[client]}
        return self.post("/token", {**form, "redirect_uri": self.app.origin + path})

    def post(self, path, form):
        with urlopen(Request(self.node.origin + path, urlencode(form).encode())) as answer:
            return json.load(answer)
