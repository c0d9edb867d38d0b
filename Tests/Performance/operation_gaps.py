"""Finds the operations in the binary's own tables that no row of operations.py runs."""

import functools
import json
import re
from collections.abc import Iterator
from typing import Any

from operation_clients import qualified
from operation_rows import Row

from access.kafka_codec import APIS
from harness import MARTLET, run
from harness.tables import tables


def commands(command: dict[str, Any]) -> Iterator[str]:
    """The CLI's commands below one, with the names of their parents."""
    for child in command["subcommands"]:
        name = child["commandName"]
        yield from (f"{name} {rest}" for rest in commands(child)) if child.get("subcommands") else [name]


@functools.cache
def operations() -> dict[str, list[str]]:
    """By interface."""
    return {
        "grpc": [method.removeprefix("/") for method in tables()["grpc_methods"]],
        "gateway": [f"POST /v3/{path}" for path in tables()["gateway_routes"]],
        "kafka": list(APIS),
        "resp": [name.upper() for name in tables()["cache_commands"]],
        "http": tables()["http_routes"],
        "cli": list(commands(json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"])),
    }


def requests(row: Row) -> Iterator[tuple[str, str]]:
    """The interface and the text of what a row sends."""
    if row.interface == "sql":
        yield "cli", "query"
    for text in row.text.split("; ") if row.interface == "resp" else [row.text]:
        yield row.interface, qualified(text) if row.interface == "grpc" else text


def gaps(rows: list[Row]) -> dict[str, tuple[list[str], int]]:
    """For each interface, the operations without a measured row, and the number of all operations."""
    sent = [request for row in rows if row.kind != "set" for request in requests(row)]

    def has_row(interface: str, operation: str) -> bool:
        pattern = re.compile(
            re.sub(r"\\{\w+\\}|:\w+|\\\*\\\*", "[^/ ?]+", re.escape(operation)) + r"($|[ ?])"
        )
        return any(each == interface and pattern.match(text) for each, text in sent)

    return {
        interface: ([name for name in sorted(names) if not has_row(interface, name)], len(names))
        for interface, names in operations().items()
    }
