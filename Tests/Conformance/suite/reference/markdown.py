"""Markdown from the product's plain text."""

import re


def code(text):
    return f"`{text}`" if text else ""


def prose(text):
    """One line with flags and quoted commands as code, and nothing else that Markdown would interpret."""

    def convert(match):
        span, command, flag, special = match.groups()
        return span or code(command or flag) or "\\" + special

    pattern = r"(`[^`]+`)|'(martlet [^']+)'|(?<![\w-])(--[a-z][a-z0-9-]*)|([*<\\]|\b_)"
    return re.sub(pattern, convert, " ".join(text.split()))


def table(header, rows):
    lines = []
    for row in (header, *rows):
        assert len(row) == len(header), row
        lines.append("| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |")
    assert len(lines) > 1, f"no rows under {header}"
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])


def paragraphs(parts):
    return "\n\n".join(filter(None, parts))
