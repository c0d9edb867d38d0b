"""Tables from definitions in the source tree."""

import json
import re

import yaml

from harness import ROOT

from .limits import quantity
from .markdown import code, paragraphs, prose, table

STRING = r'"(?:[^"\\]|\\.)*"'
TEXT = rf"{STRING}(?:\s*\+\s*{STRING})*"
# The lists in `Metric.all` whose names are not headings.
METRIC_HEADINGS = {
    "server": "Server and Raft",
    "disk": "Journal and snapshots",
    "calls": "gRPC",
    "streams": "Kafka",
    "kafkaAPIs": "Kafka requests",
    "consumerGroups": "Consumer groups",
    "queues": "Share groups",
    "keyspaces": "Each keyspace",
    "metering": "Audit and usage",
    "tiering": "Tiered storage",
    "ours": "Node internals",
    "flags": "Feature flags",
    "discovery": "Service discovery",
    "xds": "xDS",
    "system": "Process",
}


def _read(pattern):
    return "\n".join(path.read_text() for path in sorted(ROOT.glob(f"Sources/**/{pattern}")))


def _strings(swift):
    return [json.loads(literal) for literal in re.findall(STRING, swift)]


def routes():
    document = yaml.safe_load(_read("openapi.yaml"))
    shared = document["components"]["parameters"]
    by_tag = {}
    for path, item in document["paths"].items():
        for method in ("get", "post", "put", "patch", "delete"):
            if operation := item.get(method):
                listed = item.get("parameters", []) + operation.get("parameters", [])
                resolved = [shared.get(each.get("$ref", "").rpartition("/")[2], each) for each in listed]
                query = ", ".join(code(each["name"]) for each in resolved if each["in"] == "query")
                row = (code(f"{method.upper()} {path}"), query, prose(operation["summary"]))
                by_tag.setdefault(operation["tags"][0], []).append(row)
    header = ("route", "query parameters", "effect")
    return paragraphs(f"## {tag.capitalize()}\n\n{table(header, rows)}" for tag, rows in by_tag.items())


def metrics():
    """`Metric.all`, from the source because a node exports many metrics only once they are used."""
    swift = _read("Telemetry/**/Metric*.swift")

    def items(declaration):
        return re.search(rf"{declaration}\s*\[(.*?)\]", swift, re.S)[1]

    def row(constant):
        pattern = rf"let {constant} = Metric\(\s*\"(\w+)\",\s*\.(\w+),\s*(?:labels: (.*?),\s*)?({TEXT})\s*\)"
        name, kind, labels, text = re.search(pattern, swift, re.S).groups("")
        labels = re.sub(r"\w+Labels", lambda shared: items(f"let {shared[0]} ="), labels)
        return code(name), kind, ", ".join(_strings(labels)) or "–", prose("".join(_strings(text)))

    parts = []
    for section in re.findall(r"\w+", items("let sections =")):
        rows = map(row, re.findall(r"\w+", items(rf"var {section}: \[Metric\] {{")))
        parts.append("## " + METRIC_HEADINGS.get(section, section.capitalize()))
        parts.append(table(("name", "type", "labels", "description"), rows))
    return paragraphs(parts)


def unsupported_settings():
    pairs = re.findall(rf"\(\s*\[([^\]]*)\],\s*({TEXT})", _read("UnsupportedBrokerSettings.swift"))
    rows = [(", ".join(map(code, _strings(names))), prose("".join(_strings(text)))) for names, text in pairs]
    return table(("settings", "instead"), rows)


def kafka_versions():
    """The APIs by the oldest version that is served."""
    tables = "".join(path.read_text() for path in ROOT.glob("Protocols/kafka/*.messages"))
    by_oldest = {}
    for name, oldest in sorted(re.findall(r"^api \d+ (\w+) ([1-9]\d*)", tables, re.M)):
        by_oldest.setdefault(int(oldest), []).append(name)
    rows = [(str(oldest), ", ".join(names)) for oldest, names in sorted(by_oldest.items(), reverse=True)]
    return table(("minimum version", "APIs"), [*rows, ("0", "all others")])


def properties(type_name):
    """The public stored properties of an SDK type, with their doc comments and initial values."""
    swift = _read(f"SDK/**/{type_name}.swift")
    rows = []
    pattern = r"((?:^    ///.*\n)+)    public var (\w+)[^={\n]*(?:= (.*))?$"
    for comment, name, value in re.findall(pattern, swift, re.M):
        if not value and (parameter := re.search(rf"^ +{name}: [^=\n]+ = (.*?),?$", swift, re.M)):
            value = parameter[1]
        default = quantity(name, value) or code(re.sub(r"^[A-Z]\w+\.", ".", value))
        rows.append((code(name), default, prose(comment.replace("///", "").replace("``", "`"))))
    return table((code(type_name), "default", "meaning"), rows)
