"""Everything in a release's interface.txt is still there. See released/interface.py."""

import pytest

from harness import wait_until
from released import FOLDER, interface, symbols

# These accepted losses without naming them.
REMOVED = {
    f"command martlet {command} --force"
    for command in ("cluster remove", "cluster replace", "mirror promote", "mirror import-acls")
}


def released(kind):
    files = FOLDER.glob("*/interface.txt")
    lines = [line for file in files for line in file.read_text().splitlines() if line.startswith(f"{kind} ")]
    assert lines
    return lines


def check(kind, current):
    missing = interface.entries(released(kind)) - interface.entries(current) - REMOVED
    assert not missing, "\n".join(sorted(missing))
    return True


def test_commands_and_flags():
    check("command", interface.commands())


def test_routes(single):
    check("route", interface.routes(single.nodes[0]))


def test_metrics(single):
    wait_until(
        lambda: check("metric", interface.metrics(single.nodes[0])),
        "the metrics",
        ignore=AssertionError,
        interval=1,
    )


@pytest.mark.timeout(900)
def test_sdk_symbols():
    missing = symbols.missing(released("symbol"), symbols.public())
    assert not missing, "\n".join(missing)


@pytest.mark.parametrize(
    ("old", "new", "is_kept"),
    [
        ("func f(a: Int)", "func f(b: (Int, Int) -> Int = g(1, 2), a: Int = 1 << 2)", True),
        ("func f(a: Int)", "func f(a: Int, b: Int)", False),
        ("func f(a: Int = 1)", "func f(a: Int)", False),
        ("func f(a: Int = 1)", "func f()", False),
        ("func f(a: Int)", "func f(a: Int) throws", False),
        ("var a: Int { get }", "var a: Int", True),
        ("var a: Int", "var a: Int { get }", False),
    ],
)
def test_only_additions_keep_a_symbol(old, new, is_kept):
    assert symbols.missing([old], [new]) == ([] if is_kept else [old])
