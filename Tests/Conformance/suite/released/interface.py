"""Lists the commands, flags, routes, metrics and public SDK symbols of a build. From the suite's folder:

    python -m released.interface >released/COMMIT/interface.txt

$MARTLET names the binary, and $MARTLET_PROGRAMS the folder of the build that has the SDK's modules.
"""

import functools
import json
import re
import tempfile

import grpc

from harness import MARTLET, Cluster, run
from harness.admin import AdminAPI
from harness.system import PROGRAMS
from harness.tables import tables

from . import symbols

METHODS = ("get", "put", "post", "patch", "delete")
PROBES = ["health", "livez", "readyz", "version", "metrics"]
# The third-party APIs on the HTTP port, which the OpenAPI document does not describe.
ROOT_PATHS = [
    *("contexts", "schemas", "schemas/types", "subjects", "subjects/{name}", "subjects/{name}/versions"),
    *("subjects/{name}/metadata", "config", "config/{name}", "mode", "mode/{name}"),
    *("schemas/ids/{id}" + end for end in ("", "/schema", "/subjects", "/versions")),
    *("subjects/{name}/versions/{version}" + end for end in ("", "/schema", "/referencedby")),
    *("compatibility/subjects/{name}/versions" + end for end in ("", "/{version}")),
    *(f"{base}ofrep/v1/evaluate/flags{end}" for base in ("", "flag-sets/{name}/") for end in ("", "/{key}")),
]


def commands():
    return _commands(json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"], "command")


def _commands(command, parent):
    """One line per command or alias, with its flags. A flag that takes a value ends with `=`."""
    flags = {
        ("--" if name["kind"] == "long" else "-") + name["name"] + "=" * (argument["kind"] == "option")
        for argument in command.get("arguments", [])
        for name in argument.get("names", [])
    }
    for name in (command["commandName"], *command.get("aliases", [])):
        yield _line(f"{parent} {name}", flags)
        for child in command.get("subcommands", []):
            yield from _commands(child, f"{parent} {name}")


def _line(subject, parts):
    return " | ".join(filter(None, [subject, " ".join(sorted(parts))]))


def entries(lines):
    """What must be kept of each line: its subject, alone and with each of its parts."""
    split = (line.partition(" | ") for line in lines)
    return {f"{subject} {part}".strip() for subject, _, parts in split for part in ("", *parts.split())}


def routes(node):
    """The routes that a plaintext node serves, with the query parameters of the admin API."""
    http, etcd = AdminAPI(f"http://{node.http}"), AdminAPI(node.url)
    # RouteContractTests compares this document with the routes.
    document = http.get("openapi.json")
    shared = {
        f"#/components/parameters/{name}": each for name, each in document["components"]["parameters"].items()
    }
    for path, item in document["paths"].items():
        for method in item.keys() & METHODS:
            listed = item.get("parameters", []) + item[method].get("parameters", [])
            parameters = [shared.get(each.get("$ref"), each) for each in listed]
            query = [each["name"] for each in parameters if each["in"] == "query"]
            yield _line(f"route http {method.upper()} /api/v1{path}", query)
    for path in ROOT_PATHS:
        headers = http.send("OPTIONS", "/" + re.sub(r"{\w+}", "1", path))[1]
        yield from (f"route http {method} /{path}" for method in re.findall(r"\w+", headers.get("Allow", "")))
    for port, client in (("http", http), ("etcd", etcd)):
        yield from (
            f"route {port} GET /{path}" for path in ("", *PROBES) if client.send("GET", f"/{path}")[0] == 200
        )
    # A malformed request shows that a method exists, without running it.
    for name in tables()["gateway_routes"]:
        for path in (f"/v3/{name}", f"/v3beta/{name}"):
            if etcd.send("POST", path, "?")[0] != 404:
                yield f"route etcd POST {path}"
    channel = node.cluster.etcd().channel
    for path in tables()["grpc_methods"]:
        try:
            next(channel.unary_stream(path)(b"\xff", timeout=60), None)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.UNIMPLEMENTED:
                continue
        yield f"route grpc {path}"


def metrics(node):
    """Each metric's type and labels, and whether an idle node has it."""
    exported = re.findall(r"^# TYPE (\w+)", node.get("/metrics")[1], re.M)
    for metric in (metric for section in tables()["metrics"] for metric in section["metrics"]):
        idle = ["(idle)"] * (metric["name"] in exported)
        yield _line(f"metric {metric['name']} {metric['kind']}", metric["labels"] + idle)
    yield from _other_metrics()


@functools.cache
def _other_metrics():
    """The metrics of mirrors, the operator and the SDK, from the strings of their programs."""
    programs = (MARTLET, PROGRAMS / "Operator", PROGRAMS / "OrderPipeline")
    pattern = rb"martlet_(?:mirror|operator|resilience)_\w+"
    return {f"metric {name.decode()}" for path in programs for name in re.findall(pattern, path.read_bytes())}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1) as cluster:
        [node] = cluster.start().nodes
        print(*sorted({*commands(), *routes(node), *metrics(node), *symbols.public()}), sep="\n")
