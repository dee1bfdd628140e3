"""The pages about apps: people open theirs, and administrators connect, try, change and delete one."""

from contextlib import suppress
from urllib.error import HTTPError

from playwright.sync_api import expect

from scenes import scene
from stage import PASSWORD, Person


def become_administrator(stage, person):
    stage.node.run("group", "add-member", "admins", person.name)


@scene("see who is signed in at an app, and end it")
def signed_in_there(stage, person):
    become_administrator(stage, person)
    long = f"The wiki of everybody who works at the harbour, {person.name}"
    client = stage.client(long)
    eva = f"{person.name}-eva"
    stage.node.run("user", "add", eva, "name=Eva <b>Morel</b>", text=PASSWORD + "\n")
    for name in (person.name, eva):
        guest = Person(stage, name, person.scripts)
        guest.open(stage.authorize(client))
        guest.give_password()
        stage.redeem(client, guest.back_at_app()["code"])
        guest.context.close()
    person.open(f"/ui/apps/{client}")
    person.give_password()
    person.see("Signed-in users")
    person.wait_for_entry(person.page.get_by_text("Eva <b>Morel</b>"))
    person.look("app-people")
    person.page.locator(f"button[name=end][value='{eva}']").click()
    person.read("Access revoked. The app may keep its own session.")
    expect(person.page.get_by_text("Eva <b>Morel</b>")).to_have_count(0)
    person.open(f"/ui/apps?q={client}")
    person.look("apps-used")
    phone = stage.client(f"Phone of {person.name}", "token_endpoint_auth_method=none")
    person.open(f"/ui/apps/{phone}/secret")
    person.see(f"Phone of {person.name} has no client secret")
    person.look("app-no-secret")


@scene("open my apps")
def my_apps(stage, person):
    person.open("/ui/my-apps")
    person.give_password()
    person.see("My apps")
    stage.client(f"Notes of {person.name}")
    long = f"The wiki of everybody who has ever worked in the warehouse at the harbour, {person.name}"
    stage.client(long, "client_uri=https://wiki.example/start")
    person.open("/ui/my-apps")
    expect(person.page.get_by_role("link", name=long)).to_have_attribute("href", "https://wiki.example/start")
    person.look("my-apps")
    person.page.get_by_role("link", name=f"Notes of {person.name}").click()
    person.see("The app")
    person.open("/ui/apps")
    person.see("This page is for administrators")


@scene("connect an app by its recipe")
def connect_by_recipe(stage, person):
    become_administrator(stage, person)
    person.open("/ui/apps")
    person.give_password()
    person.see("Apps")
    person.press("Connect an app")
    person.see("Connect an app")
    person.look("app-new")
    person.press("Media")
    expect(person.page.get_by_role("link", name="Sonarr")).to_be_visible()
    person.look("app-category")
    person.fill("Search apps", "graf")
    person.page.locator("main").get_by_role("button", name="Search").click()
    person.press("Grafana")
    person.see("Connect Grafana")
    person.look("app-connect")
    person.fill("Name", person.name)
    person.press("Connect")
    person.read("Enter the URL at which users open Grafana.")
    person.look("app-connect-wrong")
    person.fill("App URL", "https://grafana.example.org")
    person.press("Connect")
    person.see(f"{person.name} is connected")
    secret = person.page.locator("pre").first.inner_text().split("client_secret = ")[1].split("\n")[0]
    person.page.get_by_text("Alternative: environment variables").click()
    person.look("app-connected")
    # What the page shows is what the command prints, but for the secret.
    for way, place in (("file", 0), ("env", 1), ("compose", 2)):
        printed = stage.node.run("app", "settings", person.name, "--as", way)["settings"][0]["text"]
        shown = person.page.locator("pre").nth(place).text_content()
        assert shown == printed.strip().replace("THE_SECRET", secret), f"{way}: {shown}"
    person.open(f"/ui/apps/{person.name}")
    person.look("app-recipe")
    person.press("Advanced settings")
    person.fill("Default scopes", "unknown")
    person.press("Save")
    expect(person.page.get_by_label("Default scopes")).to_be_focused()
    person.look("app-advanced")


@scene("see why nobody gets into an app, and mend it")
def mend_app(stage, person):
    become_administrator(stage, person)
    name, other = f"Wiki-{person.name}", f"{stage.app.origin}/other"
    client = stage.client(name)
    trial = f"/ui/apps/{client}/trial"
    person.open(trial)
    person.give_password()
    person.see(f"No sign-ins to {name} yet")
    person.open(stage.authorize(client, redirect_uri=other))
    person.open(trial)
    person.see(f"Sign-in to {name} failed")
    person.look("app-trial-address")
    person.press("Allow this redirect URI")
    person.read("Saved. Open the app and sign in again.")
    person.open(stage.authorize(client, redirect_uri=other))
    code = person.back_at_app()["code"]
    with suppress(HTTPError):
        stage.post("/token", {"grant_type": "authorization_code", "client_id": client, "client_secret": "wrong", "code": code})
    person.open(trial)
    person.read(f"{name} sent an incorrect client secret")
    person.look("app-trial-secret")


@scene("connect another app, try it, change it and delete it")
def connect_another(stage, person):
    become_administrator(stage, person)
    person.open("/ui/apps/new")
    person.give_password()
    person.see("Connect an app")
    for is_tested in ("true", "false"):
        expect(person.page.locator(f"[data-tested={is_tested}]").first).to_be_visible()
    person.look("app-catalog")
    person.press("Connect a custom app")
    person.see("Custom app")
    person.look("app-other")
    person.fill("Name", person.name)
    person.fill("Redirect URIs", f"{stage.app.origin}/back")
    person.press("Connect")
    person.see(f"{person.name} is connected")
    person.look("app-connected-other")
    shown = dict(zip(person.page.locator("dt").all_inner_texts(), person.page.locator("dd code").all_inner_texts()))
    client = shown["Client id"]
    stage.secrets[client] = shown["Client secret"]
    with person.context.expect_page() as opened:
        person.press("Check the result")
    person.page = opened.value
    person.see(f"No sign-ins to {person.name} yet")
    person.look("app-trial")
    trial = person.page.url
    person.open(stage.authorize(client))
    stage.redeem(client, person.back_at_app()["code"])
    person.open(trial)
    person.press("Refresh")
    person.see(f"{person.name} is connected")
    person.look("app-trial-works")

    person.open("/ui/apps")
    person.fill("Search by name, client ID or URL", person.name)
    person.page.locator("main").get_by_role("button", name="Search").click()
    person.look("apps")
    person.page.locator("th a").click()
    person.fill("Redirect URIs", "https://shop.example/#part")
    person.press("Save")
    person.read("Not saved.")
    person.look("app-wrong")
    person.fill("Redirect URIs", "https://shop.example/back")
    person.press("Save")
    person.read("Saved.")
    person.look("app")
    person.press("Change")
    person.see(f"Access to {person.name}")
    person.page.get_by_label("Members of any of these groups").check()
    group = f"{person.name}-staff"
    person.fill("Add groups by name", group)
    person.press("Save")
    person.read(f"The group “{group}” does not exist")
    stage.node.run("group", "add", group)
    person.press("Save")
    person.read("Saved.")
    person.open(f"/ui/apps/{client}/access")
    person.fill("User name", person.name)
    person.press("Block")
    person.see("Blocked users")
    person.look("app-access")
    person.open(f"/ui/apps/{client}")
    person.press("Disable app")
    person.read("App disabled. Users can no longer sign in to it.")
    person.look("app-out-of-use")
    person.press(f"Enable for {group}")
    person.read("App enabled.")
    expect(person.page.locator("main .tag")).to_have_text(group)
    person.press("New client secret")
    person.see(f"Generate a new client secret for {person.name}?")
    person.press("Generate secret")
    person.see(f"{person.name} has a new client secret")
    person.open(f"/ui/apps/{client}/delete")
    person.look("app-delete")
    person.open(f"/ui/apps/{client}")
    person.press("Delete")
    person.see(f"Delete {person.name}?")
    person.page.locator("#sure").fill(person.name)
    person.press("Delete app")
    person.read("Deleted.")
