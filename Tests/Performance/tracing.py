"""Measure the CPU time that tracing costs a node, per put and per produced megabyte.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/tracing.py

$MARTLET names a release build; the default is bin/martlet. Each round starts a new single node for every
configuration, in rotating order. The collector is a sink in this process that does not decode the spans.
"""

import argparse
import statistics
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import Cluster, create_topic, free_port
from harness.footprint import process_cpu_seconds

RECORD_BYTES = 1_000
BASELINE = "off"
DROPPED = [f'martlet_trace_spans_dropped_total{{reason="{why}"}}' for why in ("queue_full", "export_failed")]


class Sink(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def sampling(ratio: float, port: int) -> dict[str, str]:
    return {
        "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://127.0.0.1:{port}",
        "OTEL_TRACES_SAMPLER": "parentbased_traceidratio",
        "OTEL_TRACES_SAMPLER_ARG": str(ratio),
    }


def measure(env: dict[str, str], puts: int, megabytes: int) -> dict[str, float]:
    """Return the node's CPU time in microseconds per put and per megabyte, and its span counts."""
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, 1, flags=["--shards", "1"]) as cluster:
        node = cluster.nodes[0]
        node.env = env
        create_topic(cluster.start(), "bench")

        def microseconds(*words: object) -> float:
            start = process_cpu_seconds(node.process.pid)
            cluster.cli("bench", *words, timeout=1800)
            return (process_cpu_seconds(node.process.pid) - start) * 1e6

        keys = ["--op", "put", "--connections", 10, "--outstanding", 10, "--key-space", 1_000]
        records = ["--count", megabytes * 1_000_000 // RECORD_BYTES, "--record-bytes", RECORD_BYTES]
        return {
            "put": microseconds("kv", *keys, "--count", puts) / puts,
            "megabyte": microseconds("stream", "bench", "--op", "produce", *records) / megabytes,
            "exported": node.metric("martlet_trace_spans_exported_total"),
            "dropped": sum(node.metric(sample) for sample in DROPPED),
            "limited": node.metric("martlet_trace_requests_limited_total"),
        }


def report(results: dict[str, list[dict[str, float]]]) -> None:
    def median(name: str, field: str) -> float:
        return statistics.median(run[field] for run in results[name])

    def cost(name: str, field: str) -> str:
        values = [run[field] for run in results[name]]
        change = 100 * (median(name, field) / median(BASELINE, field) - 1)
        return f"{median(name, field):.2f} ({min(values):.2f} to {max(values):.2f}) | {change:+.1f} %"

    print(f"Node CPU time, median and range of {len(results[BASELINE])} rounds\n")
    print("| tracing | µs per put | change | µs per MB | change | spans exported | dropped | rate-limited |")
    print("|---" * 8 + "|")
    for name in results:
        counts = " | ".join(f"{median(name, field):,.0f}" for field in ("exported", "dropped", "limited"))
        print(f"| {name} | {cost(name, 'put')} | {cost(name, 'megabyte')} | {counts} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--puts", type=int, default=500_000, help="puts per run")
    parser.add_argument("--megabytes", type=int, default=1_000, help="records per run")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    with ThreadingHTTPServer(("127.0.0.1", 0), Sink) as sink:
        threading.Thread(target=sink.serve_forever, daemon=True).start()
        configurations = {
            BASELINE: {"OTEL_SDK_DISABLED": "true"},
            "1 %": sampling(0.01, sink.server_port),
            "1 %, collector unreachable": sampling(0.01, free_port()),
            "100 %, at the rate limit": sampling(1, sink.server_port),
        }
        names = list(configurations)
        results: dict[str, list[dict[str, float]]] = {name: [] for name in names}
        for number in range(arguments.rounds):
            for name in names[number % len(names) :] + names[: number % len(names)]:
                results[name].append(measure(configurations[name], arguments.puts, arguments.megabytes))
        sink.shutdown()
    report(results)


if __name__ == "__main__":
    main()
