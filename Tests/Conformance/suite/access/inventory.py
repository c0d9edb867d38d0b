"""The operations that a node serves."""

import re
from collections import defaultdict

from harness import ROOT
from harness.tables import tables

from .kafka_codec import APIS


def rpcs():
    for path in (ROOT / "Protocols/etcd").glob("*.proto"):
        scope = {}
        for kind, name in re.findall(r"^ *(package|service|rpc) ([\w.]+)", path.read_text(), re.MULTILINE):
            scope[kind] = name
            if kind == "rpc":
                yield "{package}.{service}/{rpc}".format(**scope)


def gateway_paths():
    """The paths of the JSON gateway, by RPC."""
    paths = defaultdict(list)
    for path, method in tables()["gateway_routes"].items():
        paths[method.removeprefix("/")].append(f"/v3/{path}")
    return paths


def cache_commands():
    return {name.upper() for name in tables()["cache_commands"]}


def admin_routes():
    """The operations of the OpenAPI document, which a unit test compares with the route table."""
    return {
        f"{method.upper()} /api/v1{path}": item[method]
        for path, item in tables()["openapi"]["paths"].items()
        for method in item.keys() - {"parameters"}
    }


def routes():
    return tables()["http_routes"]


OPERATIONS = {"etcd": rpcs, "kafka": APIS.keys, "http": routes, "cache": cache_commands}
