"""Draws the figures of targets.py as an SVG bar chart, each on its own scale from zero."""

from html import escape

LABELS = {
    "martlet": "Martlet", "older": "older Martlet", "one-shard": "one shard", "etcd": "etcd",
    "kafka": "Kafka, unsynced", "valkey": "Valkey",
}  # fmt: skip
PANEL, LABEL, BAR, LINE, MARGIN = 430, 110, 170, 20, 16


def panel(row):
    scale = BAR / (max(*row.medians.values(), row.target) or 1)
    yield f'<text y="12" font-weight="bold">{escape(row.title)}</text>'
    note = f"{'higher' if row.is_rate else 'lower'} is better; target {row.text(row.target)}"
    note += " missed" if row.is_behind else " met"
    yield f'<text y="28" fill="#59636e">{note}</text>'
    for index, (system, value) in enumerate(row.medians.items()):
        y, colour = 36 + LINE * index, "#0969da" if system == "martlet" else "#9aa4af"
        yield f'<text y="{y + 12}">{LABELS[system]}</text>'
        yield f'<rect x="{LABEL}" y="{y}" width="{value * scale:.1f}" height="15" fill="{colour}"/>'
        yield f'<text x="{LABEL + BAR + 8}" y="{y + 12}">{row.text(value)}</text>'
    yield f'<path d="M{LABEL + row.target * scale:.1f} 33v21" stroke="#1f2328" stroke-width="2"/>'


def chart(rows):
    """Each row is a `target_rows.Summary` that has a target."""
    shapes, top = [], MARGIN
    for start in range(0, len(rows), 2):
        pair = rows[start : start + 2]
        for column, row in enumerate(pair):
            shapes += [f'<g transform="translate({MARGIN + column * PANEL} {top})">', *panel(row), "</g>"]
        top += 36 + MARGIN + LINE * max(len(row.medians) for row in pair)
    head = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {2 * PANEL + MARGIN} {top}" role="img"'
        ' font-family="sans-serif" font-size="12" fill="#1f2328">',
        "<title>Benchmark medians; a vertical line marks each target</title>",
        '<rect width="100%" height="100%" fill="#fff"/>',
    ]
    return "\n".join([*head, *shapes, "</svg>\n"])
