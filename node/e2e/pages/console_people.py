"""Scenes about people and groups: inviting somebody, helping them, shutting them out."""

import json
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from console import administer
from playwright.sync_api import expect
from scenes import scene

from stage import PASSWORD, Person, Proxy, Stage


def guess_password(node, name):
    """Somebody who does not know the password signs in."""
    body = json.dumps({"username": name, "password": "a guess"}).encode()
    try:
        urlopen(Request(f"{node.origin}/api/auth/login", body, {"content-type": "application/json"})).close()
    except HTTPError as refused:
        refused.close()


@scene("an administrator invites somebody in three clicks")
def invite(stage, person):
    stage.node.run("group", "set", "dispatch", "description=Who drives where")
    administer(person, "/ui/people")
    person.see("Users")
    person.look("people")
    newcomer = f"{person.name}-morel"
    person.press("Invite a user")
    person.see("Invite a user")
    person.look("people-new")
    person.fill("Name", "Eva <b>Morel</b>")
    person.fill("Email address", "nowhere")
    person.press("Create invitation link")
    person.page.locator("[aria-invalid]").wait_for()
    person.look("people-new-wrong")
    assert person.page.get_by_label("Name", exact=True).input_value() == "Eva <b>Morel</b>", "what was typed is kept"
    person.fill("Email address", f"{newcomer}@example.org")
    person.page.get_by_label("dispatch").check()
    person.press("Create invitation link")
    person.see("Link for Eva <b>Morel</b>")
    person.look("people-link")
    link = person.page.locator(".big code").inner_text()
    person.press("Done")
    person.read("not set up yet")
    person.look("person-new")
    eva = Person(stage, newcomer, person.scripts)
    eva.open(link)
    eva.see("Welcome, Eva <b>Morel</b>")
    eva.fill("New password", PASSWORD)
    eva.press("Save password")
    eva.see("My apps")


@scene("an administrator looks after a person")
def look_after(stage, person):
    name = f"{person.name}-tom"
    stage.node.run("group", "set", "dispatch", "description=Who drives where")
    fields = ["name=Tomás Herrera", f"email={name}@example.org", "email_verified=true", 'claims={"order_limit":["5000"]}']
    stage.node.run("user", "add", name, *fields, text=PASSWORD + "\n")
    administer(person, f"/ui/people?q={name}")
    person.press("Tomás Herrera")
    person.see("Tomás Herrera")
    person.fill("Add to a group", "dispatch")
    person.press("Add")
    person.read("Saved.")
    person.look("person")
    person.fill("Add to a group", "dispach")
    person.press("Add")
    person.read("Add to dispatch")
    person.look("person-group-mistyped")
    person.fill("New claim, such as department", "department")
    person.fill("Value", "Night shift")
    person.press("Add claim")
    person.read("Saved.")
    person.fill("Value of order_limit", "6000")
    person.page.get_by_label("Value of order_limit", exact=True).press("Enter")
    person.read("Saved.")
    person.look("person-claims")
    person.fill("New claim, such as department", "sub")
    person.fill("Value", "somebody else")
    person.press("Add claim")
    person.read("This claim name is reserved")
    person.look("person-claims-wrong")
    person.press("Edit")
    person.see("Edit Tomás Herrera")
    person.look("person-edit")
    person.fill("Phone number", "+49 69 1234")
    person.press("Save")
    person.read("+49 69 1234")
    person.press("Check access")
    person.see("Tomás Herrera can sign in")
    person.look("person-why")
    stage.node.run("group", "set", "night", "description=Who works at night")
    app = stage.client(f"Timetable of {name}", "for=night")
    person.open(f"/ui/people/{name}/why?app=timetable+of+{name}")
    person.see(f"Tomás Herrera can’t use Timetable of {name}")
    person.look("person-why-app")
    person.press("Add to night")
    person.read("Saved.")
    stage.node.run("app", "deny", app, name)
    person.open(f"/ui/apps/{app}/access?q={name}")
    person.page.locator("button[name=user]").click()
    person.read("Saved.")
    person.open(f"/ui/apps/{app}/access?q={name}")
    person.read("No users found")
    person.look("app-denied")
    person.open(f"/ui/people/{name}")
    person.press("Reset password")
    person.see("Reset the password for Tomás Herrera?")
    person.look("person-question")
    person.press("Create link")
    person.see("Link for Tomás Herrera")
    person.press("Done")
    person.press("Disable")
    person.see("Disable Tomás Herrera?")
    person.page.locator(".confirm").get_by_role("button", name="Disable").click()
    person.read("This user is disabled and cannot sign in.")
    person.look("person-disabled")
    person.open("/ui/groups/dispatch")
    person.read("Tomás Herrera")
    person.look("group")
    for number in (1, 2):
        stage.node.run("user", "add", f"{name}-{number}", "name=Ana Lima", f"email={name}-{number}@example.org", text=PASSWORD + "\n")
    person.fill("Name or email address", "ana lima")
    person.press("Add")
    person.read("Select a user from the matches for “ana lima”.")
    person.look("group-who")
    person.page.locator(f"button[value='{name}-2']").click()
    person.read("Saved.")
    stage.node.run("user", "delete", f"{name}-1")
    stage.node.run("user", "delete", f"{name}-2")
    person.press("History")
    person.see("History of dispatch")
    person.read("was added to the group dispatch")
    person.look("group-history")
    person.open("/ui/people?q=Dispatch")
    person.look("people-group")
    person.press("View its members")
    person.read("Tomás Herrera")
    person.open(f"/ui/people/{name}/delete")
    person.see("Delete Tomás Herrera?")
    person.look("person-delete")
    person.press("Delete")
    person.read("Deleted.")
    person.open(f"/ui/people?q={name}")
    person.see("No users found")
    person.look("people-none")


@scene("an administrator sees who is signed in, and what a group opens")
def who_is_in(stage, person):
    node = person.node = stage.begin_node(person.name)
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("user", "add", "eva", "name=Eva <b>Morel</b>", text=PASSWORD + "\n")
    node.run("group", "add", "staff")
    node.run("app", "add", "grafana", "https://grafana.example.org", "for=staff")
    for number in range(3):
        node.run("client", "add", f"Wiki <b>{number}</b>", 'redirect_uris=["https://wiki.example/back"]')
    administer(person, "/ui/people")
    person.page.locator("select[name=state]").select_option("signed-in")
    person.press("Search")
    person.page.wait_for_url(lambda url: "state=signed-in" in url)
    person.wait_for_entry(person.page.get_by_role("link", name=person.name, exact=True))
    expect(person.page.get_by_text("Eva <b>Morel</b>")).to_have_count(0)
    person.look("people-signed-in")
    for _ in range(10):
        guess_password(node, "eva")
    person.open("/ui/people/eva")
    person.read("The user is rate limited on this node")
    expect(person.page.locator("[aria-labelledby=usable] a")).to_have_count(3)
    person.look("person-locked-out")
    person.open("/ui/groups/staff")
    person.read("Available to all users")
    person.look("group-apps")
    person.open("/ui/groups/grafana-editors")
    person.read("This group grants a role in Grafana")
    person.look("group-shut-out")
    person.open("/ui/apps/grafana/access")
    person.read("have a role in this app")
    person.look("app-access-roles")


@scene("a helper lets somebody in again, and finds nothing else")
def help_somebody(stage, person):
    node = person.node = stage.begin_node(person.name, {"USERS__HELPER_GROUP": "helpdesk"})
    node.run("group", "add", "helpdesk")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("group", "add-member", "helpdesk", person.name)
    node.run("user", "add", "eva", "name=Eva <b>Morel</b>", "email=eva@example.org", "phone_number=+49 69 1234", text=PASSWORD + "\n")
    person.open("/")
    person.give_password()
    person.see("Users")
    person.look("helper-people")
    person.fill("Search by name or email address", "eva")
    person.press("Search")
    person.press("Eva <b>Morel</b>")
    person.see("Eva <b>Morel</b>")
    person.look("helper-person")
    person.press("Diagnose sign-in problems")
    person.see("Eva <b>Morel</b> can sign in")
    person.look("helper-why")
    person.page.go_back()
    person.press("Restore access")
    person.see("Reset the password for Eva <b>Morel</b>?")
    person.press("Create link")
    person.see("Link for Eva <b>Morel</b>")
    person.look("helper-link")
    eva = Person(stage, "eva", person.scripts)
    eva.node = node
    eva.open(person.page.locator(".big code").inner_text())
    eva.fill("New password", f"{PASSWORD} again")
    eva.press("Save password")
    eva.see("Eva <b>Morel</b>")
    person.press("Done")
    person.open(f"/ui/people/{person.name}")
    person.read("Only administrators can create a link for them")
    person.look("helper-colleague")
    person.open("/ui/apps")
    person.see("This page is for administrators")
    person.look("helper-refused")
    person.press("Go to the user list")
    person.see("Users")


@scene("somebody is refused at an app, let in, and tries again")
def refused_and_let_in(stage: Stage, person: Person) -> None:
    group, app = f"crew of {person.name}", f"Notes of {person.name}"
    stage.node.run("group", "add", group)
    client = stage.client(app, f"for={group}")
    tom = stage.person(f"{person.name}-tom", person.scripts)
    tom.open(stage.authorize(client))
    tom.give_password()
    tom.see(f"You do not have access to {app}")
    tom.look("barred")
    administer(person, "/ui/audit")
    person.see("Audit log")
    person.open(f"/ui/audit?q={tom.name}")
    person.look("audit-refused")
    person.press("Check access")
    person.see(f"{tom.name} can’t use {app}")
    person.open(f"/ui/people/{tom.name}/why")
    person.see(f"{tom.name} can sign in, but not to every app")
    person.look("person-why-closed")
    person.open(f"/ui/people/{tom.name}/why?app={client}")
    person.press(f"Add to {group}")
    person.read("Saved.")
    tom.press("Try again")
    assert "code" in tom.back_at_app()


def upload_csv(person: Person, text: str) -> None:
    field = person.page.locator("#file")
    field.set_input_files({"name": "users.csv", "mimeType": "text/csv", "buffer": text.encode("utf-8-sig")})
    person.press("Show preview")


@scene("an administrator imports users from a CSV file")
def import_csv(stage: Stage, person: Person) -> None:
    group, user = f"crew-{person.name}", f"imported-{person.name}"
    person.node.run("group", "set", group, "description=Crew")
    administer(person, "/ui/people")
    person.press("Import")
    person.see("Import users")
    person.look("import")
    upload_csv(person, f"Login;Status\r\n\r\n{user};?\r\n")
    expect(person.page.locator("#errors b")).to_contain_text("3")
    person.look("import-errors")
    person.press("Choose another file")
    upload_csv(
        person,
        f"Login;E-Mail;Groups;Password;Etage\r\n{user};{user}@a-rather-long-domain-name.example.org;{group};;1\r\n"
        f"{user}-2;;;{PASSWORD};2\r\n",
    )
    expect(person.page.locator("#new-users")).to_have_text("2")
    assert PASSWORD not in person.page.content(), "the preview shows a password"
    person.look("import-preview")
    person.page.locator("[name=join]").check()
    person.page.get_by_label("I accept this consequence").check()
    person.page.get_by_label("Mark the email addresses as verified").check()
    person.press("Start the import")
    person.see("Import complete")
    expect(person.page.locator("#invitations button")).to_be_visible()
    person.look("import-result")
    imported = person.node.run("user", "show", user)
    assert imported["groups"] == [group] and imported["email_verified"]


@scene("an administrator confirms side effects")
def confirm_side_effects(stage: Stage, person: Person) -> None:
    user, provider = f"verified-{person.name}", f"closing-{person.name}"[:32]
    person.node.run("user", "add", user, "--no-password", f"email={user}@example.org", "email_verified=true")
    administer(person, f"/ui/people/{user}/edit")
    person.page.locator("[name=email]").fill(f"new-{user}@example.org")
    person.page.locator("[name=email]").press("Enter")
    person.see("Confirm your change")
    person.look("confirm-effect")
    person.page.get_by_label("I accept this consequence").check()
    person.press("Confirm and save")
    person.read("Saved.")
    assert person.node.run("user", "show", user)["email"] == f"new-{user}@example.org"

    values = ["issuer=https://work.example", "client_id=a", "client_secret=b", "new_users=no"]
    person.node.run("settings", "set", f"upstream.{provider}", *values)
    person.open(f"/ui/settings/providers/{provider}/remove")
    expect(person.page.get_by_role("radio")).to_have_count(2)
    person.look("provider-remove")
    person.page.locator("form.confirm button").click()
    person.see("Add a provider")


@scene("an import is previewed on one node and confirmed on another", plain=False)
def import_across_nodes(stage: Stage, person: Person) -> None:
    proxy = Proxy()
    options = {"CLUSTER__ISSUER": proxy.origin}
    first = person.node = stage.begin_node(f"{person.name}-1", options)
    second = stage.begin_node(f"{person.name}-2", options, invitation=first.run("node", "invite")["invitation"])
    first.run("user", "add", person.name, text=PASSWORD + "\n")
    proxy.lead_to(first)
    administer(person, "/ui/import")
    person.see("Import users")
    upload_csv(person, "username\r\n" + "x" * (1 << 20))
    expect(person.page.locator("#file")).to_have_attribute("aria-invalid", "true")
    upload_csv(person, f"username,password,admin\r\neva,{PASSWORD},yes\r\n")
    expect(person.page.locator("#new-users")).to_have_text("1")
    # When this write has replicated, so have all earlier ones.
    first.run("group", "add", "crew", "--wait", "all")
    proxy.lead_to(second)
    person.press("Start the import")
    person.see("Import complete")
    eva = second.run("user", "show", "eva")
    assert eva["has_password"] and eva["groups"] == [], "the console grants no role"
