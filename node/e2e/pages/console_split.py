"""A split before one's eyes: of three nodes one cannot hear the others, and another dies meanwhile."""

from urllib.parse import urlencode
from urllib.request import urlopen

from console import administer
from console_cluster import LIVELY, has_statuses, says
from playwright.sync_api import expect
from scenes import scene
from stage import PASSWORD, PATIENCE_MS, VERIFIER, Person, Stage
from wires import Wire, heal, part


def begin_three(stage, name):
    """Three nodes with a wire to each, and the address at which people find one of them."""
    people, nodes = Wire(), []
    for number in (1, 2, 3):
        invitation = nodes[0].run("node", "invite")["invitation"] if nodes else None
        options = {**LIVELY, "CLUSTER__ISSUER": people.origin}
        nodes.append(stage.begin_node(f"{name}-{number}", options, invitation=invitation, wire=Wire()))
    for node in nodes:
        node.id = next(one["node_id"] for one in node.run("node", "list") if one["self"])
        node.here = node.origin
    people.lead_to(nodes[0].here)
    return people, nodes


def sides(person):
    """Which nodes hold the same state by the colours of the replication details, and which of them were not heard."""
    marks = [mark.get_attribute("class").split() for mark in person.page.locator("#trace .st").all()]
    colours = [mark[1] for mark in marks]
    return [colours.index(colour) for colour in colours], ["old" in mark for mark in marks]


def shows(person, same, silent):
    """Waits until the replication details show these sides, with or without a script. Then opens the overview."""
    person.open("/ui/nodes/replication")
    for _ in range(PATIENCE_MS // 500):
        if sides(person) == (same, silent):
            person.open("/ui/overview")
            has_statuses(person, *("unreachable" if is_silent else "healthy" for is_silent in silent))
            return
        person.page.wait_for_timeout(500)
        if not person.scripts:
            person.page.reload()
    raise AssertionError(f"the replication details show {sides(person)}, not {(same, silent)}")


@scene("a node of three cannot hear the others, and then does")
def split(stage, person):
    people, nodes = begin_three(stage, person.name)
    first, last = nodes[0], nodes[2]
    first.run("user", "add", person.name, text=PASSWORD + "\n")
    # Everybody goes to the one address from now on, whichever node is behind it.
    for node in nodes:
        node.origin = people.origin
    person.node = first
    administer(person, "/ui/overview")
    says(person, "All 3 nodes are in sync")
    part(last, nodes[:2])
    says(person, f"{last.directory.name} is unreachable")
    person.read("A node is down, or the network is partitioned.")
    first.run("group", "add", "night-shift")
    shows(person, [0, 0, 2], [False, False, True])
    person.read("night-shift")
    person.look("overview-split")

    # The other side knows only itself, and does everything.
    person.page.goto("about:blank")
    people.lead_to(last.here)
    person.open("/ui/overview")
    says(person, f"{last.directory.name} cannot reach any peer")
    # What others did it tells in the same words as they do.
    person.read(f"{person.name} was added to the group admins")
    person.open("/ui/groups")
    expect(person.page.get_by_role("link", name="night-shift")).to_have_count(0)
    secret = connect_for_staff(stage, person)
    # Meanwhile a node of the other side dies.
    nodes[1].process.kill()
    nodes[1].process.wait()
    newcomer = invite(stage, person)
    newcomer.open(way_to_grafana(stage, person))
    # Lookups skip unreachable peers, so the node decides from its own state.
    newcomer.see("You do not have access to Grafana")
    person.open(f"/ui/people/{newcomer.name}")
    person.fill("App to check", "Grafana")
    person.press("Check access")
    person.see("Eva Morel can’t use Grafana")
    person.look("split-why")
    person.press("Add to staff")
    person.read("is pending.")
    newcomer.open("/ui/my-apps")
    newcomer.read("Grafana")
    try_grafana(stage, person, newcomer, secret)
    shows(person, [0, 0, 2], [True, True, False])
    person.look("overview-split-alone")

    nodes[1].serve()
    heal(nodes)
    says(person, "All 3 nodes are in sync")
    shows(person, [0, 0, 0], [False, False, False])
    person.look("overview-healed")
    person.open("/ui/groups")
    person.read("night-shift")
    person.page.goto("about:blank")
    people.lead_to(first.here)
    newcomer.open("/ui/my-apps")
    newcomer.read("Grafana")


def connect_for_staff(stage: Stage, person: Person) -> str:
    """Connects Grafana, which the app of the stage plays; gives its secret."""
    person.open("/ui/apps/new?recipe=grafana")
    person.fill("App URL", stage.app.origin)
    person.page.locator("[name=for_typed]").fill("staff")
    person.press("Connect")
    person.page.locator("[name=for][value=staff]").check()
    person.press("Connect")
    person.see("Grafana is connected")
    person.read("Restricted to staff.")
    person.read("is pending.")
    person.look("split-connected")
    return person.page.locator("pre").first.inner_text().split("client_secret = ")[1].split("\n")[0]


def way_to_grafana(stage: Stage, person: Person) -> str:
    """The address to which Grafana sends people."""
    address: str = stage.authorize("grafana", redirect_uri=f"{stage.app.origin}/login/generic_oauth")
    return address.replace(stage.node.origin, person.node.origin)


def try_grafana(stage: Stage, person: Person, newcomer: Person, secret: str) -> None:
    """The newcomer signs in at Grafana, and the administrator sees that it worked."""
    newcomer.open(way_to_grafana(stage, person))
    form = {"grant_type": "authorization_code", "code": newcomer.back_at_app()["code"], "code_verifier": VERIFIER}
    form |= {"client_id": "grafana", "client_secret": secret, "redirect_uri": f"{stage.app.origin}/login/generic_oauth"}
    urlopen(f"{person.node.origin}/token", urlencode(form).encode()).close()
    person.open("/ui/apps/grafana/trial")
    person.see("Grafana is connected")


def invite(stage, person):
    """Somebody new, who took their invitation."""
    newcomer = Person(stage, f"{person.name}-eva", person.scripts)
    newcomer.node = person.node
    person.open("/ui/people/new")
    person.fill("Name", "Eva Morel")
    person.fill("User name", newcomer.name)
    person.press("Create invitation link")
    person.see("Link for Eva Morel")
    newcomer.open(person.page.locator(".big code").inner_text())
    newcomer.fill("New password", PASSWORD)
    newcomer.press("Save password")
    newcomer.see("My apps")
    return newcomer
