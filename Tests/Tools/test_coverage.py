"""Tools/coverage, on a small program that stands in for the Simulator."""

import subprocess
from pathlib import Path

TOOL = Path(__file__).parents[2] / "Tools/coverage"
SOURCES = {
    "Programs/Simulator/main.swift": """
        switch CommandLine.arguments[1] {
        case "--list-modes": print("keys\\nstreams")
        case "--keys": append()
        default: seal()
        }""",
    "Engine/Storage/Journal/Journal.swift": """
        func append() { print("1 passed, 0 failed") }
        func seal() { print("1 passed, 0 failed") }
        func repair(
            count: Int
        ) { print(count) }""",
    "Server/Node/Node.swift": "// Not linked.\ninternal import MartletStorage\n",
}


def test_modes_are_merged_and_unlinked_modules_count(tmp_path):
    paths = [tmp_path / "Sources" / name for name in SOURCES]
    for path, text in zip(paths, SOURCES.values(), strict=True):
        path.parent.mkdir(parents=True)
        path.write_text(text)
    flags = ["-profile-generate", "-profile-coverage-mapping", "-o", tmp_path / "Simulator"]
    subprocess.run(["swiftc", *flags, *paths[:2]], check=True)
    report = subprocess.check_output([TOOL, "--package", tmp_path, "--built", tmp_path], text=True)
    rows = [" ".join(line.split()) for line in report.splitlines()]
    unreached = [row for row in rows if ".swift" in row]
    assert unreached == ["Sources/Engine/Storage/Journal/Journal.swift:4: repair"]
    assert rows[-4:] == ["Node 0 1 0.0%", "Storage 2 3 66.7%", "Core and Engine 2 3 66.7%", "total 2 4 50.0%"]
