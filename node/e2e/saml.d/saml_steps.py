"""The cluster and the steps of the SAML suite."""

import itertools
import os
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Self

from bench import BROWSER, EMAIL, PASSWORD, PATIENCE_S, free_port
from pair import Balancer, Pair
from playwright.sync_api import Browser, Page, sync_playwright
from saml_providers import ATTRIBUTES, Mellon, Provider, Pysaml2, Python3Saml

NODES = ("n1", "n2", "n3")
NAME = "Ève \"O'Hara\" <!--x--> & ]]> </saml:AttributeValue> &amp; 🦀"
GROUP = "R&D <east>"
EXPECTED = {"username": "eva", "name": NAME, "email": EMAIL, "groups": GROUP}


class Trio(Pair):
    """Three nodes behind a load balancer."""

    def __enter__(self) -> Self:
        self.folder = Path(tempfile.mkdtemp(prefix="trio-", dir=self.home))
        self.ports, self.programs = {name: free_port() for name in NODES}, {}
        ports = list(self.ports.values())
        self.balancer = Balancer(ports)
        self.balancer.orders = itertools.cycle([ports[first:] + ports[:first] for first in range(len(ports))])
        self.issuer = f"https://127.0.0.1:{self.balancer.server_address[1]}"
        self.node, self.ca = self.folder / "n1", self.folder / "n1/tls/ca.pem"
        try:
            self.init("n1", "--issuer", self.issuer)
            for name in NODES[1:]:
                self.init(name, "--join", self.command("node", "invite")["invitation"])
        except BaseException:
            self.__exit__()
            raise
        return self


class Visitor:
    """Signs in to service providers, each time in a browser without cookies."""

    def __init__(self, browser: Browser, issuer: str):
        self.browser, self.issuer = browser, issuer

    @contextmanager
    def signing_in(self, url: str, user: str = "eva", javascript: bool = True) -> Iterator[Page]:
        context = self.browser.new_context(ignore_https_errors=True, java_script_enabled=javascript)
        page = context.new_page()
        page.set_default_timeout(PATIENCE_S * 1000)
        try:
            page.goto(url, wait_until="commit")
            page.fill("input[name=username]", user)
            page.fill("input[name=password]", PASSWORD)
            page.press("input[name=password]", "Enter")
            yield page
        except Exception as error:
            raise AssertionError(f"from {url}, the browser is at {page.url[:200]}: {page.content()[:2000]}") from error
        finally:
            context.close()

    def login_url(self, provider: Provider) -> str:
        return f"{self.issuer}/saml/{provider.name}/login"

    def check(self, provider: Provider) -> None:
        for url in (f"{provider.origin}/", self.login_url(provider)):
            with self.signing_in(url) as page:
                expect_identity(page)

    def check_existing_session(self, first: Provider, second: Provider) -> None:
        """The second app needs no password, even if it sends its request as a cross-site form."""
        with self.signing_in(f"{first.origin}/") as page:
            expect_identity(page)
            page.goto(f"{second.origin}/", wait_until="commit")
            page.wait_for_url(f"{second.origin}{second.acs_path}")
            expect_identity(page)

    def check_without_javascript(self, provider: Provider) -> None:
        with self.signing_in(self.login_url(provider), javascript=False) as page:
            page.click(f'form[action="{provider.origin}{provider.acs_path}"] button')
            expect_identity(page)

    def check_rejected(self, provider: Provider) -> None:
        with self.signing_in(f"{provider.origin}/") as page:
            assert page.wait_for_selector("#error, #username") and page.locator("#error").count() == 1

    def check_denied(self, provider: Provider) -> None:
        with self.signing_in(f"{provider.origin}/", user="mallory") as page:
            page.wait_for_url(f"{self.issuer}/saml/{provider.name}/continue?**")
            assert "mallory" in page.inner_text("p.lead")
            page.click("#refuse")
            page.wait_for_url(f"{provider.origin}{provider.acs_path}")
            assert page.locator("#username").count() == 0


def expect_identity(page: Page) -> None:
    page.wait_for_selector("#error, #groups")
    assert page.locator("#error").count() == 0, page.inner_text("#error")
    received = {name: page.text_content(f"#{name}") for name in ATTRIBUTES}
    assert received == EXPECTED, received


def configure(cluster: Trio, provider: Provider) -> None:
    settings = cluster.command("app", "settings", provider.name, "--as", provider.name)["settings"]
    provider.configure({setting["where"]: setting["text"] for setting in settings})


def register(cluster: Trio, providers: list[Provider]) -> None:
    for group in (GROUP, "staff"):
        cluster.command("group", "set", group)
    cluster.command("user", "add", "mallory", text=PASSWORD + "\n")
    cluster.command("user", "add", "eva", f"name={NAME}", f"email={EMAIL}", "email_verified=true", text=PASSWORD + "\n")
    for group in (GROUP, "staff"):
        cluster.command("group", "add-member", group, "eva")
    for provider in providers:
        metadata = provider.origin + provider.metadata_path
        fields = [f"saml_entity_id={metadata}", f"saml_acs_urls={provider.origin}{provider.acs_path}"]
        cluster.command("app", "add", provider.name, *fields, "for=staff", "token_groups=R*", "--wait", "all")
        configure(cluster, provider)
        cluster.command("app", "set", provider.name, f"saml_metadata={metadata}", "--wait", "all")


def roll_over(cluster: Trio, visitor: Visitor, providers: list[Provider]) -> None:
    """Runs while one node is down, so changes wait for the other peer."""
    wait = ("--wait", "1")
    [old] = [certificate["id"] for certificate in cluster.command("saml", "list")]
    new = cluster.command("saml", "create", *wait)["id"]
    for provider in providers:
        cluster.command("saml", "activate", provider.name, new, *wait)
        visitor.check_rejected(provider)
        cluster.command("saml", "activate", provider.name, old, *wait)
        cluster.command("saml", "unpublish", provider.name, new, *wait)
        print(f"ok   {provider.name} rejects a certificate that it does not trust", flush=True)
        for step, certificate in (("publish", new), ("activate", new), ("unpublish", old)):
            cluster.command("saml", step, provider.name, certificate, *wait)
            if step != "activate":
                configure(cluster, provider)
            visitor.check(provider)
            print(f"ok   {provider.name} accepts sign-ins after `saml {step}`, with n2 killed", flush=True)
    cluster.command("saml", "delete", old, *wait)


def run_suite(symbolon: Path, chromium: str, home: Path) -> None:
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="symbolon-saml-")))
        # Apache's workers run as another user.
        scratch.chmod(0o755)
        cluster = stack.enter_context(Trio(symbolon, home))
        providers: list[Provider] = [Python3Saml(scratch), Pysaml2(scratch), Mellon(scratch)]
        for provider in providers:
            stack.callback(provider.stop)
        register(cluster, providers)
        args = BROWSER + (["--no-sandbox"] if os.getuid() == 0 else [])
        browser = stack.enter_context(sync_playwright()).chromium.launch(executable_path=chromium, args=args)
        stack.callback(browser.close)
        visitor = Visitor(browser, cluster.issuer)
        for provider in providers:
            visitor.check(provider)
            visitor.check_without_javascript(provider)
            visitor.check_denied(provider)
            print(f"ok   {provider.name} accepts a member's sign-ins, and another user is denied", flush=True)
        visitor.check_existing_session(providers[0], providers[1])
        with cluster.killed("n2"):
            roll_over(cluster, visitor, providers)
        for provider in providers:
            visitor.check(provider)
        print("ok   all three accept sign-ins after n2 has returned", flush=True)
