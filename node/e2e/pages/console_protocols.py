"""The pages that add and edit forward auth, LDAP, SAML and MCP apps."""

from playwright.sync_api import expect

from console_apps import become_administrator
from scenes import scene
from stage import Person, Stage

METADATA = """<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://{host}/sp">
<SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
<AssertionConsumerService index="0" Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"
 Location="https://{host}/acs"/>
</SPSSODescriptor></EntityDescriptor>"""


def open_form(person: Person, kind: str, name: str) -> None:
    person.open("/ui/apps/new")
    person.press(kind)
    person.see(kind)
    person.fill("Name", name)


def connect(stage: Stage, person: Person, name: str, protocol: str) -> None:
    """Submits the form, and checks the form, the settings and the app's page."""
    person.look(f"{protocol}-new")
    person.press("Connect")
    # The node has no LDAP listener.
    person.see(f"{name} was added, but cannot connect yet" if protocol == "ldap" else f"{name} is connected")
    person.look(f"{protocol}-connected")
    assert stage.node.run("app", "show", name)["protocol"] == protocol
    person.open(f"/ui/apps/{name}")
    expect(person.page.get_by_label("Redirect URIs", exact=True)).to_have_count(0)
    person.look(f"{protocol}-app")


@scene("add an app of each protocol")
def each_protocol(stage: Stage, person: Person) -> None:
    become_administrator(stage, person)
    person.open("/ui/apps")
    person.give_password()
    person.see("Apps")
    wiki, mail, crm, tools = (f"{name}-{person.name}" for name in ("wiki", "mail", "crm", "tools"))

    open_form(person, "Forward auth", wiki)
    person.press("Connect")
    person.read("This field is required.")
    person.look("forward_auth-refused")
    person.fill("Site URLs", f"https://{wiki}.example.org")
    connect(stage, person, wiki, "forward_auth")
    person.fill("Start page", f"https://{wiki}.example.org/home")
    person.press("Save")
    person.read("Saved.")
    person.press("Connection settings")
    person.page.locator("nav.tags a[href$='shared=caddy']").click()
    expect(person.page.locator("pre").first).to_contain_text("import symbolon")
    person.page.locator("#tunnel a").click()
    shared = stage.node.run("proxy", "settings", "--as", "caddy", "--behind-tunnel")["settings"]
    expect(person.page.locator("pre").first).to_have_text(shared[0]["text"].strip())
    person.page.locator("#tunnel a").click()
    expect(person.page.locator("pre").first).not_to_contain_text("relay-https")
    person.page.locator("#single-app summary").click()
    person.page.locator("nav.tags a[href$='as=nginx']").click()
    printed = stage.node.run("app", "settings", wiki, "--as", "nginx")["settings"]
    texts = [setting["text"].strip() for setting in printed if "text" in setting]
    expect(person.page.locator("pre").first).to_have_text(texts[0])
    person.look("forward_auth-nginx")

    open_form(person, "LDAP app", mail)
    connect(stage, person, mail, "ldap")

    open_form(person, "SAML app", crm)
    person.fill("Service provider metadata", METADATA.format(host=f"{crm}.example.org"))
    connect(stage, person, crm, "saml")
    expect(person.page.get_by_label("ACS URLs", exact=True)).to_have_value(f"https://{crm}.example.org/acs")

    open_form(person, "MCP server", tools)
    person.fill("Server URL", f"https://{tools}.example.org/mcp")
    person.fill("Scopes", tools)
    connect(stage, person, tools, "mcp")

    person.open(f"/ui/my-apps?q={wiki}")
    expect(person.page.get_by_role("link", name=wiki)).to_have_attribute("href", f"https://{wiki}.example.org/home")
    for name, count in ((crm, 1), (mail, 0), (tools, 0)):
        person.open(f"/ui/my-apps?q={name}")
        expect(person.page.locator(".tiles a")).to_have_count(count)
    for name in (wiki, mail, crm, tools):
        stage.node.run("app", "delete", name)
