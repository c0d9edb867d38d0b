"""Commands, flags and node settings, from the binary's argument parser."""

import json
import re
from collections import Counter
from functools import cache

from harness import MARTLET, run

from .markdown import code, paragraphs, prose, table

HEADER = ("argument", "default", "meaning")
# A flag of a titled section that this many commands have is described once, at the end.
SHARED_MIN = 5


@cache
def _commands():
    def walk(parent, prefix):
        for command in parent.get("subcommands", []):
            name = f"{prefix} {command['commandName']}"
            if command.get("shouldDisplay", True) and name != "martlet help":
                yield name, command
                yield from walk(command, name)

    return dict(walk(json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"], "martlet"))


def _arguments(command):
    return [
        argument
        for argument in command.get("arguments", [])
        if argument["shouldDisplay"]
        and not (argument["kind"] == "flag" and argument["valueName"] in ("help", "version"))
    ]


def _syntax(argument):
    value = "|".join(argument.get("allValues", [])) or argument["valueName"].upper()
    if argument["kind"] == "positional":
        value += " ..." * argument["isRepeating"]
        return f"[{value}]" if argument["isOptional"] else value
    names = [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"]]
    return ", ".join(sorted(names, key=len)) + f" {value}" * (argument["kind"] == "option")


def _row(argument):
    meaning, stated = re.fullmatch(r"(.*?)(?: \(default: (.*)\))?", argument["abstract"], re.S).groups()
    default = prose(stated or argument.get("defaultValue", ""))
    return code(_syntax(argument)), default if argument["isOptional"] else "required", prose(meaning)


def _anchor(heading):
    return "#" + heading.lower().replace(" ", "-")


def _section(name, command, shared):
    rows, links = [], {}
    for argument in _arguments(command):
        title = argument.get("sectionTitle")
        if _row(argument) in _setting_rows() and name in ("martlet start", "martlet config show"):
            links["node settings"] = "configuration.md#settings"
        elif (title, _row(argument)) in shared:
            links[f"{title.lower()} flags"] = _anchor(f"{title} flags")
        else:
            rows.append(_row(argument))
    summary = [prose(command["abstract"])]
    summary += [f"Its alias is `{alias}`." for alias in command.get("aliases", [])]
    summary += [f"It takes the [{text}]({target})." for text, target in links.items()]
    yield f"{'##' if name.count(' ') == 1 else '###'} {name}"
    yield " ".join(summary)
    if discussion := command.get("discussion"):
        yield f"```text\n{discussion.strip()}\n```"
    if rows:
        yield table(HEADER, rows)


@cache
def _setting_rows():
    return {_row(each): each["preferredName"]["name"] for each in _arguments(_commands()["martlet start"])}


def reference():
    uses = Counter(
        (argument["sectionTitle"], _row(argument))
        for command in _commands().values()
        for argument in _arguments(command)
        if "sectionTitle" in argument
    )
    # A flag that only some of a section's commands take stays with those commands.
    most = {title: count for (title, _), count in reversed(uses.most_common())}
    shared = [key for key, count in uses.items() if count >= max(SHARED_MIN, 0.9 * most[key[0]])]
    index = [
        (f"[`{name}`]({_anchor(name)})", prose(command["abstract"]))
        for name, command in _commands().items()
        if name.count(" ") == 1
    ]
    parts = [table(("command", "purpose"), index)]
    for name, command in _commands().items():
        parts += _section(name, command, shared)
    for title in sorted({title for title, _ in shared}):
        parts += [f"## {title} flags", table(HEADER, [row for each, row in shared if each == title])]
    return paragraphs(parts)


def node_settings():
    rows = [(code(name), default, meaning) for (_, default, meaning), name in _setting_rows().items()]
    return table(("setting", "default", "meaning"), rows)
