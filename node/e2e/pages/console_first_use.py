"""Scenes of a new installation: photos that exceed the size limit, and the setup checklist."""

import random
import struct
import zlib
from pathlib import Path

from console import administer
from console_settings import expect_image, save, stop
from playwright.sync_api import expect  # type: ignore[import-not-found, unused-ignore]
from scenes import scene
from stage import PASSWORD, Person, Stage


def noise_png(width: int, height: int) -> bytes:
    """Returns an image that compresses worse than any photo."""

    def chunk(kind: bytes, body: bytes) -> bytes:
        return struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))

    header = chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0))
    rows = b"".join(b"\0" + random.Random(row).randbytes(3 * width) for row in range(height))
    return b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


def choose_file(person: Person, field: str, content: bytes) -> None:
    # Playwright passes a large buffer much more slowly than a path.
    path = Path(person.stage.directory.name) / f"{field}.png"
    path.write_bytes(content)
    person.page.locator(f"input#{field}").set_input_files(path)


@scene("an oversized photo is shrunk, or refused without losing the form")
def oversized_photo(stage: Stage, person: Person) -> None:
    node = person.node = stage.begin_node(f"{person.name}-photo")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    photo = noise_png(1500, 1000)
    administer(person, "/ui/settings")
    person.fill("Site name", "Kestrel")
    person.page.locator("#help").fill("help@example.org")

    # A script cannot shrink a file that is not an image.
    choose_file(person, "background", bytes(100_000) if person.scripts else photo)
    person.press("Save")
    expect(person.page.locator("#background-help .err")).to_contain_text("63 Ki")
    expect(person.page.locator("#name")).to_have_value("Kestrel")
    expect(person.page.locator("#help")).to_have_value("help@example.org")

    if person.scripts:
        choose_file(person, "logo", photo)
        choose_file(person, "background", photo)
        # Saving must wait for both images.
        save(person)
        expect_image(person, ".brand img")
        expect_image(person, "[data-image=background] img")
    stop(stage, node)


@scene("the setup checklist stays collapsed", plain=False)
def collapsed_checklist(stage: Stage, person: Person) -> None:
    administer(person, "/ui/overview")
    step = person.page.locator("[data-step=host]")
    expect(step).to_be_visible()

    person.page.locator("#checklist").click()
    person.look("overview-collapsed")
    person.page.reload()
    expect(step).to_be_hidden()
