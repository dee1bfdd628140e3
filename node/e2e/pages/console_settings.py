"""Scenes in which an administrator configures a cluster in the browser, and the pages for logos, tokens and names."""

import json
import re

from console import administer
from playwright.sync_api import expect  # type: ignore[import-not-found, unused-ignore]
from scenes import LOGO, Authenticator, scene
from stage import PASSWORD, PATIENCE_MS, Node, Person, Post, Proxy, Stage

SITE = "Kestrel Supply"
PROVIDER = "Head office"
BACKGROUND = (
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 9"><path d="M0 0h16v9H0z" fill="#bfdbfe"/>'
    '<path d="M0 9 5 3l3 4 3-2 5 4z" fill="#1e3a8a"/></svg>'
)


def upload(person: Person, label: str, svg: str) -> None:
    field = person.page.get_by_label(label, exact=True).and_(person.page.locator("[type=file]"))
    field.set_input_files({"name": "logo.svg", "mimeType": "image/svg+xml", "buffer": svg.encode()})


def expect_image(person: Person, selector: str) -> None:
    """Waits until the browser has decoded an image."""
    image = person.page.locator(selector).first
    image.scroll_into_view_if_needed()
    expect(image).not_to_have_js_property("naturalWidth", 0, timeout=PATIENCE_MS)


def run_test(person: Person, passed: int) -> None:
    person.press("Test")
    expect(person.page.locator("[data-result=passed]")).to_have_count(passed, timeout=PATIENCE_MS)


def save(person: Person) -> None:
    person.press("Save")
    expect(person.page.locator(".toast")).to_be_visible(timeout=PATIENCE_MS)


def submit(person: Person, field: str) -> None:
    """Presses the primary button of the form that contains a field."""
    person.page.locator(f"form:has({field}) button.go").click()


def visitor(stage: Stage, node: Node, name: str) -> Person:
    person = Person(stage, name)
    person.node = node
    return person


def name_site(admin: Person) -> None:
    admin.look("settings-site")
    admin.fill("Site name", SITE)
    admin.fill("Accent color", "#ffcc00")
    upload(admin, "Site logo", LOGO)
    admin.press("Save")
    expect(admin.page.locator("#accent[aria-invalid]")).to_be_focused()
    admin.look("settings-site-wrong")
    admin.page.get_by_label("#1d4ed8").check()
    upload(admin, "Sign-in background", BACKGROUND)
    save(admin)
    expect(admin.page.locator(".brand")).to_contain_text(SITE)
    expect_image(admin, ".brand img")
    expect(admin.page.locator("#accent")).to_have_value("#1d4ed8")
    admin.look("settings-site-saved")
    expect_image(admin, "[data-image=background] img")


def set_up_mail(admin: Person, post: Post) -> None:
    admin.press("Email")
    admin.fill("SMTP server", post.address)
    admin.fill("Sender address", "login@example.org")
    admin.fill("Test recipient", "ada@example.org")
    run_test(admin, passed=3)
    post.read()
    admin.page.locator("main details > summary").last.click()
    admin.look("settings-mail-tested")
    save(admin)


def add_provider(admin: Person, office: Node) -> None:
    admin.press("Identity providers")
    admin.see("Add a provider")
    admin.look("settings-providers-empty")
    admin.press("Set up Google")
    expect(admin.page.locator("#issuer")).to_have_value("https://accounts.google.com")
    admin.look("settings-provider-preset")
    admin.press("Identity providers")
    admin.press("OpenID Connect")
    admin.fill("Short name", "office")
    redirect_uris = json.dumps([admin.page.locator("#redirect-uri").inner_text()])
    client = office.run("client", "add", SITE, f"redirect_uris={redirect_uris}")
    admin.fill("Button label", PROVIDER)
    admin.fill("Issuer URL", office.origin)
    admin.fill("Client ID", client["client_id"])
    admin.fill("Client secret", client["client_secret"])
    admin.page.get_by_label("Allow all accounts at this provider").check()
    run_test(admin, passed=3)
    assert client["client_secret"] not in admin.page.content(), "the secret is in the page"
    admin.page.locator("main details > summary").last.click()
    admin.look("settings-provider-tested")
    save(admin)
    admin.look("settings-providers")
    admin.press(PROVIDER)
    expect(admin.page.locator("[data-state=set]")).to_be_visible()
    admin.press("Remove")
    admin.see("Remove the provider office?")
    admin.look("settings-provider-remove")
    admin.press("Cancel")


def look_at_directory(admin: Person) -> None:
    admin.press("Directory")
    admin.see("Start from a preset")
    admin.look("settings-directory")
    admin.page.locator("#freeipa").fill("corp.example")
    admin.press("Set up FreeIPA")
    expect(admin.page.locator("#people")).to_have_value("cn=users,cn=accounts,dc=corp,dc=example")
    admin.page.locator("main details > summary").last.click()
    admin.look("settings-directory-preset")


def require_two_factors(admin: Person) -> Authenticator:
    """Saves the policy, which sends the administrator to enrolment."""
    admin.press("Policies")
    admin.page.locator("#two_factor").select_option("administrators")
    run_test(admin, passed=3)
    admin.look("settings-policies-tested")
    admin.press("Save")
    admin.see("Set up two-factor authentication")
    admin.look("enrolment")
    admin.press("Set up an authenticator app")
    phone = Authenticator((admin.page.locator("details code").text_content() or "").replace(" ", ""))
    admin.fill("6-digit code", phone.code())
    admin.press("Turn on")
    admin.press("I have saved them")
    expect(admin.page.locator("#two_factor")).to_have_value("administrators")
    return phone


def link_in_next_mail(post: Post) -> str:
    text, _ = post.read()
    found = re.search(r"http\S+/ui/\S+", text)
    assert found, f"the email has no link: {text}"
    return found[0]


def invite(admin: Person, post: Post, name: str) -> str:
    """Invites a user, and returns the link in their email."""
    admin.open("/ui/people/new")
    admin.fill("Email address", f"{name}@example.org")
    admin.press("Create invitation link")
    return link_in_next_mail(post)


def accept(user: Person, link: str) -> None:
    user.open(link)
    user.fill("New password", PASSWORD)
    user.press("Save password")
    user.see("My apps")


def stop(stage: Stage, *nodes: Node) -> None:
    """Stops nodes after closing all pages, whose pending requests would otherwise fail."""
    for context in stage.browser.contexts:
        context.close()
    for node in nodes:
        node.end()


@scene("settings made in the browser outlive their node and reach a new one", plain=False)
def cluster_settings(stage: Stage, person: Person) -> None:
    proxy, post = Proxy(), Post()
    options = {"CLUSTER__ISSUER": proxy.origin}

    def join(name: str, member: Node) -> Node:
        node: Node = stage.begin_node(name, options, invitation=member.run("node", "invite")["invitation"])
        return node

    first = stage.begin_node("settings-1", options)
    second, third = join("settings-2", first), join("settings-3", first)
    office = stage.begin_node("settings-office", host="127.0.0.1")
    office.run("user", "add", "olga", text=PASSWORD + "\n")
    first.run("user", "add", person.name, text=PASSWORD + "\n")
    proxy.lead_to(first)
    person.node = first
    administer(person, "/ui/settings")
    person.see("Site")
    name_site(person)
    set_up_mail(person, post)
    add_provider(person, office)
    look_at_directory(person)
    phone = require_two_factors(person)
    link = invite(person, post, "eva")

    stop(stage, first)
    fourth = join("settings-4", second)
    proxy.lead_to(fourth)
    admin = visitor(stage, fourth, person.name)
    admin.open("/ui/settings/mail")
    expect(admin.page.locator(".brand")).to_contain_text(SITE)
    expect_image(admin, ".brand img")
    admin.look("sign-in-configured")
    admin.give_password()
    admin.fill("6-digit code", phone.code())
    admin.press("Continue")
    expect(admin.page.locator("#server")).to_have_value(post.address)
    run_test(admin, passed=3)
    expect(admin.page.locator("[data-result=unreachable]")).to_have_count(1)
    admin.look("settings-mail-node-down")
    accept(visitor(stage, fourth, "eva"), link)
    accept(visitor(stage, fourth, "tom"), invite(admin, post, "tom"))

    # The policy also applies to an administrator who is appointed later.
    fourth.run("group", "add-member", "admins", "eva")
    eva = visitor(stage, fourth, "eva")
    eva.open("/ui/settings")
    eva.give_password()
    eva.see("Set up two-factor authentication")

    proxy.lead_to(second, third, fourth)
    olga = visitor(stage, fourth, "olga")
    olga.open("/ui/account")
    olga.press(PROVIDER)
    olga.page.wait_for_url(f"{office.origin}/**")
    olga.give_password()
    olga.page.wait_for_url(f"{proxy.origin}/ui/account")
    olga.see("olga")
    stop(stage, second, third, fourth, office)


@scene("settings from a node's own configuration are read-only", plain=False)
def overridden_settings(stage: Stage, person: Person) -> None:
    person.node = stage.begin_node("settings-file", {"PAGES__NAME": SITE})
    person.node.run("user", "add", person.name, text=PASSWORD + "\n")
    administer(person, "/ui/settings")
    person.read("symbolon settings adopt pages")
    expect(person.page.locator("#name")).to_be_disabled()
    person.look("settings-read-only")
    stop(stage, person.node)


@scene("an administrator adds a webhook and a SCIM source", plain=False)
def integrations(stage: Stage, person: Person) -> None:
    person.node = node = stage.begin_node("integrations")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    administer(person, "/ui/settings")
    person.look("settings-defaults")
    person.press("Webhooks")
    person.press("Add a webhook")
    person.fill("Name", "chat")
    person.fill("Receiver URL", f"{node.origin}/hook")
    person.page.locator("#paused").check()
    person.press("Save")
    expect(person.page.locator("#secret")).to_contain_text("whsec_")
    person.press("Done")
    person.look("webhook-deliveries")
    person.press("Webhooks")
    person.look("webhooks")
    person.press("Identity providers")
    person.press("SCIM source")
    person.press("Add a SCIM source")
    person.fill("Name", "entra")
    person.press("Save")
    person.press("Create token")
    expect(person.page.locator("#token")).to_be_visible()
    person.look("scim-source-token")
    stop(stage, node)


@scene("an administrator uploads a logo")
def app_logo(stage: Stage, person: Person) -> None:
    client = stage.client(f"Notes of {person.name}", "consent_required=true", "client_uri=https://notes.example")
    administer(person, f"/ui/apps/{client}")
    person.page.locator("summary:has(#logo-card)").click()
    upload(person, "Logo", LOGO.replace("<path", "<script/><path"))
    person.press("Upload logo")
    person.page.locator("#logo[aria-invalid]").wait_for()
    person.look("app-logo-wrong")
    upload(person, "Logo", LOGO)
    person.press("Upload logo")
    person.read("Saved.")
    for name, address, source in [
        ("app", f"/ui/apps/{client}", "apps"),
        ("list", f"/ui/apps?q={client}", "apps"),
        ("my-apps", f"/ui/my-apps?q={client}", "apps"),
        ("consent", stage.authorize(client), "apps"),
        ("catalog", "/ui/apps/new", "recipes"),
    ]:
        person.open(address)
        expect_image(person, f"img[src*='/ui/assets/{source}/']")
        person.look(f"logo-{name}")
    person.open(f"/ui/apps/{client}")
    person.page.locator("summary:has(#logo-card)").click()
    person.press("Remove logo")
    expect(person.page.locator("main span.coin").first).to_be_visible()


@scene("app passwords")
def app_passwords(stage: Stage, person: Person) -> None:
    person.node = node = stage.begin_node(f"passwords-{person.name}")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("group", "add-member", "admins", person.name)
    person.sign_in()
    expect(person.page.locator("#app-passwords")).to_have_count(0)
    node.run("app", "add", "mail", "ldap=true")
    for device, days in [("Phone", ""), ("Laptop", "90")]:
        person.open("/ui/account")
        person.press("New app password")
        person.fill("Device or program", device)
        person.page.locator("#app-password-days").select_option(days)
        person.look(f"app-password-new-{device.lower()}")
        person.press("Create app password")
        person.see("Your app password")
        assert person.page.locator("#app-username").inner_text() == person.name
        password = person.page.locator("#app-password").inner_text()
        assert re.fullmatch(r"symb(-[a-z]{4}){5}", password), "the password has an unexpected format"
        person.look("app-password-created")
        person.press("Done")
        person.see("App passwords")
        assert password not in person.page.content(), "the password is shown again"
    person.press("Revoke Phone")
    person.read("App password revoked")
    person.open(f"/ui/people/{person.name}")
    expect(person.page.locator("[name=revoke]")).to_have_count(1)
    person.look("person-app-passwords")
    person.press("Revoke all")
    expect(person.page.locator("[name=revoke]")).to_have_count(0, timeout=PATIENCE_MS)


@scene("API tokens, reusable invitations and new names", plain=False)
def tokens_and_names(stage: Stage, person: Person) -> None:
    post = Post()
    person.node = node = stage.begin_node("names", {"MAIL__SERVER": post.address, "MAIL__FROM": "login@example.org"})
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("group", "set", "dispatch", "description=Drivers")
    administer(person, "/ui/settings/tokens")
    person.see("API tokens")
    person.look("tokens-empty")
    person.open("/ui/settings/tokens/new")
    person.look("token-new")
    person.page.locator("#name").fill("deploy")
    person.page.locator("[name=role]").first.check()
    submit(person, "#name")
    token = person.page.locator("#token").inner_text()
    person.look("token-created")
    person.press("Done")
    person.read("deploy")
    assert token not in person.page.content(), "the token is shown again"
    person.look("tokens")

    person.open("/ui/invitations/new")
    person.look("invitation-new")
    person.page.locator("#description").fill("Drivers")
    person.page.get_by_label("dispatch").check()
    submit(person, "#description")
    link = person.page.locator("#link").inner_text()
    person.look("invitation-link")
    tom = visitor(stage, node, "tom")
    tom.open(link)
    tom.look("invitation-join")
    tom.page.locator("#username").fill(tom.name)
    tom.page.locator("#password").fill(PASSWORD)
    submit(tom, "#password")
    tom.see("My apps")
    person.open("/ui/invitations")
    person.look("invitations")

    for kind, name, new_name in [("people", "tom", "thomas"), ("groups", "dispatch", "drivers")]:
        person.open(f"/ui/{kind}/{name}/rename")
        person.look(f"rename-{kind}")
        person.page.locator("#name").fill(new_name)
        submit(person, "#name")
        person.see(new_name)
        person.look(f"renamed-{kind}")

    tom.open("/ui/account")
    tom.page.locator("details:has(#email) > summary").click()
    tom.look("account-profile")
    tom.page.locator("#email").fill("thomas@example.org")
    submit(tom, "#email")
    confirmation = link_in_next_mail(post)
    tom.look("account-email-pending")
    tom.open(confirmation)
    tom.look("email-confirm")
    submit(tom, "[name=link]")
    tom.page.wait_for_url(lambda url: url != confirmation)
    tom.look("email-confirmed")
    stop(stage, node)


def confirm(person: Person, page: str) -> None:
    """Checks a confirmation dialog or page, and confirms it."""
    button = person.page.locator(".confirm button").first
    button.wait_for()
    person.look(page)
    button.click()


@scene("an administrator withdraws access and creates an enrollment link", plain=False)
def withdrawals(stage: Stage, person: Person) -> None:
    person.node = node = stage.begin_node("withdrawals")
    for name in (person.name, "ben", "eva"):
        node.run("user", "add", name, text=PASSWORD + "\n")
    node.run("group", "add-member", "admins", "ben")
    node.run("token", "create", "deploy", "--role", "admin", "--owner", "ben")
    link = node.run("invitation", "create", "Drivers", "--uses", "3")["link"]
    administer(person, "/ui/settings/tokens")
    person.press("Transfer deploy")
    person.fill("New owner", "eva")
    person.press("Transfer")
    person.page.locator("#owner[aria-invalid]").wait_for()
    person.look("token-transfer-wrong")
    person.fill("New owner", person.name)
    person.press("Transfer")
    person.read(f"Owner: {person.name}")
    person.press("Revoke deploy")
    confirm(person, "token-revoke")
    person.read("The API token was revoked.")

    person.open("/ui/invitations")
    person.press("Revoke Drivers")
    confirm(person, "invitation-revoke")
    person.read("The invitation was revoked.")
    eva = visitor(stage, node, "eva")
    eva.open(link)
    eva.read("The invitation was used up or revoked.")
    eva.look("invitation-closed")

    node.run("group", "set", "finance", "description=Accounting")
    node.run("group", "add-member", "finance", "eva")
    node.run("settings", "set", "policies", "two_factor_groups=finance", "two_factor_grace_days=0")
    eva.open("/ui/account")
    eva.give_password()
    eva.read("you need an enrollment link")
    eva.look("enrolment-needs-link")
    person.open("/ui/people/eva")
    person.press("Check access")
    person.press("Create an enrollment link")
    confirm(person, "enrolment-link-create")
    link = person.page.locator(".once .big code").inner_text()
    person.look("enrolment-link-created")
    eva.open(link)
    eva.look("enrolment-link")
    eva.press("Sign in")
    eva.give_password()
    eva.press("Set up an authenticator app")
    eva.see("Set up your authenticator app")

    person.open("/ui/audit?failures=true")
    person.look("audit-failures")
    stop(stage, node)


@scene("a user enrols with a passkey and continues to the page that they wanted", plain=False)
def passkey_enrolment(stage: Stage, person: Person) -> None:
    person.node = node = stage.begin_node("enrolment")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("settings", "set", "policies", "two_factor=everyone")
    devices = person.context.new_cdp_session(person.page)
    devices.send("WebAuthn.enable")
    options = {"protocol": "ctap2", "transport": "internal", "hasResidentKey": True, "hasUserVerification": True}
    devices.send("WebAuthn.addVirtualAuthenticator", {"options": {**options, "isUserVerified": True}})
    administer(person, "/ui/settings/policies")
    person.press("Create a passkey")
    person.see("Your recovery codes")
    assert person.page.locator("#codes").inner_text().split(), "there are no recovery codes"
    person.look("enrolment-codes")
    person.press("I have saved them")
    person.see("Policies")
    person.open("/ui/account")
    person.read("Two-factor authentication is required for your account")
    person.look("account-required")
    stop(stage, node)
