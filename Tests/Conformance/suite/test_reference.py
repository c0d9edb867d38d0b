"""The manual's generated tables match the product. `make docs` rewrites them.

A page marks each with `<!-- generated: KIND ARGUMENT -->` and `<!-- end -->`.
"""

import os
import re
from functools import partial

import pytest

from harness import ROOT
from reference import commands, limits, settings, sources

BLOCK = re.compile(r"(<!-- generated: (\S+) ?([^\n]*?) -->\n).*?(<!-- end -->)", re.S)
PAGES = {
    str(page.relative_to(ROOT)): text
    for page in sorted(ROOT.glob("docs/**/*.md"))
    if "\n<!-- generated:" in (text := page.read_text())
}


@pytest.fixture(scope="module")
def generators(single):
    single.cli("topic", "create", settings.RESOURCE_NAME)
    return {
        "commands": commands.reference,
        "node-settings": commands.node_settings,
        "routes": sources.routes,
        "metrics": sources.metrics,
        "unsupported-settings": sources.unsupported_settings,
        "kafka-versions": sources.kafka_versions,
        "properties": sources.properties,
        "limits": limits.section,
        "settings": partial(settings.described, single),
    }


@pytest.mark.parametrize("page", PAGES)
def test_the_tables_are_current(page, generators):
    def regenerate(block):
        begin, kind, arguments, end = block.groups()
        return f"{begin}\n{generators[kind](*arguments.split())}\n\n{end}"

    expected, count = BLOCK.subn(regenerate, PAGES[page])
    assert count == PAGES[page].count("<!-- generated:"), "a table lacks its <!-- end -->"
    if os.environ.get("DOCS_REWRITE") == "1":
        (ROOT / page).write_text(expected)
    assert (ROOT / page).read_text().splitlines() == expected.splitlines(), "stale: run 'make docs'"


def test_every_table_is_on_a_page(generators):
    blocks = [block.group(2, 3) for text in PAGES.values() for block in BLOCK.finditer(text)]
    assert {kind for kind, _ in blocks} == generators.keys()
    assert sorted(name for kind, name in blocks if kind == "limits") == sorted(limits.SECTIONS)


def test_the_metrics_that_a_node_exports_are_listed(single):
    exported = re.findall(r"^# TYPE (\w+) (\w+)", single.nodes[0].get("/metrics")[1], re.M)
    listed = re.findall(r"^\| `(\w+)` \| (\w+) ", sources.metrics(), re.M)
    assert exported and set(exported) <= set(listed)


@pytest.mark.parametrize(
    ("name", "expression", "text"),
    [
        ("requestBytes", "1_536 * 1024", "1.5 MiB"),
        ("requestBytes", "256...(32 << 20)", "256 bytes to 32 MiB"),
        ("batchBytes", "1_000_000", "1,000,000 bytes"),
        ("idleMillisecondsMin", "15 * 60_000", "15 min"),
        ("wait", "Duration.milliseconds(500)", "500 ms"),
        ("offsetMax", "1 << 61", "2^61"),
        ("integerMax", "1 << 53 - 1", None),
    ],
)
def test_constants_are_read_with_their_units(name, expression, text):
    assert limits.quantity(name, expression) == text
