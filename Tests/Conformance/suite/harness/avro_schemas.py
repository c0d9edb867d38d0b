"""Generates Avro schemas, later versions of them and matching values from a seed."""

import copy
import json
import random

from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
from avro.errors import AvroException
from avro.schema import parse

DEFAULTS = {
    "null": None,
    "boolean": False,
    "int": 0,
    "long": 0,
    "float": 0.5,
    "double": 0.5,
    "bytes": "",
    "string": "",
}
PRIMITIVES = list(DEFAULTS)


def apache_can_read(reader, writer):
    """The verdict of Apache Avro's own checker."""
    result = ReaderWriterCompatibilityChecker().get_compatibility(
        parse(json.dumps(reader)), parse(json.dumps(writer))
    )
    return result.compatibility is SchemaCompatibilityType.compatible


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.count = 0
        self.named = {}

    def name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def define(self, schema):
        schema["name"] = f"{self.random.choice(['shop', 'shop.v2'])}.{self.name('T')}"
        self.named[schema["name"]] = schema
        return schema

    def type(self, depth):
        kinds = ["primitive"] * 3 + ["enum", "fixed"] + ["array", "map", "union", "record"] * (depth > 0)
        match self.random.choice(kinds):
            case "primitive":
                return self.random.choice(PRIMITIVES)
            case "enum":
                return self.define({"type": "enum", "symbols": list("ABCD"[: self.random.randint(1, 4)])})
            case "fixed":
                return self.define({"type": "fixed", "size": self.random.randint(1, 4)})
            case "array":
                return {"type": "array", "items": self.type(depth - 1)}
            case "map":
                return {"type": "map", "values": self.type(depth - 1)}
            case "record":
                return self.record(depth - 1)
        branches = self.random.sample(PRIMITIVES, self.random.randint(1, 3))
        if self.named and self.random.random() < 0.5:
            # This may be an enclosing record, which makes the schema recursive.
            branches.append(self.random.choice(list(self.named)))
        if self.random.random() < 0.5:
            branches.append(self.record(depth - 1))
        return branches

    def field(self, depth):
        field = {"name": self.name("f"), "type": self.type(depth)}
        if self.random.random() < 0.5:
            self.add_default(field)
        return field

    def record(self, depth=3):
        record = self.define({"type": "record"})
        record["fields"] = [self.field(depth) for _ in range(self.random.randint(1, 4))]
        return record

    @staticmethod
    def add_default(field):
        field.pop("default", None)
        first = field["type"][0] if isinstance(field["type"], list) else field["type"]
        if isinstance(first, str) and first in DEFAULTS:
            field["default"] = DEFAULTS[first]
        elif isinstance(first, dict) and first["type"] in ("array", "map"):
            field["default"] = [] if first["type"] == "array" else {}

    def evolved(self, schema):
        """A valid schema that differs by one to three changes."""
        while True:
            changed = copy.deepcopy(schema)
            for _ in range(self.random.randint(1, 3)):
                holder, key = self.random.choice(
                    list(_slots({"type": changed}, "type"))[1:] or [(None, None)]
                )
                if holder is None or self.random.random() < 0.2:
                    self.change_record(changed)
                else:
                    holder[key] = self.change(holder[key])
            for holder, key in _slots({"type": changed}, "type"):
                if key == "type" and "default" in holder:
                    self.add_default(holder)
            try:
                parse(json.dumps(changed))
            except AvroException:
                continue
            if changed != schema and not _has_duplicate_branches(changed):
                return changed

    def change(self, schema):
        pick = self.random.random()
        if isinstance(schema, list):
            if pick < 0.4:
                return [*schema, self.random.choice(PRIMITIVES)]
            if pick < 0.8:
                return self.random.sample(schema, max(1, len(schema) - self.random.randint(0, 1)))
            return self.random.choice(schema)
        if pick < 0.2:
            return ["null", schema]
        if isinstance(schema, str) or schema["type"] in ("array", "map"):
            return self.random.choice(PRIMITIVES)
        if pick < 0.45:
            self.rename(schema)
        elif schema["type"] == "record":
            self.change_record(schema)
        elif schema["type"] == "fixed":
            schema["size"] += 1
        else:
            schema["symbols"] = self.random.sample("ABCDE", self.random.randint(1, 5))
            schema.pop("default", None)
            if self.random.random() < 0.4:
                schema["default"] = schema["symbols"][0]
        return schema

    def rename(self, schema):
        namespace, _, simple = schema["name"].rpartition(".")
        if self.random.random() < 0.5:
            schema["aliases"] = [schema["name"]]
        schema["name"] = self.random.choice([f"moved.{simple}", f"{namespace}.{self.name('T')}"])

    def change_record(self, record):
        fields = record["fields"]
        pick = self.random.random()
        if pick < 0.4 or not fields:
            fields.append(self.field(1))
        elif pick < 0.6:
            fields.remove(self.random.choice(fields))
        elif pick < 0.9:
            field = self.random.choice(fields)
            if self.random.random() < 0.7:
                field["aliases"] = [field["name"]]
            field["name"] = self.name("f")
        else:
            self.random.shuffle(fields)

    def value(self, schema, depth=0):
        """A value that fastavro can write, with floats that 32 bits hold exactly."""
        if isinstance(schema, list):
            branch = schema[0] if depth > 5 else self.random.choice(schema)
            return self.value(branch, depth)
        if isinstance(schema, str):
            schema = self.named.get(schema, {"type": schema})
        count = range(self.random.randint(0, 3))
        return {
            "null": lambda: None,
            "boolean": lambda: self.random.random() < 0.5,
            "int": lambda: self.random.randint(-(2**31), 2**31 - 1),
            "long": lambda: self.random.randint(-(2**63), 2**63 - 1),
            "float": lambda: self.random.randint(-999, 999) / 8,
            "double": lambda: self.random.randint(-999, 999) / 8,
            "bytes": lambda: self.random.randbytes(self.random.randint(0, 5)),
            "string": lambda: "".join(self.random.choices('a"\\\n\0é鳥😀', k=self.random.randint(0, 5))),
            "fixed": lambda: self.random.randbytes(schema["size"]),
            "enum": lambda: self.random.choice(schema["symbols"]),
            "array": lambda: [self.value(schema["items"], depth + 1) for _ in count],
            "map": lambda: {f"k{index}": self.value(schema["values"], depth + 1) for index in count},
            "record": lambda: {f["name"]: self.value(f["type"], depth + 1) for f in schema["fields"]},
        }[schema["type"]]()


def _slots(holder, key):
    """Every place in a schema that holds a type, as a container and a key."""
    yield holder, key
    schema = holder[key]
    if isinstance(schema, list):
        for index in range(len(schema)):
            yield from _slots(schema, index)
    elif isinstance(schema, dict):
        for field in schema.get("fields", []):
            yield from _slots(field, "type")
        for inner in ("items", "values"):
            if inner in schema:
                yield from _slots(schema, inner)


def _has_duplicate_branches(schema):
    """Apache's Python parser accepts a named type twice in a union, which the specification forbids."""
    for holder, key in _slots({"type": schema}, "type"):
        if isinstance(holder[key], list):
            labels = [b.get("name", b["type"]) if isinstance(b, dict) else str(b) for b in holder[key]]
            if len(set(labels)) < len(labels):
                return True
    return False
