"""Reads the commands and their expected output from a page of the manual.

Each line of an `sh` block is a command. In a `console` block, commands follow `$ `, and the other lines are their
complete output, in which `…` matches any text. A `text` block is an excerpt of the previous command's output."""

import re
from typing import NamedTuple

# Text that differs in each run: the start of an abbreviated random value, a date, or a measured duration.
VARIABLE_TEXT = r"[\w-]+…|\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT|(?:≤ )?[\d.–]+(?= ms\b)"


class Step(NamedTuple):
    """A command with its expected output. An excerpt has no command."""

    command: str
    expected: str


def parse_blocks(page: str) -> list[list[Step]]:
    blocks = re.findall(r"^( *)```(\w*)\n(.*?)^\1```$", page, re.M | re.S)
    return [parse_block(language, re.sub(f"(?m)^{indent}", "", text)) for indent, language, text in blocks]


def parse_block(language: str, block: str) -> list[Step]:
    if language == "sh":
        return [Step(line, "…") for line in block.splitlines() if line]
    if language == "console":
        return [Step(*found) for found in re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block, re.M)]

    assert language == "text", f"unsupported code block: {language}"
    return [Step("", "…".join(["", *block.splitlines(), ""]))]


def matches(expected: str, output: str) -> bool:
    """Ignores the amount of whitespace, because column widths depend on the port."""
    first, *others = re.split(f"{VARIABLE_TEXT}|…", " ".join(expected.split()))
    rest = " ".join(output.split())
    if not others:
        return rest == first
    if not rest.startswith(first):
        return False

    # A regular expression with this many wildcards would backtrack for minutes on a long output.
    rest = rest.removeprefix(first)
    for part in filter(None, others[:-1]):
        _, found, rest = rest.partition(part)
        if not found:
            return False
    return rest.endswith(others[-1])
