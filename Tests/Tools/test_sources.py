"""Rules for the text of the Swift sources, and the parts of the manual that repeat it."""

import ctypes
import os
import re
import subprocess
from collections import defaultdict
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PROPERTIES = re.compile(r"(<!-- generated: properties (\w+) -->\n).*?(<!-- end -->)", re.S)
SDK_PAGES = [page for page in sorted(ROOT.glob("docs/sdk/*.md")) if PROPERTIES.search(page.read_text())]


def test_the_manual_lists_every_risk():
    sources = "".join(path.read_text() for path in (ROOT / "Sources").rglob("*.swift"))
    names = set(re.findall(r'add\(\s*[^,()]*\.(?:loss|unknown),\s*"([a-z-]+)",', sources))
    names |= set(re.findall(r'let \w+Risk(?:: String)? = "([a-z-]+)"', sources))
    page = (ROOT / "docs/reference/cli.md").read_text().split("### Risks")[1].split("\n#")[0]
    assert set(re.findall(r"^\| `([a-z-]+)` \|", page, re.M)) == names


def test_a_log_field_has_one_type():
    """An index takes a field's type from its first value, and rejects the lines with another."""
    kinds = defaultdict(set)
    for path in (ROOT / "Sources").rglob("*.swift"):
        for kind, name in re.findall(r'\.(text|number)\(\s*"(\w+)",', path.read_text()):
            kinds[name].add(kind)
    assert kinds["group"] and [name for name in kinds if len(kinds[name]) > 1] == []


def test_no_command_bypasses_the_escaping():
    """CLISupport's `print` replaces the standard one only in files that import it."""
    direct = re.compile(r"STD(OUT|ERR)_FILENO|\b(fputs|fwrite|puts|debugPrint|Swift\.print)\(")
    writers = set()
    for path in [*ROOT.glob("Sources/CLI/**/*.swift"), *ROOT.glob("Sources/Programs/Martlet/*.swift")]:
        text = path.read_text()
        is_shadowed = "import MartletCLISupport" in text or "CLISupport" in path.parts
        if direct.search(text) or (re.search(r"(?<![\w.])print\(", text) and not is_shadowed):
            writers.add(path.stem)
    # `Password` and `NameCompletion` only test or close a descriptor.
    assert writers == {
        "Output",
        "Progress",
        "Screen",
        "StandardStreams",
        "Terminal",
        "Password",
        "NameCompletion",
    }


def test_the_fault_library_intercepts_every_call_of_the_file_layer(tmp_path):
    source, library = ROOT / "Tests/Conformance/suite/harness/file_faults.c", tmp_path / "faults.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, source], check=True)
    intercepted = subprocess.check_output(["nm", "-D", "--defined-only", library], text=True).split()
    platform = ROOT / "Sources" / "Platform"
    sources = [*platform.glob("Host/Files/*.swift"), platform / "SystemEnvironment/OpenFile+Linux.swift"]
    sources += [platform / "CPosix" / "posix.c"]
    named = {name for source in sources for name in re.findall(r"(?<![.\w])(\w+)\(", source.read_text())}
    libc = ctypes.CDLL("libc.so.6")
    called = {name for name in named if hasattr(libc, name)}
    assert {"readdir", "pwritev", "syncfs"} <= called
    # The callers of fcntl have a fallback, and nothing depends on closedir or on tidying up with remove.
    others = {"closedir", "fcntl", "remove", "sscanf", "strerror", "syscall", "uname"}
    others |= {"geteuid", "getpriority", "setpriority", "madvise"}
    others |= {"pthread_self", "pthread_setname_np", "sched_getscheduler"}
    # A failed look at the page cache postpones holes, exactly as the failed flock before it does.
    others |= {"mincore", "mmap", "munmap", "sysconf"}
    # These are names of our own methods too. test_file_faults.py checks that the binary does not call them.
    others |= {"sync", "truncate"}
    assert called - set(intercepted) - others == set()


def default(name, value):
    """An initial value as the manual shows it."""
    if duration := re.fullmatch(r"\w*\.(milli)?seconds\((\d+)\)", value):
        number = int(duration[2])
        if duration[1]:
            return f"{number} ms"
        return f"{number} s" if number % 60 else f"{number // 60} min"
    if "bytes" in name.lower() and (size := re.fullmatch(r"(\d+) << (10|20)", value)):
        return f"{size[1]} {'KiB' if size[2] == '10' else 'MiB'}"
    if re.fullmatch(r"[\d_]+", value):
        return f"{int(value):,}" + " bytes" * ("bytes" in name.lower())
    return value and "`" + re.sub(r"^[A-Z]\w+\.", ".", value) + "`"


def properties(type_name):
    """The public stored properties of an SDK type, with their doc comments and initial values."""
    (path,) = ROOT.glob(f"Sources/SDK/**/{type_name}.swift")
    swift = path.read_text()
    rows = [f"| `{type_name}` | default | meaning |", "|---|---|---|"]
    pattern = r"((?:^    ///.*\n)+)    public var (\w+)[^={\n]*(?:= (.*))?$"
    for comment, name, value in re.findall(pattern, swift, re.M):
        if not value and (parameter := re.search(rf"^ +{name}: [^=\n]+ = (.*?),?$", swift, re.M)):
            value = parameter[1]
        meaning = " ".join(comment.replace("///", "").replace("``", "`").split())
        rows.append(f"| `{name}` | {default(name, value)} | {meaning} |")
    return "\n".join(rows)


@pytest.mark.parametrize("page", SDK_PAGES, ids=lambda page: page.name)
def test_the_tables_are_current(page):
    expected, count = PROPERTIES.subn(lambda it: f"{it[1]}\n{properties(it[2])}\n\n{it[3]}", page.read_text())
    assert count == expected.count("<!-- generated: properties"), "a table lacks its <!-- end -->"
    if os.environ.get("DOCS_REWRITE") == "1":
        page.write_text(expected)
    assert page.read_text().splitlines() == expected.splitlines(), "stale: run 'make docs'"
