"""The benchmark of all operations still runs. No test looks at its figures."""

import shutil
import sys

import pytest

from harness import MARTLET, ROOT, SUITE, run


def benchmark(*arguments):
    script = ROOT / "Tests/Performance/operations.py"
    env = {"PYTHONPATH": str(SUITE), "MARTLET": str(MARTLET)}
    return run(sys.executable, script, "--size", 2, "--factor", 2, *arguments, env=env, timeout=570).stdout


def test_selected_rows_are_measured_beside_the_peer():
    lines = benchmark(r"^keys one (grpc KV/Txn|cli kv put)").splitlines()
    rows = {
        " ".join(words[-1].split()[:3]): words for line in lines if (words := line.split("  keys one "))[1:]
    }
    figures = {name: len(words[0].split()) for name, words in rows.items()}
    assert figures == {"grpc KV/Txn |": 6, "cli kv put": 4}


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("sqlite3"), reason="sqlite3 is not installed")
def test_every_row_succeeds_and_the_gaps_are_listed():
    gaps = " ".join(benchmark().partition("\nkafka: ")[2].split("\n\n")[0].split())
    assert "ElectLeaders" in gaps and "Produce" not in gaps
