"""Three secured, encrypted nodes with three shards each, under a sanitizer, mixed load and restarts.

$MARTLET is a build with the sanitizer that $SANITIZER names: thread or address. Each node is restarted
once, and the load lasts at least $LOAD_SECONDS (60). Requests may fail, but every kind except a backup
must succeed again after each restart. The commands and the mirror run under the sanitizer too.
"""

import os
import shlex
import time

import pytest

from harness import MARTLET, ROOT, cache, free_port, run
from harness.mixed_load import MixedLoad
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.otel import Collector

pytestmark = pytest.mark.sanitized

HELPERS = ROOT / "Tools" / "ThreadSanitizer"
SYMBOLS = {"thread": b"__tsan_init", "address": b"__asan_init"}
# Little memory makes partitions flush, and long timeouts let slow nodes keep their leaders.
FLAGS = (
    "--shards 3 --record-memory-bytes 8MiB --heartbeat-interval 500 --election-timeout 5000 "
    "--encryption-key-file ../wrapping.key --object-store ../objects --backup-store ../backups"
).split()


def write_launcher(folder):
    """A script that runs $MARTLET with the sanitizer's settings. Reports go to the files report.PID."""
    sanitizer = os.environ.get("SANITIZER")
    assert sanitizer in SYMBOLS, "set SANITIZER to thread or address"
    is_instrumented = SYMBOLS[sanitizer] in MARTLET.read_bytes()
    assert is_instrumented, f"{MARTLET} is not built with --sanitize={sanitizer}"
    log = f"log_path={folder}/report"
    if sanitizer == "thread":
        run("clang", "-O2", "-shared", "-fPIC", "-o", folder / "mutex.so", HELPERS / "mutex.c")
        # A race changes no exit code, so that one run finds them all.
        options = f"{log}:halt_on_error=0:exitcode=0:suppressions={HELPERS}/suppressions.txt"
        settings = [f"TSAN_OPTIONS={options}", f"LD_PRELOAD={folder}/mutex.so"]
    else:
        # `make verify STEPS=leaks` looks for leaks.
        settings = [f"ASAN_OPTIONS={log}:detect_leaks=0"]
    launcher = folder / "martlet"
    launcher.write_text(f'#!/bin/sh\nexec env {shlex.join([*settings, str(MARTLET)])} "$@"\n')
    launcher.chmod(0o755)
    return launcher


def exercise(cluster, collector):
    key = SigningKey(cluster.folder, "issuer")
    (cluster.folder / "jwks").write_text(key_set(key))
    (cluster.folder / "wrapping.key").write_text(os.urandom(32).hex())
    for node in cluster.nodes:
        node.ports |= {"dns": free_port(), "xds": free_port()}
        node.flags += ["--dns", f"127.0.0.1:{node.ports['dns']}", "--xds", f"localhost:{node.ports['xds']}"]
        node.flags += oidc_flags("../jwks")
        node.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.url
    with MixedLoad(cache.with_cache(cluster), key) as load:
        load.start()
        end = time.monotonic() + int(os.environ.get("LOAD_SECONDS", 60))
        load.wait_for_round("at the start")
        for node in cluster.nodes:
            assert node.process.stop(timeout=600) == 0, node.log[-6000:]
            node.start(wait=False)
            load.wait_for_round(f"after {node} was restarted", ready=node)
        while time.monotonic() < end:
            load.wait_for_round("with all nodes")
        for node in cluster.nodes:
            node.process.terminate()
        assert [node.process.wait(600) for node in cluster.nodes] == [0] * 3


@pytest.mark.timeout(3600)
def test_the_sanitizer_reports_nothing(make_cluster, tmp_path):
    cluster = make_cluster(3, secured=True, start=False, flags=FLAGS, binary=write_launcher(tmp_path))
    try:
        with Collector(tmp_path) as collector:
            exercise(cluster, collector.start())
    finally:
        # A report matters more than the failure that it may have caused.
        texts = {path: path.read_text(errors="replace") for path in sorted(tmp_path.glob("report.*"))}
        for path, text in texts.items():
            print(f"{path}:\n{run('swift', 'demangle', '--simplified', input=text).stdout}")
        reports = [str(path) for path, text in texts.items() if "Sanitizer" in text]
        assert not reports, "the sanitizer wrote reports"
