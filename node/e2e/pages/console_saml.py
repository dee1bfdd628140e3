"""The pages of SAML apps: the certificate page, and what users see when a sign-in does not succeed."""

from playwright.sync_api import Locator, expect

from console_apps import become_administrator
from scenes import scene
from stage import Person, Stage


def add_app(stage: Stage, name: str, *fields: str) -> None:
    stage.node.run("app", "add", name, f"saml_entity_id=urn:{name}", f"saml_acs_urls={stage.app.origin}/acs", *fields)


def button(person: Person, action: str, certificate: str) -> Locator:
    return person.page.locator(f'button[name="{action}"][value="{certificate}"]')


def certificates(stage: Stage) -> dict[str, list[str]]:
    """The apps that each certificate signs for, the oldest certificate first."""
    return {certificate["id"]: certificate["signs_for"] for certificate in stage.node.run("saml", "list")}


@scene("replace the certificate of a SAML app")
def saml_rollover(stage: Stage, person: Person) -> None:
    become_administrator(stage, person)
    app = f"crm-{person.name}"
    add_app(stage, app)
    before = certificates(stage)
    [old] = [certificate for certificate, apps in before.items() if app in apps]
    person.open(f"/ui/apps/{app}")
    person.give_password()
    person.press("Signing certificate")
    person.press("Create certificate")
    person.read("Saved.")
    [new] = certificates(stage).keys() - before.keys()
    person.look("saml-certificate-created")
    button(person, "publish", new).click()
    expect(button(person, "unpublish", new)).to_be_visible()
    button(person, "activate", new).click()
    expect(button(person, "unpublish", old)).to_be_visible()
    assert certificates(stage)[new] == [app]
    stage.node.run("saml", "mark-compromised", old)
    button(person, "activate", old).click()
    expect(person.page.get_by_role("alert")).to_be_visible()
    person.page.locator("main summary").first.click()
    person.look("saml-certificate-refused")
    button(person, "unpublish", old).click()
    button(person, "delete", old).click()
    expect(button(person, "delete", old)).to_have_count(0)
    assert old not in certificates(stage)
    stage.node.run("app", "delete", app)


@scene("cancel a SAML sign-in, and lack the email address that it requires")
def saml_refusals(stage: Stage, person: Person) -> None:
    app = f"crm-{person.name}"
    add_app(stage, app, "saml_name_id=email")
    person.open(f"/saml/{app}/sso?SAMLRequest=invalid")
    person.look("saml-invalid")
    person.open(f"/saml/{app}/login")
    person.look("saml-sign-in")
    person.page.click("#refuse")
    person.page.wait_for_url(f"{stage.node.origin}/ui/sign-in?to=/ui/my-apps")
    person.open(f"/saml/{app}/login")
    person.give_password()
    person.read("identifies users by email address")
    person.look("saml-needs-email")
    stage.node.run("app", "delete", app)
