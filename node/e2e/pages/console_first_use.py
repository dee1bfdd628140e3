"""Scenes of a new installation: photos that exceed the size limit, and the setup checklist."""

import base64

from console import administer
from console_settings import expect_image, save, stop
from playwright.sync_api import expect  # type: ignore[import-not-found, unused-ignore]
from scenes import scene
from stage import PASSWORD, Person, Stage

# Noise compresses worse than any photo.
DRAW_NOISE = """() => {
  const canvas = Object.assign(document.createElement('canvas'), { width: 1800, height: 1200 });
  const pixels = new ImageData(canvas.width, canvas.height);
  for (let at = 0; at < pixels.data.length; at++) pixels.data[at] = at % 4 === 3 ? 255 : Math.random() * 256;
  canvas.getContext('2d').putImageData(pixels, 0, 0);
  return canvas.toDataURL('image/png').split(',')[1];
}"""


def choose_file(person: Person, field: str, content: bytes) -> None:
    person.page.locator(f"input#{field}").set_input_files({"name": "a.png", "mimeType": "image/png", "buffer": content})


@scene("an oversized photo is shrunk, or refused without losing the form")
def oversized_photo(stage: Stage, person: Person) -> None:
    node = person.node = stage.begin_node(f"{person.name}-photo")
    node.run("user", "add", person.name, text=PASSWORD + "\n")
    photo = base64.b64decode(person.page.evaluate(DRAW_NOISE))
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
