"""The rows of limits.txt, with the values of the Swift constants that they name."""

import math
import re
from functools import cache
from pathlib import Path

from harness import ROOT

from .markdown import table

SECTIONS = dict(re.findall(r"^\[(\S+)\]\n((?:.+\n)+)", Path(__file__).with_suffix(".txt").read_text(), re.M))
NANOSECONDS = {"nanoseconds": 1, "milliseconds": 10**6, "seconds": 10**9}
DURATION_UNITS = {"d": 86_400 * 10**9, "h": 3600 * 10**9, "min": 60 * 10**9, "s": 10**9, "ms": 10**6, "ns": 1}
SIZE_UNITS = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10}


def quantity(name, expression):
    """A constant in the unit that its name gives; None unless it is a product, shift, range or duration."""
    if "..." in expression:
        bounds = [quantity(name, bound.strip("()")) for bound in expression.split("...")]
        return " to ".join(bounds) if all(bounds) else None
    if duration := re.fullmatch(r"\w*\.(\w*seconds)\((.*)\)", expression):
        return quantity(*duration.groups())
    factors = [re.fullmatch(r"(\d[\d_]*)(?: << (\d+))?", factor) for factor in expression.split(" * ")]
    if not all(factors):
        return None
    return _with_unit(name.lower(), math.prod(int(each[1]) << int(each[2] or 0) for each in factors))


def _with_unit(name, number):
    if "bytes" in name:
        for unit, size in SIZE_UNITS.items():
            if number >= size and 2 * number % size == 0:
                return f"{number / size:g} {unit}"
        return f"{number:,} bytes"
    if scale := next((scale for word, scale in NANOSECONDS.items() if word in name), None):
        time = number * scale
        return next(f"{time // size:,} {unit}" for unit, size in DURATION_UNITS.items() if time % size == 0)
    return f"2^{number.bit_length() - 1}" if number > 1 << 32 and number.bit_count() == 1 else f"{number:,}"


@cache
def _module(name):
    return "\n".join(path.read_text() for path in ROOT.glob(f"Sources/*/{name}/**/*.swift"))


def _constant(match):
    module, name = match.groups()
    declaration = rf"^    (?:\w+ )*(?:static let|public var) {name}(?:: \w+)? = (.*)"
    values = {quantity(name, each) for each in re.findall(declaration, _module(module), re.M)} - {None}
    assert len(values) == 1, f"limits.txt: {match[0]} must name one constant, but has the values {values}"
    return values.pop()


def section(name):
    rows = [line.split(" | ") for line in re.sub(r"{(\w+)\.(\w+)}", _constant, SECTIONS[name]).splitlines()]
    return table(("limit", "value", "beyond it")[: len(rows[0])], rows)
