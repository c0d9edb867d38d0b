"""The fuzzer's route samples, into which the Swift tests put boundary numbers, cover the admin API."""

import re

from harness import ROOT
from harness.tables import tables

# The node would connect to the address in the body.
NOT_FUZZED = {"POST /nodes", "POST /join", "GET /join"}


def numeric_names(value, document, name=None):
    """Yield the names of the numeric query parameters and properties in a part of the document."""
    if isinstance(value, list):
        for item in value:
            yield from numeric_names(item, document, name)
    elif isinstance(value, dict) and value.get("in") != "path":
        if "$ref" in value:
            *_, section, target = value["$ref"].split("/")
            yield from numeric_names(document["components"][section][target], document, name)
        if name and re.search("integer|number", str(value.get("type"))):
            yield name
        for key, child in value.get("properties", {}).items():
            yield from numeric_names(child, document, key)
        others = [child for key, child in value.items() if key not in ("properties", "responses")]
        yield from numeric_names(others, document, value.get("name", name))


def test_every_operation_and_numeric_field_has_a_sample():
    document = tables()["openapi"]
    samples = "".join(path.read_text() for path in (ROOT / "Tests/Fuzz/Corpus").glob("live-*/sample-*"))
    missing = set()
    for path, item in document["paths"].items():
        pattern = re.sub(r"{\w+}", r"\\w+", path)
        for method in item.keys() - {"parameters"}:
            lines = "".join(re.findall(rf" {method.upper()} /api/v1{pattern}(?:[?|].*)?\n", samples))
            names = numeric_names([item.get("parameters"), item[method]], document)
            missing |= {f"{method} {path} {name}" for name in names if not re.search(rf'\b{name}[="]', lines)}
            if not lines:
                missing.add(f"{method.upper()} {path}")
    assert missing == NOT_FUZZED
