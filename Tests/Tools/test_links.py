"""Relative links in the Markdown files resolve, and the manual's index lists every page."""

import re
import subprocess
from collections import Counter
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[2]
LIST = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.md"]
PAGES = [ROOT / name for name in subprocess.check_output(LIST, cwd=ROOT, text=True).splitlines()]
PAGES = [page for page in PAGES if page.exists()]


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.M | re.S)


def links(page):
    """Each relative link as its text, the file that it names, and its anchor."""
    for target in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        if not re.match(r"[a-z]+:", target):
            path, _, anchor = unquote(target).partition("#")
            yield target, (page.parent / path).resolve() if path else page, anchor


def anchors(page):
    """The anchors that GitHub gives to a page's headings."""
    seen = Counter()
    for heading in re.findall(r"^#+ +(.*?) *$", prose(page), re.M):
        text = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", heading)
        slug = re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-")
        yield f"{slug}-{seen[slug]}" if seen[slug] else slug
        seen[slug] += 1


def test_links_and_anchors_resolve():
    broken = [
        f"{page.relative_to(ROOT)}: {text}"
        for page in PAGES
        for text, file, anchor in links(page)
        if not file.exists() or (anchor and file.suffix == ".md" and anchor not in anchors(file))
    ]
    assert PAGES and not broken, "\n".join(broken)


def test_the_index_lists_every_page():
    """A folder with its own README.md lists its pages there."""
    docs = ROOT / "docs"
    manual = {page for page in PAGES if docs in page.parents}
    indexes = [page for page in manual if page.name == "README.md"]
    listed = {docs / "README.md"} | {
        file for index in indexes for _, file, _ in links(index) if index.parent in file.parents
    }
    missing = sorted(str(page.relative_to(ROOT)) for page in manual - listed)
    assert not missing, "add to docs/README.md:\n" + "\n".join(missing)
