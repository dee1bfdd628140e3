"""Scenes of the console, and how an administrator gets there. Scenes of each part are in a file of its own."""

from playwright.sync_api import expect
from scenes import scene


def administer(person, path):
    """Opens a page of the console as an administrator, who signs in on the way."""
    person.node.run("group", "add-member", "admins", person.name)
    person.open(path)
    person.give_password()


@scene("an administrator makes a group")
def groups(stage, person):
    administer(person, "/ui/groups")
    person.see("Groups")
    person.look("groups")
    person.press("New group")
    expect(person.page.get_by_label("Name", exact=True)).to_be_focused()
    person.look("groups-new")
    person.fill("Name", f"staff of {person.name}")
    person.fill("Description", "<b>Everybody</b> who works here")
    person.press("Create group")
    person.read("Saved.")
    person.see(f"staff of {person.name}")
    person.read("This group has no members.")
    person.open("/ui/groups")
    person.read("<b>Everybody</b> who works here")
    person.look("groups-saved")
    person.press("New group")
    person.fill("Name", " ")
    person.press("Create group")
    person.page.locator(".err").wait_for()
    expect(person.page.get_by_label("Name", exact=True)).to_be_focused()
    person.look("groups-wrong")
