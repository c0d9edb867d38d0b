"""A mock OTLP collector and a traced caller, which run in the virtual environment of OpenTelemetry's SDK."""

import json
import os
import subprocess
import uuid
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

from ports import free_port, release_port

from .system import ROOT, SUITE, Process, wait_until

PYTHON = Path(os.environ.get("OBSERVABILITY_VENV") or ROOT / ".build-venv-observability") / "bin" / "python"


def traceparent(sampled=True):
    """A new trace ID, and a header that continues it."""
    trace = uuid.uuid4().hex
    return trace, f"00-{trace}-{uuid.uuid4().hex[:16]}-{'01' if sampled else '00'}"


class Collector:
    """Listens on loopback once it is started. With `ca`, it uses TLS and requires a client certificate."""

    def __init__(self, folder, ca=None):
        self.folder = Path(folder) / f"collector-{uuid.uuid4().hex[:6]}"
        self.folder.mkdir()
        (self.folder / "requests").touch()
        self.respond("accept")
        self.port = free_port()
        self.url = f"{'https' if ca else 'http'}://127.0.0.1:{self.port}"
        self._tls = [*ca.issue("collector", "IP:127.0.0.1"), ca.cert] if ca else []
        self._process = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self._process:
            self._process.stop()
        release_port(self.port)

    def start(self):
        command = [PYTHON, SUITE / "otel" / "collector.py", self.folder, self.port, *self._tls]
        self._process = Process(command, self.folder / "log")
        wait_until(lambda: self._process.log or self._process.poll() is not None, "the collector to start")
        assert "listening" in self._process.log, self._process.log
        return self

    @property
    def env(self):
        """The variables that make a node export to this collector without much delay."""
        return {"OTEL_EXPORTER_OTLP_ENDPOINT": self.url, "OTEL_BSP_SCHEDULE_DELAY": "50"}

    def respond(self, mode):
        """Answer later requests with `accept`, `reject-one`, `hang` or an HTTP status."""
        (self.folder / "next-mode").write_text(str(mode))
        (self.folder / "next-mode").replace(self.folder / "mode")

    @property
    def requests(self):
        lines = (self.folder / "requests").read_text().split("\n")[:-1]
        return [SimpleNamespace(**json.loads(line)) for line in lines]

    def spans(self, trace=None):
        """The spans of accepted requests, each once even if a node has sent it again."""
        accepted = {
            (span["trace"], span["id"]): SimpleNamespace(**span)
            for request in self.requests
            for span in request.spans
            if request.mode == "accept" and trace in (None, span["trace"])
        }
        return list(accepted.values())

    def wait_for(self, trace, *names):
        """Return the spans of a trace once it has these, each name as often as it is given."""

        def complete():
            spans = self.spans(trace)
            found = [span.name for span in spans]
            assert all(found.count(name) >= names.count(name) for name in names), found
            return spans

        return wait_until(complete, f"the spans {names}", ignore=AssertionError)


class Caller:
    """Creates spans with the SDK, which exports them to `collector`."""

    def __init__(self, collector):
        env = {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "OTEL_SERVICE_NAME": "caller"}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        command = [PYTHON, SUITE / "otel" / "caller.py"]
        self._process = Process(command, collector.folder / "caller.log", env, **pipes)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.stop()

    @contextmanager
    def span(self):
        """Yield the trace ID and the headers of a span named `caller`, which lasts for the block."""
        print(file=self._process.stdin, flush=True)
        line = self._process.stdout.readline()
        assert line, self._process.log
        headers = json.loads(line)
        try:
            yield headers["traceparent"].split("-")[1], headers
        finally:
            print(file=self._process.stdin, flush=True)
