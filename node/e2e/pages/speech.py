"""Lets the scenes, which name things in English, find them on pages in another language."""

import re
import tomllib
from pathlib import Path

from playwright.sync_api import Locator, Page

TEXTS = Path(__file__).resolve().parents[3] / "node/web/texts"


def plain(sentence):
    """A sentence without its marks and its last point, and what its links say."""
    return [re.sub(r"</?\w>", "", sentence).rstrip("."), *re.findall("<a>(.*?)</a>", sentence)]


def pattern(sentence, value):
    """Finds a sentence; `value` gives what finds the value of each name in it."""
    parts = re.split(r"\{(\w+)\}", sentence)
    parts[::2] = (r"\s+".join(map(re.escape, re.split(r"\s", part))) for part in parts[::2])
    parts[1::2] = map(value, parts[1::2])
    return "".join(parts)


class Speech:
    """A language, and what each English sentence is in it."""

    def __init__(self, language):
        english, own = (tomllib.loads((TEXTS / f"{name}.toml").read_text()) for name in ("en", language))
        lines = [(text, own[section][key]) for section, keys in english.items() for key, text in keys.items() if section != "dates"]
        # Of the messages, single words could be names as well; and a pattern finds each value once.
        catalogs = (tomllib.loads(path.read_text()) for path in sorted(TEXTS.glob("messages/*.toml")))
        messages = [(entry["en"], entry[language]) for catalog in catalogs for entry in catalog.values()]
        # Forms show a message with a capital letter.
        messages += [tuple(text[0].upper() + text[1:] for text in line) for line in messages if line[0][0].islower()]
        lines += [line for line in messages if line[0].count(" ") > 1 and not re.search(r"(\{\w+\}).*\1", line[0])]
        self.pairs = [pair for line in lines for pair in zip(*map(plain, line))]

    def say(self, text, exact=False):
        """What finds this on a page: the text itself, or its sentence in this language. Unless it is exact, it may be a part of one."""
        # A single word is looked for where a sentence begins, since it may be a name.
        found, beginning = [re.escape(text)], re.compile((r"\b" if " " in text else r"(^|[.?] )") + re.escape(text) + r"(?!\w)")
        for english, own in self.pairs:
            clause = re.split("[,.:] ", english)[0]
            if whole := re.fullmatch(pattern(english, "(?P<{}>.+)".format), text.rstrip(".")):
                found.append(pattern(own, lambda name: re.escape(whole[name])))
            elif not exact and (beginning.search(english) or " " in clause and re.fullmatch(pattern(clause, lambda _: ".+"), text)):
                found.append(pattern(own, lambda _: ".+"))
        any_of = "|".join(found).replace("/", r"\/")
        return re.compile(rf"^\s*({any_of})\.?\s*$" if exact else any_of) if found[1:] else text

    def teach(self):
        """From now on, pages are searched for what they say in this language."""
        for place in (Page, Locator):
            for name in ("get_by_label", "get_by_text"):
                setattr(place, name, self.by_text(getattr(place, name)))
            place.get_by_role = self.by_role(place.get_by_role)

    def by_text(self, find):
        return lambda place, text, exact=False: find(place, self.say(text, exact), exact=exact)

    def by_role(self, find):
        return lambda place, role, name=None, exact=False: find(place, role, name=name and self.say(name, exact), exact=exact)
