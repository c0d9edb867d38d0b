"""Markdown from the product's plain text."""

import re

MILLISECONDS = {"d": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1000, "ms": 1}
BYTES = {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10}


def code(text):
    return f"`{text}`" if text else ""


def prose(text):
    """One line with flags and quoted commands as code, and nothing else that Markdown would interpret."""

    def convert(match):
        span, command, flag, special = match.groups()
        return span or code(command or flag) or "\\" + special

    pattern = r"(`[^`]+`)|'(martlet [^']+)'|(?<![\w-])(--[a-z][a-z0-9-]*)|([*<\\]|\b_)"
    return re.sub(pattern, convert, " ".join(text.split()))


def quantity(number, unit):
    """A number of "ms" or "bytes" in the largest unit that fits."""
    if unit == "ms":
        return next(f"{number // size:,} {name}" for name, size in MILLISECONDS.items() if number % size == 0)
    for name, size in BYTES.items():
        if number >= size and 2 * number % size == 0:
            return f"{number / size:g} {name}"
    return f"{number:,} bytes"


def table(header, rows):
    lines = []
    for row in (header, *rows):
        assert len(row) == len(header), row
        lines.append("| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |")
    assert len(lines) > 1, f"no rows under {header}"
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])


def paragraphs(parts):
    return "\n\n".join(filter(None, parts))
