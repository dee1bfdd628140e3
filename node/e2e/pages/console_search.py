"""The search box, the page of search results, and the pickers on an app's access page."""

from console import administer
from playwright.sync_api import expect
from scenes import scene
from stage import PASSWORD, Person, Stage

NAME = "Zoë <b>Morel</b>"
QUESTION = """<form class="confirm"><h1>Choose a user</h1><div class="picker"><label class="in"><span class="vh">User</span>
<input name="user" data-picker="/ui/search/users"></label></div><a class="cancel" href="/ui/">Cancel</a></form>"""


def prepare(stage: Stage, person: Person, path: str) -> None:
    """Starts a node with a user, a group and an app that match “zo”, and more groups than the picker offers."""
    node = person.node = stage.begin_node(person.name)
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    node.run("user", "add", "zmorel", f"name={NAME}", text=PASSWORD + "\n")
    node.run("client", "add", "Zotero", "client_id=zotero", 'redirect_uris=["https://zotero.example/back"]')
    administer(person, path)
    person.page.locator(".side").wait_for()
    for group in ["zoo-keepers", *(f"team-{number}" for number in range(10, 50))]:
        assert person.page.request.put(f"{node.origin}/api/admin/groups/{group}", data={}, headers={"origin": node.origin}).ok
    person.open(path)


@scene("the search finds users, groups, apps and settings")
def search(stage: Stage, person: Person) -> None:
    prepare(stage, person, "/ui/groups")
    page, box = person.page, person.page.get_by_label("Search the console", exact=True)
    box.fill(" ZO ")
    box.press("Enter")
    for heading in ("Users", "Groups", "Apps"):
        person.see(heading)
    person.read(NAME)
    person.look("search")
    person.open("/ui/search?q=zzz")
    person.see("No matches")
    person.look("search-empty")
    if not person.scripts:
        return
    page.keyboard.press("/")
    page.keyboard.type("zo")
    expect(page.get_by_role("option").first).to_contain_text(NAME)
    person.check("search-suggestions", page.viewport_size["width"])
    if stage.pictures:
        page.screenshot(path=f"{stage.pictures}/search-suggestions.png")
    page.keyboard.press("Escape")
    expect(box).to_have_attribute("aria-expanded", "false")
    page.keyboard.press("ArrowDown")
    expect(page.get_by_role("option").first).to_have_attribute("aria-selected", "true")
    page.keyboard.press("Enter")
    person.see(NAME)

    # A late response does not replace the suggestions for newer text. On a phone, the shortcut opens the menu.
    delayed = []
    page.route("**/all?q=team", lambda route: delayed.append(route))
    page.set_viewport_size({"width": 390, "height": 800})
    page.keyboard.press("/")
    with page.expect_request("**/all?q=team"):
        page.keyboard.type("team")
    box.fill("zoo")
    expect(page.get_by_role("option")).to_have_count(1)
    delayed[0].fulfill(json={"label": "late", "status": "late", "results": [{"name": "late"}]})
    page.wait_for_timeout(200)
    page.get_by_role("option", name="zoo-keepers").click()
    person.see("zoo-keepers")


@scene("pickers add a group and block a user")
def pickers(stage: Stage, person: Person) -> None:
    prepare(stage, person, "/ui/apps/zotero/access")
    page, tile = person.page, person.page.locator("input[value=zoo-keepers]")
    expect(tile).to_have_count(0)
    person.fill("Add groups by name", "keep" if person.scripts else "zoo-keepers, team-11")
    page.keyboard.press("Enter")
    expect(tile).to_be_checked()
    expect(page.get_by_label("Members of any of these groups")).to_be_checked()
    page.get_by_label("team-11").check()
    person.press("Save")
    person.read("Restricted to team-11, zoo-keepers.")
    person.fill("User name", "zo" if person.scripts else "zmorel")
    if person.scripts:
        page.get_by_role("option", name=NAME).click()
    person.press("Block")
    person.read(NAME)
    person.look("pickers")
    if not person.scripts:
        return
    page.route("**/question", lambda route: route.fulfill(body=QUESTION, content_type="text/html"))
    page.locator(".crumb a").first.evaluate("link => { link.href = '/question'; link.dataset.dialog = ''; link.click(); }")
    field = page.get_by_role("dialog").get_by_role("combobox")
    field.fill("zo")
    page.get_by_role("option", name=NAME).click()
    expect(field).to_have_value("zmorel")
    field.press("ArrowDown")
    expect(field).to_have_attribute("aria-expanded", "true")
    field.press("Escape")
    expect(field).to_be_visible()
    field.press("Escape")
    expect(field).to_have_count(0)
