"""The operations that a node serves, read from the files that define them."""

import functools
import itertools
import re
from collections import defaultdict

import yaml

from harness import ROOT

from .kafka_codec import APIS


@functools.cache
def _sources():
    return {path: path.read_text() for path in (ROOT / "Sources").rglob("*.swift")}


def _find(pattern):
    (found,) = (match[1] for text in _sources().values() if (match := re.search(pattern, text, re.DOTALL)))
    return found


def rpcs():
    for path in (ROOT / "Protocols/etcd").glob("*.proto"):
        scope = {}
        for kind, name in re.findall(r"^ *(package|service|rpc) ([\w.]+)", path.read_text(), re.MULTILINE):
            scope[kind] = name
            if kind == "rpc":
                yield "{package}.{service}/{rpc}".format(**scope)


def gateway_paths():
    """The paths of the JSON gateway, by RPC."""
    pairs = re.findall(r'"([\w/-]+)": \.(\w+)', _find(r"enum GatewayRoutes (.*)"))
    names = {name.split("/")[1].lower(): name for name in rpcs() if not name.startswith("grpc.")}
    paths = defaultdict(list)
    for path, method in pairs:
        paths[names[method.lower()]].append(f"/v3/{path}")
    return paths


def cache_commands():
    cases = _find(r"The commands that the cache serves.*?{(.*?)public enum")
    return set(re.findall(r"\w+", re.sub("///.*", "", cases).replace("RO", "_ro").upper())) - {"CASE"}


def _strings(expression, source):
    """The values of a Swift sum of string literals, constants and loop variables."""

    def values(term):
        if term.startswith('"'):
            return [term.strip('"')]
        if loop := re.search(rf"for {term} in \[(.*)\]", source):
            return re.findall('"(.*?)"', loop[1])
        return _strings(re.search(rf"let {term} = (.*)", source)[1], source)

    return ["".join(parts) for parts in itertools.product(*map(values, expression.split(" + ")))]


@functools.cache
def admin_routes():
    """The operations of openapi.yaml, which a unit test compares with the route table."""
    (specification,) = (ROOT / "Sources").rglob("openapi.yaml")
    return {
        f"{method.upper()} /api/v1{path}": item[method]
        for path, item in yaml.load(specification.read_text(), yaml.CSafeLoader)["paths"].items()
        for method in item.keys() - {"parameters"}
    }


def routes():
    yield from [*admin_routes(), "GET /api/v1/openapi.json", "GET /.well-known/martlet"]
    for source in _sources().values():
        for method, expression in re.findall(r"\.add(?:AtRoot|Confluent)\(\s*\.(\w+),\s*([^,)]+)", source):
            yield from (f"{method.upper()} /{path}" for path in _strings(expression.strip(), source))
        yield from (f"GET /{path}" for path in re.findall(r'router\.on\("/?(.*?)"', source))
    yield from (f"GET /{path}" for path in re.findall('"(.*?)"', _find(r"let probePaths.*?= \[(.*?)\]")))


OPERATIONS = {"etcd": rpcs, "kafka": APIS.keys, "http": routes, "cache": cache_commands}
