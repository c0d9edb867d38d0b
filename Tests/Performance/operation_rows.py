"""Reads the tables in operation_tables, each of which exercises one service at a size N.

A row is `KIND INTERFACE OPERATION | INPUT`. operation_clients.py has the interfaces and their syntax.

    fill   N requests, numbered $i and pipelined, each of which is an item
    one    a few requests, one at a time, each of which is an item; $i is spread evenly below N
    all    one request that handles N items
    set    one request that is not measured

$n is N, and `<<text>>` is N copies of the text, numbered $j. Any other variable is a field of the last
response to a request with the same $i. A table's first paragraph is its setup. Any other paragraph depends
only on that, and on its own earlier rows.
"""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from string import Template
from typing import NamedTuple

TABLES = Path(__file__).with_name("operation_tables")


class Row(NamedTuple):
    table: str
    line: int
    kind: str
    interface: str
    text: str

    @property
    def name(self) -> str:
        return f"{self.table} {self.kind} {self.interface} {self.text}"

    def numbers(self, size: int, repeats: int) -> range:
        """The values of $i."""
        if self.kind == "one":
            return range(0, size, max(size // repeats, 1))[:repeats]
        return range(size if self.kind == "fill" else 1)

    def request(self, size: int, variables: Mapping[str, object]) -> tuple[str, str]:
        """The operation and its input."""

        def copies(match: re.Match[str]) -> str:
            return "".join(Template(match[1]).safe_substitute(j=number) for number in range(size))

        text = re.sub("<<(.*?)>>", copies, Template(self.text).safe_substitute(variables, n=size))
        operation, _, body = text.partition(" | ")
        return operation, body


class Table(NamedTuple):
    """`size` is the small one. `mode` is a row that precedes the file's, on Martlet only."""

    name: str
    size: int
    peer: str | None = None
    file: str | None = None
    mode: str | None = None
    is_secured: bool = False

    def paragraphs(self) -> Iterator[list[Row]]:
        lines = (TABLES / f"{self.file or self.name}.txt").read_text().splitlines()
        rows = [Row(self.name, 0, "set", *self.mode.split(None, 1))] if self.mode else []
        for number, line in enumerate([*lines, ""], 1):
            if not line:
                yield rows
                rows = []
            elif not line.startswith("#"):
                rows.append(Row(self.name, number, *line.split(None, 2)))

    def rows(self, pattern: str = "") -> list[Row]:
        """The rows whose names match, and those that they depend on."""
        setup, *others = self.paragraphs()
        chosen = [row for rows in others for row in _through_last_match(rows, pattern)]
        return setup + chosen if chosen else _through_last_match(setup, pattern)


def _through_last_match(rows: list[Row], pattern: str) -> list[Row]:
    ends = [end for end, row in enumerate(rows, 1) if re.search(pattern, row.name)]
    return rows[: max(ends, default=0)]


VOLATILE = "http PUT /api/v1/cache/prefix?prefix=&accept=durable-data | mode: volatile"
# A hundred times a size stays within the product's limits, such as 1,000 queues on a partition.
SERVICES = [
    Table("keys", 50, "etcd"),
    Table("leases", 10, "etcd"),
    Table("records", 100),
    Table("topics", 10),
    Table("groups", 10),
    Table("queues", 8),
    Table("durable", 50, "valkey-synced", "cache"),
    Table("volatile", 50, "valkey", "cache", VOLATILE),
    Table("schemas", 10),
    Table("flags", 10),
    Table("discovery", 10),
    Table("sql", 500, "sqlite3"),
    Table("joins", 10, "sqlite3"),
    Table("admin", 10, is_secured=True),
]
