"""Packaging/swift-runtime.c keeps the runtime from crashing on a class whose metadata is incomplete."""

import subprocess
from pathlib import Path

WORKAROUND = Path(__file__).resolve().parents[2] / "Packaging/swift-runtime.c"

# The cycle holds `Root` in the state that a second thread would otherwise see only for a moment.
PROGRAM = """
protocol Disk {}
final class Root<Argument>: Disk {}
class Base<Storage: Disk> {}
final class Cycle: Base<Root<Cycle>> {}
print(Cycle.self)
"""


def test_the_conformance_of_an_incomplete_root_class_is_found(tmp_path):
    (tmp_path / "main.swift").write_text(PROGRAM)
    subprocess.run(["clang", "-fPIC", "-c", WORKAROUND], cwd=tmp_path, check=True)
    link = ["-use-ld=lld", "-static-stdlib", "swift-runtime.o", "-Xlinker", "--wrap=swift_checkMetadataState"]
    subprocess.run(["swiftc", "main.swift", *link], cwd=tmp_path, check=True)
    assert subprocess.check_output([tmp_path / "main"], text=True) == "Cycle\n"
