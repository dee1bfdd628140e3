"""The console by the keyboard alone: nothing is out of reach, and the focus is always seen."""

from console import administer
from playwright.sync_api import expect
from scenes import scene

# How many things come before what has the focus, and how it shows that it has it.
FOCUS = """() => {
  const here = document.activeElement, box = here.getBoundingClientRect();
  const before = [...document.querySelectorAll("*")].indexOf(here);
  return [before, getComputedStyle(here).outline, box.bottom > 0 && box.top < innerHeight];
}"""


def reach(person, thing):
    """Presses Tab until this has the focus. It goes down the page, past things that all show it."""
    last = -1
    for _ in range(150):
        person.page.keyboard.press("Tab")
        place, outline, is_seen = person.page.evaluate(FOCUS)
        assert place > last, "the focus goes back, or is caught"
        assert is_seen and "solid 2px" in outline, f"something has the focus, and does not show it: {outline}"
        if thing.evaluate("thing => thing === document.activeElement"):
            return
        last = place
    raise AssertionError(f"the keyboard does not reach {thing}")


def follow(person, name):
    """Reaches a link or a button of the page, and presses Enter."""
    main = person.page.locator("main")
    link, button = (main.get_by_role(role, name=name, exact=True) for role in ("link", "button"))
    reach(person, link.or_(button).first)
    person.page.keyboard.press("Enter")


def write(person, label, text):
    reach(person, person.page.get_by_label(label, exact=True))
    person.page.keyboard.type(text)


@scene("an administrator needs no mouse")
def by_keyboard(stage, person):
    administer(person, "/ui/overview")
    person.see("is running")
    follow(person, "Connect an app")
    person.see("Connect an app")
    follow(person, "Grafana")
    person.see("Connect Grafana")
    write(person, "Name", person.name)
    follow(person, "Connect")
    person.read("Enter the URL at which users open Grafana.")
    # The focus is where the error is.
    expect(person.page.get_by_label("App URL", exact=True)).to_be_focused()
    person.page.keyboard.type("https://grafana.example.org")
    write(person, "Add groups by name", f"crew of {person.name}")
    follow(person, "Connect")
    expect(person.page.locator("[name=for_typed][aria-invalid]")).to_be_focused()
    reach(person, person.page.locator("[name=for]").first)
    person.page.keyboard.press("Space")
    follow(person, "Connect")
    person.see(f"{person.name} is connected")

    reach(person, person.page.get_by_role("navigation").get_by_role("link", name="Users", exact=True))
    person.page.keyboard.press("Enter")
    person.see("Users")
    follow(person, "Invite a user")
    person.see("Invite a user")
    write(person, "Name", "Tom Herrera")
    write(person, "User name", f"{person.name}-tom")
    reach(person, person.page.locator(f"input[value='crew of {person.name}']"))
    person.page.keyboard.press("Space")
    follow(person, "Create invitation link")
    person.read("Copy the link now.")
    person.see("Link for Tom Herrera")
    follow(person, "Done")
    person.see("Tom Herrera")
    write(person, "App to check", person.name)
    person.page.keyboard.press("Enter")
    person.read("The user has no password yet.")
    follow(person, "Create a new link")
    person.see("Create a new invitation link for Tom Herrera?")
    follow(person, "Create link")
    person.read("Copy the link now.")
    person.see("Link for Tom Herrera")
