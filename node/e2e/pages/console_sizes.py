"""The lists of the console on a node with nobody but its administrators, and on one with a crowd: PEOPLE of them, 500 unless told."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

from console import administer
from scenes import scene
from stage import PASSWORD, Node, Person, Stage

PEOPLE = int(os.environ.get("PEOPLE", "500"))
PEOPLE_PER_APP = 100
AT_ONCE = 16
LISTS = ("overview", "apps", "my-apps", "people", "groups", "audit", "advanced")


def send(node: Node, cookie: str, path: str, bodies: list[dict[str, object]]) -> str:
    """Posts each body on one connection; gives the cookie that the last answer sets."""
    with closing(HTTPConnection(urlsplit(node.origin).netloc, timeout=60)) as line:
        given = ""
        for body in bodies:
            line.request("POST", path, json.dumps(body), {"content-type": "application/json", "cookie": cookie})
            answer = line.getresponse()
            text = answer.read()
            assert answer.status in (200, 201), text
            given = answer.getheader("set-cookie", "").split(";")[0]
        return given


def fill(node: Node, administrator: str) -> None:
    cookie = send(node, "", "/api/auth/login", [{"username": administrator, "password": PASSWORD}])
    node.run("group", "add", "crowd")
    people: list[dict[str, object]] = [
        {"username": f"p{number}", "name": f"Person {number}", "email": f"p{number}@example.org", "groups": ["crowd"]} for number in range(PEOPLE)
    ]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(lambda share: send(node, cookie, "/api/admin/users", people[share::AT_ONCE]), range(AT_ONCE)))
    apps: list[dict[str, object]] = [
        {"client_name": f"App {number}", "redirect_uris": [f"https://app{number}.example.org/back"]} for number in range(PEOPLE // PEOPLE_PER_APP)
    ]
    send(node, cookie, "/api/admin/clients", apps)


def look_at_lists(person: Person, size: str) -> None:
    for page in LISTS:
        person.open(f"/ui/{page}")
        person.look(f"{page}-{size}")


@scene("the lists of the console, empty and with a crowd", plain=False)
def sizes(stage: Stage, person: Person) -> None:
    person.node = stage.begin_node("sizes")
    person.node.run("user", "add", person.name, text=PASSWORD + "\n")
    administer(person, "/ui/apps")
    person.read("No apps connected yet")
    look_at_lists(person, "empty")
    fill(person.node, person.name)
    look_at_lists(person, "crowd")
    person.open("/ui/groups/crowd")
    person.look("group-crowd")
    person.open(f"/ui/people?q=p{PEOPLE - 1}")
    person.press(f"Person {PEOPLE - 1}")
    person.see(f"Person {PEOPLE - 1}")
