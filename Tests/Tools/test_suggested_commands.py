"""Every `martlet` command that a message or a help text suggests fits the program's grammar.

The grammar comes from the manual's reference, which test_reference.py compares with the binary.
"""

import re
import shlex
from collections import namedtuple
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
Argument = namedtuple("Argument", "syntax is_required")
# Labels of stored formats, and prose about the program.
NOT_COMMANDS = re.compile(r"(marker|keyring|record key|backup|backup index) 1|command |start \[")
# Commands whose validation asks for more than their grammar.
NEED_AN_OPTION = {"cluster secure", "context create", "context set", "encryption rewrap", "start"}
# The node settings that take no value, which their table does not show.
SWITCHES = {"dev", "allow-unreliable-sync", "force-new-cluster", "hold-feature-level", "join-unencrypted"}
SWITCHES |= {"metrics-public-names", "peer-verify-member-id", "recreate-lost-partitions"}
INTERPOLATION = re.compile(r"\\\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)")
END = re.compile(r"""[);`…]|[,:.](?: (?!--)|$)| [(<>|\[]| &&| -- |  |\\n""")


@pytest.fixture(scope="module")
def grammar():
    """The arguments of each command, by the words after `martlet`."""
    page = (ROOT / "docs/reference/commands.md").read_text()
    _, *parts = re.split(r"^#+ (martlet .*|.* flags)$", page, flags=re.M)
    sections = dict(zip(map(str.lower, parts[::2]), parts[1::2], strict=True))
    settings = (ROOT / "docs/reference/configuration.md").read_text().split("node-settings -->")[1]
    sections["node settings"] = re.sub(
        r"^\| `(.*?)`",
        lambda row: f"| `--{row[1]}{'' if row[1] in SWITCHES else ' VALUE'}`",
        settings.split("<!--")[0],
        flags=re.M,
    )

    def arguments(text):
        rows = re.findall(r"^\| `(.*?)` \| (required \|)?", text, re.M)
        shared = re.findall(r"It takes the \[(.*?)\]", text)
        own = [Argument(syntax, bool(required)) for syntax, required in rows]
        return own + [argument for title in shared for argument in arguments(sections[title])]

    commands = {title: text for title, text in sections.items() if title.startswith("martlet ")}
    return {(): []} | {tuple(title.split()[1:]): arguments(text) for title, text in commands.items()}


def suggestions(source):
    """Yield each command's words, and whether the text only names the command."""
    text = INTERPOLATION.sub("VALUE", re.sub(r"^\s*//.*", "", source, flags=re.M))
    text = re.sub(r'"\s*\+\s*"|\\+\n\s*', "", text)
    for line in text.splitlines():
        for found in re.finditer(r"(?<![\w/-])martlet (?=[a-z])", line):
            before, rest = line[: found.start()], line[found.end() :]
            if NOT_COMMANDS.match(rest):
                continue
            is_quoted = before.endswith("'")
            if is_quoted or before.count('"') % 2:
                rest = rest.partition("'" if is_quoted else '"')[0]
            rest = re.sub(r"""(?<= )("[^"]*"|'[^']*')""", "VALUE", rest)
            is_advice = re.search(r"\b(run|check|[Ss]ee|use|then) '$", before)
            yield shlex.split(END.split(rest)[0].replace("'", "")), is_quoted and not is_advice


def fault(grammar, words, is_name):
    """Why the parser would reject the words, or None."""
    words, path, groups = list(words), (), {path[:-1] for path in grammar}
    while words and path in groups and not words[0].startswith("-"):
        path += (words.pop(0),)
        if path[-1] == "VALUE":
            return None
        if path not in grammar:
            return f"unknown command {path[-1]}"
    if words == ["--help"] or (is_name and not words):
        return None
    if path in groups:
        return "no subcommand"
    if " ".join(path) in NEED_AN_OPTION and not any(
        word.startswith("-") or word == "VALUE" for word in words
    ):
        return "no option"
    declared, seen = grammar[path], []
    options = {name: each for each in declared for name in re.findall(r"(?:^|, )(-[\w-]+)", each.syntax)}
    places = [each for each in declared if not each.syntax.startswith("-")]
    while words:
        word = words.pop(0)
        if word == "--VALUE" or (word == "VALUE" and not places):
            return None  # The rest is put together at run time.
        if re.match("--?[a-z]", word):
            if not (option := options.get(word.removesuffix("VALUE"))):
                return f"unknown option {word}"
            if re.search("[^,] ", option.syntax) and not (words and words.pop(0)) and not is_name:
                return f"no value for {word}"
            seen.append(option)
        elif places:
            seen.append(places[0] if " ..." in places[0].syntax else places.pop(0))
        else:
            return f"unexpected {word}"
    missing = [each.syntax for each in declared if each.is_required and each not in seen]
    return f"missing {missing[0]}" if missing and not is_name else None


def test_suggested_commands_parse(grammar):
    found = [
        (path.relative_to(ROOT), [re.sub("(?<=[a-z])VALUE$", "", word) for word in words], is_name)
        for path in sorted((ROOT / "Sources").rglob("*.swift"))
        if "martlet " in (source := path.read_text())
        for words, is_name in suggestions(source)
    ]
    assert len(found) > 250
    faults = [
        f"{path}: martlet {' '.join(words)}: {reason}"
        for path, words, is_name in found
        if (reason := fault(grammar, words, is_name))
    ]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ('"martlet topic lsit"', "unknown command lsit"),
        ('"martlet cluster upgrade"', "no subcommand"),
        ('"martlet topic list "\n + "--nope"', "unknown option --nope"),
        ("\"run 'martlet topic describe'\"", "missing NAME"),
        ('"martlet topic describe \\(name) again"', "unexpected again"),
    ],
)
def test_a_wrong_suggestion_is_found(grammar, source, reason):
    assert [fault(grammar, *each) for each in suggestions(source)] == [reason]
